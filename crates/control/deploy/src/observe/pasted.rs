//! Conceals live values into which somebody has pasted one of a stack's secrets.
//!
//! A read conceals only the properties that were sent as secrets. Drift is printed, and written into source files, so it
//! is searched for the stack's other secrets too. A secret that was itself changed by hand cannot be searched for, so
//! while a stack has one, every new string with room for it is concealed.
//!
//! The reads themselves stay as they are: the engine compares them with its own, and sends ignored values again.

use crate::authorise::AuthorisedCaller;
use crate::observe::Observer;
use crate::observe::drift::{DriftFound, ResourceDrift, changed_since_applied};
use crate::observe::remains::{self, Remains};
use crate::shared::secrets::{managed, sealed_slots};
use formwork_core_model::group::{OUTPUTS, secret_marks_property};
use formwork_core_model::{
    Action, Catalog, Digest, Inputs, InstanceKey, Json, Observation, Path, Plan, ProjectId, Ref, RefPath,
    Row, RowId, Secret, StackId, Step, Stored, StoredLeaf, digest_of, digests_in, mask,
};
use formwork_engine::Share;
use formwork_identity::Principal;
use formwork_planner::{IgnoredChanges, SecretIndex, changed_inner_secrets, changed_secrets};
use formwork_rules::without_id_suffix;
use formwork_secret::{MIN_SECRET_BYTES, confidential_parts, for_each_text};
use formwork_services::error::ControlError;
use futures_util::future::{BoxFuture, join_all};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The number of rows whose secrets are fetched at once.
const PARALLEL: usize = 16;
/// The number of parts of one secret that are searched for. A bundle of certificates has thousands.
const MAX_PARTS: usize = 64;

/// The secrets of some stacks.
#[derive(Debug, Default)]
pub struct StackSecrets {
    /// Masks them.
    pub index: SecretIndex,
    /// The stacks in which a secret was changed outside.
    with_unknown: BTreeSet<StackId>,
}

