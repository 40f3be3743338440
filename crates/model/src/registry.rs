//! The registry of error codes. [`WireCode`] and [`DiagnosticCode`] are exhaustive and cannot grow, so every further
//! code is one entry here.

use crate::{DiagnosticCode, WireCode};
use std::fmt;

/// Passes the registry's entries to a macro. The CLI embeds their pages with it.
///
/// An entry is `Variant(name, HTTP status, exit code, page)`, followed by the released code that it refines, if any.
/// The page is a file in `crates/cli/explain`. Add new entries at the end.
#[doc(hidden)]
#[macro_export]
macro_rules! with_error_codes {
    ($then:ident) => {
        $then! {
            /// A target leads to another cluster, server or account.
            WrongCluster("wrong-cluster", 400, 1, "wrong-cluster.md")
                refines Diagnostic(DiagnosticCode::AmbiguousName);
            /// The stack was last applied from another project or file.
            StackAppliedElsewhere("stack-applied-elsewhere", 400, 1, "stack-applied-elsewhere.md")
                refines Diagnostic(DiagnosticCode::AmbiguousName);
            /// Two addresses lead to the same place.
            SameScope("same-scope", 200, 0, "same-scope.md")
                refines Diagnostic(DiagnosticCode::AmbiguousName);
            /// A stack is declared without resources.
            EmptyStack("empty-stack", 200, 0, "empty-stack.md")
                refines Diagnostic(DiagnosticCode::BlockedDeletion);
            /// The plan covers only the selected resources.
            PartialPlan("partial-plan", 200, 0, "partial-plan.md")
                refines Diagnostic(DiagnosticCode::DependentNotDeclared);
            /// A stack's TTL has already run out.
            TtlExpired("ttl-expired", 200, 0, "ttl-expired.md")
                refines Diagnostic(DiagnosticCode::InvalidValue);
            /// A plugin rejects a planned change.
            ChangeRejected("change-rejected", 400, 1, "change-rejected.md")
                refines Diagnostic(DiagnosticCode::InvalidValue);
            /// A plugin warns about a resource.
            PluginWarning("plugin-warning", 200, 0, "plugin-warning.md")
                refines Diagnostic(DiagnosticCode::InvalidValue);
            /// A managed resource is declared as a data source.
            ManagedAsDataSource("managed-as-data-source", 400, 1, "managed-as-data-source.md")
                refines Diagnostic(DiagnosticCode::InvalidValue);
            /// A value is the mask of a secret.
            MaskedSecret("masked-secret", 400, 1, "masked-secret.md")
                refines Diagnostic(DiagnosticCode::InvalidValue);
            /// A target's API version has no schema.
            UnknownApiVersion("unknown-api-version", 400, 1, "unknown-api-version.md")
                refines Diagnostic(DiagnosticCode::InvalidValue);
            /// A type or property is not in the target's API version.
            NotInApiVersion("not-in-api-version", 400, 1, "not-in-api-version.md")
                refines Diagnostic(DiagnosticCode::UnknownProperty);
            /// A plugin could not check a planned change.
            CheckFailed("check-failed", 400, 1, "check-failed.md")
                refines Diagnostic(DiagnosticCode::UnreadableResource);
            /// Resources cannot be verified at a new target or address.
            MoveNotVerified("move-not-verified", 400, 1, "move-not-verified.md")
                refines Diagnostic(DiagnosticCode::UnreadableResource);
            /// The forma's target differs from the one that was applied.
            TargetMismatch("target-mismatch", 400, 1, "target-mismatch.md")
                refines Diagnostic(DiagnosticCode::ImmutableProperty);
            /// A patch does not change a whole stack's safeguards.
            SafeguardNotApplied("safeguard-not-applied", 200, 0, "safeguard-not-applied.md")
                refines Diagnostic(DiagnosticCode::ProtectedResource);
            /// A stack does not exist.
            UnknownStack("unknown-stack", 400, 1, "unknown-stack.md")
                refines Diagnostic(DiagnosticCode::UnknownReference);
            /// Two resources declare the same object.
            DuplicateObject("duplicate-object", 400, 1, "duplicate-object.md")
                refines Diagnostic(DiagnosticCode::ConflictingProperties);
            /// A forma declares something twice.
            DuplicateDeclaration("duplicate-declaration", 400, 1, "duplicate-declaration.md")
                refines Diagnostic(DiagnosticCode::DuplicateKey);
            /// An alias is already in use.
            AliasConflict("alias-conflict", 400, 1, "alias-conflict.md")
                refines Diagnostic(DiagnosticCode::ConflictingProperties);
            /// An alias matches no resource.
            UnmatchedAlias("unmatched-alias", 200, 0, "unmatched-alias.md")
                refines Diagnostic(DiagnosticCode::LooksRenamed);
            /// An unquoted number loses part of its spelling.
            LostDigits("lost-digits", 200, 0, "lost-digits.md")
                refines Diagnostic(DiagnosticCode::WrongType);
            /// The database that stores the state is unavailable.
            StateUnavailable("STATE_UNAVAILABLE", 503, 1, "STATE_UNAVAILABLE.md")
                refines Wire(WireCode::RequestTimeout);
            /// Other requests kept changing the object.
            WriteContended("WRITE_CONTENDED", 503, 1, "WRITE_CONTENDED.md")
                refines Wire(WireCode::RequestTimeout);
            /// The server runs as many operations as it allows.
            TooManyOperations("TOO_MANY_OPERATIONS", 409, 4, "TOO_MANY_OPERATIONS.md")
                refines Wire(WireCode::OperationInProgress);
            /// Another process runs the operation.
            OperationRunsElsewhere("OPERATION_RUNS_ELSEWHERE", 409, 4, "OPERATION_RUNS_ELSEWHERE.md")
                refines Wire(WireCode::OperationInProgress);
            /// The command is not in progress.
            CommandAlreadyEnded("COMMAND_ALREADY_ENDED", 404, 1, "COMMAND_ALREADY_ENDED.md")
                refines Wire(WireCode::ResourceNotFound);
            /// The stack has no auto-reconcile policy.
            NoReconcilePolicy("NO_RECONCILE_POLICY", 403, 5, "NO_RECONCILE_POLICY.md")
                refines Wire(WireCode::Forbidden);
            /// The default project cannot be deleted.
            DefaultProjectProtected("DEFAULT_PROJECT_PROTECTED", 403, 5, "DEFAULT_PROJECT_PROTECTED.md")
                refines Wire(WireCode::Forbidden);
            /// A call with an unknown outcome can still take effect.
            DecisionTooEarly("DECISION_TOO_EARLY", 400, 1, "DECISION_TOO_EARLY.md")
                refines Wire(WireCode::ValidationFailed);
            /// The plan file was made with another instance key.
            PlanFromAnotherInstance("PLAN_FROM_ANOTHER_INSTANCE", 500, 1, "PLAN_FROM_ANOTHER_INSTANCE.md")
                refines Wire(WireCode::SecretNotDecryptable);
            /// Too many of your requests are waiting for handlers.
            HandlersBusy("HANDLERS_BUSY", 429, 1, "HANDLERS_BUSY.md")
                refines Wire(WireCode::RateLimited);
            /// A stack that was applied from this file is no longer declared.
            StackLeftBehind("stack-left-behind", 200, 0, "stack-left-behind.md")
                refines Diagnostic(DiagnosticCode::LooksRenamed);
            /// A destroy leaves resources that the forma does not declare.
            ResourcesRemain("resources-remain", 200, 0, "resources-remain.md")
                refines Diagnostic(DiagnosticCode::BlockedDeletion);
            /// A delete would take along a resource that is still declared.
            DeclaredContents("declared-contents", 400, 1, "declared-contents.md")
                refines Diagnostic(DiagnosticCode::BlockedDeletion);
            /// A deleted object contains unmanaged objects.
            UnmanagedContents("unmanaged-contents", 200, 0, "unmanaged-contents.md")
                refines Diagnostic(DiagnosticCode::BlockedDeletion);
            /// The objects that a delete would take along are not known.
            ContentsUnknown("contents-unknown", 400, 1, "contents-unknown.md")
                refines Diagnostic(DiagnosticCode::BlockedDeletion);
            /// Another operation holds a stack of the plan.
            UnfinishedOperation("unfinished-operation", 200, 0, "unfinished-operation.md")
                refines Diagnostic(DiagnosticCode::PlanOutdated);
            /// A plan would delete an object that another resource has, or may have.
            SharedObject("shared-object", 400, 1, "shared-object.md")
                refines Diagnostic(DiagnosticCode::BlockedDeletion);
            /// A lookup has no complete answer.
            LookupFailed("lookup-failed", 400, 1, "lookup-failed.md")
                refines Diagnostic(DiagnosticCode::EvaluationFailed);
            /// A lookup depends on something that is still to be created or changed.
            LookupTooEarly("lookup-too-early", 400, 1, "lookup-too-early.md")
                refines Diagnostic(DiagnosticCode::UnknownReference);
            /// The parts of a forma that depend on a lookup were not checked.
            LookupNotChecked("lookup-not-checked", 200, 0, "lookup-not-checked.md")
                refines Diagnostic(DiagnosticCode::EvaluationFailed);
            /// Another stack uses a value that the plan changes.
            OutputsInUse("outputs-in-use", 200, 0, "outputs-in-use.md")
                refines Diagnostic(DiagnosticCode::DependentNotDeclared);
            /// A forma declares something that it does not list.
            UnlistedDeclaration("unlisted-declaration", 200, 0, "unlisted-declaration.md")
                refines Diagnostic(DiagnosticCode::UnknownKey);
            /// A stack can be changed only by an approved review.
            ApprovalRequired("APPROVAL_REQUIRED", 403, 5, "APPROVAL_REQUIRED.md")
                refines Wire(WireCode::Forbidden);
            /// The plan changes a stack that requires approval.
            NeedsApproval("needs-approval", 200, 0, "needs-approval.md")
                refines Diagnostic(DiagnosticCode::ProtectedResource);
            /// A rollback leaves the source as it is.
            SourceDiffers("source-differs", 200, 0, "source-differs.md")
                refines Diagnostic(DiagnosticCode::InvalidValue);
            /// A resource cannot be rolled back.
            CannotRollBack("cannot-roll-back", 400, 1, "cannot-roll-back.md")
                refines Diagnostic(DiagnosticCode::InvalidValue);
            /// A rule rejects a planned change.
            RuleViolated("rule-violated", 400, 1, "rule-violated.md")
                refines Diagnostic(DiagnosticCode::InvalidValue);
            /// A rule cannot judge a planned change.
            RuleUndecided("rule-undecided", 400, 1, "rule-undecided.md")
                refines Diagnostic(DiagnosticCode::EvaluationFailed);
            /// An edit can be read as a rename of objects, and as a change of labels.
            AmbiguousRename("ambiguous-rename", 400, 1, "ambiguous-rename.md")
                refines Diagnostic(DiagnosticCode::LooksRenamed);
            /// A restore could not undo a step of the plan.
            CannotBeUndone("cannot-be-undone", 200, 0, "cannot-be-undone.md")
                refines Diagnostic(DiagnosticCode::InvalidValue);
            /// A source was rendered without knowing all that its target offers.
            CapabilitiesAssumed("capabilities-assumed", 200, 0, "capabilities-assumed.md")
                refines Diagnostic(DiagnosticCode::EvaluationFailed);
            /// A chart calls `lookup`, which finds nothing.
            EmptyChartLookup("empty-chart-lookup", 200, 0, "empty-chart-lookup.md")
                refines Diagnostic(DiagnosticCode::InvalidValue);
        }
    };
}

