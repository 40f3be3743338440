//! Reads the options that all routes which plan or start an operation share.

use crate::failure::ApiFailure;
use crate::parameter::Parameter;
use crate::query::Query;
use crate::views;
use formwork_api::{EMERGENCY, FormaCommand, FormaCommandKind, OnFailure};
use formwork_control::{Decisions, EmergencyReason, EnvironmentName, Refresh, RequestOptions, RequestSource};
use formwork_core_model::Json;
use std::collections::BTreeMap;

pub(crate) const UNKNOWN_OUTCOMES: Parameter = Parameter::string(
    "unknown_outcomes",
    "Decisions about creates whose outcome is unknown, as a JSON object: for each label, the native id of the object to adopt, or null if nothing was created. In an apply, an id for `CALL/ADDRESS` imports that object into a module; a plan file or a review can include only those.",
);

pub(crate) const SOURCE_PROJECT: Parameter = Parameter::string(
    "source_project",
    "The id in the caller's `formwork.json`. A stack that another such project owns is not reconciled or destroyed, nor is such a formation. Empty for a caller without an id, which may not delete there. The forma's member `SourceFile` may name its file.",
);

pub(crate) const SOURCE_MOVED: Parameter = Parameter::boolean(
    "source_moved",
    "Whether the caller has found that the files in a refusal's `earlier_files` no longer declare their stacks.",
);

pub(crate) const SOURCE_ENVIRONMENT: Parameter = Parameter::string(
    "source_environment",
    "The environment in the caller's `formwork.json`. A stack or formation of another environment is not changed without `take_over`.",
);

pub(crate) const TAKE_OVER: Parameter =
    Parameter::boolean("take_over", "Whether to change stacks that another `source_project` owns.");

pub(crate) const REFRESH: Parameter = Parameter::string(
    "refresh",
    "The objects that an apply reads: `all` (if not given), those that are `changed` and those that the changes refer to, or `none`. A plan with `none` cannot be applied, saved or submitted.",
);

pub(crate) const REFRESH_RESOURCES: Parameter = Parameter::string(
    "refresh_resources",
    "With `refresh=changed`: the logical ids of a template's resources to read in any case, separated by commas. `*` stands for those with known drift.",
);

pub(crate) const FORCE: Parameter = Parameter::string(
    "force",
    "In a return to a `revision`: the logical ids of the resources to delete even if they have gained data, separated by commas.",
);

pub(crate) const ON_FAILURE: Parameter = Parameter::string(
    "on_failure",
    "`restore`: if the apply of a forma fails, undo it. The operation's member `restore` then has the result. A plan file or a review keeps the choice.",
);

/// The options in a query. A route accepts only the parameters that it documents, so the others have their defaults.
/// The options that a route has in its body are for it to add.
pub(crate) fn of_query(query: &Query) -> Result<RequestOptions, ApiFailure> {
    of_forma(query, None)
}

/// [`of_query`], with the source file that a forma (an evaluated Pkl configuration) names.
pub(crate) fn of_forma(query: &Query, forma: Option<&Json>) -> Result<RequestOptions, ApiFailure> {
    let project = query.text(SOURCE_PROJECT.name).map(str::to_owned);
    let file = forma.and_then(|forma| forma["SourceFile"].as_str()).map(str::to_owned);
    let logical_ids = |parameter: &Parameter| -> Vec<String> {
        query.text(parameter.name).into_iter().flat_map(|ids| ids.split(',')).map(str::to_owned).collect()
    };
    Ok(RequestOptions {
        decisions: decisions(query)?,
        take_over: query.flag(TAKE_OVER.name, false)?,
        restores: restores(query)?,
        refresh: refresh(query)?,
        refresh_resources: logical_ids(&REFRESH_RESOURCES),
        forced: logical_ids(&FORCE),
        source: RequestSource {
            lacks_id: query.text_or_empty(SOURCE_PROJECT.name) == Some(""),
            has_moved: query.flag(SOURCE_MOVED.name, false)?,
            ..RequestSource::new(project, file)?
        },
        environment: query.text(SOURCE_ENVIRONMENT.name).map(EnvironmentName::new).transpose()?,
        emergency: emergency(query)?,
        project_rules: query.project_rules.clone(),
        ..RequestOptions::default()
    })
}

/// Fails if the options ask for a restore, and the request is not the apply of a forma or has another `on_failure`.
pub(crate) fn check_restorable(
    options: &RequestOptions,
    command: Option<&FormaCommand>,
) -> Result<(), ApiFailure> {
    if !options.restores {
        return Ok(());
    }
    match command.filter(|command| command.command == FormaCommandKind::Apply && command.forma.is_some()) {
        None => Err(ApiFailure::validation(
            "`on_failure=restore` is only for the apply of a `forma`. A plan file keeps the choice that it was made with",
        )),
        Some(command) if command.on_failure == Some(OnFailure::Rollback) => {
            Err(ApiFailure::validation("`on_failure=restore` cannot be combined with `rollback` in the body"))
        }
        Some(_) => Ok(()),
    }
}

/// The reason in a query's `emergency`.
fn emergency(query: &Query) -> Result<Option<EmergencyReason>, ApiFailure> {
    let reason = query.text_or_empty(EMERGENCY).map(EmergencyReason::parse).transpose();
    reason.map_err(|problem| ApiFailure::validation(format!("`{EMERGENCY}` is invalid: {problem}")))
}

/// Whether the query asks for `on_failure=restore`.
fn restores(query: &Query) -> Result<bool, ApiFailure> {
    match query.text(ON_FAILURE.name) {
        None => Ok(false),
        Some("restore") => Ok(true),
        Some(_) => Err(ApiFailure::validation(
            "`on_failure` must be `restore` in the query; give any other in the body",
        )),
    }
}

fn refresh(query: &Query) -> Result<Refresh, ApiFailure> {
    let Some(name) = query.text(REFRESH.name) else { return Ok(Refresh::All) };
    Refresh::from_name(name)
        .ok_or_else(|| ApiFailure::validation("`refresh` must be one of `all`, `changed`, `none`"))
}

/// Parses the query's decisions about unknown outcomes.
fn decisions(query: &Query) -> Result<Decisions, ApiFailure> {
    let Some(text) = query.text(UNKNOWN_OUTCOMES.name) else { return Ok(Decisions::new()) };
    serde_json::from_str::<BTreeMap<String, Option<String>>>(text).map(views::decisions).map_err(|_| {
        ApiFailure::validation("`unknown_outcomes` must be a JSON object whose values are native ids or null")
    })
}
