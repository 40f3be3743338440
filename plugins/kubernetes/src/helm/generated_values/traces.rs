//! Finds the fields that a chart makes from the values that it looks up. No I/O.

use super::copies::{stand_ins_in, with_samples};
use super::find::{Field, differences, is_generated};
use super::pattern::Pattern;
use crate::helm::phase::described;
use crate::manifests::Manifest;
use formwork_core_model::{Json, Path, sha256_hex};

/// Adds the fields that have stand-ins for looked-up values. `expected` was rendered with those stand-ins and `sampled`
/// with their samples, both without chance. Replacing the stand-ins must turn the one into the other.
///
/// # Errors
/// Names a field that the plugin could not compute from the values.
pub(crate) fn add_copies(
    objects: &mut [Manifest],
    fields: &mut Vec<Field>,
    expected: &[Json],
    sampled: &[Json],
) -> Result<(), String> {
    if expected.len() != objects.len() || sampled.len() != objects.len() {
        return Err("the number of its objects".to_owned());
    }
    let predicted: Vec<Json> = expected.iter().map(with_samples).collect();
    let mut untraced = differences(&predicted, sampled);
    for field in &*fields {
        let in_value = field.value(expected).map(|value| stand_ins_in(&value)).unwrap_or_default();
        let real = field.path.get(&objects[field.object].object).and_then(Json::as_str);
        let is_regular = real.is_some_and(|real| field.pattern.matches(real));
        // A part that mixes a random value with a stand-in cannot be taken apart again.
        let is_traced = in_value.is_empty() || is_regular && in_value == field.pattern.stand_ins();
        if !is_traced {
            untraced.push((field.object, field.path.clone()));
        }
    }
    for (object, path) in untraced {
        let name = format!("`{path}` of {}", described(&sampled[object]));
        let restarts_pods = path.pointer().contains("/template/metadata/annotations/");
        let Some(value) = path.get_mut(&mut objects[object].object).filter(|_| restarts_pods) else {
            return Err(name);
        };
        // Such a checksum only has to change with its inputs.
        let sample = path.get(&sampled[object]).map(Json::to_string).unwrap_or_default();
        let first = sha256_hex(sample.as_bytes());
        let pattern = Pattern::of(&first, &sha256_hex(first.as_bytes()));
        *value = first.into();
        fields.retain(|field| field.object != object || field.path != path);
        fields.push(Field { object, path, pattern, is_json: false });
    }
    for (object, manifest) in objects.iter().enumerate() {
        add_literals(object, &manifest.object, &Path::root(), fields);
    }
    Ok(())
}

/// Adds the strings within a value that have stand-ins and nothing random.
fn add_literals(object: usize, value: &Json, path: &Path, fields: &mut Vec<Field>) {
    match value {
        Json::String(text) if !stand_ins_in(text).is_empty() && !is_generated(fields, object, path) => {
            fields.push(Field {
                object,
                path: path.clone(),
                pattern: Pattern::literal(text),
                is_json: false,
            });
        }
        Json::Array(items) => {
            for (at, item) in items.iter().enumerate() {
                add_literals(object, item, &path.index(at), fields);
            }
        }
        Json::Object(members) => {
            for (key, member) in members {
                add_literals(object, member, &path.key(key.as_str()), fields);
            }
        }
        _ => {}
    }
}
