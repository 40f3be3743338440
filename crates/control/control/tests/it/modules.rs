//! The rules around calls of Terraform modules, with a plugin in memory whose module has one bucket.
//!
//! The plugin has two types: the released one, which declares nothing, and one that declares that it groups objects.

mod findings;
mod objects;
mod sent_code;

use crate::Paused;
use crate::effects::allow;
use crate::world::{World, open_over};
use async_trait::async_trait;
use formwork_control::{
    ApplyForma, Control, ControlError, Decisions, DestroyForma, DestroySelector, HostAccess, OutsideTypes,
    PluginTypes, Principal, Refresh, RequestOptions, RestoreStatus, Role,
};
use formwork_core_model::{
    Catalog, ErrorCode, Json, Kind, NativeId, OperationId, Path, ProjectId, PropertySchema, Schema, Secret,
    TypeAbilities, TypeCapabilities, TypeName, TypeRules,
};
use formwork_iam::{Layer, Policy, PolicyDocument, Subject};
use formwork_model::module_call::{ACTION, DECIDED, MODULE_TYPE, NAMESPACE, RESOURCES, UNSAVED};
use formwork_plugin::{
    AttributeRole, CallContext, CreateRequest, DeleteRequest, IdentifyRequest, IdentifyingAttribute,
    ObjectIdentity, Operation, OperationErrorCode, Opinion, PlanChangeRequest, PluginError, ProgressResult,
    PropertyChange, ReadRequest, ReadResult, ResourcePlugin, UpdateRequest,
};
use formwork_store::{MemOptions, MemStore};
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};

/// A name that identifies its object.
const PATH: &str = "/srv/site";
const BUCKET: &str = "cloud_bucket.this";
const DECLARED_GROUP: &str = "TERRAFORM::Kit::Bundle";
const GROUP_TYPES: [&str; 2] = [MODULE_TYPE, DECLARED_GROUP];
const FOREIGN_GROUP: &str = "ACME::Kit::Bundle";
/// A provider's type, whose resource is one object.
const SINGLE: &str = "TERRAFORM::Cloud::Bucket";

fn abilities(type_name: &TypeName) -> TypeAbilities {
    let plans = TypeAbilities::default().with_plans();
    if [MODULE_TYPE, SINGLE].contains(&type_name.as_str()) { plans } else { plans.with_groups_objects() }
}

#[derive(Default)]
struct Calls {
    properties: BTreeMap<NativeId, Json>,
    /// The decisions that each plan, create, update or delete came with.
    runs: Vec<Json>,
    fails_to_identify: bool,
}

#[derive(Default)]
struct Runner(Mutex<Calls>);

impl Runner {
    fn calls(&self) -> MutexGuard<'_, Calls> {
        self.0.lock().unwrap()
    }

    fn apply(&self, operation: Operation, id: NativeId, declared: &Json, target: &Json) -> ProgressResult {
        let mut properties = json!({ RESOURCES: { BUCKET: { "name": declared["name"] } } });
        if let Some(kind) = declared["name"].as_str().filter(|name| name.starts_with("aws_")) {
            properties[RESOURCES][format!("{kind}.this")] = json!({ "bucket": "site" });
        }
        if declared["name"] == "identified" {
            properties[RESOURCES][BUCKET]["id"] = "bucket-1".into();
        }
        if declared["name"] == "sealed" {
            properties["$selfContained"] = true.into();
        }
        self.calls().runs.push(target[DECIDED].clone());
        self.calls().properties.insert(id.clone(), properties.clone());
        ProgressResult::success(operation, id, properties)
    }
}

