//! The forms of secrets, and their removal from output.

mod digests;
mod known_secrets;
pub(crate) mod password_clues;
mod passwords;
mod private_data;
mod private_key;
mod redactor;
pub(super) mod secret_form;

pub(crate) use digests::SecretDigests;
pub use known_secrets::KnownSecrets;
pub use private_data::PrivateData;
pub use redactor::Redactor;
pub use secret_form::{FormedSecret, SecretForm, UnfitSecret};
