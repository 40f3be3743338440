//! The index of the types that each stack has at each target. It is written with the rows, in their transaction.

use formwork_core_model::{Row, StackId, TargetName, TypeName};
use serde::{Deserialize, Serialize};

/// Stands for the target and the type of a row that was damaged when the index was filled.
const UNKNOWN: &str = "*";

/// A type at a target. The target of a resource that has none is empty.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TypeAtTarget {
    /// The name of the target, as the stack sees it.
    pub target: TargetName,
    /// The type.
    pub type_name: TypeName,
}

impl TypeAtTarget {
    /// The entries of a row, sorted: those of its current and its deposed objects, and of an unsettled call.
    pub fn of_row(row: &Row) -> Vec<Self> {
        let objects = row.current.iter().chain(&row.deposed);
        let had = objects.map(|object| (&object.target.name, &object.type_name));
        let pending = row.intent.iter().map(|intent| (&intent.target.name, &intent.type_name));
        let mut entries: Vec<Self> = had
            .chain(pending)
            .map(|(target, type_name)| Self { target: target.clone(), type_name: type_name.clone() })
            .collect();
        entries.sort_unstable();
        entries.dedup();
        entries
    }

    /// The entry of a row that cannot be read.
    pub fn unknown() -> Self {
        Self { target: UNKNOWN.into(), type_name: UNKNOWN.into() }
    }
}

/// A stack or formation that has, or may have, an object of a type at a target.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TargetUse {
    /// The stack or formation.
    pub stack: StackId,
    /// The label of a forma's stack.
    pub label: Option<String>,
    /// The type and the target.
    pub at: TypeAtTarget,
    /// How many of its rows have that type there.
    pub rows: usize,
}

impl TargetUse {
    /// Whether it stands for a row that could not be read, and that may therefore have anything anywhere. Every
    /// [`UseFilter`] of targets or types finds it. Read the stack's rows to find out.
    pub fn is_unknown(&self) -> bool {
        self.at.type_name.as_str() == UNKNOWN
    }
}

/// Selects entries of the index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UseFilter {
    /// Those at the targets with these names.
    Targets(Vec<TargetName>),
    /// Those of these types.
    Types(Vec<TypeName>),
    /// Those of these stacks or formations.
    Stacks(Vec<StackId>),
}

impl UseFilter {
    /// The values to look for, each once.
    pub fn values(&self) -> Vec<&str> {
        let mut values: Vec<&str> = match self {
            Self::Targets(names) => names.iter().map(TargetName::as_str).chain([UNKNOWN]).collect(),
            Self::Types(names) => names.iter().map(TypeName::as_str).chain([UNKNOWN]).collect(),
            Self::Stacks(ids) => ids.iter().map(StackId::as_str).collect(),
        };
        values.sort_unstable();
        values.dedup();
        values
    }
}
