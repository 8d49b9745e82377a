//! Tests of connections configured in `ssh_config`, mostly through jump hosts.

use std::fs;
use std::net::TcpListener;
use std::time::Duration;

use mesos_iac::transport::{Route, Target, TransportError, append};

use super::agent::SshAgent;
use super::config::{Home, options, target};
use super::server::{Sshd, current_user, on_ssh_thread};

/// Returns a home directory whose SSH configuration names the last server `web`. The other servers become the jump
/// hosts of `web`, named `gate-0`, `gate-1` and so on.
fn home_with_jump_chain(servers: &[&Sshd], first_lines: &str) -> Home {
    let mut names: Vec<String> = (0..servers.len() - 1).map(|index| format!("gate-{index}")).collect();
    let mut text = vec![format!(
        "HostName 127.0.0.1\nUser {}\n{first_lines}\nHost web\nProxyJump {}",
        current_user(),
        names.join(",")
    )];
    names.push("web".to_owned());
    for (name, sshd) in names.iter().zip(servers) {
        text.push(format!(
            "Host {name}\nPort {}\nIdentityFile {}\nUserKnownHostsFile {}",
            sshd.address().port(),
            sshd.path("id_ed25519").display(),
            sshd.path("known_hosts").display()
        ));
    }
    Home::new(&text.join("\n"))
}

fn start_trusted_server(configuration: &str) -> Sshd {
    let sshd = Sshd::start_with_config(configuration);
    sshd.trust("ed25519");
    sshd
}

async fn connect_and_check_echo(route: &Route, input: &[u8]) -> Result<(), TransportError> {
    let session = route.connect().await?;
    let captured = session.exec("cat").await?.capture(input, usize::MAX).await?;
    assert!(captured.status.success() && captured.stdout == input);
    session.close().await;
    Ok(())
}

#[test]
fn jump_chain_carries_data_both_ways_and_closes() {
    let (outer, inner, web) = (
        start_trusted_server(""),
        start_trusted_server(""),
        start_trusted_server(""),
    );
    let route = home_with_jump_chain(&[&outer, &inner, &web], "").route("web").unwrap();
    // Send more data than fits in the SSH channel windows, to exercise flow control.
    let input: Vec<u8> = (0..1_500_000_u32).flat_map(u32::to_le_bytes).collect();
    on_ssh_thread(async || {
        connect_and_check_echo(&route, &input).await.unwrap();
        while outer.has_connections() || inner.has_connections() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    });
    for (jump, next) in [(&outer, &inner), (&inner, &web)] {
        assert!(
            jump.log()
                .contains(&format!("target 127.0.0.1 port {}", next.address().port()))
        );
    }
}

#[test]
fn each_hop_is_verified_before_its_login() {
    let (gate, web) = (Sshd::start(), Sshd::start());
    let home = home_with_jump_chain(&[&gate, &web], "");
    let route = home.route("web").unwrap();
    on_ssh_thread(async || {
        // Add the key of the jump host `gate` to `known_hosts`, but under the name of the destination `web`. That entry
        // must not make the client trust `gate`.
        append(&gate.path("known_hosts"), &target("web"), &gate.host_key("ed25519")).unwrap();
        let error = route.scan_host_key().await.unwrap_err();
        assert!(
            error.to_string().starts_with("cannot verify web's jump host gate-0 at"),
            "{error}"
        );
        assert!(error.hint().unwrap().contains("`trust web`"));
        assert!(!gate.log().contains("userauth-request"));

        gate.trust("ed25519");
        assert_eq!(route.scan_host_key().await.unwrap(), web.host_key("ed25519"));
        append(&web.path("known_hosts"), &web.target(), &gate.host_key("ed25519")).unwrap();
        let error = connect_and_check_echo(&route, b"").await.unwrap_err().to_string();
        assert!(
            error.starts_with("cannot verify web at") && error.contains("differs"),
            "{error}"
        );
        assert!(!web.log().contains("userauth-request"));

        // The client reconnects for each type of host key until it gets the pinned key. Pin the RSA key, which comes
        // third, to test that each attempt can open a new tunnel through the jump host.
        let pinned = Target {
            host_keys: vec![web.fingerprint("rsa")],
            ..target("web")
        };
        connect_and_check_echo(&home.route_with(&pinned, &options()).unwrap(), b"pinned")
            .await
            .unwrap();
    });
}

