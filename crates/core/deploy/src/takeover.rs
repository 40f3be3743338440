//! Recognises the objects that already existed when their create ran, and that it *took over*.
//! Going back to an earlier state must not delete them.

use formwork_control_core::types::catalog::TypeCatalog;
use formwork_core_model::{Catalog as _, Json, Object, Path, Planned, Row, RowId, TypeName};
use formwork_engine_core::namespace_of;
use formwork_planner::{ObjectName, with_plain_path};
use formwork_plugin::EXISTED;
use std::collections::BTreeSet;

/// The reason not to roll back such an object, as the end of a sentence.
pub const TAKEN_OVER: &str =
    "its create took over an existing object, or may have, and a rollback would delete that";

/// An object that a create has taken over. A create also takes over the object of an earlier resource, as after a
/// change of its type. That one is recognised by its name, and going back to it loses nothing.
pub struct Takeover<'a> {
    object: &'a Object,
    /// Whether its plugin has found it before the create, and not only been unable to look.
    is_certain: bool,
    /// The properties that name it: those in its id, or else the required ones.
    paths: Vec<Path>,
}

impl<'a> Takeover<'a> {
    /// Recognises a takeover from the plugin's response to the create; `None` if the create made a new object.
    pub fn of(object: &'a Object, catalog: &TypeCatalog) -> Option<Self> {
        let existed = object.echo.at(&Path::of([EXISTED]))?.comparable();
        if existed == false {
            return None;
        }
        let is_certain = existed == true;
        let Some(rules) = catalog.get(&object.type_name) else {
            return Some(Self { object, is_certain, paths: Vec::new() });
        };
        let paths = if let Some(name) = ObjectName::of(&*rules, object) {
            name.paths
        } else {
            let required = rules
                .schema()
                .properties
                .iter()
                .filter(|(_, property)| property.hint.required || property.hint.required_on_create);
            required.map(|(name, _)| Path::of([name])).collect()
        };
        Some(Self { object, is_certain, paths })
    }

    /// Whether the object can be deleted after all: the takeover is uncertain, and its resource refers to one of
    /// `new_rows`, which are deleted too. For example, a grant to a new role cannot be older than that role.
    pub fn goes_with(&self, row: &Row, new_rows: &BTreeSet<RowId>) -> bool {
        !self.is_certain && row.references.iter().any(|id| new_rows.contains(id))
    }

    /// Whether an earlier record is of this object.
    pub fn is_recorded_as(&self, earlier: &Object) -> bool {
        earlier.native_id == self.object.native_id
            || earlier.target.name == self.object.target.name
                && self.has_name(&earlier.type_name, |path| Some(sent_at(earlier, path)))
    }

    /// Whether a create with these properties writes this object again.
    pub fn is_declared_as(&self, type_name: &TypeName, properties: &Planned) -> bool {
        self.has_name(type_name, |path| {
            properties.at(path).map_or(Some(Json::Null), |value| value.comparable())
        })
    }

    /// Whether a type of the same namespace, with the properties that `value` returns, names this object.
    fn has_name(&self, type_name: &TypeName, value: impl Fn(&Path) -> Option<Json>) -> bool {
        let own =
            ObjectName::values_at(&self.paths, |path| Some(with_plain_path(sent_at(self.object, path))));
        own.is_some()
            && namespace_of(type_name) == namespace_of(&self.object.type_name)
            && own == ObjectName::values_at(&self.paths, |path| value(path).map(with_plain_path))
    }
}

/// The value that was last sent at a path, or null.
fn sent_at(object: &Object, path: &Path) -> Json {
    object.sent.at(path).map_or(Json::Null, |value| value.comparable())
}
