//! Servers that name another source, and the credentials of downloads.

use crate::remote::{commit, fetch, registry, serve_repository, through, zipped};
use crate::{directory, variables};
use formwork_http::Netrc;
use formwork_http::{Client, Proxies, Roots};
use formwork_module_install::{Fetcher, ModuleError};
use formwork_rig::has_programs;
use formwork_secret::Secret;
use formwork_test_server::{Certificate, Response, Server};
use serde_json::{Value, json};

fn pointing(source: &str) -> Response {
    Response::new(204, "").header("X-Terraform-Get", source)
}

fn page(source: &str) -> Response {
    let old = "<!-- <meta name=\"terraform-get\" content=\"/old\"> -->";
    Response::ok(format!(
        "<html><head>{old}<meta charset=utf-8>\n<META content='{source}' name=\"terraform-get\"/>"
    ))
}

fn files() -> Server {
    let content = zipped(&[("main.tf", ""), ("top/a/main.tf", "variable \"a\" {}")]);
    Server::answering(move |_| Response::ok(content.clone()))
}

/// The `Authorization` of each request since the last call, or an empty string.
fn logins(server: &Server) -> Vec<String> {
    let requests = server.take_requests();
    requests.iter().map(|request| request.header("authorization").unwrap_or_default().to_owned()).collect()
}

