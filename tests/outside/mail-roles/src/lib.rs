//! A role that another team publishes.

use mesos_iac::prelude::*;

/// Settings without a prefix, which clash with those of `kerberos-roles`.
#[derive(Attributes)]
pub struct Mail {
    #[attr(default = "example.org")]
    domain: String,
    #[attr(default = "root")]
    admin: String,
}

/// Postfix with Dovecot.
#[derive(Role, Clone)]
#[role(name = "mail-server")]
#[resource(packages(["postfix", "dovecot-core", "htop"]))]
#[resource(main = file("/etc/postfix/main.cf").content(template!(source = "mydomain = {{ domain }}\nrelayhost =\n", Mail)))]
#[resource(file("/etc/aliases").content(template!(source = "postmaster: {{ admin }}\n", Mail)))]
#[resource(file("/etc/mailname").content("mail\n").mode(0o644))]
#[resource(service("postfix").enabled().running().restart_on(main))]
#[resource(service("dovecot").enabled().running())]
pub struct MailServer;

#[test]
fn role_converges_on_each_family() {
    mesos_iac::assert_idempotent!(
        mesos_iac::testing::one_host_per_family(Family::ALL)
            .role(MailServer)
            .build()
    );
}
