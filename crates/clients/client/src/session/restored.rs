//! Reports the work that a restore has paused: at the restore, at an agent's start and in its status.
//!
//! *Restore* here means loading a backup into the database (the ledger), after which scheduled work is paused until
//! an operator resumes it.

use super::stores;
use crate::context::{BoxFuture, Context, Notice};
use crate::error::SessionError;
use formwork_api::{Client, Endpoint, HttpMethod};
use formwork_config::Settings;
use formwork_control::Control;
use std::path::PathBuf;
use std::time::Duration;

pub use formwork_control::PausedWork;

/// Each kind of paused work, with its name for one and for several.
const KINDS: [(&str, &str, &str); 11] = [
    (PausedWork::STACK_POLICY, "stack with policies or generators", "stacks with policies or generators"),
    ("trigger", "trigger", "triggers"),
    ("trigger_firing", "trigger firing", "trigger firings"),
    ("orchestration_run", "orchestration run", "orchestration runs"),
    ("eval_run", "eval run", "eval runs"),
    ("task", "task", "tasks"),
    ("document", "document ingestion", "document ingestions"),
    ("webhook", "webhook", "webhooks"),
    ("workflow", "workflow", "workflows"),
    ("webhook_delivery", "webhook delivery", "webhook deliveries"),
    ("approval", "approval", "approvals"),
];
/// How long an agent may take to list its paused work.
const LIST_TIMEOUT: Duration = Duration::from_secs(5);

/// Pauses the work of a ledger that has just been restored, and returns it. The caller holds the data directory's lock.
///
/// # Errors
/// The store or its key cannot be used. The next process that opens the store then pauses the work.
pub fn pause<'a>(
    context: &'a Context,
    settings: &'a Settings,
) -> BoxFuture<'a, Result<Vec<PausedWork>, SessionError>> {
    Box::pin(async move {
        let store = stores::open(context, settings).await?;
        let key = stores::instance_key(settings, &*store).await?;
        store.bind_to_key(&key);
        Ok(formwork_control::pause_restored(&*store, &key).await?)
    })
}

/// Counts paused work by kind, such as "2 triggers, 1 eval run".
pub fn summary(paused: &[PausedWork]) -> String {
    let counted = |(kind, one, several): &(&str, &str, &str)| {
        let count = paused.iter().filter(|work| work.kind == *kind).count();
        (count > 0).then(|| format!("{count} {}", if count == 1 { one } else { several }))
    };
    KINDS.iter().filter_map(counted).collect::<Vec<_>>().join(", ")
}

/// The file that exists if the directory's agent started with paused work. Without it, a status sends no request.
fn marker(settings: &Settings) -> PathBuf {
    settings.data_dir.path().join("paused.marker")
}

/// Tells the operator of an agent that is starting about its paused work.
pub(super) async fn announce(
    context: &Context,
    settings: &Settings,
    control: &Control,
) -> Result<(), SessionError> {
    let paused = control.restored_work.paused().await?;
    // A failure is ignored: the marker only enables a line of the status.
    if paused.is_empty() {
        drop(std::fs::remove_file(marker(settings)));
        return Ok(());
    }
    drop(std::fs::write(marker(settings), ""));
    context.notify(Notice::AgentsPaused(&format!(
        "paused since a restore or an upgrade: {}. Run `formwork list-paused-automation`, then \
         `resume-automation` or `discard-automation`.",
        summary(&paused)
    )));
    Ok(())
}

/// Asks the directory's agent how much work is still paused. `None` if there is none, or no answer.
pub fn count_of_agent(settings: &Settings) -> BoxFuture<'_, Option<usize>> {
    Box::pin(async move {
        if !marker(settings).exists() {
            return None;
        }
        let client = Client::new(&Endpoint::unix(settings.data_dir.agent_socket()))
            .with_bearer(settings.data_dir.existing_admin_token().ok()?)
            .with_timeout(Some(LIST_TIMEOUT));
        let body = client.request(HttpMethod::Get, "/automation/paused", &[], None).await.ok()?.body?;
        let count = body["paused"].as_array()?.len();
        (count > 0).then_some(count)
    })
}

#[cfg(test)]
mod tests {
    use super::{PausedWork, summary};

    #[test]
    fn tasks_ingestions_and_webhooks_are_counted() {
        let paused = ["task", "webhook", "task", "document", "trigger"].map(|kind| PausedWork {
            kind: kind.to_owned(),
            id: String::new(),
            project_id: None,
            details: serde_json::Map::new(),
        });
        assert_eq!(summary(&paused), "1 trigger, 2 tasks, 1 document ingestion, 1 webhook");
    }
}
