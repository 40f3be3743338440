//! Turns the documents of a source into resources: gives them namespaces, applies the user's rules, and checks their
//! fields.

use super::leaves::{Leaves, is_marker};
use super::{Document, ObjectOptions, Request, error, located, marks, no_objects_error, rules, warning};
use crate::helm::annotations;
use crate::kinds::{self, EXTRA_FIELDS, Kind, MINORS, WAIT_FOR_READY};
use crate::manifests::{self, DEFAULT_NAMESPACE, FileLine, Lines, Manifest, Options};
use crate::object::namespace_use::{CREATE_ANNOTATION, IF_MISSING, NAMESPACE_TYPE, is_created_if_missing};
use crate::object::replicas::{AUTOSCALED_ANNOTATION, ScaleTarget, is_autoscaler};
use crate::object::unknown_fields::removal_rule;
use crate::object::{SECRET_FIELDS, group_of, text};
use crate::schema;
use crate::table::Shape;
use formwork_core_model::{
    Diagnostic, Diagnostics, ErrorCode, Expr, ExprLeaf, Json, Path, PathPattern, Secret, Selector, Suggest,
};
use formwork_forma_model::expansion::{Expanded, Origin, Sharing};
use formwork_forma_model::extract::FoundResource;
use formwork_forma_model::{Safeguards, TypeSchema, secret};
use parking_lot::Mutex;
use serde_json::json;
use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;

/// The top-level fields that are properties of a custom resource too.
const OWN_FIELDS: [&str; 4] = ["apiVersion", "kind", "metadata", "spec"];

/// A document while it is worked on.
pub(super) struct Object {
    place: FileLine,
    is_file: bool,
    /// The minor version of the target.
    minor: u32,
    /// It has markers in place of secrets and references.
    pub(super) manifest: Json,
    pub(super) options: ObjectOptions,
    pub(super) is_omitted: bool,
    pub(super) is_retained_by_rule: bool,
}

/// Whether the kinds that a source's CRDs define are namespaced, by group and kind.
type Scopes = HashMap<(String, String), bool>;

impl Object {
    /// Converts documents into objects, and moves their secrets and references into `leaves`.
    fn all(documents: Vec<Document>, minor: u32, leaves: &mut Leaves) -> Vec<Self> {
        let object = |Document { place, is_file, object, options }| Self {
            place,
            is_file,
            minor,
            manifest: leaves.hide(object),
            options,
            is_omitted: false,
            is_retained_by_rule: false,
        };
        documents.into_iter().map(object).collect()
    }

    /// Sets an annotation, unless the metadata has a mistake that is reported later.
    pub(super) fn annotate(&mut self, key: &str, value: &str) {
        let Some(metadata) = self.manifest.get_mut("metadata").and_then(Json::as_object_mut) else { return };
        let annotations = metadata.entry("annotations").or_insert(Json::Null);
        if annotations.is_null() || annotations.is_object() {
            annotations[key] = value.into();
        }
    }

    /// Whether it is the namespace with this name.
    fn is_namespace(&self, name: &str) -> bool {
        self.type_fields() == ["v1", "Namespace"] && self.manifest["metadata"]["name"] == name
    }

    /// The nearest minor version that has a schema.
    fn known_minor(&self) -> u32 {
        self.minor.clamp(*MINORS.start(), *MINORS.end())
    }

    /// Its `apiVersion` and its `kind`.
    fn type_fields(&self) -> [&str; 2] {
        ["apiVersion", "kind"].map(|field| text(&self.manifest[field]))
    }

