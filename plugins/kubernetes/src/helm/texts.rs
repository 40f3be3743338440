//! The texts of a chart's files, and of its subcharts', in folders and archives.

use flate2::read::GzDecoder;
use std::fs;
use std::io::Read;
use std::path::Path;

/// The most bytes that are read of a chart.
const MAX_BYTES: u64 = 64 << 20;
/// The most parts of a path, through folders and archives.
const MAX_DEPTH: usize = 20;

/// The files that Helm can render or install. Helm itself reports any that is unreadable.
pub(super) struct Texts {
    /// The parts of each file's path, and its text.
    pub(super) files: Vec<(Vec<String>, String)>,
    /// The bytes that may still be read.
    bytes_left: u64,
}

impl Texts {
    /// Reads the chart in a directory or an archive.
    pub(super) fn read(chart: &Path) -> Self {
        let mut texts = Self { files: Vec::new(), bytes_left: MAX_BYTES };
        if chart.is_dir() {
            texts.add_path(chart, &[]);
        } else if let Ok(mut archive) = fs::File::open(chart) {
            texts.add_archive(&mut archive, &[]);
        }
        texts
    }

    /// Whether the chart is too large to have been read whole.
    pub(super) fn is_partial(&self) -> bool {
        self.bytes_left == 0
    }

    /// Adds a file, or a directory recursively. `parts` is its path in the chart.
    fn add_path(&mut self, path: &Path, parts: &[String]) {
        if path.is_file() {
            if let Ok(mut file) = fs::File::open(path) {
                self.add_file(&mut file, parts);
            }
        } else if parts.len() < MAX_DEPTH && !self.is_partial() {
            for entry in fs::read_dir(path).into_iter().flatten().flatten() {
                let name = entry.file_name().to_string_lossy().into_owned();
                if name != ".git" {
                    self.add_path(&entry.path(), &[parts, &[name]].concat());
                }
            }
        }
    }

    /// Adds the files of a gzipped tar archive, under the path `parts`.
    fn add_archive(&mut self, bytes: &mut dyn Read, parts: &[String]) {
        let mut archive = tar::Archive::new(GzDecoder::new(bytes).take(MAX_BYTES));
        for mut entry in archive.entries().into_iter().flatten().map_while(Result::ok) {
            let path = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
            // The first folder has the chart's name.
            let inner: Vec<String> = path.split('/').skip(1).map(str::to_owned).collect();
            if !inner.is_empty() {
                self.add_file(&mut entry, &[parts, &inner].concat());
            }
        }
    }

    /// Adds a file's text, or the files of a subchart's archive. A README outside `templates/` is skipped.
    fn add_file(&mut self, bytes: &mut dyn Read, parts: &[String]) {
        let extension = parts.last().and_then(|name| Path::new(name).extension());
        let is_subchart = matches!(parts, [.., folder, _] if folder == "charts");
        if is_subchart && extension.is_some_and(|extension| extension == "tgz") && parts.len() < MAX_DEPTH {
            return self.add_archive(bytes, parts);
        }
        if parts.last().is_some_and(|name| name == "README.md") && !is_template(parts) {
            return;
        }
        let mut limited = bytes.take(self.bytes_left);
        let mut content = Vec::new();
        if limited.read_to_end(&mut content).is_ok() {
            self.files.push((parts.to_vec(), String::from_utf8_lossy(&content).into_owned()));
        }
        self.bytes_left = limited.limit();
    }
}

/// Whether a file is in a `templates/` directory.
fn is_template(parts: &[String]) -> bool {
    parts.iter().any(|part| part == "templates")
}

/// Whether a file is in the `crds/` directory of the chart or of a subchart.
pub(super) fn is_definition(parts: &[String]) -> bool {
    match parts {
        [first, _, rest @ ..] if first == "charts" => is_definition(rest),
        [first, ..] => first == "crds",
        [] => false,
    }
}
