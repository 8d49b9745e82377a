//! Runs the checks of a rolling update on a host.

use super::updates::CompiledHostCheck;
use crate::model::{Check, Entry, Error, HttpQuestion, ReadSystem, Result, SystemError, catch_panic, full_unit_name};
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

const HTTP_TIMEOUT: Duration = Duration::from_secs(5);

pub(crate) fn run_checks(system: &dyn ReadSystem, checks: &[CompiledHostCheck]) -> Result<()> {
    checks
        .iter()
        .try_for_each(|check| match run_health_check(system, check) {
            Err(Error::System(SystemError::Unknowable { .. })) => Ok(()),
            result => result,
        })
}

pub(crate) fn run_health_check(system: &dyn ReadSystem, check: &CompiledHostCheck) -> Result<()> {
    match check {
        CompiledHostCheck::Probe(probe) if system.probe(probe)? => Ok(()),
        CompiledHostCheck::Probe(probe) => Err(Error::message(format!(
            "`{}` exited with status 1",
            probe.invocation.command
        ))),
        CompiledHostCheck::Unit(name) => check_unit_is_active(system, &full_unit_name(name)),
        CompiledHostCheck::Http { address, port, path } => check_http_status(system, *address, *port, path),
        CompiledHostCheck::Resource(entry) => require_no_change(entry, system),
    }
}

/// Returns an error that lists the differences between a resource and the host.
pub(crate) fn require_no_change(entry: &Entry, system: &dyn ReadSystem) -> Result<()> {
    let checked = catch_panic(|| entry.resource.behavior().check(system));
    match checked
        .map_err(|panicked| Error::message(format!("the check of {} panicked: {}", entry.id, panicked.message)))??
    {
        Check::NoChange => Ok(()),
        Check::Change(diff) => {
            let changes = diff.changes.iter();
            let changes =
                changes.map(|change| format!("{} is {}, expected {}", change.property, change.from, change.to));
            Err(Error::message(format!(
                "{}: {}",
                entry.id,
                changes.collect::<Vec<_>>().join("; ")
            )))
        }
    }
}

pub(crate) fn check_unit_is_active(system: &dyn ReadSystem, unit: &str) -> Result<()> {
    match system.unit(unit)?.active.as_str() {
        "active" => Ok(()),
        state => Err(Error::message(format!("{unit} is {state}, expected active"))),
    }
}

fn check_http_status(system: &dyn ReadSystem, fallback: Option<IpAddr>, port: u16, path: &str) -> Result<()> {
    let get = |address: IpAddr| {
        system.http_get(&HttpQuestion {
            address: (address, port).into(),
            target: path.to_owned(),
            credentials: None,
            time_out: HTTP_TIMEOUT,
        })
    };
    let answer = get(Ipv4Addr::LOCALHOST.into()).or_else(|error| fallback.map_or(Err(error), get))?;
    match answer.status {
        200 => Ok(()),
        status => Err(Error::message(format!(
            "GET {path} on port {port} returned {status}, expected 200"
        ))),
    }
}
