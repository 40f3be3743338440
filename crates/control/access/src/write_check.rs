//! Checks an access decision again inside the transaction of its write: against the exact version of the
//! object, and against every object that the write cascades to.

use crate::actions::{Access, deleting, retagging};
use crate::authorise::{self, check_project_exists, forbidden_all};
use formwork_core_model::{ErrorCode, Json, ProjectId};
use formwork_iam::Context;
use formwork_identity::Principal;
use formwork_platform::{CallHooks, shown_properties};
use formwork_services::error::ControlError;
use formwork_services::types::catalog::TypeCatalog;
use formwork_store_core::{AuditRecord, DomainError, DomainTx, StoredObject};
use std::collections::BTreeMap;
use std::sync::Arc;

/// An access decision for a REST call, checked again inside the transaction of the write.
pub struct WriteCheck {
    pub record: AuditRecord,
    /// The project that must still exist.
    pub made_in: Option<ProjectId>,
    /// The object of the decision; `None` for a create.
    pub about: Option<CheckedObject>,
}

/// The object that the decision was made for, and the caller.
pub struct CheckedObject {
    pub principal: Principal,
    pub object: StoredObject,
    pub catalog: Arc<TypeCatalog>,
}

impl CallHooks for WriteCheck {
    /// The event triggers whose firings led to this write, from its audit record.
    fn causes(&self) -> Vec<String> {
        serde_json::from_value(self.record.detail[formwork_identity::Via::CAUSED_BY].clone())
            .unwrap_or_default()
    }

    /// Before the write: checks that the project still exists.
    fn before(&self, tx: &mut dyn DomainTx) -> Result<(), DomainError> {
        self.made_in.as_ref().map_or(Ok(()), |project| check_project_exists(tx, project))
    }

    /// Once the object is read: checks that it has the version for which access was decided.
    fn found(&self, object: &StoredObject) -> Result<(), DomainError> {
        match &self.about {
            Some(about) if about.object.version != object.version => Err(DomainError::VersionConflict {
                id: object.id.clone(),
                expected: about.object.version,
                found: object.version,
            }),
            _ => Ok(()),
        }
    }

    /// Once the object is changed: checks that the caller may also act on it with its new tags.
    fn changed(&self, object: &StoredObject) -> Result<(), DomainError> {
        let check = |about: &CheckedObject| about.check_tags_allowed(&self.record.action, object);
        self.about.as_ref().map_or(Ok(()), check)
    }

    /// Checks that the caller may delete the objects that a delete cascades to.
    fn along(&self, objects: &[StoredObject]) -> Result<(), DomainError> {
        self.about.as_ref().map_or(Ok(()), |about| about.check_cascade_allowed(objects))
    }

    /// After the write: stores the audit record in the same transaction.
    fn after(&self, tx: &mut dyn DomainTx, answer: &Json) -> Result<(), DomainError> {
        let mut record = self.record.clone();
        // The id of a new object is known only after the write.
        if record.subject.is_empty()
            && let Some(id) = answer["shown"]["id"].as_str()
        {
            id.clone_into(&mut record.subject);
        }
        tx.audit(record)
    }
}

impl CheckedObject {
    /// Requires permission to delete all these objects. The error counts them by type and action, because the
    /// caller may not be allowed to know their ids.
    fn check_cascade_allowed(&self, objects: &[StoredObject]) -> Result<(), DomainError> {
        let mut missing: BTreeMap<(String, String), usize> = BTreeMap::new();
        for object in objects {
            let Some(request) = deleting(&self.catalog, &self.principal, object) else { continue };
            if !authorise::may(&self.principal, &request) {
                let action = request.action.into_owned();
                *missing.entry((object.type_name.clone(), action)).or_default() += 1;
            }
        }
        if missing.is_empty() {
            return Ok(());
        }
        let words: Vec<String> = missing
            .iter()
            .map(|((type_name, action), count)| format!("{count} {type_name}(s) ({action})"))
            .collect();
        let denied: Vec<Json> = missing
            .iter()
            .map(|((type_name, action), count)| {
                serde_json::json!({ "resource_type": type_name, "action": action, "count": count })
            })
            .collect();
        Err(DomainError::Refused {
            code: ErrorCode::Forbidden.as_str().to_owned(),
            message: format!(
                "Not permitted to delete the resources that deleting '{}' cascades to: {}.",
                self.object.id,
                words.join(", ")
            ),
            meta: Some(serde_json::json!({ "denied_actions": denied })),
        })
    }

    /// Requires that the action is also allowed on the changed object. A caller who may change only objects
    /// with a certain tag can then neither add that tag to others nor remove it, by any route.
    fn check_tags_allowed(&self, action: &str, changed: &StoredObject) -> Result<(), DomainError> {
        if !self.principal.subject.asks_for_tags() {
            return Ok(());
        }
        let refused = |ControlError { message, meta, .. }| DomainError::Refused {
            code: ErrorCode::Forbidden.as_str().to_owned(),
            message,
            meta,
        };
        let access =
            Access::from_type(&self.catalog, &self.object.type_name.as_str().into()).map_err(refused)?;
        let request = access.taking(&self.principal, action.to_owned(), &self.object);
        match retagging(&self.principal, &request, Context::of_properties(&shown_properties(changed))) {
            Some(request) if !authorise::may(&self.principal, &request) => {
                Err(refused(forbidden_all(&[(request, "with the tags that it would have")])))
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::Timestamp;
    use formwork_handler::CustomTypes;
    use formwork_iam::{Layer, Subject};
    use formwork_identity::Role;
    use formwork_platform::Platform;

    fn object(version: u64) -> StoredObject {
        StoredObject {
            id: "doc_1".to_owned(),
            type_name: "document".to_owned(),
            project: Some("proj_1".into()),
            doc: serde_json::json!({ "properties": {} }),
            version,
            created_at: Timestamp(0),
            updated_at: Timestamp(0),
        }
    }

    #[test]
    fn what_was_decided_of_one_version_does_not_hold_for_another() {
        let principal = Principal {
            actor: "user_1".into(),
            owner: "user_1".into(),
            role: Role::Admin,
            subject: Arc::new(Subject::new(Layer::Admin)),
            scope: None,
            default_project: None,
            trace: None,
            via: formwork_identity::Via::default(),
        };
        let catalog = Arc::new(TypeCatalog::new(
            Platform::catalog(),
            CustomTypes::default(),
            None,
            Arc::default(),
            Vec::new(),
        ));
        let record = AuditRecord {
            at: Timestamp(0),
            actor: "user_1".to_owned(),
            project: None,
            action: "documents:DeleteDocument".to_owned(),
            subject: "doc_1".to_owned(),
            allowed: true,
            detail: Json::Null,
        };
        let about = Some(CheckedObject { principal, object: object(1), catalog });
        let decided = WriteCheck { record, made_in: None, about };
        assert!(decided.found(&object(1)).is_ok());
        let conflict = decided.found(&object(2));
        assert!(
            matches!(conflict, Err(DomainError::VersionConflict { expected: 1, found: 2, .. })),
            "{conflict:?}"
        );
    }
}
