//! Removes the settings that say where and how a root stores its state. Nothing here does I/O.
//!
//! If one were missed, the program would ask for `init`, which is never run.

use crate::module::tokens::{Token, TokenKind, scan};
use formwork_model::Json;
use std::path::Path;

/// The blocks with those settings, in a `terraform` block.
const BLOCKS: [&str; 4] = ["backend", "cloud", "state_store", "encryption"];

/// The text of a configuration file without them. In the native syntax every line keeps its number.
pub(super) fn removed(name: &str, text: &str) -> String {
    if Path::new(name).extension().is_some_and(|ending| ending == "json") {
        return removed_from_json(text).unwrap_or_else(|| text.to_owned());
    }
    let tokens = scan(text);
    let mut edited = text.to_owned();
    for (_, settings) in blocks(text, &tokens, 0, &["terraform"]).into_iter().rev() {
        for (keyword, body) in blocks(text, &tokens, settings + 1, &BLOCKS).into_iter().rev() {
            let span = tokens[keyword].span.start..tokens[tokens[body].last].span.end;
            let line_ends = "\n".repeat(text[span.clone()].matches('\n').count());
            edited.replace_range(span, &line_ends);
        }
    }
    edited
}

/// Whether a configuration file in either syntax has a `backend` or `cloud` block.
pub(super) fn is_declared(text: &str) -> bool {
    let kinds = ["backend", "cloud"];
    if let Ok(document) = serde_json::from_str::<Json>(text) {
        let bodies = match &document["terraform"] {
            Json::Array(bodies) => bodies.as_slice(),
            body => std::slice::from_ref(body),
        };
        return bodies.iter().any(|body| kinds.into_iter().any(|kind| body.get(kind).is_some()));
    }
    let tokens = scan(text);
    let settings = blocks(text, &tokens, 0, &["terraform"]);
    settings.into_iter().any(|(_, body)| !blocks(text, &tokens, body + 1, &kinds).is_empty())
}

/// The blocks of some kinds in the body that starts at a token, as the indices of their keywords and opening braces.
fn blocks(text: &str, tokens: &[Token], mut index: usize, kinds: &[&str]) -> Vec<(usize, usize)> {
    let word = |at: usize| text.get(tokens[at].span.clone()).unwrap_or_default();
    let mut found = Vec::new();
    let mut line_start = index;
    while let Some(token) = tokens.get(index).filter(|token| token.kind != TokenKind::Close) {
        if word(index) == "{" && kinds.contains(&word(line_start)) {
            found.push((line_start, index));
        }
        if token.kind == TokenKind::LineEnd || word(index) == "{" {
            line_start = token.last + 1;
        }
        index = token.last + 1;
    }
    found
}

fn removed_from_json(text: &str) -> Option<String> {
    let mut document: Json = serde_json::from_str(text).ok()?;
    let bodies = match document.get_mut("terraform")? {
        Json::Array(bodies) => bodies.as_mut_slice(),
        body => std::slice::from_mut(body),
    };
    let mut has_any = false;
    for body in bodies.iter_mut().filter_map(Json::as_object_mut) {
        for kind in BLOCKS {
            has_any |= body.shift_remove(kind).is_some();
        }
    }
    has_any.then(|| format!("{document:#}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_settings_of_the_state_are_removed() {
        let other = "resource \"a\" \"b\" {\n backend {}\n}\n";
        let text =
            format!("terraform {{\n backend \"s3\" {{\n key = \"}}\"\n }}\n cloud {{}}\n a = 1\n}}\n{other}");
        assert_eq!(removed("a.tf", &text), format!("terraform {{\n \n\n\n \n a = 1\n}}\n{other}"));
        let json =
            removed("a.tf.json", r#"{"terraform": [{"backend": {"s3": {}}, "required_version": "1"}]}"#);
        assert!(json.contains("required_version") && !json.contains("s3"));
    }
}
