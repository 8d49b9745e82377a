//! Tests that the default transport reaches what `ssh` reaches, and nothing else.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use mesos_iac::transport::{Method, Route, SshConfig, SshOptions, TransportError};

use super::agent::SshAgent;
use super::config::{Home, options, target};
use super::server::{Sshd, current_user, generate_key, on_ssh_thread};
use crate::support::write_program;

/// Returns a home in which `web` is this server. `lines` override the other settings.
fn home_for(sshd: &Sshd, lines: &str) -> Home {
    Home::new(&settings_for(sshd, lines))
}

fn settings_for(sshd: &Sshd, lines: &str) -> String {
    let (port, user, here) = (sshd.address().port(), current_user(), sshd.path(""));
    let text = format!(
        "{lines}\nHostName 127.0.0.1\nPort {port}\nUser {user}\nIdentityFile THERE/id_ed25519\n\
         UserKnownHostsFile THERE/known_hosts\nIdentityAgent none"
    );
    text.replace("THERE/", here.to_str().unwrap())
}

fn log_in(home: &Home, method: Method) -> Result<(), TransportError> {
    let route = home.route("web")?;
    on_ssh_thread(async || run_command(&route, method).await)
}

async fn run_command(route: &Route, method: Method) -> Result<(), TransportError> {
    let session = route.log_in(method).await?;
    let captured = session.exec("echo here").await?.capture(b"", 100).await?;
    assert_eq!(captured.stdout, b"here\n");
    Ok(())
}

fn sign(authority: &Path, options: &[&str], key: &Path) {
    let mut keygen = Command::new("ssh-keygen");
    keygen
        .args(["-q", "-I", "test", "-s"])
        .arg(authority)
        .args(options)
        .arg(key);
    assert!(keygen.status().unwrap().success());
}

#[test]
fn only_the_configured_known_hosts_count() {
    let sshd = Sshd::start();
    sshd.trust("ed25519");
    let home = home_for(&sshd, "");
    for method in [Method::Libssh2, Method::OpenSsh] {
        log_in(&home, method).unwrap();
    }

    // The right key moves to the usual file, and the configured one gets another key.
    home.write("known_hosts", &fs::read_to_string(sshd.path("known_hosts")).unwrap());
    let other = fs::read_to_string(sshd.path("id_ed25519.pub")).unwrap();
    fs::write(
        sshd.path("known_hosts"),
        format!("[127.0.0.1]:{} {other}", sshd.address().port()),
    )
    .unwrap();
    let logins = sshd.log().matches("userauth-request").count();
    for method in [Method::Libssh2, Method::OpenSsh] {
        assert_eq!(log_in(&home, method).unwrap_err().kind(), "host-key", "{method:?}");
    }
    assert_eq!(sshd.log().matches("userauth-request").count(), logins);
}

#[test]
fn host_with_a_certificate_is_reached() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);
    for name in ["authority", "host"] {
        generate_key("ed25519", &path(name));
    }
    sign(&path("authority"), &["-h", "-n", "127.0.0.1"], &path("host.pub"));
    let sshd = Sshd::start_with_config(&format!(
        "HostKey {0}\nHostCertificate {0}-cert.pub",
        path("host").display()
    ));
    let authority = fs::read_to_string(path("authority.pub")).unwrap();
    fs::write(sshd.path("known_hosts"), format!("@cert-authority * {authority}")).unwrap();
    log_in(&home_for(&sshd, ""), Method::Libssh2).unwrap();
}

#[test]
fn rsa_certificate_in_the_agent_logs_in() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);
    generate_key("ed25519", &path("authority"));
    generate_key("rsa", &path("key"));
    sign(&path("authority"), &["-n", &current_user()], &path("key.pub"));
    let agent = SshAgent::start(directory.path());
    agent.add_key(&path("key"));
    let sshd = Sshd::start_with_config(&format!("TrustedUserCAKeys {}", path("authority.pub").display()));
    sshd.trust("ed25519");
    fs::write(sshd.path("authorized_keys"), "").unwrap();
    log_in(
        &home_for(&sshd, &format!("IdentityAgent {}", agent.socket.display())),
        Method::Libssh2,
    )
    .unwrap();
}

#[test]
fn server_with_only_a_new_key_exchange_is_reached() {
    let sshd = Sshd::start_with_config("KexAlgorithms sntrup761x25519-sha512@openssh.com");
    sshd.trust("ed25519");
    log_in(&home_for(&sshd, ""), Method::Libssh2).unwrap();
}

#[test]
fn proxy_command_is_used() {
    let sshd = Sshd::start();
    sshd.trust("ed25519");
    let proxy = "ProxyCommand sh -c 'touch THERE/used; exec /usr/sbin/sshd -i -f THERE/sshd_config -E /dev/null'";
    log_in(&home_for(&sshd, proxy), Method::Libssh2).unwrap();
    assert!(sshd.path("used").exists());
}

#[test]
#[ignore = "needs root"]
fn configuration_of_the_system_is_read() {
    let sshd = Sshd::start();
    sshd.trust("ed25519");
    fs::create_dir(sshd.path("system")).unwrap();
    fs::write(sshd.path("system/web.conf"), settings_for(&sshd, "Host web")).unwrap();
    let script = format!(
        "#!/bin/sh\nexec unshare --mount sh -c 'mount --bind {} /etc/ssh/ssh_config.d && exec ssh \"$@\"' ssh \"$@\"\n",
        sshd.path("system").display()
    );
    write_program(&sshd.path("ssh"), script.as_bytes());

    let options = SshOptions {
        openssh_program: sshd.path("ssh"),
        ..options()
    };
    let config = SshConfig::new(None, Some(sshd.path("empty-home"))).unwrap();
    let route = config.route(Method::Libssh2, &target("web"), &options).unwrap();
    assert_eq!(route.target().address, "127.0.0.1");
    on_ssh_thread(async || run_command(&route, Method::Libssh2).await).unwrap();
}

#[test]
#[ignore = "waits for 40 seconds"]
fn agent_that_asks_for_each_signature_logs_in() {
    for (hosts, seconds) in [(1, 11), (8, 2)] {
        let sshd = Sshd::start();
        sshd.trust("ed25519");
        write_program(
            &sshd.path("askpass"),
            format!("#!/bin/sh\nexec sleep {seconds}\n").as_bytes(),
        );
        let agent = SshAgent::start(&sshd.path(""));
        agent.add_key_with(&sshd.path("id_ed25519"), &["-c"]);
        fs::remove_file(sshd.path("id_ed25519")).unwrap();

        let home = home_for(&sshd, &format!("IdentityAgent {}", agent.socket.display()));
        let options = SshOptions {
            connect_timeout: Duration::from_secs(10),
            ..options()
        };
        let route = home.route_with(&target("web"), &options).unwrap();
        on_ssh_thread(async || {
            let mut logins = tokio::task::JoinSet::new();
            for route in vec![route.clone(); hosts] {
                logins.spawn_local(async move { run_command(&route, Method::Libssh2).await });
            }
            logins.join_all().await.into_iter().for_each(Result::unwrap);
        });
    }
}
