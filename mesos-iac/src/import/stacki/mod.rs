//! Imports Stacki's files. [`hosts`] and [`attributes`] read tables, [`Cond`] evaluates conditions, and [`convert`]
//! turns node files and tables into a program.

mod cond;
mod database;
mod node;
mod python;
mod resource;
mod shell;
mod syntax;
mod xml;

pub use cond::{Cond, CondBuilder, CondError, CondValue, Release, cond};
pub use mesos_iac_core::import::stacki::*;

use super::code::{indent, make_unique_name, to_identifier};
use super::passwords::{self, is_secret_name};
use super::program::{DEFAULT_CLUSTER_NAME, Program, check_cluster, find_build_error};
use super::site::AttributeType;
use super::{Conversion, ConvertError, SourceFile};
use crate::lint::{Findings, MISSING_DIRECTORY};
use crate::model::{Cluster, Os, Problems, host};
use database::{Database, StackiHost};
use mesos_iac_core::__private::CollectTree as _;
use node::NodeFile;
use resource::{
    Declaration, FileSpec, ResourceSpec, ValidationRole, generate_role_body, is_secret_file,
    uses_only_boolean_operators,
};
use std::collections::{BTreeMap, BTreeSet};
use xml::{TextPiece, entity_names, split_entities};

/// Converts node files, host tables and attribute tables to a program. Each node file becomes a role that is assigned
/// to all hosts.
///
/// If `release` is `None`, the root element of each node file determines the release: [`Release::Stacki4`] for
/// `<kickstart>`, and [`Release::Stacki5`] for `<stack:stack>`.
///
/// # Errors
/// A file is invalid.
pub fn convert(files: &[SourceFile], release: Option<Release>) -> Result<Conversion, ConvertError> {
    let mut program = Program::default();
    let is_xml =
        |file: &&SourceFile| file.text.trim_start().starts_with('<') || file.name.rsplit('.').next() == Some("xml");
    let (nodes, tables): (Vec<_>, Vec<_>) = files.iter().partition(is_xml);
    let mut nodes = nodes
        .into_iter()
        .map(|file| NodeFile::read(file, release))
        .collect::<Result<Vec<_>, _>>()?;
    exclude_replaced_files(&mut nodes);
    let mut database = read_tables(&tables, &mut program)?;

    let mut declarations: Vec<&mut Declaration> = nodes.iter_mut().flat_map(|node| &mut node.declarations).collect();
    for declaration in declarations
        .iter_mut()
        .filter(|declaration| declaration.problem.is_none())
    {
        let host = host("preview")
            .os(Os::any("centos"))
            .role(ValidationRole(vec![declaration.spec.clone()]));
        declaration.problem = find_build_error(Cluster::new(DEFAULT_CLUSTER_NAME).hosts(host))
            .or_else(|| replace_passwords_with_secrets(declaration, &mut database).err());
    }
    let depends_on_release = |cond: &Cond| cond.release == Release::Stacki4 && !uses_only_boolean_operators(cond);
    if release.is_none()
        && declarations
            .iter()
            .flat_map(|declaration| &declaration.conds)
            .any(depends_on_release)
    {
        program
            .add_todo("the conditions follow Stacki 1 to 4: for files of Rocks, import again with `--release rocks`");
    }
    resolve_duplicates(&mut declarations);
    database.infer_types_and_fill_gaps(&declarations, &mut program);
    let problems = exclude_rejected_resources(&mut declarations, &database, &mut program);

    add_roles_to_program(&nodes, &database, &mut program);
    database.add_to_program(&mut program);
    nodes
        .into_iter()
        .for_each(|node| node.record_line_outcomes(&mut program));
    Ok(program.finish(DEFAULT_CLUSTER_NAME, &problems))
}

