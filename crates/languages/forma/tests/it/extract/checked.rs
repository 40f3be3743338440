//! An extract is evaluated and compared with its source: it is either correct, or reports each difference.

use crate::extract::world::{World, resource};
use formwork_core_model::Path;
use formwork_forma::extract::write::{Extracted, Loss, Observed, ObservedLeaf, SecretsAs, Split};
use serde_json::json;

const ZONE: &str = "SHAPED::Test::Zone";

/// The reports about resources and files, as label, path and name.
fn reports(written: &Extracted) -> Vec<(&str, &str, &str)> {
    let all = written.reports.iter().filter(|report| report.loss != Loss::Untyped);
    all.map(|report| (&*report.label, &*report.path, report.loss.name())).collect()
}

#[test]
fn tags_transformed_values_and_settings_with_two_keys_come_back() {
    let world = World::of_forma("shaped");
    world.comes_back(Split::None);
    world.is_the_same_to_the_official_evaluator(Split::None);
    let written = world.checked(Split::None);
    let text = &written.files[0].text;
    assert_eq!(written.reports.len(), 1, "{:#?}", written.reports);
    assert_eq!(reports(&written), [("zone", "logins.0.password", "secret")]);
    for expected in
        ["timeout = 120.s", "name = \"example.test.\"", "key = \"team\"", "lifetime = 60", "name = \"dev\""]
    {
        assert!(text.contains(expected), "{expected} is not in {text}");
    }
    assert_eq!(text.matches("url = ").count(), 1, "{text}");
}

#[test]
fn a_right_extract_has_no_findings() {
    for package in ["cloud", "cluster", "vault"] {
        for (split, secrets) in [(Split::None, SecretsAs::Kept), (Split::Type, SecretsAs::Asked)] {
            let mut world = World::of_forma(package);
            world.secrets = secrets;
            assert_eq!(world.checked(split).reports, world.written(split).reports, "{package}");
        }
    }
}

#[test]
fn a_value_that_would_be_transformed_again_keeps_its_stored_value() {
    let mut world = World::empty("shaped");
    world.add("zone", ZONE, json!({ "name": "a.", "parent": "zones/top" }));
    let written = world.checked(Split::None);
    assert_eq!(reports(&written), [("zone", "parent", "property-left-out")]);
    assert!(written.files[0].text.contains("keepStored {"), "{}", written.files[0].text);

    // An unmanaged resource has no stored values.
    world.resources[0].stack = None;
    assert_eq!(reports(&world.checked(Split::None)), [("zone", "parent", "would-replace")]);
}

#[test]
fn a_secret_whose_type_takes_no_placeholder_is_kept() {
    let mut world = World::empty("shaped");
    world.add("zone", ZONE, json!({ "name": "a.", "logins": [{ "user": "u", "password": "" }] }));
    let path = Path::of(["logins"]).index(0).key("password");
    world.resources[0].properties.replace_plain(&path, |_| ObservedLeaf::Secret);
    for secrets in [SecretsAs::Kept, SecretsAs::Asked] {
        world.secrets = secrets;
        let written = world.checked(Split::None);
        assert!(written.files[0].text.contains("user = \"u\""), "{}", written.files[0].text);
        assert_eq!(reports(&written).len(), 1, "{:#?}", written.reports);
        assert_eq!(reports(&written)[0].1, "logins.0.password");
    }
}

#[test]
fn what_would_be_replaced_or_deleted_is_reported() {
    let mut world = World::empty("shaped");
    world.resources = vec![
        resource("disk", "SHAPED::Test::Disk", json!({})),
        resource("other", "SHAPED::No::Such", json!({})),
    ];
    assert_eq!(
        reports(&world.checked(Split::None)),
        [("other", "", "left-out"), ("disk", "size", "would-replace"), ("other", "", "would-delete")]
    );
}

#[test]
fn a_configuration_that_its_class_would_change_is_written_as_it_is_sent() {
    let mut world = World::of_forma("shaped");
    let config = json!({ "Type": "SHAPED", "url": "a", "Url": "b", "Auth": { "Type": "Anonymous" } });
    world.targets[0].config = Observed::Plain(config);
    let written = world.checked(Split::None);
    assert_eq!(written.reports[0].loss, Loss::Untyped);
    assert_eq!(reports(&written), [("zone", "logins.0.password", "secret")]);
}

#[test]
fn an_extract_that_does_not_evaluate_says_so() {
    let mut world = World::of_forma("shaped");
    world.formae = "file:///nowhere/".to_owned();
    assert!(world.checked(Split::None).reports.iter().any(|report| report.loss == Loss::Invalid));
}
