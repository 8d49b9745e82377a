use crate::kinds::prelude::*;

/// Debian's list of the locales to generate. An upgrade of the C library deletes the locales that are not listed.
const LOCALE_GEN: &str = "/etc/locale.gen";
const DEBIAN_LOCALE_FILE: &str = "/etc/default/locale";
const SYSTEMD_LOCALE_FILE: &str = "/etc/locale.conf";

/// Name of the diff property that shows whether the locale has been generated.
const GENERATED_PROPERTY: &str = "generated";

/// Ensures that a locale is available, and optionally is the default.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(package("locales"));
/// cx.add(locale("en_US.UTF-8").system_default());
/// cx.add(locale("de_DE.UTF-8"));
/// # Ok(())
/// # }
/// ```
///
/// A missing locale is compiled with `localedef`. It is also added to `/etc/locale.gen` if that file exists. The locale
/// sources are in the package `locales` on Debian, and in `glibc-locale-source` on Red Hat. On Red Hat, a package such
/// as `glibc-langpack-de` can provide the compiled locale instead. The spellings `UTF-8` and `utf8` are equivalent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, Resource, Builder)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.locale", key = name)]
#[resource(keep = "logins may need it; to remove it, declare it with `.absent()`")]
#[builder(locale, check = check_options)]
pub struct Locale {
    #[param(argument)]
    name: String,
    /// Ensures that the locale is not generated.
    #[param(absent)]
    present: bool,
    /// Sets `LANG` for new logins, in `/etc/default/locale` or `/etc/locale.conf`. Other variables are kept.
    system_default: bool,
}

/// Splits `LANGUAGE.CHARSET@MODIFIER` into the name of the source file (`LANGUAGE@MODIFIER`) and the character set.
fn split_name(name: &str) -> (String, &str) {
    let (base, modifier) = name.split_at(name.find('@').unwrap_or(name.len()));
    let (language, charset) = base.split_once('.').unwrap_or((base, ""));
    (format!("{language}{modifier}"), charset)
}

/// Splits a locale name into its source file and its character set. Normalizes the character set, so that spellings
/// such as `UTF-8` and `utf8` are equal.
fn split_and_normalize_name(name: &str) -> (String, String) {
    let (source, charset) = split_name(name);
    (source, normalize_charset(charset))
}

fn normalize_charset(charset: &str) -> String {
    charset.replace(['-', '_'], "").to_lowercase()
}

impl Locale {
    fn check_options(&self) -> Result<()> {
        check_word("locale", &self.name, "_.@-")?;
        if !self.present && (self.system_default || self.is_built_in()) {
            return Err(invalid_error(
                "absent locale",
                &self.name,
                "one that is neither built in nor the default",
            ));
        }
        Ok(())
    }

    fn is_built_in(&self) -> bool {
        ["C", "POSIX"].contains(&split_name(&self.name).0.as_str())
    }

    /// Returns whether a line starts with the name of this locale.
    fn is_named_in(&self, line: &str) -> bool {
        let name = line.split_whitespace().next();
        name.is_some_and(|name| split_and_normalize_name(name) == split_and_normalize_name(&self.name))
    }

    /// Returns the locale name and the character set in the spelling that `/etc/locale.gen` uses.
    fn name_and_charset(&self, system: &dyn ReadSystem) -> Result<(String, String)> {
        let supported = read_text(system, "/usr/share/i18n/SUPPORTED")?.unwrap_or_default();
        let line = supported.lines().find(|line| self.is_named_in(line));
        if let Some((name, charset)) = line.and_then(|line| line.split_once(' ')) {
            return Ok((name.to_owned(), charset.trim().to_owned()));
        }
        let charset = match split_name(&self.name).1 {
            "" => {
                return Err(invalid_error(
                    "locale",
                    &self.name,
                    "a character set, as in `en_US.UTF-8`",
                ));
            }
            _ if split_and_normalize_name(&self.name).1 == "utf8" => "UTF-8",
            charset => charset,
        };
        Ok((self.name.clone(), charset.to_owned()))
    }

    /// Returns the normalized name with the character set. `localedef` adds it to a name such as `en_US`. Returns
    /// `None` if `/etc/locale.gen` lists that name as a locale of its own.
    fn implied_name(&self, system: &dyn ReadSystem) -> Option<(String, String)> {
        let charset = self.name_and_charset(system).ok()?.1;
        let name = (split_name(&self.name).0, normalize_charset(&charset));
        let list = read_text(system, LOCALE_GEN).ok()?.unwrap_or_default();
        let mut listed = list.lines().filter_map(|line| line.split_whitespace().next());
        listed
            .all(|other| split_and_normalize_name(other) != name)
            .then_some(name)
    }

    fn language_pack(&self) -> String {
        format!(
            "glibc-langpack-{}",
            self.name.split(['_', '.', '@']).next().unwrap_or_default()
        )
    }

    fn is_generated(&self, system: &dyn ReadSystem) -> Result<bool> {
        Ok(query(system, &["locale", "-a"])?
            .lines()
            .any(|line| self.is_named_in(line)))
    }

