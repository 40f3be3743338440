//! `state mv` within a group, between groups, and between a group and a plain resource.
//!
//! The source's objects are taken into a parcel, which only the group's plugin reads. It accepts them at another target
//! only if that is known to lead to the same place.

mod into_group;
mod into_resource;
mod safeguards;

use super::destination::{InGroup, KnownNames};
use super::steps::{EditedRow, edited_group};
use super::{check_answer, find_objects, groups_among, refused, settled_object};
use crate::formae::State;
use crate::records::address::{Address, destination};
use crate::records::stacks::origin::Origin;
use crate::records::stacks::{NamedStack, RecordChanges, settings, stacks_labelled};
use crate::start::{AppliedForma, show_or_start};
use crate::state::state_move::MoveResource;
use crate::state::{ListedRow, find_row};
use formwork_core_model::group::{Edit, InnerAction, ObjectChange, module_call_type};
use formwork_core_model::{
    Catalog as _, Certainty, EditRole, EditSource, Failure, Json, Label, Mode, NativeId, Object,
    OperationKind, PLAN_FORMAT, Patch, Plan, ProjectId, ResourceKind, Row, RowRef, Secret, TargetName,
    TypeName, secret_paths_of, target_stack,
};
use formwork_deploy::assess::{AssessRequest, FrontEndWarnings};
use formwork_deploy::authorise::{Effects, Purpose};
use formwork_deploy::import::group_edits::EditContext;
use formwork_deploy::prepare::PreparedPlan;
use formwork_deploy::shared::history::state_edit::StateEdit;
use formwork_deploy::shared::provisional_rows::provisional_row;
use formwork_deploy::shared::request::Intent;
use formwork_deploy::shared::targets::is_target_named;
use formwork_engine::{EditAnswer, EditQuestion};
use formwork_forma_model::stack_id;
use formwork_identity::Principal;
use formwork_rules::{ObjectAddress, shell_word};
use formwork_services::error::ControlError;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The destination of objects.
enum Destination<'r> {
    Group(InGroup<'r>),
    Resource { stack: String, label: Label, type_name: TypeName },
}

impl Destination<'_> {
    fn stack(&self) -> &str {
        match self {
            Self::Group(InGroup { stack, .. }) | Self::Resource { stack, .. } => stack,
        }
    }
}

/// One move while it is planned.
struct ObjectMove<'a> {
    state: &'a State,
    context: EditContext<'a>,
    source: &'a ListedRow,
    object: &'a Object,
    /// The address in the source, if that is a group.
    address: Option<ObjectAddress>,
    /// The target that the destination names.
    named_target: Option<TargetName>,
    /// The start of each error.
    subject: String,
}

impl State {
    /// Shows or starts a move whose source or destination is in a group; `None` if neither is.
    ///
    /// # Errors
    /// As [`move_resource`](Self::move_resource), and `STILL_REFERENCED`.
    pub(crate) async fn move_objects(
        &self,
        principal: &Principal,
        project: &ProjectId,
        request: &MoveResource,
        listed: &[ListedRow],
        intent: Intent,
    ) -> Result<Option<AppliedForma>, ControlError> {
        let named = find_objects(&request.source, listed, &self.services.catalog)?;
        let Some(source) =
            named.as_ref().map(|named| named.group).or_else(|| find_row(&request.source, listed).ok())
        else {
            return Ok(None);
        };
        let targets = self.services.reader.rows(&target_stack(project)).await?;
        let (text, named_target) = split_target(&request.destination, &targets);
        let groups = groups_among(listed, &self.services.catalog);
        let stacks: Vec<&str> = listed.iter().map(|(stack, _)| stack.as_str()).collect();
        let names = KnownNames { groups: &groups, stacks: &stacks, own_stack: &source.0 };
        let subject = format!("Cannot move `{}`", request.source);
        if named.is_none() && !self.may_enter_group(source, text, &names, &subject)? {
            return Ok(None);
        }

        // Authorise the source first. The destination can be parsed only once the plugin has described the
        // objects.
        let caller =
            &self.planner.authorise_stacks(principal, project, Purpose::Apply, [source.0.clone()]).await?;
        self.pipeline.locks.ensure_idle(caller, &source.1.stack).await?;
        self.pipeline.versions.follow([source.1.stack.clone()].into()).await?;
        let moving = ObjectMove {
            state: self,
            context: EditContext { caller, project, targets: &targets },
            source,
            object: settled_object(source)?,
            address: named.map(|named| named.address),
            named_target,
            subject,
        };
        let taken = moving.take().await?;
        let Some(to) = moving.destination(text, &names, &taken)? else { return Ok(None) };
        caller.authorise(Effects::on_stacks([to.stack().to_owned()])).await?;
        self.pipeline.importer.check_may_use_groups(moving.context, &moving.object.target.name).await?;
        let new_stack = stack_id(project, to.stack());
        self.pipeline.locks.ensure_idle(caller, &new_stack).await?;
        // The plugin rejects objects that a newer provider has written than the one of their new stack.
        self.pipeline.versions.follow([new_stack].into()).await?;
        let mut prepared = moving.plan(&to, &taken).await?;

        // Check the stacks that the plan touches, and update their records.
        let labels: BTreeSet<String> =
            prepared.plan.stacks.iter().map(|stack| stack.key.name.to_string()).collect();
        let known = stacks_labelled(&self.services, project, &labels).await?;
        for stack in known.iter().filter(|stack| stack.record.is_none()) {
            self.check_no_formation(caller, project, &format!("{}/", stack.label)).await?;
        }
        let origin = Origin::from_options(&request.options);
        let mut warnings = origin.check(Mode::Reconcile, &NamedStack::docs(&known), None)?;
        warnings.extend(moving.warnings(&to, &taken));
        let stays = |(stack, row): &ListedRow| *stack == source.0 && row.id != source.1.id;
        let is_last = moving.address.is_none() && to.stack() != source.0 && !listed.iter().any(stays);
        // Outputs cannot follow, since the object has other properties at its destination.
        let ends = [source.0.as_str(), to.stack()].map(|stack| Address { stack, type_name: "", label: "" });
        let RecordChanges { writes, settings } =
            self.records_after_move(caller, project, ends, is_last, &origin).await?;
        settings::attach(Arc::make_mut(&mut prepared.plan), settings);
        prepared.hash = prepared.plan.hash();
        prepared.records = writes;
        prepared.state_edit = Some(StateEdit::Move);
        let request = AssessRequest { caller, options: &request.options, intent };
        let assessed = self.pipeline.assessor.assess(prepared, request, &FrontEndWarnings(warnings)).await?;
        show_or_start(&self.pipeline, assessed, OperationKind::Update).await.map(Some)
    }

