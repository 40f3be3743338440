//! The call of a Terraform module: one resource that stands for many objects.
//!
//! Its objects are the members of the property [`RESOURCES`], by address. A step's patch has their changes, and for each
//! changed object an entry at [`ACTION`] that says what happens to it.

use crate::{Json, Path, Segment, TypeName};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The type of a module call.
pub const MODULE_TYPE: &str = "TERRAFORM::Module::Call";
/// Its namespace, which is also that of a target with several providers.
pub const NAMESPACE: &str = "TERRAFORM";
/// The property with the attributes of each object.
pub const RESOURCES: &str = "resources";
/// The property with the module's outputs.
pub const OUTPUTS: &str = "outputs";
/// The key, beside an object's attributes, of its [`InnerAction`]. No attribute has this name.
pub const ACTION: &str = "$action";
/// The key, beside an object's attributes, of the address that it had before.
pub const MOVED_FROM: &str = "$movedFrom";
/// The key, beside an object's attributes, of the names of those that force its replacement.
pub const FORCED_BY: &str = "$forcedBy";
/// The key, beside an object's attributes, of its [`Declaration`].
pub const DECLARED_AT: &str = "$declaredAt";
/// The property that a patch sets if it lists all objects of a new call.
pub const PLANNED: &str = "$planned";
/// The property with a mark for each secret output, which changes with the output.
pub const SECRET_MARKS: &str = "secretMarks";
/// The property in which a create or update is sent its [`Approved`] changes.
pub const APPROVED: &str = "$approved";
/// The property with the objects that a killed run may have created without saving them: their ids or null, by address.
pub const UNSAVED: &str = "$unsaved";
/// The member of the target's configuration in which a run is sent what the user has [`Decided`] about those.
pub const DECIDED: &str = "$decided";
/// The change in which a plan hands the host the answers of the module's data sources, which may be secret. The host sends
/// them back in the member of the target's configuration with this name, whenever that plan is made again.
pub const READS: &str = "$reads";
/// The property with the [`InnerAction`]s of a destroy other than deletes, by address.
pub const ON_DESTROY: &str = "$onDestroy";

/// Whether a type is that of module calls.
pub fn is_module(type_name: &TypeName) -> bool {
    type_name.as_str() == MODULE_TYPE
}

/// The planned action on one object of a module.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum InnerAction {
    /// It is created.
    Create,
    /// It is changed in place.
    Update,
    /// It is deleted, and another is created.
    Replace,
    /// It is deleted.
    Delete,
    /// It leaves the module's state, and stays at its provider.
    Forget,
    /// Only its address changes.
    Move,
    /// It is no object but an action of a provider, which is run.
    Invoke,
    /// It exists already, and is imported into the module's state. It may be changed in place too.
    Adopt,
    /// It is no object but a data source, which is read during the apply.
    Read,
}

impl InnerAction {
    /// Whether the existing object is deleted.
    pub fn deletes(self) -> bool {
        matches!(self, Self::Replace | Self::Delete)
    }
}

/// The place in a module's code that declares an object.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Declaration {
    /// The file, as the module's user would find it.
    pub file: String,
    /// The first line of its block, from 1.
    pub line: u32,
    /// The lines of the attributes that the block sets.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub attributes: BTreeMap<String, u32>,
}

impl Declaration {
    /// The place of an attribute if the block sets it, and otherwise that of the block.
    pub fn place(&self, attribute: Option<&str>) -> crate::SourceRange {
        let line = attribute.and_then(|name| self.attributes.get(name)).copied().unwrap_or(self.line);
        crate::SourceRange { file: self.file.as_str().into(), line, column: 1, end_line: line, end_column: 1 }
    }
}

/// The address of the object that a path lies in, and the rest of the path.
pub fn inner_path(path: &Path) -> Option<(&str, &[Segment])> {
    match path.segments() {
        [Segment::Key(first), Segment::Key(address), rest @ ..] if &**first == RESOURCES => {
            Some((&**address, rest))
        }
        _ => None,
    }
}

/// Whether a path is that of an object's [`ACTION`].
pub fn is_action(path: &Path) -> bool {
    matches!(inner_path(path), Some((_, [Segment::Key(key)])) if &**key == ACTION)
}

/// The resource type in an address: `aws_s3_bucket` in `module.logs.aws_s3_bucket.this[0]`.
pub fn type_in(address: &str) -> &str {
    own_parts(address).next().unwrap_or_default()
}

/// The type in the address of a data source: `data.aws_ami` in `module.web.data.aws_ami.newest`.
pub fn data_type_in(address: &str) -> Option<String> {
    let mut parts = own_parts(address);
    if parts.next()? != "data" {
        return None;
    }
    Some(format!("data.{}", parts.next()?))
}

/// The parts of an address that follow its modules.
fn own_parts(address: &str) -> impl Iterator<Item = &str> {
    // Split at the dots outside quoted keys, and then skip each `module.NAME` pair.
    let mut is_quoted = false;
    let mut is_escaped = false;
    let mut parts = address.split(move |character: char| {
        is_quoted ^= character == '"' && !is_escaped;
        is_escaped = character == '\\' && !is_escaped;
        character == '.' && !is_quoted
    });
    let mut part = parts.next();
    while part == Some("module") {
        part = parts.nth(1);
    }
    part.into_iter().chain(parts)
}

/// Whether the object at an address exists only in the state, so that it can be neither orphaned nor shared.
pub fn is_state_only(address: &str) -> bool {
    let kind = type_in(address);
    kind == "terraform_data"
        || ["null_", "random_", "time_", "tls_"].iter().any(|prefix| kind.starts_with(prefix))
}

/// The user's decisions about a call's [`UNSAVED`] objects.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Decided {
    /// The ids of those to import, by address.
    pub adopted: BTreeMap<String, String>,
    /// Whether the others do not exist.
    pub discards: bool,
}

impl Decided {
    /// Whether the user has decided what happens to the unsaved object at an address.
    pub fn covers(&self, address: &str) -> bool {
        self.discards || self.adopted.contains_key(address)
    }
}

/// One change of an object that a plan showed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Approved {
    /// Where, in the call's properties.
    pub path: Path,
    /// The new value; null if it is removed or open.
    pub after: Json,
    /// Whether the new value is unknown or secret, so that any will do.
    pub is_open: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_keys_of_modules_do_not_hide_the_type() {
        assert_eq!(type_in(r#"module.a["x\".y"].module.b.aws_vpc.this["c.d"]"#), "aws_vpc");
        assert!(
            is_state_only("module.a[0].random_pet.name") && !is_state_only("module.random_a.local_file.b")
        );
    }
}
