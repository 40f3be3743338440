//! The right place: nothing is read or written at a target that leads elsewhere than to its resources.

use crate::world::{Cloud, Sealed as _, World, forma};
use formwork_control::{
    ApplyForma, ApplyPlanFile, ControlError, DestroyForma, DestroySelector, ForgetResources, RequestOptions,
};
use formwork_core_model::{ErrorCode, Json, OperationId, OperationStatus};
use formwork_plugin::{Operation, PluginError, Scope};
use formwork_scripted_plugin::How;
use serde_json::json;
use std::time::Duration;

fn taking_over() -> RequestOptions {
    RequestOptions { take_over: true, ..RequestOptions::default() }
}

#[track_caller]
fn assert_refused<T: std::fmt::Debug>(outcome: Result<T, ControlError>, code: &str) {
    let error = outcome.unwrap_err();
    assert_eq!(
        error.diagnostics.first().map(formwork_core_model::Diagnostic::shown_code),
        Some(code),
        "{error:?}"
    );
}

fn changed(mut forma: Json) -> Json {
    forma["Resources"][0]["Properties"]["value"] = json!("changed");
    forma
}

impl World {
    /// A world whose forma was applied in the place `one`.
    async fn in_place(forma: Json) -> Self {
        let on_scope = Box::new(|_: &Json| Ok(Scope::new("one")));
        Self::with(Cloud { on_scope: Some(on_scope), ..Cloud::default() }, forma).await
    }

    /// Changes only the scope, so the other place has objects of the same names.
    fn switch_to(&self, place: &'static str) {
        self.cloud().on_scope = Some(Box::new(move |_| Ok(Scope::new(place))));
    }

    fn hide_scope(&self) {
        let away = || PluginError::Unavailable { namespace: "MEM".into(), reason: "no answer".into() };
        self.cloud().on_scope = Some(Box::new(move |_| Err(away())));
    }

    async fn begin_in_place(&self, forma: Json, options: RequestOptions) -> Option<OperationId> {
        let request = ApplyForma { options, ..self.request(forma) };
        self.control.formae.apply(&self.admin, request).await.unwrap().operation
    }

    async fn assert_fails(&self, operation: &OperationId, words: &str) {
        self.control.operations.wait(operation).await.unwrap();
        let record = self.control.operations.record(&self.admin, operation).await.unwrap();
        assert_eq!(record.status, OperationStatus::Failed);
        assert!(format!("{:?}", record.failure).contains(words), "{:?}", record.failure);
    }

    async fn destroy_a(&self, options: RequestOptions) -> Result<(), ControlError> {
        let what = DestroySelector::Stack("a".to_owned());
        let request = DestroyForma { project_id: None, what, simulate: false, options };
        self.succeeds(&self.control.formae.destroy(&self.admin, &request).await?.operation.unwrap()).await;
        Ok(())
    }

    async fn apply_sealed(&self, text: &str) -> Result<(), ControlError> {
        let request = ApplyPlanFile {
            project_id: None,
            text: text.to_owned(),
            simulate: false,
            options: RequestOptions::default(),
        };
        let applied = self.control.formae.apply_plan_file(&self.admin, request).await?;
        self.succeeds(&applied.operation.unwrap()).await;
        Ok(())
    }
}

