//! The read key opens reports and runs, so they must hold no secret.

use super::fixture::{FakeHost, OWN, READ, body, key};
use crate::agent::SecretValue;
use crate::prelude::{Cluster, Role, Secret, file, host};
use crate::pull::format::ObjectKind;
use base64::{Engine as _, engine::general_purpose::STANDARD as BASE64};
use std::fs;

const SECRET: &str = "secret-canary";

#[derive(Role, Clone)]
#[role(name = "keeper")]
#[resource(file("/token").content(Secret::from_env("TOKEN")))]
#[resource(file("/motd").content("plain\n"))]
struct Keeper;

#[test]
fn reports_and_runs_hold_no_secret() {
    let compiled = Cluster::new("shop")
        .hosts(host("web").role(Keeper))
        .build()
        .unwrap()
        .compile()
        .unwrap();
    let (mut fake, mut body) = (FakeHost::enrolled(), body("", false));
    body.catalog = compiled.hosts[0].catalog.clone();
    body.secrets.push(SecretValue {
        source: "env:TOKEN".parse().unwrap(),
        base64: BASE64.encode(SECRET),
    });
    (fake.has_real_worker, fake.settings.repairs_drift) = (true, false);
    fake.save_settings();
    fake.publish_to(OWN, &body);
    fake.tick();
    let [token, motd] = ["web/token", "web/motd"].map(|path| fake.root.path().join(path));
    assert_eq!(fs::read_to_string(&token).unwrap(), SECRET);
    fs::write(token, "other-canary").unwrap();
    fs::write(motd, format!("pasted {SECRET}\n")).unwrap();
    fake.check_drift();
    assert_eq!(fake.report().plan.unwrap().resources.len(), 2);
    for kind in [ObjectKind::REPORT, ObjectKind::RUN] {
        let opened: Vec<u8> = fake
            .bucket()
            .objects
            .values()
            .filter_map(|object| key(READ).open(kind, object).ok())
            .flatten()
            .collect();
        let text = String::from_utf8_lossy(&opened);
        assert!(
            text.contains("/token") && !text.contains("canary") && !text.contains(&BASE64.encode(SECRET)),
            "{text}"
        );
    }
}
