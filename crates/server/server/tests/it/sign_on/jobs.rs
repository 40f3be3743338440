//! CI jobs exchange their tokens. The claims are those that GitHub and GitLab document.

use super::browser::fetch;
use super::{Company, SITE, faults};
use crate::people::allow;
use crate::world::{ADMIN, Reply, World, agent, memories};
use axum::http::{HeaderMap, Method, header};
use formwork_api::TokenRequest;
use formwork_core_model::Json;
use serde_json::json;

fn github(repository_id: &str, event: &str, git_ref: &str) -> Json {
    json!({
        "sub": "repo:acme/shop", "repository": "acme/shop", "repository_id": repository_id, "repository_owner": "acme",
        "repository_owner_id": "7", "event_name": event, "ref": git_ref, "sha": "abc123", "run_id": "99",
    })
}

impl Company {
    async fn job_token(&mut self, claims: Json) -> String {
        self.set("job", claims);
        let [(_, url), (_, bearer)] = self.provider.runner_variables();
        let headers = HeaderMap::from_iter([(
            header::AUTHORIZATION,
            format!("Bearer {bearer}").parse().expect("a header"),
        )]);
        let answer = fetch(Method::GET, &format!("{url}&audience={SITE}"), headers, String::new()).await;
        answer.body["value"].as_str().expect("a token").to_owned()
    }

    /// Exchanges a token with a form, as any OAuth client would.
    async fn exchange(&self, token: &str) -> Reply {
        let grant = TokenRequest::TOKEN_EXCHANGE;
        let [kind, _] = TokenRequest::SUBJECT_TOKEN_TYPES;
        let form =
            format!("grant_type={grant}&subject_token_type={kind}&subject_token={token}&client_id=ignored");
        self.browser().send("/api/v1/auth/token", Some(&form)).await
    }

    async fn job(&mut self, claims: Json) -> World {
        let token = self.job_token(claims).await;
        let reply = self.exchange(&token).await;
        assert_eq!((reply.status, &reply.body["expires_in"]), (200, &json!(3_600)), "{}", reply.text);
        self.first.bearing(reply.body["access_token"].as_str().expect("a login"))
    }

    async fn assert_job_refused(&mut self, claims: Json, reason: &str) {
        let token = self.job_token(claims).await;
        let reply = self.exchange(&token).await;
        assert_eq!((reply.status, &reply.body["error"]), (400, &json!("invalid_grant")), "{}", reply.text);
        assert!(reply.text.contains(reason) && !reply.text.contains(&token), "{reason}: {}", reply.text);
    }
}

async fn plan_and_apply(job: &World) -> (u16, u16) {
    let planned = job.post("/formations/plan", json!({ "template": memories(1) })).await;
    (planned.status, job.post("/formations", json!({ "name": "s", "template": memories(1) })).await.status)
}

