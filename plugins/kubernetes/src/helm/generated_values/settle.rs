//! Decides the value of each generated field of a chart, such as a random password. Its generated parts change only on
//! request. Its other text follows the chart, or else the change is rejected.
//!
//! A drawn value is one that a rendering has newly generated. It is used only if no stored or live value is kept.

use super::pattern::{Pattern, decoded};
use super::pem::Keys;
use super::{Entry, Nature, requests_of};
use formwork_core_model::{Json, sha256_hex};
use formwork_secret::for_each_text;
use std::collections::{BTreeMap, BTreeSet};

/// Values by their keys.
pub(crate) type Values = BTreeMap<String, String>;

/// The candidates for the values.
#[derive(Default)]
pub(crate) struct Known {
    /// The entries that were applied last.
    pub(crate) earlier: Vec<Entry>,
    /// The values that the release's Secret has.
    pub(crate) stored: Values,
    /// The values that the live objects have in the other fields.
    pub(crate) live: Values,
    /// The keys of those whose objects are being taken over.
    pub(crate) foreign: BTreeSet<String>,
    /// The values of the first rendering that had these fields and requests.
    pub(crate) drawn: Values,
    /// Their patterns. If release 0.2.0 drew the values, these are from the first apply of a later one.
    pub(crate) drawn_patterns: BTreeMap<String, Pattern>,
    /// Whether the drawn values were sent before.
    pub(crate) were_drawn_sent: bool,
    /// The keys of the earlier entries whose objects leave the release without being deleted.
    pub(crate) left_behind: BTreeSet<String>,
}

/// The contents of the release's Secret.
pub(crate) struct Settled {
    pub(crate) entries: Vec<Entry>,
    pub(crate) values: Values,
    pub(crate) warnings: Vec<String>,
}

/// The outcome for a field that has a value: the one that it is to have, or `None` for a newly drawn one.
type FieldOutcome = Result<Option<String>, String>;

/// Decides the value of every entry, and returns the contents to store in the release's Secret. Fails with a message
/// for the user if a value can be neither kept nor newly generated.
pub(crate) fn settle(entries: &[Entry], known: &Known) -> Result<Settled, String> {
    // First decide each field that already has a stored or live value.
    let mut warnings = Vec::new();
    let mut outcomes = Vec::new();
    for entry in entries {
        let old = known.predecessor(entry, entries);
        let value = old.and_then(|old| known.stored.get(&old.key)).or_else(|| known.live.get(&entry.key));
        let Some(value) = value else { continue };
        let mut remarks = Vec::new();
        let outcome = match (old, &entry.pattern) {
            (_, Some(pattern)) if entry.copies.is_some() => {
                Ok(follow_copies(entry, pattern, old, value, known))
            }
            // The chart has stopped looking the value up, so its pattern does not say which part is generated.
            (Some(old), Some(pattern)) if old.is_given() => {
                adopt(entry, pattern, value, known, &mut remarks).map_err(|reason| with_origin(reason, old))
            }
            (Some(old), Some(pattern)) => {
                remarks.extend(unchecked_warning(entry, pattern, old));
                follow(entry, pattern, old, value, known).map(Some)
            }
            (Some(old), None) => follow_without_pattern(entry, old, value, &mut remarks).map(Some),
            (None, Some(pattern)) => adopt(entry, pattern, value, known, &mut remarks),
            (None, None) => Ok(Some(value.clone())),
        };
        tracing::debug!(
            target: "formwork::inference",
            place = entry.shown(),
            nature = ?entry.nature,
            was_applied = old.is_some(),
            is_kept = matches!(&outcome, Ok(Some(settled)) if settled == value),
            is_refused = outcome.is_err(),
            "a generated field has a value already"
        );
        outcomes.push((entry, outcome, remarks));
    }
    // Without earlier entries, a request to regenerate may have been honoured long ago. It then counts only for a
    // field whose value would otherwise be rejected.
    let is_requested = |entry: &Entry, outcome: &FieldOutcome| {
        // With the authority at hand, a certificate that no longer fits is made again, with its key.
        let is_signed = entry.copies.as_ref().is_some_and(|copies| !copies.issuers.is_empty());
        known.has_new_request(entry) && (outcome.is_err() || !known.earlier.is_empty())
            || is_signed && matches!(outcome, Ok(None))
    };
    let requested = outcomes.iter().filter(|(entry, outcome, _)| is_requested(entry, outcome));
    let renewed: BTreeSet<usize> = requested.map(|(entry, ..)| entry.group).collect();
    let mut values = Values::new();
    for (entry, outcome, remarks) in outcomes {
        if renewed.contains(&entry.group) {
            warnings.push(format!("regenerates {}", entry.shown()));
        } else {
            if let Some(value) = outcome? {
                values.insert(entry.key.clone(), value);
            }
            warnings.extend(remarks);
        }
    }
    let (kept, new): (Vec<&Entry>, Vec<&Entry>) =
        entries.iter().partition(|entry| values.contains_key(&entry.key));
    check_no_new_ties(&kept, known)?;
    // A field without a value copies that of an equal field, or else gets the drawn one.
    let mut drawn = Vec::new();
    for entry in new {
        let twin = kept.iter().find(|other| other.twins == entry.twins);
        let partner = kept.iter().find(|other| other.group == entry.group && other.nature != Nature::Restart);
        let value = match (twin, partner) {
            (Some(twin), _) => values.get(&twin.key).cloned(),
            (None, Some(other)) => return Err(misfit_message(entry, "is new, and would not fit", other)),
            (None, None) => {
                drawn.push(entry);
                known.drawn_value(entry)
            }
        };
        let lost =
            || format!("the generated value of {} is lost: {}", entry.shown(), entry.regenerate_hint());
        values.insert(entry.key.clone(), value.ok_or_else(lost)?);
    }
    check_no_rename(&drawn, &values, known)?;
    let entries = entries.iter().map(|entry| known.to_store(entry, &values[&entry.key])).collect();
    Ok(Settled { entries, values, warnings })
}

