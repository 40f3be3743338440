//! Turns the renderings of a chart into the objects to declare, by Helm's conventions. No I/O.
//!
//! Formwork adds up to three resources: the two phases, and a Secret that keeps the generated values, which differ at
//! each rendering, such as random passwords.

use super::annotations::{DISPOSABLE, RUNNING, events, is_kept, runs_at, runs_only_at_rollback};
use super::derived;
use super::generated_values::copies::{Copies, Source};
use super::generated_values::find::{Field, ReleaseContext, blanked, differences, entries};
use super::generated_values::settle::{HELD, Held};
use super::generated_values::{
    DRAWN, DRAWN_PATTERNS, Entry, INDEX, JSON_MEMBER, SECRET_TYPE, WATCH, digest_of_patterns, request_names,
    secret_name,
};
use super::inspections::Inspection;
use super::phase::{self, Spec, Stage, described};
use super::render_context::{Address, Derivation, Digests, Outcome, RenderContext};
use crate::manifests::{FileLine, Manifest};
use crate::object::{SECRET_FIELDS, text};
use crate::schema::DECODED_DATA;
use crate::sources::leaves::Leaves;
use crate::sources::{Document, ObjectOptions, UNINSTALL};
use formwork_core_model::{
    Expr, ExprLeaf, Json, Path, PathPattern, Ref, RefPath, RefTarget, Secret, StackKey, Visibility,
    canonical_bytes, sha256_hex,
};
use serde::Deserialize;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// The most generated fields of one chart.
const MAX_GENERATED: usize = 500;
/// Names the values that a chart copies from outside its release, so that plans and reviews show them.
const COPIES_ANNOTATION: &str = "helm.formwork/copies";

/// The treatment of a chart's `crds/` directory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Crds {
    /// Missing ones are created, and none is changed.
    #[default]
    Create,
    /// They are also updated.
    Update,
    /// They are left out.
    Skip,
}

/// A release's settings.
#[derive(Default)]
pub(super) struct Release {
    /// Its name.
    pub(super) name: String,
    /// Its namespace.
    pub(super) namespace: String,
    /// The stack of its resources, and the text before their labels.
    pub(super) stack: String,
    pub(super) label_prefix: String,
    /// The chart's name and version.
    pub(super) chart: String,
    /// The treatment of `crds/`.
    pub(super) crds: Crds,
    /// How long each hook may take.
    pub(super) timeout_seconds: u64,
    /// Whether a release of Helm with the same name is taken over.
    pub(super) takes_over: bool,
    /// The upgrade hooks run again when this changes.
    pub(super) rerun: String,
    /// The requests to regenerate values, by the names of objects.
    pub(super) regenerate: BTreeMap<String, String>,
    /// A digest of the chart's values.
    pub(super) values: String,
    pub(super) render_context: RenderContext,
}

/// The output of Helm, without the hooks that never run.
#[derive(Default)]
pub(super) struct Renderings {
    /// The objects in `crds/`.
    pub(super) definitions: Vec<Manifest>,
    /// The other objects.
    pub(super) objects: Vec<Manifest>,
    /// Their generated fields.
    pub(super) fields: Vec<Field>,
    /// The same objects from a rendering with placeholders for the secret values, if there are any.
    pub(super) placeholder: Option<Vec<Json>>,
    /// A field that is made from looked-up values in a way that the plugin cannot repeat.
    pub(super) untraced: Option<Inspection>,
    /// The objects as they are rendered without chance, unless they are the same.
    pub(super) expected: Option<Vec<Json>>,
    /// If the chart needs real values: how it depends on them, and a digest of everything else that it depends on.
    pub(super) derivation: Option<Derivation>,
    pub(super) inputs: String,
}

