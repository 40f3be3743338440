//! Tasks: how they move through the states of their workflow, and what is left of it.

use crate::world::{World, check_rules, id_of, list_of, refusal, wire};
use formwork_core_model::{ErrorCode, Expr, Json};
use formwork_platform::PlatformError;
use serde_json::json;

fn machine() -> Json {
    json!({
        "name": "w",
        "states": [
            { "name": "new", "initial": true },
            { "name": "review", "kind": "human" },
            { "name": "done", "terminal": true },
        ],
        "transitions": [
            { "name": "send", "from": ["new"], "to": "review" },
            { "name": "accept", "from": ["review"], "to": "done",
              "guard": { ">=": [{ "var": "payload.score" }, 3] } },
            { "name": "sign", "from": ["review"], "to": "done", "requires_approval": true },
        ],
        "payload_schema": {
            "type": "object",
            "properties": { "score": { "type": "integer" } },
            "additionalProperties": false,
        },
    })
}

async fn moved(world: &World, task: &str, body: Json) -> Result<Json, PlatformError> {
    world.rest_act_with("task", task, "TransitionTask", body).await
}

#[tokio::test]
async fn a_task_moves_by_its_transitions_and_its_history_says_who_moved_it() {
    let world = World::new();
    let workflow = world.create("workflow", machine()).await;
    let task =
        world.rest_made("task", json!({ "workflow_id": workflow, "name": "t", "assignee": "ada" })).await;
    let id = id_of(&task);
    assert_eq!(
        (&task["state"], &task["status"], &task["workflow_version"], &task["payload"]),
        (&json!("new"), &json!("open"), &json!(1), &json!({}))
    );
    let refused = moved(&world, id, json!({ "transition": "accept" })).await.expect_err("not from there");
    let (code, _, meta) = wire(&refused);
    assert_eq!(
        (code, meta),
        (ErrorCode::TaskTransitionConflict, json!({ "state": "new", "possible": ["send"] }))
    );
    let refused = moved(&world, id, json!({ "transition": "nowhere" })).await.expect_err("unknown");
    assert_eq!(wire(&refused).0, ErrorCode::TaskTransitionNotFound);
    moved(&world, id, json!({ "transition": "send", "comment": "please" })).await.expect("moved");
    let low = json!({ "transition": "accept", "payload": { "score": 2 } });
    assert_eq!(wire(&moved(&world, id, low).await.expect_err("too low")).0, ErrorCode::TaskGuardRejected);
    let long = json!({ "transition": "accept", "payload": { "score": 4 }, "comment": "ü".repeat(4001) });
    let message = "`comment` can have 4000 characters at most";
    assert_eq!(wire(&moved(&world, id, long).await.expect_err("too long")).1, message);
    let named = json!({ "workflow_id": workflow, "name": "n".repeat(201) });
    let refused = world.rest_create("task", named).await.expect_err("too long");
    assert_eq!(wire(&refused).1, "`name` can have 200 characters at most");
    let unchanged = world.rest_get("task", id).await.expect("there");
    assert_eq!(
        (&unchanged["state"], &unchanged["payload"]),
        (&json!("review"), &json!({})),
        "all or nothing"
    );
    let refused = moved(&world, id, json!({ "transition": "sign" })).await.expect_err("nobody approves");
    let (code, _, meta) = wire(&refused);
    assert_eq!(
        (code, meta),
        (ErrorCode::TaskTransitionConflict, json!({ "state": "review", "possible": ["accept"] }))
    );
    let done = moved(&world, id, json!({ "transition": "accept", "payload": { "score": 4 } })).await;
    let done = done.expect("moved");
    assert_eq!(
        (&done["state"], &done["status"], &done["payload"]),
        (&json!("done"), &json!("closed"), &json!({ "score": 4 }))
    );
    let (code, message, meta) =
        words(&moved(&world, id, json!({ "transition": "accept" })).await.expect_err("closed"));
    assert_eq!(code, ErrorCode::TaskTransitionConflict);
    assert_eq!(
        (message, meta),
        (format!("Task '{id}' is closed, in state 'done'."), json!({ "state": "done", "possible": [] }))
    );
    let page = world.rest_list(list_of("task_transition", &[("task_id", id)])).await.expect("a page");
    let history: Vec<_> = page
        .items
        .iter()
        .map(|entry| {
            [
                &entry["transition"],
                &entry["from_state"],
                &entry["to_state"],
                &entry["comment"],
                &entry["moved_by"],
            ]
        })
        .collect();
    let text = |text: &str| json!(text);
    let send = text("send");
    let accept = text("accept");
    let new = text("new");
    let review = text("review");
    let finished = text("done");
    let please = text("please");
    let by = text("user_1");
    assert_eq!(
        history,
        [[&send, &new, &review, &please, &by], [&accept, &review, &finished, &Json::Null, &by]]
    );
    for (filter, value, total) in
        [("state", "done", 1), ("status", "open", 0), ("assignee", "ada", 1), ("workflow_id", &workflow, 1)]
    {
        let page = world.rest_list(list_of("task", &[(filter, value)])).await.expect("a page");
        assert_eq!(page.total, total, "{filter}={value}");
    }
}

