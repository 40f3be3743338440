//! Arguments of the formation commands.

use super::{Page, secret};
use clap::{Args, ValueEnum};
use formwork_secret::Secret;
use std::path::PathBuf;

/// Where a template comes from.
#[derive(Clone, Debug, Default, Args)]
pub(crate) struct TemplateArgs {
    /// The template, inline as JSON
    #[arg(long, value_name = "JSON", conflicts_with = "template_file")]
    pub(crate) template: Option<String>,
    /// The template file, JSON or YAML; `-` is standard input
    #[arg(long, alias = "template-path", value_name = "FILE")]
    pub(crate) template_file: Option<PathBuf>,
}

impl TemplateArgs {
    /// The file, unless the template is inline.
    pub(crate) fn file(&self) -> Option<&PathBuf> {
        self.template_file.as_ref()
    }
}

/// The parameters of a deploy.
#[derive(Clone, Debug, Default, Args)]
pub(crate) struct ParameterArgs {
    /// Set a parameter: `K=text`, `K=$VAR` (must be set), `K=@VAR` or `VAR` (omitted if unset) (repeatable)
    #[arg(long, value_name = "K=V", value_parser = secret)]
    pub(crate) parameter: Vec<Secret<String>>,
    /// All parameters as one JSON object
    #[arg(long, value_name = "JSON", conflicts_with = "parameter", value_parser = secret)]
    pub(crate) parameters: Option<Secret<String>>,
    /// A file of `KEY=value` lines, which override environment variables
    #[arg(long, value_name = "FILE")]
    pub(crate) env_file: Option<PathBuf>,
}

/// The effect of one resource's failure on the rest of a deploy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum OnFailure {
    /// Delete the resources that this deploy created
    Rollback,
    /// Keep them, and continue with the steps that do not depend on the failed one
    #[value(name = "continue")]
    Keep,
}

impl OnFailure {
    /// The value in an API request.
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Rollback => "rollback",
            Self::Keep => "keep",
        }
    }
}

/// The `--on-failure` flag.
#[derive(Clone, Copy, Debug, Default, Args)]
pub(crate) struct OnFailureArgs {
    /// What to do if a step fails [default: rollback]
    #[arg(long, value_enum, value_name = "WHAT")]
    on_failure: Option<OnFailure>,
}

impl OnFailureArgs {
    /// The value for an API request, if the flag was given.
    pub(crate) fn get(self) -> Option<&'static str> {
        self.on_failure.map(OnFailure::as_str)
    }
}

/// Names a formation.
#[derive(Clone, Debug, Args)]
#[expect(clippy::struct_field_names, reason = "the fields are named after their flags")]
pub(crate) struct FormationId {
    /// The formation's name or id (`form_…`)
    #[arg(value_name = "FORMATION_ID", required_unless_present = "formation_id")]
    id: Option<String>,
    /// The formation's name or id (`form_…`)
    #[arg(long, visible_alias = "id", alias = "stack", value_name = "ID", conflicts_with = "id")]
    formation_id: Option<String>,
    /// The tenant in which to look up the name
    #[arg(long, value_name = "ID")]
    pub(crate) project_id: Option<String>,
}

impl FormationId {
    /// Replaces the given name with the id that it was resolved to.
    pub(crate) fn set(&mut self, id: String) {
        self.id = Some(id);
    }

    /// The name or id, whether it was given by position or by flag.
    pub(crate) fn get(&self) -> &str {
        self.id.as_deref().or(self.formation_id.as_deref()).unwrap_or_default()
    }
}

#[derive(Debug, Args)]
pub(crate) struct ValidateFormation {
    #[command(flatten)]
    pub(crate) template: TemplateArgs,
    #[command(flatten)]
    pub(crate) parameters: ParameterArgs,
}

#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "flags of a command line")]
pub(crate) struct PlanFormation {
    #[command(flatten)]
    pub(crate) template: TemplateArgs,
    #[command(flatten)]
    pub(crate) parameters: ParameterArgs,
    /// The tenant's id, for a new formation
    #[arg(long, value_name = "ID")]
    pub(crate) project_id: Option<String>,
    /// Plan an update of this formation
    #[arg(long, alias = "stack", value_name = "ID")]
    pub(crate) formation_id: Option<String>,
    /// Plan this revision's template
    #[arg(long, value_name = "N", requires = "formation_id", conflicts_with_all = ["template", "template_file"])]
    pub(crate) revision: Option<u64>,
    /// In a return to a revision, delete this resource's object even if it has gained data (repeatable)
    #[arg(long, value_name = "LOGICAL_ID", require_equals = true, conflicts_with_all = ["template", "template_file"])]
    pub(crate) force: Vec<String>,
    /// Plan from the stored state, without reading the live objects
    #[arg(long)]
    pub(crate) no_refresh: bool,
    #[command(flatten)]
    pub(crate) on_failure: OnFailureArgs,
    /// Show long values in full, and the properties of more than 50 new resources
    #[arg(long)]
    pub(crate) all_properties: bool,
    /// Accept that a target now leads to another cluster, server or account
    #[arg(long)]
    pub(crate) take_over: bool,
    /// Save the plan, for `get-plan` and `apply-plan`
    #[arg(long)]
    pub(crate) save: bool,
    /// Exit with 10 if there are changes
    #[arg(long)]
    pub(crate) detailed_exitcode: bool,
}

