//! Files become documents: by extraction, by converters, and in spite of faults.

use super::id_of;
use crate::knowledge::key_with;
use crate::world::{Answer, World};
use axum::http::Request;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use formwork_model::Json;
use formwork_scripted_provider::{Provider, Reply};
use formwork_store::{MemOptions, MemStore};
use serde_json::json;
use std::fmt::Write as _;
use std::sync::Arc;
use std::time::Duration;

const PDF: &str = "application/pdf";
const PUBLIC: &str = "https://formwork.test";

/// A PDF with these page contents. They can use the font `F`, the font `G` without a table, and the form `X`.
fn pdf(contents: &[&str], trailer: &str) -> Vec<u8> {
    let stream = |entries: &str, data: &str| {
        format!("<< {entries} /Length {} >>\nstream\n{data}\nendstream", data.len())
    };
    let kids: Vec<String> = (0..contents.len()).map(|at| format!("{} 0 R", 7 + 2 * at)).collect();
    let resources = "/Resources << /Font << /F 3 0 R /G 4 0 R >> /XObject << /X 5 0 R >> >>";
    let mut objects = vec![
        "<< /Type /Catalog /Pages 2 0 R >>".to_owned(),
        format!("<< /Type /Pages /Kids [{}] /Count {} {resources} >>", kids.join(" "), kids.len()),
        "<< /Type /Font /Subtype /Type1 /BaseFont /Helvetica >>".to_owned(),
        "<< /Type /Font /Subtype /Type0 /Encoding /Identity-H /DescendantFonts [<< /DW 500 >>] >>".to_owned(),
        stream("/Subtype /Form", "BT /F 9 Tf 9 9 Td (In a form) Tj ET"),
        format!("<< /Filter /Standard /V 1 /R 2 /P -4 /O ({0}) /U ({0}) >>", "x".repeat(32)),
    ];
    for (at, content) in contents.iter().enumerate() {
        objects.extend([
            format!("<< /Type /Page /Parent 2 0 R /Contents {} 0 R >>", 8 + 2 * at),
            stream("", content),
        ]);
    }
    let size = objects.len() + 1;
    let mut file = "%PDF-1.4\n".to_owned();
    let mut table = format!("xref\n0 {size}\n0000000000 65535 f \n");
    for (number, object) in (1..).zip(objects) {
        writeln!(table, "{:010} 00000 n ", file.len()).expect("written");
        writeln!(file, "{number} 0 obj\n{object}\nendobj").expect("written");
    }
    format!(
        "{file}{table}trailer\n<< /Size {size} /Root 1 0 R {trailer} >>\nstartxref\n{}\n%%EOF",
        file.len()
    )
    .into()
}

async fn upload(world: &World, name: &str, content_type: &str, bytes: &[u8]) -> String {
    let file =
        json!({ "filename": name, "content_type": content_type, "content": BASE64_STANDARD.encode(bytes) });
    world.create("/files/upload/base64", file).await
}

async fn ingest(world: &World, file: &str) -> Answer {
    world.post("/documents/ingest?wait=true", json!({ "file_id": file })).await
}

async fn content(world: &World, document: &Json) -> Json {
    world.get(&format!("/documents/{}", id_of(document))).await["content"].clone()
}

async fn status(world: &World, document: &Json) -> Json {
    world.get(&format!("/documents/{}/status", id_of(document))).await
}

/// Creates a rule whose converter is a tool at the scripted server's `/convert`.
async fn converting(world: &World, mut rule: Json) -> String {
    let tool = json!({ "name": "c", "execute": { "url": format!("{}/convert", world.provider.origin()) } });
    rule["tool_id"] = json!(world.create("/tools", tool).await);
    world.create("/ingestion-rules", rule).await
}

