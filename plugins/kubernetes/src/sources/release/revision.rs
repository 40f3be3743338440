//! Renders a new revision of a release. Each `lookup` is answered when the chart first reaches it, since its arguments
//! can depend on earlier answers.

use super::observer::{Depth, Observer};
use super::{Fallible, ReleaseNeeds, Rendering, Stages, lookup_warning};
use crate::capabilities::Capabilities;
use crate::helm::annotations::{events, is_kept};
use crate::helm::concealed::showing_command;
use crate::helm::generated_values::copies::Source;
use crate::helm::generated_values::{Entry, recorded_request, request_names};
use crate::helm::inspections::Inspection;
use crate::helm::render_context::{
    Address, Answer, Checks, FieldValue, Found, History, Outcome, Recording, RenderContext, Standing,
};
use crate::sources::{Rendered, error};
use formwork_core_model::{Diagnostic, Json};
use std::cell::RefCell;

/// The most distinct calls of `lookup` in one chart.
const MAX_LOOKUPS: usize = 200;
/// Helm's words for a call of `fail` or `required`.
const CHARTS_OWN_ERROR: &str = "execution error at";
const ASK_ANOTHER: &str = "let someone who may reveal it submit the plan";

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
    /// The values in the release's own objects that the caller may not reveal, and those that are hidden with them.
    keys: Vec<Source>,
}

impl Hidden {
    fn and(&self, objects: &[Address]) -> Self {
        Self { objects: [&self.objects[..], objects].concat(), ..self.clone() }
    }

