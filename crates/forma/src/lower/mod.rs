//! Evaluates a module into a [`Forma`].
//!
//! Values are read from the running evaluation, not from rendered output, so that each keeps its source location. Keys,
//! transformations and schemas are computed by `@formae`, once for each class.

mod check;
mod classes;
mod contents;
mod options;
mod references;
mod report;
mod resources;
mod sources;
mod stacks;
mod stopped;
mod targets;
mod values;

pub(crate) use values::KEEP_STORED;

use crate::Forma;
use crate::library::Drawn;
use classes::Classes;
use formwork_forma_model::conceal::concealed;
use formwork_model::{Children, Diagnostics, Json, Members, ProjectId, SourceMap, SourceNode, Span};
use indexmap::IndexMap;
use pkl_core::{
    ClassHandle, DeserializeError, Error, Evaluator, Handle, ModuleSource, Session, View, from_tree,
};
use sources::Sources;
use std::collections::{HashMap, HashSet};
use std::path::Path as FilePath;
use std::sync::Arc;

/// What is evaluated, and for whom.
#[derive(Clone, Copy, Debug)]
pub struct FormaRequest<'a> {
    /// The module.
    pub module: &'a ModuleSource,
    /// The directory that places are shown relative to.
    pub base: Option<&'a FilePath>,
    /// The project that references are within.
    pub project: &'a ProjectId,
    /// What the functions of the host drew by chance, if they note it.
    pub drawn: Option<&'a Drawn>,
}

/// Why a forma can't be had.
#[derive(Debug, thiserror::Error)]
pub enum FormaError {
    /// The module can't be evaluated.
    #[error(transparent)]
    Evaluate(Box<Error>),
    /// The module is none that declares anything.
    #[error("the module neither amends nor extends `@formae/forma.pkl`, so it declares nothing")]
    NotAForma,
    /// What it declares is wrong.
    #[error("the forma has {} error(s)", .0.found.error_count())]
    Invalid(Box<Invalid>),
    /// The module's version of the vocabulary isn't one that this program knows.
    #[error("`{what}` in the module's `formae` package is not compatible with this Formwork")]
    Vocabulary {
        /// The part of the vocabulary.
        what: &'static str,
        /// What is wrong with it.
        #[source]
        source: Option<DeserializeError>,
    },
}

/// What is wrong with a forma.
#[derive(Debug)]
pub struct Invalid {
    /// What.
    pub found: Diagnostics,
    /// The files that it was found in.
    pub source_map: SourceMap,
}

/// What a module declares.
///
/// # Errors
/// All that is wrong with it, as far as it can be evaluated.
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

/// The same, except that values with errors are left out and the rest is returned with the diagnostics.
pub(crate) fn evaluate_partly(
    evaluator: &Evaluator,
    request: &FormaRequest<'_>,
) -> Result<(Forma, Diagnostics), FormaError> {
    let lowered = evaluator.session(request.module, |session| match Walk::run(session, request) {
        Ok(lowered) => Ok(lowered),
        Err(Stop::Evaluate(error)) => Err(*error),
        Err(Stop::Refused(error)) => Ok(Err(error)),
    });
    lowered.map_err(|error| FormaError::Evaluate(Box::new(error)))?
}

/// The values that can be given on the command line, by name, without looking at anything else.
///
/// # Errors
/// They can't be evaluated.
pub fn properties(
    evaluator: &Evaluator,
    module: &ModuleSource,
) -> Result<IndexMap<Arc<str>, Json>, FormaError> {
    let read = evaluator.session(module, |session| {
        let root = session.module();
        let Some(contents) = session.find_property(root, CONTENTS)? else {
            return Ok(Err(FormaError::NotAForma));
        };
        match properties_of(session, contents) {
            Ok(properties) => Ok(Ok(properties)),
            Err(Stop::Evaluate(error)) => Err(*error),
            Err(Stop::Refused(error)) => Ok(Err(error)),
        }
    });
    read.map_err(|error| FormaError::Evaluate(Box::new(error)))?
}

/// The property in which `forma.pkl` shows what it has to those who apply it.
const CONTENTS: &str = "$contents";

/// Why a walk ends early.
enum Stop {
    Evaluate(Box<Error>),
    Refused(FormaError),
}

impl From<Error> for Stop {
    fn from(error: Error) -> Self {
        Self::Evaluate(Box::new(error))
    }
}

impl Stop {
    fn unexpected(what: &'static str) -> Self {
        Self::Refused(FormaError::Vocabulary { what, source: None })
    }

    fn shape(what: &'static str) -> impl FnOnce(DeserializeError) -> Self {
        move |source| Self::Refused(FormaError::Vocabulary { what, source: Some(source) })
    }
}

/// A resource that was found but not looked into.
struct Found {
    value: Handle,
    class: ClassHandle,
    span: Span,
    label: Arc<str>,
    type_name: Arc<str>,
    stack: Option<Arc<str>>,
    target: Option<Arc<str>>,
}

/// A resource's stack, and whether it is its forma's default one because nothing is said.
type Whereabouts = (Option<Arc<str>>, bool);

/// A walk through one forma.
struct Walk<'w, 's, 'ir> {
    session: &'w mut Session<'s, 'ir>,
    project: &'w ProjectId,
    drawn: Option<&'w Drawn>,
    contents: Handle,
    classes: Classes,
    sources: Sources,
    found: Diagnostics,
    /// What was reported already: one mistake may be met on many ways.
    reported: HashSet<(Option<formwork_model::Place>, String)>,
    /// The stacks of resources by their type and label, and whether each is the forma's default one.
    stacks: HashMap<(Arc<str>, Arc<str>), Vec<Whereabouts>>,
    default_stack: Option<Arc<str>>,
    default_target: Option<Arc<str>>,
    /// Targets whose configuration was not looked at yet.
    pending: Vec<(Handle, Span)>,
    /// The declared stacks, whose outputs are read once the resources are known.
    stack_values: Vec<Handle>,
    nodes: Nodes,
}

/// The places of what a forma declares, by kind.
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

fn properties_of(session: &mut Session<'_, '_>, contents: Handle) -> Result<IndexMap<Arc<str>, Json>, Stop> {
    let rendered = session.property(contents, "renderedProperties")?;
    match session.view(rendered)? {
        View::Null => Ok(IndexMap::new()),
        _ => from_tree(&session.export(rendered)?).map_err(Stop::shape("properties")),
    }
}

fn node(span: Span) -> SourceNode {
    SourceNode { span, ..SourceNode::default() }
}

fn children<'a>(nodes: impl IntoIterator<Item = (&'a str, SourceNode)>) -> Children {
    Children::Object(nodes.into_iter().map(|(name, node)| (Arc::from(name), node)).collect())
}
