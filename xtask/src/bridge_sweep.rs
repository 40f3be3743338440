//! Kills applies that use a Terraform provider, and checks that no object is duplicated or lost; see [`sweep_bridge`].

use crate::{TaskError, cargo};
use formwork_rig::{BridgeSweep, sweep_bridge};
use std::io;
use std::num::NonZeroU16;
use std::time::Duration;

/// Runs the sweep. Without `--bin` it builds the binary.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    // With these objects and this latency, the limit on writes has time to grow well above the ten that it starts at.
    let mut sweep = BridgeSweep {
        kills: 50,
        seed: 1,
        each: 20,
        latency: Duration::from_millis(250),
        parallelism: NonZeroU16::new(64),
        is_throttled: true,
    };
    let mut bin = None;
    let number = |text: &str| text.parse::<u64>().map_err(|_| TaskError::Usage);
    for pair in arguments.chunks(2) {
        match pair {
            ["--kills", text] => sweep.kills = number(text)?,
            ["--seed", text] => sweep.seed = number(text)?,
            ["--latency", text] => sweep.latency = Duration::from_millis(number(text)?),
            ["--parallelism", "adaptive"] => sweep.parallelism = None,
            ["--parallelism", text] => sweep.parallelism = Some(text.parse().map_err(|_| TaskError::Usage)?),
            ["--bin", directory] => bin = Some(*directory),
            _ => return Err(TaskError::Usage),
        }
    }
    let formwork = cargo::formwork(bin, cargo::FAST)?;
    let in_flight = sweep_bridge(&formwork, sweep, &|line| println!("{line}")).map_err(|error| {
        TaskError::Run { command: "sweep bridge".to_owned(), source: io::Error::other(error) }
    })?;
    println!(
        "{} kills, with up to {in_flight} requests in flight: nothing doubled or orphaned, and no process left",
        sweep.kills
    );
    Ok(())
}
