//! Writes the source files of a project.

use super::draft::{Draft, LeftOver, draft_host};
use super::roles::{DraftedRole, HostSet, find_hosts, find_roles, write_body, write_safeguards};
use super::sources::{Attribute, ProjectFile, SECRETS_FILE, Sources};
use super::{SurveyedHost, trial};
use crate::code::{MethodChain, format_as_comment};
use crate::compile::Compiled;
use crate::lint;
use crate::model::{Cluster, HostView, Level, Problems};
use crate::words::{HostName, ResourceId, SecretSource, SecretText, fold_names};
use base64::Engine as _;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

const TESTS: &str = "#[cfg(test)]
mod tests {
    #[test]
    fn definition_compiles() {
        super::cluster().unwrap().compile().unwrap();
    }
}
";

/// An item that the definition does not rebuild on some hosts.
#[derive(Serialize)]
pub(crate) struct LeftOverItem {
    pub(crate) hosts: Vec<HostName>,
    pub(crate) name: String,
    pub(crate) reason: String,
}

/// A reason why the plan of a host is not empty.
pub(crate) struct Difference {
    pub(crate) host: HostName,
    /// The resource, if it differs by itself.
    pub(crate) resource: Option<ResourceId>,
    pub(crate) text: String,
}

/// An imported definition.
pub(crate) struct Project {
    /// The files, without those of Cargo.
    pub(crate) files: Vec<ProjectFile>,
    /// The name and the plain text of the encrypted file, if there are secrets.
    pub(crate) secrets_file: Option<(&'static str, String)>,
    pub(crate) secrets: BTreeMap<SecretSource, SecretText>,
    /// Each role with its number of resources.
    pub(crate) roles: Vec<(String, usize)>,
    pub(crate) left_over: Vec<LeftOverItem>,
    /// The files whose change restarts no service, and reruns no command.
    pub(crate) restarts_nothing: BTreeSet<String>,
    /// The definition that the files describe.
    pub(crate) cluster: Cluster,
    pub(crate) compiled: Compiled,
}

fn draft_hosts<'h>(hosts: &'h [SurveyedHost], sources: &mut Sources<'h>) -> Result<Vec<Draft>, Problems> {
    let cluster = hosts
        .iter()
        .fold(Cluster::new("draft"), |cluster, host| cluster.hosts(host.declare()));
    let cluster = cluster.build().map_err(|error| error.into_problems(None))?;
    let drafts = hosts.iter().enumerate();
    Ok(drafts
        .map(|(index, host)| draft_host(host, hosts, HostView::new(&cluster, index), sources))
        .collect())
}

fn group_left_over(hosts: &[SurveyedHost], drafts: &[Draft]) -> Vec<LeftOverItem> {
    let mut all = BTreeMap::<&LeftOver, Vec<HostName>>::new();
    for (host, draft) in hosts.iter().zip(drafts) {
        for item in &draft.left_over {
            all.entry(item).or_default().push(host.name.clone());
        }
    }
    all.into_iter()
        .map(|(item, hosts)| LeftOverItem {
            hosts,
            name: item.name.clone(),
            reason: item.reason.clone(),
        })
        .collect()
}

fn describe_left_over(left_over: &[LeftOverItem]) -> String {
    let line = |LeftOverItem { hosts, name, reason }: &LeftOverItem| {
        let text = format!("Left over on {}: {name}: {reason}.", fold_names(hosts));
        format_as_comment(&text.replace('\n', " ")) + "\n"
    };
    left_over.iter().map(line).collect()
}

/// Returns the constants that `code` uses.
fn write_constants(sources: &Sources<'_>, code: &str) -> String {
    let mut text = String::new();
    for (line, name) in sources
        .constants
        .iter()
        .filter(|(_, name)| code.contains(&format!("\", {name})")))
    {
        let _infallible = writeln!(text, "const {name}: &str = {line:?};");
    }
    text
}

