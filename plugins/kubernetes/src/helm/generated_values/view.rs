//! A temporary copy of a chart (a view) whose templates call placeholders with fixed results in place of random and
//! time-dependent functions. It holds none of the user's values.

use super::calls::{Rewriter, Run, Scope};
use flate2::Compression;
use flate2::read::MultiGzDecoder;
use flate2::write::GzEncoder;
use std::fs;
use std::io::{self, Read};
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};

/// The most bytes of an archive after decompression.
const MAX_ARCHIVE_BYTES: u64 = 256 << 20;
/// The most levels of folders and archives that are rewritten.
const MAX_DEPTH: usize = 64;

/// The files of an archive, each with its path in the chart.
type Files = Vec<(PathBuf, Vec<u8>)>;

/// The rewriting of a template, which gives `None` if that stays as it is.
pub(crate) type Rewrite<'a> = &'a dyn Fn(&str) -> Option<String>;

/// A chart with rewritten templates.
pub(crate) struct View {
    rewriter: Rewriter,
    /// The path for Helm.
    path: PathBuf,
    form: Form,
    _directory: tempfile::TempDir,
}

enum Form {
    /// The chart has no call to rewrite, and is used itself.
    Original,
    /// A directory with links to the chart's other files, so that `.helmignore` applies as it does there.
    Directory,
    Archive(Files),
}

/// The role of a file or a folder in a chart.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    Chart,
    Subcharts,
    Template,
    Other,
}

impl Role {
    /// The role of the entry `name` in a folder that has this role.
    fn of_child(self, name: &std::ffi::OsStr) -> Self {
        match self {
            Self::Chart if name == "templates" => Self::Template,
            Self::Chart if name == "charts" => Self::Subcharts,
            Self::Subcharts => Self::Chart,
            // The notes are not applied.
            Self::Template if name != "NOTES.txt" => Self::Template,
            _ => Self::Other,
        }
    }
}

impl View {
    /// The view of the chart in a directory, whose path must be absolute, or in an archive.
    pub(crate) fn new(chart: &Path, scope: Scope) -> io::Result<Self> {
        let directory = tempfile::Builder::new().permissions(fs::Permissions::from_mode(0o700)).tempdir()?;
        let rewriter = Rewriter::new(scope);
        let rewrite = |template: &str| rewriter.rewrite(template);
        let view = directory.path().join(if chart.is_dir() { "chart" } else { "chart.tgz" });
        let form = if chart.is_dir() {
            mirror(&rewrite, chart, &view, Role::Chart, 0)?.then_some(Form::Directory)
        } else {
            unpack(&rewrite, fs::File::open(chart)?, 0)?.map(Form::Archive)
        };
        let path = if form.is_some() { view } else { chart.to_owned() };
        Ok(Self { rewriter, path, form: form.unwrap_or(Form::Original), _directory: directory })
    }

    /// Gives the view the placeholders of a run, and returns its path.
    pub(crate) fn prepare(&self, run: Run) -> io::Result<&Path> {
        self.define(self.placeholders(run))?;
        Ok(self.path())
    }

    /// The path for Helm.
    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// The template that defines the placeholders of a run, for the chart and its subcharts.
    pub(crate) fn placeholders(&self, run: Run) -> String {
        self.rewriter.placeholders(run)
    }

    /// Adds that template to the view.
    pub(crate) fn define(&self, placeholders: String) -> io::Result<()> {
        let file = format!("templates/_{}tpl", self.rewriter.scope.prefix());
        match &self.form {
            Form::Original => {}
            Form::Directory => {
                fs::create_dir_all(self.path.join("templates"))?;
                fs::write(self.path.join(file), placeholders)?;
            }
            Form::Archive(files) => {
                let added = (PathBuf::from(file), placeholders.into_bytes());
                fs::write(&self.path, pack(files.iter().chain([&added]), Compression::none())?)?;
            }
        }
        Ok(())
    }
}

