//! Masks secrets in source text before it is shown in a diagnostic.

use formwork_core_model::{SourceFile, SourceMap};
use std::ops::Range;

/// Words that indicate a secret on the same line.
const SECRET_MARKERS: [&str; 7] =
    ["stringData", ".opaque", "SecretValue", "platform.Secret", "headers", "Authorization", "sensitive"];
/// The annotation of a secret variable.
const SENSITIVE: &str = ".Sensitive";
/// The settings that say which source a declaration is. They are used in the clear, and so cannot be secret.
const SOURCE_NAMES: [&str; 8] =
    ["chart", "label", "labelPrefix", "namespace", "path", "releaseName", "repoURL", "version"];
const FENCE: &str = "\"\"\"";

/// Masks likely secrets in files that could not be evaluated. It masks the quoted text on each line that mentions a
/// secret, and each multi-line string that starts or ends on such a line.
pub fn concealed(sources: SourceMap) -> SourceMap {
    let conceal = |file: SourceFile| {
        if !mentions_secret(&file.text) && !file.text.contains(SENSITIVE) {
            return file;
        }
        let mut text = file.text.to_string();
        blank_secret_defaults(&mut text);
        for range in logical_lines(&file.text) {
            if mentions_secret(&file.text[range.clone()]) {
                blank(&mut text, range);
            }
        }
        SourceFile::new(file.name, text)
    };
    SourceMap { files: sources.files.into_iter().map(conceal).collect(), root: sources.root }
}

/// Whether source text has a word that indicates a secret.
pub fn mentions_secret(text: &str) -> bool {
    SECRET_MARKERS.iter().any(|word| text.contains(word))
}

/// Masks the quoted text in the default of each secret variable.
pub(crate) fn blank_secret_defaults(text: &mut String) {
    if !text.contains(SENSITIVE) {
        return;
    }
    // Set from a `Sensitive` annotation until the line that holds the variable's default.
    let mut is_pending = false;
    for range in logical_lines(text) {
        let passage = text[range.clone()].trim();
        is_pending |= passage.contains(SENSITIVE);
        // The default is still to come after a trailing `=`, a comment, or an annotation on a line of its own.
        let is_open = passage.ends_with('=')
            || passage.starts_with("//")
            || passage.starts_with('@') && !passage.contains(':');
        if is_pending && !is_open {
            blank(text, range);
            is_pending = false;
        }
    }
}

/// The byte range of each line. The lines of a multi-line string count as one.
fn logical_lines(text: &str) -> Vec<Range<usize>> {
    let mut all = Vec::new();
    let mut start = 0;
    let mut end = 0;
    let mut within = false;
    for line in text.split_inclusive('\n') {
        end += line.len();
        within ^= line.matches(FENCE).count() % 2 == 1;
        if !within {
            all.push(start..end);
            start = end;
        }
    }
    if start < end {
        all.push(start..end);
    }
    all
}

/// Masks the quoted text in a range. The text keeps its length in bytes, so source locations stay valid.
pub fn blank(text: &mut String, range: Range<usize>) {
    let Some(inside) = text.get(range.clone()) else { return };
    // In raw, multi-line and interpolated strings a quote need not end the string, so all between the outer quotes is masked.
    let has_inner_quotes = ["#\"", FENCE, "\\("].iter().any(|mark| inside.contains(mark));
    let outer = if has_inner_quotes { inside.find('"').zip(inside.rfind('"')) } else { None };
    let mut quoted = false;
    let mut escaped = false;
    let blanked: String = inside
        .char_indices()
        .flat_map(|(at, letter)| {
            let is_quote = letter == '"' && !escaped;
            escaped = letter == '\\' && !escaped;
            quoted ^= is_quote;
            let is_between = outer.is_some_and(|(first, last)| first < at && at < last);
            let keeps = is_quote || !(quoted || is_between) || letter.is_whitespace();
            let (shown, times) = if keeps { (letter, 1) } else { ('*', letter.len_utf8()) };
            std::iter::repeat_n(shown, times)
        })
        .collect();
    text.replace_range(range, &blanked);
}

