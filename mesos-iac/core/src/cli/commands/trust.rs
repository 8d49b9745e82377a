use crate::cli::args::{ConnectionArguments, Selection};
use crate::cli::connection::resolve_routes;
use crate::cli::environment::Environment;
use crate::cli::error::CliError;
use crate::cli::exit_code::{Grade, Verdict};
use crate::cli::selection::matching_hosts;
use crate::cli::session::OutputSettings;
use crate::model::Cluster;
use crate::transport::{HostKey, KnownHosts, Route, Target, TransportError, append, run_on_ssh_thread};
use crate::words::visible;
use std::io::Write;
use std::process::ExitCode;

/// Arguments of `trust`.
#[derive(Debug, clap::Args)]
pub(in crate::cli) struct TrustArguments {
    /// Host patterns
    #[arg(value_name = "HOST,…", required_unless_present = "limit", conflicts_with = "limit")]
    pub(in crate::cli) hosts: Option<String>,
    #[command(flatten)]
    pub(in crate::cli) selection: Selection,
    #[command(flatten)]
    pub(in crate::cli) connection: ConnectionArguments,
    /// Add the keys without confirmation
    #[arg(long)]
    pub(in crate::cli) yes: bool,
}

/// Runs `trust`: prints each SSH host key, and adds it to the known-hosts file if the user accepts it.
pub(in crate::cli) fn trust(
    terminal: &OutputSettings<'_>,
    cluster: &Cluster,
    arguments: &TrustArguments,
) -> Result<ExitCode, CliError> {
    let (selected, connection, yes) = (&arguments.selection, &arguments.connection, arguments.yes);
    let mut out = std::io::stdout().lock();
    let mut remote = Vec::new();
    for host in matching_hosts(cluster, selected.limit.as_deref())? {
        if host.is_local() {
            writeln!(out, "{}  this machine needs no host key", host.name())?;
        } else {
            remote.push(host);
        }
    }
    let routes = resolve_routes(terminal.environment, connection, &remote)?;
    let mut verdict = Verdict::new();
    // Several hosts may share a jump host, whose key should be reviewed only once. So `decided` holds the route to each
    // hop, and whether that hop was trusted.
    let mut decided: Vec<(Vec<Target>, bool)> = Vec::new();
    for route in &routes {
        let (hops, mut path) = (route.hops(), Vec::new());
        for hop in &hops {
            path.push(hop.known_as());
            let is_jump_host = path.len() < hops.len();
            let is_trusted = match decided.iter().find(|(other, _)| is_jump_host && *other == path) {
                Some((_, is_trusted)) => *is_trusted,
                None => scan_and_review_key(&mut out, hop, yes, &mut verdict)?,
            };
            decided.push((path.clone(), is_trusted));
            if is_jump_host && !is_trusted {
                writeln!(out, "{}  skipped: its jump host is not verified", route.target().host)?;
                break;
            }
        }
    }
    Ok(verdict.exit(false))
}

/// Fetches the key of the last host on `route` and lets the user review the key. Returns whether the host is trusted.
/// If it is not, records a failure in `verdict`.
fn scan_and_review_key(
    out: &mut impl Write,
    route: &Route,
    yes: bool,
    verdict: &mut Verdict,
) -> Result<bool, CliError> {
    // The built-in client comes first, because it asks for the types of keys that are already known.
    let built_in = (!route.needs_openssh).then(|| run_on_ssh_thread(|| route.scan_host_key()));
    let scanned = match built_in.transpose()? {
        Some(Ok(key)) => Ok((route.clone(), key)),
        Some(Err(error @ TransportError::TimedOut { .. })) => Err(error),
        Some(Err(error)) => route.scan_with_openssh().map_err(|_| error),
        None => route.scan_with_openssh(),
    };
    match scanned {
        Ok((route, key)) if review_key(out, &route, &key, yes)? => return Ok(true),
        Ok(_) => verdict.add(Grade::Failed),
        Err(error) => {
            verdict.add(Grade::Unreachable);
            let host = route.target().host;
            writeln!(out, "{host}  {}", visible(&error.to_string()))?;
            if let Some(hint) = error.hint() {
                writeln!(out, "{host}  hint: {}", visible(&hint))?;
            }
        }
    }
    Ok(false)
}

/// Prints a host key, and adds it to the known-hosts file if the user accepts it. Returns whether the host is trusted.
fn review_key(out: &mut impl Write, route: &Route, key: &HostKey, yes: bool) -> Result<bool, CliError> {
    let (target, files) = (&route.target(), &route.options().known_hosts);
    let file = files
        .first()
        .ok_or_else(|| CliError::usage("no known-hosts file: set HOME, or choose one with `--known-hosts`"))?;
    writeln!(
        out,
        "{}  {}  {} {}",
        target.host,
        target.endpoint(),
        key.key_type(),
        key.fingerprint()
    )?;
    let records = KnownHosts::read(files)
        .map_err(TransportError::from)?
        .lookup(&route.known_as())
        .map_err(TransportError::from)?;
    match records.verify(target, key) {
        Ok(()) => {
            writeln!(out, "{}  already trusted", target.host)?;
            return Ok(true);
        }
        // The host's key differs from the recorded one or is revoked. Never replace the recorded key automatically,
        // because the user must investigate the cause first.
        Err(error) if !records.known_types(target).is_empty() => {
            writeln!(out, "{}  {}", target.host, visible(&error.to_string()))?;
            writeln!(out, "{}  hint: {}", target.host, visible(&error.hint()))?;
            return Ok(false);
        }
        Err(_) => {}
    }
    let is_accepted = yes || (Environment::can_prompt_user() && ask_to_add_key(out, &target.host)?);
    if !is_accepted {
        writeln!(
            out,
            "{}  host key not added; compare its fingerprint with the one on the console of the host, \
             then repeat with `--yes`",
            target.host
        )?;
        return Ok(false);
    }
    append(file, &route.known_as(), key)?;
    writeln!(out, "{}  added to {}", target.host, file.display())?;
    Ok(true)
}

fn ask_to_add_key(out: &mut impl Write, host: &str) -> Result<bool, CliError> {
    write!(out, "{host}  add this host key? [y/N] ")?;
    out.flush()?;
    let mut answer = String::new();
    std::io::stdin()
        .read_line(&mut answer)
        .map_err(|error| CliError::failed(format!("cannot read the answer: {error}")))?;
    Ok(matches!(answer.trim(), "y" | "Y" | "yes"))
}
