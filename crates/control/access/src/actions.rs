//! The IAM actions that the routes of a type require. A template that declares the type requires the same ones.
//!
//! An SRN is the name of a resource in an access policy. It holds the project, the type and the id.

use crate::authorise::{AccessRequest, forbidden};
use formwork_core_model::{
    Catalog as _, ErrorCode, IamActions, Json, NativeId, Path, Planned, PlannedLeaf, ProjectId, Ref, RefPath,
    RefTarget, Tree, TypeName,
};
use formwork_iam::{Context, Srn, Tag};
use formwork_identity::Principal;
use formwork_platform::{Platform, RestRoute, rest_routes, shown_properties};
use formwork_services::error::ControlError;
use formwork_services::types::catalog::TypeCatalog;
use formwork_store_core::{Reader, StoredObject};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The kind of a write to a resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verb {
    Create,
    Update,
    Delete,
}

/// The action that a write of a type requires. Routes and formations both use this function, so a formation can do only
/// what its caller could do directly.
fn required(iam: &IamActions, verb: Verb) -> Option<&Arc<str>> {
    match verb {
        Verb::Create => Some(&iam.create),
        Verb::Update => iam.update.as_ref(),
        Verb::Delete => Some(&iam.delete),
    }
}

/// The resource that a route or a plan step writes.
#[derive(Clone, Copy, Debug)]
pub enum Target<'a> {
    /// A resource to be created with these properties.
    New(&'a Json),
    /// A resource to be created, some of whose properties may be unknown at plan time.
    Planned(PlannedProperties<'a>),
    /// An existing resource.
    Stored(&'a StoredObject),
    /// A resource identified only by its id.
    Named(&'a str),
}

/// The properties of a resource as far as a plan knows them.
#[derive(Clone, Copy, Debug)]
pub struct PlannedProperties<'a> {
    pub properties: &'a Planned,
    /// The logical ids of the resources that the same plan creates.
    pub made: &'a BTreeSet<&'a str>,
}

/// The permissions that the routes of a type require.
pub struct Access {
    route: &'static RestRoute,
    /// The actions required to declare the type in a template; `None` for a type that only routes serve.
    iam: Option<IamActions>,
    srn_type: &'static str,
    /// For a type that uses its parent's SRN: the property that holds the parent's id.
    srn_parent: Option<&'static str>,
}

impl Access {
    /// Looks up the permissions for a type.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND` for a type without routes.
    pub fn from_type(catalog: &TypeCatalog, type_name: &TypeName) -> Result<Self, ControlError> {
        let missing = || ControlError::new(ErrorCode::ResourceNotFound, format!("No such type: {type_name}"));
        let route = rest_routes().iter().find(|route| route.type_name == type_name.as_str());
        let route = route.ok_or_else(missing)?;
        let srn_type = Platform::srn_type(type_name).ok_or_else(missing)?;
        let iam = catalog.get(type_name).and_then(|rules| rules.capabilities().iam.clone());
        Ok(Self { route, iam, srn_type, srn_parent: Platform::srn_parent(type_name) })
    }

    pub fn srn_type(&self) -> &str {
        self.srn_type
    }

    /// Whether the admin role is required in addition to the action.
    pub fn admin_only(&self) -> bool {
        self.iam.as_ref().is_some_and(|iam| iam.admin_only)
    }

    /// The action required to list resources.
    pub fn list(&self) -> String {
        self.route.permission(self.route.list)
    }

    /// The error for a caller who reads a type that is for admins only.
    pub fn only_for_admins(&self, principal: &Principal, id: Option<&str>) -> ControlError {
        let action = self.route.permission(if id.is_some() { self.route.get } else { self.route.list });
        forbidden(principal, &AccessRequest::global(action, Srn::global(self.srn_type, id.unwrap_or(ANY))))
    }

    /// The access request for reading one resource.
    pub fn getting<'a>(&self, principal: &Principal, object: &'a StoredObject) -> AccessRequest<'a> {
        self.doing(principal, self.route.get, object)
    }

    /// The access request for reading any resource of a project, whatever its id and tags.
    pub fn getting_any<'a>(&self, project: &'a ProjectId) -> AccessRequest<'a> {
        AccessRequest {
            action: self.route.permission(self.route.get).into(),
            srn: Srn::unknown(project, self.srn_type),
            project: Some(project),
            context: Context::unknown(),
            admin_only: self.admin_only(),
        }
    }

    /// The access request for one of the route's operations on a resource.
    pub fn doing<'a>(
        &self,
        principal: &Principal,
        operation: &str,
        object: &'a StoredObject,
    ) -> AccessRequest<'a> {
        self.taking(principal, self.route.permission(operation), object)
    }

    /// The access request for an IAM action on a resource.
    pub fn taking<'a>(
        &self,
        principal: &Principal,
        action: String,
        object: &'a StoredObject,
    ) -> AccessRequest<'a> {
        self.request_for(principal, action, object.project.as_ref(), Target::Stored(object))
    }

    /// The access request for a write.
    ///
    /// # Errors
    /// The type has no such route.
    pub fn writing<'a>(
        &self,
        principal: &Principal,
        verb: Verb,
        project: Option<&'a ProjectId>,
        target: Target<'_>,
    ) -> Result<AccessRequest<'a>, ControlError> {
        Ok(self.request_for(principal, self.action(verb)?, project, target))
    }

    /// The action that a write requires.
    ///
    /// # Errors
    /// The type has no such route.
    pub fn action(&self, verb: Verb) -> Result<String, ControlError> {
        let action = match &self.iam {
            Some(iam) => required(iam, verb).map(ToString::to_string),
            None => self.operation(verb).map(|operation| self.route.permission(operation)),
        };
        action.ok_or_else(|| ControlError::new(ErrorCode::ResourceNotFound, "There is no such route."))
    }

    /// The name of the REST operation that performs a write; `None` if the type has none.
    fn operation(&self, verb: Verb) -> Option<&'static str> {
        match verb {
            Verb::Create => self.route.create,
            Verb::Update => self.route.update,
            Verb::Delete => self.route.delete,
        }
    }

    /// Builds the access request for an action on `target`: its SRN, and the tags that policy conditions can test.
    fn request_for<'a>(
        &self,
        principal: &Principal,
        action: String,
        project: Option<&'a ProjectId>,
        target: Target<'_>,
    ) -> AccessRequest<'a> {
        // Only tag conditions and parent SRNs need the stored properties.
        let asks_for_tags = principal.subject.asks_for_tags();
        let shown = match target {
            Target::Stored(object) if asks_for_tags || self.srn_parent.is_some() => shown_properties(object),
            _ => Json::Null,
        };
        let name = match (target, self.srn_parent) {
            (Target::New(properties), Some(parent)) => SrnId::Is(parent_id(properties, parent)),
            (Target::Planned(declared), Some(parent)) => declared.parent(parent),
            (Target::New(_) | Target::Planned(_), None) => SrnId::Is(ANY),
            (Target::Stored(_), Some(parent)) => SrnId::Is(parent_id(&shown, parent)),
            (Target::Stored(object), None) => SrnId::Is(&object.id),
            (Target::Named(_), Some(_)) => SrnId::Unknown,
            (Target::Named(id), None) => SrnId::Is(id),
        };
        let context = match target {
            _ if !asks_for_tags => Context::new(),
            Target::New(properties) => Context::of_properties(properties),
            Target::Planned(declared) => declared.context().unwrap_or_default(),
            // A damaged object must not escape a denial that names one of its tags.
            Target::Stored(_) if shown.is_null() => Context::unknown(),
            Target::Stored(_) => Context::of_properties(&shown),
            Target::Named(_) => Context::new(),
        };
        let srn = match (name, project) {
            (SrnId::Is(id), Some(project)) => Srn::new(project, self.srn_type, id),
            (SrnId::Is(id), None) => Srn::global(self.srn_type, id),
            (SrnId::Unknown, Some(project)) => Srn::unknown(project, self.srn_type),
            (SrnId::Unknown, None) => Srn::any_global(self.srn_type),
        };
        AccessRequest { action: action.into(), srn, project, context, admin_only: self.admin_only() }
    }
}

