//! Seeded histories of people and jobs, with real Git, agents and pushes. The model knows only the promises of the manual.

use super::site::{Site, json_events};
use super::{Test, tests};
use std::collections::BTreeSet;
use std::process::Command;

pub(super) const TESTS: &[Test] = tests![
    decisions_outlast_all_other_commands,
    crashing_service_halts_at_the_canary,
    halted_release_stays_visible,
    push_is_named_and_fails_no_pruning,
    renamed_host_shows_its_problem,
];

pub(super) const TESTS_OF_OLD_RELEASE: &[Test] = tests![old_release_breaks_the_promises];

const STAGING: &str = "node-01";
const PRODUCTION: &str = "node-02";
const STEPS: usize = 24;
/// This history tries each promise.
const SEED: u64 = 6;

/// The definition of one commit. Each commit has its own text.
#[derive(Clone, Copy)]
struct Commit {
    password: usize,
    has_leaver: bool,
}

/// The text, the password and the leaver on a host.
type Content = (String, String, bool);

#[derive(Default)]
struct Model {
    /// The decision that stands, and the content that it keeps on the hosts.
    decision: Option<(&'static str, Vec<Content>)>,
    replaced_passwords: BTreeSet<String>,
    has_leaver_left: bool,
    only_reports_drift: bool,
}

struct History<'h, 's> {
    site: &'h mut Site<'s>,
    commits: Vec<Commit>,
    model: Model,
    random: u64,
    log: Vec<String>,
}

fn password(number: usize) -> String {
    format!("rotated-{number}-canary")
}

impl History<'_, '_> {
    fn pick(&mut self, count: usize) -> usize {
        self.random = (self.random.wrapping_mul(6_364_136_223_846_793_005)).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(self.random >> 33).unwrap() % count
    }

    fn git(&self, line: &str) {
        let script = format!("git -c user.name=test -c user.email=test@example.com {line}");
        let mut shell = Command::new("sh");
        let status = shell
            .args(["-c", &script])
            .current_dir(self.site.bed.path("checkout"))
            .status();
        assert!(status.unwrap().success(), "{line}");
    }

    fn check_out(&mut self, index: usize) {
        self.git(&format!("checkout -q c{index}"));
        let commit = self.commits[index];
        self.site.set("TEXT", &index.to_string());
        self.site.set("PASSWORD", &password(commit.password));
        self.site.set("CASE", if commit.has_leaver { "leaver" } else { "left" });
    }

    fn commit(&mut self, commit: Commit) {
        let index = self.commits.len();
        self.git(&format!("commit -q --allow-empty -m {index} && git tag c{index}"));
        self.commits.push(commit);
        self.check_out(index);
    }

    /// Runs a command, which may refuse, and returns whether it has succeeded.
    fn run(&mut self, line: &str) -> bool {
        let run = match line.split_once(' ') {
            Some((command @ ("publish" | "promote" | "rollback"), options)) => {
                self.site.start_rollout(command, options)
            }
            _ => self.site.start(line),
        };
        let is_success = run.wait().status == Some(0);
        self.log.push(format!("{line}: {is_success}"));
        is_success
    }

    fn contents(&self) -> Vec<Content> {
        self.site.await_tick(self.site.nodes);
        let read = |host: &&str| {
            let file = |path| self.site.bed.run_on(host, &format!("cat {path}"));
            (
                file("/etc/text"),
                file("/etc/password"),
                self.site.bed.succeeds_on(host, "id leaver"),
            )
        };
        self.site.nodes.iter().map(read).collect()
    }

    /// Publishes the newest commit as a person who means it, which ends the decision.
    fn release(&mut self) -> Result<(), &'static str> {
        let commit = self.commits[self.commits.len() - 1];
        self.commit(commit);
        self.run("unfreeze");
        if !self.run("publish --prune --undo=halt,stage,rollback") {
            return Err("`--undo` ends a decision");
        }

        self.model.decision = None;
        self.model.has_leaver_left = !commit.has_leaver;
        self.model.replaced_passwords.extend((0..commit.password).map(password));
        Ok(())
    }

    fn decide(&mut self) -> Result<(), &'static str> {
        self.commit(self.commits[self.commits.len() - 1]);
        let (name, commands): (_, &[&str]) = match self.pick(3) {
            0 => ("a halt stands", &["publish --to=node-01", "halt"]),
            1 => ("a rollback stands", &["publish --prune", "rollback --waves=1%"]),
            _ => ("a freeze stands", &["freeze"]),
        };
        if !commands.iter().all(|command| self.run(command)) {
            return Err("a person can decide");
        }
        self.model.decision = Some((name, self.contents()));
        Ok(())
    }

    fn step(&mut self) -> Result<(), &'static str> {
        let (newest, is_decided) = (self.commits.len() - 1, self.model.decision.is_some());
        let mut commit = self.commits[newest];
        match self.pick(10) {
            0 | 1 => {
                // The leaver goes early, so that most pushes could bring the account back.
                commit.password += 1;
                commit.has_leaver = false;
                self.commit(commit);
                self.release()?;
            }
            2 | 3 => {
                let older = self.pick(newest + 1);
                self.check_out(older);
                self.run(&format!("apply --limit={PRODUCTION}"));
                self.check_out(newest);
            }
            4 if self.model.only_reports_drift => _ = self.run(&format!("enroll {PRODUCTION} --every=1s")),
            4 => self.model.only_reports_drift = self.run(&format!("enroll {PRODUCTION} --every=1s --drift=report")),
            _ if !is_decided => self.decide()?,
            _ => {
                self.commit(commit);
                let mut jobs = vec![
                    "promote --continue",
                    "promote *",
                    "publish --prune",
                    "apply --limit=node-02",
                ];
                jobs.rotate_left(self.pick(4));
                self.run("freeze --for=1s");
                std::thread::sleep(std::time::Duration::from_secs(2));
                jobs.into_iter().for_each(|job| _ = self.run(job));
            }
        }
        self.judge()
    }

    fn judge(&self) -> Result<(), &'static str> {
        let (contents, model) = (self.contents(), &self.model);
        let reports_drift = r#"grep '"repairs_drift":false' /var/lib/mesos-iac/pull/enrollment.json"#;
        match &model.decision {
            Some((name, kept)) if *kept != contents => Err(name),
            _ if contents.iter().any(|it| model.replaced_passwords.contains(&it.1)) => Err("no password returns"),
            _ if contents.iter().any(|it| it.2 && model.has_leaver_left) => Err("no leaver returns"),
            _ if model.only_reports_drift && !self.site.bed.succeeds_on(PRODUCTION, reports_drift) => {
                Err("a setting of `enroll` stands")
            }
            _ => Ok(()),
        }
    }
}

