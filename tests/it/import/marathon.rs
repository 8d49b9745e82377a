//! Tests of importing apps from Marathon's JSON files and from a running fake Marathon.

use super::{
    assert_every_value_is_reported, marathon_1_4, marathon_1_5, marathon_group, marathon_www, read_fixture,
    read_source_files, unconverted_items,
};
use crate::workloads::fake_marathon::{Behavior, FakeMarathon};
use mesos_iac::import::SourceFile;
use mesos_iac::import::marathon::{convert, convert_server};
use mesos_iac::plan::{Planned, plan};
use mesos_iac::prelude::*;
use mesos_iac::roles::Version;
use mesos_iac::system::{FakeSystem, PlanningSystem};
use mesos_iac::workloads::marathon::app;
use mesos_iac::{Ledger, SecretSource, SecretText};
use serde_json::{Value as Json, json};

#[test]
fn deimos_app_becomes_a_docker_app() {
    let conversion = convert(&read_source_files("marathon", &["www.json"]), None).unwrap();
    let compiled = marathon_www::PROGRAM.verify_and_compile(&conversion);
    assert!(conversion.is_complete());
    assert_every_value_is_reported(&conversion, "www.json", &read_fixture("marathon/www.json"));
    let json = &compiled.deployments[0].workloads[0].json;
    assert_eq!(json["container"]["docker"]["image"], "mhamrah/mesos-sample");
    assert_eq!(
        json!([json["id"], json["cpus"], json["mem"], json["instances"]]),
        json!(["/www", 0.25, 512, 4])
    );
}

#[test]
fn invalid_fields_of_a_group_are_not_imported() {
    let conversion = convert(&read_source_files("marathon", &["group.json"]), None).unwrap();
    let compiled = marathon_group::PROGRAM.verify_and_compile(&conversion);
    assert_every_value_is_reported(&conversion, "group.json", &read_fixture("marathon/group.json"));
    assert_eq!(
        unconverted_items(&conversion),
        [
            "/apps/0/instanses",
            "/apps/1/id",
            "/apps/1/cmd",
            "/apps/1/env/API_TOKEN",
            "/groups/0/dependencies/1",
            "/groups/0/apps/0/cpus"
        ]
    );
    let web = &compiled.deployments[0].workloads[1].json;
    assert_eq!(web["dependencies"], json!(["/shop/db"]));
    assert_eq!(web["fetch"][0]["cache"], true);
}

#[test]
fn dependency_cycle_makes_the_import_incomplete() {
    let apps =
        json!([{ "id": "a", "cmd": "a", "dependencies": ["b"] }, { "id": "b", "cmd": "b", "dependencies": ["a"] }]);
    let conversion = convert(&[SourceFile::new("apps.json", &apps.to_string())], None).unwrap();
    assert!(!conversion.is_complete() && conversion.program.contains("dependency cycle"));
}

#[test]
fn plan_for_imported_running_apps_is_empty() {
    for (minor, program) in [(4, marathon_1_4::PROGRAM), (5, marathon_1_5::PROGRAM)] {
        let fake = FakeMarathon::start_with_version((1, minor));
        let text = read_fixture(&format!("marathon/running-1.{minor}.json"));
        for app in serde_json::from_str::<Json>(&text).unwrap()["apps"].as_array().unwrap() {
            fake.state()
                .apps
                .insert(app["id"].as_str().unwrap().to_owned(), app.clone());
        }
        let login = SecretText::new(b"anna:hunter2".to_vec());
        let mut conversion = convert_server(&format!("http://{}/", fake.addr), Some(&login)).unwrap();
        assert_eq!(fake.state().authorization[0], "Basic YW5uYTpodW50ZXIy");
        assert!(conversion.is_complete(), "{}", conversion.program);
        assert_every_value_is_reported(&conversion, "/v2/apps", &text);

        // The expected program in `tests/imported` uses port 8080, so replace the random port of the fake Marathon.
        conversion.program = conversion
            .program
            .replace(&format!("1], {})", fake.addr.port()), "1], 8080)");
        let catalog = json!(program.verify_and_compile(&conversion).deployments[0].catalogs[0].catalog).to_string();
        assert!(catalog.contains("127.0.0.1:8080"));
        let catalog: Catalog =
            serde_json::from_str(&catalog.replace("127.0.0.1:8080", &fake.addr.to_string())).unwrap();
        let variable = |name: &str| SecretSource::Environment(name.into());
        let system = FakeSystem::new()
            .with_real_http()
            .with_secret(variable("MARATHON_LOGIN"), "anna:hunter2")
            .with_secret(variable("DB_CMD"), "db --password=hunter2")
            .with_secret(variable("SHOP_WEB_DB_PASSWORD"), "hunter2");
        let planned = || {
            plan(&catalog, &PlanningSystem(&system), &Ledger::default())
                .resources
                .into_iter()
                .map(|resource| resource.planned)
        };
        assert_eq!(planned().collect::<Vec<_>>(), [Planned::NoChange, Planned::NoChange]);
        assert!(fake.take_write_requests().is_empty());

        fake.state()
            .apps
            .values_mut()
            .for_each(|app| app["env"]["DRIFT"] = json!("1"));
        assert!(planned().all(|planned| matches!(planned, Planned::WouldChange(_))));
    }
}

