//! Resolves the references of a declaration for direct calls to a plugin, and gives the hints by which it is compared.

use formwork_control::without_foreign;
use formwork_core_model::{Json, NativeId, Stored, TypeRules};
use formwork_formation::fill_references;
use formwork_plugin_conformance::{Calls, TypeHints};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The values that references can have: an id by its object's label, and an attribute by `Label.attribute`.
#[derive(Default)]
pub(crate) struct Objects(BTreeMap<String, Json>);

impl Objects {
    /// Adds an object. Its attributes are those of its declaration, of its last write's response, and of a new read, which
    /// alone has the secret ones. A later source wins.
    pub(crate) async fn add(
        &mut self,
        label: &str,
        calls: Calls<'_>,
        native_id: &NativeId,
        known: [Json; 2],
    ) {
        self.0.insert(label.to_owned(), native_id.as_str().into());
        // The contracts of the object's own type report a read that fails.
        let read = calls.read(native_id, false).await.ok().and_then(|read| read.resource_properties);
        for properties in known.into_iter().chain(read) {
            let Json::Object(members) = properties else { continue };
            self.0.extend(members.into_iter().map(|(name, value)| (format!("{label}.{name}"), value)));
        }
    }

    /// Replaces the references in a value.
    pub(crate) fn fill(&self, value: &Json) -> Result<Json, String> {
        fill_references(value, &mut |name| self.0.get(name).cloned())
            .map_err(|name| format!("`{name}` does not exist"))
    }
}

/// The hints of a type. As in a plan, the members that others have added to a co-owned collection do not count.
pub(crate) fn hints_of(rules: &dyn TypeRules) -> TypeHints {
    TypeHints::new(Arc::clone(rules.schema())).with_own_part(|schema, declared, shown| {
        without_foreign(schema, &Stored::Plain(shown.clone()), &[&Stored::Plain(declared.clone())]).masked()
    })
}
