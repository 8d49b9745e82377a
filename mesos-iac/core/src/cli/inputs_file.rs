use super::error::CliError;
use crate::model::registry::current_name;
use crate::model::{Cluster, Code, HostInput, InputValue, Inputs, Problem, Problems, RawValue};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{ErrorKind, Read as _};
use std::path::{Path, PathBuf};
use toml::de::{DeTable, DeValue};
use toml::{Table, Value};

const FORMAT_HINT: &str =
    "write attributes as KEY = VALUE below `[set]`; keys below `[host.PATTERN]`: address, connect, user, port, set";

const MAX_MIB: u64 = 16;
const ENCODING_HINT: &str = "save the file as UTF-8 text";

/// The content of `--inputs` and `--set`. Only the definition can tell whether a table is a prefix or a value.
#[derive(Default)]
pub(super) struct InputSources {
    files: Vec<(KeyLocations, Table)>,
    options: Vec<InputValue>,
}

impl InputSources {
    /// Returns the inputs. Later values override earlier ones, and `--set` overrides all files.
    fn resolve(&self, is_attribute: IsAttribute<'_>) -> Result<Inputs, CliError> {
        let mut inputs = Inputs::default();
        for (source, table) in &self.files {
            parse_inputs(source, table.clone(), is_attribute, &mut inputs)?;
        }
        inputs.attributes.extend_from_slice(&self.options);
        Ok(inputs)
    }

    pub(super) fn apply_to(&self, cluster: Cluster) -> Result<Cluster, Problems> {
        let inputs = {
            let variables = std::cell::LazyCell::new(|| cluster.settable_variables());
            self.resolve(&|name| cluster.attributes().contains_key(current_name(name)) || variables.contains(name))
        };
        cluster.with_inputs(&inputs.map_err(|error| Problem::new(Code::InvalidValue, error.message()))?)
    }
}

type IsAttribute<'a> = &'a dyn Fn(&str) -> bool;

/// Reads `--inputs` and `--set`, and checks their syntax.
pub(super) fn read_inputs(set: &[String], files: &[PathBuf]) -> Result<InputSources, CliError> {
    let mut inputs = InputSources::default();
    for file in files {
        let text = read_within_limit(file).map_err(|error| {
            let message = CliError::usage(format!("cannot read the inputs {}: {error}", file.display()));
            match error.kind() {
                ErrorKind::NotFound => {
                    message.with_hint("choose an existing TOML file; relative paths start at the current directory")
                }
                ErrorKind::FileTooLarge => message.with_hint("choose a TOML file, or split it and repeat `--inputs`"),
                ErrorKind::InvalidData => message.with_hint(ENCODING_HINT),
                _ => message.with_hint("choose a readable TOML file"),
            }
        })?;
        inputs.files.push(parse_toml(&text, file)?);
    }
    inputs.resolve(&|_| false)?;

    for pair in set {
        let Some((key, value)) = pair.split_once('=') else {
            return Err(CliError::usage("invalid `--set`: expected KEY=VALUE"));
        };
        inputs.options.push(InputValue {
            key: key.trim().to_owned(),
            value: RawValue::Text(value.to_owned()),
            origin: "--set".into(),
        });
    }
    Ok(inputs)
}

/// Path of keys from the top of the TOML file to a value, such as `["host", "web-0", "address"]`.
type KeyPath = Vec<String>;

/// Name of an inputs file and the line number of each key in that file.
struct KeyLocations {
    file: String,
    lines: BTreeMap<KeyPath, usize>,
}

impl KeyLocations {
    fn new(text: &str, file: &Path) -> Result<Self, CliError> {
        let mut source = Self {
            file: file.display().to_string(),
            lines: BTreeMap::new(),
        };
        let table = DeTable::parse(text).map_err(|error| source.syntax_error(text, &error))?;
        let line_ends: Vec<usize> = text.match_indices('\n').map(|(index, _)| index).collect();
        source.record_line_numbers(&line_ends, &mut Vec::new(), table.get_ref());
        Ok(source)
    }

