//! The command line of a host that pulls. The agent does not contain clap, which would enlarge it.

use super::agents::{OUTAGE, READY};
use super::directory::{CURRENT, PAUSE, PullDirectory, describe};
use super::enroll::{ENROLLMENT, check_name, enroll, join_if_new, leave};
use super::host::{Host, LocalHost};
use super::tick::{Client, TickEnd};
use super::{Result, is_outage, units, watchdog, worker};
use crate::agent::Machinery;
use crate::collect::CollectTree as _;
use crate::model::short_role_name;
use crate::pull::format::{ObjectKind, Pause, Progress};
use crate::state::history::Commit;
use crate::words::{HostName, visible};
use serde::de::DeserializeOwned;
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::io::{Read, Write};
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::time::Duration;

/// First argument of all commands. No command of a cluster program can have this name.
pub(crate) const ARGUMENT: &str = "--pull-client";

const USAGE: &str = "\
Usage: mesos-iac-agent COMMAND [--format json]

  status                          Show the state of this host
  pull                            Read the store and check for drift now
  pause --for TIME --reason TEXT  Change nothing for at most 7d
  resume                          End the pause that was set on this host
  leave [--force]                 Stop pulling, and remove units, keys and bundles";

const HELP_HINT: &str = "see `mesos-iac-agent status --help`";

/// Returns whether a command needs no [`ARGUMENT`]. A cluster program has its own commands with these names.
pub(crate) fn is_short_command(program: &Path, command: &OsStr) -> bool {
    program.ends_with("mesos-iac-agent")
        && matches!(command.to_str(), Some("status" | "pull" | "pause" | "resume" | "leave"))
}

