//! Tests that compiling a cluster rejects invalid settings of systemd units.

use crate::compile::catalogs::compile_errors;
use mesos_iac::prelude::*;

#[test]
fn masked_service_cannot_have_a_unit_file() {
    let text = compile_errors(|cx| {
        cx.add(unit_file("a").exec_start(["/bin/a"]));
        cx.add(service("a").masked());
    });
    assert!(
        text.contains("path /etc/systemd/system/a.service is also declared by"),
        "{text}"
    );
}

#[test]
fn invalid_calendar_event_is_rejected() {
    let text = compile_errors(|cx| {
        cx.add(timer("a").on_calendar("every monday"));
    });
    assert!(
        text.contains("invalid timer schedule \"every monday\": unknown word \"every\", expected a weekday"),
        "{text}"
    );
}
