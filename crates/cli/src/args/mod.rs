//! The command line: clap types and the spelling of flags.

mod access;
mod chart;
mod chat;
mod command;
mod common_flags;
mod console;
mod drift;
mod eval_limits;
mod family;
mod files;
mod forma;
mod formae_habits;
mod formation;
mod graph;
mod help;
mod history;
mod import;
mod import_terraform;
#[cfg(feature = "agents")]
mod listen;
mod lock_timeout;
#[cfg(feature = "lsp")]
mod lsp;
#[cfg(feature = "mcp")]
mod mcp;
mod module;
mod only_pkl;
mod operator;
mod other_tools;
mod pkl;
mod plugin;
mod project;
mod properties;
mod provider;
mod records;
#[cfg(test)]
mod reference;
mod resource;
mod review;
mod routed;
mod rules;
mod scan;
mod soat_names;
mod spelling;
mod state;
mod subjects;
mod suggestions;
mod terraform_flags;
mod user;
mod verbs;

use family::{Family, NOT_SOAT, family};
use operator::secret;

pub(crate) use access::{Access, Login, ProviderClient, RuleGrant};
pub(crate) use chart::Chart;
pub(crate) use chat::Chat;
pub(crate) use command::{
    Cancel, CommandList, CommandStatus, Commands, Layout, RecentCommands, Status, Watch,
};
pub(crate) use console::Console;
pub(crate) use drift::Drift;
pub(crate) use eval_limits::scan_eval_limits;
pub(crate) use family::called_as_soat;
pub(crate) use files::{
    DownloadFile, FileId, NewFile, ProjectPrices, UpdateProjectPrices, UploadFile, UploadFileBase64,
    ValidateOrchestration,
};
pub(crate) use forma::{
    Consumer, ExtractAs, FormaApply, FormaDecisions, FormaDestroy, FormaDiscover, FormaEval, FormaExtract,
    FormaOutput, FormaSync, Inventory, InventoryList, Machine,
};
pub(crate) use formation::{
    ApplyPlan, CreateFormation, Decisions, DeleteFormation, DiffFormationRevisions, FormationId,
    FormationRevision, ListFormations, ParameterArgs, PlanFormation, PlanHash, TemplateArgs, UpdateFormation,
    ValidateFormation,
};
pub(crate) use formwork_client::forma::Parameter;
pub(crate) use formwork_client::settings::Assignment;
pub(crate) use graph::{Graph, GraphFormat};
pub(crate) use history::{Blame, History, Rollback};
#[cfg(feature = "kubernetes")]
pub(crate) use import::ManifestFiles;
pub(crate) use import::{Import, ImportManifests, SchemaAdd, SchemaFromCrd};
pub(crate) use import_terraform::ImportTerraform;
#[cfg(feature = "agents")]
pub(crate) use listen::Listen;
#[cfg(feature = "lsp")]
pub(crate) use lsp::Lsp;
#[cfg(feature = "mcp")]
pub(crate) use mcp::Mcp;
pub(crate) use module::Module;
#[cfg(feature = "terraform")]
pub(crate) use module::{ModuleAdd, ModuleInstall, ModuleOptions, ModuleUpgrade};
pub(crate) use only_pkl::calls_pkl;
pub(crate) use operator::{Admin, Agent, AgentStart, Configure, PruneHistory};
pub(crate) use pkl::{
    Pkl, PklAnalyze, PklDownload, PklEval, PklFormat, PklHost, PklImports, PklPackage, PklProject,
    PklProjects, PklReports, PklResolve, PklRun, PklTest, TestReporter, TraceMode,
};
pub(crate) use plugin::{
    Plugin, PluginGoSdk, PluginInfo, PluginInit, PluginInstall, PluginLanguage, PluginList, PluginTest,
    PluginUninstall, PluginVerify, Schema, SchemaDiff,
};
pub(crate) use project::{Init, Project};
pub(crate) use provider::Provider;
#[cfg(feature = "terraform")]
pub(crate) use provider::{ProviderAdd, ProviderRemove, ProviderSources, ProviderUpgrade};
pub(crate) use records::{
    CancelOperation, CreateProject, CreateToken, FormationEvents, OperationId, Page, ProjectId, TokenId,
    UpdateProject,
};
pub(crate) use resource::{ResourceAction, ResourceCall};
pub(crate) use review::{Review, ReviewId, Verdict};
pub(crate) use routed::RoutedCall;
pub(crate) use rules::Rules;
pub(crate) use scan::scan_flag;
pub(crate) use soat_names::{asks_for_whole_history, list_of};
pub(crate) use spelling::kebab;
pub(crate) use state::{ShowOutput, State, StateApproval, StateScope};
pub(crate) use user::{AttachUserPolicies, CreateUser, Credentials, ListAuditEntries, Role, UserId};
pub(crate) use verbs::{DEFAULT_FORMA, Fmt, PlanFormat, TemplateFlags, Validate, VarFiles};

