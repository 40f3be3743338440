//! The checksum of a LOCAL file is secret if its content is, since it lets anyone test a guess. The plugin gets
//! `content` as plain text, and cannot know.

use formwork_core_model::{Object, Path, Stored, TypeName};

/// The property of a file that the plugin knows to be secret. It reports no content, size or checksum of such a file.
pub(crate) const SECRET_CONTENT: &str = "secretContent";

/// The path of a type's checksum, and the paths of the properties that it is computed from. They are spellings of one
/// value, and a read may use another than the declaration.
pub fn checksum_of(type_name: &TypeName) -> Option<(Path, [Path; 3])> {
    let contents = || ["content", "contentBase64", SECRET_CONTENT].map(|name| Path::of([name]));
    (type_name.as_str() == "LOCAL::FS::File").then(|| (Path::of(["sha256"]), contents()))
}

/// The path of an object's checksum, if the state has only its digest.
pub fn secret_checksum(object: &Object) -> Option<Path> {
    let (checksum, _) = checksum_of(&object.type_name)?;
    matches!(object.echo.at(&checksum), Some(Stored::Leaf(_))).then_some(checksum)
}
