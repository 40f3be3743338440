//! Reads the names of `--only`: a resource, all instances of a repeated one, or objects of a call.

use super::object_requests::{address, declared_calls, in_call};
use crate::records::address::{Address, find, is_named};
use formwork_forma_model::Forma;
use formwork_rules::ObjectAddress;
use formwork_services::error::ControlError;
use std::collections::{BTreeMap, BTreeSet};

/// The parts of a forma that `--only` names, by the indices of its resources.
#[derive(Default)]
pub(crate) struct OnlySelection {
    pub whole: BTreeSet<usize>,
    /// The addresses in calls.
    pub objects: BTreeMap<usize, Vec<String>>,
}

impl OnlySelection {
    /// # Errors
    /// `VALIDATION_FAILED` for a name that matches nothing, or is ambiguous.
    pub(crate) fn from_forma(forma: &Forma) -> Result<Self, ControlError> {
        let all: Vec<Address<'_>> = forma.resources.iter().map(address).collect();
        let mut selection = Self::default();
        for name in &forma.selection.only {
            if !is_named(name, &all) {
                let instances = instances(name, &all)?;
                if !instances.is_empty() {
                    selection.whole.extend(instances);
                    continue;
                }
                if let Some((call, inner)) = objects_named(forma, name, "--only")? {
                    selection.objects.entry(call).or_default().push(inner.to_string());
                    continue;
                }
            }
            selection.whole.insert(find(name, &all, "in the forma (`--only`)")?);
        }
        Ok(selection)
    }
}

/// The index of a call and an address in it, for a name that is `CALL/ADDRESS` or the address alone.
///
/// # Errors
/// As [`in_call`].
pub(crate) fn objects_named(
    forma: &Forma,
    name: &str,
    flag: &str,
) -> Result<Option<(usize, ObjectAddress)>, ControlError> {
    if let Some(found) = in_call(forma, name, flag)? {
        return Ok(Some(found));
    }
    let (indices, calls) = declared_calls(forma);
    Ok(as_in_terraform(name, &calls).map(|(at, inner)| (indices[at], inner)))
}

/// The resources whose labels continue a name with a key, or with an address in the module that it names.
fn instances(name: &str, all: &[Address<'_>]) -> Result<Vec<usize>, ControlError> {
    let is_instance = |resource: &Address<'_>| {
        resource.label.match_indices(['[', '.']).any(|(end, sign)| {
            let label = &resource.label[..end];
            is_named(name, &[Address { label, ..*resource }]) && (sign == "[" || is_call_address(label))
        })
    };
    let found: Vec<usize> = (0..all.len()).filter(|at| is_instance(&all[*at])).collect();
    let stacks: BTreeSet<&str> = found.iter().map(|at| all[*at].stack).collect();
    if stacks.len() > 1 {
        let names: Vec<String> = stacks.iter().map(|stack| format!("{stack}/{name}")).collect();
        let names = names.join("`, `");
        return Err(ControlError::validation(format!(
            "`{name}` is in several stacks (`--only`). Use one of `{names}`."
        )));
    }
    Ok(found)
}

fn is_call_address(label: &str) -> bool {
    ObjectAddress::parse(label).is_some_and(|address| address.resource.is_none())
}

/// Reads a name as Terraform's address of objects, if only one of the calls can have them. An imported call has its own address
/// as its label; any other may be the root.
pub(crate) fn as_in_terraform(name: &str, calls: &[Address<'_>]) -> Option<(usize, ObjectAddress)> {
    let mut found = Vec::new();
    for (at, call) in calls.iter().enumerate() {
        let bare = name.strip_prefix(&format!("{}/", call.stack)).unwrap_or(name);
        let inner = if is_call_address(call.label) {
            bare.strip_prefix(&format!("{}.", call.label))
        } else {
            Some(bare)
        };
        if let Some(inner) = inner.and_then(ObjectAddress::parse).filter(ObjectAddress::is_plausible) {
            found.push((at, inner));
        }
    }
    if found.len() == 1 { found.pop() } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_without_a_key_selects_all_instances_in_one_stack() {
        let labels =
            [r#"module.site["a.b"]"#, "module.site[1].x_y.z", "module.sites", "x_y.z[0]", "notes.txt"];
        let mut all = labels.map(|label| Address { stack: "s", type_name: "T", label });
        let cases: [(&str, &[usize]); 6] = [
            ("module.site", &[0, 1]),
            ("s/module.site[1]", &[1]),
            ("x_y.z", &[3]),
            ("module", &[]),
            ("notes", &[]),
            ("t/x_y.z", &[]),
        ];
        for (name, expected) in cases {
            assert_eq!(instances(name, &all).unwrap(), expected, "{name}");
        }
        all[1].stack = "t";
        assert!(instances("module.site", &all).is_err());
    }
}
