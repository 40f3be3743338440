//! One module per command or family of commands. Most commands send a few requests and print the result.

mod access;
mod admin;
mod agent;
mod answer;
mod applied_outputs;
mod apply_report;
mod basics;
mod chat;
mod command;
mod command_status;
mod completions;
mod configure;
mod confirmation;
mod console;
mod deploy;
mod drift;
mod environment;
mod environment_stacks;
#[cfg(feature = "terraform")]
mod estate;
mod explain;
mod export;
mod files;
mod fmt;
mod forma;
mod formation;
mod formation_name;
mod graph;
mod history;
mod import;
mod install_locked;
mod known_project;
mod kubernetes;
mod language;
#[cfg(feature = "agents")]
mod listen;
mod local_only;
mod local_plugins;
#[cfg(feature = "lsp")]
mod lsp;
#[cfg(feature = "mcp")]
mod mcp;
#[cfg(feature = "terraform")]
mod module;
mod names;
mod netrc;
mod output;
mod parameter_warnings;
mod pkl;
mod plugin;
mod project;
#[cfg(feature = "terraform")]
mod provider;
mod refusals;
mod request;
mod resource;
mod restore;
mod review;
mod revisions;
#[cfg(feature = "terraform")]
pub(crate) mod root;
mod routed;
mod rules;
mod sign_in;
mod stacks;
mod template_values;
mod types;
mod unfinished_rotation;
mod unread;
mod update_warnings;
mod users;

pub(crate) use environment::explain as explain_project;

use crate::args::{Agent, Command, Commands, Invocation, Plugin, Review, Schema, Static, Status};
use crate::context;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::rollback_policy::RollbackPolicy;
use crate::session::Session;
use crate::ui::activity::{self, Phase};
use crate::ui::{machine, notice, style};
use formwork_client::session::{Need, telemetry};

/// Runs a command.
///
/// # Errors
/// The command's error, which the caller prints.
pub(crate) fn run(invocation: Invocation) -> Result<Exit, CommandError> {
    let start_up = activity::enter(Phase::StartUp);
    // Apply the global flags to the process-wide settings: colour, profile, machine output and the activity line.
    style::choose(invocation.global.color);
    context::configure(invocation.global.profile.clone(), invocation.global.eval_limits);
    machine::choose(&invocation.global, &invocation.command);
    activity::choose(&invocation.global);
    forma::terraform_json::remove_earlier(&invocation.command).inspect_err(machine::print_error)?;
    environment::select(&invocation.global, &invocation.command).inspect_err(machine::print_error)?;
    context::set_rollback_policy(RollbackPolicy::from_command(&invocation.command));
    local_only::note(&invocation.command);
    drop(start_up);
    execute(invocation).inspect_err(machine::print_error)
}

