//! Registries and network mirrors.

use crate::{ARCHIVE, OF_ARCHIVE, OF_FILES, failure, fetch, find, locked};
use formwork_provider_install::{Source, Sources, Trust, Web, platform};
use formwork_secret::Secret;
use formwork_test_server::{Response, Server};
use serde_json::{Value, json};
use std::collections::BTreeMap;

const SUMS: &str = include_str!("../fixtures/SHA256SUMS");
const KEY: &str = include_str!("../fixtures/current.asc");
const EXPIRED_KEY: &str = include_str!("../fixtures/expired.asc");

pub(crate) type Files = BTreeMap<String, Vec<u8>>;

pub(crate) fn serve(files: Files) -> Server {
    Server::answering(move |request| answer(&files, request.target()))
}

pub(crate) fn answer(files: &Files, path: &str) -> Response {
    files.get(path).map_or_else(|| Response::new(404, ""), |file| Response::ok(file.clone()))
}

/// A registry with one usable version, whose release document and files are changed by `change`.
fn registry(change: impl FnOnce(&mut Value, &mut Files)) -> Server {
    serve(registry_files(change))
}

pub(crate) fn registry_files(change: impl FnOnce(&mut Value, &mut Files)) -> Files {
    let mut release = json!({
        "filename": format!("terraform-provider-demo_1.2.0_{}.zip", platform()),
        "download_url": "/files/demo.zip",
        "shasum": &OF_ARCHIVE[3..],
        "shasums_url": "/files/sums",
        "shasums_signature_url": "/files/sums.sig",
        "signing_keys": { "gpg_public_keys": [{ "ascii_armor": EXPIRED_KEY }, { "ascii_armor": KEY }] },
    });
    let versions = json!({ "versions": [
        { "version": "1.2.0", "protocols": ["5.0"] },
        { "version": "1.3.0", "protocols": ["7.0"] },
        { "version": "1.4.0", "platforms": [{ "os": "plan9", "arch": "mips" }] },
    ] });
    let mut files = Files::from([
        ("/.well-known/terraform.json".into(), br#"{"providers.v1": "/v1/providers"}"#.into()),
        ("/v1/providers/acme/demo/versions".into(), versions.to_string().into()),
        ("/files/demo.zip".into(), ARCHIVE.into()),
        ("/files/sums".into(), SUMS.into()),
        ("/files/sums.sig".into(), include_bytes!("../fixtures/current.sig").into()),
    ]);
    change(&mut release, &mut files);
    let path = format!("/v1/providers/acme/demo/1.2.0/download/{}", platform().replace('_', "/"));
    files.entry(path).or_insert_with(|| release.to_string().into());
    files
}

pub(crate) fn source(registry: &Server) -> Source {
    Source::Registry(registry.url().parse().expect("a URL"))
}

#[tokio::test]
async fn a_signed_release_gives_the_checksums_of_all_platforms() {
    let package = fetch(source(&registry(|_, _| {})), &Trust::default()).await.expect("fetched");
    assert_eq!(
        (package.signed_by.as_deref(), package.is_key_expired),
        (Some("B5C7FD7C02A6452D876B792493D07E2B69F45A12"), false)
    );
    let windows = format!("zh:{}", "a".repeat(64));
    assert_eq!(package.hashes, [OF_FILES, OF_ARCHIVE, &windows].map(str::to_owned).into());
    let error = failure(source(&registry(|_, _| {})), &locked(&windows)).await;
    assert!(
        error.contains("is not in `formwork.lock`"),
        "another platform's checksum proves nothing: {error}"
    );
}

#[tokio::test]
async fn an_expired_key_is_reported_and_accepted() {
    let signature = include_bytes!("../fixtures/expired.sig");
    let server = registry(|_, files| _ = files.insert("/files/sums.sig".into(), signature.into()));
    let source = source(&server);
    assert!(fetch(source, &Trust::default()).await.expect("fetched").is_key_expired);
}

/// A registry with this key and this file of signatures.
fn signed(key: &str, signatures: &[u8]) -> Server {
    registry(|release, files| {
        release["signing_keys"]["gpg_public_keys"] = json!([{ "ascii_armor": key }]);
        files.insert("/files/sums.sig".into(), signatures.into());
    })
}

#[tokio::test]
async fn any_signature_of_a_file_counts_and_so_does_either_form_on_secp256k1() {
    let secp256k1: &[u8] = include_bytes!("../fixtures/secp256k1.sig");
    let both = [secp256k1, include_bytes!("../fixtures/current.sig")].concat();
    for (key, start) in [(KEY, "B5C7FD7C"), (include_str!("../fixtures/secp256k1.asc"), "F1207412")] {
        let package = fetch(source(&signed(key, &both)), &Trust::default()).await.expect("fetched");
        assert!(package.signed_by.is_some_and(|fingerprint| fingerprint.starts_with(start)));
    }
    assert!(failure(source(&signed(EXPIRED_KEY, &both)), &Trust::default()).await.contains("not signed by"));
    let mut damaged = secp256k1.to_vec();
    *damaged.last_mut().expect("it has bytes") ^= 1;
    let server = signed(include_str!("../fixtures/secp256k1.asc"), &damaged);
    assert!(failure(source(&server), &Trust::default()).await.contains("not signed by"));
}

#[tokio::test]
async fn a_brainpool_key_or_subkey_signs_only_its_own_checksums() {
    let small: &[u8] = include_bytes!("../fixtures/brainpool.sig");
    let large: &[u8] = include_bytes!("../fixtures/brainpool384.sig");
    let keys = [include_str!("../fixtures/brainpool.asc"), include_str!("../fixtures/brainpool384.asc")];
    for (key, signature) in keys.into_iter().zip([small, large]) {
        let package = fetch(source(&signed(key, signature)), &Trust::default()).await.expect("fetched");
        assert!(package.signed_by.is_some());
        let mut damaged = signature.to_vec();
        *damaged.last_mut().expect("it has bytes") ^= 1;
        let allowed = Trust { allow_unsigned: true, locked: None };
        assert!(failure(source(&signed(key, &damaged)), &allowed).await.contains("not signed by"));
    }
}

#[tokio::test]
async fn a_signature_on_an_unsupported_curve_counts_as_none() {
    let key = include_str!("../fixtures/brainpool512.asc");
    let allowed = Trust { allow_unsigned: true, locked: None };
    let server = signed(key, include_bytes!("../fixtures/brainpool512.sig"));
    let error = failure(source(&server), &Trust::default()).await;
    assert!(error.contains("on the curve brainpoolP512r1"), "{error}");
    for trust in [&allowed, &locked(OF_ARCHIVE)] {
        assert_eq!(fetch(source(&server), trust).await.expect("fetched").signed_by, None);
    }
    let by_another = signed(key, include_bytes!("../fixtures/current.sig"));
    assert!(failure(source(&by_another), &allowed).await.contains("not signed by"));
}

#[tokio::test]
async fn a_release_without_a_key_must_be_allowed() {
    let server = registry(|release, _| release["signing_keys"] = json!({ "gpg_public_keys": null }));
    let source = source(&server);
    assert!(failure(source.clone(), &Trust::default()).await.contains("has no signing key"));
    let package = fetch(source, &Trust { allow_unsigned: true, locked: None }).await.expect("fetched");
    assert_eq!((package.signed_by, package.hashes.len()), (None, 3), "all platforms are locked");
}

#[tokio::test]
async fn a_locked_checksum_stands_in_for_a_missing_key() {
    let server = registry(|release, _| release["signing_keys"] = json!({ "gpg_public_keys": [] }));
    for hash in [OF_ARCHIVE, OF_FILES] {
        let package = fetch(source(&server), &locked(hash)).await.expect("fetched");
        assert_eq!(Vec::from_iter(&package.hashes), [OF_FILES, OF_ARCHIVE], "no unsigned checksum is added");
    }
    assert!(failure(source(&server), &locked("zh:other")).await.contains("is not in `formwork.lock`"));
}

#[tokio::test]
async fn each_forgery_is_refused_even_if_unsigned_releases_are_allowed() {
    type Change = fn(&mut Value, &mut Files);
    fn append(files: &mut Files, path: &str) {
        files.get_mut(path).expect("it is served").push(b'\n');
    }
    let changes: [(Change, &str); 10] = [
        (|_, files| append(files, "/files/demo.zip"), "but the registry has zh:"),
        (|_, files| append(files, "/files/sums"), "not signed by the provider's key"),
        (
            |release, _| release["signing_keys"]["gpg_public_keys"][1]["ascii_armor"] = "".into(),
            "not signed by",
        ),
        (
            |release, _| release["signing_keys"]["gpg_public_keys"] = json!([{ "ascii_armor": "x" }]),
            "not an OpenPGP key",
        ),
        (|release, _| release["shasums_signature_url"] = "/files/sums".into(), "not an OpenPGP signature"),
        (|release, _| release["shasums_signature_url"] = Value::Null, "a key but no signature"),
        (|release, _| release["shasum"] = "0".repeat(64).into(), "but its list of checksums has"),
        (
            |release, _| release["filename"] = "terraform-provider-demo_1.2.0_windows_amd64.zip".into(),
            "has no checksum of",
        ),
        (|release, _| release["download_url"] = "file:///demo.zip".into(), "is not an HTTPS URL"),
        (|release, _| *release = json!([]), "is invalid"),
    ];
    for (change, expected) in changes {
        let error = failure(source(&registry(change)), &Trust { allow_unsigned: true, locked: None }).await;
        assert!(error.contains(expected), "{expected}: {error}");
    }
}

#[tokio::test]
async fn a_token_goes_to_the_api_and_not_to_downloads() {
    let server = registry(|_, _| {});
    let source = source(&server);
    let web = Web {
        tokens: [(server.address().to_string(), Secret::new("canary".to_owned()))].into(),
        ..Web::default()
    };
    let address = "acme/demo".parse().expect("an address");
    let directory = tempfile::tempdir().expect("a directory");
    let found =
        Sources(vec![source]).find(&web, &address, &"1".parse().expect("a constraint")).await.expect("found");
    found.fetch(&web, &Trust::default(), directory.path()).await.expect("fetched");
    let mut authorized = server.requests();
    authorized.retain(|request| request.header("authorization") == Some("Bearer canary"));
    assert!(
        authorized.len() == 3 && authorized.iter().all(|request| !request.target().starts_with("/files")),
        "{authorized:?}"
    );
}

#[tokio::test]
async fn a_network_mirror_is_held_to_its_own_checksums() {
    let server = |hash: &str| {
        let release = json!({ "archives": { platform(): { "url": "demo.zip", "hashes": [hash] } } });
        let path = |name: &str| format!("/mirror/registry.terraform.io/acme/demo/{name}");
        let files = Files::from([
            (path("index.json"), br#"{"versions": {"1.1.0": {}, "1.2.0": {}}}"#.into()),
            (path("1.2.0.json"), release.to_string().into()),
            (path("demo.zip"), ARCHIVE.into()),
        ]);
        serve(files)
    };
    let mirror = |server: &Server| Source::Mirror(server.at("/mirror").parse().expect("a URL"));
    assert_eq!(fetch(mirror(&server(OF_FILES)), &Trust::default()).await.expect("fetched").hash, OF_FILES);
    for hash in ["h1:other", "zh:other"] {
        assert!(failure(mirror(&server(hash)), &Trust::default()).await.contains("but the mirror has"));
    }
    assert!(find(&[mirror(&server(OF_FILES))], "2").await.is_err());
}
