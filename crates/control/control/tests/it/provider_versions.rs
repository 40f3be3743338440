//! Stacks that use different versions of one provider, on one server.

use crate::Paused;
use crate::world::{Sealed as _, World, open};
use async_trait::async_trait;
use formwork_control::{
    ApplyForma, ApplyPlanFile, Control, ControlError, DestroyForma, DestroySelector, ForgetResources,
    MoveResource, PluginTypes, Principal, Provider, ProviderVersion, RequestOptions, RollBack, Synchronize,
    VersionChoice,
};
use formwork_core_model::{
    Catalog, Json, Kind, NativeId, OperationId, Path, ProjectId, PropertySchema, Schema, TypeAbilities,
    TypeCapabilities, TypeName, TypeRules,
};
use formwork_forma_model::stack_id;
use formwork_plugin::{
    CallContext, CreateRequest, DeleteRequest, Operation, Opinion, PlanChangeRequest, PluginError, Private,
    ProgressResult, PropertyChange, ReadRequest, ReadResult, ResourcePlugin, UpdateRequest, WithPrivate,
};
use formwork_store::{MemOptions, MemStore, Store as _};
use formwork_store_core::DomainTx;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

const THING: &str = "TF::Test::Thing";
const OLD: &str = "1.9.0";
const NEW: &str = "1.10.0";

type Answer<T> = Result<WithPrivate<T>, PluginError>;

#[derive(Default)]
struct Cloud {
    objects: BTreeMap<NativeId, Json>,
    /// The name of each resource that was called for, with the version that got the call.
    calls: BTreeSet<String>,
}

/// One version of a provider. Its private bytes are its version, and its creates take a second.
struct Build {
    version: &'static str,
    cloud: Arc<Mutex<Cloud>>,
}

impl Build {
    fn called(&self, name: &str) {
        self.cloud.lock().unwrap().calls.insert(format!("{name} {}", self.version));
    }

    fn write(&self, operation: Operation, properties: Json) -> WithPrivate<ProgressResult> {
        let id = NativeId::from(properties["name"].as_str().unwrap());
        self.cloud.lock().unwrap().objects.insert(id.clone(), properties.clone());
        // The bytes of one resource do not say, as those of a module call that an earlier release stored.
        let private = Private::new(if id.as_str() == "silent" { Vec::new() } else { self.version.into() });
        WithPrivate::new(ProgressResult::success(operation, id, properties), Some(private))
    }
}

#[async_trait]
impl ResourcePlugin for Build {
    fn namespace(&self) -> &'static str {
        "TF"
    }

    fn abilities(&self, _: &TypeName) -> TypeAbilities {
        TypeAbilities::default().with_plans()
    }

    async fn create(&self, _: &CallContext, _: CreateRequest) -> Result<ProgressResult, PluginError> {
        unreachable!("the engine makes the calls with private bytes")
    }

    async fn update(&self, _: &CallContext, _: UpdateRequest) -> Result<ProgressResult, PluginError> {
        unreachable!("the engine makes the calls with private bytes")
    }

    async fn create_with_private(&self, _: &CallContext, request: CreateRequest) -> Answer<ProgressResult> {
        self.called(request.properties.expose()["name"].as_str().unwrap());
        tokio::time::sleep(Duration::from_secs(1)).await;
        Ok(self.write(Operation::Create, request.properties.into_exposed()))
    }

    async fn update_with_private(
        &self,
        _: &CallContext,
        request: UpdateRequest,
        _: Option<Private>,
    ) -> Answer<ProgressResult> {
        self.called(request.desired_properties.expose()["name"].as_str().unwrap());
        Ok(self.write(Operation::Update, request.desired_properties.into_exposed()))
    }

    async fn read(&self, _: &CallContext, request: ReadRequest) -> Result<ReadResult, PluginError> {
        self.called(request.native_id.as_str());
        let ReadRequest { resource_type, native_id, .. } = request;
        let found = self.cloud.lock().unwrap().objects.get(&native_id).cloned();
        Ok(match found {
            Some(properties) => ReadResult::present(resource_type, native_id, properties),
            None => ReadResult::absent(resource_type, native_id),
        })
    }

    async fn delete(&self, _: &CallContext, request: DeleteRequest) -> Result<ProgressResult, PluginError> {
        self.called(request.native_id.as_str());
        self.cloud.lock().unwrap().objects.remove(&request.native_id);
        Ok(ProgressResult::deleted(request.native_id))
    }

    async fn plan_change(&self, _: &CallContext, request: PlanChangeRequest) -> Result<Opinion, PluginError> {
        self.called(request.properties.expose()["name"].as_str().unwrap());
        let Some(id) = &request.native_id else { return Ok(Opinion::default()) };
        let before = self.cloud.lock().unwrap().objects[id].get("value").cloned();
        let after = request.properties.expose().get("value").cloned();
        if before == after {
            return Ok(Opinion::default());
        }
        Ok(Opinion::default().change(PropertyChange::new(Path::of(["value"]), before, after)))
    }
}

