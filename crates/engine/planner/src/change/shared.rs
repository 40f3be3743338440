//! Values in an object that another of our objects manages, as a user lists its attached policies.
//!
//! No schema says which properties those are. So an object that names another accounts for those of its elements that
//! resemble it, one by one.

use super::baseline::is_equivalent;
use super::declared::is_empty;
use super::omitted::appeared;
use super::with_values;
use formwork_core_model::group::{RESOURCES, is_root, type_in};
use formwork_core_model::{Json, Object, Path, PluginHints, Row, Schema, Stored, as_text};
use formwork_secret::for_each_text;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::OnceLock;

/// The attributes by which others name an object.
const NAMES: [&str; 3] = ["id", "arn", "name"];
/// The two directions of a network rule. A rule for one does not account for its mirror image.
const DIRECTIONS: [&str; 2] = ["ingress", "egress"];
/// How many letters a property shares with the name of the type that sets it, as `cors_rule` does with `…_cors_configuration`.
const STEM: usize = 6;

/// A copy of a row's object whose response has the observed elements that other resources manage, so that no plan removes
/// them. Returns `None` if there is no such element.
pub fn without_shared<'r>(
    schema: &Schema,
    hints: &PluginHints,
    row: &Row,
    observed: &Stored,
    rows: impl IntoIterator<Item = &'r Row>,
) -> Option<Object> {
    let object = row.current.as_ref().filter(|object| may_be_shared(hints, object))?;
    appeared(schema, object, observed).next()?;
    let own = OwnObjects::new(rows);
    let attributes = &observed.masked();
    let subject = Subject { row, type_name: object.type_name.as_str(), attributes };
    let mut shared = Vec::new();
    for name in appeared(schema, object, observed) {
        let managed = own.referrers(&subject).expected(&subject, name, &Json::Null, &attributes[&**name]);
        if !is_empty(&managed) {
            shared.push((Path::of([&**name]), managed.into()));
        }
    }
    (!shared.is_empty()).then(|| Object { echo: with_values(&object.echo, &shared), ..object.clone() })
}

/// Whether other resources may manage values of an object. The types without a namespace are Formwork's own.
pub fn may_be_shared(hints: &PluginHints, object: &Object) -> bool {
    object
        .type_name
        .as_str()
        .split_once("::")
        .is_some_and(|(namespace, _)| !hints.has_separate_types(namespace))
}

/// The attributes in a group's `baseline` that have parts of the objects at some addresses of an `earlier` response, without
/// those parts. A step that changes or deletes these objects takes the parts away.
pub(super) fn without_parts_of(
    earlier: &Stored,
    addresses: &[&str],
    baseline: &Stored,
) -> Vec<(Path, Stored)> {
    let [before, after] = [earlier, baseline].map(Stored::masked);
    let mut index = Index::default();
    for address in addresses {
        index.add_inner(None, address, &before[RESOURCES][address]);
    }
    let mut reduced = Vec::new();
    for (address, attributes) in after[RESOURCES].as_object().into_iter().flatten() {
        let type_name = type_in(address);
        let named = names_in(attributes).flat_map(|name| index.naming(name));
        let referrers = Referrers(named.filter(|other| other.type_name != type_name).collect());
        if referrers.0.is_empty() {
            continue;
        }
        for (name, value) in attributes.as_object().into_iter().flatten() {
            let rest = Evidence::new(&referrers, attributes, name).without_managed(type_name, value);
            if rest != *value {
                reduced.push((Path::of([RESOURCES, address.as_str(), name.as_str()]), rest.into()));
            }
        }
    }
    reduced
}

/// Whether a resource of the type `owner` sets a whole property of an object that it names, as that of a bucket's policy does.
pub(super) fn sets_property(owner: &str, type_name: &str, property: &str, value: &Json) -> bool {
    let letters = |text: &str| text.to_ascii_lowercase().replace(['_', ':'], "");
    let start = type_name.rfind(|letter: char| letter == '_' || letter.is_ascii_uppercase()).unwrap_or(0);
    let owner = letters(owner);
    let Some((_, part)) = owner.split_once(&letters(&type_name[start..])) else { return false };
    let stem = part.strip_suffix("configuration").unwrap_or(part);
    let property = letters(property);
    // The elements of a longer list belong to one resource each. So does the only one in `ingress`: the service may have merged
    // an `…_ingress_rule` with somebody else's.
    let is_block = |elements: &Vec<Json>| elements.len() <= 1 && property.starts_with(part);
    let is_single = stem != part || value.as_array().is_none_or(is_block);
    stem == "acl" && property == "grant"
        || is_single && stem.len() > 3 && property.starts_with(stem.get(..STEM).unwrap_or(stem))
}

