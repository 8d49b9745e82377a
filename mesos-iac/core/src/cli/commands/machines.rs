//! The commands `launch` and `terminate`.

use crate::cli::args::{ConnectionArguments, Format, GlobalArguments};
use crate::cli::connection::{fleet_options, host_task, prepare_access_unchecked, resolve_routes};
use crate::cli::environment::Environment;
use crate::cli::error::CliError;
use crate::cli::exit_code::{Grade, Verdict};
use crate::cli::in_lab;
use crate::cli::selection::selected_names;
use crate::cli::session::OutputSettings;
use crate::collect::CollectTree as _;
use crate::lab::Lab;
use crate::machines::{
    Action, Change, HostKeyReplacement, MachineSpec, ProgramInvocation, Provider, Store, hosts_to_launch, providers,
    with_launched_machines,
};
use crate::model::{Cluster, Host, HostSelection, HostView, SelectionError};
use crate::words::shell::quote;
use crate::words::{HostName, HumanDuration, fold_names, visible};
use clap::Args;
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;
use std::io::Write as _;
use std::path::Path;
use std::process::ExitCode;
use std::time::{Duration, Instant};

/// Initial pause between login attempts. The pause grows, because sshd blocks clients that fail too often.
const FIRST_LOGIN_PAUSE: Duration = Duration::from_millis(200);
const MAX_LOGIN_PAUSE: Duration = Duration::from_secs(10);

#[derive(Debug, Args)]
pub(in crate::cli) struct LaunchArguments {
    #[command(flatten)]
    approval: ApprovalArguments,
    /// Write the files for the providers without starting their tools
    #[arg(long, conflicts_with_all = ["yes", "plan"])]
    write_only: bool,
    /// Time to wait for the first login
    #[arg(long, value_name = "TIME", default_value = "15m")]
    wait: HumanDuration,
    #[command(flatten)]
    connection: ConnectionArguments,
}

#[derive(Debug, Args)]
pub(in crate::cli) struct TerminateArguments {
    /// Host patterns; defaults to all launched machines
    #[arg(value_name = "HOST,…", conflicts_with = "limit")]
    hosts: Option<String>,
    /// Select machines by name or pattern
    #[arg(long, value_name = "PATTERN,…")]
    limit: Option<String>,
    #[command(flatten)]
    approval: ApprovalArguments,
}

#[derive(Debug, Args)]
struct ApprovalArguments {
    /// Show the changes without making them
    #[arg(long, conflicts_with = "yes")]
    plan: bool,
    /// Make the changes without confirmation
    #[arg(long)]
    yes: bool,
}

/// Runs `launch`: creates the machines of the hosts through their providers, and waits until logins succeed.
pub(in crate::cli) fn launch(
    terminal: &OutputSettings<'_>,
    cluster: &Cluster,
    global: &GlobalArguments,
    mut arguments: LaunchArguments,
) -> Result<ExitCode, CliError> {
    let selected = hosts_to_launch(cluster)?;
    let is_lab = selected.iter().any(|(_, provider)| provider.is_lab());
    let lab = is_lab
        .then(|| open_lab(cluster, &mut arguments.connection))
        .transpose()?;
    let desired = desired_machines(terminal, selected, &arguments.connection)?;
    let mut store = Store::open(&current_invocation(global)?, cluster)?;
    let changes = Change::plan_launch(cluster, &store, desired)?;
    if arguments.write_only {
        for change in &changes {
            change.write_files()?;
            for name in change.files.keys() {
                let path = change.request.directory.join(name).display().to_string();
                print_event(
                    terminal,
                    &format!("wrote {path}"),
                    json!({ "event": "wrote", "path": path }),
                )?;
            }
        }
        return Ok(ExitCode::SUCCESS);
    }
    if !review_changes(terminal, &changes, &arguments.approval)? {
        return Ok(ExitCode::SUCCESS);
    }
    apply_changes(terminal, &changes, &mut store)?;
    let mut cluster = with_launched_machines(cluster.clone(), &global.machines)?;
    let Some(lab) = lab else {
        return wait_for_logins(terminal, &cluster, &mut store, &arguments);
    };
    for container in lab.hosts()? {
        if let Some(index) = cluster.host_index(container.name.as_str()) {
            cluster.hosts_mut()[index].redirect_connections(container.address);
        }
    }
    lab.within(|| wait_for_logins(terminal, &cluster, &mut store, &arguments))?
}

