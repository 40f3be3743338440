//! An environment changes no target at which another has resources, unless it takes that over.

use crate::Paused;
use crate::effects::{allow, with};
use crate::world::{Cloud, Sealed as _, World, forma};
use formwork_control::{
    ApplyForma, ApplyPlanFile, ControlError, DestroyForma, DestroySelector, EnvironmentName, RequestOptions,
};
use formwork_core_model::{ErrorCode, Json};
use formwork_plugin::Scope;
use formwork_store::{Fault, MemOptions, MemStore};
use serde_json::json;
use std::sync::Arc;
use tokio::time::Instant;

/// The stack of an environment, at a target whose `User` changes in place.
fn as_user(environment: &str, user: &str) -> Json {
    let mut declared = with(forma(&format!("a-{environment}"), 1), "/Targets/0/Config/User", user.into());
    declared["Targets"][0]["ConfigSchema"] = json!({ "Hints": { "User": { "CreateOnly": false } } });
    declared
}

impl World {
    fn request_in(&self, environment: &str, user: &str) -> ApplyForma {
        let mut request = self.request(as_user(environment, user));
        request.options.environment = Some(EnvironmentName::new(environment).unwrap());
        request
    }

    async fn run_request(&self, request: ApplyForma) {
        let applied = self.control.formae.apply(&self.admin, request).await.unwrap();
        self.succeeds(&applied.operation.unwrap()).await;
    }

    async fn take_over(&self, environment: &str, user: &str) {
        let mut request = self.request_in(environment, user);
        request.options.take_over = true;
        if let Some(operation) = self.control.formae.apply(&self.admin, request).await.unwrap().operation {
            self.succeeds(&operation).await;
        }
    }

    async fn destroy_in(&self, environment: &str, take_over: bool) -> Result<(), ControlError> {
        let what = DestroySelector::Stack(format!("a-{environment}"));
        let environment = Some(EnvironmentName::new(environment).unwrap());
        let options = RequestOptions { environment, take_over, ..RequestOptions::default() };
        let request = DestroyForma { project_id: None, what, simulate: false, options };
        self.succeeds(&self.control.formae.destroy(&self.admin, &request).await?.operation.unwrap()).await;
        Ok(())
    }
}

#[track_caller]
fn assert_displaced<T: std::fmt::Debug>(outcome: Result<T, ControlError>, address: &str) {
    let found = outcome.unwrap_err().diagnostics;
    assert_eq!(found[0].precise_code, Some(ErrorCode::WrongCluster), "{found:?}");
    assert!(format!("{found:?}").contains(&format!("formwork state rm {address}")), "{found:?}");
}

#[tokio::test(start_paused = true)]
async fn a_destroy_waits_until_a_target_that_was_taken_over_is_pointed_back() {
    let world = World::with(Cloud::default(), json!({})).await;
    world.run_request(world.request_in("prod", "prod")).await;
    world.take_over("dev", "dev").await;
    for take_over in [false, true] {
        assert_displaced(world.destroy_in("prod", take_over).await, "a-prod/a-prod0");
    }
    world.take_over("prod", "prod").await;
    assert_displaced(world.destroy_in("dev", false).await, "a-dev/a-dev0");
    world.destroy_in("prod", false).await.unwrap();
    assert_eq!(world.provider.names(), ["a-dev0"]);
}

