//! The life cycle of credentials: passwords, roles, logins, service accounts and expiry.

use crate::people::{PASSWORD, allow};
use crate::world::{Reply, World};
use serde_json::{Value, json};

const NEW_PASSWORD: &str = "battery staple";

async fn log_in(world: &World, name: &str, password: &str) -> Reply {
    world.bearing("").post("/users/login", json!({ "username": name, "password": password })).await
}

/// Speaks with the token or key in a response.
fn with(world: &World, reply: &Reply) -> World {
    let token = reply.body["token"].as_str().or(reply.body["key"].as_str());
    world.bearing(token.unwrap_or_else(|| panic!("no credential in {}", reply.text)))
}

async fn admin(world: &World, name: &str) -> (String, World) {
    let id = world.made("/users", json!({ "username": name, "password": PASSWORD, "role": "admin" })).await;
    (format!("/users/{id}"), with(world, &log_in(world, name, PASSWORD).await))
}

async fn patch(world: &World, path: &str, body: Value) -> Reply {
    world.send("PATCH", path, Some(&body)).await
}

async fn works(world: &World) -> bool {
    world.get("/whoami").await.status == 200
}

fn warning(reply: &Reply) -> &str {
    reply.headers[formwork_api::WARNING].to_str().expect("text")
}

#[tokio::test]
async fn a_new_password_ends_all_logins_and_names_the_keys_that_go_on() {
    let world = World::new().await;
    let ada = world.person("ada", &[]).await;
    let (key_id, key) = world.key_of(&ada.id, &world.default_project().await, &[]).await;
    let change = async |who: &World, current: &str| {
        let body = json!({ "current_password": current, "password": NEW_PASSWORD });
        who.send("PUT", "/users/me/password", Some(&body)).await
    };
    assert_eq!(change(&ada.world, "wrong horse").await.message(), "The current password is wrong.");
    assert_eq!(change(&key, PASSWORD).await.outcome(), (403, "FORBIDDEN"));
    let path = format!("/users/{}", ada.id);
    assert_eq!(patch(&ada.world, &path, json!({ "role": "admin" })).await.outcome(), (403, "FORBIDDEN"));
    let changed = change(&ada.world, PASSWORD).await;
    assert!(warning(&changed).contains(&key_id), "{changed:?}");
    assert!(!works(&ada.world).await && works(&key).await);
    assert_eq!(log_in(&world, "ada", PASSWORD).await.status, 401);

    let again = with(&world, &log_in(&world, "ada", NEW_PASSWORD).await);
    assert_eq!(patch(&world, &path, json!({ "password": "short" })).await.status, 400);
    assert!(works(&again).await);
    assert_eq!(patch(&world, &path, json!({ "password": PASSWORD })).await.status, 200);
    assert!(!works(&again).await);
    assert!(!world.get("/audit").await.text.contains("horse"));
}

#[tokio::test]
async fn a_role_changes_at_once_and_the_last_admin_stays() {
    let world = World::new().await;
    let (ada_path, ada) = admin(&world, "ada").await;
    let (bob_path, bob) = admin(&world, "bob").await;
    let bobs_token = with(&world, &bob.post("/tokens", json!({ "name": "t" })).await);
    assert_eq!(patch(&ada, &bob_path, json!({ "role": "user" })).await.body["role"], "user");
    assert!(!works(&bob).await);
    assert_eq!(bobs_token.get("/users").await.status, 403);
    for refused in
        [patch(&ada, &ada_path, json!({ "role": "user" })).await, ada.send("DELETE", &ada_path, None).await]
    {
        assert!(refused.message().starts_with("'ada' is the last admin."), "{}", refused.text);
    }
    assert_eq!(ada.get("/users").await.status, 200, "a refusal ends no login");
    assert_eq!(
        world.send("DELETE", &ada_path, None).await.status,
        204,
        "the directory's token remains an admin"
    );
}