    /// Its kind, if that has a type of its own.
    pub(super) fn kind(&self) -> Option<&'static Kind> {
        let [api_version, kind] = self.type_fields();
        kinds::by_manifest(api_version, kind)
    }

    /// Its kind, if that is built in, in whichever version.
    fn kind_in_any_version(&self) -> Option<&'static Kind> {
        let [api_version, kind] = self.type_fields();
        manifests::in_any_version(group_of(api_version), kind)
    }

    /// Whether its kind is namespaced; `None` if the kind is neither built in nor defined by the source.
    fn is_namespaced(&self, scopes: &Scopes) -> Option<bool> {
        let [api_version, kind] = self.type_fields();
        let defined = || scopes.get(&(group_of(api_version).to_owned(), kind.to_owned())).copied();
        self.kind_in_any_version().map(|known| known.namespaced).or_else(defined)
    }

    /// The built-in kind that its kind may be a misspelling of.
    fn meant_kind(&self) -> Option<&'static str> {
        if self.kind_in_any_version().is_some() {
            return None;
        }
        let [api_version, kind] = self.type_fields();
        let siblings =
            kinds::all().iter().filter(|known| known.group == group_of(api_version)).map(|known| known.kind);
        Suggest::default().nearest(kind, siblings)
    }

    /// Whether it is a Secret, even one with a mistyped version or kind.
    fn is_secret(&self) -> bool {
        let [api_version, kind] = self.type_fields();
        let is_core = matches!(group_of(api_version), "" | "core");
        is_core && (kind == "Secret" || self.meant_kind() == Some("Secret"))
    }

    /// Checks the object, and converts it into a resource, or returns its mistakes.
    fn converted(&self, namespaced: Option<bool>, namespace: &str) -> Result<FoundResource, Vec<String>> {
        let metadata = &self.manifest["metadata"];
        let [api_version, kind] = self.type_fields();
        let required =
            [("apiVersion", api_version), ("kind", kind), ("metadata.name", text(&metadata["name"]))];
        for (path, value) in required
            .into_iter()
            .chain(metadata["namespace"].as_str().map(|value| ("metadata.namespace", value)))
        {
            if is_marker(value) {
                return Err(vec![format!("`{path}` cannot be a secret or a reference")]);
            }
            if value.is_empty() && path != "metadata.namespace" {
                return Err(vec![format!("`{path}` must be a string that is not empty")]);
            }
        }
        let manifest = Manifest {
            place: self.place.clone(),
            api_version: api_version.to_owned(),
            kind: kind.to_owned(),
            object: self.manifest.clone(),
        };
        let options =
            Options { minor: self.known_minor(), namespace: namespace.to_owned(), target: "".into() };
        // If the target's version has no schema, unknown fields are left for the cluster to judge.
        manifests::resource(manifest, self.kind(), namespaced, &options, self.minor != options.minor)
    }

    /// The fields that its kind does not have, or that have the wrong type.
    pub(super) fn mistakes(&self) -> Vec<String> {
        self.converted(None, DEFAULT_NAMESPACE).err().unwrap_or_default()
    }

    /// The error for one of its mistakes, at the line of the first path that the mistake names.
    fn error(&self, mistake: &str, files: &mut HashMap<String, Lines>) -> Diagnostic {
        let mut place = self.place.clone();
        if self.is_file
            && let Some(path) = mistake.split('`').nth(1)
        {
            // Positions are needed only here, so the file is read again.
            let read =
                || Lines::from_text(&formwork_diagnostics::text::read(&self.place.file).unwrap_or_default());
            let lines = files.entry(place.file.clone()).or_insert_with(read);
            place.line = lines.object_at(place.line).map_or(place.line, |object| object.line_of(path));
        }
        let found = located(error("", format!("{self}: {mistake}")), &place, self.is_file);
        let mut unknown = remove_unknown(&mut self.manifest.clone(), self.kind(), Some(self.known_minor()));
        unknown.retain(|path| mistake.split('`').nth(1) == Some(path.to_string().as_str()));
        if unknown.is_empty() {
            return found;
        }
        found.hint(format!("to leave the field out, add the rule {}", removal_rule(&self.manifest, &unknown)))
    }

    /// Leaves out the fields that no version of Kubernetes has, as the server does with an object from Helm 3, and
    /// returns the warning about them. A hook is sent as Helm sends it, and a newer version is left to its cluster.
    fn drop_unknown_fields(&mut self) -> Option<Diagnostic> {
        if self.is_omitted
            || self.minor != self.known_minor()
            || annotations::events(&self.manifest).is_some()
        {
            return None;
        }
        let kind = self.kind();
        let paths = remove_unknown(&mut self.manifest, kind, None);
        if paths.is_empty() {
            return None;
        }
        let names: Vec<String> = paths.iter().map(ToString::to_string).collect();
        let message =
            format!("{self} is applied without `{}`, which Kubernetes does not know", names.join("`, `"));
        let hint =
            format!("correct the chart's values, or add the rule {}", removal_rule(&self.manifest, &paths));
        let found = Diagnostic::warning(ErrorCode::UnknownProperty, Path::root(), message);
        Some(located(found.hint(hint), &self.place, self.is_file))
    }

    /// A remark on a kind that looks built in, but has no type.
    fn remark(&self) -> Option<Diagnostic> {
        let message = match (self.kind(), self.kind_in_any_version(), self.meant_kind()) {
            (None, Some(known), _) if known.minors.contains(&self.known_minor()) => {
                format!("its fields are not checked: convert it to `{}`", known.api_version)
            }
            (None, None, Some(meant)) => format!("its kind is unknown: did you mean `{meant}`?"),
            _ => return None,
        };
        Some(located(warning("", format!("{self}: {message}")), &self.place, self.is_file))
    }
}

