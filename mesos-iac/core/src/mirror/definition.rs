//! Package mirrors, and the roles that make a host a mirror server or a mirror client.

use super::index::{self, Index};
use super::lock::{Lock, PackageFormat};
use super::{MIRRORS_DIRECTORY, MirrorPackages, PACKAGES_DIRECTORY, is_plain_name};
use crate::collect::CollectTree as _;
use crate::kinds::{
    PackageBuilder, apt_pin, apt_repository, directory, file, installed_agent, package, service, unit_file, user,
    yum_repository,
};
use crate::model::{
    Cx, Declare as _, Declares, Dependencies as _, Dependency, Endpoint, Error, ExposeCx, Family, Handle, HostView,
    Result, Sha256Digest, nearest,
};
use crate::words::AbsPath;
use crate::words::url::Url;
use mesos_iac_macros::Role;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

/// Name of the systemd socket unit of a [`MirrorServer`]. The server starts the socket only after it has stored all
/// packages, so a started socket means that clients can download them.
pub(crate) const SOCKET_UNIT: &str = "mesos-iac-mirror.socket";

/// A directory of deb and rpm packages. A lock file, written by `mirror lock DIR`, records the exact version and digest
/// of each package.
///
/// ```
/// # use mesos_iac::prelude::*;
/// use mesos_iac::mirror::Mirror;
///
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// # const LOCK: &str = "";
/// let mirror = Mirror::new("site", "packages", LOCK)?; // include_str!("../packages.lock")
/// let shop = mirror.package(cx, "shop")?;
/// cx.add(shop);
/// # Ok(())
/// # }
/// ```
///
/// Hosts download the packages from a [`MirrorServer`] or a [URL](Self::url). If the mirror has no server and no URL,
/// `apply` uploads the packages to each host that uses the mirror.
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use = "a mirror has no effect until a role uses it"]
pub struct Mirror {
    name: String,
    pub(crate) directory: PathBuf,
    pub(crate) lock: Arc<Lock>,
    url: Option<String>,
}

/// The place from which a host gets the packages of a mirror.
enum PackageOrigin<'w> {
    /// The host is the mirror's server, and therefore stores both the deb and the rpm packages.
    Serving,
    /// The host has no server or URL to download from, so it stores the packages locally. It stores only the format
    /// that it uses (deb or rpm).
    Local(PackageFormat),
    Server(HostView<'w>, u16),
    Url(String),
}

impl Mirror {
    /// Creates a mirror. `lock` is the content of the lock file. `directory` contains the packages and is not read
    /// until `apply` runs. If `directory` is relative, it is resolved against the working directory.
    ///
    /// # Errors
    /// The name or the lock file is invalid.
    pub fn new(name: impl Into<String>, directory: impl Into<PathBuf>, lock: &str) -> Result<Self> {
        let name = name.into();
        if !is_plain_name(&name) {
            return Err(Error::message(format!(
                "invalid mirror name {name:?}: expected letters, digits, `-`, `_` and `.`, starting with a letter or digit"
            )));
        }
        let lock = Lock::parse(lock).map_err(|error| {
            let hint = match lock.contains('{') {
                true => "",
                false => "; pass the content of the file, such as `include_str!(\"packages.lock\")`",
            };
            Error::message(format!("invalid lock file of the mirror {name}: {error}{hint}"))
        })?;
        Ok(Self {
            name,
            directory: directory.into(),
            lock: Arc::new(lock),
            url: None,
        })
    }

    /// Makes hosts download the packages from `url`. The web server at that URL must serve the output of
    /// `mirror build`.
    pub fn url<D>(mut self, url: impl crate::words::Text<D>) -> Self {
        let url = url.as_text();
        self.url = Some(url.trim_end_matches('/').to_owned());
        self
    }

    /// Adds the mirror's repository to the host, and returns the package `name` pinned to its version in the lock file.
    /// Pass the result to `cx.add`.
    ///
    /// # Errors
    /// See [`Mirror::version`] and [`Mirror::declare`].
    pub fn package(&self, cx: &mut Cx<'_>, name: &str) -> Result<PackageBuilder> {
        let version = self.version(cx, name, None)?;
        self.declare(cx)?;
        Ok(package(name).version(version))
    }

