//! Transfer of files that are too large for a catalog. The agent requests these files during a run.
//!
//! The agent requests a file by sending a blob with the file's digest. The controller replies with blobs whose first
//! byte is a tag: one `FILE_PART_TAG` blob for each part of the file, then one `FILE_END_TAG` blob. If the transfer
//! failed, an error message follows `FILE_END_TAG`.

use super::frame::{Frame, encode};
use super::serve::{AnswerWriter, RESPONSE_TIMEOUT};
use crate::model::{Sha256Digest, Uploads};
use std::io::{self, Write};
use std::sync::mpsc::Receiver;
use std::sync::{Mutex, PoisonError};

pub(crate) const FILE_PART_TAG: u8 = b'P';
pub(crate) const FILE_END_TAG: u8 = b'E';

/// An implementation of `Uploads` that requests each file from the connected controller.
pub(super) struct ControllerFiles {
    pub(super) answers: AnswerWriter,
    pub(super) blobs: Mutex<Receiver<Vec<u8>>>,
}

impl std::fmt::Debug for ControllerFiles {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("ControllerFiles")
    }
}

impl Uploads for ControllerFiles {
    fn copy(&self, sha256: &Sha256Digest, target: &mut dyn Write) -> io::Result<()> {
        let blobs = self.blobs.lock().unwrap_or_else(PoisonError::into_inner);
        self.answers
            .write(&encode(&Frame::Blob(sha256.to_string().into_bytes())).map_err(io::Error::other)?);
        self.answers.flush();
        let mut written = Ok(());
        loop {
            let blob = blobs
                .recv_timeout(RESPONSE_TIMEOUT)
                .map_err(|_| io::Error::other("disconnected"))?;
            match blob.split_first() {
                // After a write error, keep receiving the remaining parts and discard them. Otherwise, they would fill
                // the queue and block all later messages from the controller.
                Some((&FILE_PART_TAG, part)) => written = written.and_then(|()| target.write_all(part)),
                Some((&FILE_END_TAG, [])) => return written,
                Some((&FILE_END_TAG, message)) => return Err(io::Error::other(String::from_utf8_lossy(message))),
                _ => return Err(io::Error::other("invalid message")),
            }
        }
    }
}
