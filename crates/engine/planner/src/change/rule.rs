//! The change rule: decides, property by property, whether an object needs an update, a replacement or nothing.
//!
//! A declared property has changed if it differs from the last sent value. It has drifted if the observed
//! value differs from the provider's response to the last write. It is already there if the observed value
//! matches the declaration.

use super::additive::{lift, merge, property_of};
use super::changed_secrets::changed_secrets;
use super::compare::{Sameness, Secrets, compare_property};
pub(crate) use super::compare_hinted::is_private;
use super::compare_hinted::{CompareOptions, DeclaredKeys, Hints, Operands, compare_hinted, declared_keys};
use super::create_only::{CreateOnlyChange, find_create_only_changes, is_fixed, same_private_parts};
use super::ignored::co_owned::{own_parts, without_foreign};
use super::omitted::{appeared, shared_elements};
use super::properties::{DeclaredProperties, Member};
use super::unread::WithoutUnread;
use super::view::View;
use super::{ChangeDecision, Comparison};
use formwork_core_model::{
    Certainty, FieldHint, ImmutableRule, Json, Object, Ownership, PatchOp, Path, Planned, PlannedLeaf, Ref,
    Schema, Stored, StoredLeaf, TypeCapabilities, UpdateMethod, WriteOnlyRule,
};
use rustc_hash::FxHashSet;
use std::borrow::Cow;
use std::sync::LazyLock;

/// The existing object and its type's rules: all inputs of a comparison except the declaration.
#[derive(Clone, Copy)]
pub(crate) struct ExistingObject<'a> {
    pub(crate) schema: &'a Schema,
    pub(crate) capabilities: &'a TypeCapabilities,
    pub(crate) ownership: Ownership,
    pub(crate) object: &'a Object,
    /// The observed properties; always `None` for a type that cannot be read.
    pub(crate) observed: Option<&'a Stored>,
    pub(crate) certainty: Certainty,
    /// Whether the object is being imported, so that its sent properties are those of a read.
    pub(crate) adopts: bool,
}

impl<'a> ExistingObject<'a> {
    /// Takes the inputs from a public [`Comparison`].
    pub(crate) fn from_object(comparison: &Comparison<'a>, object: &'a Object) -> Self {
        Self {
            schema: comparison.schema,
            capabilities: comparison.capabilities,
            ownership: comparison.ownership,
            object,
            observed: if comparison.capabilities.read { comparison.observed } else { None },
            certainty: object.certainty,
            adopts: false,
        }
    }

    /// The observed properties, unless a read may leave out the property that has this hint.
    fn observed_unless_private(&self, hint: &FieldHint) -> Option<&'a Stored> {
        if is_private(hint) { None } else { self.observed }
    }
}

/// The hints of a property, or the defaults if the schema does not have it.
pub(crate) fn hint<'a>(schema: &'a Schema, name: &str) -> &'a FieldHint {
    static PLAIN: LazyLock<FieldHint> = LazyLock::new(FieldHint::default);
    schema.property(name).map_or_else(|| &*PLAIN, |property| &property.hint)
}

/// Whether a property is sent with every deploy, because it is write-only and cannot be compared.
pub(crate) fn is_always_sent(hint: &FieldHint, capabilities: &TypeCapabilities) -> bool {
    hint.write_only && capabilities.write_only == WriteOnlyRule::AlwaysSend
}

/// Applies the change rule to an object and its declared properties.
pub(crate) fn decide(existing: &ExistingObject<'_>, properties: &DeclaredProperties<'_>) -> ChangeDecision {
    // Leave out the members that others have added to shared collections, such as labels.
    let own = own_parts(existing.schema, existing.object, existing.observed, || properties.to_planned());
    let existing = &match &own {
        Some((object, observed)) => ExistingObject { object, observed: observed.as_ref(), ..*existing },
        None => *existing,
    };
    if existing.certainty == Certainty::Tainted {
        return ChangeDecision::Replace { patch: full_patch(existing, properties), because: Vec::new() };
    }
    let mut decision = decide_from_all(existing, properties);
    if !patch_of(&mut decision).iter().any(|change| change.immutable) {
        return decision;
    }
    // A create-only value that no read returns, and that only one side has, must not force a replacement.
    // Decide again without such values.
    let Some(rest) = WithoutUnread::new(existing, properties) else { return decision };
    let mut decision =
        decide_from_all(&ExistingObject { object: &rest.object, ..*existing }, &rest.properties);
    if decision == ChangeDecision::NoOp && rest.takes_values {
        return ChangeDecision::Record;
    }
    // A property that changes is sent whole.
    let declared = properties.to_planned();
    for change in patch_of(&mut decision).iter_mut().filter(|change| change.after.is_some()) {
        change.after = declared.at(&change.path).or(change.after.take());
    }
    decision
}

