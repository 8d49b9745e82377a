use super::sql::{EXISTS_PROPERTY, Postgres, existence_diff, port_method, unknown_object_error};
use crate::kinds::prelude::*;

/// Ensures that a schema exists in a PostgreSQL database.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(postgres_schema("billing", "shop").owner("shop"));
/// # Ok(())
/// # }
/// ```
///
/// A schema is dropped only if it is empty. This resource is applied before the `postgres_privileges` resources of the
/// same database. If an extension uses the schema, order the extension after the schema with `.after(…)`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, Resource, Builder)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.postgres-schema", key = key)]
#[builder(postgres_schema, check = validate)]
pub struct PostgresSchema {
    #[param(computed = key)]
    key: String,
    #[param(skip)]
    server: Postgres,
    #[param(argument)]
    name: String,
    #[param(argument)]
    database: String,
    /// Drops the schema, which must be empty.
    #[param(absent)]
    present: bool,
    /// Sets the user who owns the schema. By default, `postgres` owns a new schema.
    #[param(method = owner(user))]
    owner: Option<String>,
}

port_method!(PostgresSchemaBuilder);

impl PostgresSchema {
    fn key(&self) -> String {
        self.server.resource_key(&format!("{} in {}", self.name, self.database))
    }
}

impl Pruning for PostgresSchema {
    fn needs(&self, inverse: &dyn Resource, system: &dyn ReadSystem) -> bool {
        Postgres::has_moved(self, inverse, system)
    }
}

impl Converge for PostgresSchema {
    merge_method!({
        key: equal, server: equal, name: equal, database: equal, present: equal, owner: either,
    });

    fn validate(&self) -> Result<()> {
        Postgres::check_name("schema name", &self.name)?;
        if self.name.starts_with("pg_") || self.name == "information_schema" {
            return Err(invalid_error(
                "schema name",
                &self.name,
                "a name that the server does not reserve",
            ));
        }
        Postgres::check_name("database name", &self.database)?;
        self.owner
            .iter()
            .try_for_each(|owner| Postgres::check_name("user name", owner))
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let Some(rows) = self.server.database_rows(system, &self.database)? else {
            return match self.present {
                true => Err(unknown_object_error("database", &self.database)),
                false => Ok(Check::NoChange),
            };
        };
        let owner = self.owner.as_deref().filter(|_| self.present);
        if let Some(owner) = owner
            && !self.server.server_rows(system)?.has(&["user", owner])
        {
            return Err(unknown_object_error("user", owner));
        }
        let schema = rows.find_first(&["schema", &self.name]);
        if !self.present && schema.is_some_and(|[_, has_objects]| has_objects == "true") {
            return Err(Error::message(format!(
                "cannot drop the schema `{}`: it is not empty; drop its objects first, or run `forget` to keep it",
                self.name
            )));
        }
        let mut diff = existence_diff(schema.is_some(), self.present);
        diff.compare("owner", schema.map(|[owner, _]| owner), owner);
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        let name = Postgres::quote_identifier(&self.name);
        let owner = Postgres::quote_identifier(self.owner.as_deref().unwrap_or(Postgres::ADMIN));
        let statement = match self.present {
            true if diff.has(EXISTS_PROPERTY) => format!("CREATE SCHEMA {name} AUTHORIZATION {owner}"),
            true => format!("ALTER SCHEMA {name} OWNER TO {owner}"),
            false => format!("DROP SCHEMA {name} RESTRICT"),
        };
        self.server.client(&self.database)?.execute(system, &[statement])
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        let absent = Self {
            present: false,
            ..self.clone()
        };
        self.present.then(|| Box::new(absent) as _)
    }

    fn pruning(&self) -> Option<&dyn Pruning> {
        Some(self)
    }

    fn effects(&self) -> Effects {
        let server = self.server;
        let effects = server
            .effects()
            .write(server.object_effect("schema", &format!("{} in {}", self.name, self.database)))
            .read(server.object_effect("database", &self.database))
            .read_if(self.owner.as_ref().map(|owner| server.object_effect("user", owner)))
            .read(server.dropped_users_effect())
            .removing(!self.present);
        match self.present {
            // A schema must exist before privileges on it are granted. Resources that manage privileges run after the
            // providers of the effect `extensions in DATABASE`. So provide that effect, although a schema is not an
            // extension.
            true => effects.provide(server.object_effect("extensions in", &self.database)),
            false => effects,
        }
    }

    fn programs(&self) -> Vec<&str> {
        vec!["psql"]
    }
}
