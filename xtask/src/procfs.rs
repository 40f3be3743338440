//! Processes and their processor time, from Linux's `/proc`.

use std::fs;
use std::path::Path;
use std::time::Duration;

/// The unit of the times in `/proc/PID/stat`.
pub(crate) const TICK: Duration = Duration::from_millis(10);

/// The fields of `/proc/PID/stat` that are used here.
pub(crate) struct Status {
    pub(crate) name: String,
    pub(crate) own_ticks: u32,
    /// The time of the children that it has waited for, and of theirs.
    pub(crate) reaped_ticks: u32,
}

/// The ids of a process's direct children.
pub(crate) fn children(id: &str) -> Vec<String> {
    let threads = fs::read_dir(format!("/proc/{id}/task")).into_iter().flatten().flatten();
    let listed: String =
        threads.filter_map(|thread| fs::read_to_string(thread.path().join("children")).ok()).collect();
    listed.split_whitespace().map(str::to_owned).collect()
}

/// Reads a process's name and times; `None` if it is gone.
pub(crate) fn status(id: &str) -> Option<Status> {
    let text = fs::read_to_string(format!("/proc/{id}/stat")).ok()?;
    let (name, rest) = text.split_once('(')?.1.rsplit_once(')')?;
    // `utime`, `stime`, `cutime` and `cstime` are the fields 14 to 17, and `rest` begins with the third.
    let mut times = rest.split_whitespace().skip(11).map(|field| field.parse::<u32>().ok());
    let own_ticks = times.next()?? + times.next()??;
    let reaped_ticks = times.next()?? + times.next()??;
    Some(Status { name: name.to_owned(), own_ticks, reaped_ticks })
}

/// Whether this system lists the children of a process.
pub(crate) fn is_available() -> bool {
    Path::new("/proc/thread-self/children").exists()
}

/// The user and system time of a process, of those below it, and of all that they have waited for.
pub(crate) fn time_of_tree(id: &str) -> Duration {
    loop {
        let Some(before) = status(id) else { return Duration::ZERO };
        let below: Duration = children(id).iter().map(|child| time_of_tree(child)).sum();
        // A child that was waited for in the meantime would be in neither figure.
        if status(id).is_none_or(|after| after.reaped_ticks == before.reaped_ticks) {
            return TICK * (before.own_ticks + before.reaped_ticks) + below;
        }
    }
}
