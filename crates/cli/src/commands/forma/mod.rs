//! `apply`, `destroy`, `eval` and `graph` for a forma, and the related commands in the submodules.
//!
//! The CLI evaluates the forma and sends the result to the server. [`PlanWorkflow`] then plans, asks for confirmation
//! and follows the operation.

pub(super) mod all;
mod extract;
mod inventory;
pub(super) mod lookups;
mod moved_out;
#[cfg(feature = "terraform")]
mod object_graph;
mod options;
mod parked;
pub(super) mod plan_file;
mod plan_scope;
mod refresh;
mod reviewed;
mod rollback;
mod rotate;
#[cfg(feature = "mcp")]
mod saved;
pub(super) mod selection;
#[cfg(feature = "terraform")]
pub(super) mod sent_code;
mod state;
mod supervised;
mod template;
mod template_plan;
mod template_safeguards;
#[cfg(feature = "terraform")]
mod terraform;
pub(super) mod terraform_json;
mod unfinished_import;
#[cfg(feature = "terraform")]
mod uploads;
mod validate;
mod waiting_charts;
mod work;

#[cfg(feature = "kubernetes")]
pub(super) use extract::Destination;
pub(crate) use extract::extract;
pub(crate) use inventory::{discover, inventory, sync};

pub(crate) use rollback::rollback;
pub(crate) use rotate::rotate;
#[cfg(feature = "mcp")]
pub(super) use saved::send as send_saved;
pub(crate) use state::state;
#[cfg(feature = "terraform")]
pub(crate) use terraform::import_terraform;
#[cfg(feature = "mcp")]
pub(super) use validate::check;
pub(crate) use validate::validate;

use super::answer::{print_output, query_source, request_error, send_request};
use super::apply_report::ApplyReport;
use super::known_project;
use super::language::{self, Language};
use crate::args::{
    Assignment, Consumer, FormaApply, FormaDecisions, FormaDestroy, FormaEval, Global, Graph, GraphFormat,
    Machine, MaybeForma, VarFiles,
};
use crate::context::context;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::Session;
use crate::ui::activity::{self, Phase};
use crate::ui::hint;
use crate::ui::machine::print;
use crate::ui::text::{lines, shell_word};
use crate::ui::{graph as graph_view, json, plan, say};
use formwork_api::view::decode;
use formwork_api::{FormaCommand, FormaCommandKind, GraphForma, HttpMethod, OnDependents, OnFailure};
use formwork_client::forma::{self, Evaluated, FormaInput, request};
use formwork_client::lookups::Lookups;
use formwork_client::project::id::Source;
use formwork_client::session::Planned;
use formwork_core_model::ErrorCode;
use formwork_forma::wire::{self, Places};
use options::{RequestOptions, RequestSource};
use refresh::RefreshOption;
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use waiting_charts::ChartRounds;
use work::PlanWorkflow;

/// Evaluates a forma with the given variables. `command` and `mode` are visible to its code.
fn load_forma(
    file: &Path,
    files: &VarFiles,
    properties: &[Assignment],
    command: &str,
    mode: &str,
    lookups: &Lookups,
) -> Result<Evaluated, CommandError> {
    if !forma::is_json(file) {
        language::reject_other_files(file)?;
    }
    let _phase = activity::enter(Phase::Evaluating);
    Ok(forma::load(
        &context().with_lookups(lookups),
        &FormaInput { file, var_files: &files.paths, properties, command, mode },
    )?)
}

/// Loads the forma of an apply or a destroy, and rejects a flag on the line that is also one of its properties.
fn load_from_line(
    input: &MaybeForma,
    file: &Path,
    command: &str,
    mode: &str,
    lookups: &Lookups,
) -> Result<Evaluated, CommandError> {
    let loaded = load_forma(file, &input.var_files, &input.property, command, mode, lookups);
    if !input.unchecked_flags.is_empty() {
        let declared = match &loaded {
            Ok(evaluated) => evaluated.parameters(),
            // It may have failed because such a property got no value.
            Err(_) => forma::parameters(&context(), file),
        };
        input.unchecked_flags.check(&declared).map_err(|clash| CommandError::Argument(clash.to_string()))?;
    }
    loaded
}

