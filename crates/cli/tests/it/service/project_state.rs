//! Projects whose `formwork.json` names a server or a database.

use super::Server;
use crate::common::Home;
use crate::projects::named_environments::{project, run, says};
use formwork_rig::{NetworkPostgres, TestPostgres};
use formwork_test_server::{ClosedPort, Response};
use std::fs;

fn naming(key: &str, url: &str) -> String {
    serde_json::json!({ "project": "site-1", key: url }).to_string()
}

#[test]
fn nothing_is_sent_to_an_address_that_only_the_project_names() {
    let [stranger, runner] =
        [(); 2].map(|()| formwork_test_server::Server::answering(|_| Response::ok("{}")));
    let mut home = project("");
    home.set("FORMWORK_TOKEN", "canary");
    home.set("PGPASSWORD", "canary");
    home.set("ACTIONS_ID_TOKEN_REQUEST_URL", runner.url());
    home.set("ACTIONS_ID_TOKEN_REQUEST_TOKEN", "canary");
    home.run(&["configure", "--profile", "other", "--base-url", &stranger.at("/other"), "--token", "-"]).ok();
    for file in [
        naming("server", stranger.url()),
        naming("database", &format!("postgres://u@{}/d", stranger.address())),
    ] {
        home.write("site/formwork.json", file);
        for line in
            ["plan", "FORMWORK_ID_TOKEN=a.b.c inventory stacks", "login --username u --password p", "logout"]
        {
            says(&home, line, 1, "which you have not confirmed");
        }
        says(&home, "login", 2, "no server to sign in to");
        says(&home, "validate", 0, "checking without the project");
    }
    says(&home, "init --create-state", 1, "formwork configure --database");
    // A schema that this machine lacks would come from the server, while the command line is still being parsed.
    home.write("site/formwork.json", naming("server", stranger.url()));
    let definition = fs::read_to_string(home.path().join("site/PklProject")).expect("written");
    home.write("site/PklProject", definition.replace("local", "absent"));
    says(&home, "eval main.pkl --env qa", 2, "--env");
    says(&home, "eval main.pkl", 1, "formwork login --profile");
    assert_eq!([stranger.connections(), runner.connections()], [0, 0]);
    assert!(!home.data().join("formwork.db").exists());

    run(&home, "eval main.pkl --env qa --profile other").exits(2);
    let asked = stranger.request_lines().into_iter().filter(|line| !line.contains("/health"));
    assert_eq!(asked.count(), 1, "the profile counts for the forma's properties too");
}

#[test]
fn a_state_that_is_out_of_reach_fails_only_the_commands_that_need_it() {
    let port = ClosedPort::reserve();
    let home = project(&naming("server", &port.url()));
    home.run(&["configure", "--profile", "team", "--base-url", &port.url()]).ok();
    for line in ["plan", "plan notes.yaml --stack n -p env=x", "inventory stacks", "list-formations"] {
        says(&home, line, 1, "keeps the project's state in the server");
    }
    for line in ["validate", "validate notes.yaml -p env=x", "eval main.pkl", "graph notes.yaml", "init"] {
        run(&home, line).ok();
    }
    for broken in [r#"{"project": "site-1", "server": "#, r#"{"id": "site-1", "sever": "https://h"}"#] {
        home.write("site/formwork.json", broken);
        for line in ["plan", "inventory stacks", "admin backup b"] {
            says(&home, line, 1, "site/formwork.json`: ");
        }
        run(&home, "fmt main.pkl").ok();
    }
    assert!(!home.data().join("formwork.db").exists());
}

