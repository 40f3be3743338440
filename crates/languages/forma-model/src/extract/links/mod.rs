//! Turns the literal declarations of existing objects into declarations that refer to each other. Extracts, and the
//! imports of Terraform states and Kubernetes manifests, all find their references here.
//!
//! A value that equals the id, ARN, name or an output of another object becomes a reference to it, and a long generated
//! value inside a string is embedded. A dependency that no reference implies is listed in [`DEPENDS_ON`]. Secrets become
//! references or placeholders; one inside a string is embedded if the text around it is harmless.

mod candidates;
mod documents;
pub mod frames;
mod identifiers;
mod order;
mod resources;
mod sql;
mod stated;
#[cfg(test)]
mod tests;

use super::{Observed, ObservedLeaf, ObservedPart};
use crate::references::path as parsed;
use candidates::{Candidate, Candidates, NATIVE_ID, ValueUse};
use formwork_core_model::{
    Json, Label, NativeId, Path, ProjectId, Ref, RefPath, RefTarget, Secret, Segment, StackKey, TypeName,
    Visibility,
};
use order::ReferenceGraph;
pub use resources::{Imports, LinkContext, Outline, link_resources};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The property of a bridged type that lists the references which only order it.
pub const DEPENDS_ON: &str = "depends_on";

/// An existing object, with the literal values that would declare it.
#[derive(Debug)]
pub struct Linkable {
    /// Its label.
    pub label: Label,
    /// Its type.
    pub type_name: TypeName,
    /// Its settable properties.
    pub declaration: Secret<Json>,
    /// The secrets in the declaration.
    pub secret_paths: Vec<Path>,
    /// All its properties that are not secret, outputs included.
    pub properties: Json,
    /// Its top-level properties that are secret strings, by name.
    pub secrets: Vec<(String, Secret<String>)>,
    /// The words of its secrets that are known to be public, such as a host that its configuration spells out.
    pub public_words: BTreeSet<String>,
    /// The resources that it depends on, each as the positions of its objects. `None` if that is not known: then only
    /// values that are unlikely to match by chance become references.
    pub dependencies: Option<Vec<Vec<usize>>>,
    /// Its place, and the source of its values.
    pub origin: Origin,
}

impl Linkable {
    /// Whether a provider has told its declaration apart from its outputs.
    fn is_declared_by_provider(&self) -> bool {
        self.origin.read.is_none()
    }
}

/// The place and source of an object. The default is one in the linker's stack, which its provider has declared.
#[derive(Debug, Default)]
pub struct Origin {
    stack: Option<Arc<str>>,
    target: String,
    read: Option<PluginRead>,
    /// Whether no reference can name it: it is not written, or shares its label.
    is_unreachable: bool,
}

/// The schema's facts about an object whose declaration may have outputs too.
#[derive(Debug)]
struct PluginRead {
    native_id: Option<NativeId>,
    /// The top-level properties that a user sets.
    settable: Vec<String>,
    /// The properties that its `res` has.
    offered: Vec<String>,
}

/// Finds the references between objects.
#[derive(Debug)]
pub struct Linker<'a> {
    objects: &'a [Linkable],
    stack: StackKey,
    candidates: Candidates<'a>,
    order: ReferenceGraph,
    /// The placeholders, each with its object and the objects whose secrets it contains.
    placeholders: Vec<(usize, Path, Vec<usize>)>,
    unfollowed: Vec<Unfollowed>,
    /// The comments on links that cannot be written, each with its object.
    notes: BTreeSet<(usize, String)>,
}

/// A placeholder for a secret that may be made from the secret of another object, and will not change with it.
#[derive(Debug, PartialEq, Eq)]
pub struct Unfollowed {
    /// The position of the object that has it.
    pub object: usize,
    /// Its place in the declaration.
    pub path: Path,
    /// The other object.
    pub source: Label,
}

/// The object whose values are being linked.
struct Referrer<'s> {
    /// `None` for an output, which nothing refers to.
    position: Option<usize>,
    dependencies: Option<&'s BTreeSet<usize>>,
    secret_paths: &'s [Path],
}

impl<'a> Linker<'a> {
    /// Indexes the values by which these objects can be referred to.
    pub fn new(objects: &'a [Linkable], project: &ProjectId, stack: &str) -> Self {
        let stack = StackKey::new(project.clone(), stack);
        Self {
            objects,
            stack,
            candidates: Candidates::new(objects),
            order: ReferenceGraph::new(objects.len()),
            placeholders: Vec::new(),
            unfollowed: Vec::new(),
            notes: BTreeSet::new(),
        }
    }