/// The objects of a release.
///
/// # Errors
/// The chart generates something that cannot be kept from one plan to the next.
pub(super) fn declare(
    release: &Release,
    renderings: &Renderings,
) -> Result<(Vec<Document>, Outcome), String> {
    let plain: Vec<Json> = renderings.objects.iter().map(|manifest| manifest.object.clone()).collect();
    let fields = renderings.fields.as_slice();
    // Without their generated fields, the objects are the same at each rendering.
    let stable = blanked(&plain, fields);
    let mut objects: Vec<Document> =
        renderings.objects.iter().map(|manifest| document_of(manifest, is_kept(&manifest.object))).collect();
    check_keepable(fields, &renderings.objects)?;
    let mut digests = digests_of(release, &stable, renderings);
    let values: Vec<String> = fields.iter().map(|field| field.value(&plain).unwrap_or_default()).collect();
    let mut addresses: Vec<Address> = plain.iter().map(Address::from_object).collect();
    for address in addresses.iter_mut().filter(|address| address.namespace.is_empty()) {
        address.namespace.clone_from(&release.namespace);
    }
    addresses
        .extend(renderings.definitions.iter().map(|definition| Address::from_object(&definition.object)));
    let entries = entries_of(release, &digests, renderings, &values, &stable, &addresses)?;
    digests.patterns = digest_of_patterns(&entries);
    for (at, field) in fields.iter().enumerate() {
        let keeps_edit = match &renderings.derivation {
            Some(derivation) => derivation.places[at].keeps_edit,
            None => release.render_context.keeps_edit(&plain[field.object], &field.path),
        };
        if keeps_edit && let [member, key] = &entries[at].path[..] {
            let path = format!("{member}[\"{key}\"]");
            objects[field.object].options.ignore_changes.extend(path.parse::<PathPattern>());
        }
    }
    let generated = refer_to_generated(release, &entries, fields, &values, &stable, &mut objects);
    if let Some(placeholder) = &renderings.placeholder {
        mark_derived_secrets(&stable, &blanked(placeholder, fields), &mut objects)?;
    }

    // A takeover from Helm is checked against the objects that are not hooks.
    let names: Vec<String> = plain.iter().filter(|object| events(object).is_none()).map(described).collect();
    if release.crds != Crds::Skip {
        for definition in &renderings.definitions {
            // As with Helm, a CRD from `crds/` outlives its release.
            let mut document = document_of(definition, true);
            if release.crds == Crds::Create {
                document.options.ignore_changes.extend("*".parse::<PathPattern>().ok());
            }
            objects.push(document);
        }
    }
    // An empty release is an error, since its plan would delete all the objects that it had.
    if objects.is_empty() {
        return Err(format!("it has no objects with these values; to delete those that it had, {UNINSTALL}"));
    }
    objects.extend([
        phase(release, Stage::Before, &digests, names, plain.is_empty()),
        phase(release, Stage::After, &digests, Vec::new(), false),
    ]);
    objects.extend(generated);
    Ok((objects, Outcome { digests, objects: addresses, entries, ..Outcome::default() }))
}

/// The digests of a rendering, except that of its entries. `stable` are its objects without their generated fields.
fn digests_of(release: &Release, stable: &[Json], renderings: &Renderings) -> Digests {
    let digest = |value: Json| sha256_hex(&canonical_bytes(&value));
    // Releases that were installed without their rollback hooks must keep their revisions.
    let applied: Vec<&Json> = stable.iter().filter(|object| !runs_only_at_rollback(object)).collect();
    let rendered = digest(json!([applied, release.rerun, release.regenerate]));
    let patterns = match renderings.derivation {
        Some(_) => json!(renderings.inputs),
        None => renderings.fields.iter().map(|field| json!(field.pattern)).collect(),
    };
    let upgrades = release.render_context.upgrades;
    let fingerprint = digest(json!([rendered, patterns, release.chart, release.values, upgrades]));
    let revision = if upgrades > 0 { fingerprint.clone() } else { rendered.clone() };
    let chart = release.chart.clone();
    Digests { fingerprint, chart, revision, patterns: String::new(), objects: rendered }
}

