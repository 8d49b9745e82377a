//! The hints for the refusals of S3, from a fake server with the answers that AWS documents.

use super::simulation::assert_has;
use crate::support::Lab;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpListener;

const LOGIN: &str = "command:sh login";

/// Returns the URL of a server that gives its first 100 requests the same answer.
fn fake_s3(status: u16, page: &'static str) -> String {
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
            let headers = "x-amz-bucket-region: eu-west-1\r\nConnection: close";
            write!(client.get_mut(), "HTTP/1.1 {status} X\r\n{headers}\r\n\r\n{page}").ok();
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
fn hosts_cannot_share_a_temporary_login() {
    let lab = Lab::of_cluster("simulated_pull");
    let error = init(&lab, &fake_s3(404, ""), LOGIN, 1);
    assert_has(&error, &["it is temporary", "on-host:COMMAND"]);
}
