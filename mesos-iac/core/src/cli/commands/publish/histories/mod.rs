//! Seeded histories of overlapping commands from two checkouts. `ROLLOUT_SEEDS=FIRST..END` selects them.

mod fleet;
mod model;

use crate::kinds::file;
use crate::model::{Cluster, Cx, Declares, host};
use crate::pull::publisher::{Decision, Event, Request, Stage, Summary};
use crate::state::history::{Commit, RunOrigin};
use crate::words::HostName;
use fleet::{FakeFleet, NAMES, create_site, name};
use mesos_iac_macros::Role;
use model::{Content, Model, Verdict, require};
use std::collections::{BTreeMap, BTreeSet};

const STAGING: &[usize] = &[0];
const PRODUCTION: &[usize] = &[1, 2, 3];
const ALL: &[usize] = &[0, 1, 2, 3];
/// The host that has a closed window in some histories.
const DB: usize = 2;
const STEPS: usize = 10;
/// Histories with rare cases, which the short test adds.
const RARE_SEEDS: [u64; 6] = [698, 752, 1148, 1406, 3220, 4096];

#[derive(Role, Clone)]
#[role(name = "versioned-files")]
struct Files(Content);

impl Declares for Files {
    fn declare(&self, cx: &mut Cx<'_>) -> crate::model::Result<()> {
        for (name, version) in &self.0 {
            cx.add(file(format!("/etc/{name}")).content(format!("|{name}={version}|")));
        }
        Ok(())
    }
}

#[derive(Debug, Clone, Default)]
struct Checkout {
    /// One letter for each edit that the checkout contains.
    commit: String,
    files: Content,
}

impl Checkout {
    fn content(&self, host: usize) -> Content {
        let mut files = self.files.clone();
        files.retain(|name, _| host != DB || name != "site");
        files
    }
}

struct History<'r> {
    fleet: FakeFleet<'r>,
    model: Model,
    random: u64,
    has_window: bool,
    has_approvals: bool,
    main: Checkout,
    edits: u8,
    /// The checkout of each published release.
    releases: BTreeMap<u64, Checkout>,
    /// The files whose removal a person has requested.
    leavers: BTreeSet<String>,
    last: Summary,
    log: Vec<String>,
}

fn select(hosts: &[usize]) -> Request {
    let stage = Stage {
        text: hosts.iter().map(|host| NAMES[*host]).collect(),
        names: hosts.iter().copied().map(name).collect(),
    };
    Request {
        stage: Some(stage),
        ..Request::default()
    }
}

fn indices(hosts: &[HostName]) -> impl Iterator<Item = usize> {
    hosts
        .iter()
        .filter_map(|host| NAMES.iter().position(|name| host.as_str().starts_with(name)))
}

