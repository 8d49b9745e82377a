//! Parsers for the configuration files, units, scripts and package versions of a host.

pub(super) mod chronos;
pub(super) mod commands;
pub(super) mod firewall;
pub(super) mod framework;
pub(super) mod haproxy;
pub(super) mod listeners;
pub(super) mod marathon;
pub(super) mod mesos;
pub(super) mod release;
pub(super) mod shell;
pub(super) mod unit;
pub(super) mod zk_url;
pub(super) mod zoo_cfg;
