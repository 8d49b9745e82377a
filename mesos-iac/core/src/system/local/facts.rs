use super::convert;
use super::root::Root;
use crate::model::{Arch, Facts, Os, SystemError};
use crate::sort::OrderBy as _;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

type Result<T> = std::result::Result<T, SystemError>;

/// Reads the facts of a host. If `root` is only a directory and not a running host, the facts come from the files in
/// that directory, but the architecture is that of the local machine.
pub(super) fn read_facts(root: &Root) -> Result<Facts> {
    let uname = rustix::system::uname();
    let text = |path: &str| -> Result<Option<String>> {
        Ok(root
            .read(&convert::path(path)?)?
            .map(|content| String::from_utf8_lossy(&content).into_owned()))
    };
    let Some(release) = text("/etc/os-release")?.or(text("/usr/lib/os-release")?) else {
        return Err(SystemError::Other(
            "cannot detect the operating system: /etc/os-release and /usr/lib/os-release don't exist".to_owned(),
        ));
    };
    let runs = root.place().is_none();
    let hostname = if runs {
        uname.nodename().to_string_lossy().into_owned()
    } else {
        text("/etc/hostname")?.unwrap_or_default()
    };
    let mut addresses = Vec::new();
    let mut init = String::new();
    if runs {
        // Treat a missing file in `/proc/net` as empty, because the kernel may lack support for IPv4 or IPv6.
        addresses = parse_ipv4_addresses(&text("/proc/net/fib_trie")?.unwrap_or_default());
        addresses.extend(parse_ipv6_addresses(&text("/proc/net/if_inet6")?.unwrap_or_default()));
        init = text("/proc/1/comm")?.unwrap_or_default();
    }
    Ok(Facts {
        hostname: hostname.trim().to_owned(),
        os: parse_os_release(&release),
        arch: Arch(uname.machine().to_string_lossy().into_owned()),
        addresses,
        init: init.trim().to_owned(),
    })
}

/// Parses os-release(5), which uses the syntax of shell assignments.
fn parse_os_release(release: &str) -> Os {
    Os {
        id: release_field(release, "ID").unwrap_or_else(|| "linux".into()),
        version: release_field(release, "VERSION_ID"),
    }
}

/// Returns a variable of `os-release`.
pub(super) fn release_field(release: &str, name: &str) -> Option<String> {
    let lines = release
        .lines()
        .map(str::trim_start)
        .filter(|line| !line.starts_with('#'));
    let mut values = lines
        .filter_map(|line| line.split_once('='))
        .filter(|(key, _)| *key == name);
    values
        .next_back()
        .map(|(_, value)| unquote(value.trim_end()))
        .filter(|value| !value.is_empty())
}

fn unquote(value: &str) -> String {
    let inside = |quote: char| value.strip_prefix(quote).and_then(|rest| rest.strip_suffix(quote));
    if let Some(literal) = inside('\'') {
        return literal.to_owned();
    }
    let mut text = String::with_capacity(value.len());
    let mut letters = inside('"').unwrap_or(value).chars();
    while let Some(letter) = letters.next() {
        text.push(if letter == '\\' {
            letters.next().unwrap_or(letter)
        } else {
            letter
        });
    }
    text
}

/// Parses the local IPv4 addresses from `/proc/net/fib_trie`. In that file, each local address is followed by the line
/// `/32 host LOCAL`.
fn parse_ipv4_addresses(fib_trie: &str) -> Vec<IpAddr> {
    let mut addresses: Vec<Ipv4Addr> = Vec::new();
    let mut leaf: Option<Ipv4Addr> = None;
    for line in fib_trie.lines().map(str::trim) {
        if let Some(address) = line.strip_prefix("|-- ") {
            leaf = address.parse().ok();
        } else if line == "/32 host LOCAL" {
            addresses.extend(leaf);
        }
    }
    addresses.order();
    addresses.dedup();
    addresses.into_iter().map(IpAddr::V4).collect()
}

/// Parses the IPv6 addresses from `/proc/net/if_inet6`, where each line starts with 32 hexadecimal digits.
fn parse_ipv6_addresses(if_inet6: &str) -> Vec<IpAddr> {
    let words = if_inet6
        .lines()
        .filter_map(|line| line.split_whitespace().next())
        .filter(|word| word.len() == 32);
    let mut addresses: Vec<Ipv6Addr> = words
        .filter_map(|word| u128::from_str_radix(word, 16).ok())
        .map(Ipv6Addr::from_bits)
        .collect();
    addresses.order();
    addresses.dedup();
    addresses.into_iter().map(IpAddr::V6).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_os_release_with_quotes() {
        let debian =
            "PRETTY_NAME=\"Debian GNU/Linux 12 (bookworm)\"\nVERSION_ID=\"12\"\n# ID=no\nID=debian\nID_LIKE=x\n";
        assert_eq!(parse_os_release(debian), Os::debian("12"));
        assert_eq!(
            parse_os_release("ID='rocky'\nVERSION_ID='9.4'"),
            Os::new("rocky", "9.4")
        );
        assert_eq!(parse_os_release("ID=\"a\\\"b\"\nVERSION_ID=\n"), Os::any("a\"b"));
        assert_eq!(parse_os_release(""), Os::any("linux"));
    }

    #[test]
    fn reads_local_addresses() {
        let fib = "Main:\n  +-- 0.0.0.0/0 3 0 5\n     |-- 0.0.0.0\n        /0 universe UNICAST\n     |-- 198.18.0.7\n        \
                   /32 host LOCAL\n     |-- 198.18.255.255\n        /32 link BROADCAST\nLocal:\n     |-- 127.0.0.1\n        \
                   /32 host LOCAL\n     |-- 198.18.0.7\n        /32 host LOCAL\n";
        assert_eq!(
            parse_ipv4_addresses(fib),
            ["127.0.0.1", "198.18.0.7"].map(|text| text.parse::<IpAddr>().unwrap())
        );
        let inet6 = "00000000000000000000000000000001 01 80 10 80       lo\nfe80000000000000a8bbccfffe000001 02 40 20 80 eth0\n\nx\n";
        assert_eq!(
            parse_ipv6_addresses(inet6),
            ["::1", "fe80::a8bb:ccff:fe00:1"].map(|text| text.parse::<IpAddr>().unwrap())
        );
    }
}
