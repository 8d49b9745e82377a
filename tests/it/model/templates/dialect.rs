use super::rendered;
use crate::model::values::{assert_contains, cluster};
use mesos_iac::prelude::*;
use mesos_iac::testing::FakeCluster;

#[derive(Attributes)]
struct Web {
    #[attr(default = 80)]
    port: u16,
    motto: Option<String>,
    unset: String,
}

macro_rules! on_web {
    ($content:expr) => {
        rendered(&cluster(move |cx| {
            cx.add(file("/out").content($content));
            Ok(())
        }))
    };
}

#[test]
fn unit_keeps_its_arguments_only_in_the_dialect() {
    assert_eq!(
        on_web!(template!(
            source = "a \\\n{% if port %}\n b\n{% endif %}\n",
            Web,
            dialect = "ansible"
        )),
        "a \\\n b\n"
    );
    assert_eq!(
        on_web!(template!(source = "a \\\n{% if port %}\n b\n{% endif %}\n", Web)),
        "a \\\n\n b\n\n"
    );
}

#[test]
fn bool_reads_words_in_both_dialects() {
    assert_eq!(
        on_web!(template!(source = "{{ 'no' | bool }} {{ 'Yes' | bool }}", Web)),
        "false true"
    );
    assert_eq!(
        on_web!(template!(
            source = "{{ 'no' | bool }} {{ 'Yes' | bool }}",
            Web,
            dialect = "ansible"
        )),
        "False True"
    );
}

#[test]
fn missing_values_are_undefined() {
    let text = on_web!(template!(
        source = "{{ motto | d('a') }} {{ unset is defined }} {{ ansible_managed }}",
        Web,
        dialect = "ansible"
    ));
    assert_eq!(text, "a False Ansible managed");
    let error = on_web!(template!(source = "\n{{ motto }}", Web, dialect = "ansible"));
    assert_contains(&error, "inline:2");
    assert_contains(&error, "motto");
}

#[test]
fn struct_keeps_the_order_of_its_fields() {
    #[derive(serde::Serialize)]
    struct Limits {
        soft: u8,
        hard: u8,
    }
    #[derive(Template)]
    #[template(source = "{{ limits }} on {{ inventory_hostname }}", dialect = "ansible")]
    struct Page {
        limits: Limits,
    }
    let page = || Page {
        limits: Limits { soft: 1, hard: 2 },
    };
    assert_eq!(on_web!(page()), "{'soft': 1, 'hard': 2} on web");
    assert_contains(page().render().unwrap_err(), "without a host");
}

#[test]
fn includes_are_found_as_in_a_role() {
    assert_eq!(
        on_web!(template!("site/site.conf.j2", Web, dialect = "ansible")),
        "# Ansible managed\nlisten 80;\n"
    );
}

#[test]
fn inventory_variables_describe_the_cluster() {
    #[derive(Role, Clone)]
    #[role(name = "balancer")]
    struct Balancer;
    impl Declares for Balancer {
        fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
            cx.add(file("/out").content(template!(
                source = "{{ group_names }}{% for name in groups.app %} {{ hostvars[name].ansible_host }}:{{ hostvars[name].port }}{% endfor %} {{ ansible_os_family }}",
                Web, dialect = "ansible"
            )));
            Ok(())
        }
    }
    let cluster = Cluster::new("shop")
        .hosts(host("web").os(Os::debian("12")).role(Balancer))
        .hosts(host("a").addr("192.0.2.1").in_group("app"))
        .hosts(host("b").connect("192.0.2.2").in_group("app").set(Web::PORT, 81));
    assert_eq!(
        rendered(&cluster.build().unwrap()),
        "['ungrouped'] 192.0.2.1:80 192.0.2.2:81 Debian"
    );
}

fn times(value: u32, factor: Option<u32>) -> Result<u32> {
    value
        .checked_mul(factor.unwrap_or(2))
        .ok_or_else(|| Error::message("too large"))
}

#[test]
fn own_filters_work_in_both_dialects() {
    assert_eq!(
        on_web!(template!(source = "{{ port | times }}", Web, filters(times))),
        "160"
    );
    assert_eq!(
        on_web!(template!(
            source = "{{ [port] | map('my.x', 3) }}",
            Web,
            dialect = "ansible",
            filters("my.x" = times)
        )),
        "[240]"
    );
    assert_contains(
        on_web!(template!(source = "{{ 'a' | times }}", Web, filters(times))),
        "invalid value",
    );
    assert_contains(
        on_web!(template!(
            source = "{{ port | times(4000000000) }}",
            Web,
            filters(times)
        )),
        "too large",
    );
}

macro_rules! with_secret {
    ($source:literal) => {{
        #[derive(Template)]
        #[template(source = $source, dialect = "ansible", filters(times))]
        struct Login {
            password: Secret,
        }
        Login {
            password: Secret::from_env("PASSWORD"),
        }
        .render()
    }};
}

#[test]
fn secrets_are_printed_or_derived_but_never_inspected() {
    let printed = with_secret!("{% set all = [password | d('')] %}{{ 'p=' ~ all[0] if password is defined }}");
    assert_eq!(printed.unwrap().redacted().unwrap(), "p=«env:PASSWORD»");
    let derived =
        with_secret!("{% if password %}{% filter upper %}{{ password | b64encode }}{% endfilter %}{% endif %}");
    assert_eq!(
        derived.unwrap().redacted().unwrap(),
        "«env:PASSWORD | b64encode | upper»"
    );
    for result in [
        with_secret!("{{ password | length > 8 }}"),
        with_secret!("{{ password | times }}"),
        with_secret!("{{ password[1:] }}"),
        with_secret!("{{ password.strip() }}"),
        with_secret!("{{ password == 'a' }}"),
        with_secret!("{{ 'a' in password }}"),
        with_secret!("{{ [password] }}"),
        with_secret!("{% for c in password %}{{ c }}{% endfor %}"),
    ] {
        assert_contains(result.unwrap_err(), "PASSWORD");
    }
}

#[test]
fn endless_and_huge_templates_are_stopped() {
    for problems in [
        on_web!(template!(source = "{{ 'a' * 10 ** 10 }}", Web, dialect = "ansible")),
        on_web!(template!(
            source = "{{ range(10 ** 9) | list }}",
            Web,
            dialect = "ansible"
        )),
        on_web!(template!(
            source = "{% macro m() %}{{ m() }}{% endmacro %}{{ m() }}",
            Web,
            dialect = "ansible"
        )),
    ] {
        assert_contains(problems, "template inline");
    }
}

#[test]
fn secret_reaches_the_host_through_hostvars() {
    #[derive(Attributes)]
    struct Vault {
        token: Secret,
    }
    #[derive(Role, Clone)]
    #[role(name = "reader")]
    struct Reader;
    impl Declares for Reader {
        fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
            cx.add(file("/out").content(template!(
                source = "t={{ hostvars.web.token }}",
                Vault,
                dialect = "ansible"
            )));
            Ok(())
        }
    }
    let token = Secret::from_env("TOKEN");
    let cluster = Cluster::new("shop").hosts(host("web").role(Reader).set(Vault::TOKEN, token.clone()));
    let mut fakes = FakeCluster::new(&cluster.build().unwrap()).unwrap();
    fakes.prepare("web", |system| system.with_secret(token.source().clone(), "hunter2"));
    assert!(!format!("{:?}", fakes.plan()).contains("hunter2"));
    fakes.apply();
    assert_eq!(fakes.host("web").system().text("/out").unwrap(), "t=hunter2");
}
