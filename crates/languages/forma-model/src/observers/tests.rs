#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use super::*;
use crate::wire;
use formwork_core_model::{ErrorCode, ProjectId};
use serde_json::json;

const SECRET: &str = "K8S::Core::Secret";

/// A forma whose sources `a`, `b` and `c` each have a Secret of that name, and whose charts look these up.
fn forma(lookups: &[(&str, &str)]) -> Forma {
    let resource = |name: &str| {
        let properties = json!({ "metadata": { "name": name } });
        json!({ "Label": name, "Group": name, "Type": SECRET, "Stack": "s", "Target": "t", "Properties": properties })
    };
    let schema = json!({
        "Identifier": "name", "Fields": ["metadata"], "Hints": {}, "Discoverable": true,
        "Extractable": true, "Portable": false, "Parent": "", "ParentMappings": [],
    });
    let resources = ["a", "b", "c"].map(resource);
    let document =
        json!({ "Stacks": [{ "Label": "s" }], "Schemas": { SECRET: schema }, "Resources": resources });
    let mut forma = wire::from_json(document, &ProjectId::from("p")).unwrap();
    for (label, name) in lookups {
        let query =
            ObjectQuery { kind: "Secret".to_owned(), name: (*name).to_owned(), ..ObjectQuery::default() };
        let seen = Observations { asked: vec![query], ..Observations::default() };
        let observer = Observer {
            stack: "s".into(),
            label: (*label).into(),
            target: "t".into(),
            seen,
            failure: Vec::new(),
        };
        forma.observers.push(observer);
    }
    forma
}

fn addresses(labels: &[&str]) -> BTreeSet<String> {
    labels.iter().map(|label| format!("s/{SECRET}/{label}")).collect()
}

/// The charts that wait if a plan writes some Secrets, after others were applied.
fn waiting(mut forma: Forma, written: &[&str], applied: &[&str]) -> Vec<String> {
    forma.hold_charts(&Writes { written: addresses(written), ..Writes::default() }, &addresses(applied));
    forma.waiting_charts().map(|chart| chart.label.clone()).collect()
}

#[test]
fn a_chart_waits_for_a_written_object_and_for_a_chart_that_waits() {
    let chain = forma(&[("c", "b"), ("b", "a")]);
    assert_eq!(waiting(chain.clone(), &["a"], &[]), ["b", "c"]);
    assert!(waiting(chain, &["c"], &[]).is_empty());
}

#[test]
fn of_two_charts_that_look_at_each_other_one_goes_first() {
    assert_eq!(waiting(forma(&[("a", "b"), ("b", "a")]), &["a", "b"], &[]), ["a"]);
}

#[test]
fn no_chart_waits_twice_for_an_object_that_changes_in_every_plan() {
    assert!(waiting(forma(&[("b", "a")]), &["a"], &["a"]).is_empty());
}

#[test]
fn a_failure_counts_only_if_the_chart_has_nothing_to_wait_for() {
    let mut forma = forma(&[("b", "a")]);
    forma.observers[0].seen.completeness = Completeness::Failed;
    forma.observers[0].failure.push(Diagnostic::error(ErrorCode::InvalidValue, Path::root(), "nil pointer"));
    for (written, fatal) in [(&["a"][..], 0), (&["c"], 1)] {
        let writes = Writes { written: addresses(written), ..Writes::default() };
        assert_eq!(forma.hold_charts(&writes, &BTreeSet::new()).fatal.len(), fatal);
        assert_eq!(forma.waiting_charts().next().unwrap().resources, addresses(&["b"]));
    }
}
