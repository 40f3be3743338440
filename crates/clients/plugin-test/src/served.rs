//! Which plugin serves which types.

use formwork_core_model::TypeName;
use formwork_plugin::ResourcePlugin;
use std::sync::Arc;

/// Each plugin with the types that it serves.
#[derive(Clone)]
pub(crate) struct Served(pub(crate) Vec<(Arc<dyn ResourcePlugin>, Vec<TypeName>)>);

impl Served {
    /// The plugin that serves a type.
    ///
    /// # Errors
    /// A message, if no plugin serves it.
    pub(crate) fn plugin(&self, type_name: &TypeName) -> Result<Arc<dyn ResourcePlugin>, String> {
        let serves = self.0.iter().find(|(_, types)| types.contains(type_name));
        serves.map(|(plugin, _)| plugin.clone()).ok_or_else(|| format!("no plugin serves `{type_name}`"))
    }
}
