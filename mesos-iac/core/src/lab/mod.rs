//! Runs hosts as containers on this machine, in a private network.
//!
//! Each host is a `systemd-nspawn` container that runs systemd and an SSH server. Its root file system is an overlay on
//! top of an [`Image`]. All operations need root. Several threads or processes can change different hosts at the same
//! time.
//!
//! ```no_run
//! use mesos_iac::lab::{HostSpec, Lab};
//! use mesos_iac::{HostName, Os};
//!
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let home = std::path::Path::new(mesos_iac::lab::DEFAULT_HOME);
//! let image = mesos_iac::lab::Recipe::of(&Os::debian("12"))?.cached(home)?;
//! let lab = Lab::of_cluster(home, "shop")?;
//! lab.up(&[HostSpec::new(HostName::new("web")?, image).address("10.0.0.1".parse()?)])?;
//! let connection = lab.within(|| std::net::TcpStream::connect("10.0.0.1:22"))??;
//! lab.destroy()?;
//! # Ok(())
//! # }
//! ```

mod cgroup;
mod container;
mod error;
mod hosts;
mod image;
mod machine;
mod network;
mod proxy;
mod registry;

pub use error::LabError;
pub use hosts::{DEFAULT_HOME, HostState, Lab, LabHost};
pub use image::{Image, Recipe};
pub use network::Namespace;
pub use proxy::{Destination, Upstream};
pub use registry::{HostSpec, Member};

type Result<T, E = LabError> = std::result::Result<T, E>;
