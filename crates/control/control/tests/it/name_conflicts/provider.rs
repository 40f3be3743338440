//! A provider in memory that plans, and keeps files by account and name. Its create overwrites a file, and all of its file
//! types manage the same files. A name that starts with `./` is a relative path.

use async_trait::async_trait;
use formwork_core_model::{
    Catalog, Json, Kind, LookupRule, NativeId, Path, PropertySchema, RetryRule, Schema, Secret,
    TypeAbilities, TypeCapabilities, TypeName, TypeRules,
};
use formwork_plugin::{
    AttributeRole, CallContext, CreateRequest, DeleteRequest, EXISTED, IdentifyRequest, IdentifyingAttribute,
    ObjectIdentity, Operation, OperationErrorCode, Opinion, PlanChangeRequest, PluginError, ProgressResult,
    PropertyChange, ReadRequest, ReadResult, ResourcePlugin, Scope, ScopeRequest, StatusRequest,
    UpdateRequest,
};
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};

pub(super) const PLAIN: &str = "DISK::Plain::File";
pub(super) const PRIVATE: &str = "DISK::Private::File";
/// A type whose objects the plugin does not identify.
pub(super) const UNLISTED: &str = "DISK::Unlisted::File";

/// Types whose native ids are their names. The last may be another version of the first.
pub(super) const NAMED: [&str; 3] = ["DISK::Named::Queue", "DISK::Named::Topic", "DISK::Next::Queue"];
/// A type whose objects all have one `id`.
pub(super) const TIMER: &str = "DISK::Clock::Timer";

/// The moment at which a create hangs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Stall {
    BeforeWrite,
    AfterWrite,
}

#[derive(Default)]
pub(super) struct Files {
    /// The values, by `ACCOUNT/NAME`.
    pub(super) values: BTreeMap<String, Json>,
    /// The path and the properties of each create, by its type and the id that it returned.
    made: BTreeMap<(TypeName, NativeId), (String, Json)>,
    /// The directory of the command, which starts each key of `values`.
    pub(super) directory: &'static str,
    pub(super) stall: Option<Stall>,
    /// The results of the creates that did not answer, by token.
    receipts: BTreeMap<String, ProgressResult>,
}

impl Files {
    fn key(&self, path: &str) -> String {
        format!("{}{path}", self.directory)
    }

    fn write(&mut self, request: CreateRequest) -> ProgressResult {
        let mut properties = request.properties.into_exposed();
        let name = properties["name"].as_str().unwrap().to_owned();
        let type_name = request.resource_type;
        let mut path = format!("{}/{name}", account(&request.target_config));
        let mut id = NativeId::from(format!("~{:08x}", self.made.len()));
        if NAMED.contains(&type_name.as_str()) {
            path = format!("{path}:{type_name}");
            id = name.into();
        } else if type_name.as_str() == TIMER {
            path = format!("{path}{id}");
            properties["id"] = json!("2026-01-01T12:00:00Z");
        }
        properties["copy"] = properties["value"].clone();
        let key = self.key(&path);
        if self.values.insert(key, properties["value"].clone()).is_some() {
            properties[EXISTED] = json!(true);
        }
        self.made.insert((type_name, id.clone()), (path, properties.clone()));
        ProgressResult::success(Operation::Create, id, properties)
    }
}

#[derive(Default)]
pub(super) struct Disk(Mutex<Files>);

impl Disk {
    pub(super) fn files(&self) -> MutexGuard<'_, Files> {
        self.0.lock().unwrap()
    }
}

fn account(config: &Secret<Json>) -> &str {
    config.expose()["Account"].as_str().unwrap()
}