/// An object whose values others may manage.
pub(super) struct Subject<'a> {
    /// Its row, or that of its group.
    pub(super) row: &'a Row,
    pub(super) type_name: &'a str,
    pub(super) attributes: &'a Json,
}

/// The objects of some rows, including those inside groups. They are indexed when they are first searched.
#[derive(Default)]
pub struct OwnObjects<'r> {
    /// Each row, with the read that replaces its response.
    rows: Vec<(&'r Row, Option<&'r Stored>)>,
    index: OnceLock<Index<'r>>,
}

impl<'r> OwnObjects<'r> {
    /// The objects of these rows.
    pub fn new(rows: impl IntoIterator<Item = &'r Row>) -> Self {
        Self { rows: rows.into_iter().map(|row| (row, None)).collect(), index: OnceLock::new() }
    }

    /// The objects in a read of a group, which has those of an unfinished run too.
    pub(super) fn in_group(row: &'r Row, live: &'r Stored) -> Self {
        Self { rows: vec![(row, Some(live))], index: OnceLock::new() }
    }

    /// The objects of other types that refer to an object or name it. A name that is not unique counts only nearby: another
    /// account may have a namesake.
    pub(super) fn referrers(&self, subject: &Subject<'_>) -> Referrers<'_> {
        let index = self.index.get_or_init(|| Index::new(&self.rows));
        let Subject { row, type_name, attributes } = *subject;
        let is_near =
            |other: &Row| other.stack == row.stack || place(other).is_some_and(|at| place(row) == Some(at));
        let native_id = row.current.as_ref().map(|object| object.native_id.as_str());
        let mut found = Vec::new();
        for name in names_in(attributes).chain(native_id) {
            let is_unique =
                attributes["name"] != name && (attributes["id"] == name || attributes["arn"] == name);
            found.extend(index.naming(name).filter(|other| is_unique || other.row.is_some_and(is_near)));
        }
        if row.type_name.as_str() == type_name {
            found.extend(index.naming(row.id.as_str()));
        }
        found.retain(|other| other.type_name != type_name);
        Referrers(found)
    }
}

/// The target of a row; `None` for a root, whose providers are hidden.
fn place(row: &Row) -> Option<&str> {
    let object = row.current.as_ref()?;
    (!is_root(&object.type_name, &object.sent)).then(|| object.target.name.as_str())
}

fn names_in(attributes: &Json) -> impl Iterator<Item = &str> {
    NAMES.iter().filter_map(|key| attributes[key].as_str())
}

#[derive(Default)]
struct Index<'r> {
    objects: Vec<Referrer<'r>>,
    /// The positions of the objects, by their strings and by the ids of the rows that they refer to.
    by_text: BTreeMap<String, Vec<usize>>,
}

impl<'r> Index<'r> {
    fn new(rows: &[(&'r Row, Option<&Stored>)]) -> Self {
        let mut index = Self::default();
        for (row, live) in rows {
            let Some(object) = &row.current else { continue };
            let mut attributes = live.unwrap_or(&object.echo).masked();
            for (address, inner) in attributes[RESOURCES].as_object().into_iter().flatten() {
                index.add_inner(Some(row), address, inner);
            }
            let (Json::Object(declared), Json::Object(members)) = (object.sent.masked(), &mut attributes)
            else {
                continue;
            };
            if members.get(RESOURCES).is_some_and(Json::is_object) {
                continue;
            }
            let mut named = texts_of(&Json::Object(declared.clone()));
            named.extend(row.references.iter().map(|id| id.as_str().to_owned()));
            members.retain(|name, _| !name.starts_with('$'));
            for (name, value) in declared {
                members.entry(name).or_insert(value);
            }
            let id = object.native_id.as_str().to_owned();
            index.add(Referrer::new(Some(row), object.type_name.as_str(), id, attributes), named);
        }
        index
    }

    fn add_inner(&mut self, row: Option<&'r Row>, address: &str, attributes: &Json) {
        let members = attributes.as_object().into_iter().flatten();
        let naming = members.filter(|(name, _)| !NAMES.contains(&name.as_str()) && !name.starts_with("tags"));
        let named = naming.flat_map(|(_, value)| texts_of(value)).collect();
        let id = attributes["id"].as_str().unwrap_or_default().to_owned();
        self.add(Referrer::new(row, type_in(address), id, attributes.clone()), named);
    }

    fn add(&mut self, object: Referrer<'r>, named: BTreeSet<String>) {
        for text in named {
            self.by_text.entry(text).or_default().push(self.objects.len());
        }
        self.objects.push(object);
    }

    fn naming<'s>(&'s self, name: &str) -> impl Iterator<Item = &'s Referrer<'r>> + use<'s, 'r> {
        self.by_text.get(name).into_iter().flatten().map(|at| &self.objects[*at])
    }
}

/// An object that may manage values in those that it names.
pub(super) struct Referrer<'r> {
    row: Option<&'r Row>,
    type_name: String,
    id: String,
    attributes: Json,
    /// Its id and its strings.
    texts: BTreeSet<String>,
}