#[tokio::test]
async fn a_pdf_keeps_its_pages_words_and_bytes_and_can_be_cut_again() {
    let Some(world) = World::on_postgres().await else { return };
    let hook = json!({ "name": "w", "url": world.provider.origin(), "events": ["documents.*"] });
    let hook = world.create("/webhooks", hook).await;
    let lines = "BT /F 10 Tf 9 99 Td [(Pa) 20 (per) -300 (tray)] TJ 0 -12 Td (holds) Tj ET";
    let bytes = pdf(&[lines, "BT /G 10 Tf <00410042> Tj ET", "/X Do"], "");
    let file = upload(&world, "a.pdf", PDF, &bytes).await;
    let body = json!({ "file_id": file, "path_prefix": "manuals/", "tags": { "team": "a" } });
    let document = world.post("/documents/ingest?wait=true", body).await.ok();
    let shown = ["status", "path", "content_type", "file_id", "size"].map(|name| &document[name]);
    assert_eq!(json!(shown), json!(["ready", "/manuals/a.pdf", PDF, file, bytes.len()]));
    let progress = status(&world, &document).await;
    assert_eq!(
        json!([progress["chunk_count"], progress["total_pages"], progress["skipped_pages"]]),
        json!([2, 2, [2]])
    );
    assert_eq!(content(&world, &document).await, "Paper tray\nholds\u{c}\u{c}In a form");
    assert_eq!(
        world.post("/knowledge/search", json!({ "query": "form" })).await.ok()["results"][0]["page"],
        3
    );
    assert_eq!(world.get(&format!("/webhook-deliveries?webhook_id={hook}")).await["total"], 2);
    ingest(&world, &file).await.refused(409, "FILE_ALREADY_INGESTED");

    let path = format!("/documents/{}", id_of(&document));
    world.send("PATCH", &path, json!({ "path": "/b.pdf" })).await.ok();
    let download = world.get(&format!("/files/{file}/download/base64")).await;
    assert_eq!(
        json!([download["filename"], download["content"]]),
        json!(["b.pdf", BASE64_STANDARD.encode(&bytes)])
    );
    let again = format!("{path}/ingest?wait=true");
    world.post(&again, json!({ "chunk_size": 0 })).await.refused(400, "VALIDATION_FAILED");
    world.post(&again, json!({ "chunk_strategy": "size", "chunk_size": 10, "chunk_overlap": 0 })).await.ok();
    assert_eq!(status(&world, &document).await["chunk_count"], 3);
    world.send("DELETE", &path, Json::Null).await.ok();
    assert_eq!(world.get("/files").await["total"], 0);
}

#[tokio::test]
async fn a_file_without_readable_text_fails_and_a_scan_goes_to_the_converter() {
    let world = World::new().await;
    let text = "BT /F 10 Tf (Words) Tj ET";
    let cut = String::from_utf8(pdf(&[text, text], "")).expect("ASCII");
    let cut = cut.split("9 0 obj").next().expect("a part").as_bytes().to_vec();
    let mut last = Json::Null;
    for (name, content_type, bytes, code) in [
        ("junk", PDF, b"no PDF".to_vec(), "PDF_PARSE_FAILED"),
        ("cut", PDF, cut, "PDF_PARSE_FAILED"),
        ("locked", PDF, pdf(&[text], "/Encrypt 6 0 R /ID [(a) (a)]"), "PDF_PARSE_FAILED"),
        ("latin", "text/plain", b"caf\xe9".to_vec(), "FILE_PARSE_FAILED"),
        ("blank", "text/html", b"<script>x()</script>".to_vec(), "FILE_PARSE_FAILED"),
        ("scan", PDF, pdf(&["0 0 9 9 re f"], ""), "FILE_PARSE_FAILED"),
    ] {
        last = ingest(&world, &upload(&world, name, content_type, &bytes).await).await.ok();
        assert_eq!(json!([last["status"], last["error"]]), json!(["failed", code]), "{name}: {last}");
    }
    ingest(&world, &upload(&world, "a", "audio/mpeg", b"a").await)
        .await
        .refused(400, "UNSUPPORTED_FILE_TYPE");

    converting(&world, json!({ "content_type_glob": "*/*", "preset_parameters": { "by": "any" } })).await;
    converting(&world, json!({ "content_type_glob": PDF, "preset_parameters": { "by": "pdf" } })).await;
    world
        .provider
        .serve("/convert", |_| Reply::json(200, &json!({ "pages": [{ "text": "Read", "page_number": 2 }] })));
    let again = format!("/documents/{}/ingest?wait=true", id_of(&last));
    assert_eq!(world.post(&again, json!({})).await.ok()["status"], "ready");
    assert_eq!(
        ingest(&world, &upload(&world, "typed", PDF, &pdf(&[text], "")).await).await.ok()["status"],
        "ready"
    );
    let sent = world.provider.requests_to("/convert");
    assert_eq!(
        json!([sent.len(), sent[0].body["by"], sent[0].body["file"]["filename"]]),
        json!([1, "pdf", "scan"])
    );

    world.provider.serve("/convert", |_| Reply::error(400, "no"));
    assert_eq!(world.post(&again, json!({})).await.ok()["error"], "CONVERTER_FAILED");
    assert_eq!(content(&world, &last).await, "\u{c}Read", "the earlier text stays");
}

