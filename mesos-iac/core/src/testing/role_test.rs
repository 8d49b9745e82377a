//! The test of one role, over operating systems and cases.

use super::assertions::{compare_snapshot, compile_and_lint, or_fail, print_note};
use super::coverage::describe_gaps;
use super::idempotence::{MIN_COMPARED_HOSTS, UNSTABLE_HINT, apply_twice, compare_builds};
use super::{AssertionPlace, FakeCluster, TestedHosts};
use crate::compile::Compiled;
use crate::describe::{SnapshotHost, format_hosts};
use crate::lint::{self, UNREAD_ATTRIBUTE, UNUSED_ALLOWANCE};
use crate::model::{
    Arch, Cluster, ClusterBuilder, FakeFacts, Host, Os, Problem, Result, Role, RoleInstance, host, short_role_name,
};
use crate::system::FakeSystem;
use crate::words::{HostName, HostPattern, Location, fold_names, visible};
use std::num::NonZeroUsize;

/// The variable that selects the hosts which also run in a lab.
const LAB_VARIABLE: &str = "MESOS_IAC_TEST_LAB";

/// The name of the cluster and of the host. All cases share it, so that their files differ only by the case.
const NAME: &str = "test";

type Change<'t, T> = Box<dyn Fn(T) -> T + 't>;

/// The test of a role, which [`test_role!`](crate::test_role) starts.
///
/// Each case on each system is a cluster of its own. It has the host `test` at 192.0.2.1, with 2 processors, 4,096 MiB
/// of memory and other fixed facts; see [`Host::fake_fact`].
#[must_use = "a test has no effect until `.run()` is called"]
#[non_exhaustive]
pub struct RoleTest<'t> {
    role: Box<dyn Fn() -> RoleInstance + 't>,
    name: String,
    place: AssertionPlace,
    systems: Vec<Os>,
    cases: Vec<Case<'t>>,
    changes: Vec<Change<'t, ClusterBuilder>>,
    preparations: Vec<Change<'t, FakeSystem>>,
    /// Number of hosts that have the role.
    hosts: u8,
    /// The later definitions, each with its name.
    steps: Vec<(String, Change<'t, ClusterBuilder>)>,
    verifications: Vec<Verification>,
    denies_warnings: bool,
}

/// A command for a lab.
struct Verification {
    /// The cases and systems that run the command.
    pattern: HostPattern,
    command: Vec<String>,
    /// Number of steps that come before it.
    step: usize,
}

struct Case<'t> {
    /// `None` for the role with its defaults.
    name: Option<String>,
    change: Change<'t, Host>,
    /// A part of the message with which the definition must be rejected.
    error: Option<String>,
}

/// A case on one system.
struct Variant<'v> {
    name: HostName,
    os: &'v Os,
    case: &'v Case<'v>,
}

impl std::fmt::Debug for RoleTest<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RoleTest")
            .field("name", &self.name)
            .finish_non_exhaustive()
    }
}

impl<'t> RoleTest<'t> {
    /// Starts a test. `marker` is the path of an item in the calling function.
    #[doc(hidden)]
    #[track_caller]
    pub fn new<R: Role>(role: impl Fn() -> R + 't, marker: &str, place: AssertionPlace) -> Self {
        let at = Location::caller();
        let function = marker.rsplit("::").skip(1).find(|part| !part.starts_with('{'));

        Self {
            role: Box::new(move || RoleInstance::assigned_at(role(), at.clone())),
            name: function.unwrap_or(NAME).to_owned(),
            place,
            systems: Vec::new(),
            cases: vec![Case {
                name: None,
                change: Box::new(|host| host),
                error: None,
            }],
            changes: Vec::new(),
            preparations: Vec::new(),
            hosts: 1,
            steps: Vec::new(),
            verifications: Vec::new(),
            denies_warnings: false,
        }
    }

    /// Adds operating systems. The default is Debian 12.
    pub fn on(mut self, systems: impl IntoIterator<Item = Os>) -> Self {
        self.systems.extend(systems);
        self
    }

