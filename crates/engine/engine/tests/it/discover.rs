//! Discovery of unmanaged objects.

use crate::common;

use common::World;
use formwork_core_model::provider_work::DISCOVERY_ACTOR;
use formwork_core_model::{
    Catalog, Discovery, DiscoveryHints, Json, Kind, ListParameter, NativeId, Parent, PluginHints,
    PropertySchema, Schema, TypeCapabilities, TypeName, TypeRules,
};
use formwork_engine::{DiscoverRequest, Discoveries, Engine, NoHooks, Registry};
use formwork_plugin::{
    FilterCondition, LabelConfig, ListResult, MatchFilter, Operation, OperationErrorCode, PluginError,
};
use formwork_scripted_plugin::{Cloud, How, ScriptedPlugin};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

const BUCKET: &str = "C::S::Bucket";
const ITEM: &str = "C::S::Item";
const KEY: &str = "C::S::Key";

/// A cloud of buckets, items in them, and keys that cannot be listed.
fn cloud(objects: &[(&str, &str, Json)]) -> Arc<ScriptedPlugin> {
    let system = FilterCondition { property_path: "$.System".to_owned(), property_value: "true".to_owned() };
    let died = || Err(PluginError::Lost { namespace: "C".into(), reason: "it died".into() });
    let cloud = Cloud {
        objects: objects.iter().map(|(_, id, value)| ((*id).into(), value.clone())).collect(),
        types: objects.iter().map(|(kind, id, _)| ((*id).into(), (*kind).into())).collect(),
        max_page_size: Some(2),
        on_list: Some(Box::new(move |request| (request.resource_type.as_str() == KEY).then(died))),
        labels: LabelConfig { default_query: "$.Name".to_owned(), ..LabelConfig::default() },
        filters: vec![MatchFilter { resource_types: vec![BUCKET.to_owned()], conditions: vec![system] }],
        ..Cloud::default()
    };
    ScriptedPlugin::new("C", cloud)
}

fn throttling_reads(objects: &[(&str, &str, Json)], times: usize) -> Arc<ScriptedPlugin> {
    let plugin = cloud(objects);
    for _ in 0..times {
        plugin.next(Operation::Read, "", How::Refuse(OperationErrorCode::Throttling, "slow down".to_owned()));
    }
    plugin
}

fn throttling_lists(objects: &[(&str, &str, Json)], times: usize) -> Arc<ScriptedPlugin> {
    let plugin = cloud(objects);
    let mut refusals =
        (0..times).map(|_| Ok(ListResult::failure(OperationErrorCode::Throttling, "slow down")));
    plugin.cloud().on_list = Some(Box::new(move |_| refusals.next()));
    plugin
}

/// A cloud whose empty pages name these tokens in turn, for ever. `new` stands for a different token each time.
fn paging_for_ever(tokens: Vec<&'static str>) -> Arc<ScriptedPlugin> {
    let plugin = cloud(&buckets());
    let mut pages = tokens.into_iter().cycle().enumerate().map(|(page, token)| {
        let next = if token == "new" { format!("page {page}") } else { token.to_owned() };
        Ok(ListResult::page(Vec::new(), Some(next)))
    });
    plugin.cloud().on_list = Some(Box::new(move |_| pages.next()));
    plugin
}

struct Rules {
    schema: Arc<Schema>,
    capabilities: TypeCapabilities,
    discovery: Discovery,
}

impl TypeRules for Rules {
    fn schema(&self) -> &Arc<Schema> {
        &self.schema
    }

    fn capabilities(&self) -> &TypeCapabilities {
        &self.capabilities
    }

    fn discovery(&self) -> Option<&Discovery> {
        Some(&self.discovery)
    }
}

struct Types;

