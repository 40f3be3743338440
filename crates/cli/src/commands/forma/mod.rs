//! The commands on formae: apply, destroy, eval, graph, inventory.

mod extract;
mod inventory;
mod json_file;
mod output;
mod parked;
mod plan_file;
mod state;
mod template;
mod template_plan;
#[cfg(feature = "terraform")]
mod terraform;
mod unfinished_import;
mod validate;
mod work;

#[cfg(feature = "kubernetes")]
pub(super) use extract::Destination;
pub(crate) use extract::extract;
pub(crate) use inventory::{discover, inventory, sync};
pub(super) use json_file::DECLARING;
pub(crate) use output::output;
pub(crate) use state::state;
#[cfg(feature = "terraform")]
pub(crate) use terraform::import_terraform;
pub(crate) use validate::validate;
pub(super) use work::{answers_yes, ended, is_attended};

use super::language::Language;
use super::pkl::forma::FormaHost;
use super::project_id::Source;
use super::{CommandError, var_files};
use crate::args::{
    self, Assignment, Consumer, FormaApply, FormaDestroy, FormaEval, FormaOutput, Graph, GraphFormat,
    Machine, Parameter, VarFiles,
};
use crate::exit::Exit;
use crate::session::{Session, plugins};
use crate::ui::{error, graph as drawn_graph, json, plan};
use formwork_api::view::decode;
use formwork_api::{
    ApiError, ClientError, FormaCommand, FormaCommandKind, GraphForma, HttpMethod, OnDependents, OnFailure,
};
use formwork_config::{DataDir, Environment};
use formwork_forma::wire::{self, Places};
use formwork_forma::{Forma, FormaError, Invalid, versions};
use formwork_model::{ProjectId, SourceFile, SourceMap, Suggest};
use pkl_core::reader::file_path;
use serde_json::Value;
use std::path::Path;
use std::sync::Arc;
use work::{Route, Work};

/// A forma, evaluated, with its files as they may be drawn.
pub(super) struct Evaluated {
    pub(super) forma: Forma,
    drawn: Arc<SourceMap>,
}

fn evaluated(
    file: &Path,
    given @ (files, property): (&VarFiles, &[Assignment]),
    command: &str,
    mode: &str,
) -> Result<Evaluated, CommandError> {
    if file.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("json")) {
        if !files.paths.is_empty() {
            let name = file.display();
            return Err(CommandError::Argument(format!(
                "cannot use `--var-file`: `{name}` is already evaluated. Use the Pkl module instead"
            )));
        }
        let forma = json_file::read(file, property)?;
        return Ok(Evaluated { drawn: Arc::new(forma.drawable()), forma });
    }
    super::language::reject_other_files(file)?;
    Ok(var_files::evaluate_forma(file, given, command, mode)?.1)
}

pub(super) fn evaluated_by(host: &FormaHost, property: &[Assignment]) -> Result<Evaluated, CommandError> {
    // Who may see which project is the server's to say: references are within the one it takes.
    let (forma, warnings) = host.evaluate(&ProjectId::from("")).map_err(|error| failed(host, error))?;
    for given in property {
        demand_known(host, &forma, given)?;
    }
    let drawn = Arc::new(forma.drawable());
    error::print_diagnostics(&warnings, &drawn);
    Ok(Evaluated { forma, drawn })
}

/// How a command fails whose forma can't be had.
pub(super) fn failed(host: &FormaHost, error: FormaError) -> CommandError {
    match error {
        FormaError::Evaluate(error) => {
            let text = |uri: &str| formwork_diagnostics::text::read(file_path(uri)?).ok();
            let stopped = Invalid::stopped(&error, FormaHost::base().as_deref(), text);
            stopped.map_or_else(|| host.linked(*error).into(), refused)
        }
        FormaError::Invalid(invalid) => refused(*invalid),
        error => CommandError::Argument(with_cause(&error)),
    }
}

fn refused(Invalid { found, source_map }: Invalid) -> CommandError {
    CommandError::Forma { diagnostics: found, map: Box::new(source_map) }
}

