//! A provider in memory that plans. Like a Terraform provider it keeps an object's state in private bytes, and fails any
//! call that comes without the latest ones.

use async_trait::async_trait;
use formwork_core_model::{
    Catalog, ClientToken, Json, Kind, LookupRule, NativeId, OMITTED_SECRETS, Path, PropertySchema, RetryRule,
    Schema, Secret, TypeAbilities, TypeCapabilities, TypeName, TypeRules, canonical_bytes, sha256_hex,
};
use formwork_model::module_call::{ACTION, OUTPUTS, RESOURCES};
use formwork_plugin::{
    CallContext, CancelRequest, CreateRequest, DataRequest, DataResult, DeleteRequest, IdentifyRequest,
    ObjectIdentity, Operation, OperationErrorCode, Opinion, PlanChangeRequest, PluginError, Private,
    ProgressResult, PropertyChange, ReadRequest, ReadResult, ResourcePlugin, Scope, ScopeRequest,
    StatusRequest, UpdateRequest, WithPrivate,
};
use serde_json::json;
use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};

/// A type that plans. `zone` replaces, `name` is compared without regard to case, and `version` follows `value`.
pub(super) const THING: &str = "TF::Test::Thing";
/// A group with one object, which `zone` replaces. All its outputs lead to that object, except the constant `note`.
pub(super) const GROUP: &str = "TF::Test::Group";
const INNER: &str = "test_thing.this";
/// A type with dry runs.
pub(super) const TRIED: &str = "TF::Test::Tried";
/// A data source that returns [`Cloud::region`] and a secret. For the name `stored`, that is the `key` of the object with this name.
pub(super) const DATA: &str = "TF::DataSource::Place";
/// The same data source, as the one that describes a target to sources.
pub(super) const CAPABILITIES: &str = "TF::Target::Capabilities";
const FIELDS: [&str; 4] = ["name", "value", "zone", "key"];

thread_local! {
    /// The build of the provider. Each test has its own thread.
    pub(super) static VERSION: Cell<&'static str> = const { Cell::new("example/tf 1.0.0") };
}

type PrivateResult<T> = Result<WithPrivate<T>, PluginError>;

#[derive(Default)]
#[expect(clippy::struct_excessive_bools, reason = "independent switches")]
pub(super) struct Cloud {
    pub(super) objects: BTreeMap<NativeId, Json>,
    /// Each call, as `verb label`.
    pub(super) calls: Vec<String>,
    /// The properties of each change that it was asked to plan.
    pub(super) asked: Vec<Json>,
    /// The configuration of the target in each question and each read of a data source.
    pub(super) configs: Vec<Json>,
    /// If set, its plugin says that it runs a Terraform provider, which a server can confine.
    pub(super) provider_build: Option<String>,
    pub(super) region: String,
    /// If set, the data source also returns the seconds since then.
    pub(super) clock: Option<tokio::time::Instant>,
    /// Whether reads of the data source fail.
    pub(super) fails_data: bool,
    pub(super) scope: String,
    /// Whether its targets lead to another account than before.
    pub(super) is_elsewhere: bool,
    /// The tokens that have a receipt.
    pub(super) receipts: Vec<ClientToken>,
    /// Whether an update of `value` needs a replacement once an operation runs.
    pub(super) changes_its_mind: bool,
    /// The `key` that somebody sets by hand once an operation runs.
    pub(super) key_during_apply: Option<&'static str>,
    /// Whether a delete affects the objects that name the deleted one.
    pub(super) cascades: bool,
    /// The `version` that a change by hand leads to once an operation runs.
    pub(super) version_during_apply: Option<u64>,
    made: u32,
}

impl Cloud {
    /// Deletes the objects that have a name as their `zone`, and clears it where it is the `value`.
    fn cascade(&mut self, name: &Json) {
        for object in self.objects.values_mut().filter(|object| object["value"] == *name) {
            object["value"] = json!("");
        }
        let inside: Vec<Json> =
            self.objects.values().filter(|object| object["zone"] == *name).cloned().collect();
        self.objects.retain(|_, object| object["zone"] != *name);
        for object in inside {
            self.cascade(&object["name"]);
        }
    }
}

#[derive(Default)]
pub(super) struct Provider(Mutex<Cloud>);

impl Provider {
    pub(super) fn cloud(&self) -> MutexGuard<'_, Cloud> {
        self.0.lock().unwrap()
    }

    fn called(&self, verb: &str, context: &CallContext) -> MutexGuard<'_, Cloud> {
        let mut cloud = self.cloud();
        cloud.calls.push(format!("{verb} {}", context.label.as_ref().map_or("", |label| label.as_str())));
        cloud.receipts.extend(context.token);
        cloud
    }
}

