//! Workloads for `bench.sh kinds`. Each has 1,000 resources on the host `BENCH_HOST`. `BENCH_GROUP` selects the
//! workload:
//!
//! - `files`: only `file` resources, which is the baseline;
//! - `mix`: all of [`MIX`], as on a large host with applications and their databases;
//! - `local`: 1,001 resources of [`LOCAL`], which are checked without querying a server;
//! - the name of a group, such as `postgres`: several copies of that group's resources. Groups that are slow to create
//!   get fewer copies, and `file` resources make up the rest.
//!
//! `bench-kinds-host.sh` prepares the files, packages and repositories that the resources use.

use mesos_iac::prelude::*;

const RESOURCE_COUNT: usize = 1000;

/// A series of similar resources: their count, and a function that declares one of them, given its index.
type Series = (usize, fn(&mut Cx<'_>, usize));

/// A group of resources, as `(name, copies, series)`. `copies` multiplies the count of each series that has more than
/// one resource.
type Group = (&'static str, usize, &'static [Series]);

macro_rules! series {
    ($($count:literal: |$index:pat_param| $resource:expr;)+) => {
        &[$(($count, |cx, $index| {
            cx.add($resource);
        })),+]
    };
}

/// The groups that make up the workload `mix`, which declares each group once. The number of copies applies only when a
/// group is benchmarked alone.
const MIX: &[Group] = &[
    ("edits", 4, EDITS),
    ("accounts", 5, ACCOUNTS),
    ("trees", 12, TREES),
    ("machine", 12, MACHINE),
    ("packages", 4, PACKAGES),
    ("postgres", 2, POSTGRES),
    ("mysql", 4, MYSQL),
    ("languages", 5, LANGUAGES),
    ("git", 5, GIT),
    ("ufw", 1, UFW),
    ("containers", 1, CONTAINERS),
    ("http", 5, HTTP),
];

/// The groups that make up the workload `local`, each with its number of copies.
const LOCAL: &[Group] = &[
    ("edits", 1, EDITS),
    ("accounts", 1, ACCOUNTS),
    ("trees", 2, TREES),
    ("machine", 2, MACHINE),
    ("packages", 2, PACKAGES),
    ("languages", 1, LANGUAGES),
    ("ufw", 1, UFW),
];

/// The group of firewalld resources. It is not part of [`MIX`], because `MIX` already uses ufw and a host can have only
/// one firewall.
const FIREWALLD: Group = (
    "firewalld",
    1,
    series! { 10: |n| firewalld_rule().port(format!("{}/tcp", 9000 + n)); },
);

const EDITS: &[Series] = series! {
    100: |n| line(edited_file_path(n)).matching(&format!(r"^#?\s*line_{n}\s*=")).content(format!("line_{n} = on"));
    80: |n| ini_setting(edited_file_path(n), "main", &format!("key_{n}")).value("on");
    30: |n| block(edited_file_path(n), &format!("block-{n}")).content(format!("first_{n} = 1\nsecond_{n} = 2\n"));
    10: |n| replacement(edited_file_path(n), &format!("^setting_{} = default$", n % 10)).with(format!("setting_{} = on", n % 10));
    30: |n| hosts_entry(format!("node-{n}")).address(format!("10.0.0.{}", n + 1));
};

const ACCOUNTS: &[Series] = series! {
    120: |n| authorized_key(format!("user{}", n / 3), public_key(n));
    60: |n| group_member(["adm", "users", "staff"][n % 3], format!("user{}", n / 3));
    20: |n| sudo_rule(format!("rule-{n}")).user(&format!("user{n}")).command("/usr/bin/systemctl restart app");
};

const TREES: &[Series] = series! {
    60: |n| copy(format!("/srv/bench/copy-{n}")).from("/etc/services.bench");
    20: |n| recursive_permissions(format!("/srv/bench/tree-{n}")).owner("daemon").file_mode(0o640);
};

const MACHINE: &[Series] = series! {
    40: |n| logrotate(format!("app-{n}")).path(&format!("/var/log/app-{n}.log")).frequency("daily").rotate(7);
    20: |n| tmpfiles(format!("app-{n}")).entry(format!("d /run/app-{n} 0750 daemon daemon"));
    10: |n| kernel_module(format!("unused{n}")).blacklist().boot_only();
    6: |n| mount(format!("/srv/bench/mount-{n}")).source("tmpfs").fstype("tmpfs").options("size=1m");
    1: |_| locale("eo");
    1: |_| timezone("Europe/Berlin");
    1: |_| hostname("bench-kinds");
    1: |_| ca_certificate("bench").content(include_str!("life_cycles/authority.crt"));
};

const PACKAGES: &[Series] = series! {
    20: |n| debconf(format!("app{n}")).string(&format!("app{n}/name"), "bench");
    20: |n| alternative(format!("tool-{n}"), "/usr/bin/true").link(&format!("/usr/local/bin/tool-{n}"));
    10: |n| dpkg_divert(format!("/etc/diverted-{n}"));
};

/// The PostgreSQL resources. Each database has five users, two extensions and twelve resources for privileges.
const POSTGRES: &[Series] = series! {
    5: |n| postgres_database(format!("db{n}")).owner(format!("user{}", n * 5)).encoding("UTF8");
    25: |n| postgres_user(format!("user{n}")).password(&Secret::from_env("BENCH_PASSWORD"));
    10: |n| postgres_extension(["pg_trgm", "hstore"][n % 2], format!("db{}", n / 2));
    20: |n| postgres_reader_privileges(n).grant(["CONNECT"]);
    20: |n| postgres_reader_privileges(n).on_schema("public").grant(["USAGE"]);
    20: |n| postgres_reader_privileges(n).on_future_tables("public", format!("user{}", n / 4 * 5)).grant(["SELECT"]);
};

const MYSQL: &[Series] = series! {
    10: |n| mysql_database(format!("db{n}")).encoding("utf8mb4");
    20: |n| mysql_user(format!("user{n}")).password(&Secret::from_env("BENCH_PASSWORD"));
    20: |n| mysql_privileges(format!("user{n}"), format!("db{}", n / 2)).grant(["ALL"]);
    10: |n| mysql_privileges(format!("user{n}"), "*").grant(["PROCESS"]);
};

const LANGUAGES: &[Series] = series! {
    80: |n| pip_package(format!("lib{n}")).version("1.0").virtualenv("/opt/bench");
    15: |n| npm_package(format!("lib{n}")).version("1.0.0");
};

const GIT: &[Series] = series! {
    5: |n| git_checkout(format!("/srv/bench/checkout-{n}"), "file:///srv/origin").branch("main");
};

const UFW: &[Series] = series! {
    1: |_| ufw().enabled();
    1: |_| ufw_rule().allow().port("22/tcp");
    1: |_| nftables_table("bench").rules("chain input { type filter hook input priority 10; tcp dport 23 drop; }");
    37: |n| ufw_rule().allow().port(format!("{}/tcp", 9000 + n)).from("10.0.0.0/8");
};

const CONTAINERS: &[Series] = series! {
    1: |_| container_image("localhost/bench:1");
    4: |n| container_network(format!("net-{n}")).subnet(format!("172.30.{n}.0/24"));
    15: |n| container_volume(format!("data-{n}"));
    10: |n| container(format!("app-{n}")).image("localhost/bench:1").network("none")
        .command(["/bin/busybox", "sleep", "9999"]).volume(format!("data-{n}:/data"));
};

const HTTP: &[Series] = series! {
    5: |n| http_request(format!("http://127.0.0.1:8080/version?{n}"));
    5: |n| assertion(format!("create the tree {n}")).file(&format!("/srv/bench/tree-{n}"));
};

fn edited_file_path(index: usize) -> String {
    format!("/etc/bench/edited-{}", index / 10)
}

/// Returns a well-formed SSH public key that differs for each index. No matching private key exists.
fn public_key(index: usize) -> String {
    format!("ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAID9gMHE67wTrY2QD1UN63z41g7tJ0WS8/9WftqZ7{index:04} key-{index}")
}

fn postgres_reader_privileges(index: usize) -> mesos_iac::PostgresPrivilegesBuilder {
    let database = index / 4;
    postgres_privileges(format!("user{}", database * 5 + 1 + index % 4), format!("db{database}"))
}

/// Role that declares the resources of the workload `name`.
#[derive(Role, Clone)]
#[role(name = "workload")]
struct SelectedWorkload {
    name: String,
}

impl Declares for SelectedWorkload {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let groups: Vec<Group> = match MIX.iter().chain([&FIREWALLD]).find(|group| group.0 == self.name) {
            Some(group) => vec![*group],
            None if self.name == "mix" => MIX.iter().map(|&(name, _, series)| (name, 1, series)).collect(),
            None if self.name == "local" => LOCAL.to_vec(),
            None if self.name == "files" => Vec::new(),
            None => return Err(Error::message(format!("unknown workload {:?}", self.name))),
        };
        let mut declared = 0;
        for (_, multiplier, series) in groups {
            for &(count, declare) in series {
                let count = if count == 1 { 1 } else { count * multiplier };
                (0..count).for_each(|index| declare(cx, index));
                declared += count;
            }
        }
        for index in declared..RESOURCE_COUNT {
            let lines: Vec<String> = (0..20).map(|line| format!("setting_{line} = {index}\n")).collect();
            let path = format!("/etc/bench/file-{index}");
            cx.add(file(path).content(lines.concat()).mode("0644"));
        }
        Ok(())
    }
}

pub(crate) fn cluster() -> Result<Cluster> {
    let [name, group] = ["BENCH_HOST", "BENCH_GROUP"].map(|name| std::env::var(name).unwrap_or_default());
    let machine = host(&name).os(Os::any("debian")).role(SelectedWorkload { name: group });
    Cluster::new("kind-workload").hosts(machine).build()
}
