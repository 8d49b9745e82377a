//! Plays the steps of one history, and decides which checks apply after each.

use super::checks::{Fault, Run, Verdict, forbid, has_no_secret, stopped_services};
use super::definition::{DRAIN_FILE, DeclaredResource, Definition, HOSTS, TRIPWIRE};
use super::history::{History, Step};
use super::project::{Output, Project};
use super::reports::{self, Forecast, Records, Results};
use super::{Tally, Target};
use std::collections::BTreeSet;
use std::fs;

const STORE_FILES: &str = "for d in srv/slot? srv/slot?/data; do [ ! -d $d ] || echo data >$d/upload; done";

const STORE_TABLES: &str = "for name in slot0 slot1; do
    runuser -u postgres -- psql -d $name -c 'CREATE TABLE orders ()'; mysql $name -e 'CREATE TABLE orders (id INT)'
done; true";

struct Player<'p> {
    project: Project<'p>,
    tally: &'p mut Tally,
    definition: Definition,
    declared: Vec<DeclaredResource>,
    /// The definition of the latest run.
    applied: Option<Definition>,
    /// The definition and the secrets of the latest release in the store.
    published: Option<(Definition, [u8; 2])>,
    /// The sum of all diffs since the hosts last matched a definition, and of their errors.
    forecasts: [Forecast; 2],
    rejections: String,
    /// True if something happened since then that `diff` cannot know: drift, or a new value of a secret.
    is_disturbed: bool,
    /// True if the latest run was complete and succeeded.
    is_converged: bool,
    /// The resources that refreshed the app when they were last applied.
    watched: BTreeSet<String>,
    records: [Records; 2],
}

/// Plays a history on new hosts. Drops the steps after a fault.
pub(super) fn play(target: &dyn Target, history: &mut History, tally: &mut Tally) -> Verdict {
    let mut player = Player {
        project: Project::create(target),
        tally,
        definition: Definition {
            is_for_sandboxes: !target.has_real_hosts(),
            update: history.update,
            ..Definition::default()
        },
        declared: Vec::new(),
        applied: None,
        published: None,
        forecasts: Default::default(),
        rejections: String::new(),
        is_disturbed: true,
        is_converged: false,
        watched: BTreeSet::new(),
        records: Default::default(),
    };
    player.count("histories");
    player.edit(|_| {});
    player.change("apply", &[Some(0)])?;
    if history.steps.contains(&Step::Publish) {
        player.run("store init ../share/store --host-address=/mnt/store", &[Some(0)])?;
        player.run("enroll --every=1s --drift=report --drift-every=1h", &[Some(0)])?;
    }
    for index in 0..history.steps.len() {
        player
            .step(&history.steps[index])
            .inspect_err(|_| history.steps.truncate(index + 1))?;
    }
    let journal = if target.has_real_hosts() {
        "journalctl -o export SYSLOG_IDENTIFIER=mesos-iac + _SYSTEMD_UNIT=mesos-iac-pull.service"
    } else {
        ""
    };
    HOSTS.iter().try_for_each(|host| {
        has_no_secret(
            "records",
            &target.sh(host, &format!("{journal}\ngrep -rah '' \"$STATE/history\"")),
        )
    })
}

const CRASH_SLOWLY: &str = r"mkdir /run/systemd/system/app.service.d
    printf '[Service]\nRestart=always\nRuntimeMaxSec=8\n' >/run/systemd/system/app.service.d/crash.conf
    systemctl daemon-reload; systemctl restart app
    timeout 60 sh -c 'until [ $(systemctl show -P NRestarts app) -ge 2 ]; do sleep 0.2; done'";

/// Exit codes of a command that reaches its hosts.
const ENDED: &[Option<i32>] = &[Some(0), Some(4)];

