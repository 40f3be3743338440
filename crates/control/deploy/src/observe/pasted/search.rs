//! Searches values for a stack's secrets, and conceals those that have one.

use super::texts::{is_small_edit, new_texts, texts_of};
use super::{Reads, SecretSources, StackSecrets};
use crate::observe::drift::{DriftFound, ResourceDrift};
use crate::observe::remains::Remains;
use formwork_core_model::{
    Amend, Digest, Inputs, InstanceKey, Json, Patch, Path, Plan, Planned, PlannedLeaf, Row, RowId, Secret,
    StackId, Stored, StoredLeaf, Unabsorbed, digest_of, mask,
};
use formwork_secret::{MIN_SECRET_BYTES, confidential_parts, for_each_text};
use std::collections::{BTreeMap, BTreeSet};

/// The number of parts of one secret that are searched for. A bundle of certificates has thousands.
const MAX_PARTS: usize = 64;

impl StackSecrets {
    pub(super) fn add(&mut self, secret: &Secret<Json>) {
        for_each_text(secret.expose(), &mut |text| {
            if text.len() >= MIN_SECRET_BYTES && !self.public.contains(text) {
                self.plaintexts.add(&Secret::new(text.to_owned()));
            }
            for part in confidential_parts(text).into_iter().take(MAX_PARTS) {
                if part != text && !self.public.contains(part) && !self.answered.contains(part) {
                    self.plaintexts.add(&Secret::new(part.to_owned()));
                }
            }
        });
    }

    pub(super) fn add_all_suspects(&mut self, rows: &[Row], sources: SecretSources<'_>) {
        for row in rows {
            if let Some(live) = sources.live(row) {
                self.add_suspects(row, live);
            }
        }
    }

    /// Notes the strings of a read that may contain a secret which was changed outside.
    fn add_suspects(&mut self, row: &Row, live: &Stored) {
        let Some(object) = &row.current else { return };
        if !self.with_unknown.contains(&row.stack) {
            return;
        }
        let earlier = texts_of(&object.echo);
        for text in new_texts(row, live) {
            if !self.public.contains(&text) && !earlier.iter().any(|old| is_small_edit(old, &text)) {
                tracing::debug!(target: "formwork::inference", label = %row.label, "a new string may be a changed secret");
                self.suspects.push(Secret::new(text));
            }
        }
    }

    /// Takes account of the edited objects that their providers have reported as gone.
    pub fn add_remains(&mut self, rows: &[Row], remains: &Remains, reads: &Reads) {
        if remains.is_empty() {
            return;
        }
        for row in rows {
            if let (Some(object), Some(left)) = (&row.current, remains.get(&row.id))
                && crate::observe::remains::changes(left, &object.sent)
                    .iter()
                    .any(|change| change.was == Some(mask()))
            {
                self.with_unknown.insert(row.stack.clone());
            }
        }
        for row in rows {
            if let Some(live) = remains.get(&row.id).or_else(|| SecretSources::StateAndReads(reads).live(row))
            {
                self.add_suspects(row, live);
            }
        }
    }

    /// Drops the suspects that are not drift. The state needs a provider's outputs, such as ids, in the clear.
    pub(super) fn suspect_only(&mut self, drift: &BTreeMap<RowId, ResourceDrift>) {
        let mut drifted = BTreeSet::new();
        for found in drift.values() {
            let DriftFound::Changed(changes) = &found.found else { continue };
            for live in changes.iter().filter_map(|change| change.is.as_ref()) {
                for_each_text(live, &mut |text| _ = drifted.insert(text));
            }
        }
        self.suspects.retain(|suspect| drifted.contains(suspect.expose().as_str()));
    }

    fn occur_in(&self, text: &str) -> bool {
        if self.suspects.iter().any(|suspect| suspect.expose() == text) {
            return true;
        }
        let mut recognised = self.digests.iter().flat_map(|digests| digests.secrets_in(text));
        let by_value = self.plaintexts.redact(text) != text;
        let has_secret = by_value || recognised.any(|secret| !self.public.contains(secret));
        if has_secret {
            tracing::debug!(target: "formwork::inference", by_value, "a live value repeats a secret");
        }
        has_secret
    }

    /// The paths of the strings that contain a secret, and of the objects that have one in a key.
    fn paths_in(&self, value: &Json, at: &Path) -> Vec<Path> {
        match value {
            Json::String(text) if self.occur_in(text) => vec![at.clone()],
            Json::Object(members) if members.keys().any(|key| self.occur_in(key)) => vec![at.clone()],
            Json::Object(members) => members
                .iter()
                .flat_map(|(key, member)| self.paths_in(member, &at.key(key.as_str())))
                .collect(),
            Json::Array(items) => items
                .iter()
                .enumerate()
                .flat_map(|(index, item)| self.paths_in(item, &at.index(index)))
                .collect(),
            _ => Vec::new(),
        }
    }

