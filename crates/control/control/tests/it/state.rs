//! Moving and forgetting resources in the state, and the ownership of the stacks that a request reaches.

use crate::world::{Cloud, Sealed as _, World, approving, forma};
use formwork_control::{
    AppliedForma, ApplyForma, ApplyPlanFile, ControlError, DestroyForma, DestroySelector, ForgetResources,
    MoveResource, RequestOptions, RequestSource,
};
use formwork_core_model::{ErrorCode, Json, Mode};
use serde_json::json;

type Outcome = Result<AppliedForma, ControlError>;

fn from(project: &str, take_over: bool) -> RequestOptions {
    let source = RequestSource::new(Some(project.to_owned()), None).unwrap();
    RequestOptions { source, take_over, ..RequestOptions::default() }
}

fn moving(source: &str, destination: &str) -> MoveResource {
    let source = source.to_owned();
    let destination = destination.to_owned();
    let options = RequestOptions::default();
    MoveResource { project_id: None, source, destination, simulate: false, options }
}

fn name_of(stack: &str, label: &str) -> Json {
    json!({ "$res": true, "$label": label, "$type": "MEM::Test::Thing", "$stack": stack, "$property": "name" })
}

fn assert_foreign(outcome: Outcome) {
    let error = outcome.unwrap_err();
    assert!(error.diagnostics[0].message.contains("belongs to the project"), "{error:?}");
    assert!(error.diagnostics[0].hint.as_ref().unwrap().contains("--take-over"), "{error:?}");
}

impl World {
    async fn finished(&self, outcome: Outcome) -> Outcome {
        let applied = outcome?;
        self.succeeds(applied.operation.as_ref().unwrap()).await;
        Ok(applied)
    }

    async fn moved(&self, request: MoveResource) -> Outcome {
        self.finished(self.control.state.move_resource(&self.admin, &request).await).await
    }

    async fn applied_from(&self, options: RequestOptions, mode: Mode, forma: Json) -> Outcome {
        let request =
            ApplyForma { options: RequestOptions { cascade: true, ..options }, mode, ..self.request(forma) };
        self.finished(self.control.formae.apply(&self.admin, request).await).await
    }

    async fn addresses(&self) -> Vec<String> {
        let entries = self.control.state.entries(&self.admin, None, None, None).await.unwrap();
        entries.iter().map(|entry| format!("{}/{}", entry.stack, entry.label)).collect()
    }

    async fn outputs(&self) -> Json {
        let stacks = self.control.state.outputs(&self.admin, None).await.unwrap();
        stacks.into_iter().map(|outputs| (outputs.stack, json!(outputs.outputs))).collect()
    }

    /// The project `one` owns the stack `a`. The project `two` owns `b`, whose resource refers to `a1`.
    async fn of_two_projects() -> Self {
        let world = Self::with(Cloud::default(), forma("a", 0)).await;
        world.applied_from(from("one", false), Mode::Reconcile, forma("a", 2)).await.unwrap();
        let mut second = forma("b", 1);
        second["Resources"][0]["Properties"]["uses"] = name_of("a", "a1");
        world.applied_from(from("two", false), Mode::Reconcile, second).await.unwrap();
        world
    }
}

#[tokio::test(start_paused = true)]
async fn a_moved_resource_keeps_its_object_safeguard_referrers_and_outputs() {
    let mut declared = forma("a", 2);
    declared["Resources"][0]["Protect"] = json!(true);
    declared["Outputs"] = json!({ "first": name_of("a", "a0") });
    let world = World::with(Cloud::default(), declared.clone()).await;
    world.moved(moving("a0", "renamed")).await.unwrap();
    world.moved(moving("a/renamed", "b/db")).await.unwrap();
    assert_eq!(world.addresses().await, ["a/a1", "b/db"]);
    assert_eq!(world.outputs().await, json!({ "a": { "first": "a0" }, "b": {} }));
    assert_eq!(world.cloud().calls, 0);

    declared["Stacks"] = json!([{ "Label": "a" }, { "Label": "b" }]);
    declared["Resources"][0]["Stack"] = json!("b");
    declared["Resources"][0]["Label"] = json!("db");
    declared["Resources"][1]["Properties"]["uses"] = name_of("b", "db");
    declared["Outputs"]["first"] = name_of("b", "db");
    let planned = world.control.formae.plan(&world.admin, &world.request(declared)).await.unwrap();
    assert!(!planned.changes_anything(), "{:?} {:?}", planned.changes, planned.settings);
}

#[tokio::test(start_paused = true)]
async fn a_stack_that_loses_its_last_resource_is_removed_and_its_outputs_go_along() {
    let mut declared = forma("a", 1);
    declared["Stacks"][0]["Policies"] = json!([{ "Type": "auto-reconcile", "IntervalSeconds": 60 }]);
    declared["Outputs"] = json!({ "first": name_of("a", "a0") });
    let world = World::with(Cloud::default(), declared).await;
    let settings = world.moved(moving("a0", "b/")).await.unwrap().planned.settings;
    assert!(
        settings.iter().any(|setting| setting.kind == "policy" && setting.after.is_none()),
        "{settings:?}"
    );
    assert_eq!(world.outputs().await, json!({ "b": { "first": "a0" } }));
}

