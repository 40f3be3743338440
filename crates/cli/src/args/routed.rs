//! Commands of the agent runtime, generated from its routes: the path's parameters, the query and the fields of the
//! body are flags. A route that replaces one of a resource type also replaces that command.

use super::resource::{parsed, with_value};
use super::{kebab, soat_names};
use clap::{Arg, ArgMatches, Command};
use formwork_api::{Client, HttpMethod};
use formwork_core_model::Kind;
use formwork_platform::{ActionBody, rest_routes};
use formwork_server::{Admission, RouteSpec};
use serde_json::{Map, Value};
use std::fmt;

const BY_PLACE: &str = "by-place";

/// A request for one of the runtime's routes.
pub(crate) struct RoutedCall {
    pub(crate) method: HttpMethod,
    pub(crate) path: String,
    pub(crate) query: Vec<(String, String)>,
    /// The body if the route takes one, or the error message for an invalid flag.
    pub(crate) body: Result<Option<Value>, String>,
    /// Whether the response may take as long as the work does.
    pub(crate) is_patient: bool,
    /// Whether a `status` in the response is that of the work which the request has started or continued.
    pub(crate) reports_work: bool,
}

/// Without the body, which may hold credentials.
impl fmt::Debug for RoutedCall {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("RoutedCall").field("path", &self.path).finish_non_exhaustive()
    }
}

/// The routes that have commands, each with its command's name.
pub(super) fn routes() -> impl Iterator<Item = (String, &'static RouteSpec)> {
    #[cfg(feature = "agents")]
    let specs = formwork_agent_runtime::specs();
    #[cfg(not(feature = "agents"))]
    let specs: &[RouteSpec] = &[];
    let with_token = specs.iter().filter(|spec| spec.admission.is_versioned());
    with_token.map(|spec| (soat_names::ours(kebab(spec.operation_id)), spec))
}

/// The names of the `{parameters}` in a route's path.
fn parameters(spec: &RouteSpec) -> Vec<&'static str> {
    spec.path.split('/').filter_map(|segment| segment.strip_prefix('{')?.strip_suffix('}')).collect()
}

/// The fields of the body that the path and the query do not already give.
fn fields(spec: &'static RouteSpec) -> impl Iterator<Item = (&'static String, &'static Value)> {
    let mut given = parameters(spec);
    given.extend(spec.query.iter().map(|parameter| parameter.name));
    let all = spec.body.iter().filter_map(|schema| schema["properties"].as_object()).flatten();
    all.filter(move |(name, _)| !given.contains(&name.as_str()))
}

/// The kind of value for the name of a JSON Schema type.
fn kind(name: Option<&str>) -> Kind {
    match name {
        Some("string") => Kind::String,
        Some("boolean") => Kind::Boolean,
        Some("integer") => Kind::Integer,
        Some("number") => Kind::Number,
        Some("array") => Kind::Array,
        Some("object") => Kind::Object,
        _ => Kind::Any,
    }
}

/// Whether `command` replaces an action of a resource type that requires `field`. Leaving that flag out then stays a
/// usage error.
fn is_required_by_replaced(command: &str, field: &str) -> bool {
    rest_routes().iter().flat_map(|route| route.actions).any(|action| {
        let ActionBody::Fields(fields) = action.takes else { return false };
        fields.iter().any(|declared| declared.required && declared.name == field)
            && kebab(action.operation) == command
    })
}

