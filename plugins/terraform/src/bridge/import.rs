//! Imports an object by id, by identity or from Terraform's state, and finds a declaration for it on request.

use super::Bridge;
use super::declaration::search;
use crate::failure::Failure;
use crate::naming::LIFECYCLE_KEY;
use crate::object::{ImportKey, StoredObject};
use crate::state_file::{DELEGATED_KEY, PUBLIC_WORDS_KEY};
use crate::type_facts::FACTS;
use crate::value::Value;
use crate::value::properties::{View, render};
use formwork_core_model::reserved::{PUBLIC_TEXTS, REPLACEMENT};
use formwork_core_model::setting_names::has_credential_word;
use formwork_model::{Json, Path, Secret};
use formwork_plugin::{ImportRequest, ImportSource, Imported};
use formwork_secret::hex;

impl Bridge {
    /// The object that a request names; `None` if it does not exist.
    pub(super) async fn import_object(&self, request: &ImportRequest) -> Result<Option<Imported>, Failure> {
        let mut session = self.session(self.kind(&request.resource_type)?, &request.target_config).await?;
        let schema = &session.kind.schema;
        // Without a stored state the provider imports the object. With one, that state is upgraded and read.
        let (key, stored) = match &request.source {
            ImportSource::Id(id) => (Some(ImportKey::from_native_id(schema, id)), None),
            ImportSource::Identity(identity) => (Some(ImportKey::Identity(identity.clone())), None),
            ImportSource::Known { native_id, private: None } => {
                (Some(ImportKey::from_native_id(schema, native_id.as_str())), None)
            }
            ImportSource::Known { private: Some(private), .. } => (None, Some(StoredObject::parse(private)?)),
            ImportSource::TerraformState(instance) => {
                (None, Some(StoredObject::from_instance(instance.expose())?))
            }
            _ => return Err(Failure::rejected("this kind of import is not supported")),
        };
        let (earlier, found) = match (key, stored) {
            (Some(key), _) => (Value::Null, session.import(key).await?),
            (None, stored) => {
                let earlier = session.load(stored.unwrap_or_default()).await?;
                let fresh = session.read(&earlier).await?;
                (earlier.state, fresh)
            }
        };
        let Some(object) = found else { return Ok(None) };
        let native_id = match &request.source {
            ImportSource::Known { native_id, .. } => native_id.clone(),
            source => session.native_id(&object, &self.fingerprint(source)?),
        };
        let properties = session.with_address(session.properties(&object, View::Redacted).json);
        let mut imported = Imported::new(native_id, properties, Some(session.private(&object)));
        imported.warnings = std::mem::take(&mut session.warnings);
        if request.wants_declaration {
            let target = self.target(&request.target_config)?;
            // The members that other resources of Terraform's state manage, or else those that the service has filled.
            // The declaration leaves them out.
            let delegated: Vec<&str> = if let ImportSource::TerraformState(instance) = &request.source {
                let listed = instance.expose()[DELEGATED_KEY].as_array();
                listed.into_iter().flatten().filter_map(Json::as_str).collect()
            } else {
                let assigned = FACTS.assigned.for_type(&session.kind.name);
                assigned.into_iter().flat_map(|fact| &fact.attributes).map(String::as_str).collect()
            };
            let found = search(&mut session, &object, &earlier, &delegated, &target.config).await?;
            let mut rendered =
                render(&session.kind.schema.block, &found.config, &object.notes.hidden, View::Declaration);
            // The author of a Terraform state may have meant the value as a secret.
            if let Some(public) = FACTS.public_values.for_type(&session.kind.name)
                && public.is.contains(&rendered.json[&public.when])
                && !matches!(request.source, ImportSource::TerraformState(_))
                && !has_credential_word(imported.native_id.as_str())
            {
                imported.properties[PUBLIC_TEXTS] = vec![rendered.json[&public.attribute].clone()].into();
                rendered.secret_paths.retain(|path| *path != Path::of([&public.attribute]));
            }
            imported.warnings.extend(found.ignored.iter().map(|name| {
                format!(
                    "the provider keeps only a digest of `{name}`, so the code ignores its changes; declare the real \
                     value, and remove it from `ignoreChanges`"
                )
            }));
            if !found.ignored.is_empty() {
                rendered.json[LIFECYCLE_KEY] = found.ignored.into();
            }
            // The mark is for `extract`, which knows an object only by its native id.
            if found.replaces && matches!(request.source, ImportSource::Known { private: None, .. }) {
                rendered.json[REPLACEMENT] = found.warning.clone().into();
            }
            imported = imported.with_declaration(Secret::new(rendered.json), rendered.secret_paths);
            imported.warnings.extend(found.warning);
        }
        Ok(Some(imported))
    }

    /// A digest that is the same whenever one source is imported. It is keyed, since a state holds
    /// secrets, and so may an id.
    fn fingerprint(&self, source: &ImportSource) -> Result<String, Failure> {
        let text = Secret::new(match source {
            ImportSource::Id(id) => id.clone(),
            ImportSource::Identity(identity) => identity.to_string(),
            ImportSource::TerraformState(instance) => {
                let mut instance = instance.expose().clone();
                if let Json::Object(members) = &mut instance {
                    members.retain(|key, _| key != DELEGATED_KEY && key != PUBLIC_WORDS_KEY);
                }
                instance.to_string()
            }
            _ => String::new(),
        });
        let receipts = self.receipts().map_err(|error| Failure::Unavailable(error.to_string()))?;
        Ok(hex(&receipts.key.token(&[b"import", text.expose().as_bytes()])))
    }
}
