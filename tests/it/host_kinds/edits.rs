//! Tests without hosts: edits of files that others own.