    /// Whether a destination may be the address of a plain resource's object in a group.
    fn may_enter_group(
        &self,
        (_, row): &ListedRow,
        text: &str,
        names: &KnownNames<'_, '_>,
        subject: &str,
    ) -> Result<bool, ControlError> {
        let kind = self.services.catalog.kind_of(&row.type_name);
        let is_group = kind == ResourceKind::Group;
        if !is_group && text.contains(&format!("/{}/", row.type_name)) {
            return Ok(false);
        }
        let Some(to) = names.in_group(text)? else { return Ok(false) };
        if kind == ResourceKind::ProviderPlanned && self.services.catalog.abilities_of(&row.type_name).imports
        {
            return Ok(true);
        }
        if to.is_ambiguous || is_group && to.row.is_none() {
            return Ok(false);
        }
        let reason = if is_group {
            "a whole call cannot move into another. Move each of its resources, as `CALL/ADDRESS`"
        } else {
            "only a resource of an installed Terraform provider can move into a call. For a label of that form, write \
             `STACK/TYPE/LABEL`"
        };
        Err(refused(subject, reason))
    }
}

/// A destination without its `@TARGET`, and that target.
fn split_target<'t>(text: &'t str, targets: &[Row]) -> (&'t str, Option<TargetName>) {
    match text.rsplit_once('@') {
        Some((rest, name)) if targets.iter().any(|row| is_target_named(row, name)) => {
            (rest, Some(name.into()))
        }
        _ => (text, None),
    }
}

