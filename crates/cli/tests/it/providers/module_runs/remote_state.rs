//! `terraform_remote_state` reads a stack's outputs from a server.

use super::Life;
use crate::common::text;
use formwork_rig::{Program, Project, ProjectServer, Terraform, or_skip};
use serde_json::{Value, json};
use std::fs;
use std::path::Path;

const FORMA: &str = r#"extends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@tflocal/file/file.pkl"
import "@tflocal/tflocal.pkl"

local page = new file.File { label = "page"; filename = "page.txt"; content = "Shop" }

forma {
  new formae.Stack { label = "s" }
  new formae.Target { label = "disk"; config = new tflocal.Config {} }
  page
}

outputs {
  site = new Mapping { ["title"] = page.res.content; ["mixed"] = List(1.5, true, null, List()) }
  password = formae.value("open sesame").opaque
}
"#;

/// The outputs that a root reads from an address; the program's errors if it fails.
fn read(program: &Terraform, address: &str, token: &str) -> Result<Value, String> {
    let root = tempfile::tempdir().expect("a directory");
    let code = json!({
        "data": { "terraform_remote_state": { "s": { "backend": "http", "config": { "address": address, "username": "token" } } } },
        "output": { "all": { "value": "${data.terraform_remote_state.s.outputs}", "sensitive": true } },
    });
    fs::write(root.path().join("main.tf.json"), code.to_string()).expect("written");
    let mut apply = program.command(root.path()).expect("a command");
    let ran = apply
        .args(["apply", "-auto-approve", "-no-color"])
        .env("TF_HTTP_PASSWORD", token)
        .output()
        .expect("it runs");
    if !ran.status.success() {
        return Err(String::from_utf8_lossy(&ran.stderr).into_owned());
    }
    let state = fs::read(root.path().join("terraform.tfstate")).expect("a state");
    Ok(serde_json::from_slice::<Value>(&state).expect("JSON")["outputs"]["all"]["value"].take())
}

#[test]
fn another_root_reads_the_outputs_that_its_key_permits() {
    let Some(life) =
        or_skip(Project::new(Path::new(env!("CARGO_BIN_EXE_formwork")), &["local"], &[])).map(Life)
    else {
        return;
    };
    life.0.declare(FORMA).expect("written");
    life.run(0, "apply --yes");
    let server =
        ProjectServer::start(&mut life.0.command("server start --listen 127.0.0.1:0")).expect("a server");
    let log = server.log();
    let url = log.split_whitespace().find(|word| word.starts_with("http://")).expect("its address");
    let created = |line: String| -> Value {
        serde_json::from_slice(&life.0.command(&line).output().expect("it runs").stdout).expect("JSON")
    };
    let key = |name: &str, actions: &[&str]| {
        let document = json!({ "statement": [{ "effect": "Allow", "action": actions }] });
        let policy = created(format!("create-policy --name {name} --document {document}"));
        text(&created(format!("create-api-key --name {name} --policy-ids [{}]", policy["id"])), "key")
            .to_owned()
    };
    let reader = key("reader", &["stacks:ListStacks", "stacks:PlanStack"]);
    let revealer = key("revealer", &["stacks:ListStacks", "stack-secrets:ReadStackSecrets"]);
    let other = key("other", &["targets:UseTarget"]);
    let site = json!({ "title": "Shop", "mixed": [1.5, true, null, []] });
    let route = "outputs/terraform?stack=s";

    for program in [Program::OpenTofu, Program::Terraform] {
        let Some(program) = or_skip(Terraform::preferring(program)) else { return };
        let get = |route: &str, token: &str| read(&program, &format!("{url}/api/v1/{route}"), token);
        assert_eq!(get(route, &reader), Ok(json!({ "site": site })));
        assert_eq!(get(route, &revealer), Ok(json!({ "site": site, "password": "open sesame" })));
        for (route, token, expected) in [
            (route, other.as_str(), "invalid auth"),
            (route, "mistyped", "requires auth"),
            ("outputs", reader.as_str(), "requires auth"),
            ("outputs/terraform?stack=typo", reader.as_str(), "Unable to find remote state"),
        ] {
            let error = get(route, token).expect_err("it is refused");
            assert!(error.contains(expected), "{route}: {error}");
        }
    }
}
