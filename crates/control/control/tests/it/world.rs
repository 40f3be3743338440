//! The use cases over an in-memory provider that has one type and no latency.

#![allow(dead_code, reason = "the tests and the bench each use their own part")]

use formwork_control::rule_engine::{Finding, FindingKind, LoadedRule, RuleChange, RuleEngine, RuleSettings};
use formwork_control::{
    ApplyForma, Clock, Control, ControlError, ControlOptions, OutsideTypes, PlannedForma, PluginTypes,
    Principal, RequestOptions, Role, Synchronize, Synchronized,
};
use formwork_core_model::{
    Catalog, Discovery, InstanceKey, Json, Kind, Mode, OnFailure, OperationId, OperationStatus, PlanHash,
    PluginHints, ProjectId, PropertySchema, Schema, TypeCapabilities, TypeName, TypeRules,
};
use formwork_engine::EngineOptions;
use formwork_iam::{Layer, Subject};
use formwork_plugin::LabelConfig;
pub(crate) use formwork_scripted_plugin::Cloud;
use formwork_scripted_plugin::ScriptedPlugin;
use formwork_store::Store;
use serde_json::json;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, MutexGuard};

const THING: &str = "MEM::Test::Thing";

struct Thing(Arc<Schema>, TypeCapabilities, Discovery);

impl TypeRules for Thing {
    fn schema(&self) -> &Arc<Schema> {
        &self.0
    }

    fn capabilities(&self) -> &TypeCapabilities {
        &self.1
    }

    fn discovery(&self) -> Option<&Discovery> {
        Some(&self.2)
    }

    fn target_namespace(&self) -> Option<&str> {
        Some("MEM")
    }
}

struct Types(Arc<dyn TypeRules>);

impl Types {
    fn new(read: bool) -> Self {
        let capabilities = TypeCapabilities { read, ..TypeCapabilities::of_plugin() };
        let properties =
            ["name", "value", "uses"].map(|name| (name.into(), PropertySchema::new(Kind::Any, "")));
        let schema = Schema { type_name: THING.into(), doc: "".into(), properties: properties.into() };
        Self(Arc::new(Thing(Arc::new(schema), capabilities, Discovery::default())))
    }
}

impl Catalog for Types {
    fn get(&self, name: &TypeName) -> Option<Arc<dyn TypeRules>> {
        (name.as_str() == THING).then(|| Arc::clone(&self.0))
    }

    fn names(&self) -> Vec<TypeName> {
        vec![THING.into()]
    }
}

/// Whether the rule with the text `fragile` can be loaded.
pub(crate) static FRAGILE_RULE_LOADS: AtomicBool = AtomicBool::new(true);

/// A rule, and the engine of such rules. It rejects each change whose declared properties, as JSON, contain its text.
/// After `keep `, it rejects the delete of an object that has the rest of the text.
#[derive(Default)]
struct Forbid(String, RuleSettings);

impl RuleEngine for Forbid {
    fn load(&self, source: &str) -> Result<Box<dyn LoadedRule>, String> {
        if source == "fragile" && !FRAGILE_RULE_LOADS.load(Ordering::SeqCst) {
            return Err("it broke".to_owned());
        }
        let kept = source.strip_prefix("keep ");
        let actions = Vec::from_iter(kept.map(|_| "delete".to_owned()));
        let settings = RuleSettings { rejects: true, actions, ..RuleSettings::default() };
        Ok(Box::new(Self(kept.unwrap_or(source).to_owned(), settings)))
    }
}

impl LoadedRule for Forbid {
    fn settings(&self) -> &RuleSettings {
        &self.1
    }

    fn judge(&self, changes: &[&RuleChange]) -> Vec<Finding> {
        let found = changes.iter().filter(|change| {
            let properties = if change.action == "delete" { &change.before } else { &change.after };
            properties.to_string().contains(&self.0)
        });
        let kind = || FindingKind::Problem("forbidden".to_owned());
        found.map(|change| Finding { change: Some(change.index), path: None, kind: kind() }).collect()
    }
}

/// The engine of the rules that reject their own text.
pub(crate) fn rule_engine() -> Arc<dyn RuleEngine> {
    Arc::new(Forbid::default())
}

/// A forma with the target `here` and the resources `{stack}0`, `{stack}1`, …. All the others refer to the first.
pub(crate) fn forma(stack: &str, count: usize) -> Json {
    let first = json!({ "$res": true, "$label": format!("{stack}0"), "$type": THING, "$stack": stack, "$property": "name" });
    let thing = |at| {
        let name = format!("{stack}{at}");
        let uses = if at == 0 { &json!("nothing") } else { &first };
        let properties = json!({ "name": name, "value": "declared", "uses": uses });
        json!({ "Label": name, "Type": THING, "Stack": stack, "Target": "here", "Properties": properties })
    };
    let schema = json!({
        "Identifier": "name", "Fields": ["name", "value", "uses"], "Hints": {}, "Discoverable": true,
        "Extractable": true, "Portable": false, "Parent": "", "ParentMappings": [],
    });
    json!({
        "Stacks": [{ "Label": stack }],
        "Targets": [{ "Label": "here", "Namespace": "MEM", "Config": { "Token": "hush-hush" } }],
        "Schemas": { THING: schema },
        "Resources": (0..count).map(thing).collect::<Json>(),
    })
}

/// The answer to a request for a plan file.
pub(crate) trait Sealed {
    /// The plan and its file, which it must have.
    fn sealed(self) -> (PlannedForma, String);
}

impl Sealed for Result<(PlannedForma, Option<String>), ControlError> {
    #[track_caller]
    fn sealed(self) -> (PlannedForma, String) {
        let (planned, text) = self.expect("it is planned");
        (planned, text.expect("it is not rejected"))
    }
}

