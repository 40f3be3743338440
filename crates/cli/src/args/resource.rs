//! Commands of the built-in platform types, generated from their routes and schemas: `create-agent`, `list-agents`,
//! `get-agent`, `update-agent`, `delete-agent`.

use super::{kebab, routed, soat_names};
use clap::{Arg, ArgAction, ArgMatches, Command};
use formwork_api::{Client, json::JsonError};
use formwork_client::files::json_problem;
use formwork_core_model::wording::capitalised;
use formwork_core_model::{Kind, PropertySchema, Schema};
use formwork_platform::{
    ActionBody, ActionField, RestAction, RestRoute, UpdateMode, rest_routes, rest_schema,
};
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::fmt;

/// The id of the flag of an action whose body is an object of strings.
const TEXTS: &str = "texts";
const PARENT_BY_PLACE: &str = "parent-by-place";
const DOCUMENT: &str = "document";

/// A command on a resource type.
#[derive(Debug)]
pub(crate) struct ResourceCall {
    pub(crate) route: &'static RestRoute,
    /// The id of the parent object, if the collection is nested.
    parent: Option<String>,
    pub(crate) action: ResourceAction,
}

/// The action of a command on a resource type, with its arguments.
pub(crate) enum ResourceAction {
    Create {
        body: Result<Map<String, Value>, String>,
    },
    List {
        query: BTreeMap<String, String>,
    },
    Get {
        id: String,
    },
    Update {
        id: String,
        body: Result<Map<String, Value>, String>,
    },
    Delete {
        id: String,
        force: bool,
    },
    Act {
        id: String,
        action: &'static RestAction,
        body: Result<Option<Map<String, Value>>, String>,
    },
    /// A page of the items that an action lists.
    Related {
        id: String,
        path: &'static str,
        query: BTreeMap<String, String>,
    },
}

/// Without the values of properties: they may be credentials.
impl fmt::Debug for ResourceAction {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Create { .. } => formatter.debug_struct("Create").finish_non_exhaustive(),
            Self::List { query } => formatter.debug_struct("List").field("query", query).finish(),
            Self::Get { id } => formatter.debug_struct("Get").field("id", id).finish(),
            Self::Update { id, .. } => {
                formatter.debug_struct("Update").field("id", id).finish_non_exhaustive()
            }
            Self::Delete { id, force } => {
                formatter.debug_struct("Delete").field("id", id).field("force", force).finish()
            }
            Self::Related { id, path, query } => {
                let mut shown = formatter.debug_struct("Related");
                shown.field("id", id).field("path", path).field("query", query).finish()
            }
            Self::Act { id, action, .. } => {
                let mut shown = formatter.debug_struct("Act");
                shown.field("id", id).field("action", &action.operation).finish_non_exhaustive()
            }
        }
    }
}

/// Adds the commands of all types, and those of the agent runtime.
pub(super) fn add_commands(tree: Command) -> Command {
    let of_runtime: Vec<Command> =
        routed::routes().map(|(name, spec)| routed::command(&name, spec)).collect();
    let is_replaced =
        |command: &Command| of_runtime.iter().any(|routed| routed.get_name() == command.get_name());
    let tree = rest_routes().iter().fold(tree, |tree, route| {
        let Some((_, schema)) = rest_schema(route.type_name) else { return tree };
        tree.subcommands(commands(route, &schema).into_iter().filter(|command| !is_replaced(command)))
    });
    tree.subcommands(of_runtime)
}

