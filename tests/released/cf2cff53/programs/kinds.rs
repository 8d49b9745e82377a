//! Declares every built-in kind with the options of its builder. Each host has one group of kinds.

use mesos_iac::kinds::{haproxy_server, installed_agent};
use mesos_iac::prelude::*;
use std::time::Duration;

const DIGEST: &str = "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08";
const SSH_KEY: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAID9gMHE67wTrY2QD1UN63z41g7tJ0WS8/9WftqZ76QXX";
const SIGNING_KEY: &str = include_str!("../examples/templates/shop.asc");
const MINUTE: Duration = Duration::from_secs(60);
const RPM: [Family; 1] = [Family::RedHat];

fn secret() -> Secret {
    Secret::from_env("PASSWORD")
}

fn files(cx: &mut Cx<'_>) -> Result<()> {
    let motd = cx.add(file("/etc/motd").content("hello\n").mode(0o644).owner("root").group("root").backups(2));
    cx.add(file("/etc/apache2/site.conf").named_on(RPM, "/etc/httpd/site.conf").content("x\n").replace_existing());
    cx.add(file("/etc/seed").content("1\n").only_if_missing().after(motd));
    cx.add(file("/etc/password").content(secret()).mode(0o600));
    cx.add(file("/etc/old").absent());
    cx.add(directory("/srv/data").named_on(RPM, "/srv/rpm-data").owner("root").group("root").mode(0o750).replace_existing());
    cx.add(directory("/srv/old").absent().recursive());
    cx.add(symlink("/opt/current", "releases/4").named_on(RPM, "/opt/rpm-current").replace_existing());
    cx.add(symlink("/opt/previous", "releases/3").absent());
    cx.add(directory("/etc/rsyncd.d").exclusive().keeping(["README"]));
    cx.add(file("/etc/rsyncd.d/10-backup.conf").content("[backup]\npath = /srv/backup"));
    cx.add(assembled_file("/etc/rsyncd.conf").from("/etc/rsyncd.d").matching("*.conf").header("# header").mode(0o600).owner("root").group("root"));
    cx.add(copy("/etc/motd.copy").from("/etc/motd").owner("root").group("root").file_mode(0o600).only_if_missing());
    cx.add(copy("/srv/fragments").from("/etc/rsyncd.d").directory_mode(0o750).excluding(["*.bak"]).exclusive());
    cx.add(recursive_permissions("/srv/app").owner("root").group("root").file_mode(0o640).directory_mode(0o750).excluding(["tmp"]).content_only());
    cx.add(directory("/srv/app"));
    Ok(())
}

fn edits(cx: &mut Cx<'_>) -> Result<()> {
    cx.add(line("/etc/lines").matching(r"^UMASK\s").first_match().content("UMASK 027").create());
    cx.add(line("/etc/lines").content("first").insert_at_start().create());
    cx.add(line("/etc/lines").content("after").insert_after("^UMASK").create());
    cx.add(line("/etc/lines").content("before").insert_before("^UMASK").create());
    cx.add(line("/etc/lines").matching("^pts/").absent());
    cx.add(block("/etc/blocks", "backup").content("Match User backup\n").create());
    cx.add(block("/etc/blocks", "own").markers("; begin", "; end").content("own\n").insert_at_start().create());
    cx.add(block("/etc/blocks", "after").content("after").insert_after("^; end").create());
    cx.add(block("/etc/blocks", "before").content("before").insert_before("^; begin").create());
    cx.add(block("/etc/blocks", "old").absent());
    cx.add(ini_setting("/etc/settings.ini", "Journal", "SystemMaxUse").value("1G").create());
    cx.add(ini_setting("/etc/settings.ini", "Journal", "Storage").value("auto").no_extra_spaces().create());
    cx.add(ini_setting("/etc/settings.ini", "mysqld", "skip-networking").no_value().create());
    cx.add(ini_setting("/etc/settings.ini", "mysqld", "old").absent());
    cx.add(hosts_entry("db.example.org").address("192.0.2.9").aliases(["db"]));
    cx.add(hosts_entry("old.example.org").absent());
    Ok(())
}

