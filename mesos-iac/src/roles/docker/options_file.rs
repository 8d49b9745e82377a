//! Renders the daemon options for Docker before 1.12, which does not support `daemon.json`. These versions keep their
//! options in one variable of an environment file. The start script or systemd reads the variable and passes the
//! options on the command line.

use serde_json::{Map, Value as Json};

/// File and variable in which a Docker package expects the daemon's options.
#[derive(Debug, Clone, Copy)]
pub(super) struct OptionsFile {
    pub(super) path: &'static str,
    variable: &'static str,
}

pub(super) const DEBIAN_OPTIONS_FILE: OptionsFile = OptionsFile {
    path: "/etc/default/docker",
    variable: "DOCKER_OPTS",
};

pub(super) const RED_HAT_OPTIONS_FILE: OptionsFile = OptionsFile {
    path: "/etc/sysconfig/docker",
    variable: "OPTIONS",
};

/// Options that can have several values. Each pair holds the option's name in `daemon.json` and its name on the command
/// line. In `daemon.json` the value is a list; on the command line the option is repeated.
const LIST_OPTIONS: [(&str, &str); 13] = [
    ("authorization-plugins", "authorization-plugin"),
    ("cluster-store-opts", "cluster-store-opt"),
    ("default-ulimits", "default-ulimit"),
    ("dns", "dns"),
    ("dns-opts", "dns-opt"),
    ("dns-search", "dns-search"),
    ("exec-opts", "exec-opt"),
    ("hosts", "host"),
    ("insecure-registries", "insecure-registry"),
    ("labels", "label"),
    ("log-opts", "log-opt"),
    ("registry-mirrors", "registry-mirror"),
    ("storage-opts", "storage-opt"),
];

/// Command-line names of the [`LIST_OPTIONS`] whose value in `daemon.json` is an object instead of a list. Each entry
/// of the object becomes one `--option=KEY=VALUE` argument.
const OBJECT_OPTIONS: [&str; 2] = ["cluster-store-opt", "log-opt"];

/// Renders the options file for Docker before 1.12. The file has one line of the form `VARIABLE="OPTIONS"`.
///
/// # Errors
/// At least one option cannot be expressed as a command-line argument. The message lists each such option with the
/// reason.
pub(super) fn render_options_file(
    OptionsFile { path, variable }: OptionsFile,
    options: &Map<String, Json>,
) -> Result<String, String> {
    let (mut words, mut errors) = (Vec::new(), Vec::new());
    for (name, value) in options {
        match render_option(name, value) {
            Ok(option) => words.extend(option),
            Err(reason) => errors.push(format!("`{}`: {reason}", name.escape_debug())),
        }
    }
    match errors.is_empty() {
        true => Ok(format!("{variable}=\"{}\"\n", words.join(" "))),
        false => Err(format!(
            "{}; Docker before 1.12 reads its options from {path}, which cannot contain these values: correct them, or \
             use Docker 1.12 or later, which reads /etc/docker/daemon.json",
            errors.join("; ")
        )),
    }
}

/// Renders an option as one or more command-line arguments.
fn render_option(name: &str, value: &Json) -> Result<Vec<String>, String> {
    if !name.starts_with(|c: char| c.is_ascii_lowercase())
        || !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
    {
        return Err("invalid name: expected letters, digits and `-`, such as `log-driver`".to_owned());
    }
    let repeatable = LIST_OPTIONS
        .into_iter()
        .find(|(in_file, in_command)| [*in_file, *in_command].contains(&name))
        .map(|(_, in_command)| in_command);
    match (repeatable, value) {
        (Some(option), Json::Array(items)) => items.iter().map(|item| render_argument(option, "", item)).collect(),
        (Some(option), Json::Object(pairs)) if OBJECT_OPTIONS.contains(&option) => pairs
            .iter()
            .map(|(key, value)| render_argument(option, &format!("{key}="), value))
            .collect(),
        (None, Json::Array(_)) => {
            let names: Vec<&str> = LIST_OPTIONS.iter().map(|(in_file, _)| *in_file).collect();
            Err(format!("unsupported list: only {} can be lists", names.join(", ")))
        }
        (option, value) => Ok(vec![render_argument(option.unwrap_or(name), "", value)?]),
    }
}

