//! The places on the server's machine that a plugin must stay out of.

use std::ffi::OsStr;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

/// Formwork's own files, and the directories that it shares with callers who are not admins. A plugin that opens paths
/// from a declaration must refuse the [private](Self::is_private) ones. The default has none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct HostPaths {
    /// The absolute paths of the data directory, and of the keys, configuration and plugins outside it.
    pub private: Vec<PathBuf>,
    /// The directories in which callers who are not admins may create symbolic links. A path that is spelled below one
    /// must not lead out of it.
    pub shared: Vec<PathBuf>,
}

impl HostPaths {
    /// The environment variable in which a plugin's process gets them: a JSON object with the arrays `private` and
    /// `shared`.
    pub const VARIABLE: &'static str = "FORMWORK_PLUGIN_HOST_PATHS";

    /// The paths of a server.
    pub fn new(private: Vec<PathBuf>, shared: Vec<PathBuf>) -> Self {
        Self { private, shared }
    }

    /// The paths that the host gave this process; none if it gave none.
    pub fn of_this_process() -> Self {
        std::env::var_os(Self::VARIABLE).map_or_else(Self::default, |text| Self::parse(&text))
    }

    /// The value of [`VARIABLE`](Self::VARIABLE).
    pub fn to_variable(&self) -> String {
        let texts =
            |paths: &[PathBuf]| paths.iter().map(|path| path.display().to_string()).collect::<Vec<_>>();
        serde_json::json!({ "private": texts(&self.private), "shared": texts(&self.shared) }).to_string()
    }

    /// Parses the value of [`VARIABLE`](Self::VARIABLE). Invalid JSON yields no paths.
    fn parse(text: &OsStr) -> Self {
        let all: serde_json::Value = serde_json::from_slice(text.as_encoded_bytes()).unwrap_or_default();
        let paths = |key: &str| {
            let texts = all[key].as_array().into_iter().flatten().filter_map(serde_json::Value::as_str);
            texts.map(PathBuf::from).collect()
        };
        Self::new(paths("private"), paths("shared"))
    }

    /// Whether an absolute path is, or is below, a private one, by any spelling, symbolic link or hard link. Neither has to
    /// exist.
    pub fn is_private(&self, path: &Path) -> bool {
        let path = resolved(path);
        // Compare by device and inode, which every spelling and link shares. A private path that does not exist has
        // none, and is compared by name.
        let way: Vec<_> = path.ancestors().filter_map(identity).collect();
        self.private.iter().any(|private| match identity(private) {
            Some(identity) => way.contains(&identity),
            None => path.starts_with(resolved(private)),
        })
    }

    /// The shared directory that `path` appears to be in, if a symbolic link leads the path out of it.
    pub fn escaped_by(&self, path: &Path) -> Option<&Path> {
        let mut above = self.shared.iter().map(PathBuf::as_path).filter(|shared| path.starts_with(shared));
        above.find(|shared| !resolved(path).starts_with(resolved(shared)))
    }
}

/// A file's device and inode.
fn identity(path: &Path) -> Option<(u64, u64)> {
    path.metadata().ok().map(|found| (found.dev(), found.ino()))
}

/// A path with the links resolved in the part of it that exists.
fn resolved(path: &Path) -> PathBuf {
    let through = |part: &Path| Some(part.canonicalize().ok()?.join(path.strip_prefix(part).ok()?));
    // Collecting drops the trailing slash that joining an empty path leaves.
    path.ancestors().find_map(through).unwrap_or_else(|| path.to_owned()).components().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_variable_holds_any_text() {
        let paths = HostPaths::new(vec!["/a:b,\"c".into()], vec!["/é".into()]);
        assert_eq!(HostPaths::parse(paths.to_variable().as_ref()), paths);
    }
}
