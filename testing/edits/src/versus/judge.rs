//! Compares what the two tools did to their back ends.

use super::config::{Config, GENERATED, Kind, Resource};
use std::collections::{BTreeMap, BTreeSet};

/// The refusals that Formwork may make where OpenTofu loses nothing: the error's code, and the reason.
pub(super) const ACCEPTED_REFUSALS: [(&str, &str); 2] = [
    ("ambiguous-rename", "labels and names disagree, and one reading deletes an object or skips a change"),
    ("protected-resource", "protection is in the state, so lifting it takes an apply of its own"),
];

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Object {
    /// Empty for a generated value, which differs between the tools.
    pub(super) value: String,
    /// It is unique in its back end, and changes when the object is created or generated again.
    pub(super) identity: String,
}

/// The objects of one back end, by name.
pub(super) type Listing = BTreeMap<String, Object>;

/// One tool's back end before and after its command.
#[derive(Clone, Copy)]
pub(super) struct Effect<'a> {
    pub(super) before: &'a Listing,
    pub(super) after: &'a Listing,
}

impl<'a> Effect<'a> {
    /// The name that an object had before; `None` if it is new.
    fn origin(self, name: &str) -> Option<&'a String> {
        let identity = &self.after.get(name)?.identity;
        self.before.iter().find(|(_, object)| object.identity == *identity).map(|(name, _)| name)
    }
}

/// The objects that OpenTofu kept and Formwork did not.
pub(super) fn losses(tofu: Effect<'_>, formwork: Effect<'_>) -> Vec<String> {
    let is_lost =
        |name: &&String| tofu.origin(name).is_some_and(|origin| formwork.origin(name) != Some(origin));
    tofu.after
        .keys()
        .filter(is_lost)
        .map(|name| format!("OpenTofu kept {name}, and Formwork lost it"))
        .collect()
}

/// The differences between the results of two applies that succeeded. Formwork may keep the generated values of the
/// [`relabelled`].
pub(super) fn differences(tofu: Effect<'_>, formwork: Effect<'_>, relabelled: &[String]) -> Vec<String> {
    let names: BTreeSet<&String> = tofu.after.keys().chain(formwork.after.keys()).collect();
    let difference = |name: &String| match (tofu.after.get(name), formwork.after.get(name)) {
        (None, _) => Some(format!("only Formwork left {name}")),
        (_, None) => Some(format!("only OpenTofu left {name}")),
        (Some(theirs), Some(ours)) if theirs.value != ours.value => {
            Some(format!("{name} is {:?} after OpenTofu, and {:?} after Formwork", theirs.value, ours.value))
        }
        _ if name.contains(GENERATED)
            && tofu.origin(name).is_none()
            && formwork.origin(name).is_some_and(|origin| origin != name || !relabelled.contains(name)) =>
        {
            Some(format!("only OpenTofu generated {name} again"))
        }
        _ => None,
    };
    names.into_iter().filter_map(difference).collect()
}

/// The generated values whose resources have a new label, and the arguments and the file of one that is gone. Formwork
/// moves those.
pub(super) fn relabelled(applied: &Config, edited: &Config) -> Vec<String> {
    let names = alike(applied, edited).map(|(old, new)| (applied.listed_name(old), edited.listed_name(new)));
    names.filter(|(old, new)| old == new).map(|(_, new)| new).collect()
}

/// Whether Formwork may ask about a new label: an unnamed object that is not a secret loses its user, or a secret
/// loses its protection.
pub(super) fn has_doubtful_label(applied: &Config, edited: &Config) -> bool {
    alike(applied, edited).any(|(old, new)| match old.kind {
        Kind::RandomId => applied.listed_name(old) != edited.listed_name(new),
        Kind::Password | Kind::PrivateKey => old.options.is_protected && !new.options.is_protected,
        _ => false,
    })
}

/// Each removed label's resource, with each new label's that has its kind and its value.
fn alike<'a>(applied: &'a Config, edited: &'a Config) -> impl Iterator<Item = (&'a Resource, &'a Resource)> {
    let only_in = |config: &'a Config, other: &'a Config| {
        config
            .resources
            .iter()
            .filter(move |own| other.resources.iter().all(|other| other.label != own.label))
    };
    only_in(applied, edited)
        .flat_map(move |old| only_in(edited, applied).map(move |new| (old, new)))
        .filter(move |(old, new)| old.kind == new.kind && applied.value(old) == edited.value(new))
}

