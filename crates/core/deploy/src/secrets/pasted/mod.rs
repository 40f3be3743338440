//! Conceals live values into which somebody has pasted one of a stack's secrets.
//!
//! A read conceals only the properties that were sent as secrets. Drift is printed, and written into source files, so it
//! is searched for the stack's other secrets too. A secret that was itself changed by hand cannot be searched for, so
//! while a stack has one, every new string with room for it is concealed.
//!
//! The reads themselves stay as they are: the engine compares them with its own, and sends ignored values again.

pub(crate) mod texts;

use self::texts::{SHORTEST, confidential_parts, is_small_edit, managed_texts, new_texts, texts_of};
use crate::describe::changes::PlanChange;
use crate::describe::drift::{DriftFound, ResourceDrift};
use crate::effects::Clearance;
use crate::observe::remains::Remains;
use crate::stages::Observer;
use formwork_control_core::error::ControlError;
use formwork_core_model::group::{OUTPUTS, secret_marks_property};
use formwork_core_model::{
    Amend, Catalog, Digest, Inputs, InstanceKey, Json, Observation, Patch, Path, Plan, Planned, PlannedLeaf,
    ProjectId, Ref, RefPath, Row, RowId, Secret, StackId, Stored, StoredLeaf, Unabsorbed, digest_of, mask,
    target_stack,
};
use formwork_engine::{Recogniser, Share};
use formwork_identity::Principal;
use formwork_planner::{IgnoredChanges, changed_inner_secrets, changed_secrets};
use formwork_secret::{Redactor, for_each_text};
use futures_util::future::{BoxFuture, join_all};
use std::collections::{BTreeMap, BTreeSet};

/// The number of parts of one secret that are searched for. A bundle of certificates has thousands.
const MAX_PARTS: usize = 64;
/// The number of rows whose secrets are fetched at once.
const PARALLEL: usize = 16;

/// The secrets of some stacks.
#[derive(Debug, Default)]
pub struct StackSecrets {
    plaintexts: Redactor,
    /// Finds those of which only digests are stored.
    digests: Option<Recogniser>,
    /// The strings that the stacks declare in the clear. A password such as `postgres` hides none of them.
    public: String,
    /// The strings that providers have returned in the clear. A part of a secret that is among them is only a name.
    answered: String,
    /// The stacks in which a secret was changed outside.
    with_unknown: BTreeSet<StackId>,
    /// The live strings that may contain such a secret.
    suspects: Vec<Secret<String>>,
}

type Reads = BTreeMap<RowId, Observation>;

