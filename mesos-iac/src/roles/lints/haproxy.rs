use super::finding;
use super::read::haproxy::{Section, read_configs};
use super::read::release::{self, Release};
use crate::lint::{Lint, LintCx, LintHost, RenderedFile};
use crate::lint_rule;
use std::collections::BTreeMap;

lints! {
    HAPROXY_OLD_KEYWORDS = Error "haproxy-old-keywords": "HAProxy's configuration has keywords that its release rejects";
    HAPROXY_OPEN_STATS = Warning "haproxy-open-stats": "HAProxy shows its statistics page without authentication";
    HAPROXY_PREFIX_HOST = Warning "haproxy-prefix-host": "an HAProxy rule compares only the beginning of a host name";
    HAPROXY_NO_TIMEOUTS = Warning "haproxy-no-timeouts": "HAProxy has no timeouts and never closes dead connections";
    HAPROXY_DUPLICATE_SECTION = Error "haproxy-duplicate-section": "two sections of HAProxy's configuration have the same name";
    HAPROXY_UNKNOWN_BACKEND = Error "haproxy-unknown-backend": "an HAProxy rule names a backend that doesn't exist";
    HAPROXY_MODE_MISMATCH = Error "haproxy-mode-mismatch": "an HAProxy frontend in HTTP mode uses a backend in TCP mode";
    HAPROXY_NO_BIND = Warning "haproxy-no-bind": "a section of HAProxy's configuration has no `bind` line and is unreachable";
}

lint_rule!(check_haproxy => [
    &HAPROXY_OLD_KEYWORDS, &HAPROXY_OPEN_STATS, &HAPROXY_PREFIX_HOST, &HAPROXY_NO_TIMEOUTS, &HAPROXY_DUPLICATE_SECTION,
    &HAPROXY_UNKNOWN_BACKEND, &HAPROXY_NO_BIND, &HAPROXY_MODE_MISMATCH
]);

/// Keywords that HAProxy 2.1 removed, each with its replacement.
const REMOVED_KEYWORDS: [(&str, &str); 16] = [
    ("contimeout", "timeout connect"),
    ("clitimeout", "timeout client"),
    ("srvtimeout", "timeout server"),
    ("redispatch", "option redispatch"),
    ("reqadd", "http-request add-header"),
    ("reqdel", "http-request del-header"),
    ("reqidel", "http-request del-header"),
    ("reqrep", "http-request replace-header"),
    ("reqirep", "http-request replace-header"),
    ("reqdeny", "http-request deny"),
    ("reqideny", "http-request deny"),
    ("rspadd", "http-response add-header"),
    ("rspdel", "http-response del-header"),
    ("rspidel", "http-response del-header"),
    ("rsprep", "http-response replace-header"),
    ("rspirep", "http-response replace-header"),
];

/// Timeouts that every HAProxy proxy needs. Each pair holds the timeout's name, as in `timeout NAME`, and the
/// deprecated keyword for the same timeout.
const REQUIRED_TIMEOUTS: [(&str, &str); 3] = [
    ("client", "clitimeout"),
    ("server", "srvtimeout"),
    ("connect", "contimeout"),
];

fn check_haproxy(cx: &LintCx<'_>) {
    for host in cx.hosts() {
        for (file, sections) in read_configs(host) {
            let config = ConfigChecker {
                cx,
                host,
                file,
                sections,
            };
            config.check_removed_keywords();
            config.check_duplicate_section_names();
            config.check_modes();
            for section in &config.sections {
                config.check_section(section);
            }
            // A file without a `global` or `defaults` section may be only one part of the configuration. Skip the next
            // two checks for such a file, because another file may define its timeouts and backends.
            if config
                .sections
                .iter()
                .any(|section| matches!(section.kind.as_str(), "global" | "defaults"))
            {
                config.check_timeouts();
                config.check_backend_references();
            }
        }
    }
}

/// Returns whether the host has HAProxy 2.1 or later, which rejects old keywords. Returns `None` if the release is
/// unknown.
fn rejects_old_keywords(host: &LintHost<'_>) -> Option<bool> {
    if let Some(release) = release::pinned_release(host, &["haproxy"]) {
        return Some(release >= Release([2, 1, 0]));
    }
    let os = host.view().os()?;
    let major: u32 = os.version.as_deref()?.split('.').next()?.parse().ok()?;
    let first = match os.id.as_str() {
        "debian" => 11,
        "ubuntu" => 21,
        "centos" | "rhel" | "rocky" | "almalinux" | "ol" => 9,
        "fedora" => 33,
        _ => return None,
    };
    Some(major >= first)
}

