//! Tests of importing Stacki's node files and tables.

use super::{assert_every_line_is_reported, file_text, read_fixture, read_source_files, stacki_cart, stacki_mesos};
use mesos_iac::Compiled;
use mesos_iac::import::stacki::{Release, convert};
use mesos_iac::import::{Outcome, SourceFile};

fn node_file(name: &str, elements: &str) -> SourceFile {
    SourceFile::new(name, &format!("<kickstart>\n{elements}\n</kickstart>"))
}

fn resource_keys(compiled: &Compiled, host: &str) -> String {
    let mut keys: Vec<&str> = compiled
        .host(host)
        .unwrap()
        .catalog
        .entries
        .iter()
        .filter(|entry| entry.id.kind.short() != "anchor")
        .map(|entry| entry.id.key.as_str())
        .collect();
    keys.sort_unstable();
    keys.join(" ")
}

#[test]
fn node_xml_becomes_a_role_with_conditions() {
    let conversion = convert(
        &read_source_files("stacki", &["extend-base.xml", "hosts.csv", "attributes.csv"]),
        None,
    )
    .unwrap();
    let compiled = stacki_mesos::PROGRAM.verify_and_compile(&conversion);
    assert_eq!(
        resource_keys(&compiled, "backend-0-3"),
        "/etc/mesos-slave/ip /etc/mesos/zk mesos"
    );
    assert_eq!(
        file_text(&compiled, "backend-0-3", "/etc/mesos-slave/ip").unwrap(),
        "10.1.255.251\n"
    );
    assert_eq!(
        file_text(&compiled, "backend-0-0", "/etc/mesos/zk").unwrap(),
        "zk://10.1.255.254:2181/mesos\n"
    );

    let xml = read_fixture("stacki/extend-base.xml");
    assert_every_line_is_reported(&conversion, "extend-base.xml", &xml);
    let commands = xml
        .lines()
        .filter(|line| line.contains(' ') && !line.starts_with('<'))
        .count();
    let parts = xml.matches("<package").count() + xml.matches("<file").count() + commands;
    assert_eq!(
        conversion.program.matches("cx.add").count() + conversion.left_over().count(),
        parts
    );
    for (table, first_column) in [("hosts.csv", 0), ("attributes.csv", 1)] {
        let text = read_fixture(&format!("stacki/{table}"));
        let cells = text
            .lines()
            .skip(1)
            .flat_map(|row| row.split(',').skip(first_column))
            .filter(|cell| !cell.is_empty());
        assert_eq!(
            conversion.items.iter().filter(|item| item.file == table).count(),
            cells.count()
        );
    }
}

#[test]
fn ambiguous_parts_of_node_file_are_not_imported() {
    let conversion = convert(&read_source_files("stacki", &["cart.xml", "cart.csv"]), None).unwrap();
    let compiled = stacki_cart::PROGRAM.verify_and_compile(&conversion);
    let xml = read_fixture("stacki/cart.xml");
    assert_every_line_is_reported(&conversion, "cart.xml", &xml);
    for (line, item) in xml
        .lines()
        .zip(conversion.items.iter().filter(|item| item.file == "cart.xml"))
    {
        assert_eq!(line.contains("left-"), item.outcome != Outcome::Carried, "{item:?}");
    }
    assert_eq!(
        resource_keys(&compiled, "node-1"),
        "/etc/motd /etc/shop.conf always httpd mod_ssl postfix"
    );
    assert_eq!(
        resource_keys(&compiled, "node-2"),
        "/etc/motd /etc/shop.conf always large no-brackets postfix"
    );
    assert_eq!(
        file_text(&compiled, "node-1", "/etc/motd").unwrap(),
        "{{ node-1 }} {small} &type; A <&type;> ${#x} \"\\\n"
    );
    assert_eq!(file_text(&compiled, "node-2", "/etc/motd").unwrap(), "default\n");
}

#[test]
fn line_endings_do_not_change_the_program() {
    let xml = read_fixture("stacki/extend-base.xml");
    let program = |text: &str| convert(&[SourceFile::new("base.xml", text)], None).unwrap().program;
    assert_eq!(
        program(&format!("\u{feff}{}", xml.replace('\n', "\r\n"))),
        program(&xml)
    );
    assert_eq!(program(&xml.replace('\n', "\r")), program(&xml));
}

