//! Makes a provider's output safe to store and show: removes the operation's secrets and the characters that some
//! stores reject, and limits the size.

use crate::secrets::quoted_parts::PartRedactor;
use formwork_core_model::{
    Desired, InstanceKey, Json, Plan, Planned, Row, RowId, SecretSlots, StepId, StoredLeaf, digest_of,
};
use formwork_engine_core::{SecretFill, SecretPiece, shown_by};
use formwork_planner::SecretIndex;
use formwork_secret::{Redactor, for_each_text};
use parking_lot::Mutex;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The maximum stored length of a provider's message, in bytes.
pub(crate) const MAX_MESSAGE_BYTES: usize = 4096;
/// The maximum factor by which encoding lengthens a secret (when it is escaped twice).
const MAX_ENCODING_FACTOR: usize = 8;

/// Removes an operation's secrets from a provider's messages and properties.
#[derive(Clone, Debug, Default)]
pub(crate) struct OperationRedactor {
    /// Has the plaintexts of the operation's secrets, and the digests of those that earlier ones have sent.
    index: SecretIndex,
    /// The secrets of targets, which `index` has too.
    of_targets: Redactor,
    /// Finds the parts of the secrets, in messages only: a property that shares a word with a secret is not one.
    parts: PartRedactor,
    /// The operation's plan, whose public names stay readable.
    plan: Option<Arc<Plan>>,
    /// An upper bound on the length of any encoding of a secret, in bytes.
    longest_secret: usize,
}

impl OperationRedactor {
    /// Creates a redactor for these secrets.
    pub(crate) fn new(slots: &SecretSlots) -> Self {
        Self::with_earlier(slots, SecretIndex::default())
    }

    fn with_earlier(slots: &SecretSlots, index: SecretIndex) -> Self {
        let mut redactor = Self { index, ..Self::default() };
        for (_, secret) in slots.iter().filter(|(slot, _)| !crate::private::is_private(slot)) {
            redactor.add(secret.expose());
        }
        redactor
    }

    /// Adds the strings of a secret.
    pub(crate) fn add(&mut self, secret: &Json) {
        self.index.add_value(secret);
        self.parts.add(secret);
        for_each_text(secret, &mut |text| {
            self.longest_secret = self.longest_secret.max(MAX_ENCODING_FACTOR * text.len());
        });
    }

    /// Keeps the public names of these declarations readable in messages, even if they are parts of secrets.
    pub(crate) fn with_public<'a>(mut self, declarations: impl IntoIterator<Item = &'a Planned>) -> Self {
        for declared in declarations {
            self.parts.add_public(declared);
        }
        self
    }

    /// Keeps the names in a whole source and in its rows readable in these messages, which may be about other resources.
    pub(crate) fn with_names<'m>(
        &self,
        desired: &Desired,
        rows: &[Row],
        mut messages: impl Iterator<Item = &'m str>,
    ) -> Cow<'_, Self> {
        // Collecting the names takes time, and few messages need them.
        if messages.all(|message| self.parts.redact(message) == message) {
            return Cow::Borrowed(self);
        }
        let mut redactor = self.clone();
        for resource in desired.stacks.iter().flat_map(|stack| &stack.resources) {
            redactor.parts.add_names(&resource.properties);
        }
        for object in rows.iter().filter_map(|row| row.current.as_ref()) {
            redactor.parts.add_names(&object.sent);
        }
        Cow::Owned(redactor)
    }

    /// Whether a string contains a secret.
    pub(crate) fn finds(&self, text: &str) -> bool {
        self.index.has_secret(text)
    }

    /// Whether a string contains a secret of a target that the operation has used.
    pub(crate) fn finds_of_target(&self, text: &str) -> bool {
        matches!(self.of_targets.redact(text), Cow::Owned(_))
    }

    /// Whether no secret is known.
    pub(crate) fn is_empty(&self) -> bool {
        self.index.is_empty()
    }

    /// Redacts a string, and truncates it if it is too long.
    pub(crate) fn text(&self, text: &str) -> String {
        let searched = truncate(text, 4 * MAX_MESSAGE_BYTES + self.longest_secret);
        let redacted = self.without_parts(&self.index.redact(searched));
        // Truncation may have split a secret, whose first part would then not have been redacted.
        let split = if searched.len() < text.len() { self.longest_secret } else { 0 };
        let kept = truncate(&redacted, MAX_MESSAGE_BYTES.min(redacted.len().saturating_sub(split)));
        let rest = if kept.len() < redacted.len() { "…" } else { "" };
        format!("{}{rest}", kept.replace('\0', "\u{FFFD}"))
    }

    /// Removes the parts of secrets from a text, apart from those that the plan declares in the clear.
    fn without_parts(&self, text: &str) -> String {
        let redacted = self.parts.redact(text);
        // Collecting a plan's names takes time, and few messages need them.
        if redacted == text {
            return redacted;
        }
        let Some(plan) = &self.plan else { return redacted };
        let mut parts = self.parts.clone();
        for declared in plan.steps.iter().filter_map(|step| step.after.as_ref()) {
            parts.add_public(declared);
        }
        parts.redact(text)
    }

    /// Redacts a JSON value; `None` if it is too large to store.
    pub(crate) fn facts(&self, value: &Json) -> Option<Json> {
        let facts = self.clean(value);
        (facts.to_string().len() <= MAX_MESSAGE_BYTES).then_some(facts)
    }

    /// Redacts every string and key of a JSON value.
    fn clean(&self, value: &Json) -> Json {
        match value {
            Json::String(text) => Json::String(self.text(text)),
            Json::Array(items) => items.iter().map(|item| self.clean(item)).collect(),
            Json::Object(members) => Json::Object(
                members.iter().map(|(key, member)| (self.text(key), self.clean(member))).collect(),
            ),
            other => other.clone(),
        }
    }
}