/// The changes of a decision; empty if it has none.
fn patch_of(decision: &mut ChangeDecision) -> &mut [PatchOp] {
    match decision {
        ChangeDecision::NoOp | ChangeDecision::Record => &mut [],
        ChangeDecision::Update { patch }
        | ChangeDecision::Replace { patch, .. }
        | ChangeDecision::Undetermined { patch, .. } => patch,
    }
}

/// Compares every property. Unlike [`decide`], it makes no exception for create-only values that only one
/// side has.
fn decide_from_all(existing: &ExistingObject<'_>, properties: &DeclaredProperties<'_>) -> ChangeDecision {
    let mut findings = PropertyFindings::default();
    for (position, (name, member)) in properties.0.iter().enumerate() {
        findings.check_declared(existing, position, name, member);
    }
    findings.restore_secrets(existing, properties);
    if existing.ownership == Ownership::Full {
        findings.remove_undeclared(existing, properties);
        findings.remove_added_outside(existing, properties);
    }
    if existing.certainty == Certainty::Uncertain && !findings.definite && existing.observed.is_none() {
        findings.resend(existing, properties);
    }
    findings.conclude(existing)
}

/// Merges the declared properties into the existing ones, for `Ownership::Additive`.
pub(crate) fn merged_into_existing<'a>(
    existing: &ExistingObject<'_>,
    properties: DeclaredProperties<'a>,
) -> DeclaredProperties<'a> {
    let merge_member = |(name, member): (Cow<'a, str>, Member<'a>)| {
        let Some(base) = merge_base(existing, &name) else { return (name, member) };
        let desired = member.to_planned();
        let value = merge(&base, &desired, &desired, CompareRules::from_schema(existing.schema, &name));
        (name, Member::Planned(Cow::Owned(value)))
    };
    DeclaredProperties(properties.0.into_iter().map(merge_member).collect())
}

/// The value that an additive property is merged into: the observed one or, without an observation, the sent
/// one.
pub(crate) fn merge_base(existing: &ExistingObject<'_>, name: &str) -> Option<Stored> {
    if is_private(hint(existing.schema, name)) {
        return None;
    }
    let sent = &existing.object.sent;
    property_of(&without_foreign(existing.schema, existing.observed.unwrap_or(sent), &[sent]), name)
}

/// One change for each declared property, for an object that is recreated.
fn full_patch(existing: &ExistingObject<'_>, properties: &DeclaredProperties<'_>) -> Vec<PatchOp> {
    properties.0.iter().map(|(name, member)| operation(existing, name, Some(member), false)).collect()
}

/// The change that sets a property to `after`, or removes it.
fn operation(existing: &ExistingObject<'_>, name: &str, after: Option<&Member<'_>>, drift: bool) -> PatchOp {
    let hint = hint(existing.schema, name);
    let seen = existing.observed_unless_private(hint);
    PatchOp {
        path: Path::of([name]),
        before: property_of(seen.unwrap_or(&existing.object.sent), name),
        after: after.map(Member::to_planned),
        drift,
        immutable: hint.create_only,
        place: None,
    }
}

/// The accumulated results of comparing the properties.
#[derive(Default)]
struct PropertyFindings {
    patch: Vec<PatchOp>,
    /// Whether something changes regardless of the unknown values.
    definite: bool,
    /// Create-only properties that certainly change.
    because: Vec<Path>,
    /// Whether a property that changed or drifted already matches the declaration.
    recorded: bool,
    waits_for: Vec<Ref>,
    /// Whether a create-only property is not known yet.
    immutable_unknown: bool,
}

