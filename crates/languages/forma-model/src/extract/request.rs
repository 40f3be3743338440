//! The input and result of an extract, which writes existing resources as a forma.

use super::{ClassShape, Observed};
use crate::{Safeguards, platform};
use formwork_core_model::{DeletionPolicy, Expr, Json, Label, NativeId, ReplaceOrder, TargetName, TypeName};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The name of the pseudo-stack of unmanaged resources.
pub const UNMANAGED: &str = "$unmanaged";

/// The objects to write, and the options for writing them.
#[derive(Clone, Debug)]
pub struct ExtractRequest<'a> {
    /// The classes of the resources' schema packages.
    pub packages: &'a [PackageShapes],
    /// The import prefix of `formae.pkl`: `@formae/`.
    pub formae: &'a str,
    /// The stacks to declare. Any other stack of a resource is referred to as an existing one.
    pub stacks: &'a [FoundStack],
    /// The targets to declare. Any other target of a resource is referred to as an existing one.
    pub targets: &'a [FoundTarget],
    /// The named policies.
    pub policies: &'a [FoundPolicy],
    /// The resources.
    pub resources: &'a [FoundResource],
    /// The stack in which unmanaged resources are declared.
    pub new_stack: &'a str,
    /// The placeholder to write for secrets.
    pub secrets: SecretsAs,
    /// The division into files.
    pub split: Split,
    /// The resources that are declared with their native id as `importId`.
    pub import_ids: ImportIds,
}

/// The resources that are declared with an `importId`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ImportIds {
    /// None of them.
    Never,
    /// Those that no stack manages yet.
    Unmanaged,
    /// All of them.
    All,
}

impl ExtractRequest<'_> {
    /// The `importId` to write for a resource, if any.
    pub fn import_id_of<'r>(&self, resource: &'r FoundResource) -> Option<&'r NativeId> {
        let is_imported = match self.import_ids {
            ImportIds::Never => false,
            ImportIds::Unmanaged => resource.managed_stack().is_none(),
            ImportIds::All => true,
        };
        if is_imported { resource.native_id.as_ref() } else { None }
    }

    /// The flags that a resource must set to keep its deletion policy. An unmanaged one inherits those of its stack.
    pub fn safeguards_of(&self, resource: &FoundResource) -> Safeguards {
        let Some(label) = resource.managed_stack() else { return Safeguards::default() };
        let stack = self.stacks.iter().find(|stack| *stack.label == *label);
        Safeguards::giving(resource.deletion_policy, stack.map_or_default(|stack| stack.safeguards))
    }
}

/// The classes of a schema package.
#[derive(Clone, Debug)]
pub struct PackageShapes {
    /// The name that the package is imported by, without `@`.
    pub name: String,
    /// The import prefix of its modules, such as `@aws/`.
    pub prefix: String,
    /// Its classes, narrowed to one version of its API if it has several.
    pub classes: Vec<ClassShape>,
}

impl PackageShapes {
    /// Returns the names of the packages that come from plugins: all except `@formae`.
    pub fn plugin_names(packages: &[Self]) -> Vec<String> {
        packages.iter().map(|package| package.name.clone()).filter(|name| name != platform::PACKAGE).collect()
    }
}

/// The placeholder for a secret. The secret itself is never written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SecretsAs {
    /// A value that must be given on the command line.
    #[default]
    Asked,
    /// The stored value. If there is none and the property's type has no placeholder for one, the value must be given
    /// on the command line.
    Kept,
}

/// The division of a forma into files.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Split {
    /// A single file.
    #[default]
    None,
    /// One for each stack.
    Stack,
    /// One for each resource type.
    Type,
}

/// A stack that exists.
#[derive(Clone, Debug, Default)]
pub struct FoundStack {
    /// Its name.
    pub label: Arc<str>,
    /// Its description.
    pub description: Option<String>,
    /// Its inline policies, and `{"$ref": "policy://…"}` for shared ones. `None` if it sets no policies.
    pub policies: Option<Vec<Json>>,
    /// The flags that its resources inherit.
    pub safeguards: Safeguards,
    /// Its outputs, none of which holds a secret.
    pub outputs: Vec<(Arc<str>, Expr)>,
}

/// A target that exists.
#[derive(Clone, Debug, PartialEq)]
pub struct FoundTarget {
    /// Its name.
    pub label: TargetName,
    /// The namespace of its resource types.
    pub namespace: Arc<str>,
    /// The plugin's configuration for this target.
    pub config: Observed,
    /// Whether resources are discovered there.
    pub discoverable: bool,
    /// The rule for removing its resources from the state when it is unreachable.
    pub reaping: Option<Json>,
    /// The name that the source gives to the place behind it.
    pub place: Option<String>,
}

/// A policy that has a name.
#[derive(Clone, Debug, PartialEq)]
pub struct FoundPolicy {
    /// Its name.
    pub label: Arc<str>,
    /// The policy in its JSON form.
    pub config: Json,
}