/// The document of a rendered object. One that `stays` outlives its release, and is adopted if it exists, as after an
/// earlier installation.
fn document_of(manifest: &Manifest, stays: bool) -> Document {
    let mut document = Document::rendered(manifest.clone());
    document.options.retain = stays.then_some(true);
    document.options.adopt = stays.then_some(true);
    document
}

/// Names the first hook that may hold data and that a rule protects. Its phase would delete it despite the protection.
pub(super) fn protected_hook(documents: &[Document]) -> Option<String> {
    let protected = documents.iter().filter(|document| document.options.protect == Some(true));
    let is_exposed = |object: &Json| {
        let kind = text(&object["kind"]);
        runs_at(object, &RUNNING) && !DISPOSABLE.contains(&kind) && kind != "CustomResourceDefinition"
    };
    protected
        .map(|document| Leaves::default().hide(document.object.clone()))
        .find(is_exposed)
        .map(|object| described(&object))
}

/// Moves the hooks into their phases, and orders the other objects between those.
pub(super) fn gather_hooks(documents: Vec<Document>) -> Vec<Document> {
    // Secrets and references are replaced by markers while the objects are handled as plain JSON.
    let mut leaves = Leaves::default();
    let split = |mut document: Document| (leaves.hide(std::mem::take(&mut document.object)), document);
    let (hooks, mut rest): (Vec<_>, Vec<_>) =
        documents.into_iter().map(split).partition(|(object, _)| runs_at(object, &RUNNING));
    let position = |stage: Stage| {
        rest.iter()
            .position(|(object, _)| phase::is_declared(object) && object["spec"]["stage"] == json!(stage))
    };
    let before = position(Stage::Before);
    let after = position(Stage::After);
    let count = rest.len();
    // The objects wait for the first phase only if it has hooks.
    let first = if hooks.iter().any(|(hook, _)| Stage::Before.holds(hook)) { before } else { None };
    let reader = rest.iter().position(|(_, document)| document.options.reads_others);
    for (at, (object, document)) in rest.iter_mut().enumerate() {
        let stage = [(before, Stage::Before), (after, Stage::After)]
            .into_iter()
            .find(|(index, _)| *index == Some(at));
        let mut secrets = Vec::new();
        if let (Some((_, stage)), Some(spec)) = (stage, object.get_mut("spec").and_then(Json::as_object_mut))
        {
            let own: Vec<&Json> =
                hooks.iter().map(|(hook, _)| hook).filter(|hook| stage.holds(hook)).collect();
            secrets = secret_paths(&own);
            // Without hooks, a new revision has nothing to run, and must not cause an update of the phase.
            if own.is_empty() {
                spec.shift_remove("revision");
            } else {
                spec.insert("hooks".to_owned(), json!(own));
            }
        }
        // The hooks may need these.
        let is_needed = object["kind"] == "Namespace" || object["kind"] == "CustomResourceDefinition";
        // The last phase depends on everything else. The other objects depend on the first phase.
        if Some(at) == after {
            document.options.after = (0..count).filter(|other| *other != at).collect();
        } else if !is_needed && object["type"] != SECRET_TYPE {
            document.options.after.extend(first.filter(|first| *first != at));
            document.options.after.extend(reader);
        }
        document.object = leaves.restore(object.take());
        for path in &secrets {
            document.object.replace_plain(path, secret);
        }
    }
    rest.into_iter().map(|(_, document)| document).collect()
}

/// The paths in a phase of the values of those hooks that are Secrets.
fn secret_paths(hooks: &[&Json]) -> Vec<Path> {
    let mut paths = Vec::new();
    for (at, hook) in hooks.iter().enumerate().filter(|(_, hook)| hook["kind"] == "Secret") {
        for field in SECRET_FIELDS {
            let values = Path::of(["spec", "hooks"]).index(at).key(field);
            paths.extend(
                hook[field].as_object().into_iter().flatten().map(|(key, _)| values.key(key.as_str())),
            );
        }
    }
    paths
}

