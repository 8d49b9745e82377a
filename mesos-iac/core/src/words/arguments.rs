//! Types of arguments that give clear compiler errors.

use std::marker::PhantomData;
use std::ops::Deref;

/// Text as an argument: a `&str`, a `String`, or any other type that dereferences to `str`.
///
/// The compiler infers `D`, which counts the dereferences.
#[diagnostic::on_unimplemented(message = "`{Self}` is not text", label = "expected `&str` or `String`")]
pub trait Text<D> {
    #[doc(hidden)]
    fn as_text(&self) -> &str;
}

// Unlike `AsRef<str>`, these implementations accept each type that the compiler converts to `&str`, such as a reference
// to a `LazyLock<String>`.
impl Text<()> for str {
    fn as_text(&self) -> &str {
        self
    }
}

#[diagnostic::do_not_recommend]
impl<D, T: Deref<Target: Text<D>> + ?Sized> Text<PhantomData<D>> for T {
    fn as_text(&self) -> &str {
        <T::Target as Text<D>>::as_text(self)
    }
}

/// The words of a command: an array, a `Vec`, or any other collection of text.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not a list of words",
    label = "expected the program and its arguments",
    note = "pass the words as an array, as in `[\"make\", \"install\"]`; for a line of shell, write `[\"sh\", \"-c\", LINE]`"
)]
pub trait Words<W> {
    #[doc(hidden)]
    fn into_words(self) -> impl Iterator<Item = W>;
}

#[diagnostic::do_not_recommend]
impl<I: IntoIterator> Words<I::Item> for I {
    fn into_words(self) -> impl Iterator<Item = I::Item> {
        self.into_iter()
    }
}
