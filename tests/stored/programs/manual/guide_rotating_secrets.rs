//! docs/guide/rotating-secrets.md

mod line_8 {
use mesos_iac::prelude::*;

#[derive(Role, Clone)]
#[role(name = "checkout")]
#[resource(password = file("/etc/checkout.password").content(Secret::from_env("CHECKOUT_PASSWORD")))]
#[resource(unit_file("checkout.service").exec_start(["/usr/local/bin/checkout"]))]
#[resource(service("checkout").running().restart_on(password))]
struct Checkout;
}
