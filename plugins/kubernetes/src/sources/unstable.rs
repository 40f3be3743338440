//! The values that a kustomization's charts generate differently at each rendering. Nothing stores them, so each apply
//! would replace a password. They are flagged, and are an error unless a rule sets, removes or ignores them.

use super::leaves::Leaves;
use super::{Document, error, located, patch};
use crate::object::text;
use formwork_core_model::{Diagnostic, Json, Path};

/// The start of a flagged value, which continues with its JSON.
const FLAG: &str = "\u{0}unstable ";

const HINT: &str = "set it in the chart's `valuesInline` or with a rule, list it in a rule's `ignoreChanges`, or \
    include the chart with `@k8s/helm.pkl`, which keeps generated values";

/// Flags the parts of a value that differ in another rendering of it.
pub(super) fn flag(value: &mut Json, other: &Json) {
    if *value == *other {
        return;
    }
    match (&mut *value, other) {
        (Json::Object(members), _) if other.is_object() => {
            for (name, member) in members {
                flag(member, &other[name]);
            }
        }
        (Json::Array(items), Json::Array(others)) if items.len() == others.len() => {
            for (item, other) in items.iter_mut().zip(others) {
                flag(item, other);
            }
        }
        _ => *value = format!("{FLAG}{value}").into(),
    }
}

/// Takes the flags off a value, and adds the paths that had them.
fn unflag(value: &mut Json, path: &Path, found: &mut Vec<Path>) {
    match value {
        Json::Object(members) => {
            for (name, member) in members {
                unflag(member, &path.key(name.as_str()), found);
            }
        }
        Json::Array(items) => {
            for (index, item) in items.iter_mut().enumerate() {
                unflag(item, &path.index(index), found);
            }
        }
        Json::String(text) => {
            if let Some(own) = text.strip_prefix(FLAG) {
                *value = serde_json::from_str(own).unwrap_or_default();
                found.push(path.clone());
            }
        }
        _ => {}
    }
}

/// Takes the flags off documents that the rules have been applied to, and rejects the values whose changes are not
/// ignored.
pub(super) fn check(documents: &mut [Document]) -> Result<(), Vec<Diagnostic>> {
    let mut mistakes = Vec::new();
    for document in documents {
        let mut leaves = Leaves::default();
        let mut object = leaves.hide(std::mem::take(&mut document.object));
        // In a copy, blank the ignored paths. The flags that remain there are the mistakes.
        let mut compared = object.clone();
        for pattern in &document.options.ignore_changes {
            patch::set(&mut compared, pattern.selectors(), &Json::Null);
        }
        // Another name is another resource, whatever is ignored.
        let name = object["metadata"]["name"].clone();
        let mut paths = Vec::new();
        if text(&name).starts_with(FLAG) {
            paths.push(Path::of(["metadata", "name"]));
        } else {
            unflag(&mut compared, &Path::root(), &mut paths);
        }
        unflag(&mut object, &Path::root(), &mut Vec::new());
        for path in paths {
            let subject = format!("{} `{}`", text(&object["kind"]), text(&object["metadata"]["name"]));
            let mistake = error("", format!("{subject}: `{path}` is different at each rendering")).hint(HINT);
            mistakes.push(located(mistake, &document.place, false));
        }
        document.object = leaves.restore(object);
    }
    if mistakes.is_empty() { Ok(()) } else { Err(mistakes) }
}
