//! Renders a chart for its release, as Helm would: as an installation, or as the next revision with `lookup` answered
//! from the cluster. While nothing has changed, the chart sees its own objects as at its last apply.
//!
//! | file | job |
//! |---|---|
//! | `mod.rs` | whether a plan makes a new revision |
//! | `revision.rs` | the rendering of a new revision |
//! | `outside.rs` | the objects of others, at which every plan looks again |
//! | `observer.rs` | the questions to the cluster and to the state |

mod observer;
pub(super) mod outside;
mod revision;

use super::{Rendered, warning};
use crate::capabilities::Capabilities;
use crate::helm::generated_values::copies::Source;
use crate::helm::render_context::{
    Address, History, Outcome, Query, Recording, ReleaseName, RenderContext, Standing,
};
use formwork_core_model::{Diagnostic, ErrorCode, Severity};
use formwork_forma_model::expansion::{Expanded, SourceCall, TargetReader};
use observer::{Depth, Observer};
use revision::Revision;
use std::collections::BTreeMap;

/// The size above which a record's listings are narrowed, and the most renderings that are spent on that.
const LARGE_RECORD_BYTES: usize = 256 << 10;
const MAX_NARROWINGS: usize = 20;

type Fallible<T> = Result<T, Vec<Diagnostic>>;

/// A release whose chart can tell an upgrade from an installation.
pub(crate) struct ReleaseNeeds {
    pub(crate) name: ReleaseName,
    pub(crate) calls_lookup: bool,
    /// The chart's `regenerate`.
    pub(crate) regenerate: BTreeMap<String, String>,
}

/// The stages that a source passes through.
pub(super) trait Stages {
    /// Renders it once.
    fn render(&self, capabilities: &Capabilities, render_context: &RenderContext) -> Fallible<Rendered>;

