//! `pkl:EvaluatorSettings`: paths as they are seen from a project's directory, on either kind of system.

use super::Table;
use crate::error::Result;
use crate::reader::{check_uri, percent_decode};
use crate::value::Value;
use crate::vm::Vm;

pub(super) static METHODS: Table = &[("pkl.EvaluatorSettings#located", located)];

/// `located(path, file, onWindows)`: resolves `path` against the directory of the `file:` URI, and normalises it.
fn located(vm: &mut Vm<'_>, _: Value, args: &[Value]) -> Result<Value> {
    let path = vm.str(args[0]);
    let uri = vm.str(args[1]);
    check_uri("Resource", uri)?;
    let rest = uri.strip_prefix("file:").unwrap_or(uri);
    let (host, file) = match rest.strip_prefix("//") {
        Some(rest) => rest.split_at(rest.find('/').unwrap_or(rest.len())),
        None => ("", rest),
    };
    let directory = percent_decode(&file[..file.rfind('/').map_or(0, |slash| slash + 1)]);
    let found = match args[2] {
        Value::True => on_windows(host, &directory, &path.replace('\\', "/")).replace('/', "\\"),
        _ if path.starts_with('/') => normal("/", path),
        _ => normal("/", &format!("{directory}{path}")),
    };
    Ok(vm.heap.string(found))
}

fn has_drive(path: &str) -> bool {
    matches!(path.as_bytes(), [letter, b':', ..] if letter.is_ascii_alphabetic())
}

/// Resolves `path` against a directory by the rules of Windows. Arguments and result use forward slashes.
fn on_windows(host: &str, directory: &str, path: &str) -> String {
    // A URI with a host names a UNC share, and `/C:/…` a drive.
    let directory = match directory.strip_prefix('/') {
        _ if !host.is_empty() => format!("//{host}{directory}"),
        Some(rest) if has_drive(rest) => rest.to_owned(),
        _ => directory.to_owned(),
    };
    // A path with one leading slash is relative to the root of the directory's drive or share.
    let whole = match path.strip_prefix('/') {
        _ if has_drive(path) || path.starts_with("//") => path.to_owned(),
        Some(_) => format!("{}{path}", split_root(&directory).0),
        None => directory + path,
    };
    let (root, rest) = split_root(&whole);
    normal(root, rest)
}

/// The drive or share of a path, and the rest.
fn split_root(path: &str) -> (&str, &str) {
    let length = match path.strip_prefix("//") {
        Some(share) => share.match_indices('/').nth(1).map_or(path.len(), |(slash, _)| slash + 3),
        None if has_drive(path) => 2 + usize::from(path[2..].starts_with('/')),
        None => usize::from(path.starts_with('/')),
    };
    path.split_at(length)
}

/// A path without `.`, `..` and repeated or final slashes. Nothing is above the root.
fn normal(root: &str, rest: &str) -> String {
    let mut parts = Vec::new();
    for part in rest.split('/') {
        match part {
            "" | "." => {}
            ".." => drop(parts.pop()),
            name => parts.push(name),
        }
    }
    format!("{root}{}", parts.join("/"))
}
