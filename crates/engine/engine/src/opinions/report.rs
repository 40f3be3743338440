//! Takes the [report](formwork_core_model::report) out of a plugin's answer, and masks the secrets that the plugin has not.

use super::take_secret;
use crate::secrets::redact::OperationRedactor;
use crate::secrets::to_digests::{SecretPlaces, is_listed};
use formwork_core_model::group::{OUTPUTS, RESOURCES};
use formwork_core_model::report::{conceal, for_each_value, is_unknown};
use formwork_core_model::reserved::{PUBLIC_TEXTS, REPORT};
use formwork_core_model::{Json, Path, Secret, Segment, mask};
use formwork_planner::Report;
use formwork_plugin::PropertyChange;

/// Removes the change that has a report. Its values are masked by their text and by their place, like those of other changes:
/// the redactor does not know the old value of another resource's secret.
pub(super) fn take(
    changes: &mut Vec<PropertyChange>,
    places: &SecretPlaces,
    redactor: &OperationRedactor,
) -> Option<Report> {
    let mut report = take_secret(changes, REPORT)?.into_exposed();
    let public = report.get(PUBLIC_TEXTS).cloned();
    let is_secret = |text: &str| redactor.finds(text) && !is_listed(public.as_ref(), text);
    for_each_value(&mut report, &mut |value| conceal(value, &is_secret));
    if let Some(Json::Array(objects)) = report.get_mut("resource_changes") {
        for object in objects {
            let owner = place_of(object);
            if let Some(change) = object.get_mut("change") {
                mask_places(change, &owner, places);
            }
        }
    }
    if let Some(Json::Object(outputs)) = report.get_mut("output_changes") {
        for (name, change) in outputs {
            mask_places(change, &Path::of([OUTPUTS, name.as_str()]), places);
        }
    }
    Some(Report(Secret::new(report)))
}

/// The path of an object's attributes in its row. Only the objects of a group have addresses.
fn place_of(object: &Json) -> Path {
    let address = object["previous_address"].as_str().or(object["address"].as_str());
    match (address, object["deposed"].as_str()) {
        (None, _) => Path::root(),
        (Some(address), None) => Path::of([RESOURCES, address]),
        (Some(address), Some(key)) => Path::of([RESOURCES]).key(format!("{address} (deposed {key})")),
    }
}

/// Masks the secret places in both values of a change, which the row has at `owner`.
fn mask_places(change: &mut Json, owner: &Path, places: &SecretPlaces) {
    for place in places.iter().filter(|place| owner.contains(place)) {
        for side in ["before", "after"] {
            if let Some(value) = change.get_mut(side) {
                mask_at(value, &place.segments()[owner.segments().len()..]);
            }
        }
    }
}

/// Masks the known values at a path. Indices are ignored, as in [`may_overlap`](super::may_overlap).
fn mask_at(value: &mut Json, path: &[Segment]) {
    if value.is_null() || is_unknown(value) {
        return;
    }
    match (path, value) {
        ([], secret) => *secret = mask(),
        ([Segment::Index(_), rest @ ..], list) => mask_at(list, rest),
        (_, Json::Array(items)) => items.iter_mut().for_each(|item| mask_at(item, path)),
        ([Segment::Key(key), rest @ ..], object) => {
            if let Some(member) = object.get_mut(&**key) {
                mask_at(member, rest);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::report::unknown;
    use serde_json::json;

    fn taken(report: Json, places: &[Path]) -> Json {
        let mut changes = vec![PropertyChange::new(Path::of([REPORT]), None, Some(report))];
        let places = places.iter().cloned().collect();
        take(&mut changes, &places, &OperationRedactor::default()).expect("a report").0.into_exposed()
    }

    #[test]
    fn a_value_at_a_secret_place_is_masked_although_its_text_is_not_known() {
        let change = |url: Json, pin: Json| {
            json!({
                "before": { "url": url, "login": [{ "pin": pin, "name": "ada" }] },
                "after": { "url": unknown(false), "login": [{ "pin": null, "name": "ada" }] },
            })
        };
        let report = json!({ "resource_changes": [{ "change": change("db://old".into(), 4711.into()) }] });
        let found = taken(report, &[Path::of(["url"]), Path::of(["login", "pin"])]);
        assert_eq!(found["resource_changes"][0]["change"], change(mask(), mask()));
    }

    #[test]
    fn a_place_in_a_group_masks_only_its_own_object_or_output() {
        let report = |secret: Json| {
            json!({
                "resource_changes": [
                    { "address": "a_b.new", "previous_address": "a_b.old", "change": { "before": { "url": secret } } },
                    { "address": "a_b.other", "change": { "before": { "url": "public" } } },
                ],
                "output_changes": { "url": { "after": secret }, "name": { "after": "public" } },
            })
        };
        let places = [Path::of([RESOURCES, "a_b.old", "url"]), Path::of([OUTPUTS, "url"])];
        assert_eq!(taken(report("db://old".into()), &places), report(mask()));
    }
}
