//! The declaration of a root that comes with a read or a destroy.

use super::linked_states;
use super::variables::{DeclaredVariables, assigned_in, listed_ephemeral, names_set_by, values_of};
use crate::failure::Failure;
use crate::local_files;
use crate::module::call::{Call, INPUTS, ROOT_INPUTS};
use crate::module::runner::{ResolvedCall, Runner};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_core_model::group::{EPHEMERAL_INPUTS, EphemeralValues};
use formwork_model::module_call::{is_state_only, type_in};
use formwork_model::{Json, Path};
use serde::Deserialize as _;
use std::collections::BTreeSet;

/// The key of the variable file with the values that a command takes from the last apply.
const APPLIED_VALUES: &str = "0:last-apply.tfvars.json";

/// A root as the request's source has it.
pub(in crate::module) struct Declared {
    pub(in crate::module) call: Call,
    /// Whether the command applies nothing, so that it need not repeat the variables of the last apply.
    is_unplanned: bool,
}

impl Declared {
    /// Reads it from the member of a target's configuration.
    pub(in crate::module) fn parse(member: &Json) -> Option<Self> {
        let Call { properties, unknown, secret } = Call::deserialize(member).ok()?;
        Some(Self {
            call: Call::new(&properties, &unknown, &secret),
            is_unplanned: member["isUnplanned"] == true,
        })
    }

    pub(super) fn has_unknown(&self) -> bool {
        !self.call.unknown.is_empty()
    }
}

impl Runner {
    /// Takes the request's declaration of a root, if it has one. The last apply supplies the values that it does not know.
    pub(in crate::module) fn declared_call(
        &self,
        resolved: &mut ResolvedCall,
    ) -> Result<Option<Call>, Failure> {
        let Some(Declared { mut call, is_unplanned }) = resolved.declared.take() else { return Ok(None) };
        let Some(applied) = resolved.stored.root_call() else { return Ok(None) };
        if is_unplanned || !call.unknown.is_empty() {
            let module = match self.module(resolved, &call) {
                // A server that takes no code may have only the applied version.
                Err(Failure::Rejected(_)) if is_unplanned => return Ok(None),
                module => module?,
            };
            linked_states::fill_unknown(&mut call, |path, _| path.get(&applied.properties).cloned());
            if is_unplanned {
                linked_states::keep_applied(&mut call, applied);
            }
            let unknown = without_unknown(&mut call);
            let variables = DeclaredVariables::from_module(&module)?;
            if is_unplanned {
                // Without a value that the last apply had, a default could lead to another account.
                let mut needed = names_set_by(applied);
                needed.extend(listed_ephemeral(applied).chain(listed_ephemeral(&call)).map(str::to_owned));
                needed.retain(|name| variables.ephemeral.contains_key(name));
                call.properties[EPHEMERAL_INPUTS] = needed.into_iter().collect();
            }
            let mut wanted = variables.stored();
            wanted.retain(|name| is_unplanned || unknown.contains(name));
            complete(&mut call, applied, wanted);
        }
        self.without_ephemeral(resolved, call).map(Some)
    }

    /// Fails if a destroy has other code or variables than the last apply, and then misses an object. It may be looking
    /// in another region or account, and would forget the objects. The plan of a destroy reads none, and so does not show that.
    pub(in crate::module) async fn check_same_objects(
        &self,
        resolved: &ResolvedCall,
        call: &Call,
    ) -> Result<(), Failure> {
        let Some(applied) = resolved.stored.root_call() else { return Ok(()) };
        let (old, new) = (values_of(applied), values_of(call));
        let difference = match new.keys().find(|name| old.get(*name) != new.get(*name)) {
            Some(variable) => format!("the variable `{variable}`"),
            None if applied.checksum()? != call.checksum()? => "the code".to_owned(),
            None => return Ok(()),
        };
        let remedy =
            "Run it with that apply's commit and variables, or use `destroy --stack` for the stored ones";
        let mut read = resolved.stored.clone();
        match self.plan_root(resolved, call).await {
            Ok(planned) => read.state.clone_from(&planned.state),
            Err(failure @ Failure::Rejected(_)) => {
                return Err(Failure::rejected(format!(
                    "{}. Nothing was touched, and {difference} is not as in the last apply. {remedy}",
                    failure.to_string().trim_end_matches('.')
                )));
            }
            Err(failure) => return Err(failure),
        }
        let found = read.attributes();
        for (address, attributes) in resolved.stored.attributes() {
            let is_remote =
                !is_state_only(&address) && local_files::path_of(type_in(&address), &attributes).is_none();
            if is_remote && found.get(&address).is_none_or(|now| now["arn"] != attributes["arn"]) {
                return Err(Failure::rejected(format!(
                    "`{address}` was not found, and {difference} is not as in the last apply, so nothing was touched. \
                     {remedy}. If the object is gone, `state rm` forgets it"
                )));
            }
        }
        Ok(())
    }

