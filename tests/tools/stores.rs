//! The command `store` with a real S3 server, and with a kill at each step.

mod seaweed;

use crate::support::{Lab, ProgramOutput, example_program_path};
use seaweed::{ADDRESS, HOST_LOGIN, NEXT_HOST_LOGIN, OPERATOR_LOGIN, Seaweed};
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpListener;
use std::process::Command;

const LOGINS: &str = "--login env:OPERATOR --host-login env:HOST";

/// Runs `store` with all logs, and checks that they show no login.
#[track_caller]
fn store(lab: &Lab, line: &str) -> ProgramOutput {
    let words: Vec<_> = ["store"].into_iter().chain(line.split(' ')).collect();
    let output = lab.run_with(&words, |command| {
        command.envs([
            ("OPERATOR", OPERATOR_LOGIN),
            ("HOST", HOST_LOGIN),
            ("NEXT", NEXT_HOST_LOGIN),
            ("WRONG", "host:canary"),
            ("MESOS_IAC_LOG", "trace"),
        ]);
    });
    assert!(
        !["canary", "X-Amz"]
            .iter()
            .any(|secret| output.to_string().contains(secret)),
        "{output}"
    );
    output
}

#[track_caller]
fn fails(lab: &Lab, line: &str, status: i32, messages: &[&str]) {
    let error = store(lab, line).expect(status).stderr;
    assert!(messages.iter().all(|message| error.contains(message)), "{error}");
}

/// Checks the login of the hosts, alone and together with the root key.
fn assert_host_login_is_limited(lab: &Lab, server: &Seaweed) {
    let (report, listing) = (
        "fleet/shop/reports/now/one",
        "fleet?list-type=2&prefix=shop%2Freports%2F",
    );
    for (login, method, path, status) in [
        (HOST_LOGIN, "GET", "fleet/shop/head", 200),
        (HOST_LOGIN, "PUT", report, 200),
        (HOST_LOGIN, "PUT", "fleet/shop/head", 403),
        (HOST_LOGIN, "PUT", "fleet/shop/objects/one", 403),
        (HOST_LOGIN, "GET", report, 403),
        (HOST_LOGIN, "GET", listing, 403),
        // A wrong signature would give 403 too.
        (OPERATOR_LOGIN, "GET", report, 200),
        (OPERATOR_LOGIN, "GET", listing, 200),
    ] {
        assert_eq!(
            server.request(login, method, path, ""),
            status,
            "{login} {method} {path}"
        );
    }
    let site = lab.read(".machines/history.pull/site.json");
    fails(lab, "rotate root --login env:HOST", 4, &["cannot write keys/2", "403"]);
    assert_eq!(server.request(OPERATOR_LOGIN, "GET", "fleet/shop/keys/2", ""), 404);
    assert_eq!(lab.read(".machines/history.pull/site.json"), site);
}

/// Puts a working login where the tools of AWS look for one.
fn assert_aws_settings_are_ignored(server: &Seaweed) {
    let (lab, endpoint) = (Lab::of_cluster("history"), server.endpoint());
    let (key, secret) = OPERATOR_LOGIN.split_once(':').unwrap();
    let profile = format!("[default]\naws_access_key_id = {key}\naws_secret_access_key = {secret}\n");
    std::fs::create_dir(lab.path(".aws")).unwrap();
    for file in [".aws/credentials", ".aws/config"] {
        std::fs::write(lab.path(file), &profile).unwrap();
    }
    for (option, status, message) in [("", 1, "missing `--login`"), ("--login env:WRONG", 4, "403")] {
        let line = format!("store init {ADDRESS} --endpoint {endpoint} --host-login env:HOST {option}");
        let output = lab.run_with(&line.split_whitespace().collect::<Vec<_>>(), |command| {
            command.env("HOME", lab.path("")).envs([
                ("AWS_ACCESS_KEY_ID", key),
                ("AWS_SECRET_ACCESS_KEY", secret),
                ("HOST", HOST_LOGIN),
                ("WRONG", "host:canary"),
            ]);
        });
        let error = output.expect(status).stderr;
        assert!(error.contains(message), "{error}");
    }
}

