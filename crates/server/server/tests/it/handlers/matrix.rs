//! Each operation with each way of misbehaving: what the deploy says of it, what is there
//! afterwards, and that the next deploy and the teardown come to a good end.

use super::api::CANARY;
use super::world::{ClosedPort, TIMEOUT_SECONDS, World, scrubbed};
use super::{golden, text};
use crate::world::Reply;
use formwork_core_model::Json;
use formwork_example_handler::{Deed, Fault};
use serde_json::json;

/// Ways to misbehave: what it is called, whether the deed is done all the same, what is answered.
fn misdeeds(elsewhere: &ClosedPort) -> Vec<(&'static str, bool, Deed)> {
    let message = Some("the number is taken".to_owned());
    let location = elsewhere.url();
    vec![
        ("refuses", false, Deed::Fail { status: 422, message }),
        ("fails without a word", false, Deed::Fail { status: 500, message: None }),
        ("does it and fails", true, Deed::Fail { status: 503, message: None }),
        ("is slow", false, Deed::Delay { millis: 300 }),
        ("does it and hangs", true, Deed::Hang),
        ("hangs", false, Deed::Hang),
        ("does it and answers garbage", true, Deed::Garbage),
        ("does it and answers a list", true, Deed::NotAnObject),
        ("does it and answers nothing", true, Deed::Nothing),
        ("redirects", false, Deed::Redirect { status: 307, location }),
        ("does it and answers too much", true, Deed::TooMuch),
        ("does it and breaks off", true, Deed::BreakOff),
        ("makes another", false, Deed::Replace),
        ("has forgotten it", false, Deed::Forget),
    ]
}

/// A memory, and a channel that comes after it.
fn template(name: &str) -> Json {
    json!({
        "resources": {
            "Memory": { "type": "memory", "properties": { "name": format!("memory of {name}") } },
            "Chan": {
                "type": "channel",
                "depends_on": ["Memory"],
                "properties": { "name": name, "kind": "sms", "access_token": CANARY },
            },
        },
        "outputs": { "Inbox": { "ref_attr": "Chan.inbox_url" } },
    })
}

/// The HTTP status of a reply, with the formation's status or the code of the refusal.
fn outcome(reply: &Reply) -> String {
    let body = &reply.body;
    let details = [&body["status"], &body["error"]["code"], &body["refusals"][0]["code"]];
    match details.into_iter().find_map(Json::as_str) {
        Some(detail) => format!("{} {detail}", reply.status),
        None => reply.status.to_string(),
    }
}

/// The state of one test case.
struct Case<'w> {
    world: &'w World,
    /// The name of its formation.
    name: String,
    fault: Fault,
    /// How many of the handler's requests are in the text, or belong to earlier cases.
    asked: usize,
    text: String,
}

impl Case<'_> {
    fn misbehave(&self) {
        self.world.handler.misbehave(self.fault.clone());
    }

    /// Records a request's outcome, and what the handler was asked for it.
    fn step(&mut self, what: &str, reply: &Reply) {
        self.text += &format!("{what}: {}\n", outcome(reply));
        let asked = self.world.asked();
        for line in &asked[self.asked..] {
            self.text += &format!("  asked {line}\n");
        }
        self.asked = asked.len();
    }

    async fn events(&mut self, id: &str) {
        for line in self.world.api.events(id).await {
            self.text += &format!("  event {line}\n");
        }
    }

    async fn state(&mut self, id: &str) {
        self.text += &format!("{}\n", self.world.api.shown(id).await);
        self.channels();
    }

    fn channels(&mut self) {
        self.text += &format!("channels {}\n", self.world.channels().join(" "));
    }

    async fn deploy(&mut self) -> Reply {
        let reply = self.world.api.create(&self.name, &template("a")).await;
        self.step("deploy", &reply);
        reply
    }

    /// A deploy that works. Returns the formation's id.
    async fn deployed(&mut self) -> String {
        text(&self.deploy().await.active(), "id").to_owned()
    }

    async fn update(&mut self, what: &str, id: &str, channel: &str) -> Reply {
        let reply = self.world.api.update(id, &template(channel)).await;
        self.step(what, &reply);
        self.events(id).await;
        reply
    }

    async fn teardown(&mut self, id: &str) {
        let reply = self.world.api.delete(id).await;
        self.step("teardown", &reply);
        self.channels();
    }
}

