//! Differences between the versions of Marathon.

use crate::roles::Version;
use std::fmt;

/// A Marathon feature. The exact version that added the feature may be unknown, so the fields give a lower and an upper
/// bound.
#[derive(Debug, Clone, Copy)]
pub(super) struct Feature {
    /// Last version (major, minor) that is known to lack the feature.
    last_without: (u16, u16),
    /// First version (major, minor) that is known to have the feature.
    first_with: (u16, u16),
}

/// Known features. Each constant holds the last version known to lack the feature and the first version known to have
/// it. The bounds are based on Marathon's JSON schemas and release history.
impl Feature {
    pub(super) const ACCEPTED_ROLES: Self = Self::new((0, 8), (0, 11));
    pub(super) const AT_PREFIXED_FIELDS: Self = Self::new((1, 5), (1, 6));
    pub(super) const DOCKER_OPTIONS: Self = Self::new((0, 8), (0, 11));
    pub(super) const FETCH: Self = Self::new((0, 11), (0, 15));
    pub(super) const GPUS: Self = Self::new((1, 1), (1, 3));
    pub(super) const HEALTH_CHECK_DELAY: Self = Self::new((1, 3), (1, 4));
    pub(super) const HEALTH_CHECK_PORT: Self = Self::new((0, 11), (0, 15));
    pub(super) const IS_OPERATOR: Self = Self::new((1, 5), (1, 6));
    pub(super) const KILL_GRACE_PERIOD: Self = Self::new((1, 1), (1, 3));
    pub(super) const KILL_SELECTION: Self = Self::new((1, 3), (1, 4));
    pub(super) const LABELS: Self = Self::new((0, 7), (0, 8));
    pub(super) const LAUNCH_DELAY: Self = Self::new((0, 8), (0, 11));
    pub(super) const PORT_MAPPING_NAMES: Self = Self::new((0, 15), (1, 1));
    pub(super) const MAX_PER_OPERATOR: Self = Self::new((1, 1), (1, 2));
    pub(super) const MESOS_CONTAINERS: Self = Self::new((0, 15), (1, 1));
    pub(super) const MESOS_HEALTH_CHECKS: Self = Self::new((1, 3), (1, 4));
    pub(super) const NAMED_NETWORKS: Self = Self::new((1, 1), (1, 3));
    pub(super) const NETWORKS_FIELD: Self = Self::new((1, 4), (1, 5));
    pub(super) const OVER_CAPACITY: Self = Self::new((0, 8), (0, 11));
    pub(super) const PERSISTENT_VOLUMES: Self = Self::new((0, 15), (1, 1));
    pub(super) const PORT_DEFINITIONS: Self = Self::new((0, 15), (1, 1));
    pub(super) const READINESS_CHECKS: Self = Self::new((0, 15), (1, 1));
    pub(super) const RESERVED_NAMES: Self = Self::new((1, 7), (1, 8));

    const fn new(last_without: (u16, u16), first_with: (u16, u16)) -> Self {
        Self {
            last_without,
            first_with,
        }
    }
}

impl fmt::Display for Feature {
    /// Writes a clause for error hints, such as "support was added in 1.4".
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (last_without, first_with) = (self.last_without, self.first_with);
        if last_without.0 == first_with.0 && last_without.1 + 1 == first_with.1 {
            return write!(f, "support was added in {}.{}", first_with.0, first_with.1);
        }
        write!(
            f,
            "support was added after {}.{}, at the latest in {}.{}",
            last_without.0, last_without.1, first_with.0, first_with.1
        )
    }
}

/// Marathon-specific methods of [`Version`].
pub(super) trait MarathonVersion {
    /// Returns whether mesos-iac knows the API of this version. The known versions are 0.7 to 1.11.
    fn has_known_api(self) -> bool;

    /// Returns whether this version uses the JSON format of Marathon 1.5 and later, in which `networks` is a field of
    /// the app and `portMappings` is a field of the container.
    fn has_networks_field(self) -> bool;

    /// Returns whether this version rejects the operator `CLUSTER` without a value. Earlier and later ones accept it.
    fn needs_cluster_value(self) -> bool;

    /// Returns whether this version is known to lack the feature.
    fn lacks(self, feature: Feature) -> bool;

    /// Returns whether this version is known to have the feature.
    fn has(self, feature: Feature) -> bool;
}

const fn major_and_minor(version: Version) -> (u16, u16) {
    (version.major(), version.minor())
}

impl MarathonVersion for Version {
    fn has_known_api(self) -> bool {
        ((0, 7)..=(1, 11)).contains(&major_and_minor(self))
    }

    fn has_networks_field(self) -> bool {
        self.has(Feature::NETWORKS_FIELD)
    }

    fn needs_cluster_value(self) -> bool {
        (Self::new(1, 2, 0)..Self::new(1, 3, 13)).contains(&self)
            || (Self::new(1, 4, 0)..Self::new(1, 4, 8)).contains(&self)
    }

    fn lacks(self, feature: Feature) -> bool {
        major_and_minor(self) <= feature.last_without
    }

    fn has(self, feature: Feature) -> bool {
        major_and_minor(self) >= feature.first_with
    }
}
