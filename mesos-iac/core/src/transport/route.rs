//! Routes, which describe how to reach a host: its address, its SSH settings and its jump hosts.

use super::error::{JUMP_HOST_SEPARATOR, TransportError};
use super::host_key::HostKey;
use super::known_hosts::HostRecords;
use super::libssh2::{self, Libssh2Session};
use super::session::Session;
use super::target::{LoginKeys, SshOptions, Target};
use std::path::PathBuf;

/// A host with its SSH settings and its jump hosts. [`SshConfig::route`](super::SshConfig::route) creates it.
#[derive(Debug, Clone)]
pub struct Route {
    pub(super) target: Target,
    pub(super) options: SshOptions,
    pub(super) keys: LoginKeys,
    /// Value of `HostKeyAlias`: the name to look up in known-hosts files instead of the address and port.
    pub(super) key_alias: Option<String>,
    /// Name of the jump host as written in `ProxyJump`, if this route ends at a jump host. In that case, `target` has
    /// the jump host's address, but `target.host` still names the final host.
    pub(super) jump_name: Option<String>,
    pub(super) jump: Option<Box<Self>>,
    /// The target as `ssh` expects it: before the configuration has replaced its address.
    pub(super) given: Target,
    /// The key files of the command line.
    pub(super) given_identities: Vec<PathBuf>,
    /// True if the configuration has a setting that the built-in client does not support.
    pub(crate) needs_openssh: bool,
}

impl Route {
    /// Creates a route without jump hosts.
    pub(crate) fn direct(target: &Target, options: &SshOptions) -> Self {
        Self {
            target: target.clone(),
            options: options.clone(),
            keys: LoginKeys::All,
            key_alias: None,
            jump_name: None,
            jump: None,
            given: target.clone(),
            given_identities: options.identities.clone(),
            needs_openssh: false,
        }
    }

    /// Requires a new connection, even if OpenSSH could share an existing one.
    pub(crate) fn require_new_connection(&mut self) {
        self.options.fresh_connection = true;
    }

    /// Makes the route accept only these host keys. Also requires a new connection, because a shared connection may
    /// have been verified with other keys.
    pub(crate) fn pin_host_keys(&mut self, keys: Vec<super::Fingerprint>) {
        self.target.host_keys = keys;
        self.require_new_connection();
    }

    /// Returns the public keys of the route's identity files. Skips files whose public key cannot be read.
    pub(crate) fn public_keys(&self) -> Vec<ssh_key::PublicKey> {
        let identities = super::identity::read(&self.options.identities).into_iter();
        identities
            .filter_map(|identity| ssh_key::PublicKey::from_bytes(&identity.public?).ok())
            .collect()
    }

    /// Returns the target (address and login) that this route leads to. If the target is a jump host, its `host` field
    /// is a description such as `web-1's jump host gate`.
    #[must_use]
    pub fn target(&self) -> Target {
        let mut target = self.target.clone();
        if let Some(name) = &self.jump_name {
            target.host = format!("{}{JUMP_HOST_SEPARATOR}{name}", target.host);
        }
        target
    }

    /// Returns the target to look up in known-hosts files. This is the route's target, with two exceptions:
    /// `HostKeyAlias` replaces the address and port, and a jump host is named as in `ProxyJump`.
    #[must_use]
    pub fn known_as(&self) -> Target {
        let mut target = self.target.clone();
        if let Some(alias) = &self.key_alias {
            (target.address, target.port) = (alias.clone(), None);
        }
        if let Some(name) = &self.jump_name {
            // This route ends at a jump host, but `target.host` still names the final host. Use the jump host's name,
            // so that the jump host cannot authenticate with a key of the final host. The name may be an IPv6 address,
            // so replace `:` and `%`, which are invalid in host names.
            target.host = name.replace([':', '%'], "-");
        }
        target
    }

    /// Returns the options of the connection.
    #[must_use]
    pub const fn options(&self) -> &SshOptions {
        &self.options
    }

    /// Returns one route per hop, in connection order: first the routes to the jump hosts, then this route.
    #[must_use]
    pub fn hops(&self) -> Vec<&Self> {
        let mut hops: Vec<&Self> = std::iter::successors(Some(self), |route| route.jump.as_deref()).collect();
        hops.reverse();
        hops
    }

    /// Connects with the built-in client. The connection timeout applies to each hop.
    ///
    /// # Errors
    /// A [`TransportError`] that names the hop and the failed step.
    pub async fn connect(&self) -> Result<Session, TransportError> {
        Ok(Session::Libssh2(Libssh2Session::connect_via_route(self).await?))
    }

    /// Returns the key that the host presents, without verifying it. Prefers key types that the known-hosts files list
    /// for the host. Any jump hosts on the way are still verified and logged in to.
    ///
    /// # Errors
    /// A [`TransportError`] that names the hop and the failed step.
    pub async fn scan_host_key(&self) -> Result<HostKey, TransportError> {
        let records = HostRecords::read(&self.known_as(), &self.options).await?;
        libssh2::fetch_host_key(self, &records.known_types(&self.target)).await
    }
}
