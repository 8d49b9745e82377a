//! Time synchronization with chrony.

use super::alerts::Alert;
use super::checks::check_word;
use super::endpoints::{Client, Clients, Port};
use super::host::is_debian;
use crate::prelude::*;
use std::net::IpAddr;

const SERVICE: &str = "time";

fn port() -> Port {
    Port::udp(SERVICE, 123).built_in()
}

/// Settings of [`TimeSync`].
#[derive(Debug, Attributes)]
#[attributes(prefix = "servers.time")]
pub struct TimeSettings {
    /// Names or addresses of NTP servers and pools. If the cluster has time servers, only they use these sources.
    #[attr(default = ["2.pool.ntp.org"])]
    sources: Vec<String>,
}

/// Ensures that chrony synchronizes the clock; see [`TimeSettings`]. On Debian, chrony replaces systemd-timesyncd.
#[derive(Debug, Role, Clone, Copy, Default)]
#[role(name = "time-sync")]
pub struct TimeSync;

/// Makes the host the source of time for all other hosts with [`TimeSync`]. A time server that loses its own sources
/// keeps serving its clock.
#[derive(Debug, Role, Clone, Copy, Default)]
#[role(name = "time-server")]
#[include(TimeSync)]
#[expose(port())]
pub struct TimeServer;

#[derive(Template)]
#[template("chrony.conf.j2")]
struct ChronyConf {
    sources: Vec<String>,
    is_server: bool,
    clients: Vec<String>,
}

impl Declares for TimeSync {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        let servers = cx.hosts_with::<TimeServer>();
        if !servers.is_empty() && !servers.contains(cx) && cx.pool_name().is_none() {
            cx.expose(Client::of(SERVICE).built_in());
        }
        cx.expose(Alert::service_down(if is_debian(cx)? { "chrony" } else { "chronyd" }));
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let (servers, is_server) = (cx.hosts_with::<TimeServer>(), cx.has_role::<TimeServer>());
        let are_sources_decided = cx.is_set(TimeSettings::SOURCES) || !servers.is_empty() && !is_server;
        let mut sources = Vec::new();
        // A time server answers only the addresses in the definition, so the members of a pool cannot use it.
        if servers.is_empty() || is_server || cx.pool_name().is_some() {
            for source in cx.attributes::<TimeSettings>()?.sources {
                let is_address = check_word("source of time", &source, "-.:")?.parse::<IpAddr>().is_ok();
                sources.push(format!("{} {source}", if is_address { "server" } else { "pool" }));
            }
        } else {
            for server in servers {
                sources.push(format!("server {}", server.addr()?));
            }
        }
        if sources.is_empty() && !is_server {
            return Err(Error::message(
                "missing source of time: set `servers.time.sources`, or add a host with the role `TimeServer`",
            ));
        }
        let clients = match is_server {
            true => Clients::of(cx)
                .addresses(&port())?
                .iter()
                .map(ToString::to_string)
                .collect(),
            false => Vec::new(),
        };

        let names = sources.iter().filter_map(|line| line.split(' ').nth(1));
        let in_force = safeguard("time-server")
            .script(include_str!("safeguards/time-server.sh"))
            .arguments(names);

        let other = is_debian(cx)?.then(|| cx.add(package("systemd-timesyncd").replaced()));
        let chrony = cx.add(package("chrony").after(other));
        let config = file("/etc/chrony/chrony.conf").named_on(Family::RedHat, "/etc/chrony.conf");
        let config = config.content(ChronyConf {
            sources,
            is_server,
            clients,
        });
        let config = cx.add(config.verify(["/usr/sbin/chronyd", "-p", "-f", "{}"]).after(chrony));
        let unit = service("chrony").named_on(Family::RedHat, "chronyd");
        let unit = cx.add(unit.enabled().running().restart_on(config));

        let script = include_str!("safeguards/time-sources.sh");
        let existing = safeguard("time-sources")
            .script(script)
            .arguments([are_sources_decided.to_string()]);
        cx.add(existing.only_on_takeover().before((other, chrony, config)));
        let is_plain = r"! grep -RqsE '^(pool|server) .* (nts|key)\b' /etc/chrony.conf /etc/chrony && exit
            echo 'the host authenticates its sources of time, and the role does not'; exit 1";
        cx.add(
            safeguard("time-authentication")
                .script(is_plain)
                .only_on_takeover()
                .only_warns()
                .before(config),
        );
        cx.add(in_force.after(unit));
        Ok(())
    }
}