/// Builds the command for a route. The last id in its path may also be given by position.
pub(super) fn command(name: &str, spec: &'static RouteSpec) -> Command {
    let flag = |name: &str, doc: &str| {
        Arg::new(format!("routed.{name}")).long(kebab(name)).help(doc.trim_end_matches('.').to_owned())
    };
    let mut command =
        Command::new(name.to_owned()).about(spec.summary).visible_aliases(soat_names::of_command(name));
    let mut ids = parameters(spec);
    if let Some(last) = ids.pop() {
        let doc = "The object's id";
        let by_flag = flag(last, doc)
            .value_name("ID")
            .visible_alias("id")
            .aliases(soat_names::of_id_flag(spec.path, last));
        let by_place = Arg::new(BY_PLACE).value_name("ID").help(doc).conflicts_with(by_flag.get_id());
        command = command.arg(by_place.required_unless_present(by_flag.get_id())).arg(by_flag);
    }
    let parents =
        ids.into_iter().map(|id| flag(id, "The id of the parent object").value_name("ID").required(true));
    let query = spec
        .query
        .iter()
        .map(|parameter| with_value(kind(Some(parameter.kind)), flag(parameter.name, parameter.doc)));
    let body = fields(spec).map(|(field, schema)| {
        let flag = flag(field, schema["description"].as_str().unwrap_or_default());
        with_value(kind(schema["type"].as_str()), flag.required(is_required_by_replaced(name, field)))
    });
    command.args(parents).args(query).args(body)
}

/// The request of a parsed command, if it is one of these.
pub(super) fn call(name: &str, matches: &ArgMatches) -> Option<RoutedCall> {
    let (_, spec) = routes().find(|(known, _)| known == name)?;
    let given = |name: &str| matches.get_one::<String>(&format!("routed.{name}"));
    let mut path = spec.path.to_owned();
    for parameter in parameters(spec) {
        let id = given(parameter).or_else(|| matches.get_one::<String>(BY_PLACE))?;
        path = path.replace(&format!("{{{parameter}}}"), &Client::segment(id));
    }
    let query = spec
        .query
        .iter()
        .filter_map(|parameter| Some((parameter.name.to_owned(), given(parameter.name)?.clone())))
        .collect();
    let member = |(name, schema): (&String, &Value)| {
        let value = parsed(kind(schema["type"].as_str()), given(name)?);
        Some(
            value
                .map(|value| (name.clone(), value))
                .map_err(|expected| format!("`--{}` must be {expected}", kebab(name))),
        )
    };
    let members: Result<Map<String, Value>, String> = fields(spec).filter_map(member).collect();
    let method = match spec.method.as_str() {
        "GET" => HttpMethod::Get,
        "PUT" => HttpMethod::Put,
        "PATCH" => HttpMethod::Patch,
        "DELETE" => HttpMethod::Delete,
        _ => HttpMethod::Post,
    };
    let body = members.map(|members| spec.body.is_some().then_some(Value::Object(members)));
    let is_patient = spec.admission == Admission::Patient;
    // A tool's result has whatever fields the tool chooses.
    let reports_work = is_patient && spec.operation_id != "callTool";
    Some(RoutedCall { method, path, query, body, is_patient, reports_work })
}

#[cfg(all(test, feature = "agents"))]
mod tests {
    use super::super::{Command, parse};
    use super::*;
    use serde_json::json;

    fn call(line: &str) -> RoutedCall {
        match parse(line.split(' ').map(Into::into), |_| Vec::new()).expect(line).command {
            Command::Routed(call) => call,
            other => panic!("{line}: {other:?}"),
        }
    }

    #[test]
    fn a_read_and_a_tool_report_no_work_of_their_own() {
        for (line, expected) in [
            ("f start-run --orchestration-id o --wait", true),
            ("f fire-trigger t", true),
            ("f get-document-status d", false),
            ("f call-tool t", false),
        ] {
            assert_eq!(call(line).reports_work, expected, "{line}");
        }
    }

    #[test]
    fn flags_become_the_path_the_query_and_the_body() {
        for line in [
            "f generate-session-response a/b --model m --wait",
            "f generate-session-response --wait true --session_id a/b --model m",
        ] {
            let call = call(line);
            assert_eq!(call.path, "/sessions/a%2Fb/generate");
            assert_eq!(call.query, [("wait".to_owned(), "true".to_owned())]);
            assert_eq!(call.body, Ok(Some(json!({ "model": "m" }))));
        }
        assert_eq!(
            call("f search-knowledge --memory-ids 1").body,
            Err("`--memory-ids` must be a JSON array".to_owned())
        );
        assert_eq!(call("soat add-session-message --session-id s --message hi").path, "/sessions/s/messages");
    }
}
