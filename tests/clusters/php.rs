//! PHP-FPM behind nginx. `--set php.case=WORDS` selects the variant: see `PhpSite` for the words.

use mesos_iac::prelude::*;
use mesos_iac::servers::Database;
use std::time::Duration;

#[derive(Attributes)]
#[attributes(prefix = "php")]
struct Selection {
    /// Words that select the variant, joined by dashes.
    case: String,
}

const POOL: &str = "[www]
user = www-data
listen = 127.0.0.1:9000
pm = dynamic
pm.max_children = 10
pm.min_spare_servers = 1
pm.max_spare_servers = 3
pm.start_servers = ";

const SITE: &str = "location / {
    include fastcgi_params;
    fastcgi_param SCRIPT_FILENAME /srv/index.php;
    fastcgi_pass 127.0.0.1:9000;
}";

/// A site on port 8080. Holds the words of its variant.
#[derive(Role, Clone)]
#[role(name = "php-site")]
pub(crate) struct PhpSite(pub(crate) String);

impl Declares for PhpSite {
    fn rolling_update(&self, _: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        let mut update = RollingUpdate::one_at_a_time().health_check(HostCheck::http(8080, "/"));
        if self.0.contains("relapse") {
            // After the change, this check passes exactly once.
            update = update.health_check(probe(["sh", "-c", "! test -e /etc/relapse || mkdir /run/passed"])?);
        }
        if self.0.contains("archive") {
            update = update.health_check(probe(["grep", "-q", "good", "/opt/site/version"])?);
        }
        Ok(self
            .0
            .contains("rolling")
            .then(|| update.timeout(Duration::from_secs(5))))
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let has = |word| self.0.contains(word);
        let packages = (cx.add(package("php8.2-fpm")), cx.add(package("nginx-light")));
        cx.add(file("/srv/index.php").content("<?php echo 'answer ', 6 * 7;\n"));
        let pool = format!("{POOL}{}\n", if has("broken") { 8 } else { 2 });
        let pool = cx.add(file("/etc/php/8.2/fpm/pool.d/www.conf").content(pool).after(packages));
        let php = service("php8.2-fpm").enabled().running();
        if has("command") {
            cx.add(php.after(pool));
            cx.add(
                command(["systemctl", "reload", "php8.2-fpm"])
                    .refresh_only()
                    .rerun_on(pool),
            );
        } else {
            cx.add(php.reload_on(pool));
        }
        let mistake = if has("typo") { "htp2 on;" } else { "" };
        let mut sites = Vec::new();
        for port in std::iter::once(8080).chain(has("second").then_some(8081)) {
            let text = format!("server {{ listen {port}; {mistake} {SITE} }}\n");
            sites.push(
                cx.add(
                    file(format!("/etc/nginx/conf.d/{port}.conf"))
                        .content(text)
                        .after(packages),
                ),
            );
        }
        cx.add(service("nginx").enabled().running().reload_on(sites));
        if has("archive") {
            let name = if has("faulty") { "faulty" } else { "good" };
            cx.add(archive("/opt/site").from(format!("/srv/{name}.tar")).without_digest());
        }
        if has("relapse") {
            cx.add(file("/etc/relapse").content(""));
        }
        Ok(())
    }
}

#[derive(Role, Clone)]
#[role(name = "php-host")]
struct PhpHost;

impl Declares for PhpHost {
    fn include(&self, cx: &mut IncludeCx<'_>) -> Result<()> {
        let case = cx.get(Selection::CASE)?;
        if case.contains("database") {
            cx.include(Database::new("shop", Secret::from_env("PASSWORD")));
        }
        cx.include(PhpSite(case));
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let case = cx.get(Selection::CASE)?;
        if case.contains("edits") {
            cx.add(line("/etc/motd").content("managed"));
            cx.add(sudo_rule("reload").user("www-data").command("/usr/bin/true"));
        }
        if case.contains("workers") {
            let config = cx.add(file("/etc/workers").content(case));
            for name in (0..10).map(|number| format!("worker-{number}.service")) {
                let unit = unit_file(&name).exec_start(["/bin/sleep", "infinity"]);
                // Each reload waits until all ten have begun.
                let meet = "/bin/sh -c 'touch /run/met/%n; until [ `ls /run/met | wc -l` = 10 ]; do sleep 0.1; done'";
                cx.add(unit.service("ExecReload", meet).service("TimeoutSec", "20"));
                cx.add(service(name).running().reload_on(config));
            }
        }
        Ok(())
    }
}

pub(crate) fn cluster() -> Result<Cluster> {
    Cluster::new("php")
        .hosts(hosts("web-[1-2]").os(Os::debian("12")).role(PhpHost))
        .build()
}
