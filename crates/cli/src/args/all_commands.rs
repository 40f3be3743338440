//! The list of commands, each with its summary and the type of its arguments.

#[cfg(feature = "agents")]
use super::Listen;
#[cfg(feature = "lsp")]
use super::Lsp;
#[cfg(feature = "mcp")]
use super::Mcp;
use super::{
    Access, Admin, Agent, ApplyPlan, AttachUserPolicies, Blame, Cancel, CancelOperation, Chart, Chat,
    Commands, Configure, Console, CreateFormation, CreateProject, CreateToken, CreateUser, Credentials,
    DeleteFormation, DiffFormationRevisions, DownloadFile, Drift, Export, FileId, Fmt, FormaApply,
    FormaDestroy, FormaDiscover, FormaEval, FormaExtract, FormaSync, FormationEvents, FormationId,
    FormationRevision, Graph, History, Import, Init, Inventory, ListAuditEntries, ListFormations, Login,
    Module, OperationId, Page, Pkl, PlanFormation, PlanHash, Plugin, Project, ProjectId, ProjectPrices,
    Provider, ResourceCall, Review, Rollback, Rotate, RoutedCall, Rules, Schema, ShowOutput, State, Status,
    TokenId, Types, UpdateFormation, UpdateProject, UpdateProjectPrices, UploadFile, UploadFileBase64,
    UserId, Validate, ValidateFormation, ValidateOrchestration, verbs,
};
use clap::{Args, Subcommand};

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
    /// Check a forma or template without reading live resources
    Validate(Validate),
    /// Find a resource type, and show its import, its properties and an example
    Types(Types),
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
    /// Draw a new value for a generated secret, and update its users
    Rotate(Rotate),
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
    /// Write a stack in the format of another tool
    #[command(subcommand)]
    Export(Export),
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
    /// List tenants, which the API calls projects
    ListProjects(Page),
    /// Create a tenant
    CreateProject(CreateProject),
    /// Show a tenant
    GetProject(ProjectId),
    /// Update a tenant's name and settings; `null` restores a default
    UpdateProject(UpdateProject),
    /// Delete an empty tenant
    DeleteProject(ProjectId),
    /// Show a tenant's price list
    GetProjectPrices(ProjectPrices),
    /// Set a tenant's prices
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
