//! The steps that every resource kind must pass on a host.

use crate::host::Host;

/// A life cycle test: a definition, a script that verifies the declared state, and a script that simulates drift.
pub(crate) struct LifeCycle<'a> {
    /// Name of the definition.
    pub(crate) case: &'a str,
    /// Script that succeeds only if the host has the declared state.
    pub(crate) is_applied: &'a str,
    /// Script that destroys the declared state, as a manual change would.
    pub(crate) drift: &'a str,
    pub(crate) pruning: Pruning<'a>,
}

/// The result of `apply --prune` after the resources were removed from the definition.
pub(crate) enum Pruning<'a> {
    /// Pruning undoes the changes of the resources. The field is a script that verifies the result.
    Undoes(&'a str),
    /// Pruning leaves the host unchanged. The field is a part of the reason that the output must give.
    Keeps(&'a str),
}

impl LifeCycle<'_> {
    /// Plans and applies the definition, causes drift, plans and applies again, and finally prunes the resources.
    #[track_caller]
    pub(crate) fn verify(&self, host: &Host<'_>) {
        self.plan_and_apply(host);
        host.sh(self.drift);
        self.plan_and_apply(host);
        let ran = host.program("empty").run(&["apply", "--prune"], 0);
        match self.pruning {
            Pruning::Undoes(script) => {
                host.sh(script);
            }
            Pruning::Keeps(reason) => {
                ran.assert_output_contains(reason);
                host.sh(self.is_applied);
            }
        }
    }

    #[track_caller]
    fn plan_and_apply(&self, host: &Host<'_>) {
        let case = self.case;
        let planned = host.program(case).report(&["plan"], 0).planned();
        assert!(!planned.is_empty(), "{case}: the plan is empty");
        assert!(
            !host.succeeds(self.is_applied),
            "{case}: the state exists before `apply`"
        );
        host.apply(case);
        host.sh(self.is_applied);
    }
}
