use crate::host::{Host, Test};
use crate::program::Program;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

#[path = "../../tools/sshd/agent.rs"]
mod agent;

use agent::SshAgent;

pub(crate) const TESTS: &[Test] = &[
    ("encrypted_identity_uses_ssh_agent", encrypted_identity_uses_ssh_agent),
    (
        "identity_excludes_other_ssh_agent_keys",
        identity_excludes_other_ssh_agent_keys,
    ),
    (
        "error_explains_sudo_requiretty_setting",
        error_explains_sudo_requiretty_setting,
    ),
    (
        "openssh_serves_what_the_client_cannot",
        openssh_serves_what_the_client_cannot,
    ),
    ("run_survives_shell_idle_timeout", run_survives_shell_idle_timeout),
    ("sudo_password_reaches_only_sudo", sudo_password_reaches_only_sudo),
    ("wrong_sudo_password_is_explained", wrong_sudo_password_is_explained),
    (
        "doas_is_used_if_sudo_is_unavailable",
        doas_is_used_if_sudo_is_unavailable,
    ),
    (
        "login_uses_jump_host_from_ssh_config",
        login_uses_jump_host_from_ssh_config,
    ),
    (
        "local_run_reads_password_without_echo",
        local_run_reads_password_without_echo,
    ),
];

const TRANSPORTS: [&str; 2] = ["libssh2", "openssh"];

const PASSWORD: &str = "correct $horse\\ \"battery";

fn run_ssh_keygen(arguments: &[&str], key: &Path) {
    let status = Command::new("ssh-keygen")
        .arg("-q")
        .args(arguments)
        .arg("-f")
        .arg(key)
        .stdout(Stdio::null())
        .status()
        .unwrap();
    assert!(status.success());
}

/// Creates a directory for SSH keys in the testbed's temporary directory, and returns its path.
fn create_key_directory(host: &Host<'_>, name: &str) -> PathBuf {
    let directory = host.bed.path(name);
    std::fs::create_dir(&directory).unwrap();
    directory
}

fn encrypted_identity_uses_ssh_agent(host: &Host<'_>) {
    let directory = create_key_directory(host, "encrypted");
    let agent = SshAgent::start(&directory);
    agent.add_key(Path::new(host.bed.private_key_path()));
    let key = directory.join("key");
    std::fs::copy(host.bed.private_key_path(), &key).unwrap();
    run_ssh_keygen(&["-p", "-P", "", "-N", "a passphrase"], &key);
    let mut program = host.program("notice");
    program.identity = key;
    let with_agent = program
        .clone()
        .with_env_var("SSH_AUTH_SOCK", agent.socket.to_str().unwrap());
    for transport in TRANSPORTS {
        with_agent.run(&["run", "--transport", transport, "--", "true"], 0);
    }
    program
        .run(&["run", "--", "true"], 5)
        .assert_output_contains("a passphrase is required");
}

fn identity_excludes_other_ssh_agent_keys(host: &Host<'_>) {
    let directory = create_key_directory(host, "others");
    let agent = SshAgent::start(&directory);
    for number in 0..7 {
        let key = directory.join(number.to_string());
        run_ssh_keygen(&["-t", "ed25519", "-N", ""], &key);
        agent.add_key(&key);
    }
    let mut program = host
        .program("notice")
        .with_env_var("SSH_AUTH_SOCK", agent.socket.to_str().unwrap());
    for transport in TRANSPORTS {
        program.run(&["run", "--transport", transport, "--", "true"], 0);
    }
    // The login must fail if `--identity` selects a wrong key, even though the SSH agent holds the right one.
    agent.add_key(Path::new(host.bed.private_key_path()));
    program.identity = directory.join("0");
    for transport in TRANSPORTS {
        program.run(&["run", "--transport", transport, "--", "true"], 5);
    }
}

fn error_explains_sudo_requiretty_setting(host: &Host<'_>) {
    let file = "/etc/sudoers.d/terminal";
    host.sh(&format!("echo 'Defaults requiretty' >{file} && chmod 440 {file}"));
    let ran = host.program("notice").run(&["plan", "--user", "deploy"], 5);
    host.sh(&format!("rm {file}"));
    ran.assert_output_contains("!requiretty");
    host.program("notice")
        .run(&["run", "--user", "deploy", "--", "true"], 0);
}

fn run_survives_shell_idle_timeout(host: &Host<'_>) {
    host.sh("ln -sf bash /usr/bin/sh && echo TMOUT=1 >>/etc/environment");
    let ran = host.program("notice").start(&["run", "--", "sleep", "2"]).wait();
    host.sh("ln -sf dash /usr/bin/sh && sed -i /TMOUT/d /etc/environment");
    ran.expect(0);
}

/// Creates a user who logs in with the SSH key of the testbed, and who must enter [`PASSWORD`] to use `sudo`.
fn create_sudo_user(host: &Host<'_>, name: &str) {
    host.sh(&format!(
        "useradd -m -G sudo {name} && printf '%s\\n' '{name}:{PASSWORD}' | chpasswd && \
         cp -r /root/.ssh /home/{name} && chown -R {name} /home/{name}"
    ));
}

