//! The checks of a custom type's declaration, and the permissions that they and a deploy take.

use super::api::Api;
use super::text;
use super::world::{World, one};
use crate::people::PASSWORD;
use crate::world::ADMIN;
use formwork_control::{NewUser, Principal, Role};
use formwork_core_model::Secret;
use serde_json::json;

async fn admin(api: &Api) -> Principal {
    api.control.authentication.authenticate(&Secret::new(ADMIN.to_owned())).await.expect("the admin")
}

/// Makes a user without a policy. Returns their id, and the server spoken to as them.
async fn logged_in_user(api: &Api) -> (String, Api) {
    let password = || Secret::new(PASSWORD.to_owned());
    let new = NewUser { username: "ada".to_owned(), password: password(), role: Role::User };
    let user = api.control.users.create(&admin(api).await, new).await.expect("made");
    let login = api.control.users.login("ada", password(), "test").await.expect("logged in");
    (user.id.to_string(), api.bearing(login.token.expose()))
}

/// Attaches a policy that allows an action.
async fn allow(api: &Api, user: &str, action: &str) {
    let document = json!({ "statement": [{ "effect": "Allow", "action": [action] }] });
    let policy = api.post("/policies", json!({ "name": "p", "document": document })).await.id();
    api.control.users.attach_policies(&admin(api).await, user, vec![policy]).await.expect("attached");
}

#[tokio::test]
async fn what_only_the_deploy_knows_is_checked_before_the_call() {
    let world = World::with(|entry| {
        entry["schema"]["properties"]["agent_id"] = json!({ "type": "string", "pattern": "^agent_" });
    })
    .await;
    let mut template = one("a", "sms");
    template["resources"]["Memory"] = json!({ "type": "memory", "properties": { "name": "m" } });
    template["resources"]["Chan"]["properties"]["agent_id"] = json!({ "ref": "Memory" });
    let failed = world.api.create("s", &template).await.failed();
    assert_eq!(failed["error"]["code"], "VALIDATION_FAILED");
    assert_eq!(text(&failed["error"], "message"), "`agent_id` does not match \"^agent_\"");
    assert!(world.changes_asked().is_empty());
}

#[tokio::test]
async fn the_types_that_exist_include_the_registered_ones() {
    let world = World::new().await;
    let template = "resources:\n  A: { type: chanel, properties: {} }\n";
    let validation = world.api.post("/formations/validate", json!({ "template": template })).await.ok();
    assert_eq!(validation["valid"], false);
    let error = &validation["errors"][0];
    assert!(text(error, "message").ends_with(", channel"), "{error}");
    assert_eq!(error["hint"], "did you mean `channel`?");
}

/// Validating is for everybody who can log in; calling the operator's servers is not.
#[tokio::test]
async fn handlers_are_asked_only_for_whoever_may_have_formations_checked() {
    let world = World::new().await;
    let (user, as_user) = logged_in_user(&world.api).await;
    let request = json!({ "template": one("a", "pigeon").to_string() });
    let unasked = as_user.post("/formations/validate", request.clone()).await.ok();
    assert_eq!(unasked["valid"], true);
    assert_eq!(unasked["warnings"][0]["code"], "handler-not-asked", "{unasked}");
    assert!(world.asked().is_empty());
    allow(&world.api, &user, "formations:ValidateFormation").await;
    assert_eq!(as_user.post("/formations/validate", request).await.ok()["valid"], false);
    assert_eq!(world.asked(), ["validate"]);
}

/// A custom type has no action of its own, so only the request's `formations:*` action is checked for it. Other
/// resources in the template still require their own actions.
#[tokio::test]
async fn a_custom_type_takes_the_permission_for_formations_alone() {
    let world = World::new().await;
    let (user, as_user) = logged_in_user(&world.api).await;
    allow(&world.api, &user, "formations:*").await;
    let project = world.api.default_project().await;
    let mut template = one("a", "sms");
    let request = json!({ "name": "s", "project_id": project, "template": template.to_string() });
    as_user.post("/formations", request).await.active();
    template["resources"]["Kb"] = json!({ "type": "memory", "properties": { "name": "kb" } });
    let request = json!({ "name": "t", "project_id": project, "template": template.to_string() });
    let refused = as_user.post("/formations", request).await;
    assert_eq!(refused.outcome(), (403, "FORBIDDEN"));
    assert!(refused.text.contains("Kb (memories:CreateMemory)"), "{}", refused.text);
    assert!(!refused.text.contains("Chan"), "{}", refused.text);
    assert_eq!(world.channels(), ["chan_1"], "a refusal changes nothing");
}
