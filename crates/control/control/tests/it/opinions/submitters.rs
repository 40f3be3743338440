//! A review has the same actions whoever submits it, or is refused.

use super::lookups::data;
use super::provider::THING;
use super::{Scene, forma, to};
use crate::effects::allow;
use crate::world::World;
use formwork_control::{
    ControlError, HostAccess, Principal, Proposal, RequestOptions, Requirement, Role, SentCodeAccess,
    Submission,
};
use formwork_core_model::reserved::CONFINED;
use formwork_core_model::{ErrorCode, Json, PluginHints};
use formwork_forma_model::wire;
use formwork_iam::{Layer, Policy, PolicyDocument, Subject};
use formwork_model::module_call::MODULE_TYPE;
use serde_json::json;
use std::sync::Arc;

const SEND: &str = "targets:SendCode";
const SEND_TO_GUARDED: &str = "targets:SendCodeToGuardedTarget";

/// The stack's resources, at its target with these settings. None of them replaces the target.
fn configured(resources: &Json, config: Json) -> Json {
    let mut forma = forma(resources);
    let hint = json!({ "CreateOnly": false });
    forma["Targets"][0]["ConfigSchema"] =
        json!({ "Hints": { "default_tags": hint, "proxy": hint, "Token": hint } });
    forma["Targets"][0]["Config"] = config;
    forma
}

fn in_zone(zone: &str) -> Json {
    json!({ "a": { "name": "a", "zone": zone } })
}

impl Scene {
    /// A guarded stack on a server that [takes code](Self::taking_code).
    async fn guarded(config: Json) -> Self {
        let scene = Self::taking_code(config).await;
        scene.control.reviews.require(&scene.admin, None, "s", Requirement::default()).await.unwrap();
        scene
    }

    /// A stack on a server that takes code. Its target has these settings.
    async fn taking_code(config: Json) -> Self {
        let terms = SentCodeAccess {
            obstacle: None,
            risks: Vec::new(),
            accepts_unreviewed_code: true,
            check: |package, _| Ok(package.to_vec()),
        };
        let host =
            HostAccess { providers: vec!["*".to_owned()], sent_code: Some(terms), ..HostAccess::default() };
        let scene = Self::on_host(&in_zone("one"), PluginHints::default(), Some(host)).await;
        let forma = wire::from_json(configured(&in_zone("one"), config), &scene.project).unwrap();
        let applied = scene.control.formae.apply(&scene.admin, World::reconciling(forma)).await.unwrap();
        if let Some(operation) = applied.operation {
            scene.control.operations.wait(&operation).await.unwrap();
        }
        scene.provider.cloud().provider_build = Some("example/tf 1.0.0".to_owned());
        scene.configs();
        scene
    }

    /// A caller who may plan, and has these actions on the target.
    fn planner(&self, actions: &[&str]) -> Principal {
        let mut statements = vec![allow("stacks:PlanStack", "stack:*")];
        statements.extend(actions.iter().map(|action| allow(action, "target:here")));
        let document = PolicyDocument::parse(&json!({ "statement": statements })).unwrap();
        let layer = Layer::Policies(vec![Policy { id: "p".to_owned(), document: Some(Arc::new(document)) }]);
        let subject = Arc::new(Subject::new(layer));
        Principal { actor: "planner".into(), role: Role::User, subject, ..self.admin.clone() }
    }

    /// Submits a forma, and returns the action of `a` in the caller's plan.
    async fn submit_as(&self, caller: &Principal, forma: Json) -> Result<String, ControlError> {
        let request = World::reconciling(wire::from_json(forma, &self.project).unwrap());
        let changes = self.control.formae.plan(caller, &request).await?.changes;
        let proposal = Proposal::Apply(request);
        let submission = Submission { proposal, plan_hash: None, environment: None, source: String::new() };
        self.control.reviews.submit(caller, submission, |_| Json::Null).await?;
        let change = changes.iter().find(|change| change.logical_id == "a").unwrap();
        Ok(change.action.to_owned())
    }

    /// Drains the configurations with which the provider was asked.
    fn configs(&self) -> Vec<Json> {
        std::mem::take(&mut self.provider.cloud().configs)
    }
}

#[tokio::test(start_paused = true)]
async fn a_harmless_setting_is_planned_fully_for_everybody() {
    let scene = Scene::guarded(json!({})).await;
    let tagged = || configured(&in_zone("two"), json!({ "default_tags": { "team": "web" } }));
    let expected = scene.submit_as(&scene.admin, tagged()).await.unwrap();
    assert_eq!(scene.submit_as(&scene.planner(&[]), tagged()).await.unwrap(), expected);
    let configs = scene.configs();
    assert!(!configs.is_empty() && configs.iter().all(|config| config.get(CONFINED).is_none()));
}

#[tokio::test(start_paused = true)]
async fn another_setting_is_planned_in_the_sandbox_of_a_sender_and_refused_to_anybody_else() {
    let scene = Scene::guarded(json!({})).await;
    let proxied = || configured(&in_zone("two"), json!({ "proxy": "elsewhere" }));
    for actions in [&[][..], &[SEND]] {
        let error = scene.submit_as(&scene.planner(actions), proxied()).await.unwrap_err();
        assert!(error.message.contains("change the target first"), "{error}");
        assert_eq!(scene.configs(), Vec::<Json>::new());
    }
    let action = scene.submit_as(&scene.planner(&[SEND, SEND_TO_GUARDED]), proxied()).await.unwrap();
    let configs = scene.configs();
    assert!(!configs.is_empty() && configs.iter().all(|config| config[CONFINED] == "here"), "{configs:?}");
    assert_eq!(action, scene.submit_as(&scene.admin, proxied()).await.unwrap());
}

