//! `memory_entry`: one thing that a memory holds.

use super::check_texts;
use crate::definition::{Definition, Extra, Filter, PlatformType};
use crate::findings::{Findings, Refusal};
use crate::node::Node;
use crate::route::{RestRoute, UpdateMode};
use crate::types::{array, object, text};
use formwork_core_model::{ImmutableRule, Json, Path};

pub(crate) struct MemoryEntry;

static ROUTE: RestRoute = RestRoute {
    type_name: "memory_entry",
    path: "/memory-entries",
    id_param: "entry_id",
    module: "memories",
    create: Some("CreateMemoryEntry"),
    list: "ListMemoryEntries",
    get: "GetMemoryEntry",
    update: Some("UpdateMemoryEntry"),
    delete: Some("DeleteMemoryEntry"),
    update_modes: &[UpdateMode::Put],
    list_filters: &["memory_id", "include_invalidated"],
    ..RestRoute::USUAL
};

/// Where an entry came from. A changed fact is updated in place, so no entry is invalidated or superseded.
static EXTRAS: [Extra; 4] = [
    Extra::new("source_generation_id", "string"),
    Extra::new("source_conversation_id", "string").computed(|_| Json::Null),
    Extra::new("invalidated_at", "string").computed(|_| Json::Null),
    Extra::new("superseded_by_entry_id", "string").computed(|_| Json::Null),
];

impl PlatformType for MemoryEntry {
    /// Describes the type: its names, properties, routes, and the objects that depend on it.
    fn define(&self) -> Definition {
        Definition {
            title: "MemoryEntry",
            noun: "Memory entry",
            id_prefix: "mem_entry",
            doc: "One thing that a memory holds.",
            properties: vec![
                (
                    "memory_id",
                    text("The memory that holds it; cannot change.")
                        .required()
                        .refers_to("memory")
                        .create_only(),
                ),
                ("content", text("The text to remember.").required()),
                (
                    "source_type",
                    text("Where it came from; cannot change.")
                        .one_of(&["manual", "agent", "extraction", "orchestration"])
                        .default("manual")
                        .create_only(),
                ),
                ("tags", array("Tags.").nullable().shaped(super::texts())),
                ("metadata", object("Anything else about it.").nullable()),
            ],
            // An entry is worth no more than its content, so a new one with the same content is
            // as good: the old one goes once the new one is there.
            on_immutable: ImmutableRule::Replace,
            srn_type: "memory",
            dependents: &[super::document::VECTORS],
            extra_fields: &EXTRAS,
            // Access policies address an entry by the resource name (SRN) of its memory.
            srn_parent: Some("memory_id"),
            ..Definition::usual(&ROUTE)
        }
    }

    /// Checks that the tags are strings.
    fn check(&self, properties: Node<'_>, findings: &mut Findings) {
        check_texts(properties.member("tags"), &Path::of(["tags"]), findings);
    }

    /// Parses the list's `include_invalidated` filter.
    fn parse_filter(&self, _name: &str, value: &str) -> Result<Filter, Refusal> {
        let include: bool =
            value.parse().map_err(|_| Refusal::invalid("`include_invalidated` must be true or false"))?;
        Ok(Filter::Test(Box::new(move |document| {
            include || document.system.get("invalidated_at").is_none_or(Json::is_null)
        })))
    }
}