/// The flag of a property that a forma declares.
fn flag_of((name, property): (&Arc<str>, &Value)) -> String {
    property["Flag"].as_str().map_or_else(|| name.to_string(), str::to_owned)
}

/// Refuses a property that is only named, which says that it is true, where that can't be.
pub(super) fn demand_values(file: &Path, given: &[Assignment]) -> Result<(), CommandError> {
    let bare: Vec<&str> =
        given.iter().filter(|given| given.value.is_none()).map(|given| given.name.as_str()).collect();
    if bare.is_empty() {
        return Ok(());
    }
    let declared = parameters(file);
    let lacking =
        declared.iter().find(|known| known.type_name != "Boolean" && bare.contains(&known.flag.as_str()));
    let Some(name) = lacking.map(|known| &known.flag) else { return Ok(()) };
    Err(CommandError::Argument(format!("the property `{name}` needs a value: `-p {name}=VALUE`")))
}

/// Refuses a property that the forma neither declares nor asked for: it would change nothing.
fn demand_known(host: &FormaHost, forma: &Forma, given: &Assignment) -> Result<(), CommandError> {
    let name = given.name.as_str();
    let known: Vec<String> = forma.properties.iter().map(flag_of).collect();
    if known.iter().any(|known| known == name) || host.asked_for(name) {
        return Ok(());
    }
    let near = Suggest::default().nearest(name, known.iter().map(String::as_str));
    let help = match (near, known.is_empty()) {
        (Some(near), _) => format!("did you mean `{near}`?"),
        (None, true) => "it has no properties".to_owned(),
        (None, false) => format!("its properties are `{}`", known.join("`, `")),
    };
    Err(CommandError::Argument(format!("the forma has no property `{name}`: {help}")))
}

/// The properties that a forma may be given as flags; none if it can't be looked into, which the command itself will
/// say why.
pub(crate) fn parameters(file: &Path) -> Vec<Parameter> {
    let Ok(host) = FormaHost::new(file, &[], "eval", "properties") else { return Vec::new() };
    let properties = host.properties().unwrap_or_default();
    let text = |value: &Value| match value {
        Value::Null => None,
        Value::String(text) => Some(text.clone()),
        other => Some(other.to_string()),
    };
    let parameter = |(name, property): (Arc<str>, Value)| Parameter {
        flag: text(&property["Flag"]).unwrap_or_else(|| name.to_string()),
        type_name: text(&property["Type"]).unwrap_or_else(|| "VALUE".to_owned()),
        doc: text(&property["Description"]),
        default: text(&property["Default"]),
    };
    properties.into_iter().map(parameter).collect()
}

fn with_cause(error: &dyn std::error::Error) -> String {
    error.source().map_or_else(|| error.to_string(), |cause| format!("{error}: {cause}"))
}

pub(crate) fn eval(arguments: &FormaEval) -> Result<Exit, CommandError> {
    let Evaluated { forma, .. } = evaluated(
        &arguments.forma.file,
        (&arguments.forma.var_files, &arguments.forma.property),
        "eval",
        arguments.mode(),
    )?;
    demand_versions(&forma)?;
    let document = wire::masked(&forma);
    let schema = match arguments.output.output_consumer {
        Consumer::Machine => arguments.output.output_schema,
        // What a person reads best of what is nested.
        Consumer::Human => Machine::Yaml,
    };
    print(&document, schema)?;
    Ok(Exit::Done)
}

/// Refuses what the versions of the forma's own targets do not have, as far as the plugins of this machine tell.
fn demand_versions(forma: &Forma) -> Result<(), CommandError> {
    // Evaluating needs no data directory, and without one nothing is installed.
    let Ok(data_dir) = DataDir::locate(&Environment::from_process()) else { return Ok(()) };
    let schemas = plugins::versioned_schemas(&data_dir)?;
    let found = versions::check(forma, versions::Configs::new(), &schemas).map_err(CommandError::Argument)?;
    if found.has_errors() { Err(refused(Invalid { found, source_map: forma.drawable() })) } else { Ok(()) }
}