/// The commands of one type: create, list, get, update and delete, as far as it has those routes, and its actions.
fn commands(route: &'static RestRoute, schema: &Schema) -> Vec<Command> {
    let mut all = Vec::new();
    if let Some(create) = route.create {
        all.push(
            command(create)
                .arg(text("project-id", "The tenant's id [default: the credential's tenant]"))
                .args(property_flags(schema))
                .args(document_flag(route)),
        );
    }
    let filters = route.list_filters.iter().filter(|filter| !is_parent(route, filter));
    all.push(
        command(route.list)
            .args(page_flags())
            .args(filters.map(|filter| text(&kebab(filter), "List only the items with this value")))
            .args(parent_by_flag_or_place(route)),
    );
    all.push(command(route.get).args(id_flags(route)).args(parent_flag(route)));
    if let Some(update) = route.update {
        all.push(
            command(update).args(id_flags(route)).args(property_flags(schema)).args(document_flag(route)),
        );
    }
    if let Some(delete) = route.delete {
        let force = Arg::new("force").long("force").action(ArgAction::SetTrue);
        let force = route.force.then(|| force.help("Also delete the objects that depend on it"));
        all.push(command(delete).args(id_flags(route)).args(parent_flag(route)).args(force));
    }
    let act = |action: &RestAction| {
        let command = command(action.operation).args(id_flags(route));
        let page = action.lists.is_some().then(page_flags);
        command.args(parent_flag(route)).args(action_flags(action)).args(page.into_iter().flatten())
    };
    all.extend(route.actions.iter().map(act));
    all
}

/// The pagination flags.
fn page_flags() -> [Arg; 2] {
    [
        text("limit", "Show at most this many, up to 100").value_name("N"),
        text("offset", "Skip this many").value_name("N"),
    ]
}

/// A command without arguments, named and described after an API operation.
fn command(operation: &str) -> Command {
    let name = kebab(operation);
    let about = about(&name);
    let aliases = soat_names::of_command(&name);
    Command::new(name).about(about).visible_aliases(aliases)
}

/// Derives a command's description from its name: `create-ai-provider` is "Create an AI provider".
fn about(name: &str) -> String {
    let (verb, object) = name.split_once('-').unwrap_or((name, ""));
    let verb = match verb {
        "get" => "Show".to_owned(),
        verb => capitalised(verb),
    };
    let words: Vec<&str> = object.split('-').map(spelled).collect();
    let object = words.join(" ");
    format!("{verb} {}{object}", article(&object))
}

/// A word of a command's name as it is written in prose: acronyms are in capitals.
fn spelled(word: &str) -> &str {
    match word {
        "ai" => "AI",
        "api" => "API",
        word => word,
    }
}

/// The indefinite article for a noun; empty for a plural or an uncountable one.
fn article(object: &str) -> &'static str {
    let uncounted = ["s", "content", "metadata"];
    if object.is_empty() || uncounted.iter().any(|end| object.ends_with(end)) {
        ""
    } else if object.starts_with(['a', 'e', 'i', 'o', 'A']) {
        "an "
    } else {
        "a "
    }
}

fn is_parent(route: &RestRoute, property: &str) -> bool {
    route.parent.is_some_and(|parent| parent.property == property)
}

/// The flag for the parent object of a nested collection. Commands with a flag for each property already have it, under
/// the same name.
fn parent_flag(route: &RestRoute) -> Option<Arg> {
    let parent = route.parent?;
    let flag = Arg::new(format!("property.{}", parent.property)).long(kebab(parent.property));
    Some(flag.value_name("ID").help("The id of the parent object").required(true))
}

/// The arguments for the parent's id in a list command. A list takes no other id, so this one may be positional.
fn parent_by_flag_or_place(route: &RestRoute) -> Vec<Arg> {
    let Some(flag) = parent_flag(route) else { return Vec::new() };
    let place = Arg::new(PARENT_BY_PLACE).value_name("ID").help("The id of the parent object");
    vec![place.conflicts_with(flag.get_id()).required_unless_present(flag.get_id()), flag.required(false)]
}

