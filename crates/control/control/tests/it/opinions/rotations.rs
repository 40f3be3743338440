//! Providers plan a rotation with dummy values for the new values.

use super::*;
use crate::effects::allow;
use crate::generators::rotation;
use crate::world::Cloud;
use formwork_control::AppliedForma;
use formwork_core_model::generator::PASSWORD;
use formwork_core_model::{Expr, ExprLeaf, Part, Secret};
use formwork_forma_model::wire;
use formwork_scripted_plugin::ScriptedPlugin;

fn secret(type_name: &str, label: &str, property: &str) -> Json {
    json!({ "$res": true, "$label": label, "$type": type_name, "$stack": "s", "$property": property, "$visibility": "Opaque" })
}

fn generated() -> Json {
    secret(PASSWORD, "password", "value")
}

/// The resources, and a generator. The one with the label `holder` holds only the secret.
fn with_generator(resources: &Json, length: u32) -> Json {
    let mut declared = forma(resources);
    declared["Schemas"][PASSWORD] = declared["Schemas"][THING].clone();
    let resources = declared["Resources"].as_array_mut().unwrap();
    for resource in resources.iter_mut().filter(|resource| resource["Label"] == "holder") {
        resource["HoldsOnlySecret"] = true.into();
        resource["ReplaceOrder"] = "createFirst".into();
    }
    resources.push(json!({ "Label": "password", "Type": PASSWORD, "Stack": "s", "Target": "", "Properties": { "length": length } }));
    declared
}

impl Scene {
    async fn with_generator(resources: &Json) -> Self {
        let scene = Self::with(&json!({ "role": { "name": "role" } })).await;
        scene.apply_with_length(resources, 32).await.unwrap();
        scene.calls();
        scene
    }

    async fn apply_with_length(&self, resources: &Json, length: u32) -> Result<(), ControlError> {
        let forma = wire::from_json(with_generator(resources, length), &self.project).unwrap();
        self.finish(self.control.formae.apply(&self.admin, World::reconciling(forma)).await?).await;
        Ok(())
    }

    async fn rotate(&self) -> Result<(), ControlError> {
        self.finish(self.control.formae.rotate(&self.admin, &rotation()).await?).await;
        Ok(())
    }

    async fn finish(&self, applied: AppliedForma) {
        let operation = applied.operation.unwrap();
        self.control.operations.wait(&operation).await.unwrap();
        assert_eq!(self.control.operations.record(&self.admin, &operation).await.unwrap().failure, None);
    }

