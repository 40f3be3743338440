//! Verification reports every mistake in a plugin's files, each with its source location.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use formwork_plugin_host::{Mistake, PackageSource, Verified, VerifyError};
use pkl_project::{Cache, Offline, Packages};
use std::fs;
use std::path::Path;
use std::sync::Arc;
use tempfile::TempDir;

const MANIFEST: &str = "amends \"@formae/plugin-manifest.pkl\"\n\nname = \"fake\"\nversion = \"0.1.0\"\n\
    namespace = \"FAKE\"\nlicense = \"MIT\"\nminFormaeVersion = \"0.80.0\"\n";

fn plugin(files: &[(&str, &str)]) -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    for (path, text) in files {
        let path = directory.path().join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
    directory
}

fn verify(directory: &Path) -> Result<Verified, VerifyError> {
    formwork_plugin_host::verify(directory, &PackageSource::default())
}

fn shown(found: &Verified) -> String {
    let line = |kind: &str, mistake: &Mistake| {
        let place = mistake.place.map_or_default(|(line, column)| format!(":{line}:{column}"));
        format!("{}{place}: {kind}{}\n", mistake.file, mistake.message)
    };
    let errors = found.mistakes.iter().map(|mistake| line("", mistake));
    let lines: String =
        errors.chain(found.warnings.iter().map(|warning| line("warning: ", warning))).collect();
    format!("types: {}\n{lines}", found.types.join(" "))
}

fn told(files: &[(&str, &str)]) -> String {
    shown(&verify(plugin(files).path()).unwrap())
}

fn schema(body: &str) -> String {
    format!("module a\n\nimport \"@formae/formae.pkl\"\n\n{body}")
}

fn one(body: &str) -> String {
    told(&[("formae-plugin.pkl", MANIFEST), ("schema/pkl/a.pkl", &schema(body))])
}

const THING: &str = r#"
@formae.ResourceHint { type = "FAKE::A::Thing"; identifier = "name" }
class Thing extends formae.Resource {
  @formae.FieldHint { createOnly = true }
  name: String
}
"#;

#[test]
fn the_plugins_of_this_repository_have_no_mistakes() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..");
    for (plugin, types) in [("plugins/local", 7), ("plugins/postgres", 10), ("examples/plugin-tutorial", 1)] {
        let Verified { types: found, mistakes, warnings } = verify(&root.join(plugin)).unwrap();
        assert_eq!((mistakes, warnings), (vec![], vec![]), "{plugin}");
        assert_eq!(found.len(), types, "{plugin}: {found:?}");
    }
}

#[test]
fn a_hint_that_would_protect_nothing_is_a_mistake() {
    let misspelt = one(&format!("@formae.ContentHint {{ properties = List(\"nmae\") }}{THING}"));
    assert!(misspelt.contains("names `nmae`, which is not one of its keys"), "{misspelt}");
    let setting = "hostSettings = new Listing { new Dynamic { key = \"Dir\"; kind = \"folder\" } }\n";
    let plain = format!("name = \"fake\"\nversion = \"0.1.0\"\nnamespace = \"FAKE\"\n{setting}");
    let amending = format!("{MANIFEST}hostSettings {{ new {{ key = \"Dir\"; kind = \"folder\" }} }}\n");
    for manifest in [plain, amending] {
        let told = told(&[("formae-plugin.pkl", &manifest), ("schema/pkl/a.pkl", &schema(THING))]);
        assert!(told.contains("`hostSettings`: ") && told.contains("folder"), "{told}");
    }
}

/// A manifest key that has no effect is reported with its source location.
#[test]
fn a_key_of_a_manifest_that_nothing_uses_is_a_mistake() {
    let manifest = format!("{MANIFEST}defaultReap = \"never\"\n");
    let told = told(&[("formae-plugin.pkl", &manifest), ("schema/pkl/a.pkl", &schema(THING))]);
    assert!(told.contains("formae-plugin.pkl:8:1") && told.contains("defaultReap"), "{told}");
}

#[test]
fn every_mistake_is_found_at_its_place() {
    insta::assert_snapshot!("mistakes", one(include_str!("../wrong.pkl")));
}

#[test]
fn a_module_that_cannot_be_read_does_not_hide_the_others() {
    let wrong = schema("class {\n");
    let files = [
        ("formae-plugin.pkl", MANIFEST),
        ("schema/pkl/a.pkl", wrong.as_str()),
        (
            "schema/pkl/deep \"er%20/b.pkl",
            &schema(&THING.replace("identifier = \"name\"", "identifier = \"nmae\"")),
        ),
    ];
    insta::assert_snapshot!("broken_module", told(&files));
}

