//! `search_types`.

use super::catalog::{Catalog, Entry};
use super::example::Import;
use crate::limit;
use serde::Deserialize;
use serde_json::{Value, json};

/// The most types of one page. Later ones are rarely the wanted one.
const PAGE: usize = 15;
/// The most words of a query that count.
const MAX_WORDS: usize = 16;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Search {
    #[serde(default)]
    query: String,
    #[serde(default)]
    offset: usize,
}

pub(crate) fn search(catalog: &Catalog, Search { query, offset }: &Search) -> Value {
    let found = matches(catalog, query);
    if found.is_empty() {
        let packages = catalog.packages.iter().map(|(name, package)| {
            let prefix = format!("@{name}/");
            limit::without_empty(json!({
                "package": name,
                "types": catalog.types.values().filter(|it| it.module.starts_with(&prefix)).count(),
                "target_config": package.config.as_ref().map(|uri| format!("{uri}#Config")),
                "note": package.directory.is_none().then_some("it is a published package, which cannot be searched"),
            }))
        });
        let next = "Search by a word or a package's name. If a provider is missing, the person can add it, as in \
                    `formwork provider add hashicorp/aws` or `formwork init --include k8s`.";
        return json!({ "types": [], "packages": packages.collect::<Vec<_>>(), "next": next });
    }
    let entry = |it: &&Entry| {
        let import = Import::of(&it.module);
        limit::without_empty(json!({
            "type": it.name,
            "terraform": it.terraform,
            "data_source": it.is_data_source.then_some(true),
            "import": import.line(),
            "class": import.class(&it.class),
            "doc": limit::cut(&it.doc, 100),
        }))
    };
    let head = json!({ "next": "Call `describe_type` with a `type`." });
    limit::page(head, "types", found.iter().skip(*offset).take(PAGE).map(entry), (*offset, Some(found.len())))
}

/// A name's letters and digits in lower case, so that `aws_s3_bucket` is found in `TFAWS::S3::Bucket`.
pub(super) fn key(name: &str) -> String {
    name.chars().filter(char::is_ascii_alphanumeric).map(|letter| letter.to_ascii_lowercase()).collect()
}

/// The types that have every word of a query, or else any, with the best first.
pub(super) fn matches<'c>(catalog: &'c Catalog, query: &str) -> Vec<&'c Entry> {
    let words: Vec<String> =
        query.split_whitespace().map(key).filter(|it| !it.is_empty()).take(MAX_WORDS).collect();
    let whole = words.concat();
    let ranked = |entry: &'c Entry| {
        let names =
            [key(&entry.name), key(entry.terraform.as_deref().unwrap_or_default()), key(&entry.module)];
        let doc = entry.doc.to_ascii_lowercase();
        let unnamed: Vec<&String> =
            words.iter().filter(|word| !names.iter().any(|it| it.contains(*word))).collect();
        let missing = unnamed.iter().filter(|word| !doc.contains(word.as_str())).count();
        let is_end = names.iter().any(|it| it.ends_with(&whole));
        let is_class = words.contains(&key(&entry.class));
        let rank = (missing, unnamed.len(), entry.is_data_source, !is_end, !is_class, entry.name.len());
        (missing < words.len()).then_some((rank, entry))
    };
    let mut found: Vec<_> = catalog.types.values().filter_map(ranked).collect();
    found.sort_by_key(|(rank, _)| *rank);
    let has_all = found.first().is_some_and(|(rank, _)| rank.0 == 0);
    found.into_iter().filter(|(rank, _)| rank.0 == 0 || !has_all).map(|(_, entry)| entry).collect()
}
