//! Renders a new revision of a release. Each `lookup` is answered when the chart first reaches it, since its arguments
//! can depend on earlier answers.

use super::needed_value::NeededValue;
use super::observer::{Depth, Observer};
use super::{Fallible, ReleaseNeeds, Rendering, Stages, lookup_warning};
use crate::capabilities::Capabilities;
use crate::helm::annotations::{events, is_kept};
use crate::helm::generated_values::copies::Source;
use crate::helm::generated_values::{Entry, recorded_request, request_names};
use crate::helm::inspections::Inspection;
use crate::helm::situation::{
    Address, Answer, Checks, Found, History, Outcome, Recording, Situation, Standing,
};
use crate::sources::{Rendered, error};
use formwork_core_model::{Diagnostic, Json};
use std::cell::RefCell;

/// The most distinct calls of `lookup` in one chart.
const MAX_LOOKUPS: usize = 200;
/// Helm's words for a call of `fail` or `required`.
const CHARTS_OWN_ERROR: &str = "execution error at";

/// The parts of the cluster that `lookup` does not show.
#[derive(Clone, Default)]
struct Hidden {
    objects: Vec<Address>,
    /// The Secrets and ConfigMaps, or their keys, that are to be generated again, as `regenerate` names them.
    renewed: Vec<String>,
    /// Whether the chart does not see that it is upgraded.
    upgrade: bool,
    ignores_fail: bool,
    checks: Checks,
    /// See [`Situation::pinned`].
    pinned: Vec<Source>,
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
    depth: Depth,
    answers: RefCell<Vec<Answer>>,
    /// The value for which the latest attempt has failed.
    needed: RefCell<Option<NeededValue>>,
}

impl<'a> Revision<'a> {
    pub(super) fn new(
        observer: &'a Observer<'a>,
        needs: &'a ReleaseNeeds,
        history: &'a History,
        stages: &'a dyn Stages,
        depth: Depth,
    ) -> Self {
        Self {
            observer,
            needs,
            history,
            stages,
            depth,
            answers: RefCell::default(),
            needed: RefCell::default(),
        }
    }

