//! Runs `helm template` several times, to find which fields of a chart are generated and which depend on secrets.
//!
//! Some runs use placeholders: fixed values in place of random and time-dependent functions, or in place of secrets. A
//! field that differs between two runs depends on what was replaced.

use super::annotations::{RUNNING, events, runs_at};
use super::generated_values::calls::{DOUBT, Run, Scope};
use super::generated_values::find::{Field, other_differences};
use super::generated_values::pattern::Pattern;
use super::generated_values::traces::{add_copies, add_pinned};
use super::generated_values::view::View;
use super::lookups;
use super::overlay::Overlay;
use super::phase::described;
use super::program::{Helm, HelmError, OutputReader};
use super::release::Renderings;
use super::render_context::RenderContext;
use super::settings::Settings;
use super::texts::{Texts, is_definition};
use super::values::Values;
use crate::capabilities::Capabilities;
use crate::manifests::Manifest;
use formwork_core_model::{Json, sha256_hex};
use std::fmt::Display;
use std::path::Path;

/// The most fields that a warning names.
const MAX_NAMED: usize = 3;

/// The objects of one run, without the hooks that never run.
type Objects = Vec<Manifest>;

/// `helm template` for one release.
pub(super) struct Runs<'a> {
    pub(super) helm: &'a Helm,
    /// The chart's directory or archive.
    pub(super) chart: &'a Path,
    pub(super) overlay: Option<&'a Overlay>,
    pub(super) settings: &'a Settings,
    pub(super) capabilities: &'a Capabilities,
    pub(super) render_context: &'a RenderContext,
    pub(super) values: &'a Values,
    pub(super) reader: OutputReader,
    /// Whether the chart calls a function whose result may equal its placeholder by chance.
    pub(super) is_in_doubt: bool,
}

/// The findings of the runs with placeholders.
#[derive(Default)]
struct Findings {
    fields: Vec<Field>,
    /// The objects with the first placeholders, unless they equal the real ones.
    expected: Option<Vec<Json>>,
}

impl<'a> Runs<'a> {
    /// Renders the chart as often as it takes, and returns the warnings too.
    pub(super) fn renderings(&mut self) -> Result<(Renderings, Vec<String>), HelmError> {
        let render_context = self.render_context;
        match &render_context.derivation {
            _ if !render_context.real.is_empty() => self.with_real_values(),
            Some(derivation) => Ok((self.repeated(derivation)?, Vec::new())),
            None => self.seeing(render_context),
        }
    }

