//! Shows, moves and removes single objects of a group, which users name as `CALL/ADDRESS`.
//!
//! The core reads the syntax of an address, and nothing of a group's state. Its plugin edits that, and the results of both
//! ends of a move are committed together.

mod destination;
mod list;
mod moves;
mod removal;
mod show;
mod steps;

use super::{ListedRow, address, find_row};
use crate::records::address::{Address, split};
use formwork_core_model::{ErrorCode, Failure, Object};
use formwork_rules::ObjectAddress;
use formwork_services::error::ControlError;
use formwork_services::types::catalog::TypeCatalog;

pub use list::{entry_in, find_shown_objects, objects_of};
pub use show::entry_of;

/// Objects in the state, by their group and an address in it.
#[derive(Clone)]
pub struct NamedObjects<'r> {
    pub group: &'r ListedRow,
    pub address: ObjectAddress,
}

fn groups_among<'r>(rows: &'r [ListedRow], catalog: &TypeCatalog) -> Vec<&'r ListedRow> {
    rows.iter().filter(|(_, row)| catalog.is_group(&row.type_name)).collect()
}

/// The objects that a name stands for; `None` if it is that of a resource, or begins with no call's.
///
/// # Errors
/// As [`split`].
pub(super) fn find_objects<'r>(
    name: &str,
    rows: &'r [ListedRow],
    catalog: &TypeCatalog,
) -> Result<Option<NamedObjects<'r>>, ControlError> {
    if !name.contains('/') || find_row(name, rows).is_ok() {
        return Ok(None);
    }
    let groups = groups_among(rows, catalog);
    let addresses: Vec<Address<'_>> = groups.iter().copied().map(address).collect();
    Ok(split(name, &addresses, "in the state")?
        .map(|(at, address)| NamedObjects { group: groups[at], address }))
}

/// A row's object, unless the outcome of its last call is unknown.
fn settled_object(listed: &ListedRow) -> Result<&Object, ControlError> {
    let row = &listed.1;
    let object = if row.intent.is_none() { row.current.as_ref() } else { None };
    object.ok_or_else(|| {
        let message = format!(
            "Cannot edit `{}`: the outcome of its last call is unknown. Apply its forma first, with `--adopt` or \
             `--discard` if that asks for it.",
            address(listed).full()
        );
        ControlError::new(ErrorCode::OutcomeUnknown, message)
    })
}

/// The error for an edit that is not possible. `subject` begins the sentence.
fn refused(subject: &str, reason: &str) -> ControlError {
    let end = if reason.ends_with(['.', '?']) { "" } else { "." };
    ControlError::validation(format!("{subject}: {reason}{end}"))
}

/// A plugin's answer, or the error for its failure.
fn check_answer<T>(subject: &str, answer: Result<T, Failure>) -> Result<T, ControlError> {
    answer.map_err(|failure| refused(subject, &failure.message))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(name: &str) -> Result<Option<(usize, String)>, String> {
        let call = |stack, label| Address { stack, type_name: "Call", label };
        let groups = [call("a", "net"), call("b", "net"), call("a", "eu/db")];
        let found = split(name, &groups, "here").map_err(|error| error.message)?;
        Ok(found.map(|(at, address)| (at, address.to_string())))
    }

    #[test]
    fn a_call_is_named_as_any_resource_is() {
        assert_eq!(found(r#"b/net/a_b.c["x/y.z"]"#), Ok(Some((1, r#"a_b.c["x/y.z"]"#.to_owned()))));
        assert_eq!(found("eu/db/module.m"), Ok(Some((2, "module.m".to_owned()))));
        assert_eq!(found("a/Call/net/a_b.c"), Ok(Some((0, "a_b.c".to_owned()))));
        assert_eq!(found("other/a_b.c"), Ok(None));
    }

    #[test]
    fn an_ambiguous_call_or_a_malformed_address_is_explained() {
        assert!(found("net/a_b.c").is_err_and(|message| message.contains("matches 2 resources")));
        assert!(found("a/net/a_b.c[x]").is_err_and(|message| message.contains("single quotes")));
    }
}