impl StackSecrets {
    /// Adds the new strings in the `live` properties of some rows, if they may contain a secret that was changed outside.
    fn add_suspects<'r>(
        &mut self,
        rows: &'r [Row],
        live: impl Fn(&'r Row) -> Option<&'r Stored>,
        only: Option<&BTreeSet<String>>,
    ) {
        for row in rows.iter().filter(|row| self.with_unknown.contains(&row.stack)) {
            let (Some(object), Some(live)) = (&row.current, live(row)) else { continue };
            let earlier = texts_of(&object.echo);
            for text in new_texts(row, live) {
                if only.is_none_or(|only| only.contains(&text))
                    && !earlier.iter().any(|old| is_small_edit(old, &text))
                {
                    tracing::debug!(target: "formwork::inference", label = %row.label, "a new string may be a changed secret");
                    self.index.add_whole(&text);
                }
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
                && remains::changes(left, &object.sent).iter().any(|change| change.was == Some(mask()))
            {
                self.with_unknown.insert(row.stack.clone());
            }
        }
        let sources = SecretSources::StateAndReads(reads);
        self.add_suspects(rows, |row| remains.get(&row.id).or_else(|| sources.live(row)), None);
    }

    /// Masks the live values of a report.
    pub fn conceal_drift(&self, drift: &mut ResourceDrift) {
        let DriftFound::Changed(changes) = &mut drift.found else { return };
        for live in changes.iter_mut().flat_map(|change| change.is.iter_mut().chain(&mut change.was)) {
            self.index.mask(live);
        }
    }

    /// The digests of the concealed strings that a plan has read in a stack.
    pub(crate) fn concealed_digests(&self, plan: &Plan, stack: &StackId, key: &InstanceKey) -> Vec<Digest> {
        let steps = plan.steps.iter().filter(|step| step.stack == *stack && !self.index.is_empty());
        let texts = steps.filter_map(|step| step.before.as_ref()).flat_map(texts_of);
        texts.filter(|text| self.index.has_secret(text)).map(|text| digest_of(key, &text.into())).collect()
    }

    /// A plan with digests in place of its concealed values, which can be shown but not run; `None` if it has none. New values are
    /// concealed only in the steps for which `masks_new` holds.
    pub fn concealed_plan(&self, plan: &Plan, masks_new: fn(&Step) -> bool) -> Option<Plan> {
        if self.index.is_empty() {
            return None;
        }
        let mut shown = plan.clone();
        for (step, original) in shown.steps.iter_mut().zip(&plan.steps) {
            self.index.mask_step(step, masks_new(original), &[]);
            if masks_new(original) && step != original && original.has_inputs() {
                step.inputs = Some(Inputs::empty_object());
                step.recorded = None;
            }
        }
        (shown.steps != plan.steps).then_some(shown)
    }

    /// Marks the concealed values that a plan sends although no source declares them, so that its operation does not store them.
    pub(crate) fn mark_pasted(&self, plan: &mut Arc<Plan>, reads: &Reads) {
        if self.index.is_empty() {
            return;
        }
        for step in &mut Arc::make_mut(plan).steps {
            let mut pasted = Vec::new();
            // An undo declares the drift that it puts back.
            if let (Some(recorded), Some(after)) = (&step.recorded, &step.after) {
                pasted = self.index.find(&after.masked(), &Path::root(), &[]);
                pasted.retain(|path| recorded.sent.iter().any(|(own, _)| own.contains(path)));
            }
            // An update sends the ignored values that it has read.
            if step.action == Action::Update
                && let Some(Observation::Present { properties, .. }) =
                    step.row.existing().and_then(|row| reads.get(row))
                && let Some(ignored) = IgnoredChanges::from_metadata(&step.metadata)
            {
                let others = ignored.removed_from(properties);
                let found = self.index.find(&properties.masked(), &Path::root(), &[]);
                pasted.extend(found.into_iter().filter(|path| others.at(path).is_none()));
            }
            if !pasted.is_empty() {
                step.recorded.get_or_insert_default().pasted = pasted;
            }
        }
    }

    /// Replaces the concealed parts of a read with their digests. Those that are as applied stay, or they would be drift.
    fn conceal_read(&self, live: &mut Stored, applied: &Stored, key: &InstanceKey) {
        let Json::Object(properties) = live.masked() else { return };
        for (name, value) in &properties {
            let property = Path::of([name.as_str()]);
            for path in self.index.find(value, &property, &[]).iter().map(|path| property.join(path)) {
                if live.at(&path) != applied.at(&path) {
                    live.replace_plain(&path, |value| StoredLeaf::Digest(digest_of(key, &value)));
                }
            }
        }
    }
}

type Reads = BTreeMap<RowId, Observation>;

/// Where the secrets come from.
#[derive(Clone, Copy)]
pub enum SecretSources<'a> {
    State,
    /// For a request that has made these reads, and is to call no provider again.
    StateAndReads(&'a Reads),
    /// Only for a request that is cleared to read the objects.
    StateAndProviders(&'a AuthorisedCaller, &'a Reads),
}

impl<'a> SecretSources<'a> {
    /// The latest properties of a row's object: from the request's read, or else from the last sync.
    fn live(self, row: &'a Row) -> Option<&'a Stored> {
        if let Self::StateAndReads(reads) | Self::StateAndProviders(_, reads) = self
            && let Some(Observation::Present { properties, .. }) = reads.get(&row.id)
        {
            return Some(properties);
        }
        let object = row.current.as_ref().filter(|object| object.drifted_since.is_some())?;
        object.observed.as_ref().map(|(properties, _)| properties)
    }
}

impl Observer {
    /// Masks a stack's secrets in its drift. Every report of live values must pass through here.
    ///
    /// # Errors
    /// The store fails.
    pub fn conceal_pasted<'a>(
        &'a self,
        principal: &'a Principal,
        project: &'a ProjectId,
        stack: &'a StackId,
        mut drift: Vec<&'a mut ResourceDrift>,
        sources: SecretSources<'a>,
    ) -> BoxFuture<'a, Result<(), ControlError>> {
        drift.retain(|found| found.may_have_secret());
        Box::pin(async move {
            if drift.is_empty() {
                return Ok(());
            }
            let secrets = self.load_secrets(principal, project, stack, sources, None).await?;
            for found in drift {
                secrets.conceal_drift(found);
            }
            Ok(())
        })
    }