impl fmt::Display for Object {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(text(&self.manifest["kind"]))?;
        let name = self.manifest["metadata"]["name"].as_str().filter(|name| !is_marker(name));
        name.map_or(Ok(()), |name| write!(formatter, " `{name}`"))
    }
}

/// [`manifests::remove_unknown`] for a whole object. Of a custom one, only the metadata has known fields.
fn remove_unknown(manifest: &mut Json, kind: Option<&'static Kind>, minor: Option<u32>) -> Vec<Path> {
    let (path, class) = match kind {
        Some(kind) => (Path::root(), kind.class),
        None => (Path::of(["metadata"]), "meta.ObjectMeta"),
    };
    let Some(value) = path.get_mut(manifest) else { return Vec::new() };
    manifests::remove_unknown(value, &Shape::Object(class), minor, &path)
}

/// The scopes of the kinds that the CRDs among these objects define.
fn scopes(objects: &[Object]) -> Scopes {
    objects.iter().filter_map(|object| manifests::defined_scope(&object.manifest)).collect()
}

/// Gives the documents their namespaces, and applies the source's rules and the marks of other tools.
pub(super) fn prepared(
    documents: Vec<Document>,
    request: &Request<'_>,
    is_chart: bool,
    warnings: &mut Vec<Diagnostic>,
) -> Result<Vec<Document>, Vec<Diagnostic>> {
    let mut leaves = Leaves::default();
    let mut objects = Object::all(documents, request.minor, &mut leaves);
    // The checks for an empty source do not count the namespace that `createNamespace` adds.
    let rendered = objects.len();
    if request.is_set("createNamespace") {
        add_namespace(&mut objects, request).map_err(|diagnostic| vec![diagnostic])?;
    }
    let scopes = scopes(&objects);
    for object in &mut objects {
        modernize(&mut object.manifest);
        let namespaced = object.is_namespaced(&scopes);
        if let Some(metadata) = object.manifest.get_mut("metadata").and_then(Json::as_object_mut) {
            manifests::tidy(metadata, namespaced, request.namespace.unwrap_or(DEFAULT_NAMESPACE));
        }
    }
    let mistakes = rules::apply(&mut objects, request, &mut leaves);
    if !mistakes.is_empty() {
        return Err(mistakes);
    }
    if objects[..rendered].iter().all(|object| object.is_omitted) {
        let message = format!("The rules leave out every object of the source `{}`", request.label);
        return Err(vec![no_objects_error("rules", &message)]);
    }
    if is_chart {
        for object in &mut objects {
            warnings.extend(object.drop_unknown_fields());
            if let Some(kind) = object.kind() {
                manifests::zero_null_quantities(&mut object.manifest, &Shape::Object(kind.class));
            }
        }
    }
    warnings.extend(marks::apply(&mut objects, request.label, is_chart));
    if objects[..rendered].iter().all(|object| object.is_omitted) {
        let message = format!(
            "The source `{}` has only objects that `argocd.argoproj.io/hook` keeps out of a sync, such as `PostDelete` hooks",
            request.label
        );
        return Err(vec![no_objects_error("", &message)]);
    }
    if request.is_set("createNamespace") {
        share_namespace(&mut objects, request.namespace.unwrap_or_default());
    }
    // Dependencies are positions, which shift when objects are left out.
    let kept = objects.iter().enumerate().filter(|(_, object)| !object.is_omitted);
    let positions: HashMap<usize, usize> = kept.map(|(old, _)| old).zip(0..).collect();
    let document = |Object { place, is_file, manifest, mut options, .. }| {
        options.after = options.after.iter().filter_map(|old| positions.get(old).copied()).collect();
        Document { place, is_file, object: leaves.restore(manifest), options }
    };
    Ok(objects.into_iter().filter(|object| !object.is_omitted).map(document).collect())
}

