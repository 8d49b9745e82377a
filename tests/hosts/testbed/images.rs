//! Builds the root file systems of test hosts from the recipes in `tests/hosts/images`.

use mesos_iac::Os;
use mesos_iac::lab::{Image, Recipe, Upstream};
use rustix::fs::{FlockOperation, flock, syncfs};
use sha2::{Digest as _, Sha256};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Mutex, PoisonError};
use std::time::Instant;
use std::{env, io};

use super::Result;

/// System of a host whose name has no `:SYSTEM` suffix.
pub(crate) const DEFAULT_SYSTEM: &str = "debian12";

/// Name of the file that marks a build as finished.
const COMPLETE_MARKER: &str = "complete";

/// Source from which a system is built.
enum Source {
    /// The lab's image of this Debian release, completed by `debian.sh`.
    Debian(&'static str),
    /// Like [`Self::Debian`], but the repository offers the packages that this file lists.
    Listed(&'static str, &'static str),
    /// A parent system, and the scripts in `layers/` that change it.
    Layer(&'static str, &'static [&'static str]),
}

const RPM_SCRIPTS: &[&str] = &["rpm-distribution.sh", "rpm-packages.sh", "rpm-repository.sh"];

const SYSTEMS: [(&str, Source); 18] = [
    ("debian11", Source::Debian("11")),
    ("debian12", Source::Debian("12")),
    ("debian13", Source::Debian("13")),
    ("debian-sid", Source::Debian("sid")),
    ("servers12", Source::Listed("12", "server-packages.txt")),
    ("servers13", Source::Listed("13", "server-packages.txt")),
    ("database12", Source::Listed("12", "database-packages.txt")),
    ("old11", Source::Listed("11", "old-packages.txt")),
    ("old12", Source::Listed("12", "old-packages.txt")),
    ("java", Source::Layer("debian12", &["java.sh"])),
    ("shop", Source::Layer("debian12", &["shop.sh"])),
    ("rpm", Source::Layer("debian12", &["rpm-tools.sh"])),
    // No stable release of Debian has dnf 5.
    ("rpm-sid", Source::Layer("debian-sid", &["rpm-tools.sh"])),
    ("rocky9", Source::Layer("rpm", RPM_SCRIPTS)),
    ("centos7", Source::Layer("rpm", RPM_SCRIPTS)),
    ("photon5", Source::Layer("rpm", RPM_SCRIPTS)),
    ("opensuse15", Source::Layer("rpm", RPM_SCRIPTS)),
    ("fedora41", Source::Layer("rpm-sid", RPM_SCRIPTS)),
];

/// A built system.
pub(crate) struct System {
    /// Directories that make up the root file system, topmost first.
    pub(crate) layers: Vec<PathBuf>,
    /// Offline package repository.
    pub(crate) repository: PathBuf,
}

impl System {
    /// Returns the image for hosts, which have the repository at `/srv/apt`.
    pub(crate) fn image(&self) -> Result<Image> {
        Ok(Image::layered(&self.layers)?.mount(&self.repository, "/srv/apt")?)
    }
}

/// Cache of built systems. Each is in a directory `SYSTEM.DIGEST`, where the digest covers all inputs of the build.
pub(crate) struct Images {
    pub(crate) directory: PathBuf,
    /// SSH key that the test users accept.
    pub(crate) public_key: PathBuf,
}

impl Images {
    /// Checks the name of a system without building it.
    pub(crate) fn check_name(name: &str) -> Result<()> {
        source_of(name).map(drop)
    }

    /// Builds a system and its parents, unless they are up to date.
    pub(crate) fn system(&self, name: &str) -> Result<System> {
        match *source_of(name)? {
            Source::Debian(version) => self.debian(name, version, None),
            Source::Listed(version, list) => self.debian(name, version, Some(list)),
            Source::Layer(parent, scripts) => self.layer(name, self.system(parent)?, scripts),
        }
    }

    fn debian(&self, name: &str, version: &str, package_list: Option<&str>) -> Result<System> {
        let upstream = Upstream::new(env::var("http_proxy").ok(), env::var("no_proxy").ok());
        let recipe = Recipe::of(&Os::debian(version))?.offline_base().upstream(upstream);
        let mut inputs = Sha256::new_with_prefix(recipe.name());
        inputs.update(fs::read(&self.public_key)?);
        let files = ["debian.sh", "repository.sh", "fixtures"]
            .into_iter()
            .chain(package_list);
        hash_recipes(&mut inputs, &files.map(PathBuf::from).collect::<Vec<_>>())?;
        let directory = self.build_once(name, inputs, |directory, lock| {
            recipe.build(&directory.join("root"))?;
            let mut script = Command::new(recipes().join("debian.sh"));
            run_script(
                script
                    .arg(directory)
                    .arg(version)
                    .arg(&self.public_key)
                    .args(package_list),
                directory,
                lock,
            )
        })?;
        Ok(System {
            layers: vec![directory.join("root")],
            repository: directory.join("repo"),
        })
    }

    fn layer(&self, name: &str, mut parent: System, scripts: &[&str]) -> Result<System> {
        let parent_layers = env::join_paths(&parent.layers)?;
        let mut inputs = Sha256::new_with_prefix(parent_layers.as_encoded_bytes());
        let files = scripts.iter().map(|script| Path::new("layers").join(script));
        hash_recipes(&mut inputs, &files.chain(["layer.sh".into()]).collect::<Vec<_>>())?;
        let directory = self.build_once(name, inputs, |directory, lock| {
            let mut script = Command::new(recipes().join("layer.sh"));
            script.arg(directory).arg(name).arg(&parent_layers);
            run_script(script.arg(&parent.repository).args(scripts), directory, lock)
        })?;
        parent.layers.insert(0, directory.join("root"));
        Ok(parent)
    }

    /// Returns the directory of a system. Unless an earlier build has finished, calls `build` with the empty directory
    /// and the lock of the system.
    fn build_once(
        &self,
        name: &str,
        inputs: Sha256,
        build: impl FnOnce(&Path, &File) -> Result<()>,
    ) -> Result<PathBuf> {
        let digest = u32::from_be_bytes(inputs.finalize()[..4].try_into()?);
        let directory = self.directory.join(format!("{name}.{digest:08x}"));
        let marker = directory.join(COMPLETE_MARKER);
        fs::create_dir_all(&self.directory)?;
        let lock = File::options()
            .create(true)
            .append(true)
            .read(true)
            .open(self.lock_file(name))?;
        flock(&lock, FlockOperation::LockExclusive)?;
        if !marker.exists() {
            let started = Instant::now();
            for build in self.builds_of(name)?.into_iter().filter(|build| !is_in_use(build)) {
                fs::remove_dir_all(build)?;
            }
            fs::create_dir(&directory)?;
            eprintln!("testbed: building {name} in {}", directory.display());
            build(&directory, &lock)?;
            syncfs(&lock)?;
            fs::write(&marker, "")?;
            eprintln!("testbed: built {name} in {} s", started.elapsed().as_secs());
        }
        mark_as_in_use(&marker)?;
        Ok(directory)
    }

    fn lock_file(&self, name: &str) -> PathBuf {
        self.directory.join(format!("{name}-lock"))
    }

    /// Returns the directories of all builds of a system, including outdated and unfinished ones.
    fn builds_of(&self, name: &str) -> io::Result<Vec<PathBuf>> {
        let is_digest = |text: &str| text.len() == 8 && text.chars().all(|c| c.is_ascii_hexdigit());
        let mut builds = Vec::new();
        for entry in fs::read_dir(&self.directory).into_iter().flatten() {
            let entry = entry?;
            let file_name = entry.file_name();
            let parts = file_name.to_str().and_then(|text| text.split_once('.'));
            if parts.is_some_and(|(system, digest)| system == name && is_digest(digest)) {
                builds.push(entry.path());
            }
        }
        Ok(builds)
    }

    /// Removes the builds of all systems.
    pub(crate) fn remove_all(&self) -> io::Result<()> {
        for (name, _) in SYSTEMS {
            self.builds_of(name)?.iter().try_for_each(fs::remove_dir_all)?;
            let _was_never_built = fs::remove_file(self.lock_file(name));
        }
        Ok(())
    }
}

/// Locks the marker of a build until this process ends. A checkout with other recipes then keeps the build.
fn mark_as_in_use(marker: &Path) -> io::Result<()> {
    static LOCKS: Mutex<BTreeMap<PathBuf, File>> = Mutex::new(BTreeMap::new());
    let file = File::open(marker)?;
    flock(&file, FlockOperation::LockShared)?;
    LOCKS
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .insert(marker.to_owned(), file);
    Ok(())
}

/// Returns whether a host or a running process uses a build.
fn is_in_use(build: &Path) -> bool {
    let is_locked = |marker: File| flock(marker, FlockOperation::NonBlockingLockExclusive).is_err();
    let mounts = fs::read_to_string("/proc/self/mounts").unwrap_or_default();
    mounts.contains(&*build.to_string_lossy()) || File::open(build.join(COMPLETE_MARKER)).is_ok_and(is_locked)
}

fn source_of(name: &str) -> Result<&'static Source> {
    let found = SYSTEMS.iter().find(|(known, _)| *known == name);
    let names = SYSTEMS.map(|(known, _)| known).join(", ");
    Ok(&found
        .ok_or(format!("unknown system {name:?}: expected one of {names}"))?
        .1)
}

fn recipes() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/hosts/images")
}

/// Hashes the names, contents and executable bits of files and directories in `tests/hosts/images`.
fn hash_recipes(digest: &mut Sha256, paths: &[PathBuf]) -> io::Result<()> {
    for path in paths.iter().filter(|path| !path.ends_with("README.md")) {
        let absolute = recipes().join(path);
        let metadata = fs::symlink_metadata(&absolute)?;
        digest.update(format!(
            "\0{}\0{}",
            path.display(),
            metadata.permissions().mode() & 0o100
        ));
        if metadata.is_dir() {
            let children = fs::read_dir(absolute)?.map(|entry| Ok(path.join(entry?.file_name())));
            let mut children = children.collect::<io::Result<Vec<_>>>()?;
            children.sort();
            hash_recipes(digest, &children)?;
        } else if metadata.is_symlink() {
            digest.update(fs::read_link(absolute)?.as_os_str().as_encoded_bytes());
        } else {
            digest.update(fs::read(absolute)?);
        }
    }
    Ok(())
}

/// Runs a recipe, and writes its output to `build.log` in `directory`. The recipe inherits the lock as its standard
/// input, so that no other build starts while it runs, even if this process is killed.
fn run_script(script: &mut Command, directory: &Path, lock: &File) -> Result<()> {
    let path = directory.join("build.log");
    let log = File::create(&path)?;
    script
        .env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin")
        .stdin(lock.try_clone()?);
    if script.stdout(log.try_clone()?).stderr(log).status()?.success() {
        return Ok(());
    }
    let log = String::from_utf8_lossy(&fs::read(&path)?).into_owned();
    let lines: Vec<&str> = log.lines().collect();
    Err(format!(
        "{} failed: if a program is missing, run tests/hosts/images/install.sh; {} ends with:\n{}",
        script.get_program().display(),
        path.display(),
        lines[lines.len().saturating_sub(20)..].join("\n")
    )
    .into())
}
