//! Reading objects, and writing them in transactions. A stored object has properties, which users set, and a system
//! part.

use crate::{Error, Permit, Result, Runtime};
use formwork_model::{ActorId, ErrorCode, Json, ProjectId, Sealed, Secret, Timestamp};
use formwork_platform::{Env, ProjectSettings, records};
use formwork_store_core::{DomainError, DomainTx, Link, ListQuery, StoredObject, UniqueKey};
use serde::de::DeserializeOwned;
use serde_json::Map;
use std::any::Any;
use tokio::sync::oneshot;

/// How many objects are read at once.
const PAGE: usize = 500;

/// An object of one of the platform's types, in a project.
#[derive(Clone, Debug, PartialEq)]
pub struct Record {
    /// The object as it is stored.
    pub object: StoredObject,
    /// Its project.
    pub project: ProjectId,
}

impl std::ops::Deref for Record {
    type Target = StoredObject;

    fn deref(&self) -> &StoredObject {
        &self.object
    }
}

impl Record {
    /// The record of an object; `None` if it is in no project.
    pub fn from_object(object: StoredObject) -> Option<Self> {
        Some(Self { project: object.project.clone()?, object })
    }

    /// The record of an object, if it has this project and type.
    fn within(object: Option<StoredObject>, project: &ProjectId, type_name: &str) -> Option<Self> {
        object
            .and_then(Self::from_object)
            .filter(|found| found.type_name == type_name && found.project == *project)
    }

    /// The properties as a type. A value that came from a secret is still encrypted: see [`Runtime::open`].
    pub fn properties<T: DeserializeOwned>(&self) -> Result<T> {
        self.parse(&self.doc["properties"])
    }

    /// The system part as a type.
    pub fn system_part<T: DeserializeOwned>(&self) -> Result<T> {
        self.parse(&self.doc["system"])
    }

    /// A part of this record as a type. A member that is null counts as absent. An error names the place and never
    /// the value, so this also takes decrypted properties.
    pub fn parse<T: DeserializeOwned>(&self, part: &Json) -> Result<T> {
        serde_path_to_error::deserialize(present(part)).map_err(|error| {
            let Self { object: StoredObject { type_name, id, .. }, .. } = self;
            Error::internal(format!("the {type_name} '{id}' is unreadable at `{}`", error.path()))
        })
    }

    /// A property, or null. A value that came from a secret is still encrypted: see [`Runtime::open`].
    pub fn get(&self, name: &str) -> &Json {
        &self.doc["properties"][name]
    }

    /// A property that is a text.
    pub fn text(&self, name: &str) -> Option<&str> {
        self.get(name).as_str()
    }

    /// A member of the system part, or null.
    pub fn system(&self, name: &str) -> &Json {
        &self.doc["system"][name]
    }

    /// The object as the routes show it.
    pub fn shown(&self) -> Result<Json> {
        Ok(records::shown(self)?)
    }
}

/// The object as the routes show it, without one member.
pub(crate) fn shown_without(object: &StoredObject, member: &str) -> Result<Json> {
    let mut shown = records::shown(object)?;
    if let Some(members) = shown.as_object_mut() {
        members.shift_remove(member);
    }
    Ok(shown)
}

/// The members of an object that are not null.
pub(crate) fn present(object: &Json) -> Json {
    let members = object.as_object().into_iter().flatten().filter(|(_, value)| !value.is_null());
    Json::Object(members.map(|(name, value)| (name.clone(), value.clone())).collect())
}

/// Sets the members of a struct in an object. Those that are null are left as they are.
pub(crate) fn merge(object: &mut Map<String, Json>, members: &impl serde::Serialize) {
    if let Json::Object(members) = present(&serde_json::json!(members)) {
        object.extend(members);
    }
}

/// Wraps an object that the runtime has just written, which must be in a project.
fn written(object: StoredObject) -> Result<Record> {
    Record::from_object(object)
        .ok_or_else(|| Error::internal("the runtime wrote an object without a project"))
}

/// One transaction. It runs on the store's only writer, so it must be short and must not wait for anything.
pub struct Tx<'t> {
    /// The objects, for types that the platform does not know.
    pub raw: &'t mut dyn DomainTx,
    /// What the platform's writes need besides `raw`.
    pub env: Env<'t>,
    wakes: bool,
}

