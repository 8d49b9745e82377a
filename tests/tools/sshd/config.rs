//! Tests of `ssh_config` files. The tests only read the files and open no connections.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use mesos_iac::transport::{LocalUser, Route, SshConfig, SshConfigError, SshOptions, Target};
use tempfile::TempDir;

use super::server::current_user;

/// A temporary home directory with an SSH configuration.
pub(crate) struct Home(TempDir);

impl Home {
    pub(crate) fn new(config: &str) -> Self {
        let home = Self(TempDir::new().unwrap());
        home.write("config", config);
        home
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(".ssh").join(name)
    }

    /// Writes a file in `.ssh`. `HERE` in the text is replaced by the path of `.ssh`.
    fn write(&self, name: &str, text: &str) {
        fs::create_dir_all(self.path(name).parent().unwrap()).unwrap();
        fs::write(self.path(name), text.replace("HERE/", self.path("").to_str().unwrap())).unwrap();
        fs::set_permissions(self.path(name), fs::Permissions::from_mode(0o600)).unwrap();
    }

    pub(crate) fn read_config(&self) -> Result<SshConfig, SshConfigError> {
        let variable = |name: &str| (name == "VAULT").then(|| "/vault".to_owned());
        SshConfig::read(
            None,
            LocalUser::new(current_user(), Some(self.0.path().into()), variable),
        )
    }

    pub(crate) fn route(&self, address: &str) -> Result<Route, SshConfigError> {
        self.read_config()?.route(&target(address), &options())
    }
}

pub(crate) fn target(address: &str) -> Target {
    Target {
        host: "web".to_owned(),
        address: address.to_owned(),
        port: None,
        user: None,
        host_keys: Vec::new(),
    }
}

pub(crate) fn options() -> SshOptions {
    SshOptions {
        known_hosts: Vec::new(),
        identities: Vec::new(),
        agent_socket: None,
        connect_timeout: Duration::from_secs(60),
        openssh_program: "ssh".into(),
        openssh_config: None,
        fresh_connection: false,
    }
}

fn hop_logins(route: &Route) -> Vec<String> {
    let targets = route.hops().into_iter().map(Route::target);
    targets
        .map(|target| format!("{}@{}", target.login(), target.endpoint()))
        .collect()
}

