//! Test definitions for Git checkouts, Python packages and npm packages.

use crate::Case;
use mesos_iac::prelude::*;
use mesos_iac::{GitCheckoutBuilder, PipPackageBuilder};

pub(super) const CASES: &[Case] = &[
    ("branch", |cx| add(cx, shop_checkout().branch("main"))),
    ("tag", |cx| add(cx, shop_checkout().tag("v1"))),
    ("commit", |cx| {
        add(cx, shop_checkout().commit(std::env::var("COMMIT").unwrap_or_default()))
    }),
    ("discard", |cx| add(cx, shop_checkout().discard_local_changes())),
    ("clone-only", |cx| add(cx, shop_checkout().clone_only())),
    ("unknown-branch", |cx| add(cx, shop_checkout().branch("ain"))),
    ("token", |cx| {
        let checkout = git_checkout("/srv/token", "http://127.0.0.1:8000/shop/.git");
        add(cx, checkout.token("robot", Secret::from_env("TOKEN")))
    }),
    ("key", |cx| {
        let checkout = git_checkout("/srv/key", "nosudo@127.0.0.1:/srv/origin/parent").user("deploy");
        let checkout = checkout
            .ssh_key(Secret::from_env("KEY"))
            .known_hosts("/srv/known_hosts");
        add(cx, checkout.submodules().depth(1))
    }),
    ("pip", |cx| add(cx, python_package("Demo.Tool").version("1.0"))),
    ("pip-latest", |cx| add(cx, python_package("Demo.Tool").latest())),
    ("requirements", |cx| {
        cx.add(file("/srv/base.txt").content("demo-tool==2.0  # pinned\n"));
        add(cx, python_package("app").requirements("/srv/app.txt"))
    }),
    ("npm-latest", |cx| {
        add(cx, npm_package("@lab/demo").latest().registry("http://127.0.0.1:8000"))
    }),
    ("npm", |cx| {
        cx.add(package("npm"));
        cx.add(npm_package("@lab/demo").version("1.0.0").source("/srv/demo-1.0.0.tgz"));
        let local = npm_package("@lab/demo").directory("/srv/app").user("nosudo");
        add(cx, local.version("2.0.0").registry("http://127.0.0.1:8000"))
    }),
];

#[expect(clippy::unnecessary_wraps, reason = "a case returns a result")]
fn add(cx: &mut Cx<'_>, resource: impl Declare) -> Result<()> {
    cx.add(resource);
    Ok(())
}

fn shop_checkout() -> GitCheckoutBuilder {
    git_checkout("/srv/shop", "file:///srv/origin/shop")
        .user("nosudo")
        .depth(1)
}

fn python_package(name: &str) -> PipPackageBuilder {
    let package = pip_package(name).virtualenv("/opt/app").user("nosudo");
    package.find_links("/srv/wheels").no_index()
}
