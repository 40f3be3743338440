//! Later deploys of formations of the platform's types: omitted properties, foreseen failures, retries and returns.

mod generator;
mod pairs;

use crate::world::open;
use formwork_control::{
    Control, ControlError, CreateFormation, FormationStatus, FormationView, ObservePolicy, Parameters,
    PlanFormation, PlannedForma, PluginTypes, Principal, RequestOptions, TemplateInput, UpdateFormation,
};
use formwork_core_model::{Catalog as _, ErrorCode, Json, OnFailure, Path, StackId, Stored, TypeName};
use formwork_platform::Platform;
use formwork_store::{MemOptions, MemStore};
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// A project with at most one formation.
struct Tenant {
    control: Arc<Control>,
    admin: Principal,
    formation: Option<StackId>,
}

impl Tenant {
    async fn new() -> Self {
        let clock = Arc::new(crate::Paused(tokio::time::Instant::now()));
        let store = MemStore::new(MemOptions { clock: clock.clone(), ..MemOptions::default() });
        let (control, admin, _) = open("tenant", Arc::new(store), clock, PluginTypes::default()).await;
        Self { control, admin, formation: None }
    }

    async fn with(resources: &Json) -> Self {
        let mut tenant = Self::new().await;
        tenant.succeeds(of_resources(resources)).await;
        tenant
    }

    /// Creates an object outside the formation, and returns its id.
    async fn make(&self, type_name: &str, body: Json) -> String {
        let made = self.control.resources.create(&self.admin, &type_name.into(), body).await.unwrap();
        made.shown["id"].as_str().unwrap().to_owned()
    }

    fn planning(&self, request: UpdateFormation) -> PlanFormation {
        PlanFormation {
            project_id: None,
            formation_id: self.formation.clone(),
            template: request.template,
            revision: request.revision,
            parameters: request.parameters,
            observe: ObservePolicy::Live,
            on_failure: OnFailure::RollBack,
            options: RequestOptions::default(),
        }
    }

    async fn plan(&self, request: UpdateFormation) -> Result<PlannedForma, ControlError> {
        // The time of its creation is part of a price's key.
        tokio::time::sleep(Duration::from_secs(1)).await;
        self.control.formations.plan_strictly(&self.admin, self.planning(request)).await
    }

    /// Creates or updates the formation, and waits for the end.
    async fn deploy(&mut self, request: UpdateFormation) -> Result<FormationView, ControlError> {
        let formations = &self.control.formations;
        let on_failure = OnFailure::RollBack;
        let deploy = if let Some(id) = &self.formation {
            formations.update(&self.admin, id, UpdateFormation { on_failure, ..request }).await?
        } else {
            let request = CreateFormation {
                project_id: None,
                name: "app".to_owned(),
                template: request.template.unwrap(),
                metadata: None,
                parameters: request.parameters,
                on_failure,
                options: RequestOptions::default(),
            };
            formations.create(&self.admin, request).await?
        };
        self.control.operations.wait(&deploy.operation).await.unwrap();
        self.formation = Some(deploy.formation);
        Ok(self.view().await)
    }

    async fn succeeds(&mut self, request: UpdateFormation) {
        assert_eq!(self.deploy(request).await.unwrap().error, None);
    }

    async fn fails(&mut self, request: UpdateFormation) {
        assert_eq!(self.deploy(request).await.unwrap().status, FormationStatus::Failed);
    }

    async fn has_drifted(&self) -> bool {
        let formation = self.formation.as_ref().unwrap();
        self.control.drift_reports.formation(&self.admin, formation).await.unwrap().has_drifted()
    }

    async fn view(&self) -> FormationView {
        self.control.formation_views.get(&self.admin, self.formation.as_ref().unwrap()).await.unwrap()
    }

