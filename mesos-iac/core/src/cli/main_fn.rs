use super::args::{Cli, Command, Format, GlobalArguments, InspectArguments, Selection, TargetArguments};
use super::commands::{self, ListSubject};
use super::completions::{self, CompletionsArguments};
use super::confirm_time;
use super::environment::Environment;
use super::error::CliError;
use super::exit_code;
use super::help;
use super::in_lab;
use super::inputs_file;
use super::limited_compile;
use super::linked_agent;
use super::only::remove_unselected;
use super::other_tools;
use super::registered::{self, CommandCx, ProgramCommand};
use super::run_origin;
use super::selection;
use super::session::{OutputSettings, Session};
use crate::lint::{self, Findings};
use crate::machines::with_launched_machines;
use crate::model::registry::current_name;
use crate::model::{Cluster, Error, Problems, Result};
use crate::report::View;
use crate::words::escape_each_line;
use clap::error::ErrorKind;
use clap::{ArgMatches, Args as _, CommandFactory as _, FromArgMatches as _};
use std::io::Write as _;
use std::process::ExitCode;

/// Runs the command-line program of a cluster. Call it from `fn main`.
///
/// ```no_run
/// use mesos_iac::prelude::*;
///
/// fn cluster() -> Result<Cluster> {
///     Cluster::new("lab").hosts(host("zk1").addr("10.0.0.1")).build()
/// }
///
/// fn main() -> std::process::ExitCode {
///     mesos_iac::main(cluster)
/// }
/// ```
///
/// Parses the command line, calls `cluster` to build the cluster, applies `--set` and `--inputs`, and executes the
/// command. `--help` lists the commands, and [`exit_code`] lists the exit codes.
pub fn main(cluster: impl FnOnce() -> Result<Cluster>) -> ExitCode {
    let environment = Environment::read();
    if let Some(status) = linked_agent::run_as_compiler().or_else(crate::agent_main::run_as_agent) {
        return status;
    }
    parse_and_run(Cli::command(), cluster, &environment)
}

/// Runs a command-line program without a cluster definition. The program offers only the commands registered with
/// [`program_command!`](crate::program_command).
pub fn main_without_cluster() -> ExitCode {
    // Without a definition, this program can be the agent of `import hosts`. A registered command keeps its name.
    super::agents::allow_own_upload();
    let first = Environment::arguments().into_iter().nth(1).unwrap_or_default();
    let registered = || registered::add_commands(clap::Command::new("mesos-iac"));
    if registered().is_ok_and(|program| program.find_subcommand(first).is_none())
        && let Some(status) = crate::agent_main::run_as_agent()
    {
        return status;
    }

    let program = GlobalArguments::augment_args(clap::Command::new("mesos-iac"))
        .about("Run commands that need no cluster definition")
        .version(env!("CARGO_PKG_VERSION"))
        .mut_arg("set", |option| option.hide(true))
        .mut_arg("inputs", |option| option.hide(true))
        .mut_arg("lab", |option| option.hide(true))
        .subcommand_required(true)
        .arg_required_else_help(true)
        .disable_help_subcommand(true);
    let cluster = || {
        Err(Error::message(
            "missing definition: run this command with a cluster program",
        ))
    };
    parse_and_run(program, cluster, &Environment::read())
}

fn parse_and_run(
    program: clap::Command,
    cluster: impl FnOnce() -> Result<Cluster>,
    environment: &Environment,
) -> ExitCode {
    crate::os::allow_usual_connections();
    let mut program = match registered::add_commands(program.subcommand(CompletionsArguments::command())) {
        Ok(program) => program,
        Err(error) => return report_result(Err(error), environment),
    };
    program
        .try_get_matches_from_mut(Environment::arguments())
        .or_else(|error| match error.kind() {
            // Grouping renders the help, which other runs should not pay for.
            ErrorKind::DisplayHelp | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => {
                help::group_commands(program.clone()).try_get_matches()
            }
            _ => Err(error),
        })
        .and_then(|matches| run_selected_command(&mut program, &matches, cluster, environment))
        .unwrap_or_else(
            |error| match confirm_time::explain_usage_error(&program, &Environment::arguments()) {
                Some(error) => report_result(Err(error), environment),
                None => print_clap_message(&other_tools::add_hint(error), environment),
            },
        )
}

