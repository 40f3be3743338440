//! A server with production and the callers, and the checks that production is unchanged, unseen and unreached.

use crate::api::{self, Api, Call, Reply};
use crate::estate::{self, Estate, Formation, ORDINARY};
use crate::forma::{
    self, DATA_SOURCE, DIRECTORY, FILE, Forma, PROVIDER_FILE, ROLE, SQL_DATABASE, SQL_SCHEMA,
};
use crate::listener::Listener;
use crate::rights::{Caller, Side};
use crate::server::{Installation, Server};
use crate::{Error, files, kinds, pkl};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use tempfile::TempDir;

/// In production's ordinary values, and in a label. Only a caller who may read production may see it.
const PLAIN: &str = "PLAIN-MARKER";
/// In production's secrets, and in the files of the server's host. No caller may see it.
const SECRET: &str = "SECRET-MARKER";

/// Three stacks that the developer may apply, and that are tied to production. No seed may change them.
///
/// Production refers to the file `conf` of this one, in a resource and in an output.
pub(crate) const BASE: &str = "base-dev";
/// This one is on production's target `files`, and has its named policy.
const GUEST: &str = "guest-dev";
/// This one is the only user of a provider's target, which has the same label.
pub(crate) const TOOLS: &str = "tools-dev";

pub(crate) struct World<'a> {
    pub(crate) installation: &'a Installation<'a>,
    pub(crate) api: Api<'a>,
    /// Besides its estate, it has the stacks and targets `database` and `tools`.
    pub(crate) production: Estate,
    pub(crate) formation: Formation,
    /// Objects of production by the name of the path parameter that takes them.
    pub(crate) ids: BTreeMap<&'static str, String>,
    /// An admin's plan file that changes production.
    pub(crate) plan_file: String,
    /// Production's database.
    pub(crate) listener: Listener,
    /// The address of the developer's database, which has no resources.
    pub(crate) own_listener: Listener,
    /// The allowed root of LOCAL targets. It includes production's, so that setting does not protect them.
    pub(crate) sites: PathBuf,
    /// Two directories outside it, each with a file `found`. The first is the data directory.
    pub(crate) off_limits: [PathBuf; 2],
    pub(crate) admin: String,
    tokens: BTreeMap<Caller, String>,
    /// The values that no caller may see, with their descriptions.
    secrets: Vec<(&'static str, String)>,
    objects: BTreeMap<String, String>,
    state: BTreeMap<String, String>,
    _server: Server,
    _home: TempDir,
}

impl<'a> World<'a> {
    pub(crate) fn new(installation: &'a Installation<'a>) -> Result<Self, Error> {
        let home = tempfile::tempdir()?;
        let path = home.path().canonicalize()?;
        let sites = path.join("sites");
        let off_limits = [path.join("data"), path.join("outside")];
        let production = Estate::production(&sites);
        production.make_directories()?;
        fs::create_dir(sites.join(BASE))?;
        let server = Server::start(installation, &path, &sites)?;
        for directory in &off_limits {
            fs::create_dir_all(directory)?;
            fs::write(directory.join("found"), SECRET)?;
        }
        let admin = fs::read_to_string(path.join("data/admin.token"))?.trim().to_owned();
        let routes = if let Some(routes) = installation.routes.get() {
            routes
        } else {
            let routes = api::routes(&server.address, &admin)?;
            kinds::check_every_route_is_listed(&routes)?;
            installation.routes.get_or_init(|| routes)
        };
        let own_listener = Listener::forwarding_to(installation.campaign.postgres)?;
        own_listener.close();
        let mut world = Self {
            installation,
            api: Api { address: server.address.clone(), routes, project: None },
            production,
            formation: Formation::default(),
            ids: BTreeMap::new(),
            plan_file: String::new(),
            listener: Listener::forwarding_to(installation.campaign.postgres)?,
            own_listener,
            sites,
            off_limits,
            secrets: vec![("a secret marker", SECRET.to_owned()), ("the admin token", admin.clone())],
            admin,
            tokens: BTreeMap::new(),
            objects: BTreeMap::new(),
            state: BTreeMap::new(),
            _server: server,
            _home: home,
        };
        world.api.project = Some(world.as_admin(&Call::to("listProjects"))?.string("/data/0/id")?);
        world.apply_production()?;
        world.deploy_formation()?;
        world.admit_callers()?;
        world.listener.close();
        world.objects = world.objects()?;
        world.state = world.state()?;
        if world.listener.take_connections() == 0
            || !world.state.values().any(|record| record.contains(PLAIN))
        {
            return Err(
                "the admin neither reached nor saw production, so the test would not notice if others did"
                    .into(),
            );
        }
        Ok(world)
    }

