use crate::kinds::File;
use crate::kinds::files::rendered::root_owned_file;
use crate::kinds::prelude::*;
use std::fmt::Write as _;

/// Builder for a systemd unit file; see [`unit_file()`].
#[derive(Debug, Clone)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
pub struct UnitFileBuilder {
    name: String,
    drop_in: Option<String>,
    present: bool,
    sections: Vec<(String, Vec<(String, String)>)>,
    content: Option<ContentSource>,
    deferred_error: DeferredError,
}

/// Ensures that a systemd unit file or drop-in exists. Declares the [`File`] `/etc/systemd/system/NAME`.
///
/// A name without a suffix gets the suffix `.service`.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(
///     unit_file("mesos-master.service")
///         .unit("Description", "Mesos master")
///         .unit("After", "network-online.target")
///         .exec_start(["/usr/sbin/mesos-master", "--work_dir=/var/lib/mesos"])
///         .service("Restart", "always")
///         .wanted_by("multi-user.target"),
/// );
/// cx.add(service("mesos-master").enabled().running());
/// # Ok(())
/// # }
/// ```
///
/// Settings are written in the order in which you add them. A setting that you add twice is written twice. Names and
/// values are not checked: use `systemd-analyze verify`. The file is owned by root and has mode 0644, or 0600 if it
/// contains a secret. systemd reloads the file before a `service` resource starts or restarts a unit. For a drop-in,
/// you must also declare the directory `/etc/systemd/system/UNIT.d`.
#[reference]
pub fn unit_file(name: impl AsRef<str>) -> UnitFileBuilder {
    UnitFileBuilder {
        name: full_unit_name(name.as_ref()),
        drop_in: None,
        present: true,
        sections: Vec::new(),
        content: None,
        deferred_error: DeferredError::default(),
    }
}

#[reference]
impl UnitFileBuilder {
    /// Writes the drop-in `/etc/systemd/system/UNIT.d/NAME.conf` instead of the unit file. A drop-in extends an
    /// existing unit.
    pub fn drop_in(mut self, name: impl Into<String>) -> Self {
        self.drop_in = Some(name.into());
        self
    }

    /// Adds a setting to a section: `.set("Socket", "ListenStream", "8080")`. An empty value makes systemd discard the
    /// earlier values of that key.
    pub fn set<D, E>(mut self, section: impl Text<D>, key: impl Text<E>, value: impl AsRef<str>) -> Self {
        let section = section.as_text();
        let key = key.as_text();
        if let Some(setting) = self.deferred_error.catch(check_setting(section, key, value.as_ref())) {
            match self.sections.iter_mut().find(|(name, _)| name == section) {
                Some((_, settings)) => settings.push(setting),
                None => self.sections.push((section.to_owned(), vec![setting])),
            }
        }
        self
    }

    /// Adds a setting to `[Unit]`.
    pub fn unit<D>(self, key: impl Text<D>, value: impl AsRef<str>) -> Self {
        let key = key.as_text();
        self.set("Unit", key, value)
    }

    /// Adds a setting to `[Service]`.
    pub fn service<D>(self, key: impl Text<D>, value: impl AsRef<str>) -> Self {
        let key = key.as_text();
        self.set("Service", key, value)
    }

    /// Adds a setting to `[Install]`.
    pub fn install<D>(self, key: impl Text<D>, value: impl AsRef<str>) -> Self {
        let key = key.as_text();
        self.set("Install", key, value)
    }

    /// Sets the command that the service runs: the program and its arguments as separate words. Quotes, `%` and `$` are
    /// escaped. Overrides an earlier command, except in a drop-in or with `Type=oneshot`.
    ///
    /// To use specifiers or variables of systemd, call `.service("ExecStart", …)`.
    pub fn exec_start<W: AsRef<str>>(self, words: impl Words<W>) -> Self {
        let mut words: Vec<String> = words.into_words().map(|word| quote_word(word.as_ref())).collect();
        // systemd expands no variables in the path of the program, so it does not read `$$` as `$` there.
        if let Some(program) = words.first_mut() {
            *program = program.replace("$$", "$");
        }
        self.service("ExecStart", words.join(" "))
    }

    /// Sets `WantedBy=`, so that the enabled unit starts together with `target`, such as `multi-user.target`.
    pub fn wanted_by<D>(self, target: impl Text<D>) -> Self {
        let target = target.as_text();
        self.install("WantedBy", target)
    }

