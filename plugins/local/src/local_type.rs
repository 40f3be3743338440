//! The trait that each resource type of the plugin implements. Every call works below one directory, the target's root.

use crate::confined::Root;
use crate::fault::Fault;
use crate::fields::Extent;
use formwork_model::{ClientToken, Json, Path, TypeAbilities, TypeCapabilities};
use formwork_plugin::{ListResult, PropertyProblem, UpdateRequest};
use std::collections::BTreeMap;
use std::time::SystemTime;

/// The root and the time of one call.
pub(crate) struct LocalContext {
    pub(crate) root: Root,
    pub(crate) now: SystemTime,
}

/// An object after a call: its id, and its properties without secrets.
#[derive(Debug)]
pub(crate) struct Object {
    pub(crate) native_id: String,
    pub(crate) properties: Json,
}

/// How much a read shows.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReadOptions<'a> {
    /// Whether secrets are left out.
    pub(crate) redact: bool,
    /// The object's prior properties, as the caller has them.
    pub(crate) prior: Option<&'a Json>,
}

/// The request of a create.
#[derive(Clone, Copy)]
pub(crate) struct Creation<'a> {
    pub(crate) properties: &'a Json,
    pub(crate) token: Option<ClientToken>,
    /// The paths of the secrets in the properties.
    pub(crate) secret_paths: &'a [Path],
}

/// Which page of a list is asked for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Page<'a> {
    pub(crate) after: Option<&'a str>,
    pub(crate) limit: usize,
    pub(crate) parameters: &'a BTreeMap<String, Json>,
}

/// A type of resources.
pub(crate) trait LocalType: Send + Sync {
    /// How the engine may treat it.
    fn capabilities(&self) -> TypeCapabilities;

    /// The optional parts of the protocol that it supports.
    fn abilities(&self) -> TypeAbilities {
        TypeAbilities::default()
    }

    /// The problems in declared properties.
    fn problems(&self, properties: &Json, extent: Extent) -> Vec<PropertyProblem>;

    /// Creates an object.
    fn create(&self, context: &LocalContext, request: Creation<'_>) -> Result<Object, Fault>;

    /// An object's properties; `None` if it is gone.
    fn read(&self, context: &LocalContext, id: &str, options: ReadOptions<'_>)
    -> Result<Option<Json>, Fault>;

    /// Changes an object in place.
    ///
    /// # Errors
    /// `NOT_FOUND` if it is gone.
    fn update(&self, context: &LocalContext, request: &UpdateRequest) -> Result<Object, Fault>;

    /// Deletes an object, if it is there. Returns whether it was.
    fn delete(&self, context: &LocalContext, id: &str) -> Result<bool, Fault>;

    /// A page of the ids of existing objects.
    fn list(&self, context: &LocalContext, page: Page<'_>) -> Result<ListResult, Fault>;
}
