//! Evaluates a Pkl module into a [`Forma`]: the stacks, targets, policies and resources that it declares.
//!
//! Values are read from the running evaluation, not from rendered output, so that each keeps its source location. Keys,
//! transformations and schemas are computed by `@formae`, once for each class.
//!
//! # Terms
//!
//! - `Walk` is the pass that reads an evaluated forma and checks it. The submodules add its methods.

mod check;
mod classes;
mod contents;
mod expansion;
mod hints;
mod leaks;
mod lifecycle;
mod options;
mod outputs;
mod read;
mod references;
mod report;
mod resources;
mod shared;
mod sources;
mod stacks;
mod stopped;
mod targets;
pub(crate) mod thrown;
mod values;

pub(crate) use hints::conditional_names;
pub use report::detail_of;
pub use stopped::syntax_diagnostic;
pub(crate) use values::KEEP_STORED;

use crate::library::RandomValues;
use crate::{Expander, Forma};
use classes::Classes;
use formwork_core_model::{
    Children, Diagnostics, Json, Members, ProjectId, RefTarget, SourceMap, SourceNode, Span,
};
use formwork_forma_model::conceal::concealed;
use indexmap::IndexMap;
use pkl_core::{
    ClassHandle, DeserializeError, DetailedError, DetailedSession, Evaluator, Handle, ModuleSource, View,
};
use sources::Sources;
use std::collections::{HashMap, HashSet};
use std::path::Path as FilePath;
use std::sync::Arc;

/// The inputs for evaluating a forma.
#[derive(Clone, Copy, Debug)]
pub struct FormaRequest<'a> {
    /// The module.
    pub module: &'a ModuleSource,
    /// The directory that source locations are shown relative to.
    pub base: Option<&'a FilePath>,
    /// The project that references are within.
    pub project: &'a ProjectId,
    /// The record of the random values that host functions generated, if one is kept.
    pub drawn: Option<&'a RandomValues>,
    /// The expander that turns its sources into resources. Without it, a source is an error.
    pub expander: Option<&'a dyn Expander>,
}

/// Why evaluating a forma failed.
#[derive(Debug, thiserror::Error)]
pub enum FormaError {
    /// The module can't be evaluated.
    #[error(transparent)]
    Evaluate(Box<DetailedError>),
    /// The module is not a forma.
    #[error("the module neither amends nor extends `@formae/forma.pkl`, so it declares nothing")]
    NotAForma,
    /// Its declarations have errors.
    #[error("the forma has {} error(s)", .0.found.error_count())]
    Invalid(Box<Invalid>),
    /// The module's version of the `formae` package is incompatible.
    #[error("`{what}` in the module's `formae` package is not compatible with this Formwork")]
    Vocabulary {
        /// The incompatible part of the package.
        what: &'static str,
        /// The cause.
        #[source]
        source: Option<DeserializeError>,
    },
}

/// The errors in a forma, with the sources needed to display them.
#[derive(Debug)]
pub struct Invalid {
    /// The errors and warnings.
    pub found: Diagnostics,
    /// The files that they were found in.
    pub source_map: SourceMap,
}

/// Evaluates a module, and returns its forma and any warnings.
///
/// # Errors
/// The module is not a forma, cannot be evaluated or is invalid. As many errors as possible are reported
/// together.
pub fn evaluate(
    evaluator: &Evaluator,
    request: &FormaRequest<'_>,
) -> Result<(Forma, Diagnostics), FormaError> {
    let (forma, found) = evaluate_partly(evaluator, request)?;
    if found.has_errors() {
        let source_map = concealed(Arc::unwrap_or_clone(forma.source_map));
        return Err(FormaError::Invalid(Box::new(Invalid { found, source_map })));
    }
    Ok((forma, found))
}

/// Like [`evaluate`], except that values with errors are left out and the rest is returned with the
/// diagnostics.
pub(crate) fn evaluate_partly(
    evaluator: &Evaluator,
    request: &FormaRequest<'_>,
) -> Result<(Forma, Diagnostics), FormaError> {
    in_session(evaluator, request.module, |session| Walk::run(session, request))
}

/// Returns the properties that can be passed on the command line, by name, without evaluating the rest of the
/// forma.
///
/// # Errors
/// They can't be evaluated.
pub fn properties(
    evaluator: &Evaluator,
    module: &ModuleSource,
) -> Result<IndexMap<Arc<str>, Json>, FormaError> {
    in_session(evaluator, module, |session| {
        let contents = contents_of(session)?;
        properties_of(session, contents)
    })
}

/// Evaluates a module, and reads from it.
fn in_session<T: Send>(
    evaluator: &Evaluator,
    module: &ModuleSource,
    read: impl FnOnce(&mut DetailedSession<'_, '_>) -> Result<T, Stop> + Send,
) -> Result<T, FormaError> {
    let read = evaluator.detailed_session(module, |session| match read(session) {
        Ok(value) => Ok(Ok(value)),
        Err(Stop::Evaluate(error)) => Err(*error),
        Err(Stop::Refused(error)) => Ok(Err(error)),
    });
    read.map_err(|error| FormaError::Evaluate(Box::new(error)))?
}