impl Tx<'_> {
    /// The store's clock.
    pub fn now(&mut self) -> Result<Timestamp> {
        Ok(self.raw.now()?)
    }

    /// The object with this type and id in a project.
    pub fn find(&mut self, project: &ProjectId, type_name: &str, id: &str) -> Result<Option<Record>> {
        Ok(Record::within(self.raw.get(id)?, project, type_name))
    }

    /// The same, or 404.
    pub fn get(&mut self, project: &ProjectId, type_name: &str, id: &str) -> Result<Record> {
        self.find(project, type_name, id)?.ok_or_else(|| Error::not_found(type_name, id))
    }

    /// Creates an object with all rules of its type. Without an `id` it gets a new one.
    pub fn create(
        &mut self,
        project: &ProjectId,
        type_name: &str,
        id: Option<&str>,
        properties: Json,
        actor: &ActorId,
    ) -> Result<Record> {
        written(records::create(self.raw, self.env.key, type_name, id, project, properties, actor)?)
    }

    /// Changes the named properties with all rules of the type. `VERSION_CONFLICT` if the record is stale.
    pub fn update(&mut self, record: Record, properties: Json, actor: &ActorId) -> Result<Record> {
        written(records::update(self.raw, self.env.key, record.object, properties, actor)?)
    }

    /// Changes properties and the system part without the type's rules. `VERSION_CONFLICT` if the record is stale.
    pub fn rewrite(
        &mut self,
        record: &Record,
        change: impl FnOnce(&mut Json, &mut Map<String, Json>),
    ) -> Result<Record> {
        written(records::rewrite(self.raw, self.env.key, record, change)?)
    }

    /// Writes an allowed decision to the audit log.
    pub fn audit(&mut self, permit: Permit) -> Result<()> {
        Ok(self.raw.audit(permit.0)?)
    }

    /// Notifies [`Runtime::wake`] once this transaction is committed.
    pub fn wake(&mut self) {
        self.wakes = true;
    }
}

