//! Managing providers and rules, and the limits on strangers. No provider is contacted.

use super::browser::Browser;
use super::options;
use crate::people::allow;
use crate::world::World;
use formwork_core_model::Json;
use serde_json::json;

fn people(name: &str) -> Json {
    json!({ "name": name, "issuer": format!("http://127.0.0.1/{name}"), "client_id": "c", "client_secret": "canary" })
}

#[tokio::test]
async fn mistakes_are_explained() {
    let world = World::new().await;
    let github = "https://token.actions.githubusercontent.com";
    world.made("/identity-providers", json!({ "name": "github", "issuer": github })).await;
    let rule = |conditions: Json, role: &str| json!({ "name": "r", "provider_id": "github", "conditions": conditions, "role": role });
    let by_id = || json!({ "StringEquals": { "repository_id": "42" } });
    world.made("/sign-on-rules", rule(by_id(), "admin")).await;
    let by_name = json!({ "StringEquals": { "repository": "acme/shop" } });
    let providers = "/identity-providers";
    let rules = "/sign-on-rules";
    let mut shown = Vec::new();
    for (method, path, body) in [
        ("POST", providers, json!({ "name": "p", "issuer": "http://id.example" })),
        ("POST", providers, json!({ "name": "p", "issuer": github })),
        ("POST", providers, json!({ "name": "p", "issuer": "https://gitlab.com", "id_claim": "sub" })),
        ("PATCH", "/identity-providers/github", json!({ "client_id": "c" })),
        ("DELETE", "/identity-providers/github", Json::Null),
        ("POST", rules, rule(by_name.clone(), "admin")),
        ("PATCH", "/sign-on-rules/r", json!({ "conditions": by_name })),
        ("POST", rules, rule(json!({}), "admin")),
        ("POST", rules, rule(by_id(), "user")),
        ("PATCH", "/sign-on-rules/r", json!({ "role": "user", "policy_ids": ["pol_gone"] })),
        ("PATCH", "/sign-on-rules/r", json!({ "project_id": "proj_gone" })),
        ("POST", "/auth/device", Json::Null),
    ] {
        let reply = world.send(method, path, Some(&body).filter(|body| !body.is_null())).await;
        shown.push(format!("{method} {path}: {} {}", reply.status, reply.message()));
    }
    insta::assert_snapshot!(shown.join("\n"));
}

#[tokio::test]
async fn only_admins_manage_sign_on_and_nobody_sees_the_client_secret() {
    let world = World::new().await;
    let made = world.post("/identity-providers", people("company")).await;
    assert_eq!(
        (&made.body["has_client_secret"], &made.body["groups_claim"]),
        (&json!(true), &json!("groups"))
    );
    let item = "/identity-providers/company";
    let changed = world.send("PATCH", item, Some(&json!({ "scopes": ["groups"] }))).await;
    assert_eq!(
        (&changed.body["scopes"], &changed.body["has_client_secret"]),
        (&json!(["openid", "groups"]), &json!(true))
    );
    for reply in [made, changed, world.get("/identity-providers").await, world.get("/audit").await] {
        assert!(!reply.text.contains("canary"), "{}", reply.text);
    }
    let user = world.person("ada", &[allow(&["*"], &["*"])]).await.world;
    for stranger in [user, world.scoped("team").await.1] {
        for collection in ["/identity-providers", "/sign-on-rules"] {
            for (method, rest) in [
                ("GET", ""),
                ("POST", ""),
                ("GET", "/company"),
                ("PATCH", "/company"),
                ("DELETE", "/company"),
            ] {
                let reply = stranger.send(method, &format!("{collection}{rest}"), Some(&json!({}))).await;
                assert_eq!(reply.status, 403, "{method} {collection}{rest}");
            }
        }
    }
    assert_eq!(world.send("DELETE", item, None).await.status, 204);
}

#[tokio::test]
async fn a_person_chooses_among_several_providers() {
    let world = World::with(options()).await;
    for name in ["staff", "R&D"] {
        world.made("/identity-providers", people(name)).await;
    }
    let page = Browser::at(&world).open("/auth/start?return_to=/auth/activate").await.text;
    insta::assert_snapshot!(page.split_once("</style>\n").expect("a style").1);
}

#[tokio::test]
async fn one_address_can_leave_only_a_hundred_sign_ins_unfinished() {
    let world = World::with(options()).await;
    world.made("/identity-providers", people("company")).await;
    let stranger = world.bearing("");
    for _ in 0..100 {
        assert_eq!(stranger.send("POST", "/auth/device", None).await.status, 200);
    }
    let refused = stranger.send("POST", "/auth/device", None).await;
    assert!(refused.status == 429 && refused.headers.contains_key("retry-after"), "{}", refused.text);
    assert!(world.control.sign_in.start_device("192.0.2.1").await.is_ok());
}
