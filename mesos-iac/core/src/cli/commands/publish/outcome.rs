//! Turns the summary of a rollout into its last line and its exit code.

use super::output::name_releases;
use crate::cli::error::CliError;
use crate::cli::exit_code;
use crate::pull::publisher::{Request, Summary};
use crate::words::shell::quote_if_needed;

const UNFINISHED: &str = "unfinished";

pub(super) struct Outcome {
    pub(super) text: String,
    /// The result for `--notify`, unless nothing has happened that a person should hear of.
    pub(super) result: Option<&'static str>,
    pub(super) exit: Result<u8, CliError>,
}

impl Outcome {
    pub(super) fn of(command: &str, summary: &Summary, request: &Request) -> Self {
        let Summary {
            release,
            changed,
            applied,
            bundles,
            complete,
            held,
            unapproved,
            ..
        } = *summary;
        let progress = format!("applied on {applied} of {changed} changed hosts");
        let is_earlier = !summary.due_releases.is_empty();
        let subject = match is_earlier {
            true => format!("the rollout of {}", name_releases(&summary.due_releases)),
            false => format!("release {release}"),
        };
        let stage = request.stage.as_ref().map(|stage| stage.text.as_str());
        let again = match (command, stage) {
            ("publish" | "rollback", None) => format!("run `{command}` again"),
            _ if summary.halted.is_some() => "run `promote --continue --undo halt`".to_owned(),
            _ => "run `promote --continue`".to_owned(),
        };
        let (mut code, mut result, mut text) = match (&summary.halted, &summary.closed_window) {
            (Some(_), _) => (exit_code::FAILED, "halted", format!("{subject} is halted; {progress}")),
            (_, Some(window)) => (
                exit_code::INCOMPLETE,
                "waiting",
                format!("{subject} is unfinished; {progress}; {window}; {again} then"),
            ),
            _ if complete && !summary.has_started => (
                exit_code::SUCCESS,
                "complete",
                format!("release {release} is current; no host changes"),
            ),
            _ if request.is_plan => (
                exit_code::SUCCESS,
                "complete",
                format!("nothing was written; hosts to change: {changed}, new bundles: {bundles}"),
            ),
            _ if complete && changed == 0 && held > 0 => (
                exit_code::SUCCESS,
                "complete",
                format!("release {release} is stored; no host changes now"),
            ),
            _ if complete && changed + bundles == 0 => (
                exit_code::SUCCESS,
                "complete",
                format!("release {release} is current; no host changes"),
            ),
            _ if complete && changed == 0 => (
                exit_code::SUCCESS,
                "complete",
                format!("release {release} is complete; no host changes now, and new members of pools get it"),
            ),
            _ if complete && held > 0 && !is_earlier => (
                exit_code::SUCCESS,
                "complete",
                format!("the stage of release {release} is complete; {progress}"),
            ),
            _ if complete => (
                exit_code::SUCCESS,
                "complete",
                format!("{subject} is complete; {progress}"),
            ),
            _ => (
                exit_code::INCOMPLETE,
                UNFINISHED,
                format!("{subject} is unfinished; {again} to continue"),
            ),
        };
        if code == exit_code::SUCCESS && unapproved > 0 {
            let selection = quote_if_needed(stage.unwrap_or("*"));
            text = format!("{text}; hosts and pools that need approvals: {unapproved}");
            if !request.is_plan {
                (code, result) = (exit_code::INCOMPLETE, "waiting");
                text = format!("{text}\nnext: let an approver run `approve`, and then run `promote {selection}`");
            }
        } else if code == exit_code::SUCCESS && summary.stranded > 0 {
            text = format!("{text}; hosts and pools that cannot go back: {}", summary.stranded);
            if !request.is_plan {
                (code, result) = (exit_code::INCOMPLETE, "waiting");
            }
        } else if code == exit_code::SUCCESS && summary.unpruned > 0 && !request.is_plan {
            text = format!("{text}; hosts that prune only after their reboot: {}", summary.unpruned);
            (code, result) = (exit_code::INCOMPLETE, "waiting");
        } else if code == exit_code::SUCCESS && summary.pushed > 0 && !request.is_plan {
            text = format!(
                "{text}; hosts that a push holds back: {}\nnext: publish a definition that agrees with the push, or add \
                 `--replace-pushed`; `status --from store` names the pushes",
                summary.pushed
            );
            (code, result) = (exit_code::INCOMPLETE, "waiting");
        } else if code == exit_code::SUCCESS && held > 0 {
            text = format!("{text}; hosts and pools that wait for `promote`: {held}");
        }
        let remedy = match command {
            "rollback" => "repair the hosts",
            "publish" if stage.is_none() => "go back with `rollback`, or repair the hosts or the definition",
            _ => "go back with `rollback`, publish a corrected definition, or repair the hosts",
        };
        let exit = match &summary.halted {
            Some(reason) if summary.is_halted_by_operator => Err(CliError::failed(format!("the rollout was {reason}"))
                .with_hint("`promote --continue --undo halt` continues it, and `rollback` goes back")),
            Some(reason) => Err(CliError::failed(format!("the rollout has halted: {reason}")).with_hint(format!(
                "see `status --from store`; {remedy}, and {again}, which starts \
                 with the failed hosts; `--max-failures N` tolerates failed hosts, and `--allow-down N` unavailable ones",
            ))),
            None if summary.unrepaired > 0 && !request.is_plan => {
                result = "unhealthy";
                Err(CliError::failed("the release leaves hosts unhealthy or failed").with_hint(
                    "see `status --from store`; repair the hosts with `apply` or a new release; `--replace-pushed` undoes a \
                     failed push, and `--max-failures N` tolerates such hosts",
                ))
            }
            None => Ok(code),
        };
        // `--no-wait` ends as it was asked to.
        let is_news = summary.has_started && result != UNFINISHED;
        Self {
            text,
            result: is_news.then_some(result),
            exit,
        }
    }
}
