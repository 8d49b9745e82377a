use crate::host::{Host, Test};

pub(crate) const TESTS: &[Test] = &[
    (
        "conflicting_repository_fails_in_plan",
        conflicting_repository_fails_in_plan,
    ),
    (
        "package_lists_are_found_for_any_uri",
        package_lists_are_found_for_any_uri,
    ),
    (
        "declared_dependency_survives_autoremove",
        declared_dependency_survives_autoremove,
    ),
    (
        "virtual_package_is_satisfied_by_provider",
        virtual_package_is_satisfied_by_provider,
    ),
    (
        "ambiguous_package_error_shows_providers",
        ambiguous_package_error_shows_providers,
    ),
    ("apply_waits_for_apt_archive_lock", apply_waits_for_apt_archive_lock),
    (
        "version_error_shows_available_versions",
        version_error_shows_available_versions,
    ),
    ("held_package_error_suggests_unhold", held_package_error_suggests_unhold),
    ("downloads_use_proxy_of_host", downloads_use_proxy_of_host),
    (
        "verify_command_runs_after_package_install",
        verify_command_runs_after_package_install,
    ),
    (
        "removed_pin_no_longer_blocks_package",
        removed_pin_no_longer_blocks_package,
    ),
];

/// Script that creates an apt repository with small packages in `/srv/own`, unless the repository exists.
const CREATE_REPOSITORY: &str = r#"set -e
test ! -e /srv/own/Packages || exit 0
mkdir -p /srv/own /srv/build
cd /srv/build
package() {
    name=$1 version=$2
    shift 2
    mkdir -p tree/DEBIAN
    { printf 'Package: %s\nVersion: %s\nArchitecture: all\nMaintainer: x <x@example.com>\nDescription: x\n' $name $version
      for field; do echo "$field"; done; } >tree/DEBIAN/control
    file=${name}_${version#*:}.deb
    dpkg-deb --root-owner-group -Znone --build tree /srv/own/$file >/dev/null
    { cat tree/DEBIAN/control
      printf 'Filename: ./%s\nSize: %s\n' $file $(stat -c %s /srv/own/$file)
      printf 'SHA256: %s\n\n' $(sha256sum /srv/own/$file | cut -d' ' -f1); } >>Packages
    rm -r tree
}
package own-library 1.0
package own-application 1.0 'Depends: own-library'
package own-renamed-t64 1.0 'Provides: own-renamed (= 1.0)'
package own-new-name 1.0 'Provides: own-old-name'
package own-choice-a 1.0 'Provides: own-choice'
package own-choice-b 1.0 'Provides: own-choice'
package own-locked 1.0
package own-blocked 1.0
package own-versioned 1:1.0-1
package own-versioned 1:2.0-1
package own-needs-new 1.0 'Depends: own-versioned (>= 1:2.0)'
mkdir -p tree/usr/bin
printf '#!/bin/sh\ngrep -q valid "$1" && case $1 in /etc/own.conf) touch /run/own-checked;; esac\n' >tree/usr/bin/own-check
chmod 0755 tree/usr/bin/own-check
package own-tools 1.0
mv Packages /srv/own/
echo text >/srv/own/text
for other in signed $(dpkg --print-architecture); do cp -r /srv/own /srv/$other; done
echo 'deb [trusted=yes] file:/srv/own ./' >/etc/apt/sources.list.d/own.list
apt-get -qq update"#;

fn ensure_repository<'h, 'b>(host: &'h Host<'b>) -> &'h Host<'b> {
    host.sh(CREATE_REPOSITORY);
    host
}

fn conflicting_repository_fails_in_plan(host: &Host<'_>) {
    ensure_repository(host).sh(
        "echo 'deb [trusted=yes signed-by=/usr/share/keyrings/vendor.gpg] file:/srv/signed ./' \
         >/etc/apt/sources.list.d/vendor.list",
    );
    host.assert_plan_fails("vendor_repository", "/etc/apt/sources.list.d/vendor.list");
    host.assert_apply_fails(
        "vendor_repository",
        ".signed_by_file(\"/usr/share/keyrings/vendor.gpg\")",
    );
    host.sh("apt-get indextargets >/dev/null");
    host.apply("vendor_repository_replaced");
    host.sh("apt-get indextargets >/dev/null && test ! -e /etc/apt/sources.list.d/vendor.list");
}

fn package_lists_are_found_for_any_uri(host: &Host<'_>) {
    ensure_repository(host).apply("repository_addresses");
    host.sh("rm /etc/apt/sources.list.d/root.sources /etc/apt/sources.list.d/architecture.sources");
}

fn declared_dependency_survives_autoremove(host: &Host<'_>) {
    ensure_repository(host).sh("apt-get -qq install own-application >/dev/null 2>&1");
    assert_eq!(host.sh("apt-mark showauto own-library"), "own-library\n");
    host.apply("dependency");
    host.sh(
        "apt-get -qq remove own-application >/dev/null && apt-get -qq autoremove >/dev/null && dpkg -s own-library",
    );
}

pub(crate) fn virtual_package_is_satisfied_by_provider(host: &Host<'_>) {
    ensure_repository(host).sh("apt-get -qq install own-renamed-t64 >/dev/null 2>&1");
    host.assert_converged("installed_provider");
    host.apply("single_provider");
    host.sh("dpkg -s own-new-name");
}

pub(crate) fn ambiguous_package_error_shows_providers(host: &Host<'_>) {
    ensure_repository(host).assert_plan_fails("many_providers", "own-choice-a, own-choice-b");
}

pub(crate) fn apply_waits_for_apt_archive_lock(host: &Host<'_>) {
    // Hold apt's lock from a Perl script. The `flock` command would not block apt, because apt uses `fcntl` locks.
    const HOLD_APT_LOCK: &str = r#"mkdir -p /var/cache/apt/archives/partial
(perl -e 'use Fcntl; my $all = pack("s s x4 q q i x4", F_WRLCK, 0, 0, 0, 0);
open(my $lock, ">", "/var/cache/apt/archives/lock") or die;
fcntl($lock, F_SETLK, $all) or die;
$| = 1; print "locked\n"; close STDOUT;
select(undef, undef, undef, 0.05) until (-s "/run/refusals") >= 2' </dev/null 2>/dev/null &) | grep -q locked"#;
    // This wrapper appends one byte to `/run/refusals` each time apt-get fails to get the lock. The Perl script above
    // releases the lock after two failures.
    const APT_GET_COUNTING_LOCK_FAILURES: &str = r#"#!/bin/sh
/usr/bin/apt-get.real "$@" 2>/run/apt-errors
status=$?
if grep -q 'Could not get lock' /run/apt-errors; then echo >>/run/refusals; fi
cat /run/apt-errors >&2
exit $status"#;
    ensure_repository(host).sh("mv /usr/bin/apt-get /usr/bin/apt-get.real");
    host.bed.write_file(
        host.name,
        "/usr/bin/apt-get",
        "0755",
        APT_GET_COUNTING_LOCK_FAILURES.as_bytes(),
    );
    let results = ["locked", "removed_while_locked"].map(|case| {
        host.sh(&format!(": >/run/refusals; {HOLD_APT_LOCK}"));
        let ran = host.program(case).start(&["apply", "--detailed-exitcode"]).wait();
        (
            ran,
            host.sh("cat /run/refusals; echo release >/run/refusals; sleep 0.1")
                .len(),
        )
    });
    host.sh("mv /usr/bin/apt-get.real /usr/bin/apt-get");
    for (ran, refusals) in results {
        ran.expect(2);
        assert!(refusals >= 2, "the run did not wait for the lock");
    }
}

pub(crate) fn version_error_shows_available_versions(host: &Host<'_>) {
    ensure_repository(host).assert_plan_fails(
        "version_without_epoch",
        "available versions of own-versioned: 1:2.0-1, 1:1.0-1",
    );
}

pub(crate) fn held_package_error_suggests_unhold(host: &Host<'_>) {
    ensure_repository(host)
        .sh("apt-get -qq install own-versioned=1:1.0-1 >/dev/null 2>&1 && apt-mark hold own-versioned");
    for case in ["held", "needs_held"] {
        host.assert_plan_fails(case, "`apt-mark unhold own-versioned`");
    }
    host.sh("apt-mark unhold own-versioned && apt-get -qq remove own-versioned >/dev/null");
}

/// Perl script for an HTTP proxy that ignores the requested host name and serves the files in `/srv`.
const PROXY_SCRIPT: &str = r#"use IO::Socket::INET;
my $server = IO::Socket::INET->new(LocalAddr => "127.0.0.1", LocalPort => 3128, Listen => 9, ReuseAddr => 1) or die;
fork && exit;
close STDOUT;
while (my $client = $server->accept) {
    while (defined(my $request = <$client>)) {
        while (defined(my $line = <$client>)) { last if $line =~ /^\r?$/ }
        my ($path) = $request =~ m{^GET http://[^/]+(/\S*)};
        $path =~ s{/\./}{/}g;
        if (open(my $file, "<", "/srv$path")) {
            local $/;
            my $text = <$file>;
            print $client "HTTP/1.1 200 OK\r\nContent-Length: " . length($text) . "\r\n\r\n$text";
        } else {
            print $client "HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n";
        }
    }
}"#;

fn downloads_use_proxy_of_host(host: &Host<'_>) {
    ensure_repository(host);
    host.bed
        .write_file(host.name, "/run/proxy.pl", "0600", PROXY_SCRIPT.as_bytes());
    host.sh("systemd-run --quiet --unit own-proxy --service-type forking perl /run/proxy.pl");
    host.sh("cp -p /etc/environment /run/environment; echo 'http_proxy=\"http://127.0.0.1:3128\"' >>/etc/environment");
    host.apply("proxy");
    host.sh(
        "systemctl stop own-proxy; mv /run/environment /etc/environment; rm /etc/apt/sources.list.d/proxied.sources",
    );
}

fn verify_command_runs_after_package_install(host: &Host<'_>) {
    ensure_repository(host).program("verified_by_package").run(&["plan"], 0);
    host.apply("verified_by_package");
    host.assert_plan_fails("verified_by_nothing", "own-missing-check");
}

fn removed_pin_no_longer_blocks_package(host: &Host<'_>) {
    ensure_repository(host)
        .sh("printf 'Package: own-blocked\\nPin: version *\\nPin-Priority: -1\\n' >/etc/apt/preferences.d/blocked");
    host.apply("pin_removed");
}
