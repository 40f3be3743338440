//! A scan stores no free-form content. `extract` reads it, for those who may apply, and keeps credentials out of the code.

use crate::effects::allow;
use crate::hints::{BLOB, declared, stack, world};
use crate::world::World;
use formwork_control::{ExtractForma, ExtractFormat, InventoryQuery, Migration, Principal};
use formwork_core_model::{InstanceKey, Json, OperationErrorCode, mask};
use formwork_forma_model::extract::{
    ExtractRequest, ExtractWriter, Extracted, FoundResource, LinkContext, Loss, Observed, PackageShapes,
    Report, ResourceDescriptor, SecretsAs, Split,
};
use formwork_forma_model::versions::SchemaLocation;
use formwork_plugin::{FilterCondition, MatchFilter};
use formwork_store::backend::{Backend as _, Tables, Write};
use formwork_store::{Conversion as _, ListQuery, MemStore, Store as _, StoredObject};
use serde_json::json;
use std::convert::Infallible;
use std::sync::Arc;

const FOUND: &str = "forma_found";
const CANARY: &str = "password-of-another-team";

/// Writes the properties of each resource under its label, with a mask for each placeholder.
pub(crate) struct Properties;

impl ExtractWriter for Properties {
    fn platform_shapes(&self) -> Result<PackageShapes, String> {
        Err("it has no platform".to_owned())
    }

    fn platform_types(&self) -> Result<Vec<ResourceDescriptor>, String> {
        Ok(Vec::new())
    }

