//! Reads the tables of an `SQLite` file. The `SQLite` C library is not used, because it would make the static agent too
//! large.
//!
//! The reader takes no locks. Every function returns `None` if the file is malformed, for example because another
//! program is writing it.

use std::collections::{HashMap, HashSet};
use std::fs::File;
use std::os::unix::fs::FileExt as _;

const INTERIOR_PAGE: u8 = 5;
const LEAF_PAGE: u8 = 13;
const FILE_HEADER_BYTES: usize = 100;
const LOG_HEADER_BYTES: usize = 32;
const FRAME_HEADER_BYTES: usize = 24;

/// A database file with its write-ahead log.
pub(super) struct Sqlite {
    file: File,
    page_bytes: usize,
    /// Page size, minus the reserved space at the end of each page.
    usable_bytes: usize,
    log: Vec<u8>,
    /// Offsets of the pages in the write-ahead log (`log`), by page number. A page in the log overrides the same page
    /// in the database file.
    logged_pages: HashMap<usize, usize>,
}

/// The encoded values of a table row.
pub(super) struct Row {
    pub(super) id: usize,
    record: Vec<u8>,
}

impl Sqlite {
    pub(super) fn new(file: File, log: Vec<u8>) -> Option<Self> {
        let mut header = [0; FILE_HEADER_BYTES];
        file.read_exact_at(&mut header, 0).ok()?;
        let page_bytes = match read_big_endian(&header, 16, 2)? {
            1 => 65536,
            bytes => bytes,
        };
        (header.starts_with(b"SQLite format 3\0") && page_bytes >= 512).then(|| Self {
            file,
            page_bytes,
            usable_bytes: page_bytes - usize::from(header[20]),
            logged_pages: find_committed_pages(&log, page_bytes).unwrap_or_default(),
            log,
        })
    }

    /// Calls `convert` on each row of `table` in order of row ID, and returns the results. A row may be truncated after
    /// `max_bytes` bytes.
    pub(super) fn rows<T>(&self, table: &str, max_bytes: usize, convert: impl Fn(&Row) -> Option<T>) -> Option<Vec<T>> {
        let is_table = |row: &Row| row.text(0) == Some("table") && row.text(1) == Some(table);
        let roots = self.read_btree_rows(1, usize::MAX, |row| Some(row.number(3).filter(|_| is_table(row))))?;
        self.read_btree_rows(roots.into_iter().flatten().next()?, max_bytes, convert)
    }

    fn read_btree_rows<T>(&self, root: usize, max_bytes: usize, convert: impl Fn(&Row) -> Option<T>) -> Option<Vec<T>> {
        let (mut rows, mut pending, mut visited) = (Vec::new(), vec![root], HashSet::new());
        while let Some(number) = pending.pop() {
            let page = self.read_page(number, &mut visited)?;
            let header = if number == 1 { FILE_HEADER_BYTES } else { 0 };
            let cells = 0..read_big_endian(&page, header + 3, 2)?;
            match *page.get(header)? {
                INTERIOR_PAGE => {
                    pending.push(read_big_endian(&page, header + 8, 4)?);
                    for cell in cells.rev() {
                        pending.push(read_big_endian(
                            &page,
                            read_big_endian(&page, header + 12 + 2 * cell, 2)?,
                            4,
                        )?);
                    }
                }
                LEAF_PAGE => {
                    for cell in cells {
                        let cell = page.get(read_big_endian(&page, header + 8 + 2 * cell, 2)?..)?;
                        rows.push(convert(&self.read_row(cell, max_bytes, &mut visited)?)?);
                    }
                }
                _ => return None,
            }
        }
        Some(rows)
    }

