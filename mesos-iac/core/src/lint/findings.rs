use super::rules::unread::find_unread_values;
use super::{LintCx, Rule};
use crate::collect::CollectTree as _;
use crate::compile::Compiled;
use crate::model::attributes::usage::Usage;
use crate::model::{Allowance, Cluster, Finding, Level, Lint, Problems};
use crate::words::HostName;
use crate::workers;
use std::collections::{BTreeSet, HashMap};
use std::ptr;

/// The findings that all rules report for a cluster, sorted by level, lint and host.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Findings {
    /// Findings that no `.allow(…)` call suppresses.
    pub found: Vec<Finding>,
    /// Findings that an `.allow(…)` call suppresses.
    pub allowed: Vec<Allowed>,
}

/// A finding that an `.allow(…)` call suppresses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Allowed {
    /// The suppressed finding.
    pub finding: Finding,
    /// The `.allow(…)` call that suppresses the finding.
    pub by: Allowance,
}

/// Lint for an `.allow(…)` call that suppresses no finding and is therefore unnecessary.
pub static UNUSED_ALLOWANCE: Lint = Lint {
    name: "unused-allowance",
    level: Level::Warning,
    summary: "an `.allow(…)` is unnecessary: its lint finds nothing",
    page: include_str!("pages/unused-allowance.md"),
};

/// Lints that this module reports directly, instead of through a registered [`Rule`].
pub(super) const LINTS_WITHOUT_RULE: &[&Lint] = &[&UNUSED_ALLOWANCE];

/// Runs all registered rules on a cluster. Findings that an `.allow(…)` call suppresses are returned in a separate
/// list.
#[must_use]
pub fn check(cluster: &Cluster, compiled: &Compiled) -> Findings {
    Findings::with_allowances(cluster, find_all(cluster, compiled))
}

/// Returns the errors that [`check`] would find. Skips the rules that can only warn.
#[cfg(feature = "testing")]
pub(crate) fn find_errors(cluster: &Cluster, compiled: &Compiled) -> Problems {
    let can_fail = |rule: &Rule| rule.lints.iter().any(|lint| lint.level == Level::Error);
    Findings::with_allowances(cluster, run_rules(can_fail, cluster, compiled).0).errors()
}

/// Returns the findings of all rules and roles, including the allowed ones.
pub(super) fn find_all(cluster: &Cluster, compiled: &Compiled) -> Vec<Finding> {
    let (mut findings, usage) = run_rules(|_| true, cluster, compiled);
    findings.extend(find_unread_values(cluster, compiled, usage));
    findings
}

/// Returns the findings of the selected rules and of the roles, and the attributes that the rules have read.
fn run_rules(is_selected: fn(&Rule) -> bool, cluster: &Cluster, compiled: &Compiled) -> (Vec<Finding>, Usage) {
    let mut rules: Vec<&Rule> = inventory::iter::<Rule>().filter(|rule| is_selected(rule)).collect();
    // Sort the rules for stable output, because their registration order depends on the linker.
    rules.sort_by_key(|rule| rule.lints.first().map(|lint| lint.name));

    let cx = LintCx::new(cluster, compiled);
    let work = rules.into_iter().map(|rule| (rule, cx.fork())).collect();
    let results = workers::map(workers::processors(), work, |(rule, cx): (&Rule, LintCx<'_>)| {
        let mut usage = Usage::default();
        usage.record(|| (rule.look)(&cx));
        (cx.into_findings(), usage)
    });

    let mut all_usage = Usage::default();
    for (findings, usage) in results {
        findings.into_iter().for_each(|finding| cx.report(finding));
        all_usage.extend(usage);
    }
    for host in compiled.hosts_and_pools() {
        host.findings.iter().for_each(|finding| cx.report(finding.clone()));
    }
    (cx.into_findings(), all_usage)
}

impl Findings {
    pub(super) fn with_allowances(cluster: &Cluster, all: Vec<Finding>) -> Self {
        let mut findings = Allowances::of(cluster).apply(all);
        findings.sort();
        findings
    }

