//! `rules`, and the project's rules that other commands send with their requests.
//!
//! A *rule* is a Pkl file that checks a plan, and may stop it or warn.

use super::answer::{get_as, post, print_output, project_query, send_request};
use crate::args::{Command, Review, Rules, State, StateScope, Static};
use crate::context::context;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::Session;
use crate::ui::text::{counted, lines};
use crate::ui::{json, notice, table};
use formwork_api::view::decode;
use formwork_api::{Client, HttpMethod, Rule, RuleTest};
use formwork_client::project::rules as project_rules;
use formwork_diagnostics::clean;
use serde_json::json;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The project's rules, if a command plans or starts an operation.
pub(super) fn to_send(command: &Command) -> Result<BTreeMap<String, String>, CommandError> {
    let Command::Static(command) = command else { return Ok(BTreeMap::new()) };
    let file = match command {
        Static::Apply(arguments) => arguments.forma.file.as_deref(),
        Static::Destroy(arguments) => arguments.forma.file.as_deref(),
        Static::PlanFormation(arguments) => arguments.template.file().map(PathBuf::as_path),
        Static::CreateFormation(arguments) => arguments.template.file().map(PathBuf::as_path),
        Static::UpdateFormation(arguments) => arguments.template.file().map(PathBuf::as_path),
        Static::State(State::Mv { .. } | State::Rm { .. })
        | Static::Rollback(_)
        | Static::Rotate(_)
        | Static::DeleteFormation(_)
        | Static::ApplyPlan(_)
        | Static::Review(Review::Apply { .. }) => None,
        _ => return Ok(BTreeMap::new()),
    };
    with_warnings(file)
}

/// The source of each of the project's rules, by name.
#[cfg(feature = "mcp")]
pub(super) fn of_project(file: Option<&Path>) -> Result<BTreeMap<String, String>, CommandError> {
    Ok(project_rules::of_command(context().project()?, file)?.rules)
}

/// As [`of_project`], and warns of the files in the folder that do not run.
fn with_warnings(file: Option<&Path>) -> Result<BTreeMap<String, String>, CommandError> {
    let found = project_rules::of_command(context().project()?, file)?;
    for path in &found.skipped {
        crate::ui::say(format_args!(
            "warning: `rules/{}` does not run: a rule is a `.pkl` file that amends \"@formae/rule.pkl\". Correct it, or \
             move it out of the folder",
            clean(&path.to_string_lossy())
        ));
    }
    Ok(found.rules)
}

pub(super) async fn run(session: &Session, command: &Rules) -> Result<Exit, CommandError> {
    let scope = command.scope();
    match command {
        Rules::List { .. } => list(session, scope).await?,
        Rules::Show { name, .. } => {
            let found = stored(session, scope).await?.into_iter().find(|rule| rule.name == *name);
            let rule = found.ok_or_else(|| {
                CommandError::Unavailable(format!(
                    "there is no stored rule `{name}`. To list them, run `{} rules list`",
                    crate::ui::hint::program()
                ))
            })?;
            print_output(&scope.output, &json!(rule), || {
                json::print_text(&(lines(rule.source.trim_end()) + "\n"))
            })?;
        }
        Rules::Add { file, .. } => {
            let (name, source) = project_rules::read(file)?;
            let body = json!({ "project_id": scope.project_id, "name": name, "source": source });
            let response = post(session, "/rules", &body).await?;
            let rule: Rule = decode(&response)?;
            warn(&rule.warnings);
            let text = format!("Stored the rule {} ({}): {}\n", rule.name, rule.level, rule.description);
            print_output(&scope.output, &response, || json::print_text(&lines(&text)))?;
        }
        Rules::Remove { name, .. } => {
            let path = format!("/rules/{}", Client::segment(name));
            let query = project_query(scope.project_id.as_deref());
            send_request(session, HttpMethod::Delete, &path, &query, None, &Arc::default()).await?;
            let text = format!("Removed the rule {}\n", clean(name));
            print_output(&scope.output, &json!({ "name": name }), || json::print_text(&text))?;
        }
        Rules::Test { files, limit, .. } => test(session, scope, files, *limit).await?,
    }
    Ok(Exit::Done)
}

