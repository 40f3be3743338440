//! The life cycle of credentials, and the client's side of sign-on.

use crate::common::{Home, canary, text};
use formwork_test_server::{Request, Response, Server};
use serde_json::{Value, json};
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::sync::Mutex;

fn admin_token(home: &Home) -> String {
    fs::read_to_string(home.data().join("admin.token")).expect("the token file").trim().to_owned()
}

fn works(home: &Home, token: &str) -> bool {
    home.run_with(&["whoami"], &[("FORMWORK_TOKEN", token)]).code == Some(0)
}

fn issued(token: &str) -> Response {
    let login = json!({
        "access_token": token, "token_type": "Bearer", "issued_token_type": "", "expires_in": 3600,
        "login_id": "login_1", "name": "ada",
    });
    Response::json(login.to_string())
}

const HEALTH: &str = "/api/v1/health";

/// A server that sends these responses in order, apart from those to the check of its version.
fn scripted_formwork(responses: Vec<Response>) -> Server {
    let script = Mutex::new(responses.into_iter());
    Server::answering(move |request| {
        if request.target() == HEALTH {
            return Response::json(json!({ "version": env!("CARGO_PKG_VERSION") }).to_string());
        }
        script.lock().expect("no panic").next().unwrap_or_else(|| Response::new(500, "the script has ended"))
    })
}

fn scripted_requests(server: &Server) -> Vec<Request> {
    server.requests().into_iter().filter(|request| request.target() != HEALTH).collect()
}