    /// Reads a row that starts in the B-tree cell `cell` and may continue on overflow pages.
    fn read_row(&self, mut cell: &[u8], max_bytes: usize, visited: &mut HashSet<usize>) -> Option<Row> {
        let (length, id) = (take_varint(&mut cell)?, take_varint(&mut cell)?);
        let local = self.bytes_in_cell(length);
        let mut record = cell.get(..local)?.to_vec();
        let mut next = read_big_endian(cell, local, 4);
        while record.len() < length.min(max_bytes) {
            let page = self.read_page(next?, visited)?;
            next = read_big_endian(&page, 0, 4);
            record.extend_from_slice(page.get(4..self.usable_bytes)?);
        }
        record.truncate(length);
        Some(Row { id, record })
    }

    /// Returns how many of a row's `length` bytes are stored in its B-tree cell rather than on overflow pages. The file
    /// format defines this formula.
    fn bytes_in_cell(&self, length: usize) -> usize {
        let (min, max) = ((self.usable_bytes - 12) * 32 / 255 - 23, self.usable_bytes - 35);
        if length <= max {
            return length;
        }
        let preferred = min + (length - min) % (self.usable_bytes - 4);
        if preferred <= max { preferred } else { min }
    }

    fn read_page(&self, number: usize, visited: &mut HashSet<usize>) -> Option<Vec<u8>> {
        // Refuse to read a page twice, because pages that refer to each other would cause an endless loop.
        if !visited.insert(number) {
            return None;
        }
        if let Some(&offset) = self.logged_pages.get(&number) {
            return self.log.get(offset..offset + self.page_bytes).map(<[u8]>::to_vec);
        }
        let mut page = vec![0; self.page_bytes];
        let offset = number.checked_sub(1)?.checked_mul(self.page_bytes)?;
        self.file.read_exact_at(&mut page, offset as u64).ok()?;
        Some(page)
    }
}

impl Row {
    pub(super) fn number(&self, column: usize) -> Option<usize> {
        match self.value(column)? {
            (8, _) => Some(0),
            (9, _) => Some(1),
            (1..=6, bytes) => read_big_endian(bytes, 0, bytes.len()),
            _ => None,
        }
    }

    pub(super) fn text(&self, column: usize) -> Option<&str> {
        std::str::from_utf8(self.bytes(column)?).ok()
    }

    pub(super) fn bytes(&self, column: usize) -> Option<&[u8]> {
        self.value(column).map(|(_, bytes)| bytes)
    }

    /// Returns the serial type (`SQLite`'s code for type and size) and the bytes of the value in `column`.
    fn value(&self, column: usize) -> Option<(usize, &[u8])> {
        let length_of = |serial_type: usize| match serial_type {
            0..=4 => serial_type,
            5 => 6,
            6 | 7 => 8,
            8..=11 => 0,
            _ => (serial_type - 12) / 2,
        };
        let mut types = self.record.as_slice();
        let mut values = self.record.get(take_varint(&mut types)?..)?;
        for _ in 0..column {
            values = values.get(length_of(take_varint(&mut types)?)..)?;
        }
        let serial_type = take_varint(&mut types)?;
        Some((serial_type, values.get(..length_of(serial_type)).unwrap_or(values)))
    }
}

/// Finds the newest copy of each page in the committed transactions of a write-ahead log.
fn find_committed_pages(log: &[u8], page_bytes: usize) -> Option<HashMap<usize, usize>> {
    let (header, frames) = log.split_at_checked(LOG_HEADER_BYTES)?;
    let (mut committed, mut uncommitted) = (HashMap::new(), Vec::new());
    let frame_bytes = FRAME_HEADER_BYTES + page_bytes;
    // SQLite reuses the log file without clearing it, so old frames may follow the current ones. Each reuse gets a new
    // marker, the salt. A frame is current only if it has the same salt as the log header.
    let is_current = |frame: &&[u8]| frame.get(8..16) == header.get(16..24);
    let is_big_endian = header.get(3)? & 1 == 1;
    let mut sums = checksum([0, 0], header.get(..24)?, is_big_endian);
    for (index, frame) in frames.chunks_exact(frame_bytes).take_while(is_current).enumerate() {
        sums = checksum(sums, frame.get(..8)?, is_big_endian);
        sums = checksum(sums, frame.get(FRAME_HEADER_BYTES..)?, is_big_endian);
        if frame.get(16..24)? != sums.map(u32::to_be_bytes).as_flattened() {
            break;
        }
        let offset = LOG_HEADER_BYTES + index * frame_bytes + FRAME_HEADER_BYTES;
        uncommitted.push((read_big_endian(frame, 0, 4)?, offset));
        let is_commit = read_big_endian(frame, 4, 4)? != 0;
        if is_commit {
            committed.extend(uncommitted.drain(..));
        }
    }
    Some(committed)
}

