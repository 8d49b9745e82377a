//! Docker and Podman.

use super::Step::{Apply, Sh};
use super::Story;
use mesos_iac::prelude::*;

pub(super) const STORIES: &[Story] = &[(
    "podman_network_options_settle",
    &[
        Sh("start_podman"),
        define![
            container_network("wide")
                .podman()
                .option("com.docker.network.driver.mtu", "1400")
                .option("isolate", "true")
        ],
        Apply,
        Sh("podman network inspect wide | grep 1400"),
    ],
)];