/// The options of a request that accepts only the plan with this hash.
pub(crate) fn approving(hash: PlanHash) -> RequestOptions {
    RequestOptions { plan_hash: Some(hash), ..RequestOptions::default() }
}

/// The use cases over some plugins, with an administrator and a project of this name.
pub(crate) async fn open(
    name: &str,
    store: Arc<dyn Store>,
    clock: Arc<dyn Clock>,
    plugins: PluginTypes,
) -> (Arc<Control>, Principal, ProjectId) {
    open_over(name, store, clock, OutsideTypes { plugins, ..OutsideTypes::default() }).await
}

pub(crate) async fn open_over(
    name: &str,
    store: Arc<dyn Store>,
    clock: Arc<dyn Clock>,
    outside: OutsideTypes,
) -> (Arc<Control>, Principal, ProjectId) {
    let options = ControlOptions {
        limits: formwork_formation::Limits::default(),
        engine: EngineOptions::new("one".into()),
    };
    let control = Control::open_with(store, InstanceKey::from_bytes([3; 32]), clock, options, outside)
        .await
        .expect("it opens");
    let mut admin = Principal {
        actor: "admin".into(),
        owner: "admin".into(),
        role: Role::Admin,
        subject: Arc::new(Subject::new(Layer::Admin)),
        scope: None,
        default_project: None,
        trace: None,
        via: formwork_control::Via::default(),
    };
    let project = control.projects.create(&admin, name).await.expect("it is made").id;
    admin.default_project = Some(project.clone());
    (control, admin, project)
}

pub(crate) struct World {
    pub(crate) control: Arc<Control>,
    pub(crate) admin: Principal,
    pub(crate) project: ProjectId,
    pub(crate) provider: Arc<ScriptedPlugin>,
}

impl World {
    pub(crate) async fn over(store: Arc<dyn Store>, clock: Arc<dyn Clock>, cloud: Cloud) -> Self {
        Self::in_project("things", store, clock, cloud, true).await
    }

    /// Worlds that share a store need a project each. Plans observe nothing if the type is not readable.
    pub(crate) async fn in_project(
        name: &str,
        store: Arc<dyn Store>,
        clock: Arc<dyn Clock>,
        cloud: Cloud,
        is_readable: bool,
    ) -> Self {
        Self::on_host(name, store, clock, cloud, is_readable, None).await
    }

    /// With a `host`, callers who are not admins may configure only what it lists.
    pub(crate) async fn on_host(
        name: &str,
        store: Arc<dyn Store>,
        clock: Arc<dyn Clock>,
        cloud: Cloud,
        is_readable: bool,
        host: Option<formwork_control::HostAccess>,
    ) -> Self {
        let labels = LabelConfig { default_query: "$.value".to_owned(), ..LabelConfig::default() };
        let provider = ScriptedPlugin::new("MEM", Cloud { id_property: Some("name"), labels, ..cloud });
        let mut hints = PluginHints::default();
        hints.add_complete_reads("MEM");
        let plugins = PluginTypes {
            hints: Arc::new(hints),
            catalog: Some(Arc::new(Types::new(is_readable))),
            served: vec![(provider.clone(), vec![THING.into()])],
            ..PluginTypes::default()
        };
        let outside = OutsideTypes { plugins, host, rules: Some(rule_engine()), ..OutsideTypes::default() };
        let (control, admin, project) = open_over(name, store, clock, outside).await;
        Self { control, admin, project, provider }
    }

    pub(crate) fn cloud(&self) -> MutexGuard<'_, Cloud> {
        self.provider.cloud()
    }

    /// Creates or overwrites an object out of band.
    pub(crate) fn put(&self, name: &str, value: &str) {
        self.cloud().objects.insert(name.into(), json!({ "name": name, "value": value }));
    }

    pub(crate) fn request(&self, forma: Json) -> ApplyForma {
        Self::reconciling(formwork_forma_model::wire::from_json(forma, &self.project).expect("a forma"))
    }

    pub(crate) fn reconciling(forma: formwork_forma_model::Forma) -> ApplyForma {
        ApplyForma {
            project_id: None,
            forma: Arc::new(forma),
            mode: Mode::Reconcile,
            on_failure: OnFailure::Continue,
            options: RequestOptions::default(),
        }
    }

    pub(crate) async fn apply(&self, forma: Json) -> Result<(), ControlError> {
        if let Some(operation) = self.control.formae.apply(&self.admin, self.request(forma)).await?.operation
        {
            self.succeeds(&operation).await;
        }
        Ok(())
    }

    /// Waits for an operation, asserts that it succeeded, and returns its actor.
    pub(crate) async fn succeeds(&self, operation: &OperationId) -> String {
        self.control.operations.wait(operation).await.expect("it ends");
        let record = self.control.operations.record(&self.admin, operation).await.expect("it is kept");
        assert_eq!(record.status, OperationStatus::Succeeded, "{:?}", record.failure);
        record.actor.to_string()
    }

    /// A stored admin with a login, who can approve reviews. It has no password, since hashing one is slow.
    pub(crate) async fn approver(&self) -> Principal {
        let name = formwork_platform::records::new_id("approver");
        let user = self
            .control
            .users
            .create_service_account(&self.admin, name, Role::Admin)
            .await
            .expect("it is created");
        let mut approver = Principal { actor: user.id.clone(), owner: user.id, ..self.admin.clone() };
        approver.via.login_id = Some("login".to_owned());
        approver
    }

    pub(crate) async fn sync(&self) -> Synchronized {
        self.control.sync.synchronize(&self.admin, &Synchronize::default()).await.expect("it looks")
    }
}
