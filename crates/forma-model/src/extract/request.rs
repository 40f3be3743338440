//! What is to be written, and what came of it.

use super::{ClassShape, Observed};
use crate::platform;
use formwork_model::{Json, Label, NativeId, ReplaceOrder, TargetName, TypeName};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The stack of what nobody is in charge of.
pub const UNMANAGED: &str = "$unmanaged";

/// What exists, and how it is to be written.
#[derive(Clone, Debug)]
pub struct ExtractRequest<'a> {
    /// What is known of the resources' classes.
    pub packages: &'a [PackageShapes],
    /// What modules write before `formae.pkl` when they import it: `@formae/`.
    pub formae: &'a str,
    /// The stacks. One that a resource is in but is not here is named as existing already.
    pub stacks: &'a [FoundStack],
    /// The targets. One that a resource is on but is not here is named as existing already.
    pub targets: &'a [FoundTarget],
    /// The policies that have names.
    pub policies: &'a [FoundPolicy],
    /// The resources.
    pub resources: &'a [FoundResource],
    /// The name of the stack for resources that nobody is in charge of.
    pub new_stack: &'a str,
    /// What stands for a secret.
    pub secrets: SecretsAs,
    /// In how many files.
    pub split: Split,
}

/// What is known of a schema package's classes.
#[derive(Clone, Debug)]
pub struct PackageShapes {
    /// The name that the package is imported by, without `@`.
    pub name: String,
    /// What modules write before the path of one of its modules: `@aws/`.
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

/// What stands for a secret, which is never in the text.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SecretsAs {
    /// A value that must be given on the command line.
    #[default]
    Asked,
    /// The stored value. Where there is none and the property's type has no placeholder for one, it is asked for.
    Kept,
}

/// In how many files a forma is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Split {
    /// One.
    #[default]
    None,
    /// One for each stack.
    Stack,
    /// One for each resource type.
    Type,
}

/// A stack that exists.
#[derive(Clone, Debug, PartialEq)]
pub struct FoundStack {
    /// Its name.
    pub label: Arc<str>,
    /// What it is for.
    pub description: Option<String>,
    /// Its own policies, and `{"$ref": "policy://…"}` for those that it shares; `None` if nothing is said.
    pub policies: Option<Vec<Json>>,
}

/// A target that exists.
#[derive(Clone, Debug, PartialEq)]
pub struct FoundTarget {
    /// Its name.
    pub label: TargetName,
    /// The namespace of the types that can be there.
    pub namespace: Arc<str>,
    /// What the plugin must know to reach it.
    pub config: Observed,
    /// Whether resources are discovered there.
    pub discoverable: bool,
    /// When its resources are given up if it can't be reached.
    pub reaping: Option<Json>,
}

/// A policy that has a name.
#[derive(Clone, Debug, PartialEq)]
pub struct FoundPolicy {
    /// Its name.
    pub label: Arc<str>,
    /// The policy as a forma puts it out.
    pub config: Json,
}

/// A resource that exists.
#[derive(Clone, Debug, PartialEq)]
pub struct FoundResource {
    /// Its name among those of its type in its stack.
    pub label: Label,
    /// Its type.
    pub type_name: TypeName,
    /// Its stack; `None` or [`UNMANAGED`] if nobody is in charge of it.
    pub stack: Option<Arc<str>>,
    /// Its target.
    pub target: TargetName,
    /// The version of the API that its target speaks, if the schema has several.
    pub version: Option<String>,
    /// The provider's id.
    pub native_id: Option<NativeId>,
    /// A name that groups resources as their author likes.
    pub group: Option<Arc<str>>,
    /// The label that it had before.
    pub alias: Option<Label>,
    /// What comes first when it is replaced, if that is said.
    pub replace_order: Option<ReplaceOrder>,
    /// Its properties by the keys that the provider knows.
    pub properties: Observed,
}

impl FoundResource {
    /// Its stack, if somebody is in charge of it.
    pub fn managed_stack(&self) -> Option<&str> {
        self.stack.as_deref().filter(|stack| *stack != UNMANAGED)
    }

    /// Whether it lives at a target, as those of the platform do not.
    pub fn has_target(&self) -> bool {
        !self.target.as_str().is_empty()
    }

    /// A report on the property at a path; on all of it if that is empty.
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

    /// Whether a schema of this version, or of none, can be its own.
    pub fn is_of(&self, version: Option<&str>) -> bool {
        version.zip(self.version.as_deref()).is_none_or(|(version, own)| version == own)
    }
}

/// A forma that was written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Extracted {
    /// Its files, `main.pkl` first.
    pub files: Vec<ExtractedFile>,
    /// What it does not tell, or not as it is.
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

/// Something that a forma does not tell, or not as it is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    /// What the thing is called: the label of a resource, stack, target or policy.
    pub label: String,
    /// The type of a resource.
    pub type_name: Option<String>,
    /// The stack of a resource.
    pub stack: Option<String>,
    /// Which property it is about, by its wire path; empty if the whole thing.
    pub path: String,
    /// What became of it.
    pub loss: Loss,
    /// Why, as a sentence without a full stop.
    pub message: String,
}

/// What became of something that can't be told.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Loss {
    /// It is not in the forma.
    LeftOut,
    /// The property is not in the forma.
    PropertyLeftOut,
    /// A placeholder is there.
    Secret {
        /// The property that must be given on the command line, unless what the resource has is kept.
        flag: Option<String>,
    },
    /// It is told with another label.
    Renamed,
    /// It is told, but not by its class.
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

/// The managed resources that are left out of a stack which the forma declares with others: reconciling deletes them.
/// `resources` may or may not have those that are left out.
pub fn deletions(reports: &[Report], resources: &[FoundResource]) -> Vec<Report> {
    let left_out = || reports.iter().filter(|report| report.loss == Loss::LeftOut);
    let gone: BTreeSet<_> =
        left_out().map(|it| (it.stack.as_deref(), it.type_name.as_deref(), &*it.label)).collect();
    let is_written = |it: &&FoundResource| {
        !gone.contains(&(it.stack.as_deref(), Some(it.type_name.as_str()), it.label.as_str()))
    };
    let stacks: BTreeSet<&str> =
        resources.iter().filter(is_written).filter_map(FoundResource::managed_stack).collect();
    let deleted = left_out().filter(|it| it.stack.as_deref().is_some_and(|stack| stacks.contains(stack)));
    let message =
        "the extract lacks it, so `--mode reconcile` would delete it: add it, or use `--mode patch`";
    deleted
        .map(|it| Report {
            path: String::new(),
            loss: Loss::WouldDelete,
            message: message.to_owned(),
            ..it.clone()
        })
        .collect()
}
