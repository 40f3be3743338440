//! Reads and adopts a root's objects.
//!
//! A read is a plan of the applied code, whose file has the refreshed state. If the declaration is unchanged, the same
//! plan answers the question that follows, so the program runs once.

use super::addresses::{elements, wrap_state};
use super::kept_code;
use crate::failure::Failure;
use crate::local_files;
use crate::module::call::Call;
use crate::module::edited_files::{FileDigests, digests};
use crate::module::instances::{instance_address, resource_address};
use crate::module::manifest::{Manifest, Output};
use crate::module::root::{Module, Root, VALUE};
use crate::module::runner::{ModulePlan, REFRESH, ResolvedCall, Runner};
use crate::module::stored::CallState;
use crate::module::workspace::is_configuration;
use formwork_model::Json;
use formwork_model::module_call::type_in;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufReader, Cursor};

impl Runner {
    /// Reads the objects of a root whose last declaration is `call`.
    pub(super) async fn read_root(&self, resolved: &mut ResolvedCall, call: &Call) -> Result<(), Failure> {
        resolved.is_reading = true;
        // The applied code does not know which provider configuration has an object that was moved here.
        let mut unread = resolved.stored.edited.clone();
        let failure = match self.make_plan(resolved, call, REFRESH).await {
            Ok(planned) => {
                take_objects(&mut resolved.stored, &planned, unread)?;
                self.keep_for_question(resolved, call, planned);
                return Ok(());
            }
            Err(failure @ Failure::Rejected(_)) if resolved.checkout.is_some() => failure,
            Err(failure) => return Err(failure),
        };
        // An edit may have changed or removed a file that the applied code reads. Its package still has that.
        if !self.has_edited_files(resolved, call) {
            return Err(failure);
        }
        resolved.checkout = None;
        let planned = self.make_plan(resolved, call, REFRESH).await.map_err(|_| failure)?;
        let mut files = resolved.stored.attributes();
        files.retain(|address, attributes| local_files::path_of(type_in(address), attributes).is_some());
        unread.extend(files.into_keys());
        take_objects(&mut resolved.stored, &planned, unread)
    }

    /// Whether the checkout differs from the applied package in a file that is not configuration.
    fn has_edited_files(&self, resolved: &ResolvedCall, call: &Call) -> bool {
        let (Some(checkout), Ok(module)) = (&resolved.checkout, self.module(resolved, call)) else {
            return false;
        };
        let top = checkout.join("../".repeat(module.manifest.directory.matches('/').count()));
        let paths = resolved.stored.files.keys().filter(|path| !is_configuration(path));
        paths.filter_map(|path| path.strip_prefix("main/")).any(|path| {
            let live = top.join(path);
            !live.is_file()
                || std::fs::read(live).ok() != std::fs::read(module.files.join("main").join(path)).ok()
        })
    }

    /// A declaration with the applied checksum, if a run of its own would be the same. A root in its checkout reads only
    /// its configuration from the package, and often writes other files beside that.
    pub(in crate::module) fn with_applied_code(&self, resolved: &ResolvedCall, mut call: Call) -> Call {
        let code = |mut files: FileDigests| {
            files.retain(|path, _| is_configuration(path) || !path.starts_with("main/"));
            files
        };
        if let Some(applied) = resolved.stored.root_call()
            && resolved.checkout.is_some()
            && applied.properties["checksum"] != call.properties["checksum"]
            && let (Ok(old), Ok(new)) = (self.module(resolved, applied), self.module(resolved, &call))
            && old.manifest == new.manifest
            && code(digests(&new)) == code(resolved.stored.files.clone())
        {
            call.properties["checksum"] = old.checksum.into();
        }
        call
    }

    /// The applied version of a root that this machine has not installed. A server runs only what its operator allows.
    pub(in crate::module) fn kept_root(&self, stored: &CallState, call: &Call) -> Option<Module> {
        let checksum = call.checksum().ok()?;
        if crate::confinement::policy().is_some() || stored.root_call()?.checksum().ok()? != checksum {
            return None;
        }
        let unpacked =
            kept_code::unpack(stored.code.as_ref()?, checksum, self.journal().ok()?.directory()).ok()?;
        let mut module = Module::open(unpacked.path(), None, call).ok()?;
        module.unpacked = Some(unpacked);
        Some(module)
    }

