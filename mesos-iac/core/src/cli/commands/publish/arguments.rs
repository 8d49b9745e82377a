//! The options of `publish`, `promote` and `rollback`.

use crate::cli::args::{CONNECTION, ConnectionArguments, parse_count};
use crate::cli::hooks::NotifyArgument;
use crate::cli::run_origin;
use crate::cli::store_access::StoreArguments;
use crate::pull::publisher::{Decision, Request, Rules};
use crate::words::HumanDuration;
use std::path::PathBuf;

const HEADING: &str = "Rollout";

/// Arguments of `publish`.
#[derive(Debug, clap::Args)]
pub(in crate::cli) struct PublishArguments {
    /// Only extend the current release by 30 days; needs no secrets of the definition
    #[arg(long, conflicts_with_all = ["plan", "note", "replace_pushed", "waves", "max_failures", "allow_down"])]
    #[arg(conflicts_with_all = ["confirm", "roll_call", "wave_timeout", "no_wait", "to", "prune", "soak", "gate", "overrides", "undo"])]
    pub(super) renew: bool,
    /// Remove resources that earlier runs created and that the release lacks
    #[arg(long)]
    pub(super) prune: bool,
    #[command(flatten)]
    pub(super) release: ReleaseArguments,
    #[command(flatten)]
    pub(in crate::cli) rollout: RolloutArguments,
}

/// Arguments of `promote`.
#[derive(Debug, clap::Args)]
pub(in crate::cli) struct PromoteArguments {
    /// Hosts and pools that now get the release, as in `--limit`; `'*'` selects all
    #[arg(value_name = "HOST,…", required_unless_present = "continues")]
    pub(super) hosts: Option<String>,
    /// Add no hosts, but continue or repeat the rollout, and make due reboots
    #[arg(long = "continue", conflicts_with = "hosts")]
    continues: bool,
    /// Refuse any other release than the one with this number
    #[arg(long, value_name = "NUMBER")]
    pub(super) release: Option<u64>,
    #[command(flatten)]
    pub(in crate::cli) rollout: RolloutArguments,
}

/// Arguments of `rollback`.
#[derive(Debug, clap::Args)]
pub(in crate::cli) struct RollbackArguments {
    /// Number of the release; each host has its own [default: the last complete one before the current one]
    #[arg(value_name = "RELEASE")]
    pub(super) number: Option<u64>,
    #[command(flatten)]
    pub(super) release: ReleaseArguments,
    #[command(flatten)]
    pub(in crate::cli) rollout: RolloutArguments,
}

// The options of the commands that make a new release.
#[derive(Debug, Default, clap::Args)]
pub(super) struct ReleaseArguments {
    /// Roll out only to these hosts and pools, as in `--limit`; the others wait for `promote`
    #[arg(long, value_name = "HOST,…")]
    pub(super) to: Option<String>,
    /// Undo the changes of `apply` on hosts that report them as pushed
    #[arg(long)]
    replace_pushed: bool,
}