#[test]
fn a_project_that_moves_to_a_server_does_not_leave_its_stacks_behind() {
    let machine = Home::new();
    let home = project(r#"{"id": "site-1"}"#);
    let server = Server::start(&machine, &[], &[]);
    run(&home, "apply --yes").ok();
    run(&home, "apply notes.yaml --stack n -p env=x --yes").ok();
    home.write("site/formwork.json", naming("server", &server.url));
    home.run(&["configure", "--profile", "team", "--base-url", &server.url, "--token", &server.token]).ok();
    says(&home, "apply --yes", 1, "this machine's own state has the stack `site-main`");
    says(&home, "plan notes.yaml --stack n -p env=x", 1, "this machine's own state has the formation `n`");
    run(&home, "plan --env new --out new.plan").ok();
    let own = format!("FORMWORK_DATABASE_URL={}", home.data().join("formwork.db").display());
    says(&home, &format!("{own} plan --detailed-exitcode"), 0, "overrides it with a file of this machine");
    says(&home, &format!("{own} apply --plan new.plan --yes"), 2, "made for the state at `http://127.0.0.1");
    run(&home, "init --ignore-local-state").ok();
    run(&home, "apply notes.yaml --stack n -p env=x --yes").ok();
    assert_eq!(machine.json(&["list-formations"])["total"], 1);
}

#[test]
fn a_database_gets_its_state_only_on_request() {
    let Some(mut postgres) = NetworkPostgres::create_copy() else { return };
    postgres.configure("host all all 127.0.0.1/32 trust", None, None).expect("written");
    postgres.start().expect("started");
    postgres.execute("postgres", "CREATE DATABASE moved").expect("created");
    let home = project(r#"{"id": "site-1"}"#);
    run(&home, "apply --yes").ok();
    // It serves this machine's own state, and must not get the project's requests.
    let _agent = home.agent();
    let choose = |home: &Home, name: &str| {
        let url = format!("postgres://postgres@127.0.0.1:{}/{name}", postgres.port());
        home.write("site/formwork.json", naming("database", &url));
        home.run(&["configure", "--database", &url]).ok();
        url
    };
    choose(&home, "misspelt");
    says(&home, "plan", 1, "does not exist");
    let url = choose(&home, "postgres");
    for line in ["apply --yes", "inventory stacks", &format!("FORMWORK_DATABASE_URL={url} plan")] {
        says(&home, line, 1, "has no Formwork state");
    }
    says(&home, "init --create-state", 0, "Created an empty state");
    says(&home, "init --create-state", 0, "has a state already");
    assert_eq!(run(&home, "inventory stacks --output-consumer machine").ok().json(), serde_json::json!([]));
    says(&home, "plan", 1, "admin backup state.backup");

    // The commands of that hint.
    choose(&home, "moved");
    let data = home.data().display().to_string();
    run(&home, &format!("FORMWORK_DATABASE_URL={data}/formwork.db admin backup state.backup")).ok();
    run(&home, &format!("admin restore state.backup --key-file {data}/instance.key")).ok();
    run(&home, "plan --detailed-exitcode").ok();

    let colleague = project("");
    choose(&colleague, "moved");
    says(&colleague, "output text", 1, "FORMWORK_INSTANCE_KEY");
    let key = fs::read_to_string(home.data().join("instance.key")).expect("a key");
    says(&colleague, &format!("FORMWORK_INSTANCE_KEY={} output text", key.trim()), 0, "text");
}

#[test]
fn a_variable_does_not_give_a_project_an_empty_state() {
    let Some(server) = TestPostgres::shared() else { return };
    let port = ClosedPort::reserve();
    let database =
        naming("database", &format!("postgres://u@{}/d", port.url().trim_start_matches("http://")));
    for (file, is_postgres) in
        [(&database, true), (&database, false), (&naming("server", &port.url()), false)]
    {
        let mut home = project(file);
        let typo = home.path().join("typo.db").display().to_string();
        home.set("FORMWORK_DATABASE_URL", if is_postgres { server.fresh_url() } else { typo });
        let agent = (*file == database).then_some("agent start");
        for line in ["apply --yes", "plan", "inventory stacks"].into_iter().chain(agent) {
            says(&home, line, 1, "has no Formwork state");
        }
        run(&home, "validate").ok();
        says(&home, "init --create-state", 0, "Created an empty state");
        says(&home, "plan", 0, "overrides it");
    }
}
