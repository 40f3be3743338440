//! Finds the arguments with which a module's data sources were read. Nothing here does I/O.
//!
//! The program reports only each result, in which the provider has added defaults and may have rewritten arguments. The
//! requests to the provider have the arguments but no address, so a request is found by its answer.

use super::inner_address;
use crate::schema::{Block, Type};
use crate::value::{Value, msgpack, state_json};
use crate::wire::messages::{ReadDataSourceRequest, StateResponse};
use formwork_model::Json;
use prost::Message as _;
use prost::bytes::Bytes;
use std::collections::BTreeMap;

/// An encoded request for a data source, and its answer. Both are secret.
#[derive(Clone)]
pub(super) struct Exchange {
    pub(super) request: Bytes,
    pub(super) answer: Bytes,
}

/// The requests for one type of data source.
pub(super) struct ReadsOfType {
    /// The attributes that identify a result. Plans and states write those of dynamic type differently.
    compared: BTreeMap<String, Type>,
    arguments_by_result: BTreeMap<Vec<Value>, Vec<Json>>,
}

impl ReadsOfType {
    pub(super) fn new(type_name: &str, block: &Block, exchanges: &[Exchange]) -> Self {
        let value_type = block.value_type();
        let mut compared: BTreeMap<String, Type> =
            block.names().map(|name| (name.clone(), value_type.member(name).clone())).collect();
        compared.retain(|_, member| !member.has_dynamic());

        let ordered_type = with_ordered_sets(&value_type);
        let decode = |exchange: &Exchange| {
            let request = ReadDataSourceRequest::decode(exchange.request.clone()).ok()?;
            if request.type_name != type_name {
                return None;
            }
            let answer = StateResponse::decode(exchange.answer.clone()).ok()?;
            let result = msgpack::decode(&answer.state?.msgpack, &value_type).ok()?;
            let arguments = msgpack::decode(&request.config?.msgpack, &ordered_type).ok()?;
            Some((result.without_unknowns(), plan_json(&arguments)))
        };
        let mut arguments_by_result: BTreeMap<Vec<Value>, Vec<Json>> = BTreeMap::new();
        for (result, arguments) in exchanges.iter().filter_map(decode) {
            let key = compared.keys().map(|name| result.get(name).clone()).collect();
            let all = arguments_by_result.entry(key).or_default();
            if !all.contains(&arguments) {
                all.push(arguments);
            }
        }
        Self { compared, arguments_by_result }
    }

    /// The arguments of each request that had this result.
    pub(super) fn arguments(&self, result: &Json) -> Option<&Vec<Json>> {
        let members =
            self.compared.iter().map(|(name, member)| state_json::decode(&result[name], member).ok());
        self.arguments_by_result.get(&members.collect::<Option<Vec<Value>>>()?)
    }
}

/// The arguments that gave each result in the output of `show -json`, by address. If a request was not seen, as for
/// `terraform_remote_state`, its result stands in for it.
pub(super) fn of_plan(
    plan: &Json,
    exchanges: &[Exchange],
    block_of: impl Fn(&str, &str) -> Option<Block>,
) -> BTreeMap<String, Vec<Json>> {
    let mut by_type = BTreeMap::new();
    let mut found = BTreeMap::new();
    let mut modules = vec![&plan["prior_state"]["values"]["root_module"]];
    while let Some(module) = modules.pop() {
        modules.extend(module["child_modules"].as_array().into_iter().flatten());
        for source in
            module["resources"].as_array().into_iter().flatten().filter(|resource| resource["mode"] == "data")
        {
            let [address, provider, kind] =
                ["address", "provider_name", "type"].map(|key| source[key].as_str().unwrap_or_default());
            let reads = by_type.entry((provider, kind)).or_insert_with(|| {
                block_of(provider, kind).map(|block| ReadsOfType::new(kind, &block, exchanges))
            });
            let result = &source["values"];
            let arguments = reads.as_ref().and_then(|reads| reads.arguments(result)).cloned();
            found
                .insert(inner_address(address).to_owned(), arguments.unwrap_or_else(|| vec![result.clone()]));
        }
    }
    found
}

/// A type with lists in place of its sets, so that their elements keep the order in which a plan shows them.
fn with_ordered_sets(value_type: &Type) -> Type {
    match value_type {
        Type::List(element) | Type::Set(element) => Type::List(Box::new(with_ordered_sets(element))),
        Type::Map(element) => Type::Map(Box::new(with_ordered_sets(element))),
        Type::Object(members) => Type::Object(
            members.iter().map(|(name, member)| (name.clone(), with_ordered_sets(member))).collect(),
        ),
        Type::Tuple(elements) => Type::Tuple(elements.iter().map(with_ordered_sets).collect()),
        Type::String | Type::Number | Type::Bool | Type::Dynamic => value_type.clone(),
    }
}

/// A value as `show -json` writes it.
fn plan_json(value: &Value) -> Json {
    match value {
        Value::Null | Value::Unknown => Json::Null,
        Value::Bool(flag) => (*flag).into(),
        Value::Number(number) => number.to_json(),
        Value::String(text) => text.as_str().into(),
        Value::List(elements) | Value::Set(elements) => elements.iter().map(plan_json).collect(),
        Value::Map(members) => {
            members.iter().map(|(key, member)| (key.as_str(), plan_json(member))).collect()
        }
        Value::Dynamic(_, inner) => plan_json(inner),
    }
}
