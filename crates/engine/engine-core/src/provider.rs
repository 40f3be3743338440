//! Steps of types whose provider takes part in planning: the check before an update, data sources, and token
//! scopes.
//!
//! A token is a call's idempotency token. A token's last bytes can name a scope, outside which the call's receipt
//! cannot be found.

use crate::SecretFill;
use formwork_core_model::{
    Action, ClientToken, Failure, NativeId, Patch, Path, RowId, Step, StepId, Stored, TargetRev, Timestamp,
    TypeName, sha256_hex,
};

/// How many bytes at the end of a token name its scope.
const SCOPE_BYTES: usize = 8;

/// A question to a provider with a step's final values. It changes nothing.
#[derive(Clone, Debug, PartialEq)]
pub struct AskCall {
    /// The step.
    pub step: StepId,
    /// The row.
    pub row: RowId,
    /// The type.
    pub type_name: TypeName,
    /// The target.
    pub target: TargetRev,
    /// The object whose change is asked about, with its properties; `None` reads a data source.
    pub object: Option<(NativeId, Stored)>,
    /// The properties that would be sent.
    pub properties: Stored,
    /// The secrets to insert into the properties.
    pub secrets: Vec<SecretFill>,
    /// The rows that the step refers to. A data source may return their secrets.
    pub dependencies: Vec<RowId>,
    /// The time at which to stop waiting.
    pub deadline: Timestamp,
}

/// The answer to an [`AskCall`].
#[derive(Clone, Debug, PartialEq)]
pub enum AskAnswer {
    /// The effect that sending the properties would have.
    Opinion {
        /// The paths that would change.
        changes: Vec<Path>,
        /// Whether that needs a replacement.
        replaces: bool,
    },
    /// The values of a data source, secrets as digests.
    Data(Stored),
    /// The provider rejects the properties, or did not answer.
    Failed(Failure),
}

/// Whether a token was created in this scope. Only then does repeating it find the first call's outcome.
pub fn is_in_scope(token: &ClientToken, scope: &str) -> bool {
    scoped(*token, scope) == *token
}

/// Overwrites the end of a token with the start of the scope's hash.
pub(crate) fn scoped(ClientToken(mut token): ClientToken, scope: &str) -> ClientToken {
    let start = token.len() - SCOPE_BYTES;
    token[start..].copy_from_slice(&sha256_hex(scope.as_bytes()).as_bytes()[..SCOPE_BYTES]);
    ClientToken(token)
}

/// Describes a change that the provider now plans and the approved plan did not show, if there is one.
pub(crate) fn unapproved(step: &Step, changes: &[Path], replaces: bool) -> Option<String> {
    match (&step.action, &step.patch) {
        (Action::Replace, _) => None,
        (Action::Create, _) => {
            Some("an interrupted create had succeeded with different properties".to_owned())
        }
        _ if replaces => Some("its provider now wants to replace it, and an update was planned".to_owned()),
        (_, Patch::Final(planned)) => {
            // The elements of a set may be reordered once its values are known, so whole properties are
            // compared.
            let is_planned = |path: &Path| {
                planned.iter().any(|change| change.path.segments().first() == path.segments().first())
            };
            let path = changes.iter().find(|path| !is_planned(path))?;
            Some(format!("its provider now also wants to change `{path}`, which the plan did not show"))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_in_the_scope_that_it_was_made_under_and_in_no_other() {
        let token = scoped(ClientToken([7; 32]), "here");
        assert!(is_in_scope(&token, "here"));
        assert!(!is_in_scope(&token, "elsewhere") && !is_in_scope(&ClientToken([7; 32]), "here"));
    }
}
