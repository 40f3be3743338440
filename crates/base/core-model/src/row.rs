//! Rows: the state's record of each resource, and of the provider's objects that belong to it.
//!
//! A row stays as a tombstone after its resource is deleted.

use crate::group::{RESOURCES, inner_addresses, type_in};
use crate::{
    ClientToken, DeletionPolicy, Digest, Failure, Generation, InputLeaf, InstanceKey, IntentKind, Json,
    Label, NativeId, OperationId, Path, RefTarget, RowId, RowMetadata, RowStatus, StackId, Step, StepId,
    Stored, TargetName, Timestamp, TypeName,
};
use formwork_rules::Law;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The state's record of one resource. Its identity is the opaque id: label, type and native id
/// are attributes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Row {
    /// Its id, which never changes.
    pub id: RowId,
    /// The stack that owns it.
    pub stack: StackId,
    /// The author's name for it.
    pub label: Label,
    /// The type that was last declared.
    pub type_name: TypeName,
    /// A counter of the effects on its objects, which is part of each call's idempotency token.
    pub generation: Generation,
    /// Incremented by every write of the row, so that a stale plan can be detected.
    pub revision: u64,
    /// Its position among the resources that were last declared. Deletes run in reverse order.
    pub position: u32,
    /// How far it got.
    pub status: RowStatus,
    /// Its current object.
    pub current: Option<Object>,
    /// Its replaced objects that are not yet deleted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub deposed: Vec<Object>,
    /// An effect whose outcome is not settled. It outlives its operation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub intent: Option<OpenIntent>,
    /// The rows it refers to directly; transitive ones are derived.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub references: Vec<RowId>,
    /// The rows that its sent references were bound to, by the [names](Self::referent) that those had then.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub referents: BTreeMap<String, RowId>,
    /// The [declared metadata](Self::declared_metadata), and the trace of its moves.
    #[serde(flatten)]
    pub metadata: RowMetadata,
    /// Why its last step failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<Failure>,
}

/// An object at a provider.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Object {
    /// The provider's id.
    pub native_id: NativeId,
    /// The type it was created as.
    pub type_name: TypeName,
    /// Its target, through which all calls about it are made.
    pub target: TargetRev,
    /// Whether it is deleted, retained or protected when its resource is removed.
    pub deletion_policy: DeletionPolicy,
    /// The properties that were last sent.
    pub sent: Stored,
    /// The provider's answer to our own last write: its spelling and defaults are never drift.
    pub echo: Stored,
    /// The properties that an observation last saw, and when.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed: Option<(Stored, Timestamp)>,
    /// When an observation first saw it drifted, if all since have.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drifted_since: Option<Timestamp>,
    /// Whether the recorded properties can be trusted.
    pub certainty: Certainty,
    /// The [fingerprints](Self::secret_fingerprint) of its secrets, by JSON pointer, from before a sent value became secret or ceased to be.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub kept_marks: BTreeMap<String, Digest>,
    /// The properties that a reconciled forma omits, and that had no value after its apply. A plan removes a value from one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unset: Vec<Arc<str>>,
    /// The properties that the last write sent, and that reads then confirmed to be missing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub dropped: Vec<Arc<str>>,
}

impl Object {
    /// The member of a write's response in which the engine lists the [`dropped`](Self::dropped) properties.
    pub const DROPPED: &str = "$dropped";

    /// This object, and then those that one of its responses lists. A row does not record whether it is a group, so
    /// only the catalog can rule out an ordinary property with the name of that list.
    pub fn objects_in<'a>(&'a self, response: &'a Stored) -> Vec<RowObject<'a>> {
        let mut all = vec![RowObject { address: "", type_name: self.type_name.as_str() }];
        for address in inner_addresses(response) {
            all.push(RowObject { address, type_name: type_in(address) });
        }
        all
    }

