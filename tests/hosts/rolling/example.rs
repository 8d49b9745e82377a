//! Helpers for running example programs on test hosts, and for connecting to those hosts as a client during a run.

use crate::host::Host;
use crate::program::Program;
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};
use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::os::fd::AsFd as _;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;

/// Time limit for every wait in these tests. It is so long that only a failing test reaches it.
pub(crate) const TIME_LIMIT: Duration = Duration::from_secs(120);

/// Builds an example and returns its program. `names` lists the host names that the example uses. The first name maps
/// to the first test host, and so on.
pub(crate) fn build_example_program<'b>(host: &Host<'b>, example: &str, names: &[&str]) -> Program<'b> {
    let table = |(name, host): (_, Host<'_>)| format!("[host.{name}]\naddress = \"{}\"\n", host.bed.address(host.name));
    let inputs: String = names.iter().zip(host.all_in_group()).map(table).collect();
    let inputs = host.bed.write_temp_file(&format!("{example}.toml"), inputs);
    Program::example(host.bed, example).with_options(["--inputs", &inputs])
}

/// Installs a dummy package that claims to provide the packages in `provided`. This keeps apt from installing the real
/// packages, which are slow to install and which the tests do not need.
pub(crate) fn install_fake_dependencies(host: &Host<'_>, provided: &str) {
    let directory = host.bed.path(host.name);
    crate::deb::build(
        &directory,
        "fake-dependencies",
        "1",
        &format!("Provides: {provided}\n"),
        "none",
    );
    let package = std::fs::read(directory.join("fake-dependencies_1.deb")).unwrap();
    host.bed.write_file(host.name, "/run/fake.deb", "644", &package);
    host.sh("dpkg --install /run/fake.deb");
}

/// Asserts that a plan is empty and that a run changes nothing.
#[track_caller]
pub(crate) fn assert_converged(program: &Program<'_>) {
    program.run(&["plan", "--detailed-exitcode"], 0);
    program.run(&["apply", "--detailed-exitcode"], 0);
}

/// Moves this thread, and the threads that it starts later, to the network namespace of a host.
pub(crate) fn enter_network_namespace(host: &Host<'_>) {
    let namespace = std::fs::File::open(format!("/proc/{}/ns/net", host.bed.init_pid(host.name))).unwrap();
    move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::Network)).unwrap();
}

/// Connects to a port of a host. The thread must have called [`enter_network_namespace`].
pub(crate) fn connect(host: &Host<'_>, port: u16) -> io::Result<TcpStream> {
    let stream = TcpStream::connect((host.bed.address(host.name), port))?;
    stream.set_read_timeout(Some(Duration::from_secs(30)))?;
    Ok(stream)
}

/// Sends a message and reads the reply until the connection closes.
pub(crate) fn send_and_read_reply(mut stream: impl Read + Write, message: &str) -> io::Result<String> {
    stream.write_all(message.as_bytes())?;
    io::read_to_string(stream)
}

/// Returns the release that the demo app of a host serves, or `None` if the app is down.
pub(crate) fn release_of(host: &Host<'_>) -> Option<String> {
    let response = send_and_read_reply(connect(host, 8080).ok()?, "GET / HTTP/1.0\r\n\r\n").ok()?;
    Some(response.split_once("\r\n\r\n")?.1.to_owned())
}

/// Repeats `step` on another thread until `work` returns or panics.
pub(crate) fn repeat_during(mut step: impl FnMut() + Send, work: impl FnOnce()) {
    std::thread::scope(|scope| {
        let (_running, ended) = channel::<()>();
        scope.spawn(move || {
            while ended.recv_timeout(Duration::from_millis(40)) == Err(RecvTimeoutError::Timeout) {
                step();
            }
        });
        work();
    });
}
