//! Lowers a checked template: converts it, with its parameter values, to the planner's desired state.

use crate::check::{DeclaredProperties, TypeInfo, Types, check_properties, import_id};
use crate::expression::Form;
use crate::item::Item;
use crate::parameters::{self, Supplied};
use crate::report::Report;
use crate::template::{Declaration, Template, resources_path};
use crate::walk::{ExpressionSite, NameBinding, NameResolver, Value, Walk, output_ref};
use formwork_core_model::{
    Catalog, CheckContext, Dependency, Desired, Diagnostic, Diagnostics, EdgeKind, ErrorCode, Expr, ExprLeaf,
    GainedSafeguard, Label, Lifecycle, Matching, Metadata, Mode, NativeId, OnFailure, Ownership, Path,
    PlanOverrides, Ref, ResourceDesired, Secret, StackDesired, StackId, StackKey, Suggest, Visibility,
};
use indexmap::IndexMap;
use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;

/// The inputs of [`lower`].
#[derive(Clone)]
pub struct LowerRequest<'a> {
    /// The template.
    pub template: &'a Template,
    /// The parameter values.
    pub supplied: &'a Supplied,
    /// The stack's id.
    pub stack: StackId,
    /// The stack's name.
    pub key: StackKey,
    /// The types that exist.
    pub catalog: &'a dyn Catalog,
    /// Whether a required parameter without a value is an error. A plan passes `false`, and the parameter then becomes
    /// [`ExprLeaf::KeepPrevious`].
    pub strict: bool,
}

impl fmt::Debug for LowerRequest<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LowerRequest")
            .field("stack", &self.stack)
            .field("key", &self.key)
            .field("supplied", &self.supplied)
            .field("strict", &self.strict)
            .finish_non_exhaustive()
    }
}

/// Lowers a template with its parameter values to desired state.
///
/// Properties that use a parameter are checked again with its value, so that a wrong type or a disallowed value is
/// rejected here rather than by the provider.
///
/// # Errors
/// Values that are no strings, required parameters without one (if `strict`), and properties that
/// are wrong with these values.
pub fn lower(request: &LowerRequest<'_>) -> Result<Desired, Diagnostics> {
    let LowerRequest { template, supplied, strict, .. } = *request;
    let mut refused = Diagnostics::default();
    refused.extend(parameters::invalid_parameters(template, supplied));
    if strict {
        refused.extend(parameters::missing_parameters(template, supplied));
    }
    if refused.has_errors() {
        return Err(refused);
    }
    let mut types = Types::new(request.catalog);
    let mut lowering = Lowering {
        template,
        names: ParameterValues {
            parameters: parameters::resolve(template, supplied),
            secrets: secrets(template, &mut types),
        },
        report: Report::new(template.source()),
        suggest: Suggest::default(),
        types,
        properties_key: "properties".into(),
    };
    let resources = lowering.resources();
    let outputs = lowering.outputs();
    let metadata = lowering.metadata();
    if lowering.report.has_errors() {
        return Err(lowering.report.finish());
    }
    let stack = StackDesired {
        id: request.stack.clone(),
        key: request.key.clone(),
        mode: Mode::Reconcile,
        ownership: Ownership::DeclaredOnly,
        matching: Matching::Label,
        on_failure: OnFailure::RollBack,
        resources,
        outputs,
        metadata,
        gained: GainedSafeguard::default(),
        deleted_first: Vec::new(),
    };
    Ok(Desired {
        project: request.key.project.clone(),
        stacks: vec![stack],
        source_map: template.source().clone(),
    })
}

struct Lowering<'a> {
    template: &'a Template,
    names: ParameterValues,
    report: Report<'a>,
    suggest: Suggest,
    types: Types<'a>,
    properties_key: Arc<str>,
}

