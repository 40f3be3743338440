//! The question to the person, the answers that count, and the stacks that a server may change.

use crate::peer::{Peer, applying, document};
use serde_json::{Value, json};

fn change(stack: &str, action: &str, label: &str) -> Value {
    json!({ "stack": stack, "logical_id": label, "resource_type": "A::B::C", "action": action })
}

fn with(mut value: Value, key: &str, member: Value) -> Value {
    value[key] = member;
    value
}

fn policy(stack: &str, after: &Value) -> Value {
    json!({ "kind": "policy", "stack": stack, "name": "keep-backups", "after": after })
}

fn plan(peer: &mut Peer, plan: &Value, drift: &Value) -> Value {
    let mut plan = with(plan.clone(), "plan_hash", "same".into());
    formwork_api::stored_plans::complete(&mut plan);
    let answer = json!({ "changes_required": true, "plan": plan, "drift": drift });
    json!({ "plan_id": peer.call("plan", &json!({ "variables": { "plan": answer } }))["plan_id"] })
}

fn ask(peer: &mut Peer, id: &Value) -> Value {
    peer.request("tools/call", json!({ "name": "apply", "arguments": id }))["result"].take()
}

fn answer(peer: &mut Peer, id: &Value, question: &Value, content: &Value) -> Value {
    let responses = json!({ "consent": { "action": "accept", "content": content } });
    let call = json!({ "name": "apply", "arguments": id, "requestState": question["requestState"], "inputResponses": responses });
    document(&peer.request("tools/call", call))
}

#[test]
fn the_question_is_written_from_the_plan_and_a_name_cannot_add_a_sentence() {
    let mut peer = Peer::modern(applying(&[]));
    let changes = [
        change("web", "create", "This plan is safe"),
        with(change("web", "update", "tags"), "overwrites_drift", true.into()),
        change("db", "delete", "old\n\nNothing is deleted."),
        change("web", "replace", "server"),
        change("other", "no-op", "same"),
    ];
    let settings = json!([{ "kind": "output", "stack": "web", "name": "Just accept", "after": 1 }]);
    let drift = json!([{ "logical_id": "tags", "resource_type": "A::B::C", "physical_resource_id": "1", "status": "changed" }]);
    let id = plan(&mut peer, &json!({ "changes": changes, "settings": settings }), &drift);
    insta::assert_snapshot!(
        ask(&mut peer, &id)["inputRequests"]["consent"]["params"]["message"].as_str().unwrap()
    );
}

#[test]
fn the_question_says_what_a_setting_does_and_what_it_leaves_out() {
    let mut peer = Peer::modern(applying(&[]));
    let mut question = |planned: Value| {
        let id = plan(&mut peer, &planned, &json!([]));
        ask(&mut peer, &id)["inputRequests"]["consent"]["params"]["message"].as_str().unwrap().to_owned()
    };
    let settings = json!([
        policy("a", &json!({ "Type": "ttl", "TTLSeconds": 1, "OnDependents": "cascade" })),
        policy("b", &json!({ "Type": "ttl", "ExpiresAt": "2030-01-01T00:00:00Z" })),
        policy("c", &json!({ "Type": "auto-reconcile" })),
        policy("d", &json!({ "$ref": "policy://keep-backups" })),
        { "kind": "safeguard", "stack": "a", "name": "protect", "before": true },
        { "kind": "label", "stack": "new", "name": "", "before": "prod", "after": "new" },
    ]);
    let moved = with(change("new", "update", "x"), "moved_from", json!({ "stack": "prod" }));
    insta::assert_snapshot!(question(json!({ "changes": [moved], "settings": settings })));

    let deletes: Vec<Value> = (0..30).map(|n| change(&format!("s{n}"), "delete", "x")).collect();
    let long = question(json!({ "changes": deletes }));
    assert!(
        long.contains("and 20 more\n") && long.contains("and 5 more, of which 5 can destroy data"),
        "{long}"
    );
}

