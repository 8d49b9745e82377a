//! Tests directories, and both HTTP clients against a fake server. `tests/tools/stores.rs` uses a real one.

use super::*;
use crate::system::local::prerequisites::{has_prerequisite, has_program};
use std::fs;
use std::io::{BufRead as _, BufReader};
use std::net::TcpListener;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown, symlink};
use std::sync::mpsc::{Receiver, channel};

const SMALL: ObjectKind = ObjectKind::new("test", 10);
const TIMEOUT: Duration = Duration::from_secs(30);

fn login() -> Login {
    Login::parse("user:a\"b\\c").unwrap()
}

fn operator(address: &Address, patience: Duration) -> OperatorStore {
    OperatorStore::connect(
        address,
        StoreOptions {
            login: Some(login().into()),
            patience,
            ..StoreOptions::default()
        },
    )
    .unwrap()
}

fn directory_store(root: &Path) -> (Box<dyn Store>, OperatorStore) {
    let address = Address::Directory(root.into());
    (connect_host(&address, None, root, TIMEOUT), operator(&address, TIMEOUT))
}

/// Gives each connection the next answer, and returns the URL and the requests.
fn fake_server(answers: Vec<String>) -> (String, Receiver<String>) {
    let (listener, (sender, requests)) = (TcpListener::bind("127.0.0.1:0").unwrap(), channel());
    let url = format!("http://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for answer in answers {
            let (mut stream, mut request) = (BufReader::new(listener.accept().unwrap().0), String::new());
            while stream.read_line(&mut request).unwrap() > 2 {}
            let length = request
                .to_lowercase()
                .lines()
                .find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
            stream
                .by_ref()
                .take(length.unwrap_or(0))
                .read_to_string(&mut request)
                .unwrap();
            sender.send(request).ok();
            stream.get_mut().write_all(answer.as_bytes()).ok();
        }
    });
    (url, requests)
}

fn answer(status: u16, body: &str) -> String {
    format!("HTTP/1.1 {status} X\r\nETag: \"t\"\r\nLocation: /moved\r\nConnection: close\r\n\r\n{body}")
}

fn fake_s3(answers: Vec<String>) -> Address {
    Address::S3 {
        endpoint: fake_server(answers).0,
        region: "r".into(),
        bucket: "b".into(),
        prefix: "p".into(),
        ca: None,
    }
}

#[test]
fn host_leaves_an_unmounted_directory_alone() {
    let top = tempfile::tempdir().unwrap();
    for root in [top.path(), &top.path().join("missing")] {
        let (host, _) = directory_store(root);
        assert!(matches!(host.get("head", SMALL), Err(StoreError::Unavailable(_))));
        assert!(matches!(
            host.put("reports/now/a", b""),
            Err(StoreError::Unavailable(_))
        ));
    }
    assert_eq!(fs::read_dir(top).unwrap().count(), 0);
}

#[test]
fn directory_follows_no_link_and_reads_no_fifo() {
    let (root, outside) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let file = outside.path().join("file");
    fs::write(&file, "private").unwrap();
    symlink(&file, root.path().join("link")).unwrap();
    symlink(&outside, root.path().join("reports")).unwrap();
    rustix::fs::mkfifoat(rustix::fs::CWD, root.path().join("fifo"), rustix::fs::Mode::RWXU).unwrap();
    let (host, operator) = directory_store(root.path());
    host.put("large", &[0; 11]).unwrap();
    for name in ["link", "fifo", "large"] {
        assert!(matches!(host.get(name, SMALL), Err(StoreError::Invalid(_))), "{name}");
        host.put(name, &[0; 10]).unwrap();
        assert_eq!(host.get(name, SMALL).unwrap(), [0; 10]);
    }
    for name in [
        "reports/file",
        &format!("../{}/file", outside.path().file_name().unwrap().display()),
    ] {
        assert!(host.get(name, SMALL).is_err() && host.put(name, b"").is_err() && operator.delete(name).is_err());
    }
    assert_eq!(fs::read_to_string(file).unwrap(), "private");
}

