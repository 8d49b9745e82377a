//! Tests which resources a running service follows for the path of its program.

use crate::compile::catalogs::compile;
use mesos_iac::prelude::*;

fn unpacked(name: &str, to: &str) -> mesos_iac::kinds::ArchiveFilesBuilder {
    archive_files(name)
        .from(format!("/srv/{name}.tar"))
        .without_digest()
        .to(to)
}

fn list_triggers(program: &'static str) -> Vec<String> {
    let compiled = compile(move |cx| {
        cx.add(unpacked("selected", "/opt").only(["selected/bin"]));
        cx.add(unpacked("anywhere", "/opt"));
        cx.add(unpacked("tree", "/opt/tree"));
        cx.add(unpacked("tools", "/usr/local/sbin"));
        cx.add(file("/usr/local/sbin/script").content("#!/bin/sh\n"));
        cx.add(pip_package("django").virtualenv("/opt/venv"));
        cx.add(npm_package("pm2"));
        cx.add(git_checkout("/srv/shop", "https://git.example.org/shop.git"));
        cx.add(pip_package("flask").virtualenv("/srv/shop/venv"));
        cx.add(unit_file("app.service").exec_start([program]));
        cx.add(service("app").running());
    });

    let mut entries = compiled.hosts[0].catalog.resources();
    let service = entries.find(|entry| entry.id.to_string() == "service[app]").unwrap();
    let causes = service.refresh_on.iter().map(|trigger| trigger.on.key.clone());
    causes.filter(|key| !key.ends_with("app.service")).collect()
}

#[test]
fn service_follows_what_installs_its_program() {
    for (program, cause) in [
        ("/opt/selected/bin/app", "selected"),
        ("/opt/tree/app", "tree"),
        ("/usr/local/sbin/tool", "tools"),
        ("/usr/local/sbin/script", "/usr/local/sbin/script"),
        ("/opt/venv/bin/gunicorn", "django"),
        ("/usr/local/bin/pm2", "pm2"),
    ] {
        let causes = list_triggers(program);
        assert!(causes.len() == 1 && causes[0].contains(cause), "{program}: {causes:?}");
    }
    assert_eq!(list_triggers("/srv/shop/venv/bin/flask").len(), 2);
    assert_eq!(list_triggers("/opt/other/app"), [""; 0]);
}
