//! Where a provider reports no scope, the address is the scope.

use super::provider::MEMBERS;
use super::{Scene, admins, site};
use crate::world::Sealed as _;
use formwork_control::{
    ApplyForma, ApplyPlanFile, ControlError, DestroyForma, DestroySelector, RequestOptions,
};
use formwork_core_model::{ErrorCode, Json};
use serde_json::json;

/// A stack at the target `dir`, all of whose settings change in place, as those of a provider do.
fn stack_at(stack: &str, config: &Json, resources: &Json) -> Json {
    let mut forma = site(stack, config, resources);
    let in_place = json!({ "CreateOnly": false });
    forma["Targets"][0]["Label"] = json!("dir");
    forma["Targets"][0]["ConfigSchema"] = json!({ "Hints": { "address": in_place, "token": in_place } });
    for resource in forma["Resources"].as_array_mut().unwrap() {
        resource["Target"] = json!("dir");
    }
    forma
}

fn at(address: &str) -> Json {
    json!({ "address": address })
}

impl Scene {
    fn switch_to(&self, server: &'static str) {
        self.directory.state().variable = Some(server);
    }

    /// Gives `to` the members that `from` has.
    fn copy(&self, from: &str, to: &str) {
        let mut state = self.directory.state();
        let copies: Vec<String> = state.members.iter().map(|entry| entry.replacen(from, to, 1)).collect();
        state.members.extend(copies);
    }

    async fn try_apply(&self, forma: Json, change: impl FnOnce(&mut ApplyForma)) -> Result<(), ControlError> {
        let mut request = self.world.request(forma);
        change(&mut request);
        if let Some(operation) = self.world.control.formae.apply(&self.world.admin, request).await?.operation
        {
            self.world.succeeds(&operation).await;
        }
        Ok(())
    }

    async fn try_destroy(&self, stack: &str, project: Option<&str>) -> Result<(), ControlError> {
        let mut options = RequestOptions::default();
        options.source.project = project.map(str::to_owned);
        let what = DestroySelector::Stack(stack.to_owned());
        let request = DestroyForma { project_id: None, what, simulate: false, options };
        let destroyed = self.world.control.formae.destroy(&self.world.admin, &request).await?;
        self.world.succeeds(&destroyed.operation.unwrap()).await;
        Ok(())
    }

    /// Expects `wrong-cluster`, with no read and no write.
    async fn assert_refused(&self, request: impl Future<Output = Result<(), ControlError>>) {
        let calls = || {
            let state = self.directory.state();
            (state.reads, state.calls.len())
        };
        let before = calls();
        let error = request.await.unwrap_err();
        assert_eq!(error.diagnostics[0].precise_code, Some(ErrorCode::WrongCluster), "{error:?}");
        assert_eq!(calls(), before);
    }
}

fn readdressed(mut forma: Json) -> Json {
    forma["Selection"] = json!({ "Readdress": ["dir"] });
    forma
}

fn taking_over(request: &mut ApplyForma) {
    request.options.take_over = true;
}

fn of_project(id: &'static str) -> impl FnOnce(&mut ApplyForma) {
    |request| request.options.source.project = Some(id.to_owned())
}

#[tokio::test(start_paused = true)]
async fn another_address_in_the_settings_is_refused_until_the_objects_are_found_there() {
    let scene = Scene::new().await;
    scene.apply(stack_at("shop", &at("dev"), &admins())).await;
    scene.assert_refused(scene.try_apply(stack_at("shop", &at("prod"), &json!({})), |_| {})).await;
    // Another stack would redirect the target for this one too.
    scene.assert_refused(scene.try_apply(stack_at("new", &at("prod"), &json!({})), |_| {})).await;

    let moved = readdressed(stack_at("shop", &at("prod"), &admins()));
    scene.try_apply(moved.clone(), |_| {}).await.unwrap_err();
    scene.copy("dev", "prod");
    scene.try_apply(moved, |_| {}).await.unwrap();
    scene.apply(stack_at("shop", &at("prod"), &json!({}))).await;
    assert_eq!(scene.members(), ["dev/admins/a"]);
}

