//! Finds the field that the server names in an error: `spec.containers[0].image`, `data[a.txt]` or
//! `spec.containers[name="web"].image`.

use super::items;
use formwork_core_model::{Json, Path, as_text};

/// Converts the server's name of a field into a path, as far as the manifest has that path.
pub(super) fn find(field: &str, manifest: &Json) -> Path {
    let mut path = Path::root();
    let mut value = manifest;
    let mut rest = field;
    loop {
        rest = rest.strip_prefix('.').unwrap_or(rest);
        let (step, after) = match rest.strip_prefix('[').and_then(|inner| inner.split_once(']')) {
            Some(bracketed) => bracketed,
            None => rest.split_at(rest.find(['.', '[']).unwrap_or(rest.len())),
        };
        if step.is_empty() {
            return path;
        }
        if let Some(member) = value.get(step) {
            path = path.key(step);
            value = member;
        } else if let Some(index) = position(step, items(value)) {
            path = path.index(index);
            value = &value[index];
        } else {
            return path;
        }
        rest = after;
    }
}

/// The index of the list item that a step names, as `0` or as `name="web"`.
fn position(step: &str, items: &[Json]) -> Option<usize> {
    if let Ok(index) = step.parse::<usize>() {
        return (index < items.len()).then_some(index);
    }
    let keys: Vec<_> = step.split(',').map(|pair| pair.split_once('=')).collect::<Option<_>>()?;
    // An absent key has its default.
    let has = |item: &Json, key: &str, value: &str| {
        item.get(key).is_none_or(|own| as_text(own) == value.trim_matches('"'))
    };
    items.iter().position(|item| keys.iter().all(|&(key, value)| has(item, key, value)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn each_notation_leads_as_far_as_the_manifest_goes() {
        let manifest = json!({"data": {"a.txt": "x"}, "list": [{"name": "a"}, {"name": "b", "image": "i"}]});
        let pointer = |field| find(field, &manifest).pointer();
        assert_eq!(pointer("data[a.txt]"), "/data/a.txt");
        assert_eq!(pointer("list[1].image"), "/list/1/image");
        assert_eq!(pointer("list[name=\"b\"].image"), "/list/1/image");
        assert_eq!(pointer("list[0].image"), "/list/0");
        assert_eq!(pointer("list[7"), "/list");
        assert_eq!(pointer(""), "");
    }
}
