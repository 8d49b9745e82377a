use super::firewall::{FirewallReload, query};
use crate::kinds::File;
use crate::kinds::files::multi_file;
use crate::kinds::files::rendered::root_owned_file;
use crate::kinds::prelude::*;

/// Directory of the rule files.
const RULES_DIRECTORY: &str = "/etc/mesos-iac-nftables";

/// Directory of the drop-ins that load the tables again after `nftables.service` has flushed them.
const DROP_IN_DIRECTORY: &str = "/etc/systemd/system/nftables.service.d";

/// Name of the diff property for the table in the running kernel.
const RUNNING_TABLE_PROPERTY: &str = "now";

/// Name of the diff property for the link that enables the systemd unit, which loads the table at boot.
const AT_BOOT_PROPERTY: &str = "loaded at boot";

/// Name of the diff property for the drop-in that loads the table after a stop of `nftables.service`.
const AFTER_STOP_PROPERTY: &str = "loaded after a stop of nftables.service";

/// An nftables table; see [`nftables_table()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.nftables-table", key = table)]
pub struct NftablesTable {
    /// The table's address family and name, such as `inet filter`.
    table: String,
    /// The rule file, the systemd unit that loads it, and the drop-in for `nftables.service`. Empty if the table must
    /// not exist.
    files: Vec<File>,
}

/// Ensures that an nftables table has exactly the declared rules, now and after each boot. Other tables stay unchanged.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(package("nftables"));
/// cx.add(nftables_table("host").rules(
///     "chain input {
///         type filter hook input priority filter; policy drop;
///         ct state established,related accept
///         iifname lo accept
///         meta l4proto { icmp, ipv6-icmp } accept
///         tcp dport { 22, 443 } accept
///     }",
/// ));
/// # Ok(())
/// # }
/// ```
///
/// `nft` validates the rules first, and then replaces the table in one transaction. A run also detects and repairs
/// manual changes to the table in the kernel. The comparison ignores counters. It also ignores the elements of any set
/// that has the flag `dynamic` or `timeout`. Reloading the rules resets these counters and elements.
///
/// The rules are stored in `/etc/mesos-iac-nftables`. The unit `mesos-iac-nftables-FAMILY-NAME.service` loads them
/// before the network starts. Starting, reloading or stopping `nftables.service` can flush all tables, so drop-ins for that
/// service then load the rules again. A host gets the drop-in for stops once a run finds that service in use. In a
/// sandbox, only the files are written.
#[derive(Debug, Clone, Builder)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
#[builder(nftables_table, standalone)]
pub struct NftablesTableBuilder {
    #[param(argument)]
    name: String,
    /// Sets the address family: `inet` (the default, for IPv4 and IPv6), `ip`, `ip6`, `arp`, `bridge` or `netdev`.
    #[param(default = "inet")]
    family: String,
    /// Sets the body of the table, without the enclosing `table … { }`. The body is text or a template that defines
    /// chains and sets.
    rules: Option<ContentSource>,
    /// Ensures that the table does not exist.
    #[param(absent)]
    present: bool,
}

impl Declare for NftablesTableBuilder {
    type Out = NftablesTable;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        let table = format!("{} {}", self.family, self.name);
        Ok(ResourceId::new("core.nftables-table", table)?)
    }

    fn build(self, host: &HostView<'_>) -> Result<NftablesTable> {
        let families = ["inet", "ip", "ip6", "arp", "bridge", "netdev"];
        let family = validate_one_of("nftables family", &self.family, &families)?;
        let table = format!("{family} {}", validate_plain_name("nftables table", &self.name, "_-")?);
        let invalid = |expected: &str| Err(Error::message(format!("invalid nftables table {table}: {expected}")));
        let mut resource = NftablesTable {
            table: table.clone(),
            files: Vec::new(),
        };
        let rules = match (self.rules, self.present) {
            (None, false) => return Ok(resource),
            (Some(rules), true) => rules.resolve(host)?,
            _ => return invalid("expected either `.rules(…)` or `.absent()`"),
        };
        if rules.is_secret() {
            return invalid("expected rules without secrets, because plans show the table in the kernel");
        }
        if !rules.redacted().is_some_and(|text| stays_in_table(&text)) {
            return invalid("expected chains and sets with balanced braces, without `table` or `flush ruleset`");
        }
        let start = Content::text(format!("{}table {table} {{\n", resource.deletion_commands()));
        let rules = root_owned_file(&resource.path_with_extension("nft"))
            .content(start.and(rules).and(Content::text("\n}\n")))
            .verify(["nft", "-c", "-f", "{}"]);
        let unit = root_owned_file(&resource.unit_path()).content(resource.unit_text());
        let load = format!("-/usr/sbin/nft -f {}", resource.path_with_extension("nft"));
        let drop_in = format!("[Service]\nExecStartPost={load}\nExecReload={load}\n");
        let drop_in = root_owned_file(&resource.drop_in_path()).content(drop_in);
        resource.files = vec![rules.build(host)?, unit.build(host)?, drop_in.build(host)?];
        Ok(resource)
    }
}

