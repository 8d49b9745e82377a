use crate::kinds::prelude::*;
use std::collections::BTreeMap;

const UPDATE_ALTERNATIVES: &str = "update-alternatives";
const LINK_DIRECTORY: &str = "/etc/alternatives";

/// Directories in which the various Linux distributions record alternatives. Each generic name, such as `editor`, has
/// one file there.
const DATABASE_DIRECTORIES: [&str; 4] = [
    "/var/lib/dpkg/alternatives",
    "/var/lib/alternatives",
    "/var/lib/rpm/alternatives",
    "/etc/alternatives-admindir",
];

const DEFAULT_PRIORITY: i32 = 50;

/// Name of the diff property that shows whether the path is registered as an alternative.
const REGISTERED_PROPERTY: &str = "registered";
const MODE_PROPERTY: &str = "mode";
const SELECTED_PROPERTY: &str = "selected";

/// The program that a generic name such as `editor` points to, managed with `update-alternatives`; see
/// [`alternative()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.alternative", key = name)]
pub struct Alternative {
    name: String,
    path: AbsPath,
    link: Option<AbsPath>,
    priority: Option<i32>,
    /// Additional links that are set while this alternative is selected (`--slave`), such as the link to a manual page.
    /// Maps each follower's name to its link path and target.
    followers: BTreeMap<String, (AbsPath, AbsPath)>,
    state: DesiredState,
    /// The paths that earlier declarations registered. Pruning removes them too.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    earlier_paths: Vec<AbsPath>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
enum DesiredState {
    Selected,
    Auto,
    /// The path must not be the manually selected alternative. This state undoes `Selected`.
    Unselected,
    Absent,
}

/// Builder for an [`Alternative`]; see [`alternative()`].
#[derive(Debug, Clone)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
pub struct AlternativeBuilder {
    alternative: Alternative,
    deferred_error: DeferredError,
}

/// Ensures that a generic name, such as `editor` or `java`, points to a path. Uses `update-alternatives`.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(alternative("editor", "/usr/bin/vim.basic"));
/// cx.add(alternative("node", "/opt/node-22/bin/node").link("/usr/local/bin/node").priority(220));
/// # Ok(())
/// # }
/// ```
///
/// The path is selected in manual mode, so an alternative with a higher priority does not replace it. The resource is
/// applied after all declared packages. Unless you call `.link(…)`, a package must already have registered the path as
/// an alternative.
#[reference]
pub fn alternative<D>(name: impl Into<String>, path: impl Text<D>) -> AlternativeBuilder {
    let path = path.as_text();
    let mut deferred_error = DeferredError::default();
    AlternativeBuilder {
        alternative: Alternative {
            name: name.into(),
            path: deferred_error.catch(AbsPath::new(path)).unwrap_or_else(AbsPath::root),
            link: None,
            priority: None,
            followers: BTreeMap::new(),
            state: DesiredState::Selected,
            earlier_paths: Vec::new(),
        },
        deferred_error,
    }
}

#[reference]
impl AlternativeBuilder {
    /// Registers the path as an alternative. `link` is the generic link that points to the selected alternative, such
    /// as `/usr/bin/java`.
    pub fn link<D>(mut self, link: impl Text<D>) -> Self {
        let link = link.as_text();
        self.alternative.link = self.deferred_error.catch(AbsPath::new(link));
        self
    }

    /// Sets the priority. In automatic mode, the alternative with the highest priority is selected. Defaults to 50 for
    /// a new alternative.
    pub const fn priority(mut self, priority: i32) -> Self {
        self.alternative.priority = Some(priority);
        self
    }

    /// Adds a follower (`--slave`): a further link that points to `path` while this alternative is selected. Use it,
    /// for example, to select the matching manual page.
    pub fn follower<D, E, F>(mut self, name: impl Text<D>, link: impl Text<E>, path: impl Text<F>) -> Self {
        let name = name.as_text();
        let link = link.as_text();
        let path = path.as_text();
        let link = self.deferred_error.catch(AbsPath::new(link));
        let paths = link.zip(self.deferred_error.catch(AbsPath::new(path)));
        self.alternative
            .followers
            .extend(paths.map(|paths| (name.to_owned(), paths)));
        self
    }

