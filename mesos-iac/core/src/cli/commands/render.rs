use crate::cli::args::{Format, HostArgument, Selection};
use crate::cli::error::CliError;
use crate::cli::only::OnlyArgument;
use crate::cli::selection::select_compiled_hosts;
use crate::cli::session::Session;
use crate::kinds::File;
use crate::model::{Catalog, Content, DeployedWorkload};
use crate::words::{HostName, escape_each_line};
use serde_json::{Value, json};
use std::any::Any;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// Arguments of `render`.
#[derive(Debug, clap::Args)]
pub(in crate::cli) struct RenderArguments {
    /// Write the files to this directory instead of standard output
    #[arg(short, long, value_name = "DIR")]
    pub(in crate::cli) output: Option<PathBuf>,
    #[command(flatten)]
    pub(in crate::cli) hosts: HostArgument,
    #[command(flatten)]
    pub(in crate::cli) selection: Selection,
    #[command(flatten)]
    pub(in crate::cli) only: OnlyArgument,
}

/// Rendered file of a host. Secrets are replaced by their names.
struct RenderedFile<'s> {
    host: &'s HostName,
    file: &'s File,
    text: String,
    /// Condition under which the host writes the file. Set only if the condition depends on a value that is read from
    /// the host during the run.
    condition: Option<String>,
    /// Index of the declaration that this text comes from. The same file can have several declarations, with mutually
    /// exclusive conditions.
    branch: usize,
}

impl<'s> RenderedFile<'s> {
    fn all_in_catalog(catalog: &'s Catalog) -> impl Iterator<Item = Self> {
        let variants = catalog
            .resources()
            .flat_map(|entry| catalog.variants(entry).into_iter().enumerate());
        variants.filter_map(|(branch, (condition, resource))| {
            let part = resource
                .behavior()
                .compilation()
                .and_then(|rules| rules.rendered_file());
            let file: &File = (part.unwrap_or(resource) as &dyn Any).downcast_ref()?;
            Some(Self {
                host: &catalog.host,
                file,
                text: file.content()?.to_string(),
                condition,
                branch,
            })
        })
    }

    fn to_json(&self) -> Value {
        let mut json = json!({ "host": self.host, "path": self.file.path(), "content": self.text, "attributes": self.file.attributes() });
        if let Some(condition) = &self.condition {
            json["condition"] = json!(condition);
        }
        json
    }
}

/// JSON that is sent to a scheduler for one workload. Each secret is replaced by the name of its source.
struct RenderedWorkload<'s> {
    scheduler: &'s str,
    workload: &'s DeployedWorkload,
}

impl RenderedWorkload<'_> {
    fn to_pretty_json(&self) -> Result<String, CliError> {
        Ok(serde_json::to_string_pretty(&self.workload.json)? + "\n")
    }

    /// Returns the relative path of the output file, starting with `workloads/`. Omits `..` components, so that the
    /// path cannot leave the output directory.
    fn output_path(&self) -> PathBuf {
        let name = self.workload.name.trim_start_matches('/');
        let parts = name.split('/').filter(|part| !matches!(*part, "" | "." | ".."));
        let mut path = Path::new("workloads").join(self.scheduler);
        path.extend(parts);
        path.as_mut_os_string().push(".json");
        path
    }
}

/// Runs `render`: prints the files of all hosts and the JSON of all workloads, or writes them to a directory. Contacts
/// no host and reads no secret.
pub(in crate::cli) fn render(
    session: &Session<'_>,
    output: Option<&Path>,
    selection: &Selection,
) -> Result<ExitCode, CliError> {
    let mut files = Vec::new();
    for host in select_compiled_hosts(session, selection.limit.as_deref())? {
        files.extend(RenderedFile::all_in_catalog(&host.catalog));
    }
    let mut workloads = Vec::new();
    // Render no workloads if `--limit` is given. That option selects hosts, and a workload does not belong to a host.
    for deployment in session
        .compiled
        .deployments
        .iter()
        .filter(|_| selection.limit.is_none())
    {
        workloads.extend(deployment.workloads.iter().map(|workload| RenderedWorkload {
            scheduler: &deployment.scheduler,
            workload,
        }));
    }
    match (output, session.terminal.format) {
        (Some(directory), _) => write_to_directory(directory, &files, &workloads)?,
        (None, Format::Json) => {
            let mut all: Vec<_> = files.iter().map(RenderedFile::to_json).collect();
            all.extend(workloads.iter().map(
                |sent| json!({ "scheduler": sent.scheduler, "workload": sent.workload.name, "json": sent.workload.json }),
            ));
            let mut out = std::io::stdout().lock();
            serde_json::to_writer_pretty(&mut out, &all)?;
            writeln!(out)?;
        }
        (None, Format::Human) => print_rendered(session, &files, &workloads)?,
    }
    Ok(ExitCode::SUCCESS)
}

