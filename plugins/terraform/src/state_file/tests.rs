use super::*;
use serde_json::json;

/// Written by OpenTofu 1.11.5 for `crates/cli/tests/it/providers/terraform_import/`. Its secrets protect nothing.
const MODULES: &str = include_str!("modules.tfstate");

fn error(text: &str) -> StateError {
    StateFile::parse(text).expect_err("it is rejected")
}

#[test]
fn instances_have_their_addresses_and_the_dependencies_of_their_own_module() {
    let state = StateFile::parse(MODULES).expect("a state");
    let described = |(instance, groups): (&Instance, Vec<Vec<usize>>)| {
        let names: Vec<&str> = groups.concat().into_iter().map(|at| &*state.instances[at].address).collect();
        format!("{} <- {}", instance.address, names.join(", ")).trim_end_matches(" <- ").to_owned()
    };
    assert_eq!(
        state.instances.iter().zip(state.dependencies()).map(described).collect::<Vec<_>>(),
        [
            "local_file.token <- local_sensitive_file.key",
            "local_sensitive_file.key",
            "local_sensitive_file.password <- random_password.db[0], random_password.db[1]",
            "random_id.spare <- random_pet.site",
            "random_password.db[0]",
            "random_password.db[1]",
            "random_pet.site",
            "terraform_data.marker",
            r#"module.notes["a b"].local_file.note <- module.notes["a b"].random_uuid.id"#,
            r#"module.notes["a b"].random_uuid.id"#,
            r#"module.notes["c.d"].local_file.note <- module.notes["c.d"].random_uuid.id"#,
            r#"module.notes["c.d"].random_uuid.id"#,
        ]
    );
    assert_eq!(state.data_sources, ["data.local_file.source"]);
    assert_eq!(state.outputs.keys().collect::<Vec<_>>(), ["site"]);
    assert_eq!(state.sensitive_outputs, ["password"]);
    assert!(state.instances[7].provider.is_built_in());
}

#[test]
fn a_file_that_is_cut_anywhere_is_reported_as_truncated() {
    for end in (1..MODULES.trim_end().len()).step_by(97) {
        assert!(matches!(error(&MODULES[..end]), StateError::Truncated { .. }), "{end}");
    }
}

#[test]
fn other_files_are_named_for_what_they_are() {
    let of = |document: Json| error(&document.to_string());
    assert_eq!(error(" \n"), StateError::Empty);
    assert_eq!(error("# aws_vpc.main:\nresource"), StateError::NotJson { line: 1, column: 1 });
    assert_eq!(
        of(json!({"meta": {}, "encrypted_data": "AA==", "encryption_version": "v0"})),
        StateError::Encrypted
    );
    assert_eq!(of(json!({"format_version": "1.0", "values": {}})), StateError::Shown);
    assert_eq!(of(json!({"version": 3, "backend": {"type": "s3"}})), StateError::Backend);
    assert_eq!(of(json!({"version": 3, "modules": []})), StateError::Older(3));
    assert_eq!(of(json!({"version": 5})), StateError::Newer(5));
    assert_eq!(of(json!([4])), invalid("version", "is missing"));
    assert_eq!(of(json!({"version": 4, "resources": [7]})), invalid("resources[0].type", "is not a string"));
}

#[test]
fn only_a_deposed_object_may_share_an_address() {
    let with = |second: Json| {
        let resource = json!({
            "mode": "managed", "type": "a_b", "name": "c", "provider": "provider.a",
            "instances": [{"attributes": {}}, second],
        });
        StateFile::parse(&json!({"version": 4, "resources": [resource]}).to_string())
    };
    assert!(with(json!({"attributes": {}, "deposed": "00000001"})).expect("a state").instances[1].is_deposed);
    assert_eq!(with(json!({"attributes": {}})).err(), Some(invalid("a_b.c", "is in it twice")));
}

#[test]
fn provider_configurations_have_short_names() {
    for (text, name) in [
        (r#"provider["registry.opentofu.org/hashicorp/aws"]"#, "aws"),
        (r#"provider["registry.terraform.io/hashicorp/aws"].west"#, "aws.west"),
        (
            r#"provider["registry.opentofu.org/hashicorp/aws"].by_region["eu-west-1"]"#,
            "aws.by_region.eu-west-1",
        ),
        (r#"module.db.provider["registry.terraform.io/cyrilgdn/postgresql"]"#, "module.db.postgresql"),
        ("provider.aws.west", "aws.west"),
    ] {
        assert_eq!(ProviderConfig::parse(text).expect(text).to_string(), name);
    }
    assert_eq!(ProviderConfig::parse(r#"provider["aws"]"#), None);
}

#[test]
fn keys_may_contain_dots_brackets_and_quotes() {
    assert_eq!(without_keys(r#"module.a["x\"].y"].module.b[0].t_y.n"#), "module.a.module.b.t_y.n");
    assert!(selects("module.a", r#"module.a["x"].t_y.n"#) && !selects("module.a", "module.ab.t_y.n"));
}
