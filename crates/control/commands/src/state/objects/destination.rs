//! Reads the destination of a move whose source or destination may be in a group. No I/O.

use crate::records::address::{Address, destination, find, is_named};
use crate::state::{ListedRow, address};
use formwork_core_model::group::module_call_type;
use formwork_rules::ObjectAddress;
use formwork_services::error::ControlError;

/// The names that a destination may use.
pub(super) struct KnownNames<'a, 'r> {
    pub(super) groups: &'a [&'r ListedRow],
    pub(crate) stacks: &'a [&'a str],
    /// The source's stack.
    pub(super) own_stack: &'a str,
}

/// An address in a group, which may be new.
pub(super) struct InGroup<'r> {
    pub(crate) stack: String,
    pub(crate) label: String,
    /// `None` for a new group.
    pub(super) row: Option<&'r ListedRow>,
    pub(crate) address: ObjectAddress,
    /// Whether the text could also be a stack and a label.
    pub(super) is_ambiguous: bool,
}

impl<'r> KnownNames<'_, 'r> {
    /// The group and the address that a text names, if it has that form. The name of a stack never starts a new call.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` for a name that several calls have, or that a new one cannot have.
    pub(super) fn in_group(&self, text: &str) -> Result<Option<InGroup<'r>>, ControlError> {
        let splits: Vec<_> =
            ObjectAddress::splits(text).filter(|(_, address)| address.is_plausible()).collect();
        for (call, address) in &splits {
            if let Some(found) = self.existing(call, address)? {
                return Ok(Some(found));
            }
        }
        // No existing group has the name, so the text may name a new one.
        let Some((call, address)) = splits.into_iter().next() else { return Ok(None) };
        let group_type = module_call_type();
        let names_other_type = call.contains("::") && !call.contains(group_type.as_str());
        if self.stacks.contains(&call) || names_other_type || call.ends_with('/') {
            return Ok(None);
        }
        let defaults = Address { stack: self.own_stack, type_name: group_type.as_str(), label: "" };
        let new = destination(call, defaults, self.stacks, |_| false)?;
        Ok(Some(InGroup {
            stack: new.stack.to_owned(),
            label: new.label.to_owned(),
            row: None,
            address,
            is_ambiguous: !call.contains("::"),
        }))
    }

    /// An address in the existing group of this name, if there is one.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` for a name that several calls have.
    pub(super) fn existing(
        &self,
        call: &str,
        inner: &ObjectAddress,
    ) -> Result<Option<InGroup<'r>>, ControlError> {
        let addresses: Vec<Address<'_>> = self.groups.iter().copied().map(address).collect();
        if !is_named(call, &addresses) {
            return Ok(None);
        }
        let listed = self.groups[find(call, &addresses, "in the state")?];
        Ok(Some(InGroup {
            stack: listed.0.clone(),
            label: listed.1.label.to_string(),
            row: Some(listed),
            address: inner.clone(),
            is_ambiguous: self.stacks.contains(&call),
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::Row;

    fn read(text: &str) -> Option<String> {
        let call =
            ("shop".to_owned(), Row::new("row".into(), "id".into(), "net".into(), module_call_type(), 0));
        let names = KnownNames { groups: &[&call], stacks: &["shop", "data"], own_stack: "shop" };
        let found = names.in_group(text).ok()??;
        let age = if found.row.is_some() { "old" } else { "new" };
        Some(format!("{age} {} {} {}", found.stack, found.label, found.address))
    }

    #[test]
    fn a_destination_is_in_a_call_only_if_it_ends_with_an_address() {
        for (text, expected) in [
            ("net/a_b.c[0]", Some("old shop net a_b.c[0]")),
            ("shop/net/module.m", Some("old shop net module.m")),
            ("db/a_b.c", Some("new shop db a_b.c")),
            ("data/db/a_b.c", Some("new data db a_b.c")),
            ("data/a_b.c", None),
            ("net/notes.txt", None),
            ("shop/CLOUD::Disk::File/a_b.c", None),
            ("spare", None),
        ] {
            assert_eq!(read(text).as_deref(), expected, "{text}");
        }
    }
}