/// The call of a parsed command, if it is one of a resource type.
pub(super) fn call(name: &str, matches: &ArgMatches) -> Option<ResourceCall> {
    rest_routes().iter().find_map(|route| {
        let is = |operation: &str| name == kebab(operation);
        let action = if route.create.is_some_and(is) {
            ResourceAction::Create { body: body(route, matches, true) }
        } else if is(route.list) {
            ResourceAction::List { query: query(route, matches) }
        } else if is(route.get) {
            ResourceAction::Get { id: id(matches) }
        } else if route.update.is_some_and(is) {
            ResourceAction::Update { id: id(matches), body: body(route, matches, false) }
        } else if route.delete.is_some_and(is) {
            let force = route.force && matches.get_flag("force");
            ResourceAction::Delete { id: id(matches), force }
        } else {
            let action = route.actions.iter().find(|action| is(action.operation))?;
            if action.lists.is_some() {
                let query = given(matches, ["limit", "offset"]);
                let listing = ResourceAction::Related { id: id(matches), path: action.path, query };
                return Some(ResourceCall { route, parent: parent(route, matches), action: listing });
            }
            ResourceAction::Act { id: id(matches), action, body: action_body(action, matches) }
        };
        Some(ResourceCall { route, parent: parent(route, matches), action })
    })
}

/// The id of the parent object on a parsed command line, if the collection is nested.
fn parent(route: &RestRoute, matches: &ArgMatches) -> Option<String> {
    let property = route.parent?.property;
    let by_place = matches.try_get_one::<String>(PARENT_BY_PLACE).ok().flatten();
    by_place.or_else(|| matches.get_one::<String>(&format!("property.{property}"))).cloned()
}

impl ResourceCall {
    /// The path of the collection.
    pub(crate) fn collection(&self) -> String {
        let Some(parent) = self.route.parent else { return self.route.path.to_owned() };
        let id = Client::segment(self.parent.as_deref().unwrap_or_default());
        self.route.path.replacen(&format!("{{{}}}", parent.property), &id, 1)
    }

    /// The method that updates an item.
    pub(crate) fn update_method(&self) -> &'static str {
        if self.route.update_modes.contains(&UpdateMode::Patch) { "PATCH" } else { "PUT" }
    }
}

/// A flag `--NAME` that takes any text.
fn text(name: &str, help: &str) -> Arg {
    Arg::new(name.to_owned()).long(name.to_owned()).value_name("TEXT").help(help.to_owned())
}

/// The two ways to give an object's id: by position and by flag.
fn id_flags(route: &RestRoute) -> [Arg; 2] {
    let flag = kebab(route.id_param);
    let by_flag = Arg::new("by-flag").long(flag).visible_alias("id").value_name("ID").help("The object's id");
    let by_flag = by_flag.aliases(soat_names::of_id_flag(route.path, route.id_param));
    let by_place = Arg::new("by-place").value_name("ID").help("The object's id").conflicts_with("by-flag");
    [by_place.required_unless_present("by-flag"), by_flag]
}

fn id(matches: &ArgMatches) -> String {
    let given = matches.get_one::<String>("by-place").or_else(|| matches.get_one::<String>("by-flag"));
    given.cloned().unwrap_or_default()
}

fn property_flags(schema: &Schema) -> impl Iterator<Item = Arg> {
    schema.properties.iter().map(|(name, property)| {
        let flag = kebab(name);
        let help = property.doc.trim_end_matches('.').to_owned();
        with_value(property.kind, Arg::new(format!("property.{name}")).long(flag).help(help))
    })
}

/// The flag for a guardrail's `document`, which the routes take in place of its rules' own properties.
fn document_flag(route: &RestRoute) -> Option<Arg> {
    let flag = Arg::new(DOCUMENT)
        .long(DOCUMENT)
        .help("`class`, `default_class`, `guard` and the like, as one object");
    (route.type_name == "guardrail").then(|| with_value(Kind::Object, flag))
}

/// The flags for an action's request body.
fn action_flags(action: &RestAction) -> Vec<Arg> {
    match action.takes {
        ActionBody::Nothing => Vec::new(),
        ActionBody::Texts => {
            let flag = Arg::new(TEXTS).long(action.path).value_name("JSON").required(true);
            vec![flag.help("A JSON object of strings")]
        }
        ActionBody::Fields(fields) => {
            let flag = |field: &ActionField| {
                let flag = Arg::new(format!("field.{}", field.name)).long(kebab(field.name));
                let flag = flag.help(field.doc.trim_end_matches('.').to_owned()).required(field.required);
                with_value(field.kind, flag)
            };
            fields.iter().map(flag).collect()
        }
    }
}

