//! Conceals live values into which somebody has pasted one of a stack's secrets.
//!
//! A read conceals only the properties that were sent as secrets. Drift is printed, and written into source files, so it
//! is searched for the stack's other secrets too.

use crate::describe::changes::PlanChange;
use crate::describe::drift::{DriftFound, ResourceDrift};
use crate::effects::Clearance;
use crate::stages::Observer;
use formwork_control_core::error::ControlError;
use formwork_core_model::group::{OUTPUTS, secret_marks_property};
use formwork_core_model::{
    Amend, Catalog, InstanceKey, Json, Observation, Path, PlannedLeaf, ProjectId, Ref, RefPath, Row, Secret,
    StackId, StoredLeaf, Unabsorbed, digest_of, mask, target_stack,
};
use formwork_engine::Recogniser;
use formwork_identity::Principal;
use formwork_secret::{Redactor, for_each_text};
use futures_util::future::{BoxFuture, join_all};
use std::collections::BTreeSet;

/// The shortest secret that is searched for, in bytes. Shorter ones occur by chance.
const SHORTEST: usize = 6;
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
}

/// Where the secrets come from.
#[derive(Clone, Copy)]
pub enum SecretSources<'a> {
    State,
    /// Only for a request that is cleared to read the objects.
    StateAndProviders(&'a Clearance),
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
            let mut rows = self.reader.rows(stack).await?;
            rows.extend(self.reader.rows(&target_stack(project)).await?);
            let selected = BTreeSet::from([stack.clone()]);
            let secrets = self.stack_secrets(p, project, &rows, &selected, sources).await;
            for found in drift {
                secrets.conceal_drift(found);
            }
            Ok(())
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
            for object in rows.iter().filter_map(|row| row.current.as_ref()) {
                object.sent.for_each_leaf(&mut |_, leaf| digests.extend(leaf.digest()));
                for_each_text(&object.sent.masked(), &mut |text| secrets.public.extend([text, "\0"]));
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
        if matches!(sources, SecretSources::State) && self.catalog.is_outside(&object.type_name) {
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

/// Whether a read has a string that its row does not, and that has room for a secret. It need not be drift: the property
/// may be ignored or undeclared.
pub(crate) fn has_new_text(row: &Row, seen: &Observation) -> bool {
    let (Some(object), Observation::Present { properties, .. }) = (&row.current, seen) else { return false };
    if *properties == object.echo {
        return false;
    }
    let mut texts = BTreeSet::new();
    for_each_text(&properties.masked(), &mut |text| _ = texts.insert(text.to_owned()));
    for known in [&object.echo, &object.sent] {
        for_each_text(&known.masked(), &mut |text| _ = texts.remove(text));
    }
    texts.iter().any(|text| text.len() >= SHORTEST)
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
        });
    }

    fn occur_in(&self, text: &str) -> bool {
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
        for live in changes.iter_mut().filter_map(|change| change.is.as_mut()) {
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
            let Some(live) = &mut property.before else { continue };
            for path in self.paths_in(&live.masked(), &Path::root()) {
                live.replace_plain(&path, |value| StoredLeaf::Digest(digest_of(key, &value)));
            }
            let Some(after) = &mut property.after else { continue };
            for path in self.paths_in(&after.masked(), &Path::root()) {
                after.replace_plain(&path, |value| PlannedLeaf::Secret(digest_of(key, &value)));
            }
        }
    }
}