fn unauthorized() -> Response {
    Response::new(401, r#"{"error": {"code": "UNAUTHORIZED", "message": "Unauthorized"}}"#)
}

/// Each command here is a process of its own, which registers the directory's token as a restarted agent does.
#[test]
fn a_revoked_or_replaced_admin_token_stays_dead_with_all_that_it_made() {
    let home = Home::new();
    let account = home.json(&["create-service-account", "--name", "ops", "--role", "admin"]);
    let other = home.json(&["create-token", "--name", "t", "--service-account-id", text(&account, "id")]);
    let first = admin_token(&home);
    let child = home.json(&["create-token", "--name", "child", "--expires-in", "1d"]);
    let listed = home.json(&["list-tokens"])["data"][0].clone();
    assert!(text(&listed, "directory").ends_with("formwork") && listed["host"].is_string(), "{listed}");
    let revoked = home
        .run_with(&["delete-token", text(&listed, "id")], &[("FORMWORK_TOKEN", text(&other, "token"))])
        .ok();
    assert!(revoked.stderr.contains(text(&child, "id")), "{}", revoked.stderr);

    let renewed = home.run(&["create-api-key", "--name", "k"]).ok();
    assert!(renewed.stderr.contains("the admin token was revoked"), "{}", renewed.stderr);
    let second = admin_token(&home);
    let key = renewed.json();
    fs::remove_file(home.data().join("admin.token")).expect("removed");
    let replaced = home.run(&["list-api-keys"]).ok();
    assert!(replaced.stderr.contains("has a new admin token"), "{}", replaced.stderr);
    assert_eq!(replaced.json()["data"][0]["status"], "orphaned");
    for dead in [first.as_str(), second.as_str(), text(&child, "token"), text(&key, "key")] {
        assert!(!works(&home, dead));
    }
    assert!(works(&home, text(&other, "token")));
}

#[test]
fn a_password_is_changed_and_a_login_is_ended() {
    let mut home = Home::new();
    let user = home.run_fed(&["create-user", "--username", "ada"], b"correct horse").ok().json();
    home.run_fed(&["update-user", text(&user, "id"), "--password", "-"], b"second horse\n").ok();
    let log_in = |home: &Home, password: &[u8]| home.run_fed(&["login", "--username", "ada"], password);
    home.set("FORMWORK_TOKEN", text(&log_in(&home, b"second horse").ok().json(), "token"));
    home.run_fed(&["change-password"], b"third horse\n").exits(2);
    home.run_fed(&["change-password"], b"second horse\nthird horse\n").ok();
    home.run(&["whoami"]).exits(5);
    home.set("FORMWORK_TOKEN", text(&log_in(&home, b"third horse").ok().json(), "token"));
    assert_eq!(home.json(&["list-logins"])["total"], 1);
    home.run(&["logout"]).ok();
    home.run(&["whoami"]).exits(5);
    home.set("FORMWORK_PASSWORD_LOGIN", "off");
    assert!(log_in(&home, b"third horse").exits(5).stderr.contains("Passwords are turned off"));
}

#[test]
fn a_sign_in_is_saved_for_its_owner_and_removed_only_once_it_has_ended() {
    let started = json!({
        "device_code": "device", "user_code": "BCDF-GHJK", "verification_uri": "https://formwork.example/auth/activate",
        "expires_in": 600, "interval": 0,
    });
    let server = scripted_formwork(vec![
        Response::json(started.to_string()),
        Response::new(400, r#"{"error": "authorization_pending"}"#),
        issued("fwl_canary"),
        Response::new(502, ""),
        Response::new(204, ""),
    ]);
    let home = Home::new();
    assert!(home.run(&["login"]).exits(2).stderr.contains("pass `--base-url URL`"));
    let ran = home.run(&["login", "--base-url", server.url()]).ok();
    assert_eq!(
        ran.stderr,
        "Open this address in a browser, on any machine:\n\n  https://formwork.example/auth/activate\n\n\
         Sign in there, and type this code:\n\n  BCDF-GHJK\n\n"
    );
    assert!(!ran.stdout.contains("canary"));
    let file = home.path().join(".config/formwork/config.json");
    let saved = || {
        serde_json::from_slice::<Value>(&fs::read(&file).expect("saved")).expect("JSON")["default"].clone()
    };
    assert_eq!(fs::metadata(&file).expect("saved").permissions().mode() & 0o777, 0o600);
    assert!(
        home.run(&["login", "--base-url", &server.at("/other")]).exits(2).stderr.contains("another server")
    );
    home.run(&["logout"]).exits(1);
    assert_eq!(saved(), json!({ "baseUrl": server.url(), "token": "fwl_canary" }));
    home.run(&["logout"]).ok();
    assert_eq!(saved(), json!({ "baseUrl": server.url() }));
    assert_eq!(scripted_requests(&server)[4].header("authorization"), Some("Bearer fwl_canary"));
}

#[test]
fn a_job_exchanges_a_fresh_token_when_its_login_has_expired() {
    let job_token = |value: &str| Response::json(json!({ "value": value }).to_string());
    let runner = Server::scripted(vec![Response::new(503, ""), job_token("job-1"), job_token("job-2")]);
    let server = scripted_formwork(vec![
        issued("fwl_canary1"),
        unauthorized(),
        issued("fwl_canary2"),
        Response::ok("{}"),
    ]);
    let home = Home::new();
    let url = server.at("/");
    let runner_url = runner.at("/token?api-version=2.0");
    let environment = [
        ("FORMWORK_URL", url.as_str()),
        ("ACTIONS_ID_TOKEN_REQUEST_URL", runner_url.as_str()),
        ("ACTIONS_ID_TOKEN_REQUEST_TOKEN", "runner"),
    ];
    home.run_with(&["create-project", "--name", "p"], &environment).ok();
    let asked = &runner.requests()[2];
    let audience = server.url().replace(':', "%3A").replace('/', "%2F");
    assert_eq!(asked.target(), format!("/token?api-version=2.0&audience={audience}"));
    assert_eq!(asked.header("authorization"), Some("Bearer runner"));
    let sent = scripted_requests(&server);
    let bearers: Vec<_> = sent.iter().map(|request| request.header("authorization")).collect();
    assert_eq!(bearers, [None, Some("Bearer fwl_canary1"), None, Some("Bearer fwl_canary2")]);
    assert!(String::from_utf8_lossy(&sent[2].body).contains("job-2"));
    assert_eq!(sent[1].body, sent[3].body);
    assert_eq!(canary::in_files(&["fwl_canary"], home.path()), Vec::<String>::new());
}
