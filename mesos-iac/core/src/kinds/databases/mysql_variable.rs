use super::sql::{Mysql, option_file_method};
use crate::collect::CollectTree as _;
use crate::kinds::prelude::*;
use std::collections::BTreeSet;

/// Length at which `SHOW VARIABLES` may truncate a value.
const SHOW_VARIABLES_MAX_BYTES: usize = 1023;

/// A global variable of a running MySQL or MariaDB server; see [`mysql_variable()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.mysql-variable", key = key)]
pub struct MysqlVariable {
    key: String,
    name: String,
    value: String,
    server: Mysql,
}

/// Builder for a [`MysqlVariable`]; see [`mysql_variable()`].
#[derive(Debug, Clone)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
pub struct MysqlVariableBuilder {
    resource: MysqlVariable,
}

/// Ensures that a global variable has the given value on a running MySQL or MariaDB server.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(mysql_variable("max_connections", 500));
/// cx.add(ini_setting("/etc/mysql/conf.d/site.cnf", "mysqld", "max_connections").value("500").create());
/// # Ok(())
/// # }
/// ```
///
/// The value lasts until the server restarts. To make it permanent, also write it to an option file, as in the example.
/// Give sizes in bytes. The resource fails if the server reports a different value after the change, for example a
/// rounded one. `--prune` does not reset the variable.
#[reference]
pub fn mysql_variable(name: impl Into<String>, value: impl ToString) -> MysqlVariableBuilder {
    let name = name.into().to_ascii_lowercase().replace('-', "_");
    MysqlVariableBuilder {
        resource: MysqlVariable {
            key: name.clone(),
            name,
            value: value.to_string(),
            server: Mysql::default(),
        },
    }
}

option_file_method!(MysqlVariableBuilder);

impl Declare for MysqlVariableBuilder {
    type Out = MysqlVariable;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        Ok(self.resource.id()?)
    }

    fn build(self, _: &HostView<'_>) -> Result<MysqlVariable> {
        self.resource.validate()?;
        Ok(self.resource)
    }
}

impl MysqlVariable {
    fn current_value(&self, system: &dyn ReadSystem) -> Result<String> {
        let query = |sql: &str| self.server.client(system)?.query(system, sql);
        let key = format!("MySQL variables {:?}", self.server.option_file);
        let listed = system.ask_once(&key, || query("SHOW GLOBAL VARIABLES;"))?;
        if let Some([value]) = listed.find_first(&[&self.name])
            && value.len() < SHOW_VARIABLES_MAX_BYTES
        {
            return Ok(value.to_owned());
        }
        // Query the variable directly, because `SHOW GLOBAL VARIABLES` either omitted it or may have truncated its
        // value. For example, that statement omits the variables of named key caches.
        let rows = query(&format!(
            "SELECT 'value', IFNULL(CAST(@@GLOBAL.{} AS CHAR), '');",
            self.name
        ))?;
        let [value] = rows.find_first(&["value"]).unwrap_or_default();
        Ok(value.to_owned())
    }
}

fn is_number(value: &str) -> bool {
    value.parse::<f64>().is_ok() && value.chars().all(|c| c.is_ascii_digit() || "-.".contains(c))
}

/// Normalizes a value for comparison. The result ignores the spelling of booleans and numbers, and the order and case
/// of keywords.
fn normalize_value(value: &str) -> BTreeSet<String> {
    let item = |item: &str| match item.to_ascii_uppercase().as_str() {
        "ON" | "TRUE" => "1".to_owned(),
        "OFF" | "FALSE" => "0".to_owned(),
        _ if is_number(item) && item.contains('.') => item.trim_end_matches('0').trim_end_matches('.').to_owned(),
        keyword if is_word(keyword, "_-") => keyword.replace("UTF8MB3", "UTF8"),
        _ => item.to_owned(),
    };
    value.split(',').map(item).collect_tree()
}

fn quote_value(value: &str) -> String {
    match is_number(value) || matches!(value.to_ascii_lowercase().as_str(), "true" | "false") {
        true => value.to_owned(),
        false => Mysql::quote_string(value),
    }
}

impl MysqlVariable {
    /// Returns whether the server would store the declared value as `current`.
    fn is_same_value(&self, current: &str, system: &dyn ReadSystem) -> bool {
        // Letter case matters in the names of databases, tables, files and hosts.
        let has_names = self.name.ends_with("_db")
            || self.name.starts_with("replicate_") && self.name.ends_with("_table")
            || ["_file", "_filename", "dir", "_host", "_user", "_users"]
                .iter()
                .any(|end| self.name.ends_with(end));
        if has_names && !is_number(current) && !["ON", "OFF"].contains(&current) {
            return current.split(',').collect_tree::<BTreeSet<_>>() == self.value.split(',').collect_tree();
        }
        if normalize_value(current) == normalize_value(&self.value) {
            return true;
        }
        // Setting the variable for one session shows its spelling, such as the modes that `TRADITIONAL` stands for.
        // That fails for a variable that is only global. A number must match, because the server cuts it to a range.
        let sql = format!(
            "SET SESSION {0} = {1}; SELECT 'value', @@SESSION.{0};",
            self.name,
            quote_value(&self.value)
        );
        let spelling = || self.server.client(system)?.query(system, &sql);
        !is_number(&self.value) && spelling().is_ok_and(|rows| rows.find_first(&["value"]) == Some([current]))
    }
}

impl Converge for MysqlVariable {
    fn validate(&self) -> Result<()> {
        if !is_word(&self.name, "_.") {
            return Err(invalid_error(
                "variable name",
                &self.name,
                "letters, digits, `_` and `.`",
            ));
        }
        if self.value.contains(|c: char| c.is_control() || c == '\\') {
            return Err(invalid_error(
                "variable value",
                &self.value,
                "no control characters and no `\\`",
            ));
        }
        self.server.validate()
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let current = self.current_value(system)?;
        let mut diff = Diff::new();
        if !self.is_same_value(&current, system) {
            diff.push("value", current.as_str(), self.value.as_str());
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        let set = |value: &str| {
            let statement = format!("SET GLOBAL {} = {}", self.name, value);
            self.server.client(system)?.execute(system, &[statement])
        };
        set(&quote_value(&self.value))?;
        let stored = self.current_value(system)?;
        if self.is_same_value(&stored, system) {
            return Ok(());
        }
        for old in diff.changes.iter().map(|change| change.from.to_string()) {
            // The server shows `NULL` as empty text.
            set(&quote_value(&old)).or_else(|error| if old.is_empty() { set("NULL") } else { Err(error) })?;
        }
        Err(Error::message(format!(
            "cannot set {} to {:?}: the server stores {stored:?} instead, so the \
                 old value was restored; declare the stored value",
            self.name, self.value
        )))
    }

    fn effects(&self) -> Effects {
        self.server
            .effects()
            .write(Mysql::object_effect("variable", &self.name))
    }
}
