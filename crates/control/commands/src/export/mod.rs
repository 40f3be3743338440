//! Exports a stack: reads one consistent state with its secrets, and hands it to an exporter. Nothing is changed.
//!
//! The caller needs the right to read the secrets of the stack, and of every other stack whose secrets it was sent. The
//! secrets of a target need the right to send them elsewhere; without that they are left out.

mod declarations;

use crate::formae::State;
use crate::records::from_rows::{Rows, by_id, lifecycle_of, properties_of};
use crate::records::stacks::outputs::{load_referred, row_of};
use crate::records::stacks::secret_outputs::{is_sealed, open_declaration};
use crate::records::stacks::{NamedStack, known_stack, name_of_stack};
use declarations::ReferenceResolver;
use formwork_access::authorise;
use formwork_core_model::target::TargetView;
use formwork_core_model::{
    Catalog as _, Certainty, ErrorCode, Expr, Object, ProjectId, Ref, RefTarget, Row, RowId, Secret,
    SecretSlots, StoredLeaf, TypeName, Visibility, is_target_stack, references_in, target_stack,
};
use formwork_deploy::authorise::{AuthorisedCaller, Effect, Effects, Purpose};
use formwork_engine::OpenedRow;
use formwork_engine_core::shown_by;
use formwork_forma_model::export::{
    Export, Exporter, SnapshotObject, SnapshotResource, SnapshotTarget, StackSnapshot,
};
use formwork_forma_model::{Annotations, stack_id};
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::services::blocking;
use futures_util::future::BoxFuture;
use std::collections::{BTreeSet, HashMap};

/// The stored records that an export is made of.
struct ExportRecords {
    stack: NamedStack,
    /// Its live rows.
    rows: Vec<Row>,
    /// The targets of the rows that have private bytes.
    targets: Vec<Row>,
}

impl ExportRecords {
    fn revisions(&self) -> Vec<(&RowId, u64)> {
        self.rows.iter().chain(&self.targets).map(|row| (&row.id, row.revision)).collect()
    }
}

