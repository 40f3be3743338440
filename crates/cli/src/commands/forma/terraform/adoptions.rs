//! Matches the objects of a Terraform state with the resources and module calls that a forma declares.
//!
//! Each match is an adoption: it tells the server to manage the existing object instead of creating one.

use super::source::Input;
use super::{Import, note};
use crate::error::CommandError;
use crate::ui::text::{counted, nonzero};
use formwork_core_model::DeletionPolicy;
use formwork_forma::extract::write::TerraformInstance;
use formwork_forma::{Adoption, Forma};
use formwork_model::MODULE_TYPE;
use formwork_plugin_terraform::module::instance_of_call;
use formwork_plugin_terraform::state_file::{call_of, selects};
use formwork_secret::Secret;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The numbers of the state's objects, by their outcome.
pub(super) struct Tally {
    total: usize,
    adopted: usize,
    built_in: usize,
    undeclared: usize,
}

impl Tally {
    /// The sentences that say how many are adopted, and why the others are not.
    pub(super) fn summary(&self, stack: &str) -> String {
        let excluded = self.total.saturating_sub(self.adopted + self.built_in + self.undeclared);
        let reasons = [
            (excluded, "named by `--exclude`"),
            (self.built_in, "of a type that is part of Terraform itself"),
            (self.undeclared, "gone, or not declared in the code"),
        ];
        let reasons = nonzero(reasons);
        let others =
            if reasons.is_empty() { String::new() } else { format!(" Left out: {}.", reasons.join("; ")) };
        format!(
            "Adopted {} of {} into the stack `{stack}`.{others}",
            self.adopted,
            counted(self.total, "resource")
        )
    }
}

impl Import<'_> {
    /// The adoptions for all that the forma declares, and the tally of the objects. Warns about the other objects,
    /// unless the forma is new: generating it has reported them.
    pub(super) fn adoptions(
        &self,
        forma: &Forma,
        is_new: bool,
    ) -> Result<(Vec<Adoption>, Tally), CommandError> {
        let stack = &self.arguments.stack;
        let declared = forma.resources.iter().filter(|resource| *resource.stack == **stack);
        let declared: BTreeMap<_, _> = declared
            .map(|resource| ((resource.type_name.as_str(), resource.label.as_str()), resource))
            .collect();
        // A module call whose label is its Terraform address adopts all objects below that address at once.
        let calls = declared
            .keys()
            .filter(|(type_name, label)| *type_name == MODULE_TYPE && call_of(label) == Some(*label));
        let calls: BTreeSet<&str> = calls.map(|(_, label)| *label).collect();
        let mut adoptions = self.of_calls(&calls)?;
        // Every other object needs a resource with its type, and with its address as the label.
        let mut missing = Vec::new();
        for (instance, type_name) in self.input.state.instances.iter().zip(&self.providers.types) {
            let is_in_call = call_of(&instance.address).is_some_and(|call| calls.contains(call));
            match (declared.contains_key(&(type_name.as_str(), instance.address.as_str())), is_in_call) {
                (true, true) => {
                    return Err(CommandError::Unavailable(format!(
                        "`{}` declares `{}` and the module call that has it; nothing was imported. Remove one of them",
                        self.main.display(),
                        instance.address
                    )));
                }
                (true, false) => adoptions.push(self.adoption(
                    type_name,
                    &instance.address,
                    instance.json.expose().clone(),
                )),
                (false, true) => {}
                (false, false) => missing.push(instance.address.as_str()),
            }
        }
        let count = self.input.state.instances.len() - missing.len();
        if count == 0 {
            return Err(CommandError::Unavailable(format!(
                "`{}` exists and declares none of the state's resources in the stack `{stack}`; nothing was imported. \
                 Choose another `--out`, or delete the file",
                self.main.display()
            )));
        }
        if is_new
            && self.root.is_some()
            && let Some(first) = missing.first()
        {
            return Err(CommandError::Unavailable(format!(
                "`{first}` is in the state, but the configuration does not give it; nothing was imported. Declare it in \
                 `{}`, and run the command again",
                self.main.display()
            )));
        }
        if !is_new {
            for address in &missing {
                note(&format!("warning: `{address}` is not declared there, so it is not imported"));
            }
        }
        // An object that Terraform would never destroy must not become deletable through the import.
        let loses_safeguard = |adoption: &&Adoption| {
            let resource = declared[&(adoption.type_name.as_str(), adoption.label.as_str())];
            adoption.instance.deletion_policy() == DeletionPolicy::Retain
                && forma.safeguards_of(resource).policy() == DeletionPolicy::Delete
        };
        let exposed: Vec<_> =
            adoptions.iter().filter(loses_safeguard).map(|adoption| adoption.label.as_str()).collect();
        if !exposed.is_empty() {
            return Err(CommandError::Unavailable(format!(
                "the state has `destroy = false` for `{}`, but `{}` would allow deletion; nothing was imported. \
                 Declare `formwork {{ retain = true }}` there, or delete the file",
                exposed.join("`, `"),
                self.main.display()
            )));
        }
        let Input { total, built_in, .. } = &self.input;
        // Objects of Terraform's built-in types are adopted only as part of a module call.
        let in_calls = built_in
            .iter()
            .filter(|address| call_of(address).is_some_and(|call| calls.contains(call)))
            .count();
        let tally = Tally {
            total: *total,
            adopted: count + in_calls,
            built_in: built_in.len() - in_calls,
            undeclared: missing.len(),
        };
        Ok((adoptions, tally))
    }

    fn adoption(&self, type_name: &str, label: &str, instance: Value) -> Adoption {
        Adoption {
            stack: self.arguments.stack.clone(),
            type_name: type_name.into(),
            label: label.into(),
            instance: TerraformInstance::new(instance),
        }
    }

    /// One adoption for each module call, holding that call's part of the Terraform state. Fails if `--exclude` names
    /// the call or an object in it.
    fn of_calls(&self, calls: &BTreeSet<&str>) -> Result<Vec<Adoption>, CommandError> {
        if calls.is_empty() {
            return Ok(Vec::new());
        }
        let state: Value = serde_json::from_str(self.input.text.expose()).unwrap_or_default();
        let adopt_call = |call: &&str| {
            let mut excluded = self.arguments.exclude.iter();
            if let Some(pattern) = excluded.find(|pattern| selects(call, pattern) || selects(pattern, call)) {
                return Err(CommandError::Argument(format!(
                    "`--exclude {pattern}`: `{}` calls `{call}`, and a call adopts all of its objects. Remove the call, or the flag",
                    self.main.display()
                )));
            }
            let empty = || json!({"address": call, "lineage": state["lineage"], "resources": []});
            let passed = self.root.as_ref().map_or_default(|root| root.passed_providers(call));
            let instance = instance_of_call(&state, call, &passed).map_or_else(empty, Secret::into_exposed);
            Ok(self.adoption(MODULE_TYPE, call, instance))
        };
        calls.iter().map(adopt_call).collect()
    }
}
