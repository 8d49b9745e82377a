//! Tests of `ssh_config` files. The tests only read the files and open no connections.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use mesos_iac::transport::{Method, Route, SshConfig, SshOptions, Target, TransportError};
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
    pub(crate) fn write(&self, name: &str, text: &str) {
        fs::create_dir_all(self.path(name).parent().unwrap()).unwrap();
        fs::write(self.path(name), text.replace("HERE/", self.path("").to_str().unwrap())).unwrap();
        fs::set_permissions(self.path(name), fs::Permissions::from_mode(0o600)).unwrap();
    }

    pub(crate) fn route_with(&self, target: &Target, options: &SshOptions) -> Result<Route, TransportError> {
        let options = SshOptions {
            openssh_config: Some(self.path("config")),
            ..options.clone()
        };
        let config = SshConfig::new(options.openssh_config.as_deref(), Some(self.0.path().into())).unwrap();
        config.route(Method::Libssh2, target, &options)
    }

    pub(crate) fn route(&self, address: &str) -> Result<Route, TransportError> {
        self.route_with(&target(address), &options())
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
IdentityFile HERE/first
Host web-? !web-3 "quoted"
    HostName %h.Example.test # a comment
    port=2201
    IdentityFile "HERE/with space"
    ProxyJump ssh://anna@gate:2200
Host web-*
	USER = 'deploy'
    Port 2202
    IdentityFile HERE/escaped\ space
    IdentityAgent /vault/%h-%n-%p-%r-%u-%i-%L-%k-%%
Host !db
    Port 1
Host db
    Include HERE/db
    ProxyCommand none
    IdentityFile HERE/a#b
Host UPPER
    HostName 2001:db8::1
Match host *.example.test,!web-2.* user deploy
    IdentityFile HERE/matched
Match originalhost DB,cache !localuser no-such-user
    User postgres
    ProxyJump bert@[2001:db8::2]:2203
Match exec "false" host never
    Port 2
Match exec "true"
    ForwardAgent no
Host *.example.test
    IdentityFile HERE/final
Match all
    User everyone
    IdentityFile HERE/first
"#;

#[test]
fn resolved_settings_match_openssh() {
    for ending in ["", "Match final host 192.0.2.*\n Port 2204\n HostName late\n"] {
        let home = Home::new(&format!("{CONFIG}{ending}"));
        for key in ["first", "with space", "escaped space", "a#b", "matched", "final"] {
            home.write(key, "");
        }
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
    let route = home.route_with(&target, &options).unwrap();
    assert_eq!(hop_logins(&route), ["b@for-b:2"]);
    assert_eq!(
        (&route.options().identities, &route.options().known_hosts),
        (&options.identities, &options.known_hosts)
    );
}

#[test]
fn paths_are_resolved_from_the_home_directory() {
    let home = Home::new("Host a\nIdentityFile ~/.ssh/%h\nIdentityFile %d/.ssh/%r");
    for key in ["id_rsa", "a", "root"] {
        home.write(key, "");
    }
    let route = home.route("a").unwrap();
    assert_eq!(route.options().identities, [home.path("a"), home.path("root")]);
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
fn defaults_do_not_override_a_final_block() {
    let home = Home::new("Match final host web\nUser deploy\nUserKnownHostsFile /keys/web");
    let [web, other] = ["web", "other"].map(|name| home.route(name).unwrap());
    assert_eq!(
        [hop_logins(&web), hop_logins(&other)],
        [["deploy@web:22"], ["root@other:22"]]
    );
    assert_eq!(web.options().known_hosts[0], PathBuf::from("/keys/web"));
    assert_eq!(other.options().known_hosts[0], home.path("known_hosts"));
}

#[test]
fn login_may_have_a_domain() {
    assert_eq!(
        Home::new(r"User CORP\anna").route("web").unwrap().target().login(),
        r"CORP\anna"
    );
}

#[test]
fn invalid_config_is_reported_with_line_number() {
    for text in ["Port 65536", "User", "IdentitiesOnly maybe", "Hosts web"] {
        let error = Home::new(&format!("\n{text}")).route("web").unwrap_err().to_string();
        assert!(error.contains("config") && error.contains("line 2"), "{text}: {error}");
    }
}
