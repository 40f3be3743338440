//! Compares the objects of the two tools. A field is generated if it differs between renderings of the same values.

use super::generated::Kept;
use super::words::{Words, words};
use crate::kubernetes::objects::{Key, Objects};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use serde_json::Value;
use std::collections::BTreeSet;
use std::fmt;

/// The starts of the stand-ins with which Formwork renders a chart. In a generated field, one would pass for random.
const STAND_INS: [&str; 4] = ["FormworkCopy", "FWSHA", "FWQUERY", "FWMARK"];

static ABSENT: Value = Value::Null;

/// The objects of both tools at one moment.
#[derive(Clone, Debug, Default)]
pub(super) struct Live {
    pub(super) helm: Objects,
    pub(super) formwork: Objects,
}

/// A field, or a whole object, in which Formwork's result is not Helm's.
#[derive(Debug)]
pub(super) struct Difference {
    /// The object and the field.
    pub(super) place: String,
    detail: String,
    /// Whether the field is generated or in a Secret, so that its right value depends on earlier steps.
    pub(super) has_history: bool,
}

impl fmt::Display for Difference {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}: {}", self.place, self.detail)
    }
}

/// Whether a step may give a generated field a new value.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Renewal {
    /// An edit or a new version renews none, although Helm may.
    Never,
    /// A refusal's `regenerate` may renew those that Helm renews.
    AsWithHelm,
}

/// The evidence on one step.
pub(super) struct Step<'a> {
    pub(super) before: &'a Live,
    pub(super) after: &'a Live,
    /// Renderings of the values after the step.
    pub(super) samples: &'a [Objects],
    /// The string that the step set or removed, of which a chart may store a hash.
    pub(super) edited: Option<&'a str>,
    pub(super) renewal: Renewal,
}

impl Step<'_> {
    pub(super) fn differences(&self) -> Vec<Difference> {
        let changes_configuration = (self.before.formwork.keys().chain(self.after.formwork.keys()))
            .filter(|key| key.kind == "ConfigMap" || key.kind == "Secret")
            .any(|key| object(&self.before.formwork, key) != object(&self.after.formwork, key));
        let cause = Cause { edited: self.edited, renewal: self.renewal, changes_configuration };
        let mut found = Vec::new();
        for key in self.after.helm.keys().chain(self.after.formwork.keys()).collect::<BTreeSet<_>>() {
            let field = Field {
                place: format!("{key} "),
                helm: object(&self.after.helm, key),
                formwork: object(&self.after.formwork, key),
                helm_before: object(&self.before.helm, key),
                formwork_before: object(&self.before.formwork, key),
                samples: self.samples.iter().map(|sample| object(sample, key)).collect(),
            };
            field.compare(cause, &mut found);
        }
        for place in Kept::between(self.before, self.after).only_helm {
            let detail = "only Helm has kept a generated value".to_owned();
            found.push(Difference { place, detail, has_history: true });
        }
        found
    }
}

/// The differences between two sets of objects, without regard to earlier steps.
pub(super) fn differences(helm: &Objects, formwork: &Objects, samples: &[Objects]) -> Vec<Difference> {
    let after = Live { helm: helm.clone(), formwork: formwork.clone() };
    Step { before: &Live::default(), after: &after, samples, edited: None, renewal: Renewal::Never }
        .differences()
}

/// Whether any string in a value has a word.
pub(super) fn has_word(value: &Value, word: &str) -> bool {
    match value {
        Value::String(text) => words(text).contains_key(word),
        Value::Array(items) => items.iter().any(|item| has_word(item, word)),
        Value::Object(members) => members.values().any(|member| has_word(member, word)),
        _ => false,
    }
}

fn object<'a>(objects: &'a Objects, key: &Key) -> &'a Value {
    objects.get(key).unwrap_or(&ABSENT)
}

/// The parts of a step that may change a generated value.
#[derive(Clone, Copy)]
struct Cause<'a> {
    edited: Option<&'a str>,
    renewal: Renewal,
    /// Whether one of Formwork's ConfigMaps or Secrets changed.
    changes_configuration: bool,
}

/// All versions of one field. An absent one is null.
struct Field<'a> {
    place: String,
    helm: &'a Value,
    formwork: &'a Value,
    helm_before: &'a Value,
    formwork_before: &'a Value,
    samples: Vec<&'a Value>,
}

impl<'a> Field<'a> {
    fn child(&self, index: impl serde_json::value::Index + fmt::Display + Copy) -> Self {
        let child = |value: &'a Value| value.get(index).unwrap_or(&ABSENT);
        Self {
            place: format!("{}/{index}", self.place),
            helm: child(self.helm),
            formwork: child(self.formwork),
            helm_before: child(self.helm_before),
            formwork_before: child(self.formwork_before),
            samples: self.samples.iter().copied().map(child).collect(),
        }
    }

