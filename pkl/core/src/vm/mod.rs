//! The virtual machine: the state of one evaluation, which interprets lowered code (IR) over a heap. This file holds
//! that state, the value stack, and the checks of the depth, time and memory limits.

pub(crate) mod amend;
mod annotations;
mod by_class;
mod calls;
mod classes;
mod constness;
pub(crate) mod describe;
mod equality;
pub(crate) mod eval;
mod expression;
mod fold;
pub(crate) mod force;
mod generate;
pub(crate) mod iterate;
mod known;
mod literals;
mod make;
mod members;
mod modules;
mod native_calls;
pub(crate) mod operands;
pub(crate) mod operators;
mod probe;
mod reads;
pub(crate) mod references;
pub(crate) mod referent;
mod share;
mod show;
mod spread;
pub(crate) mod subscript;
mod type_defaults;
mod type_refs;
pub(crate) mod types;
mod unions;
mod verify;
mod watch;

pub(crate) use classes::Resolved;
pub(crate) use iterate::MemberKey;
pub(crate) use known::{Known, Words};
pub(crate) use members::MemberRef;
pub(crate) use modules::ModuleState;
pub(crate) use types::not_a_byte;

use rustc_hash::FxHashMap;
use std::sync::Arc;
use std::time::Instant;

use crate::ahead::Ahead;
use crate::detail::Detail;
use crate::error::{ErrorCode, Failure, Raised, Result};
use crate::heap::Heap;
use crate::host::{Limits, TraceMode};
use crate::ir::{self, Site};
use crate::native::NativeMethod;
use crate::reader::Readers;
use crate::store::Store;
use crate::value::{ClassId, EnvId, ModuleId, ObjectId, StringId, TypeAliasId, Value};

/// The context in which code runs: the receiver, the object whose body holds the code, and the variables.
#[derive(Clone, Copy)]
pub(crate) struct Frame<'ir> {
    /// `this`
    pub(crate) this: Value,
    /// The object in whose body the code is written, from which enclosing objects are found.
    pub(crate) owner: ObjectId,
    /// Captured variables.
    pub(crate) env: Option<EnvId>,
    /// Where this frame's variables begin on the stack.
    pub(crate) base: usize,
    /// The key or index of the entry or element being evaluated.
    pub(crate) key: Value,
    /// The member being evaluated.
    pub(crate) member: Option<&'ir ir::Member>,
    /// The type arguments of the enclosing alias.
    pub(crate) alias: Option<types::AppliedId>,
}

impl Frame<'_> {
    /// A frame for code that belongs to no member and no alias.
    #[inline(always)]
    fn new(this: Value, owner: ObjectId, env: Option<EnvId>, base: usize) -> Self {
        Self { this, owner, env, base, key: Value::NULL, member: None, alias: None }
    }
}

/// The result that an evaluation has cached for one place in a program.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Memo {
    Nothing,
    Value(Value),
    Class(ClassId),
    Alias(TypeAliasId),
    Native(NativeMethod),
}