    /// Selects the alternative with the highest priority instead of this path.
    pub const fn auto(mut self) -> Self {
        self.alternative.state = DesiredState::Auto;
        self
    }

    /// Ensures that the path is not registered as an alternative.
    pub const fn absent(mut self) -> Self {
        self.alternative.state = DesiredState::Absent;
        self
    }
}

impl Declare for AlternativeBuilder {
    type Out = Alternative;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        Ok(self.alternative.id()?)
    }

    fn build(self, _: &HostView<'_>) -> Result<Alternative> {
        self.deferred_error.check()?;
        let own = self.alternative;
        let is_invalid = |name: &&String| {
            name.is_empty()
                || name.starts_with(['-', '.'])
                || !name.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'/')
        };
        let problem = if let Some(name) = own.followers.keys().chain([&own.name]).find(is_invalid) {
            format!("{name:?} is not a generic name; expected a file name such as `editor`")
        } else if own.link.is_none() && (own.priority.is_some() || !own.followers.is_empty()) {
            "`.priority(…)` and `.follower(…)` register the path; add `.link(…)`".to_owned()
        } else if own.link.as_ref() == Some(&own.path) {
            "the link and the path are the same; expected a link such as `/usr/bin/editor`".to_owned()
        } else {
            return Ok(own);
        };
        Err(Error::message(format!("invalid alternative {}: {problem}", own.name)))
    }
}

/// The host's record of a generic name such as `editor`: its mode (manual or automatic), its link and its registered
/// alternatives.
#[derive(Debug, Default, PartialEq)]
struct AlternativeGroup {
    is_manual: bool,
    link: String,
    /// The registered alternatives, by path.
    choices: BTreeMap<String, RegisteredAlternative>,
}

/// A registered alternative.
#[derive(Debug, Default, PartialEq)]
struct RegisteredAlternative {
    priority: i32,
    /// The options `--family` and `--initscript` of Red Hat's program, with their values.
    options: Vec<String>,
    /// Additional links that are set while this alternative is selected (`--slave`), such as the link to a manual page.
    /// Maps each follower's name to its link path and target.
    followers: BTreeMap<String, (String, String)>,
}

impl AlternativeGroup {
    /// Parses the host's record of a generic name, which has one value per line. First come the mode, the generic link,
    /// and the name and link of each follower (`--slave`). After an empty line, each alternative lists its path, its
    /// priority and its target for each follower.
    fn parse(text: &str) -> Option<Self> {
        let mut lines = text.lines();
        let (is_manual, link) = (lines.next()? == "manual", lines.next()?.to_owned());
        let mut names = Vec::new();
        while let Some(name) = lines.next().filter(|line| !line.is_empty()) {
            names.push((name, lines.next()?));
        }
        let mut choices = BTreeMap::new();
        while let Some(path) = lines.next().filter(|line| !line.is_empty()) {
            // The next line holds the priority. On Red Hat systems, it may also hold a family and an init script, as in
            // `@FAMILY@PRIORITY INIT-SCRIPT`.
            let line = lines.next()?;
            let (family, rest) = line
                .strip_prefix('@')
                .and_then(|rest| rest.split_once('@'))
                .unwrap_or(("", line));
            let (priority, script) = rest.split_once(' ').unwrap_or((rest, ""));
            let options = [["--family", family], ["--initscript", script.trim()]]
                .into_iter()
                .filter(|[_, value]| !value.is_empty());
            let (priority, options) = (priority.parse().ok()?, options.flatten().map(str::to_owned).collect());
            let mut followers = BTreeMap::new();
            for (name, link) in &names {
                let target = Some(lines.next()?).filter(|target| !target.is_empty());
                followers.extend(target.map(|target| ((*name).to_owned(), ((*link).to_owned(), target.to_owned()))));
            }
            choices.insert(
                path.to_owned(),
                RegisteredAlternative {
                    priority,
                    options,
                    followers,
                },
            );
        }
        Some(Self {
            is_manual,
            link,
            choices,
        })
    }
}

