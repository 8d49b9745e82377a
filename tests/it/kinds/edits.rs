//! Tests of edits, which are resources that manage part of a file. The tests need no real host.

use crate::compile::catalogs::{compile, compile_errors, resource_order};
use mesos_iac::converge::{ConvergeOptions, Event, converge};
use mesos_iac::kinds::BlockBuilder;
use mesos_iac::plan::{Because, Plan, Planned, change_text, lasting, plan};
use mesos_iac::prelude::*;
use mesos_iac::state::{Armed, HostIdentity, Store, Takeover};
use mesos_iac::system::{FakeSystem, PlanningSystem};
use mesos_iac::testing::FakeHost;
use mesos_iac::{HostName, HumanDuration};
use std::time::Duration;

const EDITED_FILE: &str = "/etc/hosts";
const PASSWORD: &str = r"hunter\1$2";

/// Compiles a role that adds these declarations, and returns its catalog.
macro_rules! catalog {
    ($($declaration:expr),*) => {
        &compile(move |cx| { let _ = &cx; $(cx.add($declaration);)* }).hosts[0].catalog
    };
}

/// Asserts that `check` rejects these declarations with an error that contains the expected text.
macro_rules! assert_rejected {
    ($expected:literal: $($declaration:expr),+) => {
        assert_contains(&compile_errors(|cx| { $(cx.add($declaration);)+ }), $expected)
    };
}

#[track_caller]
fn assert_contains(text: &str, expected: &str) {
    assert!(text.contains(expected), "{expected:?} is missing in {text}");
}

fn path(text: &str) -> AbsPath {
    AbsPath::new(text).unwrap()
}

fn password_secret() -> Secret {
    Secret::from_env("PASSWORD")
}

fn named_block(name: &str, content: &str) -> BlockBuilder {
    let (begin, end) = (format!("<{name}"), format!(">{name}"));
    block(EDITED_FILE, name).markers(&begin, &end).content(content)
}

/// Fake host that contains the file [`EDITED_FILE`].
struct Machine {
    system: FakeSystem,
    store: Store,
}

impl Machine {
    fn new(content: impl AsRef<[u8]>) -> Self {
        let system = FakeSystem::new().with_file(&path(EDITED_FILE), content);
        Self {
            system: system.with_secret(password_secret().source().clone(), PASSWORD),
            store: Store::in_memory(),
        }
    }

    fn plan(&self, catalog: &Catalog) -> Plan {
        plan(catalog, &PlanningSystem(&self.system), self.store.ledger())
    }

    /// Plans a catalog and returns the plan as text. A change appears as its diff lines. A failed, skipped or unknown
    /// resource appears as one line.
    fn plan_as_lines(&self, catalog: &Catalog) -> Vec<String> {
        let lines = |planned: Planned| match planned {
            Planned::NoChange => Vec::new(),
            Planned::WouldChange(diff) => change_text(&diff).lines,
            other => vec![format!("{other:?}")],
        };
        let resources = self.plan(catalog).resources.into_iter();
        resources.flat_map(|resource| lines(resource.planned)).collect()
    }

    /// Applies a catalog with `--prune`, and returns the events as text.
    fn apply_and_format_events(&mut self, catalog: &Catalog) -> String {
        let options = ConvergeOptions {
            prune: true,
            ..ConvergeOptions::default()
        };
        let mut events = Vec::<Event>::new();
        converge(catalog, &self.system, &mut self.store, &options, &mut |event| {
            events.push(event);
        });
        format!("{events:?}")
    }

    /// Applies a catalog, verifies that the next plan is empty, and returns the content of the file [`EDITED_FILE`].
    #[track_caller]
    fn apply_and_read_file(&mut self, catalog: &Catalog) -> String {
        let events = self.apply_and_format_events(catalog);
        assert_eq!(self.plan_as_lines(catalog), [""; 0], "{events}");
        let content = self.system.read(&path(EDITED_FILE)).unwrap().unwrap();
        content.iter().copied().map(char::from).collect()
    }
}

#[track_caller]
fn content_after_edits(content: &str, catalog: &Catalog) -> String {
    Machine::new(content).apply_and_read_file(catalog)
}