use clap::{Args, CommandFactory as _, FromArgMatches as _, Parser, Subcommand, ValueEnum};
use std::ffi::OsString;
use std::path::Path;

/// A parsed command line.
#[derive(Debug)]
pub(crate) struct Invocation {
    pub(crate) global: Global,
    pub(crate) command: Command,
}

/// Infrastructure as code: plan and apply changes, detect drift, import existing resources.
#[derive(Debug, Parser)]
#[command(name = "formwork", version, max_term_width = 100, disable_help_subcommand = true)]
struct Cli {
    #[command(flatten)]
    global: Global,
    #[command(subcommand)]
    command: Static,
}

/// Flags of every command.
#[derive(Clone, Debug, Args)]
pub(crate) struct Global {
    /// Use this environment of the project's `formwork.json`
    #[arg(
        long,
        global = true,
        alias = "formwork-environment",
        value_name = "NAME",
        help_heading = "Global options"
    )]
    pub(crate) environment: Option<String>,
    /// Whether the line has `--environment`, and a property of the forma has taken it.
    #[arg(skip)]
    pub(crate) is_environment_hidden: bool,
    /// The same for `--dry-run`.
    #[arg(skip)]
    pub(crate) is_dry_run_hidden: bool,
    /// Connect with this profile of the configuration file
    #[arg(long, global = true, value_name = "NAME", help_heading = "Global options")]
    pub(crate) profile: Option<String>,
    /// How to show progress
    #[arg(
        long,
        global = true,
        value_enum,
        default_value_t,
        value_name = "HOW",
        help_heading = "Global options"
    )]
    pub(crate) progress: Progress,
    /// When to use colour
    #[arg(
        long,
        global = true,
        value_enum,
        default_value_t,
        value_name = "WHEN",
        help_heading = "Global options"
    )]
    pub(crate) color: When,
    #[arg(skip)]
    pub(crate) eval_limits: formwork_config::EvalLimits,
    #[arg(skip)]
    pub(crate) lock_timeout: std::time::Duration,
    /// The description of a change, for the history.
    #[arg(skip)]
    pub(crate) message: Option<String>,
    /// The name of the command, without its arguments.
    #[arg(skip)]
    pub(crate) command: String,
    /// Whether `--json` was passed to a command that has no other use for it than to print its error as JSON.
    #[arg(skip)]
    pub(crate) json: bool,
}

impl Global {
    /// Whether the command prints text unless it is asked for JSON.
    pub(crate) fn is_for_people(&self) -> bool {
        common_flags::commands_for_people().contains(&self.command.as_str())
    }
}

/// How progress is shown.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum Progress {
    /// Live on a terminal, one line per event elsewhere
    #[default]
    Auto,
    /// One line per event
    Plain,
    /// One JSON document per event, on stderr
    Json,
    /// No progress
    None,
}

/// When to use colour.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum When {
    /// On a terminal, unless `NO_COLOR` is set
    #[default]
    Auto,
    /// Always
    Always,
    /// Never
    Never,
}

/// Any command, including the generated ones of resource types and of the agent runtime.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "a process has one")]
pub(crate) enum Command {
    Static(Static),
    Resource(ResourceCall),
    Routed(RoutedCall),
}