impl Alternative {
    fn read_group(&self, system: &dyn ReadSystem) -> Result<AlternativeGroup> {
        for directory in DATABASE_DIRECTORIES {
            let file = AbsPath::new(directory)?.join(&self.name)?;
            if let Some(content) = system.read(&file)? {
                return AlternativeGroup::parse(&String::from_utf8_lossy(&content)).ok_or_else(|| {
                    Error::message(format!(
                        "cannot read {file}: the file is damaged; delete it and register the alternatives again"
                    ))
                });
            }
        }
        Ok(AlternativeGroup::default())
    }

    fn read_selected_path(&self, system: &dyn ReadSystem) -> Result<Option<String>> {
        Ok(
            match system
                .entry(&AbsPath::new(LINK_DIRECTORY)?.join(&self.name)?)?
                .map(|entry| entry.kind)
            {
                Some(PathKind::Symlink(target)) => Some(target),
                _ => None,
            },
        )
    }

    /// Compares the registered alternative with the declared one, and adds the differences to `diff`.
    fn compare_registration(&self, diff: &mut Diff, group: &AlternativeGroup, choice: &RegisteredAlternative) {
        diff.compare(
            "link",
            Some(group.link.as_str()),
            self.link.as_ref().map(AbsPath::as_str),
        );
        diff.compare(
            "priority",
            Some(choice.priority.to_string()),
            self.priority.map(|priority| priority.to_string()),
        );
        for (name, (link, path)) in &self.followers {
            let current = choice
                .followers
                .get(name)
                .map(|(link, path)| format!("{link} → {path}"));
            diff.compare(&format!("follower {name}"), current, Some(format!("{link} → {path}")));
        }
    }

    /// Registers the path as an alternative. If the path is already registered, keeps its priority and followers unless
    /// the definition overrides them.
    fn register(&self, system: &dyn System, link: &AbsPath) -> Result<()> {
        let mut group = self.read_group(system)?;
        let old = group.choices.remove(self.path.as_str());
        let priority = self.priority.or(old.as_ref().map(|old| old.priority));
        let priority = priority.unwrap_or(DEFAULT_PRIORITY).to_string();
        let RegisteredAlternative {
            mut followers, options, ..
        } = old.unwrap_or_default();
        for (name, (link, path)) in &self.followers {
            followers.insert(name.clone(), (link.to_string(), path.to_string()));
        }
        let mut words = vec!["--install", link.as_str(), &self.name, self.path.as_str(), &priority];
        for (name, (link, path)) in &followers {
            words.extend(["--slave", link, name, path]);
        }
        words.extend(options.iter().map(String::as_str));
        match run_update_alternatives(system, &words) {
            // Red Hat's program cannot move the link of a group. If the group has no other path, create it again.
            Err(_) if !group.link.is_empty() && group.link != link.as_str() && group.choices.is_empty() => {
                run_update_alternatives(system, &["--remove", &self.name, self.path.as_str()])?;
                run_update_alternatives(system, &words)
            }
            result => result,
        }
    }

    /// Returns the links that point past the link directory, each with its current and its proper target.
    fn find_redirected_links(
        &self,
        group: &AlternativeGroup,
        system: &dyn ReadSystem,
    ) -> Result<Vec<(AbsPath, String, String)>> {
        let own = AbsPath::new(self.link.as_ref().map_or(&*group.link, AbsPath::as_str)).ok();
        let followers = self.followers.iter().map(|(name, (link, _))| (name, link));
        let mut found = Vec::new();
        for (name, link) in own.iter().map(|link| (&self.name, link)).chain(followers) {
            let proper = format!("{LINK_DIRECTORY}/{name}");
            if let Some(PathKind::Symlink(target)) = system.entry(link)?.map(|entry| entry.kind)
                && !target.ends_with(&proper)
            {
                found.push((link.clone(), target, proper));
            }
        }
        Ok(found)
    }
}

fn run_update_alternatives(system: &dyn System, arguments: &[&str]) -> Result<()> {
    system.run_checked(&invoke([UPDATE_ALTERNATIVES].iter().chain(arguments).copied())?)?;
    Ok(())
}

