//! The steps that every resource kind must pass on a host.

use crate::host::Host;

/// A definition, and the shell scripts that verify and disturb its result.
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
    /// The resources are undone, which this script verifies.
    Undoes(&'a str),
    /// The declared state stays, and the output gives a reason that contains this text.
    Keeps(&'a str),
}

impl LifeCycle<'_> {
    /// Plans, applies, repairs and prunes the definition.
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
