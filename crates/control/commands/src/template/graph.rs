//! The dependency graph of a template, and the JSON Schema of templates.

use super::Templates;
use formwork_api::{Graph, GraphEdge, GraphNode};
use formwork_core_model::Json;
use formwork_services::error::ControlError;
use formwork_services::request::input::TemplateInput;
use futures_util::future::BoxFuture;

impl Templates {
    /// The JSON Schema of templates, with the types that exist here.
    pub fn schema(&self) -> Json {
        formwork_formation::template_schema(&*self.services.catalog)
    }

    /// The dependency graph of a template.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` with all of the template's errors.
    pub fn graph<'a>(&'a self, input: &'a TemplateInput) -> BoxFuture<'a, Result<Graph, ControlError>> {
        Box::pin(async move {
            let template = self.prepare(input).await?.template;
            let order =
                super::prepare::order(&template).map_err(|found| ControlError::invalid_template(&found))?;
            let graph = template.graph();
            let raw = &template.raw()["resources"];
            let nodes =
                order.order.iter().filter_map(|index| graph.get(*index)).map(|(label, ..)| GraphNode {
                    id: None,
                    stack: None,
                    logical_id: label.to_string(),
                    resource_type: raw[label.as_str()]["type"].as_str().unwrap_or_default().to_owned(),
                });
            let mut edges: Vec<_> = graph
                .iter()
                .flat_map(|(from, _, to)| to.iter().map(move |(to, _)| (from.to_string(), to.to_string())))
                .collect();
            let mut seen = std::collections::BTreeSet::new();
            edges.retain(|edge| seen.insert(edge.clone()));
            Ok(Graph {
                nodes: nodes.collect(),
                edges: edges.into_iter().map(|(from, to)| GraphEdge { from, to, kind: None }).collect(),
            })
        })
    }
}
