//! A Debian host with a yum repository. The host installs `dnf` to read the repository.

use mesos_iac::prelude::*;

/// Attributes that the tests change between runs.
#[derive(Attributes)]
#[attributes(prefix = "yum")]
struct YumAttributes {
    /// Public key that verifies the packages in `/srv/yum`, or `none` if the packages do not exist yet.
    #[attr(default = "none".to_owned())]
    key: String,
    /// Declares the repository if true, and removes it otherwise.
    #[attr(default = true)]
    known: bool,
}

#[derive(Role, Clone)]
#[role(name = "yum")]
struct YumClient;

impl Declares for YumClient {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        for tool in ["dnf", "createrepo-c", "rpm", "gnupg"] {
            cx.add(package(tool));
        }
        // Create the directories that a yum-based system would already have.
        for place in ["/etc/yum.repos.d", "/etc/pki", "/etc/pki/rpm-gpg"] {
            cx.add(directory(place));
        }
        let key = cx.get(YumAttributes::KEY)?;
        let own = yum_repository("own");
        if !cx.get(YumAttributes::KNOWN)? {
            cx.add(own.absent());
        } else if key != "none" {
            cx.add(own.base_url("file:///srv/yum").signed_by(key).option("priority", "10"));
        }
        Ok(())
    }
}

pub(crate) fn cluster() -> Result<Cluster> {
    Cluster::new("yum").role(YumClient).hosts(hosts("stage-[0-9]")).build()
}
