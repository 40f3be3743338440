//! Compares the back end after a restore with the one before the apply, and with all that the command said.

use crate::judge::Listing;
use crate::model::{Address, Resource, Source};
use crate::restore_report::{Claim, Fate, RestoreReport};
use std::collections::BTreeSet;

/// A failed apply whose restore has ended.
pub(crate) struct Restoration<'a> {
    pub(crate) previous: &'a Source,
    pub(crate) failing: &'a Source,
    /// The labels that the plan named as having a step that cannot be undone.
    pub(crate) warned: Vec<String>,
    pub(crate) reports: Vec<RestoreReport>,
    /// Whether a kill came between the end of a restore and its report.
    pub(crate) lacks_report: bool,
    /// Whether the previous forma was applied before `after` was listed.
    pub(crate) is_reverted: bool,
    /// Whether a command finished the restore without having confirmed its deletes (INV-35).
    pub(crate) is_unconfirmed: bool,
    pub(crate) before: &'a Listing,
    pub(crate) after: &'a Listing,
}

impl Restoration<'_> {
    /// One line for each object that is not as before without a reason, and for each false line of a report.
    pub(crate) fn faults(&self) -> Vec<String> {
        let mut faults = Vec::new();
        if self.reports.is_empty() && !self.lacks_report {
            faults.push("the command did not say what is restored".to_owned());
        }
        faults.extend(self.reports.iter().filter_map(false_verdict));
        faults.extend(self.before.keys().filter_map(|name| self.fault_of_old_object(name)));
        let new = self.after.keys().filter(|name| !self.before.contains_key(*name));
        faults.extend(new.filter_map(|name| self.fault_of_new_object(name)));
        faults.extend(self.claims().filter_map(|claim| self.fault_of_claim(claim)));
        faults
    }

    pub(crate) fn is_incomplete(&self) -> bool {
        self.claims().any(|claim| !claim.fate.is_complete())
    }

    /// The previous forma, and the resources that a safeguard has kept. Without them its plan could be refused.
    pub(crate) fn forma_to_plan(&self) -> Source {
        let mut source = self.previous.clone();
        for resource in &self.failing.resources {
            let name = resource.address().to_string();
            let is_new = self.after.contains_key(&name) && !self.before.contains_key(&name);
            if is_new && self.guarded().contains(&name) {
                source.resources.push(Resource { depends_on: Vec::new(), ..resource.clone() });
            }
        }
        source
    }

    /// The differences between the changes that the previous forma plans, and those that the report has left.
    pub(crate) fn faults_of_plan(&self, planned: &[String]) -> Vec<String> {
        if self.lacks_report {
            return Vec::new();
        }
        let left: Vec<&Claim> =
            self.claims().filter(|claim| matches!(claim.fate, Fate::Kept | Fate::NotRestored)).collect();
        let is_same = |first: &str, second: &str| {
            first == second || !self.objects_of(first).is_disjoint(&self.objects_of(second))
        };
        let mut faults = Vec::new();
        for label in planned {
            // A new safeguard stays, and the previous forma lifts it.
            let is_guarded = !self.objects_of(label).is_disjoint(&self.guarded());
            if !is_guarded && !left.iter().any(|claim| is_same(&claim.label, label)) {
                faults.push(format!(
                    "the previous forma changes `{label}`, which the report does not name as left"
                ));
            }
        }
        for claim in left.iter().filter(|claim| claim.fate == Fate::NotRestored && !claim.is_target) {
            if !planned.iter().any(|label| is_same(&claim.label, label)) {
                faults.push(format!("`{}` is reported as not restored, but needs no change", claim.label));
            }
        }
        faults
    }

    fn fault_of_old_object(&self, name: &str) -> Option<String> {
        let old = self.before.get(name)?;
        // Only a delete of the replacement would bring back an object that was deleted first.
        let is_left =
            self.is_unconfirmed && self.is_warned_of(name) && self.is_reported(name, Fate::NotRestored);
        let Some(new) = self.after.get(name) else {
            return (!is_left || self.is_reverted).then(|| format!("{name} is lost"));
        };
        if new.value != old.value {
            return Some(format!("{name} has the value {:?}, not {:?} as before", new.value, old.value));
        }
        if new.marker == old.marker {
            return None;
        }
        // An unmanaged object can be at the address that a replacement wanted.
        let is_managed =
            self.previous.resources.iter().any(|resource| resource.address().to_string() == name);
        if !is_managed || !self.is_warned_of(name) {
            return Some(format!(
                "{name} lost its marker, and the plan did not say that this cannot be undone"
            ));
        }
        if self.is_replaced_create_first(name) {
            return Some(format!("{name} lost its marker, though its replacement was created first"));
        }
        (!is_left && !self.is_reported(name, Fate::Recreated))
            .then(|| format!("{name} lost its marker, and the report does not say \"recreated\""))
    }

    fn fault_of_new_object(&self, name: &str) -> Option<String> {
        if self.is_unconfirmed && !self.is_reverted {
            let is_named = self.is_reported(name, Fate::Kept) || self.is_reported(name, Fate::NotRestored);
            return (!is_named).then(|| format!("{name} is kept, and the report does not say so"));
        }
        if !self.guarded().contains(name) {
            return Some(format!("{name} was created and is still there, though no safeguard keeps it"));
        }
        (!self.is_reported(name, Fate::Kept))
            .then(|| format!("{name} is kept, and the report does not say so"))
    }

    fn fault_of_claim(&self, claim: &Claim) -> Option<String> {
        let Claim { fate, label, is_target } = claim;
        if *is_target {
            return None;
        }
        let objects = self.objects_of(label);
        if objects.is_empty() {
            return Some(format!("the report names `{label}`, which neither forma has"));
        }
        let is_new = |name: &String| self.after.contains_key(name) && !self.before.contains_key(name);
        let has_other_marker = |name: &String| {
            self.before.get(name).zip(self.after.get(name)).is_some_and(|(old, new)| old.marker != new.marker)
        };
        let is_true = match fate {
            // Every object is compared with its former self in any case.
            Fate::Restored => true,
            Fate::Deleted => !objects.iter().any(is_new),
            Fate::Recreated => objects.iter().any(has_other_marker),
            Fate::Kept => self.is_reverted || objects.iter().any(is_new),
            Fate::NotRestored => {
                let is_foreseen = |name: &String| self.is_warned_of(name) || self.guarded().contains(name);
                if !self.is_unconfirmed && !objects.iter().any(is_foreseen) {
                    return Some(format!("`{label}` is not restored, and the plan did not warn of that"));
                }
                true
            }
        };
        (!is_true).then(|| format!("the report says {fate:?} of `{label}`, which the back end does not show"))
    }

    fn claims(&self) -> impl Iterator<Item = &Claim> {
        self.reports.iter().flat_map(|report| &report.claims)
    }

    fn is_reported(&self, name: &str, fate: Fate) -> bool {
        self.lacks_report
            || self.claims().any(|claim| claim.fate == fate && self.objects_of(&claim.label).contains(name))
    }

    fn is_warned_of(&self, name: &str) -> bool {
        self.warned.iter().any(|label| self.objects_of(label).contains(name))
    }

    /// A replacement whose name is taken may fall back to deleting first.
    fn is_replaced_create_first(&self, name: &str) -> bool {
        self.failing.resources.iter().any(|new| {
            new.creates_first
                && !self.before.contains_key(&new.address().to_string())
                && self.objects_of(&new.label).contains(name)
        })
    }

    /// The objects that a label has in either forma, by their names in a listing.
    fn objects_of(&self, label: &str) -> BTreeSet<String> {
        let resources = self.previous.resources.iter().chain(&self.failing.resources);
        resources
            .filter(|resource| resource.label == label)
            .map(|resource| resource.address().to_string())
            .collect()
    }

    /// The objects with a safeguard, and their containers.
    fn guarded(&self) -> BTreeSet<String> {
        let mut names = BTreeSet::new();
        for resource in self.failing.resources.iter().filter(|resource| resource.safeguard.is_some()) {
            let address = resource.address();
            names.insert(address.to_string());
            names.extend(address.name.container().map(|name| Address { name, ..address }.to_string()));
        }
        names
    }
}