/// Runs the command that `words` begin with.
pub(crate) fn run(
    words: &[OsString],
    machinery: &dyn Machinery,
    input: &mut dyn Read,
    output: &mut dyn Write,
) -> Result<()> {
    let words: Option<Vec<&str>> = words.iter().map(|word| word.to_str()).collect();
    let words = words.ok_or("invalid argument: expected UTF-8")?;
    let (&command, arguments) = words
        .split_first()
        .ok_or_else(|| format!("missing command; {HELP_HINT}"))?;
    let options = parse_options(command, arguments)?;
    if options.contains_key("--help") || options.contains_key("-h") {
        return Ok(writeln!(output, "{USAGE}")?);
    }
    if machinery.user_id() != 0 {
        return Err(format!("`{command}` needs root; run it with `sudo`").into());
    }
    let host = &LocalHost(machinery);
    let directory = &PullDirectory::of(machinery.state_directory().ok_or("this machine stores no state")?);
    let is_json = options.get("--format") == Some(&"json");
    if options.contains_key("--check-name") {
        let (cluster, name): (String, HostName) = read_json(input, ENROLLMENT)?;
        check_name(directory, &cluster, &name)?;
    }
    match command {
        "enroll" => {
            let enrolled = enroll(
                host,
                directory,
                read_json(input, ENROLLMENT)?,
                options.contains_key("--template"),
            )?;
            enrolled.map_or(Ok(()), |enrolled| writeln!(output, "{}", json!(enrolled)))?;
        }
        "leave" => match leave(host, directory, options.contains_key("--force"))? {
            was_enrolled if is_json => writeln!(output, "{}", json!({ "was_enrolled": was_enrolled }))?,
            true => writeln!(output, "this host no longer pulls")?,
            false => writeln!(output, "this host does not pull")?,
        },
        "status" | "pause" | "resume" => {
            let mut client = Client::open(host, directory)?;
            match command {
                "pause" => {
                    let pause = parse_pause(&options, client.now())?;
                    directory.save(PAUSE, &pause.or_longer(directory.load(PAUSE)))?;
                }
                "resume" => {
                    directory.remove(PAUSE)?;
                    // `apply` reads the pause of the latest tick. A tick that is running leaves that to the next one.
                    if let Some(_lock) = directory.try_lock(Duration::from_secs(5))? {
                        client = Client::open(host, directory)?;
                        client.update_pause_and_window();
                        client.save()?;
                    }
                }
                _ => {}
            }
            print_status(&client, is_json, output)?;
            if command == "resume" && client.current_pause().is_some() {
                return Err("the store pauses this host too; run `resume` or `unfreeze` of the cluster program".into());
            }
        }
        "tick" => {
            if let Some(_lock) = directory.try_lock(Duration::ZERO)? {
                let mut client = open_for_tick(host, directory)?;
                let before = summarize(&client);
                tick(&mut client, &words)?;
                for line in summarize(&client).iter().filter(|line| !before.contains(line)) {
                    writeln!(output, "{}", visible(line)).ok();
                }
            }
        }
        "pull" => {
            let _lock = directory.lock()?;
            let mut client = open_for_tick(host, directory)?;
            client.state.bundles.checked = None;
            tick(&mut client, &words)?;
            print_status(&client, is_json, output)?;
            let report = client.draft_report();
            if report.problem.is_some() || matches!(report.progress, Progress::Failed(_) | Progress::Reverted(_)) {
                return Err("the pull has not succeeded".into());
            }
        }
        "work" => {
            // The output of a crash ends in a report, and the message of a panic may contain a secret.
            std::panic::set_hook(Box::new(|panic| {
                if let Some(location) = panic.location() {
                    writeln!(std::io::stderr(), "panicked at {location}").ok();
                }
            }));
            watchdog::watch_worker();
            let job = read_json(input, ObjectKind::new("job", 1 << 20))?;
            let result = worker::work(&Client::open(host, directory)?, &job);
            writeln!(output, "\n{}", serde_json::to_string(&result)?)?;
        }
        "try" => {
            let answer = match Client::open(host, directory)?.prove_access() {
                Err(error) if is_outage(&*error) => format!("{OUTAGE}{error}"),
                result => result.map(|()| READY.to_owned())?,
            };
            writeln!(output, "{answer}")?;
        }
        "rescue" => {
            let _lock = directory.lock()?;
            if Client::open(host, directory)?.rescue()? {
                writeln!(output, "returned to the previous agent")?;
            }
        }
        "farewell" => {
            let jobs = host.systemctl(&["list-jobs", "--full", "--no-legend"])?;
            if jobs
                .split_whitespace()
                .any(|word| matches!(word, "poweroff.target" | "halt.target"))
            {
                let _lock = directory.lock()?;
                let mut client = Client::open(host, directory)?;
                // The first tick after a boot must replace the farewell, even if the power is cut during the request.
                client.state.outbox.news = None;
                if client.keys.pool.is_some() {
                    client.save()?;
                    client.send_farewell()?;
                    client.save()?;
                }
            }
        }
        _ => return Err(format!("unknown command {command:?}; {HELP_HINT}").into()),
    }
    Ok(())
}

fn open_for_tick<'h>(host: &'h dyn Host, directory: &PullDirectory) -> Result<Client<'h>> {
    let has_joined = join_if_new(host, directory)?;
    let client = Client::open(host, directory)?;
    // The timer also works with the offset of the template.
    if has_joined && units::write(&client.settings, Some(client.keys.own.public().row_id())).is_ok() {
        host.systemctl(&["daemon-reload"]).ok();
    }
    Ok(client)
}

/// Runs a tick. After an upgrade, the new agent replaces this process, which releases the lock.
fn tick(client: &mut Client<'_>, words: &[&str]) -> Result<()> {
    if client.tick() == TickEnd::Done {
        return Ok(());
    }
    let agent = client.directory.agent(CURRENT)?;
    describe(
        "start",
        &agent,
        Err(std::process::Command::new(&agent).arg(ARGUMENT).args(words).exec()),
    )
}

fn read_json<T: DeserializeOwned>(input: &mut dyn Read, kind: ObjectKind) -> Result<T> {
    let mut json = Vec::new();
    input.take(kind.max_bytes as u64 + 1).read_to_end(&mut json)?;
    Ok(kind.decode(&json)?)
}

