//! The configured processes of one provider that a run uses: those of this plugin, and those that a bridge lends.

use crate::module::providers::Provider;
use crate::module::root::{NeededProvider, TargetBlock, body};
use crate::provider::Process;
use crate::provider::caller::HostOperation;
use crate::provider::loans::Loan;
use crate::provider::usage::Usage;
use crate::provider::writers::WriteLock;
use crate::value::{Value, msgpack};
use crate::wire::messages::ConfigureRequest;
use formwork_model::Json;
use futures_util::future::join_all;
use parking_lot::Mutex;
use prost::Message as _;
use prost::bytes::Bytes;
use std::path::PathBuf;
use std::sync::Arc;
use tokio::sync::OnceCell;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::{Request, Response};

/// The way to a configured process.
#[derive(Clone)]
pub(super) enum Upstream {
    Own(Arc<Usage>),
    Borrowed(Arc<Loan>),
}

impl Upstream {
    pub(super) async fn forward(&self, request: Request<Body>) -> Result<Response<Body>, Status> {
        match self {
            Self::Own(usage) => usage.forward(request).await,
            Self::Borrowed(loan) => loan.forward(request).await,
        }
    }

    pub(super) async fn exchange(&self, path: &str, message: Bytes) -> Result<Bytes, Status> {
        match self {
            Self::Own(usage) => usage.exchange(path, message).await,
            Self::Borrowed(loan) => loan.exchange(path, message).await,
        }
    }

    async fn end(self) {
        match self {
            Self::Own(usage) => usage.end().await,
            Self::Borrowed(loan) => loan.end().await,
        }
    }
}

/// A configuration in the call's target.
pub(super) struct KnownTarget {
    pub(super) block: TargetBlock,
    /// The bridge's answer, once it has been asked.
    loan: OnceCell<Option<Upstream>>,
}

/// A run's upstreams for one provider.
pub(super) struct Upstreams {
    provider: Arc<Provider>,
    directory: PathBuf,
    operation: Option<HostOperation>,
    may_borrow: bool,
    /// The command's `--parallelism`.
    parallelism: Option<u64>,
    pub(super) targets: Vec<KnownTarget>,
    in_use: Mutex<Vec<Upstream>>,
}

impl Upstreams {
    pub(super) fn new(
        needed: &NeededProvider,
        operation: Option<HostOperation>,
        may_borrow: bool,
        parallelism: Option<u64>,
    ) -> Self {
        let known = |block: &TargetBlock| KnownTarget { block: block.clone(), loan: OnceCell::new() };
        Self {
            provider: Arc::clone(&needed.provider),
            directory: needed.directory.clone(),
            operation,
            may_borrow,
            parallelism,
            targets: needed.targets.values().map(known).collect(),
            in_use: Mutex::default(),
        }
    }

    /// The configuration in the program's request to configure the provider.
    fn decode(&self, request: &Bytes) -> Option<Value> {
        let encoded = ConfigureRequest::decode(request.clone()).ok()?.config?;
        msgpack::decode(&encoded.msgpack, &self.provider.block.value_type()).ok()
    }

    /// The target whose configuration a request has. There is none if the module's own `provider` block differs.
    pub(super) fn target_of(&self, request: &Bytes) -> Option<&KnownTarget> {
        let wanted = Json::Object(body(&self.provider.block, &self.decode(request)?));
        self.targets.iter().find(|target| target.block.body == wanted)
    }

    /// The process that the operation's plain resources use at a target, if the run can have it.
    pub(super) async fn borrowed(&self, target: &KnownTarget) -> Option<Upstream> {
        let operation = self.operation.as_ref().filter(|_| self.may_borrow)?;
        let borrow = || async {
            let settings = &self.provider.installed.settings;
            let loan =
                Loan::take(operation, settings, &target.block.declared, &self.directory, self.parallelism)
                    .await?;
            Some(self.add(Upstream::Borrowed(Arc::new(loan))))
        };
        target.loan.get_or_init(borrow).await.clone()
    }

    /// Begins to use a process of this plugin, which `request` has configured.
    pub(super) fn own(&self, process: Arc<Process>, request: &Bytes) -> Upstream {
        let operation = self.operation.as_ref().map(|operation| &operation.id);
        let usage = Usage::new(process, operation, self.write_lock(request), self.parallelism);
        self.add(Upstream::Own(Arc::new(usage)))
    }

    fn write_lock(&self, request: &Bytes) -> Option<WriteLock> {
        let operation = self.operation.as_ref().filter(|_| !self.provider.is_bare())?;
        let settings = match self.target_of(request) {
            Some(target) => target.block.encoded.clone(),
            None => msgpack::encode(&self.decode(request)?, &self.provider.block.value_type()),
        };
        Some(WriteLock::new(operation, &self.provider.installed.settings.address, &settings))
    }

    fn add(&self, upstream: Upstream) -> Upstream {
        self.in_use.lock().push(upstream.clone());
        upstream
    }

    /// Interrupts the run's calls on all its connections. The program stops only those of its current phase.
    pub(super) async fn stop(&self) {
        let in_use = self.in_use.lock().clone();
        for upstream in in_use {
            match upstream {
                Upstream::Own(usage) => usage.stop(),
                Upstream::Borrowed(loan) => loan.stop().await,
            }
        }
    }

    /// Ends all uses at once, since each may wait for another run that waits for the next.
    pub(super) async fn end_all(all: &[Arc<Self>]) {
        let mut endings = Vec::new();
        for upstreams in all {
            endings.extend(upstreams.in_use.lock().drain(..).map(Upstream::end));
        }
        join_all(endings).await;
    }
}
