// The definition that mesos_iac_side.py compiles. It runs in the repository, and its argument is the directory with the
// inventory and the data files. It reads `job.json` there, and writes `results.json`.

use mesos_iac::__private::serde::{self, Deserialize, Serialize};
use mesos_iac::__private::serde_json::{self, Value as Json};
use mesos_iac::import::ansible;
use mesos_iac::prelude::*;
use mesos_iac::system::FakeSystem;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::{LazyLock, OnceLock};

type Passed = BTreeMap<String, FreeValue>;
type Render = fn(&HostView<'_>, &Passed) -> Result<Content>;

/// A text or the JSON of a value, and each secret that it uses, as its reference and its value.
type Output = (String, Vec<(Json, String)>);

// Defines `TEMPLATES`, with a function for each template.
include!("templates.rs");

#[derive(Deserialize)]
#[serde(crate = "serde")]
struct Job {
    host: String,
    variables_directory: PathBuf,
    roles: Vec<String>,
    included_files: Vec<String>,
    templates: BTreeMap<usize, TemplateCase>,
    variables: Vec<VariableCase>,
}

#[derive(Deserialize)]
#[serde(crate = "serde")]
struct TemplateCase {
    role: Option<String>,
    /// Each name that the task passes, and the variable in `tasks.yml` that has its expression.
    passed: Vec<(String, String)>,
}

#[derive(Deserialize)]
#[serde(crate = "serde")]
struct VariableCase {
    role: Option<String>,
    name: String,
}

static JOB: LazyLock<Job> =
    LazyLock::new(|| serde_json::from_slice(&std::fs::read(data_file("job.json")).unwrap()).unwrap());
static RESULTS: OnceLock<Vec<Result<Output, String>>> = OnceLock::new();

fn data_file(name: &str) -> PathBuf {
    PathBuf::from(std::env::args_os().nth(1).unwrap()).join(name)
}

fn find_secrets(json: &Json) -> Vec<&Json> {
    match json {
        Json::Object(map) if map.contains_key("mesos_iac.secret") => vec![json],
        Json::Object(map) => map.values().flat_map(find_secrets).collect(),
        Json::Array(items) => items.iter().flat_map(find_secrets).collect(),
        _ => Vec::new(),
    }
}

/// Reads the secrets of a value, as `plan` does. Also returns a host that has received them.
fn read_secrets(value: &impl Serialize) -> Result<(Vec<(Json, String)>, FakeSystem)> {
    let (mut secrets, mut system) = (Vec::new(), FakeSystem::new());
    for reference in find_secrets(&serde_json::to_value(value).unwrap()) {
        let source = Secret::<String>::deserialize(reference).unwrap().source().clone();
        let variable = |name: &str| std::env::var(name).ok().map(String::into_bytes);
        let values = mesos_iac::fleet::resolve_secrets(&BTreeSet::from([source.clone()]), variable)
            .map_err(|errors| Error::message(errors[0].to_string()))?;
        let text = String::from_utf8_lossy(values[&source].expose()).into_owned();
        system = system.with_secret(source, &text);
        secrets.push((reference.clone(), text));
    }
    Ok((secrets, system))
}

fn variables_of<'w>(host: &HostView<'w>, role: Option<&str>) -> mesos_iac::model::Variables<'w> {
    match role {
        Some(role) => host.variables().role(role),
        None => host.variables(),
    }
}

fn render_template(host: &HostView<'_>, number: usize, case: &TemplateCase) -> Result<Output> {
    let (mut variables, mut passed) = (variables_of(host, case.role.as_deref()), Passed::new());
    for (name, variable) in &case.passed {
        let value: FreeValue = variables.get(variable)?;
        variables = variables.with(name, &value);
        passed.insert(name.clone(), value);
    }
    let (_, render) = TEMPLATES.iter().find(|(other, _)| *other == number).unwrap();
    let content = render(host, &passed)?;
    let (secrets, system) = read_secrets(&content)?;
    Ok((String::from_utf8_lossy(&content.reveal(&system)?).into_owned(), secrets))
}

fn evaluate_variable(host: &HostView<'_>, case: &VariableCase) -> Result<Output> {
    let value: FreeValue = variables_of(host, case.role.as_deref()).get(&case.name)?;
    Ok((serde_json::to_string(&value).unwrap(), read_secrets(&value)?.0))
}

#[derive(Role, Clone)]
#[role(name = "comparison")]
struct Comparison;

impl Declares for Comparison {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let host = cx.host();
        RESULTS.get_or_init(|| {
            let templates = JOB.templates.iter();
            let texts = templates.map(|(number, case)| render_template(&host, *number, case));
            let values = JOB.variables.iter().map(|case| evaluate_variable(&host, case));
            let results = texts.chain(values);
            results
                .map(|result| result.map_err(|error| error.to_string()))
                .collect()
        });
        Ok(())
    }
}

fn cluster() -> Result<Cluster> {
    let mut inventory = ansible::read(data_file("inventory.ini"))?;
    if JOB.variables_directory.join("group_vars").is_dir() {
        inventory = inventory.with_variables_from(&JOB.variables_directory)?;
    }
    let cluster = Cluster::new("comparison")
        .facts_file(data_file("facts.json"))
        .hosts(inventory.group("all"))
        .hosts_in(inventory.group(&JOB.host), |host| host.role(Comparison))
        .build()?;
    let mut files = inventory.variable_files().ignore_encrypted_files();
    for role in &JOB.roles {
        files = files.role(role);
    }
    for file in &JOB.included_files {
        files = files.included_file_for("all", file);
    }
    files
        .included_file_for("all", data_file("passwords.yml"))
        .file(data_file("tasks.yml"))
        .apply_to(cluster)
}

fn main() {
    let cluster = cluster().unwrap_or_else(|error| panic!("{error}"));
    // An error of a case may also be a problem of the definition.
    if let (Err(problems), None) = (cluster.compile(), RESULTS.get()) {
        panic!("{problems}");
    }
    let results = serde_json::to_vec(RESULTS.get().unwrap()).unwrap();
    std::fs::write(data_file("results.json"), results).unwrap();
}
