//! Checks the types and the properties that a rule names against the schemas, so that it cannot pass by matching
//! nothing.

use super::known_types::{KnownTypes, TypeShape};
use super::properties::names_key;
use super::verdict::{undecided, with_level};
use formwork_core_model::wording::backticked;
use formwork_core_model::{Diagnostic, NestedHints, Path, Suggest, TARGET_TYPE};
use formwork_services::services::rule_engine::{Mentions, RuleSettings};
use std::collections::BTreeSet;

/// The most unknown properties of one rule that are reported.
const MAX_UNKNOWN: usize = 10;

/// A rule whose names are checked.
pub(super) struct NameCheck<'a> {
    pub(super) name: &'a str,
    pub(super) settings: &'a RuleSettings,
    pub(super) mentions: &'a Mentions,
    /// The types of the changes that it has judged; `None` if there is no plan.
    pub(super) judged: Option<&'a BTreeSet<&'a str>>,
    pub(super) known: &'a KnownTypes<'a>,
}

/// The key of a path that a type lacks.
struct MissingKey {
    /// Its position in the path.
    depth: usize,
    /// The path with the nearest key that exists.
    suggestion: Option<String>,
    /// Whether the type's changes cannot have the key.
    is_certain: bool,
}

impl NameCheck<'_> {
    /// The diagnostics. An unknown property has the rule's level if the rule has judged a change. The rest are
    /// warnings.
    pub(super) fn run(&self) -> Vec<Diagnostic> {
        let mut unknown_types: Vec<&str> = (self.settings.types.iter().map(String::as_str))
            .filter(|pattern| !self.judged_types().any(|name| name == *pattern) && !self.known.has(pattern))
            .collect();
        // A rule may also name a type in a comparison with that of the change.
        let mut compared = self.mentions.words.iter().filter(|word| word.contains("::"));
        let has_all_types = unknown_types.is_empty() && compared.all(|name| self.known.has(name));
        unknown_types
            .retain(|pattern| !self.settings.optional_types.iter().any(|optional| optional == pattern));
        let mut found = Vec::from_iter(self.unknown_types(&unknown_types));
        let unknown =
            self.mentions.paths.iter().filter_map(|path| self.unknown_property(path, has_all_types));
        let unknown: Vec<Diagnostic> = unknown.take(MAX_UNKNOWN).collect();
        if unknown.is_empty() {
            found.extend(self.unread_types());
        }
        found.extend(unknown);
        found
    }

    fn judged_types(&self) -> impl Iterator<Item = &str> {
        self.judged.into_iter().flatten().copied()
    }

    /// One warning for all type names or patterns that match no type, with suggestions.
    fn unknown_types(&self, patterns: &[&str]) -> Option<Diagnostic> {
        let noun = match patterns.len() {
            0 => return None,
            1 => "type",
            _ => "types",
        };
        let message = format!(
            "The rule `{}` names the {noun} {}, which no plugin has",
            self.name,
            backticked(patterns)
        );
        let suggestions: Vec<String> =
            patterns.iter().filter_map(|pattern| self.known.suggestion(pattern)).collect();
        let hint = if suggestions.is_empty() {
            "correct the name, install its plugin or provider, or move it to `optionalTypes`".to_owned()
        } else {
            format!("did you mean {}?", backticked(&suggestions))
        };
        Some(with_level(undecided(Path::root(), message), false).hint(hint))
    }

    /// The diagnostic for a path that none of the rule's types has.
    fn unknown_property(&self, path: &[String], has_all_types: bool) -> Option<Diagnostic> {
        // The types of the plan come first: they are loaded already, and most often have the path.
        let mut deepest: Option<MissingKey> = None;
        let rank = |missing: &MissingKey| (missing.depth, missing.suggestion.is_some());
        // Whether a type may have the path. If not, `deepest` keeps the closest miss, for the message.
        let mut has_path = |type_name: &str, suggests: bool| {
            let Some(mut missing) =
                self.known.shape(type_name).and_then(|shape| find_missing_key(&shape, path))
            else {
                return true;
            };
            if !suggests {
                missing.suggestion = None;
            }
            if deepest.as_ref().is_none_or(|known| rank(known) < rank(&missing)) {
                deepest = Some(missing);
            }
            false
        };
        let is_for_all = self.settings.types.iter().all(|pattern| pattern == "*");
        if self.judged_types().any(|name| has_path(name, true)) {
            return None;
        }
        // A rule for all types gets no suggestions from types outside the plan: some type has a key near any word.
        let suggests = !is_for_all || self.judged.is_none();
        if self.selected_types().into_iter().any(|name| has_path(name, suggests)) {
            return None;
        }
        let missing = deepest?;
        // A rule that has the near name too may mean the property of an unknown type with this one.
        let near = missing.suggestion.as_deref().and_then(|near| near.rsplit('.').next());
        let is_typo = near.is_some_and(|key| !self.mentions_key(key));
        // The path may belong to a type whose plugin is missing, unless the rule has nothing else to read of a known
        // one.
        let is_explained = !has_all_types && !self.judged_types().any(|name| self.reads_nothing_of(name));
        if is_explained && !is_typo {
            return None;
        }
        let owner = match &self.settings.types[..] {
            _ if is_for_all => "no type has".to_owned(),
            [only] if !only.contains('*') => format!("`{only}` does not have"),
            _ => "none of its types has".to_owned(),
        };
        // Without a plan this is only a warning, which must not read as harmless.
        let effect = if self.judged.is_some() || !missing.is_certain || !self.settings.rejects {
            ""
        } else if is_for_all {
            ", so it may stop every plan that it judges"
        } else {
            ", so it will stop every plan that it judges"
        };
        let name = path[..=missing.depth].join(".");
        let message = format!("The rule `{}` reads `{name}`, which {owner}{effect}", self.name);
        let hint = missing.suggestion.map_or_else(
            || "use the name that a forma or a plan has for the property".to_owned(),
            |near| format!("did you mean `{near}`?"),
        );
        let rejects = missing.is_certain && self.settings.rejects && self.judged_types().next().is_some();
        Some(with_level(undecided(Path::root(), message), rejects).hint(hint))
    }

    /// Whether any word in the rule's strings names this key.
    fn mentions_key(&self, key: &str) -> bool {
        self.mentions.words.iter().any(|word| names_key(word, key))
    }

    /// Whether the rule mentions no property of a type. It can choose a property by the type, so any of its words
    /// counts.
    fn reads_nothing_of(&self, type_name: &str) -> bool {
        self.known.shape(type_name).is_some_and(|shape| {
            let mut keys = shape.schema.names().chain(shape.outputs.iter().map(|name| &**name));
            !keys.any(|key| self.mentions_key(key))
        })
    }

    /// The known types that the rule's patterns select. Wildcards leave out the types that can have any attribute.
    fn selected_types(&self) -> Vec<&str> {
        if self.settings.types.is_empty() {
            let mut all = self.known.matching("*");
            all.retain(|name| *name != TARGET_TYPE && !self.known.is_open(name));
            return all;
        }
        let mut selected = Vec::new();
        for pattern in &self.settings.types {
            if pattern.contains('*') {
                selected.extend(
                    self.known.matching(pattern).into_iter().filter(|name| !self.known.is_open(name)),
                );
            } else if self.known.has(pattern) {
                selected.push(pattern.as_str());
            }
        }
        selected
    }

    /// The warnings for types that the rule names, and that have none of the properties which it reads for its other
    /// types.
    fn unread_types(&self) -> Vec<Diagnostic> {
        let read: BTreeSet<&str> =
            self.mentions.paths.iter().filter_map(|path| Some(path.first()?.as_str())).collect();
        let is_unread = |type_name: &&String| {
            let is_relevant = self.judged.is_none_or(|judged| judged.contains(type_name.as_str()));
            is_relevant && !read.is_empty() && self.reads_nothing_of(type_name)
        };
        let warning = |type_name: &String| {
            let read = backticked(read.iter());
            let message =
                format!("The rule `{}` reads only {read}, which `{type_name}` does not have", self.name);
            with_level(undecided(Path::root(), message), false)
                .hint("read a property of that type too, or give it a rule of its own")
        };
        let named = self.settings.types.iter().filter(|pattern| !pattern.contains('*'));
        named.filter(is_unread).map(warning).collect()
    }
}