struct ConfigChecker<'a, 'c> {
    cx: &'a LintCx<'c>,
    host: &'a LintHost<'c>,
    file: &'a RenderedFile<'c>,
    sections: Vec<Section>,
}

impl ConfigChecker<'_, '_> {
    fn report(&self, lint: &'static Lint, message: String, hint: impl Into<String>) {
        self.cx
            .report(finding(lint, self.host, Some(self.file.id), message).hint(hint));
    }

    fn check_removed_keywords(&self) {
        if rejects_old_keywords(self.host) != Some(true) {
            return;
        }
        for line in self.sections.iter().flat_map(|section| &section.lines) {
            let keyword = line.words.first().map_or("", String::as_str);
            if let Some((old, new)) = REMOVED_KEYWORDS.iter().find(|(old, _)| *old == keyword) {
                let message = format!(
                    "line {} of {} has the keyword `{old}`, which HAProxy 2.1 removed",
                    line.number, self.file.path
                );
                self.report(&HAPROXY_OLD_KEYWORDS, message, format!("write `{new}`"));
            }
        }
    }

    /// Reports two frontends or two backends with the same name. A `listen` section is both a frontend and a backend. A
    /// frontend may share its name with a backend.
    fn check_duplicate_section_names(&self) {
        let mut known: BTreeMap<(&str, &str), &Section> = BTreeMap::new();
        for section in &self.sections {
            let purposes: &[&str] = match section.kind.as_str() {
                "listen" => &["frontend", "backend"],
                "frontend" => &["frontend"],
                "backend" => &["backend"],
                _ => continue,
            };
            let earlier = purposes
                .iter()
                .find_map(|purpose| known.insert((purpose, &section.name), section));
            if let Some(earlier) = earlier {
                let message = format!(
                    "`{} {}` in line {} of {} has the same name as `{} {}` in line {}",
                    section.kind, section.name, section.line, self.file.path, earlier.kind, earlier.name, earlier.line
                );
                self.report(
                    &HAPROXY_DUPLICATE_SECTION,
                    message,
                    "give each section a different name",
                );
            }
        }
    }

    fn check_section(&self, section: &Section) {
        let location = format!("`{} {}` in {}", section.kind, section.name, self.file.path);
        let is_public = |address: &str| !matches!(address, "127.0.0.1" | "localhost" | "::1" | "[::1]");
        let has_stats =
            section.has_line_starting_with(&["stats", "enable"]) || section.has_line_starting_with(&["stats", "uri"]);
        let has_authentication = section.has_line_starting_with(&["stats", "auth"])
            || section.has_line_starting_with(&["stats", "http-request"])
            || section.has_line_starting_with(&["http-request", "auth"])
            || section.has_line_starting_with(&["http-request", "deny"]);
        if has_stats && !has_authentication && section.bind_addresses().any(|(_, address, _)| is_public(address)) {
            self.report(
                &HAPROXY_OPEN_STATS,
                format!("{location} shows the statistics page to other hosts without authentication"),
                "bind the page to 127.0.0.1, or require a password with `stats auth`",
            );
        }
        for line in &section.lines {
            let matcher = line
                .words
                .iter()
                .find(|word| matches!(word.as_str(), "hdr_beg(host)" | "hdr_beg(Host)"));
            if let Some(matcher) = matcher {
                let message = format!(
                    "line {} of {} compares only the beginning of the host name: with `{matcher}`, `www` also matches \
                     `www2.…`",
                    line.number, self.file.path
                );
                self.report(
                    &HAPROXY_PREFIX_HOST,
                    message,
                    "compare the whole name: `hdr(host) -i www.example.org`, or `hdr_dom(host)`",
                );
            }
        }
        let must_listen = matches!(section.kind.as_str(), "frontend" | "listen");
        if must_listen && section.lines_with_keyword("bind").next().is_none() {
            let message = format!("{location} has no `bind` line and is unreachable");
            self.report(&HAPROXY_NO_BIND, message, "add `bind :PORT`");
        }
    }

