use super::sql::{Postgres, Rows, port_method, privilege_methods, require_converged, unknown_object_error};
use super::sql_privileges::{HeldPrivileges, Privileges};
use crate::collect::CollectTree as _;
use crate::kinds::prelude::*;
use std::collections::BTreeMap;

/// PostgreSQL's name for the group of all users.
const PUBLIC: &str = "PUBLIC";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
enum RelationKind {
    Table,
    Sequence,
}

impl RelationKind {
    const fn noun(self) -> &'static str {
        match self {
            Self::Table => "table",
            Self::Sequence => "sequence",
        }
    }
}

/// The objects that the privileges apply to. The first string of each variant is the name of the schema.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
enum Target {
    #[default]
    Database,
    Schema(String),
    One(RelationKind, String, String),
    All(RelationKind, String),
    /// The objects that a user will create in the schema. The second string is the name of that user.
    Future(RelationKind, String, String),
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

    /// Returns the type code of the target objects, as PostgreSQL's function `acldefault` expects it.
    const fn acl_type_code(&self) -> char {
        match self {
            Self::Database => 'd',
            Self::Schema(_) => 'n',
            Self::One(relation, ..) | Self::All(relation, _) | Self::Future(relation, ..) => match relation {
                RelationKind::Table => 'r',
                RelationKind::Sequence => 's',
            },
        }
    }
}

/// Ensures that a PostgreSQL user has or lacks privileges on a database, or on objects in it.
///
/// The privileges apply to the database itself, unless an `on_…` method selects other objects. The user `PUBLIC` means
/// all users. Only direct grants are compared. Privileges that the user inherits from a role are ignored.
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
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, Resource, Builder)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.postgres-privileges", key = key)]
#[builder(postgres_privileges, check = validate)]
pub struct PostgresPrivileges {
    #[param(computed = key)]
    key: String,
    #[param(skip)]
    server: Postgres,
    #[param(argument, map = normalize_user)]
    user: String,
    #[param(argument)]
    database: String,
    #[param(skip)]
    target: Target,
    #[param(skip)]
    privileges: Privileges,
}

#[reference]
impl PostgresPrivilegesBuilder {
    /// Applies the privileges to a schema.
    pub fn on_schema(mut self, schema: impl Into<String>) -> Self {
        self.resource.target = Target::Schema(schema.into());
        self
    }

    /// Applies the privileges to a table or view.
    pub fn on_table(mut self, schema: impl Into<String>, name: impl Into<String>) -> Self {
        self.resource.target = Target::One(RelationKind::Table, schema.into(), name.into());
        self
    }

    /// Applies the privileges to a sequence.
    pub fn on_sequence(mut self, schema: impl Into<String>, name: impl Into<String>) -> Self {
        self.resource.target = Target::One(RelationKind::Sequence, schema.into(), name.into());
        self
    }

    /// Applies the privileges to all tables and views that a schema has at the time of the run.
    pub fn on_all_tables(mut self, schema: impl Into<String>) -> Self {
        self.resource.target = Target::All(RelationKind::Table, schema.into());
        self
    }

    /// Applies the privileges to all sequences that a schema has at the time of the run.
    pub fn on_all_sequences(mut self, schema: impl Into<String>) -> Self {
        self.resource.target = Target::All(RelationKind::Sequence, schema.into());
        self
    }

    /// Sets the default privileges for tables that the user `creator` creates in a schema.
    pub fn on_future_tables(mut self, schema: impl Into<String>, creator: impl Into<String>) -> Self {
        self.resource.target = Target::Future(RelationKind::Table, schema.into(), creator.into());
        self
    }

    /// Sets the default privileges for sequences that the user `creator` creates in a schema.
    pub fn on_future_sequences(mut self, schema: impl Into<String>, creator: impl Into<String>) -> Self {
        self.resource.target = Target::Future(RelationKind::Sequence, schema.into(), creator.into());
        self
    }
}

