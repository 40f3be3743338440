//! The tidying and linking of objects that their provider has declared.

use super::*;
use formwork_core_model::{
    DeletionPolicy, ExtractFact, ExtractHint, InlineParts, Json, Lifecycle, Operand, PartForm, Path,
    PluginHints, ProjectId, RefTarget, Secret, StatedLink,
};
use serde_json::json;
use std::collections::BTreeSet;

const GROUP: &str = "T::Security::Group";
const RULE: &str = "T::Vpc::Rule";

#[derive(Default)]
struct Account {
    resources: Vec<FoundResource>,
    imports: Imports,
    hints: PluginHints,
}

impl Account {
    /// Adds an object, whose property `secret` is one.
    fn add(&mut self, type_name: &str, label: &str, declaration: Json, outputs: &Json) {
        let both = [&declaration, outputs].into_iter().filter_map(Json::as_object).flatten();
        let properties = both.map(|(key, value)| (key.clone(), value.clone())).collect();
        let object = Linkable {
            label: label.into(),
            type_name: type_name.into(),
            properties,
            declaration: Secret::new(declaration),
            secret_paths: vec![Path::of(["secret"])],
            secrets: Vec::new(),
            public_words: BTreeSet::new(),
            dependencies: None,
            origin: Origin::default(),
        };
        let mut resource = FoundResource {
            label: label.into(),
            type_name: type_name.into(),
            stack: None,
            target: "cloud".into(),
            version: None,
            native_id: Some(label.into()),
            group: None,
            alias: None,
            replace_order: None,
            holds_only_secret: None,
            is_distinct: false,
            deletion_policy: DeletionPolicy::Delete,
            lifecycle: Lifecycle::default(),
            properties: Observed::default(),
            notes: Vec::new(),
            public_texts: Vec::new(),
        };
        self.imports.declare(&mut resource, object);
        self.resources.push(resource);
    }

    fn declare_once(&mut self, form: PartForm, others: &[ManagedObject]) -> Vec<Report> {
        let inline =
            InlineParts { member: "ingress".to_owned(), part: RULE.into(), by: "group".to_owned(), form };
        let mut hints = PluginHints::default();
        hints.add_extract_hint(GROUP.into(), ExtractHint { when: None, fact: ExtractFact::Inline(inline) });
        declare_parts_once(&mut self.resources, others, &self.imports, &hints)
    }

    fn link(&mut self) {
        let class = json!({
            "Id": "any", "Name": "Any", "Abstract": false, "Extractable": true, "Members": [], "References": [], "Sources": [],
        });
        let class: ClassShape = serde_json::from_value(class).expect("a class");
        let outlines: Vec<_> =
            self.resources.iter().map(|_| Outline { class: Some(&class), slots: Vec::new() }).collect();
        let context = LinkContext {
            project: &ProjectId::from("p"),
            parents: &Parents::new(),
            hints: &self.hints,
            imports: &self.imports,
            matches_ids: true,
            writes_documents: true,
        };
        link_resources(&mut self.resources, &outlines, &context);
    }

    fn value(&self, position: usize, key: &str) -> Option<Observed> {
        self.resources[position].properties.at(&Path::of([key]))
    }
}

/// A group with these ports, and a rule for the port 443.
fn firewall(ports: &[u16]) -> Account {
    let mut account = Account::default();
    account.add(GROUP, "web", json!({"ingress": ports}), &json!({"id": "sg-1"}));
    account.add(RULE, "https", json!({"group": "sg-1", "port": 443}), &json!({}));
    account
}

#[test]
fn a_rule_with_its_own_resource_leaves_only_its_own_group() {
    let mut account = firewall(&[443]);
    account.add(GROUP, "other", json!({"ingress": [443]}), &json!({"id": "sg-2"}));
    account.declare_once(PartForm::Element, &[]);
    assert_eq!(account.value(0, "ingress"), None);
    assert!(account.value(2, "ingress").is_some());
    assert!(account.resources.iter().all(|resource| resource.notes.is_empty()));
}

