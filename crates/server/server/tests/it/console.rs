//! The console's files, and signing in to it.

use crate::people::{PASSWORD, allow};
use crate::world::{Reply, World, memories};
use axum::body::Body;
use axum::http::Request;
use formwork_control::{PublicUrl, RelyingParty};
use formwork_core_model::Json;
use formwork_server::{Listening, ServerOptions};
use serde_json::json;
use std::sync::Arc;

const HOST: &str = "127.0.0.1:5047";

fn options() -> ServerOptions {
    ServerOptions {
        listening: Some(Listening { address: HOST.parse().expect("an address"), is_tls: false }),
        console: Some(|path| match path {
            "index.html" => Some(b"<base href=\"{{base}}\">".into()),
            "vendor/a.js" => Some(b"{{base}}".into()),
            _ => None,
        }),
        ..ServerOptions::default()
    }
}

/// A page of `origin` that sends requests to `host`.
#[derive(Clone)]
struct Page<'a> {
    world: &'a World,
    host: &'a str,
    origin: &'a str,
    cookie: String,
}

impl<'a> Page<'a> {
    fn from_world(world: &'a World) -> Self {
        Self { world, host: HOST, origin: HOST, cookie: String::new() }
    }

    async fn send(&self, method: &str, path: &str, body: Json) -> Reply {
        let request = Request::builder()
            .method(method)
            .uri(path)
            .header("host", self.host)
            .header("origin", format!("http://{}", self.origin))
            .header("cookie", &self.cookie)
            .header("content-type", "application/json");
        self.world.answer(request.body(Body::from(body.to_string())).expect("a request")).await
    }

    async fn sign_in(&mut self, body: Json) -> u16 {
        let reply = self.send("POST", "/api/v1/console/login", body).await;
        if let Some(cookie) = reply.headers.get("set-cookie") {
            cookie.to_str().expect("text").split(';').next().expect("a pair").clone_into(&mut self.cookie);
        }
        reply.status
    }

    async fn whoami(&self) -> Reply {
        self.send("GET", "/api/v1/whoami", Json::Null).await
    }
}

async fn code_of(world: &World) -> Json {
    let link = world.send("POST", "/console/links", None).await;
    let code = link.body["code"].as_str().unwrap_or_else(|| panic!("{}", link.text));
    assert_eq!(link.body["url"], format!("http://{HOST}/ui/#code={code}"));
    json!({ "code": code })
}

#[tokio::test]
async fn any_screen_is_the_index_below_the_prefix() {
    let site = PublicUrl::parse("https://a.example/infra").expect("valid");
    let sign_on = Some(Arc::new(RelyingParty::new(site, formwork_api::Proxies::default())));
    let world = World::with(ServerOptions { sign_on, ..options() }).await;
    let get = async |path| Page::from_world(&world).send("GET", path, Json::Null).await;
    for path in ["/ui/", "/ui/index.html", "/ui/stacks/a.b?search=c"] {
        let page = get(path).await;
        assert_eq!((page.status, page.text.as_str()), (200, "<base href=\"/infra/ui/\">"), "{path}");
        let policy = page.headers["content-security-policy"].to_str().expect("text");
        assert!(policy.contains("script-src 'self';") && policy.ends_with("frame-ancestors 'none'"));
    }
    let script = get("/ui/vendor/a.js").await;
    assert_eq!(script.text, "{{base}}");
    assert_eq!(script.headers["content-type"], "text/javascript; charset=utf-8");
    assert_eq!(get("/ui?a=b").await.headers["location"], "/infra/ui/?a=b");
    let link = world.send("POST", "/console/links", None).await;
    assert!(link.text.contains("https://a.example/infra/ui/#code="), "{}", link.text);
}

#[tokio::test]
async fn a_password_signs_in_only_the_consoles_own_pages() {
    let world = World::with(options()).await;
    let ways = async || world.bearing("").get("/console/options").await.body;
    assert_eq!(ways().await, json!({ "password": false, "providers": [] }));
    let ada = world.person("ada", &[allow(&["*"], &["*"])]).await;
    assert_eq!(ways().await["password"], true);
    let credentials = || json!({ "username": "ada", "password": PASSWORD });
    let mut page = Page::from_world(&world);
    assert_eq!(page.sign_in(json!({ "username": "ada", "password": "incorrect" })).await, 401);
    assert_eq!(page.sign_in(json!({ "username": "ada", "password": PASSWORD, "code": "a" })).await, 400);
    assert_eq!(page.sign_in(credentials()).await, 204);
    assert_eq!(page.whoami().await.body["actor"], ada.id);

    let mut neighbour = Page { origin: "127.0.0.1:8000", ..page.clone() };
    assert_eq!(neighbour.sign_in(credentials()).await, 403);
    for path in ["/api/v1/console/logout", "/api/v1/console/links"] {
        assert_eq!(neighbour.send("POST", path, Json::Null).await.status, 403, "{path}");
    }
    let mut rebound = Page { host: "a.example:5047", origin: "a.example:5047", ..page.clone() };
    assert_eq!((rebound.sign_in(credentials()).await, rebound.whoami().await.status), (403, 401));

    for _ in 0..2 {
        assert_eq!(page.send("POST", "/api/v1/console/logout", Json::Null).await.status, 204);
    }
    assert_eq!(page.whoami().await.status, 401);
}

