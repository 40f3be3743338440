//! Reads resources in two passes: first the type, label, stack and target of each, then the properties.

use super::options::{OPTIONS, ResourceOptions};
use super::read::{string, text_at, view_at};
use super::values::{self, Lowered, ValueLocation};
use super::{ResourceHead, Stop, Walk, children};
use crate::{Forma, Resource};
use formwork_core_model::generator::is_generator;
use formwork_core_model::group::may_borrow_target;
use formwork_core_model::{Diagnostic, ErrorCode, Path, ReplaceOrder, SourceNode, Span};
use formwork_forma_model::allow_lists::empty_allow_lists;
use pkl_core::{ClassHandle, Handle, View};
use std::sync::Arc;

impl Walk<'_, '_, '_> {
    /// The first pass: reads the type, label, stack and target of each resource, and indexes them for references.
    pub(super) fn resource_heads(
        &mut self,
        resources: Vec<(Handle, ClassHandle, Span)>,
        forma: &Forma,
    ) -> Result<Vec<ResourceHead>, Stop> {
        let mut headed = Vec::with_capacity(resources.len());
        for (value, class, span) in resources {
            let found = self.head(value, class, span, forma);
            self.has_failed_item |= found.is_err();
            headed.extend(self.recovered(found, span)?);
        }
        for found in &headed {
            let key = (Arc::clone(&found.type_name), Arc::clone(&found.label));
            let own = found.stack.is_none();
            let stack = found.stack.clone().or_else(|| self.default_stack.clone());
            self.stacks.entry(key).or_default().push((stack, own));
        }
        Ok(headed)
    }

    /// Reads a resource's type and label, and its stack and target unless it uses the defaults.
    fn head(
        &mut self,
        value: Handle,
        class: ClassHandle,
        span: Span,
        forma: &Forma,
    ) -> Result<ResourceHead, Stop> {
        let schema = self.classes.schema(self.session, class)?;
        let label = text_at(self.session, value, "label")?;
        let stack = self.label_of(value, "stack")?;
        let target = self.label_of(value, "target")?;
        // Platform resources and generators have no target, which the empty label stands for.
        let needs_none =
            crate::platform::is_platform_type(schema.type_name.as_str()) || is_generator(&schema.type_name);
        let target = target.or_else(|| needs_none.then(Arc::default));
        let target = target.or_else(|| {
            let (namespace, _) = schema.type_name.as_str().split_once("::")?;
            // A module call uses a provider's target, so another namespace is no mistake.
            if may_borrow_target(&schema.type_name) { None } else { self.only_target(namespace, forma) }
        });
        let type_name = schema.type_name.as_str().into();
        Ok(ResourceHead { value, class, span, label, type_name, stack, target })
    }

    /// The label of a reference to a stack or target; `None` if there is none.
    pub(super) fn label_of(&mut self, resource: Handle, property: &str) -> Result<Option<Arc<str>>, Stop> {
        let reference = self.session.property(resource, property)?;
        if matches!(self.session.view(reference)?, View::Null) {
            return Ok(None);
        }
        view_at(self.session, reference, "label").map(string)
    }

    /// The second pass: reads a resource. Returns `None`, after reporting it, if it has no stack or no target.
    pub(super) fn resource(&mut self, found: &ResourceHead, index: usize) -> Result<Option<Resource>, Stop> {
        let schema = self.classes.schema(self.session, found.class)?;
        let plan = self.classes.plan(self.session, found.class)?;
        let at = ValueLocation::new(found.span);
        let (members, _) = self.fields(found.value, &plan, at)?;
        let Lowered { value: properties, node: properties_node, defaults } =
            values::object(members, found.span);
        for list in empty_allow_lists(&found.type_name, &properties) {
            let message = format!("The `{list}` of `{}` is empty, which would not limit it", found.label);
            let error = Diagnostic::error(ErrorCode::InvalidValue, Path::root(), message);
            let hint = "list at least one, or remove what should not be used. To set no limit, omit the list";
            let place = self.place(found.span);
            self.push(error.at(place).hint(hint));
        }
        let mut nodes = vec![("Properties", properties_node)];
        for (key, name) in [("Label", "label"), ("Stack", "stack"), ("Target", "target"), ("Alias", "alias")]
        {
            nodes.extend(self.own_node(found.value, name).map(|own| (key, own)));
        }
        // If the type has its own property named `formwork`, that is not a block of options.
        let is_own = plan.fields.iter().any(|field| &*field.name == OPTIONS);
        let options =
            if is_own { Ok(ResourceOptions::default()) } else { self.resource_options(found.value) };
        let options = self.recovered(options, found.span)?.unwrap_or_default();
        // The planner looks up the source location of an import under this key.
        nodes.extend(options.import_node.map(|own| ("import", own)));
        let lifecycle = self.lifecycle(found.value, found.class, found.span);
        let (lifecycle, dependencies) = self.recovered(lifecycle, found.span)?.unwrap_or_default();
        nodes.extend(dependencies.map(|own| ("DependsOn", own)));
        let mut optional = |name| -> Result<Option<Arc<str>>, Stop> {
            let value = view_at(self.session, found.value, name);
            Ok(self.recovered(value, found.span)?.and_then(string))
        };
        let group = optional("group")?;
        let alias = optional("alias")?;
        let order = optional("replaceOrder")?;
        let stack = found.stack.clone().or_else(|| self.default_stack.clone());
        let target = found.target.clone().or_else(|| self.default_target.clone());

        let (Some(stack), Some(target)) = (stack, target) else {
            self.report_unplaced(found);
            return Ok(None);
        };
        self.nodes.resources.push(SourceNode { span: found.span, key: None, children: children(nodes) });
        let path = Path::of(["Resources"]).index(index);
        if !defaults.is_empty() {
            self.defaults.insert(path.clone(), defaults);
        }
        Ok(Some(Resource {
            label: found.label.as_ref().into(),
            type_name: schema.type_name.clone(),
            stack,
            target: target.as_ref().into(),
            group,
            alias: alias.map(|alias| alias.as_ref().into()),
            replace_order: order.and_then(|order| match &*order {
                "deleteFirst" => Some(ReplaceOrder::DeleteFirst),
                "createFirst" => Some(ReplaceOrder::CreateFirst),
                _ => None,
            }),
            safeguards: options.safeguards,
            import_id: options.import_id,
            holds_only_secret: options.holds_only_secret,
            is_distinct: options.is_distinct,
            lifecycle,
            properties,
            schema,
            path,
        }))
    }
}
