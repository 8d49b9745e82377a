//! Tests of HTTP requests, downloads and assertions. Requests use this machine's `curl` and a local server.

use crate::kinds::steps::cluster;
use crate::support::has_program;
use mesos_iac::converge::{ConvergeOptions, Event, Outcome, converge};
use mesos_iac::plan::{Planned, plan};
use mesos_iac::prelude::*;
use mesos_iac::state::Store;
use mesos_iac::system::local::LocalSystem;
use mesos_iac::system::{FakeSystem, PlanningSystem};
use mesos_iac::{Add, Ledger, SecretText};
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpListener;
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

const UNREACHABLE_URL: &str = "http://127.0.0.1:1/a";

fn catalog(declare: impl Fn(&mut Cx<'_>) + Send + Sync + 'static) -> Catalog {
    let cluster = cluster(declare).build().unwrap();
    cluster.compile().unwrap().hosts.remove(0).catalog
}

fn catalog_with(resource: impl Add + Clone + Send + Sync + 'static) -> Catalog {
    catalog(move |cx| {
        cx.add(resource.clone());
    })
}

#[track_caller]
fn assert_rejected(resource: impl Add + Clone + Send + Sync + 'static, text: &str) {
    let cluster = cluster(move |cx| {
        cx.add(resource.clone());
    });
    let error = cluster.build().unwrap().compile().err().unwrap().to_string();
    assert!(error.contains(text) && !error.contains("hunter"), "{error}");
}

fn token() -> Secret<String> {
    Secret::from_env("TOKEN")
}

fn local_system_with_token(value: &str) -> LocalSystem {
    let secrets = [(token().source().clone(), SecretText::new(value.into()))];
    LocalSystem::new().unwrap().with_secrets(secrets.into())
}

/// Applies a catalog, and returns the outcome of each resource as text.
fn apply(catalog: &Catalog, system: &dyn System) -> Vec<String> {
    let (options, mut lines) = (ConvergeOptions::default(), Vec::new());
    converge(catalog, system, &mut Store::in_memory(), &options, &mut |event| {
        if let Event::ResourceFinished { outcome, .. } = event {
            lines.push(match outcome {
                Outcome::Changed(_) => "Changed".to_owned(),
                Outcome::Skipped { .. } => "Skipped".to_owned(),
                Outcome::Unknown(_) => "Unknown".to_owned(),
                Outcome::Failed(error) => error,
                other => format!("{other:?}"),
            });
        }
    });
    lines
}

/// Starts an HTTP server that sends `responses` in order, one per request. Returns the server's URL and a channel that
/// yields the received requests.
fn serve(responses: &[(u16, &str)]) -> (String, Receiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/a", listener.local_addr().unwrap());
    let format = |(status, body): &(u16, &str)| format!("HTTP/1.0 {status} X\r\n\r\n{body}");
    let responses: Vec<String> = responses.iter().map(format).collect();
    let (sender, requests) = channel();
    std::thread::spawn(move || {
        for response in responses {
            let (mut stream, _) = listener.accept().unwrap();
            let (mut reader, mut request) = (BufReader::new(&stream), String::new());
            while reader.read_line(&mut request).unwrap() > 2 {}
            let length = request.lines().find_map(|line| line.strip_prefix("Content-Length: "));
            let length = length.map_or(0, |length| length.parse().unwrap());
            reader.take(length).read_to_string(&mut request).unwrap();
            sender.send(request).unwrap();
            stream.write_all(response.as_bytes()).unwrap();
        }
    });
    (url, requests)
}

fn guarded_put_request(url: &str) -> mesos_iac::kinds::HttpRequestBuilder {
    http_request(url).method("PUT").unless(http_request(url))
}

#[test]
fn invalid_declarations_are_rejected() {
    let get = || http_request(UNREACHABLE_URL);
    for (request, text) in [
        (http_request("ftp://a"), "invalid URL"),
        (http_request("http://a:hunter@b/"), "use `.basic_auth(…)`"),
        (http_request("HTTP://a:hunter@b/"), "invalid URL \"…@b/\""),
        (get().header("A", token()).follow_redirects(), "secret header"),
        (get().method("POST"), "a change needs"),
        (get().method("A B"), "expected a method"),
        (get().header("A:", "b"), "expected a header name"),
        (get().header("A", "b\nC: d"), "expected one line in A"),
        (get().status(99), "200-599"),
        (get().unless(get().method("POST")), "plans send its guard"),
        (
            get().unless(guarded_put_request(UNREACHABLE_URL).read_only()),
            "of its own",
        ),
        (get().undo(get()), "requires a guard"),
        (
            guarded_put_request(UNREACHABLE_URL).follow_redirects(),
            "requires `GET`",
        ),
        (get().ca_certificate("ca.pem"), "ca.pem"),
    ] {
        assert_rejected(request, text);
    }
    assert_rejected(download("/a").url("http://a:hunter@b/"), "URL \"…@b/\"");
    assert_rejected(assertion("a"), "incomplete assertion");
    assert_rejected(download("/a").without_digest(), "`.url(…)` is required");
    assert_rejected(
        download("/a")
            .url(UNREACHABLE_URL)
            .sha256(&"0".repeat(64))
            .without_digest(),
        "contradicts",
    );
}

#[test]
fn request_sends_secrets_unaltered() {
    if !has_program("curl") {
        return;
    }
    let (url, requests) = serve(&[(404, ""), (201, ""), (200, "")]);
    let change = guarded_put_request(&url)
        .header("X-Token", token())
        .basic_auth("u", token());
    let change = change.json(Content::text("@x\n").and(Content::secret(token().source().clone())));
    assert_eq!(
        apply(&catalog_with(change), &local_system_with_token(r#"a "\n"#)),
        ["Changed"]
    );
    let sent = requests.try_iter().nth(1).unwrap();
    for part in [
        "PUT /a ",
        "X-Token: a \"\\n\r\n",
        "Basic dTphICJcbg==\r\n",
        "\r\n\r\n@x\na \"\\n",
    ] {
        assert!(sent.contains(part), "{part:?} in {sent}");
    }
}

#[test]
fn secret_with_a_line_break_is_rejected() {
    let lines = apply(
        &catalog_with(http_request(UNREACHABLE_URL).header("A", token())),
        &local_system_with_token("hunter\nB: c"),
    );
    assert!(
        lines[0].contains("line break") && !lines[0].contains("hunter"),
        "{lines:?}"
    );
}

#[test]
fn error_hides_the_encoded_login() {
    if !has_program("curl") {
        return;
    }
    let (url, _requests) = serve(&[(401, "rejected Basic dTpodW50ZXI=")]);
    let lines = apply(
        &catalog_with(http_request(url).basic_auth("u", token())),
        &local_system_with_token("hunter"),
    );
    assert!(lines[0].ends_with("rejected Basic «login»="), "{lines:?}");
}

/// Applies the catalogs with `--prune`, one after the other.
fn apply_and_prune(catalogs: [Catalog; 2], system: &dyn System) {
    let options = ConvergeOptions {
        prune: true,
        ..ConvergeOptions::default()
    };
    let mut store = Store::in_memory();
    for catalog in catalogs {
        let mut events = Vec::new();
        let summary = converge(&catalog, system, &mut store, &options, &mut |event| events.push(event));
        assert_eq!(summary.failed, 0, "{events:?}");
    }
}

#[test]
fn prune_deletes_only_objects_that_a_run_created() {
    if !has_program("curl") {
        return;
    }
    for (first, is_deleted) in [((404, ""), true), ((200, "old"), false)] {
        // Pruning checks all removals before it makes the first.
        let (url, requests) = serve(&[
            first,
            (200, ""),
            (200, "new"),
            (200, "new"),
            (200, "new"),
            (200, ""),
            (404, ""),
        ]);
        let object = || http_request(&url);
        let change = object().method("PUT").unless(object().containing("new"));
        let catalogs = [catalog_with(change.undo(object().method("DELETE"))), catalog(|_| {})];
        apply_and_prune(catalogs, &local_system_with_token("hunter"));
        assert_eq!(requests.try_iter().any(|sent| sent.starts_with("DELETE")), is_deleted);
    }
}

#[test]
fn prune_keeps_path_owned_by_another_kind() {
    let system = FakeSystem::new();
    let catalogs = [
        catalog_with(file("/a").content("a")),
        catalog_with(download("/a").url(UNREACHABLE_URL).without_digest()),
    ];
    apply_and_prune(catalogs, &system);
    assert_eq!(system.text("/a").as_deref(), Some("a"));
}

#[test]
fn plan_sends_only_the_guard_request() {
    if !has_program("curl") {
        return;
    }
    let (url, requests) = serve(&[(404, ""), (200, "")]);
    let plan = plan(
        &catalog_with(guarded_put_request(&url)),
        &PlanningSystem(&local_system_with_token("x")),
        &Ledger::default(),
    );
    assert!(matches!(plan.resources[0].planned, Planned::WouldChange(_)), "{plan:?}");
    assert_eq!(requests.try_iter().count(), 1);
}

#[test]
fn failed_or_unconfirmed_change_is_an_error() {
    if !has_program("curl") {
        return;
    }
    for (responses, text) in [
        (&[(503, "busy")][..], "got status 503: busy"),
        (&[(404, ""), (400, "bad")], "got status 400: bad"),
        (&[(404, ""), (200, ""), (404, "")], "still requires the change"),
    ] {
        let (url, _requests) = serve(responses);
        let lines = apply(
            &catalog_with(guarded_put_request(&url)),
            &local_system_with_token("hunter"),
        );
        assert!(lines[0].contains(text), "{lines:?}");
    }
}

#[test]
fn until_option_polls_for_the_expected_response() {
    if !has_program("curl") {
        return;
    }
    let limit = Duration::from_secs(30);
    let large = format!("UP{}", " ".repeat(100_000));
    let (url, _requests) = serve(&[(503, "UP"), (200, "DOWN"), (200, &large)]);
    let check = http_request(url).containing("UP").until(limit);
    assert_eq!(
        apply(&catalog_with(check), &local_system_with_token("hunter")),
        ["NoChange"]
    );
    let (url, requests) = serve(&[(404, ""), (202, ""), (404, ""), (200, "")]);
    assert_eq!(
        apply(
            &catalog_with(guarded_put_request(&url).until(limit)),
            &local_system_with_token("hunter")
        ),
        ["Changed"]
    );
    assert_eq!(requests.try_iter().filter(|sent| sent.starts_with("PUT")).count(), 1);
}

#[test]
fn built_in_client_and_curl_give_equal_results() {
    if !has_program("curl") {
        return;
    }
    for (response, result) in [
        ((200, "UP"), "NoChange"),
        ((200, "DOWN"), "got status 200 without the text"),
        ((302, "moved"), "got status 302: moved"),
    ] {
        let (url, requests) = serve(&[response, response]);
        let plain = http_request(url).containing("UP");
        for (request, client) in [(plain.clone(), "mesos-iac"), (plain.header("A", "b"), "curl")] {
            let lines = apply(&catalog_with(request), &local_system_with_token("hunter"));
            assert!(lines[0].ends_with(result), "{client}: {lines:?}");
            let sent = requests.try_recv().unwrap();
            let headers = [format!("User-Agent: {client}"), "Accept: */*".to_owned()];
            assert!(headers.iter().all(|header| sent.contains(header)), "{sent}");
        }
    }
}

#[test]
fn request_is_rerun_after_its_trigger_changes() {
    if !has_program("curl") {
        return;
    }
    let (url, requests) = serve(&[(200, "")]);
    let catalog = catalog(move |cx| {
        let changed = cx.add(command(["true"]).on_every_apply());
        cx.add(http_request(&url).method("POST").refresh_only().rerun_on(changed));
    });
    apply(&catalog, &local_system_with_token("hunter"));
    assert!(requests.try_recv().unwrap().starts_with("POST /a "));
}

#[test]
fn fake_hosts_report_unknown_results() {
    for catalog in [
        catalog_with(http_request(UNREACHABLE_URL)),
        catalog_with(guarded_put_request(UNREACHABLE_URL)),
        catalog_with(download("/a").url(UNREACHABLE_URL).without_digest()),
        catalog_with(assertion("a").file("/a")),
    ] {
        assert_eq!(apply(&catalog, &FakeSystem::new()), ["Unknown"]);
    }
}

#[test]
fn failed_assertion_skips_dependents() {
    let catalog = catalog(|cx| {
        let unlocked = cx.add(assertion("end the maintenance").file_absent("/lock"));
        cx.add(file("/a").content("a").after(unlocked));
    });
    let system = FakeSystem::new().with_file(&AbsPath::new("/lock").unwrap(), "");
    assert_eq!(
        apply(&catalog, &system),
        ["end the maintenance (/lock exists)", "Skipped"]
    );
    assert_eq!(apply(&catalog, &FakeSystem::new()), ["NoChange", "Changed"]);
}
