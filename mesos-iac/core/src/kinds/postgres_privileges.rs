use super::sql::{Postgres, require_converged, unknown};
use super::sql_privileges::{Held, Privileges, count};
use crate::model::{
    Check, Converge, Declare, Diff, Effect, Effects, Error, HostView, ReadSystem, Resource, Result, System,
};
use crate::words::ResourceId;
use mesos_iac_macros::Resource;
use serde::{Deserialize, Serialize};

/// The group of all users.
const PUBLIC: &str = "PUBLIC";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
enum Relation {
    Table,
    Sequence,
}

impl Relation {
    const fn noun(self) -> &'static str {
        match self {
            Self::Table => "table",
            Self::Sequence => "sequence",
        }
    }
}

/// The objects that the privileges apply to. The first name is that of the schema.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
enum Target {
    #[default]
    Database,
    Schema(String),
    One(Relation, String, String),
    All(Relation, String),
    /// The objects that a user will create.
    Future(Relation, String, String),
}

impl Target {
    fn schema(&self) -> Option<&str> {
        match self {
            Self::Database => None,
            Self::Schema(schema) | Self::One(_, schema, _) | Self::All(_, schema) | Self::Future(_, schema, _) => {
                Some(schema)
            }
        }
    }

    /// Returns the type of the objects for the function `acldefault`.
    const fn code(&self) -> char {
        match self {
            Self::Database => 'd',
            Self::Schema(_) => 'n',
            Self::One(relation, ..) | Self::All(relation, _) | Self::Future(relation, ..) => match relation {
                Relation::Table => 'r',
                Relation::Sequence => 's',
            },
        }
    }

    /// Returns a query for the ID and the access list of each object. A list that was never changed is stored as null.
    fn objects(&self) -> String {
        let (code, schema) = (self.code(), Postgres::text(self.schema().unwrap_or_default()));
        let namespace = format!("(SELECT oid FROM pg_namespace WHERE nspname = {schema})");
        let (kinds, default_kind) = if code == 's' {
            ("'S'", 'S')
        } else {
            ("'r', 'p', 'v', 'm', 'f'", 'r')
        };
        let relations = format!(
            "SELECT oid, coalesce(relacl, acldefault('{code}', relowner)) FROM pg_class \
             WHERE relnamespace = {namespace} AND relkind IN ({kinds})"
        );
        match self {
            Self::Database => "SELECT oid, coalesce(datacl, acldefault('d', datdba)) FROM pg_database \
                               WHERE datname = current_database()"
                .to_owned(),
            Self::Schema(_) => format!(
                "SELECT oid, coalesce(nspacl, acldefault('n', nspowner)) FROM pg_namespace WHERE nspname = {schema}"
            ),
            Self::One(_, _, name) => format!("{relations} AND relname = {}", Postgres::text(name)),
            Self::All(..) => relations,
            Self::Future(_, _, creator) => format!(
                "SELECT 0, (SELECT defaclacl FROM pg_default_acl WHERE defaclnamespace = {namespace} \
                 AND defaclobjtype = '{default_kind}' AND pg_get_userbyid(defaclrole) = {})",
                Postgres::text(creator)
            ),
        }
    }
}

/// The privileges of a PostgreSQL user on some objects; see [`postgres_privileges()`].
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.postgres-privileges", key = key)]
pub struct PostgresPrivileges {
    key: String,
    server: Postgres,
    user: String,
    database: String,
    target: Target,
    privileges: Privileges,
}

/// Builder for [`PostgresPrivileges`]; see [`postgres_privileges()`].
#[derive(Debug, Clone)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
pub struct PostgresPrivilegesBuilder(PostgresPrivileges);

/// Ensures that a PostgreSQL user has or lacks privileges on a database, or on objects in it.
///
/// The privileges apply to the database itself, unless one `on_…` method selects other objects. The user `PUBLIC` means all
/// users. Only direct grants count, not privileges that the user has through a role.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(postgres_privileges("PUBLIC", "shop").revoke(["ALL"]));
/// cx.add(postgres_privileges("readers", "shop").grant(["CONNECT"]));
/// cx.add(postgres_privileges("readers", "shop").on_all_tables("public").grant(["SELECT"]).revoke_others());
/// cx.add(postgres_privileges("readers", "shop").on_future_tables("public", "shop").grant(["SELECT"]));
/// # Ok(())
/// # }
/// ```
pub fn postgres_privileges(user: impl Into<String>, database: impl Into<String>) -> PostgresPrivilegesBuilder {
    PostgresPrivilegesBuilder(PostgresPrivileges {
        user: Some(user.into())
            .filter(|user| user != "public")
            .unwrap_or_else(|| PUBLIC.to_owned()),
        database: database.into(),
        ..PostgresPrivileges::default()
    })
}