/// The object through which `forma.pkl` exposes its contents to the host.
fn contents_of(session: &mut DetailedSession<'_, '_>) -> Result<Handle, Stop> {
    session.find_property(session.module(), "$contents")?.ok_or(Stop::Refused(FormaError::NotAForma))
}

/// Why a walk ends early.
enum Stop {
    Evaluate(Box<DetailedError>),
    Refused(FormaError),
}

impl From<DetailedError> for Stop {
    fn from(error: DetailedError) -> Self {
        Self::Evaluate(Box::new(error))
    }
}

impl Stop {
    /// The error for a part of `@formae` that is missing, or is of an unexpected kind.
    fn unexpected(what: &'static str) -> Self {
        Self::Refused(FormaError::Vocabulary { what, source: None })
    }
}

/// A resource after the first pass, whose properties have not been read yet.
struct ResourceHead {
    value: Handle,
    class: ClassHandle,
    span: Span,
    label: Arc<str>,
    type_name: Arc<str>,
    stack: Option<Arc<str>>,
    target: Option<Arc<str>>,
}

/// A resource's stack, and whether it uses the forma's default because it sets none.
type StackAssignment = (Option<Arc<str>>, bool);

/// The state of one walk through an evaluated forma, which converts ("lowers") its Pkl values to a [`Forma`].
struct Walk<'w, 's, 'ir> {
    session: &'w mut DetailedSession<'s, 'ir>,
    project: &'w ProjectId,
    drawn: Option<&'w RandomValues>,
    expander: Option<&'w dyn Expander>,
    contents: Handle,
    classes: Classes,
    sources: Sources,
    leaks: leaks::Leaks,
    found: Diagnostics,
    /// The diagnostics already reported, since one error may be reached by several paths.
    reported: HashSet<(Option<formwork_core_model::SourceRange>, String)>,
    /// The stacks of resources by their type and label, and whether each is the forma's default one.
    stacks: HashMap<(Arc<str>, Arc<str>), Vec<StackAssignment>>,
    default_stack: Option<Arc<str>>,
    default_target: Option<Arc<str>>,
    /// Targets whose configuration has not been read yet.
    pending: Vec<(Handle, Span)>,
    /// The declared stacks, whose outputs are read once the resources are known.
    stack_values: Vec<Handle>,
    /// The `formae.Source`s that have not been expanded yet.
    listed_sources: Vec<(Handle, Span)>,
    /// The resources of each expanded source, by its label.
    source_resources: HashMap<Arc<str>, Vec<RefTarget>>,
    /// Whether a source has an error, or was skipped because of another.
    has_unexpanded_source: bool,
    /// The stack of a chart whose resources are not known yet.
    unrendered_in: Option<Arc<str>>,
    /// Whether an item of the listing has an error that keeps its label from being known.
    has_failed_item: bool,
    nodes: Nodes,
    defaults: formwork_forma_model::ClassDefaults,
    /// For each field around the current value, the code of the class default that it amends or replaces.
    amended_defaults: Vec<Option<pkl_core::CodeSpan>>,
    hints: hints::Hints,
}

/// The source locations of a forma's declarations, by kind.
#[derive(Default)]
struct Nodes {
    stacks: Vec<SourceNode>,
    targets: Vec<SourceNode>,
    policies: Vec<SourceNode>,
    resources: Vec<SourceNode>,
    resolvables: Vec<SourceNode>,
    outputs: SourceNode,
}

impl Nodes {
    /// Builds the root of the source map, with the same structure as the forma's JSON form.
    fn into_root(self) -> SourceNode {
        let list = |name: &str, nodes| {
            let node = SourceNode { children: Children::Array(nodes), ..SourceNode::default() };
            (Arc::from(name), node)
        };
        let members = vec![
            list("Stacks", self.stacks),
            list("Targets", self.targets),
            list("Policies", self.policies),
            list("Resources", self.resources),
            list("Resolvables", self.resolvables),
            (Arc::from("Outputs"), self.outputs),
        ];
        SourceNode { children: Children::Object(Members::from(members)), ..SourceNode::default() }
    }
}

/// Reads the forma's input variables, by name.
fn properties_of(
    session: &mut DetailedSession<'_, '_>,
    contents: Handle,
) -> Result<IndexMap<Arc<str>, Json>, Stop> {
    let rendered = session.property(contents, "renderedProperties")?;
    match session.view(rendered)? {
        View::Null => Ok(IndexMap::new()),
        _ => read::exported(session, rendered, "properties"),
    }
}

/// A source map node without children.
fn node(span: Span) -> SourceNode {
    SourceNode { span, ..SourceNode::default() }
}

/// The named children of a source map node.
fn children<'a>(nodes: impl IntoIterator<Item = (&'a str, SourceNode)>) -> Children {
    Children::Object(nodes.into_iter().map(|(name, node)| (Arc::from(name), node)).collect())
}
