//! A host's requests to a web server or to S3. All options exist in `curl` 7.29.

use super::signature::signed_headers;
use super::{ERROR_PAGE_BYTES, Login, Store, StoreError, copy_limited, is_temporary, status_error, temporary_name};
use crate::model::{CurlConfig, Ended, SystemError, loopback_host};
use crate::pull::format::{Digest, ObjectKind};
use crate::system::local::stream_curl;
use crate::words::{url::Url, visible};
use std::fmt::Display;
use std::fs;
use std::io::{self, PipeReader, Read as _, Write};
use std::path::PathBuf;
use std::time::Duration;

const SMALL_BYTES: usize = 1 << 20;
const LARGE_OBJECT_TIME: Duration = Duration::from_secs(3600);
/// Bytes per second below which a transfer has stalled.
const MIN_SPEED: u32 = 100;
const ANSWER: ObjectKind = ObjectKind::new("answer of the store", SMALL_BYTES);

pub(super) struct Curl {
    pub(super) url: String,
    /// Region of S3, or `None` for a web server.
    pub(super) region: Option<String>,
    pub(super) ca: Option<String>,
    pub(super) login: Option<Login>,
    pub(super) scratch: PathBuf,
    pub(super) timeout: Duration,
}

impl Store for Curl {
    fn download(&self, name: &str, kind: ObjectKind, target: &mut dyn Write) -> Result<(), StoreError> {
        self.send("read", name, self.configure("GET", name, b"")?, kind, target)
    }

    fn put(&self, name: &str, content: &[u8]) -> Result<(), StoreError> {
        let mut config = self.configure("PUT", name, content)?;
        let upload = self
            .write_scratch_file(content)
            .map_err(|error| self.scratch_error(&error))?;
        config.set("upload-file", upload.0.as_os_str().as_encoded_bytes());
        config.set("header", "Expect:");
        self.send("write", name, config, ANSWER, &mut io::sink())
    }
}

impl Curl {
    fn configure(&self, method: &str, name: &str, body: &[u8]) -> Result<CurlConfig, StoreError> {
        let url = format!("{}/{name}", self.url);
        let url = Url::parse_http(&url).ok_or_else(|| StoreError::Other("invalid URL of the store".into()))?;
        let mut config = CurlConfig::default();
        // The answer of a cache would not show that the store is reachable.
        config.set("header", "Cache-Control: no-cache");
        match (&self.login, &self.region) {
            (Some(login), Some(region)) => {
                for header in signed_headers(method, url, body, login, region, crate::pull::now()) {
                    config.set("header", header);
                }
            }
            (Some(Login { user, password }), None) => config.set("user", format!("{user}:{password}")),
            (None, _) => {}
        }
        if loopback_host(&self.url).is_some() {
            config.set("noproxy", "*");
        }
        if let Some(pem) = self.ca.as_deref().map(str::as_bytes) {
            // The file stays, so that an idle tick writes nothing.
            let path = self.scratch.join(format!("ca-{:.16}.pem", Digest::of(pem)));
            if !fs::read(&path).is_ok_and(|stored| stored == pem) {
                let written = self.write_scratch_file(pem).and_then(|file| fs::rename(&file.0, &path));
                written.map_err(|error| self.scratch_error(&error))?;
            }
            config.set("cacert", path.as_os_str().as_encoded_bytes());
        }
        Ok(config)
    }

    fn send(
        &self,
        action: &str,
        name: &str,
        mut config: CurlConfig,
        kind: ObjectKind,
        target: &mut dyn Write,
    ) -> Result<(), StoreError> {
        let stall = self.timeout.clamp(Duration::from_secs(1), LARGE_OBJECT_TIME);
        let total = if kind.max_bytes <= SMALL_BYTES {
            2 * stall
        } else {
            LARGE_OBJECT_TIME
        };
        config.set("connect-timeout", stall.as_secs().to_string());
        config.set("speed-time", stall.as_secs().to_string());
        config.set("speed-limit", MIN_SPEED.to_string());
        config.set("max-time", total.as_secs().to_string());
        config.set("write-out", "%{http_code}");

        let describe = |reason: &dyn Display| visible(&format!("cannot {action} {name} in the store: {reason}"));
        let mut page = Vec::new();
        let read = |mut body: PipeReader| {
            body.by_ref().take(ERROR_PAGE_BYTES).read_to_end(&mut page)?;
            copy_limited(page.as_slice().chain(body), kind, target)
        };
        let ended = stream_curl(&format!("{}/{name}", self.url), &config, total + stall, read);
        let (output, copied) = ended.map_err(|error| match error {
            SystemError::TimedOut { .. } => StoreError::Unavailable(describe(&"timed out")),
            error => StoreError::Other(describe(&error)),
        })?;
        let status = String::from_utf8_lossy(&output.stdout).parse().unwrap_or(0);
        if status >= 300 {
            return Err(status_error(action, name, status, &page));
        }
        copied.map_err(|error| StoreError::Other(describe(&error)))??;
        if output.ended == Ended::Exit(0) && status >= 200 {
            return Ok(());
        }
        let stderr = String::from_utf8_lossy(&output.stderr);
        let reason = stderr.lines().next().unwrap_or("no HTTP response");
        Err(StoreError::Unavailable(describe(&reason)))
    }

    /// Writes a new file, and removes those that killed ticks have left.
    fn write_scratch_file(&self, content: &[u8]) -> io::Result<ScratchFile> {
        for entry in fs::read_dir(&self.scratch)?.flatten() {
            let age = || entry.metadata().ok()?.modified().ok()?.elapsed().ok();
            if is_temporary(&entry.file_name().to_string_lossy()) && age() > Some(LARGE_OBJECT_TIME) {
                fs::remove_file(entry.path()).ok();
            }
        }
        let file = ScratchFile(self.scratch.join(temporary_name()?));
        fs::write(&file.0, content).map(|()| file)
    }

    fn scratch_error(&self, error: &io::Error) -> StoreError {
        StoreError::Other(format!("cannot write to {}: {error}", self.scratch.display()))
    }
}

struct ScratchFile(PathBuf);

impl Drop for ScratchFile {
    fn drop(&mut self) {
        fs::remove_file(&self.0).ok();
    }
}
