//! Compares an object after a restore with the one that the apply has found. It names paths and no values, since anyone who may
//! see the apply can read the report.

use crate::undo::added::{Added, added, is_blank, sendable};
use crate::undo::before::Before;
use crate::undo::secrets::read_digest;
use formwork_core_model::group::RESOURCES;
use formwork_core_model::reserved::UNDECLARABLE;
use formwork_core_model::wording::backticked;
use formwork_core_model::{
    CHANGED_SECRETS, Catalog as _, InstanceKey, Json, Label, Lifecycle, Object, OperationId, Patch, Path,
    Planned, Row, RowId, Sealed, StackId, Step, StepId, Stored, TypeRules, digest_of, same, secret_paths_of,
    with_value,
};
use formwork_deploy::shared::restore::{RestoreOutcome, RestoredResource};
use formwork_planner::{IgnoredChanges, changed_secrets, drift, observed_as_declared};
use formwork_services::types::catalog::TypeCatalog;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The objects that an apply has found, as its report keeps them until they are read again.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Baseline(pub(super) Vec<Expectation>);

/// The state to which one object is to return.
#[derive(Serialize, Deserialize)]
pub(super) struct Expectation {
    pub(crate) row: RowId,
    pub(crate) stack: StackId,
    /// The position of its entry in the report. Without one, it is listed only if it differs.
    pub(super) entry: Option<usize>,
    /// Its intended outcome.
    pub(super) resource: RestoredResource,
    pub(super) proof: Proof,
    /// The clauses that are reported even if it is as before.
    pub(super) notes: Vec<String>,
    pub(super) before: Before,
    /// Its record before the apply.
    pub(super) earlier: Object,
    /// The apply's step that has, or may have, written it.
    pub(super) write: Option<StepId>,
    /// Whether another digest of a sent secret means another value.
    pub(super) compares_digests: bool,
    /// The generator whose new value it is to get.
    pub(super) generator: Option<Label>,
}

/// The evidence that makes a resource count as restored, whatever outcome was intended.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Proof {
    /// No read shows its difference, such as lost data or another label.
    None,
    /// A read without a difference.
    Read,
    /// The same, if it shows all that the apply has changed.
    WholeRead,
}

/// An object after the restore.
pub(super) struct After<'a> {
    pub(crate) row: &'a Row,
    pub(super) object: &'a Object,
    /// Its properties; `None` if its type cannot be read.
    pub(super) live: Option<&'a Stored>,
    /// The step of [`Expectation::write`].
    pub(super) write: Option<&'a Step>,
}

/// The result of comparing one object.
#[derive(Default)]
struct Findings {
    differing: BTreeSet<Path>,
    /// The values that the apply has changed, and that no read shows.
    unread: BTreeSet<Path>,
    /// The outputs that have changed, and that no resource uses.
    renewed: BTreeSet<Path>,
}

impl Baseline {
    /// Encrypts it, since a value in it may be a secret by now.
    pub(super) fn seal(&self, key: &InstanceKey, apply: &OperationId) -> Sealed {
        key.seal(&associated_data(apply), serde_json::json!(self).to_string().as_bytes())
    }

    pub(super) fn open(sealed: &Sealed, key: &InstanceKey, apply: &OperationId) -> Option<Self> {
        serde_json::from_slice(key.open(&associated_data(apply), sealed).ok()?.expose()).ok()
    }
}

fn associated_data(apply: &OperationId) -> Vec<u8> {
    format!("restore-baseline:{apply}").into_bytes()
}

