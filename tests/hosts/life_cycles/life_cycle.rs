//! Shared steps of the life cycle tests: apply a definition, repair drift, and prune. Every resource kind must pass
//! these steps on a host.

use crate::host::Host;
use std::collections::BTreeSet;

/// A life cycle test: a definition, a script that verifies the declared state, and a script that simulates drift.
pub(crate) struct LifeCycle<'a> {
    /// Name of the test case, which selects the definition to apply.
    pub(crate) case: &'a str,
    /// Script that succeeds only if the host has the declared state.
    pub(crate) is_applied: &'a str,
    /// Script that destroys the declared state, as a manual change would.
    pub(crate) drift: &'a str,
    pub(crate) pruning: Pruning<'a>,
}

/// Expected result of running `apply --prune` after the resources have been removed from the definition.
pub(crate) enum Pruning<'a> {
    /// Pruning undoes the changes that the resources made. The field is a script that verifies the result.
    Undoes(&'a str),
    /// Pruning leaves the host unchanged. For each resource kind, the output must give a reason that contains the text
    /// in this field.
    Keeps(&'a str),
}

impl LifeCycle<'_> {
    /// Plans and applies the definition, runs the `drift` script, plans and applies again, and finally prunes the
    /// resources. Fails unless the second `apply` repairs every resource kind that the first one changed.
    #[track_caller]
    pub(crate) fn verify(&self, host: &Host<'_>) {
        self.verify_except(host, &[]);
    }

    /// Like [`Self::verify`], but does not expect the resource kinds in `other_kinds` to drift. Those kinds have their
    /// own life cycle tests.
    #[track_caller]
    pub(crate) fn verify_except(&self, host: &Host<'_>, other_kinds: &[&str]) {
        let case = self.case;
        let (_, mut kinds) = self.plan_and_apply(host);
        kinds.retain(|kind| !other_kinds.contains(&kind.as_str()));
        assert!(!kinds.is_empty(), "{case}: the first run changes no kind under test");
        host.sh(self.drift);
        let (planned, repaired) = self.plan_and_apply(host);
        for kind in &kinds {
            assert!(planned.contains(kind), "{case}: the plan finds no drift of {kind}");
            assert!(repaired.contains(kind), "{case}: the run repairs no drift of {kind}");
        }
        let ran = host.program("empty").run(&["apply", "--prune"], 0);
        match self.pruning {
            Pruning::Undoes(script) => {
                host.sh(script);
            }
            Pruning::Keeps(reason) => {
                let output = format!("{}{}", ran.stdout, ran.stderr);
                for kind in &kinds {
                    let id = format!("{kind}[");
                    let has_reason = output.lines().any(|line| line.contains(&id) && line.contains(reason));
                    assert!(has_reason, "{case}: {reason:?} is missing for {kind}:\n{output}");
                }
                host.sh(self.is_applied);
            }
        }
    }

    /// Runs `plan` and `apply`, and asserts that the host reaches the declared state. Returns the resource kinds in the
    /// plan, and those that `apply` changed.
    #[track_caller]
    fn plan_and_apply(&self, host: &Host<'_>) -> (BTreeSet<String>, BTreeSet<String>) {
        let case = self.case;
        let planned = host
            .program(case)
            .run_and_parse_report(&["plan"], 0)
            .planned_resources();
        assert!(!planned.is_empty(), "{case}: the plan is empty");
        assert!(
            !host.succeeds(self.is_applied),
            "{case}: the state exists before `apply`"
        );
        let changed = host.apply(case).changed_resources(host.name);
        host.sh(self.is_applied);
        (kinds_of(&planned), kinds_of(&changed))
    }
}

/// Runs the script `drift`. Then asserts that `plan` detects drift in a resource of the given `kind`, and that `apply`
/// repairs the drift.
#[track_caller]
pub(crate) fn assert_drift_is_repaired(host: &Host<'_>, case: &str, kind: &str, drift: &str) {
    host.sh(drift);
    let planned = kinds_of(
        &host
            .program(case)
            .run_and_parse_report(&["plan"], 0)
            .planned_resources(),
    );
    assert!(planned.contains(kind), "{case}: the plan finds no drift of {kind}");
    let repaired = kinds_of(&host.apply(case).changed_resources(host.name));
    assert!(repaired.contains(kind), "{case}: the run repairs no drift of {kind}");
}

/// Returns the kinds of the resources in a report. Each entry has the form `kind[key] properties` or `host: kind[key]`.
fn kinds_of(resources: &[String]) -> BTreeSet<String> {
    resources
        .iter()
        .filter_map(|resource| resource.split_once('[')?.0.rsplit(' ').next())
        .map(str::to_owned)
        .collect()
}
