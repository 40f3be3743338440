//! Finds a short declaration that plans no change for an existing object.
//!
//! A state does not say which of its values were declared, and declaring all of them is usually invalid. So the search
//! proposes a configuration, has the provider validate and plan it, and repairs the attributes that the provider
//! names. A trim is a rule that may shorten a configuration which already plans no change.

use crate::calls::ProviderSession;
use crate::failure::Failure;
use crate::naming::LIFECYCLE_KEY;
use crate::object::Object;
use crate::schema::{Attribute, AttributeKind, Block, Type};
use crate::value::changes::changes;
use crate::value::dummy_values::with_dummy_values;
use crate::value::ignore::{Ignored, map_objects};
use crate::value::paths::{Pattern, SecretPatterns, pattern};
use crate::value::{Value, nested};
use formwork_model::{Json, Path};
use formwork_plugin::PropertyProblem;
use std::collections::{BTreeMap, BTreeSet};

/// The most rounds of repairs, and the most attempts at shortening the result.
const MAX_REPAIRS: usize = 25;
const MAX_TRIMS: usize = 100;
/// The block with the time limits of an object's calls. Changing it plans nothing.
const TIMEOUTS: &str = "timeouts";

/// The result of the search.
pub(super) struct Declaration {
    pub(super) config: Value,
    /// The attributes whose values the provider does not accept back, such as digests. Their changes must be ignored.
    pub(super) ignored: Vec<String>,
    /// Set if the declaration does not plan empty.
    pub(super) warning: Option<String>,
    /// Whether it plans a replacement.
    pub(super) replaces: bool,
}

/// Repairs a configuration until it plans no change, and then shortens it.
///
/// `earlier` is the stored state from which `object` was read, if there was one. Other resources declare the
/// members named in `delegated`.
pub(super) async fn search(
    session: &mut ProviderSession,
    object: &Object,
    earlier: &Value,
    delegated: &[&str],
    target: &Value,
) -> Result<Declaration, Failure> {
    let kind = session.kind.clone();
    let block = &kind.schema.block;
    let mut choice = MemberChoice::first(block, &object.state, earlier, delegated);
    // A repair can make the result worse, so the best choice so far is kept.
    let mut best: Option<(MemberChoice, TrialResult)> = None;
    for _ in 0..MAX_REPAIRS {
        let result = try_choice(session, object, &choice).await?;
        let next = choice.repaired(block, &object.state, &result);
        if best.as_ref().is_none_or(|(_, best)| result.badness() < best.badness()) {
            best = Some((choice.clone(), result));
        }
        let Some(next) = next else { break };
        choice = next;
    }
    let (mut choice, result) = best.unwrap_or((choice, TrialResult::Differs(Vec::new())));
    let replaces = matches!(result, TrialResult::Replaces(_));
    let warning = result.warning();
    if warning.is_none() {
        let defaults = defaults(session, &choice, &object.state).await;
        let trims = choice.trims(block, &object.state, &[target, &defaults]);
        choice = trimmed(session, object, choice, trims).await?;
        let config = choice.config(block, &object.state);
        // A second pass drops the blocks that have nothing but zero values left.
        let blank = block.blocks.keys().filter(|name| is_blank(config.get(name)));
        let mut trims: Vec<_> = blank.map(|name| (vec![name.clone()], MemberRule::Drop)).collect();
        // A stored state has the spelling of an author, which is kept.
        if earlier.is_null() {
            trims.extend(choice.documents(block, &config));
        }
        choice = trimmed(session, object, choice, trims).await?;
    }
    let ignored = choice.ignored().cloned().collect();
    Ok(Declaration { config: choice.config(block, &object.state), ignored, warning, replaces })
}

