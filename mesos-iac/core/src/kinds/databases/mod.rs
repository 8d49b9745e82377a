//! Databases, users and privileges of PostgreSQL and MySQL.

mod mysql_database;
mod mysql_privileges;
mod mysql_user;
mod mysql_variable;
mod postgres_catalog;
mod postgres_database;
mod postgres_extension;
mod postgres_privileges;
mod postgres_schema;
mod postgres_user;
mod sql;
mod sql_password;
mod sql_privileges;
mod statements;

pub use mysql_database::{MysqlDatabase, MysqlDatabaseBuilder, mysql_database};
pub use mysql_privileges::{MysqlPrivileges, MysqlPrivilegesBuilder, mysql_privileges};
pub use mysql_user::{MysqlUser, MysqlUserBuilder, mysql_user};
pub use mysql_variable::{MysqlVariable, MysqlVariableBuilder, mysql_variable};
pub use postgres_database::{PostgresDatabase, PostgresDatabaseBuilder, postgres_database};
pub use postgres_extension::{PostgresExtension, PostgresExtensionBuilder, postgres_extension};
pub use postgres_privileges::{PostgresPrivileges, PostgresPrivilegesBuilder, postgres_privileges};
pub use postgres_schema::{PostgresSchema, PostgresSchemaBuilder, postgres_schema};
pub use postgres_user::{PostgresUser, PostgresUserBuilder, postgres_user};
pub use statements::{SqlStatements, SqlStatementsBuilder, mysql_statements, postgres_statements};

pub(crate) fn is_database(id: &crate::words::ResourceId) -> bool {
    use crate::model::Kind as _;
    [MysqlDatabase::KIND, PostgresDatabase::KIND].contains(&id.kind.as_str())
}
