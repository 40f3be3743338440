//! Sources: entries of a forma that stand for many resources, such as a folder of Kubernetes manifests. This file has
//! the interfaces through which they are expanded into resources.
//!
//! **Architecture invariant:** a source is expanded while its forma is evaluated, on the client. A [`Forma`](crate::Forma)
//! has only the resulting resources, so a server reads no file and runs no program for a caller.

use crate::{Safeguards, Target, TypeSchema};
use formwork_core_model::{Diagnostic, Expr, Json, Label, NativeId, Path, PathPattern, ReplaceOrder};
use std::fmt::Debug;
use std::sync::Arc;

/// Turns sources into resources.
pub trait Expander: Debug + Send + Sync {
    /// Expands one source. The call blocks. Equal calls give equal results, since a forma may be evaluated several times.
    fn expand(&self, call: &SourceCall<'_>) -> Expansion;
}

/// A source as its forma declares it.
#[derive(Clone, Copy, Debug)]
pub struct SourceCall<'a> {
    /// The name of the code that understands its settings.
    pub renderer: &'a str,
    /// Its label.
    pub label: &'a str,
    /// The stack of its resources.
    pub stack: &'a str,
    /// Its properties that are not hidden.
    pub settings: &'a Expr,
    /// The configuration of its target, if the forma declares that.
    pub target_config: Option<&'a Expr>,
    /// Its target, and the other resources there.
    pub expansion_context: ExpansionContext<'a>,
}

/// The place of a source's resources.
#[derive(Clone, Copy, Debug, Default)]
pub struct ExpansionContext<'a> {
    /// The label of its target.
    pub target: &'a str,
    /// That target, if the forma declares it.
    pub declared_target: Option<&'a Target>,
    /// The label that its stack had before.
    pub stack_alias: Option<&'a str>,
    /// The properties of the forma's other resources at that target, of the type that the source has an [`Interest`] in.
    pub planned: &'a [Expr],
    /// The way to ask about the target. A command that stays offline has none.
    pub reader: Option<&'a dyn TargetReader>,
    /// The parts of its settings that look plain, but depend on a secret variable. Only the evaluation that protects those
    /// variables finds them, and any other one follows it, so an expander must remember them.
    pub secret_settings: &'a [Path],
}

/// The server's knowledge of a source's target. Each question is sent once, however many sources and evaluations ask it.
pub trait TargetReader: Debug + Send + Sync {
    /// Looks up the target's [capabilities](crate::Lookup::names_capabilities), which have this type.
    fn capabilities(&self, call: &SourceCall<'_>, type_name: &str) -> TargetAnswer;

    /// The capabilities that the source's stack was last applied with; `None` if they are not known.
    fn applied_capabilities(&self, call: &SourceCall<'_>, type_name: &str) -> Option<Json>;

    /// Adds the capabilities that a source was expanded with to the forma's lookups. If they are a guess, a plan may
    /// delete none of its resources.
    fn record(&self, call: &SourceCall<'_>, type_name: &str, values: Json, is_guess: bool);

    /// Adds to that record an object which the source leaves out only because it exists. A plan may not delete it.
    fn rely_on(&self, call: &SourceCall<'_>, type_name: &str, native_id: &str);

    /// The properties of the resources that the source's stack has at its target, or from this source at any, by their
    /// type and the start of their ids. `None` if they cannot be listed.
    fn stored(&self, call: &SourceCall<'_>, type_name: &str, id_prefix: &str) -> Option<Vec<Json>>;

    /// The resources that the source's stack has from this source. `None` if they cannot be listed.
    fn own_resources(&self, call: &SourceCall<'_>) -> Option<Vec<StoredResource>>;

    /// Reads a data source that [serves sources](crate::Lookup::serves_sources) at the source's target. The forma does
    /// not record the answer.
    fn look_up(&self, call: &SourceCall<'_>, type_name: &str, arguments: Json) -> TargetAnswer;

    /// Whether the evaluation repeats the last one with dummy values for secrets, and so can ask nothing new.
    fn is_repeating(&self) -> bool;
}

/// A resource in the state.
#[derive(Clone, Debug)]
pub struct StoredResource {
    /// Its type.
    pub type_name: String,
    /// Its properties as they were last applied, with masks for their secrets.
    pub properties: Json,
}

/// The outcome of a source's lookup.
#[derive(Clone, Debug)]
pub enum TargetAnswer {
    /// The plugin's answer.
    Values(Json),
    /// The reason why there is none.
    Failed(String),
    /// The server has no such lookup.
    Unsupported,
}

/// The dependence of an expansion on the forma's other resources.
pub trait Interest: Debug + Send + Sync {
    /// The type of those resources.
    fn type_name(&self) -> &str;

    /// Whether the source must be expanded again, with these as its [`ExpansionContext::planned`].
    fn is_outdated_by(&self, planned: &[Expr]) -> bool;
}

/// The result of expanding a source.
#[derive(Debug, Default)]
pub struct Expansion {
    /// Its resources. They do not count if there is an error.
    pub resources: Vec<Expanded>,
    /// Errors and warnings. One without a place is shown at its path in the source's settings.
    pub found: Vec<Diagnostic>,
    /// Its dependence on other resources. With those, an error may go away.
    pub interest: Option<Box<dyn Interest>>,
    /// Its lookups of objects.
    pub seen: crate::observers::Observations,
}

/// A resource of a source. Its stack, target and group are those of the source.
#[derive(Debug)]
pub struct Expanded {
    /// Its label.
    pub label: Label,
    /// The label that it had before.
    pub alias: Option<Label>,
    /// The schema of its type.
    pub schema: Arc<TypeSchema>,
    /// Whether other resources of the forma may have its object.
    pub sharing: Sharing,
    /// Its properties.
    pub properties: Expr,
    /// Its `protect` and `retain`.
    pub safeguards: Safeguards,
    /// The existing object that it imports.
    pub import_id: Option<NativeId>,
    /// Its replacement order.
    pub replace_order: Option<ReplaceOrder>,
    /// The paths whose changes are ignored.
    pub ignore_changes: Vec<PathPattern>,
    /// The positions of the source's other resources that it depends on.
    pub after: Vec<usize>,
    /// Where it is written, if that is in a file.
    pub origin: Option<Origin>,
}

/// The claim of a source's resource to its object. Of the resources that have one type, target and identifier, the one
/// with the first of these values stands for the others that are shared.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Sharing {
    /// The object is its own.
    None,
    /// The source needs the object to exist, and has properties for it in case it is missing.
    Described,
    /// The source only needs the object to exist.
    Bare,
}

/// The start of a declaration in a file that is not Pkl. The file may hold secrets, so its text is never kept.
#[derive(Debug)]
pub struct Origin {
    /// The file's name, as messages show it.
    pub file: Arc<str>,
    /// The line, from 1.
    pub line: usize,
    /// One line that messages show in place of the file's text.
    pub summary: String,
}
