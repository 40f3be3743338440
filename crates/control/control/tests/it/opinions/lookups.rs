//! Lookups: who may make one, what it returns, and what a plan and a stack keep of it.

use super::provider::{CAPABILITIES, DATA, THING};
use super::{Scene, forma, to};
use crate::world::{Sealed as _, World};
use formwork_control::{
    ApplyForma, ApplyPlanFile, ControlError, DestroyForma, DestroySelector, LookUp, Principal,
    RequestOptions, Role,
};
use formwork_core_model::{ErrorCode, Json, Secret};
use formwork_forma_model::{Lookup, LookupKind, wire};
use formwork_iam::{Layer, Policy, PolicyDocument, Subject};
use serde_json::json;
use std::sync::Arc;

pub(super) fn data(target: Json, arguments: Json) -> LookUp {
    let target = Secret::new(target);
    let arguments = Secret::new(arguments);
    LookUp {
        project_id: None,
        kind: LookupKind::Data,
        name: DATA.to_owned(),
        target,
        arguments,
        take_over: false,
    }
}

fn named(name: Json) -> LookUp {
    data("here".into(), Json::from_iter([("name", name)]))
}

fn outputs(stack: &str, names: Json) -> LookUp {
    LookUp { kind: LookupKind::Stack, name: stack.to_owned(), ..data(Json::Null, names) }
}

fn told(error: &ControlError) -> (Option<ErrorCode>, &str) {
    let first = error.diagnostics.first().unwrap_or_else(|| panic!("{error}"));
    (first.precise_code, &first.message)
}

impl Scene {
    async fn with_a() -> Self {
        Self::with(&json!({ "a": { "name": "a", "value": "one" } })).await
    }

    async fn look_up(&self, request: LookUp) -> Result<Lookup, ControlError> {
        self.control.lookups.read(&self.admin, &request).await
    }

    fn allowed(&self, action: &str, stacks: &str) -> Principal {
        let statement =
            json!({ "effect": "Allow", "action": [action], "resource": [format!("srn:*:stack:{stacks}")] });
        let document = PolicyDocument::parse(&json!({ "statement": [statement] })).unwrap();
        let layer = Layer::Policies(vec![Policy { id: "p".to_owned(), document: Some(Arc::new(document)) }]);
        let subject = Arc::new(Subject::new(layer));
        Principal { actor: "limited".into(), role: Role::User, subject, ..self.admin.clone() }
    }

    /// A forma with the resource `a` in a stack, evaluated with these lookups.
    fn evaluated(&self, stack: &str, value: &str, lookups: &[&Lookup]) -> ApplyForma {
        let mut forma = forma(&json!({ "a": { "name": stack, "value": value } }));
        forma["Resources"][0]["Stack"] = stack.into();
        let mut reference = to("a", "value");
        reference["$stack"] = stack.into();
        forma["Stacks"] = json!([{ "Label": stack, "Outputs": { "value": reference, "list": [1, 2] } }]);
        forma["Lookups"] = json!(lookups);
        World::reconciling(wire::from_json(forma, &self.project).unwrap())
    }

    /// A forma without the resource `b`, which has looked up `x`.
    async fn removing_b(&self) -> ApplyForma {
        let mut forma = forma(&json!({ "a": {} }));
        forma["Lookups"] = json!([self.look_up(named("x".into())).await.unwrap()]);
        forma["LookupQuestions"] = json!([{ "target": "here", "arguments": { "name": "x" } }]);
        World::reconciling(wire::from_json(forma, &self.project).unwrap())
    }

    async fn apply_saved(&self, text: &str, simulate: bool) -> Result<(), ControlError> {
        let options = RequestOptions::default();
        let request = ApplyPlanFile { project_id: None, text: text.to_owned(), simulate, options };
        match self.control.formae.apply_plan_file(&self.admin, request).await?.operation {
            Some(operation) => self.control.operations.wait(&operation).await,
            None => Ok(()),
        }
    }

