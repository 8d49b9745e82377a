//! Files as people save them: other encodings, cells of spreadsheets, letter case, and values that look like passwords.

use crate::support::{Lab, ProgramOutput};
use mesos_iac::import::{ansible, stacki};
use mesos_iac::lint;
use mesos_iac::prelude::*;
use serde_json::json;

const NOTE: Key<String> = Key::new("note");
const SHARE: Key<f64> = Key::new("share");

const HOST_TABLE: &[u8] = b"NAME,APPLIANCE,IP\nweb-1,backend,198.18.0.1\n";

/// Saves files, and passes them to the command `import`.
fn import(format: &str, files: &[(&str, &[u8])]) -> ProgramOutput {
    let lab = Lab::new("stacki_mesos");
    let mut arguments = vec!["import", format];
    for (name, content) in files {
        std::fs::write(lab.path(name), content).unwrap();
        arguments.push(name);
    }
    lab.run(&arguments)
}

fn import_variables(variables: &str) -> ProgramOutput {
    import(
        "ansible",
        &[(
            "hosts.yml",
            format!("all:\n  hosts:\n    web-1:\n  vars:\n{variables}").as_bytes(),
        )],
    )
    .expect(0)
}

fn import_node_file(name: &str, text: &str) -> ProgramOutput {
    let xml = format!("<kickstart><post>\n<file name=\"{name}\">\n{text}</file>\n</post></kickstart>");
    import("stacki", &[("node.xml", xml.as_bytes()), ("hosts.csv", HOST_TABLE)])
}

fn saved(content: &[u8]) -> tempfile::NamedTempFile {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, content).unwrap();
    file
}

/// Reads a table of attributes for the host `web-1`. Returns the value of one attribute, and the warnings.
fn read_attribute(content: &[u8], key: &str) -> (serde_json::Value, String) {
    let cluster = Cluster::new("lab")
        .attribute(NOTE)
        .attribute(SHARE)
        .hosts(host("web-1"))
        .build()
        .unwrap();
    let cluster = stacki::read_attributes(saved(content).path())
        .unwrap()
        .attributes()
        .apply_to(cluster)
        .unwrap();
    let value = cluster.assignments(0, key).last().unwrap().1.value.to_json().unwrap();
    let findings = lint::check(&cluster, &cluster.compile().unwrap());
    (
        value,
        findings
            .found
            .iter()
            .map(|finding| finding.problem.message.as_str())
            .collect(),
    )
}

#[test]
fn tables_are_read_in_the_encodings_of_excel() {
    let ran = import(
        "stacki",
        &[
            ("hosts.csv", HOST_TABLE),
            ("values.csv", b"target;note\r\nweb-1;B\xfcro\r\n"),
        ],
    )
    .expect(1);
    assert!(
        ran.stderr.contains("line 2 is not valid UTF-8; save the file as UTF-8"),
        "{ran}"
    );

    let utf16: Vec<u8> = "\u{feff}target\tnote\r\nweb-1\tBüro\r\n"
        .encode_utf16()
        .flat_map(u16::to_le_bytes)
        .collect();
    assert_eq!(read_attribute(&utf16, "note").0, "Büro");
    for table in [&utf16[..], "\u{feff}target;note\r\nweb-1;Büro\r\n".as_bytes()] {
        let ran = import("stacki", &[("hosts.csv", HOST_TABLE), ("values.csv", table)]).expect(0);
        assert!(ran.stdout.contains("Büro"), "{ran}");
    }
}

#[test]
fn cells_are_read_as_a_spreadsheet_writes_them() {
    assert_eq!(read_attribute(b"Target,Note\nweb-1,first\n", "note").0, "first");
    assert_eq!(
        read_attribute(b"target;share\r\nweb-1;0,25\r\n", "share").0,
        json!(0.25)
    );
    assert!(
        read_attribute(b"target,note\nweb-1,#N/A\n", "note")
            .1
            .contains("spreadsheet error `#N/A`")
    );
}

#[test]
fn hash_sign_drops_no_row_of_data() {
    for table in [
        "NOTE,NAME,APPLIANCE\nfirst,web-1,backend\n\"#2 in the rack\",web-2,backend\n",
        "#,NAME,APPLIANCE\n1,web-1,backend\n2,web-2,backend\n",
    ] {
        let hosts = stacki::hosts("table", table).unwrap().all();
        let cluster = Cluster::new("lab")
            .appliance(appliance("backend"))
            .hosts(hosts)
            .build()
            .unwrap();
        assert_eq!(cluster.hosts().len(), 2, "{table}");
    }
}

#[test]
fn inventory_with_ipv6_host_is_read() {
    let inventory = ansible::read(saved(b"[web]\n2001:db8::1\n").path()).unwrap();
    let cluster = Cluster::new("lab").hosts(inventory.group("all")).build().unwrap();
    assert_eq!(cluster.hosts()[0].name().as_str(), "2001-db8-0-0-0-0-0-1");
    assert_eq!(cluster.hosts()[0].reached_at(), "2001:db8::1");
}

