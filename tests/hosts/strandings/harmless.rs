//! Tests the runs that look like a lockout or a rejected file, but must stay.

use super::server::Server;
use crate::bed::Bed;
use crate::builds;
use crate::program::Program;

pub(super) fn declared_login_replaces_that_of_the_run(bed: &Bed) {
    let server = Server::new(bed);
    server.changed("no-root", 0).run(&["apply", "--user=root"], 0);
    server.sh("sshd -T | grep -x 'permitrootlogin no'");
    server.changed("no-root", 0).run(&["plan", "--user=root"], 5);
    server.changed("", 0).run(&["apply"], 0);
}

pub(super) fn mode_of_a_large_file_changes(bed: &Bed) {
    let server = Server::new(bed);
    server.sh("truncate -s 70M /opt/large");
    server.changed("large+deny", 0).run(&["apply"], 4);
    assert_eq!(server.sh("stat -c '%a %s' /opt/large"), "644 73400320\n");
    server.changed("large", 0).run(&["apply"], 0);
    assert_eq!(server.sh("stat -c %a /opt/large"), "600\n");
}

pub(super) fn interrupt_keeps_a_harmless_change(bed: &Bed) {
    let server = Server::new(bed);
    server.sh("echo 'touch /run/started; sleep 2' >/opt/step");
    let running = server.changed("dump+grace", 7).start(&["apply"]);
    server.wait_until("test -e /run/started");
    running.interrupt();
    let ran = running.wait();
    server.wait_until_idle();
    assert_eq!(
        server.sh("cat /opt/dump /srv/data/version"),
        "whole\n7\n",
        "{}",
        ran.stdout
    );
}

pub(super) fn allowed_lockout_stays(bed: &Bed) {
    let server = Server::new(bed);
    let program = server.changed("deny", 0);
    program
        .run(&["apply"], 4)
        .assert_output_contains("add `--allow-lockout`");
    program.run(&["apply", "--allow-lockout"], 0);
    server.wait_until_idle();
    assert!(!server.admits_operator());
}

/// Runs a script in the directory of the test. `commit TIME NAME` commits a new file.
fn run_git(bed: &Bed, script: &str) {
    let commit = "commit() { echo $2 >$2; git add .; at $1; git commit -qm $2 $3; }
            at() { export GIT_COMMITTER_DATE=\"170000$1 +0000\" GIT_AUTHOR_DATE=\"170000$1 +0000\"; }";
    let mut shell = std::process::Command::new("sh");
    shell.args(["-ec", &format!("{commit}; {script}")]);
    shell.envs(["GIT_AUTHOR_NAME", "GIT_COMMITTER_NAME", "EMAIL"].map(|name| (name, "a@example.org")));
    assert!(shell.current_dir(bed.path("")).status().unwrap().success(), "{script}");
}

fn in_checkout<'b>(server: &Server<'b>, checkout: &str, version: u64) -> Program<'b> {
    let program = server.changed("", version).with_env_var("CI", "");
    program.in_directory(&server.bed.path(checkout))
}

#[track_caller]
fn assert_checkout_is_refused(server: &Server<'_>, checkout: &str) {
    let (before, program) = (server.sh("cat /srv/data/version"), in_checkout(server, checkout, 99));
    program.run(&["plan"], 0).assert_output_contains("--undo");
    program.run(&["apply"], 4).assert_output_contains("--undo");
    assert_eq!(server.sh("cat /srv/data/version"), before);
}

