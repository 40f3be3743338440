//! Writes a forma as Pkl, for the seeds that use the command line.

use crate::forma::{DIRECTORY, FILE, Forma, PASSWORD, PROVIDER_FILE, ROLE, SQL_DATABASE, SQL_SCHEMA};
use serde_json::Value;

const HEAD: &str = r#"amends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@local/fs.pkl"
import "@local/random.pkl"
import "@local/target.pkl" as localTarget
import "@postgres/database.pkl" as sql
import "@postgres/postgres.pkl"
import "@postgres/server.pkl"
import "@tflocal/data_source/file.pkl" as data
import "@tflocal/file/file.pkl"
import "@tflocal/tflocal.pkl"
"#;

pub(crate) fn source(forma: &Forma) -> String {
    let known = forma
        .known_targets()
        .into_iter()
        .map(|label| format!("new formae.TargetResolvable {{ label = {label} }}"));
    let lines: Vec<String> = (forma.policies.iter().map(policy))
        .chain(forma.stacks.iter().map(stack))
        .chain(forma.targets.iter().map(target))
        .chain(known)
        .chain(forma.resources.iter().map(resource))
        .collect();
    format!("{HEAD}\nforma {{\n  {}\n}}\n", lines.join("\n  "))
}

/// The members of an object that have these keys, as assignments.
fn members(object: &Value, keys: &[&str]) -> Vec<String> {
    let present = keys.iter().filter(|key| !object[**key].is_null());
    present.map(|key| assignment(key, &object[*key])).collect()
}

/// All members of an object but its `Type`.
fn all_members(object: &Value) -> Vec<String> {
    let entries = object.as_object().into_iter().flatten().filter(|(key, _)| *key != "Type");
    entries.map(|(key, member)| assignment(key, member)).collect()
}

fn assignment(key: &str, member: &Value) -> String {
    let (first, rest) = key.trim_start_matches('$').split_at(1);
    format!("{}{rest} = {}", first.to_lowercase(), value(member))
}

fn block(head: &str, members: &[String]) -> String {
    format!("{head} {{ {} }}", members.join("; "))
}

fn value(value: &Value) -> String {
    if value["$res"] == true {
        block(
            "new formae.Resolvable",
            &members(value, &["$label", "$type", "$stack", "$property", "$visibility"]),
        )
    } else if value["$embed"] == true {
        let text = value["$template"].to_string().replace(r"\u001e", r"\u{1e}").replace(r"\u001f", r"\u{1f}");
        format!("formae.embed({text})")
    } else if value["$hashed"] == true {
        r#"formae.value("").opaque.hashed"#.to_owned()
    } else {
        value.get("$value").unwrap_or(value).to_string()
    }
}

fn policy(policy: &Value) -> String {
    let mut body = members(policy, &["Label", "OnDependents"]);
    if let Some(label) = policy["$ref"].as_str().and_then(|uri| uri.strip_prefix("policy://")) {
        format!("new formae.PolicyResolvable {{ label = \"{label}\" }}")
    } else if policy["Type"] == "ttl" {
        body.push(format!("ttl = {}.s", policy["TTLSeconds"]));
        block("new formae.TTLPolicy", &body)
    } else {
        format!("new formae.AutoReconcilePolicy {{ interval = {}.s }}", policy["IntervalSeconds"])
    }
}

fn stack(stack: &Value) -> String {
    let mut body = members(stack, &["Label", "Alias", "Description"]);
    body.extend(
        stack["Policies"]
            .as_array()
            .map(|all| block("policies", &all.iter().map(policy).collect::<Vec<_>>())),
    );
    body.extend(stack.get("Outputs").map(|outputs| block("outputs", &all_members(outputs))));
    block("new formae.Stack", &body)
}

fn target(target: &Value) -> String {
    let module = match target["Namespace"].as_str() {
        Some("LOCAL") => "localTarget",
        Some("POSTGRES") => "postgres",
        _ => "tflocal",
    };
    let mut body = members(target, &["Label", "Discoverable"]);
    body.push(block(&format!("config = new {module}.Config"), &all_members(&target["Config"])));
    block("new formae.Target", &body)
}

fn resource(resource: &Value) -> String {
    let class = match resource["Type"].as_str() {
        Some(FILE) => "fs.File",
        Some(PASSWORD) => "random.Password",
        Some(DIRECTORY) => "fs.Directory",
        Some(SQL_DATABASE) => "server.Database",
        Some(SQL_SCHEMA) => "sql.Schema",
        Some(ROLE) => "server.Role",
        Some(PROVIDER_FILE) => "file.File",
        _ => "data.File",
    };
    let mut body = members(resource, &["Label", "Alias"]);
    body.push(format!("stack = new formae.StackResolvable {{ label = {} }}", resource["Stack"]));
    body.push(format!("target = new formae.TargetResolvable {{ label = {} }}", resource["Target"]));
    body.extend(resource.get("ImportId").map(|id| format!("formwork {{ importId = {id} }}")));
    body.extend(all_members(&resource["Properties"]));
    block(&format!("new {class}"), &body)
}
