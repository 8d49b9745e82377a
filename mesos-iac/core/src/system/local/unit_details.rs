//! Reads the systemd properties that determine whether a unit can reach and keep its declared state.

use super::bus_message::Value;
use super::systemd::{SERVICE_INTERFACE, Systemd, UNIT_INTERFACE, journal_entries};
use crate::collect::CollectTree as _;
use crate::model::{SystemError, UnitDetails, UnitSettings};
use crate::sort::OrderBy as _;
use crate::words::AbsPath;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

type Result<T> = std::result::Result<T, SystemError>;

const SOCKET_INTERFACE: &str = "org.freedesktop.systemd1.Socket";

/// The administrator's unit directory. It holds the unit files that belong to no package, and the links that
/// `systemctl enable` creates.
const ADMIN_UNIT_DIRECTORY: &str = "/etc/systemd/system";

/// Directories in which packages install unit files and link those units to systemd targets.
const PACKAGE_UNIT_DIRECTORIES: [&str; 2] = ["/usr/lib/systemd/system", "/lib/systemd/system"];

impl Systemd {
    /// Makes systemd load a new unit without reloading all other units. Returns whether the unit's properties are now
    /// up to date.
    ///
    /// Returns `false` unless the unit's file is in [`ADMIN_UNIT_DIRECTORY`] and has an `[Install]` section. Any other
    /// unit needs a full reload, because its properties may depend on systemd generators or on the units that start it.
    pub(super) fn load_new_unit(&self, name: &str) -> bool {
        let file = format!("{ADMIN_UNIT_DIRECTORY}/{name}");
        let has_install_links = read_unit_text(&file, &[])
            .link_directories(name)
            .is_some_and(|links| !links.is_empty());
        if !has_install_links || !matches!(self.call_manager("GetUnit", name), Ok(None)) {
            return false;
        }
        let loaded = self.optional_properties(name, [(UNIT_INTERFACE, "FragmentPath")]);
        loaded.is_ok_and(|[fragment]| into_text(fragment) == file)
    }

    /// Returns the properties of an existing unit.
    pub(super) fn details(&self, name: &str) -> Result<UnitDetails> {
        self.known_details.get_or_ask(name, || self.read_details(name))
    }

    fn read_details(&self, name: &str) -> Result<UnitDetails> {
        let values = self.optional_properties(
            name,
            [
                (UNIT_INTERFACE, "Id"),
                (UNIT_INTERFACE, "LoadState"),
                (UNIT_INTERFACE, "LoadError"),
                (UNIT_INTERFACE, "FragmentPath"),
                (UNIT_INTERFACE, "DropInPaths"),
                (UNIT_INTERFACE, "CanStart"),
                (UNIT_INTERFACE, "CanStop"),
                (UNIT_INTERFACE, "CanReload"),
                (UNIT_INTERFACE, "ConditionResult"),
                (UNIT_INTERFACE, "TriggeredBy"),
                (UNIT_INTERFACE, "WantedBy"),
                (UNIT_INTERFACE, "RequiredBy"),
                (UNIT_INTERFACE, "BoundBy"),
                (UNIT_INTERFACE, "UpheldBy"),
                (SERVICE_INTERFACE, "Type"),
                (SERVICE_INTERFACE, "RemainAfterExit"),
                (SOCKET_INTERFACE, "Listen"),
            ],
        )?;
        let [
            id,
            load_state,
            load_error,
            fragment,
            drop_ins,
            can_start,
            can_stop,
            can_reload,
            condition,
            triggers,
            wanted,
            required,
            bound,
            upheld,
            service_type,
            remains,
            listen,
        ] = values;
        let name = match id {
            Value::Text(id) if !id.is_empty() => id,
            _ => name.to_owned(),
        };
        let fragment = into_text(fragment);
        let unit_text = read_unit_text(&fragment, &into_texts(drop_ins));
        let directories = unit_text.link_directories(&name);
        let ports = tcp_ports(&into_texts(listen));
        let is_broken = matches!(into_text(load_state).as_str(), "error" | "bad-setting");
        let is_one_shot = into_text(service_type) == "oneshot";
        let has_parts = is_one_shot && remains == Value::Flag(true) || name.rsplit('.').next() == Some("target");
        let [failed_parts, stopped_parts] = match has_parts {
            true => self.find_inactive_parts(&name)?,
            false => Default::default(),
        };
        Ok(UnitDetails {
            failed_parts,
            stopped_parts,
            load_error: is_broken.then(|| explain_load_error(&name, &into_texts(load_error))),
            is_one_shot: is_one_shot && remains != Value::Flag(true),
            can_start: can_start != Value::Flag(false),
            can_stop: can_stop != Value::Flag(false),
            can_reload: can_reload != Value::Flag(false),
            // The property `condition` is false if a `Condition…=` setting failed. But it is also false if systemd has
            // unloaded the unit from memory, even if the unit has no conditions. So check that the unit file declares a
            // condition.
            fails_condition: condition == Value::Flag(false) && !unit_text.conditions().is_empty(),
            conditions: unit_text.conditions(),
            triggers: into_texts(triggers),
            dependents: [wanted, required, bound, upheld]
                .into_iter()
                .flat_map(into_texts)
                .collect(),
            can_enable: unit_text.can_enable(),
            missing_links: directories
                .iter()
                .flatten()
                .filter(|directory| !is_linked(directory, &name))
                .filter_map(|directory| Some(directory.rsplit_once('.')?.0.to_owned()))
                .collect(),
            outdated_links: directories
                .filter(|_| Path::new(&fragment).parent() == Some(Path::new(ADMIN_UNIT_DIRECTORY)))
                .map(|directories| find_outdated_links(&name, &directories))
                .unwrap_or_default(),
            closed_ports: match ports.is_empty() {
                true => Vec::new(),
                false => {
                    let open = listening_ports();
                    ports.iter().copied().filter(|port| !open.contains(port)).collect()
                }
            },
            ports,
            ..self.read_running_details(name, has_parts, &unit_text)?
        })
    }

