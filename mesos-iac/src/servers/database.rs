//! Databases of PostgreSQL and their dumps.

use super::alerts::Alert;
use super::backups::{Backups, Saved};
use super::endpoints::Client;
use super::logins::{DatabaseLogin, DatabaseUser, ServedDatabase, user_methods};
use super::postgres::{Layout, Postgres, PostgresSettings};
use crate::prelude::*;

const BACKUP_SCRIPT: &str = "/usr/local/sbin/postgres-backup";
const SNAPSHOT_SCRIPT: &str = "/usr/local/sbin/postgres-snapshot";

/// Finds the rights that an existing user would lose.
const LOST_RIGHTS: &str = "SELECT format('the user %s is a superuser, and would lose that right', rolname) FROM pg_roles \
    WHERE rolname = :'name' AND rolsuper UNION ALL \
    SELECT format('the database %s belongs to %s, who would lose it; change its owner first', datname, datdba::regrole) \
    FROM pg_database WHERE datname = :'name' AND pg_get_userbyid(datdba) NOT IN (datname, 'postgres')";

const NEW_DATABASE: &str = "SELECT 'it starts empty; if it had another host or name, load its data' \
    WHERE NOT EXISTS (SELECT FROM pg_database WHERE datname = :'name')";

const OWNED_OBJECTS: &str = "SELECT DISTINCT format('the reader %s owns objects, and can change them; run `REASSIGN OWNED`', rolname) \
    FROM pg_shdepend JOIN pg_roles ON refobjid = pg_roles.oid \
    WHERE rolname = :'name' AND deptype = 'o' AND classid <> 'pg_default_acl'::regclass";

const EXISTING_PASSWORD: &str = "SELECT 'the user exists, and clients that use another password are locked out' \
    FROM pg_authid WHERE rolname = :'name' AND rolpassword IS NOT NULL";

/// A database of [`Postgres`] with daily dumps. A host can have many databases.
///
/// ```
/// use mesos_iac::prelude::*;
/// use mesos_iac::servers::Database;
///
/// let db = host("db").role(Database::new("shop", Secret::from_env("SHOP_PASSWORD")).extension("pg_trgm"));
/// ```
///
/// A user of the same name owns the database. A reader can read the tables in the schema `public`. The timer
/// `postgres-backup-NAME.timer` writes dumps for `pg_restore`. A failed dump removes no older one. These dumps stay on
/// the host; the role [`Backups`] saves the database elsewhere.
#[derive(Debug, Role, Clone)]
#[role(name = "database", instance = name)]
#[must_use = "a role has no effect until it is passed to `.role(…)`"]
pub struct Database {
    name: String,
    users: Vec<DatabaseUser>,
    extensions: Vec<String>,
    networks: Vec<String>,
}

impl Database {
    const NAMES: (&str, &str) = ("postgres", "Database");

    /// Creates the role for a database in UTF-8. `password` is the password of its owner.
    pub fn new(name: impl Into<String>, password: Secret) -> Self {
        let name = name.into();
        let database = Self {
            name: name.clone(),
            users: Vec::new(),
            extensions: Vec::new(),
            networks: Vec::new(),
        };
        database.user(name, password)
    }

    /// Installs an extension, such as `pg_trgm`.
    pub fn extension(mut self, name: impl Into<String>) -> Self {
        self.extensions.push(name.into());
        self
    }

    user_methods!();

    fn declare_user(&self, cx: &mut Cx<'_>, user: &DatabaseUser, layout: &Layout) -> Result<()> {
        let (name, database, port) = (&user.name, &self.name, cx.get(PostgresSettings::PORT)?);
        let mut account = postgres_user(name).port(port).password(&user.password).superuser(false);
        if user.is_read_only {
            let privileges = || postgres_privileges(name, database).port(port);
            cx.add(privileges().on_schema("public").grant(["USAGE"]));
            cx.add(privileges().on_all_tables("public").grant(["SELECT"]).revoke_others());
            for creator in self.users.iter().filter(|user| !user.is_read_only) {
                cx.add(privileges().on_future_tables("public", &creator.name).grant(["SELECT"]));
            }
            account = account.not_member_of([database]);
        } else if name != database {
            account = account.member_of([database]);
            let of_owner = || postgres_privileges(database, database).port(port);
            cx.add(of_owner().on_future_tables("public", name).grant(["ALL"]));
            cx.add(of_owner().on_future_sequences("public", name).grant(["ALL"]));
        }
        let account = cx.add(account.after(resource::<Service>(&layout.unit)));
        if user.is_read_only {
            cx.add(
                layout
                    .query(format!("postgres-reader/{database}/{name}"), OWNED_OBJECTS, name)
                    .after(account),
            );
        }
        let rights = layout.query(format!("postgres-rights/{database}/{name}"), LOST_RIGHTS, name);
        let rights = rights.only_on_takeover().before((account, layout.files()?));
        let own = (name == database).then(|| postgres_database(name).port(port).identity());
        cx.add(rights.before(own.transpose()?.map(|id| crate::Dependency::Id(Ok(id)))));
        let password = layout.query(format!("postgres-password/{database}/{name}"), EXISTING_PASSWORD, name);
        cx.add(password.only_on_takeover().only_warns().before(account));
        Ok(())
    }

