//! The console's views of the state, its links, and the events about drift.

use crate::world::{Cloud, World, forma};
use crate::{MINUTE, Paused};
use formwork_control::{
    DestroySelector, DriftFound, EnvironmentName, GraphQuery, Principal, ResourceFilter, StackFilter,
    StackStatus,
};
use formwork_core_model::{ErrorCode, Json, OperationErrorCode, Secret};
use formwork_plugin::Operation;
use formwork_scripted_plugin::How;
use formwork_store::{ListQuery, MemOptions, MemStore, Store};
use serde_json::json;
use std::sync::Arc;
use tokio::time::{Instant, sleep};

fn allow(action: &str, stack: &str) -> Json {
    json!({ "effect": "Allow", "action": [action], "resource": [format!("srn:*:stack:{stack}")] })
}

impl World {
    pub(crate) async fn directory_admin(&self) -> Principal {
        let token = Secret::new("sk_admin".to_owned());
        self.control.tokens.admin_token(&token, "here").await.unwrap();
        let admin = self.control.authentication.authenticate(&token).await.unwrap();
        Principal { default_project: Some(self.project.clone()), ..admin }
    }

    /// Each drifted resource, with whether it is gone.
    async fn drifted_for(&self, principal: &Principal) -> Vec<(String, bool)> {
        let filter = ResourceFilter { drifted: true, ..ResourceFilter::default() };
        let found =
            self.control.overview.resources(principal, &filter, 100, 0).await.unwrap().items.into_iter();
        found.map(|(entry, drift)| (entry.label, matches!(drift.unwrap().found, DriftFound::Gone))).collect()
    }
}

#[tokio::test(start_paused = true)]
async fn stacks_come_in_pages_and_can_be_filtered() {
    let world = World::with(Cloud::default(), forma("web", 2)).await;
    for stack in ["db", "cache"] {
        let mut request = world.request(forma(stack, 1));
        request.options.environment = Some(EnvironmentName::new("prod").unwrap());
        let applied = world.control.formae.apply(&world.admin, request).await.unwrap();
        world.succeeds(&applied.operation.unwrap()).await;
    }
    world.put("db0", "edited");
    world.sync().await;
    let refusal = How::Refuse(OperationErrorCode::InvalidRequest, "no".to_owned());
    world.provider.next(Operation::Create, "web2", refusal);
    let applied = world.control.formae.apply(&world.admin, world.request(forma("web", 3))).await;
    world.control.operations.wait(&applied.unwrap().operation.unwrap()).await.unwrap();
    let reader = world.caller("ada", &[allow("stacks:ListStacks", "db")]);
    let page = async |principal, filter: StackFilter, offset| {
        let found = world.control.overview.stack_page(principal, &filter, 2, offset).await.unwrap();
        json!([found.total, found.items.iter().map(|stack| &stack.name).collect::<Vec<_>>()])
    };
    let all = StackFilter::default;
    let of_prod = || StackFilter { environment: Some("prod".to_owned()), ..all() };
    let that_are = |status| StackFilter { status: Some(status), ..all() };

    assert_eq!(page(&world.admin, all(), 1).await, json!([3, ["db", "web"]]));
    assert_eq!(page(&world.admin, of_prod(), 0).await, json!([2, ["cache", "db"]]));
    assert_eq!(page(&world.admin, that_are(StackStatus::Drifted), 0).await, json!([1, ["db"]]));
    assert_eq!(page(&world.admin, that_are(StackStatus::Failed), 0).await, json!([1, ["web"]]));
    let search = StackFilter { search: Some("WE".to_owned()), ..all() };
    assert_eq!(page(&world.admin, search, 0).await, json!([1, ["web"]]));
    let missing = StackFilter { stack: Some("d".to_owned()), ..all() };
    assert_eq!(page(&world.admin, missing, 0).await, json!([0, []]));
    // A total counts only what the caller may see.
    assert_eq!(page(&reader, of_prod(), 0).await, json!([1, ["db"]]));
    assert_eq!(page(&reader, that_are(StackStatus::Drifted), 0).await, json!([0, []]));
}

