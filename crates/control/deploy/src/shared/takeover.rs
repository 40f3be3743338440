//! Recognises the objects that already existed when their create ran, and that it took over.
//! Going back to an earlier state must not delete them.

use formwork_core_model::{
    Catalog as _, DeletionPolicy, Json, Object, Path, Planned, RefTarget, Row, RowId, Schema, Stored,
    StoredLeaf, TypeName,
};
use formwork_engine_core::namespace_of;
use formwork_planner::{ObjectName, with_plain_path};
use formwork_plugin::{EXISTED, REPLACED};
use formwork_services::types::catalog::TypeCatalog;
use std::collections::BTreeMap;

/// An object that a create has taken over. A create also takes over the object of an earlier resource, as after a
/// change of its type. That one is recognised by its name, and going back to it loses nothing.
pub struct Takeover<'a> {
    row: &'a Row,
    object: &'a Object,
    /// Whether its plugin has found it before the create, and not only been unable to look.
    is_certain: bool,
    /// The properties that name it.
    paths: Vec<Path>,
}

impl<'a> Takeover<'a> {
    /// The takeovers among the objects that were created since an earlier state, by row. An object that is a part of a
    /// new one cannot be older than that, and so was not taken over.
    pub fn among(created: &[&'a Row], catalog: &TypeCatalog) -> BTreeMap<RowId, Self> {
        let mut takeovers = BTreeMap::new();
        let mut new = Vec::new();
        for row in created {
            match Self::from_row(row, catalog) {
                Some(takeover) => _ = takeovers.insert(row.id.clone(), takeover),
                None if catalog.get(&row.type_name).is_some_and(|rules| !rules.abilities().data_source) => {
                    new.push(*row);
                }
                None => {}
            }
        }
        while let Some(parent) = new.pop() {
            takeovers.retain(|_, takeover| {
                let is_part = takeover.is_part_of(parent);
                if is_part {
                    tracing::debug!(
                        target: "formwork::inference",
                        part = %takeover.row.label, parent = %parent.label,
                        "an object is named after a new one, and so is new too"
                    );
                    new.push(takeover.row);
                }
                !is_part
            });
        }
        takeovers
    }

    /// Recognises a takeover from the plugin's response to the create; `None` if the create made a new object, or its
    /// plugin can put back the earlier one.
    pub fn from_row(row: &'a Row, catalog: &TypeCatalog) -> Option<Self> {
        let object = row.current.as_ref()?;
        let is_lost = |replaced: &Json| !replaced.is_object();
        // The state may lack the report of the create, as it does if the response was lost.
        let unreported = || catalog.hints().has_replacing_create(&object.type_name).then_some(Json::Null);
        let replaced = || output(object, REPLACED).or_else(unreported).filter(is_lost);
        let existed = output(object, EXISTED).or_else(replaced)?;
        (existed != false).then(|| Self::new(row, object, existed == true, catalog))
    }

    /// Whether an object of a row is a part of one of these.
    pub fn is_part_of_any(row: &'a Row, object: &'a Object, parents: &[&Row], catalog: &TypeCatalog) -> bool {
        let part = Self::new(row, object, true, catalog);
        parents.iter().any(|parent| parent.id != row.id && part.is_part_of(parent))
    }

    fn new(row: &'a Row, object: &'a Object, is_certain: bool, catalog: &TypeCatalog) -> Self {
        Self { row, object, is_certain, paths: naming_paths(object, catalog) }
    }

    /// Whether the create of a row has found its object as declared, and so has only imported it. An undo forgets
    /// such a row, unless it is protected.
    pub fn is_import(row: &Row) -> bool {
        row.current.as_ref().is_some_and(|object| {
            object.deletion_policy != DeletionPolicy::Protect
                && output(object, EXISTED) == Some(true.into())
                && output(object, REPLACED) == Some(false.into())
        })
    }

    /// Whether the revision of a formation must keep the object too. Its rule goes by [`EXISTED`] alone.
    pub fn binds_formations(&self) -> bool {
        output(self.object, EXISTED).is_some()
    }

    /// Whether the object is known to have existed before its create.
    pub fn is_certain(&self) -> bool {
        self.is_certain
    }

    /// The reason not to delete the object, as a clause.
    pub fn reason(&self) -> &'static str {
        if self.is_certain {
            "its create took over an existing object"
        } else {
            "its object may have existed before its create"
        }
    }