/// Where the secrets come from.
#[derive(Clone, Copy)]
pub enum SecretSources<'a> {
    State,
    /// For a request that has made these reads, and is to call no provider again.
    StateAndReads(&'a Reads),
    /// Only for a request that is cleared to read the objects.
    StateAndProviders(&'a Clearance, &'a Reads),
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
        p: &'a Principal,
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
            let secrets = self.load_secrets(p, project, stack, sources).await?;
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
        p: &'a Clearance,
        project: &'a ProjectId,
        rows: &'a [Row],
        reads: &'a mut Reads,
        drift: &'a mut BTreeMap<RowId, ResourceDrift>,
    ) -> BoxFuture<'a, Result<(), ControlError>> {
        Box::pin(async move {
            let Some(first) = rows.first() else { return Ok(()) };
            let sources = if drift.values().any(ResourceDrift::may_have_secret) {
                SecretSources::StateAndProviders(p, reads)
            } else if rows.iter().any(|row| has_new_text(row, reads)) {
                SecretSources::StateAndReads(reads)
            } else {
                return Ok(());
            };
            let mut secrets = self.load_secrets(p, project, &first.stack, sources).await?;
            secrets.suspect_only(drift);
            for row in rows {
                if let Some(found) = drift.get_mut(&row.id) {
                    secrets.conceal_drift(found);
                }
                if let (Some(object), Some(Observation::Present { properties, .. })) =
                    (&row.current, reads.get_mut(&row.id))
                {
                    secrets.conceal_read(properties, &object.echo, &self.key);
                }
            }
            Ok(())
        })
    }

    /// The secrets of a stack. If providers may be called, its unread objects with secrets are read, to see whether those
    /// have changed.
    async fn load_secrets(
        &self,
        p: &Principal,
        project: &ProjectId,
        stack: &StackId,
        sources: SecretSources<'_>,
    ) -> Result<StackSecrets, ControlError> {
        let mut rows = self.reader.rows(stack).await?;
        rows.extend(self.reader.rows(&target_stack(project)).await?);
        let selected = BTreeSet::from([stack.clone()]);
        let SecretSources::StateAndProviders(clearance, reads) = sources else {
            return Ok(self.stack_secrets(p, project, &rows, &selected, sources).await);
        };
        let unread = unread_with_secrets(&rows, stack, reads);
        let mut reads = reads.clone();
        if !unread.is_empty() {
            reads.extend(self.observe_with(clearance, project, unread, &rows, Share::Spare).await?);
        }
        let sources = SecretSources::StateAndProviders(clearance, &reads);
        Ok(self.stack_secrets(p, project, &rows, &selected, sources).await)
    }

    /// Whether a read shows that one of a row's secrets has another value, and that change is not ignored.
    fn has_changed_secret(&self, row: &Row, live: &Stored) -> bool {
        let Some(object) = row.current.as_ref().filter(|object| object.echo != *live) else { return false };
        let Some(rules) = self.catalog.get(&object.type_name) else { return false };
        if self.catalog.is_group(&object.type_name) {
            return !changed_inner_secrets(&object.echo, live).is_empty();
        }
        let ignored = IgnoredChanges::of(row.declared_metadata());
        let quiet = ignored.map(|ignored| ignored.as_answered(Some(&**rules.schema()), live, &object.echo));
        let live = quiet.as_ref().unwrap_or(live);
        if changed_secrets(rules.schema(), object, live).iter().any(|change| change.after.is_some()) {
            return true;
        }
        // A secret in an ordinary property drifts as any value does.
        let Some(DriftFound::Changed(changes)) = self.describer.changed(row, live, &[]) else { return false };
        changes.iter().any(|change| {
            let [sent, before, now] = [&object.sent, &object.echo, live]
                .map(|value| digests_in(&value.at(&change.path).unwrap_or_default()));
            !sent.is_empty() && now.iter().any(|digest| !before.contains(digest) && !sent.contains(digest))
        })
    }

    /// Collects the secrets of `stacks`, with the generated values among the other `rows`, to which they may refer.
    pub fn stack_secrets<'a>(
        &'a self,
        p: &'a Principal,
        project: &'a ProjectId,
        rows: &'a [Row],
        stacks: &'a BTreeSet<StackId>,
        sources: SecretSources<'a>,
    ) -> BoxFuture<'a, StackSecrets> {
        Box::pin(async move {
            let mut secrets = StackSecrets::default();
            if stacks.is_empty() {
                return secrets;
            }
            let mut digests = Vec::new();
            for row in rows {
                let Some(object) = &row.current else { continue };
                digests.extend(digests_in(&object.sent));
                for text in managed_texts(row, &object.sent) {
                    secrets.public.extend([text.as_str(), "\0"]);
                }
                for text in managed_texts(row, &object.echo) {
                    secrets.answered.extend([text.as_str(), "\0"]);
                }
                if sources.live(row).is_some_and(|live| self.has_changed_secret(row, live)) {
                    secrets.with_unknown.insert(row.stack.clone());
                }
            }
            for row in rows {
                if let Some(live) = sources.live(row) {
                    secrets.add_suspects(row, live);
                }
            }
            secrets.digests = Some(Recogniser::new(digests, &self.key));
            for batch in rows.chunks(PARALLEL) {
                let mut fetches = Vec::new();
                for row in batch {
                    let sources = if stacks.contains(&row.stack) { sources } else { SecretSources::State };
                    fetches.push(self.plaintexts(p, project, row, sources));
                }
                for secret in join_all(fetches).await.iter().flatten() {
                    secrets.add(secret);
                }
            }
            secrets
        })
    }

    /// The secrets that a row stores, and those that its object has generated.
    async fn plaintexts(
        &self,
        p: &Principal,
        project: &ProjectId,
        row: &Row,
        sources: SecretSources<'_>,
    ) -> Vec<Secret<Json>> {
        let mut found = Vec::new();
        let Some(object) = &row.current else { return found };
        let mut slots = Vec::new();
        object.sent.for_each_leaf(&mut |_, leaf| {
            if let StoredLeaf::Sealed { slot, .. } = leaf {
                slots.push(slot.clone());
            }
        });
        if !slots.is_empty()
            && let Ok(mut opened) = self.engine.open_row(row).await
        {
            found.extend(slots.iter().filter_map(|slot| opened.secrets.remove(slot)));
        }
        let Some(rules) = self.catalog.get(&object.type_name) else { return found };
        if !matches!(sources, SecretSources::StateAndProviders(..))
            && self.catalog.is_outside(&object.type_name)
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
            found.extend(self.engine.secret(project, &p.actor, &row.id, &reference).await);
        }
        // A group has a mark for each of its secret outputs.
        let marks = object.echo.at(&Path::of([secret_marks_property(&object.type_name)]));
        if let Some(Json::Object(marks)) = marks.map(|marks| marks.masked()) {
            for name in marks.keys() {
                let path = RefPath::Property(Path::of([OUTPUTS, name.as_str()]));
                let reference = Ref { path, ..Ref::native_id(row.label.clone()) };
                found.extend(self.engine.secret(project, &p.actor, &row.id, &reference).await);
            }
        }
        found
    }
}

