//! Finds product code that branches on the wording of a message, a hint or a note.
//!
//! Such code breaks silently when the text is reworded. An error must carry what its readers need as data: a code, a
//! variant or a detail.

/// The folders of the product.
const PRODUCT: [&str; 3] = ["crates/", "plugins/", "pkl/"];

/// The names of the fields and variables that hold text for people.
const TEXTS: [&str; 3] = ["message", "hint", "note"];

/// The calls that may stand between such a name and the test of its text.
const CONVERSIONS: [&str; 5] = ["()", ".as_str()", ".as_deref()", ".trim()", ".to_lowercase()"];

/// The tests of a text, each up to its argument.
const TESTS: [&str; 12] = [
    ".contains(",
    ".starts_with(",
    ".ends_with(",
    ".strip_prefix(",
    ".strip_suffix(",
    ".split_once(",
    ".rsplit_once(",
    ".split(",
    ".find(",
    ".replace(",
    "==",
    "!=",
];

/// The files that may read messages, each with the reason that there is no data to use.
const EXEMPT: &[(&str, &str)] = &[
    ("crates/api/src/known_refusal.rs", "released servers give these refusals no code"),
    (
        "crates/clients/client/src/forma/var_formats.rs",
        "it cuts quoted values out of messages, and chooses nothing by them",
    ),
    ("crates/core/deploy/src/consult/provider_checks.rs", "a plugin's problem is only a path and a sentence"),
    (
        "crates/core/deploy/src/rehearsal/mod.rs",
        "it puts a label in place of an id, and chooses nothing by it",
    ),
    ("crates/support/diagnostics/src/render.rs", "released servers repeat a note's list in the message"),
    ("crates/languages/forma/src/lower/thrown.rs", "Pkl's `throw` carries only a string"),
    (
        "crates/languages/forma/src/variables/examples.rs",
        "Pkl has one detail for a wrong class and a wrong choice",
    ),
    ("crates/hosting/plugin-host/src/hosted.rs", "tonic reports a timeout as a cancellation"),
    ("plugins/kubernetes/src/failure.rs", "the API server has one status for many causes"),
    ("plugins/postgres/src/failure.rs", "the server has one SQLSTATE for many causes"),
    ("plugins/terraform/src/bridge/existing.rs", "a data source reports a missing object only in words"),
    ("plugins/terraform/src/confinement.rs", "a provider's error is only a text, and it only adds a hint"),
    ("plugins/terraform/src/provider/process.rs", "gRPC has no status for a message that is too large"),
];

/// The lines of a file that test the words of a text, counted from 1, each with advice.
pub(crate) fn branches(file: &str, text: &str) -> Vec<(usize, String)> {
    if !is_product(file) || EXEMPT.iter().any(|(path, _)| file == *path) {
        return Vec::new();
    }
    // An inline test module may test wording.
    let code = text.split("\nmod tests {").next().unwrap_or_default();
    let mut findings = Vec::new();
    for name in TEXTS {
        for (start, _) in code.match_indices(name) {
            let before = &code[..start];
            let line = before.rsplit('\n').next().unwrap_or_default();
            let is_part_of_a_word = before.ends_with(char::is_alphanumeric);
            if !is_part_of_a_word && !line.contains("//") && tests_words(&code[start + name.len()..]) {
                let advice = "give the error a code, a variant or a detail, and test that";
                let number = before.matches('\n').count() + 1;
                findings.push((number, format!("this depends on the wording of a {name}: {advice}")));
            }
        }
    }
    findings.sort();
    findings
}

fn is_product(file: &str) -> bool {
    let is_test = file.contains("/tests/") || file.ends_with("tests.rs");
    crate::conventions::has_extension(file, &["rs"])
        && PRODUCT.iter().any(|folder| file.starts_with(folder))
        && file.contains("/src/")
        && !is_test
}

/// Whether the code after the name of a text compares it with literal words.
fn tests_words(mut code: &str) -> bool {
    // Skip conversions, then expect a test, then a string literal, which may be wrapped.
    while let Some(rest) = CONVERSIONS.iter().find_map(|call| code.trim_start().strip_prefix(call)) {
        code = rest;
    }
    let Some(argument) = TESTS.iter().find_map(|test| code.trim_start().strip_prefix(test)) else {
        return false;
    };
    let argument = ["&format!(", "Some("]
        .iter()
        .find_map(|wrapper| argument.trim_start().strip_prefix(wrapper))
        .unwrap_or(argument);
    let Some(literal) = argument.trim_start().strip_prefix('"') else { return false };
    let literal = literal.split('"').next().unwrap_or_default();
    // Placeholders, line breaks and punctuation are the form of a text, not its wording.
    let is_placeholder = literal.starts_with('{') && literal.ends_with('}') && !literal.contains(' ');
    !is_placeholder && literal.split(|letter: char| !letter.is_alphabetic()).any(|word| word.len() > 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(file: &str, text: &str) -> Vec<usize> {
        branches(file, text).into_iter().map(|(line, _)| line).collect()
    }

    #[test]
    fn a_test_of_a_messages_words_is_found() {
        for code in [
            r#"if error.message.contains("timed out") {"#,
            r#"status.message().starts_with("Cannot")"#,
            "error\n    .message\n    .strip_prefix(\"Duplicate \")",
            r#"hint.replace("take it off", "remove it")"#,
            r#"error.hint.as_deref() == Some("quote it")"#,
            r#"first_note.contains(&format!("unknown `{name}`"))"#,
        ] {
            assert_eq!(lines("crates/cli/src/main.rs", code).len(), 1, "{code}");
        }
    }

    #[test]
    fn other_uses_of_a_message_are_allowed() {
        for code in [
            r#"error.message.replace('\n', " ")"#,
            r#"error.message.split("\n\n")"#,
            r#"message.replace("{field}", name)"#,
            "other.message == error.message",
            "note.starts_with(Event::SHARED)",
            r#"// Not `message.contains("timed out")`."#,
            r#"footnote.contains("see also")"#,
            "#[cfg(test)]\nmod tests {\n    assert!(error.message.contains(\"timed out\"));",
        ] {
            assert_eq!(lines("crates/cli/src/main.rs", code), [0; 0], "{code}");
        }
    }

    #[test]
    fn only_the_product_is_checked() {
        let code = "\nmessage.contains(\"timed out\")";
        assert_eq!(lines("pkl/core/src/lib.rs", code), [2]);
        for file in ["crates/cli/tests/it/main.rs", "xtask/src/main.rs", "crates/api/src/known_refusal.rs"] {
            assert_eq!(lines(file, code), [0; 0], "{file}");
        }
    }

    #[test]
    fn every_exempt_path_exists() {
        for (path, _) in EXEMPT {
            assert!(crate::root().join(path).exists(), "{path}");
        }
    }
}
