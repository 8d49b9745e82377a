//! Tests observed values. An observed value is data that a host reads during a run, such as a file's content or a
//! command's output.

mod between_hosts;
mod computing;
mod conditions;
mod options;
mod reading;

use mesos_iac::plan::Planned;
use mesos_iac::prelude::*;
use mesos_iac::testing::{FakeCluster, FakeRun};
use std::sync::Arc;

type DeclareFn = dyn Fn(&mut Cx<'_>) -> Result<()> + Send + Sync;

#[derive(Clone)]
struct SharedDeclareFn(Arc<DeclareFn>);

impl PartialEq for SharedDeclareFn {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

#[derive(Role, Clone)]
#[role(name = "observer")]
struct Observer {
    body: SharedDeclareFn,
}

impl Declares for Observer {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        (self.body.0)(cx)
    }
}

/// Returns a cluster with the single host `web`, whose resources come from `declare`.
pub(super) fn cluster(declare: impl Fn(&mut Cx<'_>) -> Result<()> + Send + Sync + 'static) -> Cluster {
    let body = SharedDeclareFn(Arc::new(declare));
    Cluster::new("values")
        .hosts(host("web").role(Observer { body }))
        .build()
        .unwrap()
}

/// Returns fake hosts for `cluster`. On each host, the file `/in` holds `content`.
fn hosts_with_input(cluster: &Cluster, content: impl AsRef<[u8]>) -> FakeCluster {
    let mut fakes = FakeCluster::new(cluster).unwrap();
    write_file(&mut fakes, "*", "/in", content);
    fakes
}

fn write_file(fakes: &mut FakeCluster, hosts: &str, path: &str, content: impl AsRef<[u8]>) {
    fakes.prepare(hosts, |system| system.with_file(&AbsPath::new(path).unwrap(), &content));
}

fn file_text(fakes: &FakeCluster, host: &str, path: &str) -> Option<String> {
    fakes.host(host).system().text(path)
}

#[track_caller]
fn apply(fakes: &mut FakeCluster) -> Vec<String> {
    let run = fakes.apply();
    assert_eq!(run.failures(), [""; 0]);
    run.changes()
}

/// Returns the reason why a plan cannot predict the change of a resource.
#[track_caller]
fn unknown_reason(run: &FakeRun, host: &str, id: &str) -> String {
    let mut resources = run.plan(host).unwrap().resources.iter();
    match &resources
        .find(|resource| resource.id.to_string() == id)
        .unwrap()
        .planned
    {
        Planned::Unknown { because, .. } => because.to_string(),
        other => panic!("{id}: {other:?}"),
    }
}

#[track_caller]
pub(super) fn assert_contains(text: impl ToString, part: &str) {
    let text = text.to_string();
    assert!(text.contains(part), "missing {part:?} in: {text}");
}
