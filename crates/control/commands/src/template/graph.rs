//! The dependency graph of a template, and the JSON Schema of templates.

use super::Templates;
use formwork_core_model::Json;
use formwork_services::error::ControlError;
use formwork_services::request::input::TemplateInput;
use futures_util::future::BoxFuture;

/// A dependency graph, in the order of creation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GraphView {
    /// The resources.
    pub nodes: Vec<GraphNodeView>,
    /// The dependencies.
    pub edges: Vec<GraphEdgeView>,
}

/// A resource.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GraphNodeView {
    /// Its logical id.
    pub label: String,
    /// Its type.
    pub resource_type: String,
}

/// A dependency of one resource on another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GraphEdgeView {
    /// The logical id of the dependent.
    pub from: String,
    /// The logical id of its dependency.
    pub to: String,
}

impl Templates {
    /// The JSON Schema of templates, with the types that exist here.
    pub fn schema(&self) -> Json {
        formwork_formation::template_schema(&*self.services.catalog)
    }

    /// The dependency graph of a template.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` with all of the template's errors.
    pub fn graph<'a>(&'a self, input: &'a TemplateInput) -> BoxFuture<'a, Result<GraphView, ControlError>> {
        Box::pin(async move {
            let template = self.prepare(input).await?.template;
            let order =
                super::prepare::order(&template).map_err(|found| ControlError::invalid_template(&found))?;
            let graph = template.graph();
            let raw = &template.raw()["resources"];
            let nodes =
                order.order.iter().filter_map(|index| graph.get(*index)).map(|(label, ..)| GraphNodeView {
                    label: label.to_string(),
                    resource_type: raw[label.as_str()]["type"].as_str().unwrap_or_default().to_owned(),
                });
            let mut edges: Vec<_> = graph
                .iter()
                .flat_map(|(from, _, to)| to.iter().map(move |(to, _)| (from.to_string(), to.to_string())))
                .collect();
            let mut seen = std::collections::BTreeSet::new();
            edges.retain(|edge| seen.insert(edge.clone()));
            Ok(GraphView {
                nodes: nodes.collect(),
                edges: edges.into_iter().map(|(from, to)| GraphEdgeView { from, to }).collect(),
            })
        })
    }
}
