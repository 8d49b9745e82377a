//! Turns surveys into Rust: a whole project for `import hosts`, and single declarations for `unmanaged --rust`.
//!
//! Each declaration is both a builder and its source code, so the project can be checked and planned without a build.

mod declaration;
mod draft;
mod paths;
mod program;
mod roles;
mod sources;
mod templates;
mod trial;

pub(crate) use program::{Difference, LeftOverItem, Project, write_project, write_statements};

use crate::model::Os;
use crate::survey::item::Survey;
use crate::words::HostName;

/// A host with the result of its survey.
pub(crate) struct SurveyedHost {
    pub(crate) name: HostName,
    pub(crate) address: Option<String>,
    pub(crate) login: Option<String>,
    pub(crate) port: Option<u16>,
    pub(crate) os: Option<Os>,
    pub(crate) survey: Survey,
}

impl SurveyedHost {
    /// Returns the address, unless it is a name.
    fn ip_address(&self) -> Option<&str> {
        self.address
            .as_deref()
            .filter(|address| address.parse::<std::net::IpAddr>().is_ok())
    }
}

/// Words that the generated code cannot use as names: those of Rust, of templates, and of the functions that it calls.
const RESERVED: &str = "abstract alternative as async authorized_key await become box break caller cluster command const continue crate \
    crontab cx debconf debug dict directory do dpkg_divert dyn else enum extern facts false file final fn for gen group group_member host \
    hosts hosts_entry if impl in is let locale loop macro main match mod mount move mut namespace none not or and override package packages \
    priv pub range ref resource result return role safeguard self service settings static struct super symlink trait \
    true try type typeof unsafe unsized use user virtual where while yield declares secret ok err some option read field fields";

/// Returns an identifier in snake case that is neither reserved nor taken.
fn free_name(text: &str, suffix: &str, is_taken: impl Fn(&str) -> bool) -> String {
    use crate::code::{make_unique_name, to_identifier};
    let mut name: String = to_identifier(text, "_").chars().take(48).collect();
    name.truncate(name.trim_end_matches('_').len());
    if crate::survey::names::is_listed(RESERVED, &name) {
        name.extend(["_", suffix]);
    }
    make_unique_name(&name, is_taken)
}