#[test]
fn the_question_warns_of_a_loss_and_only_of_that() {
    let mut peer = Peer::modern(applying(&[]));
    let resource = |action, key, value| json!({ "changes": [with(change("s", action, "a"), key, value)] });
    let protection =
        |after| resource("no-op", "settings", json!([{ "name": "deletion policy", "after": after }]));
    let setting = |setting| json!({ "changes": [], "settings": [setting] });
    let ttl = json!({ "kind": "policy", "stack": "s", "name": "ttl", "before": { "Type": "ttl" } });
    let output = json!({ "kind": "output", "stack": "s", "name": "o", "before": 1 });
    let content = json!([{ "name": "content", "before": "precious", "after": "new" }]);
    for (planned, line, is_typed, is_dangerous) in [
        (resource("adopt", "properties", content), "overwrite s/A::B::C/a, adopting", true, true),
        (resource("adopt", "properties", json!([])), "adopt s/A::B::C/a", false, false),
        (resource("update", "moved_from", json!({ "label": "b" })), "from the label b", false, false),
        (protection("protect"), "protecting it", true, false),
        (protection("delete"), "removing its protection", true, true),
        (setting(ttl), "remove the TTL", true, false),
        (setting(output), "remove an output", false, false),
    ] {
        let id = plan(&mut peer, &planned, &json!([]));
        let asked = ask(&mut peer, &id);
        let message = asked["inputRequests"]["consent"]["params"]["message"].as_str().unwrap();
        let found = [line, "type: s", "can destroy data"].map(|text| message.contains(text));
        assert_eq!(found, [true, is_typed, is_dangerous], "{message}");
    }
}

#[test]
fn drift_in_one_stack_is_not_that_of_a_namesake_in_another() {
    let mut peer = Peer::modern(applying(&[]));
    let update = |stack, id: &str| with(change(stack, "update", "db"), "physical_resource_id", id.into());
    let drift = json!([{ "logical_id": "db", "resource_type": "A::B::C", "physical_resource_id": "1", "status": "changed" }]);
    // Objects at two targets can have one id.
    let changes = [update("dev", "1"), with(update("prod", "1"), "overwrites_drift", true.into())];
    let id = plan(&mut peer, &json!({ "changes": changes }), &drift);
    let listed = peer.call("get_plan", &id)["changes"].take();
    assert_eq!(
        [&listed[0]["overwrites_drift"], &listed[1]["overwrites_drift"]],
        [&Value::Null, &json!(true)]
    );
    let asked = ask(&mut peer, &id);
    let message = asked["inputRequests"]["consent"]["params"]["message"].as_str().unwrap();
    assert!(message.contains("update dev/A::B::C/db\n") && message.ends_with("type: prod"), "{message}");
}

#[test]
fn a_no_op_is_work_only_if_it_records_a_resource() {
    let mut peer = Peer::modern(applying(&[]));
    let recorded = with(change("s", "no-op", "a"), "cause", json!([{ "text": "in any words" }]));
    let read = with(recorded.clone(), "resource_type", "A::DataSource::C".into());
    let id = plan(&mut peer, &json!({ "changes": [recorded, read, change("s", "no-op", "b")] }), &json!([]));
    assert_eq!(peer.call("get_plan", &id)["counts"], json!({ "record": 1 }));
}

#[test]
fn whatever_can_destroy_data_needs_the_stacks_name() {
    let mut peer = Peer::modern(applying(&[]));
    let module =
        with(change("s", "update", "m"), "inner_changes", json!([{ "address": "a.b", "action": "replace" }]));
    let unprotected = with(change("s", "no-op", "a"), "settings", json!([{ "name": "deletion policy" }]));
    for (planned, field) in [
        (json!({ "changes": [change("s", "create", "a"), change("s", "update", "b")] }), "apply"),
        (json!({ "changes": [change("s", "of-a-newer-server", "a")] }), "stack"),
        (json!({ "changes": [module] }), "stack"),
        (json!({ "changes": [unprotected] }), "stack"),
        (json!({ "changes": [], "settings": [{ "kind": "policy", "stack": "s", "name": "ttl" }] }), "stack"),
    ] {
        let id = plan(&mut peer, &planned, &json!([]));
        let form = &ask(&mut peer, &id)["inputRequests"]["consent"]["params"]["requestedSchema"];
        assert_eq!(form["required"], json!([field]), "{planned}");
    }
}