impl PropertyFindings {
    /// Compares one declared property with its sent and observed values. `position` is its index in the declaration.
    fn check_declared(
        &mut self,
        existing: &ExistingObject<'_>,
        position: usize,
        name: &str,
        member: &Member<'_>,
    ) {
        let property = existing.schema.property(name);
        let hint = property.map_or_else(|| hint(existing.schema, name), |property| &property.hint);
        let rules = CompareRules { method: &hint.update_method, hints: property.and_then(Hints::of) };
        let must_send = is_always_sent(hint, existing.capabilities) && !member.is_kept();
        let view = member.view();
        let sent = &existing.object.sent;
        let changed = if must_send {
            Sameness::Different
        } else {
            compare_declared(rules, Operands::Sent, view, sent, position, name)
        };
        let seen = existing.observed_unless_private(hint);
        let drifted = seen.is_some_and(|seen| has_drifted(rules, existing.object, seen, position, name));
        if changed == Sameness::Same && !drifted {
            // A read cannot show whether an uncertain update wrote a secret or write-only value, so send it
            // again.
            let is_unseen = || hint.write_only || view.has_secret();
            let unsure = existing.certainty == Certainty::Uncertain && is_unseen() && !member.is_kept();
            if unsure && !hint.create_only {
                self.add_declared(existing, name, member, true);
            }
            return;
        }
        let is_as_declared =
            !must_send && seen.is_some_and(|seen| is_already_there(rules, view, sent, seen, position, name));
        if is_as_declared {
            self.recorded = true;
            return;
        }
        // A change counts as a drift correction only if the declaration itself has not changed.
        let drift = drifted && changed != Sameness::Different;
        // The property changes only if an unresolved reference turns out to differ.
        let waits = changed == Sameness::Unknown && !drifted;
        if waits {
            member.collect_waits(&mut self.waits_for);
            self.immutable_unknown |= hint.create_only;
        }
        // Nested create-only keys get changes of their own. If nothing else differs, those are the whole change.
        let fixed = match rules.hints.filter(|hints| !hint.create_only && hints.within.has(&is_fixed)) {
            Some(hints) => {
                create_only_changes(hints, existing, view, name, if drifted { seen } else { None })
            }
            None => CreateOnlyChanges::default(),
        };
        self.add_create_only(existing, name, member, &fixed, drift);
        if fixed.is_all {
            return;
        }
        if waits {
            self.patch.push(operation(existing, name, Some(member), false));
        } else {
            self.add_declared(existing, name, member, drift);
        }
    }

    /// Adds the nested changes that force a replacement, each under its own path.
    fn add_create_only(
        &mut self,
        existing: &ExistingObject<'_>,
        name: &str,
        member: &Member<'_>,
        fixed: &CreateOnlyChanges,
        drift: bool,
    ) {
        let whole = operation(existing, name, Some(member), drift);
        let root = Path::root().key(name);
        for change in &fixed.changes {
            let operation = PatchOp {
                path: root.join(&change.path),
                before: whole.before.as_ref().and_then(|before| before.at(&change.before)),
                after: whole.after.as_ref().and_then(|after| after.at(&change.path)),
                immutable: true,
                ..whole.clone()
            };
            if change.certain {
                self.add_definite(operation);
            } else {
                self.immutable_unknown = true;
                self.patch.push(operation);
            }
        }
    }

    /// Adds the certain change that sets a property to its declared value.
    fn add_declared(&mut self, existing: &ExistingObject<'_>, name: &str, member: &Member<'_>, drift: bool) {
        self.add_definite(operation(existing, name, Some(member), drift));
    }

    /// Adds a certain change, and notes its path if it forces a replacement.
    fn add_definite(&mut self, operation: PatchOp) {
        if operation.immutable {
            self.because.push(operation.path.clone());
        }
        self.definite = true;
        self.patch.push(operation);
    }

    /// Sends the properties again whose secrets were changed outside.
    fn restore_secrets(&mut self, existing: &ExistingObject<'_>, properties: &DeclaredProperties<'_>) {
        let Some(observed) = existing.observed else { return };
        for changed in changed_secrets(existing.schema, existing.object, observed) {
            for (name, member) in &properties.0 {
                let property = Path::of([&**name]);
                if property.contains(&changed.path) && self.patch.iter().all(|change| change.path != property)
                {
                    self.add_declared(existing, name, member, true);
                }
            }
        }
    }