/// The placeholder in an SRN for the id of a resource that does not exist yet.
const ANY: &str = "*";

/// The id part of an SRN.
enum SrnId<'a> {
    Is(&'a str),
    Unknown,
}

/// The parent's id, read from the property `parent`; `*` if it is not set.
fn parent_id<'a>(properties: &'a Json, parent: &str) -> &'a str {
    properties.get(parent).and_then(Json::as_str).unwrap_or(ANY)
}

impl<'a> PlannedProperties<'a> {
    /// The tags, as far as they are known; `None` if none are declared.
    pub fn context(self) -> Option<Context> {
        let tags = self.properties.at(&Path::of(["tags"]))?;
        if let Tree::Leaf(_) = tags {
            return Some(Context::unknown());
        }
        let known = tags.members().unwrap_or_default().into_iter().filter_map(|(name, value)| {
            let value = match value {
                Tree::Plain(value) => Tag::Is(value.as_str()?.to_owned()),
                _ => Tag::Unknown,
            };
            Some((name.to_string(), value))
        });
        Some(Context::of_tags(known))
    }

    /// The id of the resource's parent. It is `*` if the same plan creates the parent, which no policy can name yet.
    fn parent(self, property: &str) -> SrnId<'a> {
        let value = match self.properties {
            Tree::Plain(properties) => return SrnId::Is(parent_id(properties, property)),
            Tree::Object(members) => members.get(property),
            Tree::Leaf(_) | Tree::Array(_) => return SrnId::Unknown,
        };
        match value {
            None => SrnId::Is(ANY),
            Some(Tree::Plain(value)) => SrnId::Is(value.as_str().unwrap_or(ANY)),
            Some(Tree::Leaf(PlannedLeaf::Unknown { from, .. })) if self.is_id_of_new_resource(from) => {
                SrnId::Is(ANY)
            }
            Some(_) => SrnId::Unknown,
        }
    }

    /// Whether a value is the id of a resource that the plan creates.
    fn is_id_of_new_resource(self, from: &[Ref]) -> bool {
        let [
            Ref {
                to: RefTarget::Resource { stack: None, label, .. },
                path: RefPath::NativeId,
                json: None,
                ..
            },
        ] = from
        else {
            return false;
        };
        self.made.contains(label.as_str())
    }
}

