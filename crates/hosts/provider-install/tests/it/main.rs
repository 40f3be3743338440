//! The tests of this crate, linked as one program. Every server is on loopback.

mod cli_config;
mod local;
mod oci;
mod parsing;
mod private;
mod remote;
mod retries;

use formwork_provider_install::{InstallError, Package, ProviderRelease, Source, Sources, Trust, Web};

const ARCHIVE: &[u8] = include_bytes!("../fixtures/demo.zip");
/// The checksums of that archive, computed with `sha256sum`.
const OF_ARCHIVE: &str = "zh:0a7cc68797b61dfe116e23530737bff6ba7b4087f5375813c63efb81f97c7a12";
const OF_FILES: &str = "h1:hJ6Kf0c4kKj4C2BVno2kAYG32U8VXSNee5fNr9PSgT8=";

async fn find(sources: &[Source], constraint: &str) -> Result<ProviderRelease, InstallError> {
    let address = "acme/demo".parse().expect("an address");
    Sources(sources.to_vec())
        .find(&Web::default(), &address, &constraint.parse().expect("a constraint"))
        .await
}

/// Fetches the newest version, and checks that nothing is written beside the package.
async fn fetch(source: Source, trust: &Trust) -> Result<Package, InstallError> {
    let parent = tempfile::tempdir().expect("a directory");
    let found = find(&[source], "latest").await?;
    let fetched = found.fetch(&Web::default(), trust, &parent.path().join("package")).await;
    let mut entries = std::fs::read_dir(parent.path()).expect("listed").flatten();
    assert!(entries.all(|entry| entry.file_name() == "package"));
    fetched
}

async fn failure(source: Source, trust: &Trust) -> String {
    fetch(source, trust).await.expect_err("it is refused").to_string()
}

fn locked(hash: &str) -> Trust {
    Trust { locked: Some(("formwork.lock".into(), vec![hash.to_owned()])), ..Trust::default() }
}

/// Fetches the newest version with a client of the test's own.
async fn fetch_with(web: &Web, source: Source) -> Result<Package, InstallError> {
    let directory = tempfile::tempdir().expect("a directory");
    let address = "acme/demo".parse().expect("an address");
    let any = "latest".parse().expect("a constraint");
    let found = Sources(vec![source]).find(web, &address, &any).await?;
    found.fetch(web, &Trust::default(), directory.path()).await
}
