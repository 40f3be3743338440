//! Lets a source, such as a chart, see the kinds that its own CRDs define, so that its second plan renders the same
//! objects as its first.
//!
//! A chart may also render a CRD only if the cluster lacks it. Seeing that kind would make it drop the CRD, with all
//! objects of the kind, so it never sees it.

use super::cluster::{Needs, Render};
use super::leaves::Leaves;
use super::{Document, Rendered};
use crate::capabilities::{Capabilities, api_version_of, is_built_in};
use crate::kinds::is_word;
use crate::manifests;
use crate::object::{group_of, items, text};
use formwork_core_model::{Diagnostic, Expr, Json, Path};
use formwork_forma_model::expansion::Interest;
use std::collections::BTreeSet;

/// The type of a CRD.
pub(super) const CRD_TYPE: &str = "K8S::Apiextensions::CustomResourceDefinition";
/// The most times that a source is rendered again for kinds of its own.
const MAX_ROUNDS: usize = 4;

/// The APIs that a source has been rendered with.
#[derive(Debug)]
pub(super) struct SeenApis(pub(super) BTreeSet<String>);

impl Interest for SeenApis {
    fn type_name(&self) -> &str {
        CRD_TYPE
    }

    fn is_outdated_by(&self, planned: &[Expr]) -> bool {
        planned.iter().flat_map(kinds_of).any(|entry| !self.0.contains(&entry))
    }
}

/// The `GROUP/VERSION/KIND` of each version that a CRD serves.
pub(super) fn kinds_of(definition: &Expr) -> Vec<String> {
    match definition.as_plain() {
        Some(plain) => served_kinds(plain),
        None => served_kinds(&Leaves::default().hide(definition.clone())),
    }
}

/// [`kinds_of`] for a CRD in plain JSON.
fn served_kinds(definition: &Json) -> Vec<String> {
    let spec = &definition["spec"];
    let served = items(&spec["versions"]).iter().filter(|version| version["served"] == true);
    let names = served.map(|version| [&spec["group"], &version["name"], &spec["names"]["kind"]].map(text));
    names.filter(|names| names.iter().all(|name| is_word(name))).map(|names| names.join("/")).collect()
}

/// The CRDs among the rendered documents.
fn definitions(rendered: &Rendered) -> impl Iterator<Item = &Document> {
    rendered.documents.iter().filter(|document| {
        let kind = document.object.at(&Path::of(["kind"])).and_then(Expr::into_plain);
        kind.is_some_and(|kind| kind == "CustomResourceDefinition")
    })
}

/// The kinds that the rendered CRDs define.
fn defined(rendered: &Rendered) -> BTreeSet<String> {
    definitions(rendered).flat_map(|document| kinds_of(&document.object)).collect()
}

/// The kinds that a rendering would add to the cluster. A CRD whose changes are ignored adds none if it exists.
fn added(rendered: &Rendered, capabilities: &Capabilities) -> Vec<String> {
    let without_version = |entry: &str| {
        let parts: Vec<&str> = entry.split('/').collect();
        (parts.len() == 3).then(|| format!("{}/{}", parts[0], parts[2]))
    };
    let existing: BTreeSet<String> =
        capabilities.apis.iter().filter_map(|entry| without_version(entry)).collect();
    let mut added = Vec::new();
    for document in definitions(rendered) {
        for entry in kinds_of(&document.object) {
            let exists = without_version(&entry).is_some_and(|kind| existing.contains(&kind));
            let stays_as_it_is = exists && !document.options.ignore_changes.is_empty();
            if !stays_as_it_is && !capabilities.apis.contains(&entry) {
                added.push(entry);
            }
        }
    }
    added
}

/// Renders a source, and leaves in `capabilities` what it has seen. `installed` are the kinds of the CRDs that its
/// stack has and no other part of the forma declares, and `packaged` is the YAML of those that it has in any case.
pub(super) fn settle(
    capabilities: &mut Capabilities,
    installed: &BTreeSet<String>,
    packaged: &[String],
    render: Render<'_>,
) -> Result<Rendered, Vec<Diagnostic>> {
    let mut outcome = render_with_packaged(capabilities, packaged, render);
    let mut hidden_versions = BTreeSet::new();
    // If the rendering lacks CRDs that the stack has installed, the chart may have dropped them because it saw their
    // kinds. Render it again with their API versions hidden, and take that result if it brings a CRD back.
    let dropped = installed - &outcome.as_ref().map_or_default(defined);
    if !dropped.is_empty() {
        let versions = api_versions(&dropped);
        let mut narrower = capabilities.clone();
        for entry in installed.iter().filter(|entry| versions.contains(api_version_of(entry))) {
            narrower.remove_kind(entry);
        }
        if let Ok(other) = render_with_packaged(&mut narrower, packaged, render) {
            let restored = &defined(&other) & &dropped;
            // A failure does not show which CRDs the chart would drop.
            if outcome.is_ok() {
                hidden_versions = api_versions(&restored);
            }
            if !restored.is_empty() {
                *capabilities = narrower;
                outcome = Ok(other);
            }
        }
    }
    Ok(show_own_kinds(capabilities, outcome?, hidden_versions, render))
}

