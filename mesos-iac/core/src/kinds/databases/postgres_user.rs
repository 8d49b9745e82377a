use super::postgres_catalog::ROLE_ATTRIBUTES;
use super::sql::{
    EXISTS_PROPERTY, Postgres, Rows, existence_diff, port_method, require_converged, unknown_object_error,
};
use super::sql_password::{Password, redact_hash};
use crate::kinds::prelude::*;
use std::collections::BTreeMap;

const HASH_PROPERTY: &str = "hash method";

/// Ensures that a PostgreSQL user or role exists.
///
/// Attributes and memberships that are not declared stay unchanged. A new user can log in, unless `.login(false)` is
/// set. PostgreSQL refuses to drop a user who owns objects or has privileges.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(postgres_user("readers").login(false));
/// cx.add(postgres_user("shop").password(&Secret::from_env("SHOP_PASSWORD")).member_of(["readers"]));
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, Resource, Builder)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.postgres-user", key = key)]
#[builder(postgres_user, check = validate)]
pub struct PostgresUser {
    #[param(computed = key)]
    key: String,
    #[param(skip)]
    server: Postgres,
    #[param(argument)]
    name: String,
    /// Drops the user.
    #[param(absent)]
    present: bool,
    #[param(skip)]
    password: Option<Secret>,
    /// The managed attributes of the role, by SQL keyword, such as `login`.
    #[param(skip)]
    attributes: BTreeMap<String, bool>,
    /// Sets the maximum number of connections, or -1 for no limit.
    #[param(method = connection_limit(limit))]
    connection_limit: Option<i32>,
    /// The managed memberships, by role: `true` if the user must be a member, `false` if it must not.
    #[param(skip)]
    memberships: BTreeMap<String, bool>,
    /// True in the revocation of the password.
    #[param(skip)]
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    clears_password: bool,
}

#[reference]
impl PostgresUserBuilder {
    /// Sets the password. The secret holds either plain text or a SCRAM or MD5 verifier (a password hash). The server
    /// receives only a verifier.
    pub fn password(mut self, password: &Secret) -> Self {
        self.resource.password = Some(password.clone());
        self
    }

    /// Sets whether the user can log in.
    pub fn login(mut self, is_on: bool) -> Self {
        self.resource.attributes.insert("login".to_owned(), is_on);
        self
    }

    /// Sets whether the user bypasses all permission checks.
    pub fn superuser(mut self, is_on: bool) -> Self {
        self.resource.attributes.insert("superuser".to_owned(), is_on);
        self
    }

    /// Sets whether the user can create databases.
    pub fn createdb(mut self, is_on: bool) -> Self {
        self.resource.attributes.insert("createdb".to_owned(), is_on);
        self
    }

    /// Sets whether the user can create and change roles.
    pub fn createrole(mut self, is_on: bool) -> Self {
        self.resource.attributes.insert("createrole".to_owned(), is_on);
        self
    }

    /// Sets whether the user can start replication.
    pub fn replication(mut self, is_on: bool) -> Self {
        self.resource.attributes.insert("replication".to_owned(), is_on);
        self
    }

    /// Sets whether the user has the privileges of its roles without `SET ROLE`.
    pub fn inherit(mut self, is_on: bool) -> Self {
        self.resource.attributes.insert("inherit".to_owned(), is_on);
        self
    }

    /// Sets whether the user bypasses row-level security.
    pub fn bypassrls(mut self, is_on: bool) -> Self {
        self.resource.attributes.insert("bypassrls".to_owned(), is_on);
        self
    }

    /// Makes the user a member of these roles, and keeps other memberships.
    pub fn member_of(mut self, roles: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.resource
            .memberships
            .extend(roles.into_iter().map(|role| (role.into(), true)));
        self
    }

    /// Removes the user from these roles.
    pub fn not_member_of(mut self, roles: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.resource
            .memberships
            .extend(roles.into_iter().map(|role| (role.into(), false)));
        self
    }
}

port_method!(PostgresUserBuilder);

impl PostgresUser {
    fn key(&self) -> String {
        self.server.resource_key(&self.name)
    }