#[tokio::test]
async fn a_payload_is_what_the_workflow_takes_on_every_way_in() {
    let world = World::new();
    let workflow = world.create("workflow", machine()).await;
    let wrong = json!({ "workflow_id": workflow, "payload": { "score": "canary-9" } });
    let refused = world.rest_create("task", wrong).await.expect_err("no integer");
    let (code, message, meta) = wire(&refused);
    assert_eq!((code, &meta["details"][0]["path"]), (ErrorCode::TaskPayloadInvalid, &json!("payload/score")));
    assert!(!message.contains("canary"), "{message}");
    let task = world.rest_made("task", json!({ "workflow_id": workflow, "payload": { "score": 1 } })).await;
    let id = id_of(&task);
    let change = json!({ "payload": { "more": 1 } });
    let refused = world.rest_update("task", id, change, None).await.expect_err("unknown");
    assert_eq!(wire(&refused).0, ErrorCode::TaskPayloadInvalid);
    let refused = moved(&world, id, json!({ "transition": "send", "payload": { "score": 1.5 } })).await;
    assert_eq!(wire(&refused.expect_err("no integer")).0, ErrorCode::TaskPayloadInvalid);
    let large = json!({ "payload": { "score": 1, "text": "x".repeat(70_000) } });
    let refused = world.rest_update("task", id, large, None).await.expect_err("too large");
    assert!(wire(&refused).1.contains("65536 bytes"), "{}", wire(&refused).1);
    let refused = world.rest_create("task", json!({ "workflow_id": "wfl_missing" })).await.expect_err("none");
    assert_eq!(wire(&refused).1, "Workflow not found: wfl_missing");
}

#[tokio::test]
async fn a_task_goes_by_the_version_it_was_made_under() {
    let world = World::new();
    let workflow = world.create("workflow", machine()).await;
    let old = world.rest_made("task", json!({ "workflow_id": workflow })).await;
    let mut changed = machine();
    changed["transitions"][0]["to"] = json!("done");
    world.update("workflow", &workflow, json!({ "transitions": changed["transitions"] })).await;
    let new = world.rest_made("task", json!({ "workflow_id": workflow })).await;
    let send = || json!({ "transition": "send" });
    assert_eq!(moved(&world, id_of(&old), send()).await.expect("moved")["state"], "review");
    assert_eq!(moved(&world, id_of(&new), send()).await.expect("moved")["state"], "done");
    assert_eq!(new["workflow_version"], 2);
    // The closed one goes with the workflow, the open one keeps it.
    assert_eq!(refusal(&world.delete("workflow", &workflow).await).1, "WORKFLOW_HAS_OPEN_TASKS");
    world.rest_delete("task", id_of(&old), false).await.expect("deleted");
    world.delete("workflow", &workflow).await;
    assert!(world.stored("task").await.is_empty());
    assert!(world.stored("task_transition").await.is_empty());
    let refused = world.rest_get("task", id_of(&old)).await.expect_err("gone");
    assert_eq!(wire(&refused).0, ErrorCode::TaskNotFound);
}

