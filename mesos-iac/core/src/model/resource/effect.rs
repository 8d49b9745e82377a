use crate::model::Invocation;
use crate::words::{AbsPath, CommandLine};
use serde::{Deserialize, Serialize};
use std::fmt;

/// A part of a host that a resource reads, owns or provides, such as a file or a user. Comparing the effects of
/// resources reveals their automatic dependencies and their conflicts.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Effect {
    /// A file, directory or link.
    Path(AbsPath),
    /// Everything below a directory. A resource can read this effect, but cannot own it.
    Tree(AbsPath),
    /// The list of all entries in a directory, including unmanaged ones. A resource can read this effect, for example
    /// to remove unmanaged entries, but cannot own it.
    Entries(AbsPath),
    /// A package, by name.
    Package(String),
    /// All declared packages. A resource can read or provide this effect, but cannot own it.
    Packages,
    /// The debconf answers of the named package.
    Debconf(String),
    /// A unit, by its full name (`zookeeper.service`).
    Unit(String),
    /// A user, by name.
    User(String),
    /// A numeric user id.
    Uid(u32),
    /// A group, by name.
    Group(String),
    /// A numeric group id.
    Gid(u32),
    /// A TCP port with a listener.
    Port(u16),
    /// A package repository, by name.
    Repository(String),
    /// All package repositories. A resource can read this effect, but cannot own it.
    Repositories,
    /// A named part of a file, such as a line. Resources that read the file are applied after the resources that own
    /// parts of the file.
    FilePart(AbsPath, String),
    /// An object that a program manages, such as a container. The fields are the object's type and name.
    Object(String, String),
    /// The owners and modes of everything in a directory.
    Permissions(AbsPath),
    /// The `chattr` attributes of a file or directory.
    Flags(AbsPath),
    /// The file system that is mounted at a path. A resource that reads this effect comes after all mounts at, above
    /// and below the path.
    Mount(AbsPath),
    /// Any other setting that only one resource may manage. The text describes the setting, such as `default locale`.
    Setting(String),
}

impl fmt::Display for Effect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Path(path) => write!(f, "path {path}"),
            Self::Tree(path) => write!(f, "everything below {path}"),
            Self::Entries(path) => write!(f, "all entries of {path}"),
            Self::Permissions(path) => write!(f, "the permissions of everything in {path}"),
            Self::Flags(path) => write!(f, "the set of file attributes of {path}"),
            Self::Package(name) => write!(f, "package {name}"),
            Self::Packages => f.write_str("every package"),
            Self::Debconf(name) => write!(f, "the debconf answers of {name}"),
            Self::Unit(name) => write!(f, "unit {name}"),
            Self::User(name) => write!(f, "user {name}"),
            Self::Uid(id) => write!(f, "user id {id}"),
            Self::Group(name) => write!(f, "group {name}"),
            Self::Gid(id) => write!(f, "group id {id}"),
            Self::Port(port) => write!(f, "port {port}"),
            Self::Repository(name) => write!(f, "repository {name}"),
            Self::Repositories => f.write_str("every repository"),
            Self::FilePart(path, part) => write!(f, "{part} of {path}"),
            Self::Object(noun, name) => write!(f, "{noun} {name}"),
            Self::Mount(path) => write!(f, "mount point {path}"),
            Self::Setting(description) => f.write_str(description),
        }
    }
}

/// The parts of a host that one resource reads, owns or provides.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Effects {
    /// The parts of the host that the resource needs. If another resource creates one of them, the run applies the
    /// other resource first, and only then checks this one.
    pub reads: Vec<Effect>,
    /// The parts of the host that the resource owns. Two resources conflict if they own the same part.
    pub writes: Vec<Effect>,
    /// The parts of the host that the resource creates but does not own. For example, a package provides its unit and
    /// its directories.
    pub provides: Vec<Effect>,
    /// The required package versions, as pairs of package name (without architecture) and version. Two resources
    /// conflict if they require different versions of a package, even if neither owns the package.
    pub pins: Vec<(String, String)>,
    /// The symbolic links that the resource owns, as pairs of link and target. If `/a` links to `/b`, a resource that
    /// writes `/a/x` counts as writing `/b/x`.
    pub links: Vec<(AbsPath, AbsPath)>,
    /// True if the resource removes the parts in `writes` instead of creating them. The usual order is then reversed:
    /// resources that read those parts are applied before this one.
    pub removes: bool,
}

