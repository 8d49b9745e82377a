//! Imports the new macros from their own crate, which programs can also depend on.

#![expect(unused_imports, reason = "the imports are the test")]

use mesos_iac_macros::{Builder, reference};
