//! Requests about single objects of a [module call](crate::module_call): for its next run, and for edits of its state.
//!
//! Both reach the plugin as reserved members of the target's configuration. An [`Edit`] comes with the import of a known
//! object. It stores nothing: the answer has the new private bytes and properties, and an [`Edited`] as its declaration.
//!
//! Private bytes are the plugin's own opaque state of a resource. A parcel carries objects from one resource to
//! another.

use crate::{Path, TypeName};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The member of the target's configuration in which a plan and a run are sent what is [`Requested`].
pub const REQUESTED: &str = "$requested";
/// The member of the target's configuration in which an import is sent an [`Edit`].
pub const EDIT: &str = "$edit";
/// The member, beside an [`Edit`] or an [`Edited`], with the objects that are on their way. It is a secret string that only
/// the plugin reads. After [`Edit::Convert`] it is the object, as an instance of a Terraform state in JSON.
pub const PARCEL: &str = "$parcel";
/// The key, beside an object's attributes in a patch, of those that it has before it comes into the call.
pub const EXISTING: &str = "$existing";

/// The changes of single objects that a user asks for.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Requested {
    /// The addresses of those to replace.
    pub replace: Vec<String>,
    /// The ids of those to import, by address. An id may be secret.
    pub import: BTreeMap<String, String>,
    /// The addresses to limit the plan to, with what they depend on. Empty for the whole call.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub only: Vec<String>,
    /// The addresses to leave out of the plan, with what depends on them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub exclude: Vec<String>,
    /// Whether the objects of `only`, and what depends on them, are deleted instead of applied.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub destroy: bool,
}

impl Requested {
    /// Whether the plan covers only some of the call's objects.
    pub fn is_partial(&self) -> bool {
        !self.only.is_empty() || !self.exclude.is_empty()
    }
}

/// One edit of a call's state, or one stage of a move between two resources.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Edit {
    /// Drops the objects at these addresses.
    Remove(Vec<String>),
    /// Gives objects another address in the call.
    Rename {
        /// Their address.
        from: String,
        /// The new one.
        to: String,
    },
    /// Takes the objects at an address out of the call, into a parcel.
    Take(String),
    /// Makes a parcel of the object of a plain resource, whose private bytes are given.
    Pack {
        /// The resource's type.
        type_name: TypeName,
        /// The secrets in its declaration.
        secret_paths: Vec<Path>,
        /// Whether it is tainted.
        is_tainted: bool,
    },
    /// Notes in a parcel where the target leads. Its objects are then accepted only where another target leads there too.
    Locate,
    /// Puts a parcel's objects at an address of the call. Without private bytes the call is new.
    Put(String),
    /// Turns a parcel's only object into that of a plain resource on the target.
    Convert,
}

/// The result of an [`Edit`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Edited {
    /// The addresses of the objects that have left the call.
    pub removed: Vec<String>,
    /// The old address of each object that has a new one, by the new one.
    pub moved: BTreeMap<String, String>,
    /// The provider's name for the type of a parcel's first object.
    pub provider_type: String,
    /// The type of a plain resource for that object, if there is one.
    pub type_name: Option<TypeName>,
    /// Whether that object is tainted.
    pub is_tainted: bool,
    /// Whether the providers of all the parcel's objects work without a target.
    pub needs_no_target: bool,
}
