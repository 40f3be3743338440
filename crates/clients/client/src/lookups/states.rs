//! Asks which roots have taken the place of a Terraform state.

use super::{AnswerSource, Lookups};
use formwork_api::{ClientError, LookupRequest, TransportError};
use formwork_forma::{ImportedRoot, StateQuestion};

impl Lookups {
    /// The same answers, for an evaluation whose roots are not planned, and so need no outputs of others.
    #[must_use]
    pub fn unlinked(self) -> Self {
        Self { is_unlinked: true, ..self }
    }

    /// Whether roots get the outputs of the stacks that have the states which they read.
    pub(crate) fn may_link(&self) -> bool {
        !self.is_unlinked && matches!(self.source, AnswerSource::Server(_))
    }

    /// Lets `--all` apply an absent root before its reader, which needs the types of its outputs too.
    pub(crate) fn note_if_absent(&self, root: &ImportedRoot) {
        if let Some(gate) = self.gate.as_ref().filter(|_| root.is_absent) {
            gate.trace().absent_roots.extend(root.stack.clone());
        }
    }

    /// Notes that a root reads the state of one that has no stack yet, so that `--all` can apply that one first.
    pub(crate) fn note_missing_state(&self, address: &str) {
        if let Some(gate) = &self.gate {
            gate.trace().missing_states.insert(address.to_owned());
        }
    }

    /// The roots that have, or may have, a state.
    pub(crate) fn imported_roots(&self, question: &StateQuestion) -> Result<Vec<ImportedRoot>, ClientError> {
        let AnswerSource::Server(server) = &self.source else { return Ok(Vec::new()) };
        let request = LookupRequest {
            kind: StateQuestion::KIND.to_owned(),
            arguments: Some(serde_json::json!(question)),
            ..Default::default()
        };
        let roots = server.ask(&request, server.options.as_applied)?.roots;
        let unexpected = |_| TransportError::Unexpected { status: 200, source: None };
        Ok(serde_json::from_value(roots.into()).map_err(unexpected)?)
    }
}