/// Returns the broken promise with the commands before it. `PULL_SEED` selects another history.
fn play(site: &mut Site<'_>) -> Result<(), (&'static str, Vec<String>)> {
    let directory = site.bed.path("checkout");
    std::fs::create_dir_all(&directory).unwrap();
    std::fs::write(directory.join("Cargo.toml"), "").unwrap();
    site.set("CARGO_MANIFEST_DIR", directory.to_str().unwrap());
    site.discard();

    let mut history = History {
        site,
        commits: Vec::new(),
        model: Model::default(),
        random: std::env::var("PULL_SEED").map_or(SEED, |seed| seed.parse().unwrap()),
        log: Vec::new(),
    };
    history.git("init -q");
    history.commit(Commit {
        password: 0,
        has_leaver: true,
    });
    let result = history
        .release()
        .and_then(|()| (0..STEPS).try_for_each(|_| history.step()));
    println!("{}", history.log.join("\n"));
    result.map_err(|promise| (promise, history.log))
}

fn decisions_outlast_all_other_commands(site: &mut Site<'_>) {
    assert_eq!(play(site), Ok(()));
}

fn old_release_breaks_the_promises(site: &mut Site<'_>) {
    let (promise, _) = play(site).unwrap_err();
    println!("broken: {promise}");
    assert!(promise.ends_with("stands") || promise.ends_with("returns"), "{promise}");
}

fn crashing_service_halts_at_the_canary(site: &mut Site<'_>) {
    let working = site.state.definition.clone();
    site.set_release(site.nodes, "crash");
    for command in ["publish", "promote --continue --undo=halt"] {
        site.run(command, 4)
            .assert_output_contains("restarted since the release: app.service");
        assert_eq!(site.nodes_with("start"), [STAGING]);
    }

    site.state.definition = working;
    site.raise(site.nodes);
    site.run("publish", 0)
        .assert_output_contains("wave 1 must stay healthy");
    site.assert_released(site.nodes);
}

fn halted_release_stays_visible(site: &mut Site<'_>) {
    site.raise(site.nodes);
    site.publish(&format!("--to={STAGING}"), 0);
    site.start_rollout("promote *", "--gate=false").wait().expect(4);
    site.raise(site.nodes);
    site.publish(&format!("--to={STAGING}"), 0);
    site.run("status --from=store", 4)
        .assert_output_contains("whose rollout was halted");

    site.start_rollout("promote *", "").wait().expect(0);
    site.await_state(site.nodes, "current");
}

fn push_is_named_and_fails_no_pruning(site: &mut Site<'_>) {
    site.set("CASE", "extra");
    site.publish("", 0);
    site.set("CASE", "");
    site.publish("--prune", 0);
    site.set("TEXT", "pushed");
    site.run(&format!("apply --limit={PRODUCTION}"), 0);
    site.await_state(&[PRODUCTION], "pushed");

    site.set("TEXT", "");
    site.publish("", 3);
    site.raise(site.nodes);
    let plan = site.publish("--replace-pushed --plan --format=human", 0);
    plan.assert_output_contains("undoes the push of")
        .assert_output_contains("file[/etc/text]");
    assert!(!plan.stdout.contains("/etc/extra"), "{}", plan.stdout);

    assert_eq!(json_events(&site.publish("", 3), "summary")[0]["pushed"], 1);
    site.publish("--replace-pushed", 0);
    site.await_state(site.nodes, "current");
}

fn renamed_host_shows_its_problem(site: &mut Site<'_>) {
    site.discard();
    let (before, inputs) = (site.state.definition.clone(), site.bed.path("nodes.toml"));
    let addresses = std::fs::read_to_string(&inputs).unwrap();
    let others = format!("[host.{STAGING}]\naddress = '192.0.2.1'\n");
    std::fs::write(&inputs, addresses.replace(STAGING, "node-09") + &others).unwrap();
    site.set_release(&["node-09"], "1");
    let ran = site
        .start(&format!(
            "apply --limit=node-09 --allow-down=2 --renamed-from={STAGING}"
        ))
        .wait();
    std::fs::write(&inputs, addresses).unwrap();
    ran.expect(0);

    site.state.definition = before;
    site.await_state(&[STAGING], "failed");
}