#[test]
fn a_group_notes_the_rules_that_were_not_selected() {
    let mut account = firewall(&[80, 443]);
    account.declare_once(PartForm::Element, &[]);
    assert_eq!(account.resources[0].notes.len(), 1);
}

#[test]
fn a_part_that_its_whole_needs_stays_inline() {
    let mut account = firewall(&[443]);
    account.declare_once(PartForm::Needed, &[]);
    assert_eq!(account.resources.len(), 1);
    assert!(account.value(0, "ingress").is_some());
}

#[test]
fn a_rule_that_a_managed_group_declares_is_left_out() {
    let mut account = firewall(&[443]);
    account.resources.remove(0);
    let group = ManagedObject {
        target: "cloud".to_owned(),
        type_name: GROUP.into(),
        declared: json!({"ingress": [443]}),
        properties: json!({"id": "sg-1"}),
    };
    assert_eq!(account.declare_once(PartForm::Element, &[group])[0].loss, Loss::LeftOut);
    assert!(account.resources.is_empty());
}

#[test]
fn a_policy_is_a_document_that_follows_the_objects_in_it() {
    let policy = r#"{"Resource":["arn:s3:shop","arn:s3:shop/*","arn:s3:shop-logs/*"],"Version":"1"}"#;
    let mut account = Account::default();
    account.add("T::S3::Bucket", "shop", json!({}), &json!({"arn": "arn:s3:shop"}));
    account.add("T::Iam::Policy", "read", json!({"policy": policy}), &json!({}));
    account.link();
    let Some(Observed::Leaf(ObservedLeaf::Formula { formula, parts, .. })) = account.value(1, "policy")
    else {
        panic!("it is not a document");
    };
    let moved = formula.evaluate(&vec![Operand::Known(json!("new")); parts.len()]).expect("it evaluates");
    assert_eq!(moved, Some(json!(r#"{"Resource":["new","new/*","arn:s3:shop-logs/*"],"Version":"1"}"#)));
}

#[test]
fn a_secret_and_a_text_with_its_own_layout_become_no_documents() {
    let spaced = r#"{"a": 1}"#;
    let mut account = Account::default();
    account.add("T::Ssm::Parameter", "p", json!({"secret": r#"{"a":1}"#, "text": spaced}), &json!({}));
    account.link();
    assert_eq!(account.value(0, "secret"), Some(Observed::Leaf(ObservedLeaf::Secret)));
    assert_eq!(account.value(0, "text"), Some(Observed::Plain(json!(spaced))));
}

#[test]
fn an_id_outside_the_extract_is_noted() {
    let mut account = Account::default();
    account.add(GROUP, "web", json!({"vpc_id": "vpc-0a1b2c3d"}), &json!({}));
    account.link();
    assert_eq!(account.resources[0].notes, ["It needs `vpc-0a1b2c3d`, which is not part of this extract."]);
}

#[test]
fn an_object_refers_to_one_that_only_passes_a_value_on() {
    let mut account = Account::default();
    for name in ["Method", "Integration", "Response"] {
        account.add(name, name, json!({"request": {"verb": "GET"}}), &json!({}));
    }
    for (from, to) in [("Integration", "Method"), ("Response", "Integration")] {
        let names = vec![("request.verb".to_owned(), "request.verb".to_owned())];
        let fact = ExtractFact::Link(StatedLink { to: to.into(), names, scope: Vec::new() });
        account.hints.add_extract_hint(from.into(), ExtractHint { when: None, fact });
    }
    account.link();
    for (position, expected) in [(1, "Method"), (2, "Integration")] {
        let verb = account.resources[position].properties.at(&Path::of(["request", "verb"]));
        let Some(Observed::Leaf(ObservedLeaf::Reference { to, .. })) = verb else {
            panic!("nothing refers to {expected}");
        };
        assert!(matches!(&to.to, RefTarget::Resource { label, .. } if label.as_str() == expected));
    }
}
