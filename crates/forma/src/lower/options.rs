//! What a forma tells Formwork rather than a provider: safeguards, imports and outputs.

use super::values::At;
use super::{Stop, Walk, node};
use crate::{Forma, Safeguards};
use formwork_model::{Diagnostic, DiagnosticCode, NativeId, Path, SourceNode, Span, Suggest};
use pkl_core::{Handle, Key, View};

/// The top-level members that mean something.
const TOP_LEVEL: [&str; 5] = ["forma", "description", "properties", "outputs", "output"];

/// A resource's `formwork { }` block.
#[derive(Default)]
pub(super) struct ResourceOptions {
    pub(super) safeguards: Safeguards,
    pub(super) import_id: Option<NativeId>,
    /// Where the import id is written.
    pub(super) import_node: Option<SourceNode>,
}

impl Walk<'_, '_, '_> {
    /// The place of a property, if the forma's own code sets it.
    pub(super) fn own_node(&mut self, object: Handle, name: &str) -> Option<SourceNode> {
        let code = self.session.code_of_property(object, name)?;
        self.sources.own(self.session, code).map(node)
    }

    /// A property that a project's older copy of the `formae` package may lack.
    fn optional(&mut self, object: Handle, name: &str) -> Result<View, Stop> {
        Ok(match self.session.find_property(object, name)? {
            Some(value) => self.session.view(value)?,
            None => View::Null,
        })
    }

    /// The flags of a stack, or of a resource's options.
    pub(super) fn safeguards(&mut self, object: Handle) -> Result<Safeguards, Stop> {
        let flag = |view| if let View::Bool(flag) = view { Some(flag) } else { None };
        Ok(Safeguards {
            protect: flag(self.optional(object, "protect")?),
            retain: flag(self.optional(object, "retain")?),
        })
    }

    pub(super) fn resource_options(&mut self, resource: Handle) -> Result<ResourceOptions, Stop> {
        let Some(options) = self.session.find_property(resource, "formwork")? else {
            return Ok(ResourceOptions::default());
        };
        if !matches!(self.session.view(options)?, View::Object(_)) {
            return Ok(ResourceOptions::default());
        }
        let import_id = match self.optional(options, "importId")? {
            View::String(id) => Some(NativeId::new(&*id)),
            _ => None,
        };
        let import_node = self.own_node(options, "importId");
        Ok(ResourceOptions { safeguards: self.safeguards(options)?, import_id, import_node })
    }

    /// The `outputs { }` block. It may refer to resources, so they must be known.
    pub(super) fn outputs(&mut self, forma: &mut Forma) -> Result<(), Stop> {
        let span = self.own_node(self.session.module(), "outputs").map_or_else(Span::default, |it| it.span);
        let outputs = self.session.find_property(self.contents, "outputs");
        let Some(outputs) = self.evaluated(outputs, span)?.flatten() else { return Ok(()) };
        let has_names = match self.session.view(outputs)? {
            View::Null => return Ok(()),
            View::Map(_) => true,
            View::Object(object) => object.members.iter().all(|it| !matches!(it.key, Key::Element(_))),
            _ => false,
        };
        if !has_names {
            let message = "`outputs` is ignored, because it is not an object of named values";
            let warning = Diagnostic::warning(DiagnosticCode::WrongType, Path::root(), message);
            self.push(warning.at(self.place(span)).hint("write `outputs { name = value }`"));
            return Ok(());
        }
        let lowered = self.value(outputs, At::new(span))?;
        forma.outputs = lowered.value.members().unwrap_or_default().into_iter().collect();
        self.nodes.outputs = lowered.node;
        Ok(())
    }

    /// Warns of top-level members that Formwork does not read: a misspelt `forma` would declare nothing.
    pub(super) fn unknown_members(&mut self) -> Result<(), Stop> {
        let View::Object(module) = self.session.view(self.session.module())? else { return Ok(()) };
        for member in &module.members {
            let Key::Property(name) = &member.key else { continue };
            let span = member.place.and_then(|code| self.sources.own_name(self.session, code));
            let Some(span) = span.filter(|_| !TOP_LEVEL.contains(&&**name)) else { continue };
            let hint = match Suggest::default().nearest(name, TOP_LEVEL) {
                Some(near) => format!("did you mean `{near}`?"),
                None => "if it is a helper value, mark it `local` or `hidden`".to_owned(),
            };
            let message = format!("Formwork does not read the top-level member `{name}`");
            let warning = Diagnostic::warning(DiagnosticCode::UnknownKey, Path::root(), message);
            self.push(warning.at(self.place(span)).hint(hint));
        }
        Ok(())
    }
}
