//! `--all` and `--from`: evaluates the formae that `formwork.json` lists, and applies them as one.
//!
//! A forma that needs an output which does not exist yet waits. `apply` plans it in a later round.

use super::refresh::RefreshOption;
use super::waiting_charts::ChartRounds;
use super::{
    apply_request, apply_workflow, check_no_stack_left_behind, lookups, selection, unfinished_import,
};
use crate::args::{Assignment, FormaApply, FormaDecisions, FormaDestroy, MaybeForma, VarFiles};
use crate::commands::answer::send_request;
use crate::commands::applied_outputs;
use crate::commands::apply_report::ApplyReport;
use crate::context::context;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::Session;
use crate::ui::activity::{self, Phase};
use crate::ui::text::shell_word;
use crate::ui::{hint, notice, say};
use formwork_api::{FormaCommand, HttpMethod};
use formwork_client::forma::Evaluated;
use formwork_client::forma::all::{self, AllFormae, AllInput, Member};
use formwork_client::project::id::Source;
use formwork_forma::{Selection, Waiting};
use serde_json::{Value, json};
use std::path::{Path, PathBuf};

/// The formae that earlier rounds have planned.
#[derive(Default)]
struct Rounds {
    done: Vec<PathBuf>,
    /// Those that have failed, and those that depend on one.
    failed: Vec<PathBuf>,
    charts: ChartRounds,
}

impl Rounds {
    fn is_first(&self) -> bool {
        self.done.is_empty() && self.failed.is_empty() && self.charts.is_first()
    }

    /// Adds the formae of a round that has ended. Returns whether it had any, so that a further round may get further.
    /// One with a stack among the `unfinished` ones is planned again.
    fn add(&mut self, members: Vec<Member>, unfinished: &[String], report: &ApplyReport) -> bool {
        let mut has_any = false;
        let mut blocking = Vec::new();
        // Each member comes after those that it depends on.
        for member in members.into_iter().filter(|member| member.waits_for.is_empty()) {
            let is_blocked = member.upstream.iter().any(|source| blocking.contains(source));
            if is_blocked || report.is_incomplete(&member.source) {
                blocking.push(member.source);
                self.failed.push(member.file);
            } else if !member.stacks.iter().any(|stack| unfinished.contains(stack)) {
                self.done.push(member.file);
            }
            has_any = true;
        }
        has_any
    }
}

/// How much the server reads for the planned outputs that formae are evaluated with.
#[derive(Clone, Copy, PartialEq, Eq)]
enum UpstreamReads {
    /// Nothing. The plan itself reads the objects, and is rejected if that changes an output.
    None,
    /// As much as for the plan itself.
    AsPlan,
}

/// The inputs that evaluate all selected formae.
pub(super) fn input(given: &MaybeForma) -> AllInput<'_> {
    AllInput {
        var_files: &given.var_files.paths,
        properties: &given.property,
        mode: "reconcile",
        from: given.all.from.as_deref(),
        ..AllInput::default()
    }
}

/// The origin of a request for several formae. Each of them names its own file.
pub(super) fn source() -> Result<Source, CommandError> {
    let context = context();
    let Some(project) = context.project()? else { return Ok(Source::of_working_directory()?) };
    Ok(Source { file: None, ..Source::of_file(project.path())? })
}

/// The flag that selects the same formae in a suggested command, after a space.
pub(super) fn flag(from: Option<&Path>) -> String {
    match from {
        Some(file) => format!("{} {}", hint::as_given(" --from"), super::quoted_path(file)),
        None => hint::as_given(" --all"),
    }
}

/// The suggested command that applies the same formae.
pub(in crate::commands) fn apply_command(
    from: Option<&Path>,
    files: &VarFiles,
    properties: &[Assignment],
    tenant: Option<&String>,
) -> String {
    let variables = hint::variables(files, properties);
    format!("{} apply{}{variables}{}", hint::program(), flag(from), super::project_flag(tenant))
}

