//! A cluster that uses the roles of other crates, and adjusts them without a fork.

use kerberos_roles::KerberosClient;
use mail_roles::MailServer;
use mesos_iac::prelude::*;
use mesos_iac::servers::Site;

fn cluster() -> Result<Cluster> {
    let keytab = || resource::<File>("/etc/krb5.keytab");
    let relay = line("/etc/postfix/main.cf")
        .matching("^relayhost")
        .content("relayhost = relay");
    let mail = host("mail")
        .role(MailServer)
        .role(KerberosClient)
        .replace(
            file("/etc/aliases").content("postmaster: ops\n"),
            "the team reads all mail",
        )
        .edit(relay, "we use a relay")
        .amend(file("/etc/mailname"), |file| file.mode(0o640), "audit rule 7")
        .amend(
            package("postfix"),
            |package| package.version("3.7.11"),
            "tested release",
        )
        .without(package("htop"), "not approved")
        .amend(service("dovecot"), |service| service.disabled().stopped(), "standby")
        .amend(
            service("postfix"),
            move |service| service.restart_on(keytab()),
            "Postfix reads the keytab once",
        );
    let web = host("web")
        .role(Site::new("a.example").root("/srv/a"))
        .role(Site::new("b.example").redirect_to("http://a.example"));
    Cluster::new("site").hosts(mail.and(web).os(Os::debian("12"))).build()
}

fn main() -> std::process::ExitCode {
    mesos_iac::main(cluster)
}

#[test]
fn snapshot_shows_the_amendments() {
    mesos_iac::assert_grouped_snapshot!("grouped", cluster());
}

#[test]
fn second_run_changes_nothing() {
    mesos_iac::assert_idempotent!(cluster());
}