impl Expectation {
    /// Corrects the outcome of a resource whose object exists.
    pub(super) fn judge(
        &self,
        resource: &mut RestoredResource,
        after: &After<'_>,
        catalog: &TypeCatalog,
        key: &InstanceKey,
    ) {
        let Some(before) = &self.before.live else {
            return resource.demote(RestoreOutcome::Kept, "its object was missing before the apply");
        };
        let Some(rules) = catalog.get(&after.object.type_name) else {
            return resource.demote(RestoreOutcome::NotChecked, "its type is not known");
        };
        let mut findings = Findings::default();
        match after.live {
            Some(live) if catalog.is_group(&after.object.type_name) => {
                findings.compare_patched(after.write, before, live);
                findings.compare_drifted(&self.before.echo, before, live);
            }
            Some(live) => {
                self.compare_reads(&mut findings, &*rules, after, &with_secrecy_of(before, live, key), live);
            }
            None => {}
        }
        self.compare_unread(&mut findings, &*rules, after);
        if let Some(name) = catalog.hints().loss_consent(&after.object.type_name) {
            findings.unread.remove(&Path::of([name]));
            findings.differing.remove(&Path::of([name]));
        }

        let Findings { differing, unread, renewed } = findings;
        let is_proven = self.proof == Proof::Read || self.proof == Proof::WholeRead && unread.is_empty();
        if !differing.is_empty() {
            resource
                .demote(RestoreOutcome::NotRestored, &format!("it differs in {}", backticked(&differing)));
        } else if is_proven && *resource == self.resource {
            resource.outcome = RestoreOutcome::Restored;
            resource.reason = (!self.notes.is_empty()).then(|| self.notes.join("; "));
        }
        if differing.is_empty() && !renewed.is_empty() && after.write.is_some() {
            resource.add_reason(&format!("its provider has renewed {}", backticked(&renewed)));
        }
        if let Some(generator) = &self.generator {
            let has_new = secret_paths_of(&self.earlier.sent)
                .iter()
                .any(|path| !is_sent_alike(&self.earlier, after.object, path));
            let age = if has_new { "has the new" } else { "still has the earlier" };
            resource.demote(RestoreOutcome::NotRestored, &format!("it {age} value of `{generator}`"));
        }
        if self.entry.is_some() && catalog.hints().loss_consent(&after.object.type_name).is_some() {
            for name in returned_columns(before, after) {
                let clause = format!("its column `{name}` was added again, so its position may differ");
                resource.demote(RestoreOutcome::NotChecked, &clause);
            }
        }
        for part in after.live.map_or_default(|live| lost_parts(before, live)) {
            resource.demote(RestoreOutcome::NotRestored, &format!("it has lost {part}"));
        }
        resource.not_checked = unread.iter().map(ToString::to_string).collect();
    }

    /// Compares two reads by the rules for drift, under both the earlier declaration and the apply's.
    fn compare_reads(
        &self,
        findings: &mut Findings,
        rules: &dyn TypeRules,
        after: &After<'_>,
        before: &Stored,
        live: &Stored,
    ) {
        let schema = rules.schema();
        let metadata = after.write.map_or(after.row.declared_metadata(), |step| &step.metadata);
        let ignored = IgnoredChanges::from_metadata(metadata)
            .map(|ignored| ignored.as_answered(Some(schema), live, before));
        let live = ignored.as_ref().unwrap_or(live);
        let attempted =
            after.write.and_then(|step| step.after.as_ref()).map(|after| Stored::Plain(after.masked()));
        let mut object = Object { echo: before.clone(), ..self.earlier.clone() };
        for sent in attempted.iter().chain([&self.earlier.sent]) {
            object.sent = sent.clone();
            let as_declared = rules.abilities().plans.then(|| observed_as_declared(&object, live));
            for change in
                drift(schema, rules.capabilities(), &object, as_declared.as_ref().unwrap_or(live), None)
            {
                let [was, is] =
                    [before, live].map(|read| read.at(&change.path).unwrap_or_default().comparable());
                if schema.property(&change.path.to_string()).is_some() {
                    add_differences(change.path, &was, &is, &mut findings.differing);
                } else if self.before.used.contains(&change.path) || is_document(&was) {
                    findings.differing.insert(change.path);
                } else if was.is_string() && !rules.abilities().plans && !rules.abilities().dry_runs {
                    findings.renewed.insert(change.path);
                }
            }
        }
        // Elsewhere `false` and 0 count as no value. Here the apply has set them, and leaving them out keeps them.
        let declared = attempted.unwrap_or_default().masked();
        for Added { path, has_default } in added(schema, &self.earlier.sent.masked(), &declared) {
            let Some(value @ (Json::Bool(_) | Json::Number(_))) = path.get(&declared) else { continue };
            let stays = sendable(live, &path).is_some_and(|present| same(&present.comparable(), value));
            if has_default && stays && sendable(before, &path).is_none() {
                findings.differing.insert(path);
            }
        }
        // A plugin that names changed secrets compares them with its last write, not with the earlier read.
        let report = Path::of([CHANGED_SECRETS]);
        let reported = match (before.at(&report), live.at(&report)) {
            (earlier, present) if earlier == present => None,
            (earlier, present) => earlier.or(present),
        };
        let secrets = changed_secrets(schema, &object, &with_value(live, &report, reported));
        findings.differing.extend(secrets.into_iter().map(|change| change.path));
    }

    /// Compares the values that no read shows by the records of what was sent.
    fn compare_unread(&self, findings: &mut Findings, rules: &dyn TypeRules, after: &After<'_>) {
        let mut paths = secret_paths_of(&self.earlier.sent);
        for (name, property) in &rules.schema().properties {
            if (property.hint.write_only || after.live.is_none()) && **name != *Lifecycle::PROPERTY {
                let whole = Path::of([name]);
                paths.retain(|path| !whole.contains(path));
                paths.push(whole);
            }
        }
        paths.retain(|path| after.live.is_none_or(|live| read_digest(live, path).is_none()));
        for path in paths {
            let earlier = self.earlier.sent.at(&path).map(|value| value.comparable());
            let attempted = after
                .write
                .and_then(|step| step.after.as_ref())
                .map(|after| after.at(&path).as_ref().map(Planned::comparable));
            if self.compares_digests && !is_sent_alike(&self.earlier, after.object, &path) {
                findings.differing.insert(path);
            } else if attempted.is_some_and(|attempted| attempted != earlier.map(Some))
                && !findings.differing.contains(&path)
            {
                findings.unread.insert(path);
            }
        }
    }
}

