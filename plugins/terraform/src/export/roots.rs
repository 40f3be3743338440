//! Exports the states of root modules. Their code is the user's own, so none is written.

use super::Installations;
use super::installed::{self, private_of, text_at};
use super::syntax::Names;
use super::writer::{edited, unsettled};
use crate::module::exported::StoredRoot;
use crate::module::manifest::Manifest;
use crate::module::providers::HOSTS;
use formwork_forma_model::export::{Export, ExportedFile, SnapshotResource, StackSnapshot};
use formwork_model::{Json, MODULE_TYPE, Secret};

/// The stored state of a resource, if it is a root.
pub(super) fn stored(resource: &SnapshotResource) -> Option<StoredRoot> {
    let object = resource.current.as_ref().filter(|_| resource.type_name == MODULE_TYPE)?;
    StoredRoot::read(&private_of(object)?)
}

/// Adds the state of each root. Unless that is the whole export, each gets a directory of its own.
pub(super) fn add(
    export: &mut Export,
    stack: &StackSnapshot,
    installations: &Installations,
) -> Result<(), String> {
    let roots: Vec<_> =
        stack.resources.iter().filter_map(|resource| Some((resource, stored(resource)?))).collect();
    let is_alone = roots.len() == 1 && export.files.is_empty();
    let mut names = Names::default();
    for (resource, StoredRoot { mut state, file, has_doubts, is_edited, linked_stacks }) in roots {
        let label = &resource.label;
        if resource.is_unsettled || has_doubts || !resource.deposed.is_empty() || !state.is_object() {
            return Err(unsettled(label));
        }
        if is_edited {
            export.notes.push(edited(label));
        }
        for stack in linked_stacks {
            export.notes.push(format!(
                "`{label}` has the outputs of the stack `{stack}` in place of a remote state. Export that stack too, and push \
                 its state to the old backend before you plan"
            ));
        }
        let checksum = text_at(&resource.declaration, "checksum").unwrap_or_default();
        if let Some(module) = installed::module(stack, installations, &checksum) {
            name_providers_for_both(&mut state, &module.manifest);
        }
        // The old backend accepts only a later serial of its lineage, and a read does not count one.
        state["serial"] = (state["serial"].as_u64().unwrap_or_default() + 1).into();
        let path = if is_alone { file } else { format!("{}/{file}", names.claim("", label)) };
        if !is_alone {
            export.notes.push(format!("`{label}` is a root module: use `{path}` with its own code"));
        }
        let resources = state["resources"].as_array().into_iter().flatten();
        let managed = resources.filter(|entry| entry["mode"] == "managed");
        export.resources +=
            managed.filter_map(|entry| entry["instances"].as_array()).map(Vec::len).sum::<usize>();
        let content = Secret::new(format!("{state:#}\n").into_bytes());
        export.files.push(ExportedFile { path, content, is_secret: true, is_executable: false });
    }
    Ok(())
}

/// Names the providers with Terraform's registry, which OpenTofu reads as its own, unless the code names a host for them.
fn name_providers_for_both(state: &mut Json, manifest: &Manifest) {
    let [opentofu, terraform] = HOSTS;
    let mut sources = manifest
        .providers
        .iter()
        .flat_map(|required| required.other_sources.iter().chain([&required.source]));
    if sources.any(|source| HOSTS.iter().any(|host| source.starts_with(host))) {
        return;
    }
    for resource in state["resources"].as_array_mut().into_iter().flatten() {
        if let Some(Json::String(provider)) = resource.get_mut("provider") {
            *provider = provider.replace(opentofu, terraform);
        }
    }
}
