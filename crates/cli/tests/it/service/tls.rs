//! HTTPS with certificates made by `openssl`, for our client and for `curl`.

use super::{Server, tool};
use crate::common::Home;
use formwork_rig::has_programs;

const TLS: [&str; 4] = ["--tls-cert", "server.crt", "--tls-key", "server.key"];

/// Makes `NAME.crt` and `NAME.key`.
fn issue(home: &Home, name: &str, more: &str) {
    let line = format!(
        "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -days 2 -subj /CN={name} -out {name}.crt \
         -keyout {name}.key {more}"
    );
    tool(home, "openssl", &line.split_whitespace().collect::<Vec<_>>()).ok();
}

#[test]
fn commands_and_curl_reach_an_agent_with_a_private_authority() {
    if !has_programs(&["curl", "openssl"]) {
        return;
    }
    let home = Home::new();
    issue(&home, "ca", "-nodes");
    let extensions = "-addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE";
    issue(&home, "server", &format!("-nodes -CA ca.crt -CAkey ca.key {extensions}"));
    let server = Server::start(&home, &TLS, &[]);
    let ca = home.path().join("ca.crt").display().to_string();
    let health = tool(&home, "curl", &["-fsS", "--cacert", &ca, &format!("{}/health", server.url)]);
    assert_eq!(health.ok().json()["status"], "ok");

    let laptop = server.laptop();
    let untrusted = laptop.run(&["list-projects"]).exits(1).stderr;
    assert!(untrusted.contains("hint: set `FORMWORK_CA_CERT`"), "{untrusted}");
    laptop.run_with(&["list-projects"], &[("FORMWORK_CA_CERT", &ca)]).ok();
    let plain = server.url.replace("https:", "http:");
    let plain = laptop.run_with(&["list-projects"], &[("FORMWORK_URL", &plain)]).exits(1).stderr;
    assert!(plain.contains("This port requires TLS"), "{plain}");

    let saved = Home::new();
    saved.run(&["configure", "--base-url", &server.url, "--token", &server.token, "--ca-cert", &ca]).ok();
    assert_eq!(saved.json(&["list-projects"])["total"], 1);
    saved.write("empty.pem", "");
    let empty = saved.run(&["configure", "--ca-cert", "empty.pem"]).exits(1).stderr;
    assert!(empty.contains("BEGIN CERTIFICATE"), "{empty}");
}

#[test]
fn an_agent_does_not_start_with_half_of_its_tls_settings() {
    if !has_programs(&["openssl"]) {
        return;
    }
    let home = Home::new();
    issue(&home, "server", "-passout pass:secret");
    for (arguments, code, expected) in [
        (&TLS[..], 2, "TLS needs a TCP address"),
        (&["--listen", "0", "--tls-cert", "server.crt"], 2, "TLS needs a key"),
        (&["--listen", "0", "--tls-key", "server.key"], 2, "TLS needs a certificate"),
        (&[&["--listen", "0"], &TLS[..]].concat(), 1, "the TLS key `server.key` is encrypted"),
    ] {
        let told = home.run(&[&["agent", "start"], arguments].concat()).exits(code).stderr;
        assert!(told.contains(expected), "{arguments:?}: {told}");
    }
    assert!(!home.data().exists());
}