    /// The declaration of each object. They contain no secret, and their references form no cycle.
    pub fn declarations(&mut self) -> Vec<Observed> {
        let objects = self.objects;
        let mut linked = Vec::with_capacity(objects.len());
        for (position, object) in objects.iter().enumerate() {
            let dependencies =
                object.dependencies.as_ref().map(|groups| groups.concat().into_iter().collect());
            let referrer = Referrer {
                position: Some(position),
                dependencies: dependencies.as_ref(),
                secret_paths: &object.secret_paths,
            };
            linked.push(self.value(&referrer, object.declaration.expose(), &mut Path::root()));
        }
        // This must precede `complete`, after which every dependency is reachable.
        self.find_unfollowed();
        // List the dependencies that no reference implies.
        for (position, rest) in self.order.complete(objects) {
            let whole = |on| Observed::Leaf(ObservedLeaf::Reference { to: self.object(on), gave: None });
            let references: Vec<Observed> = rest.into_iter().map(whole).collect();
            if !references.is_empty()
                && let Some(members) = linked[position].members()
            {
                let depends_on = (DEPENDS_ON.into(), Observed::array(references));
                linked[position] = Observed::object(members.into_iter().chain([depends_on]).collect());
            }
        }
        linked
    }

    /// The placeholders in the [`declarations`](Self::declarations) that should perhaps be references.
    pub fn unfollowed(&self) -> &[Unfollowed] {
        &self.unfollowed
    }

    /// Finds the placeholders that may derive from another object's secret: they contain it, or their object depends
    /// on one that generates a secret, and no reference explains why. In that case the secret may be encoded.
    fn find_unfollowed(&mut self) {
        for (object, path, contained) in std::mem::take(&mut self.placeholders) {
            let mut reached = BTreeSet::new();
            self.order.reach(object, &mut reached);
            let mut dependencies = self.objects[object].dependencies.iter().flatten().flatten();
            let source = contained.first().or_else(|| {
                dependencies.find(|on| !reached.contains(*on) && self.candidates.generates_secret(**on))
            });
            let source = source.map(|on| self.objects[*on].label.clone());
            self.unfollowed.extend(source.map(|source| Unfollowed { object, path, source }));
        }
    }

    /// The value of an output, with references to the objects.
    pub fn output(&mut self, name: &str, value: &Json) -> Observed {
        let all = (0..self.objects.len()).collect();
        let referrer = Referrer { position: None, dependencies: Some(&all), secret_paths: &[] };
        self.value(&referrer, value, &mut Path::of([name]))
    }

    /// Links each scalar in a value, at any depth.
    fn value(&mut self, referrer: &Referrer<'_>, value: &Json, path: &mut Path) -> Observed {
        let mut child = |segment, value| {
            path.push(segment);
            let linked = self.value(referrer, value, path);
            path.pop();
            linked
        };
        match value {
            Json::Null => Observed::Plain(Json::Null),
            Json::Array(items) => Observed::array(
                items.iter().enumerate().map(|(index, item)| child(Segment::Index(index), item)).collect(),
            ),
            Json::Object(members) => Observed::object(
                (members.iter())
                    .map(|(key, member)| {
                        (key.as_str().into(), child(Segment::Key(key.as_str().into()), member))
                    })
                    .collect(),
            ),
            scalar => self.scalar(referrer, scalar, path),
        }
    }

    /// Converts a scalar to the first that applies: a reference, a string with references, a placeholder for a secret,
    /// or the literal.
    fn scalar(&mut self, referrer: &Referrer<'_>, value: &Json, path: &Path) -> Observed {
        let text = value.as_str().unwrap_or_default();
        let contained = referrer.dependencies.map_or_default(|among| self.candidates.secrets_in(text, among));
        let is_secret =
            !contained.is_empty() || referrer.secret_paths.iter().any(|secret| secret.contains(path));
        let place = ValueUse { user: referrer.position, among: referrer.dependencies, path };
        if let Some(found) = self
            .candidates
            .equal(text, &place)
            .filter(|candidate| self.try_add_reference(referrer, candidate))
        {
            self.log_link(referrer, path, &found, "equals");
            return self.whole(&found, (!is_secret).then_some(value));
        }
        if is_secret {
            return self.around_secrets(referrer, text, &place, &contained).unwrap_or_else(|| {
                let sources = contained.iter().map(|candidate| candidate.object).collect();
                self.placeholders.extend(referrer.position.map(|object| (object, path.clone(), sources)));
                Observed::Leaf(ObservedLeaf::Secret)
            });
        }
        // The string is public, so there are no secrets to embed.
        let found = self.candidates.within(text, &place, &[]);
        let parts = self.embedded(referrer, text, path, found);
        parts.map_or_else(
            || Observed::Plain(value.clone()),
            |parts| Observed::Leaf(ObservedLeaf::Template { parts, gave: Some(text.into()) }),
        )
    }

