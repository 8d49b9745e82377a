//! Validates the files that `launch` generates, using the real tools that read those files.

use super::project::{Project, installed_tool_path};
use crate::support::{assert_snapshot, repository};

/// Returns a project in which `launch --write-only` has written the files for `provider`. The symbolic link `out` in
/// the project points to the output directory.
fn project_with_generated_files(provider: &str, image: &str) -> Project {
    let project = Project::new();
    let options = format!("--inputs $TESTS/sizes.toml --set machine.provider={provider} --set machine.image={image}");
    project
        .sh(&format!(
            "fleet launch --write-only {options} && ln -s .machines/fleet/providers/{provider} out"
        ))
        .expect(0);
    project.assert_machines_directory_is_private();
    project
}

pub(super) fn cloud_files_match_snapshots() {
    for (provider, image, file) in [
        ("heat", "debian-12", "out/template.json"),
        ("aws", "ami-0123", "out/main.tf.json"),
    ] {
        let project = project_with_generated_files(provider, image);
        let text = project
            .read(file)
            .replace(&project.read(".machines/fleet/machines.id"), "[id]");
        assert!(!text.contains("PRIVATE KEY"));
        assert_snapshot(&format!("machines__{provider}"), text);
    }
}

pub(super) fn each_host_gets_its_own_image_and_login() {
    let project = Project::new();
    project.write(
        "in.toml",
        "[host.node-1]\nuser = 'admin'\nset = { 'machine.image' = 'photon' }\n",
    );
    project
        .sh("fleet launch --write-only --inputs in.toml --set machine.provider=heat --set machine.image=centos")
        .expect(0);
    let read = |file: &str| -> serde_json::Value {
        let text = project.read(&format!(".machines/fleet/providers/heat/{file}"));
        serde_json::from_str(text.trim_start_matches("#cloud-config")).unwrap()
    };
    for (host, image, user) in [("node-1", "photon", "admin"), ("node-2", "centos", "root")] {
        assert_eq!(
            read("template.json")["resources"][format!("server-{host}")]["properties"]["image"],
            image
        );
        let seed = read(&format!("hosts/{host}/user-data"));
        assert_eq!(seed["users"][0]["name"], user);
        // Ubuntu's images have the group `admin`, so cloud-init must not create it.
        assert_eq!(
            seed["users"][0]["primary_group"].as_str(),
            (user == "admin").then_some(user)
        );
        assert_eq!(seed["disable_root"], user != "root");
    }
}

pub(super) fn heat_accepts_examples_and_rejects_wrong_fields() {
    let project = project_with_generated_files("heat", "debian-12");
    let files = std::fs::read_dir(repository().join("examples")).unwrap();
    let names = files.map(|file| file.unwrap().file_name().into_string().unwrap());
    let examples: Vec<String> = names
        .filter_map(|name| name.strip_suffix(".rs").map(ToOwned::to_owned))
        .collect();
    crate::support::build_examples(&examples.iter().map(String::as_str).collect::<Vec<_>>());
    for name in &examples {
        project
            .sh(&format!("{name} launch --write-only --machines examples/{name}"))
            .expect(0);
    }
    let mistakes = [
        ("\"flavor\"", "flavour"),
        ("\"floating_ip_address\"", "floating_address"),
    ];
    for (right, wrong) in mistakes {
        let template = project.read("out/template.json").replace(right, &format!("{wrong:?}"));
        project.write(&format!("out/wrong-{wrong}.json"), template);
    }
    let templates = "out/wrong-*.json out/template.json examples/*/*/providers/heat/template.json";
    let ran = project
        .sh(&format!("/usr/bin/python3 $TESTS/validate_heat.py {templates}"))
        .expect(0);
    let results: Vec<&str> = ran.stdout.lines().collect();
    assert_eq!(results[mistakes.len()..], vec!["accepted"; examples.len() + 1]);
    for (result, (_, wrong)) in results.iter().zip(mistakes) {
        assert!(result.starts_with("rejected") && result.contains(wrong), "{result}");
    }
}

pub(super) fn cloud_init_accepts_generated_seeds() {
    let project = project_with_generated_files("static", "debian-12");
    let cloud_init = format!(
        "PYTHONPATH={0}/lib/python3/dist-packages /usr/bin/python3 {0}/bin/cloud-init",
        installed_tool_path("cloud-init/usr").display()
    );
    let validate = |file: &str| format!("{cloud_init} schema --config-file {file}");
    for host in ["node-1", "node-2"] {
        project.run_and_expect(
            &validate(&format!("out/hosts/{host}/user-data")),
            0,
            "Valid cloud-config",
        );
    }
    project.write(
        "wrong",
        project
            .read("out/hosts/node-1/user-data")
            .replace("ed25519_public", "ed25519_pub"),
    );
    project.run_and_expect(&validate("wrong"), 1, "ed25519_pub");

    let convert = "devel net-convert -p out/hosts/node-1/network-config -k yaml -D debian -O eni -d root";
    project.sh(&format!("{cloud_init} {convert}")).expect(0);
    project.run_and_expect("cat root/etc/network/interfaces.d/*", 0, "address 198.18.0.11/16");
    project.run_and_expect("cat root/etc/udev/rules.d/*", 0, "52:54:00:12:34:ab");
}

pub(super) fn ksvalidator_accepts_generated_kickstart_files() {
    let project = project_with_generated_files("kickstart", "http://198.18.0.1/rocky/9");
    for version in ["RHEL7", "RHEL9"] {
        project
            .sh(&format!("ksvalidator -v {version} out/hosts/*/ks.cfg"))
            .expect(0);
    }
    let file = project.read("out/hosts/node-1/ks.cfg");
    assert!(file.contains("--ip=198.18.0.11 --netmask=255.255.0.0 --gateway=198.18.0.1"));
    assert!(file.contains("\nselinux --enforcing\n"));
    project.write("wrong", file.replace("--netmask", "--mask"));
    project.run_and_expect("ksvalidator -v RHEL9 wrong", 1, "--mask");
}

pub(super) fn aws_provider_accepts_generated_json() {
    let project = project_with_generated_files("aws", "ami-0123");
    let plugins = installed_tool_path("terraform-provider-aws/plugins");
    project
        .sh(&format!("terraform -chdir=out init -plugin-dir={}", plugins.display()))
        .expect(0);
    let validate = "terraform -chdir=out validate -no-color";
    project.run_and_expect(validate, 0, "The configuration is valid.");
    project.write(
        "out/main.tf.json",
        project.read("out/main.tf.json").replace("volume_size", "volume_gib"),
    );
    project.run_and_expect(validate, 1, "volume_gib");
}
