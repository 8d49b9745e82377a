//! Asks an init script about its daemon. systemd calls such a service active after its daemon has ended.

use crate::kinds::prelude::*;

/// Directory of the units that systemd generates for init scripts.
const GENERATED_UNITS: &str = "/run/systemd/generator.late";

/// Returns a message if the init script of a unit misses a daemon.
pub(super) fn find_complaint(system: &dyn ReadSystem, unit: &str) -> Result<Option<String>> {
    let script = format!("/etc/init.d/{}", unit.trim_end_matches(".service"));
    if system.is_simulated() || !exists(system, &script)? || !exists(system, format!("{GENERATED_UNITS}/{unit}"))? {
        return Ok(None);
    }

    let source = read_text(system, &script).ok().flatten().unwrap_or_default();
    if !source.contains("status") && !source.contains("init-d-script") {
        return Ok(None);
    }

    // Some scripts pass the question to systemd, unless this variable is set.
    let words = [
        "env",
        "_SYSTEMCTL_SKIP_REDIRECT=1",
        "SYSTEMCTL_SKIP_REDIRECT=1",
        &script,
        "status",
    ];
    let output = run_read_only(system, &words)?;
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).to_lowercase();

    let has_ended =
        matches!(output.ended, Ended::Exit(1..=3)) && !text.contains("usage") && !text.contains("not supported");
    Ok(has_ended.then(|| format!("systemd calls it active, but `{script} status` finds no daemon")))
}

/// Returns that message if systemd finds no process either.
pub(super) fn find_dead_daemon(system: &dyn ReadSystem, unit: &str) -> Result<Option<String>> {
    match system.unit_details(unit)?.is_some_and(|details| details.has_exited) {
        true => find_complaint(system, unit),
        false => Ok(None),
    }
}
