//! Resolves `--stack`, which may name a stack or a formation, and suggests the nearest name for a misspelt one.
//!
//! A *stack* is a group of resources that a forma declares.

use super::answer::{is_forbidden, project_query, read_all, read_as};
use super::formation_name::{self, StoredFormation};
use crate::args::{Commands, Drift, FormaDestroy, Inventory, Static};
use crate::error::CommandError;
use crate::session::Session;
use crate::ui::{hint, say};
use formwork_api::{FormaStack, FormaTarget, Page};
use formwork_client::project::Project;
use formwork_core_model::{OperationKind, Suggest};
use formwork_diagnostics::clean;
use serde::de::DeserializeOwned;

/// How many tenants are requested at once.
const PAGE_SIZE: usize = 100;

/// Requests a list; `None` if the caller may not see it.
async fn list_if_permitted<T: DeserializeOwned>(
    session: &Session,
    path: &str,
    project: Option<&str>,
    more: &[(&str, &str)],
) -> Result<Option<T>, CommandError> {
    let query: Vec<_> =
        project.map(|id| ("project_id", id)).into_iter().chain(more.iter().copied()).collect();
    match read_as(session.client(), path, &query).await {
        Ok(answer) => Ok(Some(answer)),
        Err(CommandError::Api { error, .. }) if error.status == 403 => Ok(None),
        Err(error) => Err(error),
    }
}

/// The id of the tenant that `--project-id` or else `formwork.json` names. A list of formations needs it, or it covers all
/// tenants.
pub(super) async fn named_tenant(
    session: &Session,
    flag: Option<&str>,
) -> Result<Option<String>, CommandError> {
    if let Some(id) = flag {
        return Ok(Some(id.to_owned()));
    }
    let context = crate::context::context();
    let Some(given) = context.project()?.map(Project::tenant).transpose()?.flatten() else { return Ok(None) };
    let mut offset = 0;
    loop {
        let paging = [PAGE_SIZE, offset].map(|number| number.to_string());
        let page =
            list_if_permitted(session, "/projects", None, &[("limit", &paging[0]), ("offset", &paging[1])])
                .await?;
        let tenants = page.map_or_default(|page: Page<formwork_api::Project>| page.data);
        if let Some(tenant) = tenants.iter().find(|tenant| tenant.id == given || tenant.name == given) {
            return Ok(Some(tenant.id.clone()));
        }
        if tenants.len() < PAGE_SIZE {
            return Ok(Some(given.to_owned()));
        }
        offset += PAGE_SIZE;
    }
}

/// The formations that the caller may list.
pub(super) async fn formations(
    session: &Session,
    project: Option<&str>,
) -> Result<Vec<StoredFormation>, CommandError> {
    let project = named_tenant(session, project).await?;
    match read_all(session.client(), "/formations", &project_query(project.as_deref())).await {
        Err(error) if is_forbidden(&error) => Ok(Vec::new()),
        all => Ok(all?),
    }
}

/// The names of the stacks; `None` if the caller may not list them.
async fn labels(session: &Session, project: Option<&str>) -> Result<Option<Vec<String>>, CommandError> {
    let stacks: Option<Vec<FormaStack>> = list_if_permitted(session, "/stacks", project, &[]).await?;
    Ok(stacks.map(|stacks| stacks.into_iter().map(|stack| stack.label).collect()))
}

/// Whether the caller can see a stack with this name.
pub(super) async fn exists(
    session: &Session,
    name: &str,
    project: Option<&str>,
) -> Result<bool, CommandError> {
    Ok(labels(session, project).await?.is_some_and(|labels| labels.iter().any(|label| label == name)))
}

/// The id of the formation that a name refers to. A stack of the same name wins.
async fn formation(
    session: &Session,
    name: &str,
    project: Option<&str>,
) -> Result<Option<String>, CommandError> {
    match formation_name::id_of(session, name, project).await? {
        Some(_) if exists(session, name, project).await? => Ok(None),
        id => Ok(id),
    }
}

/// A query for one stack, joined with another query.
///
/// # Errors
/// The name would be read as a pattern, or the other query names a stack, which would be selected too.
pub(super) fn query(name: &str, other: Option<&str>) -> Result<String, CommandError> {
    if name.is_empty() || name.contains('*') {
        let message = "`--stack` takes one stack's name. For a pattern, pass `--query 'stack:PATTERN'`";
        return Err(CommandError::Argument(message.to_owned()));
    }
    let mut terms = other.unwrap_or_default().split_whitespace();
    if terms.any(|term| term.trim_start_matches('+').starts_with("stack:")) {
        let message = "`--stack` cannot be combined with `stack:` in `--query`. Pass only one of them";
        return Err(CommandError::Argument(message.to_owned()));
    }
    let term = format!("stack:\"{}\"", name.replace('\\', r"\\").replace('"', "\\\""));
    Ok(other.map_or_else(|| term.clone(), |other| format!("{other} {term}")))
}

/// The name of the stack or formation that a `destroy --stack` is for, if it is gone because this command has settled
/// its interrupted destroy.
///
/// # Errors
/// A request fails.
pub(super) async fn already_destroyed<'a>(
    session: &Session,
    destroy: &'a FormaDestroy,
) -> Result<Option<&'a str>, CommandError> {
    let Some(name) =
        destroy.stack.as_deref().filter(|name| session.has_taken_over(OperationKind::Delete, name))
    else {
        return Ok(None);
    };
    let project = destroy.project_id.as_deref();
    let remains = exists(session, name, project).await?
        || formation_name::id_of(session, name, project).await?.is_some();
    Ok((!remains).then_some(name))
}

