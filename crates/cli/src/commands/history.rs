//! `history` lists past operations, and `blame` shows which ones set a resource's properties.
//!
//! Both show an operation's provenance, which the command that starts the operation reports.

use super::answer::{exit_code, get, given_query, print_decoded, print_output};
use super::command::{fetch_details, search};
use super::command_status::{decode_for_display, fetch, single_command};
use super::deploy::follow;
use crate::args::{Blame, Command, Global, History, Layout, Review, Static};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::Session;
use crate::ui::{command as shown, history as ui, json, notice, plan};
use formwork_api::view::{FormaResult, decode};
use formwork_api::{Client, Provenance};
use formwork_core_model::ErrorCode;
use std::path::PathBuf;

/// Makes the session send provenance with its requests, if the command starts an operation or saves a plan.
pub(super) fn report_source(session: &mut Session, global: &Global, command: &Command) {
    let Command::Static(command) = command else { return };
    let file = match command {
        Static::Apply(arguments)
            if !arguments.simulate || arguments.submit || arguments.plan_out.is_some() =>
        {
            arguments.forma.file.as_deref()
        }
        Static::Destroy(arguments) if !arguments.simulate || arguments.plan_out.is_some() => {
            arguments.forma.file.as_deref()
        }
        Static::State(arguments) if !arguments.only_reads() => None,
        Static::PlanFormation(arguments) if arguments.save => arguments.template.file().map(PathBuf::as_path),
        Static::CreateFormation(arguments) => arguments.template.file().map(PathBuf::as_path),
        Static::UpdateFormation(arguments) => arguments.template.file().map(PathBuf::as_path),
        Static::Rollback(_)
        | Static::Rotate(_)
        | Static::DeleteFormation(_)
        | Static::ApplyPlan(_)
        | Static::Review(Review::Apply { .. } | Review::Lift { .. }) => None,
        _ => return,
    };
    session.report_source(global, file);
}

/// `history`: lists the operations that match the filters, or shows one by its id.
pub(super) async fn run(session: &Session, arguments: &History) -> Result<Exit, CommandError> {
    if let Some(id) = arguments.id() {
        return show(session, arguments, id).await;
    }
    if arguments.watch {
        let message = "`--watch` follows one operation. Pass its id, as in `history ID --watch`";
        return Err(CommandError::Argument(message.to_owned()));
    }
    let [since, until] = [arguments.since, arguments.until].map(|time| time.map(|time| time.to_string()));
    let filters = given_query(&[
        ("stack", arguments.stack()),
        ("resource", arguments.resource.as_deref()),
        ("since", since.as_deref()),
        ("until", until.as_deref()),
        ("before", arguments.before.as_deref()),
    ]);
    let list = &arguments.list;
    let mut found = search(session, list, &filters).await?;
    if list.output_layout == Layout::Detailed {
        fetch_details(session, &mut found, arguments.stack()).await?;
    }
    let commands = decode_for_display(&found)?;
    let about: Vec<Provenance> =
        commands.commands.iter().map(|command| command.provenance.clone().unwrap_or_default()).collect();
    if commands.commands.is_empty()
        && let Some(name) = arguments.stack()
    {
        super::stacks::note_unknown(session, name, list.project_id.as_deref()).await;
    }
    print_output(&list.output, &found, || match list.output_layout {
        Layout::Detailed => shown::print_all(&commands, Layout::Detailed),
        Layout::Summary => json::print_text(&ui::list(&commands, &about)),
    })?;
    Ok(Exit::Done)
}

/// Prints an operation with the plan that it applied. With `--watch`, follows it to its end first, and the exit code
/// reflects its result.
async fn show(session: &Session, arguments: &History, id: &str) -> Result<Exit, CommandError> {
    if arguments.watch
        && let Some(exit) = follow(session, id, None).await?
    {
        return Ok(exit);
    }
    let mut found = fetch(session, id).await?;
    let path = format!("/commands/{}/plan", Client::segment(id));
    let answer = match get(session, &path, &[]).await {
        Err(CommandError::Refused { error, .. }) if error.body.code == ErrorCode::Forbidden.as_str() => {
            notice::warn("the plan is not shown: that needs the permission to plan all of its stacks");
            None
        }
        answer => Some(answer?),
    };
    let planned = answer.as_ref().map(decode::<FormaResult>).transpose()?;
    let command = single_command(&found)?;
    let about = command.provenance.clone().unwrap_or_default();
    if let Some(mut answer) = answer {
        found["Commands"][0]["Plan"] = answer["plan"].take();
    }
    print_output(&arguments.list.output, &found, || {
        json::print_text(&ui::heading(&command, &about))?;
        if let Some(planned) = &planned {
            json::print_text("\n")?;
            let options = plan::Options { source: None, all_properties: arguments.all_properties };
            crate::ui::plan_report::print(planned, options, crate::args::PlanFormat::Text)?;
        }
        json::print_text(&ui::outcomes(&command, planned.is_none()))
    })?;
    if arguments.watch {
        return Ok(exit_code(session, &command));
    }
    Ok(Exit::Done)
}

/// `blame`: prints the operation that set each property of a resource.
pub(super) async fn blame(session: &Session, arguments: &Blame) -> Result<Exit, CommandError> {
    let Blame { resource, stack, scope, .. } = arguments;
    let address = stack.as_ref().map_or_else(|| resource.clone(), |stack| format!("{stack}/{resource}"));
    let mut query = vec![("address", address.as_str())];
    if !arguments.no_refresh {
        query.push(("live", "true"));
    }
    query.extend(scope.project_id.as_deref().map(|id| ("project_id", id)));
    let found = get(session, "/blame", &query).await;
    if found.is_err()
        && let Some(stack) = stack
    {
        super::stacks::note_unknown(session, stack, scope.project_id.as_deref()).await;
    }
    print_decoded(&scope.output, &found?, |blame| json::print_text(&ui::blame(&blame)))?;
    Ok(Exit::Done)
}
