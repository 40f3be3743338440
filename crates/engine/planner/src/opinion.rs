//! Questions to providers and their answers. The planner never calls a provider: it returns its questions,
//! and is run again with the answers.

use crate::Skips;
use crate::change::{View, hint, is_private};
use formwork_core_model::group::CodeChange;
use formwork_core_model::{
    Digest, FindingCode, InstanceKey, Json, Label, NativeId, Path, Planned, PlannedLeaf, Ref, RefPath, Row,
    RowId, Schema, Secret, SecretSlots, Segment, SlotId, StackId, Step, Stored, TargetName, TypeAbilities,
    TypeCapabilities, TypeName, Visibility, fingerprint, omits_secret, omitted_secrets, same,
    secret_paths_of,
};
use rustc_hash::{FxHashMap, FxHashSet};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A hash of everything that a question asks. Its answer is valid only across the rounds of one plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct QuestionKey(pub(crate) [u8; 32]);

impl std::fmt::Display for QuestionKey {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.iter().try_for_each(|byte| write!(formatter, "{byte:02x}"))
    }
}

/// The answers that providers have given so far.
#[derive(Clone, Debug, Default)]
pub struct Opinions {
    /// The answers.
    pub answers: FxHashMap<QuestionKey, Opinion>,
    /// Whether the caller may plan but not apply. If so, no dummy value has a new reference to another stack's secret, and the
    /// pipeline decides which questions may be asked.
    pub restricted: bool,
    /// The questions that may not be asked. Their resources are planned as if their targets were not known yet.
    pub withheld: FxHashSet<QuestionKey>,
    /// The rows whose objects are taken to be as their last write left them. No question is asked about one for as long as
    /// its declaration resolves to what was sent then.
    pub trusted: FxHashSet<RowId>,
    /// Whether the findings of dry runs are left to the calls. A dry run cannot know that it is part of a restore.
    pub ignores_dry_runs: bool,
}

impl Opinions {
    /// Whether a row is [trusted](Self::trusted), or is treated so because its drift is kept.
    pub fn trusts(&self, row: &RowId, skips: &Skips) -> bool {
        self.trusted.contains(row) || skips.drift(row).is_some()
    }
}

/// A question to a provider about one resource.
#[derive(Clone, Debug)]
pub struct Question {
    /// The key of its answer.
    pub key: QuestionKey,
    /// The resource's stack.
    pub stack: StackId,
    /// Its label.
    pub label: Label,
    /// Its type. A data source is read, and any other type is asked what would change.
    pub type_name: TypeName,
    /// Its target.
    pub target: Arc<QuestionTarget>,
    /// The properties that would be sent.
    pub properties: QuestionValue,
    /// The same with dummy values for the values that generators are yet to draw, if it has any. Its answer is
    /// [added](Opinion::add_dummy_value) to the other.
    pub dummy_value: Option<Box<QuestionValue>>,
    /// The resource of another stack whose secret the dummy values would have, if they are left out for that reason.
    pub dummy_value_secret_source: Option<Label>,
    /// Its object with the properties that were last read; `None` for a create.
    pub object: Option<(NativeId, Stored)>,
    /// Whether the plan first changes something that the resource depends on. For a group, references do not count.
    pub pending_dependencies: bool,
    /// The stored rows that the resource depends on. A data source may return their secrets.
    pub dependencies: Vec<RowId>,
    /// For a group, the objects that the user wants replaced or imported.
    pub requested: Option<Arc<formwork_core_model::group::Requested>>,
    /// Whether its provider must be confined as code that was sent is. The pipeline decides that.
    pub is_confined: bool,
}

impl Question {
    /// The question about a step's create. `target` is the step that configures its target, if the plan has one. `None` if a
    /// setting of that target is known only during the run.
    pub fn about_create(
        step: &Step,
        target: Option<&Step>,
        secrets: &SecretSlots,
        key: &InstanceKey,
    ) -> Option<Self> {
        let declared = match target {
            Some(target) => {
                Some(QuestionValue::of_step(target, secrets).filter(QuestionValue::has_only_stated_secrets)?)
            }
            None => None,
        };
        Some(Self {
            key: QuestionKey(key.token(&[&step.id.0.to_le_bytes()])),
            stack: step.stack.clone(),
            label: step.label.clone(),
            type_name: step.type_name.clone(),
            target: Arc::new(QuestionTarget { name: step.target.name.clone(), declared }),
            properties: QuestionValue::of_step(step, secrets)?,
            dummy_value: None,
            dummy_value_secret_source: None,
            object: None,
            pending_dependencies: false,
            dependencies: Vec::new(),
            requested: None,
            is_confined: false,
        })
    }

