//! Defines the test cases for ACLs, capabilities, known hosts, assembled files, lookups, TLS keys and certificates, and
//! database schemas and variables.

use crate::Case;
use mesos_iac::prelude::*;

fn access_value_from_environment() -> String {
    std::env::var("ACCESS_VALUE").unwrap_or_default()
}

pub(super) const CASES: &[Case] = &[
    ("acl", |cx| {
        cx.add(acl("/srv/share", "user:nosudo:rwx"));
        cx.add(acl("/srv/share", "g:auditors:rx"));
        cx.add(acl("/srv/share", "default:user:deploy:rw"));
        cx.add(acl("/srv/share", "user:deploy").absent());
        cx.add(group("auditors"));
        Ok(())
    }),
    ("acl-link", |cx| {
        cx.add(acl("/home/nosudo/link", "user:nosudo:r"));
        Ok(())
    }),
    ("capabilities", |cx| {
        let capabilities = file_capabilities("/srv/cat").permitted(["CAP_DAC_READ_SEARCH", "net_raw"]);
        cx.add(capabilities.inheritable(["cap_syslog"]));
        cx.add(file("/srv/cat").owner("daemon"));
        Ok(())
    }),
    ("known-hosts", |cx| {
        let key = cx.observe(content_of("/etc/ssh/ssh_host_ed25519_key.pub"))?;
        cx.add(known_host("LocalHost").key(key.clone()));
        cx.add(known_host("git").port(2222).key(key).hashed());
        cx.add(known_host("retired").absent());
        Ok(())
    }),
    ("assembled", |cx| {
        let rules = assembled_file("/srv/rules").from("/srv/rules.d").header("# assembled");
        cx.add(rules.verify(["visudo", "-cf", "{}"]));
        cx.add(file("/srv/rules.d/20-b").content("daemon ALL=/bin/b").mode(0o600));
        cx.add(file("/srv/rules.d/30-old").absent());
        Ok(())
    }),
    ("lookups", declare_lookups),
    ("tls", declare_keys_and_certificates),
    ("key-as-file", |cx| {
        cx.add(file("/srv/tls/spare.key"));
        Ok(())
    }),
    ("tls-mismatch", |cx| {
        cx.add(private_key("/srv/tls/web.key").rsa(4096));
        cx.add(private_key("/srv/tls/empty.key"));
        cx.add(certificate("/srv/tls/ca.key").key("/srv/tls/own.key").names(["a"]));
        Ok(())
    }),
    ("tls-no-authority", |cx| {
        let wrong = certificate("/srv/tls/wrong.crt").key("/srv/tls/own.key").names(["a"]);
        cx.add(wrong.signed_by("/srv/tls/web.crt", "/srv/tls/web.key"));
        Ok(())
    }),
    ("servers", |cx| {
        cx.add(service("postgresql").running());
        cx.add(service("mariadb").running());
        cx.add(package("postgresql"));
        cx.add(package("mariadb-server").provides_unit("mariadb"));
        Ok(())
    }),
    ("attributes-of-role", |cx| {
        let admin = postgres_user("admin").createrole(true).replication(true);
        cx.add(admin.inherit(false).bypassrls(true));
        Ok(())
    }),
    ("schema", |cx| {
        cx.add(
            postgres_privileges("PUBLIC", "postgres")
                .on_schema("O'dd")
                .grant(["USAGE"]),
        );
        cx.add(postgres_schema("O'dd", "postgres").owner("shop"));
        cx.add(postgres_user("shop"));
        Ok(())
    }),
    ("variables", |cx| {
        cx.add(mysql_variable("max-connections", 321));
        cx.add(mysql_variable("slow_query_log", "on"));
        cx.add(mysql_variable("local_infile", false));
        cx.add(mysql_variable("long_query_time", 2.5));
        cx.add(mysql_variable("sql_mode", "no_zero_date,ANSI_QUOTES"));
        Ok(())
    }),
    ("rounded-variable", |cx| {
        cx.add(mysql_variable("max_allowed_packet", 1_000_001));
        Ok(())
    }),
];

fn declare_lookups(cx: &mut Cx<'_>) -> Result<()> {
    macro_rules! write_values {
        ($($name:literal: $observation:expr,)*) => {$(
            let value = cx.observe($observation)?;
            cx.add(file(concat!("/srv/values/", $name)).content(value));
        )*};
    }
    write_values! {
        "a": uid_of("deploy"),
        "b": primary_gid_of("deploy"),
        "c": home_of("deploy"),
        "d": gid_of("observed"),
        "e": version_of("bash"),
        "f": user_exists("deploy"),
        "g": user_exists("missing"),
        "h": group_exists("missing"),
        "i": unit_exists("systemd-journald"),
        "j": unit_exists("missing"),
        "k": unit_is_active("systemd-journald"),
        "l": unit_is_active("missing"),
        "m": package_is_installed("bash"),
        "n": package_is_installed("missing"),
        "o": version_of("missing").or("none"),
        "p": paths_in("/etc", "passw?"),
    }
    cx.add(directory("/srv/values"));
    cx.add(group("observed"));
    Ok(())
}

#[expect(clippy::unnecessary_wraps, reason = "all definitions have this signature")]
fn declare_keys_and_certificates(cx: &mut Cx<'_>) -> Result<()> {
    let signed = |path: &str| certificate(path).signed_by("/srv/tls/ca.crt", "/srv/tls/ca.key");
    let web = signed("/srv/tls/web.crt").key("/srv/tls/web.key");
    cx.add(
        web.names(["Web.example.org", "*.web.example.org", "10.0.0.9", "fd00::9"])
            .names(access_value_from_environment().split_whitespace()),
    );
    cx.add(
        signed("/srv/tls/remote.crt")
            .request("/srv/tls/own.csr")
            .names(["granted"]),
    );
    let authority = certificate("/srv/tls/ca.crt").key("/srv/tls/ca.key").authority();
    cx.add(
        authority
            .subject("C", "DE")
            .subject("O", "Müller, A/B + \\ \"C\"")
            .common_name("Test CA"),
    );
    cx.add(
        certificate("/srv/tls/own.crt")
            .key("/srv/tls/own.key")
            .names(["own"])
            .valid_days(10),
    );
    cx.add(
        certificate_request("/srv/tls/own.csr")
            .key("/srv/tls/own.key")
            .names(["requested"]),
    );
    cx.add(private_key("/srv/tls/ca.key"));
    cx.add(private_key("/srv/tls/web.key").rsa(2048).group("daemon").mode(0o640));
    cx.add(private_key("/srv/tls/own.key").ed25519());
    cx.add(private_key("/srv/tls/spare.key").ecdsa(384));
    Ok(())
}