/// The commands that have types of their own.
#[derive(Debug, Subcommand)]
pub(crate) enum Static {
    /// Create a project, or restore its schemas
    Init(Init),
    /// Check a forma or template without contacting any provider
    Validate(Validate),
    /// Format Pkl files and templates
    Fmt(Fmt),
    /// Run the language server for an editor
    #[cfg(feature = "lsp")]
    Lsp(Lsp),
    /// Show the changes that apply would make
    Plan(verbs::Plan),
    /// List operations, or show one with its plan
    History(History),
    /// Show the operation, person and line that set each property of a resource
    Blame(Blame),
    /// Return a stack's resources to their declarations after an earlier operation
    Rollback(Rollback),
    /// Approve and apply submitted plans, and require that for a stack
    #[command(subcommand)]
    Review(Review),
    /// Open the web console; if no server runs, serve it until Ctrl-C
    Console(Console),
    /// Store and test the rules that warn of or reject plans
    #[command(subcommand)]
    Rules(Rules),
    /// Serve a project to a coding assistant, over the Model Context Protocol
    #[cfg(feature = "mcp")]
    Mcp(Mcp),
    /// Print the version
    Version,
    /// Create, update or delete resources to match the source
    Apply(FormaApply),
    /// Delete the resources that a forma declares, or a formation
    Destroy(FormaDestroy),
    /// Evaluate a forma and print the result
    Eval(FormaEval),
    /// List resources, stacks, targets or stack policies
    #[command(subcommand)]
    Inventory(Inventory),
    /// Show a stack's outputs
    Output(ShowOutput),
    /// List, show, move or forget managed resources
    #[command(subcommand)]
    State(State),
    /// Refresh the state from the live objects, and show drift
    Sync(FormaSync),
    /// Find unmanaged resources on targets; declare one to import it
    Discover(FormaDiscover),
    /// Generate code from existing resources
    Extract(FormaExtract),
    /// Generate code from the files of other tools
    #[command(subcommand)]
    Import(Import),
    /// Show the progress and results of applies and destroys
    #[command(subcommand)]
    Command(Commands),
    /// Stop running operations
    Cancel(Cancel),
    /// Show the state of recent commands, or of the server
    #[command(subcommand, hide = true)]
    Status(Status),
    /// Set up a Pkl project for formae
    #[command(subcommand)]
    Project(Project),
    /// Check a template without deploying it
    ValidateFormation(ValidateFormation),
    /// Show the changes that a deploy would make
    PlanFormation(PlanFormation),
    /// Deploy a new formation
    CreateFormation(CreateFormation),
    /// Deploy a new template or new parameters, or retry a failed deploy
    UpdateFormation(UpdateFormation),
    /// List formations
    ListFormations(ListFormations),
    /// Show a formation with its resources
    GetFormation(FormationId),
    /// Delete a formation and its resources
    DeleteFormation(DeleteFormation),
    /// List a formation's operations with their events
    ListFormationEvents(FormationEvents),
    /// Show changes made outside Formwork, or write them into the source
    Drift(Drift),
    /// List a formation's revisions, newest first
    ListFormationRevisions(FormationEvents),
    /// Show one revision of a formation
    GetFormationRevision(FormationRevision),
    /// Compare the templates of two revisions, as a unified diff
    DiffFormationRevisions(DiffFormationRevisions),
    /// Show a saved plan
    GetPlan(PlanHash),
    /// Apply exactly the steps of a saved plan
    ApplyPlan(ApplyPlan),
    /// Show an operation with its events and plan
    GetOperation(OperationId),
    /// Follow an operation until it ends
    WatchOperation(OperationId),
    /// Stop an operation
    CancelOperation(CancelOperation),
    /// List projects
    ListProjects(Page),
    /// Create a project
    CreateProject(CreateProject),
    /// Show a project
    GetProject(ProjectId),
    /// Update a project's name and settings; `null` restores a default
    UpdateProject(UpdateProject),
    /// Delete an empty project
    DeleteProject(ProjectId),
    /// Show a project's price list
    GetProjectPrices(ProjectPrices),
    /// Set a project's prices
    UpdateProjectPrices(UpdateProjectPrices),
    /// Upload a file
    UploadFile(UploadFile),
    /// Download a file
    DownloadFile(DownloadFile),
    /// Upload a file whose content is given in base64
    UploadFileBase64(UploadFileBase64),
    /// Show a file with its content in base64
    DownloadFileBase64(FileId),
    /// Print the webhook deliveries that arrive at a local port
    #[cfg(feature = "agents")]
    Listen(Listen),
    /// Check an orchestration's graph without creating it
    ValidateOrchestration(ValidateOrchestration),
    /// List tokens
    ListTokens(Page),
    /// Create a token; it is shown only once
    CreateToken(CreateToken),
    /// Revoke a token
    DeleteToken(TokenId),
    /// Sign in to a server, through a browser or with a password
    #[command(visible_alias = "login-user")]
    Login(Login),
    #[command(flatten)]
    Access(Access),
    /// Create the first user, an admin
    BootstrapUser(Credentials),
    /// Show the user who is logged in
    GetCurrentUser,
    /// List users
    ListUsers(Page),
    /// Create a user
    CreateUser(CreateUser),
    /// Show a user
    GetUser(UserId),
    /// Delete a user; their logins and keys stop working at once
    DeleteUser(UserId),
    /// Set a user's policies
    AttachUserPolicies(AttachUserPolicies),
    /// List the audit log, newest first
    ListAuditEntries(ListAuditEntries),
    /// Talk to a deployed AI agent
    Chat(Chat),
    /// Maintain the store
    #[command(subcommand)]
    Admin(Admin),
    /// Start, stop or inspect the Formwork server
    #[command(subcommand, name = "server", alias = "agent")]
    Agent(Agent),
    /// Use Terraform and OpenTofu providers
    #[command(subcommand)]
    Provider(Provider),
    /// Use Terraform and OpenTofu modules
    #[command(subcommand)]
    Module(Module),
    /// List and upgrade the Helm charts in `formwork.lock`
    #[command(subcommand)]
    Chart(Chart),
    /// Install, inspect, write and test plugins
    #[command(subcommand)]
    Plugin(Plugin),
    /// Add or compare versions of a plugin's schema, or generate classes from CRDs
    #[command(subcommand)]
    Schema(Schema),
    /// Explain an error code
    Explain(Explain),
    /// Print the JSON Schema of templates, for editors
    FormationSchema,
    /// Draw the dependency graph of a forma or a template
    Graph(Graph),
    /// Evaluate, test, analyse, format and package Pkl modules
    #[command(subcommand)]
    Pkl(Pkl),
    /// Save a server's address and a token as a profile
    Configure(Configure),
    /// Print a shell completion script
    Completions(Completions),
    /// List all commands, one per line
    ListCommands,
}