    fn compare(&self, cause: Cause<'_>, found: &mut Vec<Difference>) {
        if self.helm == self.formwork {
            return;
        }
        let varies = self.samples.windows(2).any(|pair| pair[0] != pair[1]);
        let is_shuffled = varies && self.helm.is_array() && self.is_only_shuffled();
        if is_shuffled && sorted(self.helm) == sorted(self.formwork) {
            return;
        }
        let mut reason = None;
        match (self.helm, self.formwork) {
            (Value::Object(helm), Value::Object(formwork)) => {
                for name in helm.keys().chain(formwork.keys()).collect::<BTreeSet<_>>() {
                    self.child(name.as_str()).compare(cause, found);
                }
                return;
            }
            (Value::Array(helm), Value::Array(formwork)) if !is_shuffled && helm.len() == formwork.len() => {
                for index in 0..helm.len() {
                    self.child(index).compare(cause, found);
                }
                return;
            }
            (Value::Number(_), Value::Number(_)) if varies => return,
            (Value::String(_), Value::String(_)) if varies => {
                reason = self.fault_of_generated(cause);
                if reason.is_none() {
                    return;
                }
            }
            _ => {}
        }
        found.push(Difference {
            place: self.place.clone(),
            has_history: reason.is_some() || self.place.starts_with("Secret "),
            detail: format!(
                "{}Helm has {:.300}, Formwork {:.300}",
                reason.map_or_default(|reason| reason + "; "),
                self.helm.to_string(),
                self.formwork.to_string()
            ),
        });
    }

    fn is_only_shuffled(&self) -> bool {
        self.samples.windows(2).all(|pair| sorted(pair[0]) == sorted(pair[1]))
    }

    /// The reason that Formwork's version of a generated text is wrong.
    fn fault_of_generated(&self, cause: Cause<'_>) -> Option<String> {
        let helm = words_of(self.helm);
        let formwork = words_of(self.formwork);
        if formwork.keys().any(|word| has_stand_in(word)) {
            return Some("it has a stand-in".to_owned());
        }
        let samples: Vec<Words> = self.samples.iter().copied().map(words_of).collect();
        let helm_before = words_of(self.helm_before);
        let formwork_before = words_of(self.formwork_before);
        // A password that leaves the values may stay in the cluster, as the generated one.
        let was_generated = self.helm_before != self.formwork_before;
        let fixed_before =
            if was_generated { shared(&helm_before, &formwork_before) } else { BTreeSet::new() };
        for word in helm.keys().chain(fixed_before.iter().copied()) {
            let is_fixed = samples.iter().all(|sample| sample.get(word) == helm.get(word));
            if is_fixed && formwork.get(word) != helm.get(word) {
                return Some(format!("the fixed part `{word}` differs"));
            }
        }
        let length = |value: &Value| value.as_str().map(str::len);
        let is_resized = was_generated
            && length(self.helm) != length(self.helm_before)
            && self.samples.iter().all(|sample| length(sample) == length(self.helm));
        if is_resized && fixed_before == shared(&helm, &formwork) {
            return (length(self.formwork) != length(self.helm)).then(|| "the length differs".to_owned());
        }
        if let Some(password) = cause.edited {
            let is_hashed = has_hash_of(&helm, password);
            if is_hashed != has_hash_of(&formwork, password) {
                return Some(format!("only one is a hash of `{password}`"));
            }
            if is_hashed || has_hash_of(&formwork_before, password) {
                return None;
            }
        }
        if !was_generated || fixed_before != shared(&helm, &formwork) {
            return None;
        }
        let has_stayed = formwork == formwork_before;
        // A checksum in a pod template restarts the pods when the release's configuration changes.
        if cause.changes_configuration && self.place.contains("/template/metadata/annotations/") {
            return (has_stayed && helm != helm_before).then(|| "the pods do not restart".to_owned());
        }
        if cause.renewal == Renewal::AsWithHelm && helm != helm_before {
            return None;
        }
        (!has_stayed).then(|| "the generated value did not stay".to_owned())
    }
}

fn has_stand_in(word: &str) -> bool {
    let decoded = STANDARD_NO_PAD.decode(word).unwrap_or_default();
    let decoded = String::from_utf8_lossy(&decoded);
    STAND_INS.iter().any(|start| word.contains(*start) || decoded.contains(*start))
}

fn words_of(value: &Value) -> Words {
    words(value.as_str().unwrap_or_default())
}

