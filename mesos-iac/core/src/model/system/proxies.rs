//! Parses the host's proxy settings from `/etc/environment`. Child processes inherit almost no environment variables,
//! so these settings must be passed to them explicitly.

pub(crate) const PROXY_FILE: &str = "/etc/environment";

/// The loopback hosts that are added to `no_proxy`, so that connections to them bypass the proxy.
const LOOPBACK_HOSTS: &str = "localhost,127.0.0.1,::1";

/// Returns the proxy variables in the text of `/etc/environment`. Like `pam_env`, the parser accepts `NAME=value` with
/// optional `export` and quotes. If a variable is set twice, the last value is used.
pub(crate) fn parse_proxies(text: &str) -> Vec<(String, String)> {
    let mut variables = Vec::<(String, String)>::new();
    for line in text.lines() {
        let line = line.trim();
        let line = line.strip_prefix("export ").unwrap_or(line).trim_start();
        let Some((name, value)) = line.split_once('=') else {
            continue;
        };
        if !name.to_ascii_lowercase().ends_with("_proxy")
            || name.contains(|c: char| !c.is_ascii_alphabetic() && c != '_')
        {
            continue;
        }
        let value = value.trim_matches(['"', '\'']).to_owned();
        variables.retain(|(known, _)| known != name);
        if !value.is_empty() && !value.contains('\0') {
            variables.push((name.to_owned(), value));
        }
    }
    if variables.is_empty() {
        return variables;
    }
    let is_exception = |name: &str| name.eq_ignore_ascii_case("no_proxy");
    if !variables.iter().any(|(name, _)| is_exception(name)) {
        variables.push(("no_proxy".to_owned(), String::new()));
    }
    for (_, hosts) in variables.iter_mut().filter(|(name, _)| is_exception(name)) {
        // `no_proxy=*` already exempts all hosts. Append nothing to it, because `*` works only as the whole value.
        if hosts != "*" {
            let separator = if hosts.is_empty() { "" } else { "," };
            hosts.push_str(separator);
            hosts.push_str(LOOPBACK_HOSTS);
        }
    }
    variables
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse_to_assignments(text: &str) -> Vec<String> {
        let variables = parse_proxies(text).into_iter();
        variables.map(|(name, value)| format!("{name}={value}")).collect()
    }

    #[test]
    fn reads_only_proxy_settings() {
        let text = "PATH=\"/usr/bin\"\n# http_proxy=http://old:1\nhttp_proxy=http://proxy:3128/\n\
                    export HTTPS_PROXY='http://proxy:3129'\nhttp_proxy=\"http://proxy:3130\"\nftp_proxy=\nx y_proxy=1\n";
        let expected = [
            "HTTPS_PROXY=http://proxy:3129",
            "http_proxy=http://proxy:3130",
            "no_proxy=localhost,127.0.0.1,::1",
        ];
        assert_eq!(parse_to_assignments(text), expected);
        assert!(parse_to_assignments("PATH=/usr/bin\n").is_empty());
    }

    #[test]
    fn no_proxy_includes_loopback_hosts() {
        let with = |hosts: &str| {
            parse_to_assignments(&format!("http_proxy=http://p\nno_proxy={hosts}\n"))
                .pop()
                .unwrap()
        };
        assert_eq!(with(".example.com"), "no_proxy=.example.com,localhost,127.0.0.1,::1");
        assert_eq!(with("*"), "no_proxy=*");
    }
}
