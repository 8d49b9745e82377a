//! Variables that belong to one use of a role, and those of inputs and connections. `tests/imported/variables/plays` compares the
//! precedence with Ansible.

use super::{Probe, Project, Run, assert_contains, x_printed};
use mesos_iac::import::ansible::Step;
use mesos_iac::model::{HostInput, InputValue, Inputs, RawValue};
use mesos_iac::prelude::*;

fn probe() -> Step {
    Step::role(Probe { run: Run(x_printed) })
}

fn with_plays(project: &Project, plays: Vec<(&str, Vec<Step>)>) -> Cluster {
    let inventory = project.inventory();
    let files = plays
        .into_iter()
        .fold(inventory.variable_files(), |files, (hosts, steps)| {
            files.play(hosts, steps)
        });
    files
        .apply_to(Cluster::new("lab").hosts(inventory.group("all")).build().unwrap())
        .unwrap()
}

fn input(key: &str, text: &str) -> InputValue {
    InputValue {
        key: key.to_owned(),
        value: RawValue::Text(text.to_owned()),
        origin: "--set".to_owned(),
    }
}

fn with_set(cluster: Cluster, key: &str, text: &str) -> Result<Cluster, mesos_iac::model::Problems> {
    cluster.with_inputs(&Inputs {
        attributes: vec![input(key, text)],
        hosts: Vec::new(),
    })
}

#[test]
fn role_sees_only_its_play_and_earlier_tasks() {
    let project = Project::new(&[
        ("hosts", "a x=own\nb x=own"),
        ("1.yml", "x: 1"),
        ("2.yml", "x: 2"),
        ("next.yml", "x: '{{ x }}+'"),
    ]);
    let [one, two, next] = &["1.yml", "2.yml", "next.yml"].map(|name| project.path(name));

    for (before, own, expected) in [
        (Step::vars_file(one), probe(), "own|own"),
        (Step::include_vars(one), probe(), "1|own"),
        (Step::include_vars(one).when("x == 'other'"), probe(), "own|own"),
        (Step::include_vars(one), probe().vars(two), "1|2"),
        (Step::include_vars(one), probe().parameters(two), "2|2"),
        (
            Step::set_fact(next),
            probe().steps([Step::set_fact(next)]),
            "own++|own+",
        ),
    ] {
        let plays = vec![("a", vec![before]), ("all", vec![own, Step::include_vars(two)])];
        assert_eq!(project.results(&with_plays(&project, plays)), expected);
    }
}

#[test]
fn unknown_value_never_becomes_a_default() {
    let project = Project::new(&[("hosts", "a x=default"), ("Debian.yml", "x: 1")]);
    let file = || Step::include_vars(project.path("Debian.yml"));

    for (step, expected) in [
        (
            Step::first_found(["{{ ansible_os_family }}"], [("Debian", file())]),
            "facts --save",
        ),
        (
            Step::first_found(["{{ x }}"], [("Debian", file())]),
            "no case for [\"default\"]",
        ),
        (file().when("ansible_eth1 is defined"), "facts --save"),
        (file().unsupported("it has a loop"), "it has a loop"),
        (Step::unknown(["x"]), "only a run of Ansible knows `x`"),
    ] {
        assert_contains(
            &project.results(&with_plays(&project, vec![("all", vec![step, probe()])])),
            &[expected],
        );
    }
}

#[test]
fn condition_of_a_role_follows_inputs() {
    let project = Project::with_variables("x: 1");
    let cluster = with_plays(&project, vec![("all", vec![probe().when("wants_debug")])]);
    let findings = mesos_iac::lint::check(&cluster, &cluster.compile().unwrap());
    assert_contains(
        &findings.errors().to_string(),
        &["`wants_debug` is undefined", "plays.rs"],
    );

    for (value, count) in [("false", 0), ("true", 1)] {
        let compiled = with_set(cluster.clone(), "wants_debug", value)
            .unwrap()
            .compile()
            .unwrap();
        assert_eq!(compiled.hosts[0].provenance.roles.len(), count);
    }
}

