//! The ways to reach a cluster, and the errors when they fail.

use crate::support::{Fixture, assert_fails, context, message};
use base64::Engine as _;
use formwork_core_model::{Json, OperationErrorCode as Code, Secret};
use formwork_plugin::{PluginError, ProgressResult, ResourcePlugin as _, Scope, ScopeRequest};
use serde_json::json;
use std::fs;
use std::path::Path;

impl Fixture {
    fn file(&self, name: &str) -> String {
        fs::read_to_string(self.cluster.directory().join(name)).unwrap()
    }

    /// Authenticates at the endpoint with these members.
    fn endpoint(&self, mut auth: Json) -> Json {
        auth["Type"] = "Endpoint".into();
        for (key, value) in
            [("Endpoint", self.cluster.endpoint()), ("CertificateAuthority", self.file("ca.crt"))]
        {
            auth.as_object_mut().unwrap().entry(key).or_insert(value.into());
        }
        auth
    }

    /// Writes a kubeconfig with a context for each user, of which the first is current.
    fn kubeconfig(&self, file: &Path, users: &Json) {
        let cluster = json!({"server": self.cluster.endpoint(), "certificate-authority": self.cluster.directory().join("ca.crt")});
        let users = users.as_object().unwrap();
        let context = |name| json!({"name": name, "context": {"cluster": "c", "user": name}});
        let config = json!({
            "current-context": users.keys().next(),
            "clusters": [{"name": "c", "cluster": cluster}],
            "users": users.iter().map(|(name, user)| json!({"name": name, "user": user})).collect::<Vec<_>>(),
            "contexts": users.keys().map(context).collect::<Vec<_>>(),
        });
        fs::write(file, config.to_string()).unwrap();
    }

    async fn scope(&self, auth: &Json) -> Result<Scope, PluginError> {
        self.plugin.scope(&context(), ScopeRequest::new(Secret::new(json!({"Auth": auth})))).await
    }

    async fn create_as(&mut self, auth: &Json) -> ProgressResult {
        self.target = json!({"Auth": auth});
        self.start(&self.config_map("a", &json!({}))).await
    }
}

/// A user whose credentials come from a shell script.
fn exec(script: &str, output: &str) -> Json {
    let env = json!([{"name": "OUTPUT", "value": output}]);
    json!({"exec": {"apiVersion": "client.authentication.k8s.io/v1", "command": "sh", "args": ["-c", script], "env": env}})
}

#[tokio::test]
async fn every_way_to_authenticate_leads_to_the_same_scope() {
    let (Some(fixture), Some(other)) = (Fixture::new(34).await, Fixture::new(30).await) else { return };
    let expected = Scope::new(fixture.get("namespace/kube-system")["metadata"]["uid"].as_str().unwrap());
    let token = fixture.cluster.token();
    let directory = tempfile::tempdir().unwrap();
    let certificate = fixture.file("client.crt");
    let key = fixture.file("client.key");
    for (name, text) in [("token", &format!("{token}\n")), ("client.crt", &certificate), ("client.key", &key)]
    {
        fs::write(directory.path().join(name), text).unwrap();
    }
    let printing = |status: Json| {
        let credential = json!({"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential", "status": status});
        exec("printf %s \"$OUTPUT\"", &credential.to_string())
    };
    let users = json!({
        "token": {"token": token},
        "token-file": {"tokenFile": "token"},
        "certificate": {"client-certificate": "client.crt", "client-key": "client.key"},
        "exec-token": printing(json!({"token": token})),
        "exec-expiring": printing(json!({"token": token, "expirationTimestamp": "2000-01-01T00:00:00Z"})),
        "exec-certificate": printing(json!({"clientCertificateData": certificate, "clientKeyData": key})),
    });
    let file = directory.path().join("config");
    fixture.kubeconfig(&file, &users);
    let contexts = users.as_object().unwrap().keys().map(|name| json!({"Kubeconfig": file, "Context": name}));
    let encoded = |text: &str| base64::engine::general_purpose::STANDARD.encode(text);
    let endpoints = [
        json!({"Token": token}),
        json!({"Token": format!("{token}\n"), "CertificateAuthority": encoded(&fixture.file("ca.crt"))}),
        json!({"Token": token, "Endpoint": fixture.cluster.endpoint().strip_prefix("https://")}),
        json!({"ClientCertificate": certificate, "ClientKey": encoded(&key)}),
    ];
    for auth in contexts.chain(endpoints.map(|auth| fixture.endpoint(auth))) {
        assert_eq!(fixture.scope(&auth).await.as_ref(), Ok(&expected), "{auth}");
    }
    let elsewhere = fixture.scope(&other.target["Auth"]).await.unwrap();
    assert!(!elsewhere.is_empty() && elsewhere != expected);
}

