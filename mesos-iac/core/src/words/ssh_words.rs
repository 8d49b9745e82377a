/// Shell metacharacters. Host names and logins must not contain them, because `ssh` may insert these names into a shell
/// command from the user's `ssh_config` (`ProxyCommand … %h`, `Match exec … %r`). No valid name needs these characters.
const SHELL_CHARACTERS: &str = "'\"`$\\;&<>|(){}*?!#~^=,/";

/// Characters that a host address must not contain, in addition to `SHELL_CHARACTERS`. Unlike a login, an address may
/// contain `:` and `%`, as in the IPv6 address `fe80::1%eth0`.
pub(crate) const FORBIDDEN_IN_ADDRESSES: &[char] = &['@'];
/// Characters that a login must not contain, in addition to `SHELL_CHARACTERS`. Unlike an address, a login may contain
/// `@`, because directory services use logins such as `user@realm`.
pub(crate) const FORBIDDEN_IN_LOGINS: &[char] = &[':', '%'];

/// Checks that an SSH parameter is safe on a command line and in a known-hosts file. `forbidden` lists additional
/// characters to reject.
///
/// # Errors
/// Returns the reason for the rejection if `value` is empty, is longer than 255 bytes, starts with `-`, or
/// contains a rejected character: white space, a control or non-ASCII character, a shell metacharacter, a bracket, or a
/// character in `forbidden`.
pub(crate) fn check_ssh_parameter(value: &str, forbidden: &[char]) -> Result<(), &'static str> {
    Err(if value.is_empty() {
        "it is empty"
    } else if value.len() > 255 {
        "it is longer than 255 bytes"
    } else if value.starts_with('-') {
        "it starts with '-', which marks an option"
    } else if value.chars().any(char::is_whitespace) {
        "it contains white space"
    } else if value.chars().any(char::is_control) {
        "it contains a control character"
    } else if !value.is_ascii() {
        "it contains a character outside ASCII (write a DNS name in its xn-- form)"
    } else if value.contains(['[', ']']) {
        "it contains a bracket (write an IPv6 address without brackets)"
    } else if value.contains(|character| SHELL_CHARACTERS.contains(character)) {
        "it contains a character with a special meaning in shells or known-hosts files"
    } else if value.contains(forbidden) {
        "it contains '@', ':' or '%'"
    } else {
        return Ok(());
    })
}
