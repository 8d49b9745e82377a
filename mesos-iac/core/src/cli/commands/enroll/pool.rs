//! Prepares the key and the agents of a pool, and saves its join script.

use super::join_script::{self, JoinAgent};
use super::{EnrollCx, progress};
use crate::atomic_file::{self, PRIVATE};
use crate::cli::environment::Environment;
use crate::cli::error::CliError;
use crate::cli::in_lab::{is_in_lab, join_script_in_lab};
use crate::compile::ChunkCompiler;
use crate::model::{Cluster, Host};
use crate::pull::format::EnrollOptions;
use crate::pull::publisher::store_agent;
use crate::pull::site::KeyRole;
use crate::words::{HostName, fold_names, shell::quote_if_needed, visible};
use serde_json::json;
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::Path;
use std::process::ExitCode;

/// Size limit of the user data of EC2.
const MAX_USER_DATA: usize = 16 << 10;

pub(super) fn enroll_pool(cx: &EnrollCx<'_>, name: &HostName) -> Result<ExitCode, CliError> {
    let pool = find_pool(cx.cluster, name)?;
    let lab_copy = is_in_lab().then(|| join_script_in_lab(&cx.site, name));
    let files: Vec<_> = cx.arguments.output.iter().chain(&lab_copy).collect();
    let Some(file) = files.first().map(|path| path.display().to_string()) else {
        return Err(CliError::usage("missing file for the join script").with_hint("add `-o join.sh`"));
    };
    let header = join_script::header(cx.cluster.name(), name, is_in_lab());
    files.iter().try_for_each(|path| check_replaceable(path, &header))?;
    ChunkCompiler::new(cx.cluster, |_| false)?;
    let programs = cx.select_agents()?;
    programs.choose(pool.declared_arch())?;
    let (access, mut enrollment) = cx.open_store(name)?;
    let key = cx.site.ensure_pool(name)?.key;
    enrollment.pool_key = Some(access.key_from_anywhere(KeyRole::Pool, key)?.expose());

    let mut agents = Vec::new();
    for program in programs
        .iter()
        .filter(|program| pool.declared_arch().is_none_or(|arch| *arch == program.elf().arch))
    {
        agents.push(JoinAgent {
            arch: program.elf().arch.0.clone(),
            stored: store_agent(&access.reader.store, program)?,
            bytes: program.compressed().map_err(CliError::failed)?.len(),
        });
    }
    // Earlier scripts stay in use, so their agents stay too.
    cx.site.update_settings(|settings| {
        if let Some(record) = settings.pools.get_mut(name) {
            record
                .join_objects
                .extend(agents.iter().map(|agent| agent.stored.object));
            record.options = enrollment.given.filter(|given| *given != EnrollOptions::default());
        }
    })?;
    let script = join_script::render(&header, &enrollment, &agents)?;
    for path in files {
        // The secrets must never have the mode of an old file.
        atomic_file::replace(path, PRIVATE, script.as_bytes()).map_err(|error| {
            CliError::failed(format!("cannot write {}: {error}", path.display()))
                .with_hint("check the permissions and the free space, and repeat the command")
        })?;
    }
    if script.len() >= MAX_USER_DATA {
        Environment::print_to_stderr(
            "warning: the script exceeds 16 KiB, a common limit of user data; give `store init --ca` only the root certificate\n",
        );
    }

    let architectures: Vec<&str> = agents.iter().map(|agent| agent.arch.as_str()).collect();
    let is_new = !access.reader.settings.pools.contains_key(name);
    let key_file = is_new.then(|| cx.site.key_path(KeyRole::Pool, key).display().to_string());
    let mut lines = vec![format!(
        "{file} joins {} machines to the pool {name}",
        architectures.join(" and ")
    )];
    let last_step = if is_in_lab() {
        format!("then start a member with `lab join {name}`")
    } else {
        lines.push("the script gives access to the secrets of the pool; do not commit it".to_owned());
        lines.extend(
            key_file
                .iter()
                .map(|path| format!("back up the new pool key in {path}, which Git ignores")),
        );
        format!(
            "then run `sh {}` as root on each machine, or with `--template` in a VM template",
            quote_if_needed(&file)
        )
    };
    lines.extend([cx.describe_next_step(), last_step]);
    let lines: Vec<String> = lines.iter().map(|line| visible(line)).collect();
    let json = json!({ "event": "join_script", "pool": name, "file": file, "architectures": architectures, "new_key_file": key_file });
    progress::print(cx.terminal, &lines, &json)?;
    Ok(ExitCode::SUCCESS)
}

/// Accepts a new or empty file, and an earlier script of the same pool.
fn check_replaceable(path: &Path, header: &str) -> Result<(), CliError> {
    // `-` usually means standard output, so a file of that name would hold the secrets unnoticed.
    if matches!(path.as_os_str().as_encoded_bytes(), [b'-'] | [.., b'/']) {
        let error = CliError::usage(format!("invalid `-o {}`: expected the name of a file", path.display()));
        return Err(error.with_hint("use `-o join.sh`; the script contains secrets, and is never printed"));
    }
    let is_replaceable = || -> io::Result<bool> {
        match fs::symlink_metadata(path) {
            Ok(found) if found.is_file() => {
                let mut start = Vec::new();
                File::open(path)?.take(header.len() as u64).read_to_end(&mut start)?;
                Ok(start.is_empty() || start == header.as_bytes())
            }
            Ok(_) => Ok(false),
            Err(error) if error.kind() == io::ErrorKind::NotFound && path.with_file_name(".").is_dir() => Ok(true),
            Err(error) => Err(error),
        }
    };
    let reason = match is_replaceable() {
        Ok(true) => return Ok(()),
        Ok(false) => "it exists, and is not a join script of this pool".to_owned(),
        Err(error) => error.to_string(),
    };
    Err(CliError::usage(format!("cannot write {}: {reason}", path.display()))
        .with_hint("give `-o` a new file in an existing directory"))
}

pub(in crate::cli) fn find_pool<'c>(cluster: &'c Cluster, name: &HostName) -> Result<&'c Host, CliError> {
    let pools = cluster.pools();
    pools.iter().find(|pool| pool.name() == name).ok_or_else(|| {
        CliError::usage(format!("unknown pool `{name}`")).with_hint(match pools.is_empty() {
            true => format!("declare it with `.pool(pool(\"{name}\").at_most(100))`"),
            false => format!("choose from {}", fold_names(pools.iter().map(Host::name))),
        })
    })
}