    /// Asserts that a plan is outdated while the data source has another region, and only then.
    async fn assert_follows_region(&self, text: &str) {
        let region = std::mem::replace(&mut self.provider.cloud().region, "changed".to_owned());
        for simulate in [true, false] {
            assert_eq!(self.apply_saved(text, simulate).await.unwrap_err().code, ErrorCode::PlanOutdated);
        }
        assert_eq!(self.writes(), [""; 0]);
        self.provider.cloud().region = region;
        self.apply_saved(text, false).await.unwrap();
    }

    async fn run(&self, request: ApplyForma) {
        let operation = self.control.formae.apply(&self.admin, request).await.unwrap().operation.unwrap();
        self.control.operations.wait(&operation).await.unwrap();
        self.calls();
    }
}

#[tokio::test(start_paused = true)]
async fn a_data_source_is_read_without_its_secrets_and_nothing_is_stored() {
    let scene = Scene::with_a().await;
    let declared = json!({ "Label": "new", "Namespace": "TF", "Config": { "Key": to("a", "token") } });
    let secret = json!({ "$value": "hush-hush-hush", "$visibility": "Opaque", "$strategy": "Update" });
    let hidden = json!({ "$secret": 0 });
    for (request, name) in [
        (named("x".into()), json!("x")),
        (data(declared, json!({ "name": to("a", "value") })), json!("one")),
        (named(secret), hidden.clone()),
        (named(to("a", "token")), hidden.clone()),
    ] {
        let lookup = scene.look_up(request).await.unwrap();
        assert_eq!(lookup.values, json!({ "name": name, "region": "", "token": hidden }));
        assert!(!json!(lookup).to_string().contains("hush"), "{lookup:?}");
        assert_eq!(scene.calls().iter().filter(|call| call.starts_with("data")).count(), 1);
    }
    assert_eq!(scene.changes(&json!({ "a": { "name": "a", "value": "one" } })).await, [""; 0]);
    let unstored = scene.look_up(data("new".into(), json!({}))).await.unwrap_err();
    assert!(told(&unstored).1.ends_with("the target `new` is not stored"), "{unstored:?}");
}

#[tokio::test(start_paused = true)]
async fn a_lookup_without_a_complete_answer_is_an_error() {
    let scene = Scene::with_a().await;
    let early = Some(ErrorCode::LookupTooEarly);
    let failed = Some(ErrorCode::LookupFailed);
    let mut without_stack = to("a", "value");
    without_stack["$stack"].take();
    let unborn = json!({ "Label": "new", "Namespace": "TF", "Config": { "Key": to("b", "token") } });
    for (request, code, ending) in [
        (named(to("b", "value")), early, "`s/b`, which is not created yet"),
        (data(unborn, json!({})), early, "`s/b`, which is not created yet"),
        (named(without_stack), early, "which names no stack"),
        (outputs("never", Json::Null), early, "never applied, or was destroyed"),
        (
            LookUp { kind: LookupKind::Formation, ..outputs("never", Json::Null) },
            early,
            "you may not read it",
        ),
        (LookUp { name: THING.to_owned(), ..named("x".into()) }, failed, "not a data source"),
    ] {
        let error = scene.look_up(request).await.unwrap_err();
        assert!(told(&error).0 == code && told(&error).1.ends_with(ending), "{error:?}");
        assert_eq!(scene.calls(), [""; 0]);
    }
    for (region, ending) in
        [("\u{1e}e30=\u{1f}".to_owned(), "of a reference"), ("x".repeat(1 << 20), "1 MiB")]
    {
        scene.provider.cloud().region = region;
        assert!(told(&scene.look_up(named("x".into())).await.unwrap_err()).1.ends_with(ending));
    }
}

