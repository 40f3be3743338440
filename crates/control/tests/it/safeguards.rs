//! Safeguards in applies, destroys, rollbacks, revisions and stack policies (INV-37), and how a rollback pairs (INV-36).

use crate::Paused;
use crate::effects::with;
use crate::world::{Cloud, World, open};
use formwork_control::{
    ControlError, CreateFormation, DestroyForma, DestroySelector, PluginTypes, RequestOptions, RollBack,
    TemplateInput, UpdateFormation,
};
use formwork_core_model::{
    Catalog, DiagnosticCode, ErrorCode, ImmutableRule, Json, Kind, LookupRule, OnFailure, OperationErrorCode,
    OperationId, Path, PluginHints, PropertySchema, Replacement, Schema, TypeCapabilities, TypeName,
    TypeRules, WireCode,
};
use formwork_plugin::{Operation, Review, ReviewRequest};
use formwork_scripted_plugin::{How, ScriptedPlugin};
use formwork_store::{MemOptions, MemStore};
use serde_json::json;
use std::sync::Arc;

const TABLE: &str = "SQL::Test::Table";
const KEYS: [&str; 4] = ["name", "columns", "comment", "mayLose"];

/// A type that is renamed in place, and drops columns only with `mayLose`.
#[derive(Clone)]
struct Table(Arc<Schema>, TypeCapabilities);

impl TypeRules for Table {
    fn schema(&self) -> &Arc<Schema> {
        &self.0
    }

    fn capabilities(&self) -> &TypeCapabilities {
        &self.1
    }

    fn target_namespace(&self) -> Option<&str> {
        Some("SQL")
    }
}

impl Catalog for Table {
    fn get(&self, name: &TypeName) -> Option<Arc<dyn TypeRules>> {
        (name.as_str() == TABLE).then(|| Arc::new(self.clone()) as _)
    }

    fn names(&self) -> Vec<TypeName> {
        vec![TABLE.into()]
    }
}

#[expect(clippy::unnecessary_wraps, reason = "the scripted plugin asks for this signature")]
fn review(request: &ReviewRequest) -> Option<Review> {
    let desired = request.desired_properties.as_ref().map(|desired| desired.expose().clone());
    let Some(desired) = desired else { return Some(Review::default()) };
    Some(match desired["columns"].as_u64() < request.prior_properties["columns"].as_u64() {
        true if desired["mayLose"] == true => Review::default().warn("drops a column"),
        true => Review::default().reject(Path::of(["columns"]), "data would be lost"),
        false => Review::default(),
    })
}

async fn world() -> World {
    let clock = Arc::new(Paused(tokio::time::Instant::now()));
    let store = Arc::new(MemStore::new(MemOptions { clock: clock.clone(), ..MemOptions::default() }));
    let provider = ScriptedPlugin::new("SQL", Cloud { review: Some(review), ..Cloud::default() });
    let properties = KEYS.map(|name| (name.into(), PropertySchema::new(Kind::Any, "")));
    let schema = Schema { type_name: TABLE.into(), doc: "".into(), properties: properties.into() };
    let capabilities = TypeCapabilities {
        lookup: LookupRule::ByUnique(vec![Path::of(["name"])]),
        replacement: Replacement::Discovered,
        on_immutable: ImmutableRule::Refuse { message: "no".into() },
        ..TypeCapabilities::of_plugin()
    };
    let mut hints = PluginHints::default();
    hints.add_loss_consent(TABLE.into(), "mayLose");
    let plugins = PluginTypes {
        catalog: Some(Arc::new(Table(Arc::new(schema), capabilities))),
        hints: Arc::new(hints),
        served: vec![(provider.clone(), vec![TABLE.into()])],
        ..PluginTypes::default()
    };
    let (control, admin, project) = open("tables", store, clock, plugins).await;
    World { control, admin, project, provider }
}

/// The stack `shop` with tables, each written as `label=name`.
fn shop(tables: &str) -> Json {
    let resource = |(label, name): (&str, &str)| {
        let properties = json!({ "name": name, "columns": 1, "comment": "declared" });
        json!({ "Label": label, "Type": TABLE, "Stack": "shop", "Target": "here", "Properties": properties })
    };
    let schema = json!({
        "Identifier": "name", "Fields": KEYS, "Hints": {}, "Discoverable": false, "Extractable": true,
        "Portable": false, "Parent": "", "ParentMappings": [],
    });
    json!({
        "Stacks": [{ "Label": "shop" }],
        "Targets": [{ "Label": "here", "Namespace": "SQL", "Config": {} }],
        "Schemas": { TABLE: schema },
        "Resources": tables.split(' ').filter_map(|table| table.split_once('=')).map(resource).collect::<Json>(),
    })
}

