//! What there is, in a form in which two worlds compare: without ids, times and the spelling of what has none.

use crate::declared::{Declaration, PLACES, Sort, Text};
use crate::world::{Violation, World};
use formwork_core_model::{Json, NativeId, Row};
use formwork_plugin_fake_cloud::State;
use serde_json::{Map, json};
use std::collections::BTreeMap;

/// A resource at the provider, by its type and its name.
pub(crate) type Place = (String, String);

/// What the provider has.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Truth {
    pub(crate) objects: BTreeMap<Place, Map<String, Json>>,
    pub(crate) ids: BTreeMap<Place, NativeId>,
}

impl Truth {
    pub(crate) fn from_state(state: &State) -> Self {
        let place = |object: &formwork_plugin_fake_cloud::Object| {
            let name = object.properties.get("name").and_then(Json::as_str).unwrap_or_default();
            (object.type_name.clone(), name.to_owned())
        };
        let names =
            Names(state.objects.iter().map(|(id, object)| (id.to_string(), shown(&place(object)))).collect());
        let objects = state.objects.iter().map(|(_, object)| {
            let properties = object.properties.iter();
            let properties = properties.map(|(name, value)| (name.clone(), plain(names.put_in(value), name)));
            (place(object), properties.collect())
        });
        let ids = state.objects.iter().map(|(id, object)| (place(object), id.clone()));
        Self { objects: objects.collect(), ids: ids.collect() }
    }
}

fn shown((type_name, name): &Place) -> String {
    format!("<{type_name} {name}>")
}

/// What ids stand for.
pub(crate) struct Names(BTreeMap<String, String>);

impl Names {
    /// A value with names for ids.
    fn put_in(&self, value: &Json) -> Json {
        match value {
            Json::String(text) => Json::String(self.named(text)),
            Json::Array(items) => items.iter().map(|item| self.put_in(item)).collect(),
            Json::Object(members) => {
                Json::Object(members.iter().map(|(key, member)| (key.clone(), self.put_in(member))).collect())
            }
            plain => plain.clone(),
        }
    }

    /// An id stands alone, or between spaces.
    fn named(&self, text: &str) -> String {
        let word = |word: &str| self.0.get(word).cloned().unwrap_or_else(|| word.to_owned());
        text.split(' ').map(word).collect::<Vec<_>>().join(" ")
    }
}

/// A value in which what has no order has one, and documents are what they say.
fn plain(value: Json, name: &str) -> Json {
    match value {
        Json::String(text) if name == "document" => serde_json::from_str(&text)
            .map_or(Json::String(text), |document| json!({ "says": whole(document) })),
        Json::Array(mut items) => {
            items = items.into_iter().map(|item| plain(item, "")).collect();
            if matches!(name, "zones" | "notes" | "rules" | "tags") {
                items.sort_by_key(ToString::to_string);
            }
            Json::Array(items)
        }
        Json::Object(members) => {
            let mut sorted: Vec<(String, Json)> = members.into_iter().collect();
            sorted.sort_by(|left, right| left.0.cmp(&right.0));
            sorted.into_iter().map(|(name, member)| (name.clone(), plain(member, &name))).collect()
        }
        other => other,
    }
}

/// 1.0 is 1.
fn whole(value: Json) -> Json {
    match value {
        Json::Number(number) => match number.as_f64() {
            #[expect(clippy::cast_possible_truncation, reason = "the numbers of the documents are small")]
            Some(float) if float.fract() == 0.0 => json!(float as i64),
            _ => Json::Number(number),
        },
        Json::Array(items) => items.into_iter().map(whole).collect(),
        Json::Object(members) => members.into_iter().map(|(name, member)| (name, whole(member))).collect(),
        other => other,
    }
}

