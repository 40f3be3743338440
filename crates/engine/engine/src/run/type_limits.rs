//! The limits that plugins set on their types' calls, fetched when an operation first needs them.

use crate::calls::answer::RawResponse;
use crate::calls::bounded;
use formwork_core_model::TypeName;
use formwork_engine_core::TypeLimits;
use formwork_plugin::ResourcePlugin;
use parking_lot::Mutex;
use std::collections::BTreeMap;

/// How long a plugin may take to answer, in milliseconds.
const TIMEOUT_MILLIS: u64 = 10_000;
const MAX_ATTEMPTS: u32 = 100;
const MAX_POLL_MILLIS: u64 = 7 * 24 * 60 * 60 * 1000;

/// The limits that one operation has fetched.
#[derive(Default)]
pub(crate) struct FetchedLimits(Mutex<BTreeMap<TypeName, TypeLimits>>);

impl FetchedLimits {
    /// Asks the plugin for a type's limits, unless they are known.
    pub(crate) async fn fetch(&self, plugin: &dyn ResourcePlugin, type_name: &TypeName) {
        if self.0.lock().contains_key(type_name) {
            return;
        }
        let ask = async { Ok(plugin.call_limits(type_name).await) };
        let RawResponse::Answer(Ok(asked)) = bounded(plugin.namespace(), TIMEOUT_MILLIS, ask).await else {
            return;
        };
        let limits = TypeLimits {
            attempts: asked.max_attempts.map(|attempts| attempts.clamp(1, MAX_ATTEMPTS)),
            poll_millis: asked.poll_limit_millis.map(|millis| millis.min(MAX_POLL_MILLIS)),
            orphan_millis: asked.orphan_millis,
        };
        self.0.lock().insert(type_name.clone(), limits);
    }

    /// All limits fetched so far.
    pub(crate) fn all(&self) -> BTreeMap<TypeName, TypeLimits> {
        self.0.lock().clone()
    }
}