/// Adds a Namespace object for `createNamespace`, unless the source has that namespace itself.
fn add_namespace(objects: &mut Vec<Object>, request: &Request<'_>) -> Result<(), Diagnostic> {
    let name =
        request.namespace.ok_or_else(|| error("createNamespace", "`createNamespace` needs a `namespace`"))?;
    if !objects.iter().any(|object| object.is_namespace(name)) {
        objects.push(Object {
            place: FileLine { file: "`createNamespace`".to_owned(), line: 1 },
            is_file: false,
            minor: request.minor,
            manifest: json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": name } }),
            options: ObjectOptions::default(),
            is_omitted: false,
            is_retained_by_rule: false,
        });
    }
    Ok(())
}

/// Lets the source's namespace be created only if it is missing.
fn share_namespace(objects: &mut [Object], name: &str) {
    for object in objects {
        if object.is_namespace(name) && annotations::events(&object.manifest).is_none() {
            object.annotate(CREATE_ANNOTATION, IF_MISSING);
            // One that exists may hold the objects of others, which would be deleted with it.
            object.options.adopt = Some(false);
        }
    }
}

/// Whether other resources of the forma may have a resource's object.
fn sharing(type_name: &str, manifest: &Json) -> Sharing {
    if type_name != NAMESPACE_TYPE || !is_created_if_missing(manifest) {
        return Sharing::None;
    }
    let name = &manifest["metadata"]["name"];
    let bare = json!({ "name": name, "annotations": { CREATE_ANNOTATION: IF_MISSING } });
    if manifest["metadata"] == bare && manifest["spec"].is_null() {
        Sharing::Bare
    } else {
        Sharing::Described
    }
}

/// Retains the objects that Helm would keep, and rejects the hooks that it would not run when installing.
pub(super) fn with_helms_annotations(mut documents: Vec<Document>) -> Result<Vec<Document>, Vec<Diagnostic>> {
    let mut mistakes = Vec::new();
    for document in &mut documents {
        let metadata = document.object.at(&Path::of(["metadata"])).unwrap_or_default();
        let object = json!({ "metadata": Leaves::default().hide(metadata) });
        if annotations::is_kept(&object) {
            document.options.retain.get_or_insert(true);
        }
        if let Some(events) = annotations::events(&object)
            && !annotations::runs_at(&object, &["-install", "-upgrade"])
        {
            let name = text(&object["metadata"]["name"]);
            let events = events.join(", ");
            let mistake = error("", format!("`{name}` is a Helm hook ({events}), and would run at once"))
                .hint("leave it out with a rule that has `omit = true`, or include the chart with `@k8s/helm.pkl`");
            mistakes.push(located(mistake, &document.place, document.is_file));
        }
    }
    if mistakes.is_empty() { Ok(documents) } else { Err(mistakes) }
}

