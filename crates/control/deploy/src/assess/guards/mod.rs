//! The guards: everything that can refuse a prepared plan or warn of it. The safety laws among them are stated in
//! `docs/concepts/guarantees.md`.
//!
//! A guard is a file with the function `check`. It gathers its facts through a [`GuardContext`], and adds its refusals
//! and warnings to an [`Assessment`]. One that is about a resource names it, so that a restore can leave that one out.
//!
//! A guard returns an error only if the later ones cannot do their work: the request is malformed or not permitted, a
//! provider is missing, the objects were not seen in the right place, or the plan is outdated.

#![allow(clippy::unused_async, reason = "all guards have one signature, and some need no I/O")]

mod adoptions;
mod approval;
pub mod assumptions;
mod blockers;
pub mod cascades;
mod contents;
mod deleted_history;
mod displaced;
mod drift;
mod dropped_values;
mod dry_run;
mod effects;
mod environments;
mod existing;
mod generators;
mod host;
mod ignored_values;
mod immutable;
mod in_use;
mod lockout;
mod locks;
mod managed_elsewhere;
pub mod modules;
mod name_conflicts;
mod new_roots;
mod one_owner;
mod owed_restore;
mod own_checks;
mod partly_applied;
mod place;
mod plugin_reviews;
mod provider_versions;
mod refresh;
mod replaced_history;
mod rotation_losses;
pub(crate) mod rules;
mod saved_roots;
mod sent_code;
mod stack_users;
mod step_permissions;
mod unasked;
pub mod undo_losses;
mod unknown_outcomes;
mod unread;
mod unused_targets;
mod unverified_targets;

use crate::assess::GuardContext;
use crate::assess::assessment::{Assessment, RefusalKind};
use crate::shared::request::options::RequestOptions;
use crate::shared::timer::Timer;
use formwork_core_model::ErrorCode;
use formwork_services::error::ControlError;
use futures_util::future::BoxFuture;
use std::time::Instant;

/// One entry of [`GUARDS`].
pub(crate) struct Guard {
    name: &'static str,
    check: for<'a> fn(&'a GuardContext<'a>, &'a mut Assessment) -> BoxFuture<'a, Result<(), ControlError>>,
    repeat: Repeat,
}

/// Whether a guard runs again when the saved plan of a template is only looked at. All run when it is applied.
enum Repeat {
    Never,
    /// Its findings change while the plan waits. Unless it is a dry run, it needs only the stored state.
    Always,
    /// A missing approval is never listed, but a forbidden emergency is.
    InEmergency,
}

macro_rules! guard {
    ($module:ident) => {
        guard!($module, Repeat::Never)
    };
    ($module:ident, $repeat:expr) => {
        guard!($module, $repeat, check)
    };
    ($module:ident, $repeat:expr, $check:ident) => {
        Guard {
            name: stringify!($module),
            check: |context, assessment| Box::pin($module::$check(context, assessment)),
            repeat: $repeat,
        }
    };
}

/// All guards. The order decides which error users see first.
static GUARDS: &[Guard] = &[
    // The others would judge a saved plan by rows that it was not made from.
    guard!(assumptions, Repeat::Always, check_sources),
    // No plugin is called for a caller who lacks a permission on a stack or a target.
    guard!(effects),
    guard!(provider_versions),
    // The later guards would judge actions that the plan may not have.
    guard!(unasked),
    // If a target leads to the wrong account or cluster, the later guards would examine the wrong objects.
    guard!(place),
    guard!(displaced),
    guard!(refresh),
    guard!(unread),
    guard!(adoptions),
    guard!(modules),
    guard!(ignored_values),
    guard!(one_owner),
    guard!(name_conflicts),
    guard!(contents),
    guard!(replaced_history),
    guard!(deleted_history),
    guard!(own_checks),
    guard!(new_roots),
    guard!(partly_applied),
    guard!(managed_elsewhere),
    guard!(rotation_losses),
    // It reads the warnings of `contents`.
    guard!(undo_losses),
    guard!(environments),
    // Dependents and drift explain why a plan is not the approved one, so they come before the hash.
    guard!(cascades),
    guard!(drift),
    // A denied permission is reported before temporary obstacles, such as a lock.
    guard!(step_permissions),
    guard!(plugin_reviews),
    guard!(locks, Repeat::Always),
    guard!(owed_restore),
    guard!(unknown_outcomes, Repeat::Always),
    guard!(immutable, Repeat::Always),
    guard!(blockers),
    guard!(in_use, Repeat::Always),
    guard!(unverified_targets),
    guard!(unused_targets),
    guard!(dropped_values),
    guard!(stack_users),
    guard!(rules),
    guard!(generators),
    guard!(saved_roots),
    // It reads a root with the code that `saved_roots` lets through. It is late, so that little can come between it and the start.
    guard!(assumptions, Repeat::Always),
    // The guards above explain a failing step better.
    guard!(existing),
    guard!(dry_run, Repeat::Always),
    // Nobody should be sent for an approval of a plan that a guard above refuses.
    guard!(approval, Repeat::InEmergency),
    guard!(host),
    // It connects with settings that `host` must have allowed.
    guard!(lockout),
    // Last, since it records the code of a run as applied.
    guard!(sent_code),
];

impl Guard {
    /// Runs the guard, and logs its time and the code of its first refusal.
    async fn run(&self, context: &GuardContext<'_>, assessment: &mut Assessment) -> Result<(), ControlError> {
        let earlier = assessment.refusal_codes().count();
        let began = Instant::now();
        let timer = Timer::start();
        let result = (self.check)(context, assessment).await;
        drop(timer);
        tracing::debug!(
            target: "formwork::guard",
            guard = self.name,
            stacks = formwork_services::log::stacks(context.plan),
            refusal = assessment.refusal_codes().nth(earlier).map(ErrorCode::as_str),
            error = result.as_ref().err().map(|error| error.code.as_str()),
            elapsed_ms = began.elapsed().as_millis()
        );
        result
    }

    /// Whether it runs for a request that looks at a saved plan.
    pub(crate) fn is_repeated_for(&self, options: &RequestOptions) -> bool {
        match self.repeat {
            Repeat::Never => false,
            Repeat::Always => true,
            Repeat::InEmergency => options.emergency.is_some(),
        }
    }
}

/// Runs the selected guards in order.
///
/// # Errors
/// The first refusal that stops the request, or else the error that a guard returns.
pub(crate) async fn run(
    context: &GuardContext<'_>,
    is_selected: impl Fn(&Guard) -> bool,
) -> Result<Assessment, ControlError> {
    let mut assessment = Assessment::default();
    for guard in GUARDS {
        if !is_selected(guard) {
            continue;
        }
        let result = guard.run(context, &mut assessment).await;
        if !assessment.stops(context.intent) {
            result?;
        } else if let Err(error) = result {
            // It must not hide the earlier refusal, and the message of an internal one is only for the log.
            if error.code == ErrorCode::InternalError {
                tracing::error!(%error, "a guard failed");
            } else {
                assessment.refuse(RefusalKind::Invalid, error);
            }
            break;
        } else if !context.intent.lists_all_obstacles() {
            break;
        }
    }
    assessment.enforce(context.intent)
}