/// Renders the argument `--{option}={prefix}{value}`. Rejects characters that would make a shell or systemd split or
/// change the argument.
fn render_argument(option: &str, prefix: &str, value: &Json) -> Result<String, String> {
    let value = match value {
        Json::String(text) => text.clone(),
        Json::Bool(_) | Json::Number(_) => value.to_string(),
        Json::Null => return Err("missing value: expected a string, a number, true or false".to_owned()),
        Json::Array(_) => return Err("unsupported list within a list".to_owned()),
        Json::Object(_) => {
            return Err(format!("unsupported object: expected a string for `--{option}=…`"));
        }
    };
    let text = format!("{prefix}{value}");
    match text
        .chars()
        .find(|c| c.is_whitespace() || c.is_control() || "\"'\\$`".contains(*c))
    {
        Some(c) => Err(format!(
            "invalid character {c:?} in {text:?}: expected no white space, quotes, `\\`, `$` or backquotes"
        )),
        None => Ok(format!("--{option}={text}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn render_debian_options(options: Json) -> Result<String, String> {
        render_options_file(DEBIAN_OPTIONS_FILE, options.as_object().unwrap())
    }

    #[test]
    fn renders_each_item_of_a_list_as_an_option() {
        for (in_file, in_command) in LIST_OPTIONS {
            assert_eq!(
                render_debian_options(json!({ in_file: ["a=1", "b"] })).unwrap(),
                format!("DOCKER_OPTS=\"--{in_command}=a=1 --{in_command}=b\"\n")
            );
            assert_eq!(
                render_debian_options(json!({ in_command: "a" })).unwrap(),
                format!("DOCKER_OPTS=\"--{in_command}=a\"\n")
            );
            assert_eq!(
                render_debian_options(json!({ in_file: "a" })).unwrap(),
                format!("DOCKER_OPTS=\"--{in_command}=a\"\n")
            );
        }
        assert_eq!(render_debian_options(json!({})).unwrap(), "DOCKER_OPTS=\"\"\n");
    }

    #[test]
    fn renders_scalar_and_object_options() {
        assert_eq!(
            render_debian_options(json!({
                "debug": true, "log-driver": "json-file", "mtu": 1400, "log-opts": { "max-size": "10m", "max-file": 3 },
            }))
            .unwrap(),
            "DOCKER_OPTS=\"--debug=true --log-driver=json-file --log-opt=max-file=3 --log-opt=max-size=10m \
             --mtu=1400\"\n"
        );
    }

    #[test]
    fn rejects_options_unfit_for_a_command_line() {
        for (options, expected) in [
            (
                json!({ "graph": "/srv/my data" }),
                "`graph`: invalid character ' ' in \"/srv/my data\"",
            ),
            (json!({ "labels": ["a=\"b\""] }), "`labels`: invalid character '\"' in"),
            (
                json!({ "labels": ["a\nDOCKER_TLS=1"] }),
                "`labels`: invalid character '\\n' in",
            ),
            (json!({ "graph": "$HOME" }), "`graph`: invalid character '$' in"),
            (json!({ "graph": "`id`" }), "`graph`: invalid character '`' in"),
            (json!({ "graph": "a\\" }), "`graph`: invalid character '\\\\' in"),
            (
                json!({ "log-opts": { "a b": "c" } }),
                "`log-opts`: invalid character ' ' in \"a b=c\"",
            ),
            (
                json!({ "default-ulimits": { "nofile": { "Hard": 1, "Soft": 1 } } }),
                "`default-ulimits`: unsupported object: expected a string for `--default-ulimit=…`",
            ),
            (json!({ "labels": [{}] }), "`labels`: unsupported object"),
            (json!({ "labels": [["a"]] }), "`labels`: unsupported list within a list"),
            (json!({ "debug": null }), "`debug`: missing value"),
            (json!({ "features": ["a"] }), "`features`: unsupported list: only"),
            (json!({ "a b": 1 }), "`a b`: invalid name"),
            (json!({ "-debug": 1 }), "`-debug`: invalid name"),
        ] {
            let error = render_debian_options(options).unwrap_err();
            assert!(error.contains(expected), "{error}");
            assert!(error.contains("1.12 or later"), "{error}");
        }
        let both = render_debian_options(json!({ "a": null, "b": " ", "good": 1 })).unwrap_err();
        assert!(
            both.contains("`a`") && both.contains("`b`") && !both.contains("good"),
            "{both}"
        );
    }
}
