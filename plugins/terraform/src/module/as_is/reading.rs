//! Plans, reads and adopts a root's objects.
//!
//! A read is a plan, whose file has the refreshed state. The read, the question and the apply of one planning share a single
//! run of the [declared](super::declared) code. Only a command without a source runs the applied code.

use super::addresses::{elements, wrap_state};
use super::declared::Declared;
use super::{kept_code, linked_states};
use crate::directory::Directory;
use crate::failure::Failure;
use crate::local_files;
use crate::module::call::Call;
use crate::module::changes::{self, Change};
use crate::module::edited_files::{FileDigests, digests};
use crate::module::instances::{instance_address, resource_address};
use crate::module::manifest::{Manifest, Output};
use crate::module::providers::Providers;
use crate::module::root::{Module, Root, VALUE};
use crate::module::runner::{ModulePlan, ResolvedCall, Runner};
use crate::module::stored::CallState;
use crate::module::workspace::is_configuration;
use formwork_model::module_call::{MOVED_FROM, RESOURCES, inner_path, is_state_only, type_in};
use formwork_model::{Json, Segment};
use formwork_plugin::PropertyChange;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufReader, Cursor};
use std::sync::Arc;

impl CallState {
    /// Takes the objects as a root's plan has read them.
    pub(in crate::module) fn take_read(&mut self, planned: &ModulePlan) {
        self.state.clone_from(&planned.state);
        self.type_outputs.extend(planned.type_outputs.clone());
    }
}

impl Runner {
    /// Plans a root, and so reads its objects, unless the same planning has done so from the same state.
    pub(in crate::module) async fn plan_root(
        &self,
        resolved: &ResolvedCall,
        call: &Call,
    ) -> Result<Arc<ModulePlan>, Failure> {
        let equivalent = self.with_applied_code(resolved, call.clone());
        let key = resolved.key_in_planning(&equivalent, &resolved.stored.document());
        // All background work has one number, so its reads would never see a change.
        let must_run = resolved.is_reading && resolved.planning == 0;
        if let Some(kept) = key.as_deref().filter(|_| !must_run).and_then(|key| self.kept_plan(key)) {
            return Ok(kept);
        }
        let planned = Arc::new(self.make_plan(resolved, call, "-refresh=true").await?);
        // The requests that follow a read have the state that it returned.
        let refreshed: Json = serde_json::from_str(&planned.state).unwrap_or_default();
        for key in key.into_iter().chain(resolved.key_in_planning(&equivalent, &refreshed)) {
            self.keep_plan(key, Arc::clone(&planned));
        }
        Ok(planned)
    }

    /// Reads the objects of a root whose last declaration is `applied`, with the present one if the request has it.
    pub(in crate::module) async fn read_root(
        &self,
        resolved: &mut ResolvedCall,
        applied: &Call,
    ) -> Result<(), Failure> {
        let is_guess =
            resolved.is_in_operation() && resolved.declared.as_ref().is_some_and(Declared::has_unknown);
        let Some(call) = self.declared_call(resolved)? else {
            return self.read_applied(resolved, applied).await;
        };
        match self.plan_root(resolved, &call).await {
            Ok(planned) => resolved.stored.take_read(&planned),
            // The step plans with its final values next, and stops at any change that was not approved.
            Err(Failure::Rejected(_)) if is_guess => {}
            Err(failure) => return Err(failure),
        }
        Ok(())
    }

    /// Reads the objects with the code that wrote them.
    async fn read_applied(&self, resolved: &mut ResolvedCall, call: &Call) -> Result<(), Failure> {
        resolved.is_reading = true;
        let failure = match self.plan_root(resolved, call).await {
            Ok(planned) => {
                resolved.stored.take_read(&planned);
                return Ok(());
            }
            // An edit may have changed or removed a file that the applied code reads. Its package still has that.
            Err(failure @ Failure::Rejected(_)) if self.has_edited_files(resolved, call) => failure,
            Err(failure) => return Err(failure),
        };
        resolved.checkout = None;
        let planned = self.make_plan(resolved, call, "-refresh=true").await.map_err(|_| failure)?;
        resolved.stored.type_outputs.extend(planned.type_outputs.clone());
        let fresh = serde_json::from_str(&planned.state).unwrap_or_default();
        let unread = resolved.stored.local_files().into_keys().collect();
        resolved.stored.state =
            refreshed(resolved.stored.document(), fresh, &unread, &BTreeMap::new()).to_string();
        Ok(())
    }

