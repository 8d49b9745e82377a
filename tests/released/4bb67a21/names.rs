//! Pins the new names of kinds, lints, attributes, files on real hosts, and JSON fields.

use crate::cf2cff53::command_line::Fields;
use crate::cf2cff53::literals::TEXTS_IN_SOURCES;
use crate::frozen::Frozen;
use crate::pins::assert_kept;
use crate::release_1ed8d685::command_line::list_names;

#[test]
fn kinds_lints_and_attributes_keep_names() {
    assert_kept(
        "4bb67a21/pins/names.txt",
        &list_names(&Frozen::listed("4bb67a21/servers")),
    );
}

#[test]
fn sources_keep_the_texts_for_real_hosts() {
    assert_kept("4bb67a21/pins/literals.txt", &TEXTS_IN_SOURCES);
}

#[test]
fn reviews_keep_json_fields_and_exit_codes() {
    let mut fields = Fields::default();
    fields.record(&Frozen::listed("4bb67a21/variables"), 0, "explain web-1 url");

    let shop = Frozen::listed("4bb67a21/shop").with("4bb67a21/stored/sandbox");
    shop.write("old/web-1/etc/motd", "written by hand\n");
    fields.record(&shop, 0, "plan --sandbox old -o plan.json");
    fields.record(&shop, 0, "show plan.json");
    fields.record(&shop, 4, "status --sandbox sandbox");
    shop.expect(0, "diff --save old.json");
    fields.record(
        &shop,
        0,
        "diff --against-file old.json --set shop.has_extra=false --set shop.release=2",
    );

    shop.write("ansible/hosts", "[web]\nweb-1\n");
    shop.write(
        "ansible/site.yml",
        "- hosts: web\n  serial: 1\n  tasks:\n    - apt: name=nginx\n",
    );
    fields.record(
        &shop,
        3,
        "import ansible ansible --into new --git https://example.org/mesos-iac",
    );
    assert_kept("4bb67a21/pins/json/reviews.txt", &fields.0);
}
