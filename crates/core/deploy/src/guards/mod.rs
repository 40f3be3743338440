//! The guards: everything that can refuse a prepared plan or warn of it. The safety laws among them are stated in
//! `docs/concepts/guarantees.md`.
//!
//! A guard is a file with the function `check`. It gathers its facts through a [`GuardContext`], and adds its refusals
//! and warnings to an [`Assessment`]. If it returns an error, the plan is not even shown.

#![allow(clippy::unused_async, reason = "all guards have one signature, and some need no I/O")]

use crate::assess::GuardContext;
use crate::assess::assessment::Assessment;
use formwork_control_core::error::ControlError;
use formwork_engine::progress::{self, OpenPhase, Phase};
use std::time::Instant;

/// Declares each guard's module, and `run_all`, which runs them in this order.
macro_rules! guards {
    ($($guard:ident,)*) => {
        $(pub mod $guard;)*

        /// Runs the guards up to the first refusal that stops the request. The later ones may call plugins, and their
        /// errors must not hide that refusal.
        pub(crate) async fn run_all(context: &GuardContext<'_>, assessment: &mut Assessment) -> Result<(), ControlError> {
            $(
                let timer = Timer::start();
                Box::pin($guard::check(context, assessment)).await?;
                drop(timer);
                if assessment.stops(context.intent) {
                    return Ok(());
                }
            )*
            Ok(())
        }
    };
}

// The order decides which error users see first.
guards! {
    // No plugin is called for a caller who lacks a permission on a stack or a target.
    effects,
    provider_versions,
    // If a target leads to the wrong account or cluster, the later guards would examine the wrong objects.
    place,
    displaced,
    refresh,
    unread,
    adoptions,
    modules,
    ignored_values,
    one_owner,
    namesakes,
    contents,
    replaced_history,
    deleted_history,
    own_checks,
    environments,
    // Dependents and drift explain why a plan is not the approved one, so they come before the hash.
    cascades,
    drift,
    // A denied permission is reported before temporary obstacles, such as a lock.
    step_permissions,
    approved_hash,
    plugin_reviews,
    locks,
    owed_restore,
    unknown_outcomes,
    immutable,
    blockers,
    in_use,
    rehearsed,
    unverified_targets,
    unused_targets,
    rules,
    // As late as it can be, so that little time is left for another operation to come between.
    outdated,
    generators,
    changed_objects,
    reviewed_objects,
    // Nobody should be sent for an approval of a plan that a guard above refuses. Add new guards above this comment.
    approval,
    host,
}

/// Runs the guards whose findings change while a saved plan waits. Unless it is a dry run, they need only the stored
/// state.
pub(crate) async fn run_on_state(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let _phase = progress::enter(Phase::Checking);
    locks::check(context, assessment).await?;
    unknown_outcomes::check(context, assessment).await?;
    immutable::check(context, assessment).await?;
    in_use::check(context, assessment).await?;
    outdated::check(context, assessment).await?;
    changed_objects::check(context, assessment).await?;
    rehearsed::check(context, assessment).await?;
    // A missing approval is never listed, but a forbidden emergency is.
    if context.options.emergency.is_some() {
        Box::pin(approval::check(context, assessment)).await?;
    }
    Ok(())
}

/// Counts the time until it is dropped for the safety check, and logs it. `cargo xtask bench safety` adds up these
/// lines.
pub(crate) struct Timer {
    since: Instant,
    _phase: OpenPhase,
}

impl Timer {
    pub(crate) fn start() -> Self {
        Self { since: Instant::now(), _phase: progress::enter(Phase::Checking) }
    }
}

impl Drop for Timer {
    fn drop(&mut self) {
        tracing::debug!("a part of the safety check took {} µs", self.since.elapsed().as_micros());
    }
}
