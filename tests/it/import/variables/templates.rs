//! Templates with `..`, with values, and with lookups.

use super::{Project, assert_contains};
use crate::support::short_or_long;
use mesos_iac::prelude::*;

#[derive(Attributes)]
struct Loop {
    #[attr(default = "/srv")]
    loop_root: String,
    loop_limit: Option<u32>,
}

#[test]
fn template_in_a_loop_sees_attributes_and_item() {
    let result = Project::new(&[]).run(|host| {
        let plain = template!(
            source = "{{ loop_root }}/{{ item }} on {{ host.name }};",
            Loop,
            item = "shop"
        );
        let ansible = template!(
            source = "{{ loop_root }}/{{ item }} {{ groups.all }};",
            Loop,
            item = true,
            dialect = "ansible"
        );
        let alone = template!(source = "{{ first + second }}", first = 1, second = 2);
        Ok(plain.render(host)?.and(ansible.render(host)?).and(alone.render(host)?))
    });
    assert_eq!(result, "/srv/shop on a;/srv/True ['a'];3");
}

#[test]
fn variables_see_the_item_of_each_rendering() {
    let result = Project::with_variables("root: '{{ loop_root }}/{{ item }}'").run(|host| {
        let render = |site: &str| template!(source = "{{ root }};", .., item = site).render(host);
        Ok(render("shop")?.and(render("blog")?))
    });
    assert_eq!(result, "/srv/shop;/srv/blog;");
}

#[test]
fn null_variable_stays_null_in_an_optional_attribute() {
    let render = |host: &HostView<'_>| {
        template!(
            source = "{{ loop_limit | default(5) | to_json }}",
            Loop,
            dialect = "ansible"
        )
        .render(host)
    };
    assert_eq!(Project::with_variables("loop_limit: null").run(render), "null");
    assert_eq!(Project::new(&[]).run(render), "5");
}

#[test]
fn error_lists_each_name_that_no_variable_has() {
    let errors = Project::with_variables("known: 1").run(|host| {
        template!(
            source = "{{ known }}{{ first }}\n{{ second.key }}{{ optional | default(1) }}\n{{ third }}",
            ..
        )
        .render(host)
    });
    assert_contains(
        &errors,
        &["no variable has these names: `first` (inline:1), `second` (inline:2), `third` (inline:3)"],
    );
}

#[test]
fn lookups_read_the_files_of_a_role() {
    let project = Project::new(&[
        (
            "r/defaults/main.yml",
            "n: 2\nx: \"{{ [lookup('template', 'list.j2', template_vars={'m': 3}) | from_yaml, \
                                 lookup('file', lookup('first_found', ['none', 'text'])), lookup('file', 'none', errors='ignore')] }}\"",
        ),
        (
            "r/templates/list.j2",
            "{% from 'macros.j2' import twice %}\n- {{ twice(n) }}\n- {{ m }}\n",
        ),
        ("r/templates/macros.j2", "{% macro twice(n) %}{{ n * 2 }}{% endmacro %}"),
        ("r/files/text", "{{ n }}\n"),
        ("r/templates/endless.j2", "{{ lookup('template', 'endless.j2') }}"),
    ]);
    let results = |run| project.results(&project.cluster(run, |files| files.role(project.path("r"))));
    assert_eq!(results(super::x_as_json), r#"[[4,3],"{{ n }}",null]"#);
    let endless = results(|host| template!(source = "{{ lookup('template', 'endless.j2') }}", ..).render(host));
    assert_contains(&endless, &["more than the allowed 40 levels"]);
}

#[test]
fn lookups_share_their_limits() {
    let again = "{{ lookup('template', 't.j2', template_vars={'d': d + 1}) }}";
    let slow = "{% for _ in range(1000) %}{% for _ in range(1000) %}{% endfor %}{% endfor %}";
    let cases = [
        (format!("{{% if d < 30 %}}{again}{again}{{% endif %}}"), "20000 lookups"),
        (slow.to_owned(), "50 million steps together"),
    ];
    for (template, limit) in cases.into_iter().take(short_or_long(1, 2)) {
        let project = Project::new(&[("r/templates/t.j2", &template), ("r/defaults/main.yml", "d: 0")]);
        let cluster = project.cluster(
            |host| {
                template!(
                    source = "{% for _ in range(99) %}{{ lookup('template', 't.j2') }}{% endfor %}",
                    ..
                )
                .render(host)
            },
            |files| files.role(project.path("r")),
        );
        assert_contains(&project.results(&cluster), &[limit]);
    }
}

#[test]
fn lookups_of_a_struct_are_embedded() {
    #[derive(Template)]
    #[template(
        "tests/imported/variables/shop/roles/app/templates/site.conf.j2",
        dialect = "ansible"
    )]
    struct Site {
        item: serde_json::Value,
        app_root: &'static str,
        app_url: &'static str,
        inventory_hostname: &'static str,
    }
    let site = Site {
        item: serde_json::json!({ "key": "shop", "value": { "aliases": ["a"] } }),
        app_root: "/srv",
        app_url: "/",
        inventory_hostname: "web",
    };
    let expected = "# Authorized use only: {{ no template }}\nname shop a\nroot /srv/shop\nurl /\n# web\n";
    assert_eq!(site.render().unwrap().to_string(), expected);
}
