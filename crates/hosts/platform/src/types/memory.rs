//! `memory`: a collection of entries that agents remember.

use super::check_texts;
use crate::definition::{Definition, Dependents, Filter, PlatformType};
use crate::findings::{Findings, Refusal};
use crate::node::Node;
use crate::route::{RestRoute, UpdateMode};
use crate::types::{array, text};
use formwork_core_model::{Json, Path};
use formwork_rules::Wildcards;

pub(crate) struct Memory;

static ROUTE: RestRoute = RestRoute {
    type_name: "memory",
    path: "/memories",
    id_param: "memory_id",
    module: "memories",
    create: Some("CreateMemory"),
    list: "ListMemories",
    get: "GetMemory",
    update: Some("UpdateMemory"),
    delete: Some("DeleteMemory"),
    update_modes: &[UpdateMode::Put],
    list_filters: &["project_id", "tags"],
    ..RestRoute::USUAL
};

static DEPENDENTS: [Dependents; 1] = [Dependents::cascading("memory_entry", &["memory_id"])];

impl PlatformType for Memory {
    /// Describes the type: its names, properties, routes, and the objects that depend on it.
    fn define(&self) -> Definition {
        Definition {
            title: "memory",
            noun: "Memory",
            id_prefix: "mem",
            doc: "A collection of entries that agents remember.",
            properties: vec![
                ("name", text("Its name, which need not be unique.").required()),
                ("description", text("Its purpose.").nullable()),
                ("tags", array("Tags.").nullable().shaped(super::texts())),
            ],
            srn_type: "memory",
            dependents: &DEPENDENTS,
            ..Definition::usual(&ROUTE)
        }
    }

    /// Checks that the tags are strings.
    fn check(&self, properties: Node<'_>, findings: &mut Findings) {
        check_texts(properties.member("tags"), &Path::of(["tags"]), findings);
    }

    /// Parses the list's `tags` filter: patterns, separated by commas. A memory passes if one of its tags matches
    /// one.
    fn parse_filter(&self, _name: &str, value: &str) -> Result<Filter, Refusal> {
        let patterns: Vec<String> = value.split(',').map(|pattern| pattern.trim().to_owned()).collect();
        Ok(Filter::Test(Box::new(move |document| {
            let tags = document.properties.get("tags").and_then(Json::as_array);
            let mut tags = tags.into_iter().flatten().filter_map(Json::as_str);
            tags.any(|tag| patterns.iter().any(|pattern| glob_matches(pattern, tag)))
        })))
    }
}

/// Returns whether a memory's tag matches a pattern, in which `*` stands for any text and `?` for one character.
pub fn glob_matches(pattern: &str, tag: &str) -> bool {
    Wildcards::StarAndQuestionMark.matches(pattern, tag)
}
