//! Drives an export to Terraform: names and orders the resources, writes each, and assembles the files.

use super::installed::Catalog;
use super::providers::Configurations;
use super::syntax::{Expression, Names, is_identifier};
use super::typed::TypedCode;
use super::variables::Variables;
use crate::naming::TypeKind;
use crate::schema::Block;
use formwork_forma_model::export::{Export, ExportedFile, FileCopy, SnapshotResource, StackSnapshot};
use formwork_model::{Json, MODULE_TYPE, Secret};
use formwork_secret::{hex, random_bytes};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// The last version from which both programs descend. Neither refuses a state of an earlier version than its own.
pub(super) const TERRAFORM_VERSION: &str = "1.5.7";

/// A resource that has been written, as others refer to it.
pub(super) struct ExportedResource<'a> {
    pub(super) address: String,
    /// The whole resource or module.
    pub(super) whole: TypedCode,
    /// Its schema; `None` for a module.
    pub(super) block: Option<&'a Block>,
    /// The outputs of a module that are secret without being declared sensitive.
    pub(super) secret_outputs: BTreeSet<String>,
    /// The outputs of a module whose types are not known.
    pub(super) inferred_outputs: BTreeSet<String>,
    /// The addresses by which a state names it as a dependency.
    pub(super) in_state: BTreeSet<String>,
    /// For a module, its former `path.module` and the one that it has in the export.
    pub(super) moved_directory: Option<(String, String)>,
}

/// The export as far as it is written.
pub(super) struct Writer<'a> {
    pub(super) stack: &'a StackSnapshot,
    pub(super) catalog: &'a Catalog,
    pub(super) configurations: Configurations,
    /// The resources, by their positions in the snapshot.
    pub(super) written: BTreeMap<usize, ExportedResource<'a>>,
    pub(super) variables: Variables,
    pub(super) names: Names,
    /// The directory of each local module, by checksum.
    pub(super) local_modules: BTreeMap<String, String>,
    /// The blocks of `main.tf`.
    pub(super) blocks: Vec<String>,
    /// The elements of the state's `resources`.
    pub(super) state: Vec<Json>,
    pub(super) files: Vec<ExportedFile>,
    pub(super) copies: BTreeSet<FileCopy>,
    pub(super) notes: Vec<String>,
}

/// Writes the whole export, each resource after those that it refers to. The error is a message for the user.
pub(super) fn write(stack: &StackSnapshot, catalog: &Catalog) -> Result<Export, String> {
    let mut writer = Writer {
        stack,
        catalog,
        configurations: Configurations::default(),
        written: BTreeMap::new(),
        variables: Variables::default(),
        names: Names::default(),
        local_modules: BTreeMap::new(),
        blocks: Vec::new(),
        state: Vec::new(),
        files: Vec::new(),
        copies: BTreeSet::new(),
        notes: stack.failures.clone(),
    };
    let names = writer.name_resources()?;
    if names.is_empty() && stack.resources.iter().any(|resource| super::roots::stored(resource).is_some()) {
        return Ok(Export { notes: writer.notes, ..Export::default() });
    }
    if names.is_empty() {
        return Err(format!(
            "The stack '{}' has no resource of a Terraform provider and no module call, so there is nothing to export.",
            stack.label
        ));
    }
    writer.configurations = Configurations::from_stack(stack, catalog);
    for position in in_order(&stack.resources) {
        match names.get(&position) {
            Some(name) if stack.resources[position].type_name == MODULE_TYPE => {
                writer.call(position, name)?;
            }
            Some(name) => writer.resource(position, name)?,
            None => {}
        }
    }
    if stack.has_lookups {
        writer
            .notes
            .push("the values that the forma took from lookups are written as plain values".to_owned());
    }
    Ok(writer.finish(&names))
}