#[test]
fn only_passwords_become_secrets() {
    let ran = import_variables(
        "    token_header: made-up\n    admin_pass_prod: made-up\n    password_max_days: 90\n    token_uri: https://login.example.com/token\n",
    );
    assert!(!ran.stdout.contains("made-up") && ran.stdout.contains("90"), "{ran}");
    assert!(ran.stdout.contains("https://login.example.com/token"), "{ran}");
    assert_eq!(ran.stdout.matches("from_env").count(), 2, "{ran}");

    let ran = import_node_file(
        "/etc/shop.conf",
        "SSLPassPhraseDialog builtin\npassword_encryption = md5\n",
    );
    assert!(
        ran.stdout.contains("builtin") && !ran.stdout.contains("from_env"),
        "{ran}"
    );
}

#[test]
fn import_names_what_the_program_lacks() {
    let groups = br#"{"nodeGroups": [{"name": "master", "roles": ["zookeeper", "mesos_master"], "instanceNum": 1},
        {"name": "worker", "roles": ["mesos_slave"], "cpuNum": 2}]}"#;
    for (ran, text) in [
        (
            import("bde", &[("spec.json", groups)]),
            "add the hosts of the node group worker",
        ),
        (
            import("ansible", &[("hosts.ini", b"[web]\na\nb\n[zookeeper]\na\n")]),
            "the appliance web lacks these hosts",
        ),
        (import_node_file("/etc/shop/app.conf", "port=80\n"), "/etc/shop"),
        (import_node_file("/etc/shop/app.conf", "port=80\n"), "`directory(…)`"),
        (
            import(
                "stacki",
                &[("hosts.csv", b"NAME,APPLIANCE\nweb-1,backend\nweb-2,Backend\n")],
            ),
            "letter case",
        ),
    ] {
        assert!(ran.to_string().contains(text), "{text:?} is missing: {ran}");
    }
}

#[test]
fn environment_and_become_settings_are_converted() {
    let values = b"target,environment,note,port\nglobal,prod,shared-note,\nweb-1,prod,,81\n";
    let ran = import("stacki", &[("hosts.csv", HOST_TABLE), ("values.csv", values)]).expect(0);
    assert!(
        ran.stdout.contains("shared-note") && ran.stdout.contains(".environment(\"prod\")"),
        "{ran}"
    );
    import(
        "ansible",
        &[(
            "hosts.ini",
            b"[web]\nweb-1 ansible_become=true ansible_python_interpreter=/usr/bin/python3\n",
        )],
    )
    .expect(0);
}

#[test]
fn similar_variables_get_different_attributes() {
    let program = import_variables("    ports-80: http\n    ports_80: open\n").stdout;
    let (_, fields) = program.split_once("struct Site").unwrap();
    let fields = &fields[..fields.find('}').unwrap()];
    assert_eq!(fields.matches(": String,").count(), 2, "{program}");
    assert_eq!(
        [
            fields.matches("\"ports_80\"").count(),
            fields.matches(" ports_80:").count(),
            fields.matches("name = ").count()
        ],
        [1, 1, 2],
        "{program}"
    );
}

#[test]
fn aliases_with_a_million_values_are_left_over() {
    let level = |n: usize| format!("    l{n}: &l{n} [{}]\n", vec![format!("*l{}", n - 1); 10].join(", "));
    let levels: String = (1..6).map(level).collect();
    let text = format!("all:\n  hosts:\n    a:\n  vars:\n    l0: &l0 [x, x, x, x, x, x, x, x, x, x]\n{levels}");
    let ran = import("ansible", &[("hosts.yml", text.as_bytes())]).expect(3);
    assert!(ran.stdout.contains("(a large value)"), "{ran}");
}

#[test]
fn wrong_inputs_and_ssh_files_name_the_cause() {
    let lab = Lab::new("stacki_mesos");
    std::fs::File::create(lab.path("log"))
        .unwrap()
        .set_len(1 << 30)
        .unwrap();
    std::fs::write(
        lab.path("dotted.toml"),
        "[host.web-1.example.com]\naddress = '198.18.0.1'\n",
    )
    .unwrap();
    std::fs::write(
        lab.path("hosts"),
        "Host db\n  User anna\nHosts web-1\n  HostName 127.0.0.1\n",
    )
    .unwrap();
    std::fs::write(lab.path("colon"), "Host web-1\n  HostName: 127.0.0.1\n").unwrap();
    // If the configuration were accepted, the run must still reach no other machine.
    std::fs::write(lab.path("local.toml"), "[host.'*']\nconnect = '127.0.0.1'\nport = 1\n").unwrap();
    for (arguments, text) in [
        ("check --inputs log", "expected at most 16 MiB"),
        ("check --inputs dotted.toml", "[host.\"web-1.example.com\"]"),
        ("plan --inputs local.toml --ssh-config hosts", "hosts: line 3"),
        ("plan --inputs local.toml --ssh-config colon", "colon: line 2"),
    ] {
        let ran = lab.run(&arguments.split(' ').collect::<Vec<_>>()).expect(1);
        assert!(ran.stderr.contains(text), "{ran}");
    }
}

