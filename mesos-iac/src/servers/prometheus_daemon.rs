//! The installation and the service of a program of the Prometheus project.
//!
//! Hosts of the Debian family install the packages of their distribution. The Red Hat family has no such packages, so
//! its hosts download the releases of the Prometheus project.

use super::endpoints::Exporter;
use super::hardening::{SANDBOX, StrictHardening};
use super::host::is_debian;
use super::units::{drop_in_safeguard, service_unit};
use crate::prelude::*;
use crate::{Dependencies as _, Dependency};
use std::net::{IpAddr, SocketAddr};

const USER: &str = "prometheus";

/// A program of the Prometheus project.
pub(super) struct Program {
    pub(super) debian_package: &'static str,
    /// Name of the release, and of the program in it.
    pub(super) name: &'static str,
    /// The files that are extracted from the release.
    pub(super) files: &'static [&'static str],
    pub(super) version: &'static str,
    /// SHA-256 digests of the releases for `x86_64` and for `aarch64`.
    pub(super) digests: [&'static str; 2],
}

impl Program {
    /// Returns the URL and the digest of the release for a host.
    pub(super) fn release(&self, host: &HostView<'_>) -> Result<(String, String)> {
        let Self { name, version, .. } = self;
        let (architecture, digest) = match host.arch().cloned().unwrap_or_else(Arch::x86_64) {
            arch if arch == Arch::x86_64() => ("amd64", self.digests[0]),
            arch if arch == Arch::aarch64() => ("arm64", self.digests[1]),
            arch => {
                return Err(Error::message(format!(
                    "unknown release of {name} for {arch}: set its attributes `url` and `sha256`"
                )));
            }
        };
        let releases = format!("https://github.com/prometheus/{name}/releases/download");
        let url = format!("{releases}/v{version}/{name}-{version}.linux-{architecture}.tar.gz");
        Ok((url, digest.to_owned()))
    }

    /// Declares the program and its user. Returns the path of the program, and the resource that installs it.
    pub(super) fn install(
        &self,
        cx: &mut Cx<'_>,
        url: Key<String>,
        digest: Key<String>,
    ) -> Result<(String, Vec<Dependency>)> {
        let mut installation = Vec::new();
        if is_debian(cx)? {
            let program = package(self.debian_package).install_recommends(false);
            cx.add(program.provides_user(USER)).add_to(&mut installation);
            return Ok((format!("/usr/bin/{}", self.debian_package), installation));
        }
        cx.add(group(USER).system());
        let account = user(USER).system().group(USER).home("/var/lib/prometheus");
        let account = cx.add(account.shell("/usr/sbin/nologin"));
        let (path, digest) = (format!("/var/cache/{}.tar.gz", self.name), cx.get(digest)?);
        let tar = cx.add(package("tar"));
        cx.add(download(&path).url(cx.get(url)?).sha256(&digest));
        let files = archive_files(self.name).from(&path).sha256(&digest).strip(1);
        let files = files.only(self.files.iter().copied()).to("/usr/local/bin");
        cx.add(files.after((tar, account))).add_to(&mut installation);
        Ok((format!("/usr/local/bin/{}", self.name), installation))
    }
}

/// The service of a program of the Prometheus project.
pub(super) struct Daemon {
    pub(super) name: &'static str,
    /// The program and the flags of the role.
    pub(super) command: Vec<String>,
    /// The flags of the user.
    pub(super) flags: Vec<String>,
    /// Flags that attributes set, each with whether the definition sets the attribute.
    pub(super) decided: Vec<(&'static str, bool)>,
    /// The hint for a host whose daemon has other flags.
    pub(super) advice: &'static str,
}

impl Daemon {
    pub(super) fn unit(&self, cx: &Cx<'_>) -> crate::UnitFileBuilder {
        let unit = service_unit(self.name, USER, &[&self.command[..], &self.flags].concat());
        let sandbox = SANDBOX.into_iter().filter(|_| cx.has_role::<StrictHardening>());
        sandbox.fold(unit, |unit, (key, value)| unit.service(key, value))
    }

    /// Protects the flags of an existing daemon before the first change of `files`, and keeps the daemon running.
    pub(super) fn declare_safeguards(
        &self,
        cx: &mut Cx<'_>,
        files: impl crate::Dependencies,
        running: Handle<Service>,
    ) {
        let name = self.name;
        let decided = self.decided.iter().filter_map(|(flag, is_set)| is_set.then_some(*flag));
        let decided: Vec<&str> = decided
            .chain(self.flags.iter().filter_map(|flag| flag.split('=').next()))
            .collect();
        let arguments = [name, self.advice, &decided.join(" ")].map(str::to_owned).into_iter();
        let arguments = arguments.chain(self.command.iter().skip(1).cloned());
        let flags = safeguard(format!("flags/{name}"))
            .script(include_str!("safeguards/flags.sh"))
            .arguments(arguments);
        cx.add(flags.only_on_takeover().before(files));
        // The unit of the package could have a shorter retention, or a wider address.
        cx.add(
            safeguard(format!("restart/{name}"))
                .keeps_dependencies()
                .before(running),
        );
        cx.add(drop_in_safeguard(name).after(running));
    }
}

pub(super) fn listen_flag(address: Option<IpAddr>, port: u16) -> String {
    let address = address.map_or_else(
        || format!(":{port}"),
        |address| SocketAddr::new(address, port).to_string(),
    );
    format!("--web.listen-address={address}")
}

pub(super) fn exporter(job: &str, address: Option<IpAddr>, port: u16) -> Exporter {
    let address = address.filter(|address| !address.is_unspecified());
    address.into_iter().fold(Exporter::new(job, port), Exporter::address)
}
