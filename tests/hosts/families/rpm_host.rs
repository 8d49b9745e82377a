//! Helpers that plan and apply resources on rpm hosts. The resources are given as a string, such as
//! `httpd-like=2.4.62`. `tests/clusters/families/rpm.rs` parses that string.

use crate::comparison::{Comparison, Totals, plan_of};
use crate::host::Host;
use crate::program::{Program, Report};
use std::collections::BTreeSet;

impl<'b> Host<'b> {
    pub(crate) fn program_with_resources(&self, resources: &str) -> Program<'b> {
        let program = self.program("listed").with_env_var("TESTBED_RESOURCES", resources);
        match resources.contains("repository") {
            true => program.with_env_var("TESTBED_KEY", &self.sh("cat /srv/declared-key")),
            false => program,
        }
    }

    /// Plans and applies resources. Verifies that the run does what the plan shows, and that the next plan is empty.
    #[track_caller]
    pub(crate) fn compare_plan_with_apply(&self, resources: &str, seed: u32, totals: &mut Totals) -> Report {
        let program = self.program_with_resources(resources);
        let report = |command| {
            program
                .start(&[command, "--format", "json"])
                .wait()
                .expect_one_of(&[0, 4])
                .parse_report()
        };
        let before = self.installed_packages();
        let comparison = Comparison {
            seed,
            host: self.name,
            planned: report("plan"),
            applied: report("apply"),
            again: report("plan"),
        };
        comparison.assert_run_matches_plan(totals);
        let plan = plan_of(&comparison.planned, self.name);
        let is_unknown_package = |resource: &serde_json::Value| {
            resource["id"]["kind"] == "core.package" && resource["planned"].get("Unknown").is_some()
        };
        if !plan["resources"].as_array().unwrap().iter().any(is_unknown_package) {
            let actual: BTreeSet<String> = self.installed_packages().difference(&before).cloned().collect();
            let planned: BTreeSet<String> = planned_versions(plan).difference(&before).cloned().collect();
            assert_eq!(actual, planned, "{resources}");
        }
        comparison.applied
    }

    /// Like [`Self::compare_plan_with_apply`], but also asserts that no resource fails.
    #[track_caller]
    pub(crate) fn converge(&self, resources: &str) -> Report {
        let report = self.compare_plan_with_apply(resources, 0, &mut Totals::default());
        let finished = report.events(self.name, "ResourceFinished");
        let failures: Vec<_> = finished.filter_map(|event| event["outcome"].get("Failed")).collect();
        assert!(failures.is_empty(), "{resources}: {failures:?}");
        report
    }

    /// Verifies that both `plan` and `apply` fail, and that the output of each contains all `texts`.
    #[track_caller]
    pub(crate) fn assert_rejected(&self, resources: &str, texts: &[&str]) {
        self.assert_command_fails("plan", resources, texts);
        self.assert_command_fails("apply", resources, texts);
    }

    /// Verifies that a command fails, that its output contains all `texts`, and that it changes no package.
    #[track_caller]
    pub(crate) fn assert_command_fails(&self, command: &str, resources: &str, texts: &[&str]) {
        let before = self.installed_packages();
        let ran = self.program_with_resources(resources).run(&[command], 4);
        for text in texts {
            ran.assert_output_contains(text);
        }
        assert_eq!(self.installed_packages(), before);
    }

    /// Removes all test packages with their files. Then uses plain `rpm` to install the files in `/srv/rpm` whose names
    /// start with one of the words in `files`.
    pub(crate) fn reset_packages_to(&self, files: &str) {
        self.sh(&format!(
            "systemctl disable --now httpd-like 2>/dev/null; systemctl reset-failed
             rpm -qa --nodigest --nosignature | grep -E -- '-like|-name-|^bad-|^user-of|^victim' | xargs -r rpm -e --nodeps --noscripts
             rm -rf /etc/httpd-like /etc/sysconfig/httpd-like* /run/scriptlets
             for file in {files}; do ls /srv/rpm/$file*; done | xargs -r rpm -i && systemctl daemon-reload"
        ));
    }

    /// Returns the installed versions of a package, separated by spaces and without their rpm release numbers.
    pub(crate) fn installed_versions(&self, name: &str) -> String {
        self.sh(&format!(
            "if rpm -q --quiet {name}; then rpm -q --qf '%{{VERSION}} ' {name}; fi"
        ))
        .trim()
        .to_owned()
    }

    pub(crate) fn uses_zypper(&self) -> bool {
        self.succeeds("command -v zypper")
    }

    fn installed_packages(&self) -> BTreeSet<String> {
        let listing = self.sh("rpm -qa --nodigest --nosignature --qf '%{NAME} %{EVR}\\n'");
        listing
            .lines()
            .filter(|line| !line.starts_with("gpg-pubkey"))
            .map(str::to_owned)
            .collect()
    }
}

/// Returns `NAME VERSION` for each package that a plan installs, including dependencies.
fn planned_versions(plan: &serde_json::Value) -> BTreeSet<String> {
    let list = |value: &serde_json::Value| value.as_array().cloned().unwrap_or_default();
    let dependencies = list(&plan["transactions"])
        .into_iter()
        .flat_map(|transaction| list(&transaction["along"]));
    let dependencies =
        dependencies.filter_map(|change| Some(format!("{} {}", change["name"].as_str()?, change["to"].as_str()?)));
    let declared = list(&plan["resources"]).into_iter().filter_map(|resource| {
        let change = &resource["planned"]["WouldChange"]["changes"][0];
        let version = change["to"]["Value"]
            .as_str()
            .filter(|to| change["property"] == "version" && !to.contains(' '))?;
        Some(format!(
            "{} {version}",
            resource["id"]["key"].as_str()?.trim_end_matches(".noarch")
        ))
    });
    dependencies.chain(declared).collect()
}