impl Converge for Alternative {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let (group, selected, path) = (
            self.read_group(system)?,
            self.read_selected_path(system)?,
            self.path.as_str(),
        );
        let mut diff = Diff::new();
        match (self.state, group.choices.get(path)) {
            (DesiredState::Absent, Some(_)) => diff.push(REGISTERED_PROPERTY, path, Shown::Absent),
            (DesiredState::Unselected, Some(_)) if group.is_manual && selected.as_deref() == Some(path) => {
                diff.push(MODE_PROPERTY, "manual", "auto");
            }
            (DesiredState::Absent | DesiredState::Unselected, _) => {}
            (_, Some(choice)) => self.compare_registration(&mut diff, &group, choice),
            (_, None) if self.link.is_some() => diff.push(REGISTERED_PROPERTY, Shown::Absent, path),
            // On a real host, a package may register this path when it is installed. Simulated packages register
            // nothing, so do not report the path as unknown.
            (_, None) if system.is_simulated() && group.choices.is_empty() => {}
            (_, None) => {
                let known: Vec<&str> = group.choices.keys().map(String::as_str).collect();
                return Err(Error::message(format!(
                    "unknown alternative {path} for {}: expected one of [{}]; add `.link(…)` to register it",
                    self.name,
                    known.join(", ")
                )));
            }
        }
        for path in self
            .earlier_paths
            .iter()
            .filter(|path| group.choices.contains_key(path.as_str()))
        {
            diff.push(REGISTERED_PROPERTY, path.as_str(), Shown::Absent);
        }
        if matches!(self.state, DesiredState::Absent | DesiredState::Unselected) {
            return Ok(diff.into());
        }
        for (link, target, proper) in self.find_redirected_links(&group, system)? {
            diff.push(link.as_str(), target, proper);
        }
        let is_selected = self.state == DesiredState::Selected;
        let mode = |is_manual| if is_manual { "manual" } else { "auto" };
        diff.compare(MODE_PROPERTY, Some(mode(group.is_manual)), Some(mode(is_selected)));
        // Find the alternative with the highest priority, which automatic mode would select. In a tie, prefer the
        // currently selected alternative, to avoid a needless change.
        let best = group
            .choices
            .iter()
            .max_by_key(|(path, choice)| (choice.priority, Some(*path) == selected.as_ref()));
        let desired = if is_selected {
            Some(path)
        } else {
            best.filter(|_| diff.is_empty()).map(|(path, _)| path.as_str())
        };
        diff.compare(SELECTED_PROPERTY, selected.as_deref(), desired);
        if let Ok(link) = AbsPath::new(self.link.as_ref().map_or(&*group.link, AbsPath::as_str)) {
            match system.entry(&link)?.map(|entry| entry.kind) {
                Some(PathKind::Symlink(_)) => {}
                None if diff.is_empty() => diff.push(SELECTED_PROPERTY, Shown::Absent, selected),
                None => {}
                Some(kind) => {
                    return Err(Error::message(format!(
                        "cannot create the link {link} for {}: the path is {kind}; remove it first",
                        self.name
                    )));
                }
            }
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        if self.state == DesiredState::Absent {
            let mut paths = diff.changes.iter().map(|change| change.from.to_string());
            return paths.try_for_each(|path| run_update_alternatives(system, &["--remove", &self.name, &path]));
        }
        let group = self.read_group(system)?;
        // Red Hat's program fails if the link of a registered group is missing.
        if !group.choices.is_empty() && self.read_selected_path(system)?.is_none() {
            system.write_symlink(&AbsPath::new(LINK_DIRECTORY)?.join(&self.name)?, self.path.as_str())?;
        }
        if self.state != DesiredState::Unselected {
            for (link, _, proper) in self.find_redirected_links(&group, system)? {
                system.write_symlink(&link, &proper)?;
            }
        }
        let is_registration = |property: &str| property != MODE_PROPERTY && property != SELECTED_PROPERTY;
        if let Some(link) = &self.link
            && diff.changes.iter().any(|change| is_registration(&change.property))
        {
            self.register(system, link)?;
        }
        match self.state {
            DesiredState::Selected => run_update_alternatives(system, &["--set", &self.name, self.path.as_str()]),
            _ => run_update_alternatives(system, &["--auto", &self.name]),
        }
    }

