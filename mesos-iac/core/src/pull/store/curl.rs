//! A host's requests to a web server or to S3. All options exist in `curl` 7.29.

use super::answers::status_error;
use super::signature::{checksum, signed_headers};
use super::{
    Credentials, ERROR_PAGE_BYTES, Login, Store, StoreError, clock, copy_limited, is_temporary, temporary_name,
};
use crate::model::{CurlConfig, Ended, SystemError, loopback_host};
use crate::pull::format::{Digest, ObjectKind};
use crate::system::local::{stream_curl, unattended::run_program};
use crate::words::{url::Url, visible};
use std::fmt::Display;
use std::fs;
use std::io::{self, PipeReader, Read as _, Write};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::PathBuf;
use std::time::Duration;

const SMALL_BYTES: usize = 1 << 20;
const LARGE_OBJECT_TIME: Duration = Duration::from_secs(3600);
/// Bytes per second below which a transfer has stalled.
const MIN_SPEED: u32 = 100;
const LOGIN_TIME: Duration = Duration::from_secs(30);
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
        self.with_login(name, |login| {
            self.send("read", name, self.configure("GET", name, b"", login)?, kind, target)
        })
    }

    fn put(&self, name: &str, content: &[u8]) -> Result<(), StoreError> {
        let scratch_error = |error| self.scratch_error(&error);
        let upload = self.write_scratch_file(content).map_err(scratch_error)?;
        self.with_login(name, |login| {
            let mut config = self.configure("PUT", name, content, login)?;
            config.set("upload-file", upload.0.as_os_str().as_encoded_bytes());
            config.set("header", "Expect:");
            if self.region.is_some() {
                config.set(
                    "header",
                    format!("Content-MD5: {}", checksum(content).map_err(scratch_error)?),
                );
            }
            self.send("write", name, config, ANSWER, &mut io::sink())
        })
    }
}

/// Returns the login that a command prints, and its output.
pub(crate) fn run_login_command(command: &str) -> Result<(Credentials, Vec<u8>), StoreError> {
    let failed = |reason: &str| {
        format!(
            "cannot get the login of the store from `{}`: {reason}",
            visible(command)
        )
    };
    // The output of a failed command may contain a part of the login.
    let output = run_program(&["/bin/sh", "-c", command], b"", LOGIN_TIME)
        .map_err(|_| StoreError::Unavailable(failed("it has failed or timed out")))?;
    let login = Credentials::parse(&String::from_utf8_lossy(&output))
        .ok_or_else(|| StoreError::Other(failed(&format!("expected {}", Credentials::EXPECTED))))?;
    Ok((login, output))
}

impl Curl {
    /// Sends a request. Repeats it with the time of the store, or with a new login from the command.
    fn with_login(
        &self,
        name: &str,
        mut request: impl FnMut(Option<&Credentials>) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let mut send = |login: Option<Credentials>| match request(login.as_ref()) {
            Err(StoreError::WrongClock(_)) => request(login.as_ref()),
            result => result,
        };
        let Some(command) = self.login.as_ref().and_then(Login::command) else {
            return send(self.login.clone().map(Credentials::from));
        };
        // Only the store decides when a login has ended, because the clock of the host may be wrong.
        let path = self
            .scratch
            .join(format!("login-{:.16}", Digest::of(command.as_bytes())));
        if let Some(known) = fs::read_to_string(&path).ok().as_deref().and_then(Credentials::parse) {
            match send(Some(known)) {
                Err(StoreError::Expired(_)) => {}
                // S3 denies the request for the next key list as long as there is none.
                Err(StoreError::Denied(_)) if !name.starts_with("keys/") => {}
                result => return result,
            }
        }
        let (login, output) = run_login_command(command)?;
        // Without the file, the next request runs the command again.
        self.write_scratch_file(&output)
            .and_then(|file| fs::rename(&file.0, &path))
            .ok();
        send(Some(login))
    }

    fn configure(
        &self,
        method: &str,
        name: &str,
        body: &[u8],
        login: Option<&Credentials>,
    ) -> Result<CurlConfig, StoreError> {
        let url = format!("{}/{name}", self.url);
        let url = Url::parse_http(&url).ok_or_else(|| StoreError::Other("invalid URL of the store".into()))?;
        let mut config = CurlConfig::default();
        // The answer of a cache would not show that the store is reachable.
        config.set("header", "Cache-Control: no-cache");
        match (login, &self.region) {
            (Some(login), Some(region)) => {
                for header in signed_headers(method, url, body, login, region, clock::now()) {
                    config.set("header", header);
                }
            }
            (Some(Credentials { login, .. }), None) => config.set("user", format!("{}:{}", login.user, login.password)),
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
        config.set("dump-header", "-");
        config.set("write-out", " %{http_code}");

        let describe = |reason: &dyn Display| visible(&format!("cannot {action} {name} in the store: {reason}"));
        let mut page = Vec::new();
        let read = |mut body: PipeReader| {
            body.by_ref().take(ERROR_PAGE_BYTES).read_to_end(&mut page)?;
            // A short answer may be an error page, after which the request is repeated with the same target.
            match page.len() as u64 {
                ERROR_PAGE_BYTES => copy_limited(page.as_slice().chain(body), kind, target).map(Some),
                _ => Ok(None),
            }
        };
        let ended = stream_curl(&format!("{}/{name}", self.url), &config, total + stall, read);
        let (output, copied) = ended.map_err(|error| match error {
            SystemError::TimedOut { .. } => StoreError::Unavailable(describe(&"timed out")),
            error => StoreError::Other(describe(&error)),
        })?;
        let headers = String::from_utf8_lossy(&output.stdout);
        let status = headers
            .rsplit(' ')
            .next()
            .and_then(|code| code.parse().ok())
            .unwrap_or(0);
        // The headers of a proxy come first.
        let header = |wanted: &str| {
            let mut fields = headers.lines().filter_map(|line| line.split_once(':'));
            fields
                .rfind(|(name, _)| name.eq_ignore_ascii_case(wanted))
                .map(|(_, value)| value.trim())
        };
        // The answer for a large object may have begun long ago.
        if let Some(time) = header("date")
            .and_then(clock::parse_date)
            .filter(|_| (page.len() as u64) < ERROR_PAGE_BYTES || kind.max_bytes <= SMALL_BYTES)
        {
            clock::note(time);
        }
        if status >= 300 {
            return Err(status_error(
                action,
                name,
                status,
                &page,
                header("x-amz-bucket-region").unwrap_or_default(),
            ));
        }
        let copied = copied
            .transpose()
            .unwrap_or_else(|| copy_limited(page.as_slice(), kind, target));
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
        let mut opened = fs::File::options()
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(&file.0)?;
        opened.write_all(content).map(|()| file)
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