#[derive(Debug, clap::Args)]
pub(in crate::cli) struct RolloutArguments {
    /// Show the changes and the waves without writing to the store
    #[arg(long, conflicts_with = "no_wait")]
    pub(super) plan: bool,
    /// Reason for the release, which the hosts record and the store can read
    #[arg(long, value_name = "TEXT", value_parser = run_origin::parse_note)]
    pub(super) note: Option<String>,
    /// Ignore closed windows and a freeze; the history records that
    #[arg(long = "override")]
    pub(super) overrides: bool,
    /// Decisions of people that the command may undo
    #[arg(long, value_name = "DECISION,…", value_delimiter = ',')]
    undo: Vec<Decision>,
    /// Shares of the changed hosts after which to wait for reports [default: 1%,10%,50%]
    #[arg(long, value_name = "PERCENT,…", value_parser = parse_waves, help_heading = HEADING)]
    waves: Option<Waves>,
    /// Continue while at most this many hosts have failed [default: 0]
    #[arg(long, value_name = "HOSTS", value_parser = parse_count, allow_negative_numbers = true, help_heading = HEADING)]
    max_failures: Option<usize>,
    /// Do not count this many unavailable hosts per role against its limit [default: 0]
    #[arg(long, value_name = "HOSTS", value_parser = parse_count, allow_negative_numbers = true, help_heading = HEADING)]
    allow_down: Option<usize>,
    /// Time in which a changed host must reach the store, or else revert [default: 60s]
    #[arg(long, value_name = "TIME", value_parser = parse_time::<5>, help_heading = HEADING)]
    confirm: Option<HumanDuration>,
    /// Time in which hosts must answer a roll call [default: 3 ticks and 30s]
    #[arg(long, value_name = "TIME", value_parser = parse_time::<1>, help_heading = HEADING)]
    roll_call: Option<HumanDuration>,
    /// Time in which a host must report its result [default: 5 ticks and about 30m]
    #[arg(long, value_name = "TIME", value_parser = parse_time::<1>, help_heading = HEADING)]
    wave_timeout: Option<HumanDuration>,
    /// Time for which each wave must stay healthy [default: a tick and 10s, for canaries]
    #[arg(long, value_name = "TIME", value_parser = parse_time::<0>, help_heading = HEADING)]
    soak: Option<HumanDuration>,
    /// Shell command that must succeed after each wave, and every 30s of `--soak`
    #[arg(long, value_name = "COMMAND", value_parser = clap::builder::NonEmptyStringValueParser::new(), help_heading = HEADING)]
    pub(super) gate: Option<String>,
    /// Open one wave, and exit with 3. The same command continues
    #[arg(long, help_heading = HEADING)]
    no_wait: bool,
    #[command(flatten)]
    pub(super) notify: NotifyArgument,
    /// Agent executable to use instead of the default one. Repeat the option for each architecture
    #[arg(long, value_name = "FILE", env = "MESOS_IAC_AGENT", value_delimiter = ':', help_heading = CONNECTION)]
    pub(super) agent: Vec<PathBuf>,
    #[command(flatten)]
    pub(in crate::cli) connection: ConnectionArguments,
    #[command(flatten)]
    pub(super) store: StoreArguments,
}

impl RolloutArguments {
    /// Returns the request for all hosts.
    pub(super) fn to_request(&self, release: &ReleaseArguments) -> Request {
        Request {
            rules: Rules {
                waves: self.waves.clone().map(|waves| waves.0),
                max_failures: self.max_failures,
                allowed_down: self.allow_down,
                confirm: self.confirm,
                roll_call: self.roll_call,
                wave_timeout: self.wave_timeout,
                soak: self.soak,
                has_gate: self.gate.is_some(),
            },
            stage: None,
            prunes: false,
            overrides: self.overrides,
            is_plan: self.plan,
            replaces_pushes: release.replace_pushed,
            opens_one_wave: self.no_wait,
            undoes: self.undo.clone(),
            expected_release: None,
        }
    }
}

impl clap::ValueEnum for Decision {
    fn value_variants<'a>() -> &'a [Self] {
        &Self::ALL
    }

    fn to_possible_value(&self) -> Option<clap::builder::PossibleValue> {
        Some(self.describe().0.into())
    }
}

#[derive(Debug, Clone)]
struct Waves(Vec<u8>);

fn parse_waves(text: &str) -> Result<Waves, String> {
    let parse = |share: &str| {
        share
            .trim()
            .strip_suffix('%')?
            .parse::<u8>()
            .ok()
            .filter(|share| (1..=100).contains(share))
    };
    match text.split(',').map(parse).collect::<Option<Vec<u8>>>() {
        Some(shares) if shares.is_sorted_by(|one, next| one < next) => Ok(Waves(shares)),
        _ => Err("expected growing whole percentages from 1% to 100%, such as `1%,10%,50%`".to_owned()),
    }
}

fn parse_time<const MIN_SECONDS: u64>(text: &str) -> Result<HumanDuration, String> {
    let time = text.parse::<HumanDuration>().map_err(|error| error.to_string())?;
    match (MIN_SECONDS..=24 * 3600).contains(&time.0.as_secs()) {
        true => Ok(time),
        false => Err(format!("expected {MIN_SECONDS}s to 24h")),
    }
}