/// Returns whether the rules stay inside the braces of their table, so that they cannot change other tables.
fn stays_in_table(rules: &str) -> bool {
    let mut depth = 0_usize;
    for line in rules.lines() {
        if depth == 0 && matches!(line.split_whitespace().next(), Some("table" | "flush")) {
            return false;
        }
        let mut is_quoted = false;
        for c in line.chars() {
            match c {
                '"' => is_quoted = !is_quoted,
                _ if is_quoted => {}
                '#' => break,
                '{' => depth += 1,
                '}' if depth == 0 => return false,
                '}' => depth -= 1,
                _ => {}
            }
        }
    }
    depth == 0
}

/// Removes the elements of dynamic sets from the output of `nft list table`. Packet rules or other programs fill these
/// sets at run time.
fn without_dynamic_elements(listing: &str) -> String {
    let (mut is_dynamic, mut is_skipping) = (false, false);
    let is_kept = |line: &&str| {
        let line = line.trim();
        if line == "}" {
            is_dynamic = false;
        }
        let is_flags = line.starts_with("flags ") && (line.contains("dynamic") || line.contains("timeout"));
        is_dynamic |= is_flags || line.starts_with("timeout ");
        let is_skipped = is_skipping || is_dynamic && line.starts_with("elements = {");
        is_skipping = is_skipped && !line.ends_with('}');
        !is_skipped
    };
    listing.split_inclusive('\n').filter(is_kept).collect()
}

impl NftablesTable {
    fn path_with_extension(&self, extension: &str) -> String {
        format!("{RULES_DIRECTORY}/{}.{extension}", self.table.replace(' ', "-"))
    }

    fn unit_name(&self) -> String {
        format!("mesos-iac-nftables-{}.service", self.table.replace(' ', "-"))
    }

    fn unit_path(&self) -> String {
        format!("/etc/systemd/system/{}", self.unit_name())
    }

    fn unit_text(&self) -> String {
        let (table, rules) = (&self.table, self.path_with_extension("nft"));
        format!(
            "[Unit]
Description=nftables table {table}
DefaultDependencies=no
After=local-fs.target nftables.service mesos-iac-undo.service
Wants=network-pre.target
Before=network-pre.target
ConditionPathExists={rules}

[Service]
Type=oneshot
ExecStart=/usr/sbin/nft -f {rules}

[Install]
WantedBy=sysinit.target
"
        )
    }

    fn drop_in_path(&self) -> String {
        let table = self.table.replace(' ', "-");
        format!("{DROP_IN_DIRECTORY}/mesos-iac-{table}.conf")
    }

    fn stop_drop_in_path(&self) -> Result<AbsPath> {
        let table = self.table.replace(' ', "-");
        Ok(AbsPath::new(format!(
            "{DROP_IN_DIRECTORY}/mesos-iac-{table}.stop.conf"
        ))?)
    }

    /// Returns whether a stop of `nftables.service` would leave the host without the table.
    fn is_lost_at_stop(&self, system: &dyn ReadSystem) -> Result<bool> {
        if system.is_simulated() || system.entry(&self.stop_drop_in_path()?)?.is_some() {
            return Ok(false);
        }
        let state = system.unit("nftables.service")?;
        Ok(state.is_running() || state.file_state == "enabled")
    }