/// Runs a command with what it needs: nothing, an async runtime, or also a session.
fn execute(invocation: Invocation) -> Result<Exit, CommandError> {
    let Invocation { global, command } = invocation;
    crate::log::install_if_debugging();
    // These commands need no async runtime, so they run before one is built.
    let command = match command {
        Command::Static(Static::Completions(arguments)) => return completions::run(&arguments),
        Command::Static(Static::Configure(arguments)) => return configure::run(&global, &arguments),
        Command::Static(Static::Explain(arguments)) => return explain::run(&arguments),
        Command::Static(Static::ListCommands) => return completions::list(),
        Command::Static(Static::Pkl(command)) => return pkl::run(&command),
        Command::Static(Static::Eval(arguments)) => return forma::eval(&global, &arguments),
        Command::Static(Static::Fmt(arguments)) => return fmt::run(&arguments),
        Command::Static(Static::Types(arguments)) => return types::run(&arguments),
        #[cfg(feature = "mcp")]
        Command::Static(Static::Mcp(arguments)) => return mcp::run(&global, &arguments),
        #[cfg(feature = "lsp")]
        Command::Static(Static::Lsp(arguments)) => return lsp::run(&global, &arguments),
        Command::Static(Static::Version) => return completions::version(),
        command => command,
    };
    let runtime = activity::during(Phase::StartUp, || runtime(&command))?;
    let is_server = matches!(command, Command::Static(Static::Agent(Agent::Start(_)) | Static::Console(_)));
    let finish_telemetry = telemetry::start((!is_server).then_some(global.command.as_str()), notice::warn);
    let outcome = runtime.block_on(async {
        match command {
            Command::Static(Static::Agent(command)) => agent::run(&global, command).await,
            Command::Static(Static::Console(arguments)) => console::run(&global, &arguments).await,
            #[cfg(feature = "agents")]
            Command::Static(Static::Listen(arguments)) => listen::run(arguments).await,
            Command::Static(Static::Plugin(Plugin::Install(arguments))) if arguments.path.is_none() => {
                Box::pin(install_locked::run(&global, arguments.no_verify)).await
            }
            Command::Static(Static::Plugin(command)) => plugin::run(command).await,
            #[cfg(feature = "terraform")]
            Command::Static(Static::Provider(command)) => provider::run(&global, command).await,
            #[cfg(feature = "terraform")]
            Command::Static(Static::Module(command)) => module::run(command).await,
            #[cfg(not(feature = "terraform"))]
            Command::Static(command @ (Static::Provider(_) | Static::Module(_))) => {
                drop(command);
                let message =
                    "this `formwork` was built without the feature `terraform`, so it has no providers";
                Err(CommandError::Unavailable(message.to_owned()))
            }
            Command::Static(Static::Admin(command)) => admin::run(&global, command).await,
            Command::Static(Static::Schema(Schema::Add(arguments))) => kubernetes::add(&arguments).await,
            Command::Static(Static::Schema(Schema::Diff(arguments))) => plugin::schema_diff(arguments).await,
            Command::Static(Static::Schema(Schema::FromCrd(arguments))) => kubernetes::from_crd(&arguments),
            Command::Static(Static::Chart(command)) => kubernetes::chart(&command),
            Command::Static(Static::Import(command)) => import::run(&global, command).await,
            Command::Static(Static::Project(command)) => project::run(command).await,
            Command::Static(Static::Init(arguments)) => project::init(&arguments).await,
            Command::Static(Static::Login(arguments)) if arguments.username.is_none() => {
                sign_in::login(&arguments).await
            }
            // Every other command needs a session: a connection to a server, or one that runs in this process.
            mut command => {
                #[cfg(feature = "terraform")]
                if let Some(exit) = Box::pin(estate::run(&global, &command)).await? {
                    return Ok(exit);
                }
                crate::args::reject_flags_of_roots(&command).map_err(CommandError::Argument)?;
                let rules = rules::to_send(&command)?;
                #[cfg(feature = "terraform")]
                Box::pin(root::prepare(&command)).await?;
                let mut session = Session::connect(&global, need(&command)).await?;
                if session.was_interrupted() {
                    session.leave().await;
                    return Err(CommandError::Interrupted);
                }
                session.send_rules(&rules);
                #[cfg(feature = "terraform")]
                root::ephemeral::supply(&session, &command);
                #[cfg(feature = "terraform")]
                root::note_saving(&session, &command);
                history::report_source(&mut session, &global, &command);
                if let Err(error) = Box::pin(environment_stacks::limit(&mut session, &mut command)).await {
                    session.leave().await;
                    return Err(error);
                }
                let outcome = Box::pin(dispatch(&session, command)).await;
                let was_canceled = session.leave().await;
                outcome.map(|exit| if was_canceled { Exit::Interrupted } else { exit })
            }
        }
    });
    let _phase = activity::enter(Phase::Closing);
    // Abandoned blocking tasks must not keep the process alive.
    runtime.shutdown_background();
    finish_telemetry(!matches!(outcome, Ok(Exit::Done | Exit::Changes)));
    outcome
}

/// Builds the async runtime. Commands that only validate run on one thread; all others get worker threads.
fn runtime(command: &Command) -> Result<tokio::runtime::Runtime, CommandError> {
    let mut builder = match need(command) {
        Need::Nothing => tokio::runtime::Builder::new_current_thread(),
        _ => tokio::runtime::Builder::new_multi_thread(),
    };
    builder.enable_all().build().map_err(CommandError::Runtime)
}

