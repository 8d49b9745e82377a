//! Secrets that expressions derive from other secrets.

use super::{Project, assert_contains, x_printed};
use mesos_iac::fleet::resolve_secrets;
use mesos_iac::prelude::*;
use mesos_iac::testing::FakeCluster;
use std::collections::BTreeSet;

const PASSWORD: &str = "it's \"ä\"\nb";

fn project(expression: &str) -> Project {
    Project::with_variables(&format!("x: |-\n  {expression}\nurl: 'db://app:{{{{ password }}}}@db'"))
}

fn cluster(project: &Project, run: fn(&HostView<'_>) -> Result<Content>) -> Cluster {
    project.cluster(run, |files| files.extra("password", Secret::from_env("PASSWORD")))
}

/// Returns the file that a host gets.
fn written(cluster: &Cluster) -> String {
    let compiled = cluster.compile().unwrap();
    let entries = compiled.hosts[0].catalog.entries.iter();
    let sources: BTreeSet<_> = entries.flat_map(|entry| entry.secrets().unwrap()).collect();
    let values = resolve_secrets(&sources, |_| Some(PASSWORD.into())).unwrap();
    let mut fakes = FakeCluster::new(cluster).unwrap();
    fakes.prepare("a", |system| {
        let add = |system: mesos_iac::system::FakeSystem,
                   (source, value): (&mesos_iac::SecretSource, &mesos_iac::SecretText)| {
            system.with_secret(source.clone(), str::from_utf8(value.expose()).unwrap())
        };
        values.iter().fold(system, add)
    });
    assert_eq!(fakes.apply().failures(), [""; 0]);
    fakes.host("a").system().text("/result").unwrap()
}

#[test]
fn secret_gives_the_bytes_of_plain_text() {
    for expression in [
        "{{ password | quote }}",
        "{{ url | quote }} {{ url | b64encode | b64decode | hash('sha256') }}",
        "{{ {'b': [password, 1], 'a': url} | to_json }}",
        "{{ {'a': url} | to_nice_json(ensure_ascii=false) }}",
        "{{ {'a': password, 'n': none} | to_nice_yaml(indent=2) | indent(4) }}",
        "{{ ('key:\n  ' ~ password) | indent(2) }}",
        "{{ url | regex_replace('(:)\\w', '\\1}}') | urlencode }}",
        "{% if password and url | length > 0 and password != '' and 1 <= password | trim | length %}set{% endif %}",
        "{{ password | default('none', true) }} {{ password is truthy }} {{ not password }} {{ password in ['', none] }}",
    ] {
        let project = project(expression);
        let plain = project.results(&project.cluster(x_printed, |files| files.extra("password", PASSWORD)));
        assert_eq!(written(&cluster(&project, x_printed)), plain, "{expression}");
    }
}

#[test]
fn json_shows_all_but_the_secret() {
    let project = project("{{ {'user': 'app', 'password': password} | to_json }}");
    assert_eq!(
        project.results(&cluster(&project, x_printed)),
        r#"{"user": "app", "password": «env:PASSWORD | to_json»}"#
    );
}

#[test]
fn text_with_a_secret_is_only_a_secret() {
    let project = project("{{ url }}");
    let secret = cluster(&project, |host| {
        Ok(Content::secret(host.variables().get::<Secret>("x")?.source().clone()))
    });
    assert_eq!(written(&secret), format!("db://app:{PASSWORD}@db"));
    let text = cluster(&project, |host| host.variables().get::<String>("x").map(Content::text));
    assert_contains(&project.results(&text), &["found a secret", "group_vars/all.yml:1"]);
}

#[test]
fn content_of_a_secret_decides_nothing() {
    for expression in [
        "{{ password == 'a' }}",
        "{{ password | length > 8 }}",
        "{{ 'a' in url }}",
        "{{ password | replace('a', '') == '' }}",
        "{{ 1 if password | bool else 2 }}",
        "{{ password | int + 1 }}",
        "{{ url.split(':') }}",
        "{{ lookup('vars', password) }}",
    ] {
        let project = project(expression);
        assert_contains(
            &project.results(&cluster(&project, x_printed)),
            &["is applied to the secret", "env:PASSWORD"],
        );
    }
}
