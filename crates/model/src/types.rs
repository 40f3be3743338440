//! The capabilities of resource types, which the front ends, the planner and the engine consult.

use crate::{Kind, NativeId, Path, ProjectId, RowId, StackId, Stored, Timestamp, TypeName};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// How resources of a type are discovered.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Discovery {
    /// The parent type, with the parameters that a list call needs for each parent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parent: Option<Parent>,
}

/// The parent of a type: each object of the child type lies inside an object of this one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Parent {
    /// The type.
    pub type_name: TypeName,
    /// The parent's properties that are passed to a list call of the child type.
    pub list_parameters: Vec<ListParameter>,
}

/// A property of a parent that is passed to a list call of its children.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListParameter {
    /// The parent's property.
    pub parent_property: Arc<str>,
    /// The parameter, which is the property of the child that holds it.
    pub parameter: Arc<str>,
}

/// The type of a target: where resources of a plugin live, as a resource itself. Its properties are
/// the `namespace` of the types that may name it and their `config`.
pub const TARGET_TYPE: &str = "target";

/// The property that marks a target as reaped: it was unreachable for so long that its resources are no longer
/// managed. It cannot be declared, so declaring the target again removes it.
pub const REAPED: &str = "reaped";

/// The output in which a read names the secrets that were changed outside Formwork, since it cannot return them. It has
/// the shape of the properties, with `true` for a secret that has another value and `false` for one that was removed.
pub const CHANGED_SECRETS: &str = "$changedSecrets";

/// The output in which a response stands in for the secrets that it leaves out. It has the shape of the properties, with
/// the SHA-256 of each secret's canonical JSON, in hexadecimal. Formwork keeps only keyed digests of those.
pub const OMITTED_SECRETS: &str = "$omittedSecrets";

/// The name of the stack that a project's targets are in, which resources of all its stacks may live at.
/// No author's stack begins with a dollar sign.
pub const TARGET_STACK: &str = "$targets";

/// The id of the stack that a project's targets are in.
pub fn target_stack(project: &ProjectId) -> StackId {
    StackId::new(format!("targets:{project}"))
}

/// Whether this is the stack that some project's targets are in.
pub fn is_target_stack(stack: &StackId) -> bool {
    stack.as_str().starts_with("targets:")
}

/// The keys that a target's configuration may have. No others are allowed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConfigShape(pub Vec<(Arc<str>, ConfigKey)>);

/// A key of a target's configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConfigKey {
    /// Whether it must be there.
    pub required: bool,
    /// The allowed JSON types of its value; any if this is empty.
    pub kinds: Vec<Kind>,
}

/// The behaviour of a type's provider that the engine depends on. Backends differ only in this.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "independent abilities, not states")]
pub struct TypeCapabilities {
    /// Whether an object can be read back. A type without is exempt from drift only.
    pub read: bool,
    /// Whether all native ids can be listed.
    pub list: bool,
    /// Whether failed calls may be repeated.
    pub retry: RetryRule,
    /// How an object whose create has no known outcome is found.
    pub lookup: LookupRule,
    /// How a replacement comes about.
    pub replacement: Replacement,
    /// The treatment of a write-only property in a plan.
    pub write_only: WriteOnlyRule,
    /// The consequence of changing a create-only property.
    pub on_immutable: ImmutableRule,
    /// How long after `not_after` an effect may still appear, and how far reads may lag behind, in milliseconds.
    pub settle_millis: u64,
    /// How long one call may take, in milliseconds.
    pub timeout_millis: u64,
    /// Whether declarations are also checked by a call.
    pub validate: bool,
    /// Whether the type can tell beforehand that a delete would be refused.
    pub delete_blockers: bool,
    /// Whether the provider or the state stores the secrets that were sent.
    pub secrets: SecretKeeping,
    /// Whether steps of one stack run side by side.
    pub concurrency: Concurrency,
    /// The named outputs that references may use.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub outputs: Vec<Arc<str>>,
    /// The outputs that are credentials: never an output of a stack.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub credential_outputs: Vec<Arc<str>>,
    /// The actions that authorise it; `None` for a type gated on the request alone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub iam: Option<IamActions>,
}