    /// Returns the full version of a package, as the lock file lists it for the host's OS family. If the lock file has
    /// several versions, `pin` selects one.
    ///
    /// # Errors
    /// The family of the host is unknown, no version matches, or several versions match.
    pub fn version(&self, host: &HostView<'_>, name: &str, pin: Option<&str>) -> Result<&str> {
        let format = self.format_for(host)?;
        let named = self.lock.packages_of(format).filter(|package| package.has_name(name));
        let all: BTreeSet<&str> = named.clone().map(|package| package.version.as_str()).collect_tree();
        let matching = named.filter(|package| pin.is_none_or(|pin| package.has_version(pin)));
        let mut matching: Vec<&str> = matching.map(|package| package.version.as_str()).collect();
        matching.dedup();
        let all = Vec::from_iter(all).join(", ");
        Err(self.error(&match (&matching[..], pin) {
            ([version], _) => return Ok(version),
            _ if all.is_empty() => {
                let names = self.lock.packages_of(format).map(|package| package.name.as_str());
                let hint = nearest(name, names, "add it to the directory, and run `mirror lock`");
                format!("has no {format} package `{name}`; {hint}")
            }
            ([], Some(pin)) => format!("has no version {pin} of `{name}`: it has {all}"),
            _ => format!("has several versions of `{name}`: {all}; pin one, or remove the others"),
        }))
    }