    /// Like [`conceal_pasted`](Self::conceal_pasted), for reads of one stack's `rows` that are to be stored. Their
    /// concealed values become digests.
    ///
    /// # Errors
    /// The store fails; `RATE_LIMITED`.
    pub fn conceal_synced<'a>(
        &'a self,
        caller: &'a AuthorisedCaller,
        project: &'a ProjectId,
        rows: &'a [Row],
        reads: &'a mut Reads,
        drift: &'a mut BTreeMap<RowId, ResourceDrift>,
    ) -> BoxFuture<'a, Result<(), ControlError>> {
        Box::pin(async move {
            let Some(first) = rows.first() else { return Ok(()) };
            let sources = if drift.values().any(ResourceDrift::may_have_secret) {
                SecretSources::StateAndProviders(caller, reads)
            } else if rows.iter().any(|row| has_new_text(row, reads)) {
                SecretSources::StateAndReads(reads)
            } else {
                return Ok(());
            };
            // Only drift may be taken for a changed secret. The state needs a provider's outputs, such as ids, in the clear.
            let mut drifted = BTreeSet::new();
            for found in drift.values() {
                let DriftFound::Changed(changes) = &found.found else { continue };
                for live in changes.iter().filter_map(|change| change.is.as_ref()) {
                    for_each_text(live, &mut |text| _ = drifted.insert(text.to_owned()));
                }
            }
            let secrets = self.load_secrets(caller, project, &first.stack, sources, Some(&drifted)).await?;
            for row in rows {
                if let Some(found) = drift.get_mut(&row.id) {
                    secrets.conceal_drift(found);
                }
                if let (Some(object), Some(Observation::Present { properties, .. })) =
                    (&row.current, reads.get_mut(&row.id))
                {
                    secrets.conceal_read(properties, &object.echo, &self.services.key);
                }
            }
            Ok(())
        })
    }

    /// Masks a stack's secrets in a row's applied values. An apply records an ignored property as it finds it.
    ///
    /// # Errors
    /// The store fails.
    pub fn conceal_recorded<'a>(
        &'a self,
        principal: &'a Principal,
        project: &'a ProjectId,
        row: &'a Row,
        values: Vec<&'a mut Json>,
    ) -> BoxFuture<'a, Result<(), ControlError>> {
        Box::pin(async move {
            if has_ignored_text(row) {
                let secrets =
                    self.load_secrets(principal, project, &row.stack, SecretSources::State, None).await?;
                for value in values {
                    secrets.index.mask(value);
                }
            }
            Ok(())
        })
    }

    /// The secrets of a stack. If providers may be called, its unread objects with secrets are read, to see whether those
    /// have changed. With `suspects`, no other string is taken for a changed secret.
    async fn load_secrets(
        &self,
        principal: &Principal,
        project: &ProjectId,
        stack: &StackId,
        sources: SecretSources<'_>,
        suspects: Option<&BTreeSet<String>>,
    ) -> Result<StackSecrets, ControlError> {
        let mut rows = self.services.reader.rows(stack).await?;
        rows.extend(self.services.targets(project).await?.rows.clone());
        let mut all_reads = Reads::new();
        let mut sources = sources;
        if let SecretSources::StateAndProviders(caller, reads) = sources {
            all_reads.clone_from(reads);
            let unread = unread_with_secrets(&rows, stack, reads);
            if !unread.is_empty() {
                all_reads.extend(self.observe_with(caller, project, unread, &rows, Share::Spare).await?);
            }
            sources = SecretSources::StateAndProviders(caller, &all_reads);
        }
        let selected = BTreeSet::from([stack.clone()]);
        let mut secrets = self.known_secrets(principal, project, &rows, &selected, sources).await;
        // Only a plan asks for the remains that tell an edited secret file from a deleted one.
        if rows.iter().any(|row| may_be_edited_secret(row, &all_reads)) {
            secrets.with_unknown.insert(stack.clone());
        }
        secrets.add_suspects(&rows, |row| sources.live(row), suspects);
        Ok(secrets)
    }

    /// Whether a read shows that one of a row's secrets has another value, and that change is not ignored.
    fn has_changed_secret(&self, row: &Row, live: &Stored) -> bool {
        let Some(object) = row.current.as_ref().filter(|object| object.echo != *live) else { return false };
        let Some(rules) = self.services.catalog.get(&object.type_name) else { return false };
        if self.services.catalog.is_group(&object.type_name) {
            return !changed_inner_secrets(&object.echo, live).is_empty();
        }
        let ignored = IgnoredChanges::from_metadata(row.declared_metadata());
        let quiet = ignored.map(|ignored| ignored.as_answered(Some(&**rules.schema()), live, &object.echo));
        let live = quiet.as_ref().unwrap_or(live);
        if changed_secrets(rules.schema(), object, live).iter().any(|change| change.after.is_some()) {
            return true;
        }
        // A secret in an ordinary property drifts as any value does.
        let Some(DriftFound::Changed(changes)) = changed_since_applied(&self.services, row, live, Vec::new())
        else {
            return false;
        };
        changes.iter().any(|change| {
            let [sent, before, now] = [&object.sent, &object.echo, live]
                .map(|value| Vec::from_iter(digests_in(&value.at(&change.path).unwrap_or_default())));
            !sent.is_empty() && now.iter().any(|digest| !before.contains(digest) && !sent.contains(digest))
        })
    }

    /// Collects the secrets of `stacks`, with the generated values among the other `rows`, to which they may refer.
    pub fn stack_secrets<'a>(
        &'a self,
        principal: &'a Principal,
        project: &'a ProjectId,
        rows: &'a [Row],
        stacks: &'a BTreeSet<StackId>,
        sources: SecretSources<'a>,
    ) -> BoxFuture<'a, StackSecrets> {
        Box::pin(async move {
            if stacks.is_empty() {
                return StackSecrets::default();
            }
            let mut secrets = self.known_secrets(principal, project, rows, stacks, sources).await;
            secrets.add_suspects(rows, |row| sources.live(row), None);
            secrets
        })
    }

    /// Like [`stack_secrets`](Self::stack_secrets), without the strings that may contain a changed secret.
    async fn known_secrets(
        &self,
        principal: &Principal,
        project: &ProjectId,
        rows: &[Row],
        stacks: &BTreeSet<StackId>,
        sources: SecretSources<'_>,
    ) -> StackSecrets {
        let mut index = SecretIndex::new(&self.services.key).searching_keys();
        let mut with_unknown = BTreeSet::new();
        // A part of a secret that a provider has returned in the clear is only a name.
        let mut answered = SecretIndex::default();
        for row in rows {
            let Some(object) = &row.current else { continue };
            index.add_digests(digests_in(&object.sent));
            index.add_public(&managed(row, &object.sent).masked());
            answered.add_public(&managed(row, &object.echo).masked());
            if sources.live(row).is_some_and(|live| self.has_changed_secret(row, live)) {
                with_unknown.insert(row.stack.clone());
            }
        }
        for batch in rows.chunks(PARALLEL) {
            let mut fetches = Vec::new();
            for row in batch {
                let sources = if stacks.contains(&row.stack) { sources } else { SecretSources::State };
                fetches.push(self.plaintexts(principal, project, row, sources));
            }
            for secret in join_all(fetches).await.iter().flatten() {
                index.add_value(secret.expose());
                for_each_text(secret.expose(), &mut |text| {
                    let parts = confidential_parts(text).into_iter().take(MAX_PARTS);
                    for part in parts.filter(|part| !answered.is_public(part)) {
                        index.add_value(&part.into());
                    }
                });
            }
        }
        StackSecrets { index, with_unknown }
    }

    /// The secrets that a row stores, and those that its object has generated.
    async fn plaintexts(
        &self,
        principal: &Principal,
        project: &ProjectId,
        row: &Row,
        sources: SecretSources<'_>,
    ) -> Vec<Secret<Json>> {
        let mut found = Vec::new();
        let Some(object) = &row.current else { return found };
        if sealed_slots(&object.sent).next().is_some()
            && let Ok(mut opened) = self.engine.open_row(row).await
        {
            found.extend(sealed_slots(&object.sent).filter_map(|slot| opened.secrets.remove(slot)));
        }
        let Some(rules) = self.services.catalog.get(&object.type_name) else { return found };
        if !matches!(sources, SecretSources::StateAndProviders(..))
            && self.services.catalog.is_outside(&object.type_name)
        {
            return found;
        }
        for name in &rules.capabilities().credential_outputs {
            let is_write_only =
                rules.schema().property(name).is_some_and(|property| property.hint.write_only);
            if is_write_only || object.sent.at(&Path::of([name])).is_some() {
                continue;
            }
            let reference = Ref { path: RefPath::Output(name.clone()), ..Ref::native_id(row.label.clone()) };
            found.extend(self.engine.secret(project, &principal.actor, &row.id, &reference).await);
        }
        // A group has a mark for each of its secret outputs.
        let marks = object.echo.at(&Path::of([secret_marks_property(&object.type_name)]));
        if let Some(Json::Object(marks)) = marks.map(|marks| marks.masked()) {
            for name in marks.keys() {
                let path = RefPath::Property(Path::of([OUTPUTS, name.as_str()]));
                let reference = Ref { path, ..Ref::native_id(row.label.clone()) };
                found.extend(self.engine.secret(project, &principal.actor, &row.id, &reference).await);
            }
        }
        found
    }
}

