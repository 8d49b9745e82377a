//! The PostgreSQL server.

use super::alerts::Alert;
use super::checks::{check_line, check_port, check_word, report_lost_defaults};
use super::endpoints::{Clients, Port};
use super::host::{is_amazon_2023, is_debian, release_of};
use super::logins::ServedDatabase;
use crate::Dependency;
use crate::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

const SERVICE: &str = "postgres";

/// The settings that some release of the server reads only at its start.
const READ_AT_START: &str = "allow_system_table_mods archive_mode autovacuum_freeze_max_age autovacuum_max_workers \
    autovacuum_multixact_freeze_max_age autovacuum_worker_slots bonjour bonjour_name cluster_name commit_timestamp_buffers \
    config_file data_directory data_sync_retry debug_io_direct dynamic_shared_memory_type event_source external_pid_file hba_file \
    hot_standby huge_page_size huge_pages ident_file ignore_invalid_pages io_max_combine_limit io_max_concurrency io_method \
    jit_provider listen_addresses logging_collector max_active_replication_origins max_connections max_files_per_process \
    max_locks_per_transaction max_logical_replication_workers max_notify_queue_pages max_pred_locks_per_transaction \
    max_prepared_transactions max_replication_slots max_wal_senders max_worker_processes min_dynamic_shared_memory \
    multixact_member_buffers multixact_offset_buffers notify_buffers old_snapshot_threshold primary_conninfo primary_slot_name \
    recovery_target recovery_target_action recovery_target_inclusive recovery_target_lsn recovery_target_name \
    recovery_target_time recovery_target_timeline recovery_target_xid reserved_connections restore_command serializable_buffers \
    shared_buffers shared_memory_type shared_preload_libraries subtransaction_buffers superuser_reserved_connections \
    trace_connection_negotiation track_activity_query_size track_commit_timestamp transaction_buffers unix_socket_directories \
    unix_socket_group unix_socket_permissions wal_buffers wal_decode_buffer_size wal_level wal_log_hints";

/// Finds the lines of `pg_hba.conf` that would keep the server from starting, and a change of its data directory. A restart
/// may turn on SSL.
const HARMFUL_SETTINGS: &str = "SELECT format('the server rejects pg_hba.conf in line %s: %s; correct `servers.postgres.access`', \
    line_number, error) FROM pg_hba_file_rules WHERE error NOT LIKE '%SSL is disabled%' UNION ALL \
    SELECT format('the data is in %s, but the server would use %s; stop the server, move the data, and apply again', \
        current_setting('data_directory'), setting) \
    FROM (SELECT setting FROM pg_file_settings WHERE name = 'data_directory' ORDER BY seqno DESC LIMIT 1) last \
    WHERE rtrim(setting, '/') <> current_setting('data_directory')";

/// Finds the settings in the role's blocks that the running server does not use.
const OVERRIDDEN_SETTINGS: &str = "SELECT format('%s is %s instead of %s; %s', own.name, current_setting(own.name, true), own.setting, \
        CASE WHEN last.sourcefile LIKE '%.auto.conf' THEN format('run `ALTER SYSTEM RESET %s`, and restart the server', own.name) \
        WHEN last.seqno > own.seqno THEN format('remove it from %s, line %s, and restart the server', last.sourcefile, last.sourceline) \
        WHEN live.source = 'command line' THEN 'remove it from the command line of the server' ELSE 'restart the server' END) \
    FROM pg_file_settings own LEFT JOIN pg_settings live ON lower(live.name) = lower(own.name), LATERAL \
        (SELECT * FROM pg_file_settings WHERE lower(name) = lower(own.name) ORDER BY seqno DESC LIMIT 1) last \
    WHERE own.sourcefile = current_setting('config_file') AND own.sourceline = ANY (string_to_array(:'lines', ' ')::int[]) \
        AND (last.setting <> own.setting OR live.pending_restart OR live.source = 'command line' \
            OR live.sourcefile <> last.sourcefile)";

/// Finds the existing databases that lose the role's rules in `pg_hba.conf`. `name` lists the declared databases.
const LOST_DATABASES: &str = "SELECT DISTINCT format('clients lose their access to the database %s; to rename or move it, \
    declare both databases until the data is copied', datname) FROM pg_hba_file_rules JOIN pg_database ON database = ARRAY[datname::text] \
    WHERE address = 'samehost' AND user_name = database AND datname <> ALL (string_to_array(:'name', ' '))";