    /// Adds the mirror's package repository to the host. The repository is set up before any package is installed.
    ///
    /// # Errors
    /// The mirror has no packages for the host's OS family, the mirror's URL is invalid, or the mirror's server has no
    /// address.
    pub fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let format = self.format_for(cx)?;
        let package_origin = self.package_origin(cx, format)?;
        let mut parts = Vec::new();
        self.declare_packages(cx, &package_origin)?.add_to(&mut parts);
        let url = match package_origin {
            PackageOrigin::Serving | PackageOrigin::Local(_) => None,
            PackageOrigin::Url(url) => Some(url),
            PackageOrigin::Server(host, port) => Some(match host.addr()? {
                address if address.contains(':') => format!("http://[{address}]:{port}/{}", self.name),
                address => format!("http://{address}:{port}/{}", self.name),
            }),
        };
        match format {
            PackageFormat::Deb => self.declare_apt_repository(cx, url.as_deref(), parts),
            PackageFormat::Rpm => self.declare_rpm_repository(cx, url.as_deref(), parts),
        }
        Ok(())
    }

    fn error(&self, problem: &str) -> Error {
        Error::message(format!("the mirror {} {problem}", self.name))
    }

    fn path_on_host(&self) -> String {
        format!("{MIRRORS_DIRECTORY}/{}", self.name)
    }

    fn format_for(&self, host: &HostView<'_>) -> Result<PackageFormat> {
        let family = host.require_family()?;
        let format = if family.uses_rpm() {
            PackageFormat::Rpm
        } else {
            PackageFormat::Deb
        };
        match self.lock.packages_of(format).next() {
            Some(_) => Ok(format),
            None => Err(self.error(&format!("has no {format} packages, which the family {family} needs"))),
        }
    }

    fn package_origin<'w>(&self, cx: &Cx<'w>, format: PackageFormat) -> Result<PackageOrigin<'w>> {
        let mut servers = cx.endpoints::<MirrorEndpoint>();
        servers.retain(|(_, MirrorEndpoint(server))| server.mirrors.iter().any(|mirror| mirror.name == self.name));
        if servers.iter().any(|(host, _)| *host == cx.host()) {
            return Ok(PackageOrigin::Serving);
        }
        if let Some(url) = &self.url {
            if Url::parse_http(url).is_none() || url.contains(|c: char| !c.is_ascii_graphic() || "@?#,".contains(c)) {
                // The message does not quote the URL, which may contain a password or a token.
                return Err(self.error(
                    "has an invalid URL: expected `http://…` or `https://…`, without spaces, commas, a query or a password",
                ));
            }
            return Ok(PackageOrigin::Url(url.clone()));
        }
        // If this host serves other mirrors, store this mirror's packages locally instead of downloading them.
        // Otherwise, two servers that use each other's mirrors could each wait for the other to be set up first.
        match servers.first().filter(|_| !cx.has_role::<MirrorServer>()) {
            None => Ok(PackageOrigin::Local(format)),
            Some((host, MirrorEndpoint(server))) if server.mirrors.contains(self) => {
                Ok(PackageOrigin::Server(*host, server.port))
            }
            Some((host, _)) => Err(self.error(&format!(
                "differs from the mirror of this name on {}; rename one",
                host.name()
            ))),
        }
    }

    fn declare_packages(&self, cx: &mut Cx<'_>, package_origin: &PackageOrigin<'_>) -> Result<Handle<MirrorPackages>> {
        cx.add(directory(MIRRORS_DIRECTORY).mode(0o755));
        cx.add(directory(self.path_on_host()).mode(0o755));
        let stored = self.lock.packages.iter().filter(|package| match package_origin {
            PackageOrigin::Serving => true,
            PackageOrigin::Local(format) => package.format == *format,
            PackageOrigin::Server(..) | PackageOrigin::Url(_) => false,
        });
        Ok(cx.add(MirrorPackages {
            path: AbsPath::new(format!("{}/{PACKAGES_DIRECTORY}", self.path_on_host()))?,
            present: true,
            files: stored
                .map(|package| (package.repository_file_name(), package.sha256.clone()))
                .collect_tree(),
            #[cfg(feature = "controller")]
            origin: Some(match package_origin {
                PackageOrigin::Server(host, _) => (self.clone(), Some(host.name().clone())),
                _ => (self.clone(), None),
            }),
        }))
    }

    /// Declares the index files and returns the digest of the index. Callers write the digest into the repository's
    /// configuration. A new index then changes that configuration too, which makes the package manager reread the
    /// index.
    fn declare_index(&self, cx: &mut Cx<'_>, index: Index, parts: &mut Vec<Dependency>) -> String {
        let digest = Sha256Digest::of(index[1].1.as_bytes());
        for (name, text) in index {
            cx.add(
                file(format!("{}/{name}", self.path_on_host()))
                    .mode(0o644)
                    .content(text),
            )
            .add_to(parts);
        }
        digest.to_string()
    }

    fn declare_apt_repository(&self, cx: &mut Cx<'_>, url: Option<&str>, mut parts: Vec<Dependency>) {
        let digest = self.declare_index(cx, index::build_apt_index(&self.lock), &mut parts);
        let mut uri = format!("file:{}", self.path_on_host());
        if let Some(url) = url {
            // Write a list of locations, so that apt reads the index from the local disk and downloads only the
            // packages from `url`. apt then verifies the downloads against the local index. See
            // apt-transport-mirror(1).
            let (path, text) = (
                format!("{}/locations", self.path_on_host()),
                format!("{uri}/\ttype:index\n{url}/\ttype:deb\n"),
            );
            cx.add(file(&path).mode(0o644).content(text)).add_to(&mut parts);
            uri = format!("mirror+file:{path}");
        }
        let repository = apt_repository(format!("mirror-{}", self.name))
            .uri(&uri)
            .suite("./")
            .unsigned();
        cx.add(repository.option("X-Index-Digest", &digest).after(parts));
        // Pin the mirror's packages at priority 995. That is above the 990 of apt's default release, so apt prefers the
        // mirror. It is below 1000, the priority at which apt starts to downgrade installed packages.
        cx.add(
            apt_pin(index::ORIGIN)
                .package("*")
                .release(&format!("o={}", index::ORIGIN))
                .priority(995),
        );
    }

    fn declare_rpm_repository(&self, cx: &mut Cx<'_>, url: Option<&str>, mut parts: Vec<Dependency>) {
        let uses_zypper = cx.family() == Some(Family::Suse);
        cx.add(directory(format!("{}/repodata", self.path_on_host())).mode(0o755));
        let digest = self.declare_index(
            cx,
            index::build_rpm_index(&self.lock, url.filter(|_| !uses_zypper)),
            &mut parts,
        );
        let mut repository = yum_repository(format!("mirror-{}", self.name))
            .base_url(&format!("file://{}", self.path_on_host()))
            .unsigned()
            .option("priority", "1")
            .option("index_digest", &digest);
        if let Some(url) = url.filter(|_| uses_zypper) {
            // Add the download URL as a second base URL, after the local directory. zypper then reads the index from
            // the local directory, and downloads the packages from the URL.
            repository = repository.option("baseurl", url);
        }
        cx.add(repository.after(parts));
    }
}