#[tokio::test(start_paused = true)]
async fn a_stored_secret_goes_to_no_new_address_for_a_sender() {
    let scene = Scene::guarded(json!({ "Token": "the stored token" })).await;
    let sender = scene.planner(&[SEND, SEND_TO_GUARDED]);
    let once = json!({ "$value": "a guess", "$visibility": "Opaque", "$strategy": "SetOnce" });
    let keeping = configured(&in_zone("two"), json!({ "proxy": "elsewhere", "Token": once }));
    scene.submit_as(&sender, keeping).await.unwrap_err();
    assert_eq!(scene.configs(), Vec::<Json>::new());

    let stating = configured(&in_zone("two"), json!({ "proxy": "elsewhere", "Token": "the sender's own" }));
    scene.submit_as(&sender, stating).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn only_a_sender_reads_a_data_source_with_new_inputs() {
    let scene = Scene::guarded(json!({})).await;
    let resources = json!({ "a": { "name": "a", "zone": to("d", "region") }, "d": { "name": "x" } });
    let lookup = data("here".into(), json!({ "name": "y" }));
    let planner = scene.planner(&[SEND]);
    for error in [
        scene.submit_as(&planner, configured(&resources, json!({}))).await.unwrap_err(),
        scene.control.lookups.read(&planner, &lookup).await.unwrap_err(),
    ] {
        assert!(error.message.contains(SEND_TO_GUARDED), "{error}");
    }
    assert!(scene.calls().iter().all(|call| !call.starts_with("data")));

    let sender = scene.planner(&[SEND, SEND_TO_GUARDED]);
    scene.submit_as(&sender, configured(&resources, json!({}))).await.unwrap();
    scene.configs();
    scene.control.lookups.read(&sender, &lookup).await.unwrap();
    assert_eq!(scene.configs(), [json!({ CONFINED: "here" })]);
}

#[tokio::test(start_paused = true)]
async fn a_job_that_may_send_no_code_repeats_only_the_reads_of_the_review_that_it_applies() {
    let scene = Scene::guarded(json!({})).await;
    let reviews = &scene.control.reviews;
    let source = |name: &str| {
        let resources = json!({ "a": { "name": "a", "zone": to("d", "region") }, "d": { "name": name } });
        let forma = wire::from_json(configured(&resources, json!({})), &scene.project).unwrap();
        Proposal::Apply(World::reconciling(forma))
    };
    let job = scene.planner(&[]);
    let options = RequestOptions::default();
    let sender = scene.planner(&[SEND, SEND_TO_GUARDED]);
    for (submitter, name, is_confined) in [(&sender, "x", true), (&scene.admin, "y", false)] {
        let proposal = source(name);
        let submission = Submission { proposal, plan_hash: None, environment: None, source: String::new() };
        let id = reviews.submit(submitter, submission, |_| Json::Null).await.unwrap().id;

        // The source is found to be the same, so only the approval is missing.
        scene.configs();
        let error = reviews.apply_if_same(&job, &id, source(name), &options).await.unwrap_err();
        assert_eq!(error.precise_code, Some(ErrorCode::ApprovalRequired), "{error}");
        assert_eq!(scene.configs().iter().any(|config| config.get(CONFINED).is_some()), is_confined);

        scene.calls();
        let error = reviews.apply_if_same(&job, &id, source("other"), &options).await.unwrap_err();
        assert!(error.message.starts_with("Cannot compare the source"), "{error}");
        assert!(scene.calls().iter().all(|call| !call.starts_with("data")));
    }
}

#[tokio::test(start_paused = true)]
async fn an_applied_reference_takes_no_secret_of_another_stack_to_a_senders_address() {
    let scene = Scene::taking_code(json!({})).await;
    let using = |config: Json| {
        let mut forma = configured(&json!({ "b": { "name": "b", "key": to("a", "token") } }), config);
        forma["Stacks"][0]["Label"] = "web".into();
        forma["Resources"][0]["Stack"] = "web".into();
        World::reconciling(wire::from_json(forma, &scene.project).unwrap())
    };
    let applied = scene.control.formae.apply(&scene.admin, using(json!({}))).await.unwrap();
    scene.control.operations.wait(&applied.operation.unwrap()).await.unwrap();

    scene.provider.cloud().asked.clear();
    let sender = scene.planner(&[SEND, SEND_TO_GUARDED]);
    scene.control.formae.plan(&sender, &using(json!({ "proxy": "elsewhere" }))).await.unwrap();
    let asked = json!(scene.provider.cloud().asked).to_string();
    assert!(!asked.contains("generated-token"), "{asked}");
}

#[tokio::test(start_paused = true)]
async fn a_server_without_terraform_says_how_to_let_it_run_a_root() {
    let scene = Scene::with(&in_zone("one")).await;
    let mut root = forma(&json!({ "root": {} }));
    root["Resources"][0]["Type"] = MODULE_TYPE.into();
    root["Schemas"][MODULE_TYPE] = root["Schemas"][THING].clone();
    let request = World::reconciling(wire::from_json(root, &scene.project).unwrap());
    let error = scene.control.formae.plan(&scene.admin, &request).await.unwrap_err();
    assert!(error.diagnostics[0].hint.as_ref().unwrap().contains("FORMWORK_SENT_CODE=on"), "{error:?}");
}
