//! Conceals the literals and parameters of a revision that have become secret since.

use crate::deploy::later_secrets::LaterSecrets;
use formwork_core_model::{Json, Path, mask};

/// Conceals them in the `shown` form of a revision's template, and in its resolved parameters. A part that the formation's
/// `present` template has too stays, since that shows it anyway.
pub(super) fn conceal(
    template: &Json,
    shown: Option<&mut Json>,
    resolved: Option<&mut Json>,
    present: &Json,
    secrets: &mut LaterSecrets,
) {
    let root = Path::root();
    let mut places = Vec::new();
    for label in template["resources"].as_object().into_iter().flat_map(|resources| resources.keys()) {
        let properties = Path::of(["resources", label, "properties"]);
        places.extend(secrets.of_label(None, label).iter().map(|place| properties.join(place)));
    }
    places.retain(|place| place.get(template) != place.get(present));
    let expressions: Vec<String> =
        places.iter().filter_map(|place| place.get(template)).map(Json::to_string).collect();
    for (name, value) in resolved.and_then(Json::as_object_mut).into_iter().flatten() {
        let uses = [serde_json::json!({ "param": name }).to_string(), format!("${{{name}}}")];
        let is_used = expressions.iter().any(|expression| uses.iter().any(|used| expression.contains(used)));
        if is_used {
            places.push(Path::of(["parameters", name, "default"]));
        }
        if is_used || !secrets.paths_in(value, &root, &[]).is_empty() {
            *value = "***".into();
        }
    }
    let Some(shown) = shown else { return };
    secrets.learn(template, &root, &places);
    for path in secrets.paths_in(template, &root, &places) {
        if path.get(template) != path.get(present)
            && let Some(value) = path.get_mut(shown)
        {
            *value = mask();
        }
    }
}
