//! Tests the endpoints that roles expose to other roles, and the error for a missing endpoint.

use mesos_iac::prelude::*;

#[derive(Debug, Clone)]
struct ServerAddress(String);

impl Endpoint for ServerAddress {}

#[derive(Role, Clone)]
#[role(name = "watched-server")]
struct WatchedServer;

impl Declares for WatchedServer {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        let address = ServerAddress(cx.addr()?.to_owned());
        cx.expose(address);
        Ok(())
    }

    fn declare(&self, _: &mut Cx<'_>) -> Result<()> {
        Ok(())
    }
}

/// Role that requires a server on the same host.
#[derive(Role, Clone)]
#[role(name = "watcher")]
struct Watcher;

impl Declares for Watcher {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        // The error is returned by the closure of `cx.stage`, while `declare` itself returns `Ok`. The error must still
        // be reported like any other error of the role.
        cx.stage("watch", |cx| match cx.endpoint_here::<ServerAddress>() {
            Some(ServerAddress(own)) => Ok(cx.add(file("/etc/watched").content(own))),
            None => Err(cx.no_endpoint_of(
                |_: &WatchedServer| true,
                Error::message("cannot find the server to watch"),
            )),
        });
        Ok(())
    }
}

#[test]
fn missing_endpoint_is_reported_only_once() {
    let errors = |host: Hosts| {
        let cluster = Cluster::new("x").hosts(host.role(Watcher)).build().unwrap();
        let problems = cluster.compile().unwrap_err();
        let messages: Vec<String> = problems.iter().map(|problem| problem.message.clone()).collect();
        messages
    };
    let errors_of_server = errors(host("a").role(WatchedServer));
    assert_eq!(errors_of_server.len(), 1, "{errors_of_server:?}");
    assert!(
        errors_of_server[0].contains("missing host address"),
        "{errors_of_server:?}"
    );
    assert_eq!(errors(host("a")), ["role watcher: cannot find the server to watch"]);
}
