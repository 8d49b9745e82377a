//! The role for the Docker engine, and a compatibility check between versions of Mesos and Docker.

mod matrix;
mod options_file;
mod role;

pub use matrix::{DOCKER_VERSION, clash};
pub use role::{Docker, DockerAt};

pub(super) use matrix::check_versions;
