//! A rollback deletes nothing that a retained object is in or needs.

use crate::support::{Provider, Reply, World};
use formwork_core_model::{OperationErrorCode as Code, StepId, Undo};

#[test]
fn rollback_leaves_what_a_retained_object_refers_to() {
    let mut world = World::new();
    world.list_parameters = vec!["ref0".into()];
    world.create("root", &[]);
    world.create("parent", &[]);
    world.create("used", &[0]);
    world.create("kept", &[1, 2]).undo = Undo::KeepRetained;
    world.create("user", &[3]);
    world.create("bad", &[4]);
    let run = world.run(Provider::default().on("bad", "create", &[Reply::Fail(Code::AccessDenied)]));
    let exists = |label: &str| run.row(label).current.is_some();
    assert_eq!(["root", "parent", "used", "kept", "user"].map(exists), [true, true, true, true, false]);
}

#[test]
fn rollback_leaves_the_earlier_tiers_of_a_retained_object() {
    let mut world = World::new();
    world.has_tiers = true;
    world.create("namespace", &[]);
    world.create("sibling", &[]).after_steps.push(StepId(0));
    let kept = world.create("kept", &[]);
    kept.undo = Undo::KeepRetained;
    kept.after_steps = vec![StepId(0)];
    world.create("bad", &[1, 2]);
    let run = world.run(Provider::default().on("bad", "create", &[Reply::Fail(Code::AccessDenied)]));
    let exists = |label: &str| run.row(label).current.is_some();
    assert_eq!(["namespace", "kept", "sibling"].map(exists), [true, true, false]);
}
