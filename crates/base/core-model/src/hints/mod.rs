//! The facts about plugins' types and targets that the core needs to protect secrets and the server's machine.
//!
//! The core names no plugin. Schemas and manifests declare these facts, and the plugin host collects them.
//!
//! **Architecture invariant:** no plan pins a hint, and contents and host settings come from files alone. They therefore hold for
//! an operation that was planned before they were declared, and for a plugin that does not start.
//!
//! A *namespace* is the prefix of one plugin's types, such as `POSTGRES`. A *target* is a provider configuration.

mod content;
mod discovery;
mod extract;
mod host;

pub use content::{ContentAttribute, ContentHint, ContentNames};
pub use discovery::{DefaultHint, DiscoveryHints, HidingSetting, PartHint, link_of_parent, link_of_part};
pub use extract::{ExtractFact, ExtractHint, InlineParts, PartForm, SqlFact, StatedLink};
pub use host::{HostCase, HostSetting, HostSettingKind, HostUse};

use crate::setting_names::folded;
use crate::{Json, Path, ReplaceOrder, TextAt, TypeName};
use formwork_rules::Wildcards;
use std::collections::{BTreeMap, BTreeSet};

/// The hints of all plugins. They can only be added to, so no plugin can take away the protection of another.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PluginHints {
    contents: BTreeMap<TypeName, Vec<ContentHint>>,
    content_names: Vec<ContentNames>,
    content_attributes: BTreeMap<String, ContentAttribute>,
    uploads: BTreeMap<String, String>,
    moved_by_service: BTreeMap<String, BTreeSet<String>>,
    empty_blocks: BTreeMap<String, Vec<String>>,
    extracts: BTreeMap<TypeName, Vec<ExtractHint>>,
    /// By the type of the parts.
    inline_parts: BTreeMap<TypeName, InlineParts>,
    conflicts: Vec<ConflictHint>,
    coverage: BTreeMap<TypeName, Vec<CoverageHint>>,
    /// By namespace, in upper case.
    host_settings: BTreeMap<String, Vec<HostSetting>>,
    confined: BTreeSet<String>,
    nesting: BTreeSet<String>,
    separate_types: BTreeSet<String>,
    complete_reads: BTreeSet<String>,
    many_writes: BTreeSet<String>,
    clone_settings: BTreeMap<String, String>,
    dependents: Vec<DependentHint>,
    discovery: DiscoveryHints,
    loss_consents: BTreeMap<TypeName, String>,
    secret_only_stores: BTreeMap<String, Option<ReplaceOrder>>,
    secret_stores: BTreeSet<TypeName>,
    shortest_rotations: BTreeMap<TypeName, u64>,
    fully_described: BTreeSet<TypeName>,
    unseen_data: BTreeSet<String>,
    replacing_creates: BTreeSet<TypeName>,
    /// By the start of a type's name, in lower case and without separators.
    global: BTreeMap<String, bool>,
}

impl PluginHints {
    /// Records which properties hold the content of a type's objects. A duplicate is ignored.
    pub fn add_content(&mut self, type_name: TypeName, content: ContentHint) {
        let contents = self.contents.entry(type_name).or_default();
        if !contents.contains(&content) {
            contents.push(content);
        }
    }

    /// Records the attribute that stands for a type's content. The name may also be that of an inner object's type.
    pub fn add_content_attribute(&mut self, type_name: String, attribute: ContentAttribute) {
        self.content_attributes.entry(type_name).or_insert(attribute);
    }

    /// The [attribute that stands for a type's content](Self::add_content_attribute), if it has one.
    pub fn content_attribute(&self, type_name: &str) -> Option<&ContentAttribute> {
        self.content_attributes.get(type_name)
    }

    /// Records properties that change without anyone's edit, such as an autoscaled count. Dots join the keys of nested ones.
    /// The name may also be that of an inner object's type.
    pub fn add_moved_by_service(&mut self, type_name: String, properties: &[String]) {
        self.moved_by_service.entry(type_name).or_default().extend(properties.iter().cloned());
    }

