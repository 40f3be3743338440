//! The events about stacks: who gets them, and what they hold.

use super::{hmac_hex, id_of};
use crate::world::World;
use formwork_model::Json;
use formwork_scripted_provider::Reply;
use serde_json::json;

const VALUE: &str = "a-property-value";

fn template() -> Json {
    json!({ "resources": { "Kb": { "type": "memory", "properties": { "name": VALUE } } } })
}

impl World {
    /// The deliveries of a webhook, newest first, once none is pending.
    async fn settled_deliveries(&self, webhook: &Json) -> Vec<Json> {
        let path = format!("/webhook-deliveries?webhook_id={}", id_of(webhook));
        let all = |page: &Json| page["data"].as_array().expect("a list").clone();
        all(&self.until(&path, |page| all(page).iter().all(|delivery| delivery["status"] != "pending")).await)
    }
}

#[tokio::test]
async fn operations_and_reviews_reach_only_subscribers_who_ask_and_may_see() {
    let world = World::new().await;
    let (stranger, _) = world.keyed(&["webhooks:*"]).await;
    let webhook = world.webhook_at("/hook", &["stacks.*"]).await;
    let silent =
        [world.webhook_at("/all", &["*"]).await, stranger.webhook_at("/stranger", &["stacks.*"]).await];
    let shop = world.post("/formations", json!({ "name": "shop", "template": template() })).await.ok();
    let review = json!({ "name": "next", "template": { "template": template() } });
    let review = world.post("/reviews", review).await.ok();
    let broken = json!({ "resources": { "Ai": { "type": "ai_provider", "properties": {
        "name": "p", "provider": "openai", "default_model": "m", "secret_id": format!("sec_{VALUE}"),
    } } } });
    let failing = json!({ "template": broken });
    assert_eq!(
        world.send("PUT", &format!("/formations/{}", id_of(&shop)), failing).await.body["status"],
        "failed"
    );

    world.take_up_work();
    let deliveries = stranger.settled_deliveries(&webhook).await;
    assert_eq!(deliveries.len(), 3);
    assert!(!json!(deliveries).to_string().contains("shop"), "{deliveries:?}");
    for webhook in &silent {
        assert_eq!(world.settled_deliveries(webhook).await.len(), 0);
    }
    let seen = world.provider.requests_to("/hook");
    let of = |event: &str| seen.iter().find(|request| request.body["event"] == event).expect(event);
    let done = of("stacks.operation.succeeded");
    assert_eq!(
        (&done.body["data"]["stacks"], &done.body["data"]["changes"]),
        (&json!(["shop"]), &json!({ "create": 1 }))
    );
    let signature = hmac_hex(webhook["secret"].as_str().expect("a secret"), &done.text);
    assert_eq!(done.header("x-soat-signature"), format!("sha256={signature}"));
    let failed = &of("stacks.operation.failed").body["data"];
    assert!(failed["error_code"].is_string() && failed["changes"] == json!({}), "{failed}");
    assert_eq!(of("stacks.review.submitted").body["resource_id"], review["id"]);
    assert!(seen.iter().all(|request| !request.text.contains(VALUE)));
}

#[tokio::test]
async fn approvals_and_rejections_are_events_without_their_comments() {
    let world = World::new().await;
    let url = format!("{}/chat", world.provider.origin());
    let chat = json!({ "name": "chat", "url": url, "events": ["stacks.review.*"], "format": "slack" });
    let chat = world.post("/webhooks", chat).await.ok();
    let webhook = world.webhook_at("/hook", &["stacks.review.approved", "stacks.review.rejected"]).await;
    let credentials = json!({ "username": "ada", "password": "a long password" });
    let mut user = credentials.clone();
    user["role"] = json!("admin");
    world.post("/users", user).await.ok();
    let login = world.post("/users/login", credentials).await.ok();
    let ada = world.bearing(login["token"].as_str().expect("a token"));
    let review = json!({ "name": "<!here>", "template": { "template": template() } });
    let review = world.post("/reviews", review).await.ok();
    for verb in ["approve", "reject"] {
        ada.post(&format!("/reviews/{}/{verb}", id_of(&review)), json!({ "comment": VALUE })).await.ok();
    }

    world.take_up_work();
    assert_eq!(world.settled_deliveries(&webhook).await.len(), 2);
    assert_eq!(world.settled_deliveries(&chat).await.len(), 3);
    let seen = world.provider.requests_to("/hook");
    let messages = world.provider.requests_to("/chat");
    for (status, opening) in [("approved", "Approved"), ("rejected", "Rejected")] {
        let event =
            seen.iter().find(|seen| seen.body["event"] == format!("stacks.review.{status}")).expect(status);
        assert_eq!(
            json!([event.body["data"]["status"], event.body["data"]["person"]]),
            json!([status, "ada"])
        );
        let text = format!("{opening} by ada: apply of &lt;!here&gt; (1 create) [{}]", id_of(&review));
        assert!(messages.iter().any(|message| message.body["text"] == text), "{text}");
    }
    assert!(world.provider.requests().iter().all(|seen| !seen.text.contains(VALUE)));
}

#[tokio::test]
async fn whoever_redirects_a_webhook_gets_neither_old_nor_new_events() {
    let world = World::new().await;
    let (stranger, _) = world.keyed(&["webhooks:*"]).await;
    world.provider.serve("/hook", |_| Reply::raw(200, "about shop"));
    let webhook = world.webhook_at("/hook", &["stacks.operation.succeeded"]).await;
    world.take_up_work();
    world.post("/formations", json!({ "name": "shop", "template": template() })).await.ok();
    let first = world.settled_deliveries(&webhook).await.remove(0);
    assert_eq!((&first["status"], &first["response_body"]), (&json!("success"), &json!("")));
    let redeliver = async || {
        stranger.post(&format!("/webhook-deliveries/{}/redeliver", id_of(&first)), Json::Null).await.ok();
        world.settled_deliveries(&webhook).await
    };
    redeliver().await;
    let seen = world.provider.requests_to("/hook");
    assert_eq!((seen.len(), &seen[1].body), (2, &seen[0].body));

    let url = json!({ "url": format!("{}/stranger", world.provider.origin()) });
    stranger.send("PUT", &format!("/webhooks/{}", id_of(&webhook)), url).await.ok();
    world.post("/formations", json!({ "name": "other", "template": template() })).await.ok();
    let deliveries = redeliver().await;
    assert_eq!((deliveries.len(), &deliveries[0]["status"]), (3, &json!("failed")));
    assert_eq!(world.provider.requests_to("/stranger").len(), 0);
}