    /// The declarable properties of each resource's object as the routes show them, with logical ids in place of ids.
    async fn objects(&self) -> BTreeMap<String, Json> {
        let rows = self.view().await.resources.unwrap();
        let live: Vec<_> = rows.iter().filter_map(|row| Some((&row.label, row.current.as_ref()?))).collect();
        let mut objects = BTreeMap::new();
        for (label, object) in &live {
            let found =
                self.control.resources.get(&self.admin, &object.type_name, object.native_id.as_str()).await;
            // A delete may have taken it along.
            let Ok(Json::Object(mut shown)) = found else { continue };
            let schema = Arc::clone(Platform::catalog().get(&object.type_name).unwrap().schema());
            shown.retain(|name, _| schema.property(name).is_some());
            // A secret's value is known by its digest alone.
            shown.extend(
                object.echo.at(&Path::of(["value"])).map(|value| ("value".to_owned(), value.comparable())),
            );
            if shown.get("effective_from").and_then(Json::as_str).is_some_and(|time| time.starts_with("2027"))
            {
                shown.insert("effective_from".to_owned(), "its creation".into());
            }
            let mut shown = Json::Object(shown);
            object.echo.for_each_leaf(&mut |path, leaf| {
                if let Some(masked) = path.get_mut(&mut shown) {
                    *masked = Stored::Leaf(leaf.clone()).comparable();
                }
            });
            let mut text = shown.to_string();
            for (other, named) in &live {
                text = text.replace(named.native_id.as_str(), other.as_str());
            }
            objects.insert(label.to_string(), serde_json::from_str(&text).unwrap());
        }
        objects
    }

    async fn property(&self, label: &str, name: &str) -> Json {
        self.objects().await[label][name].clone()
    }

    /// The number of refusals in the plan of some resources, and its warnings with their hints.
    async fn findings(&self, resources: &Json) -> (usize, String) {
        let plan = self.plan(of_resources(resources)).await.unwrap();
        let lines = (plan.warnings.iter())
            .map(|warning| format!("{} {}", warning.message, warning.hint.as_deref().unwrap_or_default()));
        (plan.refusals.len(), lines.collect::<Vec<_>>().join("\n"))
    }

    async fn assert_foresees(&self, resources: &Json, advice: &str) {
        let (refusals, warnings) = self.findings(resources).await;
        assert!(refusals > 0 && warnings.contains(advice), "{refusals} refusals; {warnings}");
    }

    async fn free(&self, dataset: &str) {
        let type_name = TypeName::from("dataset");
        self.control.resources.delete(&self.admin, &type_name, dataset, false).await.unwrap();
    }
}

fn of_resources(resources: &Json) -> UpdateFormation {
    with_parameters(Some(json!({ "resources": resources })), &json!({}))
}

fn with_parameters(template: Option<Json>, values: &Json) -> UpdateFormation {
    let parameters = values.as_object().cloned().map(Parameters);
    UpdateFormation { template: template.map(TemplateInput::Json), parameters, ..UpdateFormation::default() }
}

fn to_revision(number: u64) -> UpdateFormation {
    UpdateFormation { revision: Some(number), ..UpdateFormation::default() }
}

fn dataset(name: &str) -> Json {
    json!({ "type": "dataset", "properties": { "name": name } })
}

/// A provider, a guardrail, and an agent with more properties.
fn agent_with(more: &Json) -> Json {
    let mut resources = json!({
        "P": { "type": "ai_provider", "properties": { "name": "p", "provider": "openai", "default_model": "m" } },
        "G": { "type": "guardrail", "properties": { "name": "g", "class": "D" } },
        "A": { "type": "agent", "properties": { "ai_provider_id": { "ref": "P" } } },
    });
    resources["A"]["properties"].as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    resources
}

fn without(mut resources: Json, label: &str) -> Json {
    resources.as_object_mut().unwrap().shift_remove(label);
    resources
}

#[tokio::test(start_paused = true)]
async fn the_bindings_of_tools_that_a_deploy_deletes_do_not_stay() {
    let tool = json!({ "type": "tool", "properties": { "name": "ask", "type": "client" } });
    let mut bound = agent_with(&json!({ "tool_bindings": [{ "tool_id": { "ref": "T" } }] }));
    bound["T"] = tool;
    let mut tenant = Tenant::with(&bound).await;
    assert_eq!(tenant.findings(&agent_with(&json!({}))).await, (0, String::new()));
    tenant.succeeds(of_resources(&agent_with(&json!({})))).await;
    assert!(!tenant.has_drifted().await);
}

#[tokio::test(start_paused = true)]
async fn a_plan_warns_of_a_value_that_stays_until_null_clears_it() {
    let mut tenant = Tenant::with(&agent_with(&json!({ "model": "x", "max_steps": 20 }))).await;
    let warning = "`A.model` is no longer declared, but keeps its value to clear it, declare `model: null`";
    assert_eq!(tenant.findings(&agent_with(&json!({}))).await, (0, warning.to_owned()));
    tenant.succeeds(of_resources(&agent_with(&json!({})))).await;
    assert_eq!(tenant.property("A", "model").await, "x");
    assert!(tenant.has_drifted().await, "the value that stays is drift");
    tenant.succeeds(of_resources(&agent_with(&json!({ "model": null })))).await;
    assert!(!tenant.has_drifted().await);
    assert_eq!(tenant.property("A", "model").await, Json::Null);
    assert_eq!(tenant.findings(&agent_with(&json!({}))).await, (0, String::new()));
}

