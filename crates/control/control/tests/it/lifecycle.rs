//! `dependsOn` and `ignoreChanges`, against a provider whose updates replace the whole object.

use crate::effects::{referring, site, with};
use crate::world::{Cloud, Sealed as _, World, forma};
use formwork_control::{ApplyPlanFile, DestroySelector, ForgetResources, RequestOptions};
use formwork_core_model::{ErrorCode, Json, OperationErrorCode};
use formwork_plugin::Operation;
use formwork_scripted_plugin::How;
use serde_json::json;

fn on(stack: &str, label: &str) -> Json {
    json!([{ "$res": true, "$label": label, "$type": "MEM::Test::Thing", "$stack": stack }])
}

/// `a0`, `a1` and `a2`, each of which depends on the next and refers to nothing.
fn chain() -> Json {
    let mut forma = forma("a", 3);
    for at in 0..3 {
        forma["Resources"][at]["Properties"]["uses"] = "nothing".into();
    }
    with(with(forma, "/Resources/0/DependsOn", on("a", "a1")), "/Resources/1/DependsOn", on("a", "a2"))
}

/// `a0`, which ignores its `value`.
fn ignoring(value: &str, uses: &str) -> Json {
    let properties = json!({ "name": "a0", "value": value, "uses": uses });
    with(
        with(forma("a", 1), "/Resources/0/Properties", properties),
        "/Resources/0/IgnoreChanges",
        json!(["value"]),
    )
}

impl World {
    /// The labels of the resources that got a call, in order.
    fn called(&self, operation: Operation) -> String {
        let calls = self.provider.received().into_iter().filter(|call| call.operation == operation);
        calls.map(|call| call.label).collect::<Vec<_>>().join(" ")
    }

    /// The value and the `uses` of `a0` at the provider.
    fn first(&self) -> String {
        let object = self.provider.objects().into_values().find(|object| object["name"] == "a0").unwrap();
        format!("{} {}", object["value"].as_str().unwrap(), object["uses"].as_str().unwrap())
    }

    fn set_first(&self, value: &str) {
        self.cloud().objects.values_mut().find(|object| object["name"] == "a0").unwrap()["value"] =
            value.into();
    }

    async fn is_settled(&self, forma: Json) -> bool {
        !self.control.formae.plan(&self.admin, &self.request(forma)).await.unwrap().changes_anything()
    }
}

/// INV-6.
#[tokio::test(start_paused = true)]
async fn dependencies_order_creates_and_deletes_and_follow_a_rename() {
    let world = World::with(Cloud::default(), chain()).await;
    assert_eq!(world.called(Operation::Create), "a2 a1 a0");
    assert!(world.is_settled(chain()).await);

    let renamed = with(with(chain(), "/Resources/1/Label", "b1".into()), "/Resources/1/Alias", "a1".into());
    world.apply(with(renamed, "/Resources/0/DependsOn", on("a", "b1"))).await.unwrap();
    world.destroy(DestroySelector::Stack("a".to_owned())).await;
    assert_eq!(
        (world.called(Operation::Delete).as_str(), world.provider.calls(Operation::Update)),
        ("a0 b1 a2", 0)
    );
}

#[tokio::test(start_paused = true)]
async fn a_changed_dependency_is_only_recorded_and_then_orders_the_deletes() {
    let world = World::with(Cloud::default(), chain()).await;
    let reversed =
        with(with(chain(), "/Resources/0/DependsOn", json!([])), "/Resources/1/DependsOn", on("a", "a0"));
    world.apply(with(reversed, "/Resources/2/DependsOn", on("a", "a1"))).await.unwrap();
    world.destroy(DestroySelector::Stack("a".to_owned())).await;
    assert_eq!(
        (world.called(Operation::Delete).as_str(), world.provider.calls(Operation::Update)),
        ("a2 a1 a0", 0)
    );
}

#[tokio::test(start_paused = true)]
async fn only_and_exclude_follow_dependencies() {
    let world = World::with(Cloud::default(), forma("a", 0)).await;
    world.apply(with(chain(), "/Selection", json!({ "Exclude": ["a1"] }))).await.unwrap();
    assert_eq!(world.called(Operation::Create), "a2");
    world.apply(with(chain(), "/Selection", json!({ "Only": ["a0"] }))).await.unwrap();
    assert_eq!(world.called(Operation::Create), "a2 a1 a0");
}