impl Catalog for Types {
    fn get(&self, name: &TypeName) -> Option<Arc<dyn TypeRules>> {
        let below = |parent: &str, property: &str| Parent {
            type_name: parent.into(),
            list_parameters: vec![ListParameter {
                parent_property: property.into(),
                parameter: "BucketName".into(),
            }],
        };
        let parent = match name.as_str() {
            ITEM => Some(below(BUCKET, "Name")),
            "C::S::Pod" => Some(below(BUCKET, "metadata.name")),
            "C::S::Part" => Some(below(KEY, "Name")),
            _ => None,
        };
        let mut secret = PropertySchema::new(Kind::String, "");
        secret.hint.opaque = true;
        let properties = [("Secret".into(), secret)].into_iter().collect();
        let schema = Arc::new(Schema { type_name: name.clone(), doc: "".into(), properties });
        Some(Arc::new(Rules {
            schema,
            capabilities: TypeCapabilities::of_plugin(),
            discovery: Discovery { parent },
        }))
    }

    fn names(&self) -> Vec<TypeName> {
        [BUCKET, ITEM, KEY].map(Into::into).to_vec()
    }
}

fn engine(world: &World, cloud: Arc<ScriptedPlugin>, hints: DiscoveryHints) -> Arc<Engine> {
    let mut all = PluginHints::default();
    *all.discovery_mut() = hints;
    let registry = Registry::new().with_hints(Arc::new(all));
    let types = [BUCKET, ITEM, KEY, "C::S::Part", "C::S::Pod"].map(Into::into);
    registry.register(cloud, types).expect("the types are free");
    world.engine_with("owner-1", Arc::new(NoHooks), Arc::new(registry))
}

fn request(types: &[&str], managed: &[(&str, &str)]) -> DiscoverRequest {
    DiscoverRequest {
        project: "project".into(),
        actor: "actor".into(),
        trace: None,
        target: None,
        types: types.iter().map(|name| (*name).into()).collect(),
        catalog: Arc::new(Types),
        labels: BTreeMap::new(),
        expected: BTreeSet::new(),
        secret_paths: formwork_engine::FormerSecrets::default(),
        managed: managed.iter().map(|(kind, id)| ((*kind).into(), (*id).into())).collect::<BTreeSet<_>>(),
    }
}

async fn discover(cloud: Arc<ScriptedPlugin>, types: &[&str], managed: &[(&str, &str)]) -> Discoveries {
    scan(cloud, request(types, managed), DiscoveryHints::default()).await
}

async fn scan(cloud: Arc<ScriptedPlugin>, request: DiscoverRequest, hints: DiscoveryHints) -> Discoveries {
    let world = World::new();
    let found = engine(&world, cloud.clone(), hints).discover(request).await;
    let writes = [Operation::Create, Operation::Update, Operation::Delete].map(|write| cloud.calls(write));
    assert_eq!(writes, [0; 3], "discovery changes nothing");
    found
}

fn labels(found: &Discoveries) -> Vec<&str> {
    found.found.iter().map(|one| one.label.as_str()).collect()
}

fn buckets() -> Vec<(&'static str, &'static str, Json)> {
    vec![
        (BUCKET, "b1", json!({ "Name": "logs", "Secret": "hush" })),
        (BUCKET, "b2", json!({ "Name": "pictures" })),
        (BUCKET, "b3", json!({ "Name": "system", "System": true })),
        (BUCKET, "b4", json!({ "Name": "logs" })),
        (ITEM, "i1", json!({ "BucketName": "logs", "Name": "today" })),
        (ITEM, "i2", json!({ "BucketName": "pictures", "Name": "cat" })),
        (ITEM, "i3", json!({ "BucketName": "system", "Name": "x" })),
    ]
}

#[tokio::test(start_paused = true)]
async fn what_no_row_stands_for_is_found_page_by_page_and_passed_over_where_a_filter_says() {
    let found = discover(cloud(&buckets()), &[BUCKET], &[(BUCKET, "b2")]).await;
    assert_eq!(labels(&found), ["logs", "logs-2"]);
    assert_eq!(found.left_out, []);
    let text = serde_json::to_string(&found.found[0].properties).expect("it serialises");
    assert!(text.contains("logs") && !text.contains("hush"), "{text}");
}

