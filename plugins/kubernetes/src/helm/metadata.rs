//! Reads a chart's name and version from its `Chart.yaml`, which saves a run of Helm.

use flate2::read::GzDecoder;
use pkl_data::read::yaml;
use pkl_data::tree::Tree;
use std::fs::File;
use std::io::Read;
use std::path::Path;

const FILE: &str = "Chart.yaml";
/// The most bytes that are read of the file, or of an archive after decompression.
const MAX_BYTES: u64 = 1 << 20;

/// The name and the version of the chart in a directory or an archive. `None` unless both are so plain that Helm reads
/// them the same. The chart is not validated.
pub(super) fn read(chart: &Path) -> Option<(String, String)> {
    let text =
        if chart.is_dir() { read_whole(File::open(chart.join(FILE)).ok()?)? } else { in_archive(chart)? };
    let (name, version) = parse(&text)?;
    let is_plain =
        |text: &str| text.chars().all(|letter| letter.is_ascii_alphanumeric() || "._+-".contains(letter));
    // Helm's parser could take anything else for a number, and spell it differently.
    let are_strings = name.starts_with(char::is_alphabetic) && version.matches('.').count() >= 2;
    (are_strings && is_plain(&name) && is_plain(&version)).then_some((name, version))
}

/// The name and the version in the text of a `Chart.yaml`.
pub(super) fn parse(text: &str) -> Option<(String, String)> {
    let options = yaml::Options { use_mapping: true, ..Default::default() };
    let Tree::Mapping(entries) = yaml::parse_all(text, &options).ok()?.into_iter().next()? else {
        return None;
    };
    let field = |name: &str| {
        entries.iter().find_map(|entry| match entry {
            (Tree::String(key), Tree::String(value)) if **key == *name => Some(value.to_string()),
            _ => None,
        })
    };
    field("name").zip(field("version"))
}

/// The text of the file, if it comes first in the archive, where `helm package` puts it.
fn in_archive(chart: &Path) -> Option<String> {
    let mut archive = tar::Archive::new(GzDecoder::new(File::open(chart).ok()?).take(MAX_BYTES));
    let first = archive.entries().ok()?.next()?.ok()?;
    let path = String::from_utf8_lossy(&first.path_bytes()).into_owned();
    let is_chart_file = path.split_once('/')?.1 == FILE && first.size() < MAX_BYTES / 2;
    if is_chart_file { read_whole(first) } else { None }
}

/// Reads a text; `None` if that fails or it reaches [`MAX_BYTES`].
fn read_whole(file: impl Read) -> Option<String> {
    let mut text = String::new();
    let mut limited = file.take(MAX_BYTES);
    limited.read_to_string(&mut text).ok()?;
    (limited.limit() > 0).then_some(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn anything_unusual_is_left_to_helm() {
        let directory = tempfile::tempdir().unwrap();
        let of = |text: &str| {
            std::fs::write(directory.path().join(FILE), text).unwrap();
            read(directory.path())
        };
        assert_eq!(of("name: a-b\nversion: v1.2.3+c # d"), Some(("a-b".to_owned(), "v1.2.3+c".to_owned())));
        for text in
            ["name: a\nversion: 1.10", "name: on\nversion: 1.0.0", "name: \"a\\tb\"\nversion: 1.0.0", "["]
        {
            assert_eq!(of(text), None, "{text}");
        }
    }
}
