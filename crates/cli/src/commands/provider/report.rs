//! The output of the `provider` commands.

use super::install::InstallOutcome;
use super::{InstalledProvider, environment};
use crate::commands::plugin::{note_server_needs_restart, user_directory};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::ui::{json, say, table, text};
use formwork_client::project::lock::Lock;
use serde_json::{Value, json};
use std::fmt::Write as _;

/// Prints the installed providers, followed by the user's next steps.
pub(super) fn outcomes(
    outcomes: &[InstallOutcome],
    advice: &str,
    as_json: bool,
) -> Result<Exit, CommandError> {
    if as_json {
        let document = |outcome: &InstallOutcome| {
            let mut document = describe(&outcome.provider);
            document["changed"] = outcome.place.is_some().into();
            document
        };
        json::print(&outcomes.iter().map(document).collect())?;
    } else if outcomes.is_empty() {
        json::print_text(
            "There are no providers. To add one, run `formwork provider add NAMESPACE/NAME`.\n",
        )?;
    } else {
        json::print_text(&text::lines(&(outcomes.iter().map(page).collect::<Vec<_>>().join("\n") + advice)))?;
    }
    for InstallOutcome { provider, replaced, .. } in outcomes {
        if let Some(newer) = replaced.as_ref().filter(|replaced| **replaced > provider.version) {
            say(format_args!(
                "warning: {} is older than {newer}, and is refused for the stacks that {newer} has written. A \
                 module call that Formwork 0.2.0 last changed may not record its version: do not go back for such a call",
                provider.version
            ));
        }
    }
    if outcomes.iter().any(|outcome| outcome.place.is_some()) {
        note_server_needs_restart(&user_directory()?.0);
    }
    Ok(Exit::Done)
}

/// Formats the result of one install: the version, the types, the checksum and the environment variables.
fn page(InstallOutcome { provider, place, replaced, .. }: &InstallOutcome) -> String {
    let InstalledProvider { address, version, index, provenance, .. } = provider;
    let plugin = provider.plugin();
    let namespace = provider.namespace();
    let mut page = match (place, replaced) {
        (None, _) => format!("{address} {version} is already installed as the plugin `{plugin}`.\n"),
        (_, None) => format!("Installed {address} {version} as the plugin `{plugin}`.\n"),
        (_, Some(old)) => {
            format!("Installed {address} {version} as the plugin `{plugin}`, replacing {old}.\n")
        }
    };
    let _ = writeln!(
        page,
        "  types        {} in `{namespace}`; `formwork types {plugin}` lists them",
        index.types
    );
    let _ = writeln!(page, "  checksum     {}", provenance.package.first().map_or("", String::as_str));
    if let Some(key) = &provenance.signed_by {
        let _ = writeln!(page, "  signed by    {key}");
    }
    let specific = environment::specific(address.name(), &provenance.provider.environment).join(", ");
    let _ = writeln!(
        page,
        "  environment  {specific}, HOME, PATH, and the proxy and certificate variables\n{:15}\
         to pass more, run `formwork provider add {} --env NAME`",
        "",
        address.short(),
    );
    page
}

/// Prints the installed providers, and those that the project needs. Each has one row: that of its locked version if that
/// is installed, or else of its newest.
pub(super) fn list(
    providers: &[InstalledProvider],
    lock: &Lock,
    as_json: bool,
) -> Result<Exit, CommandError> {
    let mut others = String::new();
    let row = |versions: &[InstalledProvider]| {
        let is_named = |provider: &&InstalledProvider| {
            lock.version(provider.plugin()).is_some_and(|locked| locked == provider.index.manifest.version)
        };
        let provider = versions.iter().find(is_named).unwrap_or(&versions[0]);
        let mut numbers: Vec<String> =
            versions.iter().map(|installed| installed.version.to_string()).collect();
        let mut row = describe(provider);
        row["versions"] = json!(numbers);
        numbers.retain(|number| *number != provider.version.to_string());
        if !numbers.is_empty() {
            let _ = writeln!(others, "Also installed: {} {}", provider.plugin(), numbers.join(", "));
        }
        let fault = provider.fault();
        let locked = lock.entry(provider.plugin());
        let is_locked = locked
            .is_none_or(|entry| entry.admits(&provider.version.to_string(), Some(&provider.provenance)));
        row["locked"] = json!(locked.map(|entry| &entry.version));
        row["state"] = match (&fault, is_locked) {
            (Some(_), _) => "broken",
            (None, false) => "differs from the lock",
            (None, true) => "ok",
        }
        .into();
        row["fault"] = json!(fault);
        row
    };
    let mut rows: Vec<Value> =
        providers.chunk_by(|left, right| left.plugin() == right.plugin()).map(row).collect();
    // Add the providers that are locked but not installed.
    for (plugin, entry) in
        lock.entries().filter(|(name, _)| providers.iter().all(|installed| installed.plugin() != *name))
    {
        rows.extend(entry.provider.as_ref().map(|locked| {
            json!({ "plugin": plugin, "provider": locked.source, "locked": entry.version, "state": "not installed" })
        }));
    }
    if as_json {
        json::print(&rows.into())?;
        return Ok(Exit::Done);
    }
    let nothing = "No providers are installed. To add one, run `formwork provider add NAMESPACE/NAME`.";
    json::print_text(&table::of_items(
        &["plugin", "provider", "version", "locked", "types", "state"],
        &rows,
        nothing,
    ))?;
    if !others.is_empty() {
        say(format_args!("{}", text::lines(others.trim_end())));
    }
    for fault in rows.iter().filter_map(|row| row["fault"].as_str()) {
        say(format_args!("warning: {}", text::lines(fault)));
    }
    Ok(Exit::Done)
}

/// An installed provider as JSON.
fn describe(provider: &InstalledProvider) -> Value {
    json!({
        "plugin": provider.plugin(),
        "provider": provider.address.to_string(),
        "version": provider.version.to_string(),
        "namespace": provider.namespace(),
        "types": provider.index.types,
        "directory": provider.directory.display().to_string(),
        "checksums": provider.provenance.package,
        "signed_by": provider.provenance.signed_by,
        "environment": provider.index.environment,
    })
}