struct Thing(Arc<Schema>, TypeCapabilities);

impl TypeRules for Thing {
    fn schema(&self) -> &Arc<Schema> {
        &self.0
    }

    fn capabilities(&self) -> &TypeCapabilities {
        &self.1
    }

    fn abilities(&self) -> TypeAbilities {
        TypeAbilities::default().with_plans()
    }

    fn target_namespace(&self) -> Option<&str> {
        Some("TF")
    }
}

struct Types;

impl Catalog for Types {
    fn get(&self, name: &TypeName) -> Option<Arc<dyn TypeRules>> {
        let properties = ["name", "value"].map(|name| (name.into(), PropertySchema::new(Kind::Any, "")));
        let schema = Schema { type_name: name.clone(), doc: "".into(), properties: properties.into() };
        let rules: Arc<dyn TypeRules> = Arc::new(Thing(Arc::new(schema), TypeCapabilities::of_plugin()));
        (name.as_str() == THING).then_some(rules)
    }

    fn names(&self) -> Vec<TypeName> {
        vec![THING.into()]
    }
}

/// The plugins of a server that has these versions, the newest first.
fn installed(versions: &[&'static str], cloud: &Arc<Mutex<Cloud>>) -> PluginTypes {
    let build = |&version: &&'static str| ProviderVersion {
        version: version.to_owned(),
        plugin: Arc::new(Build { version, cloud: Arc::clone(cloud) }),
    };
    let provider = Provider {
        name: "tf".to_owned(),
        namespace: "TF".to_owned(),
        address: "acme/tf".to_owned(),
        versions: versions.iter().map(build).collect(),
        written_by: |private, _| String::from_utf8(private.to_vec()).ok(),
        presumed_writer: Some(OLD.to_owned()),
    };
    PluginTypes {
        catalog: Some(Arc::new(Types)),
        namespaces: vec![Arc::clone(&provider.versions[0].plugin)],
        providers: vec![provider],
        ..PluginTypes::default()
    }
}

/// The choice of a request from a project that has locked this version.
fn locked(version: &str) -> VersionChoice {
    VersionChoice::locked([("tf".to_owned(), version.to_owned())].into())
}

struct Server {
    control: Arc<Control>,
    admin: Principal,
    project: ProjectId,
    cloud: Arc<Mutex<Cloud>>,
    store: Arc<MemStore>,
    clock: Arc<Paused>,
}

impl Server {
    /// A server with both versions. The stack `a` was applied with the old one, and `b` with the new one, on one target.
    async fn with_two_stacks() -> Self {
        let clock = Arc::new(Paused(tokio::time::Instant::now()));
        let store = Arc::new(MemStore::new(MemOptions { clock: clock.clone(), ..MemOptions::default() }));
        let cloud = Arc::default();
        let (control, admin, project) =
            open("things", store.clone(), clock.clone(), installed(&[NEW, OLD], &cloud)).await;
        let server = Self { control, admin, project, cloud, store, clock };
        server.apply(OLD, "a", &json!({ "a": 1 })).await.unwrap();
        server.apply(NEW, "b", &json!({ "b": 1 })).await.unwrap();
        assert_eq!(server.calls(), ["a 1.9.0", "b 1.10.0"]);
        server
    }

