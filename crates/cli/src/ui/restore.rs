//! Formats the report of a restore.

use formwork_api::{RestoreReport, RestoredResource};
use formwork_diagnostics::clean;

/// The verdict, and a line for each resource. Those that are not restored come last, where they are seen.
pub(crate) fn render(report: &RestoreReport) -> String {
    if let Some(reason) = &report.reason {
        return clean(&format!("restore: nothing was undone: {reason}"));
    }
    let (restored, others): (Vec<_>, Vec<_>) =
        report.resources.iter().partition(|resource| resource.is_restored());
    let is_all_read = restored.iter().all(|resource| resource.not_checked.is_empty());
    let state =
        if others.iter().all(|resource| resource.outcome == "not_checked") { "checked" } else { "restored" };
    let has_lasting_effect = restored.iter().any(|resource| resource.lasting_effect);
    let verdict = match others.len() {
        0 if report.status == "restored" && has_lasting_effect => {
            "restore: everything is restored, except the effects that are marked \"not undone\"".to_owned()
        }
        0 if report.status == "restored" && restored.iter().any(|resource| resource.keeps_data) => {
            "restore: everything is restored, and the new objects that may hold data are kept".to_owned()
        }
        0 if report.status == "restored" && !is_all_read => {
            "restore: everything is restored, as far as it can be read".to_owned()
        }
        0 if report.status == "restored" => "restore: everything is restored".to_owned(),
        0 => clean(&format!("restore: {}", report.status)),
        1 => format!("restore: 1 resource is not {state}"),
        count => format!("restore: {count} resources are not {state}"),
    };
    let lines = restored.into_iter().chain(others).map(line);
    std::iter::once(verdict).chain(lines).collect::<Vec<_>>().join("\n")
}

fn line(resource: &RestoredResource) -> String {
    let RestoredResource { stack, type_name, label, .. } = resource;
    let outcome = resource.outcome.replace('_', " ");
    let unread =
        resource.not_checked.iter().map(|path| format!("`{path}` is not checked, since it cannot be read"));
    let clauses: Vec<String> = resource.reason.iter().cloned().chain(unread).collect();
    let reason = if clauses.is_empty() { String::new() } else { format!(": {}", clauses.join("; ")) };
    clean(&format!("  {outcome} `{label}` ({type_name}) in stack `{stack}`{reason}"))
}
