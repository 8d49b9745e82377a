//! Presses Tab in real shells that have loaded the script of `completions`.

use crate::support::{example_program_path, repository};
use std::process::Command;

fn press_tab_in(shell: &str) {
    let status = Command::new("python3")
        .arg(repository().join("tests/tools/shells/press_tab.py"))
        .arg(shell)
        .arg(example_program_path("web_shop"))
        .status();
    assert!(status.unwrap().success(), "{shell}");
}

#[test]
fn bash_completes_commands_hosts_and_files() {
    press_tab_in("bash");
}

#[test]
#[ignore = "installs zsh and fish"]
fn zsh_and_fish_complete_like_bash() {
    let shells = ["zsh", "fish"];
    let installed = Command::new(repository().join("tests/hosts/images/install.sh"))
        .args(shells)
        .status();
    assert!(installed.unwrap().success());
    shells.into_iter().for_each(press_tab_in);
}
