//! Gives the secrets that earlier releases stored in the clear the form of any other secret: a digest, and an encrypted copy
//! if the state must be able to send the value again.
//!
//! To conceal a value is to replace it in that way. Each function that conceals returns whether it has changed anything.

mod past;
mod shapes;

use formwork_core_model::target::is_target;
use formwork_core_model::{
    Catalog as _, Digest, InstanceKey, Json, Object, OpenIntent, Path, Row, SecretKeeping, SlotId, Stored,
    StoredLeaf, Tree, TypeCapabilities, TypeName, digest_of, is_target_stack, secret_paths_of,
};
use formwork_engine::config_digest;
use formwork_platform::Platform;
use formwork_store_core::backend::{StoreResult, Tables};
use formwork_store_core::{Concealment, PastRecord, StoredFacts};
use std::collections::BTreeSet;

/// The concealment of one store's secrets.
pub(super) struct ClearSecrets {
    key: InstanceKey,
    facts: StoredFacts,
    /// The values that were concealed so far, by which they are recognised where no type says what is secret.
    plaintexts: BTreeSet<String>,
}

impl Concealment for ClearSecrets {
    fn conceal_row(&mut self, tables: &mut dyn Tables, row: &mut Row) -> StoreResult<bool> {
        // The resources that refer to a checksum would see another value, which may replace them.
        if row.type_name.as_str() == shapes::FILE && self.facts.referred.contains(&row.id) {
            return Ok(false);
        }
        let before = row.clone();
        if !self.conceal_objects(row) {
            return Ok(false);
        }
        if let Some(failure) = &mut row.failure {
            self.redact(&mut failure.message);
        }
        self.keep_marks(&before, row);
        keep_pending_scope(tables, &before, row)?;
        for (slot, plaintext) in new_slots(&before, row) {
            let place = format!("row:{}:{slot}", row.id);
            let sealed = self.key.seal(place.as_bytes(), plaintext.to_string().as_bytes());
            tables.put_row_slot(&row.id, &slot, Some(&sealed))?;
        }
        Ok(true)
    }

    fn conceal_record(&mut self, kind: PastRecord, record: &mut Json) -> bool {
        match kind {
            PastRecord::Plan => self.conceal_plan(record),
            PastRecord::Journal => self.conceal_journal_entry(record),
            PastRecord::History => self.conceal_history_entry(record),
            PastRecord::Report => self.redact_messages(record),
            PastRecord::Outcome => past::conceal_outcome(record),
        }
    }
}

impl ClearSecrets {
    pub(super) fn new(key: &InstanceKey, facts: StoredFacts) -> Self {
        Self { key: key.clone(), facts, plaintexts: BTreeSet::new() }
    }

    /// Conceals the secrets in a row's objects and in its open call.
    fn conceal_objects(&mut self, row: &mut Row) -> bool {
        let mut has_changed = false;
        // A connection string is secret only as a literal in a forma.
        if row.is_target() && !(is_target_stack(&row.stack) && row.references.is_empty()) {
            let of_objects = row.current.iter_mut().chain(&mut row.deposed).map(|object| &mut object.sent);
            for sent in of_objects.chain(row.intent.iter_mut().map(|intent| &mut intent.sent)) {
                let paths = shapes::find_in_settings(&sent.masked());
                has_changed |= self.conceal_sent(&row.type_name, sent, &paths);
            }
            return has_changed;
        }
        for object in row.current.iter_mut().chain(&mut row.deposed) {
            has_changed |= self.conceal_object(object);
        }
        if let Some(intent) = &mut row.intent {
            has_changed |= self.conceal_intent(intent);
        }
        has_changed
    }

    fn conceal_object(&mut self, object: &mut Object) -> bool {
        // The platform never returns a credential, so one in its response is from an earlier release. One that was only sent
        // may be made of public references. The rows in the history have no response.
        let is_answered =
            Platform::catalog().get(&object.type_name).is_some() && object.echo != Stored::empty_object();
        let searched = if is_answered { &object.echo } else { &object.sent };
        let paths = self.find_paths(&object.type_name, &searched.masked());
        let mut has_changed = self.conceal_sent(&object.type_name, &mut object.sent, &paths);
        let observed = object.observed.iter_mut().map(|(observed, _)| observed);
        for response in observed.chain([&mut object.echo]) {
            has_changed |= self.conceal_at(response, &paths, StoredLeaf::Digest);
        }
        has_changed
    }