    /// Whether a data source's row was last read with the same inputs, type and target.
    pub fn repeats_read_of(&self, row: &Row) -> bool {
        let (Some(object), Some(inputs)) = (&row.current, self.properties.planned.comparable()) else {
            return false;
        };
        object.type_name == self.type_name
            && object.target.name == self.target.name
            && same(&inputs, &object.sent.comparable())
    }
}

/// The target of a [`Question`].
#[derive(Clone, Debug)]
pub struct QuestionTarget {
    /// Its name; empty for a type without targets.
    pub name: TargetName,
    /// Its properties, if the plan creates or changes it. Otherwise its row has them.
    pub declared: Option<QuestionValue>,
}

/// Properties with digests in place of secrets, and the source of each plaintext.
#[derive(Clone, Debug)]
pub struct QuestionValue {
    /// The properties.
    pub planned: Planned,
    /// The pieces of each secret. A single piece is the value itself; several are concatenated into a string.
    pub secrets: Vec<(Digest, Vec<Piece>)>,
    /// The row whose slots hold the other secrets.
    pub row: Option<RowId>,
}

impl QuestionValue {
    /// The properties that a step sends, with those of its secrets that the plan has.
    fn of_step(step: &Step, slots: &SecretSlots) -> Option<Self> {
        let planned = step.after.clone()?;
        let mut secrets = Vec::new();
        planned.for_each_leaf(&mut |_, leaf| {
            if let PlannedLeaf::Secret(digest) = leaf
                && let Some(secret) = slots.get(&SlotId::new(digest.short()))
            {
                secrets.push((*digest, vec![Piece::Value(secret.clone())]));
            }
        });
        Some(Self { planned, secrets, row: None })
    }

    /// A resource of another stack whose secret it has, and to which its own `row` does not refer yet.
    pub fn new_secret_source(&self, stack: &StackId, row: Option<&Row>) -> Option<&SecretSource> {
        self.secrets.iter().flat_map(|(_, pieces)| pieces).find_map(|piece| {
            let Piece::Lent(secret_source) = piece else { return None };
            let is_applied =
                row.zip(secret_source.row.as_ref()).is_some_and(|(row, id)| row.references.contains(id));
            (secret_source.stack != *stack && !is_applied).then_some(&**secret_source)
        })
    }

    /// Whether the request states all of its secrets, so that none comes from the state or from a provider.
    pub fn has_only_stated_secrets(&self) -> bool {
        let is_stated = |wanted: &Digest| {
            let source = self.secrets.iter().find(|(digest, _)| digest == wanted);
            source.is_some_and(|(_, pieces)| !pieces.iter().any(|piece| matches!(piece, Piece::Lent(_))))
        };
        self.planned.leaves().all(|leaf| matches!(leaf, PlannedLeaf::Secret(digest) if is_stated(digest)))
    }
}

/// A piece of a secret in a [`QuestionValue`].
#[derive(Clone, Debug)]
pub enum Piece {
    /// A value that the planner knows.
    Value(Secret<Json>),
    /// A secret of another resource.
    Lent(Box<SecretSource>),
    /// The first piece of a computed secret. The other pieces are its operands.
    Formula(formwork_core_model::Formula),
    /// An operand that is not secret.
    Operand(formwork_core_model::Operand),
}

/// A secret among the properties of another resource's object.
#[derive(Clone, Debug)]
pub struct SecretSource {
    /// The resource's row, unless it is new.
    pub row: Option<RowId>,
    /// Its stack.
    pub stack: StackId,
    /// Its label.
    pub label: Label,
    /// The object's type.
    pub type_name: TypeName,
    /// The object.
    pub native_id: NativeId,
    /// The object's target.
    pub target: TargetName,
    /// The path of the secret among the object's properties.
    pub path: Path,
    /// The part to select, if the secret is itself JSON.
    pub json: Option<Path>,
    /// The row's slot with the value that was sent, for a provider that never returns it.
    pub written: Option<SlotId>,
    /// The value at the path after the resource's step, if that changes it.
    pub planned: Option<Secret<Json>>,
}

