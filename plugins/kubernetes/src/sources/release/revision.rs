//! Renders a new revision of a release. Each `lookup` is answered when the chart first reaches it, since its arguments
//! can depend on earlier answers.

use super::observer::Observer;
use super::{Fallible, ReleaseNeeds, Rendering, Stages, lookup_warning};
use crate::capabilities::Capabilities;
use crate::helm::annotations::{events, is_kept};
use crate::helm::generated_values::pattern::Pattern;
use crate::helm::generated_values::{Entry, Nature};
use crate::helm::situation::{Address, Answer, Found, History, Recording, Situation, Standing};
use crate::sources::leaves::Leaves;
use crate::sources::{Rendered, error};
use formwork_core_model::{Diagnostic, ErrorCode, Json};
use std::cell::RefCell;
use std::collections::BTreeSet;

/// The most distinct calls of `lookup` in one chart.
const MAX_LOOKUPS: usize = 200;
/// The most objects that are hidden one by one, to find the one whose stand-ins a chart cannot use.
const MAX_SUSPECTS: usize = 8;

/// The parts of the cluster that `lookup` does not show.
#[derive(Clone, Default)]
struct Hidden {
    objects: Vec<Address>,
    /// The Secrets and ConfigMaps, or their keys, that are to be generated again, as `regenerate` names them.
    renewed: Vec<String>,
    /// Whether the chart does not see that it is upgraded.
    upgrade: bool,
    ignores_fail: bool,
}

impl Hidden {
    fn and(&self, objects: &[Address]) -> Self {
        Self { objects: [&self.objects[..], objects].concat(), ..self.clone() }
    }

    /// The part of an object that the chart sees.
    fn applied_to(&self, found: &Found) -> Option<Found> {
        let address = Address::of(&found.object);
        if self.objects.contains(&address) {
            return None;
        }
        let mut visible = found.clone();
        if let Some(Json::Object(data)) = visible.object.get_mut("data") {
            if self.renewed.contains(&address.name) {
                return None;
            }
            data.retain(|key, _| !self.renewed.contains(&format!("{}/{key}", address.name)));
        }
        Some(visible)
    }
}

/// The next revision of a release, or for a takeover the one that Helm has.
pub(super) struct Revision<'a> {
    observer: &'a Observer<'a>,
    needs: &'a ReleaseNeeds,
    history: &'a History,
    stages: &'a dyn Stages,
    answers: RefCell<Vec<Answer>>,
}

impl<'a> Revision<'a> {
    pub(super) fn new(
        observer: &'a Observer<'a>,
        needs: &'a ReleaseNeeds,
        history: &'a History,
        stages: &'a dyn Stages,
    ) -> Self {
        Self { observer, needs, history, stages, answers: RefCell::default() }
    }

    pub(super) fn rendered(&self) -> Fallible<Rendering> {
        let mut hidden = Hidden::default();
        let mut warnings = Vec::new();
        let mut rendering = match self.checked(&hidden) {
            Ok(rendering) => rendering,
            Err(errors) => self.without_stand_ins(errors, &mut hidden, &mut warnings)?,
        };
        let omitted = self.omitted_because_found(&rendering, &hidden);
        if !omitted.is_empty() {
            hidden = hidden.and(&omitted);
            rendering = self.attempt(&Hidden { ignores_fail: true, ..hidden.clone() })?;
        }
        rendering = self.with_renewals(rendering, hidden)?;
        warnings.extend(self.answers.borrow().iter().filter_map(|answer| self.remark(answer, &rendering)));
        rendering.rendered.warnings.extend(warnings);
        Ok(rendering)
    }

    fn situation(&self, hidden: &Hidden) -> Situation {
        let History { standing, revision, .. } = *self.history;
        let upgrades = match standing {
            Standing::Absent | Standing::Unfinished => 0,
            Standing::OfHelm => revision.saturating_sub(1),
            Standing::Installed => revision,
        };
        // A takeover repeats Helm's rendering, and Helm's installation has found none of its own objects and hooks.
        let is_too_new = |found: &Found| {
            let is_of_release = self.observer.is_own(found) || events(&found.object).is_some();
            standing == Standing::OfHelm && upgrades == 0 && is_of_release
        };
        let mut answers = self.answers.borrow().clone();
        for answer in &mut answers {
            let old_enough = answer.found.iter().filter(|found| !is_too_new(found));
            answer.found = old_enough.filter_map(|found| hidden.applied_to(found)).collect();
        }
        Situation {
            upgrades,
            hides_upgrade: hidden.upgrade,
            answers,
            is_open: self.needs.calls_lookup,
            ignores_fail: hidden.ignores_fail,
            recording: Recording::Whole,
        }
    }

