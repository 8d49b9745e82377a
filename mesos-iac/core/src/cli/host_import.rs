//! The part of `import hosts` that talks to hosts: it surveys them, generates the definition, and plans that definition.

use super::args::{Format, Selection, TargetArguments};
use super::commands::read_only_run;
use super::environment::Environment;
use super::error::CliError;
use super::exit_code;
use super::history_source::print_problems;
use super::host_run::HostRun;
use super::registered::CommandError;
use super::session::{OutputSettings, Session};
use super::surveys::{SurveyArguments, Surveys, survey_hosts};
use crate::compile::Compiled;
use crate::fleet::{FleetEvent, HostResult};
use crate::host_import::{Difference, Project, SurveyedHost, write_project};
use crate::kinds::{Command, Service};
use crate::lint::Findings;
use crate::model::{Cluster, ClusterBuilder, Kind as _};
use crate::plan::Planned;
use crate::report::ImportReport;
use crate::secret_stores::encrypt_to_recipients;
use crate::survey::item::{Contents, Survey};
use crate::words::HostName;
use serde_json::Value;
use std::net::IpAddr;

/// The arguments of `import hosts` that concern the hosts.
#[derive(Debug, clap::Args)]
#[command(arg = clap::Arg::new("lab").long("lab").action(clap::ArgAction::SetTrue).hide(true))]
pub struct HostImport {
    /// Hosts to read; NAME defaults to the first label of the address
    #[arg(required = true, value_name = "[NAME=][USER@]ADDRESS[:PORT]")]
    targets: Vec<String>,
    /// Public key of age or SSH that can read the secrets; without one, secrets stay on the hosts
    #[arg(long, value_name = "KEY")]
    recipient: Vec<String>,
    #[command(flatten)]
    survey: SurveyArguments,
}

/// The result of [`HostImport::run`].
#[derive(Debug)]
#[non_exhaustive]
pub struct ImportedHosts {
    /// Each file with its path, its content, and whether it is executable.
    pub files: Vec<(String, Vec<u8>, bool)>,
    /// The report for people.
    pub text: String,
    /// The report for programs.
    pub json: Value,
    /// The exit code.
    pub exit_code: u8,
}

/// Parses a host of the command line. Also returns whether it should take its own name.
fn parse_target(text: &str, user: Option<&String>) -> Result<(SurveyedHost, bool), CliError> {
    let invalid = |expected: &str| CliError::usage(format!("invalid host {text:?}: expected {expected}"));
    let split =
        |text, separator| str::rsplit_once(text, separator).map_or((None, text), |(first, rest)| (Some(first), rest));
    let (name, rest) = split(text, '=');
    let (login, rest) = split(rest, '@');
    let (address, port) = match rest
        .rsplit_once(':')
        .filter(|_| rest.parse::<IpAddr>().is_err() && !rest.ends_with(']'))
    {
        Some((address, port)) => (
            address,
            Some(port.parse::<u16>().map_err(|_| invalid("a port after the colon"))?),
        ),
        None => (rest, None),
    };
    let address = address.trim_matches(['[', ']']);
    let is_numeric = address.parse::<IpAddr>().is_ok();
    let own = if is_numeric {
        format!("ip-{}", address.replace(['.', ':'], "-"))
    } else {
        address.split('.').next().unwrap_or_default().to_lowercase()
    };
    let host = SurveyedHost {
        name: HostName::new(name.unwrap_or(&own)).map_err(|_| invalid("`[NAME=][USER@]ADDRESS[:PORT]`"))?,
        address: (name.unwrap_or(&own) != address).then(|| address.to_owned()),
        login: user.cloned().or(login.map(str::to_owned)),
        port,
        os: None,
        survey: Survey::default(),
    };
    Ok((host, name.is_none() && is_numeric))
}

fn session_of(cluster: Cluster, compiled: Compiled, environment: &Environment) -> Session<'_> {
    Session {
        cluster,
        compiled,
        findings: Findings::default(),
        terminal: OutputSettings {
            format: Format::Human,
            verbose: false,
            environment,
        },
    }
}

