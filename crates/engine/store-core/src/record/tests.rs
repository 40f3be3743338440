use super::*;
use crate::{MemOptions, MemStore, Store};
use serde::Deserialize;
use serde_json::json;
use std::collections::BTreeMap;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Shelf {
    name: String,
    #[serde(skip_serializing_if = "Option::is_none", alias = "remark")]
    note: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    first: Option<Book>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    books: Vec<Book>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    lent: BTreeMap<String, Book>,
    #[serde(skip_serializing_if = "Lock::is_open")]
    lock: Lock,
    #[serde(skip_serializing_if = "Json::is_null")]
    free: Json,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Book {
    title: String,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Lock {
    code: Option<u32>,
}

impl Lock {
    fn is_open(&self) -> bool {
        self.code.is_none()
    }
}

impl Record for Shelf {
    const TYPE: &'static str = "shelf";
    const REMEDY: &'static str = "delete the shelf";

    fn keys(&self) -> Vec<UniqueKey> {
        vec![name_key(&self.name)]
    }
}

fn name_key(name: &str) -> UniqueKey {
    UniqueKey { key: "name".to_owned(), value: name.to_owned() }
}

fn book(title: &str) -> Book {
    Book { title: title.to_owned() }
}

fn rewritten(stored: &Json, edit: impl FnOnce(&mut Shelf)) -> Json {
    let mut shelf = Shelf::from_document("s", stored).expect("a shelf");
    edit(&mut shelf);
    encode_over(&shelf, stored)
}

async fn store_with(objects: &[(&str, &str, Json)]) -> MemStore {
    let store = MemStore::new(MemOptions::default());
    for (id, type_name, doc) in objects {
        let shelf = Shelf { name: (*id).to_owned(), ..Shelf::default() };
        let object =
            NewObject { type_name: (*type_name).to_owned(), doc: doc.clone(), ..shelf.new_object(id, None) };
        let job = Box::new(|tx: &mut dyn DomainTx| tx.insert(object).map(|_| Json::Null));
        store.domain(None, None, job).await.expect("inserted");
    }
    store
}

#[test]
fn unknown_members_survive_at_any_depth() {
    let stored = json!({
        "name": "a", "later": 1,
        "first": { "title": "x", "later": 2 },
        "books": [{ "title": "y", "later": 3 }],
        "lent": { "ann": { "title": "z", "later": 4 } },
        "lock": { "later": 5 },
    });
    assert_eq!(rewritten(&stored, |_| {}), stored);
    let after = rewritten(&stored, |shelf| {
        shelf.name = "b".to_owned();
        shelf.first = Some(book("x2"));
        shelf.books[0] = book("y2");
        shelf.lent.insert("bob".to_owned(), book("w"));
        shelf.lock.code = Some(7);
    });
    let expected = json!({
        "name": "b", "later": 1,
        "first": { "title": "x2", "later": 2 },
        "books": [{ "title": "y2", "later": 3 }],
        "lent": { "ann": { "title": "z", "later": 4 }, "bob": { "title": "w" } },
        "lock": { "code": 7, "later": 5 },
    });
    assert_eq!(after, expected);
}

#[test]
fn a_cleared_member_is_removed_with_all_that_it_holds() {
    let stored = json!({
        "name": "a", "later": 1, "note": "n",
        "first": { "title": "x", "later": 2 },
        "lent": { "ann": { "title": "z", "later": 4 }, "bob": { "title": "w" } },
        "free": { "kept": 1, "dropped": 2 },
    });
    let after = rewritten(&stored, |shelf| {
        shelf.note = None;
        shelf.first = None;
        shelf.lent.remove("ann");
        shelf.free = json!({ "kept": 1 });
    });
    assert_eq!(
        after,
        json!({ "name": "a", "later": 1, "lent": { "bob": { "title": "w" } }, "free": { "kept": 1 } })
    );
    let under_alias = json!({ "name": "a", "remark": "n" });
    assert_eq!(rewritten(&under_alias, |shelf| shelf.note = None), json!({ "name": "a" }));
}

#[test]
fn unknown_members_follow_an_item_that_moves() {
    let stored =
        json!({ "name": "a", "books": [{ "title": "x", "later": 1 }, { "title": "y", "later": 2 }] });
    let after = rewritten(&stored, |shelf| shelf.books = vec![book("y"), book("new")]);
    assert_eq!(after["books"], json!([{ "title": "y", "later": 2 }, { "title": "new" }]));
}

#[tokio::test]
async fn an_update_keeps_unknown_members_and_needs_the_version_that_was_read() {
    let store = store_with(&[("s", "shelf", json!({ "name": "s", "note": "n", "later": 1 }))]).await;
    let reader = store.reader();
    let mut shelf = Shelf::load(&*reader, "s").await.expect("read").expect("found");
    shelf.doc.name = "t".to_owned();
    shelf.doc.note = None;
    for is_first in [true, false] {
        let shelf = shelf.clone();
        let job = Box::new(move |tx: &mut dyn DomainTx| shelf.update(tx).map(|()| Json::Null));
        assert_eq!(store.domain(None, None, job).await.is_ok(), is_first);
    }
    let found = reader.find_object(None, "shelf", &name_key("t")).await.expect("read").expect("found");
    assert_eq!(found.doc, json!({ "name": "t", "later": 1 }));
}

#[tokio::test]
async fn a_damaged_record_is_an_error_that_names_it_and_quotes_no_value() {
    let store = store_with(&[
        ("good", "shelf", json!({ "name": "good" })),
        ("bad", "shelf", json!({ "lock": { "code": "hunter2" } })),
        ("array", "shelf", json!([])),
        ("other", "table", json!(1)),
    ])
    .await;
    let reader = &*store.reader();
    let expected = "The shelf record `bad` cannot be read at `lock.code`. If a newer Formwork wrote it, upgrade. \
                    Otherwise it is damaged: delete the shelf.";
    assert_eq!(Shelf::load(reader, "bad").await.expect_err("damaged").to_string(), expected);
    assert_eq!(Shelf::find(reader, None, &name_key("bad")).await.expect_err("damaged").to_string(), expected);
    assert_eq!(Shelf::list(reader, &Shelf::query()).await.expect_err("damaged").to_string(), expected);
    let error = Shelf::load(reader, "array").await.expect_err("damaged").to_string();
    assert!(error.starts_with("The shelf record `array` cannot be read. If"), "{error}");
    for id in ["other", "missing"] {
        assert_eq!(Shelf::load(reader, id).await.expect("read"), None);
    }
}

#[test]
fn nothing_is_kept_of_a_damaged_document() {
    assert_eq!(encode_over(&Shelf::default(), &json!({ "name": 1, "later": 1 })), json!({ "name": "" }));
}