impl TypeCapabilities {
    /// The defaults for a plugin's type. It can be read and listed, is retried as error codes allow, and is replaced
    /// delete-first. The state stores its secrets, and an object whose create was never answered cannot be looked up.
    pub fn of_plugin() -> Self {
        Self {
            read: true,
            list: true,
            retry: RetryRule::ByCode,
            lookup: LookupRule::None,
            replacement: Replacement::Declared,
            write_only: WriteOnlyRule::Digest,
            on_immutable: ImmutableRule::ReplaceDeleteFirst,
            settle_millis: 0,
            timeout_millis: 60_000,
            validate: false,
            delete_blockers: false,
            secrets: SecretKeeping::Ledger,
            concurrency: Concurrency::Parallel,
            outputs: Vec::new(),
            credential_outputs: Vec::new(),
            iam: None,
        }
    }
}

/// Whether failed calls may be repeated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RetryRule {
    /// If the error code allows it. See "Retries" in `docs/concepts/guarantees.md`.
    ByCode,
    /// Never automatically.
    Never,
}

/// How an object whose create has no known outcome is found.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LookupRule {
    /// The provider knows client tokens: the same call again answers with the first outcome.
    Token,
    /// The caller chose the native id; it stands at this path of what was sent.
    ByNativeId(Path),
    /// These properties together are unique; list, read and compare.
    ByUnique(Vec<Path>),
    /// It can't be found; a person decides.
    None,
}

/// How a replacement comes about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Replacement {
    /// The planner knows: a create-only property changed.
    Declared,
    /// The provider decides: an update returns a different native id.
    Discovered,
}

/// The treatment of a write-only property in a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum WriteOnlyRule {
    /// Compares by keyed digest: unchanged is no change.
    Digest,
    /// Sends it with every deploy, so plans always show it as changed.
    AlwaysSend,
}

/// The consequence of changing a create-only property.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ImmutableRule {
    /// The deploy is refused. `{field}`, `{native_id}`, `{current}` and `{declared}` are filled in.
    Refuse {
        /// The error message.
        message: Arc<str>,
    },
    /// A new object is created, then the old one is deleted at the end.
    Replace,
    /// The old object is deleted, then a new one is created.
    ReplaceDeleteFirst,
}

/// Whether the provider or the state stores the secrets that were sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SecretKeeping {
    /// The type keeps its own copy and can be told to keep it ("kept" paths of an update); the
    /// state needs only a digest.
    Provider,
    /// The state keeps it encrypted, since an update must send it again.
    Ledger,
}

/// Whether steps of one stack run side by side.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Concurrency {
    /// One at a time, in the order of the plan: deterministic event lists.
    Serial,
    /// As dependencies, permits and limits allow.
    Parallel,
}

/// The actions that a type requires, whether it is written through its route or by a formation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IamActions {
    /// The resource type as SRNs spell it.
    pub srn_type: Arc<str>,
    /// The action that a create requires.
    pub create: Arc<str>,
    /// The action that an update requires; `None` for a type that cannot be updated.
    pub update: Option<Arc<str>>,
    /// The action that a delete requires.
    pub delete: Arc<str>,
    /// Whether the admin role is required instead of an action.
    #[serde(default)]
    pub admin_only: bool,
}

/// The result of reading a row's object, fresh or cached.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Observation {
    /// It is there.
    Present {
        /// Which row.
        row: RowId,
        /// Which object.
        native_id: NativeId,
        /// Its properties.
        properties: Stored,
        /// When.
        at: Timestamp,
    },
    /// It is gone.
    Gone {
        /// Which row.
        row: RowId,
        /// Which object.
        native_id: NativeId,
    },
    /// It could not be read.
    Failed {
        /// Which row.
        row: RowId,
        /// Why.
        message: String,
        /// Whether its provider seems out of reach, as opposed to refusing, or its plugin being broken.
        #[serde(default)]
        unreachable: bool,
    },
}

impl Observation {
    /// The row it is about.
    pub fn row(&self) -> &RowId {
        match self {
            Self::Present { row, .. } | Self::Gone { row, .. } | Self::Failed { row, .. } => row,
        }
    }

    /// The properties that were read, if the object is there.
    pub fn properties(&self) -> Option<&Stored> {
        if let Self::Present { properties, .. } = self { Some(properties) } else { None }
    }

    /// Whether the object no longer exists.
    pub fn is_gone(&self) -> bool {
        matches!(self, Self::Gone { .. })
    }

    /// Whether the read failed.
    pub fn is_failed(&self) -> bool {
        matches!(self, Self::Failed { .. })
    }
}
