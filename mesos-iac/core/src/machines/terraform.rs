//! Creates machines with Terraform or OpenTofu, from a generated configuration in JSON syntax.

use super::error::{MachineError, Result};
use super::provider::{merge_json, named_method};
use super::tool::Tool;
use super::{Addresses, Files, MachineSpec, Provider, Request};
use crate::words::HostName;
use serde::Deserialize;
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;

const PLAN_FILE: &str = "saved.tfplan";

/// A provider that runs `terraform`, or `tofu` if Terraform is not installed. The provider's default name is
/// `terraform`.
///
/// Create it with [`Terraform::aws`], [`Terraform::resource`], [`Terraform::module`] or [`Terraform::lab`].
#[must_use]
pub struct Terraform<T> {
    name: String,
    program: Option<String>,
    additions: Json,
    pub(super) target: T,
}

/// A platform on which Terraform creates machines.
pub(super) trait Target: Send + Sync + 'static {
    const IS_LAB: bool = false;

    fn configuration(&self, request: &Request) -> Result<Json>;

    /// Returns the per-machine files that the Terraform configuration reads. By default, these are the cloud-init
    /// configurations.
    fn seed_files(&self, request: &Request) -> Files {
        request.user_data()
    }

    /// Returns the addresses of the machines. Called after Terraform has applied the configuration.
    fn addresses(&self, request: &Request, terraform: &Tool<'_>) -> Result<BTreeMap<HostName, Addresses>> {
        match request.machines.is_empty() {
            true => Ok(BTreeMap::new()),
            false => terraform.run_for_json(&["output", "-json", "machines"]),
        }
    }
}

#[derive(Deserialize)]
struct Plan {
    #[serde(default)]
    resource_changes: Vec<ResourceChange>,
}

#[derive(Deserialize)]
struct ResourceChange {
    address: String,
    change: Actions,
}

#[derive(Deserialize)]
struct Actions {
    actions: Vec<String>,
}

impl<T> Terraform<T> {
    pub(super) fn for_target(target: T) -> Self {
        Self {
            name: "terraform".to_owned(),
            program: None,
            additions: json!({}),
            target,
        }
    }

    named_method!();

    /// Sets the program to run, such as `tofu`. Accepts a name or an absolute path.
    pub fn program(mut self, program: impl Into<String>) -> Self {
        self.program = Some(program.into());
        self
    }

    /// Merges a JSON object into the Terraform configuration. Use this to override arguments, or to add providers,
    /// resources or a backend.
    pub fn with(mut self, addition: Json) -> Self {
        merge_json(&mut self.additions, addition);
        self
    }

    fn tool<'a>(&'a self, request: &'a Request) -> Tool<'a> {
        Tool {
            program: self.program.as_deref().unwrap_or("terraform"),
            fallback: self.program.is_none().then_some("tofu"),
            directory: &request.directory,
        }
    }
}

impl<T: Target> Provider for Terraform<T> {
    fn name(&self) -> &str {
        &self.name
    }

    fn files(&self, request: &Request) -> Result<Files> {
        let mut configuration = self.target.configuration(request)?;
        let mut additions = self.additions.clone();
        if request.machines.is_empty()
            && let Json::Object(blocks) = &mut additions
        {
            // No machines remain. Leave out the resources, modules and outputs that the user added, because they may
            // refer to the removed machines. Terraform still destroys what these blocks created, because its state
            // lists those objects.
            blocks.retain(|kind, _| !matches!(kind.as_str(), "resource" | "module" | "output"));
        }
        merge_json(&mut configuration, additions);
        let mut files = self.target.seed_files(request);
        files.insert("main.tf.json".to_owned(), format!("{configuration:#}\n"));
        Ok(files)
    }

    fn preview(&self, request: &Request) -> Result<Vec<String>> {
        let tool = self.tool(request);
        tool.run(&["init", "-input=false", "-no-color"])?;
        // After a `launch`, fail if Terraform's state is missing, because Terraform finds the existing machines only
        // through its state. Skip this check for the lab, which keeps its own list of hosts.
        if request.has_launched && !T::IS_LAB {
            require_state(&tool)?;
        }
        let mut arguments = vec!["plan", "-input=false", "-no-color", "-out", PLAN_FILE];
        arguments.extend(request.machines.is_empty().then_some("-destroy"));
        tool.run(&arguments)?;
        let plan: Plan = tool.run_for_json(&["show", "-json", PLAN_FILE])?;
        let lines = plan.resource_changes.into_iter().filter_map(|resource| {
            let actions = resource.change.actions.join(" and ");
            (actions != "no-op" && actions != "read").then(|| format!("{actions} {}", resource.address))
        });
        Ok(lines.collect())
    }

    /// Applies the Terraform plan that `preview` saved, so that Terraform makes exactly the changes that the user has
    /// confirmed.
    fn apply(&self, request: &Request) -> Result<BTreeMap<HostName, Addresses>> {
        let tool = self.tool(request);
        tool.run(&["apply", "-input=false", "-no-color", PLAN_FILE])?;
        self.target.addresses(request, &tool)
    }

    fn is_lab(&self) -> bool {
        T::IS_LAB
    }
}

/// Returns an error if Terraform's state is missing. Without the state, `launch` would create the machines a second
/// time, and `terminate` would leave them running.
fn require_state(terraform: &Tool<'_>) -> Result<()> {
    let state: Json = serde_json::from_str(&terraform.run(&["state", "pull"])?).unwrap_or_default();
    // Also accept a state that has no resources but has a positive serial number. An interrupted `terminate` leaves
    // such a state if it has already destroyed all resources.
    if state["serial"].as_u64() > Some(0) || !state["resources"][0].is_null() {
        return Ok(());
    }
    Err(MachineError::invalid(
        format!(
            "missing Terraform state of the launched machines in {}",
            terraform.directory.display()
        ),
        "restore terraform.tfstate or the backend; or destroy the machines by hand, and remove them from machines.json",
    ))
}

