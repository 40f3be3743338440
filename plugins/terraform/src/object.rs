//! An object as the provider knows it, and two things that are made from it: its private bytes, and its *native id*,
//! which is public.

use crate::directory::Directory;
use crate::failure::Failure;
use crate::object_names::{FILENAME, names};
use crate::schema::{IdentitySchema, TypeSchema};
use crate::value::paths::SecretPatterns;
use crate::value::write_only::SentDigests;
use crate::value::{Value, state_json};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use formwork_model::{ClientToken, Json, NativeId};
use formwork_plugin::Private;
use formwork_rules::{ID_SUFFIX_DIGITS, without_id_suffix};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::Path;

/// The version of the layout of [`StoredObject`].
const FORMAT: u32 = 1;
/// The key under which an instance that comes from a module's call lists the places of its secrets.
pub(crate) const HIDDEN_KEY: &str = "hidden_in_call";
/// The longest `id` that becomes part of a native id, in bytes.
const LONGEST_ID: usize = 400;

/// The provider's record of one object.
#[derive(Clone, Default)]
pub(crate) struct Object {
    /// Null if there is no object.
    pub(crate) state: Value,
    /// The provider's own bytes.
    pub(crate) private: Vec<u8>,
    /// Null if the type has no identity, or the provider has not given it yet.
    pub(crate) identity: Value,
    pub(crate) notes: Notes,
}

/// The bridge's own record of the last create or update.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Notes {
    /// The places of secrets that the schema does not mark.
    pub(crate) hidden: SecretPatterns,
    /// The digest of the configuration, which this build of the provider has validated.
    pub(crate) config: Option<String>,
    /// The write-only values that were sent.
    pub(crate) sent: SentDigests,
    /// The one digest of them all, if an earlier release made the last write.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) write_only: Option<String>,
    /// The token of the write. When Formwork passes these notes back, it has stored that write's outcome.
    pub(crate) token: Option<ClientToken>,
    /// The step whose create found the object there already.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) taken_over_in: Option<String>,
    /// Whether that object was as declared, so that the create changed nothing.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) was_as_declared: bool,
    /// The step whose create could not find out whether the object existed, or was meant to overwrite it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) maybe_taken_over_in: Option<String>,
    /// Whether it is a setting of another object, and its create may have overwritten an earlier value.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) may_have_replaced: bool,
    /// When an object with a lifetime was created, in Unix seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) created_at: Option<i64>,
    /// The attributes that a read just after the write returned differently.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) read_forms: BTreeMap<String, ReadForm>,
}

/// One value as a write and a read return it, in the JSON form of a state.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct ReadForm {
    pub(crate) written: Json,
    pub(crate) read: Json,
}

/// The content of private bytes.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct StoredObject {
    pub(crate) format: u32,
    pub(crate) address: String,
    pub(crate) version: String,
    pub(crate) hash: String,
    pub(crate) schema_version: i64,
    pub(crate) state: Json,
    /// In base64.
    pub(crate) private: String,
    pub(crate) identity: Json,
    pub(crate) identity_version: i64,
    pub(crate) notes: Notes,
    /// If it is a file: the directory at which a relative path starts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) directory: Option<Directory>,
}

impl StoredObject {
    /// The stored form of an object, with the build of the provider that wrote it. `directory` is where the provider
    /// runs.
    pub(crate) fn new(
        settings: &crate::installed::Settings,
        kind: &crate::kinds::LoadedType,
        object: &Object,
        directory: &Path,
    ) -> Self {
        let state = state_json::encode(&object.state, &kind.value_type);
        let is_file = names(&kind.name, &state)
            .iter()
            .flat_map(|name| &name.parts)
            .any(|(attribute, _)| *attribute == FILENAME);
        Self {
            format: FORMAT,
            address: settings.address.clone(),
            version: settings.version.clone(),
            hash: settings.hash.clone(),
            schema_version: kind.schema.version,
            state,
            private: BASE64_STANDARD.encode(&object.private),
            identity: identity_json(&kind.schema, &object.identity),
            identity_version: kind.schema.identity.as_ref().map_or(0, |identity| identity.version),
            notes: object.notes.clone(),
            directory: is_file.then(|| Directory::from_path(directory)),
        }
    }

    /// Rejects a directory from which the object's relative path does not lead to it.
    pub(crate) fn check_directory(&self, directory: &Path) -> Result<(), Failure> {
        let (Some(before), Some(path)) = (&self.directory, self.state[FILENAME].as_str()) else {
            return Ok(());
        };
        let files = [(path.to_owned(), serde_json::json!({ FILENAME: path }))].into();
        Directory::from_path(directory).check_since(before, &files)
    }