    /// Reports the first section that lacks a required timeout. Later sections are not reported, because they usually
    /// have the same problem: the timeout is missing from the `defaults` section.
    fn check_timeouts(&self) {
        let mut defaults: Vec<&str> = Vec::new();
        let timeouts_in = |section: &Section| -> Vec<&str> {
            REQUIRED_TIMEOUTS
                .iter()
                .filter(|(name, old_name)| {
                    section.has_line_starting_with(&["timeout", name]) || section.has_line_starting_with(&[old_name])
                })
                .map(|(name, _)| *name)
                .collect()
        };
        for section in &self.sections {
            let required: &[&str] = match section.kind.as_str() {
                "defaults" => {
                    defaults = timeouts_in(section);
                    continue;
                }
                "frontend" => &["client"],
                "backend" => &["server", "connect"],
                "listen" => &["client", "server", "connect"],
                _ => continue,
            };
            let own = timeouts_in(section);
            let missing: Vec<String> = required
                .iter()
                .filter(|name| !defaults.contains(*name) && !own.contains(*name))
                .map(|name| format!("`timeout {name}`"))
                .collect();
            if !missing.is_empty() {
                let message = format!(
                    "`{} {}` in {} has no {}",
                    section.kind,
                    section.name,
                    self.file.path,
                    missing.join(" and no ")
                );
                self.report(
                    &HAPROXY_NO_TIMEOUTS,
                    message,
                    "set them in `defaults`: `timeout connect 5s`, `timeout client 50s`, `timeout server 50s`",
                );
                return;
            }
        }
    }

    /// Returns the mode of a section: its own, or else that of the last `defaults` before it.
    fn mode_of<'s>(&'s self, section: &'s Section) -> Option<&'s str> {
        let own = |section: &'s Section| Some(section.lines_with_keyword("mode").last()?.1.first()?.as_str());
        let is_defaults = |other: &&Section| other.kind == "defaults";
        // A section can select named defaults with `from`, which the lints do not read.
        if own(section).is_none() && self.sections.iter().filter(is_defaults).any(|one| !one.name.is_empty()) {
            return None;
        }
        let defaults = self
            .sections
            .iter()
            .filter(is_defaults)
            .rfind(|other| other.line < section.line);
        // Without `defaults`, another file may set the mode.
        own(section).or_else(|| own(defaults?).or(Some("tcp")))
    }

    fn check_modes(&self) {
        let is_proxy = |section: &&Section| matches!(section.kind.as_str(), "frontend" | "listen");
        let frontends = self.sections.iter().filter(is_proxy);
        for frontend in frontends.filter(|section| self.mode_of(section) == Some("http")) {
            let rules =
                (frontend.lines_with_keyword("use_backend")).chain(frontend.lines_with_keyword("default_backend"));
            for (line, words) in rules {
                let is_target =
                    |one: &&Section| words.first() == Some(&one.name) && matches!(&*one.kind, "backend" | "listen");
                if let Some(backend) = self.sections.iter().find(is_target)
                    && self.mode_of(backend) == Some("tcp")
                {
                    let message = format!(
                        "line {} of {} sends `{}` in `mode http` to `{}` in `mode tcp`",
                        line.number, self.file.path, frontend.name, backend.name
                    );
                    self.report(&HAPROXY_MODE_MISMATCH, message, "give both sections the same mode");
                }
            }
        }
    }

    fn check_backend_references(&self) {
        let directory = self.file.path.rsplit_once('/').map_or("", |(directory, _)| directory);
        let files = self.host.files_in(directory);
        if files.filter(|(name, _)| name.strip_suffix(".cfg").is_some()).count() > 1 {
            // Skip the check if the directory has several `.cfg` files, because a backend may be defined in another
            // file.
            return;
        }
        let exists = |name: &str| {
            self.sections
                .iter()
                .any(|section| section.name == name && matches!(section.kind.as_str(), "backend" | "listen"))
        };
        for section in &self.sections {
            let rules = section
                .lines_with_keyword("use_backend")
                .chain(section.lines_with_keyword("default_backend"));
            for (line, words) in rules {
                // Skip names with `%` or `$`, because HAProxy evaluates them at run time.
                let Some(name) = words.first().filter(|name| !name.contains(['%', '$'])) else {
                    continue;
                };
                if !exists(name) {
                    let message = format!(
                        "line {} of {} names the unknown backend `{name}`",
                        line.number, self.file.path
                    );
                    self.report(
                        &HAPROXY_UNKNOWN_BACKEND,
                        message,
                        format!("add `backend {name}`, or remove the line"),
                    );
                }
            }
        }
    }
}