#[tokio::test(start_paused = true)]
async fn children_are_listed_below_each_parent_whether_that_is_asked_for_or_not() {
    let found = discover(cloud(&buckets()), &[ITEM], &[(BUCKET, "b2")]).await;
    // Two buckets have one name, so the plugin names one item twice; it is found once.
    assert_eq!(labels(&found), ["today", "cat", "x"]);
    let parents: Vec<_> = found.found.iter().map(|one| one.parent.clone().expect("it has one").1).collect();
    assert_eq!(parents, ["b1", "b2", "b3"].map(NativeId::from));
}

#[tokio::test(start_paused = true)]
async fn a_type_that_cannot_be_listed_is_left_out_with_what_is_below_it_and_nothing_else() {
    let found = discover(cloud(&buckets()), &["C::S::Part", BUCKET], &[]).await;
    let left_out: Vec<_> =
        found.left_out.iter().map(|one| (one.type_name.as_str(), one.failure.message.as_str())).collect();
    assert_eq!(left_out.len(), 2);
    assert!(left_out[0].0 == KEY && left_out[0].1.contains("it died"), "{left_out:?}");
    assert_eq!(found.left_out[1].failure.code, "PARENT_NOT_LISTED");
    assert_eq!(left_out[1], ("C::S::Part", "its parent `C::S::Key` could not be listed"));
    assert_eq!(labels(&found), ["logs", "pictures", "logs-2"]);
}

#[tokio::test(start_paused = true)]
async fn a_provider_that_throttles_is_asked_again_and_what_is_gone_is_left_out() {
    let mut objects = buckets();
    objects.push((BUCKET, "b0", Json::Null));
    let cloud = throttling_reads(&objects, 2);
    let began = tokio::time::Instant::now();
    let found = discover(cloud, &[BUCKET], &[]).await;
    assert_eq!(labels(&found), ["logs", "pictures", "logs-2"]);
    assert_eq!(found.left_out, []);
    assert!(began.elapsed() >= Duration::from_millis(500));
    let cloud = throttling_reads(&objects, 100);
    assert_eq!(discover(cloud, &[BUCKET], &[]).await.left_out[0].failure.code, "THROTTLING");
    let cloud = throttling_lists(&objects, 2);
    assert_eq!(labels(&discover(cloud, &[BUCKET], &[]).await), ["logs", "pictures", "logs-2"]);
    let cloud = throttling_lists(&objects, 100);
    let failure = &discover(cloud, &[BUCKET], &[]).await.left_out[0].failure;
    assert_eq!((&*failure.code, &*failure.message), ("THROTTLING", "slow down"));
}

#[tokio::test(start_paused = true)]
async fn pages_without_an_end_and_queries_that_are_none_are_told() {
    let again = "pagination does not end: a page token was repeated";
    let more = "pagination does not end: the limit of 10000 pages was reached";
    for (tokens, message) in [(vec!["a"], again), (vec!["a", "b"], again), (vec!["new"], more)] {
        let cloud = paging_for_ever(tokens);
        let found = discover(cloud, &[BUCKET], &[]).await;
        let failure = &found.left_out[0].failure;
        assert_eq!((&*failure.code, &*failure.message), ("LIST_INCOMPLETE", message));
    }
    let plugin = cloud(&buckets());
    plugin.cloud().labels.default_query = "$.[".to_owned();
    let found = discover(plugin, &[BUCKET], &[]).await;
    assert!(found.left_out[0].failure.message.starts_with("`$.[` is not a valid JSONPath: "));
    assert_eq!(found.found, []);
}

#[tokio::test(start_paused = true)]
async fn a_dotted_parent_property_gives_its_list_parameter() {
    let objects = [
        (BUCKET, "b1", json!({ "metadata": { "name": "one" } })),
        (BUCKET, "b2", json!({ "metadata": { "name": "two" } })),
        ("C::S::Pod", "p1", json!({ "BucketName": "one" })),
        ("C::S::Pod", "p2", json!({ "BucketName": "two" })),
    ];
    let found = discover(cloud(&objects), &["C::S::Pod"], &[]).await;
    let parents: Vec<_> = found.found.iter().map(|one| one.parent.clone().expect("it has one").1).collect();
    assert_eq!(parents, ["b1", "b2"].map(NativeId::from));
}

