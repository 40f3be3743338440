//! A template whose shape has been checked.

use crate::Document;
use crate::constraint::Constraints;
use crate::expression::Form;
use formwork_core_model::setting_names::is_plain_header_at;
use formwork_core_model::{Catalog, DeletionPolicy, Expr, Json, Label, Path, SourceMap, TypeName, mask};
use indexmap::IndexMap;
use std::sync::Arc;

/// A template whose structure has been checked. Its document is stored and returned verbatim.
#[derive(Clone, Debug)]
pub struct Template {
    pub(crate) document: Document,
    pub(crate) parameters: IndexMap<Arc<str>, Parameter>,
    pub(crate) resources: IndexMap<Label, Declaration>,
}

/// A resource in the dependency graph: its label, its path, and its dependencies with the path that declares each.
pub type GraphNode = (Label, Path, Vec<(Label, Path)>);

/// A declared parameter.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Parameter {
    /// The value where none is supplied.
    pub default: Option<Arc<str>>,
    /// Its description.
    pub description: Option<Arc<str>>,
    /// Whether its value is sensitive.
    pub no_echo: bool,
    /// Whether an update that omits it keeps the previous value.
    pub use_previous_value: bool,
    /// The constraints on its values.
    pub constraints: Constraints,
    /// Whether a resource, an output or the metadata uses it. One that nothing uses is never
    /// required.
    pub used: bool,
}

/// A declared resource, less its properties: those stay in the document.
#[derive(Clone, Debug)]
pub(crate) struct Declaration {
    pub(crate) type_name: TypeName,
    pub(crate) deletion_policy: DeletionPolicy,
    /// The target that it names, and where.
    pub(crate) target: Option<(Label, Path)>,
    /// Explicit dependencies on resources that exist, and where each is declared.
    pub(crate) depends_on: Vec<(Label, Path)>,
    /// The paths whose changes it ignores.
    pub(crate) ignore_changes: Vec<formwork_core_model::PathPattern>,
    /// Resources that its properties refer to, and where.
    pub(crate) refers_to: Vec<(Label, Path)>,
    /// Whether its properties use a parameter, and so must be checked again with its value.
    pub(crate) parametrised: bool,
}

impl Template {
    /// The declared parameters, in the order of their declaration.
    pub fn parameters(&self) -> &IndexMap<Arc<str>, Parameter> {
        &self.parameters
    }

    /// The template verbatim.
    pub fn raw(&self) -> &Json {
        &self.document.value
    }

    /// The source location of each value.
    pub fn source(&self) -> &Arc<SourceMap> {
        &self.document.source
    }

    /// The declared resources with their types, in the order of their declaration.
    pub fn resources(&self) -> impl ExactSizeIterator<Item = (&Label, &TypeName)> {
        self.resources.iter().map(|(label, declaration)| (label, &declaration.type_name))
    }

    /// The dependency graph, in order of declaration: explicit `depends_on`, refs, logical ids in subs, and targets.
    /// Every edge leads to an existing resource. The planner reports self-references and cycles.
    pub fn graph(&self) -> Vec<GraphNode> {
        let resources = resources_path();
        self.resources
            .iter()
            .map(|(label, declaration)| {
                let edges = [&declaration.depends_on, &declaration.refers_to].into_iter().flatten();
                let edges = edges.chain(&declaration.target).cloned().collect();
                (label.clone(), resources.key(label.as_str()), edges)
            })
            .collect()
    }

    /// The template as shown to readers of the formation. Each secret write-only property becomes
    /// `{"no_echo": true}`, and so does a literal at a path that the type marks as a credential. Expressions and plain
    /// headers, such as `Content-Type`, stay readable.
    pub fn credentials_masked(&self, catalog: &dyn Catalog) -> Json {
        let mut masked = self.document.value.clone();
        for (label, declaration) in &self.resources {
            let Some(rules) = catalog.get(&declaration.type_name) else { continue };
            let path = resources_path().key(label.as_str()).key("properties");
            let Some(properties) = path.get_mut(&mut masked).filter(|value| value.is_object()) else {
                continue;
            };
            for (name, property) in &rules.schema().properties {
                let is_hidden = property.hint.write_only && !rules.not_secret().contains(&Path::of([name]));
                if let Some(value) = properties.get_mut(&**name)
                    && (is_hidden || (property.hint.opaque && !is_reference_expression(value)))
                {
                    *value = mask();
                }
            }
            // The type's rules may name further secrets, at any depth.
            let places = rules.sensitive(&Expr::Plain(properties.clone()));
            for place in places.iter().filter(|place| !is_plain_header_at(place)) {
                if let Some(value) = place.get_mut(properties).filter(|value| !is_reference_expression(value))
                {
                    *value = mask();
                }
            }
        }
        masked
    }
}

/// Whether a value is an expression that stands for something else, rather than for its own text.
pub(crate) fn is_reference_expression(value: &Json) -> bool {
    match Form::from_value(value) {
        Form::Ref(_) | Form::Param(_) | Form::RefAttr(_) => true,
        Form::Sub(text) => text.contains("${"),
        Form::Data | Form::Plain | Form::Literal(_) => false,
    }
}

/// `resources`
pub(crate) fn resources_path() -> Path {
    Path::of(["resources"])
}

/// `parameters.<name>`
pub(crate) fn parameter_path(name: &str) -> Path {
    Path::of(["parameters", name])
}