#[derive(Debug, Args)]
pub(crate) struct CreateFormation {
    #[command(flatten)]
    pub(crate) template: TemplateArgs,
    #[command(flatten)]
    pub(crate) parameters: ParameterArgs,
    /// The tenant's id [default: the credential's tenant]
    #[arg(long, value_name = "ID")]
    pub(crate) project_id: Option<String>,
    /// The formation's name, unique in its tenant
    #[arg(long = "stack", alias = "name")]
    pub(crate) name: String,
    /// Static annotations, as JSON
    #[arg(long, value_name = "JSON")]
    pub(crate) metadata: Option<String>,
    /// Fail unless the plan has this hash
    #[arg(long, value_name = "HASH")]
    pub(crate) plan_hash: Option<String>,
    #[command(flatten)]
    pub(crate) on_failure: OnFailureArgs,
    /// Do not wait for the deploy to finish
    #[arg(long)]
    pub(crate) no_wait: bool,
}

#[derive(Debug, Args)]
pub(crate) struct UpdateFormation {
    #[command(flatten)]
    pub(crate) formation: FormationId,
    #[command(flatten)]
    pub(crate) template: TemplateArgs,
    #[command(flatten)]
    pub(crate) parameters: ParameterArgs,
    /// Apply this revision's template again
    #[arg(long, value_name = "N", conflicts_with_all = ["template", "template_file"])]
    pub(crate) revision: Option<u64>,
    /// In a return to a revision, delete this resource's object even if it has gained data (repeatable)
    #[arg(long, value_name = "LOGICAL_ID", require_equals = true, conflicts_with_all = ["template", "template_file"])]
    pub(crate) force: Vec<String>,
    /// Static annotations, as JSON; `null` clears them
    #[arg(long, value_name = "JSON")]
    pub(crate) metadata: Option<String>,
    /// Fail unless the plan has this hash
    #[arg(long, value_name = "HASH")]
    pub(crate) plan_hash: Option<String>,
    #[command(flatten)]
    pub(crate) on_failure: OnFailureArgs,
    #[command(flatten)]
    pub(crate) decisions: Decisions,
    /// Accept that a target now leads to another cluster, server or account
    #[arg(long)]
    pub(crate) take_over: bool,
    /// Do not wait for the deploy to finish
    #[arg(long)]
    pub(crate) no_wait: bool,
}

/// The user's decisions on creates whose outcome is unknown.
#[derive(Debug, Args)]
pub(crate) struct Decisions {
    /// Resolve a create whose outcome is unknown: it created the object with this id (repeatable)
    #[arg(long, value_name = "LOGICAL_ID=PHYSICAL_ID")]
    pub(crate) adopt: Vec<String>,
    /// Resolve a create whose outcome is unknown: it created nothing (repeatable)
    #[arg(long, value_name = "LOGICAL_ID")]
    pub(crate) discard: Vec<String>,
}

#[derive(Debug, Args)]
pub(crate) struct DeleteFormation {
    #[command(flatten)]
    pub(crate) formation: FormationId,
    #[command(flatten)]
    pub(crate) decisions: Decisions,
    /// Accept that a target now leads to another cluster, server or account
    #[arg(long)]
    pub(crate) take_over: bool,
    /// Do not wait for the deletion to finish
    #[arg(long)]
    pub(crate) no_wait: bool,
}

#[derive(Debug, Args)]
pub(crate) struct FormationRevision {
    #[command(flatten)]
    pub(crate) formation: FormationId,
    /// The revision's number
    #[arg(long, value_name = "N")]
    pub(crate) revision: u64,
}

#[derive(Debug, Args)]
pub(crate) struct DiffFormationRevisions {
    #[command(flatten)]
    pub(crate) formation: FormationId,
    /// The earlier revision
    #[arg(long, value_name = "N")]
    pub(crate) from: u64,
    /// The later revision
    #[arg(long, value_name = "M")]
    pub(crate) to: u64,
}

#[derive(Debug, Args)]
pub(crate) struct ListFormations {
    /// List only the formations of this tenant
    #[arg(long, value_name = "ID")]
    pub(crate) project_id: Option<String>,
    #[command(flatten)]
    pub(crate) page: Page,
}

/// Names a kept plan.
#[derive(Debug, Args)]
pub(crate) struct PlanHash {
    /// The plan's hash, from `plan-formation --save`
    #[arg(value_name = "PLAN_HASH")]
    pub(crate) plan_hash: String,
}

#[derive(Debug, Args)]
pub(crate) struct ApplyPlan {
    #[command(flatten)]
    pub(crate) plan: PlanHash,
    /// The formation's name, if the plan creates one
    #[arg(long = "stack")]
    pub(crate) name: Option<String>,
    /// Do not wait for the deploy to finish
    #[arg(long)]
    pub(crate) no_wait: bool,
}
