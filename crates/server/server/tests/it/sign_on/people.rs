//! People sign in, in a browser and for the CLI.

use super::browser::{Browser, LOGIN_COOKIE, location};
use super::{Company, SITE, create_memory, faults};
use crate::people::{allow, deny};
use crate::world::{ADMIN, World};
use axum::body::Body;
use formwork_api::DevicePoll;
use formwork_core_model::{Json, Secret};
use serde_json::json;

#[tokio::test]
async fn the_console_offers_a_sign_on_that_returns_to_it() {
    let Some(mut company) = Company::new().await else { return };
    company.admit_developers().await;
    company.set("person", json!({ "email": "ada@example.com", "groups": ["dev"] }));
    let mut browser = company.browser();
    let providers = browser.open("/api/v1/console/options").await.body["providers"].take();
    assert_eq!(providers.as_array().map(Vec::len), Some(1), "none for CI jobs: {providers}");
    let callback = browser.until_callback(providers[0]["url"].as_str().expect("a URL"), "ada").await;
    assert_eq!(location(&browser.send(&callback, None).await), format!("{SITE}/ui/"));
    assert_eq!(browser.send("/api/v1/console/links", Some("")).await.status, 201);
}

#[tokio::test]
async fn a_person_with_500_groups_signs_in_through_two_servers() {
    let Some(mut company) = Company::new().await else { return };
    company.admit_developers().await;
    let groups: Vec<_> =
        (1..500).map(|number| format!("group-{number:030}")).chain(["dev".to_owned()]).collect();
    company.set("person", json!({ "email": "ada@example.com", "groups": groups }));
    let mut browser = company.browser();
    let callback = browser.until_callback("/auth/start?return_to=/ui/stacks", "ada").await;
    browser.server = company.second.bearing("");
    let back = browser.send(&format!("{callback}&session_state=unknown"), None).await;
    assert_eq!(location(&back), format!("{SITE}/ui/stacks"));
    assert!(back.headers["set-cookie"].len() < 200, "the cookie holds no claims");
    let caller = browser.open("/api/v1/whoami").await.body;
    assert_eq!((&caller["groups"], &caller["rules"]), (&json!(groups), &json!(["developers"])));
}

#[tokio::test]
async fn a_page_escapes_the_name_of_a_person() {
    let Some(mut company) = Company::new().await else { return };
    company.admit_developers().await;
    company.set("person", json!({ "email": "<b>ada</b>@example.com", "groups": ["dev"] }));
    let mut browser = company.browser();
    browser.sign_in("/auth/start", "ada").await;
    assert!(browser.open("/auth/signed-in").await.text.contains("&#60;b&#62;ada"));
}

#[tokio::test]
async fn a_person_is_identified_by_subject_and_not_by_email() {
    let Some(mut company) = Company::new().await else { return };
    company.admit_developers().await;
    let caller = company.signed_in("ada").await.get("/whoami").await.body;
    company.set("person", json!({ "email": "renamed@example.com", "groups": ["dev"] }));
    assert_eq!(company.signed_in("ada").await.get("/whoami").await.body["actor"], caller["actor"]);
    assert_ne!(
        company.signed_in("bob").await.get("/whoami").await.body["actor"],
        caller["actor"],
        "the same email"
    );
}

#[tokio::test]
async fn a_login_expires_after_twelve_hours() {
    let Some(company) = Company::new().await else { return };
    company.admit_developers().await;
    let mut browser = company.browser();
    browser.sign_in("/auth/start", "ada").await;
    browser.server = company.second.bearing("");
    assert_eq!(browser.open("/api/v1/whoami").await.status, 200);
    company.advance(12 * 60);
    assert_eq!(browser.open("/api/v1/whoami").await.status, 401);
}

/// Starts a terminal's sign-in. Returns the form that a person submits, and the code with which the terminal polls.
async fn start_terminal(company: &Company) -> (String, Secret<String>) {
    let client = company.first.bearing("").client();
    let started = client.start_device_sign_in().await.expect("started");
    assert_eq!(started.verification_uri, format!("{SITE}/auth/activate"));
    (format!("user_code={}", started.user_code), Secret::new(started.device_code))
}

