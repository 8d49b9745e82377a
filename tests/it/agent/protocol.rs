//! Tests the agent's side of the protocol. The agent runs on an in-memory machine and communicates over pipes.

use mesos_iac::agent::{
    Answer, Frame, GREETING, Hello, Machinery, Mode, PROTOCOL, Refusal, Request, RunOptions, SecretValue, encode,
    encode_requests, serve,
};
use mesos_iac::converge::{Event, Outcome};
use mesos_iac::model::registry;
use mesos_iac::prelude::*;
use mesos_iac::system::FakeSystem;
use mesos_iac::{DeclaredFacts, Facts, SecretSource, SecretText, SystemError};
use std::collections::BTreeMap;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

/// In-memory machine for the agent to run on. The field `system` only supplies the facts: [`Machinery::system`] returns
/// a new, empty system on each call.
struct FakeMachine {
    user_id: u32,
    system: Arc<FakeSystem>,
    state: Option<PathBuf>,
}

impl Machinery for FakeMachine {
    fn user_id(&self) -> u32 {
        self.user_id
    }

    fn facts(&self) -> Result<Facts, SystemError> {
        self.system.facts()
    }

    fn system(&self, secrets: BTreeMap<SecretSource, SecretText>) -> Result<Box<dyn System>, SystemError> {
        let mut system = FakeSystem::new();
        for (source, value) in secrets {
            system = system.with_secret(source, std::str::from_utf8(value.expose()).unwrap());
        }
        Ok(Box::new(system))
    }

    fn state_directory(&self) -> Option<&Path> {
        self.state.as_deref()
    }
}

/// Buffer that the agent writes to while another thread reads it.
#[derive(Clone, Default)]
struct SharedOutput(Arc<Mutex<Vec<u8>>>);

