//! Random bytes from the kernel.

use rustix::io::Errno;
use std::fs::File;
use std::io::Read as _;

/// Returns unpredictable bytes.
pub(crate) fn bytes<const N: usize>() -> Result<[u8; N], Errno> {
    let mut bytes = [0; N];
    // Fall back to /dev/urandom, because `getrandom` needs Linux 3.17 and a system call filter may reject it.
    if crate::os::read_random(&mut bytes) != Ok(N) {
        let read = File::open("/dev/urandom").and_then(|mut device| device.read_exact(&mut bytes));
        read.map_err(|error| Errno::from_io_error(&error).unwrap_or(Errno::IO))?;
    }
    Ok(bytes)
}
