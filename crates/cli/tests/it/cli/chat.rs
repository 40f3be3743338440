//! `formwork chat` with the support bot of the examples, against the scripted provider.

use crate::common::Home;
use formwork_scripted_provider::{Provider, Reply};
use serde_json::json;

const EXAMPLE: &str = include_str!("../../../../../examples/support-bot/formation.yaml");

fn deployed() -> (Home, Provider) {
    let mut home = Home::new();
    let provider = Provider::start();
    home.set("TOOL_EGRESS_ALLOWED_HOSTS", provider.address());
    home.write("bot.yaml", EXAMPLE);
    let model = format!("ModelUrl={}", provider.base_url());
    let tickets = format!("TicketsUrl={}", provider.origin());
    let parameters = ["ApiKey=sk-example", "TicketsToken=demo-token", &model, &tickets];
    home.deploy("bot", "bot.yaml", &parameters.map(|parameter| ["--parameter", parameter]).concat());
    (home, provider)
}

#[test]
fn the_support_bot_answers_from_its_memory_and_calls_its_tools() {
    let (home, provider) = deployed();
    provider.serve("/api/tickets/42", |_| Reply::json(200, &json!({ "status": "shipped" })));
    provider.script([
        Reply::text("Yes, within 30 days.\n\u{1b}[2JBye"),
        Reply::call("ask-customer", json!({ "question": "Which ticket?" })),
        Reply::call("find-ticket", json!({ "number": "42" })),
        Reply::text("It has shipped."),
    ]);
    let ran = home
        .run_fed(&["chat", "Support Bot"], b"Can I get a refund?\n\nAnd my ticket?\nThe one numbered 42\n")
        .ok();
    assert_eq!(ran.stdout, "Yes, within 30 days.\n␛[2JBye\nIt has shipped.\n");
    let notes: Vec<&str> = ran.stderr.lines().filter(|line| !line.starts_with("← ask-customer")).collect();
    assert_eq!(
        notes,
        [
            r#"→ ask-customer {"question":"Which ticket?"}"#,
            r#"→ find-ticket {"number":"42"}"#,
            r#"← find-ticket {"status":"shipped"}"#,
        ]
    );
    let calls = provider.model_calls();
    assert!(calls[0].text.contains("Refunds are possible within 30 days"), "{}", calls[0].text);
    assert_eq!(calls[0].header("authorization"), "Bearer sk-example");
    assert!(calls[3].text.contains("Yes, within 30 days.") && calls[3].text.contains("The one numbered 42"));
    assert_eq!(provider.requests_to("/api/tickets/42")[0].header("authorization"), "Bearer demo-token");
    assert_eq!(home.json(&["get-usage"])["totals"]["output_tokens"], 20);
}

#[test]
fn a_cut_answer_and_an_unknown_agent_are_errors() {
    let (home, provider) = deployed();
    provider.script([Reply::text("Half of an answer").cut()]);
    let cut = home.run(&["chat", "Support Bot", "Hello"]).exits(1);
    assert!(cut.stdout.starts_with("Half") && cut.stderr.contains("AI_PROVIDER_ERROR"), "{}", cut.shown());
    let place = format!("'Main provider' at {} failed", provider.origin());
    assert!(cut.stderr.contains(&place), "{}", cut.shown());
    assert!(home.run(&["chat", "Support Bot", " "]).stderr.contains("the message is empty"));
    assert_eq!(provider.model_calls().len(), 1);
    let unknown = home.run(&["chat", "Nobody", "Hello"]).exits(1);
    assert!(unknown.stderr.contains("no agent is named `Nobody`"), "{}", unknown.shown());
}

#[test]
fn a_chat_completion_takes_openais_arguments_to_another_protocol() {
    let mut home = Home::new();
    let provider = Provider::start();
    home.set("TOOL_EGRESS_ALLOWED_HOSTS", provider.address());
    let url = provider.origin();
    let config = r#"{"generationConfig": {"topK": 3}}"#;
    let create = ["create-ai-provider", "--name", "p", "--provider", "google", "--base-url", &url];
    home.run(&[&create[..], &["--config", config]].concat()).ok();
    let path = "/v1beta/models/gemini-3-pro:generateContent";
    let answer =
        json!({ "candidates": [{ "content": { "parts": [{ "text": "Hi" }] }, "finishReason": "STOP" }] });
    provider.serve(path, move |_| Reply::json(200, &answer));
    let ask = ["create-chat-completion", "--messages", r#"[{"role": "user", "content": "Hello"}]"#];
    let completion = home.json(&[&ask[..], &["--model", "gemini-3-pro", "--max-tokens", "9"]].concat());
    assert_eq!(completion["choices"][0]["message"]["content"], "Hi");
    assert_eq!(
        provider.requests_to(path)[0].body["generationConfig"],
        json!({ "maxOutputTokens": 9, "topK": 3 })
    );
}
