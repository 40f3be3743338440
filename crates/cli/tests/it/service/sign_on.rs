//! Sign-on through the real binary, a real OpenID provider and a real browser.

use crate::common::{Agent, Home, canary, finish, text, wait_for};
use formwork_rig::{OpenIdProvider, TestPostgres, or_skip};
use formwork_test_server::free_port;
use serde_json::json;
use std::fs;

fn agent(server: &Home, url: &str, port: u16) -> Agent {
    let environment = [("FORMWORK_PUBLIC_URL", url), ("FORMWORK_LOG", "debug")];
    let agent = server.agent_with(&["--listen", &port.to_string()], &environment);
    server.agent_url();
    agent
}

fn rule(server: &Home, name: &str, provider: &str, conditions: &str, grant: [&str; 2]) {
    let common =
        ["create-sign-on-rule", "--name", name, "--provider-id", provider, "--conditions", conditions];
    server.run(&[&common[..], &grant].concat()).ok();
}

/// Another data directory, with a backup of this one's ledger in PostgreSQL if that is installed.
fn restored(original: &Home) -> Home {
    original.run(&["admin", "backup", "ledger.backup"]).ok();
    let mut home = Home::new();
    if let Some(postgres) = TestPostgres::shared() {
        home.set("FORMWORK_DATABASE_URL", postgres.fresh_url());
    }
    let [backup, key] = [original.path().join("ledger.backup"), original.data().join("instance.key")]
        .map(|path| path.display().to_string());
    home.run(&["admin", "restore", &backup, "--key-file", &key]).ok();
    home
}

/// The client secret is stored before a key rotation and a restore, so the sign-in shows that it survives both.
#[test]
fn a_person_signs_in_a_browser_and_a_terminal() {
    // Another site than the provider's `127.0.0.1`, as in production.
    let port = free_port();
    let url = format!("http://localhost:{port}");
    let Some(mut provider) = or_skip(OpenIdProvider::start_with_browser(&url)) else { return };
    let groups: Vec<_> = (0..500).map(|number| format!("group-{number:030}")).collect();
    provider.set("person", json!({ "email": "ada@example.com", "groups": groups })).expect("written");
    let original = Home::new();
    let laptop = Home::new();
    let issuer = provider.issuer();
    let create = ["create-identity-provider", "--name", "company", "--issuer", &issuer];
    let client = ["--client-id", OpenIdProvider::CLIENT_ID, "--client-secret", "-"];
    original.run_fed(&[&create[..], &client].concat(), OpenIdProvider::CLIENT_SECRET.as_bytes()).ok();
    rule(&original, "admins", "company", r#"{"StringLike": {"groups": "group-*499"}}"#, ["--role", "admin"]);
    original.run(&["admin", "rotate-key"]).ok();
    let server = restored(&original);
    let _agent = agent(&server, &url, port);

    let prompt = laptop.path().join("prompt");
    let mut login = laptop.command(&["login", "--base-url", &url]);
    let login = login.stderr(fs::File::create(&prompt).expect("a file")).spawn().expect("it starts");
    let mut code = None;
    wait_for("the code", || {
        let printed = fs::read_to_string(&prompt).expect("readable");
        code =
            printed.split_whitespace().find(|word| word.len() == 9 && word.contains('-')).map(str::to_owned);
        code.is_some()
    });
    let code = code.expect("found");
    let pages = provider.browse(&url, &code).expect("the browser gets through");
    insta::assert_snapshot!(pages.replace(&code, "CODE"));
    finish(login).ok();

    let caller = laptop.json(&["whoami"]);
    assert_eq!((&caller["groups"], &caller["rules"]), (&json!(groups), &json!(["admins"])));
    assert_eq!(server.json(&["list-logins"])["total"], 1, "the browser has signed out");
    laptop.run(&["logout"]).ok();
    assert_eq!(server.json(&["list-logins"])["total"], 0);
    for home in [original, server] {
        assert_eq!(canary::in_files(&[OpenIdProvider::CLIENT_SECRET], home.path()), Vec::<String>::new());
    }
}

#[test]
fn a_job_needs_no_stored_secret() {
    let port = free_port();
    let url = format!("http://127.0.0.1:{port}");
    let Some(mut provider) = or_skip(OpenIdProvider::start(&url)) else { return };
    let server = Home::new();
    let mut github = Home::new();
    let mut gitlab = Home::new();
    let wrong = server.run_with(&["agent", "start"], &[("FORMWORK_PUBLIC_URL", "formwork.example")]);
    assert!(wrong.code != Some(0) && wrong.stderr.contains("FORMWORK_PUBLIC_URL"), "{wrong:?}");
    let _agent = agent(&server, &url, port);
    server.run(&["create-identity-provider", "--name", "ci", "--issuer", &provider.job_issuer()]).ok();
    let document = json!({ "statement": [{ "effect": "Allow", "action": ["formations:PlanFormation"] }] });
    let policy = server.json(&["create-policy", "--name", "plan", "--document", &document.to_string()]);
    rule(
        &server,
        "plan",
        "ci",
        r#"{"StringEquals": {"repository_id": "42"}}"#,
        ["--policy-id", text(&policy, "id")],
    );
    let claims =
        |id: &str| json!({ "repository": "acme/shop", "repository_id": id, "event_name": "pull_request" });
    provider.set("job", claims("42")).expect("written");

    github.set("FORMWORK_URL", url.as_str());
    for (name, value) in provider.runner_variables() {
        github.set(name, value);
    }
    github.write("t.yaml", "resources:\n  Notes: { type: memory, properties: { name: notes } }\n");
    github.run(&["plan-formation", "--template-file", "t.yaml"]).ok();
    let applied = github.run(&["create-formation", "--name", "s", "--template-file", "t.yaml"]);
    assert!(applied.code != Some(0) && applied.stderr.contains("FORBIDDEN"), "{applied:?}");

    let token = provider.job_token(&url).expect("GitHub's client understands the runner");
    gitlab.set("FORMWORK_URL", url.as_str());
    gitlab.set("FORMWORK_ID_TOKEN", token.as_str());
    assert_eq!(gitlab.json(&["whoami"])["rules"], json!(["plan"]));

    provider.set("job", claims("43")).expect("written");
    assert!(github.run(&["whoami"]).exits(5).stderr.contains("No sign-on rule matches this job"));
    let log = server.agent_log();
    assert!(log.contains("a sign-in was refused") && !log.contains("eyJ"), "{log}");
}
