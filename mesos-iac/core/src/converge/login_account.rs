//! Saves and restores what a login needs of its account. Other accounts stay as they are, because a package may have
//! created them in the meantime.

use super::undo::read_path_state;
use crate::model::{Account, FileWrite, Result, System};
use crate::state::UndoStep;
use crate::words::AbsPath;

const DATABASES: [&str; 4] = ["/etc/passwd", "/etc/shadow", "/etc/group", "/etc/gshadow"];

/// Returns the steps that restore the lines of an account, its key file, and the attributes of its home. Omits what is
/// unreadable, such as a home on a file server.
pub(super) fn save_account(system: &dyn System, name: &str, account: &Account) -> Vec<UndoStep> {
    let databases = DATABASES.into_iter().filter_map(|path| {
        let path = AbsPath::new(path).ok()?;
        let text = String::from_utf8(system.read(&path).ok()??).ok()?;
        let is_own = |line: &&str| match lists_groups(&path) {
            true => key_of(line) == account.group || members_of(line).any(|member| member == name),
            false => key_of(line) == name,
        };
        let lines = text.lines().filter(is_own).map(str::to_owned).collect();
        let name = name.to_owned();
        Some(UndoStep::Account { path, name, lines })
    });

    // Steps are undone from the last one, and a directory must exist before its entries.
    let paths = ["/.ssh/authorized_keys", "/.ssh", ""].into_iter().filter_map(|below| {
        let path = AbsPath::new(format!("{}{below}", account.home)).ok()?;
        let before = read_path_state(system, &path, false).ok()?;
        Some(UndoStep::Path { path, before })
    });
    databases.chain(paths).collect()
}

/// Returns a step that changes nothing, but shows that a revert restores the account `name`.
pub(super) fn refer_to_saved_account(name: &str) -> Option<UndoStep> {
    let (path, name) = (AbsPath::new(DATABASES[0]).ok()?, name.to_owned());
    Some(UndoStep::Account {
        path,
        name,
        lines: Vec::new(),
    })
}

/// Restores the `saved` lines of a database. Returns whether that changes the file.
pub(super) fn restore_account(system: &dyn System, path: &AbsPath, name: &str, saved: &[String]) -> Result<bool> {
    let content = system.read(path)?.unwrap_or_default();
    let Ok(text) = str::from_utf8(&content) else {
        return Ok(false);
    };
    let restored = restore_lines(text, name, saved, lists_groups(path));
    if restored.lines().eq(text.lines()) {
        return Ok(false);
    }
    system.write_file(path, &FileWrite::new(restored.as_bytes()))?;
    Ok(true)
}

fn restore_lines(text: &str, name: &str, saved: &[String], lists_groups: bool) -> String {
    let mut lines = Vec::new();
    for line in text.lines() {
        let before = saved
            .iter()
            .find(|before| key_of(before) == key_of(line))
            .map(String::as_str);
        let was_member = before.is_some_and(|before| members_of(before).any(|member| member == name));
        let Some((fields, _)) = before.unwrap_or(line).rsplit_once(':').filter(|_| lists_groups) else {
            lines.push(before.unwrap_or(line).to_owned());
            continue;
        };

        let mut members: Vec<&str> = members_of(line)
            .filter(|member| was_member || *member != name)
            .collect();
        if was_member && !members.contains(&name) {
            members.push(name);
        }
        lines.push(format!("{fields}:{}", members.join(",")));
    }

    let removed = saved
        .iter()
        .filter(|before| text.lines().all(|line| key_of(line) != key_of(before)));
    lines.extend(removed.cloned());
    lines.join("\n") + "\n"
}

fn lists_groups(path: &AbsPath) -> bool {
    DATABASES[2..].contains(&path.as_str())
}

fn key_of(line: &str) -> &str {
    line.split(':').next().unwrap_or_default()
}

fn members_of(line: &str) -> impl Iterator<Item = &str> {
    let members = line.rsplit(':').next().unwrap_or_default().split(',');
    members.filter(|member| !member.is_empty())
}

#[cfg(test)]
mod tests {
    use super::restore_lines;

    #[test]
    fn only_the_login_is_restored() {
        let saved = ["sudo:x:27:leaver,deploy", "deploy:x:1000:", "ops:x:1001:deploy"].map(str::to_owned);
        let now = "adm:x:4:kim,deploy\nsudo:x:27:kim\ndeploy:x:2000:\nnginx:x:99:\n";
        let expected = "adm:x:4:kim\nsudo:x:27:kim,deploy\ndeploy:x:1000:\nnginx:x:99:\nops:x:1001:deploy\n";
        assert_eq!(restore_lines(now, "deploy", &saved, true), expected);

        let saved = ["deploy:x:1000:1000::/home/deploy:/bin/sh".to_owned()];
        let now = "deploy:x:1000:1000::/home/deploy:/bin/zsh\nkim:x:1:1::/:/bin/zsh\n";
        let expected = "deploy:x:1000:1000::/home/deploy:/bin/sh\nkim:x:1:1::/:/bin/zsh\n";
        assert_eq!(restore_lines(now, "deploy", &saved, false), expected);
    }
}
