//! `inventory`, `discover` and `sync`.

use crate::args::{FormaDiscover, FormaSync, Inventory};
use crate::commands::answer::{print_decoded, print_output, query_source, send_request};
use crate::commands::unread::Gaps;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::Session;
use crate::ui::{inventory as shown, say, sync as seen};
use formwork_api::view::{SyncReport, decode};
use formwork_api::{Discover, HttpMethod, Synchronize};

pub(crate) async fn inventory(session: &Session, command: &Inventory) -> Result<Exit, CommandError> {
    let (path, list) = match command {
        Inventory::Resources(arguments) => ("/resources", arguments),
        Inventory::Stacks(arguments) => ("/stacks", arguments),
        Inventory::Targets(arguments) => ("/targets", arguments),
        Inventory::Policies(arguments) => ("/stacks/policies", arguments),
    };
    let arguments = &list.of;
    let project = arguments.project_id.iter().map(|project| ("project_id", project.as_str()));
    let wanted = arguments.query.iter().map(|query| ("query", query.as_str()));
    let parameters: Vec<(&str, &str)> = project.chain(wanted).collect();
    let source = query_source(arguments.query.as_deref().unwrap_or_default());
    let mut found = send_request(session, HttpMethod::Get, path, &parameters, None, &source).await?;
    let most = list.max_results;
    if let Some(items) = found.as_array_mut().filter(|items| most > 0 && items.len() > most) {
        say(format_args!("showing {most} of {}; `--max-results 0` shows all", items.len()));
        items.truncate(most);
    }
    match command {
        Inventory::Resources(_) => print_decoded(&arguments.output, &found, shown::print_resources)?,
        Inventory::Stacks(_) => print_decoded(&arguments.output, &found, shown::print_stacks)?,
        Inventory::Targets(_) => print_decoded(&arguments.output, &found, shown::print_targets)?,
        Inventory::Policies(_) => print_decoded(&arguments.output, &found, shown::print_policies)?,
    }
    Ok(Exit::Done)
}

pub(crate) async fn discover(session: &Session, arguments: &FormaDiscover) -> Result<Exit, CommandError> {
    let request = Discover { project_id: arguments.project_id.clone(), target: arguments.target.clone() };
    let body = serde_json::to_value(&request).unwrap_or_default();
    let client = session.client().clone().with_timeout(None);
    let found = client.request(HttpMethod::Post, "/admin/discover", &[], Some(&body)).await?;
    let found = found.body.unwrap_or_default();
    print_decoded(&arguments.output, &found, shown::print_found)?;
    let gaps = Gaps { unread: found["left_out"].as_array().map_or(0, Vec::len) as u64, is_busy: false };
    gaps.report("discovery");
    Ok(gaps.exit().unwrap_or(Exit::Done))
}

/// Refreshes the stored state from the live resources, and reports drift.
pub(crate) async fn sync(session: &Session, arguments: &FormaSync) -> Result<Exit, CommandError> {
    let of = &arguments.of;
    let request = Synchronize { project_id: of.project_id.clone(), query: of.query.clone() };
    let body = serde_json::to_value(&request).unwrap_or_default();
    let source = query_source(of.query.as_deref().unwrap_or_default());
    let found =
        send_request(session, HttpMethod::Post, "/admin/synchronize", &[], Some(&body), &source).await?;
    let report: SyncReport = decode(&found)?;
    print_output(&of.output, &found, || {
        seen::print(&report);
        Ok(())
    })?;
    let gaps = Gaps::of_sync(&report);
    gaps.report("sync");
    let found = if arguments.detailed_exitcode && report.drifted { Exit::Changes } else { Exit::Done };
    Ok(gaps.exit().unwrap_or(found))
}
