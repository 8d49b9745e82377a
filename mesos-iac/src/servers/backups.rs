//! Encrypted backups with restic.

use super::alerts::Alert;
use super::checks::{check_line, check_word, shell_words};
use super::environment::{Variable, environment_file};
use super::host::require_debian;
use super::metrics::Metrics;
use super::units::last_run_safeguard;
use crate::prelude::*;
use std::collections::BTreeMap;
use std::time::Duration;

const PROGRAM: &str = "/usr/local/sbin/host-backup";

/// Settings of [`Backups`].
#[derive(Debug, Attributes)]
#[attributes(prefix = "servers.backups")]
pub struct BackupSettings {
    /// Place of the backups: an existing directory, `sftp:USER@HOST:PATH` or `s3:https://HOST/BUCKET`. Each host has a
    /// repository with its name below that place.
    repository: String,
    /// Password that encrypts the backups. Keep a copy elsewhere: a restore needs it.
    password: Secret,
    /// Private SSH key for SFTP.
    #[attr(default = None)]
    ssh_key: Option<Secret>,
    /// Public key of the SFTP server, such as `ssh-ed25519 AAAA…`.
    #[attr(default = None)]
    ssh_host_key: Option<String>,
    /// ID of the access key for S3.
    #[attr(default = None)]
    access_key: Option<String>,
    /// Secret of that access key.
    #[attr(default = None)]
    secret_key: Option<Secret>,
    /// Further variables for restic, such as `AWS_DEFAULT_REGION`.
    #[attr(default = BTreeMap::new())]
    variables: BTreeMap<String, String>,
    /// Further directories to save.
    #[attr(default = [])]
    directories: Vec<AbsPath>,
    /// Times of the backups, as a calendar expression of systemd.
    #[attr(default = "03:00")]
    times: String,
    /// Times of the trial restores.
    #[attr(default = "Sun 05:00")]
    trial_times: String,
    /// Number of days for which one snapshot is kept.
    #[attr(default = 14)]
    days_kept: u16,
    /// Number of weeks for which one snapshot is kept.
    #[attr(default = 8)]
    weeks_kept: u16,
    /// Number of months for which one snapshot is kept.
    #[attr(default = 12)]
    months_kept: u16,
    /// Age of the latest backup that raises an alert, in hours.
    #[attr(default = 30)]
    max_age_hours: u16,
}

/// Ensures that restic saves everything that the roles of the host expose as [`Saved`]; see [`BackupSettings`]. Needs the
/// Debian family.
///
/// The command `host-backup` on the host lists, saves and restores the data. A host with nothing to save gets no backups.
/// A new host makes no backups until it has restored those of its predecessor.
#[derive(Debug, Role, Clone, Copy, Default)]
#[role(name = "backups")]
pub struct Backups;

/// Endpoint for data that [`Backups`] saves.
///
/// ```
/// use mesos_iac::prelude::*;
/// use mesos_iac::servers::Saved;
///
/// #[derive(Role, Clone)]
/// #[role(name = "wiki")]
/// #[expose(Saved::directory("/var/lib/wiki").stopping("wiki"))]
/// struct Wiki;
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use = "an endpoint has no effect until it is passed to `cx.expose`"]
pub struct Saved {
    name: String,
    program: Option<Vec<String>>,
    services: Vec<String>,
}

impl Endpoint for Saved {}

impl Saved {
    /// Saves a directory while its programs run. A restore overwrites its files, and leaves other files alone.
    pub fn directory(path: impl Into<String>) -> Self {
        Self {
            name: path.into(),
            program: None,
            services: Vec::new(),
        }
    }

    /// Saves the output of a program, which root calls with one more argument:
    ///
    /// | argument | the program |
    /// |---|---|
    /// | `dump` | prints the data |
    /// | `restore` | replaces the data with its input |
    /// | `trial` | fails if it could not restore its input, and changes no data |
    pub fn dump<W: Into<String>>(name: impl Into<String>, program: impl crate::Words<W>) -> Self {
        Self {
            program: Some(program.into_words().map(Into::into).collect()),
            ..Self::directory(name)
        }
    }

    /// Stops a service while the directory is restored. The restore then also removes the files that the snapshot lacks.
    pub fn stopping(mut self, service: impl Into<String>) -> Self {
        self.services.push(service.into());
        self
    }
}

/// Connection settings of a repository.
struct Connection {
    variables: BTreeMap<String, Variable>,
    /// Options of restic.
    options: Vec<String>,
    known_hosts: Option<String>,
}