fn flagged(forma: Json, flag: &str) -> Json {
    with(forma, &format!("/Stacks/0/{flag}"), true.into())
}

/// Sets a property of the first resource.
fn setting(forma: Json, property: &str, value: Json) -> Json {
    with(forma, &format!("/Resources/0/Properties/{property}"), value)
}

fn assert_protected(error: &ControlError) {
    assert_eq!(error.diagnostics[0].code, DiagnosticCode::ProtectedResource, "{error:?}");
}

impl World {
    async fn applied(&self, forma: Json) -> OperationId {
        let applied = self.control.formae().apply(&self.admin, self.request(forma)).await.unwrap();
        let operation = applied.operation.unwrap();
        self.succeeds(&operation).await;
        operation
    }

    async fn rolled_back(&self, request: RollBack) -> Result<(), ControlError> {
        if let Some(operation) = self.control.formae().roll_back(&self.admin, &request).await?.operation {
            self.succeeds(&operation).await;
        }
        Ok(())
    }

    async fn destroyed(&self, what: DestroySelector) -> Result<(), ControlError> {
        let request =
            DestroyForma { project_id: None, what, simulate: false, options: RequestOptions::default() };
        self.succeeds(&self.control.formae().destroy(&self.admin, &request).await?.operation.unwrap()).await;
        Ok(())
    }

    /// A property of each table, in the order of their creation.
    fn tables(&self, property: &str) -> Json {
        self.cloud().objects.values().map(|table| table[property].clone()).collect()
    }

    fn alter(&self, name: &str, property: &str, value: Json) {
        self.cloud().objects.values_mut().find(|table| table["name"] == name).unwrap()[property] = value;
    }
}

fn back_to(operation: &OperationId) -> RollBack {
    RollBack {
        project_id: None,
        stack: "shop".to_owned(),
        to: operation.clone(),
        exclude: Vec::new(),
        force: Vec::new(),
        simulate: false,
        options: RequestOptions::default(),
    }
}

#[tokio::test(start_paused = true)]
async fn a_stack_that_gains_a_safeguard_gives_it_to_the_resources_that_the_edit_removes() {
    let world = world().await;
    world.applied(shop("a=a b=b")).await;
    assert_protected(&world.apply(flagged(shop("a=a"), "Protect")).await.unwrap_err());

    let renamed = flagged(shop("a=a"), "Protect").to_string().replace("shop", "store");
    let renamed = with(serde_json::from_str(&renamed).unwrap(), "/Stacks/0/Alias", "shop".into());
    assert_protected(&world.apply(renamed).await.unwrap_err());

    // The failed create keeps the operation from forgetting `b`, and its stack gains nothing in the next.
    let retaining = flagged(shop("a=a c=c"), "Retain");
    world.provider.next(Operation::Create, "c", How::Refuse(OperationErrorCode::InvalidRequest, "no".into()));
    let failed = world.control.formae().apply(&world.admin, world.request(retaining.clone())).await.unwrap();
    world.control.operations().wait(&failed.operation.unwrap()).await.unwrap();
    world.applied(retaining).await;
    assert_eq!(world.tables("name"), json!(["a", "b", "c"]));
    assert_eq!(world.listed("stack:shop").await.len(), 2);
}

#[tokio::test(start_paused = true)]
async fn an_excluded_resource_gains_the_protection_of_its_stack_and_keeps_its_drift() {
    let world = world().await;
    world.applied(shop("a=a b=b")).await;
    world.alter("b", "comment", "by hand".into());
    world.sync().await;
    let protected = flagged(shop("a=a b=b"), "Protect");
    world.applied(with(protected.clone(), "/Selection", json!({ "Exclude": ["b"] }))).await;
    assert_protected(&world.destroyed(DestroySelector::Found("label:b".to_owned())).await.unwrap_err());
    assert_eq!(world.apply(protected).await.unwrap_err().code, WireCode::Drifted);
}