/// A job of [`Runtime::write`], with its own type and that of its value erased.
type ErasedJob = Box<dyn FnOnce(&mut Tx<'_>) -> Result<ErasedValue> + Send>;
type ErasedValue = Box<dyn Any + Send>;

impl Runtime {
    /// Runs a job in one transaction. If it fails, nothing is written.
    pub async fn write<T: Send + 'static>(
        &self,
        job: impl FnOnce(&mut Tx<'_>) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let erased: ErasedJob = Box::new(move |tx| {
            let value: ErasedValue = Box::new(job(tx)?);
            Ok(value)
        });
        let value = self.write_erased(erased).await?;
        Ok(*value.downcast::<T>().expect("the value is the one that the job returned"))
    }

    /// The body of [`Self::write`]. It is not generic, so that it is compiled once and not for every job.
    async fn write_erased(&self, job: ErasedJob) -> Result<ErasedValue> {
        let key = self.key.clone();
        // The store's job can return only JSON, so the outcome comes back through a channel.
        let (sender, mut receiver) = oneshot::channel();
        let causes = crate::causes::current();
        let committed = self.store.domain(
            None,
            None,
            Box::new(move |raw| {
                let mut tx = Tx { raw, env: Env::new(&key), wakes: false };
                let outcome = formwork_platform::work::caused_by(causes, || job(&mut tx));
                // Any error rolls the transaction back.
                let verdict = match &outcome {
                    Ok(_) => Ok(Json::Null),
                    Err(error) if error.code == ErrorCode::InternalError.as_str() => {
                        Err(DomainError::Fault(Box::new(error.clone())))
                    }
                    Err(Error { code, message, .. }) => {
                        Err(DomainError::Refused { code: code.clone(), message: message.clone(), meta: None })
                    }
                };
                let _ = sender.send((outcome, tx.wakes));
                verdict
            }),
        );
        // The job's own error takes precedence over the store's version of it.
        match (committed.await, receiver.try_recv()) {
            (_, Ok((Err(error), _))) => Err(error),
            (Err(failure), _) => Err(failure.into()),
            (Ok(_), Ok((Ok(value), wakes))) => {
                if wakes {
                    self.wake.notify_one();
                }
                Ok(value)
            }
            (Ok(_), Err(_)) => Err(Error::internal("a transaction was committed without its job")),
        }
    }

    /// Writes an allowed decision to the audit log, in a transaction of its own.
    pub(crate) async fn audit(&self, permit: Permit) -> Result<()> {
        self.write(move |tx| tx.audit(permit)).await
    }

    /// The object with this id, if it is in a project. No permission is checked.
    pub(crate) async fn record(&self, id: &str) -> Result<Option<Record>> {
        Ok(self.reader.object(id).await?.and_then(Record::from_object))
    }

    /// The object with this type and id in a project. No permission is checked.
    pub async fn find(&self, project: &ProjectId, type_name: &str, id: &str) -> Result<Option<Record>> {
        Ok(Record::within(self.reader.object(id).await?, project, type_name))
    }

    /// The same, or 404.
    pub async fn get(&self, project: &ProjectId, type_name: &str, id: &str) -> Result<Record> {
        self.find(project, type_name, id).await?.ok_or_else(|| Error::not_found(type_name, id))
    }

    /// At most `most` objects of a type in a project, oldest first. `linked` is a property and the id that it holds.
    pub async fn list(
        &self,
        project: &ProjectId,
        type_name: &str,
        linked: Option<(&str, &str)>,
        most: usize,
    ) -> Result<Vec<Record>> {
        let link = linked.map(|(field, to)| Link { field: field.to_owned(), to: to.to_owned() });
        let mut query = ListQuery::of_type(type_name).in_project(project).linked(link);
        let mut all = Vec::new();
        while query.offset < most {
            query.limit = PAGE.min(most - query.offset);
            let page = self.reader.objects(&query).await?;
            query.offset += page.items.len();
            let is_last = page.items.len() < query.limit;
            all.extend(page.items.into_iter().filter_map(Record::from_object));
            if is_last {
                break;
            }
        }
        Ok(all)
    }

    /// The properties of a record, decrypted.
    pub fn open(&self, record: &Record) -> Result<Secret<Json>> {
        Ok(records::opened(&self.key, record)?)
    }

    /// The properties of a record as a type, decrypted.
    pub fn open_as<T: DeserializeOwned>(&self, record: &Record) -> Result<T> {
        record.parse(self.open(record)?.expose())
    }

    /// The properties that a versioned object had at a version, decrypted.
    pub async fn open_version(&self, record: &Record, version: u64) -> Result<Secret<Json>> {
        if record.system("version").as_u64() == Some(version) {
            return self.open(record);
        }
        let found = self.version(&record.project, &record.type_name, &record.id, version).await?;
        Ok(Secret::new(records::opened(&self.key, &found)?.expose()["properties"].clone()))
    }

    /// The record of one version of the object with this type and id, or 404.
    pub(crate) async fn version(
        &self,
        project: &ProjectId,
        type_name: &str,
        id: &str,
        number: u64,
    ) -> Result<Record> {
        let type_name = format!("{type_name}_version");
        let key = UniqueKey { key: "version".to_owned(), value: format!("{id}:{number}") };
        let found = self.reader.find_object(Some(project), &type_name, &key).await?;
        found.and_then(Record::from_object).ok_or_else(|| Error::not_found(&type_name, &key.value))
    }

    /// The value of a secret in a project.
    pub async fn secret(&self, project: &ProjectId, id: &str) -> Result<Secret<String>> {
        let Some(record) = self.find(project, "secret", id).await? else {
            return Err(Error::wire(ErrorCode::SecretNotFound, format!("Secret '{id}' not found.")));
        };
        Ok(Secret::new(self.open(&record)?.expose()["value"].as_str().unwrap_or_default().to_owned()))
    }

    /// The settings of a project.
    pub async fn settings(&self, project: &ProjectId) -> Result<ProjectSettings> {
        let found = self.reader.object(project.as_str()).await?;
        Ok(ProjectSettings::from_project(
            &found.ok_or_else(|| Error::not_found("project", project.as_str()))?,
        )?)
    }

    /// Encrypts a value that the record with this id keeps, such as a tool context.
    pub fn seal(&self, id: &str, value: &Json) -> String {
        self.key.seal(&sealed_for(id), value.to_string().as_bytes()).as_str().to_owned()
    }

    /// Decrypts what [`seal`](Self::seal) made for the same id.
    pub fn unseal(&self, id: &str, sealed: &str) -> Result<Json> {
        let opened = Sealed::parse(sealed).and_then(|sealed| self.key.open(&sealed_for(id), &sealed));
        opened.ok().and_then(|bytes| serde_json::from_slice(bytes.expose()).ok()).ok_or_else(|| {
            let message = format!("The stored state of '{id}' cannot be opened with this instance's key");
            Error::wire(ErrorCode::SecretNotDecryptable, message)
        })
    }
}

/// The associated data that binds a ciphertext to one record.
fn sealed_for(id: &str) -> Vec<u8> {
    format!("agent-runtime:{id}").into_bytes()
}