impl History<'_> {
    fn pick(&mut self, count: usize) -> usize {
        self.random = self
            .random
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(self.random >> 33).unwrap() % count
    }

    fn edit(&mut self, mut checkout: Checkout) -> Checkout {
        // With approvals, the summary shows only whether any host waits, so each edit changes them all.
        let file = ["app", "motd", "site"][self.pick(if self.has_approvals { 2 } else { 3 })];
        self.edits += 1;
        checkout.commit.push(char::from(b'a' + self.edits));
        checkout.files.insert(file.to_owned(), self.edits.into());
        checkout
    }

    fn cluster(&self, checkout: &Checkout) -> Cluster {
        let role = |host| Files(checkout.content(host));
        let mut cluster = Cluster::new("shop").pool(crate::pools::pool(NAMES[3]).at_most(1).role(role(3)));
        if self.has_window {
            let day = ["Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"]
                [usize::try_from(crate::pull::now() / 86_400 % 7).unwrap()];
            cluster = cluster.change_window(NAMES[DB], &format!("{day} 09:00-10:00 UTC"));
        }
        (0..3)
            .fold(cluster, |cluster, index| {
                cluster.hosts(host(NAMES[index]).role(role(index)))
            })
            .build()
            .unwrap()
    }

    fn run(&mut self, command: &str, checkout: &Checkout, mut request: Request) -> Result<Summary, String> {
        request.rules.roll_call = Some("1s".parse().unwrap());
        request.rules.wave_timeout = request.rules.roll_call;
        request.rules.waves = Some(vec![100]);
        let commit = Some(Commit {
            id: checkout.commit.clone(),
            is_dirty: false,
        });
        self.fleet.origin = RunOrigin {
            commit,
            ..RunOrigin::new(command, "anna".to_owned())
        };
        self.fleet.events.clear();

        let (cluster, mut publisher) = (self.cluster(checkout), self.fleet.publisher(request));
        let result = match command {
            "publish" => publisher.publish(&cluster),
            "promote" => publisher.promote(&cluster),
            _ => publisher.roll_back(&cluster, None),
        };
        let (result, request) = (
            result.map(|()| publisher.summary).map_err(|failure| failure.0),
            publisher.request,
        );
        let shown = result
            .as_ref()
            .map(|it| (it.release, it.has_started, it.complete, &it.halted, it.unapproved));
        let options = (request.stage.map(|stage| stage.text), request.prunes, request.overrides);
        self.log
            .push(format!("{command} {:?} {options:?}: {shown:?}", checkout.files));
        result
    }

    /// Records the plan and the end of a command that has started a rollout.
    fn finish(&mut self, summary: Summary) -> Verdict {
        let files = |lines: &[String]| -> BTreeSet<String> {
            lines
                .iter()
                .filter_map(|line| Some(line.split_once("/etc/")?.1.replace(']', "")))
                .collect()
        };
        let expected = &mut self.model.hosts;
        for event in &self.fleet.events {
            match event {
                Event::Change { hosts, resources } => indices(hosts).for_each(|host| match summary.unapproved {
                    0 => expected[host].planned = files(resources),
                    _ => expected[host].planned.extend(files(resources)),
                }),
                Event::Pruning { hosts, resources } => {
                    indices(hosts).for_each(|host| expected[host].planned_prunes.extend(files(resources)));
                }
                Event::HostsBehind { hosts, reason } => {
                    indices(hosts).for_each(|host| expected[host].catches_up = reason.ends_with("by itself"));
                }
                _ => {}
            }
        }

        self.model.end(summary.complete, summary.halted.is_some());
        self.last = summary;
        self.judge_runs()
    }

    fn start(&mut self, hosts: &[usize], summary: Summary) -> Verdict {
        let waits = |host: usize| host > 0 && summary.unapproved > 0;
        self.model.number = summary.release;
        if self.model.goes_back {
            hosts
                .iter()
                .filter(|host| waits(**host))
                .for_each(|host| self.model.hosts[*host].give_up());
        }
        self.model
            .start(&hosts.iter().copied().filter(|host| !waits(*host)).collect::<Vec<_>>());
        self.finish(summary)
    }

    /// Returns whether the command has started.
    fn publish(
        &mut self,
        checkout: Checkout,
        hosts: &[usize],
        request: Request,
    ) -> Result<bool, (&'static str, String)> {
        let may_undo = !request.undoes.is_empty();
        let lacks_edit = |host: &usize| {
            self.model.hosts[*host]
                .due
                .values()
                .any(|edit| !checkout.commit.bytes().any(|own| u64::from(own - b'a') == *edit))
        };
        let undoes = self.model.is_halted_by_person || hosts.iter().any(lacks_edit);
        let summary = match self.run("publish", &checkout, request) {
            Ok(summary) => summary,
            Err(error) => {
                return require(!may_undo && error.contains("--undo"), "a refusal has a way on", error).map(|()| false);
            }
        };
        require(may_undo || !undoes, "a decision stands", &checkout)?;

        self.model.goes_back = false;
        for (index, host) in self.model.hosts.iter_mut().enumerate() {
            host.offered = checkout.content(index);
        }
        self.releases.insert(summary.release, checkout);
        self.start(hosts, summary).map(|()| true)
    }

    fn promote(&mut self, hosts: &[usize], request: Request) -> Verdict {
        match self.run("promote", &Checkout::default(), request) {
            Ok(summary) if summary.has_started => {
                require(!self.model.is_halted_by_person, "a decision stands", "promote")?;

                // Earlier stages stay selected, so the plan lists their late hosts, which get a wave.
                // A host that the release has not reached must keep its place.
                for event in &self.fleet.events {
                    if let Event::Change { hosts, .. } = event {
                        for host in indices(hosts) {
                            let host = &mut self.model.hosts[host];
                            host.catches_up &= host.offered != host.due;
                        }
                    }
                }
                self.start(hosts, summary)
            }
            _ => Ok(()),
        }
    }

    fn continue_rollout(&mut self, overrides: bool) -> Verdict {
        let mut request = Request {
            overrides,
            ..select(&[])
        };
        if self.model.is_halted_by_person || self.model.has_failed {
            let job = self.run("promote", &Checkout::default(), request.clone());
            require(
                job.as_ref().is_err_and(|error| error.contains("--undo")),
                "a decision stands",
                &job,
            )?;
            request.undoes = vec![Decision::Halt];
        }

        let summary = self.run("promote", &Checkout::default(), request);
        let summary = summary.map_err(|error| ("a rollout can continue", error))?;
        if !summary.has_started {
            return Ok(());
        }
        if self.last.complete {
            self.model.resume_interrupted();
        }
        self.model.hosts.iter_mut().for_each(|host| host.catches_up = false);
        self.finish(summary)
    }

    fn roll_back(&mut self, hosts: &[usize], request: Request) -> Verdict {
        const RULE: &str = "rollback gives each host its previous release";
        let goals = self.model.find_goals(hosts);
        let selected: Vec<usize> = hosts.iter().copied().filter(|host| goals.contains_key(host)).collect();
        let changed: Vec<usize> = selected
            .iter()
            .copied()
            .filter(|host| goals[host] != self.model.hosts[*host].due)
            .collect();
        let summary = match self.run("rollback", &Checkout::default(), request) {
            Ok(summary) => summary,
            Err(error) => return require(changed.is_empty() || error.contains("--undo"), RULE, error),
        };
        let is_idle = summary.changed + summary.unapproved == 0;
        let has_goals = changed
            .iter()
            .all(|host| goals[host] == self.fleet.hosts[*host].content);
        require(!selected.is_empty() && (has_goals || !is_idle), RULE, &goals)?;

        self.model.goes_back = true;
        for (index, host) in self.model.hosts.iter_mut().enumerate() {
            host.offered = goals.get(&index).unwrap_or(&host.due).clone();
        }
        self.start(&selected, summary)
    }

    fn step(&mut self) -> Verdict {
        let (action, overrides, opens_one_wave) = (self.pick(20), self.pick(3) == 0, self.pick(6) == 0);
        let request = |hosts| Request {
            overrides,
            opens_one_wave,
            ..select(hosts)
        };
        self.fleet.fails = self.pick(10) == 0;

        match action {
            0..=6 => {
                self.main = self.edit(self.main.clone());
                let leaver = ["x", "y"]
                    .into_iter()
                    .find(|name| action < 2 && self.main.files.remove(*name).is_some());
                let (hosts, prunes) = (
                    if action == 6 { ALL } else { STAGING },
                    leaver.is_some() && self.pick(4) > 0,
                );
                if self.publish(
                    self.main.clone(),
                    hosts,
                    Request {
                        prunes,
                        ..request(hosts)
                    },
                )? && prunes
                {
                    self.leavers.extend(leaver.map(str::to_owned));
                }
            }
            // A colleague corrects an earlier release. The main branch then merges that commit.
            7 => {
                let base = self.pick(self.releases.len());
                let hotfix = self.edit(self.releases.values().nth(base).unwrap().clone());
                self.main.commit += &hotfix.commit;
                self.publish(hotfix, PRODUCTION, request(PRODUCTION))?;
            }
            8..=11 => {
                if self.has_approvals && self.pick(5) > 0 {
                    self.fleet.approve();
                }
                let hosts = if action == 8 && !self.has_approvals {
                    &[0, 1]
                } else {
                    ALL
                };
                self.promote(hosts, request(hosts))?;
            }
            12 | 13 => self.continue_rollout(overrides)?,
            14 | 15 => {
                let hosts = [STAGING, PRODUCTION, PRODUCTION, ALL][self.pick(4)];
                self.roll_back(hosts, request(hosts))?;
            }
            16 if !self.last.complete || self.last.held > 0 => {
                self.log.push("halt".to_owned());
                self.fleet.halt();
                self.model.is_halted_by_person = true;
            }
            16 if self.has_approvals => self.fleet.approve(),
            _ => {
                let host = 1 + self.pick(3);
                self.fleet.hosts[host].is_off ^= true;
                self.log.push(format!("switch {}", NAMES[host]));
            }
        }
        self.judge_runs()
    }

    fn judge_runs(&mut self) -> Verdict {
        self.fleet.tick();
        for (host, old, new, pruned) in std::mem::take(&mut self.fleet.runs) {
            self.model.judge_run(host, &old, &new, &pruned)?;
        }

        let is_halted = self.model.is_halted_by_person || self.model.has_failed;
        for (index, (host, expected)) in self.fleet.hosts.iter().zip(&self.model.hosts).enumerate() {
            let may_wait = is_halted || host.is_off || self.has_window && index == DB || !expected.catches_up;
            require(
                may_wait || host.content == expected.due,
                "a host catches up",
                (index, expected),
            )?;
        }
        require(
            self.fleet.refusals.is_empty(),
            "a due bundle has its approvals",
            &self.fleet.refusals,
        )
    }

    fn judge_status(&self) -> Verdict {
        for (index, line) in self.fleet.status().into_iter().enumerate() {
            let checkout = |field: &str| self.releases.get(&line[field].as_u64()?);
            let [runs, due] = ["release", "due_release"].map(|field| checkout(field).map(|it| it.content(index)));
            let (actual, expected) = (&self.fleet.hosts[index].content, &self.model.hosts[index]);

            let is_true = runs.as_ref() == Some(actual)
                && checkout("release").is_some_and(|it| line["commit"]["id"] == it.commit)
                && due.map_or_else(|| !expected.is_owed(), |due| due == expected.due)
                && (line["state"] != "current" || *actual == expected.offered);
            require(is_true, "status is true", (index, &line, actual, expected))?;
        }
        Ok(())
    }

    fn publish_to_all(&mut self, prunes: bool) -> Verdict {
        self.main = self.edit(self.main.clone());
        let request = Request {
            prunes,
            overrides: true,
            ..select(ALL)
        };
        self.publish(
            self.main.clone(),
            ALL,
            Request {
                undoes: Decision::ALL.into(),
                ..request.clone()
            },
        )?;
        if self.last.unapproved > 0 {
            self.fleet.approve();
            self.promote(
                ALL,
                Request {
                    prunes: false,
                    ..request
                },
            )?;
        }
        Ok(())
    }

    fn play(&mut self) -> Verdict {
        self.fleet.tick();
        self.publish_to_all(false)?;
        for _ in 0..STEPS {
            self.step()?;
            self.judge_status()?;
        }

        self.log.push("all hosts return".to_owned());
        self.fleet.fails = false;
        self.fleet.hosts.iter_mut().for_each(|host| host.is_off = false);
        self.judge_runs()?;
        // The stage may halt once, for a failure that no command has seen yet. What it has interrupted comes last.
        for _ in 0..2 {
            if !self.last.complete {
                self.continue_rollout(true)?;
            }
        }
        self.continue_rollout(true)?;
        for (host, expected) in self.fleet.hosts.iter().zip(&self.model.hosts) {
            require(
                !expected.is_owed() || host.content == expected.due,
                "nothing that is due is lost",
                expected,
            )?;
        }

        let has_leaver = |this: &Self| {
            this.fleet.hosts.iter().any(|host| {
                host.orphans
                    .iter()
                    .chain(host.content.keys())
                    .any(|file| this.leavers.contains(file))
            })
        };
        if has_leaver(self) {
            self.publish_to_all(false)?;
        }
        require(!has_leaver(self), "a requested pruning stays", &self.leavers)
    }
}