    /// Hashes the password into a verifier. The server's setting `password_encryption` selects SCRAM or MD5, unless
    /// a login of the user needs SCRAM.
    fn hash_password(&self, system: &dyn ReadSystem, secret: &Secret) -> Result<String> {
        let sql = "SELECT 'encryption', current_setting('password_encryption');";
        let rows = self.server.client(Postgres::ADMIN)?.query(system, sql)?;
        let [encryption] = rows.find_first(&["encryption"]).unwrap_or_default();
        let needs_scram = encryption == "md5" && self.needs_scram(system)?;
        let encryption = if needs_scram { "scram-sha-256" } else { encryption };
        let verifier = Password::reveal_for_postgres(system, secret)?.postgres_verifier(&self.name, encryption)?;

        if verifier.starts_with("md5") && self.needs_scram(system)? {
            return Err(Error::message(format!(
                "invalid password of `{}`: it is an MD5 verifier, but pg_hba.conf demands SCRAM; use the plain password",
                self.name
            )));
        }
        Ok(verifier)
    }

    /// Returns whether `pg_hba.conf` lets the user log in only with SCRAM somewhere, where an MD5 hash cannot work. A
    /// rule for all users counts only if no rule accepts MD5, because an old client may depend on that rule.
    fn needs_scram(&self, system: &dyn ReadSystem) -> Result<bool> {
        let name = Postgres::quote_string(&self.name);
        let sql = format!(
            "SELECT 'rule', auth_method, ({name} = ANY(user_name))::text FROM pg_hba_file_rules \
             WHERE user_name && ARRAY[{name}, 'all'] AND database <> ARRAY['replication'];"
        );
        let rows = self.server.client(Postgres::ADMIN)?.query(system, &sql)?;
        Ok(rows.has(&["rule", "scram-sha-256", "true"])
            || rows.has(&["rule", "scram-sha-256"]) && !rows.has(&["rule", "md5"]))
    }
}

impl PostgresUser {
    /// Returns the role and the grantor of each membership that contradicts `.inherit(…)`. Since PostgreSQL 16, that
    /// attribute is only the default for new memberships.
    fn memberships_with_other_inheritance<'r>(&'r self, rows: &'r Rows) -> impl Iterator<Item = [&'r str; 2]> {
        let differs = |[role, inherit, set, _]: &[&str; 4]| {
            self.memberships.get(*role) != Some(&false)
                && match self.attributes.get("inherit") {
                    Some(true) => *inherit == "false" && *set == "true",
                    Some(false) => *inherit == "true",
                    None => false,
                }
        };
        rows.find_all(&["member", &self.name])
            .filter(differs)
            .map(|[role, _, _, grantor]| [role, grantor])
    }
}

impl Pruning for PostgresUser {
    fn needs(&self, inverse: &dyn Resource, system: &dyn ReadSystem) -> bool {
        Postgres::has_moved(self, inverse, system)
    }
}

/// Lists each role whose only ties are privileges on tables and sequences, with its ID and their databases.
const ROLES_WITH_ONLY_PRIVILEGES: &str = "SELECT DISTINCT rolname, refobjid, datname \
    FROM pg_shdepend JOIN pg_roles ON refobjid = pg_roles.oid JOIN pg_database ON dbid = pg_database.oid \
    WHERE (rolname || datname) !~ '[[:cntrl:]]' \
    AND refobjid NOT IN (SELECT refobjid FROM pg_shdepend WHERE deptype <> 'a' OR classid <> 'pg_class'::regclass);";

impl PostgresUser {
    /// Revokes the privileges that alone block the removal of the user. Default privileges leave them on each new table.
    fn revoke_last_privileges(&self, system: &dyn System) -> Result<()> {
        let rows = self
            .server
            .client(Postgres::ADMIN)?
            .query(system, ROLES_WITH_ONLY_PRIVILEGES)?;
        for [id, database] in rows.find_all(&[&self.name]) {
            let revoke = format!(
                "DO $$ DECLARE one regclass; BEGIN \
                 FOR one IN SELECT DISTINCT oid FROM pg_class, aclexplode(relacl) WHERE grantee = {id} LOOP \
                 EXECUTE format('REVOKE ALL ON %s FROM %I', one, pg_get_userbyid({id})); END LOOP; END $$"
            );
            self.server.client(database)?.execute(system, &[revoke])?;
        }
        Ok(())
    }
}

impl Converge for PostgresUser {
    merge_method!({
        key: equal, server: equal, name: equal, present: equal, password: either, connection_limit: either,
        attributes: entries, memberships: entries, clears_password: equal,
    });

