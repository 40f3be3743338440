//! No delete is sent for an object that another row has, wherever the process dies.

use crate::replay::sweep;
use crate::support::{Provider, Reply, World};
use formwork_core_model::{Action, Inputs, LookupRule, OperationErrorCode as Code};
use serde_json::json;

#[test]
fn a_removal_after_a_create_of_the_same_object_only_forgets() {
    let mut world = World::new();
    let old = world.existing("old", json!({ "name": "old" }));
    world.create("new", &[]);
    world.delete("old", &old, &[]).wave = 1;
    let provider = || Provider::from_world(&world).on("new", "create", &[Reply::Another("old-0")]);
    let run = world.run(provider());
    assert_eq!(run.provider.log, ["create old-0"]);
    assert!(!run.row("old").is_live());
    sweep(&world, provider());
}

#[test]
fn a_rollback_of_a_create_that_returned_an_older_rows_object_only_forgets() {
    let mut world = World::new();
    world.existing("old", json!({ "name": "old" }));
    world.create("new", &[]);
    world.create("bad", &[0]);
    let provider = || {
        let provider = Provider::from_world(&world).on("new", "create", &[Reply::Another("old-0")]);
        provider.on("bad", "create", &[Reply::Fail(Code::InvalidRequest)])
    };
    let run = world.run(provider());
    assert_eq!(run.provider.log, ["create old-0"]);
    assert!(run.row("old").is_live() && !run.row("new").is_live());
    sweep(&world, provider());
}

#[test]
fn a_delete_first_replacement_waits_for_a_create_that_may_take_its_object() {
    let mut world = World::new().with(|capabilities| capabilities.lookup = LookupRule::None);
    let old = world.existing("old", json!({ "name": "old" }));
    world.create("new", &[]);
    world.delete("old", &old, &[]).action = Action::Delete { replacing: true };
    world.add("old", old, Action::Replace, &[1]).inputs = Some(Inputs::Plain(json!({ "name": "next" })));
    let run = world.run(Provider::from_world(&world).on("new", "create", &[Reply::Another("old-0")]));
    assert_eq!(run.provider.log, ["create old-0", "create old-1"]);
}