    #[track_caller]
    fn assert_refused(&self, result: Result<(), ControlError>, reason: &str) {
        let error = result.unwrap_err();
        assert!(error.diagnostics[0].message.contains(reason), "{error:?}");
        assert_eq!(self.writes(), [""; 0]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_holder_whose_replacement_shows_only_for_a_known_value_gets_the_drawn_one() {
    for key in [generated(), secret(THING, "role", "key")] {
        let role = json!({ "name": "role", "key": generated() });
        let scene =
            Scene::with_generator(&json!({ "role": role, "holder": { "name": "version", "key": key } }))
                .await;
        for _ in 0..2 {
            let before = scene.object("role");
            scene.rotate().await.unwrap();
            assert_ne!(scene.object("role")["key"], before["key"]);
            assert_eq!(scene.object("version")["key"], scene.object("role")["key"]);
            assert_eq!(scene.writes().last().unwrap(), "delete holder");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn any_other_such_object_is_refused_before_a_user_changes() {
    let resources =
        json!({ "role": { "key": generated() }, "other": { "name": "version", "key": generated() } });
    let scene = Scene::with_generator(&resources).await;
    scene.assert_refused(scene.rotate().await, "would replace `other`");
    scene.assert_refused(scene.apply_with_length(&resources, 40).await, "would replace `other`");
}

#[tokio::test(start_paused = true)]
async fn the_new_id_of_a_holder_replaces_no_other_object() {
    let resources = json!({ "holder": { "name": "version", "key": generated() }, "machine": { "zone": to("holder", "id") } });
    let scene = Scene::with_generator(&resources).await;
    scene.assert_refused(scene.rotate().await, "would replace `machine`");
    scene.assert_refused(scene.apply_with_length(&resources, 40).await, "would replace `machine`");
}

#[tokio::test(start_paused = true)]
async fn a_value_that_a_provider_would_reject_is_not_drawn() {
    let resources =
        json!({ "role": { "key": generated() }, "other": { "name": "short", "key": generated() } });
    let scene = Scene::with_generator(&resources).await;
    scene.assert_refused(scene.apply_with_length(&resources, 40).await, "it is too long");
}

#[tokio::test(start_paused = true)]
async fn a_replacement_that_a_dry_run_finds_is_refused() {
    let scene = Scene::with_generator(&json!({ "tried": { "zone": generated() } })).await;
    scene.assert_refused(scene.rotate().await, "would replace `tried`");
}

#[tokio::test(start_paused = true)]
async fn a_dummy_value_carries_no_secret_of_another_stack_for_a_caller_who_may_only_plan() {
    let Scene { control, admin, project, provider, .. } =
        Scene::with_generator(&json!({ "role": { "name": "role" } })).await;
    let world = World { control, admin, project, provider: ScriptedPlugin::new("MEM", Cloud::default()) };
    let Expr::Leaf(ExprLeaf::Ref(password)) = wire::read_value(generated(), &world.project).unwrap() else {
        panic!("it is a reference")
    };
    let text = ExprLeaf::Template(vec![Part::Ref(password), Part::Secret(Secret::new("pepper".into()))]);
    let mut other =
        forma(&json!({ "login": { "name": "login", "key": wire::write_value(&Expr::Leaf(text)) } }));
    other["Stacks"][0]["Label"] = "other".into();
    other["Resources"][0]["Stack"] = "other".into();
    world.apply(other).await.unwrap();

    let mut key = secret(THING, "login", "key");
    key["$stack"] = "other".into();
    let request = world.request(with_generator(&json!({ "role": { "name": "role", "key": key } }), 40));
    let planner =
        world.caller("planner", &[allow("stacks:PlanStack", "stack:*"), allow("targets:*", "target:*")]);
    provider.cloud().asked.clear();
    let warnings = world.control.formae.plan(&planner, &request).await.unwrap().warnings;
    let cause = "you may not have `role` planned, since a secret of";
    assert!(warnings.iter().any(|warning| warning.message.contains(cause)), "{warnings:?}");
    let mut asked = provider.cloud().asked.clone();
    asked.retain(|properties| properties["name"] == "role");
    assert!(!asked.is_empty());
    assert!(!json!(asked).to_string().contains("pepper"), "{asked:?}");
}

#[tokio::test(start_paused = true)]
async fn a_generator_follows_a_call_only_if_the_strings_of_its_inputs_stay() {
    let call = |account: &str, generator: &str| {
        let key = secret(PASSWORD, generator, "value");
        json!({ "role": { "name": "role" }, "call": { "name": "call", "value": { "account": account }, "key": key } })
    };
    let scene = Scene::with_generator(&call("contractor", "password")).await;
    for (account, is_refused) in [("contractor", false), ("payroll", true)] {
        let mut edited = with_generator(&call(account, "renamed"), 32);
        edited["Resources"].as_array_mut().unwrap().last_mut().unwrap()["Label"] = json!("renamed");
        let request = World::reconciling(wire::from_json(edited, &scene.project).unwrap());
        let code = scene
            .control
            .formae
            .plan(&scene.admin, &request)
            .await
            .err()
            .map(|error| error.diagnostics[0].precise_code);
        assert_eq!(
            code,
            is_refused.then_some(Some(formwork_core_model::ErrorCode::AmbiguousRename)),
            "{account}"
        );
    }
}

/// `holder` stores the password, and `role` gets it through a data source that reads this name.
fn read_back(name: &Json, key: &Json) -> Json {
    json!({
        "holder": { "name": "stored", "key": generated() },
        "data": { "name": name },
        "role": { "name": "role", "key": key },
    })
}

#[tokio::test(start_paused = true)]
async fn a_rotation_follows_a_data_source_that_depends_on_the_holder() {
    let Expr::Leaf(ExprLeaf::Ref(token)) = wire::read_value(to("data", "token"), &"any".into()).unwrap()
    else {
        panic!("it is a reference")
    };
    let text =
        wire::write_value(&Expr::Leaf(ExprLeaf::Template(vec![Part::Text("app:".into()), Part::Ref(token)])));
    for (key, prefix) in [(to("data", "token"), ""), (text, "app:")] {
        let scene = Scene::with_generator(&read_back(&to("holder", "name"), &key)).await;
        let before = scene.object("stored");
        scene.rotate().await.unwrap();
        let after = scene.object("stored");
        assert_ne!(after["key"], before["key"]);
        assert_eq!(scene.object("role")["key"], format!("{prefix}{}", after["key"].as_str().unwrap()));
    }
}

#[tokio::test(start_paused = true)]
async fn a_data_source_that_reads_the_value_by_name_alone_stops_a_rotation() {
    let scene = Scene::with_generator(&json!({ "holder": { "name": "stored", "key": generated() } })).await;
    let resources = read_back(&json!("stored"), &to("data", "token"));
    scene.apply_with_length(&resources, 32).await.unwrap();
    scene.calls();
    scene.assert_refused(scene.rotate().await, "would not reach `s/data`");
    scene.assert_refused(scene.apply_with_length(&resources, 40).await, "would not reach `s/data`");

    // Without a resource that takes its secret, nothing is left behind.
    scene.apply_with_length(&read_back(&json!("stored"), &json!("own")), 32).await.unwrap();
    scene.rotate().await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_server_finishes_a_rotation_whose_data_source_could_not_be_read() {
    let scene = Scene::with_generator(&read_back(&to("holder", "name"), &to("data", "token"))).await;
    scene.provider.cloud().fails_data = true;
    let failed = scene.control.formae.rotate(&scene.admin, &rotation()).await.unwrap().operation.unwrap();
    scene.control.operations.wait(&failed).await.unwrap();
    let drawn = scene.object("stored")["key"].clone();
    assert_ne!(scene.object("role")["key"], drawn);

    scene.provider.cloud().fails_data = false;
    let scheduled =
        formwork_control::Rotate { generator: "s/password".to_owned(), is_scheduled: true, ..rotation() };
    scene.finish(scene.control.formae.rotate(&scene.admin, &scheduled).await.unwrap()).await;
    assert_eq!(scene.object("role")["key"], drawn);
}

#[tokio::test(start_paused = true)]
async fn a_server_finishes_a_rotation_that_was_cancelled_before_its_data_source_was_read() {
    let mut resources = read_back(&to("holder", "name"), &to("data", "token"));
    let scene = Scene::with_generator(&resources).await;
    resources["slow"] = json!({ "name": "slow", "value": "slow" });
    resources["data"]["value"] = to("slow", "id");
    let forma = wire::from_json(with_generator(&resources, 40), &scene.project).unwrap();
    let applied = scene.control.formae.apply(&scene.admin, World::reconciling(forma)).await.unwrap();
    let operation = applied.operation.unwrap();
    tokio::time::sleep(Duration::from_secs(60)).await;
    scene.control.operations.cancel(&scene.admin, &operation, true).await.unwrap();
    scene.control.operations.wait(&operation).await.unwrap();
    let drawn = scene.object("stored")["key"].clone();
    assert_ne!(scene.object("role")["key"], drawn);

    let scheduled =
        formwork_control::Rotate { generator: "s/password".to_owned(), is_scheduled: true, ..rotation() };
    // The outcome of the cancelled create stays unknown, which does not concern the password.
    let finishing = scene.control.formae.rotate(&scene.admin, &scheduled).await.unwrap().operation.unwrap();
    scene.control.operations.wait(&finishing).await.unwrap();
    assert_eq!(scene.object("role")["key"], drawn);
}

#[tokio::test(start_paused = true)]
async fn a_holder_that_awaits_a_cleanup_gets_the_next_value() {
    let mut resources = read_back(&to("holder", "name"), &to("data", "token"));
    resources["holder"]["name"] = "version".into();
    let scene = Scene::with_generator(&resources).await;
    scene.provider.cloud().fails_data = true;
    let failed = scene.control.formae.rotate(&scene.admin, &rotation()).await.unwrap().operation.unwrap();
    scene.control.operations.wait(&failed).await.unwrap();
    let earlier: Vec<Json> =
        scene.provider.cloud().objects.values().map(|held| held["key"].clone()).collect();

    scene.provider.cloud().fails_data = false;
    scene.rotate().await.unwrap();
    assert!(!earlier.contains(&scene.object("version")["key"]));
}