#[tokio::test(start_paused = true)]
async fn a_destroy_obeys_safeguards_that_are_only_declared() {
    let world = world().await;
    world.applied(shop("a=a")).await;
    let declared = |flag| DestroySelector::Declared(world.request(flagged(shop("a=a"), flag)).forma);
    assert_protected(&world.destroyed(declared("Protect")).await.unwrap_err());
    world.destroyed(declared("Retain")).await.unwrap();
    assert_eq!(world.tables("name"), json!(["a"]));
}

#[tokio::test(start_paused = true)]
async fn a_cutover_is_refused_in_one_apply_and_a_rollback_pairs_it_by_row() {
    let world = world().await;
    let first = world.applied(shop("next=orders_new old=orders")).await;
    let before = world.tables("name");
    let cutover = shop("next=orders old=orders_old");
    let refused = world.apply(cutover.clone()).await.unwrap_err();
    assert_eq!(refused.diagnostics[0].precise_code, Some(ErrorCode::AmbiguousRename));
    world.applied(with(cutover.clone(), "/Selection", json!({ "Exclude": ["next"] }))).await;
    world.applied(cutover).await;
    world.rolled_back(back_to(&first)).await.unwrap();
    assert_eq!(world.tables("name"), before);
    assert_eq!((world.provider.calls(Operation::Create), world.provider.calls(Operation::Delete)), (2, 0));
}

#[tokio::test(start_paused = true)]
async fn the_apply_after_a_rollback_finds_a_resource_that_was_relabelled_and_then_renamed() {
    let world = world().await;
    let first = world.applied(shop("a=x")).await;
    world.applied(shop("b=x")).await;
    world.applied(shop("b=y")).await;
    world.rolled_back(back_to(&first)).await.unwrap();
    assert_eq!(world.listed("stack:shop").await, ["a=object-1"]);
    world.applied(shop("b=y")).await;
    assert_eq!(world.listed("stack:shop").await, ["b=object-1"]);
    assert_eq!(world.tables("name"), json!(["y"]));
}

#[tokio::test(start_paused = true)]
async fn a_rollback_protects_what_it_creates_in_a_protected_stack() {
    let world = world().await;
    let first = world.applied(shop("a=a b=b")).await;
    world.applied(shop("a=a")).await;
    world.applied(flagged(shop("a=a"), "Protect")).await;
    world.rolled_back(back_to(&first)).await.unwrap();
    for query in ["label:a", "label:b"] {
        assert_protected(&world.destroyed(DestroySelector::Found(query.to_owned())).await.unwrap_err());
    }
}

#[tokio::test(start_paused = true)]
async fn a_rollback_keeps_ignored_paths_and_brings_back_no_consent_to_a_loss() {
    let world = world().await;
    let first = world.applied(setting(shop("a=a"), "mayLose", true.into())).await;
    let ignoring = |forma| with(forma, "/Resources/0/IgnoreChanges", json!(["comment"]));
    world.applied(ignoring(shop("a=b"))).await;
    world.alter("b", "comment", "by hand".into());
    world.rolled_back(back_to(&first)).await.unwrap();
    assert_eq!((world.tables("name"), world.tables("comment")), (json!(["a"]), json!(["by hand"])));

    world.applied(ignoring(setting(shop("a=a"), "columns", 2.into()))).await;
    let refused = world.rolled_back(back_to(&first)).await.unwrap_err();
    assert_eq!(refused.diagnostics[0].precise_code, Some(ErrorCode::ChangeRejected));
}

/// INV-25.
#[tokio::test(start_paused = true)]
async fn a_rollback_excludes_or_forces_single_resources_whether_or_not_they_have_changed() {
    let world = world().await;
    let first = world.applied(shop("a=a")).await;
    world.applied(shop("a=a b=b")).await;
    let second = world.applied(shop("a=a b=b c=c")).await;
    world.applied(shop("a=z b=b c=c")).await;
    world.alter("b", "comment", "kept".into());
    world.alter("c", "comment", "lost".into());
    let excluding = RollBack { exclude: vec!["b".to_owned()], ..back_to(&second) };
    assert_eq!(world.rolled_back(excluding.clone()).await.unwrap_err().code, WireCode::Drifted);
    world.rolled_back(RollBack { force: vec!["c".to_owned()], ..excluding }).await.unwrap();
    assert_eq!(world.tables("name"), json!(["a", "b", "c"]));
    assert_eq!(world.tables("comment"), json!(["declared", "kept", "declared"]));
    world.rolled_back(RollBack { exclude: vec!["b".to_owned()], ..back_to(&first) }).await.unwrap();
    assert_eq!(world.tables("comment"), json!(["declared", "kept"]));
}