#[test]
fn line_replaces_one_match_or_is_added() {
    let port = || line(EDITED_FILE).matching("^#?Port").content("Port 1");
    assert_eq!(
        content_after_edits("Port 2\n#Port 3\nx\n", catalog![port()]),
        "Port 2\nPort 1\nx\n"
    );
    assert_eq!(
        content_after_edits("Port 2\nPort 3\n", catalog![port().first_match()]),
        "Port 1\nPort 3\n"
    );
    assert_eq!(
        content_after_edits("a\na\nb\n", catalog![line(EDITED_FILE).matching("a").content("x")]),
        "a\nx\nb\n"
    );
    assert_eq!(
        content_after_edits("a\n", catalog![line(EDITED_FILE).content("b\tc\n")]),
        "a\nb\tc\n"
    );
    let text = "a\nb\na\nb\n";
    assert_eq!(
        content_after_edits(text, catalog![port().insert_after("a")]),
        "a\nb\na\nPort 1\nb\n"
    );
    assert_eq!(
        content_after_edits(text, catalog![port().insert_before("b")]),
        "a\nPort 1\nb\na\nb\n"
    );
    assert_eq!(
        content_after_edits("a\n", catalog![port().insert_before("z")]),
        "a\nPort 1\n"
    );
    assert_eq!(
        content_after_edits("a\n", catalog![port().insert_at_start()]),
        "Port 1\na\n"
    );
}

#[test]
fn absent_line_removes_all_matches() {
    assert_eq!(
        content_after_edits("a\nab\nc\na", catalog![line(EDITED_FILE).content("a").absent()]),
        "ab\nc"
    );
    assert_eq!(
        content_after_edits("a\nab\nc\n", catalog![line(EDITED_FILE).matching("^a").absent()]),
        "c\n"
    );
    assert_eq!(
        content_after_edits("", catalog![line("/etc/missing").content("a").absent()]),
        ""
    );
}

#[test]
fn back_references_keep_parts_of_the_match() {
    let heap = catalog![
        line(EDITED_FILE)
            .matching(r"^(.*)-Xmx\w+(.*)")
            .content(r"\1-Xmx2g\2 $HOME")
            .backrefs()
    ];
    assert_contains(
        &Machine::new("-Xmx1g\n").plan_as_lines(heap)[0],
        "every run would change",
    );
    let heap = catalog![
        line(EDITED_FILE)
            .matching(r"^(.*)-Xmx\w+(.*)")
            .content(r"\1-Xmx2g\2")
            .backrefs()
    ];
    assert_eq!(content_after_edits("a -Xmx1g b\n", heap), "a -Xmx2g b\n");
    assert_eq!(content_after_edits("other\n", heap), "other\n");
}

#[test]
fn block_replaces_only_its_own_lines() {
    let text = "<ab\n1\n>ab\n<a\nold\n>a\nz\n";
    assert_eq!(
        content_after_edits(text, catalog![named_block("a", "x\ny")]),
        "<ab\n1\n>ab\n<a\nx\ny\n>a\nz\n"
    );
    let absent = catalog![block(EDITED_FILE, "a").markers("<a", ">a").absent()];
    assert_eq!(content_after_edits(text, absent), "<ab\n1\n>ab\nz\n");
    for broken in ["<a\nz\n", ">a\n<a\n", "<a\n>a\n<a\n>a\n"] {
        let mut machine = Machine::new(broken);
        assert_contains(
            &machine.apply_and_format_events(catalog![named_block("a", "x")]),
            "the markers are incomplete",
        );
        assert_eq!(machine.system.text(EDITED_FILE).unwrap(), broken);
    }
}

#[test]
fn ini_setting_affects_only_its_own_section() {
    let size = catalog![ini_setting(EDITED_FILE, "b", "size").value("2")];
    for (before, after) in [
        (
            "[a]\nsize=1\n[b] ; x\n  size =\t1\n",
            "[a]\nsize=1\n[b] ; x\n  size =\t2\n",
        ),
        ("[b]\nsize=2 \n", "[b]\nsize=2 \n"),
        ("[b]\nsize=1\n[a]\n[b]\nsize=3\n", "[b]\nsize=2\n[a]\n[b]\n"),
        ("[b]\nsizes=1\n\n# c\n[c]\n", "[b]\nsizes=1\nsize = 2\n\n# c\n[c]\n"),
        ("[b]\n; size=1\nx=1\n", "[b]\n; size=1\nsize = 2\nx=1\n"),
        ("[b]\nsize\n", "[b]\nsize = 2\n"),
        ("size=1\n", "size=1\n\n[b]\nsize = 2\n"),
    ] {
        assert_eq!(content_after_edits(before, size), after);
    }
    let others = catalog![
        ini_setting(EDITED_FILE, "", "top").value("1").no_extra_spaces(),
        ini_setting(EDITED_FILE, "a", "flag").no_value(),
        ini_setting(EDITED_FILE, "a", "empty").value(""),
        ini_setting(EDITED_FILE, "a", "top").absent()
    ];
    assert_eq!(
        content_after_edits("[a]\ntop=0\nflag=0\n", others),
        "top=1\n[a]\nflag\nempty =\n"
    );
}

