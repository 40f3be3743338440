//! Finds the links through which a local module takes in files that are not the project's.
//!
//! A plan sends a module to its server, so a pull request could otherwise make it send any file of a CI runner.

use formwork_hcl::Package;
use std::fmt;
use std::path::{Path, PathBuf};

/// A link in a local module, or on the way to one of its directories.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Link {
    /// Its path, relative to the project.
    pub(crate) name: String,
    /// The real path that it leads to.
    pub(crate) target: PathBuf,
}

impl fmt::Display for Link {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "`{}` links to `{}`", self.name, self.target.display())
    }
}

/// The links that lead neither into the project's repository nor into the module's `directories`. The contents of `.git`
/// and state files count as outside, since they may have credentials.
pub(crate) fn leading_outside(mut links: Vec<Link>, project: &Path, directories: &[PathBuf]) -> Vec<Link> {
    let repository = project.ancestors().find(|above| above.join(".git").exists()).unwrap_or(project);
    links.retain(|link| {
        let roots = directories.iter().map(PathBuf::as_path).chain([repository]);
        roots.filter_map(|root| link.target.strip_prefix(root).ok()).all(Package::leaves_out)
    });
    links.sort_by(|left, right| left.name.cmp(&right.name));
    links
}
