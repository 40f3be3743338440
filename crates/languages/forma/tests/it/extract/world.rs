//! Test fixtures for writing resources as a forma and evaluating the result.

use super::schemas;
use formwork_core_model::{
    Expr, ExprLeaf, Json, Part, Path as ValuePath, ProjectId, Ref, RefPath, RefTarget, Segment, StackKey,
    Visibility,
};
use formwork_forma::extract::write::{
    ExtractRequest, Extracted, FoundPolicy, FoundResource, FoundStack, FoundTarget, ImportIds, Observed,
    ObservedLeaf, PackageShapes, SecretsAs, Split, from_declared, write, write_checked,
};
use formwork_forma::extract::{self, SchemaPackage};
use formwork_forma::versions::Narrowing;
use formwork_forma::{Forma, FormaRequest, evaluate};
use indexmap::IndexMap;
use pkl_core::reader::FileReader;
use pkl_core::{Evaluator, ModuleSource};
use pkl_corpus::Oracle;
use serde_json::json;
use std::collections::HashMap;
use std::path::Path;
use std::sync::{Arc, LazyLock};

/// A package with the shapes of its classes, which are computed once.
struct ShapedPackage {
    package: schemas::Package,
    shapes: PackageShapes,
}

static PACKAGES: LazyLock<HashMap<&'static str, ShapedPackage>> = LazyLock::new(|| {
    let known = |package: schemas::Package| {
        let narrowing = if package.name == "cluster" { Narrowing::to("v1.34") } else { Narrowing::none() };
        let directory = format!("file://{}/", package.path().display());
        let formae = schemas::formae();
        let classes =
            extract::shapes(&evaluator(&[]), &SchemaPackage { directory, formae }, &narrowing).unwrap();
        let shapes = PackageShapes { name: package.name.to_owned(), prefix: "schema/".to_owned(), classes };
        (package.name, ShapedPackage { package, shapes })
    };
    schemas::all().into_iter().map(known).collect()
});

pub(crate) fn evaluator(given: &[(String, String)]) -> Evaluator {
    let given = given.iter().map(|(flag, value)| (flag.clone(), value.clone()));
    let builder = Evaluator::builder().files(FileReader::new()).properties(given);
    formwork_forma::library::add_to(builder).build()
}

/// The existing stacks, targets, policies and resources to extract.
pub(crate) struct World {
    package: &'static str,
    pub(crate) shapes: PackageShapes,
    /// The prefix with which modules import `formae.pkl`.
    pub(crate) formae: String,
    pub(crate) stacks: Vec<FoundStack>,
    pub(crate) targets: Vec<FoundTarget>,
    pub(crate) policies: Vec<FoundPolicy>,
    pub(crate) resources: Vec<FoundResource>,
    pub(crate) secrets: SecretsAs,
    /// The `-p` inputs for evaluating the text.
    pub(crate) given: Vec<(String, String)>,
}

impl World {
    /// A stack and a target, and nothing in them.
    pub(crate) fn empty(package: &'static str) -> Self {
        let stack = FoundStack { label: "main".into(), ..FoundStack::default() };
        let target = FoundTarget {
            label: "place".into(),
            namespace: package.to_uppercase().into(),
            config: Observed::Plain(json!({ "Type": package.to_uppercase(), "More": [1, { "a.b": null }] })),
            discoverable: false,
            reaping: Some(json!({ "Kind": "after", "MaxUnreachableSeconds": 90 })),
            place: None,
        };
        Self {
            package,
            shapes: PACKAGES[package].shapes.clone(),
            formae: schemas::formae(),
            stacks: vec![stack],
            targets: vec![target],
            policies: Vec::new(),
            resources: Vec::new(),
            secrets: SecretsAs::Kept,
            given: Vec::new(),
        }
    }

