//! Definitions for the tests of `unmanaged`. `TESTBED_HOSTS` lists the hosts, and `unmanaged.case` selects the resources.

use crate::Case;
use mesos_iac::prelude::*;
use mesos_iac::unmanaged;

const CASE: Key<String> = Key::new("unmanaged.case");

const CASES: &[Case] = &[
    ("nothing", |_| Ok(())),
    ("parts", |cx| {
        cx.add(line("/etc/login.defs").matching("^UMASK").content("UMASK 027"));
        cx.add(line("/etc/issue.net").content("Welcome"));
        cx.add(file("/etc/shop.conf").content("").mode(0o600));
        cx.add(file("/etc/shop.rules").content("1\n"));
        cx.add(directory("/srv/shop"));
        cx.add(user("anna").create_home());
        cx.add(package("hello"));
        Ok(())
    }),
    ("crontab", |cx| {
        cx.add(mesos_iac::crontab("root").content("15 3 * * * date +\\%F\n"));
        Ok(())
    }),
];

#[derive(Role, Clone)]
#[role(name = "surveyed")]
struct Selected;

impl Declares for Selected {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let name = cx.get(CASE)?;
        let (_, declare) = CASES
            .iter()
            .find(|(own, _)| *own == name)
            .ok_or(Error::message("unknown case"))?;
        declare(cx)
    }
}

#[derive(Role, Clone)]
#[role(name = "uploads")]
#[expose(unmanaged::path("/srv/*/uploads").because("files of customers"))]
struct Uploads;

pub(crate) fn cluster() -> Result<Cluster> {
    let variable = |name| std::env::var(name).unwrap_or_default();
    let mut cluster = Cluster::new("unmanaged").set(CASE, "nothing").role(Selected);
    for name in variable("TESTBED_HOSTS")
        .split(' ')
        .filter_map(|host| host.split(':').next())
    {
        cluster = cluster.hosts(host(name));
    }
    if !variable("IGNORE").is_empty() {
        cluster = cluster
            .role(Uploads)
            .ignore(unmanaged::user("vendor*"), variable("IGNORE"));
        cluster = cluster.ignore(unmanaged::package("htop"), "operators install it as needed");
    }
    cluster.build()
}