#[tokio::test(start_paused = true)]
async fn a_plan_checks_the_declared_properties_together_with_the_kept_ones() {
    let mut tenant = Tenant::with(&agent_with(&json!({}))).await;
    let mut routed = agent_with(&json!({}));
    let targets = json!([{ "ai_provider_id": { "ref": "P" }, "model": "m" }]);
    routed["R"] = json!({ "type": "model_route", "properties": { "name": "r", "targets": targets } });
    routed["A"]["properties"] = json!({ "model_route_id": { "ref": "R" } });
    tenant.assert_foresees(&routed, "is the cause, declare `ai_provider_id: null`").await;
    routed["A"]["properties"]["ai_provider_id"] = Json::Null;
    assert_eq!(tenant.findings(&routed).await, (0, String::new()));
    tenant.succeeds(of_resources(&routed)).await;

    // The route stays, so the agent needs no default one.
    routed["A"]["properties"] = json!({ "ai_provider_id": null, "name": "a" });
    assert_eq!(tenant.findings(&routed).await.0, 0);
}

#[tokio::test(start_paused = true)]
async fn a_plan_says_who_has_a_name_and_accepts_an_order_that_works() {
    let mut tenant = Tenant::with(&json!({ "One": dataset("a"), "Two": dataset("b") })).await;
    tenant.make("dataset", json!({ "name": "c" })).await;
    for (resources, advice) in [
        (json!({ "New": dataset("a"), "Two": dataset("b") }), "set `alias` to `One` on `New`"),
        (json!({ "One": dataset("b"), "Two": dataset("a") }), "To swap two values"),
        (json!({ "One": dataset("b"), "Two": dataset("b") }), "`Two` has it too"),
        (json!({ "One": dataset("c"), "Two": dataset("b") }), "another object has it already"),
    ] {
        tenant.assert_foresees(&resources, advice).await;
    }
    let shifted = json!({ "One": dataset("d"), "Two": dataset("a"), "New": dataset("b") });
    assert_eq!(tenant.findings(&shifted).await, (0, String::new()));
    assert_eq!(tenant.property("One", "name").await, "a", "a plan changes nothing");
    tenant.succeeds(of_resources(&shifted)).await;
}

#[tokio::test(start_paused = true)]
async fn a_plan_names_the_property_that_blocks_a_delete() {
    let mut tenant = Tenant::with(&agent_with(&json!({ "guardrail_ids": [{ "ref": "G" }] }))).await;
    tenant.assert_foresees(&without(agent_with(&json!({})), "G"), "set `A.guardrail_ids` to `null`").await;
    let cleared = without(agent_with(&json!({ "guardrail_ids": null })), "G");
    assert_eq!(tenant.findings(&cleared).await, (0, String::new()));
    tenant.succeeds(of_resources(&cleared)).await;
}

#[tokio::test(start_paused = true)]
async fn a_saved_plan_foresees_a_name_that_was_taken_since() {
    let tenant = Tenant::with(&json!({ "One": dataset("a") })).await;
    let formations = &tenant.control.formations;
    let request = tenant.planning(of_resources(&json!({ "One": dataset("b") })));
    let hash = formations.save_plan(&tenant.admin, request).await.unwrap().hash;
    tenant.make("dataset", json!({ "name": "b" })).await;
    let saved = formations
        .saved_plan(&tenant.admin, hash, ObservePolicy::Off, None, &RequestOptions::default())
        .await
        .unwrap();
    assert_eq!(saved.refusals[0].code, ErrorCode::NameConflict.as_str());
}

