//! The definitions of the data of release 0.1.2 and later. The variable `DEFINITION` selects one.

mod backups;
mod pulled;
mod staged;
mod windows;

fn main() -> std::process::ExitCode {
    mesos_iac::main(|| match std::env::var("DEFINITION").as_deref() {
        Ok("backups") => backups::cluster(),
        Ok("pulled") => pulled::cluster(),
        Ok("windows") => windows::cluster(),
        _ => staged::cluster(),
    })
}