/// Tries each trim in turn, and keeps those after which the provider still plans no change.
async fn trimmed(
    session: &mut ProviderSession,
    object: &Object,
    mut choice: MemberChoice,
    trims: Vec<(Pattern, MemberRule)>,
) -> Result<MemberChoice, Failure> {
    let kind = session.kind.clone();
    let config = |choice: &MemberChoice| choice.config(&kind.schema.block, &object.state);
    for (pattern, rule) in trims.into_iter().take(MAX_TRIMS) {
        let shorter = choice.with(pattern, rule);
        if config(&shorter) != config(&choice) && try_choice(session, object, &shorter).await?.badness() == 0
        {
            choice = shorter;
        }
    }
    Ok(choice)
}

/// Whether a value has nothing but zero values at any depth.
fn is_blank(value: &Value) -> bool {
    value.is_zero() || value.children().next().is_some() && value.children().all(is_blank)
}

/// The state that a create would plan without the computed attributes. Providers mark an attribute with a default as
/// computed too, and this shows those defaults. Null if the provider refuses.
async fn defaults(session: &mut ProviderSession, choice: &MemberChoice, state: &Value) -> Value {
    let kind = session.kind.clone();
    let block = &kind.schema.block;
    let mut bare = choice.clone();
    let computed = block.attributes.iter().filter(|(_, attribute)| attribute.computed);
    bare.0.extend(computed.map(|(name, _)| (vec![name.clone()], MemberRule::Drop)));
    let config = with_dummy_values(block, &bare.config(block, state), &mut Vec::new());
    let planned = async {
        session.validate(&config).await?;
        session.plan(&Object::default(), config).await
    };
    planned.await.map_or_default(|planned| planned.object.state)
}

/// The provider's response to one proposed configuration.
enum TrialResult {
    Rejected(Vec<PropertyProblem>),
    /// Declaring these attributes with their own values plans other values.
    Alters(Vec<String>),
    /// The planned changes that force a replacement.
    Replaces(Vec<Path>),
    /// The planned changes; none is success.
    Differs(Vec<Path>),
}

impl TrialResult {
    /// Orders the results: 0 is success, and a rejection is worse than any plan.
    fn badness(&self) -> usize {
        match self {
            Self::Rejected(problems) => usize::MAX / 2 + problems.len(),
            Self::Alters(names) => usize::MAX / 4 + names.len(),
            Self::Replaces(paths) | Self::Differs(paths) => paths.len(),
        }
    }

    /// The warning for the user; `None` if the configuration plans no change.
    fn warning(self) -> Option<String> {
        match self {
            Self::Rejected(problems) => {
                Some(format!("the provider rejects the declaration: {}", Failure::Rejected(problems)))
            }
            Self::Alters(names) => Some(format!("adopting it would change `{}`", names.join("`, `"))),
            Self::Differs(paths) if paths.is_empty() => None,
            Self::Differs(paths) => Some(format!("adopting it would change {}", quoted_paths(&paths))),
            Self::Replaces(paths) => Some(format!(
                "it cannot be adopted as written: the provider would replace it because of {}. Correct that value, or leave the resource out",
                quoted_paths(&paths)
            )),
        }
    }
}

fn quoted_paths(paths: &[Path]) -> String {
    let names: BTreeSet<String> = paths.iter().map(|path| format!("`{path}`")).collect();
    names.into_iter().collect::<Vec<_>>().join(", ")
}

/// The strings that are declared as the state has them, and planned as something else.
fn altered(block: &Block, state: &Value, config: &Value, planned: &Value) -> Vec<String> {
    let can_ignore = !block.has_member(LIFECYCLE_KEY);
    let found = config.members().filter(|(name, value)| {
        can_ignore
            && !value.is_zero()
            && *value == state.get(name)
            && value.as_str().zip(planned.get(name).as_str()).is_some_and(|(own, other)| own != other)
    });
    found.map(|(name, _)| name.clone()).collect()
}