#[test]
fn every_field_of_a_manifest_is_checked() {
    let manifest = "amends \"@formae/plugin-manifest.pkl\"\n\nname = \"Fake\"\nversion = \"1.0\"\n\
        namespace = \"fake\"\nlicense = \"\"\nminFormaeVersion = \"99.0.0\"\ncategory = \"toys\"\n";
    let files = [("formae-plugin.pkl", manifest), ("schema/pkl/a.pkl", &schema(THING))];
    insta::assert_snapshot!("manifest", told(&files));
}

#[test]
fn each_missing_field_of_a_manifest_is_a_mistake() {
    let schema = schema(THING);
    let told = |manifest: &str| told(&[("formae-plugin.pkl", manifest), ("schema/pkl/a.pkl", &schema)]);
    insta::assert_snapshot!("empty_manifest", told("amends \"@formae/plugin-manifest.pkl\"\n"));
    let own = "name = \"fake\"\nversion = \"0.1.0\"\n";
    assert_eq!(told(own), "types: FAKE::A::Thing\nformae-plugin.pkl: `namespace` is missing\n");
}

#[test]
fn an_installed_version_is_where_its_manifest_says() {
    let at = |place: &str| {
        let schema = schema(THING);
        let manifest = format!("{place}/formae-plugin.pkl");
        let module = format!("{place}/schema/pkl/a.pkl");
        let plugin = plugin(&[(&manifest, MANIFEST), (&module, &schema)]);
        verify(&plugin.path().join(place)).unwrap().mistakes
    };
    assert_eq!(at("fake/v0.1.0"), []);
    let told: Vec<String> = at("other/v0.2.0").into_iter().map(|mistake| mistake.message).collect();
    assert_eq!(
        told,
        [
            "the name is `fake`, but its directory says `other`",
            "the version is `0.1.0`, but its directory says `0.2.0`"
        ]
    );
}

#[test]
fn trees_for_versions_may_declare_one_type_each() {
    let schema = schema(THING);
    let tree =
        |one: &str, two: &str| told(&[("formae-plugin.pkl", MANIFEST), (one, &schema), (two, &schema)]);
    assert_eq!(tree("schema/pkl/v1/a.pkl", "schema/pkl/v2/a.pkl"), "types: FAKE::A::Thing\n");
    let twice = tree("schema/pkl/v1/a.pkl", "schema/pkl/v1/b.pkl");
    assert!(
        twice.contains(
            "v1/b.pkl:7:1: warning: the type `FAKE::A::Thing` is declared twice: also by `Thing` at"
        ),
        "{twice}"
    );
}

#[test]
fn what_is_no_plugin_is_an_error() {
    let empty = plugin(&[]);
    assert!(matches!(verify(empty.path()), Err(VerifyError::NoPlugin(_))));
    assert!(matches!(verify(&empty.path().join("nothing")), Err(VerifyError::Read { .. })));
    let missing = told(&[("formae-plugin.pkl", MANIFEST)]);
    assert_eq!(missing, "types: \nschema/pkl: the schema directory is missing\n");
}

#[test]
fn an_identifier_may_be_what_only_the_provider_answers() {
    let thing = |identifier: &str| {
        one(&THING.replace("identifier = \"name\"", &format!("identifier = \"{identifier}\"")))
    };
    for output in ["id", "$.Arn", "uniqueNumber"] {
        assert_eq!(thing(output), "types: FAKE::A::Thing\n", "{output}");
    }
    assert!(thing("nmae").contains("did you mean `name`?"), "{}", thing("nmae"));
    assert!(thing("$").contains("has no `$`"), "{}", thing("$"));
}

#[test]
fn imports_that_lead_nowhere_are_mistakes_where_they_stand() {
    let nothing = "module a\n\nimport \"missing.pkl\"\n  import \"../../../outside.pkl\"\nimport \"/etc/passwd.pkl\"\n\
        import \"deep/b.pkl\"\nimport \"pkl:math\"\nimport \"@formae/formae.pkl\"\n";
    let files = [
        ("formae-plugin.pkl", MANIFEST),
        ("schema/pkl/a.pkl", nothing),
        ("schema/pkl/deep/b.pkl", "module b\n\nimport \"../a.pkl\"\nimport \"../../../c.pkl\"\n"),
    ];
    insta::assert_snapshot!("imports", told(&files));
}

