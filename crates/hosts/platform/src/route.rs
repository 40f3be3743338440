//! The description of a type's routes: paths, operations and permissions.

use formwork_core_model::Kind;

/// The routes of one type, below the API's base path.
#[derive(Clone, Copy, Debug)]
pub struct RestRoute {
    /// The type they serve.
    pub type_name: &'static str,
    /// The collection (`/agents`); below another item it holds that item's parameter
    /// (`/datasets/{dataset_id}/items`).
    pub path: &'static str,
    /// The parameter that names an item (`agent_id`).
    pub id_param: &'static str,
    /// The item whose collection it is, for a path with a parameter.
    pub parent: Option<RestParent>,
    /// The permission module (`agents`).
    pub module: &'static str,
    /// The operation behind `POST` on the collection (`CreateAgent`).
    pub create: Option<&'static str>,
    /// The operation behind `GET` on the collection.
    pub list: &'static str,
    /// The operation behind `GET` on an item.
    pub get: &'static str,
    /// The operation behind `PUT` and `PATCH` on an item.
    pub update: Option<&'static str>,
    /// The operation behind `DELETE` on an item.
    pub delete: Option<&'static str>,
    /// Operations that are authorised as an action of another name, with that action
    /// (`evaluations:CreateDataset`).
    pub gated_as: &'static [(&'static str, &'static str)],
    /// The methods that update an item.
    pub update_modes: &'static [UpdateMode],
    /// The suffix after the item's id in the path of an update (`/metadata`).
    pub update_suffix: &'static str,
    /// The query parameters that narrow a list, beside `limit` and `offset`.
    pub list_filters: &'static [&'static str],
    /// The HTTP status of a successful create.
    pub create_status: u16,
    /// Whether a create may answer 200 with what is there already.
    pub answers_existing: bool,
    /// The response to a successful delete.
    pub delete_status: DeleteStatus,
    /// Whether a delete takes `?force=true`.
    pub force: bool,
    /// The further operations on an item.
    pub actions: &'static [RestAction],
}

/// The HTTP method of an update. With either, properties that the body does not name keep their values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum UpdateMode {
    /// `PUT`.
    Put,
    /// `PATCH`.
    Patch,
}

/// The item whose collection a route serves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RestParent {
    /// Its type.
    pub type_name: &'static str,
    /// The parameter in the path, and the property that holds its id.
    pub property: &'static str,
}

/// An operation on an item beyond reading and writing it (`GET /traces/{trace_id}/tree`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RestAction {
    /// The method.
    pub method: ActionMethod,
    /// The suffix after the item's path, without the slash.
    pub path: &'static str,
    /// The operation (`GetTraceTree`).
    pub operation: &'static str,
    /// The form of its body.
    pub takes: ActionBody,
    /// The HTTP status if it succeeds.
    pub status: u16,
    /// For one that answers a page of other items: which.
    pub lists: Option<RelatedList>,
    /// Whether it shows to whoever may do it what only readers of the item may see, so that it takes
    /// reading it too.
    pub reads: bool,
}

/// The objects that an action lists: those of a type that refer to the item.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RelatedList {
    /// Their type.
    pub type_name: &'static str,
    /// Where they name it.
    pub field: &'static str,
    /// Whether this one, and those that name them, and so on, are listed too, each with its depth.
    pub as_tree: bool,
}

/// The method of an action.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ActionMethod {
    /// It shows something and has no effect.
    Get,
    /// A `GET` that shows a credential: it is written down who was told.
    Reveal,
    /// It changes something.
    Post,
    /// It replaces something.
    Put,
    /// It changes a part of something.
    Patch,
    /// It takes something away.
    Delete,
}

/// The form of an action's body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ActionBody {
    /// There is none.
    Nothing,
    /// An object with these fields and no others; where none is required it may be left out.
    Fields(&'static [ActionField]),
    /// An object of texts by name; null takes one away.
    Texts,
}

