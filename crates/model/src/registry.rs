//! The table of error codes. Scripts match their exact spelling.
//!
//! A code in upper case names an error, with which a request or an operation fails. One in lower case names a
//! diagnostic: a problem in a source, a plan or a request. A precise code names one cause of a broader code.

use serde::{Deserialize, Serialize};
use std::fmt;

/// Passes the table's entries to a macro. The CLI embeds their pages with it.
///
/// An entry is `Variant = "name"`, followed by those of these parts that it needs:
///
/// - `status 404`: the HTTP status of an error.
/// - `refines Other`: the broader code that is sent in its place. Only a code that splits one on which scripts already
///   match needs this.
/// - `page_suffix "-x"`: a suffix for the file name of its page in `crates/cli/explain`. Names that differ only in case would
///   otherwise collide on macOS and Windows.
#[doc(hidden)]
#[macro_export]
macro_rules! with_error_codes {
    ($then:ident) => {
        $then! {
            // Diagnostics.

            /// The text is not JSON or YAML.
            SyntaxError = "syntax-error";
            /// The text is too large, too deep or expands to too much.
            InputTooLarge = "input-too-large";
            /// The bytes are not UTF-8, or hold a NUL.
            InvalidEncoding = "invalid-encoding";
            /// One key twice in one object.
            DuplicateKey = "duplicate-key";
            /// A YAML feature that templates do not have.
            UnsupportedYaml = "unsupported-yaml";
            /// A module, or a part of it, that can't be evaluated.
            EvaluationFailed = "evaluation-failed";
            /// The template is not an object, or lacks `resources`.
            InvalidTemplate = "invalid-template";
            /// A key that this place does not have.
            UnknownKey = "unknown-key";
            /// A property that the type does not have.
            UnknownProperty = "unknown-property";
            /// A property that the type requires.
            MissingProperty = "missing-property";
            /// A value of the wrong JSON type.
            WrongType = "wrong-type";
            /// A value that is not one of those allowed.
            InvalidValue = "invalid-value";
            /// A resource type that does not exist.
            UnknownType = "unknown-type";
            /// A resource type that can't be used now, since what serves it is broken.
            TypeUnavailable = "type-unavailable";
            /// A reference to nothing.
            UnknownReference = "unknown-reference";
            /// A resource that refers to itself.
            SelfReference = "self-reference";
            /// Resources that wait for each other.
            DependencyCycle = "dependency-cycle";
            /// An expression that cannot stand here.
            MisplacedExpression = "misplaced-expression";
            /// An expression that is not well formed.
            InvalidExpression = "invalid-expression";
            /// A parameter without a value.
            MissingParameter = "missing-parameter";
            /// A supplied parameter that the template does not declare.
            UnknownParameter = "unknown-parameter";
            /// A parameter that must be given at deploy time.
            ParameterWithoutDefault = "parameter-without-default";
            /// A name that is both a parameter and a logical id.
            AmbiguousName = "ambiguous-name";
            /// A declared parameter that nothing uses.
            UnusedParameter = "unused-parameter";
            /// Two properties that exclude each other.
            ConflictingProperties = "conflicting-properties";
            /// A property that cannot be changed.
            ImmutableProperty = "immutable-property";
            /// A resource that is made and bears the name of one that goes.
            LooksRenamed = "looks-renamed";
            /// A value that is another one each time.
            UnstableValue = "unstable-value";
            /// A credential where it would be readable.
            ExposedCredential = "exposed-credential";
            /// A plaintext is needed that nobody holds.
            SecretUnavailableDiagnostic = "secret-unavailable";
            /// The ledger moved on since the plan was made.
            PlanOutdatedDiagnostic = "plan-outdated";
            /// The resource is protected.
            ProtectedResource = "protected-resource";
            /// The resource changed outside.
            DriftedDiagnostic = "drifted";
            /// A resource that is declared elsewhere depends on what changes.
            DependentNotDeclared = "dependent-not-declared";
            /// An object has to be deleted while a part of it is still there.
            BlockedDeletion = "blocked-deletion";
            /// Whether an effect happened is not known.
            OutcomeUnknownDiagnostic = "outcome-unknown";
            /// The resource could not be read.
            UnreadableResource = "unreadable-resource";
            /// The object that an `import` names cannot be adopted.
            ImportRefused = "import-refused";
            /// A handler was not asked whether a declaration is right.
            HandlerNotAsked = "handler-not-asked";
            /// A query that can't be understood.
            InvalidQuery = "invalid-query";

            // Errors.

            /// The request or template does not have the required shape.
            ValidationFailed = "VALIDATION_FAILED" status 400;
            /// Required parameters have no value.
            FormationMissingParameters = "FORMATION_MISSING_PARAMETERS" status 400;
            /// An expression stands in static metadata.
            FormationInvalidMetadata = "FORMATION_INVALID_METADATA" status 400;
            /// No valid credential came with the request.
            Unauthorized = "UNAUTHORIZED" status 401;
            /// The credential does not permit the request.
            Forbidden = "FORBIDDEN" status 403;
            /// A credential that is confined to one project named another.
            ApiKeyProjectScope = "API_KEY_PROJECT_SCOPE" status 403;
            /// There is no such thing.
            ResourceNotFound = "RESOURCE_NOT_FOUND" status 404;
            /// There is no such orchestration.
            OrchestrationNotFound = "ORCHESTRATION_NOT_FOUND" status 404;
            /// There is no such run of an orchestration.
            OrchestrationRunNotFound = "ORCHESTRATION_RUN_NOT_FOUND" status 404;
            /// The run of an orchestration is over.
            OrchestrationRunNotCancellable = "ORCHESTRATION_RUN_NOT_CANCELLABLE" status 409;
            /// There is no such workflow.
            WorkflowNotFound = "WORKFLOW_NOT_FOUND" status 404;
            /// The name is taken.
            NameConflict = "NAME_CONFLICT" status 409;
            /// Another operation holds the stack.
            OperationInProgress = "OPERATION_IN_PROGRESS" status 409;
            /// The record changed since it was read.
            VersionConflict = "VERSION_CONFLICT" status 409;
            /// The ledger moved on since the plan was made.
            PlanOutdated = "PLAN_OUTDATED" status 409;
            /// Reality moved on since the plan was made.
            Drifted = "DRIFTED" status 409 page_suffix "-step";
            /// The formation could not be fully deleted.
            FormationDeleteFailed = "FORMATION_DELETE_FAILED" status 409;
            /// Replaced resources could not be deleted.
            FormationReplaceCleanupFailed = "FORMATION_REPLACE_CLEANUP_FAILED" status 409;
            /// A custom type's handler failed.
            FormationHandlerFailed = "FORMATION_HANDLER_FAILED" status 502;
            /// The operation was canceled.
            Canceled = "CANCELED" status 409;
            /// Something of another formation still refers to what would be deleted.
            StillReferenced = "STILL_REFERENCED" status 409;
            /// A target was out of reach for so long that its resources were given up.
            TargetReaped = "TARGET_REAPED" status 409;
            /// Whether an effect happened is not known.
            OutcomeUnknown = "OUTCOME_UNKNOWN" status 409;
            /// A plaintext that nobody holds is needed.
            SecretUnavailable = "SECRET_UNAVAILABLE" status 400;
            /// A plugin is missing, dead or does not answer.
            PluginUnavailable = "PLUGIN_UNAVAILABLE" status 503;
            /// The list of a type's objects does not end, or not within bounds.
            ListIncomplete = "LIST_INCOMPLETE" status 502;
            /// The objects that others are part of could not be listed.
            ParentNotListed = "PARENT_NOT_LISTED" status 502;
            /// The request could not be read: malformed or too large.
            RequestRejected = "REQUEST_REJECTED" status 400;
            /// The request took too long.
            RequestTimeout = "REQUEST_TIMEOUT" status 503;
            /// The server stops, and began nothing of what was asked for.
            ShuttingDown = "SHUTTING_DOWN" status 503;
            /// The agent that is named does not exist in the project.
            AgentNotFound = "AGENT_NOT_FOUND" status 400;
            /// The actor that is named does not exist in the project.
            ActorNotFound = "ACTOR_NOT_FOUND" status 400;
            /// The chat that is named does not exist in the project.
            ChatNotFound = "CHAT_NOT_FOUND" status 400;
            /// The AI provider that is named does not exist in the project.
            AiProviderNotFound = "AI_PROVIDER_NOT_FOUND" status 400;
            /// The tool that is named does not exist in the project.
            ToolNotFound = "TOOL_NOT_FOUND" status 400;
            /// The secret that is named does not exist in the project.
            SecretNotFound = "SECRET_NOT_FOUND" status 400;
            /// The guardrail that is named does not exist in the project.
            GuardrailNotFound = "GUARDRAIL_NOT_FOUND" status 400;
            /// The model route that is named does not exist in the project.
            ModelRouteNotFound = "MODEL_ROUTE_NOT_FOUND" status 400;
            /// The policy that is named does not exist.
            PolicyNotFound = "POLICY_NOT_FOUND" status 400;
            /// The target of the trigger does not exist in the project.
            TriggerTargetNotFound = "TRIGGER_TARGET_NOT_FOUND" status 400;
            /// The type of a trigger cannot be changed.
            TriggerTypeImmutable = "TRIGGER_TYPE_IMMUTABLE" status 400;
            /// A trigger names an action for a target that has none.
            TriggerActionNotAllowed = "TRIGGER_ACTION_NOT_ALLOWED" status 400;
            /// A trigger that is not active was fired.
            TriggerNotActive = "TRIGGER_NOT_ACTIVE" status 409;
            /// A cron expression is not valid.
            InvalidCronExpression = "INVALID_CRON_EXPRESSION" status 400;
            /// The graph of an orchestration is not valid.
            OrchestrationValidationFailed = "ORCHESTRATION_VALIDATION_FAILED" status 400;
            /// The states and transitions of a workflow are not valid.
            WorkflowValidationFailed = "WORKFLOW_VALIDATION_FAILED" status 400;
            /// An ingestion rule is not valid.
            IngestionRuleValidationFailed = "INGESTION_RULE_VALIDATION_FAILED" status 400;
            /// A `{{…}}` token is not one that tools know.
            InvalidTemplateToken = "INVALID_TEMPLATE_TOKEN" status 400;
            /// A pipeline step is not valid.
            PipelineInvalidStep = "PIPELINE_INVALID_STEP" status 400;
            /// An output schema is not a JSON Schema object.
            InvalidOutputSchema = "INVALID_OUTPUT_SCHEMA" status 400;
            /// An actor is spoken for by an agent or by a chat, not by both.
            AgentAndChatExclusive = "AGENT_AND_CHAT_EXCLUSIVE" status 400;
            /// A message has the role `system` where the agent's own instructions apply.
            SystemMessageNotAllowed = "SYSTEM_MESSAGE_NOT_ALLOWED" status 400;
            /// A key of a tool context cannot be the name of a header.
            InvalidToolContextKey = "INVALID_TOOL_CONTEXT_KEY" status 400;
            /// The agent allows an actor one open session.
            SingleSessionConflict = "SINGLE_SESSION_CONFLICT" status 409;
            /// The session takes no more messages.
            SessionClosed = "SESSION_CLOSED" status 409;
            /// The session ended for want of messages.
            SessionExpired = "SESSION_EXPIRED" status 410;
            /// The content of the generation was purged.
            GenerationContentUnavailable = "GENERATION_CONTENT_UNAVAILABLE" status 409;
            /// Messages of the actor exist.
            ActorHasMessages = "ACTOR_HAS_MESSAGES" status 409;
            /// A document still stands on the file.
            FileHasDependents = "FILE_HAS_DEPENDENTS" status 409;
            /// Tools or agents still use the guardrail.
            GuardrailHasReferences = "GUARDRAIL_HAS_REFERENCES" status 409;
            /// AI providers still use the secret.
            SecretHasDependents = "SECRET_HAS_DEPENDENTS" status 409;
            /// Agents, chats or routes still use the AI provider.
            AiProviderHasDependents = "AI_PROVIDER_HAS_DEPENDENTS" status 409;
            /// Generations or traces of the agent exist.
            AgentHasDependents = "AGENT_HAS_DEPENDENTS" status 409;
            /// Ingestion rules still use the tool.
            ToolHasDependents = "TOOL_HAS_DEPENDENTS" status 409;
            /// Agents still use the model route.
            ModelRouteHasDependents = "MODEL_ROUTE_HAS_DEPENDENTS" status 409;
            /// Triggers still run within the policy.
            PolicyHasDependents = "POLICY_HAS_DEPENDENTS" status 409;
            /// Tasks of the workflow are still open.
            WorkflowHasOpenTasks = "WORKFLOW_HAS_OPEN_TASKS" status 409;
            /// A task's payload is not what its workflow takes.
            TaskPayloadInvalid = "TASK_PAYLOAD_INVALID" status 400;
            /// The workflow has no such transition.
            TaskTransitionNotFound = "TASK_TRANSITION_NOT_FOUND" status 400;
            /// The guard of the transition does not hold.
            TaskGuardRejected = "TASK_GUARD_REJECTED" status 400;
            /// There is no such task.
            TaskNotFound = "TASK_NOT_FOUND" status 404;
            /// The transition does not lead from the task's state, or takes an approval.
            TaskTransitionConflict = "TASK_TRANSITION_CONFLICT" status 409;
            /// There is a quota for the same use already.
            QuotaConflict = "QUOTA_CONFLICT" status 409;
            /// There is an ingestion rule for the same content types already.
            IngestionRuleGlobConflict = "INGESTION_RULE_GLOB_CONFLICT" status 409;
            /// The project still has resources.
            ProjectHasDependents = "PROJECT_HAS_DEPENDENTS" status 409;
            /// Agents or chats inherit the project's default model route.
            ProjectDefaultRouteInherited = "PROJECT_DEFAULT_ROUTE_INHERITED" status 409;
            /// There are users already, so the first one can't be made.
            BootstrapAlreadyCompleted = "BOOTSTRAP_ALREADY_COMPLETED" status 409;
            /// Too many attempts in too short a time.
            RateLimited = "RATE_LIMITED" status 429;
            /// A sealed value cannot be opened with this instance key.
            SecretNotDecryptable = "SECRET_NOT_DECRYPTABLE" status 500;
            /// The bucket of the state refuses this process, or its objects cannot be read.
            StateUnusable = "STATE_UNUSABLE" status 500;
            /// A failure that carried no code of its own.
            Unknown = "UNKNOWN" status 500;
            /// A fault of ours.
            InternalError = "INTERNAL_ERROR" status 500;

            // Precise codes.

            /// A target leads to another cluster, server or account.
            WrongCluster = "wrong-cluster" refines AmbiguousName;
            /// The stack was last applied from another project or file.
            StackAppliedElsewhere = "stack-applied-elsewhere" refines AmbiguousName;
            /// Two addresses lead to the same place.
            SameScope = "same-scope" refines AmbiguousName;
            /// A stack is declared without resources.
            EmptyStack = "empty-stack" refines BlockedDeletion;
            /// The plan covers only the selected resources.
            PartialPlan = "partial-plan" refines DependentNotDeclared;
            /// A stack's TTL has already run out.
            TtlExpired = "ttl-expired" refines InvalidValue;
            /// A plugin rejects a planned change.
            ChangeRejected = "change-rejected" refines InvalidValue;
            /// A plugin warns about a resource.
            PluginWarning = "plugin-warning" refines InvalidValue;
            /// A managed resource is declared as a data source.
            ManagedAsDataSource = "managed-as-data-source" refines InvalidValue;
            /// A value is the mask of a secret.
            MaskedSecret = "masked-secret" refines InvalidValue;
            /// A target's API version has no schema.
            UnknownApiVersion = "unknown-api-version" refines InvalidValue;
            /// A type or property is not in the target's API version.
            NotInApiVersion = "not-in-api-version" refines UnknownProperty;
            /// A plugin could not check a planned change.
            CheckFailed = "check-failed" refines UnreadableResource;
            /// Resources cannot be verified at a new target or address.
            MoveNotVerified = "move-not-verified" refines UnreadableResource;
            /// The forma's target differs from the one that was applied.
            TargetMismatch = "target-mismatch" refines ImmutableProperty;
            /// A patch does not change a whole stack's safeguards.
            SafeguardNotApplied = "safeguard-not-applied" refines ProtectedResource;
            /// A stack does not exist.
            UnknownStack = "unknown-stack" refines UnknownReference;
            /// Two resources declare the same object.
            DuplicateObject = "duplicate-object" refines ConflictingProperties;
            /// A forma declares something twice.
            DuplicateDeclaration = "duplicate-declaration" refines DuplicateKey;
            /// An alias is already in use.
            AliasConflict = "alias-conflict" refines ConflictingProperties;
            /// An alias matches no resource.
            UnmatchedAlias = "unmatched-alias" refines LooksRenamed;
            /// An unquoted number loses part of its spelling.
            LostDigits = "lost-digits" refines WrongType;
            /// The database that stores the state is unavailable.
            StateUnavailable = "STATE_UNAVAILABLE" refines RequestTimeout;
            /// Other requests kept changing the object.
            WriteContended = "WRITE_CONTENDED" refines RequestTimeout;
            /// The server runs as many operations as it allows.
            TooManyOperations = "TOO_MANY_OPERATIONS" refines OperationInProgress;
            /// Another process runs the operation.
            OperationRunsElsewhere = "OPERATION_RUNS_ELSEWHERE" refines OperationInProgress;
            /// The command is not in progress.
            CommandAlreadyEnded = "COMMAND_ALREADY_ENDED" refines ResourceNotFound;
            /// The stack has no auto-reconcile policy.
            NoReconcilePolicy = "NO_RECONCILE_POLICY" refines Forbidden;
            /// The default project cannot be deleted.
            DefaultProjectProtected = "DEFAULT_PROJECT_PROTECTED" refines Forbidden;
            /// A call with an unknown outcome can still take effect.
            DecisionTooEarly = "DECISION_TOO_EARLY" refines ValidationFailed;
            /// The plan file was made with another instance key.
            PlanFromAnotherInstance = "PLAN_FROM_ANOTHER_INSTANCE" refines SecretNotDecryptable;
            /// Too many of your requests are waiting for handlers.
            HandlersBusy = "HANDLERS_BUSY" refines RateLimited;
            /// A stack that was applied from this file is no longer declared.
            StackLeftBehind = "stack-left-behind" refines LooksRenamed;
            /// A plugin has dropped a declared value.
            ValueDropped = "value-dropped" refines InvalidValue;
            /// A destroy leaves resources that its file has applied.
            DestroyIncomplete = "destroy-incomplete" refines BlockedDeletion;
            /// A plan keeps resources that it was not asked to delete.
            ResourcesRemain = "resources-remain" refines BlockedDeletion;
            /// A delete would take along a resource that is still declared.
            DeclaredContents = "declared-contents" refines BlockedDeletion;
            /// A deleted object contains unmanaged objects.
            UnmanagedContents = "unmanaged-contents" refines BlockedDeletion;
            /// The objects that a delete would take along are not known.
            ContentsUnknown = "contents-unknown" refines BlockedDeletion;
            /// Another operation holds a stack of the plan.
            UnfinishedOperation = "unfinished-operation" refines PlanOutdatedDiagnostic;
            /// A plan would delete an object that another resource has, or may have.
            SharedObject = "shared-object" refines BlockedDeletion;
            /// A lookup has no complete answer.
            LookupFailed = "lookup-failed" refines EvaluationFailed;
            /// A lookup depends on something that is still to be created or changed.
            LookupTooEarly = "lookup-too-early" refines UnknownReference;
            /// The parts of a forma that depend on a lookup were not checked.
            LookupNotChecked = "lookup-not-checked" refines EvaluationFailed;
            /// Another stack uses a value that the plan changes.
            OutputsInUse = "outputs-in-use" refines DependentNotDeclared;
            /// A forma declares something that it does not list.
            UnlistedDeclaration = "unlisted-declaration" refines UnknownKey;
            /// A stack can be changed only by an approved review.
            ApprovalRequired = "APPROVAL_REQUIRED" refines Forbidden;
            /// The plan changes a stack that requires approval.
            NeedsApproval = "needs-approval" refines ProtectedResource;
            /// A rollback leaves the source as it is.
            SourceDiffers = "source-differs" refines InvalidValue;
            /// A resource cannot be rolled back.
            CannotRollBack = "cannot-roll-back" refines InvalidValue;
            /// A rule rejects a planned change.
            RuleViolated = "rule-violated" refines InvalidValue;
            /// A rule cannot judge a planned change.
            RuleUndecided = "rule-undecided" refines EvaluationFailed;
            /// An edit can be read as a rename of objects, and as a change of labels.
            AmbiguousRename = "ambiguous-rename" refines LooksRenamed;
            /// A restore could not undo a step of the plan.
            CannotBeUndone = "cannot-be-undone" refines InvalidValue;
            /// A source was rendered without knowing all that its target offers.
            CapabilitiesAssumed = "capabilities-assumed" refines EvaluationFailed;
            /// A chart calls `lookup`, which finds nothing.
            EmptyChartLookup = "empty-chart-lookup" refines InvalidValue;
        }
    };
}

