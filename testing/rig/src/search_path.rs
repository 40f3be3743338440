//! Common programs, such as `git` and `jq`, which tests take from the machine and a fresh machine lacks.

use crate::{RigError, or_skip};

/// Whether each of these programs is on the `PATH`. Prints the first that is not, as the reason for skipping a test.
#[must_use]
pub fn has_programs(names: &[&str]) -> bool {
    or_skip(names.iter().copied().try_for_each(find)).is_some()
}

fn find(name: &str) -> Result<(), RigError> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    if std::env::split_paths(&path).any(|directory| directory.join(name).is_file()) {
        Ok(())
    } else {
        Err(RigError::NotOnPath(name.to_owned()))
    }
}