#[tokio::test]
async fn a_page_names_a_source_in_a_header_or_a_meta_tag() {
    let files = files();
    let archive = files.at("/m.zip//top?a=1&amp;b=2");
    let server = Server::answering(move |request| match request.target() {
        "/header?terraform-get=1" => pointing("./meta"),
        "/meta" => page(&archive),
        "/loop" => pointing("/loop"),
        "/body" | "/body?terraform-get=1" => Response::ok("<body><meta name=terraform-get content=/meta>"),
        _ => Response::new(404, ""),
    });
    let fetcher = Fetcher::default();
    let bundle = fetch(&fetcher, &server.at("/header//a"), None).await.expect("fetched");
    assert_eq!(variables(&bundle), ["a"]);
    assert_eq!(files.requests()[0].target(), "/m.zip?a=1&b=2");
    for (path, expected) in [("/loop", "too many times"), ("/body", "names no other source")] {
        let error = fetch(&fetcher, &server.at(path), None).await.expect_err(path).to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[tokio::test]
async fn the_repository_that_a_page_names_is_pinned() {
    if !has_programs(&["git"]) {
        return;
    }
    let repository = directory(&[]);
    let id = commit(repository.path(), &[("main.tf", "")]);
    let host = serve_repository(repository.path());
    let server = Server::scripted(vec![pointing(&format!("git::{}?ref={id}", host.at("/.git")))]);
    let bundle = fetch(&Fetcher::default(), &server.at("/net"), None).await.expect("fetched");
    assert_eq!(bundle.pins[&server.at("/net")], id);
}

#[tokio::test]
async fn no_server_can_name_a_path_on_this_machine() {
    if !has_programs(&["git"]) {
        return;
    }
    let parent = directory(&[]);
    let repository = parent.path().join("net.git");
    commit(&repository, &[("main.tf", "")]);
    let path = repository.display();
    let on_this_machine = "names a path on this machine";
    for (source, expected) in [
        (format!("git::file://{path}"), on_this_machine),
        (format!("git::FILE://{path}"), on_this_machine),
        (format!("git::file::{path}"), on_this_machine),
        (format!("git::{path}"), on_this_machine),
        (format!("git::a/../../..{path}"), on_this_machine),
        (format!("file://{path}"), on_this_machine),
        ("..".to_owned(), on_this_machine),
        (format!("file::{path}"), "only registries, git"),
        (format!("file://{}", parent.path().display()), "only registries, git"),
        // A bare path is one on the server.
        (parent.path().display().to_string(), "cannot download `http://127.0.0.1:"),
    ] {
        let named = source.clone();
        let server = Server::answering(move |request| match request.target() {
            "/header" => pointing(&named),
            "/meta" => page(&named),
            _ => Response::new(404, ""),
        });
        let registry = registry(source.clone());
        let fetcher = through(&registry);
        for module in [server.at("/header"), server.at("/meta"), "acme/tags/aws".to_owned()] {
            let error = fetch(&fetcher, &module, None).await.expect_err(&source).to_string();
            assert!(error.contains(expected), "{source}: {error}");
        }
    }
}

#[tokio::test]
async fn a_login_of_netrc_goes_only_to_its_host_and_port() {
    let files = files();
    let archive = files.at("/m.zip");
    let front = Server::answering(move |request| match request.target() {
        "/moved.zip" => Response::redirect(302, "/far.zip"),
        "/far.zip" => Response::redirect(302, &archive),
        "/page" => pointing(&archive),
        _ => Response::new(401, ""),
    });
    let netrc = format!(
        "# machine {files} login no password no\nmachine 127.0.0.1 login no password no\n\
         macdef init\nmachine {files} login no password no\n\n\
         machine {front}\n  login ci\n  password\n  #word\ndefault login no password no\n",
        files = files.address(),
        front = front.address()
    );
    let mut fetcher = Fetcher::default();
    fetcher.web.netrc = Netrc::parse(&netrc);
    for path in ["/moved.zip", "/page"] {
        fetch(&fetcher, &front.at(path), None).await.expect("fetched");
    }
    assert_eq!(logins(&front), ["Basic Y2k6I3dvcmQ="; 3]);
    assert_eq!(logins(&files), [""; 2]);
    let denied = fetch(&fetcher, &front.at("/closed.zip"), None).await;
    assert!(matches!(denied, Err(ModuleError::Denied(_))), "{denied:?}");
}

/// A registry whose one release has this answer for its download.
fn registry_answering(download: impl Fn() -> Response + Send + Sync + 'static) -> (Server, Fetcher) {
    let server = Server::answering(move |request| match request.target() {
        "/.well-known/terraform.json" => Response::json(json!({ "modules.v1": "/" }).to_string()),
        "/a/b/c/versions" => {
            Response::json(json!({ "modules": [{ "versions": [{ "version": "1.0.0" }] }] }).to_string())
        }
        _ => download(),
    });
    let mut fetcher = through(&server);
    fetcher.web.tokens.insert(server.address().to_string(), Secret::new("canary".to_owned()));
    (server, fetcher)
}

#[tokio::test]
async fn a_registrys_token_goes_to_an_archive_only_if_the_registry_itself_asks() {
    let files = files();
    let located = |location: String, asks: Value| {
        move || Response::json(json!({ "location": location, "use_registry_credentials": asks }).to_string())
    };
    for (asks, expected) in [(json!(true), "Bearer canary"), (json!(false), ""), (Value::Null, "")] {
        let (_registry, fetcher) = registry_answering(located(files.at("/m"), asks));
        fetch(&fetcher, "a/b/c", None).await.expect("fetched");
        assert_eq!(logins(&files), [expected]);
    }

    let front = Server::scripted(vec![Response::redirect(302, &files.at("/m"))]);
    let (_registry, fetcher) = registry_answering(located(front.at("/m"), json!(true)));
    fetch(&fetcher, "a/b/c", None).await.expect("fetched");
    assert_eq!([logins(&front), logins(&files)].concat(), ["Bearer canary", ""]);

    let stranger = Server::scripted(vec![located(files.at("/m"), json!(true))()]);
    let url = stranger.at("/download");
    let (_registry, fetcher) = registry_answering(move || Response::redirect(302, &url));
    fetch(&fetcher, "a/b/c", None).await.expect("fetched");
    assert_eq!([logins(&stranger), logins(&files)].concat(), [""; 2]);
}

#[tokio::test]
async fn a_page_over_https_cannot_name_a_source_over_http() {
    let files = files();
    let certificate = Certificate::for_localhost();
    let authority = directory(&[("ca.pem", certificate.pem())]);
    let mut fetcher = Fetcher::default();
    let roots = Roots::read_one(&authority.path().join("ca.pem")).expect("read");
    fetcher.web.client = Client::new(Proxies::default(), roots);
    for getter in ["", "http::", "git::"] {
        let source = format!("{getter}{}", files.at("/m.zip"));
        let server = Server::answering_tls(&certificate, move |_| pointing(&source));
        let error = fetch(&fetcher, &server.at("/net"), None).await.expect_err(getter).to_string();
        assert!(error.contains("does not use HTTPS"), "{error}");
    }
    assert_eq!(files.connections(), 0);
}