    fn validate(&self) -> Result<()> {
        Postgres::check_name("user name", &self.name)?;
        self.memberships
            .keys()
            .try_for_each(|role| Postgres::check_name("role name", role))?;
        if self.name.starts_with("pg_") || ["public", "PUBLIC", "none"].contains(&&*self.name) {
            return Err(invalid_error(
                "user name",
                &self.name,
                "a name that PostgreSQL does not reserve",
            ));
        }
        if self.memberships.contains_key(&self.name) {
            return Err(invalid_error("membership", &self.name, "a role other than the user"));
        }
        let is_off = |attribute: &str| self.attributes.get(attribute) == Some(&false);
        if self.name == Postgres::ADMIN && (!self.present || is_off("login") || is_off("superuser")) {
            return Err(Error::message(
                "cannot drop or restrict the user `postgres`: mesos-iac logs in as this superuser",
            ));
        }
        match self.connection_limit {
            Some(limit @ ..-1) => Err(invalid_error("connection limit", &limit.to_string(), "-1 or more")),
            _ => Ok(()),
        }
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let rows = self.server.server_rows(system)?;
        let user = rows.find_first::<{ 2 + ROLE_ATTRIBUTES.len() }>(&["user", &self.name]);
        let mut diff = existence_diff(user.is_some(), self.present);
        if !self.present {
            return Ok(diff.into());
        }
        for (index, (keyword, _)) in ROLE_ATTRIBUTES.into_iter().enumerate() {
            let current = user.map(|user| user[2 + index] == "true");
            diff.compare(keyword, current, self.attributes.get(keyword).copied());
        }
        let limit = self.connection_limit.map(|limit| limit.to_string());
        diff.compare("connection limit", user.map(|[limit, ..]| limit), limit.as_deref());
        if let Some(secret) = &self.password {
            let password = Password::reveal_for_postgres(system, secret)?;
            match user.map(|[_, stored, ..]| stored) {
                None | Some("") => diff.push("password", Shown::Absent, Shown::Secret),
                Some(stored) if password.matches_postgres_hash(&self.name, stored)? => {
                    if stored.starts_with("md5") && !password.is_verifier() && self.needs_scram(system)? {
                        diff.push(HASH_PROPERTY, "MD5", "SCRAM-SHA-256");
                    }
                }
                Some(_) => diff.push("password", Shown::Secret, Shown::Secret),
            }
        }
        if self.clears_password && user.is_some_and(|[_, stored, ..]| !stored.is_empty()) {
            diff.push("password", Shown::Secret, Shown::Absent);
        }
        for (role, &desired) in &self.memberships {
            if desired && !rows.has(&["user", role]) {
                return Err(unknown_object_error("role", role));
            }
            // The creator of a role gets a row that only lets it administer the role.
            let is_member = rows
                .find_all(&["member", &self.name, role])
                .any(|options| !desired || options != ["false"; 2]);
            diff.compare(&format!("member of {role}"), Some(is_member), Some(desired));
        }
        for [role, _] in self.memberships_with_other_inheritance(&rows) {
            let desired = self.attributes.get("inherit").copied();
            diff.compare(
                &format!("inherits from {role}"),
                desired.map(|desired| !desired),
                desired,
            );
        }
        Ok(diff.into())
    }

    fn check_in_run(&self, system: &dyn ReadSystem, run: &RunContext<'_>) -> Result<Check> {
        let mut with_login = self.clone();
        if run.was_revoked() {
            with_login.attributes.entry("login".to_owned()).or_insert(true);
        }
        with_login.check(system)
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        let client = self.server.client(Postgres::ADMIN)?;
        let name = Postgres::quote_identifier(&self.name);
        // A session outlasts the login of its user. That of a dropped user has no name.
        let end_sessions = |user: &str| {
            format!(
                "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usesysid IS NOT NULL \
                 AND usename IS NOT DISTINCT FROM {user} AND pid <> pg_backend_pid()"
            )
        };
        if !self.present {
            self.revoke_last_privileges(system)?;
            return client.execute(system, &[format!("DROP ROLE {name}"), end_sessions("NULL")]);
        }
        let secret = self
            .password
            .as_ref()
            .filter(|_| diff.has("password") || diff.has(HASH_PROPERTY));
        let verifier = secret.map(|secret| self.hash_password(system, secret)).transpose()?;
        let verb = if diff.has(EXISTS_PROPERTY) { "CREATE" } else { "ALTER" };
        let mut words = vec![format!("{verb} USER {name}")];
        for (keyword, _) in ROLE_ATTRIBUTES.into_iter().filter(|(keyword, _)| diff.has(keyword)) {
            // Only a login that a revocation has ended changes without a declaration.
            let is_on = self.attributes.get(keyword) != Some(&false);
            words.push(format!("{}{keyword}", if is_on { "" } else { "no" }));
        }
        words.extend(self.connection_limit.map(|limit| format!("CONNECTION LIMIT {limit}")));
        words.extend(
            verifier
                .iter()
                .map(|verifier| format!("PASSWORD {}", Postgres::quote_string(verifier))),
        );
        words.extend(self.clears_password.then(|| "PASSWORD NULL".to_owned()));
        let mut statements = vec!["BEGIN".to_owned(), words.join(" ")];
        let rows = self.server.server_rows(system)?;
        let inherits = self.attributes.get("inherit").copied().unwrap_or_else(|| {
            rows.find_first::<8>(&["user", &self.name])
                .is_none_or(|[.., inherits]| inherits == "true")
        });
        for [role, grantor] in self
            .memberships_with_other_inheritance(&rows)
            .map(|names| names.map(Postgres::quote_identifier))
        {
            statements.push(format!(
                "GRANT {role} TO {name} WITH INHERIT {inherits} GRANTED BY {grantor}"
            ));
        }
        for (role, is_member) in &self.memberships {
            if diff.has(&format!("member of {role}")) {
                let has_row = rows.has(&["member", &self.name, role]);
                let role = Postgres::quote_identifier(role);
                statements.push(match is_member {
                    true if has_row => format!("GRANT {role} TO {name} WITH INHERIT {inherits}, SET true"),
                    true => format!("GRANT {role} TO {name}"),
                    false => format!("REVOKE {role} FROM {name}"),
                });
            }
        }
        statements.push("COMMIT".to_owned());
        let loses_login = diff.has("login") && self.attributes.get("login") == Some(&false);
        statements.extend(loses_login.then(|| end_sessions(&Postgres::quote_string(&self.name))));
        client
            .execute(system, &statements)
            .map_err(|error| redact_hash(error, verifier.as_deref()))?;
        match self.memberships.values().all(|is_member| *is_member) {
            true => Ok(()),
            false => require_converged(self, system, "revoke the membership as the user who granted it"),
        }
    }