    /// The fingerprint of the secret output at `path`, whose value the state does not hold. It stays the same while
    /// the object and its declaration do.
    ///
    /// Providers omit secrets from their responses, so the digest covers the object's identity instead of the value.
    pub fn secret_fingerprint(&self, key: &InstanceKey, path: &Path) -> Digest {
        // A group or a generator says when a secret output changes. For any other object, only its declaration can tell.
        let version = match path.segments() {
            _ if crate::generator::is_generator(&self.type_name) => {
                self.sent.at(&Path::of([crate::generator::GENERATION]))
            }
            [_, output, ..] => {
                let marks = self.echo.at(&Path::of([crate::group::secret_marks_property(&self.type_name)]));
                marks.and_then(|marks| marks.child(output))
            }
            _ => None,
        };
        // A kept mark hides a change in which a sent value only became secret, or ceased to be.
        if let (None, Some(kept)) = (&version, self.kept_marks.get(&path.pointer())) {
            return *kept;
        }
        let mark = serde_json::json!({
            "secret_of": self.native_id.as_str(),
            "type": self.type_name.as_str(),
            "target": self.target.name.as_str(),
            "declared": version.as_ref().unwrap_or(&self.sent).comparable(),
            "path": path.to_string(),
        });
        key.digest(&crate::canonical_bytes(&mark))
    }
}

/// One object that a row stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RowObject<'a> {
    /// Its address in its group; empty for a resource's own object.
    pub address: &'a str,
    /// The resource's type, or the provider's name for the type of an inner object.
    pub type_name: &'a str,
}

impl RowObject<'_> {
    /// Whether it is inside a group.
    pub fn is_inner(&self) -> bool {
        !self.address.is_empty()
    }

    /// The path of its attributes in a response.
    pub fn path(&self) -> Path {
        if self.address.is_empty() { Path::root() } else { Path::of([RESOURCES, self.address]) }
    }
}

/// Whether an object's recorded properties can be trusted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Certainty {
    /// `echo` is what it was after our last write.
    #[default]
    Certain,
    /// An update's outcome is not known: never a no-op without an observation.
    Uncertain,
    /// Its create failed half-way: it is replaced, or deleted by rollback.
    Tainted,
}

/// An immutable revision of a target. The name is empty for a type that needs no target.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TargetRev {
    /// The target.
    pub name: TargetName,
    /// Which revision of its configuration.
    pub revision: u64,
}

impl Default for TargetRev {
    fn default() -> Self {
        Self { name: "".into(), revision: 0 }
    }
}

/// An effect whose outcome is not settled.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct OpenIntent {
    /// The operation that began it.
    pub operation: OperationId,
    /// Its step there.
    pub step: StepId,
    /// The kind of effect.
    pub kind: IntentKind,
    /// The attempt, from 1.
    pub attempt: u32,
    /// The row's generation when it began; an answer of another generation is not for it.
    pub generation: Generation,
    /// The token that makes a repeated call the same call.
    pub token: ClientToken,
    /// No effect of the call can begin after this.
    pub not_after: Timestamp,
    /// How the object can be found if the outcome stays unknown.
    pub lookup: Lookup,
    /// The type that was called.
    pub type_name: TypeName,
    /// The target that was called.
    pub target: TargetRev,
    /// Whether the object is deleted, retained or protected when its resource is removed.
    pub deletion_policy: DeletionPolicy,
    /// The properties that were sent.
    pub sent: Stored,
    /// The object it acts on, or the one that an unfinished create named.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub native_id: Option<NativeId>,
    /// The id to poll with, once the provider said `IN_PROGRESS`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request_id: Option<String>,
}

/// How an object can be found if the outcome of its create stays unknown.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Lookup {
    /// The same call again answers with the first outcome.
    Token,
    /// It would have this native id.
    ByNativeId(NativeId),
    /// It would have these properties.
    ByUnique(Vec<(Path, UniqueValue)>),
    /// It can't be found.
    None,
}