    /// Returns the path of the symlink that enables the table's systemd unit.
    fn enabling_link(&self) -> Result<AbsPath> {
        let link = format!("/etc/systemd/system/sysinit.target.wants/{}", self.unit_name());
        Ok(AbsPath::new(link)?)
    }

    fn all_paths(&self) -> Result<Vec<AbsPath>> {
        let [rules, record] = ["nft", "loaded"].map(|extension| self.path_with_extension(extension));
        let files = [rules, record, self.unit_path(), self.drop_in_path()];
        let files = files.into_iter().map(|path| Ok(AbsPath::new(path)?));
        files.chain([self.stop_drop_in_path(), self.enabling_link()]).collect()
    }

    /// Returns the commands that delete the table. Deleting a missing table is an error, so the first command creates
    /// the table if it is missing.
    fn deletion_commands(&self) -> String {
        format!("table {0}\ndelete table {0}\n", self.table)
    }

    /// Returns the listing of the table in the kernel, or `None` if the table does not exist.
    fn read_kernel_table(&self, system: &dyn ReadSystem) -> Result<Option<String>> {
        if system.is_simulated() || !system.has_program("nft")? {
            return Ok(None);
        }
        let mut words = vec!["nft", "--stateless", "list", "table"];
        words.extend(self.table.split(' '));
        query(system, &words, |_, error| error.contains("No such file or directory"))
    }

    /// Returns the header line for the `.loaded` file; the line contains the digest of the current rule file. Below the
    /// header, the file stores the output of `nft list table` from the last load. `nft` reformats rules, so the check
    /// compares the running table with that output, not with the declared rules.
    fn loaded_file_header(&self, system: &dyn ReadSystem) -> Result<String> {
        let digest = system.digest(&AbsPath::new(self.path_with_extension("nft"))?)?;
        let digest = digest.map(|digest| digest.to_string()).unwrap_or_default();
        Ok(format!(
            "# The table after loading the rules with the digest {digest}\n"
        ))
    }

    fn check_absent(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        if let Some(listing) = self.read_kernel_table(system)? {
            diff.push(RUNNING_TABLE_PROPERTY, listing, Shown::Absent);
        }
        for path in self.all_paths()? {
            if system.entry(&path)?.is_some() {
                diff.push(&format!("{path} exists"), true, false);
            }
        }
        Ok(diff.into())
    }

    fn remove(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        if diff.has(RUNNING_TABLE_PROPERTY) {
            run(system, &["nft", &format!("delete table {}", self.table)])?;
        }
        for path in self.all_paths()?.iter().rev() {
            system.remove(path)?;
        }
        if let Some(directory) = empty_directory(system, RULES_DIRECTORY) {
            system.remove(&directory)?;
        }
        Ok(system.reload_units()?)
    }
}

impl Access for NftablesTable {
    /// A table also denies, so no run removes it by itself.
    fn grants(&self) -> Vec<Grant> {
        Vec::new()
    }

    fn admits_to_endpoints(&self) -> bool {
        true
    }

    fn spare_ports(&self, diff: &Diff, ports: &[u16]) -> Option<Box<dyn Resource>> {
        let change = diff.change(&format!("{} content", self.path_with_extension("nft")))?;
        let (Shown::Text(old), Shown::Text(new)) = (&change.from, &change.to) else {
            return None;
        };
        let mut table = self.clone();
        let rules = table.files.first_mut()?;
        *rules = rules
            .with_edited_content(Content::text(keep_openings(old, new, ports)?), None)
            .ok()?;
        Some(Box::new(table))
    }
}

/// Returns `new` with the rules of `old` that open one of `ports`, or `None` if it lacks no such rule. Each stays behind
/// the last line before it that both texts have equally often.
fn keep_openings(old: &str, new: &str, ports: &[u16]) -> Option<String> {
    let (old_lines, mut lines): (Vec<&str>, Vec<&str>) = (old.lines().collect(), new.lines().collect());
    let find = |lines: &[&str], line| {
        (0..lines.len())
            .filter(|index| lines[*index] == line)
            .collect::<Vec<_>>()
    };
    let (count, mut place) = (lines.len(), 0);

    for (index, line) in old_lines.iter().copied().enumerate() {
        let rule = line.split('#').next().unwrap_or_default().trim();
        if may_open(rule, ports) && !new.contains(rule) {
            lines.insert(place, line);
            place += 1;
            continue;
        }
        let (before, now) = (find(&old_lines, line), find(&lines, line));
        if before.len() == now.len() {
            place = now[before.partition_point(|position| *position < index)] + 1;
        }
    }
    (lines.len() > count).then(|| lines.join("\n") + "\n")
}

