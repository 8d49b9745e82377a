//! Prevents core dumps of this program, because they could contain secrets. Child processes are not affected.

use rustix::io::Errno;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use std::sync::OnceLock;

/// The original size limit for core dumps. Child processes are started with this limit.
static ORIGINAL_LIMIT: OnceLock<Rlimit> = OnceLock::new();

/// Disables core dumps of this process, and prevents other processes of the same user from reading its memory.
///
/// Setting `RLIMIT_CORE` to zero prevents core files. However, the kernel ignores this limit when it pipes a core dump
/// to a program such as `systemd-coredump`. So the process is also marked as not dumpable. Child processes get the
/// original limit and can dump core as usual.
///
/// # Errors
/// The kernel rejects the change.
pub(crate) fn disable_core_dumps() -> Result<(), Errno> {
    let original = ORIGINAL_LIMIT.get_or_init(|| getrlimit(Resource::Core));
    crate::os::forbid_dumps()?;
    setrlimit(Resource::Core, with_zero_soft_limit(original))
}

fn with_zero_soft_limit(original: &Rlimit) -> Rlimit {
    Rlimit {
        current: Some(0),
        maximum: original.maximum,
    }
}

/// Restores the original limit for core dumps while the closure `start` spawns a child process. The caller must ensure
/// that no other thread spawns a process in the meantime.
pub(super) fn with_original_limit<T>(start: impl FnOnce() -> T) -> T {
    let Some(original) = ORIGINAL_LIMIT.get() else {
        return start();
    };
    // Ignore errors from `setrlimit`, because they are harmless. If the first call fails, the child merely cannot dump
    // core. If the second call fails, this process is still marked as not dumpable.
    let _stricter = setrlimit(Resource::Core, *original);
    let started = start();
    let _unchanged = setrlimit(Resource::Core, with_zero_soft_limit(original));
    started
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::{ReadSystem as _, probe};
    use crate::system::local::LocalSystem;
    use crate::system::local::process::block_spawning;
    use rustix::process::{DumpableBehavior, dumpable_behavior};

    #[test]
    fn disables_core_dumps_only_for_this_process() {
        // Use a distinctive limit (neither zero nor unlimited), so that the test notices if it is not restored.
        let hard = getrlimit(Resource::Core).maximum;
        let current = hard.unwrap_or(u64::MAX).min(4096);
        let started_with = Rlimit {
            current: Some(current),
            maximum: hard,
        };
        {
            let _no_starts = block_spawning();
            setrlimit(Resource::Core, started_with).unwrap();
            disable_core_dumps().unwrap();
            assert_eq!(getrlimit(Resource::Core).current, Some(0));
            assert_eq!(getrlimit(Resource::Core).maximum, hard);
        }
        assert_eq!(dumpable_behavior().unwrap(), DumpableBehavior::NotDumpable);
        // In the dash shell, `ulimit` reports the core size limit in blocks of 512 bytes.
        let script = format!("test \"$(ulimit -S -c)\" = {}", current / 512);
        let system = LocalSystem::new().unwrap();
        assert!(system.probe(&probe(["sh", "-c", &script]).unwrap()).unwrap());
        let _no_starts = block_spawning();
        assert_eq!(getrlimit(Resource::Core).current, Some(0));
    }
}