#[tokio::test(start_paused = true)]
async fn a_rollback_names_the_resource_that_an_excluded_one_would_lose() {
    let world = world().await;
    let first = world.applied(shop("app=app")).await;
    let reference =
        json!({ "$res": true, "$label": "db", "$type": TABLE, "$stack": "shop", "$property": "name" });
    world.applied(setting(shop("app=app db=db"), "comment", reference)).await;
    let request = RollBack { exclude: vec!["app".to_owned()], ..back_to(&first) };
    let refused = world.rolled_back(request).await.unwrap_err().diagnostics.remove(0);
    assert_eq!(refused.message, "`app` would refer to `shop/db`, which does not exist after this rollback");
    assert_eq!(refused.hint.as_deref(), Some("keep that too, with `--exclude db`, or roll both back"));
}

#[tokio::test(start_paused = true)]
async fn auto_reconcile_uses_no_consent_to_a_loss_and_restores_the_rest() {
    let world = world().await;
    let policies = json!([{ "Type": "auto-reconcile", "IntervalSeconds": 1 }]);
    let mut forma = with(shop("a=a b=b"), "/Stacks/0/Policies", policies);
    for at in 0..2 {
        forma["Resources"][at]["Properties"]["mayLose"] = true.into();
    }
    world.applied(forma).await;
    world.alter("a", "columns", 2.into());
    world.alter("b", "comment", "by hand".into());
    let operation = world.control.stack_policies().reconcile(&world.admin, None, "shop").await.unwrap();
    world.succeeds(&operation.unwrap()).await;
    assert_eq!(
        (world.tables("columns"), world.tables("comment")),
        (json!([2, 1]), json!(["declared", "declared"]))
    );
}

#[tokio::test(start_paused = true)]
async fn the_ttl_of_a_protected_stack_says_why_it_fails() {
    let world = world().await;
    let policies = json!([{ "Type": "ttl", "TTLSeconds": 1, "OnDependents": "abort" }]);
    world.applied(with(flagged(shop("a=a"), "Protect"), "/Stacks/0/Policies", policies)).await;
    tokio::time::advance(std::time::Duration::from_secs(2)).await;
    let expired = world.control.stack_policies().check_ttl(&world.admin, None).await.unwrap().remove(0);
    let message = "Cannot destroy stack `shop`: `a` is protected and would have to be deleted";
    assert_eq!(expired.outcome.unwrap_err().message, message);
}

#[tokio::test(start_paused = true)]
async fn neither_a_revision_nor_the_template_that_it_leaves_lifts_a_safeguard() {
    let world = world().await;
    let template = |table: Json| {
        let target = json!({ "type": "target", "properties": { "namespace": "SQL", "config": {} } });
        TemplateInput::Json(json!({ "resources": { "here": target, "Orders": table } }))
    };
    let table = |properties: Json| json!({ "type": TABLE, "target": "here", "properties": properties });
    let formations = world.control.formations();
    let create = CreateFormation {
        project_id: None,
        name: "shop".to_owned(),
        template: template(table(json!({ "name": "a", "comment": "first", "mayLose": true }))),
        metadata: None,
        parameters: None,
        on_failure: OnFailure::Continue,
        options: RequestOptions::default(),
    };
    let created = formations.create(&world.admin, create).await.unwrap();
    world.succeeds(&created.operation).await;
    let update = async |template, revision| {
        let request = UpdateFormation {
            template,
            revision,
            metadata: None,
            parameters: None,
            on_failure: OnFailure::Continue,
            options: RequestOptions::default(),
        };
        world
            .succeeds(&formations.update(&world.admin, &created.formation, request).await.unwrap().operation)
            .await;
    };
    let mut guarded = table(json!({ "name": "b", "comment": "first" }));
    guarded["deletion_policy"] = "protect".into();
    guarded["ignore_changes"] = json!(["comment"]);
    update(Some(template(guarded)), None).await;
    world.alter("b", "comment", "by hand".into());

    for revision in [Some(1), None] {
        update(None, revision).await;
        let table = world.cloud().objects.values().next().unwrap().clone();
        assert_eq!(table, json!({ "name": "a", "comment": "by hand" }));
    }
    let refused = formations.delete(&world.admin, &created.formation, &RequestOptions::default()).await;
    assert!(refused.is_err_and(|error| format!("{error:?}").contains("protected")));
}
