//! Builds the cluster programs with cargo, as described in the documentation.

use crate::bed::repository;
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::{Command, Stdio};

/// Greeting that is compiled into the edited variant of `definitions/lab.rs`.
pub(crate) const EDITED_GREETING: &str = "edited";

/// Example programs that run on hosts.
const EXAMPLES: [&str; 9] = [
    "ansible_mesos",
    "cloud_native_stack",
    "photon_agents",
    "stacki_appliances",
    "storage_profiles",
    "web_shop",
    // The example `storage_profiles` with older versions of Mesos and Marathon, to test the upgrade.
    "testbed_storage_profiles_before",
    // Programs written only for this test suite. One sets up a yum repository, and the other uses every ZooKeeper
    // setting.
    "testbed_yum",
    "testbed_zookeeper",
];

pub(crate) struct Builds {
    /// Path of each executable in [`EXAMPLES`], by name.
    pub(crate) examples: BTreeMap<&'static str, PathBuf>,
    /// Build of `examples/stacki_mesos.rs`.
    pub(crate) stacki: PathBuf,
    /// Build of `definitions/lab.rs`.
    pub(crate) lab: PathBuf,
    /// Build of `definitions/lab.rs` with [`EDITED_GREETING`].
    pub(crate) edited_lab: PathBuf,
    /// Build of `definitions/kills.rs`.
    pub(crate) kills: PathBuf,
    /// Build of `definitions/lockout.rs`.
    pub(crate) lockout: PathBuf,
    /// Build of `definitions/kinds.rs`.
    pub(crate) kinds: PathBuf,
    /// Build of `definitions/plans.rs`.
    pub(crate) plans: PathBuf,
    /// Build of `definitions/haproxy.rs`.
    pub(crate) haproxy: PathBuf,
    /// Build of `definitions/canary.rs`.
    pub(crate) canary: PathBuf,
    /// Statically linked agent that contains no cluster definition.
    pub(crate) agent: PathBuf,
    /// Statically linked build of `definitions/lab.rs`.
    pub(crate) static_lab: PathBuf,
}

impl Builds {
    /// Builds all programs.
    ///
    /// # Errors
    /// A build fails.
    pub(crate) fn build_all() -> Result<Self, String> {
        let mut examples = vec!["build"];
        for name in [
            "stacki_mesos",
            "testbed_lab",
            "testbed_kills",
            "testbed_lockout",
            "testbed_canary",
            "testbed_kinds",
            "testbed_plans",
            "testbed_haproxy",
        ] {
            examples.extend(["--example", name]);
        }
        for name in EXAMPLES {
            examples.extend(["--example", name]);
        }
        let edited_lab = build_lab("edited", "build", &[], &[("LAB_GREETING", EDITED_GREETING)])?;
        // Link statically with `cargo rustc`, which applies `+crt-static` only to the program's own crate. Its
        // dependencies then need no rebuild.
        let static_lab = build_lab("static", "rustc", &["--", "-Ctarget-feature=+crt-static"], &[])?;
        let built = run_cargo(&examples, &[])?;
        let by_name = EXAMPLES
            .into_iter()
            .map(|name| Ok((name, built.find_executable(name)?)));
        Ok(Self {
            examples: by_name.collect::<Result<_, String>>()?,
            stacki: built.find_executable("stacki_mesos")?,
            lab: built.find_executable("testbed_lab")?,
            edited_lab,
            canary: built.find_executable("testbed_canary")?,
            kinds: built.find_executable("testbed_kinds")?,
            kills: built.find_executable("testbed_kills")?,
            lockout: built.find_executable("testbed_lockout")?,
            plans: built.find_executable("testbed_plans")?,
            haproxy: built.find_executable("testbed_haproxy")?,
            agent: run_cargo(&["agent"], &[])?.find_executable("mesos-iac-agent")?,
            static_lab,
        })
    }
}

/// Builds a variant of `definitions/lab.rs`. Returns the path of a copy of the executable, because the next build
/// overwrites the original.
fn build_lab(variant: &str, command: &str, options: &[&str], variables: &[(&str, &str)]) -> Result<PathBuf, String> {
    let arguments = [&[command, "--example", "testbed_lab"], options].concat();
    let program = run_cargo(&arguments, variables)?.find_executable("testbed_lab")?;
    let copy = program.with_extension(variant);
    std::fs::copy(program, &copy).map_err(|error| format!("cannot copy the {variant} program: {error}"))?;
    Ok(copy)
}

struct CargoMessages(Vec<Value>);

impl CargoMessages {
    fn find_executable(&self, name: &str) -> Result<PathBuf, String> {
        let artifact = self
            .0
            .iter()
            .find(|message| message["target"]["name"] == name && message["executable"].is_string());
        let executable = artifact.and_then(|message| message["executable"].as_str());
        executable
            .map(PathBuf::from)
            .ok_or_else(|| format!("cargo reported no executable {name}"))
    }
}

fn run_cargo(arguments: &[&str], variables: &[(&str, &str)]) -> Result<CargoMessages, String> {
    let output = Command::new(env!("CARGO"))
        .args([arguments[0], "--quiet", "--message-format", "json-render-diagnostics"])
        .args(&arguments[1..])
        .envs(variables.iter().copied())
        .current_dir(repository())
        .stderr(Stdio::inherit())
        .output()
        .map_err(|error| format!("cannot start cargo: {error}"))?;
    if !output.status.success() {
        return Err(format!("`cargo {}` failed", arguments.join(" ")));
    }
    let messages = String::from_utf8_lossy(&output.stdout);
    Ok(CargoMessages(
        messages
            .lines()
            .filter_map(|line| serde_json::from_str(line).ok())
            .collect(),
    ))
}