/// A document for an object that Formwork adds to the release.
fn added_document(release: &Release, object: Expr) -> Document {
    let place = FileLine { file: format!("the release {}", release.name), line: 1 };
    Document { place, is_file: false, object, options: ObjectOptions::default() }
}

/// Marks a value as secret.
fn secret(value: Json) -> ExprLeaf {
    ExprLeaf::Secret(Secret::new(value))
}

/// A phase that is still without its hooks. `names` are the objects that a takeover is checked against.
fn phase(
    release: &Release,
    stage: Stage,
    digests: &Digests,
    names: Vec<String>,
    only_definitions: bool,
) -> Document {
    let spec = Spec {
        release: release.name.clone(),
        stage,
        chart: release.chart.clone(),
        timeout_seconds: release.timeout_seconds,
        take_over: release.takes_over.then_some(names),
        only_definitions,
        revision: digests.revision.clone(),
        rendering: if stage == Stage::Before {
            release.render_context.record(&digests.fingerprint)
        } else {
            String::new()
        },
        hooks: Vec::new(),
    };
    let mut manifest = Expr::from(json!({
        "apiVersion": phase::API_VERSION,
        "kind": phase::KIND,
        "metadata": {"name": stage.name(&release.name), "namespace": release.namespace},
        "spec": spec,
    }));
    // These are secret, since they have digests of rendered values that include passwords.
    for member in ["revision", "rendering"] {
        manifest.replace_plain(&Path::of(["spec", member]), secret);
    }
    let mut document = added_document(release, manifest);
    document.options.ignore_changes.extend("spec.takeOver".parse::<PathPattern>());
    document
}

/// Whether a field can be a reference. A whole object, a top-level field other than `data`, and the name of a resource cannot.
pub(super) fn is_referable(object: &Json, path: &Path) -> bool {
    let identifying = [["metadata", "name"], ["metadata", "namespace"]].map(Path::of);
    let is_too_broad = path.segments().len() < 2 && *path != Path::of(["data"]);
    !is_too_broad && (!identifying.contains(path) || events(object).is_some())
}

/// Rejects the generated fields that no reference can stand for.
fn check_keepable(fields: &[Field], objects: &[Manifest]) -> Result<(), String> {
    if fields.len() > MAX_GENERATED {
        return Err(format!("the chart generates more than {MAX_GENERATED} values"));
    }
    for Field { object, path, .. } in fields {
        let Manifest { place, object, .. } = &objects[*object];
        if !is_referable(object, path) {
            let part = if path.is_root() { "an object".to_owned() } else { format!("`{path}`") };
            let template = &place.file;
            return Err(format!(
                "{part} in {template} is different at each rendering: set it in the chart's `values`"
            ));
        }
    }
    Ok(())
}

/// The entries of the generated fields, whose `values` are those of one rendering.
fn entries_of(
    release: &Release,
    digests: &Digests,
    renderings: &Renderings,
    values: &[String],
    stable: &[Json],
    addresses: &[Address],
) -> Result<Vec<Entry>, String> {
    let Release { namespace, regenerate, render_context, .. } = release;
    let templates: Vec<&str> =
        renderings.objects.iter().map(|manifest| manifest.place.file.as_str()).collect();
    let has_upgrade_hooks =
        renderings.objects.iter().any(|manifest| runs_at(&manifest.object, &["-upgrade"]));
    let context = ReleaseContext {
        objects: stable,
        addresses,
        templates: &templates,
        namespace,
        regenerate,
        revision: has_upgrade_hooks.then_some(digests.revision.as_str()),
        sources: render_context.sources().map(|source| (source.placeholder(), source)).collect(),
        fingerprint: &digests.fingerprint,
    };
    let mut entries = entries(&renderings.fields, values, &context);
    if let Some(derivation) = &renderings.derivation {
        let watch = Copies::new(&digests.fingerprint, derivation.sources.clone(), addresses);
        derived::complete(&mut entries, values, render_context, &watch);
    }
    let is_known =
        |name: &String| entries.iter().any(|entry| request_names(&entry.name, &entry.path).contains(name));
    match regenerate.keys().find(|name| !is_known(name)) {
        Some(name) => Err(format!(
            "`regenerate` names `{name}`, but no object or key of that name has a generated value"
        )),
        None => Ok(entries),
    }
}