/// Prints the rules that the server stores and those of the project, with where each comes from.
async fn list(session: &Session, scope: &StateScope) -> Result<(), CommandError> {
    let stored = stored(session, scope).await?;
    let own = with_warnings(None)?;
    let row = |rule: &Rule| {
        let place = match own.get(&rule.name) {
            Some(source) if *source == rule.source => "server and project",
            _ => "server",
        };
        [rule.name.clone(), place.to_owned(), rule.level.clone(), rule.description.clone()]
    };
    let unstored = own
        .iter()
        .filter(|(name, source)| !stored.iter().any(|rule| rule.name == **name && rule.source == **source));
    let unstored =
        unstored.map(|(name, _)| [name.clone(), "project".to_owned(), String::new(), String::new()]);
    let document = json!({ "stored": stored, "project": own.keys().collect::<Vec<_>>() });
    let shown = table::render_or_say(
        ["Name", "From", "Level", "Description"],
        stored.iter().map(row).chain(unstored),
        "no rules",
    );
    print_output(&scope.output, &document, || json::print_text(&shown))
}

/// Has the server run rules against the plans of past operations, and prints what they would have stopped. Without
/// `files`, tests the project's rules.
async fn test(
    session: &Session,
    scope: &StateScope,
    files: &[PathBuf],
    limit: u32,
) -> Result<(), CommandError> {
    let mut rules: Vec<_> = files.iter().map(|file| project_rules::read(file)).collect::<Result<_, _>>()?;
    if files.is_empty() {
        rules.extend(with_warnings(None)?);
    }
    if rules.is_empty() {
        let message =
            "there is no rule to test. Pass a rule's file, or put it into the project's `rules` folder";
        return Err(CommandError::Argument(message.to_owned()));
    }
    let mut responses = Vec::new();
    let mut text = String::new();
    for (name, source) in rules {
        let body = json!({ "project_id": scope.project_id, "name": name, "source": source, "limit": limit });
        let response = post(session, "/rule-tests", &body).await?;
        let tested: RuleTest = decode(&response)?;
        warn(&tested.warnings);
        text += &report(&tested);
        responses.push(response);
    }
    print_output(&scope.output, &responses.into(), || json::print_text(&text))
}

fn warn(warnings: &[String]) {
    for warning in warnings {
        notice::warn(warning);
    }
}

/// The result of a test as text.
fn report(test: &RuleTest) -> String {
    let RuleTest { operations, stopped, warned, skipped, .. } = test;
    let tested = counted(*operations, "operation");
    let mut text = format!("{}: would have stopped {stopped} of {tested}", clean(&test.name));
    if *warned > 0 {
        let _ = write!(text, ", and warned of {warned}");
    }
    text.push('\n');
    for operation in &test.found {
        let verdict = if operation.stopped { "stopped" } else { "warned" };
        let heading =
            [&operation.operation_id, &operation.started_at.to_string(), &operation.stacks.join(", ")];
        let _ = writeln!(text, "  {verdict}  {}", clean(&heading.map(String::as_str).join("  ")));
        for detail in &operation.details {
            let file = detail.file.as_deref().unwrap_or("template");
            let place = detail.line.map_or_default(|line| format!("{file}:{line}: "));
            let _ = writeln!(text, "    {}", clean(&(place + &detail.message)));
        }
    }
    let unlisted = (stopped + warned).saturating_sub(test.found.len());
    let notes = [
        (unlisted > 0, format!("{unlisted} more are not listed")),
        (*skipped > 0, format!("{skipped} more could not be tested: their plans are no longer stored")),
        (
            test.more,
            "older operations were not tested: a test ends at `--limit`, or after a minute".to_owned(),
        ),
        (
            *operations > 0 && test.changes == 0,
            "no change had one of the rule's `types` and `actions`".to_owned(),
        ),
    ];
    for (_, note) in notes.into_iter().filter(|(applies, _)| *applies) {
        let _ = writeln!(text, "  note: {note}");
    }
    text
}

/// Fetches the rules that the server stores.
async fn stored(session: &Session, scope: &StateScope) -> Result<Vec<Rule>, CommandError> {
    get_as(session, "/rules", &project_query(scope.project_id.as_deref())).await
}
