use crate::Case;
use mesos_iac::prelude::*;

pub(super) const CASES: &[Case] = &[
    ("listed", declare_listed_resources),
    ("web-1", |cx| declare_web_server(cx, "2.4.57")),
    ("web-2", |cx| declare_web_server(cx, "2.4.62")),
];

/// Declares one resource for each word in the environment variable `TESTBED_RESOURCES`.
fn declare_listed_resources(cx: &mut Cx<'_>) -> Result<()> {
    let variable = |name| std::env::var(name).unwrap_or_default();
    let mut packages = Vec::new();
    for word in variable("TESTBED_RESOURCES").split_whitespace() {
        match *word.split('=').collect::<Vec<_>>() {
            ["repository", name, url] => {
                cx.add(yum_repository(name).base_url(url).signed_by(variable("TESTBED_KEY")));
            }
            ["no-repository", name] => {
                cx.add(yum_repository(name).absent());
            }
            ["service", name] => {
                cx.add(service(name).enabled().running().restart_on(packages.clone()));
            }
            ["file", path, content] => {
                cx.add(file(path).content(format!("{content}\n")));
            }
            [name, "from", repository] => packages.push(cx.add(package(name).from_repository(repository))),
            [name, "absent"] => packages.push(cx.add(package(name).absent())),
            [name, version] => packages.push(cx.add(package(name).version(version))),
            [name] => packages.push(cx.add(package(name))),
            _ => return Err(Error::message(format!("invalid resource {word}"))),
        }
    }
    Ok(())
}

/// Declares a web server in a way that works on every Linux family.
#[expect(clippy::unnecessary_wraps, reason = "every case returns a result")]
fn declare_web_server(cx: &mut Cx<'_>, version: &str) -> Result<()> {
    let server = cx.add(
        package("apache2-like")
            .named_on(Family::RPM, "httpd-like")
            .version(version),
    );
    cx.add(package("cron").named_on(Family::RPM, "cronie"));
    cx.add(user("site").system());
    cx.add(directory("/srv/site").owner("site"));
    let page = cx.add(file("/srv/site/index.html").content(format!("{version}\n")));
    cx.add(
        service("apache2-like")
            .named_on(Family::RPM, "httpd-like")
            .enabled()
            .running()
            .restart_on((server, page)),
    );
    Ok(())
}
