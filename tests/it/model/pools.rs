//! Pools, the protection of the client, and the compilation in chunks.

use crate::examples::EXAMPLES;
use crate::support::Lab;
use mesos_iac::pools::{Pool, pool};
use mesos_iac::prelude::*;
use mesos_iac::roles::Version;
use mesos_iac::roles::marathon::MarathonElsewhere;
use mesos_iac::roles::mesos::{AgentAddress, Mesos, MesosLayout};
use mesos_iac::roles::zookeeper::{ZooKeeper, ZooKeeperHost};
use mesos_iac::servers::{Client, Firewall, Port};
use mesos_iac::testing::{FakeCluster, compile_in_chunks};
use mesos_iac::workloads::marathon::{Constraint, app};
use mesos_iac::{CompiledHost, HostInput, InputValue, Inputs, RawValue, lint};

#[derive(Attributes)]
#[attributes(prefix = "pools")]
struct Settings {
    /// The case that the role declares.
    #[attr(default = "")]
    case: String,
}

#[derive(Debug, Clone)]
struct Token(Observed);

impl Endpoint for Token {}

#[derive(Role, Clone)]
#[role(name = "pool-case")]
struct Case;

impl Declares for Case {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        match cx.get(Settings::CASE)?.as_str() {
            "export" | "relay" => {
                let token = cx.observe(content_of("/out"))?;
                cx.expose(Token(token));
            }
            "client" => cx.expose(Client::of("cache")),
            "closed port" => cx.expose(Port::tcp("cache", 11211)),
            "open port" => cx.expose(Port::tcp("cache", 11211).open_to(["192.0.2.0/24"])),
            _ => {}
        }
        Ok(())
    }

    fn rolling_update(&self, cx: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        Ok(match cx.get(Settings::CASE)?.as_str() {
            "quorum" => Some(RollingUpdate::new(MaxUnavailable::OneWithQuorum)),
            "leader" => Some(RollingUpdate::one_at_a_time().leader_last(HostCheck::unit("leader"))),
            "rolling" => Some(RollingUpdate::one_at_a_time().health_check(HostCheck::http(80, "/"))),
            "late" => Some(RollingUpdate::one_at_a_time().after::<Early>()),
            _ => None,
        })
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let (out, peers) = (file("/out"), cx.hosts_with::<Self>());
        let out = match cx.get(Settings::CASE)?.as_str() {
            "name" => out.content(cx.name().as_str().len().to_string()),
            "host.name" => out.content(template!(source = "{{ host.name | upper }}", Settings)),
            "inventory_hostname" => out.content(template!(
                source = "{{ inventory_hostname }}",
                Settings,
                dialect = "ansible"
            )),
            "address" => out.content(cx.addr()?.to_owned()),
            "host.address" => out.content(template!(source = "{{ host.address }}", Settings)),
            "ansible_host" => out.content(template!(source = "{{ ansible_host }}", Settings, dialect = "ansible")),
            "facts" => out.content(cx.facts()?.memory_mib().to_string()),
            "facts.kernel" => out.content(template!(source = "{{ facts.kernel }}", Settings)),
            "ansible_kernel" => out.content(template!(
                source = "{{ ansible_kernel }}",
                Settings,
                dialect = "ansible"
            )),
            "peer facts" => out.content(peers[0].facts()?.memory_mib().to_string()),
            "peers" => out.content(peers.iter().map(|peer| peer.name().as_str()).collect::<String>()),
            "groups" => out.content(template!(
                source = "{{ groups.all | join }}",
                Settings,
                dialect = "ansible"
            )),
            "own value" => out.content(cx.observe(content_of("/in").or("own"))?),
            "import" | "relay" => {
                let mut tokens = cx.endpoints::<Token>().into_iter();
                out.content(tokens.find(|(host, _)| *host != cx.host()).unwrap().1.0)
            }
            "drain" => {
                cx.during_update_of::<Self>(&peers[0], file("/out").content("down"))?;
                out.content("up")
            }
            other => out.content(other.to_owned()),
        };
        cx.add(out);
        Ok(())
    }
}