    /// The world that a package's own forma declares.
    pub(crate) fn of_forma(package: &'static str) -> Self {
        let known = &PACKAGES[package];
        let forma = lowered(&known.package.forma(), &[]);
        let stack = |stack: &formwork_forma::Stack| FoundStack {
            label: Arc::clone(&stack.label),
            description: stack.description.clone(),
            policies: stack.policies.clone(),
            safeguards: stack.safeguards,
            outputs: stack.outputs.clone().into_iter().collect(),
        };
        let target = |target: &formwork_forma::Target| FoundTarget {
            label: target.label.clone(),
            namespace: Arc::clone(&target.namespace),
            config: from_declared(&target.config),
            discoverable: target.discoverable,
            reaping: target.reaping.clone(),
            place: None,
        };
        let resource = |resource: &formwork_forma::Resource| FoundResource {
            label: resource.label.clone(),
            type_name: resource.type_name.clone(),
            stack: Some(Arc::clone(&resource.stack)),
            target: resource.target.clone(),
            version: None,
            native_id: None,
            group: resource.group.clone(),
            alias: resource.alias.clone(),
            replace_order: resource.replace_order,
            holds_only_secret: resource.holds_only_secret.clone(),
            is_distinct: resource.is_distinct,
            notes: Vec::new(),
            public_texts: Vec::new(),
            lifecycle: resource.lifecycle.clone(),
            deletion_policy: forma.safeguards_of(resource).policy(),
            properties: from_declared(&resource.properties),
        };
        let mut shapes = known.shapes.clone();
        for class in &mut shapes.classes {
            class.extractable = true;
        }
        Self {
            shapes,
            stacks: forma.stacks.iter().map(stack).collect(),
            targets: forma.targets.iter().map(target).collect(),
            resources: forma.resources.iter().map(resource).collect(),
            ..Self::empty(package)
        }
    }

    /// Adds a resource, unless one with its label and type exists.
    pub(crate) fn add(&mut self, label: &str, type_name: &str, properties: Json) {
        let is_there = |resource: &FoundResource| {
            resource.label.as_str() == label && resource.type_name.as_str() == type_name
        };
        if !self.resources.iter().any(is_there) {
            self.resources.push(resource(label, type_name, properties));
        }
    }

    /// Sets the stack of each reference.
    pub(crate) fn in_stack(&mut self, name: &str) {
        for resource in &mut self.resources {
            let Observed::Object(members) = &mut resource.properties else { continue };
            for member in members.values_mut() {
                if let Observed::Leaf(ObservedLeaf::Reference { to, .. }) = member
                    && let RefTarget::Resource { stack, .. } = &mut to.to
                {
                    *stack = Some(StackKey { project: ProjectId::from("p"), name: name.into() });
                }
            }
        }
    }

    pub(crate) fn written(&self, split: Split) -> Extracted {
        write(&self.request(split))
    }

    /// The text after it was evaluated and compared with the world.
    pub(crate) fn checked(&self, split: Split) -> Extracted {
        let prefix = format!("file://{}/", PACKAGES[self.package].package.path().display());
        let packages = [PackageShapes { prefix, ..self.shapes.clone() }];
        let builder = || formwork_forma::library::add_to(Evaluator::builder().files(FileReader::new()));
        write_checked(&ExtractRequest { packages: &packages, ..self.request(split) }, &builder)
    }

    fn request(&self, split: Split) -> ExtractRequest<'_> {
        ExtractRequest {
            packages: std::slice::from_ref(&self.shapes),
            formae: &self.formae,
            stacks: &self.stacks,
            targets: &self.targets,
            policies: &self.policies,
            resources: &self.resources,
            new_stack: "my-stack",
            secrets: self.secrets,
            split,
            import_ids: ImportIds::Never,
        }
    }

    pub(crate) fn text(&self) -> String {
        self.written(Split::None).files.remove(0).text
    }

    /// Evaluates the written text.
    pub(crate) fn lowered(&self, written: &Extracted) -> Forma {
        let directory = self.laid_down(written);
        lowered(&directory.path().join("main.pkl"), &self.given)
    }

    /// Asserts that both evaluators render the text to the same bytes.
    pub(crate) fn is_the_same_to_the_official_evaluator(&self, split: Split) {
        let Some(binary) = pkl_corpus::named_oracle() else { return };
        let directory = self.laid_down(&self.written(split));
        let main = directory.path().join("main.pkl");
        let json = [("pkl.outputFormat".to_owned(), "json".to_owned())];
        let ours = evaluator(&json).output_bytes(&ModuleSource::file(&main).unwrap()).unwrap();
        let official = Oracle::at(&binary).unwrap().evaluate_as(&main, "json").unwrap();
        let errors = String::from_utf8_lossy(&official.stderr);
        assert!(official.status.success(), "{errors}");
        assert_eq!(String::from_utf8_lossy(&ours), String::from_utf8_lossy(&official.stdout));
    }

    fn laid_down(&self, written: &Extracted) -> tempfile::TempDir {
        // Beside the package, so that imports within files of a tree find it too.
        let schema = PACKAGES[self.package].package.path();
        let directory = tempfile::tempdir().unwrap();
        for file in &written.files {
            let path = directory.path().join(&file.path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, file.text.replace("\"schema/", &format!("\"file://{}/", schema.display())))
                .unwrap();
        }
        directory
    }

    /// Asserts that the text evaluates to the world that it was written from.
    pub(crate) fn comes_back(&self, split: Split) {
        let written = self.written(split);
        let lowered = self.lowered(&written);
        let mut expected: Vec<Json> = self.resources.iter().map(told_found).collect();
        let mut found: Vec<Json> = lowered.resources.iter().map(told_lowered).collect();
        expected.sort_by_key(Json::to_string);
        found.sort_by_key(Json::to_string);
        for (expected, found) in expected.iter().zip(&found) {
            assert!(same(expected, found), "{expected:#}\nis read as\n{found:#}\nfrom\n{}", texts(&written));
        }
        assert_eq!(expected.len(), found.len(), "{}\n{:#?}", texts(&written), written.reports);
        let mut expected: Vec<Json> = self.targets.iter().map(told_target).collect();
        let mut found: Vec<Json> = lowered.targets.iter().map(told_lowered_target).collect();
        expected.sort_by_key(Json::to_string);
        found.sort_by_key(Json::to_string);
        assert!(
            same(&json!(expected), &json!(found)),
            "{expected:#?}\nis read as\n{found:#?}\nfrom\n{}",
            texts(&written)
        );
        assert_eq!(self.stacks.len(), lowered.stacks.len());
    }
}