/// One evaluation.
pub(crate) struct Vm<'ir> {
    pub(crate) store: &'ir Store,
    pub(crate) heap: Heap<'ir>,
    /// The variables of all frames.
    pub(crate) stack: Vec<Value>,
    pub(crate) modules: Vec<ModuleState<'ir>>,
    module_of_ir: FxHashMap<ir::IrId, ModuleId>,
    module_of_uri: FxHashMap<Arc<str>, ModuleId>,
    module_of_object: FxHashMap<ObjectId, ModuleId>,
    /// The modules that imports have resolved to, by the importer's directory and the URI as it is written.
    imported: FxHashMap<(&'ir str, &'ir str), ModuleId>,
    /// Classes that are being declared, to find those that extend themselves.
    declaring: Vec<(ModuleId, usize)>,
    resources: FxHashMap<String, Value>,
    pub(crate) globs: FxHashMap<String, Value>,
    /// Modules that will most likely be asked for.
    pub(crate) ahead: Ahead<'ir>,
    memos: Vec<Memo>,
    /// The values that predicates have computed for inherited members, by their place in the defining object.
    predicate_values: FxHashMap<MemberRef, Value>,
    /// The strings that names have been, by symbol.
    names: Vec<Option<StringId>>,
    /// The implementations of external properties, by declaration.
    natives: FxHashMap<usize, NativeMethod>,
    native_calls: native_calls::NativeCalls<'ir>,
    /// Where strings are put together, one inside of another.
    scratch: Vec<String>,
    known: [Option<ClassId>; Known::COUNT],
    pub(crate) words: Words,
    pub(crate) readers: &'ir Readers,
    pub(crate) checks: types::Checks<'ir>,
    pub(crate) mirrors: crate::native::reflect::Mirrors,
    pub(crate) references: references::References,
    pub(crate) conversions: crate::convert::Conversions,
    pub(crate) watch: watch::Watch,
    /// During a probe (a host's bounded evaluation of an unused member), how many limit checks it has left.
    probe_checks: Option<u32>,
    limits: Limits,
    deadline: Option<Instant>,
    pub(crate) cancellation: crate::host::Cancellation,
    depth: usize,
    ticks: u32,
    /// Whether a constraint is being evaluated: then checks leave nothing for later.
    pub(crate) in_constraint: bool,
    /// The host's check of calls on strings.
    pub(crate) guard: Option<Box<crate::guard::Guard>>,
    /// The lowest address of the native stack that evaluation may reach.
    stack_floor: usize,
    /// From so many bytes on, expressions free what they leave behind.
    pub(crate) frees_from: usize,
    pub(crate) trace: Box<dyn FnMut(&str) + 'ir>,
    pub(crate) trace_mode: TraceMode,
}

/// A smaller heap is not worth the time that freeing takes.
const FREES_FROM: usize = 48 << 20;

/// The most that an evaluation can be allowed.
const MAX_MEMORY: usize = u32::MAX as usize;

/// How much of the thread's stack must be left for a further step.
const STACK_RESERVE: usize = if cfg!(debug_assertions) { 64 << 20 } else { 4 << 20 };

impl<'ir> Vm<'ir> {
    /// A machine on the current thread, of whose stack `stack_size` bytes may be used.
    pub(crate) fn new(
        store: &'ir Store,
        readers: &'ir Readers,
        ahead: Ahead<'ir>,
        mut limits: Limits,
        stack_size: usize,
        trace: Box<dyn FnMut(&str) + 'ir>,
    ) -> Self {
        // Positions in strings and arenas are 32 bits.
        limits.memory = limits.memory.min(MAX_MEMORY);
        let here = 0_u8;
        // The address of a local tells where the native stack is. It grows downwards from there.
        let top = std::ptr::from_ref(&here).addr();
        Self {
            store,
            heap: Heap::default(),
            stack: Vec::with_capacity(1024),
            modules: Vec::new(),
            module_of_ir: FxHashMap::default(),
            module_of_uri: FxHashMap::default(),
            module_of_object: FxHashMap::default(),
            imported: FxHashMap::default(),
            declaring: Vec::new(),
            resources: FxHashMap::default(),
            globs: FxHashMap::default(),
            ahead,
            memos: Vec::new(),
            predicate_values: FxHashMap::default(),
            names: Vec::new(),
            natives: FxHashMap::default(),
            native_calls: native_calls::NativeCalls::default(),
            scratch: Vec::new(),
            known: [None; Known::COUNT],
            words: Words::new(&store.interner),
            readers,
            checks: types::Checks::default(),
            mirrors: crate::native::reflect::Mirrors::default(),
            references: references::References::default(),
            conversions: FxHashMap::default(),
            watch: watch::Watch::default(),
            probe_checks: None,
            frees_from: (limits.memory / 8).min(FREES_FROM),
            deadline: limits.time.map(|time| Instant::now() + time),
            limits,
            cancellation: crate::host::Cancellation::default(),
            depth: 0,
            ticks: 0,
            in_constraint: false,
            guard: None,
            stack_floor: top.saturating_sub(stack_size.saturating_sub(STACK_RESERVE)),
            trace,
            trace_mode: TraceMode::default(),
        }
    }

    /// The result that is cached for a place in the code.
    #[inline]
    pub(crate) fn memo(&self, site: Site) -> Memo {
        self.memos.get(site.0 as usize).copied().unwrap_or(Memo::Nothing)
    }

