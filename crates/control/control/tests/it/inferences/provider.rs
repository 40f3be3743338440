//! A provider in memory that plans, and reports no scope. Its one type manages some members of a group, under the id of
//! that group. A target's `address`, or else a variable, names the server.

use async_trait::async_trait;
use formwork_core_model::reserved::TARGET_ADDRESS;
use formwork_core_model::{
    Catalog, Json, Kind, NativeId, Path, Place, PropertySchema, Schema, Secret, TargetAddress, Tree,
    TypeAbilities, TypeCapabilities, TypeName, TypeRules,
};
use formwork_plugin::{
    CallContext, CreateRequest, DeleteRequest, Operation, OperationErrorCode, Opinion, PlanChangeRequest,
    PluginError, ProgressResult, PropertyChange, ReadRequest, ReadResult, ResourcePlugin, Scope,
    ScopeRequest, UpdateRequest,
};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};

pub(super) const MEMBERS: &str = "DIR::Group::Members";
pub(super) const FIELDS: [&str; 4] = ["group", "members", "note", "seat"];

#[derive(Default)]
pub(super) struct State {
    /// As `SERVER/GROUP/MEMBER`.
    pub(super) members: BTreeSet<String>,
    pub(super) variable: Option<&'static str>,
    /// Whether it reports no address in place of a scope, as in earlier releases.
    pub(super) hides_address: bool,
    pub(super) reads: usize,
    /// The writing calls, each with its group.
    pub(super) calls: Vec<String>,
    /// How many reads after a delete find nothing.
    pub(super) stale_reads: usize,
    made: BTreeMap<NativeId, Json>,
}

impl State {
    fn entries(&self, config: &Secret<Json>, properties: &Json) -> Vec<String> {
        let config = config.expose();
        let server = config["address"].as_str().or(config["profile"].as_str()).or(self.variable).unwrap();
        let server = server.trim_end_matches(".example");
        let group = properties["id"].as_str().unwrap();
        let members = properties["members"].as_array().unwrap().iter();
        members.map(|member| format!("{server}/{group}/{}", member.as_str().unwrap())).collect()
    }

    fn shown(&self, id: &NativeId) -> Json {
        let mut properties = self.made[id].clone();
        if let Some(server) = self.variable {
            properties[TARGET_ADDRESS] = json!(address(Some(server), &Json::Null));
        }
        properties
    }
}

/// The address in the variable, unless the configuration has one.
fn address(variable: Option<&str>, config: &Json) -> TargetAddress {
    let configured = Place::configured(None, &Tree::Plain(config.clone())).address();
    TargetAddress::of_variables(variable.map(|server| ("ADDR", server)).into_iter(), &configured)
}

#[derive(Default)]
pub(super) struct Directory(Mutex<State>);

impl Directory {
    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap()
    }
}

