use super::sql::{EXISTS_PROPERTY, Postgres, existence_diff, not_empty_error, port_method, unknown_object_error};
use crate::kinds::prelude::*;

/// Ensures that a PostgreSQL database exists.
///
/// PostgreSQL cannot change the encoding or locale of an existing database, so the resource fails if they differ from
/// the declared values. `--prune` drops the database only if it is empty.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(postgres_database("shop").owner("shop").encoding("UTF8"));
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, Resource, Builder)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.postgres-database", key = key)]
#[builder(postgres_database, check = validate)]
pub struct PostgresDatabase {
    #[param(computed = key)]
    key: String,
    #[param(skip)]
    server: Postgres,
    #[param(argument)]
    name: String,
    /// Drops the database with all its data.
    #[param(absent)]
    present: bool,
    /// `true` if the database may be dropped only when it is empty. Pruning sets this flag to protect the data.
    #[param(skip)]
    keeps_data: bool,
    /// Sets the user who owns the database. Unmanaged by default.
    #[param(method = owner(user))]
    owner: Option<String>,
    /// Sets the encoding of a new database, such as `UTF8`.
    encoding: Option<String>,
    /// Sets the locale for the sort order of a new database.
    #[param(method = lc_collate(locale))]
    lc_collate: Option<String>,
    /// Sets the locale for the character classes of a new database.
    #[param(method = lc_ctype(locale))]
    lc_ctype: Option<String>,
    /// Sets the template database that a new database is copied from. Defaults to `template0` if an encoding or locale
    /// is set.
    #[param(method = template(database))]
    template: Option<String>,
    /// Sets the maximum number of connections, or -1 for no limit. Unmanaged by default.
    #[param(method = connection_limit(limit))]
    connection_limit: Option<i32>,
}

#[reference]
impl PostgresDatabaseBuilder {
    /// Sets both `lc_collate` and `lc_ctype` to one locale, such as `en_US.UTF-8`.
    pub fn locale<D>(self, locale: impl Text<D>) -> Self {
        let locale = locale.as_text();
        self.lc_collate(locale).lc_ctype(locale)
    }
}

port_method!(PostgresDatabaseBuilder);

impl PostgresDatabase {
    fn key(&self) -> String {
        self.server.resource_key(&self.name)
    }

    fn is_empty(&self, system: &dyn ReadSystem) -> Result<bool> {
        // Look for objects that users created. System objects (IDs below 16384) do not count. Objects of an extension
        // count only if they are tables or materialized views, which may hold user data.
        let sql = "WITH extension AS (SELECT objid FROM pg_depend WHERE deptype = 'e') \
                   SELECT 'content' WHERE EXISTS (SELECT FROM pg_largeobject_metadata) \
                   OR EXISTS (SELECT FROM pg_proc WHERE oid >= 16384 AND oid NOT IN (TABLE extension)) \
                   OR EXISTS (SELECT FROM pg_class WHERE oid >= 16384 \
                   AND (relkind IN ('r', 'p', 'm') OR oid NOT IN (TABLE extension)));";
        Ok(!self.server.client(&self.name)?.query(system, sql)?.has(&["content"]))
    }

    /// Asks the server for the canonical name of an encoding. For example, the alias `UNICODE` resolves to `UTF8`.
    fn resolve_encoding(&self, system: &dyn ReadSystem, name: &str) -> Result<String> {
        let sql = format!(
            "SELECT 'encoding', pg_encoding_to_char(id) FROM pg_char_to_encoding({}) id WHERE id >= 0;",
            Postgres::quote_string(name)
        );
        let query = || self.server.client(Postgres::ADMIN)?.query(system, &sql);
        let rows = system.ask_once(&format!("{sql} {:?}", self.server.port), query)?;
        let resolved = rows.find_first(&["encoding"]).map(|[name]| name.to_owned());
        resolved.ok_or_else(|| invalid_error("encoding", name, "one that PostgreSQL knows, such as `UTF8`"))
    }

    fn create_database_statement(&self, system: &dyn ReadSystem) -> Result<String> {
        let has_own_locale = self.encoding.is_some() || self.lc_collate.is_some() || self.lc_ctype.is_some();
        let template = self.template.as_deref().or(has_own_locale.then_some("template0"));
        // With another provider than the C library, the server would ignore `LC_COLLATE`.
        let needs_libc = self.lc_collate.is_some() && !self.uses_libc(system, template.unwrap_or_default())?;
        let options = [
            ("LOCALE_PROVIDER", needs_libc.then(|| "libc".to_owned())),
            ("OWNER", self.owner.as_deref().map(Postgres::quote_identifier)),
            ("TEMPLATE", template.map(Postgres::quote_identifier)),
            ("ENCODING", self.encoding.as_deref().map(Postgres::quote_string)),
            ("LC_COLLATE", self.lc_collate.as_deref().map(Postgres::quote_string)),
            ("LC_CTYPE", self.lc_ctype.as_deref().map(Postgres::quote_string)),
            ("CONNECTION LIMIT", self.connection_limit.map(|limit| limit.to_string())),
        ];
        let options = options
            .into_iter()
            .filter_map(|(option, value)| Some(format!(" {option} {}", value?)));
        Ok(format!(
            "CREATE DATABASE {}{}",
            Postgres::quote_identifier(&self.name),
            options.collect::<String>()
        ))
    }

    /// Returns whether a database sorts with the C library. Servers before version 15 have no other provider.
    fn uses_libc(&self, system: &dyn ReadSystem, database: &str) -> Result<bool> {
        Ok(matches!(
            self.server.server_rows(system)?.find_first(&["provider", database]),
            None | Some(["" | "c"])
        ))
    }