/// The secrets of an operation: those in its slots, and for each step those that become known only at run time,
/// such as another resource's secret output.
#[derive(Debug)]
pub(crate) struct KnownSecrets {
    /// Redacts the secrets of the operation's slots and of the targets used so far.
    common: Mutex<Arc<OperationRedactor>>,
    learned: Mutex<BTreeMap<StepId, Arc<OperationRedactor>>>,
}

impl KnownSecrets {
    /// Starts with the secrets in an operation's slots, and those that earlier operations sent for its rows.
    pub(crate) fn new(slots: &SecretSlots, earlier: SecretIndex) -> Self {
        let redactor = OperationRedactor::with_earlier(slots, earlier);
        Self { common: Mutex::new(Arc::new(redactor)), learned: Mutex::default() }
    }

    /// Keeps the public names of a plan readable in messages.
    pub(crate) fn with_public(self, plan: Arc<Plan>) -> Self {
        let redactor = OperationRedactor { plan: Some(plan), ..OperationRedactor::clone(&self.common()) };
        Self { common: Mutex::new(Arc::new(redactor)), ..self }
    }

    /// The redactor for the responses to a step's calls.
    pub(crate) fn of_step(&self, step: Option<StepId>) -> Arc<OperationRedactor> {
        let learned = self.learned.lock();
        step.and_then(|step| learned.get(&step)).map_or_else(|| self.common(), Arc::clone)
    }

    fn common(&self) -> Arc<OperationRedactor> {
        Arc::clone(&self.common.lock())
    }

    /// Adds a target's secrets, which apply to all steps. For a step with secrets of its own, call this before
    /// [`learn`](Self::learn), which copies the common secrets.
    pub(crate) fn learn_all(&self, secrets: &SecretSlots) {
        if secrets.is_empty() {
            return;
        }
        let mut common = self.common.lock();
        let redactor = Arc::make_mut(&mut common);
        for secret in secrets.values() {
            redactor.add(secret.expose());
            redactor.of_targets.add_json(secret.expose());
        }
    }

    /// Adds further secrets of a step's call, after [`learn`](Self::learn).
    pub(crate) fn learn_for(&self, step: StepId, secrets: &SecretSlots) {
        let mut redactor = OperationRedactor::clone(&self.of_step(Some(step)));
        for secret in secrets.values() {
            redactor.add(secret.expose());
        }
        self.learned.lock().insert(step, Arc::new(redactor));
    }

    /// Adds the secrets in a step's call that are in none of the operation's slots. Values that are public at their
    /// source are skipped, because a provider may repeat those.
    ///
    /// `slots` are the operation's and `own` are the call's. A secret that is interpolated into a string is also
    /// added on its own.
    pub(crate) fn learn(
        &self,
        step: StepId,
        fills: &[SecretFill],
        filled: &Json,
        slots: &SecretSlots,
        own: &SecretSlots,
    ) {
        let is_known = |piece: &SecretPiece| match piece {
            SecretPiece::Slot(slot) => slots.contains_key(slot),
            SecretPiece::Shown(_) => true,
            _ => false,
        };
        let mut redactor = None;
        for fill in fills.iter().filter(|fill| !fill.pieces.iter().all(is_known)) {
            let Some(secret) = fill.path.get(filled) else { continue };
            let redactor = redactor.get_or_insert_with(|| OperationRedactor::clone(&self.common()));
            redactor.add(secret);
            if let Some(traces) = own.get(&super::computed::traces_slot(&fill.path)) {
                redactor.add(traces.expose());
            }
            if fill.pieces.len() <= 1 {
                continue;
            }
            for piece in &fill.pieces {
                if let SecretPiece::Slot(slot) = piece
                    && let Some(secret) = own.get(slot)
                {
                    redactor.add(secret.expose());
                }
            }
        }
        if let Some(redactor) = redactor {
            let mut learned = self.learned.lock();
            learned.insert(step, Arc::new(redactor));
        }
    }
}