#[test]
#[ignore = "installs SeaweedFS"]
fn s3_store_is_probed_rotated_and_awaited() {
    let (lab, mut server) = (Lab::of_cluster("history"), Seaweed::start(None));
    let (endpoint, ca) = server.tls_endpoint();
    fails(
        &lab,
        &format!("init {ADDRESS} --endpoint {endpoint} {LOGINS}"),
        4,
        &["certificate"],
    );
    let init = format!("init {ADDRESS} --endpoint {endpoint} --ca {}", ca.display());
    fails(
        &lab,
        &format!("{init} --login env:WRONG --host-login env:HOST"),
        4,
        &["403"],
    );
    let excess = [
        "can list",
        "can read reports/now/",
        "can write head",
        "can write objects/",
        "can write keys/",
    ];
    fails(
        &lab,
        &format!("{init} --login env:OPERATOR --host-login env:OPERATOR"),
        1,
        &excess,
    );
    fails(&lab, "clean", 1, &["unfinished"]);
    store(&lab, &format!("{init} {LOGINS}")).expect(0);
    fails(&lab, &format!("{init} {LOGINS} --machines other"), 1, &["not empty"]);
    assert_host_login_is_limited(&lab, &server);
    assert_aws_settings_are_ignored(&server);

    fails(
        &lab,
        "rotate login --host-login env:WRONG",
        1,
        &[
            "cannot read head",
            "cannot write reports/",
            "HTTP status 403 SignatureDoesNotMatch",
        ],
    );
    for subject in ["login --host-login env:NEXT", "root", "read", "publish"] {
        store(&lab, &format!("rotate {subject}")).expect(0);
    }
    let site = lab.read(".machines/history.pull/site.json");
    assert!(site.contains("env:NEXT") && !site.contains("canary"));
    assert_eq!(server.request(HOST_LOGIN, "GET", "fleet/shop/keys/4", ""), 200);

    server.stop();
    fails(&lab, "clean --store-patience 2s", 5, &["retrying for up to 2s"]);
    std::thread::scope(|scope| {
        scope.spawn(|| store(&lab, "clean --store-patience 3m").expect(0));
        server.restart();
    });
}

#[test]
#[ignore = "installs SeaweedFS"]
fn hosts_get_no_wrong_login() {
    let (lab, server) = (Lab::of_cluster("enrollment"), Seaweed::start(None));
    store(
        &lab,
        &format!("init {ADDRESS} --endpoint {} {LOGINS}", server.endpoint()),
    )
    .expect(0);
    let fake_agent = [std::fs::read("/bin/true").unwrap(), b"--pull-client".to_vec()].concat();
    std::fs::write(lab.path("fake-agent"), fake_agent).unwrap();
    let pool = "enroll --pool workers -o join.sh --agent fake-agent";
    for (line, login, status, message) in [
        // Without an agent, the command connects to no host even if it accepts the login.
        ("enroll web-1 --agent absent", OPERATOR_LOGIN, 1, "can list the store"),
        ("publish --agent absent", OPERATOR_LOGIN, 1, "can list the store"),
        (pool, OPERATOR_LOGIN, 1, "can write head"),
        (pool, "revoked:canary", 1, "HTTP status 403 InvalidAccessKeyId"),
        (pool, HOST_LOGIN, 0, "new pool key"),
    ] {
        let output = lab.run_with(&line.split(' ').collect::<Vec<_>>(), |command| {
            command.envs([("OPERATOR", OPERATOR_LOGIN), ("HOST", login)]);
        });
        let printed = output.expect(status).to_string();
        assert!(printed.contains(message) && !printed.contains("canary"), "{printed}");
        assert_eq!(lab.exists("join.sh"), status == 0);
    }
}

#[test]
fn fake_s3_that_ignores_conditions_is_refused() {
    let (lab, listener) = (Lab::of_cluster("history"), TcpListener::bind("127.0.0.1:0").unwrap());
    let line = format!(
        "init {ADDRESS} --endpoint http://{} {LOGINS}",
        listener.local_addr().unwrap()
    );
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            let (mut stream, mut request) = (BufReader::new(stream.unwrap()), String::new());
            while stream.read_line(&mut request).unwrap() > 2 {}
            if request.starts_with("PUT") {
                stream.read_exact(&mut [0]).unwrap();
            }
            let status = if request.contains("/keys/") || request.contains("/absent") {
                404
            } else {
                200
            };
            let body = r#"<ListBucketResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/"></ListBucketResult>"#;
            write!(
                stream.get_mut(),
                "HTTP/1.1 {status} X\r\nETag: t\r\nConnection: close\r\n\r\n{body}"
            )
            .ok();
        }
    });
    fails(&lab, &line, 1, &["ignores their conditions"]);
    fails(
        &lab,
        &line.replace(ADDRESS, "s3://absent"),
        1,
        &["HTTP status 404", "--endpoint"],
    );
    assert!(!lab.exists(".machines/history.pull/site.json"));
}

/// Each file is flushed before and after it gets its name, so the kills reach every state of site and store.
#[test]
#[ignore = "starts the program about 300 times"]
fn init_and_rotate_can_be_repeated_after_any_kill() {
    for line in [
        "init",
        "rotate root",
        "rotate read",
        "rotate publish",
        "rotate publish --keep-release",
    ] {
        let is_killed = |step: &u32| {
            let lab = Lab::of_cluster("history");
            if line != "init" {
                store(&lab, "init").expect(0);
            }
            let ended = Command::new("strace")
                .args([
                    "-e",
                    "trace=fsync",
                    "-e",
                    &format!("inject=fsync:signal=KILL:when={step}"),
                ])
                .arg(example_program_path("clusters"))
                .arg("store")
                .args(line.split(' '))
                .env_clear()
                .env("CLUSTER", "history")
                .current_dir(lab.path(""))
                .output();
            store(&lab, line).expect(0);
            store(&lab, "rotate read").expect(0);
            !ended.unwrap().status.success()
        };
        let kills = (1..100).take_while(is_killed).count();
        assert!((8..99).contains(&kills), "{line}: {kills}");
    }
}