#[derive(Role, Clone)]
#[role(name = "pool-early")]
#[resource(file("/early").content("1"))]
struct Early;

#[derive(Role, Clone, PartialEq)]
#[role(name = "pool-removal")]
struct Removal(u8);

impl Declares for Removal {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let wanted = || directory("/etc/systemd/system/timers.target.wants").exclusive();
        match self.0 {
            0 => _ = cx.add(package("curl").absent()),
            1 => _ = cx.add(service("mesos-iac-pull.timer").stopped()),
            2 => _ = cx.add(service("mesos-iac-pull.timer").disabled()),
            3 => _ = cx.add(service("mesos-iac-pull").masked()),
            4 => _ = cx.add(file("/etc/systemd/system/mesos-iac-pull.timer").absent()),
            5 => _ = cx.add(symlink("/etc/systemd/system/mesos-iac-pull.service", "/dev/null")),
            6 => _ = cx.add(wanted()),
            7 => _ = cx.add(directory("/var/lib/mesos-iac").absent()),
            _ => {
                cx.add(wanted().keeping(["mesos-iac-*"]));
                cx.add(service("mesos-iac-pull.timer").enabled().running());
                cx.add(package("curl-minimal").absent());
                cx.add(package("curl"));
            }
        }
        Ok(())
    }
}

fn workers() -> Pool {
    pool("workers").at_most(50)
}

/// Returns a cluster with the hosts `h0`, `h1` and so on, one for each case.
fn named(cases: &[&str]) -> ClusterBuilder {
    let hosts = hosts(format!("h[0-{}]", cases.len() - 1)).set_each(Settings::CASE, cases.iter().copied());
    Cluster::new("shop").role(Case).hosts(hosts)
}

fn with_pool(host_case: &str, pool_case: &str) -> Cluster {
    named(&[host_case])
        .pool(workers().set(Settings::CASE, pool_case))
        .build()
        .unwrap()
}

fn output(host: Option<&CompiledHost>) -> String {
    host.unwrap().catalog.get::<File>("/out").unwrap().text().unwrap()
}

#[track_caller]
fn assert_contains(text: impl ToString, part: &str) {
    let text = text.to_string();
    assert!(text.contains(part), "missing {part:?} in:\n{text}");
}

fn mesos() -> Mesos {
    Mesos::new(Version::new(1, 11, 0), MesosLayout::environment_file())
}

fn masters() -> Hosts {
    let masters = hosts("master-[1-3]").addrs(["192.0.2.1", "192.0.2.2", "192.0.2.3"]);
    masters
        .set_each(ZooKeeperHost::ID, [1, 2, 3])
        .role(ZooKeeper::new())
        .role(mesos().master())
}

#[test]
fn lookups_list_only_named_hosts() {
    for case in ["peers", "groups"] {
        let cluster = with_pool(case, case);
        let compiled = cluster.compile().unwrap();
        assert_eq!((cluster.hosts().len(), compiled.hosts.len()), (1, 1));
        assert_eq!(cluster.host_index("workers"), None);
        assert_eq!(
            [compiled.host("h0"), compiled.pool("workers")].map(output),
            ["h0", "h0"]
        );
        assert_contains(crate::support::snapshot_of(&cluster), "host h0\npool workers\n");
    }
}

#[test]
fn member_uses_own_values_and_those_of_hosts() {
    for (case, expected) in [("import", "export"), ("own value", "own")] {
        let mut fake = FakeCluster::new(&with_pool("export", case)).unwrap();
        assert_eq!(fake.apply().failures(), [""; 0]);
        assert_eq!(fake.host("workers").system().text("/out").unwrap(), expected);
    }
    assert_eq!(
        output(with_pool("", "rolling").compile().unwrap().pool("workers")),
        "rolling"
    );
}

