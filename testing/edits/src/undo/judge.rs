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

    /// One line for each object that is new, gone or has another value, apart from those of the labels in `excused`.
    pub(super) fn lasting_faults(&self, excused: &[&str]) -> Vec<String> {
        let excused: BTreeSet<String> = excused.iter().flat_map(|label| self.objects_of(label)).collect();
        let mut faults = Vec::new();
        for name in self.differing().difference(&excused) {
            let [before, after] =
                [self.before, self.after].map(|listing| listing.get(name).map(|found| &found.value));
            if before != after {
                faults.push(format!("{name} was {before:?}, and the earlier forma leaves it as {after:?}"));
            }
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

    /// Whether the object of a label has a salted password, and differs.
    pub(super) fn has_other_salt(&self, label: &str) -> bool {
        let is_salted =
            |name: &String| self.after.get(name).is_some_and(|found| found.value.starts_with("SCRAM-"));
        self.objects_of(label).intersection(&self.differing()).any(is_salted)
    }

    /// The objects that a label has in either forma. The object of an extra has the label as its own name.
    pub(super) fn objects_of(&self, label: &str) -> BTreeSet<String> {
        let resources = self.sources.iter().flat_map(|source| &source.resources);
        let modelled = resources
            .filter(|resource| resource.label == label)
            .map(|resource| resource.address().to_string());
        let names = self.before.keys().chain(self.after.keys());
        let extra = names.filter(|name| name.rsplit('/').next() == Some(label)).cloned();
        modelled.chain(extra).collect()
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

    #[test]
    fn the_earlier_forma_must_bring_back_every_value_that_is_not_excused() {
        let listing = |value: &str, marker| {
            Listing::from([("home:c1/uploaded".to_owned(), Found { value: value.to_owned(), marker })])
        };
        let before = listing("good", Some(7));
        let source = Source::empty();
        for (after, count) in [(listing("good", None), 0), (listing("bad", Some(7)), 1), (Listing::new(), 1)]
        {
            let comparison = Comparison { before: &before, after: &after, sources: [&source; 2] };
            assert_eq!(comparison.lasting_faults(&[]).len(), count);
            assert_eq!(comparison.lasting_faults(&["uploaded"]).len(), 0);
        }
    }
}
