use super::curl::{build_curl_command, curl_failure_reason};
use super::download::{DownloadBuilder, check_file, download_hooks, download_methods, validate_download_url};
use crate::kinds::prelude::*;
use std::time::Duration;

/// Maximum size of the response headers, including those of redirects.
const MAX_HEADER_BYTES: usize = 64 * 1024;

/// A downloaded file without a digest; see [`DownloadBuilder::without_digest`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.unverified-download", key = path)]
pub struct UnverifiedDownload {
    path: AbsPath,
    url: String,
    follows_server: bool,
    attributes: PathAttributes,
}

/// Builder for an [`UnverifiedDownload`].
#[derive(Debug, Clone)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
pub struct UnverifiedDownloadBuilder {
    download: DownloadBuilder,
    follows_server: bool,
}

#[reference]
impl UnverifiedDownloadBuilder {
    pub(super) const fn new(download: DownloadBuilder) -> Self {
        Self {
            download,
            follows_server: false,
        }
    }

    /// Downloads the file again whenever its modification time differs from the server's `Last-Modified` header. Every
    /// plan and every run then sends a request to the server.
    pub const fn update_when_modified(mut self) -> Self {
        self.follows_server = true;
        self
    }

    /// Sets the file's mode; see [`DownloadBuilder::mode`].
    pub fn mode<M: TryInto<Mode, Error: Into<Error>>>(mut self, mode: M) -> Self {
        self.download = self.download.mode(mode);
        self
    }

    /// Sets the file's owner; see [`DownloadBuilder::owner`].
    pub fn owner<D>(mut self, user: impl Text<D>) -> Self {
        let user = user.as_text();
        self.download = self.download.owner(user);
        self
    }

    /// Sets the file's group; see [`DownloadBuilder::group`].
    pub fn group<D>(mut self, group: impl Text<D>) -> Self {
        let group = group.as_text();
        self.download = self.download.group(group);
        self
    }
}

impl Declare for UnverifiedDownloadBuilder {
    type Out = UnverifiedDownload;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        self.download.resource_id(UnverifiedDownload::KIND)
    }

    fn build(self, _: &HostView<'_>) -> Result<UnverifiedDownload> {
        match self.download.into_validated_parts()? {
            (path, Some(url), None, attributes) => Ok(UnverifiedDownload {
                path,
                url,
                follows_server: self.follows_server,
                attributes,
            }),
            (path, None, ..) => Err(Error::message(format!(
                "incomplete download {path}: `.url(…)` is required"
            ))),
            (path, ..) => Err(Error::message(format!(
                "invalid download {path}: `.without_digest()` contradicts `.sha256(…)`"
            ))),
        }
    }
}

impl UnverifiedDownload {
    /// Asks the server for the file's modification time.
    fn fetch_remote_modification_time(&self, system: &dyn ReadSystem) -> Result<String> {
        // Only the headers are needed, but servers reject a `HEAD` request for a signed URL. Send a `GET` request for a
        // single byte instead.
        let options = "--fail --location --range 0-0 --dump-header - --output /dev/null";
        let options: Vec<&str> = options.split(' ').collect();
        let (invocation, data) = build_curl_command(&self.url, &options, Duration::from_secs(600), system)?;
        let output = system.capture_with(&invocation, &data, MAX_HEADER_BYTES)?;
        let error = |problem: &str| Error::message(format!("cannot check {} for changes: {problem}", self.url));
        if output.ended != Ended::Exit(0) {
            return Err(error(&curl_failure_reason(&output, system)));
        }
        last_modified(&String::from_utf8_lossy(&output.stdout))
            .ok_or_else(|| error("the server sends no valid `Last-Modified` header; remove `.update_when_modified()`"))
    }

    fn local_modification_time(&self, system: &dyn ReadSystem) -> Result<String> {
        let date = invoke(["date", "-u", "-r", self.path.as_str(), "+%d %b %Y %H:%M:%S GMT"])?;
        let output = system.capture(&date, MAX_HEADER_BYTES)?;
        if output.ended != Ended::Exit(0) {
            let (path, reason) = (&self.path, curl_failure_reason(&output, system));
            return Err(Error::message(format!("cannot read the time of {path}: {reason}")));
        }
        Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
    }
}

/// Returns the value of the `Last-Modified` header, without the weekday. If `headers` includes redirects, only the
/// final response is used.
fn last_modified(headers: &str) -> Option<String> {
    let lines = headers.lines().rev().take_while(|line| !line.starts_with("HTTP/"));
    let mut fields = lines.filter_map(|line| line.split_once(':'));
    let (_, value) = fields.find(|(name, _)| name.eq_ignore_ascii_case("last-modified"))?;
    match value.split_whitespace().collect::<Vec<_>>().as_slice() {
        [_, day, month, year, time, "GMT"] => Some(format!("{day:0>2} {month} {year} {time} GMT")),
        _ => None,
    }
}

impl Revert for UnverifiedDownload {
    fn release_paths(&self, system: &dyn ReadSystem, diff: &Diff) -> Result<Vec<AbsPath>> {
        // The record returns too, or the next run would take the old file for that of the new URL.
        Ok(match is_outdated(diff) {
            true => vec![system.resolve(&self.path)?, record_path(self)?],
            false => Vec::new(),
        })
    }
}

fn is_outdated(diff: &Diff) -> bool {
    diff.has("source") || diff.has("modified")
}

impl Converge for UnverifiedDownload {
    merge_method!({
        path: equal, url: equal, follows_server: equal, attributes: attributes,
    });

    download_methods!();

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        check_file(&self.path, &self.attributes, system, |exists| {
            let mut diff = Diff::new();
            if !exists {
                diff.push("source", Shown::Absent, self.url.as_str());
            } else if has_record(self, &self.url, system)? == Some(false) {
                diff.push("source", "another URL", self.url.as_str());
            } else if self.follows_server {
                let remote = self.fetch_remote_modification_time(system)?;
                diff.compare("modified", Some(self.local_modification_time(system)?), Some(remote));
            }
            Ok(diff)
        })
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        if is_outdated(diff) {
            system.fetch_unverified(&self.path, &self.url, &self.attributes)?;
            return write_record(self, &self.url, system);
        }
        Ok(system.set_attributes(&system.resolve(&self.path)?, &self.attributes)?)
    }

    fn makes(&self, diff: &Diff) -> Option<&AbsPath> {
        diff.has("source").then_some(&self.path)
    }
}

download_hooks!(UnverifiedDownload);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn last_modified_comes_from_the_final_response() {
        let redirect = "HTTP/1.1 302 Found\r\nLast-Modified: Mon, 01 Jan 2001 00:00:00 GMT\r\n\r\n";
        let time = |header: &str| last_modified(&format!("{redirect}HTTP/2 206\r\n{header}\r\n\r\n"));
        assert_eq!(
            time("last-modified: Sun, 6 Nov 1994 08:49:37 GMT").unwrap(),
            "06 Nov 1994 08:49:37 GMT"
        );
        assert_eq!(time("etag: 1"), None);
        assert_eq!(time("Last-Modified: yesterday"), None);
    }
}
