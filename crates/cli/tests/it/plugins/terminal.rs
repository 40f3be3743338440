//! A plugin has no terminal, so that a credential program cannot stop it by prompting.

use crate::common::{Home, terminal};
use serde_json::json;
use std::process::Command;

#[test]
fn a_credential_program_finds_no_terminal() {
    let home = Home::new();
    let answer = home.path().join("answer");
    let script =
        format!("if (: </dev/tty); then echo open; else echo closed; fi >{}; exit 1", answer.display());
    let login = json!({ "apiVersion": "client.authentication.k8s.io/v1beta1", "command": "sh", "args": ["-c", script] });
    let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let server = format!("https://{}", listener.local_addr().expect("its address"));
    let kubeconfig = json!({
        "current-context": "c",
        "contexts": [{ "name": "c", "context": { "cluster": "c", "user": "c" } }],
        "clusters": [{ "name": "c", "cluster": { "server": server, "insecure-skip-tls-verify": true } }],
        "users": [{ "name": "c", "user": { "exec": login } }],
    });
    home.write("kubeconfig", kubeconfig.to_string());
    let config = json!({ "Auth": { "Type": "Kubeconfig", "Kubeconfig": home.path().join("kubeconfig") } });
    let template = json!({ "resources": {
        "Cluster": { "type": "target", "properties": { "namespace": "K8S", "config": config } },
        "Shop": { "type": "K8S::Core::Namespace", "target": "Cluster", "properties": { "metadata": { "name": "shop" } } },
    } });
    home.write("shop.json", template.to_string());

    let plan = home.command(&["plan", "shop.json", "--stack", "shop"]);
    let (_keyboard, screen) = terminal();
    let mut in_terminal = Command::new("setsid");
    in_terminal.args(["--ctty", "--wait"]).arg(plan.get_program()).args(plan.get_args());
    in_terminal.env_clear().envs(plan.get_envs().filter_map(|(name, value)| Some((name, value?))));
    let output = in_terminal.current_dir(home.path()).stdin(screen).output().expect("it runs");
    assert_eq!(std::fs::read_to_string(answer).ok().as_deref(), Some("closed\n"), "{output:?}");
}
