use crate::host::{Host, Test};

pub(crate) const TESTS: &[Test] = &[
    (
        "valid_debian_account_names_are_accepted",
        valid_debian_account_names_are_accepted,
    ),
    ("owners_are_compared_by_numeric_id", owners_are_compared_by_numeric_id),
    ("creates_home_of_existing_user", creates_home_of_existing_user),
    ("plan_fails_if_uid_or_gid_is_in_use", plan_fails_if_uid_or_gid_is_in_use),
    ("new_user_gets_uid_of_removed_one", new_user_gets_uid_of_removed_one),
    ("cron_runs_commands_as_written", cron_runs_commands_as_written),
    (
        "normalized_sysctl_values_are_not_drift",
        normalized_sysctl_values_are_not_drift,
    ),
    (
        "command_reruns_after_service_restart",
        command_reruns_after_service_restart,
    ),
    ("agent_without_secrets_leaks_none", agent_without_secrets_leaks_none),
    ("rotated_secret_is_not_drift", rotated_secret_is_not_drift),
    ("hashed_password_allows_login", hashed_password_allows_login),
    ("commands_receive_secrets_privately", commands_receive_secrets_privately),
];

fn valid_debian_account_names_are_accepted(host: &Host<'_>) {
    host.apply("names");
    assert_eq!(host.sh("stat -c %U:%G /srv/names"), "first.last:Admin\n");
    assert!(host.succeeds("test -f /home/first.last/.profile"));
}

fn owners_are_compared_by_numeric_id(host: &Host<'_>) {
    host.sh("useradd --non-unique --uid 0 --gid 0 toor && groupadd --non-unique --gid 0 wheel");
    host.apply("aliases");
    assert_eq!(host.sh("stat -c %u:%g /srv/alias /srv/aliases"), "0:0\n0:0\n");
    host.program("alias-shell").run(&["plan"], 0);
    host.apply("alias-shell");
    assert_eq!(host.sh("getent passwd toor | cut -d: -f3,7"), "0:/bin/bash\n");
}

fn creates_home_of_existing_user(host: &Host<'_>) {
    host.sh("mkdir /srv/homes && mount -t tmpfs -o ro,mode=755 tmpfs /srv/homes");
    host.assert_apply_fails("home", "/srv/homes");
    host.assert_apply_fails("home", "/srv/homes");
    host.sh("mount -o remount,rw /srv/homes");
    host.apply("home");
    assert_eq!(
        host.sh("cd /srv/homes/homeless && stat -c '%U:%G %a' . .profile"),
        "homeless:homeless 755\nhomeless:homeless 644\n"
    );
}

fn plan_fails_if_uid_or_gid_is_in_use(host: &Host<'_>) {
    host.assert_plan_fails("taken-uid", "uid 0 belongs to user root");
    host.assert_plan_fails("taken-gid", "gid 0 belongs to group root");
    host.sh("useradd --uid 4000 busy && systemd-run --quiet --unit busy --uid busy sleep 600");
    host.assert_plan_fails("busy-uid", "such as sleep (");
    host.assert_plan_fails("busy-removal", "such as sleep (");
    host.assert_plan_fails("primary-group", "primary group of user busy");
    host.sh("systemctl stop busy");
    host.apply("busy-uid");
    host.apply("busy-removal");
}

fn new_user_gets_uid_of_removed_one(host: &Host<'_>) {
    host.sh("useradd --uid 4100 old");
    host.apply("freed-uid");
    assert_eq!(host.sh("id -un 4100"), "a-new\n");
}

fn cron_runs_commands_as_written(host: &Host<'_>) {
    host.apply("cron");
    // cron runs `@reboot` jobs at startup only if `/run/crond.reboot` does not exist. Remove that file and restart
    // cron, to run the jobs without a reboot.
    host.sh("systemctl stop cron; rm -f /run/crond.reboot; systemctl start cron");
    let year = host.sh("date +%Y");
    let output = host.sh("for i in $(seq 50); do test -s /run/cron-job && break; sleep 0.1; done; cat /run/cron-job");
    assert_eq!(output, format!("\\{} 100%\\n", year.trim()));
    assert!(!host.succeeds("journalctl --unit cron | grep 'bad '"));
}

fn normalized_sysctl_values_are_not_drift(host: &Host<'_>) {
    host.sh("mount -o remount,rw /proc/sys");
    host.apply("sysctl");
    assert_eq!(
        host.sh("cd /proc/sys/net/ipv4; cat ip_local_reserved_ports ip_default_ttl; cut -f 1,2 tcp_rmem"),
        "8080-8081,9000\n65\n4096\t131073\n"
    );
}

fn command_reruns_after_service_restart(host: &Host<'_>) {
    host.apply("check-1");
    assert_eq!(host.sh("cat /run/checks"), "checked\n");
    host.apply("check-2");
    assert_eq!(host.sh("cat /run/checks"), "checked\nchecked\n");
}

fn rotated_secret_is_not_drift(host: &Host<'_>) {
    let apply = |password| {
        host.program("secret-file")
            .with_env_var("PASSWORD", password)
            .run(&["apply"], 0)
    };
    apply("first");
    let rotated = apply("second");
    assert!(!rotated.stdout.contains("drift"), "{}", rotated.stdout);
    host.sh("echo x >/srv/secret");
    apply("second").assert_output_contains("drift");
}

fn hashed_password_allows_login(host: &Host<'_>) {
    let logs_in = |user: &str, password: &str| {
        host.succeeds(&format!("echo '{password}' | runuser -u nosudo -- su {user} -c true"))
    };
    host.with_env_var("PASSWORD", "first: pä$$").apply("passwords");
    assert!(logs_in("operator1", "first: pä$$"));
    host.with_env_var("PASSWORD", "second").apply("passwords");
    assert!(logs_in("operator1", "second") && !logs_in("operator1", "first: pä$$"));
    assert!(logs_in("operator2", "first: pä$$"));
}

fn agent_without_secrets_leaks_none(host: &Host<'_>) {
    let program = host.program("secret-and-plain");
    program.clone().with_env_var("PASSWORD", "hunter2").run(&["apply"], 0);
    let status = ["status", "-v", "--without-secrets", "--drift-exitcode"];
    program.run(&status, 0).assert_output_contains("needs a secret");
    host.sh("cat /srv/secret >>/srv/plain");
    let ran = program.run(&status, 2);
    assert!(
        ran.stdout.contains("-(hidden)") && !ran.stdout.contains("hunter2"),
        "{}",
        ran.stdout
    );
}

fn commands_receive_secrets_privately(host: &Host<'_>) {
    let program = host.program("private-data").with_env_var("PASSWORD", "it's secret");
    let ran = program.run(&["apply", "--detailed-exitcode"], 2);
    assert!(!ran.stdout.contains("it's"), "{}", ran.stdout);
    let seen = host.sh("cat /tmp/private");
    let processes = seen.strip_prefix("SELECT 'it''s secret'\nit's secret\nit's secret\n");
    assert!(processes.is_some_and(|processes| !processes.contains("it's")), "{seen}");
    program.run(&["apply", "--detailed-exitcode"], 0);
}