privilege_methods!(PostgresPrivilegesBuilder);
port_method!(PostgresPrivilegesBuilder);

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
        self.server
            .resource_key(&format!("{} on {objects}{}", self.user, self.database))
    }

    fn referenced_users(&self) -> impl Iterator<Item = &str> {
        let creator = match &self.target {
            Target::Future(_, _, creator) => Some(creator.as_str()),
            _ => None,
        };
        Some(self.user.as_str())
            .filter(|user| *user != PUBLIC)
            .into_iter()
            .chain(creator)
    }

    /// Returns whether a revocation leaves out the objects with this access list, because the user owns them.
    fn spares(&self, rows: &Rows, list: &str) -> bool {
        self.privileges.is_pruning
            && rows
                .find_all(&["grant", list, &self.user])
                .any(|[_, _, is_owner]| is_owner == "true")
    }

    /// Returns whether a revocation leaves a privilege, because `PUBLIC` has it in each new database.
    fn is_default(&self, privilege: &str) -> bool {
        let is_public_schema = matches!(&self.target, Target::Schema(name) if name == "public");
        let is_default = ["CONNECT", "TEMPORARY"].contains(&privilege) || is_public_schema && privilege == "USAGE";
        self.privileges.is_pruning && self.user == PUBLIC && is_default
    }

    /// Returns the relations of a schema in SQL, without those that a revocation spares.
    fn name_relations(&self, noun: &str, schema: &str, system: &dyn ReadSystem) -> Result<String> {
        let (quote, code) = (Postgres::quote_identifier, self.target.acl_type_code().to_string());
        let rows = self.server.database_rows(system, &self.database)?;
        let rows = rows.ok_or_else(|| unknown_object_error("database", &self.database))?;
        let (spared, others): (Vec<_>, Vec<_>) = rows
            .find_all(&["object", &code, schema])
            .partition(|[_, list]| self.spares(&rows, list));
        let names: Vec<_> = others
            .iter()
            .map(|[name, _]| format!("{}.{}", quote(schema), quote(name)))
            .collect();
        Ok(match spared.is_empty() {
            true => format!("ALL {noun}s IN SCHEMA {}", quote(schema)),
            false => format!("{noun} {}", names.join(", ")),
        })
    }

    /// Reads the privileges that the user has. A missing database, user or target object is an error if there are
    /// privileges to grant, and gives `None` otherwise.
    fn read_held_privileges(&self, system: &dyn ReadSystem) -> Result<Option<HeldPrivileges>> {
        let missing = |noun, name| match self.privileges.grant.is_empty() {
            true => Ok(None),
            false => Err(unknown_object_error(noun, name)),
        };
        let server = self.server.server_rows(system)?;
        if !server.has(&["database", &self.database]) {
            return missing("database", &self.database);
        }
        if let Some(user) = self.referenced_users().find(|user| !server.has(&["user", user])) {
            return missing("user", user);
        }
        let rows = match self.target.schema() {
            None => server,
            Some(schema) => match self.server.database_rows(system, &self.database)? {
                Some(rows) if rows.has(&["object", "n", "", schema]) => rows,
                _ => return missing("schema", schema),
            },
        };
        let code = &self.target.acl_type_code().to_string();
        let list =
            |code: &str, schema: &str, name: &str| rows.find_first(&["object", code, schema, name]).map(|[list]| list);
        let lists: Vec<&str> = match &self.target {
            Target::Database => Vec::from_iter(list(code, "", &self.database)),
            Target::Schema(schema) => Vec::from_iter(list(code, "", schema)),
            Target::One(relation, schema, name) => match list(code, schema, name) {
                Some(list) => vec![list],
                None => return missing(relation.noun(), name),
            },
            Target::All(_, schema) => rows.find_all(&["object", code, schema]).map(|[_, list]| list).collect(),
            Target::Future(_, schema, creator) => {
                vec![list(&format!("future {code}"), schema, creator).unwrap_or_default()]
            }
        };
        let mut objects_by_list = BTreeMap::<&str, u64>::new();
        for list in lists {
            *objects_by_list.entry(list).or_default() += 1;
        }
        let mut held = HeldPrivileges {
            known: rows
                .find_all(&["known", code])
                .map(|[name]| name.to_owned())
                .collect_tree(),
            ..HeldPrivileges::default()
        };
        let grantee = if self.user == PUBLIC { "" } else { &self.user };
        for (list, objects) in objects_by_list
            .into_iter()
            .filter(|(list, _)| !self.spares(&rows, list))
        {
            let grants = rows
                .find_all(&["grant", list, grantee])
                .filter(|[name, _]| !self.is_default(name));
            held.add(grants.map(|[name, option]| (name, option == "true")), objects);
        }
        if let Target::Future(relation, _, creator) = &self.target
            && *creator != self.user
            && !self.privileges.is_pruning
        {
            // The defaults of a schema can only add to those of the whole database.
            let everywhere = list(&format!("future {code}"), "", creator).unwrap_or_default();
            let (_, revoked) = self.privileges.resolve_grants_and_revokes(&held)?;
            if let Some([name]) = rows
                .find_all(&["grant", everywhere, grantee])
                .find(|[name]| revoked.contains(name))
            {
                return Err(Error::message(format!(
                    "cannot revoke {name} on future {}s: a default privilege of {creator} \
                     for the whole database grants it; revoke that \
                     with `ALTER DEFAULT PRIVILEGES` without `IN SCHEMA`",
                    relation.noun()
                )));
            }
        }
        Ok(Some(held))
    }
}

