//! The operations that the package managers of all families support.

use crate::model::{PackageChange, PackageFailure, PackageForecast, PackageRequest, SystemError};

type Result<T> = std::result::Result<T, SystemError>;

/// A package database with the tools that change it. The package functions of `ReadSystem` and `System` define the
/// behavior of each method.
pub(super) trait PackageManager {
    fn version(&self, name: &str) -> Result<Option<String>>;
    fn has_version(&self, name: &str, version: &str) -> Result<bool>;
    fn is_unfinished(&self, name: &str) -> Result<bool>;
    fn is_automatic(&self, name: &str) -> Result<bool>;
    fn provider(&self, package: &PackageRequest) -> Result<Option<String>>;
    fn forecast(&self, install: &[PackageRequest], remove: &[String]) -> Result<PackageForecast>;
    fn install(&self, packages: &[PackageRequest]) -> Result<()>;
    fn remove(&self, names: &[String]) -> Result<()>;
    fn keep(&self, name: &str) -> Result<()>;
}

impl PackageForecast {
    /// Adds the simulated changes for `packages`. If the package manager rejects the whole set, accepts as many packages as
    /// possible in order, and records an error for the rest.
    pub(super) fn take<T: Clone>(
        &mut self,
        packages: &[T],
        name: impl Fn(&T) -> String,
        simulate_changes: &dyn Fn(&[T]) -> Result<Vec<PackageChange>>,
    ) -> Result<()> {
        if packages.is_empty() {
            return Ok(());
        }
        let mut accepted = (Vec::new(), Vec::new());
        let mut queue = vec![packages.to_vec()];
        while let Some(group) = queue.pop() {
            let together: Vec<T> = accepted.0.iter().chain(&group).cloned().collect();
            match (simulate_changes(&together), &*group) {
                (Ok(changes), _) => accepted = (together, changes),
                (Err(error), _) if !is_rejection(&error) => return Err(error),
                (Err(error), _) if PackageFailure::of(&error).is_some_and(PackageFailure::affects_all_packages) => {
                    self.refused
                        .extend(group.iter().map(|package| (name(package), error.clone())));
                }
                (Err(error), [single]) if accepted.0.is_empty() => {
                    self.refused.insert(name(single), error);
                }
                (Err(error), [single]) => {
                    // Simulate this package alone, as the run would install it, to get the same error as the run.
                    let error = simulate_changes(&group).err().unwrap_or(error);
                    self.refused.insert(name(single), error);
                }
                (Err(_), group) => {
                    let (first, second) = group.split_at(group.len() / 2);
                    queue.extend([second.to_vec(), first.to_vec()]);
                }
            }
        }
        self.changes.extend(accepted.1);
        Ok(())
    }
}

/// Returns whether the package manager works but rejected the request.
const fn is_rejection(error: &SystemError) -> bool {
    matches!(error, SystemError::Tool { .. } | SystemError::Other(_))
}