#[test]
fn replacement_changes_all_matches() {
    let swap = catalog![replacement(EDITED_FILE, r"^([^#\n].*[ \t]swap[ \t].*)$").with(r"# \1")];
    assert_eq!(
        content_after_edits("a swap b\r\nc\r\nd swap e", swap),
        "# a swap b\r\nc\r\n# d swap e"
    );
    assert_eq!(
        content_after_edits("a\nb\nc\n", catalog![replacement(EDITED_FILE, "a\nb\n").with("")]),
        "c\n"
    );
    assert_eq!(
        content_after_edits("a\r\n", catalog![replacement(EDITED_FILE, "^a$").with("$1\nc")]),
        "$1\r\nc\r\n"
    );
    assert_eq!(
        content_after_edits("a\n\n", catalog![replacement(EDITED_FILE, "^$").with("#")]),
        "a\n#\n"
    );
    assert_eq!(
        content_after_edits("n 1\n", catalog![replacement(EDITED_FILE, r"n \d+").with("n 2")]),
        "n 2\n"
    );
}

#[test]
fn non_idempotent_replacement_is_rejected() {
    assert_rejected!("every run would change": replacement(EDITED_FILE, "quiet").with("quiet splash"));
    let endless = catalog![replacement(EDITED_FILE, "^(a.*)$").with(r"\1b")];
    let mut machine = Machine::new("a\n");
    assert_contains(&machine.plan_as_lines(endless)[0], "every run would change");
    assert_contains(&machine.apply_and_format_events(endless), "every run would change");
    assert_eq!(machine.system.text(EDITED_FILE).unwrap(), "a\n");
}

#[test]
fn hosts_entry_keeps_one_address_per_ip_version() {
    let db = catalog![hosts_entry("db").address("10.0.0.9").aliases(["sql"])];
    for (before, after) in [
        ("::1 db\n# 10.0.0.9 db\n", "::1 db\n# 10.0.0.9 db\n10.0.0.9 db sql\n"),
        ("10.0.0.1\tDB # x\nz\n", "10.0.0.9\tDB sql # x\nz\n"),
        ("10.0.0.1\tdb  web sql # x\n", "10.0.0.1\t web # x\n10.0.0.9 db sql\n"),
        // The first name is the canonical one, so the name moves before its alias.
        ("10.0.0.1 db\n10.0.0.9 sql web db\n", "10.0.0.9 db sql web\n"),
    ] {
        assert_eq!(content_after_edits(before, db), after);
    }
    let both = catalog![
        hosts_entry("db").address("10.0.0.9"),
        hosts_entry("db").address("fd00::9")
    ];
    assert_eq!(content_after_edits("", both), "10.0.0.9 db\nfd00::9 db\n");
    assert_eq!(
        content_after_edits("::1 a db\n10.0.0.1 db\n", catalog![hosts_entry("db").absent()]),
        "::1 a\n"
    );
}

#[test]
fn edits_and_pruning_keep_all_other_bytes() {
    let edits = catalog![
        line(EDITED_FILE).content("first").insert_at_start(),
        ini_setting(EDITED_FILE, "a", "k").value(password_secret()),
        named_block("b", "x\n"),
        hosts_entry("db").address("10.0.0.9"),
        file(EDITED_FILE).mode(0o600)
    ];
    let mut machine = Machine::new(b"\xef\xbb\xbf[a]\r\ncaf\xe9=1\nend");
    let before = machine.apply_and_read_file(catalog![]);
    let expected =
        "\u{ef}\u{bb}\u{bf}first\r\n[a]\r\ncaf\u{e9}=1\nend\r\nk = hunter\\1$2\r\n<b\r\nx\r\n>b\r\n10.0.0.9 db";
    assert_eq!(machine.apply_and_read_file(edits), expected);
    assert!(!format!("{:?}", machine.plan(catalog![])).contains("hunter"));
    assert_eq!(machine.apply_and_read_file(catalog![]), before);
    assert_contains(&Machine::new(b"\xff\xfea\0").plan_as_lines(edits).concat(), "UTF-16");
}

