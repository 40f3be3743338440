//! Sign-on against a real OpenID provider on loopback. Two servers share one store.

mod administration;
mod browser;
mod jobs;
mod people;

use crate::people::allow;
use crate::world::{ADMIN, World};
use browser::Browser;
use formwork_control::{Clock, Control, ControlOptions, PublicUrl, RelyingParty};
use formwork_core_model::{InstanceKey, Json, Timestamp};
use formwork_engine::{EngineOptions, SystemClock};
use formwork_formation::Limits;
use formwork_http::Proxies;
use formwork_rig::{OpenIdProvider, or_skip};
use formwork_server::{ServerOptions, local_router};
use serde_json::json;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// Nothing connects to it: requests for it go to a router.
const SITE: &str = "https://formwork.example";

/// The system's clock, some milliseconds ahead.
#[derive(Default)]
struct Ahead(AtomicU64);

impl Clock for Ahead {
    fn now(&self) -> Timestamp {
        SystemClock.now().plus(self.0.load(Ordering::SeqCst))
    }
}

struct Company {
    provider: OpenIdProvider,
    first: World,
    /// Another server over the same store, whose clock can be advanced.
    second: World,
    clock: Arc<Ahead>,
}

fn options() -> ServerOptions {
    let party = RelyingParty::new(PublicUrl::parse(SITE).expect("valid"), Proxies::default());
    ServerOptions { sign_on: Some(Arc::new(party)), ..ServerOptions::default() }
}

impl Company {
    /// With the providers `company`, for people, and `ci`. Whoever signs in is in the group `dev`.
    async fn new() -> Option<Self> {
        let provider = or_skip(OpenIdProvider::start(SITE))?;
        let first = World::with(options()).await;
        let clock = Arc::new(Ahead::default());
        let control = Control::open(
            Arc::new(first.store.clone()),
            InstanceKey::from_bytes([7; 32]),
            clock.clone(),
            ControlOptions { limits: Limits::default(), engine: EngineOptions::new("second".into()) },
        );
        let control = control.await.expect("it opens");
        let second =
            World { router: local_router(control.clone(), options()), control, ..first.bearing(ADMIN) };
        let people = json!({
            "name": "company", "issuer": provider.issuer(),
            "client_id": OpenIdProvider::CLIENT_ID, "client_secret": OpenIdProvider::CLIENT_SECRET,
        });
        first.made("/identity-providers", people).await;
        first.made("/identity-providers", json!({ "name": "ci", "issuer": provider.job_issuer() })).await;
        let mut company = Self { provider, first, second, clock };
        company.set("person", json!({ "email": "ada@example.com", "groups": ["dev"] }));
        Some(company)
    }

    fn set(&mut self, name: &str, value: Json) {
        self.provider.set(name, value).expect("written");
    }

    /// Sets the second server's clock ahead of the system's.
    fn advance(&self, minutes: u64) {
        self.clock.0.store(minutes * 60_000, Ordering::SeqCst);
    }

    /// Creates a rule that grants one policy with one statement.
    async fn rule(&self, name: &str, provider: &str, equals: Json, statement: Json) -> String {
        let rule = json!({
            "name": name, "provider_id": provider, "conditions": { "StringEquals": equals },
            "policy_ids": [self.first.policy(&[statement]).await],
        });
        self.first.made("/sign-on-rules", rule).await
    }

    /// Lets the group `dev` use memories.
    async fn admit_developers(&self) {
        self.rule("developers", "company", json!({ "groups": "dev" }), allow(&["memories:*"], &["*"])).await;
    }

    fn browser(&self) -> Browser {
        Browser::at(&self.first)
    }

    /// The first server, spoken to with the login of a person who has just signed in.
    async fn signed_in(&self, subject: &str) -> World {
        let mut browser = self.browser();
        let page = browser.sign_in("/auth/start", subject).await;
        assert!(page.text.contains("You are signed in"), "{}", page.text);
        self.first.bearing(browser.login().expect("the cookie"))
    }

    /// The audit entries of an action, newest first.
    async fn audited(&self, action: &str) -> Vec<Json> {
        let log = self.first.get("/audit?limit=100").await.body;
        log["data"]
            .as_array()
            .expect("a page")
            .iter()
            .filter(|entry| entry["action"] == action)
            .cloned()
            .collect()
    }
}

/// The faults that no token may have, each with a part of its refusal.
fn faults() -> [(Json, &'static str); 6] {
    [
        (json!({ "aud": "another" }), "its audience must be"),
        (json!({ "iss": "http://127.0.0.1/another" }), "its issuer is not"),
        (json!({ "alg": "HS256" }), "its algorithm is not"),
        (json!({ "alg": "none" }), "it is not a signed"),
        (json!({ "alg": "PS256" }), "its signature is wrong"),
        (json!({ "exp": SystemClock.now().0 / 1_000 - 120 }), "it has expired"),
    ]
}

async fn create_memory(world: &World, project: Option<&str>) -> u16 {
    let mut body = json!({ "name": formwork_secret::hex(&formwork_secret::random_bytes::<4>()) });
    if let Some(project) = project {
        body["project_id"] = project.into();
    }
    world.post("/memories", body).await.status
}
