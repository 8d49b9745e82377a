use crate::lint::LintCx;
use crate::lint_rule;
use crate::model::{Level, Lint};

/// Lint for an sshd configuration that lets root log in with a password.
pub static SSH_ROOT_LOGIN: Lint = Lint {
    name: "ssh-root-login",
    level: Level::Warning,
    summary: "sshd lets root log in with a password",
    page: include_str!("../pages/ssh-root-login.md"),
};

lint_rule!(check_ssh => [&SSH_ROOT_LOGIN]);

fn check_ssh(cx: &LintCx<'_>) {
    for host in cx.hosts() {
        let configured = host.files().iter().filter(|file| {
            file.path == "/etc/ssh/sshd_config"
                || (file.path.starts_with("/etc/ssh/sshd_config.d/") && file.path.strip_suffix(".conf").is_some())
        });
        for file in configured {
            // Look for `PermitRootLogin yes` on any line, even if an sshd `Match` block limits the setting to some
            // connections.
            let permits_password = |line: &str| {
                let mut words = line
                    .split(|c: char| c.is_ascii_whitespace() || c == '=')
                    .filter(|word| !word.is_empty());
                let has_keyword = words
                    .next()
                    .is_some_and(|word| word.eq_ignore_ascii_case("PermitRootLogin"));
                has_keyword
                    && words
                        .next()
                        .is_some_and(|value| value.trim_matches('"').eq_ignore_ascii_case("yes"))
            };
            if let Some(line) = file.text.lines().position(permits_password) {
                let message = format!("line {} of {} lets root log in with a password", line + 1, file.path);
                cx.report(
                    SSH_ROOT_LOGIN
                        .finding(message)
                        .on(host.name())
                        .of(file.id)
                        .hint("set `PermitRootLogin` to `prohibit-password` (keys only) or `no` (no root login)"),
                );
            }
        }
    }
}
