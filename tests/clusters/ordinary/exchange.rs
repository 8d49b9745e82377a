//! Two hosts that need each other's secret token. In the test cases `release-N`, the hosts exchange no tokens and run a
//! rolling update instead.

use super::Selection;
use mesos_iac::prelude::*;

/// Script that records the process ID of the agent, waits until the file `/run/gate` is removed, and prints the token.
const PRINT_TOKEN_AFTER_GATE: &str =
    "echo $PPID >/run/agent; while [ -e /run/gate ]; do sleep 0.05; done; cat /etc/own-token";

#[derive(Debug, Clone)]
struct Token(Observed);

impl Endpoint for Token {}

#[derive(Role, Clone)]
#[role(name = "peer")]
struct Peer;

impl Declares for Peer {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        let source = match cx.get(Selection::CASE)?.as_str() {
            "gated" => output_of(["sh", "-c", PRINT_TOKEN_AFTER_GATE]),
            case if case.starts_with("release-") => return Ok(()),
            _ => content_of("/etc/own-token"),
        };
        let token = cx.observe(source.named("token").secret().early())?;
        cx.expose(Token(token));
        Ok(())
    }

    fn rolling_update(&self, cx: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        Ok(selected_release(cx)?.map(|_| RollingUpdate::one_at_a_time()))
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        if let Some(release) = selected_release(cx)? {
            cx.add(file("/etc/independent").content(release));
            return Ok(());
        }
        for (peer, Token(token)) in cx.endpoints::<Token>() {
            if peer.name() != cx.host().name() {
                cx.add(file("/etc/peer-token").content(token));
            }
        }
        cx.add(file("/etc/independent").content("applied\n"));
        Ok(())
    }
}

fn selected_release(cx: &Cx<'_>) -> Result<Option<String>> {
    Ok(cx.get(Selection::CASE)?.strip_prefix("release-").map(ToOwned::to_owned))
}

pub(super) fn peers() -> Hosts {
    hosts("peer-[1-2]").os(Os::debian("12")).role(Peer)
}
