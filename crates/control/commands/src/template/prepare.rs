//! Parses and checks a template, and lowers it: converts it, with its parameters, to a desired state.

use super::Templates;
use formwork_core_model::{
    Desired, Diagnostic, Diagnostics, EdgeKind, ErrorCode, Json, Label, StackId, StackKey,
};
use formwork_formation::{
    LowerRequest, Supplied, Template, check, invalid_parameters, lower, missing_parameters,
    unknown_parameters,
};
use formwork_planner::{GraphEdge, GraphNode};
use formwork_services::error::ControlError;
use formwork_services::request::input::TemplateInput;

/// A template that was parsed and passed its checks.
#[derive(Debug)]
pub(crate) struct CheckedTemplate {
    pub(crate) template: Template,
    pub(crate) warnings: Vec<Diagnostic>,
    /// The template of a revision, if `template` also has the properties that the return to it resets.
    pub(crate) verbatim: Option<Json>,
}

impl CheckedTemplate {
    /// The template that the formation stores.
    pub(crate) fn to_store(&self) -> &Json {
        self.verbatim.as_ref().unwrap_or_else(|| self.template.raw())
    }
}

impl Templates {
    /// Checks a template statically, and returns all diagnostics at once.
    pub(crate) fn check_template(&self, input: &TemplateInput) -> (Option<Template>, Diagnostics) {
        let document = match input.document(&self.services.limits) {
            Ok(document) => document,
            Err(found) => return (None, found),
        };
        let checked = check(document, &*self.services.catalog);
        let mut found = checked.found;
        if let Some(template) = &checked.template
            && let Err(cycles) = order(template)
        {
            found.extend(cycles.iter().cloned());
        }
        (checked.template, found)
    }

    /// Checks a template from a request as blocking work, since that may take long.
    pub(crate) async fn check_sent(&self, input: &TemplateInput) -> (Option<Template>, Diagnostics) {
        self.blocking.run(|| self.check_template(input)).await
    }

    /// Checks a template, and fails if it has errors.
    pub(crate) async fn prepare(&self, input: &TemplateInput) -> Result<CheckedTemplate, ControlError> {
        let (template, found) = self.check_sent(input).await;
        match template {
            Some(template) if !found.has_errors() => Ok(CheckedTemplate {
                template,
                warnings: found.warnings().cloned().collect(),
                verbatim: None,
            }),
            _ => Err(ControlError::invalid_template(&found)),
        }
    }

    /// Lowers a template to its desired state. With `strict`, every used parameter must have a
    /// value.
    pub(crate) fn lower(
        &self,
        checked: &mut CheckedTemplate,
        supplied: &Supplied,
        stack: StackId,
        key: StackKey,
        strict: bool,
    ) -> Result<Desired, ControlError> {
        let template = &checked.template;
        let invalid = invalid_parameters(template, supplied);
        if !invalid.is_empty() {
            return Err(ControlError::validation("Invalid parameters").with_diagnostics(invalid));
        }
        if strict {
            check_required_parameters(template, supplied)?;
        }
        checked.warnings.extend(unknown_parameters(template, supplied));
        let request =
            LowerRequest { template, supplied, stack, key, catalog: &*self.services.catalog, strict };
        lower(&request).map_err(|found| ControlError::invalid_template(&found))
    }
}

/// Checks that every required parameter has a value.
fn check_required_parameters(template: &Template, supplied: &Supplied) -> Result<(), ControlError> {
    let missing = missing_parameters(template, supplied);
    if missing.is_empty() {
        return Ok(());
    }
    let names: Vec<_> = missing
        .iter()
        .filter_map(|diagnostic| match diagnostic.path.segments() {
            [_, formwork_core_model::Segment::Key(name)] => Some(&**name),
            _ => None,
        })
        .collect();
    let message = format!("Missing required parameters: {}", names.join(", "));
    Err(ControlError::new(ErrorCode::FormationMissingParameters, message).with_diagnostics(missing))
}

/// The order of creation, or the cycles that prevent one.
pub(crate) fn order(template: &Template) -> Result<formwork_planner::Order, Diagnostics> {
    let graph = template.graph();
    let nodes: Vec<_> = graph
        .iter()
        .map(|(label, path, edges)| GraphNode {
            label,
            path: path.clone(),
            edges: edges.iter().map(|(to, path)| edge(to, path)).collect(),
        })
        .collect();
    formwork_planner::order(&nodes, template.source())
}

fn edge<'a>(to: &'a Label, path: &formwork_core_model::Path) -> GraphEdge<'a> {
    GraphEdge { to, path: path.clone(), kind: EdgeKind::Dependency }
}
