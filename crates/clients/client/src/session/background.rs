//! The agent's periodic tasks: sync, discovery, stack policies, reaping and purging. They run independently of each
//! other, and each on one of the agents that share a store.
//!
//! Each can be cancelled at any time: an observation that was not stored is repeated, and an operation that has
//! started continues by itself.
//!
//! *Sync* refreshes the managed objects, *discovery* finds unmanaged ones, and reaping stops managing the resources
//! of a target that stays unreachable.

use super::host::Role;
use super::jobs::Jobs;
use formwork_config::Settings;
use formwork_control::{
    Cadence, Control, DiscoveryTimers, PolicyAction, PolicyTimers, ReapReport, RotationTimers, SyncTimers,
    Synchronized,
};
use std::time::Duration;
use tokio::time::sleep;

/// Unreachable targets are retried at the sync interval, clamped to this range.
const MIN_REAP_INTERVAL: Duration = Duration::from_secs(30);
const MAX_REAP_INTERVAL: Duration = Duration::from_secs(300);
/// The interval between purges of expired content.
const PURGE_INTERVAL: Duration = Duration::from_hours(1);

/// Runs the periodic jobs until it is dropped. An agent does not claim a job that its settings turn off, and only a
/// server claims those that change stacks.
pub(super) async fn run_periodic_jobs(control: &Control, settings: &Settings, jobs: &Jobs<'_>, role: Role) {
    let syncing = async {
        if cadence(settings).is_on() {
            jobs.run("sync", || sync(control, settings)).await;
        }
    };
    let discovering = async {
        if let Some(interval) = settings.discovery {
            jobs.run("discovery", || discover(control, interval, settings.tick)).await;
        }
    };
    let changing = async {
        if role == Role::Server {
            tokio::join!(
                jobs.run("policies", || act_on_policies(control, settings.tick)),
                jobs.run("reaping", || reap(control, settings)),
            );
        }
    };
    tokio::join!(
        syncing,
        discovering,
        changing,
        jobs.run("purge", || purge_regularly(control)),
        jobs.keep_leases(),
    );
}

/// The sync intervals of the settings, in milliseconds: by resource type, and for all other types.
fn cadence(settings: &Settings) -> Cadence {
    let by_type = settings.sync.by_type.iter().map(|(types, every)| (types.clone(), every.map(millis)));
    Cadence { others: settings.sync.others.map(millis), by_type: by_type.collect() }
}

/// At each tick, reads the live values of the objects whose sync is due.
async fn sync(control: &Control, settings: &Settings) {
    let cadence = cadence(settings);
    let mut timers = SyncTimers::default();
    loop {
        sleep(settings.tick).await;
        match control.sync.synchronize_due(&mut timers, &cadence).await {
            Ok(Some(seen)) => log_sync(&seen),
            Ok(None) => {}
            Err(error) => warn(&error, "cannot sync objects"),
        }
    }
}

/// At each tick, lists the unmanaged objects of the targets whose discovery is due.
async fn discover(control: &Control, interval: Duration, tick: Duration) {
    let mut timers = DiscoveryTimers::default();
    loop {
        sleep(tick).await;
        match control.discovery.discover_due(&mut timers, millis(interval)).await {
            Ok(Some(all)) => {
                tracing::info!(found = all.found.len(), "discovered");
                for (at, skipped) in all.left_out {
                    tracing::warn!(at, kind = %skipped.type_name, reason = skipped.failure.message, "cannot discover a type");
                }
            }
            Ok(None) => {}
            Err(error) => warn(&error, "cannot discover unmanaged resources"),
        }
    }
}

/// At each tick, runs the stack policies and the rotations of generated values that are due, and announces the reviews
/// whose approval has ended.
async fn act_on_policies(control: &Control, tick: Duration) {
    let mut timers = PolicyTimers::default();
    let mut rotations = RotationTimers::default();
    loop {
        sleep(tick).await;
        match control.stack_policies.act_on_policies(&mut timers).await {
            Ok(actions) => actions.into_iter().for_each(log_action),
            Err(error) => warn(&error, "cannot check stack policies"),
        }
        match control.rotation_schedules.rotate_due(&mut rotations, formwork_server::plan_document).await {
            Ok(actions) => actions.into_iter().for_each(log_action),
            Err(error) => warn(&error, "cannot check the schedules of generators"),
        }
        if let Err(error) = control.reviews.announce_status_changes().await {
            warn(&error, "cannot check the statuses of reviews");
        }
        // Tests count these lines to know that a policy had its chance.
        tracing::trace!("checked stack policies");
    }
}

/// At intervals, stops managing the resources of targets that have been unreachable for too long.
async fn reap(control: &Control, settings: &Settings) {
    let interval =
        settings.sync.others.unwrap_or(MAX_REAP_INTERVAL).clamp(MIN_REAP_INTERVAL, MAX_REAP_INTERVAL);
    loop {
        sleep(interval).await;
        match control.reaper.reap_everywhere().await {
            Ok(all) => {
                for ReapReport { project, targets, operation } in all {
                    tracing::warn!(%project, ?targets, %operation, "reaped targets that were unreachable for too long");
                }
            }
            Err(error) => warn(&error, "cannot check the health of targets"),
        }
    }
}

/// Purges expired content and deletes expired logins and unused modules, at the start and then hourly.
async fn purge_regularly(control: &Control) {
    loop {
        purge(control).await;
        if let Err(error) = control.logins.prune().await {
            warn(&error, "cannot delete expired logins");
        }
        if let Err(error) = control.sent_code.prune().await {
            warn(&error, "cannot delete unused modules");
        }
        sleep(PURGE_INTERVAL).await;
    }
}

/// Purges content that is past its project's retention period.
pub(super) async fn purge(control: &Control) {
    match control.projects.purge_expired_content().await {
        Ok(0) => {}
        Ok(count) => tracing::info!(count, "purged the content of old generations and traces"),
        Err(error) => warn(&error, "cannot purge the content of old generations and traces"),
    }
}

fn millis(interval: Duration) -> u64 {
    u64::try_from(interval.as_millis()).unwrap_or(u64::MAX)
}

fn log_action(PolicyAction { project, stack, actor, outcome }: PolicyAction) {
    match outcome {
        Ok(operation) => tracing::info!(%project, stack, actor, %operation, "running a stack policy"),
        Err(error) => {
            let error = &error as &dyn std::error::Error;
            tracing::warn!(%project, stack, actor, error, "a stack policy failed and will be retried");
        }
    }
}

fn log_sync(seen: &Synchronized) {
    let Synchronized { checked, changed, gone, failed, skipped, .. } = seen;
    tracing::info!(checked, changed, gone, failed, skipped, "synced objects");
    for (stack, drift) in &seen.drifted {
        tracing::info!(stack, label = drift.logical_id, kind = %drift.resource_type, "an object has drifted");
    }
}

fn warn(error: &(dyn std::error::Error + 'static), what: &str) {
    tracing::warn!(error, "{what}");
}
