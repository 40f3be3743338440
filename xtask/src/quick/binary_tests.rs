//! Selects the tests through the binary that `quick` runs: one for each feature, and those of changed files.

use crate::TaskError;
use crate::sources::Hashes;
use std::collections::BTreeSet;

/// The list of one test for each feature.
pub(super) const LIST: &str = "crates/cli/tests/quick.txt";
const SOURCES: &str = "crates/cli/tests/it/";

/// The tests, of `all`, that the text of [`LIST`] names. A name of no test is an error, so that a rename drops none.
pub(super) fn listed<'a>(list: &str, all: &'a BTreeSet<String>) -> Result<BTreeSet<&'a str>, TaskError> {
    let mut selected = BTreeSet::new();
    let mut unknown = Vec::new();
    for (number, name) in (1..).zip(list.lines().map(str::trim)) {
        if let Some(test) = all.get(name) {
            selected.insert(test.as_str());
        } else if !name.is_empty() && !name.starts_with('#') {
            unknown.push(format!(
                "{LIST}:{number}: there is no test `{name}`, or it is ignored: name another test of that feature"
            ));
        }
    }
    if unknown.is_empty() { Ok(selected) } else { Err(TaskError::Conventions(unknown)) }
}

/// The tests, of `all`, that are defined in a changed file.
pub(super) fn in_files<'a>(
    changed: &BTreeSet<String>,
    files: &Hashes,
    all: &'a BTreeSet<String>,
) -> BTreeSet<&'a str> {
    let is_changed = |test: &&str| file_of(test, files).is_some_and(|file| changed.contains(&file));
    all.iter().map(String::as_str).filter(is_changed).collect()
}

/// The file of the innermost module around a test that is not inline.
fn file_of(test: &str, files: &Hashes) -> Option<String> {
    let modules = test.rmatch_indices("::").map(|(end, _)| test[..end].replace("::", "/"));
    let mut candidates =
        modules.flat_map(|path| [format!("{SOURCES}{path}.rs"), format!("{SOURCES}{path}/mod.rs")]);
    candidates.find(|file| files.contains_key(file))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn all() -> BTreeSet<String> {
        ["drift::a", "drift::absorb::b", "drift::absorb::inline::c", "kill::d"].map(str::to_owned).into()
    }

    #[test]
    fn the_list_may_have_comments_and_blank_lines() {
        assert_eq!(
            listed("# Drift\r\ndrift::a\r\n\r\nkill::d ", &all()).unwrap(),
            ["drift::a", "kill::d"].into()
        );
    }

    #[test]
    fn a_listed_test_that_is_gone_is_an_error_with_its_line() {
        let error = listed("drift::a\ndrift::absorb\n", &all()).unwrap_err().to_string();
        assert!(error.contains("quick.txt:2: there is no test `drift::absorb`"), "{error}");
    }

    #[test]
    fn a_changed_file_selects_its_own_tests() {
        let all = all();
        let files = ["drift/absorb.rs", "drift/mod.rs", "common/mod.rs"];
        let files: Hashes = files.map(|file| (format!("{SOURCES}{file}"), String::new())).into();
        let of = |file: &str| in_files(&[format!("{SOURCES}{file}")].into(), &files, &all);
        assert_eq!(of("drift/absorb.rs"), ["drift::absorb::b", "drift::absorb::inline::c"].into());
        assert_eq!(of("drift/mod.rs"), ["drift::a"].into());
        assert!(of("common/mod.rs").is_empty());
    }
}