/// The first key of a path that a type lacks; `None` if it has the path, or its schema does not say.
fn find_missing_key(shape: &TypeShape, path: &[String]) -> Option<MissingKey> {
    let missing = |depth: usize, keys: Vec<&str>| {
        let near = Suggest::default().nearest(&path[depth], keys);
        let suggestion = near
            .map(|key| path[..depth].iter().map(String::as_str).chain([key]).collect::<Vec<_>>().join("."));
        MissingKey { depth, suggestion, is_certain: depth == 0 || !shape.is_inner }
    };
    let first = path.first()?;
    let outputs = shape.outputs.iter().map(|name| &**name);
    let Some((_, property)) = shape.schema.properties.iter().find(|(key, _)| names_key(first, key)) else {
        if outputs.clone().any(|name| names_key(first, name)) {
            return None;
        }
        return Some(missing(0, shape.schema.names().chain(outputs).collect()));
    };
    let mut hints = property.within.as_deref()?;
    for (depth, word) in path.iter().enumerate().skip(1) {
        let named = hints.named.iter().find(|(key, _)| names_key(word, key)).map(|(_, key)| key);
        match named.or(hints.any.as_deref()) {
            Some(key) => hints = &key.within,
            None if word.parse::<usize>().is_ok() => {}
            None if lists_all_keys(hints) => {
                return Some(missing(depth, hints.named.keys().map(|key| &**key).collect()));
            }
            None => return None,
        }
    }
    None
}

