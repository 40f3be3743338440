//! Finds the fields that a chart makes from the values that it looks up. No I/O.

use super::copies::{Source, has_placeholder, placeholders_in, replaced};
use super::find::{Field, is_generated};
use super::pattern::Pattern;
use crate::helm::inspections::Inspection;
use crate::helm::phase::described;
use crate::helm::render_context::Address;
use crate::manifests::Manifest;
use crate::object::SECRET_FIELDS;
use formwork_core_model::{Json, Path, sha256_hex};

/// Adds the fields that have placeholders for looked-up values. `expected` are the objects as they are rendered without
/// chance. A field with the pattern `unexplained` may be made from any value.
///
/// # Errors
/// The plugin could not compute a field from the values.
pub(crate) fn add_copies(
    objects: &mut [Manifest],
    fields: &mut Vec<Field>,
    expected: &[Json],
    unexplained: Option<&Pattern>,
) -> Result<(), Inspection> {
    for field in &mut *fields {
        let object = &mut objects[field.object].object;
        let text = field.value(expected).unwrap_or_default();
        let in_text = placeholders_in(&text);
        let real = field.path.get(object).and_then(Json::as_str);
        let is_regular = real.is_some_and(|real| field.pattern.matches(real));
        // A part that mixes a random value with a placeholder cannot be taken apart again.
        let is_traced = in_text.is_empty() || is_regular && in_text == field.pattern.placeholders();
        if is_traced && unexplained != Some(&field.pattern) {
            continue;
        }
        let inspection = untraced(object, &field.path, &text);
        let restarts_pods = field.path.pointer().contains("/template/metadata/annotations/");
        let Some(value) = field.path.get_mut(object).filter(|_| restarts_pods) else {
            return Err(inspection);
        };
        // Such a checksum only has to change with its inputs.
        let first = field.pattern.digest();
        field.pattern = Pattern::from_renderings(&first, &sha256_hex(first.as_bytes()));
        field.is_json = false;
        *value = first.into();
    }
    for (at, Manifest { object, .. }) in objects.iter().enumerate() {
        add_literals(at, object, &Path::root(), fields)
            .map_err(|(path, text)| untraced(object, &path, text))?;
    }
    Ok(())
}

fn untraced(object: &Json, path: &Path, text: &str) -> Inspection {
    Inspection { purpose: format!("`{path}` of {}", described(object)), placeholders: placeholders_in(text) }
}

/// Adds the strings within a value that have placeholders and nothing random. Fails with a text whose placeholder would stay.
fn add_literals<'v>(
    object: usize,
    value: &'v Json,
    path: &Path,
    fields: &mut Vec<Field>,
) -> Result<(), (Path, &'v str)> {
    match value {
        Json::String(text) => {
            let rest = replaced(text, &mut |_| Some(Vec::new()));
            let is_copy = rest != text.as_bytes();
            if has_placeholder(&String::from_utf8_lossy(&rest))
                || is_copy && path.pointer() == "/metadata/name"
            {
                return Err((path.clone(), text.as_str()));
            }
            if is_copy {
                add_literal(object, path, text, fields);
            }
        }
        Json::Array(items) => {
            for (at, item) in items.iter().enumerate() {
                add_literals(object, item, &path.index(at), fields)?;
            }
        }
        Json::Object(members) => {
            for (key, member) in members {
                if has_placeholder(key) {
                    return Err((path.clone(), key.as_str()));
                }
                add_literals(object, member, &path.key(key.as_str()), fields)?;
            }
        }
        _ => {}
    }
    Ok(())
}

fn add_literal(object: usize, path: &Path, text: &str, fields: &mut Vec<Field>) {
    if !is_generated(fields, object, path) {
        fields.push(Field { object, path: path.clone(), pattern: Pattern::literal(text), is_json: false });
    }
}

/// Adds the fields that release 0.4.0 has [pinned](crate::helm::RenderContext::pinned), so that its rendering can be repeated.
pub(crate) fn add_pinned(objects: &[Manifest], fields: &mut Vec<Field>, pinned: &[Source]) {
    for (at, Manifest { object, .. }) in objects.iter().enumerate() {
        let address = Address::from_object(object);
        for key in
            pinned.iter().filter(|source| source.object.is_same_object(&address)).filter_map(Source::key)
        {
            for field in SECRET_FIELDS {
                if let Some(text) = object[field][key].as_str() {
                    add_literal(at, &Path::of([field, key]), text, fields);
                }
            }
        }
    }
}
