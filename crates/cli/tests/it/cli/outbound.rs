//! Outbound HTTP through the binary: `https:` servers, the proxy variables, and Pkl's timeout.

use crate::common::Home;
use formwork_test_server::{Certificate, Response, Server};
use std::time::{Duration, Instant};

/// Puts TLS in front of the agent's socket, as a reverse proxy would, and writes its certificate to `ca.pem`.
fn tls_in_front(home: &Home) -> Server {
    let certificate = Certificate::for_localhost();
    home.write("ca.pem", certificate.pem());
    let socket = home.data().join("agent.sock");
    Server::raw(Some(&certificate), move |connection| connection.relay_to_socket(&socket))
}

/// Starts a server or proxy that answers every request with `body`.
fn answering(body: &'static str) -> Server {
    Server::answering(move |_| Response::ok(body))
}

fn reading(home: &Home, url: &str) -> [&'static str; 7] {
    home.write("main.pkl", format!("x = read(\"{url}\").text\n"));
    ["pkl", "eval", "--allowed-resources", "http:,prop:", "-x", "x", "main.pkl"]
}

#[test]
fn a_deploy_works_over_https_once_the_certificate_is_trusted() {
    let mut home = Home::new();
    let _agent = home.agent();
    let front = tls_in_front(&home);
    let url = front.url();
    let token = std::fs::read_to_string(home.data().join("admin.token")).expect("the token file");
    home.set("FORMWORK_TOKEN", token.trim());
    home.set("FORMWORK_URL", url);
    let refused = home.run(&["list-memories"]).exits(1);
    assert!(refused.stderr.starts_with(&format!("error: cannot connect to `{url}`")), "{}", refused.stderr);
    assert!(refused.stderr.contains("certificate"), "{}", refused.stderr);

    home.set("SSL_CERT_FILE", "ca.pem");
    home.write("one.yaml", "resources:\n  M: { type: memory, properties: { name: notes } }\n");
    assert_eq!(
        home.json(&["create-formation", "--name", "s", "--template-file", "one.yaml"])["status"],
        "active"
    );
}

#[test]
fn only_a_server_on_another_machine_is_reached_through_the_proxy() {
    let mut home = Home::new();
    let proxy = answering(r#"{"from":"the proxy"}"#);
    home.set("ALL_PROXY", proxy.url());
    let _agent = home.agent();
    assert_eq!(home.json(&["list-memories"])["total"], 0);
    home.set("FORMWORK_TOKEN", "sk_test");
    let from =
        |url: &str| home.run_with(&["list-memories"], &[("FORMWORK_URL", url)]).ok().json()["from"].clone();
    assert_eq!(from(answering(r#"{"from":"loopback"}"#).url()), "loopback");
    assert_eq!(from("http://agent.invalid:5047"), "the proxy");
    // The answer has no version, so the client asks for that too.
    let expected = ["memories", "health"].map(|path| format!("GET http://agent.invalid:5047/api/v1/{path}"));
    assert_eq!(proxy.request_lines(), expected);
}

#[test]
fn pkl_uses_the_proxy_of_its_flag_or_else_of_the_environment() {
    let home = Home::new();
    let [server, variable, flag] = ["direct", "variable", "flag"].map(answering);
    let eval = reading(&home, &server.at("/file"));
    let read = |flags: &[&str], no_proxy: &str| {
        let environment = [("http_proxy", variable.url()), ("NO_PROXY", no_proxy)];
        home.run_with(&[&eval[..], flags].concat(), &environment).ok().stdout
    };
    assert_eq!(read(&[], ""), "variable");
    assert_eq!(read(&[], "127.0.0.1"), "direct");
    assert_eq!(read(&["--http-no-proxy", "127.0.0.1"], ""), "direct");
    assert_eq!(read(&["--http-proxy", &flag.url().replace("://", "://ada:secret@")], "127.0.0.1"), "flag");
}

#[test]
fn the_timeout_of_an_evaluation_ends_a_download() {
    let home = Home::new();
    let silent = Server::silent();
    let eval = reading(&home, &silent.at("/"));
    let began = Instant::now();
    let ran = home.run(&[&eval[..], &["--timeout", "1s"]].concat()).exits(1);
    assert!(ran.stderr.contains("timed out"), "{}", ran.stderr);
    assert!(began.elapsed() < Duration::from_secs(60), "a download's own limit is two minutes");
}

#[test]
fn a_pkl_header_goes_only_to_the_urls_of_its_pattern() {
    let home = Home::new();
    let echoing = Server::answering(|request| Response::ok(request.head.clone()));
    let moved = echoing.at("/moved");
    let redirecting = Server::answering(move |_| Response::redirect(302, &moved));
    let first = redirecting.url();
    let last = echoing.url();
    let line = reading(&home, &format!("{first}/a"));
    let secret = format!("{first}/**=X-Token: secret");
    let public = format!("{last}/**=X-Team: owls");
    let head =
        home.run(&[&line[..], &["--http-header", &secret, "--http-header", &public]].concat()).ok().stdout;
    assert!(head.contains("x-team: owls") && !head.contains("secret"), "{head}");
    let settings = format!(
        "amends \"pkl:settings\"\nhttp {{ headers {{ [\"{last}/**\"] {{ [\"X-Team\"] = \"jays\" }} }} }}\n"
    );
    home.write("settings.pkl", settings);
    let head = home.run(&[&line[..], &["--settings", "settings.pkl"]].concat()).ok().stdout;
    assert!(head.contains("x-team: jays"), "{head}");
    let refused = home.run(&[&line[..], &["--http-header", "**=Host: secret"]].concat()).exits(1).stderr;
    assert!(refused.contains("`host`") && !refused.contains("secret"), "{refused}");
}