    /// Returns the name, and the details that concern the process of a unit and its effect on other units.
    fn read_running_details(&self, name: String, has_parts: bool, settings: &UnitSettings) -> Result<UnitDetails> {
        let names = [
            (UNIT_INTERFACE, "SubState"),
            (SERVICE_INTERFACE, "MainPID"),
            (UNIT_INTERFACE, "RequiredBy"),
            (UNIT_INTERFACE, "BoundBy"),
            (UNIT_INTERFACE, "ConsistsOf"),
            (UNIT_INTERFACE, "Names"),
            (UNIT_INTERFACE, "ConditionTimestamp"),
        ];
        let [sub_state, process, required, bound, parts, own_names, started_at] =
            self.optional_properties(&name, names)?;
        let program = match process {
            Value::Number(process) => fs::read_link(format!("/proc/{process}/exe")).unwrap_or_default(),
            _ => PathBuf::new(),
        };
        let program = program.to_str().and_then(|path| path.strip_suffix(" (deleted)"));

        let own_names = into_texts(own_names);
        let is_other_unit = |alias: &&str| {
            !own_names.iter().any(|own| own == alias) && matches!(self.call_manager("GetUnit", alias), Ok(Some(_)))
        };
        let wanted = |(part, is_wanted): (String, bool)| is_wanted.then_some(part);
        Ok(UnitDetails {
            has_exited: into_text(sub_state) == "exited",
            has_never_started: started_at == Value::LongNumber(0),
            lacks_program: settings.words("Service", "ExecStart").first().is_some_and(|word| {
                let path = Path::new(word.trim_matches('"'));
                path.is_absolute() && !word.contains('%') && !path.exists()
            }),
            replaced_program: program.filter(|path| Path::new(path).exists()).map(str::to_owned),
            stops_too: [required, bound, parts].into_iter().flat_map(into_texts).collect(),
            has_loaded_alias: settings.words("Install", "Alias").iter().any(is_other_unit),
            wanted_parts: match has_parts {
                true => Some(self.parts_of(&name)?.into_iter().filter_map(wanted).collect()),
                false => None,
            },
            name,
            ..UnitDetails::default()
        })
    }

    /// Returns the failed parts, and the stopped ones if no other part does the work.
    fn find_inactive_parts(&self, unit: &str) -> Result<[Vec<String>; 2]> {
        let (mut failed, mut stopped, mut is_working) = (Vec::new(), Vec::new(), false);
        for (part, is_wanted) in self.parts_of(unit)? {
            let [active] = self
                .optional_properties(&part, [(UNIT_INTERFACE, "ActiveState")])?
                .map(into_text);

            is_working |= active != "inactive";
            if is_wanted && (active == "failed" || self.keeps_failing(&part)?) {
                failed.push(part);
            } else if is_wanted && !is_working && self.is_meant_to_run(&part)? {
                stopped.push(part);
            }
        }
        Ok([failed, if is_working { Vec::new() } else { stopped }])
    }

    /// Returns whether a part is a daemon, and neither a condition nor a socket explains that it is stopped.
    fn is_meant_to_run(&self, part: &str) -> Result<bool> {
        let names = [
            (SERVICE_INTERFACE, "Type"),
            (SERVICE_INTERFACE, "Result"),
            (UNIT_INTERFACE, "CanStart"),
            (UNIT_INTERFACE, "ConditionResult"),
            (UNIT_INTERFACE, "ConditionTimestamp"),
            (UNIT_INTERFACE, "TriggeredBy"),
        ];
        let [service_type, result, can_start, condition, checked_at, triggers] =
            self.optional_properties(part, names)?;

        // `ConditionResult` is also false for a unit that has not started since the boot.
        Ok(into_text(service_type) != "oneshot"
            && into_text(result) == "success"
            && can_start == Value::Flag(true)
            && (condition == Value::Flag(true) || checked_at == Value::LongNumber(0))
            && into_texts(triggers).is_empty())
    }
}

