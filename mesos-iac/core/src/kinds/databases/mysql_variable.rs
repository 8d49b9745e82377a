use super::sql::{Mysql, option_file_method, require_converged};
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
        keyword if is_word(keyword, "_") => keyword.to_owned(),
        _ => item.to_owned(),
    };
    value.split(',').map(item).collect()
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
        if normalize_value(&current) != normalize_value(&self.value) {
            diff.push("value", current.as_str(), self.value.as_str());
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        let is_literal = is_number(&self.value) || matches!(self.value.to_ascii_lowercase().as_str(), "true" | "false");
        let value = if is_literal {
            self.value.clone()
        } else {
            Mysql::quote_string(&self.value)
        };
        let statement = format!("SET GLOBAL {} = {value}", self.name);
        self.server.client(system)?.execute(system, &[statement])?;
        require_converged(self, system, "declare the value that `plan` shows as the current one")
    }

    fn effects(&self) -> Effects {
        self.server
            .effects()
            .write(Mysql::object_effect("variable", &self.name))
    }
}