fn play(seed: u64) -> Verdict {
    let (directory, has_approvals) = (tempfile::tempdir().unwrap(), seed % 4 == 3);
    let reader = create_site(directory.path(), has_approvals);
    let files = ["app", "motd", "site", "x", "y"]
        .map(|name| (name.to_owned(), 0))
        .into();
    let mut history = History {
        fleet: FakeFleet::new(&reader),
        model: Model::default(),
        random: seed,
        has_window: seed % 3 == 2,
        has_approvals,
        main: Checkout {
            commit: "a".to_owned(),
            files,
        },
        edits: 0,
        releases: BTreeMap::new(),
        leavers: BTreeSet::new(),
        last: Summary::default(),
        log: Vec::new(),
    };
    history
        .play()
        .map_err(|(rule, evidence)| (rule, format!("seed {seed}:\n{}\n{evidence}", history.log.join("\n"))))
}

#[test]
fn overlapping_commands_keep_their_promises() {
    let range = std::env::var("ROLLOUT_SEEDS").ok();
    let (first, end) = range.as_deref().unwrap_or("0..24").split_once("..").unwrap();
    let rare = RARE_SEEDS.into_iter().filter(|_| range.is_none());
    let seeds = (first.parse().unwrap()..end.parse().unwrap()).chain(rare);
    let count = std::thread::available_parallelism().unwrap().get();

    let mut failures = BTreeMap::<_, Vec<String>>::new();
    std::thread::scope(|scope| {
        let shares = (0..count).map(|thread| seeds.clone().skip(thread).step_by(count));
        let threads: Vec<_> = shares
            .map(|seeds| scope.spawn(|| seeds.filter_map(|seed| play(seed).err()).collect::<Vec<_>>()))
            .collect();
        for (rule, story) in threads.into_iter().flat_map(|thread| thread.join().unwrap()) {
            failures.entry(rule).or_default().push(story);
        }
    });

    let shortest = failures.into_iter().map(|(rule, mut stories)| {
        stories.sort_by_key(String::len);
        format!(
            "\nbroken {} times: {rule}\n{}",
            stories.len(),
            stories[..stories.len().min(3)].join("\n")
        )
    });
    let report = shortest.collect::<Vec<_>>().join("\n");
    assert!(report.is_empty(), "{report}");
}
