mod roles;
mod settings;

use mesos_iac::prelude::*;
use settings::Settings;
use std::process::ExitCode;

fn cluster() -> Result<Cluster> {
    let web_1 = host("web-1")
        .addr("192.0.2.1")
        .user("root")
        .os(Os::debian("12"))
        .set(Settings::WIKI_WORKERS, 4);
    let web_2 = host("web-2")
        .addr("192.0.2.2")
        .user("root")
        .os(Os::debian("12"))
        .role(roles::OnlyWeb2)
        .set(Settings::WIKI_WORKERS, 8);
    Cluster::new("from_hosts")
        .hosts(web_1)
        .hosts(web_2)
        .role(roles::Accounts)
        .role(roles::Base)
        .role(roles::Wiki)
        .build()
}

fn main() -> ExitCode {
    mesos_iac::main(cluster)
}

#[cfg(test)]
mod tests {
    #[test]
    fn definition_compiles() {
        super::cluster().unwrap().compile().unwrap();
    }
}