impl Known {
    fn earlier_with_same_key(&self, entry: &Entry) -> Option<&Entry> {
        self.earlier.iter().find(|old| old.key == entry.key)
    }

    /// The earlier entry of a field. An item of a list that goes by its position may have moved.
    fn predecessor(&self, entry: &Entry, entries: &[Entry]) -> Option<&Entry> {
        let is_like = |entry: &Entry, old: &Entry| {
            let stored = entry.pattern.as_ref().zip(self.stored.get(&old.key));
            stored.is_some_and(|(pattern, value)| match &old.pattern {
                Some(earlier) => pattern.sealed(value) == *earlier,
                None => pattern.has_text() && pattern.matches(value),
            })
        };
        let own = self.earlier_with_same_key(entry);
        if own.is_some_and(|old| is_like(entry, old)) {
            return own;
        }
        // Prefer an earlier item of the same list that has moved here. Otherwise use the entry with the same key,
        // unless its value has moved to another position.
        let has_stayed =
            |old: &Entry| entries.iter().any(|other| other.key == old.key && is_like(other, old));
        let has_moved = |old: &&Entry| is_in_same_list(entry, old) && is_like(entry, old) && !has_stayed(old);
        let has_left =
            |old: &Entry| entries.iter().any(|other| is_in_same_list(other, old) && is_like(other, old));
        self.earlier.iter().find(has_moved).or(own.filter(|old| !has_left(old)))
    }

    /// Whether the entry has a request to regenerate that no earlier entry records. A request that stays in the forma
    /// (the user's configuration) after it was applied has no further effect.
    fn has_new_request(&self, entry: &Entry) -> bool {
        entry.requests.iter().any(|request| self.earlier.iter().all(|old| !old.requests.contains(request)))
    }

    /// A field's drawn value, with the edits since it was drawn.
    fn drawn_value(&self, entry: &Entry) -> Option<String> {
        let value = self.drawn.get(&entry.key)?;
        let Some((pattern, first)) = entry.pattern.as_ref().zip(self.drawn_patterns.get(&entry.key)) else {
            return Some(value.clone());
        };
        if entry.nature == Nature::Restart && pattern != first {
            return Some(next_restart_value(entry, pattern, value));
        }
        pattern.carried_over(&first.sealed(value), value)
    }

