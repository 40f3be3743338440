//! Providers, each installed once for all tests of a program. An installation takes an unoptimised `formwork` about a
//! second of processor time, and half a minute for AWS.

use crate::prepared::Prepared;
use crate::{Project, RigError};
use std::fs::{self, DirBuilder};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::Path;

/// Formwork's data directory, relative to a home.
pub(crate) const DATA_DIRECTORY: &str = ".local/share/formwork";
/// The folder of installed plugins in it.
pub(crate) const PLUGINS: &str = "plugins";

/// The providers that tests share through hard links, since they are large: AWS's has over a gigabyte. A test may edit
/// the files of any other.
const LINKED: [&str; 3] = ["aws", "kubernetes", "vault"];

/// Copies the plugin of a provider, such as `random`, into a home, where `provider add` then finds it installed. The first
/// call for a provider installs it with `formwork`.
pub fn copy_provider(formwork: &Path, name: &str, home: &Path) -> Result<(), RigError> {
    let installed = Prepared::shared(&format!("provider {name} of {}", formwork.display()), |directory| {
        let project = Project::new(formwork, &[], &[])?;
        project.add_provider(name)?;
        Ok(fs::rename(project.home().join(DATA_DIRECTORY).join(PLUGINS), directory.join(PLUGINS))?)
    })?;
    let data = home.join(DATA_DIRECTORY);
    DirBuilder::new().recursive(true).mode(0o700).create(&data)?;
    // Both keep the modification times, without which Formwork would hash the provider again.
    if LINKED.contains(&name) { installed.link(PLUGINS, &data) } else { installed.copy(PLUGINS, &data) }
}
