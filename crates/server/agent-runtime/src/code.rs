//! The runtime's own error codes. Each has a row in the reference, which `formwork explain` prints.

macro_rules! codes {
    ($($variant:ident($name:literal, $status:literal),)+) => {
        /// An error code of the runtime.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Code {
            $(#[doc = concat!("`", $name, "`")] $variant,)+
        }

        impl Code {
            /// Every code, in the order of their names.
            pub const ALL: &[Self] = &[$(Self::$variant),+];

            /// The name that the API shows.
            pub const fn as_str(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)+
                }
            }

            /// The HTTP status.
            pub const fn status(self) -> u16 {
                match self {
                    $(Self::$variant => $status,)+
                }
            }
        }
    };
}

codes! {
    AiProviderError("AI_PROVIDER_ERROR", 502),
    AiProviderMisconfigured("AI_PROVIDER_MISCONFIGURED", 400),
    ApprovalAlreadyResolved("APPROVAL_ALREADY_RESOLVED", 409),
    ApprovalCallerUnavailable("APPROVAL_CALLER_UNAVAILABLE", 409),
    ApprovalExpired("APPROVAL_EXPIRED", 409),
    ApprovalOutdated("APPROVAL_OUTDATED", 409),
    ApprovedCallInterrupted("APPROVED_CALL_INTERRUPTED", 409),
    AutomationPaused("AUTOMATION_PAUSED", 409),
    CallDepthExceeded("CALL_DEPTH_EXCEEDED", 409),
    CloudAuthFailed("CLOUD_AUTH_FAILED", 502),
    ConversionTimeout("CONVERSION_TIMEOUT", 504),
    ConverterFailed("CONVERTER_FAILED", 502),
    ConverterOutputInvalid("CONVERTER_OUTPUT_INVALID", 422),
    EmbeddingNotConfigured("EMBEDDING_NOT_CONFIGURED", 503),
    ExceptionAlreadyResolved("EXCEPTION_ALREADY_RESOLVED", 409),
    ExpressionFailed("EXPRESSION_FAILED", 422),
    FileAlreadyIngested("FILE_ALREADY_INGESTED", 409),
    FileDownloadUrlNotConfigured("FILE_DOWNLOAD_URL_NOT_CONFIGURED", 400),
    FileParseFailed("FILE_PARSE_FAILED", 422),
    GenerationCanceled("GENERATION_CANCELED", 409),
    GenerationChainExceeded("GENERATION_CHAIN_EXCEEDED", 409),
    GenerationInterrupted("GENERATION_INTERRUPTED", 503),
    GenerationNotAwaitingOutputs("GENERATION_NOT_AWAITING_OUTPUTS", 409),
    GenerationRequiresAction("GENERATION_REQUIRES_ACTION", 422),
    GenerationTimeout("GENERATION_TIMEOUT", 504),
    GenerationTooLarge("GENERATION_TOO_LARGE", 422),
    GuardrailApprovalRequired("GUARDRAIL_APPROVAL_REQUIRED", 409),
    GuardrailBlocked("GUARDRAIL_BLOCKED", 403),
    IngestionCallbackConflict("INGESTION_CALLBACK_CONFLICT", 409),
    IngestionCallbackInvalidToken("INGESTION_CALLBACK_INVALID_TOKEN", 401),
    IngestionTimeout("INGESTION_TIMEOUT", 504),
    LeaseLost("LEASE_LOST", 409),
    MaxCallDepthExceeded("MAX_CALL_DEPTH_EXCEEDED", 409),
    McpToolError("MCP_TOOL_ERROR", 502),
    MissingToolContextKey("MISSING_TOOL_CONTEXT_KEY", 400),
    ModelAnswerCutOff("MODEL_ANSWER_CUT_OFF", 502),
    ModelAnswerEmpty("MODEL_ANSWER_EMPTY", 502),
    ModelAnswerFiltered("MODEL_ANSWER_FILTERED", 502),
    NotSupported("NOT_SUPPORTED", 501),
    NoActiveRelease("NO_ACTIVE_RELEASE", 409),
    OrchestrationChildFailed("ORCHESTRATION_CHILD_FAILED", 422),
    OrchestrationCycleDetected("ORCHESTRATION_CYCLE_DETECTED", 422),
    OrchestrationHumanNodeMismatch("ORCHESTRATION_HUMAN_NODE_MISMATCH", 400),
    OrchestrationPollExhausted("ORCHESTRATION_POLL_EXHAUSTED", 422),
    OrchestrationRunEnded("ORCHESTRATION_RUN_ENDED", 409),
    OrchestrationRunNotAwaitingInput("ORCHESTRATION_RUN_NOT_AWAITING_INPUT", 409),
    OrchestrationRunPaused("ORCHESTRATION_RUN_PAUSED", 409),
    OrchestrationStateInvalid("ORCHESTRATION_STATE_INVALID", 422),
    OrchestrationStateTooLarge("ORCHESTRATION_STATE_TOO_LARGE", 422),
    OutputSchemaStreamingUnsupported("OUTPUT_SCHEMA_STREAMING_UNSUPPORTED", 400),
    OutputSchemaValidationFailed("OUTPUT_SCHEMA_VALIDATION_FAILED", 502),
    PayloadTooLarge("PAYLOAD_TOO_LARGE", 413),
    PdfParseFailed("PDF_PARSE_FAILED", 422),
    PipelineDepthExceeded("PIPELINE_DEPTH_EXCEEDED", 422),
    PipelineStepFailed("PIPELINE_STEP_FAILED", 422),
    PromotionGateUnmet("PROMOTION_GATE_UNMET", 409),
    QuotaExceeded("QUOTA_EXCEEDED", 429),
    QuotaUnenforceable("QUOTA_UNENFORCEABLE", 409),
    ScorerFailed("SCORER_FAILED", 422),
    TaskActionFailed("TASK_ACTION_FAILED", 422),
    TaskAutomationChainLimit("TASK_AUTOMATION_CHAIN_LIMIT", 409),
    TaskStateNotFound("TASK_STATE_NOT_FOUND", 400),
    TextEncodedToolCall("TEXT_ENCODED_TOOL_CALL", 502),
    ToolCallNotSupported("TOOL_CALL_NOT_SUPPORTED", 422),
    ToolEgressBlocked("TOOL_EGRESS_BLOCKED", 403),
    ToolHttpError("TOOL_HTTP_ERROR", 502),
    TriggerCausationLimit("TRIGGER_CAUSATION_LIMIT", 409),
    TriggerCreatorUnavailable("TRIGGER_CREATOR_UNAVAILABLE", 409),
    TriggerInputInvalid("TRIGGER_INPUT_INVALID", 400),
    TriggerRateLimit("TRIGGER_RATE_LIMIT", 429),
    TriggerRecursionForbidden("TRIGGER_RECURSION_FORBIDDEN", 403),
    UnsupportedFileType("UNSUPPORTED_FILE_TYPE", 400),
    UpstreamResponseTooLarge("UPSTREAM_RESPONSE_TOO_LARGE", 502),
    UpstreamTimeout("UPSTREAM_TIMEOUT", 504),
    UpstreamUnreachable("UPSTREAM_UNREACHABLE", 502),
    WebhookNotActive("WEBHOOK_NOT_ACTIVE", 409),
}