/// A request that says nothing but what it is.
fn request(command: FormaCommandKind, project_id: Option<&String>) -> FormaCommand {
    FormaCommand {
        command,
        project_id: project_id.cloned(),
        forma: None,
        plan: None,
        query: None,
        places: None,
        mode: None,
        simulate: true,
        plan_out: false,
        force: false,
        on_dependents: OnDependents::Abort,
        on_failure: None,
        plan_hash: None,
    }
}

/// The plan of reconciling a forma.
pub(super) async fn planned(
    session: &Session,
    Evaluated { forma, drawn }: &Evaluated,
    project_id: Option<&String>,
) -> Result<Value, CommandError> {
    let request = FormaCommand {
        forma: Some(wire::write(forma)),
        places: Some(Places::of(&forma.source_map).to_json()),
        mode: Some(formwork_api::FormaMode::Reconcile),
        ..request(FormaCommandKind::Apply, project_id)
    };
    Ok(work::submit(session, &request, drawn).await?.get_mut("plan").map(Value::take).unwrap_or_default())
}

pub(crate) async fn apply(session: &Session, arguments: &FormaApply) -> Result<Exit, CommandError> {
    if arguments.detailed_exitcode && !arguments.only_looks() {
        let message = "`--detailed-exitcode` requires `--simulate` or `--plan-out`";
        return Err(CommandError::Argument(message.to_owned()));
    }
    let exit = match (&arguments.plan, &arguments.forma.file) {
        (Some(file), _) => apply_plan(session, arguments, file).await?,
        (None, Some(file)) if Language::of(file, arguments.template.name.is_some()) == Language::Template => {
            template::apply(session, arguments, file).await?
        }
        (None, Some(file)) => apply_forma(session, arguments, file).await?,
        (None, None) => return Err(CommandError::Argument("pass a forma or `--plan`".to_owned())),
    };
    Ok(if exit == Exit::Changes && !arguments.detailed_exitcode { Exit::Done } else { exit })
}

async fn apply_forma(session: &Session, arguments: &FormaApply, file: &Path) -> Result<Exit, CommandError> {
    let mode = match arguments.mode() {
        formwork_api::FormaMode::Reconcile => "reconcile",
        formwork_api::FormaMode::Patch => "patch",
    };
    template::reject_template_flags(arguments.template.name.as_ref(), &arguments.template.parameters)?;
    unfinished_import::reject(file)?;
    let given = (&arguments.forma.var_files, arguments.forma.property.as_slice());
    let Evaluated { mut forma, drawn } = evaluated(file, given, "apply", mode)?;
    forma.selection = formwork_forma::Selection {
        only: arguments.only.clone(),
        replace: arguments.replace.clone(),
        readdress: arguments.readdress.clone(),
        adopt: Vec::new(),
    };
    let request = FormaCommand {
        forma: Some(wire::write(&forma)),
        places: Some(Places::of(&forma.source_map).to_json()),
        mode: Some(arguments.mode()),
        force: arguments.force,
        on_dependents: arguments.on_dependents(),
        on_failure: Some(arguments.on_failure()),
        plan_out: arguments.plan_out.is_some(),
        ..request(FormaCommandKind::Apply, arguments.project_id.as_ref())
    };
    // The request has its own copy, and they may be large.
    forma.resources = Vec::new();
    let work = Work {
        verb: "apply",
        question: "Apply this plan?",
        route: Route::Commands,
        shown: plan::Options { source: None, all_properties: arguments.all_properties },
        simulate: arguments.only_looks(),
        plan_out: arguments.plan_out.as_deref(),
        yes: arguments.yes,
        decisions: &arguments.decisions,
        output: &arguments.output,
        layout: arguments.watch.status_output_layout,
        source: Source::of_file(file)?,
        take_over: arguments.take_over,
        confirm: forma.description.as_ref(),
        again: again(given, || {
            let mut again = format!("{} apply {} --mode {mode}", args::program(), word(file));
            let flags = [
                (arguments.force, " --force"),
                (arguments.take_over, " --take-over"),
                (arguments.on_failure() == OnFailure::Rollback, " --on-failure rollback"),
                (arguments.on_dependents() == OnDependents::Cascade, " --on-dependents cascade"),
            ];
            again.extend(flags.into_iter().filter_map(|(given, flag)| given.then_some(flag)));
            // Not `--replace`: what has been replaced already would be replaced once more.
            again
                .extend(arguments.only.iter().map(|it| format!(" --only {}", super::deploy::shell_word(it))));
            again + &in_project(arguments.project_id.as_ref())
        }),
    };
    work.run(session, request, drawn).await
}