#[async_trait]
impl ResourcePlugin for Runner {
    fn namespace(&self) -> &'static str {
        NAMESPACE
    }

    fn abilities(&self, type_name: &TypeName) -> TypeAbilities {
        abilities(type_name)
    }

    async fn identify_objects(
        &self,
        _: &CallContext,
        request: IdentifyRequest,
    ) -> Result<Vec<ObjectIdentity>, PluginError> {
        if self.calls().fails_to_identify {
            return Err(PluginError::Lost { namespace: NAMESPACE.to_owned(), reason: "it died".to_owned() });
        }
        let mut identities = Vec::new();
        for (index, resource) in request.resources.iter().enumerate() {
            for (address, attributes) in resource.properties[RESOURCES].as_object().into_iter().flatten() {
                let mut identity = ObjectIdentity::new(index, "cloud".to_owned(), address.clone());
                identity.address = Some(address.clone());
                let bucket = attributes["bucket"].as_str().map(str::to_owned);
                match address.as_str() {
                    "aws_s3_bucket.this" => identity.container_name = bucket,
                    "aws_s3_object.this" => identity.container = bucket,
                    _ => {
                        let name = attributes["name"].clone();
                        identity.is_identified_by_name = name == PATH;
                        identity.attributes =
                            vec![IdentifyingAttribute::new("name".to_owned(), name, AttributeRole::OwnName)];
                    }
                }
                identities.push(identity);
            }
        }
        Ok(identities)
    }

    async fn create(
        &self,
        context: &CallContext,
        request: CreateRequest,
    ) -> Result<ProgressResult, PluginError> {
        if request.properties.expose()["name"] == "rejected" {
            return Ok(ProgressResult::failure(Operation::Create, OperationErrorCode::InvalidRequest, "no"));
        }
        let id = NativeId::new(context.label.as_ref().unwrap().as_str());
        Ok(self.apply(Operation::Create, id, request.properties.expose(), request.target_config.expose()))
    }

    async fn read(&self, _: &CallContext, request: ReadRequest) -> Result<ReadResult, PluginError> {
        let properties = self.calls().properties[&request.native_id].clone();
        Ok(ReadResult::present(request.resource_type, request.native_id, properties))
    }

    async fn update(&self, _: &CallContext, request: UpdateRequest) -> Result<ProgressResult, PluginError> {
        let declared = request.desired_properties.expose();
        let target = request.target_config.expose();
        if declared["name"] == "killed" {
            let killed = json!({ RESOURCES: {}, UNSAVED: { BUCKET: "logs", "cloud_key.this": null } });
            self.calls().properties.insert(request.native_id.clone(), killed);
            return Err(PluginError::Lost { namespace: NAMESPACE.to_owned(), reason: "it died".to_owned() });
        }
        Ok(self.apply(Operation::Update, request.native_id.clone(), declared, target))
    }

    async fn delete(&self, _: &CallContext, request: DeleteRequest) -> Result<ProgressResult, PluginError> {
        self.calls().runs.push(request.target_config.expose()[DECIDED].clone());
        Ok(ProgressResult::deleted(request.native_id))
    }

    async fn plan_change(&self, _: &CallContext, request: PlanChangeRequest) -> Result<Opinion, PluginError> {
        self.calls().runs.push(Json::Null);
        let name = &request.properties.expose()["name"];
        if name == findings::ELSEWHERE {
            return Ok(findings::opinion());
        }
        let bucket = Path::of([RESOURCES, BUCKET]);
        let prior = request.prior_properties.clone().unwrap_or_default();
        let action = match &prior[RESOURCES][BUCKET]["name"] {
            Json::Null => "create",
            old if old != name && name.as_str().is_some_and(|name| name.starts_with("mutable")) => "update",
            old if old != name => "replace",
            _ => return Ok(Opinion::default()),
        };
        let change = |key: &str, after: Json| PropertyChange::new(bucket.key(key), None, Some(after));
        let of_name = if name == "mutable-computed" {
            PropertyChange::unknown(bucket.key("name"), None)
        } else {
            change("name", name.clone())
        };
        Ok(Opinion::default().change(change(ACTION, action.into())).change(of_name))
    }
}

struct Rules {
    schema: Arc<Schema>,
    capabilities: TypeCapabilities,
    is_broken: bool,
}

impl TypeRules for Rules {
    fn schema(&self) -> &Arc<Schema> {
        &self.schema
    }

    fn capabilities(&self) -> &TypeCapabilities {
        &self.capabilities
    }

    fn abilities(&self) -> TypeAbilities {
        if self.is_broken { TypeAbilities::default() } else { abilities(&self.schema.type_name) }
    }

