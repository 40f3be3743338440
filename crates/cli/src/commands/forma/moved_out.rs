//! Finds the resources that a destroyed forma has dropped, and that another of the project's formae declares now. The destroy
//! leaves them, since the next apply of that forma moves them. Also finds the stacks that have moved out of another file.

use super::lookups;
use super::options::has_given_up;
use crate::args::FormaDestroy;
use crate::commands::answer::{get_as, project_query, send_request};
use crate::commands::applied_outputs;
use crate::commands::known_project::stacks_of;
use crate::context::context;
use crate::error::CommandError;
use crate::session::Session;
use crate::ui::{hint, notice};
use formwork_api::view::{Change, FormaResult, decode};
use formwork_api::{FormaCommand, FormaCommandKind, FormaMode, HttpMethod, StackOutputs, StateEntry};
use formwork_client::error::AllError;
use formwork_client::forma::all::{self, AllInput};
use formwork_client::forma::{EarlierFile, request};
use formwork_client::project::id::Source;
use formwork_forma::{Forma, Resource, wire};
use formwork_model::MODULE_TYPE;
use serde_json::json;
use std::sync::Arc;

/// Those resources, as `STACK/LABEL`, and `STACK/*` for each stack where a move cannot be ruled out. The other formae are
/// evaluated and planned only if this one has dropped any. The destroy deletes each dropped resource that is not returned.
pub(super) async fn find(
    session: &Session,
    arguments: &FormaDestroy,
    forma: &Forma,
) -> Result<Vec<String>, CommandError> {
    let context = context();
    let given = &arguments.forma;
    if given.all.is_given() && given.all.from.is_none()
        || matches!(all::listed_files(&context), Err(AllError::NoProject | AllError::NoFormae { .. }))
    {
        return Ok(Vec::new());
    }
    let query = project_query(arguments.project_id.as_deref());
    let entries: Vec<StateEntry> = get_as(session, "/state", &query).await?;
    let is_same = |own: &Resource, entry: &StateEntry| {
        *own.stack == *entry.stack
            && own.label.as_str() == entry.label
            && own.type_name.as_str() == entry.type_name
    };
    // Only the stacks that this forma has last applied can lose a dropped resource.
    let file = given.file.as_deref().map(Source::of_file).transpose()?.and_then(|source| source.file);
    let mut stacks: Vec<StackOutputs> = get_as(session, "/outputs", &query).await?;
    stacks
        .retain(|own| forma.part_of(&own.stack).map_or(own.source_file == file, |part| !part.is_unevaluated));
    let is_own = |stack: &str| stacks.iter().any(|own| own.stack == stack);
    // The other stacks are not checked below. The lists omit one that the caller may destroy but not list.
    let mut kept: Vec<String> = stacks_of(forma)
        .into_iter()
        .filter(|stack| !is_own(stack))
        .map(|stack| format!("{stack}/*"))
        .collect();
    let mut dropped: Vec<_> = entries.iter().filter(|entry| is_own(&entry.stack)).collect();
    dropped.retain(|entry| !forma.resources.iter().any(|own| is_same(own, entry)));
    if dropped.is_empty() {
        return Ok(kept);
    }
    // The planner knows every way to move a resource. If it gives no answer, any of them may have moved.
    let planned = Box::pin(plan_others(session, arguments, &stacks)).await;
    if planned.is_none() {
        notice::warn(&format!(
            "`{}` may have moved to another listed forma, and not all of those can be planned. To see why, run `{} plan --all{}`",
            dropped[0].label,
            hint::program(),
            super::project_flag(arguments.project_id.as_ref())
        ));
    }
    let is_doubtful = planned.as_ref().is_none_or(|others| others.iter().any(may_take_object));
    let others = planned.unwrap_or_default();
    for entry in dropped {
        if others.iter().any(|change| moves(change, entry)) {
            kept.push(format!("{}/{}", entry.stack, entry.label));
        } else if is_doubtful {
            kept.push(format!("{}/*", entry.stack));
        }
    }
    Ok(kept)
}

