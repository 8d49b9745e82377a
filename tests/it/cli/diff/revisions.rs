//! Tests `diff --against` with real Git and Cargo. The committed program is a fake that prints a saved definition, which
//! saves a build of the library. `tests/new-project.sh` compares two real programs.

use super::{run, with_saved_definition};
use crate::support::{IS_PORTABLE, Lab, ProgramOutput, example_program_path};
use std::process::Command;

/// Runs the shell command in `READ` with its own arguments.
const FAKE_PROGRAM: &str = r#"fn main() {
    let mut shell = std::process::Command::new("sh");
    shell.args(["-c", &std::env::var("READ").unwrap()]).args(std::env::args());
    assert!(shell.env("BUILT_IN", env!("CARGO_MANIFEST_DIR")).status().unwrap().success());
}"#;

/// A repository whose file `app/saved` has the old definition in `HEAD`, and the new one in the work tree.
struct Repository(Lab);

impl Repository {
    /// Runs the script `more` before the commit.
    fn new(more: &str) -> Self {
        let repository = Self(with_saved_definition(Lab::of_cluster("edited")));
        run(&repository.0, "diff --save new.json", ("EDIT", "content")).expect(0);
        std::fs::write(repository.0.path("main.rs"), FAKE_PROGRAM).unwrap();
        std::fs::create_dir(repository.0.path("repo")).unwrap();
        repository
            .shell(&format!(
                r#"git init -q; git config user.name test; git config user.email test@example.org
            cargo new -q --lib --vcs none ../outside; cargo new -q --name clusters app
            echo 'outside = {{ path = "../../outside" }}' >>app/Cargo.toml; echo target >.gitignore
            cp ../main.rs app/src; cp ../old.json app/saved
            {more}
            git add .; git commit -qm old; cp ../new.json app/saved"#
            ))
            .expect(0);
        repository
    }

    /// Runs a script in the repository. `$DIFF` has the arguments that compare with `HEAD`.
    fn shell(&self, script: &str) -> ProgramOutput {
        let is_for_rust =
            |name: &str| ["PATH", "HOME", "CARGO", "CARGO_HOME"].contains(&name) || name.starts_with("RUSTUP");
        let mut shell = Command::new("sh");
        shell.args(["-ec", script]).current_dir(self.0.path("repo")).env_clear();
        shell.envs(std::env::vars().filter(|(name, _)| is_for_rust(name)));
        shell.envs([("CLUSTER", "edited"), ("EDIT", "content"), ("READ", "cat saved")]);
        shell
            .env("PROGRAM", example_program_path("clusters"))
            .env("DIFF", "diff --against HEAD");
        ProgramOutput::new(&shell.output().unwrap(), "{lab}")
    }

    fn diff(&self, before: &str, options: &str) -> ProgramOutput {
        self.shell(&format!("{before} \"$PROGRAM\" $DIFF {options}"))
    }

    fn assert_restart(&self, before: &str, options: &str) -> ProgramOutput {
        let ran = self.diff(before, options);
        assert!(ran.stdout.contains("restart service[voter]"), "{before}: {ran}");
        ran.expect(0)
    }

    fn assert_error(&self, before: &str, error: &str) {
        let ran = self.diff(before, "").expect(1);
        assert!(ran.stderr.contains(error), "{ran}");
    }

    /// Expects an error for a read of the current tree. macOS cannot notice a read, so it must warn.
    fn assert_read_is_reported(&self, before: &str, error: &str) {
        if !IS_PORTABLE {
            return self.assert_error(before, error);
        }
        let ran = self.diff(before, "").expect(0);
        assert!(ran.stderr.contains("warning: only Linux can check"), "{ran}");
    }
}

#[test]
fn diff_builds_a_revision_and_keeps_the_repository() {
    let repository = Repository::new("git config core.splitIndex true; echo 'fn main() {}' >app/build.rs");
    repository.shell("echo edited >app/src/main.rs").expect(0);
    let files = || {
        repository
            .shell("find . -name target -prune -o -type f -exec cksum {} + | sort")
            .stdout
    };
    let before = files();
    let [first, second] = [(); 2].map(|()| repository.assert_restart("cd app;", ""));
    assert!(
        second.stdout == first.stdout && !second.stderr.contains("Compiling"),
        "{second}"
    );
    for revision in ["missing", "--all"] {
        repository.assert_error(
            &format!("cd app; DIFF='diff --against={revision}';"),
            "unknown revision",
        );
    }
    assert_eq!(files(), before);
}

