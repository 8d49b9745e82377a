//! docs/guide/alerts.md

mod line_6 {
fn main() {
use mesos_iac::prelude::*;
use mesos_iac::servers::{AlertSettings, Alertmanager, NodeExporter, Prometheus};

let cluster = Cluster::new("shop")
    .role(NodeExporter)
    .hosts(host("monitor").addr("10.0.0.5").role(Prometheus).role(Alertmanager))
    .set(AlertSettings::MAIL_TO, ["ops@example.org"])
    .set(AlertSettings::SMTP_SERVER, Some("mail.example.org:587".to_owned()))
    .set(AlertSettings::WEBHOOKS, vec![Secret::from_env("ALERT_WEBHOOK")]);
}
}

mod line_53 {
use mesos_iac::prelude::*;
use mesos_iac::servers::{Alert, Metrics};

#[derive(Role, Clone)]
#[role(name = "mail")]
#[expose(Alert::service_down("postfix"))]
#[expose(Metrics::printed_by(["sh", "-c", "echo mail_queue $(find /var/spool/postfix/deferred -type f | wc -l)"]))]
#[expose(Alert::new("MailStuck", "mail_queue{$hosts} > 100").lasting("1h").summary("{{ $value }} mails wait"))]
struct Mail;
}