/// The stacks of a forma whose earlier file has given them up. The server asks for that only if a plan deletes something.
pub(super) async fn inherited_stacks(
    session: &Session,
    arguments: &FormaDestroy,
    forma: &Forma,
) -> Result<Vec<String>, CommandError> {
    let own =
        arguments.forma.file.as_deref().map(Source::of_file).transpose()?.and_then(|source| source.file);
    let declared = stacks_of(forma);
    let mut applied = applied_outputs::of_all(session, arguments.project_id.as_deref()).await;
    applied.retain(|applied| declared.contains(applied.stack.as_str()));
    let inherited = applied.into_iter().filter_map(|StackOutputs { stack, source_file, .. }| {
        let new_file = forma.part_of(&stack).map(|part| &part.source).or(own.as_ref())?.clone();
        let earlier = EarlierFile { stack, file: source_file?, new_file };
        (earlier.file != earlier.new_file && has_given_up(&earlier, &arguments.forma))
            .then_some(earlier.stack)
    });
    Ok(inherited.collect())
}

/// The changes that an apply of the listed formae would make outside the `own` stacks. `None` if one of them cannot be evaluated or
/// planned, as when it needs variables of its own.
async fn plan_others(
    session: &Session,
    arguments: &FormaDestroy,
    own: &[StackOutputs],
) -> Option<Vec<Change>> {
    let is_own = |stack: &str| own.iter().any(|applied| applied.stack == stack);
    let lookups = lookups::of_applied(session, arguments.project_id.as_ref(), arguments.take_over);
    let input = AllInput { from: None, ..super::all::input(&arguments.forma) };
    let loaded = all::load_all_as_applied(&context(), input, &lookups).await.ok()?;
    let mut whole = loaded.evaluated.forma;
    whole.parts.retain(|part| !part.is_unevaluated);
    if loaded.members.iter().any(|member| whole.parts.iter().all(|part| part.source != member.source)) {
        return None;
    }
    if whole.resources.iter().all(|resource| is_own(&resource.stack)) {
        return Some(Vec::new());
    }
    let mut changes = plan_apply(session, &whole, arguments.project_id.as_deref()).await.ok()?.plan.changes;
    changes.retain(|change| !change.stack.as_deref().is_some_and(is_own));
    Some(changes)
}

/// Plans the apply of the listed formae against the state alone.
async fn plan_apply(
    session: &Session,
    whole: &Forma,
    tenant: Option<&str>,
) -> Result<FormaResult, CommandError> {
    let document = wire::write(whole);
    session.supervision().map_or(Ok(()), |supervision| supervision.check_allowed(&document))?;
    #[cfg(feature = "terraform")]
    super::sent_code::send(session, whole, tenant).await?;
    let project = super::all::source()?.project.unwrap_or_default();
    let query = session.in_environment(&[("refresh", "none"), ("source_project", &project)]);
    let apply = request(FormaCommandKind::Apply, tenant);
    let body = json!(FormaCommand { forma: Some(document), mode: Some(FormaMode::Reconcile), ..apply });
    Ok(decode(
        &send_request(session, HttpMethod::Post, "/commands", &query, Some(&body), &Arc::default()).await?,
    )?)
}

fn moves(change: &Change, entry: &StateEntry) -> bool {
    let from = &change.details.moved_from;
    from.get("stack") == Some(&entry.stack) && *from.get("label").unwrap_or(&change.logical_id) == entry.label
}

/// Whether a resource gets an object that it does not have yet. One of any type may turn out to be a dropped one's.
fn may_take_object(change: &Change) -> bool {
    match change.action.as_str() {
        "create" | "adopt" | "replace" => true,
        "update" => change.resource_type == MODULE_TYPE || change.effect.destroys,
        _ => false,
    }
}
