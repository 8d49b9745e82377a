mod ansible_mesos;
mod cloud_native_stack;
mod clusterd;
mod directory_service;
mod docker_engine;
mod k3s_join_token;
mod marathon_apps;
mod nginx_workers;
mod photon_agents;
mod php_company;
mod postgresql_replica;
mod rolling_apps;
mod rolling_zookeeper;
mod schema_migration;
mod secrets;
mod stacki_appliances;
mod stacki_mesos;
mod storage_profiles;
mod web_shop;

pub(crate) mod published_role {
    pub(crate) mod cache;
    pub(crate) mod company;
    mod shop;
}
