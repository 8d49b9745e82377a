//! The commands `halt`, `freeze` and `unfreeze`. Each writes only the head, so it takes the same time for any number of
//! hosts, and needs no approval.

use super::pause::{describe_decision, print};
use crate::cli::error::CliError;
use crate::cli::hooks::NotifyArgument;
use crate::cli::run_origin::person;
use crate::cli::session::OutputSettings;
use crate::cli::store_access::{SHORT_PATIENCE, StoreArguments};
use crate::pull::format::{Head, Pause};
use crate::pull::now;
use crate::pull::reader::amend_head;
use crate::report::history::format_time;
use crate::words::{HumanDuration, visible};
use serde_json::json;
use std::cell::Cell;
use std::path::Path;
use std::process::ExitCode;

/// Arguments of `halt`.
#[derive(Debug, clap::Args)]
pub(in crate::cli) struct HaltArguments {
    /// Reason, which `status` shows and the store can read
    #[arg(long, value_name = "TEXT", value_parser = parse_reason, default_value = "no reason given")]
    reason: String,
    #[command(flatten)]
    notify: NotifyArgument,
    #[command(flatten)]
    store: StoreArguments,
}

/// Arguments of `freeze`.
#[derive(Debug, clap::Args)]
pub(in crate::cli) struct FreezeArguments {
    /// Length of the freeze, such as `4h` or `14d` [default: until `unfreeze`]
    #[arg(long = "for", value_name = "TIME", value_parser = Pause::parse_length)]
    length: Option<HumanDuration>,
    #[command(flatten)]
    halt: HaltArguments,
}

/// Arguments of `unfreeze`.
#[derive(Debug, clap::Args)]
pub(in crate::cli) struct UnfreezeArguments {
    #[command(flatten)]
    store: StoreArguments,
}

fn parse_reason(text: &str) -> Result<String, String> {
    Pause::check_reason(text).map(|()| text.to_owned())
}

fn describe_end(freeze: &Pause) -> String {
    match freeze.until {
        Pause::ENDLESS => "`unfreeze`".to_owned(),
        until => format_time(until.saturating_mul(1000)),
    }
}

impl HaltArguments {
    /// Halts a release that has yet to reach hosts, and sets `freeze`. Returns the new head, and whether this command has halted it.
    fn write(
        &self,
        terminal: OutputSettings<'_>,
        machines: &Path,
        cluster: &str,
        freeze: Option<&Pause>,
    ) -> Result<(Head, bool), CliError> {
        let access = self.store.open(machines, cluster, SHORT_PATIENCE)?;
        let verb = if freeze.is_some() { "frozen" } else { "halted" };
        let (reason, has_halted) = (
            format!("{verb} by {}: {}", person(terminal.environment), self.reason),
            Cell::new(false),
        );
        let head = amend_head(&access.reader, &access.publish_key()?, |head| {
            let open = head.release.as_mut().filter(|release| match freeze {
                Some(_) => release.is_running(),
                None => (!release.is_complete || release.course.held > 0) && release.halt_by_person(false).is_none(),
            });
            has_halted.set(open.is_some());
            if let Some(release) = open {
                let earlier = release.halted.take().map(|earlier| format!("; before: {earlier}"));
                release.halted = Some(reason.clone() + &earlier.unwrap_or_default());
            }
            if let Some(freeze) = freeze {
                let longest = freeze.clone().or_longer(head.freeze.take());
                let text = format!("freezes all hosts until {}: {}", describe_end(&longest), self.reason);
                head.freeze = Some(longest);
                head.decided = Some(describe_decision(terminal, "freeze", &text));
            } else if has_halted.get() {
                let text = format!("halts release {}: {}", head.version.release, self.reason);
                head.decided = Some(describe_decision(terminal, "halt", &text));
            }
        })?;
        if has_halted.get() {
            let release = head.version.release;
            let message = format!("release {release} of {cluster} is {reason}");
            self.notify
                .send(&json!({ "cluster": cluster, "release": release, "result": "halted", "message": message }));
        }
        Ok((head, has_halted.get()))
    }
}

/// Runs `halt`.
pub(in crate::cli) fn halt(
    terminal: OutputSettings<'_>,
    machines: &Path,
    cluster: &str,
    arguments: &HaltArguments,
) -> Result<ExitCode, CliError> {
    let (head, has_halted) = arguments.write(terminal, machines, cluster, None)?;
    let number = head.version.release;
    let text = match head.release.map(|release| release.halted) {
        _ if has_halted => {
            format!("halted release {number}: no further host starts it, and runs that have begun finish")
        }
        Some(Some(reason)) => format!("release {number} was halted before: {}", visible(&reason)),
        _ => "no rollout is running; `freeze` also stops hosts that catch up, and `rollback` goes back".to_owned(),
    };
    print(
        terminal,
        &text,
        &json!({ "event": "halted", "release": has_halted.then_some(number) }),
    )
}

/// Runs `freeze`.
pub(in crate::cli) fn freeze(
    terminal: OutputSettings<'_>,
    machines: &Path,
    cluster: &str,
    arguments: &FreezeArguments,
) -> Result<ExitCode, CliError> {
    if arguments.length.is_some_and(|length| length.0.as_secs() == 0) {
        return Err(CliError::usage("invalid length of a freeze: expected at least 1s")
            .with_hint("use for example `--for 14d`"));
    }
    let freeze = Pause {
        author: person(terminal.environment),
        reason: arguments.halt.reason.clone(),
        is_freeze: true,
        until: arguments.length.map_or(Pause::ENDLESS, |length| {
            Pause::ENDLESS.min(now().saturating_add(length.0.as_secs()))
        }),
    };
    let (head, has_halted) = arguments.halt.write(terminal, machines, cluster, Some(&freeze))?;
    let (asked, freeze) = (&freeze, head.freeze.as_ref().unwrap_or(&freeze));
    let end = describe_end(freeze);
    let halted = has_halted.then_some(head.version.release);
    let rest = halted
        .map(|release| format!(", and halted release {release}"))
        .unwrap_or_default();
    let start = match freeze == asked {
        true => format!("froze all hosts from the next tick until {end}"),
        false => visible(&format!(
            "kept the longer freeze of {} until {end} ({})",
            freeze.author, freeze.reason
        )),
    };
    let text = format!("{start}{rest}; `status --from store` shows which hosts obey");
    print(
        terminal,
        &text,
        &json!({ "event": "frozen", "freeze": freeze, "halted_release": halted }),
    )
}

/// Runs `unfreeze`.
pub(in crate::cli) fn unfreeze(
    terminal: OutputSettings<'_>,
    machines: &Path,
    cluster: &str,
    arguments: &UnfreezeArguments,
) -> Result<ExitCode, CliError> {
    let access = arguments.store.open(machines, cluster, SHORT_PATIENCE)?;
    let was_frozen = access.reader.head()?.head.freeze_at(now()).is_some();
    let mut text = "the hosts are not frozen".to_owned();
    if was_frozen {
        let head = amend_head(&access.reader, &access.publish_key()?, |head| {
            let text = (head.freeze.take()).map(|it| format!("ends the freeze of {}: {}", it.author, it.reason));
            head.decided = text.map(|text| describe_decision(terminal, "unfreeze", &text));
        })?;
        let is_halted = head.release.is_some_and(|release| release.halted.is_some());
        let rest = if is_halted {
            "; the rollout stays halted until `promote --continue --undo halt`"
        } else {
            ""
        };
        text = format!("the freeze ends at the next tick{rest}");
    }
    print(
        terminal,
        &text,
        &json!({ "event": "unfrozen", "was_frozen": was_frozen }),
    )
}