/// Writes a chart with rewritten templates to a new path, and returns whether that differs from the chart.
pub(crate) fn write_rewritten(rewrite: Rewrite<'_>, chart: &Path, copy: &Path) -> io::Result<bool> {
    if chart.is_dir() {
        return mirror(rewrite, chart, copy, Role::Chart, 0);
    }
    let Some(files) = unpack(rewrite, fs::File::open(chart)?, 0)? else { return Ok(false) };
    fs::write(copy, pack(files.iter(), Compression::fast())?)?;
    Ok(true)
}

/// Recreates a folder at `view`, with rewritten copies of the files that change and symbolic links to the rest.
/// Returns whether any file was rewritten.
fn mirror(rewrite: Rewrite<'_>, folder: &Path, view: &Path, role: Role, depth: usize) -> io::Result<bool> {
    fs::create_dir(view)?;
    let mut is_rewritten = false;
    for entry in fs::read_dir(folder)? {
        let name = entry?.file_name();
        let source = folder.join(&name);
        let target = view.join(&name);
        let own = role.of_child(&name);
        if own != Role::Other && depth < MAX_DEPTH && source.is_dir() {
            is_rewritten |= mirror(rewrite, &source, &target, own, depth + 1)?;
            continue;
        }
        // Helm has read the chart already, so it ignores any file that is unreadable or broken.
        let bytes = if own != Role::Other && source.is_file() { fs::read(&source).ok() } else { None };
        if let Some(bytes) = bytes.and_then(|bytes| rewrite_file(rewrite, &bytes, own, depth)) {
            is_rewritten = true;
            fs::write(target, bytes)?;
        } else {
            symlink(source, target)?;
        }
    }
    Ok(is_rewritten)
}

/// A template or a packed subchart with its calls rewritten; `None` if it has none.
fn rewrite_file(rewrite: Rewrite<'_>, bytes: &[u8], role: Role, depth: usize) -> Option<Vec<u8>> {
    match role {
        Role::Template => rewrite(std::str::from_utf8(bytes).ok()?).map(String::into_bytes),
        Role::Chart if depth < MAX_DEPTH => {
            let files = unpack(rewrite, bytes, depth + 1).ok()??;
            pack(files.iter(), Compression::fast()).ok()
        }
        _ => None,
    }
}

/// The files of an archive with their calls rewritten; `None` if they have none.
fn unpack(rewrite: Rewrite<'_>, archive: impl Read, depth: usize) -> io::Result<Option<Files>> {
    let mut archive = tar::Archive::new(MultiGzDecoder::new(archive).take(MAX_ARCHIVE_BYTES));
    let mut files = Files::new();
    let mut is_rewritten = false;
    for entry in archive.entries()? {
        let mut entry = entry?;
        // Helm ignores the name of the first folder.
        let path: PathBuf = entry.path()?.iter().skip(1).collect();
        if !entry.header().entry_type().is_file() || path.as_os_str().is_empty() {
            continue;
        }
        let mut bytes = Vec::new();
        entry.read_to_end(&mut bytes)?;
        let rewritten = rewrite_file(rewrite, &bytes, path.iter().fold(Role::Chart, Role::of_child), depth);
        is_rewritten |= rewritten.is_some();
        files.push((path, rewritten.unwrap_or(bytes)));
    }
    Ok(is_rewritten.then_some(files))
}

/// Builds a gzipped tar archive with the files in a top-level folder named `chart`.
fn pack<'f>(files: impl Iterator<Item = &'f (PathBuf, Vec<u8>)>, level: Compression) -> io::Result<Vec<u8>> {
    let mut archive = tar::Builder::new(GzEncoder::new(Vec::new(), level));
    for (path, bytes) in files {
        let mut header = tar::Header::new_gnu();
        header.set_size(bytes.len() as u64);
        header.set_mode(0o600);
        archive.append_data(&mut header, Path::new("chart").join(path), bytes.as_slice())?;
    }
    archive.into_inner()?.finish()
}