impl Player<'_> {
    fn count(&mut self, name: &str) {
        *self.tally.entry(name.to_owned()).or_default() += 1;
    }

    fn step(&mut self, step: &Step) -> Verdict {
        let (target, host) = (self.project.target, HOSTS[0]);
        self.is_disturbed |= matches!(
            step,
            Step::Rotate(_) | Step::Drift(_) | Step::StoreData | Step::StopApp | Step::SlowCrashes
        );
        match step {
            Step::Put(_) | Step::Remove(_) | Step::MoveFirst(_) | Step::Release(_) | Step::Settings(_) => {
                self.edit(|it| step.edit(it));
            }
            Step::Rotate(slot) => self.project.rotations[usize::from(*slot)] += 1,
            Step::Drift(slot) => drop(target.sh(host, &format!("printf '\\n# by hand\\n' >>srv/slot{slot}/app.conf"))),
            Step::StoreData => {
                target.sh(host, STORE_FILES);
                if target.has_real_hosts() {
                    target.sh(host, STORE_TABLES);
                }
            }
            Step::StopApp => target.stop_app(host),
            Step::SlowCrashes if target.has_real_hosts() => self.check_slow_crashes()?,
            Step::SlowCrashes => {}
            Step::Read(line) => drop(self.run(line, ENDED)?),
            Step::Status => self.check_status()?,
            Step::Apply(options) => {
                self.change(&format!("apply {options}"), ENDED)?;
                self.check_status()?;
            }
            Step::KilledApply => {
                target.sh(host, &format!("rm .{TRIPWIRE}"));
                // The kill ends all sandboxes, so no other one may be working.
                self.change("apply --parallel=1", &[None, Some(4), Some(5)])?;
                target.sh(host, &format!(": >.{TRIPWIRE}"));
                self.check_status()?;
            }
            Step::Publish => {
                // `publish` refuses a value that a host can only read after a run.
                if self
                    .definition
                    .items
                    .iter()
                    .any(|item| item.generator == "remote-value")
                {
                    self.change(&format!("apply --limit={}", HOSTS[1]), ENDED)?;
                }
                self.change("publish --replace-pushed --roll-call=1m --wave-timeout=5m", ENDED)?;
                self.published = Some((self.definition.clone(), self.project.rotations));
                self.run("history --from=store", &[Some(0)])?;
                self.check_status()?;
            }
        }
        Ok(())
    }

    /// Edits the definition, unless the result is invalid, for example because two items claim one file.
    fn edit(&mut self, change: impl FnOnce(&mut Definition)) {
        let mut edited = self.definition.clone();
        change(&mut edited);
        self.project.define(&edited);
        if edited.items == self.definition.items && !self.declared.is_empty() {
            self.definition = edited;
        } else if let Ok(declared) = self.project.ask("declared") {
            self.count("valid edits");
            (self.definition, self.declared) = (edited, declared);
        } else {
            self.count("invalid edits");
            self.project.define(&self.definition);
        }
    }

    /// Runs a command, and searches its output and the file `saved` for secrets.
    fn run(&mut self, line: &str, statuses: &[Option<i32>]) -> Result<Output, Fault> {
        let output = self.project.run(line);
        let path = self.project.directory.join("saved");
        let saved = fs::read_to_string(&path).unwrap_or_default();
        fs::remove_file(path).ok();
        self.count("check 2");
        [&output.stdout, &output.stderr, &saved]
            .into_iter()
            .try_for_each(|text| has_no_secret(line, text))?;
        let surprise = (!statuses.contains(&output.status)).then_some((output.status, &output.stderr, &output.stdout));
        forbid("commands end with an expected exit code", line, surprise)?;
        Ok(output)
    }

    /// Adds the diff since the latest run to the forecasts.
    fn diff(&mut self) -> Verdict {
        if self.applied.as_ref() == Some(&self.definition) {
            return Ok(());
        }
        if self.applied.replace(self.definition.clone()).is_some() {
            let output = self.run(
                "diff --against-file=applied.json --format=json --fail-on=restart,removal",
                ENDED,
            )?;
            let report = reports::lines(&output).remove(0);
            for (host, forecast) in HOSTS.iter().zip(&mut self.forecasts) {
                report["hosts"]
                    .get(host)
                    .into_iter()
                    .for_each(|plan| forecast.add(plan));
            }
            self.rejections += &output.stderr;
        }
        let saved = self.run("diff --save=-", &[Some(0)])?;
        fs::write(self.project.directory.join("applied.json"), saved.stdout).unwrap();
        Ok(())
    }

    /// Runs `apply` or `publish`, and checks its effects.
    fn change(&mut self, line: &str, statuses: &[Option<i32>]) -> Verdict {
        let (target, declared) = (self.project.target, self.declared.clone());
        self.diff()?;
        let states = HOSTS.map(|host| target.inspect(host));
        let output = self.run(&format!("{line} --format=json"), statuses)?;
        let (has_succeeded, is_push, prunes) = (
            output.status == Some(0),
            line.starts_with("apply"),
            line.contains("--prune"),
        );
        self.count(&format!(
            "{} {}",
            if is_push { "apply" } else { "publish" },
            if has_succeeded { "succeeded" } else { "failed" }
        ));
        // A release leaves a host alone if its bundle is unchanged, even if the host has drifted.
        let is_complete = !line.contains("--only") && !line.contains("--limit") && (is_push || !self.is_disturbed);
        let (lines, history) = (reports::lines(&output), self.read_history()?);
        for (index, (before, records)) in states.into_iter().zip(history).enumerate() {
            let host = HOSTS[index];
            let declared = declared.iter().filter(|it| it.host == host).collect();
            let run = Run {
                host,
                before,
                after: target.inspect(host),
                declared,
                results: Results::of(&lines, host),
            };
            if has_succeeded {
                self.count("check 1 of a run");
                run.services_run(is_complete)?;
            }
            if prunes {
                self.count("check 4");
                run.kept_objects_work(has_succeeded)?;
                if has_succeeded && self.is_converged {
                    run.app_forgot(&self.watched)?;
                }
            }
            if !self.is_disturbed {
                self.count("check 3 of diff");
                run.was_forecast(&self.forecasts[index])?;
                if has_succeeded && self.is_converged {
                    run.was_rejected(&self.rejections, &self.forecasts[index])?;
                }
            }
            self.count("check 3 of history");
            run.was_recorded(&self.records[index], &records)?;
            self.records[index] = records;
            if has_succeeded && is_complete {
                self.forecasts[index].changes.clear();
                // The removal of an orphan and its refreshes may follow in any later run.
                if is_push && run.results.orphans.is_empty() {
                    self.forecasts[index] = Forecast::default();
                }
            }
        }
        self.is_converged = has_succeeded && is_complete;
        self.is_disturbed &= !self.is_converged;
        // A killed sandbox loses the changes of its model.
        self.is_disturbed |= output.status.is_none();
        if self.forecasts.iter().all(|it| it.all().next().is_none()) {
            self.rejections.clear();
        }
        for resource in declared {
            self.watched.remove(&resource.id);
            self.watched
                .extend((resource.is_watched && self.is_converged).then_some(resource.id));
        }
        if prunes && has_succeeded {
            let plan = self.run("plan --format=json", ENDED)?;
            for host in HOSTS {
                let (plan, omitted) = (Forecast::of_plan(&plan, host), Results::of(&lines, host).omitted);
                forbid(
                    "4: the host matches its definition after pruning",
                    host,
                    plan.differences.difference(&omitted),
                )?;
            }
        }
        Ok(())
    }

    fn check_slow_crashes(&mut self) -> Verdict {
        let (target, host) = (self.project.target, HOSTS[0]);
        target.sh(host, CRASH_SLOWLY);
        self.run("status --metrics=metrics", ENDED)?;
        target.sh(
            host,
            "rm -r /run/systemd/system/app.service.d; systemctl daemon-reload; systemctl stop app",
        );

        let metrics = fs::read_to_string(self.project.directory.join("metrics")).unwrap();
        let claim = metrics.find(&format!("host=\"{host}\",state=\"up_to_date\"}} 1"));
        forbid("1: a host whose app keeps failing is not up to date", host, claim)
    }

    fn read_history(&mut self) -> Result<[Records; 2], Fault> {
        let output = self.run("history --format=json --last=1000", &[Some(0)])?;
        let history = serde_json::from_str(&output.stdout).unwrap();
        Ok(HOSTS.map(|host| reports::records(&history, host)))
    }

    /// Checks each host that `status` calls up to date, over SSH or in the store.
    fn check_status(&mut self) -> Verdict {
        let target = self.project.target;
        self.run("status -v --metrics=metrics", ENDED)?;
        let metrics = fs::read_to_string(self.project.directory.join("metrics")).unwrap();
        let mut good: BTreeSet<_> = HOSTS
            .into_iter()
            .filter(|host| metrics.contains(&format!("host=\"{host}\",state=\"up_to_date\"}} 1")))
            .collect();
        // The store knows a host as of its last check for drift, and only compares it with the release.
        if self.published == Some((self.definition.clone(), self.project.rotations)) {
            for host in HOSTS {
                has_no_secret(
                    "the agent",
                    &target.sh(host, "mesos-iac-agent pull 2>&1; mesos-iac-agent status 2>&1 || true"),
                )?;
            }
            self.records = self.read_history()?;
            let lines = reports::lines(&self.run("status --from=store --format=json", ENDED)?);
            good.extend(
                HOSTS
                    .iter()
                    .filter(|host| lines.iter().any(|it| it["host"] == **host && it["state"] == "current")),
            );
        }
        if good.is_empty() {
            return Ok(());
        }
        let plan = self.run("plan --format=json", ENDED)?;
        for host in good {
            self.count("check 1 of status");
            let plan = Forecast::of_plan(&plan, host);
            forbid(
                "1: an up-to-date host has an empty plan",
                host,
                plan.changes.union(&plan.refreshes),
            )?;
            let declared: Vec<_> = self.declared.iter().filter(|it| it.host == host).collect();
            forbid(
                "1: an up-to-date host runs its services",
                host,
                stopped_services(&declared, &target.inspect(host)),
            )?;
            let turns = target.sh(host, r#"grep -s '"updating":\["' "$STATE/turns.json" || true"#);
            let drain =
                (host == HOSTS[0]).then(|| target.sh(HOSTS[1], &format!("grep -s drained .{DRAIN_FILE} || true")));
            forbid(
                "1: an up-to-date host has no open turn",
                host,
                turns.lines().chain(drain.unwrap_or_default().lines()),
            )?;
        }
        Ok(())
    }
}
