//! Reads the live state of managed objects from their providers.

mod admission;
pub(crate) mod credentials;
pub mod drift;
pub mod drift_check;
pub mod lookups;
pub mod pasted;
pub(crate) mod place_reads;
pub mod relocation;
pub mod remains;
pub(crate) mod reveal;

use crate::authorise::AuthorisedCaller;
use crate::authorise::host::HostChecker;
use crate::locate::Locator;
use crate::locate::relocations::Relocations;
use crate::sent_code::SentCode;
use crate::shared::handler_limits::HandlerLimits;
use crate::shared::targets::endpoints::Endpoints;
use crate::shared::targets::with_stacks;
use formwork_core_model::{Catalog as _, Desired, Digest, Json, Observation, ProjectId, Row, RowId, Secret};
use formwork_engine::{Engine, FreshPrivate, Share};
use formwork_services::error::ControlError;
use formwork_services::log::Stage;
use formwork_services::services::Services;
use futures_util::future::BoxFuture;
use place_reads::UnverifiedReads;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Reads the live state of objects from their providers.
pub struct Observer {
    pub(crate) services: Arc<Services>,
    pub(crate) host: Arc<HostChecker>,
    pub(crate) sent_code: Arc<SentCode>,
    pub(crate) locator: Arc<Locator>,
    pub(crate) engine: Arc<Engine>,
    pub(crate) handler_limits: Arc<HandlerLimits>,
}

impl Observer {
    /// Reads the objects of `rows`, whose targets are among `all`. Reads from handlers and plugins count
    /// against the limits of the caller.
    ///
    /// # Errors
    /// `RATE_LIMITED`.
    pub async fn observe(
        &self,
        caller: &AuthorisedCaller,
        project: &ProjectId,
        rows: &[Row],
        all: &[Row],
    ) -> Result<BTreeMap<RowId, Observation>, ControlError> {
        self.observe_with(caller, project, rows.to_vec(), all, Share::Whole).await
    }

    /// Those of the `wanted` secrets that a row stores, or that a read of its object returns.
    pub async fn sent_secrets(
        &self,
        caller: &AuthorisedCaller,
        project: &ProjectId,
        row: &Row,
        wanted: Vec<Digest>,
    ) -> Vec<(Digest, Secret<Json>)> {
        self.engine.sent_secrets(project, &caller.actor, row, wanted).await
    }

    /// Like [`observe`](Self::observe), but uses the given share of the providers' rate limits.
    ///
    /// # Errors
    /// `RATE_LIMITED`.
    pub fn observe_with<'a>(
        &'a self,
        caller: &'a AuthorisedCaller,
        project: &'a ProjectId,
        live: Vec<Row>,
        all: &'a [Row],
        share: Share,
    ) -> BoxFuture<'a, Result<BTreeMap<RowId, Observation>, ControlError>> {
        Box::pin(async move {
            let mut request = self.locator.observing(caller, project, live, all, share);
            // Reads at a target that leads elsewhere, or that cannot be verified, are reported as failed.
            let unproven = self.keep_in_place(&mut request).await;
            let mut seen =
                self.observe_into(caller, project, request.rows, all, share, &Arc::default()).await?;
            unproven.mark(&mut seen);
            Ok(seen)
        })
    }

    /// Like [`observe_with`](Self::observe_with), but collects the reads' private bytes in `fresh`, for the
    /// questions of a plan. The plan has checked where its targets lead.
    ///
    /// # Errors
    /// `RATE_LIMITED`.
    pub(crate) async fn observe_into(
        &self,
        caller: &AuthorisedCaller,
        project: &ProjectId,
        mut live: Vec<Row>,
        all: &[Row],
        share: Share,
        fresh: &Arc<FreshPrivate>,
    ) -> Result<BTreeMap<RowId, Observation>, ControlError> {
        live.retain(|row| row.current.is_some());
        if live.is_empty() {
            return Ok(BTreeMap::new());
        }
        let _stage = Stage::for_rows("observe", &live);
        let is_outside = |row: &Row| {
            row.current.as_ref().is_some_and(|object| self.services.catalog.is_outside(&object.type_name))
        };
        let goes_outside = live.iter().any(is_outside);
        let request = self.locator.observing(caller, project, live, all, share);
        if goes_outside {
            // Spare reads are slow by design, so they get their own quota and the caller's plans do not queue
            // behind them.
            let slot = match share {
                Share::Whole => self.handler_limits.enter(&caller.owner)?,
                Share::Spare => self.handler_limits.enter(&format!("{}/spare", caller.owner).into())?,
            };
            return Ok(slot.read_batch(self.engine.observe_into(request, fresh)).await);
        }
        Ok(self.engine.observe(request).await)
    }

    /// [`observe_into`](Self::observe_into) for a plan that may reconfigure targets in place. Types whose providers
    /// take part in planning are read with the declared configuration, which also plans them, because the stored
    /// credentials may have been revoked. Other types fall back on it if a read with the stored one fails.
    ///
    /// # Errors
    /// `RATE_LIMITED`.
    pub async fn observe_as_declared(
        &self,
        caller: &AuthorisedCaller,
        desired: &Desired,
        relocations: &Relocations,
        mut live: Vec<Row>,
        all: &[Row],
        fresh: &Arc<FreshPrivate>,
    ) -> Result<BTreeMap<RowId, Observation>, ControlError> {
        let _forecast = formwork_engine::progress::forecast_reads(&live, &*self.services.catalog);
        let project = &desired.project;
        let Relocations { moves, confined, .. } = relocations;
        let endpoints = Endpoints { moves, confined, ..Endpoints::new(&self.services, desired, all) };
        let takes_part_in_planning = |row: &Row| {
            let abilities = self.services.catalog.get(&row.type_name).map(|rules| rules.abilities());
            abilities.is_some_and(|abilities| abilities.plans || abilities.dry_runs)
        };
        let mut seen = BTreeMap::new();
        let unproven = UnverifiedReads::among(&relocations.places, &live);

        // Collected, since closures that live across an await make the future lose `Send`.
        let targets: Vec<_> = with_stacks(desired).filter(|(_, resource)| resource.is_target()).collect();
        for (stack, target) in targets {
            let name = target.label.as_str();
            let Some(endpoint) = endpoints.declared_in_place(stack, name, relocations.may_connect) else {
                continue;
            };
            let is_there = |row: &mut Row| row.current.is_some() && row.is_at(name);
            let (mut rows, others): (Vec<Row>, Vec<Row>) =
                live.extract_if(.., is_there).partition(takes_part_in_planning);
            let as_stored =
                self.observe_into(caller, project, others.clone(), all, Share::Whole, fresh).await?;
            rows.extend(
                others.into_iter().filter(|row| as_stored.get(&row.id).is_some_and(Observation::is_failed)),
            );
            seen.extend(as_stored);
            if !rows.is_empty() {
                let _stage = Stage::for_rows("observe", &rows);
                let request = self.locator.observing(caller, project, rows, &[], Share::Whole);
                let reading = self.engine.observe_at(request, &endpoint, Some(Arc::clone(fresh)));
                seen.extend(self.handler_limits.enter(&caller.owner)?.read_batch(reading).await);
            }
        }
        seen.extend(self.observe_into(caller, project, live, all, Share::Whole, fresh).await?);
        unproven.mark(&mut seen);
        Ok(seen)
    }
}
