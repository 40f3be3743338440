//! The safety check: the laws of `docs/concepts/guarantees.md` that a finished plan must satisfy.
//!
//! Each law is a file. It first gathers its facts from the store and the plugins, and then judges the plan with a pure
//! function. A preview and its run pass the same check, so they are refused for the same reasons.
//!
//! **Architecture invariant:** only [`Assessor::check`] creates a [`PreparedPlan`], and only a `PreparedPlan` can be
//! started. No front end, saved plan, state edit or stack policy can therefore bypass a law.

mod attempts;
mod contents;
mod in_use;
mod modules;
mod one_owner;
mod overwrite;
mod place;
mod preview;
mod relabelled;
mod replaced_history;
mod unread;

pub(crate) use modules::{ModuleDecisions, check_declared_protection};
pub(crate) use overwrite::{Overwrite, ResourceKey, key_of};
pub(super) use place::demand_none_redirected;
pub(crate) use preview::{Forecast, Run};
pub(super) use relabelled::recreated;

use super::{Assessor, Clearance, Places};
use crate::ControlError;
use crate::state_edit::StateEdit;
use formwork_core_model::{Diagnostic, Observation, Plan, PlanHash, Row, RowId, SecretSlots};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Instant;

/// The exceptions that the user has allowed for a request. The default allows none.
#[derive(Clone, Debug, Default)]
pub(crate) struct Consent {
    /// `--take-over`: a target may lead to another place than before.
    pub(crate) take_over: bool,
    /// The places that planning has checked, or that a saved plan was made for.
    pub(crate) places: Places,
    /// `state rm` and `state mv`, which need no target.
    pub(crate) edits_state: bool,
    /// For stack policies: objects that cannot be read do not keep the others from being restored.
    pub(crate) skip_unread: bool,
    /// The resources that may adopt an object only as it is: discovery found it, and the source does not import it.
    pub(crate) adopt_unchanged: BTreeSet<ResourceKey>,
}

/// A plan whose steps are final, before the safety check.
#[derive(Debug)]
pub(crate) struct FinishedPlan {
    pub(crate) plan: Arc<Plan>,
    pub(crate) hash: PlanHash,
    pub(crate) secrets: SecretSlots,
    pub(crate) rows: Vec<Row>,
    pub(crate) observed: BTreeMap<RowId, Observation>,
    pub(crate) warnings: Vec<Diagnostic>,
}

/// A plan that has passed the safety check, with everything needed to start it.
#[derive(Debug)]
pub(crate) struct PreparedPlan {
    pub(crate) plan: Arc<Plan>,
    pub(crate) hash: PlanHash,
    pub(crate) secrets: SecretSlots,
    pub(crate) rows: Vec<Row>,
    pub(crate) observed: BTreeMap<RowId, Observation>,
    pub(crate) warnings: Vec<Diagnostic>,
    /// The strings that can be shown in part, in the order of their rows.
    pub(crate) partial_texts: Vec<formwork_planner::PartialText>,
    /// The command, if it only edits the state.
    pub(crate) state_edit: Option<StateEdit>,
    /// Where its targets lead.
    pub(crate) places: Places,
    /// The facts about its source that the history keeps.
    pub(crate) notes: super::history::Notes,
    _checked: (),
}

/// Logs the time until it is dropped. `cargo xtask bench safety` adds up these lines.
pub(super) struct Timer(Instant);

impl Timer {
    pub(super) fn start() -> Self {
        Self(Instant::now())
    }
}

impl Drop for Timer {
    fn drop(&mut self) {
        tracing::debug!("a part of the safety check took {} µs", self.0.elapsed().as_micros());
    }
}

impl Assessor {
    /// Authorises a plan's effects, checks it against every law, and adds their warnings to it. Nothing is changed.
    ///
    /// # Errors
    /// `FORBIDDEN`; `VALIDATION_FAILED`, with a diagnostic for each violation of the first law that is broken.
    pub(crate) async fn check(
        &self,
        p: &Clearance,
        finished: FinishedPlan,
        consent: &Consent,
    ) -> Result<PreparedPlan, ControlError> {
        p.cover_plan(&finished.plan, &finished.rows).await?;
        let _timer = Timer::start();
        let FinishedPlan { plan, hash, secrets, rows, observed, warnings } = finished;
        let mut prepared = PreparedPlan {
            plan,
            hash,
            secrets,
            rows,
            observed,
            warnings,
            partial_texts: Vec::new(),
            state_edit: None,
            places: Places::default(),
            notes: super::history::Notes::default(),
            _checked: (),
        };
        // The place comes first: at the wrong one, the facts of the other laws describe other objects.
        self.check_place(&mut prepared, consent).await?;
        p.cover_places(&prepared.plan, &prepared.places).await?;
        unread::check_unread(&prepared, consent)?;
        overwrite::check_adoptions(&prepared.plan, consent)?;

        self.check_modules(p, &mut prepared).await?;
        self.check_one_owner(p, &mut prepared).await?;
        self.check_contents(p, &mut prepared).await?;
        self.check_replaced_history(&prepared).await?;
        self.warn_of_deleted_history(&mut prepared).await?;

        Ok(prepared)
    }
}
