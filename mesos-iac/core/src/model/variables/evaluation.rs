//! Remembers the results of expressions, finds circles, and limits the work.
//!
//! Each read of a variable tells the running evaluation whom its value is valid for. A result is then stored for a whole
//! class of hosts, for one host, or for one scope.

use super::definitions::Viewpoint;
use crate::model::Cluster;
use mesos_iac_jinja::{Expression, Node, Program, Stop};
use std::cell::{Cell, RefCell};
use std::collections::{HashMap, HashSet};
use std::path::PathBuf;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Maximum number of evaluations that wait for each other. Each takes space on the stack.
const MAX_CHAIN: usize = 40;

/// Maximum number of template lookups for one template or expression, including those within other lookups.
const MAX_TEMPLATE_LOOKUPS: usize = 20_000;

/// Number of hosts on which an expression may exceed a limit before it is no longer evaluated.
const MAX_ENDLESS_EVALUATIONS: usize = 3;

/// Number of hosts whose own results are kept.
const MAX_HOST_MEMOS: usize = 2000;

/// The size from which a text counts against [`MAX_LARGE_BYTES`].
const LARGE_TEXT_BYTES: usize = 1 << 20;

/// Budget for the large texts that all expressions compute.
const MAX_LARGE_BYTES: usize = 1 << 30;

pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The hosts or the scope for which a result is valid.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Validity {
    #[default]
    Class,
    Host,
    Scope,
}

/// The reads of an evaluation.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Reads {
    pub(super) validity: Validity,
    /// Set for data that may come from a host or an inventory command.
    pub(super) is_untrusted: bool,
}

/// The addresses of an expression or a template.
pub(super) type Subject = [usize; 2];

#[derive(Debug, Default)]
pub(super) struct Memo(Mutex<HashMap<Subject, (Node, Reads)>>);

/// Scopes that resolve each name to the same definition.
#[derive(Debug, PartialEq, Eq, Hash)]
pub(super) struct ViewKey {
    /// The address of the class of the host.
    pub(super) class: usize,
    pub(super) viewpoint: Viewpoint,
    /// The names of the values that are given, such as `item`.
    pub(super) given: Vec<String>,
}

/// The results for one state of one cluster.
#[derive(Debug, Default)]
pub(super) struct Results {
    cluster: u64,
    /// The attributes that not all hosts get from the same place.
    pub(super) varying_attributes: HashSet<String>,
    views: Mutex<HashMap<ViewKey, Arc<Memo>>>,
    /// The results by host and by the address of the memo of the view.
    hosts: Mutex<HashMap<(usize, usize), Arc<Memo>>>,
    endless: Mutex<HashMap<Subject, (usize, Stop)>>,
    large_bytes: AtomicUsize,
    /// The expressions that roles have written, by their text.
    pub(super) expressions: Mutex<HashMap<String, Arc<Expression>>>,
    /// The templates of lookups, by their file and by the first directory of their includes.
    pub(super) programs: Mutex<HashMap<(PathBuf, PathBuf), Arc<Program>>>,
}

struct Frame {
    /// The subject and its memos. `None` for a frame that only collects reads.
    identity: Option<(Subject, [usize; 2])>,
    expression: Option<Arc<Expression>>,
    reads: Reads,
}

thread_local! {
    static RESULTS: RefCell<Option<Arc<Results>>> = const { RefCell::new(None) };
    static CHAIN: RefCell<Vec<Frame>> = const { RefCell::new(Vec::new()) };
    /// The number of template lookups since the chain was empty.
    static TEMPLATE_LOOKUPS: Cell<usize> = const { Cell::new(0) };
}

/// Forgets all results. A compilation must evaluate each expression itself, because it records the facts that it reads.
pub(in crate::model) fn forget_results() {
    RESULTS.set(None);
}

/// Records a read of the running evaluation.
pub(super) fn record(reads: Reads) {
    CHAIN.with_borrow_mut(|chain| {
        if let Some(frame) = chain.last_mut() {
            frame.reads.validity = frame.reads.validity.max(reads.validity);
            frame.reads.is_untrusted |= reads.is_untrusted;
        }
    });
}

pub(super) fn restrict_to(validity: Validity) {
    record(Reads {
        validity,
        is_untrusted: false,
    });
}

pub(super) fn has_read_untrusted() -> bool {
    CHAIN.with_borrow(|chain| chain.last().is_some_and(|frame| frame.reads.is_untrusted))
}

/// Removes the last frame of the chain, also if a filter of the user panics.
struct FrameGuard;

impl Drop for FrameGuard {
    fn drop(&mut self) {
        CHAIN.with_borrow_mut(Vec::pop);
        if CHAIN.with_borrow(Vec::is_empty) {
            TEMPLATE_LOOKUPS.set(0);
        }
    }
}

fn within<T>(frame: Frame, work: impl FnOnce() -> T) -> (T, Reads) {
    CHAIN.with_borrow_mut(|chain| chain.push(frame));
    let _guard = FrameGuard;
    let result = work();
    let reads = CHAIN.with_borrow(|chain| chain.last().map(|frame| frame.reads));
    (result, reads.unwrap_or_default())
}

/// Runs `work`, and returns its reads instead of recording them.
pub(super) fn collecting_reads<T>(work: impl FnOnce() -> T) -> (T, Reads) {
    let frame = Frame {
        identity: None,
        expression: None,
        reads: Reads::default(),
    };
    within(frame, work)
}