#[async_trait]
impl ResourcePlugin for Directory {
    fn namespace(&self) -> &'static str {
        "DIR"
    }

    fn abilities(&self, _: &TypeName) -> TypeAbilities {
        TypeAbilities::default().with_plans()
    }

    async fn scope(&self, _: &CallContext, request: ScopeRequest) -> Result<Scope, PluginError> {
        let state = self.state();
        let reported = address(state.variable, request.target_config.expose()).to_scope();
        Ok(if state.hides_address { Scope::default() } else { Scope::new(reported) })
    }

    async fn plan_change(&self, _: &CallContext, request: PlanChangeRequest) -> Result<Opinion, PluginError> {
        let mut opinion = Opinion::default();
        let Some(prior) = &request.prior_properties else { return Ok(opinion) };
        for key in FIELDS {
            let desired = request.properties.expose().get(key);
            if prior.get(key) != desired {
                opinion = opinion.change(PropertyChange::new(
                    Path::of([key]),
                    prior.get(key).cloned(),
                    desired.cloned(),
                ));
                if key != "note" {
                    opinion = opinion.replace(Path::of([key]));
                }
            }
        }
        Ok(opinion)
    }

    /// Without a group it makes one up. No two resources can have one `seat`.
    async fn create(&self, _: &CallContext, request: CreateRequest) -> Result<ProgressResult, PluginError> {
        let mut state = self.state();
        let mut properties = request.properties.into_exposed();
        if properties["seat"].is_string()
            && state.made.values().any(|made| made["seat"] == properties["seat"])
        {
            return Ok(ProgressResult::failure(
                Operation::Create,
                OperationErrorCode::InvalidRequest,
                "taken",
            ));
        }
        let number = state.calls.len();
        let group = properties["group"].as_str().map_or_else(|| format!("generated-{number}"), str::to_owned);
        let id = NativeId::from(format!("{group}~{number:08x}"));
        properties["id"] = json!(group);
        let entries = state.entries(&request.target_config, &properties);
        state.members.extend(entries);
        state.calls.push(format!("create {group}"));
        state.made.insert(id.clone(), properties);
        Ok(ProgressResult::success(Operation::Create, id.clone(), state.shown(&id)))
    }

    async fn read(&self, _: &CallContext, request: ReadRequest) -> Result<ReadResult, PluginError> {
        let mut state = self.state();
        state.reads += 1;
        let ReadRequest { resource_type, native_id, target_config, .. } = request;
        let is_stale =
            state.stale_reads > 0 && state.calls.last().is_some_and(|call| call.starts_with("delete"));
        state.stale_reads -= usize::from(is_stale);
        let is_there = |made: &Json| {
            state.entries(&target_config, made).iter().all(|entry| state.members.contains(entry))
        };
        if is_stale || !state.made.get(&native_id).is_some_and(is_there) {
            return Ok(ReadResult::absent(resource_type, native_id));
        }
        let properties = state.shown(&native_id);
        Ok(ReadResult::present(resource_type, native_id, properties))
    }

    async fn update(&self, _: &CallContext, request: UpdateRequest) -> Result<ProgressResult, PluginError> {
        let mut state = self.state();
        let made = state.made.get_mut(&request.native_id).unwrap();
        made["note"] = request.desired_properties.expose()["note"].clone();
        let call = format!("update {}", made["id"].as_str().unwrap());
        state.calls.push(call);
        Ok(ProgressResult::success(
            Operation::Update,
            request.native_id.clone(),
            state.shown(&request.native_id),
        ))
    }

    async fn delete(&self, _: &CallContext, request: DeleteRequest) -> Result<ProgressResult, PluginError> {
        let mut state = self.state();
        let made = state.made.remove(&request.native_id).unwrap();
        for entry in state.entries(&request.target_config, &made) {
            state.members.remove(&entry);
        }
        state.calls.push(format!("delete {}", made["id"].as_str().unwrap()));
        Ok(ProgressResult::success(Operation::Delete, request.native_id, json!({})))
    }
}

struct Rules(Arc<Schema>, TypeCapabilities);

impl TypeRules for Rules {
    fn schema(&self) -> &Arc<Schema> {
        &self.0
    }

    fn capabilities(&self) -> &TypeCapabilities {
        &self.1
    }

    fn abilities(&self) -> TypeAbilities {
        TypeAbilities::default().with_plans()
    }

    fn target_namespace(&self) -> Option<&str> {
        Some("DIR")
    }
}

pub(super) struct Types;

impl Catalog for Types {
    fn get(&self, name: &TypeName) -> Option<Arc<dyn TypeRules>> {
        let properties = FIELDS.map(|field| (field.into(), PropertySchema::new(Kind::Any, ""))).into();
        let schema = Schema { type_name: name.clone(), doc: "".into(), properties };
        let rules: Arc<dyn TypeRules> = Arc::new(Rules(Arc::new(schema), TypeCapabilities::of_plugin()));
        (name.as_str() == MEMBERS).then_some(rules)
    }

    fn names(&self) -> Vec<TypeName> {
        vec![MEMBERS.into()]
    }
}
