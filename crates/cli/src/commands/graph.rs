//! `graph`: prints the dependency graph of a forma or a template.

use super::request::{required_template, template_in};
use crate::args::{Graph, GraphFormat};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::Session;
use crate::ui::graph;
use formwork_api::HttpMethod;
use serde_json::json;

pub(crate) async fn run(session: &Session, arguments: &Graph) -> Result<Exit, CommandError> {
    if let Some(file) = arguments.forma() {
        return super::forma::graph(session, arguments, file).await;
    }
    let source = match &arguments.file {
        Some(file) => template_in(file)?,
        None => required_template(&arguments.template)?,
    };
    let body = json!({ "template": source.text });
    let answer = session.client().request(HttpMethod::Post, "/formations/graph", &[], Some(&body)).await;
    let answer =
        answer.map_err(|error| CommandError::from(error).in_source(Some(source)))?.body.unwrap_or_default();
    if arguments.format == GraphFormat::Json {
        crate::ui::json::print(&answer)?;
        return Ok(Exit::Done);
    }
    let graph: formwork_api::Graph = formwork_api::view::decode(&answer)?;
    crate::ui::json::print_text(&graph::render(&graph, arguments.format))?;
    Ok(Exit::Done)
}