#[test]
fn what_would_take_long_or_grow_is_refused_of_a_workflow() {
    let with = |guard: Json| {
        let mut declared = machine();
        declared["transitions"][0]["guard"] = guard;
        check_rules("workflow", &Expr::from(declared))
    };
    let reduce = json!({ "reduce": [{ "var": "payload.a" }, { "var": "current" }, 0] });
    assert_eq!(with(reduce), [""; 0], "its cost is counted while it is evaluated");
    let long = json!({ "==": [{ "var": "payload.a" }, "x".repeat(5000)] });
    assert_eq!(with(long), ["p.transitions[0].guard: Transition 'send' guard can have 4096 bytes at most."]);
    let object = json!({ "in": [{ "var": "payload.a" }, [{ "k": 1, "l": 2 }]] });
    assert_eq!(
        with(object),
        ["p.transitions[0].guard: Transition 'send' guard cannot hold an object but an operation."]
    );
    let beyond = json!({ "==": [{ "var": "payload.a" }, 9_007_199_254_740_993_u64] });
    let message = "p.transitions[0].guard: Transition 'send' guard cannot hold 9007199254740993: integers beyond \
                   2^53 compare as their neighbours do.";
    assert_eq!(with(beyond), [message]);
    let few = json!({ "and": [true, { ">": [1] }] });
    let message = "p.transitions[0].guard.and[1]: JSON Logic operator '>' takes 2 arguments at least, not 1";
    assert_eq!(with(few), [message]);
    let schema = |schema: Json| {
        let mut declared = machine();
        declared["payload_schema"] = schema;
        check_rules("workflow", &Expr::from(declared))
    };
    assert_eq!(
        schema(json!({ "properties": { "a": { "$ref": "#" } } })),
        ["p.payload_schema: payload_schema cannot use '$ref'."]
    );
    let costly = json!({ "properties": { "a": { "pattern": "\\p{L}{100}" } } });
    let message = "p.payload_schema: payload_schema is too large: the pattern \"\\p{L}{100}\" is too large once \
                   its repetitions are written out";
    assert_eq!(schema(costly), [message]);
    for allowed in [
        json!({ "properties": { "$ref": { "type": "string" } }, "required": ["$ref"] }),
        json!({ "properties": { "a": { "const": { "$ref": "x" } } } }),
    ] {
        assert_eq!(schema(allowed.clone()), Vec::<String>::new(), "{allowed}");
    }
    assert_eq!(
        schema(json!({ "properties": { "properties": { "$ref": "#" } } })),
        ["p.payload_schema: payload_schema cannot use '$ref'."]
    );
    let found = schema(json!({ "type": "thing" }));
    assert!(found[0].starts_with("p.payload_schema: payload_schema is no JSON Schema: "), "{found:?}");
    assert_eq!(schema(json!({ "type": "object" })), Vec::<String>::new());
}

/// What a refusal says, of its own.
fn words(refused: &PlatformError) -> (ErrorCode, String, Json) {
    let (code, message, meta) = wire(refused);
    (code, message.to_owned(), meta)
}

#[tokio::test]
async fn a_guard_that_cannot_be_evaluated_says_why() {
    let world = World::new();
    let mut declared = machine();
    declared.as_object_mut().expect("an object").shift_remove("payload_schema");
    declared["transitions"][0]["guard"] =
        json!({ "some": [[{ "var": "payload.l" }], { "!": [{ "merge": vec![json!({ "var": "" }); 60] }] }] });
    declared["transitions"][1]["guard"] = json!({ ">": [{ "var": "payload.n" }, 3] });
    let workflow = world.create("workflow", declared).await;
    let task = world
        .rest_made("task", json!({ "workflow_id": workflow, "payload": { "l": vec![1; 30_000] } }))
        .await;
    let id = id_of(&task);
    let refused = async |body: Json| words(&moved(&world, id, body).await.expect_err("refused"));
    let (code, message, _) = refused(json!({ "transition": "send" })).await;
    assert_eq!(code, ErrorCode::TaskGuardRejected);
    assert!(message.contains("could not be evaluated: it would go through too much data"), "{message}");
    moved(&world, id, json!({ "transition": "send", "payload": { "l": [] } })).await.expect("little data");
    let (_, message, _) = refused(json!({ "transition": "accept", "payload": { "n": ["canary"] } })).await;
    assert!(message.contains("could not be evaluated: ") && !message.contains("canary"), "{message}");
    let beyond = json!({ "transition": "accept", "payload": { "n": 9_007_199_254_740_993_u64 } });
    let (_, message, _) = refused(beyond).await;
    assert!(message.contains("could not be evaluated: `payload.n` is an integer beyond 2^53"), "{message}");
}

