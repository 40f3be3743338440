//! The guarantees for a well-behaved plugin and for its callers.

use crate::processes::world::{PluginSpec, THING, World, context, create, hosted, only};
use formwork_core_model::{Catalog as _, Kind, Secret, UpdateMethod};
use formwork_plugin::{
    OperationErrorCode, OperationStatus, ReadRequest, Scope, ScopeRequest, ValidateRequest,
};
use formwork_plugin_host::{PluginOptions, Plugins};
use serde_json::json;
use std::time::Duration;

const LONG: Duration = Duration::from_secs(60);

#[tokio::test]
async fn a_call_arrives_whole_and_so_does_its_answer() {
    let world = World::with("");
    let plugins = world.load().await;
    let plugin = hosted(&plugins);
    let sent = json!({"Name": "a", "Big": u64::MAX, "Float": 1.0, "Text": "x".repeat(1 << 20)});
    let made = create(&*plugin, sent.clone(), LONG).await.expect("made");
    assert_eq!(made.operation_status, OperationStatus::Success);
    assert_eq!(made.resource_properties.expect("properties").to_string(), sent.to_string());

    let failed = create(&*plugin, json!({"Do": "fail"}), LONG).await.expect("an answer");
    assert_eq!(failed.error_code, Some(OperationErrorCode::AccessDenied));

    let request = ReadRequest {
        resource_type: THING.into(),
        native_id: "nothing".into(),
        target_config: Secret::new(json!({})),
        redact_sensitive: true,
        prior_properties: None,
    };
    let read = plugin.read(&context(LONG), request).await.expect("an answer");
    assert_eq!(read.error_code, Some(OperationErrorCode::NotFound));
    let request = ValidateRequest {
        resource_type: THING.into(),
        label: "Thing".into(),
        properties: Secret::new(json!({})),
        secret_paths: Vec::new(),
    };
    assert_eq!(plugin.validate(request).await, Ok(Vec::new()));
    plugins.stop().await;
    assert_eq!(world.sockets(), 0, "the directory of its socket is removed");
}

#[tokio::test]
async fn a_plugin_without_the_scope_call_has_the_empty_scope() {
    // The `rude` process does not use the SDK and answers `UNIMPLEMENTED`.
    for (behaviour, expected) in [("", "eu-1"), ("rude", "")] {
        let world = World::with(behaviour);
        let plugins = world.load().await;
        let request = ScopeRequest::new(Secret::new(json!({ "Region": "eu-1" })));
        assert_eq!(hosted(&plugins).scope(&context(LONG), request).await, Ok(Scope::new(expected)));
        plugins.stop().await;
    }
}

#[tokio::test]
async fn a_plugin_receives_the_call_context_without_the_fence() {
    let world = World::with("");
    let plugins = world.load().await;
    let told = create(&*hosted(&plugins), json!({"Do": "context"}), LONG).await.expect("made");
    let told = told.resource_properties.expect("properties");
    assert_eq!((&told["label"], &told["attempt"]), (&json!("Thing"), &json!(2)));
    assert_eq!(told["token"], json!("07".repeat(32)));
    assert_eq!(told["trace"], json!("00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"));
    assert_eq!(told["fence"], json!(null));
    plugins.stop().await;
}

#[tokio::test]
async fn a_process_has_the_environment_that_is_declared_and_no_other() {
    let world = World::with("");
    let mut options = world.options();
    options.environment.insert("LANG".to_owned(), Secret::new("C.UTF-8".to_owned()));
    let declared = [("CLOUD_TOKEN".to_owned(), Secret::new("canary".to_owned()))];
    let said = PluginOptions { environment: declared.into(), ..PluginOptions::default() };
    options.plugins.insert("unruly".to_owned(), said);
    let plugins = Plugins::load(options).await;
    let told = create(&*hosted(&plugins), json!({"Do": "environment"}), LONG).await.expect("made");
    let told = told.resource_properties.expect("properties");
    let names: Vec<&str> = told.as_object().expect("an object").keys().map(String::as_str).collect();
    for name in names {
        // The variables that the plugin's wrapper script and its shell set.
        let own = ["PWD", "SHLVL", "_", "OLDPWD"].contains(&name) || name.starts_with("UNRULY");
        let given = ["LANG", "CLOUD_TOKEN"].contains(&name) || name.starts_with("FORMWORK_PLUGIN_");
        assert!(own || given, "{name}");
    }
    assert_eq!((&told["LANG"], &told["CLOUD_TOKEN"]), (&json!("C.UTF-8"), &json!("canary")));
    plugins.stop().await;
}

#[tokio::test]
async fn its_schema_says_what_may_be_declared() {
    let world = World::with("");
    let plugins = world.load().await;
    let plugin = only(&plugins);
    assert_eq!((plugin.version.as_str(), plugin.namespace.as_str()), ("0.1.0", "UNRULY"));
    assert!(plugin.faults.is_empty(), "{:?}", plugin.faults);
    let rules = plugins.get(&THING.into()).expect("a type");
    assert_eq!(rules.unavailable(), None);
    let schema = rules.schema();
    assert_eq!(&*schema.doc, "A thing.");
    let names: Vec<&str> = schema.names().collect();
    assert_eq!(names, ["name", "password", "tags"]);
    let name = schema.property("name").expect("there");
    assert_eq!((name.kind, &*name.doc), (Kind::Any, "Its name."));
    assert!(name.hint.create_only && name.hint.required);
    assert!(schema.property("password").expect("there").hint.write_only);
    let tags = &schema.property("tags").expect("there").hint.update_method;
    assert!(matches!(tags, UpdateMethod::EntitySet(_)), "{tags:?}");
    assert_eq!(plugins.names(), [THING.into()]);
    assert!(plugins.get(&"OTHER::A::B".into()).is_none());
    plugins.stop().await;
}