#[test]
fn pruning_keeps_replaced_and_managed_lines() {
    let mut machine = Machine::new("a=0\n");
    machine.apply_and_read_file(catalog![
        ini_setting(EDITED_FILE, "", "a").value("1"),
        line(EDITED_FILE).content("b=1")
    ]);
    let renamed = catalog![line(EDITED_FILE).matching("^b=").content("b=1")];
    assert!(
        machine
            .plan(renamed)
            .orphans
            .iter()
            .all(|orphan| orphan.removal == Planned::NoChange)
    );
    assert_eq!(machine.apply_and_read_file(renamed), "a=1\nb=1\n");
    machine.apply_and_read_file(catalog![line(EDITED_FILE).content("c=1")]);
    assert_eq!(
        machine.apply_and_read_file(catalog![file(EDITED_FILE).content("c=1\n")]),
        "c=1\n"
    );
}

#[test]
fn secret_is_inserted_literally() {
    let assignment = || Content::text(r"\1=").and(Content::secret(password_secret().source().clone()));
    let compiled = compile(move |cx| {
        cx.add(replacement(EDITED_FILE, "^(a)=.*").with(assignment()));
    });
    let mut machine = Machine::new("a=former\nb=foreign\n");
    machine.apply_and_read_file(catalog![file(EDITED_FILE).mode(0o600)]);
    assert_eq!(
        machine.plan_as_lines(&compiled.hosts[0].catalog),
        ["line 1: (secret, changed)"]
    );
    assert_eq!(
        machine.apply_and_read_file(&compiled.hosts[0].catalog),
        format!("a={PASSWORD}\nb=foreign\n")
    );
    let lost = catalog![line(EDITED_FILE).matching("^c").content(password_secret())];
    assert_contains(
        &machine.plan_as_lines(lost)[0],
        "the pattern does not match the new line",
    );
}

#[test]
fn edits_accept_observed_values() {
    let compiled = compile(|cx| {
        let address = cx.observe(content_of("/in")).unwrap();
        cx.add(hosts_entry("db").address(&address));
        cx.add(line(EDITED_FILE).matching("^bind ").content(format!("bind {address}")));
    });
    let mut machine = Machine::new("");
    for address in ["10.0.0.1", "10.0.0.2"] {
        machine.system = machine.system.with_file(&path("/in"), address);
        let expected = format!("{address} db\nbind {address}\n");
        assert_eq!(machine.apply_and_read_file(&compiled.hosts[0].catalog), expected);
    }
    assert_eq!(machine.apply_and_read_file(catalog![]), "");
}

#[test]
fn planned_edit_builds_on_earlier_edits() {
    let edits = catalog![
        line(EDITED_FILE).content("b"),
        line(EDITED_FILE).content("c").insert_before("^b"),
        replacement(EDITED_FILE, "^a$").with("z"),
        line(EDITED_FILE).content("z")
    ];
    let mut machine = Machine::new("a\n");
    assert_eq!(
        machine.plan_as_lines(edits),
        ["line 2: absent → b", "line 2: absent → c", "line 1: a → z"]
    );
    assert_eq!(machine.apply_and_read_file(edits), "z\nc\nb\n");
    let created = catalog![
        line("/etc/new").content("a"),
        file("/etc/new"),
        line("/etc/new").content("b")
    ];
    assert!(
        machine
            .plan_as_lines(created)
            .ends_with(&["line 1: absent → a".into(), "line 2: absent → b".into()])
    );
}

#[test]
fn edit_is_unknown_until_package_provides_file() {
    let edits = catalog![
        line("/etc/shop/shop.conf").content("a"),
        line("/etc/shop/shop.conf").content("b"),
        package("shop")
    ];
    let planned = Machine::new("").plan(edits);
    assert_eq!(planned.resources.len(), 3);
    for edit in &planned.resources[1..] {
        let Planned::Unknown {
            because,
            as_it_stands: Some(_),
            ..
        } = &edit.planned
        else {
            panic!("{edit:?}")
        };
        assert_eq!(*because, Because::Upstream("package[shop]".parse().unwrap()));
    }
}