    /// Whether the Secret has these contents already. Entries of release 0.2.0 count, so that its releases have empty plans.
    pub(crate) fn has(&self, settled: &Settled) -> bool {
        let is_same = |(old, entry): (&Entry, &Entry)| match old.pattern {
            Some(_) => old == entry,
            None => {
                old.key == entry.key && (old.nature == Nature::Restart) == (entry.nature == Nature::Restart)
            }
        };
        self.stored == settled.values
            && self.earlier.len() == settled.entries.len()
            && self.earlier.iter().zip(&settled.entries).all(is_same)
            && requests_of(&self.earlier) == requests_of(&settled.entries)
    }

    /// An entry as it is stored beside its value.
    fn to_store(&self, entry: &Entry, value: &str) -> Entry {
        let Some(pattern) = entry.pattern.as_ref().map(|pattern| pattern.sealed(value)) else {
            return entry.clone();
        };
        let is_unchanged = self.stored.get(&entry.key).is_some_and(|stored| stored == value);
        let inputs = match self.earlier_with_same_key(entry) {
            _ if entry.nature == Nature::Restart => entry.inputs.clone(),
            // A rollback may send the entry of release 0.2.0 again.
            Some(old) if is_unchanged && old.nature != Nature::Restart => old.inputs.clone(),
            _ => pattern.digest(),
        };
        Entry { pattern: Some(pattern), inputs, is_irregular: false, revision: None, ..entry.clone() }
    }
}

/// Whether two entries are of one object, and their paths differ only in positions.
fn is_in_same_list(own: &Entry, other: &Entry) -> bool {
    let is_position = |step: &String| step.parse::<usize>().is_ok();
    let is_alike = |(own, other): (&String, &String)| own == other || is_position(own) && is_position(other);
    [&own.kind, &own.namespace, &own.name] == [&other.kind, &other.namespace, &other.name]
        && own.path.len() == other.path.len()
        && own.path.iter().zip(&other.path).all(is_alike)
}

/// Updates the value of a field that has the earlier entry `old` to its current pattern, keeping the generated parts.
/// An annotation that restarts pods gets a new value instead, if its pattern or its inputs have changed.
fn follow(
    entry: &Entry,
    pattern: &Pattern,
    old: &Entry,
    value: &str,
    known: &Known,
) -> Result<String, String> {
    let restarts = entry.nature == Nature::Restart;
    let first = known.drawn_patterns.get(&entry.key).unwrap_or(pattern);
    // Release 0.2.0 stored no pattern, so the first known pattern is assumed if the value fits it. If the value came
    // from a live object, it is enough that the value drawn at the time fits.
    let is_explained = || {
        entry.is_irregular
            || first.explains(value)
            || restarts && !first.has_text()
            || known.were_drawn_sent && known.drawn.get(&entry.key).is_some_and(|drawn| first.explains(drawn))
    };
    let earlier = old.pattern.clone().or_else(|| is_explained().then(|| first.sealed(value)));
    if restarts {
        let has_same_inputs = old.nature != Nature::Restart || old.inputs == entry.inputs;
        let stays = has_same_inputs && earlier.as_ref() == Some(pattern);
        return Ok(if stays { value.to_owned() } else { next_restart_value(entry, pattern, value) });
    }
    if let Some(earlier) = earlier {
        return pattern.carried_over(&earlier, value).ok_or_else(|| cannot_change_message(entry));
    }
    pattern.conformed(value).ok_or_else(|| {
        format!(
            "{} has a generated part, and does not fit these `values`. Formwork 0.2.0 did not record which part that is, \
             so apply once with the values that the field was made from, and then repeat the change. Or {}",
            entry.shown(),
            entry.regenerate_hint()
        )
    })
}