    fn unavailable(&self) -> Option<&str> {
        self.is_broken.then_some("its index is damaged")
    }

    fn target_namespace(&self) -> Option<&str> {
        Some(NAMESPACE)
    }
}

#[derive(Default)]
struct Types {
    single_is_broken: AtomicBool,
}

impl Catalog for Types {
    fn get(&self, name: &TypeName) -> Option<Arc<dyn TypeRules>> {
        let properties =
            ["name", "checksum"].map(|name| (name.into(), PropertySchema::new(Kind::Any, ""))).into();
        let schema = Schema { type_name: name.clone(), doc: "".into(), properties };
        let is_broken = name.as_str() == SINGLE && self.single_is_broken.load(Ordering::Relaxed);
        let rules =
            Rules { schema: Arc::new(schema), capabilities: TypeCapabilities::of_plugin(), is_broken };
        self.names().contains(name).then(|| Arc::new(rules) as Arc<dyn TypeRules>)
    }

    fn names(&self) -> Vec<TypeName> {
        GROUP_TYPES.into_iter().chain([FOREIGN_GROUP, SINGLE]).map(TypeName::from).collect()
    }
}

struct Server {
    control: Arc<Control>,
    admin: Principal,
    project: ProjectId,
    runner: Arc<Runner>,
    types: Arc<Types>,
    /// The type of its calls.
    type_name: &'static str,
}

impl Server {
    /// A server that allows these providers to limited callers, on which an admin has applied the stack `a`.
    async fn allowing(type_name: &'static str, providers: &[&str]) -> Self {
        let providers = providers.iter().map(|provider| (*provider).to_owned()).collect();
        let server = Self::empty(type_name, HostAccess { providers, ..HostAccess::default() }).await;
        server.apply(&server.admin, ("a", "logs"), &[]).await.unwrap();
        server.runner.calls().runs.clear();
        server
    }

    async fn empty(type_name: &'static str, host: HostAccess) -> Self {
        let clock = Arc::new(Paused(tokio::time::Instant::now()));
        let store = Arc::new(MemStore::new(MemOptions { clock: clock.clone(), ..MemOptions::default() }));
        let runner = Arc::new(Runner::default());
        let types = Arc::new(Types::default());
        let plugins = PluginTypes {
            catalog: Some(types.clone()),
            served: vec![(runner.clone(), types.names())],
            ..PluginTypes::default()
        };
        let outside = OutsideTypes { plugins, host: Some(host), ..OutsideTypes::default() };
        let (control, admin, project) = open_over("things", store, clock, outside).await;
        Self { control, admin, project, runner, types, type_name }
    }

    /// A stack with one call of the same label, whose bucket has this name.
    fn request(&self, call: (&str, &str)) -> ApplyForma {
        self.request_of(self.forma(call))
    }

    fn request_of(&self, forma: Json) -> ApplyForma {
        World::reconciling(formwork_forma_model::wire::from_json(forma, &self.project).unwrap())
    }

    fn forma(&self, (stack, name): (&str, &str)) -> Json {
        let schema = json!({
            "Identifier": "id", "Fields": ["name", "checksum"], "Hints": {}, "Discoverable": false, "Extractable": false,
            "Portable": false, "Parent": "", "ParentMappings": [],
        });
        let call = json!({
            "Label": stack, "Type": self.type_name, "Stack": stack, "Target": "here", "Properties": { "name": name },
        });
        json!({
            "Stacks": [{ "Label": stack }],
            "Targets": [{ "Label": "here", "Namespace": NAMESPACE, "Config": {} }],
            "Schemas": { self.type_name: schema },
            "Resources": [call],
        })
    }

    async fn apply(
        &self,
        principal: &Principal,
        call: (&str, &str),
        decided: &[(&str, Option<&str>)],
    ) -> Result<(), ControlError> {
        let applied = self
            .control
            .formae
            .apply(principal, ApplyForma { options: deciding(decided), ..self.request(call) })
            .await?;
        self.succeeds(applied.operation).await;
        Ok(())
    }

