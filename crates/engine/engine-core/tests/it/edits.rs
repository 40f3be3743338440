//! A moved object is in exactly one row, wherever the process dies.

use crate::support::{Provider, Run, World, failure, object};
use formwork_core_model::{
    Action, EditRole, EditSource, OnFailure, OperationErrorCode, OperationKind, OperationStatus, StepId,
    Stored,
};
use formwork_engine_core::Operation;
use serde_json::json;

/// A plan in which the resource `plain` moves into `group`.
fn moving() -> World {
    let mut world = World::new().kind(OperationKind::Update).on_failure(OnFailure::Continue);
    let plain = world.existing("plain", json!({ "name": "plain" }));
    let group = world.existing("group", json!({ "size": 0 }));
    let source = Box::new(EditSource { stack: None, name: "plain".to_owned() });
    world.add("plain", plain, Action::Edit { role: EditRole::Leaves }, &[]);
    world.add("group", group, Action::Edit { role: EditRole::Receives(source) }, &[0]);
    world
}

/// Runs the plan in a process that finds only the start in the journal.
fn resumed(world: &World, tell: impl FnOnce(&mut Operation)) -> Run {
    let opened = Run::begin(world, Provider::from_world(world));
    let mut run = Run::recovered_with(world, &opened, 1, Provider::from_world(world), tell);
    run.finish();
    run
}

fn give_object(operation: &mut Operation) {
    operation.set_edited(StepId(1), object("group-0", "thing", json!({ "size": 1 })));
}

/// Whether `plain` has the object, and whether `group` has.
fn holders(run: &Run) -> [bool; 2] {
    let group = run.row("group").current.as_ref().expect("its object");
    [run.row("plain").is_live(), group.echo == Stored::from(json!({ "size": 1 }))]
}

#[test]
fn both_ends_of_a_move_are_in_one_commit() {
    let run = resumed(&moving(), give_object);
    assert_eq!((holders(&run), run.status().0), ([false, true], OperationStatus::Succeeded));
    assert_eq!(run.units.len(), 1);
    assert!(run.provider.log.is_empty());
}

#[test]
fn the_destination_stays_if_the_source_cannot_leave() {
    let run = resumed(&moving(), |operation| {
        give_object(operation);
        operation.refuse("row_plain".into(), failure(OperationErrorCode::InvalidRequest));
    });
    assert_eq!((holders(&run), run.status().0), ([true, false], OperationStatus::Failed));
}

#[test]
fn the_source_stays_if_the_edited_destination_is_lost() {
    let run = resumed(&moving(), |_| {});
    assert_eq!((holders(&run), run.status().0), ([true, false], OperationStatus::Failed));
}