/// Finds the databases among `name` that still admit the role's clients.
const MOVED_DATABASES: &str = "SELECT DISTINCT format('the database %s moves to another host, and its clients would lose their \
    access; stop them, copy the data, and run ALTER DATABASE %1$I CONNECTION LIMIT 0 here', datname) \
    FROM pg_hba_file_rules JOIN pg_database ON database = ARRAY[datname::text] \
    WHERE address = 'samehost' AND user_name = database AND datconnlimit <> 0 AND datname = ANY (string_to_array(:'name', ' '))";

const WITH_NEW_DATABASE: &str =
    " AND NOT string_to_array(:'name', ' ') <@ ARRAY(SELECT datname::text FROM pg_database)";

/// Settings of [`Postgres`] and of the backups of each [`Database`](super::Database).
#[derive(Debug, Attributes)]
#[attributes(prefix = "servers.postgres")]
pub struct PostgresSettings {
    /// Major version on the Debian family and Amazon Linux 2023. Defaults to the version of the distribution. A run stops instead of
    /// starting an empty server of another version: first move the data with `pg_upgradecluster`.
    #[attr(default_with = version_of_distribution)]
    version: u8,
    /// TCP port.
    #[attr(default = 5432)]
    port: u16,
    /// Settings of `postgresql.conf`, with unquoted values. A change reloads the server, or restarts it if the setting needs that.
    #[attr(default = [("listen_addresses", "*")])]
    options: BTreeMap<String, String>,
    /// Further lines of `pg_hba.conf`.
    #[attr(default = [])]
    access: Vec<String>,
    /// Directory that contains a directory of backups for each database.
    #[attr(default = "/var/backups/postgres")]
    backup_directory: AbsPath,
    /// Times of the backups, as a calendar expression of systemd.
    #[attr(default = "02:30")]
    backup_times: String,
    /// Number of backups to keep for each database.
    #[attr(default = 14)]
    backups_kept: u16,
}

fn version_of_distribution(host: &HostView<'_>) -> Result<u8> {
    match release_of(host) {
        Some(("debian", "11")) => Ok(13),
        Some(("debian", "12") | ("amzn", "2023")) => Ok(15),
        Some(("debian", "13")) => Ok(17),
        Some(("ubuntu", "22")) => Ok(14),
        Some(("ubuntu", "24")) => Ok(16),
        Some(("ubuntu", "26")) => Ok(18),
        _ => Err(Error::message(
            "unknown version of PostgreSQL for this operating system: set `servers.postgres.version`",
        )),
    }
}

/// Ensures that PostgreSQL runs; see [`PostgresSettings`]. Each [`Database`](super::Database) includes this role.
///
/// Local users log in under their own names. Over TCP, the server accepts only the users of each database, from this
/// host and from the clients of that database. These connections need a password, but not TLS.
#[derive(Debug, Role, Clone, Copy, Default)]
#[role(name = "postgres")]
pub struct Postgres;

/// The names that the packages of a distribution use.
pub(super) struct Layout {
    package: String,
    config_directory: String,
    pub(super) unit: String,
    program: String,
}

impl Layout {
    pub(super) fn of(host: &HostView<'_>) -> Result<Self> {
        if !is_debian(host)? {
            return Ok(Self {
                package: match is_amazon_2023(host) {
                    true => format!("postgresql{}-server", host.get(PostgresSettings::VERSION)?),
                    false => "postgresql-server".to_owned(),
                },
                config_directory: "/var/lib/pgsql/data".to_owned(),
                unit: "postgresql".to_owned(),
                program: "/usr/bin/postgres".to_owned(),
            });
        }
        let version = host.get(PostgresSettings::VERSION)?;
        Ok(Self {
            package: format!("postgresql-{version}"),
            config_directory: format!("/etc/postgresql/{version}/main"),
            unit: format!("postgresql@{version}-main"),
            program: format!("/usr/lib/postgresql/{version}/bin/postgres"),
        })
    }

    fn settings(&self, name: &str) -> crate::BlockBuilder {
        // With `-C`, the server only reads its configuration.
        let script = r#"exec "$0" -C port -D "$1" --config_file="$2""#;
        let settings = block(format!("{}/postgresql.conf", self.config_directory), name);
        settings.verify(["sh", "-c", script, &self.program, &self.config_directory, "{}"])
    }

    fn access_path(&self) -> String {
        format!("{}/pg_hba.conf", self.config_directory)
    }

