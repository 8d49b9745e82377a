//! Reads the control file of a Debian package: see deb(5).

use super::directory::{Metadata, PackageError, read_at};
use crate::collect::CollectTree as _;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read as _};

type Result<T> = std::result::Result<T, PackageError>;

/// Maximum size of a decompressed `control.tar`, enough for the digests of a million files.
const MAX_CONTROL_BYTES: u64 = 256 << 20;

/// Single-value control fields that affect how apt treats a package.
const PROPERTY_FIELDS: [&str; 7] = [
    "Essential",
    "Installed-Size",
    "Multi-Arch",
    "Priority",
    "Protected",
    "Section",
    "Source",
];
const RELATION_FIELDS: [&str; 9] = [
    "Breaks",
    "Conflicts",
    "Depends",
    "Enhances",
    "Pre-Depends",
    "Provides",
    "Recommends",
    "Replaces",
    "Suggests",
];

pub(super) fn read_metadata(file: &File, size: u64) -> Result<Metadata> {
    let archive = read_control_archive(file, size)?;
    let control = find_control_file(&archive).ok_or(PackageError::Missing("control file"))?;
    let mut fields = parse_fields(&String::from_utf8_lossy(control));
    let mut take = |field: &str| {
        fields
            .remove(&field.to_ascii_lowercase())
            .filter(|value| !value.is_empty())
    };
    let split = |list: String| {
        list.split(',')
            .map(str::trim)
            .filter(|item| !item.is_empty())
            .map(str::to_owned)
            .collect()
    };
    Ok(Metadata {
        name: take("Package")
            .ok_or(PackageError::Missing("name"))?
            .to_ascii_lowercase(),
        // Strip the epoch `0:`, because dpkg omits it when it reports the version of an installed package.
        version: take("Version")
            .ok_or(PackageError::Missing("version"))?
            .trim_start_matches("0:")
            .to_owned(),
        architecture: take("Architecture").ok_or(PackageError::Missing("architecture"))?,
        properties: PROPERTY_FIELDS
            .into_iter()
            .filter_map(|field| Some((field.to_owned(), take(field)?)))
            .collect_tree(),
        relations: RELATION_FIELDS
            .into_iter()
            .filter_map(|field| Some((field.to_owned(), split(take(field)?))))
            .collect_tree(),
    })
}

/// Extracts and decompresses `control.tar` from a deb file. Also checks that the file's `data.tar` is not truncated.
fn read_control_archive(file: &File, size: u64) -> Result<Vec<u8>> {
    const HEADER_BYTES: u64 = 60;
    if read_at(file, 0, 8)? != b"!<arch>\n" {
        return Err(PackageError::OtherType);
    }
    let (mut position, mut control) = (8, None);
    loop {
        let header = read_at(file, position, HEADER_BYTES)?;
        let name = header_field(&header[..16]).trim_end_matches('/');
        let length: u64 = header_field(&header[48..58])
            .parse()
            .map_err(|_| PackageError::OtherType)?;
        position += HEADER_BYTES;
        if position + length > size {
            return Err(PackageError::Truncated {
                size,
                expected: position + length,
            });
        }
        if let Some(suffix) = name.strip_prefix("control.tar") {
            let compressed = read_at(file, position, length)?;
            control = Some(decompress(suffix, &compressed, MAX_CONTROL_BYTES).map_err(PackageError::Control)?);
        } else if name.starts_with("data.tar") {
            return control.ok_or(PackageError::Missing("control file"));
        }
        position += length.next_multiple_of(2);
    }
}

fn decompress(suffix: &str, mut bytes: &[u8], limit: u64) -> io::Result<Vec<u8>> {
    let mut plain = Vec::new();
    match suffix {
        "" => plain.extend(bytes),
        // With overflow checks, `lzma_rs` panics if the footer gives the largest size for the index.
        ".xz" if matches!(bytes, [.., 0xff, 0xff, 0xff, 0xff, _, _, _, _]) => {
            return Err(io::Error::other("invalid xz footer"));
        }
        ".xz" => lzma_rs::xz_decompress(&mut bytes, &mut plain).map_err(io::Error::other)?,
        ".gz" => {
            flate2::read::GzDecoder::new(bytes)
                .take(limit + 1)
                .read_to_end(&mut plain)?;
        }
        ".zst" => {
            ruzstd::decoding::StreamingDecoder::new(bytes)
                .map_err(io::Error::other)?
                .take(limit + 1)
                .read_to_end(&mut plain)?;
        }
        _ => return Err(io::Error::other(format!("unknown compression {suffix:?}"))),
    }

    if plain.len() as u64 > limit {
        return Err(io::Error::other(format!("too large: expected at most {limit} bytes")));
    }
    Ok(plain)
}

