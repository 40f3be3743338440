//! Commands and flags as SOAT's scripts write them.

use crate::common::{Home, text};
use serde_json::json;

#[test]
fn a_file_is_uploaded_in_base64_ingested_and_found() {
    let home = Home::called("soat");
    let page = "PGgxPlRyYXk8L2gxPjxwPkl0IGhvbGRzIDI1MCBzaGVldHMu";
    let file = home.json(&["upload-file-base64", "--filename", "tray.html", "--content", page]);
    let file = text(&file, "id");
    let document =
        home.json(&["ingest-document", "--file-id", file, "--path-prefix", "/manuals/", "--wait", "true"]);
    assert_eq!(document["status"], "ready");
    assert_eq!(home.json(&["download-file-base64", "--file-id", file])["content"], page);
    let found = home.json(&["search-knowledge", "--query", "sheets", "--document-paths", "/manuals/"]);
    assert_eq!(found["results"][0]["content"], "Tray\n\nIt holds 250 sheets.");
    let audit = home.json(&["list-audit-entries", "--action", "documents:IngestDocument"]);
    assert_eq!(audit["total"], 1);
}

#[cfg(target_os = "linux")]
#[test]
fn a_small_page_that_fills_the_memory_fails_only_its_document() {
    let home = Home::called("soat");
    // Each paragraph opens the unclosed link again, and copies its address. Copying fills the memory long before the
    // parser's time is up, even on a busy machine.
    let unclosed = format!("<a href={}>", "x".repeat(100_000));
    home.write("page.html", format!("<p>{unclosed}{}", "<p>x".repeat(20_000)));
    let file = home.json(&["upload-file", "--path", "page.html"]);
    let document = home.json(&["ingest-document", "--file-id", text(&file, "id"), "--wait", "true"]);
    assert!(text(&document, "error_message").contains("too much memory"), "{document}");
}

#[test]
fn a_guardrail_takes_a_document_and_configure_asks() {
    let home = Home::called("soat");
    let guardrail = home.json(&["create-guardrail", "--name", "g", "--document", r#"{"class": "D"}"#]);
    assert_eq!(guardrail["class"], "D");
    let saved =
        home.run_fed(&["configure", "--profile", "ada"], b"http://127.0.0.1:5047\nzz-token\n").ok().json();
    assert_eq!(
        json!([saved["profile"], saved["base_url"], saved["token"]]),
        json!(["ada", "http://127.0.0.1:5047", "set"])
    );
}
