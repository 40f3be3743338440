//! A fake provider with one type. Its process is a shell script that prints the handshake; the test serves its socket.
//!
//! A thing's `mode` says how its create goes: `slow` waits for [`Fake::release`] or a stop, `crash` panics, `hang` never
//! plans, `late` plans after a release, `huge` answers with 100 MB, `garbage` with bytes that are no value, and `fail` with an error that quotes the
//! password. Every plan says that the write-only `seed` forces a replacement; the write-only `pepper` does not.

use super::support::Rig;
use crate::schema::{Attribute, AttributeKind, Capabilities, ProviderSchema, Type, TypeSchema};
use crate::value::{Value, msgpack};
use crate::wire::messages::{
    ApplyRequest, ApplyResponse, AttributePath, Diagnostic, DiagnosticsResponse, Empty, Encoded, PlanRequest,
    PlanResponse, ReadResponse, Step,
};
use crate::{Launch, Limits, Options};
use prost::Message;
use serde_json::json;
use std::convert::Infallible;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio::sync::Semaphore;
use tonic::codegen::http;
use tonic::{Response, Status};

pub(super) const THING: &str = "TF::Thing::Thing";

/// Stays until it is killed. On SIGUSR1 it logs a secret, and panics as Go programs do.
pub(super) const SERVING: &str = r#"
trap 'echo "log: $TOKEN" >&2; echo "panic: cannot use open sesame" >&2; exit 2' USR1
echo "1|6|unix|$HERE/socket|grpc|"
while :; do sleep 0.1; done
"#;

pub(super) struct Fake {
    home: PathBuf,
    applies: AtomicUsize,
    pub(super) plans: AtomicUsize,
    go: Semaphore,
    stopped: Semaphore,
}

impl Fake {
    pub(super) async fn serving(limits: Limits) -> (Rig, Arc<Self>) {
        Self::scripted(SERVING, limits).await
    }