/// As [`blank`] for the declaration of a source, such as a chart, but leaves the settings that name it. Any of its
/// values may end up in a secret.
pub(crate) fn blank_source(text: &mut String, range: Range<usize>) {
    let Some(original) = text.get(range.clone()).map(str::to_owned) else { return };
    let mut start = range.start;
    blank(text, range);
    let mut depth = 0;
    for member in original.split_inclusive(['{', '}', ';', '\n']) {
        if depth == 1 && names_source(member) {
            text.replace_range(start..start + member.len(), member);
        }
        depth += i32::from(member.ends_with('{')) - i32::from(member.ends_with('}'));
        start += member.len();
    }
}

/// Whether a member sets one of the [`SOURCE_NAMES`] to a plain string. A URL with a login or a query is not plain.
fn names_source(member: &str) -> bool {
    let Some((name, value)) = member.trim_end_matches([';', '}']).split_once('=') else { return false };
    let literal = value.trim().strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
    SOURCE_NAMES.contains(&name.trim()) && literal.is_some_and(|literal| !literal.contains(['"', '@', '?']))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn drawn(text: &str) -> String {
        let sources = SourceMap { files: vec![SourceFile::new("a.pkl", text)], ..SourceMap::default() };
        concealed(sources).files[0].text.to_string()
    }

    #[test]
    fn what_is_secret_is_blank_and_nothing_else() {
        assert_eq!(
            drawn("name = \"n\"\npassword = formae.value(\"hunter2\").opaque.setOnc\n"),
            "name = \"n\"\npassword = formae.value(\"*******\").opaque.setOnc\n"
        );
        let text = "x = new SecretValue { text = \"ä\\\"b\" }";
        assert_eq!(drawn(text), "x = new SecretValue { text = \"*****\" }");
        assert_eq!(drawn("a = \"b\"\n"), "a = \"b\"\n");
    }

    #[test]
    fn a_source_keeps_its_names_and_none_of_its_values() {
        let source = r#"new Chart { label = "a"; values { label = "xx" }; repoURL = "u@h"; chart = "./c" }"#;
        let mut text = source.to_owned();
        blank_source(&mut text, 0..source.len());
        assert_eq!(text, source.replace("xx", "**").replace("u@h", "***"));
    }

    #[test]
    fn the_default_of_a_secret_variable_is_blank() {
        let text = "@formae.Sensitive\n@formae.Flag { name = \"p\" }\na: String =\n  \"one\"\nb: String = \"two\"\n\
                    @formae.Sensitive c: String = \"three\"\n";
        assert_eq!(drawn(text), text.replace("one", "***").replace("three", "*****"));
    }

    #[test]
    fn quotes_inside_a_string_do_not_end_its_mask() {
        for literal in [
            r##"#"{"password":"hunter2"}"#"##,
            "\"\"\"\n{\"password\": \"hunter2\"}\n\"\"\"",
            r#""a\(decode("hunter2"))""#,
        ] {
            let shown = drawn(&format!("a = formae.value({literal}).opaque\n"));
            assert!(!shown.contains("hunter2") && shown.contains("formae.value("), "{shown}");
        }
    }

    #[test]
    fn texts_of_several_lines_are_blank_as_a_whole() {
        let text = "a = \"b\"\nkey = formae.value(\"\"\"\n  one\n  two\n  \"\"\").opaque\nc = \"d\"\n";
        let shown = "a = \"b\"\nkey = formae.value(\"\"\"\n  ***\n  ***\n  \"\"\").opaque\nc = \"d\"\n";
        assert_eq!(drawn(text), shown);
        assert_eq!(drawn("a = \"\"\"\n  x\n"), "a = \"\"\"\n  x\n");
    }
}
