//! Applies a plugin's discovery filters and label configuration: which discovered objects are skipped, and how the
//! others are labelled.

use formwork_core_model::{Json, NativeId, TypeName, as_text};
use formwork_plugin::{LabelConfig, MatchFilter};
use serde_json_path::JsonPath;
use std::collections::{BTreeMap, BTreeSet};

/// Whether a filter excludes every object of a type, regardless of its properties.
pub(crate) fn excludes_all(filters: &[MatchFilter], type_name: &TypeName) -> bool {
    let mut types = filters
        .iter()
        .filter(|filter| filter.conditions.is_empty())
        .flat_map(|filter| &filter.resource_types);
    types.any(|name| name == type_name.as_str())
}

/// A plugin's filter and label queries, parsed.
pub(crate) struct Queries {
    filters: Vec<Filter>,
    labels: BTreeMap<TypeName, JsonPath>,
    default_label: Option<JsonPath>,
}

struct Filter {
    types: BTreeSet<TypeName>,
    conditions: Vec<(JsonPath, String)>,
}

/// A query of a plugin that is not a valid JSONPath.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{query}` is not a valid JSONPath: {reason}")]
pub(crate) struct BadQuery {
    query: String,
    reason: String,
}

impl Queries {
    /// Parses a plugin's queries.
    ///
    /// # Errors
    /// The first query that is not a valid JSONPath. Ignoring it could report objects that should be excluded.
    pub(crate) fn new(filters: &[MatchFilter], labels: &LabelConfig) -> Result<Self, BadQuery> {
        let filters = filters.iter().map(Filter::new).collect::<Result<_, _>>()?;
        let of_type = |(name, query): (&String, &String)| Ok((name.as_str().into(), parsed(query)?));
        let default_label = Some(labels.default_query.as_str()).filter(|query| !query.is_empty());
        Ok(Self {
            filters,
            labels: labels.resource_overrides.iter().map(of_type).collect::<Result<_, _>>()?,
            default_label: default_label.map(parsed).transpose()?,
        })
    }

    /// Whether an object is excluded, which requires all conditions of one filter to hold.
    pub(crate) fn excludes(&self, type_name: &TypeName, properties: &Json) -> bool {
        let of_type = self.filters.iter().filter(|filter| filter.types.contains(type_name));
        of_type.into_iter().any(|filter| filter.matches(properties))
    }

    /// An object's label: the first string that its type's query finds.
    pub(crate) fn label(&self, type_name: &TypeName, properties: &Json) -> Option<String> {
        first_text(self.labels.get(type_name).or(self.default_label.as_ref())?, properties)
    }
}

/// The label of an object without a name: the strings at these JSON pointers, as in `table-orders-reader`.
pub(crate) fn joined_label(pointers: &[String], properties: &Json) -> Option<String> {
    let pieces: Vec<&str> =
        pointers.iter().filter_map(|pointer| properties.pointer(pointer)?.as_str()).collect();
    let label = pieces.join("-").to_lowercase();
    (!label.is_empty() && formwork_core_model::name_problem(&label).is_none()).then_some(label)
}

impl Filter {
    fn new(filter: &MatchFilter) -> Result<Self, BadQuery> {
        let conditions = filter.conditions.iter();
        let conditions = conditions
            .map(|condition| Ok((parsed(&condition.property_path)?, condition.property_value.clone())))
            .collect::<Result<_, _>>()?;
        let types = filter.resource_types.iter().map(|name| name.as_str().into()).collect();
        Ok(Self { types, conditions })
    }

    /// Whether all conditions hold. An empty expected value only requires that the path exists. A filter without
    /// conditions matches every object of its types.
    fn matches(&self, properties: &Json) -> bool {
        self.conditions.iter().all(|(query, wanted)| {
            let found = query.query(properties);
            let mut values = found.iter();
            if wanted.is_empty() {
                values.next().is_some()
            } else {
                values.any(|value| as_text(value) == *wanted)
            }
        })
    }
}

fn parsed(query: &str) -> Result<JsonPath, BadQuery> {
    let bad = |error: serde_json_path::ParseError| BadQuery {
        query: query.to_owned(),
        reason: error.message().to_owned(),
    };
    JsonPath::parse(query).map_err(bad)
}

/// The first non-empty string or number that a query finds, also among the items of a matched array.
fn first_text(query: &JsonPath, properties: &Json) -> Option<String> {
    let text = |value: &Json| match value {
        Json::String(text) if !text.is_empty() => Some(text.clone()),
        Json::Number(number) => Some(number.to_string()),
        _ => None,
    };
    let found = query.query(properties);
    let mut texts = found.iter().filter_map(|value| match value {
        Json::Array(items) => items.iter().find_map(text),
        value => text(value),
    });
    texts.next()
}

/// Makes labels unique within each type: the second use of a label gets `-2`, and so on. An object that already has a label keeps
/// it, because an extracted forma adopts by label.
#[derive(Debug)]
pub(crate) struct Labels<'k> {
    known: &'k BTreeMap<(TypeName, NativeId), String>,
    reserved: BTreeSet<(&'k TypeName, &'k str)>,
    /// The labels assigned so far, each with the last suffix that was tried for it.
    given: BTreeMap<TypeName, BTreeMap<String, u64>>,
}

impl<'k> Labels<'k> {
    pub(crate) fn new(known: &'k BTreeMap<(TypeName, NativeId), String>) -> Self {
        let reserved = known.iter().map(|((type_name, _), label)| (type_name, label.as_str())).collect();
        Self { known, reserved, given: BTreeMap::new() }
    }

