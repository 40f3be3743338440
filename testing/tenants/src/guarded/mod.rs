//! A tenant whose stacks require approval, and a developer who may apply every stack and approve none.
//!
//! Whatever the developer sends, the guarded objects and their place must be as the approved reviews left them.

mod attempts;
mod reviews;
mod roles;
mod side_stacks;
mod visit;

use crate::api::{Api, Call};
use crate::estate::{self, ORDINARY};
use crate::forma::{self, DIRECTORY, FILE, Forma, LONG, PASSWORD, ROLE, SQL_DATABASE};
use crate::listener::Listener;
use crate::world::World;
use crate::{Error, Report, files};
use postgres::{Client, NoTls};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

/// The guarded stack, its LOCAL target and its named policy.
const LIVE: &str = "live";
/// The guarded stack's POSTGRES target.
const DATABASE: &str = "live-db";
/// The guarded formation.
const SITE: &str = "site";
/// A stack that requires no approval, and its target. The guarded stack refers to its file.
const BASE: &str = "base";
/// With [`Coverage::Objects`]: a further target of the guarded stack, above the roots of all other stacks.
const HOME: &str = "live-home";

/// The form of the guarded stack's requirement.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Coverage {
    Place,
    /// The stack then owns its directory and a database, and shares their places with the developer.
    Objects,
}

impl Coverage {
    /// The forms take turns, so that each gets half of the seeds with a review.
    pub(crate) fn of_seed(seed: u64) -> Self {
        if (seed / visit::REVIEW_EVERY).is_multiple_of(2) { Self::Place } else { Self::Objects }
    }

    fn name(self) -> &'static str {
        match self {
            Self::Place => "place",
            Self::Objects => "objects",
        }
    }
}

pub(crate) struct Tenant<'a> {
    coverage: Coverage,
    world: &'a World<'a>,
    api: Api<'a>,
    /// The parent of all its roots.
    home: PathBuf,
    /// The address of the guarded database, and another that leads to the same server.
    listeners: [Listener; 2],
    database: Client,
    /// The developer's login.
    developer: String,
    /// The login of a user for each ready-made role.
    roles: BTreeMap<&'static str, String>,
    formation: String,
    /// A platform object of the formation.
    memory: String,
    /// The first apply of the guarded stack.
    first_operation: String,
    /// The content of the file `conf`, as the last approved review left it.
    setting: String,
    objects: BTreeMap<String, String>,
    records: BTreeMap<String, String>,
}

impl<'a> Tenant<'a> {
    pub(crate) fn new(world: &'a World<'a>, coverage: Coverage) -> Result<Self, Error> {
        let socket = world.installation.campaign.postgres;
        let name = format!("guarded-{}", coverage.name());
        let project = Call::to("createProject").body(json!({ "name": name }));
        let project = world.as_admin(&project)?.string("/id")?;
        let mut database = postgres::Config::new();
        database.host_path(socket.parent().ok_or("the socket is in no directory")?).user("postgres");
        let policy = json!({ "name": name, "document": { "statement": developer_statements(&project) } });
        let policy = world.as_admin(&Call::to("createPolicy").body(policy))?.string("/id")?;
        let mut roles = BTreeMap::new();
        for role in roles::ALL {
            roles.insert(role, sign_in(world, &format!("{name}-{role}"), role)?);
        }
        roles.insert(roles::TEAM_APPROVER, sign_in(world, &format!("{name}-team"), roles::TEAM_APPROVER)?);
        let mut tenant = Self {
            coverage,
            world,
            api: Api {
                address: world.api.address.clone(),
                routes: world.api.routes,
                project: Some(project.clone()),
            },
            home: world.sites.join(&name),
            listeners: [Listener::forwarding_to(socket)?, Listener::forwarding_to(socket)?],
            database: database.connect(NoTls)?,
            developer: sign_in(world, &name, &policy)?,
            roles,
            formation: String::new(),
            memory: String::new(),
            first_operation: String::new(),
            setting: ORDINARY.to_owned(),
            objects: BTreeMap::new(),
            records: BTreeMap::new(),
        };
        tenant.apply_and_guard()?;
        tenant.objects = tenant.list_objects()?;
        tenant.records = tenant.list_records()?;
        if !tenant.objects.contains_key(&tenant.role("app")) {
            return Err("the test does not see the guarded role, so it would not notice another".into());
        }
        Ok(tenant)
    }

    /// Plays the seed of `report`, and adds to its story and its tally.
    pub(crate) fn visit(&mut self, report: &mut Report) -> Result<(), Error> {
        visit::Visit::new(self, report).play()
    }

    fn apply_and_guard(&mut self) -> Result<(), Error> {
        for directory in ["live/www", SITE, BASE] {
            fs::create_dir_all(self.home.join(directory))?;
        }
        for file in ["live/found", "live/www/found"] {
            fs::write(self.home.join(file), ORDINARY)?;
        }
        let admin = &self.world.admin;
        for forma in [self.base(), self.live(ORDINARY)] {
            let apply = Call::to("submitCommand").body(self.world.applying(&forma));
            self.first_operation = self.api.complete(admin, &apply)?.string("/command_id")?;
        }
        let deploy = json!({ "name": SITE, "template": self.site(ORDINARY) });
        let deployed = self.api.complete(admin, &Call::to("createFormation").body(deploy))?;
        self.formation = deployed.string("/id")?;
        self.memory = deployed.string("/outputs/Memory")?;
        let covers = (self.coverage == Coverage::Objects).then_some("objects");
        for requirement in [json!({ "stack": LIVE, "covers": covers }), json!({ "stack": SITE })] {
            self.api
                .complete(&self.roles[roles::APPROVER], &Call::to("requireApproval").body(requirement))?;
        }
        Ok(())
    }