    pub(super) fn overlaid(&self) -> &'a Path {
        self.overlay.map_or(self.chart, |overlay| overlay.path.as_path())
    }

    /// Renders the chart once, and returns the objects in `crds/` and the others.
    pub(super) fn with_definitions(&mut self, chart: &Path) -> Result<(Objects, Objects), HelmError> {
        let values = self.values;
        let all = self.all(chart, Some("--include-crds"), &values.real)?;
        let (definitions, objects) = all.into_iter().partition(|manifest| is_in_crds(&manifest.place.file));
        Ok((definitions, self.running(objects)))
    }

    /// [`Self::renderings`] with the answers of a render context.
    pub(super) fn seeing(&mut self, seen: &RenderContext) -> Result<(Renderings, Vec<String>), HelmError> {
        let values = self.values;
        let answered = lookups::view(self.overlaid(), seen).map_err(unwritable)?;
        let original = answered.as_ref().map_or(self.overlaid(), View::path);
        // 1. Render the chart as it is.
        let (definitions, mut objects) = self.with_definitions(original)?;
        // 2. Render it with placeholders for its random and time-dependent functions, to find the generated fields.
        let marked = View::new(original, Scope::All).map_err(unwritable)?;
        let found = self.with_placeholders(&marked, &objects)?;
        let has_placeholders = found.is_some();
        let Findings { mut fields, expected } = found.unwrap_or_default();
        let mut warnings = Vec::new();
        // Whether objects equal those of the first placeholders, apart from the generated fields.
        let is_expected = |objects: &Objects, fields: &[Field]| {
            let objects = plain(objects);
            expected.as_ref().is_some_and(|expected| {
                expected.len() == objects.len() && other_differences(expected, &objects, fields).is_empty()
            })
        };
        let generates_nothing = has_placeholders && expected.is_none();
        let is_explained =
            generates_nothing || is_expected(&objects, &fields) && all_match(&fields, &plain(&objects));
        // 3. Other differences may come from the order of a map's members, so later runs use a view that fixes it.
        let mut sorted = None;
        if has_placeholders && (!is_explained || values.placeholder.is_some()) {
            sorted = Some(View::new(original, Scope::Order).map_err(unwritable)?);
        }
        let real =
            sorted.as_ref().map_or(Ok(original), |view| view.prepare(Run::First)).map_err(unwritable)?;
        if has_placeholders && !is_explained {
            objects = self.objects(real, &values.real)?;
        }
        // 4. If differences remain, two real renderings show which fields vary.
        if !is_explained && !is_expected(&objects, &fields) {
            let own = plain(&objects);
            // With the placeholders the chart has rendered other objects or fields, so their findings are discarded.
            if expected.as_ref().is_some_and(|expected| expected.len() != own.len())
                || fields.iter().any(|field| field.value(&own).is_none())
            {
                fields.clear();
            }
            let again = plain(&self.objects(real, &values.real)?);
            warnings.extend(self.add_unexplained(&own, &again, &mut fields)?);
        }
        // 5. Add the fields that are made from looked-up values.
        let mut untraced = None;
        if seen.sources().next().is_some() {
            let expected = expected.clone().unwrap_or_else(|| plain(&objects));
            let unexplained = warnings.first().map(|_| Pattern::opaque(self.digest_of_inputs()));
            untraced = add_copies(&mut objects, &mut fields, &expected, unexplained.as_ref()).err();
        }
        add_pinned(&objects, &mut fields, &seen.pinned);
        let mut renderings =
            Renderings { definitions, objects, fields, untraced, expected, ..Renderings::default() };
        // 6. Render it with placeholders for the secret values, to find the fields that depend on secrets.
        if let Some(placeholder) = &values.placeholder {
            let objects = self.objects(real, placeholder).map_err(|_| {
                let reason = "it renders only with the real secrets in `values`, so they cannot be protected";
                HelmError::from(reason.to_owned())
                    .hint("put the secret into a Secret that the chart can name")
            })?;
            renderings.placeholder = Some(plain(&objects));
        }
        Ok((renderings, warnings))
    }

    /// Compares the real objects with those of the placeholders. `None` if the chart does not render with them.
    fn with_placeholders(&mut self, view: &View, real: &[Manifest]) -> Result<Option<Findings>, HelmError> {
        let is_real = |objects: &Objects| objects.iter().map(object_of).eq(real.iter().map(object_of));
        let Some(first) = self.with_first(view)? else { return Ok(None) };
        let mut findings = Findings::default();
        if self.is_in_doubt || !is_real(&first) {
            let values = self.values;
            // The generated fields are those that differ between the first and the second placeholders.
            let second = self.objects(view.prepare(Run::Second).map_err(unwritable)?, &values.real);
            let Some(second) = unless_refused(second)?.filter(|second| second.len() == first.len()) else {
                return Ok(None);
            };
            let expected = plain(&first);
            findings.fields = Field::all(&expected, &plain(&second));
            findings.expected = Some(expected);
        }
        Ok(Some(findings))
    }

    /// The objects with the first placeholders; `None` if the chart fails.
    fn with_first(&mut self, view: &View) -> Result<Option<Objects>, HelmError> {
        let values = self.values;
        if !self.is_in_doubt {
            // The probe fails with `DOUBT` if the chart calls a function whose result may equal its placeholder by chance.
            match self.objects(view.prepare(Run::Probe).map_err(unwritable)?, &values.real) {
                Err(failure) if failure.message.contains(DOUBT) => self.is_in_doubt = true,
                outcome => return unless_refused(outcome),
            }
        }
        unless_refused(self.objects(view.prepare(Run::First).map_err(unwritable)?, &values.real))
    }

    /// Adds the fields that differ between two real renderings although no placeholder shows why, and returns the warning
    /// about them. They may depend on any input.
    fn add_unexplained(
        &self,
        own: &[Json],
        again: &[Json],
        fields: &mut Vec<Field>,
    ) -> Result<Option<String>, HelmError> {
        if own.len() != again.len() {
            return Err("the chart renders another number of objects each time".to_owned().into());
        }
        let places = other_differences(own, again, fields);
        if places.is_empty() {
            return Ok(None);
        }
        // Nothing is known of how these values arise, so their pattern is tied to a digest of all inputs.
        let pattern = Pattern::opaque(self.digest_of_inputs());
        let mut names = Vec::new();
        for (object, path) in places {
            names.push(format!("`{path}` of {}", described(&own[object])));
            let is_json = !path.get(&own[object]).is_some_and(Json::is_string);
            // The new field replaces the generated fields that are inside it.
            fields.retain(|field| field.object != object || !path.contains(&field.path));
            fields.push(Field { object, path, pattern: pattern.clone(), is_json });
        }
        Ok(Some(format!(
            "{} is different at each rendering, for a reason that Formwork cannot find. Its first value is kept, and any \
             change of the chart or its values is refused until you regenerate it",
            listed(&names)
        )))
    }

    /// The texts of the chart and of its values.
    pub(super) fn texts(&self) -> Vec<String> {
        let mut files = Texts::read(self.chart).files;
        // These differ between clones.
        files.retain(|(parts, _)| !parts.iter().any(|part| part.starts_with('.') || part.ends_with('~')));
        files.sort();
        let mut texts: Vec<String> = files.into_iter().map(|(_, text)| text).collect();
        texts.extend(self.settings.values_files.iter().filter_map(|file| std::fs::read_to_string(file).ok()));
        texts.push(self.values.real.clone());
        texts
    }

    /// A digest of those, and of the cluster's capabilities that they mention.
    pub(super) fn digest_of_inputs(&self) -> String {
        let Settings { release, namespace, .. } = self.settings;
        let texts = self.texts();
        let mentions = |word: &str| texts.iter().any(|text| text.contains(word));
        let minor = mentions("KubeVersion").then_some(&self.capabilities.minor);
        let apis: Vec<&String> = self.capabilities.apis.iter().filter(|entry| mentions(entry)).collect();
        sha256_hex(serde_json::json!([texts, release, namespace, minor, apis]).to_string().as_bytes())
    }

    /// Runs `helm template` once, with one optional extra flag, and returns every object that it prints.
    fn all(&mut self, chart: &Path, flag: Option<&str>, values: &str) -> Result<Vec<Manifest>, HelmError> {
        let mut arguments = self.settings.arguments(chart, self.capabilities);
        arguments.extend(flag.map(Into::into));
        if self.render_context.upgrades > 0 && !self.render_context.hides_upgrade {
            arguments.push("--is-upgrade".into());
        }
        let mut output = self.values.run(self.helm, &arguments, values)?;
        if let Some(overlay) = self.overlay {
            output = overlay.finish(&output)?;
        }
        self.reader.objects(&output)
    }

    /// [`Self::all`] without the hooks that never run.
    pub(super) fn objects(&mut self, chart: &Path, values: &str) -> Result<Objects, HelmError> {
        let all = self.all(chart, None, values)?;
        Ok(self.running(all))
    }

    /// Leaves out the hooks that never run, and names those that leave their names to the server.
    fn running(&self, mut all: Vec<Manifest>) -> Objects {
        let runs = |object: &Json| self.settings.has_hooks && runs_at(object, &RUNNING);
        all.retain(|manifest| events(&manifest.object).is_none() || runs(&manifest.object));
        for hook in all.iter_mut().filter(|manifest| events(&manifest.object).is_some()) {
            let metadata = &mut hook.object["metadata"];
            if metadata["name"].is_null()
                && let Some(prefix) = metadata["generateName"].as_str()
            {
                metadata["name"] = format!("{prefix}hook").into();
            }
        }
        all
    }
}

