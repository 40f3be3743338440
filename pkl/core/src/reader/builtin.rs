//! The readers that come with the evaluator.

use std::collections::BTreeMap;
use std::fs;
use std::io::ErrorKind;
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use percent_encoding::{AsciiSet, CONTROLS, percent_decode_str, utf8_percent_encode};

use super::encoding::module_text;
use crate::host::{Listed, ModuleReader, ReadError, Resource, ResourceReader};
use crate::stdlib;

/// `pkl:`: the standard library.
pub(crate) struct LibraryReader;

impl ModuleReader for LibraryReader {
    fn scheme(&self) -> &'static str {
        "pkl"
    }

    fn is_hierarchical(&self) -> bool {
        false
    }

    fn read(&self, uri: &str) -> Result<String, ReadError> {
        let name = uri.strip_prefix("pkl:").unwrap_or(uri);
        stdlib::source(name).map(str::to_owned).ok_or(ReadError::NotFound)
    }
}

/// A host's say in which files a [`FileReader`] reads, and in what they hold.
pub trait FileView: std::fmt::Debug + Send + Sync + std::panic::RefUnwindSafe {
    /// Whether a file or a directory may be read. The path has no links, and need not exist.
    fn permits(&self, path: &Path) -> bool;

    /// The text to read in place of a file, given its path as a program names it.
    fn text(&self, path: &Path) -> Option<Arc<str>>;
}

/// `file:`: files below a root directory.
#[derive(Clone, Debug, Default)]
pub struct FileReader {
    root: Option<PathBuf>,
    view: Option<Arc<dyn FileView>>,
}

impl FileReader {
    /// Reads any file.
    pub fn new() -> Self {
        Self::default()
    }

    /// Reads only files that are, links resolved, below `root`.
    pub fn below(root: impl Into<PathBuf>) -> Self {
        Self { root: Some(root.into()), view: None }
    }

    /// Reads only the regular files and directories that `view` permits too, with its texts in place of theirs.
    #[must_use]
    pub fn through(self, view: Arc<dyn FileView>) -> Self {
        Self { view: Some(view), ..self }
    }

    /// The text that the host's view provides in place of the file, if any.
    fn overlaid(&self, uri: &str) -> Option<Vec<u8>> {
        Some(self.view.as_ref()?.text(&file_path(uri)?)?.as_bytes().to_vec())
    }

    /// The path of a `file:` URI, after checking that the view permits it and that it is below the root.
    fn path(&self, uri: &str) -> Result<PathBuf, ReadError> {
        let path = file_path(uri).ok_or_else(|| ReadError::InvalidUri("not a file".to_owned()))?;
        if let Some(view) = &self.view {
            // Resolve links in the longest existing prefix. A missing path is checked too, because otherwise the
            // error would reveal which forbidden files exist.
            let real = path.ancestors().find_map(|ancestor| {
                let rest = path.strip_prefix(ancestor).ok()?;
                Some(ancestor.canonicalize().ok()?.components().chain(rest.components()).collect::<PathBuf>())
            });
            if !real.is_some_and(|real| view.permits(&real)) {
                return Err(ReadError::OutsideRoot);
            }
            // Opening a pipe would wait for ever.
            if path.metadata().is_ok_and(|found| !found.is_file() && !found.is_dir()) {
                return Err(ReadError::Failed("It is not a regular file.".to_owned()));
            }
        }
        let Some(root) = &self.root else { return Ok(path) };
        let root = root.canonicalize().map_err(|error| io_error(&error))?;
        let real = path.canonicalize().map_err(|error| io_error(&error))?;
        if real.starts_with(root) { Ok(real) } else { Err(ReadError::OutsideRoot) }
    }

    fn list_directory(&self, uri: &str) -> Result<Vec<Listed>, ReadError> {
        let path = self.path(uri)?;
        let entries = fs::read_dir(path).map_err(|error| io_error(&error))?;
        let mut listed = Vec::new();
        for entry in entries {
            let entry = entry.map_err(|error| io_error(&error))?;
            let kind = entry.file_type().map_err(|error| io_error(&error))?;
            // Links are not followed.
            if kind.is_symlink() {
                continue;
            }
            if let Ok(name) = entry.file_name().into_string() {
                listed.push(Listed { name, is_directory: kind.is_dir() });
            }
        }
        Ok(listed)
    }
}