impl Findings {
    /// Compares the attributes of a group's objects to which the apply has given a known value. Their providers compute the others.
    fn compare_patched(&mut self, write: Option<&Step>, before: &Stored, live: &Stored) {
        let changes = write.into_iter().flat_map(Step::patch_operations);
        for change in changes.filter(|change| change.after.as_ref().is_none_or(Planned::is_known)) {
            let [was, is] = [before, live].map(|read| read.at(&change.path).unwrap_or_default().comparable());
            add_differences(change.path.clone(), &was, &is, &mut self.differing);
        }
    }

    /// Finds the drift of a group's objects that is gone: they have the values again that were `written` before it.
    fn compare_drifted(&mut self, written: &Stored, before: &Stored, live: &Stored) {
        let value = |read: &Stored, path: &Path| read.at(path).unwrap_or_default().comparable();
        let objects = Path::of([RESOURCES]);
        let mut changed = BTreeSet::new();
        add_differences(objects.clone(), &value(before, &objects), &value(live, &objects), &mut changed);
        changed.retain(|path| same(&value(written, path), &value(live, path)));
        self.differing.extend(changed);
    }
}

/// The parts that an object no longer has, of those that no declaration can bring back.
fn lost_parts(before: &Stored, live: &Stored) -> Vec<String> {
    let [mut earlier, present] = [before, live]
        .map(|read| Vec::<String>::deserialize(&read.masked()[UNDECLARABLE]).unwrap_or_default());
    earlier.retain(|part| !present.contains(part));
    earlier
}

/// The columns that the apply has dropped, and that are there again. Reads have the declared order, and so show no position.
fn returned_columns(before: &Stored, after: &After<'_>) -> Vec<String> {
    let (Some(write), Some(live)) = (after.write, after.live) else { return Vec::new() };
    let Some(attempted) = &write.after else { return Vec::new() };
    let path = Path::of(["columns"]);
    if let Patch::Final(changes) = &write.patch
        && !changes.iter().any(|change| path.contains(&change.path))
    {
        return Vec::new();
    }
    let names = |properties: &Json| -> Vec<String> {
        let columns = path.get(properties).and_then(Json::as_array).into_iter().flatten();
        columns.filter_map(|column| column["name"].as_str().map(str::to_owned)).collect()
    };
    let declared = names(&attempted.masked());
    let present = names(&live.masked());
    let mut returned = names(&before.masked());
    returned.retain(|name| !declared.contains(name) && present.contains(name));
    returned
}

/// Whether an output is a text of several lines, such as a certificate. Any other may be a time or a version that each write changes.
fn is_document(output: &Json) -> bool {
    output.as_str().is_some_and(|text| text.contains('\n'))
}

fn is_sent_alike(earlier: &Object, present: &Object, path: &Path) -> bool {
    let [earlier, present] =
        [earlier, present].map(|object| object.sent.at(path).unwrap_or_default().comparable());
    same(&earlier, &present)
}

/// An earlier read in which the values that have only become secret are digests, as in a later one.
fn with_secrecy_of(before: &Stored, live: &Stored, key: &InstanceKey) -> Stored {
    let mut before = before.clone();
    for path in secret_paths_of(live) {
        let plain = before.at(&path).and_then(Stored::into_plain);
        if plain.is_some_and(|plain| Some(digest_of(key, &plain)) == read_digest(live, &path)) {
            before = with_value(&before, &path, live.at(&path));
        }
    }
    before
}

/// Adds the innermost members in which two values differ. A missing value equals an empty one.
fn add_differences(path: Path, was: &Json, is: &Json, paths: &mut BTreeSet<Path>) {
    // The comparable form of a secret is an object whose key begins with a null character.
    let members = |value: &Json| {
        value.as_object().filter(|members| members.keys().all(|key| !key.starts_with('\0'))).cloned()
    };
    match (members(was), members(is)) {
        (Some(earlier), Some(present)) => {
            let names: BTreeSet<&String> = earlier.keys().chain(present.keys()).collect();
            for name in names {
                add_differences(path.key(name.as_str()), &was[name], &is[name], paths);
            }
        }
        _ if same(was, is) || is_blank(was) && is_blank(is) => {}
        _ => _ = paths.insert(path),
    }
}
