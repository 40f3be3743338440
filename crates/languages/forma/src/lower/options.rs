//! Reads the settings that are for Formwork rather than a provider: safeguards, imports and outputs.

use super::values::{Lowered, ValueLocation, object};
use super::{Stop, Walk, children, node};
use crate::{Forma, Safeguards};
use formwork_core_model::{
    Diagnostic, DiagnosticCode, DiagnosticDetail, NativeId, Path, Segment, SourceNode, Span,
};
use formwork_forma_model::{SecretHolders, wire};
use pkl_core::{Handle, Key, View};

/// The top-level members that Formwork reads.
const TOP_LEVEL: [&str; 5] = ["forma", "description", "properties", "outputs", "output"];

/// The property of a resource that has its options, unless its schema has one of that name.
pub(super) const OPTIONS: &str = "formwork";

/// A resource's `formwork { }` block.
#[derive(Default)]
pub(super) struct ResourceOptions {
    pub(super) safeguards: Safeguards,
    pub(super) import_id: Option<NativeId>,
    pub(super) holds_only_secret: Option<SecretHolders>,
    pub(super) is_distinct: bool,
    /// Where the import id is written.
    pub(super) import_node: Option<SourceNode>,
}

impl Walk<'_, '_, '_> {
    /// The source location of a property, if the forma's own code sets it.
    pub(super) fn own_node(&mut self, object: Handle, name: &str) -> Option<SourceNode> {
        let code = self.session.code_of_property(object, name)?;
        self.sources.own(self.session, code).map(node)
    }

    /// A property that a project's older copy of the `formae` package may lack.
    pub(super) fn optional(&mut self, object: Handle, name: &str) -> Result<View, Stop> {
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

    /// Reads a resource's `formwork` block, apart from `dependsOn` and `ignoreChanges`.
    pub(super) fn resource_options(&mut self, resource: Handle) -> Result<ResourceOptions, Stop> {
        let Some(options) = self.session.find_property(resource, OPTIONS)? else {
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
        let holds_only_secret = self.secret_holders(options)?;
        Ok(ResourceOptions {
            safeguards: self.safeguards(options)?,
            import_id,
            holds_only_secret,
            is_distinct: matches!(self.optional(options, "distinct")?, View::Bool(true)),
            import_node,
        })
    }

    fn secret_holders(&mut self, options: Handle) -> Result<Option<SecretHolders>, Stop> {
        let items = match self.optional(options, "holdsOnlySecret")? {
            View::Bool(all) => return Ok(Some(SecretHolders::All(all))),
            View::Items(items) => items,
            _ => return Ok(None),
        };
        let mut addresses = Vec::new();
        for item in items {
            if let View::String(address) = self.session.view(item)? {
                addresses.push(address.to_string());
            }
        }
        Ok(Some(SecretHolders::At(addresses)))
    }

    /// The `outputs { }` blocks of the stacks and of the module. They may refer to resources, so those must be known.
    /// Returns whether the module has one.
    pub(super) fn outputs(&mut self, forma: &mut Forma) -> Result<bool, Stop> {
        for (index, stack) in std::mem::take(&mut self.stack_values).into_iter().enumerate() {
            let Some(outputs) = self.outputs_block(stack, stack)? else { continue };
            forma.stacks[index].outputs = outputs.value.members().unwrap_or_default().into_iter().collect();
            let own = &mut self.nodes.stacks[index];
            let others = super::stacks::MEMBERS.into_iter().map(|(key, _)| key);
            let others = others.filter_map(|key| Some((key, own.child(&Segment::Key(key.into()))?.clone())));
            own.children = children(others.chain([("Outputs", outputs.node)]));
        }
        let Some(outputs) = self.top_level_outputs(forma)? else { return Ok(false) };
        forma.outputs = outputs.value.members().unwrap_or_default().into_iter().collect();
        self.nodes.outputs = outputs.node;
        Ok(true)
    }

    /// The module's `outputs`. If any part of it cannot be stored, all of it is ignored with a warning: it may be a
    /// helper value of a forma that is older than outputs.
    fn top_level_outputs(&mut self, forma: &mut Forma) -> Result<Option<Lowered>, Stop> {
        // Collect this block's diagnostics apart, so that its errors can become one warning.
        let outer_found = std::mem::take(&mut self.found);
        let outer_reported = self.reported.clone();
        let lowered = self.outputs_block(self.contents, self.session.module());
        let lowered = self.recovered(lowered, Span::default());
        let found = std::mem::replace(&mut self.found, outer_found);
        let lowered = lowered?.flatten();
        let problem = found.errors().next().map(|error| match &error.place {
            Some(place) => format!("{} ({place})", error.message),
            None => error.message.clone(),
        });
        // A value must also survive being sent as JSON and read back.
        let problem = problem.or_else(|| {
            let mut members = lowered.as_ref()?.value.members()?.into_iter();
            let (name, _) = members
                .find(|(_, value)| wire::read_value(wire::write_value(value), self.project).is_err())?;
            Some(format!("`{name}` has a key that is reserved for references and secrets"))
        });
        let Some(problem) = problem else {
            self.found.extend(found.iter().cloned());
            return Ok(lowered);
        };
        self.reported = outer_reported;
        forma.has_ignored_outputs = true;
        // No excerpt is shown, since the secrets of an ignored value are not masked.
        let message = "The top-level `outputs` is ignored, because it cannot be stored";
        let mut warning = Diagnostic::warning(DiagnosticCode::WrongType, Path::root(), message).note(problem);
        if found.errors().next().is_some_and(Diagnostic::is_refusal) {
            warning.detail = Some(DiagnosticDetail::RefusedOutputs);
        }
        // An error that says what to write is in real outputs, which `local` would only hide.
        let hint = found.errors().next().and_then(|error| {
            let unlisted = "correct the reference, or add its resource to `forma { }`";
            error.hint.as_deref().or((error.code == DiagnosticCode::UnknownReference).then_some(unlisted))
        });
        let otherwise = "correct it; or, if it is a helper value, mark it `local` or `hidden`";
        self.push(warning.hint(hint.unwrap_or(otherwise)));
        Ok(Some(object(Vec::new(), Span::default())))
    }

    /// The property `outputs` of `holder`, which the forma writes in `owner`; `None` if it is null or missing.
    fn outputs_block(&mut self, holder: Handle, owner: Handle) -> Result<Option<Lowered>, Stop> {
        let span = self.own_node(owner, "outputs").map_or_else(Span::default, |node| node.span);
        let nothing = || Some(object(Vec::new(), span));
        let outputs = self.session.find_property(holder, "outputs");
        let Some(outputs) = self.evaluated(outputs, span)? else { return Ok(nothing()) };
        let Some(outputs) = outputs else { return Ok(None) };
        let has_names = match self.session.view(outputs)? {
            View::Null => return Ok(None),
            View::Map(_) => true,
            View::Object(object) => {
                object.members.iter().all(|member| !matches!(member.key, Key::Element(_)))
            }
            _ => false,
        };
        if !has_names {
            let message = "`outputs` is ignored, because it is not an object of named values";
            let warning = Diagnostic::warning(DiagnosticCode::WrongType, Path::root(), message);
            self.push(warning.at(self.place(span)).hint("write `outputs { name = value }`"));
            return Ok(nothing());
        }
        self.value(outputs, ValueLocation::new(span)).map(Some)
    }

    /// Warns of top-level members that Formwork does not read: a misspelt `forma` would declare nothing.
    pub(super) fn check_unknown_members(&mut self, has_outputs: bool) -> Result<(), Stop> {
        let View::Object(module) = self.session.view(self.session.module())? else { return Ok(()) };
        for member in &module.members {
            let Key::Property(name) = &member.key else { continue };
            let span = member.place.and_then(|code| self.sources.own_name(self.session, code));
            let is_read = if &**name == "outputs" { has_outputs } else { TOP_LEVEL.contains(&&**name) };
            // A member with a type has no source location. Of those, only `outputs` is likely to be a
            // mistake.
            if is_read || self.hints.unlisted.contains(name) || span.is_none() && &**name != "outputs" {
                continue;
            }
            let hint = if &**name == "outputs" {
                "for outputs, write `outputs { name = value }` without a type or a modifier; mark a helper value `local` or `hidden`".to_owned()
            } else {
                super::hints::unread_hint(name)
            };
            let message = format!("Formwork does not read the top-level member `{name}`");
            let warning = Diagnostic::warning(DiagnosticCode::UnknownKey, Path::root(), message);
            let warning = match span {
                Some(span) => warning.at(self.place(span)),
                None => warning,
            };
            self.push(Diagnostic { detail: super::hints::unread_detail(name), ..warning.hint(hint) });
        }
        Ok(())
    }
}
