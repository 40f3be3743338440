//! Custom resource types: reads the registration file, and serves each registered type as a plugin whose calls are
//! signed HTTP requests to its handler. See `docs/tutorial/custom-type.md`.
//!
//! ```text
//! file ──CustomTypes::load──► types ─┬─► Catalog   what templates may declare
//!                                    └─► plugins   one ResourcePlugin per type
//! ```
//!
//! **Architecture invariant:** no environment variable is read here and nothing is ever sent twice.
//! A failure says whether the request may have had an effect, and the engine decides how to proceed.

mod custom_type;
mod endpoint;
mod failure;
mod known;
mod nullable;
mod plugin;
mod protocol;
mod registration;
mod shape;
mod signature;
#[cfg(test)]
mod tests;
mod transport;
mod violation;

pub use known::Known;
pub use plugin::Now;
pub use protocol::LONGEST_ID;
pub use registration::{Problem, RegistrationContext, RegistrationError};
pub use signature::{IDEMPOTENCY_HEADER, SIGNATURE_HEADER, signature};
pub use transport::LARGEST_ANSWER;

use custom_type::CustomType;
use formwork_core_model::{Catalog, TypeName, TypeRules};
use formwork_plugin::ResourcePlugin;
use plugin::HandlerPlugin;
use std::sync::Arc;
use transport::Transport;

/// The registered types, in the order of their file. The default is none.
#[derive(Clone, Debug, Default)]
pub struct CustomTypes {
    types: Arc<[Arc<CustomType>]>,
    transport: Transport,
}

impl CustomTypes {
    fn from_types(types: Vec<CustomType>, transport: Transport) -> Self {
        Self { types: types.into_iter().map(Arc::new).collect(), transport }
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.types.is_empty()
    }

    /// A plugin for each type. `now` gives the time that signatures carry.
    pub fn plugins(&self, now: &Now) -> Vec<(TypeName, Arc<dyn ResourcePlugin>)> {
        let plugin = |custom: &Arc<CustomType>| {
            let transport = self.transport.clone();
            let now = Arc::clone(now);
            let plugin = HandlerPlugin { custom: Arc::clone(custom), transport, now };
            (custom.name.clone(), Arc::new(plugin) as Arc<dyn ResourcePlugin>)
        };
        self.types.iter().map(plugin).collect()
    }
}

impl Catalog for CustomTypes {
    fn get(&self, name: &TypeName) -> Option<Arc<dyn TypeRules>> {
        let found = self.types.iter().find(|custom| custom.name == *name)?;
        Some(Arc::clone(found) as Arc<dyn TypeRules>)
    }

    fn names(&self) -> Vec<TypeName> {
        self.types.iter().map(|custom| custom.name.clone()).collect()
    }
}