fn accounts(cx: &mut Cx<'_>) -> Result<()> {
    cx.add(group("ops").named_on(RPM, "operators").gid(2000));
    cx.add(group("deploy").system());
    cx.add(group("readers"));
    cx.add(group("old").absent());
    cx.add(user("deploy").uid(2001).group("deploy").groups(["readers"]).comment("Deploy").home("/home/deploy").create_home().shell("/bin/bash"));
    cx.add(user("web").named_on(RPM, "apache").system().home("/home/web").create_home());
    cx.add(user("old").absent());
    cx.add(group_member("readers", "root"));
    cx.add(group_member("deploy", "root").absent());
    cx.add(authorized_key("deploy", format!("{SSH_KEY} backup")).option("restrict").option(r#"from="192.0.2.0/24""#));
    cx.add(authorized_key("root", SSH_KEY).path("/etc/ssh/old-keys").absent());
    cx.add(authorized_keys("root", [format!("{SSH_KEY} anna")]).path("/etc/ssh/root-keys"));
    cx.add(known_host("git.example.org").port(2222).key(SSH_KEY));
    cx.add(known_host("old.example.org").path("/etc/ssh/other_known_hosts").absent());
    Ok(())
}

/// Kinds that write a configuration file in a fixed format.
fn settings(cx: &mut Cx<'_>) -> Result<()> {
    cx.add(cron_job("report").schedule("*/5 1-3 * * mon").user("root").env("MAILTO", "").command("date +%F"));
    cx.add(cron_job("old").absent());
    cx.add(limits("mesos").both("mesos", "nofile", 65536).soft("@ops", "core", "unlimited").hard("*", "nproc", 100));
    cx.add(limits("old").absent());
    cx.add(logrotate("app").path("/var/log/app/*.log").path("/var/log/app.log").frequency("daily").rotate(14).maxsize("10M")
        .compress().delaycompress().notifempty().create(0o640, "root", "root").su("root", "root")
        .prerotate("true").postrotate("systemctl kill --signal HUP app.service").directive("dateext"));
    cx.add(logrotate("plain").path("/var/log/plain.log").copytruncate());
    cx.add(logrotate("old").absent());
    cx.add(sudo_rule("deploy").user("deploy").command("/usr/bin/systemctl restart app").no_password().set_env());
    cx.add(sudo_rule("ops").group("ops").run_as("ALL").command("ALL"));
    cx.add(sudo_rule("defaults").line("Defaults use_pty"));
    cx.add(sudo_rule("old").absent());
    cx.add(sysctl("vm.swappiness").value(1));
    cx.add(sysctl("net.ipv4.ip_local_port_range").value("32768 57344"));
    cx.add(tmpfiles("app").entry("d /run/app 0750 root root").entry("d /var/tmp/app 0700 root root 10d"));
    cx.add(tmpfiles("old").absent());
    cx.add(kernel_module("br_netfilter"));
    cx.add(kernel_module("nf_conntrack").option("hashsize", 65536).boot_only());
    cx.add(kernel_module("usb-storage").blacklist());
    cx.add(kernel_module("old").absent());
    cx.add(hostname("db-1.example.org"));
    cx.add(timezone("Europe/Berlin"));
    cx.add(locale("en_US.UTF-8").system_default());
    cx.add(locale("de_DE.UTF-8").absent());
    cx.add(ca_certificate("example-root").content(include_str!("files/root.pem")));
    cx.add(ca_certificate("old").absent());
    cx.add(nftables_table("host").rules("chain input {\n    type filter hook input priority filter; policy accept;\n}"));
    cx.add(nftables_table("old").family("ip").absent());
    cx.add(mount("/srv/data").source("LABEL=my data").fstype("xfs").options("noatime,nofail").dump(1).pass(2).fstab_only());
    cx.add(mount("/mnt/old").absent().fstab_only());
    cx.add(swap("/dev/vdc").priority(10).fstab_only());
    cx.add(installed_agent("/usr/local/bin/mesos-iac-agent"));
    Ok(())
}

fn units(cx: &mut Cx<'_>) -> Result<()> {
    let unit = cx.add(unit_file("app.service").unit("Description", "App").exec_start(["/usr/bin/app", "two words", "100%", "$HOME"])
        .service("Restart", "always").service("ExecReload", "/bin/true").set("Service", "Nice", "5").install("Alias", "shop.service").wanted_by("multi-user.target"));
    cx.add(directory("/etc/systemd/system/app.service.d"));
    let limits = cx.add(unit_file("app.service").drop_in("limits").service("LimitNOFILE", "4096"));
    cx.add(unit_file("report.service").content("[Service]\nType=oneshot\nExecStart=/bin/true\n"));
    cx.add(unit_file("old.service").absent());
    cx.add(timer("report").on_calendar("Mon *-*-* 02:00").persistent().randomized_delay(MINUTE).accuracy(MINUTE));
    cx.add(timer("often").on_boot(MINUTE).on_active(MINUTE).on_unit_active(MINUTE * 90).on_unit_inactive(MINUTE).starts("report.service"));
    cx.add(timer("old").absent());
    cx.add(service("app").enabled().running().listens_on(8080).watch_for(Duration::from_millis(1)).restart_on(unit).reload_on(limits));
    cx.add(service("apache2").named_on(RPM, "httpd").disabled().stopped());
    cx.add(service("telnet").masked());
    cx.add(service("cron").unmasked());
    Ok(())
}

fn packages(cx: &mut Cx<'_>) -> Result<()> {
    cx.add(package("apache2").named_on(RPM, "httpd").version("2.4-1").version_on(RPM, "2.4-1.el9").install_recommends(false)
        .provides_unit("apache2").provides_path("/etc/apache2").provides_user("www").provides_group("www"));
    cx.add(package("openssl").latest());
    cx.add(package("curl").unheld());
    cx.add(package("mesos").held());
    cx.add(package("telnet").absent());
    if cx.host().name().as_str().ends_with("rocky") {
        cx.add(yum_repository("shop").base_url("http://repos.example.org/el/").signed_by(SIGNING_KEY).option("priority", "10"));
        cx.add(yum_repository("remote").base_url("http://repos.example.org/remote/").signed_by_url("https://repos.example.org/key"));
        cx.add(yum_repository("unsigned").base_url("http://repos.example.org/unsigned/").unsigned());
        cx.add(yum_repository("old").absent());
        return Ok(());
    }
    cx.add(package("nano").purged());
    let repository = |name: &str| apt_repository(name).uri(&format!("http://repos.example.org/{name}")).suite("bookworm").component("main");
    cx.add(repository("shop").architecture("amd64").signed_by(SIGNING_KEY).option("Check-Valid-Until", "no"));
    cx.add(file("/usr/share/keyrings/local.asc").content(SIGNING_KEY));
    cx.add(repository("local").signed_by_file("/usr/share/keyrings/local.asc"));
    cx.add(repository("unsigned").unsigned());
    cx.add(apt_repository("old").absent());
    cx.add(apt_pin("version").package("mesos").package("marathon").version("0.22.*").priority(1001));
    cx.add(apt_pin("origin").package("*").origin("repos.example.org").priority(100));
    cx.add(apt_pin("release").package("*").release("a=stable").priority(-1));
    cx.add(apt_pin("old").absent());
    Ok(())
}

fn archives(cx: &mut Cx<'_>) -> Result<()> {
    cx.add(archive("/opt/app").from("/var/cache/app.tgz").sha256(DIGEST).strip(1));
    Ok(())
}

/// Kinds and options that need the programs of a real host.
fn tools(cx: &mut Cx<'_>) -> Result<()> {
    cx.add(file("/etc/checked").content("x\n").verify(["check", "{}"]).immutable());
    cx.add(line("/etc/a").matching("^(a)").content(r"\1b").backrefs().verify(["check", "{}"]));
    cx.add(block("/etc/b", "b").content("b").verify(["check", "{}"]));
    cx.add(ini_setting("/etc/c", "c", "c").value("c").verify(["check", "{}"]));
    cx.add(replacement("/etc/d", "^d$").with("e").verify(["check", "{}"]));
    cx.add(hosts_entry("e.example.org").address("192.0.2.9").verify(["check", "{}"]));
    cx.add(assembled_file("/etc/f").from("/etc/f.d").verify(["check", "{}"]));
    cx.add(known_host("git.example.org").key(SSH_KEY).hashed());
    cx.add(synchronized_directory("/var/www/site").from(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/released/cf2cff53/programs/files/site"))
        .owner("root").group("root").file_mode(0o644).directory_mode(0o755).excluding(["/uploads"]).exclusive());
    cx.add(acl("/srv/share", "default:group:ops:rwx"));
    cx.add(acl("/srv/share", "user:anna").absent());
    cx.add(file_attributes("/var/log/audit.log").append_only().with("d").without("A"));
    cx.add(file_attributes("/etc/resolv.conf").immutable());
    cx.add(file_capabilities("/usr/bin/proxy").permitted(["cap_net_bind_service"]).inheritable(["cap_net_raw"]).not_effective());
    cx.add(file_capabilities("/usr/bin/old").absent());
    cx.add(download("/var/cache/app.tgz").url("https://example.org/app.tgz").sha256(DIGEST).mode(0o600).owner("root").group("root"));
    cx.add(download("/var/cache/list").url("https://example.org/list").without_digest().update_when_modified().mode(0o600).owner("root").group("root"));
    cx.add(archive("/opt/app").from("/var/cache/app.tgz").sha256(DIGEST).strip(1).mode(0o750).owner("root").group("root"));
    cx.add(archive_files("exporter").from("/var/cache/app.tgz").sha256(DIGEST).to("/usr/local/bin").strip(1).only(["exporter"])
        .excluding(["*.md"]).owner("root").group("root").file_mode(0o755).directory_mode(0o755));
    cx.add(user("anna").password_hash(secret()));
    cx.add(user("ben").initial_password_hash(secret()));
    cx.add(user("carl").lock_password());
    cx.add(package("local").from_file("/var/cache/local.deb"));
    cx.add(package_lists(MINUTE * 60));
    cx.add(package_upgrade().except("postgresql-15").allow_removals());
    cx.add(package_autoremove().purge());
    cx.add(alternative("editor", "/usr/bin/vim.basic"));
    cx.add(alternative("node", "/opt/node/bin/node").link("/usr/bin/node").priority(220).follower("npx", "/usr/bin/npx", "/opt/node/bin/npx").auto());
    cx.add(alternative("pager", "/usr/bin/most").absent());
    cx.add(debconf("slapd").string("slapd/domain", "example.org").boolean("slapd/purge", true).select("slapd/backend", "MDB")
        .multiselect("slapd/modules", ["a", "b"]).password("slapd/password1", secret()));
    cx.add(dpkg_divert("/etc/issue.net").to("/etc/issue.orig").package("shop").no_rename());
    cx.add(dpkg_divert("/etc/issue").absent());
    cx.add(pip_package("gunicorn").version("21.2.0").extra("gevent").virtualenv("/opt/shop").python("/usr/bin/python3")
        .index_url("https://example.org/simple").user("anna").variable("A", "b").timeout(MINUTE));
    cx.add(pip_package("shop").requirements("/srv/requirements.txt").virtualenv("/opt/shop").find_links("/srv/wheels").no_index());
    cx.add(pip_package("wheel").latest().virtualenv("/opt/shop"));
    cx.add(pip_package("old").absent().virtualenv("/opt/shop"));
    cx.add(npm_package("pm2").version("5.3.1").prefix("/opt/npm").registry("https://example.org/npm").ignore_scripts().variable("A", "b").timeout(MINUTE));
    cx.add(npm_package("@shop/theme").directory("/srv/theme").source("/srv/theme.tgz").user("anna"));
    cx.add(npm_package("yarn").latest());
    cx.add(npm_package("old").absent());
    cx.add(git_checkout("/srv/a", "https://example.org/a.git").tag("v2.1").depth(1).user("anna").token("deploy", secret()).submodules().discard_local_changes());
    cx.add(git_checkout("/srv/b", "git@example.org:b.git").branch("main").ssh_key(secret()).known_hosts("/etc/ssh/git_hosts").variable("A", "b").timeout(MINUTE).clone_only());
    cx.add(git_checkout("/srv/c", "https://example.org/c.git").commit(&DIGEST[..40]));
    cx.add(private_key("/etc/tls/ca.key").rsa(3072).mode(0o640).owner("root").group("root"));
    cx.add(private_key("/etc/tls/shop.key").ecdsa(384));
    cx.add(private_key("/etc/tls/other.key").ed25519());
    cx.add(private_key("/etc/tls/default.key"));
    cx.add(certificate("/etc/tls/ca.crt").key("/etc/tls/ca.key").common_name("Shop CA").subject("O", "Shop").authority().valid_days(3650).renew_within_days(60).mode(0o644).owner("root").group("root"));
    cx.add(certificate("/etc/tls/other.crt").key("/etc/tls/other.key").names(["other.example.org", "192.0.2.9"]));
    cx.add(certificate_request("/etc/tls/shop.csr").key("/etc/tls/shop.key").names(["shop.example.org"]).common_name("Shop").subject("O", "Shop").mode(0o644).owner("root").group("root"));
    cx.add(certificate_request("/etc/tls/ca.csr").key("/etc/tls/ca.key").common_name("Shop CA").authority());
    cx.add(certificate("/etc/tls/shop.crt").request("/etc/tls/shop.csr").signed_by("/etc/tls/ca.crt", "/etc/tls/ca.key"));
    cx.add(volume_group("data").device("/dev/vdb").device("/dev/vdc").extent_size("8M"));
    cx.add(logical_volume("data/logs").size("20G").lvcreate_options(["--stripes", "2"]));
    cx.add(filesystem("/dev/data/logs").fstype("ext4").label("logs").mkfs_options(["-m", "0"]).overwrite());
    cx.add(mount("/srv/logs").source("/dev/data/logs").fstype("ext4"));
    cx.add(mount("/var/www/logs").source("/srv/logs").options("bind,ro").now_only());
    cx.add(mount("/mnt/spare").source("/dev/vdd").fstype("xfs").unmounted());
    cx.add(swap("/swapfile").size("2G"));
    cx.add(swap("/old-swapfile").absent());
    cx.add(ufw().enabled().default_incoming("deny").default_outgoing("allow").default_routed("reject").logging("low"));
    cx.add(ufw_rule().limit().port("22/tcp"));
    cx.add(ufw_rule().allow().port("80,443/tcp").from("192.0.2.0/24").to("192.0.2.9").interface("eth0").comment("web"));
    cx.add(ufw_rule().deny().from("203.0.113.7").prepend());
    cx.add(ufw_rule().reject().outgoing().app("Mail"));
    cx.add(ufw_rule().allow().routed().port("53/udp").absent());
    Ok(())
}

fn red_hat(cx: &mut Cx<'_>) -> Result<()> {
    cx.add(firewalld_zone("edge").target("DROP"));
    cx.add(firewalld_zone("old").absent());
    cx.add(firewalld_default_zone("edge"));
    cx.add(firewalld_rule().service("ssh"));
    cx.add(firewalld_rule().port("8080/tcp").zone("internal"));
    cx.add(firewalld_rule().source("192.0.2.0/24").zone("internal"));
    cx.add(firewalld_rule().rich_rule("rule family=ipv4 source address=203.0.113.7 drop"));
    cx.add(firewalld_rule().masquerade().absent());
    cx.add(selinux_boolean("httpd_can_network_connect").value(true));
    cx.add(selinux_context("/srv/www(/.*)?").setype("httpd_sys_content_t"));
    cx.add(selinux_context("/srv/old").absent());
    Ok(())
}

fn steps(cx: &mut Cx<'_>) -> Result<()> {
    let config = cx.add(file("/etc/shop.toml").content("workers = 4\n"));
    cx.add(command(["make", "install"]).name("build").directory("/usr/src").user("root").variable("A", "b").private_variable("TOKEN", secret())
        .input("yes\n").time_out(MINUTE).creates("/usr/local/bin/app"));
    cx.add(command(["import", "{}"]).input_file("rows\n").argument("all").secret_argument_visible_to_all_users(secret()).unless(["imported"]).only_if(["ready"]));
    cx.add(command(["update-grub"]).refresh_only().rerun_on(config).immediately());
    cx.add(command(["report"]).on_every_apply().not_a_change());
    let cores = cx.observe(output_of(["nproc"]).parse::<u32>())?;
    let (uid, gid) = (cx.observe(uid_of("root"))?, cx.observe(gid_of("root"))?);
    cx.when_observed(cores.is(1), |cx| cx.add(file("/etc/workers").content("one\n")));
    cx.when_observed(cores.is_not(1), |cx| cx.add(file("/etc/workers").content("many\n")));
    cx.add(group("twin").observed_gid(&gid));
    cx.add(user("twin").observed_uid(&uid));
    cx.add(assertion("four cores").that(cores.is_at_least(4)));
    cx.add(assertion("mount the disk").command(["mountpoint", "-q", "/srv"]).name("mounted"));
    cx.add(assertion("create the file").file("/etc/ready"));
    cx.add(assertion("remove the file").file_absent("/etc/nologin"));
    cx.add(wait_for().port(8080).timeout(MINUTE).interval(Duration::from_secs(2)).name("port"));
    cx.add(wait_for().port_closed(8081));
    cx.add(wait_for().http("http://localhost:8080/health").containing("UP"));
    cx.add(wait_for().http_status("http://localhost:8080/login", 401));
    cx.add(wait_for().file("/run/ready"));
    cx.add(wait_for().file_absent("/run/busy"));
    cx.add(wait_for().command(["ready"]));
    cx.add(reboot().if_exists("/run/reboot-required").if_succeeds(["outdated"]).if_fails(["current"]).timeout(MINUTE).name("kernel").on_change_of(config));
    let api = |path: &str| http_request(format!("https://localhost:9200{path}"));
    cx.add(api("/health").basic_auth("admin", secret()).ca_certificate("/etc/ca.pem").client_certificate("/etc/a.crt", "/etc/a.key").containing("green").until(MINUTE));
    cx.add(api("/orders").method("PUT").json("{}").status(201).timeout(MINUTE).unless(api("/orders")).undo(api("/orders").method("DELETE")).name("orders"));
    cx.add(api("/flush").method("POST").header("X-Mode", "all").body("now").without_certificate_check().only_if(api("/dirty").follow_redirects()));
    cx.add(api("/reload").method("POST").refresh_only().rerun_on(config));
    cx.add(api("/ping").method("POST").on_every_apply());
    cx.add(api("/search").method("POST").read_only().until(MINUTE));
    cx.add(haproxy_server("app", "one").ready().master_socket("/run/master.sock").state_file("/var/lib/haproxy/state").timeout(MINUTE));
    cx.add(haproxy_server("app", "two").drained());
    Ok(())
}

fn containers(cx: &mut Cx<'_>) -> Result<()> {
    cx.add(container_image("example.org/shop:4").login("deploy", secret()).follow_tag().socket("/run/other.sock"));
    cx.add(container_image("localhost/tools:1").archive("/srv/tools.tar").podman());
    cx.add(container_image("example.org/old:1").absent());
    cx.add(container_network("backend").driver("bridge").subnet("172.30.0.0/24").gateway("172.30.0.1").internal().option("mtu", "1400").socket("/run/other.sock"));
    cx.add(container_network("old").podman().absent());
    cx.add(container_volume("data").driver("local").option("type", "tmpfs").socket("/run/other.sock"));
    cx.add(container_volume("old").podman().absent());
    cx.add(container("shop").socket("/run/other.sock").image("example.org/shop:4").command(["serve"]).entrypoint(["/init"]).variable("PASSWORD", secret())
        .publish("8080:80").volume("data:/data:ro").tmpfs("/tmp").network("backend").restart_policy("on-failure").restart_retries(3)
        .user("shop").directory("/srv").hostname("shop").label("a", "b").cap_add("NET_ADMIN").cap_drop("MKNOD").security_opt("no-new-privileges")
        .init().sysctl("net.core.somaxconn", "1024").read_only().memory(1 << 30).cpus(1.5).shm_size(1 << 26).ulimit("nofile", 1024, 4096)
        .health_check(["check"]).health_interval(MINUTE).health_timeout(MINUTE).health_start_period(MINUTE).health_retries(2).wait_until_healthy()
        .timeout(MINUTE).stop_timeout(MINUTE).host_config("OomScoreAdj", "100"));
    cx.add(container("job").podman().image("localhost/tools:1").privileged().pid_mode("host").ipc_mode("host").one_shot());
    cx.add(container("spare").socket("/run/other.sock").image("example.org/shop:4").volumes_from("shop").cgroupns_mode("host").stopped());
    cx.add(container("old").absent());
    cx.add(compose_project("shop").socket("/run/other.sock").file("/srv/compose.yml").variable("TOKEN", secret()).profile("web").one_shot("migrate").timeout(MINUTE));
    cx.add(compose_project("old").podman().absent());
    Ok(())
}

fn databases(cx: &mut Cx<'_>) -> Result<()> {
    cx.add(postgres_user("readers").login(false).port(5433));
    cx.add(postgres_user("shop").password(&secret()).superuser(false).createdb(true).createrole(false).replication(true).inherit(true)
        .bypassrls(false).connection_limit(10).member_of(["staff"]).not_member_of(["admins"]));
    cx.add(postgres_user("old").absent());
    cx.add(postgres_database("shop").owner("shop").encoding("UTF8").locale("C").template("template0").connection_limit(20));
    cx.add(postgres_database("other").lc_collate("C").lc_ctype("C").port(5433));
    cx.add(postgres_database("old").absent());
    cx.add(postgres_schema("billing", "shop").owner("shop"));
    cx.add(postgres_schema("old", "other").absent().port(5433));
    cx.add(postgres_extension("pg_trgm", "shop").schema("billing").version("1.6").cascade());
    cx.add(postgres_extension("old", "other").absent().port(5433));
    let rights = || postgres_privileges("staff", "shop");
    cx.add(postgres_privileges("PUBLIC", "other").revoke(["ALL"]).port(5433));
    cx.add(rights().grant(["CONNECT"]).with_grant_option());
    cx.add(rights().on_schema("billing").grant(["USAGE"]));
    cx.add(rights().on_table("billing", "bills").grant(["SELECT"]));
    cx.add(rights().on_sequence("billing", "numbers").grant(["USAGE"]));
    cx.add(rights().on_all_tables("public").grant(["SELECT"]).revoke_others());
    cx.add(rights().on_all_sequences("public").grant(["USAGE"]));
    cx.add(rights().on_future_tables("public", "shop").grant(["SELECT"]));
    cx.add(rights().on_future_sequences("public", "shop").grant(["USAGE"]));
    cx.add(mysql_database("shop").encoding("utf8mb4").collation("utf8mb4_unicode_ci").option_file("/etc/my.cnf"));
    cx.add(mysql_database("old").absent());
    cx.add(mysql_user("shop").host("192.0.2.%").password(&secret()).connection_limit(10).option_file("/etc/my.cnf"));
    cx.add(mysql_user("exporter").unix_socket());
    cx.add(mysql_user("").absent());
    cx.add(mysql_privileges("shop", "shop").host("192.0.2.%").on_table("bills").grant(["SELECT"]).revoke(["DROP"]).with_grant_option().option_file("/etc/my.cnf"));
    cx.add(mysql_privileges("exporter", "*").grant(["PROCESS"]).revoke_others());
    cx.add(mysql_variable("max_connections", 500).option_file("/etc/my.cnf"));
    Ok(())
}

#[derive(Role, Clone)]
#[role(name = "kinds")]
struct Kinds;

impl Declares for Kinds {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let host = cx.host().name().to_string();
        match host.trim_end_matches("-rocky") {
            "files" => files(cx),
            "edits" => edits(cx),
            "accounts" => accounts(cx),
            "settings" => settings(cx),
            "units" => units(cx),
            "packages" => packages(cx),
            "archives" => archives(cx),
            "tools" => tools(cx),
            "red-hat" => red_hat(cx),
            "steps" => steps(cx),
            "containers" => containers(cx),
            _ => databases(cx),
        }
    }
}

fn with_hosts(mut cluster: ClusterBuilder) -> Result<Cluster> {
    for name in ["files", "edits", "accounts", "settings", "units", "packages", "archives", "tools", "steps", "containers", "databases"] {
        cluster = cluster.hosts(host(name).os(Os::debian("12")));
    }
    for name in ["files-rocky", "accounts-rocky", "settings-rocky", "units-rocky", "packages-rocky", "red-hat"] {
        cluster = cluster.hosts(host(name).os(Os::new("rocky", "9")));
    }
    cluster.build()
}

pub fn cluster() -> Result<Cluster> {
    with_hosts(Cluster::new("kinds").role(Kinds))
}

/// Returns the same hosts without resources, so that all their managed resources are orphans.
pub fn emptied() -> Result<Cluster> {
    with_hosts(Cluster::new("kinds"))
}