/// Fails if one of a forma's stacks is only in this machine's own state, while the project keeps its state elsewhere.
async fn check_no_stack_left_behind(
    session: &Session,
    forma: &formwork_forma::Forma,
    project_id: Option<&str>,
) -> Result<(), CommandError> {
    let labels = forma.resources.iter().map(|resource| &*resource.stack);
    let former = forma.stacks.iter().filter_map(|stack| Some((&*stack.label, stack.alias.as_deref()?)));
    let planned = Planned::Stacks { labels: &labels.collect(), former: &former.collect() };
    Ok(session.check_nothing_left_behind(planned, project_id).await?)
}

/// Requests a forma's plan in reconcile mode, in which undeclared resources are deleted.
pub(super) async fn planned(
    session: &Session,
    evaluated: &Evaluated,
    project_id: Option<&str>,
) -> Result<Value, CommandError> {
    session
        .supervision()
        .map_or(Ok(()), |supervision| supervision.check_allowed(&wire::write(&evaluated.forma)))?;
    #[cfg(feature = "terraform")]
    sent_code::send(session, &evaluated.forma, project_id).await?;
    forma::plan(session.client(), evaluated, project_id)
        .await
        .map_err(|error| request_error(error, &evaluated.drawn))
}

/// Prints the evaluated forma, with its secrets masked.
pub(crate) fn eval(global: &Global, arguments: &FormaEval) -> Result<Exit, CommandError> {
    if let Some(expression) = &arguments.expression {
        return eval_expression(global, arguments, expression);
    }
    let input = &arguments.forma;
    let load = |lookups: &Lookups| {
        load_forma(&input.file, &input.var_files, &input.property, "eval", arguments.mode(), lookups)
    };
    let Evaluated { forma, .. } = lookups::on_demand(global, load)?;
    forma::check_versions(&context(), &forma)?;
    let mut document = wire::masked(&forma);
    if arguments.is_patch() {
        wire::add_defaults(&mut document, &forma);
    }
    let schema = match arguments.output.output_consumer {
        Consumer::Machine => arguments.output.output_schema,
        // YAML is the most readable format for nested data.
        Consumer::Human => Machine::Yaml,
    };
    print(&document, schema)?;
    Ok(Exit::Done)
}

/// Prints the value of an expression in a forma's module, with its secrets masked.
fn eval_expression(global: &Global, arguments: &FormaEval, expression: &str) -> Result<Exit, CommandError> {
    let given = &arguments.forma;
    if forma::is_json(&given.file) {
        return Err(CommandError::Argument(
            "`--expression` needs a forma in Pkl: pass its `.pkl` file".to_owned(),
        ));
    }
    language::reject_other_files(&given.file)?;
    let input = FormaInput {
        file: &given.file,
        var_files: &given.var_files.paths,
        properties: &given.property,
        command: "eval",
        mode: arguments.mode(),
    };
    let text = lookups::on_demand(global, |lookups| {
        Ok(forma::expression(&context().with_lookups(lookups), &input, expression)?)
    })?;
    let document = serde_json::json!({ "value": text });
    print_output(&arguments.output, &document, || json::print_text(&format!("{}\n", lines(&text))))?;
    Ok(Exit::Done)
}

/// Plans or applies a saved plan, a template or a forma, whichever the arguments name.
pub(crate) async fn apply(session: &Session, arguments: &FormaApply) -> Result<Exit, CommandError> {
    if arguments.detailed_exitcode && !arguments.only_looks() {
        let message = "`--detailed-exitcode` requires `--dry-run` or `--plan-out`";
        return Err(CommandError::Argument(message.to_owned()));
    }
    selection::reject_label_as_file(arguments)?;
    reject_saved_decisions(arguments)?;
    let exit = match (&arguments.plan, &arguments.forma.file) {
        (Some(file), _) => Box::pin(apply_plan(session, arguments, file)).await?,
        (None, Some(file)) if Language::from_file(file, arguments.stack.is_some()) == Language::Template => {
            template::apply(session, arguments, file).await?
        }
        (None, Some(file)) => Box::pin(apply_forma(session, arguments, file)).await?,
        (None, None) if arguments.forma.all.is_given() => Box::pin(all::apply(session, arguments)).await?,
        (None, None) => return Err(CommandError::Argument("pass a forma or `--plan`".to_owned())),
    };
    Ok(if exit == Exit::Changes && !arguments.detailed_exitcode { Exit::Done } else { exit })
}