    /// Removes the properties that were sent and are no longer declared, unless they have a provider default.
    fn remove_undeclared(&mut self, existing: &ExistingObject<'_>, properties: &DeclaredProperties<'_>) {
        let declared: FxHashSet<&str> = properties.0.iter().map(|(name, _)| &**name).collect();
        for (name, _) in View::<StoredLeaf>::of(&existing.object.sent).members() {
            if declared.contains(name) {
                continue;
            }
            let hint = hint(existing.schema, name);
            // A property outside the schema is an output. An adopted object has it in `sent`, but it was
            // never declared.
            let is_output = existing.schema.property(name).is_none();
            if hint.has_provider_default || is_output {
                continue;
            }
            let seen = existing.observed_unless_private(hint);
            // If the object lacks the property already, only the state needs an update.
            if seen.is_some_and(|seen| {
                matches!(View::of(seen).member(name), None | Some(View::Json(Json::Null)))
            }) {
                self.recorded = true;
            } else {
                self.add_definite(operation(existing, name, None, false));
            }
        }
    }

    /// Removes the values that were added outside Formwork to omitted properties.
    fn remove_added_outside(&mut self, existing: &ExistingObject<'_>, properties: &DeclaredProperties<'_>) {
        let Some(observed) = existing.observed else { return };
        for name in appeared(existing.schema, existing.object, observed) {
            if properties.0.iter().all(|(declared, _)| **declared != **name) {
                let after = shared_elements(existing.schema, existing.object, name).map(|kept| lift(&kept));
                self.add_definite(PatchOp { after, ..operation(existing, name, None, true) });
            }
        }
    }

    /// Sends every updatable property again, because the last update's outcome is unknown and there is no
    /// observation.
    fn resend(&mut self, existing: &ExistingObject<'_>, properties: &DeclaredProperties<'_>) {
        let all = properties.0.iter().filter(|(name, _)| !hint(existing.schema, name).create_only);
        self.patch = all.map(|(name, member)| operation(existing, name, Some(member), true)).collect();
        self.definite = true;
    }

    /// Turns the findings into the least drastic decision that covers them all.
    fn conclude(self, existing: &ExistingObject<'_>) -> ChangeDecision {
        let refuses = matches!(existing.capabilities.on_immutable, ImmutableRule::Refuse { .. });
        if self.definite && !self.because.is_empty() && !refuses {
            return ChangeDecision::Replace { patch: self.patch, because: self.because };
        }
        if self.definite {
            return ChangeDecision::Update { patch: self.patch };
        }
        if !self.waits_for.is_empty() {
            let may_replace = self.immutable_unknown && !refuses;
            return ChangeDecision::Undetermined {
                patch: self.patch,
                waits_for: self.waits_for,
                may_replace,
            };
        }
        if self.recorded || existing.certainty == Certainty::Uncertain {
            return ChangeDecision::Record;
        }
        ChangeDecision::NoOp
    }
}

/// The rules for comparing the values of one property.
#[derive(Clone, Copy)]
pub(crate) struct CompareRules<'s> {
    pub(crate) method: &'s UpdateMethod,
    /// The nested hints, if there are any.
    pub(crate) hints: Option<Hints<'s>>,
}

impl<'s> CompareRules<'s> {
    /// The rules for a property.
    pub(crate) fn from_schema(schema: &'s Schema, name: &str) -> Self {
        let hints = schema.property(name).and_then(Hints::of);
        Self { method: &hint(schema, name).update_method, hints }
    }

    /// The rules for a member of the value.
    pub(super) fn key(self, name: &str) -> Self {
        let hints = self.hints.map(|hints| hints.key(name));
        Self { method: hints.map_or(&UpdateMethod::Array, |hints| &hints.hint.update_method), hints }
    }

    /// The rules for an element of the value.
    pub(super) fn element(self) -> Self {
        if self.hints.is_some() { self } else { Self { method: &UpdateMethod::Array, hints: None } }
    }

    /// Compares a declared value with a sent or observed one.
    pub(super) fn compare(
        self,
        operands: Operands<'_>,
        declared: View<'_, PlannedLeaf>,
        other: View<'_, StoredLeaf>,
    ) -> Sameness {
        match self.hints {
            Some(hints) => compare_hinted(hints, declared, other, CompareOptions::new(operands)),
            None => compare_property(self.method, declared, other, Secrets::Strict),
        }
    }
}

/// Nested changes of a property that force a replacement.
#[derive(Default)]
struct CreateOnlyChanges {
    changes: Vec<CreateOnlyChange>,
    /// Whether these are the property's only changes.
    is_all: bool,
}