impl State {
    /// Exports a stack with its secrets. Every export is audited.
    ///
    /// # Errors
    /// `FORBIDDEN`; `RESOURCE_NOT_FOUND`; `OPERATION_IN_PROGRESS`; `VALIDATION_FAILED` if there is no exporter, or it
    /// refuses.
    pub fn export<'a>(
        &'a self,
        principal: &'a Principal,
        project: Option<&'a ProjectId>,
        stack: &'a str,
        exporter: Option<Exporter>,
    ) -> BoxFuture<'a, Result<Export, ControlError>> {
        Box::pin(async move {
            let project = &authorise::project_of(principal, project)?;
            let effects =
                [Effect::Refer(stack.to_owned()), secret_of(stack, Effect::exported_secrets(stack))];
            // The right to plan is not enough: a plan shows no secret.
            let caller = &self
                .pipeline
                .authoriser
                .authorise(principal, project, Purpose::Apply, effects.into_iter().collect())
                .await?;
            self.pipeline.versions.follow([stack_id(project, stack)].into()).await?;
            let records = self.records(caller, project, stack).await?;
            let Some(exporter) = exporter else {
                return Err(ControlError::validation("This server was built without an exporter."));
            };
            let readable_targets = self.cover_export(caller, &records).await?;
            caller.audit_secrets().await?;
            let snapshot = self.snapshot(caller, project, &records, &readable_targets).await?;
            // An export takes no lock, so an operation may have run between two of its reads.
            let again = self.records(caller, project, stack).await?;
            if again.revisions() != records.revisions() || again.stack.doc() != records.stack.doc() {
                let message = format!("The stack '{stack}' changed while it was exported. Export it again.");
                return Err(ControlError::new(ErrorCode::OperationInProgress, message));
            }
            blocking::spawn(move || exporter(&snapshot)).await?.map_err(ControlError::validation)
        })
    }

    /// Reads a stack's record, its live rows and the targets that they need. Fails while an operation holds the
    /// stack.
    async fn records(
        &self,
        caller: &AuthorisedCaller,
        project: &ProjectId,
        label: &str,
    ) -> Result<ExportRecords, ControlError> {
        let stack = known_stack(&self.services, project, label).await?;
        let Some(record) = &stack.record else {
            return Err(ControlError::new(
                ErrorCode::ResourceNotFound,
                format!("There is no stack '{label}'."),
            ));
        };
        crate::records::selection::check_stack_environment(caller, &record.doc)?;
        self.pipeline.locks.ensure_idle(caller, &stack.id).await?;
        let mut rows = self.services.reader.rows(&stack.id).await?;
        rows.retain(Row::is_live);
        let objects = rows.iter().flat_map(|row| row.current.iter().chain(&row.deposed));
        let used: BTreeSet<&str> = objects
            .filter(|object| self.may_keep_private(&object.type_name))
            .map(|object| object.target.name.as_str())
            .collect();
        let mut targets = self.services.reader.rows(&target_stack(project)).await?;
        targets.retain(|target| target.current.is_some() && used.contains(target.label.as_str()));
        Ok(ExportRecords { stack, rows, targets })
    }

    /// Whether a type's objects may have private bytes. Those of a missing plugin may.
    fn may_keep_private(&self, type_name: &TypeName) -> bool {
        self.services.catalog.get(type_name).is_none_or(|rules| rules.abilities().keeps_private())
    }

    /// Authorises the targets, and the secrets that came from other stacks. Returns the targets whose secrets the caller may
    /// read.
    async fn cover_export(
        &self,
        caller: &AuthorisedCaller,
        records: &ExportRecords,
    ) -> Result<BTreeSet<RowId>, ControlError> {
        let label = &records.stack.label;
        let mut effects = Effects::default();
        let mut readable = BTreeSet::new();
        let closed = caller.closed_targets(Purpose::List).await?;
        for target in &records.targets {
            let name = target.label.as_str();
            // Asking for a target that the caller may not use makes the check below fail.
            if closed.contains(name) {
                effects.add_use(name);
            } else if caller.would_allow(Effect::UseTarget(name.to_owned())).await?
                && caller.would_allow(Effect::MoveSecrets(name.to_owned())).await?
            {
                readable.insert(target.id.clone());
                effects.add(secret_of(label, format!("target {name}")));
            }
        }
        // Private bytes may contain the secrets that a resource was sent from other stacks.
        let own: BTreeSet<&RowId> = records.rows.iter().chain(&records.targets).map(|row| &row.id).collect();
        for row in &records.rows {
            for id in secret_sources(row) {
                if own.contains(&id) || !self.may_keep_private(&row.type_name) {
                    continue;
                }
                let Some(source) = self.services.reader.row(&id).await? else { continue };
                if is_target_stack(&source.stack)
                    || source.stack == row.stack
                    || !holds_secret_of(row, &source)
                {
                    continue;
                }
                let stack = name_of_stack(&self.services, &source.stack).await?;
                effects.add(secret_of(&stack, format!("{stack}/{}", source.label)));
            }
        }
        caller.authorise(effects).await?;
        Ok(readable)
    }

    /// Builds the exporter's input: resources, targets and outputs, with the secrets that the caller may read.
    async fn snapshot(
        &self,
        caller: &AuthorisedCaller,
        project: &ProjectId,
        records: &ExportRecords,
        readable_targets: &BTreeSet<RowId>,
    ) -> Result<StackSnapshot, ControlError> {
        let label = &records.stack.label;
        let mut resolver = ReferenceResolver::new(label, &records.rows);
        let provider_versions = self.pipeline.versions.used_by(&records.stack.id, &records.rows).await?;
        let mut snapshot =
            StackSnapshot { label: label.clone(), provider_versions, ..StackSnapshot::default() };
        let mut known = by_id(&records.rows);
        let positions: HashMap<&RowId, usize> =
            records.rows.iter().enumerate().map(|(position, row)| (&row.id, position)).collect();
        for row in &records.rows {
            let mut resource = outline(row);
            resource.references = row.references.iter().filter_map(|id| positions.get(id).copied()).collect();
            let mut opened = OpenedRow::default();
            if self.may_keep_private(&row.type_name) {
                opened = self.pipeline.observer.open_row(caller, row).await?;
                let properties = properties_of(&self.services, project, row, &mut known).await?;
                let declared = crate::records::from_rows::expression(&properties);
                load_referred(&self.services, caller, project, &declared, &mut resolver.stacks).await?;
                resource.declaration = resolver.of_row(row, &properties, &opened.secrets);
                let lifecycle = lifecycle_of(&self.services, project, row, &mut known).await?;
                let dependencies = lifecycle.depends_on.into_iter();
                resource.depends_on = dependencies.map(|on| resolver.reference(&Ref::to(on))).collect();
                resource.ignore_changes = lifecycle.ignore_changes;
            }
            for (object, private) in
                resource.current.iter_mut().chain(&mut resource.deposed).zip(opened.private)
            {
                object.private = private.map(|private| Secret::new(private.expose().to_vec()));
            }
            snapshot.resources.push(resource);
        }
        for row in &records.targets {
            let properties = properties_of(&self.services, project, row, &mut Rows::new()).await?;
            let declared = crate::records::from_rows::expression(&properties);
            load_referred(&self.services, caller, project, &declared, &mut resolver.stacks).await?;
            let mut secrets = SecretSlots::new();
            if readable_targets.contains(&row.id) {
                secrets = self.pipeline.observer.open_row(caller, row).await?.secrets;
                self.fetch_referenced_secrets(caller, project, &declared, &mut resolver).await?;
            }
            let declaration = resolver.of_row(row, &properties, &secrets);
            let target = TargetView::new(&declaration);
            snapshot.targets.push(SnapshotTarget {
                label: row.label.to_string(),
                namespace: target.namespace().unwrap_or_default().to_owned(),
                config: target.config().unwrap_or_default(),
            });
        }
        let doc = records.stack.doc().cloned().unwrap_or_default();
        snapshot.sent_code = self.pipeline.sent_code.of_rows(project, &records.rows).await?;
        snapshot.has_lookups = doc.lookups.iter().any(|lookup| !lookup.is_of_capabilities());
        for (name, stored) in
            doc.outputs.into_iter().filter(|(name, _)| !doc.unconfirmed_outputs.contains(name))
        {
            let Some(declared) = open_declaration(&self.services, project, &records.stack.id, &name, &stored)
            else {
                let message = format!("The output '{name}' cannot be read. Apply its stack again.");
                return Err(ControlError::new(ErrorCode::SecretUnavailable, message));
            };
            load_referred(&self.services, caller, project, &declared, &mut resolver.stacks).await?;
            self.fetch_referenced_secrets(caller, project, &declared, &mut resolver).await?;
            snapshot.outputs.push((name, resolver.of_output(&declared, is_sealed(&stored))));
        }
        snapshot.failures = resolver.failures;
        Ok(snapshot)
    }

    /// Fetches the secrets that a value refers to and that no private bytes of the export have. One that the caller may not
    /// read, or that its provider does not give, is left out, and the exporter names it.
    async fn fetch_referenced_secrets(
        &self,
        caller: &AuthorisedCaller,
        project: &ProjectId,
        value: &Expr,
        resolver: &mut ReferenceResolver,
    ) -> Result<(), ControlError> {
        for reference in references_in(value) {
            let RefTarget::Resource { stack: Some(stack), .. } = &reference.to else { continue };
            let Some(row) = row_of(&resolver.stacks, reference) else { continue };
            let is_exported =
                row.stack == stack_id(project, &resolver.label) && self.may_keep_private(&row.type_name);
            let is_public = reference.visibility == Visibility::Clear && shown_by(row, reference).is_some();
            let effect = secret_of(&stack.name, reference.to_string());
            if is_exported
                || is_public
                || is_target_stack(&row.stack)
                || !caller.would_allow(effect.clone()).await?
            {
                continue;
            }
            caller.authorise(effect.into()).await?;
            caller.audit_secrets().await?;
            match self.pipeline.observer.reveal(caller, project, row, reference).await {
                Ok(secret) => _ = resolver.revealed.insert(reference.clone(), secret),
                Err(error) => resolver.failures.push(error.message),
            }
        }
        Ok(())
    }
}