#[test]
fn passwords_are_hidden_in_code_and_comments() {
    for text in [
        "-----BEGIN RSA PRIVATE KEY-----\nhunter2\n-----END RSA PRIVATE KEY-----",
        "root:$6$salt$hunter2:1",
        "wget http://anna:hunter2@files/x",
        "export OPTIONS=\"-Xmx1g -Ddb.password=hunter2\"",
        "{\"apiKey\": \"a \\\" hunter2\"}",
        "bindpw two words hunter2",
        "tool --verbose --password 'ä hunter2'",
        "&lt;password&gt;hunter2&lt;/password&gt;",
        "<![CDATA[<name>db.password</name>\n<value>hunter2</value>]]>",
        "stack set attr attr=ipmi_password value=hunter2",
        "echo hunter2 | passwd --stdin root",
        "echo hunter2 &gt; /etc/mesos/secret",
        "create user a identified by 'hunter2';",
        "mysql -u root -phunter2",
        "curl -u anna:hunter2 files",
        "htpasswd -cb users anna hunter2",
        "PASSWORD='$hunter2'",
        "dbPass=hunter2",
        "encryptionKey: hunter2",
        "rocommunity hunter2",
        "password: |\n  hunter2\n  hunter2\nuser: anna",
        "chpasswd &lt;&lt;END\nroot:hunter2\nanna:hunter2\nEND",
        "mysql -u root \\\n\t-phunter2",
        "ldapadd -x -w hunter2",
        "redis-cli -a hunter2",
        "keytool -storepass hunter2",
        "rabbitmqctl add_user anna hunter2",
        "user anna insecure-password hunter2",
        "net ads join -U anna%hunter2",
        "rocks set host attr node-1 ipmi_password hunter2",
        r#"[{"name":"DB_PASSWORD","value":"hunter2"}]"#,
        r#"{"auth": "hunter2"}"#,
        "anna:hunter2@tcp(db:3306)/shop",
        "git clone https://hunter2hunter2hunter2@git/shop",
        "hooks.slack.com/services/T/B/hunter2",
    ] {
        let xml = format!("<kickstart><post>\n<file name='/etc/a'>{text}</file>\n{text}\n</post></kickstart>");
        let program = convert(&[SourceFile::new("a.xml", &xml)], None).unwrap().program;
        assert!(
            !program.contains("hunter2") && program.contains("<hidden>") && program.contains("Secret::from_env"),
            "{program}"
        );
    }
}

#[test]
fn settings_without_a_password_are_not_hidden() {
    let text = "PasswordAuthentication no\npasswd: files sss\npassword required pam_unix.so\npassword_file=/etc/x\n\
        client-key: /opt/kube/key.pem\npassword = $root_pw\n";
    let xml = format!("<kickstart><post><file name='/etc/a'>{text}</file></post></kickstart>");
    let program = convert(&[SourceFile::new("a.xml", &xml)], None).unwrap().program;
    assert!(program.contains(&format!("{text:?}")), "{program}");
}

#[test]
fn os_attribute_defaults_to_linux_for_rocks() {
    let files = [node_file("a.xml", "<package os='linux'>a</package>")];
    assert!(convert(&files, None).unwrap().program.contains("`--release rocks`"));
    let program = convert(&files, Some(Release::Rocks)).unwrap().program;
    assert!(
        program.contains("os == 'linux'") && program.contains(r#"Site::OS, "linux""#),
        "{program}"
    );
}

#[test]
fn undefined_entity_as_a_condition_is_false() {
    let files = [
        node_file("a.xml", "<package cond='&master;'>a</package>"),
        SourceFile::new("a.csv", "target,master\nnode-1,True\n"),
    ];
    for files in [&files[..1], &files] {
        let program = convert(files, None).unwrap().program;
        assert!(program.contains(r#"cluster.set(Site::MASTER, "False")"#), "{program}");
    }
}

#[test]
fn later_disable_command_overrides_enable() {
    let script = "<post>\nsystemctl enable a\nsystemctl disable a b\nchkconfig c on\nchkconfig --del c\n</post>";
    let program = convert(&[node_file("a.xml", script)], None).unwrap().program;
    for expected in [
        r#"service("a").disabled()"#,
        r#"service("b").disabled()"#,
        "review the service c, which the leftover at a.xml:6",
    ] {
        assert!(program.contains(expected), "{program}");
    }
    assert!(!program.contains(r#"service("a").enabled()"#), "{program}");
}

#[test]
fn replaced_node_files_are_not_imported() {
    let files =
        ["base.xml", "extend-base.xml", "site/replace-base.XML"].map(|name| node_file(name, "<package>a</package>"));
    let conversion = convert(&files, None).unwrap();
    assert_eq!(conversion.left_over().count(), 6);
    assert_eq!(conversion.program.matches("cluster.role(").count(), 1);
    assert!(conversion.program.contains("cluster.role(ReplaceBaseNode)"));
}

#[test]
fn table_separators_do_not_change_the_program() {
    let table = read_fixture("stacki/attributes.csv");
    let program = |text: &str| convert(&[SourceFile::new("a.csv", text)], None).unwrap().program;
    for (old, new) in [(',', ";"), (',', "\t"), ('\n', "\r")] {
        assert_eq!(program(&table.replace(old, new)), program(&table));
    }
}

#[test]
fn condition_with_undefined_entity_is_imported() {
    let conversion = convert(&[node_file("a.xml", "<package cond='not &master;'>a</package>")], None).unwrap();
    assert!(conversion.is_complete(), "{}", conversion.program);
}
