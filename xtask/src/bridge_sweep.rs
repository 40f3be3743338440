//! SIGKILLs during applies through the provider bridge; see [`formwork_rig::sweep_bridge`].

use crate::{TaskError, cargo};
use std::io;

/// Runs the sweep. Without `--bin` it builds the binary.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let (mut kills, mut seed, mut bin) = (50, 1, None);
    for pair in arguments.chunks(2) {
        match pair {
            ["--kills", number] => kills = number.parse().map_err(|_| TaskError::Usage)?,
            ["--seed", number] => seed = number.parse().map_err(|_| TaskError::Usage)?,
            ["--bin", directory] => bin = Some(*directory),
            _ => return Err(TaskError::Usage),
        }
    }
    let formwork = cargo::formwork(bin, cargo::FAST)?;
    formwork_rig::sweep_bridge(&formwork, kills, seed, &|line| println!("{line}")).map_err(|error| {
        TaskError::Run { command: "bridge-sweep".to_owned(), source: io::Error::other(error) }
    })?;
    println!("{kills} kills: nothing doubled or orphaned, and no process left");
    Ok(())
}