impl Effects {
    /// Returns the effects of a resource that manages one named part of a file, such as a line. Returns no effects if
    /// `path` is not absolute.
    #[must_use]
    pub fn editing(path: impl AsRef<str>, part: &str) -> Self {
        let Ok(path) = AbsPath::new(path) else {
            return Self::none();
        };
        Self::none()
            .read(Effect::Path(path.clone()))
            .write(Effect::FilePart(path, part.to_owned()))
    }

    /// Returns the first file of which a part is written.
    pub(crate) fn edited_file(&self) -> Option<AbsPath> {
        self.writes.iter().find_map(|effect| match effect {
            Effect::FilePart(path, _) => Some(path.clone()),
            _ => None,
        })
    }

    /// Creates an empty set of effects.
    #[must_use]
    pub fn none() -> Self {
        Self::default()
    }

    /// Adds a part of the host that must exist before the resource is applied.
    #[must_use]
    pub fn read(mut self, effect: Effect) -> Self {
        self.reads.push(effect);
        self
    }

    /// Adds `effect` as a part that must exist before the resource is applied. Does nothing if `effect` is `None`.
    #[must_use]
    pub fn read_if(self, effect: Option<Effect>) -> Self {
        match effect {
            Some(effect) => self.read(effect),
            None => self,
        }
    }

    /// Records that the resource needs the program that `command` runs. For `/usr/bin/curl`, the resource then depends
    /// on any resource that manages this path or the package `curl`.
    #[must_use]
    pub fn program(mut self, command: &CommandLine) -> Self {
        let program = command.program();
        let (directory, name) = program.rsplit_once('/').unwrap_or(("", program));
        if !directory.is_empty() {
            self = self.read_if(AbsPath::new(program).ok().map(Effect::Path));
        }
        self.read(Effect::Package(name.to_owned()))
    }

    /// Records that the resource needs the program that `command` runs, and every absolute path among the command's
    /// arguments. This includes the path in an argument such as `--option=/path`.
    #[must_use]
    pub fn run(mut self, command: &CommandLine) -> Self {
        self = self.program(command);
        for word in command.arguments() {
            let word = match word.split_once('=') {
                Some((option, value)) if !option.starts_with('/') => value,
                _ => word,
            };
            self = self.read_if(AbsPath::new(word).ok().map(Effect::Path));
        }
        self
    }

    /// Records that the resource needs the working directory and the user of a command.
    #[must_use]
    pub fn surroundings(self, invocation: &Invocation) -> Self {
        self.read_if(invocation.directory.clone().map(Effect::Path))
            .read_if(invocation.user.clone().map(Effect::User))
    }

    /// Adds the required version of a package. An architecture in the name (`libc6:i386`) is ignored, because all
    /// architectures of a package need the same version.
    #[must_use]
    pub fn pin(mut self, package: &str, version: impl Into<String>) -> Self {
        let name = package.split(':').next().unwrap_or(package);
        self.pins.push((name.to_owned(), version.into()));
        self
    }

    /// Adds a part of the host that the resource owns.
    #[must_use]
    pub fn write(mut self, effect: Effect) -> Self {
        self.writes.push(effect);
        self
    }

    /// Sets whether the resource removes the parts that it owns.
    #[must_use]
    pub const fn removing(mut self, removes: bool) -> Self {
        self.removes = removes;
        self
    }

    /// Adds a symbolic link that the resource owns.
    #[must_use]
    pub fn link(mut self, path: AbsPath, target: AbsPath) -> Self {
        self.links.push((path, target));
        self
    }

    /// Adds a part of the host that the resource creates but does not own.
    #[must_use]
    pub fn provide(mut self, effect: Effect) -> Self {
        self.provides.push(effect);
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn command_reads_its_program_and_path_arguments() {
        let command = CommandLine::new([
            "/usr/sbin/haproxy",
            "-c",
            "-f",
            "/etc/a",
            "--log=/var/b",
            "x=y",
            "c/d",
            "/e=f",
        ]);
        let path = |path: &str| Effect::Path(AbsPath::new(path).unwrap());
        assert_eq!(
            Effects::none().run(&command.unwrap()).reads,
            [
                path("/usr/sbin/haproxy"),
                Effect::Package("haproxy".into()),
                path("/etc/a"),
                path("/var/b"),
                path("/e=f"),
            ]
        );
    }
}