/// Builds an action's request body from its flags; `None` if it takes no body.
fn action_body(action: &RestAction, matches: &ArgMatches) -> Result<Option<Map<String, Value>>, String> {
    let mut members = Map::new();
    match action.takes {
        ActionBody::Nothing => return Ok(None),
        ActionBody::Texts => {
            let text = matches.get_one::<String>(TEXTS).map_or("", String::as_str);
            let texts = parsed(Kind::Object, text)
                .map_err(|expected| format!("`--{}` must be {expected}", action.path))?;
            members.extend(texts.as_object().cloned().unwrap_or_default());
        }
        ActionBody::Fields(fields) => {
            for field in fields {
                let Some(text) = matches.get_one::<String>(&format!("field.{}", field.name)) else {
                    continue;
                };
                let value = parsed(field.kind, text)
                    .map_err(|expected| format!("`--{}` must be {expected}", kebab(field.name)))?;
                members.insert(field.name.to_owned(), value);
            }
        }
    }
    Ok(Some(members))
}

/// A flag that takes a value of this kind. A boolean one without a value means `true`.
pub(super) fn with_value(kind: Kind, flag: Arg) -> Arg {
    let flag = flag.value_name(value_name(kind));
    if kind == Kind::Boolean {
        flag.num_args(0..=1).default_missing_value("true")
    } else {
        flag.allow_hyphen_values(true)
    }
}

fn value_name(kind: Kind) -> &'static str {
    match kind {
        Kind::String => "TEXT",
        Kind::Boolean => "BOOL",
        Kind::Integer | Kind::Number => "N",
        Kind::Array | Kind::Object => "JSON",
        Kind::Any => "TEXT|JSON",
    }
}

/// Builds the request body of a create or an update from the flags.
fn body(route: &RestRoute, matches: &ArgMatches, creates: bool) -> Result<Map<String, Value>, String> {
    let mut members = Map::new();
    if creates && let Some(project) = matches.get_one::<String>("project-id") {
        members.insert("project_id".to_owned(), Value::from(project.as_str()));
    }
    if let Some(text) = document_flag(route).and_then(|_| matches.get_one::<String>(DOCUMENT)) {
        let document =
            parsed(Kind::Object, text).map_err(|expected| format!("`--{DOCUMENT}` must be {expected}"))?;
        members.insert(DOCUMENT.to_owned(), document);
    }
    let Some((_, schema)) = rest_schema(route.type_name) else { return Ok(members) };
    for (name, property) in &schema.properties {
        if let Some(text) = matches.get_one::<String>(&format!("property.{name}")) {
            let value = value(property, text, creates)
                .map_err(|expected| format!("`--{}` must be {expected}", kebab(name)))?;
            members.insert(name.to_string(), value);
        }
    }
    Ok(members)
}

/// Parses a flag's value as its property's type. `null` clears a nullable property, and in an update also any other
/// optional property for which it is not a valid string.
fn value(property: &PropertySchema, text: &str, creates: bool) -> Result<Value, String> {
    let is_free_text = property.kind == Kind::String && property.allowed.is_empty();
    let resets = !creates && !property.hint.required_on_create && !is_free_text;
    if (property.nullable || resets) && text == "null" {
        return Ok(Value::Null);
    }
    parsed(property.kind, text)
}

/// Parses a flag's value as JSON, with the same rules as the server's for a request.
fn json(text: &str) -> Result<Value, JsonError> {
    formwork_api::json::parse(text.as_bytes(), formwork_api::json::REQUEST_DEPTH)
}