#[test]
fn pool_rejects_features_of_named_hosts() {
    for (cases, message) in [
        (&["name", "host.name", "inventory_hostname"][..], "cannot use the name"),
        (&["address", "host.address", "ansible_host"], "cannot use the address"),
        (
            &["facts", "facts.kernel", "ansible_kernel"],
            "cannot use the saved facts",
        ),
        (&["export"], "a pool cannot export"),
        (&["quorum", "leader"], "a pool cannot update"),
        (&["drain"], "a pool cannot take part"),
    ] {
        for case in cases {
            let problems = with_pool("rolling", case).compile().expect_err(case);
            assert_eq!(problems.len(), 1, "{problems}");
            assert_contains(&problems, &format!("role pool-case: {message}"));
            for part in ["[invalid-in-pool] workers: ", "pools.rs:", "hint: "] {
                assert_contains(&problems, part);
            }
        }
    }
}

#[test]
fn amendment_removes_the_use_of_a_name() {
    let workers = workers().set(Settings::CASE, "inventory_hostname");
    let cluster = named(&[""]).pool(workers.replace(file("/out").content("any"), "members have no names"));
    assert_eq!(
        output(cluster.build().unwrap().compile().unwrap().pool("workers")),
        "any"
    );
}

#[test]
fn invalid_pool_is_rejected() {
    for (invalid, message) in [
        (pool("workers"), "missing limit"),
        (pool("workers").at_most(0), "expected 1-100000"),
        (pool("a/b").at_most(1), "invalid pool name"),
        (pool("h0").at_most(1), "give the pool a name"),
        (workers().appliance("none"), "unknown appliance"),
    ] {
        assert_contains(named(&[""]).pool(invalid).build().unwrap_err(), message);
    }
}

#[test]
fn inputs_set_only_the_attributes_of_a_pool() {
    let apply = |pattern: &str| {
        let section = HostInput {
            pattern: pattern.to_owned(),
            address: Some("192.0.2.1".to_owned()),
            attributes: vec![InputValue {
                key: "pools.case".to_owned(),
                value: RawValue::Text("input".to_owned()),
                origin: String::new(),
            }],
            ..HostInput::default()
        };
        with_pool("", "").with_inputs(&Inputs {
            hosts: vec![section],
            ..Inputs::default()
        })
    };
    let compiled = apply("*").unwrap().compile().unwrap();
    assert_eq!(output(compiled.pool("workers")), "input");
    assert_eq!(compiled.pool("workers").unwrap().catalog.declared.address, None);
    assert_contains(apply("workers").unwrap_err(), "which have no `address`");
}

#[test]
fn commands_show_a_pool_but_do_not_run_on_it() {
    let lab = Lab::new("photon_agents");
    for (arguments, part) in [
        ("check", "3 hosts, 1 pool, "),
        ("list hosts workers --format json", "\"pool_limit\": 5000"),
        ("list roles workers", "10 % at a time"),
        ("render workers --only role=docker", "==> workers:/etc/default/docker"),
        ("explain workers", "pool of at most 5000 members"),
        ("graph workers", "mesos-slave"),
        ("diff --save -", "\"workers\""),
    ] {
        assert_contains(
            lab.run(&arguments.split(' ').collect::<Vec<_>>()).expect(0).stdout,
            part,
        );
    }
    let apply = |limit| lab.run(&["apply", "--sandbox", "{lab}/hosts", "--limit", limit]);
    for limit in ["workers", "photon-1,work*", "!photon-*"] {
        assert_contains(apply(limit).expect(1).stderr, "enroll --pool workers");
    }
    apply("role=docker").expect(0);
    assert!(lab.exists("hosts/photon-1") && !lab.exists("hosts/workers"));
}

#[test]
fn mesos_agents_of_a_pool_count_for_placement() {
    let define = |address, instances| {
        let marathon = MarathonElsewhere::at(([192, 0, 2, 9], 8080), Version::new(1, 4, 0));
        let web = app("/web").cmd("serve").instances(instances);
        let web = web
            .constraint(Constraint::unique("hostname"))
            .constraint(Constraint::like("hostname", "vm-.*"));
        let cluster = Cluster::new("shop").hosts(masters().role(marathon)).workload(web);
        cluster
            .pool(workers().role(mesos().agent().address(address)))
            .build()
            .unwrap()
    };
    let detected = || AgentAddress::OfInterface("eth*".to_owned());
    let cluster = define(detected(), 50);
    assert_eq!(lint::check(&cluster, &cluster.compile().unwrap()).found, []);
    assert_contains(define(detected(), 51).compile().unwrap_err(), "allows only 50");
    assert_contains(define(AgentAddress::Declared, 1).compile().unwrap_err(), "OfInterface");
}

