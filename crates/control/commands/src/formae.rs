//! Plans, applies and destroys formae. A forma may declare resources across any number of stacks.
//!
//! Each stack has its own record, which is created with its first resource and deleted with its last. Targets
//! belong to the project: they are the rows of one special stack, which every other stack may refer to.
//!
//! # Terms
//!
//! - A *stack* is a set of resources that is applied and locked together.

use crate::planning::FormaPlanner;
use crate::planning::lookups::DataLookups;
use crate::start::AppliedForma;
use async_trait::async_trait;
use formwork_access::Authoriser;
use formwork_deploy::authorise::AuthorisedCaller;
use formwork_deploy::pipeline::Pipeline;
use formwork_deploy::prepare::PreparedPlan;
use formwork_deploy::shared::request::Intent;
use formwork_deploy::shared::request::options::RequestOptions;
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use std::sync::Arc;

/// The work of `--on-failure restore` around the start of an apply. Any other plan stays as it is.
#[async_trait]
pub trait RestoreOnFailure: Send + Sync {
    /// Adds the warnings of what cannot be undone and, for a run, the encrypted facts that the apply will overwrite.
    async fn arm(
        &self,
        caller: &AuthorisedCaller,
        prepared: &mut PreparedPlan,
        options: &RequestOptions,
        intent: Intent,
    ) -> Result<(), ControlError>;

    /// Watches an apply that has just started, to restore it if it fails.
    fn attend_started(self: Arc<Self>, applied: &AppliedForma);
}

/// Checks, plans, applies and destroys formae.
pub struct Formae {
    pub(crate) services: Arc<Services>,
    pub(crate) authoriser: Arc<Authoriser>,
    pub(crate) lookups: DataLookups,
    pub(crate) planner: Arc<FormaPlanner>,
    pub(crate) restorer: Arc<dyn RestoreOnFailure>,
    pub(crate) pipeline: Arc<Pipeline>,
}

impl Formae {
    pub fn new(
        services: &Arc<Services>,
        restorer: Arc<dyn RestoreOnFailure>,
        authoriser: &Arc<Authoriser>,
        planner: &Arc<FormaPlanner>,
        pipeline: &Arc<Pipeline>,
    ) -> Self {
        Self {
            services: services.clone(),
            authoriser: authoriser.clone(),
            lookups: DataLookups::new(services, planner, pipeline),
            restorer,
            planner: planner.clone(),
            pipeline: pipeline.clone(),
        }
    }
}

/// Shows and edits the state of forma stacks, and resolves their outputs.
pub struct State {
    pub(crate) services: Arc<Services>,
    pub(crate) authoriser: Arc<Authoriser>,
    pub(crate) planner: Arc<FormaPlanner>,
    pub(crate) pipeline: Arc<Pipeline>,
}

impl State {
    pub fn new(
        services: &Arc<Services>,
        authoriser: &Arc<Authoriser>,
        planner: &Arc<FormaPlanner>,
        pipeline: &Arc<Pipeline>,
    ) -> Self {
        Self {
            services: services.clone(),
            authoriser: authoriser.clone(),
            planner: planner.clone(),
            pipeline: pipeline.clone(),
        }
    }
}