fn same(left: &Json, right: &Json) -> bool {
    formwork_core_model::same(left, right)
}

fn texts(written: &Extracted) -> String {
    let texts: Vec<String> =
        written.files.iter().map(|file| format!("// {}\n{}", file.path, file.text)).collect();
    texts.concat()
}

pub(crate) fn lowered(path: &Path, given: &[(String, String)]) -> Forma {
    let module = &ModuleSource::file(path).unwrap();
    let project = ProjectId::from("p");
    let request = FormaRequest { module, base: None, project: &project, drawn: None, expander: None };
    match evaluate(&evaluator(given), &request) {
        Ok((forma, _)) => forma,
        Err(error) => panic!("{error:#?}\n{}", std::fs::read_to_string(path).unwrap_or_default()),
    }
}

/// A resource of plain properties.
pub(crate) fn resource(label: &str, type_name: &str, properties: Json) -> FoundResource {
    FoundResource {
        label: label.into(),
        type_name: type_name.into(),
        stack: Some("main".into()),
        target: "place".into(),
        version: None,
        native_id: None,
        group: None,
        alias: None,
        replace_order: None,
        holds_only_secret: None,
        is_distinct: false,
        notes: Vec::new(),
        public_texts: Vec::new(),
        lifecycle: formwork_core_model::Lifecycle::default(),
        deletion_policy: formwork_core_model::DeletionPolicy::Delete,
        properties: Observed::Plain(properties),
    }
}

/// A resource with one reference.
pub(crate) fn reference(
    label: &str,
    type_name: &str,
    key: &str,
    to: &str,
    to_type: &str,
    property: &str,
    gave: Option<&str>,
) -> FoundResource {
    let to = Ref {
        to: RefTarget::Resource { stack: None, type_name: Some(to_type.into()), label: to.into() },
        path: RefPath::Property(dotted(property)),
        json: None,
        visibility: Visibility::Clear,
    };
    let leaf = Observed::Leaf(ObservedLeaf::Reference { to, gave: gave.map(Json::from) });
    let mode = Observed::Plain(json!("Suspended"));
    let properties = Observed::object(IndexMap::from([(Arc::from(key), leaf), (Arc::from("Mode"), mode)]));
    FoundResource { properties, ..resource(label, type_name, Json::Null) }
}

/// Parses a dotted path, in which a backslash escapes a dot.
fn dotted(text: &str) -> ValuePath {
    let keys = text.replace("\\.", "\0");
    keys.split('.').map(|key| Segment::Key(key.replace('\0', ".").into())).collect()
}