/// Needs the formation `s`, and a rule for the main branch of repository 42.
async fn whoever_triggered_a_job_cannot_approve_its_plan(company: &mut Company) {
    let admin = company.first.bearing(ADMIN);
    assert_eq!(admin.post("/approval-requirements", json!({ "stack": "s" })).await.status, 204);
    let formation = admin.get("/formations").await.body["data"][0]["id"].clone();
    let may_approve = allow(&["stacks:ApprovePlan"], &["*"]);
    company.rule("approvers", "company", json!({ "groups": "dev" }), may_approve.clone()).await;
    let ada = company.signed_in("ada").await;
    let ada_id = ada.get("/whoami").await.body["actor"].as_str().expect("an id").to_owned();
    let bob = admin.person("bob", &[may_approve]).await;
    let submit = async |company: &mut Company, actor: &str, actor_id: &str, count: usize| {
        let mut claims = github("42", "push", "refs/heads/main");
        claims["actor"] = actor.into();
        claims["actor_id"] = actor_id.into();
        let change = json!({ "template": { "template": memories(count), "formation_id": formation } });
        let reply = company.job(claims).await.post("/reviews", change).await;
        assert!(matches!(reply.status, 200 | 201), "{}", reply.text);
        reply
    };
    let approve = async |world: &World, review: &Reply| {
        world.post(&format!("/reviews/{}/approve", review.id()), json!({})).await
    };
    let link = async |user: &str, account: &str| {
        admin
            .send("PATCH", &format!("/users/{user}"), Some(&json!({ "ci_accounts": [account] })))
            .await
            .status
    };

    // Nobody is known as `lovelace`, so it may be anyone.
    let review = submit(company, "lovelace", "1", 2).await;
    assert_eq!(review.body["triggered_by"], json!(["lovelace"]));
    for world in [&ada, &bob.world] {
        assert!(approve(world, &review).await.message().contains("--ci-account ci:YOUR_LOGIN"));
    }
    assert_eq!(link(&ada_id, "company:1").await, 400);
    assert_eq!(link(&ada_id, "ci:1").await, 200);
    assert_eq!(link(&bob.id, "ci:bob").await, 200);
    let ada = company.signed_in("ada").await;
    assert!(approve(&ada, &review).await.message().starts_with("You triggered"));

    let again = submit(company, "Bob", "2", 2).await;
    assert_eq!(again.body["triggered_by"], json!(["lovelace", "Bob"]));
    for world in [&ada, &bob.world] {
        assert!(approve(world, &again).await.message().starts_with("You triggered"));
    }

    let other_plan = submit(company, "Bob", "2", 3).await;
    assert_eq!(approve(&ada, &other_plan).await.body["status"], "approved");
    let rerun_by_approver = submit(company, "lovelace", "1", 3).await;
    assert_eq!(rerun_by_approver.body["status"], "approved");
}

#[tokio::test]
async fn a_pull_request_plans_and_only_the_main_branch_of_the_same_repository_applies() {
    let Some(mut company) = Company::new().await else { return };
    let main = "refs/heads/main";
    company
        .rule("plan", "ci", json!({ "repository_id": "42" }), allow(&["formations:PlanFormation"], &["*"]))
        .await;
    let pushed = json!({ "repository_id": "42", "event_name": "push", "ref": main });
    let apply = company.rule("apply", "ci", pushed, allow(&["*"], &["*"])).await;
    for claims in
        [github("42", "pull_request", "refs/pull/1/merge"), github("42", "pull_request_target", main)]
    {
        assert_eq!(plan_and_apply(&company.job(claims).await).await, (200, 403));
    }
    company
        .assert_job_refused(github("43", "push", main), "No sign-on rule matches this job (repository_id=43,")
        .await;
    assert_eq!(company.audited("logins:SignIn").await[0]["allowed"], false);

    let job = company.job(github("42", "push", main)).await;
    assert_eq!(plan_and_apply(&job).await, (200, 201));
    let entry = company.audited("formations:CreateFormation").await.remove(0);
    let detail = |name: &str| entry["detail"][name].clone();
    assert_eq!(
        json!([entry["actor"], detail("repository"), detail("commit"), detail("run")]),
        json!([apply, "acme/shop", "abc123", "99"])
    );
    whoever_triggered_a_job_cannot_approve_its_plan(&mut company).await;
    company.advance(60);
    assert_eq!(company.second.bearing(&job.token).get("/whoami").await.status, 401);
    company.first.send("DELETE", "/sign-on-rules/apply", None).await;
    assert_eq!(job.get("/whoami").await.status, 401);
}

