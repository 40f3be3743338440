//! Looking for secrets where none may be.

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD_NO_PAD, URL_SAFE_NO_PAD};
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

/// Every spelling in which a canary must not be found.
fn spellings(canary: &str) -> Vec<Vec<u8>> {
    let hex = canary.bytes().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().concat();
    let mut all = vec![canary.as_bytes().to_vec(), hex.to_uppercase().into_bytes(), hex.into_bytes()];
    for shift in 0..3 {
        // Preceding bytes shift the Base64 groups; the first and the last group also hold bits of neighbouring bytes.
        let shifted = [&b"\0\0"[..shift], canary.as_bytes()].concat();
        for encoded in [STANDARD_NO_PAD.encode(&shifted), URL_SAFE_NO_PAD.encode(&shifted)] {
            all.push(encoded.as_bytes()[4..encoded.len() - 4].to_vec());
        }
    }
    all
}

/// The canaries that some bytes hold, however they are spelled.
pub fn found(canaries: &[&'static str], bytes: &[u8]) -> Vec<&'static str> {
    // The tests are unoptimised and search megabytes, so one pass looks for all spellings.
    let mut by_first_byte: [Vec<(&str, Vec<u8>)>; 256] = [const { Vec::new() }; 256];
    for &canary in canaries {
        for spelling in spellings(canary) {
            by_first_byte[usize::from(spelling[0])].push((canary, spelling));
        }
    }
    let mut present = BTreeSet::new();
    for (at, &byte) in bytes.iter().enumerate() {
        for (canary, spelling) in &by_first_byte[usize::from(byte)] {
            if bytes[at..].starts_with(spelling) {
                present.insert(*canary);
            }
        }
    }
    canaries.iter().copied().filter(|canary| present.contains(canary)).collect()
}

/// The canaries that the files of a directory hold, with the files.
pub fn in_files(canaries: &[&'static str], directory: &Path) -> Vec<String> {
    let mut hits = Vec::new();
    for entry in fs::read_dir(directory).expect("readable") {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            hits.extend(in_files(canaries, &path));
        } else if path.is_file() {
            let canaries = found(canaries, &fs::read(&path).expect("readable"));
            hits.extend(canaries.into_iter().map(|canary| format!("{canary} in {}", path.display())));
        }
    }
    hits
}