#[test]
fn disabled_forwarding_fails_with_hint() {
    let gate = start_trusted_server("AllowTcpForwarding no");
    let route = home_with_jump_chain(&[&gate, &gate], "").route("web").unwrap();
    let error = on_ssh_thread(async || connect_and_check_echo(&route, b"").await).unwrap_err();
    assert!(error.to_string().contains("did not forward"), "{error}");
    assert!(error.hint().unwrap().contains("AllowTcpForwarding"));
}

#[test]
fn jump_host_crash_ends_the_connection() {
    let (mut gate, web) = (start_trusted_server(""), start_trusted_server(""));
    let route = home_with_jump_chain(&[&gate, &web], "").route("web").unwrap();
    on_ssh_thread(async || {
        let channel = route.connect().await.unwrap().exec("cat").await.unwrap();
        gate.crash();
        assert_eq!(channel.exit.wait().await.unwrap_err().kind(), "lost");
    });
}

#[test]
fn concurrent_logins_respect_max_startups() {
    let (gate, web) = (start_trusted_server("MaxStartups 10"), start_trusted_server(""));
    let route = home_with_jump_chain(&[&gate, &web], "").route("web").unwrap();
    on_ssh_thread(async || {
        let start = |route| tokio::task::spawn_local(async move { connect_and_check_echo(&route, b"hello").await });
        let tasks: Vec<_> = std::iter::repeat_n(route, 25).map(start).collect();
        for task in tasks {
            task.await.unwrap().unwrap();
        }
    });
}

#[test]
fn jump_host_timeout_also_fails_queued_hosts() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let web = start_trusted_server("");
    let home = home_with_jump_chain(
        &[&web, &web],
        &format!("Host gate-0\nPort {}", silent.local_addr().unwrap().port()),
    );
    let mut options = options();
    options.connect_timeout = Duration::from_secs(1);
    let route = home.route_with(&target("web"), &options).unwrap();
    on_ssh_thread(async || {
        let start = |route| tokio::task::spawn_local(async move { connect_and_check_echo(&route, b"").await });
        let tasks: Vec<_> = std::iter::repeat_n(route, 25).map(start).collect();
        for task in tasks {
            let error = task.await.unwrap().unwrap_err().to_string();
            assert!(
                error.contains("jump host gate-0") && error.contains("timed out"),
                "{error}"
            );
        }
    });
    silent.set_nonblocking(true).unwrap();
    // Until a login has succeeded, only one is in progress.
    assert_eq!(silent.incoming().map_while(Result::ok).count(), 1);
}

#[test]
fn ssh_config_sets_agent_and_host_key_alias() {
    let sshd = Sshd::start();
    let agent = SshAgent::start(&sshd.path(""));
    agent.add_key(&sshd.path("id_ed25519"));
    fs::remove_file(sshd.path("id_ed25519")).unwrap();
    fs::remove_file(sshd.path("id_ed25519.pub")).unwrap();
    append(&sshd.path("known_hosts"), &target("alias"), &sshd.host_key("ed25519")).unwrap();
    for (line, expected) in [
        ("", Ok(())),
        ("IdentitiesOnly yes", Err("authentication")),
        ("IdentityAgent none", Err("authentication")),
        ("HostKeyAlias other", Err("host-key")),
    ] {
        let lines = format!("{line}\nHostKeyAlias alias\nIdentityAgent {}", agent.socket.display());
        let route = home_with_jump_chain(&[&sshd, &sshd], &lines).route("web").unwrap();
        assert_eq!(
            on_ssh_thread(async || connect_and_check_echo(&route, b"").await).map_err(|error| error.kind()),
            expected,
            "{line}"
        );
    }
}
