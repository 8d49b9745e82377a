use crate::Case;
use mesos_iac::prelude::*;

pub(crate) const CASES: &[Case] = &[
    ("vendor_repository", |cx| {
        cx.add(signed_repository());
        Ok(())
    }),
    ("vendor_repository_replaced", |cx| {
        cx.add(signed_repository());
        cx.add(file("/etc/apt/sources.list.d/vendor.list").absent());
        Ok(())
    }),
    ("repository_addresses", |cx| {
        cx.add(apt_repository("root").uri("file:/srv/own").suite("/").unsigned());
        cx.add(
            apt_repository("architecture")
                .uri("file:/srv/$(ARCH)//")
                .suite("./")
                .unsigned(),
        );
        Ok(())
    }),
    ("dependency", |cx| {
        cx.add(package("own-library"));
        Ok(())
    }),
    ("installed_provider", |cx| {
        cx.add(package("own-renamed"));
        Ok(())
    }),
    ("single_provider", |cx| {
        cx.add(package("own-old-name"));
        Ok(())
    }),
    ("many_providers", |cx| {
        cx.add(package("own-choice"));
        Ok(())
    }),
    ("locked", |cx| {
        cx.add(package("own-locked"));
        Ok(())
    }),
    ("removed_while_locked", |cx| {
        cx.add(package("own-locked").absent());
        Ok(())
    }),
    ("version_without_epoch", |cx| {
        // The repository has version `1:2.0-1`, so requesting `2.0-1` without the epoch `1:` must fail. Add an apt pin
        // for an unrelated package, to test that the pin does not hide this error.
        cx.add(apt_pin("other").package("own-other").version("1.*").priority(900));
        cx.add(package("own-versioned").version("2.0-1"));
        Ok(())
    }),
    ("held", |cx| {
        cx.add(package("own-versioned").version("1:2.0-1"));
        Ok(())
    }),
    ("needs_held", |cx| {
        cx.add(package("own-needs-new"));
        Ok(())
    }),
    ("proxy", |cx| {
        cx.add(package("curl"));
        cx.add(
            apt_repository("proxied")
                .uri("http://packages.example/own")
                .suite("./")
                .unsigned(),
        );
        cx.add(
            download("/srv/proxied")
                .url("http://files.example/own/text")
                .sha256("b9e68e1bea3e5b19ca6b2f98b73a54b73daafaa250484902e09982e07a12e733"),
        );
        Ok(())
    }),
    ("verified_by_package", |cx| {
        cx.add(package("own-tools"));
        cx.add(file("/etc/own.conf").content("valid\n").verify(["own-check", "{}"]));
        cx.add(
            command(["own-check", "/etc/own.conf"])
                .name("check")
                .creates("/run/own-checked"),
        );
        cx.add(apt_pin("unrelated").package("own-other").version("1.*").priority(900));
        Ok(())
    }),
    ("verified_by_nothing", |cx| {
        cx.add(
            file("/etc/own-unverified.conf")
                .content("valid\n")
                .verify(["own-missing-check", "{}"]),
        );
        Ok(())
    }),
    ("pin_removed", |cx| {
        cx.add(package("own-blocked"));
        cx.add(apt_pin("blocked").absent());
        Ok(())
    }),
];

fn signed_repository() -> impl Declare {
    apt_repository("own-signed")
        .uri("file:/srv/signed")
        .suite("./")
        .signed_by_file("/usr/share/keyrings/own.gpg")
        .option("Trusted", "yes")
}