#[tokio::test(start_paused = true)]
async fn no_command_calls_a_target_that_leads_elsewhere_or_disarms_the_check() {
    let mut declared = forma("a", 9);
    declared["Stacks"][0]["Policies"] = json!([
        { "Type": "ttl", "TTLSeconds": 60, "OnDependents": "abort" },
        { "Type": "auto-reconcile", "IntervalSeconds": 1 },
    ]);
    let world = World::in_place(declared.clone()).await;
    let formae = &world.control.formae;
    let policies = &world.control.stack_policies;
    let admin = &world.admin;
    let (_, sealed) = formae.seal_plan(admin, &world.request(changed(declared.clone()))).await.sealed();
    let mut respelled = declared.clone();
    respelled["Targets"][0]["Config"]["Token"] = json!("another spelling");
    world.switch_to("two");
    world.put("stray", "stray");
    world.cloud().calls = 0;

    assert_refused(formae.plan(admin, &world.request(declared.clone())).await, "wrong-cluster");
    for forma in [changed(declared.clone()), forma("new", 1), respelled] {
        assert_refused(world.apply(forma).await, "wrong-cluster");
    }
    assert_refused(world.apply_sealed(&sealed).await, "wrong-cluster");
    assert_refused(policies.reconcile(admin, None, "a").await, "wrong-cluster");
    tokio::time::sleep(Duration::from_secs(61)).await;
    assert_refused(policies.check_ttl(admin, None).await.unwrap().remove(0).outcome, "wrong-cluster");
    let seen = world.sync().await;
    assert_eq!((seen.checked, seen.failed), (0, 9));
    assert!(seen.unseen[0].reason.contains("now leads to another cluster"), "{:?}", seen.unseen);
    let scan = world.control.discovery.discover(admin, None, None).await.unwrap();
    assert_eq!((scan.found.len(), scan.left_out[0].1.failure.code.as_str()), (0, "wrong-cluster"));
    assert_refused(world.destroy_a(RequestOptions::default()).await, "wrong-cluster");
    assert_eq!(world.cloud().calls, 0);

    world.switch_to("one");
    world.apply_sealed(&sealed).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_new_place_is_accepted_once_and_a_target_without_resources_follows_by_itself() {
    let world = World::in_place(forma("a", 1)).await;
    world.switch_to("two");
    assert_eq!(world.begin_in_place(forma("a", 1), taking_over()).await, None);
    world.apply(changed(forma("a", 1))).await.unwrap();

    // A plan file keeps the consent, but only for the place that it was made for.
    world.switch_to("three");
    let request = ApplyForma { options: taking_over(), ..world.request(forma("a", 1)) };
    let (_, sealed) = world.control.formae.seal_plan(&world.admin, &request).await.sealed();
    world.switch_to("four");
    assert_refused(world.apply_sealed(&sealed).await, "wrong-cluster");
    world.switch_to("three");
    world.apply_sealed(&sealed).await.unwrap();

    world.switch_to("four");
    world.destroy_a(taking_over()).await.unwrap();
    world.switch_to("five");
    world.apply(forma("a", 1)).await.unwrap();
    world.switch_to("four");
    assert_refused(world.apply(forma("a", 1)).await, "wrong-cluster");
}

#[tokio::test(start_paused = true)]
async fn credentials_that_cannot_tell_the_place_are_accepted_once_and_the_record_stays() {
    let world = World::in_place(forma("a", 1)).await;
    world.switch_to("");
    assert_refused(world.apply(forma("a", 1)).await, "wrong-cluster");
    world.begin_in_place(forma("a", 1), taking_over()).await;
    for (place, count) in [("one", 2), ("", 3)] {
        world.switch_to(place);
        world.apply(forma("a", count)).await.unwrap();
    }
    world.switch_to("two");
    assert_refused(world.apply(forma("a", 3)).await, "wrong-cluster");
}

#[tokio::test(start_paused = true)]
async fn credentials_that_may_not_ask_for_the_scope_work_until_one_is_recorded() {
    let world = World::in_place(forma("a", 0)).await;
    let deny = || {
        let denied =
            || PluginError::Failed { code: ErrorCode::Forbidden, message: "denied".into(), meta: Json::Null };
        world.cloud().on_scope = Some(Box::new(move |_| Err(denied())));
    };
    deny();
    world.apply(forma("a", 1)).await.unwrap();
    world.switch_to("one");
    world.apply(forma("a", 2)).await.unwrap();
    deny();
    let operation = world.begin_in_place(forma("new", 1), RequestOptions::default()).await.unwrap();
    world.assert_fails(&operation, "denied").await;
    assert_eq!(world.provider.names(), ["a0", "a1"]);
}

#[tokio::test(start_paused = true)]
async fn a_renamed_target_keeps_its_place_although_nothing_is_called() {
    let world = World::in_place(forma("a", 1)).await;
    let mut renamed = forma("a", 1);
    renamed["Targets"][0]["Label"] = json!("there");
    renamed["Resources"][0]["Target"] = json!("there");
    world.apply(renamed).await.unwrap();
    assert_eq!(world.provider.created(), 1);
    world.switch_to("two");
    assert_refused(world.destroy_a(RequestOptions::default()).await, "wrong-cluster");
}

#[tokio::test(start_paused = true)]
async fn an_import_id_may_stay_when_its_target_is_renamed() {
    let world = World::in_place(forma("a", 0)).await;
    world.put("a0", "declared");
    let mut declared = forma("a", 1);
    declared["Resources"][0]["ImportId"] = json!("a0");
    world.apply(declared.clone()).await.unwrap();
    declared["Targets"][0]["Label"] = json!("there");
    declared["Resources"][0]["Target"] = json!("there");
    declared["Resources"][0]["Label"] = json!("renamed");
    world.apply(declared).await.unwrap();
    assert_eq!((world.provider.created(), world.provider.calls(Operation::Delete)), (0, 0));
}

#[tokio::test(start_paused = true)]
async fn a_key_that_changes_in_place_may_name_a_copy_but_not_lead_elsewhere() {
    let named = |name: &str| {
        let mut declared = forma("a", 1);
        declared["Targets"][0]["Config"]["Name"] = json!(name);
        declared["Targets"][0]["ConfigSchema"] = json!({ "Hints": { "Name": { "CreateOnly": false } } });
        declared
    };
    let world = World::in_place(named("one")).await;
    world.cloud().on_scope = Some(Box::new(|config| Ok(Scope::new(config["Name"].as_str().unwrap()))));
    assert_refused(world.apply(named("two")).await, "wrong-cluster");
    world.apply(changed(named("one/copy"))).await.unwrap();
    world.apply(named("one/copy")).await.unwrap();
    assert_refused(world.apply(named("one/other")).await, "wrong-cluster");
    assert_eq!(world.provider.created(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_scope_that_cannot_be_fetched_allows_only_edits_of_the_state() {
    let mut retained = forma("a", 2);
    retained["Stacks"][0]["Retain"] = json!(true);
    let world = World::in_place(retained).await;
    world.hide_scope();
    let preview = world.control.formae.plan(&world.admin, &world.request(forma("new", 1))).await.unwrap();
    assert!(preview.refusals[0].message.starts_with("`new0` would fail"), "{:?}", preview.refusals);
    let operation = world.begin_in_place(forma("new", 1), RequestOptions::default()).await.unwrap();
    world.assert_fails(&operation, "no answer").await;
    assert_eq!(world.provider.names(), ["a0", "a1"]);
    assert_eq!(world.sync().await.failed, 2);
    assert_refused(world.destroy_a(RequestOptions::default()).await, "check-failed");
    world.switch_to("two");
    assert_refused(world.destroy_a(RequestOptions::default()).await, "wrong-cluster");

    let resources = vec!["a1".to_owned()];
    let options = RequestOptions::default();
    let request = ForgetResources { project_id: None, resources, simulate: false, options };
    let forgotten = world.control.state.forget_resources(&world.admin, &request).await.unwrap();
    world.succeeds(&forgotten.operation.unwrap()).await;
}

#[tokio::test(start_paused = true)]
async fn a_switch_during_the_first_operation_stops_its_calls_and_loses_nothing() {
    for how in [How::Slow(Duration::from_secs(5)), How::Polls(8)] {
        let world = World::in_place(forma("a", 0)).await;
        world.provider.next(Operation::Create, "a0", how);
        let operation = world.begin_in_place(forma("a", 2), RequestOptions::default()).await.unwrap();
        world.provider.saw(Operation::Create, "a0").await;
        world.switch_to("two");
        world.assert_fails(&operation, "now leads to another cluster").await;
        assert_eq!(world.provider.names(), ["a0"]);
        assert_refused(world.apply(forma("a", 2)).await, "wrong-cluster");

        world.switch_to("one");
        world.apply(forma("a", 2)).await.unwrap();
        assert_eq!((world.provider.created(), world.provider.calls(Operation::Delete)), (2, 0));
    }
}

#[tokio::test(start_paused = true)]
async fn without_scopes_a_target_with_the_same_configuration_is_the_same_place() {
    let at = |target: &str, host: &str| {
        let mut declared = forma("a", 1);
        declared["Targets"] = json!([{ "Label": target, "Namespace": "MEM", "Config": { "Host": host } }]);
        declared["Resources"][0]["Target"] = json!(target);
        declared
    };
    let world = World::with(Cloud::default(), at("here", "localhost")).await;
    world.apply(at("there", "localhost")).await.unwrap();
    for respelled in [at("there", "127.0.0.1"), at("third", "127.0.0.1")] {
        world.apply(respelled).await.unwrap();
    }
    assert_eq!((world.provider.created(), world.provider.calls(Operation::Delete)), (1, 0));
}

/// The plugin reports no scope, the configuration has no schema, and the resource is not portable.
#[tokio::test(start_paused = true)]
async fn a_target_is_not_made_another_one_in_place() {
    let in_region = |region: &str| {
        let mut declared = forma("a", 1);
        declared["Targets"][0]["Config"] = json!({ "region": region });
        declared
    };
    let world = World::with(Cloud::default(), in_region("here")).await;
    let refused = world.apply(in_region("there")).await.unwrap_err();
    let diagnostic = &refused.diagnostics[0];
    assert_eq!(diagnostic.shown_code(), "immutable-property");
    assert!(diagnostic.message.contains("`region`"), "{diagnostic:?}");
    let writes = [Operation::Create, Operation::Update, Operation::Delete];
    assert_eq!(writes.map(|operation| world.provider.calls(operation)), [1, 0, 0]);
}
