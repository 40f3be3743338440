//! Takes one source from its request to its resources.

use super::cluster::{self, Needs, Render};
use super::release::{self, Rendering, Stages, outside};
use super::{Document, ObjectOptions, Rendered, Renderer, Request, Sources, objects};
use crate::capabilities::Capabilities;
use crate::helm::phase::{self, Stage};
use crate::helm::render_context::{Address, Answer, ReleaseName, RenderContext};
use crate::manifests::FileLine;
use formwork_core_model::{Diagnostic, ErrorCode, Expr, Severity};
use formwork_forma_model::expansion::{Expanded, Expansion, SourceCall};
use formwork_forma_model::observers::Completeness;
use serde_json::json;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;

/// The most empty lookups that an error names.
const MAX_NOTES: usize = 3;

/// A source while it is expanded.
struct Source<'a> {
    all: &'a Sources,
    call: &'a SourceCall<'a>,
    renderer: &'a dyn Renderer,
    request: &'a Request<'a>,
    needs: Needs,
    /// The warnings about its cluster and its interest in CRDs, from its latest rendering.
    of_cluster: RefCell<Expansion>,
    /// The answers that its latest rendering was given.
    answers: RefCell<Vec<Answer>>,
    /// The template and the line of each `lookup` that has asked for one.
    places: RefCell<BTreeMap<Address, String>>,
    /// Whether a rendering could have its lookups answered.
    was_open: Cell<bool>,
}

/// Fills in the expansion of a source, or returns its errors.
pub(super) fn expand(
    all: &Sources,
    call: &SourceCall<'_>,
    renderer: &dyn Renderer,
    request: &Request<'_>,
    expansion: &mut Expansion,
) -> Result<(), Vec<Diagnostic>> {
    let needs = renderer.needs(request)?;
    let (of_cluster, answers, places, was_open) = Default::default();
    let source = Source { all, call, renderer, request, needs, of_cluster, answers, places, was_open };
    let rendering = source.rendering();
    *expansion = source.of_cluster.take();
    let rendering = match rendering {
        Ok(rendering) => rendering,
        Err(errors) => return source.postpone(errors, expansion),
    };
    if let Some(needs) = &source.needs.release {
        // A chart that has stayed as it was applied may have looked for more since.
        let answers = [&rendering.render_context.answers[..], &source.answers.borrow()[..]].concat();
        expansion.seen = outside::observations(&answers, &needs.name.name);
    }
    let mut warnings = Vec::new();
    expansion.resources = source.resources(rendering, &mut warnings)?;
    expansion.found.extend(warnings);
    Ok(())
}

