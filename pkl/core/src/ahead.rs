//! Modules that are read and parsed before they are asked for: once a program goes through what `import*` found, it will
//! most likely want all of it. It begins at one end, another thread at the other, until they meet. Then that thread
//! goes before the program, from the first module to the last, and reads their trees and lowers their classes and
//! annotations.
//!
//! What is made ahead is never an effect: only readers that say so are asked ([`ModuleReader::is_local`]), what can't be
//! read or parsed is left to the program to find out, and what it never asks for is never evaluated.
//!
//! [`ModuleReader::is_local`]: crate::host::ModuleReader::is_local

use rustc_hash::{FxHashMap, FxHashSet};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use crate::ir::{Expr, IrId, ModuleIr};
use crate::reader::Readers;
use crate::store::Store;

/// From how many modules on it pays to have a thread.
const WORTH_A_THREAD: usize = 16;
/// How many modules a program takes in their order until it looks as if it wanted all.
const CONVINCING: usize = 2;
/// The most bytes of sources that are read ahead at a time.
const MOST_BYTES: usize = 32 << 20;
/// How many modules count as taken when none is wanted any more.
const STOPPED: usize = usize::MAX;

/// What one thread makes.
#[derive(Default)]
pub(crate) struct Work {
    uris: Vec<String>,
    /// How many modules, from the first on, the program has asked for.
    taken: AtomicUsize,
    ready: Mutex<FxHashMap<Arc<str>, IrId>>,
}

impl Work {
    /// Does the work, or as much of it as there is time for.
    pub(crate) fn run(&self, store: &Store, readers: &Readers) {
        self.add_modules(store, readers);
        self.lower_declarations(store);
    }

    /// Adds modules from the last to the first, until it meets the program.
    fn add_modules(&self, store: &Store, readers: &Readers) {
        let mut bytes = 0;
        for (at, uri) in self.uris.iter().enumerate().rev() {
            if at <= self.taken.load(Ordering::Relaxed) || bytes > MOST_BYTES {
                return;
            }
            let Some(source) = readers.read_ahead(uri).map(Arc::<str>::from) else { continue };
            bytes += source.len();
            if let Ok(module) = store.add_sound(uri, source) {
                self.ready().insert(Arc::clone(&module.uri), module.id);
            }
        }
    }

    fn lower_declarations(&self, store: &Store) {
        let mut bytes = 0;
        for module in self.uris.iter().filter_map(|uri| store.latest(uri)) {
            bytes += module.source.len();
            if self.taken.load(Ordering::Relaxed) == STOPPED || bytes > MOST_BYTES {
                return;
            }
            for class in &module.classes {
                store.class_members(module, class);
            }
            lower_annotations(store, module);
        }
    }

    /// Makes nothing more.
    fn stop(&self) {
        self.taken.store(STOPPED, Ordering::Relaxed);
    }

    fn ready(&self) -> std::sync::MutexGuard<'_, FxHashMap<Arc<str>, IrId>> {
        self.ready.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Of annotations that are written alike, an evaluation mostly needs the code of the first only.
fn lower_annotations(store: &Store, module: &ModuleIr) {
    let mut seen = FxHashSet::default();
    for annotation in
        module.ast.annotations().iter().filter(|annotation| seen.insert(annotation.span.text(&module.source)))
    {
        let code = store.annotation_code(module, annotation, &module.scope);
        let Expr::New { body: Some(body), .. } = &code.exprs[code.root as usize] else { continue };
        for member in store.body(body).members.iter().filter(|member| member.source_is_code()) {
            store.member_code(member);
        }
    }
}

/// What an evaluation has made ahead.
pub(crate) struct Ahead<'ir> {
    /// Lets a thread do some work; whether there is one.
    start: Box<dyn Fn(Arc<Work>) -> bool + 'ir>,
    /// What `import*` found last.
    found: Vec<String>,
    /// How many of those were taken in their order.
    taken: usize,
    work: Option<Arc<Work>>,
}

impl<'ir> Ahead<'ir> {
    /// Nothing yet.
    pub(crate) fn new(start: Box<dyn Fn(Arc<Work>) -> bool + 'ir>) -> Self {
        Self { start, found: Vec::new(), taken: 0, work: None }
    }

    /// Takes note of what `import*` found.
    pub(crate) fn found(&mut self, modules: &[(String, String)]) {
        let is_busy = self.work.is_some() && self.taken < self.found.len();
        if !is_busy && modules.len() >= WORTH_A_THREAD {
            self.found = modules.iter().map(|(_, uri)| uri.clone()).collect();
            self.taken = 0;
            self.stop();
        }
    }

    /// Takes note that the program wants one of the modules that a pattern found.
    pub(crate) fn wants(&mut self, uri: &str) {
        if self.found.get(self.taken).is_none_or(|next| next != uri) {
            return;
        }
        self.taken += 1;
        if let Some(work) = &self.work {
            work.taken.store(self.taken, Ordering::Relaxed);
        } else if self.taken == CONVINCING {
            let work = Work { uris: self.found.clone(), taken: self.taken.into(), ..Work::default() };
            let work = Arc::new(work);
            if (self.start)(Arc::clone(&work)) {
                self.work = Some(work);
            } else {
                self.found = Vec::new();
            }
        }
    }

    /// The module, if it is ready.
    pub(crate) fn take(&self, uri: &str) -> Option<IrId> {
        self.work.as_ref()?.ready().remove(uri)
    }

    fn stop(&mut self) {
        if let Some(work) = self.work.take() {
            work.stop();
        }
    }
}

impl Drop for Ahead<'_> {
    fn drop(&mut self) {
        self.stop();
    }
}
