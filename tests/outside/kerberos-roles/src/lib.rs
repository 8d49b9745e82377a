//! A role of a third team.

use mesos_iac::prelude::*;

/// `domain` has the name of a mail setting by accident, and `admin` has it on purpose.
#[derive(Attributes)]
pub struct Kerberos {
    #[attr(default = "example.org")]
    domain: String,
    #[attr(default = "root", shared = true)]
    admin: String,
}

/// A Kerberos client.
#[derive(Role, Clone)]
#[role(name = "kerberos")]
#[resource(file("/etc/krb5.keytab").content(template!(source = "{{ admin }}@{{ domain }}\n", Kerberos)))]
pub struct KerberosClient;
