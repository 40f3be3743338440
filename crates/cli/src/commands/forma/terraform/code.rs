//! Reads and adjusts the text of an imported forma.

use formwork_diagnostics::text;
use formwork_plugin_terraform::naming::WORKING_DIRECTORY_KEY;
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::Path;

/// The text of a forma, followed by those of the files beside it that it imports.
pub(super) fn with_imports(main: &Path) -> String {
    let own = text::read(main).unwrap_or_default();
    let names = own.lines().filter_map(|line| line.strip_prefix("import \"")?.split_once('"'));
    let beside = names.filter(|(name, _)| !name.contains(['/', ':']));
    let others: Vec<String> =
        beside.filter_map(|(name, _)| text::read(main.with_file_name(name)).ok()).collect();
    format!("{own}\n{}", others.join("\n"))
}

/// The variables that formatted code declares in its class `Settings`, each with the rest of its first line.
pub(super) fn variables(code: &str) -> BTreeMap<&str, &str> {
    let class = code.lines().skip_while(|line| *line != "class Settings {").take_while(|line| *line != "}");
    let members = class.filter_map(|line| line.strip_prefix("  ")?.split_once(':'));
    members.map(|(name, rest)| (name.trim_matches('`'), rest)).collect()
}

/// Rewrites generated code so that it works in any checkout: a target's working directory that is the absolute path
/// `directory` becomes the path `relative`, resolved against the project.
pub(super) fn with_relative_directory(code: &str, directory: &Path, relative: &str) -> String {
    let quoted = |path: &str| Value::from(path).to_string();
    let absolute = quoted(&directory.to_string_lossy());
    let portable =
        format!("import(\"@formae/ext/paths.pkl\").inCheckout(read(\"PklProject\"), {})", quoted(relative));
    let setting = format!("{WORKING_DIRECTORY_KEY} =");
    let mut adjusted = String::new();
    let mut rest = code;
    // The formatter moves a long value to the next line.
    while let Some((before, after)) = rest.split_once(&setting) {
        adjusted.extend([before, &setting]);
        rest = after;
        if let Some(following) = after.trim_start().strip_prefix(&absolute) {
            adjusted.extend([" ", &portable]);
            rest = following;
        }
    }
    adjusted.push_str(rest);
    pkl_format::format(&adjusted).unwrap_or(adjusted)
}
