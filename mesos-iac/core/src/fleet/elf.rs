use crate::model::Arch;

/// The architecture and linkage of an executable, which determine the hosts that can run it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Elf {
    /// Processor architecture that the executable was built for.
    pub arch: Arch,
    /// True if the executable is statically linked, and so does not depend on the version of the host's C library.
    pub is_static: bool,
}

/// Error for an executable that cannot be used as an agent.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ElfError {
    /// The file is not an ELF executable, or is damaged.
    #[error("not an ELF executable")]
    NotElf,
    /// The executable is for 32-bit or big-endian machines.
    #[error("unsupported executable: expected 64-bit little-endian")]
    OtherClass,
    /// The executable is for an unknown architecture.
    #[error("unsupported architecture: ELF machine {0}")]
    OtherMachine(u16),
}

/// ELF segment type for the path of the dynamic linker. A static executable has no such segment.
const PT_INTERP: u32 = 3;

impl Elf {
    /// Reads the header of an executable.
    ///
    /// # Errors
    /// The file is not an executable for a 64-bit little-endian Linux host.
    pub fn parse(file: &[u8]) -> Result<Self, ElfError> {
        if file.get(..4) != Some(b"\x7fELF") {
            return Err(ElfError::NotElf);
        }
        if file.get(4..6) != Some(&[2, 1]) {
            return Err(ElfError::OtherClass);
        }
        let arch = match u16_at(file, 18)? {
            62 => Arch::x86_64(),
            183 => Arch::aarch64(),
            243 => Arch("riscv64".into()),
            21 => Arch("ppc64le".into()),
            other => return Err(ElfError::OtherMachine(other)),
        };
        let table = usize::try_from(u64_at(file, 32)?).map_err(|_| ElfError::NotElf)?;
        let (size, count) = (usize::from(u16_at(file, 54)?), usize::from(u16_at(file, 56)?));
        let mut is_static = true;
        for index in 0..count {
            let offset = index
                .checked_mul(size)
                .and_then(|offset| table.checked_add(offset))
                .ok_or(ElfError::NotElf)?;
            is_static &= u32_at(file, offset)? != PT_INTERP;
        }
        Ok(Self { arch, is_static })
    }
}

/// Returns whether an executable ends before its table of sections, which linkers write last.
pub(super) fn is_truncated(file: &[u8]) -> bool {
    let (Ok(table), Ok(size), Ok(count)) = (u64_at(file, 40), u16_at(file, 58), u16_at(file, 60)) else {
        return false;
    };
    table.saturating_add(u64::from(size) * u64::from(count)) > file.len() as u64
}

fn bytes_at<const N: usize>(file: &[u8], offset: usize) -> Result<[u8; N], ElfError> {
    let slice = offset
        .checked_add(N)
        .and_then(|end| file.get(offset..end))
        .ok_or(ElfError::NotElf)?;
    slice.try_into().map_err(|_| ElfError::NotElf)
}

fn u16_at(file: &[u8], offset: usize) -> Result<u16, ElfError> {
    bytes_at(file, offset).map(u16::from_le_bytes)
}

fn u32_at(file: &[u8], offset: usize) -> Result<u32, ElfError> {
    bytes_at(file, offset).map(u32::from_le_bytes)
}

fn u64_at(file: &[u8], offset: usize) -> Result<u64, ElfError> {
    bytes_at(file, offset).map(u64::from_le_bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_a_dynamic_executable() {
        let file = std::fs::read(std::env::current_exe().unwrap()).unwrap();
        let elf = Elf::parse(&file).unwrap();
        assert_eq!(elf.arch.0, std::env::consts::ARCH);
        assert!(!elf.is_static);
        assert!(!is_truncated(&file) && is_truncated(&file[..file.len() / 2]));
        for length in 0..file.len().min(64) {
            assert!(Elf::parse(&file[..length]).is_err());
        }
    }

    #[test]
    fn rejects_invalid_and_unsupported_files() {
        assert_eq!(Elf::parse(b"#!/bin/sh\n"), Err(ElfError::NotElf));
        assert_eq!(Elf::parse(b"\x7fELF\x01\x01"), Err(ElfError::OtherClass));
        let mut damaged = vec![0xff; 64];
        damaged[..6].copy_from_slice(b"\x7fELF\x02\x01");
        damaged[18..20].copy_from_slice(&62_u16.to_le_bytes());
        assert_eq!(Elf::parse(&damaged), Err(ElfError::NotElf));
    }
}
