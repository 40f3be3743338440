//! Leaves objects, and those that depend on them, out of the program's plan.
//!
//! OpenTofu has `-exclude` from 1.9. Any other program gets a `-target` for each object that remains.

use super::instances::not_found;
use super::requests::Requests;
use super::root::Root;
use super::runner::{QUIET, ResolvedCall, Runner};
use super::workspace::Workspace;
use super::{CALL, inner_address};
use crate::failure::Failure;
use crate::state_file::without_keys;
use formwork_model::Json;
use formwork_rules::ObjectAddress;
use std::collections::BTreeSet;

/// An address that selects nothing. Without any `-target` the program would plan everything.
const NOTHING: &str = "terraform_data.formwork_nothing";

impl Runner {
    /// The arguments of `plan` that leave out the excluded objects. Fails for an address without an object, since the
    /// program would ignore it and apply what the user meant to leave out.
    pub(super) async fn exclusions(
        &self,
        resolved: &ResolvedCall,
        root: &Root,
        requests: &Requests,
    ) -> Result<Vec<String>, Failure> {
        let excluded = &requests.exclude;
        if excluded.is_empty() {
            return Ok(Vec::new());
        }
        let native = excluded.iter().map(flag).collect();
        let has_exclude = self.program(&root.directory, root.sent.as_ref()).await?.has_exclude;
        if has_exclude && unmatched(excluded, &requests.existing).is_none() {
            return Ok(native);
        }
        let mut objects = match self.changing_objects(resolved, root, &[]).await {
            Ok(objects) => objects,
            // An object is often excluded because it cannot be planned.
            Err(Failure::Rejected(_)) if has_exclude => {
                Box::pin(self.check_each_is_needed(resolved, root, requests)).await?;
                return Ok(native);
            }
            Err(failure) => return Err(failure),
        };
        objects.extend(requests.existing.iter().cloned());
        if let Some(selector) = unmatched(excluded, &objects) {
            return Err(not_found(selector, &requests.existing));
        }
        if has_exclude {
            return Ok(native);
        }
        let remaining = remaining(excluded, &objects, &resolved.stored.document());
        Ok(remaining.iter().map(|address| format!("-target={CALL}.{address}")).collect())
    }

    /// Checks the addresses that the state lacks, although the whole plan is rejected. Each is tried with only the others
    /// excluded. If that is rejected too, it names the cause, or else the real plan fails as well.
    async fn check_each_is_needed(
        &self,
        resolved: &ResolvedCall,
        root: &Root,
        requests: &Requests,
    ) -> Result<(), Failure> {
        for selector in &requests.exclude {
            let others: Vec<String> =
                requests.exclude.iter().filter(|other| *other != selector).map(flag).collect();
            if others.is_empty() || requests.existing.iter().any(|object| selector.selects(object)) {
                continue;
            }
            match self.changing_objects(resolved, root, &others).await {
                Ok(objects) if !objects.iter().any(|object| selector.selects(object)) => {
                    return Err(Failure::rejected(format!(
                        "the call has no object at `{selector}`, or another `--exclude` already leaves it out. Correct \
                         or remove that address"
                    )));
                }
                Ok(_) | Err(Failure::Rejected(_)) => {}
                Err(failure) => return Err(failure),
            }
        }
        Ok(())
    }

    /// The addresses that a plan with these flags would change, found without reading any object.
    async fn changing_objects(
        &self,
        resolved: &ResolvedCall,
        root: &Root,
        flags: &[String],
    ) -> Result<Vec<ObjectAddress>, Failure> {
        let mut workspace = Workspace::new(self.journal()?.directory(), root, &resolved.stored.state, &[])?;
        let mut arguments = [&["plan", "-refresh=false"][..], &QUIET].concat();
        arguments.extend(flags.iter().map(String::as_str));
        let is_root = root.as_is.is_some();
        let mut found = Vec::new();
        let note = |event: Json| {
            if let Some(address) = event["change"]["resource"]["addr"].as_str() {
                found.extend(ObjectAddress::parse(if is_root { address } else { inner_address(address) }));
            }
        };
        let ran = self.run_read_only(resolved, root, &workspace, &arguments, note).await;
        if let Some(alarm) = workspace.alarm.take() {
            alarm.check(ran.as_ref().err())?;
        }
        ran?;
        Ok(found)
    }
}

