//! The HTTP status of each error code.

use axum::http::StatusCode;
use formwork_core_model::{ErrorCode, WireCode};

/// Returns the HTTP status of a code of the registry.
pub(crate) fn status_of_registered(code: ErrorCode) -> StatusCode {
    StatusCode::from_u16(code.status()).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
}

/// Returns the HTTP status of the released or registered code with this name.
pub(crate) fn status_of_name(name: &str) -> Option<StatusCode> {
    WireCode::parse(name).map(status_of).or_else(|| ErrorCode::parse(name).map(status_of_registered))
}

/// The HTTP status that an error of this code has.
pub fn status_of(code: WireCode) -> StatusCode {
    use WireCode as W;
    match code {
        W::ValidationFailed
        | W::FormationMissingParameters
        | W::FormationInvalidMetadata
        | W::RequestRejected
        | W::SecretUnavailable
        | W::AgentNotFound
        | W::ActorNotFound
        | W::ChatNotFound
        | W::AgentAndChatExclusive
        | W::SystemMessageNotAllowed
        | W::InvalidToolContextKey
        | W::AiProviderNotFound
        | W::ToolNotFound
        | W::SecretNotFound
        | W::GuardrailNotFound
        | W::ModelRouteNotFound
        | W::PolicyNotFound
        | W::TriggerTargetNotFound
        | W::TriggerTypeImmutable
        | W::TriggerActionNotAllowed
        | W::InvalidCronExpression
        | W::OrchestrationValidationFailed
        | W::WorkflowValidationFailed
        | W::IngestionRuleValidationFailed
        | W::InvalidTemplateToken
        | W::PipelineInvalidStep
        | W::TaskPayloadInvalid
        | W::TaskTransitionNotFound
        | W::TaskGuardRejected
        | W::InvalidOutputSchema => StatusCode::BAD_REQUEST,
        W::Unauthorized => StatusCode::UNAUTHORIZED,
        W::Forbidden | W::ApiKeyProjectScope => StatusCode::FORBIDDEN,
        W::ResourceNotFound
        | W::OrchestrationNotFound
        | W::OrchestrationRunNotFound
        | W::TaskNotFound
        | W::WorkflowNotFound => StatusCode::NOT_FOUND,
        W::NameConflict
        | W::OperationInProgress
        | W::VersionConflict
        | W::PlanOutdated
        | W::Drifted
        | W::FormationDeleteFailed
        | W::FormationReplaceCleanupFailed
        | W::Canceled
        | W::StillReferenced
        | W::TargetReaped
        | W::OutcomeUnknown
        | W::TriggerNotActive
        | W::OrchestrationRunNotCancellable
        | W::SingleSessionConflict
        | W::SessionClosed
        | W::GenerationContentUnavailable
        | W::ActorHasMessages
        | W::FileHasDependents
        | W::GuardrailHasReferences
        | W::SecretHasDependents
        | W::AiProviderHasDependents
        | W::AgentHasDependents
        | W::ToolHasDependents
        | W::ModelRouteHasDependents
        | W::PolicyHasDependents
        | W::WorkflowHasOpenTasks
        | W::TaskTransitionConflict
        | W::QuotaConflict
        | W::IngestionRuleGlobConflict
        | W::ProjectHasDependents
        | W::ProjectDefaultRouteInherited
        | W::BootstrapAlreadyCompleted => StatusCode::CONFLICT,
        W::SessionExpired => StatusCode::GONE,
        W::RateLimited => StatusCode::TOO_MANY_REQUESTS,
        W::SecretNotDecryptable | W::Unknown | W::InternalError => StatusCode::INTERNAL_SERVER_ERROR,
        W::FormationHandlerFailed | W::ListIncomplete | W::ParentNotListed => StatusCode::BAD_GATEWAY,
        W::PluginUnavailable | W::RequestTimeout | W::ShuttingDown => StatusCode::SERVICE_UNAVAILABLE,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_code_has_the_status_of_the_one_that_it_refines() {
        for code in ErrorCode::ALL {
            assert_eq!(
                status_of_name(code.sent_as()).map_or(code.status(), |status| status.as_u16()),
                code.status(),
                "{code}"
            );
        }
    }

    #[test]
    fn every_code_has_its_status() {
        let lines: Vec<_> =
            WireCode::ALL.iter().map(|code| format!("{} {code}", status_of(*code).as_u16())).collect();
        insta::assert_snapshot!(lines.join("\n"));
    }
}
