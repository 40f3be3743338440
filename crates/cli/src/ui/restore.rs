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
    let verdict = match others.len() {
        0 if report.status == "restored" => "restore: everything is restored".to_owned(),
        0 => clean(&format!("restore: {}", report.status)),
        1 => "restore: 1 resource is not restored".to_owned(),
        count => format!("restore: {count} resources are not restored"),
    };
    let lines = restored.into_iter().chain(others).map(line);
    std::iter::once(verdict).chain(lines).collect::<Vec<_>>().join("\n")
}

fn line(resource: &RestoredResource) -> String {
    let RestoredResource { stack, type_name, label, .. } = resource;
    let outcome = resource.outcome.replace('_', " ");
    let reason = resource.reason.as_ref().map(|reason| format!(": {reason}")).unwrap_or_default();
    clean(&format!("  {outcome} `{label}` ({type_name}) in stack `{stack}`{reason}"))
}
