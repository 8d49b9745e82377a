use crate::lint::{LintCx, LintHost, RenderedFile};
use crate::lint_rule;
use crate::model::{Level, Lint};
use crate::words::glob::matches_glob;

/// Lint for an sshd configuration that lets root log in with a password.
pub static SSH_ROOT_LOGIN: Lint = Lint {
    name: "ssh-root-login",
    level: Level::Warning,
    summary: "sshd lets root log in with a password",
    page: include_str!("../pages/ssh-root-login.md"),
};

lint_rule!(check_ssh => [&SSH_ROOT_LOGIN]);

/// A line of the configuration that may apply to root.
struct Setting<'h> {
    file: &'h RenderedFile<'h>,
    line: usize,
    /// The keyword and its values, in lower case.
    words: Vec<String>,
    is_conditional: bool,
}

/// Adds the settings of a file and of the drop-ins that it includes, in the order in which sshd reads them.
fn read_settings<'h>(
    file: &'h RenderedFile<'h>,
    drop_ins: &mut Vec<&'h RenderedFile<'h>>,
    settings: &mut Vec<Setting<'h>>,
) {
    let (mut is_conditional, mut may_be_root) = (false, true);
    for (text, line) in file.text.lines().zip(1..) {
        let text = text.split('#').next().unwrap_or_default().to_ascii_lowercase();
        let words: Vec<&str> = text
            .split([' ', '\t', '=', '"'])
            .filter(|word| !word.is_empty())
            .collect();
        match words.as_slice() {
            ["match", criteria @ ..] => {
                is_conditional = true;
                let excludes_root = |pair: &[&str]| matches!(pair, ["user", names] if !names.split(',').any(|name| matches_glob(name, "root")));
                may_be_root = !criteria.chunks(2).any(excludes_root);
            }
            ["include", pattern] if pattern.ends_with("sshd_config.d/*.conf") && !is_conditional => {
                for drop_in in std::mem::take(drop_ins) {
                    read_settings(drop_in, drop_ins, settings);
                }
            }
            [_, _, ..] if may_be_root => {
                let words = words.iter().copied().map(str::to_owned).collect();
                settings.push(Setting {
                    file,
                    line,
                    words,
                    is_conditional,
                });
            }
            _ => {}
        }
    }
}

fn settings_of<'h>(host: &'h LintHost<'h>) -> Vec<Setting<'h>> {
    let files = host.files_in("/etc/ssh/sshd_config.d");
    let mut drop_ins: Vec<_> = files
        .filter_map(|(name, file)| name.strip_suffix(".conf").map(|_| file))
        .collect();
    drop_ins.sort_by_key(|file| file.path);
    let mut settings = Vec::new();
    if let Some(main) = host.file("/etc/ssh/sshd_config") {
        read_settings(main, &mut drop_ins, &mut settings);
    }
    for file in drop_ins {
        read_settings(file, &mut Vec::new(), &mut settings);
    }
    settings
}

/// Returns the lines of a setting that can be in force: those in `Match` blocks, and the first of the others.
fn in_force<'h>(settings: &'h [Setting<'h>], keywords: &[&str]) -> Vec<&'h Setting<'h>> {
    let named = settings
        .iter()
        .filter(|setting| keywords.contains(&setting.words[0].as_str()));
    let (mut lines, global): (Vec<_>, Vec<_>) = named.partition(|setting| setting.is_conditional);
    lines.extend(global.first().copied());
    lines
}

fn check_ssh(cx: &LintCx<'_>) {
    for host in cx.hosts() {
        let settings = settings_of(host);
        let is_always = |keywords: &[&str], value: &str| {
            let lines = in_force(&settings, keywords);
            let mut values = lines.iter().flat_map(|line| &line.words[1..]);
            lines.iter().any(|line| !line.is_conditional)
                && values.all(|list| list.split(',').any(|item| item == value))
        };
        let has_no_passwords = is_always(&["passwordauthentication"], "no");
        let has_no_prompts = is_always(
            &["kbdinteractiveauthentication", "challengeresponseauthentication"],
            "no",
        ) || is_always(&["usepam"], "no");
        if has_no_passwords && has_no_prompts || is_always(&["authenticationmethods"], "publickey") {
            continue;
        }
        let condition = if has_no_passwords {
            ", unless the host sets `KbdInteractiveAuthentication no`"
        } else {
            ""
        };
        for Setting { file, line, words, .. } in in_force(&settings, &["permitrootlogin"]) {
            if words[1] == "yes" {
                let message = format!(
                    "line {line} of {} lets root log in with a password{condition}",
                    file.path
                );
                let finding = SSH_ROOT_LOGIN.finding(message).on(host.name()).of(file.id);
                cx.report(
                    finding.hint("set `PermitRootLogin` to `prohibit-password` (keys only) or `no` (no root login)"),
                );
            }
        }
    }
}
