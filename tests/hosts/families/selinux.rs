//! Tests SELinux labels, using Debian's `matchpathcon` and file contexts. The kernel stores the labels, but enforces no
//! policy.

use crate::host::{Host, Test};

pub(crate) const TESTS: &[Test] = &[
    (
        "nothing_is_labeled_if_selinux_is_disabled",
        nothing_is_labeled_if_selinux_is_disabled,
    ),
    (
        "new_paths_are_labeled_according_to_policy",
        new_paths_are_labeled_according_to_policy,
    ),
    ("downloads_and_archives_are_labeled", downloads_and_archives_are_labeled),
    (
        "revert_agent_is_labeled_as_a_program",
        revert_agent_is_labeled_as_a_program,
    ),
    (
        "broken_policy_prevents_file_creation",
        broken_policy_prevents_file_creation,
    ),
    ("missing_matchpathcon_is_reported", missing_matchpathcon_is_reported),
];

/// Script that installs the SELinux tools and file contexts, but no loadable policy. It also fakes `/sys/fs/selinux`.
const PREPARE_SELINUX: &str = r"set -e
test ! -e /run/fake-fs || exit 0
apt-get -qq --no-install-recommends install selinux-utils attr bzip2 curl
dpkg-deb --extract /srv/apt/selinux-policy-default_*.deb /tmp/policy
cp -r /tmp/policy/etc/selinux /etc/
echo SELINUXTYPE=default >/etc/selinux/config
cd /tmp/policy/usr/share/selinux/default
{
    echo '/.* system_u:object_r:default_t:s0'
    bzcat base.pp.bz2 ssh.pp.bz2 | grep -aP '^/[^%\s]*\s.*(object_r|<<none)'
} >/etc/selinux/default/contexts/files/file_contexts
setfattr -n security.selinux -v $(matchpathcon -n /usr/bin/true) /usr/bin/true
mkdir -p /run/fake-fs/selinux /run/fake-fs/cgroup
mount --rbind /sys/fs/cgroup /run/fake-fs/cgroup
mount --rbind /run/fake-fs /sys/fs";

fn simulate_enforcing_selinux(host: &Host<'_>) {
    host.sh(PREPARE_SELINUX);
    host.sh("echo 1 >/run/fake-fs/selinux/enforce");
}

/// Asserts that the label of each path has the expected SELinux type. An empty type means that the path has no label.
#[track_caller]
fn assert_selinux_types(host: &Host<'_>, expected: &[(&str, &str)]) {
    for (path, expected) in expected {
        let label = host.sh(&format!(
            "getfattr --no-dereference --only-values --match security.selinux {path}"
        ));
        assert_eq!(label.split(':').nth(2).unwrap_or_default(), *expected, "{path}");
    }
}

fn nothing_is_labeled_if_selinux_is_disabled(host: &Host<'_>) {
    host.sh(PREPARE_SELINUX);
    host.apply("notice");
    assert_selinux_types(host, &[("/etc/notice", "")]);
}

fn new_paths_are_labeled_according_to_policy(host: &Host<'_>) {
    simulate_enforcing_selinux(host);
    host.sh("rm /etc/resolv.conf && ln -s /etc/ssh /srv/keys && ln -s old /usr/bin/moved");
    host.sh("setfattr -n security.selinux -v system_u:object_r:own_t:s0 /etc/motd");
    host.apply("paths");
    assert_selinux_types(
        host,
        &[
            ("/etc/resolv.conf", "net_conf_t"),
            ("/etc/ssh/ssh_host_own_key", "sshd_key_t"),
            ("/etc/motd", "own_t"),
            ("/opt/bin", "bin_t"),
            ("/usr/local/lib/mesos-iac/agent", "bin_t"),
            // The next two paths are a directory and a link, so they get `etc_t`. The policy gives `net_conf_t` only to
            // regular files with such names.
            ("/etc/hosts.deny.d", "etc_t"),
            ("/etc/hosts.deny.link", "etc_t"),
            ("/usr/bin/moved", "bin_t"),
            ("/tmp/unlabeled", ""),
        ],
    );
}

/// Script that creates an archive and serves it for one HTTP request. The archive has too many files for a single
/// `matchpathcon` call.
const SERVE_ARCHIVE: &str = r#"set -e
mkdir -p /tmp/tree/bin /tmp/tree/lib
cd /tmp/tree
touch README $(seq -f bin/%g 250)
ln -s /etc/hostname lib/link
tar -cf /srv/app.tar *
systemd-run --quiet --service-type forking perl -MIO::Socket::INET -e '
    my $server = IO::Socket::INET->new(LocalAddr => "127.0.0.1:8000", Listen => 1) or die;
    fork && exit;
    my $client = $server->accept;
    while (<$client>) { last if /^\r/ }
    print $client "HTTP/1.0 200 OK\r\n\r\n", `cat /srv/app.tar`'
sha256sum /srv/app.tar"#;

fn downloads_and_archives_are_labeled(host: &Host<'_>) {
    simulate_enforcing_selinux(host);
    let digest = host.sh(SERVE_ARCHIVE);
    host.program("artifacts")
        .with_env_var("DIGEST", &digest[..64])
        .run(&["apply"], 0);
    assert_selinux_types(
        host,
        &[
            ("/var/lib/app.tar", "var_lib_t"),
            ("/opt/app", "usr_t"),
            ("/opt/app/README", "usr_t"),
            ("/opt/app/lib/link", "lib_t"),
            ("/etc/hostname", ""),
            // The same archive is also unpacked to `/opt/libexec`. Labels must follow the destination path, so this
            // `README` gets `bin_t`, while the one in `/opt/app` gets `usr_t`.
            ("/opt/libexec/README", "bin_t"),
        ],
    );
    assert_eq!(
        host.sh("getfattr -Rn security.selinux /opt/app/bin | grep -c :bin_t:"),
        "251\n"
    );
}

fn revert_agent_is_labeled_as_a_program(host: &Host<'_>) {
    simulate_enforcing_selinux(host);
    host.sh("rm -f /etc/notice");
    host.program("notice").run(&["apply"], 0);
    assert_selinux_types(host, &[("/var/lib/mesos-iac/agents/*", "bin_t")]);
}

fn broken_policy_prevents_file_creation(host: &Host<'_>) {
    simulate_enforcing_selinux(host);
    host.sh("rm -f /etc/notice && mv /etc/selinux/default /etc/selinux/moved");
    let ran = host.program("notice").start(&["apply"]).wait();
    host.sh("mv /etc/selinux/moved /etc/selinux/default");
    ran.expect(4).assert_output_contains("matchpathcon");
    assert!(!host.succeeds("ls -A /etc | grep notice"));
}

fn missing_matchpathcon_is_reported(host: &Host<'_>) {
    simulate_enforcing_selinux(host);
    host.sh("rm -f /etc/notice /usr/sbin/matchpathcon");
    host.program("notice")
        .run(&["apply"], 0)
        .assert_output_contains("install libselinux-utils");
    assert_selinux_types(host, &[("/etc/notice", "")]);
}
