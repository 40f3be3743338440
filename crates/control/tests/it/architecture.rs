//! The rules of this crate's structure that the compiler cannot enforce.

use std::path::Path;

/// The files below `src/` whose code, without comments, contains `text`.
fn files_with(text: &str) -> Vec<String> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let mut pending = vec![root.clone()];
    let mut found = Vec::new();
    while let Some(path) = pending.pop() {
        if path.is_dir() {
            pending.extend(path.read_dir().unwrap().map(|entry| entry.unwrap().path()));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let source = std::fs::read_to_string(&path).unwrap();
            if source.lines().any(|line| !line.trim_start().starts_with("//") && line.contains(text)) {
                found.push(path.strip_prefix(&root).unwrap().display().to_string().replace('\\', "/"));
            }
        }
    }
    found
}

#[test]
fn the_pipeline_imports_no_front_end() {
    // Each is also the start of the template front end's name, `formation`.
    for front_end in ["formwork_forma", "crate::forma"] {
        let mut files = files_with(front_end);
        files.retain(|file| file.starts_with("deploy/"));
        assert_eq!(files, [""; 0], "these use `{front_end}`");
    }
}

#[test]
fn one_file_starts_operations() {
    assert_eq!(files_with("BeginRequest"), ["deploy/start.rs"]);
}

#[test]
fn public_functions_return_boxed_futures() {
    assert_eq!(files_with("pub async fn"), [""; 0]);
}
