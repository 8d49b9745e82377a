//! The text of a join script: quoted variables, followed by the constant code in `join.sh`.

use crate::model::hex;
use crate::pull::format::{Digest, Enrollment, StoredAgent};
use crate::pull::store::{Address, Login};
use crate::words::{HostName, shell::quote};

/// Block size of SHA-256. HMAC replaces a longer key by its digest.
const HMAC_BLOCK: usize = 64;

pub(super) struct JoinAgent {
    pub(super) arch: String,
    pub(super) stored: StoredAgent,
    /// Size of the object.
    pub(super) bytes: usize,
}

/// Returns the first lines, by which a later release recognizes a file that it may replace.
pub(super) fn header(cluster: &str, pool: &HostName, is_in_lab: bool) -> String {
    let place = if is_in_lab { "lab" } else { "cluster" };
    format!("#!/bin/sh\n# Written by mesos-iac. Joins the pool {pool} of the {place} {cluster:?}.\n")
}

pub(super) fn render(header: &str, enrollment: &Enrollment, agents: &[JoinAgent]) -> serde_json::Result<String> {
    let (store, region, ca) = match &enrollment.address {
        Address::Directory(path) => (path.display().to_string(), "", None),
        Address::Web { url, ca } => (url.clone(), "", ca.as_deref()),
        Address::S3 {
            endpoint,
            region,
            bucket,
            prefix,
            ca,
        } => (format!("{endpoint}/{bucket}/{prefix}"), region.as_str(), ca.as_deref()),
    };
    let (login, signing_key) = match &enrollment.login {
        None => (String::new(), String::new()),
        Some(login) if login.command().is_some() => (String::new(), String::new()),
        Some(Login { user, password }) if region.is_empty() => (format!("{user}:{password}"), String::new()),
        Some(Login { user, password }) => {
            let key = format!("AWS4{password}").into_bytes();
            (
                user.clone(),
                if key.len() > HMAC_BLOCK {
                    Digest::of(&key).to_string()
                } else {
                    hex(&key)
                },
            )
        }
    };
    let agents: Vec<String> = agents
        .iter()
        .map(|JoinAgent { arch, stored, bytes }| format!("{arch} {} {bytes} {}", stored.object, stored.digest))
        .collect();
    let variables = [
        ("store", quote(store.trim_end_matches('/'))),
        ("region", quote(region)),
        ("ca", quote(ca.unwrap_or_default())),
        // The script puts the login between double quotes in the configuration of `curl`.
        ("login", quote(&login.replace('\\', r"\\").replace('"', "\\\""))),
        ("signing_key", quote(&signing_key)),
        (
            "login_command",
            quote(enrollment.login.as_ref().and_then(Login::command).unwrap_or_default()),
        ),
        ("agents", quote(&agents.join("\n"))),
        ("enrollment", quote(&serde_json::to_string(enrollment)?)),
    ];
    let variables = variables.map(|(name, value)| format!("{name}={value}\n")).concat();
    Ok(format!(
        "{header}# This file contains secrets. Run it as root: sh FILE [--template]\nset +avx\n{variables}\n{}",
        include_str!("join.sh")
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pull::format::{FORMAT, KeyList, PrivateKey, Version};
    use std::fs;
    use std::io::Write as _;
    use std::process::Command;

    #[test]
    fn agent_gets_the_enrollment_as_its_input() {
        const TEXT: &str = "a'b \"$(exit 1)\" `exit 1` \\n %s\nexit 1";
        const FAKE_AGENT: &[u8] = b"#!/bin/sh\n{ echo \"$*\"; cat; } >\"$TMPDIR/received\"\n";
        let directory = tempfile::tempdir().unwrap();
        let mut packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        packed.write_all(FAKE_AGENT).unwrap();
        let (packed, store) = (packed.finish().unwrap(), directory.path().join(TEXT));
        let stored = StoredAgent {
            digest: Digest::of(FAKE_AGENT),
            object: Digest::of(&packed),
        };
        fs::create_dir_all(store.join("objects")).unwrap();
        fs::write(store.join(format!("objects/{}", stored.object)), &packed).unwrap();
        let key = PrivateKey::generate().unwrap().public();
        let enrollment = Enrollment {
            format: FORMAT,
            host: HostName::new("workers").unwrap(),
            address: Address::Directory(store),
            login: Some(Login {
                user: TEXT.into(),
                password: TEXT.into(),
            }),
            keys: KeyList {
                format: FORMAT,
                cluster: TEXT.into(),
                number: 1,
                root: key,
                publish: key,
                read: key,
                approvals: None,
            },
            floor: Version::default(),
            pool_key: None,
            every: "1m".parse().unwrap(),
            drift_every: "1m".parse().unwrap(),
            repairs_drift: true,
            removed_keys: Vec::new(),
            given: None,
            approved: None,
        };
        let agents = ["other", std::env::consts::ARCH].map(|arch| JoinAgent {
            arch: arch.into(),
            stored,
            bytes: packed.len(),
        });
        let script = render(&header(TEXT, &enrollment.host, false), &enrollment, &agents).unwrap();
        let output = Command::new("sh")
            .args(["-c", &script, "join", "--template"])
            .env("TMPDIR", directory.path())
            .env("MESOS_IAC_JOIN_ATTEMPTS", "1")
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
        let expected = format!(
            "--pull-client enroll --template\n{}\n",
            serde_json::to_string(&enrollment).unwrap()
        );
        assert_eq!(fs::read_to_string(directory.path().join("received")).unwrap(), expected);
    }

    #[test]
    fn only_a_temporary_failure_is_retried() {
        let (functions, _) = include_str!("join.sh").split_once("\nmain() {").unwrap();
        let temporary = crate::pull::client::TemporaryFailure::EXIT_CODE;
        for (code, calls) in [(0, 1), (1, 1), (temporary, 3)] {
            let directory = tempfile::tempdir().unwrap();
            let script = format!(
                "{functions}
                printf '%s\\n' '#!/bin/sh' 'echo >>calls; echo cannot read the store >&2; exit {code}' >agent
                chmod 700 agent; sleep() {{ :; }}; work=. attempts=3; retry enroll"
            );
            let output = Command::new("sh")
                .args(["-c", &script])
                .current_dir(&directory)
                .output()
                .unwrap();
            assert_eq!(output.status.success(), code == 0, "{output:?}");
            assert_eq!(fs::read(directory.path().join("calls")).unwrap().len(), calls);
        }
    }

    #[test]
    fn command_gives_the_script_its_login() {
        let (functions, _) = include_str!("join.sh").split_once("\nmain() {").unwrap();
        let (short, long) = ("a/b+c".to_owned(), "s".repeat(70));
        let json = format!(
            "{{\n \"Version\": 1, \"AccessKeyId\" : \"KEY\",\n\"SecretAccessKey\":\"{}\",\"SessionToken\": \"t=\"}}",
            short.replace('/', "\\/")
        );
        for (output, key) in [
            (json, hex(format!("AWS4{short}").as_bytes())),
            (
                format!("KEY:{long}\r\nt=\n"),
                Digest::of(format!("AWS4{long}").as_bytes()).to_string(),
            ),
        ] {
            let script = format!(
                "{functions}\nregion=r login_command={}; run_login_command; echo \"$login $signing_key $token\"",
                quote(&format!("printf %s {}", quote(&output)))
            );
            let found = Command::new("sh").args(["-c", &script]).output().unwrap();
            assert_eq!(
                String::from_utf8_lossy(&found.stdout),
                format!("KEY {key} t=\n"),
                "{found:?}"
            );
        }
    }

    #[test]
    fn hmac_of_the_shell_handles_all_bytes() {
        let (functions, _) = include_str!("join.sh").split_once("\nmain() {").unwrap();
        for key in (0..=u8::MAX)
            .collect::<Vec<_>>()
            .chunks(HMAC_BLOCK)
            .chain([&b"short"[..]])
        {
            let output = Command::new("sh")
                .args(["-c", &format!("{functions}\nhmac {} text", hex(key))])
                .output()
                .unwrap();
            assert_eq!(
                String::from_utf8_lossy(&output.stdout),
                Digest::keyed(key, b"text").to_string()
            );
        }
    }
}
