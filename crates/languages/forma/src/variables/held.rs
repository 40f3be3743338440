//! Keeps secret variables out of the settings that say which source to render, such as a chart's URL.
//!
//! Rendering a source passes those settings to programs and writes them to the lock file. So they are first compared
//! with an evaluation that has dummy values for the secrets.

use super::replay::Shared;
use formwork_core_model::{Diagnostic, ErrorCode, Json, Path};
use formwork_forma_model::expansion::{Expander, Expansion, ExpansionContext, SourceCall};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The settings of a source that are plain strings, by name.
type Texts = BTreeMap<Arc<str>, String>;

/// The settings of a source in one evaluation.
struct Settings {
    texts: Texts,
    /// All of them, with `null` for each secret and reference.
    plain: Json,
}

/// An expander that, once a secret variable has been read, defers every source until it is [released](Self::release).
pub(super) struct Holding<'a> {
    expander: &'a dyn Expander,
    record: &'a Shared,
    held: Mutex<Held>,
}

/// The sources that were held back, by label.
#[derive(Default)]
struct Held {
    real: BTreeMap<String, Settings>,
    with_dummy_values: BTreeMap<String, Settings>,
    is_released: bool,
}

impl<'a> Holding<'a> {
    pub(super) fn new(expander: &'a dyn Expander, record: &'a Shared) -> Self {
        Self { expander, record, held: Mutex::default() }
    }

    /// Whether a source has been held back, and not yet been seen with dummy values.
    pub(super) fn awaits_dummy_values(&self) -> bool {
        let held = self.held.lock();
        held.real.keys().any(|label| !held.with_dummy_values.contains_key(label))
    }

    /// From now on a source is expanded, unless a setting was not the same with dummy values.
    pub(super) fn release(&self) {
        self.held.lock().is_released = true;
    }
}

impl Held {
    /// The errors for the settings of a source that depend on a secret variable.
    fn errors(&self, label: &str) -> Vec<Diagnostic> {
        let other = self.with_dummy_values.get(label).map(|settings| &settings.texts);
        let real = self.real.get(label).into_iter().flat_map(|settings| &settings.texts);
        let error = |name: &Arc<str>| {
            let message = format!("`{name}` depends on a secret variable, but is used in the clear");
            Diagnostic::error(ErrorCode::InvalidValue, Path::root().key(Arc::clone(name)), message)
                .hint("compute it from a variable that is not `@Sensitive`")
        };
        real.filter(|(name, text)| other.and_then(|texts| texts.get(*name)) != Some(*text))
            .map(|(name, _)| error(name))
            .collect()
    }

    /// The parts of a source's settings that depend on a secret variable. If dummy values broke the forma, that may be all.
    fn secret_settings(&self, label: &str) -> Vec<Path> {
        let mut paths = Vec::new();
        if let Some(real) = self.real.get(label) {
            let other = self.with_dummy_values.get(label).map_or(&Json::Null, |settings| &settings.plain);
            add_differences(&real.plain, other, &Path::root(), &mut paths);
        }
        paths
    }
}

/// Adds the paths at which two values differ. Collections with other keys or lengths differ as a whole.
fn add_differences(real: &Json, other: &Json, path: &Path, paths: &mut Vec<Path>) {
    match (real, other) {
        (Json::Object(own), Json::Object(others)) if own.keys().eq(others.keys()) => {
            for (key, member) in own {
                add_differences(member, &other[key], &path.key(key.as_str()), paths);
            }
        }
        (Json::Array(own), Json::Array(others)) if own.len() == others.len() => {
            for (index, item) in own.iter().enumerate() {
                add_differences(item, &others[index], &path.index(index), paths);
            }
        }
        _ if real == other => {}
        _ => paths.push(path.clone()),
    }
}

impl Expander for Holding<'_> {
    /// Before the release, only records the settings of a source if a secret has been read. Otherwise expands the
    /// source, unless one of its string settings depends on a secret.
    fn expand(&self, call: &SourceCall<'_>) -> Expansion {
        let (has_secrets, is_real) = {
            let record = self.record.lock();
            (record.has_secrets, record.dummy_value.is_none())
        };
        let mut held = self.held.lock();
        if has_secrets && !held.is_released {
            let settings = call.settings.members().unwrap_or_default().into_iter();
            let texts =
                settings.filter_map(|(name, value)| Some((name, value.as_plain()?.as_str()?.to_owned())));
            let seen = if is_real { &mut held.real } else { &mut held.with_dummy_values };
            seen.insert(
                call.label.to_owned(),
                Settings { texts: texts.collect(), plain: call.settings.to_json(&|_| Json::Null) },
            );
            return Expansion::default();
        }
        let found = held.errors(call.label);
        let secret_settings = held.secret_settings(call.label);
        drop(held);
        if found.is_empty() {
            let expansion_context =
                ExpansionContext { secret_settings: &secret_settings, ..call.expansion_context };
            self.expander.expand(&SourceCall { expansion_context, ..*call })
        } else {
            Expansion { found, ..Expansion::default() }
        }
    }
}

impl std::fmt::Debug for Holding<'_> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Holding").finish_non_exhaustive()
    }
}
