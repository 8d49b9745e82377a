//! Records the programs that a run starts and the time that it spends, for `-vv`.

use crate::words::CommandLine;
use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::{Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant};

static TRACE: OnceLock<Mutex<Trace>> = OnceLock::new();

/// Work on which a run spends time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Activity {
    Program,
    SystemdQuery,
    Watch,
    Flush,
}

#[derive(Default)]
struct Trace {
    /// The commands that have not been reported yet, with their results.
    commands: Vec<(CommandLine, String)>,
    totals: BTreeMap<Activity, Total>,
}

struct Total {
    count: usize,
    time: Duration,
    /// End of the latest period. Periods that overlap count once.
    end: Instant,
}

/// Starts to record.
pub(crate) fn enable() {
    TRACE.get_or_init(Mutex::default);
}

fn with_trace<T>(work: impl FnOnce(&mut Trace) -> T) -> Option<T> {
    Some(work(&mut TRACE.get()?.lock().unwrap_or_else(PoisonError::into_inner)))
}

/// Does some work, and adds its time to an activity.
pub(super) fn measure<T>(activity: Activity, work: impl FnOnce() -> T) -> T {
    let started = Instant::now();
    let result = work();
    with_trace(|trace| {
        let total = trace.totals.entry(activity).or_insert(Total {
            count: 0,
            time: Duration::ZERO,
            end: started,
        });
        total.count += 1;
        total.time += started.max(total.end).elapsed();
        total.end = Instant::now();
    });
    result
}

pub(super) fn record_command(command: &CommandLine, result: &dyn Display, time: Duration) {
    with_trace(|trace| {
        trace
            .commands
            .push((command.clone(), format!("{result}, {} ms", time.as_millis())));
    });
}

/// Returns a line for each command that has ended since the last call.
pub(crate) fn take_commands(redact: impl Fn(String) -> String) -> Vec<String> {
    let describe = |(command, result): (CommandLine, String)| {
        // Redact each word before it is quoted, because quoting changes a secret that contains a quote.
        let words = std::iter::once(command.program()).chain(command.arguments().iter().map(String::as_str));
        let shown = CommandLine::new(words.map(|word| redact(word.to_owned()))).map(|command| command.to_string());
        format!("`{}`: {result}", shown.unwrap_or_default())
    };
    let commands = with_trace(|trace| std::mem::take(&mut trace.commands));
    commands.into_iter().flatten().map(describe).collect()
}

/// Returns a line with the time of each activity, or `None` if nothing is recorded.
pub(crate) fn summary(whole: Duration) -> Option<String> {
    with_trace(|trace| {
        let (mut parts, mut rest) = (Vec::new(), whole);
        for (activity, total) in &trace.totals {
            let name = match activity {
                Activity::Program => "programs",
                Activity::SystemdQuery => "systemd queries",
                Activity::Watch => "service watches",
                Activity::Flush => "disk flushes",
            };
            parts.push(format!("{name} {} ms ({})", total.time.as_millis(), total.count));
            rest = rest.saturating_sub(total.time);
        }
        parts.push(format!("other work and waits {} ms", rest.as_millis()));
        format!("time on the host: {} ms: {}", whole.as_millis(), parts.join(", "))
    })
}