/// The names of the CRDs that a source leaves out only because it sees their kinds, whoever has installed them.
pub(super) fn omitted_because_installed(
    capabilities: &Capabilities,
    rendered: &Rendered,
    needs: &Needs,
    render: Render<'_>,
) -> BTreeSet<String> {
    if !needs.mentions("CustomResourceDefinition") {
        return BTreeSet::new();
    }
    let suspects = suspects(capabilities, rendered, needs);
    if suspects.is_empty() {
        return BTreeSet::new();
    }
    let names_without = |hidden: &[&String]| {
        let mut narrower = capabilities.clone();
        for entry in hidden {
            narrower.remove_kind(entry);
        }
        render(&narrower).map(|other| names(&other))
    };
    // Hide all suspects at once. If the chart then fails, because it requires one of them, hide one group at a time.
    let found = names_without(&Vec::from_iter(&suspects)).unwrap_or_else(|_| {
        let mut found = BTreeSet::new();
        for group in suspects.iter().map(|entry| group_of(entry)).collect::<BTreeSet<_>>() {
            let hidden: Vec<&String> = suspects.iter().filter(|entry| group_of(entry) == group).collect();
            found.extend(names_without(&hidden).unwrap_or_default());
        }
        found
    });
    &found - &names(rendered)
}

/// The custom kinds that a source sees without rendering their CRDs, and that its texts could define.
fn suspects(capabilities: &Capabilities, rendered: &Rendered, needs: &Needs) -> BTreeSet<String> {
    let own = defined(rendered);
    let mut suspects = BTreeSet::new();
    for entry in &capabilities.apis {
        let Some((api_version, kind)) = entry.rsplit_once('/') else { continue };
        let Some((group, _)) = api_version.split_once('/') else { continue };
        let is_given = needs.given_apis.iter().any(|given| given == entry || given == api_version);
        // `Scale` is the kind of a subresource, which no CRD defines.
        if is_built_in(group) || is_given || kind == "Scale" || own.contains(entry) {
            continue;
        }
        if needs.mentions(group) || !group.ends_with(".k8s.io") && needs.mentions(kind) {
            suspects.insert(entry.clone());
        }
    }
    suspects
}

/// The names of the rendered CRDs.
fn names(rendered: &Rendered) -> BTreeSet<String> {
    let name = |document: &Document| {
        Some(document.object.at(&Path::of(["metadata", "name"]))?.as_plain()?.as_str()?.to_owned())
    };
    definitions(rendered).filter_map(name).collect()
}

fn api_versions(kinds: &BTreeSet<String>) -> BTreeSet<String> {
    kinds.iter().map(|entry| api_version_of(entry).to_owned()).collect()
}

/// Renders a source, which may insist on the kinds of its own `crds/`, since Helm installs those first.
fn render_with_packaged(
    capabilities: &mut Capabilities,
    packaged: &[String],
    render: Render<'_>,
) -> Result<Rendered, Vec<Diagnostic>> {
    render(capabilities).or_else(|errors| {
        let before = capabilities.apis.len();
        let manifests =
            packaged.iter().flat_map(|yaml| manifests::read_rendered("crds", yaml).unwrap_or_default());
        for entry in manifests.flat_map(|manifest| served_kinds(&manifest.object)) {
            capabilities.add_kind(&entry);
        }
        if capabilities.apis.len() > before { render(capabilities) } else { Err(errors) }
    })
}

/// Renders a source again with the kinds of its own CRDs, until it defines no new ones. An API version stays hidden if
/// seeing it makes the source drop a CRD.
fn show_own_kinds(
    capabilities: &mut Capabilities,
    mut rendered: Rendered,
    mut hidden_versions: BTreeSet<String>,
    render: Render<'_>,
) -> Rendered {
    for _ in 0..MAX_ROUNDS {
        let mut wider = capabilities.clone();
        for entry in added(&rendered, capabilities) {
            if !hidden_versions.contains(api_version_of(&entry)) {
                wider.add_kind(&entry);
            }
        }
        if wider == *capabilities {
            break;
        }
        // A chart may refuse to render where its CRDs exist.
        let Ok(other) = render(&wider) else { break };
        let lost = &defined(&rendered) - &defined(&other);
        if lost.is_empty() {
            *capabilities = wider;
            rendered = other;
        }
        hidden_versions.extend(api_versions(&lost));
    }
    rendered
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_custom_kind_can_make_a_source_omit_its_crd() {
        let custom = "example.com/v1/Widget";
        let mut capabilities = Capabilities::assumed(34);
        for entry in ["authorization.k8s.io/v1/SubjectAccessReview", "events.k8s.io/v1/Event", custom] {
            capabilities.add_kind(entry);
        }
        let role = "apiGroups: [rbac.authorization.k8s.io, events.k8s.io, example.com]";
        let needs = Needs { texts: vec![role.to_owned()], ..Needs::default() };
        assert_eq!(Vec::from_iter(suspects(&capabilities, &Rendered::default(), &needs)), [custom]);
    }
}