/// Function that returns the arguments of a machine's Terraform block. It receives the machine and the Terraform
/// expression for the machine's cloud-init configuration.
type ArgumentsFn = Box<dyn Fn(&MachineSpec, &str) -> Json + Send + Sync>;

/// A Terraform target that creates each machine with one resource or module call. See [`Terraform::resource`].
pub struct Blocks {
    kind: BlockKind,
    arguments: ArgumentsFn,
    address: Option<String>,
    connect: Option<String>,
}

enum BlockKind {
    Resource { type_name: String },
    Module { source: String },
}

impl Terraform<Blocks> {
    /// Creates each machine as a Terraform resource of type `type_name`. The closure `arguments` returns that
    /// resource's arguments. It receives the machine and a Terraform expression for the machine's cloud-init
    /// configuration, and must use the expression in one of the arguments.
    pub fn resource(
        type_name: impl Into<String>,
        arguments: impl Fn(&MachineSpec, &str) -> Json + Send + Sync + 'static,
    ) -> Self {
        Self::for_blocks(
            BlockKind::Resource {
                type_name: type_name.into(),
            },
            Box::new(arguments),
        )
    }

    /// Creates each machine by calling the Terraform module `source`. `arguments` works as in [`Terraform::resource`].
    /// If the module is local, `source` must be an absolute path.
    pub fn module(
        source: impl Into<String>,
        arguments: impl Fn(&MachineSpec, &str) -> Json + Send + Sync + 'static,
    ) -> Self {
        Self::for_blocks(BlockKind::Module { source: source.into() }, Box::new(arguments))
    }

    fn for_blocks(kind: BlockKind, arguments: ArgumentsFn) -> Self {
        Self::for_target(Blocks {
            kind,
            arguments,
            address: None,
            connect: None,
        })
    }

    /// Selects the resource attribute or module output that holds the machine's own network address.
    pub fn address_from(mut self, attribute: impl Into<String>) -> Self {
        self.target.address = Some(attribute.into());
        self
    }

    /// Selects the resource attribute or module output that holds the address for SSH connections. Needed only if that
    /// address differs from the machine's own address.
    pub fn connect_from(mut self, attribute: impl Into<String>) -> Self {
        self.target.connect = Some(attribute.into());
        self
    }
}

impl Target for Blocks {
    fn configuration(&self, request: &Request) -> Result<Json> {
        let mut configuration = json!({});
        for machine in request.specs() {
            let (label, seed_file) = (block_label("host", machine.name.as_str()), machine.file("user-data"));
            let arguments = (self.arguments)(machine, &user_data_expression(machine));
            let all = arguments.as_object().into_iter().flatten();
            let seeded: Vec<&String> = all
                .filter(|(_, value)| value.to_string().contains(&seed_file))
                .map(|(name, _)| name)
                .collect();
            if seeded.is_empty() {
                return Err(machine.error(
                    "no Terraform argument contains the seed, so the first login would fail",
                    "return an object that uses the second parameter, such as `json!({ \"user_data\": user_data })`",
                ));
            }
            let (block, prefix) = match &self.kind {
                BlockKind::Resource { type_name } => {
                    let block = &mut configuration["resource"][type_name][&label];
                    *block = json!({ "lifecycle": { "ignore_changes": seeded } });
                    (block, type_name.as_str())
                }
                BlockKind::Module { source } => {
                    let block = &mut configuration["module"][&label];
                    *block = json!({ "source": source });
                    (block, "module")
                }
            };
            merge_json(block, arguments);
            let [address, connect] = [&self.address, &self.connect].map(Option::as_deref);
            add_output(
                &mut configuration,
                machine,
                &format!("{prefix}.{label}"),
                address,
                connect,
            );
        }
        Ok(configuration)
    }
}

/// Adds a machine's addresses to the Terraform output `machines`. `block` is the machine's resource or module.
/// `address` and `connect` name the attributes of `block` that hold the machine's own address and its SSH address.
pub(super) fn add_output(
    configuration: &mut Json,
    machine: &MachineSpec,
    block: &str,
    address: Option<&str>,
    connect: Option<&str>,
) {
    let [address, connect] = [address, connect].map(|attribute| attribute.map(|name| format!("${{{block}.{name}}}")));
    let output = &mut configuration["output"]["machines"];
    output["value"][machine.name.as_str()] = json!({ "address": address, "connect": connect });
    // Mark the output as sensitive. Terraform requires this for any output that depends on a sensitive value, such as
    // the cloud-init configuration with the host key.
    output["sensitive"] = json!(true);
}

/// Returns the Terraform expression that reads a machine's cloud-init configuration. The expression is marked as
/// sensitive, so that Terraform does not print the value.
pub(super) fn user_data_expression(machine: &MachineSpec) -> String {
    format!("${{sensitive(file(\"{}\"))}}", machine.file("user-data"))
}

/// Converts `name` to a valid Terraform block label by escaping special characters. Different names always give
/// different labels.
pub(super) fn block_label(prefix: &str, name: &str) -> String {
    let escaped = name
        .bytes()
        .map(|byte| match byte.is_ascii_alphanumeric() || byte == b'-' {
            true => char::from(byte).to_string(),
            false => format!("_{byte:02x}"),
        });
    format!("{prefix}-{}", escaped.collect::<String>())
}

/// Escapes a text so that Terraform does not evaluate it as a template.
pub(super) fn escape_template(text: &str) -> String {
    text.replace("${", "$${").replace("%{", "%%{")
}
