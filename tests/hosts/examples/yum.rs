//! Tests a declared yum repository with `dnf`.

use super::STAGE_HOSTS;
use crate::bed::Bed;
use crate::program::Program;

/// Script that creates a repository with a signed and an unsigned package, and prints the public key.
const CREATE_REPOSITORY: &str = r#"set -e
rm -rf /srv/yum /run/rpm
mkdir -p /srv/yum /run/rpm/gnupg
cd /run/rpm
chmod 0700 gnupg
export GNUPGHOME=$PWD/gnupg
gpg --batch --quiet --passphrase '' --quick-generate-key 'own <own@example.com>' rsa2048 default never 2>/dev/null
cat >own.spec <<'END'
Name: own-%{edition}
Version: 1.0
Release: 1
Summary: one file
License: MIT
BuildArch: noarch
%description
One file.
%install
install -D /dev/null %{buildroot}/usr/share/own-%{edition}
%files
/usr/share/own-%{edition}
END
for edition in signed unsigned; do
    rpmbuild -bb --quiet --define "_topdir $PWD" --define "edition $edition" own.spec >&2
done
rpmsign --define '__gpg /usr/bin/gpg' --define '_gpg_name own' --addsign RPMS/noarch/own-signed-1.0-1.noarch.rpm >&2
gpgconf --kill gpg-agent
cp RPMS/noarch/*.rpm /srv/yum
createrepo_c --quiet /srv/yum
gpg --armor --export"#;

/// Returns a `dnf` command that uses only the repository named `own`, prints its errors, and always succeeds.
fn dnf_command(words: &str) -> String {
    format!("LC_ALL=C dnf --assumeyes --releasever 1 --repo own {words} 2>&1 || true")
}

pub(crate) fn dnf_installs_from_declared_repository(bed: &Bed) -> String {
    let host = STAGE_HOSTS[0];
    bed.run_on(host, "rm -rf /var/lib/mesos-iac");
    let hosts = std::fs::read_to_string(bed.inputs_file()).unwrap();
    let with = |key: &str| {
        let inputs = bed.write_temp_file("yum.toml", format!("[set]\n\"yum.key\" = '''\n{key}'''\n\n{hosts}"));
        Program::cluster(bed, "yum")
            .with_options(["--inputs", &inputs])
            .limit(&[host])
    };
    with("none").run(&["apply"], 0);
    let key = bed.run_on(host, CREATE_REPOSITORY);

    let program = with(&key);
    program
        .run(&["plan", "--detailed-exitcode"], 2)
        .assert_output_contains("yum-repository[own]");
    let changes = program
        .run_and_parse_report(&["apply", "--detailed-exitcode"], 2)
        .summary_number("changed");
    let exists = |file: &str| bed.succeeds_on(host, &format!("test -e {file}"));
    let output = bed.run_on(host, &dnf_command("install own-signed"));
    assert!(exists("/usr/share/own-signed"), "{output}");
    // `dnf` must have imported the repository's signing key from the file that `apply` wrote.
    assert!(output.contains("/etc/pki/rpm-gpg/RPM-GPG-KEY-own"), "{output}");
    let output = bed.run_on(host, &dnf_command("install own-unsigned"));
    assert!(
        output.contains("not signed") && !exists("/usr/share/own-unsigned"),
        "{output}"
    );
    let listed = bed.run_on(host, &dnf_command("repolist -v"));
    assert!(listed.contains("file:///srv/yum"), "{listed}");
    let again = program
        .run_and_parse_report(&["apply", "--detailed-exitcode"], 0)
        .summary_number("changed");

    let gone = program.clone().with_options(["--set", "yum.known=false"]);
    assert_eq!(
        gone.run_and_parse_report(&["apply", "--detailed-exitcode"], 2)
            .summary_number("changed"),
        1
    );
    let output = bed.run_on(host, &dnf_command("repolist"));
    assert!(output.contains("Unknown repo: 'own'"), "{output}");
    assert!(!exists("/etc/pki/rpm-gpg/RPM-GPG-KEY-own"), "the key was not removed");
    format!(
        "dnf imports the key and installs a signed package, but no unsigned one: {changes} change, then {again}; the repository \
         and its key are removed with one change"
    )
}
