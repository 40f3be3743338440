//! The indexes over stacks, and the reads of several records at once.

use super::World;
use super::given::{begin, begun, deleted, event, id, live, object, settle};
use crate::{
    DomainTx, HistoryEntry, HistoryKey, KeyRange, NewObject, ObjectChange, STACK_LABEL_KEY, STACK_TYPE,
    StackFacet, Store, UniqueKey, Unit, UseFilter,
};
use formwork_core_model::{Json, Row, StackId};
use serde_json::json;

/// Stores the record of a stack whose id is its label.
async fn add_stack(store: &dyn Store, project: &str, label: &str, doc: Json) {
    let record = NewObject {
        type_name: STACK_TYPE.to_owned(),
        doc,
        keys: vec![UniqueKey { key: STACK_LABEL_KEY.to_owned(), value: label.to_owned() }],
        ..object(label, Some(project), None)
    };
    let job = Box::new(move |tx: &mut dyn DomainTx| tx.insert(record).map(|_| Json::Null));
    store.domain(None, None, job).await.unwrap();
}

fn at(id: &str, stack: &str, target: &str) -> Row {
    let mut row = live(id, stack, &[]);
    row.current.as_mut().unwrap().target.name = target.into();
    row
}

/// The entries of the project `proj`, each as `LABEL@TARGET`.
async fn uses(store: &dyn Store, filter: UseFilter) -> Vec<String> {
    let found = store.reader().target_uses(&"proj".into(), filter).await.unwrap();
    found.into_iter().map(|used| format!("{}@{}", used.label.unwrap(), used.at.target)).collect()
}

/// The entry stays while any row has it, and follows a row into another stack.
pub async fn a_stack_uses_a_target_until_its_last_row_leaves(world: &dyn World) {
    let store = &*world.store();
    for (project, label) in [("proj", "a"), ("proj", "b"), ("other", "c")] {
        add_stack(store, project, label, json!({})).await;
    }
    settle(store, "1", "a", vec![at("r", "a", "x"), at("s", "a", "x"), at("t", "a", "y")]).await;
    settle(store, "2", "c", vec![at("u", "c", "x")]).await;
    let at_x = || UseFilter::Targets(vec!["x".into()]);
    assert_eq!(uses(store, at_x()).await, ["a@x"]);
    assert_eq!(uses(store, UseFilter::Types(vec!["type".into()])).await, ["a@x", "a@y"]);

    settle(store, "3", "a", vec![deleted(at("r", "a", "x")), at("s", "a", "x"), at("t", "a", "z")]).await;
    assert_eq!(uses(store, UseFilter::Stacks(vec!["a".into()])).await, ["a@x", "a@z"]);
    assert_eq!(store.reader().used_targets().await.unwrap(), ["x".into(), "z".into()]);
    assert_eq!(store.reader().used_types().await.unwrap(), ["type".into()]);

    let guard = begun(store, begin("4", &["a", "b"])).await;
    store.commit(&guard, Unit { rows: vec![at("s", "b", "x")], ..Unit::default() }).await.unwrap();
    assert_eq!(uses(store, at_x()).await, ["b@x"]);
}

/// The writer of the record names no link.
pub async fn a_stack_is_found_by_the_facets_of_its_last_write(world: &dyn World) {
    let store = &*world.store();
    let doc = json!({ "lookups": [{ "Name": "db" }], "source_file": "app.pkl" });
    add_stack(store, "proj", "app", doc.clone()).await;
    add_stack(store, "other", "foreign", doc).await;
    add_stack(store, "proj", "db", json!({})).await;
    let reader = store.reader();
    let query = StackFacet::LooksUp("db").query(&"proj".into());
    let found = reader.objects(&query).await.unwrap();
    assert_eq!((found.total, found.items[0].id.as_str()), (1, "app"));

    let doc = json!({ "source_file": "app.pkl" });
    let change =
        ObjectChange { id: "app".to_owned(), expected_version: None, doc, keys: vec![], links: vec![] };
    let job = Box::new(move |tx: &mut dyn DomainTx| tx.update(change).map(|_| Json::Null));
    store.domain(None, None, job).await.unwrap();
    assert_eq!(reader.objects(&query).await.unwrap().total, 0);
    let query = StackFacet::File("app.pkl").query(&"proj".into()).page(0, 0);
    assert_eq!(reader.objects(&query).await.unwrap().total, 1);
}

/// The range starts at a value, and ends with its project.
pub async fn the_values_of_a_key_come_in_order(world: &dyn World) {
    let store = &*world.store();
    for (project, label) in [("proj", "c"), ("proj", "B"), ("proj", "a"), ("proj", "d"), ("zone", "e")] {
        add_stack(store, project, label, json!({})).await;
    }
    for (from, limit, expected) in [("", 2, ["B", "a"]), ("c", usize::MAX, ["c", "d"])] {
        let all = KeyRange::all(&"proj".into(), STACK_TYPE, STACK_LABEL_KEY);
        let range = KeyRange { from: from.to_owned(), limit, ..all };
        let found = store.reader().key_range(range).await.unwrap();
        assert_eq!(found, expected.map(|label| (label.to_owned(), label.to_owned())));
    }
}

/// Also with more values than one statement takes.
pub async fn a_read_of_several_gives_the_same_as_single_reads(world: &dyn World) {
    let store = &*world.store();
    let reader = store.reader();
    add_stack(store, "proj", "a", json!({})).await;
    settle(store, "1", "a", vec![live("s", "a", &[]), live("r", "a", &[])]).await;
    settle(store, "2", "b", vec![live("q", "b", &[])]).await;
    let mut last = begin("3", &["a"]);
    last.history.push(HistoryEntry::mark(HistoryKey::new("test", "", "")));
    let guard = begun(store, last).await;
    let events = vec![event("3", "first"), event("3", "second")];
    store.commit(&guard, Unit { events, ..Unit::default() }).await.unwrap();

    let mut names: Vec<String> = (0..600).map(|number| number.to_string()).collect();
    names.extend(["b", "a", "a"].map(str::to_owned));
    let stacks: Vec<StackId> = names.iter().map(|name| name.as_str().into()).collect();
    let singly = [reader.rows(&"b".into()).await.unwrap(), reader.rows(&"a".into()).await.unwrap()];
    assert_eq!(reader.rows_of_stacks(&stacks).await.unwrap(), singly.concat());
    assert_eq!(reader.objects_by_id(&names).await.unwrap().into_keys().collect::<Vec<_>>(), ["a"]);

    let keys = [HistoryKey::new("test", "", ""), HistoryKey::new("test", "", "none")];
    let newest = reader.newest_operations(&keys).await.unwrap();
    assert_eq!((newest.len(), &newest[&keys[0]].id), (1, &id("3")));
    let first = reader.first_events(&[id("3"), id("none")]).await.unwrap();
    assert_eq!(first.into_values().collect::<Vec<_>>(), reader.events(&id("3"), 0, 1).await.unwrap());
}