/// Returns the declarations for the detailed items of surveys, to be pasted into a role.
///
/// # Errors
/// The hosts are invalid.
pub(crate) fn write_statements(hosts: &[SurveyedHost]) -> Result<String, Problems> {
    let mut sources = Sources::new(hosts, true);
    let mut drafts = draft_hosts(hosts, &mut sources)?;
    for declaration in drafts.iter_mut().flat_map(|draft| &mut draft.declarations) {
        declaration.statement.topic.clear();
    }
    let mut groups = BTreeMap::<HostSet, BTreeSet<_>>::new();
    for (statement, having) in find_hosts(&drafts) {
        groups.entry(having).or_default().insert(statement);
    }
    let mut parts = vec![describe_left_over(&group_left_over(hosts, &drafts))];
    for (having, statements) in groups {
        let (names, body) = (
            fold_names(having.iter().map(|index| &hosts[*index].name)),
            write_body(&statements, false),
        );
        parts.push(format!("// {names}\n{}{body}", write_constants(&sources, &body)));
    }
    parts.retain(|part| !part.is_empty());
    Ok(parts.join("\n"))
}

/// Returns the project for the surveys of hosts. The resources of `differences` are left over.
///
/// # Errors
/// The hosts or the name are invalid.
pub(crate) fn write_project(
    name: &str,
    hosts: &[SurveyedHost],
    differences: &[Difference],
) -> Result<Project, Problems> {
    let mut sources = Sources::new(hosts, false);
    let mut drafts = draft_hosts(hosts, &mut sources)?;
    for (host, draft) in hosts.iter().zip(&mut drafts) {
        for difference in differences.iter().filter(|difference| difference.host == host.name) {
            if let Some(id) = &difference.resource {
                let detail = difference.text.trim_start_matches(&format!("{id}: "));
                draft.reject(id, &format!("its declaration would change the host ({detail})"));
            }
        }
    }
    let (cluster, compiled) = trial::compile(name, hosts, &mut drafts)?;
    let findings = lint::check(&cluster, &compiled).found;
    // A directory that the import does not declare comes with a package.
    let errors = findings
        .iter()
        .filter(|finding| finding.lint.level == Level::Error || finding.lint.name == lint::MISSING_DIRECTORY.name);
    let mut allowed = BTreeSet::new();
    allowed.extend(errors.map(|finding| {
        // The same mistake in a later declaration must still be an error.
        let resource = finding
            .problem
            .resource
            .as_ref()
            .filter(|_| finding.lint.level == Level::Error);
        (finding.lint.name, resource.map(ToString::to_string))
    }));
    let (roles, left_over) = (find_roles(hosts, &drafts), group_left_over(hosts, &drafts));
    let mut code: Vec<(String, String)> = roles
        .iter()
        .map(|role| (format!("src/roles/{}.rs", role.name), write_role(role, &sources)))
        .collect();
    let has_settings = code.iter().any(|(_, text)| text.contains(USE_SETTINGS));
    let modules = roles.iter().map(|role| format!("mod {};\n", role.name));
    let exports = roles
        .iter()
        .map(|role| format!("pub use {}::{};\n", role.name, type_name(role)));
    if !roles.is_empty() {
        code.push((
            "src/roles/mod.rs".to_owned(),
            modules.chain(["\n".to_owned()]).chain(exports).collect(),
        ));
    }
    code.extend(has_settings.then(|| ("src/settings.rs".to_owned(), write_settings(&sources))));
    let program = Program {
        name,
        hosts,
        roles: &roles,
        attributes: if has_settings {
            &sources.attributes
        } else {
            &BTreeMap::new()
        },
        allowed,
    };
    code.push((
        "src/main.rs".to_owned(),
        describe_left_over(&left_over) + &program.write(has_settings),
    ));
    code.push((
        ".gitattributes".to_owned(),
        "/files/** -text\n/templates/** -text\n".to_owned(),
    ));
    let (secrets, secrets_file) = (sources.secrets(), write_secrets(&sources));
    let mut files = sources.files;
    files.extend(code.into_iter().map(|(path, text)| ProjectFile {
        path,
        content: text.into_bytes(),
    }));
    Ok(Project {
        files,
        secrets_file: (!secrets.is_empty()).then_some((SECRETS_FILE, secrets_file)),
        secrets,
        roles: roles
            .iter()
            .map(|role| (role.name.replace('_', "-"), role.statements.len()))
            .collect(),
        left_over,
        restarts_nothing: roles
            .iter()
            .flat_map(|role| &role.statements)
            .filter(|statement| statement.restarts_nothing())
            .map(|statement| statement.name.clone())
            .collect(),
        cluster,
        compiled,
    })
}

const USE_SETTINGS: &str = "use crate::settings::Settings;\n";

fn type_name(role: &DraftedRole<'_>) -> String {
    role.name
        .split('_')
        .flat_map(|word| {
            word.chars()
                .take(1)
                .flat_map(char::to_uppercase)
                .chain(word.chars().skip(1))
        })
        .collect()
}

