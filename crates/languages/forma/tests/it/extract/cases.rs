//! Random values that the classes of the test packages accept.

use proptest::prelude::*;
use serde_json::{Map, Value as Json, json};

/// Any label but an empty one.
pub(crate) fn label() -> impl Strategy<Value = String> {
    prop_oneof![
        "[a-z]{1,4}",
        "\\PC{1,6}",
        prop::collection::vec(any::<char>().prop_filter("a separator of references", not_frame), 1..5)
            .prop_map(|letters| letters.into_iter().collect()),
        prop::sample::select(vec![
            "forma",
            "formae",
            "thing1",
            "class",
            "label",
            "core",
            "10.0.0.0/16",
            "schema"
        ])
        .prop_map(str::to_owned),
    ]
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "what a filter needs")]
fn not_frame(letter: &char) -> bool {
    !matches!(letter, '\u{1e}' | '\u{1f}')
}

fn text() -> impl Strategy<Value = String> {
    prop_oneof!["[a-z]{0,6}", "\\PC{0,8}", Just("a\nb\t\"c\" \\(d) \\u{61}".to_owned())]
}

/// Keys, dotted ones included.
fn key() -> impl Strategy<Value = String> {
    prop_oneof!["[a-z]{1,4}", "[a-z]{1,2}\\.[a-z]{1,2}/[a-z:]{1,2}", "\\PC{1,5}", Just("default".to_owned())]
}

/// An object of some of these members.
fn some(members: Vec<(&'static str, BoxedStrategy<Json>)>) -> BoxedStrategy<Json> {
    let members: Vec<_> = members
        .into_iter()
        .map(|(key, value)| prop::option::of(value).prop_map(move |value| (key, value)))
        .collect();
    members
        .prop_map(|members| {
            let given = members.into_iter().filter_map(|(key, value)| Some((key.to_owned(), value?)));
            Json::Object(given.collect())
        })
        .boxed()
}

fn map_of(value: BoxedStrategy<Json>) -> BoxedStrategy<Json> {
    prop::collection::vec((key(), value), 0..4)
        .prop_map(|entries| Json::Object(entries.into_iter().collect::<Map<_, _>>()))
        .boxed()
}

fn list_of(value: BoxedStrategy<Json>) -> BoxedStrategy<Json> {
    prop::collection::vec(value, 0..4).prop_map(Json::Array).boxed()
}

fn texts() -> BoxedStrategy<Json> {
    text().prop_map(Json::String).boxed()
}

fn rule() -> BoxedStrategy<Json> {
    let leaf = some(vec![("id", texts()), ("days", (0..3650_i64).prop_map(Json::from).boxed())]);
    leaf.prop_recursive(3, 6, 1, |inner| {
        let mode =
            prop::sample::select(vec!["Enabled", "Suspended", "Disabled"]).prop_map(Json::from).boxed();
        some(vec![("mode", mode), ("prefix", texts()), ("next", inner.boxed())])
    })
    .boxed()
}

/// Data of any kind.
fn data() -> BoxedStrategy<Json> {
    let leaf = prop_oneof![
        texts(),
        any::<bool>().prop_map(Json::from),
        any::<i64>().prop_map(Json::from),
        any::<f64>().prop_filter_map("a number of JSON", |number| number.is_finite().then(|| json!(number))),
    ];
    leaf.prop_recursive(3, 12, 3, |inner| prop_oneof![list_of(inner.clone().boxed()), map_of(inner.boxed())])
        .boxed()
}

/// A thing of the cloud.
pub(crate) fn cloud_thing() -> BoxedStrategy<Json> {
    let settings = some(vec![
        ("Rules", list_of(rule())),
        ("Kind", prop::sample::select(vec!["standard", "reduced"]).prop_map(Json::from).boxed()),
        ("Zone", texts()),
        ("KMSKeyID", texts()),
    ]);
    let tag = ("[a-z]{1,3}", text()).prop_map(|(key, value)| json!({ "Key": key, "Value": value })).boxed();
    let mode = prop::sample::select(vec!["Enabled", "Suspended"]).prop_map(Json::from).boxed();
    let document = map_of(data()).prop_map(|data| Json::String(data.to_string())).boxed();
    some(vec![
        ("ThingName", texts()),
        ("Settings", settings),
        ("Rules", list_of(rule())),
        ("Tags", list_of(tag)),
        ("Document", document),
        ("Limits", map_of(rule())),
    ])
    // Always set this property, since its class's default would apply otherwise.
    .prop_flat_map(move |thing| {
        mode.clone().prop_map(move |mode| {
            let mut thing = thing.clone();
            thing["Mode"] = mode;
            thing
        })
    })
    .boxed()
}

fn metadata() -> BoxedStrategy<Json> {
    some(vec![("name", texts()), ("namespace", texts()), ("labels", map_of(texts()))])
}

/// Settings of a cluster.
pub(crate) fn config_map() -> BoxedStrategy<Json> {
    use base64::Engine as _;
    let encoded =
        text().prop_map(|text| Json::String(base64::engine::general_purpose::STANDARD.encode(text))).boxed();
    (metadata(), some(vec![("data", map_of(texts())), ("binaryData", map_of(encoded))]))
        .prop_map(|(metadata, mut map)| {
            map["metadata"] = metadata;
            map
        })
        .boxed()
}

/// A definition: schemas within schemas, in a union with lists of them.
pub(crate) fn definition() -> BoxedStrategy<Json> {
    let leaf = some(vec![("type", texts()), ("$ref", texts())]);
    let schema = leaf.prop_recursive(4, 12, 3, |inner| {
        let items = prop_oneof![inner.clone(), list_of(inner.clone().boxed())].boxed();
        some(vec![
            ("type", texts()),
            ("items", items),
            ("properties", map_of(inner.clone().boxed())),
            ("not", inner.boxed()),
        ])
    });
    (metadata(), schema)
        .prop_map(|(metadata, schema)| json!({ "metadata": metadata, "schema": schema }))
        .boxed()
}

/// A map of secrets.
pub(crate) fn secret_map() -> BoxedStrategy<Json> {
    let owner = (text(), prop::option::of(text()))
        .prop_map(|(name, token)| match token {
            Some(token) => json!({ "name": name, "token": token }),
            None => json!({ "name": name }),
        })
        .boxed();
    (text(), map_of(texts()), prop::option::of(list_of(owner)))
        .prop_map(|(path, data, owners)| {
            let mut map = json!({ "path": path, "data": data });
            if let Some(owners) = owners {
                map["owners"] = owners;
            }
            map
        })
        .boxed()
}
