//! Clusters that kubectl reaches: through proxies, with unusual certificates, and while they throttle.

use crate::support::{Fixture, assert_fails, context};
use formwork_core_model::{Json, OperationErrorCode as Code, Secret};
use formwork_plugin::{
    CreateRequest, DeleteRequest, PluginError, ReadRequest, ResourcePlugin as _, Scope, ScopeRequest,
};
use formwork_plugin_kubernetes::KubernetesPlugin;
use formwork_rig::has_programs;
use formwork_test_server::{Connection, Response, Server};
use serde_json::json;
use std::io::{self, Read as _};
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

const CONFIG_MAP: &str = "K8S::Core::ConfigMap";

/// Writes a kubeconfig with these members of its cluster and its user, and returns its target.
fn kubeconfig(fixture: &Fixture, directory: &Path, mut cluster: Json, user: &Json) -> Json {
    let authority = json!(fixture.cluster.directory().join("ca.crt"));
    cluster.as_object_mut().unwrap().entry("certificate-authority").or_insert(authority);
    cluster["server"] = fixture.cluster.endpoint().into();
    let config = json!({
        "current-context": "c",
        "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}],
        "clusters": [{"name": "c", "cluster": cluster}],
        "users": [{"name": "u", "user": user}],
    });
    let file = directory.join("config");
    std::fs::write(&file, config.to_string()).unwrap();
    json!({"Auth": {"Kubeconfig": file}})
}

/// The scope that a new plugin finds with such a kubeconfig.
async fn scope(fixture: &Fixture, cluster: Json, user: &Json) -> Result<Scope, PluginError> {
    let directory = tempfile::tempdir().unwrap();
    let target = Secret::new(kubeconfig(fixture, directory.path(), cluster, user));
    KubernetesPlugin::new().scope(&context(), ScopeRequest::new(target)).await
}

fn admin(fixture: &Fixture) -> Json {
    json!({"token": fixture.cluster.token()})
}

#[tokio::test]
async fn a_credential_program_runs_once_for_all_calls() {
    let Some(mut fixture) = Fixture::new(34).await else { return };
    let directory = tempfile::tempdir().unwrap();
    let log = directory.path().join("log");
    let status = json!({"token": fixture.cluster.token(), "expirationTimestamp": "2999-01-01T00:00:00Z"});
    let script = format!(
        "echo \"$KUBERNETES_EXEC_INFO\" >> '{}'; echo '{}'",
        log.display(),
        json!({"status": status})
    );
    let version = "client.authentication.k8s.io/v1";
    let exec =
        json!({"apiVersion": version, "command": "sh", "args": ["-c", script], "provideClusterInfo": true});
    fixture.target = kubeconfig(&fixture, directory.path(), json!({}), &json!({"exec": exec}));
    for name in ["a", "b"] {
        fixture.create(&fixture.config_map(name, &json!({}))).await;
    }
    let info: Json = serde_json::from_str(&std::fs::read_to_string(log).unwrap()).expect("it ran once");
    assert_eq!(info["spec"]["cluster"]["server"], fixture.cluster.endpoint());
    assert_eq!((&info["apiVersion"], &info["spec"]["interactive"]), (&json!(version), &json!(false)));
}

#[tokio::test]
async fn a_version_1_client_certificate_is_accepted_but_not_with_another_key() {
    if !has_programs(&["openssl"]) {
        return;
    }
    let Some(fixture) = Fixture::new(34).await else { return };
    let directory = tempfile::tempdir().unwrap();
    let own = fixture.cluster.directory();
    let script = "openssl req -new -key \"$0/client.key\" -subj /O=system:masters/CN=old -out request \
        && { openssl req -in request -x509v1 -CA \"$0/ca.crt\" -CAkey \"$0/ca.key\" -days 1 -out old.crt \
        || openssl x509 -req -in request -CA \"$0/ca.crt\" -CAkey \"$0/ca.key\" -set_serial 7 -days 1 -out old.crt; } \
        && openssl x509 -in old.crt -noout -text";
    let made =
        Command::new("sh").args(["-c", script]).arg(own).current_dir(directory.path()).output().unwrap();
    assert!(String::from_utf8_lossy(&made.stdout).contains("Version: 1 "), "{made:?}");
    let old =
        json!({"client-certificate": directory.path().join("old.crt"), "client-key": own.join("client.key")});
    assert!(!scope(&fixture, json!({}), &old).await.unwrap().is_empty());
    let mixed = json!({"client-certificate": own.join("client.crt"), "client-key": own.join("server.key")});
    let error = scope(&fixture, json!({}), &mixed).await.unwrap_err().to_string();
    assert!(error.contains("the key belongs to another certificate"), "{error}");
}

