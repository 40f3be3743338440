//! Formations: a stack whose desired state came from a template.

pub(crate) mod deploy;
mod destroy;
mod discover;
mod drift;
mod graph;
mod history;
mod masked;
pub(crate) mod plan;
mod prepare;
mod project_defaults;
mod purge;
mod record;
mod saved;
mod targets;
mod validate;
mod view;

/// Formations, as resource names spell their type.
pub(crate) const SRN_TYPE: &str = "formation";

pub(crate) use crate::deploy::authorise::PermittedPlan;
pub(crate) use deploy::StartOperation;
pub use deploy::{CreateFormation, Decisions, Deploy, UpdateFormation};
pub use discover::DiscoveryScope;
pub use drift::{DriftChange, DriftFound, FormationDrift, ResourceDrift};
pub use graph::{GraphEdgeView, GraphNodeView, GraphView};
pub use history::RevisionView;
pub(crate) use history::{RevisionSource, forget_revisions, keep_revision};
pub(crate) use masked::MaskedTemplates;
pub(crate) use plan::PreparedPlan;
pub use plan::{DeniedAction, ObservePolicy, PlanChange, PlanDiff, PlanFormation, PlannedFormation};
pub use purge::{Purge, PurgedFormation};
pub use record::FormationStatus;
pub(crate) use record::{FormationDoc, FormationRecord, PendingDeploy, TYPE as FORMATION, live_link};
pub use saved::SavedPlanView;
pub use validate::{ValidateFormation, Validation};
pub use view::FormationView;
