//! `groups` and `hostvars`, and variables from inventory commands.

use super::{Project, assert_contains, probed, x_as_json, x_printed};
use mesos_iac::import::ansible;
use mesos_iac::prelude::*;

const HOSTS: &str = "[backup]\ndb-1 ansible_port=2222\n[db]\ndb-2\ndb-1\n[spare]\n\
                     [site:children]\nlate\ndb\n[late]\n192.0.2.7\n";

#[derive(Attributes)]
struct NoFields {}

#[test]
fn groups_have_the_order_of_ansible() {
    let project = Project::new(&[("hosts", HOSTS)]);
    // These variables also work without `variable_files`.
    let cluster = probed(&project.inventory(), |host| {
        let source = template!(
            source = "{{ groups }} {{ hostvars['db-1'].ansible_port | default(22) }} {{ inventory_hostname_short }}",
            NoFields,
            dialect = "ansible"
        );
        source.render(host)
    });
    let expected = "{'all': ['db-1', 'db-2', '192.0.2.7'], 'ungrouped': [], 'backup': ['db-1'], 'db': ['db-2', 'db-1'], \
                    'spare': [], 'site': ['db-2', 'db-1', '192.0.2.7'], 'late': ['192.0.2.7']} 2222 192.0.2.7";
    assert_eq!(
        project.results(&cluster.build().unwrap()).rsplit('|').next(),
        Some(expected)
    );
}

#[test]
fn hostvars_lack_the_defaults_of_roles() {
    let project = Project::new(&[
        ("hosts", "a\nb id=2"),
        (
            "group_vars/all.yml",
            "name: 'n{{ id | default(1) }}'\nx: \"{{ [hostvars.b.name, hostvars.b.only_default is defined] }}\"",
        ),
        ("r/defaults/main.yml", "only_default: 1"),
    ]);
    let cluster = project.cluster(x_as_json, |files| files.role(project.path("r")));
    assert_eq!(project.results(&cluster), r#"["n2",false]|["n2",false]"#);
}

#[test]
fn hostvars_have_an_address_only_from_a_file() {
    let project = Project::new(&[
        ("hosts", "a\nb ansible_host=10.0.0.2"),
        (
            "group_vars/all.yml",
            "x: \"{{ [hostvars.a.ansible_host | default('none'), hostvars.b.ansible_host, ansible_host] }}\"",
        ),
    ]);
    assert_eq!(
        project.run(x_as_json),
        r#"["none","10.0.0.2","a"]|["none","10.0.0.2","10.0.0.2"]"#
    );
}

#[test]
fn default_does_not_hide_what_only_ansible_sets() {
    for name in ["hostvars.localhost", "template_path", "template_run_date"] {
        let project = Project::with_variables(&format!("x: '{{{{ {name} | default(1) }}}}'"));
        assert_contains(&project.run(x_as_json), &["unsupported", name]);
    }
}

#[test]
fn unused_keys_of_other_hosts_are_not_evaluated() {
    let variables = "etcd:\n  name: 'e-{{ inventory_hostname }}'\n  peers: \"{{ groups.all | \
                     reject('eq', inventory_hostname) | map('extract', hostvars, ['etcd', 'name']) | list }}\"\n\
                     x: '{{ etcd.peers | length }} {{ etcd.peers[0] }} {{ hostvars.h7.etcd.peers[6] }}'";
    let project = Project::new(&[("hosts", "h[1:45]"), ("group_vars/all.yml", variables)]);
    assert_eq!(
        project.run(x_printed),
        format!("44 e-h2 e-h8{}", "|44 e-h1 e-h8".repeat(44))
    );
}

fn from_command(project: &Project, variables: &str) -> ansible::Inventory {
    let output = format!(r#"{{"web": ["a"], "_meta": {{"hostvars": {{"a": {variables}}}}}}}"#);
    ansible::command(["echo", &output])
        .unwrap()
        .with_variables_from(project.path(""))
        .unwrap()
}

#[test]
fn command_output_is_no_template_unless_asked() {
    let project = Project::with_variables("x: '<{{ tag }}>'\nprivate: 42");
    let inventory = from_command(&project, r#"{"tag": "{{ private }}"}"#);
    let cluster = || probed(&inventory, x_printed).build().unwrap();
    assert_eq!(
        project.results(&inventory.variable_files().apply_to(cluster()).unwrap()),
        "<{{ private }}>"
    );
    let trusted = inventory.variable_files().evaluate_command_output();
    assert_eq!(project.results(&trusted.apply_to(cluster()).unwrap()), "<42>");
}

#[test]
fn command_output_chooses_no_secret_and_no_file() {
    let as_secret = |host: &HostView<'_>| Ok(Content::secret(host.variables().get::<Secret>("x")?.source().clone()));
    for (value, tag, expected) in [
        ("{{ tag }}", r#""command:id""#, "cannot name the source of a secret"),
        (
            "file:{{ hostvars.a.tag }}",
            r#""/etc/shadow""#,
            "cannot name the source of a secret",
        ),
        (
            "{{ tag }}",
            r#"{"mesos_iac.secret": {"file": "/etc/shadow"}}"#,
            "allow_secret_sources",
        ),
        (
            "{{ tag | from_json }}",
            r#""{\"mesos_iac.secret\": {\"file\": \"a\"}}""#,
            "a key cannot start with",
        ),
        (
            "{{ lookup('file', tag) }}",
            r#""Cargo.toml""#,
            "expected a file in `files` or `templates`",
        ),
    ] {
        let project = Project::with_variables(&format!("x: \"{value}\""));
        let inventory = from_command(&project, &format!(r#"{{"tag": {tag}}}"#));
        let cluster = inventory
            .variable_files()
            .apply_to(probed(&inventory, as_secret).build().unwrap());
        assert_contains(&project.results(&cluster.unwrap()), &[expected]);
    }
    let through_item = Project::new(&[]).run(|host| {
        let secret: Secret = host.variables().with("item", "command:id").evaluate("{{ item }}")?;
        Ok(Content::secret(secret.source().clone()))
    });
    assert_contains(&through_item, &["cannot name the source of a secret"]);
    assert_eq!(
        Project::with_variables("x: '{{ y }}'\ny: env:TOKEN").run(as_secret),
        "«env:TOKEN»"
    );
}

#[test]
fn null_of_a_mapped_attribute_stays_null() {
    #[derive(Attributes)]
    struct Limits {
        /// A limit that the inventory turns off.
        mapped_limit: Option<u32>,
    }
    let project = Project::with_variables("mapped_limit: null");
    let inventory = project.inventory();

    let cluster = probed(&inventory, |host| {
        template!(source = "{{ mapped_limit | to_json }}", Limits, dialect = "ansible").render(host)
    });
    assert_eq!(
        project.results(&inventory.attributes().apply_to(cluster.build().unwrap()).unwrap()),
        "null"
    );
}
