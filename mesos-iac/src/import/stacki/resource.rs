//! Represents the resources in Stacki's node files, and generates Rust code for them.

use super::cond::Cond;
use super::database::host_template_variable;
use super::syntax::Expr;
use super::xml::{TextPiece, entity_names, split_entities};
use crate::import::code::{Built, MethodChain, built, call, format_as_comment, format_call, indent};
use crate::import::passwords::is_secret_name;
use crate::import::site::{AttributeType, SiteFields};
use crate::kinds::{FileBuilder, ServiceBuilder, file, package, service};
use crate::model::{Cx, Declares, Result};
use mesos_iac_macros::Role;
use std::ops::Range;

#[derive(Debug, Clone, PartialEq)]
pub(super) enum ResourceSpec {
    Package(String),
    /// A service, and whether it starts at boot.
    Service(String, bool),
    File(FileSpec),
}

#[derive(Debug, Clone, PartialEq)]
pub(super) struct FileSpec {
    pub(super) path: String,
    /// Content of the file. XML escapes are decoded, but attribute references such as `&hostname;` remain.
    pub(super) content: Option<String>,
    pub(super) owner: Option<String>,
    pub(super) mode: Option<String>,
}

/// Returns whether the file name in `path` suggests that the whole file is a secret.
pub(super) fn is_secret_file(path: &str) -> bool {
    !path.starts_with("/etc/pam.d/") && path.rsplit('/').next().is_some_and(is_secret_name)
}

impl FileSpec {
    fn build(&self, content_code: impl Fn(&str) -> String) -> Built<FileBuilder> {
        let mut built = built!(file(self.path.as_str()));
        if let Some(text) = &self.content {
            built = call!(built, content(Built::new(text.clone(), content_code(text))));
        }
        if let Some(owner) = &self.owner {
            // Old node files write the owner as `user.group`. `chown` accepts both that form and `user:group`.
            built = match owner.split_once(':').or_else(|| owner.split_once('.')) {
                Some((user, group)) => call!(call!(built, owner(user)), group(group)),
                None => call!(built, owner(owner.as_str())),
            };
        }
        self.mode
            .iter()
            .fold(built, |built, mode| call!(built, mode(mode.as_str())))
    }
}

fn build_service(name: &str, is_enabled: bool) -> Built<ServiceBuilder> {
    let service = built!(service(name));
    if is_enabled {
        call!(service, enabled())
    } else {
        call!(service, disabled())
    }
}

impl ResourceSpec {
    const fn is_package(&self) -> bool {
        matches!(self, Self::Package(_))
    }

    fn add_to_context(&self, cx: &mut Cx<'_>) {
        match self {
            Self::Package(name) => {
                cx.add(package(name));
            }
            Self::Service(name, is_enabled) => {
                cx.add(build_service(name, *is_enabled).value);
            }
            Self::File(file) => {
                cx.add(file.build(|_| String::new()).value);
            }
        }
    }

    /// Returns the kind of the resource, and its name or path.
    pub(super) fn id(&self) -> (&'static str, String) {
        match self {
            Self::Package(name) => ("package", name.clone()),
            Self::Service(name, _) => ("service", name.clone()),
            Self::File(file) => ("file", file.path.clone()),
        }
    }

    /// Returns whether this declaration overrides every property that `earlier` sets. `earlier` is a previous
    /// declaration of the same resource.
    pub(super) fn fully_overrides(&self, earlier: &Self) -> bool {
        let (Self::File(new), Self::File(old)) = (self, earlier) else {
            return true;
        };
        [
            (&new.content, &old.content),
            (&new.owner, &old.owner),
            (&new.mode, &old.mode),
        ]
        .iter()
        .all(|(new, old)| new.is_some() || old.is_none())
    }
}

/// A temporary role that declares the imported resources, so that the importer can validate them before generating
/// code.
#[derive(Debug, Clone, PartialEq, Role)]
#[role(name = "imported")]
pub(super) struct ValidationRole(pub(super) Vec<ResourceSpec>);

impl Declares for ValidationRole {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let add = |cx: &mut Cx<'_>, packages: bool| {
            self.0
                .iter()
                .filter(|spec| spec.is_package() == packages)
                .for_each(|spec| spec.add_to_context(cx));
        };
        let packages = cx.stage("packages", |cx| add(cx, true));
        cx.stage("post", |cx| {
            cx.after(packages);
            add(cx, false);
        });
        Ok(())
    }
}

/// Generates the body of a role's `declare` function. As in Stacki, packages are installed before all other resources.
pub(super) fn generate_role_body(declarations: &[&Declaration], site: &SiteFields) -> String {
    let [packages, post] = [true, false].map(|packages| {
        let selected = declarations
            .iter()
            .filter(|declaration| declaration.spec.is_package() == packages);
        selected
            .flat_map(|declaration| {
                [
                    format_as_comment(&format!("From {}", declaration.location)),
                    declaration.generate_statement(site),
                ]
            })
            .collect::<Vec<_>>()
            .join("\n")
    });
    if packages.is_empty() || post.is_empty() {
        return packages + &post;
    }
    let stage = |name: &str, code: &str| format!("cx.stage({name:?}, |cx| {{\n{}\n}});", indent(code));
    format!(
        "let packages = {}\n{}",
        stage("packages", &packages),
        stage("post", &format!("cx.after(packages);\n{post}"))
    )
}