/// What the ledger says, by stack, type and label, but for what a value is that is written once.
pub(crate) fn ledger(
    world: &mut World<'_>,
    declaration: &Declaration,
) -> Result<BTreeMap<String, Json>, Violation> {
    let mut rows: Vec<(String, Row)> = Vec::new();
    for place in 0..PLACES {
        let label = format!("s{place}");
        rows.extend(world.rows(&label)?.into_iter().filter(Row::is_live).map(|row| (label.clone(), row)));
    }
    let targets = world.rows(formwork_core_model::TARGET_STACK)?;
    let (state, _) = world.look()?;
    let place = |object: &formwork_plugin_fake_cloud::Object| {
        let name = object.properties.get("name").and_then(Json::as_str).unwrap_or_default();
        shown(&(object.type_name.clone(), name.to_owned()))
    };
    let names = Names(state.objects.iter().map(|(id, object)| (id.to_string(), place(object))).collect());
    let labels: BTreeMap<_, _> = (rows.iter().map(|(_, row)| row))
        .chain(&targets)
        .map(|row| (row.id.clone(), row.label.to_string()))
        .collect();
    let told = |(stack, row): &(String, Row)| {
        let references: std::collections::BTreeSet<_> =
            row.references.iter().map(|id| labels.get(id).map_or("<gone>", String::as_str)).collect();
        let object = row.current.as_ref().map(|object| {
            let mut sent = plain(names.put_in(&object.sent.comparable()), "");
            for name in left_out(declaration, row) {
                sent.as_object_mut().map(|sent| sent.shift_remove(name));
            }
            if let Some(settings) = sent.get_mut("settings").and_then(Json::as_object_mut) {
                settings.shift_remove("size");
            }
            json!({
                "sent": sent,
                "native_id": names.named(object.native_id.as_str()),
                "target": object.target.name.as_str(),
                "certainty": object.certainty,
            })
        });
        let row_told = json!({
            "object": object,
            "references": references,
            "metadata": row.declared_metadata(),
            "deposed": row.deposed.len(),
            "open": row.intent.is_some(),
            "failure": row.failure.as_ref().map(|failure| failure.message.clone()),
        });
        (format!("{stack}/{}/{}", row.type_name, row.label), row_told)
    };
    Ok(rows.iter().map(told).collect())
}

/// The properties that a row need not have the same of in two worlds: what is written once, what the provider may have a
/// default for, and the digest of a secret text in which another's id stands.
fn left_out(declaration: &Declaration, row: &Row) -> Vec<&'static str> {
    let is_it = |resource: &&crate::Declared| {
        resource.label() == row.label.as_str() && resource.key.sort.type_name() == row.type_name.as_str()
    };
    let Some(declared) = declaration.resources.iter().find(is_it) else { return Vec::new() };
    let mut names = once(declared);
    if declared.tier.is_none() {
        names.push("tier");
    }
    let text = declared.service.as_ref().and_then(|service| service.text.as_ref());
    if text.is_some_and(|text| text.key().is_some()) {
        names.push("text");
    }
    names
}

/// Whether a property's value comes from another resource.
pub(crate) fn refers(declared: &crate::Declared, name: &str) -> bool {
    let text = match (name, &declared.service) {
        ("text", Some(service)) => &service.text,
        ("value", _) => &declared.value,
        _ => &None,
    };
    matches!(text, Some(Text::Id(_) | Text::Name(_) | Text::Around(_) | Text::SecretOf(_)))
}

/// The properties of a resource that are written once.
pub(crate) fn once(declared: &crate::Declared) -> Vec<&'static str> {
    let mut names = Vec::new();
    let is_once = |text: &Option<Text>| matches!(text, Some(Text::Value(value)) if value.once);
    if declared.password.is_some_and(|value| value.once) {
        names.push("password");
    }
    if let Some(service) = &declared.service {
        if service.secret.is_some_and(|value| value.once) {
            names.push("secret");
        }
        if is_once(&service.text) {
            names.push("text");
        }
    }
    if declared.key.sort != Sort::Service && is_once(&declared.value) {
        names.push("value");
    }
    names
}