/// Rejects `--adopt` together with `--plan-out` or `--submit`, unless it imports an object into a Terraform module. Any
/// other `--adopt` settles a create with an unknown outcome, and is passed when the plan is applied.
fn reject_saved_decisions(arguments: &FormaApply) -> Result<(), CommandError> {
    let is_template =
        |file: &Path| Language::from_file(file, arguments.stack.is_some()) == Language::Template;
    let is_decision = |pair: &String| {
        !crate::commands::deploy::names_object_in_call(pair)
            || arguments.forma.file.as_deref().is_some_and(is_template)
    };
    if (arguments.submit || arguments.plan_out.is_some()) && arguments.decisions.adopt.iter().any(is_decision)
    {
        let message = "with `--plan-out` or `--submit`, `--adopt` takes only CALL/ADDRESS=ID. Pass other decisions when you \
                       apply the plan";
        return Err(CommandError::Argument(message.to_owned()));
    }
    Ok(())
}

/// Evaluates a forma, then plans it and applies it as the arguments ask. It repeats that while a chart waits.
async fn apply_forma(session: &Session, arguments: &FormaApply, file: &Path) -> Result<Exit, CommandError> {
    template::reject_stack(arguments.stack.as_deref())?;
    // A forma that `import terraform` wrote must not be applied before its objects are adopted.
    unfinished_import::reject(file)?;
    let is_default = file == Path::new(crate::args::DEFAULT_FORMA);
    let subject = if is_default { String::new() } else { format!(" {}", quoted_path(file)) };
    let mut report = ApplyReport::default();
    let mut rounds = ChartRounds::default();
    let exit = loop {
        let refresh = RefreshOption::from_arguments(session, arguments)?;
        let mut evaluated = Box::pin(load_round(session, arguments, file, &rounds)).await?;
        let description = evaluated.forma.description.clone();
        let mut work = apply_workflow(session, arguments, Source::of_file(file)?, refresh, &subject);
        work.confirm = description.as_ref();
        if !rounds.is_first() {
            work.options.decisions = FormaDecisions::NONE;
        }
        Box::pin(rounds.hold(session, arguments, &work, &mut evaluated)).await?;
        // `drawn` is the source map from which errors quote the code.
        let Evaluated { forma, drawn } = evaluated;
        if rounds.is_stuck(&forma) {
            break Exit::Done;
        }
        if !rounds.is_first() {
            say(format_args!("\napply: planning the charts that have waited\n"));
        }
        rounds = rounds.and(&forma);
        let request = apply_request(session, arguments, &forma);
        // The request has its own copy of the resources, which may be large, so free this one.
        drop(forma);
        if arguments.review.is_some() {
            return work.run_source(session, arguments, request, drawn).await;
        }
        let plans = report.plans();
        let exit = Box::pin(work.run_round(session, request, drawn, &mut report)).await?;
        if exit != Exit::Done
            || report.plans() == plans
            || session.was_interrupted()
            || !report.may_continue()
        {
            break exit;
        }
    };
    report.conclude(exit, &arguments.output, "to continue, run the same command again")
}

/// Evaluates a forma for the round that follows these, and makes the checks that precede its plan.
async fn load_round(
    session: &Session,
    arguments: &FormaApply,
    file: &Path,
    rounds: &ChartRounds,
) -> Result<Evaluated, CommandError> {
    let mode = match arguments.mode() {
        formwork_api::FormaMode::Reconcile => "reconcile",
        formwork_api::FormaMode::Patch => "patch",
    };
    let input = &arguments.forma;
    let mut selection = selection::from_arguments(arguments)?;
    let may_move = arguments.take_over || !selection.readdress.is_empty();
    if !rounds.is_first() {
        selection::drop_spent(&mut selection);
    }
    let lookups = lookups::through(session, arguments.project_id.as_ref(), may_move).letting_charts_wait();
    let mut evaluated = load_from_line(input, file, "apply", mode, &lookups)?;
    evaluated.forma.selection = selection;
    let forma = &evaluated.forma;
    check_no_stack_left_behind(session, forma, arguments.project_id.as_deref()).await?;
    #[cfg(feature = "terraform")]
    super::root::check_backends(session, arguments, file, forma).await?;
    #[cfg(feature = "terraform")]
    sent_code::send(session, forma, arguments.project_id.as_deref()).await?;
    Ok(evaluated)
}

