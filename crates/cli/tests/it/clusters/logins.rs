//! Credential programs, which choose an account by the user's variables.

use super::Project;
use formwork_test_server::{Response, Server};
use serde_json::json;
use std::os::unix::fs::PermissionsExt as _;

#[test]
fn the_program_of_a_cloud_gets_the_users_variables_and_directory_but_none_of_formworks() {
    let Some(project) = Project::new(34) else { return };
    let home = &project.home;
    let cluster = project.cluster;
    // As `aws eks get-token` does, it prints the token of the profile.
    home.write(
        "aws",
        r#"#!/bin/sh
echo "$* $(env | grep -c -e ^FORMWORK_ -e ^JWT_SECRET)" >> calls
[ -n "$AWS_PROFILE" ] || { echo Unable to locate credentials >&2; exit 253; }
printf '{"kind": "ExecCredential", "status": {"token": "%s"}}' "$(cat "$AWS_PROFILE.token")"
"#,
    );
    std::fs::set_permissions(home.path().join("aws"), std::fs::Permissions::from_mode(0o755)).unwrap();
    home.write("prod.token", cluster.token());
    let authority = std::fs::read_to_string(cluster.directory().join("ca.crt")).unwrap();
    let auth = format!(
        r#"; auth = new k8s.EKSAuth {{ endpoint = "{}"; certificateAuthority = {authority:?}; clusterName = "web"; region = "eu-west-1" }}"#,
        cluster.endpoint()
    );
    project.declare_all(&format!("{}\n{MAP}", project.target("cluster", &auth)));
    let path = format!("{}:/usr/bin:/bin", home.path().display());
    let failed = home.run_with(&["apply", "--yes"], &[("PATH", &path)]).exits(1).stderr;
    assert!(failed.contains("Unable to locate credentials"), "{failed}");

    home.write("calls", "");
    let variables = [
        ("PATH", path.as_str()),
        ("AWS_PROFILE", "prod"),
        ("JWT_SECRET", "0123456789abcdef0123456789abcdef"),
    ];
    home.run_with(&["apply", "--yes"], &variables).ok();
    assert_eq!(project.get("configmap/a")["metadata"]["name"], "a");
    let calls = std::fs::read_to_string(home.path().join("calls")).unwrap();
    assert_eq!(calls, "eks get-token --output=json --cluster-name=web --region=eu-west-1 0\n");
}

const MAP: &str = r#"new ConfigMap.ConfigMap { label = "a"; metadata { name = "a"; namespace = "<NS>" } }"#;

#[test]
fn kubectl_renews_and_saves_an_expired_oidc_token() {
    let Some(project) = Project::new(34) else { return };
    let home = &project.home;
    let cluster = project.cluster;
    let grant =
        json!({"access_token": "a", "id_token": cluster.token(), "refresh_token": "rotated"}).to_string();
    let issuer = Server::answering(move |request| {
        let discovery =
            json!({"token_endpoint": format!("http://{}/token", request.header("host").unwrap())});
        Response::json(if request.target() == "/token" { grant.clone() } else { discovery.to_string() })
    });
    // The token's claims are `{"exp":1}`.
    let config = json!({
        "idp-issuer-url": issuer.url(), "client-id": "c", "id-token": "e30.eyJleHAiOjF9.x", "refresh-token": "first",
    });
    let server =
        json!({"server": cluster.endpoint(), "certificate-authority": cluster.directory().join("ca.crt")});
    let kubeconfig = json!({
        "current-context": "c",
        "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}],
        "clusters": [{"name": "c", "cluster": server}],
        "users": [{"name": "u", "user": {"auth-provider": {"name": "oidc", "config": config}}}],
    });
    home.write("oidc", kubeconfig.to_string());
    let file = home.path().join("oidc");
    let auth = format!(r#"; auth = new k8s.KubeconfigAuth {{ kubeconfig = "{}" }}"#, file.display());
    project.declare_all(&format!("{}\n{MAP}", project.target("cluster", &auth)));
    let failed = home.run_with(&["apply", "--yes"], &[("PATH", "/nowhere")]).exits(1).stderr;
    assert!(failed.contains("has expired, and kubectl"), "{failed}");

    let kubectl = std::path::PathBuf::from(cluster.kubectl_command().get_program());
    home.run_with(&["apply", "--yes"], &[("PATH", kubectl.parent().unwrap().to_str().unwrap())]).ok();
    assert_eq!(project.get("configmap/a")["metadata"]["name"], "a");
    assert!(std::fs::read_to_string(file).unwrap().contains("rotated"));
}

#[test]
fn an_ovh_cluster_gets_its_credentials_from_the_clouds_api() {
    let Some(project) = Project::new(34) else { return };
    let cluster = project.cluster;
    let content = json!({"users": [{"name": "admin", "user": {"token": cluster.token()}}]}).to_string();
    let api = Server::answering(move |request| {
        let is_right = request.line() == "POST /cloud/project/shop/kube/web/kubeconfig"
            && request.header("authorization") == Some("Bearer own");
        if is_right {
            Response::json(json!({"content": content}).to_string())
        } else {
            Response::new(403, "")
        }
    });
    let authority = std::fs::read_to_string(cluster.directory().join("ca.crt")).unwrap();
    let auth = format!(
        r#"; auth = new k8s.OVHAuth {{ endpoint = "{}"; certificateAuthority = {authority:?}; serviceName = "shop"; clusterId = "web" }}"#,
        cluster.endpoint()
    );
    project.declare_all(&format!("{}\n{MAP}", project.target("cluster", &auth)));
    let apply = |token| {
        project
            .home
            .run_with(&["apply", "--yes"], &[("OVH_ENDPOINT", api.url()), ("OVH_ACCESS_TOKEN", token)])
    };
    let failed = apply("canary").exits(1).stderr;
    assert!(failed.contains("403 Forbidden") && !failed.contains("canary"), "{failed}");
    apply("own").ok();
    assert_eq!(project.get("configmap/a")["metadata"]["name"], "a");
}
