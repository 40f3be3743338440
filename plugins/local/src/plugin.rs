//! Implements [`ResourcePlugin`]: runs each call for its resource type on a blocking thread, and converts the result.

use crate::fault::Fault;
use crate::fields::Extent;
use crate::fs::{DIRECTORY, DirectoryType, FileType, SymlinkType, contents, is_deleted_directory};
use crate::kept::RecordType;
use crate::local_type::{Creation, LocalContext, LocalType, Object, Page, ReadOptions};
use crate::random::{IdGenerator, PasswordGenerator};
use crate::target::{refusal_to_delete, root_of, scope_of};
use crate::tls::{CertificateGenerator, PrivateKeyGenerator};
use async_trait::async_trait;
use formwork_model::{ErrorCode, Json, NativeId, Secret, TypeAbilities, TypeName};
use formwork_plugin::{
    CallContext, CallLimits, Contents, ContentsRequest, CreateRequest, DeleteRequest, EXISTED, Fate,
    FilterCondition, HostPaths, LabelConfig, ListRequest, ListResult, MatchFilter, Operation, PluginError,
    PluginType, ProgressResult, PropertyProblem, ReadRequest, ReadResult, ResourcePlugin, Scope,
    ScopeRequest, UpdateRequest, ValidateRequest,
};
use parking_lot::{Mutex, MutexGuard};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::Arc;
use std::time::SystemTime;
use tokio::sync::Semaphore;

/// The prefix of the plugin's types.
pub const NAMESPACE: &str = "LOCAL";

/// How many ids a page has by default, and at most.
const DEFAULT_PAGE: usize = 100;
const MAX_PAGE: usize = 1_000;

/// The types by name.
static TYPES: [(&str, &dyn LocalType); 7] = [
    ("LOCAL::FS::Directory", &DirectoryType),
    ("LOCAL::FS::File", &FileType),
    ("LOCAL::FS::Symlink", &SymlinkType),
    ("LOCAL::Random::Id", &RecordType(IdGenerator)),
    ("LOCAL::Random::Password", &RecordType(PasswordGenerator)),
    ("LOCAL::TLS::PrivateKey", &RecordType(PrivateKeyGenerator)),
    ("LOCAL::TLS::SelfSignedCert", &RecordType(CertificateGenerator)),
];

/// How many objects, by their ids, can be changed side by side.
const LOCKS: usize = 64;

/// How many calls use the disk at once. Each has a thread, and more threads only contend for their directory's lock.
const THREADS: usize = 16;

/// How long a call goes on once it is cut off, in milliseconds: the process ends with its host, and each write is a few
/// system calls.
const ORPHAN_MILLIS: u64 = 2_000;

/// The source of the current time.
type Clock = Arc<dyn Fn() -> SystemTime + Send + Sync>;

/// Files, random values, keys and certificates below one directory of this machine.
#[derive(Clone)]
pub struct LocalPlugin {
    clock: Clock,
    changing: Arc<[Mutex<()>; LOCKS]>,
    threads: Arc<Semaphore>,
    host: Arc<HostPaths>,
}

impl Default for LocalPlugin {
    fn default() -> Self {
        Self::new()
    }
}

impl LocalPlugin {
    /// The plugin, with the system's clock.
    pub fn new() -> Self {
        Self::with_clock(SystemTime::now)
    }

    /// The plugin with another clock, which decides when certificates begin and when they are due for renewal.
    pub fn with_clock(clock: impl Fn() -> SystemTime + Send + Sync + 'static) -> Self {
        Self {
            clock: Arc::new(clock),
            changing: Arc::new(std::array::from_fn(|_| Mutex::new(()))),
            threads: Arc::new(Semaphore::new(THREADS)),
            host: Arc::default(),
        }
    }

    /// The plugin on a host whose private paths it refuses.
    #[must_use]
    pub fn on_host(self, host: HostPaths) -> Self {
        Self { host: Arc::new(host), ..self }
    }

    /// Opens a target's root, and calls `act` with it and a resource type on a blocking thread.
    async fn run_at_target<T: Send + 'static>(
        &self,
        type_name: &TypeName,
        target_config: Secret<Json>,
        act: impl FnOnce(&'static dyn LocalType, &LocalContext) -> Result<T, Fault> + Send + 'static,
    ) -> Result<Result<T, Fault>, PluginError> {
        let permit = Arc::clone(&self.threads).acquire_owned().await;
        let now = (self.clock)();
        let host = Arc::clone(&self.host);
        let found = type_of(type_name);
        let acting = tokio::task::spawn_blocking(move || {
            let root = root_of(target_config.expose(), &host);
            // If the permit were released here, the next call would find this thread busy and start another.
            (root.and_then(|root| act(found?, &LocalContext { root, now })), permit)
        });
        acting.await.map(|(outcome, _permit)| outcome).map_err(|error| PluginError::Lost {
            namespace: NAMESPACE.to_owned(),
            reason: if error.is_panic() { "a call panicked" } else { "the plugin is shutting down" }
                .to_owned(),
        })
    }
}