/// Replaces each generated field with a reference, and returns the Secret that they refer to.
fn refer_to_generated(
    release: &Release,
    entries: &[Entry],
    fields: &[Field],
    values: &[String],
    stable: &[Json],
    objects: &mut [Document],
) -> Option<Document> {
    if entries.is_empty() {
        return None;
    }
    let namespace = &release.namespace;
    let name = secret_name(&release.name);
    let to = RefTarget::Resource {
        stack: Some(StackKey::new("".into(), release.stack.as_str())),
        type_name: Some("K8S::Core::Secret".into()),
        label: format!("{}{namespace}/{name}", release.label_prefix).as_str().into(),
    };
    // The values that this rendering has generated, and their patterns. The plugin chooses between these and the
    // stored values.
    let held = Held::from_objects(stable).into_text();
    let mut drawn = BTreeMap::from([(HELD, held.as_str())]);
    let mut patterns = BTreeMap::new();
    for ((field, value), entry) in fields.iter().zip(values).zip(entries) {
        let key = entry.key.as_str();
        let path = RefPath::Property(Path::of([DECODED_DATA, key]));
        let json = field.is_json.then(|| Path::of([JSON_MEMBER]));
        let reference = Ref { to: to.clone(), path, json, visibility: Visibility::Opaque };
        objects[field.object].object.replace_plain(&field.path, |_| ExprLeaf::Ref(reference));
        drawn.insert(key, value.as_str());
        patterns.insert(key, &field.pattern);
    }
    // Plans show these keys, so they must not depend on the patterns, which may have secrets.
    let mut needs: Vec<Json> = entries.iter().map(|entry| json!([entry.key, entry.requests])).collect();
    let RenderContext { upgrades, derivation, real, .. } = &release.render_context;
    if derivation.is_some() {
        drawn.insert(WATCH, WATCH);
        // A repetition knows the keys of the entries, but not their groups.
        needs = entries.iter().map(|entry| json!(entry.key)).collect();
        needs.push(json!([upgrades, release.regenerate]));
    } else if entries.iter().any(Entry::is_mixed) {
        // Each revision may add a random value to those that it copies. Otherwise the keys stay, as a rollback needs.
        let counts: Vec<usize> = entries.iter().map(|entry| entry.sources().len()).collect();
        needs.push(json!([upgrades, counts]));
    }
    let needs = sha256_hex(json!(needs).to_string().as_bytes());
    let [drawn_key, patterns_key] = [DRAWN, DRAWN_PATTERNS].map(|start| format!("{start}{}", &needs[..8]));
    let mut metadata = json!({"name": name, "namespace": namespace});
    let copied: BTreeSet<String> =
        entries.iter().flat_map(Entry::foreign_sources).map(Source::shown).collect();
    if !copied.is_empty() {
        metadata["annotations"][COPIES_ANNOTATION] = Vec::from_iter(copied).join(", ").into();
    }
    let mut manifest = Expr::from(json!({
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": metadata,
        "type": SECRET_TYPE,
        "stringData": {
            INDEX: json!(entries).to_string(),
            &drawn_key: json!(drawn).to_string(),
            &patterns_key: json!(patterns).to_string(),
        },
    }));
    // A repetition without the real values has nothing valid to send.
    let is_repeated = derivation.is_some() && real.is_empty();
    let index = |value| if is_repeated { ExprLeaf::KeepPrevious } else { secret(value) };
    manifest.replace_plain(&Path::of(["stringData", INDEX]), index);
    for key in [&drawn_key, &patterns_key] {
        let valid = |value: Json| if is_repeated { "{}".into() } else { value };
        let once = |value| ExprLeaf::Once(Box::new(Expr::Leaf(secret(valid(value)))));
        manifest.replace_plain(&Path::of(["stringData", key]), once);
    }
    let mut document = added_document(release, manifest);
    document.options.reads_others = entries.iter().any(|entry| entry.copies.is_some());
    Some(document)
}

