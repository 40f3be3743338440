//! Writes the declaration of an existing resource as Pkl.

use super::index::Class;
use super::objects::is_null;
use super::tree::{Code, Member, MemberKind};
use super::values::{Unwritable, ValueContext, ValueWriter, WriteFindings};
use super::{FoundResource, Observed, Report};
use crate::Safeguards;
use formwork_core_model::reserved::UNDECLARABLE;
use formwork_core_model::{Json, Lifecycle, NativeId, Ref, ReplaceOrder, Segment};
use formwork_forma_model::SecretHolders;

/// The reason for leaving out a resource whose type sets `extractable = false`.
pub(super) const NOT_EXTRACTABLE: &str = "its schema marks its type as not extractable";

/// The parts of a resource's declaration that do not depend on its class.
pub(super) struct Head<'h> {
    pub(super) label: &'h str,
    pub(super) alias: Option<&'h str>,
    pub(super) safeguards: Safeguards,
    pub(super) import_id: Option<&'h NativeId>,
    /// Its stack and target, if they must be set explicitly.
    pub(super) stack: Option<Code>,
    pub(super) target: Option<Code>,
}

impl ValueWriter<'_, '_> {
    /// Writes a resource with the first of its type's classes that has all its keys, or else the nearest one.
    pub(super) fn resource_of(
        &mut self,
        resource: &FoundResource,
        head: &Head<'_>,
    ) -> Result<Code, Unwritable> {
        let properties = resource.properties.members();
        let Some(properties) = properties.or_else(|| is_null(&resource.properties).then(Vec::new)) else {
            return Err(Unwritable::new("its properties are not an object"));
        };
        let classes = self.index.of_resource(resource);
        let written = self.best_of(&classes, |values, class| {
            let body = values.body(&properties, *class, ValueContext::default())?;
            Ok(values.declaration(resource, *class, head, body)?.into())
        });
        Ok(written.unwrap_or_else(|| Err(Unwritable::new(no_schema(resource))))?.code)
    }

    /// Builds the `new` expression of a resource: its label and placement, its options, and then the properties `body`.
    fn declaration(
        &mut self,
        resource: &FoundResource,
        class: Class<'_>,
        head: &Head<'_>,
        body: Vec<Member>,
    ) -> Result<Code, Unwritable> {
        let name = self.class_name(class)?;
        let order = resource.replace_order.map(|order| match order {
            ReplaceOrder::DeleteFirst => Code::text("deleteFirst"),
            ReplaceOrder::CreateFirst => Code::text("createFirst"),
        });
        let common = [
            ("label", Some(Code::text(head.label))),
            ("stack", head.stack.clone()),
            ("target", head.target.clone()),
            ("group", resource.group.as_deref().map(Code::text)),
            ("alias", head.alias.map(Code::text)),
            ("replaceOrder", order),
        ];
        // A type may have its own property with one of these names, which then takes precedence.
        let is_own = |name: &str| {
            body.iter().any(|member| matches!(&member.what, MemberKind::Property(own, _) if **own == *name))
        };
        let common = common.into_iter().filter(|(name, _)| !is_own(name));
        let common: Vec<_> =
            common.filter_map(|(name, value)| Some(Member::property(name, value?))).collect();
        let mut options = flags(head.safeguards);
        options.extend(head.import_id.map(|id| Member::property("importId", Code::text(id.as_str()))));
        if let Some(holders) = &resource.holds_only_secret {
            let value = match holders {
                SecretHolders::All(all) => Code::Bool(*all),
                SecretHolders::At(addresses) => {
                    let addresses = addresses.iter().map(|address| Code::text(address.as_str()));
                    Code::Call(None, "List".into(), addresses.collect())
                }
            };
            options.push(Member::property("holdsOnlySecret", value));
        }
        options.extend(resource.is_distinct.then(|| Member::property("distinct", Code::Bool(true))));
        let mut lifecycle = Vec::new();
        for (name, entries) in self.lifecycle(&resource.lifecycle) {
            // If the type has a property of this name, the option goes into the `formwork` block.
            let is_taken = class.shape.members.iter().any(|member| member.name == name);
            let into = if is_taken { &mut options } else { &mut lifecycle };
            if !entries.is_empty() {
                into.push(MemberKind::Amended(name.into(), entries).into());
            }
        }
        let has_options = !options.is_empty() && !is_own("formwork");
        let options = has_options.then(|| MemberKind::Amended("formwork".into(), options).into());
        Ok(Code::New(name, common.into_iter().chain(options).chain(lifecycle).chain(body).collect()))
    }