/// The secrets that earlier operations have sent for some rows.
pub(crate) fn earlier_secrets<'a>(rows: impl IntoIterator<Item = &'a Row>, key: &InstanceKey) -> SecretIndex {
    let rows: BTreeMap<&RowId, &Row> = rows.into_iter().map(|row| (&row.id, row)).collect();
    let mut digests = BTreeSet::new();
    // A value that is public in its source row is not a secret, even if it was passed to a secret property.
    let mut public = BTreeSet::new();
    for row in rows.values() {
        let objects = row.current.iter().chain(&row.deposed).flat_map(|object| [&object.sent, &object.echo]);
        for stored in objects.chain(row.intent.iter().map(|intent| &intent.sent)) {
            stored.for_each_leaf(&mut |_, leaf| {
                digests.extend(leaf.digest().filter(|digest| digest.key_id == key.digest_id()));
                if let StoredLeaf::Held { reference, row, digest } = leaf
                    && let Some(shown) = rows.get(row).and_then(|row| shown_by(row, reference))
                    && digest_of(key, &shown) == *digest
                {
                    public.insert(*digest);
                }
            });
        }
    }
    let mut index = SecretIndex::new(key);
    index.add_digests(digests.difference(&public).copied());
    index
}

/// Truncates a string to at most `longest` bytes, at a character boundary.
fn truncate(text: &str, longest: usize) -> &str {
    &text[..text.floor_char_boundary(longest)]
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::Secret;
    use serde_json::json;

    fn redactor() -> OperationRedactor {
        OperationRedactor::new(&[("s".into(), Secret::new(json!("correct horse")))].into_iter().collect())
    }

    #[test]
    fn a_secret_is_taken_out_of_texts_keys_and_values() {
        assert_eq!(redactor().text("bad password `correct horse`"), "bad password `(secret)`");
        let facts = redactor().facts(&json!({"correct horse": ["x correct horse", 1]}));
        assert_eq!(facts, Some(json!({"(secret)": ["x (secret)", 1]})));
    }

    #[test]
    fn a_secret_that_only_the_run_knows_is_learned_for_its_step() {
        let slots = SecretSlots::new();
        let known = KnownSecrets::new(&slots, SecretIndex::default());
        let pieces = vec![SecretPiece::Text("battery staple".into())];
        let fill = SecretFill { path: formwork_core_model::Path::of(["p"]), pieces };
        known.learn(StepId(3), &[fill], &json!({"p": "battery staple"}), &slots, &slots);
        assert_eq!(known.of_step(Some(StepId(3))).text("no battery staple"), "no (secret)");
        assert_eq!(known.of_step(Some(StepId(4))).text("no battery staple"), "no battery staple");
    }

    #[test]
    fn a_long_text_is_cut_at_a_character() {
        let text = redactor().text(&"é".repeat(MAX_MESSAGE_BYTES));
        assert_eq!(text.chars().count(), MAX_MESSAGE_BYTES / 2 + 1);
        assert!(text.ends_with('…'));
    }

    #[test]
    fn a_secret_that_the_cut_would_split_is_not_shown_in_part() {
        let counting: String = (0..MAX_MESSAGE_BYTES).map(|number| number.to_string() + ",").collect();
        let slots = [("s".into(), Secret::new(json!(counting.clone())))].into_iter().collect();
        let redactor = OperationRedactor::new(&slots);
        for before in [0, 100, 3 * MAX_MESSAGE_BYTES, 5 * MAX_MESSAGE_BYTES, 9 * MAX_MESSAGE_BYTES] {
            let text = format!("{}{}", "-".repeat(before), counting.repeat(20));
            let shown = redactor.text(&text);
            assert!(!shown.contains("1,2"), "{before}: {shown}");
            assert!(shown.len() <= MAX_MESSAGE_BYTES + '…'.len_utf8());
        }
    }

    #[test]
    fn what_not_every_store_can_keep_is_replaced() {
        assert_eq!(redactor().facts(&json!({"a\0": "b\0c"})), Some(json!({"a\u{FFFD}": "b\u{FFFD}c"})));
    }

    #[test]
    fn facts_that_are_too_large_are_left_out() {
        assert_eq!(redactor().facts(&json!(vec!["long"; MAX_MESSAGE_BYTES])), None);
    }
}
