//! Tests with agents that send invalid or malicious output. The program must report such output in escaped form, so
//! that the output cannot control the terminal.

use super::{LAB_HOSTS, lab_program};
use crate::bed::Bed;
use crate::program::{Program, TRANSPORTS};
use mesos_iac::agent::{Frame, GREETING, PROTOCOL, encode};
use serde_json::{Value, json};
use std::time::Duration;

const HOST: &str = LAB_HOSTS[8];

/// Control characters that clear the screen, set the window title, reverse the text direction, and return to the start
/// of the line.
const CONTROL_CHARACTERS: &str = "\u{1b}[2J\u{1b}]0;owned\u{7}\u{9b}31m\u{202e}\r";

/// Returns the cluster program, limited to the host on which these tests replace the agent.
fn program_for_host(bed: &Bed) -> Program<'_> {
    lab_program(bed).limit(&[HOST])
}

/// Replaces the agent on the host with a shell script.
fn replace_agent(bed: &Bed, script: &str) {
    if !bed.succeeds_on(HOST, "test -e /var/lib/mesos-iac/agents/*") {
        program_for_host(bed).run(&["apply"], 0);
    }
    let path = bed.run_on(HOST, "echo /var/lib/mesos-iac/agents/*");
    bed.write_file(HOST, path.trim(), "700", format!("#!/bin/sh\n{script}\n").as_bytes());
}

/// Replaces the agent with a script that ignores its input, and sends the protocol's greeting followed by `output`.
fn install_fake_agent(bed: &Bed, output: &[u8]) {
    bed.write_file(HOST, "/root/answer", "600", &[GREETING, output].concat());
    replace_agent(bed, "cat /root/answer");
}

fn encode_frames(messages: &[Value]) -> Vec<u8> {
    messages
        .iter()
        .flat_map(|message| encode(&Frame::Json(message.to_string().into_bytes())).unwrap())
        .collect()
}

pub(crate) fn other_agent_protocol_is_rejected(bed: &Bed) -> String {
    let other = PROTOCOL + 98;
    install_fake_agent(
        bed,
        &encode_frames(&[json!({ "Refused": { "Protocol": { "agent": other, "controller": PROTOCOL } } })]),
    );
    for transport in TRANSPORTS {
        program_for_host(bed)
            .with_transport(transport)
            .run(&["apply"], 4)
            .assert_output_contains(&format!(
                "it uses protocol version {other}, but this program uses version {PROTOCOL}"
            ))
            .assert_output_contains("from the same release of mesos-iac")
            .assert_no_control_characters();
    }
    // Simulate an agent whose first message has a type that this release does not know.
    install_fake_agent(
        bed,
        &encode_frames(&[json!({ "Salutation": { "protocol": other, "text": CONTROL_CHARACTERS } })]),
    );
    for transport in TRANSPORTS {
        program_for_host(bed)
            .with_transport(transport)
            .run(&["apply"], 5)
            .assert_output_contains("invalid response from the host")
            .assert_output_contains("Salutation")
            .assert_no_control_characters();
    }
    format!(
        "an agent of protocol {other}: exit 4 over both transports, with a hint; one with an unknown message: exit 5"
    )
}