/// Carries out what was planned before, and shows it first: a file says nothing to most people.
async fn apply_plan(session: &Session, arguments: &FormaApply, file: &Path) -> Result<Exit, CommandError> {
    let text = plan_file::read(file)?;
    if let Some(saved) = template_plan::SavedPlan::parse(&text, file)? {
        return template::apply_saved(session, arguments, saved).await;
    }
    let request =
        FormaCommand { plan: Some(text), ..request(FormaCommandKind::Apply, arguments.project_id.as_ref()) };
    let work = Work {
        verb: "apply",
        question: "Apply this plan?",
        route: Route::Commands,
        shown: plan::Options { source: None, all_properties: arguments.all_properties },
        simulate: arguments.simulate,
        plan_out: None,
        yes: arguments.yes,
        decisions: &arguments.decisions,
        output: &arguments.output,
        layout: arguments.watch.status_output_layout,
        source: Source::default(),
        take_over: arguments.take_over,
        confirm: None,
        // A plan that was carried out in part is outdated.
        again: Some(format!("{} apply FILE --mode … --plan-out {}", args::program(), word(file))),
    };
    work.run(session, request, Arc::default()).await
}

pub(crate) async fn destroy(session: &Session, arguments: &FormaDestroy) -> Result<Exit, CommandError> {
    let is_named = arguments.template.name.is_some();
    if arguments
        .forma
        .file
        .as_deref()
        .map_or(is_named, |file| Language::of(file, is_named) == Language::Template)
    {
        return template::destroy(session, arguments).await;
    }
    template::reject_template_flags(arguments.template.name.as_ref(), &arguments.template.parameters)?;
    let given = (&arguments.forma.var_files, arguments.forma.property.as_slice());
    let base = FormaCommand {
        on_dependents: arguments.on_dependents(),
        ..request(FormaCommandKind::Destroy, arguments.project_id.as_ref())
    };
    let program = args::program();
    let cascades = arguments.on_dependents() == OnDependents::Cascade;
    let cascading = if cascades { " --on-dependents cascade" } else { "" };
    let taking_over = if arguments.take_over { " --take-over" } else { "" };
    let flags = format!("{cascading}{taking_over}{}", in_project(arguments.project_id.as_ref()));
    let (request, drawn, again) = match (&arguments.query, &arguments.forma.file) {
        (Some(query), _) => {
            let again = format!("{program} destroy --query {}{flags}", super::deploy::shell_word(query));
            let again = Some(again);
            (FormaCommand { query: Some(query.clone()), ..base }, in_query(query), again)
        }
        (None, Some(file)) => {
            let Evaluated { forma, drawn } = evaluated(file, given, "destroy", "none")?;
            let request = FormaCommand {
                forma: Some(wire::write(&forma)),
                places: Some(Places::of(&forma.source_map).to_json()),
                ..base
            };
            let again = again(given, || format!("{program} destroy {}{flags}", word(file)));
            (request, drawn, again)
        }
        (None, None) => return Err(CommandError::Argument("pass a forma or `--query`".to_owned())),
    };
    let work = Work {
        verb: "destroy",
        question: "Destroy these resources?",
        route: Route::Commands,
        shown: plan::Options::default(),
        simulate: arguments.simulate,
        plan_out: None,
        yes: arguments.yes,
        decisions: &arguments.decisions,
        output: &arguments.output,
        layout: arguments.watch.status_output_layout,
        source: arguments.forma.file.as_deref().map_or_else(Source::of_working_directory, Source::of_file)?,
        take_over: arguments.take_over,
        confirm: None,
        again,
    };
    let exit = work.run(session, request, drawn).await?;
    Ok(if exit == Exit::Changes { Exit::Done } else { exit })
}