#[test]
fn a_schema_without_types_is_a_mistake() {
    assert_eq!(
        told(&[("formae-plugin.pkl", MANIFEST), ("schema/pkl/a.pkl", "module a\n")]),
        "types: \nschema/pkl: the schema declares no type: none of its classes has a `ResourceHint`\n"
    );
}

#[test]
fn a_plain_manifest_needs_only_what_loading_needs() {
    let schema = schema(THING);
    let told = |manifest: &str| told(&[("formae-plugin.pkl", manifest), ("schema/pkl/a.pkl", &schema)]);
    let plain = "name = \"fake\"\nversion = \"0.1.0\"\nnamespace = \"Fake\"\ncategory = \"toys\"\n\
        output { renderer = new JsonRenderer {} }\n";
    assert_eq!(told(plain), "types: FAKE::A::Thing\n");
    let wrong =
        "name = \"My Fake\"\nversion = \"1.0\"\nnamespace = \"FAKE\"\nlicense = 3\ndefaultReap = \"never\"\n";
    insta::assert_snapshot!("plain_manifest", told(wrong));
}

#[test]
fn outputs_that_references_name_are_identifiers_and_parent_properties() {
    let pots = r#"
open class Base extends formae.Resource {}

class PotRef extends formae.Resolvable {
  hidden type = "FAKE::A::Pot"
  hidden potId: PotRef = (this) { property = "PotId" }
}

@formae.ResourceHint { type = "FAKE::A::Pot"; identifier = "PotId" }
class Pot extends Base {
  @formae.FieldHint { outputField = "PotIds" }
  others: Listing<String>?
}

@formae.ResourceHint {
  type = "FAKE::A::Plant"; identifier = "Name"; parent = "FAKE::A::Pot"
  listParam = new formae.ListProperty { parentProperty = "PotId"; listParameter = "Pot" }
}
class Plant extends Base {
  @formae.FieldHint { outputField = "Name" }
  name: String
}
"#;
    assert_eq!(one(pots), "types: FAKE::A::Plant FAKE::A::Pot\n");
}

/// A project as plugins write it: the version is in a file that only their build writes.
const PROJECT: &str = r#"amends "pkl:Project"

package {
  name = "fake"
  baseUri = "package://hub.example/fake"
  version = read("VERSION").text.trim()
  packageZipUrl = "https://hub.example/fake@\(version).zip"
}

dependencies {
  ["formae"] { uri = "package://hub.example/formae@0.84.0" }
  ["shapes"] { uri = "package://hub.example/shapes@1.0.0" }
}
"#;

#[test]
fn a_schema_may_depend_on_packages_that_depend_on_another_formae() {
    let shelf = plugin(&[(
        "hub.example/shapes@1.0.0/base.pkl",
        "import \"package://other.example/formae@0.80.0#/formae.pkl\"\n\
             open class Shape extends formae.Resource {}\n",
    )]);
    let cache = tempfile::tempdir().unwrap();
    pkl_corpus::fill_cache(shelf.path(), cache.path()).unwrap();
    let packages = PackageSource::new(Packages::new(Arc::new(Offline), Some(Cache::new(cache.path()))));
    let schema = schema(&format!(
        "import \"@shapes/base.pkl\"\n{}",
        THING.replace("formae.Resource {", "base.Shape {")
    ));
    let mut files = vec![
        ("formae-plugin.pkl", MANIFEST),
        ("schema/pkl/PklProject", PROJECT),
        ("schema/pkl/a.pkl", &schema),
    ];
    let checked = |files: &[(&str, &str)]| {
        shown(&formwork_plugin_host::verify(plugin(files).path(), &packages).unwrap())
    };
    assert_eq!(checked(&files), "types: FAKE::A::Thing\n");
    let offline = told(&files);
    assert!(
        offline.contains("Cannot resolve the dependencies") && offline.contains("shapes@1.0.0"),
        "{offline}"
    );
    files.push(("schema/pkl/PklProject.deps.json", r#"{ "schemaVersion": 1, "resolvedDependencies": {} }"#));
    assert_eq!(checked(&files), "types: FAKE::A::Thing\n", "an outdated lockfile is resolved again");
}

#[test]
fn a_directory_may_be_called_anything() {
    let schema = schema(THING);
    let odd = "schema/pkl/new\nline \"and\" \\(more)/a.pkl";
    let files = |text: &str| told(&[("formae-plugin.pkl", MANIFEST), (odd, text)]);
    assert_eq!(files(&schema), "types: FAKE::A::Thing\n");
    assert!(files("class {\n").contains(&format!("{odd}:1:")), "{}", files("class {\n"));
}
