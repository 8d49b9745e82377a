//! docs/guide/mesos-operations.md

mod line_18 {
use mesos_iac::prelude::*;
use mesos_iac::roles::Version;
use mesos_iac::roles::flags::{agent, master};
use mesos_iac::roles::mesos::{Credential, Credentials, Mesos, MesosLayout};

fn main() -> Result<()> {
// Step 1. Rolling updates log in as `operator`.
let node = Credential::new("agent", Secret::from_env("MESOS_AGENT_SECRET"))?;
let operator = Credential::new("operator", Secret::from_env("MESOS_OPERATOR_SECRET"))?;
let mesos = Mesos::new(Version::new(1, 11, 0), MesosLayout::mesosphere()).http_login(operator.clone());
let operators = Credentials::new().with(operator)?;
let masters = mesos.master().credentials(operators.clone().with(node.clone())?);
let agents = mesos.agent().without_drain().credential(node).http_credentials(operators);

// Step 2.
let masters = masters
    .flag(master::AUTHENTICATE_AGENTS, true)
    .flag(master::AUTHENTICATE_FRAMEWORKS, true)
    .flag(master::AUTHENTICATE_HTTP_FRAMEWORKS, true)
    .flag(master::HTTP_FRAMEWORK_AUTHENTICATORS, ["basic"])
    .flag(master::AUTHENTICATE_HTTP_READONLY, true)
    .flag(master::AUTHENTICATE_HTTP_READWRITE, true);
let agents = agents.flag(agent::AUTHENTICATE_HTTP_READONLY, true).flag(agent::AUTHENTICATE_HTTP_READWRITE, true);
Ok(())
}
}
