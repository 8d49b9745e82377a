use super::selinux_boolean::{configured_policy_name, is_enabled, policy_effects};
use crate::kinds::prelude::*;

/// Ensures that a port has an `SELinux` type, so that a confined service may listen on it.
///
/// ```
/// use mesos_iac::prelude::*;
///
/// let port = selinux_port(2222).setype("ssh_port_t");
/// ```
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, Resource, Builder)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.selinux-port", key = key)]
#[builder(selinux_port, check = validate)]
pub struct SelinuxPort {
    #[param(computed = key)]
    key: String,
    #[param(argument)]
    port: u16,
    /// Extends the rule to a range that ends at this port.
    #[param(method = through(port))]
    last: Option<u16>,
    /// Selects UDP instead of TCP.
    udp: bool,
    /// Sets the type, such as `http_port_t`. Required, unless the rule is absent.
    setype: Option<String>,
    /// Ensures that the port has no local rule. A rule of the policy stays.
    #[param(absent)]
    present: bool,
}

impl SelinuxPort {
    fn key(&self) -> String {
        format!("{}/{}", self.range(), self.protocol())
    }

    fn range(&self) -> String {
        self.last
            .filter(|last| *last != self.port)
            .map_or_else(|| self.port.to_string(), |last| format!("{}-{last}", self.port))
    }

    const fn protocol(&self) -> &'static str {
        if self.udp { "udp" } else { "tcp" }
    }
}

impl Converge for SelinuxPort {
    fn validate(&self) -> Result<()> {
        let is_range = self.port > 0 && self.last.is_none_or(|last| last >= self.port);
        require_valid(
            is_range,
            "SELinux port",
            &self.range(),
            "a port or an ascending range in 1-65535",
        )?;
        require_valid(
            self.present == self.setype.is_some(),
            "SELinux port",
            &self.range(),
            "either `.setype(…)` or `.absent()`",
        )?;
        self.setype
            .iter()
            .try_for_each(|setype| check_word("SELinux type", setype, "_."))
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        if !is_real_host(system)? {
            compare_simulated(self, self.setype.clone(), &mut diff, system)?;
            return Ok(diff.into());
        }
        // `semanage` takes about a second, so read its file, which is below `/etc` on Red Hat 7.
        let (policy, mut rules) = (configured_policy_name(system)?, String::new());
        for root in ["/etc", "/var/lib"] {
            rules += &read_text(system, format!("{root}/selinux/{policy}/active/ports.local"))?.unwrap_or_default();
        }
        let start = format!("portcon {} {} ", self.protocol(), self.range());
        let rules = rules.replace(" - ", "-");
        let current = rules
            .lines()
            .find_map(|line| line.strip_prefix(&start)?.split(':').nth(2));
        if current != self.setype.as_deref() {
            diff.push("type", current, self.setype.as_deref());
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        if apply_simulated(self, diff, system)? {
            return Ok(());
        }
        let reload: &[&str] = if is_enabled(system)? { &[] } else { &["--noreload"] };
        let semanage = |action: &[&str]| {
            run(
                system,
                &[
                    &["semanage", "port", "--proto", self.protocol()],
                    reload,
                    action,
                    &[&self.range()],
                ]
                .concat(),
            )
        };
        match &self.setype {
            // `--add` fails for a port that the policy or a local rule already has.
            Some(setype) => semanage(&["--add", "--type", setype])
                .or_else(|error| semanage(&["--modify", "--type", setype]).map_err(|_| error)),
            None => semanage(&["--delete"]),
        }
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        self.present.then(|| {
            Box::new(Self {
                setype: None,
                present: false,
                ..self.clone()
            }) as _
        })
    }

    fn programs(&self) -> Vec<&str> {
        vec!["semanage"]
    }

    fn effects(&self) -> Effects {
        policy_effects(format!("SELinux port {}", self.key)).removing(!self.present)
    }
}
