//! The store in a bucket, on MinIO. It keeps the contract.
#![expect(clippy::unwrap_used, reason = "tests")]

mod credentials;
mod damage;
mod upkeep;
mod writers;

use async_trait::async_trait;
use formwork_config::BucketUrl;
use formwork_core_model::{InstanceKey, Json};
use formwork_rig::{Front, Minio, or_skip};
use formwork_store::admin::{Access, Ledger};
use formwork_store::contract::{World, given};
use formwork_store::{
    Bucket, BucketOptions, BucketStore, DomainFailure, DomainTx, Download, Store, StoreError,
};
use futures_util::TryStreamExt as _;
use object_store::aws::{AmazonS3, AmazonS3Builder};
use object_store::client::{HttpClient, HttpConnector};
use object_store::prefix::PrefixStore;
use object_store::{ClientOptions, ObjectStore as _, ObjectStoreExt as _};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use tokio::runtime::Runtime;

static SERVER: LazyLock<Result<Minio, formwork_rig::RigError>> = LazyLock::new(Minio::start);

/// The tests that do not come from the contract run outside it, since opening a bucket blocks.
static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| Runtime::new().unwrap());

fn key(byte: u8) -> InstanceKey {
    InstanceKey::from_bytes([byte; 32])
}

/// One machine's view of a prefix.
pub(crate) struct Machine {
    options: BucketOptions,
    key: InstanceKey,
    _home: tempfile::TempDir,
}

impl Machine {
    /// A machine with an empty prefix of its own; `None` without MinIO.
    pub(crate) fn first() -> Option<Self> {
        static PREFIXES: AtomicUsize = AtomicUsize::new(0);
        or_skip(formwork_rig::Part::Minio.locate())?;
        let prefix = format!("test/{}", PREFIXES.fetch_add(1, Ordering::Relaxed));
        Some(Self::at(port(), &prefix))
    }

    fn at(port: u16, prefix: &str) -> Self {
        let home = tempfile::tempdir().unwrap();
        let url = BucketUrl::parse(&Minio::state_url(port, prefix)).unwrap();
        let usual = BucketOptions::new(url, Minio::VARIABLES.into_iter().collect(), home.path().join("seen"));
        Self { options: BucketOptions { max_lag: Duration::ZERO, ..usual }, key: key(1), _home: home }
    }

    /// A machine that has never seen the prefix.
    fn other(&self) -> Self {
        Self::at(port(), &self.options.url.prefix)
    }

    /// Another machine, whose requests pass through a relay.
    fn behind_front(&self, latency: Duration) -> (Self, Front) {
        let front = Front::start(port(), latency).unwrap();
        (Self::at(front.port(), &self.options.url.prefix), front)
    }

    fn load(&self) -> Result<Bucket, StoreError> {
        Download::fetch(self.options.clone())?.decrypt(self.key.clone())
    }

    fn open(&self) -> BucketStore {
        BucketStore::open(self.load().unwrap()).unwrap()
    }

    pub(crate) fn ledger(&self, access: Access) -> Ledger {
        Ledger::bucket(self.load().unwrap(), access)
    }

    /// The message of the error that keeps it from opening the store.
    fn refusal(&self) -> String {
        formwork_http::with_causes(&self.load().and_then(BucketStore::open).unwrap_err())
    }

    /// A client of the prefix that bypasses the store.
    fn objects(&self) -> Objects {
        let mut builder = AmazonS3Builder::new().with_bucket_name(Minio::BUCKET).with_http_connector(Plain);
        for (name, value) in &Minio::VARIABLES[..2] {
            builder = builder.with_config(name.to_lowercase().parse().unwrap(), *value);
        }
        let client = builder.with_endpoint(format!("http://127.0.0.1:{}", port())).build().unwrap();
        Objects(PrefixStore::new(client, self.options.url.prefix.as_str()))
    }
}

fn port() -> u16 {
    SERVER.as_ref().unwrap().port()
}

#[derive(Debug)]
struct Plain;

impl HttpConnector for Plain {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        let tls = formwork_http::Roots::of_kubeconfig(&[]).config();
        Ok(HttpClient::new(
            reqwest::Client::builder().tls_backend_preconfigured(tls).no_proxy().build().unwrap(),
        ))
    }
}

struct Objects(PrefixStore<AmazonS3>);

impl Objects {
    fn names(&self, folder: &str) -> Vec<String> {
        let names = self.0.list(Some(&folder.into())).map_ok(|object| object.location.to_string());
        RUNTIME.block_on(names.try_collect()).unwrap()
    }

    fn get(&self, name: &str) -> Vec<u8> {
        RUNTIME.block_on(async { self.0.get(&name.into()).await.unwrap().bytes().await.unwrap().into() })
    }

    fn put(&self, name: &str, bytes: Vec<u8>) {
        RUNTIME.block_on(self.0.put(&name.into(), bytes.into())).unwrap();
    }

    fn delete(&self, name: &str) {
        RUNTIME.block_on(self.0.delete(&name.into())).unwrap();
    }
}

fn entry(number: usize) -> String {
    format!("log/{number:012}")
}

/// Commits one object.
fn insert(store: &BucketStore, id: &str) -> Result<Json, DomainFailure> {
    let object = given::object(id, None, None);
    let job = |tx: &mut dyn DomainTx| tx.insert(object).map(|_| Json::Null);
    RUNTIME.block_on(store.domain(None, None, Box::new(job)))
}

/// The ids of the objects that [`insert`] has made, in their order.
fn ids(store: &BucketStore) -> Vec<String> {
    let page = RUNTIME.block_on(store.reader().objects(&given::agents(1_000, 0))).unwrap();
    page.items.into_iter().map(|object| object.id).collect()
}

struct Prefix {
    machine: Arc<Machine>,
    store: Arc<dyn Store>,
}

async fn opened(machine: Arc<Machine>) -> Arc<dyn Store> {
    Arc::new(tokio::task::spawn_blocking(move || machine.open()).await.unwrap())
}

async fn world() -> Option<Box<dyn World>> {
    let machine = Arc::new(tokio::task::spawn_blocking(Machine::first).await.unwrap()?);
    Some(Box::new(Prefix { store: opened(machine.clone()).await, machine }))
}

#[async_trait]
impl World for Prefix {
    fn store(&self) -> Arc<dyn Store> {
        self.store.clone()
    }

    async fn reopen(&self) -> Arc<dyn Store> {
        opened(self.machine.clone()).await
    }

    async fn pass(&self, millis: u64) {
        tokio::time::sleep(Duration::from_millis(millis)).await;
    }

    /// A damaged entry is refused as a whole, so no single record can be.
    async fn damage_operation(&self, _: &str) -> bool {
        false
    }
}

formwork_store::contract_suite!(world);