#[tokio::test]
async fn a_payload_that_would_take_long_to_check_is_refused_unchecked() {
    let world = World::new();
    let branches: Vec<Json> = (1..3500).map(|number| json!({ "const": number })).collect();
    let mut declared = machine();
    declared["payload_schema"] = json!({ "properties": { "a": { "items": { "anyOf": branches } } } });
    let workflow = world.create("workflow", declared).await;
    let task = |elements: usize| json!({ "workflow_id": workflow, "payload": { "a": vec![0; elements] } });
    let large = words(&world.rest_create("task", task(3000)).await.expect_err("too large"));
    assert_eq!(large.0, ErrorCode::TaskPayloadInvalid);
    assert!(large.1.contains("too large to compare"), "{}", large.1);
    let untold = words(&world.rest_create("task", task(300)).await.expect_err("unfit"));
    assert!(untold.1.contains("too large to say where"), "{}", untold.1);
    let told = words(&world.rest_create("task", task(2)).await.expect_err("unfit"));
    assert_eq!(told.2["details"].as_array().map(Vec::len), Some(2), "{}", told.1);
}

/// The workflow, with a guard on its first transition.
fn guarded(guard: Json) -> Json {
    let mut declared = machine();
    declared["transitions"][0]["guard"] = guard;
    declared
}

#[tokio::test]
async fn a_guard_reads_the_task_the_transition_and_the_principal() {
    for (path, value) in [
        ("task.payload.score", json!(4)),
        ("task.title", json!("t")),
        ("task.name", json!("t")),
        ("task.state", json!("new")),
        ("task.status", json!("open")),
        ("task.assignee", json!("ada")),
        ("transition.name", json!("send")),
        ("principal.kind", json!("user")),
        ("principal.id", json!("user_1")),
        ("payload.score", json!(4)),
        ("actor", json!("user_1")),
    ] {
        for (operator, moves) in [("===", true), ("!==", false)] {
            let world = World::new();
            let workflow =
                world.create("workflow", guarded(json!({ operator: [{ "var": path }, value] }))).await;
            let task = json!({ "workflow_id": workflow, "title": "t", "assignee": "ada", "payload": { "score": 1 } });
            let task = world.rest_made("task", task).await;
            let sent =
                moved(&world, id_of(&task), json!({ "transition": "send", "payload": { "score": 4 } })).await;
            let refused = sent.err().map(|error| wire(&error).0);
            assert_eq!(refused, (!moves).then_some(ErrorCode::TaskGuardRejected), "{path} {operator}");
        }
    }
}

#[test]
fn a_guard_that_reads_what_is_never_there_is_rejected() {
    let found = |guard: Json| check_rules("workflow", &Expr::from(guarded(guard)));
    let root = "reads 'amount', but a guard can only read: task, transition, principal, payload, actor";
    for (guard, problem) in [
        (json!({ "<": [{ "var": "amount" }, { "var": ["amount", 0] }] }), root),
        (json!({ "missing": "amount" }), root),
        (json!({ "missing": ["task.id", "amount"] }), root),
        (json!({ "missing": [["amount"]] }), root),
        (json!({ "missing_some": [1, ["amount"]] }), root),
        (
            json!({ "!": { "var": "principal.role" } }),
            "reads 'principal.role', but 'principal' has only: kind, id",
        ),
        (json!({ "var": "actor.id" }), "reads 'actor.id', but 'actor' has no members"),
    ] {
        let expected = format!("p.transitions[0].guard: Transition 'send' guard {problem}.");
        assert_eq!(found(guard), [expected]);
    }
    for guard in [
        json!({ "var": "" }),
        json!({ "var": "task.last_result.ok" }),
        json!({ "some": [{ "var": "task.payload.items" }, { "var": "amount" }] }),
    ] {
        assert_eq!(found(guard.clone()), Vec::<String>::new(), "{guard}");
    }
}

#[tokio::test]
async fn title_and_note_are_other_names_for_name_and_comment() {
    let world = World::new();
    let workflow = world.create("workflow", machine()).await;
    let task = world.rest_made("task", json!({ "workflow_id": workflow, "title": "t" })).await;
    assert_eq!((&task["name"], &task["title"]), (&json!("t"), &json!("t")));
    let id = id_of(&task);
    let renamed = world.rest_update("task", id, json!({ "name": "u" }), None).await.expect("renamed");
    assert_eq!(renamed["title"], "u");
    let refused = world.rest_update("task", id, json!({ "name": "a", "title": "b" }), None).await;
    assert_eq!(
        wire(&refused.expect_err("two")).1,
        "`title` is another name for `name`: send only one of them"
    );
    moved(&world, id, json!({ "transition": "send", "note": "why" })).await.expect("moved");
    let history = world.rest_list(list_of("task_transition", &[("task_id", id)])).await.expect("a page");
    assert_eq!((&history.items[0]["comment"], &history.items[0]["note"]), (&json!("why"), &json!("why")));
}
