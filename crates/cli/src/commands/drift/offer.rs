//! Suggests `drift --absorb` after an apply that was stopped by drift.
//!
//! That command writes the drift into the source. It is suggested only if a trial of its edits in memory succeeds.

use super::source::Source;
use crate::args::{self, Consumer, Drift, FormaApply};
use crate::commands::{forma, formation_name};
use crate::context::context;
use crate::error::{ABSORB_OFFER, CommandError};
use crate::session::Session;
use crate::ui::error::other_refusals;
use crate::ui::hint;
use crate::ui::text::shell_word;
use formwork_api::FormaMode;
use formwork_client::context::{Notice, Observer};
use formwork_core_model::ErrorCode;
use formwork_core_model::group::is_module_call;
use std::path::Path;
use std::sync::Arc;

/// Ignores the warnings of an evaluation, which the apply has shown.
struct Silent;

impl Observer for Silent {
    fn notice(&self, _: Notice<'_>) {}
}

/// Adds the offer to an apply's error about drift. Any other error stays as it is.
pub(in crate::commands) async fn offer_to_absorb(
    session: &Session,
    apply: &FormaApply,
    failure: &mut CommandError,
) {
    let CommandError::Refused { error, .. } = failure else { return };
    let is_drift = |code: &str| code == ErrorCode::Drifted.as_str();
    let has_drift =
        is_drift(&error.body.code) || other_refusals(&error.body).any(|other| is_drift(&other.code));
    if !has_drift || !may_try(session, apply) {
        return;
    }
    let Some(offer) = offer(session, apply).await else { return };
    if let Some(meta) = error.body.meta.get_or_insert_with(|| serde_json::json!({})).as_object_mut() {
        meta.insert(ABSORB_OFFER.to_owned(), offer.into());
    }
}

/// Whether the trial is worthwhile and possible: a person reads the error, and the whole source can be planned a second
/// time. That requires regular files, since a pipe can be read only once.
fn may_try(session: &Session, apply: &FormaApply) -> bool {
    let mut inputs = apply.forma.file.iter().chain(&apply.forma.var_files.paths);
    apply.output.output_consumer == Consumer::Human
        && session.supervision().is_none()
        && apply.plan.is_none()
        && apply.mode() == FormaMode::Reconcile
        && inputs.all(|path| path.is_file())
}

/// Tries the edits in memory and returns the suggestion; `None` if no change can be absorbed, or if any step fails.
async fn offer(session: &Session, apply: &FormaApply) -> Option<String> {
    let file = apply.forma.file.as_deref()?;
    let mut arguments = Drift::absorbing(apply);
    if let Some(name) = &apply.stack {
        let formation = formation_name::find(session, name, apply.project_id.as_deref()).await.ok()??;
        arguments.set_formation(formation.id);
    }
    let source =
        Source::in_context(context().with_observer(Arc::new(Silent)), session, &arguments).ok()??;
    // The drift of a module is never absorbed, and finding it would run the module again.
    if source.forma().is_some_and(|forma| forma.resources.iter().all(|own| is_module_call(&own.type_name))) {
        return None;
    }
    let found = source.findings(session, &arguments, None).await.ok()?;
    let sharing = source.sharing(session, &arguments).await.ok()?;
    let absorbed = source.absorb(&found.drifted, &arguments, &sharing, false).ok()?;
    let total = absorbed.outcomes.len();
    let changes = match absorbed.outcomes.iter().filter(|outcome| outcome.refusal.is_none()).count() {
        0 => return None,
        written if written < total => format!("{written} of the {total} changes"),
        1 => "the change".to_owned(),
        _ => "the changes".to_owned(),
    };
    let noun = if source.template().is_some() { "template" } else { "forma" };
    let removes = absorbed
        .outcomes
        .iter()
        .any(|outcome| outcome.refusal.is_none() && outcome.change.property.is_none());
    let removal = if removes { ", and so removes the declarations of deleted objects" } else { "" };
    Some(format!("`{}` writes {changes} into the {noun}{removal}", command(apply, file)))
}

/// The command line that absorbs the drift of an apply's source.
fn command(apply: &FormaApply, file: &Path) -> String {
    let program = hint::program();
    let stack = apply.stack.as_ref().map_or_default(|name| format!(" --stack {}", shell_word(name)));
    let file = if file == Path::new(args::DEFAULT_FORMA) {
        String::new()
    } else {
        format!(" --file {}", shell_word(&file.display().to_string()))
    };
    let variables = hint::variables(&apply.forma.var_files, &apply.forma.property);
    let project = forma::project_flag(apply.project_id.as_ref());
    format!("{program} drift --absorb{stack}{file}{variables}{project}")
}
