//! Containers, images, networks, volumes and Compose projects of Docker and Podman.

mod compose_project;
mod container;
mod engine;
mod image;
mod network;
mod settings;
mod sidecars;
mod volume;
mod watch;

pub use compose_project::{ComposeProject, ComposeProjectBuilder, compose_project};
pub use container::{Container, ContainerBuilder, container};
pub use image::{ContainerImage, ContainerImageBuilder, container_image};
pub use network::{ContainerNetwork, ContainerNetworkBuilder, container_network};
pub use volume::{ContainerVolume, ContainerVolumeBuilder, container_volume};
