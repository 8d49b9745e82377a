use super::{apply, assert_contains, cluster, file_text, hosts_with_input, unknown_reason};
use mesos_iac::prelude::*;
use serde::{Deserialize, Serialize};

type ValueUsage = fn(&mut Cx<'_>, &Observed);

fn cluster_using_value(usage: ValueUsage) -> Cluster {
    cluster(move |cx| {
        let value = cx.observe(content_of("/in"))?;
        usage(cx, &value);
        Ok(())
    })
}

/// SHA-256 digest of an empty file.
const EMPTY_FILE_DIGEST: &str = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";

fn declare_resources_with_option_value(cx: &mut Cx<'_>, value: &str) {
    cx.add(package("shop").version(format!("1.{value}-1")));
    cx.add(apt_pin("other").package("other").version(value).priority(900));
    cx.add(sysctl("vm.min_free_kbytes").value(value));
    cx.add(symlink("/opt/current", format!("/opt/{value}")));
    cx.add(directory("/opt/cache").group(value));
    cx.add(file("/opt/data").owner(value));
    cx.add(
        download("/opt/tool")
            .url(&format!("https://mirror.test/{value}"))
            .sha256(EMPTY_FILE_DIGEST),
    );
    cx.add(
        unit_file("shop")
            .exec_start(["/bin/shop", &format!("--workers {value}")])
            .service("TasksMax", value),
    );
    cx.add(
        cron_job("shop")
            .schedule("@daily")
            .env("JOBS", value)
            .command(&format!("shop -j {value}")),
    );
    cx.add(user("guest").comment(format!("Room {value}")));
}

#[test]
fn observed_options_act_like_constants() {
    let observed = cluster(|cx| {
        let number = cx.observe(content_of("/in").parse())?;
        declare_resources_with_option_value(cx, &number.to_string());
        cx.add(group("shop").observed_gid(&number));
        cx.add(user("shop").group("shop").observed_uid(&number));
        Ok(())
    });
    let constant = cluster(|cx| {
        declare_resources_with_option_value(cx, "4711");
        cx.add(group("shop").gid(4711));
        cx.add(user("shop").group("shop").uid(4711));
        Ok(())
    });
    let [planned, expected] = [&observed, &constant].map(|cluster| hosts_with_input(cluster, "4711\n").plan());
    assert_eq!(
        planned.plan("web").unwrap().resources[1..],
        expected.plan("web").unwrap().resources
    );
    let [findings, expected] =
        [&observed, &constant].map(|cluster| mesos_iac::lint::check(cluster, &cluster.compile().unwrap()).found);
    assert_eq!(findings, expected);
    let mut fakes = hosts_with_input(&observed, "4711\n");
    assert_eq!(apply(&mut fakes).len(), 12);
    assert_eq!(apply(&mut fakes), [""; 0]);
    assert_eq!(apply(fakes.redefine(&constant).unwrap()), [""; 0]);
}

#[test]
fn run_rejects_value_that_is_invalid_for_option() {
    let job: ValueUsage = |cx, value| _ = cx.add(cron_job("job").schedule("@daily").command(&format!("ls {value}")));
    let cases: [(ValueUsage, &str, &str); 9] = [
        (job, "a; b", "expected one word"),
        (job, "a\nb", "expected one word"),
        (job, "", "expected one word"),
        (job, "--all", "does not start with `-`"),
        (job, "../etc", "without `..`"),
        (
            |cx, value| _ = cx.add(package("shop").version(value)),
            "1/2",
            "invalid package version",
        ),
        (
            |cx, value| _ = cx.add(file("/out").owner(&value.to_string())),
            "a:b",
            "invalid user or group name",
        ),
        (
            |cx, value| _ = cx.add(user("shop").comment(value)),
            "a:b",
            "invalid full name",
        ),
        (
            |cx, value| {
                _ = cx.add(
                    download("/out")
                        .url(&format!("https://{value}/"))
                        .sha256(EMPTY_FILE_DIGEST),
                );
            },
            "a@b.test",
            "invalid download URL",
        ),
    ];
    for (usage, content, error) in cases {
        let mut fakes = hosts_with_input(&cluster_using_value(usage), content);
        let before = fakes.host("web").system().changes();
        assert!(fakes.plan().plan("web").unwrap().fails(), "{content}");
        assert_contains(fakes.apply().failures().concat(), error);
        assert_eq!(fakes.host("web").system().changes(), before);
    }
}

fn shout(text: String) -> Result<String> {
    (!text.is_empty())
        .then(|| text.to_uppercase())
        .ok_or_else(|| Error::message("missing text"))
}

#[test]
fn check_rejects_misused_values() {
    #[derive(Template)]
    #[template(source = "{{ value|shout }}", filters(shout))]
    struct UppercaseTemplate {
        value: Observed,
    }
    let cases: [(ValueUsage, &str); 6] = [
        (
            |cx, value| _ = cx.add(file(format!("/etc/{value}"))),
            "name or path of a resource",
        ),
        (
            |cx, value| _ = cx.add(service("shop").restart_on(value)),
            "cannot trigger a restart",
        ),
        (
            |cx, value| _ = cx.add(file("/out").content(value.to_string().to_uppercase())),
            "do not transform",
        ),
        (
            |cx, value| _ = cx.add(file("/out").content(UppercaseTemplate { value: value.clone() })),
            "pass their results as fields",
        ),
        (|cx, _| drop(cx.observe(content_of("/in").secret())), "`.named(…)`"),
        (
            |cx, _| {
                let token = cx.observe(content_of("/token").secret()).unwrap();
                cx.add(file("/out").content(format!("token={token}")));
            },
            "cannot format the secret value[/token]",
        ),
    ];
    for (usage, error) in cases {
        assert_contains(cluster_using_value(usage).compile().unwrap_err(), error);
    }
}

#[test]
fn plan_is_unknown_if_link_target_may_change() {
    let cluster = cluster_using_value(|cx, value| {
        cx.add(file("/in").content("2"));
        cx.add(symlink("/current", format!("/releases/{value}")));
        cx.add(file("/current/etc/config"));
    });
    let run = hosts_with_input(&cluster, "1").plan();
    assert_contains(
        unknown_reason(&run, "web", "file[/current/etc/config]"),
        "symlink[/current]",
    );
}

#[test]
fn commands_and_reruns_receive_observed_values() {
    let cluster = cluster_using_value(|cx, value| {
        let found = cx.observe(output_of(["find".to_owned(), value.to_string()])).unwrap();
        let out = cx.add(file("/out").content(found.escaped(SecretForm::Json)));
        cx.add(
            command(["load".to_owned(), value.to_string()])
                .refresh_only()
                .rerun_on(out),
        );
    });
    let mut fakes = hosts_with_input(&cluster, "x");
    fakes.prepare("web", |system| {
        system.with_output(["find", "x"], "\"").with_command(["load", "x"], 0)
    });
    assert_eq!(fakes.apply().summary("web").unwrap().refreshed, 1);
    assert_eq!(file_text(&fakes, "web", "/out").unwrap(), "\\\"");
}

#[derive(Debug, Clone, Serialize, Deserialize, Resource)]
#[resource(kind = "test.greeting", key = name)]
struct Greeting {
    name: String,
    word: String,
    text: Observed,
}

impl Converge for Greeting {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        diff.push(
            "text",
            Shown::Absent,
            format!("{} and {}", self.word, self.text.read(system)?),
        );
        Ok(diff.into())
    }

    fn apply(&self, _: &dyn System, _: &Diff) -> Result<()> {
        Ok(())
    }
}

#[test]
fn custom_resource_receives_observed_values() {
    let cluster = cluster_using_value(|cx, value| {
        cx.add(Greeting {
            name: "first".into(),
            word: value.into(),
            text: value.clone(),
        });
    });
    assert_contains(
        format!("{:?}", hosts_with_input(&cluster, "hello").apply()),
        "hello and hello",
    );
}
