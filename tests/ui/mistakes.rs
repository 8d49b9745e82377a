//! Tests the compiler messages for invalid definitions and derives. The full text of each message is compared, so the
//! test depends on the rustc version.

/// Release of rustc that produced the expected compiler messages.
const RUSTC_VERSION: &str = "1.95";

#[test]
fn invalid_code_gets_the_expected_messages() {
    let version = std::process::Command::new("rustc")
        .arg("--version")
        .output()
        .expect("rustc runs");
    let version = String::from_utf8(version.stdout).expect("the version is text");
    if !version.contains(&format!(" {RUSTC_VERSION}.")) {
        assert!(
            std::env::var_os("MESOS_IAC_NO_SKIPS").is_none(),
            "expected rustc {RUSTC_VERSION}, found {version}: update `RUSTC_VERSION` and the messages with TRYBUILD=overwrite"
        );
        eprintln!("skipped: expected rustc {RUSTC_VERSION}, found {version}");
        return;
    }
    // trybuild succeeds if its pattern matches no file.
    assert!(std::fs::read_dir("cases").expect("the cases exist").count() > 100);
    trybuild::TestCases::new().compile_fail("cases/*.rs");
}