#[test]
fn edit_of_missing_file_passes_on_a_fake_host() {
    let compiled = compile(|cx| {
        cx.add(line("/etc/shop/old").content("a"));
        cx.add(line("/etc/shop/new").content("a").create());
    });
    let mut host = FakeHost::new(&compiled.hosts[0]);
    assert_eq!(host.converge(&compiled.hosts[0]).failed, 0, "{:?}", host.events());
    assert_eq!(host.system().text("/etc/shop/old"), None);
    assert_eq!(host.system().text("/etc/shop/new").unwrap(), "a\n");
}

#[test]
fn readers_of_a_file_are_ordered_after_its_edits() {
    let compiled = compile(|cx| {
        cx.add(service("shop").running());
        cx.add(line("/etc/default/shop").content("a"));
        cx.add(file("/etc/default/shop").mode(0o600));
    });
    let expected = [
        "file[/etc/default/shop]",
        "edit[/etc/default/shop: line a]",
        "service[shop]",
    ];
    assert_eq!(resource_order(&compiled), expected);
}

#[test]
fn unconfirmed_edits_are_reverted() {
    let edits = catalog![line(EDITED_FILE).content("b"), line(EDITED_FILE).content("c")];
    let machine = Machine::new("a\n");
    assert!(lasting(edits, &machine.plan(edits)).is_empty());
    let directory = tempfile::tempdir().unwrap();
    let identity = HostIdentity {
        cluster: "x".to_owned(),
        host: HostName::new("a").unwrap(),
        machine: None,
    };
    let mut store = Store::open(directory.path(), &identity, &Takeover::default(), "anna").unwrap();
    let within = HumanDuration(Duration::from_secs(60));
    // No controller confirms the run, so it reverts itself.
    let options = ConvergeOptions {
        confirm: Some(Armed::new("anna".to_owned(), within, 0)),
        ..ConvergeOptions::default()
    };
    assert_eq!(
        converge(edits, &machine.system, &mut store, &options, &mut drop).changed,
        2
    );
    assert_eq!(machine.system.text(EDITED_FILE).unwrap(), "a\n");
}

#[test]
fn file_that_is_created_once_can_be_edited() {
    let port = || line(EDITED_FILE).matching("^Port").content("Port 2");
    let edits = catalog![port(), file(EDITED_FILE).content("Port 1\nx\n").only_if_missing()];
    assert_eq!(content_after_edits("Port 3\ny\n", edits), "Port 2\ny\n");
    let mut machine = Machine::new("");
    machine.system.remove(&path(EDITED_FILE)).unwrap();
    let planned = machine.plan(edits).resources.pop().unwrap().planned;
    let is_exact = matches!(&planned, Planned::WouldChange(diff) if format!("{diff:?}").contains("Port 1"));
    assert!(is_exact, "{planned:?}");
    assert_eq!(machine.apply_and_read_file(edits), "Port 2\nx\n");
}

#[test]
fn copy_that_is_created_once_can_be_edited() {
    let mut machine = Machine::new("");
    machine.system.remove(&path(EDITED_FILE)).unwrap();
    machine.system = machine.system.with_file(&path("/srv/sample"), "a\n");
    let edits = catalog![
        line(EDITED_FILE).content("b"),
        copy(EDITED_FILE).from("/srv/sample").only_if_missing()
    ];
    assert_eq!(machine.apply_and_read_file(edits), "a\nb\n");
}

#[test]
fn check_rejects_contradictions() {
    assert_rejected!("manages the whole file": line(EDITED_FILE).content("a"), file(EDITED_FILE).absent());
    assert_rejected!("different settings": line(EDITED_FILE).content("a"), line(EDITED_FILE).content("a").absent());
    assert_rejected!("contradicts edit[/etc/hosts: line a]":
        line(EDITED_FILE).content("a"), line(EDITED_FILE).content("b"), line(EDITED_FILE).matching("^a").absent());
    assert_rejected!("contradicts": line(EDITED_FILE).matching("^a").absent(), named_block("b", "a"));
    assert_rejected!("contradicts": ini_setting(EDITED_FILE, "s", "k").value("1"), line(EDITED_FILE).matching("^k").content("k=2"));
    assert_rejected!("contradicts": replacement(EDITED_FILE, "a").with("b"), replacement(EDITED_FILE, "b").with("a"));
    assert_rejected!("contradicts": line(EDITED_FILE).content("a"), replacement(EDITED_FILE, "a").with("b"));
    assert_rejected!("contradicts":
        hosts_entry("a").address("10.0.0.1"), hosts_entry("b").address("10.0.0.2").aliases(["a"]));
    compile(|cx| {
        let is_new = cx.observe(existence_of("/new")).unwrap();
        cx.when_observed(&is_new, |cx| cx.add(line(EDITED_FILE).content("a")));
        cx.when_observed(!&is_new, |cx| cx.add(line(EDITED_FILE).matching("a").absent()));
    });
}