impl HostImport {
    /// Imports the hosts as the cluster `name`. Changes neither a host nor a file.
    ///
    /// # Errors
    /// An argument is invalid, or a host cannot be surveyed.
    pub fn run(&self, name: &str) -> Result<ImportedHosts, CommandError> {
        self.try_run(name, &Environment::read())
            .map_err(CliError::into_command_error)
    }

    fn encrypt(&self, text: &str) -> Result<Vec<u8>, CliError> {
        encrypt_to_recipients(text.as_bytes(), &self.recipient)
            .map_err(|reason| CliError::usage(format!("cannot encrypt secrets: {reason}")))
    }

    fn try_run(&self, name: &str, environment: &Environment) -> Result<ImportedHosts, CliError> {
        if !self.recipient.is_empty() {
            self.encrypt("")?;
        }
        let (hosts, warnings) = self.survey(name, environment)?;
        let mut project = write_project(name, &hosts, &[])?;
        let mut differences = self.plan(&project, environment)?;
        // A kind cannot describe every past, such as two lines for one key. The first `apply` must not change that.
        if differences.iter().any(|difference| difference.resource.is_some()) {
            project = write_project(name, &hosts, &differences)?;
            differences = self.plan(&project, environment)?;
        }
        let report = ImportReport {
            project: &project,
            warnings: &warnings,
            differences: &differences,
        };
        let (text, json) = (report.to_text(), report.to_json());
        let has_gaps = hosts.iter().any(|host| !host.survey.gaps.is_empty());
        let exit_code = match project.left_over.is_empty() && differences.is_empty() && !has_gaps {
            true => exit_code::SUCCESS,
            false => exit_code::INCOMPLETE,
        };
        let files = project.files.into_iter();
        let mut files: Vec<_> = files.map(|file| (file.path, file.content, false)).collect();
        if let Some((path, text)) = project.secrets_file {
            files.push((path.to_owned(), self.encrypt(&text)?, false));
        }
        if !self.recipient.is_empty() {
            let list = self.recipient.join("\n") + "\n";
            files.push((".age-recipients".to_owned(), list.into_bytes(), false));
        }
        Ok(ImportedHosts {
            files,
            text,
            json,
            exit_code,
        })
    }

    fn plan(&self, project: &Project, environment: &Environment) -> Result<Vec<Difference>, CliError> {
        let session = session_of(project.cluster.clone(), project.compiled.clone(), environment);
        let target = TargetArguments {
            sandbox: None,
            selection: Selection { limit: None },
            connection: self.survey.connection.clone(),
            agent: self.survey.agent.clone(),
        };
        let run = HostRun {
            session: &session,
            target: &target,
            hosts: &session.compiled.hosts.iter().collect::<Vec<_>>(),
            request: &read_only_run(crate::report::View::Changes),
            secrets: &project.secrets,
        };
        Ok(list_differences(run.run_and_collect_events()?))
    }

