//! Tests which agent a run selects.

use crate::support::{Lab, write_program};
use std::net::TcpListener;

/// Runs `facts` for a host whose server never answers, and returns what the program prints to standard error.
fn ask_for_facts(lab: &Lab, host: &str, options: &[&str]) -> String {
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = server.local_addr().unwrap().port();
    let inputs = format!("[host.{host}]\nconnect = '127.0.0.1'\nport = {port}\n");
    std::fs::write(lab.path("lab.toml"), inputs).unwrap();
    let command = ["facts", host, "-vv", "--inputs", "lab.toml", "--connect-timeout", "1s"];
    lab.run(&[&command, options].concat()).stderr
}

#[test]
fn truncated_agent_is_refused() {
    let lab = Lab::new("stacki_mesos");
    let mut executable = std::fs::read("/bin/true").unwrap();
    executable.truncate(executable.len() / 2);
    write_program(&lab.path("half"), &executable);
    let printed = ask_for_facts(&lab, "backend-0-0", &["--agent", "half"]);
    assert!(printed.contains("half: the file is incomplete"), "{printed}");
}
