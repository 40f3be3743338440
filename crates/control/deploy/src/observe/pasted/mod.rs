//! Conceals live values into which somebody has pasted one of a stack's secrets.
//!
//! A read conceals only the properties that were sent as secrets. Drift is printed, and written into source files, so it
//! is searched for the stack's other secrets too. A secret that was itself changed by hand cannot be searched for, so
//! while a stack has one, every new string with room for it is concealed.
//!
//! The reads themselves stay as they are: the engine compares them with its own, and sends ignored values again.

mod search;
pub(crate) mod texts;

use self::texts::{has_ignored_text, managed_texts, new_texts};
use crate::authorise::AuthorisedCaller;
use crate::observe::Observer;
use crate::observe::drift::{DriftFound, ResourceDrift, changed_since_applied};
use formwork_core_model::group::{OUTPUTS, secret_marks_property};
use formwork_core_model::{
    Catalog, Digest, Json, Observation, Path, ProjectId, Ref, RefPath, Row, RowId, Secret, StackId, Stored,
    StoredLeaf, target_stack,
};
use formwork_engine::{Recogniser, Share};
use formwork_identity::Principal;
use formwork_planner::{IgnoredChanges, changed_inner_secrets, changed_secrets};
use formwork_rules::without_id_suffix;
use formwork_secret::Redactor;
use formwork_services::error::ControlError;
use futures_util::future::{BoxFuture, join_all};
use std::collections::{BTreeMap, BTreeSet};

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
            let secrets = self.load_secrets(principal, project, stack, sources).await?;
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
            let mut secrets = self.load_secrets(caller, project, &first.stack, sources).await?;
            secrets.suspect_only(drift);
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
                let secrets = self.load_secrets(principal, project, &row.stack, SecretSources::State).await?;
                for value in values {
                    secrets.conceal(value);
                }
            }
            Ok(())
        })
    }

    /// The secrets of a stack. If providers may be called, its unread objects with secrets are read, to see whether those
    /// have changed.
    async fn load_secrets(
        &self,
        principal: &Principal,
        project: &ProjectId,
        stack: &StackId,
        sources: SecretSources<'_>,
    ) -> Result<StackSecrets, ControlError> {
        let mut rows = self.services.reader.rows(stack).await?;
        rows.extend(self.services.reader.rows(&target_stack(project)).await?);
        let selected = BTreeSet::from([stack.clone()]);
        let SecretSources::StateAndProviders(caller, reads) = sources else {
            return Ok(self.stack_secrets(principal, project, &rows, &selected, sources).await);
        };
        let unread = unread_with_secrets(&rows, stack, reads);
        let mut reads = reads.clone();
        if !unread.is_empty() {
            reads.extend(self.observe_with(caller, project, unread, &rows, Share::Spare).await?);
        }
        let sources = SecretSources::StateAndProviders(caller, &reads);
        let mut secrets = self.stack_secrets(principal, project, &rows, &selected, sources).await;
        // Only a plan asks for the remains that tell an edited secret file from a deleted one.
        if rows.iter().any(|row| may_be_edited_secret(row, &reads)) {
            secrets.with_unknown.insert(stack.clone());
            secrets.add_all_suspects(&rows, sources);
        }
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
        let Some(DriftFound::Changed(changes)) = changed_since_applied(&self.services, row, live, &[]) else {
            return false;
        };
        changes.iter().any(|change| {
            let [sent, before, now] = [&object.sent, &object.echo, live]
                .map(|value| digests_in(&value.at(&change.path).unwrap_or_default()));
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
            secrets.add_all_suspects(rows, sources);
            secrets.digests = Some(Recogniser::new(digests, &self.services.key));
            for batch in rows.chunks(PARALLEL) {
                let mut fetches = Vec::new();
                for row in batch {
                    let sources = if stacks.contains(&row.stack) { sources } else { SecretSources::State };
                    fetches.push(self.plaintexts(principal, project, row, sources));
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
        principal: &Principal,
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

/// Whether a row's read has [new strings](new_texts).
pub(crate) fn has_new_text(row: &Row, reads: &Reads) -> bool {
    let Some(Observation::Present { properties, .. }) = reads.get(&row.id) else { return false };
    !new_texts(row, properties).is_empty()
}

/// Whether an object with a secret is reported as gone, and has no identity of its own that would rule out an edit.
fn may_be_edited_secret(row: &Row, reads: &Reads) -> bool {
    let (Some(object), Some(Observation::Gone { .. })) = (&row.current, reads.get(&row.id)) else {
        return false;
    };
    without_id_suffix(object.native_id.as_str()).is_some() && !digests_in(&object.sent).is_empty()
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