/// A role that configures a host to install packages from mirrors. The mirrors take priority over the host's other
/// repositories.
#[derive(Debug, Clone, Role)]
#[role(name = "mirror-client")]
#[must_use = "a role has no effect until a host has it"]
pub struct MirrorClient {
    mirrors: Vec<Mirror>,
}

impl MirrorClient {
    /// Creates a client role that uses the given mirrors.
    pub fn new<'m>(mirrors: impl IntoIterator<Item = &'m Mirror>) -> Self {
        Self {
            mirrors: mirrors.into_iter().cloned().collect(),
        }
    }
}

impl Declares for MirrorClient {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        self.mirrors.iter().try_for_each(|mirror| mirror.declare(cx))
    }
}

/// A role that stores the packages of mirrors and serves them over HTTP. The role requires systemd, but does not
/// install any package on the host.
#[derive(Debug, Clone, Role)]
#[role(name = "mirror-server")]
#[must_use = "a role has no effect until a host has it"]
pub struct MirrorServer {
    mirrors: Vec<Mirror>,
    port: u16,
}

#[derive(Debug, Clone)]
struct MirrorEndpoint(MirrorServer);

impl Endpoint for MirrorEndpoint {}

impl MirrorServer {
    /// Creates a server role that serves the given mirrors.
    pub fn new<'m>(mirrors: impl IntoIterator<Item = &'m Mirror>) -> Self {
        Self {
            mirrors: mirrors.into_iter().cloned().collect(),
            port: 8079,
        }
    }

    /// Sets the port. The default is 8079.
    pub const fn port(mut self, port: u16) -> Self {
        self.port = port;
        self
    }
}

impl Declares for MirrorServer {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        cx.expose(MirrorEndpoint(self.clone()));
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        const PROGRAM: &str = "/usr/local/bin/mesos-iac-mirror";
        const USER: &str = "mesos-iac-mirror";
        if self.port == 0 {
            return Err(Error::message("invalid port 0: expected 1-65535"));
        }
        let (mut packages, mut command) = (Vec::new(), vec![PROGRAM, "serve-mirrors"]);
        for mirror in &self.mirrors {
            packages.push(mirror.declare_packages(cx, &PackageOrigin::Serving)?);
            command.push(&mirror.name);
        }
        let program = cx.add(installed_agent(PROGRAM));
        let account = cx.add(user(USER).system().shell("/bin/false"));
        let connection = cx.add(
            unit_file("mesos-iac-mirror@.service")
                .unit("Description", "Connection to the package mirrors")
                .exec_start(command)
                // The server exits with status 1 if a client disconnects early. Treat that status as success, so that
                // systemd does not keep a failed unit for the connection.
                .service("SuccessExitStatus", "1")
                .service("User", USER)
                .service("StandardInput", "socket")
                .service("StandardError", "journal"),
        );
        let socket = cx.add(
            unit_file(SOCKET_UNIT)
                .unit("Description", "Package mirrors")
                .set("Socket", "ListenStream", self.port.to_string())
                .set("Socket", "Accept", "yes")
                // Raise systemd's connection limits. With the defaults, systemd would refuse connections when many
                // hosts install packages at once.
                .set("Socket", "MaxConnections", "1024")
                .set("Socket", "TriggerLimitBurst", "0")
                .wanted_by("sockets.target"),
        );
        let listener = service(SOCKET_UNIT).enabled().running().listens_on(self.port);
        cx.add(
            listener
                .after((packages, program, account, connection))
                .restart_on(socket)
                .immediately(),
        );
        Ok(())
    }
}