fn parse_options<'w>(command: &str, arguments: &[&'w str]) -> Result<BTreeMap<&'w str, &'w str>> {
    let (mut options, mut words) = (BTreeMap::new(), arguments.iter().copied());
    while let Some(word) = words.next() {
        let (name, value) = word
            .split_once('=')
            .map_or((word, None), |(name, value)| (name, Some(value)));
        let value = match (command, name) {
            (_, "--help" | "-h")
            | ("enroll", "--template")
            | ("try", "--approvals")
            | ("leave", "--force" | "--check-name")
                if value.is_none() =>
            {
                ""
            }
            (_, "--format") | ("pause", "--for" | "--reason") => value
                .or_else(|| words.next())
                .ok_or_else(|| format!("missing value of `{name}`; {HELP_HINT}"))?,
            _ => return Err(format!("unknown argument {word:?} of `{command}`; {HELP_HINT}").into()),
        };
        if name == "--format" && !matches!(value, "human" | "json") {
            return Err(format!("invalid format {value:?}: expected `human` or `json`").into());
        }
        options.insert(name, value);
    }
    Ok(options)
}

fn parse_pause(options: &BTreeMap<&str, &str>, now: u64) -> Result<Pause> {
    let (Some(&length), Some(&reason)) = (options.get("--for"), options.get("--reason")) else {
        return Err("missing end or reason of the pause: expected `--for 4h --reason 'disk swap'`".into());
    };
    let length = Pause::parse_length(length).map_err(|expected| format!("invalid `--for` {length:?}: {expected}"))?;
    let user = ["SUDO_USER", "DOAS_USER"]
        .into_iter()
        .find_map(|name| std::env::var(name).ok());
    let machine = rustix::system::uname().nodename().to_string_lossy().into_owned();
    Ok(Pause::new(
        format!("{:.64}@{machine}", user.as_deref().unwrap_or("root")),
        reason.to_owned(),
        length,
        now,
    )?)
}

/// Returns the name of a state, and its reason.
fn describe_progress(progress: Progress) -> (&'static str, Option<String>) {
    match progress {
        Progress::Waiting => ("waiting", None),
        Progress::Running => ("running", None),
        Progress::Applied => ("applied", None),
        Progress::Failed(reason) => ("failed", Some(reason)),
        Progress::Reverted(reason) => ("reverted", Some(reason)),
        Progress::Pushed(push) => (
            "pushed",
            Some(format!("the bundle would undo changes of {}", push.author)),
        ),
    }
}

fn count_differences(client: &Client<'_>) -> Option<usize> {
    let findings = &client.state.bundles.findings;
    findings
        .plan
        .as_ref()
        .map(|plan| plan.resources.len() + plan.refreshes.len() + findings.omitted)
}

/// Returns the release of the newest bundle, and its commit if that release has changed the host.
fn find_own_release<'c>(client: &'c Client<'_>) -> Option<(u64, Option<&'c Commit>)> {
    let (rows, attempt) = client.state.rows.as_ref().zip(client.state.bundles.newest.as_ref())?;
    let number = rows.own.as_ref().or(rows.pool.as_ref())?.release_of(attempt.bundle)?;
    Some((
        number,
        attempt
            .origin
            .commit
            .as_ref()
            .filter(|_| attempt.origin.release == Some(number)),
    ))
}

