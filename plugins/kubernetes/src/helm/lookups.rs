//! Finds the templates that call `lookup`, which finds nothing without a cluster.

use flate2::read::GzDecoder;
use std::collections::BTreeSet;
use std::fs;
use std::io::Read;
use std::path::Path;

/// The most bytes that are read of one file, or of one archive after decompression.
const LARGEST: u64 = 32 << 20;
/// The most parts of a path that is searched, through folders and archives.
const DEEPEST: usize = 10;
/// The most templates that the warning names.
const MOST_NAMED: usize = 3;

/// The warning about a chart, in a directory or an archive, that calls `lookup`. Helm has reported any unreadable file.
pub(super) fn warning(chart: &Path) -> Option<String> {
    let mut found = BTreeSet::new();
    if chart.is_dir() {
        search_path(chart, &[], &mut found);
    } else {
        search_archive(&mut fs::File::open(chart).ok()?, &[], &mut found);
    }
    let named: Vec<&str> = found.iter().take(MOST_NAMED).map(String::as_str).collect();
    let more = if found.len() > MOST_NAMED { " and more" } else { "" };
    (!found.is_empty()).then(|| {
        format!(
            "`lookup` always finds nothing, but is called in {}{more}. A random fallback is kept; set any other value \
             that it would copy in `values`",
            named.join(", ")
        )
    })
}

fn search_path(path: &Path, parts: &[String], found: &mut BTreeSet<String>) {
    if path.is_file() {
        if let Ok(mut file) = fs::File::open(path) {
            search_file(&mut file, parts, found);
        }
    } else if parts.len() < DEEPEST && parts.first().is_none_or(|it| it == "templates" || it == "charts") {
        for entry in fs::read_dir(path).into_iter().flatten().flatten() {
            let name = entry.file_name().to_string_lossy().into_owned();
            search_path(&entry.path(), &[parts, &[name]].concat(), found);
        }
    }
}

fn search_archive(bytes: &mut dyn Read, parts: &[String], found: &mut BTreeSet<String>) {
    let mut archive = tar::Archive::new(GzDecoder::new(bytes).take(LARGEST));
    for mut entry in archive.entries().into_iter().flatten().map_while(Result::ok) {
        let path = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        // The first folder has the chart's name.
        let inner: Vec<String> = path.split('/').skip(1).map(str::to_owned).collect();
        if !inner.is_empty() {
            search_file(&mut entry, &[parts, &inner].concat(), found);
        }
    }
}

fn search_file(bytes: &mut dyn Read, parts: &[String], found: &mut BTreeSet<String>) {
    let [.., folder, name] = parts else { return };
    if folder == "charts"
        && Path::new(name).extension().is_some_and(|it| it == "tgz")
        && parts.len() < DEEPEST
    {
        return search_archive(bytes, parts, found);
    }
    // A library defines far more than a chart uses, and the notes are not applied.
    let is_unused = name == "NOTES.txt" || parts[0] == "charts" && name.starts_with('_');
    let mut text = String::new();
    if !is_unused
        && parts.iter().any(|it| it == "templates")
        && bytes.take(LARGEST).read_to_string(&mut text).is_ok()
        && calls_lookup(&text)
    {
        found.insert(parts.join("/"));
    }
}

fn calls_lookup(template: &str) -> bool {
    if !template.contains("lookup") {
        return false;
    }
    let actions = template.split("{{").skip(1).filter_map(|it| it.split("}}").next());
    let code = actions.filter(|it| !it.trim_start_matches(['-', ' ']).starts_with("/*"));
    let outside_strings = code.flat_map(|it| it.split('"').step_by(2));
    outside_strings.flat_map(|it| it.split([' ', '\t', '\r', '\n', '(', '=', '|'])).any(|it| it == "lookup")
}

#[cfg(test)]
mod tests {
    use super::*;
    use flate2::{Compression, write::GzEncoder};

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
