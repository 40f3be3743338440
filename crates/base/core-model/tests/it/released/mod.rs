//! Records that the releases wrote: each must be decoded whole, and a plan must keep its hash.
//!
//! Each file beside this one has the records of one release's data directory, and must never change. A line is a kind, a
//! space and the record as it was stored. A plan follows its hash, and a plan file is one JSON string.

use formwork_core_model::{Event, JournalEntry, Json, OperationRecord, Plan, PlanHash, Row, read_stored};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::io::Read as _;

const FIXTURES: [&[u8]; 3] =
    [include_bytes!("format-3.txt.gz"), include_bytes!("format-5.txt.gz"), include_bytes!("format-8.txt.gz")];

/// The records of one kind, from all releases.
fn records(kind: &str) -> Vec<String> {
    let prefix = format!("{kind} ");
    let mut records = Vec::new();
    for fixture in FIXTURES {
        let mut text = String::new();
        flate2::read::GzDecoder::new(fixture).read_to_string(&mut text).expect("compressed text");
        records.extend(text.lines().filter_map(|line| line.strip_prefix(&prefix)).map(str::to_owned));
    }
    records
}

/// Decodes a record, and asserts that it is encoded to the same bytes.
pub(crate) fn round_trip<T: Serialize + DeserializeOwned>(record: &str) -> T {
    let decoded: T = read_stored(record).unwrap_or_else(|error| panic!("{error}: {record}"));
    assert_eq!(serde_json::to_string(&decoded).expect("JSON"), record);
    decoded
}

fn assert_round_trips<T: Serialize + DeserializeOwned>(kind: &str, count: usize) {
    let records = records(kind);
    assert_eq!(records.len(), count);
    for record in records {
        round_trip::<T>(&record);
    }
}

#[test]
fn plans_keep_their_bytes_and_hashes() {
    let records = records("plan");
    assert_eq!(records.len(), 10);
    for record in records {
        let (hash, plan) = record.split_once(' ').expect("a hash and a plan");
        assert_eq!(round_trip::<Plan>(plan).hash().to_string(), hash);
    }
}

#[test]
fn the_plans_of_plan_files_keep_their_bytes_and_hashes() {
    #[derive(Deserialize)]
    struct PlanFile {
        plan_hash: PlanHash,
        plan: Json,
    }

    let records = records("plan-file");
    assert_eq!(records.len(), 3);
    for record in records {
        let text: String = read_stored(&record).expect("a string");
        let file: PlanFile = read_stored(&text).expect("a plan file");
        assert_eq!(round_trip::<Plan>(&file.plan.to_string()).hash(), file.plan_hash);
    }
}

#[test]
fn rows_keep_all_their_facts() {
    let records = records("row");
    assert_eq!(records.len(), 1237);
    for record in records {
        let row: Row = read_stored(&record).expect("a row");
        let written = json!(row);
        assert_eq!(round_trip::<Row>(&written.to_string()), row);
        let stored: Json = read_stored(&record).expect("JSON");
        for (name, value) in stored.as_object().expect("an object") {
            if name != "metadata" {
                assert_eq!(written[name], *value, "{name} of {record}");
            }
        }
        let mut packed = json!(row.declared_metadata());
        if let Some(target) = written.get("first_target") {
            packed["$first_target"] = target.clone();
        }
        assert_eq!(packed, stored["metadata"]);
    }
}

#[test]
fn journal_entries_keep_their_bytes() {
    assert_round_trips::<JournalEntry>("journal", 457);
}

#[test]
fn events_keep_their_bytes() {
    assert_round_trips::<Event>("event", 463);
}

#[test]
fn operations_keep_their_bytes() {
    assert_round_trips::<OperationRecord>("operation", 10);
}
