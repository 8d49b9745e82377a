//! Tests the first login to new hosts. A new host is configured from a seed: first-boot data that includes an initial
//! host key. Either cloud-init or a kickstart script installs the seed.

use super::project::{Project, installed_tool_path};
use crate::bed::Bed;
use crate::support::write_program;

/// Wrapper script for `ssh` that counts connections. When the count reaches `$KILL_AFTER`, the script kills the cluster
/// program before the program can read the exit status of `ssh`.
const SSH_WRAPPER_THAT_KILLS_CALLER: &str = r#"#!/bin/sh
/usr/bin/ssh "$@"; status=$?
case " $* " in *' -G '*) exit $status ;; esac
echo >>connections
[ "$(wc -l <connections)" != "$KILL_AFTER" ] || kill -s KILL $PPID
exit $status
"#;

/// Runs `test` with a project for the host `first`. The test can prefix a shell command with `$ON_HOST` to run the
/// command on that host without SSH.
fn with_host(bed: &Bed, attributes: &str, test: impl FnOnce(&Project)) {
    let on_host = format!(
        "env -i PATH=/usr/sbin:/usr/bin HOME=/root LANG=C.UTF-8 nsenter --target {} --all --",
        bed.init_pid("first")
    );
    let mut project = Project::new();
    project.variables = vec![("HOSTS", "first".to_owned()), ("ON_HOST", on_host)];
    project.network = vec!["nsenter".to_owned(), bed.network_option()];
    project.write(
        "in.toml",
        format!(
            "[host.first]\naddress = '{}'\n[set]\n{attributes}",
            bed.address("first")
        ),
    );
    test(&project);
}

pub(super) fn seeded_key_is_valid_only_for_first_login(bed: &Bed) {
    with_host(bed, "", |project| {
        let (launch, run) = (
            "fleet launch --inputs in.toml --user admin --yes --wait 30s",
            "fleet run --inputs in.toml",
        );
        // The first login must accept only the host key from the cloud-init seed. The machine still has its old key,
        // because cloud-init has not run yet. `launch` must reject the old key even after `fleet trust`.
        project.sh("fleet trust first --yes --inputs in.toml").expect(0);
        project.run_and_expect(&launch.replace("30s", "0s"), 5, "the machine has not read its seed");
        project.run_and_expect(&format!("{run} -- true"), 1, "has not completed the first login");
        project.sh("$ON_HOST journalctl -u ssh | grep admin").expect(1);

        run_cloud_init(project);
        project.run_and_expect(launch, 0, "first  ready");
        project.run_and_expect(&format!("{run} -- printenv SUDO_USER"), 0, "first  admin");
        project.run_and_expect(
            &format!("{launch} --set machine.image=other"),
            1,
            "cannot change the image",
        );

        // The first login has replaced the seed's host key with a new one. Run cloud-init again, as the next boot
        // would. cloud-init must not restore the seed's key.
        project
            .sh("$ON_HOST sh -c 'cloud-init init && systemctl restart ssh'")
            .expect(0);
        project.run_and_expect(launch, 0, "no machines to create");

        let restore = "cd /etc/ssh; cat >ssh_host_ed25519_key; rm ssh_host_ed25519_key.pub; systemctl restart ssh";
        project
            .sh(&format!("$ON_HOST sh -c '{restore}' <.machines/fleet/seeds/first/key"))
            .expect(0);
        project.run_and_expect(&format!("{run} -- true"), 5, &seeded_host_key_fingerprint(project));
        project.run_and_expect(&format!("{run} --transport openssh -- true"), 5, "cannot verify first");
        project.run_and_expect(launch, 5, "find out why the host key changed");
    });
}

/// Copies Python, cloud-init and the seed to the host, and runs cloud-init with the seed as its only data source.
fn run_cloud_init(project: &Project) {
    let script = format!(
        r#"set -e
        (cd / && tar -c --exclude 'config-3*' --exclude test usr/bin/python3 usr/bin/python3.11 usr/lib/python3.11 \
            usr/lib/*/libexpat.so* usr/lib/*/libffi.so* -C {} usr/bin usr/lib/python3 etc/cloud) | $ON_HOST tar -xC /
        tar -cC .machines/fleet/providers/nocloud/hosts/first . | $ON_HOST sh -ec '
            mkdir -p /var/lib/cloud/seed/nocloud && tar -xC /var/lib/cloud/seed/nocloud
            echo "{{datasource_list: [NoCloud], network: {{config: disabled}},
                cloud_init_modules: [set_hostname, users-groups, ssh]}}" >/etc/cloud/cloud.cfg.d/99-test.cfg
            cloud-init init
            systemctl restart ssh'"#,
        installed_tool_path("cloud-init").display()
    );
    project.sh(&script).expect(0);
}

fn seeded_host_key_fingerprint(project: &Project) -> String {
    let listed = project
        .sh("ssh-keygen -lf .machines/fleet/seeds/first/key")
        .expect(0)
        .stdout;
    listed.split(' ').nth(1).unwrap().to_owned()
}

pub(super) fn launch_continues_after_a_kill_at_each_step(bed: &Bed) {
    with_host(
        bed,
        "'machine.provider' = 'kickstart'\n'machine.image' = 'cdrom'",
        |project| {
            write_program(&project.path("bin/ssh"), SSH_WRAPPER_THAT_KILLS_CALLER.as_bytes());
            let launch = "fleet launch --inputs in.toml --user first.last --identity .ssh/id_ed25519";
            let install = "sed '1,/^%post/d; s/^%end/systemctl restart ssh/' .machines/*/providers/*/hosts/*/ks.cfg | $ON_HOST sh";
            let mut seeds = std::collections::BTreeSet::new();
            for (step, state) in (1..).zip(["seeded", "replacing", "replacing"]) {
                project
                    .sh(&format!("rm -f connections; {launch} --write-only && {install}"))
                    .expect(0);
                project
                    .sh(&format!(
                        "KILL_AFTER={step} {launch} --yes --wait 30s --transport openssh; exit $?"
                    ))
                    .expect(137);
                let records = || project.read(".machines/fleet/machines.json");
                let parsed: serde_json::Value = serde_json::from_str(&records()).unwrap();
                assert!(
                    parsed["machines"][0]["key"].get(state).is_some(),
                    "step {step}: {parsed}"
                );

                project.run_and_expect(&format!("{launch} --wait 30s"), 0, "first  ready");
                let seeded = seeded_host_key_fingerprint(project);
                assert!(!records().contains(&seeded) && seeds.insert(seeded), "step {step}");
                project
                    .sh("fleet run --inputs in.toml -- sh -c '! ls /etc/ssh/mesos-iac*'")
                    .expect(0);
                project.run_and_expect("fleet terminate --yes", 0, "- forget first");
            }
        },
    );
}
