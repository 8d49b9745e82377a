use super::{apply, assert_contains, cluster, file_text, hosts_with_input, unknown_reason, write_file};
use mesos_iac::plan::{Planned, plan};
use mesos_iac::prelude::*;
use mesos_iac::system::local::LocalSystem;
use mesos_iac::{Ledger, Observation, ObservedType};
use std::time::Duration;

fn cluster_writing_value_to_file<T: ObservedType + Clone + 'static>(observation: Observation<T>) -> Cluster {
    cluster(move |cx| {
        let value = cx.observe(observation.clone())?;
        cx.add(file("/out").content(value));
        cx.add(file("/unrelated"));
        Ok(())
    })
}

#[test]
fn template_gets_fresh_value_in_each_run() {
    #[derive(Template)]
    #[template(source = "workers {{ cores }};")]
    struct WorkersTemplate {
        cores: Observed<u16>,
    }
    let cluster = cluster(|cx| {
        let cores = cx.observe(output_of(["nproc"]).parse())?;
        cx.add(file("/out").content(WorkersTemplate { cores }));
        Ok(())
    });
    let mut fakes = hosts_with_input(&cluster, "");
    for cores in [8, 16] {
        let expected = format!("workers {cores};");
        fakes.prepare("web", |system| system.with_output(["nproc"], format!("{cores}\n")));
        assert_contains(format!("{:?}", fakes.plan()), &expected);
        assert_eq!(apply(&mut fakes), ["web: file[/out]"]);
        assert_eq!(file_text(&fakes, "web", "/out"), Some(expected));
        assert_eq!(apply(&mut fakes), [""; 0]);
    }
    let entry = fakes.host("web").system().entry(&AbsPath::new("/out").unwrap());
    assert_eq!(entry.unwrap().unwrap().mode, Some(Mode::FILE));
}

#[test]
fn observed_text_is_trimmed_and_parsed() {
    let input = || content_of("/in");
    for (cluster, content, expected) in [
        (cluster_writing_value_to_file(input()), "\u{feff}a b\r\n", "a b"),
        (cluster_writing_value_to_file(input()), " a\n\n", " a\n"),
        (cluster_writing_value_to_file(input()), "", ""),
        (cluster_writing_value_to_file(input().secret()), "token\n", "token"),
        (
            cluster_writing_value_to_file(input().trim().secret()),
            "\u{feff}\t to ken \r\n\n",
            "to ken",
        ),
        (
            cluster_writing_value_to_file(input().verbatim()),
            "\u{feff}a\r\n",
            "\u{feff}a\r\n",
        ),
        (
            cluster_writing_value_to_file(input().parse::<u8>()),
            "\u{feff} 007 \r\n\n",
            "7",
        ),
        (
            cluster_writing_value_to_file(input().parse::<std::net::IpAddr>()),
            "0::0:1\n",
            "::1",
        ),
        (
            cluster_writing_value_to_file(content_of("/missing").or("none")),
            "",
            "none",
        ),
        (cluster_writing_value_to_file(existence_of("/in")), "", "true"),
        (cluster_writing_value_to_file(existence_of("/missing/too")), "", "false"),
    ] {
        let mut fakes = hosts_with_input(&cluster, content);
        apply(&mut fakes);
        assert_eq!(file_text(&fakes, "web", "/out").unwrap(), expected);
    }
}

#[test]
fn error_for_value_with_spaces_suggests_trim() {
    let link = |observation: Observation| {
        let cluster = cluster(move |cx| {
            let release = cx.observe(observation.clone())?;
            cx.add(symlink("/current", format!("/opt/{release}")));
            Ok(())
        });
        hosts_with_input(&cluster, "1.2 \n\n").apply().failures()
    };
    assert_contains(link(content_of("/in")).concat(), "add `.trim()` to the observation");
    assert_eq!(link(content_of("/in").trim()), [""; 0]);
}

#[test]
fn invalid_value_skips_only_dependent_resources() {
    let input = || content_of("/in");
    let huge = vec![b'x'; 1024 * 1024 + 1];
    for (cluster, content, error) in [
        (
            cluster_writing_value_to_file(input().parse::<u8>()),
            &b"256"[..],
            "invalid value \"256\": expected an integer from 0 to 255",
        ),
        (
            cluster_writing_value_to_file(input().parse::<f64>()),
            b"NaN",
            "expected a finite number",
        ),
        (
            cluster_writing_value_to_file(input().parse::<u8>().secret()),
            b"hunter2",
            "invalid value (secret)",
        ),
        (
            cluster_writing_value_to_file(input().secret()),
            b"\n",
            "the secret is empty",
        ),
        (
            cluster_writing_value_to_file(input().secret()),
            b"\xef\xbb\xbf\r\n",
            "the secret is empty",
        ),
        (cluster_writing_value_to_file(input()), b"\xff", "add `.verbatim()`"),
        (cluster_writing_value_to_file(input()), &huge, "exceeds the limit"),
        (
            cluster_writing_value_to_file(content_of("/inn")),
            b"",
            "cannot observe /inn: the file does not exist",
        ),
    ] {
        let mut fakes = hosts_with_input(&cluster, content);
        assert!(fakes.plan().plan("web").unwrap().fails(), "{error}");
        let run = fakes.apply();
        assert_contains(run.failures().concat(), error);
        assert_eq!(run.changes(), ["web: file[/unrelated]"]);
        assert_eq!(
            run.summary("web").map(|summary| (summary.failed, summary.skipped)),
            Some((1, 1))
        );
    }
}