/// Returns whether a rule accepts one of `ports`, or names its ports without numbers.
fn may_open(rule: &str, ports: &[u16]) -> bool {
    let Some((_, rest)) = rule.split_once("dport").filter(|_| rule.ends_with("accept")) else {
        return false;
    };
    let parse = |word: &str| {
        let (first, last) = word.split_once('-').unwrap_or((word, word));
        Some(first.parse::<u16>().ok()?..=last.parse().ok()?)
    };
    let ranges: Vec<_> = rest.split([' ', ',', '{', '}']).filter_map(parse).collect();
    ranges.is_empty() || ranges.iter().any(|range| ports.iter().any(|port| range.contains(port)))
}

impl Converge for NftablesTable {
    fn access(&self) -> Option<&dyn Access> {
        Some(self)
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        if self.files.is_empty() {
            return self.check_absent(system);
        }
        let mut diff = Diff::new();
        for file in &self.files {
            multi_file::compare(file, &mut diff, system)?;
        }
        let is_enabled = system.entry(&self.enabling_link()?)?.is_some();
        diff.compare(AT_BOOT_PROPERTY, Some(is_enabled), Some(true));
        if self.is_lost_at_stop(system)? {
            diff.push(AFTER_STOP_PROPERTY, false, true);
        }
        // If the rule file changes, `apply` loads the table anyway. Otherwise, check that the table in the kernel still
        // matches the rules that were last loaded.
        if !system.is_simulated() && !diff.has(&format!("{} content", self.path_with_extension("nft"))) {
            let current = self.read_kernel_table(system)?.as_deref().map(without_dynamic_elements);
            let record = read_text(system, self.path_with_extension("loaded"))?.unwrap_or_default();
            match record.strip_prefix(&self.loaded_file_header(system)?) {
                Some(loaded) => diff.compare(RUNNING_TABLE_PROPERTY, current, Some(loaded.to_owned())),
                None => diff.push(RUNNING_TABLE_PROPERTY, "unknown rules", "the declared rules"),
            }
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        if self.files.is_empty() {
            return self.remove(system, diff);
        }
        let rules = self.path_with_extension("nft");
        multi_file::revert_on_error(self.files.iter(), system, || {
            for file in &self.files {
                create_parents(system, file.path())?;
                multi_file::apply(file, diff, system)?;
            }
            // This run may have stopped `nftables.service` since the check.
            let reasons = [RUNNING_TABLE_PROPERTY, AFTER_STOP_PROPERTY, &format!("{rules} content")];
            if system.is_simulated() || !reasons.iter().any(|property| diff.has(property)) {
                return Ok(());
            }
            run(system, &["nft", "-f", &rules])?;
            let listing = without_dynamic_elements(&self.read_kernel_table(system)?.unwrap_or_default());
            let record = self.loaded_file_header(system)? + &listing;
            let path = AbsPath::new(self.path_with_extension("loaded"))?;
            Ok(system.write_file(&path, &FileWrite::new(record.as_bytes()))?)
        })?;
        if diff.has(AT_BOOT_PROPERTY) {
            create_parents(system, &self.enabling_link()?)?;
            system.write_symlink(&self.enabling_link()?, &self.unit_path())?;
        }
        if diff.has(AFTER_STOP_PROPERTY) {
            let drop_in = format!("[Service]\nExecStopPost=-/usr/sbin/nft -f {rules}\n");
            system.write_file(&self.stop_drop_in_path()?, &FileWrite::new(drop_in.as_bytes()))?;
        }
        let mut properties = diff.changes.iter().map(|change| &change.property);
        if properties.any(|property| property.starts_with("/etc/systemd/") || property == AFTER_STOP_PROPERTY) {
            system.reload_units()?;
        }
        Ok(())
    }

    fn creates(&self, system: &dyn ReadSystem, _: &Diff, _: bool) -> Result<bool> {
        Ok(!self.files.is_empty() && self.read_kernel_table(system)?.is_none())
    }

    fn programs(&self) -> Vec<&str> {
        self.files.first().map(|_| "nft").into_iter().collect()
    }

    fn revert(&self) -> Option<&dyn Revert> {
        Some(self)
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        let absent = Self {
            table: self.table.clone(),
            files: Vec::new(),
        };
        (!self.files.is_empty()).then(|| Box::new(absent) as _)
    }

    fn compilation(&self) -> Option<&dyn Compilation> {
        Some(self)
    }

    fn pruning(&self) -> Option<&dyn Pruning> {
        Some(self)
    }

    fn verification(&self) -> Option<&dyn Verification> {
        Some(self)
    }

    fn effects(&self) -> Effects {
        let mut effects = Effects::none()
            .read(Effect::Package("nftables".to_owned()))
            .removing(self.files.is_empty());
        let paths = self.all_paths().unwrap_or_default();
        effects.writes.extend(paths.into_iter().map(Effect::Path));
        effects
    }
}

impl Compilation for NftablesTable {
    fn rendered_file(&self) -> Option<&dyn Resource> {
        self.files.first().map(|rules| rules as _)
    }
}

impl Pruning for NftablesTable {
    fn leftover(&self, system: &dyn ReadSystem) -> Option<AbsPath> {
        empty_directory(system, DROP_IN_DIRECTORY)
    }
}

impl Revert for NftablesTable {
    fn reload(&self, system: &dyn ReadSystem) -> Result<Option<Box<dyn Resource>>> {
        if system.is_simulated() || !system.has_program("nft")? {
            return Ok(None);
        }
        Ok(Some(Box::new(FirewallReload {
            file: Some(self.deletion_commands() + &self.read_kernel_table(system)?.unwrap_or_default()),
            ..FirewallReload::new(&format!("table {}", self.table), &["nft", "-f", "{}"])
        })))
    }
}

impl Verification for NftablesTable {
    fn warnings(&self, _: &dyn ReadSystem) -> Result<Vec<String>> {
        let rules = self.files.first().and_then(File::text).unwrap_or_default();
        let code = rules.lines().map(|line| line.split('#').next().unwrap_or_default());
        let words: Vec<&str> = code
            .flat_map(str::split_whitespace)
            .filter(|word| !["!=", "=="].contains(word))
            .collect();
        let by_index = words
            .windows(2)
            .find(|pair| ["iif", "oif"].contains(&pair[0]) && pair[1].trim_matches('"') != "lo");
        Ok(Vec::from_iter(by_index.map(|pair| {
            format!(
                "the table fails to load at boot if an interface of `{0}` does not exist yet; write `{0}name`",
                pair[0]
            )
        })))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kept_opening_stays_behind_its_denial() {
        let chains = |rules: &str| {
            format!("a {{\nip saddr 192.0.2.1 drop\n{rules}}}\nb {{\nip saddr 192.0.2.1 drop\n{rules}}}\n")
        };
        for ports in ["80", "70-90", "{ 22, 80 }", "http", "@web"] {
            let kept = format!("tcp dport {ports} accept\n");
            let old = chains(&format!("tcp dport 25 accept\n{kept}"));
            assert_eq!(keep_openings(&old, &chains(""), &[80]), Some(chains(&kept)));
        }
        assert_eq!(
            keep_openings(&chains("tcp dport 25 accept\n"), &chains(""), &[80]),
            None
        );
    }

    #[test]
    fn rules_cannot_leave_their_table() {
        assert!(stays_in_table("chain a { # }\n log prefix \"}\"\n}\n"));
        for rules in ["flush ruleset", "table inet a {\n}", "}\ntable ip b {", "chain a {"] {
            assert!(!stays_in_table(rules), "{rules}");
        }
    }

    #[test]
    fn only_dynamic_elements_are_ignored() {
        let listing = |elements: &str| {
            format!("set a {{\n\tflags dynamic,timeout\n{elements}}}\nset b {{\n\telements = {{ 1,\n\t 2 }}\n}}\n")
        };
        let filled = listing("\telements = { 3,\n\t 4 }\n");
        assert_eq!(without_dynamic_elements(&filled), listing(""));
    }
}
