//! The [`Kind`] trait, which each resource type of the plugin implements, and the list of those types.
//!
//! # Terms
//!
//! - A *model* is the caller's version of a grant's properties: the declared ones, or those of an earlier read.

mod acl;
mod acl_entry;
mod common;
mod database;
mod default_privileges;
mod extension;
mod function;
mod grant;
mod grant_on_all;
mod membership;
mod owner_change;
mod publication;
mod role;
mod schema;
mod securable;
mod settings;
mod table;

pub(crate) use grant::is_coverable;
pub(crate) use owner_change::OwnerChange;
pub(crate) use table::has_rows;

use crate::call::Call;
use crate::failure::Failure;
use crate::id::Id;
use crate::properties::Change;
use crate::session::Session;
use async_trait::async_trait;
use formwork_model::{ImmutableRule, Json, LookupRule, Path, TypeCapabilities};
use formwork_plugin::{Review, ReviewRequest};

/// The operations of one resource type. All of one call happens in one transaction.
#[async_trait]
pub(crate) trait Kind: Send + Sync {
    /// The type's name.
    fn name(&self) -> &'static str;

    /// The property that each part of a native id comes from.
    fn id_parts(&self) -> &'static [&'static str];

    /// The properties that never change, as far as they can be read.
    fn immutable_properties(&self) -> &'static [&'static str] {
        self.id_parts()
    }

    /// Whether an update also works if a read finds no object.
    fn update_creates(&self) -> bool {
        false
    }

    /// How the engine may treat the type.
    fn capabilities(&self) -> TypeCapabilities {
        with_lookup_by(self.id_parts())
    }

    /// Checks a declaration as far as that is possible without the server.
    fn check(&self, desired: &Json) -> Result<(), Failure>;

    /// Reviews a planned update against the object at the server.
    async fn review_update(
        &self,
        _call: &Call,
        _id: &Id,
        _request: &ReviewRequest,
    ) -> Result<Review, Failure> {
        Ok(Review::default())
    }

    /// The warning for deleting an object, if the type holds data.
    fn delete_warning(&self, _id: &Id) -> Option<String> {
        None
    }

    /// Why deleting an object that holds data would fail, whatever else a plan deletes first.
    async fn delete_obstacle(&self, _session: &Session, _id: &Id) -> Result<Option<String>, Failure> {
        Ok(None)
    }

    /// Creates an object. [`OperationErrorCode::AlreadyExists`](formwork_plugin::OperationErrorCode) if it
    /// is there.
    async fn create(&self, session: &Session, change: &Change<'_>) -> Result<Id, Failure>;

    /// The [record](formwork_plugin::REPLACED) of the privileges that a create is about to replace, or `false` if there
    /// are none. `true` for an object that an undo must keep, and `None` if the create fails on an existing one.
    async fn replaced_by(&self, _session: &Session, _change: &Change<'_>) -> Result<Option<Json>, Failure> {
        Ok(None)
    }

    /// Deletes an object for an undo, and puts back what the record in its last `response` has.
    async fn put_back(&self, session: &Session, id: &Id, _response: &Json) -> Result<(), Failure> {
        self.delete(session, id).await
    }

    /// An object's properties, in PostgreSQL's spelling. `known` has the caller's versions of them, the newest first:
    /// the catalog alone does not say whether a grant of nothing exists.
    async fn read(&self, session: &Session, id: &Id, known: &[&Json]) -> Result<Option<Json>, Failure>;

    /// Gives `found` the declared spelling wherever the two mean the same, so that PostgreSQL's own is not drift.
    async fn respell(&self, _session: &Session, _found: &mut Json, _declared: &Json) -> Result<(), Failure> {
        Ok(())
    }

    /// Gives an object its declared name, if its type can and the name has changed. Returns the new id.
    async fn rename(&self, _session: &Session, _id: &Id, _desired: &Json) -> Result<Option<Id>, Failure> {
        Ok(None)
    }

    /// Brings an object from its current to its desired properties.
    async fn update(&self, session: &Session, id: &Id, change: &Change<'_>) -> Result<(), Failure>;

    /// Whether an update (`Some` of the prior and the desired properties) or a delete (`None`) may run a statement
    /// outside a transaction.
    fn leaves_transaction(&self, _update: Option<(&Json, &Json)>) -> bool {
        false
    }

    /// Waits for statements on this object that an earlier call left running at the server.
    async fn wait_for_earlier_statements(&self, _session: &Session, _id: &Id) -> Result<(), Failure> {
        Ok(())
    }

    /// Fails if an object holds data. It gains none until the transaction ends.
    async fn ensure_empty(&self, _session: &Session, _id: &Id) -> Result<(), Failure> {
        Ok(())
    }

    /// Deletes an object, if it is there.
    async fn delete(&self, session: &Session, id: &Id) -> Result<(), Failure>;

    /// The query for the objects in a database. Its column `parts` has the parts of their ids after the database's
    /// name, and `parent` the value that the list parameter `schema` selects them by. For a type whose ids have one part, it
    /// lists the objects of the server.
    fn list_query(&self) -> &'static str;
}

/// All types.
pub(crate) static KINDS: [&dyn Kind; 10] = [
    &role::Role,
    &database::Database,
    &schema::Schema,
    &extension::Extension,
    &grant::Grant,
    &grant_on_all::GrantOnAll,
    &default_privileges::DefaultPrivileges,
    &table::Table,
    &function::Function,
    &publication::Publication,
];

/// The type of this name.
pub(crate) fn kind(name: &str) -> Result<&'static dyn Kind, Failure> {
    let found = KINDS.iter().find(|kind| kind.name() == name);
    found.copied().ok_or_else(|| Failure::invalid(format!("there is no type `{name}`")))
}

/// The default capabilities, with a lookup by these properties, which together are unique. The engine uses the lookup
/// to find an object whose create has no known outcome.
fn with_lookup_by(properties: &[&str]) -> TypeCapabilities {
    let lookup = LookupRule::ByUnique(properties.iter().map(|name| Path::of([*name])).collect());
    TypeCapabilities { lookup, ..TypeCapabilities::of_plugin() }
}

/// Makes a type that holds data reject a change that would need a replacement.
fn irreplaceable(capabilities: TypeCapabilities, what: &str) -> TypeCapabilities {
    let message = format!(
        "`{{field}}` of {what} cannot change from `{{current}}` to `{{declared}}`: replacing it would lose its contents"
    );
    TypeCapabilities { on_immutable: ImmutableRule::Refuse { message: message.into() }, ..capabilities }
}