#[test]
fn new_entries_take_owner_and_mode_of_the_store() {
    let root = tempfile::tempdir().unwrap();
    // Only root can give the directory to another user. For other users, the test proves only the modes.
    has_prerequisite("root privileges", chown(&root, Some(1234), Some(1234)).is_ok());
    fs::set_permissions(&root, fs::Permissions::from_mode(0o770)).unwrap();
    create_directory_store(root.path()).unwrap();
    let (host, _) = directory_store(root.path());
    in_parallel(&[(); 32], |()| host.put("reports/runs/1/a", b"x")).unwrap();
    let owner = root.path().metadata().unwrap().uid();
    for (name, mode) in [("reports/runs/1", 0o770), ("reports/runs/1/a", 0o640)] {
        let found = root.path().join(name).metadata().unwrap();
        assert_eq!((found.uid(), found.mode() & 0o777), (owner, mode));
    }
}

#[test]
fn one_of_many_conditional_writes_wins() {
    let root = tempfile::tempdir().unwrap();
    create_directory_store(root.path()).unwrap();
    let (_, store) = directory_store(root.path());
    let tag = store.put_if("head", b"", None).unwrap();
    let won = in_parallel(&[0, 1, 2, 3, 4, 5], |number| {
        match store.put_if("head", &[*number], Some(&tag)) {
            Err(StoreError::Conflict(_)) => Ok(vec![]),
            result => result.map(|_| vec![*number]),
        }
    });
    assert_eq!(won.unwrap().concat(), store.get("head", SMALL).unwrap());
}

#[test]
fn old_or_truncated_object_is_uploaded_again() {
    let root = tempfile::tempdir().unwrap();
    let (source, digest, (_, store)) = (
        root.path().join("source"),
        Digest::of(b"package"),
        directory_store(root.path()),
    );
    fs::write(&source, "package").unwrap();
    let puts = || {
        store
            .ensure_file(digest, &source)
            .map(|()| store.traffic().puts)
            .unwrap()
    };
    let stored = || {
        fs::File::options()
            .write(true)
            .open(root.path().join(names::object(digest)))
            .unwrap()
    };
    assert_eq!((puts(), store.ensure_object(b"package"), puts()), (1, Ok(digest), 1));
    stored().set_modified(std::time::UNIX_EPOCH).unwrap();
    assert_eq!(puts(), 2);
    assert_eq!(
        store.delete_if_older(&names::object(digest), crate::pull::now() - RETENTION),
        Ok(false)
    );
    stored().set_len(0).unwrap();
    assert!(matches!(store.get_object(digest, SMALL), Err(StoreError::Invalid(_))));
    assert_eq!(
        (puts(), store.get_object(digest, SMALL).unwrap()),
        (3, b"package".to_vec())
    );
    assert!(store.ensure_file(Digest::of(b"other"), &source).is_err());
}

#[test]
fn lost_answer_of_a_conditional_write_is_recognized() {
    for (stored, expected) in [
        ("mine", Ok(Tag("\"t\"".into()))),
        ("other", Err(StoreError::Conflict("head".into()))),
    ] {
        let store = operator(
            &fake_s3(vec![
                String::new(),
                answer(503, ""),
                answer(412, ""),
                answer(200, stored),
            ]),
            TIMEOUT,
        );
        assert_eq!(store.put_if("head", b"mine", None), expected);
        assert_eq!((store.traffic().puts, store.traffic().retries), (3, 2));
    }
}

#[test]
fn both_clients_classify_answers_and_show_no_signature() {
    let scratch = tempfile::tempdir().unwrap();
    for (answer, expected) in [
        (answer(200, "\0"), "Ok([0])"),
        (answer(200, &"x".repeat(1 << 20)), "Err(Invalid"),
        (answer(302, ""), "redirects are not followed"),
        (
            answer(403, "<Code>AccessDenied</Code> X-Amz-Signature"),
            "403 AccessDenied",
        ),
        (answer(403, "<Code>X-Amz\u{1b}</Code>"), "Err(Denied"),
        (answer(404, "a long page without a code"), "Err(Missing"),
        (answer(404, "<Code>NoSuchBucket</Code>"), "Err(Other"),
        (answer(503, ""), "Err(Unavailable"),
        (
            "HTTP/1.1 200 X\r\nContent-Length: 9\r\n\r\ncut".into(),
            "Err(Unavailable",
        ),
        ("nonsense\r\n".into(), "Err(Unavailable"),
    ] {
        let address = fake_s3(vec![answer; 2]);
        let mut results = vec![operator(&address, Duration::ZERO).get("head", SMALL)];
        results.extend(
            has_program("curl")
                .then(|| connect_host(&address, Some(&login()), scratch.path(), TIMEOUT).get("head", SMALL)),
        );
        for result in results.iter().map(|result| format!("{result:?}")) {
            assert!(
                result.contains(expected) && !result.contains("X-Amz"),
                "{expected}: {result}"
            );
        }
    }
}