struct Entry {
    name: &'static str,
    status: Option<u16>,
    broader: Option<ErrorCode>,
}

macro_rules! optional {
    () => {
        None
    };
    ($value:expr) => {
        Some($value)
    };
}

macro_rules! table {
    ($(
        $(#[$doc:meta])*
        $variant:ident = $name:literal $(status $status:literal)? $(refines $broader:ident)? $(page_suffix $suffix:literal)?;
    )+) => {
        /// The code of an error or a diagnostic. Each has a page under `formwork explain`. Later versions add more.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[non_exhaustive]
        pub enum ErrorCode {
            $($(#[$doc])* #[serde(rename = $name)] $variant,)+
        }

        /// The entry of each code, at the position of its variant.
        const ENTRIES: &[Entry] = &[
            $(Entry { name: $name, status: optional!($($status)?), broader: optional!($(ErrorCode::$broader)?) },)+
        ];

        impl ErrorCode {
            /// All codes, in the order of the table.
            pub const ALL: &'static [Self] = &[$(Self::$variant,)+];
        }
    };
}

with_error_codes!(table);

impl ErrorCode {
    fn entry(self) -> &'static Entry {
        &ENTRIES[self as usize]
    }

    /// Returns the code as it is written.
    pub fn as_str(self) -> &'static str {
        self.entry().name
    }

    /// Finds the code with this spelling. A newer server may send one that this version does not know.
    pub fn parse(text: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|code| code.as_str() == text)
    }

    /// Finds the code of an error with this spelling, unless it is a precise one.
    pub fn parse_error(text: &str) -> Option<Self> {
        Self::parse(text).filter(|code| !code.is_diagnostic() && code.broader().is_none())
    }

    /// Finds the code of a diagnostic with this spelling, unless it is a precise one.
    pub fn parse_diagnostic(text: &str) -> Option<Self> {
        Self::parse(text).filter(|code| code.is_diagnostic() && code.broader().is_none())
    }

    fn is_diagnostic(self) -> bool {
        self.as_str().starts_with(char::is_lowercase)
    }

    /// Returns the broader code, if this is a precise one.
    pub fn broader(self) -> Option<Self> {
        self.entry().broader
    }

    /// If a plan with this warning leaves a part of its request undone, returns the last line of its command, which fails.
    pub fn shortfall(self) -> Option<&'static str> {
        match self {
            Self::CannotRollBack => Some("rollback: incomplete; the warnings name what is not rolled back"),
            Self::DestroyIncomplete => Some("destroy: incomplete; the warnings name what is not deleted"),
            Self::ValueDropped => Some("apply: incomplete; the warnings name the values that are not set"),
            _ => None,
        }
    }

    /// Returns the values of the members `code` and `precise_code` in machine-readable output.
    pub fn sent_members(self) -> (Self, Option<Self>) {
        match self.broader() {
            Some(broader) => (broader, Some(self)),
            None => (self, None),
        }
    }

    /// Returns the value of the member `code`: the broader code if it has one, or else its own name.
    pub fn sent_as(self) -> &'static str {
        self.broader().unwrap_or(self).as_str()
    }

    /// Returns the HTTP status of a request that fails with it. That is 400 for a diagnostic.
    pub fn status(self) -> u16 {
        self.broader().unwrap_or(self).entry().status.unwrap_or(400)
    }
}

