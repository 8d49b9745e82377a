//! Checks the output that the guides quote from the lab. `INSTA_UPDATE=always` updates the pages instead.

use super::site::poll;
use super::transcript::{Shell, Transcript};
use crate::builds;
use crate::group::Group;
use crate::testbed::{DEFAULT_SYSTEM, Testbed};

const LABS: &str = "var/lib/mesos-iac-lab";

pub(super) fn group() -> Group {
    Group::without_hosts("guide")
        .test("pull_guide_is_current", |_| pull_guide_is_current())
        .test("push_guides_are_current", |_| push_guides_are_current())
        .timed()
}

/// A lab with the example cluster after its first `apply`. The lab is removed on drop.
struct ExampleLab {
    shell: Shell,
}

impl ExampleLab {
    fn start() -> Self {
        let system = Testbed::open().unwrap().system(DEFAULT_SYSTEM).unwrap();
        let mut shell = Shell::new(&builds::clusters());
        shell.set("MESOS_IAC_LAB_DIR", shell.path(LABS));
        shell.set("MESOS_IAC_AGENT", builds::agent());
        shell.set("IMAGE", &system.layers[0]);
        shell.set("REPOSITORY", &system.repository);
        let lab = Self { shell };
        lab.shell
            .run(r#"shop lab up --image "$IMAGE" --mount "$REPOSITORY:/srv/apt""#, 0);
        lab.shell.run("shop apply --lab", 0);
        lab
    }

    /// Asserts the answers of `web-1` to `web-4` on port 8080. `-` stands for no answer.
    #[track_caller]
    fn assert_greetings(&self, expected: [&str; 4]) {
        const REQUEST: &str = r#"exec 3<>/dev/tcp/127.0.0.1/8080 && printf "GET /\r\n" >&3 && cat <&3"#;
        let greetings = [1, 2, 3, 4].map(|number| {
            match self
                .shell
                .try_run(&format!("shop lab exec web-{number} -- bash -c '{REQUEST}'"))
            {
                (Some(0), greeting) => greeting,
                _ => "-".to_owned(),
            }
        });
        assert_eq!(greetings, expected);
    }

    /// Publishes the last definition of the guide, and asserts that the output contains `text`.
    #[track_caller]
    fn assert_publishes(&self, text: &str) {
        let output = self.shell.run("shop publish --lab --set shop.greeting=Closed", 0);
        assert!(output.contains(text), "{output}");
    }

    #[track_caller]
    fn await_status(&self, text: &str) {
        poll(text, || {
            self.shell.try_run("shop status --lab --from store").1.contains(text)
        });
    }
}

impl Drop for ExampleLab {
    fn drop(&mut self) {
        self.shell.try_run("shop lab down");
    }
}

fn pull_guide_is_current() {
    let (lab, mut page) = (ExampleLab::start(), Transcript::open("guide/pull.md", true));
    let shell = &lab.shell;
    for command in ["store init", "enroll", "publish", "status"] {
        page.run(shell, command, 0);
    }

    page.run(shell, "publish --lab --to web-1", 0);
    lab.assert_greetings(["Hi", "Welcome", "Welcome", "Welcome"]);
    page.run(shell, "promote", 0);

    page.run(shell, "shop.port=8081", 4);
    lab.assert_greetings(["-", "Hi", "Hi", "Hi"]);
    assert!(
        shell
            .run("shop status --lab --from store", 4)
            .contains("GET / on port 8080")
    );
    assert!(
        shell
            .run("shop history --lab --from store --last 1", 0)
            .contains("  release 3")
    );
    assert!(shell.run("shop rollback --lab", 0).contains("applied on 1 of 1"));
    let status = shell.run("shop status --lab --from store", 0);
    for text in ["release note: back to release 2", "hosts: 4 current"] {
        assert!(status.contains(text), "{status}");
    }
    lab.assert_greetings(["Hi"; 4]);

    shell.run(
        "shop lab exec web-2 -- sh -c 'echo oops >/etc/nginx/conf.d/test.conf'",
        0,
    );
    shell.run("shop publish --lab --set shop.greeting=Hello --undo rollback", 4);
    shell.run("shop lab exec web-2 -- rm /etc/nginx/conf.d/test.conf", 0);
    assert!(
        shell
            .run("shop promote --lab --continue --undo halt", 0)
            .contains("wave 1: web-2")
    );
    lab.assert_greetings(["Hello"; 4]);

    shell.run("shop apply --lab --limit web-1 --set shop.greeting=Closed", 0);
    lab.await_status("1 pushed");
    lab.assert_greetings(["Closed", "Hello", "Hello", "Hello"]);
    lab.assert_publishes("release 6 is complete; applied on 4 of 4 changed hosts");
    lab.await_status("hosts: 4 current");
    lab.assert_greetings(["Closed"; 4]);

    page.run(shell, "--remove --force", 0);
    lab.assert_publishes("release 7 is current");
    shell.run("shop enroll --lab web-4", 0);
    lab.assert_publishes("release 8 is complete; applied on 1 of 1 changed hosts");

    shell.run(
        &format!("rm {LABS}/cluster-shop/pull/shop.pull/private/publish-*.key"),
        0,
    );
    assert!(shell.run("shop publish --lab", 1).contains("missing publish key"));
    page.run(shell, "store rotate publish", 0);
    lab.assert_publishes("release 9 is complete; applied on 4 of 4 changed hosts");
    lab.await_status("hosts: 4 current");
    page.finish();
}

fn push_guides_are_current() {
    let mut lab = ExampleLab::start();
    let mut page = Transcript::open("guide/rolling-updates.md", true);
    page.run(&lab.shell, "shop.port=8081", 4);
    lab.assert_greetings(["Welcome"; 4]);
    page.finish();

    let mut page = Transcript::open("guide/recovery.md", true);
    lab.shell.set("CLUSTER", "shop_with_lockout");
    page.run(&lab.shell, "apply", 4);
    lab.shell.run("shop run --lab web-1 -- true", 0);
    page.finish();
}
