//! The action with the input `all`.

use super::Team;
use crate::projects::all_formae::{forma, output};
use serde_json::json;
use std::fs;

pub(super) fn stacks_that_waited_need_a_second_approval(team: &Team) {
    let root = team.home.path().join("estate");
    fs::create_dir(&root).expect("created");
    for runner in [&team.planner, &team.applier] {
        let write =
            |name: &str, text: &str| team.home.write(&format!("{}/infra/{name}", runner.directory), text);
        write(
            "formwork.json",
            r#"{"id": "shop", "environments": {"prod": {}}, "formae": ["app.pkl", "db.pkl"]}"#,
        );
        write("db.pkl", &forma(&root, "db", "5432"));
        write("app.pkl", &forma(&root, "app", &output("db", "sum")));
    }
    let inputs = |mode: &str| json!({ "file": "infra", "all": "true", "environment": "prod", mode: "true" });
    let site = [("a", "zero")];

    let head = team.push(90, &site);
    let job = team.workflow(&team.planner, &inputs("submit"), &team.event(90, "opened"), &"f".repeat(40));
    let first = team.expect(&job, true, &head, "pending", "waits for approval");
    let comments = team.forge.repository().comments(90);
    assert!(comments.len() == 1 && comments[0].contains("waits for the output `sum` of db"), "{comments:?}");
    team.review("approve", &first);

    let merged = team.merge(90, &site);
    let push = json!({ "ref": "refs/heads/main", "after": merged });
    let apply = || team.workflow(&team.applier, &inputs("apply"), &push, &merged);
    let second = team.expect(&apply(), false, &merged, "failure", "stacks had to wait");
    assert!(second != first && root.join("db").exists() && !root.join("app").exists());

    team.review("approve", &second);
    team.expect(&apply(), true, &merged, "success", "Applied");
    assert!(root.join("app").exists());
}
