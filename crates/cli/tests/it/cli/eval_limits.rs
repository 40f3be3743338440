//! An evaluation that does not end, or that keeps growing, is a clear error.

use crate::common::{Home, Ran};
use std::process::Stdio;

fn with_label(label: &str) -> Home {
    let home = Home::new();
    let header = "amends \"formae:/forma.pkl\"\nimport \"formae:/formae.pkl\"";
    home.write("main.pkl", format!("{header}\nforma {{ new formae.Stack {{ label = {label} }} }}\n"));
    home
}

fn assert_says(ran: &Ran, parts: &[&str]) {
    assert!(parts.iter().all(|part| ran.stderr.contains(part)), "{}", ran.stderr);
}

#[test]
fn an_endless_loop_stops_at_the_time_limit() {
    let home = with_label("IntSeq(0, 9000000000000).fold(0, (a, b) -> b % 2).toString()");
    let ran = home.run(&["eval", "main.pkl", "--eval-timeout", "2s"]).exits(1);
    assert_says(&ran, &["timed out after 2 second", "FORMWORK_EVAL_TIMEOUT"]);
}

#[test]
fn a_growing_value_stops_at_the_memory_limit() {
    let home = with_label("IntSeq(0, 50).fold(\"x\", (a, b) -> a + a).sha256");
    let ran = home.run_with(&["eval", "main.pkl"], &[("FORMWORK_EVAL_MEMORY", "64MiB")]).exits(1);
    assert_says(&ran, &["of memory", "--eval-memory"]);
}

#[test]
fn the_watchdog_stops_a_read_that_blocks() {
    let home = with_label("read(\"file:///dev/stdin\").text");
    let line = ["eval", "main.pkl", "--eval-timeout=1s", "--output-consumer", "machine"];
    let mut child = home.command(&line).stdin(Stdio::piped()).spawn().expect("it starts");
    let _open = child.stdin.take();
    let ran = crate::common::finish(child).exits(1);
    assert_says(&ran, &["timed out after 1 second", "--eval-timeout"]);
    assert_eq!(ran.json()["error"]["code"], "VALIDATION_FAILED");
}

#[test]
fn the_watchdog_stops_a_read_that_never_ends() {
    let home = with_label("read(\"file:///dev/zero\").text");
    let ran = home.run(&["eval", "main.pkl", "--eval-memory", "64MiB"]).exits(1);
    assert_says(&ran, &["more than 64 MiB of memory", "--eval-memory"]);
}

#[test]
fn an_invalid_limit_is_rejected_with_the_valid_values() {
    let home = with_label("\"a\"");
    assert_says(&home.run(&["eval", "main.pkl", "--eval-memory", "lots"]).exits(2), &["64MiB"]);
    let ran = home.run_with(&["eval", "main.pkl"], &[("FORMWORK_EVAL_TIMEOUT", "soon")]).exits(1);
    assert_says(&ran, &["FORMWORK_EVAL_TIMEOUT", "30s"]);
}