impl Write for SharedOutput {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0.lock().unwrap().extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

/// Sends the input to an agent and returns its answers.
fn run_agent(user_id: u32, input: Vec<u8>) -> Vec<Answer> {
    run_agent_with_state(user_id, None, input)
}

fn run_agent_with_state(user_id: u32, state: Option<PathBuf>, input: Vec<u8>) -> Vec<Answer> {
    let output = SharedOutput::default();
    let machine = FakeMachine {
        user_id,
        system: Arc::new(FakeSystem::new()),
        state,
    };
    // Keep the pipe open until the agent has answered, because the agent treats a closed pipe as a lost connection.
    let (reader, mut writer) = std::io::pipe().unwrap();
    let answered = output.clone();
    let controller = std::thread::spawn(move || {
        // Ignore write errors: the agent may reject the input before reading all of it.
        let _rejected = writer.write_all(&input);
        let is_complete = || {
            let bytes = answered.0.lock().unwrap();
            let text = String::from_utf8_lossy(&bytes);
            [r#"{"Event":{"RunFinished""#, r#"{"Event":{"Planned""#, r#"{"Refused""#]
                .iter()
                .any(|last| text.contains(last))
        };
        let started = Instant::now();
        while !is_complete() && started.elapsed() < Duration::from_secs(10) {
            std::thread::sleep(Duration::from_millis(10));
        }
    });
    serve(reader, output.clone(), &machine);
    controller.join().unwrap();
    let bytes = output.0.lock().unwrap().clone();
    let mut stream = bytes
        .strip_prefix(GREETING)
        .expect("the output does not start with the greeting");
    let mut answers = Vec::new();
    while let Some(frame) = Frame::read(&mut stream).unwrap() {
        let Frame::Json(json) = frame else {
            panic!("unexpected blob")
        };
        answers.push(serde_json::from_slice(&json).unwrap());
    }
    answers
}

fn hello(kinds: &[(&str, u32)]) -> Hello {
    let kinds = kinds.iter().map(|(name, version)| ((*name).to_owned(), *version));
    Hello::new(kinds.collect(), DeclaredFacts::default())
}

#[derive(Role, Clone)]
#[role(name = "agent-test")]
#[resource(file("/etc/one").content("one\n"))]
#[resource(file("/etc/two").content(Secret::<String>::from_env("AGENT_TEST")))]
struct TwoFilesRole;

fn catalog() -> Catalog {
    let cluster = Cluster::new("x").hosts(host("a").role(TwoFilesRole)).build().unwrap();
    cluster.compile().unwrap().hosts.remove(0).catalog
}

fn requests_for_run(mode: Mode) -> Vec<Request> {
    let secret = SecretValue {
        source: SecretSource::Environment("AGENT_TEST".into()),
        base64: "aHVudGVyMg==".into(),
    };
    vec![
        Request::Hello(hello(&[("core.file", 2)])),
        Request::Secrets(vec![secret]),
        Request::Run {
            options: RunOptions::default(),
            mode,
            catalog: catalog(),
        },
    ]
}

fn expect_refusal(answers: &[Answer]) -> &Refusal {
    match answers {
        [Answer::Refused(refusal)] => refusal,
        other => panic!("expected only a refusal, got {other:?}"),
    }
}

#[test]
fn apply_sends_resource_events_and_summary() {
    let answers = run_agent(0, encode_requests(&requests_for_run(Mode::Apply)).unwrap());
    assert!(matches!(answers[0], Answer::Welcome(_)), "{answers:?}");
    let changed = answers.iter().filter(|answer| {
        matches!(
            answer,
            Answer::Event(Event::ResourceFinished {
                outcome: Outcome::Changed(_),
                ..
            })
        )
    });
    assert_eq!(changed.count(), 2);
    assert!(matches!(answers.last(), Some(Answer::Event(Event::RunFinished(summary))) if summary.changed == 2));
    assert!(!format!("{answers:?}").contains("hunter2"));
}

#[test]
fn agent_sends_the_plan_as_a_single_event() {
    let answers = run_agent(0, encode_requests(&requests_for_run(Mode::Plan)).unwrap());
    assert!(
        matches!(&answers[..], [Answer::Welcome(_), Answer::Event(Event::Planned(plan))] if plan.resources.len() == 2),
        "{answers:?}"
    );
}

#[test]
fn agent_rejects_other_protocol_version() {
    let request = Request::Hello(Hello {
        protocol: PROTOCOL + 1,
        ..hello(&[])
    });
    let answers = run_agent(0, encode_requests(&[request]).unwrap());
    assert_eq!(
        *expect_refusal(&answers),
        Refusal::Protocol {
            agent: PROTOCOL,
            controller: PROTOCOL + 1
        }
    );
}

#[test]
fn agent_rejects_newer_protocol_with_new_fields() {
    let json = br#"{"Hello":{"protocol":99,"something":{"new":true}}}"#.to_vec();
    let answers = run_agent(0, encode(&Frame::Json(json)).unwrap());
    assert_eq!(
        *expect_refusal(&answers),
        Refusal::Protocol {
            agent: PROTOCOL,
            controller: 99
        }
    );
}

#[test]
fn agent_rejects_unsupported_resource_kinds() {
    let answers = run_agent(
        0,
        encode_requests(&[Request::Hello(hello(&[("hdfs.dir", 1), ("core.file", 3)]))]).unwrap(),
    );
    assert_eq!(
        expect_refusal(&answers).to_string(),
        "the mesos-iac agent does not support the resource kinds core.file (version 2 instead of 3), hdfs.dir"
    );
}

#[test]
fn agent_rejects_os_that_differs_from_definition() {
    let request = Request::Hello(Hello {
        declared: DeclaredFacts {
            os: Some(Os::ubuntu("24.04")),
            ..DeclaredFacts::default()
        },
        ..hello(&[])
    });
    let answers = run_agent(0, encode_requests(&[request]).unwrap());
    assert_eq!(
        expect_refusal(&answers).to_string(),
        "the definition declares the operating system ubuntu 24.04, but the host runs debian 12"
    );
}

#[test]
fn agent_requires_root() {
    let answers = run_agent(1000, encode_requests(&requests_for_run(Mode::Apply)).unwrap());
    assert_eq!(*expect_refusal(&answers), Refusal::NotRoot(1000));
}

#[test]
fn agent_rejects_malformed_input() {
    let json = |text: &str| encode(&Frame::Json(text.as_bytes().to_vec())).unwrap();
    let hello = encode_requests(&[Request::Hello(hello(&[]))]).unwrap();
    for input in [
        b"GET / HTTP/1.1\r\n\r\n".to_vec(),
        b"\xff\xff\xff\xffJ".to_vec(),
        json("{"),
        json(r#"{"Nonsense":1}"#),
        json(r#"{"Run":{"mode":"Apply"}}"#),
        [
            hello.clone(),
            json(r#"{"Run":{"mode":"Apply","catalog":{"format":1}}}"#),
        ]
        .concat(),
        [hello.clone(), hello.clone()].concat(),
        [
            hello.clone(),
            json(r#"{"Secrets":[{"source":{"environment":"X"},"base64":"%"}]}"#),
        ]
        .concat(),
    ] {
        let answers = run_agent(0, input.clone());
        assert!(
            matches!(answers.last(), Some(Answer::Refused(Refusal::Request(_)))),
            "{:?}: {answers:?}",
            String::from_utf8_lossy(&input)
        );
    }
}

#[test]
fn built_in_kinds_match_snapshot() {
    let kinds: Vec<String> = registry::kinds()
        .iter()
        .filter(|(name, _)| name.starts_with("core."))
        .map(|(name, version)| format!("{name} {version}"))
        .collect();
    crate::support::assert_snapshot("kinds", kinds.join("\n"));
}

#[test]
fn results_are_resent_until_acknowledged() {
    let directory = tempfile::tempdir().unwrap();
    let state = directory.path().join("state");
    let serve = |mode: Mode, is_acknowledged: bool| {
        let mut requests = requests_for_run(mode);
        requests.extend(is_acknowledged.then_some(Request::Heard));
        let answers = run_agent_with_state(0, Some(state.clone()), encode_requests(&requests).unwrap());
        let earlier = answers.into_iter().filter_map(|answer| match answer {
            Answer::Event(Event::Earlier { events, .. }) => Some(events),
            _ => None,
        });
        earlier.collect::<Vec<_>>()
    };
    assert!(serve(Mode::Apply, false).is_empty());
    let reported = serve(Mode::Plan, true);
    let [events] = reported.as_slice() else {
        panic!("{reported:?}")
    };
    let changed = |event: &Event| {
        matches!(
            event,
            Event::ResourceFinished {
                outcome: Outcome::Changed(_),
                ..
            }
        )
    };
    assert_eq!(events.iter().filter(|event| changed(event)).count(), 2, "{events:?}");
    assert!(!format!("{events:?}").contains("hunter2"), "{events:?}");
    // The `Mode::Plan` run above received the results of the first run and acknowledged them. But a plan is read-only,
    // so the agent could not store the acknowledgment. The next run therefore receives the same results again.
    assert_eq!(serve(Mode::Apply, false), reported);
    assert_eq!(serve(Mode::Apply, true).len(), 2);
    assert!(serve(Mode::Apply, true).is_empty());
}
