//! The definitions of the area `verdicts`. The attribute `test.case` selects a step, as `STORY:INDEX`, or a set of
//! prunable resources, as `prunable:NAME,NAME`.

#[expect(dead_code, reason = "the tests on hosts read the scripts")]
mod stories;

use mesos_iac::prelude::*;

#[derive(Attributes)]
#[attributes(prefix = "test")]
struct Selection {
    case: String,
}

#[derive(Role, Clone)]
#[role(name = "story")]
struct SelectedStep;

impl Declares for SelectedStep {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let case = cx.get(Selection::CASE)?;
        let (name, selection) = case.split_once(':').unwrap_or_default();
        if name == "prunable" {
            let is_selected = |item: &&stories::prunable::Item| selection.split(',').any(|id| id == item.kind);
            stories::prunable::ITEMS
                .iter()
                .filter(is_selected)
                .for_each(|item| (item.declare)(cx));
            return Ok(());
        }
        let mut all = stories::GROUPS.iter().flat_map(|(_, stories)| *stories);
        let steps = all.find(|(story, _)| *story == name).map(|(_, steps)| *steps);
        let step = steps
            .zip(selection.parse().ok())
            .and_then(|(steps, index)| stories::definition_at(steps, index));
        step.ok_or_else(|| Error::message(format!("unknown step {case:?}")))?(cx);
        Ok(())
    }
}

pub(crate) fn cluster() -> Result<Cluster> {
    let hosts = host("judge").os(Os::debian("12")).role(SelectedStep);
    Cluster::new("verdicts").hosts(hosts).build()
}