#[test]
fn real_commands_and_kernel_files_are_observed() {
    let shell = |script| output_of(["sh", "-c", script]);
    let directory = tempfile::tempdir().unwrap();
    for (observation, expected) in [
        (content_of("/proc/sys/kernel/ostype"), "Text(\"Linux\")"),
        (shell("echo first; seq 20000"), "Text(\"first\\n1\\n"),
        (content_of("/etc"), "regular file"),
        (shell("seq 200000"), "exceeds the limit"),
        (shell("echo no; exit 3").or("none"), "Text(\"none\")"),
        (output_of(["no-such-program"]).or("none"), "Text(\"none\")"),
        (output_of(["no-such-program"]), "it is not installed"),
        (shell("echo $((6 * 7)) >&2; exit 3"), "42"),
        (shell("echo $((6 * 7)) >&2; exit 3").secret(), "the output is hidden"),
        (
            output_of(["sleep", "60"]).timeout(Duration::from_millis(10)),
            "timed out",
        ),
    ] {
        let path = format!("{}/out", directory.path().display());
        let cluster = cluster(move |cx| {
            let value = cx.observe(observation.clone())?;
            cx.add(file(&path).content(value));
            Ok(())
        });
        let catalog = &cluster.compile().unwrap().hosts[0].catalog;
        let plan = plan(catalog, &LocalSystem::new().unwrap(), &Ledger::default());
        let results: Vec<&Planned> = plan.resources.iter().map(|resource| &resource.planned).collect();
        assert_contains(format!("{results:?}"), expected);
    }
}

fn cluster_with_daemon() -> Cluster {
    cluster(|cx| {
        let config = cx.add(file("/config").content("new"));
        let daemon = cx.add(service("daemon").running().restart_on(config));
        let between = cx.add(file("/between").after(daemon));
        let value = cx.observe(content_of("/in").after(between))?;
        let out = cx.add(file("/out").content(value));
        cx.add(service("client").running().restart_on(out));
        Ok(())
    })
}

#[test]
fn value_is_observed_after_restart_of_dependency() {
    let mut fakes = hosts_with_input(&cluster_with_daemon(), "1");
    apply(&mut fakes);
    write_file(&mut fakes, "web", "/config", "old");
    write_file(&mut fakes, "web", "/in", "2");
    let planned = fakes.plan();
    assert_eq!(
        unknown_reason(&planned, "web", "value[/in]"),
        "depends on the change of file[/config]"
    );
    assert_eq!(planned.plan("web").unwrap().refreshes.len(), 2);
    assert_eq!(
        apply(&mut fakes),
        [
            "web: file[/config]",
            "web: restart of service[daemon]",
            "web: file[/out]",
            "web: restart of service[client]"
        ]
    );
}

#[test]
fn failed_restart_defers_the_observation() {
    let mut fakes = hosts_with_input(&cluster_with_daemon(), "1");
    apply(&mut fakes);
    write_file(&mut fakes, "web", "/config", "old");
    write_file(&mut fakes, "web", "/in", "2");
    let run = fakes
        .prepare("web", |system| system.failing_at(2))
        .keep_failed()
        .apply();
    assert_eq!(run.changes(), ["web: file[/config]"]);
    assert_eq!(run.summary("web").unwrap().refreshes_failed, 1);
    assert_contains(unknown_reason(&fakes.plan(), "web", "value[/in]"), "service[daemon]");
    assert_eq!(
        apply(&mut fakes)[..2],
        ["web: restart of service[daemon]", "web: file[/out]"]
    );
}

#[test]
fn observation_waits_until_program_is_installed() {
    let cluster = cluster(|cx| {
        let works = cx.observe(success_of(["dig"]))?;
        cx.add(file("/out").content(works));
        cx.add(package("dnsutils"));
        Ok(())
    });
    let mut fakes = hosts_with_input(&cluster, "");
    fakes.prepare("web", |system| {
        system.with_program_of("dnsutils", "dig").with_command(["dig"], 9)
    });
    assert_contains(
        unknown_reason(&fakes.plan(), "web", "value[success of dig]"),
        "package[dnsutils]",
    );
    apply(&mut fakes);
    assert_eq!(file_text(&fakes, "web", "/out").unwrap(), "false");
}

#[test]
fn check_rejects_invalid_observations() {
    for (cluster, error) in [
        (cluster_writing_value_to_file(content_of("relative")), "relative"),
        (cluster_writing_value_to_file(output_of([""; 0])), "empty command"),
        (
            cluster_writing_value_to_file(content_of("/in").named(" ")),
            "its name is empty",
        ),
        (
            cluster_writing_value_to_file(content_of("/in").user("postgres")),
            "applies only to `output_of`",
        ),
        (
            cluster_writing_value_to_file(content_of("/in").parse::<u8>().or("many")),
            "invalid `.or(…)`",
        ),
    ] {
        let problems = cluster.compile().unwrap_err();
        assert_contains(&problems, error);
        assert_contains(problems, "observed at tests/it/model/values/reading.rs");
    }
}
