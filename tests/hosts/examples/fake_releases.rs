//! A fake Marathon with one app, whose tasks really listen. It follows Marathon 1.5.15: `EnrichedTaskWrites` and
//! `HealthWrites` for tasks, `InfoEmbedResolver` for readiness, and `HttpEventStreamServlet` for events.

use serde_json::{Value as Json, json};
use std::io::{Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard, Weak};

pub(super) const ADDRESS: &str = "198.18.0.1";
pub(super) const SERVICE_PORT: u16 = 10_000;

/// A server that closes its port on drop.
struct Server(Arc<TcpListener>);

impl Server {
    fn start(port: u16, answer: impl Fn(&str, TcpStream) + Send + Sync + 'static) -> Self {
        let listener = Arc::new(TcpListener::bind((ADDRESS, port)).unwrap());
        let (own, answer) = (Arc::clone(&listener), Arc::new(answer));
        std::thread::spawn(move || {
            for mut stream in own.incoming().map_while(Result::ok) {
                let answer = Arc::clone(&answer);
                std::thread::spawn(move || {
                    let mut request = [0; 4096];
                    if let Ok(length @ 1..) = stream.read(&mut request) {
                        answer(&String::from_utf8_lossy(&request[..length]), stream);
                    }
                });
            }
        });
        Self(listener)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        rustix::net::shutdown(&self.0, rustix::net::Shutdown::Both).ok();
    }
}

fn respond(mut stream: &TcpStream, status: u16, body: &str) {
    stream
        .write_all(format!("HTTP/1.1 {status} Fake\r\nConnection: close\r\n\r\n{body}").as_bytes())
        .ok();
}

pub(super) struct FakeTask {
    server: Server,
    /// Result of the health check. `HealthCheckActor` records no failure within the grace period.
    pub(super) is_alive: Option<bool>,
    pub(super) is_ready: Option<bool>,
}

impl FakeTask {
    /// Starts a task that answers each request with this status.
    pub(super) fn start(status: u16, is_alive: Option<bool>) -> Self {
        Self {
            server: Server::start(0, move |_, stream| respond(&stream, status, "")),
            is_alive,
            is_ready: None,
        }
    }

    pub(super) fn port(&self) -> u16 {
        self.server.0.local_addr().unwrap().port()
    }
}

#[derive(Default)]
pub(super) struct State {
    pub(super) tasks: Vec<FakeTask>,
    pub(super) has_checks: bool,
    pub(super) is_deploying: bool,
    pub(super) lacks_leader: bool,
    pub(super) streams: Vec<TcpStream>,
    /// Address of the client of each request for the apps.
    pub(super) readers: Vec<String>,
}

impl State {
    fn list_apps(&self, embeds_readiness: bool) -> Json {
        let list = |is_present: bool| json!(is_present.then(|| json!({})).as_slice());
        let tasks = self.tasks.iter().map(|task| {
            let mut json = json!({ "id": task.port().to_string(), "host": ADDRESS, "ports": [task.port()], "state": "TASK_RUNNING" });
            if let Some(alive) = task.is_alive {
                json["healthCheckResults"] = json!([{ "alive": alive, "consecutiveFailures": u8::from(!alive) }]);
            }
            json
        });
        let readiness = |task: &FakeTask| Some(json!({ "taskId": task.port().to_string(), "ready": task.is_ready? }));

        json!({ "apps": [{
            "id": "/web", "portDefinitions": [{ "port": SERVICE_PORT }], "tasks": tasks.collect::<Json>(),
            "healthChecks": list(self.has_checks), "readinessChecks": list(self.has_checks), "deployments": list(self.is_deploying),
            "readinessCheckResults": embeds_readiness.then(|| self.tasks.iter().filter_map(readiness).collect::<Json>()),
        }] })
    }

    fn answer(&mut self, request: &str, stream: TcpStream) {
        let wants_events = request.starts_with("GET /v2/events") && request.contains("text/event-stream");
        if !wants_events {
            self.readers
                .extend(stream.peer_addr().map(|peer| peer.ip().to_string()));
        }

        if self.lacks_leader {
            // `LeaderProxyFilter`
            respond(&stream, 503, "");
        } else if wants_events {
            respond(&stream, 200, "");
            self.streams.push(stream);
        } else {
            respond(
                &stream,
                200,
                &self.list_apps(request.contains("embed=apps.readiness")).to_string(),
            );
        }
    }

    fn send(&mut self, text: &str) {
        self.streams
            .retain_mut(|stream| stream.write_all(text.as_bytes()).is_ok());
    }
}

pub(super) struct FakeReleases {
    state: Arc<Mutex<State>>,
    _server: Server,
}

impl FakeReleases {
    pub(super) fn start() -> Self {
        let state = Arc::<Mutex<State>>::default();
        let (own, weak) = (Arc::clone(&state), Arc::downgrade(&state));
        // Jetty's `EventSourceServlet` sends this heartbeat.
        std::thread::spawn(move || {
            while Weak::upgrade(&weak)
                .map(|state| state.lock().unwrap().send("\r\n"))
                .is_some()
            {
                std::thread::sleep(std::time::Duration::from_secs(10));
            }
        });

        Self {
            state,
            _server: Server::start(8080, move |request, stream| own.lock().unwrap().answer(request, stream)),
        }
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    /// Changes the state, and sends an event.
    pub(super) fn publish(&self, change: impl FnOnce(&mut State)) {
        let mut state = self.state();
        change(&mut state);
        state.send("event: status_update_event\r\ndata: {\"appId\":\"/web\"}\r\n\r\n");
    }
}