    /// Renders it with the capabilities that it is to see.
    fn for_cluster(&self, render: super::cluster::Render<'_>) -> Fallible<(Rendered, Capabilities)>;

    /// Turns its documents into resources, and adds the warnings about them.
    fn resources(&self, rendering: Rendering, warnings: &mut Vec<Diagnostic>) -> Fallible<Vec<Expanded>>;

    /// Renders it in a render context that is already known.
    fn in_render_context(&self, render_context: RenderContext) -> Fallible<Rendering> {
        let (rendered, capabilities) = self.for_cluster(&|seen| self.render(seen, &render_context))?;
        Ok(Rendering { rendered, capabilities, render_context })
    }
}

/// A source's output, and what it has seen.
#[derive(Clone)]
pub(super) struct Rendering {
    pub(super) rendered: Rendered,
    pub(super) capabilities: Capabilities,
    pub(super) render_context: RenderContext,
}

/// Renders a chart for its release. A destroy makes no new revision.
pub(super) fn rendered(
    call: &SourceCall<'_>,
    reader: &dyn TargetReader,
    needs: &ReleaseNeeds,
    stages: &dyn Stages,
    is_destroy: bool,
) -> Fallible<Rendering> {
    let observer = Observer::new(call, reader, &needs.name);
    let history = observer.history();
    if is_destroy {
        let applied = history.ok().and_then(|history| history.render_context).unwrap_or_default();
        return stages
            .in_render_context(applied)
            .or_else(|_| stages.in_render_context(RenderContext::default()));
    }
    let history = match history {
        Ok(history) => history,
        Err(reason) => return without_history(&observer, needs, stages, &reason),
    };
    let next = || next_revision(&observer, needs, &history, stages).map(|whole| narrowed(whole, stages));
    if history.is_withheld {
        let predicate = "was applied with contents that you may not read, so it is planned as an upgrade";
        let mut rendering = next()?;
        rendering.rendered.warnings.push(lookup_warning(call.label, predicate));
        return Ok(rendering);
    }
    // A rendering with real values is repeated with the results that the state has.
    let is_derived =
        history.render_context.as_ref().is_some_and(|render_context| render_context.derivation.is_some());
    if matches!(history.standing, Standing::Absent | Standing::OfHelm)
        || history.has_outdated_copies
        || is_derived && !observer.has_stored_render_context()
    {
        return next();
    }
    let repeated = match history.render_context.clone() {
        Some(render_context) => stages.in_render_context(render_context),
        None => blind(needs, stages, Recording::Nothing),
    };
    let Ok(repeated) = repeated else { return next() };
    let outcome = &repeated.rendered.outcome;
    let is_applied: Option<bool> =
        observer.require(&Query::IsApplied(needs.name.clone(), outcome.digests.clone()))?;
    let is_in_state = || {
        stages
            .resources(repeated.clone(), &mut Vec::new())
            .is_ok_and(|resources| observer.has_stored(&resources))
    };
    if !is_applied.unwrap_or_else(is_in_state) {
        return next();
    }
    // The values that were withheld from the last plan may make a difference, if this caller gets them.
    if repeated.render_context.lacks_values
        && let Ok(upgrade) = next()
        && !upgrade.render_context.lacks_values
        && !stages
            .in_render_context(RenderContext {
                upgrades: repeated.render_context.upgrades,
                ..upgrade.render_context.clone()
            })
            .is_ok_and(|seeing| seeing.rendered.outcome.digests.objects == outcome.digests.objects)
    {
        return Ok(upgrade);
    }
    if needs.calls_lookup {
        let is_same =
            |now: Rendering| now.rendered.outcome.digests.fingerprint == outcome.digests.fingerprint;
        let is_needless = |upgrade: &Rendering| {
            is_derived
                && !upgrade.render_context.real.is_empty()
                && stages
                    .in_render_context(outside::as_applied(&upgrade.render_context, &repeated))
                    .is_ok_and(|before| is_alike(&before, upgrade))
        };
        if let Some(render_context) = outside::changed(&observer, &repeated, history.standing)?
            // A repetition without the real values may take another branch, on which the object makes no difference.
            && (is_derived || !stages.in_render_context(render_context).is_ok_and(is_same))
        {
            match next() {
                // That comparison ends at any question, and only a new revision gets the answers.
                Ok(upgrade)
                    if outside::is_same(&upgrade.render_context, &repeated) || is_needless(&upgrade) => {}
                Ok(upgrade) => return Ok(upgrade),
                Err(errors) => {
                    return Ok(outdated(stages.in_render_context(repeated.render_context.clone())?, errors));
                }
            }
        }
        let news = edited_values(&observer, &history, outcome)?;
        // A chart keeps a value by copying it, or by leaving its object out.
        let keeps = |upgrade: &Outcome, source: &Source| {
            upgrade.copies(source) || outcome.has(&source.object) && !upgrade.has(&source.object)
        };
        if !news.is_empty()
            && let Ok(upgrade) = next()
            && news.iter().any(|source| keeps(&upgrade.rendered.outcome, source))
        {
            return Ok(upgrade);
        }
    }
    Ok(repeated)
}

/// Renders the next revision. If outlines give the same result, it records those, so that every caller can repeat it.
fn next_revision(
    observer: &Observer<'_>,
    needs: &ReleaseNeeds,
    history: &History,
    stages: &dyn Stages,
) -> Fallible<Rendering> {
    let at = |depth: Depth| Revision::new(observer, needs, history, stages, depth).rendered();
    let whole = at(Depth::Contents)?;
    if !whole.render_context.is_private() {
        return Ok(whole);
    }
    let fingerprint = &whole.rendered.outcome.digests.fingerprint;
    match at(Depth::Outline) {
        Ok(outlined) if outlined.rendered.outcome.digests.fingerprint == *fingerprint => Ok(outlined),
        // The stages keep the findings of their latest rendering.
        _ => at(Depth::Contents),
    }
}

/// Whether two renderings have the same result. A fingerprint does not cover the fields that are made from real values.
fn is_alike(one: &Rendering, other: &Rendering) -> bool {
    let (own, others) = (&one.rendered.outcome.digests, &other.rendered.outcome.digests);
    own.fingerprint == others.fingerprint
        && (one.render_context.real.is_empty() || own.patterns == others.patterns)
}

/// Leaves out of long listings the objects without which the chart renders the same, so that the record stays small.
fn narrowed(mut rendering: Rendering, stages: &dyn Stages) -> Rendering {
    let (mut parts, mut at) = (2, 0);
    for _ in 0..MAX_NARROWINGS {
        let mut render_context = rendering.render_context.clone();
        let is_large = serde_json::json!(render_context).to_string().len() > LARGE_RECORD_BYTES;
        let longest =
            render_context.answers.iter_mut().map(|answer| &mut answer.found).max_by_key(|all| all.len());
        let Some(listing) = longest.filter(|listing| is_large && listing.len() >= parts) else { break };
        let length = listing.len();
        listing.drain(at * length / parts..(at + 1) * length / parts);
        match stages.in_render_context(render_context) {
            Ok(mut smaller) if is_alike(&smaller, &rendering) => {
                smaller.rendered.warnings = rendering.rendered.warnings;
                (rendering, parts, at) = (smaller, (parts - 1).max(2), 0);
            }
            _ if at + 1 < parts => at += 1,
            _ => (parts, at) = (parts * 2, 0),
        }
    }
    rendering
}

/// Renders an installation whose `lookup` finds nothing. Its render context has the questions, so that the chart can wait for
/// their objects, and a later plan can look for them.
fn blind(needs: &ReleaseNeeds, stages: &dyn Stages, recording: Recording) -> Fallible<Rendering> {
    let mut rendering = stages.in_render_context(RenderContext { recording, ..RenderContext::default() })?;
    if needs.calls_lookup {
        let answers = outside::empty_answers(|open| stages.render(&rendering.capabilities, open).ok());
        rendering.render_context.answers = answers;
    }
    Ok(rendering)
}

/// Renders an installation for a cluster that cannot be asked. It may not exist yet.
fn without_history(
    observer: &Observer<'_>,
    needs: &ReleaseNeeds,
    stages: &dyn Stages,
    reason: &str,
) -> Fallible<Rendering> {
    let recording = if observer.has_stored_render_context() { Recording::Unread } else { Recording::Nothing };
    let mut rendering = blind(needs, stages, recording)?;
    let predicate = format!(
        "cannot see its release, and is rendered as an installation whose `lookup` finds nothing ({reason})"
    );
    rendering.rendered.warnings.push(lookup_warning(observer.label(), &predicate));
    Ok(rendering)
}

/// The applied rendering of an unchanged chart that fails with the objects as they are now, with those errors as warnings.
fn outdated(mut applied: Rendering, errors: Vec<Diagnostic>) -> Rendering {
    for mut error in errors {
        error.severity = Severity::Warning;
        applied
            .rendered
            .warnings
            .push(error.note("an object that it looks up has changed, so it stays as it was applied"));
    }
    applied
}

/// The values that were changed by hand in a chart's own objects, which it might copy if it looked again.
fn edited_values(observer: &Observer<'_>, history: &History, outcome: &Outcome) -> Fallible<Vec<Source>> {
    let answers = history.render_context.iter().flat_map(|render_context| &render_context.answers);
    let mut addresses: Vec<Address> = answers.map(|answer| answer.address.clone()).collect();
    addresses.retain(|address| outcome.has(address));
    // An installation may not have looked for its Secrets.
    addresses.extend(outcome.objects.iter().filter(|address| address.is_of_secret()).cloned());
    addresses.sort();
    addresses.dedup();
    if addresses.is_empty() {
        return Ok(Vec::new());
    }
    let mut news = Vec::new();
    for found in
        observer.look_up(addresses, history.standing, Depth::Outline)?.iter().flat_map(|answer| &answer.found)
    {
        for source in &found.sources {
            let is_edited = found.edited.iter().any(|key| source.key() == Some(key));
            if is_edited && !outcome.copies(source) {
                news.push(source.clone());
            }
        }
    }
    Ok(news)
}

/// A warning that `lookup` finds less than it might. `predicate` continues the sentence "The chart `LABEL` …".
fn lookup_warning(label: &str, predicate: &str) -> Diagnostic {
    warning("", format!("The chart `{label}` {predicate}")).refined(ErrorCode::EmptyChartLookup)
}
