//! Decides whether a target may lead to a guarded place. A doubt counts as a yes, and no plugin is called.

use crate::shared::roots::{Root, Roots};
use formwork_core_model::{Catalog as _, Evidence, Place, PluginHints};
use formwork_plugin::Scope;
use formwork_services::types::catalog::TypeCatalog;

/// The scope of a place, unless that stands for every target of a provider with nothing to configure.
pub(crate) fn distinguishing_scope(place: &Place) -> Option<Scope> {
    place.scope.clone().map(Scope::new).filter(|scope| !scope.is_only_place())
}

/// Whether a place, or one that is nested in it, may be the guarded one. Nested roots are not compared.
pub(crate) fn leads_to(place: &Place, guarded: &Place, catalog: &TypeCatalog) -> bool {
    place.with_nested().any(|own| guarded.with_nested().any(|other| may_be_same(own, other, catalog)))
}

/// Whether some object of a place could be at the guarded one, or on the way to it.
pub(crate) fn overlaps(place: &Place, guarded: &Place, catalog: &TypeCatalog) -> bool {
    let [own, theirs] = [place, guarded].map(|place| Roots::from_place(place, catalog.hints()));
    // One of our roots is inside theirs, or the path to theirs passes through ours.
    let meets = |theirs: &Root<'_>| {
        own.has_unknown
            || own.known.iter().any(|root| {
                root.directory.starts_with(&theirs.directory)
                    || theirs.route.iter().any(|entry| entry.starts_with(&root.directory))
            })
    };
    leads_to(place, guarded, catalog) || theirs.known.iter().any(meets)
}

fn may_be_same(own: &Place, other: &Place, catalog: &TypeCatalog) -> bool {
    let hints = catalog.hints();
    let Some(namespace) = &own.namespace else { return true };
    if [own, other].iter().any(|place| place.scope.is_some() && distinguishing_scope(place).is_none()) {
        return false;
    }
    // A setting is part of the address if it cannot be changed in place.
    let is_address = |namespace: &str, key: &str| {
        !catalog.config_may_change(namespace, key.split('.').next().unwrap_or_default())
    };
    let mut found = own.compare(other, &is_address);
    // Marking a server as a copy changes its scope, and anybody could mark the original as one.
    if found.evidence == Evidence::Scope
        && !found.may_be_same()
        && (names_copy(own, hints) || names_copy(other, hints))
    {
        found = own.clone().with_scope("").compare(other, &is_address);
    } else if own.scope.is_some() && other.scope.is_some() {
        return found.may_be_same();
    }
    // Roots are compared object by object, and nested places one by one.
    let has_roots = hints.host_settings(namespace).iter().any(|setting| !setting.root_of.is_empty());
    own.namespace == other.namespace && found.may_be_same() && !has_roots && !hints.nests_targets(namespace)
}

/// Whether the configuration of a place says that its server is a copy of another.
fn names_copy(place: &Place, hints: &PluginHints) -> bool {
    hints.clone_settings().any(|(namespace, setting)| {
        place.namespace.as_deref() == Some(namespace)
            && place.settings.keys().any(|key| key.eq_ignore_ascii_case(setting))
    })
}