/// The value of a field that is made from looked-up values, which are fixed text in its pattern. Any random parts
/// beside them stay if they can, and are otherwise drawn again, as by Helm.
fn follow_copies(
    entry: &Entry,
    pattern: &Pattern,
    old: Option<&Entry>,
    value: &str,
    known: &Known,
) -> Option<String> {
    // Helm's checksum may be of other random values than it has installed, and a takeover restarts no pod.
    if known.foreign.contains(&entry.key) && entry.path.iter().any(|step| step == "annotations") {
        return Some(value.to_owned());
    }
    if let Some(copies) = entry.copies.as_ref().filter(|copies| copies.is_derived) {
        let has_other_inputs = pattern.hides_inputs()
            && old.is_some_and(|old| old.pattern.as_ref() != Some(&pattern.sealed(value)));
        if has_other_inputs || !copies.issuers.is_subset(&Keys::from_pattern(pattern, value).issuers) {
            return None;
        }
    }
    pattern.conformed(value).or_else(|| {
        let earlier = old?.pattern.as_ref()?;
        // The password of a list's last user must not become that of a new one too.
        let is_copied = earlier.captures(value)?.iter().any(|part| pattern.has_in_text(part));
        if is_copied { None } else { pattern.carried_over(earlier, value) }
    })
}

/// Adds to the refusal for a field where its value came from.
fn with_origin(reason: String, old: &Entry) -> String {
    let Some(source) = old.sources().iter().find(|source| !old.is_place_of(source)) else { return reason };
    format!(
        "{reason}. It was made from {}. If that was deleted, bring it back first: apply the earlier `values` with `--force`",
        source.shown()
    )
}

/// The warning about a value of release 0.2.0 that cannot show whether it has today's inputs.
fn unchecked_warning(entry: &Entry, pattern: &Pattern, old: &Entry) -> Option<String> {
    let is_hidden = entry.is_irregular || pattern.hides_inputs();
    (old.pattern.is_none() && entry.nature != Nature::Restart && is_hidden).then(|| {
        format!(
            "keeps {}, whose inputs Formwork 0.2.0 did not record. If it depends on a value that has changed, {}",
            entry.shown(),
            entry.regenerate_hint()
        )
    })
}

/// [`follow`] for an entry that release 0.2.0 has made, as in its plan files and from its clients.
fn follow_without_pattern(
    entry: &Entry,
    old: &Entry,
    value: &str,
    warnings: &mut Vec<String>,
) -> Result<String, String> {
    let restarts = entry.nature == Nature::Restart;
    if old.inputs == entry.inputs || restarts != (old.nature == Nature::Restart) {
        return Ok(value.to_owned());
    }
    if restarts {
        return Ok(sha256_hex(format!("{value} {}", entry.inputs).as_bytes()));
    }
    // The digest of a hash's text is followed by one of all the chart's values.
    if old.inputs.split(' ').next() != entry.inputs.split(' ').next() {
        return Err(cannot_change_message(entry));
    }
    let field = entry.shown();
    warnings.push(format!(
        "keeps the password hash in {field}. If that password has changed, {}",
        entry.regenerate_hint()
    ));
    Ok(value.to_owned())
}

/// Decides whether to keep the live value of a field without an earlier entry, which Helm has generated or the user
/// has given. `Ok(None)` asks for a newly drawn value.
fn adopt(
    entry: &Entry,
    pattern: &Pattern,
    value: &str,
    known: &Known,
    warnings: &mut Vec<String>,
) -> FieldOutcome {
    let is_foreign = known.foreign.contains(&entry.key);
    if entry.nature == Nature::Restart {
        let stays = is_foreign && (!pattern.has_text() || pattern.matches(value));
        return Ok(stays.then(|| value.to_owned()));
    }
    if value.is_empty() {
        return Ok(None);
    }
    if entry.is_irregular || pattern.explains(value) {
        return Ok(Some(value.to_owned()));
    }
    let field = entry.shown();
    if is_foreign && !pattern.has_text() {
        warnings.push(format!(
            "keeps the live value of {field}, which is unlike those that the chart generates. To replace it, {} \
             after the takeover",
            entry.regenerate_hint()
        ));
        return Ok(Some(value.to_owned()));
    }
    if !is_foreign && let Some(conformed) = pattern.conformed(value) {
        return Ok(Some(conformed));
    }
    if !is_foreign && entry.kind != "Secret" {
        warnings.push(format!("generates a value for {field}, in place of the one that it has"));
        return Ok(None);
    }
    Err(format!(
        "{field} has a value that the chart would not generate from these `values`. To keep it, set it in them. To \
         replace it, {}",
        entry.regenerate_hint()
    ))
}

