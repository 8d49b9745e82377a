//! Tests without hosts: Docker and Podman.
