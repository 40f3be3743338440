//! One object, one owner, for creates and across the types of a provider (INV-38).

mod interrupted;
mod provider;
mod retained;

use crate::Paused;
use crate::effects::allow;
use crate::world::{Cloud, Sealed as _, World, open};
use formwork_control::{
    ApplyPlanFile, ControlError, CreateFormation, DestroySelector, PluginTypes, RequestOptions, RollBack,
    TemplateInput, UpdateFormation,
};
use formwork_core_model::{Catalog as _, ErrorCode, Json, OnFailure, OperationId, StackId};
use formwork_scripted_plugin::ScriptedPlugin;
use formwork_store::{MemOptions, MemStore};
use provider::{Disk, NAMED, PLAIN, PRIVATE, TIMER, Types, UNLISTED};
use serde_json::json;
use std::sync::Arc;

/// A resource, as its type, label, name and value.
type File<'a> = (&'a str, &'a str, &'a str, &'a str);

/// A stack at a target with the same label, which leads to an account.
fn site(stack: &str, account: &str, files: &[File<'_>]) -> Json {
    let resource = |(type_name, label, name, value): &File<'_>| {
        let properties = json!({ "name": name, "value": value });
        json!({ "Label": label, "Type": type_name, "Stack": stack, "Target": stack, "Properties": properties })
    };
    let schema = json!({
        "Identifier": "id", "Fields": ["name", "value", "region"], "Hints": {}, "Discoverable": false, "Extractable": true,
        "Portable": false, "Parent": "", "ParentMappings": [],
    });
    json!({
        "Stacks": [{ "Label": stack }],
        "Targets": [{ "Label": stack, "Namespace": "DISK", "Config": { "Account": account } }],
        "Schemas": Types.names().iter().map(|name| (name.to_string(), schema.clone())).collect::<Json>(),
        "Resources": files.iter().map(resource).collect::<Json>(),
    })
}

fn template(type_name: &str, name: &str) -> TemplateInput {
    TemplateInput::Json(json!({ "resources": {
        "Disk": { "type": "target", "properties": { "namespace": "DISK", "config": { "Account": "one" } } },
        "Key": { "type": type_name, "target": "Disk", "properties": { "name": name, "value": "templated" } },
    } }))
}

struct Scene {
    world: World,
    disk: Arc<Disk>,
    store: Arc<MemStore>,
    clock: Arc<Paused>,
}

fn plugins(disk: &Arc<Disk>) -> PluginTypes {
    PluginTypes {
        catalog: Some(Arc::new(Types)),
        served: vec![(disk.clone(), Types.names())],
        ..PluginTypes::default()
    }
}

impl Scene {
    /// A scene in which the stack `prod` has the file `x` in the account `one`.
    async fn new() -> Self {
        let clock = Arc::new(Paused(tokio::time::Instant::now()));
        let store = Arc::new(MemStore::new(MemOptions { clock: clock.clone(), ..MemOptions::default() }));
        let disk = Arc::new(Disk::default());
        let (control, admin, project) = open("files", store.clone(), clock.clone(), plugins(&disk)).await;
        let world = World { control, admin, project, provider: ScriptedPlugin::new("MEM", Cloud::default()) };
        world.apply(site("prod", "one", &[(PLAIN, "ledger", "x", "live")])).await.unwrap();
        Self { world, disk, store, clock }
    }

    fn values(&self) -> Json {
        json!(self.disk.files().values)
    }

    async fn start(&self, forma: Json) -> OperationId {
        let World { control, admin, .. } = &self.world;
        control.formae.apply(admin, self.world.request(forma)).await.unwrap().operation.unwrap()
    }

    async fn create_formation(&self, template: TemplateInput) -> StackId {
        let request = CreateFormation {
            project_id: None,
            name: "keys".to_owned(),
            template,
            metadata: None,
            parameters: None,
            on_failure: OnFailure::Continue,
            options: RequestOptions::default(),
        };
        let created = self.world.control.formations.create(&self.world.admin, request).await.unwrap();
        self.world.succeeds(&created.operation).await;
        created.formation
    }

    async fn deploy(&self, formation: &StackId, template: TemplateInput) {
        let World { control, admin, .. } = &self.world;
        let request = UpdateFormation { template: Some(template), ..UpdateFormation::default() };
        self.world
            .succeeds(&control.formations.update(admin, formation, request).await.unwrap().operation)
            .await;
    }

