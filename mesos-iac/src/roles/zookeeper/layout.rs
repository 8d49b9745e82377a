use crate::model::Family;

/// File paths, package names, service name and user of a ZooKeeper installation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ZooKeeperLayout {
    /// Packages to install. Empty if the host already has ZooKeeper.
    pub packages: Vec<String>,
    /// Directory of `zoo.cfg`.
    pub config: String,
    /// File with the server's ID.
    pub id_file: String,
    /// Directory for snapshots. By default, it also contains the transaction logs.
    pub data: String,
    /// Name of the service.
    pub service: String,
    /// User that runs the service.
    pub user: String,
    /// File in which the role sets the size of the Java heap.
    pub heap: HeapIn,
    /// Command that initializes the data directory, and a path that the command creates. If the path exists, the
    /// command is skipped. `None` if the package creates the directory.
    pub init: Option<(Vec<String>, String)>,
}

/// Place from which a ZooKeeper package reads its Java VM options, including the heap size.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum HeapIn {
    /// The variable `JAVA_OPTS` in `/etc/default/zookeeper`.
    DefaultFile,
    /// The variable `JVMFLAGS` in `java.env` in the configuration directory. ZooKeeper's own start script reads this
    /// file.
    JavaEnv,
}

impl ZooKeeperLayout {
    /// Returns the layout of the `zookeeperd` package of Debian and Ubuntu.
    ///
    /// The package starts ZooKeeper with a System V script. systemd sees only that the script succeeded, so it reports
    /// the service as active even if Java exits immediately. The server's ID file, `myid`, is in the configuration
    /// directory, and the data directory contains a link to it.
    #[must_use]
    pub fn debian() -> Self {
        Self {
            packages: vec!["zookeeperd".to_owned()],
            config: "/etc/zookeeper/conf".to_owned(),
            id_file: "/etc/zookeeper/conf/myid".to_owned(),
            data: "/var/lib/zookeeper".to_owned(),
            service: "zookeeper".to_owned(),
            user: "zookeeper".to_owned(),
            heap: HeapIn::DefaultFile,
            init: None,
        }
    }

    /// Returns the layout of the `zookeeper-server` package of Cloudera and Bigtop. Its data directory has to be
    /// created with a separate command.
    #[must_use]
    pub fn zookeeper_server() -> Self {
        let data = "/var/lib/zookeeper";
        let init = ["service", "zookeeper-server", "init"].map(str::to_owned).to_vec();
        Self {
            packages: vec!["zookeeper-server".to_owned()],
            config: "/etc/zookeeper/conf".to_owned(),
            id_file: format!("{data}/myid"),
            data: data.to_owned(),
            service: "zookeeper-server".to_owned(),
            user: "zookeeper".to_owned(),
            heap: HeapIn::JavaEnv,
            init: Some((init, format!("{data}/version-2"))),
        }
    }

    /// Returns the layout of the `mesosphere-zookeeper` package for Enterprise Linux 7.
    #[must_use]
    pub fn mesosphere() -> Self {
        let data = "/var/lib/zookeeper";
        Self {
            packages: vec!["mesosphere-zookeeper".to_owned()],
            config: "/etc/zookeeper/conf".to_owned(),
            id_file: format!("{data}/myid"),
            data: data.to_owned(),
            service: "zookeeper".to_owned(),
            user: "zookeeper".to_owned(),
            heap: HeapIn::JavaEnv,
            init: None,
        }
    }

    /// Returns the layout of the `zookeeper` package of Photon OS.
    #[must_use]
    pub fn photon() -> Self {
        Self {
            packages: vec!["zookeeper".to_owned()],
            config: "/etc/zookeeper".to_owned(),
            ..Self::mesosphere()
        }
    }

    /// Returns the default layout for a family of Linux distributions.
    pub(super) fn default_for_family(family: Option<Family>) -> Self {
        match family {
            Some(Family::RedHat | Family::Suse) => Self::zookeeper_server(),
            Some(Family::Photon) => Self::photon(),
            _ => Self::debian(),
        }
    }

    /// Returns the user and group that ZooKeeper runs as when it is installed from this layout's rpm package.
    pub(super) fn rpm_service_account(&self) -> (&str, &str) {
        if self.packages == Self::mesosphere().packages && self.user == Self::mesosphere().user {
            ("root", "root")
        } else if self.packages == Self::photon().packages && self.config == Self::photon().config {
            (&self.user, "hadoop")
        } else {
            (&self.user, &self.user)
        }
    }

    /// Installs no packages, because the host already has ZooKeeper or another role installs it.
    #[must_use]
    pub fn present(mut self) -> Self {
        self.packages.clear();
        self
    }
}
