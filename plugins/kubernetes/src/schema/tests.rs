//! The generated modules, evaluated.

use super::properties::Resource;
use super::*;
use formwork_forma::extract::{self, PackageDescriptor, ResourceDescriptor, SchemaPackage};
use formwork_forma::versions::Narrowing;
use pkl_core::Evaluator;
use pkl_core::reader::FileReader;
use std::path::Path;

/// The output of the extractor of `@formae` for a version's tree.
fn evaluated(version: &str) -> PackageDescriptor {
    let formae = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../crates/languages/forma/pkl");
    let formae = format!("file://{}/", formae.canonicalize().expect("it exists").display());
    let directory = tempfile::tempdir().expect("a directory");
    for (path, text) in files() {
        let path = directory.path().join(path);
        std::fs::create_dir_all(path.parent().expect("a parent")).expect("created");
        std::fs::write(path, text.replace("@formae/", &formae)).expect("written");
    }
    let evaluator = formwork_forma::library::add_to(Evaluator::builder().files(FileReader::new())).build();
    let package = SchemaPackage { directory: format!("file://{}/", directory.path().display()), formae };
    extract::describe_within(&evaluator, &package, &Narrowing::to(version)).expect("it evaluates")
}

/// Makes an evaluated descriptor comparable: it gets the hints that a shared class cannot have, and loses the
/// descriptions of nested keys and the line breaks in the others.
fn comparable(mut evaluated: ResourceDescriptor, generated: &ResourceDescriptor) -> ResourceDescriptor {
    for (path, hint) in evaluated.schema.hints.iter_mut().filter(|(path, _)| path.contains('.')) {
        hint.create_only |= generated.schema.hints.get(path).is_some_and(|other| other.create_only);
        hint.required |= path == "metadata.name";
    }
    evaluated.descriptions.retain(|path, _| !path.contains('.'));
    for text in evaluated.descriptions.values_mut().chain(&mut evaluated.description) {
        *text = text.replace('\n', " ");
    }
    evaluated.schema.fields.sort();
    evaluated
}

#[test]
fn the_descriptors_say_what_the_modules_of_the_oldest_and_the_newest_version_say() {
    for minor in [*MINORS.start(), *MINORS.end()] {
        let PackageDescriptor { resources, mut configs } = evaluated(&version(minor));
        // Reflection does not see that this key is computed from a property of another name.
        configs[0].fields["ApiVersion"] = config().fields["ApiVersion"].clone();
        assert_eq!(configs, [config()]);
        assert_eq!(
            resources.len(),
            Resource::all().filter(|resource| resource.is_in(Api::built_in(minor))).count()
        );
        for resource in resources {
            let mut generated = describe(&resource.type_name, &version(minor)).expect("it is described");
            generated.schema.fields.sort();
            let resource = comparable(resource, &generated);
            for (path, hint) in &resource.schema.hints {
                assert_eq!(Some(hint), generated.schema.hints.get(path), "{} {path}", resource.type_name);
            }
            let without_hints = |mut descriptor: ResourceDescriptor| {
                descriptor.schema.hints.clear();
                descriptor
            };
            assert_eq!(without_hints(resource), without_hints(generated));
        }
    }
}

#[test]
fn a_version_has_only_its_own_kinds_and_fields() {
    let has = |type_name: &str, minor, path: &str| {
        describe(type_name, &version(minor))
            .is_some_and(|descriptor| descriptor.schema.hints.contains_key(path))
    };
    let minors_with =
        |type_name, path| MINORS.filter(|minor| has(type_name, *minor, path)).collect::<Vec<_>>();
    assert_eq!(minors_with("K8S::Core::Pod", "spec.hostnameOverride"), [34, 35, 36]);
    assert_eq!(minors_with("K8S::Core::Pod", "spec.workloadRef"), [35]);
    assert_eq!(minors_with("K8S::Core::Pod", "spec.schedulingGroup"), [36]);
    assert_eq!(minors_with("K8S::Admissionregistration::MutatingAdmissionPolicy", "spec"), [36]);
    assert_eq!(minors_with("K8S::Core::Pod", "spec.resourceClaims.source"), [29, 30]);
    assert_eq!(minors_with("K8S::Networking::ServiceCIDR", "spec"), [33, 34, 35, 36]);
    assert_eq!(minors_with("K8S::Core::Pod", "status"), [0; 0]);
}