    /// The message of the failure that an operation ends with.
    async fn failure(&self, operation: &OperationId) -> String {
        let operations = &self.world.control.operations;
        operations.wait(operation).await.unwrap();
        operations.record(&self.world.admin, operation).await.unwrap().failure.unwrap().message
    }
}

/// The message and the hint of a refusal for a shared object.
#[track_caller]
fn refusal<T: std::fmt::Debug>(outcome: Result<T, ControlError>) -> String {
    let error = outcome.unwrap_err();
    assert_eq!(
        error.diagnostics.first().and_then(|found| found.precise_code),
        Some(ErrorCode::SharedObject),
        "{error:?}"
    );
    format!("{:?}", error.diagnostics)
}

#[tokio::test(start_paused = true)]
async fn no_create_or_replacement_overwrites_the_object_of_another_stack() {
    let scene = Scene::new().await;
    let world = &scene.world;
    for type_name in [PLAIN, PRIVATE] {
        let dev = site("a-dev", "one", &[(type_name, "own", "x", "test")]);
        let previewed = refusal(world.control.formae.plan(&world.admin, &world.request(dev.clone())).await);
        assert!(
            previewed.contains("it would overwrite the object of `ledger` in stack `prod`"),
            "{previewed}"
        );
        assert_eq!(previewed, refusal(world.apply(dev.clone()).await));
        let developer = world.developer(&[allow("targets:UseTarget", "target:prod")]);
        let concealed = refusal(world.apply_for(&developer, dev).await);
        assert!(!concealed.contains("prod") && !concealed.contains("ledger"), "{concealed}");
    }
    world.apply(site("a-dev", "one", &[(PLAIN, "own", "y", "test")])).await.unwrap();
    refusal(world.apply(site("a-dev", "one", &[(PLAIN, "own", "x", "test")])).await);
    world.apply(site("far", "two", &[(PLAIN, "own", "x", "far")])).await.unwrap();
    assert_eq!(scene.values(), json!({ "one/x": "live", "one/y": "test", "two/x": "far" }));
}