/// The objects that Formwork deleted although the edited configuration protects their resources.
pub(super) fn protected_losses(applied: &Config, edited: &Config, formwork: Effect<'_>) -> Vec<String> {
    let mut faults = Vec::new();
    for resource in edited.resources.iter().filter(|resource| resource.options.is_protected) {
        // For OpenTofu, another label or type is another resource, unless it is moved.
        let label = resource.options.moved_from.as_ref().unwrap_or(&resource.label);
        let Some(old) =
            applied.get(resource.id).filter(|old| old.label == *label && old.kind == resource.kind)
        else {
            continue;
        };
        let name = applied.listed_name(old);
        if !formwork.after.keys().any(|kept| formwork.origin(kept) == Some(&name)) {
            faults.push(format!("OpenTofu protected {name}, and Formwork lost it"));
        }
    }
    faults
}

/// Whether an edit declares an object that exists, and that no applied resource manages.
pub(super) fn declares_unmanaged(applied: &Config, edited: &Config, listing: &Listing) -> bool {
    let names =
        |config: &Config| config.resources.iter().map(|resource| config.listed_name(resource)).collect();
    let [managed, declared]: [BTreeSet<String>; 2] = [applied, edited].map(names);
    declared.difference(&managed).any(|name| listing.contains_key(name))
}

/// Whether OpenTofu would destroy an object that stays declared under another address.
pub(super) fn tofu_loses(applied: &Config, edited: &Config, destroyed: &BTreeSet<String>) -> bool {
    applied.resources.iter().any(|old| {
        let address = format!("{}.{}", old.kind.type_name(), old.label);
        let name = applied.listed_name(old);
        let heir = edited.resources.iter().find(|new| edited.listed_name(new) == name);
        destroyed.contains(&address) && heir.is_some_and(|new| new.label != old.label || new.kind != old.kind)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn listing(objects: &[(&str, &str, &str)]) -> Listing {
        let entry = |(name, value, identity): &(&str, &str, &str)| {
            ((*name).to_owned(), Object { value: (*value).to_owned(), identity: (*identity).to_owned() })
        };
        objects.iter().map(entry).collect()
    }

    #[test]
    fn an_object_is_lost_only_if_opentofu_keeps_it() {
        let before = listing(&[("a", "1", "m1")]);
        let recreated = listing(&[("a", "1", "m2")]);
        let kept = Effect { before: &before, after: &before };
        let lost = Effect { before: &before, after: &recreated };
        assert_eq!(losses(kept, lost), ["OpenTofu kept a, and Formwork lost it"]);
        assert_eq!(losses(lost, kept), [""; 0]);
        assert_eq!(losses(lost, lost), [""; 0]);
    }

    #[test]
    fn a_generated_value_may_stay_only_with_its_own_file() {
        let before = listing(&[("generated-1", "", "x")]);
        for (name, faults) in [("generated-1", 0), ("generated-2", 1)] {
            let drawn = Effect { before: &before, after: &listing(&[(name, "", "y")]) };
            let reused = Effect { before: &before, after: &listing(&[(name, "", "x")]) };
            assert_eq!(differences(drawn, reused, &[name.to_owned()]).len(), faults);
        }
    }

    #[test]
    fn names_values_and_new_generated_values_must_agree() {
        let before = listing(&[("a", "1", "m1"), ("generated-1", "", "x")]);
        let after = listing(&[("a", "2", "m1"), ("b", "3", "m2"), ("generated-1", "", "y")]);
        let applied = Effect { before: &before, after: &after };
        assert_eq!(differences(applied, applied, &[]), [""; 0]);
        assert_eq!(
            differences(applied, Effect { before: &before, after: &before }, &[]),
            [
                r#"a is "2" after OpenTofu, and "1" after Formwork"#,
                "only OpenTofu left b",
                "only OpenTofu generated generated-1 again"
            ]
        );
    }
}
