use super::port::PortMapping;

/// Container for the processes of an app.
#[derive(Debug, Clone, PartialEq)]
pub struct Container {
    pub(super) runtime: Runtime,
    pub(super) image: Option<String>,
    pub(super) network: Network,
    pub(super) mappings: Vec<PortMapping>,
    pub(super) volumes: Vec<Volume>,
    pub(super) privileged: bool,
    pub(super) force_pull: bool,
    pub(super) parameters: Vec<(String, String)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Runtime {
    Docker,
    Mesos,
}

/// Network of a container.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Network {
    /// Network of the agent.
    #[default]
    Host,
    /// Bridge network on the agent.
    Bridge,
    /// Network with this name. Requires Marathon 1.2 or later.
    Named(String),
}

/// Directory or file that is mounted into a container.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Volume {
    pub(super) container_path: String,
    pub(super) source: VolumeSource,
    pub(super) read_only: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum VolumeSource {
    Host(String),
    Persistent(u64),
}

impl Volume {
    /// Mounts a path of the agent.
    #[must_use]
    pub fn host(host_path: impl Into<String>, container_path: impl Into<String>) -> Self {
        Self {
            container_path: container_path.into(),
            source: VolumeSource::Host(host_path.into()),
            read_only: false,
        }
    }

    /// Mounts a persistent volume, whose data is kept when the instance ends. `name` is the volume's path in the
    /// sandbox and must not contain `/`. Requires Marathon 1.0 or later.
    #[must_use]
    pub fn persistent(name: impl Into<String>, megabytes: u64) -> Self {
        Self {
            container_path: name.into(),
            source: VolumeSource::Persistent(megabytes),
            read_only: false,
        }
    }

    /// Mounts the volume read-only.
    #[must_use]
    pub const fn read_only(mut self) -> Self {
        self.read_only = true;
        self
    }
}

/// Creates a container that Docker runs from an image.
#[must_use]
pub fn docker(image: impl Into<String>) -> Container {
    Container::new(Runtime::Docker, Some(image.into()))
}

/// Creates a container that Mesos runs without Docker. An image is optional: see [`Container::image`]. Requires
/// Marathon 1.0 or later.
#[must_use]
pub fn mesos_container() -> Container {
    Container::new(Runtime::Mesos, None)
}

impl Container {
    const fn new(runtime: Runtime, image: Option<String>) -> Self {
        Self {
            runtime,
            image,
            network: Network::Host,
            mappings: Vec::new(),
            volumes: Vec::new(),
            privileged: false,
            force_pull: false,
            parameters: Vec::new(),
        }
    }

    /// Sets the image.
    #[must_use]
    pub fn image(mut self, image: impl Into<String>) -> Self {
        self.image = Some(image.into());
        self
    }

    /// Connects the container to a bridge network on the agent.
    #[must_use]
    pub fn bridge(self) -> Self {
        self.network(Network::Bridge)
    }

    /// Connects the container to a network. By default, it uses the network of the agent.
    #[must_use]
    pub fn network(mut self, network: Network) -> Self {
        self.network = network;
        self
    }

    /// Adds a port mapping. The instance finds the port of the first mapping in the variable `$PORT0`, the second one
    /// in `$PORT1`, and so on.
    #[must_use]
    pub fn map(mut self, mapping: impl Into<PortMapping>) -> Self {
        self.mappings.push(mapping.into());
        self
    }

    /// Adds a volume.
    #[must_use]
    pub fn volume(mut self, volume: Volume) -> Self {
        self.volumes.push(volume);
        self
    }

    /// Runs the container in privileged mode, with all rights on the agent.
    #[must_use]
    pub const fn privileged(mut self) -> Self {
        self.privileged = true;
        self
    }

    /// Pulls the image before each start.
    #[must_use]
    pub const fn force_pull(mut self) -> Self {
        self.force_pull = true;
        self
    }

    /// Adds a parameter for `docker run`.
    #[must_use]
    pub fn parameter(mut self, key: impl Into<String>, value: impl Into<String>) -> Self {
        self.parameters.push((key.into(), value.into()));
        self
    }
}
