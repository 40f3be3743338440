//! The facts that an operation needs beside its plan and its secrets.
//!
//! They must survive a crash, and stay out of the plan: most may contain secrets, and none may change its hash. Released
//! operations and saved plans store them as encrypted slots beside their secrets. Only this file knows that form.

use crate::group::{Decided, Requested};
use crate::reserved::{OVERWRITES, PARALLELISM};
use crate::{
    FileContent, Json, Label, Object, Path, RowId, Secret, SecretSlots, SlotId, StackId, StepId, TypeName,
    read_stored,
};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeMap;
use std::fmt;
use std::num::NonZeroU16;

/// The facts that planning and the request hand over to an operation.
#[derive(Clone, Default)]
pub struct PlanAttachments {
    /// The `--parallelism` of the request. The engine sets it when the operation begins.
    pub parallelism: Option<NonZeroU16>,
    /// The user's decisions about the unsaved objects of each group.
    pub decided: BTreeMap<RowId, Decided>,
    /// The objects that the user wants a group's step to replace or import.
    pub requested: BTreeMap<StepId, Requested>,
    /// The values that each group read while it was planned, and that its run reuses.
    pub group_reads: BTreeMap<(StackId, TypeName, Label), Secret<Json>>,
    /// The object that the step of a state edit gives its row.
    pub edited: BTreeMap<StepId, Object>,
    /// The plugin's private bytes for the object that a step adds to its row without a call.
    pub private_bytes: BTreeMap<StepId, Secret<Vec<u8>>>,
    /// The existing objects that the create of a step may overwrite.
    pub overwrites: BTreeMap<StepId, Overwrites>,
    /// The bytes of the plan's [carried files](crate::InputFile), by digest. They move to records of their own when the
    /// operation begins.
    pub files: BTreeMap<String, FileContent>,
}

/// The existing objects that a provider's create may overwrite. It fails if it finds any other.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Overwrites {
    /// Whether the user allows any that cannot be imported.
    pub is_forced: bool,
    /// The plan's own objects, each with the parts of its name that the plan could not compare with the create's.
    pub own: Vec<Vec<(Path, Json)>>,
}

impl Overwrites {
    /// Removes it from the properties of a create.
    pub fn take_from(properties: &mut Json) -> Self {
        let member = properties.as_object_mut().and_then(|members| members.shift_remove(OVERWRITES));
        member.and_then(|member| Self::deserialize(member).ok()).unwrap_or_default()
    }

    /// Whether a create with these properties has the name of one of the plan's own objects.
    pub fn is_own(&self, properties: &Json) -> bool {
        self.own.iter().any(|name| name.iter().all(|(path, value)| path.get(properties) == Some(value)))
    }
}

impl PlanAttachments {
    /// Follows steps to their new ids. `ids` is indexed by the old ones.
    pub fn renumber(&mut self, ids: &[StepId]) {
        fn renumber_keys<T>(facts: &mut BTreeMap<StepId, T>, ids: &[StepId]) {
            *facts =
                std::mem::take(facts).into_iter().map(|(step, fact)| (ids[step.index()], fact)).collect();
        }
        renumber_keys(&mut self.requested, ids);
        renumber_keys(&mut self.edited, ids);
        renumber_keys(&mut self.private_bytes, ids);
        renumber_keys(&mut self.overwrites, ids);
    }

    /// The slots to store: these secrets, and one for each fact.
    pub fn stored_with(&self, secrets: &SecretSlots) -> SecretSlots {
        let Self { parallelism, decided, requested, group_reads, edited, private_bytes, overwrites, files } =
            self;
        let mut slots = secrets.clone();
        let mut add = |name: String, value: Json| slots.insert(SlotId::new(name), Secret::new(value));
        if let Some(calls) = parallelism {
            add(PARALLELISM.to_owned(), json!(calls));
        }
        for (row, decided) in decided {
            add(format!("private:decided:{row}"), json!(decided));
        }
        for (step, requested) in requested {
            add(format!("private:requested:{}", step.0), json!(requested));
        }
        for ((stack, type_name, label), reads) in group_reads {
            add(format!("private:reads:{stack}/{type_name}/{label}"), reads.expose().clone());
        }
        for (step, object) in edited {
            // As text, the object may be nested as deeply as in a row.
            add(format!("private:edited:{}", step.0), json!(object).to_string().into());
        }
        for (step, bytes) in private_bytes {
            // A slot holds JSON, so each byte is encoded as one character.
            let text = bytes.expose().iter().copied().map(char::from).collect();
            add(format!("private:step:{}", step.0), Json::String(text));
        }
        for (step, overwrites) in overwrites {
            add(format!("private:overwrites:{}", step.0), json!(overwrites));
        }
        for (digest, content) in files {
            add(format!("private:file:{digest}"), BASE64_STANDARD.encode(content.expose()).into());
        }
        slots
    }

    /// Takes the facts out of [stored slots](Self::stored_with), and leaves the secrets.
    pub fn take_from(slots: &mut SecretSlots) -> Self {
        let mut attachments = Self::default();
        slots.retain(|slot, value| attachments.read_slot(slot.as_str(), value.expose()).is_none());
        attachments
    }

    /// Adds the fact in a slot. `None` if the slot holds something else.
    fn read_slot(&mut self, name: &str, value: &Json) -> Option<()> {
        if name == PARALLELISM {
            self.parallelism = NonZeroU16::deserialize(value).ok();
            return Some(());
        }
        let (fact, subject) = name.strip_prefix("private:")?.split_once(':')?;
        let step = subject.parse().ok().map(StepId);
        match fact {
            "decided" => {
                self.decided.insert(subject.into(), Decided::deserialize(value).ok()?);
            }
            "requested" => {
                self.requested.insert(step?, Requested::deserialize(value).ok()?);
            }
            "reads" => {
                // Only the label can contain a slash.
                let (stack, resource) = subject.split_once('/')?;
                let (type_name, label) = resource.split_once('/')?;
                let group = (stack.into(), type_name.into(), label.into());
                self.group_reads.insert(group, Secret::new(value.clone()));
            }
            "edited" => {
                self.edited.insert(step?, read_stored(value.as_str()?).ok()?);
            }
            "step" => {
                let bytes = value.as_str()?.chars().filter_map(|character| u8::try_from(character).ok());
                self.private_bytes.insert(step?, Secret::new(bytes.collect()));
            }
            "overwrites" => {
                self.overwrites.insert(step?, Overwrites::deserialize(value).ok()?);
            }
            "file" => {
                let bytes = BASE64_STANDARD.decode(value.as_str()?).ok()?;
                self.files.insert(subject.to_owned(), Secret::new(bytes).into());
            }
            _ => return None,
        }
        Some(())
    }
}

/// Shows no fact, since even the id of an import may be secret.
impl fmt::Debug for PlanAttachments {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("PlanAttachments").finish_non_exhaustive()
    }
}
