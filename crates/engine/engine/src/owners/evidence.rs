//! Decides from their properties whether two objects are one, where their native ids do not.
//!
//! A provider that plans, such as a Terraform provider, computes changes itself, and its ids need not be unique.

use super::parts::{Share, Views, share};
use formwork_core_model::reserved::{ATTEMPTED, BASELINE, REPLACED, TARGET_ADDRESS};
use formwork_core_model::{
    Json, Object, PinnedType, Sameness, as_text, canonical_bytes, same, sha256_hex, usual_spelling,
};
use formwork_planner::with_plain_path;
use formwork_plugin::EXISTED;
use formwork_rules::{is_in_id, is_place_key, without_id_suffix};

/// The shortest id that counts as generated if it has a digit.
const GENERATED_ID_BYTES: usize = 8;

/// Whether nothing in two sets of properties tells their objects apart.
pub(super) fn are_alike(pinned: &PinnedType, one: &Json, other: &Json) -> bool {
    if !pinned.abilities.plans {
        return same(one, other);
    }
    mark(pinned, one).is_some_and(|one| Some(one) == mark(pinned, other))
}

/// Compares two objects by their last writes alone. Different values prove little: the later write may have overwritten
/// the earlier one. Only another id or another place proves that they differ. `share_place` is whether their targets
/// are known to lead to the same place.
pub(super) fn compare_records(
    pinned: &PinnedType,
    one: &Object,
    other: &Object,
    share_place: bool,
) -> Sameness {
    let left = one.echo.comparable();
    let right = other.echo.comparable();
    if are_alike(pinned, &left, &right) {
        let is_whole = !pinned.abilities.plans
            || has_identity(one)
            || share(&Views::new(one, left), &Views::new(other, right)) == Share::Whole;
        return if is_whole { Sameness::Same } else { Sameness::Unknown };
    }
    let has_other_id = one.native_id != other.native_id && provider_id(one) != provider_id(other);
    let is_elsewhere = !share_place && pinned.abilities.plans && names_other_place(&left, &right);
    if has_other_id || is_elsewhere { Sameness::Different } else { Sameness::Unknown }
}

/// Whether two objects name different places themselves.
fn names_other_place(one: &Json, other: &Json) -> bool {
    let spelled =
        |value: &Json| (value.is_string() || value.is_number()).then(|| usual_spelling(&as_text(value)));
    let mut keys = one.as_object().into_iter().flatten().filter(|(key, _)| is_place_key(key));
    keys.any(|(key, value)| spelled(value).zip(spelled(&other[key])).is_some_and(|(one, other)| one != other))
}

/// Whether the native id of an object whose provider plans is an identity, which no other object can have.
pub(super) fn has_identity(object: &Object) -> bool {
    without_id_suffix(object.native_id.as_str()).is_none()
}

/// The provider's own id of an object whose provider plans. It may be empty or constant.
pub(super) fn provider_id(object: &Object) -> String {
    let shown = object.echo.at(&formwork_core_model::Path::of(["id"])).map(|id| id.comparable());
    let id = shown.as_ref().and_then(Json::as_str).or_else(|| without_id_suffix(object.native_id.as_str()));
    id.unwrap_or_default().to_owned()
}

/// Whether an id says something about its object: it looks generated, or repeats one of the other properties. A
/// constant such as `none` does neither.
pub(super) fn is_specific(id: &str, properties: &Json) -> bool {
    let is_generated =
        id.len() >= GENERATED_ID_BYTES && id.contains(|character: char| character.is_ascii_digit());
    let others = properties.as_object().into_iter().flatten().filter(|(key, _)| *key != "id");
    is_generated
        || others.filter_map(|(_, value)| value.as_str()).any(|text| is_in_id(text, id) || is_in_id(id, text))
}