    fn attempt(&self, hidden: &Hidden) -> Fallible<Rendering> {
        let (rendered, capabilities) = self.stages.for_cluster(&|seen| self.answering(seen, hidden))?;
        Ok(Rendering {
            rendered,
            capabilities,
            situation: Situation { is_open: false, ..self.situation(hidden) },
        })
    }

    /// An [attempt](Self::attempt) that fails if the chart has tried to take a stand-in apart, as to get the password
    /// out of a file. It then gets nothing, or the whole file, and would write that over the password.
    fn checked(&self, hidden: &Hidden) -> Fallible<Rendering> {
        let rendering = self.attempt(hidden)?;
        let is_within_itself = |entry: &&Entry| {
            entry.sources().iter().any(|source| entry.is_place_of(source))
                && entry.pattern.as_ref().is_some_and(Pattern::surrounds_copies)
        };
        let nested = rendering.rendered.outcome.entries.iter().find(is_within_itself).cloned();
        let Some(entry) = nested.or_else(|| self.emptied(&rendering.rendered)) else { return Ok(rendering) };
        let message = format!(
            "Cannot render the chart `{}`: Formwork cannot compute {} from the values that `lookup` finds",
            self.observer.label(),
            entry.shown()
        );
        let hint = "copy that value from the cluster into the chart's `values`";
        Err(vec![error("", message).refined(ErrorCode::EmptyChartLookup).hint(hint)])
    }

    /// A field that has had a generated value and now has fixed text, although an installation would generate one.
    fn emptied(&self, rendered: &Rendered) -> Option<Entry> {
        let mut ended = self.history.generated.clone();
        for entry in &rendered.outcome.entries {
            ended.remove(&entry.key);
        }
        let objects = self.with_stand_ins();
        if ended.is_empty() || objects.is_empty() {
            return None;
        }
        let blind =
            self.attempt(&Hidden { objects, upgrade: true, ignores_fail: true, ..Hidden::default() }).ok()?;
        let manifests: Vec<Json> = rendered
            .documents
            .iter()
            .map(|document| Leaves::default().hide(document.object.clone()))
            .collect();
        blind.rendered.outcome.entries.into_iter().find(|entry| {
            let has_field =
                |object: &Json| entry.is_in(&Address::of(object)) && entry.value_in(object).is_some();
            ended.contains(&entry.key) && entry.nature != Nature::Restart && manifests.iter().any(has_field)
        })
    }

    /// The objects found so far that have stand-ins.
    fn with_stand_ins(&self) -> Vec<Address> {
        let situation = self.situation(&Hidden::default());
        let objects: BTreeSet<&Address> = situation.sources().map(|source| &source.object).collect();
        objects.into_iter().cloned().collect()
    }

    /// Renders the chart until it has the answer to each `lookup`.
    fn answering(&self, capabilities: &Capabilities, hidden: &Hidden) -> Fallible<Rendered> {
        while self.answers.borrow().len() < MAX_LOOKUPS {
            let mut rendered = self.stages.render(capabilities, &self.situation(hidden))?;
            let Some(address) = rendered.outcome.unanswered.take() else { return Ok(rendered) };
            let answers = self.observer.look_up(vec![address], self.history.standing)?;
            self.answers.borrow_mut().extend(answers);
        }
        let message = format!("The chart `{}` looks up {MAX_LOOKUPS} objects or more", self.observer.label());
        Err(vec![error("", message).hint("if it looks up a random name, set that name in its `values`")])
    }