    /// Adds a case, which changes the host. If it assigns the tested role with other fields, that replaces the role.
    pub fn case(mut self, name: impl Into<String>, change: impl Fn(Host) -> Host + 't) -> Self {
        self.cases.push(Case {
            name: Some(name.into()),
            change: Box::new(change),
            error: None,
        });
        self
    }

    /// Adds a case that `check` must reject, with an error that contains `message`.
    pub fn rejects(mut self, message: impl Into<String>, change: impl Fn(Host) -> Host + 't) -> Self {
        self.cases.push(Case {
            name: None,
            change: Box::new(change),
            error: Some(message.into()),
        });
        self
    }

    /// Changes the cluster of each case: sets required attributes, allows lints, or adds the hosts that the role looks
    /// up. Such hosts are applied too, but are not in the snapshot.
    pub fn cluster(mut self, change: impl Fn(ClusterBuilder) -> ClusterBuilder + 't) -> Self {
        self.changes.push(Box::new(change));
        self
    }

    /// Gives the role to several hosts: `test-1` at 192.0.2.1, `test-2` at 192.0.2.2, and so on. A case changes all of
    /// them, and the snapshot shows the first.
    ///
    /// # Panics
    /// Panics unless `count` is between 1 and 100.
    #[track_caller]
    pub const fn hosts(mut self, count: u8) -> Self {
        assert!(matches!(count, 1..=100), "invalid number of hosts: expected 1-100");
        self.hosts = count;
        self
    }

    /// Adds a step: changes the cluster further, and applies it twice to the same hosts. The snapshot lists the changes
    /// of the step in their order.
    pub fn then(mut self, name: impl Into<String>, change: impl Fn(ClusterBuilder) -> ClusterBuilder + 't) -> Self {
        self.steps.push((name.into(), Box::new(change)));
        self
    }

    /// Gives each fake host files, accounts or the results of commands. A lab ignores this.
    pub fn prepare(mut self, change: impl Fn(FakeSystem) -> FakeSystem + 't) -> Self {
        self.preparations.push(Box::new(change));
        self
    }

    /// Adds a command that must succeed in a lab after the steps so far. It runs on each host with the role, in the
    /// cases that match a pattern such as `*` or `*-tls`. Fake hosts ignore it.
    ///
    /// # Panics
    /// Panics if the pattern is invalid.
    #[track_caller]
    pub fn verify(mut self, hosts: &str, command: impl IntoIterator<Item: Into<String>>) -> Self {
        let command: Vec<String> = command.into_iter().map(Into::into).collect();
        assert!(!command.is_empty(), "missing command of `verify`");

        self.verifications.push(Verification {
            pattern: or_fail(hosts.parse(), "invalid pattern"),
            command,
            step: self.steps.len(),
        });
        self
    }

    /// Fails for the warnings of lints too. Otherwise, the test only prints them.
    pub const fn deny_warnings(mut self) -> Self {
        self.denies_warnings = true;
        self
    }

    /// Sets the name of the snapshot. The default is that of the calling function.
    pub fn named(mut self, name: impl Into<String>) -> Self {
        self.name = name.into();
        self
    }

    /// Builds each case several times, runs the lints, applies it twice to a fake host, and compares one snapshot.
    ///
    /// The cases that the variable `MESOS_IAC_TEST_LAB` selects, such as `*` or `debian-*`, are then applied twice to
    /// new lab hosts.
    ///
    /// # Panics
    /// Panics if one of these steps fails.
    #[track_caller]
    pub fn run(mut self) -> TestedHosts {
        if self.systems.is_empty() {
            self.systems.push(Os::debian("12"));
        }
        let role = (self.role)().name();
        or_fail(
            self.execute(role),
            &format!("the test of role {} has failed", short_role_name(role)),
        )
    }

