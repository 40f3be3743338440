//! The identities of the objects in [groups](crate::TypeAbilities::groups_objects). A group is one resource that
//! manages many objects, such as a Terraform module. Formwork compares the identities, and rejects a plan that deletes
//! an object through one resource while another resource has it, creates it, or has its contents.
//!
//! A plugin whose provider [plans](crate::TypeAbilities::plans) may identify the objects of its plain resources too.
//! Two of those are the same object if they are in the same place, and their identities have the same kind and
//! attributes.

use formwork_model::{Json, TypeName};

/// The output that is `true` for an object that existed before its create took it over. A rollback does not delete it.
pub const EXISTED: &str = "$existed";

/// The resources whose objects a plugin is asked to identify.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct IdentifyRequest {
    /// The plugin's groups, and the project's plain resources of any plugin, since one of those may have the same object
    /// as a group. Many resources are sent in several requests.
    pub resources: Vec<ResourceProperties>,
}

impl IdentifyRequest {
    /// A request about these resources.
    pub fn new(resources: Vec<ResourceProperties>) -> Self {
        Self { resources }
    }
}

/// A resource as it exists, or the part of it that a plan creates.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct ResourceProperties {
    /// Its type.
    pub resource_type: TypeName,
    /// The attributes of a plain resource's object. For a group, only `resources`: each object's attributes by address.
    ///
    /// An attribute is `null` exactly if it is not known yet. A stored secret is an object with its digest.
    pub properties: Json,
}

impl ResourceProperties {
    /// A resource of a type.
    pub fn new(resource_type: TypeName, properties: Json) -> Self {
        Self { resource_type, properties }
    }
}

/// The facts by which an object is recognised in another resource.
#[derive(Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
#[expect(clippy::struct_excessive_bools, reason = "independent facts, not states")]
pub struct ObjectIdentity {
    /// The resource that has it, as an index into [`IdentifyRequest::resources`].
    pub resource: usize,
    /// Its address, if that resource is a group.
    pub address: Option<String>,
    /// The name of its provider, in the same spelling inside and outside a group.
    pub provider: String,
    /// Its type at that provider, in the same spelling inside and outside a group.
    pub kind: String,
    /// The attributes that tell it from other objects of its kind.
    pub attributes: Vec<IdentifyingAttribute>,
    /// An id that is unique across all accounts and regions.
    pub global_id: Option<String>,
    /// Whether it only links its parents, and is identified by them.
    pub is_link: bool,
    /// Whether its names identify it, whatever its ids and parents are.
    pub is_identified_by_name: bool,
    /// Whether its name is known only during the apply, and may be that of another object.
    pub has_unknown_name: bool,
    /// Whether its name was generated, so that no other object will get it.
    pub has_generated_name: bool,
    /// If its name is a relative path: the key of the target's configuration with the directory at which that starts.
    pub relative_to: Option<String>,
    /// If it is a container: the name that its contents have as their [`container`](Self::container).
    pub container_name: Option<String>,
    /// The name of the container, at the same provider, that it would be deleted with.
    pub container: Option<String>,
}

impl ObjectIdentity {
    /// An object of the resource at an index of the request; set the other fields as needed.
    pub fn new(resource: usize, provider: String, kind: String) -> Self {
        Self { resource, provider, kind, ..Self::default() }
    }
}

/// An attribute that is part of an object's identity.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct IdentifyingAttribute {
    /// Its name.
    pub name: String,
    /// Its value; `null` if that is not known yet.
    pub value: Json,
    /// Its part in the identity.
    pub role: AttributeRole,
}

impl IdentifyingAttribute {
    /// An attribute with its role.
    pub fn new(name: String, value: Json, role: AttributeRole) -> Self {
        Self { name, value, role }
    }
}

/// The part that an attribute has in an object's identity.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum AttributeRole {
    /// It names the object itself.
    OwnName,
    /// It names the object, or one that the object uses.
    Name,
    /// The provider assigns it to an object that exists.
    Id,
    /// It names the parent within which the object's name is unique.
    Parent,
}