/// Returns the failure of a chain that has no room for a further evaluation.
fn check_chain_length() -> Result<(), Stop> {
    match CHAIN.with_borrow(|chain| chain.len() <= MAX_CHAIN) {
        true => Ok(()),
        false => Err(Stop::Limit(format!(
            "variables and lookups refer to each other through more than the allowed {MAX_CHAIN} levels"
        ))),
    }
}

/// Counts a lookup of a template, and returns the failure if there is no room for it.
pub(super) fn start_template_lookup() -> Result<(), Stop> {
    match TEMPLATE_LOOKUPS.replace(TEMPLATE_LOOKUPS.get() + 1) < MAX_TEMPLATE_LOOKUPS {
        true => check_chain_length(),
        false => Err(Stop::Limit(format!(
            "a template or expression needs more than the allowed {MAX_TEMPLATE_LOOKUPS} lookups of templates"
        ))),
    }
}

impl Results {
    pub(super) fn of(cluster: &Cluster) -> Arc<Self> {
        let known = RESULTS.with_borrow(|known| known.clone().filter(|known| known.cluster == cluster.inventory.id));
        known.unwrap_or_else(|| {
            let defaults = cluster.role_defaults();
            let of_roles = defaults.values().flatten().map(|one| one.attribute.to_owned());
            let results = Arc::new(Self {
                cluster: cluster.inventory.id,
                varying_attributes: cluster
                    .narrow_assignments()
                    .map(|one| one.key.clone())
                    .chain(of_roles)
                    .collect(),
                ..Self::default()
            });
            RESULTS.set(Some(Arc::clone(&results)));
            results
        })
    }
}

/// The memos that a scope uses.
#[derive(Debug)]
pub(super) struct Memos {
    pub(super) results: Arc<Results>,
    class: Arc<Memo>,
    host: Arc<Memo>,
    scope: Memo,
    has_given_values: bool,
}

impl Memos {
    pub(super) fn new(results: Arc<Results>, host: usize, view: ViewKey) -> Self {
        let has_given_values = !view.given.is_empty();
        let class = Arc::clone(lock(&results.views).entry(view).or_default());
        let mut hosts = lock(&results.hosts);
        if hosts.len() > MAX_HOST_MEMOS && CHAIN.with_borrow(Vec::is_empty) {
            hosts.clear();
        }
        let host = Arc::clone(hosts.entry((host, Arc::as_ptr(&class).addr())).or_default());
        drop(hosts);
        Self {
            results,
            class,
            host,
            scope: Memo::default(),
            has_given_values,
        }
    }

    fn memo(&self, validity: Validity) -> &Memo {
        match validity {
            Validity::Class => &self.class,
            Validity::Host => &self.host,
            Validity::Scope => &self.scope,
        }
    }

    /// Returns a stored result, and records its reads.
    pub(super) fn recall(&self, subject: Subject) -> Option<Node> {
        let stored = |validity| lock(&self.memo(validity).0).get(&subject).cloned();
        let (node, reads) = [Validity::Class, Validity::Host, Validity::Scope]
            .into_iter()
            .find_map(stored)?;
        record(reads);
        Some(node)
    }

    pub(super) fn store(&self, subject: Subject, node: &Node, reads: Reads) {
        lock(&self.memo(reads.validity).0).insert(subject, (node.clone(), reads));
    }

    /// Returns the value of an expression. Calls `compute` unless the value is known.
    pub(super) fn evaluate(&self, expression: &Arc<Expression>, compute: impl FnOnce() -> Node) -> Node {
        let subject = [Arc::as_ptr(expression).addr(), 0];
        if let Some(node) = self.recall(subject) {
            return node;
        }
        let scope = std::ptr::from_ref(&self.scope).addr();
        let identity = (
            subject,
            [
                Arc::as_ptr(&self.host).addr(),
                if self.has_given_values { scope } else { 0 },
            ],
        );
        if let Err(stop) = self.check_start(identity) {
            // Another scope may reach the expression in a way that has no circle.
            restrict_to(Validity::Scope);
            return Node::Failed(stop);
        }
        let frame = Frame {
            identity: Some(identity),
            expression: Some(Arc::clone(expression)),
            reads: Reads::default(),
        };
        let (node, reads) = within(frame, compute);
        record(reads);
        let node = self.account(subject, node);
        self.store(subject, &node, reads);
        node
    }

    fn check_start(&self, identity: (Subject, [usize; 2])) -> Result<(), Stop> {
        let circle = CHAIN.with_borrow(|chain| {
            let mut frames = chain.iter().skip_while(|frame| frame.identity != Some(identity));
            frames.find_map(|frame| frame.expression.clone())
        });
        if let Some(first) = circle {
            return Err(Stop::Variable(format!(
                "circle of references: {} needs itself",
                first.origin
            )));
        }
        match lock(&self.results.endless).get(&identity.0) {
            Some((MAX_ENDLESS_EVALUATIONS.., stop)) => Err(stop.clone()),
            _ => check_chain_length(),
        }
    }

    fn account(&self, subject: Subject, node: Node) -> Node {
        match &node {
            Node::Failed(stop @ Stop::Limit(_)) => {
                lock(&self.results.endless)
                    .entry(subject)
                    .or_insert_with(|| (0, stop.clone()))
                    .0 += 1;
            }
            Node::Scalar(value) => {
                let bytes = value.as_str().map_or(0, str::len);
                if bytes >= LARGE_TEXT_BYTES
                    && self.results.large_bytes.fetch_add(bytes, Ordering::Relaxed) > MAX_LARGE_BYTES
                {
                    return Node::Failed(Stop::Limit(
                        "the variables have more than the allowed 1 GiB of text".to_owned(),
                    ));
                }
            }
            _ => {}
        }
        node
    }
}