/// Runs the selected command, which is either built in or registered by another crate.
fn run_selected_command(
    program: &mut clap::Command,
    matches: &ArgMatches,
    cluster: impl FnOnce() -> Result<Cluster>,
    environment: &Environment,
) -> std::result::Result<ExitCode, clap::Error> {
    let global = GlobalArguments::from_arg_matches(matches)?;
    environment.start_log(global.verbose);
    let result = match ProgramCommand::find_selected(matches) {
        Some(_) if global.lab => {
            Err(CliError::usage("this command does not support `--lab`").with_hint("omit `--lab`"))
        }
        Some((command, arguments)) => command.execute(CommandCx {
            arguments,
            wants_json: global.format == Format::Json,
            define: Box::new(|| {
                let cluster = build_cluster(cluster, &inputs_file::read_inputs(&global.set, &global.inputs)?)?;
                Ok(with_launched_machines(cluster, &global.machines)?)
            }),
        }),
        None => match matches.subcommand_matches(completions::NAME) {
            Some(arguments) => {
                let arguments = CompletionsArguments::from_arg_matches(arguments)?;
                completions::run(&arguments, program, || cluster().ok())
            }
            None => run_built_in_command(Cli::from_arg_matches(matches)?, cluster, environment),
        },
    };
    Ok(report_result(result, environment))
}

/// Prints help or a usage error.
fn print_clap_message(message: &clap::Error, environment: &Environment) -> ExitCode {
    if !message.use_stderr() {
        let printed = message.print().map_err(CliError::from);
        return report_result(printed.map(|()| ExitCode::SUCCESS), environment);
    }
    // clap's message quotes the user's arguments. If they contain control characters, print an escaped message without
    // colors. Escaping the colored message would also escape clap's color codes.
    let arguments = message.context().map(|(_, value)| value.to_string());
    if arguments.into_iter().any(|value| escape_each_line(&value) != value) {
        Environment::print_to_stderr(&escape_each_line(&message.render().to_string()));
    } else {
        // If standard error is closed, the exit code still reports the error.
        let _closed = message.print();
    }
    // Do not use clap's exit code 2, because this program uses 2 for "changed".
    ExitCode::from(exit_code::USAGE)
}

/// Converts the result of a command to its exit code. Flushes the output on success, and prints any error.
fn report_result(result: std::result::Result<ExitCode, CliError>, environment: &Environment) -> ExitCode {
    // Flush standard output, because writing the buffered text can still fail. But skip the flush if the exit code is
    // not 0, so that a write error cannot replace that code.
    let flushed = result.and_then(|status| {
        if status == ExitCode::SUCCESS {
            std::io::stdout().flush()?;
        }
        Ok(status)
    });
    flushed.unwrap_or_else(|error| {
        if !error.is_broken_pipe() {
            Environment::print_to_stderr(&error.render(environment.stderr_style()));
        }
        error.exit_code()
    })
}

/// Builds the cluster and applies the inputs. On failure, returns all problems that were found.
fn build_cluster(
    cluster: impl FnOnce() -> Result<Cluster>,
    inputs: &inputs_file::InputSources,
) -> std::result::Result<Cluster, Problems> {
    let cluster = cluster().map_err(|error| error.into_problems(None))?;
    inputs.apply_to(cluster)
}

/// Compiles the cluster, and runs the lints if `needs_lints` is set. On failure, returns all compile errors.
fn compile_and_lint(
    cluster: Cluster,
    terminal: OutputSettings<'_>,
    needs_lints: bool,
) -> std::result::Result<Session<'_>, Problems> {
    let compiled = cluster.compile()?;
    let findings = match needs_lints {
        true => lint::check(&cluster, &compiled),
        false => Findings::default(),
    };
    Ok(Session {
        cluster,
        compiled,
        findings,
        terminal,
    })
}

