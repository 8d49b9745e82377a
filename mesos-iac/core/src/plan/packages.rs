//! Predicts which versions a package transaction installs, and which undeclared packages it changes.

use super::call_kind::call_kind_catching_panics;
use super::types::PlannedTransaction;
use crate::kinds::Package;
use crate::model::{Catalog, Check, Diff, Edge, Entry, PackageChange, PackageRequest, ReadSystem, SystemError, Work};
use crate::sort::OrderBy as _;
use crate::words::ResourceId;
use std::collections::{BTreeMap, HashMap, HashSet};

/// Predicted result for a declared package.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum PackagePrediction<'c> {
    /// This version will be installed.
    At(String),
    /// An earlier transaction already installs this package as a dependency. Holds the ID of the first declared package
    /// in the preceding transaction.
    InstalledAsDependency(&'c ResourceId),
    /// The package cannot be installed or removed.
    Refused(SystemError),
    /// The host has no package lists yet.
    NoLists,
}

/// Predicted results of all package transactions in a plan.
#[derive(Default)]
pub(super) struct TransactionForecast<'c> {
    predicted: HashMap<&'c ResourceId, PackagePrediction<'c>>,
    members: HashSet<&'c ResourceId>,
    pub(super) transactions: Vec<PlannedTransaction>,
}

/// Declared packages of one transaction.
#[derive(Default)]
struct TransactionPackages<'c> {
    ids: Vec<&'c ResourceId>,
    install: Vec<(&'c ResourceId, PackageRequest)>,
    remove: Vec<(&'c ResourceId, String)>,
}

impl<'c> TransactionForecast<'c> {
    /// Predicts all transactions. Queries the package manager once per transaction, and not at all if no package would
    /// change.
    pub(super) fn predict(catalog: &'c Catalog, system: &dyn ReadSystem, excluded: &HashSet<ResourceId>) -> Self {
        let mut forecast = Self::default();
        let mut known = Vec::<PackageChange>::new();
        let mut install = Vec::<PackageRequest>::new();
        let mut before = None;
        let options = Package::collect_options(&catalog.entries);
        for members in group_into_transactions(catalog, system, excluded).into_values() {
            // The earlier transactions are only simulated, so their packages are not on the host. Keep those packages
            // in `install`, so that this simulation takes them into account.
            install.extend(members.install.iter().map(|(_, request)| request.clone()));
            let remove: Vec<String> = members.remove.iter().map(|(_, name)| name.clone()).collect();
            let mut transaction = PlannedTransaction {
                of: members.ids.iter().map(|id| (*id).clone()).collect(),
                ..PlannedTransaction::default()
            };
            match system.foresee_packages_with(&install, &remove, &options) {
                Ok(prediction) => {
                    for (id, request) in &members.install {
                        let is_dependency = known.iter().any(|change| change.name == request.name);
                        let predicted = match (prediction.refused.get(&request.name), before) {
                            (_, Some(before)) if is_dependency => PackagePrediction::InstalledAsDependency(before),
                            (Some(_), _) if !prediction.has_lists => PackagePrediction::NoLists,
                            (Some(error), _) => PackagePrediction::Refused(error.clone()),
                            (None, _) => match prediction.version(&request.name) {
                                Some(version) => PackagePrediction::At(version.to_owned()),
                                None => continue,
                            },
                        };
                        forecast.predicted.insert(id, predicted);
                    }
                    for (id, name) in &members.remove {
                        if let Some(error) = prediction.refused.get(name) {
                            forecast.predicted.insert(id, PackagePrediction::Refused(error.clone()));
                        }
                    }
                    let is_asked = |change: &PackageChange| {
                        let asked = install.iter().map(|request| &request.name).chain(&remove);
                        asked.into_iter().any(|name| *name == change.name)
                    };
                    let is_new = |change: &&PackageChange| !known.contains(change) && !is_asked(change);
                    transaction.along = prediction.changes.iter().filter(is_new).cloned().collect();
                    transaction.along.order();
                    known = prediction.changes;
                }
                Err(error) => transaction.unknown = Some(error.to_string()),
            }
            before = members.ids.first().copied();
            forecast.members.extend(members.ids);
            forecast.transactions.push(transaction);
        }
        forecast
    }

    pub(super) fn prediction_for(&self, id: &ResourceId) -> Option<&PackagePrediction<'c>> {
        self.predicted.get(id)
    }

    /// Returns the name of the package `id`, and the names of the undeclared packages that change in the same
    /// transaction.
    pub(super) fn names_in_same_transaction(&self, id: &ResourceId) -> Vec<&str> {
        let transaction = self.transactions.iter().find(|transaction| transaction.of.contains(id));
        let along = transaction.into_iter().flat_map(|transaction| &transaction.along);
        let mut names: Vec<&str> = along.map(|change| change.name.as_str()).collect();
        names.extend(self.members.get(id).map(|id| id.key.as_str()));
        names
    }

    /// Returns whether a package is part of a transaction, and the package manager does not refuse it.
    pub(super) fn may_succeed(&self, id: &ResourceId) -> bool {
        self.contains(id) && !matches!(self.prediction_for(id), Some(PackagePrediction::Refused(_)))
    }

    /// Returns whether a package is part of a transaction.
    pub(super) fn contains(&self, id: &ResourceId) -> bool {
        self.members.contains(id)
    }
}

/// Groups the packages that would change into transactions, numbered in the order in which they run. Each package joins
/// the earliest transaction that comes after all package changes that it depends on.
fn group_into_transactions<'c>(
    catalog: &'c Catalog,
    system: &dyn ReadSystem,
    excluded: &HashSet<ResourceId>,
) -> BTreeMap<usize, TransactionPackages<'c>> {
    let mut transactions = BTreeMap::<usize, TransactionPackages<'c>>::new();
    if !catalog.entries.iter().any(may_be_package) {
        return transactions;
    }
    let mut after = HashMap::<&ResourceId, usize>::with_capacity(catalog.entries.len());
    for entry in &catalog.entries {
        let passed = |edge: &Edge| after.get(&edge.on).copied().unwrap_or_default();
        let number = entry.after.iter().map(passed).max().unwrap_or_default();
        let work = if may_be_package(entry) && !excluded.contains(&entry.id) {
            find_needed_change(entry, system)
        } else {
            None
        };
        let needs_transaction = matches!(work, Some(Work::Install(_) | Work::Remove(_)));
        if needs_transaction {
            let members = transactions.entry(number).or_default();
            members.ids.push(&entry.id);
            match work {
                Some(Work::Install(request)) => members.install.push((&entry.id, request)),
                Some(Work::Remove(name)) => members.remove.push((&entry.id, name)),
                _ => {}
            }
        }
        after.insert(&entry.id, number + usize::from(needs_transaction));
    }
    transactions
}

fn may_be_package(entry: &Entry) -> bool {
    matches!(
        entry.resource.behavior().work(&Diff::new()),
        Work::Install(_) | Work::Remove(_)
    )
}

/// Returns the change that a package needs, if any. Ignores a failed check, which is reported elsewhere.
fn find_needed_change(entry: &Entry, system: &dyn ReadSystem) -> Option<Work> {
    let behavior = entry.resource.behavior();
    match call_kind_catching_panics("check", || behavior.check(system)) {
        Ok(Check::Change(diff)) => Some(behavior.work(&diff)),
        _ => None,
    }
}