impl Pruning for PostgresPrivileges {
    fn needs(&self, inverse: &dyn Resource, system: &dyn ReadSystem) -> bool {
        Postgres::has_moved(self, inverse, system)
    }
}

impl Converge for PostgresPrivileges {
    fn validate(&self) -> Result<()> {
        Postgres::check_name("database name", &self.database)?;
        self.referenced_users()
            .try_for_each(|user| Postgres::check_name("user name", user))?;
        if let Some(schema) = self.target.schema() {
            Postgres::check_name("schema name", schema)?;
        }
        if let Target::One(relation, _, name) = &self.target {
            Postgres::check_name(&format!("{} name", relation.noun()), name)?;
        }
        if self.user == PUBLIC && self.privileges.grant_option {
            return Err(Error::message(
                "invalid grant option for PUBLIC: expected a user or role",
            ));
        }
        self.privileges.validate(Some(match self.target.acl_type_code() {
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
        match self.read_held_privileges(system)? {
            Some(held) => Ok(self.privileges.compare(&held)?.into()),
            None => Ok(Check::NoChange),
        }
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        let Some(held) = self.read_held_privileges(system)? else {
            return Ok(());
        };
        let quote = Postgres::quote_identifier;
        let mut prefix = String::new();
        let on = match &self.target {
            Target::Database => format!("DATABASE {}", quote(&self.database)),
            Target::Schema(schema) => format!("SCHEMA {}", quote(schema)),
            Target::One(relation, schema, name) => format!("{} {}.{}", relation.noun(), quote(schema), quote(name)),
            Target::All(relation, schema) => self.name_relations(relation.noun(), schema, system)?,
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
        let changes = self
            .privileges
            .grant_and_revoke_statements(&held, &on, &user, "GRANT OPTION FOR ALL")?;
        let mut statements = vec!["BEGIN".to_owned()];
        statements.extend(changes.iter().map(|change| format!("{prefix}{change}")));
        statements.push("COMMIT".to_owned());
        self.server.client(&self.database)?.execute(system, &statements)?;
        require_converged(self, system, "revoke the privilege as the user who granted it")
    }

    fn creates(&self, system: &dyn ReadSystem, _: &Diff, _: bool) -> Result<bool> {
        self.read_held_privileges(system)?
            .map_or(Ok(false), |held| self.privileges.are_all_grants_new(&held))
    }

    fn pruning(&self) -> Option<&dyn Pruning> {
        Some(self)
    }

    fn access(&self) -> Option<&dyn Access> {
        Some(self)
    }

    fn effects(&self) -> Effects {
        let server = self.server;
        let mut effects = server
            .effects()
            .write(Effect::Object("PostgreSQL privileges of".to_owned(), self.key.clone()))
            .read(server.object_effect("database", &self.database))
            .read(server.object_effect("extensions in", &self.database))
            .read(server.dropped_users_effect());
        effects
            .reads
            .extend(self.referenced_users().map(|user| server.object_effect("user", user)));
        effects
    }

    fn programs(&self) -> Vec<&str> {
        vec!["psql"]
    }
}

fn normalize_user(user: String) -> String {
    if user == "public" { PUBLIC.to_owned() } else { user }
}

impl Access for PostgresPrivileges {
    fn grants(&self) -> Vec<Grant> {
        let grant = |(name, privileges)| {
            Grant::new(
                format!("{name} of PostgreSQL user {}", self.key),
                Self {
                    privileges,
                    ..self.clone()
                },
            )
        };
        self.privileges.revocations().map(grant).collect()
    }

    fn is_only_access(&self) -> bool {
        !self.privileges.grant.is_empty()
    }

    fn serves_programs(&self) -> bool {
        true
    }

    fn outlasts_restarts(&self) -> bool {
        true
    }

    fn narrow_revocation(&self, revocation: Box<dyn Resource>) -> Option<Box<dyn Resource>> {
        let privileges = self
            .privileges
            .narrow_revocation(&as_kind::<Self>(&*revocation)?.privileges)?;
        Some(Box::new(Self {
            privileges,
            ..self.clone()
        }))
    }
}