/// A resource that exists.
#[derive(Clone, Debug, PartialEq)]
pub struct FoundResource {
    /// Its name among those of its type in its stack.
    pub label: Label,
    /// Its type.
    pub type_name: TypeName,
    /// Its stack; `None` or [`UNMANAGED`] if it is unmanaged.
    pub stack: Option<Arc<str>>,
    /// Its target.
    pub target: TargetName,
    /// The API version of its target, if the schema has several.
    pub version: Option<String>,
    /// The provider's id.
    pub native_id: Option<NativeId>,
    /// The name of the group that the author put it in.
    pub group: Option<Arc<str>>,
    /// The label that it had before.
    pub alias: Option<Label>,
    /// Its replacement order, if one was declared.
    pub replace_order: Option<ReplaceOrder>,
    /// The objects that a rotation may replace, if the declaration says so.
    pub holds_only_secret: Option<crate::SecretHolders>,
    /// Whether the source says that no other resource has its object.
    pub is_distinct: bool,
    /// Whether it is protected or retained.
    pub deletion_policy: DeletionPolicy,
    /// Its `dependsOn` and `ignoreChanges`.
    pub lifecycle: formwork_core_model::Lifecycle,
    /// Its properties by the keys that the provider knows.
    pub properties: Observed,
    /// The values that are written out even in a secret property, since its plugin knows that they are no secret.
    pub public_texts: Vec<Json>,
    /// The comments above its declaration, each of whole sentences.
    pub notes: Vec<String>,
}

impl FoundResource {
    /// Returns its stack if it is managed.
    pub fn managed_stack(&self) -> Option<&str> {
        self.stack.as_deref().filter(|stack| *stack != UNMANAGED)
    }

    /// Whether it has a target. Platform resources have none.
    pub fn has_target(&self) -> bool {
        !self.target.as_str().is_empty()
    }

    /// Creates a report about the property at `path`, or about the whole resource if `path` is empty.
    pub fn report(&self, path: String, loss: Loss, message: impl Into<String>) -> Report {
        Report {
            label: self.label.as_str().to_owned(),
            type_name: Some(self.type_name.as_str().to_owned()),
            stack: self.stack.as_deref().map(str::to_owned),
            path,
            loss,
            message: message.into(),
        }
    }

    /// Whether a schema with this version, or without one, applies to the resource.
    pub fn is_of(&self, version: Option<&str>) -> bool {
        version.zip(self.version.as_deref()).is_none_or(|(version, own)| version == own)
    }
}

/// A forma that was written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Extracted {
    /// Its files, `main.pkl` first.
    pub files: Vec<ExtractedFile>,
    /// The omissions and differences.
    pub reports: Vec<Report>,
}

/// A file of a forma.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExtractedFile {
    /// Its path, relative to where the forma is; with `/`.
    pub path: String,
    /// Its text.
    pub text: String,
}

/// An omission or difference in an extract.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    /// The label of the resource, stack, target or policy.
    pub label: String,
    /// The type of a resource.
    pub type_name: Option<String>,
    /// The stack of a resource.
    pub stack: Option<String>,
    /// The wire path of the property. Empty if the report is about the whole object.
    pub path: String,
    /// The kind of omission or difference.
    pub loss: Loss,
    /// The reason, as a sentence without a full stop.
    pub message: String,
}

/// The kind of an omission or difference in an extract.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Loss {
    /// It is not in the forma.
    LeftOut,
    /// It is not in the forma, because its object could not be read.
    Unreadable,
    /// The object no longer exists.
    Gone,
    /// The property is not in the forma.
    PropertyLeftOut,
    /// A placeholder replaces a secret.
    Secret {
        /// The property that must be given on the command line, unless what the resource has is kept.
        flag: Option<String>,
    },
    /// It is written under another label.
    Renamed,
    /// It is written without its class.
    Untyped,
    /// The forma evaluates to another value than the source has.
    Differs,
    /// Applying the forma would replace it.
    WouldReplace,
    /// Applying the forma in reconcile mode would delete it.
    WouldDelete,
    /// The forma does not evaluate.
    Invalid,
}

impl Loss {
    /// Its name in the API.
    pub fn name(&self) -> &'static str {
        match self {
            Self::LeftOut => "left-out",
            Self::Unreadable => "unreadable",
            Self::Gone => "gone",
            Self::PropertyLeftOut => "property-left-out",
            Self::Secret { .. } => "secret",
            Self::Renamed => "renamed",
            Self::Untyped => "untyped",
            Self::Differs => "differs",
            Self::WouldReplace => "would-replace",
            Self::WouldDelete => "would-delete",
            Self::Invalid => "invalid",
        }
    }
}

/// Reports the managed resources that were left out of a stack which the forma does declare: reconciling would delete
/// them. `resources` may or may not include those that were left out.
pub fn deletions(reports: &[Report], resources: &[FoundResource]) -> Vec<Report> {
    let left_out = || reports.iter().filter(|report| report.loss == Loss::LeftOut);
    let gone: BTreeSet<_> = left_out()
        .map(|report| (report.stack.as_deref(), report.type_name.as_deref(), &*report.label))
        .collect();
    let is_written = |resource: &&FoundResource| {
        !gone.contains(&(
            resource.stack.as_deref(),
            Some(resource.type_name.as_str()),
            resource.label.as_str(),
        ))
    };
    let stacks: BTreeSet<&str> =
        resources.iter().filter(is_written).filter_map(FoundResource::managed_stack).collect();
    let deleted =
        left_out().filter(|report| report.stack.as_deref().is_some_and(|stack| stacks.contains(stack)));
    let message =
        "the extract lacks it, so `--mode reconcile` would delete it: add it, or use `--mode patch`";
    deleted
        .map(|report| Report {
            path: String::new(),
            loss: Loss::WouldDelete,
            message: message.to_owned(),
            ..report.clone()
        })
        .collect()
}