/// Lets one call at a time change an object: an abandoned update must not bring back an object that is
/// deleted meanwhile.
fn lock_object<'a>(changing: &'a [Mutex<()>; LOCKS], id: &NativeId) -> MutexGuard<'a, ()> {
    let mut hasher = DefaultHasher::new();
    id.hash(&mut hasher);
    // Ids share a fixed number of locks, by their hashes.
    let place = usize::try_from(hasher.finish() % LOCKS as u64).unwrap_or(0);
    // Nothing is guarded that a panic could have left half done.
    changing[place].lock()
}

/// Looks up a resource type by its name.
fn type_of(name: &TypeName) -> Result<&'static dyn LocalType, Fault> {
    let found = TYPES.iter().find(|(known, _)| *known == name.as_str());
    found.map(|(_, found)| *found).ok_or_else(|| {
        let known = TYPES.map(|(known, _)| known).join("`, `");
        Fault::invalid(format!("unknown type `{name}`; known types: `{known}`"))
    })
}

/// Converts the outcome of a create or an update into the protocol's result.
fn progress(operation: Operation, outcome: Result<Object, Fault>) -> ProgressResult {
    match outcome {
        Ok(Object { native_id, properties }) => {
            ProgressResult::success(operation, native_id.into(), properties)
        }
        Err(Fault { code, message }) => ProgressResult::failure(operation, code, message),
    }
}

#[async_trait]
impl ResourcePlugin for LocalPlugin {
    fn namespace(&self) -> &str {
        NAMESPACE
    }

    fn reviews_changes(&self) -> bool {
        false
    }

    fn types(&self) -> Vec<PluginType> {
        let described = |(name, found): &(&str, &dyn LocalType)| PluginType {
            name: TypeName::from(*name),
            capabilities: found.capabilities(),
        };
        TYPES.iter().map(described).collect()
    }

    fn abilities(&self, resource_type: &TypeName) -> TypeAbilities {
        type_of(resource_type).map_or_default(LocalType::abilities)
    }

    async fn call_limits(&self, _: &TypeName) -> CallLimits {
        CallLimits::default().with_orphan_millis(ORPHAN_MILLIS)
    }

    /// Discovery skips `lost+found`, which belongs to the file system, and the root, which could never be deleted.
    fn discovery_filters(&self) -> Vec<MatchFilter> {
        let skipped = |path: &str| MatchFilter {
            resource_types: vec!["LOCAL::FS::Directory".to_owned()],
            conditions: vec![FilterCondition {
                property_path: "$.path".to_owned(),
                property_value: path.to_owned(),
            }],
        };
        vec![skipped("."), skipped("lost+found")]
    }

    fn label_config(&self) -> LabelConfig {
        let overrides = [
            ("LOCAL::Random::Id", "$.hex"),
            ("LOCAL::Random::Password", "$.id"),
            ("LOCAL::TLS::PrivateKey", "$.id"),
            ("LOCAL::TLS::SelfSignedCert", "$.subject.commonName"),
        ];
        let owned = |(name, query): (&str, &str)| (name.to_owned(), query.to_owned());
        LabelConfig {
            default_query: "$.path".to_owned(),
            resource_overrides: overrides.into_iter().map(owned).collect(),
        }
    }

    /// Identifies the target by a hash of its root's real path.
    async fn scope(&self, _: &CallContext, request: ScopeRequest) -> Result<Scope, PluginError> {
        let failed =
            |message| PluginError::Failed { code: ErrorCode::RequestRejected, message, meta: Json::Null };
        let resolving = tokio::task::spawn_blocking(move || scope_of(request.target_config.expose()));
        let scope = resolving.await.map_err(|error| failed(error.to_string()))?;
        scope.map_err(|fault| failed(fault.message))
    }

    async fn create(
        &self,
        context: &CallContext,
        request: CreateRequest,
    ) -> Result<ProgressResult, PluginError> {
        let CreateRequest { resource_type, properties, target_config, secret_paths, .. } = request;
        let token = context.token;
        let act = move |local_type: &dyn LocalType, local: &LocalContext| {
            let request = Creation { properties: properties.expose(), token, secret_paths: &secret_paths };
            let created = local_type.create(local, request);
            // Each write also removes the temporary files that killed processes have left nearby.
            created.inspect(|object| local.root.remove_leftovers(&object.native_id))
        };
        let outcome = self.run_at_target(&resource_type, target_config, act).await?;
        Ok(progress(Operation::Create, outcome))
    }