/// Whether hints have every key of their object. Those of a very large type have only secrets, and the keys that lead
/// there.
fn lists_all_keys(hints: &NestedHints) -> bool {
    hints.named.values().any(|key| {
        let is_leaf = key.within.named.is_empty() && key.within.any.is_none();
        is_leaf && !key.hint.opaque || lists_all_keys(&key.within)
    })
}

#[cfg(test)]
mod tests {
    use super::super::known_types::Nesting;
    use super::*;
    use formwork_core_model::{FieldHint, Kind, PropertySchema, Schema};
    use std::sync::Arc;

    #[test]
    fn a_path_is_followed_as_far_as_the_schema_lists_keys() {
        let with = |keys: &[&str], opaque: bool| {
            let mut within = NestedHints::default();
            within.insert(keys.iter().copied(), FieldHint { opaque, ..FieldHint::default() });
            PropertySchema { within: Some(Box::new(within)), ..PropertySchema::new(Kind::Any, "") }
        };
        let properties = [
            ("log_rule".into(), with(&["filter", "max_age"], false)),
            ("tags".into(), with(&[], false)),
            ("large".into(), with(&["login", "password"], true)),
        ];
        let schema =
            Arc::new(Schema { type_name: "T".into(), doc: "".into(), properties: properties.into() });
        let shape =
            TypeShape { schema, outputs: vec!["arn".into()], nesting: Nesting::Listed, is_inner: false };
        let missing = |path: &str| {
            let path: Vec<String> = path.split('.').map(str::to_owned).collect();
            find_missing_key(&shape, &path).map(|missing| (missing.depth, missing.suggestion))
        };
        for path in ["logRule.0.filter.maxAge", "log_rule.filter", "tags.Any", "arn", "large.login.user"] {
            assert_eq!(missing(path), None, "{path}");
        }
        assert_eq!(missing("tgas.Owner"), Some((0, Some("tags".to_owned()))));
        assert_eq!(missing("log_rule.0.fliter"), Some((2, Some("log_rule.0.filter".to_owned()))));
        assert_eq!(missing("color"), Some((0, None)));
    }
}