impl PostgresPrivilegesBuilder {
    /// Grants these privileges, such as `SELECT` or `ALL`.
    pub fn grant(mut self, privileges: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
        self.0.privileges.grant.extend(Privileges::names(privileges));
        self
    }

    /// Revokes these privileges.
    pub fn revoke(mut self, privileges: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
        self.0.privileges.revoke.extend(Privileges::names(privileges));
        self
    }

    /// Revokes all privileges on the same objects that this resource does not grant.
    pub const fn revoke_others(mut self) -> Self {
        self.0.privileges.revoke_others = true;
        self
    }

    /// Lets the user grant the privileges to others.
    pub const fn with_grant_option(mut self) -> Self {
        self.0.privileges.grant_option = true;
        self
    }

    /// Selects a schema.
    pub fn on_schema(mut self, schema: impl Into<String>) -> Self {
        self.0.target = Target::Schema(schema.into());
        self
    }

    /// Selects a table or view.
    pub fn on_table(mut self, schema: impl Into<String>, name: impl Into<String>) -> Self {
        self.0.target = Target::One(Relation::Table, schema.into(), name.into());
        self
    }

    /// Selects a sequence.
    pub fn on_sequence(mut self, schema: impl Into<String>, name: impl Into<String>) -> Self {
        self.0.target = Target::One(Relation::Sequence, schema.into(), name.into());
        self
    }

    /// Selects all tables and views that a schema has at the time of the run.
    pub fn on_all_tables(mut self, schema: impl Into<String>) -> Self {
        self.0.target = Target::All(Relation::Table, schema.into());
        self
    }

    /// Selects all sequences that a schema has at the time of the run.
    pub fn on_all_sequences(mut self, schema: impl Into<String>) -> Self {
        self.0.target = Target::All(Relation::Sequence, schema.into());
        self
    }

    /// Sets the default privileges for tables that the user `creator` creates in a schema.
    pub fn on_future_tables(mut self, schema: impl Into<String>, creator: impl Into<String>) -> Self {
        self.0.target = Target::Future(Relation::Table, schema.into(), creator.into());
        self
    }

    /// Sets the default privileges for sequences that the user `creator` creates in a schema.
    pub fn on_future_sequences(mut self, schema: impl Into<String>, creator: impl Into<String>) -> Self {
        self.0.target = Target::Future(Relation::Sequence, schema.into(), creator.into());
        self
    }

    /// Selects the server by the port in the name of its socket, if the host has several.
    pub const fn port(mut self, port: u16) -> Self {
        self.0.server.port = Some(port);
        self
    }
}

impl Declare for PostgresPrivilegesBuilder {
    type Out = PostgresPrivileges;

    fn identity(&self) -> Result<ResourceId> {
        Ok(ResourceId::new("core.postgres-privileges", self.0.key())?)
    }

    fn build(mut self, _: &HostView<'_>) -> Result<PostgresPrivileges> {
        self.0.validate()?;
        self.0.key = self.0.key();
        Ok(self.0)
    }
}

impl PostgresPrivileges {
    fn key(&self) -> String {
        let objects = match &self.target {
            Target::Database => String::new(),
            Target::Schema(schema) => format!("schema {schema} in "),
            Target::One(relation, schema, name) => format!("{} {schema}.{name} in ", relation.noun()),
            Target::All(relation, schema) => format!("all {}s of {schema} in ", relation.noun()),
            Target::Future(relation, schema, creator) => {
                format!("future {}s of {schema} by {creator} in ", relation.noun())
            }
        };
        self.server.key(&format!("{} on {objects}{}", self.user, self.database))
    }

    /// Returns the objects that must exist, each with its noun, its name and the query that finds it.
    fn requirements(&self) -> Vec<(&str, &str, String)> {
        let mut requirements = Vec::new();
        for user in self.users() {
            requirements.push((
                "user",
                user,
                format!("pg_roles WHERE rolname = {}", Postgres::text(user)),
            ));
        }
        if let Some(schema) = self.target.schema() {
            requirements.push((
                "schema",
                schema,
                format!("pg_namespace WHERE nspname = {}", Postgres::text(schema)),
            ));
        }
        if let Target::One(relation, _, name) = &self.target {
            requirements.push((relation.noun(), name, format!("({}) o", self.target.objects())));
        }
        requirements
    }

    fn users(&self) -> impl Iterator<Item = &str> {
        let creator = match &self.target {
            Target::Future(_, _, creator) => Some(creator.as_str()),
            _ => None,
        };
        Some(self.user.as_str())
            .filter(|user| *user != PUBLIC)
            .into_iter()
            .chain(creator)
    }

