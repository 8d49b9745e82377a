//! Which definition of a variable a host gets.

use super::{Project, assert_contains, probed, x_as_json, x_printed};
use mesos_iac::prelude::*;

#[test]
fn each_kind_of_file_overrides_the_earlier_kinds() {
    let files = [
        "roles/r/defaults/main.yml",
        "group_vars/all.yml",
        "group_vars/web.yml",
        "host_vars/a.yml",
        "play.yml",
        "roles/r/vars/main/nested.yml",
        "included.yml",
    ];
    for last in 0..files.len() {
        let text = |index: usize| {
            if index <= last {
                format!("x: {index}")
            } else {
                String::new()
            }
        };
        let texts: Vec<String> = (0..files.len()).map(text).collect();
        let mut all: Vec<_> = files.into_iter().zip(texts.iter().map(String::as_str)).collect();
        all.push(("hosts", "[web]\na"));
        let project = Project::new(&all);
        let cluster = project.cluster(x_as_json, |files| {
            let files = files.included_file_for("web", project.path("included.yml"));
            files.role(project.path("roles/r")).file(project.path("play.yml"))
        });
        assert_eq!(project.results(&cluster), last.to_string());
        assert_eq!(
            project.results(&project.cluster(x_as_json, |files| files.extra("x", "{{ 1 }}"))),
            "\"{{ 1 }}\""
        );
    }
}

#[test]
fn own_role_overrides_later_roles() {
    let project = Project::new(&[
        ("hosts", "a\n[web]\nb"),
        ("roles/one/defaults/main.yml", "port: 1\nx: '{{ port }}'"),
        ("roles/two/defaults/main.yml", "port: 2"),
    ]);
    let both = |host: &HostView<'_>| {
        let values: [u8; 2] = [host.variables().get("x")?, host.variables().role("one").get("x")?];
        Ok(Content::text(format!("{values:?}")))
    };
    let cluster = project.cluster(both, |files| {
        files
            .role(project.path("roles/one"))
            .role_for("web", project.path("roles/two"))
    });
    assert_eq!(project.results(&cluster), "[1, 1]|[2, 1]");
    assert_contains(&project.run(both), &["missing variable `x`"]);
    let other = project.cluster(both, |files| files.role(project.path("roles/two")).extra("x", 1));
    assert_contains(&project.results(&other), &["no variables of the role `one`"]);
}

#[test]
fn hosts_share_no_result_that_differs() {
    let hosts = "a\nb\nc n=3\nd n=4\n[web]\ne\n[web:vars]\nn=5";
    for (value, expected) in [
        ("{{ n | default(0) }}", "0|0|3|4|5"),
        ("{{ m.k }}", "a|b|c|d|e"),
        ("{{ group_names[0][0] }}", "u|u|u|u|w"),
        ("{{ hostvars[inventory_hostname].n | default(0) }}", "0|0|3|4|5"),
        ("{{ vars['n'] | default(0) }}", "0|0|3|4|5"),
        ("{{ hostvars.c.m.k }}", "c|c|c|c|c"),
    ] {
        let variables = format!("x: \"{value}\"\nm: {{k: '{{{{ inventory_hostname }}}}'}}");
        assert_eq!(
            Project::new(&[("hosts", hosts), ("group_vars/all.yml", &variables)]).run(x_printed),
            expected,
            "{value}"
        );
    }
}

#[test]
fn definition_overrides_variables_in_expressions() {
    const DOMAIN: Key<String> = Key::new("domain");
    let project = Project::new(&[
        ("hosts", "a\nb\nc"),
        ("group_vars/all.yml", "domain: file\nx: 'www.{{ domain }}'"),
    ]);
    let inventory = project.inventory();
    let cluster = probed(&inventory, x_printed).hosts_matching("b", |host| host.set(DOMAIN, "rust"));
    let cluster = inventory.variable_files().apply_to(cluster.build().unwrap()).unwrap();
    assert_eq!(project.results(&cluster), "www.file|www.rust|www.file");
}

#[test]
fn missing_files_and_groups_are_errors() {
    let project = Project::new(&[("list.yml", "- a")]);
    let inventory = project.inventory();
    let files = inventory
        .variable_files()
        .role(project.path("roles/gone"))
        .file(project.path("list.yml"));
    let error = files
        .role_for("wbe", project.path(""))
        .apply_to(probed(&inventory, x_printed).build().unwrap());
    assert_contains(
        &error.unwrap_err().to_string(),
        &["roles/gone", "list.yml:1", "unknown group `wbe`"],
    );
}

#[test]
fn variable_that_nothing_reads_is_a_warning() {
    let project = Project::new(&[
        (
            "group_vars/all.yml",
            "x: '{{ 1 if true else spare }}'\nspare: 1\nngnix_workers: 4\nnginx_user: a",
        ),
        ("r/defaults/main.yml", "nginx_workers: 1\nnginx_user: b"),
    ]);
    let warnings = project.warnings(&project.cluster(x_as_json, |files| files.role(project.path("r"))));
    assert_contains(
        &warnings,
        &[
            "nothing reads the variable `ngnix_workers`",
            "group_vars/all.yml:3",
            "`nginx_workers`",
        ],
    );
    assert_eq!(warnings.matches("nothing reads").count(), 1, "{warnings}");
}