/// Turns `--stack` into the query or the formation that the command works on. `destroy` keeps it only for a formation.
///
/// # Errors
/// A request fails, or `destroy` cannot tell what the name refers to.
pub(super) async fn resolve(session: &Session, command: &mut Static) -> Result<(), CommandError> {
    let (stack, text) = match command {
        Static::Destroy(arguments) => {
            let Some(name) = arguments.stack.take() else { return Ok(()) };
            let project = arguments.project_id.as_deref();
            // Together with a file, `--stack` names a formation. Alone, it may name either.
            let is_formation = arguments.forma.file.is_some()
                || formation_name::id_of(session, &name, project).await?.is_some();
            if is_formation && arguments.forma.file.is_none() && exists(session, &name, project).await? {
                let program = hint::program();
                let name = crate::ui::text::shell_word(&name);
                return Err(CommandError::Argument(format!(
                    "a stack and a formation are both named {name}. Run `{program} destroy --query stack:{name}` for \
                     the stack, or `{program} destroy TEMPLATE_FILE --stack {name}` for the formation"
                )));
            }
            if is_formation {
                arguments.stack = Some(name);
            } else if !arguments.forma.property.is_empty() || !arguments.forma.var_files.paths.is_empty() {
                let message = "`--stack` destroys the whole stack and evaluates no forma, so it takes no properties. \
                               Leave them out, or name the forma in place of `--stack`";
                return Err(CommandError::Argument(message.to_owned()));
            } else {
                arguments.query = Some(query(&name, None)?);
            }
            return Ok(());
        }
        Static::Drift(arguments) => return resolve_drift(session, arguments).await,
        Static::Sync(arguments) => (&arguments.of.stack, &mut arguments.of.query),
        Static::Inventory(Inventory::Resources(arguments)) => (&arguments.of.stack, &mut arguments.of.query),
        Static::Command(Commands::List(arguments)) => (&arguments.stack, &mut arguments.list.query),
        Static::Cancel(arguments) => (&arguments.stack, &mut arguments.query),
        _ => return Ok(()),
    };
    if let Some(name) = stack {
        *text = Some(query(name, text.as_deref())?);
    }
    Ok(())
}

/// Resolves `drift NAME`. A stack wins over a formation of the same name, unless `--file` is a template.
async fn resolve_drift(session: &Session, drift: &mut Drift) -> Result<(), CommandError> {
    drift.take_file();
    let project = drift.project_id.as_deref();
    // `None` without a file, and `Some(false)` for a template.
    let is_forma =
        drift.file.as_ref().map(|file| file.extension().is_some_and(|extension| extension == "pkl"));
    let id = if let Some(name) = drift.stack.as_deref()
        && is_forma != Some(true)
    {
        match is_forma {
            None => formation(session, name, project).await?,
            Some(_) => formation_name::id_of(session, name, project).await?,
        }
    } else if let Some(given) = drift.formation() {
        formation_name::id_of(session, given, project).await?
    } else if let Some(name) = drift.positional()
        && is_forma != Some(true)
    {
        match formation_name::id_of(session, name, project).await? {
            Some(_) if is_forma.is_none() && exists(session, name, project).await? => None,
            id => id,
        }
    } else {
        None
    };
    if let Some(id) = id {
        drift.set_formation(id);
    }
    Ok(())
}

/// Prints a note for each stack that a query names and that does not exist.
pub(super) async fn note_unknown_in(session: &Session, query: &str, project: Option<&str>) {
    let names = query.split(' ').filter_map(|term| term.strip_prefix("stack:"));
    let unquoted =
        names.map(|name| name.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).unwrap_or(name));
    for name in unquoted.filter(|name| !name.contains(['*', '"', '\\'])) {
        note_unknown(session, name, project).await;
    }
}

/// Prints a note if no stack or formation has this name. It only advises, so a failed request prints nothing.
pub(super) async fn note_unknown(session: &Session, name: &str, project: Option<&str>) {
    let labels = labels(session, project).await;
    let formations = formations(session, project).await;
    let (Ok(Some(mut names)), Ok(formations)) = (labels, formations) else { return };
    names.extend(formations.into_iter().map(|formation| formation.name));
    note("stack", name, &names);
}

/// Prints a note if no target has this name. A failed request prints nothing.
pub(super) async fn note_unknown_target(session: &Session, name: &str, project: Option<&str>) {
    if let Some(labels) = target_labels(session, project).await {
        note("target", name, &labels);
    }
}

/// The labels of the applied targets; `None` if the request fails.
pub(super) async fn target_labels(session: &Session, project: Option<&str>) -> Option<Vec<String>> {
    let targets: Vec<FormaTarget> = list_if_permitted(session, "/targets", project, &[]).await.ok()??;
    Some(targets.into_iter().map(|target| target.label).collect())
}

/// Prints a note, with the nearest known name, if `name` is not among `known`.
fn note(noun: &str, name: &str, known: &[String]) {
    if known.iter().any(|label| label == name) || name.starts_with('$') {
        return;
    }
    let advice = match Suggest::default().nearest(name, known.iter().map(String::as_str)) {
        Some(near) => format!("Did you mean `{}`?", clean(near)),
        None => format!("`{} inventory {noun}s` lists them", hint::program()),
    };
    say(format_args!("note: there is no {noun} `{}`. {advice}", clean(name)));
}