/// Whether a row's read has new strings with room for a secret.
pub(crate) fn has_new_text(row: &Row, reads: &Reads) -> bool {
    let Some(Observation::Present { properties, .. }) = reads.get(&row.id) else { return false };
    !new_texts(row, properties).is_empty()
}

/// Whether an object with a secret is reported as gone, and has no identity of its own that would rule out an edit.
fn may_be_edited_secret(row: &Row, reads: &Reads) -> bool {
    let (Some(object), Some(Observation::Gone { .. })) = (&row.current, reads.get(&row.id)) else {
        return false;
    };
    without_id_suffix(object.native_id.as_str()).is_some() && digests_in(&object.sent).next().is_some()
}

/// The rows of a stack that were sent a secret, and are not among the reads.
fn unread_with_secrets(rows: &[Row], stack: &StackId, reads: &Reads) -> Vec<Row> {
    let has_secret =
        |row: &&Row| row.current.as_ref().is_some_and(|object| digests_in(&object.sent).next().is_some());
    let unread = rows.iter().filter(|row| row.stack == *stack && !reads.contains_key(&row.id));
    unread.filter(has_secret).cloned().collect()
}

/// The strings that a value has in the clear.
fn texts_of(value: &Stored) -> BTreeSet<String> {
    let mut texts = BTreeSet::new();
    for_each_text(&value.masked(), &mut |text| _ = texts.insert(text.to_owned()));
    texts
}