/// A value as JSON, with its secrets masked.
fn shown(value: &Expr) -> Json {
    match value {
        Expr::Plain(plain) => plain.clone(),
        Expr::Leaf(ExprLeaf::Secret(_) | ExprLeaf::KeepPrevious) => json!("<secret>"),
        Expr::Leaf(ExprLeaf::Ref(to)) => json!({ "<ref>": serde_json::to_value(to).unwrap() }),
        Expr::Leaf(ExprLeaf::Once(inner)) if shown(inner) == json!("<secret>") => json!("<secret>"),
        Expr::Leaf(ExprLeaf::Once(inner)) => json!({ "<once>": shown(inner) }),
        Expr::Leaf(ExprLeaf::Formula(formula, operands)) => {
            let operands = Expr::Leaf(ExprLeaf::Template(operands.clone()));
            json!({ "<formula>": formula.term(), "<operands>": shown(&operands) })
        }
        Expr::Leaf(ExprLeaf::Template(parts)) => parts
            .iter()
            .map(|part| match part {
                Part::Text(text) => json!(text),
                Part::Ref(to) => serde_json::to_value(to).unwrap(),
                Part::Secret(_) => json!("<secret>"),
            })
            .collect(),
        Expr::Array(items) => items.iter().map(shown).collect(),
        Expr::Object(members) => {
            Json::Object(members.iter().map(|(key, member)| (key.to_string(), shown(member))).collect())
        }
    }
}

fn observed(value: &Observed) -> Json {
    match value {
        Observed::Plain(plain) => plain.clone(),
        Observed::Leaf(ObservedLeaf::Secret) => json!("<secret>"),
        Observed::Leaf(ObservedLeaf::Reference { to, .. }) => {
            json!({ "<ref>": serde_json::to_value(to).unwrap() })
        }
        Observed::Leaf(ObservedLeaf::Once(inner)) if observed(inner) == json!("<secret>") => {
            json!("<secret>")
        }
        Observed::Leaf(ObservedLeaf::Once(inner)) => json!({ "<once>": observed(inner) }),
        Observed::Leaf(ObservedLeaf::Formula { formula, parts, .. }) => {
            let operands = Observed::Leaf(ObservedLeaf::Template { parts: parts.clone(), gave: None });
            json!({ "<formula>": formula.term(), "<operands>": observed(&operands) })
        }
        Observed::Leaf(ObservedLeaf::Template { parts, .. }) => parts
            .iter()
            .map(|part| match part {
                extract::write::ObservedPart::Text(text) => json!(text),
                extract::write::ObservedPart::Reference(to) => serde_json::to_value(to).unwrap(),
            })
            .collect(),
        Observed::Array(items) => items.iter().map(observed).collect(),
        Observed::Object(members) => {
            Json::Object(members.iter().map(|(key, member)| (key.to_string(), observed(member))).collect())
        }
    }
}

/// Masks the plain values of properties whose types mark them secret.
fn masked(type_name: &str, mut properties: Json) -> Json {
    // An empty value of a secret property is masked too.
    if type_name == "VAULT::Secrets::Map" && properties.get("data") == Some(&json!({})) {
        properties["data"] = json!("<secret>");
    }
    let data = properties.get_mut("data").and_then(Json::as_object_mut);
    if type_name == "VAULT::Secrets::Map"
        && let Some(data) = data
    {
        for secret in data.values_mut() {
            *secret = json!("<secret>");
        }
    }
    let owners = properties.get_mut("owners").and_then(Json::as_array_mut);
    for owner in owners.into_iter().flatten() {
        if let Some(token) = owner.get_mut("token") {
            *token = json!("<secret>");
        }
    }
    with_parsed_document(properties)
}

/// Parses the JSON string in `Document`, so that it is compared by value.
fn with_parsed_document(mut properties: Json) -> Json {
    if let Some(document) = properties.get_mut("Document")
        && let Some(data) = document.as_str().and_then(|text| serde_json::from_str(text).ok())
    {
        *document = data;
    }
    properties
}

fn told(label: &str, type_name: &str, stack: Option<&str>, target: &str, properties: Json) -> Json {
    json!([type_name, label, stack, target, masked(type_name, properties)])
}

fn told_found(resource: &FoundResource) -> Json {
    let properties = observed(&resource.properties);
    told(
        resource.label.as_str(),
        resource.type_name.as_str(),
        resource.stack.as_deref(),
        resource.target.as_str(),
        properties,
    )
}

fn told_lowered(resource: &formwork_forma::Resource) -> Json {
    let properties = shown(&resource.properties);
    told(
        resource.label.as_str(),
        resource.type_name.as_str(),
        Some(&resource.stack),
        resource.target.as_str(),
        properties,
    )
}

fn told_target(target: &FoundTarget) -> Json {
    json!([
        target.label.as_str(),
        target.namespace,
        observed(&target.config),
        target.discoverable,
        target.reaping
    ])
}

fn told_lowered_target(target: &formwork_forma::Target) -> Json {
    json!([
        target.label.as_str(),
        target.namespace,
        shown(&target.config),
        target.discoverable,
        target.reaping
    ])
}