    /// The part of an object that the chart sees.
    fn applied_to(&self, found: &Found) -> Option<Found> {
        let address = Address::from_object(&found.object);
        if self.objects.contains(&address) {
            return None;
        }
        let mut visible = found.clone();
        if let Some(Json::Object(data)) = visible.object.get_mut("data") {
            if self.renewed.contains(&address.name) {
                return None;
            }
            data.retain(|key, _| {
                !self.renewed.contains(&format!("{}/{key}", address.name))
                    && !self.keys.iter().any(|own| own.object == address && own.key() == Some(key))
            });
        }
        visible.sources.retain(|source| visible.object.pointer(&source.pointer).is_some());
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
    real: RefCell<Vec<FieldValue>>,
    /// The value for lack of which the latest attempt has failed, and its object.
    withheld: RefCell<Option<(Source, Found)>>,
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
            real: RefCell::default(),
            withheld: RefCell::default(),
        }
    }

    pub(super) fn rendered(&self) -> Fallible<Rendering> {
        let mut hidden = Hidden::default();
        let mut rendering = self.without_withheld(&mut hidden)?;
        let withheld = hidden.keys.clone();
        let omitted = self.omitted_because_found(&rendering, &hidden);
        if !omitted.is_empty() {
            hidden = hidden.and(&omitted);
            rendering = self.attempt(&Hidden { ignores_fail: true, ..hidden.clone() })?;
        }
        rendering = self.with_renewals(rendering, hidden)?;
        let mut warnings = Vec::from_iter(self.check_withheld(&withheld, &rendering.rendered.outcome)?);
        warnings.extend(self.answers.borrow().iter().filter_map(|answer| self.remark(answer, &rendering)));
        rendering.rendered.warnings.extend(warnings);
        Ok(rendering)
    }

    /// The warning about a rendering without these values. It ties them to the values that are made from them, so the
    /// renewal of one of those is rejected: it would replace them too.
    fn check_withheld(&self, withheld: &[Source], outcome: &Outcome) -> Fallible<Option<Diagnostic>> {
        let Some(first) = withheld.first() else { return Ok(None) };
        let (label, renewed) = (self.observer.label(), self.renewed());
        let is_withheld = |entry: &&Entry| withheld.iter().any(|source| entry.is_place_of(source));
        let is_named =
            |entry: &Entry| request_names(&entry.name, &entry.path).iter().any(|name| renewed.contains(name));
        for entry in outcome.entries.iter().filter(is_withheld) {
            let group = || outcome.entries.iter().filter(|other| other.group == entry.group);
            if group().any(is_named) && !group().filter(is_withheld).any(is_named) {
                let shown = entry.shown();
                let message =
                    format!("The chart `{label}` needs {shown} for `regenerate`, but you may not reveal it");
                // The stages keep the answers of their latest rendering, and would report the hidden object as missing.
                drop(self.attempt(&Hidden::default()));
                return Err(vec![error("regenerate", message).hint(ASK_ANOTHER)]);
            }
        }
        let shown = first.object.shown();
        let predicate = format!("is rendered without values of {shown} that you may not reveal");
        let hint = format!(
            "they stay unless `regenerate` names them. If other fields change for lack of them, {ASK_ANOTHER}"
        );
        Ok(Some(lookup_warning(label, &predicate).hint(hint)))
    }

    /// The names in `regenerate` whose requests are new.
    fn renewed(&self) -> Vec<String> {
        let mut requests = self.needs.regenerate.clone();
        requests.retain(|name, request| !self.history.requests.contains(&recorded_request(name, request)));
        requests.into_keys().collect()
    }

    fn render_context(&self, hidden: &Hidden) -> RenderContext {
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
        let is_seen = |real: &&FieldValue| {
            answers
                .iter()
                .flat_map(|answer| &answer.found)
                .flat_map(|found| &found.sources)
                .any(|own| real.has(own))
        };
        let real = self.real.borrow().iter().filter(is_seen).cloned().collect();
        RenderContext {
            real,
            upgrades,
            hides_upgrade: hidden.upgrade,
            answers,
            is_open: self.needs.calls_lookup,
            ignores_fail: hidden.ignores_fail,
            checks: hidden.checks,
            lacks_values: !hidden.keys.is_empty(),
            recording: Recording::Whole,
            ..RenderContext::default()
        }
    }

    fn attempt(&self, hidden: &Hidden) -> Fallible<Rendering> {
        self.withheld.take();
        let (rendered, capabilities) = self.stages.for_cluster(&|seen| self.answering(seen, hidden))?;
        Ok(Rendering {
            rendered,
            capabilities,
            render_context: RenderContext { is_open: false, ..self.render_context(hidden) },
        })
    }

    /// Renders the chart until it has the answer to each `lookup`.
    fn answering(&self, capabilities: &Capabilities, hidden: &Hidden) -> Fallible<Rendered> {
        while self.answers.borrow().len() < MAX_LOOKUPS {
            let mut rendered = self.stages.render(capabilities, &self.render_context(hidden))?;
            if let Some(inspection) = rendered.outcome.inspection.take() {
                self.supply(&inspection, hidden)?;
                continue;
            }
            let Some(address) = rendered.outcome.unanswered.take() else {
                if rendered.outcome.entries.iter().any(|entry| self.reveal_unquoted(entry)) {
                    continue;
                }
                return Ok(rendered);
            };
            let answers = self.observer.look_up(vec![address], self.history.standing, self.depth)?;
            self.answers.borrow_mut().extend(answers);
        }
        let message = format!("The chart `{}` looks up {MAX_LOOKUPS} objects or more", self.observer.label());
        Err(vec![error("", message).hint("if it looks up a random name, set that name in its `values`")])
    }

    /// Shows the chart a value that it inspects: as the state has it in the clear, or else as a secret.
    fn supply(&self, inspection: &Inspection, hidden: &Hidden) -> Fallible<()> {
        let label = self.observer.label();
        let render_context = self.render_context(hidden).with(&self.real.borrow());
        let is_meant = |source: &&Source| {
            inspection.placeholders.is_empty() || inspection.placeholders.contains(&source.placeholder())
        };
        let source = render_context.sources().find(is_meant);
        let mut answers = self.answers.borrow_mut();
        let mut all = answers.iter_mut().flat_map(|answer| &mut answer.found);
        let found = source.and_then(|source| all.find(|found| found.sources.contains(source)));
        let Some((source, found)) = source.zip(found) else {
            return Err(vec![error("", format!("The chart `{label}` has a text that imitates a stand-in"))]);
        };
        if self.observer.show_from_stack(found, source) {
            return Ok(());
        }
        let reason = if found.has_more {
            "you may not read it: plan with the permission to apply".to_owned()
        } else {
            let Err(reason) = self.reveal(source, |_| true) else { return Ok(()) };
            reason.split_once("Values`: ").map_or(reason.as_str(), |(_, why)| why).to_owned()
        };
        self.withheld.replace(Some((source.clone(), found.clone())));
        let (shown, purpose) = (source.shown(), &inspection.purpose);
        let message = format!("The chart `{label}` needs {shown} for {purpose}, but {reason}");
        let way = if reason.starts_with("you may not") { ASK_ANOTHER } else { "let a stack manage it" };
        let command = showing_command(found, source);
        let hint = format!("{way}. Or, if everyone who may plan may read it, run `{command}`");
        Err(vec![error("", message).hint(hint)])
    }

    /// Reads a real value. Returns whether it `is_needed`, and so is given to the chart.
    fn reveal(&self, source: &Source, is_needed: impl Fn(&[u8]) -> bool) -> Result<bool, String> {
        let value = self.observer.reveal(source)?;
        let is_needed = source.value_of(&value).is_some_and(|own| is_needed(&own));
        if is_needed {
            let Source { object, pointer, .. } = source.clone();
            self.real.borrow_mut().push(FieldValue { object, pointer, value });
        }
        Ok(is_needed)
    }

    /// Reveals the values that `toYaml` would print otherwise than their placeholders in a field. Returns whether there are any.
    fn reveal_unquoted(&self, entry: &Entry) -> bool {
        let mut is_revealed = false;
        if let Some(pattern) = entry.pattern.as_ref().filter(|_| entry.copies.is_some()) {
            pattern.with_copies(&mut |occurrence| {
                let source =
                    entry.sources().iter().find(|source| source.placeholder() == occurrence.placeholder)?;
                is_revealed |= occurrence.is_in_yaml()
                    && !self.real.borrow().iter().any(|real| real.has(source))
                    && self.reveal(source, |value| occurrence.needs_quotes(value)) == Ok(true);
                None
            });
        }
        is_revealed
    }

    /// Renders the chart. If it needs a value of its own that this caller may not reveal, it may do without: it then
    /// generates that as for an installation, and the plugin keeps the live one.
    fn without_withheld(&self, hidden: &mut Hidden) -> Fallible<Rendering> {
        let outcome = self.attempt(hidden);
        let withheld = self.withheld.take().filter(|(_, found)| self.observer.is_own(found));
        let (Some((source, found)), Err(refusal)) = (withheld, &outcome) else { return outcome };
        // The chart's guards must see every object.
        let unchecked = self.attempt(&Hidden { checks: Checks::Off, ..hidden.clone() });
        let mut errors = unchecked.as_ref().err().into_iter().flatten();
        if let Some(own) = errors.find(|error| error.message.contains(CHARTS_OWN_ERROR)) {
            return Err(std::iter::once(own).chain(refusal).cloned().collect());
        }
        let ignores_fail = hidden.ignores_fail || unchecked.is_ok() || self.withheld.take().is_some();
        let without_key = Hidden { ignores_fail, ..hidden.clone() };
        let without_object = without_key.and(std::slice::from_ref(&source.object));
        let has_key = source.key().is_some();
        let whole = found.sources.iter().filter(|own| own.key().is_some()).collect();
        for (mut less, lost) in [(without_key, vec![&source]), (without_object, whole)] {
            less.keys.extend(lost.iter().copied().cloned());
            let seeing = unchecked.as_ref().ok().map(|seeing| &seeing.rendered.outcome);
            if has_key
                && !lost.iter().any(|own| found.edited.iter().any(|key| own.key() == Some(key)))
                && let Ok(blind) = self.without_withheld(&mut less)
                && keeps(&blind.rendered.outcome, seeing, &lost)
            {
                *hidden = less;
                return Ok(blind);
            }
        }
        // The stages keep the findings of their latest rendering.
        self.attempt(hidden)
    }

    /// The objects of the release that the chart renders only if it does not find them. The plan would delete them.
    fn omitted_because_found(&self, rendering: &Rendering, hidden: &Hidden) -> Vec<Address> {
        let at_risk = rendering
            .render_context
            .found()
            .filter(|found| self.observer.is_own(found) && !is_kept(&found.object));
        let mut omitted: Vec<Address> = at_risk.map(|found| Address::from_object(&found.object)).collect();
        omitted.retain(|address| !rendering.rendered.outcome.has(address));
        if !omitted.is_empty() {
            let blind = self.attempt(&Hidden { ignores_fail: true, ..hidden.and(&omitted) });
            omitted.retain(|address| blind.as_ref().is_ok_and(|blind| blind.rendered.outcome.has(address)));
        }
        omitted
    }

    /// Hides the values that `regenerate` newly names, so that the chart generates them.
    fn with_renewals(&self, rendering: Rendering, mut hidden: Hidden) -> Fallible<Rendering> {
        hidden.renewed = self.renewed();
        let has_record = matches!(self.history.standing, Standing::Unfinished | Standing::Installed);
        if !has_record || hidden.renewed.is_empty() || rendering.render_context.found().next().is_none() {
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
        let is_copied = |source: &Source| rendering.rendered.outcome.copies(source);
        let predicate = if *is_denied {
            format!("looks up {shown}, and finds nothing: the target's credentials may not read that")
        } else if found.iter().any(|found| found.has_more && found.sources.iter().any(is_copied)) {
            format!(
                "can only copy the contents of {shown}: to let it read them, plan with the permission to apply"
            )
        } else {
            return None;
        };
        Some(lookup_warning(self.observer.label(), &predicate))
    }
}

/// Whether a rendering that lacks some values generates them and their copies, and has the objects of one that is `seeing`
/// their placeholders. A chart may leave out the Secrets and ConfigMaps that it finds.
fn keeps(blind: &Outcome, seeing: Option<&Outcome>, lost: &[&Source]) -> bool {
    let count = |outcome: &Outcome| {
        outcome.objects.iter().filter(|object| object.kind != "ConfigMap" && object.kind != "Secret").count()
    };
    let is_lost_copy = |copy: &Entry| {
        copy.sources().iter().any(|source| lost.contains(&source))
            && !copy.path.iter().any(|step| step == "annotations")
            && blind.entries.iter().all(|entry| entry.key != copy.key)
    };
    lost.iter().all(|source| blind.entries.iter().any(|entry| entry.is_place_of(source)))
        && seeing
            .is_none_or(|seeing| count(seeing) == count(blind) && !seeing.entries.iter().any(is_lost_copy))
}
