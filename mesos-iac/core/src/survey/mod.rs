//! Finds what people have added to or changed on a host, and no resource covers. `docs/reference/unmanaged.md` has the rules.
//!
//! A survey only reads. Unlike a resource, it needs times and whole trees, so it uses the disk directly.

mod accounts;
mod contents;
mod coverage;
mod database;
mod debconf;
mod disk;
mod dpkg;
mod files;
mod fresh;
pub(crate) mod item;
mod jobs;
pub(crate) mod known;
pub(crate) mod named_paths;
pub(crate) mod names;
mod packages;
mod rpm;
pub(crate) mod secrets;
mod settings;
mod surveyor;
mod timeline;

pub(crate) use fresh::{FRESH_ARGUMENT, describe_fresh_host};

use crate::model::Catalog;
use disk::{Disk, Progress};
use item::{Survey, SurveyRequest};
use std::sync::Arc;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::{Duration, Instant};

/// Default time limit of a survey.
pub(crate) const LIMIT_SECONDS: u64 = 300;

/// Time after which an access counts as hanging.
const ACCESS_TIME_LIMIT: Duration = Duration::from_secs(15);

/// Surveys this machine. If an access hangs, abandons its thread, and starts again without that path.
///
/// # Errors
/// The packages cannot be read, or the survey hangs until its time is up.
pub(crate) fn survey(catalog: &Catalog, request: SurveyRequest) -> Result<Survey, String> {
    let deadline = Instant::now() + Duration::from_secs(request.limit_seconds.min(86_400));
    let (inputs, mut hanging) = (Arc::new((catalog.clone(), request)), Vec::<String>::new());
    loop {
        let (progress, (sender, receiver)) = (Progress::new(), channel());
        let (mut disk, inputs) = (Disk::new(progress.clone(), deadline), Arc::clone(&inputs));
        disk.foreign
            .extend(hanging.iter().map(|path| (path.clone(), "timed out".to_owned())));
        let thread = std::thread::Builder::new().stack_size(16 << 20);
        let work = move || sender.send(surveyor::run(&disk, &inputs.0, &inputs.1)).ok();
        thread
            .spawn(work)
            .map_err(|error| format!("cannot start the survey: {error}"))?;
        let path = loop {
            match receiver.recv_timeout(Duration::from_secs(1)) {
                Ok(result) => {
                    let mut survey = result?;
                    survey
                        .gaps
                        .extend(hanging.iter().map(|path| format!("{path} timed out")));
                    return Ok(survey);
                }
                Err(RecvTimeoutError::Disconnected) => return Err("the survey has crashed".to_owned()),
                Err(RecvTimeoutError::Timeout) => {}
            }
            // A program has its own time limit, and no path.
            let (path, since) = progress.latest();
            if !path.is_empty() && since.elapsed() > ACCESS_TIME_LIMIT {
                break path;
            }
        };
        if Instant::now() > deadline + ACCESS_TIME_LIMIT || hanging.contains(&path) {
            return Err(format!("cannot read {path}: timed out"));
        }
        hanging.push(path);
    }
}
