//! Generates the indexes of apt and rpm repositories. The same lock file always produces the same bytes.

use super::PACKAGES_DIRECTORY;
use super::lock::{Lock, LockedPackage, PackageFormat, RpmVersion};
use crate::model::Sha256Digest;

/// Value of the `Origin` field in the apt index of every mirror. Hosts get an apt pin for this origin, which makes apt
/// prefer the mirrors to other repositories.
pub(super) const ORIGIN: &str = "mesos-iac-mirror";

/// Keys in `LockedPackage::relations` for an rpm package's file list and its install-time requirements.
pub(super) const FILES_KEY: &str = "files";
pub(super) const PREREQUISITES_KEY: &str = "requires-before-install";

/// The two index files of a repository, as pairs of path and content. The first file lists the packages, and the second
/// file contains the digest of the first.
pub(super) type Index = [(&'static str, String); 2];

/// Returns the index of a flat apt repository.
pub(super) fn build_apt_index(lock: &Lock) -> Index {
    let packages: String = lock.packages_of(PackageFormat::Deb).map(package_stanza).collect();
    // Include a date, because apt warns about a `Release` file without one. The date is fixed to keep the index
    // reproducible.
    let release = format!(
        "Origin: {ORIGIN}\nDate: Sat, 01 Jan 2000 00:00:00 UTC\nSHA256:\n {} {} Packages\n",
        Sha256Digest::of(packages.as_bytes()),
        packages.len()
    );
    [("Packages", packages), ("Release", release)]
}

fn package_stanza(package: &LockedPackage) -> String {
    let mut lines = vec![
        format!("Package: {}", package.name),
        format!("Version: {}", package.version),
        format!("Architecture: {}", package.architecture),
    ];
    lines.extend(
        package
            .properties
            .iter()
            .map(|(field, value)| format!("{field}: {value}")),
    );
    lines.extend(
        package
            .relations
            .iter()
            .map(|(field, list)| format!("{field}: {}", list.join(", "))),
    );
    lines.extend([
        format!("Filename: {PACKAGES_DIRECTORY}/{}", package.repository_file_name()),
        format!("Size: {}", package.size),
        format!("SHA256: {}", package.sha256),
    ]);
    lines.join("\n") + "\n\n"
}

/// Returns the index of an rpm repository. `base` is the URL of the packages, or `None` if the packages are stored next
/// to the index.
pub(super) fn build_rpm_index(lock: &Lock, base: Option<&str>) -> Index {
    let packages: Vec<String> = lock
        .packages_of(PackageFormat::Rpm)
        .map(|package| package_xml(package, base))
        .collect();
    let primary = format!(
        r#"<?xml version="1.0" encoding="UTF-8"?>
<metadata xmlns="http://linux.duke.edu/metadata/common" xmlns:rpm="http://linux.duke.edu/metadata/rpm" packages="{}">
{}</metadata>
"#,
        packages.len(),
        packages.concat()
    );
    let repomd = format!(
        r#"<?xml version="1.0" encoding="UTF-8"?>
<repomd xmlns="http://linux.duke.edu/metadata/repo">
  <data type="primary">
    <checksum type="sha256">{}</checksum>
    <location href="repodata/primary.xml"/>
    <timestamp>0</timestamp>
    <size>{}</size>
  </data>
</repomd>
"#,
        Sha256Digest::of(primary.as_bytes()),
        primary.len()
    );
    [("repodata/primary.xml", primary), ("repodata/repomd.xml", repomd)]
}

fn package_xml(package: &LockedPackage, base: Option<&str>) -> String {
    let LockedPackage {
        name,
        architecture,
        sha256,
        size,
        ..
    } = package;
    let [built, installed, vendor, source] = ["build-time", "installed-size", "vendor", "source"]
        .map(|key| escape_xml(package.properties.get(key).map_or("", String::as_str)));
    let base = base
        .map(|url| format!(r#" xml:base="{}/""#, escape_xml(url)))
        .unwrap_or_default();
    let (version, file, relations) = (
        version_attributes(&package.version),
        package.repository_file_name(),
        relations_xml(package),
    );
    format!(
        r#"<package type="rpm">
  <name>{name}</name>
  <arch>{architecture}</arch>
  <version {version}/>
  <checksum type="sha256" pkgid="YES">{sha256}</checksum>
  <summary>{name}</summary>
  <time file="{built}" build="{built}"/>
  <size package="{size}" installed="{installed}"/>
  <location{base} href="{PACKAGES_DIRECTORY}/{file}"/>
  <format>
    <rpm:vendor>{vendor}</rpm:vendor>
    <rpm:sourcerpm>{source}</rpm:sourcerpm>
{relations}  </format>
</package>
"#
    )
}

fn relations_xml(package: &LockedPackage) -> String {
    let list = |key: &str| package.relations.get(key).into_iter().flatten();
    let mut parts = Vec::new();
    for key in [
        "provides",
        "requires",
        "conflicts",
        "obsoletes",
        "recommends",
        "suggests",
        "supplements",
        "enhances",
    ] {
        let mut entries: String = list(key).map(|dependency| dependency_xml(dependency, "")).collect();
        if key == "requires" {
            entries.extend(list(PREREQUISITES_KEY).map(|dependency| dependency_xml(dependency, r#" pre="1""#)));
        }
        if !entries.is_empty() {
            parts.push(format!("    <rpm:{key}>\n{entries}    </rpm:{key}>\n"));
        }
    }
    parts.extend(list(FILES_KEY).map(|file| format!("    <file>{}</file>\n", escape_xml(file))));
    parts.concat()
}

/// Formats a dependency as an `<rpm:entry>` element. The dependency is `NAME`, `NAME OPERATOR VERSION` or a Boolean
/// expression in parentheses.
fn dependency_xml(dependency: &str, attributes: &str) -> String {
    const OPERATORS: [(&str, &str); 5] = [
        (" = ", "EQ"),
        (" < ", "LT"),
        (" <= ", "LE"),
        (" > ", "GT"),
        (" >= ", "GE"),
    ];
    let comparison = OPERATORS.iter().find_map(|(operator, flags)| {
        let (name, required_version) = dependency.split_once(operator)?;
        Some((
            name,
            format!(r#" flags="{flags}" {}"#, version_attributes(required_version)),
        ))
    });
    let (name, comparison) = comparison
        .filter(|_| !dependency.starts_with('('))
        .unwrap_or((dependency, String::new()));
    format!(
        "      <rpm:entry name=\"{}\"{comparison}{attributes}/>\n",
        escape_xml(name)
    )
}

fn version_attributes(text: &str) -> String {
    let text = escape_xml(text);
    let RpmVersion {
        epoch,
        version,
        release,
    } = RpmVersion::split(&text);
    let release = release
        .map(|release| format!(r#" rel="{release}""#))
        .unwrap_or_default();
    format!(r#"epoch="{}" ver="{version}"{release}"#, epoch.unwrap_or("0"))
}

fn escape_xml(text: &str) -> String {
    text.replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;")
        .replace('"', "&quot;")
}