    /// The state in the file of a root's plan; `None` for any other call, and without objects. Its secrets may be newer than
    /// the stored ones, so they are added to the run's.
    pub(in crate::module) fn read_by_plan(
        &self,
        stored: &CallState,
        root: &mut Root,
        file: &[u8],
    ) -> Result<Option<Json>, Failure> {
        if root.as_is.is_none() || !stored.has_objects() {
            return Ok(None);
        }
        let fresh = state_in(file)?;
        let mut read = stored.clone();
        read.state = fresh.to_string();
        root.secrets.add_all(read.secrets(&self.0.providers).texts());
        Ok(Some(fresh))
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
        let mut call = self.without_ephemeral(&mut resolved, call.clone())?;
        // An import fetches no secret of another stack, but the state has those that the root has last read.
        linked_states::fill_unknown(&mut call, |path, link| linked_states::last_read(instance, link, path));
        let call = &call;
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
        resolved.stored.note_root(&root, call, &self.0.providers);
        resolved.stored.public_texts = root.secrets.public_with_secrets();
        resolved.stored.has_attempted_sent_code = resolved.sent.is_some();

        // A state omits null outputs, and may have some that the code has lost.
        let mut outputs = root.module.map_or_default(|module| module.manifest.outputs);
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
        let files = resolved.stored.local_files();
        self.read_applied(&mut resolved, call).await?;
        let after = resolved.stored.attributes();
        // A fresh checkout has none of the local files.
        if after.is_empty() && before.keys().any(|address| !files.contains_key(address)) {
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
    pub(in crate::module) fn note_root(&mut self, root: &Root, call: &Call, providers: &Providers) {
        let (Some(as_is), Some(module)) = (&root.as_is, &root.module) else { return };
        self.call = Some(call.clone());
        self.files = digests(module);
        self.summary = self.summarise(module, call, providers);
        self.variable_secrets = as_is.variables.secrets.texts().map(str::to_owned).collect();
        self.whole_secrets = as_is.variables.secrets.whole_texts().map(str::to_owned).collect();
        self.secret_numbers.clone_from(&as_is.variables.secret_numbers);
        self.code = if root.sent.is_none() { kept_code::pack(module) } else { None };
    }

    /// The objects of a root whose loss or change in a read is nobody's doing: those that exist only in the state, and the
    /// files of which the checkout of `directory` has its own copy. `before` has the attributes that went into the read, and
    /// `applied` the properties of the last run.
    pub(in crate::module) fn changed_by_nobody(
        &self,
        before: &BTreeMap<String, Json>,
        applied: Option<&Json>,
        directory: Option<&Directory>,
    ) -> Vec<String> {
        let now = self.attributes();
        let is_foreign_file = |address: &str| {
            let path =
                before.get(address).and_then(|attributes| local_files::path_of(type_in(address), attributes));
            let directories = self.directory.as_ref().zip(directory);
            path.zip(directories).is_some_and(|(path, (own, earlier))| own.has_own_copy(path, earlier))
        };
        let listed = applied.and_then(|properties| properties[RESOURCES].as_object());
        let addresses: BTreeSet<&String> =
            before.keys().chain(listed.into_iter().flat_map(serde_json::Map::keys)).collect();
        let differs = |address: &str| now.get(address).is_none_or(|own| before.get(address) != Some(own));
        let found = addresses
            .into_iter()
            .filter(|address| differs(address) && (is_state_only(address) || is_foreign_file(address)));
        found.cloned().collect()
    }
}

impl ResolvedCall {
    /// The stored state with the `fresh` objects of a plan that has these changes.
    pub(in crate::module) fn state_after_read(&self, fresh: Json, changes: &[Change]) -> String {
        let mut unread: BTreeSet<String> = changes::readdressed(changes).collect();
        // The applied code does not know which provider configuration has an object that was moved here.
        if self.is_reading {
            unread.extend(self.stored.edited.iter().cloned());
        }
        let shown: Vec<PropertyChange> = changes.iter().map(Change::shown).collect();
        let mut moves = moves(&shown);
        moves.retain(|old, new| type_in(old) == type_in(new));
        refreshed(self.stored.document(), fresh, &unread, &moves).to_string()
    }
}

/// The new address of each object that these changes move, by its old one.
fn moves(changes: &[PropertyChange]) -> BTreeMap<String, String> {
    let of_change = |change: &PropertyChange| match inner_path(&change.path)? {
        (new, [Segment::Key(key)]) if &**key == MOVED_FROM => {
            Some((change.after.as_ref()?.as_str()?.to_owned(), new.to_owned()))
        }
        _ => None,
    };
    changes.iter().filter_map(of_change).collect()
}

/// The refreshed state in a plan's file.
fn state_in(plan: &[u8]) -> Result<Json, Failure> {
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

/// A state with the objects of a fresh one. It gains none, since that has the plan's imports and `moves` already. The
/// `unread` ones stay as they are, unless they were read under a new address.
fn refreshed(
    mut state: Json,
    mut fresh: Json,
    unread: &BTreeSet<String>,
    moves: &BTreeMap<String, String>,
) -> Json {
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
            if let Some(Json::Object(mut moved)) = moves.get(&address).and_then(|new| objects.remove(new)) {
                moved.shift_remove("index_key");
                moved.extend(instance.get("index_key").map(|key| ("index_key".to_owned(), key.clone())));
                instances.push(moved.into());
                continue;
            }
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
        let fresh = state(&[("changed", 2), ("imported", 1), ("new", 3)]);
        let [old, new] = ["old", "new"].map(|key| format!(r#"a_b.c["{key}"]"#));
        let unread = [old.clone()].into();
        let read =
            |moves: BTreeMap<String, String>| refreshed(stored.clone(), fresh.clone(), &unread, &moves);
        assert_eq!(read(BTreeMap::new()), state(&[("changed", 2), ("old", 1)]));
        assert_eq!(read([(old, new)].into()), state(&[("changed", 2), ("old", 3)]));
    }
}
