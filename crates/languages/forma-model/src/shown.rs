//! Formats the references that are embedded in strings for people: by name, in place of their base64 frames.

use crate::Annotations;
use crate::annotations::{Form, Step};
use crate::references::Envelope;
use base64::Engine as _;
use formwork_core_model::{Json, Path, Segment};
use serde::Deserialize as _;
use std::borrow::Cow;
use std::collections::BTreeMap;

/// The character that begins an embedded reference, as it is and as Pkl and JSON escape it.
const OPENINGS: [&str; 4] = ["\u{1e}", r"\u{1e}", r"\u001e", r"\u001E"];
/// The one that ends it.
const CLOSINGS: [&str; 4] = ["\u{1f}", r"\u{1f}", r"\u001f", r"\u001F"];
/// How the base64 of every JSON object with a member begins.
const ENCODED_OBJECT: &str = "ey";

/// A message with each embedded reference written `${stack/label.property}`. Anything else that is embedded may hold a
/// secret, and is written `${…}`.
pub fn without_encoding(text: &str) -> Cow<'_, str> {
    rewritten(text, &|reference| {
        let stack = reference.stack.as_ref().map_or_default(|stack| format!("{stack}/"));
        format!("{stack}{}{}", reference.label.as_deref().unwrap_or_default(), property(reference))
    })
}

/// The selector of a reference, such as `.arn`, followed by its JSON path. Empty if it has neither.
fn property(reference: &Envelope) -> String {
    let parts = [&reference.property, &reference.json].into_iter().flatten();
    parts.filter(|part| !part.is_empty()).flat_map(|part| [".", &**part]).collect()
}

/// Replaces each frame in `text` with `${…}`, filled in by `name` if the frame is a reference.
fn rewritten<'t>(text: &'t str, name: &dyn Fn(&Envelope) -> String) -> Cow<'t, str> {
    let mut shown = String::new();
    let mut done = 0;
    for (at, _) in text.match_indices(ENCODED_OBJECT) {
        let Some(opening) = OPENINGS.iter().find(|opening| at >= done && text[done..at].ends_with(**opening))
        else {
            continue;
        };
        let is_base64 = |letter: char| letter.is_ascii_alphanumeric() || "+/=".contains(letter);
        let end = text[at..].find(|letter| !is_base64(letter)).map_or(text.len(), |length| at + length);
        let bytes = base64::engine::general_purpose::STANDARD.decode(&text[at..end]).unwrap_or_default();
        let reference = serde_json::from_slice(&bytes).ok().and_then(|json: Json| Envelope::read(&json));
        let name = reference.map_or_else(|| "…".to_owned(), |reference| name(&reference));
        shown.push_str(&text[done..at - opening.len()]);
        // A document has a frame for each of its tokens, so collapse a run of them into one `${…}`.
        if name != "…" || !shown.ends_with("${…}") {
            shown.extend(["${", name.as_str(), "}"]);
        }
        // A message may have cut the string before the reference ends.
        done = end
            + CLOSINGS
                .iter()
                .find(|closing| text[end..].starts_with(**closing))
                .map_or(0, |closing| closing.len());
    }
    if done == 0 { Cow::Borrowed(text) } else { Cow::Owned(shown + &text[done..]) }
}

impl Annotations {
    /// The values that two versions of a row's metadata declare differently, by their paths: with or without `setOnce`
    /// or embedded references. The names of the resources referred to do not count, so a rename is no difference.
    pub fn changed_forms(metadata: [Option<&Json>; 2]) -> [Option<Json>; 2] {
        let annotations =
            metadata.map(|json| json.and_then(|json| Self::deserialize(json).ok()).unwrap_or_default());
        let [old, new] = annotations.each_ref().map(Self::forms);
        [(&old, &new), (&new, &old)].map(|(own, other)| {
            let changed = own.iter().filter(|(path, form)| {
                other.get(*path).map(|other_form| other_form.shape()) != Some(form.shape())
            });
            let shown: serde_json::Map<_, _> =
                changed.map(|(path, form)| (path.to_string(), form.shown())).collect();
            (!shown.is_empty()).then_some(Json::Object(shown))
        })
    }

    /// The declared form of each annotated value, by its path.
    fn forms(&self) -> BTreeMap<Path, &Form> {
        let segment = |step: &Step| match step {
            Step::Key(key) => Segment::Key(key.clone()),
            Step::Element(index, _) => Segment::Index(*index),
        };
        self.values.iter().map(|(steps, form)| (steps.iter().map(segment).collect(), form)).collect()
    }
}

impl Form {
    /// The form as a plan displays it: `setOnce`, or the string with its references named.
    fn shown(&self) -> Json {
        match self {
            Self::SetOnce => "setOnce".into(),
            Self::Embed(template) => without_encoding(template).into(),
        }
    }

    /// The form without the names of resources; `None` for `setOnce`.
    fn shape(&self) -> Option<Cow<'_, str>> {
        match self {
            Self::SetOnce => None,
            Self::Embed(template) => Some(rewritten(template, &property)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn encoded(value: &Json) -> String {
        base64::engine::general_purpose::STANDARD.encode(value.to_string())
    }

    fn reference(stack: &str, label: &str) -> String {
        encoded(&json!({ "$res": true, "$label": label, "$stack": stack, "$property": "path" }))
    }

    #[test]
    fn a_message_names_references_and_hides_all_else() {
        let frame = reference("s", "a");
        let secret = encoded(&json!({ "$call": "canary" }));
        for (opening, closing) in OPENINGS.iter().zip(CLOSINGS) {
            let text = format!(
                "key {opening}{frame}{closing}, {opening}{secret}{closing}, {opening}{}...",
                &frame[..9]
            );
            assert_eq!(without_encoding(&text), "key ${s/a.path}, ${…}, ${…}...");
        }
        assert_eq!(without_encoding("they \u{1e} eye"), "they \u{1e} eye");
    }

    #[test]
    fn a_rename_changes_no_form() {
        let metadata = |text: &str, stack: &str, label: &str| {
            let embed = format!("{text}\u{1e}{}\u{1f}", reference(stack, label));
            json!({ "Values": [[["content"], { "Embed": embed }], [["name"], "SetOnce"]] })
        };
        let before = metadata("x=", "s", "a");
        let changed = |after: Option<&Json>| Annotations::changed_forms([Some(&before), after]);
        assert_eq!(changed(Some(&metadata("x=", "other", "renamed"))), [None, None]);
        assert_eq!(
            changed(Some(&metadata("y=", "s", "a"))),
            [Some(json!({ "content": "x=${s/a.path}" })), Some(json!({ "content": "y=${s/a.path}" }))]
        );
        assert_eq!(changed(None), [Some(json!({ "content": "x=${s/a.path}", "name": "setOnce" })), None]);
    }
}
