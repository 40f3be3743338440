//! Imports that a plugin performs itself: it turns the provider's id, or an instance of a Terraform state, into an
//! object with a native id and private bytes.
//!
//! An object without a row is imported through a provisional row.

use crate::import::{Importer, row_for};
use crate::shared::secrets::is_secret;
use formwork_core_model::{
    Catalog as _, Certainty, Desired, Expr, ExprLeaf, Label, NativeId, ProjectId, ResourceDesired, Row,
    RowId, Secret, StackId, TypeName,
};
use formwork_engine::{FreshPrivate, ImportAnswers, ImportQuestion, ImportedObject, Share};
use formwork_identity::Principal;
use formwork_planner::{ImportKey, Imports};
use formwork_plugin::ImportSource;
use formwork_services::error::ControlError;
use std::collections::BTreeMap;

/// The instances of a Terraform state that resources adopt, by stack, type and label.
pub type Instances = BTreeMap<(StackId, TypeName, Label), Instance>;

/// A Terraform instance, which is adopted unchanged.
pub struct Instance {
    /// How its plugin finds it.
    pub source: ImportSource,
    /// Whether it is tainted.
    pub certainty: Certainty,
}

/// The result of a plugin's import for one resource; `Ok(None)` if the object does not exist.
pub(super) type ImportResult = Result<Option<ImportedObject>, String>;

/// The state that plugins' imports are made against.
#[derive(Clone, Copy)]
pub(super) struct ImportInputs<'a> {
    /// The rows that the request is planned from.
    pub(super) rows: &'a [Row],
    /// The rows of the targets to import through.
    pub(super) targets: &'a [Row],
    /// The Terraform instances that resources adopt.
    pub(super) instances: &'a Instances,
    /// The results of an earlier call.
    pub(super) known: &'a Imports,
}

impl Importer {
    /// Imports an object for each row, at that row's target. `targets` has the rows of those targets.
    ///
    /// # Errors
    /// `RATE_LIMITED`.
    pub(crate) async fn import(
        &self,
        principal: &Principal,
        project: &ProjectId,
        asked: Vec<(Row, ImportQuestion)>,
        targets: &[Row],
    ) -> Result<ImportAnswers, ControlError> {
        let types = asked.iter().filter_map(|(row, _)| Some((&row.type_name, row.target()?)));
        self.host.check_host_for_modules(principal, project, types.collect()).await?;
        self.sent_code.check_imports(principal, project, &asked, targets).await?;
        let (rows, questions): (Vec<_>, _) =
            asked.into_iter().map(|(row, question)| (row.clone(), (row.id, question))).unzip();
        let request = self.locator.observing(principal, project, rows, targets, Share::Whole);
        let slot = self.handler_limits.enter(&principal.owner)?;
        Ok(slot.read_batch(self.engine.import(request, questions)).await)
    }

    /// Has plugins import the objects that are not in `known` yet, and sets each resource's `import` to its
    /// object's native id. An id that a user wrote is dropped once the resource has an object, because it need not
    /// be the native id.
    pub(super) async fn call_imports(
        &self,
        principal: &Principal,
        desired: &mut Desired,
        inputs: ImportInputs<'_>,
        fresh: &FreshPrivate,
    ) -> Result<BTreeMap<ImportKey, ImportResult>, ControlError> {
        let catalog = &self.services.catalog;
        let ImportInputs { rows, targets, instances, known } = inputs;
        // Collect a question for each new import of a type whose plugin imports by itself.
        let mut asked = Vec::new();
        let mut resources = Vec::new();
        let mut declarations = Vec::new();
        for stack in &mut desired.stacks {
            for resource in &mut stack.resources {
                let is_new = ImportKey::from_resource(resource).is_some_and(|key| !known.contains_key(&key));
                if !is_new || !catalog.get(&resource.type_name).is_some_and(|rules| rules.abilities().imports)
                {
                    continue;
                }
                let instance =
                    instances.get(&(stack.id.clone(), resource.type_name.clone(), resource.label.clone()));
                let is_named =
                    |row: &Row| row.label == resource.label || resource.alias.as_ref() == Some(&row.label);
                let is_own_row =
                    |row: &Row| row.stack == stack.id && row.type_name == resource.type_name && is_named(row);
                let own = rows.iter().filter(|row| is_own_row(row)).find_map(|row| row.current.as_ref());
                if instance.is_none() && own.is_some() {
                    resource.import = None;
                    continue;
                }
                let id = RowId::from(asked.len().to_string());
                let row = row_for(&id, &stack.id, resource, "".into());
                asked.push((row, question(resource, instance)));
                declarations.push(catalog.is_group(&resource.type_name).then(|| resource.properties.clone()));
                resources.push((id, resource, own));
            }
        }
        if asked.is_empty() {
            return Ok(BTreeMap::new());
        }
        let mut answers =
            self.import_in_rounds(principal, &desired.project, asked, declarations, rows, targets).await?;
        // Write the answers back into the declarations.
        let mut all = BTreeMap::new();
        for (id, resource, own) in resources {
            let answer = answers.remove(&id).unwrap_or(Ok(None)).map_err(|failure| failure.message);
            if let Ok(Some(found)) = &answer {
                resource.import = Some(found.answer.native_id.clone());
                if let (Some(private), None) = (found.answer.private.clone(), own) {
                    let target = resource.target.clone().unwrap_or_else(|| "".into());
                    fresh.insert(&resource.type_name, &target, &found.answer.native_id, private);
                }
                fill_kept(&mut resource.properties, found.answer.declaration.as_ref());
            } else if let Some(own) = own {
                resource.import = Some(own.native_id.clone());
            }
            all.extend(ImportKey::from_resource(resource).map(|key| (key, answer)));
        }
        Ok(all)
    }
}

/// Builds the import request for a resource: how to find its object, and which of its properties are secret.
fn question(resource: &ResourceDesired, instance: Option<&Instance>) -> ImportQuestion {
    let id = resource.import.clone().unwrap_or_else(|| NativeId::new(""));
    let source = match instance {
        Some(instance) => instance.source.clone(),
        None if resource.handling.found => ImportSource::Known { native_id: id, private: None },
        None => ImportSource::Id(id.to_string()),
    };
    let mut secret_paths = Vec::new();
    let mut wants_declaration = false;
    resource.properties.for_each_leaf(&mut |path, leaf| {
        wants_declaration |= matches!(leaf, ExprLeaf::KeepPrevious);
        if is_secret(leaf) {
            secret_paths.push(path.clone());
        }
    });
    ImportQuestion { source, wants_declaration, secret_paths }
}

/// Replaces each `KeepPrevious` value with the imported object's, because no previous value was ever sent.
fn fill_kept(properties: &mut Expr, declaration: Option<&Secret<formwork_core_model::Json>>) {
    let Some(declaration) = declaration else { return };
    *properties = properties.map_leaves(|path, leaf| {
        Expr::Leaf(match (leaf, path.get(declaration.expose())) {
            (ExprLeaf::KeepPrevious, Some(own)) => ExprLeaf::Secret(Secret::new(own.clone())),
            _ => leaf.clone(),
        })
    });
}
