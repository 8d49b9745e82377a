//! The built-in resource kinds, one file each.
//!
//! A kind consists of a type for the desired state, a builder for that type, and an `impl Converge` that checks and
//! changes the host. To add a kind, add a file to this directory and export it below.

mod apt_pin;
mod apt_repository;
mod apt_sources;
mod archive;
mod builder;
mod calendar;
mod command;
mod cron;
mod cron_schedule;
mod directory;
mod download;
mod exclusive;
mod existing;
mod file;
mod group;
mod guard;
mod home;
mod installed_agent;
mod limits;
mod openpgp_key;
mod package;
mod parts;
mod reboot;
mod rendered;
mod service;
mod symlink;
mod sysctl;
mod timer;
mod unit_file;
mod user;
mod wait_for;
mod yum_repository;

pub use apt_pin::{AptPinBuilder, apt_pin};
pub use apt_repository::{AptRepository, AptRepositoryBuilder, apt_repository};
pub use archive::{Archive, ArchiveBuilder, archive};
pub use command::{Command, CommandBuilder, Complete, Incomplete, command};
pub use cron::{CronJobBuilder, cron_job};
pub use directory::{Directory, DirectoryBuilder, directory};
pub use download::{Download, DownloadBuilder, download};
pub use file::{File, FileBuilder, file};
pub use group::{Group, GroupBuilder, group};
pub use guard::{Guard, IntoGuard};
pub use installed_agent::{InstalledAgent, InstalledAgentBuilder, installed_agent};
pub use limits::{LimitsBuilder, limits};
pub use package::{Package, PackageBuilder, package};
pub use reboot::{Reboot, RebootBuilder, reboot};
pub use service::{Service, ServiceBuilder, service};
pub use symlink::{Symlink, SymlinkBuilder, symlink};
pub use sysctl::{Sysctl, SysctlBuilder, sysctl};
pub use timer::{TimerBuilder, timer};
pub use unit_file::{UnitFileBuilder, unit_file};
pub use user::{User, UserBuilder, user};
pub use wait_for::{WaitFor, WaitForBuilder, wait_for};
pub use yum_repository::{YumRepository, YumRepositoryBuilder, yum_repository};