#[test]
fn lists_are_ordered_keyed_or_sets_as_their_meaning_demands() {
    for minor in MINORS {
        let pod = describe("K8S::Core::Pod", &version(minor)).expect("it is described");
        for (path, expected) in [
            ("spec.containers", ("EntitySet", "name")),
            ("spec.containers.args", ("Array", "")),
            ("spec.containers.env", ("Array", "")),
            ("spec.containers.ports", ("Set", "")),
            ("spec.initContainers", ("Array", "")),
            ("metadata.finalizers", ("Set", "")),
        ] {
            let hint = &pod.schema.hints[path];
            assert_eq!(
                (hint.update_method.as_str(), hint.index_field.as_str()),
                expected,
                "1.{minor} {path}"
            );
        }
    }
}

#[test]
fn a_hint_belongs_to_a_path_and_not_to_a_shared_class() {
    let hints = |type_name| describe(type_name, "v1.34").expect("it is described").schema.hints;
    assert!(hints("K8S::Batch::Job")["spec.template"].create_only);
    assert!(!hints("K8S::Batch::CronJob")["spec.jobTemplate.spec.template"].create_only);
    assert!(!hints("K8S::Apps::Deployment")["spec.template.metadata.name"].create_only);
    assert!(hints("K8S::Core::Secret")["data"].opaque && hints("K8S::Core::Secret")["stringData"].opaque);
    assert!(!hints("K8S::Core::ConfigMap")["data"].opaque);
}

#[test]
fn a_class_that_a_later_version_shares_stays_where_formae_name_it() {
    let text = |minor| {
        let is_wanted = |(path, _): &(String, String)| path.ends_with("/ValidatingAdmissionPolicy.pkl");
        modules::tree(Api::built_in(minor)).into_iter().find(is_wanted).expect("a module").1
    };
    assert!(text(34).contains("\nclass Variable extends") && text(35).contains("\nclass Variable extends"));
    assert!(text(36).contains("\ntypealias Variable = k8s.Variable\n"));
}

const SMALL_TABLE: &str = "kind\tv1\tNamespace\tnamespaces\tcluster\t37-37\tcore.Namespace
class\tmeta.ObjectMeta
field\tname\t37-37\tstring\toptional
class\tcore.Namespace\tEnds */ here\u{b}a = \\(1)
field\tmetadata\t37-37\tmeta.ObjectMeta\toptional
field\tspec\t37-37\tkeyed:name core.Listing\toptional
class\tcore.Listing
field\tinner\t37-37\tcore.Listing\toptional
";

#[test]
fn an_added_table_is_checked_and_its_text_stays_text() {
    let tree = added_tree("v1.37", &SMALL_TABLE.replace('\n', "\r\n")).expect("it is valid");
    let paths: Vec<&str> = tree.iter().map(|(path, _)| path.as_str()).collect();
    assert_eq!(paths, ["v1.37/core/Namespace.pkl", "v1.37/custom/CustomResource.pkl", "v1.37/k8s.pkl"]);
    for part in
        ["\n/// Ends */ here a = \\(1)\n", "spec: Listing<Listing_core>?", "class Listing_core extends"]
    {
        assert!(tree[0].1.contains(part), "no {part} in {}", tree[0].1);
    }
    for (from, to, mistake) in [
        ("class\tmeta.ObjectMeta", "<<<<<<< HEAD", "line 2 is malformed"),
        ("class\tcore.Listing", "class\tcore.Other", "is missing"),
        ("core.Listing", "core.A{}", "not a valid name"),
        ("inner", "a`b", "invalid name"),
        ("keyed:name", "keyed:\"", "invalid name"),
        ("37-37", "38-38", "core kinds of Kubernetes 1.37"),
    ] {
        let error = added_tree("v1.37", &SMALL_TABLE.replace(from, to)).expect_err(to);
        assert!(error.contains(mistake), "{error}");
    }
    assert!(added_tree("v1.037", SMALL_TABLE).is_err());
}