/// A resource that a node file declares, with its location and its conditions.
#[derive(Debug)]
pub(super) struct Declaration {
    pub(super) spec: ResourceSpec,
    pub(super) range: Range<usize>,
    /// Location of the declaration, as `FILE:LINE`.
    pub(super) location: String,
    /// Conditions that must all be true for a host to get the resource.
    pub(super) conds: Vec<Cond>,
    /// Conditions of the later declarations of the same resource, one list per declaration. If a host meets every
    /// condition in one of these lists, that later declaration overrides this one on the host.
    pub(super) overridden_by: Vec<Vec<Cond>>,
    /// Reason why the resource is not converted.
    pub(super) problem: Option<String>,
}

impl Declaration {
    /// Generates the Rust statement that declares the resource.
    fn generate_statement(&self, site: &SiteFields) -> String {
        let resource = match &self.spec {
            ResourceSpec::Package(name) => built!(package(name.as_str())).code,
            ResourceSpec::Service(name, is_enabled) => build_service(name, *is_enabled).code,
            ResourceSpec::File(file) => file.build(|text| translate_file_content(text, site)).code,
        };
        let all = |conds: &[Cond]| {
            conds
                .iter()
                .map(|cond| translate_condition(cond, site))
                .collect::<Vec<_>>()
        };
        let mut parts = all(&self.conds);
        parts.extend(
            self.overridden_by
                .iter()
                .map(|conds| format!("!{}", join_operands(all(conds), " & "))),
        );
        let call = match parts.is_empty() {
            true => format_call("cx.add", &[resource.to_string()]),
            false => {
                let condition = join_operands(parts, " & ");
                let bare = condition
                    .strip_prefix('(')
                    .and_then(|code| code.strip_suffix(')'))
                    .unwrap_or(&condition);
                format_call("cx.add_when", &[bare.to_owned(), resource.to_string()])
            }
        };
        call + ";"
    }
}

/// Joins the operands with `operator`. Wraps the result in parentheses if there are several operands.
fn join_operands(parts: Vec<String>, operator: &str) -> String {
    if parts.len() == 1 {
        parts.concat()
    } else {
        format!("({})", parts.join(operator))
    }
}

/// Returns whether a condition consists only of attribute names and the operators `and`, `or` and `not`.
pub(super) fn uses_only_boolean_operators(cond: &Cond) -> bool {
    translate_boolean_condition(cond, &|_| Some(String::new())).is_some()
}

/// Translates a condition to Rust if it consists only of attribute names, `and`, `or` and `not`. The callback `flag`
/// returns the Rust expression for an attribute name.
fn translate_boolean_condition(cond: &Cond, flag: &dyn Fn(&str) -> Option<String>) -> Option<String> {
    fn translate_expr(expr: &Expr, flag: &dyn Fn(&str) -> Option<String>) -> Option<String> {
        let both = |[left, right]: &[Expr; 2], operator| {
            Some(join_operands(
                vec![translate_expr(left, flag)?, translate_expr(right, flag)?],
                operator,
            ))
        };
        match expr {
            Expr::Name(name) => flag(name),
            Expr::Not(inner) => Some(format!("!{}", translate_expr(inner, flag)?)),
            Expr::And(parts) => both(parts, " & "),
            Expr::Or(parts) => both(parts, " | "),
            _ => None,
        }
    }
    translate_expr(
        &cond
            .parsed
            .as_ref()
            .filter(|_| entity_names(&cond.text).is_empty())?
            .expr,
        flag,
    )
}

fn translate_condition(cond: &Cond, site: &SiteFields) -> String {
    translate_boolean_condition(cond, &|name| {
        (site.type_of(name) == Some(AttributeType::Flag)).then(|| site.attribute_key_expression(name))
    })
    .unwrap_or_else(|| {
        let start = MethodChain::new(format!("cond({:?}, Release::{:?})", cond.text, cond.release));
        let names = cond
            .attributes()
            .into_iter()
            .filter(|name| host_template_variable(name).is_none());
        names
            .fold(start, |code, name| {
                code.append_call("with", &[site.attribute_key_expression(&name)])
            })
            .append_call("build", &[])
            .to_string()
    })
}

fn translate_file_content(text: &str, site: &SiteFields) -> String {
    let pieces = split_entities(text);
    if let [TextPiece::Text(text)] = pieces.as_slice() {
        return format!("{text:?}");
    }
    let mut source = String::new();
    for piece in &pieces {
        match piece {
            TextPiece::Entity(name) => source.extend([
                "{{ ",
                host_template_variable(name).unwrap_or(site.field_name(name)),
                " }}",
            ]),
            TextPiece::Text(text) => {
                for (position, character) in text.char_indices() {
                    let starts_tag = character == '{'
                        && matches!(text.as_bytes().get(position + 1), None | Some(b'{' | b'%' | b'#'));
                    if starts_tag {
                        source.push_str("{{ '{' }}");
                    } else {
                        source.push(character);
                    }
                }
            }
        }
    }
    format!("template!(source = {source:?}, Site)")
}
