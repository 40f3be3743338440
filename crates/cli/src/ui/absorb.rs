//! The report of `drift --absorb`: the edits to the source, and the changes that the user must make by hand.

use super::diff::hunks;
use super::style::Styles;
use formwork_absorb::{Absorbed, ChangeOutcome, Obstacle, Refusal};
use formwork_api::SourcePlace;
use formwork_core_model::Path;
use formwork_diagnostics::clean;
use owo_colors::OwoColorize as _;
use serde_json::{Value, json};
use std::fmt::Write as _;

/// Prints each change with the lines of its `choices`, and then the edits.
pub(crate) fn print(absorbed: &Absorbed<'_>, choices: &dyn Fn(&ChangeOutcome<'_>) -> Vec<String>) {
    let style = Styles::new();
    let left = absorbed.outcomes.iter().filter(|outcome| outcome.refusal.is_some()).count();
    let summary = match (absorbed.outcomes.len() - left, left) {
        (0, 0) => "no drift to absorb".to_owned(),
        (edited, 0) => format!("{edited} to write\n"),
        (edited, left) => format!("{edited} to write · {left} to edit by hand\n"),
    };
    let mut text = format!("{}   {summary}\n", "Absorb".style(style.strong));
    for outcome in &absorbed.outcomes {
        text.push_str(&format_outcome(outcome, style));
        for choice in choices(outcome) {
            let _ = writeln!(text, "      {}", clean(&choice));
        }
    }
    for file in &absorbed.files {
        let _ = writeln!(text, "\n{}", clean(&file.name).style(style.strong));
        // No context lines, since a nearby line may hold the input of a secret.
        text.push_str(&hunks(&file.shown[0], &file.shown[1], 0, "", style));
    }
    super::write(format_args!("{text}"));
}

/// Prints the other stacks that are `applied` from the edited files, of which the edits may have `changed` some.
pub(crate) fn print_sharing(absorbed: &Absorbed<'_>, applied: &[String], changed: &[String]) {
    let list = |labels: &[String]| clean(&labels.join("`, `"));
    let unchanged: Vec<String> = applied.iter().filter(|label| !changed.contains(label)).cloned().collect();
    if !unchanged.is_empty() {
        let labels = list(&unchanged);
        super::say(format_args!(
            "\nAlso applied from the edited files, but not changed by the edits: `{labels}`"
        ));
    }
    if !changed.is_empty() {
        let heading = "warning".style(Styles::new().warning);
        super::say(format_args!(
            "\n{heading}: these edits may also change `{}`, which the same source declares",
            list(changed)
        ));
    }
    let mut refusals = absorbed.outcomes.iter().filter_map(|outcome| outcome.refusal.as_ref());
    if refusals.any(|refusal| matches!(refusal.obstacle, Obstacle::OtherStacks(_))) {
        super::say(format_args!(
            "\nTo keep a change in one environment, make its value a variable and absorb again. To write it for all of them, pass \
             `--include-shared`."
        ));
    }
}

/// Formats one drifted property or deleted object. If it cannot be absorbed, the reason and the advice follow.
fn format_outcome(outcome: &ChangeOutcome<'_>, style: Styles) -> String {
    let ChangeOutcome { change, place, refusal } = outcome;
    let symbol = match (refusal, change.property) {
        (Some(_), _) => "!".style(style.error),
        _ if change.is_addition() => "+".style(style.warning),
        (None, Some(_)) => "~".style(style.warning),
        (None, None) => "-".style(style.error),
    };
    let label = &change.resource.label;
    let name = match change.property {
        None => format!("{label} (gone)"),
        Some(_) if change.is_addition() => format!("{label} (added by a patch)"),
        Some(property) => format!("{label}.{}", property.name),
    };
    let place = place.as_ref().map_or_default(|place| format!("   {}:{}", place.file, place.line));
    let mut text = format!("  {symbol} {}{}\n", clean(&name), clean(&place).style(style.quiet));
    if let Some(refusal) = refusal {
        let _ =
            writeln!(text, "      {}; {}", clean(&refusal.obstacle.to_string()), advice(outcome, refusal));
        for line in refusal.fragment.iter().flat_map(|fragment| fragment.lines()) {
            let _ = writeln!(text, "        {}", clean(line));
        }
    }
    text
}

/// The advice for a change that cannot be absorbed.
fn advice(ChangeOutcome { change, .. }: &ChangeOutcome<'_>, refusal: &Refusal) -> &'static str {
    let stays = change.property.is_some_and(|property| change.wanted(&Path::of([&property.name])).is_some());
    match refusal.fragment {
        Some(_) => "the live value is:",
        None if change.is_addition() => "add it by hand",
        None if refusal.obstacle == Obstacle::Mixed => "no declaration matches that",
        None if refusal.obstacle == Obstacle::PartlyManaged => "declaring the list would declare them twice",
        None if refusal.obstacle == Obstacle::OfCheckout => "keep it only if you edited it",
        None if stays
            || matches!(refusal.obstacle, Obstacle::Secret | Obstacle::InModule | Obstacle::Unread) =>
        {
            "change it by hand"
        }
        None => "it no longer exists",
    }
}

/// The edits of a file as JSON, each with the lines that it removes and adds. `masked` is set if a secret is blanked
/// out in those lines.
#[cfg(feature = "mcp")]
pub(crate) fn edits(file: &formwork_absorb::EditedFile) -> Vec<Value> {
    let diff = similar::TextDiff::configure()
        .timeout(super::diff::DIFF_TIMEOUT)
        .diff_lines(&file.shown[0], &file.shown[1]);
    let edit = |change: &similar::DiffOp| {
        let old: String = change.old_range().filter_map(|at| diff.old_slice(at)).collect();
        let new: String = change.new_range().filter_map(|at| diff.new_slice(at)).collect();
        let is_masked = !file.before.contains(&old) || !file.after.contains(&new);
        json!({ "file": &*file.name, "line": change.old_range().start + 1, "old": old, "new": new, "masked": is_masked })
    };
    diff.ops().iter().filter(|operation| operation.tag() != similar::DiffTag::Equal).map(edit).collect()
}

/// The report as machine output. `drifted` is whether drift remains that the source does not reflect, and
/// `also_changed` the other stacks that the edits may change.
pub(crate) fn document(absorbed: &Absorbed<'_>, drifted: bool, also_changed: &[String]) -> Value {
    let change = |ChangeOutcome { change, place, refusal }: &ChangeOutcome<'_>| {
        json!({
            "stack": change.resource.stack,
            "logical_id": change.resource.label,
            "resource_type": change.resource.type_name,
            "property": change.property.map(|property| &property.name),
            "place": place.as_ref().map(SourcePlace::from),
            "absorbed": refusal.is_none(),
            "reason": refusal.as_ref().map(|refusal| refusal.obstacle.to_string()),
            "fragment": refusal.as_ref().and_then(|refusal| refusal.fragment.as_ref()),
        })
    };
    let files: Vec<_> = absorbed.files.iter().map(|file| &file.name).collect();
    let changes: Value = absorbed.outcomes.iter().map(change).collect();
    let mut document = json!({ "drifted": drifted, "files": files, "changes": changes });
    if !also_changed.is_empty() {
        document["also_changed"] = json!(also_changed);
    }
    document
}
