//! Tests without hosts: memberships, SSH keys, passwords and sudo rules.