impl fmt::Display for ErrorCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::OperationErrorCode;
    use serde_json::json;

    #[test]
    fn each_code_has_a_name_of_its_own_under_which_it_is_stored() {
        for code in ErrorCode::ALL {
            let name = code.as_str();
            assert_eq!(ErrorCode::parse(name), Some(*code));
            assert_eq!(OperationErrorCode::parse(name), None);
            assert_eq!(json!(code), name);
        }
    }

    #[test]
    fn exactly_the_errors_without_a_broader_code_have_a_status_of_their_own() {
        for code in ErrorCode::ALL {
            assert_eq!(
                code.entry().status.is_some(),
                ErrorCode::parse_error(code.as_str()).is_some(),
                "{code}"
            );
        }
    }

    #[test]
    fn a_broader_code_is_of_the_same_kind_and_is_sent_as_itself() {
        for code in ErrorCode::ALL {
            let Some(broader) = code.broader() else { continue };
            assert_eq!((broader.is_diagnostic(), broader.broader()), (code.is_diagnostic(), None), "{code}");
        }
    }

    #[test]
    fn a_precise_code_is_sent_as_the_broader_one_with_its_status() {
        assert_eq!(ErrorCode::WrongCluster.sent_as(), "ambiguous-name");
        assert_eq!(ErrorCode::UnfinishedOperation.sent_as(), "plan-outdated");
        let code = ErrorCode::ApprovalRequired;
        assert_eq!((code.sent_as(), code.status()), ("FORBIDDEN", 403));
        assert_eq!(code.sent_members(), (ErrorCode::Forbidden, Some(code)));
    }

    #[test]
    fn the_codes_of_errors_and_of_diagnostics_are_parsed_apart() {
        let parsed = |text| (ErrorCode::parse_error(text), ErrorCode::parse_diagnostic(text));
        assert_eq!(parsed("DRIFTED"), (Some(ErrorCode::Drifted), None));
        assert_eq!(parsed("drifted"), (None, Some(ErrorCode::DriftedDiagnostic)));
        for text in ["APPROVAL_REQUIRED", "wrong-cluster", "FROM_A_NEWER_SERVER"] {
            assert_eq!(parsed(text), (None, None), "{text}");
        }
    }
}
