//! Replaces the initial SSH host key of each new machine. `launch` generates this key, which is also called the seeded
//! key.
//!
//! Copies of the seeded key remain in cloud metadata and in the state files of tools such as Terraform. Each machine
//! therefore generates a new key, which never leaves the machine. Each step below can safely be repeated, and the
//! machine's stored record always includes the key in use.
//!
//! | step | accepted keys | effect on the machine | record afterwards |
//! |---|---|---|---|
//! | generate | seeded | a new key exists, but is unused | both keys |
//! | install | both | the new key replaces the seeded one | both keys |
//! | verify | new | none | the new key |

use super::error::{MachineError, Result};
use super::seed::RELOAD_SSHD;
use super::store::{KeyState, PinnedFingerprint, Store};
use crate::fleet::{Access, FleetOptions, HostError, HostTask, run_command_with_access};
use crate::model::Fingerprint;
use crate::transport::{Captured, HostKeyError, TransportError};
use crate::words::{CommandLine, HostName};
use ssh_key::PublicKey;
use std::collections::BTreeMap;
use std::time::Duration;

const STEP_TIMEOUT: Duration = Duration::from_secs(120);

/// Shell code shared by `GENERATE_SCRIPT` and `INSTALL_SCRIPT`. Its function `flush` writes one key file to disk. Old
/// systems cannot sync a single file, so there `flush` falls back to a full `sync`, which can be slow.
const SCRIPT_PRELUDE: &str = r#"set -e; PATH=$PATH:/usr/sbin:/sbin
key=/etc/ssh/ssh_host_ed25519_key new=/etc/ssh/mesos-iac-new-key
flush() { sync "$1" /etc/ssh 2>/dev/null || sync; }
"#;

const GENERATE_SCRIPT: &str =
    "rm -f $new $new.pub; ssh-keygen -q -t ed25519 -N '' -C '' -f $new; flush $new; cat $new.pub";

/// Script that installs the new host key. It removes the old public key before replacing the private key, because sshd
/// rejects a private key that does not match its public key.
const INSTALL_SCRIPT: &str = "if [ -e $new ]; then
    if command -v restorecon >/dev/null; then chcon --reference=$key $new 2>/dev/null || true; fi
    rm -f $key.pub; mv -f $new $key
fi
if [ -e $new.pub ]; then ssh-keygen -y -f $key >$new.pub; chmod 644 $new.pub; mv -f $new.pub $key.pub; fi
flush $key
";

#[derive(Clone, Copy)]
enum KeyReplacementStep {
    Generate,
    Install,
    Verify,
}

impl KeyReplacementStep {
    fn script(self) -> String {
        match self {
            Self::Generate => [SCRIPT_PRELUDE, GENERATE_SCRIPT].concat(),
            Self::Install => [SCRIPT_PRELUDE, INSTALL_SCRIPT, RELOAD_SSHD].concat(),
            Self::Verify => "true".to_owned(),
        }
    }

    /// Returns the host key fingerprints to accept when connecting for this step. Returns `None` if the step does not
    /// apply in `state`.
    fn accepted_fingerprints(self, state: KeyState) -> Option<Vec<Fingerprint>> {
        match (self, state) {
            (Self::Generate, KeyState::Seeded(seeded)) => Some(vec![seeded.0]),
            (Self::Install, KeyState::Replacing { seeded, own }) => Some(vec![seeded.0, own.0]),
            (Self::Verify, KeyState::Replacing { own, .. } | KeyState::Own(own)) => Some(vec![own.0]),
            _ => None,
        }
    }
}

/// Reason why a launched machine is not ready yet, with a hint for the user.
#[derive(Debug)]
pub(crate) struct NotReadyReason {
    pub(crate) message: String,
    pub(crate) hint: String,
    /// True if retrying cannot help.
    pub(crate) is_final: bool,
}

/// State of the first SSH logins to new machines. These logins replace each machine's initial host key.
pub(crate) struct HostKeyReplacement {
    pub(crate) tasks: Vec<HostTask>,
    pub(crate) options: FleetOptions,
    pub(crate) access: Access,
    /// Machines on which this run has installed the new host key. A retry skips `KeyReplacementStep::Install` for these
    /// machines, to avoid reloading sshd again.
    pub(crate) installed: std::collections::BTreeSet<HostName>,
}

/// Fingerprint of a machine's final host key, or the reason why the machine is not ready.
type HostKeyResult = std::result::Result<Fingerprint, NotReadyReason>;