    /// A string with references to the secrets that it contains, unless its other parts may be secrets of their own.
    fn around_secrets(
        &mut self,
        referrer: &Referrer<'_>,
        text: &str,
        place: &ValueUse<'_>,
        secrets: &[Candidate<'a>],
    ) -> Option<Observed> {
        let found = self.candidates.within(text, place, secrets);
        if !found.iter().any(|(_, candidate)| candidate.is_secret) {
            return None;
        }
        // Cut out the references, and judge the text that would be written around them.
        let mut frame = text.to_owned();
        for (start, candidate) in found.iter().rev() {
            frame.replace_range(*start..start + candidate.value.len(), frames::HOLE.encode_utf8(&mut [0; 4]));
        }
        let public = referrer.position.map(|position| &self.objects[position].public_words);
        let is_safe = !text.contains(frames::HOLE)
            && frames::is_harmless(&frame, |word| public.is_some_and(|words| words.contains(word)))
            && !self.candidates.has_any_secret(&frame)
            && found.iter().all(|(_, candidate)| self.try_add_reference(referrer, candidate));
        let parts = if is_safe { self.embedded(referrer, text, place.path, found)? } else { return None };
        Some(Observed::Leaf(ObservedLeaf::Template { parts, gave: None }))
    }

    /// Splits `text` into literals and references to the candidates `within` it; `None` if no reference is allowed.
    fn embedded(
        &mut self,
        referrer: &Referrer<'_>,
        text: &str,
        path: &Path,
        within: Vec<(usize, Candidate<'a>)>,
    ) -> Option<Vec<ObservedPart>> {
        let mut parts = Vec::new();
        let mut done = 0;
        for (start, found) in within {
            if self.try_add_reference(referrer, &found) {
                self.log_link(referrer, path, &found, "contains");
                if start > done {
                    parts.push(ObservedPart::Text(text[done..start].into()));
                }
                parts.push(ObservedPart::Reference(self.reference(&found)));
                done = start + found.value.len();
            }
        }
        if parts.is_empty() {
            return None;
        }
        if done < text.len() {
            parts.push(ObservedPart::Text(text[done..].into()));
        }
        Some(parts)
    }

    /// Logs the evidence for a reference.
    fn log_link(&self, referrer: &Referrer<'_>, path: &Path, to: &Candidate<'_>, relation: &str) {
        tracing::debug!(
            target: "formwork::inference",
            resource = referrer.position.map(|position| self.objects[position].label.as_str()),
            path = path.to_string(),
            to = self.objects[to.object].label.as_str(),
            property = to.key,
            "an imported value {relation} another object's property"
        );
    }

    /// Records a reference and returns `true`, unless it would close a cycle or put a secret into an output.
    fn try_add_reference(&mut self, referrer: &Referrer<'_>, to: &Candidate<'_>) -> bool {
        referrer.position.map_or(!to.is_secret, |from| self.try_order(from, to.object))
    }

    /// Orders an object after another and returns `true`, or notes that this would close a cycle.
    fn try_order(&mut self, from: usize, to: usize) -> bool {
        let is_added = self.order.add(from, to);
        if !is_added {
            let label = &self.objects[to].label;
            let note = format!(
                "It and `{label}` need each other. To create them elsewhere, apply this without its use of `{label}`, then with it."
            );
            self.notes.insert((from, note));
        }
        is_added
    }

    /// Notes that an object needs something that the code does not create.
    fn note_missing(&mut self, user: usize, name: &str) {
        self.notes.insert((user, format!("It needs `{name}`, which is not part of this extract.")));
    }

    /// A value that is a single reference. `gave` is its resolved value, which is dropped if it is secret.
    fn whole(&self, to: &Candidate<'_>, gave: Option<&Json>) -> Observed {
        let gave = if to.is_secret { None } else { gave.cloned() };
        Observed::Leaf(ObservedLeaf::Reference { to: self.reference(to), gave })
    }

    /// A reference to a candidate's property.
    fn reference(&self, to: &Candidate<'_>) -> Ref {
        let visibility = if to.is_secret { Visibility::Opaque } else { Visibility::Clear };
        let path =
            if to.key == NATIVE_ID { RefPath::NativeId } else { RefPath::Property(Path::of([to.key])) };
        Ref { path, visibility, ..self.object(to.object) }
    }

    /// A reference to an object itself.
    fn object(&self, position: usize) -> Ref {
        let Linkable { label, type_name, origin, .. } = &self.objects[position];
        let name = Arc::clone(origin.stack.as_ref().unwrap_or(&self.stack.name));
        let stack = Some(StackKey { project: self.stack.project.clone(), name });
        let type_name = Some(type_name.clone());
        Ref {
            to: RefTarget::Resource { stack, type_name, label: label.clone() },
            ..Ref::native_id(label.clone())
        }
    }
}

/// The values that a pattern selects, with their paths. None is null.
fn select<'j>(pattern: &str, root: &'j Json) -> Vec<(Path, &'j Json)> {
    let mut found = vec![(Path::root(), root)];
    for segment in parsed(pattern).segments() {
        let Segment::Key(key) = segment else { continue };
        let mut next = Vec::new();
        for (path, value) in found {
            if &**key == "*" {
                let items = value.as_array().into_iter().flatten().enumerate();
                next.extend(items.map(|(index, item)| (path.index(index), item)));
            } else {
                next.push((path.key(key.clone()), &value[&**key]));
            }
        }
        found = next;
    }
    found.retain(|(_, value)| !value.is_null());
    found
}

/// The path that a pattern has in the same elements as `other`.
fn beside(pattern: &str, other: &Path) -> Path {
    let mut path = Path::root();
    for (depth, segment) in parsed(pattern).segments().iter().enumerate() {
        match (segment, other.segments().get(depth)) {
            (Segment::Key(key), Some(index)) if &**key == "*" => path.push(index.clone()),
            _ => path.push(segment.clone()),
        }
    }
    path
}