/// The error that a terminal gets when it polls the second server.
async fn poll_refusal(company: &Company, code: &Secret<String>) -> String {
    let client = company.second.bearing("").client();
    client.poll_device_sign_in(code).await.expect_err("refused").to_string()
}

#[tokio::test]
async fn a_terminal_gets_its_login_once_after_a_person_has_confirmed_its_code() {
    let Some(company) = Company::new().await else { return };
    company.admit_developers().await;
    let second = company.second.bearing("").client();
    let (typed, code) = start_terminal(&company).await;
    let mut browser = company.browser();
    let confirmed = format!("{typed}&decision=confirm");
    browser.sign_in("/auth/start", "ada").await;
    assert_eq!(
        browser.send("/auth/activate", Some(&confirmed)).await.status,
        403,
        "a login cannot renew itself"
    );
    assert!(browser.sign_in("/auth/activate", "ada").await.text.contains("Sign in a terminal"));
    assert!(
        browser.send("/auth/activate", Some(&typed)).await.text.contains("<dt>Requested from</dt><dd>local")
    );
    browser.origin = "https://other.formwork.example";
    assert_eq!(browser.send("/auth/activate", Some(&confirmed)).await.status, 403);
    assert_eq!(second.poll_device_sign_in(&code).await.expect("pending"), DevicePoll::Pending);
    browser.origin = SITE;
    assert_eq!(browser.send("/auth/activate", Some(&confirmed)).await.status, 200);
    let Ok(DevicePoll::Done(login)) = second.poll_device_sign_in(&code).await else { panic!("no login") };
    assert_eq!((login.name.as_str(), login.expires_in), ("ada@example.com", 12 * 3_600));
    assert_eq!(create_memory(&company.first.bearing(&login.access_token), None).await, 201);
    assert!(poll_refusal(&company, &code).await.contains("has been used"));
}

#[tokio::test]
async fn a_terminal_gets_no_login_if_its_code_is_declined() {
    let Some(company) = Company::new().await else { return };
    company.admit_developers().await;
    let mut browser = company.browser();
    let (typed, code) = start_terminal(&company).await;
    browser.sign_in("/auth/activate", "ada").await;
    browser.send("/auth/activate", Some(&format!("{typed}&decision=decline"))).await;
    assert!(poll_refusal(&company, &code).await.contains("declined"));
}

#[tokio::test]
async fn ten_wrong_codes_block_the_right_one_which_then_expires() {
    let Some(company) = Company::new().await else { return };
    company.admit_developers().await;
    let mut browser = company.browser();
    let (typed, code) = start_terminal(&company).await;
    browser.sign_in("/auth/activate", "ada").await;
    for _ in 0..10 {
        assert!(
            browser.send("/auth/activate", Some("user_code=AAAA-AAAA")).await.text.contains("code is wrong")
        );
    }
    assert_eq!(browser.send("/auth/activate", Some(&typed)).await.status, 429);
    company.advance(10);
    assert!(poll_refusal(&company, &code).await.contains("has expired"));
}

async fn assert_refused(browser: &mut Browser, callback: &str, reason: &str) {
    let page = browser.open(callback).await;
    assert!(page.status == 403 && page.text.contains(reason), "{reason}: {} {}", page.status, page.text);
    assert!(!page.headers.contains_key("set-cookie"));
}