#[tokio::test(start_paused = true)]
async fn a_target_that_leads_elsewhere_is_not_asked() {
    let scene = Scene::with_a().await;
    scene.provider.cloud().is_elsewhere = true;
    tokio::time::sleep(std::time::Duration::from_secs(3600)).await;
    let error = scene.look_up(named("x".into())).await.unwrap_err();
    assert_eq!((told(&error).0, scene.calls()), (Some(ErrorCode::WrongCluster), vec![]));
    scene.look_up(LookUp { take_over: true, ..named("x".into()) }).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_lookup_needs_the_permissions_of_a_reference() {
    let scene = Scene::with_a().await;
    let own = || json!({ "Label": "own", "Namespace": "TF", "Config": { "Zone": "own" } });
    let developer = scene.allowed("stacks:*", "*-dev");
    let planner = scene.allowed("stacks:PlanStack", "*");
    for (caller, request, action) in [
        (&developer, named("x".into()), "targets:UseTarget"),
        (&developer, outputs("s", Json::Null), "stacks:ListStacks"),
        (&developer, data(own(), json!({ "name": to("a", "value") })), "stacks:ListStacks"),
        (&developer, data(own(), json!({ "name": to("a", "token") })), "ReadStackSecrets"),
        (&planner, named("x".into()), "stacks:ApplyStack"),
        (&planner, data(own(), json!({})), "stacks:ApplyStack"),
    ] {
        let audited = async || scene.control.audit_log.entries(&scene.admin, None, 1, 0).await.unwrap().total;
        let before = audited().await;
        let error = scene.control.lookups.read(caller, &request).await.unwrap_err();
        assert!(error.code == ErrorCode::Forbidden && error.message.contains(action), "{error}");
        assert!(scene.calls().is_empty() && audited().await > before, "{error}");
    }
    scene.control.lookups.read(&developer, &data(own(), json!({}))).await.unwrap();

    // A caller who may only plan repeats the lookups that were applied.
    let applied = scene.look_up(named("x".into())).await.unwrap();
    scene.run(scene.evaluated("s", "two", &[&applied])).await;
    assert_eq!(scene.control.lookups.read(&planner, &named("x".into())).await.unwrap(), applied);
    assert!(scene.control.lookups.read(&planner, &named("y".into())).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn a_saved_plan_and_a_stack_keep_the_answer() {
    let scene = Scene::with_a().await;
    let formae = &scene.control.formae;
    let first = scene.look_up(named("x".into())).await.unwrap();
    let (planned, text) =
        formae.seal_plan(&scene.admin, &scene.evaluated("s", "two", &[&first])).await.sealed();
    assert_eq!(planned.lookups, std::slice::from_ref(&first));

    "changed".clone_into(&mut scene.provider.cloud().region);
    scene.calls();
    let request =
        ApplyPlanFile { project_id: None, text, simulate: false, options: RequestOptions::default() };
    let applied = formae.apply_plan_file(&scene.admin, request).await.unwrap();
    scene.control.operations.wait(&applied.operation.unwrap()).await.unwrap();
    assert_eq!(applied.planned.lookups, planned.lookups);
    let recorded = scene.control.lookups.recorded(&scene.admin, &named("x".into())).await.unwrap();
    assert_eq!(recorded, [("s".to_owned(), first)]);
    assert!(scene.calls().iter().all(|call| !call.starts_with("data")));

    // Another answer is no change by itself.
    let second = scene.look_up(named("x".into())).await.unwrap();
    assert_eq!(
        formae.apply(&scene.admin, scene.evaluated("s", "two", &[&second])).await.unwrap().operation,
        None
    );
}

#[tokio::test(start_paused = true)]
async fn a_forma_cannot_change_what_it_has_looked_up() {
    let scene = Scene::with_a().await;
    scene.run(scene.evaluated("s", "one", &[])).await;
    let all = scene.look_up(outputs("s", Json::Null)).await.unwrap();
    assert_eq!(all.values, json!({ "value": "one", "list": [1, 2] }));
    assert_eq!(scene.look_up(outputs("s", json!(["list"]))).await.unwrap().values, json!({ "list": [1, 2] }));
    let by_value = scene.look_up(named(to("a", "value"))).await.unwrap();
    let formae = &scene.control.formae;
    for (lookup, ending) in [(&all, "this forma changes that stack"), (&by_value, "which this plan changes")]
    {
        let error = formae.plan(&scene.admin, &scene.evaluated("s", "two", &[lookup])).await.unwrap_err();
        assert!(told(&error).1.ends_with(ending), "{error:?}");
    }
    let mut secrets = by_value.clone();
    "K8S::Target::Values".clone_into(&mut secrets.name);
    let error = formae.plan(&scene.admin, &scene.evaluated("s", "two", &[&secrets])).await.unwrap_err();
    assert!(told(&error).1.ends_with("only charts read it"), "{error:?}");
    let mut only = scene.evaluated("s", "two", &[&by_value]);
    Arc::make_mut(&mut only.forma).selection.only.push("a".to_owned());
    formae.plan(&scene.admin, &only).await.unwrap();

    scene.run(scene.evaluated("reader", "one", &[&all])).await;
    let destroy = DestroyForma {
        project_id: None,
        what: DestroySelector::Stack("s".to_owned()),
        simulate: true,
        options: RequestOptions::default(),
    };
    let error = formae.destroy(&scene.admin, &DestroyForma { simulate: false, ..destroy }).await.unwrap_err();
    assert_eq!(error.code, ErrorCode::StillReferenced);
    let expected = "This plan deletes objects and removes the outputs of `s`, used by `reader`";
    assert_eq!(error.diagnostics[0].message, expected);
}

#[tokio::test(start_paused = true)]
async fn a_saved_delete_is_outdated_by_another_answer_but_not_by_another_time() {
    let scene = Scene::with(&json!({ "a": {}, "b": {} })).await;
    scene.provider.cloud().clock = Some(tokio::time::Instant::now());
    let (_, text) = scene.control.formae.seal_plan(&scene.admin, &scene.removing_b().await).await.sealed();
    tokio::time::sleep(std::time::Duration::from_secs(3600)).await;
    scene.assert_follows_region(&text).await;
    assert_eq!(scene.writes(), ["delete b"]);
}

#[tokio::test(start_paused = true)]
async fn a_saved_replacement_is_outdated_only_by_an_attribute_that_it_refers_to() {
    let declared = |attribute| json!({ "d": { "name": "x" }, "a": { "zone": to("d", attribute) } });
    let scene = Scene::with(&declared("region")).await;
    let formae = &scene.control.formae;
    "north".clone_into(&mut scene.provider.cloud().region);
    let (_, text) = formae.seal_plan(&scene.admin, &scene.request(&declared("region"))).await.sealed();
    scene.assert_follows_region(&text).await;
    assert_eq!(scene.writes(), ["delete a", "create a"]);

    let (_, text) = formae.seal_plan(&scene.admin, &scene.request(&declared("name"))).await.sealed();
    "south".clone_into(&mut scene.provider.cloud().region);
    scene.apply_saved(&text, false).await.unwrap();
    assert_eq!(scene.writes(), ["delete a", "create a"]);
}

#[tokio::test(start_paused = true)]
async fn a_plan_does_not_save_a_read_that_its_author_may_not_make() {
    let scene = Scene::with(&json!({ "a": {}, "b": {} })).await;
    let request = scene.removing_b().await;
    let planner = scene.allowed("stacks:PlanStack", "*");
    scene.control.formae.plan(&planner, &request).await.unwrap();
    let refused = scene.control.formae.seal_plan(&planner, &request).await.unwrap_err();
    assert_eq!(refused.code, ErrorCode::Forbidden);
}

#[tokio::test(start_paused = true)]
async fn a_saved_delete_runs_although_a_source_without_arguments_names_another_caller() {
    let scene = Scene::with(&json!({ "a": {}, "b": {} })).await;
    let mut removal = forma(&json!({ "a": {} }));
    removal["Lookups"] = json!([scene.look_up(data("here".into(), json!({}))).await.unwrap()]);
    removal["LookupQuestions"] = json!([{ "target": "here", "arguments": {} }]);
    let request = World::reconciling(wire::from_json(removal, &scene.project).unwrap());
    let (_, text) = scene.control.formae.seal_plan(&scene.admin, &request).await.sealed();
    "of another role".clone_into(&mut scene.provider.cloud().region);
    scene.apply_saved(&text, false).await.unwrap();
    assert_eq!(scene.writes(), ["delete b"]);
}

fn capabilities(target: Json) -> LookUp {
    LookUp { name: CAPABILITIES.to_owned(), ..data(target, Json::Null) }
}

#[tokio::test(start_paused = true)]
async fn capabilities_need_only_the_right_to_plan_and_their_failure_is_an_answer() {
    let scene = Scene::with_a().await;
    let planner = scene.allowed("stacks:PlanStack", "*");
    let lookups = &scene.control.lookups;
    let stored = lookups.read(&planner, &capabilities("here".into())).await.unwrap();
    assert_eq!(stored.values["region"], "", "{stored:?}");

    let declared =
        |config: Json| capabilities(json!({ "Label": "new", "Namespace": "TF", "Config": config }));
    for (caller, request, reason) in [
        (&scene.admin, declared(json!({ "Key": to("b", "token") })), "not created yet"),
        (&planner, declared(json!({ "Zone": "own" })), "stacks:ApplyStack"),
    ] {
        scene.calls();
        let values = lookups.read(caller, &request).await.unwrap().values;
        assert!(values[Lookup::FAILURE].as_str().unwrap().contains(reason), "{values}");
        assert_eq!(scene.calls(), [""; 0]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_planner_may_ask_for_the_outline_of_an_object_but_not_for_its_contents() {
    let scene = Scene::with_a().await;
    let planner = scene.allowed("stacks:PlanStack", "*");
    for (name, is_refused) in [("TF::Target::Outline", false), ("TF::Target::Contents", true)] {
        let request = LookUp { name: name.to_owned(), ..data("here".into(), json!({ "name": "any" })) };
        let values = scene.control.lookups.read(&planner, &request).await.unwrap().values;
        assert_eq!(values[Lookup::FAILURE].is_string(), is_refused, "{values}");
    }
}

#[tokio::test(start_paused = true)]
async fn no_object_of_a_source_is_deleted_on_a_guess() {
    let scene = Scene::with_a().await;
    let mut both = forma(&json!({ "a": { "name": "a" }, "b": { "name": "b" } }));
    both["Resources"][1]["Group"] = "chart".into();
    scene.run(World::reconciling(wire::from_json(both, &scene.project).unwrap())).await;
    let answer = scene.look_up(capabilities("here".into())).await.unwrap();
    let without_b = |guessing: &str| {
        let mut forma = forma(&json!({ "a": { "name": "a" } }));
        let values = json!({ Lookup::GUESSING_SOURCES: [guessing] });
        forma["Lookups"] = json!([Lookup { values, ..answer.clone() }]);
        forma["LookupQuestions"] = json!([{}]);
        World::reconciling(wire::from_json(forma, &scene.project).unwrap())
    };
    let formae = &scene.control.formae;
    let error = formae.plan(&scene.admin, &without_b("chart")).await.unwrap_err();
    assert!(told(&error).1.starts_with("The plan would delete `b`"), "{error:?}");

    // A saved plan is applied as it was made, whatever the target offers by then.
    let (_, text) = formae.seal_plan(&scene.admin, &without_b("other")).await.sealed();
    "changed".clone_into(&mut scene.provider.cloud().region);
    scene.apply_saved(&text, false).await.unwrap();
    assert!(scene.writes().contains(&"delete b".to_owned()));
}

#[tokio::test(start_paused = true)]
async fn no_object_is_deleted_that_a_source_leaves_out_because_it_exists() {
    let scene = Scene::with_a().await;
    let both = forma(&json!({ "a": { "name": "a" }, "b": { "name": "b" } }));
    scene.run(World::reconciling(wire::from_json(both, &scene.project).unwrap())).await;
    let answer = scene.look_up(capabilities("here".into())).await.unwrap();
    let without_b = |relied_on: &str| {
        let mut forma = forma(&json!({ "a": { "name": "a" } }));
        let values = json!({ Lookup::RELIED_ON: { THING: { relied_on: "chart" } } });
        forma["Lookups"] = json!([Lookup { values, ..answer.clone() }]);
        forma["LookupQuestions"] = json!([{}]);
        World::reconciling(wire::from_json(forma, &scene.project).unwrap())
    };
    let formae = &scene.control.formae;
    let error = formae.plan(&scene.admin, &without_b("id-2")).await.unwrap_err();
    assert!(told(&error).1.contains("`b`, which the source `chart` leaves out"), "{error:?}");
    formae.plan(&scene.admin, &without_b("id-1")).await.unwrap();
}