#[test]
fn old_program_sees_only_the_old_tree() {
    let repository = Repository::new(
        r#"cp ../old.json app/a.toml; cp ../new.json app/b.toml; ln -s a.toml app/now.toml; ln -s "$PWD/app/saved" app/fixed"#,
    );
    repository.shell(": >app/a.toml; : >app/b.toml; ln -sf b.toml app/now.toml; ln -s now.toml app/mine.toml; ln -s repo ../link").expect(0);
    for before in [
        "READ='cat $CARGO_MANIFEST_DIR/saved'",
        "FILE=$PWD/app/saved READ='cat $FILE'",
        "READ='cat app/fixed'",
        "READ='cat $(git rev-parse --show-toplevel)/app/saved'",
        "cd ..; READ='cat repo/app/saved'",
        "cd ..; READ='cat link/app/saved'",
        "cd ..; READ='cat old.json'",
        "cd ../outside; READ='cat ../repo/app/saved'",
        "mkdir new; cd new; READ='cat ../app/saved'",
    ] {
        repository.assert_restart(&format!("export CARGO_MANIFEST_DIR=$PWD/app; {before}"), "");
    }
    for name in ["a", "now", "mine"] {
        repository.assert_restart("cd app; READ='cat $5'", &format!("--inputs {name}.toml"));
    }
    repository.assert_read_is_reported(r#"cd app; READ="cat $PWD/saved""#, "saved, which has changed");
    repository.assert_error(
        r#"cd app; mkdir .cargo; echo 'env.A = "b"' >.cargo/config.toml; git add .cargo;"#,
        "config.toml, which has changed",
    );
}

#[test]
fn source_with_an_absolute_path_is_rejected() {
    let repository = Repository::new(r#"echo "const _: &str = include_str!(\"$PWD/app/saved\");" >>app/src/main.rs"#);
    repository.assert_error("cd app;", "saved, which has changed");
}

#[test]
fn diff_works_in_a_hook_and_after_a_move() {
    let repository = Repository::new("");
    let hook = repository.shell(
        r#"git worktree add -q ../linked; printf '#!/bin/sh\ncd app; "$PROGRAM" $DIFF' >.git/hooks/pre-commit
        chmod +x .git/hooks/pre-commit; cd ../linked; cp ../new.json app/saved; git commit -qam new"#,
    );
    assert!(hook.stderr.contains("restart service[voter]"), "{hook}");
    repository.assert_restart("git mv app infra; cd infra;", "");
}

#[test]
fn former_submodule_has_its_old_files() {
    let repository = Repository::new(
        "git init -q ../data; cp ../old.json ../data/saved; git -C ../data add .
        git -C ../data -c user.name=test -c user.email=test@example.org commit -qm old
        git -c protocol.file.allow=always submodule -q add --name shared ../data app/data",
    );
    repository.assert_restart("cd app; READ='cat data/saved'", "");
    repository
        .shell("git rm -q app/data; mkdir app/data; cp ../new.json app/data/saved; git add .; rm -r app/target")
        .expect(0);
    repository.assert_restart("cd app; READ='cat data/saved'", "");
    repository.assert_error("rm -rf .git/modules; cd app;", "submodule app/data");
}

#[test]
fn secret_beside_the_program_changes_only_with_its_file() {
    const START: &str = r#"cd app; KEY_FILE=$PWD/key READ='KEY_FILE=$BUILT_IN/key "$PROGRAM" "$@"'"#;
    let repository = Repository::new("echo one >app/key");
    repository.diff(START, "--detailed-exitcode").expect(0);
    let rotated = repository.diff(&format!("echo two >app/key; {START}"), "--detailed-exitcode");
    assert!(rotated.expect(2).stdout.contains("app/key has changed"));
}

#[test]
fn secret_of_a_command_changes_with_its_file() {
    const START: &str = r#"cd app; KEY_COMMAND=yes READ='"$PROGRAM" "$@"'"#;
    let repository = Repository::new("echo one >app/key");
    repository.diff(START, "--detailed-exitcode").expect(0);
    let rotated = repository.diff(&format!("echo two >app/key; {START}"), "--detailed-exitcode");
    assert!(rotated.expect(2).stdout.contains("command:cat key has changed"));
}

#[test]
fn old_program_must_not_list_an_untracked_file() {
    let repository = Repository::new("mkdir app/conf.d; cp ../old.json app/conf.d/a");
    let start = r#"cd app; READ="cat \$(ls -d $PWD/conf.d/* | tail -1)""#;
    repository.assert_restart(start, "");
    repository.assert_read_is_reported(&format!("cp ../new.json app/conf.d/b; {start}"), "conf.d");
}
