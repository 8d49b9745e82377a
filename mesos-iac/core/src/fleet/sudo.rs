//! Provides hints that tell the user how to fix errors from `sudo` and `doas`.

/// Fragments of `sudo` error messages, in lower case, each with a hint for the user. The first match wins.
const HINTS: [(&str, &str); 9] = [
    ("sudo: not found", INSTALL_HINT),
    ("sudo: command not found", INSTALL_HINT),
    ("sudo: no such file", INSTALL_HINT),
    ("a password is required", PASSWORD_HINT),
    ("authentication is required", PASSWORD_HINT),
    ("setuid", SETUID_HINT),
    ("nosuid", SETUID_HINT),
    ("no new privileges", SETUID_HINT),
    (
        "expired",
        "log in as root, or renew the password or account of the login user",
    ),
];

const INSTALL_HINT: &str = "log in as root, or install `sudo` or `doas` on the host";

const SETUID_HINT: &str = "log in as root: on this host, `sudo` cannot become root";

const NO_TERMINAL_HINT: &str =
    "log in as root, or allow `sudo` without a terminal in /etc/sudoers: `Defaults:NAME !requiretty`";

const PASSWORD_HINT: &str = "use `--ask-sudo-password` or `--sudo-password-from`, or allow `sudo` without a password \
                        in /etc/sudoers: `NAME ALL=(ALL) NOPASSWD: ALL`";

const SUDOERS_HINT: &str = "log in as root, or allow `sudo` in /etc/sudoers: `NAME ALL=(ALL) NOPASSWD: ALL`. Without \
                     `NOPASSWD:`, use `--ask-sudo-password`";

const DOAS_HINT: &str =
    "log in as root, or allow `doas` without a password in /etc/doas.conf: `permit nopass NAME as root`";

/// Returns a hint for the user if `output` is an error from `sudo` or `doas`, or shows that neither is installed.
pub(super) fn sudo_hint(output: &str) -> Option<&'static str> {
    let output = output.to_lowercase().replace("sudo-rs:", "sudo:");
    if output.contains("doas:") {
        return Some(DOAS_HINT);
    }
    // The two sudo messages below lack the usual prefix `sudo:`.
    let is_refusal = output.contains("is not in the sudoers file") || output.contains("is not allowed to execute");
    if !output.contains("sudo:") && !is_refusal {
        return None;
    }
    // If sudoers sets `requiretty`, sudo fails with "you must have a tty to run sudo". Look only for the word `tty`,
    // because the rest of the message may be translated.
    if output.split(|c: char| !c.is_alphanumeric()).any(|word| word == "tty") {
        return Some(NO_TERMINAL_HINT);
    }
    let hint = HINTS.iter().find(|(part, _)| output.contains(part));
    Some(hint.map_or(SUDOERS_HINT, |(_, hint)| hint))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_sudo_error_gets_a_matching_hint() {
        for (output, part) in [
            ("sudo: sorry, you must have a tty to run sudo", "!requiretty"),
            (
                "sudo: Entschuldigung, Sie müssen ein TTY haben, um sudo zu verwenden",
                "!requiretty",
            ),
            ("sudo: a password is required", "NOPASSWD"),
            ("pretty is not in the sudoers file.", "NOPASSWD"),
            ("sudo: interactive authentication is required", "NOPASSWD"),
            ("deploy is not in the sudoers file.", "NOPASSWD"),
            (
                "Sorry, user deploy is not allowed to execute '/usr/bin/sh' as root on web-1.",
                "NOPASSWD",
            ),
            ("sh: 1: exec: sudo: not found", "install `sudo`"),
            ("sh: line 1: exec: sudo: not found", "install `sudo`"),
            (
                "sudo: /usr/bin/sudo must be owned by uid 0 and have the setuid bit set",
                "cannot become root",
            ),
            (
                "sudo: The \"no new privileges\" flag is set, which prevents sudo from running as root.",
                "cannot become",
            ),
            (
                "sudo: Account or password is expired, reset your password and try again",
                "renew",
            ),
        ] {
            assert!(sudo_hint(output).is_some_and(|hint| hint.contains(part)), "{output}");
        }
        assert_eq!(sudo_hint("sh: /var/lib/mesos-iac/agents/0: cannot execute"), None);
    }

    #[test]
    fn sudo_rs_gets_the_hint_about_passwords() {
        assert_eq!(
            sudo_hint("sudo-rs: interactive authentication is required"),
            Some(PASSWORD_HINT)
        );
    }
}
