//! Exchanges files with `age`, `sops` and `ansible-vault`.

use super::Project;

const PLAIN: &str =
    "# shop\ndb:\n  password: \"canary'ä {{ x\"\ntls.key: |\n  canary\n  lines\nlist: [canary, 42]\nempty:\n";

/// Encrypts `plain.yaml` with a real tool, then reads, changes and damages the result.
fn verify_format(store: &str, file: &str, encrypt: &str, decrypt: &str, wrong_key: &str) -> Project {
    let project = Project::with_tools();
    let source = format!("{store}:{file}");
    project.write("plain.yaml", PLAIN);
    project.sh(&format!("{encrypt} plain.yaml >{file}; rm plain.yaml"));
    let values = project.values(&source, &["#db.password", "#tls.key", "#list.1", ""]);
    assert_eq!(values[..3], ["canary'ä {{ x", "canary\nlines", "42"]);
    assert_eq!(
        project.read("calls").lines().count(),
        usize::from(store != "ansible-vault")
    );
    let judge = |file: &str| project.sh(&format!("SOPS_AGE_KEY_FILE=colleague {decrypt} {file}"));
    assert_eq!(values[3], judge(file).trim_end());

    for (key, message) in [
        ("#db.pass", "missing key"),
        ("#db", "a map"),
        ("#empty", "is empty"),
        ("#", "missing path or key"),
    ] {
        project.rejects("", &format!("{source}{key}"), message);
    }
    project.rejects(
        "SOPS_AGE_KEY_FILE=stranger ANSIBLE_VAULT_PASSWORD_FILE=stranger",
        &source,
        wrong_key,
    );
    for damage in ["head -c -30", "sed 4d", "head -c 0"] {
        project.sh(&format!("{damage} {file} | sed /mac:/d >damaged.yaml"));
        project.rejects("", &format!("{store}:damaged.yaml#list.0"), "cannot read the secret");
    }

    project.script("fake-editor", r#"echo 'added: canary' >>"$1""#);
    for file in [file.to_owned(), format!("new-{file}")] {
        project.sh(&format!(
            "shop secrets edit {store}:{file}; shop secrets generate {store}:{file}#db.token"
        ));
        let token = project.values(&format!("{store}:{file}"), &["#db.token"]).remove(0);
        let text = judge(&file);
        assert!(
            token.len() == 32 && text.contains(&token) && text.contains("added: canary"),
            "{text}"
        );
    }
    assert!(judge(file).starts_with("# shop\n"));
    assert_eq!(
        project.values(&source, &["#db.password", "#tls.key", "#list.1"]),
        values[..3]
    );
    project.sh(&format!("shop secrets generate {store}:token {store}:new.json#a.b"));
    assert_eq!(project.values(store, &[":token"]), [judge("token").trim()]);
    assert!(serde_json::from_str::<serde_json::Value>(&judge("new.json")).unwrap()["a"]["b"].is_string());
    project.script("fake-editor", r#"echo 'broken: [canary' >>"$1""#);
    project.fails(&format!("cp {file} before; shop secrets edit {source}"), "invalid YAML");
    project.sh(&format!(
        "cmp {file} before; ! grep -r canary . --exclude-dir=box --exclude-dir=bin"
    ));
    project
}

#[test]
#[ignore = "installs tools"]
fn age_files_are_read_and_written() {
    let project = verify_format(
        "age",
        "s.yaml.age",
        "age -R .age-recipients",
        "age -d -i colleague",
        "no identity matched",
    );
    project.rejects("SOPS_AGE_KEY_FILE=", "age:token", "missing age key");
    project.rejects(
        "mkdir only; cp -d bin/shop only; PATH=only",
        "age:token",
        "missing program `age`",
    );
    let reencrypt = "shop secrets edit --reencrypt age:token";
    project.fails(
        &format!("age-keygen -y stranger >.age-recipients; {reencrypt}"),
        "you could not decrypt",
    );
    project.sh(&format!(
        "age-keygen -y key >>.age-recipients; SOPS_AGE_KEY_FILE= SOPS_AGE_KEY=$(cat key) {reencrypt}"
    ));
    project.sh("age -d -i stranger token; ! age -d -i colleague token");
    project.fails(
        "mkdir -p other/.git; shop secrets generate age:other/token",
        "missing .age-recipients",
    );
}

#[test]
#[ignore = "installs tools"]
fn sops_files_are_read_and_written() {
    let project = verify_format("sops", "s.yaml", "sops encrypt", "sops decrypt", "have a key");
    project.rejects(
        "sed /^tls.key/d s.yaml >cut.yaml;",
        "sops:cut.yaml#list.0",
        "MAC mismatch",
    );
    project.fails(
        "shop secrets generate sops:s.yaml#a_unencrypted",
        "leave this key unencrypted",
    );
    project.script("fake-editor", r#"echo 'TOKEN=canary #1' >>"$1""#);
    project.sh(r"shop secrets edit sops:s.env; printf '[db]\npw=canary\n' >s.ini; sops encrypt -i s.ini");
    assert_eq!(
        project.values("sops:s.", &["env#TOKEN", "ini#db.pw"]),
        ["canary #1", "canary"]
    );
    // The keys of an existing file come from that file, and its other lines stay.
    project.sh(r#"echo 'creation_rules: [{path_regex: none}]' >.sops.yaml; old=$(grep password: s.yaml)
        shop secrets generate sops:s.yaml#more; grep -F "$old" s.yaml; SOPS_AGE_KEY_FILE=colleague sops decrypt s.yaml"#);
    project.fails("shop secrets edit sops:other.yaml", "creation rule");
}

#[test]
#[ignore = "installs tools"]
fn ansible_vault_files_are_read_and_written() {
    let (encrypt, decrypt) = ("ansible-vault encrypt --output -", "ansible-vault decrypt --output -");
    let mut project = verify_format("ansible-vault", "s.yml", encrypt, decrypt, "wrong password");
    project.script("keys-client", r#"echo client >>calls; echo " of $2 ""#);
    project.variables.push((
        "ANSIBLE_VAULT_IDENTITY_LIST",
        "test@stranger, prod@bin/keys-client".into(),
    ));
    project.sh("echo 'a: canary' >p.yml; ansible-vault encrypt --encrypt-vault-id prod p.yml");
    project.sh("shop secrets generate ansible-vault:p.yml#b; grep -q ';1.2;AES256;prod$' p.yml");
    project.sh(&format!("ANSIBLE_VAULT_ID_MATCH=1 {decrypt} p.yml | grep ^b:"));
    assert_eq!(
        project.values("ansible-vault:", &["p.yml#a", "s.yml#added"]),
        ["canary"; 2]
    );
    assert_eq!(project.read("calls"), "client\n");
    project.fails("shop secrets generate ansible-vault:other", "several passwords");
}

#[test]
#[ignore = "installs tools"]
fn inventory_values_become_secrets() {
    let project = Project::with_tools();
    let applied = |inventory: &str| {
        let output = project.sh(&format!(
            "export INVENTORY={inventory}; shop render; shop explain web-1 stored.first; shop apply --sandbox box"
        ));
        assert!(!output.contains("canary"), "{output}");
        ["web-1/etc/first", "web-2/etc/first", "web-1/etc/other-0"].map(|file| project.read(&format!("box/{file}")))
    };
    project.sh(r#"value=$(ansible-vault encrypt_string canary-1)
        printf 'web:\n hosts: {web-1: {}, web-2: {}}\n vars:\n  first: %s\n  others:\n  - %s\n' "$value" "$value" >hosts
        mkdir -p host_vars group_vars/web; ansible-vault encrypt_string canary-2 --name first >host_vars/web-2.yml
        ANSIBLE_VAULT_PASSWORD_FILE= INVENTORY=plain shop check"#);
    assert_eq!(applied("plain"), ["canary-1", "canary-2", "canary-1"]);

    project.write("group_vars/web/vars.yml", "first: '{{ vault_first }}'");
    project.write(
        "group_vars/web/vault.yml",
        "vault_first: !!binary Y2FuYXJ5LTM=\nothers: [0123]\n",
    );
    project.sh("ansible-vault encrypt group_vars/web/vault.yml hosts");
    project.fails("INVENTORY=plain shop check", "read_encrypted");
    project.fails(
        "ANSIBLE_VAULT_PASSWORD_FILE=stranger INVENTORY=encrypted shop check",
        "wrong password",
    );
    assert_eq!(applied("encrypted"), ["canary-3", "canary-2", "0123"]);
    for (text, message) in [
        ("stored.unit: canary", "type `Secret`"),
        ("first: canary{{ x }}", "Jinja template"),
    ] {
        project.script("fake-editor", &format!(r#"echo '{text}' >"$1""#));
        project.fails(
            "shop secrets edit ansible-vault:host_vars/web-1; INVENTORY=encrypted shop check",
            message,
        );
    }
}

#[test]
#[ignore = "installs tools"]
fn errors_of_tools_quote_no_secret() {
    let project = Project::with_tools();
    let hidden = "the rest is hidden";
    for (file, after_edit) in [
        ("plain.env", hidden),
        ("plain.ini", hidden),
        ("plain.yaml", "invalid YAML"),
    ] {
        project.write(file, "canary\n");
        project.rejects("", &format!("age:{file}"), hidden);
        project.rejects("", &format!("sops:{file}"), hidden);
        project.fails(
            &format!("EDITOR='cp {file}' shop secrets edit sops:new-{file}"),
            after_edit,
        );
    }
    project.rejects("SOPS_AGE_KEY_FILE=AGE-SECRET-KEY-1canary", "age:plain.env", hidden);
    project.sh("shop secrets generate sops:s.yaml#a; echo 'b: canary' >>s.yaml");
    project.rejects("", "sops:s.yaml#a", "only sops has changed it");
}

#[test]
#[ignore = "installs tools"]
fn age_finds_the_keys_that_sops_finds() {
    let project = Project::with_tools();
    project.sh(r#"ssh-keygen -q -t ed25519 -N '' -C '' -f id; echo 'a: canary' >s.yaml
        age -R .age-recipients -R id.pub -o s.age s.yaml; sops encrypt -i --age "$(age-keygen -y key),$(cat id.pub)" s.yaml
        mkdir -p .ssh .config/sops/age; echo '# none' >.config/sops/age/keys.txt"#);
    for setting in [
        "SOPS_AGE_KEY=\"$(cat key)\" SOPS_AGE_KEY_FILE=missing",
        "SOPS_AGE_KEY=\"$(cat key) \" SOPS_AGE_KEY_FILE=missing",
        "SOPS_AGE_KEY=invalid SOPS_AGE_KEY_FILE=key",
        "SOPS_AGE_KEY_CMD='cat \"key\"'",
        "SOPS_AGE_KEY_CMD=false SOPS_AGE_SSH_PRIVATE_KEY_FILE=id",
        "SOPS_AGE_SSH_PRIVATE_KEY_CMD='cat id'",
        "SOPS_AGE_KEY_FILE=stranger; cp id .ssh/id_ed25519",
    ] {
        project.sh(&format!(
            "unset SOPS_AGE_KEY_FILE; export {setting}; sops decrypt s.yaml; rm -rf box
            shop apply --sandbox box --set stored.first=age:s.age#a --set 'stored.others=[]'"
        ));
        assert_eq!(project.read("box/web-1/etc/first"), "canary");
    }
}

#[test]
#[ignore = "installs tools"]
fn passwords_are_found_as_ansible_finds_them() {
    let mut project = Project::with_tools();
    project.sh("echo canary >s; ansible-vault encrypt s; printf 'open sesame' >locked
        ANSIBLE_VAULT_PASSWORD_FILE=stranger ansible-vault encrypt locked");
    for list in [
        "dev@password,prod@missing",
        "a@/bin/false,b@$HOME/password",
        "${HOME}/password",
        "a@stranger,b@locked",
    ] {
        project.variables = vec![
            ("ANSIBLE_VAULT_IDENTITY_LIST", list.into()),
            ("ANSIBLE_VAULT_PASSWORD_FILE", String::new()),
        ];
        assert_eq!(
            project.sh("unset ANSIBLE_VAULT_PASSWORD_FILE; ansible-vault decrypt --output - s"),
            "canary\n"
        );
        assert_eq!(project.values("ansible-vault:s", &[""]), ["canary"]);
    }
    let list = "ANSIBLE_VAULT_IDENTITY_LIST=dev@stranger,prod@missing";
    project.rejects(list, "ansible-vault:s", "password file missing");
    project.fails(
        &format!("{list} shop secrets generate ansible-vault:new"),
        "several passwords",
    );
}

#[test]
#[ignore = "installs tools"]
fn sops_files_are_read_under_any_name() {
    let project = Project::with_tools();
    for (file, format, text, key) in [
        (
            "s.yaml.enc",
            "yaml",
            "base: &base {pw: canary}\nb:\n  <<: *base\nc: !!binary /wo=\n",
            "#b.pw",
        ),
        (".env.production", "dotenv", "\u{feff}A=canary\r\nB=b\r\n", "#A"),
        ("s.conf", "ini", "[db]\r\npw=canary\r\n", "#db.pw"),
        ("s.json.enc", "json", r#"{"a": "canary"}"#, "#a"),
        ("whole.enc", "binary", "a: canary\n", "#a"),
    ] {
        let options = format!("--input-type {format} --output-type {format} {file}");
        project.write(file, text);
        project.sh(&format!(
            "sops encrypt -i {options}; EDITOR='sed -i s/canary/canary2/' shop secrets edit sops:{file}"
        ));
        assert_eq!(project.values(&format!("sops:{file}"), &[key]), ["canary2"]);
        assert!(project.sh(&format!("sops decrypt {options}")).contains("canary2"));
    }
    project.sh("shop secrets generate sops:s.yaml.enc#b.new");
    assert_eq!(project.bytes("sops:s.yaml.enc", &["#c"]), [b"\xff\n"]);
}

#[test]
#[ignore = "installs tools"]
fn edit_rejects_values_that_sops_changes() {
    let project = Project::with_tools();
    for (file, text) in [
        ("s.ini", "[db]\npw = canary;def\n"),
        ("s.ini", "[db]\npw = canary#def\n"),
        ("s.ini", "[db]\npw = canary\\\nb = c\n"),
        ("s.yaml", "a: canary\npin: 0123\n"),
        ("s.yaml", "a: canary\npin: [12e3]\n"),
        ("s.json", "{\n\"pin\": 123456789012345678901234}"),
        ("s.env", "B=b\nA=canary\nA=other\n"),
    ] {
        project.write("text", text);
        project.fails(
            &format!("EDITOR='mv text' shop secrets edit sops:{file}"),
            "line 2 of the plain text: sops would change",
        );
        assert!(!project.path(file).exists());
    }
    project.write(
        "text",
        "top=1\n; note\n[db]\npw = `canary;def`\nb: \"canary b\"\nempty =\n",
    );
    project.sh("EDITOR='mv text' shop secrets edit sops:s.ini; EDITOR='sed -i s/top/up/' shop secrets edit sops:s.ini");
    assert_eq!(
        project.values("sops:s.ini#db.", &["pw", "b"]),
        ["canary;def", "canary b"]
    );
}