#[tokio::test]
async fn a_link_works_once_and_its_login_ends_with_its_maker() {
    let world = World::with(options()).await;
    let ada = world.person("ada", &[allow(&["stacks:ListStacks"], &["*"])]).await;
    let code = code_of(&ada.world).await;
    let unused = code_of(&ada.world).await;
    let mut page = Page::from_world(&world);
    let mut later = Page::from_world(&world);
    assert_eq!((page.sign_in(code.clone()).await, later.sign_in(code).await), (204, 401));
    let from_page = page.send("POST", "/api/v1/console/links", Json::Null).await;
    assert_eq!(later.sign_in(json!({ "code": from_page.body["code"] })).await, 204);
    let own = ada.world.get("/whoami").await.body;
    let linked = later.whoami().await.body;
    for field in ["actor", "role", "expires_at"] {
        assert_eq!(linked[field], own[field], "{field}");
    }
    assert_eq!(ada.world.send("DELETE", "/logins/current", None).await.status, 204);
    assert_eq!((page.whoami().await.status, later.whoami().await.status), (401, 401));
    assert_eq!((page.sign_in(unused).await, &world.get("/logins").await.body["total"]), (401, &json!(0)));
}

#[tokio::test]
async fn of_all_keys_and_tokens_only_the_data_directorys_gets_a_link() {
    let world = World::with(options()).await;
    let admin = world.get("/whoami").await.body["actor"].as_str().expect("an id").to_owned();
    let (_, key) = world.key_of(&admin, &world.default_project().await, &[]).await;
    let token = world.post("/tokens", json!({ "name": "t" })).await;
    for other in [&key, &world.bearing(token.body["token"].as_str().expect("a token"))] {
        assert_eq!(other.send("POST", "/console/links", None).await.outcome(), (403, "FORBIDDEN"));
    }
    let mut page = Page::from_world(&world);
    assert_eq!(page.sign_in(code_of(&world).await).await, 204);
    assert_eq!(page.whoami().await.body["credential"], "login");

    // The link makes no second person of the admin.
    let formation = world.deployed(&memories(1)).await;
    assert_eq!(world.post("/approval-requirements", json!({ "stack": "s" })).await.status, 204);
    let review = key.made("/reviews", json!({ "delete_formation": formation })).await;
    let refused = page.send("POST", &format!("/api/v1/reviews/{review}/approve"), json!({})).await;
    assert!(refused.message().contains("another person must approve"), "{}", refused.text);

    let unix_only = World::new().await.send("POST", "/console/links", None).await;
    assert!(unix_only.message().contains("`--listen`"), "{}", unix_only.text);
}

#[tokio::test]
async fn a_formation_is_in_the_overview_of_those_who_may_get_it() {
    let world = World::new().await;
    let id = world.deployed(&memories(2)).await;
    let stack = world.get("/overview").await.body["stacks"][0].clone();
    assert_eq!(
        (&stack["formation_id"], &stack["resources"], &stack["drifted"]),
        (&json!(id), &json!(2), &json!(0))
    );
    assert_eq!(stack["last_operation"]["state"], "Success");
    assert_eq!(
        world.get("/overview?limit=1&offset=1").await.body,
        json!({ "stacks": [], "total": 1, "limit": 1 })
    );
    let names = json!([{ "name": "s", "formation_id": id, "may_plan": true }]);
    assert_eq!(
        world.get("/overview?names=true").await.body,
        json!({ "stacks": [], "names": names, "types": ["memory"] })
    );
    assert_eq!(world.get("/overview?status=odd").await.status, 400);
    let found = world.get("/overview/resources?stack=s&search=m1").await.body;
    assert_eq!((&found["total"], &found["data"][0]["address"]), (&json!(1), &json!("s/memory/M1")));
    let graph = world.get(&format!("/stacks/{id}/graph")).await.body;
    assert_eq!((&graph["nodes"][0]["id"], &graph["omitted"]), (&json!("s/memory/M0"), &json!(0)));

    let ada = world.person("ada", &[allow(&["stacks:*"], &["*"])]).await.world;
    let query = format!("?project_id={}", world.default_project().await);
    assert_eq!(ada.get(&format!("/overview{query}")).await.body, json!({ "stacks": [] }));
    assert_eq!(ada.get(&format!("/overview/resources{query}")).await.body["total"], 0);
    assert_eq!(ada.get(&format!("/stacks/s/graph{query}")).await.status, 404);
}