/// Has the provider validate and plan the configuration of a choice.
async fn try_choice(
    session: &mut ProviderSession,
    object: &Object,
    choice: &MemberChoice,
) -> Result<TrialResult, Failure> {
    let kind = session.kind.clone();
    let block = &kind.schema.block;
    let config = choice.config(block, &object.state);
    let mut ignored = Ignored::default();
    for name in choice.ignored() {
        ignored.add(block, name).map_err(Failure::rejected)?;
    }
    let planned = async {
        session.validate_existing(&config).await?;
        session.plan_ignoring(object, config.clone(), &ignored).await
    };
    let planned = match planned.await {
        Err(Failure::Rejected(problems)) => return Ok(TrialResult::Rejected(problems)),
        other => other?,
    };
    let names = altered(block, &object.state, &config, &planned.object.state);
    if !names.is_empty() {
        return Ok(TrialResult::Alters(names));
    }
    // All else follows from a replacement.
    if !planned.replace_paths.is_empty() {
        return Ok(TrialResult::Replaces(planned.replace_paths));
    }
    let found = changes(block, &object.state, &planned.object.state, &SecretPatterns::default());
    // Unknown outputs and respellings follow from the other changes, if there are any.
    let rank = |found: &crate::value::changes::Change| (found.is_respelling, found.change.unknown);
    let least = found.iter().map(rank).min();
    let causes = found.into_iter().filter(|found| Some(rank(found)) == least);
    Ok(TrialResult::Differs(causes.map(|found| found.change.path).collect()))
}

/// An exception to the usual choice of the members to declare.
#[derive(Clone, Copy, PartialEq, Eq)]
enum MemberRule {
    Keep,
    Drop,
    /// Declare a collection of objects without their zero members.
    Thin,
    /// Declare a JSON string as `formae.json` spells it, so that the code can have a document.
    Sort,
    /// Leave it out unless it is required, and ignore its changes.
    Ignore,
}

impl MemberRule {
    /// Whether a member with this rule is part of the declaration.
    fn declares(self) -> bool {
        matches!(self, Self::Keep | Self::Thin | Self::Sort)
    }
}

/// Which attributes and blocks of a state are declared.
#[derive(Clone, Default)]
struct MemberChoice(BTreeMap<Pattern, MemberRule>);

impl MemberChoice {
    /// The first choice to try. It leaves out the values that only the provider or other resources have set: `id`,
    /// `arn`, `tags_all`, the `delegated` members, generated names, and computed collections that were empty when the
    /// object was written, such as the routes that separate resources add to a table.
    fn first(block: &Block, state: &Value, earlier: &Value, delegated: &[&str]) -> Self {
        let dropped = state.members().filter(|(name, value)| {
            let attribute = block.attributes.get(*name);
            let is_computed = attribute.is_none_or(|attribute| attribute.computed);
            let was_filled =
                !earlier.is_null() && earlier.get(name).is_empty() && !value.elements().is_empty()
                    || delegated.contains(&name.as_str());
            is_computed
                && (was_filled || attribute.is_some() && matches!(name.as_str(), "id" | "arn" | "tags_all"))
        });
        let mut dropped: Vec<Pattern> = dropped.map(|(name, _)| vec![name.clone()]).collect();
        add_generated_names(block, state, &[], &mut dropped);
        Self(dropped.into_iter().map(|at| (at, MemberRule::Drop)).collect())
    }

    /// The names of the attributes whose changes are ignored.
    fn ignored(&self) -> impl Iterator<Item = &String> {
        self.0.iter().filter(|(_, rule)| **rule == MemberRule::Ignore).filter_map(|(at, _)| at.first())
    }

    /// A copy with this rule for the member at `pattern`.
    fn with(&self, pattern: Pattern, rule: MemberRule) -> Self {
        let mut next = self.clone();
        next.0.insert(pattern, rule);
        next
    }

    /// The configuration that declares the chosen members of a state.
    fn config(&self, block: &Block, state: &Value) -> Value {
        self.object(block, state, &[])
    }

