//! The one limit for uploads that nginx and a pool of PHP share.

use super::nginx::NginxSettings;
use super::nginx_syntax::find_arguments;
use super::site::{ServedSite, Source};
use crate::prelude::*;
use std::collections::BTreeMap;

const NGINX_LIMIT: &str = "client_max_body_size";
const PHP_LIMITS: [&str; 2] = ["post_max_size", "upload_max_filesize"];

/// Stands for the size 0, which lifts a limit. Applications would show it as the limit.
const UNLIMITED: u64 = 1 << 40;

/// Endpoint that tells the sites of a host the limit that the settings of a pool ask for.
#[derive(Debug, Clone)]
pub(super) struct PoolLimit {
    pool: String,
    bytes: u64,
}

impl Endpoint for PoolLimit {}

impl PoolLimit {
    pub(super) fn of(pool: &str, settings: &BTreeMap<String, String>) -> Option<Self> {
        let bytes = PHP_LIMITS
            .iter()
            .filter_map(|name| parse_size(settings.get(*name)?))
            .max()?;
        let pool = pool.to_owned();
        Some(Self { pool, bytes })
    }

    /// Returns the limit of a pool, if it exceeds that of nginx.
    pub(super) fn find(cx: &Cx<'_>, pool: &str) -> Option<u64> {
        let limits = cx.endpoints_here::<Self>().into_iter();
        let mut larger = limits.filter(|limit| limit.pool == pool && limit.bytes > default_of_nginx(cx));
        larger.next().map(|limit| limit.bytes)
    }
}

/// Parses a size such as `16m`, which has the same meaning for nginx and for PHP.
fn parse_size(text: &str) -> Option<u64> {
    let text = text.trim_matches(['"', '\'', ' ']).to_lowercase();
    let units = [("k", 10), ("m", 20), ("g", 30), ("", 0)];
    let (digits, shift) = units
        .iter()
        .find_map(|(unit, shift)| Some((text.strip_suffix(unit)?, shift)))?;
    match digits.parse::<u64>().ok()? {
        0 => Some(UNLIMITED),
        count => count.checked_mul(1 << shift),
    }
}

fn default_of_nginx(cx: &Cx<'_>) -> u64 {
    let options = cx.get(NginxSettings::OPTIONS).unwrap_or_default();
    options
        .get(NGINX_LIMIT)
        .and_then(|size| parse_size(size))
        .unwrap_or(1 << 20)
}

/// Gives a pool the highest limit of its sites, unless it has limits of its own.
pub(super) fn add_upload_limits(cx: &Cx<'_>, pool: &str, settings: &mut BTreeMap<String, String>) {
    let mut sites = cx.endpoints_here::<ServedSite>();
    sites.retain(|site| matches!(&site.0.source, Some(Source::Php(name)) if name == pool));

    let directives = sites.iter().flat_map(|site| &site.0.directives);
    let of_sites = directives
        .flat_map(|text| find_arguments(NGINX_LIMIT, text))
        .filter_map(parse_size);
    let of_nginx = (!sites.is_empty()).then(|| default_of_nginx(cx));
    let own = PoolLimit::of(pool, settings).map(|limit| limit.bytes);
    let Some(bytes) = of_sites.chain(of_nginx).chain(own).max() else {
        return;
    };

    for name in PHP_LIMITS {
        (settings.entry(name.to_owned())).or_insert_with(|| format!("{}M", bytes.div_ceil(1 << 20)));
    }
}