#[tokio::test]
async fn a_wrong_token_and_a_reused_code_are_refused() {
    let Some(mut company) = Company::new().await else { return };
    company.admit_developers().await;
    for (fault, reason) in faults().into_iter().chain([
        (json!({ "nonce": "another" }), "its nonce is not"),
        (json!({ "_claim_names": { "groups": "src1" } }), "left your groups out"),
        (json!({ "groups": ["sales"] }), "No sign-on rule matches ada@example.com"),
    ]) {
        company.set("faults", fault);
        let mut browser = company.browser();
        let callback = browser.until_callback("/auth/start", "ada").await;
        assert_refused(&mut browser, &callback, reason).await;
    }
    assert_eq!(company.first.get("/users").await.body["total"], 0);
    assert_eq!(company.audited("logins:SignIn").await.len(), 1, "only the valid token is audited");
    company.set("faults", Json::Null);

    let mut browser = company.browser();
    let mut other = company.browser();
    let callback = browser.until_callback("/auth/start", "ada").await;
    let others = other.until_callback("/auth/start", "bob").await;
    assert_refused(&mut other, &callback, "another browser").await;
    let code = |callback: &str| {
        callback.split(['?', '&']).find(|pair| pair.starts_with("code=")).expect("one").to_owned()
    };
    let with_code_of = |own: &str, from: &str| own.replace(&code(own), &code(from));
    let unused = browser.until_callback("/auth/start", "ada").await;
    assert_refused(&mut other, &with_code_of(&others, &unused), "(invalid_grant)").await;
    assert_eq!(browser.open(&callback).await.status, 200);
    assert_refused(&mut browser, &callback, "has been used already").await;
    assert_refused(&mut browser, &with_code_of(&unused, &callback), "(invalid_grant)").await;
    let mixed_up = browser.until_callback("/auth/start", "ada").await.replace("iss=http", "iss=https");
    assert_refused(&mut browser, &mixed_up, "its issuer is not").await;
    let late = browser.until_callback("/auth/start", "ada").await;
    company.advance(10);
    browser.server = company.second.bearing("");
    assert_refused(&mut browser, &late, "has expired").await;
}

#[tokio::test]
async fn a_new_key_needs_no_restart_and_logins_survive_an_outage() {
    let Some(mut company) = Company::new().await else { return };
    company.admit_developers().await;
    let before = company.signed_in("ada").await;
    company.set("key", json!(1));
    let after = company.signed_in("ada").await;
    let mut browser = company.browser();
    let callback = browser.until_callback("/auth/start", "bob").await;
    company.set("down", json!(true));
    let page = browser.open(&callback).await;
    assert!(page.status == 503 && page.text.contains("provider cannot be used"), "{}", page.text);
    assert_eq!((create_memory(&before, None).await, create_memory(&after, None).await), (201, 201));
}

#[tokio::test]
async fn logout_and_rule_changes_affect_the_next_request() {
    let Some(mut company) = Company::new().await else { return };
    company.admit_developers().await;
    let admin = company.second.bearing(ADMIN);
    let ada = company.signed_in("ada").await;
    let change = async |body: Json| {
        let reply = admin.send("PATCH", "/sign-on-rules/developers", Some(&body)).await;
        assert_eq!(reply.status, 200, "{}", reply.text);
    };
    assert_eq!((create_memory(&ada, None).await, ada.get("/sign-on-rules").await.status), (201, 403));
    change(json!({ "role": "admin" })).await;
    let token = ada.post("/tokens", json!({ "name": "t" })).await;
    let token = ada.bearing(token.body["token"].as_str().expect("an admin may create one"));
    company.rule("frozen", "company", json!({ "sub": "ada" }), deny(&["memories:CreateMemory"])).await;
    assert_eq!((create_memory(&ada, None).await, ada.get("/sign-on-rules").await.status), (403, 200));
    assert_eq!(admin.send("DELETE", "/sign-on-rules/frozen", None).await.status, 204);
    change(json!({ "conditions": { "StringLike": { "groups": "ops-*" } } })).await;
    assert_eq!((create_memory(&ada, None).await, create_memory(&token, None).await), (401, 401));
    change(json!({ "conditions": { "StringLike": { "groups": "d*" } } })).await;
    assert_eq!((create_memory(&ada, None).await, create_memory(&token, None).await), (201, 201));

    let mut browser = company.browser();
    browser.sign_in("/auth/start", "ada").await;
    let login = ada.bearing(browser.login().expect("the cookie"));
    assert_eq!(browser.send("/auth/sign-out", Some("")).await.status, 303);
    assert_eq!((browser.login(), create_memory(&login, None).await), (None, 401));
    assert_eq!(create_memory(&ada, None).await, 201, "another login of the same person");

    company.set("person", json!({ "groups": [] }));
    assert_eq!(company.browser().sign_in("/auth/start", "ada").await.status, 403);
    assert_eq!(create_memory(&token, None).await, 401, "the server has learnt that she left the group");
}