impl Writer<'_> {
    /// The name of each resource that can be exported. The others are noted.
    fn name_resources(&mut self) -> Result<BTreeMap<usize, String>, String> {
        let mut wanted = Vec::new();
        for (position, resource) in self.stack.resources.iter().enumerate() {
            if super::roots::stored(resource).is_some() {
                continue;
            }
            let SnapshotResource { label, type_name, .. } = resource;
            let namespace = type_name.split("::").next().unwrap_or_default();
            let is_of_provider = self.catalog.position_of_namespace(namespace).is_some();
            if resource.is_unsettled && (is_of_provider || type_name == MODULE_TYPE) {
                return Err(unsettled(label));
            }
            if resource.is_provisional && (is_of_provider || type_name == MODULE_TYPE) {
                self.notes.push(edited(label));
            }
            let scope = match self.catalog.type_of(type_name) {
                Some((names, _)) if names.kind == TypeKind::DataSource => {
                    format!("data.{}", names.provider_type)
                }
                Some((names, _)) => names.provider_type.clone(),
                None if type_name == MODULE_TYPE => "module".to_owned(),
                None if is_of_provider => {
                    return Err(format!(
                        "Cannot export `{label}`: the installed provider has no type `{type_name}`."
                    ));
                }
                None => {
                    self.notes.push(format!(
                        "`{label}` is not exported: `{type_name}` is not a Terraform provider's type"
                    ));
                    continue;
                }
            };
            // An imported resource has its address as its label.
            let name = label.replacen(&format!("{scope}."), "", 1);
            wanted.push((position, scope, name));
        }
        // A label that is an identifier keeps it.
        wanted.sort_by_cached_key(|(_, _, name)| (!is_identifier(name), name.clone()));
        Ok(wanted
            .into_iter()
            .map(|(position, scope, name)| (position, self.names.claim(&scope, &name)))
            .collect())
    }

    /// The `depends_on` of a resource: its declared dependencies, and those that its code does not mention.
    pub(super) fn depends_on(
        &mut self,
        resource: &SnapshotResource,
        address: &str,
        mentioned: &BTreeSet<usize>,
    ) -> Option<(String, Expression)> {
        let mut declared = resource.depends_on.clone();
        declared.extend(super::lifecycle::declared_dependencies(&resource.declaration));
        let mut positions: BTreeSet<usize> = resource.references.iter().copied().collect();
        positions.retain(|position| !mentioned.contains(position));
        for dependency in declared {
            match dependency.resource.filter(|position| self.written.contains_key(position)) {
                Some(position) => _ = positions.insert(position),
                None => self.notes.push(format!(
                    "`{address}` does not wait for `{}`, which is not exported",
                    dependency.name
                )),
            }
        }
        let addresses: BTreeSet<&String> =
            positions.iter().filter_map(|position| Some(&self.written.get(position)?.address)).collect();
        let items: Vec<Expression> = addresses.into_iter().cloned().map(Expression::Code).collect();
        (!items.is_empty()).then(|| ("depends_on".to_owned(), Expression::List(items)))
    }

    /// The dependencies of a resource as a state names them.
    pub(super) fn dependencies_in_state(&self, resource: &SnapshotResource) -> BTreeSet<String> {
        let written = resource.references.iter().filter_map(|position| self.written.get(position));
        written.flat_map(|written| written.in_state.iter().cloned()).collect()
    }

    /// Writes the providers and outputs, and assembles the files. Empty files and repeated notes are left out.
    fn finish(mut self, names: &BTreeMap<usize, String>) -> Export {
        let providers = self.provider_blocks();
        let (outputs, output_values) = self.outputs();
        self.hide_secret_module_files();
        let state = json!({
            "version": 4,
            "terraform_version": TERRAFORM_VERSION,
            "serial": 1,
            "lineage": lineage(),
            "outputs": output_values,
            "resources": self.state,
        });
        let original = self.original_state(&state, names).unwrap_or_default();
        let texts = [
            ("versions.tf", self.configurations.requirements(self.catalog), false),
            ("providers.tf", providers.join("\n"), false),
            ("main.tf", self.blocks.join("\n"), false),
            ("variables.tf", self.variables.declarations(), false),
            ("outputs.tf", outputs.join("\n"), false),
            ("secrets.auto.tfvars", self.variables.secret_values(), true),
            (super::original::FILE, original, true),
            ("terraform.tfstate", format!("{state:#}\n"), true),
        ];
        for (path, text, is_secret) in texts.into_iter().filter(|(_, text, _)| !text.is_empty()) {
            let content = Secret::new(text.into_bytes());
            self.files.push(ExportedFile { path: path.to_owned(), content, is_secret, is_executable: false });
        }
        self.notes.extend(self.variables.notes());
        let mut seen = BTreeSet::new();
        self.notes.retain(|note| seen.insert(note.clone()));
        Export {
            files: self.files,
            copies: self.copies.into_iter().collect(),
            notes: self.notes,
            resources: self.written.len(),
        }
    }
}

/// The error for a resource whose last change has an unknown outcome.
pub(super) fn unsettled(label: &str) -> String {
    format!(
        "The outcome of the last change of `{label}` is not known, so an export might lose its object. Apply the stack first."
    )
}

/// The note on a resource whose declaration may not fit its objects.
pub(super) fn edited(label: &str) -> String {
    format!(
        "`{label}` was not applied since `state mv` or `state rm` changed it, so the plan may create or delete objects. \
         Declare the change, apply the stack, and export it again"
    )
}

/// The positions of the resources, each after those that it refers to.
fn in_order(resources: &[SnapshotResource]) -> Vec<usize> {
    let mut pending: Vec<(usize, bool)> = (0..resources.len()).map(|position| (position, false)).collect();
    pending.sort_by_key(|(position, _)| {
        std::cmp::Reverse((&resources[*position].type_name, &resources[*position].label))
    });
    // A depth-first search. A resource is pushed a second time, as ready, below those that it refers to.
    let mut order = Vec::new();
    let mut seen = BTreeSet::new();
    while let Some((position, is_ready)) = pending.pop() {
        if is_ready {
            order.push(position);
        } else if seen.insert(position) {
            pending.push((position, true));
            pending.extend(resources[position].references.iter().map(|referred| (*referred, false)));
        }
    }
    order
}

/// A new lineage, so that no backend takes the state for a version of another.
fn lineage() -> String {
    let digits = hex(&random_bytes::<16>());
    [&digits[..8], &digits[8..12], &digits[12..16], &digits[16..20], &digits[20..]].join("-")
}