/// Copies an access request, with the tags that the object has after the write. `None` if the tags do not change or
/// none of the caller's policies has a tag condition.
pub fn retagging<'a>(
    principal: &Principal,
    request: &AccessRequest<'a>,
    context: Context,
) -> Option<AccessRequest<'a>> {
    let matters = principal.subject.asks_for_tags() && context != request.context;
    matters.then(|| AccessRequest { context, ..request.clone() })
}

/// The access request for deleting an object; `None` if its type has no delete route.
pub fn deleting<'a>(
    catalog: &TypeCatalog,
    principal: &Principal,
    object: &'a StoredObject,
) -> Option<AccessRequest<'a>> {
    let access = Access::from_type(catalog, &object.type_name.as_str().into()).ok()?;
    access.writing(principal, Verb::Delete, object.project.as_ref(), Target::Stored(object)).ok()
}

/// The stored object with this type and id, if it is in the project or its type is global.
pub async fn object_of(
    reader: &dyn Reader,
    project: &ProjectId,
    type_name: &TypeName,
    native_id: &NativeId,
) -> Result<Option<StoredObject>, ControlError> {
    let found = reader.object(native_id.as_str()).await?;
    let home = (!Platform::is_global(type_name)).then_some(project);
    Ok(found.filter(|object| object.type_name == type_name.as_str() && object.project.as_ref() == home))
}
