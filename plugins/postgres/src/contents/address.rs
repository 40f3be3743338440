//! Where a managed object is on the server, from its id or its planned properties.

use crate::id::Id;
use crate::kinds::kind;
use formwork_model::Json;
use formwork_plugin::ManagedObject;

/// An object in a database, spelled as in the id of a grant on it.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ObjectName {
    /// Its keyword in SQL, such as `TABLE`, or `TABLES` for all those of a schema.
    pub(super) keyword: String,
    /// Empty if its name is not qualified.
    pub(super) schema: String,
    pub(super) name: String,
    /// The argument types of a function.
    pub(super) arguments: String,
}

/// A managed object. Parts that do not apply, or are not known yet, are empty.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Address {
    /// The last segment of its type.
    pub(super) kind: String,
    /// The database that it is in.
    pub(super) database: String,
    /// The object itself, or the one that it grants privileges on.
    pub(super) object: ObjectName,
    /// The roles that its privileges concern.
    pub(super) roles: Vec<String>,
}

impl Address {
    /// Whether this is a `GrantOnAll` that sets the same entry of an access list as `grant`.
    pub(super) fn covers(&self, grant: &Self) -> bool {
        grant.kind == "Grant"
            && self.object.keyword.strip_suffix('S') == Some(&grant.object.keyword)
            && (&self.object.schema, &self.roles) == (&grant.object.schema, &grant.roles)
    }

    /// Locates an object by its id or, if it is only planned, by its desired properties. `None` for an unknown type or
    /// an invalid id.
    pub(super) fn from_object(object: &ManagedObject) -> Option<Self> {
        let type_name = object.resource_type.as_str();
        let short = type_name.rsplit("::").next()?;
        let parts = kind(type_name).ok()?.id_parts();
        let id = object.native_id.as_ref().map(|id| Id::parse(id, parts.len())).transpose().ok()?;
        let part = |name: &str| match (parts.iter().position(|part| *part == name), &id) {
            (None, _) => String::new(),
            (Some(at), Some(id)) => id.part(at).to_owned(),
            (Some(_), None) => text(&object.desired_properties[name]).to_owned(),
        };
        let (keyword, name) = match short {
            "Grant" | "GrantOnAll" => (part("objectType"), part("object")),
            _ => (short.to_uppercase(), part("name")),
        };
        Some(Self {
            kind: short.to_owned(),
            database: part("database"),
            object: ObjectName { keyword, schema: part("schema"), name, arguments: part("arguments") },
            roles: [part("role"), part("owner")].into_iter().filter(|role| !role.is_empty()).collect(),
        })
    }
}

/// A string; empty for any other value.
pub(super) fn text(value: &Json) -> &str {
    value.as_str().unwrap_or_default()
}

impl std::fmt::Display for ObjectName {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let dot = if self.schema.is_empty() { "" } else { "." };
        write!(f, "{} `{}{dot}{}`", self.keyword.to_lowercase(), self.schema, self.name)
    }
}