#[test]
fn unusable_servers_are_errors() {
    let fake = FakeMarathon::start();
    for (behavior, prefix, expected) in [
        (Behavior::Normal, "http://", "no apps"),
        (Behavior::Normal, "https://", "invalid URL"),
        (Behavior::Normal, "http://anna:hunter2@", "invalid URL"),
        (Behavior::NoLeader, "http://", "status 503"),
        (Behavior::InvalidJson, "http://", "expected JSON with a version"),
        (
            Behavior::RedirectTo(format!("http://{}", fake.addr)),
            "http://",
            "status 307",
        ),
    ] {
        fake.set_behavior(behavior);
        let error = convert_server(&format!("{prefix}{}", fake.addr), None)
            .unwrap_err()
            .to_string();
        assert!(error.contains(expected) && !error.contains("hunter2"), "{error}");
    }
}

#[test]
fn unchecked_json_rejects_bad_json_or_pointer() {
    for (pointer, json, expected) in [
        ("/tty", "yes", "invalid JSON"),
        ("/fetch/0/cache", "true", "invalid pointer"),
    ] {
        let problems = app("/a")
            .cmd("a")
            .unchecked_json(pointer, json)
            .problems(Version::new(1, 5, 0));
        assert!(problems.to_string().contains(expected), "{problems}");
    }
}

#[test]
fn password_among_arguments_becomes_a_secret() {
    let app = json!({ "id": "a", "args": ["mysql", "-phunter2", "shop"] });
    let program = convert(&[SourceFile::new("a.json", &app.to_string())], None)
        .unwrap()
        .program;
    assert!(program.contains(r#"["mysql", "<hidden>", "shop"]"#), "{program}");
    assert!(program.contains(r#".secret_at("/args/1""#), "{program}");
}

#[test]
fn integer_can_have_a_decimal_point() {
    let file = SourceFile::new("a.json", r#"{ "id": "a", "cmd": "a", "instances": 4.0 }"#);
    assert!(convert(&[file], None).unwrap().program.contains(".instances(4)"));
}

#[test]
fn pods_and_group_settings_are_not_imported() {
    let fake = FakeMarathon::start();
    let web = json!({ "id": "/shop/web", "dependencies": ["/db"], "enforceRole": false });
    let shop = json!({ "id": "/shop", "dependencies": [], "enforceRole": true, "groups": [web] });
    let pod = json!({ "environment": { "PASSWORD": "hunter2" }, "id": "/pod" });
    fake.state().responses = [
        ("/v2/groups", json!({ "id": "/", "groups": [shop] })),
        ("/v2/pods", json!([pod])),
    ]
    .into();
    fake.state().apps = [("/db".into(), json!({ "id": "/db", "cmd": "db", "tasksRunning": 1 }))].into();
    let conversion = convert_server(&format!("http://{}", fake.addr), None).unwrap();
    assert_eq!(
        unconverted_items(&conversion),
        [
            "enforceRole of /shop",
            "dependencies of /shop/web",
            "/0/environment/PASSWORD",
            "/0/id"
        ]
    );
    assert!(!conversion.is_complete() && !conversion.program.contains("hunter2"));
    assert!(fake.take_write_requests().is_empty());
}
