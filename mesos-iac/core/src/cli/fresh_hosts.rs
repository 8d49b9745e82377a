//! Boots a fresh host in a lab of its own, and describes it for `--against-lab`.

use super::commands::{BootArguments, start_lab_hosts};
use super::environment::Environment;
use super::error::CliError;
use super::in_lab::labs_directory;
use crate::file_lock::FileLock;
use crate::lab::Lab;
use crate::model::{Cluster, Os, host};
use crate::survey::FRESH_ARGUMENT;
use crate::survey::item::FreshHost;
use crate::words::{HostName, check_package_name, escape_each_line};
use std::fs::File;
use std::path::Path;
use std::process::Stdio;

const AGENT: &str = "/var/lib/mesos-iac/agent-of-survey";

/// Installs as many of its arguments as the repositories have, and prints the others. Then removes the lab's proxy.
const INSTALL: &str = r#"set -a; [ ! -f /etc/environment ] || . /etc/environment; DEBIAN_FRONTEND=noninteractive
    if command -v apt-get >/dev/null; then apt-get -qq update >&2 || exit; add='apt-get -qq --no-install-recommends install'
    elif command -v zypper >/dev/null; then add='zypper --non-interactive install'
    else add='yum -q -y install'; fi
    [ $# = 0 ] || $add "$@" >&2 || for name; do $add "$name" >&2 || echo "$name"; done
    [ ! -f /etc/environment ] || sed -i '/^[a-z]*_proxy=/d' /etc/environment"#;

/// Removes the lab, also after an error.
struct TemporaryLab(Lab, HostName);

impl Drop for TemporaryLab {
    fn drop(&mut self) {
        drop(self.0.destroy());
    }
}

impl TemporaryLab {
    fn run(&self, words: &[&str], input: Stdio) -> Result<Vec<u8>, CliError> {
        let output = self.0.command(&self.1)?.args(words).stdin(input).output()?;
        if output.status.success() {
            return Ok(output.stdout);
        }
        let error =
            CliError::failed("cannot prepare the fresh host").with_details(&String::from_utf8_lossy(&output.stderr));
        Err(error.with_hint("`--allow SERVER` lets it reach a repository, and `--image DIR` replaces its image"))
    }

    fn describe(&self) -> Result<FreshHost, CliError> {
        Ok(serde_json::from_slice(
            &self.run(&[AGENT, FRESH_ARGUMENT], Stdio::null())?,
        )?)
    }
}

/// Describes a fresh host with an operating system and packages.
pub(super) fn describe_fresh_host(
    os: Os,
    packages: &[String],
    boot: &BootArguments,
    agent: &Path,
) -> Result<FreshHost, CliError> {
    let cluster = Cluster::new("fresh").hosts(host("fresh").os(os)).build();
    let cluster = cluster.map_err(|error| error.into_problems(None))?;
    // The labs of clusters have other names. Surveys take turns, and the lock outlives the lab.
    let labs = labs_directory();
    std::fs::create_dir_all(&labs)?;
    let _lock = FileLock::wait(File::create(labs.join("fresh.lock"))?)?;
    let (lab, fresh) = (Lab::new(labs.join("fresh"))?, &cluster.hosts()[0]);
    // An interrupted command may have left its host.
    lab.destroy()?;
    let lab = TemporaryLab(boot.limit_boot(lab), fresh.name().clone());
    start_lab_hosts(&lab.0, &cluster, &[fresh], boot)?;
    let upload = r#"mkdir -p "${0%/*}" && cat >"$0" && chmod 700 "$0""#;
    lab.run(&["sh", "-c", upload, AGENT], File::open(agent)?.into())?;
    let image = lab.describe()?.packages;
    // The names come from a host, and become arguments.
    let is_missing = |name: &&str| !image.contains(*name) && !name.starts_with('-') && check_package_name(name).is_ok();
    let words: Vec<&str> = ["sh", "-c", INSTALL, "sh"]
        .into_iter()
        .chain(packages.iter().map(String::as_str).filter(is_missing))
        .collect();
    let missing = String::from_utf8_lossy(&lab.run(&words, Stdio::null())?)
        .split_whitespace()
        .collect::<Vec<_>>()
        .join(", ");
    if !missing.is_empty() {
        Environment::print_to_stderr(&escape_each_line(&format!(
            "warning: the fresh host cannot install {missing}\n"
        )));
    }
    Ok(FreshHost {
        packages: image,
        ..lab.describe()?
    })
}