    async fn read(&self, context: &CallContext, request: ReadRequest) -> Result<ReadResult, PluginError> {
        let ReadRequest { resource_type, native_id, target_config, redact_sensitive, prior_properties } =
            request;
        let id = native_id.clone();
        // Leftovers are removed by the reads of an operation too, since recovery after a crash may make no other call.
        // A plan's read must change nothing.
        let in_operation = context.operation.is_some();
        let act = move |local_type: &dyn LocalType, local: &LocalContext| {
            if in_operation {
                local.root.remove_leftovers(id.as_str());
            }
            let options = ReadOptions { redact: redact_sensitive, prior: prior_properties.as_ref() };
            local_type.read(local, id.as_str(), options)
        };
        Ok(match self.run_at_target(&resource_type, target_config, act).await? {
            Ok(Some(properties)) => ReadResult::present(resource_type, native_id, properties),
            Ok(None) => ReadResult::absent(resource_type, native_id),
            Err(Fault { code, message }) => ReadResult::failure(resource_type, native_id, code, message),
        })
    }

    async fn update(&self, _: &CallContext, request: UpdateRequest) -> Result<ProgressResult, PluginError> {
        let resource_type = request.resource_type.clone();
        let target_config = request.target_config.clone();
        let changing = self.changing.clone();
        let act = move |local_type: &dyn LocalType, local: &LocalContext| {
            let _guard = lock_object(&changing, &request.native_id);
            local.root.remove_leftovers(request.native_id.as_str());
            local_type.update(local, &request)
        };
        let outcome = self.run_at_target(&resource_type, target_config, act).await?;
        Ok(progress(Operation::Update, outcome))
    }

    async fn delete(&self, _: &CallContext, request: DeleteRequest) -> Result<ProgressResult, PluginError> {
        let DeleteRequest { resource_type, native_id, target_config } = request;
        let id = native_id.clone();
        let changing = self.changing.clone();
        let act = move |local_type: &dyn LocalType, local: &LocalContext| {
            let _guard = lock_object(&changing, &id);
            local.root.remove_leftovers(id.as_str());
            local_type.delete(local, id.as_str())
        };
        Ok(match self.run_at_target(&resource_type, target_config, act).await? {
            Ok(true) => ProgressResult::deleted(native_id),
            Ok(false) => {
                ProgressResult::success(Operation::Delete, native_id, serde_json::json!({ EXISTED: false }))
            }
            Err(Fault { code, message }) => ProgressResult::failure(Operation::Delete, code, message),
        })
    }

    /// Finds the entries that would block the planned deletes of directories.
    async fn list_contents(
        &self,
        _: &CallContext,
        request: ContentsRequest,
    ) -> Result<Vec<Contents>, PluginError> {
        let ContentsRequest { target_config, objects, .. } = request;
        // If the root looks like a volume that is not mounted, one refusal rejects all deletes of the plan.
        if let Some(first) = objects.iter().position(|object| object.fate == Fate::Deleted) {
            let config = target_config.clone();
            let refusal = tokio::task::spawn_blocking(move || refusal_to_delete(config.expose())).await;
            if let Ok(refusal @ Some(_)) = refusal {
                let mut contents = Contents::of(first);
                contents.refusal = refusal;
                return Ok(vec![contents]);
            }
        }
        if !objects.iter().any(is_deleted_directory) {
            return Ok(Vec::new());
        }
        let act = move |_: &dyn LocalType, local: &LocalContext| Ok(contents(local, &objects));
        let found = self.run_at_target(&DIRECTORY.into(), target_config, act).await?;
        found.map_err(|Fault { message, .. }| PluginError::Failed {
            code: ErrorCode::RequestRejected,
            message,
            meta: Json::Null,
        })
    }

    async fn list(&self, _: &CallContext, request: ListRequest) -> Result<ListResult, PluginError> {
        let ListRequest { resource_type, target_config, page_token, page_size, list_parameters } = request;
        let limit = usize::try_from(page_size).unwrap_or(MAX_PAGE).min(MAX_PAGE);
        let act = move |local_type: &dyn LocalType, local: &LocalContext| {
            local_type.list(
                local,
                Page {
                    after: page_token.as_deref(),
                    limit: if limit == 0 { DEFAULT_PAGE } else { limit },
                    parameters: &list_parameters,
                },
            )
        };
        let listed = self.run_at_target(&resource_type, target_config, act).await?;
        Ok(listed.unwrap_or_else(|Fault { code, message }| ListResult::failure(code, message)))
    }

    /// Checks the properties that are known before the plan, without touching the disk.
    async fn validate(&self, request: ValidateRequest) -> Result<Vec<PropertyProblem>, PluginError> {
        let ValidateRequest { resource_type, properties, .. } = request;
        Ok(match type_of(&resource_type) {
            Ok(found) => found.problems(properties.expose(), Extent::Known),
            Err(Fault { message, .. }) => {
                vec![PropertyProblem { path: formwork_model::Path::root(), message }]
            }
        })
    }
}