    /// Imports the state of [`instance_of_root`](crate::module::instance_of_root). Returns it with its warnings; `None` if
    /// it has objects and none of them exists.
    pub(in crate::module) async fn adopt_root(
        &self,
        mut resolved: ResolvedCall,
        instance: &Json,
        call: &Call,
    ) -> Result<Option<(CallState, Vec<String>)>, Failure> {
        let mut state = json!({
            "version": 4,
            "terraform_version": "1.7.0",
            "serial": instance["serial"].as_u64().unwrap_or(1),
            "lineage": instance["lineage"].as_str().unwrap_or(&resolved.stored.run),
            "outputs": instance["outputs"].as_object().cloned().unwrap_or_default(),
            "resources": instance["resources"],
        });
        wrap_state(&mut state);
        resolved.stored.state = state.to_string();
        resolved.stored.imported_serial = instance["serial"].as_u64();
        let root = self.root(&resolved, Some((self.module(&resolved, call)?, call))).await?;
        resolved.stored.note_root(&root, call);
        resolved.stored.has_attempted_sent_code = resolved.sent.is_some();

        // A state omits null outputs, and may have some that the code has lost.
        let mut outputs = root.module.map(|module| module.manifest.outputs).unwrap_or_default();
        for name in state["outputs"]
            .as_object()
            .into_iter()
            .flatten()
            .filter_map(|(name, _)| name.strip_prefix(VALUE))
        {
            if outputs.iter().all(|output| output.name != name) {
                outputs.push(Output { name: name.to_owned(), sensitive: false });
            }
        }
        resolved.stored.read_outputs(&Manifest { outputs, ..Manifest::default() }, &self.0.providers);

        let before = resolved.stored.attributes();
        self.read_root(&mut resolved, call).await?;
        let after = resolved.stored.attributes();
        // A fresh checkout has none of the local files.
        let is_remote = |(address, attributes): (&String, &Json)| {
            local_files::path_of(type_in(address), attributes).is_none()
        };
        if after.is_empty() && before.iter().any(is_remote) {
            return Ok(None);
        }
        let gone = before.keys().filter(|address| !after.contains_key(*address));
        let warnings =
            gone.map(|address| format!("`{address}` no longer exists, so it is not imported")).collect();
        Ok(Some((resolved.stored, warnings)))
    }
}

impl CallState {
    /// The last declaration, if it is that of a root.
    pub(in crate::module) fn root_call(&self) -> Option<&Call> {
        self.call.as_ref().filter(|call| call.workspace().is_some())
    }

    /// Records the root that is about to write the state. Even if that run fails, only its code can read the new objects.
    pub(in crate::module) fn note_root(&mut self, root: &Root, call: &Call) {
        let (Some(as_is), Some(module)) = (&root.as_is, &root.module) else { return };
        self.call = Some(call.clone());
        self.files = digests(module);
        self.variable_secrets = as_is.variables.secrets.texts().map(str::to_owned).collect();
        self.code = if root.sent.is_none() { kept_code::pack(module) } else { None };
    }
}

/// Replaces the stored objects, apart from those at the `unread` addresses, by those that a plan has read.
fn take_objects(
    stored: &mut CallState,
    planned: &ModulePlan,
    mut unread: BTreeSet<String>,
) -> Result<(), Failure> {
    let fresh = state_in(&planned.file)?;
    unread.extend(crate::module::changes::readdressed(&planned.objects));
    stored.state = refreshed(stored.document(), fresh, &unread).to_string();
    Ok(())
}

/// The refreshed state in a plan's file.
pub(super) fn state_in(plan: &[u8]) -> Result<Json, Failure> {
    let unreadable =
        || Failure::Broken("cannot read the state in the root's plan: it has an unknown format".to_owned());
    let mut archive = zip::ZipArchive::new(Cursor::new(plan)).map_err(|_| unreadable())?;
    let file = archive.by_name("tfstate").map_err(|_| unreadable())?;
    let mut fresh: Json = serde_json::from_reader(BufReader::new(file)).map_err(|_| unreadable())?;
    if fresh["version"] != 4 {
        return Err(unreadable());
    }
    wrap_state(&mut fresh);
    Ok(fresh)
}

/// A state with the objects of a fresh one. It gains none, since that has the plan's imports and moves already.
pub(super) fn refreshed(mut state: Json, mut fresh: Json, unread: &BTreeSet<String>) -> Json {
    let mut objects = BTreeMap::new();
    for resource in elements(&mut fresh, "/resources") {
        let Some(own) = resource_address(resource) else { continue };
        for instance in elements(resource, "/instances") {
            objects.insert(instance_address(&own, instance).to_string(), instance.take());
        }
    }
    for resource in elements(&mut state, "/resources") {
        let Some(own) = resource_address(resource) else { continue };
        let Some(instances) = resource["instances"].as_array_mut() else { continue };
        for instance in std::mem::take(instances) {
            let address = instance_address(&own, &instance).to_string();
            let is_unread = unread.contains(address.split(" (deposed ").next().unwrap_or_default());
            instances.extend(if is_unread { Some(instance) } else { objects.remove(&address) });
        }
    }
    state
}

#[cfg(test)]
mod tests {
    use super::*;

    fn state(objects: &[(&str, u32)]) -> Json {
        let instances: Json = objects
            .iter()
            .map(|(key, size)| json!({ "index_key": key, "attributes": { "size": size } }))
            .collect();
        json!({ "resources": [
            { "module": "module.this", "mode": "managed", "type": "a_b", "name": "c", "instances": instances },
        ] })
    }

    #[test]
    fn a_read_takes_changes_and_losses_but_no_imports_or_moves() {
        let stored = state(&[("changed", 1), ("gone", 1), ("old", 1)]);
        let fresh = state(&[("changed", 2), ("imported", 1), ("new", 1)]);
        let moved = [r#"a_b.c["old"]"#.to_owned()].into();
        assert_eq!(refreshed(stored, fresh, &moved), state(&[("changed", 2), ("old", 1)]));
    }
}
