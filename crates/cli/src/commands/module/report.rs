//! The output of the `module` commands.

use super::{AddedModule, CurrentProject, SHORT_CHECKSUM, install};
use crate::error::CommandError;
use crate::ui::{json, table, text};
use formwork_client::project::modules::{self, LockedModule, PACKAGE, State};
use formwork_plugin_terraform::generate::module::input_names;
use pkl_data::identifier::in_source;
use serde_json::{Value, json};
use std::fmt::Write as _;

const NO_MODULES: &str = "There are no modules. To add one, run `formwork module add SOURCE`.";

/// Prints the modules that were added, updated or upgraded, and the user's next steps.
pub(super) fn changed(
    project: &CurrentProject,
    all: &[AddedModule],
    advice: &str,
    as_json: bool,
) -> Result<(), CommandError> {
    let before = |added: &AddedModule| project.lock.modules().get(&added.name);
    if as_json {
        let document = |added: &AddedModule| document(added, before(added) != Some(&added.entry));
        return Ok(json::print(&all.iter().map(document).collect())?);
    }
    let mut page = if all.is_empty() { "No module has changed.\n".to_owned() } else { String::new() };
    for added in all {
        let name = &added.name;
        let title = title(&added.entry);
        let _ = match before(added) {
            None if project.root.is_none() => writeln!(page, "Installed {title}."),
            None => writeln!(page, "Added {title} as the module `{name}`."),
            Some(old) if old.checksum == added.entry.checksum => {
                writeln!(page, "The module `{name}` is up to date: {title}.")
            }
            Some(old) => {
                let was = if old.version == added.entry.version { None } else { old.version.as_ref() };
                let was = was.map_or_default(|version| format!(" (was {version})"));
                writeln!(page, "Updated the module `{name}`: {title}{was}.")
            }
        };
        // A tag or a branch may name another commit than before.
        for (source, now) in &added.entry.resolved {
            if let Some(was) = before(added)
                .and_then(|old| old.resolved.get(source))
                .filter(|was| *was != now && is_commit(now))
            {
                let _ = writeln!(page, "  commit     {was:.12} → {now:.12}  {source}");
            }
        }
        let needs = added.entry.providers.iter().map(|(address, versions)| format!("{address} {versions}"));
        let needs: Vec<String> = needs.map(|need| need.trim_end().to_owned()).collect();
        let _ = writeln!(
            page,
            "  inputs     {}\n  outputs    {}\n  providers  {}\n  checksum   {}",
            added.variables.len(),
            added.outputs.len(),
            if needs.is_empty() { "none".to_owned() } else { needs.join("; ") },
            added.entry.checksum,
        );
    }
    page += advice;
    for added in all.iter().filter(|added| project.root.is_some() && before(added).is_none()) {
        page += &usage(added);
    }
    Ok(json::print_text(&text::lines(&page))?)
}

/// Prints the locked modules that were installed.
pub(super) fn restored(all: &[AddedModule], as_json: bool) -> Result<(), CommandError> {
    if as_json {
        return Ok(json::print(&all.iter().map(|added| document(added, added.is_new)).collect())?);
    }
    let mut page = if all.is_empty() { format!("{NO_MODULES}\n") } else { String::new() };
    for AddedModule { name, entry, is_new, .. } in all {
        let verb = if *is_new { "Installed" } else { "Already installed:" };
        let _ = writeln!(page, "{verb} {} (`{name}`).", title(entry));
    }
    Ok(json::print_text(&text::lines(&page))?)
}

/// Prints the project's modules, or outside a project the installed ones.
pub(super) fn list(project: &CurrentProject, as_json: bool) -> Result<(), CommandError> {
    let store = modules::store()?;
    let mut rows = Vec::new();
    let columns: &[&str] = if let Some(root) = &project.root {
        for (name, entry) in project.lock.modules() {
            let mut row = describe(name, entry);
            row["state"] = match entry.state(root, &store) {
                State::Ready if install::store()?.intact(&entry.checksum).is_none() => "broken",
                State::Ready => "ok",
                State::NotInstalled => "not installed",
                State::Edited => "edited",
            }
            .into();
            rows.push(row);
        }
        &["module", "source", "version", "state"]
    } else {
        for (checksum, manifest) in install::store()?.list() {
            let checksum = if as_json { checksum.as_str() } else { &checksum[..SHORT_CHECKSUM] };
            rows.push(
                json!({ "source": manifest.source, "version": manifest.version, "checksum": checksum }),
            );
        }
        &["source", "version", "checksum"]
    };
    if as_json {
        return Ok(json::print(&rows.into())?);
    }
    Ok(json::print_text(&table::of_items(columns, &rows, NO_MODULES))?)
}

fn is_commit(pin: &str) -> bool {
    pin.len() >= 40 && pin.bytes().all(|byte| byte.is_ascii_hexdigit())
}

fn title(entry: &LockedModule) -> String {
    format!("{} {}", entry.source, entry.version.as_deref().unwrap_or_default()).trim_end().to_owned()
}

/// The lines that call a module, with its required inputs.
fn usage(AddedModule { name, variables, .. }: &AddedModule) -> String {
    let mut lines = format!(
        "\nCall it in your forma:\n\nimport \"@{PACKAGE}/{name}.pkl\"\n\n  new {}.Module {{\n    label = \"{name}\"\n",
        in_source(name)
    );
    let names = input_names(variables);
    for variable in variables.iter().filter(|variable| variable.is_required) {
        let _ = writeln!(lines, "    {} = …", in_source(&names[variable.name.as_str()]));
    }
    lines + "  }\n"
}

/// A locked module as JSON.
fn describe(name: &str, entry: &LockedModule) -> Value {
    json!({
        "module": name,
        "source": entry.source,
        "version": entry.version,
        "checksum": entry.checksum,
        "providers": entry.providers,
    })
}

/// An installed module as JSON, with the member `changed`.
fn document(added: &AddedModule, has_changed: bool) -> Value {
    let mut document = describe(&added.name, &added.entry);
    document["changed"] = has_changed.into();
    document
}