#[test]
fn inputs_override_variables() {
    let project = Project::new(&[
        ("hosts", "a\nb\nc"),
        ("group_vars/all.yml", "release: 1\nx: 'v{{ release }}'"),
    ]);
    let cluster = project.cluster(x_printed, |files| files.extra("release", 2));
    let of_host = HostInput {
        pattern: "b".to_owned(),
        attributes: vec![input("release", "{{ 3 }}")],
        ..HostInput::default()
    };

    let inputs = Inputs {
        attributes: vec![input("release", "1.10")],
        hosts: vec![of_host],
    };
    assert_eq!(
        project.results(&cluster.clone().with_inputs(&inputs).unwrap()),
        "v1.10|v{{ 3 }}|v1.10"
    );
    assert_contains(
        &with_set(cluster, "relaese", "2").unwrap_err().to_string(),
        &["unknown attribute", "`release`"],
    );
}

#[test]
fn input_names_the_source_of_a_secret() {
    let secret = "old: {mesos_iac.secret: {environment: OLD}}\nx: '{{ old }}'";
    for (variables, value, expected) in [
        (secret, "env:NEW", "«env:NEW»"),
        (secret, "file:/run/new", "«file:/run/new»"),
        ("x: changeme", "age:all.age#x", "«age:all.age#x»"),
        ("x: none", "\"env:test\"", "env:test"),
        ("x: none", "vault:8200", "vault:8200"),
    ] {
        let project = Project::new(&[("hosts", "a"), ("play.yml", variables)]);
        let cluster = with_plays(
            &project,
            vec![("all", vec![Step::vars_file(project.path("play.yml")), probe()])],
        );

        assert_eq!(project.results(&with_set(cluster, "x", value).unwrap()), expected);
    }
}

#[test]
fn input_sets_a_variable_of_a_computed_template() {
    let project = Project::new(&[
        ("hosts", "a kind=shop"),
        (
            "roles/web/defaults/main.yml",
            "x: \"{{ lookup('template', 'sites/' ~ kind) }}\"",
        ),
        ("roles/web/templates/sites/shop", "{{ is_shop_closed | default('no') }}"),
    ]);
    let cluster = with_plays(
        &project,
        vec![("all", vec![probe().directory(project.path("roles/web"))])],
    );

    assert_eq!(
        project.results(&with_set(cluster, "is_shop_closed", "today").unwrap()),
        "today"
    );
}

#[test]
fn connections_take_expressions() {
    let project = Project::new(&[(
        "hosts",
        "a ip=192.0.2.7 ansible_host='{{ ip }}' ansible_user='{{ deployer }}' ansible_port='{{ 21 + 2 }}'",
    )]);
    let cluster = project.cluster(x_printed, |files| files);
    assert_contains(
        &cluster.clone().with_inputs(&Inputs::default()).unwrap_err().to_string(),
        &["`deployer` is undefined"],
    );
    assert_contains(
        &with_set(cluster.clone(), "deployer", "-o x").unwrap_err().to_string(),
        &["cannot evaluate `ansible_user`"],
    );

    let cluster = with_set(cluster, "deployer", "anna").unwrap();
    let host = &cluster.hosts()[0];
    assert_eq!(
        (host.reached_at(), host.login(), host.ssh_port()),
        ("192.0.2.7", Some("anna"), Some(23))
    );
}

#[test]
fn only_the_allowed_names_may_stay_unused() {
    let project = Project::with_variables("x: 1\nlater_port: 1\nlater_prot: 2");
    let warnings = project.warnings(&project.cluster(x_printed, |files| files.allow_unused(["later_port"])));

    assert!(
        warnings.contains("variable `later_prot`") && !warnings.contains("variable `later_port`"),
        "{warnings}"
    );
}

#[test]
fn password_hash_gets_advice_that_works() {
    let project = Project::with_variables("x: \"{{ 'a' | password_hash('sha512') }}\"");
    assert_contains(&project.run(x_printed), &["user(…).password(…)"]);
}