impl<'a> Lowering<'a> {
    /// A top-level section of the template.
    fn section(&self, name: &str) -> Option<Item<'a>> {
        let source = self.template.source();
        Item { value: self.template.raw(), node: Some(&source.root) }.get(name)
    }

    /// Lowers the resources. The checked declarations are in the document's order, so the two are paired by position.
    fn resources(&mut self) -> Vec<ResourceDesired> {
        let template = self.template;
        let base = resources_path();
        let members = self.section("resources").and_then(Item::members).into_iter().flatten();
        let lowered = members.zip(&template.resources).map(|((name, item), (label, declaration))| {
            self.resource(label, declaration, item, base.key(name.to_arc()))
        });
        lowered.collect()
    }

    fn resource(
        &mut self,
        label: &Label,
        declaration: &Declaration,
        item: Item<'_>,
        path: Path,
    ) -> ResourceDesired {
        let properties_path = path.key(self.properties_key.clone());
        let mut properties = Expr::empty_object();
        let mut metadata = None;
        let mut import = None;
        for (name, section) in item.members().into_iter().flatten() {
            match name.as_str() {
                "properties" => {
                    properties = self.properties(declaration, section, &properties_path);
                }
                "metadata" => metadata = Some(section.value.clone()),
                "import" => import = self.import(section, &path.key("import")),
                _ => {}
            }
        }
        let depends_on = declaration.depends_on.iter().map(|(on, path)| Dependency {
            on: on.clone(),
            kind: EdgeKind::Dependency,
            path: path.clone(),
        });
        let mut resource = ResourceDesired {
            label: label.clone(),
            alias: item.value["alias"].as_str().map(Label::from),
            type_name: declaration.type_name.clone(),
            target: declaration.target.as_ref().map(|(target, _)| target.as_str().into()),
            properties,
            import,
            depends_on: depends_on.collect(),
            deletion_policy: declaration.deletion_policy,
            metadata: Metadata::from(metadata),
            path,
            properties_path,
            handling: PlanOverrides::default(),
        };
        if !declaration.ignore_changes.is_empty() {
            let info = self.types.get(&declaration.type_name);
            let lifecycle = Lifecycle::new(Vec::new(), declaration.ignore_changes.clone());
            resource.set_lifecycle(lifecycle, info.as_ref().map(|info| &*info.rules));
        }
        resource
    }

    /// Lowers the properties, and marks those that the type treats as credentials as secret (INV-9).
    fn properties(&mut self, declaration: &Declaration, section: Item<'_>, path: &Path) -> Expr {
        let mut properties = Walk::new(&mut self.names, path).properties(section);
        if declaration.parametrised {
            let declared = DeclaredProperties { properties: &properties, path, node: section.node };
            self.check_again(declaration, &declared);
        }
        if let Some(info) = self.types.get(&declaration.type_name) {
            for place in info.rules.sensitive(&properties) {
                properties.replace_plain(&place, |value| ExprLeaf::Secret(Secret::new(value)));
            }
        }
        properties
    }

    /// Resolves `import` with the parameter values. Returns `None` after reporting an invalid id.
    fn import(&mut self, section: Item<'_>, path: &Path) -> Option<NativeId> {
        let error = |message| Diagnostic::error(ErrorCode::InvalidValue, path.clone(), message);
        let id = import_id(&Walk::new(&mut self.names, path).value(section));
        id.map_err(|message| self.report.push(section.span(), error(message))).ok()
    }

    /// Checks properties with the values of parameters in them.
    fn check_again(&mut self, declaration: &Declaration, declared: &DeclaredProperties<'_>) {
        let Some(info) = self.types.get(&declaration.type_name) else { return };
        check_properties(&info, declared, &mut self.report, &mut self.suggest);
        let base = declared.path.clone();
        info.rules.check(declared.properties, &mut CheckContext { base, found: self.report.found_mut() });
    }

    /// Lowers the outputs. One that is a `ref_attr` becomes a public reference, since the check has rejected secrets.
    fn outputs(&mut self) -> IndexMap<Arc<str>, Expr> {
        let base = Path::of(["outputs"]);
        let members = self.section("outputs").and_then(Item::members).into_iter().flatten();
        let lowered = members.map(|(name, item)| {
            let name = name.to_arc();
            if let Form::RefAttr(text) = Form::from_value(item.value)
                && let Some((label, attribute)) = text.split_once('.')
            {
                let reference = output_ref(label.into(), attribute, Visibility::Clear);
                return (name, Expr::Leaf(ExprLeaf::Ref(reference)));
            }
            let path = base.key(name.clone());
            (name, Walk::new(&mut self.names, &path).value(item))
        });
        lowered.collect()
    }

    /// Lowers the template's `metadata` section, if it has one.
    fn metadata(&mut self) -> Option<Expr> {
        let section = self.section("metadata")?;
        Some(Walk::new(&mut self.names, &Path::of(["metadata"])).properties(section))
    }
}

/// Resolves names once parameters have values. The template was checked, so every other name is a resource.
struct ParameterValues {
    parameters: IndexMap<Arc<str>, Value>,
    /// The type of each resource that a plugin provides, which says whether an attribute is secret.
    secrets: HashMap<Label, Arc<TypeInfo>>,
}

/// The type of each resource that a plugin provides, by label.
fn secrets(template: &Template, types: &mut Types<'_>) -> HashMap<Label, Arc<TypeInfo>> {
    let of_plugins = template.resources.iter().filter_map(|(label, declaration)| {
        let info = types.get(&declaration.type_name)?;
        info.rules.target_namespace().is_some().then(|| (label.clone(), info))
    });
    of_plugins.collect()
}

impl NameResolver for ParameterValues {
    /// The value of a parameter; `Unresolved` if it has none.
    fn parameter(&mut self, name: &str, _: &ExpressionSite<'_>) -> Value {
        self.parameters.get(name).cloned().unwrap_or(Value::Unresolved)
    }

    /// Accepts the name, which the check has shown to be a resource.
    fn resource(&mut self, name: &str, _: &ExpressionSite<'_>) -> Option<Label> {
        Some(name.into())
    }

    /// Resolves `${name}` in a `sub` to a parameter's value, or else to a resource.
    fn resolve_name(&mut self, name: &str, _: &ExpressionSite<'_>) -> NameBinding {
        match self.parameters.get(name) {
            Some(value) => NameBinding::Parameter(value.clone()),
            None => NameBinding::Resource(name.into()),
        }
    }

    /// Does nothing: the check has warned of it already.
    fn on_stray_brace(&mut self, _: &ExpressionSite<'_>) {}

    /// Converts `Resource.attribute` to a reference, which is secret if the attribute is.
    fn attribute(&mut self, text: &str, _: &ExpressionSite<'_>) -> Option<Ref> {
        let (label, attribute) = text.split_once('.')?;
        let visibility = self.secrets.get(label)?.visibility_of(attribute);
        Some(output_ref(label.into(), attribute, visibility))
    }
}