/// Runs `terminate`: destroys launched machines and their disks.
pub(in crate::cli) fn terminate(
    terminal: &OutputSettings<'_>,
    cluster: &Cluster,
    global: &GlobalArguments,
    arguments: &TerminateArguments,
) -> Result<ExitCode, CliError> {
    providers(cluster)?;
    let (caller, parent) = (current_invocation(global)?, &global.machines);
    let store = Store::exists(parent, cluster)
        .then(|| Store::open(&caller, cluster))
        .transpose()?;
    let Some(mut store) = store.filter(|store| !store.records.is_empty()) else {
        let text = format!("no launched machines in {}", parent.join(cluster.name()).display());
        print_event(terminal, &text, json!({ "event": "unchanged" }))?;
        return Ok(ExitCode::SUCCESS);
    };
    let hosts = select_machines(
        cluster,
        &store,
        arguments.hosts.as_deref().or(arguments.limit.as_deref()),
    )?;
    let changes = Change::plan_terminate(cluster, &store, &hosts)?;
    if review_changes(terminal, &changes, &arguments.approval)? {
        apply_changes(terminal, &changes, &mut store)?;
        store.remove_if_unused()?;
    }
    Ok(ExitCode::SUCCESS)
}

fn current_invocation(global: &GlobalArguments) -> Result<ProgramInvocation<'_>, CliError> {
    let failed = |error| CliError::failed(format!("cannot find this program or its working directory: {error}"));
    let (directory, program) = (
        std::env::current_dir().map_err(failed)?,
        std::env::current_exe().map_err(failed)?,
    );
    let quoted = |path: &Path| quote(&path.to_string_lossy());
    let mut words = vec![format!("cd {} && {}", quoted(&directory), quoted(&program))];
    words.extend(global.inputs.iter().map(|file| format!("--inputs={}", quoted(file))));
    Ok(ProgramInvocation {
        parent: &global.machines,
        command: words.join(" "),
    })
}

/// Opens the cluster's lab. Also changes `connection` to use the lab's SSH key and to ignore SSH configuration files.
fn open_lab(cluster: &Cluster, connection: &mut ConnectionArguments) -> Result<Lab, CliError> {
    if connection.user.is_some() {
        let error = CliError::usage("`--user` cannot be used to launch machines in the lab");
        return Err(error.with_hint("set the user in the definition or with `--inputs`"));
    }
    let lab = Lab::of_cluster(&in_lab::labs_directory(), cluster.name())?;
    connection.ssh_config = Some("none".into());
    connection.identity.insert(0, lab.key_file());
    Ok(lab)
}

