//! `console`, and the webhook events about stacks.

use crate::common::{Agent, Home};
use serde_json::json;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::time::Duration;

/// A stack with a file, whose time to live is one second.
const SHORT_LIVED: &str = r#"amends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@local/fs.pkl"
import "@local/target.pkl"
forma {
  new formae.Stack { label = "trial"; policies { new formae.TTLPolicy { ttl = 1.s } } }
  new formae.Target { label = "here"; config = new target.Config { root = "ROOT" } }
  new fs.File { label = "data"; path = "data"; content = "kept" }
}
"#;

/// Sends a request as a page of the console would, and returns the whole response.
fn send(address: &str, line: &str, cookie: &str, body: &str) -> String {
    let mut stream = TcpStream::connect(address).expect("it listens");
    let request = format!(
        "{line} HTTP/1.1\r\nhost: {address}\r\norigin: http://{address}\r\ncookie: {cookie}\r\nconnection: close\r\n\
         content-type: application/json\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    );
    stream.write_all(request.as_bytes()).expect("sent");
    let mut response = String::new();
    stream.read_to_string(&mut response).expect("a response");
    response
}

#[test]
fn the_console_opens_without_any_set_up() {
    let mut home = Home::new();
    home.set("FORMWORK_TEST_TICK_MS", "100");
    let refused = home.run(&["console", "--listen", "0.0.0.0:0"]);
    assert!(refused.stderr.contains("must be a loopback address"), "{refused:?}");
    let mut child = home.command(&["console", "--listen", "127.0.0.1:0"]).spawn().expect("it starts");
    let mut stdout = BufReader::new(child.stdout.take().expect("a pipe"));
    let agent = Agent::from(child);
    let mut link = String::new();
    stdout.read_line(&mut link).expect("a line");
    let (address, code) = link.trim().trim_start_matches("http://").split_once("/ui/#code=").expect("a link");

    let page = send(address, "GET /ui/reviews/review_1", "", "");
    assert!(page.contains("\"/ui/") && !page.contains("{{base}}"), "{page}");
    let signed_in = send(address, "POST /api/v1/console/login", "", &json!({ "code": code }).to_string());
    let cookie = signed_in.split("set-cookie: ").nth(1).and_then(|rest| rest.split(';').next());
    let overview = send(address, "GET /api/v1/overview", cookie.expect(&signed_in), "");
    assert!(overview.ends_with(r#"{"stacks":[]}"#), "{overview}");

    // A command runs beside it with its own variables, and the console shows its operation.
    home.write("kb.yaml", "resources:\n  Kb:\n    type: memory\n    properties: { name: kb }\n");
    let broken = [("FORMATION_RESOURCE_TYPES_CONFIG", "missing.json")];
    assert!(home.run_with(&["list-formations"], &broken).stderr.contains("missing.json"));
    home.deploy("notes", "kb.yaml", &[]);
    let overview = send(address, "GET /api/v1/overview", cookie.expect(&signed_in), "");
    assert!(overview.contains("notes"), "{overview}");

    // Looking destroys nothing: only a server runs stack policies.
    let root = home.path().join("root");
    std::fs::create_dir(&root).expect("created");
    home.run(&["project", "init", ".", "--include", "local"]).ok();
    home.write("main.pkl", SHORT_LIVED.replace("ROOT", &root.display().to_string()));
    home.run(&["apply", "--yes"]).ok();
    std::thread::sleep(Duration::from_millis(1500));

    let start = format!("http://{address}/ui/#code=");
    assert!(home.run(&["console"]).ok().stdout.starts_with(&start), "it uses the console that is open");
    let token = std::fs::read_to_string(home.data().join("admin.token")).expect("the token file");
    let laptop = Home::new();
    let url = format!("http://{address}");
    let remote = laptop.run_with(&["console"], &[("FORMWORK_URL", &url), ("FORMWORK_TOKEN", token.trim())]);
    assert!(remote.ok().stdout.starts_with(&start) && !laptop.data().exists());
    home.run(&["agent", "stop"]).ok();
    assert_eq!(agent.ended(), Some(0));
    assert!(root.join("data").exists());
}

#[cfg(feature = "agents")]
#[test]
fn a_deploy_without_an_agent_tells_slack_before_it_exits() {
    use formwork_test_server::{Response, Server};
    let slack = Server::answering(|_| Response::ok("ok"));
    let mut home = Home::new();
    home.set("TOOL_EGRESS_ALLOWED_HOSTS", slack.address().to_string());
    let url = slack.at("/hook");
    home.run(&[
        "create-webhook",
        "--name",
        "chat",
        "--url",
        &url,
        "--events",
        r#"["stacks.*"]"#,
        "--format",
        "slack",
    ])
    .ok();
    home.write("kb.yaml", "resources:\n  Kb:\n    type: memory\n    properties: { name: kb }\n");
    home.deploy("<!channel>", "kb.yaml", &[]);
    let requests = slack.requests();
    assert_eq!(requests.len(), 1);
    let body: serde_json::Value = serde_json::from_slice(&requests[0].body).expect("JSON");
    let text = body["text"].as_str().expect("a text");
    assert!(text.starts_with("Succeeded: apply of &lt;!channel&gt; (1 create), by "), "{text}");
}
