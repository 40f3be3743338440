//! The cost of a command with all the processes below it, from Linux's `/proc`.

use crate::TaskError;
use crate::procfs::{TICK, children, status};
use crate::webapp::world::expect;
use std::collections::BTreeMap;
use std::fs;
use std::process::Command;
use std::time::Duration;

const BETWEEN_SAMPLES: Duration = Duration::from_millis(40);
/// The start of a provider's name, of which Linux keeps 15 bytes.
const PROVIDER: &str = "terraform-provi";

#[derive(Default)]
pub(super) struct Cost {
    /// User and system time.
    pub(super) processor: Duration,
    /// The largest sum of resident memory at one moment, in MB. It counts a shared page for each process.
    pub(super) resident: u64,
    /// The same with each shared page counted once.
    pub(super) proportional: u64,
    pub(super) provider_starts: usize,
}

/// Runs a command that must succeed, and samples its processes. That takes processor time, so it measures no wall time.
pub(super) fn cost_of(mut command: Command) -> Result<Cost, TaskError> {
    let own_id = std::process::id().to_string();
    let reaped_ticks = || status(&own_id).map_or(0, |status| status.reaped_ticks);
    let reaped_before = reaped_ticks();
    // The servers of a benchmark are children of this process too.
    let servers = children(&own_id);
    let mut cost = Cost::default();
    let mut seen = BTreeMap::new();
    std::thread::scope(|scope| {
        let running = scope.spawn(|| expect(0, &mut command));
        while !running.is_finished() {
            // One sample: walk the command's process tree and add up its memory.
            let mut waiting = children(&own_id);
            waiting.retain(|id| !servers.contains(id));
            let mut resident = 0;
            let mut proportional = 0;
            while let Some(id) = waiting.pop() {
                let memory = fs::read_to_string(format!("/proc/{id}/smaps_rollup")).unwrap_or_default();
                resident += bytes(&memory, "Rss:");
                proportional += bytes(&memory, "Pss:");
                waiting.extend(children(&id));
                if let Some(status) = status(&id) {
                    seen.insert(id, status);
                }
            }
            cost.resident = cost.resident.max(resident / 1_000_000);
            cost.proportional = cost.proportional.max(proportional / 1_000_000);
            std::thread::sleep(BETWEEN_SAMPLES);
        }
        running.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })?;
    if cost.resident == 0 {
        let stderr = "/proc has no memory figures".to_owned();
        return Err(TaskError::Failed {
            command: command.get_program().to_string_lossy().into_owned(),
            stderr,
        });
    }
    // Samples miss the end of each process, and the kernel's sum misses a process that nobody waits for.
    let sampled_ticks: u32 = seen.values().map(|status| status.own_ticks).sum();
    cost.processor = TICK * sampled_ticks.max(reaped_ticks() - reaped_before);
    cost.provider_starts = seen.values().filter(|status| status.name.starts_with(PROVIDER)).count();
    Ok(cost)
}

/// The anonymous memory of a process and of all below it, in MB. That leaves out mapped programs, which they share.
pub(super) fn private_memory(id: &str) -> u64 {
    let mut waiting = vec![id.to_owned()];
    let mut total = 0;
    while let Some(id) = waiting.pop() {
        let memory = fs::read_to_string(format!("/proc/{id}/smaps_rollup")).unwrap_or_default();
        total += bytes(&memory, "Anonymous:");
        waiting.extend(children(&id));
    }
    total / 1_000_000
}

/// A field of `smaps_rollup`, converted from kB to bytes; 0 if it is missing.
fn bytes(rollup: &str, field: &str) -> u64 {
    let value = rollup.lines().find_map(|line| line.strip_prefix(field));
    value.and_then(|value| value.trim_end_matches("kB").trim().parse::<u64>().ok()).unwrap_or_default() * 1024
}
