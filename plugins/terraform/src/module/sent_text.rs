//! The edits that sent code gets after those of [`rewrite`](super::rewrite). They add no line. Nothing here does I/O.

use super::tokens::{TokenKind, scan};
use formwork_model::Json;
use std::path::Path;

/// The text around a template that makes it an expression.
const TEMPLATE_START: &str = "<<FORMWORK_TEMPLATE\n";
const TEMPLATE_END: &str = "\nFORMWORK_TEMPLATE\n";

/// The edits for one run.
pub(super) struct SentEdits {
    /// The module's usual place, and the one that `path.module` names instead.
    pub(super) places: Option<(String, String)>,
    /// An expression for the path of a `fileset` whose arguments are in the list `given`.
    pub(super) checked_path: Option<String>,
}

impl SentEdits {
    /// The edited text of a configuration file.
    pub(super) fn of_file(&self, name: &str, text: &str) -> String {
        let is_json = Path::new(name).extension().is_some_and(|ending| ending == "json");
        if is_json { self.of_json(text) } else { self.of_native(text) }
    }

    /// The edited text of a template.
    pub(super) fn of_template(&self, text: &str) -> String {
        let edited = self.of_native(&format!("{TEMPLATE_START}{text}{TEMPLATE_END}"));
        let inner = edited.strip_prefix(TEMPLATE_START).and_then(|rest| rest.strip_suffix(TEMPLATE_END));
        inner.unwrap_or(text).to_owned()
    }

    /// In the JSON syntax, each string is a template.
    fn of_json(&self, mut rest: &str) -> String {
        let mut edited = String::new();
        while let Some(start) = rest.find('"') {
            let mut strings = serde_json::Deserializer::from_str(&rest[start..]).into_iter::<String>();
            let Some(Ok(template)) = strings.next() else { break };
            edited.push_str(&rest[..start]);
            edited.push_str(&Json::from(self.of_template(&template)).to_string());
            rest = &rest[start + strings.byte_offset()..];
        }
        edited + rest
    }

    fn of_native(&self, text: &str) -> String {
        let tokens = scan(text);
        let word =
            |at: usize| tokens.get(at).and_then(|token| text.get(token.span.clone())).unwrap_or_default();
        // The texts that go before and after tokens, by the tokens' indices.
        let mut before = vec![String::new(); tokens.len()];
        let mut after = before.clone();
        for (at, token) in tokens.iter().enumerate() {
            let start = text.get(..token.span.start).unwrap_or_default();
            // An attribute or a provider's function can have any name.
            if start.ends_with('.') || (start.ends_with("::") && !start.ends_with("core::")) {
                continue;
            }
            if let Some((usual, own)) = &self.places
                && [word(at), word(at + 1), word(at + 2)] == ["path", ".", "module"]
            {
                before[at].push_str("replace(");
                after[at + 2] = format!(", {}, {})", quoted(usual), quoted(own));
            }
            if let Some(path) = &self.checked_path
                && [word(at), word(at + 1)] == ["fileset", "("]
            {
                let close = tokens[at + 1].last;
                let last = (at..close).rfind(|index| tokens[*index].kind != TokenKind::LineEnd).unwrap_or(at);
                // The last argument may be a list that three dots expand.
                if word(last) == "." {
                    after[at + 1].push_str("[for given in [flatten([");
                    before[last - 2] = format!("])] : [{path}, given[1]]][0]");
                } else {
                    after[at + 1].push_str("[for given in [[");
                    before[close] = format!("]] : [{path}, given[1]]][0]...");
                }
            }
        }
        let mut edited = String::new();
        let mut copied = 0;
        for (at, token) in tokens.iter().enumerate() {
            for (position, added) in [(token.span.start, &before[at]), (token.span.end, &after[at])] {
                if let Some(kept) = text.get(copied..position) {
                    edited.push_str(kept);
                    edited.push_str(added);
                    copied = position;
                }
            }
        }
        edited + &text[copied..]
    }
}

/// A string in the native syntax.
pub(super) fn quoted(text: &str) -> String {
    formwork_hcl::literal_text(&text.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn edited(name: &str, text: &str) -> String {
        let places = Some(("a".to_owned(), "b".to_owned()));
        SentEdits { places, checked_path: Some("CHECK".to_owned()) }.of_file(name, text)
    }

    #[test]
    fn edits_nest_and_keep_an_expanded_list() {
        assert_eq!(
            edited("main.tf", "fileset(path.module, path.module)"),
            r#"fileset([for given in [[replace(path.module, "a", "b"), replace(path.module, "a", "b")]] : [CHECK, given[1]]][0]...)"#
        );
        assert_eq!(
            edited("main.tf", "fileset(both...)"),
            "fileset([for given in [flatten([both])] : [CHECK, given[1]]][0]...)"
        );
    }

    #[test]
    fn only_expressions_are_edited() {
        let text = r#"a = [var.path.module, "path.module", provider::b::fileset(c)] # fileset(d)"#;
        assert_eq!(edited("main.tf", text), text);
        assert_eq!(
            edited("main.tf.json", r#"{"path.module": "\"${path.module}"}"#),
            r#"{"path.module": "\"${replace(path.module, \"a\", \"b\")}"}"#
        );
    }
}
