//! A provider with the clouds `a` and `b`, of which a target's `Directory` chooses one. The directory `link` leads to `a`.

use async_trait::async_trait;
use formwork_core_model::{
    Catalog, Discovery, ImmutableRule, Json, Kind, LookupRule, NativeId, OperationErrorCode, Path,
    PropertySchema, Schema, TypeCapabilities, TypeName, TypeRules,
};
use formwork_plugin::{
    CallContext, CreateRequest, DeleteRequest, ListRequest, ListResult, Operation, PluginError,
    ProgressResult, ReadRequest, ReadResult, ResourcePlugin, Scope, ScopeRequest, UpdateRequest,
};
use formwork_secret::Secret;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};

/// A portable type with generated ids. A replacement creates the new object first.
pub(super) const RESOURCE: &str = "TWO::Test::Resource";
/// A type with generated ids that is not portable. A replacement deletes the old object first.
pub(super) const CHILD: &str = "TWO::Test::Child";
/// Like [`CHILD`], but its name is its id.
pub(super) const NAMED: &str = "TWO::Test::Named";

pub(super) const TYPES: [&str; 3] = [RESOURCE, CHILD, NAMED];
/// The properties of every type. `name` and `zone` are create-only, and `password` is write-only.
pub(super) const FIELDS: [&str; 6] = ["name", "zone", "value", "region", "tier", "password"];

struct Type {
    schema: Arc<Schema>,
    capabilities: TypeCapabilities,
    discovery: Discovery,
    identity: Vec<Path>,
}

impl TypeRules for Type {
    fn schema(&self) -> &Arc<Schema> {
        &self.schema
    }

    fn capabilities(&self) -> &TypeCapabilities {
        &self.capabilities
    }

    fn discovery(&self) -> Option<&Discovery> {
        Some(&self.discovery)
    }

    fn target_namespace(&self) -> Option<&str> {
        Some("TWO")
    }

    fn portable(&self) -> bool {
        self.schema.type_name.as_str() == RESOURCE
    }

    fn identity(&self) -> &[Path] {
        &self.identity
    }
}

pub(super) struct Types;

impl Catalog for Types {
    fn get(&self, name: &TypeName) -> Option<Arc<dyn TypeRules>> {
        if !TYPES.contains(&name.as_str()) {
            return None;
        }
        let properties = FIELDS.map(|field| {
            let mut property = PropertySchema::new(Kind::Any, "");
            property.hint.create_only = ["name", "zone"].contains(&field);
            property.hint.write_only = field == "password";
            (field.into(), property)
        });
        let schema = Schema { type_name: name.clone(), doc: "".into(), properties: properties.into() };
        let mut capabilities = TypeCapabilities::of_plugin();
        let mut identity = Vec::new();
        if name.as_str() == NAMED {
            capabilities.lookup = LookupRule::ByNativeId(Path::of(["name"]));
            identity.push(Path::of(["name"]));
        } else {
            capabilities.outputs.push("id".into());
        }
        if name.as_str() == RESOURCE {
            capabilities.on_immutable = ImmutableRule::Replace;
        }
        Some(Arc::new(Type {
            schema: Arc::new(schema),
            capabilities,
            discovery: Discovery::default(),
            identity,
        }))
    }

    fn names(&self) -> Vec<TypeName> {
        TYPES.map(TypeName::from).into()
    }
}

struct Object {
    type_name: TypeName,
    properties: Json,
}

impl Object {
    /// The properties that a call returns.
    fn readable(&self) -> Json {
        let mut properties = self.properties.clone();
        properties.as_object_mut().unwrap().remove("password");
        properties
    }
}

#[derive(Default)]
pub(super) struct Cloud {
    objects: BTreeMap<NativeId, Object>,
    /// Each write so far, by the provider or by hand, such as `create one`.
    pub(super) effects: Vec<String>,
}

impl Cloud {
    /// Creates an object, unless its id is taken.
    pub(super) fn insert(&mut self, type_name: &str, mut properties: Json) -> Option<NativeId> {
        let name = properties["name"].as_str().unwrap().to_owned();
        let id = if type_name == NAMED {
            NativeId::new(name.clone())
        } else {
            let id = format!("object-{}", self.effects.len());
            properties["id"] = id.clone().into();
            NativeId::new(id)
        };
        if self.objects.contains_key(&id) {
            return None;
        }
        self.effects.push(format!("create {name}"));
        self.objects.insert(id.clone(), Object { type_name: type_name.into(), properties });
        Some(id)
    }

