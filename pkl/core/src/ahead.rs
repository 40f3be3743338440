//! Prefetches the modules of a glob import (`import*`) on a background thread.
//!
//! A program that starts to iterate over the matched modules will most likely need them all. The program loads them
//! from the front while the thread parses them from the back, until the two meet. The thread then starts again at the
//! front, and lowers each module's classes and annotations.
//!
//! Prefetching is not observable. It uses only readers without side effects ([`ModuleReader::is_local`]), ignores read
//! and parse errors, which the program finds by itself, and evaluates nothing.
//!
//! [`ModuleReader::is_local`]: crate::host::ModuleReader::is_local

use parking_lot::Mutex;
use rustc_hash::{FxHashMap, FxHashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::ir::{Expr, IrId, ModuleIr};
use crate::reader::Readers;
use crate::store::Store;

/// The fewest matched modules for which a thread is worth starting.
const MIN_MODULES_FOR_THREAD: usize = 16;
/// How many modules the program must load in order before prefetching starts.
const LOADS_BEFORE_PREFETCH: usize = 2;
/// The most bytes of sources that are read ahead at a time.
const MOST_BYTES: usize = 32 << 20;
/// The value of `Work::taken` that tells the thread to stop.
const STOPPED: usize = usize::MAX;

/// The job of one prefetching thread, shared with the evaluation.
#[derive(Default)]
pub(crate) struct Work {
    uris: Vec<String>,
    /// How many modules, from the first on, the program has asked for.
    taken: AtomicUsize,
    ready: Mutex<FxHashMap<Arc<str>, IrId>>,
}

impl Work {
    /// Parses and then lowers the modules, until it is stopped or reaches the size limit.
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
                self.ready.lock().insert(Arc::clone(&module.uri), module.id);
            }
        }
    }

    /// Lowers the classes and annotations of the modules that are in the store, from the first to the last.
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

    /// Tells the thread to stop after its current module.
    fn stop(&self) {
        self.taken.store(STOPPED, Ordering::Relaxed);
    }
}

/// Lowers a module's annotations. Of those with the same text only the first is lowered, since an evaluation rarely
/// needs the code of the others.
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

/// The prefetching state of one evaluation.
pub(crate) struct Ahead<'ir> {
    /// Starts a thread for the work, and returns whether that succeeded.
    start: Box<dyn Fn(Arc<Work>) -> bool + 'ir>,
    /// The URIs that the latest `import*` matched.
    found: Vec<String>,
    /// How many of those were taken in their order.
    taken: usize,
    work: Option<Arc<Work>>,
}

impl<'ir> Ahead<'ir> {
    /// Creates an idle prefetcher that starts its threads with `start`.
    pub(crate) fn new(start: Box<dyn Fn(Arc<Work>) -> bool + 'ir>) -> Self {
        Self { start, found: Vec::new(), taken: 0, work: None }
    }

    /// Records the (key, URI) pairs that `import*` matched, unless they are few or an earlier prefetch is under way.
    pub(crate) fn found(&mut self, modules: &[(String, String)]) {
        let is_busy = self.work.is_some() && self.taken < self.found.len();
        if !is_busy && modules.len() >= MIN_MODULES_FOR_THREAD {
            self.found = modules.iter().map(|(_, uri)| uri.clone()).collect();
            self.taken = 0;
            self.stop();
        }
    }

    /// Records that the program loads a matched module, and starts the thread once enough were loaded in order.
    pub(crate) fn wants(&mut self, uri: &str) {
        if self.found.get(self.taken).is_none_or(|next| next != uri) {
            return;
        }
        self.taken += 1;
        if let Some(work) = &self.work {
            work.taken.store(self.taken, Ordering::Relaxed);
        } else if self.taken == LOADS_BEFORE_PREFETCH {
            let work = Work { uris: self.found.clone(), taken: self.taken.into(), ..Work::default() };
            let work = Arc::new(work);
            if (self.start)(Arc::clone(&work)) {
                self.work = Some(work);
            } else {
                // No thread could be started, so give up on this import.
                self.found = Vec::new();
            }
        }
    }

    /// Removes and returns the prefetched module at `uri`, if the thread has parsed it.
    pub(crate) fn take(&self, uri: &str) -> Option<IrId> {
        self.work.as_ref()?.ready.lock().remove(uri)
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
