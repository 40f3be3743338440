//! Masks the literals and parameters of a revision that have become secret since.

use formwork_core_model::{Json, Path, mask};
use formwork_deploy::shared::secrets::later_secrets::LaterSecrets;

/// Masks those values in `shown`, the copy of the revision's `template` that the caller gets, and in `resolved`,
/// the values of its parameters. A part that the formation's `present` template has too stays, since that shows
/// it anyway. With `shown`, `secrets` also remembers the secret strings in `template`, and recognises them in
/// later calls.
pub(super) fn mask_later_secrets(
    template: &Json,
    shown: Option<&mut Json>,
    resolved: Option<&mut Json>,
    present: &Json,
    secrets: &mut LaterSecrets,
) {
    let root = Path::root();
    let mut secret_paths = Vec::new();
    // Collect the paths of the properties that have been secret in a resource of the same label. `None`
    // searches the resources of every stack.
    for label in template["resources"].as_object().into_iter().flat_map(|resources| resources.keys()) {
        let properties = Path::of(["resources", label, "properties"]);
        secret_paths.extend(secrets.of_label(None, label).iter().map(|path| properties.join(path)));
    }
    secret_paths.retain(|path| path.get(template) != path.get(present));
    let expressions: Vec<String> =
        secret_paths.iter().filter_map(|path| path.get(template)).map(Json::to_string).collect();
    // Mask a parameter if one of those properties uses it, which makes its default secret too, or if its
    // value contains a known secret. `&[]` says that no path in the value is secret as such.
    for (name, value) in resolved.and_then(Json::as_object_mut).into_iter().flatten() {
        let uses = [serde_json::json!({ "param": name }).to_string(), format!("${{{name}}}")];
        let is_used = expressions.iter().any(|expression| uses.iter().any(|used| expression.contains(used)));
        if is_used {
            secret_paths.push(Path::of(["parameters", name, "default"]));
        }
        if is_used || !secrets.paths_in(value, &root, &[]).is_empty() {
            *value = "***".into();
        }
    }
    let Some(shown) = shown else { return };
    // Remember the strings at the secret paths, so that their copies elsewhere in the template are found
    // too.
    secrets.learn(template, &root, &secret_paths);
    // These are the secret paths, and the paths of all strings that contain a known secret.
    for path in secrets.paths_in(template, &root, &secret_paths) {
        if path.get(template) != path.get(present)
            && let Some(value) = path.get_mut(shown)
        {
            *value = mask();
        }
    }
}