#[tokio::test]
async fn a_claim_that_the_token_lacks_is_read_from_user_info() {
    let Some(mut company) = Company::new().await else { return };
    let conditions = json!({ "groups": "dev", "realm_access.roles": "ops" });
    // Only an admin can create a token.
    let rule = json!({
        "name": "admins", "provider_id": "company", "conditions": { "StringEquals": conditions }, "role": "admin",
    });
    company.first.made("/sign-on-rules", rule).await;
    company.set("person", json!({ "email": "ada@example.com" }));
    company.set("userinfo", json!({ "groups": ["dev"], "realm_access": { "roles": ["ops"] } }));
    let ada = company.signed_in("ada").await;
    let token = ada.post("/tokens", json!({ "name": "t" })).await;
    let token = ada.bearing(token.body["token"].as_str().expect("a token"));

    for (answer, reason) in
        [(json!({ "sub": "bob" }), "its subject is not"), (json!({ "status": 503 }), "HTTP 503")]
    {
        company.set("userinfo", answer);
        let mut browser = company.browser();
        let page = browser.sign_in("/auth/start", "ada").await;
        assert!(page.text.contains(reason) && browser.login().is_none(), "{}", page.text);
        assert_eq!(create_memory(&token, None).await, 201, "her stored claims stay");
    }
}

#[tokio::test]
async fn a_rule_with_a_project_counts_only_there() {
    let Some(company) = Company::new().await else { return };
    let admin = &company.first;
    let own = admin.made("/projects", json!({ "name": "own" })).await;
    let other = admin.default_project().await;
    let rule = json!({
        "name": "owners", "provider_id": "company", "conditions": { "StringEquals": { "groups": "dev" } },
        "role": "admin", "project_id": own,
    });
    admin.made("/sign-on-rules", rule).await;
    let ada = company.signed_in("ada").await;
    let outcomes = async || {
        let read = ada.get("/memories").await.status;
        let users = ada.get("/users").await.status;
        [create_memory(&ada, Some(&own)).await, create_memory(&ada, Some(&other)).await, read, users]
    };
    assert_eq!(outcomes().await, [201, 403, 200, 403]);
    company
        .rule("readers", "company", json!({ "groups": "dev" }), allow(&["memories:GetMemory"], &["*"]))
        .await;
    assert_eq!(outcomes().await, [201, 403, 200, 403]);
    let memory = admin.made("/memories", json!({ "name": "m", "project_id": other })).await;
    assert_eq!(ada.get(&format!("/memories/{memory}")).await.status, 200);
}

async fn write_with_cookie(server: &World, token: &str, origin: Option<&str>) -> u16 {
    let mut request =
        server.bearing("").request("POST", "/memories").header("cookie", format!("{LOGIN_COOKIE}={token}"));
    if let Some(origin) = origin {
        request = request.header("origin", origin);
    }
    server.answer(request.body(Body::from(r#"{"name": "m"}"#)).expect("a request")).await.status
}

#[tokio::test]
async fn a_write_with_the_cookie_must_come_from_the_servers_own_pages() {
    let Some(company) = Company::new().await else { return };
    company.admit_developers().await;
    let ada = company.signed_in("ada").await;
    for origin in [None, Some("null"), Some("http://formwork.example"), Some("https://formwork.example.com")]
    {
        assert_eq!(write_with_cookie(&ada, &ada.token, origin).await, 403, "{origin:?}");
    }
    assert_eq!(write_with_cookie(&ada, ADMIN, Some(SITE)).await, 401, "a token is no login");
    assert_eq!(write_with_cookie(&ada, &ada.token, Some(SITE)).await, 201);
    let page = company.browser().open("/auth/start?return_to=https://other.example/ui/").await;
    let policy = page.headers["content-security-policy"].to_str().expect("text");
    assert!(
        policy.starts_with("default-src 'none'; ") && policy.ends_with("frame-ancestors 'none'"),
        "{policy}"
    );
    assert_eq!(page.status, 400);
}
