use crate::atomic_file::{self, PRIVATE};
use crate::cli::args::{ConnectionArguments, Format, HostArgument, Selection};
use crate::cli::connection::{fleet_options, host_task, prepare_access};
use crate::cli::error::CliError;
use crate::cli::exit_code::{Grade, Verdict};
use crate::cli::selection;
use crate::cli::session::Session;
use crate::code::make_unique_name;
use crate::file_lock::FileLock;
use crate::fleet::{CommandResult, run_command_with_output_limit};
use crate::state::STATE_DIRECTORY;
use crate::state::originals::ORIGINALS_DIRECTORY;
use crate::words::{AbsPath, CommandLine, visible};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeMap;
use std::fs::{self, DirBuilder};
use std::io::{self, Write as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

/// Arguments of `fetch`.
#[derive(Debug, clap::Args)]
pub(in crate::cli) struct FetchArguments {
    /// Absolute path of the file on the hosts
    pub(in crate::cli) path: String,
    /// Directory for the copies, with one subdirectory per host
    #[arg(long, value_name = "DIR")]
    pub(in crate::cli) output: PathBuf,
    /// Copy the first version of the file, from before any run changed it; see `originals`
    #[arg(long)]
    original: bool,
    #[command(flatten)]
    pub(in crate::cli) hosts: HostArgument,
    #[command(flatten)]
    pub(in crate::cli) selection: Selection,
    #[command(flatten)]
    pub(in crate::cli) connection: ConnectionArguments,
}

/// Maximum size of a fetched file. The limit is needed because the files of all hosts are in memory at the same time.
const MAX_FILE_BYTES: usize = 16 * 1024 * 1024;

const TOO_LARGE: &str = "it exceeds the limit of 16 MiB";

/// The file that records the source of each copy in the directory of a host.
const SOURCES_FILE: &str = ".mesos-iac-sources.json";

const TIME_LIMIT: Duration = Duration::from_secs(600);

/// Line that the host prints before the file's content, to separate the content from any output of the login shell.
pub(super) const CONTENT_MARKER: &str = "mesos-iac-fetch\n";

/// Runs `fetch PATH --output DIR`: copies a file from each host to `DIR/HOST/NAME`.
pub(in crate::cli) fn fetch(session: &Session<'_>, arguments: &FetchArguments) -> Result<ExitCode, CliError> {
    let FetchArguments {
        selection: selected,
        connection,
        path,
        output,
        ..
    } = arguments;
    let path = AbsPath::new(path).map_err(|error| CliError::usage(error.to_string()))?;
    let (redirection, problem) = match arguments.original {
        // The path may have become a link since.
        true => (
            format!(
                "top={STATE_DIRECTORY}/{ORIGINALS_DIRECTORY}; [ -f \"$top$1\" ] || set -- \"$(readlink -f \"$1\")\"; \
                 set -- \"$top$1\"; "
            ),
            "the host keeps no first version of it; `originals` lists the kept files",
        ),
        false => (String::new(), "it does not exist or is not a regular file"),
    };
    // A first version is a copy, which has neither the owner nor the mode of its file.
    let describe = if arguments.original {
        "echo"
    } else {
        r#"echo "$(stat -L -c '%U:%G:%a' "$1")""#
    };
    let source = format!("{}{path}", if arguments.original { "first version of " } else { "" });
    let script = format!(
        "{redirection}[ -f \"$1\" ] || {{ echo '{problem}' >&2; exit 1; }}; \
         echo {}; {describe}; exec head -c {} \"$1\"",
        CONTENT_MARKER.trim_end(),
        MAX_FILE_BYTES + 1
    );
    let results = run_script(session, selected, connection, &script, path.as_str())?;
    // Collect the output lines and print them only after all files are saved. If standard output is closed, printing
    // fails and ends the command, which would leave the remaining files unsaved.
    let (mut verdict, mut lines) = (Verdict::new(), Vec::new());
    for result in &results {
        let host = &result.host;
        let saved = extract_content(result).and_then(|answer| {
            let end = answer
                .iter()
                .position(|byte| *byte == b'\n')
                .ok_or("the host sent no content")?;
            let (permissions, content) = (String::from_utf8_lossy(&answer[..end]), &answer[end + 1..]);
            if content.len() > MAX_FILE_BYTES {
                return Err(TOO_LARGE.to_owned());
            }
            let directory = output.join(host.as_str());
            let file = save_copy(&directory, &source, content);
            let file = file.map_err(|error| format!("cannot write to {}: {error}", directory.display()))?;
            Ok((file, content.len(), permissions))
        });
        let (line, object) = match saved {
            Ok((file, bytes, permissions)) => {
                let mut object = json!({ "host": host, "file": file.to_string_lossy(), "bytes": bytes });
                let mut line = format!("{} ({bytes} bytes)", file.display());
                if let [owner, group, mode] = permissions.split(':').collect::<Vec<_>>()[..] {
                    let mode = format!("{mode:0>4}");
                    line += &visible(&format!(", {owner}:{group} {mode} on the host"));
                    (object["owner"], object["group"], object["mode"]) = (json!(owner), json!(group), json!(mode));
                }
                (line, object)
            }
            Err(reason) => describe_failure(session, result, &format!("cannot fetch {path}: {reason}"), &mut verdict),
        };
        lines.push(match session.terminal.format {
            Format::Json => object.to_string(),
            Format::Human => format!("{host}  {line}"),
        });
    }
    let mut out = io::stdout().lock();
    lines.iter().try_for_each(|line| writeln!(out, "{line}"))?;
    Ok(verdict.exit(false))
}

/// Runs a shell script with one argument on the selected hosts.
pub(super) fn run_script(
    session: &Session<'_>,
    selected: &Selection,
    connection: &ConnectionArguments,
    script: &str,
    argument: &str,
) -> Result<Vec<CommandResult>, CliError> {
    let command = CommandLine::new(["sh", "-c", script, "sh", argument]);
    let command = command.map_err(|error| CliError::usage(error.to_string()))?;
    let (mut tasks, mut hosts) = (Vec::new(), Vec::new());
    for compiled in selection::select_compiled_hosts(session, selected.limit.as_deref())? {
        let (host, _) = selection::find_host(session, compiled.name().as_str())?;
        hosts.push(host);
        tasks.push(host_task(host, connection));
    }
    let options = fleet_options(session.terminal.environment, connection);
    let access = prepare_access(session.terminal.environment, connection, &hosts)?;
    Ok(run_command_with_output_limit(
        tasks,
        &command,
        &options,
        access,
        TIME_LIMIT,
        2 * MAX_FILE_BYTES,
    )?)
}

/// Adds the failure of a host to `verdict`, and returns the failure as text and as JSON.
pub(super) fn describe_failure(
    session: &Session<'_>,
    result: &CommandResult,
    error: &str,
    verdict: &mut Verdict,
) -> (String, serde_json::Value) {
    let (grade, label, hint) = match &result.result {
        Ok(_) => (Grade::Failed, "FAILED", None),
        Err(error) => (Grade::Unreachable, "UNREACHABLE", error.hint()),
    };
    verdict.add(grade);
    let (host, paint) = (&result.host, session.terminal.stdout_style());
    let advice = hint.as_ref().map(|hint| format!("\n{host}  hint: {}", visible(hint)));
    (
        format!("{} {}{}", paint.red(label), visible(error), advice.unwrap_or_default()),
        json!({ "host": host, "error": error, "hint": hint }),
    )
}

/// Extracts the file's content from the output of the remote command. Fails if the content is missing or incomplete.
pub(super) fn extract_content(result: &CommandResult) -> Result<&[u8], String> {
    let captured = result.result.as_ref().map_err(ToString::to_string)?;
    if result.timed_out {
        return Err("timed out after 10m".to_owned());
    }
    if !captured.status.success() {
        let stderr = String::from_utf8_lossy(&captured.stderr);
        let reason = stderr.lines().last();
        return Err(reason.map_or_else(|| captured.status.to_string(), str::to_owned));
    }
    let mut windows = captured.stdout.windows(CONTENT_MARKER.len());
    let start = windows.position(|window| window == CONTENT_MARKER.as_bytes());
    let content = &captured.stdout[start.ok_or("the host sent no content")? + CONTENT_MARKER.len()..];
    match captured.truncated {
        true => Err(TOO_LARGE.to_owned()),
        false => Ok(content),
    }
}

/// The content of [`SOURCES_FILE`].
#[derive(Default, Serialize, Deserialize)]
struct Record {
    format: u32,
    /// The name of each copy, with its path on the host.
    sources: BTreeMap<String, String>,
}

/// Returns the name of a file. If the copy of another file has that name, returns a name for its whole path.
fn choose_name(sources: &BTreeMap<String, String>, source: &str) -> String {
    let is_taken = |name: &str| name == SOURCES_FILE || sources.get(name).is_some_and(|other| other != source);
    let known = sources.iter().find(|(_, other)| *other == source);
    let own = source.rsplit('/').next().filter(|name| !is_taken(name));
    let short = known.map(|(name, _)| name.as_str()).or(own);
    let make_long = || {
        let long = source
            .trim_start_matches('/')
            .replace(" /", "_")
            .replace(['/', ' '], "_");
        let start = long.char_indices().rev().take(60).last().map_or(0, |(start, _)| start);
        make_unique_name(&long[start..], is_taken)
    };
    short.map_or_else(make_long, str::to_owned)
}

fn save_copy(directory: &Path, source: &str, content: &[u8]) -> io::Result<PathBuf> {
    DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
    // Some network file systems cannot lock a directory.
    let _lock = fs::File::open(directory).and_then(FileLock::wait).ok();
    let record = fs::read(directory.join(SOURCES_FILE)).unwrap_or_default();
    let Record { mut sources, .. } = serde_json::from_slice(&record).unwrap_or_default();
    let exists = |name: &str| directory.join(name).symlink_metadata().is_ok();
    sources.retain(|name, _| !name.contains('/') && exists(name));
    let name = choose_name(&sources, source);
    let file = directory.join(&name);
    // Scripts expect the copy under this name, but a file without a record may be a copy of another path.
    if !sources.contains_key(&name) && fs::read(&file).is_ok_and(|old| old != content) {
        fs::rename(
            &file,
            directory.join(make_unique_name(&format!("{name}.earlier"), exists)),
        )?;
    }
    sources.insert(name, source.to_owned());

    // The content may include secrets.
    atomic_file::replace(&file, PRIVATE, content)?;
    let record = serde_json::to_vec_pretty(&Record { format: 1, sources })?;
    atomic_file::replace(&directory.join(SOURCES_FILE), PRIVATE, &record)?;
    Ok(file)
}