/// The access that a command needs from its session.
fn need(command: &Command) -> Need {
    use crate::args::ResourceAction as Resource;
    match command {
        Command::Static(
            Static::ValidateFormation(_) | Static::ValidateOrchestration(_) | Static::FormationSchema,
        ) => Need::Nothing,
        // A forma may refer to stored resources; a template is self-contained.
        Command::Static(Static::Graph(arguments)) => {
            if arguments.forma().is_some() {
                Need::Read
            } else {
                Need::Nothing
            }
        }
        Command::Static(Static::Validate(_)) => Need::Check,
        Command::Static(Static::PlanFormation(arguments)) if arguments.save => Need::Write,
        Command::Static(Static::Command(Commands::Status(arguments))) if arguments.watch => Need::Follow,
        Command::Static(Static::Status(Status::Command(arguments))) if arguments.watch => Need::Follow,
        Command::Static(Static::History(arguments)) if arguments.watch => Need::Follow,
        Command::Static(
            Static::Inventory(_)
            | Static::Output(_)
            | Static::Extract(_)
            | Static::Export(_)
            | Static::Command(_)
            | Static::History(_)
            | Static::Blame(_)
            | Static::Status(_)
            | Static::PlanFormation(_)
            | Static::ListFormations(_)
            | Static::GetFormation(_)
            | Static::ListFormationEvents(_)
            | Static::Drift(_)
            | Static::ListFormationRevisions(_)
            | Static::GetFormationRevision(_)
            | Static::DiffFormationRevisions(_)
            | Static::GetOperation(_)
            | Static::GetPlan(_)
            | Static::ListProjects(_)
            | Static::GetProject(_)
            | Static::GetProjectPrices(_)
            | Static::DownloadFile(_)
            | Static::DownloadFileBase64(_)
            | Static::ListTokens(_)
            | Static::Login(_)
            | Static::GetCurrentUser
            | Static::ListUsers(_)
            | Static::GetUser(_)
            | Static::ListAuditEntries(_),
        ) => Need::Read,
        Command::Static(Static::Apply(arguments)) if arguments.submit => Need::Write,
        Command::Static(Static::Apply(arguments)) if arguments.plan_out.is_some() => Need::SavePlan,
        Command::Static(Static::Destroy(arguments)) if arguments.plan_out.is_some() => Need::SavePlan,
        Command::Static(Static::Apply(arguments)) if arguments.simulate => Need::Read,
        Command::Static(Static::Destroy(arguments)) if arguments.simulate => Need::Read,
        Command::Static(Static::State(command)) if command.only_reads() => Need::Read,
        Command::Static(Static::Rollback(arguments)) if arguments.approval.simulate => Need::Read,
        Command::Static(Static::Rotate(arguments)) if arguments.approval.simulate => Need::Read,
        Command::Static(Static::Review(command)) if command.only_reads() => Need::Read,
        Command::Static(Static::Rules(command)) if command.only_reads() => Need::Read,
        Command::Static(Static::Access(command)) if command.only_reads() => Need::Read,
        Command::Static(Static::WatchOperation(_)) => Need::Follow,
        Command::Static(Static::Cancel(_) | Static::CancelOperation(_)) => Need::Cancel,
        Command::Resource(call)
            if matches!(
                call.action,
                Resource::List { .. } | Resource::Get { .. } | Resource::Related { .. }
            ) =>
        {
            Need::Read
        }
        Command::Routed(call) if call.method == formwork_api::HttpMethod::Get => Need::Read,
        _ => Need::Write,
    }
}

/// Whether a command reads or changes live objects.
fn reaches_objects(command: &Static) -> bool {
    use Static::{
        Apply, ApplyPlan, CreateFormation, DeleteFormation, Destroy, Discover, Drift, Export, Extract,
        PlanFormation, Rollback, Rotate, Sync, UpdateFormation,
    };
    matches!(command, Apply(_) | Destroy(_) | Rollback(_) | Rotate(_) | Drift(_) | Sync(_) | Discover(_))
        || matches!(command, Extract(_) | Export(_) | ApplyPlan(_) | PlanFormation(_))
        || matches!(command, CreateFormation(_) | UpdateFormation(_) | DeleteFormation(_))
        || matches!(command, Static::Review(Review::Apply { .. }))
}