#[test]
fn inputs_with_wrong_syntax_are_not_quoted() {
    let lab = Lab::new("stacki_mesos");
    for value in [
        "hunter7777",
        "\"hunter7777",
        r#""a\q7777""#,
        "77777777777777777777777",
        "'7777' b",
    ] {
        std::fs::write(lab.path("in.toml"), format!("[set]\npassword = {value}\n")).unwrap();
        let ran = lab.run(&["check", "--inputs", "in.toml"]).expect(1);
        assert!(
            ran.stderr.contains("in.toml:2") && !ran.stderr.contains("7777"),
            "{ran}"
        );
    }
}

#[test]
fn names_of_secrets_are_read_word_by_word() {
    let secrets = "db_pwd_2 ssh_pass1 adminpw pwd_root dbPass2 signing_key_old tls_key_v2 sshpass pass_prod userSSHKey \
        db_pin mysql_passwort vault_unseal_keys";
    let mut variables: Vec<_> = secrets.split(' ').map(|name| (name, "made-up")).collect();
    variables.extend([
        ("PAGER_ROUTING_KEY", "made-up-0123456789abcdef"),
        ("SECRET_URI", "https://example.com/made-up/0123456789abcdef0123"),
    ]);
    let count = variables.len();
    let plain = "SORT_KEY partitionKey CACHE_KEY TOKEN_URI TOKEN_ISSUER cache_bypass fastcgi_pass pass_through key1 \
        primary_key ssh_keys apt_pin";
    variables.extend(plain.split(' ').map(|name| (name, "kept")));
    let variables: serde_json::Value = variables.into_iter().collect();
    let app = json!({ "id": "a", "cmd": "a", "env": variables }).to_string();
    for ran in [
        import_variables(&format!("    {variables}")),
        import("marathon", &[("a.json", app.as_bytes())]),
    ] {
        assert!(!ran.stdout.contains("made-up"), "{ran}");
        assert_eq!(ran.stdout.matches("from_env").count(), count, "{ran}");
    }
}

#[test]
fn each_password_of_a_host_gets_its_own_variable() {
    let hosts = b"a db_pw=x db_pw2=x ansible_port=22.0\nb db_pw=y\nc db_pw=z\n";
    let ran = import("ansible", &[("hosts.ini", hosts)]).expect(0);
    for name in ["DB_PW", "DB_PW2", "DB_PW3", "DB_PW4"] {
        assert_eq!(ran.stdout.matches(&format!("from_env({name:?})")).count(), 1, "{ran}");
    }
    assert!(ran.stdout.contains(".port(22)"), "{ran}");
}

#[test]
fn target_names_an_appliance_in_any_letter_case() {
    for (target, hosts) in [
        ("Backend", ""),
        ("STORAGE", "web-1,storage"),
        ("backend", "web-1,Backend"),
    ] {
        let (values, table) = (
            format!("target,note\n{target},first\n"),
            format!("NAME,APPLIANCE\n{hosts}\n"),
        );
        let mut files = vec![("values.csv", values.as_bytes())];
        files.extend((!hosts.is_empty()).then_some(("hosts.csv", table.as_bytes())));
        let ran = import("stacki", &files);
        assert_eq!(ran.stdout.matches("cluster.appliance(").count(), 1, "{ran}");
        assert!(
            ran.stdout.contains("\"first\"") && !ran.stdout.contains("host(\"backend\")"),
            "{ran}"
        );
    }
}

#[test]
fn whole_number_in_a_table_can_have_decimal_places() {
    let read = |cell: &str| {
        let cluster = Cluster::new("lab")
            .attribute(Key::<u16>::new("listen"))
            .appliance(appliance("backend"));
        let cluster = cluster.hosts(host("web-1").appliance("backend")).build().unwrap();
        let table = stacki::attributes("table", &format!("target;listen\nBackend;{cell}\n")).unwrap();
        let cluster = table.attributes().apply_to(cluster).ok()?;
        cluster.assignments(0, "listen").last()?.1.value.get::<u16>().copied()
    };
    assert_eq!(["8080.0", "8080.00", "8080,0"].map(read), [Some(8080); 3]);
    assert_eq!(["8080.5", "8.000", "8,000", "80800.0"].map(read), [None; 4]);
}