impl ObjectMove<'_> {
    fn refusal(&self, reason: &str) -> ControlError {
        refused(&self.subject, reason)
    }

    /// The source, as a plan names it.
    fn source_name(&self) -> String {
        let label = &self.source.1.label;
        self.address.as_ref().map_or_else(|| label.to_string(), |address| format!("{label}/{address}"))
    }

    /// Asks the plugin of groups, with the id of a group and one of the project's targets, or the empty name for none.
    async fn ask(
        &self,
        id: &NativeId,
        target: &TargetName,
        question: EditQuestion<'_>,
    ) -> Result<Result<EditAnswer, Failure>, ControlError> {
        let own = &self.source.1;
        let type_name = if self.address.is_some() { own.type_name.clone() } else { module_call_type() };
        let holder = question.row.unwrap_or(own);
        let group =
            provisional_row(holder.id.clone(), &holder.stack, &type_name, &holder.label, target, id.clone());
        self.state.pipeline.importer.edit_group(self.context, group, question).await
    }

    /// Asks for an edit of the source's own private bytes.
    async fn edit_source(&self, edit: &Edit) -> Result<EditAnswer, ControlError> {
        let question = EditQuestion { edit, row: Some(&self.source.1), parcel: None };
        check_answer(&self.subject, self.ask(&self.object.native_id, &"".into(), question).await?)
    }

    /// Asks the plugin to put the source's objects into a parcel.
    async fn take(&self) -> Result<EditAnswer, ControlError> {
        let edit = match &self.address {
            Some(address) => Edit::Take(address.to_string()),
            None => Edit::Pack {
                type_name: self.object.type_name.clone(),
                secret_paths: secret_paths_of(&self.object.sent),
                is_tainted: self.object.certainty == Certainty::Tainted,
            },
        };
        self.edit_source(&edit).await
    }

    /// Reads the destination; `None` if it is only another stack or label for a plain resource.
    fn destination<'r>(
        &self,
        text: &str,
        names: &KnownNames<'_, 'r>,
        taken: &EditAnswer,
    ) -> Result<Option<Destination<'r>>, ControlError> {
        let edited = &taken.edited;
        // A plain resource can only enter a group here. An ambiguous text counts if it names the resource's
        // type.
        let Some(from) = &self.address else {
            let is_meant = |to: &InGroup<'_>| {
                !to.is_ambiguous || to.address.resource_type() == Some(edited.provider_type.as_str())
            };
            return Ok(names.in_group(text)?.filter(is_meant).map(Destination::Group));
        };
        // For objects of a group, try in order: an address in a call, a call alone, and a plain resource.
        if let Some(to) = names.in_group(text)? {
            return Ok(Some(Destination::Group(to)));
        }
        let call = text.strip_suffix('/').unwrap_or(text);
        if let Some(to) = names.existing(call, from)?.filter(|to| !to.is_ambiguous) {
            return Ok(Some(Destination::Group(to)));
        }
        if ObjectAddress::parse(text).is_some_and(|address| address.is_plausible()) {
            return Err(self.refusal(&format!(
                "`{text}` names no call. Write {} for that address, or `STACK/LABEL` for a resource of that label",
                shell_word(&format!("{}/{text}", self.source.1.label))
            )));
        }
        if text.ends_with('/') && !names.stacks.contains(&call) && !call.contains("::") {
            return Err(self.refusal(&format!(
                "`{call}` is neither a call nor a stack. Write {} for a new call, or `{call}/LABEL` for a resource of a new stack",
                shell_word(&format!("{call}/{from}"))
            )));
        }
        let type_name = edited.type_name.clone().ok_or_else(|| {
            self.refusal(&format!(
                "no installed provider has the type `{}` for a resource",
                edited.provider_type
            ))
        })?;
        let own_name =
            from.resource.as_ref().and_then(|part| part.name.split_once('.')).map(|(_, name)| name);
        let label = own_name.unwrap_or(self.source.1.label.as_str());
        let defaults = Address { stack: &self.source.0, type_name: type_name.as_str(), label };
        let to = destination(text, defaults, names.stacks, |name| name.contains("::"))?;
        let stack = to.stack.to_owned();
        let label = to.label.into();
        Ok(Some(Destination::Resource { stack, label, type_name }))
    }

    /// Builds the plan of the move: a rename within one group, or else a departure and an arrival.
    async fn plan(&self, to: &Destination<'_>, taken: &EditAnswer) -> Result<PreparedPlan, ControlError> {
        let project = self.context.project;
        let mut rows = self.state.services.reader.rows(&stack_id(project, to.stack())).await?;
        rows.extend_from_slice(self.context.targets);
        let plan = Plan {
            format: PLAN_FORMAT,
            kind: OperationKind::Update,
            project: project.clone(),
            stacks: Vec::new(),
            steps: Vec::new(),
            bases: Vec::new(),
            types: BTreeMap::new(),
            restore: None,
            order: None,
            files: Vec::new(),
        };
        let hash = plan.hash();
        let mut prepared = PreparedPlan::new(Arc::new(plan), hash, rows);
        match to {
            Destination::Group(to) if to.row.is_some_and(|(_, row)| row.id == self.source.1.id) => {
                self.add_rename(&to.address, &mut prepared).await?;
            }
            Destination::Group(to) => {
                self.add_departure(taken, &format!("{}/{}", to.label, to.address), &mut prepared)?;
                let receiver = self.add_to_group(to, taken, &mut prepared).await?;
                if self.address.is_none() {
                    self.add_followers(&receiver, &to.label, &mut prepared).await?;
                }
            }
            Destination::Resource { stack, label, type_name } => {
                self.add_departure(taken, label.as_str(), &mut prepared)?;
                let to = Address { stack, type_name: type_name.as_str(), label: label.as_str() };
                self.add_resource(to, taken, &mut prepared).await?;
            }
        }
        Ok(prepared)
    }

    /// Adds the step that gives objects another address within their group.
    async fn add_rename(&self, to: &ObjectAddress, prepared: &mut PreparedPlan) -> Result<(), ControlError> {
        let (stack, row) = self.source;
        self.check_named_target(row)?;
        let from = self.address.as_ref().map_or_default(ToString::to_string);
        let answer = self.edit_source(&Edit::Rename { from, to: to.to_string() }).await?;
        let outcome = Some(edited_group(self.object, &answer, Some(&self.object.echo))?);
        let cause =
            format!("objects of `{}` get other addresses; nothing changes at their providers", row.label);
        let edited = EditedRow { outcome, ..EditedRow::new(stack, row, EditRole::Changes, cause) };
        let patch = answer.edited.moved.iter().flat_map(|(new, old)| {
            ObjectChange { moved_from: Some(old), ..ObjectChange::new(new, InnerAction::Move) }.to_patch()
        });
        edited.add_to(prepared, &self.state.services.catalog).patch = Patch::Final(patch.collect());
        Ok(())
    }

    /// Fails if the destination's `@TARGET` is not the target of the existing group.
    fn check_named_target(&self, group: &Row) -> Result<(), ControlError> {
        match &self.named_target {
            Some(named) if group.target() != Some(named) => Err(self
                .refusal(&format!("`{}` is not on the target `{named}`. Leave out `@{named}`", group.label))),
            _ => Ok(()),
        }
    }

    /// Adds the step of the source. It is the first, since only a row's removal can fail.
    fn add_departure(
        &self,
        taken: &EditAnswer,
        to: &str,
        prepared: &mut PreparedPlan,
    ) -> Result<(), ControlError> {
        let (stack, row) = self.source;
        let cause = format!("`{}` moves to `{to}`", self.source_name());
        if self.address.is_none() {
            if !row.deposed.is_empty() {
                return Err(self.refusal(
                    "an object that it has replaced still has to be deleted. Apply its forma first",
                ));
            }
            EditedRow::new(stack, row, EditRole::Leaves, cause)
                .add_to(prepared, &self.state.services.catalog);
            return Ok(());
        }
        let outcome = Some(edited_group(self.object, taken, None)?);
        let edited = EditedRow { outcome, ..EditedRow::new(stack, row, EditRole::Gives, cause) };
        let removed = taken.edited.removed.iter();
        let patch = removed.flat_map(|address| ObjectChange::new(address, InnerAction::Move).to_patch());
        edited.add_to(prepared, &self.state.services.catalog).patch = Patch::Final(patch.collect());
        Ok(())
    }

    /// An id for a new row's object that is the same in a preview and its run, and in no other move.
    fn seed(&self) -> NativeId {
        NativeId::new(format!("{} {}", self.source.1.id, self.source.1.revision))
    }

    /// Delivers the parcel through the first of some targets that accepts it. `group` is the existing group that receives it.
    async fn deliver(
        &self,
        edit: &Edit,
        group: Option<&Row>,
        candidates: &[TargetName],
        taken: &EditAnswer,
    ) -> Result<(TargetName, EditAnswer), ControlError> {
        let own = &self.object.target.name;
        let object = group.and_then(|row| row.current.as_ref());
        let id = object.map_or_else(|| self.seed(), |object| object.native_id.clone());
        let mut located: Option<Secret<Json>> = None;
        let mut first_failure = None;
        for target in candidates {
            // For another target, the parcel must first record where its objects are.
            if target != own && located.is_none() {
                // Such providers have no place that a target could tell.
                let origin = if taken.edited.needs_no_target { "".into() } else { own.clone() };
                let question = EditQuestion { edit: &Edit::Locate, row: None, parcel: Some(&taken.parcel) };
                located = Some(check_answer(&self.subject, self.ask(&id, &origin, question).await?)?.parcel);
            }
            let parcel = if target == own { Some(&taken.parcel) } else { located.as_ref() };
            // Between two calls on one target, nothing depends on where that leads.
            let is_needed = target != own || *edit == Edit::Convert;
            let through = if is_needed { target.clone() } else { "".into() };
            match self.ask(&id, &through, EditQuestion { edit, row: group, parcel }).await? {
                Ok(answer) => return Ok((target.clone(), answer)),
                Err(failure) => _ = first_failure.get_or_insert(failure.message),
            }
        }
        Err(self.refusal(&first_failure.unwrap_or_default()))
    }

    /// The role of the destination's step, which names the source, and its stack if that is not `stack`.
    fn receives(&self, stack: &str) -> EditRole {
        let stack = (stack != self.source.0).then(|| self.source.0.clone());
        EditRole::Receives(Box::new(EditSource { stack, name: self.source_name() }))
    }

    /// The reference to a target's row that a new row needs; none for the empty name.
    fn target_references(&self, target: &TargetName) -> Vec<RowRef> {
        let rows = self.context.targets.iter().filter(|row| is_target_named(row, target.as_str()));
        rows.map(|row| RowRef::Existing(row.id.clone())).collect()
    }
}