    async fn restart_with(&mut self, versions: &[&'static str]) {
        self.control.instance.shutdown(Duration::from_secs(60)).await;
        let plugins = installed(versions, &self.cloud);
        self.control = open("later", self.store.clone(), self.clock.clone(), plugins).await.0;
    }

    /// The request for a stack with these resources, as `{label: value}`.
    fn request(&self, stack: &str, values: &Json) -> ApplyForma {
        let resource = |(label, value): (&String, &Json)| {
            let properties = json!({ "name": label, "value": value });
            json!({ "Label": label, "Type": THING, "Stack": stack, "Target": "here", "Properties": properties })
        };
        let schema = json!({
            "Identifier": "name", "Fields": ["name", "value"], "Hints": {}, "Discoverable": false,
            "Extractable": true, "Portable": false, "Parent": "", "ParentMappings": [],
        });
        let forma = json!({
            "Stacks": [{ "Label": stack }],
            "Targets": [{ "Label": "here", "Namespace": "TF", "Config": {} }],
            "Schemas": { THING: schema },
            "Resources": values.as_object().unwrap().iter().map(resource).collect::<Json>(),
        });
        World::reconciling(formwork_forma_model::wire::from_json(forma, &self.project).unwrap())
    }

    async fn start(
        &self,
        version: &str,
        stack: &str,
        values: &Json,
    ) -> Result<Option<OperationId>, ControlError> {
        let applying = self.control.formae.apply(&self.admin, self.request(stack, values));
        Ok(locked(version).scope(applying).await?.operation)
    }

    async fn apply(
        &self,
        version: &str,
        stack: &str,
        values: &Json,
    ) -> Result<Option<OperationId>, ControlError> {
        let operation = self.start(version, stack, values).await?;
        self.finish(operation.as_ref()).await;
        Ok(operation)
    }

    async fn finish(&self, operation: Option<&OperationId>) {
        let Some(operation) = operation else { return };
        self.control.operations.wait(operation).await.unwrap();
        assert_eq!(self.control.operations.record(&self.admin, operation).await.unwrap().failure, None);
    }

    async fn sync(&self) {
        self.control.sync.synchronize(&self.admin, &Synchronize::default()).await.unwrap();
    }

    /// Rolls a stack back, from a project that has locked the new version.
    async fn roll_back(&self, stack: &str, to: OperationId) -> Result<(), ControlError> {
        let request = RollBack {
            project_id: None,
            stack: stack.to_owned(),
            to,
            exclude: Vec::new(),
            force: Vec::new(),
            simulate: false,
            options: RequestOptions::default(),
        };
        let applied = locked(NEW).scope(self.control.formae.roll_back(&self.admin, &request)).await?;
        self.finish(applied.operation.as_ref()).await;
        Ok(())
    }

    /// Destroys all stacks in one operation, without a project.
    async fn destroy_all(&self) -> Result<(), ControlError> {
        let what = DestroySelector::Found("target:here".to_owned());
        let request =
            DestroyForma { project_id: None, what, simulate: false, options: RequestOptions::default() };
        let destroying = self.control.formae.destroy(&self.admin, &request);
        let applied = VersionChoice::default().scope(destroying).await?;
        self.finish(applied.operation.as_ref()).await;
        Ok(())
    }

    /// Drains the recorded calls.
    fn calls(&self) -> Vec<String> {
        std::mem::take(&mut self.cloud.lock().unwrap().calls).into_iter().collect()
    }
}

#[tokio::test(start_paused = true)]
async fn each_stack_keeps_its_version_whoever_asks() {
    let server = Server::with_two_stacks().await;
    let of_a = json!({ "a": 2 });
    let of_b = json!({ "b": 2 });
    let (second, other) = tokio::join!(server.apply(OLD, "a", &of_a), server.apply(NEW, "b", &of_b));
    other.unwrap();
    assert_eq!(server.calls(), ["a 1.9.0", "b 1.10.0"]);

    server.sync().await;
    assert_eq!(server.calls(), ["a 1.9.0", "b 1.10.0"]);
    locked(OLD).scope(server.control.drift_reports.project(&server.admin, None)).await.unwrap();
    assert_eq!(server.calls(), ["a 1.9.0", "b 1.10.0"]);
    server.apply(OLD, "a", &json!({ "a": 3 })).await.unwrap();
    server.roll_back("a", second.unwrap().unwrap()).await.unwrap();
    assert_eq!(server.calls(), ["a 1.9.0"]);

    let uses = server.control.inventory.provider_uses(&server.admin, None).await.unwrap();
    assert_eq!(json!(uses), json!({ "tf": { OLD: 1, NEW: 1 } }));
    server.destroy_all().await.unwrap();
    assert_eq!(server.calls(), ["a 1.9.0", "b 1.10.0"]);
}

#[tokio::test(start_paused = true)]
async fn the_way_back_is_open_until_the_newer_version_has_written() {
    let server = Server::with_two_stacks().await;
    assert_eq!(server.apply(NEW, "a", &json!({ "a": 1 })).await.unwrap(), None);
    server.sync().await;
    assert_eq!(server.calls(), ["a 1.10.0", "b 1.10.0"], "an upgrade needs no change");
    server.apply(OLD, "a", &json!({ "a": 1 })).await.unwrap();
    server.sync().await;
    assert_eq!(server.calls(), ["a 1.9.0", "b 1.10.0"]);

    server.apply(NEW, "a", &json!({ "a": 2 })).await.unwrap();
    server.calls();
    let refused = server.apply(OLD, "a", &json!({ "a": 2 })).await.unwrap_err();
    assert!(refused.message.contains("`formwork provider upgrade tf@1.10.0`"), "{}", refused.message);
    assert_eq!(server.calls(), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_plan_file_and_a_recovered_operation_run_with_the_version_that_planned_them() {
    let mut server = Server::with_two_stacks().await;
    let request = server.request("a", &json!({ "a": 2 }));
    let (_, text) =
        locked(OLD).scope(server.control.formae.seal_plan(&server.admin, &request)).await.sealed();
    let file = ApplyPlanFile { project_id: None, text, simulate: false, options: RequestOptions::default() };
    let applied =
        locked(NEW).scope(server.control.formae.apply_plan_file(&server.admin, file)).await.unwrap();
    server.finish(applied.operation.as_ref()).await;
    assert_eq!(server.calls(), ["a 1.9.0"]);

    let first = json!({ "$res": true, "$label": "c", "$type": THING, "$stack": "c", "$property": "name" });
    let interrupted = server.start(OLD, "c", &json!({ "c": 1, "d": first })).await.unwrap();
    tokio::time::sleep(Duration::from_millis(500)).await;
    server.restart_with(&[NEW, OLD]).await;
    server.calls();
    server.control.instance.recover(&|_| true).await.unwrap();
    server.finish(interrupted.as_ref()).await;
    assert_eq!(server.calls(), ["d 1.9.0"]);
}

#[tokio::test(start_paused = true)]
async fn a_stack_without_a_record_gets_the_version_that_wrote_its_rows() {
    let server = Server::with_two_stacks().await;
    server.apply(OLD, "c", &json!({ "silent": 1 })).await.unwrap();
    let records = ["a", "b", "c"].map(|stack| format!("providers_{}", stack_id(&server.project, stack)));
    let forget = move |tx: &mut dyn DomainTx| {
        for id in records {
            formwork_store_core::ObjectWrite::Delete { id }.apply(tx)?;
        }
        Ok(Json::Null)
    };
    server.store.domain(None, None, Box::new(forget)).await.unwrap();
    server.calls();
    server.sync().await;
    assert_eq!(server.calls(), ["a 1.9.0", "b 1.10.0", "silent 1.9.0"]);
    server.apply(OLD, "b", &json!({ "b": 1 })).await.unwrap_err();
    assert_eq!(server.calls(), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_request_without_a_lock_file_takes_the_newest_version_unless_one_has_chosen_the_stacks() {
    let mut server = Server::with_two_stacks().await;
    let apply = async |server: &Server, stack: &str| {
        let request = server.request(stack, &json!({ stack: 2 }));
        let applied =
            VersionChoice::default().scope(server.control.formae.apply(&server.admin, request)).await;
        server.finish(applied.unwrap().operation.as_ref()).await;
        server.calls()
    };
    assert_eq!(apply(&server, "c").await, ["c 1.10.0"]);
    server.restart_with(&["2.0.0", NEW, OLD]).await;
    assert_eq!(apply(&server, "a").await, ["a 1.9.0"]);
    assert_eq!(apply(&server, "c").await, ["c 2.0.0"]);
}

#[tokio::test(start_paused = true)]
async fn a_newer_version_reads_and_deletes_for_a_missing_one_but_does_not_write() {
    let mut server = Server::with_two_stacks().await;
    let second = server.apply(OLD, "a", &json!({ "a": 2 })).await.unwrap().unwrap();
    server.apply(OLD, "a", &json!({ "a": 3 })).await.unwrap();
    server.restart_with(&[NEW]).await;
    server.calls();
    for refused in
        [server.apply(OLD, "a", &json!({ "a": 3 })).await.map(drop), server.roll_back("a", second).await]
    {
        let message = refused.unwrap_err().message;
        assert!(message.contains("`formwork provider add acme/tf@1.9.0 --as tf`"), "{message}");
    }
    server.sync().await;
    server.destroy_all().await.unwrap();
    assert_eq!(server.calls(), ["a 1.10.0", "b 1.10.0"]);
}

#[tokio::test(start_paused = true)]
async fn an_older_version_never_stands_in_and_the_state_can_still_be_edited() {
    let mut server = Server::with_two_stacks().await;
    let moving = MoveResource {
        project_id: None,
        source: "b/b".to_owned(),
        destination: "a/".to_owned(),
        simulate: false,
        options: RequestOptions::default(),
    };
    let refused = locked(NEW).scope(server.control.state.move_resource(&server.admin, &moving)).await;
    assert!(refused.unwrap_err().message.contains("uses the older version 1.9.0"));

    server.restart_with(&[OLD]).await;
    server.sync().await;
    assert!(server.destroy_all().await.unwrap_err().message.contains("acme/tf@1.10.0"));
    let forgetting = ForgetResources {
        project_id: None,
        resources: vec!["b/b".to_owned()],
        simulate: false,
        options: RequestOptions::default(),
    };
    let forgotten =
        locked(OLD).scope(server.control.state.forget_resources(&server.admin, &forgetting)).await;
    server.finish(forgotten.unwrap().operation.as_ref()).await;
    assert_eq!(server.calls(), ["a 1.9.0"]);
}