#[tokio::test]
async fn the_servers_own_certificate_may_be_the_authority() {
    let Some(fixture) = Fixture::new(34).await else { return };
    let [server, other] = ["server.crt", "client.crt"].map(|name| fixture.cluster.directory().join(name));
    for (cluster, is_trusted) in [
        (json!({"certificate-authority": server}), true),
        (json!({"certificate-authority": server, "tls-server-name": "other.invalid"}), false),
        (json!({"certificate-authority": other}), false),
        (json!({"certificate-authority": null, "insecure-skip-tls-verify": true}), true),
    ] {
        let error =
            scope(&fixture, cluster.clone(), &admin(&fixture)).await.err().map(|error| error.to_string());
        assert_eq!(
            error.as_ref().map(|message| message.contains("certificate")),
            (!is_trusted).then_some(true),
            "{cluster} {error:?}"
        );
    }
}

/// The server's side of RFC 1928 for an address of loopback, with the login of RFC 1929.
fn socks(connection: &mut Connection<'_>) -> io::Result<()> {
    let mut exchange = |length: usize, answer: &[u8]| {
        let mut bytes = vec![0; length];
        connection.read_exact(&mut bytes)?;
        connection.send(answer).map(|()| bytes)
    };
    assert_eq!(exchange(3, &[5, 2])?, [5, 1, 2]);
    assert_eq!(exchange(9, &[1, 0])?, b"\x01\x03ada\x03p@w");
    let request = exchange(10, &[5, 0, 0, 1, 0, 0, 0, 0, 0, 0])?;
    connection.relay_to_port(u16::from_be_bytes([request[8], request[9]]))
}

fn tunnel(connection: &mut Connection<'_>) -> io::Result<()> {
    let request = connection.request()?;
    if request.header("proxy-authorization") != Some("Basic YWRhOnBAdw==") {
        return connection.respond(&Response::new(407, ""));
    }
    connection.send(b"HTTP/1.1 200 OK\r\n\r\n")?;
    connection.relay_to_port(request.target().rsplit(':').next().unwrap().parse().unwrap())
}

#[tokio::test]
async fn a_cluster_is_reached_through_its_proxy() {
    let Some(fixture) = Fixture::new(34).await else { return };
    let socks = Server::raw(None, socks);
    let tunnel = Server::raw(None, tunnel);
    for (scheme, proxy) in [("socks5", &socks), ("http", &tunnel)] {
        let cluster = json!({"proxy-url": format!("{scheme}://ada:p%40w@{}", proxy.address())});
        assert!(!scope(&fixture, cluster, &admin(&fixture)).await.unwrap().is_empty(), "{scheme}");
        assert_eq!(proxy.connections(), 1, "{scheme}");
    }
    let cluster = json!({"proxy-url": format!("http://ada:canary@{}", tunnel.address())});
    let error = scope(&fixture, cluster, &admin(&fixture)).await.unwrap_err().to_string();
    assert!(
        error.contains(&format!("the proxy at {} failed", tunnel.address())) && !error.contains("canary"),
        "{error}"
    );
}

/// The response of API Priority and Fairness.
fn throttled(seconds: &str) -> Response {
    Response::new(429, "Too many requests, please try again later.\n").header("retry-after", seconds)
}

fn target_at(server: &Server) -> Secret<Json> {
    Secret::new(json!({"Auth": {"Type": "Endpoint", "Endpoint": server.url()}}))
}

#[tokio::test]
async fn a_throttled_read_waits_as_long_as_the_server_asks() {
    let object =
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "b", "namespace": "a"}});
    let server = Server::scripted(vec![throttled("1"), Response::json(object.to_string())]);
    let request = ReadRequest {
        resource_type: CONFIG_MAP.into(),
        native_id: "a/b".into(),
        target_config: target_at(&server),
        redact_sensitive: true,
        prior_properties: None,
    };
    let began = Instant::now();
    assert_eq!(KubernetesPlugin::new().read(&context(), request).await.unwrap().error_code, None);
    assert!(began.elapsed() >= Duration::from_secs(1) && server.requests().len() == 2);
}

#[tokio::test]
async fn a_throttled_write_hands_its_wait_to_the_engine() {
    // The wait is longer than the call may take, so no read before the write can sit it out.
    let server = Server::answering(|_| throttled("300"));
    let plugin = KubernetesPlugin::new();
    let object =
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "b", "namespace": "a"}});
    let create = CreateRequest {
        resource_type: CONFIG_MAP.into(),
        properties: Secret::new(object),
        target_config: target_at(&server),
        secret_paths: Vec::new(),
    };
    let delete = DeleteRequest {
        resource_type: CONFIG_MAP.into(),
        native_id: "a/b".into(),
        target_config: target_at(&server),
    };
    for result in
        [plugin.create(&context(), create).await.unwrap(), plugin.delete(&context(), delete).await.unwrap()]
    {
        assert_fails(&result, Code::Throttling, "Too many requests");
        let advice = json!({"no_effect": true, "max_attempts": 16, "retry_after_seconds": 300});
        assert_eq!(result.failure_meta, Some(advice));
    }
    assert_eq!(server.requests().len(), 2);
}