pub(super) fn unmerged_work_needs_undo(bed: &Bed) {
    let server = Server::new(bed);
    let apply = |checkout, version| drop(in_checkout(&server, checkout, version).run(&["apply"], 0));
    run_git(
        bed,
        "touch Cargo.toml; git init -q -b main first; cd first; mkdir cluster; echo bob >cluster/users; commit 0000 notes; cd ..
        git clone -q --bare first shared.git; git clone -q shared.git anna; git clone -q shared.git ben",
    );

    // Changes outside the package do not count.
    run_git(bed, "echo idea >>anna/notes");
    apply("anna/cluster", 1);
    apply("ben/cluster", 2);

    // Anna applies before she commits, and Ben commits without pulling.
    run_git(
        bed,
        "cd anna; echo bob left >cluster/users; touch -d @1700000100 cluster/users",
    );
    apply("anna/cluster", 3);
    apply("anna/cluster", 4);
    assert_checkout_is_refused(&server, "ben/cluster");
    run_git(
        bed,
        "cd anna; commit 0200 leaver; git push -q; cd ../ben; commit 0300 unrelated",
    );
    assert_checkout_is_refused(&server, "ben/cluster");
    run_git(bed, "cd ben; git pull -q --rebase; git push -q");
    apply("ben/cluster", 5);

    // An uncommitted change may make no difference to the host.
    run_git(bed, "cd anna; git pull -q; echo >>cluster/users");
    apply("anna/cluster", 5);
    apply("ben/cluster", 5);

    // The main branch moves on while Anna's branch waits for a review.
    run_git(
        bed,
        "cd anna; git checkout -qb review; echo eve left >>cluster/users; commit 0400 eve; git push -q origin review
        cd ../ben; git fetch -q; sed -i '1i kim' cluster/users; commit 0500 kim; git push -q",
    );
    apply("anna/cluster", 6);
    assert_checkout_is_refused(&server, "ben/cluster");
    run_git(
        bed,
        "cd anna; at 0450; git commit -q --amend -m reworded; git push -qf origin review; cd ../ben; git fetch -q",
    );
    assert_checkout_is_refused(&server, "ben/cluster");
    run_git(
        bed,
        "cd ben; git merge -q --squash origin/review; commit 0600 squashed; git push -q",
    );
    apply("ben/cluster", 7);

    // The branch replaces a binary file, and its last commit changes no source.
    run_git(
        bed,
        "cd anna; git checkout -q main; git pull -q; git checkout -qb key; printf 'a\\0b' >cluster/key.gpg; commit 0700 key
        commit 0710 readme; git push -qu origin key; cd ../ben; git fetch -q; commit 0800 other; git push -q",
    );
    apply("anna/cluster", 8);
    assert_checkout_is_refused(&server, "ben/cluster");

    // The reviewer merges another key, and deletes the branch. Anna still has her own copy of it.
    run_git(
        bed,
        "cd ben; printf 'c\\0d' >cluster/key.gpg; commit 0900 reviewed; git push -q origin main :key
        cd ../anna; git checkout -q main; git pull -q --prune",
    );
    apply("anna/cluster", 9);
}

