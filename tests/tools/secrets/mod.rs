//! Secrets in encrypted files and in Vault. The ignored tests install the real tools with `tools.sh`.

mod commands;
mod files;
mod values;
mod vault;

use crate::support::{ProgramOutput, example_program_path, repository, write_program};
use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Once;
use tempfile::TempDir;

const TOOLS: &str = concat!(env!("CARGO_TARGET_TMPDIR"), "/secret-tools");

/// A directory with a password for Ansible Vault, in which scripts run the cluster program as `shop`.
struct Project {
    directory: TempDir,
    memory: TempDir,
    variables: Vec<(&'static str, String)>,
}

impl Project {
    fn new() -> Self {
        let project = Self {
            directory: tempfile::tempdir().unwrap(),
            memory: tempfile::tempdir_in("/dev/shm").unwrap(),
            variables: Vec::new(),
        };
        project.sh("mkdir bin; echo ' open sesame ' >password");
        std::os::unix::fs::symlink(example_program_path("clusters"), project.path("bin/shop")).unwrap();
        project
    }

    /// Adds the tools, and the age keys `key`, `colleague` and `stranger`. The file `calls` logs the tools' arguments.
    fn with_tools() -> Self {
        static INSTALLED: Once = Once::new();
        INSTALLED.call_once(|| {
            let script = repository().join("tests/tools/secrets/tools.sh");
            assert!(Command::new(script).arg(TOOLS).status().unwrap().success());
        });
        let project = Self::new();
        for tool in ["age", "sops", "curl"] {
            project.script(
                tool,
                &format!(r#"echo {tool} "$@" >>~/calls; PATH=${{PATH#*:}}; exec {tool} "$@""#),
            );
        }
        project.sh(r#"for key in key colleague stranger; do age-keygen -o $key; done
            cat key colleague | age-keygen -y >.age-recipients
            echo "creation_rules: [{age: '$(paste -sd, .age-recipients)'}]" >.sops.yaml"#);
        project
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap()
    }

    fn write(&self, name: &str, content: &str) {
        fs::write(self.path(name), content).unwrap();
    }

    fn script(&self, name: &str, body: &str) {
        write_program(&self.path("bin").join(name), format!("#!/bin/sh\n{body}\n").as_bytes());
    }

    fn command(&self, script: &str) -> Command {
        let mut shell = Command::new("/bin/sh");
        shell
            .args(["-ec", script])
            .current_dir(self.directory.path())
            .env_clear()
            .env(
                "PATH",
                format!("{}:{TOOLS}/bin:/usr/bin:/bin", self.path("bin").display()),
            )
            .env("HOME", self.directory.path())
            .env("XDG_RUNTIME_DIR", self.memory.path())
            .envs([
                ("CLUSTER", "secret_stores"),
                ("LANG", "C.UTF-8"),
                ("EDITOR", "fake-editor"),
            ])
            .envs([("SOPS_AGE_KEY_FILE", "key"), ("SOPS_DISABLE_VERSION_CHECK", "1")])
            .env("ANSIBLE_VAULT_PASSWORD_FILE", "password")
            .envs(self.variables.clone());
        shell
    }

    /// Runs a script, and checks that no decrypted file remains.
    #[track_caller]
    fn run(&self, script: &str) -> ProgramOutput {
        let output = self.command(script).output().unwrap();
        assert_eq!(fs::read_dir(self.memory.path()).unwrap().count(), 0);
        ProgramOutput::new(&output, self.directory.path().to_str().unwrap())
    }

    #[track_caller]
    fn sh(&self, script: &str) -> String {
        self.run(script).expect(0).stdout
    }

    /// Expects an error that contains `message`, but no value. All values contain `canary`.
    #[track_caller]
    fn fails(&self, script: &str, message: &str) {
        let output = self.run(script).expect(1).to_string();
        println!("{output}");
        assert!(output.contains(message) && !output.contains("canary"), "{message}");
    }

    /// Applies the secrets to a sandbox, and returns the values that arrive there.
    #[track_caller]
    fn values(&self, address: &str, keys: &[&str]) -> Vec<String> {
        self.bytes(address, keys)
            .into_iter()
            .map(|value| String::from_utf8(value).unwrap())
            .collect()
    }

    #[track_caller]
    fn bytes(&self, address: &str, keys: &[&str]) -> Vec<Vec<u8>> {
        let sources: Vec<String> = keys.iter().map(|key| format!("{address}{key}")).collect();
        let inputs = format!("--set 'stored.first={}' --set 'stored.others={sources:?}'", sources[0]);
        let output = self
            .run(&format!(": >calls; shop apply -vvv --sandbox box {inputs}"))
            .expect(0);
        assert!(!output.to_string().contains("canary"), "{output}");
        (0..keys.len())
            .map(|index| fs::read(self.path(&format!("box/web-2/etc/other-{index}"))).unwrap())
            .collect()
    }

    /// Expects that `apply` fails before it creates a sandbox.
    #[track_caller]
    fn rejects(&self, variables: &str, source: &str, message: &str) {
        let inputs = format!("--set 'stored.first={source}' --set 'stored.others=[]'");
        self.fails(&format!("{variables} shop apply --sandbox untouched {inputs}"), message);
        assert!(!self.path("untouched").exists());
    }
}