    /// Sets the whole content of the file as text or a template, instead of individual settings.
    pub fn content(mut self, content: impl IntoContent) -> Self {
        self.content = Some(content.into_content());
        self
    }

    /// Ensures that the file does not exist. This does not stop a running unit.
    pub const fn absent(mut self) -> Self {
        self.present = false;
        self
    }

    pub(super) const fn is_present(&self) -> bool {
        self.present
    }

    /// Returns whether a section has a setting with a matching key.
    pub(super) fn has_setting(&self, section: &str, matches: impl Fn(&str) -> bool) -> bool {
        let settings = self.sections.iter().filter(|(name, _)| name == section);
        settings.flat_map(|(_, settings)| settings).any(|(key, _)| matches(key))
    }

    fn path(&self) -> Result<AbsPath> {
        let suffix = self.name.rsplit_once('.').map(|(_, suffix)| suffix);
        let is_name = |name: &str| {
            !name.is_empty()
                && name.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '_')
                && name.chars().all(|c| c.is_ascii_alphanumeric() || ":-_.\\@".contains(c))
        };
        if self.name.len() > 255 || !is_name(&self.name) {
            return Err(Error::message(format!(
                "invalid unit name {:?}: expected letters, digits and `:-_.\\@`, starting with a letter, digit or `_`",
                self.name
            )));
        }
        if let Some(suffix @ ("device" | "scope")) = suffix {
            return Err(Error::message(format!(
                "invalid unit file {}: systemd does not support files for {suffix} units",
                self.name
            )));
        }
        let path = match &self.drop_in {
            Some(name) if is_name(name) => format!("/etc/systemd/system/{}.d/{name}.conf", self.name),
            Some(name) => {
                return Err(Error::message(format!(
                    "invalid drop-in name {name:?} of {}: expected a file name without a directory and without `.conf`",
                    self.name
                )));
            }
            None => format!("/etc/systemd/system/{}", self.name),
        };
        Ok(AbsPath::new(path)?)
    }

    fn render_settings(&self) -> String {
        let mut text = String::new();
        for (section, settings) in &self.sections {
            let gap = if text.is_empty() { "" } else { "\n" };
            let _infallible = writeln!(text, "{gap}[{section}]");
            let last = |name: &str| settings.iter().rposition(|(key, _)| key == name);
            // systemd rejects a second command, unless an empty setting has discarded the first one.
            let has_one_command = self.drop_in.is_none()
                && last("Type").is_none_or(|index| settings[index].1 != "oneshot")
                && settings
                    .iter()
                    .all(|(key, value)| key != "ExecStart" || !value.is_empty());
            for (index, (key, value)) in settings.iter().enumerate() {
                if !(has_one_command && key == "ExecStart" && last(key) != Some(index)) {
                    let _infallible = writeln!(text, "{key}={value}");
                }
            }
        }
        text
    }
}

/// Validates the names of the section and the key, and checks that the value is a single line. Returns the key and the
/// value.
fn check_setting(section: &str, key: &str, value: &str) -> Result<(String, String)> {
    let is_word = |word: &str| !word.is_empty() && word.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
    if !is_word(section) || !is_word(key) {
        return Err(Error::message(format!(
            "invalid unit setting {key:?} in section {section:?}: expected letters, digits and `-` in both names"
        )));
    }
    if value.is_empty() {
        return Ok((key.to_owned(), String::new()));
    }
    let value = validate_single_line(&format!("unit setting {key}="), value)?;
    if value.ends_with('\\') {
        return Err(Error::message(format!(
            "invalid unit setting {key}={value}: a `\\` at the end would join it with the next line"
        )));
    }
    Ok((key.to_owned(), value))
}

/// Quotes one word of a command line for systemd, and escapes specifiers (`%`) and variables (`$`).
fn quote_word(word: &str) -> String {
    let mut quoted = String::with_capacity(word.len() + 2);
    for c in word.chars() {
        match c {
            '%' => quoted.push_str("%%"),
            '$' => quoted.push_str("$$"),
            '"' | '\\' => {
                quoted.push('\\');
                quoted.push(c);
            }
            '\n' => quoted.push_str("\\n"),
            '\t' => quoted.push_str("\\t"),
            c => quoted.push(c),
        }
    }
    let is_plain = |c: char| c.is_alphanumeric() || "/-_=.:,+@%$\\".contains(c);
    match !word.is_empty() && quoted.chars().all(is_plain) && !word.contains(['"', '\\', '\n', '\t']) {
        true => quoted,
        false => format!("\"{quoted}\""),
    }
}

