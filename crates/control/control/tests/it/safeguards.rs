//! Safeguards in applies, destroys, rollbacks, revisions and stack policies (INV-37), and how a rollback pairs (INV-36).

use crate::Paused;
use crate::effects::with;
use crate::world::{Cloud, World, open};
use formwork_control::{
    ApplyForma, ControlError, CreateFormation, DestroyForma, DestroySelector, ObservePolicy, PlanFormation,
    PluginTypes, RequestOptions, RollBack, TemplateInput, UpdateFormation,
};
use formwork_core_model::{
    Catalog, ErrorCode, ImmutableRule, Json, Kind, LookupRule, Mode, OnFailure, OperationErrorCode,
    OperationId, OperationStatus, Path, PluginHints, PropertySchema, Replacement, Schema, StackId,
    TypeCapabilities, TypeName, TypeRules,
};
use formwork_plugin::{Operation, Review, ReviewRequest};
use formwork_scripted_plugin::{How, ScriptedPlugin};
use formwork_store::{MemOptions, MemStore};
use serde_json::json;
use std::sync::Arc;

const TABLE: &str = "SQL::Test::Table";
const KEYS: [&str; 5] = ["name", "columns", "comment", "mayLose", "password"];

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

pub(crate) async fn world() -> World {
    let clock = Arc::new(Paused(tokio::time::Instant::now()));
    let store = Arc::new(MemStore::new(MemOptions { clock: clock.clone(), ..MemOptions::default() }));
    let provider = ScriptedPlugin::new("SQL", Cloud { review: Some(review), ..Cloud::default() });
    let (control, admin, project) = open("tables", store, clock, plugins(&provider)).await;
    World { control, admin, project, provider }
}

pub(crate) fn plugins(provider: &Arc<ScriptedPlugin>) -> PluginTypes {
    let properties = KEYS.map(|name| {
        let mut property = PropertySchema::new(Kind::Any, "");
        property.hint.write_only = name == "password";
        (name.into(), property)
    });
    let schema = Schema { type_name: TABLE.into(), doc: "".into(), properties: properties.into() };
    let capabilities = TypeCapabilities {
        lookup: LookupRule::ByUnique(vec![Path::of(["name"])]),
        replacement: Replacement::Discovered,
        on_immutable: ImmutableRule::Refuse { message: "no".into() },
        ..TypeCapabilities::of_plugin()
    };
    let mut hints = PluginHints::default();
    hints.add_loss_consent(TABLE.into(), "mayLose");
    PluginTypes {
        catalog: Some(Arc::new(Table(Arc::new(schema), capabilities))),
        hints: Arc::new(hints),
        served: vec![(provider.clone(), vec![TABLE.into()])],
        ..PluginTypes::default()
    }
}