/// Evaluates the formae with the answers that their stacks were last applied with.
pub(in crate::commands) async fn load_as_applied(
    session: &Session,
    input: AllInput<'_>,
    project_id: Option<&String>,
    take_over: bool,
) -> Result<AllFormae, CommandError> {
    let _phase = activity::enter(Phase::Evaluating);
    let lookups = lookups::of_applied(session, project_id, take_over);
    let loaded = Box::pin(all::load_all_as_applied(&context(), input, &lookups)).await?;
    for part in loaded.evaluated.forma.parts.iter().filter(|part| part.is_unevaluated) {
        notice::warn(&format!(
            "`{}` cannot be evaluated with the applied outputs, so all resources that the state has in `{}` are {}",
            part.source,
            part.stacks.join("`, `"),
            if input.destroys { "part of this destroy" } else { "checked" }
        ));
    }
    if input.from.is_none() && !input.destroys {
        warn_of_deleted_formae(session, project_id, &loaded.members).await;
    }
    Ok(loaded)
}

/// The environment's stacks whose files are gone and that no member declares, each with that file.
async fn stacks_without_file(
    session: &Session,
    project_id: Option<&String>,
    members: &[Member],
) -> Vec<(String, String)> {
    let context = context();
    let Ok(Some(project)) = context.project() else { return Vec::new() };
    let stacks =
        applied_outputs::of_all(session, project_id.map(String::as_str)).await.into_iter().filter(|stack| {
            stack.source_project.as_deref() == Some(project.id())
                && stack.source_environment.as_deref() == project.environment()
                && !members.iter().any(|member| member.stacks.contains(&stack.stack))
        });
    let with_files = stacks.filter_map(|stack| Some((stack.stack, stack.source_file?)));
    with_files.filter(|(_, file)| !project.path().with_file_name(file).exists()).collect()
}

/// Warns of those. A pattern no longer matches their files, so nothing else would tell.
async fn warn_of_deleted_formae(session: &Session, project_id: Option<&String>, members: &[Member]) {
    for (stack, file) in stacks_without_file(session, project_id, members).await {
        let destroy = format!("{} destroy --stack {}", hint::program(), shell_word(&stack));
        notice::warn(&format!(
            "the stack `{stack}` stays as it is, although its forma `{file}` is gone. To delete it, {}",
            hint::run(&(destroy + &super::project_flag(project_id)))
        ));
    }
}

/// Evaluates the formae that a destroy deletes. The stacks whose files are gone are excluded, which makes it incomplete.
pub(super) async fn load_for_destroy(
    session: &Session,
    arguments: &FormaDestroy,
) -> Result<Evaluated, CommandError> {
    let input = AllInput { destroys: true, ..input(&arguments.forma) };
    let mut loaded =
        load_as_applied(session, input, arguments.project_id.as_ref(), arguments.take_over).await?;
    if input.from.is_none() && arguments.only.is_empty() {
        let left = stacks_without_file(session, arguments.project_id.as_ref(), &loaded.members).await;
        loaded.evaluated.forma.selection.exclude.extend(left.iter().map(|(stack, _)| format!("{stack}/*")));
    }
    for member in &loaded.skipped {
        notice::warn(&format!(
            "`{}` is kept, because its project has no environments, so the others may use it. To delete it, run `{} destroy \
             {}`, without an environment",
            member.source,
            crate::args::program(),
            super::quoted_path(&member.file)
        ));
    }
    Ok(loaded.evaluated)
}

/// Plans the formae, and applies them as the arguments ask.
pub(super) async fn apply(session: &Session, arguments: &FormaApply) -> Result<Exit, CommandError> {
    let mut report = ApplyReport::default();
    let exit = Box::pin(run_rounds(session, arguments, &mut report)).await;
    let exit = exit.inspect_err(|_| report.print_stacks())?;
    let given = &arguments.forma;
    let again = apply_command(
        given.all.from.as_deref(),
        &given.var_files,
        &given.property,
        arguments.project_id.as_ref(),
    ) + &super::repeated_flags(session, arguments);
    report.conclude(exit, &arguments.output, &format!("to continue, {}", hint::run(&again)))
}

