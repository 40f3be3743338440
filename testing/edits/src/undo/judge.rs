//! Compares two listings of a back end with the resources that Formwork names as different.

use crate::judge::Listing;
use crate::model::Source;
use std::collections::BTreeSet;

/// The listings before a change and after its undo.
pub(super) struct Comparison<'a> {
    pub(super) before: &'a Listing,
    pub(super) after: &'a Listing,
    /// The formae before and with the change.
    pub(super) sources: [&'a Source; 2],
}

impl Comparison<'_> {
    /// One line for each difference that no label of `named` accounts for, and for each label without a difference.
    pub(super) fn faults(&self, named: &[&str]) -> Vec<String> {
        let differing = self.differing();
        let mut unnamed = differing.clone();
        let mut faults = Vec::new();
        for label in named {
            let objects = self.objects_of(label);
            if objects.is_disjoint(&differing) {
                faults.push(format!("`{label}` is named as different, but is as before"));
            }
            unnamed.retain(|name| !objects.contains(name));
        }
        for name in unnamed {
            let [before, after] = [self.before, self.after].map(|listing| listing.get(&name));
            faults.push(format!("{name} was {before:?} and is {after:?}, but is not named"));
        }
        faults
    }

    /// The objects that only one listing has, or whose value or marker differs.
    pub(super) fn differing(&self) -> BTreeSet<String> {
        let names = self.before.keys().chain(self.after.keys());
        names.filter(|name| self.before.get(*name) != self.after.get(*name)).cloned().collect()
    }

    /// Whether the objects of some labels end with one value. Of salted passwords, all or none must have changed.
    pub(super) fn agree(&self, labels: &[&str]) -> bool {
        let objects: BTreeSet<String> = labels.iter().flat_map(|label| self.objects_of(label)).collect();
        let values: BTreeSet<_> =
            objects.iter().map(|name| self.after.get(name).map(|found| &found.value)).collect();
        if values.iter().flatten().any(|value| value.starts_with("SCRAM-")) {
            let differing = self.differing();
            return objects.is_subset(&differing) || objects.is_disjoint(&differing);
        }
        values.len() == 1
    }

    /// The objects that a label has in either forma.
    pub(super) fn objects_of(&self, label: &str) -> BTreeSet<String> {
        let resources = self.sources.iter().flat_map(|source| &source.resources);
        resources
            .filter(|resource| resource.label == label)
            .map(|resource| resource.address().to_string())
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::judge::Found;
    use crate::model::{Name, Resource, Role};

    #[test]
    fn exactly_the_differences_must_be_named() {
        let source = Source {
            resources: vec![Resource::new(1, Name::Loose(1), "blue", Role::Main)],
            ..Source::empty()
        };
        let listing = |value: &str, marker| {
            Listing::from([("home:x1".to_owned(), Found { value: value.to_owned(), marker })])
        };
        let before = listing("1", Some(7));
        for (after, differs) in [
            (before.clone(), false),
            (listing("2", Some(7)), true),
            (listing("1", None), true),
            (Listing::new(), true),
        ] {
            let comparison = Comparison { before: &before, after: &after, sources: [&source; 2] };
            assert_eq!(comparison.faults(&["label-1"]).is_empty(), differs);
            assert_eq!(comparison.faults(&[]).is_empty(), !differs);
        }
    }
}
