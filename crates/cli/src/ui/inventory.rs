//! Resources, stacks, targets, policies and generators, as tables on stdout.

use super::{json, object_id, table, text};
use crate::ui::style::Styles;
use formwork_api::view::DriftedResource;
use formwork_api::{
    DiscoverAnswer, DriftStatus, FormaGenerator, FormaPolicy, FormaStack, FormaTarget, ListedResource,
};
use owo_colors::OwoColorize as _;
use std::io;

/// Prints a table of resources. If a sync has found drift in one, two more columns show the results of syncs.
pub(crate) fn print_resources(found: Vec<ListedResource>) -> io::Result<()> {
    let has_drift = found.iter().any(|synced| synced.drift.is_some());
    let rows = found.into_iter().map(resource_row);
    let columns = ["Stack", "Type", "Label", "Target", "NativeID", "Drift", "LastRead"];
    if has_drift {
        return json::print_text(&table::uncut(columns, rows, &[], "no resources"));
    }
    json::print_text(&table::uncut(without_sync(columns), rows.map(without_sync), &[], "no resources"))
}

fn resource_row(ListedResource { resource, drift, read_at, .. }: ListedResource) -> [String; 7] {
    let mark = match drift.map(|drift| drift.status) {
        None => "",
        Some(DriftStatus::Gone) => "gone",
        Some(_) => "changed",
    };
    [
        resource.stack,
        resource.type_name,
        resource.label,
        resource.target,
        object_id::short(&resource.native_id.unwrap_or_default()),
        mark.to_owned(),
        read_at.map_or_default(|time| time.to_string()),
    ]
}

fn without_sync<T>([stack, type_name, label, target, id, ..]: [T; 7]) -> [T; 5] {
    [stack, type_name, label, target, id]
}

/// Prints a table of stacks.
pub(crate) fn print_stacks(found: Vec<FormaStack>) -> io::Result<()> {
    let row =
        |stack: FormaStack| [stack.label, stack.resources.to_string(), stack.description.unwrap_or_default()];
    table::print(["Label", "Resources", "Description"], found.into_iter().map(row), "no stacks")
}

/// Prints a table of targets.
pub(crate) fn print_targets(found: Vec<FormaTarget>) -> io::Result<()> {
    let row = |target: FormaTarget| [target.label, target.namespace, target.health];
    table::print(["Label", "Namespace", "Health"], found.into_iter().map(row), "no targets")
}

/// Prints a table of policies.
pub(crate) fn print_policies(found: Vec<FormaPolicy>) -> io::Result<()> {
    let row = |policy: FormaPolicy| {
        let stacks = policy.attached_stacks.join(", ");
        [
            policy.label.unwrap_or_default(),
            policy.type_name.unwrap_or_default(),
            stacks,
            table::cell(&policy.config),
        ]
    };
    let columns = ["Label", "Type", "AttachedStacks", "Config"];
    table::print(columns, found.into_iter().map(row), "no policies")
}

/// The lines that say which users have a generator's present value; none if all have it.
pub(crate) fn unfinished_rotation(generator: &FormaGenerator) -> Vec<String> {
    if generator.users.iter().all(|user| !user.has_older_value) {
        return Vec::new();
    }
    let names = |has_older_value: bool| {
        let users = generator.users.iter().filter(|user| user.has_older_value == has_older_value);
        let names: Vec<String> = users.map(|user| format!("{}/{}", user.stack, user.label)).collect();
        if names.is_empty() { "nobody".to_owned() } else { names.join(", ") }
    };
    let mut lines = vec![
        format!("the rotation of `{}/{}` is unfinished", generator.stack, generator.label),
        format!("  new value:      {}", names(false)),
        format!("  earlier value:  {}", names(true)),
    ];
    if generator.hidden_users > 0 {
        lines.push(format!("  either:         {} that you may not list", generator.hidden_users));
    }
    lines.iter().map(|line| formwork_diagnostics::clean(line)).collect()
}

/// Prints a table of generators, and below it the obstacles to their rotations.
pub(crate) fn print_generators(found: Vec<FormaGenerator>) -> io::Result<()> {
    let mut rows = Vec::new();
    let mut notes = Vec::new();
    for generator in found {
        let address = format!("{}/{}", generator.stack, generator.label);
        let mut users = Vec::new();
        for user in &generator.users {
            let name = format!("{}/{}", user.stack, user.label);
            if user.has_older_value {
                notes.push(format!("{address}: `{name}` still has an older value"));
            }
            users.push(name);
        }
        if generator.hidden_users > 0 {
            users.push(format!("{} that you may not list", generator.hidden_users));
        }
        let obstacles = match generator.obstacles.as_deref() {
            None => "not checked".to_owned(),
            Some([]) => "none".to_owned(),
            Some(obstacles) => {
                notes.extend(obstacles.iter().map(|obstacle| format!("{address}: {obstacle}")));
                "see below".to_owned()
            }
        };
        let mut last = generator.last_rotation.map_or_default(|time| time.to_string());
        if generator.users.iter().any(|user| user.has_older_value) {
            last.push_str(", unfinished");
        }
        let next = generator.next_rotation.map_or_else(|| "no schedule".to_owned(), |time| time.to_string());
        rows.push([generator.stack, generator.label, last, next, obstacles, users.join(", ")]);
    }
    let columns = ["Stack", "Label", "LastRotation", "NextRotation", "Obstacles", "Users"];
    table::print(columns, rows, "no generators")?;
    if notes.is_empty() {
        return Ok(());
    }
    json::print_text(&format!("\n{}\n", text::lines(&notes.join("\n"))))
}

/// Prints the discovered resources, and warns of the types that could not be listed.
///
/// # Errors
/// Stdout can't be written.
pub(crate) fn print_found(answer: DiscoverAnswer) -> io::Result<()> {
    let style = Styles::new();
    for one in &answer.left_out {
        let [kind, target, reason] =
            [&one.type_name, &one.target, &one.reason].map(|field| text::lines(field));
        let kind = if kind == "*" { "anything" } else { &kind };
        super::say(format_args!(
            "{}: cannot list {kind} on the target `{target}`: {reason}",
            "warning".style(style.warning)
        ));
    }
    let columns = ["Target", "Type", "Label", "NativeID"];
    let rows = answer.found.into_iter().map(|resource| {
        [resource.target, resource.type_name, resource.label, object_id::short(&resource.native_id)]
    });
    let nothing = if answer.left_out.is_empty() {
        "no unmanaged resources were found"
    } else {
        "no unmanaged resources were found, but not every type could be listed"
    };
    json::print_text(&table::uncut(columns, rows, &[], nothing))
}

/// Reports the drift that an apply would overwrite.
pub(crate) fn print_drift(drift: &[DriftedResource]) {
    let style = Styles::new();
    for resource in drift {
        let [kind, label, status] = [&resource.resource_type, &resource.logical_id, &resource.status]
            .map(|field| formwork_diagnostics::clean(field));
        let finding = if status == "unreadable" {
            "could not be read, so it may have changed: retry when its provider is reachable".to_owned()
        } else {
            format!("was changed since it was last applied ({status})")
        };
        super::say(format_args!("{}: {kind} {label} {finding}", "drift".style(style.warning)));
    }
}