#[tokio::test(start_paused = true)]
async fn another_address_in_a_variable_is_refused_until_it_is_accepted_once() {
    for is_readdressed in [false, true] {
        let scene = Scene::new().await;
        let shop = |resources: &Json| stack_at("shop", &json!({}), resources);
        scene.switch_to("dev");
        scene.apply(shop(&admins())).await;
        scene.copy("dev", "prod");
        scene.switch_to("prod");
        scene.assert_refused(scene.try_apply(shop(&json!({})), |_| {})).await;
        scene.assert_refused(scene.try_destroy("shop", None)).await;

        if is_readdressed {
            scene.try_apply(readdressed(shop(&admins())), |_| {}).await.unwrap();
        } else {
            scene.try_apply(shop(&admins()), taking_over).await.unwrap();
        }
        scene.apply(shop(&json!({}))).await;
        assert_eq!(scene.members(), ["dev/admins/a"]);
        scene.switch_to("dev");
        scene.assert_refused(scene.try_destroy("shop", None)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn each_stack_at_a_target_keeps_the_server_of_its_own_variables() {
    let scene = Scene::new().await;
    for (stack, token) in [("dev", "1"), ("prod", "2"), ("dev", "3")] {
        scene.switch_to(stack);
        scene.apply(stack_at(stack, &json!({ "token": token }), &admins())).await;
    }
    scene.assert_refused(scene.try_destroy("prod", None)).await;
    scene.try_destroy("dev", None).await.unwrap();
    assert_eq!(scene.members(), ["prod/admins/a"]);
    // A stack without resources may go anywhere.
    scene.switch_to("lab");
    scene.apply(stack_at("dev", &json!({ "token": "3" }), &admins())).await;
}

#[tokio::test(start_paused = true)]
async fn a_saved_plan_runs_only_at_the_address_that_it_was_made_for() {
    let scene = Scene::new().await;
    scene.switch_to("dev");
    scene.apply(stack_at("shop", &json!({}), &admins())).await;
    scene.copy("dev", "prod");
    let formae = &scene.world.control.formae;
    let request = scene.world.request(stack_at("shop", &json!({}), &json!({})));
    let (_, text) = formae.seal_plan(&scene.world.admin, &request).await.sealed();

    scene.switch_to("prod");
    let file = ApplyPlanFile { project_id: None, text, simulate: false, options: RequestOptions::default() };
    scene.assert_refused(async { formae.apply_plan_file(&scene.world.admin, file).await.map(drop) }).await;
}

#[tokio::test(start_paused = true)]
async fn the_address_that_an_object_has_recorded_holds_after_an_upgrade() {
    let scene = Scene::new().await;
    scene.directory.state().hides_address = true;
    scene.switch_to("dev");
    scene.apply(stack_at("shop", &json!({}), &admins())).await;
    scene.directory.state().hides_address = false;
    scene.switch_to("prod");
    scene.assert_refused(scene.try_destroy("shop", None)).await;
}

#[tokio::test(start_paused = true)]
async fn an_object_with_no_recorded_address_gets_one_at_its_next_apply() {
    let scene = Scene::new().await;
    let shop = || stack_at("shop", &json!({ "profile": "files" }), &admins());
    scene.directory.state().hides_address = true;
    scene.apply(shop()).await;
    scene.directory.state().hides_address = false;
    scene.switch_to("dev");
    assert_eq!(scene.apply(shop()).await, [""; 0]);
    scene.switch_to("prod");
    scene.assert_refused(scene.try_apply(shop(), |_| {})).await;
}

#[tokio::test(start_paused = true)]
async fn an_equal_place_wins_over_the_address() {
    let scene = Scene::new().await;
    let placed = |config: &Json, resources: &Json| {
        let mut forma = stack_at("shop", config, resources);
        forma["Targets"][0]["Place"] = json!("directory.example");
        forma
    };
    scene.apply(placed(&at("one"), &admins())).await;
    // The provider takes both for one server.
    scene.apply(placed(&at("one.example"), &admins())).await;
    for variable in ["one", "one.example"] {
        scene.switch_to(variable);
        scene.apply(placed(&json!({}), &admins())).await;
    }
    assert_eq!(scene.apply(placed(&json!({}), &json!({}))).await, ["delete admins"]);
}

#[tokio::test(start_paused = true)]
async fn another_spelling_or_a_new_credential_is_no_new_place() {
    let scene = Scene::new().await;
    scene.apply(stack_at("shop", &json!({ "address": "https://one", "token": "1" }), &admins())).await;
    scene.copy("https://one", "https://ONE:443/");
    let respelt = json!({ "address": "https://ONE:443/", "token": "2" });
    assert_eq!(scene.apply(stack_at("shop", &respelt, &admins())).await, [""; 0]);
    // The address moves from the settings to a variable.
    scene.switch_to("https://one");
    assert_eq!(scene.apply(stack_at("shop", &json!({ "token": "2" }), &admins())).await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_target_without_resources_may_change() {
    let scene = Scene::new().await;
    scene.apply(stack_at("shop", &at("dev"), &admins())).await;
    scene.try_destroy("shop", None).await.unwrap();
    scene.apply(stack_at("shop", &at("prod"), &admins())).await;
    assert_eq!(scene.members(), ["prod/admins/a"]);
}

#[tokio::test(start_paused = true)]
async fn an_address_that_is_a_reference_follows_its_resource() {
    let scene = Scene::new().await;
    let forma = |address: &str| {
        let reference = json!({ "$res": true, "$label": "server", "$type": MEMBERS, "$stack": "shop", "$property": "note" });
        let mut forma = stack_at("shop", &json!({ "address": reference }), &admins());
        let host = json!({ "Label": "host", "Namespace": "DIR", "Config": at("host") });
        forma["Targets"].as_array_mut().unwrap().push(host);
        let properties = json!({ "group": "server", "members": [], "note": address });
        let server = json!({ "Label": "server", "Type": MEMBERS, "Stack": "shop", "Target": "host", "Properties": properties });
        forma["Resources"].as_array_mut().unwrap().push(server);
        forma
    };
    scene.apply(forma("one")).await;
    assert_eq!(scene.apply(forma("one.example")).await, ["update server"]);
    assert_eq!(scene.apply(forma("one.example")).await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn projects_share_a_target_with_equal_settings_and_none_redirects_it() {
    let scene = Scene::new().await;
    scene.try_apply(stack_at("lab", &at("lab"), &admins()), of_project("first")).await.unwrap();
    scene.try_apply(stack_at("app", &at("lab"), &json!({})), of_project("second")).await.unwrap();
    scene.copy("lab", "prod");

    let redirected = stack_at("app", &at("prod"), &json!({}));
    scene.assert_refused(scene.try_apply(redirected.clone(), of_project("second"))).await;
    // Objects of the same names prove nothing about those of another project.
    let error = scene.try_apply(readdressed(redirected.clone()), of_project("second")).await.unwrap_err();
    assert!(error.diagnostics[0].message.contains("another project has resources there"), "{error:?}");

    let take_over = |request: &mut ApplyForma| {
        of_project("second")(request);
        taking_over(request);
    };
    scene.try_apply(redirected, take_over).await.unwrap();
    scene.assert_refused(scene.try_destroy("lab", Some("first"))).await;
}
