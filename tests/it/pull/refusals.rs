//! The hints for the refusals of S3, from a fake server with the answers that AWS documents.

use super::simulation::{Simulation, assert_has};
use crate::support::Lab;
use serde_json::{Value, json};
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpListener;

const LOGIN: &str = "command:sh login";

/// Returns the URL of a server that gives its first 100 requests the same answer.
fn fake_s3(status: u16, page: &'static str) -> String {
    fake_s3_with(move |_| (status, page.into()))
}

/// Works like [`fake_s3`], with the status and the page for each path.
fn fake_s3_with(answer: impl Fn(&str) -> (u16, Vec<u8>) + Send + 'static) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for client in listener.incoming().take(100) {
            let (mut client, mut head) = (BufReader::new(client.unwrap()), String::new());
            while client.read_line(&mut head).unwrap() > 2 {}
            let length = head
                .lines()
                .find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
            client
                .by_ref()
                .take(length.unwrap_or(0))
                .read_to_end(&mut Vec::new())
                .unwrap();

            let (status, page) = answer(head.split([' ', '?']).nth(1).unwrap());
            let headers = "x-amz-bucket-region: eu-west-1\r\nETag: \"1\"\r\nConnection: close";
            write!(client.get_mut(), "HTTP/1.1 {status} X\r\n{headers}\r\n\r\n").ok();
            client.get_mut().write_all(&page).ok();
        }
    });
    url
}

fn init(lab: &Lab, endpoint: &str, host_login: &str, code: i32) -> String {
    std::fs::write(lab.path("login"), "echo >>calls; echo key:secret; echo token").unwrap();
    let words = [
        "store",
        "init",
        "s3://bucket/shop",
        "--endpoint",
        endpoint,
        "--login",
        LOGIN,
        "--host-login",
        host_login,
    ];
    lab.run(&words).expect(code).stderr
}

#[test]
fn refusal_of_aws_gets_its_own_hint() {
    for (status, page, hint) in [
        (301, "<Code>PermanentRedirect</Code>", "--region eu-west-1"),
        (403, "<Code>AccessDenied</Code> kms:Decrypt", "kms:GenerateDataKey"),
        (400, "<Code>ExpiredToken</Code>", "renew the login"),
    ] {
        let lab = Lab::of_cluster("simulated_pull");
        assert_has(&init(&lab, &fake_s3(status, page), "on-host:true", 4), &[hint]);
        assert_eq!(
            lab.read("calls").len() > 1,
            status != 301,
            "the command runs again for a refused token"
        );
    }
}

#[test]
fn refused_report_silences_only_its_host() {
    let mut site = Simulation::published();
    let (store, refused) = (site.object(""), site.report_file(1));
    let endpoint = fake_s3_with(move |path| match store.join(path.trim_start_matches("/bucket/")) {
        file if file == refused => (400, b"<Code>InvalidRequest</Code>".into()),
        file => std::fs::read(file).map_or((404, Vec::new()), |content| (200, content)),
    });

    let path = ".machines/simulated.pull/site.json";
    let mut settings: Value = site.lab.read(path).parse().unwrap();
    settings["addresses"]["operators"] =
        json!({ "s3": { "endpoint": endpoint, "region": "eu-west-1", "bucket": "bucket", "prefix": "" } });
    std::fs::write(site.lab.path(path), settings.to_string()).unwrap();
    site.variables.insert("LOGIN", "key:secret".to_owned());

    assert_eq!(
        site.column("web-[0-2] --login env:LOGIN", "state"),
        ["current", "silent", "current"]
    );
}

#[test]
fn hosts_cannot_share_a_temporary_login() {
    let lab = Lab::of_cluster("simulated_pull");
    let error = init(&lab, &fake_s3(404, ""), LOGIN, 1);
    assert_has(&error, &["it is temporary", "on-host:COMMAND"]);
}