    /// Caches a result for a place in the code.
    pub(crate) fn remember(&mut self, site: Site, memo: Memo) {
        // The cache outlives every region, so the value must not be freed.
        if let Memo::Value(_) = memo {
            self.heap.pin();
        }
        let index = site.0 as usize;
        if index >= self.memos.len() {
            self.memos.resize((index + 1).next_power_of_two(), Memo::Nothing);
        }
        self.memos[index] = memo;
    }

    /// Counts a call or member that is entered. Every `enter` has its [`Vm::leave`], also after an error.
    #[inline]
    pub(crate) fn enter(&mut self) -> Result<()> {
        let here = 0_u8;
        if self.depth >= self.limits.depth || std::ptr::from_ref(&here).addr() < self.stack_floor {
            return Err(stack_overflow());
        }
        self.depth += 1;
        self.tick()
    }

    pub(crate) fn leave(&mut self) {
        self.depth -= 1;
    }

    /// Counts a step, and checks the limits at every 256th.
    #[inline]
    pub(crate) fn tick(&mut self) -> Result<()> {
        self.ticks = self.ticks.wrapping_add(1);
        if self.ticks.is_multiple_of(256) { self.check_limits() } else { Ok(()) }
    }

    /// Fails if the memory, a probe's budget or the time is used up, or the evaluation was cancelled.
    #[cold]
    pub(crate) fn check_limits(&mut self) -> Result<()> {
        self.check_room(0)?;
        self.charge_probe()?;
        if self.deadline.is_some_and(|deadline| Instant::now() > deadline) {
            let time = self.limits.time.unwrap_or_default();
            let message = format!("Evaluation timed out after {} second(s).", time.as_secs_f64());
            return Err(Raised::new(ErrorCode::LimitExceeded, message).with_detail(Detail::TimeLimit));
        }
        self.check_cancellation()
    }

    pub(crate) fn check_cancellation(&self) -> Result<()> {
        if self.cancellation.is_cancelled() {
            return Err(Raised::new(ErrorCode::LimitExceeded, "Evaluation was cancelled."));
        }
        Ok(())
    }

    /// When the evaluation must have ended.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        self.deadline
    }

    pub(crate) fn limits(&self) -> &Limits {
        &self.limits
    }

    /// Fails if the native stack is nearly used up. Code that recurses over a value calls it at each level.
    pub(crate) fn check_stack(&self) -> Result<()> {
        let here = 0_u8;
        if std::ptr::from_ref(&here).addr() < self.stack_floor { Err(stack_overflow()) } else { Ok(()) }
    }

    /// Runs `work`, then restores the call depth and the value stack, which a failure may leave unbalanced.
    pub(crate) fn attempt<T>(&mut self, work: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let depth = self.depth;
        let top = self.stack.len();
        let result = work(self);
        self.depth = depth;
        self.stack.truncate(top);
        result
    }

    /// Places a new frame's variables on the stack, all null.
    #[inline]
    pub(crate) fn push_frame(&mut self, size: u32) -> usize {
        let base = self.stack.len();
        self.fill_frame(base, size);
        base
    }

    /// Places on the stack those variables of the topmost frame that are no arguments, all null.
    #[inline]
    fn fill_frame(&mut self, base: usize, size: u32) {
        while self.stack.len() < base + size as usize {
            self.stack.push(Value::NULL);
        }
    }

    /// A name as a string, which is made once.
    pub(crate) fn name_string(&mut self, name: pkl_parser::Symbol) -> StringId {
        if name.index() >= self.names.len() {
            self.names.resize(name.index() + 1, None);
        }
        let make = || {
            self.heap.pin();
            self.heap.add_shared_string(self.store.interner.text(name))
        };
        *self.names[name.index()].get_or_insert_with(make)
    }

    /// The text of an interned name.
    pub(crate) fn text_of(&self, symbol: pkl_parser::Symbol) -> Arc<str> {
        self.store.interner.text(symbol)
    }
}

#[cold]
pub(crate) fn stack_overflow() -> Failure {
    Raised::new(ErrorCode::StackOverflow, "A stack overflow occurred.")
}