/// The next value of an annotation that restarts pods.
fn next_restart_value(entry: &Entry, pattern: &Pattern, value: &str) -> String {
    pattern.filled(&sha256_hex(format!("{value} {} {}", entry.inputs, pattern.digest()).as_bytes()))
}

/// Rejects two values that were generated independently, and now have to work together.
fn check_no_new_ties(kept: &[&Entry], known: &Known) -> Result<(), String> {
    let earlier_group = |entry: &Entry| {
        let old = known.earlier_with_same_key(entry)?;
        let have_patterns = old.pattern.is_some() && entry.pattern.is_some() && !old.is_given();
        if have_patterns && entry.nature != Nature::Restart { Some(old.group) } else { None }
    };
    for (at, entry) in kept.iter().enumerate() {
        let was_apart = |other: &Entry| {
            other.group == entry.group
                && earlier_group(entry).zip(earlier_group(other)).is_some_and(|(own, other)| own != other)
        };
        if let Some(other) = kept[..at].iter().find(|other| was_apart(other)) {
            return Err(misfit_message(entry, "would have to fit", other));
        }
    }
    Ok(())
}

/// Rejects a new random value in a Secret while an earlier one is lost, since that suggests a renamed Secret or key. A
/// new request to regenerate such a value overrides this.
fn check_no_rename(drawn: &[&Entry], values: &Values, known: &Known) -> Result<(), String> {
    let is_new = |entry: &&Entry| {
        entry.kind == "Secret"
            && known.earlier_with_same_key(entry).is_none()
            && !entry.pattern.as_ref().is_some_and(Pattern::is_literal)
    };
    let new: Vec<&Entry> = drawn.iter().copied().filter(is_new).collect();
    if new.is_empty() || new.iter().any(|entry| known.has_new_request(entry)) {
        return Ok(());
    }
    let mut held = Held::parse(known.drawn.get(HELD).map_or("", String::as_str));
    for value in values.values() {
        held.add(value);
    }
    let is_lost = |old: &&Entry| {
        let Some(value) = known.stored.get(&old.key) else { return false };
        let parts = old.pattern.as_ref().map_or_default(|pattern| pattern.distinctive_parts(value));
        let is_held = held.has(value) || !parts.is_empty() && parts.iter().all(|part| held.has(part));
        // A copy of another field was not the value's only place.
        let is_original = old.sources().iter().all(|source| old.is_place_of(source));
        let is_dropped = !values.contains_key(&old.key) && !known.left_behind.contains(&old.key);
        old.kind == "Secret" && is_dropped && is_original && !is_held
    };
    let Some(old) = known.earlier.iter().find(is_lost) else { return Ok(()) };
    let successor = new.iter().find(|entry| entry.path == old.path).unwrap_or(&new[0]);
    Err(format!(
        "{} would get a new value, and that of {} would be lost. Copy that from the cluster into the chart's \
         `values`, or {}",
        successor.shown(),
        old.shown(),
        successor.regenerate_hint()
    ))
}

fn cannot_change_message(entry: &Entry) -> String {
    format!(
        "{} has a generated part, and cannot take this change without regenerating that. Copy the generated part \
         from the cluster into the chart's `values`, or {}",
        entry.shown(),
        entry.regenerate_hint()
    )
}

fn misfit_message(entry: &Entry, relation: &str, other: &Entry) -> String {
    format!(
        "{} {relation} {}, which was generated earlier. Copy that value from the cluster into the chart's `values`, \
         or {}. If the chart looks it up, it is enough to plan with the permission to reveal it",
        entry.shown(),
        other.shown(),
        other.regenerate_hint()
    )
}