    /// Records the line number of each key in a table.
    fn record_line_numbers(&mut self, line_ends: &[usize], path: &mut KeyPath, table: &DeTable<'_>) {
        for (key, value) in table {
            path.push(key.get_ref().clone().into_owned());
            let line = line_ends.partition_point(|end| *end < key.span().start) + 1;
            self.lines.insert(path.clone(), line);
            if let DeValue::Table(inner) = value.get_ref() {
                self.record_line_numbers(line_ends, path, inner);
            }
            path.pop();
        }
    }

    /// Returns the location of a key: `lab.toml:3`.
    fn location(&self, path: &[String]) -> String {
        match self.lines.get(path) {
            Some(line) => format!("{}:{line}", self.file),
            None => self.file.clone(),
        }
    }

    fn error_at_key(&self, path: &[String], reason: &str) -> CliError {
        invalid_inputs_error(&self.location(path), reason)
    }

    /// Converts an error of the TOML parser without quoting the file, in which a value may be a password.
    fn syntax_error(&self, text: &str, error: &toml::de::Error) -> CliError {
        // Only the messages of serde contain a value.
        let reason = match error.message().starts_with("invalid type") {
            true => "invalid number: expected at most 64 bits",
            false => error.message(),
        };
        let Some(before) = error.span().and_then(|span| text.get(..span.start)) else {
            return invalid_inputs_error(&self.file, reason);
        };
        let column = before.chars().rev().take_while(|c| *c != '\n').count() + 1;
        let location = format!("{}:{}", self.file, line_number_at(text, before.len()));
        invalid_inputs_error(&location, &format!("{reason} (column {column})"))
    }
}

fn invalid_inputs_error(location: &str, reason: &str) -> CliError {
    CliError::usage(format!("cannot read the inputs {location}: {reason}")).with_hint(FORMAT_HINT)
}

fn line_number_at(text: &str, index: usize) -> usize {
    text.bytes().take(index).filter(|byte| *byte == b'\n').count() + 1
}

fn child_path(path: &[String], key: &str) -> KeyPath {
    [path, &[key.to_owned()]].concat()
}

fn parse_toml(text: &str, file: &Path) -> Result<(KeyLocations, Table), CliError> {
    if let Some(index) = text.find('\0') {
        let location = format!("{}:{}", file.display(), line_number_at(text, index));
        return Err(invalid_inputs_error(&location, "this line contains a NUL byte").with_hint(ENCODING_HINT));
    }
    let source = KeyLocations::new(text, file)?;
    let table: Table = text
        .parse()
        .map_err(|error: toml::de::Error| source.syntax_error(text, &error))?;
    Ok((source, table))
}

fn parse_inputs(
    source: &KeyLocations,
    table: Table,
    is_attribute: IsAttribute<'_>,
    inputs: &mut Inputs,
) -> Result<(), CliError> {
    for (name, value) in table {
        let path = child_path(&[], &name);
        match (name.as_str(), value) {
            ("set", Value::Table(values)) => {
                inputs
                    .attributes
                    .extend(parse_attributes(source, &path, values, is_attribute)?);
            }
            ("host", Value::Table(hosts)) => {
                for (pattern, value) in hosts {
                    let path = child_path(&path, &pattern);
                    let Value::Table(fields) = value else {
                        return Err(source.error_at_key(&path, &format!("`host.{pattern}` must be a table")));
                    };
                    inputs
                        .hosts
                        .push(parse_host(source, &path, pattern, fields, is_attribute)?);
                }
            }
            ("set" | "host", _) => return Err(source.error_at_key(&path, &format!("`{name}` must be a table"))),
            _ => return Err(source.error_at_key(&path, &format!("unknown key `{name}`"))),
        }
    }
    Ok(())
}