/// The stack `shop` with tables, each written as `label=name`.
pub(crate) fn shop(tables: &str) -> Json {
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

/// A template with the target `here` and these resources.
fn template(mut resources: Json) -> TemplateInput {
    resources["here"] = json!({ "type": "target", "properties": { "namespace": "SQL", "config": {} } });
    TemplateInput::Json(json!({ "resources": resources }))
}

/// A table of a template.
pub(crate) fn table(properties: Json) -> Json {
    let mut table = json!({ "type": TABLE, "target": "here" });
    table["properties"] = properties;
    table
}

fn assert_protected(error: &ControlError) {
    assert_eq!(error.diagnostics[0].code, ErrorCode::ProtectedResource, "{error:?}");
}

impl World {
    async fn applied(&self, forma: Json) -> OperationId {
        let applied = self.control.formae.apply(&self.admin, self.request(forma)).await.unwrap();
        let operation = applied.operation.unwrap();
        self.succeeds(&operation).await;
        operation
    }

    async fn rolled_back(&self, request: RollBack) -> Result<(), ControlError> {
        if let Some(operation) = self.control.formae.roll_back(&self.admin, &request).await?.operation {
            self.succeeds(&operation).await;
        }
        Ok(())
    }

    async fn destroyed(&self, what: DestroySelector) -> Result<(), ControlError> {
        let request =
            DestroyForma { project_id: None, what, simulate: false, options: RequestOptions::default() };
        self.succeeds(&self.control.formae.destroy(&self.admin, &request).await?.operation.unwrap()).await;
        Ok(())
    }

    async fn patched(&self, forma: Json) {
        let request = ApplyForma { mode: Mode::Patch, ..self.request(forma) };
        self.succeeds(&self.control.formae.apply(&self.admin, request).await.unwrap().operation.unwrap())
            .await;
    }

    /// Makes the next call of this kind for a resource fail.
    pub(crate) fn refuse_next(&self, call: Operation, label: &str) {
        self.provider.next(call, label, How::Refuse(OperationErrorCode::InvalidRequest, "no".into()));
    }

    pub(crate) async fn ended(&self, operation: &OperationId) -> OperationStatus {
        self.control.operations.wait(operation).await.unwrap();
        self.control.operations.record(&self.admin, operation).await.unwrap().status
    }

    pub(crate) async fn formation(&self, resources: Json) -> StackId {
        let request = CreateFormation {
            project_id: None,
            name: "shop".to_owned(),
            template: template(resources),
            metadata: None,
            parameters: None,
            on_failure: OnFailure::Continue,
            options: RequestOptions::default(),
        };
        let created = self.control.formations.create(&self.admin, request).await.unwrap();
        self.succeeds(&created.operation).await;
        created.formation
    }

    async fn updated(&self, formation: &StackId, request: UpdateFormation) -> OperationStatus {
        let request = UpdateFormation { on_failure: OnFailure::Continue, ..request };
        self.ended(&self.control.formations.update(&self.admin, formation, request).await.unwrap().operation)
            .await
    }

    pub(crate) async fn deployed(&self, formation: &StackId, resources: Json) -> OperationStatus {
        let request = UpdateFormation { template: Some(template(resources)), ..UpdateFormation::default() };
        self.updated(formation, request).await
    }

    /// The patch of the last update, as text.
    fn last_patch(&self) -> String {
        let mut calls = self.provider.received().into_iter();
        calls.rfind(|call| call.operation == Operation::Update).unwrap().patch.to_string()
    }

    /// A property of each table, in the order of their creation.
    pub(crate) fn tables(&self, property: &str) -> Json {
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
    world.refuse_next(Operation::Create, "c");
    let failed = world.control.formae.apply(&world.admin, world.request(retaining.clone())).await.unwrap();
    world.control.operations.wait(&failed.operation.unwrap()).await.unwrap();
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
    assert_eq!(world.apply(protected).await.unwrap_err().code, ErrorCode::Drifted);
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
    world.applied(with(shop("b=y"), "/Selection", json!({ "Force": ["b"] }))).await;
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
    world.rolled_back(back_to(&first)).await.unwrap();
    assert_eq!(world.tables("columns"), json!([2]));
}

#[tokio::test(start_paused = true)]
async fn a_rollback_names_a_table_that_would_lose_a_column_and_returns_the_rest() {
    let world = world().await;
    let first = world.applied(shop("a=a")).await;
    world.applied(setting(shop("a=a b=b"), "columns", 2.into())).await;

    let applied = world.control.formae.roll_back(&world.admin, &back_to(&first)).await.unwrap();
    world.succeeds(&applied.operation.unwrap()).await;
    let left = &applied.planned.warnings[0];
    assert_eq!(left.precise_code, Some(ErrorCode::CannotRollBack));
    assert_eq!(left.message, "`a` is not rolled back: data would be lost");
    assert_eq!(world.tables("columns"), json!([2]));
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
    assert_eq!(world.rolled_back(excluding.clone()).await.unwrap_err().code, ErrorCode::Drifted);
    world.rolled_back(RollBack { force: vec!["c".to_owned()], ..excluding }).await.unwrap();
    assert_eq!(world.tables("name"), json!(["a", "b", "c"]));
    assert_eq!(world.tables("comment"), json!(["declared", "kept", "declared"]));
    world.rolled_back(RollBack { exclude: vec!["b".to_owned()], ..back_to(&first) }).await.unwrap();
    assert_eq!(world.tables("comment"), json!(["declared", "kept"]));
}

#[tokio::test(start_paused = true)]
async fn a_rollback_keeps_the_resource_that_an_excluded_one_needs() {
    let world = world().await;
    let first = world.applied(shop("app=app")).await;
    let reference =
        json!({ "$res": true, "$label": "db", "$type": TABLE, "$stack": "shop", "$property": "name" });
    world.applied(setting(shop("app=app db=db"), "comment", reference)).await;
    let request = RollBack { exclude: vec!["app".to_owned()], ..back_to(&first) };
    let planned = world.control.formae.roll_back(&world.admin, &request).await.unwrap().planned;
    assert_eq!(planned.warnings[0].message, "`db` is not rolled back: `app` may still need it");
    assert!(planned.plan.is_no_op());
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
    let operation = world.control.stack_policies.reconcile(&world.admin, None, "shop").await.unwrap();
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
    let expired = world.control.stack_policies.check_ttl(&world.admin, None).await.unwrap().remove(0);
    let message = "Cannot destroy stack `shop`: `a` is protected and would have to be deleted";
    assert_eq!(expired.outcome.unwrap_err().message, message);
}

#[tokio::test(start_paused = true)]
async fn neither_a_revision_nor_the_template_that_it_leaves_lifts_a_safeguard() {
    let world = world().await;
    let first = table(json!({ "name": "a", "comment": "first", "mayLose": true }));
    let formation = world.formation(json!({ "Orders": first })).await;
    let mut guarded = table(json!({ "name": "b", "comment": "first" }));
    guarded["deletion_policy"] = "protect".into();
    guarded["ignore_changes"] = json!(["comment"]);
    assert_eq!(world.deployed(&formation, json!({ "Orders": guarded })).await, OperationStatus::Succeeded);
    world.alter("b", "comment", "by hand".into());

    for revision in [Some(1), None] {
        let request = UpdateFormation { revision, ..UpdateFormation::default() };
        assert_eq!(world.updated(&formation, request).await, OperationStatus::Succeeded);
        let table = world.cloud().objects.values().next().unwrap().clone();
        assert_eq!(table, json!({ "name": "a", "comment": "by hand" }));
    }
    let refused = world.control.formations.delete(&world.admin, &formation, &RequestOptions::default()).await;
    assert!(refused.is_err_and(|error| format!("{error:?}").contains("protected")));
}

#[tokio::test(start_paused = true)]
async fn a_flag_that_a_patch_gives_a_stack_covers_the_resources_that_it_leaves_out() {
    let world = world().await;
    world.applied(shop("a=a b=b")).await;
    let protected = flagged(shop("a=a"), "Protect");
    world.patched(protected.clone()).await;
    assert_protected(&world.apply(protected.clone()).await.unwrap_err());
    assert_protected(&world.destroyed(DestroySelector::Found("label:b".to_owned())).await.unwrap_err());

    // The reconcile that exempts `b` changes no row, and counts all the same.
    world.applied(with(flagged(shop("a=a b=b"), "Protect"), "/Resources/1/Protect", false.into())).await;
    world.applied(protected).await;
    assert_eq!(world.tables("name"), json!(["a"]));
}

#[tokio::test(start_paused = true)]
async fn a_flag_that_a_stack_gains_with_only_covers_its_other_resources() {
    let world = world().await;
    world.applied(shop("a=a b=b")).await;
    world.applied(with(flagged(shop("a=a b=b"), "Protect"), "/Selection", json!({ "Only": ["a"] }))).await;
    assert_protected(&world.destroyed(DestroySelector::Found("label:b".to_owned())).await.unwrap_err());
}

#[tokio::test(start_paused = true)]
async fn a_flag_that_a_failed_apply_gives_a_stack_covers_the_resources_that_it_did_not_reach() {
    for flag in ["Protect", "Retain"] {
        let world = world().await;
        let first = world.applied(shop("a=a")).await;
        let reference =
            json!({ "$res": true, "$label": "a", "$type": TABLE, "$stack": "shop", "$property": "name" });
        let both = with(shop("a=a b=b"), "/Resources/1/Properties/comment", reference);
        world.applied(both.clone()).await;
        world.refuse_next(Operation::Update, "a");
        let failing = world.request(flagged(setting(both, "columns", 2.into()), flag));
        let failed = world.control.formae.apply(&world.admin, failing).await.unwrap();
        assert_eq!(world.ended(&failed.operation.unwrap()).await, OperationStatus::Failed);

        let removal = flagged(shop("a=a"), flag);
        if flag == "Protect" {
            assert_protected(&world.rolled_back(back_to(&first)).await.unwrap_err());
            assert_protected(&world.apply(removal).await.unwrap_err());
        } else {
            world.applied(removal).await;
        }
        assert_eq!(world.tables("name"), json!(["a", "b"]));
    }
}

#[tokio::test(start_paused = true)]
async fn a_resource_that_moves_keeps_its_ignored_values() {
    let ignoring = |forma| with(forma, "/Resources/0/IgnoreChanges", json!(["comment"]));
    let aliased = |forma, alias: &str| with(forma, "/Resources/0/Alias", alias.into());
    let in_store = serde_json::from_str(&shop("a=a").to_string().replace("shop", "store")).unwrap();
    for moved in [shop("b=a"), aliased(shop("b=b"), "a"), aliased(in_store, "shop/a")] {
        let world = world().await;
        world.applied(ignoring(shop("a=a"))).await;
        world.alter("a", "comment", "by hand".into());
        assert_protected(&world.apply(moved.clone()).await.unwrap_err());
        world.applied(ignoring(moved.clone())).await;
        assert_eq!(world.tables("comment"), json!(["by hand"]));
        world.applied(moved).await;
        assert_eq!(world.tables("comment"), json!(["declared"]));
    }

    // Nothing is at stake if the value is as declared.
    let world = world().await;
    world.applied(ignoring(shop("a=a"))).await;
    world.applied(setting(shop("b=a"), "columns", 2.into())).await;
    assert_eq!(world.tables("columns"), json!([2]));
}

#[tokio::test(start_paused = true)]
async fn a_label_that_a_rollback_did_not_change_leads_to_no_row() {
    let world = world().await;
    let first = world.applied(shop("a=x")).await;
    world.applied(setting(shop("a=x"), "comment", "edited".into())).await;
    world.rolled_back(back_to(&first)).await.unwrap();
    world.applied(shop("b=x")).await;
    world.applied(shop("a=unrelated")).await;
    assert_eq!(world.listed("stack:shop").await, ["a=object-2"]);
}

#[tokio::test(start_paused = true)]
async fn a_label_is_followed_through_several_rollbacks() {
    let world = world().await;
    let first = world.applied(shop("a=x")).await;
    let second = world.applied(shop("b=x")).await;
    world.applied(shop("c=x")).await;
    world.applied(shop("c=y")).await;
    world.rolled_back(back_to(&second)).await.unwrap();
    world.rolled_back(back_to(&first)).await.unwrap();
    world.applied(with(shop("c=y"), "/Selection", json!({ "Force": ["c"] }))).await;
    assert_eq!(world.listed("stack:shop").await, ["c=object-1"]);
}

#[tokio::test(start_paused = true)]
async fn a_template_removes_a_property_after_a_failed_deploy_or_under_another_id() {
    let world = world().await;
    let plain = table(json!({ "name": "a" }));
    let commented = table(json!({ "name": "a", "comment": "extra" }));
    let formation = world.formation(json!({ "One": plain })).await;
    let fail_with = async |id: &str| {
        let mut failing = table(json!({ "name": "failing" }));
        failing["depends_on"] = json!([id]);
        world.refuse_next(Operation::Create, "Failing");
        let status = world.deployed(&formation, json!({ id: commented, "Failing": failing })).await;
        assert_eq!(status, OperationStatus::Failed);
    };
    let assert_removed_by = async |id: &str| {
        assert_eq!(world.tables("comment"), json!(["extra"]));
        assert_eq!(world.deployed(&formation, json!({ id: plain })).await, OperationStatus::Succeeded);
        assert_eq!(world.tables("comment"), json!([null]));
    };
    fail_with("One").await;
    assert_removed_by("One").await;

    world.deployed(&formation, json!({ "One": commented })).await;
    assert_removed_by("Two").await;

    // The stored template has the property under an id that a failed deploy has changed.
    world.deployed(&formation, json!({ "Two": commented })).await;
    fail_with("Three").await;
    assert_removed_by("Three").await;
}

#[tokio::test(start_paused = true)]
async fn a_revision_keeps_a_later_password_until_a_template_removes_it() {
    let world = world().await;
    let first = json!({ "Role": table(json!({ "name": "a" })) });
    let formation = world.formation(first.clone()).await;
    let second = table(json!({ "name": "a", "comment": "extra", "password": "canary-password" }));
    world.deployed(&formation, json!({ "Role": second })).await;

    for revision in [Some(1), None] {
        let preview = PlanFormation {
            project_id: None,
            formation_id: Some(formation.clone()),
            template: None,
            revision,
            parameters: None,
            observe: ObservePolicy::Live,
            on_failure: OnFailure::Continue,
            options: RequestOptions::default(),
        };
        let warnings = world.control.formations.plan(&world.admin, preview).await.unwrap().warnings;
        assert!(warnings.iter().any(|warning| warning.message.contains("`Role.password` is not removed")));
        let request = UpdateFormation { revision, ..UpdateFormation::default() };
        assert_eq!(world.updated(&formation, request).await, OperationStatus::Succeeded);
        let patch = world.last_patch();
        assert!(patch.contains("comment") && !patch.contains("password"), "{patch}");
    }
    assert_eq!(world.deployed(&formation, first).await, OperationStatus::Succeeded);
    assert!(world.last_patch().contains("password"));
}

#[tokio::test(start_paused = true)]
async fn a_revision_needs_the_parameter_of_a_password_that_was_removed_since() {
    let world = world().await;
    let plain = json!({ "Role": table(json!({ "name": "a" })) });
    let formation = world.formation(plain.clone()).await;
    let role = json!({ "Role": table(json!({ "name": "a", "password": { "param": "Key" } })) });
    let TemplateInput::Json(mut second) = template(role) else { unreachable!() };
    second["parameters"] =
        json!({ "Key": { "type": "string", "no_echo": true, "use_previous_value": true } });
    let parameters =
        json!({ "Key": "canary-password" }).as_object().cloned().map(formwork_control::Parameters);
    let request = UpdateFormation {
        template: Some(TemplateInput::Json(second)),
        parameters,
        ..UpdateFormation::default()
    };
    assert_eq!(world.updated(&formation, request).await, OperationStatus::Succeeded);
    world.deployed(&formation, plain).await;

    let request = UpdateFormation { revision: Some(2), ..UpdateFormation::default() };
    let refused = world.control.formations.update(&world.admin, &formation, request).await.unwrap_err();
    assert!(refused.diagnostics[0].message.contains("`Role.password` has no previous value"), "{refused:?}");
}

#[tokio::test(start_paused = true)]
async fn the_default_of_a_revisions_parameter_is_no_consent_to_a_loss() {
    let world = world().await;
    let plain = json!({ "Orders": table(json!({ "name": "a" })) });
    let formation = world.formation(plain.clone()).await;
    let consenting = json!({ "Orders": table(json!({ "name": "a", "mayLose": { "param": "Lose" } })) });
    let TemplateInput::Json(mut second) = template(consenting) else { unreachable!() };
    second["parameters"] = json!({ "Lose": { "type": "string", "default": "yes" } });
    let request =
        UpdateFormation { template: Some(TemplateInput::Json(second)), ..UpdateFormation::default() };
    world.updated(&formation, request).await;
    assert_eq!(world.tables("mayLose"), json!(["yes"]));
    world.deployed(&formation, plain).await;
    for revision in [Some(2), None] {
        let request = UpdateFormation { revision, ..UpdateFormation::default() };
        assert_eq!(world.updated(&formation, request).await, OperationStatus::Succeeded);
        assert_eq!(world.tables("mayLose"), json!([null]));
    }
}

#[tokio::test(start_paused = true)]
async fn a_plan_foresees_that_a_retained_object_is_in_the_way_of_its_replacement() {
    let world = world().await;
    let retaining = flagged(shop("a=a"), "Retain");
    world.applied(retaining.clone()).await;
    let request = world.request(with(retaining, "/Selection", json!({ "Replace": ["a"] })));
    let refused = world.control.formae.plan(&world.admin, &request).await.unwrap_err();
    assert!(refused.diagnostics[0].message.contains("its old object is retained"), "{refused:?}");
}
