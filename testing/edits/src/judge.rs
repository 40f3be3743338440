//! Compares a prediction with the back end's listings before and after a command.

use crate::model::{Address, Objects};
use crate::oracle::Expected;
use std::collections::{BTreeMap, BTreeSet};

/// An object as its back end lists it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Found {
    pub(crate) value: String,
    /// It survives every update of the object, and no delete.
    pub(crate) marker: Option<u32>,
}

/// The objects of one sequence in both places, by the text of their [`Address`]. It includes unexpected names.
pub(crate) type Listing = BTreeMap<String, Found>;

/// The effects of a command.
pub(crate) struct Outcome<'a> {
    /// `None` if a signal or the time limit ended it.
    pub(crate) exit_code: Option<i32>,
    /// The objects of the resources that its plan said it would replace, or whose type has changed.
    pub(crate) replaced: BTreeSet<Address>,
    pub(crate) before: &'a Listing,
    pub(crate) after: &'a Listing,
}

/// The value of a listed object whose delete has begun.
pub(crate) const TERMINATING: &str = "terminating";

/// One line for each difference from the prediction.
pub(crate) fn faults(expected: &Expected, outcome: &Outcome<'_>) -> Vec<String> {
    let (codes, duty) = match expected {
        Expected::Leaves(_) => (vec![0], "succeed".to_owned()),
        Expected::Renames { .. } => (vec![0, 1], "succeed or be refused".to_owned()),
        Expected::Stops => (vec![0, 130], "be cancelled".to_owned()),
        Expected::Restores => (vec![1], "fail".to_owned()),
        Expected::Reports(code) => (vec![*code], format!("exit with {code}")),
        Expected::Refused(refusal) => {
            let codes = refusal.exit_codes();
            (codes.to_vec(), format!("be refused ({refusal:?}) with an exit code in {codes:?}"))
        }
    };
    let mut faults = Vec::new();
    match outcome.exit_code {
        Some(code) if codes.contains(&code) => {}
        Some(code) => faults.push(format!("the command must {duty}, but it exited with {code}")),
        None => faults.push(format!("the command must {duty}, but it crashed or hung")),
    }
    match expected {
        Expected::Leaves(objects) => faults.extend(differences(objects, outcome)),
        Expected::Renames { objects, moves } if outcome.exit_code == Some(0) => {
            let before = with_moves(outcome.before, moves);
            // A rename keeps its object, whatever the plan said.
            let mut replaced = outcome.replaced.clone();
            replaced.retain(|address| moves.iter().all(|(_, to)| to != address));
            faults.extend(differences(objects, &Outcome { before: &before, replaced, ..*outcome }));
        }
        Expected::Reports(_) | Expected::Refused(_) | Expected::Renames { .. } => {
            faults.extend(changes(outcome));
        }
        Expected::Stops | Expected::Restores => {}
    }
    faults
}

/// A listing in which objects have their new addresses.
fn with_moves(listing: &Listing, moves: &[(Address, Address)]) -> Listing {
    let mut moved = listing.clone();
    for (from, to) in moves {
        if let Some(found) = listing.get(&from.to_string()) {
            moved.insert(to.to_string(), found.clone());
        }
    }
    moved
}

fn differences(declared: &Objects, outcome: &Outcome<'_>) -> Vec<String> {
    let mut faults = Vec::new();
    let mut left = outcome.after.clone();
    for (address, value) in declared {
        let name = address.to_string();
        let Some(found) = left.remove(&name) else {
            faults.push(format!("{name} is declared, but does not exist"));
            continue;
        };
        if found.value != *value {
            faults.push(format!("{name} has the value {:?}, not {value:?}", found.value));
        }
        let is_kept = outcome.before.get(&name).is_none_or(|before| before.marker == found.marker);
        if !is_kept && !outcome.replaced.contains(address) {
            faults.push(format!("{name} lost its marker, and the plan did not say \"replace\""));
        }
    }
    faults.extend(left.keys().map(|name| format!("{name} is not declared, but exists")));
    faults
}

