//! The shared implementation of the types whose objects are records: their values are generated once, as passwords and
//! keys are. Each type supplies only a [`Generator`].

use crate::fault::Fault;
use crate::fields::Extent;
use crate::local_type::{Creation, LocalContext, LocalType, Object, Page, ReadOptions};
use crate::records::{Record, RecordStore};
use formwork_model::{
    ClientToken, ImmutableRule, Json, LookupRule, NativeId, Secret, TypeCapabilities, same, sha256_hex,
};
use formwork_plugin::{ListResult, OperationErrorCode, PropertyProblem, UpdateRequest};
use serde_json::{Map, json};

/// The values that were generated for a declaration.
pub(crate) struct GeneratedValues {
    /// The values that may be shown, including the defaults of undeclared properties.
    pub(crate) outputs: Map<String, Json>,
    /// The secret values.
    pub(crate) secrets: Map<String, Json>,
}

/// Generates the values of one type.
pub(crate) trait Generator: Send + Sync {
    /// The name of an object in messages.
    const NOUN: &'static str;
    /// The directory of the records.
    const DIRECTORY: &'static str;
    /// The prefix of its ids.
    const PREFIX: &'static str;
    /// Whether an object can change in place; if not, every property is create-only.
    const CHANGES: bool;
    /// The outputs that references may select.
    const OUTPUTS: &'static [&'static str];
    /// The secret outputs.
    const SECRETS: &'static [&'static str];

    /// The problems in declared properties.
    fn problems(&self, declared: &Json, extent: Extent) -> Vec<PropertyProblem>;

    /// Generates the values.
    fn make(&self, context: &LocalContext, declared: &Json) -> Result<GeneratedValues, Fault>;

    /// Adds the properties that depend on the current time.
    fn observe(&self, context: &LocalContext, shown: &mut Map<String, Json>) {
        let _ = (context, shown);
    }
}

/// A type whose objects are records.
pub(crate) struct RecordType<M>(pub(crate) M);

impl<M: Generator> RecordType<M> {
    fn store(context: &LocalContext) -> RecordStore<'_> {
        RecordStore::new(&context.root, M::DIRECTORY)
    }

    /// An object's properties: its id, its outputs, its declaration and, unless `redact` is set, its secrets.
    fn shown(&self, context: &LocalContext, id: &str, record: &Record, redact: bool) -> Json {
        let mut shown = Map::new();
        shown.insert("id".to_owned(), id.into());
        let secrets = (!redact).then(|| record.secrets.expose());
        for part in [Some(&record.outputs), Some(&record.declared), secrets].into_iter().flatten() {
            let members = part.as_object().into_iter().flatten();
            shown.extend(members.map(|(name, value)| (name.clone(), value.clone())));
        }
        self.0.observe(context, &mut shown);
        Json::Object(shown)
    }

    /// An object's id and its properties without secrets, for the response to a write.
    fn object(&self, context: &LocalContext, id: String, record: &Record) -> Object {
        Object { properties: self.shown(context, &id, record, true), native_id: id }
    }

    /// Generates new values for a declaration, as a record that is not stored yet.
    fn record(&self, context: &LocalContext, declared: &Json) -> Result<Record, Fault> {
        let GeneratedValues { outputs, secrets } = self.0.make(context, declared)?;
        let secrets = if secrets.is_empty() { Json::Null } else { Json::Object(secrets) };
        Ok(Record {
            declared: declared.clone(),
            outputs: Json::Object(outputs),
            secrets: Secret::new(secrets),
        })
    }

    /// The id of a new object. It is derived from the call's token, so a repeated call finds the object of
    /// the first.
    fn new_id(token: Option<ClientToken>) -> String {
        let digits = match token {
            Some(ClientToken(bytes)) => sha256_hex(&[M::DIRECTORY.as_bytes(), b"\0", &bytes].concat()),
            None => formwork_secret::hex(&formwork_secret::random_bytes::<16>()),
        };
        format!("{}-{}", M::PREFIX, &digits[..32])
    }

    /// The error for an update of an object that does not exist.
    fn gone(id: &str) -> Fault {
        Fault::missing(format!("there is no {} `{id}`", M::NOUN))
    }
}

