//! Tests without hosts: Git checkouts and packages of Python and npm.
