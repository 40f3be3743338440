//! Planning rules over a provider with two clouds, portable types and create-only properties.

mod adoption;
mod moves;
mod patches;
mod provider;
mod queries;
mod replacements;
mod safeguards;

use crate::Paused;
use crate::effects::with;
use crate::world::{World, open};
use formwork_control::{
    ApplyForma, Clock, Control, ControlError, CreateFormation, DestroyForma, DestroySelector, FoundResource,
    InventoryQuery, PlannedForma, PluginTypes, Principal, RequestOptions, ShownAction, TemplateInput,
    UpdateFormation,
};
use formwork_core_model::{
    Diagnostic, Expr, ExprLeaf, Json, Mode, OnFailure, OperationId, OperationStatus, Part, PluginHints,
    ProjectId, StackId,
};
use formwork_forma_model::wire;
use formwork_store::{MemOptions, MemStore, Store};
use provider::{Cloud, FIELDS, Provider, RESOURCE, TYPES, Types};
use serde_json::json;
use std::sync::{Arc, MutexGuard};

/// A target whose `Token` can change in place.
fn target(label: &str, directory: &str) -> Json {
    json!({
        "Label": label, "Namespace": "TWO", "Config": { "Directory": directory, "Token": "token-1" },
        "ConfigSchema": { "Hints": { "Directory": { "CreateOnly": true }, "Token": { "CreateOnly": false } } },
    })
}

/// A resource whose name is its label, unless the properties have one.
fn declare(type_name: &str, label: &str, mut properties: Json) -> Json {
    properties.as_object_mut().unwrap().entry("name").or_insert_with(|| label.into());
    json!({ "Label": label, "Type": type_name, "Properties": properties })
}

fn resource(label: &str) -> Json {
    declare(RESOURCE, label, json!({}))
}

/// A forma of one stack. Its resources are in that stack and at the first target, unless they name others. Without
/// targets, they are at `here`, which another forma declares.
fn forma(stack: &str, targets: &[Json], resources: &[Json]) -> Json {
    let default_target = targets.first().map_or(json!("here"), |target| target["Label"].clone());
    let mut resources = resources.to_vec();
    for resource in &mut resources {
        let members = resource.as_object_mut().unwrap();
        members.entry("Stack").or_insert_with(|| stack.into());
        members.entry("Target").or_insert_with(|| default_target.clone());
    }
    let schema = json!({
        "Identifier": "name", "Fields": FIELDS, "Hints": {}, "Discoverable": true, "Extractable": true,
        "Portable": false, "Parent": "", "ParentMappings": [],
    });
    let schemas: Json = TYPES.iter().map(|name| (*name, schema.clone())).collect();
    json!({ "Stacks": [{ "Label": stack }], "Targets": targets, "Schemas": schemas, "Resources": resources })
}

/// The stack `net`, with the target `here` at a directory.
fn net(directory: &str, resources: &[Json]) -> Json {
    forma("net", &[target("here", directory)], resources)
}

fn with_policy(forma: Json, policy: &Json) -> Json {
    with(forma, "/Stacks/0/Policies", json!([policy]))
}

fn auto_reconciled(forma: Json) -> Json {
    with_policy(forma, &json!({ "Type": "auto-reconcile", "IntervalSeconds": 1 }))
}

fn reference(type_name: &str, stack: &str, label: &str, property: &str) -> Json {
    json!({ "$res": true, "$label": label, "$type": type_name, "$stack": stack, "$property": property })
}

/// The name of the resource `one` of the stack `net`.
fn name_of_one() -> Json {
    reference(RESOURCE, "net", "one", "name")
}

/// The text `of NAME`, with the name of `one` embedded as `Clear` or `Opaque`.
fn text_of_one(visibility: &str) -> Json {
    let envelope = with(name_of_one(), "/$visibility", visibility.into());
    let Ok(Expr::Leaf(ExprLeaf::Ref(name))) = wire::read_value(envelope, &"any".into()) else {
        panic!("an envelope is read as a reference");
    };
    wire::write_value(&Expr::Leaf(ExprLeaf::Template(vec![Part::Text("of ".into()), Part::Ref(name)])))
}

/// A template with one target at a directory, and resources there as `(logical id, type, properties)`.
fn template(target: &str, directory: &str, resources: &[(&str, &str, Json)]) -> TemplateInput {
    let config = json!({ "Directory": directory, "Token": "token-1" });
    let mut all =
        json!({ target: { "type": "target", "properties": { "namespace": "TWO", "config": config } } });
    for (id, type_name, properties) in resources {
        all[id] = json!({ "type": type_name, "target": target, "properties": properties });
    }
    TemplateInput::Json(json!({ "resources": all }))
}

/// The labels of the resources for which a plan shows an action.
fn shown_as(planned: &PlannedForma, action: ShownAction) -> Vec<&str> {
    let changes = planned.changes.iter().filter(move |change| change.details.shown_action == action);
    changes.map(|change| change.logical_id.as_str()).collect()
}

/// The labels of the resources that a plan leaves as they are.
fn unchanged(planned: &PlannedForma) -> Vec<&str> {
    let changes = planned.changes.iter().filter(|change| change.details.shown_action.is_unchanged());
    changes.map(|change| change.logical_id.as_str()).collect()
}

/// The messages, notes and hints of diagnostics, one on each line.
fn text_of(diagnostics: &[Diagnostic]) -> String {
    let mut lines = Vec::new();
    for diagnostic in diagnostics {
        lines.push(diagnostic.message.clone());
        lines.extend(diagnostic.notes.iter().cloned());
        lines.extend(diagnostic.hint.clone());
    }
    lines.join("\n")
}