/// Makes a secret of each value that changes with the secret values. Both renderings are without their generated
/// fields.
fn mark_derived_secrets(
    stable: &[Json],
    placeholder: &[Json],
    objects: &mut [Document],
) -> Result<(), String> {
    if placeholder.len() != stable.len() {
        return Err(
            "a secret in `values` decides which objects there are, so it cannot be kept secret".to_owned()
        );
    }
    for (at, path) in differences(stable, placeholder) {
        let is_name = [["metadata", "name"], ["metadata", "namespace"]].map(Path::of).contains(&path);
        if is_name || path.is_root() {
            return Err(format!(
                "a secret in `values` names a {} in {}, so it cannot be kept secret",
                text(&stable[at]["kind"]),
                objects[at].place.file
            ));
        }
        objects[at].object.replace_plain(&path, secret);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn arranged(render: impl Fn(&str) -> String, placeholder: bool) -> Result<Vec<Document>, String> {
        let read = |seed: &str| crate::manifests::read("t.yaml", &render(seed)).unwrap();
        let plain =
            |seed: &str| -> Vec<Json> { read(seed).into_iter().map(|manifest| manifest.object).collect() };
        let renderings = Renderings {
            objects: read("first1"),
            fields: if placeholder { Vec::new() } else { Field::all(&plain("zzzzzz"), &plain("kkkkkk")) },
            placeholder: placeholder.then(|| plain("other2")),
            ..Renderings::default()
        };
        let release = Release { name: "r".to_owned(), namespace: "shop".to_owned(), ..Release::default() };
        declare(&release, &renderings).map(|(documents, _)| gather_hooks(documents))
    }

    fn leaves(object: &Document) -> Vec<String> {
        let mut found = Vec::new();
        object.object.for_each_leaf(&mut |path, leaf| {
            found.push(format!("{path} {}", if matches!(leaf, ExprLeaf::Ref(_)) { "ref" } else { "secret" }));
        });
        found
    }

    fn chart(seed: &str) -> String {
        format!(
            "{{apiVersion: v1, kind: ConfigMap, metadata: {{name: a}}, data: {{url: 'x:{seed}@h', b: c}}}}\n---\n\
             {{apiVersion: v1, kind: Secret, stringData: {{p: {seed}, q: fixed}},\n\
               metadata: {{name: b, annotations: {{helm.sh/hook: pre-install}}}}}}\n"
        )
    }

    #[test]
    fn generated_values_become_references_also_in_hooks() {
        let objects = arranged(chart, false).unwrap();
        let hook = "spec.hooks[0].stringData";
        assert_eq!(
            leaves(&objects[1]),
            ["spec.revision secret".to_owned(), format!("{hook}.p ref"), format!("{hook}.q secret")]
        );
        assert_eq!(leaves(&objects[0]), ["data.url ref"]);
        let after: Vec<&[usize]> = objects.iter().map(|document| document.options.after.as_slice()).collect();
        assert_eq!(after, [&[1][..], &[], &[0, 1, 3], &[]]);
        let shown: Vec<&Expr> = objects.iter().map(|document| &document.object).collect();
        assert!(!format!("{shown:?}").contains("first1"));
    }

    #[test]
    fn everything_that_follows_a_secret_value_is_secret() {
        let objects = arranged(chart, true).unwrap();
        assert_eq!((leaves(&objects[0]), objects.len()), (vec!["data.url secret".to_owned()], 3));
    }

    #[test]
    fn a_random_name_is_rejected() {
        let named = |seed: &str| format!("{{apiVersion: v1, kind: Pod, metadata: {{name: {seed}}}}}");
        let Err(error) = arranged(named, false) else { panic!("it was accepted") };
        assert!(error.starts_with("`metadata.name` in t.yaml is different at each rendering"), "{error}");
    }
}