    /// Whether [the service moves](Self::add_moved_by_service) the value at a path of a type's objects.
    pub fn moves(&self, type_name: &str, path: &Path) -> bool {
        self.moved_properties(type_name).any(|moved| *moved == path.to_string())
    }

    /// An object's properties without those that [its service moves](Self::add_moved_by_service).
    pub fn without_moved(&self, type_name: &str, properties: &Json) -> Json {
        let mut rest = properties.clone();
        for moved in self.moved_properties(type_name) {
            remove_nested(&mut rest, moved);
        }
        rest
    }

    fn moved_properties(&self, type_name: &str) -> impl Iterator<Item = &String> {
        self.moved_by_service.get(type_name).into_iter().flatten()
    }

    /// Records lists of blocks that only one empty block clears, because their provider takes an empty list for an omitted one.
    pub fn add_cleared_by_empty_block(&mut self, type_name: String, properties: &[String]) {
        self.empty_blocks.entry(type_name).or_default().extend_from_slice(properties);
    }

    /// Whether [only an empty block clears](Self::add_cleared_by_empty_block) the list at a path of a type's objects.
    pub fn is_cleared_by_empty_block(&self, type_name: &str, path: &Path) -> bool {
        self.empty_blocks.get(type_name).is_some_and(|properties| properties.contains(&path.to_string()))
    }

    /// Records the property of a type that names a file of which only the content is sent. Its plugin can therefore be given
    /// a [private copy](crate::reserved::COPIES).
    pub fn add_upload(&mut self, type_name: String, property: String) {
        self.uploads.insert(type_name, property);
    }

    /// The [property whose file a type uploads](Self::add_upload), if it has one.
    pub fn upload(&self, type_name: &TypeName) -> Option<&str> {
        self.uploads.get(type_name.as_str()).map(String::as_str)
    }

    /// Adds names by which a content is guessed in any type.
    pub fn add_content_names(&mut self, names: ContentNames) {
        self.content_names.push(names);
    }

    /// Records that objects of a type apply to all objects of another type, as a grant on all tables does.
    pub fn add_coverage(&mut self, type_name: TypeName, coverage: CoverageHint) {
        self.coverage.entry(type_name).or_default().push(coverage);
    }

    /// Records a fact for extracts. A duplicate is ignored.
    pub fn add_extract_hint(&mut self, type_name: TypeName, hint: ExtractHint) {
        if let ExtractFact::Inline(inline) = &hint.fact {
            self.inline_parts.insert(inline.part.clone(), inline.clone());
        }
        let hints = self.extracts.entry(type_name).or_default();
        if !hints.contains(&hint) {
            hints.push(hint);
        }
    }

    /// The [facts for extracts](Self::add_extract_hint) that hold for an object with these properties.
    pub fn extract_facts(&self, type_name: &TypeName, properties: &Json) -> Vec<&ExtractFact> {
        let hints = self.extracts.get(type_name).into_iter().flatten();
        hints
            .filter(|hint| hint.when.as_ref().is_none_or(|(key, value)| properties[key] == *value))
            .map(|hint| &hint.fact)
            .collect()
    }

    /// The properties of a type that repeat other objects.
    pub fn inline_parts(&self, whole: &TypeName) -> Vec<&InlineParts> {
        let facts = self.extract_facts(whole, &Json::Null).into_iter();
        facts
            .filter_map(|fact| if let ExtractFact::Inline(inline) = fact { Some(inline) } else { None })
            .collect()
    }

    /// The property of another type that repeats the objects of this one, if there is one.
    pub fn as_inline_part(&self, part: &TypeName) -> Option<&InlineParts> {
        self.inline_parts.get(part)
    }

    /// Records the fate of the objects that name a deleted one.
    pub fn add_dependents(&mut self, hint: DependentHint) {
        self.dependents.push(hint);
    }

    /// The [stated fates](Self::add_dependents) of an object that names a deleted one.
    pub fn fates(&self, dependent: &TypeName, named: &TypeName) -> impl Iterator<Item = &DependentFate> {
        self.dependents.iter().filter(|hint| hint.applies_to(dependent, named)).map(|hint| &hint.fate)
    }

    /// The hints for discovery.
    pub fn discovery(&self) -> &DiscoveryHints {
        &self.discovery
    }