#[test]
fn lint_finds_a_firewall_that_blocks_members() {
    for (case, is_blocked) in [("closed port", true), ("open port", false)] {
        let cluster = named(&[case]).hosts_matching("h0", |host| host.os(Os::debian("12")).role(Firewall));
        let cluster = cluster.pool(workers().set(Settings::CASE, "client")).build().unwrap();
        let warnings = lint::check(&cluster, &cluster.compile().unwrap())
            .warnings()
            .to_string();
        assert_eq!(warnings.contains("members of a pool"), is_blocked, "{warnings}");
    }
}

#[test]
fn client_is_protected_in_pools_and_on_enrolled_hosts() {
    for case in 0..=8 {
        let cluster = || Cluster::new("shop").role(Removal(case));
        let named = cluster().hosts(host("web")).build().unwrap();
        assert!(compile_in_chunks(&named, 1, &[]).unwrap().equals_whole);
        let in_pool = cluster().pool(workers()).build().unwrap().compile().err();
        for problems in [in_pool, compile_in_chunks(&named, 1, &["web"]).err()] {
            match case {
                8 => assert_eq!(problems, None),
                _ => assert_contains(problems.unwrap(), "[stops-pulling]"),
            }
        }
    }
}

#[test]
fn chunks_of_examples_equal_the_whole() {
    for (name, cluster, _) in EXAMPLES {
        assert!(
            compile_in_chunks(&cluster().unwrap(), 2, &[]).unwrap().equals_whole,
            "{name}"
        );
    }
}

#[test]
fn chunks_keep_the_effects_of_later_hosts() {
    let facts = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(
        &facts,
        include_str!("../model/templates/facts.json").replace("\"web\"", "\"h0\""),
    )
    .unwrap();
    let cluster = named(&[
        "rolling",
        "quorum",
        "leader",
        "import",
        "export",
        "drain",
        "peer facts",
        "late",
    ]);
    let cluster = cluster.role(Early).facts_file(facts.path()).build().unwrap();
    let result = compile_in_chunks(&cluster, 1, &[]).unwrap();
    assert!(result.equals_whole);
    assert_eq!(
        result.controlled_roles,
        [
            "h0 pool-case: h5 drains it",
            "h1 pool-case: it must keep a quorum",
            "h2 pool-case: its leader goes last"
        ]
    );
}

#[test]
fn chunks_keep_the_checks_across_hosts() {
    for (cluster, message) in [
        (named(&["relay", "", "relay"]), "hosts wait for each other"),
        (named(&["", "drain"]), "has no rolling update on h0"),
        (named(&["", ""]).without(file("/other"), "unused"), "invalid-amendment"),
    ] {
        let cluster = cluster.build().unwrap();
        let problems = compile_in_chunks(&cluster, 1, &[]).unwrap_err();
        assert_contains(&problems, message);
        assert_eq!(problems, cluster.compile().unwrap_err());
    }
}

#[test]
fn lints_compare_the_hosts_of_different_chunks() {
    // The masters lie in two chunks. The first and the last agent share an address.
    let agents = hosts("agent-[1-15]").addrs((0..15).map(|index| format!("192.0.2.{}", 10 + index % 14)));
    let cluster = Cluster::new("shop")
        .hosts(agents.role(mesos().agent()))
        .hosts(masters())
        .build()
        .unwrap();
    let result = compile_in_chunks(&cluster, 8, &[]).unwrap();
    assert!(result.equals_whole);
    assert_contains(result.findings.errors(), "[address-twice]");
    assert_eq!(result.findings, lint::check(&cluster, &cluster.compile().unwrap()));
}
