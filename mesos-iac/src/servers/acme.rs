//! Certificates from an ACME server, through certbot.

use super::checks::check_line;
use super::firewall::Firewall;
use super::host::require_debian;
use super::nginx::CONFIG;
use super::units::last_run_safeguard;
use crate::prelude::*;
use std::time::Duration;

const HELPER: &str = "/usr/local/sbin/acme-helper";

/// Directory from which nginx answers the challenges.
pub(super) const CHALLENGES: &str = "/var/lib/acme/challenges";

/// Settings of [`Site::acme`](super::Site::acme).
#[derive(Debug, Attributes)]
#[attributes(prefix = "servers.acme")]
pub struct AcmeSettings {
    /// URL of the directory of the ACME server. The host must trust its certificate. Defaults to Let's Encrypt.
    #[attr(default = "https://acme-v02.api.letsencrypt.org/directory")]
    server: String,
    /// Mail address of the account. May be empty.
    #[attr(default = "")]
    email: String,
    /// Times at which certbot renews the certificates that are due, as a calendar expression of systemd. The default
    /// times get a random delay of up to an hour.
    #[attr(default = "04,16:00")]
    renewal_times: String,
}

/// Returns the file with the certificate chain and the key of a site.
pub(super) fn pem_path(site: &str) -> String {
    format!("/etc/nginx/acme/{site}.pem")
}

pub(super) fn renewal_unit(site: &str) -> String {
    format!("acme-{site}")
}

/// Declares the certificate of a site. nginx needs a certificate before it can answer a challenge, so the site keeps its
/// current one or gets a temporary one, and redirects to HTTPS only afterwards.
pub(super) fn declare_certificate(cx: &mut Cx<'_>, site: &str, names: &[&str]) -> Result<()> {
    require_debian(cx)?;
    let AcmeSettings {
        server,
        email,
        renewal_times,
    } = cx.attributes()?;
    if !check_line("`servers.acme.server`", &server)?.starts_with("https://") {
        return Err(Error::message(format!(
            "invalid `servers.acme.server` {server:?}: expected `https://` at the start"
        )));
    }
    let nginx = resource::<Package>("nginx");
    let tools = (
        cx.add(package("certbot").install_recommends(false)),
        cx.add(package("openssl")),
    );
    let helper = cx.add(file(HELPER).content(include_str!("scripts/acme-helper.sh")).mode(0o755));
    let first = command([HELPER, "prepare", site, names.first().copied().unwrap_or(site)]);
    let first = first
        .name(format!("first certificate of {site}"))
        .creates(pem_path(site));
    cx.add(first.after((tools, helper, nginx)).before(resource::<File>(CONFIG)));

    // The wait performs the pending reload.
    let ready = wait_for().name("nginx answers challenges").port(80);
    let ready = cx.add(ready.after((resource::<Service>("nginx"), role::<Firewall>().if_any())));
    let names = names.join(",");
    let call = |action| [HELPER, action, site, &server, &email, &names];
    let obtain = command(call("obtain")).name(format!("certificate of {site}"));
    cx.add(
        obtain
            .unless(command(call("is-issued")).read_only())
            .after((ready, helper, tools)),
    );

    let name = renewal_unit(site);
    let unit = unit_file(format!("{name}.service"))
        .unit("Description", format!("Renewal of the certificate of {site}"))
        .unit("Wants", "network-online.target")
        .unit("After", "network-online.target nginx.service")
        .service("Type", "oneshot")
        .exec_start(call("obtain"))
        .service("TimeoutStartSec", "30min");
    let unit = cx.add(unit);
    let mut schedule = timer(format!("{name}.timer")).on_calendar(&renewal_times).persistent();
    if !cx.is_set(AcmeSettings::RENEWAL_TIMES) {
        schedule = schedule.randomized_delay(Duration::from_secs(3600));
    }
    let schedule = cx.add(schedule.accuracy(Duration::from_secs(1)));
    // The timer also runs if the first request fails, for example before the name points to the host.
    let running = service(format!("{name}.timer")).enabled().running();
    let running = cx.add(running.restart_on(schedule).after((unit, ready)));
    cx.add(last_run_safeguard(&format!("{name}.service")).after(running));
    Ok(())
}