fn parse_host(
    source: &KeyLocations,
    path: &[String],
    pattern: String,
    fields: Table,
    is_attribute: IsAttribute<'_>,
) -> Result<HostInput, CliError> {
    let mut input = HostInput {
        pattern,
        origin: source.file.clone(),
        line: source.lines.get(path).copied(),
        ..HostInput::default()
    };
    for (name, value) in fields {
        let path = child_path(path, &name);
        let key = path.join(".");
        let invalid = |reason: &str| source.error_at_key(&path, &format!("`{key}` {reason}"));
        match (name.as_str(), value) {
            (_, Value::String(text)) if text.contains('\0') => return Err(invalid("contains a NUL byte")),
            ("address", Value::String(text)) => input.address = Some(text),
            ("connect", Value::String(text)) => input.connect = Some(text),
            ("user", Value::String(text)) => input.user = Some(text),
            ("port", Value::Integer(port)) => {
                input.port = Some(u16::try_from(port).map_err(|_| invalid("must be a port number: 0-65535"))?);
            }
            ("set", Value::Table(values)) => input.attributes = parse_attributes(source, &path, values, is_attribute)?,
            ("address" | "connect" | "user", Value::Integer(_) | Value::Float(_) | Value::Boolean(_)) => {
                return Err(invalid("must be a string: write the value in quotes"));
            }
            ("address" | "connect" | "user", _) => return Err(invalid("must be a string")),
            ("port", Value::String(text)) if text.parse::<u16>().is_ok() => {
                return Err(invalid(&format!("must be a number: write {text} without quotes")));
            }
            ("port", _) => return Err(invalid("must be a number, such as 22")),
            ("set", _) => return Err(invalid("must be a table")),
            (_, Value::Table(_)) => {
                let error = source.error_at_key(&path, &format!("unknown key `{key}`"));
                return Err(error.with_hint(format!(
                    "put a host name with dots in quotes: `[host.\"web-1.example.com\"]`; {FORMAT_HINT}"
                )));
            }
            _ => return Err(source.error_at_key(&path, &format!("unknown key `{key}`"))),
        }
    }
    Ok(input)
}

fn parse_attributes(
    source: &KeyLocations,
    path: &[String],
    values: Table,
    is_attribute: IsAttribute<'_>,
) -> Result<Vec<InputValue>, CliError> {
    let mut all: Vec<InputValue> = Vec::new();
    flatten_to_dotted_keys(source, path, "", values, is_attribute, &mut all)?;
    // Reject an attribute that is set twice. TOML treats `"lab.port"` and `lab.port` as different keys, but both name
    // the same attribute.
    let mut seen = BTreeSet::new();
    if let Some(duplicate) = all.iter().find(|input| !seen.insert(current_name(&input.key))) {
        let ways = match all.iter().filter(|input| input.key == duplicate.key).count() {
            1 => "by its name and by a former name",
            _ => "as a table and as a quoted key",
        };
        let reason = format!(
            "`{}` sets `{}` twice, {ways}: keep one of them",
            path.join("."),
            duplicate.key
        );
        return Err(invalid_inputs_error(&duplicate.origin, &reason));
    }
    Ok(all)
}

/// Converts nested tables to dotted keys: `[set.lab] port = 5050` equals `set."lab.port" = 5050`. A table with the name
/// of an attribute is its value.
fn flatten_to_dotted_keys(
    source: &KeyLocations,
    path: &[String],
    prefix: &str,
    values: Table,
    is_attribute: IsAttribute<'_>,
    all: &mut Vec<InputValue>,
) -> Result<(), CliError> {
    for (name, value) in values {
        let path = child_path(path, &name);
        let key = if prefix.is_empty() {
            name
        } else {
            format!("{prefix}.{name}")
        };
        match value {
            Value::Table(inner) if !is_attribute(&key) || names_attribute(&key, &inner, is_attribute) => {
                flatten_to_dotted_keys(source, &path, &key, inner, is_attribute, all)?;
            }
            // Reject NUL bytes. The value may later be used in a command argument, an environment variable or a
            // configuration file, where NUL is not allowed.
            value if has_nul(&value) => {
                let error = source.error_at_key(&path, &format!("the value of `{key}` contains a NUL byte"));
                return Err(error.with_hint("remove `\\u0000` from the value"));
            }
            value => all.push(InputValue {
                value: RawValue::Data(serde_json::to_value(value)?),
                key,
                origin: source.location(&path),
            }),
        }
    }
    Ok(())
}

/// Returns whether a key in a table completes the name of an attribute. `app` and `app.port` can both be attributes.
fn names_attribute(prefix: &str, table: &Table, is_attribute: IsAttribute<'_>) -> bool {
    table.iter().any(|(name, value)| {
        let key = format!("{prefix}.{name}");
        is_attribute(&key)
            || value
                .as_table()
                .is_some_and(|inner| names_attribute(&key, inner, is_attribute))
    })
}