#[test]
fn check_rejects_invalid_edits() {
    assert_rejected!("invalid pattern `(`: unclosed group": line(EDITED_FILE).matching("(").content("a"));
    assert_rejected!("invalid pattern": line(EDITED_FILE).content("a").insert_after("(?=a"));
    assert_rejected!("invalid pattern": replacement(EDITED_FILE, "a{9999}{9999}").with(""));
    assert_rejected!("line break": line(EDITED_FILE).content("a\nb"));
    assert_rejected!("expected `.content(…)`": line(EDITED_FILE).matching("a"));
    assert_rejected!("needs `.matching(…)`": line(EDITED_FILE).content(password_secret()));
    assert_rejected!("cannot be combined": line(EDITED_FILE).content("a").absent().create());
    assert_rejected!("invalid back reference \\2": replacement(EDITED_FILE, "(a)").with(r"\2"));
    assert_rejected!("invalid back reference \\1": line(EDITED_FILE).matching("a").content(r"\1").backrefs());
    assert_rejected!("contains a marker": named_block("a", ">a"));
    assert_rejected!("different markers": block(EDITED_FILE, "a").markers("#", "#").content(""));
    assert_rejected!("invalid key": ini_setting(EDITED_FILE, "s", "a=b").value("1"));
    assert_rejected!("invalid section": ini_setting(EDITED_FILE, "[s]", "a").value("1"));
    assert_rejected!("invalid value of a setting": ini_setting(EDITED_FILE, "s", "a").value("1\n[t]"));
    assert_rejected!("no final backslash": ini_setting(EDITED_FILE, "s", "a").value("C:\\"));
    assert_rejected!("exactly one of": ini_setting(EDITED_FILE, "s", "a"));
    assert_rejected!("invalid address \"10.0.0.256\"": hosts_entry("db").address("10.0.0.256"));
    assert_rejected!("invalid host name": hosts_entry("10.0.0.1").address("10.0.0.1"));
}

#[test]
fn plan_hides_content_of_removed_lines() {
    let planned =
        Machine::new("password=former\n").plan_as_lines(catalog![line(EDITED_FILE).matching("^password").absent()]);
    assert_eq!(planned.len(), 1);
    assert!(!planned[0].contains("former"), "{planned:?}");
}

#[test]
fn secret_in_a_new_public_file_is_rejected() {
    let plain = || line(EDITED_FILE).content("a").create();
    let private = || ini_setting(EDITED_FILE, "s", "k").value(password_secret()).create();
    assert_rejected!("readable by all users": line(EDITED_FILE).content("a").create(), ini_setting(EDITED_FILE, "s", "k").value(password_secret()).create());
    let declared = catalog![plain(), private(), file(EDITED_FILE).mode(0o600)];
    assert_contains(&Machine::new("").apply_and_read_file(declared), PASSWORD);
}

#[test]
fn multiline_ini_setting_is_not_changed() {
    let setting = || ini_setting(EDITED_FILE, "", "a");
    for (text, number) in [("a=1 \\\nb=2\n", 1), ("a=1\n  more\n", 1), ("a=2\na=1 \\\n  more\n", 2)] {
        for edit in [catalog![setting().value("2")], catalog![setting().absent()]] {
            let mut machine = Machine::new(text);
            assert_contains(
                &machine.apply_and_format_events(edit),
                &format!("line {number} continues"),
            );
            assert_eq!(machine.system.text(EDITED_FILE).unwrap(), text);
        }
    }
    for text in ["a=1\n  b=3\n", "a=1\n  # note\n", "  a=1\n  flag\n"] {
        let edited = content_after_edits(text, catalog![setting().value("2")]);
        assert_eq!(edited, text.replace('1', "2"));
    }
}

