//! `inventory` lists the state, `discover` finds unmanaged objects, and `sync` refreshes the state from live objects.

use crate::args::{Consumer, DEFAULT_FORMA, FormaDiscover, FormaSync, Inventory, InventoryList, VarFiles};
use crate::commands::answer::{given_query, print_decoded, print_output, query_source, send_request};
use crate::commands::unread::Gaps;
use crate::commands::{known_project, stacks};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::Session;
use crate::ui::{hint, inventory as shown, notice, say, sync as seen};
use formwork_api::view::{SyncReport, decode};
use formwork_api::{Discover, HttpMethod, Synchronize};
use formwork_client::lookups::Lookups;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::path::Path;

/// `inventory`: lists the resources, stacks, targets, stack policies or generators that match the query.
pub(crate) async fn inventory(session: &Session, command: &Inventory) -> Result<Exit, CommandError> {
    let (path, list) = match command {
        Inventory::Resources(arguments) => ("/resources", arguments),
        Inventory::Stacks(arguments) => ("/stacks", arguments),
        Inventory::Targets(arguments) => ("/targets", arguments),
        Inventory::Policies(arguments) => ("/stacks/policies", arguments),
        Inventory::Generators(arguments) => ("/generators", arguments),
    };
    let arguments = &list.of;
    let parameters = given_query(&[
        ("project_id", arguments.project_id.as_deref()),
        ("query", arguments.query.as_deref()),
    ]);
    let source = query_source(arguments.query.as_deref().unwrap_or_default());
    let mut found = send_request(session, HttpMethod::Get, path, &parameters, None, &source).await?;
    if let Some(items) = found.as_array_mut() {
        items.extend(formations(session, command, list).await?);
        filter_by_stack(command, arguments.stack.as_deref(), items)?;
        if items.is_empty()
            && let Some(query) = &arguments.query
        {
            stacks::note_unknown_in(session, query, arguments.project_id.as_deref()).await;
        }
        // For resources, `--stack` is a part of the query.
        let is_narrowed = !matches!(command, Inventory::Resources(_));
        if is_narrowed
            && items.is_empty()
            && let Some(stack) = &arguments.stack
        {
            stacks::note_unknown(session, stack, arguments.project_id.as_deref()).await;
        }
    }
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
        Inventory::Generators(_) => print_decoded(&arguments.output, &found, shown::print_generators)?,
    }
    Ok(Exit::Done)
}

/// Applies `--stack` to the lists whose queries have no such term.
fn filter_by_stack(
    command: &Inventory,
    stack: Option<&str>,
    items: &mut Vec<Value>,
) -> Result<(), CommandError> {
    let Some(stack) = stack else { return Ok(()) };
    match command {
        Inventory::Resources(_) => {}
        Inventory::Stacks(_) => items.retain(|item| item["Label"] == stack),
        Inventory::Generators(_) => items.retain(|item| item["Stack"] == stack),
        Inventory::Policies(_) => {
            items.retain(|policy| {
                policy["AttachedStacks"].as_array().is_some_and(|all| all.contains(&json!(stack)))
            });
        }
        Inventory::Targets(_) => {
            let message = "a target belongs to no stack. Leave out `--stack`";
            return Err(CommandError::Argument(message.to_owned()));
        }
    }
    Ok(())
}

/// The formations or their resources, in the form of the list's other items. The server's queries do not cover them.
async fn formations(
    session: &Session,
    command: &Inventory,
    list: &InventoryList,
) -> Result<Vec<Value>, CommandError> {
    let of = &list.of;
    // `--stack` alone also produces a query, which does not count as one here.
    let only_stack = of.stack.as_deref().map(|name| stacks::query(name, None)).transpose()?;
    let has_query = of.query.is_some() && of.query != only_stack;
    if list.formations && has_query {
        let message =
            "`--query` does not search formations. Pass `--stack NAME`, or leave out `--formations`";
        return Err(CommandError::Argument(message.to_owned()));
    }
    // Machine output includes formations only with `--formations`.
    let is_wanted = list.formations || of.output.output_consumer == Consumer::Human;
    if !is_wanted || has_query || !matches!(command, Inventory::Resources(_) | Inventory::Stacks(_)) {
        return Ok(Vec::new());
    }
    let mut items = Vec::new();
    let all = super::state::of_formations(session, of.project_id.as_deref(), of.stack.as_deref()).await?;
    for (formation, entries) in all {
        if matches!(command, Inventory::Stacks(_)) {
            items.push(json!({
                "ID": formation.id, "Label": formation.name, "Description": "A formation", "Resources": entries.len(),
                "CreatedAt": formation.created_at, "FormationID": formation.id,
            }));
            continue;
        }
        items.extend(entries.into_iter().map(|(entry, _)| {
            json!({
                "Id": entry.address, "Label": entry.label, "Type": entry.type_name, "Stack": entry.stack, "Target": entry.target,
                "NativeID": entry.id, "Managed": true, "FormationID": formation.id,
            })
        }));
    }
    Ok(items)
}

