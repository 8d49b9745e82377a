//! Tests the example `rolling_zookeeper` while a client writes to ZooKeeper continuously.

use super::example::{
    TIME_LIMIT, assert_converged, build_example_program, connect, enter_network_namespace, repeat_during,
    send_and_read_reply,
};
use crate::bed::eventually;
use crate::host::{Host, Test};
use std::io::{self, Read as _, Write as _};
use std::net::TcpStream;
use std::sync::Mutex;

const HOSTS: [&str; 3] = ["zk-1", "zk-2", "zk-3"];
pub(crate) const TESTS: &[Test] = &[("updates_lose_no_acknowledged_write", updates_lose_no_acknowledged_write)];

/// Setting with Java options that make the JVM use less memory and start faster.
const SMALL_JVM_SETTING: &str = "ensemble.java_options=-Xmx48m -XX:+UseSerialGC -XX:TieredStopAtLevel=1";
const BROKEN_JVM_SETTING: &str = "ensemble.java_options=-XX:+NoSuchOption";

/// A client session that speaks ZooKeeper's binary protocol.
struct Session(TcpStream);

impl Session {
    const CREATE_OPCODE: u32 = 1;
    const EXISTS_OPCODE: u32 = 3;
    const SYNC_OPCODE: u32 = 9;

    fn open(host: &Host<'_>) -> io::Result<Self> {
        let mut session = Self(connect(host, 2181)?);
        let (version_and_last_zxid, timeout_ms, id, password) =
            ([0; 12], 30_000_u32, [0; 8], with_length_prefix(&[0; 16]));
        session.send_and_receive(&[&version_and_last_zxid, &timeout_ms.to_be_bytes(), &id, &password])?;
        Ok(session)
    }

    fn send_and_receive(&mut self, fields: &[&[u8]]) -> io::Result<Vec<u8>> {
        self.0.write_all(&with_length_prefix(&fields.concat()))?;
        let mut length = [0; 4];
        self.0.read_exact(&mut length)?;
        let mut reply = vec![0; u32::from_be_bytes(length) as usize];
        self.0.read_exact(&mut reply)?;
        Ok(reply)
    }

    /// Sends a request, and returns whether the server reports success.
    fn send_request(&mut self, operation: u32, path: &str, arguments: &[u8]) -> bool {
        let reply = self.send_and_receive(&[
            &1_u32.to_be_bytes(),
            &operation.to_be_bytes(),
            &with_length_prefix(path.as_bytes()),
            arguments,
        ]);
        // Bytes 12-15 of the reply hold the error code. They follow the request ID and the transaction ID (zxid).
        reply.is_ok_and(|reply| reply[12..16] == [0; 4])
    }

    fn create(&mut self, path: &str) -> bool {
        let [no_data, one_acl, all_rights, persistent] = [0, 1, 31, 0].map(|number: u32| number.to_be_bytes().to_vec());
        let arguments = [
            no_data,
            one_acl,
            all_rights,
            with_length_prefix(b"world"),
            with_length_prefix(b"anyone"),
            persistent,
        ];
        self.send_request(Self::CREATE_OPCODE, path, &arguments.concat())
    }

    fn exists(&mut self, path: &str) -> bool {
        self.send_request(Self::EXISTS_OPCODE, path, &[0])
    }
}

fn with_length_prefix(bytes: &[u8]) -> Vec<u8> {
    [&u32::try_from(bytes.len()).unwrap().to_be_bytes(), bytes].concat()
}

/// Sends a four-letter ZooKeeper command, such as `srvr`, and returns whether the reply contains `text`.
fn reply_contains(host: &Host<'_>, command: &str, text: &str) -> bool {
    let reply = connect(host, 2181).and_then(|stream| send_and_read_reply(stream, command));
    reply.is_ok_and(|reply| reply.contains(text))
}

/// Returns the time at which ZooKeeper last started, on a clock that all hosts share.
fn start_time(host: &Host<'_>) -> u64 {
    host.sh("systemctl show -P InactiveExitTimestampMonotonic zookeeper")
        .trim()
        .parse()
        .unwrap()
}

fn updates_lose_no_acknowledged_write(host: &Host<'_>) {
    enter_network_namespace(host);
    let hosts = host.all_in_group();
    let program = build_example_program(host, "rolling_zookeeper", &HOSTS);
    program
        .start(&["apply", "--set", SMALL_JVM_SETTING])
        .wait_at_most(4 * TIME_LIMIT)
        .expect(0);
    let serving = || {
        hosts
            .iter()
            .filter(|host| reply_contains(host, "srvr", "Mode: "))
            .count()
    };
    eventually("the election", TIME_LIMIT, || serving() == 3);

    let acknowledged = Mutex::new(Vec::new());
    let (mut session, mut attempts) = (None::<Session>, 0);
    let write = || {
        attempts += 1;
        let path = format!("/write-{attempts}");
        if session.as_mut().is_some_and(|session| session.create(&path)) {
            acknowledged.lock().unwrap().push(path);
        } else {
            session = Session::open(&hosts[attempts % hosts.len()]).ok();
        }
    };
    let expect_writes = || {
        let before = acknowledged.lock().unwrap().len();
        eventually("new writes", TIME_LIMIT, || {
            acknowledged.lock().unwrap().len() > before + 5
        });
    };
    let program = program.with_options(["--set", "ensemble.max_connections=70"]);
    let working = program.clone().with_options(["--set", SMALL_JVM_SETTING]);
    let roll_out = || {
        working.run(&["apply"], 0);
        eventually("the new setting", TIME_LIMIT, || {
            hosts
                .iter()
                .all(|host| reply_contains(host, "conf", "maxClientCnxns=70\n"))
        });
        assert_converged(&working);
        expect_writes();
    };
    repeat_during(write, || {
        expect_writes();
        let leader = hosts
            .iter()
            .find(|host| reply_contains(host, "srvr", "Mode: leader"))
            .unwrap();
        roll_out();
        assert_eq!(
            hosts.iter().max_by_key(|host| start_time(host)).unwrap().name,
            leader.name
        );
        let before: Vec<_> = hosts.iter().map(start_time).collect();
        for _ in 0..2 {
            program.run(
                &[
                    "apply",
                    "--set",
                    BROKEN_JVM_SETTING,
                    "--set",
                    "ensemble.start_seconds=3",
                ],
                4,
            );
            let untouched = hosts.iter().filter(|host| before.contains(&start_time(host)));
            assert_eq!(untouched.count(), 2);
            eventually("the reverted member serves", TIME_LIMIT, || serving() == 3);
            expect_writes();
        }
        roll_out();
    });

    let acknowledged = acknowledged.into_inner().unwrap();
    for host in &hosts {
        let mut session = Session::open(host).unwrap();
        assert!(session.send_request(Session::SYNC_OPCODE, "/", &[]) && !session.exists("/never-written"));
        let lost: Vec<_> = acknowledged.iter().filter(|path| !session.exists(path)).collect();
        assert!(lost.is_empty(), "{} lost {lost:?}", host.name);
    }
    println!(
        "zookeeper: {} of {attempts} writes acknowledged, 0 of them lost",
        acknowledged.len()
    );
}
