//! The objects outside its release that a chart looks up. Every plan looks at them again.

use super::observer::{Depth, Observer};
use super::{Fallible, Rendering};
use crate::helm::situation::{Address, Answer, Found, Outcome, Situation, Standing};
use crate::sources::Rendered;
use formwork_core_model::Json;
use formwork_forma_model::observers::{ObjectQuery, Observations};
use std::collections::BTreeMap;

/// The most calls of `lookup` that are traced without a cluster. Each takes a run of Helm.
const MAX_BLIND_LOOKUPS: usize = 50;

/// An answer for each `lookup` of an installation that finds nothing.
pub(in crate::sources) fn empty_answers(render: impl Fn(&Situation) -> Option<Rendered>) -> Vec<Answer> {
    let mut situation = Situation { is_open: true, ..Situation::default() };
    while situation.answers.len() < MAX_BLIND_LOOKUPS
        && let Some(address) = render(&situation).and_then(|open| open.outcome.unanswered)
    {
        situation.answers.push(Answer { address, found: Vec::new(), is_denied: false });
    }
    situation.answers
}

fn is_own(outcome: &Outcome, address: &Address) -> bool {
    outcome.has(address) || address.name.starts_with("formwork.helm.")
}

/// The applied situation with the objects outside the release as they are now; `None` if none has changed.
pub(super) fn changed(
    observer: &Observer<'_>,
    applied: &Rendering,
    standing: Standing,
) -> Fallible<Option<Situation>> {
    let outcome = &applied.rendered.outcome;
    let is_outside = |found: &Found| !is_own(outcome, &Address::of(&found.object));
    let mut situation = Situation { is_open: true, ..applied.situation.clone() };
    let depth = if situation.is_private() { Depth::Contents } else { Depth::Outline };
    for answer in situation.answers.iter_mut().filter(|answer| !is_own(outcome, &answer.address)) {
        let now = observer.look_up(vec![answer.address.clone()], standing, depth)?.pop();
        // An object that may no longer be read has not gone.
        let Some(mut now) = now.filter(|now| !now.is_denied) else { continue };
        now.found.retain(is_outside);
        for found in &mut now.found {
            let old = answer.found.iter().find(|old| Address::of(&old.object) == Address::of(&found.object));
            for source in found.sources.clone() {
                if old.is_some_and(|old| old.sources.iter().all(|own| own.pointer != source.pointer)) {
                    observer.show_from_stack(found, &source);
                }
            }
        }
        now.found.extend(answer.found.iter().filter(|old| !is_outside(old)).cloned());
        now.found.sort_by_key(|found| Address::of(&found.object));
        *answer = now;
    }
    Ok((!is_same(&situation, applied)).then_some(situation))
}

/// The situation of an upgrade, with the answers about other objects that the applied rendering had.
pub(super) fn as_applied(upgrade: &Situation, applied: &Rendering) -> Situation {
    let mut situation = Situation { is_open: true, ..upgrade.clone() };
    for old in applied.situation.answers.iter().filter(|old| !is_own(&applied.rendered.outcome, &old.address))
    {
        if let Some(answer) = situation.answers.iter_mut().find(|answer| answer.address == old.address) {
            answer.clone_from(old);
        }
    }
    situation
}

/// Whether a situation has the same objects outside the release as the applied one.
pub(super) fn is_same(situation: &Situation, applied: &Rendering) -> bool {
    let objects = |situation: &Situation| -> BTreeMap<Address, Json> {
        let all = situation.found().map(|found| (Address::of(&found.object), found.object.clone()));
        all.filter(|(address, _)| !is_own(&applied.rendered.outcome, address)).collect()
    };
    objects(situation) == objects(&applied.situation)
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
                seen.managed.push(Address::of(object).type_and_id());
            }
        }
    }
    seen
}