/// Whether a row has an ignored string with room for a secret.
pub(crate) fn has_ignored_text(row: &Row) -> bool {
    let (Some(object), Some(_)) = (&row.current, IgnoredChanges::from_metadata(row.declared_metadata()))
    else {
        return false;
    };
    let declared = texts_of(&managed(row, &object.echo));
    texts_of(&object.echo).difference(&declared).any(|text| text.len() >= MIN_SECRET_BYTES)
}

/// The strings with room for a secret that a read has, and its row does not. They need not be drift: the property may
/// be ignored or undeclared.
fn new_texts(row: &Row, live: &Stored) -> BTreeSet<String> {
    let Some(object) = row.current.as_ref().filter(|object| object.echo != *live) else {
        return BTreeSet::new();
    };
    let [answered, sent] = [&object.echo, &object.sent].map(texts_of);
    let mut texts = texts_of(live);
    texts.retain(|text| text.len() >= MIN_SECRET_BYTES && !answered.contains(text) && !sent.contains(text));
    texts
}

/// Whether an edit has no room for a secret, as from `workers=2` to `workers=8`.
fn is_small_edit(old: &str, new: &str) -> bool {
    let is_same = |(one, other): &(u8, u8)| one == other;
    let start = old.bytes().zip(new.bytes()).take_while(is_same).count();
    let end = old.bytes().rev().zip(new.bytes().rev()).take_while(is_same).count();
    new.len() < (start + end).min(old.len()) + MIN_SECRET_BYTES
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_edit_is_small_if_it_adds_less_than_a_secret() {
        assert!(is_small_edit("workers=2;", "workers=16;"));
        assert!(!is_small_edit("u:@host", "u:hunter2@host"));
    }
}