fn print_rendered(
    session: &Session<'_>,
    files: &[RenderedFile<'_>],
    workloads: &[RenderedWorkload<'_>],
) -> Result<(), CliError> {
    let mut out = std::io::stdout().lock();
    for rendered in files {
        let mode = rendered
            .file
            .attributes()
            .mode
            .map(|mode| format!(" {mode}"))
            .unwrap_or_default();
        let condition = rendered
            .condition
            .as_ref()
            .map(|condition| format!(" if {condition}"))
            .unwrap_or_default();
        let heading = format!("==> {}:{}{mode}{condition}", rendered.host, rendered.file.path());
        writeln!(out, "{}", session.terminal.stdout_style().bold(&heading))?;
        out.write_all(escape_each_line(&rendered.text).as_bytes())?;
        if !rendered.text.ends_with('\n') && !rendered.text.is_empty() {
            writeln!(out, "\n(no newline at the end)")?;
        }
    }
    for sent in workloads {
        let heading = format!("==> {}:{}", sent.scheduler, sent.workload.name);
        writeln!(out, "{}", session.terminal.stdout_style().bold(&heading))?;
        out.write_all(escape_each_line(&sent.to_pretty_json()?).as_bytes())?;
    }
    Ok(())
}

fn write_to_directory(
    directory: &Path,
    files: &[RenderedFile<'_>],
    workloads: &[RenderedWorkload<'_>],
) -> Result<(), CliError> {
    for rendered in files {
        // The joined path cannot point outside the output directory, because the host name and the file's path have
        // already been validated.
        let relative = rendered.file.path().as_str().trim_start_matches('/');
        let mut path = directory.join(rendered.host.as_str()).join(relative);
        if rendered.branch > 0 {
            path.as_mut_os_string().push(format!(".branch-{}", rendered.branch + 1));
        }
        // Prefer the exact bytes, because `rendered.text` is meant for display and does not preserve binary data. The
        // bytes are unavailable if the content refers to a secret or an observed value.
        let bytes = rendered.file.content().and_then(Content::plain_bytes);
        let bytes = bytes.unwrap_or_else(|| rendered.text.clone().into_bytes());
        write_below(directory, &path, &bytes)?;
    }
    for sent in workloads {
        let path = directory.join(sent.output_path());
        write_below(directory, &path, sent.to_pretty_json()?.as_bytes())?;
    }
    let mut out = std::io::stdout().lock();
    let count = files.len() + workloads.len();
    writeln!(out, "render: {count} files written to {}", directory.display())?;
    Ok(())
}

/// Writes a file below `directory`. A link in there, such as one of a sandbox, could lead to any file of this machine.
fn write_below(directory: &Path, path: &Path, bytes: &[u8]) -> Result<(), CliError> {
    let mut below = path.ancestors().take_while(|above| *above != directory);
    if let Some(link) = below.find(|above| above.is_symlink()) {
        let message = format!("cannot write {}: {} is a symbolic link", path.display(), link.display());
        return Err(CliError::failed(message).with_hint("choose a new directory, or remove the link"));
    }
    if let Some(parent) = path.parent() {
        std::fs::create_dir_all(parent).map_err(|error| io_error("create the directory", parent, &error))?;
    }
    std::fs::write(path, bytes).map_err(|error| io_error("write", path, &error))
}

fn io_error(action: &str, path: &Path, error: &std::io::Error) -> CliError {
    CliError::failed(format!("cannot {action} {}: {error}", path.display()))
}