    /// Returns the hosts with their surveys, and the doubts about those.
    fn survey(&self, name: &str, environment: &Environment) -> Result<(Vec<SurveyedHost>, Vec<String>), CliError> {
        let targets = self
            .targets
            .iter()
            .map(|text| parse_target(text, self.survey.connection.user.as_ref()));
        let (mut hosts, takes_names): (Vec<_>, Vec<_>) = targets.collect::<Result<_, _>>()?;
        let cluster = hosts
            .iter()
            .map(SurveyedHost::declare)
            .fold(Cluster::new(name), ClusterBuilder::hosts)
            .build();
        let cluster = cluster.map_err(|error| error.into_problems(None))?;
        let compiled = cluster.compile()?;
        let session = session_of(cluster, compiled, environment);
        let catalogs: Vec<_> = session.compiled.hosts.iter().map(|host| &host.catalog).collect();
        let contents = if self.recipient.is_empty() {
            Contents::WithoutSecrets
        } else {
            Contents::WithSecrets
        };
        let Surveys {
            mut answers,
            facts,
            problems,
        } = survey_hosts(&session, &catalogs, &self.survey, (contents, false))?;
        if !problems.is_empty() {
            let message = "cannot survey all hosts, so no project was written";
            return Err(match print_problems(session.terminal, &problems).status(false) {
                exit_code::UNREACHABLE => {
                    CliError::unreachable(message).with_hint("to accept an unknown host key, log in once with `ssh`")
                }
                _ => CliError::failed(message),
            });
        }
        let mut warnings = Vec::new();
        for (index, takes_name) in takes_names.into_iter().enumerate() {
            let facts = facts.get(&hosts[index].name);
            let own = facts.and_then(|facts| HostName::new(&facts.hostname.split('.').next()?.to_lowercase()).ok());
            let own = own
                .filter(|own| takes_name && own.as_str() != "localhost" && hosts.iter().all(|host| host.name != *own));
            let host = &mut hosts[index];
            (host.survey, host.os) = (
                answers.remove(&host.name).unwrap_or_default(),
                facts.map(|facts| facts.os.clone()),
            );
            host.name = own.unwrap_or_else(|| host.name.clone());
            let Survey {
                gaps,
                doubts,
                not_examined,
                ..
            } = &host.survey;
            let doubts = doubts
                .iter()
                .filter(|_| !self.survey.against_lab)
                .map(|doubt| format!("{doubt}; import it with `--against-lab`"));
            let skipped = not_examined.iter().map(|place| format!("not examined: {place}"));
            warnings.extend(
                gaps.iter()
                    .cloned()
                    .chain(doubts)
                    .chain(skipped)
                    .map(|text| format!("{}: {text}", host.name)),
            );
        }
        Ok((hosts, warnings))
    }
}

/// Returns everything that keeps the plans of the hosts from being empty.
fn list_differences(events: Vec<FleetEvent>) -> Vec<Difference> {
    let mut differences = Vec::new();
    for event in events {
        match event {
            FleetEvent::HostFinished {
                host,
                result: HostResult::Failed(error),
                ..
            } => differences.push(Difference {
                host,
                resource: None,
                text: error.to_string(),
            }),
            FleetEvent::HostFinished {
                host,
                result: HostResult::Planned(plan),
                ..
            } => {
                for resource in plan.resources {
                    let (is_cause, text) = match resource.planned {
                        Planned::NoChange => continue,
                        Planned::WouldChange(diff) => {
                            let properties: Vec<_> = diff.changes.iter().map(|it| it.property.as_str()).collect();
                            // A restart follows from the change of another resource.
                            let is_refreshed = [Service::KIND, Command::KIND].contains(&resource.id.kind.as_str());
                            (!is_refreshed, properties.join(", "))
                        }
                        Planned::Failed(error) => (true, error),
                        Planned::Unknown { .. } | Planned::Skipped { .. } => (false, "unknown".to_owned()),
                    };
                    differences.push(Difference {
                        host: host.clone(),
                        text: format!("{}: {text}", resource.id),
                        resource: is_cause.then_some(resource.id),
                    });
                }
            }
            _ => {}
        }
    }
    differences
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_are_written_as_for_ssh() {
        for (text, expected) in [
            ("old-1", "old-1 None None None"),
            (
                "admin@Old-1.example.org:2222",
                r#"old-1 Some("Old-1.example.org") Some("admin") Some(2222)"#,
            ),
            ("db=root@10.0.0.1", r#"db Some("10.0.0.1") Some("root") None"#),
            ("db=[2001:db8::1]:22", r#"db Some("2001:db8::1") None Some(22)"#),
            ("db=2001:db8::1", r#"db Some("2001:db8::1") None None"#),
        ] {
            let (host, _) = parse_target(text, None).unwrap();
            assert_eq!(
                format!("{} {:?} {:?} {:?}", host.name, host.address, host.login, host.port),
                expected
            );
        }
        assert!(parse_target("a:b", None).is_err() && parse_target("a b", None).is_err());
    }
}
