//! Any plugin that declares hints gets the protection of the built-in ones.

use crate::Paused;
use crate::effects::{allow, missing};
use crate::world::{Cloud, World, open_over};
use async_trait::async_trait;
use formwork_control::{
    ControlError, ForgetResources, HostAccess, HostPaths, HostVariables, OutsideTypes, PluginTypes,
    RequestOptions,
};
use formwork_core_model::{
    Catalog, ContentHint, ContentNames, Discovery, HostSetting, HostSettingKind, Json, Kind, NativeId,
    PluginHints, PropertySchema, Schema, TypeCapabilities, TypeName, TypeRules, mask, sha256_hex,
};
use formwork_plugin::{
    CallContext, CreateRequest, DeleteRequest, LabelConfig, ListRequest, ListResult, MatchFilter,
    PluginError, ProgressResult, ReadRequest, ReadResult, ResourcePlugin, UpdateRequest,
};
use formwork_scripted_plugin::ScriptedPlugin;
use formwork_secret::Secret;
use formwork_store::{MemOptions, MemStore, Store as _};
use serde_json::json;
use std::fs;
use std::path::Path;
use std::sync::Arc;

pub(crate) const BLOB: &str = "ACME::Store::Blob";
const KEYS: [&str; 5] = ["name", "text", "bytes", "secretText", "bits"];
const PIN: &str = "pin-4711";

/// A store of blobs, which adds a checksum and a length to each that has a `text`.
struct Blobs(Arc<ScriptedPlugin>);

#[async_trait]
impl ResourcePlugin for Blobs {
    fn namespace(&self) -> &'static str {
        "ACME"
    }

    fn discovery_filters(&self) -> Vec<MatchFilter> {
        self.0.discovery_filters()
    }

    fn label_config(&self) -> LabelConfig {
        self.0.label_config()
    }

    async fn create(
        &self,
        context: &CallContext,
        mut request: CreateRequest,
    ) -> Result<ProgressResult, PluginError> {
        let mut blob = request.properties.expose().clone();
        if let Some(text) = blob["text"].as_str().map(str::to_owned) {
            blob["seal"] = sha256_hex(text.as_bytes()).into();
            blob["length"] = text.len().into();
        }
        request.properties = Secret::new(blob);
        self.0.create(context, request).await
    }

    async fn read(&self, context: &CallContext, request: ReadRequest) -> Result<ReadResult, PluginError> {
        self.0.read(context, request).await
    }

    async fn update(
        &self,
        context: &CallContext,
        mut request: UpdateRequest,
    ) -> Result<ProgressResult, PluginError> {
        // Like a LOCAL file, a blob is closed when its public text becomes secret.
        let mut blob = request.desired_properties.expose().clone();
        if request.prior_properties["text"].is_string()
            && !request.secret_paths.is_empty()
            && blob["bits"].is_null()
        {
            blob["bits"] = "0600".into();
        }
        request.desired_properties = Secret::new(blob);
        self.0.update(context, request).await
    }

    async fn delete(
        &self,
        context: &CallContext,
        request: DeleteRequest,
    ) -> Result<ProgressResult, PluginError> {
        self.0.delete(context, request).await
    }

    async fn list(&self, context: &CallContext, request: ListRequest) -> Result<ListResult, PluginError> {
        self.0.list(context, request).await
    }
}

#[derive(Clone)]
struct BlobType(Arc<Schema>, TypeCapabilities, Discovery);

impl TypeRules for BlobType {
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
        Some("ACME")
    }
}

impl Catalog for BlobType {
    fn get(&self, name: &TypeName) -> Option<Arc<dyn TypeRules>> {
        (name.as_str() == BLOB).then(|| Arc::new(self.clone()) as _)
    }

    fn names(&self) -> Vec<TypeName> {
        vec![BLOB.into()]
    }
}

pub(crate) fn declared() -> PluginHints {
    let mut hints = PluginHints::default();
    let content = ContentHint {
        properties: vec!["text".to_owned(), "bytes".to_owned()],
        secret_property: Some("secretText".to_owned()),
        checksums: vec!["seal".to_owned()],
        sizes: vec!["length".to_owned()],
        mode: Some("bits".to_owned()),
        required: true,
    };
    hints.add_content(BLOB.into(), content);
    let directory = HostSetting::new("Dir", HostSettingKind::Directory);
    hints.add_host_setting("ACME", HostSetting { root_of: vec![BLOB.to_owned()], ..directory });
    hints
}

