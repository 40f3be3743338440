//! The rules that an admin has stored for a project. They are one record, so a project without any costs one read.

use formwork_core_model::{ProjectId, Timestamp};
use formwork_services::error::ControlError;
use formwork_store_core::{DomainError, DomainTx, Original, Reader, Record};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The most rules of a project, and of a request.
pub const MAX_RULES: usize = 50;

/// The most bytes of a rule's text.
const MAX_SOURCE: usize = 64 << 10;

const MAX_NAME: usize = 64;

/// A stored rule.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredRule {
    /// Its text.
    pub source: String,
    /// Its description when it was stored.
    pub description: String,
    /// Whether it rejects, or only warns.
    pub rejects: bool,
    /// The actor that stored it.
    pub stored_by: String,
    /// When.
    pub stored_at: Timestamp,
}

#[derive(Serialize, Deserialize)]
struct RulesDoc {
    rules: BTreeMap<String, StoredRule>,
}

impl Record for RulesDoc {
    const TYPE: &'static str = "plan_rules";
}

/// The one record of a project's rules.
pub struct StoredRules {
    project: ProjectId,
    /// `None` until it is first written.
    original: Option<Original>,
    pub rules: BTreeMap<String, StoredRule>,
}

impl StoredRules {
    pub fn id(project: &ProjectId) -> String {
        format!("rules_{project}")
    }

    pub async fn load(reader: &dyn Reader, project: &ProjectId) -> Result<Self, ControlError> {
        let record = RulesDoc::load(reader, &Self::id(project)).await?;
        let (rules, original) = record.map(|record| (record.doc.rules, record.original)).unzip();
        Ok(Self { project: project.clone(), original, rules: rules.unwrap_or_default() })
    }

    /// Stores them. It fails if they have changed since they were read, or the project is gone.
    pub fn write(self, tx: &mut dyn DomainTx) -> Result<(), DomainError> {
        formwork_access::authorise::check_project_exists(tx, &self.project)?;
        let doc = RulesDoc { rules: self.rules };
        doc.write(&Self::id(&self.project), Some(&self.project), self.original.as_ref()).apply(tx)
    }
}

/// Checks the name and the size of a rule.
pub(crate) fn check_rule(name: &str, source: &str) -> Result<(), ControlError> {
    let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
    if !is_plain || name.len() > MAX_NAME || !name.starts_with(|first: char| first.is_ascii_alphanumeric()) {
        let shown: String = name.chars().take(MAX_NAME).collect();
        return Err(ControlError::validation(format!(
            "`{shown}` cannot be the name of a rule. Use up to {MAX_NAME} letters, digits, `-`, `_` and `.`, beginning \
             with a letter or a digit."
        )));
    }
    if source.len() > MAX_SOURCE {
        return Err(ControlError::validation(format!(
            "The rule `{name}` is larger than the limit of {MAX_SOURCE} bytes."
        )));
    }
    if source.contains('\0') {
        return Err(ControlError::validation(format!("The rule `{name}` contains the character U+0000.")));
    }
    Ok(())
}