#[tokio::test(start_paused = true)]
async fn an_unknown_dependency_and_a_cycle_are_refused() {
    let world = World::with(Cloud::default(), forma("a", 0)).await;
    for (label, code) in [("a9", ErrorCode::UnknownReference), ("a0", ErrorCode::DependencyCycle)] {
        let refused = world.apply(with(chain(), "/Resources/2/DependsOn", on("a", label))).await.unwrap_err();
        assert_eq!(refused.diagnostics[0].code, code);
    }
    assert_eq!(world.provider.calls(Operation::Create), 0);
}

/// INV-27.
#[tokio::test(start_paused = true)]
async fn a_dependency_in_another_stack_is_authorised_and_holds_its_resource() {
    let world = World::with(Cloud::default(), site("prod")).await;
    let dependent = with(site("a-dev"), "/Resources/0/DependsOn", on("prod", "prod0"));
    let refused = world.apply_for(&world.developer(&[]), dependent.clone()).await.unwrap_err();
    assert_eq!(refused.code, ErrorCode::Forbidden);
    world.apply(dependent).await.unwrap();

    // The dependent takes no value from it, so neither a rename nor a replacement needs its declaration.
    let renamed =
        with(with(site("prod"), "/Resources/0/Label", "main".into()), "/Resources/0/Alias", "prod0".into());
    world.apply(renamed.clone()).await.unwrap();
    world.apply(with(renamed.clone(), "/Selection", json!({ "Replace": ["main"] }))).await.unwrap();
    let other = json!({ "name": "other", "value": "declared" });
    let without =
        with(with(site("prod"), "/Resources/0/Label", "other".into()), "/Resources/0/Properties", other);
    assert_eq!(world.apply(without).await.unwrap_err().code, ErrorCode::StillReferenced);
}

#[tokio::test(start_paused = true)]
async fn a_cascade_deletes_the_resources_that_take_a_value_and_keeps_those_that_only_wait() {
    let world = World::with(Cloud::default(), site("prod")).await;
    let waiting = with(site("waits"), "/Resources/0/DependsOn", on("prod", "prod0"));
    world.apply(waiting).await.unwrap();
    world.apply(referring("takes", "prod", "Clear")).await.unwrap();
    let other = json!({ "name": "other", "value": "declared" });
    let without =
        with(with(site("prod"), "/Resources/0/Label", "other".into()), "/Resources/0/Properties", other);
    let refused = world.apply(without.clone()).await.unwrap_err();
    assert!(refused.message.contains("1 of them would be deleted or replaced"), "{refused}");

    let mut request = world.request(without);
    request.options.cascade = true;
    world
        .succeeds(&world.control.formae.apply(&world.admin, request).await.unwrap().operation.unwrap())
        .await;
    assert_eq!(world.provider.names(), ["other", "waits0"]);
    assert!(world.is_settled(site("waits")).await);
}

#[tokio::test(start_paused = true)]
async fn a_dependency_can_be_removed_from_the_state() {
    let world = World::with(Cloud::default(), chain()).await;
    let mut waiting = with(site("waits"), "/Resources/0/DependsOn", on("a", "a2"));
    waiting["Stacks"][0]["Policies"] = json!([{ "Type": "auto-reconcile", "IntervalSeconds": 60 }]);
    world.apply(waiting).await.unwrap();
    let resources = vec!["a2".to_owned()];
    let request =
        ForgetResources { project_id: None, resources, simulate: false, options: RequestOptions::default() };
    let forgotten = world.control.state.forget_resources(&world.admin, &request).await.unwrap();
    assert_eq!(forgotten.planned.warnings.len(), 2, "{:?}", forgotten.planned.warnings);
    world.succeeds(&forgotten.operation.unwrap()).await;
    assert_eq!(world.control.state.entries(&world.admin, None, None, None).await.unwrap().len(), 3);

    // The former dependents can still be restored and destroyed.
    world.put("waits0", "by hand");
    let restored = world.control.stack_policies.reconcile(&world.admin, None, "waits").await.unwrap();
    world.succeeds(&restored.unwrap()).await;
    for stack in ["a", "waits"] {
        world.destroy(DestroySelector::Stack(stack.to_owned())).await;
    }
    assert_eq!(world.provider.names(), ["a2"]);
}

