//! Names the files in which a module differs from the one that its call last ran.

use super::manifest::LEFT_OUT_FILE;
use super::root::Module;
use super::workspace::is_configuration;
use formwork_hcl::{Links, Package};
use formwork_model::sha256_hex;
use std::collections::{BTreeMap, BTreeSet};

/// The most files that a plan names.
const MAX_NAMED: usize = 100;

/// A digest of each file of a module, by its path in the package.
pub(super) type FileDigests = BTreeMap<String, String>;

/// The digests of a module that is local or was sent. Any other has none: its version says what it is.
pub(super) fn digests(module: &Module) -> FileDigests {
    if module.sent.is_none() && !module.manifest.source.starts_with(['.', '/']) {
        return FileDigests::new();
    }
    let files = Package::read(&module.files, Links::Inside).unwrap_or_default().files;
    let mut digests = FileDigests::new();
    for (path, file) in files {
        let kind = if file.is_program { "x" } else { "" };
        digests.insert(path, format!("{:.32}{kind}", sha256_hex(&file.content)));
    }
    digests
}

/// The sentence of a plan about a module that has another checksum than before. `before` is empty if it is not known.
pub(super) fn describe(module: &Module, before: &FileDigests) -> Option<String> {
    if before.is_empty() && module.sent.is_none() {
        return None;
    }
    let after = digests(module);
    let listed = differences(before, &after);
    if after.is_empty() || listed.is_empty() {
        return None;
    }
    let origin = if module.sent.is_some() { ", and was sent by a caller" } else { "" };
    let state = if before.is_empty() { "is new" } else { "has changed" };
    Some(format!("the module's code {state}{origin}: {listed}"))
}

/// Lists the user's files that differ. The module's own come first, and among those its configuration.
fn differences(before: &FileDigests, after: &FileDigests) -> String {
    let paths: BTreeSet<&String> = before.keys().chain(after.keys()).collect();
    let is_edited = |path: &&String| before.get(*path) != after.get(*path) && !path.ends_with(LEFT_OUT_FILE);
    let mut paths: Vec<&String> = paths.into_iter().filter(is_edited).collect();
    paths.sort_by_key(|path| (!path.starts_with("main/"), !is_configuration(path)));

    let mut named = Vec::new();
    for path in paths.iter().take(MAX_NAMED) {
        let verb = match (before.contains_key(*path), after.contains_key(*path)) {
            (false, _) => "added",
            (_, false) => "removed",
            _ => "edited",
        };
        named.push(match path.split_once('/') {
            Some(("main", own)) => format!("{verb} `{own}`"),
            Some((_, other)) => format!("{verb} `{other}` of a remote module"),
            None => format!("{verb} `{path}`"),
        });
    }
    if paths.len() > MAX_NAMED {
        named.push(format!("and {} more", paths.len() - MAX_NAMED));
    }
    named.join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_list_of_left_out_files_is_no_edit() {
        let after = FileDigests::from([(format!("main/{LEFT_OUT_FILE}"), "1".to_owned())]);
        assert_eq!(differences(&FileDigests::new(), &after), "");
    }

    #[test]
    fn the_modules_own_configuration_is_named_first() {
        let of = |files: [(&str, &str); 4]| {
            files.map(|(path, digest)| (path.to_owned(), digest.to_owned())).into()
        };
        let before = of([("1/a.tf", "1"), ("main/a.sh", "1"), ("main/b.tf", "1"), ("main/same.tf", "1")]);
        let after = of([("1/a.tf", "2"), ("main/a.sh", "1x"), ("main/c.tf", "1"), ("main/same.tf", "1")]);
        assert_eq!(
            differences(&before, &after),
            "removed `b.tf`, added `c.tf`, edited `a.sh`, edited `a.tf` of a remote module"
        );
    }
}