fn with_sudo_password<'b>(program: Program<'b>, password: &str) -> Program<'b> {
    program
        .with_env_var("PASSWORD", password)
        .with_options(["--sudo-password-from", "env:PASSWORD"])
}

fn sudo_password_reaches_only_sudo(host: &Host<'_>) {
    create_sudo_user(host, "anna");
    // Make `sudo` log the arguments and input of its commands, so that the test can search the logs for the password.
    host.sh("echo 'Defaults log_input, !compress_io, logfile=/var/log/sudo.log' >/etc/sudoers.d/log");
    for transport in TRANSPORTS {
        host.sh("rm -rf /etc/notice /var/lib/mesos-iac/agents");
        let program = host.program("notice").with_transport((transport, "anna"));
        program.run(&["plan"], 5).assert_output_contains("--ask-sudo-password");
        let ran = with_sudo_password(program.clone(), PASSWORD).run(&["apply", "-vvv", "--format", "json"], 0);
        ran.assert_output_contains("agent_uploaded")
            .assert_output_contains("testing the login");
        assert!(!(ran.stdout + &ran.stderr).contains("$horse"));
        assert!(host.succeeds("test -f /etc/notice"));
        let file = format!("file:{}", host.bed.write_temp_file("password", format!("{PASSWORD}\n")));
        let ran = program.run(
            &[
                "run",
                "--sudo-password-from",
                &file,
                "--",
                "sh",
                "-c",
                "id -u; echo error >&2",
            ],
            0,
        );
        assert_eq!(ran.stdout, "login  0\nlogin  error\n");
        // Passing a password must also work for users that need no `sudo` password.
        for user in ["deploy", "root"] {
            let program = with_sudo_password(host.program("notice").with_transport((transport, user)), PASSWORD);
            assert!(
                program
                    .run_and_parse_report(&["plan"], 0)
                    .planned_resources()
                    .is_empty()
            );
        }
    }
    host.sh("rm /etc/sudoers.d/log");
    assert!(host.succeeds("grep -rq /etc/notice /var/log/sudo-io"));
    assert!(!host.succeeds("grep -rqF '$horse' /var/log /run/log /var/lib/mesos-iac"));
}

fn wrong_sudo_password_is_explained(host: &Host<'_>) {
    create_sudo_user(host, "bert");
    for (transport, tries) in TRANSPORTS.into_iter().zip([3, 1]) {
        host.sh(&format!(
            "echo 'Defaults:bert passwd_tries={tries}' >/etc/sudoers.d/tries"
        ));
        let program = with_sudo_password(host.program("notice").with_transport((transport, "bert")), "wrong");
        program
            .run(&["apply"], 5)
            .assert_output_contains("sudo on login rejected the password");
    }
    let program = host.program("notice").with_options(["--user", "bert"]);
    let ran = program.run(&["plan", "--sudo-password-from", PASSWORD], 1);
    assert!(!ran.assert_output_contains("env:NAME").stderr.contains("horse"));
    let program = with_sudo_password(program, PASSWORD);
    host.sh("gpasswd -d bert sudo");
    program
        .run(&["plan"], 5)
        .assert_output_contains("not in the sudoers file")
        .assert_output_contains("allow `sudo`");
}

fn doas_is_used_if_sudo_is_unavailable(host: &Host<'_>) {
    host.sh("apt-get install -qy opendoas && echo 'permit nopass nosudo as root' >/etc/doas.conf");
    host.sh("rm -rf /etc/notice /var/lib/mesos-iac/agents");
    let program = |transport, user| host.program("notice").with_transport((transport, user));
    program("libssh2", "nosudo").run(&["apply"], 0);
    assert!(host.succeeds("test -f /etc/notice"));
    program("libssh2", "deploy")
        .run(&["run", "--", "printenv", "SUDO_USER"], 0)
        .assert_output_contains("deploy");

    host.sh("mv /usr/bin/sudo /root && echo 'permit deploy as root' >>/etc/doas.conf");
    let allowed = with_sudo_password(program("openssh", "nosudo"), PASSWORD)
        .start(&["run", "--", "printenv", "DOAS_USER"])
        .wait();
    let denied = program("libssh2", "deploy").start(&["plan"]).wait();
    host.sh("mv /root/sudo /usr/bin && dpkg --purge opendoas");
    allowed.expect(0).assert_output_contains("nosudo");
    denied.expect(5).assert_output_contains("permit nopass NAME");
}