#[test]
fn host_uploads_with_its_login_and_ends_a_stall() {
    if !has_program("curl") {
        return;
    }
    let scratch = tempfile::tempdir().unwrap();
    let put = |url, timeout| {
        connect_host(&Address::Web { url, ca: None }, Some(&login()), scratch.path(), timeout)
            .put("reports/now/a", b"\0report")
    };
    let (url, requests) = fake_server(vec![answer(201, "")]);
    put(url + "/shop", TIMEOUT).unwrap();
    let request = requests.recv().unwrap();
    assert!(
        request.starts_with("PUT /shop/reports/now/a ") && request.ends_with("\n\0report"),
        "{request}"
    );
    assert!(request.contains("Basic dXNlcjphImJcYw=="), "{request}");
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let stalled = put(
        format!("http://{}", silent.local_addr().unwrap()),
        Duration::from_secs(1),
    );
    assert!(matches!(stalled, Err(StoreError::Unavailable(_))));
    assert_eq!(fs::read_dir(scratch.path()).unwrap().count(), 0);
}

#[test]
fn listing_follows_pages_until_they_repeat() {
    let page = |key: &str, token: &str| {
        answer(
            200,
            &format!(
                "<ListBucketResult xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"><Contents><Key>{key}</Key>\
             <ETag>t</ETag><Size>1</Size><LastModified>1970-01-01T00:01:00.000Z</LastModified></Contents>\
             <NextContinuationToken>{token}</NextContinuationToken></ListBucketResult>"
            ),
        )
    };
    for (last_token, ends) in [("", true), ("2", false)] {
        let address = fake_s3(vec![
            page("p/log/a", "1"),
            page("p/head", "2"),
            page("p/log/b", last_token),
        ]);
        let mut found = Vec::new();
        let listed = operator(&address, Duration::ZERO).list("log/", |entry| {
            found.push(format!("{} {}", entry.name, entry.time));
            std::ops::ControlFlow::Continue(())
        });
        assert_eq!(
            (listed.is_ok(), found.join(", ").as_str()),
            (ends, "log/a 60, log/b 60")
        );
    }
}

#[test]
fn dates_of_signatures_match_the_calendar() {
    for time in (0..4_300_000_000).step_by(1_000_003) {
        let expected = jiff::Timestamp::from_second(time).unwrap().to_string().replace('-', "");
        assert_eq!(signature::format_date(time.cast_unsigned()), expected[..8]);
    }
}

#[test]
fn url_needs_a_valid_host_and_port() {
    let is_valid = |server: &str| {
        let url = format!("http://{server}");
        Address::Web { url, ca: None }.check().is_ok()
    };
    for server in ["s3.example", "a_b:65535/path", "127.0.0.1:1", "[::1]", "[::1]:80"] {
        assert!(is_valid(server), "{server}");
    }
    for server in [
        "", ":80", "[", "[a]", "::1", "a:", "a:0", "a:x", "a:+1", "a:65536", "a:1:2",
    ] {
        assert!(!is_valid(server), "{server}");
    }
}

/// Returns the address of a fake S3, and its requests in lower case.
fn recording_s3(answers: Vec<String>) -> (Address, impl Fn() -> Vec<String>) {
    let (endpoint, requests) = fake_server(answers);
    let address = Address::S3 {
        endpoint,
        region: "r".into(),
        bucket: "b".into(),
        prefix: "p".into(),
        ca: None,
    };
    (address, move || {
        requests.try_iter().map(|request| request.to_lowercase()).collect()
    })
}

