//! Finds broken imports. Pkl resolves an import only when it is used, so evaluation would not report an
//! unused one.

use super::{Mistake, Root};
use crate::inspect::read_file;
use crate::installed::SCHEMA;
use pkl_parser::{Interner, Span, parse_module};
use std::collections::BTreeSet;

/// The size limit for a module that is checked, in bytes.
const LARGEST: u64 = 16 << 20;

/// Checks the imports of each module.
pub(super) fn check(root: &Root, modules: &[String], mistakes: &mut BTreeSet<Mistake>) {
    for module in modules {
        let path = root.directory.join(SCHEMA).join(module);
        // An unreadable module has already been reported.
        let Some(text) = read_file(&path, LARGEST).ok().and_then(|bytes| String::from_utf8(bytes).ok())
        else {
            continue;
        };
        for (span, uri) in imports(&text) {
            let Some(wrong) = import_error(root, modules, module, &uri) else { continue };
            let file = format!("{SCHEMA}/{module}");
            let place = place(&text, span);
            // Evaluation may already have reported this line.
            let is_told =
                |told: &Mistake| told.file == file && told.place.is_some_and(|(line, _)| line == place.0);
            if !mistakes.iter().any(is_told) {
                mistakes.insert(Mistake { file, place: Some(place), message: wrong });
            }
        }
    }
}

/// The URIs that a module amends, extends or imports, except glob imports. Empty if the module does not
/// parse.
fn imports(text: &str) -> Vec<(Span, String)> {
    let parsed = parse_module(text, &Interner::new());
    if !parsed.diagnostics.is_empty() {
        return Vec::new();
    }
    let ast = &parsed.ast;
    let root = parsed.root;
    let base = root.decl.and_then(|declaration| declaration.base).map(|base| (base.span, base.uri));
    let imports =
        ast[root.imports].iter().filter(|import| !import.glob).map(|import| (import.span, import.uri));
    base.into_iter()
        .chain(imports)
        .filter_map(|(span, uri)| Some((span, ast.constant(uri)?.to_owned())))
        .collect()
}

/// Returns the error message for an import in a module, if the import is broken.
fn import_error(root: &Root, modules: &[String], module: &str, uri: &str) -> Option<String> {
    let shown = crate::escape::shown(uri, 200);
    let outside = || {
        Some(format!("`{shown}` is outside `{SCHEMA}`, and only that directory is installed with the plugin"))
    };
    // Dependencies and triple-dot imports are not relative to the module, so they are not checked.
    if uri.starts_with('@') || uri.starts_with(".../") {
        return None;
    }
    if uri.starts_with('/') || uri.starts_with("file:") {
        return outside();
    }
    // Neither are other schemes, such as `pkl:` and `package:`.
    if uri.split('/').next().is_some_and(|first| first.contains(':')) {
        return None;
    }
    // Resolve the URI against the module's directory, without leaving the schema's.
    let mut parts: Vec<&str> = module.split('/').collect();
    parts.pop();
    for part in uri.split('/') {
        match part {
            "" | "." => {}
            ".." if parts.is_empty() => return outside(),
            ".." => _ = parts.pop(),
            part => parts.push(part),
        }
    }
    let named = pkl_core::reader::percent_decode(&parts.join("/"));
    let is_there = modules.contains(&named) || root.directory.join(SCHEMA).join(&named).is_file();
    (!is_there).then(|| format!("there is no module `{shown}`"))
}

/// Line and column, counted from one.
fn place(text: &str, span: Span) -> (u32, u32) {
    let before = text.get(..span.start as usize).unwrap_or_default();
    let line = before.matches('\n').count() + 1;
    let column = before.rsplit('\n').next().unwrap_or_default().chars().count() + 1;
    (u32::try_from(line).unwrap_or(u32::MAX), u32::try_from(column).unwrap_or(u32::MAX))
}