    pub(super) fn edit(&mut self, name: &str, property: &str, value: &str) {
        let id = self.id(name);
        self.objects.get_mut(&id).unwrap().properties[property] = value.into();
        self.effects.push(format!("update {name}"));
    }

    pub(super) fn remove(&mut self, id: &NativeId) {
        if let Some(object) = self.objects.remove(id) {
            self.effects.push(format!("delete {}", object.properties["name"].as_str().unwrap()));
        }
    }

    /// The sorted names of its objects.
    pub(super) fn names(&self) -> Vec<String> {
        let name = |object: &Object| object.properties["name"].as_str().unwrap().to_owned();
        let mut names: Vec<String> = self.objects.values().map(name).collect();
        names.sort();
        names
    }

    pub(super) fn id(&self, name: &str) -> NativeId {
        self.objects.iter().find(|(_, object)| object.properties["name"] == name).unwrap().0.clone()
    }

    pub(super) fn value(&self, name: &str, property: &str) -> Json {
        self.objects[&self.id(name)].properties[property].clone()
    }
}

#[derive(Default)]
pub(super) struct Provider {
    a: Mutex<Cloud>,
    b: Mutex<Cloud>,
}

/// The name of the cloud that a target's configuration leads to.
fn place(config: &Secret<Json>) -> &str {
    match config.expose()["Directory"].as_str().unwrap() {
        "link" => "a",
        directory => directory,
    }
}

impl Provider {
    pub(super) fn cloud(&self, name: &str) -> MutexGuard<'_, Cloud> {
        match name {
            "a" => self.a.lock().unwrap(),
            "b" => self.b.lock().unwrap(),
            other => panic!("there is no cloud `{other}`"),
        }
    }
}

#[async_trait]
impl ResourcePlugin for Provider {
    fn namespace(&self) -> &'static str {
        "TWO"
    }

    async fn scope(&self, _: &CallContext, request: ScopeRequest) -> Result<Scope, PluginError> {
        Ok(Scope::new(place(&request.target_config)))
    }

    async fn create(&self, _: &CallContext, request: CreateRequest) -> Result<ProgressResult, PluginError> {
        let mut cloud = self.cloud(place(&request.target_config));
        let Some(id) = cloud.insert(request.resource_type.as_str(), request.properties.expose().clone())
        else {
            return Ok(ProgressResult::failure(
                Operation::Create,
                OperationErrorCode::AlreadyExists,
                "taken",
            ));
        };
        let properties = cloud.objects[&id].readable();
        Ok(ProgressResult::success(Operation::Create, id, properties))
    }

    async fn read(&self, _: &CallContext, request: ReadRequest) -> Result<ReadResult, PluginError> {
        let cloud = self.cloud(place(&request.target_config));
        Ok(match cloud.objects.get(&request.native_id) {
            Some(object) => ReadResult::present(request.resource_type, request.native_id, object.readable()),
            None => ReadResult::absent(request.resource_type, request.native_id),
        })
    }

    async fn update(&self, _: &CallContext, request: UpdateRequest) -> Result<ProgressResult, PluginError> {
        let mut cloud = self.cloud(place(&request.target_config));
        let mut desired = request.desired_properties.expose().clone();
        cloud.effects.push(format!("update {}", desired["name"].as_str().unwrap()));
        let object = cloud.objects.get_mut(&request.native_id).unwrap();
        // The id stays, and so does a password that the patch does not mention.
        let patch = request.patch_document.expose().to_string();
        for kept in ["id", "password"] {
            if let Some(value) = object.properties.get(kept)
                && !patch.contains(&format!("\"/{kept}\""))
            {
                desired.as_object_mut().unwrap().entry(kept).or_insert_with(|| value.clone());
            }
        }
        object.properties = desired;
        Ok(ProgressResult::success(Operation::Update, request.native_id, object.readable()))
    }

    async fn delete(&self, _: &CallContext, request: DeleteRequest) -> Result<ProgressResult, PluginError> {
        self.cloud(place(&request.target_config)).remove(&request.native_id);
        Ok(ProgressResult::deleted(request.native_id))
    }

    async fn list(&self, _: &CallContext, request: ListRequest) -> Result<ListResult, PluginError> {
        let cloud = self.cloud(place(&request.target_config));
        let listed = cloud.objects.iter().filter(|(_, object)| object.type_name == request.resource_type);
        Ok(ListResult::detailed_page(
            listed.map(|(id, object)| (id.clone(), object.readable())).collect(),
            None,
        ))
    }
}
