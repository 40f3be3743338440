//! Reports the identifying attributes of resources, so that Formwork can detect two resources that declare the same
//! object. No provider is called.

use super::Bridge;
use crate::naming::{TypeKind, WORKING_DIRECTORY_KEY};
use crate::object_names::{FILENAME, names};
use formwork_model::module_call::is_state_only;
use formwork_plugin::{AttributeRole, IdentifyingAttribute, ObjectIdentity, ResourceProperties};

impl Bridge {
    /// The identities of those resources whose types have known names.
    pub(super) fn identities_of(&self, resources: &[ResourceProperties]) -> Vec<ObjectIdentity> {
        let provider = self.settings().provider_name();
        let mut identities = Vec::new();
        for (index, resource) in resources.iter().enumerate() {
            let entry = self.0.installed.entry(resource.resource_type.as_str());
            let Some(entry) = entry.filter(|entry| entry.names.kind == TypeKind::Resource) else { continue };
            let provider_type = &entry.names.provider_type;
            // An object that exists only in the state is never shared, even if its `id` repeats a declared value, as
            // that of `time_static` does.
            if is_state_only(provider_type) {
                let mut identity = ObjectIdentity::new(index, provider.to_owned(), provider_type.clone());
                identity.has_generated_name = true;
                identities.push(identity);
            }
            for name in names(provider_type, &resource.properties) {
                let mut identity = ObjectIdentity::new(index, provider.to_owned(), name.kind);
                identity.is_identified_by_name = true;
                for (attribute, value) in name.parts {
                    if attribute == FILENAME && value.starts_with('/') {
                        identity.global_id = Some(value.to_owned());
                    } else if attribute == FILENAME {
                        identity.relative_to = Some(WORKING_DIRECTORY_KEY.to_owned());
                    }
                    let role = if attribute == "id" { AttributeRole::Id } else { AttributeRole::OwnName };
                    identity.attributes.push(IdentifyingAttribute::new(
                        attribute.to_owned(),
                        value.into(),
                        role,
                    ));
                }
                identities.push(identity);
            }
        }
        identities
    }
}
