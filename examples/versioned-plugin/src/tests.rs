//! Tests that the plugin handles each API version at run time.

use crate::{Api, QUEUE, QueuesPlugin, SUPPORTED};
use formwork_plugin_conformance::conformance::{Case, run};
use serde_json::json;

#[test]
fn checklist_4_the_version_is_resolved_at_run_time_and_checked_before_a_call() {
    let api = |version: Option<&str>| Api::from_target(&json!({ "ApiVersion": version }));
    assert_eq!(api(None).unwrap().version, "v1.10");
    assert_eq!(api(Some("v1.11")).unwrap_err(), "this plugin does not speak v1.11");
    let preflight =
        |version| api(Some(version))?.preflight(&json!({ "name": "a", "limits": { "bytes": 1 } }));
    assert_eq!(preflight("v1.8").unwrap_err(), "v1.8 has no field `limits.bytes`");
    assert_eq!(preflight("v1.9"), Ok(()));
}

#[tokio::test]
async fn checklist_5_every_version_keeps_every_contract() {
    for Api { version, fields } in &SUPPORTED {
        let directory = tempfile::tempdir().unwrap();
        let retention = if fields.contains(&"ttl") { "ttl" } else { "retentionSeconds" };
        let queue = |name: &str, seconds: u32| json!({ "name": name, retention: seconds });
        let case = Case::new(QUEUE, queue("a", 1))
            .update(queue("a", 2))
            .siblings(vec![queue("b", 3), queue("c", 4)])
            .at(json!({ "Type": "QUEUES", "Directory": directory.path(), "ApiVersion": version }));
        let report = run(&QueuesPlugin, &[case]).await;
        assert!(report.is_conformant(), "{version}: {report}");
    }
}