/// A file's contents, or the names in a directory.
fn read_file_or_directory(path: &Path) -> Result<Vec<u8>, ReadError> {
    if !path.is_dir() {
        return fs::read(path).map_err(|error| io_error(&error));
    }
    let entries = fs::read_dir(path).map_err(|error| io_error(&error))?;
    let mut names: Vec<String> =
        entries.flatten().filter_map(|entry| entry.file_name().into_string().ok()).collect();
    names.sort();
    Ok(names.into_iter().flat_map(|name| [name, "\n".to_owned()]).collect::<String>().into_bytes())
}

fn io_error(error: &std::io::Error) -> ReadError {
    match error.kind() {
        ErrorKind::NotFound | ErrorKind::NotADirectory => ReadError::NotFound,
        _ => ReadError::Failed(error.to_string()),
    }
}

/// The path that a `file:` URI names, with a host or without; `None` for other URIs.
pub fn file_path(uri: &str) -> Option<PathBuf> {
    let rest = uri.strip_prefix("file:")?;
    let path = match rest.strip_prefix("//") {
        Some(after) => &after[after.find('/')?..],
        None => rest,
    };
    Some(PathBuf::from(percent_decode(path)))
}

/// A part of a URI without its escapes. What is no escape stands for itself.
///
/// ```
/// use pkl_core::reader::percent_decode;
///
/// assert_eq!(percent_decode("two%20birds"), "two birds");
/// assert_eq!(percent_decode("100% of %zz"), "100% of %zz");
/// ```
pub fn percent_decode(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

/// A part of a URI without its escapes, if each `%` begins one and they stand for a text.
pub fn percent_decode_strict(text: &str) -> Option<String> {
    let bytes: Vec<u8> = percent_decode_str(text).collect();
    // Each escape saves two bytes; a `%` that begins none saves nothing.
    let is_proper = bytes.len() + 2 * text.matches('%').count() == text.len();
    if is_proper { String::from_utf8(bytes).ok() } else { None }
}

/// The characters that a URI's path cannot hold (RFC 3986 §3.3).
const NOT_IN_PATH: &AsciiSet = &CONTROLS
    .add(b' ')
    .add(b'"')
    .add(b'#')
    .add(b'%')
    .add(b'<')
    .add(b'>')
    .add(b'?')
    .add(b'[')
    .add(b'\\')
    .add(b']')
    .add(b'^')
    .add(b'`')
    .add(b'{')
    .add(b'|')
    .add(b'}');

/// The `file:` URI of a path, which is made absolute.
///
/// # Errors
/// It is relative, and there is no working directory.
pub fn file_uri(path: &Path) -> std::io::Result<String> {
    let absolute = std::path::absolute(path)?;
    Ok(format!("file://{}", utf8_percent_encode(&absolute.to_string_lossy(), NOT_IN_PATH)))
}

impl ModuleReader for FileReader {
    fn scheme(&self) -> &'static str {
        "file"
    }

    fn is_local(&self) -> bool {
        true
    }

    fn read(&self, uri: &str) -> Result<String, ReadError> {
        if let Some(bytes) = self.overlaid(uri) {
            return module_text(bytes);
        }
        let bytes = fs::read(self.path(uri)?).map_err(|error| match error.kind() {
            ErrorKind::IsADirectory => ReadError::Failed("IOException: Is a directory".to_owned()),
            _ => io_error(&error),
        })?;
        module_text(bytes)
    }

    fn list(&self, uri: &str) -> Result<Vec<Listed>, ReadError> {
        self.list_directory(uri)
    }
}

impl ResourceReader for FileReader {
    fn scheme(&self) -> &'static str {
        "file"
    }

    fn read(&self, uri: &str) -> Result<Option<Resource>, ReadError> {
        if let Some(bytes) = self.overlaid(uri) {
            return Ok(Some(Resource::Bytes(bytes.into())));
        }
        match self.path(uri).and_then(|path| read_file_or_directory(&path)) {
            Ok(bytes) => Ok(Some(Resource::Bytes(bytes.into()))),
            Err(ReadError::NotFound) => Ok(None),
            Err(error) => Err(error),
        }
    }

    fn list(&self, uri: &str) -> Result<Vec<Listed>, ReadError> {
        self.list_directory(uri)
    }
}

/// `modulepath:`: files in the first of several directories that has them.
#[derive(Clone, Debug)]
pub struct ModulePathReader {
    directories: Vec<PathBuf>,
}

impl ModulePathReader {
    /// Searches these directories in order.
    pub fn new(directories: Vec<PathBuf>) -> Self {
        Self { directories }
    }