/// Parses a flag's value as JSON of a kind. The error names the expected kind, and any syntax problem.
pub(super) fn parsed(kind: Kind, text: &str) -> Result<Value, String> {
    let parsed = |fits: fn(&Value) -> bool, expected: &str| match json(text) {
        Ok(value) if fits(&value) => Ok(value),
        Ok(_) => Err(expected.to_owned()),
        Err(error) => Err(format!("{expected}: {}", json_problem(&error))),
    };
    match kind {
        Kind::String => Ok(Value::from(text)),
        Kind::Any => Ok(json(text).unwrap_or_else(|_| Value::from(text))),
        Kind::Boolean => parsed(Value::is_boolean, "`true` or `false`"),
        Kind::Integer => parsed(|value| value.is_i64() || value.is_u64(), "a whole number"),
        Kind::Number => parsed(Value::is_number, "a number"),
        Kind::Array => soat_names::list_of(text).map_or_else(|| parsed(Value::is_array, "a JSON array"), Ok),
        Kind::Object => parsed(Value::is_object, "a JSON object"),
    }
}

/// The query of a list command: its filters and its page.
fn query(route: &RestRoute, matches: &ArgMatches) -> BTreeMap<String, String> {
    let filters = route.list_filters.iter().copied().filter(|filter| !is_parent(route, filter));
    given(matches, filters.chain(["limit", "offset"]))
}

/// The query parameters that were given.
fn given<'a>(matches: &ArgMatches, names: impl IntoIterator<Item = &'a str>) -> BTreeMap<String, String> {
    let value = |name: &str| matches.get_one::<String>(&kebab(name)).cloned();
    names.into_iter().filter_map(|name| Some((name.to_owned(), value(name)?))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_takes_its_parent_by_flag_or_by_place() {
        for line in ["f list-session-messages s", "f list-session-messages --session-id s"] {
            let matches = add_commands(Command::new("f")).get_matches_from(line.split(' '));
            let (name, matches) = matches.subcommand().expect("a command");
            assert_eq!(call(name, matches).expect("a call").collection(), "/sessions/s/messages");
        }
    }

    #[test]
    fn a_command_says_in_a_sentence_what_it_does() {
        let said = [
            ("create-ai-provider", "Create an AI provider"),
            ("list-api-keys", "List API keys"),
            ("get-memory-entry", "Show a memory entry"),
            ("update-file-metadata", "Update file metadata"),
            ("get-actor-tags", "Show actor tags"),
            ("run-eval", "Run an eval"),
            ("purge-trace-content", "Purge trace content"),
            ("rotate-webhook-secret", "Rotate a webhook secret"),
        ];
        for (name, sentence) in said {
            assert_eq!(about(name), sentence);
        }
    }

    #[test]
    fn json_that_cannot_be_read_says_why_and_quotes_no_value() {
        let wrong = |kind, text| parsed(kind, text).expect_err("wrong");
        for (text, message) in [
            (r#"{"a":"canary","a":2}"#, "a JSON object: the key `a` appears twice in one object"),
            (r#"{"a":canary}"#, "a JSON object: syntax error at column"),
            ("[1]", "a JSON object"),
        ] {
            let told = wrong(Kind::Object, text);
            assert!(told.starts_with(message) && !told.contains("canary"), "{told}");
        }
        assert_eq!(wrong(Kind::Integer, "1.5"), "a whole number");
        assert!(
            wrong(Kind::Integer, "99999999999999999999")
                .starts_with("a whole number: an integer does not fit")
        );
    }

    #[test]
    fn printing_a_command_shows_no_property() {
        let body: Map<String, Value> = [("value".to_owned(), Value::from("canary"))].into_iter().collect();
        let create = ResourceAction::Create { body: Ok(body.clone()) };
        let update = ResourceAction::Update { id: "sec_1".to_owned(), body: Ok(body) };
        let shown = format!("{create:?} {update:?}");
        assert!(!shown.contains("canary"), "{shown}");
        assert!(shown.contains("sec_1"), "{shown}");
    }
}
