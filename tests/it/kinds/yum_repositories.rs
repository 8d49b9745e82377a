//! Tests of yum repositories on fake hosts. For a test with the real dnf, see `tests/hosts/examples/yum.rs`.

use crate::compile::catalogs::{compile, compile_errors, resource_order};
use mesos_iac::YumRepositoryBuilder;
use mesos_iac::prelude::*;
use mesos_iac::system::FakeSystem;

const SIGNING_KEY: &str = "-----BEGIN PGP PUBLIC KEY BLOCK-----\n";

fn catalog(declare: fn(&mut Cx<'_>)) -> Catalog {
    compile(declare).hosts.remove(0).catalog
}

fn mesosphere_repository() -> YumRepositoryBuilder {
    yum_repository("mesosphere")
        .base_url("http://repos.example.com/el/$releasever/$basearch/")
        .option("priority", "10")
}

#[test]
fn yum_repository_writes_definition_and_key() {
    const PATHS: [&str; 2] = [
        "/etc/pki/rpm-gpg/RPM-GPG-KEY-mesosphere",
        "/etc/yum.repos.d/mesosphere.repo",
    ];
    let declare = |cx: &mut Cx<'_>| {
        cx.add(package("mesos"));
        cx.add(mesosphere_repository().signed_by(SIGNING_KEY));
    };
    let catalog = catalog(declare);
    let repository: &YumRepository = catalog.get("mesosphere").unwrap();
    assert_eq!(
        repository.definition().text().unwrap(),
        "[mesosphere]\nname=mesosphere\nbaseurl=http://repos.example.com/el/$releasever/$basearch/\nenabled=1\n\
         gpgcheck=1\ngpgkey=file:///etc/pki/rpm-gpg/RPM-GPG-KEY-mesosphere\npriority=10\n"
    );
    assert_eq!(repository.key().unwrap().text().unwrap(), SIGNING_KEY);
    // The repository is set up before packages are installed.
    assert_eq!(
        resource_order(&compile(declare)),
        ["yum-repository[mesosphere]", "package[mesos]"]
    );

    let paths = PATHS.map(|path| AbsPath::new(path).unwrap());
    let system = FakeSystem::new().with_directories_of(&paths);
    let apply = |repository: &dyn Resource| {
        if let Check::Change(diff) = repository.behavior().check(&system).unwrap() {
            repository.behavior().apply(&system, &diff).unwrap();
        }
        assert_eq!(repository.behavior().check(&system).unwrap(), Check::NoChange);
    };
    apply(repository);
    for path in PATHS {
        let entry = system.entry(&AbsPath::new(path).unwrap()).unwrap().unwrap();
        assert_eq!(entry.mode.unwrap().bits(), 0o644, "{path}");
    }
    // Both ways of removing the repository must delete its files: declaring it `.absent()`, and applying its
    // `inverse()`, as when an orphan is pruned.
    let absent = self::catalog(|cx| {
        cx.add(yum_repository("mesosphere").absent());
    });
    let inverse = repository.inverse().unwrap();
    for removal in [&*inverse, absent.get::<YumRepository>("mesosphere").unwrap()] {
        apply(repository);
        apply(removal);
        assert_eq!(PATHS.map(|path| system.text(path)), [None, None]);
    }
}

#[test]
fn yum_repository_requires_a_key_or_its_url() {
    let catalog = catalog(|cx| {
        cx.add(mesosphere_repository().signed_by_url("https://repos.example.com/key"));
    });
    let repository: &YumRepository = catalog.get("mesosphere").unwrap();
    assert!(repository.key().is_none());
    let text = repository.definition().text().unwrap();
    assert!(
        text.contains("gpgcheck=1\ngpgkey=https://repos.example.com/key\n"),
        "{text}"
    );
    for (declare, reason) in [
        (
            (|cx| {
                cx.add(mesosphere_repository().signed_by("https://repos.example.com/key"));
            }) as fn(&mut Cx<'_>),
            "the signing key is not an OpenPGP public key; use `.signed_by_url(…)` for the URL of a key",
        ),
        (
            |cx| {
                cx.add(mesosphere_repository().signed_by(Content::text("\u{99}")));
            },
            "the signing key is not an OpenPGP public key",
        ),
        (
            |cx| {
                cx.add(mesosphere_repository());
            },
            "a signing key is required",
        ),
        (
            |cx| {
                cx.add(mesosphere_repository().signed_by(SIGNING_KEY).unsigned());
            },
            "`.unsigned()` cannot be combined with a signing key",
        ),
    ] {
        let mistakes = compile_errors(declare);
        assert!(mistakes.contains(reason), "{mistakes}");
    }
}