impl<'r> Referrer<'r> {
    fn new(row: Option<&'r Row>, type_name: &str, id: String, attributes: Json) -> Self {
        let mut texts = texts_of(&attributes);
        texts.insert(id.clone());
        Self { row, type_name: type_name.to_owned(), id, attributes, texts }
    }

    /// Whether it is a rule for the opposite direction of a property.
    fn opposes(&self, property: &str) -> bool {
        let is_for = |direction: &&str| {
            self.type_name.to_ascii_lowercase().contains(*direction)
                || self.attributes["type"] == *direction
                || self.attributes[*direction] == true
        };
        DIRECTIONS.contains(&property)
            && DIRECTIONS.into_iter().find(is_for).is_some_and(|own| own != property)
    }

    /// Whether an element has the referrer's id, or has one of its strings and does not contradict it. A rule for another
    /// port is not its rule, although both are for `tcp`. A member is also managed if the referrer declares it as it is.
    /// The `named` object's own strings are no evidence: the referrer has them only to name the object.
    fn manages(&self, key: Option<&str>, element: &Json, named: &BTreeSet<&str>) -> bool {
        let mut common = texts_of(element);
        common.extend(key.map(str::to_owned));
        common.retain(|text| self.texts.contains(text) && !named.contains(text.as_str()));
        let members = || element.as_object().into_iter().flatten();
        let verdicts: Vec<bool> =
            members().filter_map(|(name, value)| self.agrees(name, value, named)).collect();
        // An element with numbers, such as ports, is not recognised by a string alone.
        let is_recognised = !verdicts.is_empty() || !members().any(|(_, value)| value.is_number());
        common.contains(&self.id)
            || key.is_some_and(|key| declares(&self.attributes, key, element))
            || !common.is_empty() && is_recognised && !verdicts.contains(&false)
    }

    /// Whether a member of an element has the value of the attribute with its name, or with that name after a prefix; `None`
    /// if there is no such attribute to compare. A service may respell a document.
    fn agrees(&self, name: &str, value: &Json, named: &BTreeSet<&str>) -> Option<bool> {
        let suffix = format!("_{name}");
        let is_exact = self.attributes.get(name).is_some();
        let namesakes = (self.attributes.as_object()?.iter())
            .filter(|(other, _)| if is_exact { *other == name } else { other.ends_with(&suffix) });
        let verdicts = namesakes.filter_map(|(_, own)| match own {
            Json::Array(_) => {
                let [ours, live] = [own, value].map(texts_of);
                (!ours.is_empty() && !live.is_empty()).then(|| !ours.is_disjoint(&live))
            }
            Json::String(text)
                if text.is_empty() || text.trim_start().starts_with('{') || named.contains(&**text) =>
            {
                None
            }
            Json::String(_) | Json::Number(_) if is_exact || !is_empty(value) => {
                Some(as_text(own).eq_ignore_ascii_case(&as_text(value)))
            }
            _ => None,
        });
        verdicts.max()
    }
}

/// The objects that name one object.
pub(super) struct Referrers<'a>(pub(super) Vec<&'a Referrer<'a>>);

impl Referrers<'_> {
    /// The value that a property would have if only these objects had changed it.
    pub(super) fn expected(&self, subject: &Subject<'_>, name: &str, was: &Json, is: &Json) -> Json {
        let evidence = Evidence::new(self, subject.attributes, name);
        let expected = if evidence.is_set_whole(subject.type_name, is) {
            is.clone()
        } else {
            evidence.expected(None, was, is)
        };
        if expected != *was {
            tracing::debug!(
                target: "formwork::inference",
                resource = %subject.row.label, property = name,
                "an element is not drift: a resource that names the object declares one of its strings"
            );
        }
        expected
    }
}

/// The objects that may manage parts of one property.
struct Evidence<'a> {
    referrers: Vec<&'a Referrer<'a>>,
    property: &'a str,
    /// The strings in the object's other scalar attributes.
    named: BTreeSet<&'a str>,
}

impl<'a> Evidence<'a> {
    fn new(referrers: &Referrers<'a>, attributes: &'a Json, property: &'a str) -> Self {
        let others = attributes.as_object().into_iter().flatten().filter(|(name, _)| *name != property);
        Self {
            referrers: referrers.0.iter().copied().filter(|referrer| !referrer.opposes(property)).collect(),
            property,
            named: others.filter_map(|(_, value)| value.as_str()).collect(),
        }
    }

