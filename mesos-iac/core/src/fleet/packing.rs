//! Compresses agents for their upload.

use crate::model::Arch;
use flate2::Compression;
use flate2::write::GzEncoder;
use std::io::{self, Write as _};
use std::process::{Command, Stdio};

/// Size of the largest executable for xz, which needs about a second for each megabyte.
const MAX_XZ_INPUT: usize = 24 << 20;

/// The compression of an upload.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Packing {
    /// Compression with gzip, which every host has.
    Gzip,
    /// Compression with xz, which saves another third. Both the controller and the host need that program.
    Xz,
}

impl Packing {
    /// Returns the name of the program that unpacks this form.
    pub(super) const fn program(self) -> &'static str {
        match self {
            Self::Gzip => "gzip",
            Self::Xz => "xz",
        }
    }

    /// Returns the extension of this form in the cache. Earlier releases read the files without one as gzip.
    pub(super) const fn extension(self) -> &'static str {
        match self {
            Self::Gzip => "",
            Self::Xz => ".xz",
        }
    }

    /// Compresses an executable. Calls `on_slow_start` if that will take seconds.
    pub(super) fn compress(self, executable: &[u8], arch: &Arch, on_slow_start: Option<fn()>) -> io::Result<Vec<u8>> {
        match self {
            Self::Gzip => {
                let mut encoder = GzEncoder::new(Vec::with_capacity(executable.len() / 2), Compression::new(6));
                encoder.write_all(executable)?;
                encoder.finish()
            }
            Self::Xz if executable.len() > MAX_XZ_INPUT => Err(io::ErrorKind::FileTooLarge.into()),
            Self::Xz => run_xz(executable, arch, on_slow_start),
        }
    }
}

fn run_xz(executable: &[u8], arch: &Arch, on_start: Option<fn()>) -> io::Result<Vec<u8>> {
    let mut xz = Command::new("xz")
        .args(["--compress", "--check=crc32", "--threads=0", "--block-size=8MiB"])
        // The filters for the other architectures are newer than the xz of many hosts.
        .args((*arch == Arch::x86_64()).then_some("--x86"))
        .arg("--lzma2=preset=6")
        .env_remove("XZ_OPT")
        .env_remove("XZ_DEFAULTS")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()?;
    if let Some(announce) = on_start {
        announce();
    }
    let mut input = xz.stdin.take().ok_or(io::ErrorKind::BrokenPipe)?;
    std::thread::scope(|scope| {
        let writer = scope.spawn(move || input.write_all(executable));
        let output = xz.wait_with_output()?;
        match output.status.success() && matches!(writer.join(), Ok(Ok(()))) {
            true => Ok(output.stdout),
            false => Err(io::Error::other(format!("xz ended with {}", output.status))),
        }
    })
}