    fn declare_dumps(&self, cx: &mut Cx<'_>, database: Handle<crate::PostgresDatabase>, layout: &Layout) -> Result<()> {
        let (name, port) = (&self.name, cx.get(PostgresSettings::PORT)?);
        let kept = cx.get(PostgresSettings::BACKUPS_KEPT)?;
        if kept == 0 {
            return Err(Error::message(
                "invalid `servers.postgres.backups_kept` 0: expected 1 or more",
            ));
        }
        let all_backups = cx.get(PostgresSettings::BACKUP_DIRECTORY)?;
        let backups = all_backups.join(name)?;
        // The Red Hat family has no /var/backups.
        for path in all_backups
            .ancestors()
            .filter(|path| path.as_str().matches('/').count() > 1)
        {
            cx.add(directory(path.as_str()));
        }
        cx.add(directory(all_backups.as_str()));
        let own = cx.add(directory(backups.as_str()).owner("postgres").mode(0o700));
        let script = file(BACKUP_SCRIPT).content(include_str!("scripts/postgres-backup.sh"));
        let script = cx.add(script.mode(0o755));
        let unit = unit_file(format!("postgres-backup-{name}.service"))
            .unit("Description", format!("Backup of the database {name}"))
            .unit("After", format!("{}.service", layout.unit))
            .service("Type", "oneshot")
            .service("User", "postgres")
            .exec_start([
                BACKUP_SCRIPT,
                backups.as_str(),
                name,
                &port.to_string(),
                &kept.to_string(),
            ]);
        let unit = cx.add(unit);
        let schedule = timer(format!("postgres-backup-{name}")).on_calendar(&cx.get(PostgresSettings::BACKUP_TIMES)?);
        let schedule = cx.add(schedule.persistent());
        let running = service(format!("postgres-backup-{name}.timer")).enabled().running();
        let running = cx.add(running.restart_on(schedule).after((database, own, script, unit)));

        let is_writable = r#"runuser -u postgres -- test -w "$1" && exit
            echo "the user postgres cannot write to $1; let it enter each directory above, or change \`servers.postgres.backup_directory\`"
            exit 1"#;
        let writable = safeguard(format!("postgres-dumps/{name}"))
            .script(is_writable)
            .arguments([backups.as_str()]);
        cx.add(writable.after(running));
        cx.add(super::units::last_run_safeguard(&format!("postgres-backup-{name}")).after(running));
        Ok(())
    }
}

impl Declares for Database {
    fn include(&self, cx: &mut IncludeCx<'_>) -> Result<()> {
        cx.include(Postgres);
        Ok(())
    }

    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        for DatabaseUser { name, .. } in &self.users {
            // The role would set the password of the superuser, or take over a template.
            if ["postgres", "template0", "template1"].contains(&name.as_str())
                || name.starts_with("pg_")
                || !name.starts_with(char::is_alphabetic)
            {
                let noun = if *name == self.name { "database" } else { "user" };
                return Err(Error::message(format!(
                    "invalid {noun} name {name:?}: expected a name that starts with a letter and that PostgreSQL does not use"
                )));
            }
        }
        let (name, port) = (&self.name, cx.get(PostgresSettings::PORT)?);
        let program = [SNAPSHOT_SCRIPT, name, &port.to_string()];
        cx.expose(Saved::dump(format!("postgres-{name}"), program));
        cx.expose(Alert::job_failed("BackupFailed", &format!("postgres-backup-{name}")));

        self.served(port).expose(cx)
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let (name, port, layout) = (&self.name, cx.get(PostgresSettings::PORT)?, Layout::of(cx)?);
        self.users
            .iter()
            .try_for_each(|user| self.declare_user(cx, user, &layout))?;
        let database = postgres_database(name).port(port).owner(name);
        let database = cx.add(database.encoding("UTF8").locale("C.UTF-8"));
        cx.add(
            layout
                .query(format!("postgres-empty/{name}"), NEW_DATABASE, name)
                .only_warns()
                .before(database),
        );
        for extension in &self.extensions {
            cx.add(postgres_extension(extension, name).port(port));
        }
        if cx.has_role::<Backups>() {
            let script = file(SNAPSHOT_SCRIPT).content(include_str!("scripts/postgres-snapshot.sh"));
            cx.add(script.mode(0o755));
        }
        self.declare_dumps(cx, database, &layout)
    }
}