/// The state that private bytes hold. It must be that of the object's latest write.
fn state(cloud: &Cloud, id: &NativeId, private: Option<Private>) -> Json {
    let state: Json = serde_json::from_slice(private.expect("private bytes").expose()).unwrap();
    assert_eq!(state["id"], id.as_str());
    if let Some(object) = cloud.objects.get(id) {
        assert_eq!(state["writes"], object["writes"], "the private bytes are outdated");
    }
    state
}

fn redacted(state: &Json) -> Json {
    let mut shown = state.clone();
    shown.as_object_mut().unwrap().retain(|name, _| !["key", "token", "writes"].contains(&name.as_str()));
    if !state["key"].is_null() {
        shown[OMITTED_SECRETS] = json!({ "key": sha256_hex(&canonical_bytes(&state["key"])) });
    }
    shown
}

fn written(cloud: &mut Cloud, operation: Operation, state: &Json) -> WithPrivate<ProgressResult> {
    let id = NativeId::from(state["id"].as_str().unwrap());
    cloud.objects.insert(id.clone(), state.clone());
    let result = if state["value"] == "fails" {
        let failure = ProgressResult::failure(operation, OperationErrorCode::InvalidRequest, "half-way");
        ProgressResult { native_id: Some(id), ..failure }
    } else if state["value"] == "unfinished" {
        let failure = ProgressResult::failure(operation, OperationErrorCode::NotStabilized, "half-way");
        let failure_code = Some(formwork_model::Failure::NOT_READY.to_owned());
        ProgressResult { native_id: Some(id), failure_code, ..failure }
    } else {
        ProgressResult::success(operation, id, redacted(state))
    };
    WithPrivate::new(result, Some(Private::new(state.to_string().into_bytes())))
}

fn waiting() -> WithPrivate<ProgressResult> {
    let status_message = Some("0 of 2 replicas are ready".to_owned());
    ProgressResult { status_message, ..ProgressResult::in_progress(Operation::Create, "slow", None) }.into()
}

fn dry_run(request: &PlanChangeRequest) -> Opinion {
    let properties = request.properties.expose();
    let mut opinion = Opinion::default();
    if properties["value"] == "in a missing namespace" {
        opinion = opinion.reject(Path::of(["value"]), "the namespace does not exist");
        opinion.unless_changed.push(THING.into());
    }
    match &request.prior_properties {
        Some(prior) if prior["zone"] != properties["zone"] => opinion.replace(Path::of(["zone"])),
        _ => opinion,
    }
}

fn plan_group(request: &PlanChangeRequest) -> Opinion {
    let action =
        |name: &str| PropertyChange::new(Path::of([RESOURCES, INNER, ACTION]), None, Some(name.into()));
    match &request.prior_properties {
        None => Opinion::default().change(action("create")),
        Some(prior) if prior["zone"] == request.properties.expose()["zone"] => Opinion::default(),
        Some(_) => Opinion::default()
            .change(action("replace"))
            .change(PropertyChange::unknown(Path::of([OUTPUTS, "arn"]), None)),
    }
}