#[tokio::test(start_paused = true)]
async fn the_last_sync_is_shown_without_a_call_to_those_who_may_plan() {
    let world = World::with(Cloud::default(), forma("web", 4)).await;
    world.apply(forma("db", 1)).await.unwrap();
    world.put("web1", "edited");
    world.cloud().objects.remove("web2");
    world.sync().await;
    world.cloud().calls = 0;
    let overview = &world.control.overview;
    let sizes = async |principal| {
        let stacks = overview.stacks(principal, None).await.unwrap().into_iter();
        stacks
            .map(|stack| json!([stack.name, stack.resources, stack.drifted, stack.last_operation.is_some()]))
            .collect::<Json>()
    };
    assert_eq!(sizes(&world.admin).await, json!([["db", 1, 0, true], ["web", 4, 2, true]]));
    assert_eq!(world.drifted_for(&world.admin).await, [("web1".into(), false), ("web2".into(), true)]);
    let reader = world.caller("ada", &[allow("stacks:ListStacks", "web")]);
    assert_eq!(sizes(&reader).await, json!([["web", 4, null, true]]));
    assert_eq!(world.drifted_for(&reader).await, []);

    let search = ResourceFilter { search: Some("B0".to_owned()), ..ResourceFilter::default() };
    let second = overview.resources(&world.admin, &search, 1, 1).await.unwrap();
    assert_eq!((second.total, second.items[0].0.label.as_str()), (2, "web0"));
    assert_eq!(overview.resources(&reader, &search, 1, 0).await.unwrap().total, 1);

    let mut typed = ResourceFilter { type_name: Some("MEM::Test".to_owned()), ..ResourceFilter::default() };
    assert_eq!(overview.resources(&world.admin, &typed, 1, 0).await.unwrap().total, 0);
    typed.type_name = Some("MEM::Test::Thing".to_owned());
    assert_eq!(overview.resources(&world.admin, &typed, 1, 0).await.unwrap().total, 5);
    for (caller, expected) in [(&world.admin, vec!["web1", "web2"]), (&reader, Vec::new())] {
        let listed = overview.resources(caller, &typed, 100, 0).await.unwrap().items;
        let marked = listed.iter().filter(|(_, drift)| drift.is_some());
        assert_eq!(marked.map(|(entry, _)| entry.label.as_str()).collect::<Vec<_>>(), expected);
        let query = GraphQuery { stack: "web", ..GraphQuery::default() };
        let nodes = overview.graph(caller, query).await.unwrap().nodes;
        let marked = nodes.iter().filter(|node| node.drift.is_some());
        assert_eq!(marked.filter_map(|node| node.label.as_deref()).collect::<Vec<_>>(), expected);
    }
    assert_eq!(world.cloud().calls, 0);

    let mut repair = world.request(forma("web", 4));
    repair.options.force = true;
    world.succeeds(&world.control.formae.apply(&world.admin, repair).await.unwrap().operation.unwrap()).await;
    assert_eq!(world.drifted_for(&world.admin).await, [], "an apply ends the drift, before any sync");
}