pub(crate) fn invalid_agent_output_is_reported_and_escaped(bed: &Bed) -> String {
    let text = format!("{CONTROL_CHARACTERS} not an agent");
    bed.write_file(HOST, "/root/garbage", "600", text.as_bytes());
    let mut shown = 0;
    let mut expect = |message: &str| {
        for transport in TRANSPORTS {
            // Even if the agent never exits, the program must give up after the `--silence` timeout.
            let ran = program_for_host(bed)
                .with_transport(transport)
                .with_options(["--silence", "3s"])
                .start(&["apply"])
                .wait_at_most(Duration::from_secs(30));
            ran.expect(5)
                .assert_output_contains(message)
                .assert_no_control_characters();
        }
        shown += 1;
    };
    replace_agent(bed, "cat /root/garbage");
    expect("not an agent");
    replace_agent(bed, "cat /root/garbage >&2; exit 3");
    expect("not an agent");
    replace_agent(bed, "exit 0");
    expect("without any output");
    replace_agent(bed, r#"exec yes "$(cat /root/garbage)""#);
    expect("prints more than");
    replace_agent(bed, "exec sleep 60");
    expect("sent nothing for 3s");
    install_fake_agent(bed, text.as_bytes());
    expect("invalid response from the host");
    install_fake_agent(bed, b"\xff\xff\xff\xffJ{}");
    expect("invalid response from the host");
    install_fake_agent(bed, &encode_frames(&[json!(text)]));
    expect("invalid response from the host");
    install_fake_agent(
        bed,
        &encode_frames(&[json!({ "Event": { "RunStarted": { "resources": 1 } } })]),
    );
    expect("disconnected from the mesos-iac agent");
    format!("{shown} kinds of invalid output over both transports: exit 5 within the time limit, no escape sequences")
}

pub(crate) fn agent_messages_are_escaped(bed: &Bed) -> String {
    let id = |key: &str| json!({ "kind": "core.file", "key": key });
    let diff = json!({ "changes": [{ "property": CONTROL_CHARACTERS, "from": { "Text": format!("{CONTROL_CHARACTERS}\n") }, "to": { "Value": CONTROL_CHARACTERS } }] });
    let facts = json!({ "hostname": CONTROL_CHARACTERS, "os": { "id": CONTROL_CHARACTERS, "version": null }, "arch": CONTROL_CHARACTERS, "addresses": [], "init": CONTROL_CHARACTERS });
    let welcome = json!({ "Welcome": { "version": CONTROL_CHARACTERS, "facts": facts } });
    let finished = |outcome: Value| json!({ "Event": { "ResourceFinished": { "id": id("/etc/lab/greeting"), "outcome": outcome, "cause": null, "milliseconds": 0 } } });
    let summary = json!({ "Event": { "RunFinished": { "unchanged": 0, "changed": 1, "out_of_bounds": 0, "unknown": 0, "failed": 1, "skipped": 0,
        "pruned": 0, "refreshed": 0, "refreshes_failed": 0, "refreshes_owed": 0, "stopped": false } } });
    let events = [
        welcome.clone(),
        json!({ "Event": { "Noted": CONTROL_CHARACTERS } }),
        finished(json!({ "Changed": diff })),
        finished(json!({ "Failed": CONTROL_CHARACTERS })),
        finished(json!({ "Unknown": CONTROL_CHARACTERS })),
        json!({ "Event": { "OrphanFinished": { "id": id("/z"), "ownership": "Adopted", "outcome": { "Released": CONTROL_CHARACTERS } } } }),
        json!({ "Event": { "RefreshFinished": { "target": id("/x"), "action": "Restart", "because": [id("/y")], "is_recovered": false, "outcome": { "Failed": CONTROL_CHARACTERS } } } }),
        summary.clone(),
    ];
    install_fake_agent(bed, &encode_frames(&events));
    program_for_host(bed)
        .with_options(["-v"])
        .run(&["apply"], 4)
        .assert_output_contains("owned")
        .assert_no_control_characters();

    let plan = json!({ "resources": [
        { "id": id("/etc/lab/greeting"), "planned": { "WouldChange": diff }, "cause": null },
        { "id": id("/etc/lab/other"), "planned": { "Failed": CONTROL_CHARACTERS }, "cause": null },
        { "id": id("/etc/lab/third"), "planned": { "Unknown": { "doubt": "How", "because": { "Unknowable": CONTROL_CHARACTERS }, "as_it_stands": null } }, "cause": null },
    ], "transactions": [{ "of": [id("/etc/lab/x")], "along": [{ "name": CONTROL_CHARACTERS, "from": null, "to": CONTROL_CHARACTERS }], "unknown": CONTROL_CHARACTERS }],
        "refreshes": [], "orphans": [{ "id": id("/etc/lab/orphan"), "ownership": "Created", "removal": { "Failed": CONTROL_CHARACTERS } }],
        "generation": 1, "applied": CONTROL_CHARACTERS });
    install_fake_agent(
        bed,
        &encode_frames(&[welcome.clone(), json!({ "Event": { "Planned": plan } })]),
    );
    program_for_host(bed)
        .with_options(["-v"])
        .run(&["plan"], 4)
        .assert_output_contains("owned")
        .assert_no_control_characters();

    // If the agent refuses the run, the text of its refusal must be escaped too.
    install_fake_agent(
        bed,
        &encode_frames(&[json!({ "Refused": { "Kinds": CONTROL_CHARACTERS } })]),
    );
    program_for_host(bed)
        .run(&["apply"], 4)
        .assert_output_contains("owned")
        .assert_no_control_characters();

    install_fake_agent(
        bed,
        &encode_frames(&[
            json!({ "Refused": { "Plan": [{ "id": id("/x"), "planned": [CONTROL_CHARACTERS], "now": [CONTROL_CHARACTERS] }] } }),
        ]),
    );
    program_for_host(bed)
        .run(&["apply"], 4)
        .assert_output_contains("owned")
        .assert_no_control_characters();

    // Make the agent report resource names that contain control characters. No valid definition can have such names.
    for key in [CONTROL_CHARACTERS, "/etc/\u{1b}[2J", "/etc/\u{202e}x"] {
        let named = json!({ "Event": { "ResourceFinished": { "id": id(key), "outcome": "NoChange", "cause": null, "milliseconds": 0 } } });
        install_fake_agent(bed, &encode_frames(&[welcome.clone(), named, summary.clone()]));
        let ran = program_for_host(bed).with_options(["-v"]).start(&["apply"]).wait();
        assert!(matches!(ran.status, Some(4 | 5)), "{:?}", ran.status);
        ran.assert_no_control_characters();
    }
    "reports, plans, rejections and names with escape sequences: none is printed".to_owned()
}
