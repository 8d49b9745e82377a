//! Reads the headers of an rpm package. The file consists of a lead, a signature header, the main header and the
//! payload.

use super::directory::{Metadata, PackageError, digest_from_offset, read_at};
use super::index::{FILES_KEY, PREREQUISITES_KEY};
use crate::collect::CollectTree as _;
use std::collections::BTreeMap;
use std::fs::File;

type Result<T> = std::result::Result<T, PackageError>;

/// Tags of the signature header. Either tag holds the combined size of the main header and the payload.
const SIGNED_SIZE_TAG: u64 = 1000;
const LONG_SIGNED_SIZE_TAG: u64 = 270;

/// Tags of the main header.
const NAME_TAG: u64 = 1000;
const VERSION_TAG: u64 = 1001;
const RELEASE_TAG: u64 = 1002;
const EPOCH_TAG: u64 = 1003;
const BUILD_TIME_TAG: u64 = 1006;
const SIZE_TAG: u64 = 1009;
const VENDOR_TAG: u64 = 1011;
const ARCHITECTURE_TAG: u64 = 1022;
const SOURCE_TAG: u64 = 1044;
const DIRECTORY_INDEXES_TAG: u64 = 1116;
const BASE_NAMES_TAG: u64 = 1117;
const DIRECTORIES_TAG: u64 = 1118;
const LONG_SIZE_TAG: u64 = 5009;
const PAYLOAD_SHA256_TAG: u64 = 5092;

/// Header tags for each kind of dependency, as `(kind, names tag, flags tag, versions tag)`.
const RELATION_TAGS: [(&str, u64, u64, u64); 8] = [
    ("provides", 1047, 1112, 1113),
    ("requires", 1049, 1048, 1050),
    ("conflicts", 1054, 1053, 1055),
    ("obsoletes", 1090, 1114, 1115),
    ("recommends", 5046, 5048, 5047),
    ("suggests", 5049, 5051, 5050),
    ("supplements", 5052, 5054, 5053),
    ("enhances", 5055, 5057, 5056),
];

/// Bit mask of the dependency flags that mark an install-time requirement: `PreReq`, `Requires(pre)` and
/// `Requires(post)`.
const PREREQUISITE_FLAGS: u64 = 0x40 | 0x200 | 0x400;

pub(super) fn read_metadata(file: &File, size: u64) -> Result<Metadata> {
    const LEAD_BYTES: u64 = 96;
    if read_at(file, 0, 4)? != b"\xed\xab\xee\xdb" {
        return Err(PackageError::OtherType);
    }
    let signature = Header::read(file, LEAD_BYTES)?;
    let start = signature.end.next_multiple_of(8);
    let signed = signature
        .number(LONG_SIGNED_SIZE_TAG)
        .or(signature.number(SIGNED_SIZE_TAG));
    let expected = start.saturating_add(signed.unwrap_or_default());
    if size < expected {
        return Err(PackageError::Truncated { size, expected });
    }
    let header = Header::read(file, start)?;
    if let Some(digest) = header.text(PAYLOAD_SHA256_TAG)
        && digest != digest_from_offset(file, header.end)?.to_string()
    {
        return Err(PackageError::Payload);
    }
    let required = |tag, label| header.text(tag).ok_or(PackageError::Missing(label));
    let epoch = header
        .number(EPOCH_TAG)
        .filter(|epoch| *epoch > 0)
        .map(|epoch| format!("{epoch}:"));
    let installed_size = header.number(LONG_SIZE_TAG).or(header.number(SIZE_TAG));
    let properties = [
        (
            "build-time",
            Some(header.number(BUILD_TIME_TAG).unwrap_or_default().to_string()),
        ),
        ("installed-size", Some(installed_size.unwrap_or_default().to_string())),
        ("source", header.text(SOURCE_TAG)),
        ("vendor", header.text(VENDOR_TAG)),
    ];
    Ok(Metadata {
        name: required(NAME_TAG, "name")?,
        version: format!(
            "{}{}-{}",
            epoch.unwrap_or_default(),
            required(VERSION_TAG, "version")?,
            required(RELEASE_TAG, "release")?
        ),
        architecture: required(ARCHITECTURE_TAG, "architecture")?,
        properties: properties
            .into_iter()
            .filter_map(|(key, value)| Some((key.to_owned(), value?)))
            .collect_tree(),
        relations: read_relations(&header),
    })
}

fn read_relations(header: &Header) -> BTreeMap<String, Vec<String>> {
    let mut relations = BTreeMap::from([(FILES_KEY.to_owned(), read_file_list(header))]);
    for (relation, names, flags, versions) in RELATION_TAGS {
        let entries = header
            .texts(names)
            .zip(header.numbers(flags))
            .zip(header.texts(versions));
        // Skip `rpmlib` requirements, because they are satisfied by rpm itself and never by a repository.
        for ((name, flags), version) in entries.filter(|((name, _), _)| !name.starts_with("rpmlib(")) {
            let signs = [(2, '<'), (4, '>'), (8, '=')].into_iter();
            let operator: String = signs
                .filter_map(|(flag, sign)| (flags & flag != 0).then_some(sign))
                .collect();
            let is_prerequisite = relation == "requires" && flags & PREREQUISITE_FLAGS != 0;
            let key = if is_prerequisite { PREREQUISITES_KEY } else { relation };
            relations
                .entry(key.to_owned())
                .or_default()
                .push(match operator.is_empty() || version.is_empty() {
                    true => name,
                    false => format!("{name} {operator} {version}"),
                });
        }
    }
    for list in relations.values_mut() {
        list.sort();
        list.dedup();
    }
    relations
}

