//! A provider's types, loaded from the stored schema when first used.

use crate::failure::Failure;
use crate::installed::Installed;
use crate::naming::TypeKind;
use crate::schema::{Type, TypeSchema};
use formwork_model::TypeName;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;

/// A resource type or data source.
pub(crate) struct LoadedType {
    /// The provider's name for it.
    pub(crate) name: String,
    pub(crate) is_data_source: bool,
    pub(crate) schema: TypeSchema,
    /// The type of its states and configurations.
    pub(crate) value_type: Type,
}

/// The types that have been loaded, by their names in Formwork.
#[derive(Default)]
pub(crate) struct LoadedTypes(Mutex<HashMap<TypeName, Arc<LoadedType>>>);

impl LoadedTypes {
    /// The type with this name, which is read from the installed provider on its first use.
    pub(crate) fn get(
        &self,
        installed: &Installed,
        type_name: &TypeName,
    ) -> Result<Arc<LoadedType>, Failure> {
        let mut loaded = self.0.lock();
        if let Some(kind) = loaded.get(type_name) {
            return Ok(Arc::clone(kind));
        }
        let entry = installed.entry(type_name.as_str()).ok_or_else(|| {
            let settings = &installed.settings;
            Failure::rejected(format!(
                "version {} of `{}` has no type `{type_name}`",
                settings.version, settings.address
            ))
        })?;
        let schema = installed.type_schema(entry)?;
        let kind = Arc::new(LoadedType {
            name: entry.names.provider_type.clone(),
            is_data_source: entry.names.kind == TypeKind::DataSource,
            value_type: schema.block.value_type(),
            schema,
        });
        loaded.insert(type_name.clone(), Arc::clone(&kind));
        Ok(kind)
    }
}