#[tokio::test]
async fn nothing_is_started_again_that_is_known() {
    let world = World::with("");
    world.load().await.stop().await;
    let plugins = world.load().await;
    assert_eq!(world.sockets(), 0, "no process was started");
    assert_eq!(plugins.names(), [THING.into()]);
    create(&*hosted(&plugins), json!({}), LONG).await.expect("the first call starts it");
    assert_eq!(world.sockets(), 1);
    plugins.stop().await;
}

#[tokio::test]
async fn what_changed_is_looked_at_again() {
    let world = World::with("");
    world.load().await.stop().await;
    let kept = world.path().join("cache/unruly.json");
    let first = std::fs::read(&kept).expect("kept");

    let more = "UNRULY::Test::More";
    world.install(&PluginSpec { declares: &[THING, more], serves: &[THING, more], ..PluginSpec::default() });
    let plugins = world.load().await;
    assert_eq!(plugins.names(), [more.into(), THING.into()]);
    plugins.stop().await;

    // A stale or damaged cache entry is ignored.
    for worthless in [first, b"{".to_vec()] {
        std::fs::write(&kept, worthless).expect("written");
        let plugins = world.load().await;
        assert_eq!(plugins.names(), [more.into(), THING.into()]);
        plugins.stop().await;
    }
}

#[tokio::test]
async fn the_operator_sets_the_limits_of_a_plugins_calls() {
    let world = World::with("");
    let mut options = world.options();
    let [call_timeout, poll_timeout] = [300, 7_200].map(|seconds| Some(Duration::from_secs(seconds)));
    let said =
        PluginOptions { call_timeout, poll_timeout, max_attempts: Some(2), ..PluginOptions::default() };
    options.plugins.insert("unruly".to_owned(), said);
    let plugins = Plugins::load(options).await;
    let served = hosted(&plugins).types().remove(0);
    assert_eq!(served.capabilities.timeout_millis, 300_000);
    let limits = hosted(&plugins).call_limits(&served.name).await;
    assert_eq!((limits.max_attempts, limits.poll_limit_millis), (Some(2), Some(7_200_000)));
    plugins.stop().await;
}

#[tokio::test]
async fn the_operator_turns_plugins_off_and_sets_their_rate() {
    let world = World::with("");
    let mut options = world.options();
    let said = PluginOptions { rate_limit: Some(3), ..PluginOptions::default() };
    options.plugins.insert("unruly".to_owned(), said);
    let plugins = Plugins::load(options.clone()).await;
    assert_eq!(hosted(&plugins).rate_limit().max_requests_per_second_for_namespace, 3);
    plugins.stop().await;

    options.plugins.get_mut("unruly").expect("there").disabled = true;
    let plugins = Plugins::load(options).await;
    assert!(only(&plugins).disabled && plugins.names().is_empty());
    assert!(plugins.get(&THING.into()).is_none());
}

#[tokio::test]
async fn two_plugins_may_share_a_namespace() {
    let world = World::with("");
    let other = ["UNRULY::Other::Thing"];
    world.install(&PluginSpec { name: "second", declares: &other, serves: &other, ..PluginSpec::default() });
    let plugins = world.load().await;
    assert_eq!(plugins.names(), [other[0].into(), THING.into()]);
    assert!(plugins.all().iter().all(|plugin| plugin.faults.is_empty()));
    for (hosted, types) in plugins.registrations() {
        assert!(create(&*hosted, json!({}), LONG).await.is_ok(), "{types:?} is called");
    }
    plugins.stop().await;
}

/// The operator's settings for a plugin's process and rate limit are found by the plugin's name, not by its namespace.
#[tokio::test]
async fn all_that_is_said_of_a_plugin_is_said_by_its_name() {
    let world = World::with("");
    let other = ["UNRULY::Other::Thing"];
    world.install(&PluginSpec { name: "second", declares: &other, serves: &other, ..PluginSpec::default() });
    let mut options = world.options();
    let rate = |limit| PluginOptions { rate_limit: Some(limit), ..PluginOptions::default() };
    options.plugins.insert("second".to_owned(), PluginOptions { disabled: true, ..rate(3) });
    options.plugins.insert("UNRULY".to_owned(), PluginOptions { disabled: true, ..rate(4) });
    let plugins = Plugins::load(options).await;
    let disabled =
        |name: &str| plugins.all().iter().find(|plugin| plugin.name == name).map(|plugin| plugin.disabled);
    assert_eq!(disabled("second"), Some(true));
    assert_eq!(disabled("unruly"), Some(false), "a namespace is no name of a plugin");
    assert_eq!(plugins.names(), [THING.into()]);
    assert_ne!(hosted(&plugins).rate_limit().max_requests_per_second_for_namespace, 4);
    plugins.stop().await;
}

#[tokio::test]
async fn a_process_ends_with_its_host() {
    let world = World::with("");
    let plugins = world.load().await;
    create(&*hosted(&plugins), json!({}), LONG).await.expect("made");
    drop(plugins);
    let gone = async {
        while world.sockets() > 0 {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(LONG, gone).await.expect("its process is gone");
}