#[tokio::test]
async fn a_job_cannot_create_credentials_even_as_an_admin() {
    let Some(mut company) = Company::new().await else { return };
    let rule = |name: &str| {
        let conditions = json!({ "StringEquals": { "project_id": "20", "ref_protected": "true" } });
        json!({ "name": name, "provider_id": "ci", "conditions": conditions, "role": "admin" })
    };
    company.first.made("/sign-on-rules", rule("gitlab")).await;
    let gitlab = |protected: &str| {
        json!({
            "sub": "project_path:acme/shop:ref_type:branch:ref:main", "namespace_id": "72", "project_id": "20",
            "project_path": "acme/shop", "pipeline_id": "574", "ref": "main", "ref_protected": protected, "runner_id": 1,
        })
    };
    company.assert_job_refused(gitlab("false"), "ref_protected=false").await;
    let job = company.job(gitlab("true")).await;
    assert_eq!(job.get("/users").await.status, 200);
    for (path, body) in [
        ("/tokens", json!({ "name": "t" })),
        ("/api-keys", json!({ "name": "k" })),
        ("/console/links", json!({})),
        ("/sign-on-rules", rule("more")),
        ("/identity-providers", json!({ "name": "more", "issuer": "https://id.example" })),
    ] {
        assert_eq!(job.post(path, body).await.status, 403, "{path}");
    }

    let agent = company.first.post("/formations", json!({ "name": "s", "template": agent() })).await;
    let trigger = |name: &str| json!({ "name": name, "type": "webhook", "target_type": "agent", "target_id": agent.body["outputs"]["botId"] });
    let path = format!("/triggers/{}", company.first.made("/triggers", trigger("the admin's")).await);
    let template =
        json!({ "resources": { "Hook": { "type": "trigger", "properties": trigger("deployed") } } });
    for (method, path, body) in [
        ("POST", "/triggers".to_owned(), Some(trigger("direct"))),
        ("POST", "/formations".to_owned(), Some(json!({ "name": "t", "template": template }))),
        ("PATCH", path.clone(), Some(json!({ "input": { "message": "mine" } }))),
        ("POST", format!("{path}/rotate-secret"), None),
        ("GET", format!("{path}/secret"), None),
    ] {
        let reply = job.send(method, &path, body.as_ref()).await;
        assert!(reply.status == 403 || method == "GET" && reply.status == 404, "{path}: {}", reply.text);
    }
    assert_eq!(job.get(&path).await.status, 200);
}

#[tokio::test]
async fn tokens_that_match_no_rule_do_not_shut_their_repository_out() {
    let Some(mut company) = Company::new().await else { return };
    let pushed = json!({ "repository_id": "42", "event_name": "push" });
    company.rule("apply", "ci", pushed, allow(&["*"], &["*"])).await;
    let unmatched = company.job_token(github("42", "pull_request", "refs/pull/1/merge")).await;
    for status in [400; 10].into_iter().chain([429]) {
        assert_eq!(company.exchange(&unmatched).await.status, status);
    }
    company.job(github("42", "push", "refs/heads/main")).await;
    assert_eq!(company.exchange(&unmatched).await.status, 429);
    assert_eq!(
        company.audited("logins:SignIn").await.iter().filter(|entry| entry["allowed"] == false).count(),
        10
    );
}

#[tokio::test]
async fn a_wrong_token_is_refused_and_failures_are_limited() {
    let Some(mut company) = Company::new().await else { return };
    company.rule("all", "ci", json!({ "repository_owner_id": "7" }), allow(&["*"], &["*"])).await;
    let claims = |repository: &str| github(repository, "push", "refs/heads/main");
    for (fault, reason) in faults() {
        company.set("faults", fault);
        company.assert_job_refused(claims("1"), reason).await;
    }
    company.set("faults", json!({ "iss": company.provider.issuer() }));
    company.assert_job_refused(claims("1"), "its issuer is not").await;
    company.set("faults", json!({ "aud": "another" }));
    for _ in 0..10 {
        company.assert_job_refused(claims("2"), "its audience").await;
    }
    let limited = company.job_token(claims("2")).await;
    let reply = company.exchange(&limited).await;
    assert!(reply.status == 429 && reply.headers.contains_key("retry-after"), "{}", reply.text);
    company.set("faults", Json::Null);
    company.job(claims("2")).await;

    let token = company.job_token(claims("3")).await;
    assert_eq!(company.first.bearing(&token).get("/whoami").await.status, 401, "it is no bearer token");
    company.set("key", json!(1));
    let token = company.job_token(claims("3")).await;
    let at_once = futures_util::future::join_all((0..30).map(|_| company.exchange(&token))).await;
    assert_eq!(at_once.iter().map(|reply| reply.status).collect::<Vec<_>>(), [200; 30]);
}