#[async_trait]
impl ResourcePlugin for Provider {
    fn namespace(&self) -> &'static str {
        "TF"
    }

    fn abilities(&self, resource_type: &TypeName) -> TypeAbilities {
        abilities(resource_type.as_str())
    }

    fn provider_version(&self) -> Option<String> {
        self.cloud().provider_build.clone()
    }

    fn token_scope(&self) -> Option<String> {
        Some(self.cloud().scope.clone())
    }

    async fn scope(&self, _: &CallContext, _: ScopeRequest) -> Result<Scope, PluginError> {
        Ok(Scope::new(if self.cloud().is_elsewhere { "another account" } else { "the only account" }))
    }

    async fn identify_objects(
        &self,
        _: &CallContext,
        _: IdentifyRequest,
    ) -> Result<Vec<ObjectIdentity>, PluginError> {
        Ok(Vec::new())
    }

    async fn release_receipts(&self, tokens: &[ClientToken]) {
        self.cloud().receipts.retain(|token| !tokens.contains(token));
    }

    async fn cancel(&self, context: &CallContext, _: CancelRequest) {
        drop(self.called("cancel", context));
    }

    async fn create(&self, _: &CallContext, _: CreateRequest) -> Result<ProgressResult, PluginError> {
        unreachable!("the engine makes the calls with private bytes")
    }

    async fn read(&self, _: &CallContext, _: ReadRequest) -> Result<ReadResult, PluginError> {
        unreachable!("the engine makes the calls with private bytes")
    }

    async fn update(&self, _: &CallContext, _: UpdateRequest) -> Result<ProgressResult, PluginError> {
        unreachable!("the engine makes the calls with private bytes")
    }

    async fn delete(&self, _: &CallContext, _: DeleteRequest) -> Result<ProgressResult, PluginError> {
        unreachable!("the engine makes the calls with private bytes")
    }

    async fn create_with_private(
        &self,
        context: &CallContext,
        request: CreateRequest,
    ) -> PrivateResult<ProgressResult> {
        let mut cloud = self.called("create", context);
        let mut state = request.properties.into_exposed();
        match state["value"].as_str() {
            Some("slow") => return Ok(waiting()),
            Some("lost") => {
                return Err(PluginError::Lost { namespace: "TF".to_owned(), reason: "it died".to_owned() });
            }
            _ => {}
        }
        cloud.made += 1;
        state["id"] = json!(format!("id-{}", cloud.made));
        if state["value"] == "named" {
            state["id"] = json!(format!("{}~{:08x}", state["name"].as_str().unwrap(), cloud.made));
        }
        state["token"] = json!(format!("generated-token-{}", cloud.made));
        state["version"] = json!(1);
        state["writes"] = json!(1);
        if request.resource_type.as_str() == GROUP {
            state[RESOURCES] = json!({ INNER: { "name": state["name"] } });
            state[OUTPUTS] = json!({
                "name": state["name"],
                "arn": "computed",
                "nested": { "names": [state["name"]] },
                "path": format!("auth/{}/login", state["name"].as_str().unwrap()),
                "note": "outermost",
            });
        }
        Ok(written(&mut cloud, Operation::Create, &state))
    }

    async fn status_with_private(&self, _: &CallContext, _: StatusRequest) -> PrivateResult<ProgressResult> {
        Ok(waiting())
    }

    async fn read_with_private(
        &self,
        context: &CallContext,
        request: ReadRequest,
        private: Option<Private>,
    ) -> PrivateResult<ReadResult> {
        let ReadRequest { resource_type, native_id, redact_sensitive, .. } = request;
        let mut cloud = self.called("read", context);
        if let (Some(version), Some(_)) = (cloud.version_during_apply, &context.operation) {
            cloud.objects.values_mut().for_each(|object| object["version"] = version.into());
        }
        if let (Some(key), Some(_)) = (cloud.key_during_apply, &context.operation) {
            cloud.objects.values_mut().for_each(|object| object["key"] = key.into());
        }
        if resource_type.as_str() == THING {
            state(&cloud, &native_id, private);
        }
        let Some(object) = cloud.objects.get(&native_id) else {
            return Ok(ReadResult::absent(resource_type, native_id).into());
        };
        let shown = if redact_sensitive { redacted(object) } else { object.clone() };
        let private = Private::new(object.to_string().into_bytes());
        Ok(WithPrivate::new(ReadResult::present(resource_type, native_id, shown), Some(private)))
    }

    async fn update_with_private(
        &self,
        context: &CallContext,
        request: UpdateRequest,
        private: Option<Private>,
    ) -> PrivateResult<ProgressResult> {
        let mut cloud = self.called("update", context);
        let mut state = match request.resource_type.as_str() {
            THING => state(&cloud, &request.native_id, private),
            _ => cloud.objects[&request.native_id].clone(),
        };
        let desired = request.desired_properties.expose();
        if request.resource_type.as_str() == GROUP && cloud.cascades {
            cloud.cascade(&state["name"]);
        }
        let next = |name: &str, state: &Json| json!(state[name].as_u64().unwrap() + 1);
        if state["value"] != desired["value"] {
            state["version"] = next("version", &state);
        }
        state["writes"] = next("writes", &state);
        for name in FIELDS.into_iter().filter(|name| !desired[name].is_null()) {
            state[name] = desired[name].clone();
        }
        Ok(written(&mut cloud, Operation::Update, &state))
    }

    async fn delete_with_private(
        &self,
        context: &CallContext,
        request: DeleteRequest,
        private: Option<Private>,
    ) -> PrivateResult<ProgressResult> {
        let mut cloud = self.called("delete", context);
        if request.resource_type.as_str() == THING {
            state(&cloud, &request.native_id, private);
        }
        if let Some(deleted) = cloud.objects.remove(&request.native_id)
            && cloud.cascades
        {
            cloud.cascade(&deleted["name"]);
        }
        Ok(ProgressResult::deleted(request.native_id).into())
    }

    async fn plan_change(
        &self,
        context: &CallContext,
        request: PlanChangeRequest,
    ) -> Result<Opinion, PluginError> {
        let mut cloud = self.called("plan", context);
        let desired = request.properties.expose();
        cloud.asked.push(desired.clone());
        cloud.configs.push(request.target_config.expose().clone());
        if request.resource_type.as_str() == TRIED {
            return Ok(dry_run(&request));
        }
        if request.resource_type.as_str() == GROUP {
            return Ok(plan_group(&request));
        }
        let mut opinion = Opinion::default();
        if desired["value"] == "invalid" {
            return Ok(opinion.reject(Path::of(["value"]), "it is not allowed"));
        }
        if desired["name"] == "short" && desired["key"].as_str().is_some_and(|key| key.len() > 32) {
            return Ok(opinion.reject(Path::of(["key"]), "it is too long"));
        }
        let Some(id) = &request.native_id else { return Ok(opinion) };
        let prior = state(&cloud, id, request.private.clone());
        for name in FIELDS {
            let path = Path::of([name]);
            let before = prior.get(name).cloned();
            let [was, is] = [&prior[name], &desired[name]].map(|value| value.to_string().to_lowercase());
            let change = match request.unknown_paths.contains(&path) {
                true => PropertyChange::unknown(path.clone(), before),
                false if prior[name] == desired[name] || name == "name" && was == is => continue,
                false => PropertyChange::new(path.clone(), before, desired.get(name).cloned()),
            };
            opinion = opinion.change(change);
            if name == "value" {
                opinion = opinion
                    .change(PropertyChange::unknown(Path::of(["version"]), prior.get("version").cloned()));
            }
            // Like the version of a secret at AWS, it shows its replacement only for a known value.
            let is_new_version =
                desired["name"] == "version" && name == "key" && !request.unknown_paths.contains(&path);
            if is_new_version || name == "zone" || cloud.changes_its_mind && context.operation.is_some() {
                opinion = opinion.replace(path);
            }
        }
        Ok(opinion)
    }

    async fn read_data(
        &self,
        context: &CallContext,
        request: DataRequest,
    ) -> Result<DataResult, PluginError> {
        let mut cloud = self.called("data", context);
        cloud.configs.push(request.target_config.expose().clone());
        let mut values = json!({ "name": request.properties.expose()["name"], "region": cloud.region, "token": "secret-of-the-place" });
        if let Some(holder) =
            cloud.objects.values().find(|object| values["name"] == "stored" && object["name"] == "stored")
        {
            values["token"] = holder["key"].clone();
        }
        if cloud.fails_data {
            return Err(PluginError::Lost { namespace: "TF".to_owned(), reason: "it died".to_owned() });
        }
        if let Some(start) = cloud.clock {
            values["time"] = start.elapsed().as_secs().into();
        }
        Ok(DataResult::new(Secret::new(values), vec![Path::of(["token"])]))
    }
}