    fn link(&self, _: &mut [FoundResource], _: &[PackageShapes], _: &LinkContext<'_>) {}

    fn pkl(&self, _: &ExtractRequest<'_>) -> Extracted {
        Extracted { files: Vec::new(), reports: Vec::new() }
    }

    fn declarable(
        &self,
        all: Vec<FoundResource>,
        _: &[ResourceDescriptor],
        _: &mut Vec<Report>,
    ) -> Vec<FoundResource> {
        all
    }

    fn document(&self, request: &ExtractRequest<'_>, _: &[ResourceDescriptor], _: &mut Vec<Report>) -> Json {
        let written = |resource: &FoundResource| {
            let Ok(masked) =
                resource.properties.try_map::<_, Infallible>(&mut |_, _| Ok(Some(Observed::Plain(mask()))));
            (resource.label.to_string(), masked.and_then(Observed::into_plain).unwrap())
        };
        Json::Object(request.resources.iter().map(written).collect())
    }

    fn yaml(&self, document: &Json) -> Result<String, String> {
        Ok(document.to_string())
    }
}

fn blob(name: &str, bits: &str, text: &str) -> Json {
    json!({ "name": name, "bits": bits, "text": text })
}

/// A world whose target has these unmanaged blobs, which are discovered.
async fn scanned(blobs: &[Json]) -> (World, Arc<MemStore>) {
    let (world, store) = world(declared(), None).await;
    world.apply(stack("prod", "/prod", &[])).await.unwrap();
    for blob in blobs {
        put(&world, blob.clone());
    }
    world.discover().await;
    (world, store)
}

fn put(world: &World, blob: Json) {
    let name = blob["name"].as_str().unwrap().into();
    world.cloud().objects.insert(name, blob);
}

async fn records(store: &MemStore) -> Vec<StoredObject> {
    store.reader().objects(&ListQuery::of_type(FOUND)).await.unwrap().items
}

/// The extracted properties by label, and the reported losses.
async fn extract(world: &World, principal: &Principal) -> (Json, Vec<Loss>) {
    let request = ExtractForma {
        project_id: None,
        query: Some("managed:false".to_owned()),
        split: Split::None,
        new_stack: "found".to_owned(),
        format: ExtractFormat::Json,
        location: SchemaLocation::Local,
        secrets: SecretsAs::Asked,
    };
    let Extracted { files, reports } =
        world.control.extractor.extract(principal, request).await.unwrap().forma;
    (serde_json::from_str(&files[0].text).unwrap(), reports.into_iter().map(|report| report.loss).collect())
}

#[tokio::test(start_paused = true)]
async fn content_is_not_stored_and_is_listed_as_unknown() {
    let mut function = blob("fn", "0644", CANARY);
    function["environment"] = json!({ "variables": { "LOGIN": CANARY } });
    function["tags"] = json!({ "team": "web" });
    let (world, store) = scanned(&[function]).await;

    assert!(!records(&store).await[0].doc.to_string().contains(CANARY));
    let query = InventoryQuery { project_id: None, query: Some("tag:team=web".to_owned()) };
    let listed = world.control.inventory.resources(&world.admin, &query).await.unwrap().remove(0);
    let listed = listed.resource.properties.unwrap();
    assert_eq!([&listed["name"], &listed["text"], &listed["environment"]], [&json!("fn"), &mask(), &mask()]);
}

#[tokio::test(start_paused = true)]
async fn filters_and_labels_see_the_content_before_it_is_dropped() {
    let (world, _) = scanned(&[]).await;
    let condition = FilterCondition { property_path: "$.text".to_owned(), property_value: "skip".to_owned() };
    world.cloud().filters =
        vec![MatchFilter { resource_types: vec![BLOB.to_owned()], conditions: vec![condition] }];
    world.cloud().labels.default_query = "$.text".to_owned();
    put(&world, blob("a", "0644", "skip"));
    put(&world, blob("b", "0644", "motd"));
    world.discover().await;
    assert_eq!(world.listed("managed:false").await, ["motd=b"]);
}

#[tokio::test(start_paused = true)]
async fn extract_writes_the_present_content() {
    let (world, _) = scanned(&[blob("motd", "0644", "old")]).await;
    put(&world, blob("motd", "0644", "new"));
    assert_eq!(extract(&world, &world.admin).await, (json!({ "motd": blob("motd", "0644", "new") }), vec![]));
}

#[tokio::test(start_paused = true)]
async fn extract_keeps_private_content_and_credentials_out_of_the_code() {
    let mut function = blob("fn", "0644", "code");
    function["variables"] = json!({ "TABLE": "orders", "API_TOKEN": CANARY });
    let env = blob("env", "0644", &format!("DB_PASSWORD={CANARY}"));
    let (world, _) =
        scanned(&[blob("own", "0600", CANARY), blob("shared", "0640", CANARY), env, function]).await;

    let (written, _) = extract(&world, &world.admin).await;
    assert_eq!(["own", "shared", "env"].map(|label| &written[label]["text"]), [&mask(); 3]);
    assert_eq!(written["fn"]["variables"], json!({ "TABLE": "orders", "API_TOKEN": mask() }));
}

#[tokio::test(start_paused = true)]
async fn extract_conceals_a_managed_secret_that_was_copied_after_the_scan() {
    let (world, _) = scanned(&[blob("copy", "0644", "old")]).await;
    let secret = json!({ "$value": CANARY, "$visibility": "Opaque", "$strategy": "Update" });
    world.apply(stack("prod", "/prod", &[json!({ "name": "pin", "text": secret })])).await.unwrap();
    put(&world, blob("copy", "0644", CANARY));
    assert_eq!(extract(&world, &world.admin).await.0["copy"]["text"], mask());
}

#[tokio::test(start_paused = true)]
async fn extract_fails_for_content_if_the_caller_may_not_apply() {
    let (world, _) = scanned(&[blob("motd", "0644", "hello")]).await;
    let viewer = world.caller("viewer", &[allow("stacks:ListStacks", "stack:*")]);
    assert_eq!(extract(&world, &viewer).await, (json!({}), vec![Loss::Unreadable]));
}

#[tokio::test(start_paused = true)]
async fn extract_fails_for_content_that_cannot_be_read() {
    let (world, _) = scanned(&[blob("motd", "0644", "hello")]).await;
    world.cloud().refusal = Some(OperationErrorCode::AccessDenied);
    assert_eq!(extract(&world, &world.admin).await, (json!({}), vec![Loss::Unreadable]));
}

#[tokio::test(start_paused = true)]
async fn the_migration_gives_an_earlier_record_the_form_of_a_new_one() {
    let found = blob("motd", "0644", CANARY);
    let (_world, store) = scanned(std::slice::from_ref(&found)).await;
    let present = records(&store).await.remove(0);
    let mut earlier = present.clone();
    earlier.doc["properties"] = json!({ "p": found });
    earlier.doc.as_object_mut().unwrap().shift_remove("withheld");

    let migrate = move |tables: &mut dyn Tables| {
        tables.update_object(&earlier)?;
        Migration.convert_object(tables, &InstanceKey::from_bytes([3; 32]), earlier)
    };
    store.write(Write { doing: "migrating", stacks: Vec::new(), is_dry_run: false }, migrate).await.unwrap();
    assert!(Migration.object_types().contains(&FOUND));
    assert_eq!(records(&store).await[0].doc, present.doc);
}