fn desired_machines(
    terminal: &OutputSettings<'_>,
    selected: Vec<(HostView<'_>, &dyn Provider)>,
    connection: &ConnectionArguments,
) -> Result<Vec<MachineSpec>, CliError> {
    let hosts: Vec<&Host> = selected.iter().map(|(host, _)| host.host()).collect();
    let routes = resolve_routes(terminal.environment, connection, &hosts)?;
    let machines = selected.into_iter().zip(&routes);
    machines
        .map(|((host, provider), route)| Ok(MachineSpec::from_host(host, provider, route)?))
        .collect()
}

/// Returns the launched machines that `text` selects. Only host patterns can select a machine that is no longer in the
/// definition, because its roles are unknown.
fn select_machines(cluster: &Cluster, store: &Store, text: Option<&str>) -> Result<BTreeSet<HostName>, CliError> {
    let selection = HostSelection::parse(text.unwrap_or("*")).map_err(CliError::usage)?;
    let launched: Vec<&HostName> = store.records.keys().collect();
    let no_match = |text: String| {
        let error = CliError::usage(format!("`{text}` matches no launched machine"));
        error.with_hint(format!("launched machines: {}", fold_names(store.records.keys())))
    };
    if selection.uses_only_names() {
        return match selection.select_names(&launched) {
            Ok(selected) => Ok(selected.into_iter().map(|index| launched[index].clone()).collect_tree()),
            Err(SelectionError::UnknownHost(pattern)) => Err(no_match(pattern.to_string())),
            Err(SelectionError::Other { .. }) => Err(no_match(selection.to_string())),
        };
    }
    let mut selected = selected_names(cluster, text)?;
    selected.retain(|name| store.records.contains_key(name));
    match selected.is_empty() {
        true => Err(no_match(selection.to_string())),
        false => Ok(selected),
    }
}

/// Shows the changes and asks for confirmation. Returns whether to apply them.
fn review_changes(
    terminal: &OutputSettings<'_>,
    changes: &[Change<'_>],
    approval: &ApprovalArguments,
) -> Result<bool, CliError> {
    let mut has_changes = false;
    for change in changes {
        change.write_files()?;
        let (provider, preview) = (change.provider.name(), change.provider.preview(&change.request)?);
        has_changes |= !change.actions.is_empty() || !preview.is_empty();
        for line in preview {
            let event = json!({ "event": "preview", "provider": provider, "change": line });
            print_event(terminal, &format!("{provider}: {line}"), event)?;
        }
        for (action, host, summary) in &change.actions {
            let (sign, verb) = match action {
                Action::Create => ('+', "create"),
                Action::Update => ('~', "update"),
                Action::Destroy => ('-', "destroy"),
                Action::Forget => ('-', "forget"),
            };
            let event = json!({ "event": "planned", "provider": provider, "host": host, "action": verb });
            print_event(
                terminal,
                &format!("{sign} {verb} {host} ({provider}): {summary}"),
                event,
            )?;
        }
    }
    if !has_changes {
        print_event(
            terminal,
            "no machines to create, update or destroy",
            json!({ "event": "unchanged" }),
        )?;
    } else if !approval.plan && !approval.yes {
        ask_for_confirmation()?;
    }
    Ok(!approval.plan)
}

fn ask_for_confirmation() -> Result<(), CliError> {
    let mut answer = String::new();
    if Environment::can_prompt_user() {
        Environment::print_to_stderr("Make these changes? [y/N] ");
        let read = std::io::stdin().read_line(&mut answer);
        read.map_err(|error| CliError::failed(format!("cannot read the answer: {error}")))?;
    }
    if matches!(answer.trim(), "y" | "Y" | "yes") {
        return Ok(());
    }
    Err(
        CliError::usage("the changes were not confirmed; no machine was changed")
            .with_hint("confirm them with `--yes`"),
    )
}

fn apply_changes(terminal: &OutputSettings<'_>, changes: &[Change<'_>], store: &mut Store) -> Result<(), CliError> {
    for change in changes {
        let (provider, directory) = (change.provider.name(), change.request.directory.display().to_string());
        let event = json!({ "event": "applying", "provider": provider, "directory": directory });
        print_event(terminal, &format!("{provider}: working in {directory}"), event)?;
        change.apply(store)?;
        let manual_step = change
            .provider
            .manual_step()
            .filter(|_| !change.request.added.is_empty());
        let event = json!({ "event": "applied", "provider": provider, "manual_step": manual_step });
        print_event(
            terminal,
            &format!("{provider}: {}", manual_step.unwrap_or("done")),
            event,
        )?;
    }
    Ok(())
}

fn wait_for_logins(
    terminal: &OutputSettings<'_>,
    cluster: &Cluster,
    store: &mut Store,
    arguments: &LaunchArguments,
) -> Result<ExitCode, CliError> {
    let connection = &arguments.connection;
    let hosts: Vec<&Host> = cluster
        .hosts()
        .iter()
        .filter(|host| store.records.contains_key(host.name()))
        .collect();
    let mut contact = HostKeyReplacement {
        tasks: hosts.iter().map(|host| host_task(host, connection)).collect(),
        options: fleet_options(terminal.environment, connection),
        access: prepare_access_unchecked(terminal.environment, connection, &hosts)?,
        installed: BTreeSet::new(),
    };
    let (started, mut pause) = (Instant::now(), FIRST_LOGIN_PAUSE);
    let (mut verdict, mut shown) = (Verdict::new(), BTreeSet::new());
    loop {
        let outcomes = contact.try_replace_host_keys(store)?;
        let remaining = arguments.wait.0.saturating_sub(started.elapsed());
        for host in &hosts {
            let (name, address) = (host.name(), host.reached_at());
            match outcomes.get(name) {
                Some(Ok(key)) => {
                    let event = json!({ "event": "ready", "host": name, "connect": address, "key": key.to_string() });
                    print_event(terminal, &format!("{name}  ready at {address}, host key {key}"), event)?;
                }
                Some(Err(obstacle)) if obstacle.is_final || remaining.is_zero() => {
                    verdict.add(Grade::Unreachable);
                    let (error, hint) = (&obstacle.message, &obstacle.hint);
                    let event = json!({ "event": "unreachable", "host": name, "error": error, "hint": hint });
                    print_event(terminal, &format!("{name}  UNREACHABLE {error}; hint: {hint}"), event)?;
                }
                Some(Err(obstacle)) if shown.insert((name, obstacle.message.clone())) => {
                    let event = json!({ "event": "waiting", "host": name, "error": obstacle.message });
                    print_event(terminal, &format!("{name}  waiting: {}", obstacle.message), event)?;
                }
                _ => {}
            }
        }
        if contact.tasks.is_empty() || remaining.is_zero() {
            return Ok(verdict.exit(false));
        }
        std::thread::sleep(pause.min(remaining));
        pause = MAX_LOGIN_PAUSE.min(pause * 2);
    }
}

/// Prints `text` or `event`, depending on the output format. Ignores a broken pipe, which would otherwise stop the
/// command halfway with exit code 0.
fn print_event(terminal: &OutputSettings<'_>, text: &str, event: Json) -> Result<(), CliError> {
    let written = match terminal.format {
        Format::Human => writeln!(std::io::stdout(), "{}", visible(text)),
        Format::Json => writeln!(std::io::stdout(), "{event}"),
    };
    match written.map_err(CliError::from) {
        Err(error) if error.is_broken_pipe() => Ok(()),
        result => result,
    }
}
