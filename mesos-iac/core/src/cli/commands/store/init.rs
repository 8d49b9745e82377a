//! The command `store init`. An omitted option keeps the value of the previous run.

use super::Outcome;
use crate::cli::error::CliError;
use crate::cli::in_lab::is_in_lab;
use crate::cli::store_access::{RareKeyArguments, SHORT_PATIENCE, StoreArguments, read_host_login, read_private_keys};
use crate::pull::site::{Addresses, DEFAULT_STORE, KeyRole, Site};
use crate::pull::store::Address;
use crate::pull::upkeep::{self, InitRequest};
use crate::secret_stores::input::read_file;
use clap::Args;
use serde_json::json;
use std::path::{Path, PathBuf};

const DEFAULT_REGION: &str = "us-east-1";

#[derive(Debug, Args)]
pub(in crate::cli) struct InitArguments {
    /// Directory or `s3://BUCKET/PREFIX` [default: a directory below `--machines`]
    address: Option<String>,
    /// URL of the S3 server [default: that of AWS for the region]
    #[arg(long, value_name = "URL")]
    endpoint: Option<String>,
    /// Region of the bucket [default: us-east-1]
    #[arg(long)]
    region: Option<String>,
    /// Address for hosts: mount point or URL of the directory, or another S3 endpoint
    #[arg(long, value_name = "PATH|URL")]
    host_address: Option<String>,
    /// Certificate authority of the server, in PEM format [default: those of the system]
    #[arg(long, value_name = "FILE")]
    ca: Option<PathBuf>,
    #[command(flatten)]
    store: StoreArguments,
    #[command(flatten)]
    keys: RareKeyArguments,
}

pub(super) fn init(site: &Site, arguments: &InitArguments) -> Result<Outcome, CliError> {
    let (old_addresses, old_sources) = site
        .find_settings()?
        .map(|settings| (settings.addresses, settings.sources))
        .unzip();
    let addresses = arguments.addresses(site, old_addresses.as_ref())?;
    let given = arguments.store.sources(&arguments.keys)?;
    let mut keys = Vec::new();
    for role in [KeyRole::Root, KeyRole::Publish, KeyRole::Read, KeyRole::Pool] {
        let found = given.of_key(role).map(read_private_keys).transpose()?;
        keys.extend(found.into_iter().flatten().map(|key| (role, key)));
    }
    let sources = given.or(old_sources.unwrap_or_default());
    let request = InitRequest {
        options: arguments
            .store
            .options(&addresses.operators, &sources, SHORT_PATIENCE)?,
        host_login: read_host_login(&addresses.hosts, &sources)?,
        addresses,
        sources,
        keys,
    };
    let was_ready = site.settings().is_ok();
    let reader = upkeep::init(site, &request)?;

    let (address, hosts) = (site.store_address(&request.addresses), &request.addresses.hosts);
    let (directory, private) = (
        site.directory.display().to_string(),
        site.private_directory().display().to_string(),
    );
    let mut lines = vec![format!("the store {address} is ready")];
    if matches!(hosts, Address::Directory(_)) && !is_in_lab() {
        lines.push(format!(
            "hosts must mount it at {hosts}; `--host-address` names another path or a URL"
        ));
    }
    if is_in_lab() {
        lines.push("next: run `enroll --lab`".to_owned());
    } else if !was_ready {
        lines.push(format!(
            "back up the keys in {private}, which Git ignores, and keep the root key offline"
        ));
        lines.push(format!("next: run `enroll`, and commit {directory}"));
    } else if old_addresses.is_some_and(|old| old.hosts != *hosts) {
        lines.push(format!(
            "next: run `enroll` again to give hosts and join scripts the new address, and commit {directory}"
        ));
    }
    let json = json!({
        "address": address.to_string(),
        "host_address": hosts.to_string(),
        "created": !was_ready,
        "site": directory,
        "private_keys": private,
        "key_list": reader.keys().number,
    });
    Ok(Outcome { lines, json })
}

impl InitArguments {
    pub(in crate::cli) fn use_lab_store(&mut self, directory: &Path, mount: &str) -> Result<(), CliError> {
        if self.address.is_some() || self.host_address.is_some() {
            return Err(CliError::usage("`--lab` cannot be used with the address of a store")
                .with_hint("run `store init --lab`; the lab has its own store"));
        }
        (self.address, self.host_address) = (Some(directory.display().to_string()), Some(mount.to_owned()));
        Ok(())
    }