    /// The hints for discovery, to add to them.
    pub fn discovery_mut(&mut self) -> &mut DiscoveryHints {
        &mut self.discovery
    }

    /// Records that the objects of some types can be in one another's way.
    pub fn add_conflict(&mut self, conflict: ConflictHint) {
        self.conflicts.push(conflict);
    }

    /// The [conflict hint](Self::add_conflict) that has a type.
    pub fn conflict(&self, type_name: &TypeName) -> Option<&ConflictHint> {
        self.conflicts.iter().find(|hint| hint.types.contains(type_name))
    }

    /// Adds a setting of a namespace's targets that names a part of the server's machine.
    pub fn add_host_setting(&mut self, namespace: &str, setting: HostSetting) {
        let settings = self.host_settings.entry(namespace.to_ascii_uppercase()).or_default();
        if !settings.contains(&setting) {
            settings.push(setting);
        }
    }

    /// Records that a namespace's targets reach the server's machine only through their host settings, so the operator
    /// need not allow the plugin as a whole. This is trust in a plugin, so it must never come from the plugin itself.
    pub fn trust_as_confined(&mut self, namespace: &str) {
        self.confined.insert(namespace.to_ascii_uppercase());
    }

    /// Records that a namespace's targets configure other plugins, under the key `Targets`. Each must be allowed too.
    pub fn add_nested_targets(&mut self, namespace: &str) {
        self.nesting.insert(namespace.to_ascii_uppercase());
    }

    /// Records that a namespace's reads return every value that its writes do, so that a missing secret has been removed.
    pub fn add_complete_reads(&mut self, namespace: &str) {
        self.complete_reads.insert(namespace.to_ascii_uppercase());
    }

    /// Records that no rate limit can fail the writes of a namespace's provider, because it retries or makes no requests.
    pub fn allow_many_writes(&mut self, namespace: &str) {
        self.many_writes.insert(namespace.to_ascii_uppercase());
    }

    /// Whether a namespace [allows many writes](Self::allow_many_writes) at once.
    pub fn allows_many_writes(&self, namespace: &str) -> bool {
        self.many_writes.contains(&namespace.to_ascii_uppercase())
    }

    /// Records that no type of a namespace manages a value in a property of another.
    pub fn add_separate_types(&mut self, namespace: &str) {
        self.separate_types.insert(namespace.to_ascii_uppercase());
    }

    /// Whether a namespace has [separate types](Self::add_separate_types).
    pub fn has_separate_types(&self, namespace: &str) -> bool {
        self.separate_types.contains(&namespace.to_ascii_uppercase())
    }

    /// Adds the setting with which a namespace's target says that its server is a copy of another.
    pub fn add_clone_setting(&mut self, namespace: &str, setting: &str) {
        self.clone_settings.insert(namespace.to_ascii_uppercase(), setting.to_owned());
    }

    /// Adds the boolean property without which a type rejects an update that loses data.
    pub fn add_loss_consent(&mut self, type_name: TypeName, property: &str) {
        self.loss_consents.entry(type_name).or_insert_with(|| property.to_owned());
    }

    /// The [property that allows a loss of data](Self::add_loss_consent), if a type has one.
    pub fn loss_consent(&self, type_name: &TypeName) -> Option<&str> {
        self.loss_consents.get(type_name).map(String::as_str)
    }

    /// Records that the objects of a type hold only a secret, so that a rotation may replace them, in this order if one is
    /// known to be best. The name may also be one that a group gives the type of an inner object.
    pub fn add_secret_only_store(&mut self, type_name: &str, order: Option<ReplaceOrder>) {
        self.secret_only_stores.entry(type_name.to_owned()).or_insert(order);
    }

    /// Whether a type is a [secret-only store](Self::add_secret_only_store).
    pub fn holds_only_secret(&self, type_name: &str) -> bool {
        self.secret_only_stores.contains_key(type_name)
    }

    /// The best order for the replacement of a [secret-only store](Self::add_secret_only_store), if it is known.
    pub fn secret_only_order(&self, type_name: &str) -> Option<ReplaceOrder> {
        self.secret_only_stores.get(type_name).copied().flatten()
    }

