//! Hosts and cluster programs that all tests use.

use crate::bed::Bed;
use crate::builds::Builds;
use crate::program::{Program, Report};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::OnceLock;

/// Hosts of `examples/stacki_mesos.rs`. The first is the master.
pub(crate) const STACKI_HOSTS: [&str; 5] = [
    "backend-0-0",
    "backend-0-1",
    "backend-0-2",
    "backend-0-3",
    "backend-0-4",
];

/// Hosts of `definitions/lab.rs`.
pub(crate) const LAB_HOSTS: [&str; 10] = [
    "lab-0-0", "lab-0-1", "lab-0-2", "lab-0-3", "lab-0-4", "lab-0-5", "lab-0-6", "lab-0-7", "lab-0-8", "lab-0-9",
];

/// Hosts on which the examples run.
pub(crate) const STAGE_HOSTS: [&str; 10] = [
    "stage-0", "stage-1", "stage-2", "stage-3", "stage-4", "stage-5", "stage-6", "stage-7", "stage-8", "stage-9",
];

/// SSH transports that the tests use, each paired with its login user.
pub(crate) const TRANSPORTS: [(&str, &str); 2] = [("libssh2", "root"), ("openssh", "deploy")];

pub(crate) struct Suite {
    pub(crate) bed: Bed,
    pub(crate) builds: Builds,
    first_apply: OnceLock<Report>,
}

impl Suite {
    /// Builds the programs and creates the hosts.
    ///
    /// # Errors
    /// This machine does not meet a requirement of the tests, such as root privileges or Debian 12, or a build fails.
    pub(crate) fn prepare() -> Result<Self, String> {
        let owner = std::fs::metadata("/proc/self").map_err(|error| format!("cannot read /proc: {error}"))?;
        if owner.uid() != 0 {
            return Err("the tests need root privileges to create containers and networks".to_owned());
        }
        let release = std::fs::read_to_string("/etc/os-release").unwrap_or_default();
        if !release.lines().any(|line| line == "VERSION_ID=\"12\"") {
            return Err(
                "the tests need Debian 12: hosts have the release of this machine, and the definitions declare Debian 12".to_owned(),
            );
        }
        // Installing Java is slow, so the suffix `:java` requests hosts that already have it. The Mesos master
        // `STACKI_HOSTS[0]` starts without Java, and installs it during the test.
        let hosts_with_java = STACKI_HOSTS[1..].iter().chain(&STAGE_HOSTS);
        let hosts_with_java: Vec<String> = hosts_with_java.map(|host| format!("{host}:java")).collect();
        let mut hosts = [&STACKI_HOSTS[..1], &LAB_HOSTS].concat();
        hosts.extend(hosts_with_java.iter().map(String::as_str));
        // Start the hosts before building the programs. If this machine cannot run the hosts, the error then appears
        // before the long build.
        let bed = Bed::create(&hosts)?;
        let builds = Builds::build_all()?;
        Ok(Self {
            bed,
            builds,
            first_apply: OnceLock::new(),
        })
    }

    /// Returns the program built from `examples/stacki_mesos.rs`, set up to use the test hosts and the statically
    /// linked agent.
    pub(crate) fn stacki_program(&self) -> Program<'_> {
        let zookeeper = format!("zookeeper_ip={}", self.bed.address(STACKI_HOSTS[0]));
        Program::new(&self.bed, &self.builds.stacki)
            .with_options(["--inputs", &self.bed.write_inputs_file("stacki", &STACKI_HOSTS)])
            .with_options(["--set", &zookeeper])
            .with_agent(&self.builds.agent)
    }

    /// Returns the program built from `definitions/lab.rs`, set up to use the test hosts and the statically linked
    /// agent.
    pub(crate) fn lab_program(&self) -> Program<'_> {
        self.lab_program_with_executable(&self.builds.lab)
    }

    /// Like [`Self::lab_program`], but runs the executable `file`.
    pub(crate) fn lab_program_with_executable(&self, file: &Path) -> Program<'_> {
        Program::new(&self.bed, file)
            .with_options(["--inputs", &self.bed.write_inputs_file("lab", &LAB_HOSTS)])
            .with_agent(&self.builds.agent)
    }

    /// Returns the report of the first `apply` to the `stacki_mesos` hosts. The first call runs `apply`, and later
    /// calls reuse the report.
    pub(crate) fn first_apply_report(&self) -> &Report {
        self.first_apply.get_or_init(|| {
            self.stacki_program()
                .run_and_parse_report(&["apply", "--detailed-exitcode"], 2)
        })
    }
}
