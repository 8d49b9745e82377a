//! Prints runs, plans and graphs. Only this module and the command-line interface print output.

mod batches;
mod changes;
mod declared;
mod detail;
mod graph;
mod groups;
pub(crate) mod history;
mod html;
mod imported;
mod json;
mod live;
mod markdown;
mod merge_lines;
mod metrics;
mod overview;
mod page;
mod paint;
mod plan;
mod pulled;
mod results;
mod review;
mod run;
mod sandbox;
mod state;
mod status;
mod tally;
mod unfinished;
mod unmanaged;

pub(crate) use batches::record_planned_turn;
pub use declared::Declared;
pub(crate) use detail::Detail;
pub use graph::{dot, mermaid};
pub(crate) use imported::ImportReport;
pub use json::JsonReporter;
pub(crate) use live::print_above_live_lines;
pub use markdown::write_markdown;
pub(crate) use metrics::write_metrics;
pub(crate) use overview::Overview;
pub use paint::Paint;
pub(crate) use plan::write_inspected_plans;
pub use plan::write_plans;
pub(crate) use pulled::PullStatus;
pub(crate) use results::FleetResults;
pub(crate) use review::{Language, Review};
pub use run::RunReporter;
pub(crate) use sandbox::{NextStep, SandboxSummary};
pub use state::View;
pub use tally::Tally;
pub(crate) use unmanaged::Unmanaged;

use crate::fleet::FleetEvent;

/// Prints the events of a run on many hosts.
pub trait Reporter {
    /// Handles an event.
    ///
    /// # Errors
    /// The report cannot be written.
    fn take(&mut self, event: &FleetEvent) -> std::io::Result<()>;

    /// Prints the end of the report.
    ///
    /// # Errors
    /// The report cannot be written.
    fn finish(&mut self, tally: &Tally) -> std::io::Result<()>;
}
