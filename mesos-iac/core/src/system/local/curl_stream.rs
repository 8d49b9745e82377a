//! Runs `curl`, and reads the response while it arrives. Before release 8.4, `curl` cannot limit its size.

use super::convert::command;
use super::process::Call;
use super::proxies::read_proxy_variables;
use super::root::Root;
use crate::model::{CurlConfig, Output, SystemError, curl_words};
use std::io::PipeReader;
use std::os::fd::{AsFd as _, AsRawFd as _};
use std::time::Duration;

/// Requests `url` with the options in `config`, which other users cannot see. The transfer ends when `read` returns.
pub(crate) fn stream_curl<T>(
    url: &str,
    config: &CurlConfig,
    time_out: Duration,
    read: impl FnOnce(PipeReader) -> T,
) -> Result<(Output, T), SystemError> {
    let failed = |error: std::io::Error| SystemError::Other(format!("cannot start curl: {error}"));
    let (reader, writer) = std::io::pipe().map_err(failed)?;
    let pipe = format!("/proc/self/fd/{}", writer.as_raw_fd());
    let curl = command(curl_words(url, &["--disable", "--config", "-", "--output", &pipe]))?;
    let proxies = read_proxy_variables(&Root::host()?)?;
    // The closure owns `writer`, so the reader sees the end of the pipe when `curl` has ended.
    let run = move || {
        let mut call = Call::new(&curl, time_out);
        call.environment
            .extend(proxies.iter().map(|(name, value)| (name.as_str(), value.as_str())));
        call.input = Some(config.as_bytes());
        call.inherited = Some(writer.as_fd());
        call.run()
    };
    std::thread::scope(|scope| {
        let running = std::thread::Builder::new().spawn_scoped(scope, run).map_err(failed)?;
        let value = read(reader);
        let output = running
            .join()
            .unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
        Ok((output, value))
    })
}
