//! The runtime's codes are texts in its source, so only a search can show that the reference has them all.

use std::path::Path;

const REFERENCE: &str = include_str!("../../../../docs/reference/agent-errors.md");
/// The texts in capitals that are environment variables, or codes that no client sees.
const OTHERS: [&str; 11] = [
    "EMBEDDING_API_KEY",
    "EMBEDDING_BASE_URL",
    "EMBEDDING_DIMENSIONS",
    "EMBEDDING_MODEL",
    "EMBEDDING_PROVIDER",
    "FORMWORK_PUBLIC_URL",
    "FORMWORK_TEST_WEBHOOK_PAUSE_MS",
    "LEASE_LOST",
    "OLLAMA_BASE_URL",
    "SOAT_TOOL_CALL_TIMEOUT_MS",
    "TOOL_EGRESS_ALLOWED_HOSTS",
];

fn source_below(directory: &Path) -> String {
    let paths =
        std::fs::read_dir(directory).expect("a directory").map(|entry| entry.expect("an entry").path());
    let read = |path: &Path| {
        if path.is_dir() { source_below(path) } else { std::fs::read_to_string(path).expect("a text") }
    };
    paths.map(|path| read(&path)).collect()
}

#[test]
fn the_reference_lists_exactly_the_codes_of_the_source() {
    let source = source_below(&Path::new(env!("CARGO_MANIFEST_DIR")).join("src"));
    let is_code = |text: &&str| {
        text.len() > 8 && text.contains('_') && text.bytes().all(|it| it.is_ascii_uppercase() || it == b'_')
    };
    let mut used: Vec<_> = source.split('"').filter(is_code).filter(|text| !OTHERS.contains(text)).collect();
    used.sort_unstable();
    used.dedup();
    let listed: Vec<_> =
        REFERENCE.lines().filter_map(|line| line.strip_prefix("| `")?.split('`').next()).collect();
    assert_eq!(listed, used);
}