#[tokio::test(start_paused = true)]
async fn a_create_is_in_the_region_of_its_target_unless_it_names_one() {
    let scene = Scene::new().await;
    let mut east = site("east", "two", &[(PLAIN, "own", "x", "east")]);
    east["Resources"][0]["Properties"]["region"] = json!("east");
    scene.world.apply(east).await.unwrap();
    let dev = |region: &str| {
        let mut dev = site("dev", "two", &[(PLAIN, "own", "x", "test")]);
        dev["Targets"][0]["Config"]["region"] = json!(region);
        scene.world.request(dev)
    };
    let World { control, admin, .. } = &scene.world;
    refusal(control.formae.plan(admin, &dev("east")).await);
    control.formae.plan(admin, &dev("west")).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_read_decides_if_only_one_target_has_a_scope() {
    let scene = Scene::new().await;
    let dev = |name: &str| {
        let mut dev = site("dev", "one", &[(PLAIN, "own", name, "test")]);
        dev["Targets"][0]["Config"]["IsAnonymous"] = json!(true);
        dev
    };
    let World { control, admin, .. } = &scene.world;
    let warnings = control.formae.plan(admin, &scene.world.request(dev("x"))).await.unwrap().warnings;
    assert!(warnings[0].message.ends_with("if both are in one place"), "{warnings:?}");
    scene.world.apply(dev("y")).await.unwrap();
    refusal(scene.world.apply(dev("x")).await);
}

#[tokio::test(start_paused = true)]
async fn a_saved_plan_overwrites_no_object_that_was_created_since() {
    let scene = Scene::new().await;
    let World { control, admin, .. } = &scene.world;
    let request = scene.world.request(site("dev", "one", &[(PLAIN, "own", "y", "test")]));
    let (_, text) = control.formae.seal_plan(admin, &request).await.sealed();
    scene.world.apply(site("other", "one", &[(PLAIN, "own", "y", "other")])).await.unwrap();
    let file = ApplyPlanFile { project_id: None, text, simulate: false, options: RequestOptions::default() };
    refusal(control.formae.apply_plan_file(admin, file).await);
}

#[tokio::test(start_paused = true)]
async fn a_name_that_only_the_run_knows_is_checked_before_the_call() {
    let scene = Scene::new().await;
    let mut dev = site("dev", "one", &[(PLAIN, "pointer", "y", "x"), (PLAIN, "own", "", "test")]);
    dev["Resources"][1]["Properties"]["name"] =
        json!({ "$res": true, "$label": "pointer", "$type": PLAIN, "$stack": "dev", "$property": "copy" });
    let failure = scene.failure(&scene.start(dev).await).await;
    assert!(failure.contains("would overwrite the object of a resource of another stack"), "{failure}");
    assert_eq!(scene.values(), json!({ "one/x": "live", "one/y": "x" }));
}

#[tokio::test(start_paused = true)]
async fn a_stack_may_repeat_a_declaration_or_swap_names_but_not_contradict_itself() {
    let scene = Scene::new().await;
    let apply = async |files: &[File<'_>]| scene.world.apply(site("dev", "two", files)).await;
    refusal(apply(&[(PLAIN, "a", "x", "1"), (PRIVATE, "b", "x", "2")]).await);
    apply(&[(PLAIN, "a", "x", "1"), (PRIVATE, "b", "y", "2")]).await.unwrap();
    apply(&[(PLAIN, "a", "y", "1"), (PRIVATE, "b", "x", "2")]).await.unwrap();
    refusal(apply(&[(PLAIN, "a", "y", "1"), (PRIVATE, "b", "x", "2"), (PLAIN, "c", "y", "3")]).await);
    apply(&[(PLAIN, "a", "y", "1"), (PRIVATE, "b", "x", "2"), (PLAIN, "c", "y", "1")]).await.unwrap();
    assert_eq!(scene.values(), json!({ "one/x": "live", "two/x": "2", "two/y": "1" }));
}

#[tokio::test(start_paused = true)]
async fn a_replacement_that_may_be_unnecessary_does_not_free_its_name() {
    let scene = Scene::new().await;
    let dev = |source: &str, added: &[File<'_>]| {
        let files = [&[(PLAIN, "source", "s", source), (PLAIN, "copy", "y", "")][..], added].concat();
        let mut dev = site("dev", "two", &files);
        dev["Resources"][1]["Properties"]["value"] =
            json!({ "$res": true, "$label": "source", "$type": PLAIN, "$stack": "dev", "$property": "copy" });
        dev
    };
    scene.world.apply(dev("1", &[])).await.unwrap();
    refusal(scene.world.apply(dev("2", &[(PLAIN, "added", "y", "3")])).await);
    scene.world.apply(dev("2", &[])).await.unwrap();
    assert_eq!(scene.values(), json!({ "one/x": "live", "two/s": "2", "two/y": "2" }));
}

#[tokio::test(start_paused = true)]
async fn a_relative_path_may_be_replaced_in_each_of_two_directories() {
    let scene = Scene::new().await;
    let world = &scene.world;
    let config = |stack: &str, value: &str| site(stack, "two", &[(PLAIN, "config", "./c", value)]);
    world.apply(config("first", "1")).await.unwrap();
    refusal(world.apply(config("second", "1")).await);

    scene.disk.files().directory = "elsewhere/";
    world.apply(config("second", "1")).await.unwrap();
    let edit = world.request(config("second", "2"));
    let warnings = world.control.formae.plan(&world.admin, &edit).await.unwrap().warnings;
    assert!(
        warnings.iter().any(|warning| warning.message.ends_with("if both are in one place")),
        "{warnings:?}"
    );
    world.apply(config("second", "2")).await.unwrap();
    assert_eq!(scene.values(), json!({ "one/x": "live", "two/./c": "1", "elsewhere/two/./c": "2" }));
}

#[tokio::test(start_paused = true)]
async fn an_object_survives_a_change_of_its_type() {
    let scene = Scene::new().await;
    for (type_name, label) in [(PRIVATE, "ledger"), (PLAIN, "relabelled")] {
        scene.world.apply(site("prod", "one", &[(type_name, label, "x", "live")])).await.unwrap();
        assert_eq!(scene.values(), json!({ "one/x": "live" }));
    }
    scene.world.destroy(DestroySelector::Stack("prod".to_owned())).await;
    assert_eq!(scene.values(), json!({}));
}

#[tokio::test(start_paused = true)]
async fn a_delete_that_takes_the_object_of_an_unidentified_type_fails_the_operation() {
    let scene = Scene::new().await;
    let failure =
        scene.failure(&scene.start(site("prod", "one", &[(UNLISTED, "new", "x", "live")])).await).await;
    assert!(failure.contains("`new` is gone") && failure.contains("--force=new"), "{failure}");
}

#[tokio::test(start_paused = true)]
async fn a_template_neither_overwrites_an_object_nor_loses_one_with_its_type() {
    let scene = Scene::new().await;
    let World { control, admin, .. } = &scene.world;
    let creation = |name: &str| CreateFormation {
        project_id: None,
        name: "keys".to_owned(),
        template: template(PLAIN, name),
        metadata: None,
        parameters: None,
        on_failure: OnFailure::Continue,
        options: RequestOptions::default(),
    };
    refusal(control.formations.create(admin, creation("x")).await.map(drop));
    let created = control.formations.create(admin, creation("y")).await.unwrap();
    scene.world.succeeds(&created.operation).await;
    let retype = async |type_name: &str| {
        let request =
            UpdateFormation { template: Some(template(type_name, "y")), ..UpdateFormation::default() };
        control.formations.update(admin, &created.formation, request).await.unwrap().operation
    };
    scene.world.succeeds(&retype(PRIVATE).await).await;
    assert_eq!(scene.values(), json!({ "one/x": "live", "one/y": "templated" }));
    assert!(scene.failure(&retype(UNLISTED).await).await.contains("`Key` is gone"));
}

#[tokio::test(start_paused = true)]
async fn a_rollback_deletes_no_object_that_a_create_took_over() {
    let scene = Scene::new().await;
    let world = &scene.world;
    let first = scene.start(site("dev", "two", &[(PLAIN, "a", "a", "1")])).await;
    world.succeeds(&first).await;
    scene.disk.files().values.insert("two/old".to_owned(), json!("1"));
    let all = [(PLAIN, "a", "a", "1"), (PLAIN, "new", "new", "1"), (PLAIN, "old", "old", "1")];
    world.apply(site("dev", "two", &all)).await.unwrap();
    let mut request = RollBack {
        project_id: None,
        stack: "dev".to_owned(),
        to: first,
        exclude: Vec::new(),
        force: Vec::new(),
        simulate: false,
        options: RequestOptions::default(),
    };
    request.options.force = true;
    let partial = world.control.formae.roll_back(&world.admin, &request).await.unwrap();
    let warnings = &partial.planned.warnings;
    assert!(
        warnings.iter().any(|warning| warning.message.contains("`old` is not rolled back")),
        "{warnings:?}"
    );
    world.succeeds(&partial.operation.unwrap()).await;
    assert_eq!(scene.values(), json!({ "one/x": "live", "two/a": "1", "two/old": "1" }));
    let omitting = world.request(site("dev", "two", &all[..1]));
    let stopped = world.control.formae.apply(&world.admin, omitting).await.unwrap_err();
    assert!(stopped.diagnostics[0].message.contains("which an undo has kept"), "{stopped:?}");

    request.force.push("old".to_owned());
    let confirmed = world.control.formae.roll_back(&world.admin, &request).await.unwrap();
    world.succeeds(&confirmed.operation.unwrap()).await;
    assert_eq!(scene.values(), json!({ "one/x": "live", "two/a": "1" }));
}

#[tokio::test(start_paused = true)]
async fn an_object_that_a_retained_one_may_be_inside_is_kept() {
    let scene = Scene::new().await;
    let world = &scene.world;
    let mut dev =
        site("dev", "two", &[(PLAIN, "outer", "a", "b"), (PLAIN, "inner", "", "1"), (PLAIN, "c", "c", "1")]);
    dev["Resources"][1]["Retain"] = json!(true);
    dev["Resources"][1]["Properties"]["name"] =
        json!({ "$res": true, "$label": "outer", "$type": PLAIN, "$stack": "dev", "$property": "copy" });
    world.apply(dev).await.unwrap();
    let request = world.request(site("dev", "two", &[(PLAIN, "c", "c", "1")]));
    let warnings = world.control.formae.plan(&world.admin, &request).await.unwrap().warnings;
    assert_eq!(warnings[0].message, "`outer` is kept, because `inner` stays and uses it");
    let before = scene.values();
    world.apply(site("dev", "two", &[(PLAIN, "c", "c", "1")])).await.unwrap();
    assert_eq!(scene.values(), before);
}

#[tokio::test(start_paused = true)]
async fn a_destroy_reports_no_delete_of_an_object_that_it_does_not_find() {
    let scene = Scene::new().await;
    let World { control, admin, .. } = &scene.world;
    // Only the first is read before its delete.
    let files = [(PLAIN, "ledger", "x", "live"), (NAMED[0], "queue", "q", "1")];
    scene.world.apply(site("prod", "one", &files)).await.unwrap();
    scene.disk.files().values.clear();
    let what = DestroySelector::Stack("prod".to_owned());
    let request = formwork_control::DestroyForma {
        project_id: None,
        what,
        simulate: false,
        options: RequestOptions::default(),
    };
    let operation = control.formae.destroy(admin, &request).await.unwrap().operation.unwrap();
    scene.world.succeeds(&operation).await;
    let events = control.operations.progress(admin, &operation, 0, 100).await.unwrap().1;
    let notes: Vec<String> = events.into_iter().filter_map(|event| event.subject.and(event.note)).collect();
    assert_eq!(notes, ["forgotten, because the object was not found"; 2]);
}

#[tokio::test(start_paused = true)]
async fn a_new_type_with_the_same_native_id_leaves_no_object_behind() {
    let scene = Scene::new().await;
    let formation = scene.create_formation(template(NAMED[0], "y")).await;
    for type_name in [NAMED[1], NAMED[0]] {
        scene.deploy(&formation, template(type_name, "y")).await;
        assert_eq!(scene.values(), json!({ "one/x": "live", format!("one/y:{type_name}"): "templated" }));
    }
}

#[tokio::test(start_paused = true)]
async fn an_old_object_that_may_be_the_new_one_is_reported_and_stays() {
    let scene = Scene::new().await;
    let World { control, admin, .. } = &scene.world;
    let formation = scene.create_formation(template(NAMED[0], "y")).await;
    let request =
        || UpdateFormation { template: Some(template(NAMED[2], "y")), ..UpdateFormation::default() };
    let deploy = control.formations.update(admin, &formation, request()).await.unwrap();
    let failure = scene.failure(&deploy.operation).await;
    assert!(failure.contains("could not be deleted"), "{failure}");
    assert_eq!(scene.disk.files().values.len(), 3);
    let refused = refusal(control.formations.update(admin, &formation, request()).await.map(drop));
    assert!(refused.contains("apply once with `Key` retained"), "{refused}");
}

#[tokio::test(start_paused = true)]
async fn objects_whose_id_is_no_identity_are_each_deleted() {
    let scene = Scene::new().await;
    let timers = [(TIMER, "a", "wait", "1"), (TIMER, "b", "wait", "1")];
    for count in [2, 1] {
        scene.world.apply(site("dev", "two", &timers[..count])).await.unwrap();
        assert_eq!(scene.disk.files().values.keys().filter(|path| path.starts_with("two/")).count(), count);
    }
}

#[tokio::test(start_paused = true)]
async fn a_revision_deletes_no_object_that_a_create_took_over() {
    let scene = Scene::new().await;
    let World { control, admin, .. } = &scene.world;
    let formation = scene.create_formation(template(PLAIN, "y")).await;
    let revert = async || {
        let request = UpdateFormation { revision: Some(1), ..UpdateFormation::default() };
        control.formations.update(admin, &formation, request).await.map(|deploy| deploy.operation)
    };
    // The create of the new type takes over only the formation's own file.
    scene.deploy(&formation, template(PRIVATE, "y")).await;
    scene.world.succeeds(&revert().await.unwrap()).await;

    scene.disk.files().values.insert("one/old".to_owned(), json!("by hand"));
    scene.deploy(&formation, template(PLAIN, "old")).await;
    let refused = revert().await.unwrap_err();
    assert!(refused.diagnostics[0].message.contains("`Key`: its create took over"), "{refused:?}");
    assert_eq!(scene.values(), json!({ "one/x": "live", "one/old": "templated" }));
}

#[tokio::test(start_paused = true)]
async fn a_rollback_returns_to_the_type_whose_object_a_create_took_over() {
    let scene = Scene::new().await;
    let world = &scene.world;
    let first = scene.start(site("dev", "two", &[(PLAIN, "a", "a", "1")])).await;
    world.succeeds(&first).await;
    world.apply(site("dev", "two", &[(PRIVATE, "a", "a", "2")])).await.unwrap();
    let request = RollBack {
        project_id: None,
        stack: "dev".to_owned(),
        to: first,
        exclude: Vec::new(),
        force: Vec::new(),
        simulate: false,
        options: RequestOptions::default(),
    };
    let applied = world.control.formae.roll_back(&world.admin, &request).await.unwrap();
    world.succeeds(&applied.operation.unwrap()).await;
    assert_eq!(scene.values(), json!({ "one/x": "live", "two/a": "1" }));
}
