//! Warnings about settings that will not reach a model.

use super::{ModelFacts, RESERVED_CONFIG};
use crate::findings::Findings;
use crate::node::Node;
use formwork_core_model::{Desired, Diagnostic, ErrorCode, Expr, ExprLeaf, Json, Path, RefTarget};
use std::collections::BTreeMap;

/// The keys of `config` that say where a provider is, and the kinds that read them.
const CONNECTION: [(&str, &[&str]); 6] = [
    ("api", &["openai", "xai", "azure", "groq", "ollama", "gateway", "custom"]),
    ("apiVersion", &["azure"]),
    ("location", &["vertex"]),
    ("project", &["vertex"]),
    ("region", &["bedrock"]),
    ("resourceName", &["azure"]),
];

/// Checks a provider's `config`. Stored providers may have any, so nothing here is an error.
pub(crate) fn check_config(provider: Node<'_>, findings: &mut Findings) {
    let kind = provider.member("provider").and_then(Node::text);
    for (name, value) in provider.member("config").map_or_default(Node::members) {
        let readers = CONNECTION.iter().find(|(key, _)| *key == name).map(|(_, kinds)| *kinds);
        let problem = match kind {
            _ if value.is_null() => continue,
            _ if RESERVED_CONFIG.contains(&name) => {
                "is set by Formwork, so the provider's calls will fail. Remove it".to_owned()
            }
            Some(kind) if readers.is_some_and(|kinds| !kinds.contains(&kind)) => {
                format!("has no effect on a provider of the kind `{kind}`")
            }
            _ => continue,
        };
        let message = format!("`config.{name}` {problem}");
        findings.warning(ErrorCode::InvalidValue, Path::of(["config", name]), message);
    }
}

/// Warnings for the agents and providers whose `temperature` a model does not take. An agent's model is known if it
/// names one, or refers to a provider or route of its own stack.
pub fn ignored_temperatures(desired: &Desired) -> Vec<Diagnostic> {
    let mut found = Vec::new();
    for stack in &desired.stacks {
        let of_type = |name: &'static str| {
            stack.resources.iter().filter(move |resource| resource.type_name.as_str() == name)
        };
        let by_label = |name: &'static str| {
            ResourcesByLabel(
                of_type(name)
                    .map(|resource| (resource.label.as_str(), Node::from_expression(&resource.properties)))
                    .collect(),
            )
        };
        let providers = by_label("ai_provider");
        let routes = by_label("model_route");
        let mut warn = |path: Path, problem: Option<String>| {
            found.extend(problem.map(|message| Diagnostic::warning(ErrorCode::InvalidValue, path, message)));
        };
        for agent in of_type("agent") {
            let properties = Node::from_expression(&agent.properties);
            let Some(temperature) = properties.member("temperature") else { continue };
            let route = routes.named_by(properties, "model_route_id");
            // Without a route, the agent itself names the provider and the model.
            let targets =
                route.and_then(|route| route.member("targets")).map_or(vec![properties], Node::items);
            let problem = targets.into_iter().find_map(|target| {
                problem(temperature, target.member("model"), providers.named_by(target, "ai_provider_id"))
            });
            warn(agent.properties_path.key("temperature"), problem);
        }
        for provider in of_type("ai_provider") {
            let properties = Node::from_expression(&provider.properties);
            let temperature = properties.member("config").and_then(|config| config.member("temperature"));
            let path = provider.properties_path.key("config").key("temperature");
            warn(path, temperature.and_then(|value| problem(value, None, Some(properties))));
        }
    }
    found
}

/// The properties of a stack's resources of one type, by their labels.
struct ResourcesByLabel<'a>(BTreeMap<&'a str, Node<'a>>);

impl<'a> ResourcesByLabel<'a> {
    /// The properties of the resource that the property `name` refers to.
    fn named_by(&self, properties: Node<'_>, name: &str) -> Option<Node<'a>> {
        let Node::Tree(Expr::Leaf(ExprLeaf::Ref(reference))) = properties.member(name)? else { return None };
        let RefTarget::Resource { label, .. } = &reference.to else { return None };
        self.0.get(label.as_str()).copied()
    }
}

/// The warning if a model ignores or caps this temperature. Without `model`, the provider's default is checked.
fn problem<'a>(temperature: Node<'_>, model: Option<Node<'a>>, provider: Option<Node<'a>>) -> Option<String> {
    let setting = |path: &[&str]| path.iter().try_fold(provider?, |node, name| node.member(name));
    let text = |path: &[&str]| setting(path).and_then(Node::text);
    let model = model.or_else(|| setting(&["default_model"]))?.text()?;
    let facts = ModelFacts::from_model(model);
    let effort = text(&["config", "reasoning_effort"]).or_else(|| text(&["config", "reasoning", "effort"]));
    let thinking = text(&["config", "thinking", "type"])
        .or_else(|| text(&["config", "additionalModelRequestFields", "thinking", "type"]));
    let is_high = temperature.json().and_then(Json::as_f64).is_some_and(|value| value > 1.0);
    if !facts.takes_sampling(effort) || (facts.is_claude() && thinking.is_some_and(|kind| kind != "disabled"))
    {
        Some(format!("The model `{model}` takes no `temperature`, so it is left out of requests. Remove it"))
    } else if is_high && (facts.is_claude() || text(&["provider"]) == Some("bedrock")) {
        Some(format!("The model `{model}` takes a `temperature` of 1 at most, so 1 is sent"))
    } else {
        None
    }
}