    /// The path of a URI below a directory of the module path; `None` if it has `..`, or is absolute once decoded.
    fn relative_path(uri: &str) -> Option<String> {
        let path = percent_decode(uri.strip_prefix("modulepath:").unwrap_or(uri).trim_start_matches('/'));
        let is_inside = Path::new(&path)
            .components()
            .all(|part| matches!(part, Component::Normal(_) | Component::CurDir));
        is_inside.then_some(path)
    }

    /// The file for a URI in the first directory that has it.
    fn find(&self, uri: &str) -> Result<PathBuf, ReadError> {
        let path = Self::relative_path(uri).ok_or(ReadError::NotFound)?;
        let mut found = self.directories.iter().map(|directory| directory.join(&path));
        found.find(|candidate| candidate.exists()).ok_or(ReadError::NotFound)
    }

    /// Merges the entries of this directory across the module path. For a repeated name, the first one wins.
    fn list_all(&self, uri: &str) -> Vec<Listed> {
        let Some(path) = Self::relative_path(uri) else { return Vec::new() };
        let mut listed: BTreeMap<String, bool> = BTreeMap::new();
        for directory in &self.directories {
            let Ok(entries) = fs::read_dir(directory.join(&path)) else { continue };
            for entry in entries.flatten() {
                if let (Ok(name), Ok(kind)) = (entry.file_name().into_string(), entry.file_type()) {
                    listed.entry(name).or_insert(kind.is_dir());
                }
            }
        }
        listed.into_iter().map(|(name, is_directory)| Listed { name, is_directory }).collect()
    }
}

impl ModuleReader for ModulePathReader {
    fn scheme(&self) -> &'static str {
        "modulepath"
    }

    fn read(&self, uri: &str) -> Result<String, ReadError> {
        module_text(fs::read(self.find(uri)?).map_err(|error| io_error(&error))?)
    }
}

impl ResourceReader for ModulePathReader {
    fn scheme(&self) -> &'static str {
        "modulepath"
    }

    fn read(&self, uri: &str) -> Result<Option<Resource>, ReadError> {
        let bytes = fs::read(self.find(uri)?).map_err(|error| io_error(&error))?;
        Ok(Some(Resource::Bytes(bytes.into())))
    }

    fn list(&self, uri: &str) -> Result<Vec<Listed>, ReadError> {
        Ok(self.list_all(uri))
    }
}

/// Values by name, as those of `env:` and `prop:`.
macro_rules! named_values {
    ($(#[$doc:meta])* $name:ident, $scheme:literal) => {
        $(#[$doc])*
        #[derive(Clone, Debug, Default)]
        pub struct $name {
            values: BTreeMap<String, Arc<str>>,
        }

        impl $name {
            /// Reads these values.
            pub fn new<N: Into<String>, V: Into<Arc<str>>>(values: impl IntoIterator<Item = (N, V)>) -> Self {
                Self { values: values.into_iter().map(|(name, value)| (name.into(), value.into())).collect() }
            }
        }

        impl ResourceReader for $name {
            fn scheme(&self) -> &'static str {
                $scheme
            }

            fn is_hierarchical(&self) -> bool {
                false
            }

            fn read(&self, uri: &str) -> Result<Option<Resource>, ReadError> {
                let name = uri.split_once(':').map_or(uri, |(_, name)| name);
                let value = self.values.get(&percent_decode(name));
                Ok(value.map(|value| Resource::Text(Arc::clone(value))))
            }

            fn list(&self, _uri: &str) -> Result<Vec<Listed>, ReadError> {
                let listed = |name: &String| Listed { name: name.clone(), is_directory: false };
                Ok(self.values.keys().map(listed).collect())
            }
        }
    };
}

named_values! {
    /// `env:`: environment variables that the host gives.
    EnvReader, "env"
}

named_values! {
    /// `prop:`: external properties that the host gives.
    PropertyReader, "prop"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_outside_the_module_path_is_found_or_listed() {
        let root = env!("CARGO_MANIFEST_DIR");
        let reader = ModulePathReader::new(vec![Path::new(root).join("src")]);
        assert!(reader.find("modulepath:/lib.rs").is_ok());
        assert!(reader.list_all("modulepath:/").iter().any(|entry| entry.name == "lib.rs"));
        let absolute = format!("modulepath:/{}/", root.replace('/', "%2F"));
        for directory in ["modulepath:/../", "modulepath:/%2E%2E/", absolute.as_str()] {
            assert!(reader.list_all(directory).is_empty(), "{directory}");
            assert!(matches!(reader.find(&format!("{directory}Cargo.toml")), Err(ReadError::NotFound)));
        }
    }
}
