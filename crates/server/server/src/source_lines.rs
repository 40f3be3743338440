//! Adds `source_lines` to the errors and warnings about a template: excerpts with secrets masked. The client cannot
//! mask them itself where the template has types that only the server knows.

use crate::app::App;
use crate::failure::ApiFailure;
use formwork_control::MaskedSource;
use formwork_core_model::Json;
use serde_json::json;

/// The members of responses that list errors and warnings.
const LISTS: [&str; 3] = ["errors", "warnings", "details"];

/// The text of a request's template, if it was sent as text.
pub(crate) struct SentTemplate(Option<String>);

impl SentTemplate {
    pub(crate) fn from_template(template: Option<&Json>) -> Self {
        Self(template.and_then(Json::as_str).map(str::to_owned))
    }

    /// Passes on a result, with the lines added to its failure.
    pub(crate) async fn quoted_in_failure<T>(
        &self,
        app: &App,
        result: Result<T, impl Into<ApiFailure>>,
    ) -> Result<T, ApiFailure> {
        let mut failure = match result {
            Ok(value) => return Ok(value),
            Err(error) => error.into(),
        };
        if let Some(meta) = failure.meta_mut() {
            self.quote(app, meta).await;
        }
        Err(failure)
    }

    /// Adds the lines to the errors and warnings of a response.
    pub(crate) async fn quote(&self, app: &App, answer: &mut Json) {
        let Some(text) = self.0.as_deref() else { return };
        if !has_places(answer) {
            return;
        }
        let Some(source) = app.control.templates.masked_source(text).await else { return };
        for list in LISTS {
            for detail in answer.get_mut(list).and_then(Json::as_array_mut).into_iter().flatten() {
                add_lines(detail, &source);
            }
        }
    }
}

/// Whether any error or warning of a response has a line number.
fn has_places(answer: &Json) -> bool {
    let mut details = LISTS.iter().filter_map(|list| answer.get(*list)?.as_array()).flatten();
    details.any(|detail| detail.get("line").is_some())
}

/// Adds the masked excerpts for a diagnostic's position and its related positions.
fn add_lines(detail: &mut Json, source: &MaskedSource) {
    let line_at = |place: &Json| {
        let line = u32::try_from(place["line"].as_u64()?).ok()?;
        let (column, text) = source.around(line, usize::try_from(place["column"].as_u64()?).ok()?)?;
        Some(json!({ "line": line, "column": column, "text": text }))
    };
    let related = detail.get("related").and_then(Json::as_array).into_iter().flatten();
    let lines: Vec<Json> = std::iter::once(&*detail).chain(related).filter_map(line_at).collect();
    if !lines.is_empty() {
        detail["source_lines"] = lines.into();
    }
}