    /// Records the fewest minutes between two new secrets that the service of a type sustains.
    pub fn add_shortest_rotation(&mut self, type_name: TypeName, minutes: u64) {
        self.shortest_rotations.insert(type_name, minutes);
    }

    /// The types that have a [shortest rotation](Self::add_shortest_rotation), with its minutes.
    pub fn shortest_rotations(&self) -> &BTreeMap<TypeName, u64> {
        &self.shortest_rotations
    }

    /// Records that the objects of a type store a secret for others to read, and check nothing with it. Unlike a
    /// [secret-only store](Self::add_secret_only_store), such an object may have more to lose than the secret.
    pub fn add_secret_store(&mut self, type_name: TypeName) {
        self.secret_stores.insert(type_name);
    }

    /// Whether a type is a [secret store](Self::add_secret_store). A secret-only store is, and so is a type with secret content.
    pub fn stores_secrets(&self, type_name: &TypeName) -> bool {
        self.secret_stores.contains(type_name)
            || self.holds_only_secret(type_name.as_str())
            || self.contents(type_name).iter().any(|content| content.secret_property.is_some())
    }

    /// Records that a type's create succeeds on an existing object, and always [reports](crate::reserved::REPLACED) whether it did.
    pub fn add_replacing_create(&mut self, type_name: TypeName) {
        self.replacing_creates.insert(type_name);
    }

    /// Whether a type has a [replacing create](Self::add_replacing_create). Its object may be older if it lacks that report.
    pub fn has_replacing_create(&self, type_name: &TypeName) -> bool {
        self.replacing_creates.contains(type_name)
    }

    /// Records that a type's objects have nothing but their properties, so that one which is created again has lost nothing.
    pub fn add_fully_described(&mut self, type_name: TypeName) {
        self.fully_described.insert(type_name);
    }

    /// Whether a type is [fully described](Self::add_fully_described). One whose content must be declared is.
    pub fn is_fully_described(&self, type_name: &TypeName) -> bool {
        self.fully_described.contains(type_name)
            || self.contents(type_name).iter().any(|content| content.required)
    }

    /// Records that a type's objects can hold data which its plugin does not report, and which a delete destroys. The name may also be
    /// that of an inner object's type.
    pub fn add_unseen_data(&mut self, type_name: String) {
        self.unseen_data.insert(type_name);
    }

    /// Whether a type's objects can hold [unseen data](Self::add_unseen_data).
    pub fn has_unseen_data(&self, type_name: &str) -> bool {
        self.unseen_data.contains(type_name)
    }

    /// Records whether the types whose names start in this way are [global](Self::is_global). The longest start wins.
    pub fn set_global(&mut self, start: &str, is_global: bool) {
        self.global.insert(folded(start), is_global);
    }

    /// Whether all regions of an account have the same objects of a type. The name may also be one that a group gives
    /// the type of an inner object.
    pub fn is_global(&self, type_name: &str) -> bool {
        let name = folded(type_name);
        self.global
            .iter()
            .rfind(|(start, _)| name.starts_with(*start))
            .is_some_and(|(_, is_global)| *is_global)
    }

    /// The contents that a type declares.
    pub fn contents(&self, type_name: &TypeName) -> &[ContentHint] {
        self.contents.get(type_name).map_or(&[], Vec::as_slice)
    }

    /// The [coverage hints](Self::add_coverage) of a type.
    pub fn coverage(&self, type_name: &TypeName) -> &[CoverageHint] {
        self.coverage.get(type_name).map_or(&[], Vec::as_slice)
    }

    /// The contents that the names of an object's properties and attributes suggest.
    pub fn guessed_contents(&self, properties: &[&str], attributes: &[&str]) -> Vec<ContentHint> {
        self.content_names.iter().map(|names| names.guess(properties, attributes)).collect()
    }

    /// The settings of a namespace's targets that name a part of the server's machine.
    pub fn host_settings(&self, namespace: &str) -> &[HostSetting] {
        self.host_settings.get(&namespace.to_ascii_uppercase()).map_or(&[], Vec::as_slice)
    }