/// The effect of reading a secret of a stack. `reference` names the secret.
fn secret_of(stack: &str, reference: String) -> Effect {
    Effect::Secret { stack: stack.to_owned(), reference }
}

/// The secrets that a row's objects were sent and of which the row stores only a reference or a digest.
fn secret_leaves(row: &Row) -> impl Iterator<Item = &StoredLeaf> {
    let leaves = row.current.iter().chain(&row.deposed).flat_map(|object| object.sent.leaves());
    leaves.filter(|leaf| matches!(leaf, StoredLeaf::Held { .. } | StoredLeaf::Digest(_)))
}

/// The rows that a row's secrets may have come from.
fn secret_sources(row: &Row) -> BTreeSet<RowId> {
    let mut sources = BTreeSet::new();
    for leaf in secret_leaves(row) {
        match leaf {
            StoredLeaf::Held { row: source, .. } => _ = sources.insert(source.clone()),
            // The references in a secret text are not stored.
            _ => sources.extend(row.references.iter().cloned()),
        }
    }
    sources
}

/// Whether a row may hold a secret of `source`. A public value that went into a secret property does not count.
fn holds_secret_of(row: &Row, source: &Row) -> bool {
    secret_leaves(row).any(|leaf| match leaf {
        StoredLeaf::Held { row: id, reference, .. } => {
            *id == source.id && shown_by(source, reference).is_none()
        }
        _ => true,
    })
}

/// A resource without its declaration and its private bytes.
fn outline(row: &Row) -> SnapshotResource {
    let object = |object: &Object| SnapshotObject {
        type_name: object.type_name.to_string(),
        target: object.target.name.to_string(),
        deletion_policy: object.deletion_policy,
        is_tainted: object.certainty == Certainty::Tainted,
        private: None,
    };
    SnapshotResource {
        label: row.label.to_string(),
        type_name: row.type_name.to_string(),
        current: row.current.as_ref().map(object),
        deposed: row.deposed.iter().map(object).collect(),
        replace_order: Annotations::of_row(row).replace_order,
        is_unsettled: row.intent.is_some(),
        has_failed: row.failure.is_some(),
        is_provisional: row.is_provisional(),
        ..SnapshotResource::default()
    }
}
