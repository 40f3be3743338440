//! The page that `formwork explain` prints for each error code, compiled in from `crates/cli/explain`.

/// A page is named after its code. `"CODE" + "-suffix"` adds a suffix to the file name, for a code that differs from
/// another only in case: their files would collide on macOS and Windows.
macro_rules! pages {
    ($($code:literal $(+ $suffix:literal)?)+) => {
        /// The page of a code.
        pub(crate) fn page(code: &str) -> Option<&'static str> {
            match code {
                $($code => Some(include_str!(concat!(
                    env!("CARGO_MANIFEST_DIR"), "/explain/", $code, $($suffix,)? ".md"
                ))),)+
                _ => None,
            }
        }
    };
}

macro_rules! registered_pages {
    ($(
        $(#[$doc:meta])*
        $variant:ident($name:literal, $status:literal, $exit:literal, $page:literal)
        $(refines $kind:ident($released:path))?;
    )+) => {
        /// The page of a code that `with_error_codes!` lists.
        pub(crate) fn registered_page(code: &str) -> Option<&'static str> {
            match code {
                $($name => Some(include_str!(concat!(
                    env!("CARGO_MANIFEST_DIR"), "/explain/", $page
                ))),)+
                _ => None,
            }
        }
    };
}

formwork_core_model::with_error_codes!(registered_pages);

pages! {
    "syntax-error"
    "input-too-large"
    "invalid-encoding"
    "duplicate-key"
    "unsupported-yaml"
    "evaluation-failed"
    "invalid-template"
    "unknown-key"
    "unknown-property"
    "missing-property"
    "wrong-type"
    "invalid-value"
    "unknown-type"
    "type-unavailable"
    "unknown-reference"
    "self-reference"
    "dependency-cycle"
    "misplaced-expression"
    "invalid-expression"
    "missing-parameter"
    "unknown-parameter"
    "parameter-without-default"
    "ambiguous-name"
    "looks-renamed"
    "unstable-value"
    "unused-parameter"
    "conflicting-properties"
    "immutable-property"
    "exposed-credential"
    "secret-unavailable"
    "plan-outdated"
    "protected-resource"
    "drifted"
    "dependent-not-declared"
    "blocked-deletion"
    "outcome-unknown"
    "import-refused"
    "VALIDATION_FAILED"
    "FORMATION_MISSING_PARAMETERS"
    "FORMATION_INVALID_METADATA"
    "UNAUTHORIZED"
    "FORBIDDEN"
    "API_KEY_PROJECT_SCOPE"
    "RESOURCE_NOT_FOUND"
    "ORCHESTRATION_NOT_FOUND"
    "ORCHESTRATION_RUN_NOT_FOUND"
    "ORCHESTRATION_RUN_NOT_CANCELLABLE"
    "WORKFLOW_NOT_FOUND"
    "NAME_CONFLICT"
    "OPERATION_IN_PROGRESS"
    "VERSION_CONFLICT"
    "PLAN_OUTDATED"
    "DRIFTED" + "-step"
    "FORMATION_DELETE_FAILED"
    "FORMATION_REPLACE_CLEANUP_FAILED"
    "FORMATION_HANDLER_FAILED"
    "CANCELED"
    "STILL_REFERENCED"
    "TARGET_REAPED"
    "OUTCOME_UNKNOWN"
    "SECRET_UNAVAILABLE"
    "PLUGIN_UNAVAILABLE"
    "LIST_INCOMPLETE"
    "PARENT_NOT_LISTED"
    "REQUEST_REJECTED"
    "REQUEST_TIMEOUT"
    "SHUTTING_DOWN"
    "AGENT_NOT_FOUND"
    "ACTOR_NOT_FOUND"
    "CHAT_NOT_FOUND"
    "AI_PROVIDER_NOT_FOUND"
    "TOOL_NOT_FOUND"
    "SECRET_NOT_FOUND"
    "GUARDRAIL_NOT_FOUND"
    "MODEL_ROUTE_NOT_FOUND"
    "POLICY_NOT_FOUND"
    "TRIGGER_TARGET_NOT_FOUND"
    "TRIGGER_TYPE_IMMUTABLE"
    "TRIGGER_ACTION_NOT_ALLOWED"
    "TRIGGER_NOT_ACTIVE"
    "INVALID_CRON_EXPRESSION"
    "ORCHESTRATION_VALIDATION_FAILED"
    "WORKFLOW_VALIDATION_FAILED"
    "INGESTION_RULE_VALIDATION_FAILED"
    "INVALID_TEMPLATE_TOKEN"
    "PIPELINE_INVALID_STEP"
    "INVALID_OUTPUT_SCHEMA"
    "AGENT_AND_CHAT_EXCLUSIVE"
    "SYSTEM_MESSAGE_NOT_ALLOWED"
    "INVALID_TOOL_CONTEXT_KEY"
    "SINGLE_SESSION_CONFLICT"
    "SESSION_CLOSED"
    "SESSION_EXPIRED"
    "GENERATION_CONTENT_UNAVAILABLE"
    "ACTOR_HAS_MESSAGES"
    "FILE_HAS_DEPENDENTS"
    "GUARDRAIL_HAS_REFERENCES"
    "SECRET_HAS_DEPENDENTS"
    "AI_PROVIDER_HAS_DEPENDENTS"
    "AGENT_HAS_DEPENDENTS"
    "TOOL_HAS_DEPENDENTS"
    "MODEL_ROUTE_HAS_DEPENDENTS"
    "POLICY_HAS_DEPENDENTS"
    "WORKFLOW_HAS_OPEN_TASKS"
    "TASK_PAYLOAD_INVALID"
    "TASK_TRANSITION_NOT_FOUND"
    "TASK_GUARD_REJECTED"
    "TASK_NOT_FOUND"
    "TASK_TRANSITION_CONFLICT"
    "QUOTA_CONFLICT"
    "INGESTION_RULE_GLOB_CONFLICT"
    "PROJECT_HAS_DEPENDENTS"
    "PROJECT_DEFAULT_ROUTE_INHERITED"
    "BOOTSTRAP_ALREADY_COMPLETED"
    "RATE_LIMITED"
    "SECRET_NOT_DECRYPTABLE"
    "UNKNOWN"
    "INTERNAL_ERROR"
    "unreadable-resource"
    "handler-not-asked"
    "invalid-query"
    "NOT_FOUND"
    "ALREADY_EXISTS"
    "INVALID_REQUEST"
    "ACCESS_DENIED"
    "THROTTLING"
    "SERVICE_UNAVAILABLE"
    "INTERNAL_FAILURE"
    "NOT_STABILIZED"
    "NOT_READY"
}
