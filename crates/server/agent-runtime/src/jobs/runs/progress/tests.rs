use super::*;

const NOW: Timestamp = Timestamp(1000);

fn graph(nodes: &[Json], edges: &[Json]) -> Graph {
    Graph::deserialize(json!({ "nodes": nodes, "edges": edges })).expect("a graph")
}

fn plain(ids: &[&str]) -> Vec<Json> {
    ids.iter().map(|id| json!({ "id": id, "type": "tool" })).collect()
}

fn edge(from: &str, to: &str, more: &[(&str, &str)]) -> Json {
    [("from", from), ("to", to)].iter().chain(more).copied().collect()
}

/// Runs to the next rest. The progress is stored and read back after every step, as after a crash.
fn drive(
    progress: &mut Progress,
    graph: &Graph,
    now: Timestamp,
    execute: impl Fn(&Task) -> Result<NodeOutcome>,
) -> (Vec<String>, Next) {
    let mut executed = Vec::new();
    loop {
        *progress = Progress::deserialize(json!(progress)).expect("its own form");
        match progress.next(graph, now) {
            Next::Execute(tasks) => {
                executed.push(tasks[0].node.clone());
                progress.settle(graph.node(&tasks[0].node).expect("a node"), execute(&tasks[0]), now);
            }
            rest => return (executed, rest),
        }
    }
}

fn run(graph: &Graph, artifact: &Json) -> (Vec<String>, Next, Progress) {
    let mut progress = Progress::start(graph, &json!({ "n": 1 }));
    let (executed, next) = drive(&mut progress, graph, NOW, |_| Ok(NodeOutcome::Done(artifact.clone())));
    (executed, next, progress)
}

#[test]
fn a_join_waits_for_all_unless_it_says_any_and_runs_once() {
    let with = |more: &[(&str, &str)]| {
        let edges =
            [edge("a", "join", more), edge("b", "c", &[]), edge("c", "d", &[]), edge("d", "join", more)];
        run(&graph(&plain(&["a", "b", "c", "d", "join"]), &edges), &json!({})).0
    };
    assert_eq!(with(&[("activation_group", "g")]), ["a", "b", "c", "d", "join"]);
    assert_eq!(
        with(&[("activation_group", "g"), ("activation_condition", "any")]),
        ["a", "b", "join", "c", "d"]
    );
    assert_eq!(with(&[]), ["a", "b", "join", "c", "d"]);
}

#[test]
fn only_the_labelled_edge_is_followed_and_the_rest_is_skipped() {
    let edges = [edge("if", "yes", &[("condition", "y")]), edge("if", "no", &[("condition", "n")])];
    let (executed, next, progress) =
        run(&graph(&plain(&["if", "yes", "no"]), &edges), &json!({ "label": "y" }));
    assert_eq!(executed, ["if", "yes"]);
    assert_eq!(next, Next::Succeed { output: json!({ "yes": { "label": "y" } }) });
    let last = progress.node_executions.last().expect("executions");
    assert_eq!((&*last.node_id, last.status), ("no", Status::Skipped));
}

#[test]
fn a_round_reads_one_state_and_writes_in_order() {
    let node = |id: &str| {
        json!({
            "id": id, "type": "tool",
            "input_mapping": { "in": { "var": ["log.text", "empty"] } },
            "state_mapping": { "state.log.text": { "cat": [{ "var": ["state.log.text", ""] }, id] } },
        })
    };
    let (_, _, progress) = run(&graph(&[node("a"), node("b")], &[]), &json!({}));
    assert_eq!(progress.state["log"], json!({ "text": "ab" }));
    assert!(progress.node_executions.iter().all(|execution| execution.input == json!({ "in": "empty" })));
}

#[test]
fn other_branches_go_on_while_a_node_waits_for_input() {
    let graph = graph(&plain(&["ask", "a", "b"]), &[edge("a", "b", &[])]);
    let mut progress = Progress::start(&graph, &Json::Null);
    // As earlier releases stored it.
    let action =
        json!({ "type": "human_input", "node_id": "ask", "prompt": null, "context": {}, "options": null });
    let action: Box<RequiredAction> = serde_json::from_value(action).expect("an action");
    let execute = |task: &Task| {
        Ok(if task.node == "ask" {
            NodeOutcome::Await(action.clone(), Vec::new())
        } else {
            NodeOutcome::Done(json!({}))
        })
    };
    let (executed, next) = drive(&mut progress, &graph, NOW, execute);
    assert_eq!((executed.len(), next), (3, Next::Rest { action: Some(action), wake: None }));
    assert!(progress.ensure_awaits_input("ask").is_ok() && progress.ensure_awaits_input("a").is_err());
    progress.settle(&graph.nodes[0], Ok(NodeOutcome::Done(json!({ "ok": true }))), NOW);
    assert_eq!(
        progress.next(&graph, NOW),
        Next::Succeed { output: json!({ "ask": { "ok": true }, "b": {} }) }
    );
}

