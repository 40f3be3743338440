//! Decides whether a plan of a root module makes the approved edits to its code, after other edits were applied.

mod lines;

use formwork_core_model::group::{CodeChange, CodePart, CodeSummary, LINE_DIGEST_LENGTH};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The differences between the applied code of a root and that of a plan. It has digests in place of the code.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct CodeEdits {
    /// By the names of the parts that differ.
    edits: BTreeMap<String, Edit>,
    /// The whole applied code. Only the later of two plans needs it, so a review does not store it.
    #[serde(skip)]
    applied: CodeSummary,
}

/// The two versions of a part; `None` if it does not exist.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Edit {
    before: Option<CodePart>,
    after: Option<CodePart>,
}

impl CodeEdits {
    pub(crate) fn from_change(CodeChange { applied, declared }: &CodeChange) -> Self {
        let mut edits = BTreeMap::new();
        for name in applied.keys().chain(declared.keys()) {
            let before = applied.get(name);
            let after = declared.get(name);
            if !is_same(before, after) {
                edits.insert(name.clone(), Edit { before: before.cloned(), after: after.cloned() });
            }
        }
        Self { edits, applied: applied.clone() }
    }

    /// Describes the first difference of `planned` from these approved edits of the root with a label.
    pub(crate) fn first_difference(&self, planned: &Self, label: &str) -> Option<String> {
        if let Some(name) = planned.edits.keys().find(|name| !self.edits.contains_key(*name)) {
            return Some(format!("it also changes {name} of `{label}`"));
        }
        for (name, approved) in &self.edits {
            let applied = planned.applied.get(name);
            let edit = planned.edits.get(name);
            if !approved.turns(applied, edit.map_or(applied, |edit| edit.after.as_ref())) {
                return Some(match edit {
                    None => format!("it does not change {name} of `{label}`"),
                    Some(_) => format!("it changes {name} of `{label}` in another way"),
                });
            }
        }
        None
    }
}

impl Edit {
    /// Whether making this edit to the version `applied` gives `declared`.
    fn turns(&self, applied: Option<&CodePart>, declared: Option<&CodePart>) -> bool {
        let before = self.before.as_ref();
        let after = self.after.as_ref();
        // A plan that was made between another merge and its apply has that merge's edits too.
        if is_same(applied, before) || is_same(applied, after) {
            return is_same(declared, after);
        }
        match [before, after, applied, declared].map(line_digests) {
            [Some(before), Some(after), Some(applied), Some(declared)] => lines::is_merge(
                &lines::Versions { base: &before, approved: &after, applied: &applied },
                &declared,
            ),
            _ => false,
        }
    }
}

fn is_same(left: Option<&CodePart>, right: Option<&CodePart>) -> bool {
    left.map(|part| &part.digest) == right.map(|part| &part.digest)
}

fn line_digests(part: Option<&CodePart>) -> Option<Vec<&[u8]>> {
    Some(part?.lines.as_ref()?.as_bytes().chunks(LINE_DIGEST_LENGTH).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Code in which `a:xy` is the part `a` with the lines `x` and `y`, and `a=1` is a part without lines.
    fn code(text: &str) -> CodeSummary {
        let part = |word: &str| {
            let (name, content) = word.split_once([':', '=']).unwrap();
            let lines = content.chars().map(|line| line.to_string().repeat(LINE_DIGEST_LENGTH));
            let part =
                CodePart { digest: content.to_owned(), lines: word.contains(':').then(|| lines.collect()) };
            (name.to_owned(), part)
        };
        text.split_whitespace().map(part).collect()
    }

    fn difference(approved: [&str; 2], planned: [&str; 2]) -> Option<String> {
        let edits = |[applied, declared]: [&str; 2]| {
            CodeEdits::from_change(&CodeChange { applied: code(applied), declared: code(declared) })
        };
        let stored: CodeEdits = serde_json::from_value(serde_json::json!(edits(approved))).unwrap();
        stored.first_difference(&edits(planned), "root")
    }

    #[test]
    fn edits_survive_those_of_other_parts_and_other_lines() {
        assert_eq!(difference(["a=1 b=1", "a=2 b=1"], ["a=1 b=2 c=1", "a=2 b=2 c=1"]), None);
        assert_eq!(difference(["a:xy", "a:Xy"], ["a:xY", "a:XY"]), None);
        assert_eq!(difference(["a=1", "b=1"], ["a=1 c=1", "b=1 c=1"]), None);
    }

    #[test]
    fn an_approved_edit_may_be_applied_already() {
        assert_eq!(difference(["a=1 b=1", "a=2 b=2"], ["a=2 b=1", "a=2 b=2"]), None);
    }

    #[test]
    fn no_edit_may_be_added_dropped_or_altered() {
        for (planned, expected) in [
            (["a=1 b=2", "a=2 b=1"], "it also changes b of `root`"),
            (["a=1 b=1", "a=2"], "it also changes b of `root`"),
            (["a=1 b=1", "a=2 b=1 c=1"], "it also changes c of `root`"),
            (["a=1 b=1", "a=1 b=1"], "it does not change a of `root`"),
            (["a=1 b=1", "a=3 b=1"], "it changes a of `root` in another way"),
            (["a=3 b=1", "a=2 b=1"], "it changes a of `root` in another way"),
        ] {
            assert_eq!(difference(["a=1 b=1", "a=2 b=1"], planned).as_deref(), Some(expected));
        }
    }
}
