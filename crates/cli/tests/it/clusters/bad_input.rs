//! Each mistake is one error, with its line and the server's words. None leaves an unknown outcome.

use super::{Project, assert_shows, config_map, deployment};
use crate::common::Ran;
use serde_json::Value;

#[track_caller]
fn assert_one_error(ran: &Ran, line: &str, words: &str) {
    assert_shows(ran, &["exit 1", line, words]);
    let errors = ran
        .stderr
        .lines()
        .filter(|line| line.starts_with("error") || line.contains("ERROR") || line.starts_with('✗'));
    assert_eq!(errors.count(), 1, "{}", ran.stderr);
    assert!(!ran.stderr.contains("not known") && !ran.stderr.contains("UNKNOWN"), "{}", ran.stderr);
}

#[test]
fn what_the_server_rejects_fails_the_plan() {
    let Some(project) = Project::new(34) else { return };
    let valid = config_map("valid", "");
    let port = deployment("", "", "image = \"web:1\"\nports { new { containerPort = 70000 } }");
    let typo = r#"new CustomResource.CustomResource {
  label = "lease"; apiVersion = "coordination.k8s.io/v1"; kind = "Lease"
  metadata { name = "a"; namespace = "<NS>" }
  spec { holderIdentty = "a" }
}"#;
    let namespace =
        r#"local ns = new Namespace.Namespace { label = "ns"; metadata { name = "<NS>-new" } }; ns"#;
    let in_new = |name| format!("{namespace}\n{}", port.replace("namespace = \"<NS>\"", name));
    for (resource, line, words) in [
        (in_new("namespace = ns.res.name"), "70000", "must be between 1 and 65535"),
        (in_new("namespace = \"<NS>-new\""), "70000", "must be between 1 and 65535"),
        (port.clone(), "70000", "must be between 1 and 65535"),
        (typo.to_owned(), "holderIdentty", "field not declared in schema"),
        (config_map("lost", "").replace("<NS>", "nowhere"), "nowhere", "namespaces \"nowhere\" not found"),
    ] {
        project.declare(&format!("{valid}\n{resource}"));
        assert_one_error(&project.apply(), &project.line_of(line), words);
    }
    assert_eq!(project.get("configmap/valid"), Value::Null);
}

#[test]
fn a_target_that_cannot_be_used_is_one_error() {
    let Some(project) = Project::new(34) else { return };
    let cluster = project.cluster;
    let authority = std::fs::read_to_string(cluster.directory().join("ca.crt")).unwrap();
    project.kubectl("create serviceaccount nobody");
    let nobody = project.kubectl("create token nobody");
    // A connected socket keeps its port from others, and accepts nothing.
    let closed = std::net::TcpStream::connect(cluster.endpoint().trim_start_matches("https://")).unwrap();
    let closed = format!("https://{}", closed.local_addr().unwrap());
    for (endpoint, token, names, words) in [
        (cluster.endpoint(), "expired-token", &["a", "b"][..], "Unauthorized"),
        (cluster.endpoint(), &nobody, &["a"], "cannot patch resource \"configmaps\""),
        (closed, cluster.token(), &["a"], "Connection refused"),
    ] {
        let auth = format!(
            r#"; auth = new k8s.EndpointAuth {{
  endpoint = "{endpoint}"; certificateAuthority = {authority:?}; token = formae.value("{token}").opaque
}}"#
        );
        let resources: Vec<String> = names.iter().map(|name| config_map(name, "")).collect();
        project.declare_all(&format!("{}\n{}", project.target("cluster", &auth), resources.join("\n")));
        let ran = project.apply();
        assert_one_error(&ran, &project.line_of("label = \"a\""), words);
        assert!(!ran.shown().contains(token), "{}", ran.shown());
    }
    // Nothing is left to resolve, and other credentials do not replace the target.
    project.declare(&config_map("a", ""));
    project.apply().ok();
}