    /// Reads the privileges. Returns `None` if an object is missing and nothing is to be granted.
    fn held(&self, system: &dyn ReadSystem) -> Result<Option<Held>> {
        let missing = |noun, name| match self.privileges.grant.is_empty() {
            true => Ok(None),
            false => Err(unknown(noun, name)),
        };
        let grantee = match &*self.user {
            PUBLIC => "0".to_owned(),
            user => format!("(SELECT oid FROM pg_roles WHERE rolname = {})", Postgres::text(user)),
        };
        let (objects, code) = (self.target.objects(), self.target.code());
        // The owner of a new object has all privileges that this version of the server knows.
        let mut queries = vec![format!(
            "SELECT 'known', privilege_type FROM aclexplode(acldefault('{code}', 10)); \
             SELECT 'objects', count(*) FROM ({objects}) o; \
             SELECT 'held', privilege_type, count(DISTINCT id), count(DISTINCT id) FILTER (WHERE is_grantable) \
             FROM ({objects}) o (id, acl), aclexplode(acl) WHERE grantee = {grantee} GROUP BY privilege_type;"
        )];
        let requirements = self.requirements();
        for (index, (_, _, source)) in requirements.iter().enumerate() {
            queries.push(format!("SELECT {index} FROM {source};"));
        }
        let Some(rows) = self.server.query_in(system, &self.database, &queries.concat())? else {
            return missing("database", &self.database);
        };
        for (index, (noun, name, _)) in requirements.iter().enumerate() {
            if !rows.has(&index.to_string()) {
                return missing(noun, name);
            }
        }
        let known = rows.all("known").into_iter().map(|[name]| name.to_owned()).collect();
        let [objects] = rows.first("objects").unwrap_or_default();
        Held::new(known, count(objects)?, &rows, "held").map(Some)
    }
}

impl Converge for PostgresPrivileges {
    fn validate(&self) -> Result<()> {
        Postgres::check_name("database name", &self.database)?;
        for (noun, name, _) in self.requirements() {
            Postgres::check_name(&format!("{noun} name"), name)?;
        }
        if self.user == PUBLIC && self.privileges.grant_option {
            return Err(Error::message(
                "invalid grant option for PUBLIC: expected a user or role",
            ));
        }
        self.privileges.validate(Some(match self.target.code() {
            'd' => &["CONNECT", "CREATE", "TEMPORARY"],
            'n' => &["CREATE", "USAGE"],
            's' => &["SELECT", "UPDATE", "USAGE"],
            _ => &[
                "SELECT",
                "INSERT",
                "UPDATE",
                "DELETE",
                "TRUNCATE",
                "REFERENCES",
                "TRIGGER",
                "MAINTAIN",
            ],
        }))
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        match self.held(system)? {
            Some(held) => Ok(self.privileges.compare(&held)?.into()),
            None => Ok(Check::NoChange),
        }
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        let Some(held) = self.held(system)? else { return Ok(()) };
        let quote = Postgres::identifier;
        let mut prefix = String::new();
        let on = match &self.target {
            Target::Database => format!("DATABASE {}", quote(&self.database)),
            Target::Schema(schema) => format!("SCHEMA {}", quote(schema)),
            Target::One(relation, schema, name) => format!("{} {}.{}", relation.noun(), quote(schema), quote(name)),
            Target::All(relation, schema) => format!("ALL {}s IN SCHEMA {}", relation.noun(), quote(schema)),
            Target::Future(relation, schema, creator) => {
                prefix = format!(
                    "ALTER DEFAULT PRIVILEGES FOR ROLE {} IN SCHEMA {} ",
                    quote(creator),
                    quote(schema)
                );
                format!("{}s", relation.noun())
            }
        };
        let user = if self.user == PUBLIC {
            PUBLIC.to_owned()
        } else {
            quote(&self.user)
        };
        let changes = self.privileges.statements(&held, &on, &user, "GRANT OPTION FOR ALL")?;
        let mut statements = vec!["BEGIN".to_owned()];
        statements.extend(changes.iter().map(|change| format!("{prefix}{change}")));
        statements.push("COMMIT".to_owned());
        self.server.client(&self.database)?.execute(system, &statements)?;
        require_converged(self, system, "revoke the privilege as the user who granted it")
    }

    fn creates(&self, system: &dyn ReadSystem, _: &Diff, _: bool) -> Result<bool> {
        self.held(system)?
            .map_or(Ok(false), |held| self.privileges.are_new(&held))
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        let privileges = self.privileges.inverse()?;
        Some(Box::new(Self {
            privileges,
            ..self.clone()
        }))
    }

    fn effects(&self) -> Effects {
        let server = self.server;
        let mut effects = server
            .effects()
            .write(Effect::Object("PostgreSQL privileges of".to_owned(), self.key.clone()))
            .read(server.object("database", &self.database))
            .read(server.object("extensions in", &self.database))
            .read(server.dropped_users());
        effects
            .reads
            .extend(self.users().map(|user| server.object("user", user)));
        effects
    }

    fn programs(&self) -> Vec<&str> {
        vec!["psql"]
    }
}
