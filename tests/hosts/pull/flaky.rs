//! Tests a rollout through a proxy that fails answers of the store, and logins from a command.

use super::seaweed::NEXT_HOST_LOGIN;
use super::site::{POOL, Site};
use super::{Test, tests};
use crate::deb;
use sha2::{Digest as _, Sha256};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::io::{self, BufRead as _, BufReader, Read, Write};
use std::net::TcpListener;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::PathBuf;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::Duration;

pub(super) const TESTS: &[Test] = tests![
    hosts_get_their_login_from_a_command,
    refusal_of_one_object_stops_no_rollout,
    rollout_completes_despite_failing_answers,
];

type Refusal = Box<dyn FnMut(&str) -> Option<(u16, &'static str)> + Send>;

#[derive(Default)]
struct Proxy {
    server: PathBuf,
    fails_at_random: bool,
    /// Gives the status and the code of the error with which the proxy answers a request.
    refusal: Mutex<Option<Refusal>>,
    requests: AtomicUsize,
    /// Number of answers with 500, with 503, without any byte, and with half of their bytes.
    faults: [AtomicUsize; 4],
}

impl Proxy {
    /// Puts a proxy between the store and both the hosts and the operators.
    fn start(site: &Site<'_>, fails_at_random: bool) -> Arc<Self> {
        let proxy = Arc::new(Self {
            server: site.shared("up.sock"),
            fails_at_random,
            ..Self::default()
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
        proxy
    }

    /// Serves connections until `accept` fails, or until the proxy has no other owner.
    fn serve<S: Read + Write + Send + 'static>(self: &Arc<Self>, accept: impl Fn() -> io::Result<S> + Send + 'static) {
        let proxy = Arc::downgrade(self);
        std::thread::spawn(move || {
            while let Some(proxy) = proxy.upgrade() {
                match accept() {
                    Ok(client) => drop(std::thread::spawn(move || proxy.answer(client))),
                    Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                        std::thread::sleep(Duration::from_millis(5));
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
        let fault = usize::try_from(hasher.finish() % 40)
            .ok()
            .filter(|_| self.fails_at_random);
        let fault = fault.filter(|fault| *fault < self.faults.len());
        fault.inspect(|fault| _ = self.faults[*fault].fetch_add(1, Relaxed));
        let refusal = match fault {
            Some(0) => Some((500, "InternalError")),
            Some(1) => Some((503, "SlowDown")),
            _ => self.refusal.lock().unwrap().as_mut().and_then(|refuse| refuse(&head)),
        };
        if let Some((status, code)) = refusal {
            let page = format!("<Error><Code>{code}</Code></Error>");
            return write!(
                client.get_mut(),
                "HTTP/1.1 {status} X\r\nContent-Length: {}\r\nConnection: close\r\n\r\n{page}",
                page.len()
            );
        }
        let (mut server, mut answer) = (UnixStream::connect(&self.server)?, Vec::new());
        server.write_all(head.replacen("\r\n", "\r\nConnection: close\r\n", 1).as_bytes())?;
        server.write_all(&body)?;
        server.read_to_end(&mut answer)?;
        let end = match fault {
            Some(2) => 0,
            Some(3) => answer.len() / 2,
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

    // The stored login still works, but would be the last one.
    std::fs::write(site.shared("login"), "exit 1").unwrap();
    site.raise(site.nodes);
    site.publish("--confirm=5s", 4)
        .assert_output_contains("cannot get the login");
    site.discard();
}

fn refusal_of_one_object_stops_no_rollout(site: &mut Site<'_>) {
    let proxy = Proxy::start(site, false);
    deb::build(&site.bed.path("packages"), "pulled", "1.5", "", "none");
    let package = std::fs::read(site.bed.path("packages/pulled_1.5.deb")).unwrap();
    let digest = Sha256::digest(package)
        .iter()
        .map(|byte| format!("{byte:02x}"))
        .collect::<Vec<_>>();
    let (digest, refusals) = (digest.concat(), Arc::new(AtomicUsize::new(0)));
    let count = Arc::clone(&refusals);
    *proxy.refusal.lock().unwrap() = Some(Box::new(move |head| {
        let is_package = head.starts_with("GET ") && head.contains(&digest);
        (is_package && count.fetch_add(1, Relaxed) < 3).then_some((503, "SlowDown"))
    }));
    site.run("mirror lock packages", 0);
    site.set("CASE", "mirror");
    site.publish("", 0);
    site.assert_file(site.nodes, "/opt/pulled", &"1.5".repeat(50_000));
    assert_eq!(refusals.load(Relaxed), site.nodes.len() + 3);

    // A lifecycle rule has archived the report of one host.
    let mut archived = None;
    *proxy.refusal.lock().unwrap() = Some(Box::new(move |head| {
        let path = head
            .strip_prefix("GET /fleet/shop/reports/now/")?
            .split(['?', ' '])
            .next()?;
        (archived.get_or_insert_with(|| path.to_owned()) == path).then_some((403, "InvalidObjectState"))
    }));
    let (silent, others): (Vec<_>, Vec<_>) = site.statuses().into_iter().partition(|line| line["state"] == "silent");
    assert_eq!((silent.len(), others.len()), (1, site.nodes.len() - 1));
    assert!(silent[0].to_string().contains("403 InvalidObjectState"), "{silent:?}");
    site.raise(site.nodes);
    site.publish("--roll-call=15s", 0);
    site.assert_released(&site.nodes_except(&[silent[0]["host"].as_str().unwrap()]));
    site.discard();
}

fn rollout_completes_despite_failing_answers(site: &mut Site<'_>) {
    let proxy = Proxy::start(site, true);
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
