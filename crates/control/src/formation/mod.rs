//! Formations: a stack whose desired state came from a template.

mod deploy;
mod destroy;
mod discover;
mod graph;
mod history;
mod masked;
mod plan;
mod prepare;
mod project_defaults;
mod purge;
mod record;
mod saved;
mod targets;
mod validate;
mod view;

pub use deploy::{CreateFormation, Deploy, UpdateFormation};
pub use discover::DiscoveryScope;
pub use graph::{GraphEdgeView, GraphNodeView, GraphView};
pub use history::RevisionView;
pub(crate) use history::{RevisionSource, forget_revisions, keep_revision};
pub(crate) use masked::MaskedTemplates;
pub use plan::{ObservePolicy, PlanFormation, PlannedFormation};
pub use purge::{Purge, PurgedFormation};
pub use record::FormationStatus;
pub(crate) use record::{FormationDoc, FormationRecord, PendingDeploy, TYPE as FORMATION, live_link};
pub use saved::SavedPlanView;
pub use validate::{ValidateFormation, Validation};
pub use view::FormationView;