    pub(super) fn rendered(&self) -> Fallible<Rendering> {
        let mut hidden = Hidden::default();
        let mut warnings = Vec::new();
        let mut rendering = self.without_needed_values(&mut hidden, &mut warnings)?;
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
            checks: hidden.checks,
            pinned: hidden.pinned.clone(),
            recording: Recording::Whole,
        }
    }

    fn attempt(&self, hidden: &Hidden) -> Fallible<Rendering> {
        self.needed.take();
        let (rendered, capabilities) = self.stages.for_cluster(&|seen| self.answering(seen, hidden))?;
        Ok(Rendering {
            rendered,
            capabilities,
            situation: Situation { is_open: false, ..self.situation(hidden) },
        })
    }

    /// Renders the chart until it has the answer to each `lookup`.
    fn answering(&self, capabilities: &Capabilities, hidden: &Hidden) -> Fallible<Rendered> {
        while self.answers.borrow().len() < MAX_LOOKUPS {
            let mut rendered = self.stages.render(capabilities, &self.situation(hidden))?;
            if let Some(inspection) = rendered.outcome.inspection.take() {
                self.supply(inspection, hidden)?;
                continue;
            }
            let Some(address) = rendered.outcome.unanswered.take() else { return Ok(rendered) };
            let answers = self.observer.look_up(vec![address], self.history.standing, self.depth)?;
            self.answers.borrow_mut().extend(answers);
        }
        let message = format!("The chart `{}` looks up {MAX_LOOKUPS} objects or more", self.observer.label());
        Err(vec![error("", message).hint("if it looks up a random name, set that name in its `values`")])
    }

    /// Shows the chart a value that it inspects, if the state has that in the clear.
    fn supply(&self, inspection: Inspection, hidden: &Hidden) -> Fallible<()> {
        let label = self.observer.label();
        let situation = self.situation(hidden);
        let is_meant = |source: &&Source| {
            inspection.stand_ins.is_empty() || inspection.stand_ins.contains(&source.stand_in())
        };
        let source = situation.sources().find(is_meant);
        let mut answers = self.answers.borrow_mut();
        let mut all = answers.iter_mut().flat_map(|answer| &mut answer.found);
        let found = source.and_then(|source| all.find(|found| found.sources.contains(source)));
        let Some((source, found)) = source.zip(found) else {
            return Err(vec![error("", format!("The chart `{label}` has a text that imitates a stand-in"))]);
        };
        if self.observer.show_from_stack(found, source) {
            return Ok(());
        }
        let needed = NeededValue { inspection, source: source.clone(), found: found.clone() };
        let refusal = needed.refusal(label);
        self.needed.replace(Some(needed));
        Err(vec![refusal])
    }

    /// Renders the chart without those of its own objects whose real values it needs, as to sign with a key. It then
    /// makes those values as for an installation, and the plugin keeps the live ones.
    fn without_needed_values(
        &self,
        hidden: &mut Hidden,
        warnings: &mut Vec<Diagnostic>,
    ) -> Fallible<Rendering> {
        let label = self.observer.label();
        let mut all: Vec<NeededValue> = Vec::new();
        let mut unchecked = None;
        let rendering = loop {
            let mut errors = match self.attempt(hidden) {
                Ok(rendering) => break rendering,
                Err(errors) => errors,
            };
            let Some(needed) = self.needed.take() else {
                errors.extend(all.last().map(|needed| needed.refusal(label)));
                return Err(errors);
            };
            if all.is_empty() {
                unchecked = self.past_guards(&needed)?;
                // Without checks, only a complete output can show that a value is needed.
                hidden.ignores_fail = unchecked.is_some() || self.needed.take().is_some();
            }
            hidden.objects.push(needed.source.object.clone());
            hidden.pinned.extend(needed.found.sources.iter().cloned());
            all.push(needed);
        };
        if let Some(needed) =
            all.iter().find(|needed| !needed.is_kept_by(&rendering.rendered.outcome, unchecked.as_ref()))
        {
            return Err(vec![needed.refusal(label)]);
        }
        warnings.extend(all.iter().map(|needed| needed.warning(label)));
        Ok(rendering)
    }

    /// Lets the chart's guards see every object before one is hidden. Returns the outcome, if there is one.
    fn past_guards(&self, needed: &NeededValue) -> Fallible<Option<Outcome>> {
        let errors = match self.attempt(&Hidden { checks: Checks::Off, ..Hidden::default() }) {
            Ok(rendering) => return Ok(Some(rendering.rendered.outcome)),
            Err(errors) => errors,
        };
        if let Some(own) = errors.iter().find(|error| error.message.contains(CHARTS_OWN_ERROR)) {
            let own = own.clone().note("the chart saw a stand-in for the value that the next error names");
            return Err(vec![own, needed.refusal(self.observer.label())]);
        }
        Ok(None)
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
            if !self.history.requests.contains(&recorded_request(name, request)) {
                hidden.renewed.push(name.clone());
            }
        }
        let has_record = matches!(self.history.standing, Standing::Unfinished | Standing::Installed);
        if !has_record || hidden.renewed.is_empty() || rendering.situation.found().next().is_none() {
            return Ok(rendering);
        }
        hidden.ignores_fail = true;
        if let Some(renewed) = self.generating(&hidden, &rendering) {
            return Ok(renewed);
        }
        // Some charts generate a key only with its whole Secret. The other keys then keep their stored values.
        for name in &mut hidden.renewed {
            name.truncate(name.find('/').unwrap_or(name.len()));
        }
        if let Some(renewed) = self.generating(&hidden, &rendering) {
            return Ok(renewed);
        }
        let mut renewed = self.attempt(&Hidden { upgrade: true, ..hidden })?;
        let predicate =
            "is rendered as an installation, since only that generates the values in `regenerate`";
        let hint = "apply this without other changes: hooks that the chart has only for upgrades do not run";
        renewed.rendered.warnings.push(lookup_warning(self.observer.label(), predicate).hint(hint));
        Ok(renewed)
    }

    /// An attempt, unless it has fixed text in a field to renew, which `before` copies and an installation generates.
    fn generating(&self, hidden: &Hidden, before: &Rendering) -> Option<Rendering> {
        let has = |rendering: &Rendering, old: &Entry| {
            rendering.rendered.outcome.entries.iter().any(|entry| entry.key == old.key)
        };
        let renewed = self.attempt(hidden).ok()?;
        // A chart may generate a key only with its whole object.
        let objects = hidden.renewed.iter().filter_map(|name| name.split('/').next()).map(str::to_owned);
        let installation = Hidden { upgrade: true, renewed: objects.collect(), ..hidden.clone() };
        let is_emptied = |old: &Entry| {
            request_names(&old.name, &old.path).iter().any(|name| hidden.renewed.contains(name))
                && !has(&renewed, old)
                && self.attempt(&installation).ok().is_none_or(|first| has(&first, old))
        };
        if before.rendered.outcome.entries.iter().any(is_emptied) { None } else { Some(renewed) }
    }

    /// The warning about an answer that the chart's author may not expect.
    fn remark(&self, answer: &Answer, rendering: &Rendering) -> Option<Diagnostic> {
        let Answer { address, found, is_denied } = answer;
        let shown = address.shown();
        let is_installation = self.history.standing == Standing::Absent;
        let is_other_secret =
            address.is_of_secret() && !address.name.is_empty() && !rendering.rendered.outcome.has(address);
        let is_copied = |source: &Source| rendering.rendered.outcome.copies(source);
        let predicate = if *is_denied {
            format!("looks up {shown}, and finds nothing: the target's credentials may not read that")
        } else if found.iter().any(|found| found.has_more && found.sources.iter().any(is_copied)) {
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