/// The request that plans the apply of a forma.
#[cfg_attr(not(feature = "terraform"), expect(unused_variables, reason = "only providers upload files"))]
fn apply_request(session: &Session, arguments: &FormaApply, forma: &formwork_forma::Forma) -> FormaCommand {
    let mut document = wire::write(forma);
    if arguments.mode() == formwork_api::FormaMode::Patch {
        wire::add_defaults(&mut document, forma);
    }
    FormaCommand {
        forma: Some(document),
        places: Some(Places::from_source_map(&forma.source_map).to_json()),
        #[cfg(feature = "terraform")]
        uploads: uploads::for_server(session, forma),
        mode: Some(arguments.mode()),
        force: arguments.forces_all(),
        on_dependents: arguments.on_dependents(),
        on_failure: Some(arguments.on_failure()),
        plan_out: arguments.plan_out.is_some(),
        ..request(FormaCommandKind::Apply, arguments.project_id.as_deref())
    }
}

/// The options for the apply of a forma. `subject` names it in a suggested command, after a space.
fn apply_workflow<'a>(
    session: &Session,
    arguments: &'a FormaApply,
    source: Source,
    refresh: RefreshOption,
    subject: &str,
) -> PlanWorkflow<'a> {
    let mut work =
        PlanWorkflow::for_apply(arguments, RequestSource::new(source, Some(&arguments.forma)), refresh);
    work.options.restores = arguments.restores();
    work.again = retry_command(&arguments.forma.var_files, &arguments.forma.property, || {
        let flags = repeated_flags(session, arguments);
        format!("{} apply{subject}{flags}{}", hint::program(), project_flag(arguments.project_id.as_ref()))
    });
    work
}

/// The flags of an apply that a suggested command repeats, each after a space.
fn repeated_flags(session: &Session, arguments: &FormaApply) -> String {
    let flags = [
        (arguments.mode() == formwork_api::FormaMode::Patch, " --mode patch"),
        (arguments.forces_all(), " --force"),
        (arguments.take_over, " --take-over"),
        (arguments.on_failure() == OnFailure::Rollback, " --on-failure rollback"),
        (arguments.restores(), " --on-failure restore"),
        (arguments.on_dependents() == OnDependents::Cascade, " --on-dependents cascade"),
    ];
    let flags: String = flags.into_iter().filter_map(|(given, flag)| given.then_some(flag)).collect();
    hint::as_given(&(flags + &selection::retry_flags(arguments))) + &session.parallelism_flag()
}

/// Applies a saved plan. The plan is shown first, since the file is not readable by people.
async fn apply_plan(session: &Session, arguments: &FormaApply, file: &Path) -> Result<Exit, CommandError> {
    // Fails if the plan was made for another environment or state.
    let text = plan_scope::checked(session, plan_file::read(file)?)?;
    #[cfg(feature = "terraform")]
    super::root::ephemeral::supply_for_plan(&text, arguments)?;
    #[cfg(not(feature = "terraform"))]
    if !arguments.forma.property.is_empty() || !arguments.forma.var_files.paths.is_empty() {
        return Err(CommandError::Argument(
            "a saved plan takes no variables. Leave them out, or plan again".to_owned(),
        ));
    }
    if let Some(saved) = template_plan::SavedPlan::parse(&text, file)? {
        return Box::pin(template::apply_saved(session, arguments, saved)).await;
    }
    #[cfg(feature = "terraform")]
    if !arguments.simulate || arguments.detailed_exitcode {
        Box::pin(super::root::check_checkout(session, &text)).await?;
    }
    let request = FormaCommand {
        plan: Some(text),
        ..request(FormaCommandKind::Apply, arguments.project_id.as_deref())
    };
    let options = RequestOptions::new(&arguments.decisions, RequestSource::default(), arguments.take_over);
    let work = PlanWorkflow {
        shown: plan::Options { source: None, all_properties: arguments.all_properties },
        simulate: arguments.simulate,
        yes: arguments.yes,
        layout: arguments.watch.status_output_layout,
        ..PlanWorkflow::new("apply", options, &arguments.output)
    };
    // Keep the request, so that `--plan-format` can show a plan that can no longer be applied. Not so with
    // `--detailed-exitcode`, with which a script asks whether it can.
    let kept =
        (arguments.output.plan_format.is_some() && !arguments.detailed_exitcode).then(|| request.clone());
    match (work.run(session, request, Arc::default()).await, kept) {
        // With `--plan-format`, an outdated plan is still shown, as it was saved.
        (Err(CommandError::Refused { error, map }), Some(request))
            if error.body.code == ErrorCode::PlanOutdated.as_str() =>
        {
            let Ok(shown) =
                session.client().submit_command_with_query(&request, &[("as_saved", "true")]).await
            else {
                return Err(CommandError::Refused { error, map });
            };
            work.show_outdated(&request, shown.body.unwrap_or_default(), &error.body)
        }
        // A plan that drift has outdated is shown too.
        (Ok(Exit::Drifted), Some(_)) if arguments.simulate => Ok(Exit::Done),
        (outcome, _) => outcome,
    }
}

