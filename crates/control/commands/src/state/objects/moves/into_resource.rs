//! The step of a move whose destination is a plain resource.
//!
//! Its source is in a group. `taken` is the plugin's answer that holds the moving object.

use super::ObjectMove;
use crate::records::address::Address;
use crate::state::address;
use crate::state::objects::check_answer;
use crate::state::objects::steps::EditedRow;
use formwork_core_model::group::Edit;
use formwork_core_model::{Certainty, ErrorCode, Label, Row, TargetName, TypeName};
use formwork_deploy::authorise::{HIDDEN_RESOURCE, Purpose};
use formwork_deploy::locate::scopes::{Location, ScopeSource, Scopes};
use formwork_deploy::prepare::PreparedPlan;
use formwork_deploy::shared::provisional_rows::provisional_row;
use formwork_engine::EditAnswer;
use formwork_forma_model::stack_id;
use formwork_rules::shell_word;
use formwork_services::error::ControlError;

impl ObjectMove<'_> {
    /// Adds the step of the plain resource that receives the object.
    pub(super) async fn add_resource(
        &self,
        to: Address<'_>,
        taken: &EditAnswer,
        prepared: &mut PreparedPlan,
    ) -> Result<(), ControlError> {
        let project = self.context.project;
        let stack = stack_id(project, to.stack);
        let label = Label::from(to.label);
        let type_name = TypeName::from(to.type_name);
        let neighbours: Vec<&Row> =
            prepared.rows.iter().filter(|row| row.stack == stack && row.is_live()).collect();
        if neighbours.iter().any(|row| row.type_name == type_name && row.label == label) {
            let message = format!(
                "{}: `{}` is already in the state. Choose another label, or move that resource first.",
                self.subject,
                to.full()
            );
            return Err(ControlError::new(ErrorCode::NameConflict, message));
        }
        let candidates = self.resource_targets(&type_name, &neighbours, taken).await?;
        // The group's plugin converts the object, and the resource's own plugin then reads it.
        let (target, answer) = self.deliver(&Edit::Convert, None, &candidates, taken).await?;
        let resource = provisional_row("moved".into(), &stack, &type_name, &label, &target, "".into());
        let converted =
            self.state.pipeline.importer.read_converted(self.context, &resource, &answer.parcel).await?;
        let mut converted = check_answer(&self.subject, converted)?;
        converted.object.deletion_policy = self.policy_of_resource(taken);
        if taken.edited.is_tainted {
            converted.object.certainty = Certainty::Tainted;
        }

        // One object must not be managed by two resources.
        let mut scopes = Scopes::new(&self.state.pipeline.locator, ScopeSource::Records);
        let location = Location { project, stack: &stack, target: &target };
        if let Some(owner) = scopes
            .owners(location, &type_name, &converted.object.native_id, Some(&converted.object.echo))
            .await?
            .first()
        {
            let is_visible = self.context.caller.sees_row(owner).await?;
            let name = if is_visible { format!("`{}`", owner.label) } else { HIDDEN_RESOURCE.to_owned() };
            let full =
                format!("{}/{}", address(self.source).full(), self.address.clone().unwrap_or_default());
            let reason =
                format!("{name} has the same object already. Run `formwork state rm {}`", shell_word(&full));
            return Err(self.refusal(&reason));
        }
        prepared.secrets.extend(converted.secrets);
        let cause = format!("`{label}` moves from `{}/{}`", self.source.0, self.source_name());
        let outcome = Some((converted.object, converted.private));
        let edited = EditedRow {
            stack: to.stack,
            label: &label,
            row: None,
            outcome,
            role: self.receives(to.stack),
            cause,
        };
        edited.add_to(prepared, &self.state.services.catalog).references = self.target_references(&target);
        Ok(())
    }

    /// The targets that a plain resource of a type may get, the likeliest first. `neighbours` are the rows of its stack.
    async fn resource_targets(
        &self,
        type_name: &TypeName,
        neighbours: &[&Row],
        taken: &EditAnswer,
    ) -> Result<Vec<TargetName>, ControlError> {
        let namespace = type_name.as_str().split("::").next().unwrap_or_default();
        let serves = |row: &&Row| {
            !row.is_reaped()
                && row.as_target().namespace().is_some_and(|own| own.eq_ignore_ascii_case(namespace))
        };
        let mut all: Vec<TargetName> =
            self.context.targets.iter().filter(serves).map(|row| row.label.as_str().into()).collect();
        match &self.named_target {
            Some(named) if all.contains(named) => return Ok(vec![named.clone()]),
            Some(named) => return Err(self.refusal(&format!("`{named}` is not a target of `{namespace}`"))),
            None if all.contains(&self.object.target.name) => {
                return Ok(vec![self.object.target.name.clone()]);
            }
            None => {}
        }
        let closed = self.context.caller.closed_targets(Purpose::Apply).await?;
        all.retain(|name| !closed.contains(name.as_str()));
        // Prefer the targets that the stack already uses.
        all.sort_by_cached_key(|name| {
            (neighbours.iter().all(|row| row.target() != Some(name)), name.clone())
        });
        if taken.edited.needs_no_target {
            all.push("".into());
        }
        if all.is_empty() {
            return Err(self.refusal(&format!(
                "there is no target of `{namespace}` for the resource. Declare one with the call's settings, and apply it first"
            )));
        }
        Ok(all)
    }
}
