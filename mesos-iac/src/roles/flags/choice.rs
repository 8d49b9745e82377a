use super::{FlagValue, Form, Written};
use std::fmt;

/// Defines enums for flags that accept a fixed set of words.
macro_rules! choices {
    ($($(#[$doc:meta])* $name:ident { $($(#[$variant_doc:meta])* $variant:ident = $word:literal),+ $(,)? })+) => {$(
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
        pub enum $name {
            $($(#[$variant_doc])* $variant,)+
        }

        impl $name {
            /// Returns the value as it is written in the flag.
            #[must_use]
            pub const fn as_str(self) -> &'static str {
                match self {
                    $(Self::$variant => $word,)+
                }
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(self.as_str())
            }
        }

        impl FlagValue for $name {
            const FORM: Form = Form::Choice;
            const CHOICES: &'static [&'static str] = &[$($word),+];

            fn written(&self) -> Written {
                Written::Text(self.as_str().to_owned())
            }
        }
    )+};
}

choices! {
    /// Minimum level of log messages.
    LoggingLevel {
        /// All messages.
        Info = "INFO",
        /// Warnings and errors.
        Warning = "WARNING",
        /// Errors only.
        Error = "ERROR",
    }

    /// Storage backend for the registry, in which the master records its agents.
    Registry {
        /// Log that is replicated to a quorum of the masters.
        ReplicatedLog = "replicated_log",
        /// Memory of the leading master. The registry is lost when that master stops.
        InMemory = "in_memory",
    }

    /// Policy that decides which role or framework gets the next offer.
    Sorter {
        /// Dominant resource fairness.
        Drf = "drf",
        /// Weighted random choice.
        Random = "random",
    }

    /// Handling of executors that are still running when the agent starts.
    Recover {
        /// Reconnect to the executors.
        Reconnect = "reconnect",
        /// Kill the executors and exit.
        Cleanup = "cleanup",
    }

    /// Policy that determines which configuration changes an agent accepts at a restart while keeping its ID and tasks.
    ReconfigurationPolicy {
        /// The configuration must stay the same.
        Equal = "equal",
        /// The configuration may be extended, for example with new attributes or more resources.
        Additive = "additive",
    }

    /// Mechanism that starts the processes of containers.
    Launcher {
        /// Cgroups and namespaces.
        Linux = "linux",
        /// Plain processes.
        Posix = "posix",
    }

    /// Method that combines image layers into a root file system.
    ImageBackend {
        /// Mounts the layers with aufs.
        Aufs = "aufs",
        /// Bind-mounts the image read-only. Supports only images with a single layer.
        Bind = "bind",
        /// Copies the layers.
        Copy = "copy",
        /// Mounts the layers with overlayfs.
        Overlay = "overlay",
    }
}
