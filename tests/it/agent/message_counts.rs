//! Tests that a cluster program and its agents exchange only the messages that a run needs. The agents run on fake
//! machines.

use crate::support::{Lab, write_program};
use mesos_iac::agent::{Frame, GREETING, Machinery, Request, serve};
use mesos_iac::converge::{ConvergeOptions, converge};
use mesos_iac::prelude::*;
use mesos_iac::state::Store;
use mesos_iac::system::FakeSystem;
use mesos_iac::{Facts, SecretSource, SecretText, SystemError};
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::collections::BTreeMap;
use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::path::Path;
use std::sync::{Arc, Mutex};

/// Wrapper for one direction of a TCP connection. It keeps a copy of all bytes that are read or written.
#[derive(Clone)]
struct Recorder(Arc<TcpStream>, Arc<Mutex<Vec<u8>>>);

impl Recorder {
    /// Parses the recorded bytes into messages. Skips the greeting. Also skips heartbeats, because the number of
    /// heartbeats depends on timing.
    fn messages<M: DeserializeOwned>(&self) -> Vec<M> {
        let bytes = self.1.lock().unwrap();
        let mut stream = bytes.strip_prefix(GREETING).unwrap_or(&bytes);
        let frames = std::iter::from_fn(|| Frame::read(&mut stream).ok().flatten());
        let messages = frames.map(|frame| match frame {
            Frame::Json(json) => json,
            Frame::Blob(_) => panic!("unexpected blob"),
        });
        let messages = messages.filter(|json| json != br#""Heartbeat""#);
        messages.map(|json| serde_json::from_slice(&json).unwrap()).collect()
    }
}

impl Read for Recorder {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = (&*self.0).read(buffer)?;
        self.1.lock().unwrap().write(&buffer[..length])
    }
}

impl Write for Recorder {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        (&*self.0).write_all(bytes)?;
        self.1.lock().unwrap().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Fake machine that applies the requested catalog to itself before the run starts, so the run has nothing to change.
struct FakeConvergedMachine(Recorder);

impl Machinery for FakeConvergedMachine {
    fn user_id(&self) -> u32 {
        0
    }

    fn facts(&self) -> Result<Facts, SystemError> {
        FakeSystem::new().facts()
    }

    fn system(&self, _: BTreeMap<SecretSource, SecretText>) -> Result<Box<dyn System>, SystemError> {
        let last = self.0.messages::<Value>().pop().map(serde_json::from_value);
        let Some(Ok(Request::Run { catalog, .. })) = last else {
            panic!("the last request starts no run")
        };
        let (system, options) = (FakeSystem::new(), ConvergeOptions::default());
        converge(&catalog, &system, &mut Store::in_memory(), &options, &mut drop);
        Ok(Box::new(system))
    }

    fn state_directory(&self) -> Option<&Path> {
        None
    }
}

/// Returns the type of a message, such as `Hello` or `Event RunStarted`.
fn message_type(message: &Value) -> String {
    match message.as_object().and_then(|object| object.iter().next()) {
        Some((name, event)) if name == "Event" => format!("Event {}", message_type(event)),
        Some((name, _)) => name.clone(),
        None => message.to_string(),
    }
}

/// Runs an agent on a connection. Returns the types of the exchanged messages: first the requests, then the answers.
/// Consecutive messages of one type share a line that starts with their count, such as
/// `3 answer Event ResourceFinished`.
fn record_messages(stream: TcpStream) -> String {
    let stream = Arc::new(stream);
    let [input, output] = [(); 2].map(|()| Recorder(Arc::clone(&stream), Arc::default()));
    serve(input.clone(), output.clone(), &FakeConvergedMachine(input.clone()));
    stream.shutdown(Shutdown::Write).ok();
    let mut lines = Vec::new();
    for (direction, recorder) in [("request", input), ("answer", output)] {
        let types: Vec<String> = recorder.messages::<Value>().iter().map(message_type).collect();
        let repetitions = types.chunk_by(|one, next| one == next);
        lines.extend(repetitions.map(|same| format!("{} {direction} {}\n", same.len(), same[0])));
    }
    lines.concat()
}

#[test]
fn independent_hosts_exchange_no_extra_messages() {
    const HOST_COUNT: usize = 10;
    /// Output of [`record_messages`] for each host.
    const MESSAGES: &str = "\
1 request Hello
1 request Secrets
1 request Origin
1 request Exchange
1 request Run
1 answer Welcome
1 answer Event RunStarted
62 answer Event ResourceFinished
1 answer Event Working
1 answer Event RunFinished
";

    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    // Accept exactly one connection per host. If the program opens an extra connection, the run fails.
    let agents = std::thread::spawn(move || {
        let streams = listener.incoming().take(HOST_COUNT);
        streams
            .map(|stream| record_messages(stream.unwrap()))
            .collect::<Vec<_>>()
    });
    let lab = Lab::new("reference_workload");
    let fake_ssh = format!(
        "#!/bin/bash -e\n[[ $1 != -G ]] || exit 0\nexec 3<>/dev/tcp/127.0.0.1/{port}\ncat <&3 &\nexec cat >&3\n"
    );
    write_program(&lab.path("ssh"), fake_ssh.as_bytes());
    std::fs::write(
        lab.path("lab.toml"),
        format!("[host.'*']\nconnect = '127.0.0.1'\nport = {port}\n"),
    )
    .unwrap();
    let apply = [
        "apply",
        "--transport=openssh",
        "--inputs=lab.toml",
        "--detailed-exitcode",
    ];
    let path = format!("{}:/usr/bin:/bin", lab.directory.path().display());
    lab.run_with(&apply, |command| {
        command.env("PATH", path);
    })
    .expect(0);
    assert_eq!(agents.join().unwrap(), [MESSAGES; HOST_COUNT]);
}
