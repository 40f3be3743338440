//! Finds the texts that a call's source has in the clear. A secret may be an ordinary word, such as the user name `postgres`,
//! and the host name `shop-postgres` in the code is no copy of it. Nothing here does I/O.

use super::call::{Call, INPUTS};
use super::root::Module;
use super::tokens::{TokenKind, scan};
use crate::json::numbers_and_texts;
use crate::secrets::Secrets;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_model::{Json, Path, as_text};
use formwork_secret::{MIN_SECRET_BYTES, for_each_text, has_secret_form, may_be_word, repeats_secret};
use std::collections::BTreeSet;

/// Those of [`all`] that are long enough to contain a secret which is searched for.
pub(super) fn searchable(module: &Module, call: &Call, secrets: &Secrets) -> Vec<String> {
    let found = all(module, call, secrets);
    found.into_iter().filter(|text| text.len() >= MIN_SECRET_BYTES && !has_secret_form(text)).collect()
}

/// The literal texts and whole numbers in a module's code, and in its call's public inputs and variable files.
pub(super) fn all(module: &Module, call: &Call, secrets: &Secrets) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    for source in &module.sources {
        if source.name.rsplit('.').next() == Some("json") {
            found.extend(json_literals(&source.text));
        } else {
            found.extend(literals(&source.text));
        }
    }
    for (name, value) in call.properties[INPUTS[0]].as_object().into_iter().flatten() {
        if !call.is_secret_at(&Path::of([INPUTS[0], name])) {
            found.extend(numbers_and_texts(value).into_iter().map(as_text));
        }
    }
    // A variable file often has credentials that are not declared as sensitive, so only ordinary words in it are exempt.
    let has_only_words = |text: &String| {
        let mut inside = secrets.texts().filter(|secret| repeats_secret(text, secret)).peekable();
        inside.peek().is_some() && inside.all(|secret| may_be_word(secret) && secret != text)
    };
    for encoded in call.properties["variableFiles"].as_object().into_iter().flat_map(serde_json::Map::values)
    {
        let file = STANDARD.decode(encoded.as_str().unwrap_or_default()).unwrap_or_default();
        found.extend(literals(&String::from_utf8_lossy(&file)).into_iter().filter(has_only_words));
    }
    found
}

/// The whole numbers and the literal parts of the strings in a file, apart from the labels of blocks and the values that it declares as sensitive.
fn literals(text: &str) -> Vec<String> {
    let tokens = scan(text);
    let word = |at: usize| tokens.get(at).and_then(|token| text.get(token.span.clone())).unwrap_or_default();
    let mut found = Vec::new();
    // For each open bracket or string, its opening token.
    let mut open: Vec<&str> = Vec::new();
    let mut at = 0;
    while at < tokens.len() {
        let is_label = open.is_empty() && word(at) == "\"" && word(at.wrapping_sub(1)) != "=";
        let is_marked = word(at) == "(" && word(at.wrapping_sub(1)) == "sensitive";
        let declares_secret = open.is_empty()
            && word(at) == "{"
            && (0..at).rev().take_while(|before| tokens[*before].kind != TokenKind::LineEnd).last().map(word)
                == Some("variable")
            && (at..tokens[at].last).any(|inner| matches!(word(inner), "sensitive" | "ephemeral"));
        if is_label || is_marked || declares_secret {
            at = tokens[at].last;
        } else if tokens[at].kind == TokenKind::Open {
            open.push(word(at));
        } else if tokens[at].kind == TokenKind::Close {
            open.pop();
        } else if word(at).parse::<i64>().is_ok() {
            found.push(word(at).to_owned());
        }
        let after = tokens.get(at + 1).and_then(|next| text.get(tokens[at].span.end..next.span.start));
        match (open.last(), after) {
            (Some(&"\""), Some(quoted)) => found.extend(between_escapes(quoted)),
            (Some(start), Some(lines)) if start.starts_with("<<") => {
                found.extend(lines.lines().map(|line| line.trim().to_owned()));
            }
            _ => {}
        }
        at += 1;
    }
    found
}

/// The parts of a quoted string between its escape sequences.
fn between_escapes(quoted: &str) -> impl Iterator<Item = String> {
    quoted.split('\\').enumerate().map(|(index, part)| part.chars().skip(usize::from(index > 0)).collect())
}

/// The parts of the strings in a file of the JSON syntax that lie around their interpolations. Its variables are left out.
fn json_literals(text: &str) -> Vec<String> {
    let document: Json = serde_json::from_str(text).unwrap_or_default();
    let mut found = Vec::new();
    for (_, blocks) in
        document.as_object().into_iter().flatten().filter(|(keyword, _)| *keyword != "variable")
    {
        for_each_text(blocks, &mut |template| {
            found.extend(template.split("${").next().map(str::to_owned));
            found.extend(template.rsplit('}').next().map(str::to_owned));
        });
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_comments_and_sensitive_values_are_not_in_the_clear() {
        let text = r#"# "comment"
variable "user" {
  default   = "hidden"
  sensitive = true
}
variable "host" { default = "db" }
resource "a_b" "label" {
  url  = "tcp://${lower("Host")}:1\nnext"
  key  = sensitive(["hidden", 4711])
  port = 22
  text = <<-E
    line ${var.user}
  E
}
"#;
        let mut found = literals(text);
        found.retain(|part| !part.is_empty());
        assert_eq!(found, ["db", "tcp://", "Host", ":1", "next", "22", "line"]);
    }
}
