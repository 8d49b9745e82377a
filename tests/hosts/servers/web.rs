//! `Site`, `App` and `PhpPool`.

use super::outside::start_acme;
use super::{PASSWORD, Runs as _, Server as _};
use crate::host::{Host, Test};

pub(super) const TESTS: &[Test] = &[
    ("existing_sites_stay", existing_sites_stay),
    ("hidden_site_is_reported", hidden_site_is_reported),
    ("directives_reach_the_app", directives_reach_the_app),
    ("existing_app_keeps_its_data", existing_app_keeps_its_data),
    ("bad_release_leaves_the_app_running", bad_release_leaves_the_app_running),
    (
        "failed_restart_restores_pruned_files",
        failed_restart_restores_pruned_files,
    ),
    ("pool_runs_beside_existing_php", pool_runs_beside_existing_php),
    (
        "failed_challenge_leaves_the_site_alone",
        failed_challenge_leaves_the_site_alone,
    ),
];

const CONTENT: &str = "mkdir -p /srv/a/static && echo 'site a' >/srv/a/index.html && echo file >/srv/a/static/x";

#[track_caller]
fn get(host: &Host<'_>, name: &str, rest: &str) -> String {
    host.sh(&format!("curl -sS -H 'Host: {name}' 127.0.0.1{rest}"))
}

fn existing_sites_stay(host: &Host<'_>) {
    host.start_with("nginx curl openssl");
    host.sh(CONTENT);
    host.sh(
        "echo 'server { listen 80; server_name old.test; return 200 old; }' >/etc/nginx/sites-enabled/old
        sed -i 's/^http {/& client_max_body_size 1g;/' /etc/nginx/nginx.conf && systemctl reload nginx
        openssl req -x509 -newkey ed25519 -nodes -subj /CN=a.test -keyout /srv/key -out /srv/crt",
    );
    let program = |roles| {
        let program = host.roles(roles).with_env_var("CERTIFICATE", &host.sh("cat /srv/crt"));
        program.with_env_var("TLS_KEY", &host.sh("cat /srv/key"))
    };
    program("tls")
        .stops("sites-enabled/old")
        .assert_output_contains("nginx.conf has settings of its own");
    program("tls without-nginx-config")
        .entries("nginx include=/etc/nginx/sites-enabled/*")
        .converge();
    let works = || {
        assert_eq!(get(host, "old.test", "/"), "old");
        assert_eq!(
            host.sh("curl -sS --cacert /srv/crt --resolve a.test:443:127.0.0.1 https://a.test"),
            "site a\n"
        );
    };
    works();
    host.sh("sed s/old.test/a.test/ /etc/nginx/sites-enabled/old >/etc/nginx/sites-enabled/a");
    program("tls")
        .entries("nginx include=/etc/nginx/sites-enabled/*")
        .stops("hides the site");
    host.prune();
    host.sh("systemctl restart nginx");
    works();
}

