use super::shell;
use crate::lint::{LintHost, RenderedFile};

/// A systemd unit from the definition, including its drop-ins.
#[derive(Debug)]
pub(crate) struct Unit<'a, 'c> {
    /// Unit file, or the first drop-in if the definition has only drop-ins.
    pub(crate) file: &'a RenderedFile<'c>,
    /// Full name, such as `mesos-slave.service`.
    pub(crate) name: &'c str,
    /// `true` if the definition contains the unit file. `false` if a package provides the unit file and the definition
    /// only adds drop-ins.
    pub(crate) is_complete: bool,
    pub(crate) lines: Vec<UnitLine>,
}

/// A setting in a unit: `key=value` in a section.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct UnitLine {
    /// Name of the section, such as `Service`.
    pub(crate) section: String,
    pub(crate) key: String,
    /// Value of the setting. Continuation lines are joined into one line.
    pub(crate) value: String,
}

const UNIT_DIRECTORIES: [&str; 4] = [
    "/etc/systemd/system/",
    "/usr/local/lib/systemd/system/",
    "/usr/lib/systemd/system/",
    "/lib/systemd/system/",
];

/// Returns the units of a host, each with its drop-ins.
pub(crate) fn read_units<'a, 'c>(host: &'a LintHost<'c>) -> Vec<Unit<'a, 'c>> {
    let mut units: Vec<Unit<'a, 'c>> = Vec::new();
    for file in host.files() {
        let Some(path) = UNIT_DIRECTORIES
            .iter()
            .find_map(|directory| file.path.strip_prefix(directory))
        else {
            continue;
        };
        let (name, is_complete) = match path.split_once('/') {
            None => (path, true),
            Some((directory, drop_in)) => match directory.strip_suffix(".d") {
                Some(name) if drop_in.strip_suffix(".conf").is_some() => (name, false),
                _ => continue,
            },
        };
        let lines = parse_unit_lines(&file.text);
        match units.iter_mut().find(|unit| unit.name == name) {
            None => units.push(Unit {
                file,
                name,
                is_complete,
                lines,
            }),
            // So far, `unit` holds only lines from drop-ins. `file` is the main unit file. Put its lines first, because
            // drop-ins override them.
            Some(unit) if is_complete => {
                unit.file = file;
                unit.is_complete = true;
                unit.lines.splice(0..0, lines);
            }
            Some(unit) => unit.lines.extend(lines),
        }
    }
    units
}

fn parse_unit_lines(text: &str) -> Vec<UnitLine> {
    let mut result = Vec::new();
    let mut section = String::new();
    let mut lines = text.lines();
    while let Some(line) = lines.next() {
        let line = line.trim();
        if line.is_empty() || line.starts_with(['#', ';']) {
            continue;
        }
        if let Some(name) = line.strip_prefix('[').and_then(|line| line.strip_suffix(']')) {
            name.clone_into(&mut section);
            continue;
        }
        let Some((key, value)) = line.split_once('=') else {
            continue;
        };
        let mut value = value.trim().to_owned();
        while let Some(start) = value.strip_suffix('\\') {
            let next = lines.next().map_or("", str::trim);
            value = format!("{start} {next}");
        }
        result.push(UnitLine {
            section: section.clone(),
            key: key.trim().to_owned(),
            value,
        });
    }
    result
}

impl Unit<'_, '_> {
    /// Returns the lines that set a key in `[Service]`. As in systemd, an empty value discards all earlier lines with
    /// this key.
    pub(crate) fn service_lines(&self, key: &str) -> Vec<&UnitLine> {
        let mut result = Vec::new();
        for line in self
            .lines
            .iter()
            .filter(|line| line.section == "Service" && line.key == key)
        {
            match line.value.is_empty() {
                true => result.clear(),
                false => result.push(line),
            }
        }
        result
    }

    /// Returns the effective value of a key in `[Service]`.
    pub(crate) fn service_value(&self, key: &str) -> Option<&str> {
        self.service_lines(key).last().map(|line| line.value.as_str())
    }

    /// Returns the commands that `ExecStart` runs, split into words.
    pub(crate) fn start_commands(&self) -> Vec<Vec<String>> {
        self.service_lines("ExecStart")
            .iter()
            .flat_map(|line| shell::unwrap_shell(&shell::split_words(&line.value.replace("%%", "%"))))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_units_with_continued_lines() {
        let text = "[Unit]\nAfter=a\n[Service]\n# no\nExecStart=/bin/x \\\n  --y\nRestart=always\n";
        let lines: Vec<_> = parse_unit_lines(text)
            .into_iter()
            .map(|l| (l.section, l.key, l.value))
            .collect();
        let expected = [
            ("Unit", "After", "a"),
            ("Service", "ExecStart", "/bin/x  --y"),
            ("Service", "Restart", "always"),
        ];
        assert_eq!(
            lines,
            expected.map(|(s, k, v)| (s.to_owned(), k.to_owned(), v.to_owned()))
        );
    }
}
