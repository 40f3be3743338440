//! `dataset_item`: one case of a dataset: what the agent is told, and what it should answer.

use crate::definition::{Definition, Extra, PlatformType};
use crate::findings::Findings;
use crate::node::Node;
use crate::route::{RestParent, RestRoute, UpdateMode};
use formwork_core_model::{ErrorCode, ImmutableRule, Kind, Path, PropertySchema};

pub(crate) struct DatasetItem;

static ROUTE: RestRoute = RestRoute {
    type_name: "dataset_item",
    path: "/datasets/{dataset_id}/items",
    id_param: "item_id",
    parent: Some(RestParent { type_name: "dataset", property: "dataset_id" }),
    module: "evaluations",
    create: Some("CreateDatasetItem"),
    list: "ListDatasetItems",
    get: "GetDatasetItem",
    update: Some("UpdateDatasetItem"),
    delete: Some("DeleteDatasetItem"),
    // Items are a part of their dataset.
    gated_as: &[
        ("CreateDatasetItem", "evaluations:CreateDataset"),
        ("ListDatasetItems", "evaluations:GetDataset"),
        ("GetDatasetItem", "evaluations:GetDataset"),
        ("UpdateDatasetItem", "evaluations:CreateDataset"),
        ("DeleteDatasetItem", "evaluations:CreateDataset"),
    ],
    update_modes: &[UpdateMode::Put],
    list_filters: &["dataset_id"],
    ..RestRoute::USUAL
};

/// An item that was made from a generation names it.
static EXTRAS: [Extra; 1] = [Extra::new("source_generation_id", "string")];

impl PlatformType for DatasetItem {
    /// Describes the type: its names, properties, routes, and the objects that depend on it.
    fn define(&self) -> Definition {
        let of = |kind: Kind, doc: &'static str| PropertySchema::new(kind, doc);
        Definition {
            title: "DatasetItem",
            noun: "Dataset item",
            id_prefix: "dsit",
            doc: "One case of a dataset.",
            properties: vec![
                (
                    "dataset_id",
                    of(Kind::String, "The dataset it belongs to; cannot change.")
                        .required()
                        .refers_to("dataset")
                        .create_only(),
                ),
                (
                    "input",
                    of(Kind::Array, "The agent's input: messages with `role` and `content`.").required(),
                ),
                ("expected_output", of(Kind::String, "The expected answer.").nullable()),
                ("metadata", of(Kind::Object, "Anything else about it.").nullable()),
            ],
            // An item cannot move to another dataset. The plan warns, and the deploy fails.
            on_immutable: ImmutableRule::Refuse {
                message: "{field} is immutable: item '{native_id}' belongs to '{current}'. Declare a new \
                          dataset_item instead."
                    .into(),
            },
            srn_type: "dataset",
            extra_fields: &EXTRAS,
            // Access policies address an item by the resource name (SRN) of its dataset.
            srn_parent: Some("dataset_id"),
            ..Definition::usual(&ROUTE)
        }
    }

    /// Checks each message of `input`.
    fn check(&self, properties: Node<'_>, findings: &mut Findings) {
        let messages = properties.member("input").map_or_default(Node::items);
        for (index, message) in messages.into_iter().enumerate() {
            check_message(message, &Path::of(["input"]).index(index), findings);
        }
    }
}

/// Checks that an input message has content and a role other than `system`.
fn check_message(message: Node<'_>, at: &Path, findings: &mut Findings) {
    if message.is_expression() {
        return;
    }
    if !message.is_object() {
        findings.error(ErrorCode::WrongType, at.clone(), format!("`{at}` must be an object"));
        return;
    }
    super::check_known(message, &["role", "content"], at, findings);
    let role = message.member("role");
    if role.and_then(Node::text) == Some("system") {
        let message = format!("`{at}.role` cannot be \"system\": the agent's own instructions apply");
        let code = ErrorCode::SystemMessageNotAllowed;
        findings.coded(code, ErrorCode::InvalidValue, at.key("role"), message);
    } else if !role.is_some_and(Node::may_be_text) {
        let message = format!("`{at}.role` is required and must be a non-empty string");
        findings.error(ErrorCode::InvalidValue, at.key("role"), message);
    }
    // The content of a tool's or a document's message is an object.
    let holds =
        |content: Node<'_>| content.is_expression() || content.known_text().is_some() || content.is_object();
    if !message.member("content").is_some_and(holds) {
        let text = format!("`{at}.content` is required and must be a string or an object");
        findings.error(ErrorCode::InvalidValue, at.key("content"), text);
    }
}
