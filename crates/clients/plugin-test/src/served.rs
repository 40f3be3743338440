//! Which plugin serves which types.

use formwork_core_model::{Json, TypeName};
use formwork_plugin::ResourcePlugin;
use formwork_plugin_conformance::Calls;
use std::sync::Arc;
use std::time::Duration;

/// How long a call may take, all its polls together.
const PATIENCE: Duration = Duration::from_secs(120);
/// The pause between polls.
const POLL: Duration = Duration::from_millis(200);

/// Each plugin with the types that it serves.
#[derive(Clone)]
pub(crate) struct Served(pub(crate) Vec<(Arc<dyn ResourcePlugin>, Vec<TypeName>)>);

impl Served {
    /// Prepares direct calls about the objects of one type at one target.
    ///
    /// # Errors
    /// A message, if no plugin serves the type.
    pub(crate) fn calls<'a>(
        &'a self,
        type_name: &'a TypeName,
        target_config: &'a Json,
    ) -> Result<Calls<'a>, String> {
        Ok(Calls {
            plugin: self.plugin(type_name)?,
            type_name,
            target_config,
            patience: PATIENCE,
            poll_every: POLL,
        })
    }

    /// The plugin that serves a type.
    ///
    /// # Errors
    /// A message, if no plugin serves it.
    pub(crate) fn plugin(&self, type_name: &TypeName) -> Result<&dyn ResourcePlugin, String> {
        let serves = self.0.iter().find(|(_, types)| types.contains(type_name));
        serves.map(|(plugin, _)| &**plugin).ok_or_else(|| format!("no plugin serves `{type_name}`"))
    }
}
