//! Deployed stacks at work: an orchestration, a release gate, and a schedule with a tool and a webhook.

use crate::common::{Home, canary, text, wait_for};
use formwork_scripted_provider::{Provider, Reply};
use hmac::{Hmac, KeyInit as _, Mac as _};
use serde_json::{Value, json};
use std::time::Duration;

/// A home whose `t.yaml` is a template that points at a scripted provider.
fn set_up(template: &str) -> (Home, Provider) {
    let mut home = Home::new();
    let provider = Provider::start();
    home.set("TOOL_EGRESS_ALLOWED_HOSTS", provider.address());
    home.write("t.yaml", template.replace("ORIGIN", &provider.origin()));
    (home, provider)
}

/// The answer of a command line without spaces in its arguments.
fn ask(home: &Home, line: &str) -> Value {
    home.json(&line.split(' ').collect::<Vec<_>>())
}

fn until(home: &Home, line: &str, holds: impl Fn(&Value) -> bool) -> Value {
    let mut answer = Value::Null;
    wait_for(line, || {
        std::thread::sleep(Duration::from_millis(100));
        answer = ask(home, line);
        holds(&answer)
    });
    answer
}

#[test]
fn a_squad_runs_and_is_answered_without_an_agent_process() {
    let (home, provider) = set_up(include_str!("squad.yaml"));
    provider
        .respond(|seen| Reply::text(format!("{} of {}", seen.instructions(), seen.last_user_text().len())));
    let review = text(&home.deploy("squad", "t.yaml", &[])["outputs"], "review").to_owned();
    let run = ask(
        &home,
        &format!(r#"start-orchestration-run --orchestration-id {review} --input {{"idea":"x"}} --wait"#),
    );
    let expected = json!({
        "type": "human_input",
        "node_id": "decide",
        "prompt": "Go ahead?",
        "context": { "costs": "costs of 17", "risks": "risks of 17" },
        "options": ["go", "stop"],
    });
    assert_eq!((text(&run, "status"), &run["required_action"]), ("awaiting_input", &expected), "{run:#}");
    assert_eq!(provider.model_calls()[1].last_user_text(), r#"plan: "plan of 9""#);

    let id = text(&run, "id");
    let line = format!(
        r#"submit-human-input --orchestration-run-id {id} --node-id decide --output {{"choice":"go"}}"#
    );
    let ended = ask(&home, &line);
    assert_eq!(ended["output"], json!({ "summary": { "result": "go: plan of 9" } }), "{ended:#}");
    assert_eq!((&ended["usage"]["total_output_tokens"], provider.model_calls().len()), (&json!(15), 3));
    assert_eq!(ask(&home, &format!("get-orchestration-run {id}")), ended);
    let mut events: Vec<String> =
        provider.requests_to("/hook").iter().map(|seen| text(&seen.body, "event").into()).collect();
    events.sort();
    assert_eq!(
        events,
        ["awaiting_input", "started", "succeeded"].map(|what| format!("orchestration_runs.{what}"))
    );
}

#[test]
fn an_order_waits_for_its_approval_and_keeps_its_formation_meanwhile() {
    let (home, provider) = set_up(include_str!("order.yaml"));
    let agent = home.agent();
    let deployed = home.deploy("order", "t.yaml", &[]);
    let order = text(&deployed["outputs"], "order");
    let run =
        ask(&home, &format!(r#"start-run --orchestration-id {order} --input {{"prices":[3,4]}} --wait"#));
    agent.kill();
    let refused = home.run(&["delete-formation", "--formation-id", text(&deployed, "id")]);
    assert!(refused.code != Some(0) && refused.stderr.contains(text(&run, "id")), "{refused:?}");
    assert!(provider.requests_to("/pay").is_empty() && provider.requests_to("/ship").is_empty());

    ask(&home, &format!("approve-approval --approval-id {}", text(&run["required_action"], "approval_id")));
    assert_eq!(ask(&home, &format!("get-run {}", text(&run, "id")))["status"], "succeeded");
    let paid: Vec<Value> = provider.requests_to("/pay").iter().map(|seen| seen.body.clone()).collect();
    assert_eq!((paid, provider.requests_to("/ship").len()), (vec![json!({ "sum": 7, "items": 2 })], 1));
}

#[test]
fn a_new_document_opens_a_task_that_is_checked_approved_and_pruned() {
    let (home, provider) = set_up(include_str!("intake.yaml"));
    home.deploy("intake", "t.yaml", &[]);
    let document = ask(&home, "create-document --content hello");
    assert_eq!(provider.requests_to("/hook").len(), 1, "a command sends what it caused");
    let _agent = home.agent();
    let approval = &until(&home, "list-approvals", |page| page["total"] == 1)["data"][0];
    assert_eq!(provider.requests_to("/check")[0].body["id"], document["id"]);
    ask(&home, &format!("approve-approval --approval-id {}", text(approval, "id")));
    let history = ask(&home, &format!("list-task-transitions --task-id {}", text(approval, "task_id")));
    let page = ask(&home, &format!("get-task-history --task-id {} --limit 5", text(approval, "task_id")));
    assert_eq!(page["data"][0]["to_state"], "published");
    assert_eq!(json!([history[0]["to_state"], history[1]["to_state"]]), json!(["checking", "published"]));
    until(&home, "list-webhook-deliveries --status success", |page| page["total"] == 2);
    until(&home, "list-trigger-firings --status succeeded", |page| page["total"] == 1);
    let pruned = home.run(&["admin", "prune", "--older-than", "0s", "--usage", "--deliveries"]).ok().stderr;
    assert!(pruned.contains("0 usage events, 2 webhook deliveries, 1 trigger firing."), "{pruned}");
}

#[test]
fn a_canary_is_promoted_only_after_its_own_eval_run_passed() {
    let (home, provider) = set_up(include_str!("release_gate.yaml"));
    provider.respond(|seen| Reply::text(format!("{}: five days", seen.instructions())));
    let _agent = home.agent();
    let deployed = home.deploy("gate", "t.yaml", &["--parameter", "Instructions=one"]);
    home.redeploy(text(&deployed, "id"), "t.yaml", &["--parameter", "Instructions=two"]);
    let [agent, gate, trigger, hook] =
        ["agent", "gate", "trigger", "hook"].map(|name| text(&deployed["outputs"], name));
    let versions = "--stable-version 1 --canary-version 2 --canary-percent 20";
    ask(&home, &format!("set-agent-release --agent-id {agent} {versions} --promotion-gate {gate}"));

    let stable = ask(&home, &format!("start-eval-run --eval-id {gate} --wait true"));
    assert_eq!((&stable["agent_version"], &stable["passed"]), (&json!(1), &json!(true)), "{stable:#}");
    let refused = home.run(&["promote-agent-release", "--agent-id", agent]);
    assert!(refused.code != Some(0) && refused.stderr.contains("PROMOTION_GATE_UNMET"), "{refused:?}");

    let canary = ask(&home, &format!("start-eval-run --eval-id {gate} --wait true --agent-version 2"));
    let results =
        ask(&home, &format!("list-eval-results --eval-id {gate} --eval-run-id {}", text(&canary, "id")));
    assert_eq!(results["data"][0]["output"], "two: five days");
    let promoted = ask(&home, &format!("promote-agent-release --agent-id {agent}"));
    assert_eq!(json!([promoted["instructions"], promoted["active_release"]]), json!(["two", null]));
    let versions = home.all(&["list-agent-versions", "--agent-id", agent]);
    let current = versions.iter().find(|version| version["version"] == 2).expect("a version");
    assert_eq!(current["eval_run_id"], canary["id"]);

    let fired = ask(&home, &format!("fire-trigger --trigger-id {trigger}"));
    let queued = text(&fired["result"], "result_id");
    let run =
        until(&home, &format!("get-eval-run --eval-id {gate} {queued}"), |run| run["status"] == "completed");
    assert_eq!(text(&run, "trigger_id"), trigger);
    let line = format!("list-webhook-deliveries --webhook-id {hook}");
    let newest = until(&home, &line, |page| page["data"][0]["status"] == "success")["data"][0].clone();
    assert_eq!(
        (text(&newest, "event_type"), text(&newest["payload"]["data"], "eval_run_id")),
        ("eval_run.completed", queued)
    );
}

#[test]
fn a_schedule_acts_as_the_deployer_and_no_secret_leaves_by_another_way() {
    const SECRETS: [&str; 3] = ["zz-canary-token-41", "zz-canary-path-42", "zz-canary-pin-43"];
    let [token, path, pin] = SECRETS;
    let (home, provider) = set_up(include_str!("digest.yaml"));
    provider.respond(|seen| match seen.tool_results().first() {
        None => Reply::call("orders", json!({})),
        Some(result) => Reply::text(format!("{} {result}", seen.text.contains("closes at six"))),
    });
    // Both receivers are careless and quote what they get.
    provider.serve("/orders", |seen| Reply::json(200, &json!([seen.header("authorization"), seen.body])));
    provider.serve(&format!("/{path}"), |seen| Reply::raw(200, format!("thanks from {}", seen.path)));
    let _agent = home.agent();
    let deployer = ask(&home, "create-token --name deployer");
    let line = format!(
        "create-formation --name d --template-file t.yaml --parameter OrdersToken={token} --parameter Pin={pin} \
         --parameter HookUrl={}/{path}",
        provider.origin()
    );
    let as_deployer = [("FORMWORK_TOKEN", text(&deployer, "token"))];
    let outputs =
        home.run_with(&line.split(' ').collect::<Vec<_>>(), &as_deployer).ok().json()["outputs"].clone();

    let to_tool = ask(&home, &format!("fire-trigger {}", text(&outputs, "to_tool")));
    assert_eq!(to_tool["result"]["output"], json!(["(secret)", { "pin": "(secret)" }]), "{to_tool:#}");
    let to_agent = home.run(&["fire-trigger", text(&outputs, "to_agent")]).exits(1).json();
    assert_eq!(to_agent["error"]["code"], "TRIGGER_INPUT_INVALID");

    wait_for("the next minute", || !provider.requests_to(&format!("/{path}")).is_empty());
    let line = format!("list-trigger-firings --trigger-id {}", text(&outputs, "schedule"));
    let firing = &until(&home, &line, |page| page["data"][0]["status"] == "succeeded")["data"][0];
    assert_eq!(firing["source"], "schedule");
    assert!(text(&firing["result"], "output").starts_with("true "), "it knew the memory: {firing:#}");
    let generation = ask(&home, &format!("get-generation {}", text(&firing["result"], "result_id")));
    assert_eq!(
        (&generation["started_by_principal_id"], &generation["trigger_id"]),
        (&deployer["id"], &firing["trigger_id"])
    );
    let calls = provider.requests_to("/orders");
    assert!(calls.len() > 1 && calls.iter().any(|seen| seen.body["pin"] == pin));
    assert!(calls.iter().all(|seen| seen.header("authorization") == format!("Bearer {token}")));

    let secret = ask(&home, &format!("get-webhook-secret {}", text(&outputs, "hook")));
    let delivered = &provider.requests_to(&format!("/{path}"))[0];
    let mut mac = Hmac::<sha2::Sha256>::new_from_slice(text(&secret, "secret").as_bytes()).expect("a key");
    mac.update(delivered.text.as_bytes());
    assert_eq!(
        delivered.header("x-soat-signature"),
        format!("sha256={}", formwork_secret::hex(&mac.finalize().into_bytes()))
    );

    let deliveries = until(&home, "list-webhook-deliveries", |page| page["data"][0]["status"] == "success");
    assert_eq!(deliveries["data"][0]["response_body"], "thanks from /(secret)");
    let lists = ["list-trigger-firings", "list-generations", "list-traces"].map(|list| ask(&home, list));
    let shown = json!([deliveries, lists]).to_string();
    let sent = provider.model_calls().into_iter().map(|seen| seen.text).chain([delivered.text.clone()]);
    for text in sent.chain([shown]) {
        assert_eq!(canary::found(&SECRETS, text.as_bytes()), Vec::<&str>::new(), "{text}");
    }
    assert_eq!(canary::in_files(&SECRETS, home.path()), Vec::<String>::new());
}