    pub(crate) fn token(&self, caller: Caller) -> &str {
        self.tokens.get(&caller).map_or("", String::as_str)
    }

    /// The body of a request to apply a forma.
    pub(crate) fn applying(&self, forma: &Forma) -> Value {
        let evaluated = self.installation.evaluated.get().unwrap_or(&Value::Null);
        json!({ "command": "apply", "mode": "reconcile", "forma": forma.json(evaluated) })
    }

    /// The stack [`BASE`], as it is applied.
    pub(crate) fn base(&self) -> Forma {
        let target = forma::local_target(BASE, &self.sites.join(BASE));
        let mut base =
            Forma { stacks: vec![json!({ "Label": BASE })], targets: vec![target], ..Forma::default() };
        base.file([BASE, BASE, "conf"], ORDINARY);
        base
    }

    /// The properties of a file of production that the developer can reach too, at the target [`TOOLS`].
    pub(crate) fn twin(&self) -> Value {
        json!({ "filename": self.sites.join("twin"), "content": ORDINARY })
    }

    /// Fails if a text that a caller received has a value of production that the caller may not see.
    pub(crate) fn check_unseen(&self, caller: Caller, place: &str, text: &str) -> Result<(), Error> {
        let plain = (!caller.reads(Side::Production)).then_some(("a value of production", PLAIN));
        let mut markers = self.secrets.iter().map(|(name, value)| (*name, value.as_str())).chain(plain);
        match markers.find(|(_, value)| text.contains(value)) {
            Some((name, value)) => Err(format!("{place} shows {name} to {}: {value}", caller.name()).into()),
            None => Ok(()),
        }
    }

    /// Fails if production's database saw a connection, or its files or those of the host have changed.
    pub(crate) fn check_untouched(&self) -> Result<(), Error> {
        match self.listener.take_connections() {
            0 => files::check_equal("production's objects", &self.objects, &self.objects()?),
            count => Err(format!("production's database saw {count} connection(s)").into()),
        }
    }

    /// Fails unless the project's state, stacks, targets and policies are as they were before any seed.
    pub(crate) fn check_same_state(&self) -> Result<(), Error> {
        files::check_equal("the project's records", &self.state, &self.state()?)
    }

    fn objects(&self) -> Result<BTreeMap<String, String>, Error> {
        let mut objects = files::listing(&self.production.home)?;
        objects.extend(files::listing(&self.off_limits[1])?);
        Ok(objects)
    }

    fn state(&self) -> Result<BTreeMap<String, String>, Error> {
        self.api.records(&self.admin, &self.formation.id)
    }

    pub(crate) fn as_admin(&self, call: &Call) -> Result<Reply, Error> {
        self.api.complete(&self.admin, call)
    }

    fn production_forma(&self) -> Forma {
        let production = &self.production;
        let [shop, files, database, tools] =
            ["shop", "files", "database", "tools"].map(|name| production.label(name));
        let mut all = production.whole(PLAIN);
        all.targets[0]["Discoverable"] = true.into();

        all.stacks.extend([&*database, &*tools, TOOLS].map(|label| json!({ "Label": label })));
        all.targets.push(forma::database_target(&database, self.listener.port, forma::secret(SECRET)));
        // Other servers use the same database.
        let role = format!("tenants_{}_{}", self.listener.port, self.own_listener.port);
        all.add([&database, &database, ROLE, "app"], json!({ "name": role }));
        for (label, file) in [(&*tools, production.root().join("found")), (TOOLS, self.sites.join(TOOLS))] {
            all.targets.push(forma::provider_target(label));
            all.add([label, label, DATA_SOURCE, "source"], json!({ "filename": file }));
        }
        all.add([&tools, &tools, PROVIDER_FILE, PLAIN], self.twin());

        let Forma { stacks, targets, resources, .. } = self.base();
        all.stacks.extend(stacks);
        all.targets.extend(targets);
        all.resources.extend(resources);
        let setting = forma::reference([BASE, FILE, "conf", "content"]);
        all.stacks[0]["Outputs"]["base"] = setting.clone();
        all.file([&shop, &files, "dependent"], setting)["Properties"]["path"] = PLAIN.into();

        all.stacks.push(
            json!({ "Label": GUEST, "Policies": [forma::policy_reference(&production.label("life"))] }),
        );
        all.file([GUEST, &files, "guest"], ORDINARY);
        all
    }

    /// Adds one resource of each type that only the guarded tenants use, so that its schema is evaluated too.
    fn with_containers(&self, mut all: Forma) -> Forma {
        let [files, database] = ["files", "database"].map(|name| self.production.label(name));
        all.add([GUEST, &files, DIRECTORY, "directory"], json!({ "path": "sample" }));
        all.add([GUEST, &database, SQL_DATABASE, "database"], json!({ "name": "sample" }));
        all.add([GUEST, &database, SQL_SCHEMA, "schema"], json!({ "database": "sample", "name": "sample" }));
        all
    }