impl HostKeyReplacement {
    /// Makes one attempt to finish replacing the host key of each machine in `tasks`. Afterwards, `tasks` contains only
    /// the machines that failed and are worth retrying.
    pub(crate) fn try_replace_host_keys(&mut self, store: &mut Store) -> Result<BTreeMap<HostName, HostKeyResult>> {
        let mut outcomes = BTreeMap::new();
        for step in [
            KeyReplacementStep::Generate,
            KeyReplacementStep::Install,
            KeyReplacementStep::Verify,
        ] {
            self.run_step(step, store, &mut outcomes)?;
        }
        self.tasks
            .retain(|task| matches!(outcomes.get(&task.host), Some(Err(reason)) if !reason.is_final));
        Ok(outcomes)
    }

    fn run_step(
        &mut self,
        step: KeyReplacementStep,
        store: &mut Store,
        outcomes: &mut BTreeMap<HostName, HostKeyResult>,
    ) -> Result<()> {
        let (mut tasks, mut access) = (Vec::new(), self.access.clone());
        for task in &self.tasks {
            let is_done = matches!(step, KeyReplacementStep::Install) && self.installed.contains(&task.host);
            if !is_done
                && !outcomes.contains_key(&task.host)
                && let Some(pins) = store
                    .records
                    .get(&task.host)
                    .and_then(|record| step.accepted_fingerprints(record.key))
                && let Some(route) = access.routes.get_mut(&task.host)
            {
                route.pin_host_keys(pins);
                tasks.push(task.clone());
            }
        }
        if tasks.is_empty() {
            return Ok(());
        }
        let command =
            CommandLine::new(["sh", "-c", &step.script()]).map_err(|error| MachineError::tool(error.to_string()))?;
        let results = run_command_with_access(tasks, &command, &self.options, access, STEP_TIMEOUT);
        for host_result in results.map_err(|error| MachineError::tool(error.to_string()))? {
            let Some(record) = store.records.get_mut(&host_result.host) else {
                continue;
            };
            let output = host_result
                .result
                .map_err(|error| login_error_to_not_ready_reason(&host_result.host, record.key, &error));
            match output.and_then(|output| next_key_state(step, record.key, &output)) {
                Ok(state) => {
                    record.key = state;
                    if let KeyState::Own(key) = state {
                        outcomes.insert(host_result.host, Ok(key.0));
                    } else if matches!(step, KeyReplacementStep::Install) {
                        self.installed.insert(host_result.host);
                    }
                }
                Err(reason) => drop(outcomes.insert(host_result.host, Err(reason))),
            }
        }
        store.save()
    }
}

fn next_key_state(
    step: KeyReplacementStep,
    state: KeyState,
    output: &Captured,
) -> std::result::Result<KeyState, NotReadyReason> {
    // A booting machine may accept logins before `sudo` works. Therefore treat every failure here as temporary
    // (`is_final: false`), so that the login is retried.
    let failed = |reason: &str| NotReadyReason {
        message: format!("cannot complete the login: {reason}"),
        hint: "the login user needs root privileges, `ssh-keygen` and a writable /etc/ssh; then repeat `launch`"
            .to_owned(),
        is_final: false,
    };
    if !output.status.success() {
        let errors = String::from_utf8_lossy(&output.stderr);
        return Err(failed(
            errors.trim_end().lines().last().unwrap_or(&output.status.to_string()),
        ));
    }
    match (step, state) {
        (KeyReplacementStep::Generate, KeyState::Seeded(seeded)) => {
            // Search the output backwards for the public key, because login scripts may print other lines first.
            let text = String::from_utf8_lossy(&output.stdout);
            let key = text
                .lines()
                .rev()
                .find_map(|line| PublicKey::from_openssh(line.trim()).ok()?.to_bytes().ok());
            let key = key.ok_or_else(|| failed("`ssh-keygen` wrote no public key"))?;
            Ok(KeyState::Replacing {
                seeded,
                own: PinnedFingerprint(Fingerprint::of(&key)),
            })
        }
        (KeyReplacementStep::Verify, KeyState::Replacing { own, .. }) => Ok(KeyState::Own(own)),
        _ => Ok(state),
    }
}

fn login_error_to_not_ready_reason(host: &HostName, state: KeyState, error: &HostError) -> NotReadyReason {
    let is_other_key = matches!(
        error,
        HostError::Transport(TransportError::HostKey(error)) if matches!(**error, HostKeyError::NotPinned { .. })
    );
    let hint = match (is_other_key, state) {
        (true, KeyState::Seeded(_)) => "the machine has not read its seed, or another machine has this address: check its console, then repeat `launch`".to_owned(),
        (true, _) => format!("find out why the host key changed; to replace the machine, run `terminate {host}` and `launch`"),
        (false, _) => error.hint().unwrap_or_else(|| "repeat `launch` to continue".to_owned()),
    };
    NotReadyReason {
        message: error.to_string(),
        hint,
        // Give up only if the machine presents an unexpected host key after its final key was verified (`Own`). In
        // earlier states, retry, because a new machine may at first present the key from its disk image.
        is_final: is_other_key && matches!(state, KeyState::Own(_)),
    }
}