    fn compare_generated(&self, diff: &mut Diff, system: &dyn ReadSystem) -> Result<()> {
        diff.compare(GENERATED_PROPERTY, Some(self.is_generated(system)?), Some(self.present));
        if diff.has(GENERATED_PROPERTY) && self.present {
            let source = format!("/usr/share/i18n/locales/{}", split_name(&self.name).0);
            if !exists(system, &source)? {
                return Err(Error::message(format!(
                    "cannot generate the locale {}: {source} does not exist; check the name, or declare the package \
                     `locales` (Debian) or `{}` (Red Hat)",
                    self.name,
                    self.language_pack()
                )));
            }
            self.name_and_charset(system)?;
        }
        if !self.is_built_in() && exists(system, LOCALE_GEN)? {
            let list = read_text(system, LOCALE_GEN)?.unwrap_or_default();
            match list.lines().find(|line| self.is_named_in(line)) {
                Some(line) if !self.present => diff.push(LOCALE_GEN, line, Shown::Absent),
                None if self.present => {
                    let (name, charset) = self.name_and_charset(system)?;
                    diff.push(LOCALE_GEN, Shown::Absent, format!("{name} {charset}"));
                }
                _ => {}
            }
        }
        Ok(())
    }
}

/// Returns the file that sets the default locale, with links resolved.
fn find_default_locale_file(system: &dyn ReadSystem) -> Result<AbsPath> {
    let is_debian = exists(system, "/etc/debian_version")? || system.facts()?.os.family() == Some(Family::Debian);
    Ok(system.resolve(&AbsPath::new(if is_debian {
        DEBIAN_LOCALE_FILE
    } else {
        SYSTEMD_LOCALE_FILE
    })?)?)
}

impl Converge for Locale {
    merge_method!({
        name: equal, present: equal, system_default: any,
    });

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        match is_real_host(system)? {
            true => self.compare_generated(&mut diff, system)?,
            false => compare_simulated(
                self,
                self.present.then(|| GENERATED_PROPERTY.to_owned()),
                &mut diff,
                system,
            )?,
        }
        if self.system_default {
            let file = find_default_locale_file(system)?;
            let text = read_text(system, file.as_str())?.unwrap_or_default();
            let current = variable_value(&text, "LANG");
            if !current.is_some_and(|current| self.is_named_in(current)) {
                let line = |name: &str| format!("LANG={name}");
                diff.push(file.as_str(), current.map(line), line(&self.name));
            }
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        apply_simulated(self, diff, system)?;
        if diff.has(GENERATED_PROPERTY) && self.present {
            let (name, charset) = self.name_and_charset(system)?;
            run(
                system,
                &["localedef", "-i", &split_name(&name).0, "-f", &charset, &name],
            )?;
        } else if diff.has(GENERATED_PROPERTY) {
            let names = query(system, &["localedef", "--list-archive"])?;
            let implied = self.implied_name(system);
            let is_own = |name: &&str| self.is_named_in(name) || Some(split_and_normalize_name(name)) == implied;
            for name in names.lines().filter(is_own) {
                run(system, &["localedef", "--delete-from-archive", name])?;
            }
            if self.is_generated(system)? {
                return Err(Error::message(format!(
                    "cannot remove the locale {}: it is a directory in /usr/lib/locale; remove the package that provides it",
                    self.name
                )));
            }
        }
        for change in diff.changes.iter().filter(|change| change.property.starts_with('/')) {
            let is_own = |line: &str| match change.property == LOCALE_GEN {
                true => self.is_named_in(line),
                false => variable_value(line, "LANG").is_some(),
            };
            let line = self.present.then(|| change.to.to_string());
            set_line(system, &change.property, &is_own, line.as_deref())?;
        }
        Ok(())
    }

    fn creates(&self, system: &dyn ReadSystem, diff: &Diff, _: bool) -> Result<bool> {
        Ok(self.present && (diff.has(GENERATED_PROPERTY) || !is_real_host(system)?))
    }

    /// Returns the resource that removes the locale. The default locale is never removed, because logins need it until
    /// another default is set.
    fn inverse(&self) -> Option<Box<dyn Resource>> {
        let absent = Self {
            present: false,
            ..self.clone()
        };
        (self.present && !self.system_default && !self.is_built_in()).then(|| Box::new(absent) as _)
    }

    fn touches(&self, diff: &Diff) -> Vec<AbsPath> {
        changed_files(diff)
    }

    fn effects(&self) -> Effects {
        let (source, charset) = split_and_normalize_name(&self.name);
        let mut effects = Effects::none()
            .write(Effect::Setting(format!("locale {source}.{charset}")))
            .read(Effect::Package(self.language_pack()))
            .removing(!self.present);
        let packages = ["locales", "locales-all", "glibc-locale-source", "glibc-all-langpacks"];
        effects
            .reads
            .extend(packages.map(|name| Effect::Package(name.to_owned())));
        effects.reads.extend(
            [LOCALE_GEN, DEBIAN_LOCALE_FILE, SYSTEMD_LOCALE_FILE]
                .into_iter()
                .filter_map(path_effect),
        );
        match self.system_default {
            true => effects.write(Effect::Setting("default locale".to_owned())),
            false => effects,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spellings_of_a_character_set_are_equal() {
        assert!(locale("en_US.ISO-8859-15").resource.is_named_in("en_US.iso885915"));
        assert!(
            locale("ca_ES.utf8@valencia")
                .resource
                .is_named_in("ca_ES.UTF-8@valencia UTF-8")
        );
        for line in ["# de_DE.UTF-8 UTF-8", "de_DE ISO-8859-1", "de_DE.UTF-8@euro", ""] {
            assert!(!locale("de_DE.UTF-8").resource.is_named_in(line), "{line}");
        }
    }
}