/// A code of one of the enums that cannot grow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ReleasedCode {
    /// The code of an error response.
    Wire(WireCode),
    /// The code of a diagnostic.
    Diagnostic(DiagnosticCode),
}

struct Entry {
    name: &'static str,
    status: u16,
    exit_code: u8,
    page: &'static str,
    /// At most one.
    refines: &'static [ReleasedCode],
}

macro_rules! registry {
    ($(
        $(#[$doc:meta])*
        $variant:ident($name:literal, $status:literal, $exit:literal, $page:literal)
        $(refines $kind:ident($released:path))?;
    )+) => {
        /// An error code of the registry. Later versions add more.
        ///
        /// A code that [refines](Self::refines) a released one is sent beside it, as `precise_code`, so that scripts
        /// that match the released code keep working. Any other is sent as `code`.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        #[non_exhaustive]
        pub enum ErrorCode {
            $($(#[$doc])* $variant,)+
        }

        impl ErrorCode {
            /// All codes, in the order of the registry.
            pub const ALL: &'static [Self] = &[$(Self::$variant,)+];

            fn entry(self) -> &'static Entry {
                match self {
                    $(Self::$variant => &Entry {
                        name: $name,
                        status: $status,
                        exit_code: $exit,
                        page: $page,
                        refines: &[$(ReleasedCode::$kind($released))?],
                    },)+
                }
            }
        }
    };
}

with_error_codes!(registry);

impl ErrorCode {
    /// Returns the code as it is written.
    pub fn as_str(self) -> &'static str {
        self.entry().name
    }

    /// Finds the code with this spelling. A newer server may send one that this version does not know.
    pub fn parse(text: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|code| code.as_str() == text)
    }

    /// Returns the HTTP status of a request that fails with it; 200 for a code that is only ever a warning.
    pub fn status(self) -> u16 {
        self.entry().status
    }

    /// Returns the exit code of a command that fails with it; 0 for a code that is only ever a warning.
    pub fn exit_code(self) -> u8 {
        self.entry().exit_code
    }

    /// Returns the file name of its page in the errors reference.
    pub fn page(self) -> &'static str {
        self.entry().page
    }

    /// Returns the released code that it makes more precise.
    pub fn refines(self) -> Option<ReleasedCode> {
        self.entry().refines.first().copied()
    }

    /// Returns the value of the member `code` in machine-readable output: the released code, if it refines one.
    pub fn sent_as(self) -> &'static str {
        match self.refines() {
            Some(ReleasedCode::Wire(code)) => code.as_str(),
            Some(ReleasedCode::Diagnostic(code)) => code.as_str(),
            None => self.as_str(),
        }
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
    use std::collections::BTreeSet;

    #[test]
    fn no_name_is_used_twice() {
        for code in ErrorCode::ALL {
            let name = code.as_str();
            assert_eq!(ErrorCode::parse(name), Some(*code));
            assert_eq!(WireCode::parse(name), None);
            assert_eq!(DiagnosticCode::parse(name), None);
            assert_eq!(OperationErrorCode::parse(name), None);
        }
        let pages: BTreeSet<_> = ErrorCode::ALL.iter().map(|code| code.page().to_lowercase()).collect();
        assert_eq!(pages.len(), ErrorCode::ALL.len());
    }

    #[test]
    fn a_refining_code_is_sent_as_the_released_one() {
        assert_eq!(ErrorCode::WrongCluster.sent_as(), "ambiguous-name");
        assert_eq!(ErrorCode::StateUnavailable.sent_as(), "REQUEST_TIMEOUT");
        assert_eq!(ErrorCode::parse("FROM_A_NEWER_SERVER"), None);
    }
}