/// A provider's answer to a [`Question`]. Only its `reads`, its outputs and its report may have secrets.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Opinion {
    /// The values that would change.
    pub changes: Vec<ProviderChange>,
    /// The changes that force a replacement.
    pub replace_paths: Vec<Path>,
    /// The values of a data source, secrets as digests.
    pub values: Option<Stored>,
    /// The reasons why the provider would reject the declaration, by property.
    pub problems: Vec<(Path, String)>,
    /// The problems do not count if the plan creates or changes a resource of one of these types.
    pub unless_changed: Vec<TypeName>,
    /// Warnings for the user.
    pub warnings: Vec<String>,
    /// The facts that other code acts on, with their subjects. Each also has a warning.
    pub findings: BTreeMap<FindingCode, Option<String>>,
    /// Why there is no answer.
    pub failure: Option<String>,
    /// The reads that a group's changes were planned with.
    pub reads: Option<GroupReads>,
    /// The secret outputs of a group that change to values which are known already.
    pub secret_outputs: Option<SecretOutputs>,
    /// Whether the object is replaced with dummy values for the generated values, and so will be with the real ones.
    pub replaces_for_dummy_value: bool,
    /// The secret outputs of a group that change with those dummy values.
    pub dummy_value_outputs: Option<SecretOutputs>,
    /// The report, if the question has asked for one.
    pub report: Option<Report>,
    /// The applied and the declared code of a root module that changes.
    pub code: Option<Arc<CodeChange>>,
}

/// A plugin's [account](formwork_core_model::report) of its plan. The planner only passes it on.
#[derive(Clone, Debug)]
pub struct Report(pub Secret<Json>);

impl PartialEq for Report {
    fn eq(&self, other: &Self) -> bool {
        self.0.expose() == other.0.expose()
    }
}

/// An object with a member for each such output, which has its new `value`, and the `mark` that the group will report for it.
#[derive(Clone, Debug)]
pub struct SecretOutputs(pub Secret<Json>);

impl PartialEq for SecretOutputs {
    fn eq(&self, other: &Self) -> bool {
        self.0.expose() == other.0.expose()
    }
}

/// The values that a group read while it was planned, such as those of a module's data sources. Only its plugin knows their form.
#[derive(Clone, Debug)]
pub struct GroupReads(pub Secret<Json>);

impl PartialEq for GroupReads {
    fn eq(&self, other: &Self) -> bool {
        self.0.expose() == other.0.expose()
    }
}

/// The change of one value, as a provider plans it.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ProviderChange {
    /// The value's path in the object's properties.
    pub path: Path,
    /// The value now; `None` if it is absent or secret.
    pub before: Option<Json>,
    /// The value afterwards; `None` if it is absent, secret or unknown.
    pub after: Option<Json>,
    /// Whether it is known only after the apply.
    pub unknown: bool,
    /// Whether it is or contains a secret.
    pub secret: bool,
}

/// The native id under which the values of a data source are stored. It changes with them.
pub fn data_id(values: &Stored) -> NativeId {
    NativeId::new(format!("data:{}", &fingerprint(values)[..16]))
}

/// Whether `inner` lies at or below `outer`. A numeric key also matches an array index.
pub(crate) fn is_within(inner: &Path, outer: &Path) -> bool {
    let inner = inner.segments();
    let outer = outer.segments();
    let mut pairs = inner.iter().zip(outer);
    inner.len() >= outer.len()
        && pairs.all(|(left, right)| {
            left == right || left.position().is_some_and(|at| right.position() == Some(at))
        })
}

/// Whether one path lies at or below the other.
pub(crate) fn overlap(left: &Path, right: &Path) -> bool {
    is_within(left, right) || is_within(right, left)
}

/// Whether a reference names an output that the provider omitted from its response because it is null.
/// Secrets may be omitted too, with any value that repeats one, so a response that lacks a sent secret must say which.
pub fn is_null_output(
    schema: &Schema,
    capabilities: &TypeCapabilities,
    abilities: TypeAbilities,
    sent: &Stored,
    answered: &Stored,
    reference: &Ref,
) -> bool {
    let name = match &reference.path {
        RefPath::Output(name) => name,
        RefPath::Property(path) => match path.segments() {
            [Segment::Key(name)] => name,
            _ => return false,
        },
        RefPath::NativeId => return false,
    };
    (abilities.plans || abilities.data_source)
        && reference.visibility == Visibility::Clear
        && reference.json.is_none()
        && !capabilities.credential_outputs.contains(name)
        && !is_private(hint(schema, name))
        && names_its_secrets(sent, answered)
        && !omits_secret(answered, &Path::of([name]))
        && [sent, answered].iter().all(|state| View::of(*state).member(name).is_none())
}

/// Whether a response shows where all of its secrets are.
fn names_its_secrets(sent: &Stored, answered: &Stored) -> bool {
    omitted_secrets(answered).is_some()
        || secret_paths_of(sent).iter().all(|path| answered.at(path).is_some())
}
