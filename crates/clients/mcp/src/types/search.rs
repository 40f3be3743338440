//! The MCP tool `search_types`, which finds resource types by words or names.

use crate::limit;
use formwork_core_model::shortened;
use formwork_type_catalog::{Catalog, Entry, PackageFiles, TypeKind};
use serde::Deserialize;
use serde_json::{Value, json};

/// The most types of one page. Later ones are rarely the wanted one.
const PAGE: usize = 15;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Search {
    #[serde(default)]
    query: String,
    #[serde(default)]
    offset: usize,
}

/// Returns a page of the types that match a query. If none does, it lists the project's packages instead.
pub(crate) fn search(catalog: &Catalog, Search { query, offset }: &Search) -> Value {
    let found = catalog.search(query).entries;
    if found.is_empty() {
        let packages = catalog.packages().iter().map(|(name, package)| {
            let is_published = matches!(package.files, PackageFiles::Elsewhere);
            limit::without_empty(json!({
                "package": name,
                "types": catalog.type_count(name),
                "target_config": package.config.as_ref().map(|uri| format!("{uri}#Config")),
                "note": is_published.then_some("it is a published package, which cannot be searched"),
            }))
        });
        let next = "Search by a word or a package's name. If a provider is missing, the person can add it, as in \
                    `formwork provider add hashicorp/aws` or `formwork init --include k8s`.";
        return json!({ "types": [], "packages": packages.collect::<Vec<_>>(), "next": next });
    }
    let entry = |entry: &&Entry| {
        limit::without_empty(json!({
            "type": entry.name,
            "terraform": entry.terraform,
            "data_source": (entry.kind == TypeKind::DataSource).then_some(true),
            "import": entry.import,
            "class": entry.class,
            "doc": shortened(&entry.doc, 100),
        }))
    };
    let head = json!({ "next": "Call `describe_type` with a `type`." });
    limit::page(head, "types", found.iter().skip(*offset).take(PAGE).map(entry), *offset, Some(found.len()))
}
