//! `state show CALL/ADDRESS`: shows one object of a group.

use super::NamedObjects;
use super::list::{entry_in, state_object};
use crate::formae::State;
use crate::state::{ListedRow, entry};
use formwork_access::authorise;
use formwork_access::stacks::{PLAN, stack_request};
use formwork_api::StateEntry;
use formwork_core_model::group::inner_addresses;
use formwork_core_model::{ErrorCode, ProjectId, Stored};
use formwork_deploy::authorise::Purpose;
use formwork_deploy::shared::secrets::attributes::with_omitted_secrets;
use formwork_identity::Principal;
use formwork_rules::{ObjectAddress, shell_word};
use formwork_services::error::ControlError;
use formwork_services::types::catalog::TypeCatalog;

/// The most addresses that an error lists.
const MAX_LISTED: usize = 10;

impl State {
    /// If the last run of a group failed, fills its row with the objects in its plugin's state, which the response to such
    /// a run lacks.
    ///
    /// # Errors
    /// `RATE_LIMITED`.
    pub(crate) async fn add_objects_of_failed_run(
        &self,
        principal: &Principal,
        project: &ProjectId,
        listed: &mut ListedRow,
    ) -> Result<(), ControlError> {
        let (stack, row) = &*listed;
        let applies = row.failure.is_some()
            && self.services.catalog.is_group(&row.type_name)
            && authorise::may(principal, &stack_request(PLAN, project, stack));
        if !applies {
            return Ok(());
        }
        let Some(group) = row.current.as_ref() else { return Ok(()) };
        let caller =
            &self.planner.authorise_stacks(principal, project, Purpose::Plan, [stack.clone()]).await?;
        // Removing nothing makes the plugin list the objects in its state.
        let answer = self.ask_to_remove(caller, project, row, group, Vec::new()).await?;
        // While a run or its doubts are open, the stored response is all that is known.
        if let Some((group, answer)) = listed.1.current.as_mut().zip(answer.ok()) {
            group.echo = answer.properties;
        }
        Ok(())
    }
}

impl NamedObjects<'_> {
    /// Checks that the caller may see a group's objects.
    ///
    /// # Errors
    /// `FORBIDDEN` unless the caller `may_plan` the stack.
    pub fn check_visible(&self, may_plan: bool) -> Result<(), ControlError> {
        if may_plan {
            return Ok(());
        }
        let (stack, row) = self.group;
        let message =
            format!("Showing the objects of `{}` needs the permission to plan `{stack}`.", row.label);
        Err(ControlError::new(ErrorCode::Forbidden, message))
    }
}

/// The entry of the one object that is named, with its secrets masked.
///
/// # Errors
/// `FORBIDDEN` unless the caller `may_plan` the stack; `VALIDATION_FAILED` unless exactly one object is named.
pub fn entry_of(
    named: &NamedObjects<'_>,
    may_plan: bool,
    catalog: &TypeCatalog,
) -> Result<StateEntry, ControlError> {
    named.check_visible(may_plan)?;
    let (_, row) = named.group;
    // Search the response to the last write, and then the last read.
    let responses = row
        .current
        .iter()
        .flat_map(|group| std::iter::once(&group.echo).chain(group.observed.as_ref().map(|(seen, _)| seen)));
    let mut found = responses.map(|response| (response, selected(response, &named.address)));
    let Some((response, objects)) = found.find(|(_, objects)| !objects.is_empty()) else {
        return Err(ControlError::validation(format!(
            "There is no object `{}` in `{}`. `formwork state show {}` lists its objects.",
            named.address,
            row.label,
            shell_word(row.label.as_str())
        )));
    };
    let [address] = &objects[..] else {
        let names: Vec<&str> = objects.iter().take(MAX_LISTED).map(String::as_str).collect();
        return Err(ControlError::validation(format!(
            "`{}` matches {} objects in `{}`. Use one of `{}`.",
            named.address,
            objects.len(),
            row.label,
            names.join("`, `")
        )));
    };

    let attributes = with_omitted_secrets(response, address, catalog.hints()).unwrap_or_default();
    let object = state_object(address, &attributes);
    Ok(StateEntry { attributes: Some(attributes), ..entry_in(&object, entry(named.group)) })
}

/// The addresses of the objects in a response that a selector stands for. A deposed one counts only if no current one does.
fn selected(response: &Stored, selector: &ObjectAddress) -> Vec<String> {
    let mut current = Vec::new();
    let mut deposed = Vec::new();
    for text in inner_addresses(response) {
        let Some(address) = ObjectAddress::parse(text).filter(|address| selector.selects(address)) else {
            continue;
        };
        let list = if address.deposed.is_some() { &mut deposed } else { &mut current };
        list.push(text.to_owned());
    }
    if current.is_empty() { deposed } else { current }
}
