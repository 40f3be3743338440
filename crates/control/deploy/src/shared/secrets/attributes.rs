//! The attributes of an object as users see them. No I/O.

use formwork_core_model::group::RESOURCES;
use formwork_core_model::report::is_unknown;
use formwork_core_model::{ContentHint, Json, OMITTED_SECRETS, Object, Path, PluginHints, Stored, mask};
use formwork_services::types::catalog::TypeCatalog;

/// The provider's response for an object, with its secrets masked. So are the sizes and checksums of secret content,
/// since they let anyone test a guess.
pub fn shown_attributes(object: &Object, catalog: &TypeCatalog) -> Json {
    let hints = catalog.hints();
    let properties = object.sent.masked();
    let mut attributes = object.echo.masked();
    if let Some(members) = attributes.as_object_mut() {
        // These keys are marks for Formwork and its plugins.
        members.retain(|name, _| !name.starts_with('$'));
        if catalog.is_group(&object.type_name)
            && let Some(Json::Object(objects)) = members.get_mut(RESOURCES)
        {
            for (address, shown) in objects {
                *shown = shown_inner_attributes(&object.echo, address, hints).unwrap_or_default();
            }
        }
    }
    mask_derived(&mut attributes, &properties, hints.contents(&object.type_name), hints);
    attributes
}

/// The masked attributes of one object in a group's response. The secrets that the response leaves out are missing.
pub fn shown_inner_attributes(response: &Stored, address: &str, hints: &PluginHints) -> Option<Json> {
    let mut attributes = response.at(&Path::of([RESOURCES, address]))?.masked();
    if let Some(omitted) = response.at(&Path::of([OMITTED_SECRETS, RESOURCES, address])) {
        let stored = attributes.clone();
        mask_derived(&mut attributes, &omitted.masked(), &[], hints);
        // A provider may use one of the checksums as the id.
        let id = &stored["id"];
        if member_names(&stored).into_iter().any(|name| stored[name] == *id && attributes[name] != *id) {
            attributes["id"] = mask();
        }
    }
    Some(attributes)
}

/// The [attributes](shown_inner_attributes) of one object in a group's response, with a mask for each secret that it leaves out.
pub fn with_omitted_secrets(response: &Stored, address: &str, hints: &PluginHints) -> Option<Json> {
    let mut attributes = shown_inner_attributes(response, address, hints)?;
    let omitted = response.at(&Path::of([OMITTED_SECRETS, RESOURCES, address])).and_then(|all| all.members());
    attributes
        .as_object_mut()?
        .extend(omitted.into_iter().flatten().map(|(name, _)| (name.to_string(), mask())));
    Some(attributes)
}

/// Masks the known attributes of an object that are computed from its own masked ones, and an id that repeats one of them.
pub fn mask_checksums(object: &mut Json, declared: &[ContentHint], hints: &PluginHints) {
    let before = object.clone();
    mask_derived(object, &before, declared, hints);
    for name in member_names(&before) {
        if is_unknown(&before[name]) {
            object[name] = before[name].clone();
        } else if object[name] != before[name] && before[name] == before["id"] {
            object["id"] = mask();
        }
    }
}

/// Masks the attributes that are computed from a masked property, by the `declared` contents or by their names.
pub(crate) fn mask_derived(
    attributes: &mut Json,
    properties: &Json,
    declared: &[ContentHint],
    hints: &PluginHints,
) {
    let guessed = hints.guessed_contents(&member_names(properties), &member_names(attributes));
    for content in declared.iter().chain(&guessed) {
        if !content.spelling_paths().iter().any(|path| path.get(properties) == Some(&mask())) {
            continue;
        }
        for key in content.derived_keys() {
            if let Some(value) = attributes.get_mut(key).filter(|value| !value.is_null()) {
                *value = mask();
            }
        }
    }
}

fn member_names(value: &Json) -> Vec<&str> {
    value.as_object().into_iter().flatten().map(|(name, _)| name.as_str()).collect()
}