/// `discover`: makes the server list the objects of its targets, and prints the result.
pub(crate) async fn discover(session: &Session, arguments: &FormaDiscover) -> Result<Exit, CommandError> {
    let unapplied = unapplied_targets(session, arguments).await?;
    for target in &unapplied {
        let message =
            format!("cannot scan the target `{target}`, which was never applied. {}", apply_first());
        if arguments.target.is_some() {
            return Err(CommandError::Unavailable(message));
        }
        notice::warn(&message);
    }
    let request = Discover { project_id: arguments.project_id.clone(), target: arguments.target.clone() };
    let body = serde_json::to_value(&request).unwrap_or_default();
    let client = session.client().clone().with_timeout(None);
    let types = arguments.types.join(",");
    let parameters = if arguments.types.is_empty() { Vec::new() } else { vec![("types", types.as_str())] };
    let found = client.request(HttpMethod::Post, "/admin/discover", &parameters, Some(&body)).await;
    if found.is_err()
        && let Some(target) = &arguments.target
    {
        stacks::note_unknown_target(session, target, arguments.project_id.as_deref()).await;
    }
    let mut found = found?.body.unwrap_or_default();
    let count = |list: &str| found[list].as_array().map_or(0, Vec::len);
    let unread = count("left_out") + unapplied.len();
    if unread > 0 {
        found["incomplete"] = true.into();
    } else if count("targets") == 0 {
        let message = "nothing was scanned, because no target that you may use is `discoverable`. Name one with `--target`";
        return Err(CommandError::Unavailable(message.to_owned()));
    }
    print_decoded(&arguments.output, &found, shown::print_found)?;
    if arguments.output.output_consumer == Consumer::Human {
        crate::ui::unscanned::print(&decode::<formwork_api::DiscoverAnswer>(&found)?.targets);
    }
    let gaps = Gaps { unread: unread as u64, is_busy: false };
    gaps.report("discovery");
    Ok(gaps.exit().unwrap_or(Exit::Done))
}

/// The targets that a discovery should scan and the state lacks. Fails if the state has none at all.
async fn unapplied_targets(
    session: &Session,
    arguments: &FormaDiscover,
) -> Result<Vec<String>, CommandError> {
    let Some(applied) = stacks::target_labels(session, arguments.project_id.as_deref()).await else {
        return Ok(Vec::new());
    };
    if applied.is_empty() {
        let message =
            format!("there is nothing to scan, because no target has been applied. {}", apply_first());
        return Err(CommandError::Unavailable(message));
    }
    let no_files = VarFiles { paths: Vec::new() };
    let loaded =
        super::load_forma(Path::new(DEFAULT_FORMA), &no_files, &[], "eval", "reconcile", &Lookups::default());
    // If none of its targets is applied, a forma with variables may have been applied with other values and labels.
    let forma = loaded.ok().map(|evaluated| evaluated.forma).filter(|forma| {
        forma.properties.is_empty()
            || forma.targets.iter().any(|own| applied.contains(&own.label.to_string()))
    });
    let wanted = forma.into_iter().flat_map(|forma| forma.targets).filter(|target| {
        arguments.target.as_deref().map_or(target.discoverable, |name| name == target.label.as_str())
    });
    Ok(wanted.map(|target| target.label.to_string()).filter(|label| !applied.contains(label)).collect())
}

fn apply_first() -> String {
    format!("Run `{} apply` first", hint::program())
}

/// Refreshes the stored state from the live resources, and reports drift.
pub(crate) async fn sync(session: &Session, arguments: &FormaSync) -> Result<Exit, CommandError> {
    let of = &arguments.of;
    let request = Synchronize { project_id: of.project_id.clone(), query: of.query.clone() };
    let body = serde_json::to_value(&request).unwrap_or_default();
    let source = query_source(of.query.as_deref().unwrap_or_default());
    if let Some(query) = &of.query {
        stacks::note_unknown_in(session, query, of.project_id.as_deref()).await;
    }
    let found =
        send_request(session, HttpMethod::Post, "/admin/synchronize", &[], Some(&body), &source).await?;
    let report: SyncReport = decode(&found)?;
    // The server has checked a stack that is named.
    if of.stack.is_none() {
        known_project::check(session, &BTreeSet::new(), of.project_id.as_deref()).await?;
    }
    print_output(&of.output, &found, || {
        seen::print(&report);
        Ok(())
    })?;
    let gaps = Gaps::of_sync(&report);
    let stacks = report.unseen.iter().filter(|unseen| unseen.what == "stack");
    let busy: Vec<String> = stacks.map(|unseen| unseen.name.clone()).collect();
    gaps.report_busy(session, "sync", &busy).await;
    let found = if arguments.detailed_exitcode && report.drifted { Exit::Changes } else { Exit::Done };
    Ok(gaps.exit().unwrap_or(found))
}
