//! Exports resources and data sources: their blocks, and their entries in the state.
//!
//! A deposed object has been replaced, but is not deleted yet.

use super::bodies::Object;
use super::installed::stored_state;
use super::lifecycle::{creates_first, lifecycle};
use super::syntax::{Expression, quoted};
use super::typed::{TypedCode, concrete, placed, schema_marks};
use super::values::EnclosingBlock;
use super::writer::{ExportedResource, Writer};
use crate::naming::TypeKind;
use crate::object::StoredObject;
use formwork_forma_model::export::{SnapshotObject, SnapshotResource};
use formwork_model::{DeletionPolicy, Json, Path};
use serde_json::json;
use std::collections::BTreeSet;

impl Writer<'_> {
    /// Writes the block of the resource at a position, and adds its objects to the state.
    pub(super) fn resource(&mut self, position: usize, name: &str) -> Result<(), String> {
        let stack = self.stack;
        let catalog = self.catalog;
        let resource = &stack.resources[position];
        let Some((names, block)) = catalog.type_of(&resource.type_name) else { return Ok(()) };
        let Some(object) = resource.current.as_ref().or(resource.deposed.first()) else { return Ok(()) };
        let is_data = names.kind == TypeKind::DataSource;
        let provider_type = &names.provider_type;
        let address = format!("{}{provider_type}.{name}", if is_data { "data." } else { "" });
        let configuration = self.configurations.of_target(&object.target).first().map(|(_, found)| *found);
        let configuration = configuration.ok_or_else(|| unreadable(resource, "its target"))?;
        let mut instances = self.deposed_instances(resource, object, &address);
        let mut entry = json!({
            "mode": "managed",
            "type": provider_type,
            "name": name,
            "provider": self.configurations.in_state(configuration),
        });
        // A resource with only deposed objects gets no block, so that Terraform deletes them.
        if resource.current.is_none() {
            entry["instances"] = instances.into();
            self.state.push(entry);
            return Ok(());
        }

        let stored = if is_data { data_values(object) } else { stored_state(object) };
        let stored = stored.filter(|_| object.type_name == resource.type_name);
        let mut stored = stored.ok_or_else(|| unreadable(resource, "its state"))?;
        self.follow_moved_directories(resource, &mut stored.state);
        let (value, kind) = concrete(&stored.state, &block.value_type());
        let mut owner = EnclosingBlock::new(&address, name, &resource.references);
        let mut marks = BTreeSet::new();
        let mut body = self.body(&mut owner, &Object::root(block, &resource.declaration, &value), &mut marks);
        body.leading.extend(self.configurations.argument(configuration, provider_type));
        let settings = lifecycle(resource, block, &value, &kind);
        if !settings.is_empty() && !is_data {
            body.blocks.push(("lifecycle".to_owned(), settings));
        }
        body.trailing.extend(self.depends_on(resource, &address, &owner.mentioned));
        let keyword = if is_data { "data" } else { "resource" };
        self.blocks.push(body.block(&format!("{keyword} {} {}", quoted(provider_type), quoted(name)), ""));

        // The state must list the same sensitive paths as Terraform derives from code and schema, or it plans a change.
        schema_marks(block, &value, &Path::root(), &mut marks);
        let has_secrets = marks.iter().any(|mark| mark.get(&value).is_some_and(|part| !part.is_null()));
        self.copy_named_files(&owner, configuration, has_secrets);
        let marks: BTreeSet<Path> = marks.iter().map(|mark| placed(mark, &kind).0).collect();
        // A data source gets no entry in the state, so its dependents inherit its own dependencies.
        let mut in_state = self.dependencies_in_state(resource);
        if !is_data {
            let mut current = stored.into_instance(object.is_tainted);
            current["sensitive_attributes"] = marks.iter().map(|mark| placed(mark, &kind).1).collect();
            current["dependencies"] = json!(in_state);
            if creates_first(resource) {
                current["create_before_destroy"] = true.into();
            }
            instances.insert(0, current);
            entry["instances"] = instances.into();
            self.state.push(entry);
            self.note_conditions(resource, object, &address);
            in_state = BTreeSet::from([address.clone()]);
        }
        let whole =
            TypedCode { code: Expression::Code(address.clone()), value, kind, marks, is_inferred: false };
        let written = ExportedResource {
            address,
            whole,
            block: Some(block),
            secret_outputs: BTreeSet::new(),
            inferred_outputs: BTreeSet::new(),
            in_state,
            moved_directory: None,
        };
        self.written.insert(position, written);
        Ok(())
    }

    /// The replaced objects that Terraform can delete: those of the same type and target as `first`.
    fn deposed_instances(
        &mut self,
        resource: &SnapshotResource,
        first: &SnapshotObject,
        address: &str,
    ) -> Vec<Json> {
        let mut instances = Vec::new();
        for object in &resource.deposed {
            let can_be_deleted = object.type_name == resource.type_name
                && object.target == first.target
                && object.deletion_policy == DeletionPolicy::Delete;
            if can_be_deleted && let Some(stored) = stored_state(object) {
                let mut deposed = stored.into_instance(object.is_tainted);
                deposed["deposed"] = format!("{:08x}", instances.len() + 1).into();
                instances.push(deposed);
                self.notes.push(format!(
                    "`{address}` has a replaced object that is not deleted yet, so the plan deletes it"
                ));
            } else {
                self.notes.push(format!(
                    "a replaced object of `{address}` is not exported. Apply the stack to clean it up"
                ));
            }
        }
        instances
    }

    /// Adds the notes for an object that is tainted, whose last change failed, or that is retained.
    fn note_conditions(&mut self, resource: &SnapshotResource, object: &SnapshotObject, address: &str) {
        if object.is_tainted {
            self.notes.push(format!("`{address}` is tainted, so the plan replaces it"));
        } else if resource.has_failed {
            self.notes.push(format!("the last change of `{address}` failed, so the plan may not be empty"));
        }
        if object.deletion_policy == DeletionPolicy::Retain {
            self.notes.push(format!(
                "`{address}` has `prevent_destroy` in place of `retain`, which Terraform lacks"
            ));
        }
    }
}

/// The error for a resource of which `part` cannot be read.
pub(super) fn unreadable(resource: &SnapshotResource, part: &str) -> String {
    if resource.is_provisional {
        return format!(
            "Cannot export `{}`: it was moved there, and is not declared yet. Declare it, apply the stack, and export it again.",
            resource.label
        );
    }
    format!(
        "Cannot export `{}`: {part} cannot be read. Apply the stack, and export it again.",
        resource.label
    )
}

/// The stored values of a data source, which are its private bytes.
fn data_values(object: &SnapshotObject) -> Option<StoredObject> {
    let state = serde_json::from_slice(object.private.as_ref()?.expose()).ok()?;
    Some(StoredObject { state, ..StoredObject::default() })
}
