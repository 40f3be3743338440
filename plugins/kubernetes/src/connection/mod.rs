//! Connections to clusters. A target's client is built once and shared by its calls.

mod cloud;
mod cluster;
mod confinement;
mod oidc;
mod ovh;
mod program;
mod servers;
mod target;
mod tls;
mod transport;

pub(crate) use cluster::{ApiResponse, Route, Session};
pub(crate) use servers::Servers;

use crate::failure::Failure;
use cluster::Cluster;
use formwork_core_model::{Json, Secret, canonical_bytes, sha256_hex};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use target::Target;
use tokio::time::Instant;

/// How long a client is used. Building another reads rotated certificates and token files.
const LIFETIME: Duration = Duration::from_secs(300);
/// How long a failure to build a client, or a rejection of its credentials, is the answer to further calls. It keeps
/// concurrent calls from each running a credential program.
const FAILURE_LIFETIME: Duration = Duration::from_secs(1);

/// The session of a command that runs for the user, in the user's directory, as kubectl does.
pub(crate) async fn of_user(
    kubeconfig: Option<&Path>,
    context: Option<&str>,
    deadline: Instant,
) -> Result<Session, Failure> {
    let connect = async { Cluster::connect(Target::of_user(kubeconfig, context).config().await?).await };
    let cluster =
        tokio::time::timeout_at(deadline, connect).await.map_err(|_| cluster::slow_credentials())?;
    Ok(Session::new(Arc::new(cluster?), deadline))
}

/// The clients of all targets, by a digest of their configuration.
#[derive(Default)]
pub(crate) struct Connections(Mutex<HashMap<String, Arc<Slot>>>);

type Slot = tokio::sync::Mutex<Option<CachedCluster>>;

/// The result of building a client.
struct CachedCluster {
    cluster: Result<Arc<Cluster>, Failure>,
    at: Instant,
    /// When the target's files had last changed.
    modified: Vec<Option<SystemTime>>,
}

impl CachedCluster {
    /// Whether this result may be used for another call.
    fn is_current(&self) -> bool {
        let age = self.at.elapsed();
        age < FAILURE_LIFETIME
            || age < LIFETIME && self.cluster.as_ref().is_ok_and(|cluster| cluster.has_credentials())
    }
}

impl Connections {
    /// The session of one call, whose requests end at `deadline`.
    pub(crate) async fn open(&self, config: &Secret<Json>, deadline: Instant) -> Result<Session, Failure> {
        let target = Target::parse(config.expose())?;
        let slot = self.slot(sha256_hex(&canonical_bytes(config.expose())));
        let connect = async {
            // The lock is held while a client is built, so that concurrent calls share the result.
            let mut slot = slot.lock().await;
            let modified: Vec<_> = target
                .files()
                .iter()
                .map(|file| file.metadata().and_then(|metadata| metadata.modified()).ok())
                .collect();
            // A changed kubeconfig file makes the cached client obsolete.
            if let Some(built) =
                slot.as_ref().filter(|built| built.modified == modified && built.is_current())
            {
                return built.cluster.clone();
            }
            let cluster = async { Cluster::connect(target.config().await?).await.map(Arc::new) }.await;
            *slot = Some(CachedCluster { cluster: cluster.clone(), at: Instant::now(), modified });
            cluster
        };
        let cluster =
            tokio::time::timeout_at(deadline, connect).await.map_err(|_| cluster::slow_credentials())?;
        Ok(Session::new(cluster?, deadline))
    }

    /// The cache entry for a configuration's digest. Adding an entry evicts the expired ones.
    fn slot(&self, key: String) -> Arc<Slot> {
        let mut slots = self.0.lock();
        if !slots.contains_key(&key) {
            // Rotating tokens make a new key each time.
            let is_old = |built: &Option<CachedCluster>| {
                built.as_ref().is_some_and(|built| built.at.elapsed() > LIFETIME)
            };
            slots.retain(|_, slot| !slot.try_lock().is_ok_and(|built| is_old(&built)));
        }
        Arc::clone(slots.entry(key).or_default())
    }
}