/// Finds the nested create-only keys whose declared value differs from the sent one or, if the property has
/// drifted, from a drifted one.
fn create_only_changes(
    hints: Hints<'_>,
    existing: &ExistingObject<'_>,
    declared: View<'_, PlannedLeaf>,
    name: &str,
    drifted: Option<&Stored>,
) -> CreateOnlyChanges {
    let part = |of| View::of(of).member(name);
    let mut fixed = CreateOnlyChanges { changes: Vec::new(), is_all: true };
    // Adds the create-only differences from `other` that `counts` accepts, and checks for other differences.
    let mut add = |other: View<'_, StoredLeaf>, operands, counts: &dyn Fn(&CreateOnlyChange) -> bool| {
        let options = CompareOptions::new(operands);
        for change in find_create_only_changes(hints, declared, other, options) {
            if counts(&change) && fixed.changes.iter().all(|known| known.path != change.path) {
                fixed.changes.push(change);
            }
        }
        let rest =
            compare_hinted(hints, declared, other, CompareOptions { skip_create_only: true, ..options });
        fixed.is_all &= rest == Sameness::Same;
    };
    if let Some(sent) = part(&existing.object.sent) {
        add(sent, Operands::Sent, &|_| true);
    }
    if let (Some(seen), Some(echo)) = (drifted.and_then(part), part(&existing.object.echo)) {
        // A difference that the provider's response already had is normalisation, not drift.
        let declared = declared_in(hints, part(&existing.object.sent));
        let outside =
            find_create_only_changes(hints, echo, seen, CompareOptions::new(Operands::Drift(&declared)));
        add(seen, Operands::Seen, &|change| outside.iter().any(|other| other.before == change.before));
    }
    fixed.is_all &= !fixed.changes.is_empty();
    fixed
}

/// Compares a declared value with the same property of a sent or observed value.
fn compare_declared(
    rules: CompareRules<'_>,
    operands: Operands<'_>,
    declared: View<'_, PlannedLeaf>,
    other: &Stored,
    position: usize,
    name: &str,
) -> Sameness {
    match View::of(other).member_near(name, position) {
        Some(other) => rules.compare(operands, declared, other),
        None if matches!(declared, View::Unknown) => Sameness::Unknown,
        None => Sameness::Different,
    }
}

/// Whether the observed property matches the declaration. Its parts that are never read back must match the
/// sent value.
fn is_already_there(
    rules: CompareRules<'_>,
    declared: View<'_, PlannedLeaf>,
    sent: &Stored,
    seen: &Stored,
    position: usize,
    name: &str,
) -> bool {
    let is_seen = compare_declared(rules, Operands::Seen, declared, seen, position, name) == Sameness::Same;
    is_seen
        && rules.hints.is_none_or(|hints| {
            let sent = View::of(sent).member_near(name, position);
            sent.map_or(!hints.within.has(&is_private), |sent| same_private_parts(hints, declared, sent))
        })
}

/// Whether a property's observed value differs from the provider's response to the last write.
pub(crate) fn has_drifted(
    rules: CompareRules<'_>,
    object: &Object,
    seen: &Stored,
    position: usize,
    name: &str,
) -> bool {
    match (View::of(&object.echo).member_near(name, position), View::of(seen).member_near(name, position)) {
        (Some(echo), Some(seen)) => {
            let answer = match rules.hints {
                None => compare_property(rules.method, echo, seen, Secrets::Hidden),
                Some(hints) => {
                    let declared = declared_in(hints, View::of(&object.sent).member_near(name, position));
                    compare_hinted(hints, echo, seen, CompareOptions::new(Operands::Drift(&declared)))
                }
            };
            answer != Sameness::Same
        }
        (Some(only), None) | (None, Some(only)) => !only.is_hidden(),
        (None, None) => false,
    }
}

/// The nested keys that a property declared when it was sent.
fn declared_in(hints: Hints<'_>, sent: Option<View<'_, StoredLeaf>>) -> DeclaredKeys {
    let mut declared = DeclaredKeys::default();
    if let Some(sent) = sent {
        declared_keys(hints, sent, &mut declared);
    }
    declared
}

/// The decision if there is no object: every declared property is new.
pub(crate) fn all_new(desired: &Planned, schema: &Schema) -> ChangeDecision {
    let operation = |(name, member): &(Cow<'_, str>, Member<'_>)| PatchOp {
        immutable: hint(schema, name).create_only,
        ..PatchOp::new(Path::of([&**name]), None, Some(member.to_planned()))
    };
    ChangeDecision::Update {
        patch: DeclaredProperties::from_properties(desired).0.iter().map(operation).collect(),
    }
}
