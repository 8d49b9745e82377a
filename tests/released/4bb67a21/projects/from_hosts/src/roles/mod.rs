mod accounts;
mod base;
mod only_web_2;
mod wiki;

pub use accounts::Accounts;
pub use base::Base;
pub use only_web_2::OnlyWeb2;
pub use wiki::Wiki;
