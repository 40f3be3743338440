//! A value while a program runs: sixteen bytes, `Copy`, its contents in the [`Heap`](crate::heap::Heap).

use std::num::NonZeroU32;

/// Positions in arenas. An `Option` of one is as small.
macro_rules! ids {
    ($($(#[$doc:meta])* $name:ident),* $(,)?) => {$(
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, PartialOrd, Ord)]
        pub(crate) struct $name(NonZeroU32);

        impl $name {
            /// The id of the item at `index` of its arena.
            #[expect(clippy::cast_possible_truncation, reason = "it is checked")]
            pub(crate) const fn at(index: usize) -> Self {
                assert!(index < u32::MAX as usize, "the memory limit is reached before u32 numbers run out");
                Self(NonZeroU32::MIN.saturating_add(index as u32))
            }

            pub(crate) const fn index(self) -> usize {
                self.0.get() as usize - 1
            }
        }
    )*};
}

ids! {
    /// A string.
    StringId,
    /// Bytes.
    BytesId,
    /// A duration.
    DurationId,
    /// A data size.
    DataSizeId,
    /// A pair.
    PairId,
    /// A sequence of integers.
    IntSeqId,
    /// A regular expression.
    RegexId,
    /// A list.
    ListId,
    /// A set.
    SetId,
    /// A map.
    MapId,
    /// An object: `Dynamic`, `Listing`, `Mapping`, an instance of a class, or a module.
    ObjectId,
    /// A function value.
    FunctionId,
    /// A class.
    ClassId,
    /// A type alias.
    TypeAliasId,
    /// A null with a default.
    NullId,
    /// Captured variables.
    EnvId,
    /// The order and positions of an object's properties.
    ShapeId,
    /// A module of one evaluation.
    ModuleId,
    /// An object's elements and entries.
    ItemsId,
    /// A type to which the members of a collection are checked when they are read.
    CheckId,
}

/// A Pkl value. Ids name contents in the heap of the evaluation that made the value.
///
/// It is three fields that never overlap: kind, id and number. So each is read at the width that it was written with; any
/// other read makes the processor wait for the write. That is why a `Boolean` is two kinds, and has no byte of its own.
#[derive(Clone, Copy, Debug)]
#[repr(u32)]
pub(crate) enum Value {
    /// `null`, with the default that amending it amends (`Null(x)`).
    Null(Option<NullId>),
    /// `false`
    False,
    /// `true`
    True,
    /// An `Int`.
    Int(i64),
    /// A `Float`.
    Float(f64),
    /// A `String`.
    String(StringId),
    /// `Bytes`.
    Bytes(BytesId),
    /// A `Duration`.
    Duration(DurationId),
    /// A `DataSize`.
    DataSize(DataSizeId),
    /// A `Pair`.
    Pair(PairId),
    /// An `IntSeq`.
    IntSeq(IntSeqId),
    /// A `Regex`.
    Regex(RegexId),
    /// A `List`.
    List(ListId),
    /// A `Set`.
    Set(SetId),
    /// A `Map`.
    Map(MapId),
    /// A `Dynamic`, `Listing`, `Mapping`, `Typed` or module.
    Object(ObjectId),
    /// A `Function`.
    Function(FunctionId),
    /// A `Class`.
    Class(ClassId),
    /// A `TypeAlias`.
    TypeAlias(TypeAliasId),
}

impl Value {
    /// The predefined `null`.
    pub(crate) const NULL: Self = Self::Null(None);

    /// A `Boolean`.
    pub(crate) const fn boolean(value: bool) -> Self {
        if value { Self::True } else { Self::False }
    }

    /// Whether it is `true`.
    pub(crate) const fn is_true(self) -> bool {
        matches!(self, Self::True)
    }

    /// Whether it is null.
    pub(crate) const fn is_null(self) -> bool {
        matches!(self, Self::Null(_))
    }
}

const _: () = assert!(size_of::<Value>() == 16);
