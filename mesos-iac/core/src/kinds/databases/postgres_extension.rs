use super::sql::{EXISTS_PROPERTY, Postgres, existence_diff, not_empty_error, port_method, unknown_object_error};
use crate::kinds::prelude::*;

/// Ensures that an extension is installed in a PostgreSQL database.
///
/// An extension is never dropped while other objects depend on it. `--prune` also keeps an extension that has tables.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(postgres_extension("pg_trgm", "shop"));
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, Resource, Builder)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.postgres-extension", key = key)]
#[builder(postgres_extension, check = validate)]
pub struct PostgresExtension {
    #[param(computed = key)]
    key: String,
    #[param(skip)]
    server: Postgres,
    #[param(argument)]
    name: String,
    #[param(argument)]
    database: String,
    /// Drops the extension.
    #[param(absent)]
    present: bool,
    /// `true` if the extension may be dropped only when it has no tables. Pruning sets this flag to protect the data.
    #[param(skip)]
    keeps_data: bool,
    /// Sets the schema that holds the extension's objects. By default, a new extension uses its own default schema, or
    /// `public` if it has none.
    schema: Option<String>,
    /// Installs this version, or updates to it. Unmanaged by default.
    version: Option<String>,
    /// Also installs the extensions that this one requires.
    cascade: bool,
}

port_method!(PostgresExtensionBuilder);

impl PostgresExtension {
    fn key(&self) -> String {
        self.server.resource_key(&format!("{} in {}", self.name, self.database))
    }

    fn has_tables(&self, system: &dyn ReadSystem) -> Result<bool> {
        let sql = format!(
            "SELECT 'table' FROM pg_extension e JOIN pg_depend ON refobjid = e.oid AND deptype = 'e' \
             JOIN pg_class c ON c.oid = objid WHERE extname = {} AND relkind IN ('r', 'p', 'm') LIMIT 1;",
            Postgres::quote_string(&self.name)
        );
        Ok(self.server.client(&self.database)?.query(system, &sql)?.has(&["table"]))
    }

    /// Returns whether the server has the files of the extension.
    fn is_available(&self, system: &dyn ReadSystem) -> Result<bool> {
        let sql = "SELECT 'available', name FROM pg_available_extensions;";
        let query = || self.server.client(Postgres::ADMIN)?.query(system, sql);
        let rows = system.ask_once(&format!("{sql} {:?}", self.server.port), query)?;
        Ok(rows.has(&["available", &self.name]))
    }
}

impl Pruning for PostgresExtension {
    fn needs(&self, inverse: &dyn Resource, system: &dyn ReadSystem) -> bool {
        Postgres::has_moved(self, inverse, system)
    }
}

impl Converge for PostgresExtension {
    merge_method!({
        key: equal, server: equal, name: equal, database: equal, present: equal, keeps_data: equal, schema: either,
        version: either, cascade: any,
    });

    fn validate(&self) -> Result<()> {
        Postgres::check_name("extension name", &self.name)?;
        Postgres::check_name("database name", &self.database)?;
        self.schema
            .iter()
            .try_for_each(|schema| Postgres::check_name("schema name", schema))?;
        self.version
            .iter()
            .try_for_each(|version| Postgres::check_name("version", version))
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let Some(rows) = self.server.database_rows(system, &self.database)? else {
            return match self.present {
                true => Err(unknown_object_error("database", &self.database)),
                false => Ok(Check::NoChange),
            };
        };
        let extension = rows.find_first(&["extension", &self.name]);
        let mut diff = existence_diff(extension.is_some(), self.present);
        match extension {
            Some([version, schema]) if self.present => {
                diff.compare("version", Some(version), self.version.as_deref());
                diff.compare("schema", Some(schema), self.schema.as_deref());
            }
            Some(_) if self.keeps_data && self.has_tables(system)? => {
                return Err(not_empty_error("extension", &self.name));
            }
            None if self.present && !self.is_available(system)? => {
                return Err(Error::message(format!(
                    "unknown extension `{}`: the server does not have its files; declare the extension `.after(…)` the \
                     package that contains them",
                    self.name
                )));
            }
            _ => {}
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        let name = Postgres::quote_identifier(&self.name);
        let schema = self.schema.as_deref().map(Postgres::quote_identifier);
        let version = self.version.as_deref().map(Postgres::quote_identifier);
        let mut statements = Vec::new();
        if !self.present {
            statements.push(format!("DROP EXTENSION {name}"));
        } else if diff.has(EXISTS_PROPERTY) {
            let mut words = vec![format!("CREATE EXTENSION {name}")];
            words.extend(schema.map(|schema| format!("SCHEMA {schema}")));
            words.extend(version.map(|version| format!("VERSION {version}")));
            words.extend(self.cascade.then(|| "CASCADE".to_owned()));
            statements.extend(["SET search_path = public".to_owned(), words.join(" ")]);
        } else {
            let (version, schema) = (
                version.filter(|_| diff.has("version")),
                schema.filter(|_| diff.has("schema")),
            );
            statements.extend(version.map(|version| format!("ALTER EXTENSION {name} UPDATE TO {version}")));
            statements.extend(schema.map(|schema| format!("ALTER EXTENSION {name} SET SCHEMA {schema}")));
        }
        self.server.client(&self.database)?.execute(system, &statements)
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        let inverse = Self {
            key: self.key.clone(),
            server: self.server,
            name: self.name.clone(),
            database: self.database.clone(),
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
        let effects = server
            .effects()
            .write(server.object_effect("extension", &format!("{} in {}", self.name, self.database)))
            .read(server.object_effect("database", &self.database))
            .removing(!self.present);
        match self.present {
            true => effects
                .read_if(
                    self.schema
                        .as_ref()
                        .map(|schema| server.object_effect("schema", &format!("{schema} in {}", self.database))),
                )
                .provide(server.object_effect("extensions in", &self.database)),
            false => effects,
        }
    }

    fn compilation(&self) -> Option<&dyn Compilation> {
        Some(self)
    }

    fn programs(&self) -> Vec<&str> {
        vec!["psql"]
    }
}

impl Compilation for PostgresExtension {
    fn follows_declaration_order(&self, effect: &Effect) -> bool {
        matches!(effect, Effect::Object(noun, _) if noun.ends_with("schema"))
    }
}
