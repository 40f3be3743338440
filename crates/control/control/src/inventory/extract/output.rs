//! Renders the collected resources as files. This evaluates schemas, which blocks.

use super::selection::parent_of;
use super::{ExtractForma, ExtractFormat, ExtractInput, ExtractedForma, template};
use formwork_core_model::{Catalog as _, ErrorCode, Expr, Json, Path, ProjectId, TypeName};
use formwork_forma_model::Schemas;
use formwork_forma_model::extract::{
    ExtractRequest, ExtractWriter, Extracted, ExtractedFile, FoundResource, ImportIds, LinkContext,
    ObservedLeaf, PackageShapes, Parents, Report, deletions, note_unread,
};
use formwork_forma_model::versions::{Dispatch, Narrowing, SchemaLocation};
use formwork_services::error::ControlError;
use formwork_services::types::catalog::TypeCatalog;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The options, types and writer for rendering an extract.
pub(super) struct Renderer {
    pub(super) request: ExtractForma,
    pub(super) project: ProjectId,
    pub(super) catalog: Arc<TypeCatalog>,
    pub(super) schemas: Option<Arc<dyn Schemas>>,
    pub(super) writer: Arc<dyn ExtractWriter>,
}

impl Renderer {
    /// Renders the input in the requested format, for the API versions that its targets use.
    pub(super) fn render(&self, mut input: ExtractInput) -> Result<ExtractedForma, ControlError> {
        let manifests = self.schemas.as_ref().map_or_default(|schemas| schemas.versions());
        let is_extensible = |namespace: &str| {
            self.schemas.as_ref().is_some_and(|schemas| schemas.adding_command(namespace).is_some())
        };
        let configs = Dispatch::with_nearest_versions(&input.configs, &manifests, &is_extensible);
        // The other formats import nothing. Their versions only say which properties can be set.
        let dispatch =
            if self.request.location == SchemaLocation::Remote && self.request.format == ExtractFormat::Pkl {
                Dispatch::unversioned()
            } else {
                Dispatch::from_configs(&configs, &manifests, self.request.location)
                    .map_err(|error| ControlError::validation(format!("{error}; {}", error.hint())))?
            };
        for resource in &mut input.resources {
            resource.version = dispatch.version(&resource.target).map(str::to_owned);
            self.hide_write_only(resource);
        }
        let mut packages = self.read(&input, &dispatch, Schemas::shapes)?;
        let has_platform = input.resources.iter().any(|resource| !resource.has_target());
        let internal_error = |message: String| ControlError::new(ErrorCode::InternalError, message);
        if has_platform {
            packages.push(self.writer.platform_shapes().map_err(internal_error)?);
        }
        let parents = self.parents_of(&input);
        let context = LinkContext {
            project: &self.project,
            parents: &parents,
            hints: self.catalog.hints(),
            imports: &input.imports,
            matches_ids: true,
            writes_documents: self.request.format == ExtractFormat::Pkl,
        };
        note_unread(&mut input.resources, context.imports, context.hints);
        self.writer.link(&mut input.resources, &packages, &context);
        if self.request.format == ExtractFormat::Pkl {
            return self.pkl(&input, &packages);
        }
        // The other formats are written as one document, from the resources that their types can declare.
        let mut types = self.read(&input, &dispatch, Schemas::types)?;
        if has_platform {
            types.extend(self.writer.platform_types().map_err(internal_error)?);
        }
        let mut reports = Vec::new();
        input.resources = self.writer.declarable(input.resources, &types, &mut reports);
        let written = if self.request.format == ExtractFormat::Formation {
            template::from_input(&input, &*self.catalog, &mut reports)
        } else {
            let written = self.writer.document(&self.writer_request(&input, &packages), &types, &mut reports);
            reports.extend(deletions(&reports, &input.resources));
            written
        };
        one_file(&*self.writer, self.request.format, &written, reports)
    }

    /// Writes the extract in Pkl, with the URIs of its packages if it imports the published ones.
    fn pkl(&self, input: &ExtractInput, shapes: &[PackageShapes]) -> Result<ExtractedForma, ControlError> {
        let packages = PackageShapes::plugin_names(shapes);
        let mut published = BTreeMap::new();
        if let (Some(schemas), SchemaLocation::Remote) = (&self.schemas, self.request.location) {
            for name in &packages {
                published.insert(name.clone(), schemas.published(name).map_err(ControlError::validation)?);
            }
        }
        let forma = self.writer.pkl(&self.writer_request(input, shapes));
        Ok(ExtractedForma { forma, packages, published, provider_versions: BTreeMap::new() })
    }