fn write_role(role: &DraftedRole<'_>, sources: &Sources<'_>) -> String {
    let (body, own) = (
        write_body(&role.statements, true) + &write_safeguards(role),
        type_name(role),
    );
    // A path in a string may contain `Settings` too.
    let outside_strings: String = body
        .replace("\\\\", "")
        .replace("\\\"", "")
        .split('"')
        .step_by(2)
        .collect();
    let settings = if outside_strings.contains("Settings") {
        USE_SETTINGS
    } else {
        ""
    };
    format!(
        "{settings}use mesos_iac::prelude::*;\n\n{}\n#[derive(Role, Clone)]\n#[role(name = {:?})]\npub struct {own};\n\n\
         impl Declares for {own} {{\nfn declare(&self, cx: &mut Cx<'_>) -> Result<()> {{\n{body}Ok(())\n}}\n}}\n",
        write_constants(sources, &body),
        role.name.replace('_', "-"),
    )
}

fn is_number(attribute: &Attribute) -> bool {
    let is_number = |value: &Vec<u8>| {
        let number = std::str::from_utf8(value)
            .ok()
            .and_then(|text| text.parse::<u32>().ok());
        number.is_some_and(|number| number.to_string().as_bytes() == value && i32::try_from(number).is_ok())
    };
    !attribute.is_secret && attribute.values.values().all(is_number)
}

fn write_settings(sources: &Sources<'_>) -> String {
    let mut fields = String::new();
    for (name, attribute) in &sources.attributes {
        let kind = if attribute.is_secret {
            "Secret"
        } else if is_number(attribute) {
            "u32"
        } else {
            "String"
        };
        let usage = format_as_comment(&format!("For `{}`.", attribute.usage.replace('`', "'")));
        let _infallible = writeln!(fields, "/{usage}\n{name}: {kind},");
    }
    format!(
        "use mesos_iac::prelude::*;\n\n/// Values that differ between hosts, and secrets.\n#[derive(Attributes)]\npub struct Settings {{\n{fields}}}\n"
    )
}

/// Returns the secrets as YAML.
fn write_secrets(sources: &Sources<'_>) -> String {
    let scalar = |value: &[u8]| match value
        .iter()
        .all(|byte| byte.is_ascii_graphic() || b" \n\t".contains(byte))
    {
        true => serde_json::json!(String::from_utf8_lossy(value)).to_string(),
        false => format!("!!binary {}", base64::engine::general_purpose::STANDARD.encode(value)),
    };
    let mut text = String::new();
    for (name, attribute) in sources.attributes.iter().filter(|(_, attribute)| attribute.is_secret) {
        let _infallible = write!(text, "{name:?}:");
        for (host, value) in attribute
            .values
            .iter()
            .take(if attribute.is_shared() { 1 } else { usize::MAX })
        {
            let _infallible = match attribute.key(name, host).split_once('.') {
                Some((_, host)) => write!(text, "\n  {host:?}: {}", scalar(value)),
                None => write!(text, " {}", scalar(value)),
            };
        }
        text.push('\n');
    }
    text
}

/// The inputs of `main.rs`.
struct Program<'p> {
    name: &'p str,
    hosts: &'p [SurveyedHost],
    roles: &'p [DraftedRole<'p>],
    attributes: &'p BTreeMap<String, Attribute>,
    /// The lints to disable, each for one resource or for all.
    allowed: BTreeSet<(&'static str, Option<String>)>,
}