    /// Returns the findings that prevent `plan` and `apply`.
    #[must_use]
    pub fn errors(&self) -> Problems {
        let mut problems = Problems::new();
        problems.extend(self.with_level(Level::Error).map(|finding| finding.problem.clone()));
        problems
    }

    /// Returns the warnings, which do not prevent `plan` or `apply`.
    #[must_use]
    pub fn warnings(&self) -> Problems {
        let mut problems = Problems::new();
        problems.extend(self.with_level(Level::Warning).map(|finding| finding.problem.clone()));
        problems
    }

    fn with_level(&self, level: Level) -> impl Iterator<Item = &Finding> {
        self.found.iter().filter(move |finding| finding.lint.level == level)
    }

    fn sort(&mut self) {
        self.found.sort_by(|one, two| {
            let key = |finding: &Finding| (std::cmp::Reverse(finding.lint.level), finding.lint.name);
            // The sort is stable, so findings of the same lint keep their order, which follows the hosts and resources
            // in the definition.
            key(one).cmp(&key(two))
        });
    }
}

/// The `.allow(…)` calls of a definition, and a record of which ones suppressed a finding.
struct Allowances<'c> {
    all: Vec<(Option<&'c HostName>, &'c Allowance)>,
    /// For each lint, host and resource, the index in `all` of the first `.allow(…)` call that matches. `None` stands
    /// for all hosts, or all resources.
    first: HashMap<(*const Lint, Option<&'c HostName>, Option<&'c str>), usize>,
    used: BTreeSet<usize>,
}

impl<'c> Allowances<'c> {
    fn of(cluster: &'c Cluster) -> Self {
        let everywhere = cluster.allowed().iter().map(|allowance| (None, allowance));
        let on_hosts = cluster.hosts_and_pools().iter().flat_map(|host| {
            let name = host.name();
            host.allowed().iter().map(move |allowance| (Some(name), allowance))
        });
        let all: Vec<_> = everywhere.chain(on_hosts).collect();
        let mut first = HashMap::new();
        for (index, (on, allowance)) in all.iter().enumerate() {
            first
                .entry((ptr::from_ref(allowance.lint), *on, allowance.resource.as_deref()))
                .or_insert(index);
        }
        Self {
            all,
            first,
            used: BTreeSet::new(),
        }
    }

    fn apply(mut self, all: Vec<Finding>) -> Findings {
        let mut findings = Findings::default();
        for finding in all {
            let on = |host, resource| self.first.get(&(ptr::from_ref(finding.lint), host, resource)).copied();
            let resource = finding.problem.resource.as_ref().map(ToString::to_string);
            match on(None, None)
                .or_else(|| on(finding.problem.host.as_ref(), None))
                .or_else(|| on(None, resource.as_deref()))
            {
                Some(index) => {
                    self.used.insert(index);
                    let by = self.all[index].1.clone();
                    findings.allowed.push(Allowed { finding, by });
                }
                None => findings.found.push(finding),
            }
        }
        findings.found.extend(self.unused_allowance_findings());
        findings
    }

    /// Returns a finding for each `.allow(…)` that suppressed nothing. An `.allow(…)` on a group of hosts counts as
    /// used if it suppressed a finding on any of them.
    fn unused_allowance_findings(&self) -> Vec<Finding> {
        let key = |allowance: &Allowance| (ptr::from_ref(allowance.lint), allowance.at.clone());
        let used: BTreeSet<_> = self.used.iter().map(|index| key(self.all[*index].1)).collect_tree();
        let is_used = |allowance: &Allowance| used.contains(&key(allowance));
        let mut findings = Vec::<Finding>::new();
        for (_, allowance) in self.all.iter().filter(|(_, allowance)| !is_used(allowance)) {
            let place = allowance.resource.as_ref().map(|id| format!(" in {id}"));
            let message = format!(
                "this `.allow(…)` is unnecessary: lint `{}` finds nothing{}",
                allowance.lint.name,
                place.unwrap_or_default()
            );
            let finding = UNUSED_ALLOWANCE
                .finding(message)
                .at("allowed", allowance.at.clone())
                .hint("remove the `.allow(…)`, or move it to the host with the problem");
            if !findings.contains(&finding) {
                findings.push(finding);
            }
        }
        findings
    }
}