    /// Returns the two files that the role changes.
    pub(super) fn files(&self) -> Result<Vec<Dependency>> {
        let ids = [
            self.settings("settings").identity()?,
            file(self.access_path()).identity()?,
        ];
        Ok(ids.map(|id| Dependency::Id(Ok(id))).to_vec())
    }

    /// Returns a safeguard that fails with the rows of a query, which gets `argument` as the variable `name`.
    pub(super) fn query(&self, name: impl Into<String>, query: &str, argument: &str) -> crate::SafeguardBuilder {
        let script = include_str!("safeguards/postgres-query.sh");
        safeguard(name)
            .script(script)
            .arguments([self.config_directory.as_str(), query, argument])
    }
}

impl Declares for Postgres {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        cx.expose(Port::tcp(SERVICE, cx.get(PostgresSettings::PORT)?).built_in());
        cx.expose(Alert::service_down(&Layout::of(cx)?.unit));
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let (layout, port) = (Layout::of(cx)?, check_port(cx.get(PostgresSettings::PORT)?)?);
        let server = cx.add(package(&layout.package).provides_user("postgres"));
        // Debian's package initializes the data directory itself.
        let data = (!is_debian(cx)?).then(|| {
            let extensions = cx.add(package(layout.package.replace("-server", "-contrib")));
            let initdb = command(["postgresql-setup", "--initdb"]).creates("/var/lib/pgsql/data/PG_VERSION");
            cx.add(initdb.after((server, extensions)))
        });

        report_lost_defaults(cx, PostgresSettings::OPTIONS)?;
        let mut at_start = vec![format!("port = {port}")];
        let mut at_reload = vec!["# The server reads these at a reload.".to_owned()];
        for (name, value) in cx.get(PostgresSettings::OPTIONS)? {
            if check_word("setting of PostgreSQL", &name, "_.")?.eq_ignore_ascii_case("port") {
                return Err(Error::message("invalid setting `port`: set `servers.postgres.port`"));
            }
            let value = check_line("value", &value)?.replace('\\', "\\\\").replace('\'', "''");
            let lines = if needs_restart(&name) {
                &mut at_start
            } else {
                &mut at_reload
            };
            lines.push(format!("{name} = '{value}'"));
        }
        let config = cx.add(
            layout
                .settings("settings")
                .content(at_start.join("\n"))
                .after((server, data)),
        );
        let tuning = cx.add(layout.settings("tuning").content(at_reload.join("\n")).after(config));
        let rules = access_rules(cx)?;
        let access = file(layout.access_path()).content(rules.clone());
        let access = cx.add(access.owner("postgres").mode(0o600).after((server, data)));
        // Restart immediately, because the resources of the databases connect to `port`, which may have changed.
        let unit = service(&layout.unit).enabled().running().listens_on(port);
        let unit = cx.add(unit.reload_on((access, tuning)).restart_on(config).immediately());
        // A reload succeeds even if the server rejects the file.
        let query = "SELECT 1 / (count(error) = 0)::int FROM pg_hba_file_rules";
        let psql = [
            "runuser",
            "-u",
            "postgres",
            "--",
            "psql",
            "-X",
            "-p",
            &port.to_string(),
            "-c",
            query,
        ];
        let message = "the server rejects pg_hba.conf, and would not start again: see its log, and correct `servers.postgres.access`";
        cx.add(
            assertion(message)
                .name("pg_hba.conf is valid")
                .command(psql)
                .after((unit, access)),
        );

        if is_debian(cx)? {
            let version = cx.get(PostgresSettings::VERSION)?.to_string();
            let data = safeguard("postgres-data")
                .script(include_str!("safeguards/postgres-data.sh"))
                .arguments([version]);
            cx.add(data.only_on_takeover().before((server, config, access, unit)));
        }
        cx.add(clients_safeguard(cx, &layout, rules).before((config, access)));
        guard_removed_databases(cx, &layout, access);
        if cx
            .get(PostgresSettings::OPTIONS)?
            .get("listen_addresses")
            .is_some_and(|value| value == "*")
        {
            let address = safeguard("postgres-address").script(include_str!("safeguards/postgres-address.sh"));
            cx.add(
                address
                    .arguments([&layout.config_directory])
                    .only_on_takeover()
                    .before((config, access)),
            );
        }
        cx.add(
            layout
                .query("postgres-restart", HARMFUL_SETTINGS, "")
                .tests_files()
                .keeps_dependencies()
                .before(unit),
        );
        cx.add(layout.query("postgres-settings", OVERRIDDEN_SETTINGS, "").after(unit));
        Ok(())
    }
}