fn changes(Outcome { before, after, .. }: &Outcome<'_>) -> Vec<String> {
    let names: BTreeSet<&String> = before.keys().chain(after.keys()).collect();
    let change = |name: &String| match (before.get(name), after.get(name)) {
        (None, _) => Some(format!("{name} was created")),
        (Some(old), None) if old.value == TERMINATING => None,
        (_, None) => Some(format!("{name} was deleted")),
        (Some(old), Some(new)) => (old != new).then(|| format!("{name} was changed from {old:?} to {new:?}")),
    };
    names.into_iter().filter_map(change).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::{Name, Place};
    use crate::oracle::Refusal;

    const OBJECT: Address = Address { place: Place::Home, name: Name::Loose(1) };

    fn listing(name: &str, value: &str, marker: Option<u32>) -> Listing {
        [(name.to_owned(), Found { value: value.to_owned(), marker })].into()
    }

    fn judge(
        expected: &Expected,
        exit_code: Option<i32>,
        after: &Listing,
        replaced: &[Address],
    ) -> Vec<String> {
        let before = &listing("home:x1", "1", Some(7));
        let replaced = replaced.iter().copied().collect();
        faults(expected, &Outcome { exit_code, replaced, before, after })
    }

    #[test]
    fn a_success_leaves_exactly_the_declared_objects() {
        let expected = Expected::Leaves([(OBJECT, "2".to_owned())].into());
        let after = |name, value| judge(&expected, Some(0), &listing(name, value, Some(7)), &[]);
        assert_eq!(after("home:x1", "2"), [""; 0]);
        assert_eq!(after("home:x1", "1"), [r#"home:x1 has the value "1", not "2""#]);
        assert_eq!(
            after("other:x1", "2"),
            ["home:x1 is declared, but does not exist", "other:x1 is not declared, but exists"]
        );
    }

    #[test]
    fn only_a_planned_replacement_may_lose_a_marker() {
        let expected = Expected::Leaves([(OBJECT, "1".to_owned())].into());
        for marker in [None, Some(8)] {
            let after = listing("home:x1", "1", marker);
            assert!(judge(&expected, Some(0), &after, &[])[0].contains("lost its marker"));
            assert_eq!(judge(&expected, Some(0), &after, &[OBJECT]), [""; 0]);
        }
    }

    #[test]
    fn a_renamed_object_takes_its_marker_along_or_nothing_changes() {
        let renamed = Address { name: Name::Loose(2), ..OBJECT };
        let expected =
            Expected::Renames { objects: [(renamed, "1".to_owned())].into(), moves: vec![(OBJECT, renamed)] };
        assert_eq!(judge(&expected, Some(0), &listing("home:x2", "1", Some(7)), &[]), [""; 0]);
        assert_eq!(judge(&expected, Some(1), &listing("home:x1", "1", Some(7)), &[]), [""; 0]);
        assert!(
            judge(&expected, Some(0), &listing("home:x2", "1", None), &[renamed])[0]
                .contains("lost its marker")
        );
        assert_eq!(judge(&expected, Some(1), &Listing::new(), &[]), ["home:x1 was deleted"]);
    }

    #[test]
    fn a_refusal_that_was_not_predicted_is_a_fault() {
        let expected = Expected::Leaves([(OBJECT, "1".to_owned())].into());
        let found = judge(&expected, Some(1), &listing("home:x1", "1", Some(7)), &[]);
        assert_eq!(found, ["the command must succeed, but it exited with 1"]);
    }

    #[test]
    fn a_refusal_has_its_own_exit_code_and_changes_nothing() {
        let expected = Expected::Refused(Refusal::WrongPlace);
        let same = listing("home:x1", "1", Some(7));
        assert_eq!(judge(&expected, Some(1), &same, &[]), [""; 0]);
        for code in [Some(0), Some(3), Some(10), Some(101), None] {
            assert_eq!(judge(&expected, code, &same, &[]).len(), 1, "{code:?}");
        }
        let moved = judge(&expected, Some(1), &listing("other:x1", "1", None), &[]);
        assert_eq!(moved, ["home:x1 was deleted", "other:x1 was created"]);
        assert!(judge(&expected, Some(1), &listing("home:x1", "1", None), &[OBJECT])[0].contains("changed"));
    }
}
