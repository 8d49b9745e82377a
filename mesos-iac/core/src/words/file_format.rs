//! Recognizes the format of a file by its first bytes, for the error about a file of the wrong sort.

use std::fmt;

/// Number of bytes that [`FileFormat::of`] reads.
pub(crate) const HEADER_BYTES: u16 = 512;

/// A format that users mistake for another.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FileFormat {
    /// The output of this compression program.
    Compressed(&'static str),
    Markup,
    PostgresDump,
    Sqlite,
    Tar,
    Utf16,
    Zip,
}

impl FileFormat {
    pub(crate) fn of(content: &[u8]) -> Option<Self> {
        let start = &content[..content.len().min(HEADER_BYTES.into())];
        Some(match start {
            _ if start.starts_with(b"PGDMP") || start.starts_with(b"toc.dat\0") => Self::PostgresDump,
            _ if start.get(257..262) == Some(b"ustar") && start.contains(&0) => Self::Tar,
            [0x1f, 0x8b, ..] => Self::Compressed("gzip"),
            [b'B', b'Z', b'h', ..] => Self::Compressed("bzip2"),
            [0xfd, b'7', b'z', b'X', b'Z', ..] => Self::Compressed("xz"),
            [0x28, 0xb5, 0x2f, 0xfd, ..] => Self::Compressed("zstd"),
            [0x04, 0x22, 0x4d, 0x18, ..] => Self::Compressed("lz4"),
            [b'P', b'K', 3, 4, ..] => Self::Zip,
            [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => Self::Utf16,
            _ if start.starts_with(b"SQLite format 3\0") => Self::Sqlite,
            _ if start.trim_ascii_start().starts_with(b"<") => Self::Markup,
            _ => return None,
        })
    }
}

impl fmt::Display for FileFormat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Compressed(program) => return write!(f, "a file compressed with {program}"),
            Self::Markup => "an HTML or XML page",
            Self::PostgresDump => "a dump in a format that needs `pg_restore`",
            Self::Sqlite => "an SQLite database",
            Self::Tar => "a tar archive",
            Self::Utf16 => "UTF-16 text",
            Self::Zip => "a ZIP archive",
        })
    }
}
