//! The testbed: a state directory with the images of test hosts, and labs that run such hosts. The tests in
//! `tests/hosts` and the command `cargo testbed` share this module.

#[path = "images.rs"]
mod images;

pub(crate) use images::{DEFAULT_SYSTEM, System};

use images::Images;
use mesos_iac::HostName;
use mesos_iac::lab::{HostSpec, Image, Lab, LabError};
use std::path::PathBuf;
use std::time::Duration;
use std::{env, fs};

pub(crate) type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

/// Environment variable with the path of the state directory.
pub(crate) const DIRECTORY_VARIABLE: &str = "MESOS_IAC_TESTBED_DIR";

pub(crate) struct Testbed {
    pub(crate) directory: PathBuf,
    /// Lab without hosts that only holds the SSH key. The images contain that key, so all labs log in with it.
    key_holder: Lab,
}

impl Testbed {
    /// Opens the state directory. Creates nothing.
    pub(crate) fn open() -> Result<Self> {
        let directory = env::var_os(DIRECTORY_VARIABLE).map_or("/var/lib/mesos-iac-testbed".into(), PathBuf::from);
        let key_holder = Lab::new(directory.join("key"))?;
        // The lab has resolved symbolic links. The names of images depend on the path, and mounts show the resolved one.
        let directory = key_holder.directory().parent().unwrap_or(&directory).to_owned();
        Ok(Self { directory, key_holder })
    }

    /// Builds a system, such as `rocky9`, unless it is up to date.
    pub(crate) fn system(&self, name: &str) -> Result<System> {
        Images::check_name(name)?;
        self.key_holder.create_key()?;
        self.images().system(name)
    }

    fn images(&self) -> Images {
        Images {
            directory: self.directory.join("images"),
            public_key: self.key_holder.key_file().with_extension("pub"),
        }
    }

    /// Opens a lab. Each lab has its own network, so hosts of different labs can have the same names and addresses.
    pub(crate) fn lab(&self, name: &str) -> Result<Lab> {
        HostName::new(name).map_err(|_| format!("invalid name of a lab {name:?}: expected letters, digits and `-`"))?;
        let seconds = env::var("MESOS_IAC_TESTBED_TIMEOUT").map_or(Ok(120), |text| text.parse());
        let seconds = seconds.map_err(|_| "invalid MESOS_IAC_TESTBED_TIMEOUT: expected a number of seconds")?;
        let lab = Lab::new(self.directory.join("labs").join(name))?.boot_timeout(Duration::from_secs(seconds));
        let lab = lab.durable(env::var_os("MESOS_IAC_TESTBED_DURABLE").is_some());
        let namespace = lab.namespace_file();
        Ok(lab.single_subnet(&HostName::new(
            &namespace.file_name().unwrap_or_default().to_string_lossy(),
        )?))
    }

    /// Creates and boots hosts, each given as `NAME` or `NAME:SYSTEM`. Without a system, an existing host keeps its
    /// image, and a new host gets [`DEFAULT_SYSTEM`].
    pub(crate) fn up(&self, lab: &Lab, hosts: &[&str]) -> Result<()> {
        self.up_with(lab, hosts, |system| system.image())
    }

    /// Works like [`Self::up`], but `image_of` makes the images of new hosts.
    pub(crate) fn up_with(&self, lab: &Lab, hosts: &[&str], image_of: impl Fn(System) -> Result<Image>) -> Result<()> {
        let names = parse_host_names(hosts.iter().copied().map(host_name))?;
        hosts
            .iter()
            .copied()
            .filter_map(system_of)
            .try_for_each(Images::check_name)?;
        let existing = lab.hosts()?;
        let mut specs = Vec::new();
        for (name, host) in names.into_iter().zip(hosts) {
            let image = match (system_of(host), existing.iter().find(|host| host.name == name)) {
                (None, Some(host)) => host.image.clone(),
                (system, _) => image_of(self.system(system.unwrap_or(DEFAULT_SYSTEM))?)?,
            };
            specs.push(HostSpec::new(name, image).with_rsa_key());
        }
        self.copy_key_to(lab)?;
        Ok(lab.up(&specs)?)
    }

    fn copy_key_to(&self, lab: &Lab) -> Result<()> {
        lab.create_key()?;
        for extension in ["", "pub"] {
            let [from, to] = [&self.key_holder, lab].map(|lab| lab.key_file().with_extension(extension));
            if fs::read(&from)? != fs::read(&to)? {
                fs::copy(from, to)?;
            }
        }
        Ok(())
    }

    /// Removes the labs whose names pass the filter. Also works after a crash. Continues after an error, and returns the
    /// first one.
    pub(crate) fn destroy_labs(&self, filter: impl Fn(&str) -> bool) -> Result<()> {
        let mut result = Ok(());
        for entry in fs::read_dir(self.directory.join("labs")).into_iter().flatten() {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            if entry.path().is_dir() && HostName::new(&name).is_ok() && filter(&name) {
                result = result.and(self.lab(&name).and_then(|lab| Ok(lab.destroy()?)));
            }
        }
        result
    }

    /// Removes all labs and images. Keeps other files, because the state directory may be a directory of the user.
    #[allow(dead_code, reason = "only `cargo testbed` removes the images")]
    pub(crate) fn destroy(&self) -> Result<()> {
        if !self.key_holder.key_file().exists() {
            return Ok(());
        }
        self.destroy_labs(|_| true)?;
        self.images().remove_all()?;
        self.key_holder.destroy()?;
        for directory in ["labs", "images", ""] {
            let _has_other_files = fs::remove_dir(self.directory.join(directory));
        }
        Ok(())
    }
}

/// Returns the `NAME` part of a host that is given as `NAME` or `NAME:SYSTEM`.
pub(crate) fn host_name(host: &str) -> &str {
    host.split_once(':').map_or(host, |(name, _)| name)
}

/// Returns the `SYSTEM` part of a host that is given as `NAME:SYSTEM`.
pub(crate) fn system_of(host: &str) -> Option<&str> {
    host.split_once(':').map(|(_, system)| system)
}

pub(crate) fn parse_host_names<'t>(texts: impl IntoIterator<Item = &'t str>) -> Result<Vec<HostName>> {
    let mut names = Vec::new();
    for text in texts {
        if !text.chars().all(|c| matches!(c, 'a'..='z' | '0'..='9' | '-')) {
            return Err(format!("invalid host name {text:?}: expected a-z, 0-9 and `-`").into());
        }
        let name = HostName::new(text)?;
        if names.contains(&name) {
            return Err(format!("the host {name} is named twice").into());
        }
        names.push(name);
    }
    Ok(names)
}

/// Formats an error. An error of the lab also gets the output of the failed command and its hint.
pub(crate) fn describe(error: &(dyn std::error::Error + 'static)) -> String {
    let Some(error) = error.downcast_ref::<LabError>() else {
        return error.to_string();
    };
    let hint = error
        .hint()
        .map(|hint| format!("hint: {}", hint.replace("`lab ", "`cargo testbed ")));
    let parts = [
        error.to_string(),
        error.output().trim_end().to_owned(),
        hint.unwrap_or_default(),
    ];
    parts
        .into_iter()
        .filter(|part| !part.is_empty())
        .collect::<Vec<_>>()
        .join("\n")
}