    /// Masks the parts of a value that contain a secret.
    pub fn conceal(&self, value: &mut Json) {
        for path in self.paths_in(value, &Path::root()) {
            if let Some(part) = path.get_mut(value) {
                *part = mask();
            }
        }
    }

    /// Masks the live values of a report.
    pub fn conceal_drift(&self, drift: &mut ResourceDrift) {
        let DriftFound::Changed(changes) = &mut drift.found else { return };
        for live in changes.iter_mut().flat_map(|change| change.is.iter_mut().chain(&mut change.was)) {
            self.conceal(live);
        }
    }

    /// Masks the values that absorbing would write.
    pub fn conceal_amendments(&self, drift: &mut Unabsorbed) {
        let Unabsorbed::Changed(properties) = drift else { return };
        for property in properties {
            for amendment in &mut property.amendments {
                if self.occur_in(&amendment.path.to_string()) {
                    amendment.path = Path::of([&property.name]);
                    amendment.op = Amend::Replace(mask());
                } else if let Amend::Add(live) | Amend::Replace(live) = &mut amendment.op {
                    self.conceal(live);
                }
            }
        }
    }

    /// The digests of the concealed strings that a plan has read in a stack.
    pub(crate) fn concealed_digests(&self, plan: &Plan, stack: &StackId, key: &InstanceKey) -> Vec<Digest> {
        if self.digests.is_none() {
            return Vec::new();
        }
        let steps = plan.steps.iter().filter(|step| step.stack == *stack);
        let texts = steps.filter_map(|step| step.before.as_ref()).flat_map(texts_of);
        texts.filter(|text| self.occur_in(text)).map(|text| digest_of(key, &Json::from(text))).collect()
    }

    /// A plan with digests in place of its concealed values, which can be shown but not run; `None` if it has none.
    pub fn concealed_plan(&self, plan: &Plan, key: &InstanceKey) -> Option<Plan> {
        // No secrets are loaded for a plan that needs no search.
        self.digests.as_ref()?;
        let mut shown = plan.clone();
        for (step, original) in shown.steps.iter_mut().zip(&plan.steps) {
            if step.row.existing().is_none() {
                continue;
            }
            self.conceal_sides(step.before.as_mut(), step.after.as_mut(), key);
            if let Patch::Final(patch) = &mut step.patch {
                for change in patch {
                    self.conceal_sides(change.before.as_mut(), change.after.as_mut(), key);
                }
            }
            if *step != *original && original.has_inputs() {
                step.inputs = Some(Inputs::empty_object());
                step.recorded = None;
            }
        }
        (shown.steps != plan.steps).then_some(shown)
    }

    /// A plan with digests in place of the concealed values that it has read; `None` if it has none. Its new values
    /// stay, since a restore compares with them.
    pub(crate) fn plan_to_store(&self, plan: &Plan, key: &InstanceKey) -> Option<Plan> {
        self.digests.as_ref()?;
        let mut stored = plan.clone();
        for step in &mut stored.steps {
            self.conceal_sides(step.before.as_mut(), None, key);
            if let Patch::Final(patch) = &mut step.patch {
                for change in patch {
                    self.conceal_sides(change.before.as_mut(), None, key);
                }
            }
        }
        (stored.steps != plan.steps).then_some(stored)
    }

    /// Replaces the concealed parts of an old and a new value with their digests.
    pub(crate) fn conceal_sides(
        &self,
        before: Option<&mut Stored>,
        after: Option<&mut Planned>,
        key: &InstanceKey,
    ) {
        if let Some(before) = before {
            for path in self.paths_in(&before.masked(), &Path::root()) {
                before.replace_plain(&path, |value| StoredLeaf::Digest(digest_of(key, &value)));
            }
        }
        if let Some(after) = after {
            for path in self.paths_in(&after.masked(), &Path::root()) {
                after.replace_plain(&path, |value| PlannedLeaf::Secret(digest_of(key, &value)));
            }
        }
    }

    /// Replaces the concealed parts of a read with their digests. Those that are as applied stay, or they would be drift.
    pub(super) fn conceal_read(&self, live: &mut Stored, applied: &Stored, key: &InstanceKey) {
        let Json::Object(properties) = live.masked() else { return };
        for (name, value) in &properties {
            for path in self.paths_in(value, &Path::of([name.as_str()])) {
                if live.at(&path) != applied.at(&path) {
                    live.replace_plain(&path, |value| StoredLeaf::Digest(digest_of(key, &value)));
                }
            }
        }
    }
}