/// OpenTofu's flag that excludes an address.
fn flag(address: &ObjectAddress) -> String {
    format!("-exclude={CALL}.{address}")
}

/// The first of the selectors that stands for none of the objects.
fn unmatched<'s>(selectors: &'s [ObjectAddress], objects: &[ObjectAddress]) -> Option<&'s ObjectAddress> {
    selectors.iter().find(|selector| !objects.iter().any(|object| selector.selects(object)))
}

/// The addresses that cover all `objects` apart from the excluded ones and those that depend on them in a state.
fn remaining(excluded: &[ObjectAddress], objects: &[ObjectAddress], state: &Json) -> BTreeSet<String> {
    let is_excluded = |object: &ObjectAddress| excluded.iter().any(|selector| selector.selects(object));
    let block_of =
        |object: &ObjectAddress| without_keys(&ObjectAddress { deposed: None, ..object.clone() }.to_string());
    let affected: BTreeSet<String> =
        objects.iter().filter(|object| is_excluded(object)).map(block_of).collect();
    let dependents = dependents(&affected, state);
    let mut addresses = BTreeSet::new();
    for object in objects.iter().filter(|object| !is_excluded(object)) {
        let block = block_of(object);
        if dependents.contains(&block) {
            continue;
        }
        let mut address = ObjectAddress { deposed: None, ..object.clone() };
        // One address for all instances keeps the command line short.
        if let Some(resource) = address.resource.as_mut().filter(|_| !affected.contains(&block)) {
            resource.key = None;
        }
        addresses.insert(address.to_string());
    }
    if addresses.is_empty() {
        addresses.insert(NOTHING.to_owned());
    }
    addresses
}

/// The resources of a state that depend on these, directly or not. All addresses are without keys.
fn dependents(resources: &BTreeSet<String>, state: &Json) -> BTreeSet<String> {
    let mut edges = Vec::new();
    for resource in state["resources"].as_array().into_iter().flatten() {
        let [module, kind, name] =
            ["module", "type", "name"].map(|key| resource[key].as_str().unwrap_or_default());
        let mode = if resource["mode"] == "data" { "data." } else { "" };
        let own = without_keys(inner_address(&format!("{module}.{mode}{kind}.{name}")));
        let instances = resource["instances"].as_array().into_iter().flatten();
        let listed = instances.filter_map(|instance| instance["dependencies"].as_array()).flatten();
        let used: BTreeSet<&str> = listed.filter_map(Json::as_str).map(inner_address).collect();
        edges.push((own, used));
    }
    let mut found = BTreeSet::new();
    let mut open: Vec<&str> = resources.iter().map(String::as_str).collect();
    while let Some(resource) = open.pop() {
        for (dependent, used) in &edges {
            if used.contains(resource) && found.insert(dependent.clone()) {
                open.push(dependent);
            }
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn parsed(texts: &[&str]) -> Vec<ObjectAddress> {
        texts.iter().filter_map(|text| ObjectAddress::parse(text)).collect()
    }

    #[test]
    fn the_targets_leave_out_an_instance_and_its_dependents() {
        let user = json!({ "module": "module.this.module.m[0]", "mode": "managed", "type": "a_b", "name": "user",
            "instances": [{ "dependencies": ["module.this.a_b.node"] }] });
        let objects =
            parsed(&["a_b.node[0]", "a_b.node[1]", "module.m[0].a_b.user", "a_b.other[0]", "a_b.other[1]"]);
        let found = remaining(&parsed(&["a_b.node[0]"]), &objects, &json!({ "resources": [user] }));
        assert_eq!(Vec::from_iter(found), ["a_b.node[1]", "a_b.other"]);
    }

    #[test]
    fn excluding_everything_still_limits_the_plan() {
        let objects = parsed(&["a_b.c"]);
        assert_eq!(Vec::from_iter(remaining(&objects, &objects, &Json::Null)), [NOTHING]);
    }
}