    /// The configuration of the object at `at`. Required members are always declared, and optional ones without a rule
    /// are declared unless they are deprecated or are attributes with a zero value.
    fn object(&self, block: &Block, state: &Value, at: &[String]) -> Value {
        state.map_members(|name, value| {
            let here = [at, std::slice::from_ref(name)].concat();
            let rule = self.0.get(&here).copied();
            let is_declared = match (block.attributes.get(name), block.blocks.get(name)) {
                (Some(attribute), _) if attribute.required => true,
                (Some(attribute), _) if !attribute.optional || attribute.write_only => false,
                (Some(attribute), _) => {
                    rule.map_or(!attribute.deprecated && !value.is_zero(), MemberRule::declares)
                }
                (None, Some(inner)) if inner.min_items > 0 => true,
                (None, inner) => {
                    rule.map_or(inner.is_some_and(|inner| !inner.block.deprecated), MemberRule::declares)
                }
            };
            match (nested(block, name), block.blocks.get(name)) {
                (_, Some(inner)) if !is_declared || value.is_null() => Value::no_blocks(inner),
                _ if !is_declared => Value::Null,
                (Some(inner), _) => {
                    map_objects(inner, value, &mut |object| self.object(&inner.block, object, &here))
                }
                (None, _) if rule == Some(MemberRule::Thin) => thinned(value),
                (None, _) if rule == Some(MemberRule::Sort) => {
                    sorted_json(value).unwrap_or_else(|| value.clone())
                }
                (None, _) => value.clone(),
            }
        })
    }

    /// The next choice to try; `None` if there is nothing to repair, or no way to.
    fn repaired(&self, block: &Block, state: &Value, result: &TrialResult) -> Option<Self> {
        let declared = declared_members(block, &self.config(block, state));
        let known = declared_members(block, state);
        let mut next = self.clone();
        match result {
            TrialResult::Rejected(problems) => {
                let named = |at: &Pattern| problems.iter().any(|problem| is_about(problem, at));
                let droppable = declared.iter().filter(|(at, member)| !member.is_required && named(at));
                // Computed ones first; among them the innermost, since dropping a whole block loses most.
                if let Some((at, member)) =
                    droppable.max_by_key(|(at, member)| (member.is_computed, at.len(), at.last().cloned()))
                {
                    // A read fills the unset members of a route with empty strings, which are not valid.
                    let can_thin = member.holds_objects && !self.0.contains_key(at);
                    next.0.insert(at.clone(), if can_thin { MemberRule::Thin } else { MemberRule::Drop });
                } else {
                    // Nothing that the errors name can be dropped, so declare a named member that was left out.
                    let missing = known
                        .keys()
                        .find(|at| named(at) && !declared.contains_key(*at) && !self.0.contains_key(*at));
                    next.0.insert(missing?.clone(), MemberRule::Keep);
                }
            }
            TrialResult::Alters(names) => {
                next.0.extend(names.iter().map(|name| (vec![name.clone()], MemberRule::Ignore)));
            }
            TrialResult::Replaces(paths) | TrialResult::Differs(paths) => {
                for path in paths {
                    // In order of preference: declare what was left out there, drop the member, or drop its block.
                    let at = member_at(block, path);
                    let below =
                        known.iter().filter(|(inner, member)| inner.starts_with(&at) && !member.is_required);
                    let missing: Vec<&Pattern> = below
                        .map(|(inner, _)| inner)
                        .filter(|inner| !declared.contains_key(*inner) && !self.0.contains_key(*inner))
                        .collect();
                    let was_filled =
                        at.len() == 1 && block.blocks.contains_key(&at[0]) && !declared.contains_key(&at);
                    if was_filled && known.contains_key(&at) {
                        next.0.insert(at, MemberRule::Keep);
                    } else if !missing.is_empty() {
                        next.0.extend(missing.into_iter().map(|inner| (inner.clone(), MemberRule::Keep)));
                    } else if declared.get(&at).is_some_and(|member| !member.is_required) {
                        next.0.insert(at, MemberRule::Drop);
                    } else {
                        // Declaring a block gives its members their defaults, which the object may not have.
                        let mut outer = (1..at.len()).rev().map(|length| at[..length].to_vec());
                        let is_droppable =
                            |outer: &Pattern| declared.get(outer).is_some_and(|member| !member.is_required);
                        next.0.extend(outer.find(is_droppable).map(|outer| (outer, MemberRule::Drop)));
                    }
                }
            }
        }
        (next.0 != self.0).then_some(next)
    }