/// A digest that is equal for two reads of one object in one place; `None` if the properties are no evidence.
///
/// With a specific id, the optional properties do not count: a provider repeats those that it cannot read, such as a
/// file's mode, from the last write. The required ones do, because an id may be unique only within a parent, or be a
/// hash of the content, and a path among them may have any spelling. Without such an id everything counts.
pub(super) fn mark(pinned: &PinnedType, properties: &Json) -> Option<String> {
    let has_id = is_specific(properties["id"].as_str().unwrap_or_default(), properties);
    let is_output = |key: &str| pinned.schema.property(key).is_none();
    // Reads leave secrets out, and they may be all that differs.
    if !has_id && pinned.capabilities.credential_outputs.iter().any(|key| is_output(key)) {
        return None;
    }
    let is_optional = |key: &str| {
        pinned
            .schema
            .property(key)
            .is_some_and(|property| !(property.hint.required || property.hint.required_on_create))
    };
    let counts = |key: &str| {
        ![EXISTED, REPLACED, TARGET_ADDRESS, BASELINE, ATTEMPTED].contains(&key)
            && (!has_id || key == "id" || is_place_key(key) || !is_optional(key))
    };
    let members = properties.as_object()?.iter().filter(|(key, _)| counts(key));
    let spelled = |key: &str, value: Json| if has_id && key != "id" { with_plain_path(value) } else { value };
    let set: serde_json::Map<_, _> = members
        .filter_map(|(key, member)| Some((key.clone(), spelled(key, without_zeros(member)?))))
        .collect();
    (!set.is_empty()).then(|| sha256_hex(&canonical_bytes(&Json::Object(set))))
}

/// A value without its null, false, zero and empty parts, between which the older provider SDK switches freely.
pub(super) fn without_zeros(value: &Json) -> Option<Json> {
    match value {
        Json::Null | Json::Bool(false) => None,
        Json::String(text) if text.is_empty() => None,
        Json::Number(number) if number.as_i64() == Some(0) => None,
        Json::Array(items) => (!items.is_empty())
            .then(|| items.iter().map(|item| without_zeros(item).unwrap_or_default()).collect()),
        Json::Object(members) => {
            let set = members.iter().filter_map(|(key, member)| Some((key.clone(), without_zeros(member)?)));
            Some(set.collect::<serde_json::Map<_, _>>()).filter(|set| !set.is_empty()).map(Json::Object)
        }
        other => Some(other.clone()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::{Kind, PropertySchema, Schema, TypeCapabilities};
    use serde_json::json;

    /// Whether two reads show one object. `name` is required, `mode` and `region` are optional, and the rest are outputs.
    fn are_one(secret_output: bool, reads: [Json; 2]) -> bool {
        let any = || PropertySchema::new(Kind::Any, "");
        let properties =
            [("name".into(), any().required()), ("mode".into(), any()), ("region".into(), any())];
        let schema = Schema { type_name: "T".into(), doc: "".into(), properties: properties.into() };
        let credential_outputs = secret_output.then(|| "result".into()).into_iter().collect();
        let capabilities = TypeCapabilities { credential_outputs, ..TypeCapabilities::of_plugin() };
        let pinned = PinnedType::new(schema.into(), capabilities);
        let [one, other] = reads.map(|read| mark(&pinned, &read));
        one.is_some() && one == other
    }

    #[test]
    fn an_id_is_evidence_only_together_with_the_required_values_and_the_place() {
        let file = |name, mode| json!({ "id": "aaf4c61ddcc5e8a2", "name": name, "mode": mode });
        assert!(are_one(false, [file("page", "0644"), file("page", "0600")]));
        assert!(are_one(false, [file("out/page", "0644"), file("./out//sub/../page", "0644")]));
        assert!(!are_one(false, [file("page", "0644"), file("../page", "0644")]));
        assert!(!are_one(false, [file("page", "0644"), file("/page", "0644")]));
        assert!(!are_one(false, [file("page", "0644"), file("copy", "0644")]));
        assert!(!are_one(
            false,
            ["eu", "us"].map(|region| json!({ "id": "a", "name": "a", "region": region }))
        ));
        assert!(!are_one(
            false,
            [1, 2].map(|revision| json!({ "id": "a", "name": "a", "revision": revision }))
        ));
    }

    #[test]
    fn without_an_id_every_value_must_be_equal() {
        assert!(!are_one(false, ["c1", "c2"].map(|identifier| json!({ "identifier": identifier }))));
        assert!(!are_one(false, ["a", "b"].map(|mode| json!({ "name": "n", "mode": mode }))));
        assert!(are_one(false, [json!({ "name": "n", "mode": "" }), json!({ "name": "n" })]));
        assert!(!are_one(false, [json!({}), json!({})]));
    }

    #[test]
    fn a_constant_id_is_no_evidence() {
        assert!(!are_one(false, ["a", "b"].map(|mode| json!({ "id": "none", "mode": mode }))));
        let password = || json!({ "id": "none", "name": "n" });
        assert!(!are_one(true, [password(), password()]));
        assert!(are_one(false, [password(), password()]), "nothing tells them apart");
    }
}
