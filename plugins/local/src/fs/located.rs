//! The properties and checks that directories, files and links share: a path, permissions and an owner.

use crate::confined::{Attributes, FilePath, Kind, Query, Scope, Status, list};
use crate::fault::Fault;
use crate::fields::{Fields, text, whole};
use crate::local_type::{LocalContext, Page};
use formwork_model::{Json, LookupRule, NativeId, Path, TypeCapabilities};
use formwork_plugin::{ListResult, OperationErrorCode};
use serde_json::Map;

/// The parameter by which the children of a directory are listed, and the property that carries it.
const DIRECTORY: &str = "directory";

/// The outputs that all of them have.
const OUTPUTS: [&str; 2] = ["path", DIRECTORY];

/// How the engine may treat a type of the file system. The caller chooses the id, so that an object
/// can be looked up after a create whose outcome is unknown.
pub(super) fn capabilities(outputs: &[&str]) -> TypeCapabilities {
    TypeCapabilities {
        lookup: LookupRule::ByNativeId(Path::of(["path"])),
        validate: true,
        outputs: OUTPUTS.iter().chain(outputs).map(|output| (*output).into()).collect(),
        ..TypeCapabilities::of_plugin()
    }
}

/// Reads `path`. If `directory` is declared, it must be that path's parent.
pub(super) fn location(fields: &mut Fields<'_>) -> Option<FilePath> {
    let path = fields.required("path", |value| FilePath::parse_below(text(value)?));
    let directory = fields.optional(DIRECTORY, |value| FilePath::parse(text(value)?));
    if let (Some(path), Some(directory)) = (&path, directory)
        && path.parent() != directory
    {
        fields.report(DIRECTORY, format!("must be `{}`, the parent directory of `path`", path.parent()));
    }
    path
}

/// Permissions and owner, as far as they are declared. The permissions must leave the owner those `needed`, so that
/// the plugin can read the object afterwards; a superuser needs none.
pub(super) fn attributes(fields: &mut Fields<'_>, needed: OwnerAccess) -> Attributes {
    let is_superuser = rustix::process::geteuid().is_root();
    let id = |value| {
        let id = whole(value, 0, u64::from(u32::MAX - 1))?;
        u32::try_from(id).map_err(|_| "is too large".to_owned())
    };
    Attributes {
        mode: fields.optional("mode", |value| check_owner_access(mode(value)?, needed, is_superuser)),
        owner: fields.optional("owner", id),
        group: fields.optional("group", id),
    }
}

/// The access that the owner of an object must keep.
#[derive(Clone, Copy)]
pub(super) enum OwnerAccess {
    /// To read a file.
    Read,
    /// To enter a directory, and see what is in it.
    Enter,
}

/// Returns a mode if it leaves the owner the access that the plugin needs.
fn check_owner_access(mode: u32, needed: OwnerAccess, is_superuser: bool) -> Result<u32, String> {
    let (bits, what) = match needed {
        OwnerAccess::Read => (0o400, "read it (`0400`)"),
        OwnerAccess::Enter => (0o500, "enter and read it (`0500`)"),
    };
    if is_superuser || mode & bits == bits {
        return Ok(mode);
    }
    Err(format!("must let the owner {what}: otherwise the plugin cannot inspect or remove it"))
}

/// Parses a mode of four octal digits.
fn mode(value: &Json) -> Result<u32, String> {
    let text = text(value)?;
    let digits = text.len() == 4 && text.bytes().all(|digit| matches!(digit, b'0'..=b'7'));
    match u32::from_str_radix(text, 8) {
        Ok(mode) if digits => Ok(mode),
        _ => Err("must be four octal digits, such as `0644`".to_owned()),
    }
}

/// Adds `path` and `directory` to an object's properties.
pub(super) fn show_location(path: &FilePath, shown: &mut Map<String, Json>) {
    shown.insert("path".to_owned(), path.as_str().into());
    if !path.is_root() {
        shown.insert(DIRECTORY.to_owned(), path.parent().as_str().into());
    }
}

/// Adds `mode`, `owner` and `group` to an object's properties.
pub(super) fn show_attributes(status: Status, shown: &mut Map<String, Json>) {
    shown.insert("mode".to_owned(), format!("{:04o}", status.mode).into());
    shown.insert("owner".to_owned(), status.owner.into());
    shown.insert("group".to_owned(), status.group.into());
}

/// The path that a native id is; `None` if nothing can have the id.
pub(super) fn path_of(id: &str) -> Option<FilePath> {
    FilePath::parse(id).ok()
}

/// Refuses to move something: its path is its identity.
pub(super) fn check_not_moved(path: &FilePath, id: &str) -> Result<(), Fault> {
    if path.as_str() == id {
        return Ok(());
    }
    Err(Fault::invalid(format!("`path` cannot change: it is `{id}`, not `{path}`")))
}

/// The error for an update of an object that does not exist.
pub(super) fn gone(what: &str, id: &str) -> Fault {
    Fault::missing(format!("there is no {what} `{id}`"))
}

/// Turns `NOT_FOUND`, as for a missing parent directory, into `None`.
pub(super) fn none_if_missing<T>(found: Result<Option<T>, Fault>) -> Result<Option<T>, Fault> {
    match found {
        Err(fault) if fault.code == OperationErrorCode::NotFound => Ok(None),
        found => found,
    }
}

/// Adds advice to the error for a missing parent directory.
pub(super) fn with_parent_hint<T>(made: Result<T, Fault>) -> Result<T, Fault> {
    made.map_err(|fault| match fault.code {
        OperationErrorCode::NotFound => Fault::missing(format!(
            "{}: declare it as `LOCAL::FS::Directory` and refer to it in `directory`",
            fault.message
        )),
        _ => fault,
    })
}

/// A page of paths; those in one directory if the parameters name one.
pub(super) fn page_of(context: &LocalContext, kind: Kind, page: Page<'_>) -> Result<ListResult, Fault> {
    let mut scope = Scope::Everywhere;
    for (name, value) in page.parameters {
        if name != DIRECTORY {
            return Err(Fault::invalid(format!("`{name}` is not a list parameter; use `{DIRECTORY}`")));
        }
        let path = text(value).and_then(FilePath::parse);
        scope = Scope::In(path.map_err(|message| Fault::invalid(format!("`{DIRECTORY}` {message}")))?);
    }
    let listing = list(&context.root, &Query { kind, scope, after: page.after, limit: page.limit })?;
    Ok(ListResult::page(listing.paths.into_iter().map(NativeId::from).collect(), listing.next))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_made_can_be_looked_at_afterwards() {
        for (mode, needed, kept) in [
            (0o200, OwnerAccess::Read, false),
            (0o000, OwnerAccess::Read, false),
            (0o400, OwnerAccess::Read, true),
            (0o400, OwnerAccess::Enter, false),
            (0o300, OwnerAccess::Enter, false),
            (0o500, OwnerAccess::Enter, true),
        ] {
            assert_eq!(check_owner_access(mode, needed, false).is_ok(), kept, "{mode:04o}");
            assert_eq!(check_owner_access(mode, needed, true), Ok(mode), "a superuser may read anything");
        }
    }
}
