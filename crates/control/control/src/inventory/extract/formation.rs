//! Extracts a formation as a template that needs no parameter values and whose plan has no changes.

use super::output::one_file;
use super::template::{Names, secret_parameter};
use super::{ExtractForma, ExtractFormat, ExtractedForma, Extractor};
use formwork_access::authorise;
use formwork_commands::records::formations::{FormationRecord, live_in};
use formwork_core_model::{ErrorCode, Json, Path, ProjectId, Row};
use formwork_forma_model::extract::{Loss, Report};
use formwork_formation::expression_kind;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::query::{Query, SearchableRow};
use serde_json::{Map, json};

/// The maximum number of a project's formations that are searched.
const MAX_FORMATIONS: usize = 100_000;

impl Extractor {
    /// Extracts the whole of the one formation that a query matches. The query's `stack` is the formation's
    /// name.
    pub(super) async fn extract_formation(
        &self,
        principal: &Principal,
        project: &ProjectId,
        query: &Query,
        request: &ExtractForma,
    ) -> Result<ExtractedForma, ControlError> {
        let why_not = match &self.first_formations(principal, project, query).await?[..] {
            [] if request.query.as_deref().is_some_and(|text| text.contains("tag:")) => {
                let message = "Nothing matches the query. Select objects without tags, such as PostgreSQL's, by `target:`.";
                return Err(ControlError::new(ErrorCode::ResourceNotFound, message));
            }
            [] => return Err(ControlError::not_found("Resource", request.query.as_deref().unwrap_or("*"))),
            [one, ..] if request.format != ExtractFormat::Formation => {
                let message = format!(
                    "`{}` is a formation: extract it with the output schema `formation`",
                    one.doc.name
                );
                let meta = serde_json::json!({ "refusal": "extract-of-formation" });
                return Err(ControlError::validation(message).with_meta(meta));
            }
            [one] => {
                let view = self.formation_views.get(principal, &one.id).await?;
                let declared = one.template(&self.services.key)?;
                if let Some((template, reports)) =
                    standalone(&view.template, &declared, view.resolved_parameters.as_ref())
                {
                    return one_file(&*self.writer()?, request.format, &template, reports);
                }
                format!("the template of the formation `{}` can no longer be read", view.name)
            }
            [one, other, ..] => format!(
                "a template describes one formation, but the query matches `{}` and `{}`: choose with \
                 `stack:NAME`",
                one.doc.name, other.doc.name
            ),
        };
        Err(ControlError::validation(why_not))
    }

    /// Up to two formations that the principal may read and that have a resource matching the query.
    async fn first_formations(
        &self,
        principal: &Principal,
        project: &ProjectId,
        query: &Query,
    ) -> Result<Vec<FormationRecord>, ControlError> {
        let live = live_in(project).page(MAX_FORMATIONS, 0);
        let mut found = Vec::new();
        for object in self.services.reader.objects(&live).await?.items {
            let record = FormationRecord::decode(object)?;
            let passes =
                |row: &Row| row.is_live() && query.passes(&SearchableRow { stack: &record.doc.name, row });
            if authorise::may(principal, &record.access_request("formations:GetFormation"))
                && self.services.reader.rows(&record.id).await?.iter().any(passes)
            {
                found.push(record);
            }
            if found.len() == 2 {
                break;
            }
        }
        Ok(found)
    }
}

/// Rewrites a masked template so that its parameters default to their last values, `given`, and its secrets stay
/// unchanged. `declared` is the same template without masks. `None` if it is malformed.
fn standalone(masked: &Json, declared: &Json, given: Option<&Json>) -> Option<(Json, Vec<Report>)> {
    let mut template = masked.as_object()?.clone();
    let mut parameters = template.get("parameters").and_then(Json::as_object).cloned().unwrap_or_default();
    for (name, parameter) in &mut parameters {
        default_to_last(parameter.as_object_mut()?, given.and_then(|given| given.get(name)));
    }
    let resources = template.get_mut("resources")?.as_object_mut()?;
    let mut names = Names::beside(parameters.keys().chain(resources.keys()).cloned());
    let mut reports = Vec::new();
    for (label, resource) in resources {
        let type_name = resource["type"].as_str().map(str::to_owned);
        let Some(properties) = resource.get_mut("properties") else { continue };
        replace_masks(properties, &Path::root(), &mut |path| {
            let was = path.get(&declared["resources"][label]["properties"]);
            // A parameter or a reference reveals nothing, so it stays. A literal secret becomes a new parameter.
            if let Some(expression) = was.filter(|was| is_name(was)) {
                let parameter = expression["param"].as_str().and_then(|name| parameters.get_mut(name));
                if let Some(Json::Object(parameter)) = parameter {
                    parameter.insert("no_echo".to_owned(), true.into());
                    default_to_last(parameter, None);
                }
                return expression.clone();
            }
            let name = names.free(&format!("{label}_{path}"));
            parameters.insert(name.clone(), secret_parameter());
            reports.push(Report {
                label: label.clone(),
                type_name: type_name.clone(),
                stack: None,
                path: path.to_string(),
                loss: Loss::Secret { flag: None },
                message: format!("it is a secret: the parameter `{name}` keeps its current value"),
            });
            json!({ "param": name })
        });
    }
    if !parameters.is_empty() {
        template.shift_insert(0, "parameters".to_owned(), parameters.into());
    }
    Some((template.into(), reports))
}

/// Whether a value is only a parameter or a reference, and so contains no part of a secret.
fn is_name(value: &Json) -> bool {
    matches!(expression_kind(value), Some("param" | "ref" | "ref_attr"))
}

/// Makes a parameter default to its value in the last deploy.
fn default_to_last(parameter: &mut Map<String, Json>, given: Option<&Json>) {
    if given.is_some_and(|value| value == formwork_commands::records::formations::notes::NO_ECHO) {
        parameter.insert("no_echo".to_owned(), true.into());
    }
    if let Some(value) = given
        && parameter.get("no_echo") != Some(&Json::Bool(true))
    {
        parameter.insert("default".to_owned(), value.clone());
    } else {
        parameter.shift_remove("default");
        parameter.insert("use_previous_value".to_owned(), true.into());
    }
}

/// Replaces each masked value, `{"no_echo": true}`, by the result of `with` for its path.
fn replace_masks(value: &mut Json, path: &Path, with: &mut impl FnMut(&Path) -> Json) {
    match value {
        Json::Object(members) if members.len() == 1 && members.get("no_echo") == Some(&Json::Bool(true)) => {
            *value = with(path);
        }
        Json::Object(members) => {
            for (key, member) in members {
                replace_masks(member, &path.key(key.as_str()), with);
            }
        }
        Json::Array(items) => {
            for (index, item) in items.iter_mut().enumerate() {
                replace_masks(item, &path.index(index), with);
            }
        }
        _ => {}
    }
}
