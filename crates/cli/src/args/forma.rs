//! Arguments of the commands on formae.

use super::pkl::filled_assignment;
use super::{AllFlags, Assignment, PlanFormat, VarFiles, Watch};
use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand, ValueEnum};
use formwork_api::{FormaMode, OnDependents, OnFailure};
use formwork_client::project::Refresh;
use std::path::PathBuf;

/// A forma, and what its properties are.
#[derive(Debug, Args)]
pub(crate) struct FormaFile {
    /// The forma: a Pkl module, or an evaluated forma in a `.json` file
    #[arg(value_name = "FILE", default_value = super::DEFAULT_FORMA)]
    pub(crate) file: PathBuf,
    /// Set a variable of the forma (repeatable)
    #[arg(short, long, value_name = "NAME=VALUE", value_parser = filled_assignment, allow_hyphen_values = true)]
    #[arg(alias = "properties")]
    pub(crate) property: Vec<Assignment>,
    #[command(flatten)]
    pub(crate) var_files: VarFiles,
}

/// The same, where something else may stand in its place.
#[derive(Debug, Args)]
pub(crate) struct MaybeForma {
    /// A forma (Pkl, or evaluated JSON) or a template (YAML or JSON) [default: main.pkl]
    #[arg(value_name = "FILE")]
    pub(crate) file: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) all: AllFlags,
    /// Set a forma's variable or a template's parameter (repeatable)
    #[arg(short, long, value_name = "NAME=VALUE", value_parser = filled_assignment, allow_hyphen_values = true)]
    #[arg(alias = "properties")]
    pub(crate) property: Vec<Assignment>,
    #[command(flatten)]
    pub(crate) var_files: VarFiles,
    #[arg(skip)]
    pub(crate) unchecked_flags: super::UncheckedFlags,
}

/// The user's decisions on creates whose outcome is unknown.
#[derive(Debug, Default, Args)]
pub(crate) struct FormaDecisions {
    /// Resolve a create whose outcome is unknown: it created the object with this id. CALL/ADDRESS=ID imports an object into a module (repeatable)
    #[arg(long, value_name = "LABEL=ID")]
    pub(crate) adopt: Vec<String>,
    /// Resolve a create whose outcome is unknown: it created nothing (repeatable)
    #[arg(long, value_name = "LABEL")]
    pub(crate) discard: Vec<String>,
}

impl FormaDecisions {
    pub(crate) const NONE: &Self = &Self { adopt: Vec::new(), discard: Vec::new() };

    pub(crate) fn is_empty(&self) -> bool {
        self.adopt.is_empty() && self.discard.is_empty()
    }
}

/// For whom the answer is.
#[derive(Clone, Debug, Args)]
pub(crate) struct FormaOutput {
    /// Print the result, or the error, as one JSON document
    #[arg(long, conflicts_with_all = ["output_consumer", "output_schema"])]
    json: bool,
    /// Print text for a person, or one document for a program
    #[arg(long, hide = true, value_enum, default_value_t, default_value_if("json", "true", "machine"))]
    pub(crate) output_consumer: Consumer,
    /// The format of the document
    #[arg(long, hide = true, value_enum, default_value_t)]
    pub(crate) output_schema: Machine,
    /// Set by `plan`, which prints the plan on stdout in this format.
    #[arg(skip)]
    pub(crate) plan_format: Option<PlanFormat>,
    /// Set by `plan`, which also writes the plan to this file in Terraform's format.
    #[arg(skip)]
    pub(crate) terraform_json: Option<PathBuf>,
}

