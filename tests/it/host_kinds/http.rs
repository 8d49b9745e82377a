//! Tests without hosts: HTTP requests, downloads and assertions.