    fn conceal_intent(&mut self, intent: &mut OpenIntent) -> bool {
        let paths = self.find_paths(&intent.type_name, &intent.sent.masked());
        self.conceal_sent(&intent.type_name, &mut intent.sent, &paths)
    }

    /// Conceals sent properties. Unless the provider keeps a secret, it gets a slot, which is named as in a plan.
    fn conceal_sent(&mut self, type_name: &TypeName, sent: &mut Stored, paths: &[Path]) -> bool {
        if paths.is_empty() {
            return false;
        }
        let is_kept_here = is_target(type_name)
            || self.capabilities(type_name).is_some_and(|found| found.secrets == SecretKeeping::Ledger);
        if !is_kept_here {
            return self.conceal_at(sent, paths, StoredLeaf::Digest);
        }
        self.conceal_at(sent, paths, |digest| StoredLeaf::Sealed {
            slot: SlotId::new(digest.short()),
            digest,
        })
    }

    /// Replaces the plain string at each path with a leaf for its digest.
    fn conceal_at<L: Clone>(&mut self, tree: &mut Tree<L>, paths: &[Path], leaf: fn(Digest) -> L) -> bool {
        let mut has_changed = false;
        for path in paths {
            let Some(Tree::Plain(Json::String(plaintext))) = tree.at(path) else { continue };
            tree.replace_plain(path, |value| leaf(digest_of(&self.key, &value)));
            self.plaintexts.insert(plaintext);
            has_changed = true;
        }
        has_changed
    }

    /// Keeps the marks of a row's secrets. They are made from all sent values, and a new mark would look like a new secret to
    /// the resources that use it.
    fn keep_marks(&self, before: &Row, row: &mut Row) {
        let (Some(earlier), Some(object)) = (&before.current, &mut row.current) else { return };
        if earlier.sent == object.sent {
            return;
        }
        let outputs =
            self.capabilities(&object.type_name).into_iter().flat_map(|found| found.credential_outputs);
        let secrets = [&earlier.sent, &earlier.echo].into_iter().flat_map(secret_paths_of);
        for path in secrets.chain(outputs.map(|name| Path::root().key(name))) {
            object
                .kept_marks
                .extend(before.secret_fingerprint(&self.key, &path).map(|mark| (path.pointer(), mark)));
        }
        // The users of a value that was in the clear can compare it only with its own digest.
        let marks = &mut object.kept_marks;
        object.sent.for_each_leaf(&mut |path, leaf| {
            if let Some(digest) = leaf.digest() {
                marks.entry(path.pointer()).or_insert(digest);
            }
        });
    }

    fn find_paths(&self, type_name: &TypeName, masked: &Json) -> Vec<Path> {
        let first_schema = self.facts.first_types.get(type_name).map(|pinned| &*pinned.schema);
        shapes::find_paths(type_name, first_schema, masked)
    }

    fn capabilities(&self, type_name: &TypeName) -> Option<TypeCapabilities> {
        let of_platform = Platform::catalog().get(type_name).map(|rules| rules.capabilities().clone());
        of_platform.or_else(|| Some(self.facts.first_types.get(type_name)?.capabilities.clone()))
    }
}

/// Keeps the pending scope of a target waiting. It would take effect as soon as the configuration looks different.
fn keep_pending_scope(tables: &mut dyn Tables, before: &Row, row: &Row) -> StoreResult<()> {
    let (Some(earlier), Some(object)) = (&before.current, &row.current) else { return Ok(()) };
    let Some(mut scope) = tables.object(&format!("scp_{}", row.id))? else { return Ok(()) };
    if scope.doc["next"]["after"] != config_digest(&earlier.sent) {
        return Ok(());
    }
    scope.doc["next"]["after"] = config_digest(&object.sent).into();
    tables.update_object(&scope)
}

