//! Tests the errors for values of the wrong type in an `--inputs` file.

use crate::support::Lab;

#[test]
fn type_errors_suggest_adding_or_removing_quotes() {
    let lab = Lab::new("stacki_mesos");
    for (inputs, expected) in [
        (
            "[host.backend-0-0]\nport = '2222'",
            "must be a number: write 2222 without quotes",
        ),
        (
            "[host.backend-0-0]\naddress = 10",
            "must be a string: write the value in quotes",
        ),
        (
            "[set]\nis_mesos_master = 'true'",
            "hint: write the value without quotes",
        ),
        ("[set]\nmesos_cluster_name = 5", "hint: write the value in quotes"),
    ] {
        std::fs::write(lab.path("lab.toml"), inputs).unwrap();
        let ran = lab.run(&["check", "--inputs", "{lab}/lab.toml"]).expect(1);
        assert!(ran.stderr.contains(expected), "{inputs}: {ran}");
    }
}