fn checksum([mut first, mut second]: [u32; 2], bytes: &[u8], is_big_endian: bool) -> [u32; 2] {
    let word = |bytes| match is_big_endian {
        true => u32::from_be_bytes(bytes),
        false => u32::from_le_bytes(bytes),
    };
    for &[even, odd] in bytes.as_chunks::<4>().0.as_chunks::<2>().0 {
        first = first.wrapping_add(word(even)).wrapping_add(second);
        second = second.wrapping_add(word(odd)).wrapping_add(first);
    }
    [first, second]
}

/// Reads an unsigned big-endian number of `length` bytes at `offset`.
pub(super) fn read_big_endian(bytes: &[u8], offset: usize, length: usize) -> Option<usize> {
    let bytes = bytes.get(offset..)?.get(..length)?;
    Some(bytes.iter().fold(0, |number, byte| number << 8 | usize::from(*byte)))
}

/// Consumes a variable-length integer of at most 56 bits from the start of `bytes`.
fn take_varint(bytes: &mut &[u8]) -> Option<usize> {
    let last = bytes.iter().take(8).position(|byte| byte & 0x80 == 0)?;
    let encoded = bytes.split_off(..=last)?;
    Some(
        encoded
            .iter()
            .fold(0, |number, byte| number << 7 | usize::from(byte & 0x7f)),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write as _;

    /// A database written by `SQLite` with 512-byte pages. Row N of the table `numbers` contains N and a string of
    /// `7 * N` bytes. The database file has rows 1 to 80. Two transactions in the write-ahead log (`LOG`) add rows 81
    /// and 82.
    const FILE: &[u8] = include_bytes!("samples/numbers.sqlite");
    const LOG: &[u8] = include_bytes!("samples/numbers.wal");

    fn read_numbers_table(content: &[u8], log: &[u8]) -> Option<Vec<(usize, usize)>> {
        let mut file = tempfile::tempfile().unwrap();
        file.write_all(content).unwrap();
        Sqlite::new(file, log.to_vec())?.rows("numbers", usize::MAX, |row| Some((row.number(0)?, row.text(1)?.len())))
    }

    #[test]
    fn reads_file_and_committed_part_of_log() {
        let rows = |count: usize| Some((1..=count).map(|number| (number, 7 * number)).collect());
        assert_eq!(read_numbers_table(FILE, b""), rows(80));
        assert_eq!(read_numbers_table(FILE, LOG), rows(82));
        assert_eq!(read_numbers_table(FILE, &LOG[..LOG.len() - 1]), rows(81));
        let mut torn = LOG.to_vec();
        *torn.last_mut().unwrap() ^= 1;
        assert_eq!(read_numbers_table(FILE, &torn), rows(81));
    }

    #[test]
    fn damaged_files_cause_no_panic() {
        assert_eq!(read_numbers_table(&FILE[..FILE.len() / 2], b""), None);
        let is_rejected = |offset: &usize| {
            let mut damaged = FILE.to_vec();
            damaged[*offset] ^= 0xff;
            read_numbers_table(&damaged, b"").is_none()
        };
        assert!((0..1536).filter(is_rejected).count() > 100);
    }
}
