use crate::cli::args::Format;
use crate::cli::error::{CliError, format_problems};
use crate::cli::exit_code;
use crate::cli::session::Session;
use crate::lint::Allowed;
use crate::model::Problems;
use crate::words::visible;
use serde_json::{Value, json};
use std::io::Write as _;
use std::process::ExitCode;

/// Arguments of `check`.
#[derive(Debug, clap::Args)]
pub(in crate::cli) struct CheckArguments {
    /// Treat lint warnings as errors, for use in CI
    #[arg(long)]
    pub(in crate::cli) deny_warnings: bool,
}

/// Runs `check`: prints the lint findings of a definition that compiled successfully.
pub(in crate::cli) fn check(session: &Session<'_>, deny_warnings: bool) -> Result<ExitCode, CliError> {
    let (errors, warnings) = (session.findings.errors(), session.findings.warnings());
    match session.terminal.format {
        Format::Json => {
            let mut value = json!({
                "cluster": session.cluster.name(),
                "hosts": session.compiled.hosts.len(),
                "resources": resource_count(session),
                "workloads": workload_count(session),
                "problems": errors,
                "warnings": warnings,
                "allowed": session.findings.allowed.iter().map(allowed_finding_to_json).collect::<Vec<_>>(),
            });
            if !session.compiled.pools.is_empty() {
                value["pools"] = json!(session.compiled.pools.len());
            }
            writeln!(std::io::stdout().lock(), "{value}")?;
        }
        Format::Human => print_findings(session, &errors, &warnings)?,
    }
    let is_rejected = !errors.is_empty() || (deny_warnings && !warnings.is_empty());
    Ok(ExitCode::from(if is_rejected {
        exit_code::USAGE
    } else {
        exit_code::SUCCESS
    }))
}

/// Prints the definition's compile errors as JSON, for `check --format json`.
pub(in crate::cli) fn print_compile_errors(problems: &Problems) -> Result<ExitCode, CliError> {
    writeln!(std::io::stdout().lock(), "{}", json!({ "problems": problems }))?;
    Ok(ExitCode::from(exit_code::USAGE))
}

fn resource_count(session: &Session<'_>) -> usize {
    let hosts = session.compiled.hosts_and_pools();
    hosts.map(|host| host.catalog.resources().count()).sum()
}

fn workload_count(session: &Session<'_>) -> usize {
    let deployments = session.compiled.deployments.iter();
    deployments.map(|deployment| deployment.workloads.len()).sum()
}

fn print_findings(session: &Session<'_>, errors: &Problems, warnings: &Problems) -> Result<(), CliError> {
    let paint = session.terminal.stdout_style();
    let mut out = std::io::stdout().lock();
    let marks = [(errors, paint.red("error:")), (warnings, paint.yellow("warning:"))];
    for (problems, mark) in marks {
        for line in format_problems(problems.clone()) {
            match line.starts_with("  ") {
                true => writeln!(out, "{}", visible(&line))?,
                false => writeln!(out, "{mark} {}", visible(&line))?,
            }
        }
    }
    if session.terminal.verbose {
        for allowed in &session.findings.allowed {
            writeln!(
                out,
                "allowed: {}",
                visible(&format!("{}: {}", allowed.finding.problem.message, allowed.by.reason))
            )?;
        }
    }
    let count = |number: usize, noun: &str| format!("{number} {noun}{}", if number == 1 { "" } else { "s" });
    let mut summary = vec![
        count(session.compiled.hosts.len(), "host"),
        count(resource_count(session), "resource"),
    ];
    if !session.compiled.pools.is_empty() {
        summary.insert(1, count(session.compiled.pools.len(), "pool"));
    }
    // Show the number of workloads only if there are any, because most definitions have none.
    if workload_count(session) > 0 {
        summary.push(count(workload_count(session), "workload"));
    }
    summary.push(count(errors.len(), "problem"));
    if !warnings.is_empty() {
        summary.push(count(warnings.len(), "warning"));
    }
    if !session.findings.allowed.is_empty() {
        summary.push(format!("{} allowed", session.findings.allowed.len()));
    }
    writeln!(out, "check: {}: {}", session.cluster.name(), summary.join(", "))?;
    if !(errors.is_empty() && warnings.is_empty()) {
        writeln!(
            out,
            "`lints NAME` explains a lint; if a finding is intended, accept it with `.allow(…)` in the definition"
        )?;
    }
    Ok(())
}

fn allowed_finding_to_json(allowed: &Allowed) -> Value {
    json!({ "problem": allowed.finding.problem, "reason": allowed.by.reason, "at": allowed.by.at })
}