#[tokio::test]
async fn a_failure_to_connect_is_certain_and_quotes_no_credential() {
    let (Some(mut fixture), Some(other)) = (Fixture::new(34).await, Fixture::new(30).await) else { return };
    let directory = tempfile::tempdir().unwrap();
    let [file, broken, absent] = ["config", "broken", "absent"].map(|name| directory.path().join(name));
    let users = json!({
        "expired": {"token": "canary"},
        "failing": exec("echo $OUTPUT; echo please log in >&2; exit 3", "canary"),
        "garbled": exec("echo $OUTPUT", "status: [canary"),
    });
    fixture.kubeconfig(&file, &users);
    fs::write(&broken, "kind: Config\nusers: canary\n").unwrap();
    // A connected socket keeps its port from others, and accepts nothing.
    let closed =
        std::net::TcpStream::connect(fixture.cluster.endpoint().trim_start_matches("https://")).unwrap();
    let closed = format!("https://{}", closed.local_addr().unwrap());
    let in_file = |context| json!({"Kubeconfig": file, "Context": context});
    for (auth, code, words) in [
        (
            in_file("expired"),
            Code::AccessDenied,
            "rejected the credentials, which may have expired: Unauthorized",
        ),
        (in_file("failing"), Code::AccessDenied, "failed (exit status: 3): please log in"),
        (in_file("garbled"), Code::AccessDenied, "printed no `ExecCredential`"),
        (in_file("typo"), Code::InvalidRequest, "no context `typo`; it has `expired`, `failing`, `garbled`"),
        (json!({"Kubeconfig": broken}), Code::InvalidRequest, "line 2 is malformed"),
        (json!({"Kubeconfig": absent}), Code::InvalidRequest, "No such file"),
        (json!({"Kubeconfig": "config"}), Code::InvalidRequest, "must be absolute"),
        (json!({"Type": "IKS"}), Code::InvalidRequest, "`IKS` is not supported"),
        (
            fixture.endpoint(json!({"Token": "canary\nline"})),
            Code::AccessDenied,
            "a bearer token cannot have",
        ),
        (fixture.endpoint(json!({"ClientKey": "canary"})), Code::InvalidRequest, "must be PEM"),
        (
            fixture.endpoint(json!({"Endpoint": other.cluster.endpoint()})),
            Code::InvalidRequest,
            "certificate",
        ),
        (fixture.endpoint(json!({"Endpoint": closed})), Code::ServiceUnavailable, "Connection refused"),
    ] {
        let result = fixture.create_as(&auth).await;
        assert_fails(&result, code, words);
        assert!(!message(&result).contains("canary"), "{result:?}");
    }
    // For a delete, `SERVICE_UNAVAILABLE` would mean that it may have happened.
    let deleted = fixture.calls(&"K8S::Core::ConfigMap".into()).delete(&"a/b".into()).await.unwrap_err();
    assert!(deleted.contains("is not available: cannot connect"), "{deleted}");
}

#[tokio::test]
async fn a_changed_kubeconfig_is_read_again() {
    let Some(mut fixture) = Fixture::new(34).await else { return };
    fixture.kubectl("create serviceaccount nobody");
    let token = fixture.kubectl("create token nobody");
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("config");
    let auth = json!({"Kubeconfig": file});
    fixture.kubeconfig(&file, &json!({"nobody": {"token": token}}));
    assert_fails(&fixture.create_as(&auth).await, Code::AccessDenied, "cannot patch resource \"configmaps\"");
    assert_eq!(fixture.scope(&auth).await, Ok(Scope::default()), "an unknown scope is not guessed");
    fixture.kubeconfig(&file, &json!({"admin": {"token": fixture.cluster.token()}}));
    assert_eq!(fixture.create_as(&auth).await.error_code, None);
}