/// A field of the body of an action.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ActionField {
    /// Its name.
    pub name: &'static str,
    /// Its JSON type.
    pub kind: Kind,
    /// Whether it must be there.
    pub required: bool,
    /// Its purpose.
    pub doc: &'static str,
}

impl ActionField {
    pub(crate) const fn optional(name: &'static str, kind: Kind, doc: &'static str) -> Self {
        Self { name, kind, required: false, doc }
    }

    pub(crate) const fn required(name: &'static str, kind: Kind, doc: &'static str) -> Self {
        Self { name, kind, required: true, doc }
    }
}

impl RestAction {
    /// A `GET` action.
    pub(crate) const fn get(path: &'static str, operation: &'static str) -> Self {
        Self::from_operation(ActionMethod::Get, path, operation)
    }

    /// A `GET` action that returns a credential, and is audited.
    pub(crate) const fn reveal(path: &'static str, operation: &'static str) -> Self {
        Self::from_operation(ActionMethod::Reveal, path, operation)
    }

    /// A `POST` action.
    pub(crate) const fn post(path: &'static str, operation: &'static str) -> Self {
        Self::from_operation(ActionMethod::Post, path, operation)
    }

    /// A `DELETE` action.
    pub(crate) const fn delete(path: &'static str, operation: &'static str) -> Self {
        Self::from_operation(ActionMethod::Delete, path, operation)
    }

    /// A `GET` action that returns a page of the objects which refer to the item.
    pub(crate) const fn list(path: &'static str, operation: &'static str, listed: RelatedList) -> Self {
        let mut action = Self::from_operation(ActionMethod::Get, path, operation);
        action.lists = Some(listed);
        action
    }

    /// An action without a body, which responds with 200.
    pub(crate) const fn from_operation(
        method: ActionMethod,
        path: &'static str,
        operation: &'static str,
    ) -> Self {
        let takes = ActionBody::Nothing;
        Self { method, path, operation, takes, status: 200, lists: None, reads: false }
    }

    /// The same with a body.
    pub(crate) const fn taking(mut self, takes: ActionBody) -> Self {
        self.takes = takes;
        self
    }

    /// The same with another status.
    pub(crate) const fn answering(mut self, status: u16) -> Self {
        self.status = status;
        self
    }

    /// The same action, which also requires the permission to read the item.
    pub(crate) const fn reading(mut self) -> Self {
        self.reads = true;
        self
    }

    /// Whether it has no effect.
    pub fn only_shows(&self) -> bool {
        matches!(self.method, ActionMethod::Get | ActionMethod::Reveal)
    }
}

/// The response to a successful delete.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeleteStatus {
    /// 204, without a body.
    NoContent,
    /// 200 with `{"success": true}`.
    Ok,
}

impl RestRoute {
    /// The defaults that most routes share.
    pub(crate) const USUAL: Self = Self {
        type_name: "",
        path: "",
        id_param: "",
        parent: None,
        module: "",
        create: None,
        list: "",
        get: "",
        update: None,
        delete: None,
        gated_as: &[],
        update_modes: &[],
        update_suffix: "",
        list_filters: &["project_id"],
        create_status: 201,
        answers_existing: false,
        delete_status: DeleteStatus::NoContent,
        force: false,
        actions: &[],
    };

    /// All operations, those of single items' actions last.
    pub fn operations(&self) -> impl Iterator<Item = &'static str> {
        let usual = [self.create, Some(self.list), Some(self.get), self.update, self.delete];
        usual.into_iter().flatten().chain(self.actions.iter().map(|action| action.operation))
    }

    /// The action that a principal must be allowed for an operation (`agents:CreateAgent`).
    pub fn permission(&self, operation: &str) -> String {
        let gate = self.gated_as.iter().find(|(name, _)| *name == operation);
        gate.map_or_else(|| format!("{}:{operation}", self.module), |(_, action)| (*action).to_owned())
    }
}
