//! All outputs of one stack that a caller may read, for a client that cannot ask for the secret ones singly.

use crate::formae::State;
use formwork_access::authorise;
use formwork_access::stacks::{APPLY, LIST, READ_SECRETS, stack_request};
use formwork_core_model::{ErrorCode, Json, ProjectId, Secret};
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use futures_util::future::BoxFuture;
use indexmap::IndexMap;

/// The values of a stack's outputs, by name.
#[derive(Debug)]
pub struct ReadableOutputs {
    pub public: IndexMap<String, Json>,
    /// The secret ones that the caller may reveal.
    pub secret: IndexMap<String, Secret<Json>>,
}

impl State {
    /// The outputs of a stack. Each secret one is authorised and audited as in [`State::secret_output`], and left out if the
    /// caller may not reveal it.
    ///
    /// # Errors
    /// `FORBIDDEN` unless the caller may list the stack; `RESOURCE_NOT_FOUND`, `SECRET_UNAVAILABLE`.
    pub fn readable_outputs<'a>(
        &'a self,
        principal: &'a Principal,
        project: Option<&'a ProjectId>,
        stack: &'a str,
    ) -> BoxFuture<'a, Result<ReadableOutputs, ControlError>> {
        Box::pin(async move {
            let project = &authorise::project_of(principal, project)?;
            authorise::check_allowed(principal, &stack_request(LIST, project, stack))?;
            let all = self.outputs(principal, Some(project)).await?;
            let found = all
                .into_iter()
                .find(|outputs| outputs.stack == stack)
                .ok_or_else(|| ControlError::not_found("Stack", stack))?;
            let mut outputs = ReadableOutputs { public: found.values, secret: IndexMap::new() };
            // Such a caller has asked for no secret, so the audit log gets no denial.
            if ![APPLY, READ_SECRETS]
                .iter()
                .any(|action| authorise::may(principal, &stack_request(action, project, stack)))
            {
                return Ok(outputs);
            }
            for name in found.secret {
                let value = match self.secret_output(principal, Some(project), stack, &name).await {
                    Err(error) if error.code == ErrorCode::Forbidden => continue,
                    value => value?,
                };
                outputs.secret.insert(name, value);
            }
            Ok(outputs)
        })
    }
}