const CONFIG: &str = r#"
# It's a comment.
IgnoreUnknown UseKeychain
UseKeychain yes
Include HERE/conf.d/*.conf HERE/missing
IdentityFile /keys/first
Host web-? !web-3 "quoted"
    HostName %h.Example.test # a comment
    port=2201
    IdentityFile "/keys/with space"
    ProxyJump ssh://anna@gate:2200
Host web-*
	USER = 'deploy'
    Port 2202
    IdentityFile /keys/escaped\ space
    IdentityAgent ${VAULT}/%h-%n-%p-%r-%u-%i-%L-%k-%%
Host !db
    Port 1
Host db
    Include HERE/db
    ProxyCommand none
    IdentityFile /keys/a#b
Host UPPER
    HostName 2001:db8::1
Match host *.example.test,!web-2.* user deploy
    IdentityFile /keys/matched
Match originalhost DB,cache !localuser no-such-user
    User postgres
    ProxyJump bert@[2001:db8::2]:2203
Match exec "false" host never
    Port 2
Match exec "true"
    ForwardAgent no
Host *.example.test
    IdentityFile /keys/final
Match all
    User everyone
    IdentityFile /keys/first
"#;

#[test]
fn resolved_settings_match_openssh() {
    for ending in ["", "Match final host 192.0.2.*\n Port 2204\n HostName late\n"] {
        let home = Home::new(&format!("{CONFIG}{ending}"));
        home.write("conf.d/b.conf", "Host included\r\n Port 2206\r\n User b\r\n");
        home.write("conf.d/a.conf", "Host included\n Port 2205\n");
        home.write("conf.d/.hidden.conf", "Port 3\n");
        home.write("db", "HostName 192.0.2.5\nHost cache\n Port 4\n");
        for name in "web-1 web-2 web-3 web-10 quoted db cache UPPER upper included 192.0.2.9".split(' ') {
            let mut ssh = Command::new("ssh");
            let output = ssh
                .args(["-G", "-F"])
                .arg(home.path("config"))
                .arg(name)
                .env("VAULT", "/vault")
                .output()
                .unwrap();
            assert!(output.status.success(), "{output:?}");
            let text = String::from_utf8(output.stdout).unwrap();
            let route = home.route(name).unwrap();
            let (target, options, mut jumps) = (route.target(), route.options(), hop_logins(&route));
            jumps.pop();
            let texts = |paths: &[PathBuf]| paths.iter().map(|path| path.display().to_string()).collect();
            for (keyword, actual) in [
                ("hostname ", vec![target.address.clone()]),
                ("user ", vec![target.login().to_owned()]),
                ("port ", vec![target.ssh_port().to_string()]),
                ("identityfile ", texts(&options.identities)),
                ("identityagent ", texts(options.agent_socket.as_slice())),
                ("proxyjump ", jumps),
            ] {
                let expected: Vec<&str> = text.lines().filter_map(|line| line.strip_prefix(keyword)).collect();
                assert_eq!(actual, expected, "{keyword}of {name} with {ending:?}");
            }
        }
    }
}

#[test]
fn explicit_settings_override_the_file() {
    let home = Home::new("User a\nPort 1\nIdentityFile /a\nUserKnownHostsFile /a\nMatch user b\nHostName for-b");
    let target = Target {
        user: Some("b".into()),
        port: Some(2),
        ..target("web")
    };
    let options = SshOptions {
        identities: vec!["/b".into()],
        known_hosts: vec!["/b".into()],
        ..options()
    };
    let route = home.read_config().unwrap().route(&target, &options).unwrap();
    assert_eq!(hop_logins(&route), ["b@for-b:2"]);
    assert_eq!(*route.options(), options);
}

#[test]
fn paths_are_resolved_from_the_home_directory() {
    let home = Home::new("Include one ~/.ssh/two");
    home.write("one", "Host a\nIdentityFile ~/.ssh/%h\nIdentityAgent $VAULT");
    home.write("two", "Host a\nIdentityFile %d/.ssh/%r");
    home.write("id_rsa", "");
    let route = home.route("a").unwrap();
    assert_eq!(route.options().identities, [home.path("a"), home.path("root")]);
    assert_eq!(route.options().agent_socket.as_deref(), Some(Path::new("/vault")));
    assert_eq!(home.route("b").unwrap().options().identities, [home.path("id_rsa")]);
}

#[test]
fn only_first_hop_uses_its_own_proxy_jump() {
    let home = Home::new("Host web\nProxyJump x@a,b:2\nHost a b\nProxyJump outer\nUser y\nPort 3");
    let outer = format!("{}@outer:22", current_user());
    assert_eq!(
        hop_logins(&home.route("web").unwrap()),
        [&outer, "x@a:3", "y@b:2", "root@web:22"]
    );
}

#[test]
fn invalid_config_is_reported_with_line_number() {
    for (text, reason) in [
        ("Port 65536", "expected a port"),
        ("User", "missing value"),
        ("User a b", "expected one value"),
        ("User \"a", "missing closing quote"),
        ("HostName -x", "starts with '-'"),
        ("IdentitiesOnly maybe", "expected `yes` or `no`"),
        ("IdentityFile ${UNSET}/a", "UNSET is not set"),
        ("IdentityFile %C", "the token %C"),
        ("Include config", "include itself"),
        ("ProxyJump gate", "a loop"),
        ("ProxyJump a,,b", "empty"),
        ("ProxyJump ::1", "brackets"),
        ("Match host", "missing value"),
        (
            "CanonicalDomains test\nCanonicalizeHostname yes",
            "support CanonicalDomains",
        ),
    ] {
        let error = Home::new(&format!("\n{text}")).route("web").unwrap_err().to_string();
        assert!(error.contains(reason) && error.contains("config:2"), "{text}: {error}");
    }
}

#[test]
fn only_hosts_needing_a_local_command_fail() {
    let home = Home::new("Host a\nProxyCommand touch HERE/ran\nMatch exec \"touch HERE/ran\" host b\nPort 2");
    for host in ["a", "b"] {
        assert!(home.route(host).unwrap_err().hint().contains("--transport openssh"));
    }
    assert_eq!(hop_logins(&home.route("c").unwrap()), ["root@c:22"]);
    assert!(!home.path("ran").exists());
}

#[test]
fn world_writable_file_is_rejected() {
    let home = Home::new("");
    fs::set_permissions(home.path("config"), fs::Permissions::from_mode(0o666)).unwrap();
    assert!(
        home.read_config()
            .unwrap_err()
            .to_string()
            .contains("all users may write")
    );
}