#[tokio::test(start_paused = true)]
async fn an_apply_with_the_same_settings_accepts_a_target_that_was_taken_over() {
    let world = World::with(Cloud::default(), json!({})).await;
    world.run_request(world.request_in("prod", "first")).await;
    world.take_over("dev", "second").await;
    world.control.formae.apply(&world.admin, world.request_in("prod", "second")).await.unwrap();
    world.destroy_in("prod", false).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_new_scope_is_accepted_by_each_environment_and_a_new_user_needs_no_consent() {
    let world = World::with(Cloud::default(), json!({})).await;
    let switch_to =
        |place: &'static str| world.cloud().on_scope = Some(Box::new(move |_| Ok(Scope::new(place))));
    switch_to("one");
    world.run_request(world.request_in("test", "first")).await;
    world.run_request(world.request_in("prod", "first")).await;
    world.take_over("dev", "second").await;
    world.destroy_in("test", false).await.unwrap();

    switch_to("two");
    world.take_over("dev", "second").await;
    assert_displaced(world.destroy_in("prod", false).await, "a-prod/a-prod0");
    let applied = world.control.formae.apply(&world.admin, world.request_in("prod", "second")).await;
    assert_displaced(applied, "a-prod/a-prod0");
    // A forma need not declare the target to accept its place.
    let mut declared = as_user("prod", "second");
    declared["Targets"] = json!([]);
    let mut request = world.request(declared);
    request.options = world.request_in("prod", "second").options;
    request.options.take_over = true;
    world.control.formae.apply(&world.admin, request).await.unwrap();
    world.destroy_in("prod", false).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_setting_that_changes_in_place_changes_for_all_stacks_of_the_environment() {
    let world = World::with(Cloud::default(), json!({})).await;
    for (stack, user) in [("found", "first"), ("lost", "first"), ("other", "second")] {
        world.apply(as_user(stack, user)).await.unwrap();
    }
    world.cloud().objects.retain(|name, _| name.as_str() != "a-lost0");
    for stack in ["a-found", "a-lost"] {
        world.destroy(DestroySelector::Stack(stack.to_owned())).await;
    }
    assert_eq!(world.provider.names(), ["a-other0"]);
}

#[tokio::test(start_paused = true)]
async fn a_target_of_another_environment_is_used_freely_and_changed_only_by_a_takeover() {
    let world = World::with(Cloud::default(), json!({})).await;
    world.run_request(world.request_in("prod", "first")).await;
    world.run_request(world.request_in("prod", "prod")).await;
    world.run_request(world.request_in("dev", "prod")).await;

    let mut request = world.request_in("dev", "dev");
    let formae = &world.control.formae;
    let previewed = formae.plan(&world.admin, &request).await.unwrap_err();
    let refused = formae.apply(&world.admin, request.clone()).await.unwrap_err();
    assert_eq!(previewed.diagnostics, refused.diagnostics);
    assert_eq!(refused.diagnostics[0].precise_code, Some(ErrorCode::StackAppliedElsewhere));
    assert_eq!(
        refused.diagnostics[0].message,
        "The plan changes the target `here`, at which the stack `a-prod` of the environment `prod` has resources"
    );

    let developer = world.developer(&[allow("targets:*", "target:here")]);
    let concealed = format!("{:?}", formae.plan(&developer, &request).await.unwrap_err());
    assert!(
        concealed.contains("a stack that you may not list") && !concealed.contains("prod"),
        "{concealed}"
    );

    request.options.take_over = true;
    world.run_request(request).await;
}

#[tokio::test(start_paused = true)]
async fn a_saved_plan_changes_no_target_that_another_environment_has_come_to_use() {
    let world = World::with(Cloud::default(), json!({})).await;
    world.run_request(world.request_in("dev", "first")).await;
    let formae = &world.control.formae;
    let mut request = world.request_in("dev", "dev");
    let (_, unaware) = formae.seal_plan(&world.admin, &request).await.sealed();
    world.run_request(world.request_in("prod", "first")).await;
    request.options.take_over = true;
    let (_, taking_over) = formae.seal_plan(&world.admin, &request).await.sealed();

    let file =
        |text| ApplyPlanFile { project_id: None, text, simulate: false, options: RequestOptions::default() };
    let refused = formae.apply_plan_file(&world.admin, file(unaware)).await.unwrap_err();
    assert_eq!(refused.diagnostics[0].precise_code, Some(ErrorCode::StackAppliedElsewhere));
    let applied = formae.apply_plan_file(&world.admin, file(taking_over)).await.unwrap();
    world.succeeds(&applied.operation.unwrap()).await;
}

#[tokio::test(start_paused = true)]
async fn a_takeover_without_changes_stores_its_place_and_the_displaced_resources_together() {
    for failing_write in 0..4 {
        let clock = Arc::new(Paused(Instant::now()));
        let store = Arc::new(MemStore::new(MemOptions { clock: clock.clone(), ..MemOptions::default() }));
        let world = World::over(store.clone(), clock, Cloud::default()).await;
        let switch_to =
            |place: &'static str| world.cloud().on_scope = Some(Box::new(move |_| Ok(Scope::new(place))));
        switch_to("one");
        world.run_request(world.request_in("prod", "user")).await;
        world.run_request(world.request_in("dev", "user")).await;

        switch_to("two");
        let mut takeover = world.request_in("dev", "user");
        takeover.options.take_over = true;
        store.fail_at(store.writes() + failing_write, Fault::FailBefore);
        drop(world.control.formae.apply(&world.admin, takeover).await);

        // Either the target still has its old place, or prod's resources are known to be there.
        let refused = world.destroy_in("prod", false).await.unwrap_err();
        assert_eq!(refused.diagnostics[0].precise_code, Some(ErrorCode::WrongCluster), "{refused:?}");
    }
}