    /// The trims that respell the public JSON strings at the top level of a configuration.
    fn documents(&self, block: &Block, config: &Value) -> Vec<(Pattern, MemberRule)> {
        let mut trims = Vec::new();
        for (name, attribute) in &block.attributes {
            let is_ignored = self.ignored().any(|ignored| ignored == name);
            if !attribute.is_secret() && !is_ignored && sorted_json(config.get(name)).is_some() {
                trims.push((vec![name.clone()], MemberRule::Sort));
            }
        }
        trims
    }

    /// The rules that may shorten the declaration. They drop defaults, secrets, `implied` values, and zero members of
    /// objects. Other computed values stay: dropping them never plans a change, and would lose values that the author
    /// declared.
    fn trims(&self, block: &Block, state: &Value, implied: &[&Value]) -> Vec<(Pattern, MemberRule)> {
        let mut trims = Vec::new();
        for (at, member) in declared_members(block, &self.config(block, state)) {
            let is_implied =
                at.len() == 1 && implied.iter().any(|values| values.get(&at[0]) == state.get(&at[0]));
            // The provider may have generated a secret. The keys of a secret map are the author's, and a placeholder for
            // one gets its value from this declaration.
            let is_doubtful = !member.is_computed
                || member.is_secret && !member.is_collection
                || is_implied
                || self.0.get(&at) == Some(&MemberRule::Keep);
            if member.holds_objects {
                trims.push((at.clone(), MemberRule::Thin));
            }
            if member.is_attribute && !member.is_required && is_doubtful && at[0] != TIMEOUTS {
                trims.push((at, MemberRule::Drop));
            }
        }
        trims
    }
}

/// Adds the names that the provider made from a prefix, as `name` from `name_prefix` or `generate_name`, or from nothing.
/// Declaring one would give a replacement the name of the object that it replaces.
fn add_generated_names(block: &Block, object: &Value, at: &[String], found: &mut Vec<Pattern>) {
    for (name, value) in object.members() {
        let here = [at, std::slice::from_ref(name)].concat();
        if let Some(inner) = nested(block, name) {
            for object in value.objects(inner.nesting) {
                add_generated_names(&inner.block, object, &here, found);
            }
        }
        let is_computed = block.attributes.get(name).is_some_and(|attribute| attribute.computed);
        if !is_computed {
            continue;
        }
        let Some(text) = value.as_str() else { continue };
        let has_prefix = [format!("{name}_prefix"), format!("generate_{name}")].iter().any(|key| {
            let prefix = object.get(key).as_str().unwrap_or_default();
            !prefix.is_empty() && text.len() > prefix.len() && text.starts_with(prefix)
        });
        // The provider SDK's unique ids: a timestamp and a counter.
        let is_unique_id = text
            .strip_prefix("terraform-")
            .is_some_and(|rest| rest.len() == 26 && rest.bytes().all(|digit| digit.is_ascii_hexdigit()));
        if has_prefix || is_unique_id {
            found.push(here);
        }
    }
}

/// The schema's facts about an attribute or block that has a value.
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
struct MemberFacts {
    is_attribute: bool,
    is_required: bool,
    is_computed: bool,
    is_secret: bool,
    is_collection: bool,
    /// Whether it is a plain list or set of objects.
    holds_objects: bool,
}

/// The settable attributes that are not null and the blocks that are not empty, at any depth.
fn declared_members(block: &Block, value: &Value) -> BTreeMap<Pattern, MemberFacts> {
    let mut found = BTreeMap::new();
    collect_members(block, value, &[], &mut found);
    found
}

