//! Pins of the release at commit cf2cff53.

pub(crate) mod catalogs;
pub(crate) mod command_line;
pub(crate) mod literals;
mod macros;
pub(crate) mod stored_data;

#[deny(deprecated, reason = "a warning fails the programs that deny warnings")]
#[rustfmt::skip]
mod api {
    mod macro_crate;
    mod paths;
    mod signatures;
}

#[allow(warnings, clippy::all, reason = "frozen code")]
#[rustfmt::skip]
mod examples {
    pub(crate) mod ansible_mesos;
    pub(crate) mod cloud_native_stack;
    pub(crate) mod directory_service;
    pub(crate) mod k3s_join_token;
    pub(crate) mod marathon_apps;
    pub(crate) mod nginx_workers;
    pub(crate) mod photon_agents;
    pub(crate) mod postgresql_replica;
    pub(crate) mod rolling_apps;
    pub(crate) mod rolling_zookeeper;
    pub(crate) mod schema_migration;
    pub(crate) mod secrets;
    #[path = "server_roles/main.rs"]
    pub(crate) mod server_roles;
    pub(crate) mod stacki_appliances;
    pub(crate) mod stacki_mesos;
    pub(crate) mod storage_profiles;
    pub(crate) mod web_shop;
}

#[allow(warnings, clippy::all, reason = "frozen code")]
#[rustfmt::skip]
mod programs {
    pub(crate) mod kinds;
    pub(crate) mod macros;
    pub(crate) mod roles;
}