    /// Fails if `current` differs from `desired`. Used for properties that cannot change after `CREATE DATABASE`.
    /// Different spellings, such as `en_US.utf8` and `en_US.UTF-8`, count as equal.
    fn require_same(&self, property: &str, current: &str, desired: Option<&str>) -> Result<()> {
        match desired {
            Some(desired) if normalize_spelling(desired) != normalize_spelling(current) => {
                Err(Error::message(format!(
                    "cannot change the {property} of the database `{}` from {current} to {desired}: PostgreSQL sets it only \
                 at creation; restore a dump into a new database, or declare the current value",
                    self.name
                )))
            }
            _ => Ok(()),
        }
    }
}

/// Converts the name of an encoding or locale to lower case and removes hyphens, so that different spellings compare
/// equal. The server stores the locale `POSIX` as `C`.
fn normalize_spelling(name: &str) -> String {
    let name = if name == "POSIX" { "C" } else { name };
    name.to_lowercase().replace('-', "")
}

impl Pruning for PostgresDatabase {
    fn needs(&self, inverse: &dyn Resource, system: &dyn ReadSystem) -> bool {
        Postgres::has_moved(self, inverse, system)
    }
}

impl Converge for PostgresDatabase {
    merge_method!({
        key: equal, server: equal, name: equal, present: equal, keeps_data: equal, owner: either, encoding: either,
        lc_collate: either, lc_ctype: either, template: either, connection_limit: either,
    });

    fn validate(&self) -> Result<()> {
        Postgres::check_name("database name", &self.name)?;
        let options = [
            ("owner", &self.owner),
            ("encoding", &self.encoding),
            ("locale", &self.lc_collate),
            ("locale", &self.lc_ctype),
            ("template", &self.template),
        ];
        for (noun, value) in options {
            value.iter().try_for_each(|value| Postgres::check_name(noun, value))?;
        }
        if !self.present && [Postgres::ADMIN, "template0", "template1"].contains(&&*self.name) {
            return Err(invalid_error(
                "database to drop",
                &self.name,
                "one that the server does not need",
            ));
        }
        match self.connection_limit {
            Some(limit @ ..-1) => Err(invalid_error("connection limit", &limit.to_string(), "-1 or more")),
            _ => Ok(()),
        }
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let rows = self.server.server_rows(system)?;
        let database = rows.find_first::<5>(&["database", &self.name]);
        let mut diff = existence_diff(database.is_some(), self.present);
        if !self.present {
            if self.keeps_data && diff.has(EXISTS_PROPERTY) && !self.is_empty(system)? {
                return Err(not_empty_error("database", &self.name));
            }
            return Ok(diff.into());
        }
        if let Some(owner) = self.owner.as_ref().filter(|owner| !rows.has(&["user", owner])) {
            return Err(unknown_object_error("user", owner));
        }
        let desired_encoding = match &self.encoding {
            Some(name)
                if database.is_some_and(|[current, ..]| normalize_spelling(current) == normalize_spelling(name)) =>
            {
                None
            }
            name => name
                .as_ref()
                .map(|name| self.resolve_encoding(system, name))
                .transpose()?,
        };
        if let Some([encoding, collate, ctype, limit, owner]) = database {
            self.require_same("encoding", encoding, desired_encoding.as_deref())?;
            self.require_same("lc_collate", collate, self.lc_collate.as_deref())?;
            if self.lc_collate.is_some() && !self.uses_libc(system, &self.name)? {
                self.require_same("locale provider", "ICU or builtin", Some("libc"))?;
            }
            self.require_same("lc_ctype", ctype, self.lc_ctype.as_deref())?;
            diff.compare("owner", Some(owner), self.owner.as_deref());
            let desired = self.connection_limit.map(|limit| limit.to_string());
            diff.compare("connection limit", Some(limit), desired.as_deref());
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        let name = Postgres::quote_identifier(&self.name);
        let mut statements = Vec::new();
        if !self.present {
            statements.push(format!("DROP DATABASE {name}"));
        } else if diff.has(EXISTS_PROPERTY) {
            statements.push(self.create_database_statement(system)?);
        }
        if let Some(owner) = self.owner.as_ref().filter(|_| diff.has("owner")) {
            statements.push(format!(
                "ALTER DATABASE {name} OWNER TO {}",
                Postgres::quote_identifier(owner)
            ));
        }
        if let Some(limit) = self.connection_limit.filter(|_| diff.has("connection limit")) {
            statements.push(format!("ALTER DATABASE {name} CONNECTION LIMIT {limit}"));
        }
        self.server.client(Postgres::ADMIN)?.execute(system, &statements)
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        let inverse = Self {
            key: self.key.clone(),
            server: self.server,
            name: self.name.clone(),
            keeps_data: true,
            ..Self::default()
        };
        self.present.then(|| Box::new(inverse) as _)
    }

    fn pruning(&self) -> Option<&dyn Pruning> {
        Some(self)
    }

    fn effects(&self) -> Effects {
        let server = self.server;
        server
            .effects()
            .write(server.object_effect("database", &self.name))
            .read_if(self.owner.as_ref().map(|owner| server.object_effect("user", owner)))
            .read_if(
                self.template
                    .as_ref()
                    .map(|template| server.object_effect("database", template)),
            )
            .read(server.dropped_users_effect())
            .removing(!self.present)
    }

    fn programs(&self) -> Vec<&str> {
        vec!["psql"]
    }
}