#[test]
fn answers_of_aws_name_their_cause() {
    for (status, page, region, expected) in [
        (503, "<Code>SlowDown</Code>", "", "Unavailable"),
        (301, "<Code>PermanentRedirect</Code>", "eu-west-1", "\"eu-west-1\")"),
        (
            400,
            "<Code>AuthorizationHeaderMalformed</Code><Region>eu-west-1</Region>",
            "",
            "\"eu-west-1\")",
        ),
        (301, "", "`rm -rf`", "redirects are not followed"),
        (400, "<Code>ExpiredToken</Code>", "", "Expired("),
        (403, "<Code>RequestTimeTooSkewed</Code>", "", "WrongClock"),
        (
            403,
            "<Code>AccessDenied</Code> not authorized to perform: kms:Decrypt",
            "",
            "kms:GenerateDataKey",
        ),
    ] {
        let error = format!(
            "{:?}",
            answers::status_error("read", "head", status, page.as_bytes(), region)
        );
        assert!(error.contains(expected), "{page}: {error}");
    }
}

#[test]
fn both_clients_send_a_checksum() {
    let scratch = tempfile::tempdir().unwrap();
    let (address, requests) = recording_s3(vec![answer(200, ""); 2]);
    operator(&address, TIMEOUT).put("head", b"abc").unwrap();
    if has_program("curl") {
        connect_host(&address, Some(&login()), scratch.path(), TIMEOUT)
            .put("reports/now/a", b"abc")
            .unwrap();
    }
    let requests = requests();
    assert_eq!(requests.len(), 1 + usize::from(has_program("curl")));
    for request in requests {
        assert!(request.contains("content-md5: kafqmdzst7dwlj99kof/cg=="), "{request}");
    }
}

#[test]
fn operator_reads_an_expired_login_again() {
    let (address, requests) = recording_s3(vec![answer(400, "<Code>ExpiredToken</Code>"), answer(200, "a")]);
    let options = StoreOptions {
        login: Credentials::parse("key:secret\nfirst"),
        login_source: Some(std::sync::Arc::new(|| {
            Ok(Credentials::parse("key:secret\nsecond").unwrap())
        })),
        ..StoreOptions::default()
    };
    assert_eq!(
        OperatorStore::connect(&address, options)
            .unwrap()
            .get("head", SMALL)
            .unwrap(),
        b"a"
    );
    assert!(requests()[1].contains("x-amz-security-token=second"));
}

#[test]
fn host_runs_its_command_again_when_the_login_expires() {
    if !has_program("curl") {
        return;
    }
    let scratch = tempfile::tempdir().unwrap();
    let statuses = [(200, "a"), (200, "b"), (400, "<Code>ExpiredToken</Code>"), (200, "c")];
    let (address, requests) = recording_s3(statuses.map(|(status, body)| answer(status, body)).into());
    let calls = scratch.path().join("calls").display().to_string();
    let json = r#"{"AccessKeyId": "key", "SecretAccessKey": "secret", "SessionToken": "t%s"}"#;
    let login = Login::parse(&format!("on-host:echo >>{calls}; printf '{json}' $(wc -l <{calls})"));
    for expected in [b"a", b"b", b"c"] {
        let host = connect_host(&address, login.as_ref(), scratch.path(), TIMEOUT);
        assert_eq!(host.get("head", SMALL).unwrap(), expected);
    }
    for (request, token) in requests().iter().zip(["t1", "t1", "t1", "t2"]) {
        assert!(
            request.contains(&format!("x-amz-security-token:{token}\r")),
            "{request}"
        );
    }
}

#[test]
fn host_signs_again_with_the_time_of_the_store() {
    if !has_program("curl") {
        return;
    }
    let scratch = tempfile::tempdir().unwrap();
    let refusal = "HTTP/1.1 403 X\r\nDate: Sun, 06 Nov 1994 08:00:00 GMT\r\nConnection: close\r\n\r\n<Code>RequestTimeTooSkewed</Code>";
    let (address, requests) = recording_s3(vec![refusal.to_owned(), answer(200, "a")]);
    let host = connect_host(&address, Some(&login()), scratch.path(), TIMEOUT);
    assert_eq!(host.get("head", SMALL).unwrap(), b"a");
    assert!(requests()[1].contains("x-amz-date:19941106t08"));
}

#[test]
fn dates_of_answers_match_the_calendar() {
    for time in (0..4_300_000_000).step_by(1_000_003) {
        let text = jiff::Timestamp::from_second(time)
            .unwrap()
            .strftime("%a, %d %b %Y %H:%M:%S GMT")
            .to_string();
        assert_eq!(clock::parse_date(&text), Some(time.cast_unsigned()), "{text}");
    }
}
