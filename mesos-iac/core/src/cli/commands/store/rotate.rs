//! The command `store rotate`.

use super::Outcome;
use crate::cli::error::CliError;
use crate::cli::store_access::{RareKeyArguments, SHORT_PATIENCE, StoreAccess, StoreArguments};
use crate::pull::site::{KeyRole, Site};
use crate::pull::upkeep::{self, Rotation};
use crate::words::HostName;
use clap::Args;
use serde_json::json;

#[derive(Debug, Args)]
pub(in crate::cli) struct RotateArguments {
    /// `root`, `publish`, `read`, `login`, or a pool as `NAME` or `pool=NAME`
    #[arg(value_name = "KEY")]
    subject: String,
    /// Sign the current release with the new publish key; never use it after a theft
    #[arg(long)]
    keep_release: bool,
    #[command(flatten)]
    store: StoreArguments,
    #[command(flatten)]
    keys: RareKeyArguments,
}

pub(super) fn rotate(site: &Site, arguments: &RotateArguments) -> Result<Outcome, CliError> {
    let RotateArguments {
        subject,
        keep_release,
        store,
        keys,
    } = arguments;
    if *keep_release && subject != "publish" {
        return Err(CliError::usage("`--keep-release` applies only to the publish key")
            .with_hint("omit it; other rotations keep the release"));
    }
    let open = || store.open_with(keys, site.clone(), SHORT_PATIENCE);
    match subject.as_str() {
        "root" => rotate_key(open()?, KeyRole::Root, true),
        "read" => rotate_key(open()?, KeyRole::Read, true),
        "publish" => rotate_key(open()?, KeyRole::Publish, *keep_release),
        "login" => rotate_login(&open()?, store.sources(keys)?.host_login),
        pool => rotate_pool(site, pool.strip_prefix("pool=").unwrap_or(pool)).inspect(|_| store.store_removals(site)),
    }
}

fn rotate_key(mut access: StoreAccess, role: KeyRole, keeps_release: bool) -> Result<Outcome, CliError> {
    let root = access.key_from_anywhere(KeyRole::Root, access.reader.keys().root)?;
    let publish = (role != KeyRole::Publish).then(|| access.publish_key()).transpose()?;
    let rotation = match (role, &publish) {
        (KeyRole::Root, Some(publish)) => Rotation::Root { publish },
        (_, Some(publish)) => Rotation::Read { publish },
        (_, None) => Rotation::Publish { keeps_release },
    };
    // A damaged head must not prevent the rotation.
    let withdrawn = access
        .reader
        .head()
        .ok()
        .and_then(|it| it.head.release)
        .filter(|_| !keeps_release);
    let (key, head) = upkeep::rotate_key(&mut access.reader, &root, rotation)?;
    let site = &access.reader.site;
    let file = site.key_path(role, key).display().to_string();
    let mut lines = vec![format!(
        "key list {} is in force; the new {role} key is in {file}",
        head.version.keys
    )];
    lines.push(match &head.release {
        Some(release) => format!(
            "release {} of {} stays in force",
            head.version.release, release.origin.person
        ),
        None => "the store has no release; hosts keep their bundles until the next `publish`".to_owned(),
    });
    if withdrawn.is_some_and(|release| !release.is_complete || release.course.held > 0) {
        lines.push(
            "the withdrawn release had not reached all hosts; give each stage its own commit with `publish --to`; \
             `history --from store` shows the commits"
                .to_owned(),
        );
    }
    if !keeps_release && !head.pauses.is_empty() {
        lines.push("pauses stay in force; review them with `status --from store`".to_owned());
    }
    if !keeps_release && head.freeze.is_some() {
        lines.push("the freeze stays in force; `unfreeze` ends it".to_owned());
    }
    if role == KeyRole::Read {
        lines.push("keep the old read key for earlier reports; a source can have one key in each line".to_owned());
    }
    let place = access.reader.settings.sources.of_key(role).unwrap_or("your backup");
    lines.push(format!(
        "next: add the key to {place}, and commit {}",
        site.directory.display()
    ));
    let release = head.release.map(|_| head.version.release);
    let json =
        json!({ "rotated": role.to_string(), "key_file": file, "key_list": head.version.keys, "release": release });
    Ok(Outcome { lines, json })
}

fn rotate_login(access: &StoreAccess, new_source: Option<String>) -> Result<Outcome, CliError> {
    let login = access.host_login()?.ok_or_else(|| {
        CliError::usage("the hosts have no login")
            .with_hint("for a web server, name one with `--host-login SOURCE`; a directory needs none")
    })?;
    access.reader.head()?;
    upkeep::probe_host_login(&access.reader, Some(&login))?;
    let settings = access.reader.site.update_settings(|settings| {
        settings.sources.host_login = new_source.or(settings.sources.host_login.take());
    })?;
    let source = settings.sources.host_login.unwrap_or_default();
    Ok(Outcome {
        lines: vec![
            format!("the next `publish` gives hosts the login in {source}"),
            "next: run `publish`, replace the join scripts, and revoke the old login when all hosts are current"
                .to_owned(),
        ],
        json: json!({ "rotated": "login", "source": source }),
    })
}

fn rotate_pool(site: &Site, name: &str) -> Result<Outcome, CliError> {
    let name = HostName::new(name).map_err(|_| {
        CliError::usage(format!("unknown key or pool {name:?}")).with_hint("`store rotate --help` lists the keys")
    })?;
    let file = site
        .key_path(KeyRole::Pool, upkeep::rotate_pool(site, &name)?)
        .display()
        .to_string();
    Ok(Outcome {
        lines: vec![
            format!("the new key of the pool {name} is in {file}"),
            "its members keep their bundle, and get no release until they run a new join script".to_owned(),
            format!(
                "next: change the pool's secrets, run `publish` and `enroll --pool {name}`, and commit {}",
                site.directory.display()
            ),
        ],
        json: json!({ "rotated": "pool", "pool": name, "key_file": file }),
    })
}