/// Checks the documents, and turns each into a resource.
pub(super) fn resources(
    documents: Vec<Document>,
    request: &Request<'_>,
    schemas: &Schemas,
    warnings: &mut Vec<Diagnostic>,
) -> Result<Vec<Expanded>, Vec<Diagnostic>> {
    let mut leaves = Leaves::default();
    let mut objects = Object::all(documents, request.minor, &mut leaves);
    mark_autoscaled(objects.iter_mut().map(|object| &mut object.manifest).collect());
    let scopes = scopes(&objects);
    let prefix = request.text("labelPrefix").unwrap_or_default();
    let mut resources = Vec::new();
    let mut mistakes = Vec::new();
    let mut files = HashMap::new();
    let mut places = HashMap::new();
    for object in &objects {
        warnings.extend(object.remark());
        // An object of unknown scope has its namespace already, unless a CRD that is left out has said that it needs
        // none.
        let namespaced = object.is_namespaced(&scopes);
        let namespace = namespaced.and(request.namespace).unwrap_or(DEFAULT_NAMESPACE);
        let converted = object.converted(namespaced, namespace);
        let found = match converted.and_then(|found| manifests::without_repeats(found, &leaves)) {
            Ok(found) => found,
            Err(_) if mistakes.len() > Diagnostics::MOST => break,
            Err(found) => {
                mistakes.extend(found.iter().map(|mistake| object.error(mistake, &mut files)));
                continue;
            }
        };
        let [api_version, kind] = object.type_fields();
        let names = ["namespace", "name"].map(|field| text(&object.manifest["metadata"][field]));
        // Two API versions of a group name the same object, so only the group is compared.
        if let Some(first) = places.insert((group_of(api_version), kind, names), &object.place) {
            let twice = object.error(&format!("it is also declared at {first}"), &mut files);
            mistakes.push(twice.hint("remove one of the two"));
            continue;
        }
        let schema = schemas.get(found.type_name.as_str(), object.known_minor());
        let schema = schema.ok_or_else(|| vec![object.error("its type has no schema", &mut files)])?;
        let ObjectOptions { protect, retain, adopt, replace_order, .. } = object.options;
        let adopts = adopt.unwrap_or_else(|| request.is_set("adopt"));
        resources.push(Expanded {
            label: format!("{prefix}{}", found.label).as_str().into(),
            alias: object.options.alias.as_deref().map(Into::into),
            schema,
            sharing: sharing(found.type_name.as_str(), &object.manifest),
            properties: properties(object, found.properties.into_plain().unwrap_or_default(), &leaves),
            safeguards: Safeguards { protect, retain },
            import_id: if adopts { found.native_id } else { None },
            replace_order,
            ignore_changes: object
                .options
                .ignore_changes
                .iter()
                .map(|path| as_property(object, path))
                .collect(),
            after: object.options.after.clone(),
            origin: object.is_file.then(|| Origin {
                file: object.place.file.as_str().into(),
                line: object.place.line,
                summary: format!("({object})"),
            }),
        });
    }
    if mistakes.is_empty() { Ok(resources) } else { Err(mistakes) }
}

/// The properties of an object's resource, with the values of a Secret marked.
fn properties(object: &Object, mut plain: Json, leaves: &Leaves) -> Expr {
    if let Some(waits) = object.options.wait_for_ready {
        plain[WAIT_FOR_READY] = waits.into();
    }
    let properties = leaves.restore(plain);
    if !object.is_secret() {
        return properties;
    }
    // A Secret with a mistyped version or kind is a custom resource, whose values are under `extraFields`.
    let values = |manifest| changed(manifest, &SECRET_FIELDS, &secret_values);
    if object.kind().is_some() { values(properties) } else { changed(properties, &[EXTRA_FIELDS], &values) }
}

/// Marks each value by itself, so that a plan can name the keys that change.
fn secret_values(values: Expr) -> Expr {
    let Some(members) = values.members() else { return secret(values) };
    let marked = |value| match value {
        Expr::Plain(Json::Null) => Expr::Leaf(ExprLeaf::Secret(Secret::new("".into()))),
        value => secret(value),
    };
    Expr::object(members.into_iter().map(|(key, value)| (key, marked(value))).collect())
}

/// An object with some of its members changed.
fn changed(object: Expr, keys: &[&str], change: &dyn Fn(Expr) -> Expr) -> Expr {
    let Some(members) = object.members() else { return object };
    let member = |(key, value): (Arc<str>, Expr)| {
        let value = if keys.contains(&&*key) { change(value) } else { value };
        (key, value)
    };
    Expr::object(members.into_iter().map(member).collect())
}

