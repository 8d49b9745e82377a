//! The report of `unmanaged`: what resources and rules cover, its formats, and its limits. Also tests `fetch`.

use super::survey::{assert_items, survey};
use crate::fields::Fields;
use crate::host::{Host, Test};
use crate::program::Program;
use mesos_iac::lab::Lab;
use std::fs;

const KEY: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAICAgICAgICAgICAgICAgICAgICAgICAgICAgICAgIC";

pub(super) const QUICK_TESTS: &[&str] = &["resources_cover_only_their_parts", "equal_hosts_share_a_line"];

pub(super) const TESTS: &[Test] = &[
    ("resources_cover_only_their_parts", |host| {
        reset(host);
        let program = &host.program("parts");
        assert_items(program, &[]);
        host.apply("parts");
        assert_items(program, &[]);
        host.sh(&format!(
            "sleep 1; echo 'PASS_MIN_LEN 4' >>/etc/login.defs; echo 1 >/srv/shop/by-hand; usermod -aG sudo anna
            mkdir /home/anna/.ssh; echo '{KEY} spare' >/home/anna/.ssh/authorized_keys; apt-mark hold hello
            chown anna /etc/shop.rules; chmod 777 /srv/shop"
        ));
        let added = [
            "key:anna/spare",
            "member:sudo/anna",
            "hold:hello",
            "path:/etc/login.defs",
            "path:/etc/shop.rules",
            "path:/srv/shop/by-hand",
            "path:/srv/shop",
        ];
        assert_items(program, &added);
        program.run(&["unmanaged"], 0).assert_output_contains("partly managed");
        // Neither a later run nor the end of the management explains a change.
        program.run(&["apply"], 0);
        assert_items(program, &added);
        let text = host.program("nothing").run(&["unmanaged"], 0);
        text.assert_output_contains("of orphaned resources")
            .assert_output_contains("/etc/issue.net");
    }),
    ("equal_hosts_share_a_line", |host| {
        reset(host);
        for host in host.all_in_group() {
            host.sh("echo hidden-text >/etc/a.conf; echo 'contractor ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/z");
        }
        host.sh("useradd contractor; mkdir /mnt/share; mount -t tmpfs none /mnt/share");
        let (program, metrics) = (host.program_for_all("nothing"), host.bed.path("unmanaged.prom"));
        let list = "find / -xdev -newer /etc/passwd ! -type d ! -path '/var/l[io][bg]/*'";
        let before = host.sh(list);
        let text = program
            .run(
                &[
                    "unmanaged",
                    "--detailed-exitcode",
                    "--metrics",
                    metrics.to_str().unwrap(),
                ],
                2,
            )
            .stdout;
        let lines: Vec<Vec<&str>> = text
            .lines()
            .map(|line| line.split_whitespace().take(3).collect())
            .collect();
        let expected = [
            ["web-1", "user", "contractor"],
            ["web-[1-2]", "sudo", "/etc/sudoers.d/z"],
            ["web-[1-2]", "file", "/etc/a.conf"],
        ];
        assert_eq!(lines[..3], expected, "{text}");
        assert!(
            text.contains("/mnt/share (tmpfs)") && text.contains("not examined: databases"),
            "{text}"
        );
        let metrics = fs::read_to_string(metrics).unwrap();
        assert!(metrics.contains("mesos_iac_unmanaged_items{cluster=\"unmanaged\",host=\"web-2\",sort=\"sudo\"} 1\n"));
        for options in [&["--all"][..], &["--all", "--format=json"], &["--all", "--as=html"]] {
            let text = program.run(&[&["unmanaged"], options].concat(), 0).stdout;
            assert!(text.contains("a.conf") && !text.contains("hidden-text") && !text.contains("NOPASSWD"));
        }
        assert_eq!(host.sh(list), before);
    }),
    ("rules_ignore_items_with_a_reason", |host| {
        reset(host);
        host.sh(&format!(
            "useradd -m vendor1; mkdir -p /srv/a/uploads /home/vendor1/.ssh; touch /srv/a/uploads/1
            echo '{KEY} laptop' >/home/vendor1/.ssh/authorized_keys"
        ));
        let program = &host
            .program_for_all("nothing")
            .with_env_var("IGNORE", "the vendor's account");
        assert_eq!(
            survey(program, &[])[host.name].items,
            ["key:vendor1/laptop", "path:/srv/a"]
        );
        let ran = program.run(&["unmanaged", "--all"], 0);
        ran.assert_output_contains("ignored: the vendor's account");
        ran.assert_output_contains("the rule to ignore package(\"htop\") matches nothing");
        program.run(&["plan", "--detailed-exitcode"], 0);
        let without_reason = host.program("nothing").with_env_var("IGNORE", " ");
        without_reason
            .run(&["unmanaged"], 1)
            .assert_output_contains("expected a reason");
    }),
    ("directories_for_logs_are_items", |host| {
        reset(host);
        host.sh("sleep 1; mkdir /var/log/shop /var/backups/shop; touch /var/log/shop/1.log /var/log/2.log");
        let program = &host.program("nothing");
        assert_items(program, &["path:/var/backups/shop", "path:/var/log/shop"]);
        let code = program.run(&["unmanaged", "--rust=/var/log"], 0).stdout;
        assert_eq!(code, "// web-1\ncx.add(directory(\"/var/log/shop\"));\n");
    }),
    ("access_in_unusual_places_is_found", |host| {
        reset(host);
        host.sh("sleep 1; usermod -g sudo www-data; useradd -r -s /bin/sh ftp; chmod 644 /etc/shadow
            sed -i 's/^games:x/games:abcdefghijklm/' /etc/passwd; touch /etc/sudoers.d/__pycache__ /etc/ssh/ssh_host_ca.pub");
        let expected = [
            "user:ftp",
            "password:games",
            "path:/etc/sudoers.d/__pycache__",
            "member:sudo/www-data",
            "path:/etc/shadow",
            "path:/etc/ssh/ssh_host_ca.pub",
        ];
        assert_items(&host.program("nothing"), &expected);
    }),
    ("options_of_a_key_are_not_its_name", |host| {
        reset(host);
        host.sh(&format!(
            "sleep 1; echo 'command=\"echo AAAA hidden-text\" {KEY} job' >>/root/.ssh/authorized_keys"
        ));
        assert_items(&host.program("nothing"), &["key:root/job"]);
    }),
    ("names_stay_text", |host| {
        reset(host);
        host.sh(r##"cd /etc; printf '"#; }\n1\n' >'a"); panic!("'; touch '<script>alert(1)<' "$(printf 'b\033[2J\nc')" "$(printf 'd\377')""##);
        let program = host.program("nothing");
        assert_eq!(survey(&program, &[])[host.name].items.len(), 4);
        program.run(&["unmanaged"], 0).assert_no_control_characters();
        assert!(
            !program
                .run(&["unmanaged", "--as=html"], 0)
                .stdout
                .contains("<script>alert")
        );
        let code = program.run(&["unmanaged", "--rust=/etc"], 0);
        let block: syn::Block = syn::parse_str(&format!("{{{}}}", code.assert_no_control_characters().stdout)).unwrap();
        assert_eq!(block.stmts.len(), 2, "{}", code.stdout);
        code.assert_output_contains(r##"concat!("\"#; }\n", "1\n")"##);
    }),
    ("selected_items_are_printed_as_rust", |host| {
        reset(host);
        host.sh(r"useradd -u 1500 -G sudo anna; echo 'port 1' >/etc/a.conf; echo 'password=hunter22' >/etc/b.conf; touch /etc/c
            echo '15 3 * * * date +\%F' | crontab -");
        let words = ["unmanaged", "--rust=anna", "--rust=/etc/*.conf", "--rust=root"];
        let code = host.program("nothing").run(&words, 0).stdout;
        for part in [
            r#"cx.add(user("anna").uid(1500)"#,
            r#"cx.add(group_member("sudo", "anna"));"#,
            r#"cx.add(file("/etc/a.conf").content("port 1\n"));"#,
            r#"cx.add(mesos_iac::crontab("root").content("15 3 * * * date +\\%F\n"));"#,
            "/etc/b.conf: it is secret",
        ] {
            assert!(code.contains(part), "{part}: {code}");
        }
        assert!(!code.contains("hunter22") && !code.contains("/etc/c"), "{code}");
        assert!(!code.contains(r#"cx.add(file("/etc/b.conf")"#), "{code}");
        // The job is taken over where it is.
        host.program("crontab").run(&["plan", "--detailed-exitcode"], 0);
        assert!(
            !survey(&host.program("crontab"), &[])[host.name]
                .items
                .contains(&"crontab:root".to_owned())
        );
    }),
    ("fields_of_reports_match_the_snapshot", |host| {
        reset(host);
        host.apply("parts");
        host.sh("sleep 1; echo 'PASS_MIN_LEN 4' >>/etc/login.defs; echo 1 >/srv/shop/by-hand; useradd contractor");
        let mut fields = Fields::default();
        let metrics = host.bed.path("unmanaged.prom");
        for line in [
            &["unmanaged", "--all", "--metrics", metrics.to_str().unwrap()][..],
            &["originals"],
            &["fetch", "/etc/passwd", "--output=copies"],
        ] {
            let ran = host.program("parts").run(&[line, &["--format=json"]].concat(), 0);
            fields.record_output(line[0], &ran.stdout);
        }
        fields.record_metrics(&fs::read_to_string(metrics).unwrap());
        fields.assert_snapshot("reports");
    }),
    ("fetch_keeps_files_with_the_same_name", |host| {
        host.sh("mkdir -p /etc/a /etc/b; echo a >/etc/a/config; echo b >/etc/b/config; chown daemon /etc/b/config; chmod 640 /etc/b/config");
        let fetch = |path| host.program("nothing").run(&["fetch", path, "--output=copies"], 0);
        let read = |name| fs::read_to_string(host.bed.path("copies/web-1").join(name)).unwrap();
        fetch("/etc/a/config");
        fetch("/etc/b/config").assert_output_contains("etc_b_config (2 bytes), daemon:root 0640");
        host.sh("echo new >/etc/a/config");
        fetch("/etc/a/config");
        assert_eq!(["config", "etc_b_config"].map(read), ["new\n", "b\n"]);
        fs::remove_file(host.bed.path("copies/web-1/.mesos-iac-sources.json")).unwrap();
        fetch("/etc/b/config");
        assert_eq!(["config", "config.earlier"].map(read), ["b\n", "new\n"]);
    }),
];

pub(super) const DEFINITION_TESTS: &[Test] = &[("server_roles_leave_no_item", |host| {
    let key = fs::read_to_string(format!("{}.pub", host.bed.private_key_path())).unwrap();
    let roles = "ben carl ssh time updates strict firewall fail2ban php maria database redis exporter prometheus echo";
    let program = Program::cluster(host.bed, "servers")
        .with_options(["--inputs", &host.bed.inputs_file()])
        .with_env_var("TESTBED_HOSTS", host.name)
        .with_env_var("DEBIAN", &host.sh("cat /etc/debian_version")[..2])
        .with_env_var("ROLES", roles)
        .with_env_var("MEMORY_LIMIT", "64M")
        .with_env_var("PUBLIC_KEY", &key)
        .with_env_var("PASSWORD", "first-password")
        .with_env_var("OTHER_PASSWORD", "second-password");
    host.sh("mount --bind /proc/sys/net /proc/sys/net && mount -o remount,bind,rw /proc/sys/net");
    program.run(&["apply"], 0);
    assert_items(&program, &[]);
    host.bed.operate(Lab::reboot, &[host.name]);
    assert_items(&program, &[]);
})];

pub(super) const LIMIT_TESTS: &[Test] = &[
    ("huge_directories_become_single_items", |host| {
        host.sh(
            "sleep 2; mkdir /srv/flat /opt/deep; cd /srv/flat; seq 30000 | xargs touch; cd /opt; seq 300 | xargs touch
            mkdir -p /etc/$(seq -s / 100); touch /etc/$(seq -s / 100)/last; mkfifo /etc/pipe; ln -s loop /etc/loop",
        );
        let ran = host.program("nothing").run(&["unmanaged"], 0);
        ran.assert_output_contains("at least 20000 files")
            .assert_output_contains("301 new entries");
        ran.assert_output_contains("is nested too deeply");
    }),
    ("hanging_file_system_is_named", |host| {
        reset(host);
        // No server ever answers on this descriptor. The link leads a survey there, as a home on NFS would.
        host.sh("mkdir /mnt/dead; [ -e /dev/fuse ] || mknod /dev/fuse c 10 229; useradd -d /home/anna anna; ln -s /mnt/dead /home/anna
            systemd-run sh -c 'exec 3<>/dev/fuse; mount -i -t fuse -o fd=3,rootmode=40000,user_id=0,group_id=0 dead /mnt/dead; sleep 300'
            sleep 1; grep dead /proc/mounts");
        let ran = host.program("nothing").run(&["unmanaged", "--detailed-exitcode"], 2);
        ran.assert_output_contains("/mnt/dead (fuse)")
            .assert_output_contains("incomplete: ")
            .assert_output_contains("anna");
    }),
];

fn reset(host: &Host<'_>) {
    let names: Vec<_> = host.all_in_group().iter().map(|host| host.name).collect();
    host.bed.operate(Lab::reset, &names);
}