    fn execute(&self, role: &str) -> Result<TestedHosts, String> {
        let (variants, invalid): (Vec<_>, Vec<_>) =
            self.variants()?.into_iter().partition(|it| it.case.error.is_none());
        self.check_names(&variants)?;

        let clusters = self.compile_all(&variants)?;
        self.run_lints(&variants, &clusters)?;
        invalid.iter().try_for_each(|variant| self.expect_error(variant))?;
        let text = format_snapshot(role, &variants, &clusters)?;
        self.compare_builds(role, &variants, &clusters, &text)?;

        let mut text = text + &describe_gaps(role, &clusters);
        for (variant, (cluster, compiled)) in variants.iter().zip(&clusters) {
            let fake = FakeCluster::of(cluster, compiled.clone(), NonZeroUsize::MIN);
            text += &self
                .apply_in_memory(variant, fake)
                .map_err(|causes| variant.blame(causes))?;
        }

        compare_snapshot(&self.name, &text, &self.place);
        self.run_in_lab(&variants)?;
        Ok(TestedHosts {
            hosts: variants
                .into_iter()
                .zip(0..)
                .map(|(variant, index)| (variant.name, index, 0))
                .collect(),
            clusters,
            snapshot: Some(text),
        })
    }

    /// Applies a case and its steps. Returns the part of the snapshot that describes the steps.
    fn apply_in_memory(&self, variant: &Variant<'_>, mut fake: FakeCluster) -> Result<String, String> {
        let hint =
            "if the host needs files, accounts or results of commands, add `.prepare(|system| system.with_user(…))`";
        let prepare = |system| self.preparations.iter().fold(system, |system, change| change(system));
        apply_twice(fake.prepare("*", prepare)).map_err(|causes| format!("{causes}\n{hint}"))?;

        let mut text = String::new();
        for (step, (name, _)) in self.steps.iter().enumerate() {
            let mut apply = || {
                let cluster = self
                    .build(variant, NAME, &Arch::x86_64(), step + 1)
                    .map_err(|error| error.to_string())?;
                let new_hosts = fake.find_new_hosts(&cluster);
                fake.replace_definition(&cluster, compile_and_lint(&cluster)?);
                for host in new_hosts {
                    fake.prepare(host.as_str(), prepare);
                }
                apply_twice(&mut fake)
            };

            let changes = apply().map_err(|causes| format!("in the step {name:?}:\n{causes}"))?;
            text.extend(["\nthen ", &visible(name), " on ", variant.name.as_str(), "\n"]);
            changes
                .iter()
                .for_each(|change| text.extend(["    ", &visible(change), "\n"]));
        }
        Ok(text)
    }