#[tokio::test(start_paused = true)]
async fn a_parent_whose_list_fails_does_not_hide_the_children_of_the_others() {
    let plugin = cloud(&buckets());
    plugin.cloud().on_list = Some(Box::new(|request| {
        let is_denied = request.list_parameters.get("BucketName") == Some(&json!("pictures"));
        is_denied.then(|| Ok(ListResult::failure(OperationErrorCode::AccessDenied, "denied")))
    }));
    let found = discover(plugin, &[ITEM], &[]).await;
    assert_eq!(labels(&found), ["today", "x"]);
    assert_eq!(found.left_out[0].type_name.as_str(), ITEM);
}

#[tokio::test(start_paused = true)]
async fn ten_times_the_objects_take_ten_times_the_calls_and_each_shows_in_the_progress() {
    for count in [10, 100] {
        let ids: Vec<_> = (0..count).map(|number| (format!("b{number}"), format!("i{number}"))).collect();
        let mut objects = Vec::new();
        for (bucket, item) in &ids {
            objects.push((BUCKET, bucket.as_str(), json!({ "Name": bucket })));
            objects.push((ITEM, item.as_str(), json!({ "BucketName": bucket })));
        }
        let plugin = cloud(&objects);
        let recorder = formwork_engine::progress::Recorder::start();
        recorder.record(Box::pin(discover(plugin.clone(), &[BUCKET, ITEM], &[]))).await;
        assert_eq!(plugin.calls(Operation::Read), 2 * ids.len());
        // Two reads and a list for each bucket, the list of buckets, and the two types.
        assert_eq!(recorder.snapshot().reads[0].done, 3 * count + 3);
    }
}

#[tokio::test(start_paused = true)]
async fn a_list_that_fails_halfway_is_incomplete_and_keeps_what_it_got() {
    let plugin = cloud(&buckets());
    plugin.cloud().on_list = Some(Box::new(|request| {
        request
            .page_token
            .as_ref()
            .map(|_| Ok(ListResult::failure(OperationErrorCode::AccessDenied, "denied")))
    }));
    let found = discover(plugin, &[BUCKET], &[]).await;
    assert_eq!((labels(&found), &*found.left_out[0].failure.message), (vec!["logs", "pictures"], "denied"));
}

#[tokio::test(start_paused = true)]
async fn a_read_decides_whether_an_expected_object_that_is_not_listed_is_gone() {
    for (id, is_denied, expected) in [("b1", false, (1, 0)), ("b1", true, (0, 1)), ("gone", false, (0, 0))] {
        let plugin = cloud(&buckets());
        plugin.cloud().on_list = Some(Box::new(|_| Some(Ok(ListResult::page(Vec::new(), None)))));
        if is_denied {
            plugin.next(
                Operation::Read,
                "",
                How::Refuse(OperationErrorCode::AccessDenied, "denied".to_owned()),
            );
        }
        let request =
            DiscoverRequest { expected: [(BUCKET.into(), id.into())].into(), ..request(&[BUCKET], &[]) };
        let found = scan(plugin, request, DiscoveryHints::default()).await;
        assert_eq!((found.found.len(), found.left_out.len()), expected, "{id}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_regular_scan_uses_a_fifth_of_an_accounts_limit_and_a_requested_one_most_of_it() {
    // The list counts as two reads, and there are four objects.
    for (actor, seconds) in [(DISCOVERY_ACTOR, 12), ("ada", 3)] {
        let hints =
            DiscoveryHints { read_millis: [(BUCKET.into(), 400)].into(), ..DiscoveryHints::default() };
        let began = tokio::time::Instant::now();
        scan(cloud(&buckets()), DiscoverRequest { actor: actor.into(), ..request(&[BUCKET], &[]) }, hints)
            .await;
        assert_eq!(began.elapsed().as_secs(), seconds);
    }
}