    /// Renders a chart that has failed, without the objects whose real values it may need, as to sign with a key. It
    /// then generates those values, and the stored ones are kept.
    fn without_stand_ins(
        &self,
        errors: Vec<Diagnostic>,
        hidden: &mut Hidden,
        warnings: &mut Vec<Diagnostic>,
    ) -> Fallible<Rendering> {
        let Some(cause) = errors.first().filter(|first| first.precise_code != Some(ErrorCode::LookupFailed))
        else {
            return Err(errors);
        };
        // With this code, the chart itself has accepted the cluster as it is.
        hidden.ignores_fail = cause.precise_code == Some(ErrorCode::EmptyChartLookup);
        let mut tried: Vec<Vec<Address>> = vec![Vec::new()];
        loop {
            // An attempt can reach further calls of `lookup`.
            let all = self.with_stand_ins();
            let singles = all.iter().take(MAX_SUSPECTS).map(|address| vec![address.clone()]);
            let Some(choice) = singles.chain([all.clone()]).find(|choice| !tried.contains(choice)) else {
                return Err(errors);
            };
            if let Ok(rendering) = self.checked(&hidden.and(&choice)) {
                let names: Vec<String> = choice.iter().map(Address::shown).collect();
                let predicate =
                    format!("needs the real values of {}, so `lookup` does not find that", names.join(", "));
                let hint = "generated values are kept; set any other value that it would copy in `values`";
                warnings.push(
                    lookup_warning(self.observer.label(), &predicate).note(cause.message.clone()).hint(hint),
                );
                hidden.objects = choice;
                return Ok(rendering);
            }
            tried.push(choice);
        }
    }

    /// The objects of the release that the chart renders only if it does not find them. The plan would delete them.
    fn omitted_because_found(&self, rendering: &Rendering, hidden: &Hidden) -> Vec<Address> {
        let at_risk = rendering
            .situation
            .found()
            .filter(|found| self.observer.is_own(found) && !is_kept(&found.object));
        let mut omitted: Vec<Address> = at_risk.map(|found| Address::of(&found.object)).collect();
        omitted.retain(|address| !rendering.rendered.outcome.has(address));
        if !omitted.is_empty() {
            let blind = self.attempt(&Hidden { ignores_fail: true, ..hidden.and(&omitted) });
            omitted.retain(|address| blind.as_ref().is_ok_and(|blind| blind.rendered.outcome.has(address)));
        }
        omitted
    }

    /// Hides the values that `regenerate` newly names, so that the chart generates them.
    fn with_renewals(&self, rendering: Rendering, mut hidden: Hidden) -> Fallible<Rendering> {
        for (name, request) in &self.needs.regenerate {
            if !self.history.requests.contains(&format!("{name}={request}")) {
                hidden.renewed.push(name.clone());
            }
        }
        let has_record = matches!(self.history.standing, Standing::Unfinished | Standing::Installed);
        if !has_record || hidden.renewed.is_empty() || rendering.situation.found().next().is_none() {
            return Ok(rendering);
        }
        hidden.ignores_fail = true;
        if let Ok(renewed) = self.checked(&hidden) {
            return Ok(renewed);
        }
        // Some charts generate a key only with its whole Secret. The other keys then keep their stored values.
        for name in &mut hidden.renewed {
            name.truncate(name.find('/').unwrap_or(name.len()));
        }
        if let Ok(renewed) = self.checked(&hidden) {
            return Ok(renewed);
        }
        let mut renewed = self.checked(&Hidden { upgrade: true, ..hidden })?;
        let predicate =
            "is rendered as an installation, since only that generates the values in `regenerate`";
        let hint = "apply this without other changes: hooks that the chart has only for upgrades do not run";
        renewed.rendered.warnings.push(lookup_warning(self.observer.label(), predicate).hint(hint));
        Ok(renewed)
    }

    /// The warning about an answer that the chart's author may not expect.
    fn remark(&self, answer: &Answer, rendering: &Rendering) -> Option<Diagnostic> {
        let Answer { address, found, is_denied } = answer;
        let shown = address.shown();
        let is_installation = self.history.standing == Standing::Absent;
        let is_other_secret =
            address.is_of_secret() && !address.name.is_empty() && !rendering.rendered.outcome.has(address);
        let predicate = if *is_denied {
            format!("looks up {shown}, and finds nothing: the target's credentials may not read that")
        } else if found.iter().any(|found| found.has_more) {
            format!(
                "can only copy the contents of {shown}: to let it read them, plan with the permission to apply"
            )
        } else if is_installation && is_other_secret && found.is_empty() {
            format!(
                "looks up {shown}, which does not exist. If this apply creates it, apply again afterwards"
            )
        } else {
            return None;
        };
        Some(lookup_warning(self.observer.label(), &predicate))
    }
}
