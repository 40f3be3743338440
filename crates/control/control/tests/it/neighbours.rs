//! Stacks that are closed to each other, and share an object, a policy, a target or a reference.

use crate::effects::{allow, at_prod, missing, site, ttl, with};
use crate::world::{Cloud, World};
use formwork_control::{
    ControlError, DestroyForma, DestroySelector, MoveResource, Principal, RequestOptions,
};
use formwork_core_model::{Json, OperationId};
use formwork_plugin::{Operation, Scope};
use serde_json::json;
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// A stack whose resource has the id `x`, at a target with its own `Host` and `Token`.
fn twin(stack: &str, host: &str) -> Json {
    let config = json!({ "Host": host, "Token": format!("the token of {stack}") });
    with(with(site(stack), "/Targets/0/Config", config), "/Resources/0/Properties/name", "x".into())
}

fn following(stack: &str) -> Json {
    with(site(stack), "/Stacks/0/Policies", json!([{ "$ref": "policy://life" }]))
}

fn declaring(stack: &str, seconds: u32) -> Json {
    with(following(stack), "/Policies", json!([ttl(seconds, "abort")]))
}

/// A cloud without scopes that notes the tokens with which it is asked for one.
fn listening() -> (Cloud, Arc<Mutex<String>>) {
    let heard = Arc::new(Mutex::new(String::new()));
    let noted = Arc::clone(&heard);
    let scope = move |config: &Json| {
        noted.lock().unwrap().push_str(config["Token"].as_str().unwrap());
        Ok(Scope::default())
    };
    (Cloud { on_scope: Some(Box::new(scope)), ..Cloud::default() }, heard)
}

impl World {
    fn operator(&self) -> Principal {
        self.caller("ops", &[allow("stacks:*", "stack:prod")])
    }

    async fn destroy_for(&self, principal: &Principal, stack: &str) -> Result<OperationId, ControlError> {
        let request = DestroyForma {
            project_id: None,
            what: DestroySelector::Stack(stack.to_owned()),
            simulate: false,
            options: RequestOptions::default(),
        };
        Ok(self.control.formae.destroy(principal, &request).await?.operation.unwrap())
    }

    /// All that the developer can read of an operation, once it has ended.
    async fn told(&self, operation: &OperationId) -> String {
        self.control.operations.wait(operation).await.unwrap();
        let view = self.control.operations.get(&self.developer(&[]), operation).await.unwrap();
        format!("{:?} {:?}", view.record, view.events)
    }

    async fn expired(&self) -> Vec<String> {
        let actions = self.control.stack_policies.check_ttl(&self.admin, None).await.unwrap();
        actions.into_iter().map(|action| action.stack).collect()
    }
}

