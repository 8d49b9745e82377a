//! A small cluster for tests of failures, such as hanging, disconnected or mismatched hosts.

use mesos_iac::prelude::*;

/// Default greeting. The tests also build the program with another greeting, to test an edited definition.
const GREETING: &str = match option_env!("LAB_GREETING") {
    Some(edited) => edited,
    None => "hello",
};

/// Attributes that the tests change between runs.
#[derive(Attributes)]
#[attributes(prefix = "lab")]
struct LabAttributes {
    /// Text to write to `/etc/lab/greeting`.
    #[attr(default = GREETING.to_owned())]
    greeting: String,
    /// Duration in seconds of a slow step in the middle of the run. 0 omits the step.
    #[attr(default = 0)]
    pause: u32,
}

/// Role that writes a greeting file. If `lab.pause` is set, the role then sleeps and writes a second file.
#[derive(Role, Clone)]
#[role(name = "greeter")]
struct Greeter;

impl Declares for Greeter {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        cx.add(directory("/etc/lab"));
        let greeting = cx.add(file("/etc/lab/greeting").content(template!(source = "{{ greeting }}\n", LabAttributes)));
        let pause = cx.get(LabAttributes::PAUSE)?;
        if pause > 0 {
            let slow = command(["sleep".to_owned(), pause.to_string()])
                .name("pause")
                .only_if(["true"]);
            let slow = cx.add(slow.after(greeting));
            cx.add(file("/etc/lab/after-the-pause").content("awake\n").after(slow));
        }
        Ok(())
    }
}

/// Defines the cluster. To test an OS mismatch, the host `foreign` is declared as Ubuntu, but tests give it the address
/// of a Debian host.
///
/// `LAB_HOST_KEY` contains a host key to pin for the first host. The key cannot be hard-coded, because the testbed
/// generates new host keys.
pub(crate) fn cluster() -> Result<Cluster> {
    let lab = Cluster::new("lab")
        .appliance(appliance("greeter").role(Greeter))
        .hosts(hosts("lab-0-[0-9]").appliance("greeter").os(Os::any("debian")))
        .hosts(host("foreign").appliance("greeter").os(Os::ubuntu("24.04")));
    match std::env::var("LAB_HOST_KEY") {
        Ok(pin) => lab
            .hosts_matching("lab-0-0", move |host| host.host_key(pin.clone()))
            .build(),
        Err(_) => lab.build(),
    }
}