fn hidden_site_is_reported(host: &Host<'_>) {
    host.start_with("curl");
    host.sh(CONTENT);
    let program = host.roles("site");
    assert!(!program.apply().stdout.contains("nginx-reach"));
    let address = host.address();
    host.sh(&format!(
        "echo 'server {{ listen {address}; listen 127.0.0.2:80; return 200 own; }}' >/etc/nginx/conf.d/own.conf
        chmod 700 /srv && systemctl restart nginx"
    ));
    assert_eq!(host.sh(&format!("curl -sS -H 'Host: a.test' {address}")), "own");
    assert!(!get(host, "a.test", "/").contains("site a"));
    let run = program.apply();
    run.assert_output_contains(&format!("own.conf has `listen {address}`"))
        .assert_output_contains("www-data cannot enter /srv/a");
    assert!(!run.stdout.contains("127.0.0.2"));

    host.sh(r"cd /etc; echo 'pid /run/nginx.pid; events {} http { server { listen 80; } }' >nginx/own.conf
        printf '[Service]\nExecStart=\nExecStart=/usr/sbin/nginx -c /etc/nginx/own.conf\n' >systemd/system/nginx.service.d/own.conf
        systemctl daemon-reload && systemctl restart nginx");
    program.stops("nginx reads /etc/nginx/own.conf");
}

fn existing_app_keeps_its_data(host: &Host<'_>) {
    host.start_with("curl");
    host.sh(r"set -e; useradd -m -u 4321 echo; install -d -o echo -g echo /var/lib/echo; cd /etc/systemd/system
        runuser -u echo -- sh -c 'echo teapot | tee ~/notes >/var/lib/echo/orders'
        printf '[Service]\nUser=echo\nExecStart=/bin/sleep infinity\n[Install]\nWantedBy=multi-user.target\n' >echo.service
        systemctl enable --now echo");
    let works = || {
        assert!(get(host, "a", ":8081").ends_with(PASSWORD));
        let data = host.sh("runuser -u echo -- sh -c 'id -u; cat ~/notes /var/lib/echo/orders'");
        assert_eq!(data, "4321\nteapot\nteapot\n");
    };
    let program = host.roles("echo");
    program
        .run(&["plan"], 0)
        .assert_output_contains("the service echo already runs as echo");
    program.converge();
    works();
    host.sh(r"cd /etc/systemd/system; mkdir echo.service.d; printf '[Service]\nUser=root\n' >echo.service.d/own.conf; systemctl daemon-reload");
    program
        .apply()
        .assert_output_contains("own.conf overrides the command, the user");
    host.sh("rm -r /etc/systemd/system/echo.service.d && systemctl daemon-reload");
    host.prune();
    host.sh("systemctl restart echo && sleep 1");
    works();
}

fn directives_reach_the_app(host: &Host<'_>) {
    host.start_with("curl");
    host.sh(CONTENT);
    host.sh("seq 1000 >/srv/a/long.txt");
    let options = "nginx access_log=/var/log/nginx/access.log json\nnginx log_format=json '{\"uri\": \"$uri\"}'\n\
        nginx worker_rlimit_nofile=999\nnginx default_type=text/plain\nnginx add_header=X-Host ${host}\nnginx map=$host $zone { default main; }";
    let directives = "proxy_set_header Upgrade $http_upgrade; proxy_set_header Host inner; location /static { }
        location / { add_header X-Zone $zone; }";
    let program = host.roles("echo proxy site-options").entries(options);
    program.with_env_var("DIRECTIVES", directives).converge();
    let answer = get(host, "a.test", "/ -i -H 'Upgrade: websocket'");
    for line in [
        "Upgrade: websocket",
        "Host: inner",
        "X-Forwarded-Proto: http",
        "X-Zone: main",
    ] {
        assert!(answer.contains(line), "{line} is missing:\n{answer}");
    }
    assert_eq!(get(host, "a.test", "/static/x"), "file\n");
    host.sh(r#"grep -F '{"uri": "/static/x"}' /var/log/nginx/access.log"#);
    let upgraded = get(
        host,
        "a.test",
        ":8080/ -H 'Upgrade: websocket' -H 'Connection: upgrade'",
    );
    assert!(
        upgraded.contains("HTTP/1.1") && upgraded.contains("Connection: upgrade"),
        "{upgraded}"
    );
    assert!(get(host, "x.b.test", "/long.txt -i --compressed").contains("Content-Encoding: gzip"));
}

fn bad_release_leaves_the_app_running(host: &Host<'_>) {
    host.start_with("curl");
    let key = "-----BEGIN PRIVATE KEY-----\nMC4CAQAw\\\n\"$x\n-----END PRIVATE KEY-----";
    let program = |token| host.roles("echo").with_env_var("PASSWORD", token);
    program(key).converge();
    program("fatal").fails("runs with its previous settings");
    assert!(get(host, "a", ":8081").ends_with(key));
    program(key).run(&["apply", "--detailed-exitcode"], 0);

    // The run that wrote the bad file is killed before its restart, and the host boots with that file.
    host.sh(r"mkdir /etc/systemd/system/echo.service.d && printf '[Service]\nExecStop=/bin/sleep 20\n' >/etc/systemd/system/echo.service.d/slow.conf
        systemctl daemon-reload");
    let run = program("fatal").start(&["apply"]);
    crate::bed::eventually("the stop", std::time::Duration::from_secs(120), || {
        host.succeeds("pgrep -fx '/bin/sleep 20'")
    });
    host.sh("rm -r /etc/systemd/system/echo.service.d");
    host.bed.operate(mesos_iac::lab::Lab::power_off, &[host.name]);
    run.kill();
    host.bed.operate(mesos_iac::lab::Lab::start, &[host.name]);
    program("fatal").fails("runs with its previous settings");
    assert!(get(host, "a", ":8081").ends_with(key));
}

fn failed_restart_restores_pruned_files(host: &Host<'_>) {
    host.start_with("nginx curl");
    host.sh("echo 'include conf.d/*/site;' >/etc/nginx/conf.d/all.conf");
    host.roles("fragment").converge();

    let failed = host.roles("fragment-typo").run(&["apply", "--prune"], 4);
    failed.assert_output_contains("runs with its previous settings");
    assert_eq!(get(host, "a.test", "/"), "old");

    host.roles("fragment fragment-data").converge();
    let failed = host.roles("fragment-typo").run(&["apply", "--prune"], 4);
    failed.assert_output_contains("but not the pruned user[mapper]");
    host.sh("diff -r /etc/nginx/snippets /srv/snippets && stat -c '%U %a' /srv/map | grep -x 'root 755'");

    host.roles("fragment-moved").run(&["apply", "--prune"], 0);
    assert_eq!(get(host, "a.test", "/"), "new");
    host.sh("[ ! -e /etc/nginx/conf.d/old ] && [ ! -e /var/lib/mesos-iac/undo/log ]");
}

fn pool_runs_beside_existing_php(host: &Host<'_>) {
    host.start_with("php-fpm curl");
    host.sh(r#"mkdir /srv/a; echo secret >/srv/a/.env
        echo '<?php echo posix_getpwuid(posix_geteuid())["name"], " ", ini_get("memory_limit"), " ", getenv("TOKEN");' >/srv/a/index.php"#);
    let own = format!("php{}-fpm", host.sh("ls /etc/php").trim());
    let pid = host.pid_of(&own);
    host.roles("php-typo")
        .fails("PHP ignores the unknown setting memory_limt");
    let program = |limit| host.roles("php").with_env_var("MEMORY_LIMIT", limit);
    program("77M").converge();
    assert_eq!(get(host, "a.test", "/any/path"), format!("shop 77M {PASSWORD}"));
    program("99M").converge();
    assert_eq!(get(host, "a.test", "/index.php/x"), format!("shop 99M {PASSWORD}"));
    for path in ["/.env", "/missing.php"] {
        assert!(get(host, "a.test", path).contains("404 Not Found"), "{path}");
    }
    host.sh(r#"mkdir /srv/a/admin; echo '<?php $m = opcache_get_status()["memory_usage"];
        echo ($m["used_memory"] + $m["free_memory"] + $m["wasted_memory"]) >> 20;' | tee /srv/a/admin/x.php >/srv/a/cache.php"#);
    assert_eq!(get(host, "a.test", "/cache.php"), "200");
    for (location, path) in [("/admin/", "/admin/x.php"), ("/", "/index.php")] {
        let limited = |rule| program("99M").with_env_var("DIRECTIVES", &format!("location {location} {{ {rule} }}"));
        limited("deny all;").apply();
        assert!(get(host, "a.test", path).contains("403 Forbidden"), "{path}");
        limited("allow 127.0.0.1; deny all;").apply();
        assert!(!get(host, "a.test", path).contains('<'), "{path}");
    }
    host.sh("runuser -u shop -- touch /var/lib/php-pools/shop/upload");
    host.roles("")
        .run(&["apply", "--prune"], 0)
        .assert_output_contains("/var/lib/php-pools/shop");
    host.sh("ls /var/lib/php-pools/shop/upload /srv/a/index.php");
    assert_eq!(host.pid_of(&own), pid);
}

fn failed_challenge_leaves_the_site_alone(host: &Host<'_>) {
    host.start_with("curl openssl");
    let outside = host.outside();
    host.sh(CONTENT);
    let server = start_acme(&outside, host, "other.test", 90 * 86_400);
    host.roles("site").converge();
    let program = host.roles("acme").set(&format!("acme.server={server}"));
    program.fails("certificate of a.test");
    assert_eq!(get(host, "a.test", "/"), "site a\n");

    // A site with a certificate keeps it until the new one is issued.
    host.sh("rm /etc/nginx/acme/*; openssl req -x509 -newkey ed25519 -nodes -subj /CN=a.test -keyout /srv/key -out /srv/crt");
    let tls = host.roles("tls").with_env_var("CERTIFICATE", &host.sh("cat /srv/crt"));
    tls.with_env_var("TLS_KEY", &host.sh("cat /srv/key")).apply();
    program.fails("certificate of a.test");
    host.sh("curl -fsS --cacert /srv/crt --resolve a.test:443:127.0.0.1 https://a.test");

    outside.sh(&format!("echo {} a.test >>/etc/hosts; sleep 6", host.address()));
    program.converge();
    let answer = outside.sh("curl -sSiL --cacert /srv/root.pem a.test");
    assert!(
        answer.contains("Strict-Transport-Security") && answer.ends_with("site a\n"),
        "{answer}"
    );

    let live = host.sh("cat /etc/nginx/acme/a.test.pem");
    host.roles("acme")
        .set(&format!("acme.server={server}?staging"))
        .fails("certificate of a.test");
    assert_eq!(host.sh("cat /etc/nginx/acme/a.test.pem"), live);

    let aliased = host.roles("acme-alias").set(&format!("acme.server={server}"));
    aliased.fails("Detail:");
    host.sh(
        "rm /etc/nginx/acme/*.redirects-http; ! systemctl start acme-a.test && ls /etc/nginx/acme/*.redirects-http",
    );

    // After a restart, pebble has another root.
    host.bed.write_file(
        host.name,
        "/usr/local/share/ca-certificates/root.crt",
        "644",
        outside.sh("cat /srv/root.pem").as_bytes(),
    );
    outside.sh("systemctl restart pebble && curl -sk --retry 9 --retry-connrefused https://127.0.0.1:15000/roots/0");
    host.sh("update-ca-certificates");
    host.roles("acme")
        .set(&format!("acme.server={server}?other"))
        .fails("a.test keeps its certificate");
    assert_eq!(host.sh("cat /etc/nginx/acme/a.test.pem"), live);

    host.roles("site").run(&["apply", "--prune"], 0);
    assert_eq!(get(host, "a.test", "/"), "site a\n");
}
