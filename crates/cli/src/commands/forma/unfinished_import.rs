//! The marker of a forma that declares existing objects which are not adopted yet. Applying such a forma would create
//! them a second time.

use crate::args;
use crate::error::CommandError;
use std::path::{Path, PathBuf};

/// The marker's path: the forma's, with `.importing` appended.
fn marker(forma: &Path) -> PathBuf {
    let mut name = forma.as_os_str().to_owned();
    name.push(".importing");
    name.into()
}

/// The name under which a forma is marked for one environment alone.
pub(super) fn in_environment(forma: &Path, environment: &str) -> PathBuf {
    let mut name = forma.as_os_str().to_owned();
    name.push(format!(".{environment}"));
    name.into()
}

/// Whether a forma has the marker.
#[cfg(feature = "terraform")]
pub(super) fn is_marked(forma: &Path) -> bool {
    marker(forma).exists()
}

/// Marks a forma, which need not exist yet.
#[cfg(feature = "terraform")]
pub(super) fn begin(forma: &Path) -> Result<(), CommandError> {
    let path = marker(forma);
    let text =
        "The import of this forma is not complete. While this file exists, the forma cannot be applied.\n";
    formwork_files::rewrite(&path, text.as_bytes()).map_err(CommandError::writing(path))
}

/// Removes the marker, if there is one.
#[cfg(feature = "terraform")]
pub(super) fn end(forma: &Path) -> Result<(), CommandError> {
    let path = marker(forma);
    match std::fs::remove_file(&path) {
        Err(source) if source.kind() != std::io::ErrorKind::NotFound => {
            Err(CommandError::Write { path, source })
        }
        _ => Ok(()),
    }
}

/// Rejects a forma that is marked, as a whole or for the selected environment.
pub(super) fn reject(forma: &Path) -> Result<(), CommandError> {
    let mut markers = vec![marker(forma)];
    markers.extend(crate::context::context().environment().map(|name| marker(&in_environment(forma, name))));
    let Some(marker) = markers.iter().find(|marker| marker.exists()) else {
        return Ok(());
    };
    Err(CommandError::Argument(format!(
        "the import of `{}` is not complete, so applying it would create its objects a second time. Run `{} import \
         terraform` again, or delete `{}` to create new objects",
        forma.display(),
        args::program(),
        marker.display()
    )))
}