impl<M: Generator + 'static> LocalType for RecordType<M> {
    fn capabilities(&self) -> TypeCapabilities {
        TypeCapabilities {
            lookup: LookupRule::Token,
            // Dependants get the new value before the old one is deleted.
            on_immutable: ImmutableRule::Replace,
            validate: true,
            outputs: ["id"].iter().chain(M::OUTPUTS).map(|output| (*output).into()).collect(),
            credential_outputs: M::SECRETS.iter().map(|output| (*output).into()).collect(),
            ..TypeCapabilities::of_plugin()
        }
    }

    fn problems(&self, properties: &Json, extent: Extent) -> Vec<PropertyProblem> {
        self.0.problems(properties, extent)
    }

    fn create(&self, context: &LocalContext, request: Creation<'_>) -> Result<Object, Fault> {
        let Creation { properties: declared, token, .. } = request;
        let store = Self::store(context);
        let id = Self::new_id(token);
        // The id comes from the call's token, so an existing record means that this call is a repetition.
        if let Some(record) = store.get(&id)? {
            return self.repeated(context, id, &record, declared);
        }
        let record = self.record(context, declared)?;
        match store.insert(&id, &record) {
            Ok(()) => Ok(self.object(context, id, &record)),
            // A concurrent repetition of this call has just created it.
            Err(fault) if fault.code == OperationErrorCode::AlreadyExists => match store.get(&id)? {
                Some(record) => self.repeated(context, id, &record, declared),
                None => Err(fault),
            },
            Err(fault) => Err(fault),
        }
    }

    fn read(
        &self,
        context: &LocalContext,
        id: &str,
        options: ReadOptions<'_>,
    ) -> Result<Option<Json>, Fault> {
        let record = Self::store(context).get(id)?;
        Ok(record.map(|record| self.shown(context, id, &record, options.redact)))
    }

    /// Does nothing if the object already matches. Otherwise generates new values, if the type can change in place.
    fn update(&self, context: &LocalContext, request: &UpdateRequest) -> Result<Object, Fault> {
        let id = request.native_id.as_str();
        let desired = request.desired_properties.expose();
        let store = Self::store(context);
        let current = store.get(id)?.ok_or_else(|| Self::gone(id))?;
        let shown = self.shown(context, id, &current, true);
        if is_up_to_date(desired, &shown) {
            return Ok(Object { native_id: id.to_owned(), properties: shown });
        }
        if !M::CHANGES {
            let message = format!(
                "the {} `{id}` cannot be changed; the declared properties require a replacement",
                M::NOUN
            );
            return Err(Fault::invalid(message));
        }
        let record = self.record(context, desired)?;
        store.put(id, &record)?;
        Ok(self.object(context, id.to_owned(), &record))
    }

    fn delete(&self, context: &LocalContext, id: &str) -> Result<bool, Fault> {
        Self::store(context).remove(id)
    }

    fn list(&self, context: &LocalContext, page: Page<'_>) -> Result<ListResult, Fault> {
        if let Some(name) = page.parameters.keys().next() {
            return Err(Fault::invalid(format!("`{name}` is not a list parameter of {}", M::DIRECTORY)));
        }
        let (ids, is_more) = Self::store(context).ids(page.after, page.limit)?;
        let next_page_token = if is_more { ids.last().cloned() } else { None };
        Ok(ListResult::page(ids.into_iter().map(NativeId::from).collect(), next_page_token))
    }
}

impl<M: Generator> RecordType<M> {
    /// The result of a repeated create: the existing object, provided that it was declared in the same way.
    fn repeated(
        &self,
        context: &LocalContext,
        id: String,
        record: &Record,
        declared: &Json,
    ) -> Result<Object, Fault> {
        if same(&record.declared, declared) {
            return Ok(self.object(context, id, record));
        }
        Err(Fault::invalid(format!(
            "the call's token was already used to create the {} `{id}` with different properties",
            M::NOUN
        )))
    }
}

/// Whether an object already has every desired property.
fn is_up_to_date(desired: &Json, shown: &Json) -> bool {
    let Some(desired) = desired.as_object() else { return false };
    desired.iter().all(|(name, value)| shown.get(name).is_some_and(|found| same(found, value)))
}

/// Checks `keepers`: arbitrary strings whose change makes the plugin generate a new value.
pub(crate) fn keepers(value: &Json) -> Result<(), String> {
    match value.as_object() {
        Some(members) if members.values().all(|member| member.is_string() || member.is_null()) => Ok(()),
        _ => Err(format!("must be an object of strings, such as {}", json!({ "version": "2" }))),
    }
}
