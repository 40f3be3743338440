//! An environment changes no target at which another has resources, unless it takes that over.

use crate::effects::{allow, with};
use crate::world::{Cloud, World, forma};
use formwork_control::{ApplyForma, ApplyPlanFile, EnvironmentName, RequestOptions};
use formwork_core_model::{ErrorCode, Json};
use serde_json::json;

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
        let applied = self.control.formae().apply(&self.admin, request).await.unwrap();
        self.succeeds(&applied.operation.unwrap()).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_target_of_another_environment_is_used_freely_and_changed_only_by_a_takeover() {
    let world = World::with(Cloud::default(), json!({})).await;
    world.run_request(world.request_in("prod", "first")).await;
    world.run_request(world.request_in("prod", "prod")).await;
    world.run_request(world.request_in("dev", "prod")).await;

    let mut request = world.request_in("dev", "dev");
    let formae = world.control.formae();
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
    let formae = world.control.formae();
    let mut request = world.request_in("dev", "dev");
    let (_, unaware) = formae.seal_plan(&world.admin, &request).await.unwrap();
    world.run_request(world.request_in("prod", "first")).await;
    request.options.take_over = true;
    let (_, taking_over) = formae.seal_plan(&world.admin, &request).await.unwrap();

    let file =
        |text| ApplyPlanFile { project_id: None, text, simulate: false, options: RequestOptions::default() };
    let refused = formae.apply_plan_file(&world.admin, file(unaware)).await.unwrap_err();
    assert_eq!(refused.diagnostics[0].precise_code, Some(ErrorCode::StackAppliedElsewhere));
    let applied = formae.apply_plan_file(&world.admin, file(taking_over)).await.unwrap();
    world.succeeds(&applied.operation.unwrap()).await;
}
