//! A reference to a misspelt stack gets a suggestion, but only of a stack that the caller may list.

use crate::effects::{allow, referring, site, with};
use crate::world::{Cloud, World};
use formwork_control::Principal;
use formwork_core_model::{ErrorCode, Json};
use serde_json::json;

const HINT: &str = "did you mean the stack `production`?";

/// The hint of the unknown reference for which a forma is rejected.
async fn hint(world: &World, principal: &Principal, forma: Json) -> Option<String> {
    let error = world.apply_for(principal, forma).await.unwrap_err();
    assert_eq!(
        error.diagnostics.first().map(|diagnostic| diagnostic.code),
        Some(ErrorCode::UnknownReference),
        "{error:?}"
    );
    error.diagnostics[0].hint.clone()
}

#[tokio::test(start_paused = true)]
async fn every_kind_of_reference_gets_the_nearest_stack() {
    let world = World::with(Cloud::default(), site("production")).await;
    let on =
        json!({ "$res": true, "$label": "production0", "$type": "MEM::Test::Thing", "$stack": "prodcution" });
    let value = with(json!({ "to": on }), "/to/$property", "name".into());
    for forma in [
        referring("a-dev", "prodcution", "Clear"),
        with(site("a-dev"), "/Resources/0/DependsOn", json!([on])),
        with(site("a-dev"), "/Stacks/0/Outputs", value.clone()),
        with(site("a-dev"), "/Outputs", value),
    ] {
        assert_eq!(hint(&world, &world.admin, forma).await.as_deref(), Some(HINT));
    }
    let of_label =
        with(referring("a-dev", "production", "Clear"), "/Resources/0/Properties/uses/$label", "x".into());
    assert_eq!(hint(&world, &world.admin, of_label).await, None);
}

#[tokio::test(start_paused = true)]
async fn a_stack_that_the_caller_may_not_list_is_not_suggested() {
    let world = World::with(Cloud::default(), site("production")).await;
    for (listed, expected) in [("stack:prodc*", None), ("stack:prod*", Some(HINT))] {
        let caller = world.developer(&[allow("stacks:ListStacks", listed)]);
        let forma = referring("a-dev", "prodcution", "Clear");
        assert_eq!(hint(&world, &caller, forma).await.as_deref(), expected, "{listed}");
    }
}