pub(crate) async fn world(hints: PluginHints, host: Option<HostAccess>) -> (World, Arc<MemStore>) {
    let clock = Arc::new(Paused(tokio::time::Instant::now()));
    let store = Arc::new(MemStore::new(MemOptions { clock: clock.clone(), ..MemOptions::default() }));
    let provider = ScriptedPlugin::new("ACME", Cloud { id_property: Some("name"), ..Cloud::default() });
    let properties = KEYS.map(|name| (name.into(), PropertySchema::new(Kind::Any, "")));
    let schema = Schema { type_name: BLOB.into(), doc: "".into(), properties: properties.into() };
    let outputs = vec!["seal".into(), "length".into()];
    let capabilities = TypeCapabilities { outputs, ..TypeCapabilities::of_plugin() };
    let plugins = PluginTypes {
        catalog: Some(Arc::new(BlobType(Arc::new(schema), capabilities, Discovery::default()))),
        hints: Arc::new(hints),
        writer: Some(Arc::new(crate::scans::Properties)),
        served: vec![(Arc::new(Blobs(provider.clone())), vec![BLOB.into()])],
        ..PluginTypes::default()
    };
    let outside = OutsideTypes { plugins, host, ..OutsideTypes::default() };
    let (control, admin, project) = open_over("blobs", store.clone(), clock, outside).await;
    (World { control, admin, project, provider }, store)
}

/// A stack with these blobs, each labelled by its name, at a target with the stack's label.
pub(crate) fn stack(label: &str, directory: impl AsRef<Path>, blobs: &[Json]) -> Json {
    let resource = |blob: &Json| json!({ "Label": blob["name"], "Type": BLOB, "Stack": label, "Target": label, "Properties": blob });
    let schema = json!({
        "Identifier": "name", "Fields": KEYS, "Hints": {}, "Discoverable": true, "Extractable": true,
        "Portable": false, "Parent": "", "ParentMappings": [],
    });
    json!({
        "Stacks": [{ "Label": label }],
        "Targets": [{ "Label": label, "Namespace": "ACME", "Config": { "Dir": directory.as_ref() } }],
        "Schemas": { BLOB: schema },
        "Resources": blobs.iter().map(resource).collect::<Json>(),
    })
}

/// The blob `pin`, with a secret under a key.
fn pin(key: &str) -> Json {
    json!({ "name": "pin", key: { "$value": PIN, "$visibility": "Opaque", "$strategy": "Update" } })
}

fn seal_of_pin() -> Json {
    json!({ "$res": true, "$label": "pin", "$type": BLOB, "$stack": "prod", "$property": "seal" })
}

async fn shown_attributes(world: &World, label: &str) -> Json {
    let mut entries = world.control.state.entries(&world.admin, None, None, Some(label)).await.unwrap();
    entries.remove(0).attributes.unwrap()
}

fn all_text(error: &ControlError) -> String {
    format!("{error:?}")
}

#[tokio::test(start_paused = true)]
async fn the_checksum_of_secret_content_is_stored_only_if_no_hint_names_it() {
    let seal = sha256_hex(PIN.as_bytes());
    for (hints, is_protected) in [(declared(), true), (PluginHints::default(), false)] {
        let (world, store) = world(hints, None).await;
        let copy = json!({ "name": "copy", "bytes": seal_of_pin() });
        let forma = stack("prod", "/prod", &[pin("text"), copy]);
        let applied = world.control.formae.apply(&world.admin, world.request(forma)).await.unwrap();
        world.succeeds(&applied.operation.unwrap()).await;
        world.sync().await;
        assert_eq!(world.cloud().objects[&NativeId::from("copy")]["bytes"], seal);

        let step = applied.planned.plan.steps.iter().find(|step| step.label.as_str() == "pin").unwrap();
        let rows = json!(store.reader().rows(&step.stack).await.unwrap()).to_string();
        assert_eq!(rows.contains(&seal), !is_protected, "{rows}");
        let shown = shown_attributes(&world, "pin").await;
        assert_eq!(shown["length"], if is_protected { mask() } else { PIN.len().into() });
    }
}

#[tokio::test(start_paused = true)]
async fn a_guessed_attribute_is_hidden_only_for_secret_content() {
    let mut hints = PluginHints::default();
    hints.add_content_names(ContentNames { prefix: "te", checksum_words: &["eal"], derived: &["length"] });
    let (world, _) = world(hints, None).await;
    let open = json!({ "name": "open", "text": "hello" });
    world.apply(stack("prod", "/prod", &[pin("text"), open])).await.unwrap();
    let hidden = json!({ "name": "pin", "text": mask(), "seal": mask(), "length": mask() });
    assert_eq!(shown_attributes(&world, "pin").await, hidden);
    assert_eq!(shown_attributes(&world, "open").await["length"], 5);
}

#[tokio::test(start_paused = true)]
async fn a_reference_to_a_secret_checksum_needs_the_right_to_read_secrets() {
    let (world, _) = world(declared(), None).await;
    world.apply(stack("prod", "/prod", &[pin("text")])).await.unwrap();
    let dev = world.developer(&[allow("stacks:ListStacks", "stack:prod")]);
    let copying = stack("a-dev", "/dev-blobs", &[json!({ "name": "copy", "bytes": seal_of_pin() })]);
    assert_eq!(missing(world.apply_for(&dev, copying).await), ["stack-secrets:ReadStackSecrets stack:prod"]);
}

