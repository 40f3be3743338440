//! The resource types of the file system. An object's native id is its path within the target's root.

mod content;
mod contents;
mod directory;
mod file;
mod located;
mod symlink;

pub(crate) use contents::{DIRECTORY, contents, is_deleted_directory};
pub(crate) use directory::DirectoryType;
pub(crate) use file::FileType;
pub(crate) use symlink::SymlinkType;