#[async_trait]
impl ResourcePlugin for Disk {
    fn namespace(&self) -> &'static str {
        "DISK"
    }

    fn abilities(&self, _: &TypeName) -> TypeAbilities {
        TypeAbilities::default().with_plans().with_receipts()
    }

    async fn scope(&self, _: &CallContext, request: ScopeRequest) -> Result<Scope, PluginError> {
        let is_anonymous = request.target_config.expose()["IsAnonymous"] == true;
        Ok(if is_anonymous { Scope::default() } else { Scope::new(account(&request.target_config)) })
    }

    async fn identify_objects(
        &self,
        _: &CallContext,
        request: IdentifyRequest,
    ) -> Result<Vec<ObjectIdentity>, PluginError> {
        let mut identities = Vec::new();
        for (index, resource) in request.resources.iter().enumerate() {
            let name = &resource.properties["name"];
            if resource.resource_type.as_str() == TIMER {
                let mut identity = ObjectIdentity::new(index, "disk".to_owned(), "timer".to_owned());
                identity.has_generated_name = true;
                identities.push(identity);
            } else if [PLAIN, PRIVATE].contains(&resource.resource_type.as_str()) && name.is_string() {
                let mut identity = ObjectIdentity::new(index, "disk".to_owned(), "file".to_owned());
                identity.attributes.push(IdentifyingAttribute::new(
                    "name".to_owned(),
                    name.clone(),
                    AttributeRole::OwnName,
                ));
                if name.as_str().is_some_and(|name| name.starts_with("./")) {
                    identity.relative_to = Some("Directory".to_owned());
                }
                identities.push(identity);
            }
        }
        Ok(identities)
    }

    async fn plan_change(&self, _: &CallContext, request: PlanChangeRequest) -> Result<Opinion, PluginError> {
        let mut opinion = Opinion::default();
        let Some(prior) = &request.prior_properties else { return Ok(opinion) };
        for key in ["name", "value"] {
            let desired = request.properties.expose().get(key);
            if prior.get(key) != desired {
                let change = PropertyChange::new(Path::of([key]), prior.get(key).cloned(), desired.cloned());
                opinion = opinion.change(change).replace(Path::of([key]));
            }
        }
        Ok(opinion)
    }

    async fn create(
        &self,
        context: &CallContext,
        request: CreateRequest,
    ) -> Result<ProgressResult, PluginError> {
        let stall = self.files().stall;
        let Some(stall) = stall else { return Ok(self.files().write(request)) };
        if stall == Stall::AfterWrite {
            let mut files = self.files();
            let result = files.write(request);
            files.receipts.insert(context.token.unwrap().to_string(), result);
        }
        std::future::pending().await
    }

    async fn status(&self, _: &CallContext, request: StatusRequest) -> Result<ProgressResult, PluginError> {
        let receipt = self.files().receipts.remove(&request.request_id);
        Ok(receipt.unwrap_or_else(|| {
            ProgressResult::failure(Operation::CheckStatus, OperationErrorCode::InternalFailure, "no receipt")
        }))
    }

    async fn read(&self, _: &CallContext, request: ReadRequest) -> Result<ReadResult, PluginError> {
        let ReadRequest { resource_type, native_id, .. } = request;
        let files = self.files();
        let (path, mut properties) = files.made[&(resource_type.clone(), native_id.clone())].clone();
        let Some(value) = files.values.get(&files.key(&path)) else {
            return Ok(ReadResult::absent(resource_type, native_id));
        };
        properties["value"] = value.clone();
        Ok(ReadResult::present(resource_type, native_id, properties))
    }

    async fn update(&self, _: &CallContext, _: UpdateRequest) -> Result<ProgressResult, PluginError> {
        unreachable!("every change replaces a file")
    }

    async fn delete(&self, _: &CallContext, request: DeleteRequest) -> Result<ProgressResult, PluginError> {
        let mut files = self.files();
        let (path, _) = files.made[&(request.resource_type, request.native_id.clone())].clone();
        let key = files.key(&path);
        let existed = files.values.remove(&key).is_some();
        Ok(ProgressResult::success(Operation::Delete, request.native_id, json!({ EXISTED: existed })))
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
        TypeAbilities::default().with_plans().with_receipts()
    }

    fn target_namespace(&self) -> Option<&str> {
        Some("DISK")
    }

    fn provider_outputs(&self) -> Vec<Arc<str>> {
        vec!["copy".into()]
    }
}

pub(super) struct Types;

impl Catalog for Types {
    fn get(&self, name: &TypeName) -> Option<Arc<dyn TypeRules>> {
        let any = || PropertySchema::new(Kind::Any, "");
        let properties =
            [("name".into(), any().required()), ("value".into(), any()), ("region".into(), any())].into();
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
        [PLAIN, PRIVATE, UNLISTED, NAMED[0], NAMED[1], NAMED[2], TIMER].map(TypeName::from).into()
    }
}