impl Source<'_> {
    fn key(&self) -> [String; 3] {
        [self.call.stack, self.call.expansion_context.target, self.call.label].map(str::to_owned)
    }

    fn rendering(&self) -> Result<Rendering, Vec<Diagnostic>> {
        let (Some(needs), Some(reader)) = (&self.needs.release, self.call.expansion_context.reader) else {
            return self.in_render_context(RenderContext::default());
        };
        let key = self.key();
        // The placeholders of secret variables would look like an edit.
        if reader.is_repeating() {
            let known = self.all.render_contexts.lock().get(&key).cloned();
            return self.in_render_context(known.unwrap_or_default());
        }
        self.all.render_contexts.lock().remove(&key);
        let rendering = release::rendered(self.call, reader, needs, self, self.request.command == "destroy")?;
        self.all.render_contexts.lock().insert(key, rendering.render_context.clone());
        Ok(rendering)
    }

    /// Gives a chart that has failed after a `lookup` a placeholder, so that it can wait. Other errors are returned.
    fn postpone(
        &self,
        mut errors: Vec<Diagnostic>,
        expansion: &mut Expansion,
    ) -> Result<(), Vec<Diagnostic>> {
        let needs = self.needs.release.as_ref().filter(|needs| needs.calls_lookup);
        // One that has a render context was rendered, and fails only with the placeholders of secret variables.
        let may_wait =
            self.request.command != "destroy" && !self.all.render_contexts.lock().contains_key(&self.key());
        let Some(needs) = needs.filter(|_| may_wait) else { return Err(errors) };
        // An upgrade may fail before its first `lookup`, although it has a cluster.
        let is_blind = !self.was_open.get() && self.answers.borrow().is_empty();
        let answers = if is_blind {
            outside::empty_answers(|open| Some(self.in_render_context(open.clone()).ok()?.rendered))
        } else {
            self.answers.take()
        };
        let Some(error) = errors.first_mut().filter(|_| !answers.is_empty()) else { return Err(errors) };
        for Answer { address, .. } in
            answers.iter().rev().filter(|answer| answer.found.is_empty()).take(MAX_NOTES)
        {
            let place = self.places.borrow().get(address).map_or_default(|place| format!(" at {place}"));
            error.notes.push(format!("`lookup`{place} found nothing for {}", address.shown()));
        }
        let Ok(placeholder) = self.placeholder(&needs.name) else { return Err(errors) };
        expansion.resources = placeholder;
        expansion.seen = outside::observations(&answers, &needs.name.name);
        expansion.seen.completeness = if is_blind { Completeness::Blind } else { Completeness::Failed };
        for mut error in errors {
            if is_blind {
                error.severity = Severity::Warning;
                error = error
                    .refined(ErrorCode::EmptyChartLookup)
                    .note("no cluster was asked, so the chart is left out");
            }
            expansion.found.push(error);
        }
        Ok(())
    }

    /// The last phase of a release without its `spec`, which no plugin applies, and the namespace of `createNamespace`.
    fn placeholder(&self, release: &ReleaseName) -> Result<Vec<Expanded>, Vec<Diagnostic>> {
        let metadata = json!({"name": Stage::After.name(&release.name), "namespace": release.namespace});
        let object =
            json!({"apiVersion": phase::API_VERSION, "kind": phase::KIND, "metadata": metadata}).into();
        let place = FileLine { file: format!("the release {}", release.name), line: 1 };
        let document = Document { place, is_file: false, object, options: ObjectOptions::default() };
        // A rule that selects nothing is an error.
        let settings = self.request.settings.members().unwrap_or_default().into_iter();
        let settings = Expr::object(settings.filter(|(name, _)| &**name != "rules").collect());
        let request = Request { settings: &settings, ..*self.request };
        let documents = objects::prepared(vec![document], &request, true, &mut Vec::new())?;
        objects::resources(documents, &request, &self.all.schemas, &mut Vec::new())
    }
}

impl Stages for Source<'_> {
    fn render(
        &self,
        capabilities: &Capabilities,
        render_context: &RenderContext,
    ) -> Result<Rendered, Vec<Diagnostic>> {
        self.answers.replace(render_context.answers.clone());
        self.was_open.set(self.was_open.get() || render_context.is_open);
        let rendered =
            self.all.render(self.call.renderer, self.renderer, self.request, capabilities, render_context)?;
        if let Some(address) = &rendered.outcome.unanswered {
            self.places.borrow_mut().insert(address.clone(), rendered.outcome.asked_at.clone());
        }
        Ok(rendered)
    }

    fn for_cluster(&self, render: Render<'_>) -> Result<(Rendered, Capabilities), Vec<Diagnostic>> {
        let mut expansion = Expansion::default();
        let outcome = cluster::rendered(self.call, self.request, &self.needs, render, &mut expansion);
        self.of_cluster.replace(expansion);
        outcome
    }

    /// Applies namespaces and rules, lets the renderer arrange the result, and converts it.
    fn resources(
        &self,
        rendering: Rendering,
        warnings: &mut Vec<Diagnostic>,
    ) -> Result<Vec<Expanded>, Vec<Diagnostic>> {
        let Rendering { rendered, capabilities, .. } = rendering;
        warnings.extend(rendered.warnings);
        let objects =
            objects::prepared(rendered.documents, self.request, self.renderer.is_chart(), warnings)?;
        let documents = self.renderer.arrange(self.request, objects)?;
        let mut resources = objects::resources(documents, self.request, &self.all.schemas, warnings);
        if let Err(mistakes) = &mut resources {
            cluster::note_versions(mistakes, self.request, &capabilities);
        }
        resources
    }
}
