//! Reads inventories from the output of programs.

use super::builder::InventoryBuilder;
use super::{Inventory, files, json, structured};
use crate::import::source::{MAX_BYTES, Origin, Source};
use crate::model::{Code, Problem, Problems};
use crate::words::CommandLine;
use std::io::Read as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

/// Time limit for all calls that one inventory needs.
const TIME_LIMIT: Duration = Duration::from_secs(300);

/// Runs a command without a shell, and parses its output like [`json`](super::json()). The command inherits the
/// environment, the current directory and standard error. Its output can choose a command or a local file as the
/// source of a secret only with [`allow_secret_sources`](crate::import::Mapping::allow_secret_sources).
///
/// ```no_run
/// let inventory = mesos_iac::import::ansible::command(["ansible-inventory", "-i", "aws_ec2.yml", "--list"])?;
/// # Ok::<(), mesos_iac::Error>(())
/// ```
///
/// # Errors
/// The command fails or takes more than five minutes, or the inventory is invalid or has no hosts.
pub fn command<W: Into<String>>(words: impl IntoIterator<Item = W>) -> Result<Inventory, Problems> {
    let line = CommandLine::new(words)
        .map_err(|error| Problem::new(Code::InvalidValue, format!("invalid inventory command: {error}")))?;
    // Messages omit the arguments, which may contain a token.
    let source = read_output(
        Command::new(line.program()).args(line.arguments()),
        line.program(),
        Instant::now() + TIME_LIMIT,
    )?;
    let mut builder = InventoryBuilder::new(&source.at(1));
    structured::add_json(&mut builder, &source)?;
    Ok(builder.finish()?)
}

/// Runs an inventory script as Ansible does: with `--list`, and with `--host NAME` for each host if the list lacks
/// `_meta.hostvars`. Also reads the `group_vars` and `host_vars` next to the script.
///
/// # Errors
/// A call fails, all calls together take more than five minutes, or the inventory is invalid or has no hosts.
pub fn script(path: impl AsRef<Path>) -> Result<Inventory, Problems> {
    let (path, deadline) = (path.as_ref(), Instant::now() + TIME_LIMIT);
    let call = |arguments: &[&str]| {
        let name = format!("{} {}", path.display(), arguments.join(" "));
        // Without a directory, the name would be searched in `PATH`.
        read_output(Command::new(Path::new(".").join(path)).args(arguments), &name, deadline)
    };
    let source = call(&["--list"])?;
    let mut builder = InventoryBuilder::new(&source.at(1));
    let root = json::parse(&source, &mut builder.warnings)?;
    let has_variables = root
        .value
        .get("_meta")
        .is_some_and(|meta| meta.value.get("hostvars").is_some());
    let groups = structured::require_map_entries(root.value, "inventory", &root.at)?;
    if has_variables {
        structured::add_flat_inventory(&mut builder, groups, &root.at)?;
    } else {
        for group in groups.into_iter().filter(|group| group.name != "_meta") {
            structured::add_flat_group(&mut builder, group)?;
        }
        for (host, name) in builder.host_names().iter().enumerate() {
            let source = call(&["--host", name])?;
            if !source.text.trim().is_empty() {
                let root = json::parse(&source, &mut builder.warnings)?;
                let variables = structured::require_map_entries(root.value, "host variables", &root.at)?;
                builder.set_host_variables(host, &variables.into_iter().map(Arc::new).collect::<Vec<_>>())?;
            }
        }
    }
    let mut inventory = builder.finish()?;
    files::add_variable_directories(&mut inventory, path.parent().unwrap_or(path))?;
    Ok(inventory)
}

fn read_output(command: &mut Command, name: &str, deadline: Instant) -> Result<Source, Problem> {
    let problem = |reason| {
        Problem::new(
            Code::InvalidValue,
            format!("cannot read the inventory from `{name}`: {reason}"),
        )
    };
    let mut child = command
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .spawn()
        .map_err(|error| {
            problem(error.to_string())
                .hint("check that the program is executable; a relative path starts at the current directory")
        })?;
    let text = wait_for_output(&mut child, deadline).map_err(|reason| {
        let _already_ended = child.kill().and_then(|()| child.wait());
        problem(reason).hint("run the command by hand; it must print JSON and exit with 0")
    })?;
    let mut source = Source::new(&format!("output of `{name}`"), &text)?;
    source.origin = Origin::Command;
    Ok(source)
}

fn wait_for_output(child: &mut Child, deadline: Instant) -> Result<String, String> {
    let timed_out = || format!("timed out after {} s", TIME_LIMIT.as_secs());
    let mut output = child.stdout.take().ok_or("missing output")?.take(MAX_BYTES as u64 + 1);
    let (sender, receiver) = mpsc::channel();
    // The thread is never joined, because a background process may keep the pipe open.
    std::thread::spawn(move || {
        let mut bytes = Vec::new();
        sender.send(output.read_to_end(&mut bytes).map(|_| bytes))
    });
    let read = receiver.recv_timeout(deadline.saturating_duration_since(Instant::now()));
    let bytes = read.map_err(|_| timed_out())?.map_err(|error| error.to_string())?;
    if bytes.len() > MAX_BYTES {
        return Err(format!("output too large: expected at most {} MiB", MAX_BYTES >> 20));
    }
    loop {
        match child.try_wait().map_err(|error| error.to_string())? {
            Some(status) if status.success() => break,
            Some(status) => return Err(format!("the command ended with {status}")),
            None if Instant::now() >= deadline => return Err(timed_out()),
            None => std::thread::sleep(Duration::from_millis(1)),
        }
    }
    String::from_utf8(bytes).map_err(|_| "invalid encoding: expected UTF-8 text".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hanging_command_times_out() {
        for script in ["exec sleep 600", "exec sleep 600 >&-"] {
            let deadline = Instant::now() + Duration::from_millis(100);
            let result = read_output(Command::new("sh").args(["-c", script]), "sh", deadline);
            assert!(result.is_err_and(|problem| problem.message.contains("timed out")));
        }
    }
}