fn has_nul(value: &Value) -> bool {
    match value {
        Value::String(text) => text.contains('\0'),
        Value::Array(items) => items.iter().any(has_nul),
        Value::Table(fields) => fields.iter().any(|(name, value)| name.contains('\0') || has_nul(value)),
        _ => false,
    }
}

fn read_within_limit(file: &Path) -> std::io::Result<String> {
    let mut bytes = Vec::new();
    if std::fs::File::open(file)?
        .take((MAX_MIB << 20) + 1)
        .read_to_end(&mut bytes)? as u64
        > MAX_MIB << 20
    {
        return Err(std::io::Error::new(
            ErrorKind::FileTooLarge,
            format!("file too large: expected at most {MAX_MIB} MiB"),
        ));
    }
    crate::text::decode_text(&bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<Inputs, String> {
        let mut inputs = Inputs::default();
        parse_toml(text, Path::new("lab.toml"))
            .and_then(|(source, table)| parse_inputs(&source, table, &|_| false, &mut inputs))
            .map_err(|error| error.render(crate::report::Paint::plain()))?;
        Ok(inputs)
    }

    #[test]
    fn reads_attributes_and_hosts() {
        let inputs = parse(
            "[set]\nzookeeper_ip = '10.0.0.1'\nlab.port = 5050\n[host.backend-0-0]\naddress = '198.18.0.11'\nset.is_mesos_master = true\n[host.'backend-*']\nuser = 'deploy'\nport = 2222\n",
        )
        .unwrap();
        let keys: Vec<&str> = inputs.attributes.iter().map(|input| input.key.as_str()).collect();
        assert_eq!(keys, ["lab.port", "zookeeper_ip"]);
        let origins: Vec<&str> = inputs.attributes.iter().map(|input| input.origin.as_str()).collect();
        assert_eq!(origins, ["lab.toml:3", "lab.toml:2"]);
        assert!(inputs.hosts.iter().any(|host| {
            let origins: Vec<&str> = host.attributes.iter().map(|input| input.origin.as_str()).collect();
            origins == ["lab.toml:6"]
        }));
        assert_eq!(inputs.hosts.len(), 2);
        assert!(
            inputs
                .hosts
                .iter()
                .any(|host| host.port == Some(2222) && host.user.as_deref() == Some("deploy"))
        );
    }

    #[test]
    fn errors_include_file_line_and_key() {
        for (text, expected) in [
            ("\n\nsett = 1", "lab.toml:3: unknown key `sett`"),
            (
                "[host.a]\n# typo\nadress = 'x'",
                "lab.toml:3: unknown key `host.a.adress`",
            ),
            (
                "[host.a]\nport = 70000",
                "lab.toml:2: `host.a.port` must be a port number: 0-65535",
            ),
            (
                "host.a.address = 1",
                "lab.toml:1: `host.a.address` must be a string: write the value in quotes",
            ),
            (
                "[host.a]\nport = \"2222\"",
                "lab.toml:2: `host.a.port` must be a number: write 2222 without quotes",
            ),
            ("host.a.port = \"ssh\"", "`host.a.port` must be a number, such as 22"),
            ("a = 1\n[set", "lab.toml:2: "),
            // This input has valid syntax, but the integer is too large. The error must still include a line number.
            ("[set]\nn = 99999999999999999999", "lab.toml:2: "),
            ("[set]\na = 1\nb = '\0'", "lab.toml:3: this line contains a NUL byte"),
            (
                "[set]\nlab.a = \"x\\u0000\"",
                "lab.toml:2: the value of `lab.a` contains a NUL byte",
            ),
            ("[set]\na = ['x', \"\\u0000\"]", "the value of `a` contains a NUL byte"),
            ("[host.a]\nuser = \"\\u0000\"", "`host.a.user` contains a NUL byte"),
            ("\nhost.a = 1", "lab.toml:2: `host.a` must be a table"),
            (
                "[set]\nlab.port = 1\n'lab.port' = 2",
                "lab.toml:3: `set` sets `lab.port` twice, as a table and as a quoted key",
            ),
            (
                "[host.a.set]\nlab.port = 1\n'lab.port' = 1",
                "`host.a.set` sets `lab.port` twice",
            ),
        ] {
            let error = parse(text).unwrap_err();
            assert!(
                error.contains(expected) && error.contains("lab.toml"),
                "{text}: {error}"
            );
        }
    }
}
