//! Tests which agent a run selects.

use crate::support::{IS_PORTABLE, Lab, write_program};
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
fn agent_beside_a_program_needs_its_custom_kinds() {
    // On macOS, a run looks for no such agent.
    if IS_PORTABLE {
        return;
    }
    for (program, host, expected) in [
        ("stacki_mesos", "backend-0-0", "invalid mesos-iac agent"),
        ("reports", "pooler", "using this program as the agent"),
    ] {
        let mut lab = Lab::new(program);
        lab.simulate_rebuild();
        // This fake has no kinds, and `facts` uses none. A run that selects it fails, because it is a script.
        write_program(&lab.path("mesos-iac-agent"), b"#!/bin/sh\necho {}\n");
        let printed = ask_for_facts(&lab, host, &[]);
        assert!(printed.contains(expected), "{printed}");
    }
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
