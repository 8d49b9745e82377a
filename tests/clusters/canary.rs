//! A cluster with three secrets, which come from an environment variable, a file and a command. The tests check
//! that their values do not leak.

use mesos_iac::prelude::*;

/// Attributes with one secret each from an environment variable, a file and a command. Setting `leaks` adds a command
/// that prints the secrets and then fails.
#[derive(Attributes)]
#[attributes(prefix = "canary")]
struct CanaryAttributes {
    #[attr(default = Secret::from_env("CANARY_ENVIRONMENT"))]
    from_environment: Secret<String>,
    #[attr(default = Secret::from_file("canary.secret"))]
    from_file: Secret<String>,
    from_command: Secret<String>,
    #[attr(default = false)]
    leaks: bool,
    /// Flag that is written to the same file as the secrets. A test sets the flag to force a change of that file.
    #[attr(default = false)]
    rotated: bool,
}

#[derive(Role, Clone)]
#[role(name = "canary")]
struct SecretConsumer;

impl Declares for SecretConsumer {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        cx.add(directory("/etc/canary"));
        let all = cx.add(
            file("/etc/canary/all")
                .content(template!(
                    source = "{{ from_environment }}\n{{ from_file }}\n{{ from_command }}\n{{ rotated }}\n",
                    CanaryAttributes
                ))
                .verify(["sh", "-c", "sleep 1; grep -q canary \"$0\"", "{}"]),
        );
        let slow = command(["sleep", "2"]).name("pause").only_if(["true"]);
        let slow = cx.add(slow.after(all));
        if cx.get(CanaryAttributes::LEAKS)? {
            let leak = "cat /etc/canary/all; cat /etc/canary/all >&2; printf 'it is %s' \"$(head -1 /etc/canary/all)\" >&2; exit 1";
            cx.add(command(["sh", "-c", leak]).name("leak").only_if(["true"]).after(slow));
        }
        Ok(())
    }
}

pub(crate) fn cluster() -> Result<Cluster> {
    Cluster::new("canary")
        .set(
            CanaryAttributes::FROM_COMMAND,
            Secret::from_command(["cat", "canary.command"])?,
        )
        .appliance(appliance("cage").role(SecretConsumer))
        .hosts(hosts("lab-0-[0-9]").appliance("cage"))
        .build()
}