#[tokio::test]
async fn an_agent_reads_an_image_or_a_scan_for_a_caller_who_may_run_it() {
    let world = World::new().await;
    let agent = world.agent(json!({})).await;
    let rule = json!({ "content_type_glob": "image/*", "agent_id": agent, "chunk_strategy": "whole" });
    world.create("/ingestion-rules", rule).await;
    let file = upload(&world, "a.png", "image/png", b"\x89PNG....").await;
    let allowed = |actions: Json| key_with(&world, json!([{ "effect": "Allow", "action": actions }]));
    ingest(&allowed(json!(["documents:*"])).await, &file).await.refused(403, "FORBIDDEN");
    ingest(&allowed(json!(["files:*"])).await, &file).await.refused(403, "FORBIDDEN");
    let document = ingest(&allowed(json!(["documents:*", "files:*"])).await, &file).await.ok();
    assert_eq!(document["error"], "CONVERTER_FAILED");
    assert!(world.provider.model_calls().is_empty());

    world.provider.script([Reply::text("Total 12")]);
    let document =
        world.post(&format!("/documents/{}/ingest?wait=true", id_of(&document)), json!({})).await.ok();
    assert_eq!(
        json!([document["chunk_strategy"], content(&world, &document).await]),
        json!(["whole", "Total 12"])
    );
    assert!(world.provider.model_calls()[0].text.contains("data:image/png;base64,"));

    world.create("/ingestion-rules", json!({ "content_type_glob": PDF, "agent_id": agent })).await;
    let scan = ingest(&world, &upload(&world, "scan", PDF, &pdf(&["0 0 9 9 re f"], "")).await).await.ok();
    assert_eq!(scan["status"], "ready");
    assert!(world.provider.model_calls()[1].text.contains(r#""file_data":"data:application/pdf;base64,"#));
}

#[tokio::test]
async fn a_converter_fetches_the_file_and_calls_back_once_in_time() {
    let store = Arc::new(MemStore::new(MemOptions::default()));
    let world = World::over(store, Arc::new(Provider::start()), &[("FORMWORK_PUBLIC_URL", PUBLIC)]).await;
    converting(&world, json!({ "content_type_glob": "audio/*", "file_delivery": "download_url" })).await;
    world.provider.serve("/convert", |_| Reply::json(200, &json!({ "status": "pending" })));
    let deferred = ingest(&world, &upload(&world, "a", "audio/mpeg", b"sound").await).await;
    assert_eq!(deferred.status, 202);
    let document = deferred.body;
    let address = |pointer: &str| {
        let sent = world.provider.requests_to("/convert").pop().expect("a call").body;
        sent.pointer(pointer).and_then(Json::as_str).expect("an address").replace(PUBLIC, "")
    };
    let send = async |method: &str, uri: &str| {
        let request = Request::builder().method(method).uri(uri).body(r#"{"text": "Heard"}"#.into());
        world.answer(request.expect("a request")).await
    };
    let file = address("/file/download_url");
    let callback = address("/callback/url");
    assert_eq!(send("GET", &file).await.text, "sound");
    send("POST", &file.replace("/file?", "/callback?"))
        .await
        .refused(401, "INGESTION_CALLBACK_INVALID_TOKEN");
    assert_eq!(send("POST", &callback).await.status, 204);
    assert_eq!(content(&world, &document).await, "Heard");
    send("POST", &callback).await.refused(409, "INGESTION_CALLBACK_CONFLICT");
    send("GET", &file).await.refused(409, "INGESTION_CALLBACK_CONFLICT");

    let path = format!("/documents/{}", id_of(&document));
    world.post(&format!("{path}/ingest?wait=true"), json!({})).await.ok();
    world.send("PATCH", &path, json!({ "content": "Typed" })).await.ok();
    send("POST", &address("/callback/url")).await.refused(409, "INGESTION_CALLBACK_CONFLICT");

    world.post(&format!("{path}/ingest?wait=true"), json!({})).await.ok();
    world.make_due(id_of(&document)).await;
    world.take_up_work();
    let failed = world.until(&path, |document| document["status"] == "failed").await;
    assert_eq!(json!([failed["error"], failed["content"]]), json!(["CONVERSION_TIMEOUT", "Typed"]));
}

#[tokio::test]
async fn an_interrupted_ingestion_is_taken_up_again_under_the_same_key_but_not_for_ever() {
    let world = World::new().await;
    converting(&world, json!({ "content_type_glob": "audio/*" })).await;
    world.provider.serve("/convert", |_| Reply::json(200, &json!("Late")).after(Duration::from_secs(600)));
    let file = upload(&world, "a", "audio/mpeg", b"sound").await;
    let document = world.post("/documents/ingest", json!({ "file_id": file })).await.ok();
    assert_eq!(document["status"], "pending");
    world.take_up_work();
    let path = format!("/documents/{}/status", id_of(&document));
    for calls in 1..=3 {
        world.until(&path, |_| world.provider.requests_to("/convert").len() == calls).await;
        world.make_due(id_of(&document)).await;
    }
    assert_eq!(world.until(&path, |status| status["status"] == "failed").await["error"], "INGESTION_TIMEOUT");
    let sent = world.provider.requests_to("/convert");
    let key = sent[0].header("idempotency-key");
    assert!(!key.is_empty() && sent.iter().all(|call| call.header("idempotency-key") == key));
}
