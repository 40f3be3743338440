//! `chart`: lists, upgrades and removes the Helm charts in a project's lock file.

use crate::args::Chart;
use crate::charts::{remote_of, store};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::ui::{json, table, text};
use formwork_client::project::charts::LockedChart;
use formwork_client::project::definition::nearest_project;
use formwork_client::project::lock::{FILE, Lock};
use std::fmt::Write as _;

pub(crate) fn chart(command: &Chart) -> Result<Exit, CommandError> {
    let outside =
        || CommandError::Unavailable("this directory is not in a project: run `formwork init`".to_owned());
    let root = nearest_project(&std::env::current_dir()?).ok_or_else(outside)?;
    let mut lock = Lock::read(&root)?.unwrap_or_default();
    let before = lock.clone();
    let mut report = String::new();
    match command {
        Chart::List { json: true } => {
            json::print(&serde_json::json!(lock.charts().values().collect::<Vec<_>>()))?;
        }
        Chart::List { json: false } => {
            let rows = lock
                .charts()
                .iter()
                .map(|(key, locked)| [key, &locked.version, &locked.digest].map(String::clone));
            table::print(["chart", "version", "digest"], rows, "No chart is locked.")?;
        }
        Chart::Upgrade { chart } => {
            let keys = selected(&lock, chart.as_deref())?;
            for (key, locked) in lock.charts_mut().iter_mut().filter(|(key, _)| keys.contains(key)) {
                _ = writeln!(report, "{key}: {}", upgrade(locked)?);
            }
            if keys.is_empty() {
                report.push_str("No chart is locked.\n");
            }
        }
        Chart::Remove { chart } => {
            for key in selected(&lock, Some(chart.as_str()))? {
                lock.charts_mut().remove(&key);
                _ = writeln!(report, "Removed {key} from {FILE}.");
            }
        }
    }
    if lock != before {
        lock.write(&root)?;
    }
    json::print_text(&text::lines(&report))?;
    Ok(Exit::Done)
}

/// The lock keys of the charts that `word` names by key, `NAME` or `NAME@VERSION`; without a word, of all charts.
fn selected(lock: &Lock, word: Option<&str>) -> Result<Vec<String>, CommandError> {
    let is_named = |(key, locked): &(&String, &LockedChart)| {
        let name = locked.chart.rsplit('/').next().unwrap_or_default();
        word.is_none_or(|word| word == *key || word == name || word == format!("{name}@{}", locked.version))
    };
    let keys: Vec<String> = lock.charts().iter().filter(is_named).map(|(key, _)| key.clone()).collect();
    if keys.is_empty()
        && let Some(word) = word
    {
        return Err(CommandError::Unavailable(format!(
            "{FILE} has no chart `{word}`: see `formwork chart list`"
        )));
    }
    Ok(keys)
}

/// Locks the newest version, and describes the change. Fails if the locked version's digest has changed.
fn upgrade(locked: &mut LockedChart) -> Result<String, CommandError> {
    let pin = store()?.resolve(&remote_of(locked)).map_err(|error| {
        CommandError::Unavailable(
            error.hint.into_iter().fold(error.message, |text, hint| format!("{text}; {hint}")),
        )
    })?;
    let old = locked.version.clone();
    if pin.version != old {
        locked.version = pin.version;
        locked.digest = pin.digest;
        return Ok(format!("{} (was {old})", locked.version));
    }
    if pin.digest != locked.digest {
        let name = locked.chart.rsplit('/').next().unwrap_or_default();
        return Err(CommandError::Unavailable(format!(
            "version {old} of `{name}` has changed since it was locked. If you trust it, run `formwork chart remove {name}@{old}`"
        )));
    }
    Ok(format!("{old} is the newest version that the forma allows"))
}
