//! A server of packages on this machine.

use formwork_test_server::{Connection, Response};
use pkl_project::{Metadata, Sha256, archive};
use std::collections::HashMap;
use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// What is answered at a path.
#[derive(Clone)]
pub(crate) enum Page {
    Body(Vec<u8>),
    /// The connection ends after half of the body.
    Half(Vec<u8>),
    /// A byte now and then.
    Slow(Vec<u8>),
    Redirect(String),
}

type Pages = Mutex<HashMap<String, Page>>;

/// Packages as somebody publishes them.
pub(crate) struct Server {
    http: formwork_test_server::Server,
    pages: Arc<Pages>,
    /// The hash of each published package's metadata, by `name@version`.
    hashes: Mutex<HashMap<String, Sha256>>,
}

impl Server {
    pub(crate) fn start() -> Self {
        let pages = Arc::<Pages>::default();
        let served = Arc::clone(&pages);
        let http = formwork_test_server::Server::raw(None, move |connection| answer(&served, connection));
        Self { http, pages, hashes: Mutex::default() }
    }

    /// Where requests for `https://example.com/` go.
    pub(crate) fn address(&self) -> String {
        self.http.at("/")
    }

    pub(crate) fn page(&self, path: &str, page: Page) {
        self.pages.lock().unwrap().insert(path.to_owned(), page);
    }

    /// What was asked for since this was last called.
    pub(crate) fn asked(&self) -> Vec<String> {
        self.http.take_requests().iter().map(|request| request.target().to_owned()).collect()
    }

    /// Publishes a package, after those that it needs, and tells what its metadata hashes to.
    pub(crate) fn publish(&self, name: &str, needs: &[&str], files: &[(&str, &str)]) -> Sha256 {
        let zip = archive::pack(files.iter().map(|(path, text)| (*path, text.as_bytes()))).unwrap();
        self.publish_archive(name, needs, zip)
    }

    pub(crate) fn publish_archive(&self, name: &str, needs: &[&str], zip: Vec<u8>) -> Sha256 {
        let known = self.hashes.lock().unwrap().clone();
        let needs: Vec<_> = needs.iter().map(|need| (*need, known[*need].clone())).collect();
        let metadata = metadata(name, &needs, &Sha256::digest(&zip));
        self.page(&format!("/files/{name}.zip"), Page::Body(zip));
        self.page(&format!("/{name}"), Page::Body(metadata.clone()));
        let hash = Sha256::digest(&metadata);
        self.hashes.lock().unwrap().insert(name.to_owned(), hash.clone());
        hash
    }
}

fn answer(pages: &Pages, connection: &mut Connection<'_>) -> io::Result<()> {
    let request = connection.request()?;
    let page = pages.lock().unwrap().get(request.target()).cloned();
    match page {
        None => connection.respond(&Response::new(404, "")),
        Some(Page::Redirect(to)) => connection.respond(&Response::redirect(302, &to)),
        Some(Page::Body(body)) => connection.respond(&Response::ok(body)),
        Some(Page::Half(body)) => {
            connection.send(Response::ok(&*body).head().as_bytes())?;
            connection.send(&body[..body.len() / 2])
        }
        Some(Page::Slow(body)) => {
            connection.send(Response::ok(&*body).head().as_bytes())?;
            body.chunks(64).try_for_each(|chunk| {
                std::thread::sleep(Duration::from_millis(20));
                connection.send(chunk)
            })
        }
    }
}

/// The metadata of a package at `example.com`.
pub(crate) fn metadata(name: &str, needs: &[(&str, Sha256)], zip: &Sha256) -> Vec<u8> {
    let (short, version) = name.split_once('@').unwrap();
    let dependency = |(need, hash): &(&str, Sha256)| {
        let uri = format!("package://example.com/{need}");
        let checksums = Some(pkl_project::Checksums { sha256: hash.clone() });
        (need.split('@').next().unwrap().to_owned(), pkl_project::Dependency { uri, checksums })
    };
    let metadata = Metadata {
        name: short.to_owned(),
        package_uri: format!("package://example.com/{name}"),
        version: version.to_owned(),
        package_zip_url: format!("https://example.com/files/{name}.zip"),
        package_zip_checksums: pkl_project::Checksums { sha256: zip.clone() },
        dependencies: needs.iter().map(dependency).collect(),
        source_code_url_scheme: None,
        source_code: None,
        documentation: None,
        license: None,
        license_text: None,
        authors: Vec::new(),
        issue_tracker: None,
        description: None,
        annotations: Vec::new(),
    };
    metadata.to_json().into_bytes()
}