#[test]
fn only_transient_faults_are_retried() {
    let graph = graph(&[json!({ "id": "a", "type": "tool", "retry": { "max_attempts": 2 } })], &[]);
    let failing = |transient: bool| {
        move |_: &Task| Err(Error::new(Code::UpstreamUnreachable, "down").transient(transient))
    };
    let failed =
        Next::Fail { error: json!({ "code": "UPSTREAM_UNREACHABLE", "message": "down", "node_id": "a" }) };
    assert_eq!(drive(&mut Progress::start(&graph, &Json::Null), &graph, NOW, failing(false)).1, failed);

    let mut progress = Progress::start(&graph, &Json::Null);
    let asleep = Next::Rest { action: None, wake: Some(Timestamp(2000)) };
    assert_eq!(drive(&mut progress, &graph, NOW, failing(true)).1, asleep);
    assert_eq!(drive(&mut progress, &graph, Timestamp(1999), failing(true)), (Vec::new(), asleep));
    assert_eq!(drive(&mut progress, &graph, Timestamp(2000), failing(true)).1, failed);
    assert_eq!(
        progress.node_executions.iter().map(|execution| execution.attempt).collect::<Vec<_>>(),
        [1, 2]
    );
}

#[test]
fn a_task_that_was_not_settled_is_handed_out_again_as_the_same_attempt() {
    let graph = graph(&plain(&["a"]), &[]);
    let mut progress = Progress::start(&graph, &Json::Null);
    let first = progress.next(&graph, NOW);
    assert_eq!(progress.next(&graph, Timestamp(9000)), first);
    assert_eq!(progress.node_executions.len(), 1);
}

#[test]
fn what_the_store_could_not_read_back_fails_the_node() {
    let deep = (0..DEEPEST).fold(json!(1), |inner, _| json!({ "a": inner }));
    for artifact in [deep, json!({ "text": "x".repeat(MOST_BYTES) })] {
        let Next::Fail { error } = run(&graph(&plain(&["a"]), &[]), &artifact).1 else {
            panic!("it succeeded")
        };
        assert_eq!(error["code"], "ORCHESTRATION_STATE_TOO_LARGE");
    }
}

#[test]
fn a_graph_without_a_start_fails() {
    let (_, next, _) =
        run(&graph(&plain(&["a", "b"]), &[edge("a", "b", &[]), edge("b", "a", &[])]), &json!({}));
    assert!(matches!(next, Next::Fail { error } if error["code"] == "ORCHESTRATION_CYCLE_DETECTED"));
}

#[test]
fn a_plain_edge_is_followed_only_after_an_approval_and_a_join_respects_that() {
    let all = [("activation_group", "g"), ("activation_condition", "all")];
    let edges = [
        edge("pay", "ship", &[]),
        edge("pay", "sorry", &[("condition", "rejected")]),
        edge("pay", "join", &all),
        edge("pack", "join", &all),
    ];
    let graph = graph(&plain(&["pay", "pack", "ship", "sorry", "join"]), &edges);
    for (decision, expected) in [
        (Decision::Approved, &["pay", "pack", "ship", "join"][..]),
        (Decision::Rejected, &["pay", "pack", "sorry"]),
        (Decision::Blocked, &["pay", "pack"]),
    ] {
        let execute = |task: &Task| {
            Ok(if task.node == "pay" {
                NodeOutcome::Decided(decision, json!({}))
            } else {
                NodeOutcome::Done(json!({}))
            })
        };
        assert_eq!(drive(&mut Progress::start(&graph, &Json::Null), &graph, NOW, execute).0, expected);
    }
}

#[test]
fn a_join_needs_one_edge_of_each_source() {
    let labelled = |label| edge("if", "join", &[("activation_group", "g"), ("condition", label)]);
    let edges = [labelled("y"), labelled("n"), edge("a", "join", &[("activation_group", "g")])];
    assert_eq!(
        run(&graph(&plain(&["if", "a", "join"]), &edges), &json!({ "label": "n" })).0,
        ["if", "a", "join"]
    );
}

#[test]
fn a_write_reads_the_writes_before_it_and_a_list_is_its_own_result() {
    let mapping = json!({
        "first": { "var": "output.0" },
        "state.sum": { "+": [{ "var": "state.first" }, { "var": "output.result.1" }] },
    });
    let graph = graph(&[json!({ "id": "a", "type": "tool", "state_mapping": mapping })], &[]);
    assert_eq!(run(&graph, &json!([3, 4])).2.state["sum"], 7);
}

#[test]
fn the_state_schema_fails_the_node_that_breaks_it_and_asks_for_members_at_the_end() {
    let node = |id: &str| json!({ "id": id, "type": "tool", "state_mapping": { id: { "var": "output.n" } } });
    let outcome = |required: &[&str], n: Json| {
        let mut graph = graph(&[node("a"), node("b")], &[edge("a", "b", &[])]);
        let properties = json!({ "a": { "type": "integer" }, "b": {} });
        let schema = json!({ "properties": properties, "required": required, "additionalProperties": false });
        graph.schema = Some(state::StateSchema::read(&schema).expect("a schema"));
        match run(&graph, &json!({ "n": n })) {
            (executed, Next::Fail { error }, _) => {
                (executed.len(), error["code"].clone(), error["node_id"].clone())
            }
            (executed, ..) => (executed.len(), Json::Null, Json::Null),
        }
    };
    let invalid = || json!("ORCHESTRATION_STATE_INVALID");
    assert_eq!(outcome(&["a", "b"], json!(1)), (2, Json::Null, Json::Null));
    assert_eq!(outcome(&["a", "b"], json!("one")), (1, invalid(), json!("a")));
    assert_eq!(outcome(&["c"], json!(1)), (2, invalid(), Json::Null));
}