fn shared<'a>(left: &'a Words, right: &Words) -> BTreeSet<&'a String> {
    left.keys().filter(|word| right.contains_key(*word)).collect()
}

fn has_hash_of(words: &Words, password: &str) -> bool {
    words.keys().any(|word| word.starts_with("$2a$") && bcrypt::verify(password, word).unwrap_or(false))
}

fn sorted(list: &Value) -> Vec<String> {
    let mut items: Vec<String> = list.as_array().into_iter().flatten().map(Value::to_string).collect();
    items.sort();
    items
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kubernetes::objects::keyed;
    use serde_json::json;

    fn secret(value: &Value) -> Objects {
        keyed(vec![json!({"kind": "Secret", "metadata": {"name": "a"}, "data": {"key": value}})])
    }

    /// Each pair is Helm's value and Formwork's.
    fn passes<T: Into<Value>>(before: [T; 2], after: [T; 2], samples: [T; 2]) -> bool {
        let objects = |values: [T; 2]| values.map(|value| secret(&value.into()));
        let live = |[helm, formwork]: [Objects; 2]| Live { helm, formwork };
        let step = Step {
            before: &live(objects(before)),
            after: &live(objects(after)),
            samples: &objects(samples),
            edited: Some("mark1x"),
            renewal: Renewal::Never,
        };
        step.differences().is_empty()
    }

    #[test]
    fn an_edit_beside_a_random_part_must_be_applied() {
        let before = ["u:AAA@db", "u:BBB@db"];
        let samples = ["u:CCC@other", "u:DDD@other"];
        assert!(passes(before, ["u:EEE@other", "u:BBB@other"], samples));
        assert!(!passes(before, ["u:EEE@other", "u:BBB@db"], samples));
        assert!(!passes(["v1-AAA", "v1-BBB"], ["v2-EEE", "v1-BBB"], ["v2-CCC", "v2-DDD"]));
        assert!(!passes(["AAA", "BBB"], ["EEEE", "BBB"], ["CCCC", "DDDD"]));
        assert!(!passes(["AAA a b", "BBB a b"], ["EEE a", "BBB a b"], ["CCC a", "DDD a"]));
        assert!(!passes(["AAA", "BBB"], ["EEEmark1x", "BBB"], ["CCCmark1x", "DDDmark1x"]));
    }

    #[test]
    fn a_generated_value_must_stay_and_any_other_must_be_equal() {
        assert!(passes(["AAA", "BBB"], ["EEE", "BBB"], ["CCC", "DDD"]));
        assert!(!passes(["AAA", "BBB"], ["EEE", "FFF"], ["CCC", "DDD"]));
        assert!(!passes(["AAA", "BBB"], ["CCC", "BBB"], ["CCC", "CCC"]));
    }

    #[test]
    fn a_stand_in_does_not_pass_for_a_random_value() {
        assert!(passes(["", ""], ["AAA", "BBB"], ["CCC", "DDD"]));
        assert!(!passes(["", ""], ["AAA", "FormworkCopy1"], ["CCC", "DDD"]));
    }

    #[test]
    fn a_random_order_excuses_only_the_order() {
        let samples = || [vec![1, 2], vec![2, 1]];
        assert!(passes(samples(), samples(), samples()));
        assert!(!passes(samples(), [vec![1, 2], vec![3, 1]], samples()));
        assert!(!passes(samples(), samples(), [vec![1, 2], vec![1, 2]]));
    }

    #[test]
    fn an_edit_inside_a_certificate_or_a_hash_must_be_applied() {
        let certificate = |content: &str| {
            let body = base64::engine::general_purpose::STANDARD.encode(content);
            format!(
                "-----BEGIN CERTIFICATE-----\n{}\n{}\n-----END CERTIFICATE-----\n",
                &body[..6],
                &body[6..]
            )
        };
        let before = || ["A old.host", "B old.host"].map(certificate);
        let samples = || ["C mark1x.host", "D mark1x.host"].map(certificate);
        assert!(passes(before(), ["E mark1x.host", "F mark1x.host"].map(certificate), samples()));
        assert!(!passes(before(), ["E mark1x.host", "B old.host"].map(certificate), samples()));

        let hash = |password: &str| {
            bcrypt::hash_with_result(password, 4).unwrap().format_for_version(bcrypt::Version::TwoA)
        };
        let new = || ["mark1x", "mark1x"].map(hash);
        assert!(passes(["old", "old"].map(hash), new(), new()));
        assert!(!passes(["old", "old"].map(hash), ["mark1x", "old"].map(hash), new()));
    }
}