#[tokio::test(start_paused = true)]
async fn a_retry_deploys_the_template_and_the_parameters_that_failed() {
    let mut tenant = Tenant::with(&json!({ "One": dataset("old") })).await;
    let taken = tenant.make("dataset", json!({ "name": "taken" })).await;
    let template = json!({
        "parameters": {
            "Name": { "type": "string", "default": "default" },
            "Key": { "type": "string", "no_echo": true, "default": "default-key" },
        },
        "resources": {
            "One": { "type": "dataset", "properties": { "name": { "param": "Name" } } },
            "Two": dataset("taken"),
            "Secret": { "type": "secret", "properties": { "name": "key", "value": { "param": "Key" } } },
        },
    });
    tenant.fails(with_parameters(Some(template), &json!({ "Name": "new", "Key": "passed-key" }))).await;
    let refused = tenant.deploy(UpdateFormation::default()).await.unwrap_err();
    assert_eq!(
        refused.code,
        ErrorCode::FormationMissingParameters,
        "the default is not the key that was passed"
    );

    let retry = with_parameters(None, &json!({ "Key": "passed-key" }));
    tenant.fails(retry.clone()).await;
    tenant.free(&taken).await;
    tenant.succeeds(retry).await;
    assert_eq!(tenant.property("One", "name").await, "new");
    assert_eq!(tenant.property("Two", "name").await, "taken");

    tenant.succeeds(UpdateFormation::default()).await;
    assert_eq!(tenant.property("One", "name").await, "default", "only a retry reuses parameters");
}

#[tokio::test(start_paused = true)]
async fn a_return_gives_each_omitted_property_the_value_that_it_had() {
    let mut tenant = Tenant::with(&agent_with(&json!({}))).await;
    for more in [json!({ "model": "x" }), json!({}), json!({ "model": "y", "max_steps": 1 })] {
        tenant.succeeds(of_resources(&agent_with(&more))).await;
    }
    // Revision 6 is the return to revision 1, so it had no model, although revision 2 is before it.
    for (revision, model) in
        [(3, json!("x")), (1, Json::Null), (5, json!("x")), (4, json!("y")), (6, Json::Null)]
    {
        tenant.succeeds(to_revision(revision)).await;
        assert_eq!(tenant.property("A", "model").await, model, "revision {revision}");
    }
    assert_eq!(tenant.property("A", "max_steps").await, 20);
    assert_eq!(tenant.view().await.template["resources"], agent_with(&json!({})));
}

#[tokio::test(start_paused = true)]
async fn a_saved_return_resets_a_renamed_resource_but_not_its_ignored_properties() {
    let mut tenant = Tenant::with(&agent_with(&json!({}))).await;
    let mut second = agent_with(&json!({ "model": "x", "instructions": "kept" }));
    second["A"]["alias"] = "A".into();
    second["A"]["ignore_changes"] = json!(["instructions"]);
    tenant.succeeds(of_resources(&agent_with(&json!({ "instructions": "kept" })))).await;
    second["B"] = second["A"].clone();
    tenant.succeeds(of_resources(&without(second, "A"))).await;

    let formations = &tenant.control.formations;
    let hash = formations.save_plan(&tenant.admin, tenant.planning(to_revision(1))).await.unwrap().hash;
    let deploy = formations.apply_plan(&tenant.admin, hash, None, &RequestOptions::default()).await.unwrap();
    tenant.control.operations.wait(&deploy.operation).await.unwrap();
    assert_eq!(tenant.property("A", "model").await, Json::Null);
    assert_eq!(tenant.property("A", "instructions").await, "kept");
}

#[tokio::test(start_paused = true)]
async fn only_a_template_lifts_a_later_limit_on_rights() {
    let mut tenant = Tenant::with(&agent_with(&json!({}))).await;
    tenant.succeeds(of_resources(&agent_with(&json!({ "guardrail_ids": [{ "ref": "G" }] })))).await;
    let refused = tenant.deploy(to_revision(1)).await.unwrap_err();
    assert!(refused.diagnostics[0].message.contains("`A.guardrail_ids`"), "{refused:?}");
    tenant.succeeds(of_resources(&agent_with(&json!({ "guardrail_ids": [] })))).await;
    tenant.succeeds(to_revision(1)).await;
    assert_eq!(tenant.property("A", "guardrail_ids").await, Json::Null);
}

#[tokio::test(start_paused = true)]
async fn a_return_that_cannot_reset_a_property_is_refused_with_its_name() {
    let properties =
        json!({ "provider": "p", "model": "m", "component": "request", "unit": "request", "unit_price": 1 });
    let mut resources = json!({ "Price": { "type": "project_price", "properties": properties } });
    let mut tenant = Tenant::with(&resources).await;
    resources["Price"]["properties"]["effective_from"] = "2025-01-01T00:00:00.000Z".into();
    tenant.succeeds(of_resources(&resources)).await;
    let refused = tenant.deploy(to_revision(1)).await.unwrap_err();
    assert!(refused.diagnostics[0].message.contains("`Price.effective_from`"), "{refused:?}");
}