#[tokio::test(start_paused = true)]
async fn nothing_can_refer_to_the_checksum_of_the_secret_spelling() {
    let (world, _) = world(declared(), None).await;
    let copy = json!({ "name": "copy", "bytes": seal_of_pin() });
    let error = all_text(&world.apply(stack("prod", "/prod", &[pin("secretText"), copy])).await.unwrap_err());
    assert!(error.contains("which a blob with `secretText` never reports"), "{error}");
    assert!(error.contains("give that blob its secret as `text`, with `bits` 0600"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn a_plugin_can_tell_content_that_becomes_secret_from_a_new_secret() {
    let public = |text: &str| json!({ "name": "pin", "text": text });
    let mut earlier_secret = pin("text");
    earlier_secret["text"]["$value"] = "pin-0815".into();
    for (before, bits) in
        [(public(PIN), Some("0600")), (public("none"), Some("0600")), (earlier_secret, None)]
    {
        let (world, _) = world(declared(), None).await;
        world.apply(stack("prod", "/prod", &[before])).await.unwrap();
        world.apply(stack("prod", "/prod", &[pin("text")])).await.unwrap();
        assert_eq!(world.cloud().objects[&NativeId::from("pin")]["bits"].as_str(), bits);
    }
}

#[tokio::test(start_paused = true)]
async fn forgetting_secret_content_warns_that_discovery_can_read_it() {
    let (world, _) = world(declared(), None).await;
    world.apply(stack("prod", "/prod", &[pin("text")])).await.unwrap();
    let request = ForgetResources {
        project_id: None,
        resources: vec!["pin".to_owned()],
        simulate: true,
        options: RequestOptions::default(),
    };
    let warnings =
        world.control.state.forget_resources(&world.admin, &request).await.unwrap().planned.warnings;
    let warning =
        warnings.iter().find(|warning| warning.message.contains("state that reaches the blob")).unwrap();
    assert_eq!(
        warning.hint.as_deref(),
        Some("run `chmod 600` on `pin`, or apply it with `secretText` first")
    );
}

#[tokio::test(start_paused = true)]
async fn discovery_stores_no_checksum_of_private_content_and_nothing_of_a_nested_target() {
    let directory = tempfile::tempdir().unwrap();
    fs::create_dir(directory.path().join("nested")).unwrap();
    let (world, _) = world(declared(), None).await;
    world.apply(stack("outer", directory.path(), &[])).await.unwrap();
    world.apply(stack("inner", directory.path().join("nested"), &[])).await.unwrap();
    let blob =
        |name: &str, bits: &str| json!({ "name": name, "bits": bits, "text": "a", "seal": "b", "length": 1 });
    for (name, bits) in [("open", "0644"), ("own", "0640"), ("nested/theirs", "0644")] {
        world.cloud().objects.insert(name.into(), blob(name, bits));
    }
    let found = world.control.discovery.discover(&world.admin, None, Some("outer")).await.unwrap().found;
    let found: Vec<Json> = found.into_iter().map(|resource| resource.properties).collect();
    let open = json!({ "name": "open", "bits": "0644", "text": mask(), "seal": "b", "length": 1 });
    assert_eq!(found, [open, json!({ "name": "own", "bits": "0640", "text": mask() })]);
}

#[tokio::test(start_paused = true)]
async fn a_declared_directory_stays_out_of_formworks_files_and_within_the_operators_list() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);
    for (providers, variable) in
        [(vec!["acme".to_owned()], None), (Vec::new(), Some("FORMWORK_ALLOWED_PROVIDERS"))]
    {
        let host = HostAccess {
            paths: HostPaths::new(vec![path("data")], vec![path("shared")]),
            providers,
            variables: HostVariables { directories: "DIRECTORIES", ..HostVariables::default() },
            ..HostAccess::default()
        };
        let (world, _) = world(declared(), Some(host)).await;
        let private = all_text(&world.apply(stack("prod", path("data/keys"), &[])).await.unwrap_err());
        assert!(private.contains("has its `Dir` in Formwork's own data directory"), "{private}");

        let dev = world.developer(&[]);
        let other = all_text(&world.apply_for(&dev, stack("a-dev", path("other"), &[])).await.unwrap_err());
        assert!(other.contains(variable.unwrap_or("add the directory to `DIRECTORIES`")), "{other}");
        let listed = world.apply_for(&dev, stack("a-dev", path("shared/a"), &[])).await;
        assert_eq!(listed.is_ok(), variable.is_none(), "{listed:?}");
    }
}