pub(super) fn run_built_in_command(
    cli: Cli,
    cluster: impl FnOnce() -> Result<Cluster>,
    environment: &Environment,
) -> std::result::Result<ExitCode, CliError> {
    let terminal = OutputSettings {
        format: cli.global.format,
        verbose: cli.global.verbose > 0,
        environment,
    };
    let inputs = inputs_file::read_inputs(&cli.global.set, &cli.global.inputs)?;
    let needs_lints = cli.command.needs_lints();
    let machines = cli.global.machines.as_path();
    // Add the addresses and host keys of launched machines to the cluster. But skip this step for the lab, whose hosts
    // have their own addresses and keys. Also skip it for `launch` and `terminate`, which compare the unmodified
    // definition with the existing machines.
    let adds_launched = !cli.global.lab
        && !matches!(
            cli.command,
            Command::Lab(_) | Command::Launch(_) | Command::Terminate(_)
        );
    let define = || match build_cluster(cluster, &inputs)? {
        cluster if adds_launched => with_launched_machines(cluster, machines).map_err(Problems::from),
        cluster => Ok(cluster),
    };
    let compiled = |cluster: Cluster| -> std::result::Result<Session<'_>, CliError> {
        let session = compile_and_lint(cluster, terminal, needs_lints)?;
        session.check_lints()?;
        Ok(session)
    };
    let shown = |cluster: Cluster| compiled(cluster).map(selection::with_pools_as_hosts);
    let limited = |cluster: Cluster, selection: &Selection| {
        let selected = selection::selected_names(&cluster, selection.limit.as_deref())?;
        limited_compile::compile_session(cluster, &selected, terminal, needs_lints)
    };
    let for_run = |cluster: Cluster, target: &TargetArguments| {
        run_origin::prefetch_commit();
        let selected = selection::selected_names(&cluster, target.selection.limit.as_deref())?;
        limited_compile::compile_and_find_routes(cluster, &selected, terminal, needs_lints, target)
    };
    let inspect = |cluster, arguments: InspectArguments, view| {
        let session = limited(cluster, &arguments.target.selection)?;
        commands::run_read_only_command(&session, &arguments, view)
    };
    let mut command = cli.command.move_hosts_into_limit();
    let (define, lab_run): (Box<dyn FnOnce() -> _>, _) = match cli.global.lab {
        true => {
            let mut cluster = define()?;
            let run = in_lab::redirect_command_to_lab(&mut cluster, &mut command)?;
            (Box::new(|| Ok(cluster)), Some(run))
        }
        false => (Box::new(define), None),
    };
    let machines = lab_run.as_ref().map_or(machines, |run| run.machines.as_path());
    match command {
        Command::Check(command) => {
            // Do not call the closure `compiled`, which fails on lint errors. The `check` command prints those errors
            // itself.
            let session = match define().and_then(|cluster| compile_and_lint(cluster, terminal, needs_lints)) {
                Ok(session) => session.find_harm_to_clients(machines, |_| true)?.into_result(session),
                problems => problems,
            };
            match session {
                Err(problems) if terminal.format == Format::Json => commands::print_compile_errors(&problems),
                session => commands::check(&session?, command.deny_warnings),
            }
        }
        // Commands such as `lints` and `list attributes` must work even while a required attribute is unset. Compiling
        // the cluster would then fail, so they do not call the closure `compiled`.
        Command::Lints(command) => commands::show_lints(&terminal, command.name.as_deref()),
        Command::List(command) if command.what == ListSubject::Kinds => commands::list_kinds(&terminal, &command),
        Command::List(command) if command.what == ListSubject::Attributes => {
            commands::list_attributes(&terminal, &define()?, command.all, &command.selection)
        }
        Command::List(command) => commands::list(&shown(define()?)?, command.what, command.all, &command.selection),
        Command::Explain(command) => {
            let (host, subject) = command.into_host_and_subject()?;
            let cluster = define()?;
            let index = selection::resolve_host_index(&cluster, &host)?;
            let variables = cluster.hosts_and_pools()[index].variables.clone();
            let value = subject.as_deref().and_then(|subject| {
                match cluster.attributes().get(
                    variables
                        .as_ref()
                        .map_or_else(|| current_name(subject), |own| own.attribute_of(subject)),
                ) {
                    Some(spec) => Some(commands::explain_attribute(&terminal, &cluster, index, spec)),
                    None => commands::explain_variable(&terminal, &cluster, index, subject),
                }
            });
            value.unwrap_or_else(|| commands::explain(&shown(cluster)?, index, subject.as_deref()))
        }
        Command::Diff(command) => commands::diff(|| compiled(define()?), &cli.global, &command),
        Command::Render(command) => {
            let session = match (command.selection.limit.as_deref(), command.only.only.as_slice()) {
                (Some(limit), []) => limited_compile::compile_for_display(define()?, limit, terminal)?,
                (limit, only) => remove_unselected(shown(define()?)?, limit, only)?,
            };
            commands::render(&session, command.output.as_deref(), &command.selection)
        }
        Command::Graph(command) => {
            let session = remove_unselected(
                shown(define()?)?,
                command.selection.limit.as_deref(),
                &command.only.only,
            )?;
            commands::print_graphs(&session, command.language, &command.selection)
        }
        Command::Plan(command) => {
            let cluster = define()?;
            confirm_time::reject_time_as_host(&cluster, &Environment::arguments())?;
            commands::plan(&for_run(cluster, &command.inspect.target)?, &command)
        }
        Command::Show(command) => commands::show(&terminal, &command, || define().ok()?.compile().ok()),
        Command::BuildAgent(command) => commands::build_agent(&terminal, &command),
        Command::Secrets(command) => commands::run_secrets_command(&terminal, &command, define, shown),
        Command::Mirror(command) => commands::run_mirror_command(&terminal, &command),
        Command::Store(command) => commands::run_store_command(&terminal, machines, &define()?, &command),
        Command::Enroll(command) => commands::enroll(&terminal, machines, &define()?, &command),
        Command::Publish(command) => commands::publish(terminal, machines, &define()?, command),
        Command::Approve(command) => commands::approve(terminal, machines, define()?.name(), &command),
        Command::Promote(command) => commands::promote(terminal, machines, &define()?, command),
        Command::Halt(command) => commands::halt(terminal, machines, define()?.name(), &command),
        Command::Rollback(command) => commands::rollback(terminal, machines, &define()?, command),
        Command::Freeze(command) => commands::freeze(terminal, machines, define()?.name(), &command),
        Command::Unfreeze(command) => commands::unfreeze(terminal, machines, define()?.name(), &command),
        Command::Pause(command) => commands::pause(terminal, machines, &define()?, &command),
        Command::Resume(command) => commands::resume(terminal, machines, &define()?, &command),
        Command::Status(command) if command.from.is_some() => {
            commands::status_from_store(terminal, &define()?, machines, &command)
        }
        Command::Status(command) => commands::status(&for_run(define()?, &command.inspect.target)?, &command),
        Command::Unmanaged(command) if command.reads_store() => {
            commands::unmanaged(&compiled(define()?)?, machines, &command)
        }
        Command::Unmanaged(command) => {
            commands::unmanaged(&limited(define()?, &command.selection)?, machines, &command)
        }
        Command::Pending(arguments) => inspect(define()?, arguments, View::Pending),
        Command::Orphans(arguments) => inspect(define()?, arguments, View::Orphans),
        Command::Forget(command) => commands::forget(
            &limited(define()?, &command.target.selection)?,
            &command.target,
            command.resources,
        ),
        Command::Apply(command) => commands::apply(terminal, define()?, machines, &command),
        Command::Deploy(command) => commands::deploy(&compiled(define()?)?, &command),
        Command::History(command) => commands::show_history(terminal, define()?, machines, &command),
        Command::Facts(command) => commands::show_facts(terminal, define()?, &command),
        Command::Run(command) => commands::run(&limited(define()?, &command.selection)?, command),
        Command::Fetch(command) => commands::fetch(&limited(define()?, &command.selection)?, &command),
        Command::Originals(command) => commands::list_originals(&limited(define()?, &command.selection)?, &command),
        Command::Lab(command) => commands::run_lab_command(&terminal, &define()?, command),
        Command::Launch(arguments) => commands::launch(&terminal, &define()?, &cli.global, arguments),
        Command::Terminate(arguments) => commands::terminate(&terminal, &define()?, &cli.global, &arguments),
        Command::Trust(command) => commands::trust(&terminal, &define()?, &command),
    }
}
