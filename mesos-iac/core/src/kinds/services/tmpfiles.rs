use crate::kinds::File;
use crate::kinds::files::multi_file;
use crate::kinds::files::rendered::root_owned_file;
use crate::kinds::prelude::*;

const PROGRAM: &str = "systemd-tmpfiles";

/// A configuration file of `systemd-tmpfiles`; see [`tmpfiles()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.tmpfiles", key = name)]
pub struct Tmpfiles {
    name: String,
    entries: Vec<String>,
    file: File,
}

/// Ensures that `systemd-tmpfiles` creates and cleans up paths, now and after each boot.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(tmpfiles("app").entry("d /run/app 0750 app app").entry("d /var/tmp/app 0700 app app 10d"));
/// # Ok(())
/// # }
/// ```
///
/// The entries are stored in `/etc/tmpfiles.d/NAME.conf`. A run calls `systemd-tmpfiles --create` if the entries have
/// changed. It also does so if a path is missing or has the wrong mode or owner, but checks this only for entries of
/// type `d`, `D`, `f`, `p` and `L`. Pruning removes the configuration file, but keeps the created paths. In a sandbox,
/// only the configuration file is written.
#[derive(Debug, Clone, Builder)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
#[builder(tmpfiles, standalone)]
pub struct TmpfilesBuilder {
    #[param(argument)]
    name: String,
    /// Ensures that the configuration file does not exist.
    #[param(absent)]
    present: bool,
    /// Adds a line in the format of `tmpfiles.d`: type, path, and optionally mode, user, group, age and argument.
    #[param(each = entry(line))]
    entries: Vec<String>,
}

impl Declare for TmpfilesBuilder {
    type Out = Tmpfiles;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        Ok(ResourceId::new("core.tmpfiles", &*self.name)?)
    }

    fn build(self, host: &HostView<'_>) -> Result<Tmpfiles> {
        let Self { name, present, entries } = self;
        validate_config_file_name("tmpfiles", &name, "-_.")?;
        if present == entries.is_empty() {
            return Err(Error::message(format!(
                "invalid tmpfiles {name}: expected either `.entry(…)` or `.absent()`"
            )));
        }
        let path = format!("/etc/tmpfiles.d/{name}.conf");
        let file = match present {
            true => root_owned_file(&path).content(entries.join("\n") + "\n").build(host)?,
            false => File::absent_at(AbsPath::new(path)?),
        };
        let tmpfiles = Tmpfiles { name, entries, file };
        tmpfiles.validate()?;
        Ok(tmpfiles)
    }
}

fn parse_mode(field: &str) -> Option<Mode> {
    Mode::new(u32::from_str_radix(field, 8).ok()?).ok()
}

fn check_entry(line: &str) -> Result<()> {
    let sample = validate_single_line("tmpfiles entry", &with_sample_values(line))?;
    let fields: Vec<&str> = sample.split_whitespace().collect();
    let is_type = |field: &str| {
        let modifiers = field.strip_prefix(|c| "fFwdDevqQpLcbCxXrRzZtThHaA".contains(c));
        modifiers.is_some_and(|modifiers| modifiers.chars().all(|c| "+!-=~^$?".contains(c)))
    };
    let is_mode = |mode: &str| mode == "-" || parse_mode(mode.trim_start_matches(['~', ':'])).is_some();
    let expected = match fields[..] {
        [kind, ..] if !is_type(kind) => "a type such as `d`, `f` or `L` in the first field",
        [_, path, ..] if path.starts_with(['"', '\'']) => return Ok(()),
        [_, _, mode, ..] if !is_mode(mode) => "an octal mode or `-` in the third field",
        [_, path, ..] if path.starts_with(['/', '%']) => return Ok(()),
        _ => "an absolute path in the second field",
    };
    Err(invalid_error("tmpfiles entry", line, expected))
}

/// Returns the path that a `d`, `D`, `f`, `p` or `L` entry creates, and the path's attributes. Returns `None` for other
/// entries. Also returns `None` if the path has specifiers (`%`) or escapes (`\`), because only systemd can interpret
/// those.
fn created_path(line: &str) -> Option<(AbsPath, PathAttributes)> {
    let mut fields = line.split_whitespace();
    let kind = fields.next()?.trim_end_matches(['+', '=']);
    let path = fields.next().filter(|path| !path.contains(['%', '\\']))?;
    let mut next = || {
        let is_plain = |field: &&str| kind != "L" && !field.starts_with(['-', ':']) && !field.contains(['%', '"', '«']);
        fields.next().filter(is_plain)
    };
    let attributes = PathAttributes {
        mode: next().and_then(parse_mode),
        owner: next().map(str::to_owned),
        group: next().map(str::to_owned),
    };
    let path = AbsPath::new(path).ok()?;
    ["d", "D", "f", "p", "L"].contains(&kind).then_some((path, attributes))
}

impl Tmpfiles {
    fn created_paths(&self) -> impl Iterator<Item = (AbsPath, PathAttributes)> {
        self.entries.iter().filter_map(|line| created_path(line))
    }
}

impl Converge for Tmpfiles {
    fn validate(&self) -> Result<()> {
        self.entries.iter().try_for_each(|line| check_entry(line))
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        multi_file::compare(&self.file, &mut diff, system)?;
        if !is_real_host(system)? {
            return Ok(diff.into());
        }
        for (path, attributes) in self.created_paths() {
            let mut own = Diff::new();
            match system.entry(&path)? {
                Some(entry) if matches!(entry.kind, PathKind::Symlink(_)) => {}
                Some(entry) => compare_attributes(&mut own, Some(&entry), &attributes, system)?,
                None => own.push("exists", false, true),
            }
            for change in own.changes {
                diff.push(&format!("{path} {}", change.property), change.from, change.to);
            }
        }
        Ok(diff.into())
    }

    fn repeats_unfinished(&self) -> bool {
        true
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        create_parents(system, self.file.path())?;
        multi_file::revert_on_error(std::iter::once(&self.file), system, || {
            multi_file::apply(&self.file, diff, system)?;
            match self.file.is_present() && is_real_host(system)? {
                true => run(system, &[PROGRAM, "--create", self.file.path().as_str()]),
                false => Ok(()),
            }
        })
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        self.file.inverse()
    }

    fn programs(&self) -> Vec<&str> {
        self.file.is_present().then_some(PROGRAM).into_iter().collect()
    }

    fn effects(&self) -> Effects {
        self.created_paths()
            .fold(self.file.effects(), |effects, (path, attributes)| {
                effects
                    .read_if(attributes.owner.map(Effect::User))
                    .read_if(attributes.group.map(Effect::Group))
                    .read_if(path.parent().map(Effect::Path))
                    .provide(Effect::Path(path))
            })
    }
}
