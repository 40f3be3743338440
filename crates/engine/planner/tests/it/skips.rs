//! The resources and rows that are left out with a skipped one, and the drift that a plan cannot keep.

use crate::common::Request;
use crate::common::notation::Written;
use formwork_core_model::{Diagnostic, ErrorCode, Json, Matching, Path};
use formwork_planner::{KeptDrift, RowSkip, SkipReason, dropped_rows, with_dependents};
use serde_json::json;

/// The two labels of `label>used`, or a label alone.
fn parse(text: &str) -> (&str, Option<&str>) {
    text.split_once('>').map_or((text, None), |(label, used)| (label, Some(used)))
}

/// The request for an edit. An object is named by its label, without `-new`. With `-other`, the name changes instead.
fn edit(before: &str, after: &str) -> Request {
    let mut rows = Vec::new();
    for (label, used) in before.split(' ').map(parse) {
        let mut sent = json!({ "must": 1, "fixed": label, "name": "applied" });
        if let Some(used) = used {
            sent["value"] = json!({ "$resolved": [used, used] });
        }
        let references = Vec::from_iter(used);
        rows.push(json!({ "label": label, "type": "chosen", "native_id": label, "sent": sent, "references": references }));
    }
    let mut resources = Vec::new();
    for (text, used) in after.split(' ').map(parse) {
        let mut properties = json!({ "must": 1, "fixed": text.trim_end_matches("-new"), "name": "applied" });
        if let Some(used) = used {
            properties["value"] = json!({ "$ref": used });
        }
        resources.push(
            json!({ "label": text.trim_end_matches("-other"), "type": "chosen", "properties": properties }),
        );
    }
    let observed = json!({ "drifted": { "must": 1, "fixed": "drifted", "name": "by hand" }, "gone": "gone" });
    let written: Json =
        json!({ "about": "", "kind": "update", "rows": rows, "resources": resources, "observed": observed });
    let mut request = serde_json::from_value::<Written>(written).expect("the notation is sound").request();
    request.desired.stacks[0].matching = Matching::TypeLabelTarget;
    request
}

/// Skips one resource and its dependents, and takes them out of the request.
fn skip(request: &mut Request, label: &str, reason: SkipReason) {
    request.skips.resources.insert(("stack-1".into(), "chosen".into(), label.into()), reason);
    let skips = request.with(with_dependents).expect("no rename is in doubt");
    skips.remove_hidden(&mut request.rows);
    request.desired.stacks[0].resources.retain(|resource| {
        !skips.has(&("stack-1".into(), resource.type_name.clone(), resource.label.clone()))
    });
    request.skips = skips;
}

/// The resources that are left out whole, each dependent as `label>reason`, and the labels of the hidden rows.
fn left_out(request: &Request) -> (String, String) {
    let mut resources = Vec::new();
    for ((_, _, label), reason) in &request.skips.resources {
        match reason {
            SkipReason::Objects(_) => {}
            SkipReason::DependsOn(other) => resources.push(format!("{label}>{other}")),
            _ => resources.push(label.to_string()),
        }
    }
    let rows: Vec<&str> = request.skips.hidden_rows().map(|row| row.label.as_str()).collect();
    (resources.join(" "), rows.join(" "))
}

#[test]
fn a_skipped_resource_takes_its_dependents_and_the_rows_that_it_needs() {
    for (before, after, label, resources, rows) in [
        ("a b>a c>b d", "a b>a c>b d", "a", "a b>a c>b", "a b c"),
        ("a b>a c>b d", "a b>a c>b d", "c", "c", "c"),
        // A new dependent has no row.
        ("a", "a b>a", "a", "a b>a", "a"),
        // A removed resource is still deleted, unless it is named or a hidden row uses it.
        ("a old", "a", "a", "a", "a"),
        ("a old", "a", "old", "old", "old"),
        ("a>old old>older older", "a", "a", "a", "a old older"),
        // A resource with a new label hides its row. Without one, it hides those that it may stand for.
        ("a old", "a-new", "a-new", "a-new", "a"),
        ("a old", "a b", "b", "b", "old"),
    ] {
        let mut request = edit(before, after);
        skip(&mut request, label, SkipReason::Excluded);
        assert_eq!(left_out(&request), (resources.to_owned(), rows.to_owned()), "{after} without {label}");
    }
}

#[test]
fn a_call_with_skipped_objects_stays_and_its_dependents_do_not() {
    let mut request = edit("a b>a", "a b>a");
    skip(&mut request, "a", SkipReason::Objects(vec!["a_b.c".to_owned()]));
    assert_eq!(left_out(&request), ("b>a".to_owned(), "b".to_owned()));
}

#[test]
fn a_row_with_a_new_label_is_not_dropped() {
    let dropped: Vec<String> = edit("a b old", "a b-new")
        .with(|request| dropped_rows(request).iter().map(|row| row.label.to_string()).collect());
    assert_eq!(dropped, ["old"]);
}

#[test]
fn only_a_resource_that_waits_may_have_its_dependency_replaced() {
    let refusal = "Cannot exclude `b`: it depends on `a`, which the plan replaces. Exclude both, or neither.";
    for (reason, expected) in [(SkipReason::Excluded, Err(refusal.to_owned())), (SkipReason::Waiting, Ok(()))]
    {
        let mut request = edit("a b>a", "a-other b>a");
        skip(&mut request, "b", reason);
        let plan = request.plan().expect("the rest can be planned").plan;
        assert_eq!(request.skips.check_unaffected(&plan), expected);
    }
}

#[test]
fn drift_is_kept_unless_a_change_needs_the_object() {
    for (label, after, is_needed) in [
        ("drifted", "drifted", false),
        ("drifted", "drifted-other", true),
        ("drifted", "drifted new>drifted", false),
        ("drifted", "drifted new>drifted.fixed", false),
        ("drifted", "drifted new>drifted.name", true),
        ("gone", "gone new", false),
        ("gone", "gone new>gone", true),
    ] {
        let mut request = edit(label, after);
        let (row, observation) = request.observations.pop_first().expect("the object is observed");
        let warning = Diagnostic::warning(ErrorCode::DriftedDiagnostic, Path::root(), "kept");
        request
            .skips
            .rows
            .insert(row.clone(), RowSkip::Drifted(Box::new(KeptDrift { observation, warning })));
        let needed = request.plan().expect("the edit can be planned").needed_drift;
        assert_eq!(needed.contains(&row), is_needed, "{after}");
    }
}