    /// Hides the write-only strings and the platform's credentials that the state has in the clear, as it does with
    /// one that a newer schema has marked, or that is made of public references.
    fn hide_write_only(&self, resource: &mut FoundResource) {
        let Some(rules) = self.catalog.get(&resource.type_name) else {
            return;
        };
        // Only literals can be in the clear, so replace references and secrets with null.
        let Ok(literals) = resource
            .properties
            .try_map::<(), std::convert::Infallible>(&mut |_, _| Ok(Some(Json::Null.into())));
        let literals = literals.and_then(formwork_core_model::Tree::into_plain).unwrap_or_default();
        if !resource.has_target() {
            for path in rules.sensitive(&Expr::Plain(literals)) {
                resource.properties.replace_plain(&path, |_| ObservedLeaf::Secret);
            }
            return;
        }
        for path in formwork_planner::secret_paths(&*rules, &Path::root(), &literals) {
            if formwork_planner::is_write_only(rules.schema(), &path) {
                resource.properties.replace_plain(&path, |_| ObservedLeaf::Secret);
            }
        }
    }

    fn writer_request<'a>(
        &'a self,
        input: &'a ExtractInput,
        packages: &'a [PackageShapes],
    ) -> ExtractRequest<'a> {
        ExtractRequest {
            packages,
            formae: "@formae/",
            stacks: &input.stacks,
            targets: &input.targets,
            policies: &input.policies,
            resources: &input.resources,
            new_stack: &self.request.new_stack,
            secrets: self.request.secrets,
            split: self.request.split,
            import_ids: ImportIds::Unmanaged,
        }
    }

    /// The parent of each collected type that has one.
    fn parents_of(&self, input: &ExtractInput) -> Parents {
        let types: BTreeSet<&TypeName> = input.resources.iter().map(|resource| &resource.type_name).collect();
        let mut open: Vec<TypeName> = types.into_iter().cloned().collect();
        let mut parents = Parents::new();
        // Ancestors too: a resource whose parent is not extracted refers to the next one up.
        while let Some(name) = open.pop() {
            let Some(parent) = parent_of(&name, &self.catalog) else {
                continue;
            };
            let above = parent.type_name.clone();
            if parents.insert(name, parent).is_none() {
                open.push(above);
            }
        }
        parents
    }

    /// Reads the schema packages of the selected resources, each narrowed to the API version in use.
    fn read<T>(
        &self,
        input: &ExtractInput,
        dispatch: &Dispatch,
        read: impl Fn(&(dyn Schemas + 'static), &str, &Narrowing) -> Result<Vec<T>, String>,
    ) -> Result<Vec<T>, ControlError> {
        let Some(schemas) = self.schemas.as_deref() else { return Ok(Vec::new()) };
        let of_type =
            input.resources.iter().filter_map(|resource| resource.type_name.as_str().split_once("::"));
        let of_target = input.targets.iter().map(|target| &*target.namespace);
        let namespaces: BTreeSet<&str> = of_type.map(|(namespace, _)| namespace).chain(of_target).collect();
        let mut all = Vec::new();
        for namespace in namespaces {
            let types = input.resources.iter().map(|resource| resource.type_name.as_str());
            let narrowing = dispatch.narrowing(namespace).of_types(types);
            all.extend(read(schemas, namespace, &narrowing).map_err(ControlError::validation)?);
        }
        Ok(all)
    }
}

/// A document or a template as the one file of an extract.
pub(super) fn one_file(
    writer: &dyn ExtractWriter,
    format: ExtractFormat,
    written: &Json,
    reports: Vec<Report>,
) -> Result<ExtractedForma, ControlError> {
    let (path, text) = match format {
        ExtractFormat::Formation => ("template.yaml", writer.yaml(written)),
        ExtractFormat::Yaml => ("main.yaml", writer.yaml(written)),
        ExtractFormat::Json | ExtractFormat::Pkl => ("main.json", Ok(format!("{written:#}\n"))),
    };
    let files = vec![ExtractedFile { path: path.to_owned(), text: text.map_err(ControlError::validation)? }];
    Ok(ExtractedForma {
        forma: Extracted { files, reports },
        packages: Vec::new(),
        published: BTreeMap::new(),
        provider_versions: BTreeMap::new(),
    })
}
