use super::{apply, assert_contains, cluster, file_text, hosts_with_input, unknown_reason, write_file};
use crate::support::assert_snapshot;
use mesos_iac::ObservedCondition;
use mesos_iac::prelude::*;

type ConditionBuilder = fn(&Observed<i32>) -> ObservedCondition;

/// Conditions to test, each with the elements of `NUMBERS` that satisfy it.
const CONDITIONS: [(ConditionBuilder, &[i32]); 14] = [
    (|n| n.is("09"), &[9]),
    (|n| n.is_not(9), &[-1, 10, 21]),
    (|n| n.is_one_of([9, 21]), &[9, 21]),
    (|n| n.is_one_of([0; 0]), &[]),
    (|n| n.contains(1), &[-1, 10, 21]),
    (|n| n.starts_with(1), &[10]),
    (|n| n.ends_with(1), &[-1, 21]),
    (|n| n.is_less_than(10), &[-1, 9]),
    (|n| n.is_at_most(10), &[-1, 9, 10]),
    (|n| n.is_at_least(10), &[10, 21]),
    (|n| n.is_greater_than(9), &[10, 21]),
    (|n| n.is_at_least(0).and(n.is_not(10)), &[9, 21]),
    (|n| !n.is(9).or(n.is(10).and(n.contains(0))), &[-1, 21]),
    (|n| n.is(n), &NUMBERS),
];
const NUMBERS: [i32; 4] = [-1, 9, 10, 21];

/// Returns a cluster that tests `conditions` on the number in `/in`. If a condition is true, the host writes the index
/// of that condition to `/out`.
fn cluster_with_branches(
    conditions: impl Fn(&Observed<i32>) -> Vec<ObservedCondition> + Send + Sync + 'static,
) -> Cluster {
    cluster(move |cx| {
        let number = cx.observe(content_of("/in").parse())?;
        for (index, condition) in conditions(&number).into_iter().enumerate() {
            cx.when_observed(condition, |cx| cx.add(file("/out").content(format!("{index}\n"))));
        }
        Ok(())
    })
}

#[test]
fn condition_selects_the_branch() {
    for (test, matching) in CONDITIONS {
        let cluster = cluster_with_branches(move |n| vec![!test(n), test(n)]);
        for number in NUMBERS {
            let mut fakes = hosts_with_input(&cluster, number.to_string());
            apply(&mut fakes);
            let expected = format!("{}\n", u8::from(matching.contains(&number)));
            assert_eq!(
                file_text(&fakes, "web", "/out"),
                Some(expected),
                "{number} in {matching:?}"
            );
            assert!(!fakes.plan().plan("web").unwrap().changes_anything());
        }
    }
}

#[test]
fn check_rejects_overlapping_branches() {
    for (first, matching) in CONDITIONS {
        for (second, others) in CONDITIONS {
            if matching.iter().any(|number| others.contains(number)) {
                let problems = cluster_with_branches(move |n| vec![first(n), second(n)])
                    .compile()
                    .unwrap_err();
                assert_contains(problems, "blocks that exclude each other");
            }
        }
    }
}

#[test]
fn snapshot_contains_all_branches() {
    let cluster = cluster_with_branches(|n| vec![n.is_less_than(4), n.is_one_of([4, 6]), n.is_at_least(8)]);
    assert_snapshot("value_branches", crate::support::snapshot_of(&cluster));
}

#[test]
fn comparison_with_wrong_type_is_rejected() {
    let problems = cluster_with_branches(|n| vec![n.is("eight")]).compile().unwrap_err();
    assert_contains(problems, "cannot compare value[/in] with \"eight\"");
}

#[test]
fn inactive_block_is_neither_applied_nor_pruned() {
    let cluster = cluster(|cx| {
        let hypervisor = cx.observe(content_of("/in"))?;
        let shared = cx.add(file("/shared").content("new"));
        let guest = cx.when_observed(hypervisor.is("kvm"), |cx| {
            cx.add(file("/guest").content("new"));
            cx.add(service("guest").running().restart_on(shared))
        });
        cx.add(file("/last").content("new").after(guest));
        Ok(())
    });
    let mut fakes = hosts_with_input(&cluster, "kvm");
    assert_eq!(apply(&mut fakes).len(), 4);
    for path in ["/in", "/shared", "/guest", "/last"] {
        write_file(&mut fakes, "web", path, "none");
    }
    let run = fakes.plan();
    let plan = run.plan("web").unwrap();
    assert!(plan.orphans.is_empty() && plan.refreshes.is_empty(), "{plan:?}");
    assert_eq!(apply(&mut fakes), ["web: file[/shared]", "web: file[/last]"]);
    assert!(!fakes.plan().plan("web").unwrap().changes_anything());
}

#[test]
fn inactive_block_needs_no_values_or_packages() {
    let cluster = cluster(|cx| {
        let exists = cx.observe(existence_of("/gpu"))?;
        cx.when_observed(exists, |cx| -> Result<()> {
            let model = cx.observe(content_of("/gpu"))?;
            cx.when_observed(model.is_not("old"), |cx| cx.add(package("driver")));
            Ok(())
        });
        Ok(())
    });
    let mut fakes = hosts_with_input(&cluster, "");
    assert_eq!(fakes.plan().plan("web").unwrap().transactions, []);
    assert_eq!(apply(&mut fakes), [""; 0]);
    write_file(&mut fakes, "web", "/gpu", "new");
    assert_eq!(fakes.plan().plan("web").unwrap().transactions.len(), 1);
    assert_eq!(apply(&mut fakes), ["web: package[driver]"]);
}

#[test]
fn using_a_value_of_an_inactive_block_fails() {
    let cluster = cluster(|cx| {
        let exists = cx.observe(existence_of("/gpu"))?;
        let model = cx.when_observed(exists, |cx| cx.observe(content_of("/gpu"))).unwrap();
        cx.add(file("/out").content(model));
        Ok(())
    });
    assert_contains(
        hosts_with_input(&cluster, "").apply().failures().concat(),
        "needs value[/gpu]: it is observed only if",
    );
}

#[test]
fn plan_is_unknown_if_a_condition_may_change() {
    let cluster = cluster(|cx| {
        cx.add(file("/in").content("new"));
        let value = cx.observe(content_of("/in"))?;
        cx.when_observed(value.is("new"), |cx| cx.add(file("/out")));
        Ok(())
    });
    let mut fakes = hosts_with_input(&cluster, "old");
    assert_eq!(
        unknown_reason(&fakes.plan(), "web", "file[/out]"),
        "needs value[/in], which is known after apply"
    );
    assert_eq!(apply(&mut fakes), ["web: file[/in]", "web: file[/out]"]);
}