/// The objects of a run; `None` if the chart has failed it.
pub(super) fn unless_refused<T>(outcome: Result<T, HelmError>) -> Result<Option<T>, HelmError> {
    match outcome {
        Err(failure) if failure.is_interruption => Err(failure),
        outcome => Ok(outcome.ok()),
    }
}

/// The error for a temporary view of the chart that cannot be written.
pub(super) fn unwritable(error: impl Display) -> HelmError {
    format!("cannot make a temporary view of it: {error}").into()
}

/// Whether a path that Helm prints is in a `crds/` directory. Older versions of Helm leave out the chart's name.
fn is_in_crds(file: &str) -> bool {
    let parts: Vec<String> = file.split('/').map(str::to_owned).collect();
    is_definition(&parts[1..]) || parts[0] == "crds" && !parts.iter().any(|part| part == "templates")
}

fn object_of(manifest: &Manifest) -> &Json {
    &manifest.object
}

/// Copies the objects out of their manifests.
pub(super) fn plain(objects: &[Manifest]) -> Vec<Json> {
    objects.iter().map(object_of).cloned().collect()
}

/// Whether each field's value matches its pattern, as it does not if it has a map's members in another order.
fn all_match(fields: &[Field], objects: &[Json]) -> bool {
    fields.iter().all(|field| field.value(objects).is_some_and(|value| field.pattern.matches(&value)))
}

/// Joins the first [`MAX_NAMED`] names for a message.
fn listed(names: &[String]) -> String {
    let more = if names.len() > MAX_NAMED { " and more" } else { "" };
    format!("{}{more}", names[..names.len().min(MAX_NAMED)].join(", "))
}
