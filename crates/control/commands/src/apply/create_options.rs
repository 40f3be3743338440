//! Create options: properties that only affect how an object is created. Adding one to the declaration of an existing
//! object must not change that object.

use super::adoption::{by_name, possible_keys};
use crate::planning::FormaPlanInput;
use formwork_core_model::{Catalog as _, Expr, Path, Segment, Stored};
use formwork_services::types::catalog::TypeCatalog;

/// Drops its type's [create option](formwork_core_model::TypeRules::create_option) from each declaration whose object
/// was created without it.
pub(crate) fn drop_spent(catalog: &TypeCatalog, input: &mut FormaPlanInput) {
    let project = &input.desired.project;
    let mut managed = None;
    for stack in &mut input.desired.stacks {
        for resource in &mut stack.resources {
            let Some(path) = catalog.get(&resource.type_name).and_then(|rules| rules.create_option()) else {
                continue;
            };
            if resource.properties.at(&path).is_none() {
                continue;
            }
            let managed =
                managed.get_or_insert_with(|| by_name(project, &input.rows, &input.relocations.moves));
            let keys = possible_keys(project, &stack.id, resource);
            if let Some((_, object)) = keys.iter().find_map(|key| managed.get(key))
                && object.sent.at(&path).is_none()
            {
                resource.properties = without(&resource.properties, path.segments(), Some(&object.sent));
            }
        }
    }
}

/// A value without the member at a path, and without the objects that were only there to hold that.
fn without(value: &Expr, path: &[Segment], sent: Option<&Stored>) -> Expr {
    let (Some(members), [Segment::Key(name), rest @ ..]) = (value.members(), path) else {
        return value.clone();
    };
    let sent = sent.and_then(|sent| sent.at(&Path::of([&**name])));
    let mut kept = Vec::new();
    for (key, member) in members {
        if key != *name {
            kept.push((key, member));
        } else if !rest.is_empty() {
            let member = without(&member, rest, sent.as_ref());
            if sent.is_some() || member.members().is_none_or(|members| !members.is_empty()) {
                kept.push((key, member));
            }
        }
    }
    Expr::object(kept.into_iter().collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_the_option_and_its_empty_holder_go() {
        let path = Path::of(["meta", "notes", "how"]);
        let sent = Stored::Plain(json!({"meta": {"name": "a"}}));
        for (notes, expected) in [
            (json!({"how": "x"}), json!({"name": "a"})),
            (json!({"how": "x", "b": "c"}), json!({"name": "a", "notes": {"b": "c"}})),
        ] {
            let declared = Expr::Plain(json!({"meta": {"name": "a", "notes": notes}}));
            let left = without(&declared, path.segments(), Some(&sent));
            assert_eq!(left.into_plain(), Some(json!({"meta": expected})));
        }
    }
}
