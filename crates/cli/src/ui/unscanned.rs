//! The closing notes of a discovery: the types that it did not scan, and the objects that `extract` will lack.

use super::{say, text};
use crate::ui::text::counted;
use formwork_api::ScannedTarget;
use formwork_core_model::wording::name_few;

/// The most types that a note names. More are only counted.
const MAX_NAMED: usize = 4;

/// Prints a line for each target that has gaps, and one for the default objects.
pub(crate) fn print(targets: &[ScannedTarget]) {
    for note in notes(targets) {
        say(format_args!("note: {}", text::lines(&note)));
    }
}

fn notes(targets: &[ScannedTarget]) -> Vec<String> {
    let mut notes: Vec<String> = targets.iter().filter_map(gaps).collect();
    let defaults = targets.iter().map(|target| target.defaults).fold(0, u64::saturating_add);
    if defaults > 0 {
        let objects = counted(defaults, "default object");
        notes.push(format!(
            "`extract` leaves out {objects} of the cloud, unless its query has `default:true`"
        ));
    }
    notes
}

fn gaps(target: &ScannedTarget) -> Option<String> {
    let mut gaps = Vec::new();
    if !target.unsupported.is_empty() {
        let kinds: Vec<String> =
            target.unsupported.iter().map(|objects| counted(objects.count, &objects.kind)).collect();
        gaps.push(format!("saw but cannot manage {}", kinds.join(", ")));
    }
    gaps.extend(target.hidden.iter().map(|(name, setting)| format!("`{setting}` hides {name}")));
    let mut unlistable = target.unlistable.clone();
    unlistable.retain(|name| !target.hidden.contains_key(name));
    for (reason, types) in [("cannot scan", &unlistable), ("the plugin's settings exclude", &target.excluded)]
    {
        if types.len() > MAX_NAMED {
            gaps.push(format!("{reason} {} types", types.len()));
        } else if !types.is_empty() {
            gaps.push(format!("{reason} {}", types.join(", ")));
        }
    }
    if !target.on_request.is_empty() {
        gaps.push(format!("pass `--type` to scan {}", name_few(&target.on_request, MAX_NAMED)));
    }
    if gaps.is_empty() {
        return None;
    }
    let scanned = counted(target.scanned.len(), "type");
    Some(format!("scanned {scanned} on `{}`; {}. `--json` has the lists", target.target, gaps.join("; ")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn the_gaps_of_a_target_take_one_line() {
        let target = json!({
            "target": "db", "scanned": ["A"], "unlistable": ["B", "C", "D", "E", "F", "H"], "excluded": [], "on_request": ["G"],
            "hidden": { "B": "skip" },
            "unsupported": [{ "kind": "view", "count": 8, "names": [] }], "defaults": 2,
        });
        let scanned: ScannedTarget = serde_json::from_value(target).expect("a report");
        insta::assert_snapshot!(notes(&[scanned]).join("\n"), @r"
        scanned 1 type on `db`; saw but cannot manage 8 views; `skip` hides B; cannot scan 5 types; pass `--type` to scan G. `--json` has the lists
        `extract` leaves out 2 default objects of the cloud, unless its query has `default:true`
        ");
    }
}
