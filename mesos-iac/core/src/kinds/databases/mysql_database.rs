use super::sql::{EXISTS_PROPERTY, Mysql, existence_diff, not_empty_error, option_file_method};
use crate::kinds::prelude::*;

/// Ensures that a MySQL or MariaDB database exists.
///
/// The character set and the collation are defaults for new tables; existing tables are not converted. `--prune` drops
/// the database only if it is empty.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(mysql_database("shop").encoding("utf8mb4").collation("utf8mb4_unicode_ci"));
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, Resource, Builder)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.mysql-database", key = key)]
#[builder(mysql_database, check = validate)]
pub struct MysqlDatabase {
    #[param(computed = key)]
    key: String,
    #[param(skip)]
    server: Mysql,
    #[param(argument)]
    name: String,
    /// Drops the database with all its data.
    #[param(absent)]
    present: bool,
    /// `true` if the database may be dropped only when it is empty. Pruning sets this flag to protect the data.
    #[param(skip)]
    keeps_data: bool,
    /// Sets the character set, such as `utf8mb4`. Unmanaged by default.
    encoding: Option<String>,
    /// Sets the collation, such as `utf8mb4_bin`. Unmanaged by default.
    collation: Option<String>,
}

option_file_method!(MysqlDatabaseBuilder);

impl MysqlDatabase {
    fn key(&self) -> String {
        self.name.clone()
    }

    fn is_empty(&self, system: &dyn ReadSystem) -> Result<bool> {
        let name = Mysql::quote_string(&self.name);
        let queries = ["TABLE", "ROUTINE", "EVENT"].map(|object| {
            format!("SELECT 'content' FROM information_schema.{object}S WHERE {object}_SCHEMA = {name} LIMIT 1;")
        });
        let rows = self.server.client(system)?.query(system, &queries.concat())?;
        Ok(!rows.has(&["content"]))
    }
}

impl Converge for MysqlDatabase {
    merge_method!({
        key: equal, server: equal, name: equal, present: equal, keeps_data: equal, encoding: either,
        collation: either,
    });

    fn validate(&self) -> Result<()> {
        self.server.validate()?;
        Mysql::check_name("database name", &self.name, 64)?;
        for (noun, value) in [("encoding", &self.encoding), ("collation", &self.collation)] {
            value.iter().try_for_each(|value| Mysql::check_name(noun, value, 64))?;
        }
        let is_internal =
            ["mysql", "sys", "information_schema", "performance_schema"].contains(&&*self.name.to_lowercase());
        match !self.present && is_internal {
            true => Err(invalid_error(
                "database to drop",
                &self.name,
                "one that the server does not need",
            )),
            false => Ok(()),
        }
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let rows = self.server.database_rows(system)?;
        let name = match rows.has(&["ignores case"]) {
            true => self.name.to_lowercase(),
            false => self.name.clone(),
        };
        let database = rows.find_first(&["database", &name]);
        if self.keeps_data && database.is_some() && !self.is_empty(system)? {
            return Err(not_empty_error("database", &self.name));
        }
        let mut diff = existence_diff(database.is_some(), self.present);
        if let Some([encoding, collation]) = database.filter(|_| self.present) {
            // Treat `utf8mb3` as `utf8`, because servers report this character set under either name.
            let plain = |name: &str| name.to_lowercase().replace("utf8mb3", "utf8");
            diff.compare("encoding", Some(plain(encoding)), self.encoding.as_deref().map(plain));
            // MariaDB puts the character set before a collation such as `uca1400_ai_ci`.
            let is_same = |name: &String| plain(collation) == format!("{}_{name}", plain(encoding));
            diff.compare(
                "collation",
                Some(plain(collation)),
                self.collation.as_deref().map(plain).filter(|name| !is_same(name)),
            );
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        let verb = match diff.has(EXISTS_PROPERTY) {
            true if self.present => "CREATE",
            true => "DROP",
            false => "ALTER",
        };
        let mut words = vec![format!("{verb} DATABASE {}", Mysql::quote_identifier(&self.name))];
        if self.present {
            words.extend(
                self.encoding
                    .iter()
                    .map(|name| format!("CHARACTER SET {}", Mysql::quote_string(name))),
            );
            words.extend(
                self.collation
                    .iter()
                    .map(|name| format!("COLLATE {}", Mysql::quote_string(name))),
            );
        }
        self.server.client(system)?.execute(system, &[words.join(" ")])
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        let inverse = Self {
            key: self.key.clone(),
            server: self.server.clone(),
            name: self.name.clone(),
            keeps_data: true,
            ..Self::default()
        };
        self.present.then(|| Box::new(inverse) as _)
    }

    fn effects(&self) -> Effects {
        self.server
            .effects()
            .write(Mysql::object_effect("database", &self.name))
            .removing(!self.present)
    }
}