#[tokio::test(start_paused = true)]
async fn an_ignored_value_is_declared_for_a_new_object_and_live_afterwards() {
    let world = World::with(Cloud::default(), ignoring("declared", "one")).await;
    assert_eq!(world.first(), "declared one");
    world.set_first("outside");
    assert!(world.is_settled(ignoring("edited", "one")).await);
    assert_eq!(world.sync().await.changed, 0);

    // The first attempt fails, and the second has no read of its own.
    world.provider.next(Operation::Update, "a0", How::Refuse(OperationErrorCode::Throttling, "later".into()));
    world.apply(ignoring("edited", "two")).await.unwrap();
    assert_eq!(world.first(), "outside two");
    assert!(world.is_settled(ignoring("edited", "two")).await);
    assert!(
        !world.is_settled(with(ignoring("declared", "two"), "/Resources/0/IgnoreChanges", json!([]))).await
    );

    world.set_first("again");
    world.apply(with(ignoring("edited", "two"), "/Selection", json!({ "Replace": ["a0"] }))).await.unwrap();
    assert_eq!(world.first(), "edited two");
}

#[tokio::test(start_paused = true)]
async fn a_path_counts_from_the_apply_that_adds_it_until_it_is_removed() {
    let plain = |uses| with(ignoring("declared", uses), "/Resources/0/IgnoreChanges", json!([]));
    let world = World::with(Cloud::default(), plain("one")).await;
    world.set_first("outside");
    assert_eq!(world.sync().await.changed, 1);
    assert_eq!(world.apply(plain("two")).await.unwrap_err().code, ErrorCode::Drifted);

    world.apply(ignoring("declared", "one")).await.unwrap();
    assert_eq!((world.provider.calls(Operation::Update), world.sync().await.changed), (0, 0));
    world.apply(plain("one")).await.unwrap();
    assert_eq!(world.first(), "declared one");

    world.set_first("again");
    world.apply(ignoring("declared", "two")).await.unwrap();
    assert_eq!(world.first(), "again two");
}

#[tokio::test(start_paused = true)]
async fn a_saved_plan_sends_the_value_that_is_live_when_it_is_applied() {
    let world = World::with(Cloud::default(), ignoring("declared", "one")).await;
    let request = world.request(ignoring("declared", "two"));
    let (_, text) = world.control.formae.seal_plan(&world.admin, &request).await.sealed();
    world.set_first("meanwhile");
    let request =
        ApplyPlanFile { project_id: None, text, simulate: false, options: RequestOptions::default() };
    let applied = world.control.formae.apply_plan_file(&world.admin, request).await.unwrap();
    world.succeeds(&applied.operation.unwrap()).await;
    assert_eq!(world.first(), "meanwhile two");
}

#[tokio::test(start_paused = true)]
async fn a_patch_and_auto_reconcile_keep_an_ignored_value() {
    let policy = json!([{ "Type": "auto-reconcile", "IntervalSeconds": 1 }]);
    let world =
        World::with(Cloud::default(), with(ignoring("declared", "one"), "/Stacks/0/Policies", policy)).await;
    let mut patch = world.request(with(forma("a", 1), "/Resources/0/Properties", json!({ "uses": "two" })));
    patch.mode = formwork_core_model::Mode::Patch;
    world.set_first("outside");
    world.succeeds(&world.control.formae.apply(&world.admin, patch).await.unwrap().operation.unwrap()).await;
    assert_eq!(world.first(), "outside two");

    world.cloud().objects.insert("a0".into(), json!({ "name": "a0", "value": "again", "uses": "drifted" }));
    tokio::time::sleep(std::time::Duration::from_secs(5)).await;
    let mut timers = formwork_control::PolicyTimers::default();
    for acted in world.control.stack_policies.act_on_policies(&mut timers).await.unwrap() {
        world.succeeds(&acted.outcome.unwrap()).await;
    }
    assert_eq!(world.first(), "again two");
}
