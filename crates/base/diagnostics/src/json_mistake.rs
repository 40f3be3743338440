//! Names the mistakes that people make in JSON files, for parsers that report only a position.

use formwork_rules::{FENCE_HINT, is_pasted_space};

const QUOTES_HINT: &str = "JSON strings need straight double quotes";
const SPACE_HINT: &str = "remove the no-break space or invisible character";

/// Whether the [`json_mistake`] at a place is one of pasted text, which `pasted_text_hint` would name a second time.
pub fn is_pasted_json_mistake(text: &str, line: usize, column: usize) -> bool {
    matches!(json_mistake(text, line, column), Some(QUOTES_HINT | SPACE_HINT | FENCE_HINT))
}

/// Returns the cause of a syntax error at a line and byte column (both from 1), if it is a common one. The result
/// quotes nothing of the text, which may hold secrets.
pub fn json_mistake(text: &str, line: usize, column: usize) -> Option<&'static str> {
    if text.trim().is_empty() {
        return Some("the file is empty; an empty object is `{}`");
    }
    let start: usize = text.split_inclusive('\n').take(line.saturating_sub(1)).map(str::len).sum();
    let at = (start + column.saturating_sub(1)).min(text.len());
    let (before, rest) = (0..=at).rev().find_map(|at| text.split_at_checked(at))?;
    if before.ends_with('\\') {
        return Some("a backslash in a string must be doubled");
    }
    match rest.chars().next()? {
        '/' | '#' => Some("JSON has no comments"),
        '}' | ']' if before.trim_end().ends_with(',') => Some("remove the comma before the closing bracket"),
        '\'' | '‘' | '’' | '“' | '”' | '„' => Some(QUOTES_HINT),
        '`' if rest.starts_with("```") => Some(FENCE_HINT),
        space if is_pasted_space(space) => Some(SPACE_HINT),
        _ if rest.starts_with("NaN") || rest.starts_with("Infinity") => {
            Some("JSON has no `NaN` or `Infinity`")
        }
        _ => text.lines().any(|line| line.starts_with("```")).then_some(FENCE_HINT),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mistake(text: &str) -> Option<&'static str> {
        let error = serde_json::from_str::<serde_json::Value>(text).expect_err("not JSON");
        json_mistake(text, error.line(), error.column())
    }

    #[test]
    fn common_mistakes_are_named() {
        for (text, cause) in [
            ("", "empty"),
            ("// production\n{}", "comments"),
            ("{\r\n  \"é\": 1 # one\r\n}", "comments"),
            ("{\n  \"a\": [1,\n  ]\n}", "comma"),
            ("{\"a\": 1,}", "comma"),
            ("{'a': 1}", "double quotes"),
            ("{\"a\": “b”}", "double quotes"),
            ("{\"a\":\u{a0}1}", "no-break space"),
            ("```json\n{}\n```", "Markdown"),
            ("{\"a\": NaN}", "NaN"),
            (r#"{"a": "C:\Users"}"#, "backslash"),
        ] {
            assert!(mistake(text).is_some_and(|found| found.contains(cause)), "{text}: {:?}", mistake(text));
        }
    }

    #[test]
    fn no_cause_is_invented_for_other_errors() {
        assert_eq!(mistake("{\"a\" 1}"), None);
        assert_eq!(json_mistake("{é", 9, 9), None);
    }
}
