//! docs/guide/secrets.md

mod line_7 {
use mesos_iac::prelude::*;

#[derive(Attributes)]
struct App {
    #[attr(default = Secret::from_env("DATABASE_PASSWORD"))]
    database_password: Secret,
}

#[derive(Role, Clone)]
#[role(name = "app", attributes = App)]
#[resource(file("/etc/app.conf").content(template!(source = "password = {{ database_password }}\n", App)))]
#[resource(file("/etc/app.key").content(Secret::from_file("keys/app.pem")).owner("app"))]
struct Application;
}

mod line_75 {
use mesos_iac::prelude::*;

#[derive(Role, Clone)]
#[role(name = "admin")]
#[resource(user("admin").password(Secret::from_age("secrets.yaml.age#admin")))]
struct Admin;
}

mod line_94 {
use mesos_iac::prelude::*;

#[derive(Role, Clone)]
#[role(name = "database-user")]
struct DatabaseUser;

impl Declares for DatabaseUser {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let password = Secret::from_env("DATABASE_PASSWORD");
        let config = cx.add(file("/etc/shop/password").content(password.clone()));
        let sql = Content::text("ALTER ROLE shop PASSWORD '").and(SecretForm::Sql.of(&password)).and(Content::text("';\n"));
        let psql = command(["psql", "--set", "ON_ERROR_STOP=1"]).user("postgres").input(sql);
        cx.add(psql.refresh_only().rerun_on(config));
        Ok(())
    }
}
}

mod line_121 {
fn main() {
use mesos_iac::prelude::*;

let token: Secret = Secret::from_env("TOKEN");
let content = Content::text("{\"token\": \"").and(SecretForm::Json.of(&token)).and(Content::text("\"}\n"));
assert_eq!(content.to_string(), "{\"token\": \"«env:TOKEN»\"}\n");
}
}

mod line_153 {
fn main() {
use mesos_iac::prelude::*;

#[derive(Template)]
#[template(source = "{\"token\": \"{{ token }}\"}\n")]
struct Config {
    token: FormedSecret,
}

let token = SecretForm::Json.of(&Secret::from_env("TOKEN"));
let content = Config { token }.render().unwrap();
assert_eq!(content.to_string(), "{\"token\": \"«env:TOKEN»\"}\n");
}
}
