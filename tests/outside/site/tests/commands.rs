//! Tests what the commands of the program report about the composed roles.

fn run(arguments: &[&str]) -> String {
    let mut program = std::process::Command::new(env!("CARGO_BIN_EXE_site"));
    let output = program.args(arguments).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

#[test]
fn explain_shows_each_amendment_with_its_reason() {
    let overview = run(&["explain", "mail"]);
    for (resource, line) in [
        (
            "file[/etc/aliases]",
            "replaced by the host (content): the team reads all mail",
        ),
        (
            "file[/etc/postfix/main.cf]",
            "edited by the host (line matching ^relayhost): we use a relay",
        ),
        ("file[/etc/mailname]", "amended by the host (mode): audit rule 7"),
        ("package[postfix]", "amended by the host (version): tested release"),
        ("package[htop]", "dropped by the host: not approved"),
        ("service[dovecot]", "amended by the host (enabled, running): standby"),
        (
            "service[postfix]",
            "amended by the host (triggers): Postfix reads the keytab once",
        ),
    ] {
        assert!(
            overview.contains(&format!("{resource} {line}  at site/src/main.rs:")),
            "{overview}"
        );
        let explained = run(&["explain", "mail", resource]);
        assert!(explained.contains(line), "{explained}");
    }
}

#[test]
fn host_has_two_sites() {
    assert!(run(&["list", "hosts", "--limit", "role=site"]).contains("nginx,site[a.example],site[b.example]"));
}

#[test]
fn only_the_accidental_clash_is_reported() {
    let report = run(&["check"]);
    assert_eq!(report.matches("[attribute-clash]").count(), 1, "{report}");
    assert!(
        report.contains("the crates kerberos_roles and mail_roles both declare `domain`"),
        "{report}"
    );
    let explained = run(&["explain", "mail", "domain"]);
    for place in ["at mail-roles/src/lib.rs", "at kerberos-roles/src/lib.rs"] {
        assert!(explained.contains(place), "{explained}");
    }
}