    /// Whether the object's name includes another object. An equal text is not enough, since a topic may be called like
    /// a role: the property must be called after the other's type, as `bucket` and `policy_arn` are, or its type must be, as a
    /// topic's policy is. If no lookup has found the object, a reference does too.
    fn is_part_of(&self, parent: &Row) -> bool {
        let Some(whole) =
            parent.current.as_ref().filter(|whole| whole.target.name == self.object.target.name)
        else {
            return false;
        };
        let kind = whole.type_name.as_str().to_lowercase();
        let names =
            ["id", "name", "arn"].map(|name| whole.echo.at(&Path::of([name])).and_then(Stored::into_plain));
        let is_dependent = self.row.references.contains(&parent.id);
        let is_referred = !self.is_certain && is_dependent;
        let is_called_after = |word: &str| {
            kind.ends_with(word)
                && (is_dependent || are_related(&self.object.type_name, &whole.type_name, word))
        };
        let own_kind = self.object.type_name.as_str().to_lowercase();
        let extends_type = own_kind != kind && own_kind.starts_with(&kind);
        self.paths.iter().any(|path| {
            let property = path.to_string();
            let value = sent_at(self.object, path);
            let Some(text) = value.as_str() else { return false };
            let mut names = names.iter().flatten().filter_map(Json::as_str);
            if (property.split('_').any(is_called_after)
                || extends_type && matches!(&*property, "id" | "arn"))
                && names.clone().any(|name| name == text)
                && !self.is_apart_from(whole, path)
            {
                return true;
            }
            is_referred
                && property != "name"
                && (refers_to(self.object, path, parent)
                    || names.any(|name| text.starts_with(&format!("{name}/"))))
        })
    }

    /// Whether the rest of the object's name puts it elsewhere than the one that it names at `naming`, such as in another database.
    fn is_apart_from(&self, whole: &Object, naming: &Path) -> bool {
        let mut rest = self.paths.iter().filter(|path| *path != naming && **path != Path::of(["name"]));
        rest.any(|path| {
            let [own, other] = [self.object, whole].map(|object| sent_at(object, path));
            own.is_string() && other.is_string() && own != other
        })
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

/// The properties that name an object: those in its id, or else the required ones.
pub(crate) fn naming_paths(object: &Object, catalog: &TypeCatalog) -> Vec<Path> {
    let name = catalog.get(&object.type_name).and_then(|rules| ObjectName::from_object(&*rules, object));
    name.map_or_else(|| required_paths(&object.type_name, catalog), |name| name.paths)
}

/// The properties that each declaration of a type has.
pub(crate) fn required_paths(type_name: &TypeName, catalog: &TypeCatalog) -> Vec<Path> {
    catalog.get(type_name).map_or_default(|rules| required_in(rules.schema()))
}

pub(crate) fn required_in(schema: &Schema) -> Vec<Path> {
    let properties = schema.properties.iter();
    let required =
        properties.filter(|(_, property)| property.hint.required || property.hint.required_on_create);
    required.map(|(name, _)| Path::of([name])).collect()
}

/// Whether two types have one service, or one's service is called `word`. The `group` of an IAM policy is no security group.
fn are_related(part: &TypeName, whole: &TypeName, word: &str) -> bool {
    let [part, whole] = [part, whole].map(|name| name.as_str().split("::").nth(1).unwrap_or_default());
    part == whole || [part, whole].iter().any(|service| service.eq_ignore_ascii_case(word))
}

fn output(object: &Object, name: &str) -> Option<Json> {
    Some(object.echo.at(&Path::of([name]))?.comparable())
}

/// The value that was last sent at a path, or null.
pub(crate) fn sent_at(object: &Object, path: &Path) -> Json {
    object.sent.at(path).map_or(Json::Null, |value| value.comparable())
}

/// Whether the value at a path is a reference to a row.
fn refers_to(object: &Object, path: &Path, row: &Row) -> bool {
    let Some(Stored::Leaf(StoredLeaf::Resolved { reference, .. })) = object.sent.at(path) else {
        return false;
    };
    matches!(&reference.to, RefTarget::Resource { label, .. } if *label == row.label)
}