/// What to run again. What properties were given may be secret, so it is not repeated, and without it the command is
/// another one.
fn again((files, property): (&VarFiles, &[Assignment]), command: impl FnOnce() -> String) -> Option<String> {
    (files.paths.is_empty() && property.is_empty()).then(command)
}

fn word(file: &Path) -> String {
    super::deploy::shell_word(&file.display().to_string())
}

pub(super) fn in_project(project: Option<&String>) -> String {
    project.map_or_else(String::new, |id| format!(" --project-id {}", super::deploy::shell_word(id)))
}

/// The graph of a forma.
pub(crate) async fn graph(session: &Session, arguments: &Graph, file: &Path) -> Result<Exit, CommandError> {
    let Evaluated { forma, drawn } =
        evaluated(file, (&arguments.var_files, &arguments.property), "eval", "none")?;
    let body = GraphForma {
        project_id: arguments.project_id.clone(),
        forma: wire::write(&forma),
        places: Some(Places::of(&forma.source_map).to_json()),
    };
    let body = serde_json::to_value(body).unwrap_or_default();
    let answer = asked(session, HttpMethod::Post, "/commands/graph", &[], Some(&body), &drawn).await?;
    if arguments.format == GraphFormat::Json {
        json::print(&answer)?;
        return Ok(Exit::Done);
    }
    let graph: formwork_api::Graph = decode(&answer)?;
    json::print_text(&drawn_graph::render(&graph, arguments.format))?;
    Ok(Exit::Done)
}

/// Sends a request. What is wrong with it is drawn in its sources.
pub(super) async fn asked(
    session: &Session,
    method: HttpMethod,
    path: &str,
    query: &[(&str, &str)],
    body: Option<&Value>,
    drawn: &Arc<SourceMap>,
) -> Result<Value, CommandError> {
    let client = session.client().clone().with_timeout(None);
    answered(client.request(method, path, query, body).await, drawn)
}

/// The body of an answer; a refusal is drawn in the files.
fn answered(
    answer: Result<formwork_api::Answer, ClientError>,
    drawn: &Arc<SourceMap>,
) -> Result<Value, CommandError> {
    let refused = |error: Box<ApiError>| CommandError::Refused { error, map: Arc::clone(drawn) };
    match answer {
        Ok(answer) => Ok(answer.body.unwrap_or_default()),
        Err(ClientError::Api(error)) => Err(refused(error)),
        Err(error) => Err(error.into()),
    }
}

/// A query as the source of what is wrong with it.
pub(super) fn in_query(query: &str) -> Arc<SourceMap> {
    Arc::new(SourceMap { files: vec![SourceFile::new("query", query)], ..SourceMap::default() })
}

/// One document on stdout.
pub(super) fn print(document: &Value, schema: Machine) -> Result<(), CommandError> {
    match schema {
        Machine::Json => Ok(json::print(document)?),
        Machine::Yaml => Ok(crate::ui::yaml::print(document)?),
    }
}

/// Like [`told`], but a person's output is made from the decoded response. A program gets the response
/// unchanged, with the members that this version does not know.
pub(super) fn told_as<T: serde::de::DeserializeOwned>(
    output: &FormaOutput,
    response: &Value,
    person: impl FnOnce(T) -> std::io::Result<()>,
) -> Result<(), CommandError> {
    match output.output_consumer {
        Consumer::Machine => print(response, output.output_schema),
        Consumer::Human => Ok(person(decode(response)?)?),
    }
}

/// One document on stdout for a program, or whatever a person reads.
pub(super) fn told(
    output: &FormaOutput,
    document: &Value,
    person: impl FnOnce() -> std::io::Result<()>,
) -> Result<(), CommandError> {
    match output.output_consumer {
        Consumer::Machine => print(document, output.output_schema),
        Consumer::Human => Ok(person()?),
    }
}