fn into_text(value: Value) -> String {
    match value {
        Value::Text(text) => text,
        _ => String::new(),
    }
}

pub(super) fn into_texts(value: Value) -> Vec<String> {
    match value {
        Value::Texts(texts) => texts,
        _ => Vec::new(),
    }
}

/// Reads a unit file and its drop-ins. The result is empty if the unit has no files.
fn read_unit_text(fragment: &str, drop_ins: &[String]) -> UnitSettings {
    let mut unit = UnitSettings::default();
    for path in std::iter::once(fragment).chain(drop_ins.iter().map(String::as_str)) {
        if let Ok(text) = fs::read(path) {
            unit.extend(&String::from_utf8_lossy(&text));
        }
    }
    unit
}

/// Returns the reason why systemd rejects a unit file. Prefers the journal to `load_error`, because only the journal
/// names the invalid setting.
fn explain_load_error(name: &str, load_error: &[String]) -> String {
    let journal = journal_entries(name, None, 2);
    let general = || {
        load_error
            .get(1)
            .cloned()
            .unwrap_or_else(|| "invalid unit file".to_owned())
    };
    journal.map_or_else(general, |lines| lines.replace('\n', "; "))
}

fn is_linked(directory: &str, unit: &str) -> bool {
    let parents = std::iter::once(ADMIN_UNIT_DIRECTORY).chain(PACKAGE_UNIT_DIRECTORIES);
    parents
        .map(|parent| Path::new(parent).join(directory).join(unit))
        .any(|link| fs::symlink_metadata(link).is_ok())
}

/// Returns the outdated links to `unit`. `directories` lists the directories that should link to the unit. A link in
/// any other `.wants`, `.requires` or `.upholds` directory is outdated.
fn find_outdated_links(unit: &str, directories: &[String]) -> Vec<AbsPath> {
    let names = fs::read_dir(ADMIN_UNIT_DIRECTORY)
        .into_iter()
        .flatten()
        .filter_map(std::result::Result::ok);
    let is_outdated = |name: &String| {
        matches!(name.rsplit_once('.'), Some((_, "wants" | "requires" | "upholds"))) && !directories.contains(name)
    };
    let mut links: Vec<AbsPath> = names
        .filter_map(|entry| entry.file_name().into_string().ok())
        .filter(is_outdated)
        .map(|directory| format!("{ADMIN_UNIT_DIRECTORY}/{directory}/{unit}"))
        .filter(|link| fs::symlink_metadata(link).is_ok())
        .filter_map(|link| AbsPath::new(link).ok())
        .collect();
    links.order();
    links
}

/// Returns the TCP ports in `listen`, the `Listen` property of a socket unit. The list alternates between socket types
/// and addresses.
fn tcp_ports(listen: &[String]) -> Vec<u16> {
    let addresses = listen.chunks_exact(2).filter(|pair| pair[0] == "Stream");
    let ports = addresses.filter_map(|pair| match pair[1].starts_with(['/', '@']) {
        true => None,
        false => pair[1].rsplit(':').next()?.parse().ok(),
    });
    ports.collect()
}

/// Returns the TCP ports with a listener.
fn listening_ports() -> BTreeSet<u16> {
    let tables = ["/proc/net/tcp", "/proc/net/tcp6"].map(|table| fs::read_to_string(table).unwrap_or_default());
    tables
        .iter()
        .flat_map(|table| table.lines())
        .filter_map(parse_listening_port)
        .collect_tree()
}

/// Returns the port from a line of `/proc/net/tcp` or `/proc/net/tcp6`, if that socket is listening.
fn parse_listening_port(line: &str) -> Option<u16> {
    const LISTEN_STATE: &str = "0A";
    let mut fields = line.split_whitespace().skip(1);
    let local = fields.next()?;
    let state = fields.nth(1)?;
    let port = local.rsplit(':').next()?;
    (state == LISTEN_STATE)
        .then(|| u16::from_str_radix(port, 16).ok())
        .flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_configured_and_listening_tcp_ports() {
        let listen = [
            "Stream",
            "[::]:22",
            "Stream",
            "/run/x",
            "Datagram",
            "0.0.0.0:53",
            "Stream",
            "127.0.0.1:80",
        ];
        assert_eq!(tcp_ports(&listen.map(str::to_owned)), [22, 80]);
        let line = "   0: 00000000:0016 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 1 1";
        assert_eq!(parse_listening_port(line), Some(22));
        assert_eq!(parse_listening_port(&line.replace(" 0A ", " 01 ")), None);
        assert_eq!(
            parse_listening_port("  sl  local_address rem_address   st tx_queue"),
            None
        );
    }
}
