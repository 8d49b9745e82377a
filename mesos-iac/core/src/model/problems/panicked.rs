use crate::words::Location;
use std::cell::{Cell, RefCell};
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind, set_hook, take_hook};
use std::sync::Once;

/// A panic that was caught in the code of a role or a resource kind.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct CaughtPanic {
    /// The panic message.
    pub(crate) message: String,
    /// The source location of the panic, if known.
    pub(crate) at: Option<Location>,
}

impl fmt::Display for CaughtPanic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.at {
            Some(at) => write!(f, "panicked at {at}: {}", self.message),
            None => write!(f, "panicked: {}", self.message),
        }
    }
}

thread_local! {
    /// True while `catch_panic` is running on this thread.
    static IS_CATCHING: Cell<bool> = const { Cell::new(false) };
    /// The location of the last panic.
    static PANIC_LOCATION: RefCell<Option<Location>> = const { RefCell::new(None) };
}

/// Runs the code of a role or a resource kind. If the code panics, returns the panic as an error instead of printing
/// it.
///
/// # Errors
/// The code panicked.
pub(crate) fn catch_panic<T>(work: impl FnOnce() -> T) -> Result<T, CaughtPanic> {
    install_location_hook();
    let outer = IS_CATCHING.replace(true);
    let result = catch_unwind(AssertUnwindSafe(work));
    IS_CATCHING.set(outer);
    result.map_err(|panic| {
        let text = panic.downcast_ref::<&str>().copied().map(ToOwned::to_owned);
        let text = text.or_else(|| panic.downcast_ref::<String>().cloned());
        let lines: Option<Vec<&str>> = text.as_ref().map(|text| text.lines().map(str::trim).collect());
        CaughtPanic {
            // Join the lines of the panic message, because an error must fit on one line.
            message: lines.map_or_else(|| "without a message".to_owned(), |lines| lines.join("; ")),
            at: PANIC_LOCATION.take(),
        }
    })
}

/// Installs a panic hook that records the source location of a panic, which `catch_unwind` does not provide. Panics
/// outside `catch_panic` are passed to the previous hook.
fn install_location_hook() {
    static ONCE: Once = Once::new();
    // Skip the installation if this thread is already panicking, because `set_hook` would then panic too.
    if std::thread::panicking() {
        return;
    }
    ONCE.call_once(|| {
        let previous = take_hook();
        set_hook(Box::new(move |panic| {
            if IS_CATCHING.get() {
                PANIC_LOCATION.set(panic.location().map(Location::from));
            } else {
                previous(panic);
            }
        }));
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn returns_message_and_location_of_panics() {
        let line = line!() + 1;
        let panicked = catch_panic(|| panic!("no {}", "good")).unwrap_err();
        assert_eq!(
            panicked.to_string(),
            format!("panicked at mesos-iac/core/src/model/problems/panicked.rs:{line}: no good")
        );
        assert_eq!(catch_panic(|| 1), Ok(1));
        let assertion = catch_panic(|| assert_eq!(1 + 1, 3)).unwrap_err();
        assert_eq!(assertion.message, "assertion `left == right` failed; left: 2; right: 3");
        let non_string = catch_panic(|| std::panic::panic_any(1_u8)).unwrap_err();
        assert_eq!(non_string.message, "without a message");
    }
}