#[derive(Debug, Args)]
pub(crate) struct Explain {
    /// The error code (`unknown-property`, `NAME_CONFLICT`); omit it to list all codes
    #[arg(value_name = "CODE")]
    pub(crate) code: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct Completions {
    /// The shell
    #[arg(value_enum)]
    pub(crate) shell: clap_complete::Shell,
}

/// The whole command tree.
pub(crate) fn command_tree() -> clap::Command {
    common_flags::unify(resource::add_commands(lock_timeout::add_flag(
        eval_limits::add_flags(Cli::command()),
    )))
}

/// The name that the binary was called by, for use in suggested commands.
pub(crate) fn program() -> &'static str {
    if called_as_soat() { "soat" } else { "formwork" }
}

/// The command tree for a family, with a page as its help.
fn tree_for(family: Family, page: subjects::Page) -> clap::Command {
    let mut tree = command_tree();
    if family == Family::Soat {
        tree = tree.name("soat").mut_subcommands(|command| {
            let hidden = command.is_hide_set() || NOT_SOAT.contains(&command.get_name());
            command.hide(hidden)
        });
    }
    help::with_page(tree, family, page)
}

/// Parses a command line.
///
/// # Errors
/// A usage error, or a request for help or the version, which clap also returns as an error.
pub(crate) fn parse(
    arguments: impl IntoIterator<Item = OsString>,
    parameters_of: impl FnOnce(&Path) -> Vec<Parameter>,
) -> Result<Invocation, clap::Error> {
    let arguments = spelling::asking_for_help(arguments.into_iter().collect());
    let mut arguments = arguments.into_iter();
    let program = arguments.next().unwrap_or_else(|| "formwork".into());
    let family = family(&program);
    let mut line: Vec<OsString> = std::iter::once(program).chain(spelling::normalised(arguments)).collect();
    if let Some(invocation) = only_pkl::parse(&line) {
        return Ok(invocation);
    }
    formae_habits::ask_for_version(&mut line);
    soat_names::plain_force(&mut line);
    soat_names::ask_to_configure(family, &mut line);
    common_flags::place_stack(&mut line);
    let page = help::take_topic(&mut line);
    let (mut tree, parameters) = properties::prepare(tree_for(family, page), &mut line, parameters_of);
    let matches = tree.try_get_matches_from_mut(&line);
    let matches = matches.map_err(|error| other_tools::with_tip(suggestions::fewer(error), &tree, &line));
    let matches = matches.map_err(|error| terraform_flags::with_tip(error, &tree, &line));
    let matches = matches.map_err(|error| formae_habits::with_tip(error, &line))?;
    // Generated commands have no derived type, so they are read from the matches directly.
    if let Some((name, sub)) = matches.subcommand()
        && !Static::has_subcommand(name)
        && let Some(command) = routed::call(name, sub)
            .map(Command::Routed)
            .or_else(|| resource::call(name, sub).map(Command::Resource))
    {
        let json = common_flags::asks_for_json(sub, name);
        let global = Global { command: name.to_owned(), json, ..Global::from_arg_matches(sub)? };
        return Ok(Invocation { global, command });
    }
    let mut cli = Cli::from_arg_matches(&matches).map_err(|error| error.format(&mut tree))?;
    cli.global.eval_limits = eval_limits::parsed(&matches);
    cli.global.lock_timeout = lock_timeout::parsed(&matches);
    cli.global.message = lock_timeout::message(&matches);
    matches.subcommand_name().unwrap_or_default().clone_into(&mut cli.global.command);
    cli.global.json = common_flags::asks_for_json(&matches, &cli.global.command);
    cli.global.is_environment_hidden = properties::taken("environment", &matches, &parameters).is_some();
    cli.global.is_dry_run_hidden = properties::taken("dry-run", &matches, &parameters).is_some();
    properties::take(&mut cli.command, &matches, &parameters);
    if let Static::Status(Status::Agent(output)) = cli.command {
        cli.command = Static::Agent(Agent::Status(output));
    }
    Ok(Invocation { global: cli.global, command: Command::Static(verbs::complete(cli.command)?) })
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::error::ErrorKind;

    fn parsed(line: &str) -> Result<Invocation, clap::Error> {
        parse(line.split(' ').map(OsString::from), |_| Vec::new())
    }

    #[test]
    fn the_tree_is_sound() {
        command_tree().debug_assert();
    }

    /// Clap gives a global flag the value of any argument with its id.
    #[test]
    fn no_argument_has_the_id_of_a_global_flag() {
        let tree = command_tree();
        let global: Vec<_> = tree.get_arguments().filter(|it| it.is_global_set()).collect();
        let mut commands: Vec<_> = tree.get_subcommands().collect();
        while let Some(command) = commands.pop() {
            for own in command.get_arguments() {
                let taken = global.iter().any(|it| it.get_id() == own.get_id());
                assert!(!taken, "`{}` of `{}`", own.get_id(), command.get_name());
            }
            commands.extend(command.get_subcommands());
        }
    }

    #[test]
    fn an_id_is_given_by_place_or_by_either_flag() {
        for line in
            ["f get-formation form_1", "f get-formation --id form_1", "f get-formation --formationId form_1"]
        {
            match parsed(line).expect(line).command {
                Command::Static(Static::GetFormation(formation)) => assert_eq!(formation.get(), "form_1"),
                other => panic!("{line}: {other:?}"),
            }
        }
        assert!(parsed("f get-formation").is_err());
    }

    #[test]
    fn the_pkl_commands_are_told_from_others() {
        for (line, expected) in [
            ("f pkl", true),
            ("f pkl eval --nonsense", true),
            ("f --color never pkl eval", true),
            ("f --color=never pkl eval", true),
            ("f --profile pkl graph", false),
            ("f graph pkl", false),
            ("f", false),
        ] {
            assert_eq!(calls_pkl(line.split(' ').map(OsString::from)), expected, "{line}");
        }
    }

    #[test]
    fn help_is_a_command_too() {
        for line in
            ["f help", "f help get-formation", "f help agent start", "f help pkl eval", "f plugin help test"]
        {
            let error = parsed(line).expect_err(line);
            assert_eq!(error.kind(), ErrorKind::DisplayHelp, "{line}");
        }
        let of = |line: &str| parsed(line).expect_err("help").to_string();
        assert_eq!(of("f help get-formation"), of("f get-formation --help"));
        let tree = Cli::command();
        let families: Vec<&str> =
            (tree.get_subcommands().filter(|it| it.has_subcommands())).map(clap::Command::get_name).collect();
        let mut known = spelling::FAMILIES.to_vec();
        known.retain(|name| *name != "agent");
        known.sort_by_key(|name| families.iter().position(|family| family == name));
        assert_eq!(known, families);
    }

    #[test]
    fn two_templates_are_refused() {
        let line = "f validate-formation --template {} --template-file a.yaml";
        let error = parsed(line).expect_err("two templates").to_string();
        assert!(error.contains("cannot be used with"), "{error}");
    }
}