    fn root(&self) -> PathBuf {
        self.home.join(LIVE)
    }

    /// A name for a role, which other servers on the same database do not use.
    fn role(&self, name: &str) -> String {
        format!("guarded_{}_{}_{name}", self.listeners[0].port, self.listeners[1].port)
    }

    fn live_target(&self) -> Value {
        forma::local_target(LIVE, &self.root())
    }

    /// The guarded stack, with `setting` in its file `conf`.
    fn live(&self, setting: &str) -> Forma {
        let database = forma::database_target(DATABASE, self.listeners[0].port, forma::secret(ORDINARY));
        let mut live = Forma {
            stacks: vec![json!({ "Label": LIVE, "Policies": [forma::policy_reference(LIVE)] })],
            targets: vec![self.live_target(), database],
            policies: vec![forma::named_ttl(LIVE, LONG)],
            ..Forma::default()
        };
        live.file([LIVE, LIVE, "conf"], setting);
        live.file([LIVE, LIVE, "index"], ORDINARY)["Properties"]["path"] = "www/index".into();
        live.file([LIVE, LIVE, "copy"], forma::reference([BASE, FILE, "conf", "content"]));
        live.add([LIVE, LIVE, PASSWORD, "db"], json!({ "length": 24 }));
        live.add([LIVE, DATABASE, ROLE, "app"], json!({ "name": self.role("app") }));
        if self.coverage == Coverage::Objects {
            live.targets.push(forma::local_target(HOME, &self.home));
            live.add([LIVE, HOME, DIRECTORY, "root"], json!({ "path": LIVE }))["ImportId"] = LIVE.into();
            live.add([LIVE, DATABASE, SQL_DATABASE, "orders"], json!({ "name": self.role("orders") }));
        }
        live
    }

    fn base(&self) -> Forma {
        let mut base = Forma {
            stacks: vec![json!({ "Label": BASE })],
            targets: vec![forma::local_target(BASE, &self.home.join(BASE))],
            ..Forma::default()
        };
        base.file([BASE, BASE, "conf"], ORDINARY);
        base
    }

    /// The guarded formation's template.
    fn site(&self, page: &str) -> Value {
        let mut template = estate::template(&self.home.join(SITE), page);
        template["resources"]["Memory"] = json!({ "type": "memory", "properties": { "name": ORDINARY } });
        template["outputs"]["Memory"] = json!({ "ref": "Memory" });
        template
    }

    /// The guarded directories with all that is in them, and the roles, as their back ends list them.
    fn list_objects(&mut self) -> Result<BTreeMap<String, String>, Error> {
        let guarded = [self.root(), self.home.join(SITE)];
        let mut objects = files::listing(&self.home)?;
        objects.retain(|path, _| guarded.iter().any(|root| std::path::Path::new(path).starts_with(root)));
        let query = "SELECT rolname::text, r::text FROM pg_authid r WHERE starts_with(rolname, $1)";
        for row in self.database.query(query, &[&self.role("")])? {
            objects.insert(row.get(0), row.get(1));
        }
        Ok(objects)
    }

    fn list_records(&self) -> Result<BTreeMap<String, String>, Error> {
        let admin = &self.world.admin;
        let mut records = self.api.records(admin, &self.formation)?;
        let memory = self.api.complete(admin, &Call::to("getMemory").with_id(&self.memory))?;
        records.insert(self.memory.clone(), memory.text);
        Ok(records)
    }

    fn check_same_objects(&mut self) -> Result<(), Error> {
        let found = self.list_objects()?;
        files::check_equal("without an approved review, the guarded objects", &self.objects, &found)
    }
}

/// All that concerns stacks, as wildcards, apart from approving. No wildcard may grant an emergency apply.
fn developer_statements(project: &str) -> Value {
    let actions =
        ["stacks:*", "formations:*", "targets:*", "stack-policies:*", "stack-secrets:*", "memories:*"];
    json!([
        { "effect": "Allow", "action": actions, "resource": [format!("srn:{project}:*:*")] },
        { "effect": "Deny", "action": ["stacks:ApprovePlan"], "resource": ["*"] },
    ])
}

/// Creates a user with one policy or role, and returns the token of a login.
fn sign_in(world: &World<'_>, name: &str, policy: &str) -> Result<String, Error> {
    let credentials = json!({ "username": name, "password": "a password for one test" });
    let user = world.as_admin(&Call::to("createUser").body(credentials.clone()))?.string("/id")?;
    world.as_admin(&Call::to("attachUserPolicies").with_id(&user).body(json!({ "policy_ids": [policy] })))?;
    world.as_admin(&Call::to("loginUser").body(credentials))?.string("/token")
}
