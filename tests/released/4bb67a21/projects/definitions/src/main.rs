//! Definitions that use the additions of the release. The variable `DEFINITION` selects one.

mod kinds;
mod servers;
mod shop;
mod variables;

fn main() -> std::process::ExitCode {
    mesos_iac::main(|| match std::env::var("DEFINITION").as_deref() {
        Ok("backups") => servers::backups(),
        Ok("kinds") => kinds::cluster(),
        Ok("servers") => servers::cluster(),
        Ok("variables") => variables::cluster(),
        _ => shop::cluster(),
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn kinds() {
        mesos_iac::assert_cluster_snapshot!("kinds", super::kinds::cluster());
    }

    #[test]
    fn servers() {
        mesos_iac::assert_grouped_snapshot!("servers", super::servers::cluster());
    }

    #[test]
    fn shop() {
        mesos_iac::assert_grouped_snapshot!("shop", super::shop::cluster());
    }

    #[test]
    fn variables() {
        mesos_iac::assert_grouped_snapshot!("variables", super::variables::cluster());
    }
}