impl FormaOutput {
    /// Text for a person.
    #[cfg(feature = "terraform")]
    pub(crate) const TEXT: Self = Self {
        json: false,
        output_consumer: Consumer::Human,
        output_schema: Machine::Json,
        plan_format: None,
        terraform_json: None,
    };
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum Consumer {
    /// Text
    #[default]
    Human,
    /// One document on stdout
    Machine,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum Machine {
    /// JSON
    #[default]
    Json,
    /// YAML
    Yaml,
}

#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "flags of a command line")]
pub(crate) struct FormaApply {
    #[command(flatten)]
    pub(crate) forma: MaybeForma,
    /// The name of a template's formation
    #[arg(long, value_name = "NAME")]
    pub(crate) stack: Option<String>,
    /// Whether the forma declares all resources of its stacks, or only some [default: reconcile]
    #[arg(long, value_enum, value_name = "MODE")]
    mode: Option<Mode>,
    /// Show the plan without applying it
    #[arg(long = "dry-run", alias = "simulate")]
    pub(crate) simulate: bool,
    /// Show long values in full, and the properties of more than 50 new resources
    #[arg(long)]
    pub(crate) all_properties: bool,
    /// Which resources to read before planning [default: `refresh` in formwork.json, or all]
    #[arg(long, value_enum, value_name = "WHICH", conflicts_with = "plan")]
    refresh: Option<RefreshMode>,
    /// Replace this resource even if nothing changed (repeatable; also STACK/LABEL, STACK/TYPE/LABEL or CALL/ADDRESS)
    #[arg(long, value_name = "LABEL", conflicts_with = "plan")]
    pub(crate) replace: Vec<String>,
    /// Delete this removed resource before creating or updating any, if its object is in the way (repeatable)
    #[arg(long, value_name = "LABEL", conflicts_with_all = ["plan", "only"])]
    pub(crate) delete_first: Vec<String>,
    /// Apply only this resource or `CALL/ADDRESS`, and what it depends on (repeatable)
    #[arg(long, value_name = "LABEL", conflicts_with = "plan")]
    pub(crate) only: Vec<String>,
    /// Leave out this resource or `CALL/ADDRESS`, and what depends on it (repeatable)
    #[arg(long, value_name = "LABEL", conflicts_with_all = ["plan", "only"])]
    pub(crate) exclude: Vec<String>,
    /// Keep the resources of this target although its address changed; each must be found there (repeatable)
    #[arg(long, value_name = "TARGET", conflicts_with = "plan")]
    pub(crate) readdress: Vec<String>,
    /// Show the plan and save it to a file, for `--plan`
    #[arg(long, value_name = "FILE", conflicts_with_all = ["yes", "discard"])]
    pub(crate) plan_out: Option<PathBuf>,
    /// Show the plan and keep it on the server for approval
    #[arg(long, conflicts_with_all = ["simulate", "discard", "plan", "plan_out"])]
    pub(crate) submit: bool,
    /// Apply this approved review, but only if the source plans the same
    #[arg(long, value_name = "REVIEW_ID", value_parser = NonEmptyStringValueParser::new())]
    #[arg(conflicts_with_all = ["submit", "plan", "plan_out"])]
    pub(crate) review: Option<String>,
    /// Apply exactly the plan in this file
    #[arg(
        long,
        value_name = "FILE",
        conflicts_with_all = ["file", "mode", "force", "on_failure", "plan_out", "stack"]
    )]
    pub(crate) plan: Option<PathBuf>,
    /// Overwrite changes that were made outside Formwork: to this resource or CALL/ADDRESS (repeatable), or to all
    #[arg(long, value_name = "LABEL", num_args = 0..=1, require_equals = true, value_parser = NonEmptyStringValueParser::new())]
    force: Option<Vec<String>>,
    /// What to do with drifted resources that the edit does not change [default: `onDrift` in formwork.json, or stop]
    #[arg(long, value_enum, value_name = "WHAT", conflicts_with = "plan")]
    on_drift: Option<OnDrift>,
    /// Update the discovered objects that are adopted by their label and differ from the forma
    #[arg(long, conflicts_with = "plan")]
    pub(crate) update_adopted: bool,
    /// Do not ask for confirmation
    #[arg(long, short)]
    pub(crate) yes: bool,
    /// What to do after a step fails [default: continue for a forma, rollback for a template]
    #[arg(long, value_enum, value_name = "WHAT")]
    on_failure: Option<AfterFailure>,
    /// What to do if resources in other stacks depend on one that is replaced or deleted
    #[arg(long, value_enum, default_value_t, value_name = "WHAT")]
    on_dependents: Dependents,
    #[command(flatten)]
    pub(crate) decisions: FormaDecisions,
    /// Change stacks that another project owns, and accept a target that now leads elsewhere
    #[arg(long, conflicts_with = "plan")]
    pub(crate) take_over: bool,
    /// The tenant's id
    #[arg(long, value_name = "ID")]
    pub(crate) project_id: Option<String>,
    /// With `--dry-run` or `--plan-out`: exit with 10 if there are changes
    #[arg(long)]
    pub(crate) detailed_exitcode: bool,
    #[command(flatten)]
    pub(crate) output: FormaOutput,
    #[command(flatten)]
    pub(crate) watch: Watch,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Mode {
    /// Create, update and delete resources to match the forma
    Reconcile,
    /// Only create and update resources
    Patch,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum RefreshMode {
    /// Every resource
    All,
    /// Those that would change, and those that they refer to
    Changed,
    /// None; the plan cannot be applied, saved or submitted
    None,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(super) enum OnDrift {
    /// Apply nothing
    Stop,
    /// Leave them as they are, and apply the rest
    Keep,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum AfterFailure {
    /// Continue with the steps that do not depend on it
    Continue,
    /// Stop, and delete the resources that this apply created; updates, moves and deletes are not undone
    Rollback,
    /// Stop, return the updated resources to their earlier declarations, and then delete the created ones (formae only)
    Restore,
}

impl FormaApply {
    /// The mode; a plan in a file has its own.
    pub(crate) fn mode(&self) -> FormaMode {
        match self.mode {
            None | Some(Mode::Reconcile) => FormaMode::Reconcile,
            Some(Mode::Patch) => FormaMode::Patch,
        }
    }

    pub(crate) fn on_dependents(&self) -> OnDependents {
        self.on_dependents.into()
    }

    /// Whether `--on-drift` is `keep`, if it was given.
    pub(crate) fn keeps_drift(&self) -> Option<bool> {
        self.on_drift.map(|choice| matches!(choice, OnDrift::Keep))
    }

    /// The value of `--refresh`, if it was given.
    pub(crate) fn refresh(&self) -> Option<Refresh> {
        self.refresh.map(|mode| match mode {
            RefreshMode::All => Refresh::All,
            RefreshMode::Changed => Refresh::Changed,
            RefreshMode::None => Refresh::None,
        })
    }

    /// Whether `--force` was given without any label.
    pub(crate) fn forces_all(&self) -> bool {
        self.force.as_ref().is_some_and(Vec::is_empty)
    }

    /// The labels of `--force=LABEL`.
    pub(crate) fn forced(&self) -> &[String] {
        self.force.as_deref().unwrap_or_default()
    }

    /// Whether the command only plans, and applies nothing.
    pub(crate) fn only_looks(&self) -> bool {
        self.simulate || self.submit || self.plan_out.is_some()
    }

    /// The value of `--on-failure` for a forma, whose default is to keep what was created.
    pub(crate) fn on_failure(&self) -> OnFailure {
        self.chosen_on_failure().unwrap_or(OnFailure::Keep)
    }

    /// Whether `--on-failure restore` was given.
    pub(crate) fn restores(&self) -> bool {
        matches!(self.on_failure, Some(AfterFailure::Restore))
    }

    /// The value of `--on-failure` for a request's body, if it was given. A restore is asked for in the query.
    pub(crate) fn chosen_on_failure(&self) -> Option<OnFailure> {
        self.on_failure.map(|chosen| match chosen {
            AfterFailure::Continue | AfterFailure::Restore => OnFailure::Keep,
            AfterFailure::Rollback => OnFailure::Rollback,
        })
    }
}

#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "flags of a command line")]
pub(crate) struct FormaDestroy {
    #[command(flatten)]
    pub(crate) forma: MaybeForma,
    /// Destroy all of this stack or formation
    #[arg(long, value_name = "NAME", conflicts_with = "query")]
    pub(crate) stack: Option<String>,
    /// Destroy the resources that match this query: `stack:site type:LOCAL::*`
    #[arg(long, value_name = "QUERY", conflicts_with_all = ["file", "property", "var_file"], allow_hyphen_values = true)]
    pub(crate) query: Option<String>,
    /// Destroy only this resource, or this `CALL/ADDRESS` and the objects that depend on it (repeatable)
    #[arg(long, value_name = "LABEL", conflicts_with_all = ["stack", "query"])]
    pub(crate) only: Vec<String>,
    /// Show the plan without destroying anything
    #[arg(long = "dry-run", alias = "simulate")]
    pub(crate) simulate: bool,
    /// Show the plan and save it to a file, for `apply --plan`
    #[arg(long, value_name = "FILE", conflicts_with_all = ["yes", "adopt", "discard", "submit"])]
    pub(crate) plan_out: Option<PathBuf>,
    /// Show the plan and keep it on the server for approval
    #[arg(long, conflicts_with_all = ["simulate", "adopt", "discard"])]
    pub(crate) submit: bool,
    /// Do not ask for confirmation
    #[arg(long, short)]
    pub(crate) yes: bool,
    /// What to do if other resources depend on one that is deleted
    #[arg(long, value_enum, default_value_t, value_name = "WHAT")]
    on_dependents: Dependents,
    #[command(flatten)]
    pub(crate) decisions: FormaDecisions,
    /// Destroy in stacks that another project owns, and on a target that now leads elsewhere
    #[arg(long)]
    pub(crate) take_over: bool,
    /// The tenant's id
    #[arg(long, value_name = "ID")]
    pub(crate) project_id: Option<String>,
    #[command(flatten)]
    pub(crate) output: FormaOutput,
    #[command(flatten)]
    pub(crate) watch: Watch,
}

#[derive(Clone, Copy, Debug, Default, ValueEnum)]
pub(crate) enum Dependents {
    /// Stop without changing anything
    #[default]
    Abort,
    /// Update or delete the dependent resources too
    Cascade,
}

impl From<Dependents> for OnDependents {
    fn from(dependents: Dependents) -> Self {
        match dependents {
            Dependents::Abort => Self::Abort,
            Dependents::Cascade => Self::Cascade,
        }
    }
}

impl FormaDestroy {
    pub(crate) fn on_dependents(&self) -> OnDependents {
        self.on_dependents.into()
    }
}

#[derive(Debug, Args)]
pub(crate) struct FormaDiscover {
    /// Scan only this target
    #[arg(long, value_name = "LABEL")]
    pub(crate) target: Option<String>,
    /// Scan only this type; `*` matches any text (repeatable)
    #[arg(long = "type", value_name = "TYPE")]
    pub(crate) types: Vec<String>,
    /// The tenant's id
    #[arg(long, value_name = "ID")]
    pub(crate) project_id: Option<String>,
    #[command(flatten)]
    pub(crate) output: FormaOutput,
}

#[derive(Debug, Args)]
pub(crate) struct FormaSync {
    #[command(flatten)]
    pub(crate) of: InventoryOf,
    /// Exit with 10 if there is drift
    #[arg(long)]
    pub(crate) detailed_exitcode: bool,
}

#[derive(Debug, Args)]
pub(crate) struct FormaExtract {
    /// A directory, or a file with the format's extension [default: standard output]
    #[arg(value_name = "TARGET")]
    pub(crate) target: Option<PathBuf>,
    /// Extract only the resources that match this query: `stack:site`, `managed:false`
    #[arg(long, value_name = "QUERY", allow_hyphen_values = true)]
    pub(crate) query: Option<String>,
    /// Write one file per stack or per resource type
    #[arg(long, value_enum, value_name = "BY", requires = "target")]
    pub(crate) split: Option<SplitBy>,
    /// The stack to put unmanaged resources in; to extract a stack, use `--query` [default: main]
    #[arg(long, value_name = "LABEL")]
    pub(crate) stack: Option<String>,
    /// Overwrite existing files
    #[arg(long, short, requires = "target")]
    pub(crate) yes: bool,
    /// The tenant's id
    #[arg(long, value_name = "ID")]
    pub(crate) project_id: Option<String>,
    /// The format to write
    #[arg(long, value_enum, default_value_t, value_name = "FORMAT")]
    pub(crate) output_schema: ExtractAs,
    /// Where a new project gets the plugins' schemas
    #[arg(long, value_enum, default_value_t, value_name = "WHERE")]
    pub(crate) schema_location: SchemasFrom,
    /// How a Pkl forma gets its secrets, which are never written into it
    #[arg(long, value_enum, default_value_t, value_name = "WHAT")]
    pub(crate) secrets: Secrets,
    /// Print text for a person, or one document with files and reports for a program
    #[arg(long, hide = true, value_enum, default_value_t, default_value_if("json", "true", "machine"))]
    pub(crate) output_consumer: Consumer,
    /// Print the result, or the error, as one JSON document
    #[arg(long, conflicts_with = "output_consumer")]
    json: bool,
}

impl FormaExtract {
    /// The format of the machine output, if that was requested.
    pub(crate) fn machine(&self) -> Option<Machine> {
        // With `--json`, the schema is only that of the files in the document.
        let is_yaml = self.output_schema == ExtractAs::Yaml && !self.json;
        let format = if is_yaml { Machine::Yaml } else { Machine::Json };
        (self.output_consumer == Consumer::Machine).then_some(format)
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum ExtractAs {
    /// A forma in Pkl
    #[default]
    Pkl,
    /// An evaluated forma in JSON
    Json,
    /// An evaluated forma in YAML
    Yaml,
    /// The template of a formation
    Formation,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum SchemasFrom {
    /// The installed plugins
    #[default]
    Local,
    /// The published packages
    Remote,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum Secrets {
    /// Declare a property for each secret
    #[default]
    Ask,
    /// Keep the values that were last applied
    Keep,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum SplitBy {
    /// One file per stack
    Stack,
    /// One file per resource type
    Type,
}

#[derive(Debug, Args)]
pub(crate) struct FormaEval {
    #[command(flatten)]
    pub(crate) forma: FormaFile,
    #[command(flatten)]
    pub(crate) output: FormaOutput,
    /// Print this Pkl expression instead; it sees the forma's variables, locals and imports
    #[arg(short = 'x', long, value_name = "EXPRESSION", allow_hyphen_values = true)]
    pub(crate) expression: Option<String>,
    /// Evaluate the forma as `apply` would in this mode
    #[arg(long, value_enum, value_name = "MODE")]
    mode: Option<Mode>,
    /// Accepted for formae's scripts; schemas always come from the forma's project
    #[arg(long, value_enum, value_name = "WHERE", hide = true)]
    schema_location: Option<SchemasFrom>,
}

impl FormaEval {
    pub(crate) fn is_patch(&self) -> bool {
        matches!(self.mode, Some(Mode::Patch))
    }

    /// The mode as the forma reads it.
    pub(crate) fn mode(&self) -> &'static str {
        match self.mode {
            None => "none",
            Some(Mode::Reconcile) => "reconcile",
            Some(Mode::Patch) => "patch",
        }
    }
}

/// The subcommands of `inventory`.
#[derive(Debug, Subcommand)]
pub(crate) enum Inventory {
    /// List the resources of all stacks
    Resources(InventoryList),
    /// List stacks
    Stacks(InventoryList),
    /// List targets
    Targets(InventoryList),
    /// List stack policies
    Policies(InventoryList),
    /// List generators, with their rotations, users and obstacles
    Generators(InventoryList),
}

#[derive(Debug, Args)]
pub(crate) struct InventoryList {
    #[command(flatten)]
    pub(crate) of: InventoryOf,
    /// Show at most this many; 0 shows all
    #[arg(long, value_name = "N", default_value_t = 0)]
    pub(crate) max_results: usize,
    /// Include formations in the JSON; a table always has them
    #[arg(long)]
    pub(crate) formations: bool,
}

#[derive(Debug, Args)]
pub(crate) struct InventoryOf {
    /// Only this stack
    #[arg(long, value_name = "NAME")]
    pub(crate) stack: Option<String>,
    /// List only the entries that match this query: `stack:site -type:LOCAL::* label:"my file"`
    #[arg(long, value_name = "QUERY", allow_hyphen_values = true)]
    pub(crate) query: Option<String>,
    /// The tenant's id
    #[arg(long, value_name = "ID")]
    pub(crate) project_id: Option<String>,
    #[command(flatten)]
    pub(crate) output: FormaOutput,
}
