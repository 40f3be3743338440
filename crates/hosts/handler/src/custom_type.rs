//! One custom resource type: its handler, which is the HTTP service that manages its objects, and the rules by which a
//! template may declare it.

use crate::endpoint::Endpoint;
use crate::known::Known;
use crate::shape::{CheckScope, Shape};
use formwork_core_model::{
    CheckContext, Concurrency, Diagnostic, Expr, ImmutableRule, Json, LookupRule, Replacement, RetryRule,
    Schema, Secret, SecretKeeping, TypeCapabilities, TypeName, TypeRules, WriteOnlyRule,
};
use std::sync::Arc;
use std::time::Duration;

/// The time limit of the read that follows a create or an update.
pub(crate) const LONGEST_LOOK: Duration = Duration::from_secs(5);
/// How much longer the engine's timeout is than the call's, so that the call fails first, with its more specific error.
const MARGIN_MILLIS: u64 = 1_000;

/// An optional operation that a handler may implement besides create, update and delete.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Capability {
    /// Checks beyond the schema, at plan time.
    Validate,
    /// Reading the live object.
    Read,
}

impl Capability {
    const ALL: [Self; 2] = [Self::Validate, Self::Read];

    fn as_str(self) -> &'static str {
        match self {
            Self::Validate => "validate",
            Self::Read => "read",
        }
    }

    /// Parses an element of a registration's `capabilities`; `None` for an unknown name.
    pub(crate) fn parse(declared: &Json) -> Option<Self> {
        Self::ALL.into_iter().find(|capability| declared == capability.as_str())
    }

    /// The names of all capabilities, for error messages.
    pub(crate) fn allowed() -> String {
        Self::ALL.map(Self::as_str).join(", ")
    }
}

/// Where a type's handler is, and how it is called.
#[derive(Clone, Debug)]
pub(crate) struct Handler {
    pub(crate) endpoint: Endpoint,
    /// The key that signs requests.
    pub(crate) secret: Secret<String>,
    /// How long one request may take.
    pub(crate) timeout: Duration,
}

/// A registered type.
#[derive(Debug)]
pub(crate) struct CustomType {
    pub(crate) name: TypeName,
    pub(crate) handler: Handler,
    pub(crate) shape: Shape,
    capabilities: TypeCapabilities,
}

impl CustomType {
    pub(crate) fn new(name: TypeName, handler: Handler, declared: &[Capability], shape: Shape) -> Self {
        let capabilities = capabilities(declared, handler.timeout);
        Self { name, handler, shape, capabilities }
    }

    /// Whether its handler can read.
    pub(crate) fn reads(&self) -> bool {
        self.capabilities.read
    }

    /// Whether its handler can validate.
    pub(crate) fn validates(&self) -> bool {
        self.capabilities.validate
    }

    /// The names of the properties that are never read back.
    pub(crate) fn write_only(&self) -> impl Iterator<Item = &str> {
        let properties = self.shape.schema().properties.iter();
        properties.filter(|(_, property)| property.hint.write_only).map(|(name, _)| &**name)
    }
}

impl TypeRules for CustomType {
    fn schema(&self) -> &Arc<Schema> {
        self.shape.schema()
    }

    fn capabilities(&self) -> &TypeCapabilities {
        &self.capabilities
    }

    /// Reports the violations of the JSON Schema that the generic property checks do not find, as far as they are
    /// certain before references have values.
    fn check(&self, properties: &Expr, context: &mut CheckContext<'_>) {
        let known = Known::from_declared(properties);
        for violation in self.shape.violations(&known, CheckScope::TheRest) {
            context.report(&violation.path, |path| {
                Diagnostic::error(violation.code, path, violation.message.clone())
            });
        }
    }
}

/// Describes to the engine how a custom type behaves, given its handler's optional operations and timeout.
fn capabilities(declared: &[Capability], timeout: Duration) -> TypeCapabilities {
    let read = declared.contains(&Capability::Read);
    // A create or an update is followed by a read, so the engine's timeout must cover both requests.
    let look = if read { LONGEST_LOOK.min(timeout) } else { Duration::ZERO };
    let millis = u64::try_from((timeout + look).as_millis()).unwrap_or(u64::MAX);
    TypeCapabilities {
        read,
        list: false,
        retry: RetryRule::Never,
        // Requests have an idempotency key, so a repeated deploy can resend a create whose outcome is unknown.
        lookup: LookupRule::Token,
        replacement: Replacement::Discovered,
        write_only: WriteOnlyRule::AlwaysSend,
        // No property is declared immutable: the handler signals a replacement by answering an update with a new id.
        on_immutable: ImmutableRule::Replace,
        settle_millis: 0,
        timeout_millis: millis.saturating_add(MARGIN_MILLIS),
        validate: declared.contains(&Capability::Validate),
        delete_blockers: false,
        // Write-only values must not be stored, so an update that keeps one leaves it out.
        secrets: SecretKeeping::Provider,
        concurrency: Concurrency::Parallel,
        outputs: Vec::new(),
        credential_outputs: Vec::new(),
        iam: None,
    }
}