    fn creates(&self, _: &dyn ReadSystem, diff: &Diff, _: bool) -> Result<bool> {
        Ok(self.present && diff.has(EXISTS_PROPERTY))
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        let inverse = Self {
            key: self.key.clone(),
            server: self.server,
            name: self.name.clone(),
            ..Self::default()
        };
        self.present.then(|| Box::new(inverse) as _)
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
            .write(server.object_effect("user", &self.name))
            .removing(!self.present);
        effects
            .reads
            .extend(self.memberships.keys().map(|role| server.object_effect("user", role)));
        effects
            .provides
            .extend((!self.present).then(|| server.dropped_users_effect()));
        effects
    }

    fn programs(&self) -> Vec<&str> {
        vec!["psql"]
    }
}

impl Access for PostgresUser {
    fn grants(&self) -> Vec<Grant> {
        let bare = || Self {
            key: self.key.clone(),
            server: self.server,
            name: self.name.clone(),
            present: true,
            ..Self::default()
        };
        let grant =
            |right: &str, revocation| Grant::new(format!("{right} of PostgreSQL user {}", self.key), revocation);
        let without = |name: &str| {
            grant(
                name,
                Self {
                    attributes: [(name.to_owned(), false)].into(),
                    ..bare()
                },
            )
        };
        let mut grants = Vec::from_iter(self.password.as_ref().map(|_| {
            grant(
                "password",
                Self {
                    clears_password: true,
                    ..bare()
                },
            )
        }));

        for (role, _) in self.memberships.iter().filter(|(_, is_member)| **is_member) {
            grants.push(grant(
                &format!("role {role}"),
                Self {
                    memberships: [(role.clone(), false)].into(),
                    ..bare()
                },
            ));
        }
        if self.name != Postgres::ADMIN {
            let rights = self
                .attributes
                .iter()
                .filter(|(name, is_on)| **is_on && *name != "inherit");
            grants.extend(rights.map(|(name, _)| without(name)));
            grants.extend((!self.attributes.contains_key("login")).then(|| without("login").of_created_account()));
        }
        grants.retain(|_| self.present);
        grants
    }

    fn serves_programs(&self) -> bool {
        true
    }

    fn outlasts_restarts(&self) -> bool {
        true
    }

    fn narrow_revocation(&self, revocation: Box<dyn Resource>) -> Option<Box<dyn Resource>> {
        let own = as_kind::<Self>(&*revocation)?;
        let decides = own.attributes.keys().any(|name| self.attributes.contains_key(name))
            || own.memberships.keys().any(|role| self.memberships.contains_key(role));
        Some(revocation).filter(|_| self.present && !decides)
    }

    fn is_needless(&self, system: &dyn ReadSystem) -> bool {
        self.server
            .server_rows(system)
            .is_ok_and(|rows| !rows.has(&["user", &self.name]))
    }
}