/// Runs rounds until no forma waits, or none that waits can be planned. A forma is in several only if a part of it
/// waits with a chart.
async fn run_rounds(
    session: &Session,
    arguments: &FormaApply,
    report: &mut ApplyReport,
) -> Result<Exit, CommandError> {
    let mut rounds = Rounds::default();
    let mut result = Exit::Done;
    let mut reads = UpstreamReads::None;
    let mut behind_charts = Vec::new();
    let mut has_loaded = false;
    loop {
        let loaded = load(session, arguments, &rounds, &behind_charts, reads).await?;
        let AllFormae { mut evaluated, members, skipped } = loaded;
        if !has_loaded && arguments.forma.all.from.is_none() {
            warn_of_deleted_formae(session, arguments.project_id.as_ref(), &members).await;
        }
        has_loaded = true;
        for member in skipped {
            report.skip(&member.source);
            rounds.failed.push(member.file);
        }
        if !rounds.is_first() && evaluated.forma.parts.is_empty() {
            return Ok(result);
        }
        check(session, arguments, &evaluated, &members).await?;
        // The flags that name resources belong to the first plan. A later one has other stacks.
        let given = selection::from_arguments(arguments)?;
        evaluated.forma.selection = if rounds.is_first() { given } else { for_every_round(&given) };
        let work = apply_workflow(
            session,
            arguments,
            source()?,
            RefreshOption::from_arguments(session, arguments)?,
            "",
        );
        match Box::pin(rounds.charts.hold(session, arguments, &work, &mut evaluated)).await {
            Err(CommandError::Refused { error, .. })
                if reads == UpstreamReads::None && all::is_outdated_lookup(&error) =>
            {
                reads = UpstreamReads::AsPlan;
                continue;
            }
            held => held?,
        }
        let behind = evaluated.forma.parts_behind_charts();
        if !behind.is_empty() {
            behind_charts.extend(behind);
            continue;
        }
        if rounds.charts.is_stuck(&evaluated.forma) {
            return Ok(result);
        }
        if !rounds.is_first() {
            say(format_args!("\napply: planning the stacks that have waited\n"));
        }
        let charts = rounds.charts.and(&evaluated.forma);
        let unfinished = evaluated.forma.unfinished_stacks();
        let plans = report.plans();
        let exit = match Box::pin(run_round(session, arguments, evaluated, &rounds, report)).await {
            Err(CommandError::Refused { error, .. })
                if reads == UpstreamReads::None
                    && report.plans() == plans
                    && all::is_outdated_lookup(&error) =>
            {
                reads = UpstreamReads::AsPlan;
                continue;
            }
            exit => exit?,
        };
        if result == Exit::Done || exit == Exit::Interrupted {
            result = exit;
        }
        // A preview, a review and a plan that was declined add nothing to the report.
        let has_run = report.plans() > plans;
        // After a failure, a chart may see an object that was to change.
        let is_stopped = session.was_interrupted() || exit != Exit::Done && !unfinished.is_empty();
        if !has_run || is_stopped || !report.may_continue() || !rounds.add(members, &unfinished, report) {
            return Ok(result);
        }
        rounds.charts = charts;
        behind_charts.clear();
    }
}

/// Evaluates the formae of the next round, each with the planned outputs of those that it depends on.
async fn load(
    session: &Session,
    arguments: &FormaApply,
    rounds: &Rounds,
    behind_charts: &[Waiting],
    reads: UpstreamReads,
) -> Result<AllFormae, CommandError> {
    let _phase = activity::enter(Phase::Evaluating);
    // An invalid `--refresh` is reported before anything is evaluated.
    let refresh = RefreshOption::from_arguments(session, arguments)?;
    let source = source()?;
    let mut query = vec![all::OUTPUTS_QUERY];
    match reads {
        UpstreamReads::None => query.push(("refresh", "none")),
        UpstreamReads::AsPlan => query.extend(refresh.query()),
    }
    query.extend(source.project.as_deref().map(|project| ("source_project", project)));
    if arguments.take_over {
        query.push(("take_over", "true"));
    }
    let query = session.in_environment(&query);
    let may_move = arguments.take_over || !arguments.readdress.is_empty();
    let lookups = lookups::through(session, arguments.project_id.as_ref(), may_move).letting_charts_wait();
    let input =
        AllInput { done: &rounds.done, failed: &rounds.failed, behind_charts, ..input(&arguments.forma) };
    let plan = async |upstream: Evaluated| plan_outputs(session, arguments, upstream, &query).await;
    Box::pin(all::load_all(&context(), input, &lookups, plan)).await
}