    fn requires(&self, _: &Diff) -> Option<&AbsPath> {
        self.link
            .as_ref()
            .filter(|_| self.state != DesiredState::Absent)
            .map(|_| &self.path)
    }

    fn programs(&self) -> Vec<&str> {
        vec![UPDATE_ALTERNATIVES]
    }

    fn lasts(&self) -> bool {
        true
    }

    fn creates(&self, system: &dyn ReadSystem, diff: &Diff, _: bool) -> Result<bool> {
        // Pruning would delete a link that was made by hand.
        if let Some(link) = &self.link
            && let Some(PathKind::Symlink(target)) = system.entry(link)?.map(|entry| entry.kind)
            && !target.starts_with(LINK_DIRECTORY)
            && self.read_group(system)?.choices.is_empty()
        {
            return Ok(false);
        }
        Ok(match self.state {
            DesiredState::Selected | DesiredState::Auto if self.link.is_some() => diff.has(REGISTERED_PROPERTY),
            state => state == DesiredState::Selected && diff.has(MODE_PROPERTY),
        })
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        let state = match (self.state, &self.link) {
            (DesiredState::Selected | DesiredState::Auto, Some(_)) => DesiredState::Absent,
            (DesiredState::Selected, None) => DesiredState::Unselected,
            _ => return None,
        };
        Some(Box::new(Self { state, ..self.clone() }))
    }

    fn pruning(&self) -> Option<&dyn Pruning> {
        Some(self)
    }

    fn effects(&self) -> Effects {
        let mut effects = Effects::none().removing(self.state == DesiredState::Absent);
        effects
            .writes
            .extend(AbsPath::new(format!("{LINK_DIRECTORY}/{}", self.name)).map(Effect::Path));
        if effects.removes {
            return effects;
        }
        effects = effects.read(Effect::Packages).read(Effect::Path(self.path.clone()));
        effects.writes.extend(self.link.clone().map(Effect::Path));
        for (link, path) in self.followers.values() {
            effects = effects
                .write(Effect::Path(link.clone()))
                .read(Effect::Path(path.clone()));
        }
        effects
    }
}

impl Pruning for Alternative {
    fn inverse_on(&self, system: &dyn ReadSystem, previous: Option<&dyn Resource>) -> Option<Box<dyn Resource>> {
        let previous = previous
            .and_then(as_kind::<Self>)
            .filter(|previous| previous.state == DesiredState::Absent)?;
        // A path that is already registered may belong to a package.
        if self.link.is_none() || self.read_group(system).ok()?.choices.contains_key(self.path.as_str()) {
            return Some(Box::new(previous.clone()));
        }
        let earlier = previous
            .earlier_paths
            .iter()
            .chain([&previous.path])
            .filter(|path| **path != self.path);
        Some(Box::new(Self {
            state: DesiredState::Absent,
            earlier_paths: earlier.cloned().collect(),
            ..self.clone()
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_debian_and_red_hat_group_files() {
        let debian = "auto\n/usr/bin/pager\npager.1\n/man/pager.1\n\n/bin/more\n50\n\n/bin/less\n-7\n/man/less.1\n\n";
        let group = AlternativeGroup::parse(debian).unwrap();
        assert!(!group.is_manual && group.choices["/bin/more"].followers.is_empty());
        assert_eq!(group.choices["/bin/less"].priority, -7);
        assert_eq!(group.choices["/bin/less"].followers["pager.1"].1, "/man/less.1");
        let redhat = "manual\n/usr/bin/java\n\n/jvm/17\n@java-17-openjdk.x86_64@1700\n/jvm/8\n30 service\n";
        let group = AlternativeGroup::parse(redhat).unwrap();
        assert_eq!(
            (group.choices["/jvm/17"].priority, group.choices["/jvm/8"].priority),
            (1700, 30)
        );
        assert_eq!(AlternativeGroup::parse("auto\n/usr/bin/a\n\n/bin/a\n"), None);
    }
}