/// The fault of a report whose first line does not sum up its others.
pub(crate) fn false_verdict(report: &RestoreReport) -> Option<String> {
    let verdict = &report.verdict;
    let is_true = match report.claims.iter().filter(|claim| !claim.fate.is_complete()).count() {
        0 => verdict.starts_with("everything is restored"),
        count => verdict.starts_with(&format!("{count} ")) && verdict.ends_with("not restored"),
    };
    (!is_true).then(|| format!("the report's lines do not agree with \"{verdict}\""))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::judge::Found;
    use crate::model::{Name, Role, Safeguard};
    use crate::restore_report::reports;

    const COMPLETE: &str = "restore: everything is restored";
    const INCOMPLETE: &str = "restore: 1 resource is not restored";

    /// An apply that changes `label-1`, and adds `label-2` and the retained `label-3`.
    struct Case {
        previous: Source,
        failing: Source,
        before: Listing,
        after: Listing,
    }

    impl Case {
        fn ending_with(objects: &[(&str, &str, Option<u32>)]) -> Self {
            let resource = |number| Resource::new(number, Name::Loose(number), "blue", Role::Main);
            let retained = Resource { safeguard: Some(Safeguard::Retain), ..resource(3) };
            let listing = |objects: &[(&str, &str, Option<u32>)]| {
                let entry = |&(name, value, marker): &(&str, &str, _)| {
                    (format!("home:{name}"), Found { value: value.to_owned(), marker })
                };
                objects.iter().map(entry).collect::<Listing>()
            };
            Self {
                previous: Source { resources: vec![resource(1)], ..Source::empty() },
                failing: Source { resources: vec![resource(1), resource(2), retained], ..Source::empty() },
                before: listing(&[("x1", "1", Some(7))]),
                after: listing(objects),
            }
        }

        fn restoration(&self, warned: &[&str], report: &[&str]) -> Restoration<'_> {
            let texts = |texts: &[&str]| texts.iter().map(ToString::to_string).collect::<Vec<_>>();
            Restoration {
                previous: &self.previous,
                failing: &self.failing,
                warned: texts(warned),
                reports: reports(&texts(report)),
                lacks_report: false,
                is_reverted: false,
                is_unconfirmed: false,
                before: &self.before,
                after: &self.after,
            }
        }

        fn fault_count(&self, warned: &[&str], report: &[&str]) -> usize {
            self.restoration(warned, report).faults().len()
        }
    }

    #[test]
    fn every_old_object_is_as_before_and_a_report_says_so() {
        let restored = Case::ending_with(&[("x1", "1", Some(7))]);
        assert_eq!(restored.fault_count(&[], &[COMPLETE]), 0);
        assert_eq!(restored.fault_count(&[], &[]), 1);
        assert_eq!(restored.fault_count(&[], &["restore: nothing was undone: no reason"]), 1);
        assert_eq!(Case::ending_with(&[("x1", "2", Some(7))]).fault_count(&["label-1"], &[COMPLETE]), 1);
        assert_eq!(Case::ending_with(&[]).fault_count(&["label-1"], &[COMPLETE]), 1);
    }

    #[test]
    fn a_lost_marker_needs_a_warning_and_a_line_of_the_report() {
        let report = [INCOMPLETE, "  recreated `label-1` (File)"];
        let recreated = Case::ending_with(&[("x1", "1", None)]);
        assert_eq!(recreated.fault_count(&["label-1"], &report), 0);
        assert_eq!(recreated.fault_count(&[], &report), 1);
        assert_eq!(recreated.fault_count(&["label-1"], &[COMPLETE]), 1);
        assert_eq!(Case::ending_with(&[("x1", "1", Some(7))]).fault_count(&["label-1"], &report), 1);
    }

    #[test]
    fn a_new_object_stays_only_under_a_safeguard_and_with_a_line_of_the_report() {
        let retained = Case::ending_with(&[("x1", "1", Some(7)), ("x3", "3", None)]);
        assert_eq!(retained.fault_count(&[], &[INCOMPLETE, "  kept `label-3` (File)"]), 0);
        assert_eq!(retained.fault_count(&[], &[COMPLETE]), 1);
        let left = Case::ending_with(&[("x1", "1", Some(7)), ("x2", "2", None)]);
        assert_eq!(left.fault_count(&[], &[INCOMPLETE, "  kept `label-2` (File)"]), 1);
    }

    #[test]
    fn the_previous_forma_plans_exactly_what_is_not_restored() {
        let case = Case::ending_with(&[("x1", "1", Some(7))]);
        let planned = ["label-1".to_owned()];
        let complete = case.restoration(&[], &[COMPLETE]);
        assert_eq!(complete.faults_of_plan(&[]), [""; 0]);
        assert_eq!(complete.faults_of_plan(&planned).len(), 1);
        let incomplete = case.restoration(&["label-1"], &[INCOMPLETE, "  not restored `label-1` (File)"]);
        assert_eq!(incomplete.faults_of_plan(&planned), [""; 0]);
        assert_eq!(incomplete.faults_of_plan(&[]).len(), 1);
    }
}
