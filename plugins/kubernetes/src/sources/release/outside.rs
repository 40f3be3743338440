//! The objects outside its release that a chart looks up. Every plan looks at them again.

use super::observer::{Depth, Observer};
use super::{Fallible, Rendering};
use crate::helm::render_context::{Address, Answer, Found, Outcome, RenderContext, Standing};
use crate::sources::Rendered;
use formwork_core_model::Json;
use formwork_forma_model::observers::{ObjectQuery, Observations};
use std::collections::BTreeMap;

/// The most calls of `lookup` that are traced without a cluster. Each takes a run of Helm.
const MAX_BLIND_LOOKUPS: usize = 50;

/// An answer for each `lookup` of an installation that finds nothing.
pub(in crate::sources) fn empty_answers(render: impl Fn(&RenderContext) -> Option<Rendered>) -> Vec<Answer> {
    let mut render_context = RenderContext { is_open: true, ..RenderContext::default() };
    while render_context.answers.len() < MAX_BLIND_LOOKUPS
        && let Some(address) = render(&render_context).and_then(|open| open.outcome.unanswered)
    {
        render_context.answers.push(Answer { address, found: Vec::new(), is_denied: false });
    }
    render_context.answers
}

fn is_own(outcome: &Outcome, address: &Address) -> bool {
    outcome.has(address) || address.name.starts_with("formwork.helm.")
}

/// The applied render context with the objects outside the release as they are now; `None` if none has changed.
pub(super) fn changed(
    observer: &Observer<'_>,
    applied: &Rendering,
    standing: Standing,
) -> Fallible<Option<RenderContext>> {
    let outcome = &applied.rendered.outcome;
    let is_outside = |found: &Found| !is_own(outcome, &Address::from_object(&found.object));
    let mut render_context = RenderContext { is_open: true, ..applied.render_context.clone() };
    let depth = if render_context.is_private() { Depth::Contents } else { Depth::Outline };
    for answer in render_context.answers.iter_mut().filter(|answer| !is_own(outcome, &answer.address)) {
        let now = observer.look_up(vec![answer.address.clone()], standing, depth)?.pop();
        // An object that may no longer be read has not gone.
        let Some(mut now) = now.filter(|now| !now.is_denied) else { continue };
        now.found.retain(is_outside);
        for found in &mut now.found {
            let old = answer
                .found
                .iter()
                .find(|old| Address::from_object(&old.object) == Address::from_object(&found.object));
            for source in found.sources.clone() {
                if old.is_some_and(|old| old.sources.iter().all(|own| own.pointer != source.pointer)) {
                    observer.show_from_stack(found, &source);
                }
            }
        }
        now.found.extend(answer.found.iter().filter(|old| !is_outside(old)).cloned());
        now.found.sort_by_key(|found| Address::from_object(&found.object));
        *answer = now;
    }
    Ok((!is_same(&render_context, applied)).then_some(render_context))
}

/// The render context of an upgrade, with the answers about other objects that the applied rendering had.
pub(super) fn as_applied(upgrade: &RenderContext, applied: &Rendering) -> RenderContext {
    let mut render_context = RenderContext { is_open: true, ..upgrade.clone() };
    for old in
        applied.render_context.answers.iter().filter(|old| !is_own(&applied.rendered.outcome, &old.address))
    {
        if let Some(answer) = render_context.answers.iter_mut().find(|answer| answer.address == old.address) {
            answer.clone_from(old);
        }
    }
    render_context
}

/// Whether a render context has the same objects outside the release as the applied one.
pub(super) fn is_same(render_context: &RenderContext, applied: &Rendering) -> bool {
    let objects = |render_context: &RenderContext| -> BTreeMap<Address, Json> {
        let all =
            render_context.found().map(|found| (Address::from_object(&found.object), found.object.clone()));
        all.filter(|(address, _)| !is_own(&applied.rendered.outcome, address)).collect()
    };
    objects(render_context) == objects(&applied.render_context)
}

/// The answers of a rendering, from which the client decides whether the chart waits for another resource.
pub(in crate::sources) fn observations(answers: &[Answer], release: &str) -> Observations {
    let mut seen = Observations::default();
    for Answer { address, found, .. } in answers {
        let Address { kind, namespace, name, .. } = address.clone();
        seen.has_missed |= found.is_empty() || name.is_empty();
        seen.asked.push(ObjectQuery { kind, namespace, name });
        for Found { object, .. } in found.iter().filter(|found| found.is_applied) {
            if object["metadata"]["annotations"][super::observer::RELEASE_NAME] != release {
                seen.managed.push(Address::from_object(object).type_and_id());
            }
        }
    }
    seen
}