/// Destroys a formation, the resources that a query selects, or those that a forma declares.
pub(crate) async fn destroy(session: &Session, arguments: &FormaDestroy) -> Result<Exit, CommandError> {
    if let Some(query) = &arguments.query {
        super::stacks::note_unknown_in(session, query, arguments.project_id.as_deref()).await;
    }
    let is_named = arguments.stack.is_some();
    // A template file, or a formation's name without any file, means that a formation is deleted.
    if arguments
        .forma
        .file
        .as_deref()
        .map_or(is_named, |file| Language::from_file(file, is_named) == Language::Template)
    {
        return template::destroy(session, arguments).await;
    }
    template::reject_stack(arguments.stack.as_deref())?;
    let input = &arguments.forma;
    let base = FormaCommand {
        on_dependents: arguments.on_dependents(),
        plan_out: arguments.plan_out.is_some(),
        ..request(FormaCommandKind::Destroy, arguments.project_id.as_deref())
    };
    let program = hint::program();
    let cascades = arguments.on_dependents() == OnDependents::Cascade;
    let cascading = if cascades { " --on-dependents cascade" } else { "" };
    let taking_over = if arguments.take_over { " --take-over" } else { "" };
    let flags = format!(
        "{cascading}{taking_over}{}{}",
        session.parallelism_flag(),
        project_flag(arguments.project_id.as_ref())
    );
    let project_id = arguments.project_id.as_deref();
    let known;
    let (request, drawn, again) = match (&arguments.query, &arguments.forma.file) {
        (Some(query), _) => {
            known = known_project::check(session, &BTreeSet::new(), project_id).await;
            let again = Some(format!("{program} destroy --query {}{flags}", shell_word(query)));
            (FormaCommand { query: Some(query.clone()), ..base }, query_source(query), again)
        }
        (None, file) => {
            let (evaluated, subject) = load_for_destroy(session, arguments, file.as_deref()).await?;
            let Evaluated { mut forma, drawn } = evaluated;
            #[cfg(feature = "terraform")]
            super::root::check_workspaces(&forma, false)?;
            check_no_stack_left_behind(session, &forma, project_id).await?;
            known = known_project::check(session, &known_project::stacks_of(&forma), project_id).await;
            if arguments.only.is_empty() {
                let moved = Box::pin(moved_out::find(session, arguments, &forma)).await?;
                forma.selection.exclude.extend(moved);
                forma.selection.inherited =
                    Box::pin(moved_out::inherited_stacks(session, arguments, &forma)).await?;
            } else {
                forma.selection.only.clone_from(&arguments.only);
                forma.selection.destroy = true;
                // The objects of a call are deleted by its present code.
                #[cfg(feature = "terraform")]
                sent_code::send(session, &forma, arguments.project_id.as_deref()).await?;
            }
            #[cfg(feature = "terraform")]
            sent_code::send_roots(session, &forma, arguments.project_id.as_deref()).await?;
            let request = FormaCommand {
                forma: Some(wire::write(&forma)),
                places: Some(Places::from_source_map(&forma.source_map).to_json()),
                ..base
            };
            let again = retry_command(&input.var_files, &input.property, || {
                let only = arguments.only.iter().flat_map(|name| [" --only ".to_owned(), shell_word(name)]);
                format!("{program} destroy{subject}{}{flags}", only.collect::<String>())
            });
            (request, drawn, again)
        }
    };
    let source = match &input.file {
        Some(file) => Source::of_file(file)?,
        None if input.all.is_given() => all::source()?,
        None => Source::of_working_directory()?,
    };
    let work = PlanWorkflow {
        simulate: arguments.simulate || arguments.submit || arguments.plan_out.is_some(),
        plan_out: arguments.plan_out.as_deref(),
        again,
        ..PlanWorkflow::for_destroy(arguments, RequestSource::new(source, Some(input)))
    };
    // A caller may be allowed to destroy a stack and not to list it, so a plan that deletes something overrules the check.
    if known.is_err() && work.submit(session, &request, None, &drawn).await?["changes_required"] != true {
        known?;
    }
    let exit = work.run(session, request, drawn).await?;
    Ok(exit.changes_as_done())
}

