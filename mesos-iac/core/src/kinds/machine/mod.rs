//! Settings of the whole machine: its name, time zone, locales, kernel and SELinux policy.

mod hostname;
mod kernel_module;
mod locale;
mod selinux_boolean;
mod selinux_context;
mod selinux_mode;
mod selinux_port;
mod sysctl;
mod timezone;

pub use hostname::{Hostname, HostnameBuilder, hostname};
pub use kernel_module::{KernelModule, KernelModuleBuilder, kernel_module};
pub use locale::{Locale, LocaleBuilder, locale};
pub use selinux_boolean::{SelinuxBoolean, SelinuxBooleanBuilder, selinux_boolean};
pub use selinux_context::{SelinuxContext, SelinuxContextBuilder, selinux_context};
pub use selinux_mode::{SelinuxMode, SelinuxModeBuilder, selinux_mode};
pub use selinux_port::{SelinuxPort, SelinuxPortBuilder, selinux_port};
pub use sysctl::{Sysctl, SysctlBuilder, sysctl};
pub use timezone::{Timezone, TimezoneBuilder, timezone};
