//! Finds the templates that call `lookup`, which finds nothing without a cluster.

use super::texts::{Texts, is_template};
use std::collections::BTreeSet;
use std::path::Path;

/// The most templates that the warning names.
const MAX_NAMED: usize = 3;

/// The warning about a chart, in a directory or an archive, that calls `lookup`.
pub(super) fn warning(chart: &Path) -> Option<String> {
    let texts = Texts::read(chart);
    let calling = texts.files.iter().filter(|(parts, text)| is_used(parts) && calls_lookup(text));
    let found: BTreeSet<String> = calling.map(|(parts, _)| parts.join("/")).collect();
    let named: Vec<&str> = found.iter().take(MAX_NAMED).map(String::as_str).collect();
    let more = if found.len() > MAX_NAMED { " and more" } else { "" };
    (!found.is_empty()).then(|| {
        format!(
            "`lookup` always finds nothing, but is called in {}{more}. A random fallback is kept; set any other value \
             that it would copy in `values`",
            named.join(", ")
        )
    })
}

/// Whether a file is a template that counts. A library defines far more than a chart uses, and the notes are not
/// applied.
fn is_used(parts: &[String]) -> bool {
    let [first, .., name] = parts else { return false };
    let is_unused = name == "NOTES.txt" || first == "charts" && name.starts_with('_');
    is_template(parts) && !is_unused
}

/// Whether the word `lookup` occurs in a template's `{{ … }}` actions, outside comments and strings.
fn calls_lookup(template: &str) -> bool {
    if !template.contains("lookup") {
        return false;
    }
    let actions = template.split("{{").skip(1).filter_map(|rest| rest.split("}}").next());
    let code = actions.filter(|action| !action.trim_start_matches(['-', ' ']).starts_with("/*"));
    let outside_strings = code.flat_map(|action| action.split('"').step_by(2));
    outside_strings
        .flat_map(|text| text.split([' ', '\t', '\r', '\n', '(', '=', '|']))
        .any(|word| word == "lookup")
}

#[cfg(test)]
mod tests {
    use super::*;
    use flate2::{Compression, write::GzEncoder};
    use std::fs;

    const CALL: &str = r#"{{- $old := (lookup "v1" "Secret" "a" "b").data }}"#;

    #[test]
    fn only_a_call_counts() {
        assert!(calls_lookup(CALL));
        assert!(!calls_lookup(
            r#"# lookup {{ .Values.lookup }} {{- /* a lookup */}} {{ fail "no lookup here" }}"#
        ));
    }

    #[test]
    fn templates_are_searched_in_folders_archives_and_subcharts() {
        let directory = tempfile::tempdir().unwrap();
        let write = |name: &str, bytes: &[u8]| {
            let path = directory.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, bytes).unwrap();
        };
        for name in
            ["db/templates/a.yaml", "db/templates/_lib.tpl", "db/README.md", "shop/templates/NOTES.txt"]
        {
            write(name, CALL.as_bytes());
        }
        let shop = directory.path().join("shop");
        assert_eq!(warning(&shop), None);
        let mut archive = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::fast()));
        archive.append_dir_all("db", directory.path().join("db")).unwrap();
        write("shop/charts/db.tgz", &archive.into_inner().unwrap().finish().unwrap());
        write("shop/templates/b.yaml", CALL.as_bytes());
        assert!(warning(&shop).unwrap().contains("in charts/db.tgz/templates/a.yaml, templates/b.yaml. "));
        assert!(
            warning(&shop.join("charts/db.tgz"))
                .unwrap()
                .contains("in templates/_lib.tpl, templates/a.yaml. ")
        );
    }
}