#[test]
fn ini_setting_never_splits_a_multiline_value() {
    let setting = || ini_setting(EDITED_FILE, "", "a");
    for text in [
        "run=x \\\r\n  a=1\r\nb=2",
        "a =\n  x>=1\n",
        "a=1\n# note\n  more\n",
        "deps =\n  x\n  a=1\n",
        "deps =\n  x\n\n  a=1\n",
        "deps =\n  a=2\na=5\n",
        "run=x \\\n  a=2\na=5\n",
        "a =\n\n  x\n",
        "a = pytest>=7\n  mock>=4\n",
        "a = x\n  mock==4\n",
        "a = -q\n  --cov=shop\n",
        "a =\n  [1, 2]\n",
        "a=X=1,\n  Y=2\n",
    ] {
        for edit in [catalog![setting().value("2")], catalog![setting().absent()]] {
            let mut machine = Machine::new(text);
            assert_contains(&machine.apply_and_format_events(edit), "line 1 continues");
            assert_eq!(machine.system.text(EDITED_FILE).unwrap(), text);
        }
    }
    for text in ["run=x \\\n\n", "run=x \\\n# a=1\n  more\n"] {
        assert_contains(
            &Machine::new(text).apply_and_format_events(catalog![setting().value("2")]),
            "line 1 continues",
        );
    }
    let edited = content_after_edits("run=x \\\n  more\n# c \\\n", catalog![setting().value("2")]);
    assert_eq!(edited, "run=x \\\n  more\na = 2\n# c \\\n");
}

#[test]
fn ini_key_is_set_after_a_multiline_value() {
    for value in [
        "deps =\n  x\n  # a=1\n  y\n",
        "deps =\n  x\n# a=1\n  y=1\n",
        "run = x\n; a=1\n\n  y\n",
        "matrix =\n  [1, 2]\n",
    ] {
        for rest in ["", "a = 1\n"] {
            let edited = content_after_edits(
                &format!("{value}{rest}[b]\n"),
                catalog![ini_setting(EDITED_FILE, "", "a").value("2")],
            );
            assert_eq!(edited, format!("{value}a = 2\n[b]\n"));
        }
    }
}

#[test]
fn ini_setting_with_a_colon_is_not_duplicated() {
    let setting = || ini_setting(EDITED_FILE, "", "a");
    for edit in [catalog![setting().value("2")], catalog![setting().absent()]] {
        assert_contains(
            &Machine::new("a: 1\n").apply_and_format_events(edit),
            "line 1 has the form `key: value`",
        );
    }
    let edited = content_after_edits("a:b = 1\n", catalog![setting().value("2")]);
    assert_eq!(edited, "a:b = 1\na = 2\n");
}

#[test]
fn indented_ini_settings_are_not_list_items() {
    for text in [
        "[s]\n   x = y\nempty =\n\n   a = 1\n",
        "[r]\n  x = y\nempty =\n  [s]\n  a = 1\n",
        "[s]\n\tempty =\n    a = 1\n",
    ] {
        let edited = content_after_edits(text, catalog![ini_setting(EDITED_FILE, "s", "a").value("2")]);
        assert_eq!(edited, text.replace('1', "2"));
    }
}

#[test]
fn file_with_cr_line_endings_is_rejected() {
    let mut machine = Machine::new("a\rb\r");
    assert_contains(
        &machine.apply_and_format_events(catalog![line(EDITED_FILE).matching("^a").content("a2")]),
        "CR only",
    );
    assert_eq!(machine.system.text(EDITED_FILE).unwrap(), "a\rb\r");
}

#[test]
fn block_diff_has_no_missing_newline_note() {
    let planned = Machine::new("<a\nold\n>a\n").plan_as_lines(catalog![named_block("a", "x\ny")]);
    assert_eq!(planned, ["line 2:", "  @@ -1 +1,2 @@", "  -old", "  +x", "  +y"]);
}

#[test]
fn broken_marker_error_shows_line_numbers() {
    let planned = Machine::new("<a\nz\n<a\n").plan_as_lines(catalog![named_block("a", "x")]);
    assert_contains(&planned[0], "(found in lines 1, 3)");
    assert_contains(&planned[0], "(not found)");
}

#[test]
fn dangling_link_is_reported_in_the_plan() {
    let mut machine = Machine::new("");
    // Call `with_real_http` only because it makes the fake host count as a real one. On a simulated host, the plan
    // would report a missing file as unknown, but this test expects an error.
    machine.system = machine.system.with_real_http();
    machine.system.write_symlink(&path("/etc/link"), "/etc/gone").unwrap();
    let planned = machine.plan_as_lines(catalog![line("/etc/link").content("a")]);
    assert_contains(&planned[0], "dangling symbolic link");
}