    async fn destroy(
        &self,
        principal: &Principal,
        decided: &[(&str, Option<&str>)],
    ) -> Result<(), ControlError> {
        let request = DestroyForma {
            project_id: None,
            what: DestroySelector::Stack("a".to_owned()),
            simulate: false,
            options: deciding(decided),
        };
        let destroyed = self.control.formae.destroy(principal, &request).await?;
        self.succeeds(destroyed.operation).await;
        Ok(())
    }

    /// Updates the call `a` with a run that is killed, and leaves two objects unsaved.
    async fn kill(&self) {
        let applied = self.control.formae.apply(&self.admin, self.request(("a", "killed"))).await.unwrap();
        self.control.operations.wait(&applied.operation.unwrap()).await.unwrap();
    }

    async fn succeeds(&self, operation: Option<OperationId>) {
        let operation = operation.unwrap();
        self.control.operations.wait(&operation).await.unwrap();
        assert_eq!(self.control.operations.record(&self.admin, &operation).await.unwrap().failure, None);
    }

    /// A caller who may do everything to stacks and targets, and is not an admin.
    fn developer(&self) -> Principal {
        self.developer_with(&[])
    }

    fn developer_with(&self, more: &[Json]) -> Principal {
        let statements = [&[allow("stacks:*", "stack:*"), allow("targets:*", "target:*")], more].concat();
        let document = PolicyDocument::parse(&json!({ "statement": statements })).unwrap();
        let layer =
            Layer::Policies(vec![Policy { id: "dev".to_owned(), document: Some(Arc::new(document)) }]);
        let subject = Arc::new(Subject::new(layer));
        Principal {
            actor: "dev".into(),
            owner: "dev".into(),
            role: Role::User,
            subject,
            ..self.admin.clone()
        }
    }
}

fn deciding(decided: &[(&str, Option<&str>)]) -> RequestOptions {
    RequestOptions { decisions: decisions(decided), ..RequestOptions::default() }
}

fn decisions(decided: &[(&str, Option<&str>)]) -> Decisions {
    decided.iter().map(|(name, id)| ((*name).to_owned(), id.map(NativeId::from))).collect()
}