    /// A provider whose process runs these commands.
    pub(super) async fn scripted(commands: &str, limits: Limits) -> (Rig, Arc<Self>) {
        let home = Arc::new(tempfile::tempdir().expect("a directory"));
        let here = home.path().to_owned();
        let script = home.path().join("provider");
        // Another process writes the script: a descriptor of ours could leak into a child and make the file busy.
        let text = format!("#!/bin/sh\necho $$ >>\"$HERE/pids\"\n{commands}");
        let written = std::process::Command::new("sh")
            .args(["-c", r#"printf %s "$1" >"$0""#])
            .arg(&script)
            .arg(text)
            .status();
        assert!(written.expect("a shell").success());
        std::fs::set_permissions(&script, std::fs::Permissions::from_mode(0o700)).expect("a mode");
        let fake = Arc::new(Self {
            home: here.clone(),
            applies: AtomicUsize::new(0),
            plans: AtomicUsize::new(0),
            go: Semaphore::new(0),
            stopped: Semaphore::new(0),
        });
        let listener = tokio::net::UnixListener::bind(here.join("socket")).expect("a socket");
        let incoming = futures_util::stream::poll_fn(move |context| {
            listener.poll_accept(context).map(|accepted| Some(accepted.map(|(stream, _)| stream)))
        });
        let served = Arc::clone(&fake);
        let service = tower::service_fn(move |request| Arc::clone(&served).route(request));
        tokio::spawn(tonic::transport::Server::builder().serve_with_incoming(service, incoming));
        let environment = [
            ("PATH", "/usr/bin:/bin".into()),
            ("TOKEN", "token of the day".into()),
            ("HERE", here.into_os_string()),
        ];
        let options = Options {
            environment: environment.map(|(name, value)| (name.into(), value)).into(),
            directory: None,
            sandbox: None,
            withheld: ["EDITOR", "FAKE_ZONE", "LOGIN", "OTHER_TOKEN"].map(str::to_owned).into(),
            limits,
        };
        (Rig::install(home, "fake", script, &schema(), options, json!({})).await, fake)
    }

    /// How to start it without a bridge. It never answers an upgrade of an identity.
    pub(super) fn launch(&self) -> Launch {
        let environment = [("PATH", "/usr/bin:/bin".into()), ("HERE", self.home.clone().into_os_string())];
        let environment = environment.map(|(name, value)| (name.into(), value)).into();
        Launch { environment, ..Launch::new(self.home.join("provider"), "fake") }
    }

    /// How many applies have arrived.
    pub(super) fn applies(&self) -> usize {
        self.applies.load(Ordering::SeqCst)
    }

    /// Lets one slow create finish.
    pub(super) fn release(&self) {
        self.go.add_permits(1);
    }

    /// The ids of all processes that were started.
    pub(super) fn started(&self) -> Vec<rustix::process::Pid> {
        let pids = std::fs::read_to_string(self.home.join("pids")).unwrap_or_default();
        pids.lines().filter_map(|line| rustix::process::Pid::from_raw(line.parse().ok()?)).collect()
    }

    /// How many of them still run.
    pub(super) fn running(&self) -> usize {
        self.started().into_iter().filter(|pid| rustix::process::test_kill_process(*pid).is_ok()).count()
    }

    async fn route(
        self: Arc<Self>,
        request: http::Request<tonic::body::Body>,
    ) -> Result<http::Response<tonic::body::Body>, Infallible> {
        Ok(match request.uri().path().rsplit('/').next().unwrap_or_default() {
            "PlanResourceChange" => {
                self.plans.fetch_add(1, Ordering::SeqCst);
                unary(request, move |request| Arc::clone(&self).plan(request)).await
            }
            "ConfigureProvider" if self.home.join("logged-out").exists() => {
                let answer = |_: Empty| async {
                    let error =
                        Diagnostic { severity: 1, summary: "No login.".to_owned(), ..Diagnostic::default() };
                    Ok(DiagnosticsResponse { diagnostics: vec![error] })
                };
                unary(request, answer).await
            }
            "ReadResource" if self.home.join("gone").exists() => {
                let answer = |_: Empty| async {
                    let state = Some(Encoded {
                        msgpack: msgpack::encode(&Value::Null, &thing_type()),
                        json: Vec::new(),
                    });
                    Ok(ReadResponse { state, ..ReadResponse::default() })
                };
                unary(request, answer).await
            }
            "UpgradeResourceIdentity" => std::future::pending().await,
            "ApplyResourceChange" => unary(request, move |request| Arc::clone(&self).apply(request)).await,
            method => {
                if method == "StopProvider" {
                    self.stopped.add_permits(100);
                }
                unary(request, |_: Empty| async { Ok(Empty {}) }).await
            }
        })
    }

    async fn plan(self: Arc<Self>, request: PlanRequest) -> Result<PlanResponse, Status> {
        match decode(request.config).get("mode").as_str() {
            Some("hang") => std::future::pending().await,
            Some("late") => self.go.acquire().await.expect("open").forget(),
            _ => {}
        }
        let seed = Step { attribute: Some("seed".to_owned()), ..Step::default() };
        let requires_replace = vec![AttributePath { steps: vec![seed] }];
        Ok(PlanResponse { planned: request.proposed, requires_replace, ..PlanResponse::default() })
    }

    async fn apply(self: Arc<Self>, request: ApplyRequest) -> Result<ApplyResponse, Status> {
        let number = self.applies.fetch_add(1, Ordering::SeqCst) + 1;
        let Value::Map(mut thing) = decode(request.planned) else { return Ok(ApplyResponse::default()) };
        thing.insert("id".to_owned(), Value::text(&format!("thing-{number}")));
        let thing = Value::Map(thing);
        let with_bytes = |msgpack| ApplyResponse {
            state: Some(Encoded { msgpack, json: Vec::new() }),
            ..ApplyResponse::default()
        };
        let made = with_bytes(msgpack::encode(&thing, &thing_type()));
        let error = |summary| vec![Diagnostic { severity: 1, summary, ..Diagnostic::default() }];
        Ok(match thing.get("mode").as_str().unwrap_or_default() {
            "slow" => tokio::select! {
                permit = self.go.acquire() => { permit.expect("open").forget(); made }
                _ = self.stopped.acquire() => ApplyResponse { diagnostics: error("interrupted".to_owned()), ..made },
            },
            "crash" => {
                let pid = *self.started().last().expect("a process");
                rustix::process::kill_process(pid, rustix::process::Signal::USR1).expect("a signal");
                return Err(Status::unavailable("connection reset"));
            }
            "huge" => with_bytes(vec![0; 100_000_000]),
            "garbage" => with_bytes(vec![0xdd, 0xff, 0xff, 0xff, 0xff]),
            "fail" => {
                let password = thing.get("password").as_str().unwrap_or_default();
                ApplyResponse {
                    diagnostics: error(format!("\u{1b}[2Jbad password\n{password}")),
                    ..ApplyResponse::default()
                }
            }
            _ => made,
        })
    }
}

async fn unary<Q, A, F>(
    request: http::Request<tonic::body::Body>,
    answer: impl Fn(Q) -> F,
) -> http::Response<tonic::body::Body>
where
    Q: Message + Default + 'static,
    A: Message + 'static,
    F: Future<Output = Result<A, Status>> + Send,
{
    let service = tower::service_fn(move |request: tonic::Request<Q>| {
        futures_util::TryFutureExt::map_ok(answer(request.into_inner()), Response::new)
    });
    tonic::server::Grpc::new(tonic_prost::ProstCodec::<A, Q>::default()).unary(service, request).await
}

fn decode(encoded: Option<Encoded>) -> Value {
    msgpack::decode(&encoded.expect("a value").msgpack, &thing_type()).expect("a thing")
}

fn thing_type() -> Type {
    schema().resources["fake_thing"].block.value_type()
}

fn schema() -> ProviderSchema {
    let string = || Attribute::new(AttributeKind::Plain(Type::String));
    let mut thing = TypeSchema::default();
    thing.block.attributes.extend([
        ("id".to_owned(), Attribute { computed: true, ..string() }),
        ("expires_at".to_owned(), Attribute { optional: true, computed: true, ..string() }),
        ("mode".to_owned(), Attribute { optional: true, ..string() }),
        ("password".to_owned(), Attribute { optional: true, sensitive: true, ..string() }),
        ("pepper".to_owned(), Attribute { optional: true, write_only: true, ..string() }),
        ("seed".to_owned(), Attribute { optional: true, write_only: true, ..string() }),
    ]);
    ProviderSchema {
        resources: [("fake_thing".to_owned(), thing)].into(),
        capabilities: Capabilities { plan_destroy: false, get_provider_schema_optional: true },
        ..ProviderSchema::default()
    }
}
