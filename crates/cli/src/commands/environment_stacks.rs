//! Limits a command to the stacks of the selected environment (such as `dev` or `prod`). The server does the filtering.

use super::answer::project_query;
use crate::args::{Command, Commands, Export, Inventory, Review, State, Static, Status};
use crate::context::context;
use crate::error::CommandError;
use crate::session::Session;
use formwork_api::view::decode;
use formwork_api::{Client, HttpMethod, StackOutputs, StateEntry};
use formwork_client::project::Project;
use serde::de::DeserializeOwned;
use std::collections::BTreeSet;

/// The way in which a command keeps to the selected environment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum EnvironmentLimit<'a> {
    /// Its requests cover only the environment's stacks. It may name a stack, or an address in one.
    Requests(Option<&'a str>),
    /// It plans a change, which must see the dependents in every stack. The server refuses to change another environment's.
    Plan,
    /// It is about no stack, or it checks the environment itself.
    None,
}

/// Limits the session, or completes the command's short names, if an environment is selected.
///
/// # Errors
/// A short name would make `--take-over` change a stack outside the environment.
pub(super) async fn limit(session: &mut Session, command: &mut Command) -> Result<(), CommandError> {
    let Some(client) = session.client_in_environment() else { return Ok(()) };
    let Command::Static(command) = command else { return Ok(()) };
    match limit_of(command) {
        EnvironmentLimit::Requests(named) => session.limit_to_environment(named),
        EnvironmentLimit::Plan => complete_names(session, &client, command).await?,
        EnvironmentLimit::None => {}
    }
    Ok(())
}

/// The stack's environment, if the stack belongs to this project but not to the selected environment.
pub(super) fn other_environment(stack: &StackOutputs) -> Option<&str> {
    let context = context();
    let selected = context.environment()?;
    let project = context.project().ok()?.map(Project::id);
    let is_own_project = stack.source_project.is_none() || stack.source_project.as_deref() == project;
    stack.source_environment.as_deref().filter(|name| is_own_project && *name != selected)
}

/// The stacks of the selected environment; none if no environment is selected.
pub(super) async fn selected_stacks(session: &Session, project_id: Option<&str>) -> BTreeSet<String> {
    let Some(client) = session.client_in_environment() else { return BTreeSet::new() };
    let entries: Vec<StateEntry> = list(&client, "/state", project_id).await;
    entries.into_iter().map(|entry| entry.stack).collect()
}

/// Returns `name` if it may have the form `STACK/LABEL`. A bare label never names a stack, even one of the same name.
pub(super) fn address(name: &str) -> Option<&str> {
    name.contains('/').then_some(name)
}

/// Classifies a command by how it is limited to the environment, and finds the stack or address that it names.
fn limit_of(command: &Static) -> EnvironmentLimit<'_> {
    let named = match command {
        Static::State(State::List { stack, .. }) | Static::Review(Review::List { stack, .. }) => {
            stack.as_deref()
        }
        Static::State(State::Show { resource, stack, .. }) => stack.as_deref().or_else(|| address(resource)),
        Static::Inventory(
            Inventory::Resources(list)
            | Inventory::Stacks(list)
            | Inventory::Targets(list)
            | Inventory::Policies(list)
            | Inventory::Generators(list),
        ) => list.of.stack.as_deref(),
        Static::History(history) => history.stack().or_else(|| history.resource.as_deref().and_then(address)),
        Static::Blame(blame) => blame.stack.as_deref().or_else(|| address(&blame.resource)),
        Static::Export(Export::Terraform(export)) => Some(export.stack.as_str()),
        Static::Drift(drift) => drift.stack(),
        Static::Sync(sync) => sync.of.stack.as_deref(),
        Static::Command(Commands::List(list)) => list.stack.as_deref(),
        Static::Cancel(cancel) => cancel.stack.as_deref(),
        // Outputs are how stacks share values, so `--stack` reads those of any.
        Static::Output(output) if output.stack.is_some() => return EnvironmentLimit::None,
        Static::Output(_)
        | Static::Extract(_)
        | Static::Discover(_)
        | Static::Command(Commands::Status(_))
        | Static::Status(Status::Command(_))
        | Static::ListFormations(_)
        | Static::GetFormation(_)
        | Static::ListFormationEvents(_)
        | Static::ListFormationRevisions(_)
        | Static::GetFormationRevision(_)
        | Static::DiffFormationRevisions(_)
        | Static::GetOperation(_)
        | Static::WatchOperation(_)
        | Static::CancelOperation(_) => None,
        Static::Apply(_)
        | Static::Destroy(_)
        | Static::State(State::Mv { .. } | State::Rm { .. })
        | Static::Rollback(_)
        | Static::Rotate(_)
        | Static::PlanFormation(_)
        | Static::CreateFormation(_)
        | Static::UpdateFormation(_)
        | Static::DeleteFormation(_)
        | Static::ApplyPlan(_) => return EnvironmentLimit::Plan,
        _ => return EnvironmentLimit::None,
    };
    EnvironmentLimit::Requests(named)
}