/// A path in a manifest as one in its resource's properties.
fn as_property(object: &Object, path: &PathPattern) -> PathPattern {
    let is_extra =
        matches!(path.selectors().first(), Some(Selector::Name(name)) if !OWN_FIELDS.contains(&&**name));
    let moved = (is_extra && object.kind().is_none()).then(|| format!("{EXTRA_FIELDS}.{path}").parse().ok());
    moved.flatten().unwrap_or_else(|| path.clone())
}

/// The schemas of the types, each made on first use.
#[derive(Default)]
pub(super) struct Schemas(Mutex<HashMap<(String, u32), Arc<TypeSchema>>>);

impl Schemas {
    /// The schema of a type in a minor version; `None` if that version lacks the type.
    fn get(&self, type_name: &str, minor: u32) -> Option<Arc<TypeSchema>> {
        let mut known = self.0.lock();
        let key = (type_name.to_owned(), minor);
        if let Some(schema) = known.get(&key) {
            return Some(Arc::clone(schema));
        }
        let descriptor = schema::describe(type_name, &schema::version(minor))?;
        let names = descriptor.names.into_iter().map(|(key, name)| (key.into(), name.into()));
        let schema = Arc::new(TypeSchema {
            type_name: type_name.into(),
            schema: descriptor.schema,
            member_hints: descriptor.member_hints,
            not_secret: descriptor.not_secret,
            names: names.collect(),
        });
        known.insert(key, Arc::clone(&schema));
        Some(schema)
    }
}

/// Annotates each workload that needs it.
fn mark_autoscaled(mut manifests: Vec<&mut Json>) {
    let autoscalers: Vec<Json> = manifests
        .iter()
        .filter(|manifest| is_autoscaler(text(&manifest["apiVersion"]), text(&manifest["kind"])))
        .map(|manifest| Json::clone(manifest))
        .collect();
    for autoscaler in &autoscalers {
        for workload in &mut manifests {
            // If the workload declares a count, removing the annotation causes the update that sets the count again.
            // KEDA's autoscaler needs the annotation too: it is created only after the update that would reset the
            // count.
            let is_needed = !workload["spec"]["replicas"].is_null() || autoscaler["kind"] == "ScaledObject";
            let annotations = &workload["metadata"]["annotations"];
            if is_needed
                && ScaleTarget::from_autoscaler(autoscaler).is(workload)
                && namespace_of(workload) == namespace_of(autoscaler)
                && (annotations.is_null() || annotations.is_object())
                && annotations[AUTOSCALED_ANNOTATION].is_null()
            {
                workload["metadata"]["annotations"][AUTOSCALED_ANNOTATION] = "true".into();
            }
        }
    }
}

/// An object's namespace. An object of an unknown kind names none if it is in the default one.
fn namespace_of(manifest: &Json) -> &str {
    manifest["metadata"]["namespace"].as_str().unwrap_or(DEFAULT_NAMESPACE)
}

/// Rewrites an autoscaler of `autoscaling/v1` as the server stores it. One that keeps fields of the newer version in
/// annotations is left alone.
///
/// A custom resource's label has no version. A built-in kind has a type only in its stable version, and only
/// `HorizontalPodAutoscaler` has two of those.
fn modernize(object: &mut Json) {
    let mut annotations = object["metadata"]["annotations"].as_object().into_iter().flatten();
    if object["apiVersion"] != "autoscaling/v1"
        || object["kind"] != "HorizontalPodAutoscaler"
        || annotations.any(|(key, _)| key.starts_with("autoscaling.alpha.kubernetes.io/"))
    {
        return;
    }
    object["apiVersion"] = "autoscaling/v2".into();
    if let Some(spec) = object.get_mut("spec").and_then(Json::as_object_mut)
        && let Some(percentage) =
            spec.shift_remove("targetCPUUtilizationPercentage").filter(|value| !value.is_null())
    {
        let target = json!({ "type": "Utilization", "averageUtilization": percentage });
        let metric = json!({ "type": "Resource", "resource": { "name": "cpu", "target": target } });
        spec.insert("metrics".to_owned(), json!([metric]));
    }
}