#[tokio::test]
async fn logins_are_listed_and_ended_by_their_user_or_an_admin() {
    let world = World::new().await;
    let ada = world.person("ada", &[]).await;
    let bob = world.person("bob", &[allow(&["*"], &["*"])]).await;
    let second = with(&world, &log_in(&world, "ada", PASSWORD).await);
    let (_, key) = world.key_of(&ada.id, &world.default_project().await, &[]).await;
    let own = ada.world.get("/logins").await;
    assert_eq!([&own.body["data"][0]["current"], &own.body["data"][1]["current"]], [true, false]);
    assert!(!own.text.contains("fwl_"));
    let of_ada = format!("/logins?actor={}", ada.id);
    for (who, path, total) in
        [(&world, "/logins", 3), (&world, &*of_ada, 2), (&bob.world, &*of_ada, 0), (&key, "/logins", 0)]
    {
        assert_eq!(who.get(path).await.body["total"], total, "{path}");
    }
    let path = format!("/logins/{}", own.body["data"][1]["id"].as_str().expect("an id"));
    for other in [&bob.world, &key] {
        assert_eq!(other.send("DELETE", &path, None).await.status, 403);
    }
    assert_eq!(key.send("DELETE", "/logins/current", None).await.status, 400);
    assert_eq!(world.send("DELETE", &path, None).await.status, 204);
    assert!(!works(&second).await && works(&ada.world).await);
    assert_eq!(ada.world.send("DELETE", "/logins/current", None).await.status, 204);
    assert!(!works(&ada.world).await && works(&bob.world).await);

    world.control.users.turn_passwords_off();
    assert_eq!(log_in(&world, "bob", PASSWORD).await.outcome(), (403, "FORBIDDEN"));
    assert!(!works(&bob.world).await && works(&key).await && works(&world).await);
}

#[tokio::test]
async fn the_keys_of_a_service_account_outlive_their_creator() {
    let world = World::new().await;
    let project = world.default_project().await;
    let (ada_path, ada) = admin(&world, "ada").await;
    let account = ada.post("/service-accounts", json!({ "name": "ci" })).await;
    assert_eq!(account.body["service_account"], true, "{}", account.text);
    let body = json!({ "name": "k", "project_id": project, "service_account_id": account.id() });
    let key = ada.post("/api-keys", body.clone()).await;
    let token = ada.post("/tokens", body.clone()).await;
    let personal = ada.post("/api-keys", json!({ "name": "k", "project_id": project })).await;
    for path in ["/api-keys", "/tokens"] {
        assert_eq!(with(&world, &personal).post(path, body.clone()).await.status, 403, "{path}");
        let of_ada = json!({ "name": "k", "service_account_id": personal.body["user_id"] });
        assert_eq!(world.post(path, of_ada).await.status, 400, "{path}: nobody makes a person's key");
    }
    let moved = json!({ "service_account_id": account.id() });
    assert_eq!(world.send("PUT", &format!("/api-keys/{}", personal.id()), Some(&moved)).await.status, 400);

    let deleted = world.send("DELETE", &ada_path, None).await;
    assert_eq!(
        warning(&deleted).replace(&personal.id(), "key_1"),
        "These keys and tokens have stopped working too: key_1. If a program needs one, create a new one for a service account."
    );
    let listed = world.get("/api-keys").await.body;
    assert_eq!([&listed["data"][0]["status"], &listed["data"][1]["status"]], ["active", "orphaned"]);
    for credential in [&key, &token] {
        let caller = with(&world, credential).get("/whoami").await.body;
        assert_eq!([&caller["user"]["username"], &caller["role"]], ["ci", "user"]);
    }
    assert_eq!(log_in(&world, "ci", "").await.status, 401);
    assert_eq!(
        patch(&world, &format!("/users/{}", account.id()), json!({ "password": PASSWORD })).await.status,
        400
    );
}

#[tokio::test]
async fn keys_and_tokens_have_the_lifetime_that_they_were_created_with() {
    let world = World::new().await;
    for path in ["/api-keys", "/tokens"] {
        for wrong in ["0s", "soon", "3651d"] {
            let refused = world.post(path, json!({ "name": "k", "expires_in": wrong })).await;
            assert!(
                refused.status == 400 && refused.text.contains("from `1s` to `3650d`"),
                "{}",
                refused.text
            );
        }
        let made = world.post(path, json!({ "name": "k", "expires_in": "90d" })).await;
        let time = |name: &str| {
            serde_json::from_value::<formwork_api::Time>(made.body[name].clone()).expect("a time").0
        };
        assert_eq!((time("expires_at").since(time("created_at")) + 30_000) / 60_000, 90 * 24 * 60, "{path}");
        assert_eq!(with(&world, &made).get("/whoami").await.body["expires_at"], made.body["expires_at"]);
        if path == "/api-keys" {
            let extended = world
                .send("PUT", &format!("{path}/{}", made.id()), Some(&json!({ "expires_in": null })))
                .await;
            assert_eq!(extended.status, 400, "{}", extended.text);
        }
    }
}