/// Returns the lines of the status that do not change with time.
fn summarize(client: &Client<'_>) -> Vec<String> {
    let report = client.draft_report();
    let (state, reason) = describe_progress(report.progress);
    let bundle = report
        .bundle
        .map_or_else(|| "none".to_owned(), |digest| format!("{digest:.12}"));
    let mut lines = vec![
        format!("host: {} of {}", client.settings.host, client.settings.keys.cluster),
        format!("release in the store: {}", client.state.trust.version().release),
        format!("bundle: {bundle}, {state}"),
    ];
    if let Some((number, commit)) = find_own_release(client) {
        let commit = commit.map(|commit| format!(", {commit}")).unwrap_or_default();
        lines.push(format!("release of the bundle: {number}{commit}"));
    }
    lines.extend(reason.map(|reason| format!("reason: {reason}")));
    lines.extend(count_differences(client).map(|count| format!("differences: {count}")));
    for (role, status) in &report.roles {
        let health = format!("{:?}", status.health).to_lowercase();
        lines.push(format!(
            "role {}: {health}{}",
            short_role_name(role),
            if status.is_open { ", in a turn" } else { "" }
        ));
    }
    lines.extend(client.state.is_closed.then(|| "change window: closed".to_owned()));
    lines.extend(report.awaits_reboot.then(|| "reboot: due".to_owned()));
    let offset = client.state.clock_offset;
    lines.extend((offset != 0).then(|| {
        format!(
            "clock: {} s {} the store",
            offset.unsigned_abs(),
            if offset > 0 { "behind" } else { "ahead of" }
        )
    }));
    lines.push(format!("problem: {}", report.problem.as_deref().unwrap_or("none")));
    lines
}

fn print_status(client: &Client<'_>, is_json: bool, output: &mut dyn Write) -> Result<()> {
    if is_json {
        return Ok(writeln!(output, "{}", status_as_json(client))?);
    }
    let (mut lines, now) = (summarize(client), client.host.now());
    lines.extend(
        client
            .state
            .bundles
            .checked
            .map(|(time, _)| format!("checked for drift: {} min ago", time.abs_diff(now) / 60)),
    );
    if let Some(pause) = client.current_pause() {
        let (
            verb,
            Pause {
                author, reason, until, ..
            },
        ) = (pause.verb(), pause);
        let length = match until {
            Pause::ENDLESS => String::new(),
            _ => format!(" for another {} min", until.abs_diff(client.now()).div_ceil(60)),
        };
        lines.push(format!("{verb} by {author}{length}: {reason}"));
    }
    Ok(lines
        .iter()
        .try_for_each(|line| writeln!(output, "{}", visible(line)))?)
}

fn status_as_json(client: &Client<'_>) -> Json {
    let report = client.draft_report();
    let (state, reason) = describe_progress(report.progress);
    let roles: BTreeMap<_, _> = report
        .roles
        .iter()
        .map(|(role, status)| (role, format!("{:?}", status.health).to_lowercase()))
        .collect_tree();
    json!({
        "cluster": client.settings.keys.cluster,
        "host": client.settings.host,
        "release": client.state.trust.version().release,
        "agent": report.agent,
        "bundle": report.bundle,
        "bundle_release": find_own_release(client).map(|(number, _)| number),
        "state": state,
        "reason": reason,
        "differences": count_differences(client),
        "roles": roles,
        "problem": report.problem,
        "pause": client.current_pause(),
        "checked": client.state.bundles.checked.map(|(time, _)| time),
        "reported": client.state.outbox.time,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cluster_program_keeps_its_commands() {
        assert!(is_short_command(
            Path::new("/usr/local/sbin/mesos-iac-agent"),
            OsStr::new("pause")
        ));
        assert!(!is_short_command(Path::new("./my-cluster"), OsStr::new("pause")));
    }

    #[test]
    fn pause_needs_a_reason_and_a_near_end() {
        let end = |words: &[&str]| Some(parse_pause(&parse_options("pause", words).ok()?, 5).ok()?.until);
        assert_eq!(
            end(&["--for=7d", "--reason", "a=b"]),
            Some(5 + 7 * crate::pull::format::DAY)
        );
        assert_eq!(end(&["--for", "8d", "--reason", "swap"]), None);
        assert_eq!(end(&["--for", "1h"]), None);
        assert_eq!(end(&["--for", "1h", "--reason", "swap", "--force"]), None);
    }
}
