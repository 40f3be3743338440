//! Takes one source from its request to its resources.

use super::cluster::{self, Needs, Render};
use super::release::{self, Rendering, Stages};
use super::{Rendered, Renderer, Request, Sources, objects};
use crate::capabilities::Capabilities;
use crate::helm::Situation;
use formwork_core_model::Diagnostic;
use formwork_forma_model::expansion::{Expanded, Expansion, SourceCall};
use std::cell::RefCell;
use std::sync::PoisonError;

/// A source while it is expanded.
struct Source<'a> {
    all: &'a Sources,
    call: &'a SourceCall<'a>,
    renderer: &'a dyn Renderer,
    request: &'a Request<'a>,
    needs: Needs,
    /// The warnings about its cluster and its interest in CRDs, from its latest rendering.
    of_cluster: RefCell<Expansion>,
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
    let source = Source { all, call, renderer, request, needs, of_cluster: RefCell::default() };
    let rendering = source.rendering();
    *expansion = source.of_cluster.take();
    let mut warnings = Vec::new();
    expansion.resources = source.resources(rendering?, &mut warnings)?;
    expansion.found.extend(warnings);
    Ok(())
}

impl Source<'_> {
    fn rendering(&self) -> Result<Rendering, Vec<Diagnostic>> {
        let (Some(needs), Some(reader)) = (&self.needs.release, self.call.surroundings.reader) else {
            return self.in_situation(Situation::default());
        };
        let situations = || self.all.situations.lock().unwrap_or_else(PoisonError::into_inner);
        let key = [self.call.stack, self.call.surroundings.target, self.call.label].map(str::to_owned);
        // The stand-ins of secret variables would look like an edit.
        if reader.is_repeating() {
            let known = situations().get(&key).cloned();
            return self.in_situation(known.unwrap_or_default());
        }
        let rendering = release::rendered(self.call, reader, needs, self, self.request.command == "destroy")?;
        situations().insert(key, rendering.situation.clone());
        Ok(rendering)
    }
}

impl Stages for Source<'_> {
    fn render(
        &self,
        capabilities: &Capabilities,
        situation: &Situation,
    ) -> Result<Rendered, Vec<Diagnostic>> {
        self.all.render(self.call.renderer, self.renderer, self.request, capabilities, situation)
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