/// Expands each short resource name of `state mv`, `state rm` or `rotate` to `STACK/NAME`. A review (a plan submitted
/// for approval) stores the names, and is later applied with no environment selected.
async fn complete_names(
    session: &Session,
    selected: &Client,
    command: &mut Static,
) -> Result<(), CommandError> {
    let (names, approval, scope): (Vec<&mut String>, _, _) = match command {
        Static::State(State::Mv { source, approval, scope, .. }) => (vec![source], approval, scope),
        Static::State(State::Rm { resources, approval, scope, .. }) => {
            (resources.iter_mut().collect(), approval, scope)
        }
        Static::Rotate(rotate) => (vec![&mut rotate.generator], &mut rotate.approval, &mut rotate.scope),
        _ => return Ok(()),
    };
    let project_id = scope.project_id.as_deref();
    let own: Vec<StateEntry> = list(selected, "/state", project_id).await;
    // The server looks for a short name in every stack. Without `--take-over`, it refuses to change another's.
    let reachable: Vec<StateEntry> =
        if approval.take_over { list(session.client(), "/state", project_id).await } else { Vec::new() };
    for name in names {
        if let Some(stack) = stack_of(name, &own) {
            *name = format!("{stack}/{name}");
        } else if let Some(stack) = stack_of(name, &reachable) {
            return Err(CommandError::Unavailable(format!(
                "the selected environment has no resource `{name}`. To change the one in the stack `{stack}`, write \
                 `{stack}/{name}`"
            )));
        }
    }
    Ok(())
}

/// The stack with the resource that a short name (`LABEL`, `LABEL@TARGET` or `CALL/ADDRESS`) refers to. `None` unless
/// exactly one stack has it, or if the name already begins with a stack.
fn stack_of<'e>(name: &str, entries: &'e [StateEntry]) -> Option<&'e str> {
    let is_within = |start: &str| name.strip_prefix(start).is_some_and(|rest| rest.starts_with('/'));
    if entries.iter().any(|entry| is_within(&entry.stack)) {
        return None;
    }
    let is_named = |entry: &&StateEntry| {
        name == entry.label || is_within(&entry.label) || name == format!("{}@{}", entry.label, entry.target)
    };
    let mut stacks: BTreeSet<&str> =
        entries.iter().filter(is_named).map(|entry| entry.stack.as_str()).collect();
    if stacks.len() == 1 { stacks.pop_first() } else { None }
}