/// Tests `ProxyJump` with a host that is its own jump host: the second hop connects to the host's loopback address.
fn login_uses_jump_host_from_ssh_config(host: &Host<'_>) {
    let home = create_key_directory(host, "home");
    create_key_directory(host, "home/.ssh");
    let (address, key) = (host.bed.address(host.name), host.bed.private_key_path());
    let config = format!(
        "IdentityFile {key}\nHost {address}\nHostName 127.0.0.1\nUser deploy\nProxyJump nosudo@gate\n\
         Host gate\nHostName {address}\n"
    );
    host.bed.write_temp_file("home/.ssh/config", config);
    let program = host.program("notice").with_env_var("HOME", home.to_str().unwrap());
    program
        .run(&["plan"], 5)
        .assert_output_contains("cannot verify login's jump host gate");
    program.run(&["trust"], 4).assert_output_contains("login  skipped");
    program
        .run(&["trust", "--yes"], 0)
        .assert_output_contains("gate  added")
        .assert_output_contains("login  added");
    host.sh("rm -rf /etc/notice /var/lib/mesos-iac/agents");
    program
        .run(&["apply", "--format", "json"], 0)
        .assert_output_contains("agent_uploaded")
        .assert_output_contains("testing the login");
    program
        .run(&["run", "--", "printenv", "SUDO_USER"], 0)
        .assert_output_contains("deploy");
    program
        .run(&["run", "--user", "root", "--", "printenv", "SSH_CLIENT"], 0)
        .assert_output_contains("127.0.0.1");
    program
        .run(&["plan", "--ssh-config", "none"], 5)
        .assert_output_contains("no key available");
    program
        .run(&["plan", "--ssh-config", "missing"], 1)
        .assert_output_contains("cannot use the SSH configuration");
}

fn openssh_serves_what_the_client_cannot(host: &Host<'_>) {
    let home = create_key_directory(host, "laptop");
    let (address, bed) = (host.bed.address(host.name), host.bed);
    let prepare = format!(
        "ssh-keygen -qN '' -f key && ssh-keygen -qs {0} -I test -n deploy key.pub && mv key-cert.pub certificate &&
         printf 'IdentityFile %s/key\nUser deploy\nCertificateFile %s/certificate\n' $PWD $PWD >certified &&
         printf 'IdentityFile {0}\nHostName 127.0.0.1\nProxyCommand %s\n' \
             'ssh -F none -i {0} -o UserKnownHostsFile={1} -W %h:%p nosudo@{address}' >proxied",
        bed.private_key_path(),
        bed.known_hosts().display()
    );
    assert!(
        Command::new("sh")
            .args(["-c", &prepare])
            .current_dir(&home)
            .status()
            .unwrap()
            .success()
    );
    host.sh("cd /home/deploy/.ssh && sed 's/^/cert-authority /' authorized_keys >authorized_keys2");

    for (config, variable, value) in [
        ("certified", "SUDO_USER", "deploy"),
        ("proxied", "SSH_CLIENT", "127.0.0.1"),
    ] {
        let program = host.program("notice").with_env_var("HOME", home.to_str().unwrap());
        let program = program.with_options(["--ssh-config", home.join(config).to_str().unwrap()]);
        program.run(&["plan"], 5).assert_output_contains("trust");
        program.run(&["trust", "--yes"], 0).assert_output_contains("added");
        program
            .run(&["run", "--", "printenv", variable], 0)
            .assert_output_contains(value);
        std::fs::remove_file(home.join(".ssh/known_hosts")).unwrap();
    }
}

/// Runs the program inside the test host, because with `connect = 'local'` the program modifies the machine that it
/// runs on.
fn local_run_reads_password_without_echo(host: &Host<'_>) {
    create_sudo_user(host, "carl");
    host.install_program();
    host.bed
        .write_file(host.name, "/opt/inputs", "644", b"[host.'*']\nconnect = 'local'\n");
    let program =
        "env CLUSTER=ordinary MESOS_IAC_AGENT=/opt/agent /opt/cluster --inputs /opt/inputs --set ordinary.case=notice";
    for (arguments, text, code) in [
        ("apply", "several selected hosts connect to `local`", 1),
        ("plan login -K", "cannot ask for the sudo password", 1),
        ("trust login", "needs no host key", 0),
        ("run login -- printenv TOKEN", "exit status 1", 4),
    ] {
        let output = host.sh(&format!("TOKEN=1 setsid -w {program} {arguments} 2>&1; echo code $?"));
        assert!(
            output.contains(text) && output.ends_with(&format!("code {code}\n")),
            "{output}"
        );
    }
    // The `script` command gives the program a terminal. At the password prompt, type either a few characters and
    // Ctrl-C, or the password and Enter.
    for (keys, code) in [("$horse\u{3}".to_owned(), 130), (format!("{PASSWORD}\n"), 0)] {
        let screen = host.sh(&format!(
            "rm -f /etc/notice /tmp/screen; \
             await() {{ timeout 120 sh -c \"until grep -qs '$1' /tmp/screen; do sleep 0.1; done\"; }}; \
             {{ await password:; printf %s '{keys}'; await ^code; }} | timeout 150 runuser -u carl -- \
             script -qc '{program} apply --limit login -K; s=$?; stty -a; echo code $s' /dev/null >/tmp/screen; \
             cat /tmp/screen"
        ));
        assert!(
            screen.contains(&format!("code {code}")) && screen.contains(" echo ") && !screen.contains("horse"),
            "{screen}"
        );
        assert_eq!(screen.matches("password:").count(), 1, "{screen}");
        assert_eq!(host.succeeds("test -f /etc/notice"), code == 0);
    }
    host.assert_converged("notice");
}