    /// Parses private bytes. Fails if they have another format.
    pub(crate) fn parse(private: &Private) -> Result<Self, Failure> {
        // The parser's message could quote the state.
        let stored: Option<Self> = serde_json::from_slice(private.expose()).ok();
        stored.filter(|stored| stored.format == FORMAT).ok_or_else(|| {
            Failure::rejected("the stored provider state was written by a newer Formwork or another plugin; upgrade Formwork")
        })
    }

    /// Reads one of `resources[].instances[]` of a Terraform state file.
    pub(crate) fn from_instance(instance: &Json) -> Result<Self, Failure> {
        if !instance["attributes"].is_object() {
            return Err(Failure::rejected(
                "the instance has no `attributes`; run `terraform apply -refresh-only` with a current version first",
            ));
        }
        Ok(Self {
            schema_version: instance["schema_version"].as_i64().unwrap_or(0),
            state: instance["attributes"].clone(),
            private: instance["private"].as_str().unwrap_or_default().to_owned(),
            identity: instance["identity"].clone(),
            identity_version: instance["identity_schema_version"].as_i64().unwrap_or(0),
            notes: Notes {
                hidden: SecretPatterns::deserialize(&instance[HIDDEN_KEY]).unwrap_or_default(),
                ..Notes::default()
            },
            ..Self::default()
        })
    }

    /// An element of a state file's `instances`, with the provider's own record unchanged.
    pub(crate) fn into_instance(self, is_tainted: bool) -> Json {
        let mut instance = serde_json::json!({ "schema_version": self.schema_version });
        if is_tainted {
            instance["status"] = "tainted".into();
        }
        instance["attributes"] = self.state;
        if !self.identity.is_null() {
            instance["identity_schema_version"] = self.identity_version.into();
            instance["identity"] = self.identity;
        }
        if !self.private.is_empty() {
            instance["private"] = self.private.into();
        }
        instance
    }

    /// The provider's own private bytes, decoded.
    pub(crate) fn provider_private(&self) -> Result<Vec<u8>, Failure> {
        BASE64_STANDARD
            .decode(&self.private)
            .map_err(|_| Failure::rejected("the state's `private` is not base64"))
    }

    pub(crate) fn to_text(&self) -> String {
        serde_json::to_string(self).expect("JSON values and strings always serialise")
    }
}

/// An identity in the JSON form of a state; null if the type has none.
fn identity_json(schema: &TypeSchema, identity: &Value) -> Json {
    let identity_type = schema.identity.as_ref().map(IdentitySchema::value_type);
    identity_type.map_or(Json::Null, |identity_type| state_json::encode(identity, &identity_type))
}

/// An identity as a native id: canonical JSON without null members.
pub(crate) fn identity_id(schema: &TypeSchema, identity: &Value) -> Option<NativeId> {
    let Json::Object(mut members) = identity_json(schema, identity) else { return None };
    members.retain(|_, member| !member.is_null());
    (!members.is_empty()).then(|| NativeId::new(Json::Object(members).to_string()))
}

impl Object {
    /// The native id of a new object: its identity, or else its `id`, `~` and the start of `unique`. An `id` alone would not
    /// do: it may be missing, or the same for all objects of a type. Native ids are public, so neither may hold a secret.
    pub(crate) fn native_id(
        &self,
        schema: &TypeSchema,
        unique: &str,
        is_secret: &dyn Fn(&str) -> bool,
    ) -> NativeId {
        if let Some(id) = identity_id(schema, &self.identity).filter(|id| !is_secret(id.as_str())) {
            return id;
        }
        let is_fit = |id: &&str| id.len() <= LONGEST_ID && !id.contains(char::is_control) && !is_secret(id);
        let is_public = schema.block.attributes.get("id").is_some_and(|id| !id.is_secret());
        let id =
            if is_public { self.state.get("id").as_str().filter(is_fit).unwrap_or_default() } else { "" };
        NativeId::new(format!("{id}~{unique:.ID_SUFFIX_DIGITS$}"))
    }
}

/// The key by which a provider imports an object. It is made from a native id, or from an id that a user typed.
pub(crate) enum ImportKey {
    Id(String),
    Identity(Json),
}

impl ImportKey {
    /// An identity if the type has one and the id is a JSON object; otherwise the id without Formwork's unique suffix.
    pub(crate) fn from_native_id(schema: &TypeSchema, native_id: &str) -> Self {
        if let (Some(_), Ok(identity @ Json::Object(_))) = (&schema.identity, serde_json::from_str(native_id))
        {
            return Self::Identity(identity);
        }
        Self::Id(without_id_suffix(native_id).unwrap_or(native_id).to_owned())
    }
}