impl BackupSettings {
    fn connection(&self, host: &str) -> Result<Connection> {
        let place = check_line("`servers.backups.repository`", &self.repository)?.trim_end_matches('/');
        let missing =
            |names: &str| Error::message(format!("missing login for {place}: set {names} in `BackupSettings`"));
        let variables = self.variables.iter();
        let mut connection = Connection {
            variables: variables
                .map(|(name, value)| (name.clone(), Variable::Text(value.clone())))
                .collect(),
            options: Vec::new(),
            known_hosts: None,
        };
        let mut set = |name: &str, value| connection.variables.insert(name.to_owned(), value);
        set("RESTIC_REPOSITORY", Variable::Text(format!("{place}/{host}")));
        if place.starts_with("s3:") {
            // Without keys, restic would search for credentials, also at the metadata address of a cloud.
            let keys = self.access_key.clone().zip(self.secret_key.clone());
            let (id, secret) = keys.ok_or_else(|| missing("`access_key` and `secret_key`"))?;
            set("AWS_ACCESS_KEY_ID", Variable::Text(id));
            set("AWS_SECRET_ACCESS_KEY", Variable::Secret(secret));
        } else if let Some(address) = place.strip_prefix("sftp:") {
            let host_key = self.ssh_host_key.as_ref().filter(|_| self.ssh_key.is_some());
            let host_key = host_key.ok_or_else(|| missing("`ssh_key` and `ssh_host_key`"))?;
            connection.options = vec!["-o".to_owned(), format!("sftp.command={}", ssh_command(address)?)];
            connection.known_hosts = Some(format!("backups {}\n", check_line("host key", host_key.trim())?));
        } else if !place.starts_with('/') {
            return Err(Error::message(format!(
                "invalid `servers.backups.repository` {place:?}: expected `/PATH`, `sftp:USER@HOST:PATH` or `s3:URL`"
            )));
        }
        Ok(connection)
    }

    /// Returns the part of the script `host-backup` that differs between hosts.
    fn render_items(&self, host: &str, options: &[String], saved: &[Saved]) -> Result<String> {
        let (mut directories, mut dumps) = (BTreeMap::<_, Vec<&str>>::new(), BTreeMap::new());
        directories.extend(self.directories.iter().map(|path| (path.clone(), Vec::new())));
        for Saved {
            name,
            program,
            services,
        } in saved
        {
            let Some(program) = program else {
                let units = directories.entry(AbsPath::new(name)?).or_default();
                for service in services {
                    units.push(check_word("name of a service", service, "-_.@")?);
                }
                continue;
            };
            if dumps
                .insert(check_word("name of a dump", name, "-_.")?, program)
                .is_some_and(|other| other != program)
            {
                return Err(Error::message(format!(
                    "duplicate dump {name}: rename one `Saved::dump`"
                )));
            }
        }
        let kept = [
            ("daily", self.days_kept),
            ("weekly", self.weeks_kept),
            ("monthly", self.months_kept),
        ];
        let retention = kept.map(|(period, count)| format!("--keep-{period}={count}")).join(" ");
        let service = |(path, units): (&AbsPath, &Vec<&str>)| {
            format!("[{}]={}", shell_words([path]), shell_words([units.join(" ")]))
        };
        let services: Vec<String> = directories.iter().map(service).collect();
        let case = |(name, program)| format!("        {name}) {} \"$2\" ;;\n", shell_words(program));
        Ok(format!(
            "# Managed by mesos-iac.\nhost={host}\noptions=({})\nretention=(--keep-within=1d {retention})\n\
             directories=({})\ndeclare -A services=({})\ndumps=({})\nitem() {{\n    case $1 in\n{}    esac\n}}\n",
            shell_words(options),
            shell_words(directories.keys()),
            services.join(" "),
            shell_words(dumps.keys()),
            dumps.into_iter().map(case).collect::<String>(),
        ))
    }
}

/// Returns the command that reaches an SFTP server. `address` is `USER@HOST:PATH` or `//USER@HOST:PORT/PATH`.
fn ssh_command(address: &str) -> Result<String> {
    let (login, port) = match address.strip_prefix("//").and_then(|rest| rest.split('/').next()) {
        Some(authority) => authority
            .rsplit_once(':')
            .filter(|(_, port)| !port.ends_with(']'))
            .unwrap_or((authority, "22")),
        None => (address.split(':').next().unwrap_or_default(), "22"),
    };
    let login = login.replace(['[', ']'], "");
    let is_valid = login.contains('@') && !login.starts_with('-') && check_word("", &login, "-_.@:").is_ok();
    if !is_valid || port.parse::<u16>().is_err() {
        return Err(Error::message(format!(
            "invalid `servers.backups.repository` \"sftp:{address}\": expected `sftp:USER@HOST:PATH` or \
             `sftp://USER@HOST:PORT//PATH`"
        )));
    }
    Ok(format!(
        "ssh -F /dev/null -i /etc/host-backup/ssh-key -o BatchMode=yes -o HostKeyAlias=backups \
         -o UserKnownHostsFile=/etc/host-backup/known-hosts -o ConnectTimeout=30 -o ServerAliveInterval=30 \
         -p {port} {login} -s sftp"
    ))
}