#[tokio::test(start_paused = true)]
async fn a_graph_has_200_nodes_or_all_and_none_of_a_hidden_stack() {
    let world = World::with(Cloud::default(), forma("web", 203)).await;
    let mut app = forma("app", 2);
    app["Resources"][0]["Properties"]["uses"] = forma("web", 2)["Resources"][1]["Properties"]["uses"].clone();
    world.apply(app).await.unwrap();
    let overview = &world.control.overview;
    let shape = async |principal, stack, around| {
        let graph =
            overview.graph(principal, GraphQuery { stack, around, ..GraphQuery::default() }).await.unwrap();
        (graph.nodes.len(), graph.edges.len(), graph.omitted, graph.nodes[0].count)
    };
    assert_eq!(shape(&world.admin, "app", None).await, (2, 1, 0, 1));
    assert_eq!(shape(&world.admin, "web", None).await, (1, 0, 0, 203));
    assert_eq!(shape(&world.admin, "app", Some("app0")).await, (3, 2, 0, 1));
    assert_eq!(shape(&world.admin, "web", Some("web0")).await, (200, 199, 4, 1));

    let [of_app, of_web] = ["app", "web"].map(|name| world.caller(name, &[allow("stacks:ListStacks", name)]));
    assert_eq!(shape(&of_app, "app", Some("app0")).await, (2, 1, 0, 1));
    assert_eq!(shape(&of_web, "web", Some("web0")).await, (200, 199, 3, 1));
    let whole = GraphQuery { stack: "web", all: true, ..GraphQuery::default() };
    assert_eq!(overview.graph(&of_app, whole).await.unwrap_err().code, ErrorCode::ResourceNotFound);
    let graph = overview.graph(&of_web, whole).await.unwrap();
    assert_eq!((graph.nodes.len(), graph.edges.len(), graph.omitted), (203, 202, 0));
}

#[tokio::test(start_paused = true)]
async fn a_link_works_for_a_minute() {
    let world = World::with(Cloud::default(), forma("web", 1)).await;
    let admin = world.directory_admin().await;
    let sign_in = &world.control.sign_in;
    let first = sign_in.create_link(&admin, "here").await.unwrap();
    let second = sign_in.create_link(&admin, "here").await.unwrap();
    sleep(MINUTE * 59 / 60).await;
    sign_in.redeem_link(&first, "here").await.unwrap();
    sleep(MINUTE / 60).await;
    assert_eq!(sign_in.redeem_link(&second, "here").await.unwrap_err().code, ErrorCode::Unauthorized);
}

#[tokio::test(start_paused = true)]
async fn drift_is_announced_once_and_without_values() {
    let clock = Arc::new(Paused(Instant::now()));
    let store = Arc::new(MemStore::new(MemOptions { clock: clock.clone(), ..MemOptions::default() }));
    let world = World::over(store.clone(), clock, Cloud::default()).await;
    world.apply(forma("web", 3)).await.unwrap();
    let webhook = json!({ "name": "w", "url": "https://example.org", "events": ["stacks.drift.*"] });
    world.control.resources.create(&world.directory_admin().await, &"webhook".into(), webhook).await.unwrap();
    let stored = async |type_name: &str| {
        let query = ListQuery {
            type_name: type_name.into(),
            projects: Vec::new(),
            linked: None,
            limit: 9,
            offset: 0,
        };
        store.reader().objects(&query).await.unwrap().items
    };
    let announced = async || {
        world.sync().await;
        let deliveries = stored("webhook_delivery").await;
        assert!(deliveries.iter().all(|delivery| !delivery.doc.to_string().contains("edited")));
        deliveries
            .iter()
            .map(|delivery| delivery.doc["system"]["body"]["data"]["summary"].clone())
            .collect::<Vec<_>>()
    };
    assert_eq!(announced().await.len(), 0);
    world.put("web1", "edited");
    world.cloud().objects.remove("web2");
    for _ in 0..2 {
        assert_eq!(announced().await, ["New drift in web: web1 was changed, web2 was deleted"]);
    }
    let declared = json!({ "name": "web1", "value": "declared", "uses": "web0" });
    world.cloud().objects.insert("web1".into(), declared);
    assert_eq!(announced().await.len(), 1);
    world.put("web1", "edited");
    assert!(announced().await.contains(&json!("New drift in web: web1 was changed")));
    assert_eq!(stored("known_drift").await.len(), 1);
    world.destroy(DestroySelector::Stack("web".to_owned())).await;
    assert_eq!(stored("known_drift").await.len(), 0);
}