/// Fetches a list, which is empty if the request fails. The command's own request then reports the failure.
async fn list<T: DeserializeOwned>(client: &Client, path: &str, project_id: Option<&str>) -> Vec<T> {
    let query = project_query(project_id);
    let answer = client.request(HttpMethod::Get, path, &query, None).await;
    answer.ok().and_then(|answer| decode(&answer.body?).ok()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::args;
    use std::ffi::OsString;

    /// The commands whose requests are limited, each with its arguments.
    const LIMITED: [(&str, &str); 29] = [
        ("state list", ""),
        ("state show", "a"),
        ("inventory resources", ""),
        ("inventory stacks", ""),
        ("inventory targets", ""),
        ("inventory policies", ""),
        ("inventory generators", ""),
        ("history", ""),
        ("blame", "a"),
        ("output", ""),
        ("drift", ""),
        ("sync", ""),
        ("discover", ""),
        ("extract", ""),
        ("export terraform", "--stack a --out b"),
        ("review list", ""),
        ("command list", ""),
        ("command status", ""),
        ("status command", ""),
        ("cancel", ""),
        ("list-formations", ""),
        ("get-formation", "a"),
        ("list-formation-events", "a"),
        ("list-formation-revisions", "a"),
        ("get-formation-revision", "a --revision 1"),
        ("diff-formation-revisions", "a --from 1 --to 2"),
        ("get-operation", "a"),
        ("watch-operation", "a"),
        ("cancel-operation", "a"),
    ];

    /// The commands that plan a change.
    const PLANNING: [(&str, &str); 12] = [
        ("plan", "a.pkl"),
        ("apply", "a.pkl"),
        ("destroy", "a.pkl"),
        ("state mv", "a b"),
        ("state rm", "a"),
        ("rollback", "--to b"),
        ("rotate", "a"),
        ("plan-formation", "--template-file a"),
        ("create-formation", "--name a --template-file b"),
        ("update-formation", "a --template-file b"),
        ("delete-formation", "a"),
        ("apply-plan", "a"),
    ];

    /// The other commands, with their subcommands. They are about no stack, or check the environment themselves.
    const OTHERS: &str = "init, validate, fmt, lsp, console, rules, mcp, version, eval, graph, import, project, types, \
        review show, review approve, review reject, review apply, review require, review lift, status agent, \
        validate-formation, formation-schema, get-plan, list-projects, create-project, get-project, update-project, \
        delete-project, get-project-prices, update-project-prices, upload-file, download-file, upload-file-base64, \
        download-file-base64, listen, validate-orchestration, list-tokens, create-token, delete-token, login, \
        bootstrap-user, get-current-user, list-users, create-user, get-user, delete-user, attach-user-policies, \
        list-audit-entries, chat, admin, server, provider, module, chart, plugin, schema, explain, pkl, configure, \
        completions, list-commands, logout, whoami, change-password, update-user, create-service-account, list-logins, \
        delete-login, list-identity-providers, create-identity-provider, get-identity-provider, \
        update-identity-provider, delete-identity-provider, list-sign-on-rules, create-sign-on-rule, get-sign-on-rule, \
        update-sign-on-rule, delete-sign-on-rule";

    fn limit_in(command: &str, arguments: &str, check: impl Fn(EnvironmentLimit<'_>) -> bool) {
        let line = format!("formwork {command} {arguments}");
        let words = line.split_whitespace().map(OsString::from);
        let invocation = args::parse(words, |_| Vec::new()).expect(&line);
        assert!(matches!(&invocation.command, Command::Static(parsed) if check(limit_of(parsed))), "{line}");
    }

    fn leaves(command: &clap::Command, path: &str) -> Vec<String> {
        if !command.has_subcommands() {
            return vec![path.to_owned()];
        }
        let below = |sub: &clap::Command| leaves(sub, &format!("{path} {}", sub.get_name()));
        command.get_subcommands().flat_map(below).collect()
    }

    #[test]
    fn every_command_says_how_it_keeps_to_an_environment() {
        for (command, arguments) in LIMITED {
            limit_in(command, arguments, |limit| matches!(limit, EnvironmentLimit::Requests(_)));
        }
        for (command, arguments) in PLANNING {
            limit_in(command, arguments, |limit| limit == EnvironmentLimit::Plan);
        }
        let tree = args::command_tree();
        let own =
            tree.get_subcommands().filter(|sub| <Static as clap::Subcommand>::has_subcommand(sub.get_name()));
        let mut unknown: Vec<String> = own.flat_map(|sub| leaves(sub, sub.get_name())).collect();
        unknown.retain(|leaf| {
            let is_other = |other: &str| leaf == other || leaf.starts_with(&format!("{other} "));
            LIMITED.iter().chain(&PLANNING).all(|(command, _)| command != leaf)
                && !OTHERS.split(", ").any(is_other)
        });
        assert!(unknown.is_empty(), "decide in `limit_of` how these use `--environment`: {unknown:?}");
    }

    #[test]
    fn a_short_name_is_completed_only_if_one_stack_has_it() {
        let entries =
            [("web", "web"), ("web", "conf"), ("web", "both"), ("db", "both")].map(|(stack, label)| {
                StateEntry {
                    stack: stack.to_owned(),
                    label: label.to_owned(),
                    target: "here".to_owned(),
                    ..Default::default()
                }
            });
        for name in ["web", "conf", "conf@here", "conf/aws_vpc.this"] {
            assert_eq!(stack_of(name, &entries), Some("web"), "{name}");
        }
        for name in ["both", "web/web", "prod/conf", "missing"] {
            assert_eq!(stack_of(name, &entries), None, "{name}");
        }
    }
}
