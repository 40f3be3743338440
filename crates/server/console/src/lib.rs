//! The files of the web console: everything below `assets/`, embedded as it is written.
//!
//! **Architecture invariant:** only the CLI depends on this crate, so an edit of a file rebuilds nothing else.

use std::borrow::Cow;
use std::path::Path;

/// Each file's path below `assets/`, with its content.
static FILES: &[(&str, &[u8])] = include!(concat!(env!("OUT_DIR"), "/files.rs"));

/// The content of the file with this path, such as `vendor/lit-html.js`. With a `directory`, it is read from there.
pub fn file(directory: Option<&Path>, path: &str) -> Option<Cow<'static, [u8]>> {
    if !path.split('/').all(is_plain_name) {
        return None;
    }
    match directory {
        Some(directory) => std::fs::read(directory.join(path)).ok().map(Cow::Owned),
        None => FILES.iter().find(|(name, _)| *name == path).map(|(_, content)| Cow::Borrowed(*content)),
    }
}

/// Whether a segment of a path names something that is inside its directory, and not hidden.
fn is_plain_name(name: &str) -> bool {
    !name.is_empty() && !name.starts_with('.') && !name.contains('\\')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_embedded_file_can_be_asked_for() {
        assert!(file(None, "index.html").is_some());
        for (path, content) in FILES {
            assert_eq!(file(None, path).as_deref(), Some(*content), "{path}");
        }
        assert_eq!(file(None, "reviews/review_1"), None);
    }

    #[test]
    fn no_path_leaves_the_directory() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR"));
        let assets = root.join("assets");
        assert!(file(Some(&assets), "index.html").is_some());
        for path in ["../Cargo.toml", "./index.html", "", &root.join("Cargo.toml").to_string_lossy()] {
            assert_eq!(file(Some(&assets), path), None, "{path}");
        }
    }
}
