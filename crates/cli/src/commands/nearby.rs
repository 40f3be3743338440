//! Relative paths, for files that are moved or shared together with the paths that they refer to.

use std::fs;
use std::io;
use std::path::{Component, Path, PathBuf};

/// The path from the directory `from` to `to`, both of which must exist. It is relative unless they share only the file
/// system's root.
///
/// # Errors
/// Either path cannot be resolved.
pub(super) fn path_from(from: &Path, to: &Path) -> io::Result<PathBuf> {
    Ok(between(&fs::canonicalize(from)?, &fs::canonicalize(to)?))
}

/// Like [`path_from`], for two canonical paths.
fn between(from: &Path, to: &Path) -> PathBuf {
    let common = from.components().zip(to.components()).take_while(|(one, other)| one == other).count();
    if common <= 1 {
        return to.to_owned();
    }
    let up = from.components().skip(common).map(|_| Component::ParentDir);
    let way: PathBuf = up.chain(to.components().skip(common)).collect();
    if way.as_os_str().is_empty() { PathBuf::from(".") } else { way }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_way_is_relative_where_there_is_something_in_common() {
        for (from, to, way) in [
            ("/home/me/site", "/home/me/.data/local/schema", "../.data/local/schema"),
            ("/home/me", "/home/me/data", "data"),
            ("/home/me/a/b", "/home/me", "../.."),
            ("/home/me", "/home/me", "."),
            ("/home/me", "/var/lib/formwork", "/var/lib/formwork"),
        ] {
            assert_eq!(between(Path::new(from), Path::new(to)), Path::new(way));
        }
    }
}
