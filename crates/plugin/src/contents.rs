//! Contents: the objects that are deleted along with a container, as a table is with its database. Formwork rejects a
//! plan that would lose a resource this way.

use crate::DeleteRequest;
use formwork_model::{Json, NativeId, Secret, TypeName};

/// The maximum number of unmanaged objects that [`Contents::add_unmanaged`] names.
const MAX_NAMED: usize = 20;

/// The effect of a plan on a managed object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Fate {
    /// It is deleted through the request's target. The request asks for its contents.
    Deleted,
    /// It is deleted through another target, or by a later operation.
    DeletedElsewhere,
    /// It must exist after the plan.
    Remains,
}

/// An object that Formwork manages, or that the plan creates.
///
/// An object that the plan updates appears twice: by its id alone as it is now, and with properties as it will be.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct ManagedObject {
    /// Its type.
    pub resource_type: TypeName,
    /// Its id; `None` if it does not exist yet.
    pub native_id: Option<NativeId>,
    /// The effect of the plan.
    pub fate: Fate,
    /// The properties that were last sent, if the object exists and has `desired_properties`; otherwise `null`.
    pub prior_properties: Json,
    /// The planned properties of an object that is created or updated, or of the successor of one that is deleted with
    /// [`delete_replaced`](crate::ResourcePlugin::delete_replaced); otherwise `null`.
    ///
    /// Secrets and unknown values are `null`. For an object that remains, so are strings over 1,024 bytes and values
    /// more than four levels deep, here and in `prior_properties`.
    pub desired_properties: Json,
}

impl ManagedObject {
    /// An object without properties; set the other fields as needed.
    pub fn new(resource_type: TypeName, native_id: Option<NativeId>, fate: Fate) -> Self {
        Self { resource_type, native_id, fate, prior_properties: Json::Null, desired_properties: Json::Null }
    }
}

/// A request for the objects that a plan's deletes at one target would also delete.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ContentsRequest {
    /// Credentials and endpoint.
    pub target_config: Secret<Json>,
    /// The plugin's managed objects in the target's scope, from every stack of the project.
    pub objects: Vec<ManagedObject>,
}

impl ContentsRequest {
    /// A request about these objects.
    pub fn new(target_config: Secret<Json>, objects: Vec<ManagedObject>) -> Self {
        Self { target_config, objects }
    }

    /// The objects with one fate, and their indices.
    pub fn with_fate(&self, fate: Fate) -> impl Iterator<Item = (usize, &ManagedObject)> {
        self.objects.iter().enumerate().filter(move |(_, object)| object.fate == fate)
    }
}

/// The objects that one delete would destroy or damage, or that would make it fail.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Contents {
    /// The deleted object, as an index into [`ContentsRequest::objects`].
    pub deleted: usize,
    /// The indices of the affected objects whose fate is [`Fate::Remains`]. This list must be complete.
    pub managed: Vec<usize>,
    /// The verb that relates the deleted object to those, such as "owns". The default is "contains".
    pub relation: String,
    /// The first of the objects that are not in the request, each as its kind and name.
    pub unmanaged: Vec<String>,
    /// The number of further unmanaged objects.
    pub unnamed: usize,
    /// Whether the unmanaged objects make the delete fail, instead of being deleted.
    pub blocks: bool,
    /// Messages for the plan, such as a kind that could not be listed. Begin with a lower-case verb.
    pub warnings: Vec<String>,
    /// The reason why the plan may not delete the object, and what to do instead. Begin in lower case.
    pub refusal: Option<String>,
    /// Whether the delete leaves the object where it is. The plan then shows that it only leaves the state.
    pub stays: bool,
}

impl Contents {
    /// No contents, for the object at an index of the request.
    pub fn of(deleted: usize) -> Self {
        Self {
            deleted,
            managed: Vec::new(),
            relation: "contains".to_owned(),
            unmanaged: Vec::new(),
            unnamed: 0,
            blocks: false,
            warnings: Vec::new(),
            refusal: None,
            stays: false,
        }
    }

    /// Adds an unmanaged object. After the first 20, they are only counted.
    pub fn add_unmanaged(&mut self, description: String) {
        if self.unmanaged.len() < MAX_NAMED {
            self.unmanaged.push(description);
        } else {
            self.unnamed = self.unnamed.saturating_add(1);
        }
    }
}

/// Deletes an object that the plan then creates again, with the same type and at the same target.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct DeleteReplacedRequest {
    /// The delete.
    pub delete: DeleteRequest,
    /// The properties that were last sent, without secrets.
    pub prior_properties: Json,
    /// The planned properties of the successor. Secrets and unknown values are `null`.
    pub desired_properties: Json,
}

impl DeleteReplacedRequest {
    /// A delete with the old and the new properties.
    pub fn new(delete: DeleteRequest, prior_properties: Json, desired_properties: Json) -> Self {
        Self { delete, prior_properties, desired_properties }
    }
}
