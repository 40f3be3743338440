//! A mutating admission webhook on loopback. It adds a sidecar and a label to Deployments, and rewrites their image.

use super::{Project, container};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_test_server::{Certificate, Request, Response, Server};
use serde_json::{Value, json};

/// Serves the webhook for the project's namespace only.
pub(super) fn install(project: &Project) -> Server {
    let file = |name: &str| std::fs::read_to_string(project.cluster.directory().join(name)).unwrap();
    let server =
        Server::answering_tls(&Certificate::from_pem(&file("server.crt"), &file("server.key")), answer);
    let client =
        json!({"url": format!("https://{}", server.address()), "caBundle": STANDARD.encode(file("ca.crt"))});
    let rule = json!({"apiGroups": ["apps"], "apiVersions": ["v1"], "operations": ["CREATE", "UPDATE"], "resources": ["deployments"]});
    let configuration = json!({
        "apiVersion": "admissionregistration.k8s.io/v1", "kind": "MutatingWebhookConfiguration",
        "metadata": {"name": project.namespace},
        "webhooks": [{
            "name": "inject.example.com", "admissionReviewVersions": ["v1"], "sideEffects": "None", "timeoutSeconds": 30,
            "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": project.namespace}},
            "clientConfig": client, "rules": [rule],
        }],
    });
    project.cluster.kubectl_on("create", &configuration.to_string()).unwrap();
    server
}

fn answer(received: &Request) -> Response {
    let review: Value = serde_json::from_slice(&received.body).unwrap();
    let request = &review["request"];
    let patch = STANDARD.encode(mutations(&request["object"]).to_string());
    let response = json!({"uid": request["uid"], "allowed": true, "patchType": "JSONPatch", "patch": patch});
    let body =
        json!({"apiVersion": review["apiVersion"], "kind": review["kind"], "response": response}).to_string();
    Response::json(body)
}

fn mutations(deployment: &Value) -> Value {
    let containers = "/spec/template/spec/containers";
    let image = container(deployment)["image"].as_str().unwrap().trim_start_matches("mirror/");
    let mut patch = vec![
        json!({"op": "add", "path": "/metadata/labels", "value": {"injected": "true"}}),
        json!({"op": "add", "path": format!("{containers}/0/image"), "value": format!("mirror/{image}")}),
    ];
    if deployment.pointer(&format!("{containers}/1")).is_none() {
        patch.push(json!({"op": "add", "path": format!("{containers}/-"), "value": {"name": "sidecar", "image": "proxy"}}));
    }
    patch.into()
}
