//! Finds out from a chart's files whether its output can depend on the cluster, or on its release's past.

use super::lookups::calls_lookup;
use super::release::Crds;
use super::render_context::ReleaseName;
use super::settings::Settings;
use super::texts::{Texts, is_definition};
use crate::sources::cluster::Needs;
use crate::sources::release::ReleaseNeeds;
use std::path::Path;

/// Finds which facts about the cluster a chart may read, by searching its texts. `tpl` runs any string as a template,
/// so the values are searched too. A false match costs a request to the cluster, and changes nothing.
pub(super) fn find(chart: &Path, settings: Settings, values: String) -> Needs {
    let all = Texts::read(chart);
    let is_partial = all.is_partial();
    let mut needs =
        Needs { given_version: settings.kube_version, given_apis: settings.api_versions, ..Needs::default() };
    for (parts, text) in all.files {
        if !is_definition(&parts) {
            needs.texts.push(text);
        } else if settings.crds != Crds::Skip {
            needs.definitions.push(text);
        }
    }
    needs.texts.push(values);
    let files = settings.values_files.iter().filter_map(|file| std::fs::read(file).ok());
    needs.texts.extend(files.map(|bytes| String::from_utf8_lossy(&bytes).into_owned()));
    // A chart that is too large to search is assumed to read everything.
    let reads_all = is_partial || needs.texts.iter().any(|text| passes_capabilities(text));
    needs.reads_apis = reads_all || needs.mentions("APIVersions");
    // The last is the constraint in `Chart.yaml`.
    needs.reads_version = reads_all || needs.mentions("KubeVersion") || needs.mentions("kubeVersion");
    let calls_lookup = is_partial || needs.texts.iter().any(|text| calls_lookup(text));
    if calls_lookup || ["IsInstall", "IsUpgrade", ".Revision"].iter().any(|word| needs.mentions(word)) {
        let name = ReleaseName { namespace: settings.namespace, name: settings.release };
        needs.release = Some(ReleaseNeeds { name, calls_lookup, regenerate: settings.regenerate });
    }
    needs
}

/// Whether a text uses `.Capabilities` as a whole, as in `toYaml .Capabilities`.
fn passes_capabilities(text: &str) -> bool {
    text.split(".Capabilities").skip(1).any(|rest| !rest.starts_with('.'))
}