    /// Moves the values of a root's ephemeral variables from its inputs to the request. Its client has done that for all but
    /// those that refer to another resource.
    pub(in crate::module) fn without_ephemeral(
        &self,
        resolved: &mut ResolvedCall,
        mut call: Call,
    ) -> Result<Call, Failure> {
        if call.workspace().is_none() || INPUTS.iter().all(|group| !call.properties[*group].is_object()) {
            return Ok(call);
        }
        let mut taken = EphemeralValues::default();
        for name in DeclaredVariables::from_module(&self.module(resolved, &call)?)?.ephemeral.into_keys() {
            for group in INPUTS {
                let path = Path::of([group, name.as_str()]);
                if !call.is_unknown_at(&path) {
                    taken.values.extend(take(&mut call, group, &name).map(|value| (name.clone(), value)));
                }
            }
        }
        if !taken.is_empty() {
            let names: BTreeSet<String> =
                listed_ephemeral(&call).chain(taken.names()).map(str::to_owned).collect();
            call.properties[EPHEMERAL_INPUTS] = names.into_iter().collect();
            resolved.ephemeral.push(taken);
        }
        Ok(call)
    }
}

/// Removes an input with its marks, and returns it.
fn take(call: &mut Call, group: &str, name: &str) -> Option<Json> {
    let path = Path::of([group, name]);
    call.secret.retain(|secret| !path.contains(secret));
    call.properties.get_mut(group)?.as_object_mut()?.shift_remove(name)
}

/// Removes the inputs that have an unknown part, and returns their names.
fn without_unknown(call: &mut Call) -> BTreeSet<String> {
    let mut removed = BTreeSet::new();
    for group in INPUTS {
        let names: Vec<String> =
            call.properties[group].as_object().into_iter().flat_map(serde_json::Map::keys).cloned().collect();
        for name in names {
            let path = Path::of([group, name.as_str()]);
            if call.unknown.iter().any(|unknown| path.contains(unknown)) {
                call.unknown.retain(|unknown| !path.contains(unknown));
                take(call, group, &name);
                removed.insert(name);
            }
        }
    }
    removed
}

/// Gives the `wanted` variables that a call does not set the values that they have in `applied`.
fn complete(call: &mut Call, applied: &Call, mut wanted: BTreeSet<String>) {
    let set = names_set_by(call);
    wanted.retain(|name| !set.contains(name));
    let [public, secret, files] = ROOT_INPUTS;
    for group in INPUTS.into_iter().chain([public, secret]) {
        for name in &wanted {
            let Some(value) = applied.properties[group].get(name) else { continue };
            call.properties[group][name] = value.clone();
            let path = Path::of([group, name.as_str()]);
            call.secret.extend(applied.secret.iter().filter(|marked| path.contains(marked)).cloned());
        }
    }
    let mut values = assigned_in(applied);
    values.retain(|name, _| wanted.contains(name));
    if !values.is_empty() {
        call.properties[files][APPLIED_VALUES] = STANDARD.encode(Json::Object(values).to_string()).into();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_destroy_takes_only_the_variables_that_it_lacks_from_the_last_apply() {
        let file = STANDARD.encode("region = \"old\"\nsize = 2\ntoken = \"old\"\n");
        let applied = Call::new(&json!({ "variableFiles": { "terraform.tfvars": file } }), &[], &[]);
        let mut call = Call::new(&json!({ "secretEnvironmentInputs": { "region": "new" } }), &[], &[]);
        complete(&mut call, &applied, ["region", "size"].map(str::to_owned).into());
        assert_eq!(Json::Object(assigned_in(&call)), json!({ "size": 2 }));
    }
}
