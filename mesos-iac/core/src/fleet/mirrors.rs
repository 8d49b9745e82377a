//! Supports package mirrors during a run: uploads packages on request, and starts each host after its mirror server is
//! ready.

use super::stop::Stop;
use crate::agent::uploads::{FILE_END_TAG, FILE_PART_TAG};
use crate::agent::{Frame, encode};
use crate::converge::{Event, Outcome};
use crate::mirror::directory::{DirectoryError, verify};
use crate::mirror::{MirrorPackages, SOCKET_UNIT};
use crate::model::Catalog;
use crate::words::HostName;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::io::{AsyncWrite, AsyncWriteExt as _};

/// The package mirrors that the hosts of a run use.
#[derive(Debug, Clone, Default)]
pub(crate) struct Mirrors {
    /// Package files by digest.
    files: BTreeMap<String, PathBuf>,
    hosts: BTreeMap<HostName, HostMirrorUsage>,
}

#[derive(Debug, Clone, Default)]
struct HostMirrorUsage {
    /// Digests of the files that the host may request.
    digests: BTreeSet<String>,
    servers: Vec<HostName>,
}

impl Mirrors {
    /// Collects the package mirrors that the catalogs use. If a host may request packages from a mirror, verifies that
    /// the mirror's directory on the controller matches the mirror's lock file.
    pub(crate) fn prepare<'c>(catalogs: impl Iterator<Item = &'c Catalog>) -> Result<Self, DirectoryError> {
        let (mut all, mut verified) = (Self::default(), Vec::new());
        for catalog in catalogs {
            for (_, packages) in catalog.all::<MirrorPackages>() {
                let Some((mirror, server)) = &packages.origin else {
                    continue;
                };
                let host = all.hosts.entry(catalog.host.clone()).or_default();
                host.servers.extend(server.clone());
                host.digests.extend(packages.files.values().map(ToString::to_string));
                if !packages.files.is_empty() && !verified.contains(&mirror) {
                    verify(&mirror.directory, &mirror.lock)?;
                    verified.push(mirror);
                    for package in &mirror.lock.packages {
                        all.files
                            .insert(package.sha256.to_string(), mirror.directory.join(&package.file));
                    }
                }
            }
        }
        Ok(all)
    }

    /// Returns the mirror servers that a host uses. Omits servers that are not part of this run.
    pub(super) fn servers(&self, host: &HostName) -> impl Iterator<Item = &HostName> {
        let servers = self.hosts.get(host).into_iter().flat_map(|host| &host.servers);
        servers.filter(|server| self.hosts.contains_key(*server))
    }

    /// Returns whether `event` shows that a mirror server's socket unit has been handled, so that the server's clients
    /// may start. Clients do not wait for the server's whole run, because that run may itself wait for them.
    ///
    /// With `--fail-fast`, returns `false` if the socket unit failed, was skipped or was not reached. The clients then
    /// wait until the server's run ends. At that point the failure stops the whole run, so the clients never start.
    pub(super) fn allows_clients_to_start(event: &Event, stop: &Stop) -> bool {
        let Event::ResourceFinished { id, outcome, .. } = event else {
            return false;
        };
        let is_undone = matches!(
            outcome,
            Outcome::Failed(_) | Outcome::Skipped { .. } | Outcome::NotReached
        );
        id.key == SOCKET_UNIT && !(stop.is_fail_fast && is_undone)
    }

    /// Returns the path of the package file with this digest, or `None` if the host's catalog does not contain the
    /// file.
    pub(super) fn package_path(&self, host: &HostName, digest: &str) -> Option<&PathBuf> {
        self.files.get(self.hosts.get(host)?.digests.get(digest)?)
    }
}

/// Sends a requested file to an agent in parts, and then sends an end marker. If the transfer failed, the marker
/// contains the error message. Adds the number of bytes sent to `sent`.
pub(super) async fn send_file(stdin: &mut (impl AsyncWrite + Unpin), path: &Path, stop: &Stop, sent: &AtomicU64) {
    let error = send_file_parts(stdin, path, stop, sent).await.err();
    let message = error
        .map(|error| format!("{}: {error}", path.display()))
        .unwrap_or_default();
    // Ignore write errors here. The task that reads the host's output reports why the connection broke.
    send_blob(stdin, FILE_END_TAG, message.as_bytes()).await.ok();
}

async fn send_file_parts(
    stdin: &mut (impl AsyncWrite + Unpin),
    path: &Path,
    stop: &Stop,
    sent: &AtomicU64,
) -> io::Result<()> {
    // The agent times out if it receives nothing for too long, and no heartbeats are sent during a file transfer. Keep
    // the parts small, so that they arrive often enough even on a slow connection.
    let (mut file, mut part) = (File::open(path)?, vec![0; 64 * 1024]);
    while let length @ 1.. = file.read(&mut part)? {
        if stop.is_stopping() {
            return Err(io::Error::other("the run was stopped"));
        }
        send_blob(stdin, FILE_PART_TAG, &part[..length]).await?;
        sent.fetch_add(length as u64, Ordering::Relaxed);
        // Yield after each part, because the tasks of all hosts share this thread.
        tokio::task::yield_now().await;
    }
    Ok(())
}

async fn send_blob(stdin: &mut (impl AsyncWrite + Unpin), blob_type: u8, bytes: &[u8]) -> io::Result<()> {
    let frame = encode(&Frame::Blob([&[blob_type], bytes].concat())).map_err(io::Error::other)?;
    stdin.write_all(&frame).await?;
    stdin.flush().await
}
