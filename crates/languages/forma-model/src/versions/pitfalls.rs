//! Finds mistakes in a package's layout that cause trouble for its users.

use super::is_version;
use std::collections::BTreeSet;

/// A mistake in a package's layout.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum Pitfall {
    /// A module of the root has the name of one in a version's tree, so that whoever imports both gets longer names.
    #[error(
        "`{root}` and `{versioned}` have the same name, so a forma that imports both must alias one: \
         rename the one in the root to `target.pkl`"
    )]
    RootCollision {
        /// The module of the root.
        root: String,
        /// The first module of a version's tree that has its name.
        versioned: String,
    },
    /// A directory looks like a version but is not recognised as one.
    #[error("`{directory}/` is not recognised as a version: rename it to `{should_be}`")]
    VersionName {
        /// The directory.
        directory: String,
        /// The name that would be seen.
        should_be: String,
    },
}

/// Finds the layout mistakes of a package, given the relative paths of its modules.
pub fn pitfalls<'a>(modules: impl IntoIterator<Item = &'a str>) -> Vec<Pitfall> {
    let modules: BTreeSet<&str> = modules.into_iter().collect();
    let mut found = BTreeSet::new();
    for root in modules.iter().filter(|path| !path.contains('/')) {
        let versioned = modules.iter().find(|path| {
            path.split_once('/').is_some_and(|(directory, _)| is_version(directory))
                && path.rsplit('/').next() == Some(root)
        });
        found.extend(versioned.map(|versioned| Pitfall::RootCollision {
            root: (*root).to_owned(),
            versioned: (*versioned).to_owned(),
        }));
    }
    for (directory, _) in modules.iter().filter_map(|path| path.split_once('/')) {
        found.extend(
            corrected_version_name(directory)
                .map(|should_be| Pitfall::VersionName { directory: directory.to_owned(), should_be }),
        );
    }
    found.into_iter().collect()
}

/// The correct name for a directory that looks like a misspelt version, such as `v1.2` for `1_2`.
fn corrected_version_name(directory: &str) -> Option<String> {
    let numbers = directory.strip_prefix('v').unwrap_or(directory);
    let is_numbers = numbers
        .split(['.', '_'])
        .all(|number| !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit()));
    let should_be = format!("v{}", numbers.replace('_', "."));
    (is_numbers && should_be != directory).then_some(should_be)
}