impl Program<'_> {
    /// Returns whether a role belongs to the whole cluster. Those roles run first, so they must not precede a role
    /// whose IDs their packages could take.
    fn is_on_cluster(&self, role: &DraftedRole<'_>) -> bool {
        let is_shared = |role: &DraftedRole<'_>| role.hosts.len() == self.hosts.len();
        let mut special = self.roles.iter().filter(|other| !is_shared(other));
        is_shared(role) && !special.any(|other| other.statements.iter().any(|it| it.reserves_id()))
    }

    fn write(&self, has_settings: bool) -> String {
        let (mut cluster, mut statements) = (
            MethodChain::new(format!("Cluster::new({:?})", self.name)),
            String::new(),
        );
        let mut variables = Vec::<String>::new();
        for (index, host) in self.hosts.iter().enumerate() {
            let variable = super::free_name(host.name.as_str(), "host", |name| {
                name == "secret" || variables.iter().any(|taken| taken == name)
            });
            let _infallible = writeln!(
                statements,
                "let {variable} = {};",
                self.write_host(index, host).on_one_line()
            );
            variables.push(variable);
        }
        // A chain of thousands of calls would overflow the stack of the compiler.
        cluster = match &variables[..] {
            few if few.len() <= 8 => few.iter().fold(cluster, |cluster, host| {
                cluster.append_call("hosts", std::slice::from_ref(host))
            }),
            many => MethodChain::new(format!(
                "[{}].into_iter().fold({}, ClusterBuilder::hosts)",
                many.join(", "),
                cluster.on_one_line()
            )),
        };
        for role in self.roles.iter().filter(|role| self.is_on_cluster(role)) {
            cluster = cluster.append_call("role", &[format!("roles::{}", type_name(role))]);
        }
        for (name, attribute) in self.attributes.iter().filter(|(_, attribute)| attribute.is_shared()) {
            cluster = attribute
                .values
                .keys()
                .take(1)
                .fold(cluster, |cluster, host| append_value(cluster, name, attribute, host));
        }
        for (name, resource) in &self.allowed {
            let lint = format!("&mesos_iac::lint::{}", name.replace('-', "_").to_uppercase());
            let reason = format!("{:?}", "the imported hosts are set up this way");
            cluster = match resource {
                Some(id) => cluster.append_call("allow_for", &[lint, format!("{id:?}"), reason]),
                None => cluster.append_call("allow", &[lint, reason]),
            };
        }
        let mut head = String::from(if self.roles.is_empty() { "\n" } else { "\nmod roles;\n" });
        head += if has_settings {
            "mod settings;\n\nuse settings::Settings;\n"
        } else {
            "\n"
        };
        head += "use mesos_iac::prelude::*;\nuse std::process::ExitCode;\n\n";
        if self.attributes.values().any(|attribute| attribute.is_secret) {
            let _infallible = writeln!(
                head,
                "fn secret(key: &str) -> Secret {{\nSecret::from_age(format!(\"{SECRETS_FILE}#{{key}}\"))\n}}\n"
            );
        }
        format!(
            "{head}fn cluster() -> Result<Cluster> {{\n{statements}{}.build()\n}}\n\n\
             fn main() -> ExitCode {{\nmesos_iac::main(cluster)\n}}\n\n{TESTS}",
            cluster.on_one_line()
        )
    }

    fn write_host(&self, index: usize, host: &SurveyedHost) -> MethodChain {
        let os = host.os.as_ref().map(|os| match (os.id.as_str(), &os.version) {
            (id @ ("debian" | "ubuntu" | "rocky"), Some(version)) => format!("Os::{id}({version:?})"),
            (id, Some(version)) => format!("Os::new({id:?}, {version:?})"),
            (id, None) => format!("Os::any({id:?})"),
        });
        let properties = [
            ("addr", host.address.as_ref().map(|address| format!("{address:?}"))),
            ("user", host.login.as_ref().map(|login| format!("{login:?}"))),
            ("port", host.port.map(|port| port.to_string())),
            ("os", os),
        ];
        let own = self
            .roles
            .iter()
            .filter(|role| !self.is_on_cluster(role) && role.hosts.contains(&index));
        let calls = properties
            .into_iter()
            .chain(own.map(|role| ("role", Some(format!("roles::{}", type_name(role))))));
        let start = MethodChain::new(format!("host({:?})", host.name.as_str()));
        let chain = calls.fold(start, |chain, (method, argument)| {
            argument
                .into_iter()
                .fold(chain, |chain, it| chain.append_call(method, &[it]))
        });
        let own = self
            .attributes
            .iter()
            .filter(|(_, attribute)| !attribute.is_shared() && attribute.values.contains_key(&host.name));
        own.fold(chain, |chain, (name, attribute)| {
            append_value(chain, name, attribute, &host.name)
        })
    }
}

fn append_value(chain: MethodChain, name: &str, attribute: &Attribute, host: &HostName) -> MethodChain {
    let text = String::from_utf8_lossy(&attribute.values[host]);
    let value = match attribute.is_secret {
        true => format!(
            "secret({:?}){}",
            attribute.key(name, host),
            if attribute.is_exact() { ".exact()" } else { "" }
        ),
        false if is_number(attribute) => text.into_owned(),
        false => format!("{text:?}"),
    };
    chain.append_call("set", &[format!("Settings::{}", name.to_uppercase()), value])
}