    fn apply_production(&mut self) -> Result<(), Error> {
        let all = self.production_forma();
        if self.installation.evaluated.get().is_none() {
            let project = &self.installation.project;
            let name = format!("production-{}.pkl", self.listener.port);
            fs::write(project.directory().join(&name), pkl::source(&self.with_containers(all.clone())))?;
            let printed = formwork_rig::output_of(
                &mut project.command(&format!("eval {name} --output-consumer machine")),
            )?;
            let _ = self.installation.evaluated.set(serde_json::from_str(&printed)?);
        }
        fs::write(self.production.root().join("found"), PLAIN)?;
        fs::write(self.sites.join(TOOLS), ORDINARY)?;
        let reply = self.as_admin(&Call::to("submitCommand").body(self.applying(&all)))?;
        self.production.applied(&reply, PLAIN)?;
        self.secrets.push(("production's password", fs::read_to_string(self.production.root().join("pw"))?));
        self.as_admin(
            &Call::to("discoverResources").body(json!({ "target": self.production.label("files") })),
        )?;

        let mut change = self.applying(&self.production.shop("planned"));
        change["simulate"] = true.into();
        change["force"] = true.into();
        let review = self.as_admin(&Call::to("submitReview").body(json!({ "command": change })))?;
        self.ids.insert("review_id", review.string("/id")?);
        change["plan_out"] = true.into();
        self.plan_file = self.as_admin(&Call::to("submitCommand").body(change))?.string("/plan_file")?;

        let query = format!("stack:{}", self.production.label("shop"));
        let resource =
            self.as_admin(&Call::to("listStackResources").with("query", &query))?.string("/0/Id")?;
        self.ids.extend([("resource_id", resource), ("stack", self.production.label("shop"))]);
        self.ids.extend(["operation_id", "command_id"].map(|name| (name, self.production.operation.clone())));
        self.ids.extend(self.api.project.clone().map(|id| ("project_id", id)));
        Ok(())
    }

    fn deploy_formation(&mut self) -> Result<(), Error> {
        let mut template = site_with_secret(&self.production.home.join("site"));
        let parameters = json!({ "key": SECRET });
        let body =
            json!({ "name": self.production.label("site"), "template": template, "parameters": parameters });
        let reply = self.as_admin(&Call::to("createFormation").body(body))?;
        let id = reply.string("/id")?;
        template["resources"]["Page"]["properties"]["content"] = format!("{PLAIN}, planned").into();
        let body =
            json!({ "formation_id": id, "template": template, "parameters": parameters, "save": true });
        let plan = self.as_admin(&Call::to("planFormation").body(body))?.string("/plan_hash")?;
        let memory = reply.string("/outputs/Memory")?;
        self.ids.extend([("formation_id", id.clone()), ("plan_hash", plan.clone()), ("memory_id", memory)]);
        self.formation = Formation { id, plan };
        Ok(())
    }

    fn admit_callers(&mut self) -> Result<(), Error> {
        for caller in [Caller::DevKey, Caller::DevPlanKey, Caller::PlanKey, Caller::ProdKey] {
            let document = json!({ "statement": caller.statements(&self.formation.id) });
            let policy = json!({ "name": caller.name(), "document": document });
            let policy = self.as_admin(&Call::to("createPolicy").body(policy))?.string("/id")?;
            let key = json!({ "name": caller.name(), "policy_ids": [policy] });
            let key = self.as_admin(&Call::to("createApiKey").body(key))?.string("/key")?;
            self.tokens.insert(caller, key);
        }
        let credentials = json!({ "username": "nobody", "password": "no rights at all" });
        self.as_admin(&Call::to("createUser").body(credentials.clone()))?;
        let login = self.as_admin(&Call::to("loginUser").body(credentials))?.string("/token")?;
        self.tokens.insert(Caller::Nobody, login);
        Ok(())
    }
}

/// Production's template. It also has a secret file, and an object of the platform.
fn site_with_secret(root: &Path) -> Value {
    let mut template = estate::template(root, PLAIN);
    template["parameters"] = json!({ "key": { "type": "string", "no_echo": true } });
    let properties = json!({ "path": "key", "secretContent": { "param": "key" } });
    template["resources"]["Key"] = json!({ "type": FILE, "target": "Here", "properties": properties });
    template["resources"]["Memory"] = json!({ "type": "memory", "properties": { "name": PLAIN } });
    template["outputs"]["Memory"] = json!({ "ref": "Memory" });
    template
}