    /// The entries of `dependsOn` and `ignoreChanges`.
    fn lifecycle(&mut self, lifecycle: &Lifecycle) -> [(&'static str, Vec<Member>); 2] {
        let dependencies = lifecycle.depends_on.iter().map(|on| match self.referred(&Ref::to(on.clone())) {
            Ok(written) => Member { notes: written.notes, what: MemberKind::Element(written.code) },
            Err(why) => Member::note(why),
        });
        let paths = lifecycle
            .ignore_changes
            .iter()
            .map(|path| MemberKind::Element(Code::text(path.to_string())).into());
        [("dependsOn", dependencies.collect()), ("ignoreChanges", paths.collect())]
    }
}

/// The flags that are set, as properties.
pub(super) fn flags(safeguards: Safeguards) -> Vec<Member> {
    let flags = [("protect", safeguards.protect), ("retain", safeguards.retain)].into_iter();
    flags.filter_map(|(name, flag)| Some(Member::property(name, Code::Bool(flag?)))).collect()
}

/// The reason for leaving out a resource whose type is unknown.
pub(super) fn no_schema(resource: &FoundResource) -> String {
    format!("no schema has its type `{}`", resource.type_name)
}

/// The reports for the losses in a resource.
pub(super) fn reports(resource: &FoundResource, found: &WriteFindings) -> Vec<Report> {
    let losses =
        found.losses.iter().map(|(path, loss, message)| resource.report(path.clone(), loss.clone(), message));
    losses.chain(undeclarable_report(resource)).collect()
}

/// The parts of a discovered object that its plugin has seen and cannot declare, each as a phrase.
fn undeclarable(resource: &FoundResource) -> Vec<String> {
    let Some(parts) = resource.properties.child(&Segment::Key(UNDECLARABLE.into())) else {
        return Vec::new();
    };
    let phrase = |part: &Observed| {
        part.as_plain().and_then(Json::as_str).unwrap_or("a part whose name is secret").to_owned()
    };
    parts.items().unwrap_or_default().iter().map(phrase).collect()
}

/// The comments above a resource's declaration.
pub(super) fn notes(resource: &FoundResource) -> Vec<String> {
    let mut notes = resource.notes.clone();
    notes.extend(undeclarable(resource).iter().map(|part| format!("Cannot be declared: {part}.")));
    notes
}

/// A report of the parts of a resource that cannot be declared, if it has any.
pub(super) fn undeclarable_report(resource: &FoundResource) -> Option<Report> {
    let parts = undeclarable(resource);
    if parts.is_empty() {
        return None;
    }
    let message = format!("the code cannot declare {}", parts.join("; "));
    Some(resource.report(String::new(), super::Loss::PropertyLeftOut, message))
}

/// A report that a resource is left out.
pub(super) fn omission_report(resource: &FoundResource, message: String) -> Report {
    resource.report(String::new(), super::Loss::LeftOut, message)
}

/// A report on a stack, a target, a policy or a file.
pub(super) fn report_on(label: &str, path: &str, loss: super::Loss, message: &str) -> Report {
    let [label, path, message] = [label, path, message].map(str::to_owned);
    Report { label, type_name: None, stack: None, path, loss, message }
}