#[tokio::test(start_paused = true)]
async fn a_limited_caller_runs_no_module_unless_the_operator_allows_it() {
    for type_name in GROUP_TYPES {
        let server = Server::allowing(type_name, &["TFAWS"]).await;
        let dev = server.developer();
        for result in [
            server.control.formae.plan(&dev, &server.request(("a", "logs"))).await.map(drop),
            server.apply(&dev, ("a", "other"), &[]).await,
            server.apply(&dev, ("b", "other"), &[]).await,
            server.destroy(&dev, &[]).await,
        ] {
            let error = result.unwrap_err();
            assert_eq!(error.code, ErrorCode::Forbidden, "{error}");
            assert!(error.message.contains("would run a Terraform module"), "{error}");
        }
        assert_eq!(server.runner.calls().runs.len(), 0);

        let server = Server::allowing(type_name, &["terraform"]).await;
        server.apply(&server.developer(), ("a", "other"), &[]).await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn every_group_of_a_request_needs_the_operators_permission() {
    let server = Server::allowing(MODULE_TYPE, &["terraform"]).await;
    let mut forma = server.forma(("a", "logs"));
    let mut second = forma["Resources"][0].clone();
    second["Label"] = "second".into();
    second["Type"] = FOREIGN_GROUP.into();
    forma["Resources"].as_array_mut().unwrap().push(second);
    forma["Schemas"][FOREIGN_GROUP] = forma["Schemas"][MODULE_TYPE].clone();

    let request = server.request_of(forma);
    let error = server.control.formae.plan(&server.developer(), &request).await.map(drop).unwrap_err();
    assert_eq!(error.code, ErrorCode::Forbidden, "{error}");
    assert!(error.message.contains("add `ACME` to"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn an_object_that_a_call_of_another_stack_has_is_neither_replaced_nor_destroyed() {
    for type_name in GROUP_TYPES {
        let server = Server::allowing(type_name, &[]).await;
        server.apply(&server.admin, ("b", "logs"), &[]).await.unwrap();
        for result in
            [server.apply(&server.admin, ("a", "other"), &[]).await, server.destroy(&server.admin, &[]).await]
        {
            assert_eq!(
                result.unwrap_err().diagnostics[0].message,
                "Cannot delete `cloud_bucket.this` in `a`: `cloud_bucket.this` in `b` of the stack `b` also has the same object"
            );
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_object_that_a_resource_of_a_broken_plugin_has_is_not_destroyed() {
    let mut server = Server::allowing(MODULE_TYPE, &[]).await;
    server.type_name = SINGLE;
    server.apply(&server.admin, ("b", "logs"), &[]).await.unwrap();
    server.types.single_is_broken.store(true, Ordering::Relaxed);
    let error = server.destroy(&server.admin, &[]).await.unwrap_err();
    assert!(error.diagnostics[0].message.contains("also has the same object"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn a_call_creates_no_object_over_that_of_another_stack() {
    let server = Server::allowing(MODULE_TYPE, &[]).await;
    server.apply(&server.admin, ("a", PATH), &[]).await.unwrap();
    assert_eq!(
        server.apply(&server.admin, ("b", PATH), &[]).await.unwrap_err().diagnostics[0].message,
        "Cannot create `cloud_bucket.this` in `b`: it would overwrite the object of `cloud_bucket.this` in `a` of the stack `a`"
    );
}

#[tokio::test(start_paused = true)]
async fn a_bucket_is_not_destroyed_while_another_call_has_an_object_in_it() {
    for type_name in GROUP_TYPES {
        let server = Server::allowing(type_name, &[]).await;
        server.apply(&server.admin, ("a", "aws_s3_bucket"), &[]).await.unwrap();
        server.apply(&server.admin, ("b", "aws_s3_object"), &[]).await.unwrap();
        assert_eq!(
            server.destroy(&server.admin, &[]).await.unwrap_err().diagnostics[0].message,
            "Cannot delete `aws_s3_bucket.this` in `a`: it contains `aws_s3_object.this` in `b` of the stack `b`"
        );
        server.apply(&server.admin, ("b", "other"), &[]).await.unwrap();
        server.destroy(&server.admin, &[]).await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn unsaved_objects_stop_every_run_until_each_has_a_decision() {
    for type_name in GROUP_TYPES {
        let server = Server::allowing(type_name, &[]).await;
        let admin = &server.admin;
        let call = ("a", "logs");
        let adopt = ("a/cloud_bucket.this", Some("logs"));
        server.kill().await;
        let planned = server.control.formae.plan(admin, &server.request(call)).await.unwrap();
        let refusal = &planned.refusals[0].message;
        assert!(
            refusal.contains("a/cloud_bucket.this=logs") && refusal.contains("`--discard a`"),
            "{refusal}"
        );
        for (result, code) in [
            (server.destroy(admin, &[]).await, ErrorCode::OutcomeUnknown),
            (server.destroy(admin, &[adopt, ("a", None)]).await, ErrorCode::ValidationFailed),
        ] {
            assert_eq!(result.unwrap_err().code, code);
        }

        for (decided, code) in [
            (&[][..], ErrorCode::OutcomeUnknown),
            (&[adopt], ErrorCode::OutcomeUnknown),
            (&[("a", Some("logs"))], ErrorCode::ValidationFailed),
            (&[("a/cloud_bucket.other", Some("logs")), ("a", None)], ErrorCode::ValidationFailed),
        ] {
            assert_eq!(server.apply(admin, call, decided).await.unwrap_err().code, code, "{decided:?}");
        }
        server.apply(admin, call, &[adopt, ("a", None)]).await.unwrap();
        assert_eq!(
            server.runner.calls().runs.pop(),
            Some(json!({ "adopted": { BUCKET: "logs" }, "discards": true }))
        );

        server.kill().await;
        server.destroy(admin, &[("a", None)]).await.unwrap();
        assert_eq!(server.runner.calls().runs.pop(), Some(json!({ "adopted": {}, "discards": true })));
    }
}

#[tokio::test(start_paused = true)]
async fn nothing_is_deleted_while_the_plugin_cannot_identify_the_objects() {
    let server = Server::allowing(DECLARED_GROUP, &[]).await;
    server.runner.calls().fails_to_identify = true;
    let error = server.destroy(&server.admin, &[]).await.unwrap_err();
    let message = &error.diagnostics[0].message;
    assert!(
        message.starts_with("Cannot find out whether another resource has an object that `a`"),
        "{message}"
    );
    assert_eq!(server.runner.calls().runs.len(), 0);
    server.apply(&server.admin, ("b", "other"), &[]).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn an_unchanged_call_is_run_only_if_it_may_depend_on_the_outside() {
    let server = Server::allowing(MODULE_TYPE, &[]).await;
    server.apply(&server.admin, ("b", "sealed"), &[]).await.unwrap();
    for (call, is_run) in [(("a", "logs"), true), (("b", "sealed"), false), (("b", "edited"), true)] {
        server.runner.calls().runs.clear();
        let mut request = server.request(call);
        request.options.refresh = Refresh::Changed;
        let planned = server.control.formae.plan(&server.admin, &request).await.unwrap();
        assert_eq!(planned.refresh.unwrap().unread == 0, is_run, "{call:?}");
        assert_eq!(server.runner.calls().runs.is_empty(), !is_run, "{call:?}");
    }
}

/// Changes the bucket by hand, and fails an apply after it has given the call this name. Returns the bucket's name after the
/// restore, and the reason in the report.
async fn restore_after_hotfix(name: &str) -> (Json, String) {
    let server = Server::allowing(MODULE_TYPE, &[]).await;
    let control = &server.control;
    // A restore looks its caller up again.
    let token = Secret::new("sk_admin".to_owned());
    control.tokens.admin_token(&token, "here").await.unwrap();
    let admin = control.authentication.authenticate(&token).await.unwrap();
    let admin = Principal { default_project: Some(server.project.clone()), ..admin };
    server.apply(&admin, ("a", "mutable"), &[]).await.unwrap();
    let id = NativeId::from("a");
    server.runner.calls().properties.get_mut(&id).unwrap()[RESOURCES][BUCKET]["name"] =
        "mutable-hotfix".into();

    let mut forma = server.forma(("a", name));
    forma["Schemas"][SINGLE] = forma["Schemas"][MODULE_TYPE].clone();
    forma["Resources"].as_array_mut().unwrap().push(json!({
        "Label": "bad", "Type": SINGLE, "Stack": "a", "Target": "here", "Properties": { "name": "rejected" },
        "DependsOn": [{ "$res": true, "$label": "a", "$type": MODULE_TYPE, "$stack": "a" }],
    }));
    let options = RequestOptions { restores: true, force: true, ..RequestOptions::default() };
    let applied =
        control.formae.apply(&admin, ApplyForma { options, ..server.request_of(forma) }).await.unwrap();
    tokio::time::sleep(std::time::Duration::from_secs(30)).await;

    let report = control.instance.restore_report(&applied.operation.unwrap()).await.unwrap().unwrap();
    let live = server.runner.calls().properties[&id][RESOURCES][BUCKET]["name"].clone();
    assert_eq!(report.status, RestoreStatus::Incomplete, "the bucket has {live}: {report:?}");
    (live, report.resources[0].reason.clone().unwrap())
}

#[tokio::test(start_paused = true)]
async fn a_restore_leaves_a_hotfix_that_the_inputs_have_absorbed() {
    let (live, reason) = restore_after_hotfix("mutable-hotfix").await;
    assert_eq!(live, "mutable-hotfix");
    assert!(reason.contains("its return would overwrite") && reason.contains(BUCKET), "{reason}");
}

#[tokio::test(start_paused = true)]
async fn a_restore_names_the_drift_that_its_apply_has_overwritten() {
    for name in ["mutable-known", "mutable-computed"] {
        let (live, reason) = restore_after_hotfix(name).await;
        assert_eq!(live, "mutable");
        assert!(reason.contains("it differs in") && reason.contains(BUCKET), "{reason}");
    }
}
