//! Tests the candidates of `completions` and the groups in the help. `tests/tools/shells` presses Tab in real shells.

use crate::support::Lab;

#[test]
fn candidates_follow_commands_and_definition() {
    let lab = Lab::new("web_shop");
    for (line, expected) in [
        ("imp", "import"),
        ("--format json -v pl", "plan"),
        ("--set 'a=b c' plan app", "app-1|app-2"),
        ("plan -o db \\\n m", "monitor"),
        ("plan db m", ""),
        ("apply m", ""),
        ("apply --lim", "--limit"),
        ("apply --limit=db,!m", "--limit=db,!monitor"),
        (
            "apply --limit 'db and not environment=s",
            "db and not environment=staging",
        ),
        ("list hosts role=sh", "role=shop-server"),
        ("lab up db m", "monitor"),
        ("lab shell m", "monitor"),
        ("lab shell role", ""),
        ("lab exec db ls --", ""),
        ("run -- m", ""),
        ("graph --as m", "mermaid"),
        ("completions --li", ""),
        ("plan ü\\", ""),
    ] {
        let output = lab
            .run(&["completions", "fish", &format!("--line=shop {line}")])
            .expect(0);
        assert_eq!(output.stdout.trim_end().replace('\n', "|"), expected, "{line}");
    }
}

#[test]
fn every_built_in_command_has_a_task() {
    let help = Lab::new("web_shop").run(&["--help"]).expect(0).stdout;
    assert!(
        !help.contains("Commands of this program"),
        "add the command to `TASKS`:\n{help}"
    );
}

#[test]
fn registered_commands_are_listed_and_completed() {
    let lab = Lab::new("clusters");
    let help = lab.run(&["--help"]).expect(0).stdout;
    assert!(help.contains("Commands of this program:\n  count"), "{help}");
    assert!(help.contains("{usage} stays text"), "{help}");
    assert_eq!(lab.run(&["completions", "zsh", "--line=lab cou"]).stdout, "count\n");
}