/// Runs a command that needs a session.
#[allow(clippy::too_many_lines, reason = "one line for each command")]
async fn dispatch(session: &Session, command: Command) -> Result<Exit, CommandError> {
    let mut command = match command {
        Command::Resource(call) => return resource::run(session, call).await,
        Command::Routed(call) => return routed::run(session, call).await,
        Command::Static(command) => command,
    };
    if reaches_objects(&command) {
        session.check_profile()?;
    }
    // Connecting resumes interrupted operations, which may have completed this very destroy.
    if let Static::Destroy(arguments) = &command
        && let Some(name) = stacks::already_destroyed(session, arguments).await?
    {
        return forma::report_destroyed(arguments, name);
    }
    match &command {
        Static::Apply(_)
        | Static::Destroy(_)
        | Static::PlanFormation(_)
        | Static::CreateFormation(_)
        | Static::UpdateFormation(_) => session.require_locked_plugins().await?,
        // These call plugins, but neither evaluate the source nor need to write, so nothing else gives the cause.
        Static::Drift(_) | Static::Extract(_) | Static::Rollback(_) | Static::Rotate(_) => {
            session.note_unlocked_plugin();
        }
        _ => {}
    }
    // Resolve the names of formations and stacks in the arguments.
    formation_name::resolve(session, &mut command).await?;
    stacks::resolve(session, &mut command).await?;
    match command {
        Static::Validate(arguments) => forma::validate(session, &arguments).await,
        Static::Apply(arguments) => {
            let mut outcome = Box::pin(forma::apply(session, &arguments)).await;
            if let Err(error) = &mut outcome {
                Box::pin(drift::offer_to_absorb(session, &arguments, error)).await;
            }
            outcome
        }
        Static::Destroy(arguments) => Box::pin(forma::destroy(session, &arguments)).await,
        Static::Output(arguments) => output::output(session, &arguments).await,
        Static::State(command) => Box::pin(forma::state(session, &command)).await,
        Static::Inventory(command) => forma::inventory(session, &command).await,
        Static::Sync(arguments) => forma::sync(session, &arguments).await,
        Static::Discover(arguments) => forma::discover(session, &arguments).await,
        Static::Extract(arguments) => forma::extract(session, &arguments).await,
        Static::Export(command) => export::run(session, &command).await,
        Static::Command(command) => command::run(session, &command).await,
        Static::Status(Status::Command(arguments)) => command::recent(session, &arguments).await,
        Static::History(arguments) => history::run(session, &arguments).await,
        Static::Blame(arguments) => history::blame(session, &arguments).await,
        Static::Rollback(arguments) => forma::rollback(session, &arguments).await,
        Static::Rotate(arguments) => forma::rotate(session, &arguments).await,
        Static::Review(command) => Box::pin(review::run(session, &command)).await,
        Static::Rules(command) => rules::run(session, &command).await,
        Static::Cancel(arguments) => command::cancel(session, &arguments).await,
        Static::ValidateFormation(arguments) => formation::validate(session, &arguments).await,
        Static::FormationSchema => basics::show_at(session, "/formations/schema.json").await,
        Static::PlanFormation(arguments) => formation::plan(session, &arguments).await,
        Static::CreateFormation(arguments) => deploy::create(session, &arguments).await,
        Static::UpdateFormation(arguments) => deploy::update(session, &arguments).await,
        Static::DeleteFormation(arguments) => deploy::delete(session, &arguments).await,
        Static::ListFormations(arguments) => {
            let filters = [("project_id", arguments.project_id.as_deref())];
            basics::list_where(session, "/formations", &arguments.page, &filters).await
        }
        Static::GetFormation(arguments) => basics::get(session, "/formations", arguments.get()).await,
        Static::ListFormationEvents(arguments) => formation::events(session, &arguments).await,
        Static::Drift(arguments) => drift::run(session, &arguments).await,
        Static::ListFormationRevisions(arguments) => revisions::list(session, &arguments).await,
        Static::GetFormationRevision(arguments) => revisions::get(session, &arguments).await,
        Static::DiffFormationRevisions(arguments) => revisions::diff(session, &arguments).await,
        Static::GetPlan(plan) => basics::get(session, "/plans", &plan.plan_hash).await,
        Static::ApplyPlan(arguments) => deploy::apply_plan(session, &arguments).await,
        Static::GetOperation(operation) => basics::get(session, "/operations", operation.get()).await,
        Static::WatchOperation(operation) => deploy::watch(session, &operation).await,
        Static::CancelOperation(arguments) => basics::cancel_operation(session, &arguments).await,
        Static::ListProjects(page) => basics::list(session, "/projects", &page).await,
        Static::CreateProject(arguments) => basics::create_project(session, &arguments).await,
        Static::GetProject(project) => basics::get(session, "/projects", project.get()).await,
        Static::UpdateProject(arguments) => basics::update_project(session, &arguments).await,
        Static::DeleteProject(project) => basics::delete(session, "/projects", project.get()).await,
        Static::GetProjectPrices(arguments) => files::prices(session, &arguments).await,
        Static::UpdateProjectPrices(arguments) => files::set_prices(session, &arguments).await,
        Static::UploadFile(arguments) => files::upload(session, &arguments).await,
        Static::DownloadFile(arguments) => files::download(session, &arguments).await,
        Static::UploadFileBase64(arguments) => {
            files::send(session, arguments.content, &arguments.about, None).await
        }
        Static::DownloadFileBase64(file) => basics::show_at(session, &files::base64_path(&file)).await,
        Static::ValidateOrchestration(arguments) => files::validate_orchestration(session, &arguments).await,
        Static::ListTokens(page) => basics::list(session, "/tokens", &page).await,
        Static::CreateToken(arguments) => basics::create_token(session, &arguments).await,
        Static::DeleteToken(token) => basics::delete(session, "/tokens", token.get()).await,
        Static::Login(arguments) => users::login(session, arguments).await,
        Static::Access(command) => access::run(session, &command).await,
        Static::BootstrapUser(arguments) => users::bootstrap(session, &arguments).await,
        Static::GetCurrentUser => basics::show_at(session, "/users/me").await,
        Static::ListUsers(page) => basics::list(session, "/users", &page).await,
        Static::CreateUser(arguments) => users::create(session, &arguments).await,
        Static::GetUser(user) => basics::get(session, "/users", user.get()).await,
        Static::DeleteUser(user) => basics::delete(session, "/users", user.get()).await,
        Static::AttachUserPolicies(arguments) => users::attach(session, &arguments).await,
        Static::ListAuditEntries(arguments) => users::audit(session, &arguments).await,
        Static::Chat(arguments) => chat::run(session, &arguments).await,
        Static::Graph(arguments) => graph::run(session, &arguments).await,
        Static::Agent(_)
        | Static::Console(_)
        | Static::Status(Status::Agent(_))
        | Static::Plugin(_)
        | Static::Provider(_)
        | Static::Module(_)
        | Static::Chart(_)
        | Static::Admin(_)
        | Static::Schema(_)
        | Static::Import(_)
        | Static::Project(_)
        | Static::Init(_)
        | Static::Configure(_)
        | Static::Explain(_)
        | Static::Completions(_)
        | Static::ListCommands
        | Static::Eval(_)
        | Static::Fmt(_)
        | Static::Types(_)
        | Static::Version
        | Static::Pkl(_) => unreachable!("`run` answers these before it connects"),
        #[cfg(feature = "agents")]
        Static::Listen(_) => unreachable!("`run` answers it before it connects"),
        #[cfg(feature = "lsp")]
        Static::Lsp(_) => unreachable!("`run` answers it before it builds a runtime"),
        #[cfg(feature = "mcp")]
        Static::Mcp(_) => unreachable!("`run` answers it before it builds a runtime"),
        Static::Plan(_) => unreachable!("parsing rewrites it"),
    }
}