    fn variants(&self) -> Result<Vec<Variant<'_>>, String> {
        let pairs = self
            .systems
            .iter()
            .flat_map(|os| self.cases.iter().map(move |case| (os, case)));
        let variants = pairs.map(|(os, case)| {
            let parts = [Some(os.id.as_str()), os.version.as_deref(), case.name.as_deref()];
            let name = HostName::new(&parts.into_iter().flatten().collect::<Vec<_>>().join("-"));
            let name = name.map_err(|error| format!("{error}; the name of a case becomes a part of a host name"))?;
            Ok(Variant { name, os, case })
        });
        variants.collect()
    }

    fn check_names(&self, variants: &[Variant<'_>]) -> Result<(), String> {
        let names: Vec<&HostName> = variants.iter().map(|variant| &variant.name).collect();
        if let Some((_, name)) = names
            .iter()
            .enumerate()
            .find(|(index, name)| names[..*index].contains(name))
        {
            return Err(format!("duplicate host {name}: name each system and each case once"));
        }

        match self
            .verifications
            .iter()
            .find(|one| !names.iter().any(|name| one.pattern.matches(name)))
        {
            Some(Verification { pattern, .. }) => Err(format!(
                "`{pattern}` of `verify` matches no host: choose from {}",
                fold_names(names)
            )),
            None => Ok(()),
        }
    }

    /// Builds the cluster of a case after a number of steps.
    fn build(&self, variant: &Variant<'_>, cluster: &str, arch: &Arch, steps: usize) -> Result<Cluster> {
        let mut cluster = Cluster::new(cluster);
        for number in 1..=self.hosts {
            let name = if self.hosts == 1 {
                NAME.to_owned()
            } else {
                format!("{NAME}-{number}")
            };
            let declared = host(&name)
                .addr(format!("192.0.2.{number}"))
                .os(variant.os.clone())
                .arch(arch.clone());
            cluster = cluster.hosts(declared).hosts_matching(name.as_str(), |host| {
                let (mut host, role) = ((variant.case.change)(host), (self.role)());
                if host.roles.iter().all(|own| own.name() != role.name()) {
                    host.roles.insert(0, role);
                }
                host
            });
        }

        cluster.facts.fakes = FakeFacts::Always;
        let later = self.steps[..steps].iter().map(|(_, change)| change);
        self.changes
            .iter()
            .chain(later)
            .fold(cluster, |cluster, change| change(cluster))
            .build()
    }

    fn compile(&self, variant: &Variant<'_>) -> Result<(Cluster, Compiled)> {
        let cluster = self.build(variant, NAME, &Arch::x86_64(), 0)?;
        let compiled = cluster.compile()?;
        Ok((cluster, compiled))
    }

    fn compile_all(&self, variants: &[Variant<'_>]) -> Result<Vec<(Cluster, Compiled)>, String> {
        let compile = |variant: &Variant<'_>| {
            let hint = match variant.case.name {
                Some(_) => "",
                None => {
                    "\nthe test also runs the role without a case; `.cluster(…)` adds required attributes and hosts"
                }
            };
            self.compile(variant).map_err(|error| variant.blame(error) + hint)
        };
        variants.iter().map(compile).collect()
    }

    fn expect_error(&self, variant: &Variant<'_>) -> Result<(), String> {
        let expected = variant.case.error.as_deref().unwrap_or_default();
        let actual = match self.compile(variant) {
            Ok((cluster, compiled)) => lint::find_errors(&cluster, &compiled).to_string(),
            Err(error) => error.to_string(),
        };

        match actual.as_str() {
            "" => Err(variant.blame(format!(
                "expected an error with {expected:?}, but the definition is valid"
            ))),
            _ if actual.contains(expected) => Ok(()),
            _ => Err(variant.blame(format!("expected an error with {expected:?}, but got:\n{actual}"))),
        }
    }

    fn run_lints(&self, variants: &[Variant<'_>], clusters: &[(Cluster, Compiled)]) -> Result<(), String> {
        let mut warnings = Vec::<(Problem, Vec<&HostName>)>::new();
        for (variant, (cluster, compiled)) in variants.iter().zip(clusters) {
            let findings = lint::check(cluster, compiled);
            findings
                .errors()
                .into_result(())
                .map_err(|errors| variant.blame(errors))?;

            for warning in findings.warnings() {
                match warnings.iter_mut().find(|(known, _)| *known == warning) {
                    Some((_, hosts)) => hosts.push(&variant.name),
                    None => warnings.push((warning, vec![&variant.name])),
                }
            }
        }

        // A value or an allowance is needless only if it is so in every cluster that has it.
        warnings.retain(|(warning, hosts)| {
            let is_about_need = [UNREAD_ATTRIBUTE.name, UNUSED_ALLOWANCE.name].contains(&warning.code.as_str());
            let has_line = |cluster| warning.places.iter().any(|place| has_setting_at(cluster, &place.at));
            !is_about_need || clusters.iter().filter(|(cluster, _)| has_line(cluster)).count() <= hosts.len()
        });
        let lines: Vec<_> = warnings
            .into_iter()
            .map(|(warning, hosts)| format!("warning on {}: {warning}", fold_names(hosts)))
            .collect();

        if self.denies_warnings && !lines.is_empty() {
            return Err(lines.join("\n")
                + "\nif a finding is intended, add `.cluster(|cluster| cluster.allow(&lint::NAME, \"REASON\"))`");
        }
        lines.iter().for_each(|line| print_note(line));
        Ok(())
    }

    fn compare_builds(
        &self,
        role: &str,
        variants: &[Variant<'_>],
        clusters: &[(Cluster, Compiled)],
        text: &str,
    ) -> Result<(), String> {
        for _ in 0..MIN_COMPARED_HOSTS.div_ceil(self.systems.len()) {
            let again = self.compile_all(variants)?;
            let other = format_snapshot(role, variants, &again)?;
            if other == text {
                continue;
            }

            for (variant, (first, second)) in variants.iter().zip(clusters.iter().zip(&again)) {
                compare_builds(&first.1, &second.1).map_err(|causes| variant.blame(causes))?;
            }
            let (one, two) = text
                .lines()
                .zip(other.lines())
                .find(|(one, two)| one != two)
                .unwrap_or_default();
            return Err(format!(
                "the snapshot has `{}` in one build, and `{}` in another\n{UNSTABLE_HINT}",
                one.trim(),
                two.trim()
            ));
        }
        Ok(())
    }

    fn run_in_lab(&self, variants: &[Variant<'_>]) -> Result<(), String> {
        let Some(text) = std::env::var(LAB_VARIABLE).ok().filter(|text| !text.is_empty()) else {
            return Ok(());
        };
        let pattern: HostPattern = text
            .parse()
            .map_err(|error| format!("invalid {LAB_VARIABLE}: {error}"))?;
        let selected: Vec<_> = variants
            .iter()
            .filter(|variant| pattern.matches(&variant.name))
            .collect();
        if selected.is_empty() {
            let names = fold_names(variants.iter().map(|variant| &variant.name));
            return Err(format!(
                "{LAB_VARIABLE}={text} matches no host: write `*`, choose from {names}, or run another test"
            ));
        }

        selected.into_iter().try_for_each(|variant| {
            print_note(&format!("lab: {} on {}", self.name, variant.name));
            self.apply_in_lab(variant)
                .map_err(|error| variant.blame(format!("in the lab: {error}")))
        })
    }

    #[cfg(feature = "controller")]
    fn apply_in_lab(&self, variant: &Variant<'_>) -> Result<(), String> {
        // Each test has a lab of its own. The name is stable, so that the next run removes the lab of a killed test.
        let identity = format!("{} {} {}", self.place.manifest_directory, self.place.module, self.name);
        let name = format!(
            "{NAME}-{:.12}",
            crate::model::Sha256Digest::of(identity.as_bytes()).to_string()
        );
        let arch = Arch(rustix::system::uname().machine().to_string_lossy().into_owned());

        let describe = |step: usize| {
            let commands = self.verifications.iter();
            let commands = commands.filter(|one| one.step == step && one.pattern.matches(&variant.name));
            Ok(crate::cli::LabStep {
                cluster: self.build(variant, &name, &arch, step)?,
                commands: commands.map(|one| one.command.as_slice()).collect(),
            })
        };
        let steps: Result<Vec<_>> = (0..=self.steps.len()).map(describe).collect();
        crate::cli::test_in_lab(&steps.map_err(|error| error.to_string())?, (self.role)().name())
    }

    #[cfg(not(feature = "controller"))]
    fn apply_in_lab(&self, _: &Variant<'_>) -> Result<(), String> {
        Err(format!(
            "{} needs the feature `controller` of mesos-iac in `[dev-dependencies]`",
            self.name
        ))
    }
}

impl Variant<'_> {
    fn blame(&self, error: impl std::fmt::Display) -> String {
        format!("on {}:\n{error}", self.name)
    }
}

/// Returns whether the cluster has a value, a group of values or an allowance from this place.
fn has_setting_at(cluster: &Cluster, at: &Location) -> bool {
    let mut allowances = cluster
        .allowed()
        .iter()
        .chain(cluster.hosts().iter().flat_map(Host::allowed));
    let origin = crate::model::Origin::Source(at.clone());

    allowances.any(|one| one.at == *at)
        || cluster.all_assignments().any(|one| one.origin == origin)
        || cluster.groups_with_values().any(|(.., place)| place == at)
        || cluster.role_defaults().values().flatten().any(|one| one.at == *at)
}

fn format_snapshot(role: &str, variants: &[Variant<'_>], clusters: &[(Cluster, Compiled)]) -> Result<String, String> {
    let hosts = variants.iter().zip(clusters).map(|(variant, (cluster, compiled))| {
        let mut host = SnapshotHost::all(cluster, compiled)[0];
        (host.name, host.case) = (&variant.name, variant.case.name.as_deref());
        host
    });

    let title = format!("test of role {}", short_role_name(role));
    format_hosts(&title, &hosts.collect::<Vec<_>>(), &[]).map_err(|error| error.to_string())
}