    fn addresses(&self, site: &Site, old: Option<&Addresses>) -> Result<Addresses, CliError> {
        let new_ca = self.ca.as_deref().map(read_certificates).transpose()?;
        let old_ca = old.and_then(|old| match &old.hosts {
            Address::Web { ca, .. } | Address::S3 { ca, .. } => ca.clone(),
            Address::Directory(_) => None,
        });
        let mut operators = match (&self.address, old) {
            (Some(text), _) => parse_address(text)?,
            (None, Some(old)) => old.operators.clone(),
            (None, None) => Address::Directory(DEFAULT_STORE.into()),
        };
        let old = old.filter(|old| std::mem::discriminant(&old.operators) == std::mem::discriminant(&operators));
        let authority = new_ca.or(old.and(old_ca));
        if let Address::S3 {
            endpoint, region, ca, ..
        } = &mut operators
        {
            let (old_endpoint, old_region) = match old.map(|old| &old.operators) {
                Some(Address::S3 { endpoint, region, .. }) => {
                    ((*endpoint != aws_endpoint(region)).then_some(endpoint), region.as_str())
                }
                _ => (None, DEFAULT_REGION),
            };
            self.region.as_deref().unwrap_or(old_region).clone_into(region);
            *endpoint = self
                .endpoint
                .as_ref()
                .or(old_endpoint)
                .map_or_else(|| aws_endpoint(region), |url| url.trim_end_matches('/').to_owned());
            ca.clone_from(&authority);
        } else if self.endpoint.is_some() || self.region.is_some() {
            return Err(invalid_address("`--endpoint` and `--region` need a store in S3"));
        }

        // An address that was only the default follows the store.
        let default = Address::Directory(absolute(&site.directory.join(DEFAULT_STORE))?);
        let old_place = old
            .filter(|old| old.hosts != old.operators && old.hosts != default)
            .map(|old| match &old.hosts {
                Address::S3 { endpoint, .. } => endpoint.clone(),
                address => address.to_string(),
            });
        let place = self
            .host_address
            .clone()
            .or(old_place)
            .map(|place| place.trim_end_matches('/').to_owned());
        let mut hosts = operators.clone();
        match (&mut hosts, place) {
            (Address::S3 { endpoint, .. }, Some(url)) => *endpoint = url,
            (Address::Directory(path), None) => *path = absolute(&site.directory.join(&*path))?,
            (Address::Directory(path), Some(mount)) if mount.starts_with('/') => *path = mount.into(),
            (_, Some(url)) if url.contains("://") => hosts = Address::Web { url, ca: authority },
            (_, Some(_)) => {
                return Err(invalid_address(
                    "invalid `--host-address`: expected an absolute path or a URL",
                ));
            }
            (_, None) => {}
        }
        if self.ca.is_some() && matches!(hosts, Address::Directory(_)) {
            return Err(invalid_address("`--ca` needs S3 or a web server"));
        }
        operators.check().and(hosts.check()).map_err(invalid_address)?;
        Ok(Addresses { operators, hosts })
    }
}

pub(super) fn parse_address(text: &str) -> Result<Address, CliError> {
    let Some(rest) = text.strip_prefix("s3://") else {
        return match text.split('/').next().is_some_and(|first| first.contains(':')) {
            true => Err(invalid_address(
                "invalid address of the store: expected a directory or `s3://BUCKET/PREFIX`",
            )),
            false => absolute(text.as_ref()).map(Address::Directory),
        };
    };
    let (bucket, prefix) = rest.split_once('/').unwrap_or((rest, ""));
    let address = Address::S3 {
        endpoint: aws_endpoint(DEFAULT_REGION),
        region: DEFAULT_REGION.to_owned(),
        bucket: bucket.to_owned(),
        prefix: prefix.trim_end_matches('/').to_owned(),
        ca: None,
    };
    address.check().map(|()| address).map_err(invalid_address)
}

fn aws_endpoint(region: &str) -> String {
    let domain = match region.split('-').next() {
        Some("cn") => "amazonaws.com.cn",
        Some("eusc") => "amazonaws.eu",
        _ => "amazonaws.com",
    };
    format!("https://s3.{region}.{domain}")
}

fn absolute(path: &Path) -> Result<PathBuf, CliError> {
    std::path::absolute(path)
        .map_err(|error| invalid_address(format!("invalid directory `{}`: {error}", path.display())))
}

fn read_certificates(path: &Path) -> Result<String, CliError> {
    read_file(path)
        .and_then(|pem| crate::text::decode_text(&pem))
        .map_err(|error| {
            CliError::usage(format!("cannot read {}: {error}", path.display()))
                .with_hint("give `--ca` a file in PEM format")
        })
}

fn invalid_address(message: impl Into<String>) -> CliError {
    CliError::usage(message)
        .with_hint("use `store init DIR [--host-address PATH|URL]` or `store init s3://BUCKET/PREFIX [--endpoint URL]`")
}

#[cfg(test)]
mod tests {
    #[test]
    fn default_endpoint_has_the_domain_of_the_partition() {
        assert_eq!(
            super::aws_endpoint("cn-north-1"),
            "https://s3.cn-north-1.amazonaws.com.cn"
        );
        assert_eq!(super::aws_endpoint("eu-west-1"), "https://s3.eu-west-1.amazonaws.com");
    }
}