#[tokio::test(start_paused = true)]
async fn a_limited_delete_never_connects_to_the_target_of_a_closed_stack() {
    for by_ttl in [false, true] {
        let (cloud, heard) = listening();
        let world = World::with(cloud, twin("prod", "far")).await;
        let dev = world.developer(&[]);
        let own = with(twin("a-dev", "near"), "/Stacks/0/Policies", json!([ttl(1, "abort")]));
        world.apply_for(&dev, own).await.unwrap();
        heard.lock().unwrap().clear();
        let operation = if by_ttl {
            tokio::time::advance(Duration::from_secs(2)).await;
            world.control.stack_policies.check_ttl(&world.admin, None).await.unwrap().remove(0).outcome
        } else {
            world.destroy_for(&dev, "a-dev").await
        };
        world.succeeds(&operation.unwrap()).await;
        let heard = heard.lock().unwrap().clone();
        assert!(heard.contains("a-dev") && !heard.contains("prod"), "{heard}");
        assert_eq!(world.provider.calls(Operation::Delete), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn an_object_that_a_closed_stack_may_have_is_not_deleted_whatever_its_record_says() {
    let world = World::with(Cloud::default(), twin("prod", "near")).await;
    world
        .apply(with(twin("a-dev", "near"), "/Resources/0/Properties/value", "overwritten".into()))
        .await
        .unwrap();
    let reads = world.provider.calls(Operation::Read);
    let refused = world.destroy_for(&world.developer(&[]), "a-dev").await.unwrap_err();
    let said = format!("{refused:?}");
    assert!(said.contains("a stack that you may not list") && !said.contains("prod"), "{said}");
    assert_eq!(
        [Operation::Read, Operation::Delete].map(|operation| world.provider.calls(operation)),
        [reads, 0]
    );
}

#[tokio::test(start_paused = true)]
async fn the_events_of_a_run_name_no_resource_of_another_stack_whoever_started_it() {
    let at_prod = || with(at_prod(), "/Resources/0/Properties/name", "prod0".into());
    let world =
        World::with(Cloud::default(), with(site("prod"), "/Resources/0/Label", "ledger".into())).await;
    for caller in [world.admin.clone(), world.developer(&[])] {
        world.apply(at_prod()).await.unwrap();
        let told = world.told(&world.destroy_for(&caller, "a-dev").await.unwrap()).await;
        assert!(
            told.contains("a resource of another stack has the same object") && !told.contains("ledger"),
            "{told}"
        );
    }
    assert_eq!(world.provider.names(), ["prod0"]);
}

#[tokio::test(start_paused = true)]
async fn a_guest_neither_blocks_a_policy_nor_falls_under_its_owner() {
    let world = World::with(Cloud::default(), declaring("prod", 1_000)).await;
    let dev = world.developer(&[]);
    let ops = world.operator();
    world.apply_for(&ops, following("prod")).await.unwrap();
    world.apply_for(&dev, following("a-dev")).await.unwrap();
    let lack = ["stack-policies:ChangeStackPolicy stack-policy:life"];
    assert_eq!(missing(world.apply_for(&dev, declaring("a-dev", 5)).await), lack);
    world.apply_for(&ops, declaring("prod", 5)).await.unwrap();

    // A rename keeps the earlier version too.
    let renamed = with(following("a-dev"), "/Stacks/0/Label", "b-dev".into());
    let renamed =
        with(with(renamed, "/Stacks/0/Alias", "a-dev".into()), "/Resources/0/Stack", "b-dev".into());
    world.apply_for(&dev, renamed.clone()).await.unwrap();
    let warnings = world.control.formae.plan(&dev, &world.request(renamed)).await.unwrap().warnings;
    assert!(warnings[0].message.contains("does not follow the latest change"), "{warnings:?}");
    let stacks = world.control.overview.stacks(&world.admin, None).await.unwrap();
    let expiry = |name: &str| stacks.iter().find(|stack| stack.name == name).unwrap().expires_at.unwrap().0;
    assert!(
        expiry("b-dev").since(expiry("prod")) >= 995_000,
        "the console shows the earlier version's expiry"
    );
    tokio::time::advance(Duration::from_secs(6)).await;
    assert_eq!(world.expired().await, ["prod"]);

    world.apply(json!({ "Policies": [ttl(4, "abort")] })).await.unwrap();
    assert!(world.expired().await.contains(&"b-dev".to_owned()), "an admin's change reaches it");
}

#[tokio::test(start_paused = true)]
async fn a_reference_to_a_policy_that_is_unused_or_missing_does_not_take_it_over() {
    for exists in [true, false] {
        let world = World::with(Cloud::default(), site("prod")).await;
        let dev = world.developer(&[]);
        let ops = world.operator();
        let policy = |seconds| json!({ "Policies": [ttl(seconds, "abort")] });
        if exists {
            world.apply_for(&ops, policy(1_000)).await.unwrap();
        }
        world.apply_for(&dev, following("a-dev")).await.unwrap();
        world.apply_for(&ops, policy(1)).await.unwrap();
        assert_eq!(missing(world.apply_for(&dev, policy(7)).await).len(), 1);
        tokio::time::advance(Duration::from_secs(2)).await;
        assert_eq!(world.expired().await, [""; 0]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_guest_neither_blocks_a_target_nor_takes_it_over() {
    let world = World::with(Cloud::default(), site("prod")).await;
    let dev = world.developer(&[allow("targets:UseTarget", "target:prod")]);
    let ops = world.operator();
    let token = |token: &str| with(site("prod"), "/Targets/0/Config/Token", token.into());
    let described = |mut forma: Json, is_discoverable: bool| {
        forma["Targets"][0]["Discoverable"] = is_discoverable.into();
        forma
    };
    world.apply_for(&dev, at_prod()).await.unwrap();
    let renamed = with(with(at_prod(), "/Stacks/0/Label", "b-dev".into()), "/Stacks/0/Alias", "a-dev".into());
    world.apply_for(&dev, with(renamed, "/Resources/0/Stack", "b-dev".into())).await.unwrap();
    for is_discoverable in [true, false] {
        world.apply_for(&ops, described(site("prod"), is_discoverable)).await.unwrap();
    }

    world.succeeds(&world.destroy_for(&ops, "prod").await.unwrap()).await;
    let alone = json!({ "Targets": token("the developer's")["Targets"] });
    assert_eq!(missing(world.apply_for(&dev, alone).await), ["targets:ChangeTarget target:prod"]);
}

#[tokio::test(start_paused = true)]
async fn the_owner_of_a_target_neither_redirects_a_closed_guest_nor_keeps_it_beside_an_admins_stack() {
    let world = World::with(Cloud::default(), site("other")).await;
    let lead_to =
        |place: &'static str| world.cloud().on_scope = Some(Box::new(move |_| Ok(Scope::new(place))));
    let at_dev =
        |stack: &str| with(with(site(stack), "/Targets", json!([])), "/Resources/0/Target", "a-dev".into());
    let dev = world.developer(&[]);
    let ops =
        world.caller("ops", &[allow("stacks:*", "stack:prod"), allow("targets:UseTarget", "target:a-dev")]);
    lead_to("one");
    world.apply_for(&dev, site("a-dev")).await.unwrap();
    world.apply_for(&ops, at_dev("prod")).await.unwrap();

    lead_to("two");
    let mut request = world.request(site("a-dev"));
    request.options.take_over = true;
    let lack = ["targets:ChangeTarget target:a-dev"];
    assert_eq!(missing(world.control.formae.apply(&dev, request).await), lack);

    lead_to("one");
    let with_own_token = with(site("a-dev"), "/Targets/0/Config/Token", "the developer's".into());
    assert_eq!(missing(world.apply_for(&dev, with_own_token).await), lack);
    world.apply(at_dev("live")).await.unwrap();
    assert_eq!(missing(world.apply_for(&dev, site("a-dev")).await), ["targets:UseTarget target:a-dev"]);
}

#[tokio::test(start_paused = true)]
async fn the_outputs_of_a_closed_stack_follow_a_rename_and_a_move_without_blocking_them() {
    let world = World::with(Cloud::default(), site("a-dev")).await;
    let name = json!({
        "$res": true, "$label": "a-dev0", "$type": "MEM::Test::Thing", "$stack": "a-dev", "$property": "name",
    });
    let secret = with(name.clone(), "/$visibility", "Opaque".into());
    let outputs = json!({ "name": name, "secret": secret });
    world.apply(with(site("prod"), "/Stacks/0/Outputs", outputs)).await.unwrap();
    let output = async || {
        let secret = world.control.state.secret_output(&world.admin, None, "prod", "secret").await;
        assert_eq!(secret.unwrap().expose(), &json!("a-dev0"));
        let all = world.control.state.outputs(&world.admin, None).await.unwrap();
        all.into_iter().find(|outputs| outputs.stack == "prod").unwrap().outputs.get("name").cloned()
    };
    let dev = world.developer(&[]);
    let renamed =
        with(with(site("a-dev"), "/Stacks/0/Label", "b-dev".into()), "/Stacks/0/Alias", "a-dev".into());
    let renamed = with(renamed, "/Resources/0/Stack", "b-dev".into());
    let planned = world.control.formae.plan(&dev, &world.request(renamed.clone())).await.unwrap();
    assert!(!format!("{planned:?}").contains("prod"), "{planned:?}");
    world.apply_for(&dev, renamed).await.unwrap();
    assert_eq!(output().await, Some(json!("a-dev0")));

    let request = MoveResource {
        project_id: None,
        source: "b-dev/a-dev0".to_owned(),
        destination: "c-dev/moved".to_owned(),
        simulate: false,
        options: RequestOptions::default(),
    };
    world
        .succeeds(&world.control.state.move_resource(&dev, &request).await.unwrap().operation.unwrap())
        .await;
    assert_eq!(output().await, Some(json!("a-dev0")));
}

#[tokio::test(start_paused = true)]
async fn an_import_succeeds_although_a_value_equals_a_secret_of_the_operation() {
    for token in ["the token of a-dev", "the token of other"] {
        let world = World::with(Cloud::default(), site("prod")).await;
        world.put("x", token);
        let mut importing = with(twin("a-dev", "near"), "/Resources/0/ImportId", "x".into());
        importing["Resources"][0]["Properties"]["value"] = token.into();
        importing["Targets"] = json!([importing["Targets"][0], twin("other", "far")["Targets"][0]]);
        world.apply(importing.clone()).await.unwrap();
        let again = world.control.formae.plan(&world.admin, &world.request(importing)).await.unwrap();
        assert!(!again.changes_anything(), "{token}: {:?}", again.changes);
    }
}

#[tokio::test(start_paused = true)]
async fn nothing_moves_out_of_a_stack_whose_secrets_are_denied() {
    let world = World::with(Cloud::default(), site("a-dev")).await;
    let deny = json!({ "effect": "Deny", "action": ["stack-secrets:*"], "resource": ["srn:*:stack:a-dev"] });
    let dev = world.developer(&[deny]);
    let moving = |destination: &str| MoveResource {
        project_id: None,
        source: "a-dev/a-dev0".to_owned(),
        destination: destination.to_owned(),
        simulate: false,
        options: RequestOptions::default(),
    };
    let state = &world.control.state;
    let refused = state.move_resource(&dev, &moving("b-dev/moved")).await;
    assert_eq!(missing(refused), ["stack-secrets:ReadStackSecrets stack:a-dev"]);
    let renamed = state.move_resource(&dev, &moving("renamed")).await.unwrap();
    world.succeeds(&renamed.operation.unwrap()).await;
}
