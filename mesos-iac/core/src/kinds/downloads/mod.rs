//! Files from other machines: downloads, archives and Git checkouts.

mod archive;
mod archive_files;
pub(super) mod curl;
mod download;
mod git_checkout;
mod git_files;
mod packed_archive;
mod unverified_download;

pub use archive::{Archive, ArchiveBuilder, archive};
pub use archive_files::{ArchiveFiles, ArchiveFilesBuilder, archive_files};
pub use download::{Download, DownloadBuilder, download};
pub use git_checkout::{GitCheckout, GitCheckoutBuilder, git_checkout};
pub use packed_archive::{PackedArchive, PackedArchiveBuilder, packed_archive};
pub use unverified_download::{UnverifiedDownload, UnverifiedDownloadBuilder};