/// The value of a unique property.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UniqueValue {
    /// In the clear.
    Clear(Json),
    /// A secret, which only its digest finds.
    Digest(Digest),
}

impl Row {
    /// A row of a resource that does not exist yet.
    pub fn new(id: RowId, stack: StackId, label: Label, type_name: TypeName, position: u32) -> Self {
        Self {
            id,
            stack,
            label,
            type_name,
            generation: Generation(0),
            revision: 0,
            position,
            status: RowStatus::Pending,
            current: None,
            deposed: Vec::new(),
            intent: None,
            references: Vec::new(),
            referents: BTreeMap::new(),
            metadata: RowMetadata::default(),
            failure: None,
        }
    }

    /// Whether the row has an object, current or deposed, or an unsettled call that may have created one.
    pub fn is_live(&self) -> bool {
        self.current.is_some() || !self.deposed.is_empty() || self.intent.is_some()
    }

    /// Whether its [target](Self::target) has this label.
    pub fn is_at(&self, label: &str) -> bool {
        self.target().is_some_and(|name| name.as_str() == label)
    }

    /// Where its object lives, or may live; `None` for a tombstone.
    pub fn target(&self) -> Option<&TargetName> {
        let current = self.current.as_ref().map(|object| &object.target);
        let pending = self.intent.as_ref().map(|intent| &intent.target);
        let target = current.or(pending).or_else(|| self.deposed.first().map(|object| &object.target));
        target.map(|target| &target.name)
    }

    /// Whether the row is that of a [reaped](crate::REAPED) target: one that stayed unreachable, and whose
    /// resources are not managed any more.
    pub fn is_reaped(&self) -> bool {
        self.is_target()
            && self
                .current
                .as_ref()
                .is_some_and(|object| object.sent.at(&Path::of([crate::REAPED])).is_some())
    }

    /// Whether its object was last written without being seen to become ready. The next apply waits for it again.
    pub fn is_unready(&self) -> bool {
        self.current.is_some()
            && self.failure.as_ref().is_some_and(Failure::waits_again)
            && Law::Unread.is_enforced()
    }

    /// The type and id of each object of the row: the current one, the deposed ones, and the one that an
    /// unsettled call acts on or has partly created.
    pub fn objects(&self) -> impl Iterator<Item = (&TypeName, &NativeId)> {
        let had = self.current.iter().chain(&self.deposed);
        let had = had.map(|object| (&object.type_name, &object.native_id));
        let intent = self.intent.iter();
        had.chain(intent.filter_map(|intent| Some((&intent.type_name, intent.native_id.as_ref()?))))
    }

    /// Whether an object is one of its own.
    pub fn has(&self, type_name: &TypeName, native_id: &NativeId) -> bool {
        self.objects().any(|object| object == (type_name, native_id))
    }

    /// The row that one of its references meant when it was sent, if that is recorded.
    pub fn referent(&self, to: &RefTarget) -> Option<&RowId> {
        self.referents.get(&name_of(to)?).filter(|id| self.references.contains(id))
    }

    /// Records the rows that a step's inputs refer to. Other names stay while the row depends on their rows, since an undo
    /// may record a reference that it does not send.
    pub fn bind_references(&mut self, step: &Step, minted: &[RowId]) {
        self.referents.retain(|_, id| self.references.contains(id));
        let Some(inputs) = &step.inputs else { return };
        for bound in inputs.leaves().flat_map(InputLeaf::references) {
            if let (Some(name), Some(id)) = (name_of(&bound.reference.to), bound.row.id(minted)) {
                self.referents.insert(name, id.clone());
            }
        }
    }
}

/// `STACK/TYPE/LABEL`; `None` for a template's reference, from which no declaration is rebuilt.
fn name_of(to: &RefTarget) -> Option<String> {
    let RefTarget::Resource { stack: Some(stack), type_name: Some(type_name), label } = to else {
        return None;
    };
    Some(format!("{}/{type_name}/{label}", stack.name))
}
