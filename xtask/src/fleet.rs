//! Three servers on one database under load, while servers are killed and the database is restarted.

use crate::{TaskError, cargo};
use formwork_blackbox::{Fleet, FleetReport, Stage};
use formwork_store::testing::NetworkPostgres;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Plays one run. It builds `formwork` and `fake-cloud` unless `--bin` names a directory that has them.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let (fleet, bin) = options(arguments).ok_or(TaskError::Usage)?;
    let report = play(fleet, &cargo::programs(bin.as_deref(), cargo::FAST, &["formwork", "fake-cloud"])?);
    println!("{}", report.map_err(|source| TaskError::Run { command: "fleet".to_owned(), source })?);
    Ok(())
}

/// Parses the arguments into the run's settings and the directory of the programs.
fn options(arguments: &[&str]) -> Option<(Fleet, Option<PathBuf>)> {
    let mut fleet = Fleet { clients: 20, duration: Duration::from_secs(120) };
    let mut bin = None;
    for pair in arguments.chunks(2) {
        match pair {
            ["--clients", number] => fleet.clients = number.parse().ok()?,
            ["--seconds", number] => fleet.duration = Duration::from_secs(number.parse().ok()?),
            ["--bin", directory] => bin = Some(directory.into()),
            _ => return None,
        }
    }
    Some((fleet, bin))
}

/// Runs the servers with the fake cloud's plugin and a new PostgreSQL database.
fn play(fleet: Fleet, bin: &Path) -> io::Result<FleetReport> {
    let plugin = format!("{} '{}'", Fleet::PLUGIN_PREFIX, bin.join("fake-cloud").canonicalize()?.display());
    let stage = Stage::set(&bin.join("formwork"), &plugin).map_err(io::Error::other)?;
    fleet.run(&stage, NetworkPostgres::create().ok_or(io::Error::other("it needs PostgreSQL"))?)
}
