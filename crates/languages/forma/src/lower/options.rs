//! Reads the settings that are for Formwork rather than a provider: safeguards and imports.

use super::{Stop, Walk, node};
use crate::Safeguards;
use formwork_core_model::{Diagnostic, ErrorCode, NativeId, Path, SourceNode};
use formwork_forma_model::SecretHolders;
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
        let import_id = self.optional_text(options, "importId")?.map(NativeId::new);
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
            let warning = Diagnostic::warning(ErrorCode::UnknownKey, Path::root(), message);
            let warning = warning.at(span.and_then(|span| self.place(span)));
            self.push(Diagnostic { detail: super::hints::unread_detail(name), ..warning.hint(hint) });
        }
        Ok(())
    }
}