    /// Whether a namespace is [trusted as confined](Self::trust_as_confined).
    pub fn is_confined(&self, namespace: &str) -> bool {
        self.confined.contains(&namespace.to_ascii_uppercase())
    }

    /// Whether a namespace has [nested targets](Self::add_nested_targets).
    pub fn nests_targets(&self, namespace: &str) -> bool {
        self.nesting.contains(&namespace.to_ascii_uppercase())
    }

    /// Whether a namespace has [complete reads](Self::add_complete_reads).
    pub fn has_complete_reads(&self, namespace: &str) -> bool {
        self.complete_reads.contains(&namespace.to_ascii_uppercase())
    }

    /// Each namespace that has a [clone setting](Self::add_clone_setting), with that setting.
    pub fn clone_settings(&self) -> impl Iterator<Item = (&str, &str)> {
        self.clone_settings.iter().map(|(namespace, setting)| (namespace.as_str(), setting.as_str()))
    }
}

/// Removes the member at keys that dots join, from every element of the lists on the way.
fn remove_nested(value: &mut Json, keys: &str) {
    match (value, keys.split_once('.')) {
        (Json::Array(items), _) => items.iter_mut().for_each(|item| remove_nested(item, keys)),
        (Json::Object(members), Some((key, rest))) => {
            if let Some(member) = members.get_mut(key) {
                remove_nested(member, rest);
            }
        }
        (Json::Object(members), None) => members.retain(|key, _| key != keys),
        _ => {}
    }
}

/// Types whose objects cannot exist independently if some of their properties are equal, as a file and a link at one
/// path cannot. The delete of one must precede the write of another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConflictHint {
    /// The types.
    pub types: Vec<TypeName>,
    /// The properties that have the same value in both.
    pub shared: Vec<String>,
}

impl ConflictHint {
    /// The values that an object has in common with those in its way; `None` if one is not set or not known.
    pub fn values(&self, properties: TextAt<'_>) -> Option<Vec<String>> {
        self.shared.iter().map(|name| properties(&Path::of([name]))).collect()
    }
}

/// The objects that another one covers, as a grant on all tables of a schema covers those tables. A covering object
/// must be written again to reach an object that came later.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CoverageHint {
    /// The property of the covering object that selects this hint.
    pub selector: String,
    /// The value that it must have.
    pub selector_value: String,
    /// The type of the covered objects.
    pub covered_type: TypeName,
    /// The properties that have the same value in both.
    pub shared: Vec<String>,
    /// The properties of a covered object whose update can give the covering one more to cover.
    pub extended_by: Vec<String>,
}

impl CoverageHint {
    /// Whether an object may cover another one at its target. A value that is not known yet may be any.
    pub fn may_cover(&self, covering: TextAt<'_>, other_type: &TypeName, other: TextAt<'_>) -> bool {
        let may_be_shared = |name: &String| {
            let path = Path::of([name]);
            covering(&path).zip(other(&path)).is_none_or(|(own, other)| own == other)
        };
        *other_type == self.covered_type
            && covering(&Path::of([&self.selector])).is_none_or(|value| value == self.selector_value)
            && self.shared.iter().all(may_be_shared)
    }
}

/// States what the delete of an object means for those that name it. Types may have the wildcards `*` and `?`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DependentHint {
    /// The types of the deleted object.
    pub named: Vec<String>,
    /// The types of the objects that name it.
    pub dependents: Vec<String>,
    /// Their fate.
    pub fate: DependentFate,
}

/// The fate of an object that names a deleted one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DependentFate {
    /// With the name in this property, it is lost with the other object, or blocks its delete.
    GoesFirst(Path),
    /// The same, for a property with a path in which the name follows this prefix.
    GoesFirstBelow(Path, String),
    /// It stays as it is, unless another hint or its schema says that it goes first.
    Survives,
}

impl DependentHint {
    fn applies_to(&self, dependent: &TypeName, named: &TypeName) -> bool {
        let has = |patterns: &[String], name: &TypeName| {
            patterns.iter().any(|pattern| Wildcards::StarAndQuestionMark.matches(pattern, name.as_str()))
        };
        has(&self.named, named) && has(&self.dependents, dependent)
    }
}
