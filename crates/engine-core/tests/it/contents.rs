//! A rollback deletes nothing that would take a retained object along.

use crate::support::{Provider, Reply, World};
use formwork_model::{OperationErrorCode as Code, Undo};

#[test]
fn rollback_leaves_the_parent_of_a_retained_object() {
    let mut world = World::new();
    world.list_parameters = vec!["ref0".into()];
    world.create("parent", &[]);
    world.create("used", &[]);
    world.create("kept", &[0, 1]).undo = Undo::KeepRetained;
    world.create("bad", &[2]);
    let run = world.run(Provider::default().on("bad", "create", &[Reply::Fail(Code::AccessDenied)]));
    let exists = |label: &str| run.row(label).current.is_some();
    assert_eq!(["parent", "used", "kept"].map(exists), [true, false, true]);
}
