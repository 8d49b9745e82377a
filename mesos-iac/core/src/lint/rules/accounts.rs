//! Lint for resources that need an account which the definition removes.

use crate::kinds::{Command, Group, User};
use crate::lint::{Level, Lint, LintCx};
use crate::lint_rule;
use crate::model::{Effect, Entry};

/// Lint for a key, a membership or a file of a user or group that is declared as absent.
pub static ABSENT_ACCOUNT: Lint = Lint {
    name: "absent-account",
    level: Level::Warning,
    summary: "a resource needs a user or group that is declared as absent",
    page: include_str!("../pages/absent-account.md"),
};

lint_rule!(check_accounts => [&ABSENT_ACCOUNT]);

fn check_accounts(cx: &LintCx<'_>) {
    for host in cx.hosts() {
        for account in host.catalog().resources() {
            let Some(removed) = removed_account(account) else {
                continue;
            };

            for entry in host.catalog().resources().filter(|entry| needs(entry, &removed)) {
                let finding = ABSENT_ACCOUNT.finding(format!(
                    "{} needs {}, which is declared as absent",
                    entry.id, account.id
                ));
                let hint = "delete this declaration, or give it another owner";
                cx.report(finding.on(host.name()).of(&entry.id).hint(hint));
            }
        }
    }
}

fn removed_account(entry: &Entry) -> Option<Effect> {
    let is_account = entry.as_kind::<User>().is_some() || entry.as_kind::<Group>().is_some();
    let effects = is_account
        .then(|| entry.resource.behavior().effects())
        .filter(|effects| effects.removes)?;
    effects
        .writes
        .into_iter()
        .find(|effect| matches!(effect, Effect::User(_) | Effect::Group(_)))
}

/// Returns whether a resource fails in each run after the removal. A command may run only before it.
fn needs(entry: &Entry, account: &Effect) -> bool {
    let effects = entry.resource.behavior().effects();
    !effects.removes
        && !effects.writes.is_empty()
        && effects.reads.contains(account)
        && entry.as_kind::<Command>().is_none()
}
