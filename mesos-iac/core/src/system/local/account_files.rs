//! Parsers for `/etc/passwd`, `/etc/group` and `/etc/nsswitch.conf`.

use crate::sort::OrderBy as _;
use std::collections::HashMap;

/// A line of `/etc/passwd`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct User {
    pub name: String,
    pub uid: u32,
    pub gid: u32,
    pub comment: String,
    pub home: String,
    pub shell: String,
}

impl User {
    /// Parses a line. Returns `None` for lines that the C library ignores.
    pub(super) fn parse(line: &str) -> Option<Self> {
        let mut fields = line.split(':');
        let mut next = || fields.next();
        let (name, _password, uid, gid) = (next()?, next()?, next()?, next()?);
        let (comment, home, shell) = (next()?, next()?, next().unwrap_or_default());
        Some(Self {
            name: parse_entry_name(name)?,
            uid: uid.parse().ok()?,
            gid: gid.parse().ok()?,
            comment: comment.to_owned(),
            home: home.to_owned(),
            shell: shell.to_owned(),
        })
    }
}

/// A line of `/etc/group`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Group {
    pub name: String,
    pub gid: u32,
    pub members: Vec<String>,
}

impl Group {
    /// Parses a line. Returns `None` for lines that the C library ignores.
    pub(super) fn parse(line: &str) -> Option<Self> {
        let mut fields = line.split(':');
        let mut next = || fields.next();
        let (name, _password, gid, members) = (next()?, next()?, next()?, next().unwrap_or_default());
        Some(Self {
            name: parse_entry_name(name)?,
            gid: gid.parse().ok()?,
            members: members
                .split(',')
                .filter(|member| !member.is_empty())
                .map(str::to_owned)
                .collect(),
        })
    }
}

/// Returns the name of an entry. Returns `None` if the name is empty, starts with `#` (a comment), or starts with `+`
/// or `-` (a NIS entry).
fn parse_entry_name(name: &str) -> Option<String> {
    (!name.is_empty() && !name.starts_with(['#', '+', '-'])).then(|| name.to_owned())
}

/// Users or groups, indexed by name and by ID. If there are duplicates, the first one wins, as in the C library.
#[derive(Debug)]
pub(super) struct AccountTable<T> {
    all: Vec<T>,
    names: HashMap<String, usize>,
    numbers: HashMap<u32, usize>,
}

pub(super) type Passwd = AccountTable<User>;
pub(super) type Groups = AccountTable<Group>;

impl<T> AccountTable<T> {
    fn parse_and_index(content: &[u8], parse: fn(&str) -> Option<T>, keys: fn(&T) -> (&str, u32)) -> Self {
        let text = String::from_utf8_lossy(content);
        let all: Vec<T> = text.lines().filter_map(parse).collect();
        let mut names = HashMap::with_capacity(all.len());
        let mut numbers = HashMap::with_capacity(all.len());
        for (index, entry) in all.iter().enumerate() {
            let (name, number) = keys(entry);
            names.entry(name.to_owned()).or_insert(index);
            numbers.entry(number).or_insert(index);
        }
        Self { all, names, numbers }
    }

    pub(super) fn by_name(&self, name: &str) -> Option<&T> {
        self.names.get(name).and_then(|index| self.all.get(*index))
    }

    pub(super) fn by_id(&self, number: u32) -> Option<&T> {
        self.numbers.get(&number).and_then(|index| self.all.get(*index))
    }
}

impl AccountTable<User> {
    pub(super) fn parse(content: &[u8]) -> Self {
        Self::parse_and_index(content, User::parse, |user| (&user.name, user.uid))
    }
}

impl AccountTable<Group> {
    pub(super) fn parse(content: &[u8]) -> Self {
        Self::parse_and_index(content, Group::parse, |group| (&group.name, group.gid))
    }

    /// Returns the sorted names of the groups that list a user as a member.
    pub(super) fn names_of_groups_with_member(&self, user: &str) -> Vec<String> {
        let groups = self
            .all
            .iter()
            .filter(|group| group.members.iter().any(|member| member == user));
        let mut names: Vec<String> = groups.map(|group| group.name.clone()).collect();
        names.order();
        names.dedup();
        names
    }
}

/// Sources of users and groups in `/etc/nsswitch.conf`.
#[derive(Debug, Default)]
pub(super) struct NsswitchSources {
    external_databases: Vec<String>,
}

impl NsswitchSources {
    /// Sources in `nsswitch.conf` that count as local. `systemd` is among them, because it adds only temporary
    /// accounts: the dynamic users of running units.
    const LOCAL_SOURCES: [&'static str; 3] = ["files", "compat", "systemd"];

    pub(super) fn parse(content: &[u8]) -> Self {
        let text = String::from_utf8_lossy(content);
        let lines = text.lines().filter_map(|line| line.split('#').next()?.split_once(':'));
        let has_external_source = |sources: &str| {
            let mut words = sources
                .split_whitespace()
                .filter(|word| !word.starts_with('[') && !word.ends_with(']'));
            words.any(|word| !Self::LOCAL_SOURCES.contains(&word))
        };
        let external_databases = lines
            .filter(|(_, sources)| has_external_source(sources))
            .map(|(database, _)| database.trim().to_owned());
        Self {
            external_databases: external_databases.collect(),
        }
    }

    /// Returns whether a database, such as `passwd`, may have entries that are not in its local file.
    pub(super) fn may_have_external_entries(&self, database: &str) -> bool {
        self.external_databases.iter().any(|name| name == database)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_users_like_the_c_library() {
        let text = "root:x:0:0:root:/root:/bin/bash\n\n# a comment\n+nis::::::\nbroken:x:a:0:::\n\
                    zookeeper:x:110:116:ZooKeeper,,,:/var/lib/zookeeper:/usr/sbin/nologin\ntoor:x:0:0::/root:\n";
        let passwd = Passwd::parse(text.as_bytes());
        assert_eq!(passwd.all.len(), 3);
        assert_eq!(passwd.by_id(0).unwrap().name, "root");
        let user = passwd.by_name("zookeeper").unwrap();
        assert_eq!((user.uid, user.gid, user.comment.as_str()), (110, 116, "ZooKeeper,,,"));
        assert_eq!(
            (user.home.as_str(), user.shell.as_str()),
            ("/var/lib/zookeeper", "/usr/sbin/nologin")
        );
        assert!(passwd.by_name("+nis").is_none() && passwd.by_name("broken").is_none());
    }

    #[test]
    fn finds_the_groups_of_a_member() {
        let groups = Groups::parse(b"root:x:0:\nwheel:x:10:bob,alice\nadm:x:4:alice\n");
        assert_eq!(groups.by_name("wheel").unwrap().members, ["bob", "alice"]);
        assert_eq!(groups.names_of_groups_with_member("alice"), ["adm", "wheel"]);
        assert!(groups.names_of_groups_with_member("root").is_empty());
    }

    #[test]
    fn finds_sources_other_than_files() {
        let sources = NsswitchSources::parse(b"# x\npasswd: files systemd # sss\ngroup: files [!UNAVAIL=return] sss\n");
        assert!(!sources.may_have_external_entries("passwd"));
        assert!(sources.may_have_external_entries("group"));
        assert!(!NsswitchSources::parse(b"").may_have_external_entries("passwd"));
    }
}
