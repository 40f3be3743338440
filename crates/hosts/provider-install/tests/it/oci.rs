//! A mirror in an OCI registry that has a token service, pages of tags, and its blobs on another host.

use crate::{ARCHIVE, OF_ARCHIVE, OF_FILES, fetch_with};
use formwork_http::{Client, Proxies, Roots};
use formwork_provider_install::{CliConfig, InstallError, Method, Package, Web, platform};
use formwork_test_server::{Certificate, Request, Response, Server};
use serde_json::json;
use sha2::{Digest as _, Sha256};

const REPOSITORY: &str = "/v2/providers/acme/demo";

/// `change` edits each response's text.
fn answer(request: &Request, blobs: &str, change: fn(String) -> String) -> Response {
    let login = request.header("authorization");
    if request.target() == "/token?service=test&scope=repository%3Aproviders%2Facme%2Fdemo%3Apull" {
        // `ada:p%40ss`
        let is_known = login == Some("Basic YWRhOnAlNDBzcw==");
        return if is_known { Response::ok(r#"{"token": "pull"}"#) } else { Response::new(401, "") };
    }
    if login != Some("Bearer pull") {
        let host = request.header("host").unwrap_or_default();
        let challenge =
            format!(r#"Bearer realm="https://{host}/token",service="test",scope="repository:x:pull,push""#);
        return Response::new(401, "").header("www-authenticate", &challenge);
    }
    let blob = format!("sha256:{}", &OF_ARCHIVE[3..]);
    let manifest =
        json!({"layers": [{"mediaType": "text/plain"}, {"mediaType": "archive/zip", "digest": blob}]})
            .to_string();
    let digest = format!("sha256:{}", formwork_secret::hex(&Sha256::digest(&manifest)));
    let entry = |platform: &str| {
        let (os, architecture) = platform.split_once('_').unwrap_or_default();
        let kind = "application/vnd.opentofu.provider-target";
        json!({"artifactType": kind, "digest": digest, "platform": {"os": os, "architecture": architecture}})
    };
    let manifests = [entry("plan9_mips"), entry(&platform())];
    let index =
        json!({"artifactType": "application/vnd.opentofu.provider", "manifests": manifests}).to_string();
    let accepts = |kind: &str| request.header("accept").is_some_and(|accept| accept.contains(kind));
    match request.target().strip_prefix(REPOSITORY).unwrap_or_default() {
        "/tags/list" => Response::ok(r#"{"tags": ["1.0.0", "latest"]}"#)
            .header("link", &format!(r#"<{REPOSITORY}/tags/list?last=latest>; rel="next""#)),
        "/tags/list?last=latest" => Response::ok(r#"{"tags": ["1.2.0_b7"]}"#),
        "/manifests/1.2.0_b7" if accepts("image.index") => Response::ok(change(index)),
        path if path == format!("/manifests/{digest}") && accepts("image.manifest") => {
            Response::ok(change(manifest))
        }
        path if path == format!("/blobs/{blob}") => Response::redirect(307, blobs),
        _ => Response::new(404, ""),
    }
}

async fn install(
    password: &str,
    archive: &'static [u8],
    change: fn(String) -> String,
) -> Result<Package, InstallError> {
    let certificate = Certificate::for_localhost();
    let directory = tempfile::tempdir().expect("a directory");
    let blobs = Server::answering_tls(&certificate, move |_| Response::ok(archive));
    let url = blobs.at("/blob");
    let registry = Server::answering_tls(&certificate, move |request| answer(request, &url, change));
    let host = registry.url().trim_start_matches("https://");
    let file = directory.path().join("tofurc");
    let authority = directory.path().join("ca.pem");
    let text = format!(
        "oci_credentials \"{host}/providers\" {{\nusername = \"ada\"\npassword = \"{password}\"\n}}\n\
         provider_installation {{\noci_mirror {{\nrepository_template = \"{host}/providers/${{namespace}}/${{type}}\"\n}}\n}}"
    );
    std::fs::write(&file, text).expect("written");
    std::fs::write(&authority, certificate.pem()).expect("written");
    let config = CliConfig::read(&file)?;
    let Some(Method::Mirror(source)) = config.methods(&"acme/demo".parse()?).pop() else {
        unreachable!("the file has a mirror")
    };
    let client = Client::new(Proxies::default(), Roots::read_one(&authority).expect("a certificate"));
    let fetched = fetch_with(&Web { client, oci_logins: config.oci_logins, ..Web::default() }, source).await;
    assert!(blobs.requests().iter().all(|request| request.header("authorization").is_none()));
    fetched
}

#[tokio::test]
async fn the_newest_tag_is_installed_with_the_users_login() {
    let package = install("p%40ss", ARCHIVE, |document| document).await.expect("fetched");
    assert_eq!(Vec::from_iter(&package.hashes), [OF_FILES, OF_ARCHIVE]);
    let error = install("canary", ARCHIVE, |document| document).await.expect_err("denied").to_string();
    assert!(error.contains("denies access to `localhost:") && !error.contains("canary"), "{error}");
}

#[tokio::test]
async fn only_a_providers_package_that_has_its_digests_is_installed() {
    for (fetched, words) in [
        (install("p%40ss", b"other", |document| document).await, "but the mirror has"),
        (install("p%40ss", ARCHIVE, |document| document + " ").await, "does not have its digest"),
        (
            install("p%40ss", ARCHIVE, |document| document.replace("opentofu", "cncf")).await,
            "is not an index",
        ),
        (
            install("p%40ss", ARCHIVE, |document| document.replace(r#""os":""#, r#""os":"x"#)).await,
            "exactly one package",
        ),
    ] {
        let error = fetched.expect_err(words).to_string();
        assert!(error.contains(words), "{error}");
    }
}
