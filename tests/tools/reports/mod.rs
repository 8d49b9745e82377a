//! Gives reports to Chromium, to `promtool`, and to `cmark-gfm`, the Markdown parser of GitHub.

#[path = "../../it/cli/report_fleet.rs"]
mod report_fleet;

use crate::support::repository;
use report_fleet::Fleet;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

const MARKUP: &str = "</script><!--<script>document.title='x'</script><img/src=x>&amp;\"```**a**[b](c)</details>|é";

pub(crate) static TOOLS: LazyLock<PathBuf> = LazyLock::new(|| {
    let directory = Path::new(env!("CARGO_TARGET_TMPDIR")).join("reports");
    output_of(Command::new(repository().join("tests/tools/reports/install.sh")).arg(&directory));
    directory
});

pub(crate) fn output_of(command: &mut Command) -> String {
    let output = command.output().unwrap();
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(output.status.success(), "{command:?}: {text}");
    text
}

/// Runs a scenario of `browser.js`. The page and a screenshot stay in the directory of the tools.
fn browse(scenario: &str, page: &str) {
    let file = TOOLS.join(format!("{scenario}.html"));
    // `ProgramOutput` has replaced the time, which the screenshot should show.
    std::fs::write(&file, page.replace("As of {time}", "As of 2026-12-29T08:00:00Z")).unwrap();
    let mut node = Command::new(TOOLS.join("node"));
    node.arg(repository().join("tests/tools/reports/browser.js"))
        .arg(file)
        .arg(MARKUP);
    output_of(node.env("NODE_PATH", TOOLS.join("node_modules")));
}

/// Returns a plan with markup in a name and in contents, and with long and binary files.
fn plan_with_markup(language: &str) -> String {
    let fleet = Fleet::applied(3);
    fleet.write(
        "hosts/web-1/etc/shop/limits.conf",
        format!("{MARKUP}\n```\n@@ a\n\u{1b}[2J\u{202e}\r\n"),
    );
    fleet.write("hosts/web-2/etc/shop/limits.conf", "long\n".repeat(40_000));
    fleet.write("hosts/web-3/etc/shop/limits.conf", b"\xff\0");
    fleet
        .run(&format!("plan --as {language} --set extra_file={MARKUP}"))
        .expect(0)
        .stdout
}

#[test]
#[ignore = "installs tools"]
fn page_of_1000_hosts_is_small_and_filters() {
    let fleet = Fleet::applied(996);
    for number in 1..=150 {
        fleet.write(
            &format!("hosts/web-{number}/etc/shop/limits.conf"),
            format!("max_upload = {number}G\n"),
        );
    }
    fleet.obstruct("web-500");
    let page = fleet.run("plan --as html --set release=42").expect(4).stdout;
    println!("1,000 hosts: {} bytes", page.len());
    assert!(page.len() < 200_000);
    browse("large", &page);
}

#[test]
#[ignore = "installs tools"]
fn page_shows_markup_as_text() {
    browse("markup", &plan_with_markup("html"));
    let fleet = Fleet::applied(2);
    fleet.obstruct("web-2");
    fleet
        .run(&format!("apply --limit web-* --set release=42 --note {MARKUP}"))
        .expect(4);
    browse("history", &fleet.run("history --as html").expect(0).stdout);
    fleet.run_exactly("diff --save old.json").expect(0);
    let diff = format!("diff --against-file old.json --as html --set extra_file={MARKUP}");
    browse("diff", &fleet.run_exactly(&diff).expect(0).stdout);
}

#[test]
#[ignore = "installs tools"]
fn page_shows_converged_and_unreachable_hosts() {
    let fleet = Fleet::applied(2);
    browse("converged", &fleet.run("status web-1 --as html").expect(0).stdout);
    browse(
        "unreachable",
        &fleet.run_unreachable("status --as html").expect(5).stdout,
    );
}

#[test]
#[ignore = "installs tools"]
fn page_for_the_screenshot_has_a_graph() {
    let fleet = Fleet::applied(116);
    fleet.drift("web-17");
    fleet.drift("web-83");
    fleet.obstruct("web-102");
    fleet.write("release.toml", "[host.'web-[1-24]']\nset.release = '42'\n");
    browse(
        "manual",
        &fleet.run("plan --as html --inputs release.toml").expect(4).stdout,
    );
    if std::env::var_os("MESOS_IAC_RECORD").is_some() {
        let picture = repository().join("docs/guide/report.png");
        output_of(
            Command::new("pngquant")
                .args(["--force", "--nofs", "--output"])
                .args([picture, TOOLS.join("manual.png")]),
        );
    }
}

#[test]
#[ignore = "installs tools"]
fn markdown_renders_diffs_and_keeps_markup_as_text() {
    let file = TOOLS.join("markup.md");
    std::fs::write(&file, plan_with_markup("markdown")).unwrap();
    // Without `--unsafe`, the parser would drop the HTML that this test looks for.
    let html = output_of(
        Command::new("cmark-gfm")
            .args(["--unsafe", "-e", "table", "-e", "autolink"])
            .arg(file),
    );
    let text = MARKUP
        .replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;")
        .replace('"', "&quot;");
    for (part, count) in [
        (format!("<code>file[/etc/{text}]</code>").as_str(), 1),
        (&format!("\n+{text}\n"), 1),
        (&format!("\n-{text}\n-```\n-@@ a\n"), 1),
        ("<code class=\"language-diff\">", 4),
        ("</details>", 1),
        ("<li>restart: ", 1),
        ("<table>", 1),
        ("<script", 0),
        ("<a ", 0),
    ] {
        assert_eq!(html.matches(part).count(), count, "{part}");
    }
}

#[test]
#[ignore = "installs tools"]
fn promtool_accepts_the_metrics() {
    let fleet = Fleet::applied(2);
    fleet.drift("web-1");
    fleet.obstruct("web-2");
    fleet.run("status --without-secrets --metrics checked.prom").expect(4);
    fleet.run_unreachable("status --metrics unreachable.prom").expect(5);
    for name in ["checked.prom", "unreachable.prom"] {
        assert_eq!(fleet.lab.read(name).matches("mesos_iac_host_state{").count(), 6 * 8);
        let file = File::open(fleet.lab.path(name)).unwrap();
        assert_eq!(
            output_of(
                Command::new(TOOLS.join("promtool"))
                    .args(["check", "metrics"])
                    .stdin(file)
            ),
            ""
        );
    }
}