/// The slots that a row has gained, with their plaintexts.
fn new_slots(before: &Row, row: &Row) -> Vec<(SlotId, Json)> {
    let mut slots = Vec::new();
    for (earlier, sent) in all_sent(before).zip(all_sent(row)) {
        sent.for_each_leaf(&mut |path, leaf| {
            if let (StoredLeaf::Sealed { slot, .. }, Some(Stored::Plain(plaintext))) =
                (leaf, earlier.at(path))
            {
                slots.push((slot.clone(), plaintext));
            }
        });
    }
    slots
}

fn all_sent(row: &Row) -> impl Iterator<Item = &Stored> {
    let of_objects = row.current.iter().chain(&row.deposed).map(|object| &object.sent);
    of_objects.chain(row.intent.iter().map(|intent| &intent.sent))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    pub(super) const URL: &str = "https://hooks.invalid/services/xQ7rT2mK9vB4";

    pub(super) fn clear_secrets() -> ClearSecrets {
        ClearSecrets::new(&InstanceKey::from_bytes([1; 32]), StoredFacts::default())
    }

    pub(super) fn row_with(type_name: &str, sent: &Stored, echo: &Stored) -> Row {
        let object = json!({
            "native_id": "id_1", "type_name": type_name, "target": { "name": "", "revision": 0 },
            "deletion_policy": "delete", "sent": sent, "echo": echo, "observed": [echo, 0], "certainty": "certain",
        });
        let mut row = Row::new("row".into(), "stack".into(), "Chat".into(), type_name.into(), 0);
        row.current = serde_json::from_value(object).expect("an object");
        row
    }

    #[test]
    fn only_a_credential_in_a_row_becomes_its_digest() {
        let mut secrets = clear_secrets();
        for (format, is_secret) in [("slack", true), ("json", false)] {
            let values = Stored::Plain(json!({ "name": "chat", "url": URL, "format": format }));
            let mut row = row_with("webhook", &values, &values);
            assert_eq!(secrets.conceal_objects(&mut row), is_secret);
            assert_eq!(json!(row).to_string().contains(URL), !is_secret);
            assert!(!secrets.conceal_objects(&mut row));
            let url = row.current.and_then(|object| object.sent.at(&Path::of(["url"])));
            let digest = digest_of(&secrets.key, &json!(URL));
            assert_eq!(url == Some(Stored::Leaf(StoredLeaf::Digest(digest))), is_secret);
        }
    }

    #[test]
    fn a_secret_keeps_its_mark_when_another_value_is_concealed() {
        let mut secrets = clear_secrets();
        let name = Path::of(["name"]);
        let mut values = Stored::Plain(json!({ "name": "chat", "url": URL, "format": "slack" }));
        values.replace_plain(&name, |value| StoredLeaf::Digest(digest_of(&secrets.key, &value)));
        let before = row_with("webhook", &values, &values);
        let mut row = before.clone();
        assert!(secrets.conceal_objects(&mut row));
        let mark = before.secret_fingerprint(&secrets.key, &name);
        assert_ne!(row.secret_fingerprint(&secrets.key, &name), mark);
        secrets.keep_marks(&before, &mut row);
        assert_eq!(row.secret_fingerprint(&secrets.key, &name), mark);
    }

    #[test]
    fn only_the_checksum_of_a_secret_content_becomes_its_digest() {
        let mut secrets = clear_secrets();
        let echo = Stored::Plain(json!({ "sha256": "0a1b2c" }));
        let mut sent = Stored::Plain(json!({ "content": "text" }));
        assert!(!secrets.conceal_objects(&mut row_with(shapes::FILE, &sent, &echo)));

        sent.replace_plain(&Path::of(["content"]), |value| {
            StoredLeaf::Digest(digest_of(&secrets.key, &value))
        });
        let mut row = row_with(shapes::FILE, &sent, &echo);
        assert!(secrets.conceal_objects(&mut row));
        assert!(!json!(row).to_string().contains("0a1b2c"));
        assert_eq!(row.current.expect("an object").sent, sent);
    }

    #[test]
    fn the_connection_string_of_a_template_stays_as_it_is_declared() {
        let sent = Stored::Plain(json!({ "namespace": "SQL", "config": { "dsn": "app:sunshine@db/shop" } }));
        assert!(!clear_secrets().conceal_objects(&mut row_with("target", &sent, &Stored::empty_object())));
    }
}
