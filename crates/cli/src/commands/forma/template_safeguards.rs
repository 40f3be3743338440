//! Stops a `destroy` that would delete an object which the named template file protects or retains.
//!
//! The server enforces only the deletion policies that were deployed, and the file may have newer ones.

use crate::commands::request::{parse_template, template_in};
use crate::error::CommandError;
use formwork_api::view::{Change, decode};
use formwork_api::{ApiError, ErrorDetail, ShownAction};
use formwork_core_model::ErrorCode;
use serde_json::{Map, Value};
use std::path::Path;
use std::sync::Arc;

/// The resources of a template file, by logical id.
#[derive(Default)]
pub(super) struct DeclaredResources(Map<String, Value>);

impl DeclaredResources {
    /// Reads a template file. One that does not exist declares nothing, since a formation often outlives its source.
    ///
    /// # Errors
    /// The file cannot be read or parsed.
    pub(super) fn read(file: &Path) -> Result<Self, CommandError> {
        if file.as_os_str() != "-" && matches!(file.try_exists(), Ok(false)) {
            crate::ui::notice::warn(&format!(
                "`{}` does not exist, so only the deployed deletion policies count",
                file.display()
            ));
            return Ok(Self::default());
        }
        let document = parse_template(&template_in(file)?)?;
        Ok(Self(document.value["resources"].as_object().cloned().unwrap_or_default()))
    }

    /// Fails if the plan of a formation's deletion deletes an object that the file protects or retains.
    ///
    /// # Errors
    /// `VALIDATION_FAILED`.
    pub(super) fn check_deletion(&self, plan: &Value) -> Result<(), CommandError> {
        if !self.0.values().any(is_safeguarded) {
            return Ok(());
        }
        let changes = plan["changes"].as_array().into_iter().flatten();
        let changes: Vec<Change> = changes.map(decode).collect::<Result<_, _>>()?;
        let ids = self.safeguarded_ids(&changes);
        if ids.is_empty() {
            return Ok(());
        }
        let message = format!(
            "The destroy would delete `{}`, whose `deletion_policy` in the template is not deployed yet. Nothing was \
             deleted. Apply the template first, or remove the policy from it.",
            ids.join("`, `")
        );
        let body = ErrorDetail { code: ErrorCode::ValidationFailed.as_str().to_owned(), message, meta: None };
        Err(CommandError::Refused { error: Box::new(ApiError { status: 400, body }), map: Arc::default() })
    }

    /// The ids of the protected and retained resources whose objects these changes may delete.
    fn safeguarded_ids(&self, changes: &[Change]) -> Vec<&str> {
        let is_deletion = |change: &&Change| {
            matches!(change.effect.shown_action, ShownAction::Delete | ShownAction::ReplaceCleanup)
        };
        let mut ids = Vec::new();
        for (id, resource) in self.0.iter().filter(|(_, resource)| is_safeguarded(resource)) {
            let is_deployed = changes.iter().any(|change| change.logical_id == *id);
            // An id that is not deployed may be a rename. Its object may then be that of its alias, or of any resource
            // of its type that the file does not declare.
            let may_have_object = |change: &Change| {
                if is_deployed {
                    return change.logical_id == *id;
                }
                resource["type"] == change.resource_type
                    && (resource["alias"] == change.logical_id || !self.0.contains_key(&change.logical_id))
            };
            if changes.iter().filter(is_deletion).any(may_have_object) {
                ids.push(id.as_str());
            }
        }
        ids
    }
}

/// Whether a resource declares another policy than `delete`. A misspelt one was not meant to delete either.
fn is_safeguarded(resource: &Value) -> bool {
    resource.get("deletion_policy").is_some_and(|policy| *policy != "delete")
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn is_refused(resources: &Value, action: &str) -> bool {
        let declared = DeclaredResources(resources.as_object().cloned().expect("an object"));
        let change = json!({ "logical_id": "Orders", "resource_type": "memory", "action": action });
        let mut plan = json!({ "changes": [change] });
        formwork_api::stored_plans::complete(&mut plan);
        match declared.check_deletion(&plan) {
            Ok(()) => false,
            Err(CommandError::Refused { .. }) => true,
            Err(other) => panic!("{other}"),
        }
    }

    #[test]
    fn a_declared_policy_stops_the_deletion_of_its_object() {
        let memory = |policy: &str| json!({ "type": "memory", "deletion_policy": policy });
        for policy in ["protect", "retain"] {
            assert!(is_refused(&json!({ "Orders": memory(policy) }), "delete"));
            assert!(is_refused(&json!({ "Renamed": memory(policy) }), "delete"));
            assert!(!is_refused(&json!({ "Orders": memory(policy) }), "forget"));
            assert!(!is_refused(&json!({ "Orders": memory("delete"), "New": memory(policy) }), "delete"));
        }
    }
}