/// Plans some of the formae, for their outputs.
async fn plan_outputs(
    session: &Session,
    arguments: &FormaApply,
    Evaluated { mut forma, drawn }: Evaluated,
    query: &[(&str, &str)],
) -> Result<Value, CommandError> {
    let given = selection::from_arguments(arguments)?;
    // A replacement changes outputs. The names in the other formae would be unknown here.
    let is_here = |name: &&String| {
        let mut segments = name.split('/');
        let first = segments.next().unwrap_or_default();
        forma.part_of(first).is_some()
            || forma.resources.iter().any(|own| own.label.as_str() == *name || own.label.as_str() == first)
    };
    let replace = given.replace.iter().filter(is_here).cloned().collect();
    let is_target = |label: &&String| forma.targets.iter().any(|target| target.label.as_str() == *label);
    let readdress = given.readdress.iter().filter(is_target).cloned().collect();
    forma.selection = Selection { replace, readdress, ..for_every_round(&given) };
    #[cfg(feature = "terraform")]
    super::sent_code::send(session, &forma, arguments.project_id.as_deref()).await?;
    let body = json!(FormaCommand { plan_out: false, ..apply_request(session, arguments, &forma) });
    send_request(session, HttpMethod::Post, "/commands", query, Some(&body), &drawn).await
}

/// The flags of a selection that name no resource.
fn for_every_round(given: &Selection) -> Selection {
    Selection { update_adopted: given.update_adopted, keep_drift: given.keep_drift, ..Selection::default() }
}

/// Makes the checks of an apply for each forma, and sends the code of their modules.
async fn check(
    session: &Session,
    arguments: &FormaApply,
    Evaluated { forma, .. }: &Evaluated,
    members: &[Member],
) -> Result<(), CommandError> {
    for member in members {
        unfinished_import::reject(&member.file)?;
    }
    check_no_stack_left_behind(session, forma, arguments.project_id.as_deref()).await?;
    #[cfg(feature = "terraform")]
    {
        let calls =
            forma.resources.iter().filter(|own| own.type_name.as_str() == formwork_model::MODULE_TYPE);
        let sources = calls.filter_map(|call| Some(&forma.part_of(&call.stack)?.source));
        let sources: std::collections::BTreeSet<&String> = sources.collect();
        for part in forma.parts.iter().filter(|part| sources.contains(&part.source)) {
            let Some(member) = members.iter().find(|member| member.source == part.source) else { continue };
            crate::commands::root::check_backends(session, arguments, &member.file, &forma.alone(part))
                .await?;
        }
        super::sent_code::send(session, forma, arguments.project_id.as_deref()).await?;
    }
    Ok(())
}

/// Plans one round, and saves, submits or runs that plan.
async fn run_round(
    session: &Session,
    arguments: &FormaApply,
    Evaluated { mut forma, drawn }: Evaluated,
    rounds: &Rounds,
    report: &mut ApplyReport,
) -> Result<Exit, CommandError> {
    let request = apply_request(session, arguments, &forma);
    let description = forma.description.take();
    drop(forma);
    let refresh = RefreshOption::from_arguments(session, arguments)?;
    let subject = flag(arguments.forma.all.from.as_deref());
    let mut work = apply_workflow(session, arguments, source()?, refresh, &subject);
    work.confirm = description.as_ref();
    if !rounds.is_first() {
        work.options.decisions = FormaDecisions::NONE;
    }
    if arguments.review.is_some() {
        return work.run_source(session, arguments, request, drawn).await;
    }
    Box::pin(work.run_round(session, request, drawn, report)).await
}