/// The member of the drawn values that has the digests.
pub(crate) const HELD: &str = "held";
/// The length of the shortest word that counts within a longer text.
const SHORTEST_WORD: usize = 8;

/// Short digests of texts, of their words, and of the texts that they encode.
#[derive(Default)]
pub(crate) struct Held(BTreeSet<String>);

impl Held {
    pub(crate) fn from_objects(objects: &[Json]) -> Self {
        let mut held = Self::default();
        for object in objects.iter().filter(|object| object["kind"] != "CustomResourceDefinition") {
            for_each_text(object, &mut |text| held.add(text));
        }
        held
    }

    pub(crate) fn parse(text: &str) -> Self {
        Self(text.split(' ').map(str::to_owned).collect())
    }

    pub(crate) fn into_text(self) -> String {
        Vec::from_iter(self.0).join(" ")
    }

    pub(super) fn add(&mut self, text: &str) {
        let words = text.split(|letter: char| !letter.is_alphanumeric() && letter != '-');
        self.0.extend(words.filter(|word| word.len() >= SHORTEST_WORD).chain([text]).map(digest));
        if let Some(inner) = decoded(text) {
            self.add(&inner);
        }
    }

    pub(super) fn has(&self, value: &str) -> bool {
        self.0.contains(&digest(value)) || decoded(value).is_some_and(|inner| self.has(&inner))
    }
}

fn digest(text: &str) -> String {
    sha256_hex(text.trim().as_bytes())[..10].to_owned()
}

#[cfg(test)]
mod tests {
    use super::super::pattern::tests::pattern;
    use super::*;

    /// The entry of a key of the Secret `db`. It is in the group of `a`, unless it is `c`.
    fn entry(key: &str, text: &str) -> Entry {
        Entry {
            key: key.to_owned(),
            kind: "Secret".to_owned(),
            namespace: "shop".to_owned(),
            name: "db".to_owned(),
            path: vec!["data".to_owned(), key.to_owned()],
            twins: usize::from(key.as_bytes()[0]),
            group: usize::from(key == "c"),
            pattern: Some(pattern(text)),
            ..Entry::default()
        }
    }

    fn requested(request: &str, entry: Entry) -> Entry {
        Entry { requests: vec![request.to_owned()], ..entry }
    }

    /// The candidates after an entry was applied with a value.
    fn applied(old: Entry, value: &str) -> Known {
        Known {
            stored: [(old.key.clone(), value.to_owned())].into(),
            earlier: vec![old],
            drawn: ["a", "b", "c"].map(|key| (key.to_owned(), "new".to_owned())).into(),
            ..Known::default()
        }
    }

    fn values(entries: &[Entry], known: &Known) -> Result<Vec<String>, String> {
        settle(entries, known).map(|settled| settled.values.into_values().collect())
    }

    #[test]
    fn an_edit_is_applied_or_refused() {
        let known = applied(entry("a", "x:***"), "x:old");
        assert_eq!(values(&[entry("a", "y:***")], &known).unwrap(), ["y:old"]);
        let longer = || entry("a", "x:****");
        let message = values(&[longer()], &known).unwrap_err();
        assert!(
            message.starts_with("`data.a` of Secret `db`") && message.contains("regenerate { [\"db/a\"]")
        );
        assert_eq!(values(&[requested("db=1", longer())], &known).unwrap(), ["new"]);
    }

    #[test]
    fn a_new_field_gets_a_value_only_if_that_fits_the_earlier_ones() {
        let own = entry("a", "***");
        let known = applied(own.clone(), "old");
        let with = |other: Entry| values(&[own.clone(), other], &known);
        assert_eq!(with(entry("c", "***")).unwrap(), ["old", "new"]);
        assert_eq!(with(Entry { twins: own.twins, ..entry("b", "***") }).unwrap(), ["old", "old"]);
        assert!(with(entry("b", "x:***")).unwrap_err().contains("would not fit `data.a` of Secret `db`"));
    }

