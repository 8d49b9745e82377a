//! Tests a rollout through a proxy that fails a tenth of the answers of the store, and logins from a command.

use super::seaweed::NEXT_HOST_LOGIN;
use super::site::{POOL, Site};
use super::{Test, tests};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::io::{self, BufRead as _, BufReader, Read, Write};
use std::net::TcpListener;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

pub(super) const TESTS: &[Test] = tests![
    hosts_get_their_login_from_a_command,
    rollout_completes_despite_failing_answers
];

#[derive(Default)]
struct Proxy {
    server: PathBuf,
    requests: AtomicUsize,
    /// Number of answers with 500, with 503, without any byte, and with half of their bytes.
    faults: [AtomicUsize; 4],
}

impl Proxy {
    /// Serves connections until `accept` fails, or until the proxy has no other owner.
    fn serve<S: Read + Write + Send + 'static>(self: &Arc<Self>, accept: impl Fn() -> io::Result<S> + Send + 'static) {
        let proxy = Arc::downgrade(self);
        std::thread::spawn(move || {
            while let Some(proxy) = proxy.upgrade() {
                match accept() {
                    Ok(client) => drop(std::thread::spawn(move || proxy.answer(client))),
                    Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                        std::thread::sleep(Duration::from_millis(5))
                    }
                    Err(_) => return,
                }
            }
        });
    }

    fn answer(&self, client: impl Read + Write) -> io::Result<()> {
        let (mut client, mut head, mut body) = (BufReader::new(client), String::new(), Vec::new());
        while client.read_line(&mut head)? > 2 {}
        let length = head
            .to_lowercase()
            .lines()
            .find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
        client.by_ref().take(length.unwrap_or(0)).read_to_end(&mut body)?;
        let mut hasher = DefaultHasher::new();
        self.requests.fetch_add(1, Relaxed).hash(&mut hasher);
        let fault = usize::try_from(hasher.finish() % 40).unwrap();
        self.faults.get(fault).inspect(|count| _ = count.fetch_add(1, Relaxed));
        if let Some(status) = [500, 503].get(fault) {
            return write!(
                client.get_mut(),
                "HTTP/1.1 {status} X\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
            );
        }
        let (mut server, mut answer) = (UnixStream::connect(&self.server)?, Vec::new());
        server.write_all(head.replacen("\r\n", "\r\nConnection: close\r\n", 1).as_bytes())?;
        server.write_all(&body)?;
        server.read_to_end(&mut answer)?;
        let end = match fault {
            2 => 0,
            3 => answer.len() / 2,
            _ => answer.len(),
        };
        client.get_mut().write_all(&answer[..end])
    }
}

fn hosts_get_their_login_from_a_command(site: &mut Site<'_>) {
    let (key, secret) = NEXT_HOST_LOGIN.split_once(':').unwrap();
    let script = format!(
        "touch /run/asked; echo '{{\"Version\": 1, \"AccessKeyId\": \"{key}\", \"SecretAccessKey\": \"{secret}\"}}'"
    );
    std::fs::write(site.shared("login"), script).unwrap();
    site.set("MESOS_IAC_HOST_LOGIN", "on-host:sh /mnt/share/login");
    site.roll_out("");
    site.write_join_script();
    site.bed.run_on(
        "member-1",
        "! grep -F -e -canary /mnt/share/join.sh && sh /mnt/share/join.sh",
    );
    site.await_members(1);
    for host in ["node-01", "member-1"] {
        site.bed.run_on(host, "rm -f /run/asked /run/mesos-iac-pull/login-*");
        site.await_success(host, "test -e /run/asked");
    }
}

fn rollout_completes_despite_failing_answers(site: &mut Site<'_>) {
    let proxy = Arc::new(Proxy {
        server: site.shared("up.sock"),
        ..Proxy::default()
    });
    std::fs::rename(site.shared("s3.sock"), &proxy.server).unwrap();
    let hosts = UnixListener::bind(site.shared("s3.sock")).unwrap();
    let operators = site
        .bed
        .lab
        .within(|| TcpListener::bind("127.0.0.1:0").unwrap())
        .unwrap();
    let endpoint = operators.local_addr().unwrap();
    hosts
        .set_nonblocking(true)
        .and_then(|()| operators.set_nonblocking(true))
        .unwrap();
    proxy.serve(move || hosts.accept().map(|(client, _)| client));
    proxy.serve(move || operators.accept().map(|(client, _)| client));
    site.run(
        &format!("store init --endpoint=http://{endpoint} --host-address=http://127.0.0.1:8333"),
        0,
    );

    for _ in 0..3 {
        site.roll_out("");
    }
    site.raise(&[POOL]);
    site.publish("", 0);
    site.await_state(site.nodes, "current");
    let faults = proxy.faults.each_ref().map(|count| count.load(Relaxed));
    assert!(faults.iter().all(|count| *count > 0), "{faults:?}");
    println!("faults: {faults:?} in {} requests", proxy.requests.load(Relaxed));
    site.discard();
}