fn abilities(type_name: &str) -> TypeAbilities {
    match type_name {
        THING => TypeAbilities::default().with_plans().with_receipts(),
        GROUP => TypeAbilities::default().with_plans().with_groups_objects(),
        TRIED => TypeAbilities::default().with_dry_runs(),
        _ => TypeAbilities::default().with_data_source(),
    }
}

struct Rules(Arc<Schema>, TypeCapabilities);

impl TypeRules for Rules {
    fn schema(&self) -> &Arc<Schema> {
        &self.0
    }

    fn capabilities(&self) -> &TypeCapabilities {
        &self.1
    }

    fn abilities(&self) -> TypeAbilities {
        abilities(self.0.type_name.as_str())
    }

    fn provider_version(&self) -> Option<&str> {
        Some(VERSION.get())
    }

    fn target_namespace(&self) -> Option<&str> {
        Some("TF")
    }

    fn provider_outputs(&self) -> Vec<Arc<str>> {
        ["id", "version", "token", "region", "unset"].map(Arc::from).into()
    }
}

pub(super) struct Types;

impl Catalog for Types {
    fn get(&self, name: &TypeName) -> Option<Arc<dyn TypeRules>> {
        let properties = FIELDS.map(|name| (name.into(), PropertySchema::new(Kind::Any, ""))).into();
        let schema = Schema { type_name: name.clone(), doc: "".into(), properties };
        let capabilities = TypeCapabilities {
            lookup: LookupRule::Token,
            retry: RetryRule::Never,
            ..TypeCapabilities::of_plugin()
        };
        self.names()
            .contains(name)
            .then(|| Arc::new(Rules(Arc::new(schema), capabilities)) as Arc<dyn TypeRules>)
    }

    fn names(&self) -> Vec<TypeName> {
        [THING, GROUP, TRIED, DATA, CAPABILITIES, "TF::Target::Outline", "TF::Target::Contents"]
            .map(TypeName::from)
            .into()
    }
}