/// Returns whether the server may read a setting only at its start. The settings of most extensions and of included
/// files are unknown. A reload ignores a certificate with which the next start would fail.
fn needs_restart(name: &str) -> bool {
    let name = name.to_lowercase();
    name.contains('.') && !name.starts_with("auto_explain.")
        || name.starts_with("ssl")
        || name.starts_with("include")
        || READ_AT_START.split(' ').any(|known| known == name)
}

/// Warns about a database that loses its clients, and stops if a new one seems to take its place.
fn guard_removed_databases(cx: &mut Cx<'_>, layout: &Layout, access: Handle<File>) {
    let names: Vec<_> = ServedDatabase::here(cx, SERVICE)
        .into_iter()
        .map(|database| database.name)
        .collect();
    let elsewhere = ServedDatabase::elsewhere(cx).filter(|database| database.server == SERVICE);
    let elsewhere: BTreeSet<_> = elsewhere.map(|database| database.name).collect();
    let (names, elsewhere) = (names.join(" "), Vec::from_iter(elsewhere).join(" "));

    cx.add(
        layout
            .query("postgres-moved", MOVED_DATABASES, &elsewhere)
            .before(access),
    );
    cx.add(
        layout
            .query(
                "postgres-renamed",
                &[LOST_DATABASES, WITH_NEW_DATABASE].concat(),
                &names,
            )
            .before(access),
    );
    cx.add(
        layout
            .query("postgres-removed", LOST_DATABASES, &names)
            .only_warns()
            .before(access),
    );
}

/// Returns a safeguard for the clients of an existing server. `rules` is the new `pg_hba.conf`.
fn clients_safeguard(cx: &Cx<'_>, layout: &Layout, rules: String) -> crate::SafeguardBuilder {
    let users = ServedDatabase::here(cx, SERVICE)
        .into_iter()
        .flat_map(|database| database.users);
    let users: Vec<String> = users.map(|user| user.name).collect();
    let arguments = [
        layout.config_directory.clone(),
        rules,
        users.join(" "),
        cx.is_set(PostgresSettings::PORT).to_string(),
    ];
    let script = include_str!("safeguards/postgres-access.sh");
    safeguard("postgres-clients")
        .script(script)
        .arguments(arguments)
        .only_on_takeover()
}

/// Checks the form of a line of `pg_hba.conf`. Only the server can check the rest.
fn check_access_rule(line: &str) -> Result<&str> {
    let is_address = |word: &str| word.parse::<std::net::IpAddr>().is_ok();
    let words: Vec<&str> = check_line("line of pg_hba.conf", line)?.split_whitespace().collect();
    let is_valid = match words[..] {
        ["local", _, _, _, ..] => true,
        [kind, _, _, address, next, ..] => kind.starts_with("host") && is_address(address) == is_address(next),
        _ => false,
    };
    match is_valid || line.contains('"') {
        true => Ok(line),
        false => Err(Error::message(format!(
            "invalid line {line:?} in `servers.postgres.access`: expected `host DATABASE USER ADDRESS/LENGTH METHOD` or \
             `local DATABASE USER METHOD`"
        ))),
    }
}

fn access_rules(cx: &Cx<'_>) -> Result<String> {
    let own = cx.get(PostgresSettings::ACCESS)?;
    own.iter().try_for_each(|line| check_access_rule(line).map(drop))?;
    let peers = vec!["local all all peer".to_owned()];
    let hides = |line: &String| matches!(line.split_whitespace().collect::<Vec<_>>()[..], ["local", name, ..] if name != "replication");
    // The first matching line decides. Runs need the login of `postgres`.
    let mut lines = match own.iter().any(hides) {
        true => [vec!["local all postgres peer".to_owned()], own, peers].concat(),
        false => [peers, own].concat(),
    };
    let clients = Clients::of(cx);
    for database in ServedDatabase::here(cx, SERVICE) {
        let networks = database.client_networks(&clients)?.into_iter();
        let networks = networks.map(|(address, length)| format!("{address}/{length}"));
        for network in ["samehost".to_owned()].into_iter().chain(networks) {
            for user in &database.users {
                lines.push(format!(
                    "host \"{}\" \"{}\" {network} scram-sha-256",
                    database.name, user.name
                ));
            }
        }
    }
    Ok(format!("# Managed by mesos-iac.\n{}\n", lines.join("\n")))
}