/// Adds the members of the object at `at` to the result of [`declared_members`], recursively.
fn collect_members(block: &Block, object: &Value, at: &[String], found: &mut BTreeMap<Pattern, MemberFacts>) {
    for (name, value) in object.members().filter(|(_, value)| !value.is_null()) {
        let attribute = block.attributes.get(name);
        if attribute.map_or(value.is_empty(), |attribute| !attribute.is_settable()) {
            continue;
        }
        let here = [at, std::slice::from_ref(name)].concat();
        if let Some(inner) = nested(block, name) {
            for object in value.objects(inner.nesting) {
                collect_members(&inner.block, object, &here, found);
            }
        }
        let member = MemberFacts {
            is_attribute: attribute.is_some(),
            is_required: attribute.map_or(block.blocks.get(name).is_some_and(|inner| inner.min_items > 0), |found| found.required),
            is_computed: attribute.is_some_and(|attribute| attribute.computed),
            is_secret: attribute.is_some_and(Attribute::is_secret),
            is_collection: value.children().next().is_some(),
            holds_objects: attribute.is_some_and(|attribute| {
                matches!(&attribute.kind, AttributeKind::Plain(Type::List(element) | Type::Set(element)) if matches!(**element, Type::Object(_)))
            }),
        };
        found.insert(here, member);
    }
}

/// The innermost attribute or block that contains a path.
fn member_at(block: &Block, path: &Path) -> Pattern {
    let mut block = Some(block);
    let mut at = Vec::new();
    for key in pattern(path) {
        let Some(current) = block else { break };
        // The key of a map of blocks is not a member.
        if current.has_member(&key) {
            block = nested(current, &key).map(|inner| &inner.block);
            at.push(key);
        }
    }
    at
}

/// Whether an error is about a member: by its path, or by a word of its text.
fn is_about(problem: &PropertyProblem, at: &Pattern) -> bool {
    let path = pattern(&problem.path);
    let mut words = problem.message.split(|character: char| !character.is_alphanumeric() && character != '_');
    let is_near = path.is_empty() || at.starts_with(&path[..path.len() - 1]);
    !path.is_empty() && path.starts_with(at) && at.len() + 1 >= path.len()
        || is_near && at.last().is_some_and(|name| words.any(|word| word == name))
}

/// A string that holds a JSON object or array, compact and with sorted keys; `None` for any other value.
fn sorted_json(value: &Value) -> Option<Value> {
    let text = value.as_str().filter(|text| text.trim_start().starts_with(['{', '[']))?;
    let mut document: Json = serde_json::from_str(text).ok()?;
    document.sort_all_objects();
    Some(Value::String(document.to_string()))
}

/// A collection whose objects have null in place of zero values.
fn thinned(value: &Value) -> Value {
    let thin = |object: &Value| {
        object.map_members(|_, member| {
            if member.is_zero() && !matches!(member, Value::Number(_)) { Value::Null } else { member.clone() }
        })
    };
    match value {
        Value::List(elements) => Value::List(elements.iter().map(thin).collect()),
        Value::Set(elements) => Value::set(elements.iter().map(thin).collect()),
        other => other.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_computed_secret_is_dropped_unless_it_is_a_map() {
        let secret = |of: Type| json!({ "kind": AttributeKind::Plain(of), "optional": true, "computed": true, "sensitive": true });
        let attributes =
            json!({ "data": secret(Type::Map(Type::String.into())), "token": secret(Type::String) });
        let block: Block = serde_json::from_value(json!({ "attributes": attributes })).unwrap();
        let text = || Value::String("hush".into());
        let data = Value::Map([("password".to_owned(), text())].into());
        let state = Value::Map([("data".to_owned(), data), ("token".to_owned(), text())].into());
        let trims = MemberChoice::default().trims(&block, &state, &[]);
        assert_eq!(trims.into_iter().map(|(at, _)| at).collect::<Vec<_>>(), [["token"]]);
    }
}