    #[test]
    fn independent_values_are_not_tied_together() {
        let mut known = applied(entry("a", "***"), "old");
        known.earlier.push(entry("c", "***"));
        known.stored.insert("c".to_owned(), "two".to_owned());
        let tied = [entry("a", "***"), Entry { group: 0, ..entry("c", "***") }];
        assert!(values(&tied, &known).unwrap_err().contains("would have to fit `data.a`"));
    }

    #[test]
    fn an_applied_request_does_not_allow_a_rename() {
        let known = applied(requested("db=2", entry("a", "***")), "old");
        let message = values(&[requested("db=2", entry("b", "***"))], &known).unwrap_err();
        assert!(message.contains("would be lost") && message.contains("= \"3\""), "{message}");
        assert_eq!(values(&[requested("db=3", entry("b", "***"))], &known).unwrap(), ["new"]);
    }

    #[test]
    fn a_value_that_the_new_objects_still_have_is_not_lost() {
        let mut known = applied(entry("a", "********"), "0ldValue");
        assert!(values(&[entry("c", "***")], &known).is_err());
        let held = Held::from_objects(&[serde_json::json!({"args": ["--id=0ldValue"]})]);
        known.drawn.insert(HELD.to_owned(), held.into_text());
        assert_eq!(values(&[entry("c", "***")], &known).unwrap(), ["new"]);
    }

    #[test]
    fn an_item_keeps_its_value_when_it_moves() {
        let item = |key: &str, position: &str| Entry {
            kind: "Pod".to_owned(),
            path: vec!["args".to_owned(), position.to_owned()],
            ..entry(key, "--key=***")
        };
        assert_eq!(values(&[item("b", "1")], &applied(item("a", "0"), "--key=old")).unwrap(), ["--key=old"]);
    }

    #[test]
    fn an_annotation_restarts_its_pods_with_its_text() {
        let annotation = |text: &str, inputs: &str| Entry {
            nature: Nature::Restart,
            inputs: inputs.to_owned(),
            ..entry("a", text)
        };
        let known = applied(annotation("v1-***", "1"), "v1-old");
        let after = |text: &str, inputs: &str| values(&[annotation(text, inputs)], &known).unwrap().remove(0);
        assert_eq!(after("v1-***", "1"), "v1-old");
        assert!(after("v1-***", "2") != "v1-old" && pattern("v1-***").matches(&after("v1-***", "2")));
        assert!(pattern("v2-***").matches(&after("v2-***", "1")));
    }

    #[test]
    fn a_value_without_a_stored_pattern_must_show_that_it_fits() {
        let mut known = applied(Entry { pattern: None, ..entry("a", "*") }, "x/old");
        assert_eq!(values(&[entry("a", "x/***")], &known).unwrap(), ["x/old"]);
        for edited in ["y/***", "x/****"] {
            assert!(values(&[entry("a", edited)], &known).unwrap_err().contains("has a generated part"));
        }
        // The chart drew three letters then too, so the longer value was taken from a live object.
        assert!(values(&[entry("a", "***")], &known).is_err());
        known.were_drawn_sent = true;
        assert_eq!(values(&[entry("a", "***")], &known).unwrap(), ["x/old"]);
    }

    #[test]
    fn a_live_value_is_kept_only_if_the_chart_could_have_generated_it() {
        let live = |value: &str| Known {
            live: [("a".to_owned(), value.to_owned())].into(),
            drawn: [("a".to_owned(), "new".to_owned())].into(),
            ..Known::default()
        };
        let generated = || entry("a", "***");
        assert_eq!(values(&[requested("db=1", generated())], &live("old")).unwrap(), ["old"]);
        assert!(values(&[generated()], &live("given")).unwrap_err().contains("would not generate"));
        assert_eq!(values(&[requested("db=1", generated())], &live("given")).unwrap(), ["new"]);
        let foreign = Known { foreign: ["a".to_owned()].into(), ..live("given") };
        assert_eq!(values(&[generated()], &foreign).unwrap(), ["given"]);
        assert!(values(&[entry("a", "y:***")], &foreign).is_err());
    }
}