/// Evaluates the forma of a destroy, or all of them. Also returns the words that name it in a command, after a space.
async fn load_for_destroy(
    session: &Session,
    arguments: &FormaDestroy,
    file: Option<&Path>,
) -> Result<(Evaluated, String), CommandError> {
    let input = &arguments.forma;
    let project_id = arguments.project_id.as_ref();
    if input.all.is_given() {
        let evaluated = all::load_for_destroy(session, arguments).await?;
        return Ok((evaluated, all::flag(input.all.from.as_deref())));
    }
    let file = file.ok_or_else(|| CommandError::Argument("pass a forma or `--query`".to_owned()))?;
    let load = |lookups: &Lookups| load_from_line(input, file, "destroy", "none", lookups);
    Ok((
        lookups::as_applied(session, project_id, arguments.take_over, load)?,
        format!(" {}", quoted_path(file)),
    ))
}

/// Ends a destroy that has nothing left to do, because it has finished an interrupted one.
pub(crate) fn report_destroyed(arguments: &FormaDestroy, name: &str) -> Result<Exit, CommandError> {
    let no_changes = serde_json::json!({ "changes_required": false, "plan": { "changes": [] } });
    print_output(&arguments.output, &no_changes, || {
        let name = formwork_diagnostics::clean(name);
        say(format_args!("destroy: `{name}` is destroyed; the interrupted operation had deleted all of it"));
        Ok(())
    })?;
    Ok(Exit::Done)
}

/// The retry command to suggest. `None` if properties or variable files were given: their values may be secret and
/// cannot be printed, and the command would be wrong without them.
fn retry_command(
    files: &VarFiles,
    property: &[Assignment],
    command: impl FnOnce() -> String,
) -> Option<String> {
    (files.paths.is_empty() && property.is_empty()).then(command)
}

fn quoted_path(file: &Path) -> String {
    shell_word(&file.display().to_string())
}

/// The `--project-id` flag for a suggested command, with a leading space; empty without a project.
pub(super) fn project_flag(project: Option<&String>) -> String {
    project.map_or_else(String::new, |id| format!(" --project-id {}", shell_word(id)))
}

/// Prints a forma's dependency graph.
pub(crate) async fn graph(session: &Session, arguments: &Graph, file: &Path) -> Result<Exit, CommandError> {
    let lookups = lookups::through(session, arguments.project_id.as_ref(), false);
    let Evaluated { forma, drawn } =
        load_forma(file, &arguments.var_files, &arguments.property, "eval", "none", &lookups)?;
    let body = GraphForma {
        project_id: arguments.project_id.clone(),
        forma: wire::write(&forma),
        places: Some(Places::from_source_map(&forma.source_map).to_json()),
    };
    let body = serde_json::to_value(body).unwrap_or_default();
    let answer = send_request(session, HttpMethod::Post, "/commands/graph", &[], Some(&body), &drawn).await?;
    let graph: formwork_api::Graph = decode(&answer)?;
    #[cfg(feature = "terraform")]
    let graph = object_graph::with_objects(graph, &forma)?;
    if arguments.format == GraphFormat::Json {
        json::print(&serde_json::json!(graph))?;
        return Ok(Exit::Done);
    }
    json::print_text(&graph_view::render(&graph, arguments.format))?;
    Ok(Exit::Done)
}