impl Declares for Backups {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        require_debian(cx)?;
        let (settings, saved) = (cx.attributes::<BackupSettings>()?, cx.endpoints_here::<Saved>());
        let host = cx.name().as_str();
        let Connection {
            variables,
            options,
            known_hosts,
        } = settings.connection(host)?;
        let program = cx.add(
            file(PROGRAM)
                .content(include_str!("scripts/host-backup.sh"))
                .mode(0o755),
        );
        if saved.is_empty() && settings.directories.is_empty() {
            let has_none = r#"names=$("$1" databases 2>/dev/null | paste -sd ' ' -); [ -n "$names" ] || exit 0
                echo "no backup has these databases, which no role declares: $names"; exit 1"#;
            let notes = safeguard("backups-omissions").script(has_none).arguments([PROGRAM]);
            cx.add(notes.only_warns().after(program));
            return Ok(());
        }
        let secret_file =
            |name: &str, content: Content| file(format!("/etc/host-backup/{name}")).content(content).mode(0o600);
        let secret = |secret: &Secret| Content::secret(secret.source().clone());
        let tools = ["restic", "jq", "acl"].map(|name| cx.add(package(name).install_recommends(false)));
        let state = cx.add(directory("/var/lib/host-backup").mode(0o700));
        cx.add(directory("/etc/host-backup").mode(0o700));
        let mut login = vec![
            cx.add(secret_file("environment", environment_file(cx, variables)?)),
            cx.add(secret_file(
                "password",
                secret(&settings.password).within(SecretForm::Line),
            )),
        ];
        let mut client = None;
        if let Some((known_hosts, key)) = known_hosts.zip(settings.ssh_key.as_ref()) {
            client = Some(cx.add(package("openssh-client")));
            login.push(cx.add(secret_file("known-hosts", Content::text(known_hosts))));
            login.push(cx.add(secret_file("ssh-key", secret(key))));
        }
        let items = cx.add(file("/etc/host-backup/items").content(settings.render_items(host, &options, &saved)?));
        let prepare = command([PROGRAM, "prepare", "unasked"]).name("prepare the backup repository");
        let prepare = prepare.timeout(Duration::from_secs(180)).refresh_only().rerun_on(login);
        let prepare = cx.add(prepare.after((tools, client, state, items, program)));

        for (name, action, times) in [
            ("host-backup", "save", &settings.times),
            ("host-backup-trial", "trial", &settings.trial_times),
        ] {
            let unit = unit_file(name)
                .unit("Description", format!("host-backup {action}"))
                .unit("Wants", "network-online.target")
                .unit("After", "network-online.target multi-user.target")
                .service("Type", "oneshot")
                .exec_start([PROGRAM, action])
                .service("Nice", "10")
                .service("TimeoutStartSec", "20h");
            let unit = cx.add(unit);
            let schedule = cx.add(timer(name).on_calendar(times).persistent());
            let running = service(format!("{name}.timer")).enabled().running();
            let running = cx.add(running.restart_on(schedule).after((unit, prepare)));
            cx.add(last_run_safeguard(name).after(running));
        }
        let is_restored = "[ ! -e /var/lib/host-backup/awaits-restore ] && exit
            echo 'the repository has the backups of an earlier host, so this host makes none until you run `host-backup continue` there if its data is current, or else `host-backup restore`'
            exit 1";
        cx.add(
            safeguard("backups-restore")
                .script(is_restored)
                .only_warns()
                .after(prepare),
        );
        let notes = safeguard("backups-omissions").script(format!("! {PROGRAM} notes 2>/dev/null | grep ."));
        cx.add(notes.only_warns().after(prepare));
        Ok(())
    }

    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        let hours = cx.get(BackupSettings::MAX_AGE_HOURS)?;
        let age = format!("time() - backup_success_timestamp_seconds{{$hosts}} > {hours} * 3600");
        cx.expose(Alert::new("BackupOld", age).summary("the latest backup is {{ $value | humanizeDuration }} old"));
        cx.expose(Alert::job_failed("BackupFailed", "host-backup"));
        cx.expose(Alert::job_failed("TrialRestoreFailed", "host-backup-trial"));
        let metrics = format!("[ ! -e /etc/host-backup/items ] || {PROGRAM} metrics");
        cx.expose(Metrics::printed_by(["sh", "-c", &metrics]));
        Ok(())
    }
}
