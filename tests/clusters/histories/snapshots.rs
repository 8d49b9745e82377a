//! Tests that the snapshot differs whenever `diff` finds a difference.

use crate::driver::definition::{Definition, Item, Update, VALUES};
use crate::driver::{self, History, Project};
use crate::sandboxes::Sandboxes;
use crate::support::short_or_long;

/// Returns the definitions of a history. Each seed begins with another generator, and tries all its arguments first.
fn definitions(history: &History) -> Vec<Definition> {
    let mut all = vec![Definition {
        is_for_sandboxes: true,
        update: history.update,
        ..Definition::default()
    }];
    let mut push = |edit: &dyn Fn(&mut Definition)| {
        let mut next = all[all.len() - 1].clone();
        edit(&mut next);
        all.push(next);
    };

    push(&|it| history.steps[0].edit(it));
    let edits: [fn(&mut Item); 3] = [
        |it| it.value = (it.value + 1) % VALUES,
        |it| it.has_option ^= true,
        |it| it.is_secret ^= true,
    ];
    for edit in edits.repeat(2) {
        push(&|it| edit(&mut it.items[0]));
    }
    history.steps[1..].iter().for_each(|step| push(&|it| step.edit(it)));
    for update in [Update::Rolling, Update::AtOnce] {
        push(&|it| it.update = update);
    }

    all.dedup();
    all
}

#[test]
fn snapshot_differs_whenever_diff_does() {
    let target = Sandboxes::new();
    let project = Project::create(&target);
    let generators: Vec<_> = project.ask("generators").unwrap();
    let mut shown_edits = 0;

    for seed in driver::seeds(short_or_long(3, generators.len())) {
        let valid = definitions(&History::draw(seed, &generators, false, false))
            .into_iter()
            .filter_map(|definition| {
                project.define(&definition);
                Some((definition, project.ask::<String>("snapshot").ok()?))
            });

        for pair in valid.collect::<Vec<_>>().windows(2) {
            let ((old, before), (new, after)) = (&pair[0], &pair[1]);
            if before != after {
                shown_edits += 1;
                continue;
            }

            project.define(old);
            assert_eq!(project.run("diff --save=old.json").status, Some(0));
            project.define(new);
            let diff = project.run("diff --against-file=old.json --detailed-exitcode");
            assert_eq!(diff.status, Some(0), "seed {seed}: {old:?}\n{new:?}\n{}", diff.stdout);
        }
    }

    assert!(shown_edits > 0, "no edit has changed a snapshot");
}