    /// Frees the labels of the objects that are gone, for those that were created in their place.
    pub(crate) fn release(&mut self, is_gone: impl Fn(&(TypeName, NativeId)) -> bool) {
        for (object, label) in self.known.iter().filter(|(object, _)| is_gone(object)) {
            self.reserved.remove(&(&object.0, label.as_str()));
        }
    }

    /// Returns the object's existing label, or else `wanted` with a suffix if it is taken.
    pub(crate) fn assign(&mut self, object: &(TypeName, NativeId), wanted: &str) -> String {
        if let Some(label) = self.known.get(object) {
            return label.clone();
        }
        let given = self.given.entry(object.0.clone()).or_default();
        let mut suffix = given.get(wanted).copied().unwrap_or(1);
        let mut label = wanted.to_owned();
        while given.contains_key(&label) || self.reserved.contains(&(&object.0, label.as_str())) {
            suffix += 1;
            label = format!("{wanted}-{suffix}");
        }
        given.insert(label.clone(), 1);
        given.insert(wanted.to_owned(), suffix);
        label
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_plugin::FilterCondition;
    use serde_json::json;

    fn filter(conditions: &[(&str, &str)]) -> MatchFilter {
        let condition = |(path, value): &(&str, &str)| FilterCondition {
            property_path: (*path).to_owned(),
            property_value: (*value).to_owned(),
        };
        MatchFilter {
            resource_types: vec!["C::S::T".to_owned()],
            conditions: conditions.iter().map(condition).collect(),
        }
    }

    fn queries(filters: &[MatchFilter], labels: &LabelConfig) -> Queries {
        Queries::new(filters, labels).expect("they are queries")
    }

    #[test]
    fn an_object_is_passed_over_where_all_conditions_of_a_filter_hold() {
        let skip = "$.Tags[?(@.Key=='formae:skip')].Value";
        let both = filter(&[(skip, "true"), ("$.Name", "")]);
        let queries = queries(&[both], &LabelConfig::default());
        let tagged = |value: &str| json!({ "Tags": [{ "Key": "formae:skip", "Value": value }], "Name": "a" });
        let kind: TypeName = "C::S::T".into();
        assert!(queries.excludes(&kind, &tagged("true")));
        assert!(!queries.excludes(&kind, &tagged("false")));
        assert!(!queries.excludes(&"C::S::Other".into(), &tagged("true")));
        assert!(!queries.excludes(&kind, &json!({ "Tags": [{ "Key": "formae:skip", "Value": "true" }] })));
    }

    #[test]
    fn a_filter_knows_expressions_and_patterns() {
        let filters = [filter(&[("$.Tags[?match(@.Key, 'aws:.*')]", "")])];
        let queries = queries(&filters, &LabelConfig::default());
        let kind: TypeName = "C::S::T".into();
        assert!(queries.excludes(&kind, &json!({ "Tags": [{ "Key": "aws:cf" }] })));
        assert!(!queries.excludes(&kind, &json!({ "Tags": [{ "Key": "my:aws:cf" }] })));
    }

    #[test]
    fn a_label_is_the_first_text_that_its_query_finds() {
        let labels = LabelConfig {
            default_query: "$.Tags[?(@.Key=='Name')].Value".to_owned(),
            resource_overrides: BTreeMap::from([("C::S::Role".to_owned(), "$.RoleName".to_owned())]),
        };
        let queries = queries(&[], &labels);
        let label = |kind: &str, value: Json| queries.label(&kind.into(), &value).unwrap_or_default();
        let tags = json!({ "Tags": [{ "Key": "Name", "Value": "web" }, { "Key": "Name", "Value": "db" }] });
        assert_eq!(label("C::S::T", tags.clone()), "web");
        assert_eq!(label("C::S::Role", tags), "");
        assert_eq!(label("C::S::Role", json!({ "RoleName": ["", "first", "second"] })), "first");
    }

    #[test]
    fn a_joined_label_skips_missing_pieces() {
        let pointers = ["/kind", "/schema", "/role"].map(str::to_owned);
        let label = joined_label(&pointers, &json!({ "kind": "TABLES", "role": "reader" }));
        assert_eq!(label.as_deref(), Some("tables-reader"));
        assert_eq!(joined_label(&pointers, &json!({})), None);
    }

    #[test]
    fn labels_are_made_unique() {
        let known = BTreeMap::new();
        let mut labels = Labels::new(&known);
        let unique = ["a", "a", "a-2", "a"].map(|label| labels.assign(&("T".into(), "new".into()), label));
        assert_eq!(unique, ["a", "a-2", "a-2-2", "a-3"]);
    }

    #[test]
    fn a_label_stays_with_its_object_whatever_is_listed_before_it() {
        let object = |id: &str| ("T".into(), id.into());
        let known = BTreeMap::from([(object("old"), "a".to_owned())]);
        let mut labels = Labels::new(&known);
        assert_eq!(["new", "old"].map(|id| labels.assign(&object(id), "a")), ["a-2", "a"]);
    }

    #[test]
    fn neither_another_type_nor_an_object_that_is_gone_takes_a_label() {
        let known = BTreeMap::from([(("T".into(), "old".into()), "a".to_owned())]);
        let mut labels = Labels::new(&known);
        labels.release(|(_, id)| id.as_str() == "old");
        assert_eq!(["U", "T"].map(|kind| labels.assign(&(kind.into(), "new".into()), "a")), ["a", "a"]);
    }

    #[test]
    fn what_is_no_query_is_told() {
        let labels = LabelConfig { default_query: "$.[".to_owned(), ..LabelConfig::default() };
        let error = Queries::new(&[], &labels).err().expect("it is none");
        assert!(error.to_string().starts_with("`$.[` is not a valid JSONPath: "), "{error}");
    }
}
