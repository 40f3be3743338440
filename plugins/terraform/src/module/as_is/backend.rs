//! Removes the settings that say where and how a root stores its state. Nothing here does I/O.
//!
//! If one were missed, the program would ask for `init`, which is never run.

use crate::module::tokens::{Token, TokenKind, scan};
use formwork_model::Json;
use std::path::Path;

/// The blocks that say where, in a `terraform` block.
const BLOCKS: [&str; 3] = ["backend", "cloud", "state_store"];
/// The block that says how, and its parts for the root's own files.
const ENCRYPTION: &str = "encryption";
const OWN_FILES: [&str; 2] = ["state", "plan"];
/// Its part for `terraform_remote_state`.
pub(super) const OTHER_STATES: &str = "remote_state_data_sources";

/// The text of a configuration file without them. With `keeps_keys`, it can still decrypt other states. In the native
/// syntax every line keeps its number.
pub(super) fn removed(name: &str, text: &str, keeps_keys: bool) -> String {
    if Path::new(name).extension().is_some_and(|ending| ending == "json") {
        return removed_from_json(text, keeps_keys).unwrap_or_else(|| text.to_owned());
    }
    let tokens = scan(text);
    let mut unwanted = Vec::new();
    for (_, settings) in blocks(text, &tokens, 0, &["terraform"]) {
        unwanted.extend(blocks(text, &tokens, settings + 1, &BLOCKS));
        for (keyword, body) in blocks(text, &tokens, settings + 1, &[ENCRYPTION]) {
            if keeps_keys {
                unwanted.extend(blocks(text, &tokens, body + 1, &OWN_FILES));
            } else {
                unwanted.push((keyword, body));
            }
        }
    }
    without(text, &tokens, unwanted)
}

/// The body of an `encryption` block in either syntax, without the parts for the root's own files.
pub(super) fn only_keys(text: &str) -> String {
    if let Ok(mut body) = serde_json::from_str::<Json>(text) {
        remove_members(&mut body, &OWN_FILES);
        return body.to_string();
    }
    let tokens = scan(text);
    without(text, &tokens, blocks(text, &tokens, 0, &OWN_FILES))
}

/// A text with only the line ends of some of its [`blocks`].
fn without(text: &str, tokens: &[Token], mut unwanted: Vec<(usize, usize)>) -> String {
    unwanted.sort_unstable();
    let mut edited = text.to_owned();
    for (keyword, body) in unwanted.into_iter().rev() {
        let span = tokens[keyword].span.start..tokens[tokens[body].last].span.end;
        let line_ends = "\n".repeat(text[span.clone()].matches('\n').count());
        edited.replace_range(span, &line_ends);
    }
    edited
}

/// Whether a configuration file in either syntax has a `backend` or `cloud` block.
pub(super) fn is_declared(text: &str) -> bool {
    let kinds = ["backend", "cloud"];
    if let Ok(mut document) = serde_json::from_str::<Json>(text) {
        let settings = document.get_mut("terraform").map_or_default(bodies);
        return settings.iter().any(|body| kinds.into_iter().any(|kind| body.get(kind).is_some()));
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

fn removed_from_json(text: &str, keeps_keys: bool) -> Option<String> {
    let mut document: Json = serde_json::from_str(text).ok()?;
    let settings = document.get_mut("terraform")?;
    let mut has_any = remove_members(settings, &BLOCKS);
    if keeps_keys {
        for encryption in bodies(settings).iter_mut().filter_map(|body| body.get_mut(ENCRYPTION)) {
            has_any |= remove_members(encryption, &OWN_FILES);
        }
    } else {
        has_any |= remove_members(settings, &[ENCRYPTION]);
    }
    has_any.then(|| format!("{document:#}"))
}

/// The bodies of a block in the JSON syntax, which may be repeated.
fn bodies(block: &mut Json) -> &mut [Json] {
    match block {
        Json::Array(bodies) => bodies.as_mut_slice(),
        body => std::slice::from_mut(body),
    }
}

/// Removes members from each body of a block. Returns whether there were any.
fn remove_members(block: &mut Json, names: &[&str]) -> bool {
    let mut has_any = false;
    for body in bodies(block).iter_mut().filter_map(Json::as_object_mut) {
        for name in names {
            has_any |= body.shift_remove(*name).is_some();
        }
    }
    has_any
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_settings_of_the_state_are_removed() {
        let other = "resource \"a\" \"b\" {\n backend {}\n}\n";
        let text =
            format!("terraform {{\n backend \"s3\" {{\n key = \"}}\"\n }}\n cloud {{}}\n a = 1\n}}\n{other}");
        assert_eq!(removed("a.tf", &text, false), format!("terraform {{\n \n\n\n \n a = 1\n}}\n{other}"));
        let json = removed(
            "a.tf.json",
            r#"{"terraform": [{"backend": {"s3": {}}, "required_version": "1"}]}"#,
            false,
        );
        assert!(json.contains("required_version") && !json.contains("s3"));
    }

    #[test]
    fn the_keys_for_other_states_can_stay() {
        let keys = "method \"a\" \"b\" {}\nremote_state_data_sources {}\n";
        let body = format!("{keys}state {{ enforced = true }}\nplan {{}}\n");
        let block = |body: &str| format!("terraform {{\nencryption {{\n{body}}}\n}}\n");
        assert_eq!(only_keys(&body), format!("{keys}\n\n"));
        assert_eq!(removed("a.tf", &block(&body), true), block(&only_keys(&body)));
        assert!(!removed("a.tf", &block(&body), false).contains("method"));
        let json = r#"{"terraform": {"encryption": {"method": {}, "state": {}}}}"#;
        let edited = removed("a.tf.json", json, true);
        assert!(edited.contains("method") && !edited.contains("state"));
    }
}
