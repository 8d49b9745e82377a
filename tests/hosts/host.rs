//! A test host, with helpers that plan and apply test definitions on it.

use crate::bed::Bed;
use crate::group::Group;
use crate::program::{FinishedRun, Program, Report};
use crate::testbed::host_name;

/// Name and function of a test. The function receives the first host of the test's group.
pub(crate) type Test = (&'static str, fn(&Host<'_>));

/// A cluster program with several test cases.
#[derive(Clone, Copy)]
pub(crate) struct Cases {
    pub(crate) program: fn(&Bed) -> Program<'_>,
    /// Name of the attribute that selects which test case the program declares, such as `test.case`. The tests set the
    /// attribute with `--set`.
    pub(crate) selector: &'static str,
}

impl Cases {
    /// Returns a group whose tests apply these cases. Each host is given as `NAME` or `NAME:SYSTEM`.
    pub(crate) fn group(self, name: &'static str, hosts: &'static [&'static str], tests: &'static [Test]) -> Group {
        tests.iter().fold(Group::new(name, hosts), |group, (test, function)| {
            group.test(test, move |bed| function(&self.first_host(bed, name, hosts)))
        })
    }

    pub(crate) fn first_host<'b>(self, bed: &'b Bed, group: &str, hosts: &[&'static str]) -> Host<'b> {
        let names: Vec<_> = hosts.iter().copied().map(host_name).collect();
        let program = (self.program)(bed)
            .with_options(["--inputs", &bed.inputs_file()])
            .with_env_var("TESTBED_GROUP", group)
            .with_env_var("TESTBED_HOSTS", &hosts.join(" "));
        Host {
            bed,
            name: names[0],
            names,
            selector: self.selector,
            program,
        }
    }
}

#[derive(Clone)]
pub(crate) struct Host<'b> {
    pub(crate) bed: &'b Bed,
    pub(crate) name: &'static str,
    /// Names of all hosts in this host's group.
    names: Vec<&'static str>,
    selector: &'static str,
    program: Program<'b>,
}

impl<'b> Host<'b> {
    /// Returns all hosts of the group, including this one.
    pub(crate) fn all_in_group(&self) -> Vec<Self> {
        self.names.iter().map(|name| Self { name, ..self.clone() }).collect()
    }

    /// Returns a copy of this host that runs the cluster program with an extra environment variable, such as a secret.
    pub(crate) fn with_env_var(&self, name: &'static str, value: &str) -> Self {
        let program = self.program.clone().with_env_var(name, value);
        Self {
            program,
            ..self.clone()
        }
    }

    /// Returns the cluster program, set up to use the definition named `case` on this host only.
    pub(crate) fn program(&self, case: &str) -> Program<'b> {
        self.program_for_all(case).limit(&[self.name])
    }

    /// Returns the cluster program, set up to use the definition named `case` on all hosts of the group.
    pub(crate) fn program_for_all(&self, case: &str) -> Program<'b> {
        self.program
            .clone()
            .with_options(["--set", &format!("{}={case}", self.selector)])
    }

    /// Runs a shell script on the host, without SSH, and returns its output.
    ///
    /// # Panics
    /// The last command of the script fails. Join several checks with `&&`.
    #[track_caller]
    pub(crate) fn sh(&self, script: &str) -> String {
        self.bed.run_on(self.name, script)
    }

    /// Returns whether a shell script succeeds on the host.
    pub(crate) fn succeeds(&self, script: &str) -> bool {
        self.bed.succeeds_on(self.name, script)
    }

    /// Applies the definition named `case` and asserts that it changes the host. Then asserts that another plan and run
    /// change nothing.
    #[track_caller]
    pub(crate) fn apply(&self, case: &str) -> Report {
        let report = self
            .program(case)
            .run_and_parse_report(&["apply", "--detailed-exitcode"], 2);
        self.assert_converged(case);
        report
    }

    /// Copies the cluster program to `/opt/cluster`, and its agent to `/opt/agent`.
    pub(crate) fn install_program(&self) {
        for (path, file) in [
            ("/opt/cluster", &*crate::builds::clusters()),
            ("/opt/agent", crate::builds::agent()),
        ] {
            self.bed
                .write_file(self.name, path, "755", &std::fs::read(file).unwrap());
        }
    }

    /// Asserts that neither `plan` nor `apply` finds anything to change for the definition named `case`.
    #[track_caller]
    pub(crate) fn assert_converged(&self, case: &str) {
        // Read the report instead of using `--detailed-exitcode`. Earlier tests leave orphaned resources on this host,
        // and the exit code would count them as differences.
        let plan = self.program(case).run_and_parse_report(&["plan"], 0);
        assert!(
            plan.planned_resources().is_empty(),
            "a second plan changes {:?}",
            plan.planned_resources()
        );
        let run = self.program(case).run_and_parse_report(&["apply"], 0);
        let changed = [run.changed_resources(self.name), run.refreshed_resources(self.name)].concat();
        assert!(changed.is_empty(), "a second run changes {changed:?}");
    }

    /// Asserts that planning a definition fails with an error that contains `text`.
    #[track_caller]
    pub(crate) fn assert_plan_fails(&self, case: &str, text: &str) -> FinishedRun {
        let ran = self.program(case).run(&["plan"], 4);
        ran.assert_output_contains(text);
        ran
    }

    /// Asserts that applying a definition fails with an error that contains `text`.
    #[track_caller]
    pub(crate) fn assert_apply_fails(&self, case: &str, text: &str) -> FinishedRun {
        let ran = self.program(case).run(&["apply"], 4);
        ran.assert_output_contains(text);
        ran
    }
}
