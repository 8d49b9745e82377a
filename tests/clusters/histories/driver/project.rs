//! The operator's side of a history: the cluster program, its files and its secrets.

use super::Target;
use super::definition::{DEFINITION_FILE, Definition, HOSTS, VALUES};
use serde::de::DeserializeOwned;
use std::fs;
use std::path::PathBuf;

/// Part of each value that a secret ever has.
pub(super) const CANARY: &str = "Kq7vZx9wTm4Rb2";

/// Directories, links and files that a host has before the first run.
const PREPARATION: &str = "mkdir -p srv/app srv/slot0 srv/slot1 && cd srv && ln -s slot0 link0 && ln -s slot1 link1 &&
    : >tripwire && echo data >slot0/upload && echo '# by hand' >slot1/app.conf";

pub(crate) struct Project<'t> {
    pub(super) target: &'t dyn Target,
    pub(super) directory: PathBuf,
    program: PathBuf,
    /// Number of rotations of the secret of each slot.
    pub(super) rotations: [u8; 2],
}

pub(crate) struct Output {
    /// The exit code, or `None` after a kill.
    pub(crate) status: Option<i32>,
    pub(crate) stdout: String,
    pub(super) stderr: String,
}

impl<'t> Project<'t> {
    pub(crate) fn create(target: &'t dyn Target) -> Self {
        let directory = target.reset();
        for host in HOSTS {
            target.sh(host, PREPARATION);
        }
        for value in 0..VALUES {
            let tree = directory.join(format!("tree{value}"));
            fs::create_dir(&tree).unwrap();
            fs::write(tree.join("app.conf"), format!("tree = {value}\n")).unwrap();
            fs::write(tree.join(format!("page{value}")), "page\n").unwrap();
        }
        let facts = include_str!("../../../stored/1ed8d685/facts.json");
        fs::write(
            directory.join("facts.json"),
            facts.replace("web-1", HOSTS[0]).replace("shop", "histories"),
        )
        .unwrap();
        let program = std::env::var_os("HISTORIES_PROGRAM");
        let program = program.map_or_else(|| crate::support::example_program_path("generated"), PathBuf::from);
        Self {
            target,
            directory,
            program,
            rotations: [0; 2],
        }
    }

    pub(crate) fn define(&self, definition: &Definition) {
        fs::write(
            self.directory.join(DEFINITION_FILE),
            serde_json::to_vec(definition).unwrap(),
        )
        .unwrap();
    }

    /// Runs one of the commands that the program has for the driver.
    pub(crate) fn ask<T: DeserializeOwned>(&self, command: &str) -> Result<T, String> {
        let output = self.run(command);
        match output.status {
            Some(0) => Ok(serde_json::from_str(&output.stdout).unwrap()),
            Some(1) => Err(output.stdout),
            _ => panic!("`{command}` crashed: {}", output.stderr),
        }
    }

    pub(crate) fn run(&self, line: &str) -> Output {
        let words: Vec<_> = line.split_whitespace().collect();
        let connects = !matches!(words[0], "diff" | "store") && !words.contains(&"--from=store");
        let mut command = self.target.command(&self.program, &words, connects);
        command.current_dir(&self.directory).env("MESOS_IAC_COMMIT", "0123abcd");
        // The quote makes the forms of a secret differ.
        for (slot, (rotation, mark)) in self.rotations.iter().zip(["-", "\""]).enumerate() {
            command.env(format!("LOGIN{slot}"), format!("admin:p{rotation}{CANARY}"));
            let value = format!("p{rotation}{CANARY}{mark}{slot}");
            command
                .env(format!("SECRET{slot}"), &value)
                .env(format!("COPY{slot}"), &value);
        }
        let output = command.output().expect("cannot start the cluster program");
        let [stdout, stderr] =
            [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes).into_owned());
        if std::env::var_os("HISTORIES_VERBOSE").is_some() {
            println!("$ {line}\n{stdout}{stderr}{}", output.status);
        }
        Output {
            status: output.status.code(),
            stdout,
            stderr,
        }
    }
}
