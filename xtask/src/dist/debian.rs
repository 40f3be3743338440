//! The Debian package.

use super::{File, failed};
use crate::{TaskError, output};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};
use std::{fs, io};

/// Writes `formwork_VERSION_ARCHITECTURE.deb` into a directory, with `dpkg-deb`.
pub(super) fn pack(
    directory: &Path,
    version: &str,
    processor: &str,
    modified: u64,
    files: &[File],
) -> Result<PathBuf, TaskError> {
    let architecture = match processor {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    };
    let tree = tempfile::tempdir().map_err(failed(directory))?;
    let kilobytes: usize = files.iter().map(|(.., content)| content.len().div_ceil(1024)).sum();
    let control = format!(
        "Package: formwork\nVersion: {version}\nArchitecture: {architecture}\nMaintainer: The Formwork project\n\
         Installed-Size: {kilobytes}\nRecommends: ca-certificates\nSection: admin\nPriority: optional\n\
         Description: infrastructure as code in typed Pkl and YAML\n \
         Plans and applies changes, detects drift, and writes code from existing resources.\n"
    );
    // Lay out the package's tree with its control file, and compress the manual page and the changelog.
    let placed = files.iter().map(|(path, mode, content)| (place(path), *mode, content.as_slice()));
    for (path, mode, content) in placed.chain([("DEBIAN/control".to_owned(), 0o644, control.as_bytes())]) {
        write(tree.path(), &path, mode, modified, content).map_err(failed(Path::new(&path)))?;
    }
    for path in ["usr/share/man/man1/formwork.1", "usr/share/doc/formwork/changelog"] {
        output("gzip", &["-9", "--no-name", &tree.path().join(path).to_string_lossy()])?;
    }
    let package = directory.join(format!("formwork_{version}_{architecture}.deb"));
    let [from, to] = [tree.path(), &package].map(Path::to_string_lossy);
    output("dpkg-deb", &["--root-owner-group", "-Zgzip", "--build", &from, &to])?;
    Ok(package)
}

/// Debian's place for a file of the archive.
fn place(path: &str) -> String {
    format!("usr/{path}")
        .replace("site-functions", "vendor-completions")
        .replace("/NOTICES", "/copyright")
        .replace("/CHANGELOG.md", "/changelog")
}

/// Writes a file with modes that do not depend on the umask.
fn write(tree: &Path, path: &str, mode: u32, modified: u64, content: &[u8]) -> io::Result<()> {
    let path = tree.join(path);
    fs::create_dir_all(path.parent().unwrap_or(tree))?;
    for directory in path.ancestors().skip(1).take_while(|ancestor| ancestor.starts_with(tree)) {
        fs::set_permissions(directory, fs::Permissions::from_mode(0o755))?;
    }
    fs::write(&path, content)?;
    fs::set_permissions(&path, fs::Permissions::from_mode(mode))?;
    fs::File::open(&path)?.set_modified(UNIX_EPOCH + Duration::from_secs(modified))
}