pub(super) fn older_checkout_needs_undo(bed: &Bed) {
    let server = Server::new(bed);
    let git = |script: &str| run_git(bed, script);
    let from = |checkout, version| in_checkout(&server, checkout, version);
    let assert_is_refused = |checkout| assert_checkout_is_refused(&server, checkout);

    git(
        "touch Cargo.toml; mkdir plain; git init -q -b main new; cd new; commit 0000 one; git clone -q . ../old; commit 0100 two",
    );
    from("new", 2).run(&["apply"], 0);
    assert_is_refused("old");
    from("old", 1).run(&["apply", "--undo"], 0);
    from("new", 2).run(&["apply"], 0);

    // A colleague commits without pulling, and somebody commits on an old commit.
    git("cd old; commit 0200 unrelated; cd ../new; git checkout -q HEAD~; commit 0200 detached");
    ["old", "new"].into_iter().for_each(assert_is_refused);

    for (version, (checkout, script)) in (3..).zip([
        (
            "new",
            "cd new; git checkout -q main; git checkout -qb work; commit 0300 three",
        ),
        ("new", "cd new; commit 0400 amended --amend"),
        (
            "new",
            "cd new; git checkout -q main; git merge -q --squash work; commit 0500 amended",
        ),
        ("new", "cd new; git checkout -qb review; commit 0600 four"),
        (
            "pulled",
            "cd new; git checkout -q main; git merge -q --squash review; commit 0700 reviewed; git clone -q . ../pulled
            cd ../pulled; commit 0800 five",
        ),
        (
            "shallow",
            "cd pulled; commit 0900 six; git clone -q --depth 1 file://$PWD ../shallow",
        ),
        ("plain", "true"),
    ]) {
        git(script);
        from(checkout, version).run(&["apply"], 0);
    }

    // A colleague pushes a new commit to a stale branch.
    git(
        "git clone -q --bare pulled origin.git; git clone -q origin.git ci; git clone -q origin.git stale
        cd ci; commit 1000 leaver; git push -q
        cd ../stale; git checkout -qb topic; commit 1100 topic; git push -q origin topic",
    );
    from("ci", 10).run(&["apply"], 0);
    assert_is_refused("stale");
    git("cd stale; git fetch -q");
    assert_is_refused("stale");
    git("cd stale; git merge -q --no-commit origin/main; commit 1200 merged; git push -q origin topic");
    from("stale", 11).run(&["apply"], 0);

    // The main branch moves on before it gets the squashed branch.
    git(
        "cd ci; commit 1300 other; git fetch -q; git merge -q --squash origin/topic; commit 1400 squashed; git push -q",
    );
    from("ci", 12).run(&["apply"], 0);

    // One colleague applies before pushing, and another pushes a younger branch.
    git("cd ci; commit 1500 unpushed
        cd ../stale; git fetch -q; git checkout -qb next origin/main; commit 1600 next; git push -q origin next");
    from("ci", 13).run(&["apply"], 0);
    assert_is_refused("stale");

    // A fresh clone has a branch that was reworded after its run.
    git("cd ci; git push -q; git checkout -qb last; commit 1700 draft; git push -q origin last");
    from("ci", 14).run(&["apply"], 0);
    git("cd ci; commit 1800 final --amend; git push -qf origin last; git clone -qb last ../origin.git ../fresh");
    from("fresh", 15).run(&["apply"], 0);

    // The commit of a reverted run can be dropped.
    git("cd fresh; commit 1900 lockout");
    server
        .changed("deny", 16)
        .in_directory(&bed.path("fresh"))
        .run(&["apply"], 4);
    git("cd fresh; git reset -q --hard HEAD~");
    from("fresh", 17).run(&["apply"], 0);

    // A program is not built again after a pull.
    let (built, source) = (builds::clusters(), bed.path("fresh/final"));
    git(&format!(
        "cp -p {} program; echo 'program: {}' >program.d; echo pulled >fresh/final",
        built.display(),
        source.display()
    ));
    let stale = from("fresh", 18).with_executable(&bed.path("program"));
    stale.run(&["apply"], 1).assert_output_contains("build it again");
    git("touch program");
    stale.run(&["apply"], 0);
}

pub(super) fn plan_names_what_keeps_a_directory(bed: &Bed) {
    let server = Server::new(bed);
    server.changed("uploads", 0).run(&["apply"], 0);
    let plan = || server.changed("", 0).run(&["plan"], 0).stdout;
    assert!(!plan().contains("only if it is empty"));

    server.sh("touch /opt/uploads/photo");
    assert!(plan().contains("only if it is empty, but it contains /opt/uploads/photo"));
    server.changed("", 0).run(&["apply", "--prune"], 4);
    server.sh("rm /opt/uploads/photo");
    server.changed("", 0).run(&["apply", "--prune"], 0);
}

pub(super) fn port_in_use_fails_a_reload(bed: &Bed) {
    let server = Server::new(bed);
    server
        .changed("taken-port", 1)
        .run(&["apply"], 4)
        .assert_output_contains("nginx keeps its old settings");
    server.sh("systemctl restart nginx");
    assert_eq!(server.served_version(), Some(0));
}

pub(super) fn late_failure_of_a_restart_is_restored(bed: &Bed) {
    let server = Server::new(bed);
    for (name, is_ready) in [
        ("slow-script", "pgrep -fx 'sleep infinity'"),
        ("slow-server", "bash -c '</dev/tcp/127.0.0.1/8090'"),
        ("slow-part", "bash -c '</dev/tcp/127.0.0.1/8091'"),
    ] {
        server.changed(name, 0).run(&["apply"], 0);
        server.wait_until(is_ready);
        server.changed(name, 2).run(&["apply"], 0);
        let accepted = server.sh(&format!("{is_ready} >/dev/null && cat /opt/{name}"));

        server.changed(name, 3).run(&["apply"], 4);
        server.wait_until(is_ready);
        assert_eq!(server.sh(&format!("cat /opt/{name}")), accepted);
    }
}

pub(super) fn login_is_tested_with_its_new_password(bed: &Bed) {
    let server = Server::new(bed);
    server.sh("echo deploy:old-secret | chpasswd; echo 'deploy ALL=(ALL) ALL' >/etc/sudoers.d/zz");
    let program = server
        .changed("new-password", 3)
        .with_env_var("NEW_PASSWORD", "new-secret");
    let program = program.with_env_var("OLD_PASSWORD", "old-secret");
    program.run(&["apply", "--sudo-password-from=env:OLD_PASSWORD"], 0);
    program.run(
        &["apply", "--detailed-exitcode", "--sudo-password-from=env:NEW_PASSWORD"],
        0,
    );
}

pub(super) fn file_follows_the_password_of_the_login(bed: &Bed) {
    let server = Server::new(bed);
    let apply = |mistake: &str, version, password, status| {
        let program = server.changed(&format!("new-password+password-file+{mistake}"), version);
        program.with_env_var("NEW_PASSWORD", password).run(&["apply"], status);
        let check = "(cat /etc/deploy.password; echo) | runuser -u nosudo -- su deploy -c true";
        assert!(
            server.succeeds(check),
            "{password}: {}",
            server.sh("cat /etc/deploy.password")
        );
        server.sh("cat /etc/deploy.password")
    };
    assert_eq!(apply("", 0, "first-secret", 0), "first-secret");
    assert_eq!(apply("deny", 0, "second-secret", 4), "first-secret");
    assert_eq!(apply("", 1, "third-secret", 4), "third-secret");
    server.sh("systemctl is-active cron");
}

pub(super) fn login_is_tested_before_a_reboot(bed: &Bed) {
    let server = Server::new(bed);
    server.sh("touch /run/reboot-due");
    server.changed("reboot+deny", 1).run(&["apply"], 4);
    assert!(server.succeeds("test -e /run/reboot-due") && server.admits_operator());

    server.changed("reboot+grace", 2).run(&["apply"], 0);
    server.sh("test ! -e /run/reboot-due && sshd -T | grep -x 'logingracetime 90'");
    assert_eq!(server.served_version(), Some(2));
}

pub(super) fn password_of_an_account_is_not_restored(bed: &Bed) {
    let server = Server::new(bed);
    let with = |changes, version, password| server.changed(changes, version).with_env_var("NEW_PASSWORD", password);
    let logs_in = "PGPASSWORD=$(cat /etc/shop.password) psql -h localhost -U shop postgres -c 'select 1'";
    with("unused-database", 0, "first-secret").run(&["apply"], 0);
    with("database", 1, "first-secret").run(&["apply"], 4);
    server.sh("systemctl is-active cron && grep -x none /etc/shop.password && systemctl reset-failed cron");
    with("database", 0, "first-secret").run(&["apply"], 0);

    with("database", 1, "second-secret").run(&["apply"], 4);
    server.sh(&format!(
        "systemctl is-active cron && ! grep misspelled /etc/default/cron && {logs_in}"
    ));
    with("database+deny", 0, "third-secret").run(&["apply"], 4);
    assert!(server.admits_operator());
    server.sh(&format!("grep third /etc/shop.password && {logs_in}"));
}

pub(super) fn rate_limit_of_ufw_reverts_nothing(bed: &Bed) {
    let server = Server::new(bed);
    server.changed("limit", 0).run(&["apply"], 0);
    std::thread::sleep(std::time::Duration::from_secs(31));
    for _ in 0..4 {
        server.changed("limit", 1).run(&["plan"], 0);
    }
    server.changed("limit", 1).run(&["apply"], 0);
    assert_eq!(server.served_version(), Some(1));
}

pub(super) fn large_file_is_sent_only_once(bed: &Bed) {
    let server = Server::new(bed);
    let sent = || {
        server
            .changed("big", 0)
            .run_and_parse_report(&["apply"], 0)
            .summary_number("message_bytes")
    };
    let [first, second] = [sent(), sent()];
    assert!(first > 10_000_000 && second < 20_000, "{first} {second}");
    assert_eq!(server.sh("wc -c </opt/big"), "10000000\n");
}

pub(super) fn byte_order_mark_is_no_part_of_a_secret(bed: &Bed) {
    let server = Server::new(bed);
    bed.write_temp_file("password", "\u{feff}sesame\r\n");
    server.changed("marked-secret", 0).run(&["apply"], 0);
    assert_eq!(server.sh("cat /opt/password"), "sesame");
}