impl Declare for UnitFileBuilder {
    type Out = File;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        Ok(ResourceId::new("core.file", self.path()?.as_str())?)
    }

    fn build(self, host: &HostView<'_>) -> Result<File> {
        let path = self.path()?;
        let text = self.render_settings();
        self.deferred_error.check()?;
        if !self.present {
            return crate::kinds::file(path.as_str()).absent().build(host);
        }
        let content = match self.content {
            Some(_) if !text.is_empty() => {
                return Err(Error::message(format!(
                    "invalid unit file {path}: `.content(…)` cannot be combined with individual settings"
                )));
            }
            Some(source) => source.resolve(host)?,
            None if text.is_empty() => {
                return Err(Error::message(format!(
                    "incomplete unit file {path}: settings are required, for example `.exec_start([…])`"
                )));
            }
            None => Content::text(text),
        };
        match content.is_secret() {
            true => crate::kinds::file(path.as_str())
                .owner("root")
                .group("root")
                .content(content),
            false => root_owned_file(path.as_str()).content(content),
        }
        .build(host)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_words_that_systemd_would_interpret() {
        for (word, quoted) in [
            ("--work_dir=/var/lib/mesos", "--work_dir=/var/lib/mesos"),
            ("a b", "\"a b\""),
            ("", "\"\""),
            (";", "\";\""),
            ("100%", "100%%"),
            ("$HOME", "$$HOME"),
            ("a\"b\\c", "\"a\\\"b\\\\c\""),
            ("{\"cpus\":1}", "\"{\\\"cpus\\\":1}\""),
            ("it's", "\"it's\""),
        ] {
            assert_eq!(quote_word(word), quoted);
        }
    }

    #[test]
    fn renders_settings_grouped_by_section() {
        let unit = unit_file("a")
            .unit("Description", "A")
            .exec_start(["/bin/a", "b c"])
            .unit("After", "b.service")
            .service("ExecStartPre", "");
        assert_eq!(
            unit.render_settings(),
            "[Unit]\nDescription=A\nAfter=b.service\n\n[Service]\nExecStart=/bin/a \"b c\"\nExecStartPre=\n"
        );
        assert_eq!(unit.path().unwrap().as_str(), "/etc/systemd/system/a.service");
        let drop_in = unit_file("a.timer").drop_in("often").path().unwrap();
        assert_eq!(drop_in.as_str(), "/etc/systemd/system/a.timer.d/often.conf");
    }

    #[test]
    fn rejects_invalid_settings_and_names() {
        for (section, key, value) in [
            ("Unit]", "After", "x"),
            ("Unit", "After=x\nWants", "x"),
            ("Unit", "After", "x\n[Service]"),
            ("Unit", "Description", "x \\"),
        ] {
            assert!(check_setting(section, key, value).is_err(), "{section} {key} {value}");
        }
        for name in ["a/b", "", "-a", "a b", "x.device"] {
            assert!(unit_file(name).path().is_err(), "{name}");
        }
        assert!(unit_file("a").drop_in("../b").path().is_err());
    }

    /// Reads one word of a command as systemd does. Returns `None` if systemd would split it or substitute something.
    fn read_word(text: &str) -> Option<String> {
        let inner = text.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
        let (mut word, mut characters) = (String::new(), inner.unwrap_or(text).chars());
        while let Some(c) = characters.next() {
            word.push(match c {
                '%' | '$' => characters.next().filter(|next| *next == c)?,
                '\\' => match characters.next()? {
                    'n' => '\n',
                    't' => '\t',
                    next => Some(next).filter(|next| "\"\\".contains(*next))?,
                },
                '"' | '\n' => return None,
                ' ' | '\t' | '\'' | ';' if inner.is_none() => return None,
                c => c,
            });
        }
        (!text.is_empty()).then_some(word)
    }

    proptest::proptest! {
        #[test]
        fn systemd_reads_the_declared_word(word in r#"[\\%$'"; \t\nn{}ü]{0,10}"#) {
            assert_eq!(read_word(&quote_word(&word)), Some(word));
        }
    }
}
