//! Life cycle tests for HTTP requests, downloads and assertions.

use super::CASES;
use super::life_cycle::{LifeCycle, Pruning};
use crate::group::Group;
use crate::host::Host;
use std::os::unix::fs::PermissionsExt as _;

pub(super) fn groups() -> Vec<Group> {
    vec![
        CASES
            .group(
                "http",
                &["http-1"],
                &[
                    ("request_life_cycle", request_life_cycle),
                    ("request_sends_header_and_login", request_sends_header_and_login),
                    (
                        "request_requires_the_declared_status",
                        request_requires_the_declared_status,
                    ),
                    ("download_life_cycles", download_life_cycles),
                    (
                        "request_uses_client_and_server_certificates",
                        request_uses_client_and_server_certificates,
                    ),
                    ("failed_assertion_skips_dependents", failed_assertion_skips_dependents),
                    (
                        "fetch_copies_files_within_size_limit",
                        fetch_copies_files_within_size_limit,
                    ),
                ],
            )
            .quick_tests(&["request_life_cycle", "download_life_cycles"]),
    ]
}

/// Perl script for an HTTP server that reads, writes and deletes the files in `/srv/www`. The path `/private` requires
/// the login `anna:correct-horse` and the header `X-Tenant: shop`.
const HTTP_SERVER_SCRIPT: &str = r#"
use IO::Socket::INET;
my $server = IO::Socket::INET->new(LocalAddr => "127.0.0.1:8080", Listen => 9, ReuseAddr => 1) or die;
$SIG{PIPE} = "IGNORE";
while (my $client = $server->accept) {
    my ($method, $path) = split " ", <$client>;
    my ($length, $body, $status, $header) = (0, "", 200, "");
    my $request = "";
    while (<$client>) { last if /^\r$/; $request .= $_; $length = $1 if /^Content-Length: (\d+)/i }
    $path = "/srv/www$path";
    if ($method eq "PUT") { read $client, my $data, $length; open my $file, ">", $path; print $file $data }
    elsif ($path eq "/srv/www/private") {
        $status = 400 if $request !~ /^X-Tenant: shop\r$/m;
        $status = 401 if $request !~ /^Authorization: Basic YW5uYTpjb3JyZWN0LWhvcnNl\r$/m;
    }
    elsif (!-f $path) { $status = 404 }
    elsif ($method eq "DELETE") { unlink $path }
    else { $body = `cat $path`; $header = "Last-Modified: " . `date -u -r $path '+%a, %d %b %Y %T GMT\r'` }
    print $client "HTTP/1.0 $status X\r\n${header}Content-Length: " . length($body) . "\r\n\r\n$body";
}
"#;

fn start_server(host: &Host<'_>) {
    host.bed
        .write_file(host.name, "/srv/server.pl", "644", HTTP_SERVER_SCRIPT.as_bytes());
    host.sh("command -v curl || { apt-get update && apt-get install -y --no-install-recommends curl openssl; } 2>&1");
    host.sh("mkdir -p /srv/www && touch /srv/www/ready
         systemctl is-active www || systemd-run --unit www perl /srv/server.pl
         curl -fsS --retry 10 --retry-delay 1 --retry-connrefused http://127.0.0.1:8080/ready");
}

fn request_life_cycle(host: &Host<'_>) {
    start_server(host);
    // Requests to a loopback address must bypass the proxy in `/etc/environment`. Set a proxy on a port where nothing
    // listens, so that any request through it fails.
    host.sh("echo http_proxy=http://127.0.0.1:1 >/etc/environment");
    LifeCycle {
        case: "request",
        is_applied: "grep -qx one /srv/www/object",
        drift: "echo two >/srv/www/object",
        pruning: Pruning::Undoes("test ! -e /srv/www/object"),
    }
    .verify(host);
    host.sh(": >/etc/environment");
}

fn request_sends_header_and_login(host: &Host<'_>) {
    start_server(host);
    let with_password = |password| host.with_env_var("HTTP_PASSWORD", password);
    with_password("correct-horse").assert_converged("login");
    with_password("wrong-horse").assert_apply_fails("login", "got status 401");
    with_password("correct-horse").assert_apply_fails("login-without-header", "got status 400");
}

fn request_requires_the_declared_status(host: &Host<'_>) {
    start_server(host);
    host.assert_converged("status");
    host.sh("touch /srv/www/retired");
    host.assert_apply_fails("status", "expected status 404, got status 200");
}

fn download_life_cycles(host: &Host<'_>) {
    start_server(host);
    host.sh("echo one >/srv/www/file && touch -d 2020-01-02 /srv/www/file");
    LifeCycle {
        case: "once",
        is_applied: "cmp /srv/www/file /srv/once && test $(stat -c %a /srv/once) = 600",
        drift: "rm /srv/once",
        pruning: Pruning::Undoes("test ! -e /srv/once"),
    }
    .verify(host);
    LifeCycle {
        case: "current",
        is_applied: "cmp /srv/www/file /srv/current",
        drift: "echo two >/srv/www/file",
        pruning: Pruning::Undoes("test ! -e /srv/current"),
    }
    .verify(host);
    host.sh("install -m 600 /dev/null /srv/once");
    host.assert_converged("once");
}

fn request_uses_client_and_server_certificates(host: &Host<'_>) {
    start_server(host);
    host.sh(
        "cd /srv && openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes \
         -subj /CN=localhost -keyout key.pem -out cert.pem 2>&1 && \
         systemd-run --unit tls openssl s_server -accept 127.0.0.1:8443 -www -Verify 1 \
         -cert /srv/cert.pem -key /srv/key.pem -CAfile /srv/cert.pem",
    );
    host.sh("cd /srv && openssl req -x509 -key key.pem -subj /CN=other -out other.pem");
    host.program("tls").run(&["apply"], 0);
    host.assert_plan_fails("tls-anonymous", "got no response");
    host.assert_plan_fails("tls-untrusted", "curl: (60)");
    host.assert_converged("tls-unchecked");
}

fn failed_assertion_skips_dependents(host: &Host<'_>) {
    host.sh("echo 1 >/srv/disks");
    host.assert_plan_fails("assertion", "add a disk (expected that");
    host.assert_apply_fails("assertion", "is at least 2");
    host.sh("test ! -e /srv/dependent && echo 10 >/srv/disks");
    host.apply("assertion");
}

fn fetch_copies_files_within_size_limit(host: &Host<'_>) {
    let output = tempfile::tempdir().unwrap();
    let fetch = |path, status| {
        let words = ["fetch", path, "--output", output.path().to_str().unwrap()];
        host.program("empty").run(&words, status)
    };
    let copy = output.path().join("http-1/a b");
    host.sh(r"printf '\377\n' >'/srv/a b' && truncate -s 16M '/srv/a b'");
    fetch("/srv/a b", 0);
    assert_eq!(copy.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    host.sh("echo >>'/srv/a b'");
    fetch("/srv/a b", 4).assert_output_contains("exceeds the limit of 16 MiB");
    fetch("/srv", 4).assert_output_contains("not a regular file");
    let content = std::fs::read(copy).unwrap();
    assert_eq!((content.len(), &content[..3]), (16 << 20, &b"\xff\n\0"[..]));
}
