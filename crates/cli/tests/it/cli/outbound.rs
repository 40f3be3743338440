//! Outbound HTTP through the binary: `https:` servers, the proxy variables, and Pkl's timeout.

use crate::common::Home;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::pki_types::PrivateKeyDer;
use tokio_rustls::rustls::{ServerConfig, crypto::ring};

/// Puts TLS in front of the agent's socket, as a reverse proxy would, and writes its certificate to `ca.pem`.
/// It serves for as long as the runtime lives.
fn tls_in_front(home: &Home) -> (tokio::runtime::Runtime, String) {
    let issued = rcgen::generate_simple_self_signed(["localhost".to_owned()]).expect("a certificate");
    home.write("ca.pem", issued.cert.pem());
    let key = PrivateKeyDer::Pkcs8(issued.signing_key.serialize_der().into());
    let config = ServerConfig::builder_with_provider(Arc::new(ring::default_provider()))
        .with_safe_default_protocol_versions()
        .and_then(|it| it.with_no_client_auth().with_single_cert(vec![issued.cert.der().clone()], key));
    let acceptor = TlsAcceptor::from(Arc::new(config.expect("a configuration")));
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).expect("a port");
    let url = format!("https://localhost:{}", listener.local_addr().expect("an address").port());
    let socket = home.data().join("agent.sock");
    runtime.spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            let (acceptor, socket) = (acceptor.clone(), socket.clone());
            tokio::spawn(async move {
                let mut client = acceptor.accept(client).await?;
                let mut agent = tokio::net::UnixStream::connect(socket).await?;
                tokio::io::copy_bidirectional(&mut client, &mut agent).await
            });
        }
    });
    (runtime, url)
}

/// A server or proxy that answers every request with `body`, and reports each request line.
fn answering(body: &'static str) -> (String, Receiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let url = format!("http://{}", listener.local_addr().expect("an address"));
    let (sender, requests) = channel();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
            let _ = sender.send(head[0].clone());
            let _ = write!(stream, "HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{body}", body.len());
        }
    });
    (url, requests)
}

fn reading(home: &Home, url: &str) -> [&'static str; 7] {
    home.write("main.pkl", format!("x = read(\"{url}\").text\n"));
    ["pkl", "eval", "--allowed-resources", "http:,prop:", "-x", "x", "main.pkl"]
}

#[test]
fn a_deploy_works_over_https_once_the_certificate_is_trusted() {
    let mut home = Home::new();
    let _agent = home.agent();
    let (_runtime, url) = tls_in_front(&home);
    let token = std::fs::read_to_string(home.data().join("admin.token")).expect("the token file");
    home.set("FORMWORK_TOKEN", token.trim());
    home.set("FORMWORK_URL", url.as_str());
    let refused = home.run(&["list-memories"]).exits(1);
    assert!(refused.stderr.starts_with(&format!("error: cannot connect to `{url}`")), "{}", refused.stderr);
    assert!(refused.stderr.contains("certificate"), "{}", refused.stderr);

    home.set("SSL_CERT_FILE", "ca.pem");
    home.write("one.yaml", "resources:\n  M: { type: memory, properties: { name: notes } }\n");
    assert_eq!(
        home.json(&["create-formation", "--name", "s", "--template-file", "one.yaml"])["status"],
        "active"
    );
}

#[test]
fn only_a_server_on_another_machine_is_reached_through_the_proxy() {
    let mut home = Home::new();
    let (proxy, requests) = answering(r#"{"from":"the proxy"}"#);
    home.set("ALL_PROXY", proxy);
    let _agent = home.agent();
    assert_eq!(home.json(&["list-memories"])["total"], 0);
    home.set("FORMWORK_TOKEN", "sk_test");
    let from =
        |url: &str| home.run_with(&["list-memories"], &[("FORMWORK_URL", url)]).ok().json()["from"].clone();
    assert_eq!(from(&answering(r#"{"from":"loopback"}"#).0), "loopback");
    assert_eq!(from("http://agent.invalid:5047"), "the proxy");
    assert_eq!(
        requests.try_iter().collect::<Vec<_>>(),
        ["GET http://agent.invalid:5047/api/v1/memories HTTP/1.1"]
    );
}

#[test]
fn pkl_uses_the_proxy_of_its_flag_or_else_of_the_environment() {
    let home = Home::new();
    let [server, variable, flag] = ["direct", "variable", "flag"].map(|body| answering(body).0);
    let eval = reading(&home, &format!("{server}/file"));
    let read = |flags: &[&str], no_proxy: &str| {
        let environment = [("http_proxy", variable.as_str()), ("NO_PROXY", no_proxy)];
        home.run_with(&[&eval[..], flags].concat(), &environment).ok().stdout
    };
    assert_eq!(read(&[], ""), "variable");
    assert_eq!(read(&[], "127.0.0.1"), "direct");
    assert_eq!(read(&["--http-no-proxy", "127.0.0.1"], ""), "direct");
    assert_eq!(read(&["--http-proxy", &flag.replace("://", "://ada:secret@")], "127.0.0.1"), "flag");
}

#[test]
fn the_timeout_of_an_evaluation_ends_a_download() {
    let home = Home::new();
    let silent = TcpListener::bind("127.0.0.1:0").expect("a port");
    let eval = reading(&home, &format!("http://{}/", silent.local_addr().expect("an address")));
    let began = Instant::now();
    let ran = home.run(&[&eval[..], &["--timeout", "1"]].concat()).exits(1);
    assert!(ran.stderr.contains("timed out"), "{}", ran.stderr);
    assert!(began.elapsed() < Duration::from_secs(60), "a download's own limit is two minutes");
}

/// A server that answers with the head of the request, or that redirects.
fn echoing(redirect: Option<String>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let url = format!("http://{}", listener.local_addr().expect("an address"));
    let status = redirect.map_or_else(|| "200 OK".to_owned(), |to| format!("302 Found\r\nlocation: {to}"));
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head = lines.take_while(|line| !line.is_empty()).collect::<Vec<_>>().join("\n");
            let _ = write!(
                stream,
                "HTTP/1.1 {status}\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{head}",
                head.len()
            );
        }
    });
    url
}

#[test]
fn a_pkl_header_goes_only_to_the_urls_of_its_pattern() {
    let home = Home::new();
    let last = echoing(None);
    let first = echoing(Some(format!("{last}/moved")));
    let line = reading(&home, &format!("{first}/a"));
    let (secret, public) = (format!("{first}/**=X-Token: secret"), format!("{last}/**=X-Team: owls"));
    let head =
        home.run(&[&line[..], &["--http-header", &secret, "--http-header", &public]].concat()).ok().stdout;
    assert!(head.contains("x-team: owls") && !head.contains("secret"), "{head}");
    let settings = format!(
        "amends \"pkl:settings\"\nhttp {{ headers {{ [\"{last}/**\"] {{ [\"X-Team\"] = \"jays\" }} }} }}\n"
    );
    home.write("settings.pkl", settings);
    let head = home.run(&[&line[..], &["--settings", "settings.pkl"]].concat()).ok().stdout;
    assert!(head.contains("x-team: jays"), "{head}");
    let refused = home.run(&[&line[..], &["--http-header", "**=Host: secret"]].concat()).exits(1).stderr;
    assert!(refused.contains("`host`") && !refused.contains("secret"), "{refused}");
}