/// The reasons that a plan gives for its steps, one on each line.
fn causes(planned: &PlannedForma) -> String {
    let links = planned.plan.steps.iter().flat_map(|step| &step.cause.0);
    links.map(|link| link.text.as_str()).collect::<Vec<_>>().join("\n")
}

#[track_caller]
fn assert_contains(text: &str, part: &str) {
    assert!(text.contains(part), "no `{part}` in:\n{text}");
}

#[track_caller]
fn assert_says(error: &ControlError, part: &str) {
    assert_contains(&format!("{}\n{}", error.message, text_of(&error.diagnostics)), part);
}

struct Site {
    control: Arc<Control>,
    admin: Principal,
    project: ProjectId,
    provider: Arc<Provider>,
}

impl Site {
    async fn new() -> Self {
        let clock = Arc::new(Paused(tokio::time::Instant::now()));
        let store = Arc::new(MemStore::new(MemOptions { clock: clock.clone(), ..MemOptions::default() }));
        Self::over(store, clock).await
    }

    async fn over(store: Arc<dyn Store>, clock: Arc<dyn Clock>) -> Self {
        let provider = Arc::new(Provider::default());
        let mut hints = PluginHints::default();
        hints.add_complete_reads("TWO");
        let plugins = PluginTypes {
            catalog: Some(Arc::new(Types)),
            hints: Arc::new(hints),
            served: vec![(provider.clone(), TYPES.map(Into::into).into())],
            ..PluginTypes::default()
        };
        let (control, admin, project) = open("site", store, clock, plugins).await;
        Self { control, admin, project, provider }
    }

    /// A site with the resource `one` of the stack `net`, in the cloud `a`.
    async fn with_one() -> Self {
        let site = Self::new().await;
        site.apply(net("a", &[resource("one")])).await.unwrap();
        site
    }

    fn cloud(&self, name: &str) -> MutexGuard<'_, Cloud> {
        self.provider.cloud(name)
    }

    fn request(&self, forma: Json) -> ApplyForma {
        World::reconciling(wire::from_json(forma, &self.project).unwrap())
    }

    fn patch_request(&self, forma: Json) -> ApplyForma {
        ApplyForma { mode: Mode::Patch, ..self.request(forma) }
    }

    async fn plan(&self, request: ApplyForma) -> PlannedForma {
        self.control.formae.plan(&self.admin, &request).await.unwrap()
    }

    async fn assert_unchanged(&self, request: ApplyForma) {
        let planned = self.plan(request).await;
        assert!(!planned.changes_anything(), "{:?} {:?}", planned.changes, planned.settings);
    }

    async fn assert_ends(&self, operation: &OperationId, status: OperationStatus) {
        self.control.operations.wait(operation).await.unwrap();
        let record = self.control.operations.record(&self.admin, operation).await.unwrap();
        assert_eq!(record.status, status, "{:?}", record.failure);
    }

    /// Runs an apply that is either refused or succeeds, and returns its plan.
    async fn run(&self, request: ApplyForma) -> Result<PlannedForma, ControlError> {
        let applied = self.control.formae.apply(&self.admin, request).await?;
        if let Some(operation) = &applied.operation {
            self.assert_ends(operation, OperationStatus::Succeeded).await;
        }
        Ok(applied.planned)
    }

    async fn apply(&self, forma: Json) -> Result<PlannedForma, ControlError> {
        self.run(self.request(forma)).await
    }

    async fn cascade(&self, forma: Json) -> Result<PlannedForma, ControlError> {
        let options = RequestOptions { cascade: true, ..RequestOptions::default() };
        self.run(ApplyForma { options, ..self.request(forma) }).await
    }

    /// Applies a forma, and asserts that nothing is left to do.
    async fn converge(&self, forma: Json) -> PlannedForma {
        let planned = self.apply(forma.clone()).await.unwrap();
        self.assert_unchanged(self.request(forma)).await;
        planned
    }

    async fn destroy(&self, what: DestroySelector) -> Result<PlannedForma, ControlError> {
        let request =
            DestroyForma { project_id: None, what, simulate: false, options: RequestOptions::default() };
        let destroyed = self.control.formae.destroy(&self.admin, &request).await?;
        self.assert_ends(&destroyed.operation.unwrap(), OperationStatus::Succeeded).await;
        Ok(destroyed.planned)
    }

    async fn destroy_declared(&self, forma: Json) -> Result<PlannedForma, ControlError> {
        self.destroy(DestroySelector::Declared(self.request(forma).forma)).await
    }

    async fn discover(&self, target: Option<&str>) -> Vec<FoundResource> {
        self.control.discovery.discover(&self.admin, None, target).await.unwrap().found
    }

    async fn stacks(&self) -> Vec<String> {
        let stacks = self.control.inventory.stacks(&self.admin, &InventoryQuery::default()).await.unwrap();
        stacks.into_iter().map(|stack| stack.label).collect()
    }

    async fn deploy(&self, name: &str, template: TemplateInput) -> StackId {
        let request = CreateFormation {
            project_id: None,
            name: name.to_owned(),
            template,
            metadata: None,
            parameters: None,
            on_failure: OnFailure::Continue,
            options: RequestOptions::default(),
        };
        let created = self.control.formations.create(&self.admin, request).await.unwrap();
        self.assert_ends(&created.operation, OperationStatus::Succeeded).await;
        created.formation
    }

    async fn redeploy(&self, formation: &StackId, template: TemplateInput) {
        let request = UpdateFormation { template: Some(template), ..UpdateFormation::default() };
        let updated = self.control.formations.update(&self.admin, formation, request).await.unwrap();
        self.assert_ends(&updated.operation, OperationStatus::Succeeded).await;
    }
}