fn read_file_list(header: &Header) -> Vec<String> {
    let directories: Vec<String> = header.texts(DIRECTORIES_TAG).collect();
    let entries = header.numbers(DIRECTORY_INDEXES_TAG).zip(header.texts(BASE_NAMES_TAG));
    entries
        .filter_map(|(index, name)| Some(format!("{}{name}", directories.get(usize::try_from(index).ok()?)?)))
        .collect()
}

struct Header {
    /// Index entries. Each has four 32-bit numbers: tag, type, offset and count.
    entries: Vec<u8>,
    data: Vec<u8>,
    /// File offset of the first byte after this header.
    end: u64,
}

impl Header {
    fn read(file: &File, start: u64) -> Result<Self> {
        let intro = read_at(file, start, 16)?;
        if !intro.starts_with(b"\x8e\xad\xe8\x01") {
            return Err(PackageError::Missing("header"));
        }
        let (entries, data) = (16 * parse_big_endian(&intro[8..12]), parse_big_endian(&intro[12..]));
        Ok(Self {
            entries: read_at(file, start + 16, entries)?,
            data: read_at(file, start + 16 + entries, data)?,
            end: start + 16 + entries + data,
        })
    }

    /// Looks up a tag and returns its type, its data and its number of values. The data slice runs from the tag's first
    /// value to the end of the header, so the caller must stop after the tag's last value.
    fn find(&self, tag: u64) -> Option<(u64, &[u8], usize)> {
        let entry = self
            .entries
            .chunks_exact(16)
            .find(|entry| parse_big_endian(&entry[..4]) == tag)?;
        let number = |bytes| usize::try_from(parse_big_endian(bytes)).ok();
        Some((
            parse_big_endian(&entry[4..8]),
            self.data.get(number(&entry[8..12])?..)?,
            number(&entry[12..])?,
        ))
    }

    fn texts(&self, tag: u64) -> impl Iterator<Item = String> {
        let (_, data, count) = self.find(tag).unwrap_or_default();
        data.split(|byte| *byte == 0)
            .take(count)
            .map(|text| String::from_utf8_lossy(text).into_owned())
    }

    fn numbers(&self, tag: u64) -> impl Iterator<Item = u64> {
        const INT64_TYPE: u64 = 5;
        let (value_type, data, count) = self.find(tag).unwrap_or_default();
        data.chunks_exact(if value_type == INT64_TYPE { 8 } else { 4 })
            .take(count)
            .map(parse_big_endian)
    }

    fn text(&self, tag: u64) -> Option<String> {
        self.texts(tag).next()
    }

    fn number(&self, tag: u64) -> Option<u64> {
        self.numbers(tag).next()
    }
}

fn parse_big_endian(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0, |number, byte| number << 8 | u64::from(*byte))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::damaged_input::check_bytes;
    use std::io::Write as _;

    const INT32: u64 = 4;
    const INT64: u64 = 5;
    const TEXT: u64 = 6;

    fn read(package: &[u8]) -> Result<Metadata> {
        let mut file = tempfile::tempfile().unwrap();
        file.write_all(package).unwrap();
        read_metadata(&file, package.len() as u64)
    }

    /// Returns a header from tags, each with its type and one value.
    fn pack_header(fields: &[(u64, u64, &[u8])]) -> Vec<u8> {
        let pack = |numbers: [u64; 4]| {
            numbers
                .map(|number| u32::try_from(number).unwrap().to_be_bytes())
                .concat()
        };
        let (mut entries, mut data) = (Vec::new(), Vec::new());
        for (tag, value_type, value) in fields {
            entries.extend(pack([*tag, *value_type, data.len() as u64, 1]));
            data.extend_from_slice(value);
        }

        let intro = pack([0x8ead_e801, 0, fields.len() as u64, data.len() as u64]);
        [intro, entries, data].concat()
    }

    #[test]
    fn damaged_package_causes_no_panic() {
        let (_, names, flags, versions) = RELATION_TAGS[1];
        let header = pack_header(&[
            (NAME_TAG, TEXT, b"shop\0"),
            (VERSION_TAG, TEXT, b"1.0\0"),
            (RELEASE_TAG, TEXT, b"1\0"),
            (ARCHITECTURE_TAG, TEXT, b"noarch\0"),
            (EPOCH_TAG, INT32, &[0, 0, 0, 1]),
            (LONG_SIZE_TAG, INT64, &[1; 8]),
            (DIRECTORIES_TAG, TEXT, b"/etc/\0"),
            (DIRECTORY_INDEXES_TAG, INT32, &[0; 4]),
            (BASE_NAMES_TAG, TEXT, "größe\0".as_bytes()),
            (names, TEXT, b"libshop\0"),
            (flags, INT32, &[0, 0, 2, 12]),
            (versions, TEXT, b"2.0\0"),
        ]);
        let signature = pack_header(&[(LONG_SIGNED_SIZE_TAG, INT64, &(header.len() as u64).to_be_bytes())]);
        let mut lead = b"\xed\xab\xee\xdb".to_vec();
        lead.resize(96, 0);

        check_bytes(&[[lead, signature, header].concat()], read);
    }
}