#[tokio::test(start_paused = true)]
async fn a_move_needs_a_source_a_free_destination_and_the_approved_plan() {
    let world = World::with(Cloud::default(), forma("a", 2)).await;
    let other = MoveResource { simulate: true, ..moving("a0", "other") };
    let other = world.control.state.move_resource(&world.admin, &other).await.unwrap().planned.hash;
    for (request, code, text) in [
        (moving("a9", "new"), ErrorCode::ValidationFailed, "There is no resource `a9`"),
        (moving("a0", "a1"), ErrorCode::NameConflict, "`a/MEM::Test::Thing/a1` is already in the state"),
        (moving("a0", "a/"), ErrorCode::ValidationFailed, "to itself"),
        (moving("a0", "a/MEM::Test::Other/x"), ErrorCode::ValidationFailed, "cannot change the type"),
        (
            MoveResource { options: approving(other), ..moving("a0", "new") },
            ErrorCode::PlanOutdated,
            "approved",
        ),
    ] {
        let error = world.moved(request).await.unwrap_err();
        assert!(error.code == code && error.message.contains(text), "{error:?}");
    }
    assert_eq!(world.addresses().await, ["a/a0", "a/a1"]);
}

#[tokio::test(start_paused = true)]
async fn nothing_moves_into_or_out_of_a_stack_while_an_operation_runs_on_it() {
    let world = World::with(Cloud { rate: 1, ..Cloud::default() }, forma("a", 1)).await;
    world.apply(forma("b", 1)).await.unwrap();
    let running = world.control.formae.apply(&world.admin, world.request(forma("b", 20))).await;
    for request in [moving("a0", "b/"), moving("b0", "a/")] {
        assert_eq!(world.moved(request).await.unwrap_err().code, ErrorCode::OperationInProgress);
    }
    world.finished(running).await.unwrap();
    world.moved(moving("a0", "b/")).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_resource_whose_create_has_an_unknown_outcome_does_not_move() {
    let world = World::with(Cloud::default(), forma("a", 1)).await;
    let declared = forma("a", 2);
    world.provider.next(formwork_plugin::Operation::Create, "a1", formwork_scripted_plugin::How::Hang);
    let applied = world.control.formae.apply(&world.admin, world.request(declared)).await.unwrap();
    world.control.operations.wait(&applied.operation.unwrap()).await.unwrap();
    assert_eq!(world.moved(moving("a1", "new")).await.unwrap_err().code, ErrorCode::OutcomeUnknown);
    world.moved(moving("a0", "new")).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn the_state_of_another_project_is_edited_only_with_take_over() {
    let world = World::of_two_projects().await;
    for (source, destination) in [("b0", "new"), ("b0", "a/"), ("a0", "b/")] {
        assert_foreign(
            world.moved(MoveResource { options: from("one", false), ..moving(source, destination) }).await,
        );
    }
    world.moved(MoveResource { options: from("one", true), ..moving("b0", "new") }).await.unwrap();

    let forget = async |options| {
        let resources = vec!["new".to_owned()];
        let request = ForgetResources { project_id: None, resources, simulate: false, options };
        world.finished(world.control.state.forget_resources(&world.admin, &request).await).await
    };
    assert_foreign(forget(from("one", false)).await);
    forget(from("one", true)).await.unwrap();
    assert_eq!(world.addresses().await, ["a/a0", "a/a1"]);
}

#[tokio::test(start_paused = true)]
async fn an_apply_cascades_into_another_project_only_with_take_over_or_without_an_id() {
    for options in [from("one", true), RequestOptions::default()] {
        let world = World::of_two_projects().await;
        assert_foreign(world.applied_from(from("one", false), Mode::Reconcile, forma("a", 1)).await);
        world.applied_from(options, Mode::Reconcile, forma("a", 1)).await.unwrap();
        assert_eq!(world.addresses().await, ["a/a0"]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_destroy_cascades_into_another_project_only_with_take_over() {
    let world = World::of_two_projects().await;
    let destroy = async |options| {
        let what = DestroySelector::Stack("a".to_owned());
        let request = DestroyForma {
            project_id: None,
            what,
            simulate: false,
            options: RequestOptions { cascade: true, ..options },
        };
        world.finished(world.control.formae.destroy(&world.admin, &request).await).await
    };
    assert_foreign(destroy(from("one", false)).await);
    destroy(from("one", true)).await.unwrap();
    assert!(world.cloud().objects.is_empty());
}

#[tokio::test(start_paused = true)]
async fn an_alias_takes_a_resource_of_another_project_only_with_take_over() {
    for mode in [Mode::Reconcile, Mode::Patch] {
        let world = World::of_two_projects().await;
        let mut taking = forma("a", 3);
        taking["Resources"][2]["Alias"] = json!("b/b0");
        taking["Resources"][2]["Properties"]["name"] = json!("b0");
        assert_foreign(world.applied_from(from("one", false), mode, taking.clone()).await);
        world.applied_from(from("one", true), mode, taking).await.unwrap();
        assert_eq!(world.addresses().await, ["a/a0", "a/a1", "a/a2"]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_plan_file_is_outdated_once_another_project_has_taken_its_stack_over() {
    let world = World::of_two_projects().await;
    let file = async |options| {
        let request = ApplyForma { options, ..world.request(forma("a", 3)) };
        let text = world.control.formae.seal_plan(&world.admin, &request).await.sealed().1;
        ApplyPlanFile { project_id: None, text, simulate: false, options: RequestOptions::default() }
    };
    let of_one = file(from("one", false)).await;
    let without_id = file(RequestOptions::default()).await;
    world.applied_from(from("two", true), Mode::Reconcile, forma("a", 2)).await.unwrap();
    let error = world.control.formae.apply_plan_file(&world.admin, of_one).await.unwrap_err();
    assert!(error.code == ErrorCode::PlanOutdated && error.message.contains("taken over"), "{error:?}");
    world.finished(world.control.formae.apply_plan_file(&world.admin, without_id).await).await.unwrap();
}
