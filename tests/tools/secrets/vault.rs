//! Uses a real Vault server with TLS on the loopback interface.

use super::Project;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::os::unix::net::UnixListener;
use std::process::Child;

struct Server(Child);

impl Drop for Server {
    fn drop(&mut self) {
        // `timeout` passes the signal on to the server.
        rustix::process::kill_process(rustix::process::Pid::from_child(&self.0), rustix::process::Signal::TERM).ok();
        self.0.wait().ok();
    }
}

#[test]
#[ignore = "installs tools"]
fn vault_entries_are_read_and_written() {
    let mut project = Project::with_tools();
    let address = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    project.variables = vec![
        ("VAULT_ADDR", format!("https://{address}")),
        ("VAULT_TOKEN", "canary-token".into()),
        ("VAULT_CACERT", "tls/vault-ca.pem".into()),
        // Otherwise a library in Vault may start a session bus.
        ("DBUS_SESSION_BUS_ADDRESS", "disabled:".into()),
    ];
    let start = format!(
        "mkdir tls; unset VAULT_CACERT; exec timeout 300 vault server -dev-tls -dev-tls-cert-dir=tls \
         -dev-no-store-token -dev-root-token-id=$VAULT_TOKEN -dev-listen-address={address} >log 2>&1"
    );
    let server = Server(project.command(&start).spawn().unwrap());
    project.sh(
        r#"for _ in $(seq 120); do grep -qs 'Root Token' log && break; sleep 1; done; cat log
        vault secrets enable -path=team/old -version=1 kv; vault kv put 'team/old/a b?' data=canary-old
        printf %s '{"password": "canary\"ä", "db": {"port": 5432}}' | vault kv put secret/shop -
        echo 'path "secret/data/shop" { capabilities = ["read"] }' | vault policy write shop -
        vault token create -policy=shop -field=token >.vault-token"#,
    );

    assert_eq!(project.values("vault:team/old/a b?", &["#data"]), ["canary-old"]);
    assert!(!project.read("calls").contains("canary"));
    project.sh("shop secrets generate vault:secret/shop#password vault:secret/shop#token vault:secret/new#a");
    let old = project.sh("vault kv get -field=a secret/new");
    project.sh("shop secrets generate --replace --length 40 vault:secret/new#a");
    assert_eq!(
        (old.len(), project.sh("vault kv get -field=a secret/new").len()),
        (32, 40)
    );
    assert!(!project.read("calls").contains(&old));
    project.fails("shop secrets generate vault:team/old/x#a", "version 1");
    for (variables, address, message) in [
        ("VAULT_TOKEN=canary-wrong", "secret/shop#password", "status 403"),
        ("VAULT_TOKEN=", "secret/new#a", "status 403"),
        ("VAULT_TOKEN='canary\nb'", "secret/shop#password", "one line"),
        ("VAULT_ADDR=", "secret/shop#password", "set VAULT_ADDR"),
        ("VAULT_CACERT=", "secret/shop#password", "certificate"),
        ("vault kv delete secret/new;", "secret/new#a", "deleted entry"),
        (
            "",
            "secret/shop#other",
            "`other`; correct it, or add it with `vault kv patch`",
        ),
        ("", "secret/shop", "missing key"),
        ("", "secret/../shop#a", "invalid path"),
        ("", "identity/shop#a", "no KV store"),
        ("VAULT_TOKEN= HOME=tls", "secret/shop#password", "missing token"),
        (
            "VAULT_TLS_SERVER_NAME=other.invalid",
            "secret/shop#password",
            "certificate",
        ),
        (
            "VAULT_TOKEN=wrong VAULT_MFA=canary",
            "secret/shop#password",
            "not supported: VAULT_MFA",
        ),
    ] {
        project.rejects(variables, &format!("vault:{address}"), message);
    }

    project.fails("shop secrets generate vault:secret/new#a", "vault kv undelete");
    project.sh("vault kv put secret/empty a=; shop secrets generate vault:secret/empty#a");
    assert_eq!(project.sh("vault kv get -field=a secret/empty").len(), 32);

    verify_settings(&project);

    // The token in the file can only read this entry.
    project.variables.push(("VAULT_TOKEN", String::new()));
    let token = project.sh("vault kv get -field=token secret/shop");
    let values = project.values("vault:secret/shop#", &["password", "db.port", "token"]);
    assert_eq!(values, ["canary\"ä", "5432", &token]);
    assert_eq!(
        project.read("calls").lines().count(),
        2,
        "one request for the mount, and one for the entry"
    );
    project.sh("cp tls/vault-ca.pem .; VAULT_TOKEN=canary-token vault operator seal");
    project.rejects("", "vault:secret/shop#token", "sealed");
    drop(server);
    project.rejects("VAULT_CACERT=vault-ca.pem", "vault:secret/shop#token", "connect");
}

/// Reads an entry with each setting, and with the program `vault` too.
fn verify_settings(project: &Project) {
    project.script("helper", r#"[ "$1" = get ] && printf canary-token"#);
    project.sh(
        r#"vault kv put cubbyhole/app pw=canary; mkdir -p authorities/own; cp tls/vault-ca.pem authorities/own
        echo "token_helper = \"$HOME/bin/helper\"" >config"#,
    );
    for setting in [
        "VAULT_CACERT= VAULT_CAPATH=authorities",
        "VAULT_CACERT= VAULT_CACERT_BYTES=\"$(cat tls/vault-ca.pem)\"",
        "VAULT_CACERT= VAULT_SKIP_VERIFY=true",
        "VAULT_AGENT_ADDR=$VAULT_ADDR VAULT_ADDR=$VAULT_ADDR/wrong",
        "VAULT_TLS_SERVER_NAME=localhost",
        "VAULT_TOKEN= VAULT_CONFIG_PATH=config",
    ] {
        project.sh(&format!(
            "export {setting}; vault kv get cubbyhole/app; rm -r box
            shop apply --sandbox box --set stored.first=vault:cubbyhole/app#pw --set 'stored.others=[]'"
        ));
        assert_eq!(project.read("box/web-1/etc/first"), "canary");
    }
}

/// Namespaces and the status 412 exist only in the commercial edition of Vault.
#[test]
fn fake_standby_with_namespaces_is_read() {
    let mut project = Project::new();
    let listener = UnixListener::bind(project.path("socket")).unwrap();
    project.variables = vec![
        (
            "VAULT_AGENT_ADDR",
            format!("unix://{}", project.path("socket").display()),
        ),
        ("VAULT_NAMESPACE", "org".into()),
    ];
    let fake_vault = std::thread::spawn(move || {
        let mount = r#"{"data": {"type": "kv", "path": "org/team/secret/", "options": {"version": "2"}}}"#;
        let entry = r#"{"data": {"data": {"pw": "canary"}}}"#;
        [(412, ""), (200, mount), (502, ""), (200, entry)].map(|(status, body)| {
            let (mut stream, _) = listener.accept().unwrap();
            let lines = BufReader::new(&stream).lines().map(Result::unwrap);
            let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
            write!(stream, "HTTP/1.0 {status} Status\r\n\r\n{body}").unwrap();
            head
        })
    });
    assert_eq!(project.values("vault:team/secret/x", &["#pw"]), ["canary"]);
    let [.., last] = fake_vault.join().unwrap();
    assert_eq!(last[0], "GET /v1/team/secret/data/x HTTP/1.1");
    assert!(last.contains(&"X-Vault-Namespace: org".to_owned()));
}