/// Finds the file `control` in a tar archive.
fn find_control_file(mut archive: &[u8]) -> Option<&[u8]> {
    const BLOCK_BYTES: usize = 512;
    loop {
        let (header, rest) = archive.split_at_checked(BLOCK_BYTES)?;
        let length = usize::from_str_radix(header_field(&header[124..136]), 8).ok()?;
        if header_field(&header[..100]).trim_start_matches("./") == "control" {
            return rest.get(..length);
        }
        archive = rest.get(length.checked_next_multiple_of(BLOCK_BYTES)?..)?;
    }
}

/// Returns a field of an archive header without its padding.
fn header_field(bytes: &[u8]) -> &str {
    std::str::from_utf8(bytes).unwrap_or_default().trim_matches([' ', '\0'])
}

/// Returns the fields of a control file. Converts the names to lower case, and joins the lines of each value.
fn parse_fields(control: &str) -> BTreeMap<String, String> {
    let unfolded = control.replace("\n ", " ").replace("\n\t", " ");
    let fields = unfolded.lines().filter_map(|line| line.split_once(':'));
    fields
        .map(|(name, value)| {
            (
                name.trim().to_ascii_lowercase(),
                value.split_whitespace().collect::<Vec<_>>().join(" "),
            )
        })
        .collect_tree()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::damaged_input::check_bytes;
    use std::io::Write as _;

    fn read(package: &[u8]) -> Result<Metadata> {
        let mut file = tempfile::tempfile().unwrap();
        file.write_all(package).unwrap();
        read_metadata(&file, package.len() as u64)
    }

    fn pack_tar(control: &[u8]) -> Vec<u8> {
        let header = |name: &str, length: usize| format!("{name:\0<124}{length:\0<388o}").into_bytes();
        [header("./", 0), header("./control", control.len()), control.to_vec()].concat()
    }

    fn pack_deb(suffix: &str, control: &[u8]) -> Vec<u8> {
        let mut package = b"!<arch>\n".to_vec();
        for (name, content) in [("control.tar", control), ("data.tar", &[])] {
            writeln!(package, "{:48}{:<10}`", name.to_owned() + suffix, content.len()).unwrap();
            package.extend(content);
            package.resize(package.len().next_multiple_of(2), b'\n');
        }
        package
    }

    fn compress(plain: &[u8]) -> [(&'static str, Vec<u8>); 4] {
        let (mut gzip, mut xz) = (Vec::new(), Vec::new());
        flate2::read::GzEncoder::new(plain, flate2::Compression::fast())
            .read_to_end(&mut gzip)
            .unwrap();
        lzma_rs::xz_compress(&mut io::Cursor::new(plain), &mut xz).unwrap();
        let zstd = ruzstd::encoding::compress_to_vec(plain, ruzstd::encoding::CompressionLevel::Fastest);

        [("", plain.to_vec()), (".gz", gzip), (".zst", zstd), (".xz", xz)]
    }

    #[test]
    fn damaged_package_causes_no_panic() {
        let control = "Package: shop\nVersion: 0:1.0\nArchitecture: all\nDepends: a (>= 1),\n b\nSection: größe\n";
        let archive = pack_tar(control.as_bytes());
        let packages = compress(&archive).map(|(suffix, bytes)| pack_deb(suffix, &bytes));

        check_bytes(&packages, read);
        check_bytes(&[control], |control| read(&pack_deb("", &pack_tar(control))));
    }

    #[test]
    fn oversized_control_archive_is_rejected() {
        for (suffix, bytes) in compress(&[0; 1000]) {
            assert_eq!(decompress(suffix, &bytes, 1000).unwrap().len(), 1000);
            assert!(decompress(suffix, &bytes, 999).is_err(), "{suffix}");
        }
    }

    #[test]
    fn largest_index_size_of_xz_is_rejected() {
        let [.., (suffix, mut bytes)] = compress(b"control");
        bytes.last_chunk_mut::<8>().unwrap()[..4].fill(0xff);
        assert!(decompress(suffix, &bytes, 1000).is_err());
    }
}