    fn is_set_whole(&self, type_name: &str, value: &Json) -> bool {
        self.referrers
            .iter()
            .any(|referrer| sets_property(&referrer.type_name, type_name, self.property, value))
    }

    /// The part of an element that is managed, or among the `known` strings; `None` if there is none. A service may merge
    /// several rules into one element, so each string in its lists needs an owner.
    fn managed(&self, key: Option<&str>, element: &Json, known: &BTreeSet<String>) -> Option<Json> {
        let mut owners = self.referrers.clone();
        owners.retain(|referrer| referrer.manages(key, element, &self.named));
        let is_owned = |item: &Json| {
            item.as_str().is_none_or(|text| {
                known.contains(text) || owners.iter().any(|owner| owner.texts.contains(text))
            })
        };
        let mut part = element.clone();
        let mut counts = [0, 0];
        let members = part.as_object_mut().into_iter().flat_map(serde_json::Map::values_mut);
        for items in members.filter_map(Json::as_array_mut) {
            counts[0] += items.len();
            items.retain(is_owned);
            counts[1] += items.len();
        }
        (!owners.is_empty() && (counts[0] == 0 || counts[1] > 0)).then_some(part)
    }

    fn expected(&self, key: Option<&str>, was: &Json, is: &Json) -> Json {
        if was.is_array() || is.is_array() {
            let [old, new] = [was, is].map(|value| value.as_array().map_or(&[][..], Vec::as_slice));
            let is_in =
                |list: &[Json], element: &Json| list.iter().any(|other| is_equivalent(other, element));
            let (mut expected, mut lost): (Vec<Json>, Vec<Json>) =
                old.iter().cloned().partition(|old| is_in(new, old));
            for element in new.iter().filter(|new| !is_in(old, new)) {
                // An element of the baseline may have been extended.
                let extended = lost.iter().position(|old| is_extended_to(old, element));
                let known = extended.map_or_default(|at| texts_of(&lost[at]));
                if let Some(part) = self.managed(key, element, &known) {
                    expected.push(part);
                    _ = extended.map(|at| lost.remove(at));
                }
            }
            // The resource that manages a lost element reports that itself.
            lost.retain(|old| self.managed(key, old, &BTreeSet::new()).as_ref() != Some(old));
            expected.extend(lost);
            return if expected.is_empty() && !was.is_array() { was.clone() } else { expected.into() };
        }
        let (None, Json::Object(live)) = (key, is) else {
            let is_managed = self.managed(key, is, &BTreeSet::new()).as_ref() == Some(is);
            return if is_managed { is.clone() } else { was.clone() };
        };
        let mut expected = was.clone();
        for (name, member) in live.iter().filter(|(name, member)| !is_equivalent(&was[*name], member)) {
            let value = self.expected(Some(name.as_str()), &was[name], member);
            if value != was[name] && (expected.is_object() || expected.is_null()) {
                expected[name] = value;
            }
        }
        expected
    }

    /// A property's value without the elements that the referrers manage.
    fn without_managed(&self, type_name: &str, value: &Json) -> Json {
        if self.is_set_whole(type_name, value) {
            return Json::Null;
        }
        let Json::Array(elements) = value else { return value.clone() };
        let is_managed = |element: &&Json| self.managed(None, element, &BTreeSet::new()).is_some();
        elements.iter().filter(|element| !is_managed(element)).cloned().collect()
    }
}

/// Whether an element differs from an older one only by further items in its lists.
fn is_extended_to(old: &Json, new: &Json) -> bool {
    let stays = |(name, value): (&String, &Json)| match (value, &new[name]) {
        (Json::Array(items), Json::Array(more)) => items.iter().all(|item| more.contains(item)),
        (_, other) => is_equivalent(value, other),
    };
    old.as_object().is_some_and(|members| members.iter().all(stays))
}

/// Whether properties have a value under this key, alone or in a list, in an object at any depth.
fn declares(properties: &Json, key: &str, value: &Json) -> bool {
    properties.as_object().into_iter().flatten().any(|(name, member)| {
        let mut candidates = member.as_array().into_iter().flatten().chain([member]);
        name == key && candidates.any(|candidate| is_equivalent(candidate, value))
            || declares(member, key, value)
    })
}

/// All strings in a JSON value that are not empty, at any depth.
fn texts_of(value: &Json) -> BTreeSet<String> {
    let mut texts = BTreeSet::new();
    for_each_text(value, &mut |text| _ = texts.insert(text.to_owned()));
    texts.remove("");
    texts
}
