//! The order between stacks: its waits, the failures that it passes on, and the stacks whose work stands.

use crate::replay::sweep;
use crate::support;

use formwork_core_model::{Barrier, OnFailure, OperationErrorCode as Code, StackId, StackOrder, StepId};
use formwork_engine_core::StackOutcome;
use std::collections::BTreeMap;
use support::{Provider, Reply, Run, World};

/// One create in each of four stacks. `app` comes after `db` through a stack without steps, and `other` is independent.
fn estate(on_failure: OnFailure) -> World {
    let mut world = World::new();
    world.stacks = ["app", "db", "other", "web"].map(|name| (StackId::from(name), on_failure)).into();
    for name in ["db", "app", "web", "other"] {
        world.create(name, &[]).stack = name.into();
    }
    let barrier = |after: &[u32], after_barriers: &[usize], holds: &[u32]| Barrier {
        after_steps: after.iter().copied().map(StepId).collect(),
        after_barriers: after_barriers.to_vec(),
        holds: holds.iter().copied().map(StepId).collect(),
    };
    let barriers = vec![
        barrier(&[0], &[], &[]),
        barrier(&[], &[0], &[1, 2]),
        barrier(&[1], &[1], &[]),
        barrier(&[2], &[1], &[]),
        barrier(&[3], &[], &[]),
    ];
    let written = [("db", 0), ("app", 2), ("web", 3), ("other", 4)].map(|(name, at)| (name.into(), at));
    world.order = Some(StackOrder { barriers, written: written.into() });
    world
}

fn failing(label: &str) -> Provider {
    Provider::default().on(label, "create", &[Reply::Fail(Code::InvalidRequest)])
}

fn finished(names: &[&str]) -> BTreeMap<StackId, StackOutcome> {
    names.iter().map(|name| (StackId::from(*name), StackOutcome::Finished)).collect()
}

#[track_caller]
fn assert_before(run: &Run, earlier: &str, later: &str) {
    let ends = run.ends();
    let place = |line: &str| ends.iter().position(|end| end == line).expect(line);
    assert!(place(earlier) < place(later), "{ends:?}");
}

#[test]
fn a_stack_waits_for_its_upstream_while_an_independent_one_runs() {
    let run = estate(OnFailure::Continue).run(Provider::default().on("db", "create", &[Reply::Slow(3)]));
    assert_before(&run, "other create succeeded", "db create succeeded");
    assert_before(&run, "db create succeeded", "app create succeeded");
}

#[test]
fn a_failure_stops_only_the_stacks_that_come_after_it() {
    let run = estate(OnFailure::Continue).run(failing("db"));
    assert_eq!(run.provider.objects.keys().collect::<Vec<_>>(), ["other-1"]);
    assert_eq!(run.operation.stack_outcomes(), finished(&["other"]));

    let run = estate(OnFailure::Continue).run(failing("app"));
    assert_eq!(run.operation.stack_outcomes(), finished(&["db", "other", "web"]));
}

#[test]
fn a_rollback_undoes_the_consumers_first_and_leaves_no_stack_finished() {
    let provider = failing("web").on("app", "undo", &[Reply::Slow(3)]);
    let run = estate(OnFailure::RollBack).run(provider);
    assert_before(&run, "app rollback succeeded", "db rollback succeeded");
    assert_eq!(run.operation.stack_outcomes(), finished(&[]));
}

#[test]
fn the_order_holds_after_a_crash_at_any_entry() {
    let world = estate(OnFailure::Continue);
    sweep(&world, Provider::default());
    sweep(&world, failing("db"));
}