/// Whether a row's read has [new strings](new_texts).
pub(crate) fn has_new_text(row: &Row, reads: &Reads) -> bool {
    let Some(Observation::Present { properties, .. }) = reads.get(&row.id) else { return false };
    !new_texts(row, properties).is_empty()
}

fn digests_in(value: &Stored) -> Vec<Digest> {
    let mut digests = Vec::new();
    value.for_each_leaf(&mut |_, leaf| digests.extend(leaf.digest()));
    digests
}

/// The rows of a stack that were sent a secret, and are not among the reads.
fn unread_with_secrets(rows: &[Row], stack: &StackId, reads: &Reads) -> Vec<Row> {
    let has_secret =
        |row: &&Row| row.current.as_ref().is_some_and(|object| !digests_in(&object.sent).is_empty());
    let unread = rows.iter().filter(|row| row.stack == *stack && !reads.contains_key(&row.id));
    unread.filter(has_secret).cloned().collect()
}

impl ResourceDrift {
    /// Whether its live values have room for a secret.
    pub fn may_have_secret(&self) -> bool {
        let DriftFound::Changed(changes) = &self.found else { return false };
        let has_room =
            |live: &Json| !live.is_number() && *live != mask() && live.to_string().len() > SHORTEST;
        changes.iter().filter_map(|change| change.is.as_ref()).any(has_room)
    }
}

impl StackSecrets {
    fn add(&mut self, secret: &Secret<Json>) {
        for_each_text(secret.expose(), &mut |text| {
            if text.len() >= SHORTEST && !self.public.contains(text) {
                self.plaintexts.add(&Secret::new(text.to_owned()));
            }
            for part in confidential_parts(text).into_iter().take(MAX_PARTS) {
                if part != text && !self.public.contains(part) && !self.answered.contains(part) {
                    self.plaintexts.add(&Secret::new(part.to_owned()));
                }
            }
        });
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
    fn suspect_only(&mut self, drift: &BTreeMap<RowId, ResourceDrift>) {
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
        self.plaintexts.redact(text) != text || recognised.any(|secret| !self.public.contains(secret))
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

    fn conceal(&self, value: &mut Json) {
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

    /// Masks the live values in a plan's change.
    pub(crate) fn conceal_change(&self, change: &mut PlanChange, key: &InstanceKey) {
        if let Some(drift) = &mut change.drift {
            self.conceal_amendments(drift);
        }
        if let Some(diff) = &mut change.diff {
            // An ignored property keeps its live value, which is then on both sides.
            for side in diff.current.iter_mut().chain([&mut diff.desired]) {
                self.conceal(side);
            }
        }
        let inner = change.details.inner_changes.iter_mut().flat_map(|inner| &mut inner.properties);
        let properties = change.details.properties.iter_mut().flatten().chain(inner);
        for property in properties {
            if property.before.is_some() {
                self.conceal_sides(property.before.as_mut(), property.after.as_mut(), key);
            }
        }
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

    /// Replaces the concealed parts of an old and a new value with their digests.
    fn conceal_sides(&self, before: Option<&mut Stored>, after: Option<&mut Planned>, key: &InstanceKey) {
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
    fn conceal_read(&self, live: &mut Stored, applied: &Stored, key: &InstanceKey) {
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