/// Excludes `NAME.xml` and `extend-NAME.xml` from the conversion if `replace-NAME.xml` exists, because Stacki then
/// ignores both.
fn exclude_replaced_files(nodes: &mut [NodeFile<'_>]) {
    let names: BTreeSet<String> = nodes.iter().map(NodeFile::lowercase_file_stem).collect_tree();
    for node in nodes {
        let replacement = format!("replace-{}", node.lowercase_file_stem().trim_start_matches("extend-"));
        if names.contains(&replacement) {
            node.mark_all_unconverted(&format!("{replacement}.xml replaces this file"));
        }
    }
}

/// Returns whether `file` is an attribute table, whose header has the column `target`. A host table has the column
/// `name` instead.
fn is_attribute_table(file: &SourceFile) -> bool {
    let has_column = |line: &str, column: &str| {
        line.split([',', ';', '\t'])
            .any(|cell| cell.trim_matches(['"', ' ']).eq_ignore_ascii_case(column))
    };
    let header = file
        .text
        .lines()
        .find(|line| has_column(line, "target") || has_column(line, "name"));
    header.is_some_and(|line| has_column(line, "target"))
}

fn read_tables(tables: &[&SourceFile], program: &mut Program) -> Result<Database, Problems> {
    let (attribute_tables, host_tables): (Vec<&SourceFile>, Vec<_>) =
        tables.iter().partition(|file| is_attribute_table(file));
    let mut database = Database::default();
    for file in &host_tables {
        database.add_hosts(&hosts(&file.name, &file.text)?, program);
    }
    for file in attribute_tables {
        database.add_attributes(&attributes(&file.name, &file.text)?, !host_tables.is_empty(), program);
    }
    Ok(database)
}

/// Replaces each password in a declared file with the entity `&NAME;`, and declares `NAME` as a secret attribute. Does
/// nothing if the resource is not a file.
fn replace_passwords_with_secrets(declaration: &mut Declaration, database: &mut Database) -> Result<(), String> {
    let ResourceSpec::File(FileSpec {
        path,
        content: Some(content),
        ..
    }) = &mut declaration.spec
    else {
        return Ok(());
    };
    let has_secret_entity = |text: &str| entity_names(text).iter().any(|name| is_secret_name(name));
    let is_whole_file_secret = is_secret_file(path) && !has_secret_entity(content);
    let mut ranges = if is_whole_file_secret {
        Vec::from_iter(Some(0..content.trim_end().len()))
    } else {
        passwords::find_passwords(content)
    };
    ranges.retain(|range| !range.is_empty() && !has_secret_entity(&content[range.clone()]));
    if ranges.iter().any(|range| content[range.clone()].contains('&')) {
        return Err("a secret in the file contains an entity".into());
    }
    for range in ranges.into_iter().rev() {
        let line = content[..range.start].matches('\n').count() + 1;
        let part = if is_whole_file_secret {
            "the content".to_owned()
        } else {
            format!("the secret in line {line}")
        };
        let name = database.add_secret(path, format!("{part} of {path} at {}", declaration.location));
        content.replace_range(range, &format!("&{name};"));
    }
    Ok(())
}

/// Handles resources that are declared more than once. As in a script, the last declaration overrides the earlier ones.
/// If one declaration of a resource cannot be converted, none is converted, because the rest alone could give a
/// different result than in Stacki.
fn resolve_duplicates(declarations: &mut [&mut Declaration]) {
    let mut groups = BTreeMap::<_, Vec<&mut Declaration>>::new();
    for declaration in declarations {
        groups.entry(declaration.spec.id()).or_default().push(declaration);
    }
    for ((kind, key), mut group) in groups {
        let is_partial = group
            .windows(2)
            .any(|pair| !pair[1].spec.fully_overrides(&pair[0].spec));
        if is_partial || group.iter().any(|declaration| declaration.problem.is_some()) {
            for declaration in group {
                declaration
                    .problem
                    .get_or_insert_with(|| format!("cannot combine the declarations of the {kind} {key}"));
            }
            continue;
        }
        while let Some(later) = group.pop() {
            for earlier in group.iter_mut().filter(|earlier| earlier.spec != later.spec) {
                match later.conds.is_empty() {
                    true => earlier.problem = Some(format!("{} overrides this {kind}", later.location)),
                    false => earlier.overridden_by.push(later.conds.clone()),
                }
            }
        }
    }
}

/// Excludes a resource from the conversion if the command `check` would reject it. Returns the errors that do not
/// belong to a specific resource.
fn exclude_rejected_resources(
    declarations: &mut [&mut Declaration],
    database: &Database,
    program: &mut Program,
) -> Problems {
    loop {
        let mut cluster = Cluster::new(DEFAULT_CLUSTER_NAME);
        let mut rejected = BTreeMap::new();
        for host in &database.hosts {
            let mut specs = Vec::new();
            for declaration in declarations.iter().filter(|declaration| declaration.problem.is_none()) {
                match resolve_resource_for_host(host, declaration, database) {
                    Ok(spec) => specs.extend(spec),
                    Err(error) => drop(rejected.insert(
                        declaration.spec.id(),
                        format!("cannot translate the condition: {error}"),
                    )),
                }
            }
            cluster = cluster.hosts(database.build_host_declaration(host).value.role(ValidationRole(specs)));
        }
        let findings = check_cluster(cluster);
        let problems = findings.as_ref().map_or_else(Clone::clone, Findings::errors);
        for problem in problems.iter() {
            let reason = format!("`check` rejects the resource: {}", problem.message);
            rejected.extend(
                problem
                    .resource
                    .as_ref()
                    .map(|id| ((id.kind.short(), id.key.clone()), reason)),
            );
        }
        let mut is_changed = false;
        for declaration in declarations
            .iter_mut()
            .filter(|declaration| declaration.problem.is_none())
        {
            declaration.problem = rejected.get(&declaration.spec.id()).cloned();
            is_changed |= declaration.problem.is_some();
        }
        if !is_changed {
            // Stacki creates the directory of a file.
            let found = findings.iter().flat_map(|findings| &findings.found);
            for finding in found.filter(|finding| finding.lint.name == MISSING_DIRECTORY.name) {
                program.add_todo(format!("{}; declare it with `directory(…)`", finding.problem.message));
            }
            return problems;
        }
    }
}

/// Returns the declared resource with the attribute values of `host` filled in. Returns `None` if the conditions
/// exclude the host, or if a later declaration overrides the resource on that host.
fn resolve_resource_for_host(
    host: &StackiHost,
    declaration: &Declaration,
    database: &Database,
) -> Result<Option<ResourceSpec>, CondError> {
    if declaration
        .conds
        .iter()
        .flat_map(Cond::attributes)
        .any(|name| database.site.type_of(&name) == Some(AttributeType::Secret))
    {
        return Err(CondError::unsupported("a test of a secret"));
    }
    let all_true = |conds: &[Cond]| {
        conds.iter().try_fold(true, |all, cond| {
            Ok(all && cond.evaluate(|name| database.attribute_value_for_condition(host, name))?)
        })
    };
    let mut applies = all_true(&declaration.conds)?;
    for conds in &declaration.overridden_by {
        applies = applies && !all_true(conds)?;
    }
    let mut spec = declaration.spec.clone();
    if let ResourceSpec::File(FileSpec {
        content: Some(content), ..
    }) = &mut spec
    {
        let expand = |piece| match piece {
            TextPiece::Text(text) => text,
            TextPiece::Entity(name) => database.attribute_text(host, &name).to_owned(),
        };
        *content = split_entities(content).into_iter().map(expand).collect();
    }
    Ok(applies.then_some(spec))
}

fn add_roles_to_program(nodes: &[NodeFile<'_>], database: &Database, program: &mut Program) {
    let mut type_names = BTreeSet::new();
    for node in nodes {
        let converted: Vec<_> = node
            .declarations
            .iter()
            .filter(|declaration| declaration.problem.is_none())
            .collect();
        for declaration in &converted {
            if let Some((file, line)) = nodes.iter().find_map(|node| {
                Some((
                    &node.file.name,
                    node.find_unconverted_line_affecting(&declaration.spec)?,
                ))
            }) {
                let (kind, key) = declaration.spec.id();
                program.add_todo(format!(
                    "review the {kind} {key}, which the leftover at {file}:{line} may change"
                ));
            }
        }
        if converted.is_empty() {
            continue;
        }
        let name = make_unique_name(&to_identifier(&node.lowercase_file_stem(), "-"), |name| {
            type_names.contains(&role_type_name(name))
        });
        let role = role_type_name(&name);
        let body = indent(&indent(&(generate_role_body(&converted, &database.site) + "\nOk(())")));
        program.declarations.extend([
            format!("#[derive(Role, Clone)]\n#[role(name = {name:?})]\nstruct {role};"),
            format!("impl Declares for {role} {{\n    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {{\n{body}\n    }}\n}}"),
        ]);
        program.add_cluster_call("role", &role);
        program.add_todo(
            "every host has every role; if a node file is meant for one appliance, move its role to that appliance",
        );
        type_names.insert(role);
    }
}

/// Converts a role name to a Rust type name, such as `extend-base` to `ExtendBaseNode`. The suffix `Node` avoids
/// conflicts with names in the prelude.
fn role_type_name(role: &str) -> String {
    role.split('-')
        .map(|word| word[..1].to_uppercase() + &word[1..])
        .collect::<String>()
        + "Node"
}