async fn matrix(operation: &str, run: impl AsyncFn(&mut Case<'_>)) -> String {
    let mut world = World::new().await;
    let _logging = world.api.log_to_file();
    let elsewhere = ClosedPort::new();
    let mut has_short_timeout = false;
    let mut whole = String::new();
    for (number, (name, act, deed)) in misdeeds(&elsewhere).into_iter().enumerate() {
        // Only a case that waits for the timeout gets a short one.
        let hangs = matches!(deed, Deed::Hang);
        if hangs != has_short_timeout {
            world.restart_with_timeout(if hangs { 10 } else { TIMEOUT_SECONDS }).await;
            has_short_timeout = hangs;
        }
        let mut case = Case {
            world: &world,
            name: format!("s{number}"),
            fault: Fault { on: operation.to_owned(), of: None, times: 1, act, deed },
            asked: world.asked().len(),
            text: format!("== {operation}: the handler {name}\n"),
        };
        run(&mut case).await;
        world.handler.behave();
        whole += &scrubbed(&case.text);
        whole.push('\n');
    }
    assert!(world.api.log().contains("answered"), "the log is the one of the server");
    world.api.assert_no_canary();
    assert!(!whole.contains(CANARY));
    whole
}

#[tokio::test]
async fn a_create_whose_handler_misbehaves_is_rolled_back_or_is_not_known() {
    let text = matrix("create", async |case| {
        case.misbehave();
        let id = case.deploy().await.id();
        case.events(&id).await;
        case.state(&id).await;
        if case.update("again", &id, "a").await.body["status"] != "active" {
            // A credential is always sent, so what was found never looks as declared.
            case.update("once more", &id, "a").await.active();
        }
        case.teardown(&id).await;
    });
    golden("create_matrix", &text.await);
}

#[tokio::test]
async fn an_update_whose_handler_misbehaves_fails_and_the_next_one_heals() {
    let text = matrix("update", async |case| {
        let id = case.deployed().await;
        case.misbehave();
        case.update("update", &id, "b").await;
        case.state(&id).await;
        case.update("again", &id, "b").await;
        case.state(&id).await;
        case.teardown(&id).await;
    });
    golden("update_matrix", &text.await);
}

#[tokio::test]
async fn a_delete_whose_handler_misbehaves_fails_and_can_be_repeated() {
    let text = matrix("delete", async |case| {
        let id = case.deployed().await;
        case.misbehave();
        let reply = case.world.api.delete(&id).await;
        case.step("teardown", &reply);
        if reply.status != 200 {
            case.events(&id).await;
            case.state(&id).await;
            case.teardown(&id).await;
        }
    });
    golden("delete_matrix", &text.await);
}

#[tokio::test]
async fn a_read_whose_handler_misbehaves_fails_the_plan_but_no_deploy_that_sends_the_object() {
    let text = matrix("read", async |case| {
        let id = case.deployed().await;
        case.misbehave();
        let plan = case.world.api.plan(&id, &template("a")).await;
        case.step("plan", &plan);
        for change in plan.body["changes"].as_array().into_iter().flatten() {
            case.text += &format!("  change {} {}\n", text(change, "logical_id"), text(change, "action"));
        }
        for warning in plan.body["warnings"].as_array().into_iter().flatten() {
            // `plan-formation` fails for this warning, unless it has a precise code.
            assert_eq!(warning["code"], "unreadable-resource");
            assert_eq!(warning["precise_code"], Json::Null);
            case.text += &format!("  warning {}: {}\n", text(warning, "path"), text(warning, "message"));
        }
        case.misbehave();
        case.update("update", &id, "b").await;
        case.state(&id).await;
        case.teardown(&id).await;
    });
    golden("read_matrix", &text.await);
}

#[tokio::test]
async fn a_validation_whose_handler_misbehaves_fails_before_anything_is_done() {
    let text = matrix("validate", async |case| {
        case.misbehave();
        let reply = case.deploy().await;
        if reply.status == 201 {
            case.teardown(&reply.id()).await;
        } else {
            case.text += &format!("{:#}\n", json!({ "status": reply.status, "error": reply.body["error"] }));
            case.channels();
        }
    });
    golden("validate_matrix", &text.await);
}