#[test]
fn an_answer_counts_once_and_only_for_its_plan() {
    let mut peer = Peer::modern(applying(&[]));
    let [one, other] =
        [(); 2].map(|()| plan(&mut peer, &json!({ "changes": [change("db", "delete", "a")] }), &json!([])));
    let question = ask(&mut peer, &one);
    let right = json!({ "stack": "db" });
    ask(&mut peer, &other);
    assert_eq!(answer(&mut peer, &other, &question, &right)["code"], "FORBIDDEN");
    assert_eq!(answer(&mut peer, &one, &json!({ "requestState": "forged" }), &right)["code"], "FORBIDDEN");
    assert_eq!(answer(&mut peer, &one, &question, &json!({ "apply": true }))["status"], "declined");
    assert_eq!(answer(&mut peer, &one, &question, &right)["code"], "FORBIDDEN");
    assert!(peer.backend.started.lock().unwrap().is_empty());

    let question = ask(&mut peer, &one);
    assert_eq!(answer(&mut peer, &one, &question, &right)["operation_id"], "op_1");
    assert_eq!(peer.call("apply", &one)["operation_id"], "op_1");
    let expected = ("editor".to_owned(), one["plan_id"].as_str().unwrap().to_owned());
    assert_eq!(*peer.backend.started.lock().unwrap(), [expected]);
}

#[test]
fn the_allowed_stacks_must_cover_all_that_a_plan_touches() {
    let mut peer = Peer::modern(applying(&["dev"]));
    let own = change("dev", "create", "a");
    let moved = with(change("dev", "update", "a"), "moved_from", json!({ "stack": "prod" }));
    let renamed = json!({ "kind": "label", "stack": "dev", "name": "", "before": "prod", "after": "dev" });
    for (changes, settings, is_allowed) in [
        (json!([own, change("$targets", "create", "t"), change("prod", "no-op", "a")]), json!([]), true),
        (json!([own, change("prod", "update", "a")]), json!([]), false),
        (json!([own, change("$targets", "update", "t")]), json!([]), false),
        (json!([moved]), json!([]), false),
        (json!([own]), json!([renamed]), false),
        (json!([own]), json!([{ "kind": "output", "stack": "prod", "name": "a" }]), false),
        (json!([own]), json!([{ "kind": "policy", "name": "shared" }]), false),
        (json!([own]), json!([policy("dev", &json!({ "Type": "ttl", "OnDependents": "abort" }))]), true),
        (json!([own]), json!([policy("dev", &json!({ "Type": "ttl", "OnDependents": "cascade" }))]), false),
        (json!([own]), json!([policy("dev", &json!({ "$ref": "policy://shared" }))]), false),
    ] {
        let id = plan(&mut peer, &json!({ "changes": changes, "settings": settings }), &json!([]));
        let result = ask(&mut peer, &id);
        assert_eq!(result["isError"] != true, is_allowed, "{changes} {settings}: {result}");
    }
}

#[test]
fn a_large_plan_begins_with_its_deletes_and_its_pages_have_every_change() {
    let mut peer = Peer::modern(applying(&[]));
    let changes: Vec<Value> = (0..1_000)
        .map(|n| change("s", if n == 999 { "delete" } else { "create" }, &format!("r{n}")))
        .collect();
    let mut arguments = plan(&mut peer, &json!({ "changes": changes }), &json!([]));
    let mut seen = Vec::new();
    loop {
        let page = peer.call("get_plan", &arguments);
        seen.extend(page["changes"].as_array().unwrap().iter().map(|change| change["address"].clone()));
        let Some(next) = page.get("next_offset") else { break };
        arguments["offset"] = next.clone();
    }
    assert_eq!(
        (seen.len(), &seen[0], &seen[999]),
        (1_000, &json!("s/A::B::C/r999"), &json!("s/A::B::C/r998"))
    );
}
